//! Tracks a follower's contact with its leader.

use std::time::Instant;

use parking_lot::Mutex;

use crate::LogPosition;

/// Shared by the service that receives the leader's messages and the task that watches the leader.
pub(crate) struct LeaderContact(Mutex<Contact>);

struct Contact {
    last_message: Instant,
    /// Most recent time at which this member's log had caught up to the leader's commit index.
    caught_up: Option<Instant>,
    reads_by_lease: bool,
    missing: Option<LogPosition>,
}

/// Append message that this member accepted from its leader.
pub(super) struct AcceptedAppend {
    pub(super) reads_by_lease: bool,
    /// Last entry that the leader knows to be committed.
    pub(super) committed: Option<LogPosition>,
    pub(super) log_match: LogMatch,
    /// Last acknowledged entry, set only if that entry was missing from this member's log when the
    /// append arrived.
    pub(super) lost: Option<LogPosition>,
}

/// Whether acknowledged entries are missing from this member's log, or have been restored.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Acknowledged {
    Unchanged,
    /// The log ends before this entry, although the leader knows that this member had synced it.
    Lost(LogPosition),
    /// The leader has sent the missing entries again.
    Restored,
}

/// Result of comparing this member's log with an append from the leader.
#[derive(Debug, Clone, Copy)]
pub(super) enum LogMatch {
    /// The log matches the leader's up to this position.
    Matches(Option<LogPosition>),
    /// The leader is still searching for the last common entry.
    Unknown,
}

impl LeaderContact {
    /// `missing` is the lost entry that an earlier run recorded in the log; see [`Self::missing`].
    pub(crate) fn new(now: Instant, missing: Option<LogPosition>) -> Self {
        Self(Mutex::new(Contact {
            last_message: now,
            caught_up: None,
            reads_by_lease: true,
            missing,
        }))
    }

    pub(super) fn record(&self, now: Instant, append: &AcceptedAppend) -> Acknowledged {
        let mut contact = self.0.lock();
        contact.last_message = now;
        contact.reads_by_lease = append.reads_by_lease;
        if matches!(append.log_match, LogMatch::Matches(last) if last >= append.committed) {
            contact.caught_up = Some(now);
        }
        match (append.lost, append.log_match, contact.missing) {
            (Some(lost), _, missing) if missing < Some(lost) => {
                contact.missing = Some(lost);
                Acknowledged::Lost(lost)
            }
            // The log has been restored up to the lost entry. Positions are compared by term first,
            // as in an election.
            (_, LogMatch::Matches(last), Some(missing)) if last >= Some(missing) => {
                contact.missing = None;
                Acknowledged::Restored
            }
            _ => Acknowledged::Unchanged,
        }
    }

    pub(crate) fn last_message(&self) -> Instant {
        self.0.lock().last_message
    }

    pub(crate) fn last_caught_up(&self) -> Option<Instant> {
        self.0.lock().caught_up
    }

    /// Whether the leader serves lease reads, which skip the round trip to its followers.
    pub(crate) fn reads_by_lease(&self) -> bool {
        self.0.lock().reads_by_lease
    }

    /// Returns the last acknowledged entry if it is missing from this member's log. This member
    /// must not vote until the leader has sent the entry again, because it could otherwise help to
    /// elect a leader that lacks committed entries.
    pub(crate) fn missing(&self) -> Option<LogPosition> {
        self.0.lock().missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(term: u64, index: u64) -> LogPosition {
        LogPosition { term, leader: 1, index }
    }

    #[test]
    fn lost_entries_are_missing_until_the_log_is_as_long_again() {
        let now = Instant::now();
        let contact = LeaderContact::new(now, None);
        let heard = |log_match, lost| {
            contact.record(
                now,
                &AcceptedAppend {
                    reads_by_lease: false,
                    committed: Some(at(2, 9)),
                    log_match,
                    lost,
                },
            )
        };
        assert_eq!(heard(LogMatch::Unknown, None), Acknowledged::Unchanged);
        assert_eq!(heard(LogMatch::Unknown, Some(at(2, 9))), Acknowledged::Lost(at(2, 9)));
        assert_eq!(
            heard(LogMatch::Unknown, Some(at(2, 9))),
            Acknowledged::Unchanged,
            "reported once"
        );
        assert_eq!(
            heard(LogMatch::Matches(Some(at(2, 8))), Some(at(2, 9))),
            Acknowledged::Unchanged
        );
        assert_eq!((contact.missing(), contact.last_caught_up()), (Some(at(2, 9)), None));
        assert_eq!(
            heard(LogMatch::Matches(Some(at(3, 9))), None),
            Acknowledged::Restored,
            "a later leader's entry"
        );
        assert_eq!((contact.missing(), contact.last_caught_up()), (None, Some(now)));
    }
}
