//! State that the leader keeps in memory for one term.
//!
//! Each term begins with an empty state, even if the same member is elected again, because another
//! leader may have sent commands to datanodes in between. The state can be used only once this
//! member has applied the whole log and the cluster has been initialized.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raft_node::Leadership;
use rpc::CallError;
use scm_api::DiskReport;
use scm_core::cluster_view::{ClusterView, HealthPolicy};
use scm_core::plan::containers::Full;
use scm_core::plan::deletions::PendingDeletions;
use scm_core::plan::pipelines::Waiting;
use scm_core::plan::repairs::PendingRepairs;
use scm_core::plan::safe_mode::SafeModeCondition;
use scm_core::plan::token_keys::KeyAges;
use scm_core::rows::TokenKeyRow;
use tokio::sync::watch;
use types::{DatanodeId, Endpoint, ReplicaId, Timestamp};

use crate::uptime::Uptime;

/// In-memory state of the leader for one term.
#[derive(Debug)]
pub(crate) struct LeaderState {
    term: u64,
    pub(crate) view: ClusterView,
    pub(crate) waiting: Waiting,
    pub(crate) full: Full,
    pub(crate) underway: PendingRepairs,
    pub(crate) deleting: PendingDeletions,
    /// Retained deletion at which the next review starts.
    pub(crate) retained_cursor: u64,
    /// Deletions that datanodes have acknowledged, but that are not marked as done in the rows yet.
    pub(crate) acknowledged: BTreeMap<(DatanodeId, Option<ReplicaId>), BTreeSet<u64>>,
    pub(crate) safe_mode: SafeMode,
    pub(crate) last_heartbeats: BTreeMap<DatanodeId, LastHeartbeat>,
    pub(crate) leases: u64,
    key_ages: KeyAges,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SafeMode {
    On(Vec<SafeModeCondition>),
    Off,
}

/// Information from a datanode's last heartbeat that is not part of the cluster view.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastHeartbeat {
    pub(crate) last: Option<Timestamp>,
    pub(crate) disks: Vec<DiskReport>,
    pub(crate) clock_ahead_ms: i64,
    pub(crate) keys: KeysSent,
}

/// Records which token keys have been sent to a datanode. A reply can be lost, so new keys are sent
/// in several replies in a row, and again periodically.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeysSent {
    newest: Option<u32>,
    since: u32,
}

/// Number of consecutive replies that contain new keys.
const KEYS_AT_FIRST: u32 = 3;
/// Number of heartbeats after which the keys are sent again.
const KEYS_AGAIN_EVERY: u32 = 16;

impl KeysSent {
    /// Whether the next reply must contain the keys.
    pub(crate) fn are_due(&mut self, newest: Option<u32>) -> bool {
        if self.newest != newest {
            *self = Self { newest, since: 0 };
        }
        self.since = self.since.wrapping_add(1);
        self.since <= KEYS_AT_FIRST || self.since.is_multiple_of(KEYS_AGAIN_EVERY)
    }
}

impl LeaderState {
    fn begin(term: u64, health: HealthPolicy, uptime: &Uptime) -> Self {
        Self {
            term,
            view: ClusterView::begin(health, uptime.now()),
            waiting: Waiting::default(),
            full: Full::default(),
            underway: PendingRepairs::default(),
            deleting: PendingDeletions::default(),
            retained_cursor: 0,
            acknowledged: BTreeMap::new(),
            safe_mode: SafeMode::On(Vec::new()),
            last_heartbeats: BTreeMap::new(),
            leases: 0,
            key_ages: KeyAges::default(),
        }
    }

    /// Returns how long ago this leader first saw each token key. `keys` must contain all existing
    /// keys.
    pub(crate) fn key_ages(&mut self, keys: &[(u32, TokenKeyRow)]) -> &KeyAges {
        self.key_ages.update(keys, self.view.now());
        &self.key_ages
    }
}

/// Error returned when this member is not the leader, or was just elected and is not ready yet.
/// Contains the leader's endpoint if another member is known to be the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NotLeading(Option<Endpoint>);

impl<R> From<NotLeading> for CallError<R> {
    fn from(NotLeading(leader): NotLeading) -> Self {
        Self::not_leader(leader)
    }
}

impl From<NotLeading> for runtime::PassError {
    fn from(_: NotLeading) -> Self {
        Self::NotLeader
    }
}

/// How long a call waits while this member is becoming the leader.
const START_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a call waits for a leader to be known. Most elections finish within this time. After
/// that, the caller is better off trying another member.
const NO_LEADER_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Leader {
    leadership: watch::Receiver<Leadership>,
    /// Current term if this member is the leader and its state is ready to use, otherwise `None`.
    term: watch::Sender<Option<u64>>,
    state: Mutex<Option<LeaderState>>,
    uptime: Arc<Uptime>,
    health: HealthPolicy,
}

impl Leader {
    pub(crate) fn new(
        leadership: watch::Receiver<Leadership>,
        uptime: Arc<Uptime>,
        health: HealthPolicy,
    ) -> Self {
        Self { leadership, term: watch::Sender::new(None), state: Mutex::new(None), uptime, health }
    }

    /// Returns a receiver that is notified of leadership changes.
    pub(crate) fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Begins a term as the leader. This member must have applied the whole log.
    pub(crate) fn begin(&self, term: u64) {
        *self.state.lock() = Some(LeaderState::begin(term, self.health, &self.uptime));
        self.term.send_replace(Some(term));
    }

    pub(crate) fn end(&self) {
        self.term.send_replace(None);
        *self.state.lock() = None;
    }

    /// Advances the cluster view to the current time, then reads or changes the leader's state.
    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut LeaderState) -> T) -> Result<T, NotLeading> {
        let leadership = self.leadership.borrow().clone();
        let elsewhere = NotLeading(
            leadership.leader.filter(|_| !leadership.is_me).map(|(_, endpoint)| endpoint),
        );
        if !leadership.is_me {
            return Err(elsewhere);
        }
        let mut state = self.state.lock();
        match state.as_mut().filter(|state| state.term == leadership.term) {
            Some(state) => {
                state.view.advance(self.uptime.now());
                Ok(act(state))
            }
            None => Err(elsewhere),
        }
    }

    /// Waits briefly if this member was just elected and is not ready yet. If another member is the
    /// leader, returns that member's endpoint immediately.
    pub(crate) async fn ready(&self, deadline: Instant) -> Result<(), NotLeading> {
        let began = Instant::now();
        let mut term = self.term.subscribe();
        let mut leadership = self.leadership.clone();
        loop {
            term.borrow_and_update();
            let now = leadership.borrow_and_update().clone();
            let Err(not_leading) = self.with(|_| ()) else {
                return Ok(());
            };
            let timeout = match now.leader {
                _ if now.is_me => START_TIMEOUT,
                None => NO_LEADER_TIMEOUT,
                Some(_) => return Err(not_leading),
            };
            let changed = async {
                tokio::select! {
                    _ = term.changed() => {}
                    _ = leadership.changed() => {}
                }
            };
            let until = deadline.min(began + timeout);
            if tokio::time::timeout_at(until.into(), changed).await.is_err() {
                return Err(not_leading);
            }
        }
    }

    /// Updates the uptime. This must happen regularly, even without calls, because `Uptime` limits
    /// how much time it counts between two readings.
    pub(crate) fn tick(&self) {
        self.uptime.now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_go_out_with_several_replies_and_again_later() {
        let mut sent = KeysSent::default();
        let due: Vec<bool> = (0..17).map(|_| sent.are_due(Some(1))).collect();
        assert_eq!(due.iter().filter(|due| **due).count(), 4);
        assert!(due[..3].iter().all(|due| *due) && due[15]);
        assert!(sent.are_due(Some(2)), "a new key is sent at once");
    }
}
