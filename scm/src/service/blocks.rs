//! Calls that lease, locate and delete blocks, and the call that returns the token signing key.

use rpc::{CallContext, CallError, Never};
use scm_api::token::TokenKeys;
use scm_api::{
    BlockRange, ContainerLocation, ContainerLocations, DeleteBlocks, LeaseBlocks, LeaseRejected,
    LeasedBlocks, LocateContainers,
};
use scm_core::cluster_view::Nodes;
use scm_core::commands::{self, AllocateBlocks, AllocateRejected, Allocation, SlotShare};
use scm_core::plan::leases::{LeaseRequest, is_full, plan_lease};
use scm_core::plan::locate::readable;
use scm_core::rows::{ContainerRow, DatanodeRow, PipelineRow, TokenKeyRow, all, get};
use tables::{ReadTables, StorageFault};
use types::{DatanodeId, PipelineId, RequestId};

use super::ScmService;
use crate::convert::{Addresses, token_keys};
use crate::leader::{LeaderState, SafeMode};
use crate::log::{ReadError, refuse, storage_fault};
use crate::safe_mode::update_safe_mode;
use crate::wakeups::wake_deletions;

/// Maximum number of blocks per deletion command, which caps the log entry at about half a
/// megabyte.
const DELETED_PER_ENTRY: usize = 20_000;

impl ScmService {
    pub(super) async fn lease(
        &self,
        cx: CallContext,
        request: LeaseBlocks,
    ) -> Result<LeasedBlocks, CallError<LeaseRejected>> {
        let valid_for = self.config().lease_for.into();
        let leased = |ranges| LeasedBlocks {
            ranges,
            expires: self.clock().now() + valid_for,
            valid_for: Some(valid_for),
        };
        let lease = LeaseRequest {
            replication: request.replication,
            count: request.count.min(self.config().lease_blocks_max),
            exclude: request.exclude.iter().copied().collect(),
            turn: 0,
        };
        if lease.count == 0 {
            return Ok(leased(Vec::new()));
        }
        let shares = self.leader().with(|state| {
            self.log().read_for_call(|tables| self.plan_shares(tables, state, lease))
        })??;
        let outcome = self
            .log()
            .propose(cx.request_id, AllocateBlocks { shares }, cx.deadline)
            .await
            .map_err(refuse)?;
        let allocations = outcome.map_err(|AllocateRejected::NothingOpen| {
            CallError::Rejected(LeaseRejected::NoPipeline)
        })?;
        let blocks: u64 = allocations.iter().map(|allocation| u64::from(allocation.count)).sum();
        metrics::counter!("scm_leases_total").increment(1);
        metrics::counter!("scm_blocks_leased_total").increment(blocks);
        let ranges = self.leader().with(|state| {
            self.log()
                .read(|tables| ranges(tables, state, &allocations))
                .map_err(|fault| storage_fault(&fault))
        })??;
        Ok(leased(ranges))
    }

    fn plan_shares(
        &self,
        tables: &dyn ReadTables,
        state: &mut LeaderState,
        lease: LeaseRequest,
    ) -> Result<Vec<SlotShare>, ReadError<LeaseRejected>> {
        let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
        let replication = lease.replication;
        let refused = |otherwise| {
            let is_full = is_full(tables, &nodes, replication, self.config().leases())?;
            let rejection = if is_full { LeaseRejected::StorageFull } else { otherwise };
            Err(CallError::Rejected(rejection).into())
        };
        update_safe_mode(tables, state, &nodes, self.config().safe_mode())?;
        if state.safe_mode != SafeMode::Off {
            // Full disks can keep the cluster in safe mode by stopping pipelines. In that case,
            // `refused` reports the root cause (storage full) instead.
            return refused(LeaseRejected::SafeMode);
        }
        state.leases += 1;
        let lease = LeaseRequest { turn: state.leases, ..lease };
        let shares = plan_lease(tables, &state.view, &nodes, &lease, self.config().leases())?;
        if shares.is_empty() {
            return refused(LeaseRejected::NoPipeline);
        }
        // The planned shares must sum to the requested count, and none may be empty, since that
        // would create a container with no blocks. A bad plan must not reach the log.
        assert!(shares.iter().all(|share| share.count > 0), "a lease has an empty share");
        let planned: u32 = shares.iter().map(|share| share.count).sum();
        assert_eq!(planned, lease.count, "the shares must add up to the lease");
        Ok(shares)
    }

    pub(super) fn locate(
        &self,
        request: &LocateContainers,
    ) -> Result<ContainerLocations, CallError<Never>> {
        let locations = self.leader().with(|state| {
            let located = self.log().read(|tables| {
                let rows = all::<DatanodeRow>(tables)?;
                let nodes = state.view.nodes(&rows);
                let addresses = Addresses::new(&rows);
                let locate = |container| locate_one(tables, state, &nodes, &addresses, container);
                request.containers.iter().copied().map(locate).collect::<Result<Vec<_>, _>>()
            });
            located.map_err(|fault| storage_fault(&fault))
        })??;
        Ok(ContainerLocations { locations })
    }

    pub(super) fn sealing_key(&self) -> Result<TokenKeys, CallError<Never>> {
        let rows = self
            .log()
            .read(|tables| all::<TokenKeyRow>(tables))
            .map_err(|fault| storage_fault(&fault))?;
        let policy = self.config().token_keys();
        let sealing = self.leader().with(|state| state.key_ages(&rows).sealing(&rows, &policy))?;
        Ok(token_keys(sealing))
    }

    pub(super) async fn delete(
        &self,
        cx: CallContext,
        request: DeleteBlocks,
    ) -> Result<(), CallError<Never>> {
        for (n, blocks) in (0u128..).zip(request.blocks.chunks(DELETED_PER_ENTRY)) {
            // A large request spans several log entries. Give each a distinct id that is stable
            // across retries.
            let id = RequestId::from_u128(cx.request_id.to_u128().wrapping_add(n));
            let change = commands::DeleteBlocks { blocks: blocks.to_vec() };
            let taken = self.log().propose(id, change, cx.deadline).await.map_err(refuse)?;
            metrics::counter!("scm_blocks_taken_for_deletion_total").increment(taken);
        }
        wake_deletions(self.reconcilers());
        Ok(())
    }
}

fn locate_one(
    tables: &dyn ReadTables,
    state: &LeaderState,
    nodes: &Nodes,
    addresses: &Addresses,
    container: types::ContainerId,
) -> Result<ContainerLocation, StorageFault> {
    let Some(row) = get::<ContainerRow>(tables, container)? else {
        return Ok(ContainerLocation { container, pipeline: None, replicas: Vec::new() });
    };
    let replicas = addresses.replicas(readable(container, &row, &state.view, nodes));
    Ok(ContainerLocation {
        container,
        pipeline: row.is_unfinished().then_some(row.pipeline),
        replicas,
    })
}

fn ranges(
    tables: &dyn ReadTables,
    state: &LeaderState,
    allocations: &[Allocation],
) -> Result<Vec<BlockRange>, StorageFault> {
    let rows = all::<DatanodeRow>(tables)?;
    let nodes = state.view.nodes(&rows);
    let addresses = Addresses::new(&rows);
    let mut ranges = Vec::with_capacity(allocations.len());
    for Allocation { container, pipeline, first, count } in allocations.iter().copied() {
        let members: Vec<DatanodeId> = match get::<PipelineRow>(tables, pipeline)? {
            Some(row) => row.datanodes().collect(),
            None => {
                get::<ContainerRow>(tables, container)?.map(|row| row.members).unwrap_or_default()
            }
        };
        let replicas = addresses.replicas(leader_first(members, pipeline, &nodes));
        ranges.push(BlockRange { container, first, count, pipeline, replicas });
    }
    Ok(ranges)
}

/// Sorts pipeline members into the order that writers should try: healthy members first, starting
/// with the pipeline leader, since it handles commits.
fn leader_first(
    mut members: Vec<DatanodeId>,
    pipeline: PipelineId,
    nodes: &Nodes,
) -> Vec<DatanodeId> {
    members.sort_by_key(|member| {
        let service = nodes.0.get(member).and_then(|node| node.pipelines.get(&pipeline));
        let leads = service.filter(|service| service.is_leader).map(|service| service.term);
        (nodes.health(*member), std::cmp::Reverse(leads))
    });
    members
}
