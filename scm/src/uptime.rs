//! Uptime of this process, excluding long pauses.
//!
//! The SCM bases datanode liveness on this uptime. With an ordinary clock, an SCM that was
//! suspended for a minute would declare every datanode dead, so the gap between two readings is
//! capped at [`MAX_STEP`].

use std::sync::Arc;

use parking_lot::Mutex;
use runtime::Clock;
use types::{Millis, SteadyTime};

/// Maximum time between two readings that counts as uptime. Background services read the clock
/// about once a second, so this is normally enough, even on a loaded machine.
const MAX_STEP: Millis = Millis(2_000);

#[derive(Debug)]
pub(crate) struct Uptime {
    clock: Arc<dyn Clock>,
    seen: Mutex<(SteadyTime, Millis)>,
}

impl Uptime {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        let now = clock.steady();
        Self { clock, seen: Mutex::new((now, Millis(0))) }
    }

    /// Reads the clock and returns the uptime.
    pub(crate) fn now(&self) -> Millis {
        let mut seen = self.seen.lock();
        let now = self.clock.steady();
        let step = now.since(seen.0).min(MAX_STEP);
        *seen = (now, Millis(seen.1.0 + step.0));
        seen.1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::ManualClock;
    use types::Timestamp;

    #[test]
    fn a_long_pause_counts_as_a_short_step_and_setting_the_wall_clock_has_no_effect() {
        let clock = Arc::new(ManualClock::at(Timestamp(1_000_000)));
        let uptime = Uptime::new(clock.clone());
        clock.advance(Millis(700));
        assert_eq!(uptime.now(), Millis(700));
        clock.set(Timestamp(9_000_000));
        assert_eq!(uptime.now(), Millis(700));
        clock.advance(Millis(3_600_000));
        assert_eq!(uptime.now(), Millis(2_700));
        assert_eq!(uptime.now(), Millis(2_700));
    }
}
