//! Reports freed blocks to the SCM, and then removes them from the table of deleted blocks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use om_core::{RemoveReclaimed, pending};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_api::DeleteBlocks;
use serde::Serialize;
use types::{Millis, Timestamp};

use crate::Config;
use crate::blocks::{BlockPool, ScmHandle};
use crate::clock::OmClock;
use crate::log::{Log, TIMEOUT, propose};

/// Reports the ids of freed blocks to the SCM, and removes their rows once the SCM has recorded the
/// ids durably. After a crash between the two steps, the next pass reports the same ids again,
/// which the SCM tolerates. If the order were reversed, a crash would leak the blocks.
pub(crate) struct KeyDeletion {
    log: Log,
    scm_handle: ScmHandle,
    pool: BlockPool,
    clock: Arc<OmClock>,
    grace: Millis,
    every: Duration,
    /// Time when the backlog was last drained.
    last: Option<Instant>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    rows: usize,
    blocks: usize,
}

/// Maximum number of blocks per SCM call, which keeps requests to a few tens of kilobytes.
const BATCH: usize = 1_000;
/// Grace period for readers of deleted blocks while the storage is full. It is short because
/// writers are waiting for the space, and most reads finish sooner.
const GRACE_WHEN_FULL: Millis = Millis(1_000);

impl KeyDeletion {
    pub(crate) fn new(
        config: &Config,
        log: Log,
        scm_handle: ScmHandle,
        pool: BlockPool,
        clock: Arc<OmClock>,
    ) -> Self {
        Self {
            log,
            scm_handle,
            pool,
            clock,
            grace: config.reclaim_after.into(),
            every: config.reclaim_every,
            last: None,
        }
    }

    /// Returns the interval at which the service checks whether the storage is full.
    pub(crate) fn pause(config: &Config) -> Duration {
        config.reclaim_every.min(Duration::from_secs(1))
    }
}

impl Reconcile for KeyDeletion {
    const NAME: &'static str = "key-deletion";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let is_full = self.pool.is_storage_full();
        if !is_full && self.last.is_some_and(|last| last.elapsed() < self.every) {
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report::default() });
        }
        // Update this gauge here, because the pass runs regularly on the leader.
        let inline_objects = self.log.read_local(om_core::inline::count)?;
        metrics::gauge!("om_inline_objects").set(inline_objects as f64);
        // For up to an hour after a clock jump, the OM knows the current time only as a range.
        // Deletions are timestamped with the upper bound, but `now` is the lower bound. While the
        // storage is full, use the upper bound here too. Otherwise, newly deleted blocks would be
        // kept for up to an extra hour.
        let freed_before = match is_full {
            true => self.clock.stamp() - self.grace.min(GRACE_WHEN_FULL),
            false => now - self.grace,
        };
        let found = self.log.read_local(|tables| pending::reclaim(tables, freed_before, BATCH))?;
        if found.rows.is_empty() {
            self.last = Some(Instant::now());
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report::default() });
        }
        let report = Report { rows: found.rows.len(), blocks: found.blocks.len() };
        let cx = self.scm_handle.call(Instant::now() + TIMEOUT);
        let handed_over =
            self.scm_handle.scm.delete_blocks(cx, DeleteBlocks { blocks: found.blocks }).await;
        handed_over.map_err(|error| {
            PassError::Failed(format!("cannot report deleted blocks to the SCM: {error}"))
        })?;
        propose(&self.log, RemoveReclaimed { rows: found.rows }).await?;
        metrics::counter!("om_blocks_reclaimed_total").increment(report.blocks as u64);
        if !found.more {
            self.last = Some(Instant::now());
        }
        Ok(PassStatus {
            requeue: if found.more { Requeue::Now } else { Requeue::AfterInterval },
            report,
        })
    }
}
