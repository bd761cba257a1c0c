//! Receives messages from other members.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Instant;

use async_trait::async_trait;
use bytes::Bytes;
use minicbor::{Decode, Encode};
use openraft::Snapshot;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderError, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use parking_lot::RwLock;
use rpc::{CallContext, CallFault, NotApplied, PeerRole, Reply, Service};
use tokio::sync::Mutex;
use types::GroupId;

use super::append_order::AppendOrder;
use super::codec::decode_entry;
use super::contact::{AcceptedAppend, Acknowledged, LeaderContact, LogMatch};
use super::machine::{Raft, SnapshotData};
use super::types::{from_position, from_progress, from_vote, to_position, to_vote};
use super::wire::{
    self, Address, Append, Appended, Ballot, SnapshotState, Transfer, Transferred, Voted,
};
use crate::wal::Wal;
use crate::{LogPosition, SnapshotSink, StateMachine};

pub(crate) const SERVICE_ID: u8 = 100;

/// Per-group state used by the service.
pub(crate) struct GroupEntry {
    pub(crate) me: u64,
    pub(crate) raft: Raft,
    pub(crate) machine: Arc<dyn StateMachine>,
    /// Incoming snapshot. The lock is held while a frame is stored, so that frames are stored one
    /// at a time.
    pub(crate) incoming: Mutex<Option<Incoming>>,
    append_order: AppendOrder,
    contact: Arc<LeaderContact>,
    wal: Wal,
    /// After a restart, this member withholds its vote until this time. It may have granted its
    /// leader a lease before the restart, and no longer knows when that lease expires.
    silent_until: Instant,
}

pub(crate) struct Incoming {
    transfer: u64,
    vote: wire::SnapshotBegin,
    next: u64,
    crc32c: u32,
    sink: Box<dyn SnapshotSink>,
}

pub(crate) struct RaftService {
    role: PeerRole,
    groups: Arc<RwLock<HashMap<GroupId, Arc<GroupEntry>>>>,
}

fn refused(why: impl Into<String>) -> CallFault {
    CallFault::NotApplied(NotApplied::Refused(why.into()))
}

fn unavailable(why: impl ToString) -> CallFault {
    CallFault::NotApplied(NotApplied::Unavailable(why.to_string()))
}

/// Returns the fault for a message that the member may have processed before it stopped.
fn unknown(why: impl ToString) -> CallFault {
    CallFault::Unknown(why.to_string())
}

fn decode<'b, T: Decode<'b, ()>>(body: &'b [u8]) -> Result<T, CallFault> {
    minicbor::decode(body).map_err(|error| refused(format!("cannot decode the message: {error}")))
}

fn answer(answer: &impl Encode<()>) -> Result<Reply, CallFault> {
    Ok(Reply::Done(Bytes::from(tables::encode(answer))))
}

impl RaftService {
    pub(crate) fn new(
        role: PeerRole,
        groups: Arc<RwLock<HashMap<GroupId, Arc<GroupEntry>>>>,
    ) -> Self {
        Self { role, groups }
    }

    fn addressed(&self, to: Address) -> Result<Arc<GroupEntry>, CallFault> {
        let entry = self.groups.read().get(&to.group).cloned();
        let entry = entry
            .ok_or_else(|| unavailable(format!("{} is not running in this process", to.group)))?;
        if entry.me == to.member {
            Ok(entry)
        } else {
            Err(refused(format!(
                "in {}, this process is member {}, not {}",
                to.group, entry.me, to.member
            )))
        }
    }

    async fn append(&self, cx: &CallContext, body: &Bytes) -> Result<Reply, CallFault> {
        let append: Append<'_> = decode(body)?;
        let entries = wire::unpack(body, append.entries)
            .ok_or_else(|| refused("the entries are truncated"))?;
        // Validate the entry order here: Raft relies on it, and the log would store the entries
        // unchecked.
        if !wire::are_in_order(append.previous, &entries) {
            return Err(refused("the entries are not in order"));
        }
        let entries: Result<Vec<_>, _> =
            entries.into_iter().map(|(at, payload)| decode_entry(at, payload)).collect();
        let entries = entries.map_err(|error| refused(error.to_string()))?;
        let last = entries.last().map(|entry| to_position(&entry.log_id)).or(append.previous);
        // Leaders running earlier releases report the last acknowledged entry only in heartbeats,
        // which do not belong to a stream.
        let in_heartbeat =
            append.previous.filter(|_| append.position.is_none() && entries.is_empty());
        let acknowledged = append.acknowledged.max(in_heartbeat);
        let request = AppendEntriesRequest {
            vote: from_vote(append.vote),
            prev_log_id: append.previous.map(from_position),
            entries,
            leader_commit: append.committed.map(from_position),
        };
        let entry = self.addressed(append.to)?;
        // Determine where the log ends before the append, because the append may restore lost
        // entries. Within one leader's term, a log never gets shorter. If it ends before an
        // acknowledged entry, that entry has therefore been lost.
        let last_here = entry.wal.extent(append.to.group).last;
        let lost = acknowledged.filter(|acknowledged| last_here < Some(*acknowledged));
        let mut appending = pin!(entry.raft.append_entries(request));
        let appended = match append.position {
            None => appending.await,
            Some(position) => {
                let permit = entry.append_order.wait(position, cx.deadline).await?;
                // The first poll enqueues the append in the Raft core, so the next append may then
                // proceed.
                let first = futures_util::poll!(appending.as_mut());
                permit.pass();
                match first {
                    Poll::Ready(appended) => appended,
                    Poll::Pending => appending.await,
                }
            }
        };
        let (appended, log_match) = match appended.map_err(unknown)? {
            AppendEntriesResponse::Success => (Appended::Success, LogMatch::Matches(last)),
            AppendEntriesResponse::PartialSuccess(upto) => {
                let upto = upto.as_ref().map(to_position);
                (Appended::Partial(upto), LogMatch::Matches(upto))
            }
            AppendEntriesResponse::Conflict => (Appended::Conflict, LogMatch::Unknown),
            AppendEntriesResponse::HigherVote(vote) => {
                return answer(&Appended::HigherVote(to_vote(&vote)));
            }
        };
        let reads_by_lease = append.reads_by_lease.unwrap_or(true);
        entry.record_append(
            append.to.group,
            &AcceptedAppend { reads_by_lease, committed: append.committed, log_match, lost },
        );
        answer(&appended)
    }

    async fn ballot(&self, body: &[u8], pre_vote: bool) -> Result<Reply, CallFault> {
        let ballot: Ballot = decode(body)?;
        let entry = self.addressed(ballot.to)?;
        let is_silent = !ballot.transfer && Instant::now() < entry.silent_until;
        if is_silent || entry.contact.missing().is_some() {
            let vote = to_vote(&entry.raft.metrics().borrow_watched().vote);
            return answer(&Voted { vote, granted: false, last: None });
        }
        let request = VoteRequest {
            vote: from_vote(ballot.vote),
            last_log_id: ballot.last.map(from_position),
            leadership_transfer: ballot.transfer,
        };
        let voted = if pre_vote {
            entry.raft.pre_vote(request).await
        } else {
            entry.raft.vote(request).await
        }
        .map_err(unknown)?;
        let VoteResponse { vote, vote_granted, last_log_id } = voted;
        answer(&Voted {
            vote: to_vote(&vote),
            granted: vote_granted,
            last: last_log_id.as_ref().map(to_position),
        })
    }

    async fn transfer(&self, body: &[u8]) -> Result<Reply, CallFault> {
        let Transfer { to, from, last, next } = decode(body)?;
        let entry = self.addressed(to)?;
        let request = TransferLeaderRequest::new(from_vote(from), next, last.map(from_position));
        let transferred = match entry.raft.handle_transfer_leader(request).await.map_err(unknown)? {
            Ok(()) => Transferred::Done,
            Err(TransferLeaderError::VoteChanged { actual, .. }) => {
                Transferred::VoteChanged(to_vote(&actual))
            }
            Err(TransferLeaderError::LogNotFlushed { actual, .. }) => {
                Transferred::NotFlushed(actual.as_ref().map(to_position))
            }
        };
        answer(&transferred)
    }

    async fn snapshot_begin(&self, body: &[u8]) -> Result<Reply, CallFault> {
        let begin: wire::SnapshotBegin = decode(body)?;
        let entry = self.addressed(begin.to)?;
        let mut incoming = entry.incoming.lock().await;
        let state = entry.snapshot_state(0);
        if from_vote(state.vote) > from_vote(begin.vote) {
            // A deposed leader must not interrupt its successor's transfer.
            return answer(&state);
        }
        let already = incoming.as_ref().is_some_and(|incoming| incoming.transfer == begin.transfer);
        if !already {
            // Discard the previous transfer first, so that only one unfinished file uses disk
            // space.
            *incoming = None;
            let machine = Arc::clone(&entry.machine);
            let sink =
                tokio::task::spawn_blocking(move || machine.install()).await.map_err(unknown)?;
            let sink = sink.map_err(unavailable)?;
            *incoming =
                Some(Incoming { transfer: begin.transfer, vote: begin, next: 0, crc32c: 0, sink });
        }
        answer(&entry.snapshot_state(incoming.as_ref().map_or(0, |incoming| incoming.next)))
    }

    async fn snapshot_frame(&self, body: &Bytes) -> Result<Reply, CallFault> {
        let wire::SnapshotFrame { to, transfer, number, crc32c, frame } = decode(body)?;
        let entry = self.addressed(to)?;
        if crc32c::crc32c(frame) != crc32c {
            return Err(refused("the frame does not match its checksum"));
        }
        let mut slot = entry.incoming.lock().await;
        let mut incoming = match slot.take() {
            Some(incoming) if incoming.transfer == transfer => incoming,
            other => {
                *slot = other;
                return Err(refused("unknown snapshot transfer"));
            }
        };
        if number != incoming.next {
            let next = incoming.next;
            *slot = Some(incoming);
            // This frame was already stored, but the response was lost.
            return if number < next {
                answer(&entry.snapshot_state(next))
            } else {
                Err(refused("a frame is missing"))
            };
        }
        let frame = body.slice_ref(frame);
        let taken =
            tokio::task::spawn_blocking(move || incoming.sink.frame(&frame).map(|()| incoming));
        let mut incoming = taken.await.map_err(unknown)?.map_err(unavailable)?;
        incoming.next += 1;
        incoming.crc32c = crc32c::crc32c_append(incoming.crc32c, &crc32c.to_le_bytes());
        let next = incoming.next;
        *slot = Some(incoming);
        answer(&entry.snapshot_state(next))
    }

    async fn snapshot_finish(&self, body: &[u8]) -> Result<Reply, CallFault> {
        let finish: wire::SnapshotFinish = decode(body)?;
        let entry = self.addressed(finish.to)?;
        let incoming = entry.incoming.lock().await.take();
        let Some(incoming) = incoming.filter(|incoming| incoming.transfer == finish.transfer)
        else {
            return Err(refused("unknown snapshot transfer"));
        };
        if (incoming.next, incoming.crc32c) != (finish.frames, finish.crc32c) {
            return Err(refused("the received frames do not match those sent"));
        }
        let wire::SnapshotBegin { vote, progress, .. } = incoming.vote;
        let meta = from_progress(&progress)
            .ok_or_else(|| refused("the snapshot has an invalid member list"))?;
        let snapshot = Snapshot { meta, snapshot: SnapshotData::Received(incoming.sink) };
        let installed =
            entry.raft.install_full_snapshot(from_vote(vote), snapshot).await.map_err(unknown)?;
        answer(&SnapshotState { vote: to_vote(&installed.vote), next: finish.frames })
    }

    async fn current_vote(&self, body: &[u8]) -> Result<Reply, CallFault> {
        let wire::GetVote { to } = decode(body)?;
        let entry = self.addressed(to)?;
        // Ask the core itself, because its published metrics may still show the previous vote.
        let vote = entry
            .raft
            .with_raft_state(|state| to_vote(state.vote_ref()))
            .await
            .map_err(unavailable)?;
        answer(&wire::CurrentVote { vote })
    }
}

impl GroupEntry {
    pub(crate) fn new(
        me: u64,
        raft: Raft,
        machine: Arc<dyn StateMachine>,
        contact: Arc<LeaderContact>,
        wal: Wal,
        silent_until: Instant,
    ) -> Self {
        Self {
            me,
            raft,
            machine,
            incoming: Mutex::new(None),
            append_order: AppendOrder::default(),
            contact,
            wal,
            silent_until,
        }
    }

    fn record_append(&self, group: GroupId, append: &AcceptedAppend) {
        match self.contact.record(Instant::now(), append) {
            Acknowledged::Unchanged => {}
            Acknowledged::Lost(lost @ LogPosition { index, .. }) => {
                self.raft.runtime_config().elect(false);
                // Record the loss in the log, so that this member still refuses to vote after a
                // restart.
                self.wal.save_missing(group, Some(lost));
                tracing::error!(
                    %group,
                    last_acknowledged = index,
                    "the log has lost entries that were synced; check this disk. This member does \
                     not vote until the leader has sent the entries again"
                );
            }
            Acknowledged::Restored => {
                self.wal.save_missing(group, None);
                self.raft.runtime_config().elect(true);
                tracing::info!(
                    %group,
                    "the leader has restored the lost log entries; this member can vote again"
                );
            }
        }
    }

    /// Refuses all appends, including those waiting for their turn.
    pub(crate) fn close(&self) {
        self.append_order.close();
    }

    fn snapshot_state(&self, next: u64) -> SnapshotState {
        SnapshotState { vote: to_vote(&self.raft.metrics().borrow_watched().vote), next }
    }
}

#[async_trait]
impl Service for RaftService {
    fn id(&self) -> u8 {
        SERVICE_ID
    }

    async fn handle(&self, method: u8, cx: CallContext, body: Bytes) -> Result<Reply, CallFault> {
        if cx.is_over() {
            return Err(CallFault::NotApplied(NotApplied::TooLate));
        }
        // All members of a group have the same role, so processes of other roles must not write to
        // its log.
        if !cx.peer.is_one_of(&[self.role]) {
            return Err(refused(format!(
                "{:?} cannot be a member of this process's groups",
                cx.peer
            )));
        }
        match method {
            wire::APPEND => self.append(&cx, &body).await,
            wire::VOTE => self.ballot(&body, false).await,
            wire::PRE_VOTE => self.ballot(&body, true).await,
            wire::TRANSFER => self.transfer(&body).await,
            wire::SNAPSHOT_BEGIN => self.snapshot_begin(&body).await,
            wire::SNAPSHOT_FRAME => self.snapshot_frame(&body).await,
            wire::SNAPSHOT_FINISH => self.snapshot_finish(&body).await,
            wire::GET_VOTE => self.current_vote(&body).await,
            other => Err(refused(format!("raft has no method {other}"))),
        }
    }
}
