//! Decides when to ping a silent peer, and when to consider it dead.

use std::time::{Duration, Instant};

/// Keepalive timeouts. A process that is suspended or whose machine is down neither responds nor
/// refuses connections, so only a timeout can detect it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PeerTimeouts {
    /// How long a peer may be silent before it is pinged.
    pub(crate) quiet: Duration,
    /// How long to wait for the response to a ping.
    pub(crate) answer: Duration,
}

/// Tracks whether a connection's peer is still responsive. All methods take the current time as an
/// argument, so that tests can control it.
#[derive(Debug)]
pub(crate) struct Liveness {
    timeouts: PeerTimeouts,
    heard: Instant,
    /// Time of the last successful write to the stream. While a ping is queued behind a long frame,
    /// write progress shows that the peer is still reading.
    progress: Instant,
    ping: Ping,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ping {
    None,
    Waiting { since: Instant },
    Sent { since: Instant },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Fine,
    Ask,
    Dead,
}

impl Liveness {
    pub(crate) fn new(timeouts: PeerTimeouts, now: Instant) -> Self {
        Self { timeouts, heard: now, progress: now, ping: Ping::None }
    }

    /// Records that the peer sent some bytes, even if its frame is not complete yet.
    pub(crate) fn heard(&mut self, now: Instant) {
        self.heard = now;
        self.ping = Ping::None;
    }

    /// Records that bytes were written to the stream.
    pub(crate) fn wrote(&mut self, now: Instant) {
        self.progress = now;
    }

    /// Records that the ping has been written completely.
    pub(crate) fn ping_sent(&mut self, now: Instant) {
        if let Ping::Waiting { .. } = self.ping {
            self.ping = Ping::Sent { since: now };
        }
    }

    /// Returns the action to take now. Called a few times per second.
    pub(crate) fn verdict(&mut self, now: Instant) -> Verdict {
        let waiting_since = match self.ping {
            Ping::None if now.duration_since(self.heard) < self.timeouts.quiet => {
                return Verdict::Fine;
            }
            Ping::None => {
                self.ping = Ping::Waiting { since: now };
                return Verdict::Ask;
            }
            Ping::Waiting { since } => since.max(self.progress),
            Ping::Sent { since } => since,
        };
        if now.duration_since(waiting_since) > self.timeouts.answer {
            Verdict::Dead
        } else {
            Verdict::Fine
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: PeerTimeouts =
        PeerTimeouts { quiet: Duration::from_millis(700), answer: Duration::from_millis(1800) };

    fn at(start: Instant, millis: u64) -> Instant {
        start + Duration::from_millis(millis)
    }

    #[test]
    fn an_active_peer_is_never_pinged() {
        let start = Instant::now();
        let mut liveness = Liveness::new(TIMEOUT, start);
        for step in 1..100 {
            liveness.heard(at(start, step * 500));
            assert_eq!(liveness.verdict(at(start, step * 500 + 250)), Verdict::Fine);
        }
    }

    #[test]
    fn a_silent_peer_is_pinged_once_and_dead_within_three_seconds() {
        let start = Instant::now();
        let mut liveness = Liveness::new(TIMEOUT, start);
        let mut asked = 0;
        let mut now = 0;
        loop {
            now += 250;
            match liveness.verdict(at(start, now)) {
                Verdict::Fine => {}
                Verdict::Ask => {
                    asked += 1;
                    liveness.ping_sent(at(start, now));
                }
                Verdict::Dead => break,
            }
        }
        assert_eq!(asked, 1);
        assert!(now <= 3000, "{now}");
    }

    #[test]
    fn a_peer_that_reads_a_long_frame_is_not_dead_before_it_has_seen_the_ping() {
        let start = Instant::now();
        let mut liveness = Liveness::new(TIMEOUT, start);
        assert_eq!(liveness.verdict(at(start, 1000)), Verdict::Ask);
        for step in 1..20 {
            liveness.wrote(at(start, 1000 + step * 1000));
            assert_eq!(liveness.verdict(at(start, 1500 + step * 1000)), Verdict::Fine);
        }
        // The peer has stopped reading.
        assert_eq!(liveness.verdict(at(start, 22_000)), Verdict::Dead);
    }

    #[test]
    fn writes_into_kernel_buffers_do_not_keep_a_stopped_peer_alive() {
        let start = Instant::now();
        let mut liveness = Liveness::new(TIMEOUT, start);
        assert_eq!(liveness.verdict(at(start, 1000)), Verdict::Ask);
        liveness.ping_sent(at(start, 1000));
        liveness.wrote(at(start, 2900));
        assert_eq!(liveness.verdict(at(start, 3000)), Verdict::Dead);
    }
}
