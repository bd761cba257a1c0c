//! SCM status for administrators.

use minicbor::{Decode, Encode};
use types::{ContainerId, DatanodeId, Endpoint, MemberId, PipelineId, Replication, Timestamp};

use crate::{DiskReport, ReplicaState};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum DatanodeState {
    #[n(0)]
    Healthy,
    #[n(1)]
    Stale,
    #[n(2)]
    Dead,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DatanodeInfo {
    #[n(0)]
    pub id: DatanodeId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub state: DatanodeState,
    #[n(3)]
    pub data_endpoint: Endpoint,
    #[n(4)]
    pub last_heartbeat: Option<Timestamp>,
    #[n(5)]
    pub disks: Vec<DiskReport>,
    #[n(6)]
    pub containers: u64,
    #[n(7)]
    pub pipelines: Vec<PipelineId>,
    #[n(8)]
    #[cbor(default)]
    pub operational_state: OperationalState,
}

/// Administrative state of a datanode. Ozone calls it `NodeOperationalState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(index_only)]
pub enum OperationalState {
    #[default]
    #[n(0)]
    InService,
    /// The datanode's replicas are moving to other datanodes.
    #[n(1)]
    Decommissioning,
    /// The datanode can be switched off.
    #[n(2)]
    Decommissioned,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Decommission {
    /// Name or id of the datanode.
    #[n(0)]
    pub datanode: String,
    #[n(1)]
    pub action: DecommissionAction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum DecommissionAction {
    #[n(0)]
    Start,
    /// Returns the datanode to service.
    #[n(1)]
    Cancel,
    /// Gives up a dead datanode immediately, even if it has the last copy of some blocks.
    #[n(2)]
    Force,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum DecommissionRejected {
    #[n(0)]
    #[error("no datanode has this name or id")]
    NoSuchDatanode,
    #[n(1)]
    #[error("several datanodes have this name; use the id")]
    AmbiguousName,
    #[n(2)]
    #[error("only {left} datanodes would be left for {copies} copies; add a datanode first")]
    TooFewDatanodes {
        #[n(0)]
        left: u64,
        #[n(1)]
        copies: u64,
    },
    #[n(3)]
    #[error("only a dead datanode can be decommissioned by force; stop it first")]
    NotDead,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PipelineState {
    /// The pipeline exists, but not all of its members have reported it yet.
    #[n(0)]
    Allocated,
    #[n(1)]
    Open,
    /// Accepts no new containers; its containers are being closed.
    #[n(2)]
    Closing,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PipelineInfo {
    #[n(0)]
    pub id: PipelineId,
    #[n(1)]
    pub state: PipelineState,
    #[n(2)]
    pub replication: Replication,
    #[n(3)]
    pub members: Vec<DatanodeId>,
    #[n(4)]
    pub leader: Option<DatanodeId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ContainerState {
    #[n(0)]
    Open,
    #[n(1)]
    Closing,
    #[n(2)]
    Closed,
    #[n(3)]
    QuasiClosed,
    #[n(4)]
    Deleted,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerInfo {
    #[n(0)]
    pub id: ContainerId,
    #[n(1)]
    pub state: ContainerState,
    #[n(2)]
    pub replication: Replication,
    #[n(3)]
    pub pipeline: Option<PipelineId>,
    #[n(4)]
    pub used: u64,
    #[n(5)]
    pub blocks: u64,
    #[n(6)]
    pub replicas: Vec<(DatanodeId, ReplicaState)>,
    /// Whether the container has the configured number of complete replicas. If not, its data is at
    /// risk.
    #[n(7)]
    pub is_healthy: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerPageRequest {
    #[n(0)]
    pub after: Option<ContainerId>,
    #[n(1)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerPage {
    #[n(0)]
    pub containers: Vec<ContainerInfo>,
    #[n(1)]
    pub more: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SafeMode {
    #[n(0)]
    pub is_on: bool,
    /// Descriptions of the conditions that must be met before safe mode ends.
    #[n(1)]
    pub reasons: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ScmOverview {
    #[n(0)]
    pub cluster_id: String,
    #[n(1)]
    pub safe_mode: SafeMode,
    #[n(2)]
    pub healthy_datanodes: u32,
    #[n(3)]
    pub stale_datanodes: u32,
    #[n(4)]
    pub dead_datanodes: u32,
    #[n(5)]
    pub open_pipelines: u32,
    #[n(6)]
    pub containers: u64,
    /// Containers with fewer complete replicas than configured.
    #[n(7)]
    pub under_replicated: u64,
    /// Containers without any replica.
    #[n(8)]
    pub missing: u64,
    /// Blocks awaiting deletion on datanodes.
    #[n(9)]
    pub blocks_to_delete: u64,
    /// Damaged blocks that have not been repaired yet, summed over all replicas.
    #[n(10)]
    #[cbor(default)]
    pub damaged_blocks: u64,
    /// Blocks with no intact replica. Reads of the affected objects fail.
    #[n(11)]
    #[cbor(default)]
    pub lost_blocks: u64,
    /// Reads that failed with an I/O error on the datanodes' disks. A disk's count is reset after
    /// an hour without errors.
    #[n(12)]
    #[cbor(default)]
    pub read_errors: u64,
    /// Datanodes whose own clocks differ from the cluster's agreed time.
    #[n(13)]
    #[cbor(default)]
    pub wrong_clocks: Vec<DatanodeClock>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DatanodeClock {
    #[n(0)]
    pub name: String,
    /// Clock skew in milliseconds: positive if the clock is ahead, negative if it is behind.
    #[n(1)]
    pub ahead_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TransferLeadership {
    /// Member that should become the leader; `None` chooses the member with the most complete log.
    #[n(0)]
    pub to: Option<MemberId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum TransferRejected {
    #[n(0)]
    #[error("not a voting member")]
    NotAVoter,
}
