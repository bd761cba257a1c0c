//! Re-creates container rows that were lost with the tail of the log.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::{ContainerId, DatanodeId, PipelineId, Replication};

use super::{Change, SkipIds};
use crate::rows::{ContainerPhase, ContainerRow, Counters, get, insert};

/// The leader proposes this if datanodes hold replicas of containers without a row. Rows are never
/// deleted, so the log entries that created these containers have been lost. The containers may
/// hold blocks of existing objects.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AdoptContainers {
    /// Replication to use for these containers from now on. The original setting is unknown.
    #[n(0)]
    pub replication: Replication,
    #[n(1)]
    pub containers: Vec<LostContainer>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LostContainer {
    #[n(0)]
    pub container: ContainerId,
    /// Datanodes that have reported a replica.
    #[n(1)]
    pub holders: Vec<DatanodeId>,
}

impl Change for AdoptContainers {
    /// Number of previously unknown containers that were adopted.
    type Outcome = u32;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<u32, StorageFault> {
        let mut counters = Counters::read(tables)?;
        let mut adopted = 0;
        for LostContainer { container, holders } in self.containers {
            let is_known = get::<ContainerRow>(tables, container)?.is_some();
            if is_known || !may_be_lost(container, &counters) {
                continue;
            }
            if container.0 >= counters.container {
                // The lost entries may have created more containers after this one.
                counters.container = container.0 + SkipIds::MIN;
            }
            let row = ContainerRow {
                // The pipeline's row was lost too, so each datanode closes its replica
                // unilaterally.
                phase: ContainerPhase::QuasiClosed,
                replication: self.replication,
                pipeline: LOST_PIPELINE,
                members: holders.into_iter().take(self.replication.copies()).collect(),
                // Treat all block ids as leased: no new blocks can be leased, but the OM can delete
                // any block.
                next_local: u64::MAX,
                was_reported: true,
                used: 0,
                blocks: 0,
                sequence: None,
            };
            insert(tables, container, &row)?;
            adopted += 1;
        }
        counters.write(tables)?;
        Ok(adopted)
    }
}

/// Returns whether this unknown container could have been created by a lost log entry. Such an id
/// may exceed the counter, because each new leader skips a random number of ids, but a much higher
/// id must come from another cluster.
pub(crate) fn may_be_lost(container: ContainerId, counters: &Counters) -> bool {
    const MAX_AHEAD: u64 = SkipIds::MIN << 10;
    container.0 < counters.container.saturating_add(MAX_AHEAD)
}

/// Placeholder for the unknown pipeline of an adopted container. No pipeline ever gets this id.
pub(crate) const LOST_PIPELINE: PipelineId = PipelineId(0);

#[cfg(test)]
mod tests {
    use types::BlockId;

    use super::*;
    use crate::commands::DeleteBlocks;
    use crate::commands::testing::{cluster, open_container, open_pipeline};

    #[test]
    fn only_containers_without_a_row_are_adopted() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let known = open_container(&mut tables, pipeline);
        let before = get::<ContainerRow>(&tables, known).expect("reads");
        SkipIds::new(0).apply(&mut tables).expect("applies");
        let (lost, foreign) = (ContainerId(known.0 + 1), ContainerId(u64::MAX));
        let containers = [known, lost, foreign]
            .map(|container| LostContainer { container, holders: vec![DatanodeId(2)] });
        let adopt =
            AdoptContainers { replication: Replication::Three, containers: containers.to_vec() };
        assert_eq!(adopt.clone().apply(&mut tables).expect("applies"), 1);
        assert_eq!(adopt.apply(&mut tables).expect("applies"), 0);

        let phase = |id| get::<ContainerRow>(&tables, id).expect("reads").map(|row| row.phase);
        assert_eq!(phase(known), before.map(|row| row.phase));
        assert_eq!((phase(lost), phase(foreign)), (Some(ContainerPhase::QuasiClosed), None));
        assert_eq!(crate::invariants::violations(&tables).expect("reads"), [""; 0]);
        let blocks = vec![BlockId { container: lost, local: 70_000 }];
        assert_eq!(DeleteBlocks { blocks }.apply(&mut tables).expect("applies"), 1);
    }

    #[test]
    fn the_ids_after_an_adopted_container_are_not_assigned_again() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let lost = ContainerId(open_container(&mut tables, pipeline).0 + 10);
        let containers = vec![LostContainer { container: lost, holders: vec![DatanodeId(2)] }];
        let adopt = AdoptContainers { replication: Replication::Three, containers };
        assert_eq!(adopt.apply(&mut tables).expect("applies"), 1);
        assert!(open_container(&mut tables, pipeline).0 >= lost.0 + SkipIds::MIN);
        assert_eq!(crate::invariants::violations(&tables).expect("reads"), [""; 0]);
    }
}
