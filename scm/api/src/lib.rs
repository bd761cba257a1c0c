//! RPC interface of the Storage Container Manager (SCM).
//!
//! Datanodes register and send heartbeats. The replies contain commands for them ([`Order`]). The
//! OM leases blocks in batches, locates containers, and reports blocks to delete. Both also receive
//! token keys: the OM uses them to sign [`token::BlockToken`]s, and datanodes use them to verify
//! these tokens.

mod admin;
mod blocks;
mod nodes;
pub mod token;

pub use admin::{
    ContainerInfo, ContainerPage, ContainerPageRequest, ContainerState, DatanodeClock,
    DatanodeInfo, DatanodeState, Decommission, DecommissionAction, DecommissionRejected,
    OperationalState, PipelineInfo, PipelineState, SafeMode, ScmOverview, TransferLeadership,
    TransferRejected,
};
pub use blocks::{
    BlockRange, ContainerLocation, ContainerLocations, DeleteBlocks, LeaseBlocks, LeaseRejected,
    LeasedBlocks, LocateContainers,
};
pub use nodes::{
    ContainerReport, DatanodeRegistered, DiskReport, Heartbeat, HeartbeatRejected, HeartbeatReply,
    Order, PipelineMember, PipelineReport, RegisterDatanode, RegisterRejected, ReplicaState,
};

use rpc::Never;
use types::RaftStatus;

rpc::service! {
    /// Manages datanodes, pipelines, containers and token keys. Any member serves `roles`; only the
    /// leader serves the other calls.
    pub trait Scm = 2, client ScmClient, server ScmServer {
        /// Assigns an id to a datanode, or confirms the id that it already has.
        1 register_datanode(RegisterDatanode) -> DatanodeRegistered,
            rejects RegisterRejected, from [Datanode];
        /// Reports that a datanode is alive, and which replicas it has. The reply contains commands
        /// for the datanode.
        2 heartbeat(Heartbeat) -> HeartbeatReply, rejects HeartbeatRejected, from [Datanode];
        /// Leases many block ids on open containers at once, so that a PUT needs no call to the
        /// SCM.
        3 lease_blocks(LeaseBlocks) -> LeasedBlocks, rejects LeaseRejected, from [Om];
        /// Returns the datanodes that currently hold these containers.
        4 locate_containers(LocateContainers) -> ContainerLocations, rejects Never, from [Om];
        /// Returns the keys for block tokens. [`token::TokenKeys::sealing`] selects the signing
        /// key.
        5 token_keys(()) -> token::TokenKeys, rejects Never, from [Om];
        /// Queues unreferenced blocks for deletion. The queue is durable when the call returns.
        6 delete_blocks(DeleteBlocks) -> (), rejects Never, from [Om];

        20 overview(()) -> ScmOverview, rejects Never, from [Admin];
        21 datanodes(()) -> Vec<DatanodeInfo>, rejects Never, from [Admin];
        22 pipelines(()) -> Vec<PipelineInfo>, rejects Never, from [Admin];
        23 containers(ContainerPageRequest) -> ContainerPage, rejects Never, from [Admin];
        /// Ends safe mode manually. The SCM then accepts writes even if some containers have not
        /// been reported yet.
        24 leave_safe_mode(()) -> (), rejects Never, from [Admin];
        25 roles(()) -> RaftStatus, rejects Never, from [Admin];
        26 transfer_leadership(TransferLeadership) -> (), rejects TransferRejected, from [Admin];
        /// Starts to move all replicas off a datanode, or cancels this. `datanodes` shows the
        /// progress.
        27 decommission(Decommission) -> (), rejects DecommissionRejected, from [Admin];
    }
}
