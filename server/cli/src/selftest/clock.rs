//! Monitors the system clocks while the other checks run.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

use super::report::Finding;

const TOPIC: &str = "clock";
const INTERVAL: Duration = Duration::from_millis(5);
/// Maximum time a wall-clock reading may take. A slower reading means that the thread was
/// descheduled, so it is not compared with the monotonic clock.
const MAX_GAP_NS: i128 = 1_000_000;
const MAX_JUMP_MS: u64 = 100;
/// Start of 2026 in Unix time. An earlier time predates this release, so it must be wrong.
const OLDEST: u64 = 1_767_225_600;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ClockReadings {
    /// Whether the monotonic clock has gone backwards.
    went_back: bool,
    /// Largest wall-clock jump observed.
    jump_ms: u64,
    /// Wall-clock time in seconds since the Unix epoch.
    now: u64,
    /// Whether the clock is synchronized by a time service. `None` if the kernel does not report
    /// it.
    is_synchronized: Option<bool>,
}

/// Thread that compares the wall clock with the monotonic clock.
#[derive(Debug)]
pub(super) struct ClockWatch {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<ClockReadings>,
}

impl ClockWatch {
    pub(super) fn start() -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        Self { stop, thread: std::thread::spawn(move || watch(&stopped)) }
    }

    pub(super) fn finish(self) -> ClockReadings {
        self.stop.store(true, Ordering::Relaxed);
        let readings = self.thread.join().unwrap_or_default();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        ClockReadings { now, is_synchronized: is_synchronized(), ..readings }
    }
}

impl ClockReadings {
    pub(super) fn finding(&self) -> Finding {
        const TIME_SERVICE: &str = "Enable a time service, such as chrony or systemd-timesyncd.";
        if self.went_back {
            return Finding::problem(
                TOPIC,
                "the monotonic clock went backwards, which indicates a hardware or hypervisor \
                 fault",
                "Update the firmware, or choose another clock source in the kernel's options.",
            );
        }
        if self.now < OLDEST {
            let text = "the date is before 2026, so all client requests would be rejected";
            return Finding::problem(TOPIC, text, TIME_SERVICE);
        }
        if self.jump_ms > MAX_JUMP_MS {
            let text = format!("it jumped by {} ms during this test", self.jump_ms);
            return Finding::warning(
                TOPIC,
                text,
                "Use a single time service that adjusts the clock gradually.",
            );
        }
        match self.is_synchronized {
            Some(true) => Finding::ok(TOPIC, "synchronized, no jumps detected"),
            Some(false) => Finding::warning(
                TOPIC,
                "not synchronized. Requests are rejected if the clock is off by 15 minutes",
                TIME_SERVICE,
            ),
            None => Finding::ok(TOPIC, "no jumps detected, synchronization status unknown"),
        }
    }
}

fn watch(stop: &AtomicBool) -> ClockReadings {
    let mut readings = ClockReadings::default();
    let mut last_steady = steady_ns();
    let mut last_difference = None;
    while !stop.load(Ordering::Relaxed) {
        let before = steady_ns();
        let wall = wall_ns();
        let after = steady_ns();
        readings.went_back |= before < last_steady || after < before;
        last_steady = after;
        if after - before < MAX_GAP_NS {
            let difference = wall - before;
            let jump = difference.abs_diff(last_difference.unwrap_or(difference)) / 1_000_000;
            readings.jump_ms = readings.jump_ms.max(u64::try_from(jump).unwrap_or(u64::MAX));
            last_difference = Some(difference);
        }
        std::thread::sleep(INTERVAL);
    }
    readings
}

fn steady_ns() -> i128 {
    // Read the clock directly, because `Instant` would mask a backward step.
    let time = clock_gettime(ClockId::Monotonic);
    i128::from(time.tv_sec) * 1_000_000_000 + i128::from(time.tv_nsec)
}

fn wall_ns() -> i128 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i128::try_from(since.as_nanos()).unwrap_or(i128::MAX)
}

/// Asks the kernel whether a time service has synchronized the clock.
#[expect(unsafe_code, reason = "rustix does not have this system call")]
fn is_synchronized() -> Option<bool> {
    // SAFETY: all fields are integers, for which zero is valid. With `modes` 0, the call only reads
    // the clock's state into the structure.
    let (state, time) = unsafe {
        let mut time: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&raw mut time), time)
    };
    (state >= 0).then_some(time.status & libc::STA_UNSYNC == 0)
}

#[cfg(test)]
mod tests {
    use super::super::report::Level;
    use super::*;

    #[test]
    fn only_clocks_that_stop_the_server_are_problems() {
        let good = ClockReadings { now: OLDEST, is_synchronized: Some(true), ..Default::default() };
        let table = [
            (good, Level::Ok),
            (ClockReadings { is_synchronized: None, ..good }, Level::Ok),
            (ClockReadings { is_synchronized: Some(false), ..good }, Level::Warning),
            (ClockReadings { jump_ms: 5_000, ..good }, Level::Warning),
            (ClockReadings { now: 86_400, ..good }, Level::Problem),
            (ClockReadings { went_back: true, ..good }, Level::Problem),
        ];
        for (readings, level) in table {
            assert_eq!(readings.finding().level, level, "{readings:?}");
        }
    }
}
