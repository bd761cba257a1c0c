//! Closes abandoned writes and frees their blocks.

use om_core::{ExpireSessions, pending};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::{Millis, ObjectId, Timestamp};

use crate::Config;
use crate::log::{Log, propose};

/// Scans all open keys, a limited number per pass, and closes expired sessions. The command skips
/// sessions that have been committed in the meantime.
pub(crate) struct OpenKeyCleanup {
    log: Log,
    lifetime: Millis,
    from: ObjectId,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    expired: u32,
}

/// Number of rows to read per pass. Reading them takes a few milliseconds.
const STRETCH: usize = 2_000;

impl OpenKeyCleanup {
    pub(crate) fn new(config: &Config, log: Log) -> Self {
        Self { log, lifetime: config.session_lifetime(), from: ObjectId(0) }
    }
}

impl Reconcile for OpenKeyCleanup {
    const NAME: &'static str = "open-key-cleanup";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let opened_before = now - self.lifetime;
        let found = self.log.read_local(|tables| {
            pending::old_sessions(tables, self.from, opened_before, STRETCH)
        })?;
        let mut report = Report::default();
        if !found.objects.is_empty() {
            let expire = ExpireSessions { objects: found.objects, opened_before, now };
            report.expired = propose(&self.log, expire).await?;
            metrics::counter!("om_sessions_expired_total").increment(report.expired.into());
        }
        self.from = found.next.unwrap_or(ObjectId(0));
        Ok(PassStatus {
            requeue: if found.next.is_some() { Requeue::Now } else { Requeue::AfterInterval },
            report,
        })
    }
}
