//! Administrative calls: cluster status and manual interventions.

use std::time::Instant;

use raft_node::MembershipError;
use rpc::{CallError, Never};
use scm_api::{
    ContainerInfo, ContainerPage, ContainerPageRequest, DatanodeClock, DatanodeInfo, PipelineInfo,
    SafeMode as SafeModeInfo, ScmOverview, TransferLeadership, TransferRejected,
};
use scm_core::cluster_view::{Health, Nodes};
use scm_core::plan::repairs::{ReplicationSummary, replica_health};
use scm_core::plan::safe_mode::SafeModeCondition;
use scm_core::rows::{
    ClusterRow, ContainerPhase, ContainerRow, DatanodeRow, PipelinePhase, PipelineRow, ScanControl,
    all, for_each_row, superseded,
};
use tables::{ReadTables, StorageFault};
use tracing::warn;
use types::{ContainerId, DatanodeId};

use super::ScmService;
use crate::convert::{
    container_state, datanode_state, operational_state, pipeline_state, replica_state,
};
use crate::leader::{LeaderState, SafeMode};
use crate::log::storage_fault;
use crate::wakeups::wake;

/// Maximum number of containers in one reply.
const MAX_PAGE: u32 = 1000;

impl ScmService {
    /// Reads the rows and the leadership state together.
    fn survey<T>(
        &self,
        look: impl FnOnce(&dyn ReadTables, &LeaderState, &Nodes) -> Result<T, StorageFault>,
    ) -> Result<T, CallError<Never>> {
        self.leader().with(|state| {
            let seen = self.log().read(|tables| {
                let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
                look(tables, state, &nodes)
            });
            seen.map_err(|fault| storage_fault(&fault))
        })?
    }

    pub(super) fn overview_now(&self) -> Result<ScmOverview, CallError<Never>> {
        self.survey(|tables, state, nodes| {
            let pipelines = all::<PipelineRow>(tables)?;
            let mut summary = ReplicationSummary::default();
            for_each_row::<ContainerRow>(tables, ContainerId(0), |id, row| {
                if row.phase != ContainerPhase::Deleted {
                    summary.count(&replica_health(id, &row, &state.view, nodes));
                }
                ScanControl::Continue
            })?;
            Ok(ScmOverview {
                cluster_id: ClusterRow::read(tables)?
                    .map(|row| row.id.to_string())
                    .unwrap_or_default(),
                safe_mode: safe_mode_info(&state.safe_mode),
                healthy_datanodes: count(nodes, Health::Healthy),
                stale_datanodes: count(nodes, Health::Stale),
                dead_datanodes: count(nodes, Health::Dead),
                open_pipelines: u32::try_from(
                    pipelines.iter().filter(|(_, row)| row.phase == PipelinePhase::Open).count(),
                )
                .unwrap_or(u32::MAX),
                containers: summary.containers,
                under_replicated: summary.under_replicated,
                missing: summary.missing,
                blocks_to_delete: blocks_to_delete(tables)?,
                damaged_blocks: summary.damaged_blocks,
                lost_blocks: summary.lost_blocks,
                read_errors: state
                    .last_heartbeats
                    .values()
                    .flat_map(|last_heartbeats| &last_heartbeats.disks)
                    .map(|disk| disk.read_errors)
                    .sum(),
                wrong_clocks: wrong_clocks(tables, state, nodes)?,
            })
        })
    }

    pub(super) fn list_datanodes(&self) -> Result<Vec<DatanodeInfo>, CallError<Never>> {
        self.survey(|tables, state, nodes| {
            let pipelines = all::<PipelineRow>(tables)?;
            let info = |(id, row): (DatanodeId, DatanodeRow)| {
                let last_heartbeats = state.last_heartbeats.get(&id);
                DatanodeInfo {
                    id,
                    name: row.name,
                    state: datanode_state(nodes.health(id)),
                    operational_state: operational_state(row.decommission),
                    data_endpoint: row.data_endpoint,
                    last_heartbeat: last_heartbeats
                        .and_then(|last_heartbeats| last_heartbeats.last),
                    disks: last_heartbeats
                        .map(|last_heartbeats| last_heartbeats.disks.clone())
                        .unwrap_or_default(),
                    containers: state.view.containers_on(id) as u64,
                    pipelines: pipelines
                        .iter()
                        .filter(|(_, row)| row.has(id))
                        .map(|(id, _)| *id)
                        .collect(),
                }
            };
            let mut rows = all::<DatanodeRow>(tables)?;
            // The phase of an old row would be mistaken for that of the datanode which replaced it.
            let superseded = superseded(&rows);
            rows.retain(|(id, row)| row.decommission.is_none() || !superseded.contains(id));
            Ok(rows.into_iter().map(info).collect())
        })
    }

    pub(super) fn list_pipelines(&self) -> Result<Vec<PipelineInfo>, CallError<Never>> {
        self.survey(|tables, _, nodes| {
            let info = |(id, row): (types::PipelineId, PipelineRow)| {
                let term = |datanode: DatanodeId| {
                    let service = nodes.0.get(&datanode).and_then(|node| node.pipelines.get(&id));
                    service.filter(|service| service.is_leader).map(|service| service.term)
                };
                PipelineInfo {
                    id,
                    state: pipeline_state(row.phase),
                    replication: row.replication,
                    members: row.datanodes().collect(),
                    // A former leader may still claim to be the leader, so take the one with the
                    // latest term.
                    leader: row
                        .datanodes()
                        .filter_map(|member| Some((term(member)?, member)))
                        .max()
                        .map(|(_, member)| member),
                }
            };
            Ok(all::<PipelineRow>(tables)?.into_iter().map(info).collect())
        })
    }

    pub(super) fn list_containers(
        &self,
        request: &ContainerPageRequest,
    ) -> Result<ContainerPage, CallError<Never>> {
        let limit = request.limit.clamp(1, MAX_PAGE) as usize;
        let from =
            request.after.map_or(ContainerId(0), |after| ContainerId(after.0.saturating_add(1)));
        self.survey(|tables, state, nodes| {
            let mut containers = Vec::new();
            let mut more = false;
            for_each_row::<ContainerRow>(tables, from, |id, row| {
                if containers.len() == limit {
                    more = true;
                    return ScanControl::Stop;
                }
                containers.push(container_info(id, &row, state, nodes));
                ScanControl::Continue
            })?;
            Ok(ContainerPage { containers, more })
        })
    }

    pub(super) fn end_safe_mode_by_hand(&self) -> Result<(), CallError<Never>> {
        self.leader().with(|state| {
            if let SafeMode::On(awaited) = &state.safe_mode {
                warn!(?awaited, "an administrator ended safe mode");
                state.safe_mode = SafeMode::Off;
            }
        })?;
        wake(self.reconcilers());
        Ok(())
    }

    pub(super) async fn transfer(
        &self,
        request: TransferLeadership,
        deadline: Instant,
    ) -> Result<(), CallError<TransferRejected>> {
        let group = self.log().group();
        let Some(to) = request.to.or_else(|| group.successor()) else {
            return Err(CallError::Rejected(TransferRejected::NotAVoter));
        };
        group.transfer_leadership(to, deadline).await.map_err(|failure| match failure {
            MembershipError::NoSuchMember(_) => CallError::Rejected(TransferRejected::NotAVoter),
            MembershipError::Propose(why) => why.into(),
            why => CallError::unavailable(why),
        })
    }
}

/// Returns the datanodes whose clocks are wrong. Ignores dead datanodes, because their last reports
/// are outdated.
fn wrong_clocks(
    tables: &dyn ReadTables,
    state: &LeaderState,
    nodes: &Nodes,
) -> Result<Vec<DatanodeClock>, StorageFault> {
    let clock = |(id, row): (DatanodeId, DatanodeRow)| {
        let ahead_ms = state
            .last_heartbeats
            .get(&id)
            .map_or(0, |last_heartbeats| last_heartbeats.clock_ahead_ms);
        (ahead_ms != 0 && !nodes.is_dead(id)).then_some(DatanodeClock { name: row.name, ahead_ms })
    };
    Ok(all::<DatanodeRow>(tables)?.into_iter().filter_map(clock).collect())
}

fn container_info(
    id: ContainerId,
    row: &ContainerRow,
    state: &LeaderState,
    nodes: &Nodes,
) -> ContainerInfo {
    let replicas: Vec<_> =
        state.view.replicas(id).filter(|(datanode, _)| !nodes.is_dead(*datanode)).collect();
    let replica_health = replica_health(id, row, &state.view, nodes);
    ContainerInfo {
        id,
        state: container_state(row.phase),
        replication: row.replication,
        pipeline: row.is_unfinished().then_some(row.pipeline),
        used: replicas.iter().map(|(_, replica)| replica.used).max().unwrap_or(row.used),
        blocks: replicas.iter().map(|(_, replica)| replica.blocks).max().unwrap_or(row.blocks),
        replicas: replicas
            .iter()
            .map(|(datanode, replica)| (*datanode, replica_state(replica.phase)))
            .collect(),
        is_healthy: row.phase == ContainerPhase::Deleted || !replica_health.is_under_replicated(),
    }
}

fn blocks_to_delete(tables: &dyn ReadTables) -> Result<u64, StorageFault> {
    let mut blocks = 0;
    for_each_row::<scm_core::rows::DeletionRow>(tables, 0, |_, row| {
        blocks += row.blocks.len() as u64;
        ScanControl::Continue
    })?;
    Ok(blocks)
}

fn safe_mode_info(safe_mode: &SafeMode) -> SafeModeInfo {
    match safe_mode {
        SafeMode::Off => SafeModeInfo { is_on: false, reasons: Vec::new() },
        SafeMode::On(awaited) => SafeModeInfo {
            is_on: true,
            reasons: awaited.iter().map(SafeModeCondition::to_string).collect(),
        },
    }
}

fn count(nodes: &Nodes, health: Health) -> u32 {
    u32::try_from(nodes.count(health)).unwrap_or(u32::MAX)
}
