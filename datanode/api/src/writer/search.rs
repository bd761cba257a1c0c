//! Pipeline leader discovery: decides which replica to try next, and when.

use std::time::{Duration, Instant};

/// If a replica does not respond within this time, it may be disconnected, so a hedged request goes
/// to another replica. A late response is still accepted, in case the first replica is just a
/// leader with a slow disk.
const SILENT_AFTER: Duration = Duration::from_millis(500);
/// Minimum and maximum backoff between attempts during an election. The initial backoff is short,
/// because an election is fast if the old leader transfers its leadership.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_millis(250);
/// Expected upper bound on an election's duration. After this time, the backoff grows, because each
/// attempt may send the whole block.
const ELECTED_WITHIN: Duration = Duration::from_secs(3);
/// Minimum timeout per replica, even if that leaves little time for the others.
pub(super) const PUT_TRY_MIN: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct LeaderSearch {
    began: Instant,
    /// Send time of each replica's outstanding request, if any.
    asked: Vec<Option<Instant>>,
    next: usize,
    due: Instant,
    pause: Duration,
    redirects: usize,
}

impl LeaderSearch {
    pub(super) fn begin(first: usize, replicas: usize) -> Self {
        let began = Instant::now();
        Self {
            began,
            asked: vec![None; replicas],
            next: first,
            due: began,
            pause: PAUSE_MIN,
            redirects: 0,
        }
    }

    /// Returns the next replica to try, or `None` if no attempt is due yet.
    pub(super) fn next(&mut self) -> Option<usize> {
        let now = Instant::now();
        if now < self.due {
            return None;
        }
        self.due = now + SILENT_AFTER;
        let count = self.asked.len();
        let mut candidates = (0..count).map(|step| (self.next + step) % count);
        let chosen = candidates.find(|at| self.asked.get(*at).is_some_and(Option::is_none))?;
        if let Some(asked) = self.asked.get_mut(chosen) {
            *asked = Some(now);
        }
        self.next = (chosen + 1) % count;
        Some(chosen)
    }

    /// Returns the delay until the next attempt is due; see [`Self::next`].
    pub(super) fn pause(&self) -> Duration {
        self.due.saturating_duration_since(Instant::now())
    }

    /// Handles a failure or a "not leader" response from a replica. `hint` is the replica's leader
    /// hint.
    pub(super) fn failed(&mut self, at: usize, hint: Option<usize>) {
        if let Some(asked) = self.asked.get_mut(at) {
            *asked = None;
        }
        let is_free =
            |hint: &usize| *hint != at && self.asked.get(*hint).is_some_and(Option::is_none);
        if let Some(hint) = hint.filter(is_free)
            && self.redirects < self.asked.len()
        {
            self.redirects += 1;
            self.next = hint;
            self.due = Instant::now();
            return;
        }
        self.redirects = 0;
        let now = Instant::now();
        self.due = now + self.pause;
        let since = now - self.began;
        self.pause =
            if since < ELECTED_WITHIN { (self.pause * 2).min(MAX_PAUSE) } else { since / 2 };
    }

    /// Returns the replicas that have not responded for at least `SILENT_AFTER`.
    pub(super) fn silent(&self) -> impl Iterator<Item = usize> {
        let is_silent =
            |asked: &Option<Instant>| asked.is_some_and(|at| at.elapsed() >= SILENT_AFTER);
        self.asked.iter().enumerate().filter(move |(_, asked)| is_silent(asked)).map(|(at, _)| at)
    }
}
