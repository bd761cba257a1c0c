//! Remote procedure calls (RPCs) between processes: typed methods over multiplexed connections with
//! mutual authentication.
//!
//! Each role's `api` package declares its methods once with [`service!`]. The macro generates the
//! trait, a client that implements the trait over any [`Caller`], and a server that exposes any
//! implementation as a [`Service`]. Within one process, callers use the trait object directly,
//! without any encoding.
//!
//! Between processes, [`serve`] handles calls on a listener, and a [`Pool`] provides a caller for
//! each endpoint. [`LeaderCaller`] finds the leader among the members of a replicated service.
//!
//! Every call carries a [`CallContext`] with the caller, the request id and the deadline.
//! [`CallError`] indicates whether a failed call may have been applied.

mod call;
mod connect;
mod connection;
mod late;
mod leader;
mod liveness;
mod pool;
mod server;
mod service;
mod stream;
mod wire;

pub use async_trait::async_trait;
pub use call::{CallContext, CallError, CallFault, Never, NotApplied, Peer};
pub use connect::Connect;
pub use late::LateService;
pub use leader::{LeaderCaller, RETRY_WITHIN};
pub use pki::PeerRole;
pub use pool::{Pool, PoolOptions, RolePool};
pub use server::{Limits, Services, serve};
pub use service::{Caller, MethodId, Reply, Service};
pub use wire::ProtocolVersion;

#[doc(hidden)]
pub mod macro_support {
    pub use crate::service::{decode_reply, decode_request, encode_reply, encode_request};
    pub use bytes::Bytes;
}
