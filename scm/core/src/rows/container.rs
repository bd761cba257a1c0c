//! Containers: the unit in which blocks are closed, replicated and repaired.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, Table, Visit, WriteTables};
use types::{ContainerId, DatanodeId, PipelineId, Replication};

use super::{CONTAINERS, Key, PIPELINE_CONTAINERS, Row, malformed_key};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ContainerPhase {
    /// New block ids can be leased from the container.
    #[n(0)]
    Open,
    /// No more block ids are leased. The container's pipeline is told to close it.
    #[n(1)]
    Closing,
    /// Closed. If the container was quasi-closed first, the replica with the most commits defines
    /// its content. `sequence` is the commit index of a complete replica.
    #[n(2)]
    Closed,
    /// The pipeline was removed before it could close the container. Once all replicas have been
    /// reported, the replica with the most commits becomes authoritative.
    #[n(3)]
    QuasiClosed,
    /// Emptied and removed. The row is kept as a tombstone, so that late replica reports are
    /// recognized.
    #[n(4)]
    Deleted,
}

/// Stored under `containers / id`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerRow {
    #[n(0)]
    pub phase: ContainerPhase,
    #[n(1)]
    pub replication: Replication,
    /// Pipeline that the container was created on.
    #[n(2)]
    pub pipeline: PipelineId,
    /// The pipeline's datanodes. Reads are directed to them until a replica has been reported.
    #[n(3)]
    pub members: Vec<DatanodeId>,
    /// Next local id to lease. Increases monotonically.
    #[n(4)]
    pub next_local: u64,
    /// Whether a replica has ever been reported. If not, nothing has ever been written.
    #[n(5)]
    pub was_reported: bool,
    /// Last persisted size in bytes. The cluster view may have a newer value.
    #[n(6)]
    pub used: u64,
    #[n(7)]
    pub blocks: u64,
    /// Commit index of a complete replica. It is set when the container is closed, and kept when
    /// the container is deleted.
    #[n(8)]
    pub sequence: Option<u64>,
}

impl ContainerPhase {
    /// Whether a container may move from this phase to `next`. A container never reopens, and it
    /// can be deleted only once it accepts no more writes.
    fn leads_to(self, next: Self) -> bool {
        match self {
            Self::Open => matches!(next, Self::Closing | Self::Closed | Self::QuasiClosed),
            Self::Closing => matches!(next, Self::Closed | Self::QuasiClosed),
            Self::QuasiClosed => matches!(next, Self::Closed | Self::Deleted),
            Self::Closed => next == Self::Deleted,
            Self::Deleted => false,
        }
    }
}

impl ContainerRow {
    /// Transitions to `next`. Panics on an illegal transition, so commands must check the phase
    /// first.
    pub(crate) fn enter(&mut self, next: ContainerPhase) {
        assert!(
            self.phase.leads_to(next),
            "a container that is {:?} cannot become {next:?}",
            self.phase
        );
        self.phase = next;
    }

    /// Whether the container is open or closing.
    pub fn is_unfinished(&self) -> bool {
        matches!(self.phase, ContainerPhase::Open | ContainerPhase::Closing)
    }
}

impl Row for ContainerRow {
    type Key = ContainerId;
    const TABLE: Table = CONTAINERS;
}

/// Key in the index of unfinished containers: `pipeline containers / pipeline | container`.
fn index_key(pipeline: PipelineId, container: ContainerId) -> Vec<u8> {
    [pipeline.bytes(), container.bytes()].concat()
}

pub(crate) fn note_unfinished(
    tables: &mut dyn WriteTables,
    pipeline: PipelineId,
    container: ContainerId,
) {
    tables.put(PIPELINE_CONTAINERS, &index_key(pipeline, container), Vec::new());
}

pub(crate) fn note_finished(
    tables: &mut dyn WriteTables,
    pipeline: PipelineId,
    container: ContainerId,
) {
    tables.delete(PIPELINE_CONTAINERS, &index_key(pipeline, container));
}

pub(crate) fn parse_index_key(key: &[u8]) -> Result<(PipelineId, ContainerId), StorageFault> {
    let (pipeline, container) = key.split_at(key.len() / 2);
    let ids = PipelineId::parse(pipeline).zip(ContainerId::parse(container));
    ids.ok_or_else(|| malformed_key(PIPELINE_CONTAINERS))
}

/// Whether the index lists this container as open or closing on this pipeline.
pub(crate) fn is_unfinished_in(
    tables: &dyn ReadTables,
    pipeline: PipelineId,
    container: ContainerId,
) -> Result<bool, StorageFault> {
    Ok(tables.get(PIPELINE_CONTAINERS, &index_key(pipeline, container))?.is_some())
}

/// Returns the containers of this pipeline that are open or closing.
pub fn unfinished_in(
    tables: &dyn ReadTables,
    pipeline: PipelineId,
) -> Result<Vec<ContainerId>, StorageFault> {
    let prefix = pipeline.bytes();
    let mut found = Vec::new();
    tables.scan(PIPELINE_CONTAINERS, &prefix, &mut |key, _| {
        let Some(rest) = key.strip_prefix(prefix.as_slice()) else {
            return Ok(Visit::Stop);
        };
        found.push(ContainerId::parse(rest).ok_or_else(|| malformed_key(PIPELINE_CONTAINERS))?);
        Ok(Visit::Next)
    })?;
    Ok(found)
}
