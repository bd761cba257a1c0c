//! Guards against permanently deleting data when the leader's clock is wrong.
//!
//! Lock expiry, object expiration and credential removal depend on the date, and none of them can
//! be undone. One wall clock is not enough for these decisions, because a bad time source can move
//! it ahead by days. [`ClockMonitor`] compares the wall clock with a monotonic clock (`steady` in
//! the code) that was started from a known correct time. While the two disagree, either may be
//! correct, and the result is a [`TimeRange`] that covers both. Data may be deleted only if it is
//! due at the *earliest* time in this range. New data is timestamped with the *latest* time, so
//! that it does not expire early.
//!
//! The monotonic clock stops while the machine is off or a virtual machine is paused. After such a
//! pause, the wall clock is correct but seems to have jumped. The monitor therefore accepts a jump
//! once both clocks have advanced at the same rate for a configured time. An administrator can
//! confirm the jump sooner. This gives the following guarantee: **a clock that is wrong for less
//! than the configured time never causes data to expire early.**

use types::{Millis, SteadyTime, Timestamp};

use crate::rows::RecordedTime;

pub use om_types::ClockJump;

/// Largest difference between the two clocks that is attributed to drift or to a correction by NTP.
/// A larger difference is a clock jump.
const TOLERANCE: Millis = Millis(1_000);

/// Maximum age of the reference reading (the anchor). Refreshing it only this often limits the
/// cumulative effect of clock steps within [`TOLERANCE`] to one second per interval.
const ANCHOR_FOR: Millis = Millis(10_000);

/// Maximum expected age of a recorded time when a member reads it. The monitor keeps its own time
/// if it differs from the recorded time by no more than this.
const RECORDED_AGO: Millis = Millis(3_000);

/// A simultaneous reading of the wall clock and the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    pub wall: Timestamp,
    pub steady: SteadyTime,
}

/// Lower and upper bounds on the current time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeRange {
    pub earliest: Timestamp,
    pub latest: Timestamp,
}

/// Reference point for both clocks. From this reading on, the wall clock is expected to advance as
/// fast as the monotonic clock.
#[derive(Debug, Clone, Copy)]
struct Anchor(Reading);

impl Anchor {
    fn wall_at(self, steady: SteadyTime) -> Timestamp {
        self.0.wall + steady.since(self.0.steady)
    }

    /// Returns whether the wall clock has kept pace with the monotonic clock since the anchor. If
    /// so, and the anchor is old, `now` becomes the new anchor, so that slow drift does not add up
    /// to a jump.
    fn holds(&mut self, now: Reading) -> bool {
        let is_even = self.wall_at(now.steady).0.abs_diff(now.wall.0) <= TOLERANCE.0;
        if is_even && now.steady.since(self.0.steady) >= ANCHOR_FOR {
            self.0 = now;
        }
        is_even
    }
}

#[derive(Debug, Clone, Copy)]
struct Jump {
    since: SteadyTime,
    to: Anchor,
}

#[derive(Debug)]
pub struct ClockMonitor {
    trusted: Anchor,
    jump: Option<Jump>,
    /// How long a clock jump must persist before it is accepted.
    trust_after: Millis,
}

impl ClockMonitor {
    /// Creates a monitor that trusts this reading.
    pub fn new(now: Reading, trust_after: Millis) -> Self {
        Self { trusted: Anchor(now), jump: None, trust_after }
    }

    /// Resumes from the time last persisted by a leader, ignoring this machine's wall clock. `boot`
    /// is this machine's boot id: its monotonic clock restarts with every boot.
    pub fn resume(&mut self, recorded: &RecordedTime, steady: SteadyTime, boot: u64) {
        // The monotonic readings are comparable only if this machine recorded the time and has not
        // rebooted since.
        let since = if recorded.boot == boot { steady.since(recorded.steady) } else { Millis(0) };
        let time = recorded.time + since;
        if self.expected(steady).0.abs_diff(time.0) > RECORDED_AGO.0 {
            self.trusted = Anchor(Reading { wall: time, steady });
            self.jump = None;
        }
    }

    /// Accepts the wall clock as correct, for example because an administrator confirmed it.
    pub fn confirm(&mut self, now: Reading) {
        self.trusted = Anchor(now);
        self.jump = None;
    }

    /// Estimates the current time from the monotonic clock. This is the time that the leader
    /// persists.
    pub fn expected(&self, steady: SteadyTime) -> Timestamp {
        self.trusted.wall_at(steady)
    }

    /// Restarts the waiting period for accepting a clock jump if another machine disagrees with the
    /// local wall clock. `is_disputed` is called only while a jump is pending.
    pub fn check_dispute(&mut self, steady: SteadyTime, is_disputed: impl FnOnce() -> bool) {
        if let Some(jump) = &mut self.jump
            && is_disputed()
        {
            jump.since = steady;
        }
    }

    pub fn observe(&mut self, now: Reading) -> TimeRange {
        if self.trusted.holds(now) {
            self.jump = None;
            return TimeRange { earliest: now.wall, latest: now.wall };
        }
        if !self.jump.as_mut().is_some_and(|jump| jump.to.holds(now)) {
            // The clock has just jumped, or jumped again.
            self.jump = Some(Jump { since: now.steady, to: Anchor(now) });
        }
        if self.jump(now).is_none_or(|jump| jump.trusted_in == Millis(0)) {
            self.confirm(now);
            return TimeRange { earliest: now.wall, latest: now.wall };
        }
        let expected = self.expected(now.steady);
        TimeRange { earliest: now.wall.min(expected), latest: now.wall.max(expected) }
    }

    /// Returns the most recent clock jump, unless it has already been accepted.
    pub fn jump(&self, now: Reading) -> Option<ClockJump> {
        let Jump { since, .. } = self.jump?;
        let expected = self.expected(now.steady);
        let distance = now.wall.0.abs_diff(expected.0);
        let distance = i64::try_from(distance).unwrap_or(i64::MAX);
        Some(ClockJump {
            ahead_ms: if now.wall >= expected { distance } else { -distance },
            trusted_in: Millis(self.trust_after.0.saturating_sub(now.steady.since(since).0)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;
    const HOUR: u64 = 60 * MINUTE;
    const START: u64 = 1_790_000_000_000;

    /// A simulated machine: the real time, a wall clock that may be wrong, and a monotonic clock
    /// that may have been paused.
    struct Machine {
        time: u64,
        ahead: i64,
        missed: u64,
        monitor: ClockMonitor,
    }

    impl Machine {
        fn new() -> Self {
            let start = Reading { wall: Timestamp(START), steady: SteadyTime(0) };
            Self { time: 0, ahead: 0, missed: 0, monitor: ClockMonitor::new(start, Millis(HOUR)) }
        }

        fn reading(&self) -> Reading {
            let wall = (START + self.time).checked_add_signed(self.ahead).expect("after 1970");
            Reading { wall: Timestamp(wall), steady: SteadyTime(self.time - self.missed) }
        }

        /// Advances the time by `span` milliseconds and reads the clocks every second. Returns how
        /// far `earliest` and `latest` differ from the real time at the end.
        fn run(&mut self, span: u64) -> (i64, i64) {
            let end = self.time + span;
            loop {
                let TimeRange { earliest, latest } = self.monitor.observe(self.reading());
                if self.time >= end {
                    let real = (START + self.time) as i64;
                    return (earliest.0 as i64 - real, latest.0 as i64 - real);
                }
                self.time += 1_000;
            }
        }

        /// Stops the monotonic clock, as if the machine were off or paused.
        fn pause(&mut self, span: u64) {
            self.time += span;
            self.missed += span;
        }
    }

    #[test]
    fn a_clock_that_is_wrong_for_less_than_an_hour_brings_no_date_forward() {
        for minutes in [10, 50, 2 * 60, 49 * 60, 24 * 365 * 600] {
            let (mut machine, ahead) = (Machine::new(), (minutes * MINUTE) as i64);
            machine.run(HOUR);
            for wrong_for in [0, 10_000, 59 * MINUTE] {
                machine.ahead = ahead;
                assert_eq!(machine.run(wrong_for), (0, ahead), "{minutes} min");
                machine.ahead = 0;
                assert_eq!(
                    machine.run(0),
                    (0, 0),
                    "the uncertainty ends once the clock is corrected"
                );
            }
        }
    }

    #[test]
    fn a_clock_that_falls_behind_does_not_make_data_look_older() {
        let mut machine = Machine::new();
        machine.run(HOUR);
        machine.ahead = -49 * HOUR as i64;
        assert_eq!(machine.run(10_000), (machine.ahead, 0));
        machine.ahead = 0;
        assert_eq!(machine.run(0), (0, 0));
    }

    #[test]
    fn after_a_pause_the_wall_clock_is_trusted_without_an_administrator() {
        for (paused_for, trusted_after) in
            [(500, 0), (90_000, HOUR), (8 * HOUR, HOUR), (24 * 365 * HOUR, HOUR)]
        {
            let mut machine = Machine::new();
            machine.run(HOUR);
            machine.pause(paused_for);
            if trusted_after > 0 {
                assert_eq!(
                    machine.run(trusted_after - 1_000),
                    (-(paused_for as i64), 0),
                    "{paused_for}"
                );
                machine.time += 1_000;
            }
            assert_eq!(machine.run(0), (0, 0), "{paused_for}");
        }
    }

    #[test]
    fn another_jump_restarts_the_waiting_time() {
        let mut machine = Machine::new();
        for hours in 1..20 {
            machine.ahead = hours * 49 * HOUR as i64;
            assert_eq!(machine.run(50 * MINUTE).0, 0);
        }
    }

    #[test]
    fn an_administrator_can_confirm_a_jump() {
        let mut machine = Machine::new();
        machine.pause(8 * HOUR);
        machine.run(10 * MINUTE);
        let jump = machine.monitor.jump(machine.reading()).expect("not trusted yet");
        assert_eq!(jump, ClockJump { ahead_ms: 8 * HOUR as i64, trusted_in: Millis(50 * MINUTE) });
        machine.monitor.confirm(machine.reading());
        assert_eq!(machine.run(0), (0, 0));
        assert_eq!(machine.monitor.jump(machine.reading()), None);
    }

    #[test]
    fn a_leader_continues_from_the_time_that_the_previous_one_recorded() {
        let mut machine = Machine::new();
        machine.ahead = 49 * HOUR as i64;
        machine.run(3 * HOUR);
        let recorded =
            RecordedTime { time: Timestamp(START + machine.time), steady: SteadyTime(77), boot: 8 };
        machine.monitor.resume(&recorded, machine.reading().steady, 9);
        assert_eq!(machine.run(10_000), (0, machine.ahead));
    }

    #[test]
    fn a_process_that_restarts_knows_how_long_it_was_away_unless_the_machine_restarted() {
        for (boot, behind) in [(8, 0), (9, -600_000)] {
            let mut machine = Machine::new();
            let Reading { wall: time, steady } = machine.reading();
            machine.time += 600_000;
            let now = machine.reading();
            machine.monitor = ClockMonitor::new(now, Millis(HOUR));
            machine.monitor.resume(&RecordedTime { time, steady, boot }, now.steady, 8);
            assert_eq!(machine.run(0), (behind, 0));
        }
    }

    #[test]
    fn drift_and_small_corrections_are_not_jumps() {
        let mut machine = Machine::new();
        for second in 0..3 * 3600 {
            // 500 ppm, the maximum rate at which NTP slews a clock.
            machine.ahead = second / 2;
            assert_eq!(machine.run(1_000), (machine.ahead, machine.ahead));
        }
    }

    #[test]
    fn small_steps_do_not_add_up_to_more_than_one_second_in_ten() {
        let mut machine = Machine::new();
        for _ in 0..600 {
            machine.ahead += 900;
            machine.run(1_000);
        }
        let (earliest, _) = machine.run(0);
        assert!(earliest <= 60_000 + 1_000, "the trusted time gained {earliest} ms in ten minutes");
    }
}
