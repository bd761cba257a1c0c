//! Calls for namespace followers: clients (not Raft followers) that maintain a copy of the
//! namespace. Only cluster administrators may make these calls.

use minicbor::{Decode, Encode};
use om_types::{Denied, NamespaceChange, NamespaceItem};

use crate::Requester;

/// Returns the changes after a log index.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListChanges {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub after: u64,
    /// Approximate number of changes to return. The changes of one log entry are never split across
    /// pages.
    #[n(2)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ChangePage {
    /// Changes in order, each with the index of its log entry.
    #[n(0)]
    pub changes: Vec<(u64, NamespaceChange)>,
    /// The page contains all changes up to this index. The next page starts after it.
    #[n(1)]
    pub last: u64,
    #[n(2)]
    pub more: bool,
}

/// Returns a page of a consistent snapshot of all volumes, buckets and keys. The OM keeps the
/// snapshot until its last page is read, or until no page has been requested for a minute.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReadSnapshot {
    #[n(0)]
    pub by: Requester,
    /// Id from the first page. `None` starts a new snapshot.
    #[n(1)]
    pub snapshot: Option<u64>,
    /// Zero-based page number. Pages must be read in order, but the most recent one can be
    /// requested again.
    #[n(2)]
    pub page: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SnapshotPage {
    #[n(0)]
    pub snapshot: u64,
    /// Log index of the snapshot.
    #[n(1)]
    pub index: u64,
    #[n(2)]
    pub items: Vec<NamespaceItem>,
    #[n(3)]
    pub more: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum FollowerRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    /// The changes after the index are not available: they are too old, or the index does not exist
    /// yet. The value is the lowest index that can be requested.
    #[n(1)]
    #[error("the changes after this index are not available; read a new snapshot")]
    OutOfRange(#[n(0)] u64),
    /// The snapshot has expired or was read completely, or there is a new leader.
    #[n(2)]
    #[error("the snapshot is no longer available; start again")]
    NoSuchSnapshot,
    #[n(3)]
    #[error("too many snapshots are being read; try again later")]
    TooMany,
}
