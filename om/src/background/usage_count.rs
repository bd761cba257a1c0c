//! Initializes usage accounting in a new cluster, and backfills usage for buckets created by
//! earlier releases.

use std::time::Duration;

use om_core::{CountUsage, quota};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::Timestamp;

use crate::log::{Log, propose};

pub(crate) struct UsageCount {
    log: Log,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    is_counted: bool,
}

/// Maximum number of rows counted per command. A full batch blocks other commands for a few
/// milliseconds.
const BATCH: u32 = 2_000;

impl UsageCount {
    /// Interval between passes. It can be short because an idle pass reads only one row.
    pub(crate) const PAUSE: Duration = Duration::from_secs(1);

    pub(crate) fn new(log: Log) -> Self {
        Self { log }
    }
}

impl Reconcile for UsageCount {
    const NAME: &'static str = "usage-count";
    type Report = Report;

    async fn pass(&mut self, _: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let is_counted = self.log.read_local(quota::is_counted)?
            || !propose(&self.log, CountUsage { limit: BATCH }).await?;
        let requeue = if is_counted { Requeue::AfterInterval } else { Requeue::Now };
        Ok(PassStatus { requeue, report: Report { is_counted } })
    }
}
