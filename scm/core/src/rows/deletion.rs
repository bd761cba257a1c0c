//! Pending deletions of unreferenced blocks. A deletion is kept until every replica has freed its
//! blocks.

use minicbor::{Decode, Encode};
use tables::Table;
use types::{ContainerId, DatanodeId, Timestamp};

use super::{DELETIONS, RETAINED_DELETIONS, Row};

/// Stored under `deletions / transaction`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeletionRow {
    #[n(0)]
    pub container: ContainerId,
    /// Local ids of the blocks.
    #[n(1)]
    pub blocks: Vec<u64>,
    /// Datanodes whose replica no longer holds the blocks. Every other datanode with a replica must
    /// still delete them, including one that received a copy later.
    #[n(2)]
    pub done: Vec<DatanodeId>,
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
