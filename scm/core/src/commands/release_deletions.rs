//! Ends the retention of deletions.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};

use super::Change;
use crate::rows::{DeletionRow, RetainedDeletionRow, delete, get, put};

/// Repeats or removes retained deletions. See
/// [`plan_retained`](crate::plan::retained_deletions::plan_retained).
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ReleaseDeletions {
    /// Deletions that become pending again, because a replica may still have their blocks.
    #[n(0)]
    pub repeat: Vec<u64>,
    /// Deletions that are no longer needed.
    #[n(1)]
    pub forget: Vec<u64>,
}

impl ReleaseDeletions {
    pub fn is_empty(&self) -> bool {
        self.repeat.is_empty() && self.forget.is_empty()
    }
}

impl Change for ReleaseDeletions {
    type Outcome = ();

    fn apply(self, tables: &mut dyn WriteTables) -> Result<(), StorageFault> {
        for transaction in self.repeat {
            let Some(retained) = get::<RetainedDeletionRow>(tables, transaction)? else { continue };
            delete::<RetainedDeletionRow>(tables, transaction);
            // All replicas delete again, because any of them may have been replaced by a copy.
            let DeletionRow { container, blocks, .. } = retained.deletion;
            put(tables, transaction, &DeletionRow::new(container, blocks));
        }
        for transaction in self.forget {
            delete::<RetainedDeletionRow>(tables, transaction);
        }
        Ok(())
    }
}
