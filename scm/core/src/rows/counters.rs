//! Counters for new ids. Each counter holds the next unused id of its kind. Ids are never reused.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables, decode, encode};
use types::{ContainerId, DatanodeId, MemberId, PipelineId};

use super::META;

const KEY: &[u8] = b"counters";

/// Stored under `meta / "counters"`. Every id in every other row is below its counter. If a
/// datanode reports an id at or above the counter, there are three possible reasons: this member
/// has not applied the log entry that assigned it yet, the entry was lost, or the id belongs to
/// another cluster. Only
/// [`AdoptContainers`](crate::commands::AdoptContainers) accepts such an id.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Counters {
    #[n(0)]
    pub datanode: u64,
    #[n(1)]
    pub registration: u64,
    #[n(2)]
    pub pipeline: u64,
    #[n(3)]
    pub member: u64,
    #[n(4)]
    pub container: u64,
    #[n(5)]
    pub token_key: u32,
    #[n(6)]
    pub deletion: u64,
}

impl Default for Counters {
    fn default() -> Self {
        Self {
            datanode: 1,
            registration: 1,
            pipeline: 1,
            member: 1,
            container: 1,
            token_key: 1,
            deletion: 1,
        }
    }
}

impl Counters {
    pub fn read(tables: &dyn ReadTables) -> Result<Self, StorageFault> {
        Ok(tables
            .get(META, KEY)?
            .map(|bytes| decode(&bytes, "counters"))
            .transpose()?
            .unwrap_or_default())
    }

    pub(crate) fn write(&self, tables: &mut dyn WriteTables) -> Result<(), StorageFault> {
        let before = Self::read(tables)?;
        // Counters are read, incremented and written within one log entry, so no other change can
        // interleave.
        assert!(self.is_past(&before), "a counter decreased: {self:?} after {before:?}");
        tables.put(META, KEY, encode(self));
        Ok(())
    }

    fn is_past(&self, before: &Self) -> bool {
        let Self { datanode, registration, pipeline, member, container, token_key, deletion } =
            *before;
        self.datanode >= datanode
            && self.registration >= registration
            && self.pipeline >= pipeline
            && self.member >= member
            && self.container >= container
            && self.token_key >= token_key
            && self.deletion >= deletion
    }

    /// Skips `count` ids of every kind that the OM or datanodes store. Registration numbers are not
    /// skipped, because they exist only in rows. Token key ids are not skipped either, because each
    /// new leader resends all keys.
    pub(crate) fn skip(&mut self, count: u64) {
        let Self {
            datanode,
            pipeline,
            member,
            container,
            deletion,
            // These are not skipped.
            registration: _,
            token_key: _,
        } = self;
        for counter in [datanode, pipeline, member, container, deletion] {
            *counter += count;
        }
    }

    pub(crate) fn next_datanode(&mut self) -> DatanodeId {
        DatanodeId(take(&mut self.datanode))
    }

    pub(crate) fn next_registration(&mut self) -> u64 {
        take(&mut self.registration)
    }

    pub(crate) fn next_pipeline(&mut self) -> PipelineId {
        PipelineId(take(&mut self.pipeline))
    }

    /// Returns a new Raft member id for a pipeline. Ids are never reused, because a member that
    /// lost its log must not come back under its old id.
    pub(crate) fn next_member(&mut self) -> MemberId {
        MemberId(take(&mut self.member))
    }

    pub(crate) fn next_container(&mut self) -> ContainerId {
        ContainerId(take(&mut self.container))
    }

    pub(crate) fn next_deletion(&mut self) -> u64 {
        take(&mut self.deletion)
    }
}

fn take(counter: &mut u64) -> u64 {
    let taken = *counter;
    *counter += 1;
    taken
}
