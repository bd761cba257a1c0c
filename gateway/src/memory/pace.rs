//! Rate at which a client sends a body or receives a response, measured only while we are waiting
//! for the client.
//!
//! Only recent bytes count: a client that sent a lot and then stalls is as slow as one that never
//! sent anything.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use http::Extensions;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Minimum average rate over one minute of waiting for the client. Legitimate clients are faster,
/// even on a slow link.
const MIN_BYTES_PER_SECOND: u64 = 512;
const MINUTE: Duration = Duration::from_secs(60);
/// Length of a measurement window. The rate is measured over the current window and the previous
/// one.
const WINDOW: Duration = Duration::from_secs(10);
/// Minimum time spent waiting on a client before its measured transfer rate is meaningful.
const MIN_WAIT: Duration = Duration::from_secs(3);

/// The client sent its body too slowly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooSlow;

/// Transfer rate of a client during its current request. The connection owns this value, and adds
/// it to the extensions of each request.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    state: Mutex<State>,
    has_ended: AtomicBool,
    end: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// Time when we started waiting for the client to send or receive the next bytes.
    waits_since: Option<Instant>,
    /// Whether writing the current response has blocked at least once.
    has_held_back: bool,
    now: Stretch,
    before: Stretch,
    minute: Stretch,
}

#[derive(Debug, Clone, Copy, Default)]
struct Stretch {
    bytes: u64,
    waited: Duration,
}

impl Stretch {
    fn add(&mut self, bytes: u64, waited: Duration) {
        self.bytes += bytes;
        self.waited += waited;
    }

    fn rate(&self) -> u64 {
        let milliseconds = u64::try_from(self.waited.as_millis()).unwrap_or(u64::MAX).max(1);
        self.bytes.saturating_mul(1000) / milliseconds
    }
}

impl State {
    /// Records bytes that the client sent or received, and ends the current wait.
    fn add(&mut self, bytes: u64, now: Instant) {
        let waited = self
            .waits_since
            .take()
            .map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        self.now.add(bytes, waited);
        self.minute.add(bytes, waited);
        if self.now.waited >= WINDOW {
            self.before = std::mem::take(&mut self.now);
        }
    }
}

impl Pace {
    /// Returns the transfer rate tracker for the request's connection.
    pub(crate) fn of_request(extensions: &Extensions) -> Arc<Self> {
        extensions.get::<Arc<Self>>().cloned().unwrap_or_default()
    }

    /// Resets the measurements for the next request.
    pub(crate) fn restart(&self) {
        *self.state.lock() = State::default();
        self.has_ended.store(false, Ordering::Release);
    }

    /// Records that we are now waiting for the client.
    pub(crate) fn wait(&self, now: Instant) {
        self.state.lock().waits_since = Some(now);
    }

    /// Records received bytes. Fails if the client's transfer rate was too low over the last minute
    /// spent waiting for it.
    pub(crate) fn received(&self, bytes: u64, now: Instant) -> Result<(), TooSlow> {
        let mut state = self.state.lock();
        state.add(bytes, now);
        if state.minute.waited < MINUTE {
            return Ok(());
        }
        let minute = std::mem::take(&mut state.minute);
        if minute.rate() < MIN_BYTES_PER_SECOND { Err(TooSlow) } else { Ok(()) }
    }

    /// Records that the response is blocked until the client reads more. `taken` is the number of
    /// bytes it has read since the last stall.
    ///
    /// Bytes written before a response first blocks are not counted, because the kernel buffers
    /// them even if the client reads nothing.
    pub(crate) fn hold_back(&self, taken: u64, now: Instant) {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.has_held_back, true) {
            state.add(taken, now);
        }
        state.waits_since = Some(now);
    }

    /// Records that we are no longer waiting for the client.
    pub(crate) fn go_on(&self, now: Instant) {
        self.state.lock().add(0, now);
    }

    /// Returns the recent rate in bytes per second. `None` if we have not waited for the client
    /// long enough to measure its rate.
    pub(crate) fn rate(&self, now: Instant) -> Option<u64> {
        let state = self.state.lock();
        let waiting =
            state.waits_since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        let Stretch { bytes, waited } = state.before;
        let mut lately = state.now;
        lately.add(bytes, waited + waiting);
        (lately.waited >= MIN_WAIT).then(|| lately.rate())
    }

    /// Aborts the transfer to free its memory or connection for other requests.
    pub(crate) fn end(&self) {
        self.has_ended.store(true, Ordering::Release);
        self.end.notify_waiters();
    }

    /// Waits until [`Self::end`] aborts the transfer.
    pub(crate) async fn ended(&self) {
        let end = self.end.notified();
        if !self.has_ended.load(Ordering::Acquire) {
            end.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Sends `bytes` bytes every second, for a number of seconds.
    fn send(pace: &Pace, now: &mut Instant, bytes: u64, seconds: u32) -> Result<(), TooSlow> {
        (0..seconds).try_for_each(|_| {
            pace.wait(*now);
            *now += SECOND;
            pace.received(bytes, *now)
        })
    }

    #[test]
    fn a_slow_client_is_accepted_and_a_stalled_one_is_not() {
        let (pace, mut now) = (Pace::default(), Instant::now());
        assert_eq!(send(&pace, &mut now, 600, 3600), Ok(()));
        assert_eq!(send(&pace, &mut now, 100, 121), Err(TooSlow));
        // Bytes sent earlier do not count.
        let pace = Pace::default();
        assert_eq!(send(&pace, &mut now, 1 << 30, 1), Ok(()));
        assert_eq!(send(&pace, &mut now, 1, 121), Err(TooSlow));
    }

    #[test]
    fn bytes_that_only_the_kernel_accepted_do_not_count() {
        let (pace, mut now) = (Pace::default(), Instant::now());
        pace.hold_back(4 << 20, now);
        now += 4 * SECOND;
        assert_eq!(pace.rate(now), Some(0));
        for _ in 0..20 {
            pace.go_on(now);
            pace.hold_back(40_000, now);
            now += 4 * SECOND;
        }
        assert!(
            pace.rate(now).is_some_and(|rate| (5_000..=10_000).contains(&rate)),
            "{:?}",
            pace.rate(now)
        );
        pace.restart();
        assert_eq!(pace.rate(now), None);
    }

    #[test]
    fn only_the_time_that_the_client_takes_counts() {
        let (pace, mut now) = (Pace::default(), Instant::now());
        send(&pace, &mut now, 5000, 2).expect("fast enough");
        assert_eq!(pace.rate(now), None, "the rate is not known yet");
        send(&pace, &mut now, 5000, 30).expect("fast enough");
        assert_eq!(pace.rate(now), Some(5000));
        // An hour of waiting for the datanodes does not count.
        now += 3600 * SECOND;
        assert_eq!(pace.rate(now), Some(5000));
        pace.wait(now);
        now += 100 * SECOND;
        assert!(pace.rate(now).is_some_and(|rate| rate < 1000));
    }
}
