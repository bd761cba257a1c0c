//! Reserves object ids for a leader.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, ObjectId};

use super::{ApplyResult, Never};

/// Reserves [`ReserveIds::COUNT`] object ids and returns the first one. The ids are derived from
/// the index of the log entry, so they are unique without any stored state. Two leaders never
/// assign the same id, and a leader does not repeat ids after a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ReserveIds {}

impl ReserveIds {
    /// Number of ids per reservation. A leader needs a new reservation after about a million
    /// writes. The ids suffice for 2^44 log entries.
    pub const COUNT: u64 = 1 << 20;

    pub(super) fn apply(
        self,
        log: LogIndex,
        _: &mut dyn WriteTables,
    ) -> ApplyResult<ObjectId, Never> {
        Ok(Self::first(log))
    }

    /// Returns the first id in the range reserved by a log entry.
    pub(crate) fn first(log: LogIndex) -> ObjectId {
        // Reaching this index takes decades. After that, object ids would collide.
        assert!(log.0 <= u64::MAX / Self::COUNT, "object ids exhausted at {log}");
        ObjectId(log.0 * Self::COUNT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tables::MemoryTables;

    #[test]
    fn reservations_do_not_overlap() {
        let first =
            |log| ReserveIds {}.apply(LogIndex(log), &mut MemoryTables::default()).expect("memory");
        assert_eq!(first(2).0 - first(1).0, ReserveIds::COUNT);
    }
}
