//! Restores missing replicas and removes surplus ones. Datanodes receive the commands in heartbeat
//! replies. This also drains datanodes that are being decommissioned.

use std::sync::Arc;

use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_core::cluster_view::{Health, Nodes};
use scm_core::commands::{AdoptContainers, LostContainer, SetDecommission};
use scm_core::plan::decommission::plan_finished;
use scm_core::plan::repairs::{Repair, RepairPlan, ReplicationSummary, plan_repairs};
use scm_core::rows::{DatanodeRow, DecommissionPhase, PipelinePhase, PipelineRow, all};
use serde::Serialize;
use tracing::{info, warn};
use types::{DatanodeId, Timestamp};

use crate::leader::SafeMode;
use crate::log::pass_fault;
use crate::service::ScmService;
use crate::wakeups;

pub(super) struct ReplicaRepair(pub(super) Arc<ScmService>);

struct Planned {
    plan: RepairPlan,
    /// Number of repairs that datanodes have not finished yet.
    underway: usize,
    drained: Vec<DatanodeId>,
}

#[derive(Debug, Serialize)]
pub(super) struct RepairReport {
    containers: u64,
    under_replicated: u64,
    over_replicated: u64,
    missing: u64,
    partial_replicas: u64,
    damaged_blocks: u64,
    lost_blocks: u64,
    begun: usize,
    underway: usize,
}

impl Reconcile for ReplicaRepair {
    const NAME: &'static str = wakeups::REPLICA_REPAIR;
    type Report = RepairReport;

    async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<RepairReport>, PassError> {
        let scm = &*self.0;
        // Confirm leadership first. A deposed leader must not remove some replicas while the new
        // leader removes others.
        scm.leader().with(|_| ())?;
        scm.log().barrier().await?;
        let Planned { plan, underway, drained } = self.plan()?;
        for (container, datanode, repair) in &plan.begun {
            match repair {
                Repair::Copy => info!(%container, %datanode, "copying a replica"),
                Repair::Delete => info!(%container, %datanode, "removing a replica"),
            }
        }
        let ReplicationSummary {
            containers,
            under_replicated,
            over_replicated,
            missing,
            partial_replicas,
            damaged_blocks,
            lost_blocks,
        } = plan.summary;
        let begun = plan.begun.len();
        count_begun(&plan);
        self.adopt(plan.lost).await?;
        for datanode in drained {
            let finish = SetDecommission { datanode, phase: Some(DecommissionPhase::Finished) };
            if scm.log().carry_out(finish).await? {
                info!(%datanode, "datanode is decommissioned and can be switched off");
            }
        }
        let requeue = if begun >= scm.config().repairs().per_pass {
            Requeue::Now
        } else {
            Requeue::AfterInterval
        };
        let report = RepairReport {
            containers,
            under_replicated,
            over_replicated,
            missing,
            partial_replicas,
            damaged_blocks,
            lost_blocks,
            begun,
            underway,
        };
        Ok(PassStatus { requeue, report })
    }
}

impl ReplicaRepair {
    async fn adopt(&self, containers: Vec<LostContainer>) -> Result<(), PassError> {
        if !containers.is_empty() {
            let replication = self.0.config().replication;
            let change = AdoptContainers { replication, containers };
            let adopted = self.0.log().carry_out(change).await?;
            if adopted > 0 {
                warn!(
                    adopted,
                    "the log has lost entries; re-created the records of containers that datanodes \
                 still hold"
                );
            }
        }
        Ok(())
    }

    fn plan(&self) -> Result<Planned, PassError> {
        let scm = &*self.0;
        scm.leader()
            .with(|state| {
                scm.log().read(|tables| {
                    let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
                    show(&nodes, &all::<PipelineRow>(tables)?);
                    if state.safe_mode != SafeMode::Off {
                        let (plan, underway) = (RepairPlan::default(), state.underway.len());
                        return Ok(Planned { plan, underway, drained: Vec::new() });
                    }
                    let plan = plan_repairs(
                        tables,
                        &state.view,
                        &nodes,
                        &mut state.underway,
                        scm.config().repairs(),
                    )?;
                    show_containers(plan.summary);
                    let has_failed_disk = |datanode| {
                        let last = state.last_heartbeats.get(&datanode);
                        last.is_some_and(|last| last.disks.iter().any(|disk| disk.failed.is_some()))
                    };
                    let drained = plan_finished(
                        tables,
                        &nodes,
                        &state.underway,
                        &plan.summary,
                        has_failed_disk,
                    )?;
                    Ok(Planned { plan, underway: state.underway.len(), drained })
                })
            })?
            .map_err(pass_fault)
    }
}

fn show(nodes: &Nodes, pipelines: &[(types::PipelineId, PipelineRow)]) {
    for (health, name) in
        [(Health::Healthy, "healthy"), (Health::Stale, "stale"), (Health::Dead, "dead")]
    {
        metrics::gauge!("scm_datanodes", "state" => name).set(nodes.count(health) as f64);
    }
    let open = pipelines.iter().filter(|(_, row)| row.phase == PipelinePhase::Open).count();
    metrics::gauge!("scm_pipelines_open").set(open as f64);
}

fn show_containers(summary: ReplicationSummary) {
    metrics::gauge!("scm_containers").set(summary.containers as f64);
    metrics::gauge!("scm_containers_under_replicated").set(summary.under_replicated as f64);
    metrics::gauge!("scm_containers_over_replicated").set(summary.over_replicated as f64);
    metrics::gauge!("scm_containers_missing").set(summary.missing as f64);
    metrics::gauge!("scm_replicas_partial").set(summary.partial_replicas as f64);
    metrics::gauge!("scm_blocks_damaged").set(summary.damaged_blocks as f64);
    metrics::gauge!("scm_blocks_lost").set(summary.lost_blocks as f64);
}

fn count_begun(plan: &RepairPlan) {
    for (_, _, repair) in &plan.begun {
        let kind = match repair {
            Repair::Copy => "copy",
            Repair::Delete => "delete",
        };
        metrics::counter!("scm_repairs_begun_total", "kind" => kind).increment(1);
    }
}
