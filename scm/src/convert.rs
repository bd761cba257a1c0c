//! Converts between the types of `scm-api` and `scm-core`. API types exist only on the wire,
//! whereas core types are persisted and must stay readable by future releases.

use std::collections::BTreeMap;

use scm_api::token::{TokenKey, TokenKeys};
use scm_api::{
    ContainerReport, ContainerState, DatanodeState, DiskReport, Heartbeat, OperationalState,
    PipelineState, ReplicaState,
};
use scm_core::cluster_view::{
    Health, HeartbeatReport, Replica, ReplicaPhase, Scope, Service, Space,
};
use scm_core::rows::{ContainerPhase, DatanodeRow, DecommissionPhase, PipelinePhase, TokenKeyRow};
use types::{ContainerId, DatanodeId};

pub(crate) fn heartbeat_report(heartbeat: &Heartbeat) -> HeartbeatReport {
    let service = |report: &scm_api::PipelineReport| {
        let service = Service {
            is_leader: report.is_leader,
            term: report.term,
            is_lagging: report.is_lagging,
        };
        (report.pipeline, service)
    };
    HeartbeatReport {
        incarnation: heartbeat.incarnation,
        space: space(&heartbeat.disks),
        pipelines: heartbeat.pipelines.iter().map(service).collect(),
        scope: if heartbeat.is_full_report { Scope::Everything } else { Scope::Changes },
        replicas: heartbeat.containers.iter().map(replica).collect(),
    }
}

/// Returns the usable space. A disk that is out of service has none.
fn space(disks: &[DiskReport]) -> Space {
    disks.iter().filter(|disk| disk.failed.is_none()).fold(Space::default(), |sum, disk| Space {
        capacity: sum.capacity.saturating_add(disk.capacity),
        used: sum.used.saturating_add(disk.used),
        remaining: sum.remaining.saturating_add(disk.remaining),
    })
}

fn replica(report: &ContainerReport) -> (ContainerId, Option<Replica>) {
    let ContainerReport {
        container,
        state,
        commit_index,
        blocks,
        used,
        missing_blocks,
        is_deleted,
        damaged_blocks,
        lost_blocks,
        replica: id,
    } = *report;
    let phase = match state {
        ReplicaState::Open => ReplicaPhase::Open,
        ReplicaState::Closed => ReplicaPhase::Closed,
        ReplicaState::QuasiClosed => ReplicaPhase::QuasiClosed,
        ReplicaState::Unhealthy => ReplicaPhase::Unhealthy,
    };
    // Earlier releases do not count the blocks that an unhealthy replica may lack.
    let missing_blocks = missing_blocks.max(u64::from(state == ReplicaState::Unhealthy));
    let replica = Replica {
        id,
        phase,
        commit_index,
        blocks,
        used,
        missing_blocks,
        damaged_blocks,
        lost_blocks,
    };
    (container, (!is_deleted).then_some(replica))
}

pub(crate) fn replica_state(phase: ReplicaPhase) -> ReplicaState {
    match phase {
        ReplicaPhase::Open => ReplicaState::Open,
        ReplicaPhase::Closed => ReplicaState::Closed,
        ReplicaPhase::QuasiClosed => ReplicaState::QuasiClosed,
        ReplicaPhase::Unhealthy => ReplicaState::Unhealthy,
    }
}

pub(crate) fn datanode_state(health: Health) -> DatanodeState {
    match health {
        Health::Healthy => DatanodeState::Healthy,
        Health::Stale => DatanodeState::Stale,
        Health::Dead => DatanodeState::Dead,
    }
}

pub(crate) fn operational_state(phase: Option<DecommissionPhase>) -> OperationalState {
    match phase {
        None => OperationalState::InService,
        Some(DecommissionPhase::Draining) => OperationalState::Decommissioning,
        Some(DecommissionPhase::Finished) => OperationalState::Decommissioned,
    }
}

pub(crate) fn pipeline_state(phase: PipelinePhase) -> PipelineState {
    match phase {
        PipelinePhase::Allocated => PipelineState::Allocated,
        PipelinePhase::Open => PipelineState::Open,
        PipelinePhase::Closing => PipelineState::Closing,
    }
}

pub(crate) fn container_state(phase: ContainerPhase) -> ContainerState {
    match phase {
        ContainerPhase::Open => ContainerState::Open,
        ContainerPhase::Closing => ContainerState::Closing,
        ContainerPhase::Closed => ContainerState::Closed,
        ContainerPhase::QuasiClosed => ContainerState::QuasiClosed,
        ContainerPhase::Deleted => ContainerState::Deleted,
    }
}

pub(crate) fn token_keys<'a>(rows: impl IntoIterator<Item = &'a (u32, TokenKeyRow)>) -> TokenKeys {
    TokenKeys { keys: rows.into_iter().map(|(id, row)| TokenKey::new(*id, row.secret)).collect() }
}

/// Datanode endpoints.
pub(crate) struct Addresses(BTreeMap<DatanodeId, DatanodeRow>);

impl Addresses {
    pub(crate) fn new(rows: &[(DatanodeId, DatanodeRow)]) -> Self {
        Self(rows.iter().cloned().collect())
    }

    pub(crate) fn row(&self, datanode: DatanodeId) -> Option<&DatanodeRow> {
        self.0.get(&datanode)
    }

    pub(crate) fn replica(&self, datanode: DatanodeId) -> Option<types::Replica> {
        self.row(datanode)
            .map(|row| types::Replica { datanode, endpoint: row.data_endpoint.clone() })
    }

    pub(crate) fn replicas(
        &self,
        datanodes: impl IntoIterator<Item = DatanodeId>,
    ) -> Vec<types::Replica> {
        datanodes.into_iter().filter_map(|datanode| self.replica(datanode)).collect()
    }
}
