//! Group membership changes.
//!
//! A member joins as a learner, under an id that has never been used, and votes once its log has
//! caught up. A member that lost its log is removed and joins again under a new id, because it
//! could vote twice under the old one.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::raft::ClientWriteResponse;
use tokio::time::timeout_at;
use types::{Endpoint, MemberId};

use super::{Group, Refusal, pause};
use crate::raft::{Node, TypeConfig};
use crate::{GroupStatus, MemberStatus, MembershipError, ProposeError};

type Written =
    Result<ClientWriteResponse<TypeConfig>, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

/// Held during a leadership transfer. Until it is dropped, [`Group::propose_unawaited`] refuses
/// commands.
struct TransferGuard<'g>(&'g Group);

impl<'g> TransferGuard<'g> {
    fn begin(group: &'g Group) -> Self {
        group.0.handing_over.fetch_add(1, Ordering::AcqRel);
        Self(group)
    }
}

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        self.0.0.handing_over.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Maximum lag, in entries, at which a learner can be promoted to voter. A gap this small closes
/// almost immediately.
const CAUGHT_UP: u64 = 256;

impl Group {
    /// Returns an id for a new member. It is the index of a log entry, so it is never assigned
    /// twice.
    pub async fn allocate_member_id(&self, deadline: Instant) -> Result<MemberId, ProposeError> {
        let written = self.retry_until(deadline, || self.0.raft.write_blank()).await;
        match written {
            Ok(written) => Ok(MemberId(written.log_id.index)),
            Err(MembershipError::Propose(error)) => Err(error),
            Err(error) => Err(ProposeError::Stopped(error.to_string())),
        }
    }

    /// Adds a non-voting member and starts replicating to it.
    pub async fn add_learner(
        &self,
        member: MemberId,
        endpoint: Endpoint,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        self.retry_until(deadline, || {
            self.0.raft.add_learner(member.0, Node(endpoint.clone()), false)
        })
        .await
        .map(drop)
    }

    /// Promotes a learner to voter once it has caught up. A voter that is far behind would delay
    /// every commit.
    pub async fn promote(
        &self,
        member: MemberId,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        self.await_caught_up(member, deadline).await?;
        let change = || ChangeMembers::AddVoterIds(BTreeSet::from([member.0]));
        self.retry_until(deadline, || self.0.raft.change_membership(change(), true)).await.map(drop)
    }

    /// Removes a member from the group. A leader that is removed remains the leader briefly and
    /// then transfers leadership.
    pub async fn remove(&self, member: MemberId, deadline: Instant) -> Result<(), MembershipError> {
        let status = self.status();
        let Some(known) = status.members.iter().find(|known| known.id == member) else {
            return Err(MembershipError::NoSuchMember(member));
        };
        let voters = status.members.iter().filter(|known| known.voter).count();
        if known.voter && voters == 1 {
            return Err(MembershipError::LastVoter(member));
        }
        let only = BTreeSet::from([member.0]);
        let change = || match known.voter {
            true => ChangeMembers::RemoveVoters(only.clone()),
            false => ChangeMembers::RemoveNodes(only.clone()),
        };
        self.retry_until(deadline, || self.0.raft.change_membership(change(), false))
            .await
            .map(drop)
    }

    /// Transfers leadership to a voter and waits until that voter is the leader.
    pub fn transfer_leadership(
        &self,
        to: MemberId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move {
            let status = self.status();
            if status.leader != Some(self.me()) {
                return Err(
                    ProposeError::NotLeader(self.leader().map(|(_, endpoint)| endpoint)).into()
                );
            }
            if !status.members.iter().any(|known| known.id == to && known.voter) {
                return Err(MembershipError::NoSuchMember(to));
            }
            if to == self.me() {
                return Ok(());
            }
            let is_other =
                |status: &GroupStatus| status.leader.is_some_and(|leader| leader != status.me);
            let _handing_over = TransferGuard::begin(self);
            loop {
                let asked = self.0.raft.trigger().transfer_leader(to.0).await;
                asked.map_err(|fatal| ProposeError::Stopped(fatal.to_string()))?;
                // A member that has not synced the last entries declines the request, so repeat it.
                let ask_again =
                    deadline.min(Instant::now() + self.0.config.timings.election.start / 2);
                match self.await_status(ask_again, is_other).await {
                    Err(MembershipError::Propose(ProposeError::TooLate))
                        if Instant::now() < deadline => {}
                    Err(error) => return Err(error),
                    Ok(()) => break,
                }
            }
            match self.leader() {
                Some((leader, other)) if leader != to => {
                    Err(ProposeError::NotLeader(Some(other)).into())
                }
                _ => Ok(()),
            }
        })
    }

    /// Returns the best candidate for a leadership transfer: the responsive voter with the most
    /// complete log. Returns `None` if this member is not the leader or no other voter responds.
    pub fn successor(&self) -> Option<MemberId> {
        let status = self.status();
        if status.leader != Some(status.me) {
            return None;
        }
        let timeout = self.0.config.timings.election.start;
        let answers = |member: &&MemberStatus| {
            member.id != status.me
                && self.0.network.last_answer(member.id).is_some_and(|at| at.elapsed() < timeout)
        };
        let ready = status.members.iter().filter(|member| member.voter).filter(answers);
        ready.max_by_key(|member| member.matched).map(|member| member.id)
    }

    /// If this member is the leader and another member can take over, transfers leadership and
    /// returns the new leader. A member does this before it stops, so that the group does not have
    /// to wait for an election timeout.
    pub fn hand_over(
        &self,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Option<MemberId>, MembershipError>> {
        Box::pin(async move {
            let Some(to) = self.successor() else { return Ok(None) };
            self.transfer_leadership(to, deadline).await.map(|()| Some(to))
        })
    }

    async fn await_caught_up(
        &self,
        member: MemberId,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        let status = self.status();
        if status.leader != Some(self.me()) {
            return Err(ProposeError::NotLeader(self.leader().map(|(_, endpoint)| endpoint)).into());
        }
        if !status.members.iter().any(|known| known.id == member) {
            return Err(MembershipError::NoSuchMember(member));
        }
        let caught_up = |status: &GroupStatus| {
            let matched = status
                .members
                .iter()
                .find(|known| known.id == member)
                .and_then(|known| known.matched);
            matched.is_some_and(|matched| matched.0 + CAUGHT_UP >= status.last_log.0)
        };
        self.await_status(deadline, caught_up).await
    }

    async fn await_status(
        &self,
        deadline: Instant,
        reached: impl Fn(&GroupStatus) -> bool,
    ) -> Result<(), MembershipError> {
        let mut metrics = self.0.raft.metrics();
        let until = tokio::time::Instant::from_std(deadline);
        loop {
            drop(metrics.borrow_and_update());
            if reached(&self.status()) {
                return Ok(());
            }
            match timeout_at(until, metrics.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return Err(ProposeError::Stopped("shut down".to_owned()).into()),
                Err(_) => return Err(ProposeError::TooLate.into()),
            }
        }
    }

    /// Writes an entry without a command, for example a membership change. Retries while an
    /// election is running or a new leader has not committed its first entry.
    async fn retry_until<F>(
        &self,
        deadline: Instant,
        write: impl Fn() -> F,
    ) -> Result<ClientWriteResponse<TypeConfig>, MembershipError>
    where
        F: Future<Output = Written>,
    {
        let until = tokio::time::Instant::from_std(deadline);
        let leader_deadline = self.leader_deadline(deadline);
        loop {
            let error = match timeout_at(until, write()).await {
                Ok(Ok(written)) => return Ok(written),
                Ok(Err(error)) => error,
                Err(_) => {
                    return Err(
                        ProposeError::Unknown("no response by the deadline".to_owned()).into()
                    );
                }
            };
            let again = match error {
                RaftError::APIError(ClientWriteError::ChangeMembershipError(refused)) => {
                    match refused {
                        ChangeMembershipError::InProgress(_) => return Err(MembershipError::Busy),
                        ChangeMembershipError::UncommittedLeaderLog(_) => {
                            Instant::now() < leader_deadline
                        }
                        other => return Err(MembershipError::Refused(other.to_string())),
                    }
                }
                other => match self.refusal(other, Instant::now() < leader_deadline) {
                    Refusal::Retry => true,
                    Refusal::Final(error) => return Err(error.into()),
                },
            };
            if !again {
                return Err(MembershipError::Busy);
            }
            tokio::time::sleep(pause().max(Duration::from_millis(5))).await;
        }
    }
}
