//! Sends messages to other members.
//!
//! Every failed call is reported to openraft as "unreachable", regardless of the cause. openraft
//! then backs off instead of retrying immediately.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use minicbor::{Decode, Encode};
use openraft::alias::SnapshotOf;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult,
    TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use rpc::{CallContext, CallFault, MethodId, NotApplied, Reply};
use runtime::{Entropy, SystemEntropy};
use types::{Endpoint, GroupId, MemberId, RequestId};

use super::codec::encode_entry;
use super::machine::{SnapshotData, to_io};
use super::service::SERVICE_ID;
use super::types::{
    Node, RaftVote, TypeConfig, from_position, from_vote, to_position, to_progress, to_vote,
};
use super::wire::{
    self, Address, Appended, Ballot, SnapshotState, StreamPosition, Transfer, Transferred, Voted,
};
use crate::wal::StoredVote;
use crate::{LogPosition, RaftTransport, SnapshotSource};

#[derive(Clone)]
pub(crate) struct Network {
    group: GroupId,
    transport: Arc<dyn RaftTransport>,
    /// Timeout for appends that carry entries, which may have to wait for a slow disk. Heartbeats
    /// have a shorter timeout.
    append_timeout: Duration,
    /// Whether this member uses lease reads when it is the leader. The setting is sent to its
    /// followers.
    lease_reads: bool,
    calls: Arc<AtomicU64>,
    answered: Arc<Mutex<Answered>>,
}

/// Each follower's latest append response, scoped to one leader and term.
#[derive(Default)]
struct Answered {
    vote: Option<StoredVote>,
    members: HashMap<u64, MemberAnswers>,
}

#[derive(Clone, Copy)]
struct MemberAnswers {
    /// Time at which the latest acknowledged append was sent.
    ///
    /// openraft's own record of this time is not reliable: if two appends end with the same entry,
    /// the response to the first one counts for both.
    sent: Instant,
    /// Last entry that the member has acknowledged. openraft forgets this position as soon as it
    /// learns that the member has lost the entry.
    acknowledged: Option<LogPosition>,
}

impl Answered {
    fn note(&mut self, vote: StoredVote, member: u64, answer: MemberAnswers) {
        match self.vote {
            // Ignore a late response from an earlier term.
            Some(known) if known.term > vote.term => return,
            Some(known) if known == vote => {}
            _ => *self = Self { vote: Some(vote), members: HashMap::new() },
        }
        let known = self.members.entry(member).or_insert(answer);
        known.sent = known.sent.max(answer.sent);
        known.acknowledged = known.acknowledged.max(answer.acknowledged);
    }

    fn member(&self, vote: StoredVote, member: u64) -> Option<MemberAnswers> {
        self.members.get(&member).filter(|_| self.vote == Some(vote)).copied()
    }
}

impl Network {
    pub(crate) fn new(
        group: GroupId,
        transport: Arc<dyn RaftTransport>,
        append_timeout: Duration,
        lease_reads: bool,
    ) -> Self {
        Self {
            group,
            transport,
            append_timeout,
            lease_reads,
            calls: Arc::default(),
            answered: Arc::default(),
        }
    }

    fn to(&self, member: u64, endpoint: &Endpoint, purpose: Purpose) -> Connection {
        let to = Address { group: self.group, member };
        Connection { to, endpoint: endpoint.clone(), network: self.clone(), purpose }
    }

    /// Returns the most recent time at which a majority is known to have recognized the leader
    /// elected by `vote`. Each member of that majority has responded to a message sent at or after
    /// that time.
    pub(crate) fn followed_since(
        &self,
        vote: StoredVote,
        me: u64,
        voters: &[BTreeSet<u64>],
    ) -> Option<Instant> {
        let now = Instant::now();
        let answered = self.answered.lock();
        let sent = |member: &u64| match *member == me {
            true => Some(now),
            false => answered.member(vote, *member).map(|answer| answer.sent),
        };
        let of_majority = |set: &BTreeSet<u64>| {
            let mut times: Vec<Option<Instant>> = set.iter().map(sent).collect();
            times.sort_unstable_by(|a, b| b.cmp(a));
            times.get(set.len() / 2).copied().flatten()
        };
        voters.iter().map(of_majority).min().flatten()
    }

    /// Returns the send time of the latest append that `member` answered.
    pub(crate) fn last_answer(&self, member: MemberId) -> Option<Instant> {
        self.answered.lock().members.get(&member.0).map(|answer| answer.sent)
    }

    /// Whether a member still follows the leader elected by `vote`, which means that it has not
    /// voted for another member since.
    pub(crate) async fn accepts(
        &self,
        member: u64,
        endpoint: &Endpoint,
        vote: StoredVote,
        within: Duration,
    ) -> bool {
        let connection = self.to(member, endpoint, Purpose::Heartbeat);
        match connection.current_vote(within).await {
            Ok(held) => from_vote(held) <= from_vote(vote),
            // Members running older releases do not support this call. Send a heartbeat instead:
            // the response contains the same information, but the member has to sync its log.
            Err(why) if why.is_final => {
                let heartbeat = AppendEntriesRequest {
                    vote: from_vote(vote),
                    prev_log_id: None,
                    entries: Vec::new(),
                    leader_commit: None,
                };
                matches!(
                    connection.append(&heartbeat, None, within).await,
                    Ok(AppendEntriesResponse::Success)
                )
            }
            Err(_) => false,
        }
    }

    /// Returns the vote of another member, or `None` if it does not respond.
    pub(crate) async fn current_vote(
        &self,
        member: MemberId,
        endpoint: &Endpoint,
        within: Duration,
    ) -> Option<StoredVote> {
        self.to(member.0, endpoint, Purpose::Heartbeat).current_vote(within).await.ok()
    }

    /// Resolves when the connection to a member's process has ended or cannot be established.
    pub(crate) async fn disconnected(&self, endpoint: &Endpoint) {
        self.transport.disconnected(endpoint).await;
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Node) -> Connection {
        self.to(target, &node.0, Purpose::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Node) -> Connection {
        self.to(target, &node.0, Purpose::Heartbeat)
    }
}

pub(crate) struct Connection {
    to: Address,
    endpoint: Endpoint,
    network: Network,
    purpose: Purpose,
}

/// Type of append traffic on a connection.
#[derive(Debug, Clone, Copy)]
enum Purpose {
    /// Log entries, in order. They may have to wait for a slow disk.
    Replication,
    /// Heartbeats, which are independent and useless when late. openraft sends each one as a
    /// separate stream, which must not be mistaken for a new stream of entries.
    Heartbeat,
}

/// Error for a message that received no valid response.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub(crate) struct Unanswered {
    why: String,
    /// Whether the failure is permanent: the peer will reject every retry of this message.
    is_final: bool,
}

type Appends = Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// Maximum number of appends in flight to one member. This is enough to keep the member busy for a
/// network round trip and one sync, but does not overload a member that has just come back after an
/// outage.
const PIPELINE: usize = 8;

/// Timeout for installing a snapshot. It is long, because the receiver commits a large database and
/// renames two files, and a retry would start again from the beginning.
const INSTALL: Duration = Duration::from_secs(600);
/// Maximum number of attempts to send a snapshot frame before the transfer fails.
const FRAME_TRIES: u32 = 10;
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);

impl Connection {
    async fn call<Q, A>(&self, method: u8, within: Duration, question: &Q) -> Result<A, Unanswered>
    where
        Q: Encode<()>,
        A: for<'b> Decode<'b, ()>,
    {
        self.send(method, within, Bytes::from(tables::encode(question))).await
    }

    async fn send<A>(&self, method: u8, within: Duration, body: Bytes) -> Result<A, Unanswered>
    where
        A: for<'b> Decode<'b, ()>,
    {
        let number = self.network.calls.fetch_add(1, Ordering::Relaxed);
        let cx = CallContext::local(RequestId::from_u128(u128::from(number)), within);
        let method = MethodId { service: SERVICE_ID, method };
        let to = (MemberId(self.to.member), &self.endpoint);
        let unanswered = |why: &dyn fmt::Display| Unanswered {
            why: format!("{}: {why}", self.endpoint),
            is_final: false,
        };
        let call = self.network.transport.call(to, method, cx, body);
        let answer = match tokio::time::timeout(within, call).await {
            Ok(Ok(Reply::Done(answer))) => answer,
            Ok(Ok(Reply::Rejected(_))) => return Err(unanswered(&"the peer rejected the message")),
            Ok(Err(CallFault::NotApplied(why @ NotApplied::Refused(_)))) => {
                return Err(Unanswered { is_final: true, ..unanswered(&why) });
            }
            Ok(Err(CallFault::NotApplied(why))) => return Err(unanswered(&why)),
            Ok(Err(CallFault::Unknown(why))) => return Err(unanswered(&why)),
            Err(_) => return Err(unanswered(&format!("no response within {within:?}"))),
        };
        minicbor::decode(&answer)
            .map_err(|error| unanswered(&format!("cannot decode its response: {error}")))
    }

    async fn current_vote(&self, within: Duration) -> Result<StoredVote, Unanswered> {
        let held: wire::CurrentVote =
            self.call(wire::GET_VOTE, within, &wire::GetVote { to: self.to }).await?;
        Ok(held.vote)
    }

    async fn append(
        &self,
        rpc: &AppendEntriesRequest<TypeConfig>,
        position: Option<StreamPosition>,
        within: Duration,
    ) -> Result<AppendEntriesResponse<TypeConfig>, Unanswered> {
        let entries: Vec<_> = rpc.entries.iter().map(encode_entry).collect();
        let vote = to_vote(&rpc.vote);
        let append = wire::Append {
            to: self.to,
            vote,
            previous: rpc.prev_log_id.as_ref().map(to_position),
            committed: rpc.leader_commit.as_ref().map(to_position),
            entries: &wire::pack(&entries),
            position,
            reads_by_lease: Some(self.network.lease_reads),
            acknowledged: self
                .network
                .answered
                .lock()
                .member(vote, self.to.member)
                .and_then(|answer| answer.acknowledged),
        };
        let sent = Instant::now();
        let appended = self.call(wire::APPEND, within, &append).await?;
        let acknowledged = match appended {
            Appended::Success => entries.last().map(|(at, _)| *at).or(append.previous),
            Appended::Partial(upto) => upto,
            Appended::Conflict | Appended::HigherVote(_) => None,
        };
        if !matches!(appended, Appended::HigherVote(_)) {
            self.network.answered.lock().note(
                vote,
                self.to.member,
                MemberAnswers { sent, acknowledged },
            );
        }
        Ok(match appended {
            Appended::Success => AppendEntriesResponse::Success,
            Appended::Partial(upto) => {
                AppendEntriesResponse::PartialSuccess(upto.map(from_position))
            }
            Appended::Conflict => AppendEntriesResponse::Conflict,
            Appended::HigherVote(vote) => AppendEntriesResponse::HigherVote(from_vote(vote)),
        })
    }

    async fn ballot(
        &self,
        method: u8,
        rpc: &VoteRequest<TypeConfig>,
        within: Duration,
    ) -> Result<VoteResponse<TypeConfig>, Unanswered> {
        let ballot = Ballot {
            to: self.to,
            vote: to_vote(&rpc.vote),
            last: rpc.last_log_id.as_ref().map(to_position),
            transfer: rpc.leadership_transfer,
        };
        let Voted { vote, granted, last } = self.call(method, within, &ballot).await?;
        Ok(VoteResponse::new(from_vote(vote), last.map(from_position), granted))
    }

    async fn send_snapshot(
        &self,
        vote: RaftVote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    ) -> Result<RaftVote, StreamingError<TypeConfig>> {
        let SnapshotData::Source(source) = snapshot.snapshot else {
            return Err(unreachable("there are no rows to send").into());
        };
        let transfer = SystemEntropy.u64();
        let progress = to_progress(&snapshot.meta);
        let begin = wire::SnapshotBegin { to: self.to, vote: to_vote(&vote), transfer, progress };
        let state = self
            .retry_until(wire::SNAPSHOT_BEGIN, Bytes::from(tables::encode(&begin)))
            .await
            .map_err(unreachable)?;
        if from_vote(state.vote) > vote {
            return Ok(from_vote(state.vote));
        }
        let (mut frames, mut total, mut source) = (0, 0, source);
        loop {
            let (back, frame) = read_frame(source).await?;
            source = back;
            let Some(frame) = frame else { break };
            let crc32c = crc32c::crc32c(&frame);
            total = crc32c::crc32c_append(total, &crc32c.to_le_bytes());
            let message = wire::SnapshotFrame {
                to: self.to,
                transfer,
                number: frames,
                crc32c,
                frame: &frame,
            };
            let body = Bytes::from(tables::encode(&message));
            let state = self.retry_until(wire::SNAPSHOT_FRAME, body).await.map_err(unreachable)?;
            if from_vote(state.vote) > vote {
                return Ok(from_vote(state.vote));
            }
            frames += 1;
        }
        let finish = wire::SnapshotFinish { to: self.to, transfer, frames, crc32c: total };
        let state: SnapshotState =
            self.call(wire::SNAPSHOT_FINISH, INSTALL, &finish).await.map_err(unreachable)?;
        Ok(from_vote(state.vote))
    }

    /// Sends a snapshot frame, trying up to [`FRAME_TRIES`] times. Without retries, a single lost
    /// message would restart the whole transfer.
    async fn retry_until(&self, method: u8, body: Bytes) -> Result<SnapshotState, Unanswered> {
        let mut pause = Duration::from_millis(50);
        let mut tries = 0;
        loop {
            let refused = match self.send(method, FRAME_TIMEOUT, body.clone()).await {
                Ok(state) => return Ok(state),
                Err(why) => why,
            };
            tries += 1;
            // A non-retryable error means that another transfer has replaced this one.
            if tries == FRAME_TRIES || refused.is_final {
                return Err(refused);
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(Duration::from_secs(2));
        }
    }
}

async fn read_frame(
    mut source: Box<dyn SnapshotSource>,
) -> Result<(Box<dyn SnapshotSource>, Option<Bytes>), StreamingError<TypeConfig>> {
    let read = tokio::task::spawn_blocking(move || {
        let frame = source.next_frame();
        (source, frame)
    });
    let (source, frame) = read.await.map_err(|error| unreachable(error.to_string()))?;
    Ok((source, frame.map_err(|fault| unreachable(to_io(fault).to_string()))?))
}

fn unreachable(why: impl ToString) -> Unreachable<TypeConfig> {
    Unreachable::from_string(why)
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        Ok(self.append(&rpc, None, option.soft_ttl()).await.map_err(unreachable)?)
    }

    /// Pipelines appends, so that the follower's disk is not idle while a response is in flight.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appends>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let (stream, within) = match self.purpose {
            Purpose::Replication => {
                (Some(SystemEntropy.u64()), option.soft_ttl().max(self.network.append_timeout))
            }
            Purpose::Heartbeat => (None, option.soft_ttl()),
        };
        let this = &*self;
        let calls = input.enumerate().map(move |(number, rpc)| async move {
            let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
            let position = stream.map(|stream| StreamPosition { stream, number: number as u64 });
            let appended = this.append(&rpc, position, within).await;
            (rpc.prev_log_id, last, appended)
        });
        let answers: BoxStream<'s, _> = Box::pin(calls.buffered(PIPELINE));
        let results = futures_util::stream::unfold(Some(answers), async |answers| {
            let mut answers = answers?;
            let (previous, last, appended) = answers.next().await?;
            let (result, goes_on) = match appended {
                // End the stream after a partial success. The member would refuse the next appends,
                // because the entries before them are missing.
                Ok(AppendEntriesResponse::PartialSuccess(upto)) => (Ok(Ok(upto)), upto == last),
                Ok(appended) => {
                    let result = appended.into_stream_result(previous, last);
                    let taken = result.is_ok();
                    (Ok(result), taken)
                }
                Err(error) => (Err(unreachable(error).into()), false),
            };
            Some((result, goes_on.then_some(answers)))
        });
        let results: BoxStream<'s, _> = Box::pin(results);
        Box::pin(std::future::ready(Ok(results)))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        Ok(self.ballot(wire::VOTE, &rpc, option.soft_ttl()).await.map_err(unreachable)?)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        Ok(self.ballot(wire::PRE_VOTE, &rpc, option.soft_ttl()).await.map_err(unreachable)?)
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => sent.map(SnapshotResponse::new),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let (next, last) = (*rpc.to_node_id(), rpc.last_log_id().map(to_position));
        let transfer = Transfer { to: self.to, from: to_vote(rpc.from_leader()), last, next };
        let transferred =
            self.call(wire::TRANSFER, option.soft_ttl(), &transfer).await.map_err(unreachable)?;
        Ok(match transferred {
            Transferred::Done => Ok(()),
            Transferred::VoteChanged(actual) => Err(TransferLeaderError::VoteChanged {
                expected: *rpc.from_leader(),
                actual: from_vote(actual),
            }),
            Transferred::NotFlushed(actual) => Err(TransferLeaderError::LogNotFlushed {
                expected: rpc.last_log_id().cloned(),
                actual: actual.map(from_position),
            }),
        })
    }
}
