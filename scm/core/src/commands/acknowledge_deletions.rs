//! Records that datanodes have reclaimed deleted blocks.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::{DatanodeId, ReplicaId};

use super::Change;
use crate::rows::{DeletionRow, get, put};

/// Acknowledgements from many datanodes, batched into one log entry.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AcknowledgeDeletions {
    #[n(0)]
    pub acknowledgements: Vec<Acknowledgement>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Acknowledgement {
    #[n(0)]
    pub datanode: DatanodeId,
    #[n(1)]
    pub transactions: Vec<u64>,
    /// Replica from which the blocks were removed. `None` if the datanode had no replica, or runs
    /// an earlier release.
    #[n(2)]
    pub replica: Option<ReplicaId>,
}

impl Change for AcknowledgeDeletions {
    type Outcome = ();

    fn apply(self, tables: &mut dyn WriteTables) -> Result<(), StorageFault> {
        for Acknowledgement { datanode, transactions, replica } in self.acknowledgements {
            for transaction in transactions {
                let Some(mut row) = get::<DeletionRow>(tables, transaction)? else {
                    continue;
                };
                if row.is_done(datanode, replica) {
                    continue;
                }
                if !row.done.contains(&datanode) {
                    row.done.push(datanode);
                }
                if let Some(replica) = replica {
                    row.done_replicas.get_or_insert_default().push(replica);
                }
                put(tables, transaction, &row);
            }
        }
        Ok(())
    }
}
