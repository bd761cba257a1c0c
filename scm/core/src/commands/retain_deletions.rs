//! Keeps finished deletions for replicas that are absent.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::Timestamp;

use super::Change;
use crate::rows::{DeletionRow, RetainedDeletionRow, delete, get, put};

/// The leader proposes this when every known replica has freed the blocks and the container has its
/// configured number of replicas.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RetainDeletions {
    #[n(0)]
    pub transactions: Vec<u64>,
    #[n(1)]
    pub until: Timestamp,
}

impl Change for RetainDeletions {
    type Outcome = ();

    fn apply(self, tables: &mut dyn WriteTables) -> Result<(), StorageFault> {
        for transaction in self.transactions {
            let Some(deletion) = get::<DeletionRow>(tables, transaction)? else { continue };
            delete::<DeletionRow>(tables, transaction);
            put(tables, transaction, &RetainedDeletionRow { deletion, until: self.until });
        }
        Ok(())
    }
}
