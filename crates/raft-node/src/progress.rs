//! A state machine's apply progress, persisted alongside its rows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use minicbor::{Decode, Encode};
use types::{Endpoint, LogIndex};

/// Position of a log entry. Two logs that both contain it are identical up to that point.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct LogPosition {
    #[n(0)]
    pub(crate) term: u64,
    /// Leader of this term.
    #[n(1)]
    pub(crate) leader: u64,
    #[n(2)]
    pub(crate) index: u64,
}

impl LogPosition {
    pub fn index(self) -> LogIndex {
        LogIndex(self.index)
    }

    pub fn term(self) -> u64 {
        self.term
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}#{}", self.term, self.leader, self.index)
    }
}

impl fmt::Debug for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Group membership, as recorded in a log entry. During a membership change there are two sets of
/// voters (joint consensus), otherwise there is one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct StoredMembers {
    #[n(0)]
    pub(crate) at: Option<LogPosition>,
    #[n(1)]
    pub(crate) voters: Vec<BTreeSet<u64>>,
    #[n(2)]
    pub(crate) nodes: BTreeMap<u64, Endpoint>,
}

/// Last applied entry and the membership at that point. A state machine stores this opaque value in
/// the same transaction as the rows that it describes, and returns it at the next start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Progress {
    #[n(0)]
    pub(crate) applied: Option<LogPosition>,
    #[n(1)]
    pub(crate) members: StoredMembers,
}

impl Progress {
    /// Position of the last applied entry, or `None` if there is none.
    pub fn applied(&self) -> Option<LogPosition> {
        self.applied
    }

    /// Index of the last applied entry. Compare states by this index, not by position, because
    /// terms may start over after a log has been truncated.
    pub(crate) fn last_index(&self) -> Option<u64> {
        self.applied.map(|at| at.index)
    }

    /// Index of the last applied entry, or zero if there is none.
    pub fn index(&self) -> LogIndex {
        LogIndex(self.applied.map_or(0, |at| at.index))
    }
}
