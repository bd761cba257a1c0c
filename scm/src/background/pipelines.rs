//! Creates, opens, closes and removes pipelines.

use std::sync::Arc;

use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_core::commands::{ClosePipeline, CreatePipeline, OpenPipeline, RemovePipeline};
use scm_core::plan::pipelines::{PipelineAction, plan_pipelines};
use scm_core::rows::{DatanodeRow, all};
use serde::Serialize;
use tracing::{info, warn};
use types::Timestamp;

use crate::log::pass_fault;
use crate::safe_mode::update_safe_mode;
use crate::service::ScmService;
use crate::wakeups;

pub(super) struct Pipelines(pub(super) Arc<ScmService>);

#[derive(Debug, Serialize)]
pub(super) struct PipelinesReport {
    actions: usize,
}

impl Reconcile for Pipelines {
    const NAME: &'static str = wakeups::PIPELINES;
    type Report = PipelinesReport;

    async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<PipelinesReport>, PassError> {
        // Read the clock even if this member is not the leader, so that the last reading is recent
        // when it becomes the leader.
        self.0.leader().tick();
        let actions = self.plan()?;
        let count = actions.len();
        for action in actions {
            self.carry_out(action).await?;
        }
        // Plan again immediately: the changed rows may already allow the next step, without another
        // heartbeat.
        let requeue = if count > 0 { Requeue::Now } else { Requeue::AfterInterval };
        Ok(PassStatus { requeue, report: PipelinesReport { actions: count } })
    }
}

impl Pipelines {
    fn plan(&self) -> Result<Vec<PipelineAction>, PassError> {
        let scm = &*self.0;
        scm.leader()
            .with(|state| {
                scm.log().read(|tables| {
                    let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
                    update_safe_mode(tables, state, &nodes, scm.config().safe_mode())?;
                    plan_pipelines(
                        tables,
                        &state.view,
                        &nodes,
                        &mut state.waiting,
                        &scm.config().pipelines(),
                    )
                })
            })?
            .map_err(pass_fault)
    }

    async fn carry_out(&self, action: PipelineAction) -> Result<(), PassError> {
        let log = self.0.log();
        match action {
            PipelineAction::Create { replication, members } => {
                match log
                    .carry_out(CreatePipeline { replication, members: members.clone() })
                    .await?
                {
                    Ok(pipeline) => info!(%pipeline, ?members, "pipeline allocated"),
                    Err(why) => {
                        return Err(PassError::Failed(format!(
                            "cannot create a pipeline of {members:?}: {why}"
                        )));
                    }
                }
            }
            PipelineAction::Open(pipeline) => {
                if log.carry_out(OpenPipeline { pipeline }).await? {
                    info!(%pipeline, "pipeline opened");
                }
            }
            PipelineAction::Close(pipeline) => {
                if log.carry_out(ClosePipeline { pipeline }).await? {
                    warn!(%pipeline, "closing pipeline");
                }
            }
            PipelineAction::Remove(pipeline) => {
                if log.carry_out(RemovePipeline { pipeline }).await? {
                    info!(%pipeline, "pipeline removed");
                }
            }
        }
        Ok(())
    }
}
