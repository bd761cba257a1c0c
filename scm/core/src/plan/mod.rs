//! Plans: pure functions that derive the next steps from the rows and the cluster view.
//!
//! Each plan is bounded and computed from scratch. The leader remembers only a few things from one
//! plan to the next, so that it does not act twice or too early. For example,
//! [`repairs::PendingRepairs`] prevents a slow repair from being requested twice.

pub mod containers;
pub mod decommission;
pub mod deletions;
pub mod leases;
pub mod locate;
pub mod orders;
pub mod pipelines;
pub mod repairs;
pub mod retained_deletions;
pub mod safe_mode;
#[cfg(test)]
pub(crate) mod testing;
pub mod token_keys;
