//! The OM's clock, used to validate requests, timestamp data and schedule permanent deletions.
//!
//! This module reads the machine's clocks. `clock.rs` in `om-core` decides whether they can be
//! trusted. The leader regularly records the trusted time in the log, so that the next leader can
//! continue from it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use om_core::clock::{ClockJump, ClockMonitor, Reading, TimeRange};
use om_core::rows::RecordedTime;
use om_core::{RecordTime, namespace};
use parking_lot::Mutex;
use runtime::{Clock, PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use tables::StorageFault;
use types::{Millis, SteadyTime, Timestamp};

use crate::log::{Log, propose};
use crate::machine::OmMachine;

/// Minimum clock jump that is reported to administrators.
const LONG_JUMP: Millis = Millis(5 * 60 * 1000);

/// The machine's clocks, and the monitor that decides whether to trust them.
pub(crate) struct OmClock {
    machine_clock: Arc<dyn Clock>,
    monitor: Mutex<ClockMonitor>,
}

impl fmt::Debug for OmClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("OmClock").field(&self.range()).finish()
    }
}

fn read(clock: &dyn Clock) -> Reading {
    Reading { wall: clock.now(), steady: clock.steady() }
}

impl OmClock {
    /// Creates a clock that resumes from the last recorded time.
    pub(crate) fn new(
        machine_clock: Arc<dyn Clock>,
        machine: &OmMachine,
        trust_after: Duration,
    ) -> Result<Arc<Self>, StorageFault> {
        let now = read(&*machine_clock);
        let mut monitor = ClockMonitor::new(now, trust_after.into());
        if let Some(recorded) = machine.read(|tables, _| namespace::recorded_time(tables))? {
            monitor.resume(&recorded, now.steady, machine_clock.boot());
        }
        Ok(Arc::new(Self { machine_clock, monitor: Mutex::new(monitor) }))
    }

    /// Returns the current time, for checking requests and for dates in replies.
    pub(crate) fn now(&self) -> Timestamp {
        self.machine_clock.now()
    }

    pub(crate) fn steady(&self) -> SteadyTime {
        self.machine_clock.steady()
    }

    fn observe(&self, monitor: &mut ClockMonitor, now: Reading) -> TimeRange {
        monitor.check_dispute(now.steady, || self.machine_clock.is_disputed());
        monitor.observe(now)
    }

    fn range(&self) -> TimeRange {
        // Read the clocks under the lock, so that the monitor gets the readings in order.
        let mut monitor = self.monitor.lock();
        self.observe(&mut monitor, read(&*self.machine_clock))
    }

    /// Returns a lower bound on the current time. Permanent deletions must be due by this bound
    /// before they are carried out.
    pub(crate) fn certain(&self) -> Timestamp {
        self.range().earliest
    }

    /// Returns an upper bound on the current time. New data is stamped with this value so that it
    /// never expires early.
    pub(crate) fn stamp(&self) -> Timestamp {
        self.range().latest
    }

    /// Returns the clock jump that the OM has not accepted yet, if there is one.
    fn jump(&self) -> Option<ClockJump> {
        let mut monitor = self.monitor.lock();
        let now = read(&*self.machine_clock);
        self.observe(&mut monitor, now);
        monitor.jump(now)
    }

    /// Returns the clock jump if it is large enough to report to administrators. Smaller jumps are
    /// not reported: they delay expiry by only a few minutes, and a reboot looks like a small jump.
    pub(crate) fn long_jump(&self) -> Option<ClockJump> {
        self.jump().filter(|jump| jump.ahead_ms.unsigned_abs() >= LONG_JUMP.0)
    }

    /// Trusts the wall clock from now on, because an administrator has confirmed it.
    pub(crate) fn confirm(&self) {
        self.monitor.lock().confirm(read(&*self.machine_clock));
    }

    fn resume(&self, recorded: &RecordedTime) {
        self.monitor.lock().resume(
            recorded,
            self.machine_clock.steady(),
            self.machine_clock.boot(),
        );
    }

    /// Returns the trusted time to record in the log.
    pub(crate) fn to_record(&self) -> RecordedTime {
        let mut monitor = self.monitor.lock();
        let now = read(&*self.machine_clock);
        self.observe(&mut monitor, now);
        RecordedTime {
            time: monitor.expected(now.steady),
            steady: now.steady,
            boot: self.machine_clock.boot(),
        }
    }
}

impl Clock for OmClock {
    fn now(&self) -> Timestamp {
        self.machine_clock.now()
    }

    fn steady(&self) -> SteadyTime {
        self.machine_clock.steady()
    }

    fn boot(&self) -> u64 {
        self.machine_clock.boot()
    }
}

/// Clock for background services. Its `now` is a lower bound on the current time, because most of
/// these services delete old data.
#[derive(Debug)]
pub(crate) struct CertainTime(pub(crate) Arc<OmClock>);

impl Clock for CertainTime {
    fn now(&self) -> Timestamp {
        self.0.certain()
    }

    fn steady(&self) -> SteadyTime {
        self.0.steady()
    }

    fn boot(&self) -> u64 {
        self.0.boot()
    }
}

/// Persists the trusted time to the log while this member is the leader, and tracks the persisted
/// time while it is a follower.
pub(crate) struct TimeRecorder {
    log: Log,
    clock: Arc<OmClock>,
    /// Latest recorded timestamp that this member has observed.
    seen: Option<RecordedTime>,
    /// Last timestamp that this member wrote to the log as leader.
    own: Option<RecordedTime>,
    was_in_doubt: bool,
}

/// Interval at which the leader records the time. After a reboot, the machine's trusted time is
/// behind the actual time by the downtime plus at most this interval.
const RECORD_EVERY: Millis = Millis(60_000);

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// How far the wall clock is ahead of the trusted time.
    ahead_ms: i64,
}

impl TimeRecorder {
    /// Interval between passes. Kept short so that this member promptly notices clock jumps and
    /// timestamps recorded by other leaders.
    pub(crate) const PAUSE: Duration = Duration::from_secs(1);

    pub(crate) fn new(log: Log, clock: Arc<OmClock>) -> Self {
        Self { log, clock, seen: None, own: None, was_in_doubt: false }
    }
}

impl Reconcile for TimeRecorder {
    const NAME: &'static str = "time-recorder";
    type Report = Report;

    async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let found = self.log.machine().read(|tables, _| namespace::recorded_time(tables));
        let found = found.map_err(|fault| PassError::Failed(fault.to_string()))?;
        if found != self.seen {
            self.seen = found;
            // The record comes from another leader, or from this member before it restarted.
            if let Some(found) = found.filter(|found| self.own != Some(*found)) {
                self.clock.resume(&found);
                self.own = None;
            }
        }
        if !self.log.group().is_leader() {
            return Err(PassError::NotLeader);
        }
        let jump = self.clock.long_jump();
        let (is_in_doubt, ahead_ms) = (jump.is_some(), jump.map_or(0, |jump| jump.ahead_ms));
        metrics::gauge!("om_clock_in_doubt").set(f64::from(u8::from(is_in_doubt)));
        if is_in_doubt && !self.was_in_doubt {
            tracing::warn!(
                ahead_ms,
                "the clock jumped: object locks and lifecycle rules ignore the jump until the \
                 clock is trusted again"
            );
        }
        let is_due =
            self.own.is_none_or(|own| self.clock.steady().since(own.steady) >= RECORD_EVERY);
        if is_due || is_in_doubt != self.was_in_doubt {
            let recorded = self.clock.to_record();
            self.own = Some(recorded);
            propose(&self.log, RecordTime { recorded }).await?;
            self.was_in_doubt = is_in_doubt;
        }
        Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report { ahead_ms } })
    }
}

#[cfg(test)]
mod tests {
    use runtime::ManualClock;

    use super::*;

    const HOUR: Millis = Millis(3_600_000);

    /// A clock that disagrees with another machine's for the first three hours.
    #[derive(Debug, Default)]
    struct Disputed(ManualClock);

    impl Clock for Disputed {
        fn now(&self) -> Timestamp {
            self.0.now()
        }

        fn steady(&self) -> SteadyTime {
            self.0.steady()
        }

        fn boot(&self) -> u64 {
            self.0.boot()
        }

        fn is_disputed(&self) -> bool {
            self.steady().0 <= 3 * HOUR.0
        }
    }

    #[test]
    fn a_jump_is_not_trusted_while_another_machine_disagrees() {
        let machine = Arc::new(Disputed::default());
        let monitor = Mutex::new(ClockMonitor::new(read(&*machine), HOUR));
        let clock = OmClock { machine_clock: Arc::clone(&machine) as Arc<dyn Clock>, monitor };
        machine.0.set(Timestamp(49 * HOUR.0));
        for hours in 0..=3 {
            assert_eq!(clock.certain(), Timestamp(hours * HOUR.0));
            machine.0.advance(HOUR);
        }
        assert_eq!(clock.certain(), machine.now());
    }
}
