//! Replicates a deterministic state machine with Raft. This crate provides the log, storage for the
//! state machine, snapshots, membership changes and the messages between members.
//!
//! A process has one [`RaftHost`], with one write-ahead log ([`mod@wal`]) and one transport for all
//! its [`Group`]s. A group replicates opaque commands into a [`StateMachine`]. [`TableMachine`]
//! implements it for a [`Core`] over tables. A role with its own storage implements the trait
//! itself.
//!
//! Invariants:
//! - A reply is sent only after its entry has been synced to the logs of a majority and this member
//!   has applied the entry in memory.
//! - The state machine's storage is at most one flush behind. The log retains every unflushed
//!   entry.
//! - Only one thread writes the log. A failed write or sync terminates the process
//!   ([`RaftHost::failed`]) and is never retried.
//! - Each request id is applied only once. Retries receive the original reply.

mod config;
mod errors;
mod group;
mod host;
mod machine;
mod opaque;
mod progress;
mod raft;
mod status;
mod table;
mod transport;
mod wal;

pub use config::{CompactionPolicy, HostConfig, Timings};
pub use errors::{BootstrapError, MembershipError, OpenError, ProposeError};
pub use group::{Group, Proposed};
pub use host::RaftHost;
pub use machine::{Command, Core, Entry, SnapshotSink, SnapshotSource, StateMachine};
pub use progress::{LogPosition, Progress};
pub use status::{GroupStatus, Leadership, MemberStatus};
pub use table::{ScanStats, StateDigest, TableMachine, TableOptions, create_database};
pub use transport::{ConnectTransport, LocalNetwork, NoPeers, RaftTransport};
pub use wal::{WalOptions, WalRepair, repair_wal};
