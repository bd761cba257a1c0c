//! Frees the blocks of uploads in deleted buckets, and removes old records of completed uploads.

use om_core::{ForgetCompleted, PurgeBucket, pending};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::{Millis, Timestamp};

use crate::Config;
use crate::log::{Log, propose};

pub(crate) const NAME: &str = "upload-cleanup";

pub(crate) struct UploadCleanup {
    log: Log,
    remember: Millis,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    forgotten: u32,
    purged_of: Option<u64>,
}

/// Maximum number of rows removed per command.
const BATCH: u32 = 1_000;

impl UploadCleanup {
    pub(crate) fn new(config: &Config, log: Log) -> Self {
        Self { log, remember: config.remember_completed.into() }
    }
}

impl Reconcile for UploadCleanup {
    const NAME: &'static str = NAME;
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let completed_before = now - self.remember;
        let (ending, oldest) = self.log.read_local(|tables| {
            Ok((pending::ending_bucket(tables)?, pending::oldest_completion(tables)?))
        })?;
        let mut report = Report::default();
        let mut requeue = Requeue::AfterInterval;
        if let Some(bucket) = ending {
            propose(&self.log, PurgeBucket { bucket, limit: BATCH, now }).await?;
            report.purged_of = Some(bucket.0);
            // This bucket may have more rows, or another deleted bucket may be waiting.
            requeue = Requeue::Now;
        }
        if oldest.is_some_and(|oldest| oldest < completed_before) {
            report.forgotten =
                propose(&self.log, ForgetCompleted { completed_before, limit: BATCH }).await?;
            if report.forgotten == BATCH {
                requeue = Requeue::Now;
            }
        }
        Ok(PassStatus { requeue, report })
    }
}
