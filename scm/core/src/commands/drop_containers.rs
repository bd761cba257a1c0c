//! Drops containers that no longer hold any blocks.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::ContainerId;

use super::Change;
use crate::rows::{ContainerPhase, ContainerRow, get, is_unfinished_in, put};

/// The leader proposes this once every replica of a closed container has been reported and none of
/// them holds a block. After that, it tells the datanodes to delete the replicas.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DropContainers {
    #[n(0)]
    pub containers: Vec<ContainerId>,
}

impl Change for DropContainers {
    /// Number of containers that were dropped.
    type Outcome = u32;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<u32, StorageFault> {
        let mut dropped = 0;
        for container in self.containers {
            let Some(mut row) = get::<ContainerRow>(tables, container)? else {
                continue;
            };
            // Clients that hold a lease may still write to an open or closing container.
            if !matches!(row.phase, ContainerPhase::Closed | ContainerPhase::QuasiClosed) {
                continue;
            }
            // Closing a container removes it from this index.
            assert!(
                !is_unfinished_in(tables, row.pipeline, container)?,
                "{container} is closed, but its pipeline still writes to it"
            );
            row.enter(ContainerPhase::Deleted);
            (row.used, row.blocks) = (0, 0);
            put(tables, container, &row);
            dropped += 1;
        }
        Ok(dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::testing::{cluster, open_container, open_pipeline};

    #[test]
    fn a_container_that_may_still_be_written_to_is_never_dropped() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let container = open_container(&mut tables, pipeline);
        assert_eq!(
            DropContainers { containers: vec![container] }.apply(&mut tables).expect("applies"),
            0
        );
        let row = get::<ContainerRow>(&tables, container).expect("reads").expect("the row exists");
        assert_eq!(row.phase, ContainerPhase::Open);
    }
}
