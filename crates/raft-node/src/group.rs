//! The local member of a Raft group: proposals, reads and status.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{
    ClientWriteError, ForwardReason, ForwardToLeader, InitializeError, RaftError,
};
use openraft::metrics::RaftServerMetrics;
use runtime::{Entropy, Shutdown, SystemEntropy};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout_at;
use types::{Endpoint, GroupId, LogIndex, MemberId, RaftRole, RequestId};

use self::reads::{ReadRefused, Reader};
use crate::opaque::Opaque;
use crate::raft::{LeaderContact, MachineAdapter, Network, Node, Payload, Raft, TypeConfig};
use crate::wal::{StoredVote, Wal};
use crate::{BootstrapError, GroupStatus, HostConfig, Leadership, MemberStatus, ProposeError};

mod checks;
mod compaction;
mod membership;
mod reads;
mod succession;
mod timers;

pub(crate) type Failure = watch::Sender<Option<String>>;

/// A command's log position and the result of applying it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposed {
    pub index: LogIndex,
    pub answer: Bytes,
}

/// Dependencies for constructing a group member.
pub(crate) struct Parts {
    pub(crate) raft: Raft,
    pub(crate) adapter: MachineAdapter,
    pub(crate) wal: Wal,
    pub(crate) network: Network,
    pub(crate) contact: Arc<LeaderContact>,
}

/// Handle to this process's member of a group.
#[derive(Clone)]
pub struct Group(Opaque<Inner>);

struct Inner {
    id: GroupId,
    me: u64,
    raft: Raft,
    adapter: MachineAdapter,
    wal: Wal,
    network: Network,
    contact: Arc<LeaderContact>,
    config: HostConfig,
    /// Reads waiting for the next round of [`reads`]. The channel can be unbounded, because the
    /// number of calls in flight is limited elsewhere.
    readers: mpsc::UnboundedSender<Reader>,
    /// Counts linearizable reads.
    reads: metrics::Counter,
    leadership: watch::Receiver<Leadership>,
    /// Term in which [`reads`] last confirmed leadership, or zero if it has not done so since
    /// startup.
    confirmed_term: AtomicU64,
    /// Index of the last flushed entry.
    durable: AtomicU64,
    /// Limits the total size of the commands in flight, in units of [`PROPOSAL_UNIT`].
    proposals: Semaphore,
    compacting: tokio::sync::Mutex<()>,
    checking: tokio::sync::Mutex<()>,
    failure: Failure,
    stopped: AtomicBool,
    /// Number of leadership transfers in progress. During a transfer, the Raft core drops commands.
    handing_over: AtomicUsize,
    tasks: Shutdown,
}

impl fmt::Debug for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group")
            .field("id", &self.0.id)
            .field("me", &self.0.me)
            .finish_non_exhaustive()
    }
}

/// Commands count towards [`HostConfig::proposal_bytes`] in units of this many bytes. Sizes are
/// rounded up, because even the smallest command needs about this much memory for its task,
/// channels and queue entries.
const PROPOSAL_UNIT: usize = 4096;

/// Maximum time that a follower may lag behind the leader before this is reported as a problem. A
/// snapshot transfer that takes longer is reported too.
const MAX_LAG: Duration = Duration::from_secs(5);

/// How to proceed after a failed write or read.
enum Refusal {
    /// Not applied, but worth retrying soon: the leader has not yet heard from a quorum, or an
    /// election is in progress.
    Retry,
    Final(ProposeError),
}

fn pause() -> Duration {
    Duration::from_millis(5 + SystemEntropy.u64() % 15)
}

impl Group {
    pub(crate) fn start(id: GroupId, parts: Parts, config: HostConfig, failure: Failure) -> Self {
        let Parts { raft, adapter, wal, network, contact } = parts;
        let (readers, waiting) = mpsc::unbounded_channel();
        let (publisher, leadership) = watch::channel(Leadership::default());
        let me = *raft.node_id();
        let durable = AtomicU64::new(adapter.flushed().index().0);
        let proposals = Semaphore::new((config.proposal_bytes / PROPOSAL_UNIT).max(1));
        let group = Self(Opaque::new(Inner {
            id,
            me,
            raft,
            adapter,
            wal,
            network,
            contact,
            config,
            readers,
            reads: metrics::counter!("raft_reads"),
            leadership,
            confirmed_term: AtomicU64::new(0),
            durable,
            proposals,
            compacting: tokio::sync::Mutex::default(),
            checking: tokio::sync::Mutex::default(),
            failure,
            stopped: AtomicBool::new(false),
            handing_over: AtomicUsize::new(0),
            tasks: Shutdown::default(),
        }));
        group.0.tasks.spawn_until(watch_leadership(group.clone(), publisher));
        group.0.tasks.spawn_until(compaction::write_behind(group.clone()));
        group.0.tasks.spawn_until(checks::check_received(group.clone()));
        group.0.tasks.spawn_until(reads::serve(group.clone(), waiting));
        group.0.tasks.spawn_until(succession::watch_leader(group.clone()));
        group.0.tasks.spawn_until(timers::run(group.clone()));
        group
    }

    /// In a single-member group, starts an election immediately instead of waiting for the election
    /// timeout.
    pub(crate) async fn elect_if_single(&self) {
        if self.is_alone()
            && let Err(error) = self.0.raft.trigger().elect(false).await
        {
            tracing::warn!(group = %self.0.id, %error, "cannot start an election");
        }
    }

    /// Whether this member alone forms a quorum.
    fn is_alone(&self) -> bool {
        let metrics = self.0.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.voter_ids().eq([self.0.me])
    }

    pub fn id(&self) -> GroupId {
        self.0.id
    }

    pub fn me(&self) -> MemberId {
        MemberId(self.0.me)
    }

    /// Creates a new group with these members. Must be called exactly once, on exactly one member,
    /// before any member has state.
    pub fn bootstrap(
        &self,
        members: BTreeMap<MemberId, Endpoint>,
    ) -> BoxFuture<'_, Result<(), BootstrapError>> {
        Box::pin(async move {
            let members: BTreeMap<u64, Node> =
                members.into_iter().map(|(id, endpoint)| (id.0, Node(endpoint))).collect();
            match self.0.raft.initialize(members).await {
                Ok(()) => Ok(()),
                Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                    Err(BootstrapError::AlreadyInitialized)
                }
                Err(RaftError::APIError(InitializeError::NotInMembers(_))) => {
                    Err(BootstrapError::NotAMember)
                }
                Err(RaftError::Fatal(why)) => Err(BootstrapError::Stopped(why.to_string())),
            }
        })
    }

    /// Whether the group has members, or this member has voted.
    pub fn is_initialized(&self) -> bool {
        self.0.wal.is_initialized(self.0.id)
    }

    /// Replicates a command and returns the result from the state machine. For a repeated request
    /// id, this is the result of the first attempt, as long as the state machine still has it
    /// cached.
    pub fn propose(
        &self,
        request: Option<RequestId>,
        command: Vec<u8>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>> {
        Box::pin(async move {
            let payload = self.payload(request, command)?;
            let until = tokio::time::Instant::from_std(deadline);
            let Ok(permit) =
                timeout_at(until, self.0.proposals.acquire_many(self.proposal_units(&payload)))
                    .await
            else {
                return Err(ProposeError::Busy);
            };
            let _permit = permit.map_err(|_| ProposeError::Stopped("shut down".to_owned()))?;
            let leader_deadline = self.leader_deadline(deadline);
            loop {
                if Instant::now() >= deadline {
                    return Err(ProposeError::TooLate);
                }
                let written = match timeout_at(until, self.0.raft.client_write(payload.clone()))
                    .await
                {
                    Ok(Ok(written)) => written,
                    Ok(Err(error)) => match self.refusal(error, Instant::now() < leader_deadline) {
                        Refusal::Retry => {
                            tokio::time::sleep(pause()).await;
                            continue;
                        }
                        Refusal::Final(error) => return Err(error),
                    },
                    Err(_) => {
                        return Err(ProposeError::Unknown(
                            "no response by the deadline".to_owned(),
                        ));
                    }
                };
                return Ok(Proposed {
                    index: LogIndex(written.log_id.index),
                    answer: written.data.0,
                });
            }
        })
    }

    /// Appends a command to the log without waiting for it to be committed. Later proposals by this
    /// member follow it in the log. If this member loses leadership before the command is
    /// committed, the command can be lost. Commands that this member proposes after regaining
    /// leadership are still applied. If a command depends on earlier ones, its `apply` must
    /// therefore check that they have been applied.
    pub fn propose_unawaited(&self, command: Vec<u8>) -> Result<(), ProposeError> {
        let payload = self.payload(None, command)?;
        let leader =
            self.0.raft.as_leader().map_err(|forward| {
                ProposeError::NotLeader(forward.leader_node.map(|node| node.0))
            })?;
        // Raft silently drops the command during a leadership transfer, and when the leader has not
        // heard from a majority for some time. Return an error in both cases. This check uses a
        // shorter timeout than Raft does, to allow for the delay before Raft handles the command.
        let leader = leader.leader_id();
        let vote = StoredVote { term: leader.term, leader: leader.node_id, committed: true };
        let max = self.0.config.timings.election.start;
        let is_handing_over = self.0.handing_over.load(Ordering::Acquire) > 0;
        if is_handing_over || self.followed_since(vote).is_none_or(|since| since.elapsed() >= max) {
            return Err(ProposeError::NotLeader(None));
        }
        match self.0.raft.client_write_ff(payload, None).now_or_never() {
            Some(Ok(())) => Ok(()),
            Some(Err(fatal)) => Err(ProposeError::Stopped(fatal.to_string())),
            // The queue was full at the first poll, so nothing has been sent.
            None => Err(ProposeError::Busy),
        }
    }

    fn payload(
        &self,
        request: Option<RequestId>,
        command: Vec<u8>,
    ) -> Result<Payload, ProposeError> {
        if self.0.stopped.load(Ordering::Relaxed) {
            return Err(ProposeError::Stopped("shut down".to_owned()));
        }
        let max = self.0.config.wal.max_command_bytes;
        if command.len() > max {
            return Err(ProposeError::TooLarge { bytes: command.len(), max });
        }
        Ok(Payload::new(request, &command))
    }

    fn proposal_units(&self, payload: &Payload) -> u32 {
        let max = self.0.config.proposal_bytes / PROPOSAL_UNIT;
        let units = payload.stored().len().div_ceil(PROPOSAL_UNIT).clamp(1, max.max(1));
        u32::try_from(units).unwrap_or(u32::MAX)
    }

    /// Returns the deadline for finding a leader: one election timeout from now, capped at
    /// `deadline`. Once it passes, the caller should try another member, which may know the leader.
    fn leader_deadline(&self, deadline: Instant) -> Instant {
        deadline.min(Instant::now() + self.0.config.timings.election.end)
    }

    fn refusal(
        &self,
        error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>,
        may_wait: bool,
    ) -> Refusal {
        Refusal::Final(match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
                return self.forwarded(&forward, may_wait);
            }
            RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => {
                ProposeError::Unknown("leadership was lost".to_owned())
            }
            // Only membership changes return these errors. Nothing has been written.
            RaftError::APIError(
                error @ (ClientWriteError::ChangeMembershipError(_)
                | ClientWriteError::PreconditionFailed(_)),
            ) => ProposeError::Stopped(error.to_string()),
            RaftError::Fatal(why) => ProposeError::Unknown(why.to_string()),
        })
    }

    fn forwarded(&self, forward: &ForwardToLeader<TypeConfig>, may_wait: bool) -> Refusal {
        let other = forward
            .leader_id
            .filter(|leader| *leader != self.0.me)
            .and(forward.leader_node.clone())
            .map(|node| node.0);
        let soon = forward.reason == ForwardReason::LeaseExpired || other.is_none();
        if soon && may_wait && self.is_initialized() {
            return Refusal::Retry;
        }
        Refusal::Final(ProposeError::NotLeader(other))
    }

    /// Makes reads linearizable: waits until the local state machine includes everything that was
    /// acknowledged before the call. Only the leader can confirm this. It asks the other members
    /// whether they still follow it, and one round of requests serves all waiting reads.
    pub async fn read_barrier(&self, deadline: Instant) -> Result<(), ProposeError> {
        if self.can_read_alone() {
            self.0.reads.increment(1);
            return Ok(());
        }
        self.confirm_leadership(deadline).await
    }

    fn confirm_leadership(&self, deadline: Instant) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let until = tokio::time::Instant::from_std(deadline);
            let leader_deadline = self.leader_deadline(deadline);
            let stopped = || ProposeError::Stopped("shut down".to_owned());
            loop {
                let (reader, outcome) = oneshot::channel();
                self.0.readers.send(reader).map_err(|_| stopped())?;
                let refused = match timeout_at(until, outcome).await {
                    Ok(Ok(Ok(()))) => return Ok(()),
                    Ok(Ok(Err(refused))) => refused,
                    Ok(Err(_)) => return Err(stopped()),
                    Err(_) => return Err(ProposeError::TooLate),
                };
                match refused {
                    ReadRefused::NotLeading(forward) => {
                        if let Refusal::Final(error) =
                            self.forwarded(&forward, Instant::now() < leader_deadline)
                        {
                            return Err(error);
                        }
                    }
                    ReadRefused::NotConfirmed if Instant::now() >= leader_deadline => {
                        return Err(ProposeError::NotLeader(None));
                    }
                    ReadRefused::NotConfirmed => {}
                    ReadRefused::Stopped(why) => return Err(ProposeError::Stopped(why)),
                }
                tokio::time::sleep(pause()).await;
            }
        })
    }

    /// Returns the most recent time at which a majority is known to have recognized the leader
    /// elected by `vote`.
    fn followed_since(&self, vote: StoredVote) -> Option<Instant> {
        let metrics = self.0.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        self.0.network.followed_since(
            vote,
            self.0.me,
            metrics.membership_config.membership().get_joint_config(),
        )
    }

    /// Returns the sets of voters (two during a membership change), and the endpoints of the other
    /// voters.
    fn voters(&self) -> (Vec<BTreeSet<u64>>, Vec<(u64, Endpoint)>) {
        let metrics = self.0.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        let others = members.voter_ids().filter(|id| *id != self.0.me);
        let others = others.filter_map(|id| Some((id, members.get_node(&id)?.0.clone())));
        (members.get_joint_config().clone(), others.collect())
    }

    /// Whether no other member can become the leader.
    pub fn is_only_voter(&self) -> bool {
        self.0.adapter.is_only_voter(self.0.me)
    }

    pub fn is_leader(&self) -> bool {
        self.0.raft.is_leader()
    }

    pub fn leader(&self) -> Option<(MemberId, Endpoint)> {
        leader_of(&self.0.raft.server_metrics().borrow_watched())
    }

    /// Returns why the Raft core has stopped, if it has.
    fn core_fault(&self) -> Option<String> {
        self.0.raft.metrics().borrow_watched().running_state.as_ref().err().map(ToString::to_string)
    }

    /// Subscribes to leadership changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.0.leadership.clone()
    }

    pub fn status(&self) -> GroupStatus {
        let metrics = self.0.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        let voters: Vec<u64> = members.voter_ids().collect();
        let matched = |id: &u64| {
            let replication = metrics.replication.as_ref()?;
            replication.get(id)?.as_ref().map(|at| LogIndex(at.index))
        };
        let member = |(id, node): (&u64, &Node)| MemberStatus {
            id: MemberId(*id),
            endpoint: node.0.clone(),
            voter: voters.contains(id),
            matched: matched(id),
        };
        let index = |at: Option<&_>| {
            LogIndex(at.map_or(0, |at: &openraft::alias::LogIdOf<TypeConfig>| at.index))
        };
        GroupStatus {
            me: MemberId(self.0.me),
            role: role(metrics.state),
            term: metrics.current_term,
            leader: metrics.current_leader.map(MemberId),
            members: members.nodes().map(member).collect(),
            changing: metrics.membership_config != metrics.committed_membership_config,
            last_log: LogIndex(metrics.last_log_index.unwrap_or(0)),
            committed: index(metrics.local_committed.as_ref()),
            applied: index(metrics.last_applied.as_ref()),
            durable: LogIndex(self.0.durable.load(Ordering::Relaxed)),
            purged: index(metrics.purged.as_ref()),
            snapshot: index(metrics.snapshot.as_ref()),
            problem: self.problem(metrics.state).or_else(|| self.0.adapter.machine().violations()),
        }
    }

    /// Whether this member has caught up with its leader's committed entries within the last few
    /// seconds. Always true on the leader.
    pub fn is_caught_up(&self) -> bool {
        self.problem(self.0.raft.server_metrics().borrow_watched().state).is_none()
    }

    fn problem(&self, state: ServerState) -> Option<String> {
        if state == ServerState::Leader {
            return None;
        }
        if self.0.contact.missing().is_some() {
            return Some(
                "its disk has lost log entries that were synced; the leader is sending them again"
                    .to_owned(),
            );
        }
        match self.0.contact.last_caught_up().map(|at| at.elapsed()) {
            Some(since) if since < MAX_LAG => None,
            Some(since) => {
                Some(format!("it has not caught up with the leader for {} s", since.as_secs()))
            }
            None => Some("it has not caught up with the leader since it started".to_owned()),
        }
    }

    /// Stops this member and flushes its state machine. The other members continue without it.
    pub async fn shutdown(&self) {
        if self.0.stopped.swap(true, Ordering::Relaxed) {
            return;
        }
        self.0.tasks.start();
        self.0.tasks.drained(Duration::from_secs(10)).await;
        if let Err(error) = self.0.raft.shutdown().await {
            tracing::error!(group = %self.0.id, %error, "cannot stop the Raft core");
        }
        // The flush only speeds up the next startup. Without it, the changes are replayed from the
        // log.
        if let Err(fault) = self.flush().await {
            tracing::error!(
                group = %self.0.id,
                %fault,
                "cannot flush the state machine before stopping"
            );
        }
    }

    fn fail(&self, why: String) {
        tracing::error!(
            group = %self.0.id,
            %why,
            "unrecoverable fault in a Raft group; the process will exit"
        );
        self.0.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            failure.get_or_insert(why);
            first
        });
    }
}

fn role(state: ServerState) -> RaftRole {
    match state {
        ServerState::Leader => RaftRole::Leader,
        ServerState::Follower | ServerState::Shutdown => RaftRole::Follower,
        ServerState::Candidate => RaftRole::Candidate,
        ServerState::Learner => RaftRole::Learner,
    }
}

fn leader_of(metrics: &RaftServerMetrics<TypeConfig>) -> Option<(MemberId, Endpoint)> {
    let leader = metrics.current_leader?;
    let node = metrics.membership_config.membership().get_node(&leader)?;
    Some((MemberId(leader), node.0.clone()))
}

/// Publishes leadership changes until the Raft core stops.
async fn watch_leadership(group: Group, publisher: watch::Sender<Leadership>) {
    // These metrics change only when a member's role changes. The full metrics change with every
    // entry.
    let mut metrics = group.0.raft.server_metrics();
    loop {
        let leadership = {
            let seen = metrics.borrow_and_update();
            Leadership {
                leader: leader_of(&seen),
                is_me: seen.state == ServerState::Leader,
                term: seen.vote.leader_id.term,
            }
        };
        publisher.send_if_modified(|known| {
            let changed = *known != leadership;
            *known = leadership;
            changed
        });
        if metrics.changed().await.is_err() {
            let why = group.core_fault().unwrap_or_else(|| "the Raft core has stopped".to_owned());
            return group.fail(why);
        }
    }
}
