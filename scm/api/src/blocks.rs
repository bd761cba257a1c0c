//! Block operations for the OM: leasing, locating and deleting blocks.

use minicbor::{Decode, Encode};
use types::{BlockId, ContainerId, Millis, PipelineId, Replica, Replication, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeaseBlocks {
    #[n(0)]
    pub replication: Replication,
    #[n(1)]
    pub count: u32,
    /// Pipelines to which a write has just failed.
    #[n(2)]
    pub exclude: Vec<PipelineId>,
}

/// A range of consecutive block ids, leased exclusively to one caller.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockRange {
    #[n(0)]
    pub container: ContainerId,
    #[n(1)]
    pub first: u64,
    #[n(2)]
    pub count: u32,
    #[n(3)]
    pub pipeline: PipelineId,
    #[n(4)]
    pub replicas: Vec<Replica>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeasedBlocks {
    #[n(0)]
    pub ranges: Vec<BlockRange>,
    /// When the lease expires, by the SCM's clock. Used only by OMs running earlier releases.
    #[n(1)]
    pub expires: Timestamp,
    /// Duration of the lease, counted from when the OM sent the call. After that, the OM must not
    /// use the blocks for new writes, because the pipeline may no longer exist. This is a duration
    /// rather than a point in time, because the clocks of the OM and the SCM may differ.
    #[n(2)]
    pub valid_for: Option<Millis>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum LeaseRejected {
    #[n(0)]
    #[error("the SCM is in safe mode")]
    SafeMode,
    /// No pipeline with this replication accepts writes.
    #[n(1)]
    #[error("no writable pipeline is available for this replication type")]
    NoPipeline,
    /// Every open pipeline has a datanode whose disks are full.
    #[n(2)]
    #[error("the datanodes' disks are full")]
    StorageFull,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LocateContainers {
    #[n(0)]
    pub containers: Vec<ContainerId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerLocations {
    /// Locations in request order. An unknown container has no replicas.
    #[n(0)]
    pub locations: Vec<ContainerLocation>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerLocation {
    #[n(0)]
    pub container: ContainerId,
    /// Pipeline that is still writing to the container.
    #[n(1)]
    pub pipeline: Option<PipelineId>,
    /// Readable replicas, with those on live datanodes listed first.
    #[n(2)]
    pub replicas: Vec<Replica>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteBlocks {
    #[n(0)]
    pub blocks: Vec<BlockId>,
}
