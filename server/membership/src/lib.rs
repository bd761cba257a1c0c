//! Agreements between the processes of a cluster: the members of each Raft group, and the time.
//!
//! Both the `trioxide` binary and the simulation use this package.

pub mod clocks;
pub mod formation;
