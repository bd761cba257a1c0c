//! Datanode operations: registration, heartbeats, and the commands in heartbeat replies.

use minicbor::{Decode, Encode};
use types::{BlockId, ContainerId, DatanodeId, Endpoint, MemberId, PipelineId, Replica, ReplicaId};

use crate::token::TokenKeys;

/// Registration that a datanode sends at every startup.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RegisterDatanode {
    /// The datanode's existing id. `None` if its disks are empty: a wiped datanode gets a new id.
    #[n(0)]
    pub id: Option<DatanodeId>,
    /// The datanode's configured name, for display.
    #[n(1)]
    pub name: String,
    /// Endpoint for reading and writing blocks.
    #[n(2)]
    pub data_endpoint: Endpoint,
    /// Endpoint for pipeline Raft traffic.
    #[n(3)]
    pub rpc_endpoint: Endpoint,
    #[n(4)]
    pub disks: Vec<DiskReport>,
    /// Location of the datanode, as a path like `/rack`. Replicas are spread over different
    /// locations.
    #[n(5)]
    pub rack: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DatanodeRegistered {
    #[n(0)]
    pub id: DatanodeId,
    #[n(1)]
    pub cluster_id: String,
    #[n(2)]
    pub heartbeat_every_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum RegisterRejected {
    /// This cluster never assigned the id, or the datanode was retired.
    #[n(0)]
    #[error("unknown datanode id")]
    UnknownId,
    /// Another process with this id is alive.
    #[n(1)]
    #[error("the id is in use by a live datanode")]
    IdInUse,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DiskReport {
    #[n(0)]
    pub path: String,
    #[n(1)]
    pub capacity: u64,
    #[n(2)]
    pub used: u64,
    /// Bytes that can still be written. This excludes the space that is reserved for deletes.
    #[n(3)]
    pub remaining: u64,
    /// Reason why the disk is out of service, such as a failed sync or a bad read.
    #[n(4)]
    pub failed: Option<String>,
    /// Reads that failed with an I/O error. The count is reset after an hour without errors.
    #[n(5)]
    #[cbor(default)]
    pub read_errors: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Heartbeat {
    #[n(0)]
    pub id: DatanodeId,
    /// Number chosen when the process starts. It distinguishes a restart from a pause.
    #[n(1)]
    pub incarnation: u64,
    #[n(2)]
    pub disks: Vec<DiskReport>,
    #[n(3)]
    pub pipelines: Vec<PipelineReport>,
    /// Containers that changed since the last accepted heartbeat, or all of them.
    #[n(4)]
    pub containers: Vec<ContainerReport>,
    /// Whether `containers` lists everything that this datanode holds. This is the case in the
    /// first heartbeat after startup, and periodically after that.
    #[n(5)]
    pub is_full_report: bool,
    /// Deletions that this datanode has made durable.
    #[n(6)]
    pub deleted: Vec<u64>,
    /// How far the datanode's own clock is ahead of the cluster's agreed time.
    #[n(7)]
    #[cbor(default)]
    pub clock_ahead_ms: i64,
    /// Replica from which each deletion in `deleted` removed its blocks, if there was one.
    #[n(8)]
    #[cbor(default)]
    pub deleted_from: Vec<(u64, ReplicaId)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PipelineReport {
    #[n(0)]
    pub pipeline: PipelineId,
    #[n(1)]
    pub is_leader: bool,
    #[n(2)]
    pub term: u64,
    /// Whether a member is so far behind that the SCM should close the pipeline and repair its
    /// containers instead of waiting for this member.
    #[n(3)]
    pub is_lagging: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ReplicaState {
    /// Accepts writes through its pipeline.
    #[n(0)]
    Open,
    /// Closed through the pipeline's log, so it is identical to every other closed replica.
    #[n(1)]
    Closed,
    /// Closed unilaterally by the datanode because the pipeline is gone. The replica may lack the
    /// latest commits.
    #[n(2)]
    QuasiClosed,
    /// The replica may be missing blocks that the datanode cannot identify.
    #[n(3)]
    Unhealthy,
}

/// One replica, as reported by its datanode.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerReport {
    #[n(0)]
    pub container: ContainerId,
    #[n(1)]
    pub state: ReplicaState,
    /// Log index of the last commit that the replica contains. Of two quasi-closed replicas, the
    /// one with the higher index is more complete.
    #[n(2)]
    pub commit_index: u64,
    #[n(3)]
    pub blocks: u64,
    #[n(4)]
    pub used: u64,
    /// Committed blocks whose data is still being fetched from a peer. While there are any, the SCM
    /// does not consider the replica complete.
    #[n(5)]
    pub missing_blocks: u64,
    /// Whether the datanode no longer has the replica.
    #[n(6)]
    pub is_deleted: bool,
    /// Committed blocks with a chunk that does not match its checksum. Their other chunks can be
    /// read.
    #[n(7)]
    #[cbor(default)]
    pub damaged_blocks: u64,
    /// Missing and damaged blocks that no other replica can provide.
    #[n(8)]
    #[cbor(default)]
    pub lost_blocks: u64,
    /// Id under which the replica acknowledges deletions. `None` if the replica is deleted, or the
    /// datanode runs an earlier release.
    #[n(9)]
    pub replica: Option<ReplicaId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct HeartbeatReply {
    #[n(0)]
    pub orders: Vec<Order>,
    /// Token keys, if they changed since this datanode's last heartbeat.
    #[n(1)]
    pub token_keys: Option<TokenKeys>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum HeartbeatRejected {
    /// This leader has no registration for the sender's process. The datanode must register again.
    #[n(0)]
    #[error("datanode is not registered with this leader")]
    NotRegistered,
    /// The datanode was retired, and its data has been replicated to other datanodes.
    #[n(1)]
    #[error("this datanode was retired")]
    Retired,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PipelineMember {
    #[n(0)]
    pub member: MemberId,
    #[n(1)]
    pub datanode: DatanodeId,
    #[n(2)]
    pub rpc_endpoint: Endpoint,
    #[n(3)]
    pub data_endpoint: Endpoint,
}

/// Command from the SCM to a datanode. It is repeated until a report shows its effect, so every
/// command must be idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Order {
    /// Start this pipeline's Raft member. The first datanode in the list bootstraps the group.
    #[n(0)]
    CreatePipeline {
        #[n(0)]
        pipeline: PipelineId,
        #[n(1)]
        members: Vec<PipelineMember>,
    },
    /// Stop the pipeline's Raft member and delete its log, after quasi-closing the containers that
    /// it still has open.
    #[n(1)]
    DestroyPipeline {
        #[n(0)]
        pipeline: PipelineId,
    },
    /// Close the container: through the pipeline's log if this datanode serves the pipeline,
    /// otherwise only on this datanode.
    #[n(2)]
    CloseContainer {
        #[n(0)]
        container: ContainerId,
        /// Pipeline that writes to the container; `None` if the pipeline no longer exists. The
        /// pipeline's leader closes the container through the log even if nothing has been written
        /// to it yet, so that writes still in progress fail.
        #[n(1)]
        pipeline: Option<PipelineId>,
    },
    /// Copy the container from one of these sources. If a local replica already exists, fetch only
    /// its missing or damaged blocks.
    #[n(3)]
    ReplicateContainer {
        #[n(0)]
        container: ContainerId,
        #[n(1)]
        sources: Vec<Replica>,
    },
    /// Delete the replica, because it is surplus, or was damaged and has been replaced.
    #[n(4)]
    DeleteContainer {
        #[n(0)]
        container: ContainerId,
    },
    /// Reclaim these blocks. The datanode acknowledges `transaction` in `Heartbeat::deleted`.
    #[n(5)]
    DeleteBlocks {
        #[n(0)]
        transaction: u64,
        #[n(1)]
        blocks: Vec<BlockId>,
    },
    /// Send a full report with the next heartbeat.
    #[n(6)]
    ReportInFull,
}
