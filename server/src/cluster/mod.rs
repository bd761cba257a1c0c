//! Runs one role of a cluster in this process.
//!
//! Every role starts in the same way: it gets a certificate, opens its listeners, and connects to
//! the roles that it depends on. Then an OM or SCM joins its Raft group, a datanode registers, and
//! a gateway begins to serve. All roles have an admin listener for health and metrics; the admin
//! listener of a gateway also accepts administration requests.

pub(crate) mod compose;
pub(crate) mod group_metrics;
mod identity;
mod renewal;
mod role;
pub(crate) mod services;

pub(crate) use role::{datanode, gateway, om, scm};
pub(crate) use server_membership::{clocks, formation};
