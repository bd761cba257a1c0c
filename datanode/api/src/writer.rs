//! Writes a block. A small block is sent inline in its `put`; a large block is first streamed to
//! every replica.
//!
//! Memory is bounded: the data of a streamed block waits in a bounded queue for each replica (a
//! lane), and the lanes share their buffers. A replica that fails, or that delays the others for
//! too long, is dropped as long as a majority has the data. It later fetches the data from a peer.
//! If a block fails, its data can usually be written to another block: see [`Replay`].

mod lane;
mod search;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rpc::{CallContext, CallError, NotApplied};
use types::{BlockLocation, DatanodeId, PipelineId, Replica, RequestId};

use crate::client::DatanodeHints;
use crate::{
    BlockClient, BlockWritten, ChunkChecksums, ChunkSummer, MAX_INLINE_BLOCK, PutBlock, PutContent,
    PutRejected, WriteBlock, WriteRejected,
};
use lane::{Lane, Sent};
use search::{LeaderSearch, PUT_TRY_MIN};

/// Error for a block that could not be written. No object refers to this block, so it can be
/// deleted.
#[derive(Debug, thiserror::Error)]
#[error("cannot write a block to {pipeline}: {cause}")]
pub struct BlockFailed {
    /// The failed block's pipeline. The caller should avoid this pipeline for a while when it
    /// requests another block.
    pub pipeline: PipelineId,
    pub cause: BlockFailure,
    pub replay: Replay,
}

/// Cause of a failed block write. The caller can always retry with another block, provided that
/// `BlockFailed::replay` still holds the data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlockFailure {
    #[error("too few replicas accepted the data; last error: {0}")]
    Write(String),
    #[error("too few replicas have space for the data")]
    DisksFull,
    #[error("the put was rejected: {0}")]
    Rejected(PutRejected),
    #[error("no leader accepted the put in time; last error: {0}")]
    NoLeader(String),
    /// The location has no replicas, or the writer was used after a failure.
    #[error("the writer is unusable")]
    Unusable,
}

impl BlockFailure {
    /// Returns whether writing the block failed because disks are full.
    pub fn is_storage_full(&self) -> bool {
        matches!(self, Self::DisksFull | Self::Rejected(PutRejected::DiskFull))
    }
}

/// Data retained from a failed block write.
#[derive(Debug)]
pub enum Replay {
    /// All bytes, in order. They can be pushed into another block's writer.
    Whole(Vec<Bytes>),
    /// The data was not kept, usually because the block was too large. Only the uploading client
    /// can resend it.
    Lost,
}

/// Writes a single block. If it is dropped without [`Self::finish`], the replicas discard the data
/// that they received.
#[derive(Debug)]
pub struct BlockWriter {
    client: BlockClient,
    location: BlockLocation,
    request: RequestId,
    summer: ChunkSummer,
    replay: Replay,
    phase: Phase,
}

#[derive(Debug)]
enum Phase {
    /// All bytes are in `replay`, and none of them has been sent yet.
    Buffering,
    Streaming(Streaming),
    Failed,
}

/// Maximum size of a piece that is queued in a lane. Larger pieces are split, so that each one fits
/// into an empty lane.
const MAX_PIECE: usize = 256 * 1024;

impl BlockWriter {
    pub(crate) fn new(client: BlockClient, location: BlockLocation, request: RequestId) -> Self {
        // Each block of a request gets its own request id. Otherwise a datanode could return the
        // stored result of one block for another.
        let block =
            (u128::from(location.block.container.0) << 64) | u128::from(location.block.local);
        let request = RequestId::from_u128(request.to_u128() ^ block);
        Self {
            client,
            location,
            request,
            summer: ChunkSummer::default(),
            replay: Replay::Whole(Vec::new()),
            phase: Phase::Buffering,
        }
    }

    pub fn location(&self) -> &BlockLocation {
        &self.location
    }

    /// Returns the number of bytes pushed so far.
    pub fn length(&self) -> u64 {
        self.summer.length()
    }

    /// Returns the block's remaining capacity in bytes.
    pub fn remaining(&self) -> u64 {
        self.location.length.saturating_sub(self.length())
    }

    /// Frees the replay buffer. If the block fails later, its data cannot be written to another
    /// block. Does nothing before the first byte is sent, because the buffer then holds the only
    /// copy.
    pub fn forget_replay(&mut self) {
        if matches!(self.phase, Phase::Streaming(_)) {
            self.replay = Replay::Lost;
        }
    }

    /// Consumes bytes from `data` until the block is full. Waits until a majority of the replica
    /// streams have buffer space.
    pub async fn push(&mut self, data: &mut Bytes) -> Result<(), BlockFailed> {
        let remaining = usize::try_from(self.remaining()).unwrap_or(usize::MAX);
        let mut taken = data.split_to(data.len().min(remaining));
        self.summer.push(&taken);
        self.keep(&taken);
        if matches!(self.phase, Phase::Buffering) {
            if self.length() <= MAX_INLINE_BLOCK as u64 {
                return Ok(());
            }
            return self.start_streaming().await;
        }
        self.stream(&mut taken).await
    }

    /// Commits the block and returns its length.
    pub async fn finish(mut self) -> Result<u64, BlockFailed> {
        let length = self.length();
        let checksums = std::mem::take(&mut self.summer).finish();
        let content = match std::mem::replace(&mut self.phase, Phase::Failed) {
            Phase::Buffering => PutContent::Inline(self.joined()),
            Phase::Streaming(streaming) => {
                if let Err(cause) =
                    streaming.finish(&checksums, self.location.replicas.len() / 2 + 1).await
                {
                    return Err(self.fail(cause));
                }
                PutContent::Streamed
            }
            Phase::Failed => return Err(self.fail(BlockFailure::Unusable)),
        };
        match self.put(length, checksums, content).await {
            Ok(()) => Ok(length),
            Err(cause) => Err(self.fail(cause)),
        }
    }

    fn fail(&mut self, cause: BlockFailure) -> BlockFailed {
        self.phase = Phase::Failed;
        let replay = std::mem::replace(&mut self.replay, Replay::Lost);
        BlockFailed { pipeline: self.location.pipeline, cause, replay }
    }

    fn keep(&mut self, data: &Bytes) {
        if self.length() > self.client.config.replay_bytes as u64 {
            self.replay = Replay::Lost;
        } else if let Replay::Whole(replay) = &mut self.replay {
            replay.push(data.clone());
        }
    }

    /// Returns the whole block as one buffer, without copying if it was pushed in one piece.
    fn joined(&self) -> Bytes {
        match &self.replay {
            Replay::Whole(replay) => match replay.as_slice() {
                [] => Bytes::new(),
                [one] => one.clone(),
                many => many.concat().into(),
            },
            Replay::Lost => Bytes::new(),
        }
    }

    async fn start_streaming(&mut self) -> Result<(), BlockFailed> {
        let write = WriteBlock {
            block: self.location.block,
            pipeline: self.location.pipeline,
            token: self.location.token.clone(),
        };
        let lanes = self
            .location
            .replicas
            .iter()
            .map(|replica| Lane::open(&self.client, replica, write.clone(), self.request));
        let BlockClient { config, hints, .. } = &self.client;
        // If a replica failed a moment ago, wait only briefly for it. Otherwise it would delay
        // every block.
        let has_failed = hints.any_failed(&self.location.replicas, config.avoid_for);
        let lag_budget = if has_failed { config.lag_timeout / 20 } else { config.lag_timeout };
        let stall = config.write_stall;
        let hints = Arc::clone(hints);
        self.phase = Phase::Streaming(Streaming {
            lanes: lanes.collect(),
            length: 0,
            lag_budget,
            stall,
            hints,
        });
        let Replay::Whole(replay) = &self.replay else {
            return Err(self.fail(BlockFailure::Unusable));
        };
        for mut data in replay.clone() {
            self.stream(&mut data).await?;
        }
        Ok(())
    }

    async fn stream(&mut self, data: &mut Bytes) -> Result<(), BlockFailed> {
        let majority = self.location.replicas.len() / 2 + 1;
        while !data.is_empty() {
            let piece = data.split_to(data.len().min(MAX_PIECE.min(self.client.config.lane_bytes)));
            let Phase::Streaming(streaming) = &mut self.phase else {
                return Err(self.fail(BlockFailure::Unusable));
            };
            if let Err(cause) = streaming.send(&piece, majority).await {
                return Err(self.fail(cause));
            }
        }
        Ok(())
    }

    /// Sends the put to the pipeline's leader. If the leader is unknown, tries the replicas until
    /// the put times out.
    ///
    /// A put is idempotent, so an unknown outcome is retried like a failure. If a replica does not
    /// respond, the put is also sent to the others, because one of them may be the new leader.
    async fn put(
        &self,
        length: u64,
        checksums: ChunkChecksums,
        content: PutContent,
    ) -> Result<(), BlockFailure> {
        let put = PutBlock {
            block: self.location.block,
            pipeline: self.location.pipeline,
            token: self.location.token.clone(),
            length,
            checksums,
            content,
        };
        let BlockClient { access, config, hints } = &self.client;
        let replicas = &self.location.replicas;
        let cx = CallContext::local(self.request, config.put_timeout);
        let call = |at: usize, replica: &Replica| {
            // An unresponsive replica must not consume the whole deadline.
            let deadline =
                cx.deadline.min(Instant::now() + cx.remaining().div_f32(2.0).max(PUT_TRY_MIN));
            let (replica, cx, put) =
                (replica.clone(), CallContext { deadline, ..cx.clone() }, put.clone());
            async move { (at, access.put(&replica, cx, put).await) }
        };
        let known = hints.leader(put.pipeline);
        let first = known
            .and_then(|leader| self.position(|replica| replica.datanode == leader))
            .unwrap_or(0);
        let mut search = LeaderSearch::begin(first, replicas.len());
        let mut calls = FuturesUnordered::new();
        let mut last = String::from("no replica responded");
        while !cx.is_over() && !replicas.is_empty() {
            if let Some((at, replica)) = search.next().and_then(|at| Some((at, replicas.get(at)?)))
            {
                calls.push(call(at, replica));
            }
            let (at, outcome) = tokio::select! {
                Some(ended) = calls.next() => ended,
                () = tokio::time::sleep(search.pause().min(cx.remaining())) => continue,
            };
            let Some(replica) = replicas.get(at) else { break };
            let failure = match outcome {
                Ok(_) => {
                    hints.set_leader(put.pipeline, replica.datanode);
                    hints.succeeded(replica.datanode);
                    search
                        .silent()
                        .filter_map(|at| replicas.get(at))
                        .for_each(|silent| hints.failed(silent.datanode));
                    return Ok(());
                }
                Err(CallError::Rejected(rejection)) => {
                    return Err(BlockFailure::Rejected(rejection));
                }
                Err(failure) => failure,
            };
            last = format!("{}: {failure}", replica.endpoint);
            search.failed(
                at,
                match failure {
                    CallError::NotApplied(NotApplied::NotLeader(Some(leader))) => {
                        self.position(|replica| replica.endpoint == leader)
                    }
                    _ => None,
                },
            );
        }
        Err(BlockFailure::NoLeader(last))
    }

    fn position(&self, is_it: impl Fn(&Replica) -> bool) -> Option<usize> {
        self.location.replicas.iter().position(is_it)
    }
}

/// How long to wait for an error from a replica that has stopped accepting data. If its call has
/// failed, the error arrives within this time. If no error arrives, the call has merely stalled.
const FAILURE_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug)]
struct Streaming {
    lanes: Vec<Lane>,
    length: u64,
    /// Remaining time budget for waiting on slow replicas of this block.
    lag_budget: Duration,
    /// Stall timeout: the write fails if it cannot make progress on a majority of the replicas for
    /// this long.
    stall: Duration,
    hints: Arc<DatanodeHints>,
}

impl Streaming {
    /// Queues a piece in every lane. Waits up to `stall` until a majority of the lanes has room for
    /// the piece, and then up to `lag_budget` for the others. Lanes that still have no room are
    /// dropped.
    async fn send(&mut self, piece: &Bytes, majority: usize) -> Result<(), BlockFailure> {
        let mut queued = 0;
        let mut waits = FuturesUnordered::new();
        for lane in &mut self.lanes {
            match lane.try_send(piece) {
                Sent::Queued => queued += 1,
                Sent::Full => waits.push(lane.send(piece)),
                Sent::Closed => {}
            }
        }
        let stalled_at = tokio::time::Instant::now() + self.stall;
        while queued < majority
            && let Ok(Some(sent)) = tokio::time::timeout_at(stalled_at, waits.next()).await
        {
            queued += usize::from(sent == Sent::Queued);
        }
        let waiting_since = Instant::now();
        while let Ok(Some(_)) = tokio::time::timeout(
            self.lag_budget.saturating_sub(waiting_since.elapsed()),
            waits.next(),
        )
        .await
        {}
        drop(waits);
        self.lag_budget = self.lag_budget.saturating_sub(waiting_since.elapsed());
        self.length += piece.len() as u64;
        let (kept, left): (_, Vec<Lane>) = std::mem::take(&mut self.lanes)
            .into_iter()
            .partition(|lane| lane.keeps_up(self.length));
        self.lanes = kept;
        if self.lanes.len() < majority {
            return Err(failure_of(left).await);
        }
        // Record these replicas as failed, so that the next block uses a shorter timeout for them.
        left.iter()
            .filter(|lane| lane.is_open())
            .for_each(|lane| self.hints.failed(lane.replica.datanode));
        left.iter().for_each(Lane::abandon);
        Ok(())
    }

    /// Waits until a majority has confirmed the data with the expected checksums. Then waits up to
    /// `lag_budget` for the other replicas. Calls that are still running afterwards continue, so
    /// that their replicas do not have to fetch the data.
    async fn finish(self, checksums: &ChunkChecksums, majority: usize) -> Result<(), BlockFailure> {
        let expected = BlockWritten { length: self.length, checksums: checksums.clone() };
        let mut waiting: Vec<DatanodeId> =
            self.lanes.iter().map(|lane| lane.replica.datanode).collect();
        let finish = |lane: Lane| {
            let datanode = lane.replica.datanode;
            let finishing = tokio::spawn(lane.finish());
            async move { (datanode, finishing.await) }
        };
        let mut calls: FuturesUnordered<_> = self.lanes.into_iter().map(finish).collect();
        let mut written = 0;
        let mut last = BlockFailure::Write("no replica responded".to_owned());
        // Wait twice as long as usual, because a slow disk may still be writing the last bytes.
        let mut until = tokio::time::Instant::now() + self.stall * 2;
        while let Ok(next) = tokio::time::timeout_at(until, calls.next()).await {
            let Some((datanode, outcome)) = next else { break };
            waiting.retain(|other| *other != datanode);
            match outcome {
                Ok(Ok(found)) if found == expected => written += 1,
                Ok(Ok(_)) => last = BlockFailure::Write("the checksums differ".to_owned()),
                Ok(Err(CallError::Rejected(WriteRejected::DiskFull))) => {
                    last = BlockFailure::DisksFull
                }
                Ok(Err(error)) => last = BlockFailure::Write(error.to_string()),
                Err(ended) => last = BlockFailure::Write(ended.to_string()),
            }
            if written >= majority {
                until = until.min(tokio::time::Instant::now() + self.lag_budget);
            }
        }
        waiting.into_iter().for_each(|silent| self.hints.failed(silent));
        if written >= majority { Ok(()) } else { Err(last) }
    }
}

async fn failure_of(lanes: Vec<Lane>) -> BlockFailure {
    let mut last = String::from("no replica accepted the data");
    for lane in lanes {
        let endpoint = lane.replica.endpoint.clone();
        last = match tokio::time::timeout(FAILURE_PAUSE, lane.outcome()).await {
            Ok(Err(CallError::Rejected(WriteRejected::DiskFull))) => {
                return BlockFailure::DisksFull;
            }
            Ok(Err(error)) => format!("{endpoint}: {error}"),
            Ok(Ok(_)) | Err(_) => format!("{endpoint}: stopped accepting data"),
        };
    }
    BlockFailure::Write(last)
}

#[cfg(test)]
mod tests;
