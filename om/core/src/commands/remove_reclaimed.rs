//! Removes freed blocks once they have been handed off to the SCM.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::LogIndex;

use super::{ApplyResult, Never};
use crate::rows::ReclaimKey;
use crate::tables::DELETED;

/// Removes rows from the [`DELETED`] table. The OM proposes this command only after the SCM has
/// durably recorded the blocks. If the order were reversed, a crash between the two steps would
/// leak the blocks.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RemoveReclaimed {
    #[n(0)]
    pub rows: Vec<ReclaimKey>,
}

impl RemoveReclaimed {
    pub(super) fn apply(self, _: LogIndex, tables: &mut dyn WriteTables) -> ApplyResult<(), Never> {
        for row in self.rows {
            tables.delete(DELETED, &row.encode());
        }
        Ok(())
    }
}
