//! Clocks. Roles read the time through [`Clock`], so that tests and simulations can control it.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};
use types::{Millis, SteadyTime, Timestamp};

use crate::{Entropy, SystemEntropy};

pub trait Clock: Send + Sync + fmt::Debug {
    /// Returns the wall-clock time, for timestamps that people and other machines see. It jumps
    /// when an administrator sets the clock.
    fn now(&self) -> Timestamp;

    /// Returns the monotonic time, for measuring durations such as the age of a cached value or the
    /// time left on a lease.
    fn steady(&self) -> SteadyTime;

    /// Returns an ID that changes when the machine restarts, but not when only the process
    /// restarts. Two readings of [`Self::steady`] are comparable only if this ID is the same.
    fn boot(&self) -> u64;

    /// Returns how far the local clock is ahead of [`Self::now`]. Nonzero only when [`Self::now`]
    /// follows cluster time.
    fn ahead_ms(&self) -> i64 {
        0
    }

    /// Returns whether another machine's clock disagrees with [`Self::now`].
    fn is_disputed(&self) -> bool {
        false
    }
}

/// The machine's clocks.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        // A clock before 1970 is broken. Return zero, so that callers do not have to handle an
        // error.
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Timestamp(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
    }

    fn steady(&self) -> SteadyTime {
        // Unlike `Instant`, this clock also runs while the machine is suspended.
        let time = clock_gettime(ClockId::Boottime);
        let seconds = u64::try_from(time.tv_sec).unwrap_or_default();
        SteadyTime(seconds * 1000 + u64::try_from(time.tv_nsec).unwrap_or_default() / 1_000_000)
    }

    fn boot(&self) -> u64 {
        static BOOT: OnceLock<u64> = OnceLock::new();
        *BOOT.get_or_init(|| boot_id().unwrap_or_else(|| SystemEntropy.u64()))
    }
}

/// Returns the first half of the UUID that the kernel generates at each boot.
fn boot_id() -> Option<u64> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let digits: String = id.chars().filter(char::is_ascii_hexdigit).take(16).collect();
    u64::from_str_radix(&digits, 16).ok()
}

/// A manually advanced clock for tests.
#[derive(Debug, Default)]
pub struct ManualClock {
    wall: AtomicU64,
    steady: AtomicU64,
}

impl ManualClock {
    pub fn at(now: Timestamp) -> Self {
        Self { wall: AtomicU64::new(now.0), steady: AtomicU64::new(0) }
    }

    /// Moves both clocks forward.
    pub fn advance(&self, span: Millis) {
        self.wall.fetch_add(span.0, Ordering::SeqCst);
        self.steady.fetch_add(span.0, Ordering::SeqCst);
    }

    /// Sets the wall clock, as an administrator would. The steady clock does not change.
    pub fn set(&self, now: Timestamp) {
        self.wall.store(now.0, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        Timestamp(self.wall.load(Ordering::SeqCst))
    }

    fn steady(&self) -> SteadyTime {
        SteadyTime(self.steady.load(Ordering::SeqCst))
    }

    fn boot(&self) -> u64 {
        0
    }
}
