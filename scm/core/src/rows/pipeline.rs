//! Pipelines: groups of datanodes that write the same containers together.

use minicbor::{Decode, Encode};
use tables::Table;
use types::{DatanodeId, MemberId, PipelineId, Replication};

use super::{PIPELINES, Row};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PipelinePhase {
    /// Created, but not reported by all members yet. Nothing has been written to it.
    #[n(0)]
    Allocated,
    #[n(1)]
    Open,
    /// The pipeline accepts no new containers while its existing containers are closed. Its row is
    /// then removed, and datanodes that still serve it are told to destroy it.
    #[n(2)]
    Closing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Member {
    #[n(0)]
    pub member: MemberId,
    #[n(1)]
    pub datanode: DatanodeId,
}

/// Stored under `pipelines / id`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PipelineRow {
    #[n(0)]
    pub phase: PipelinePhase,
    #[n(1)]
    pub replication: Replication,
    /// Members of the Raft group. The first member bootstraps the group.
    #[n(2)]
    pub members: Vec<Member>,
}

impl PipelineRow {
    /// Moves to another phase. A closing pipeline never opens again.
    pub(crate) fn enter(&mut self, next: PipelinePhase) {
        let is_ahead = match self.phase {
            PipelinePhase::Allocated => next != PipelinePhase::Allocated,
            PipelinePhase::Open => next == PipelinePhase::Closing,
            PipelinePhase::Closing => false,
        };
        assert!(is_ahead, "a pipeline that is {:?} cannot become {next:?}", self.phase);
        self.phase = next;
    }

    pub fn datanodes(&self) -> impl Iterator<Item = DatanodeId> + '_ {
        self.members.iter().map(|member| member.datanode)
    }

    pub fn has(&self, datanode: DatanodeId) -> bool {
        self.datanodes().any(|member| member == datanode)
    }

    /// Returns the quorum size.
    pub fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }
}

impl Row for PipelineRow {
    type Key = PipelineId;
    const TABLE: Table = PIPELINES;
}
