//! State of the Storage Container Manager (datanodes, pipelines, containers, block ids, token keys
//! and deletions), and the plans derived from that state.
//!
//! There are two kinds of state, which are never mixed:
//! - **Rows** are replicated through the Raft log. Only a [`Command`] changes them, and a command's
//!   `apply` reads no other state.
//! - The **[`cluster_view`]** holds what datanodes have reported to this leader since it was
//!   elected: their health, pipelines and replicas. It is never stored. A new leader asks every
//!   datanode for a full report.
//!
//! [`plan`] derives decisions from both and returns them as values, which the `scm` package carries
//! out. This crate never reads a clock, uses a random source or waits. Steps that could delete the
//! last copy of a block are planned only from a complete view.

pub mod cluster_view;
pub mod commands;
pub mod invariants;
pub mod plan;
pub mod rows;

pub use commands::{Command, apply, outcome};
