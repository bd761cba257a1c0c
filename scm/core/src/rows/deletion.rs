//! Pending deletions of unreferenced blocks. A deletion is kept until every replica has freed its
//! blocks.

use minicbor::{Decode, Encode};
use tables::Table;
use types::{ContainerId, DatanodeId, ReplicaId, Timestamp};

use super::{DELETIONS, RETAINED_DELETIONS, Row};

/// Stored under `deletions / transaction`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeletionRow {
    #[n(0)]
    pub container: ContainerId,
    /// Local ids of the blocks.
    #[n(1)]
    pub blocks: Vec<u64>,
    /// Datanodes that have acknowledged the deletion.
    #[n(2)]
    pub done: Vec<DatanodeId>,
    /// Replicas from which these datanodes have removed the blocks. `None` means an empty list.
    #[n(3)]
    pub done_replicas: Option<Vec<ReplicaId>>,
}

impl DeletionRow {
    /// Returns a deletion that no datanode has acknowledged yet.
    pub fn new(container: ContainerId, blocks: Vec<u64>) -> Self {
        Self { container, blocks, done: Vec::new(), done_replicas: None }
    }

    /// Returns whether a datanode's replica no longer holds the blocks.
    ///
    /// An acknowledgement covers only the replica that the datanode had at the time. A later copy
    /// may come from a replica that still had the blocks. If `replica` is `None`, any
    /// acknowledgement of the datanode counts.
    pub fn is_done(&self, datanode: DatanodeId, replica: Option<ReplicaId>) -> bool {
        let is_listed = |replica| self.done_replicas.iter().flatten().any(|done| *done == replica);
        self.done.contains(&datanode) && replica.is_none_or(is_listed)
    }
}

impl Row for DeletionRow {
    type Key = u64;
    const TABLE: Table = DELETIONS;
}

/// A finished deletion that an absent replica may have missed. Stored under
/// `retained deletions / transaction`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RetainedDeletionRow {
    #[n(0)]
    pub deletion: DeletionRow,
    /// Time after which the row is removed, even if the replica is still absent.
    #[n(1)]
    pub until: Timestamp,
}

impl Row for RetainedDeletionRow {
    type Key = u64;
    const TABLE: Table = RETAINED_DELETIONS;
}
