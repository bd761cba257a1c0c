//! Linearizable reads, which observe every previously acknowledged write.
//!
//! The leader records its commit position, makes sure that no other member has replaced it as the
//! leader, and waits until the state machine has applied the recorded position (ReadIndex, section
//! 6.4 of the Raft dissertation). One such round serves all reads that were waiting when it began,
//! so its cost does not grow with the number of reads.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::errors::{ForwardToLeader, LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::sync::{mpsc, oneshot};

use super::Group;
use crate::raft::TypeConfig;
use crate::wal::StoredVote;

/// Reply channel for a read that is blocked on the read barrier.
pub(super) type Reader = oneshot::Sender<Result<(), ReadRefused>>;

#[derive(Debug, Clone)]
pub(super) enum ReadRefused {
    NotLeading(ForwardToLeader<TypeConfig>),
    /// Too few members responded, or one of them has voted for another leader.
    NotConfirmed,
    Stopped(String),
}

/// Maximum number of reads in one round. Further reads wait for the next round.
const MAX_READERS: usize = 4096;

pub(super) async fn serve(group: Group, mut queue: mpsc::UnboundedReceiver<Reader>) {
    let mut readers = Vec::new();
    while queue.recv_many(&mut readers, MAX_READERS).await > 0 {
        group.0.reads.increment(readers.len() as u64);
        let outcome = group.confirm_reads().await;
        for reader in readers.drain(..) {
            // The receiver has been dropped if the read timed out.
            let _ = reader.send(outcome.clone());
        }
    }
}

impl Group {
    /// Returns whether reads can skip the quorum round because this member is the only voter.
    ///
    /// The term's first leadership check already waited for all earlier entries, and later writes
    /// are applied before they are acknowledged. No other leader can be elected without this
    /// member's vote until this member has applied a change to the voter set.
    pub(super) fn can_read_alone(&self) -> bool {
        let confirmed = self.0.confirmed_term.load(Ordering::Acquire);
        let leads = {
            let leadership = self.0.leadership.borrow();
            leadership.is_me && leadership.term == confirmed && confirmed > 0
        };
        leads
            && self.is_only_voter()
            && !self.0.stopped.load(Ordering::Relaxed)
            && self.0.failure.borrow().is_none()
    }

    async fn confirm_reads(&self) -> Result<(), ReadRefused> {
        let timings = &self.0.config.timings;
        // The Raft core refuses the read while this member is not the leader or is transferring
        // leadership. The core's own quorum check is not sufficient, because it may count messages
        // that were never acknowledged.
        let option = LinearizerOption::new(None, true).with_wait_timeout(timings.election.start);
        let linearizer =
            self.0.raft.get_read_linearizer(option).await.map_err(|error| match error {
                RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                    ReadRefused::NotLeading(forward)
                }
                RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => {
                    ReadRefused::NotConfirmed
                }
                RaftError::Fatal(why) => ReadRefused::Stopped(why.to_string()),
            })?;
        // The recorded position always contains the term and the id of the leader that recorded it.
        let leader = *linearizer.read_log_id().committed_leader_id();
        let vote = StoredVote { term: leader.term, leader: leader.node_id, committed: true };
        if !self.is_followed(vote).await {
            return Err(ReadRefused::NotConfirmed);
        }
        linearizer
            .await_ready(&self.0.raft)
            .await
            .map_err(|why| ReadRefused::Stopped(why.to_string()))?;
        self.0.confirmed_term.store(vote.term, Ordering::Release);
        Ok(())
    }

    /// Confirms leadership. Returns true only if no other member can have been elected before this
    /// call.
    async fn is_followed(&self, vote: StoredVote) -> bool {
        let timings = &self.0.config.timings;
        if self.0.config.lease_reads
            && self.followed_since(vote).is_some_and(|since| since.elapsed() < timings.read_lease())
        {
            return true;
        }
        let (voters, others) = self.voters();
        let within = timings.election.start;
        let ask = |(member, endpoint)| async move {
            let accepts = self.0.network.accepts(member, &endpoint, vote, within).await;
            accepts.then_some(member)
        };
        let mut answers: FuturesUnordered<_> = others.into_iter().map(ask).collect();
        let mut agreed = BTreeSet::from([self.0.me]);
        if !answers.is_empty() {
            metrics::counter!("raft_read_rounds").increment(1);
        }
        while !is_majority(&voters, &agreed) {
            match answers.next().await {
                Some(answer) => agreed.extend(answer),
                None => return false,
            }
        }
        true
    }
}

/// Whether a majority agreed. During a membership change there are two sets of voters, and a
/// majority of each is needed.
fn is_majority(voters: &[BTreeSet<u64>], agreed: &BTreeSet<u64>) -> bool {
    !voters.is_empty() && voters.iter().all(|set| set.intersection(agreed).count() * 2 > set.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_more_than_half_of_every_set() {
        let set = |members: &[u64]| members.iter().copied().collect::<BTreeSet<u64>>();
        assert!(is_majority(&[set(&[1])], &set(&[1])));
        assert!(!is_majority(&[set(&[1, 2])], &set(&[1])));
        assert!(is_majority(&[set(&[1, 2, 3])], &set(&[1, 3])));
        assert!(
            !is_majority(&[set(&[1, 2, 3]), set(&[3, 4, 5])], &set(&[1, 3])),
            "a majority of only one set of voters"
        );
        assert!(is_majority(&[set(&[1, 2, 3]), set(&[3, 4, 5])], &set(&[1, 3, 5])));
        assert!(
            !is_majority(&[set(&[2, 3])], &set(&[1, 2])),
            "a leader that is not a voter does not count"
        );
        assert!(!is_majority(&[], &set(&[1])));
    }
}
