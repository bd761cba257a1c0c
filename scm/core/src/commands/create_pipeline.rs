//! Creates a pipeline from a group of datanodes.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{DatanodeId, PipelineId, Replication};

use super::Change;
use crate::rows::{Counters, DatanodeRow, Member, PipelinePhase, PipelineRow, get, insert};

/// Creates the pipeline's row. The leader then tells each of the pipeline's datanodes to start its
/// Raft member. The first datanode bootstraps the group.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreatePipeline {
    #[n(0)]
    pub replication: Replication,
    #[n(1)]
    pub members: Vec<DatanodeId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CreatePipelineRejected {
    #[n(0)]
    #[error("the number of distinct datanodes does not match the replication factor")]
    WrongMembers,
    #[n(1)]
    #[error("a member is not a registered datanode")]
    UnknownDatanode,
}

impl Change for CreatePipeline {
    type Outcome = Result<PipelineId, CreatePipelineRejected>;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<Self::Outcome, StorageFault> {
        Ok(match self.rejection(tables)? {
            Some(rejected) => Err(rejected),
            None => Ok(self.create(tables)?),
        })
    }
}

impl CreatePipeline {
    /// Returns the reason to reject the command, if there is one.
    fn rejection(
        &self,
        tables: &dyn ReadTables,
    ) -> Result<Option<CreatePipelineRejected>, StorageFault> {
        let different: BTreeSet<_> = self.members.iter().collect();
        if different.len() != self.replication.copies() || different.len() != self.members.len() {
            return Ok(Some(CreatePipelineRejected::WrongMembers));
        }
        for datanode in &self.members {
            if get::<DatanodeRow>(tables, *datanode)?.is_none() {
                return Ok(Some(CreatePipelineRejected::UnknownDatanode));
            }
        }
        Ok(None)
    }

    fn create(self, tables: &mut dyn WriteTables) -> Result<PipelineId, StorageFault> {
        let mut counters = Counters::read(tables)?;
        let pipeline = counters.next_pipeline();
        let members = self
            .members
            .into_iter()
            .map(|datanode| Member { member: counters.next_member(), datanode })
            .collect();
        counters.write(tables)?;
        insert(
            tables,
            pipeline,
            &PipelineRow {
                phase: PipelinePhase::Allocated,
                replication: self.replication,
                members,
            },
        )?;
        Ok(pipeline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::testing::cluster;
    use crate::commands::{ClosePipeline, RemovePipeline};

    fn trio(a: u64, b: u64, c: u64) -> CreatePipeline {
        CreatePipeline {
            replication: Replication::Three,
            members: vec![DatanodeId(a), DatanodeId(b), DatanodeId(c)],
        }
    }

    #[test]
    fn pipeline_and_member_ids_are_not_reused_after_a_pipeline_was_removed() {
        let mut tables = cluster(3);
        let first = trio(1, 2, 3).apply(&mut tables).expect("applies").expect("created");
        let first_members =
            get::<PipelineRow>(&tables, first).expect("reads").expect("the row exists").members;
        ClosePipeline { pipeline: first }.apply(&mut tables).expect("applies");
        RemovePipeline { pipeline: first }.apply(&mut tables).expect("applies");
        let second = trio(1, 2, 3).apply(&mut tables).expect("applies").expect("created");
        let second_members =
            get::<PipelineRow>(&tables, second).expect("reads").expect("the row exists").members;
        assert_ne!(first, second);
        for member in &second_members {
            assert!(first_members.iter().all(|old| old.member != member.member));
        }
    }

    #[test]
    fn a_pipeline_needs_a_different_known_datanode_for_each_copy() {
        let mut tables = cluster(3);
        let rejection = |command: CreatePipeline, tables: &mut dyn WriteTables| {
            command.apply(tables).expect("applies").expect_err("refused")
        };
        assert_eq!(rejection(trio(1, 2, 2), &mut tables), CreatePipelineRejected::WrongMembers);
        assert_eq!(rejection(trio(1, 2, 4), &mut tables), CreatePipelineRejected::UnknownDatanode);
        let alone = CreatePipeline { replication: Replication::One, ..trio(1, 2, 3) };
        assert_eq!(rejection(alone, &mut tables), CreatePipelineRejected::WrongMembers);
    }
}
