//! Closes containers once their replicas report being full, and drops empty containers.

use std::sync::Arc;

use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_core::commands::{CloseContainers, DropContainers, FinishContainers, NoteContainers};
use scm_core::plan::containers::{ContainerPlan, plan_containers};
use scm_core::rows::{DatanodeRow, all};
use serde::Serialize;
use tracing::info;
use types::Timestamp;

use crate::leader::SafeMode;
use crate::log::pass_fault;
use crate::service::ScmService;
use crate::wakeups;

pub(super) struct Containers(pub(super) Arc<ScmService>);

#[derive(Debug, Serialize)]
pub(super) struct ContainersReport {
    closed: usize,
    finished: usize,
    noted: usize,
    dropped: usize,
}

impl Reconcile for Containers {
    const NAME: &'static str = wakeups::CONTAINERS;
    type Report = ContainersReport;

    async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<ContainersReport>, PassError> {
        let scm = &*self.0;
        let plan = self.plan()?;
        let is_full = plan.len() >= scm.config().containers().per_pass;
        let ContainerPlan { close, finish, note, drop } = plan;
        let report = ContainersReport {
            closed: close.len(),
            finished: finish.len(),
            noted: note.len(),
            dropped: drop.len(),
        };
        if !note.is_empty() {
            scm.log().carry_out(NoteContainers { notes: note }).await?;
        }
        if !close.is_empty() {
            info!(containers = ?close, "closing containers");
            scm.log().carry_out(CloseContainers { containers: close }).await?;
        }
        if !finish.is_empty() {
            info!(
                containers = ?finish.iter().map(|f| f.container).collect::<Vec<_>>(),
                "containers closed"
            );
            scm.log().carry_out(FinishContainers { containers: finish }).await?;
        }
        if !drop.is_empty() {
            info!(containers = ?drop, "dropping empty containers");
            scm.log().carry_out(DropContainers { containers: drop }).await?;
        }
        if report.finished + report.dropped > 0 {
            wakeups::wake(scm.reconcilers());
        }
        Ok(PassStatus {
            requeue: if is_full { Requeue::Now } else { Requeue::AfterInterval },
            report,
        })
    }
}

impl Containers {
    fn plan(&self) -> Result<ContainerPlan, PassError> {
        let scm = &*self.0;
        scm.leader()
            .with(|state| {
                scm.log().read(|tables| {
                    let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
                    let mut plan = plan_containers(
                        tables,
                        &state.view,
                        &nodes,
                        &mut state.full,
                        scm.config().containers(),
                    )?;
                    if state.safe_mode != SafeMode::Off || !nodes.is_complete() {
                        // Do not drop containers until the cluster view is complete.
                        plan.drop.clear();
                    }
                    Ok(plan)
                })
            })?
            .map_err(pass_fault)
    }
}
