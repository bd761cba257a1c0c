//! Deterministic datanode logic: container file records, disk index rows and pipeline log commands.
//!
//! This crate does not use files, a clock or the network.

pub mod command;
pub mod expected;
pub mod record;
pub mod replay;
pub mod report;
pub mod rows;
pub mod space;

#[cfg(test)]
mod fixtures;
