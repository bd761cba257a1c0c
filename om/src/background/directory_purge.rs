//! Frees the contents of deleted directories in file system buckets.

use om_core::{PurgeDirectories, pending};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::Timestamp;

use crate::log::{Log, propose};

pub(crate) const NAME: &str = "directory-purge";

/// Purges the contents of deleted directories, a bounded number of rows per pass.
pub(crate) struct DirectoryPurge {
    log: Log,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    rows: u32,
}

/// Maximum number of rows and block references removed per command. A full batch blocks later
/// commands for a few milliseconds.
const BATCH: u32 = 1_000;

impl DirectoryPurge {
    pub(crate) fn new(log: Log) -> Self {
        Self { log }
    }
}

impl Reconcile for DirectoryPurge {
    const NAME: &'static str = NAME;
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        if !self.log.read_local(pending::has_deleted_directories)? {
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report::default() });
        }
        let rows = propose(&self.log, PurgeDirectories { limit: BATCH, now }).await?;
        metrics::counter!("om_directory_rows_purged_total").increment(rows.into());
        Ok(PassStatus { requeue: Requeue::Now, report: Report { rows } })
    }
}
