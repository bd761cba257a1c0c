//! Removes expired temporary credentials, and records when access keys were last used.

use std::sync::Arc;

use om_core::{EndCredentials, RecordKeyUses, pending};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::Timestamp;

use crate::key_uses::KeyUses;
use crate::log::{Log, propose};

pub(crate) struct CredentialCleanup {
    log: Log,
    uses: Arc<KeyUses>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    ended: u32,
    uses_written: usize,
}

/// Maximum number of rows removed or written per command.
const BATCH: u32 = 1_000;

impl CredentialCleanup {
    pub(crate) fn new(log: Log, uses: Arc<KeyUses>) -> Self {
        Self { log, uses }
    }
}

impl Reconcile for CredentialCleanup {
    const NAME: &'static str = "credential-cleanup";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let oldest = self.log.read_local(pending::first_credential_to_end)?;
        let mut report = Report::default();
        let mut requeue = Requeue::AfterInterval;
        if oldest.is_some_and(|oldest| oldest <= now) {
            report.ended = propose(&self.log, EndCredentials { until: now, max: BATCH }).await?;
            if report.ended == BATCH {
                requeue = Requeue::Now;
            }
        }
        let due = self.uses.due(usize::try_from(BATCH).unwrap_or(usize::MAX));
        if !due.is_empty() {
            propose(&self.log, RecordKeyUses { uses: due.clone() }).await?;
            self.uses.written(&due);
            report.uses_written = due.len();
        }
        Ok(PassStatus { requeue, report })
    }
}
