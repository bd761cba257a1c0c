//! Tells datanodes to delete blocks, and repeats the commands until every replica has freed the
//! space.

use std::sync::Arc;

use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_core::cluster_view::Nodes;
use scm_core::commands::{
    AcknowledgeDeletions, Acknowledgement, ReleaseDeletions, RetainDeletions,
};
use scm_core::plan::deletions::{DeletionPlan, plan_deletions};
use scm_core::plan::retained_deletions::{RETENTION, Review, Visibility, plan_retained};
use scm_core::rows::{DatanodeRow, all};
use serde::Serialize;
use types::Timestamp;

use crate::leader::LeaderState;
use crate::log::pass_fault;
use crate::service::ScmService;
use crate::wakeups;

pub(super) struct BlockDeletion(pub(super) Arc<ScmService>);

#[derive(Debug, Serialize)]
pub(super) struct DeletionReport {
    acknowledged: usize,
    ordered: usize,
    finished: usize,
}

struct Plan {
    pending: DeletionPlan,
    release: ReleaseDeletions,
}

impl Reconcile for BlockDeletion {
    const NAME: &'static str = wakeups::BLOCK_DELETION;
    type Report = DeletionReport;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<DeletionReport>, PassError> {
        let scm = &*self.0;
        let acknowledged = self.note_acknowledgements().await?;
        let Plan { pending: plan, release } = self.plan(now)?;
        let finished = plan.finished.len();
        if finished > 0 {
            let retain = RetainDeletions { transactions: plan.finished, until: now + RETENTION };
            scm.log().carry_out(retain).await?;
            metrics::counter!("scm_deletions_finished_total").increment(finished as u64);
        }
        if !release.is_empty() {
            let repeated = release.repeat.len() as u64;
            scm.log().carry_out(release).await?;
            metrics::counter!("scm_deletions_repeated_total").increment(repeated);
        }
        // Continue immediately only if this pass made progress. If all deletions are waiting for
        // datanodes, wait for the next interval.
        let got_something_done = finished + plan.ordered > 0;
        let requeue =
            if plan.has_more && got_something_done { Requeue::Now } else { Requeue::AfterInterval };
        Ok(PassStatus {
            requeue,
            report: DeletionReport { acknowledged, ordered: plan.ordered, finished },
        })
    }
}

impl BlockDeletion {
    /// Stores the acknowledgements that datanodes have sent since the last pass, in one log entry.
    async fn note_acknowledgements(&self) -> Result<usize, PassError> {
        let taken = self.0.leader().with(|state| std::mem::take(&mut state.acknowledged))?;
        if taken.is_empty() {
            return Ok(0);
        }
        let count = taken.values().map(std::collections::BTreeSet::len).sum();
        let acknowledgements: Vec<_> = taken
            .into_iter()
            .map(|((datanode, replica), transactions)| Acknowledgement {
                datanode,
                replica,
                transactions: transactions.into_iter().collect(),
            })
            .collect();
        // If this fails, these acknowledgements are lost. The commands are repeated, so the
        // datanodes acknowledge them again.
        let change = AcknowledgeDeletions { acknowledgements: acknowledgements.clone() };
        self.0.log().carry_out(change).await?;
        // Forget the commands only now. Otherwise, a plan would send them again.
        self.0.leader().with(|state| {
            for Acknowledgement { datanode, transactions, .. } in &acknowledgements {
                state.deleting.acknowledged(*datanode, transactions);
            }
        })?;
        Ok(count)
    }

    fn plan(&self, now: Timestamp) -> Result<Plan, PassError> {
        let scm = &*self.0;
        scm.leader()
            .with(|state| {
                scm.log().read(|tables| {
                    let nodes = state.view.nodes(&all::<DatanodeRow>(tables)?);
                    let copying = state.underway.copying();
                    let policy = scm.config().deletions();
                    let plan = plan_deletions(
                        tables,
                        &state.view,
                        &nodes,
                        &copying,
                        &mut state.deleting,
                        policy,
                    )?;
                    metrics::gauge!("scm_blocks_to_delete").set(state.deleting.blocks() as f64);
                    let visibility = Visibility::new(&nodes, failed_disks(state, &nodes));
                    let review = Review {
                        view: &state.view,
                        nodes: &nodes,
                        copying: &copying,
                        visibility,
                        now,
                    };
                    let cursor = &mut state.retained_cursor;
                    let release = plan_retained(tables, review, cursor, policy.rows_per_pass)?;
                    Ok(Plan { pending: plan, release })
                })
            })?
            .map_err(pass_fault)
    }
}

/// Counts the disks of live datanodes that are out of service.
fn failed_disks(state: &LeaderState, nodes: &Nodes) -> usize {
    let live = state.last_heartbeats.iter().filter(|(datanode, _)| !nodes.is_dead(**datanode));
    live.flat_map(|(_, last)| &last.disks).filter(|disk| disk.failed.is_some()).count()
}
