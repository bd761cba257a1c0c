//! Removes deletions that all datanodes have completed.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};

use super::Change;
use crate::rows::{DeletionRow, delete, get};

/// This command is only in logs of earlier releases. The leader now proposes
/// [`RetainDeletions`](super::RetainDeletions).
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FinishDeletions {
    #[n(0)]
    pub transactions: Vec<u64>,
}

impl Change for FinishDeletions {
    /// Number of deletions that were removed.
    type Outcome = u32;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<u32, StorageFault> {
        let mut finished = 0;
        for transaction in self.transactions {
            if get::<DeletionRow>(tables, transaction)?.is_some() {
                delete::<DeletionRow>(tables, transaction);
                finished += 1;
            }
        }
        Ok(finished)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::testing::{cluster, open_container, open_pipeline};
    use crate::commands::{AcknowledgeDeletions, Acknowledgement, DeleteBlocks};
    use types::{BlockId, DatanodeId};

    #[test]
    fn an_acknowledged_deletion_remains_until_it_is_finished() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let container = open_container(&mut tables, pipeline);
        let blocks = vec![BlockId { container, local: 1 }];
        DeleteBlocks { blocks }.apply(&mut tables).expect("applies");
        let by = |datanode| Acknowledgement {
            datanode: DatanodeId(datanode),
            transactions: vec![1, 99],
            replica: None,
        };
        let acknowledgements = vec![by(2), by(1), by(2)];
        AcknowledgeDeletions { acknowledgements }.apply(&mut tables).expect("applies");
        let row = get::<DeletionRow>(&tables, 1).expect("reads").expect("the row exists");
        assert_eq!(row.done, [DatanodeId(2), DatanodeId(1)]);
        assert_eq!(
            FinishDeletions { transactions: vec![1, 1, 7] }.apply(&mut tables).expect("applies"),
            1
        );
        assert_eq!(get::<DeletionRow>(&tables, 1).expect("reads"), None);
    }
}
