//! Stops allocating blocks from containers.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::ContainerId;

use super::Change;
use crate::rows::{ContainerPhase, ContainerRow, get, put};

/// Marks containers as closing because they are full, have a damaged replica, or belong to a
/// pipeline that is closing. The leader then tells datanodes to close the replicas.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CloseContainers {
    #[n(0)]
    pub containers: Vec<ContainerId>,
}

impl Change for CloseContainers {
    /// Number of containers that transitioned from open to closing.
    type Outcome = u32;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<u32, StorageFault> {
        let mut closed = 0;
        for container in self.containers {
            let Some(mut row) = get::<ContainerRow>(tables, container)?
                .filter(|row| row.phase == ContainerPhase::Open)
            else {
                continue;
            };
            row.enter(ContainerPhase::Closing);
            put(tables, container, &row);
            closed += 1;
        }
        Ok(closed)
    }
}
