//! Tracks pending and in-progress moves, which copy object data to blocks with a different
//! replication type.
//!
//! The queue exists only in the leader's memory. If the queue is lost, the next scan of the bucket
//! finds the objects again. The write session of an unfinished copy expires, which frees its
//! blocks.

use std::collections::{HashMap, HashSet, VecDeque};

use om_core::VersionMove;
use om_core::rows::Sequence;
use parking_lot::Mutex;
use tokio::sync::Notify;
use types::{BucketId, LogIndex, Millis, ObjectId, ObjectKey, SteadyTime};

/// Maximum number of queued objects, each of which takes a few hundred bytes. The queue is long
/// enough to keep the gateways busy while a scan reads a few thousand keys.
const MAX_WAITING: usize = 1_000;

/// Idle timeout after which a copy is considered abandoned and another gateway may restart it.
/// Gateways request more blocks at least once per GiB, so only copies slower than 2 MiB per second
/// are affected. If the other gateway finishes first, the slow copy is rejected.
const GIVEN_UP_AFTER: Millis = Millis(10 * 60 * 1_000);

/// An object that must be moved.
#[derive(Debug, Clone)]
pub(crate) struct Move {
    pub(crate) bucket: BucketId,
    /// Index of the log entry that set the lifecycle rules for this move.
    pub(crate) rules: LogIndex,
    pub(crate) planned: VersionMove,
}

/// An in-progress move, along with the id of the source object.
#[derive(Debug, Clone)]
pub(crate) struct MoveInProgress {
    pub(crate) what: Move,
    pub(crate) object: ObjectId,
    heard_of: SteadyTime,
}

type Name = (BucketId, ObjectKey, Sequence);

impl Move {
    fn name(&self) -> Name {
        (self.bucket, self.planned.key.clone(), self.planned.sequence)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Moves {
    state: Mutex<State>,
    /// Notified when the queue has room again.
    room: Notify,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<Move>,
    waiting_names: HashSet<Name>,
    /// In-progress moves, keyed by write session id.
    under_way: HashMap<ObjectId, MoveInProgress>,
}

impl Moves {
    /// Enqueues a move. Returns `false` if the queue is full.
    pub(crate) fn offer(&self, what: Move, now: SteadyTime) -> bool {
        let mut state = self.state.lock();
        state.under_way.retain(|_, moving| now.since(moving.heard_of) < GIVEN_UP_AFTER);
        let name = what.name();
        if state.waiting_names.contains(&name)
            || state.under_way.values().any(|moving| moving.what.name() == name)
        {
            return true;
        }
        if state.waiting.len() >= MAX_WAITING {
            return false;
        }
        state.waiting_names.insert(name);
        state.waiting.push_back(what);
        true
    }

    pub(crate) fn take(&self) -> Option<Move> {
        let mut state = self.state.lock();
        let taken = state.waiting.pop_front()?;
        state.waiting_names.remove(&taken.name());
        let has_room = state.waiting.len() < MAX_WAITING / 2;
        drop(state);
        if has_room {
            self.room.notify_waiters();
        }
        Some(taken)
    }

    /// Waits until the queue is less than half full.
    pub(crate) async fn room(&self) {
        loop {
            let changed = self.room.notified();
            if self.state.lock().waiting.len() < MAX_WAITING / 2 {
                return;
            }
            changed.await;
        }
    }

    pub(crate) fn begin(&self, session: ObjectId, what: Move, object: ObjectId, now: SteadyTime) {
        self.state.lock().under_way.insert(session, MoveInProgress { what, object, heard_of: now });
    }

    pub(crate) fn under_way(&self, session: ObjectId) -> Option<MoveInProgress> {
        self.state.lock().under_way.get(&session).cloned()
    }

    /// Records that a gateway is still copying into this session. Does nothing if the session does
    /// not belong to a move.
    pub(crate) fn go_on(&self, session: ObjectId, now: SteadyTime) {
        if let Some(moving) = self.state.lock().under_way.get_mut(&session) {
            moving.heard_of = now;
        }
    }

    pub(crate) fn end(&self, session: ObjectId) -> Option<MoveInProgress> {
        self.state.lock().under_way.remove(&session)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use om_core::VersionPlace;
    use types::Replication;

    fn job(name: &str) -> Move {
        let planned = VersionMove {
            key: ObjectKey::parse(name).expect("legal"),
            sequence: Sequence(7),
            place: VersionPlace::Current,
            class: "COLD".into(),
            replication: Replication::One,
            tags: None,
        };
        Move { bucket: BucketId(1), rules: LogIndex(1), planned }
    }

    fn taken(moves: &Moves) -> Option<String> {
        moves.take().map(|what| what.planned.key.as_str().to_owned())
    }

    #[test]
    fn a_move_that_is_waiting_or_in_progress_is_not_queued_again() {
        let moves = Moves::default();
        assert!(moves.offer(job("a"), SteadyTime(0)) && moves.offer(job("a"), SteadyTime(0)));
        assert_eq!((taken(&moves).as_deref(), taken(&moves)), (Some("a"), None));
        moves.begin(ObjectId(1), job("a"), ObjectId(9), SteadyTime(0));
        assert!(moves.offer(job("a"), SteadyTime(1)));
        assert_eq!(taken(&moves), None);
        moves.end(ObjectId(1));
        assert!(moves.offer(job("a"), SteadyTime(2)));
        assert_eq!(taken(&moves).as_deref(), Some("a"));
    }

    #[test]
    fn an_abandoned_move_can_be_queued_again() {
        let moves = Moves::default();
        moves.begin(ObjectId(1), job("a"), ObjectId(9), SteadyTime(0));
        moves.go_on(ObjectId(1), SteadyTime(GIVEN_UP_AFTER.0 - 1));
        moves.offer(job("a"), SteadyTime(GIVEN_UP_AFTER.0));
        assert_eq!(taken(&moves), None);
        moves.offer(job("a"), SteadyTime(2 * GIVEN_UP_AFTER.0));
        assert_eq!(taken(&moves).as_deref(), Some("a"));
        assert!(moves.under_way(ObjectId(1)).is_none());
    }

    #[tokio::test]
    async fn a_full_queue_refuses_moves_and_announces_when_it_has_room() {
        let moves = Moves::default();
        let fits =
            (0..=MAX_WAITING).filter(|n| moves.offer(job(&n.to_string()), SteadyTime(0))).count();
        assert_eq!(fits, MAX_WAITING);
        let mut room = std::pin::pin!(moves.room());
        let nothing_yet =
            std::future::poll_fn(|cx| std::task::Poll::Ready(room.as_mut().poll(cx).is_pending()))
                .await;
        assert!(nothing_yet);
        (0..=MAX_WAITING / 2).for_each(|_| assert!(moves.take().is_some()));
        room.await;
    }
}
