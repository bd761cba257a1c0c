//! Background services. Each pass of a service decides what to do based on the complete state, does
//! a bounded amount of work, and reports the result. The next pass starts after a pause, or earlier
//! if another part of the process calls [`Reconcilers::wake`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::Notify;
use tracing::{debug, error, warn};
use types::Timestamp;

use crate::{Clock, Shutdown};

/// Reason why a pass did not finish. The next pass does not resume it, but starts again from the
/// current state.
#[derive(Debug, thiserror::Error)]
pub enum PassError {
    /// This node is not the leader, and the service runs only on the leader.
    #[error("this node is not the leader")]
    NotLeader,
    #[error("{0}")]
    Failed(String),
}

/// When to run the next pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requeue {
    /// More work is waiting: run again immediately.
    Now,
    /// No work is left: run again after the interval, or earlier if woken.
    AfterInterval,
}

/// Result of a pass, and when to start the next one.
#[derive(Debug)]
pub struct PassStatus<R> {
    pub requeue: Requeue,
    pub report: R,
}

pub trait Reconcile: Send + 'static {
    const NAME: &'static str;
    type Report: Serialize + Send;

    /// Decides what to do based on the current state, and does a bounded amount of work. Wake-ups
    /// do not say what has changed: a restart would lose such hints, so every pass must work
    /// without them.
    fn pass(
        &mut self,
        now: Timestamp,
    ) -> impl Future<Output = Result<PassStatus<Self::Report>, PassError>> + Send;
}

/// A service's status, for `GET /status`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct ReconcileStatus {
    pub passes: u64,
    pub failures: u64,
    pub last_pass_at_ms: u64,
    pub last_error: Option<String>,
    pub last_report: Option<serde_json::Value>,
}

/// A role's background services. Starts them, wakes them up, and reports their status.
#[derive(Debug, Clone)]
pub struct Reconcilers {
    clock: Arc<dyn Clock>,
    shutdown: Shutdown,
    services: Arc<Mutex<BTreeMap<String, Arc<Service>>>>,
}

#[derive(Debug, Default)]
struct Service {
    wakeup: Notify,
    status: Mutex<ReconcileStatus>,
}

const MAX_BACK_OFF: Duration = Duration::from_secs(30);

impl Reconcilers {
    pub fn new(clock: Arc<dyn Clock>, shutdown: Shutdown) -> Self {
        Self { clock, shutdown, services: Arc::default() }
    }

    /// Runs `service` until shutdown, sleeping for `pause` whenever it runs out of work.
    pub fn start<S: Reconcile>(&self, service: S, pause: Duration) {
        self.start_named(S::NAME.to_owned(), service, pause);
    }

    /// Runs one of several services of the same kind, under its own name.
    pub fn start_named<S: Reconcile>(&self, name: String, mut service: S, pause: Duration) {
        let shared = Arc::new(Service::default());
        self.services.lock().insert(name, Arc::clone(&shared));
        let clock = Arc::clone(&self.clock);
        self.shutdown.spawn_until(async move {
            let mut failures_in_a_row: u32 = 0;
            loop {
                let now = clock.now();
                // A panic in one service must not stop the rest of the process. It is reported, and
                // delays the next pass like any other failure.
                let outcome = std::panic::AssertUnwindSafe(service.pass(now)).catch_unwind().await;
                let outcome = outcome.map(|outcome| outcome.map(with_json_report));
                let rest = shared.note(S::NAME, now, outcome, &mut failures_in_a_row, pause);
                if let Some(rest) = rest {
                    let _ = tokio::time::timeout(rest, shared.wakeup.notified()).await;
                }
            }
        });
    }

    /// Wakes a service so that its next pass starts immediately. Has no effect if the service is
    /// not running in this process.
    pub fn wake(&self, name: &str) {
        if let Some(service) = self.services.lock().get(name) {
            service.wakeup.notify_one();
        }
    }

    pub fn status(&self) -> BTreeMap<String, ReconcileStatus> {
        self.services
            .lock()
            .iter()
            .map(|(name, service)| (name.clone(), service.status.lock().clone()))
            .collect()
    }
}

type JsonStatus = PassStatus<Option<serde_json::Value>>;
type PassOutcome = Result<Result<JsonStatus, PassError>, Box<dyn std::any::Any + Send>>;

fn with_json_report(status: PassStatus<impl Serialize>) -> JsonStatus {
    PassStatus { requeue: status.requeue, report: serde_json::to_value(status.report).ok() }
}

impl Service {
    /// Records the result of a pass, and returns the pause before the next one. `None` means that
    /// the next pass starts immediately.
    fn note(
        &self,
        service: &str,
        now: Timestamp,
        outcome: PassOutcome,
        failures_in_a_row: &mut u32,
        pause: Duration,
    ) -> Option<Duration> {
        let mut status = self.status.lock();
        status.passes += 1;
        status.last_pass_at_ms = now.0;
        let failure = match outcome {
            Ok(Ok(PassStatus { requeue, report })) => {
                *failures_in_a_row = 0;
                status.last_error = None;
                status.last_report = report;
                return (requeue == Requeue::AfterInterval).then_some(pause);
            }
            Ok(Err(PassError::NotLeader)) => {
                *failures_in_a_row = 0;
                debug!(service, "skipping pass: not the leader");
                return Some(pause);
            }
            Ok(Err(error @ PassError::Failed(_))) => {
                warn!(service, %error, "pass failed");
                error.to_string()
            }
            Err(_) => {
                error!(service, "pass panicked");
                "the pass panicked".to_owned()
            }
        };
        status.failures += 1;
        status.last_error = Some(failure);
        *failures_in_a_row = failures_in_a_row.saturating_add(1);
        let back_off = Duration::from_millis(100).saturating_mul(1 << (*failures_in_a_row).min(10));
        Some(back_off.min(MAX_BACK_OFF))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SystemClock;
    use tokio::sync::mpsc;

    struct Counting {
        seen: mpsc::UnboundedSender<u32>,
        passes: u32,
    }

    impl Reconcile for Counting {
        const NAME: &'static str = "counting";
        type Report = u32;
        async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<u32>, PassError> {
            self.passes += 1;
            let _ = self.seen.send(self.passes);
            match self.passes {
                1 => Ok(PassStatus { requeue: Requeue::Now, report: 1 }),
                2 => panic!("a bug in a background service"),
                n => Ok(PassStatus { requeue: Requeue::AfterInterval, report: n }),
            }
        }
    }

    #[tokio::test]
    async fn a_service_continues_after_a_panic_and_runs_again_when_woken() {
        let shutdown = Shutdown::default();
        let services = Reconcilers::new(Arc::new(SystemClock), shutdown.clone());
        let (seen, mut passes) = mpsc::unbounded_channel();
        services.start(Counting { seen, passes: 0 }, Duration::from_secs(3600));
        for expected in 1..=3 {
            assert_eq!(passes.recv().await, Some(expected));
        }
        services.wake("counting");
        assert_eq!(passes.recv().await, Some(4));
        assert_eq!(services.status()["counting"].failures, 1);
        shutdown.start();
        assert!(shutdown.drained(Duration::from_secs(5)).await);
    }
}
