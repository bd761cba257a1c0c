//! The openraft integration layer. openraft's generic types are instantiated once, with opaque
//! commands and results.

mod append_order;
mod codec;
mod contact;
mod log_store;
mod machine;
mod network;
mod service;
#[cfg(test)]
mod tests;
mod types;
mod wire;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use openraft::Config;
use openraft::errors::Fatal;

pub(crate) use contact::LeaderContact;
pub(crate) use log_store::LogStore;
pub(crate) use machine::{MachineAdapter, Raft};
pub(crate) use network::Network;
pub(crate) use service::{GroupEntry, RaftService};
pub(crate) use types::{Node, Payload, TypeConfig, from_vote};

/// Starts openraft for this process's member of a group.
///
/// The future is boxed, so that openraft's large core is compiled only in this crate. Otherwise,
/// every crate that awaits an `async fn` would compile it again.
#[inline(never)]
pub(crate) fn start_raft(
    me: u64,
    config: Arc<Config>,
    network: Network,
    log: LogStore,
    machine: MachineAdapter,
) -> BoxFuture<'static, Result<Raft, Fatal<TypeConfig>>> {
    Box::pin(Raft::new(me, config, network, log, machine))
}
