//! Fast failover: replaces a failed leader without waiting for the election timeout.
//!
//! A follower grants its leader a lease, during which it does not vote for another member. It
//! starts an election some time after the lease has expired. With the default timeouts, this is
//! more than three seconds after the leader's last message. But a lost leader can be detected
//! earlier: a process that dies closes its connections, and a process that is suspended or
//! disconnected sends no heartbeats. A follower that notices one of these signs asks the leader to
//! confirm its leadership. If the leader does not confirm, the follower revokes the lease and asks
//! the other members for their votes.
//!
//! The other members agree only if they cannot reach the leader either. A member whose own network
//! link is broken therefore cannot depose a leader that the majority can still reach.

use std::time::{Duration, Instant};

use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;
use runtime::{Entropy, SystemEntropy};
use tokio::sync::watch;
use types::{Endpoint, MemberId};

use super::Group;
use crate::raft::{TypeConfig, from_vote};
use crate::wal::StoredVote;
use crate::{Leadership, Timings};

/// Number of missed heartbeats after which a follower asks the leader to confirm its leadership.
/// This request is cheap, so an occasional late heartbeat does no harm.
const MISSED_HEARTBEATS: u32 = 3;

pub(super) async fn watch_leader(group: Group) {
    let mut leadership = group.leadership();
    // The member may have granted a leader a lease before this process started. Leave the first
    // election to Raft, which waits for its own timeout.
    if leadership.wait_for(|now| now.leader.is_some()).await.is_err() {
        return;
    }
    // The channel closes when the Raft core stops.
    while leadership.has_changed().is_ok() {
        let now = leadership.borrow_and_update().clone();
        let running = match now.leader {
            Some(_) if now.is_me => leadership.changed().await.is_ok(),
            Some((leader, endpoint)) => {
                let vote = StoredVote { term: now.term, leader: leader.0, committed: true };
                tokio::select! {
                    changed = leadership.changed() => changed.is_ok(),
                    () = group.leader_lost(vote, &endpoint) => {
                        group.replace(vote, &mut leadership).await.is_ok()
                    }
                }
            }
            None => group.elect(&mut leadership).await.is_ok(),
        };
        if !running {
            return;
        }
    }
}

impl Group {
    /// Resolves when the leader elected by `vote` no longer confirms its leadership.
    async fn leader_lost(&self, vote: StoredVote, endpoint: &Endpoint) {
        let timings = &self.0.config.timings;
        loop {
            tokio::select! {
                () = self.0.network.disconnected(endpoint) => {}
                () = self.leader_silent(timings.heartbeat * MISSED_HEARTBEATS) => {}
            }
            let held = self
                .0
                .network
                .current_vote(MemberId(vote.leader), endpoint, timings.election.start / 2)
                .await;
            let is_gone = match held {
                // If the leader was re-elected in a later term, its next message will arrive soon.
                Some(held) => {
                    !(held.committed && held.leader == vote.leader && held.term >= vote.term)
                }
                // A leader that uses lease reads may still be serving them, even if this member
                // cannot reach it. This member must therefore wait for the lease to expire before
                // electing another leader.
                None => !self.0.contact.reads_by_lease(),
            };
            if is_gone {
                return;
            }
            tokio::time::sleep(timings.heartbeat).await;
        }
    }

    /// Resolves when no message from the leader has arrived for `timeout`.
    pub(super) async fn leader_silent(&self, timeout: Duration) {
        loop {
            let until = self.0.contact.last_message() + timeout;
            if Instant::now() >= until {
                return;
            }
            tokio::time::sleep_until(until.into()).await;
        }
    }

    /// Campaigns until the old leader is heard from again or this member reaches a later term.
    async fn replace(
        &self,
        lost: StoredVote,
        leadership: &mut watch::Receiver<Leadership>,
    ) -> Result<(), Fatal<TypeConfig>> {
        let began = Instant::now();
        tracing::info!(
            group = %self.0.id,
            leader = lost.leader,
            term = lost.term,
            "lost the leader, starting an election"
        );
        let mut pauses = Pauses::new(&self.0.config.timings);
        while self.0.contact.last_message() <= began {
            // Send a leadership transfer request to this member's own Raft core. Its only effect
            // here is that this member revokes the old leader's lease.
            let release = TransferLeaderRequest::new(from_vote(lost), lost.leader, None);
            // The core refuses if this member no longer follows that leader. The loop then ends.
            self.0.raft.handle_transfer_leader(release).await?.ok();
            self.start_election().await?;
            let later = leadership.wait_for(|now| now.term > lost.term);
            if tokio::time::timeout(pauses.next(), later).await.is_ok() {
                break;
            }
        }
        Ok(())
    }

    /// Campaigns until a leader is elected. Every member does this, because the member that started
    /// the first election may have a shorter log than the others, in which case it cannot win.
    async fn elect(
        &self,
        leadership: &mut watch::Receiver<Leadership>,
    ) -> Result<(), Fatal<TypeConfig>> {
        let mut pauses = Pauses::new(&self.0.config.timings);
        loop {
            let elected = leadership.wait_for(|now| now.leader.is_some());
            if tokio::time::timeout(pauses.next(), elected).await.is_ok() {
                return Ok(());
            }
            self.start_election().await?;
        }
    }

    /// Runs a pre-vote: asks the other members whether they would vote for this member, and starts
    /// an election if a majority would.
    async fn start_election(&self) -> Result<(), Fatal<TypeConfig>> {
        if self.0.contact.missing().is_some() {
            return Ok(());
        }
        self.0.raft.trigger().elect(true).await
    }
}

/// Randomized backoff between elections, so that competing members do not collide repeatedly. The
/// delay increases, because an election takes several syncs and must end before the next one
/// starts.
struct Pauses {
    next: Duration,
    max: Duration,
}

impl Pauses {
    fn new(timings: &Timings) -> Self {
        Self { next: timings.heartbeat, max: timings.election.start }
    }

    fn next(&mut self) -> Duration {
        let half = self.next / 2;
        self.next = (self.next * 2).min(self.max);
        let spread = u64::try_from(half.as_micros()).unwrap_or(u64::MAX).max(1);
        half + Duration::from_micros(SystemEntropy.u64() % spread)
    }
}
