//! Writes object data into blocks, or collects it if the OM stores the object inline.
//!
//! If a block write fails and the data is still in memory, the gateway writes it to another block.
//! Otherwise, the gateway returns an error that asks the client to retry. If the client disconnects
//! before the commit, the write session is abandoned immediately.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use datanode_api::{BlockFailed, BlockWriter, Replay};
use gateway_core::encryption::StreamEncryptor;
use gateway_core::payload::{BodyDecoder, BodySummary, EtagDigest, PayloadPlan};
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{
    AbandonKey, AllocateBlocks, AllocateRejected, CommittedBlock, OpenedKey, Requester,
    WriteSession,
};
use rpc::{CallContext, CallError};
use tracing::{debug, warn};
use types::sealed::stored_length;
use types::{BlockLocation, InlineData, ObjectKey, PipelineId};

use crate::context::{CallIds, OpContext, Shared};
use crate::memory::{MAX_PIECE, MemoryReservation};
use crate::rejections::{call_failed, no_blocks, quota_exceeded, storage_full};
use crate::request_body::RequestBody;

/// Number of block failures tolerated per object before the client is asked to retry.
const REPLACEMENTS: u32 = 5;
/// Pieces smaller than this are coalesced into one buffer. Otherwise, each piece would pin its
/// whole read buffer in memory, and a client that sends single bytes would use thousands of times
/// as much memory as it sent.
const SMALL_PIECE: usize = 32 << 10;
/// Size at which the coalescing buffer is flushed.
const GATHERED: usize = 64 << 10;

/// Writes the bytes of one write session into blocks.
#[derive(Debug)]
pub(crate) struct BlockSink {
    shared: Arc<Shared>,
    by: Requester,
    ids: CallIds,
    session: WriteSession,
    /// Allocated blocks that are not in use yet.
    waiting: VecDeque<BlockLocation>,
    writer: Option<BlockWriter>,
    reservation: MemoryReservation,
    /// Small pieces that have not been written yet.
    gathered: Vec<u8>,
    /// Encrypts the bytes before they are written. `None` if the object is not encrypted.
    sealer: Option<StreamEncryptor>,
    done: Vec<CommittedBlock>,
    exclude: Vec<PipelineId>,
    replacements: u32,
    /// If this is set, the sink does not abandon the write session when it is dropped.
    is_session_taken: bool,
    /// Key and running byte count, for quota checks. `None` if the size was known up front.
    reached: Option<(ObjectKey, u64)>,
}

impl BlockSink {
    pub(crate) fn new(cx: &OpContext, opened: OpenedKey, reservation: MemoryReservation) -> Self {
        Self::without_request(Arc::clone(&cx.shared), cx.by(), cx.ids.clone(), opened, reservation)
    }

    /// Creates a sink for background work, which is not part of a client's request.
    pub(crate) fn without_request(
        shared: Arc<Shared>,
        by: Requester,
        ids: CallIds,
        opened: OpenedKey,
        reservation: MemoryReservation,
    ) -> Self {
        Self {
            shared,
            by,
            ids,
            session: opened.session,
            waiting: opened.blocks.into(),
            writer: None,
            reservation,
            gathered: Vec::new(),
            sealer: None,
            done: Vec::new(),
            exclude: Vec::new(),
            replacements: REPLACEMENTS,
            is_session_taken: false,
            reached: None,
        }
    }

    /// Leaves the session open when the sink is dropped, because other sinks write to it, too.
    pub(crate) fn keep_session(&mut self) {
        self.is_session_taken = true;
    }

    /// Checks the quotas each time the sink allocates a block. Needed if the object's size was
    /// unknown when its write session was opened. `written` is the number of bytes that other sinks
    /// have written.
    pub(crate) fn check_quotas(&mut self, key: ObjectKey, written: u64) {
        self.reached = Some((key, written));
    }

    /// Enables encryption. Must be called before the first write.
    pub(crate) fn seal_with(&mut self, sealer: StreamEncryptor) {
        // Encryption must be enabled right after the sink is created. Any bytes already written
        // would be stored in plaintext.
        assert!(
            self.gathered.is_empty() && self.writer.is_none() && self.done.is_empty(),
            "encryption must start before the first write"
        );
        self.sealer = Some(sealer);
    }

    /// Writes the next bytes. Waits while the datanodes cannot accept more, which applies
    /// backpressure to the client.
    pub(crate) async fn write(&mut self, data: Bytes) -> Result<(), S3Error> {
        if let Some((_, written)) = &mut self.reached {
            *written = written.saturating_add(data.len() as u64);
        }
        if let Some(sealer) = &mut self.sealer {
            let mut sealed = VecDeque::new();
            sealer.push(data, &mut sealed)?;
            for data in sealed {
                self.hold_and_write(data).await?;
            }
            return Ok(());
        }
        if data.len() >= SMALL_PIECE {
            self.write_gathered().await?;
            return self.hold_and_write(data).await;
        }
        // The first piece may be the only one, so reserve no more than it needs.
        let room = if self.gathered.is_empty() {
            data.len()
        } else {
            GATHERED.saturating_sub(self.gathered.len())
        };
        self.gathered.reserve_exact(room.max(data.len()));
        self.gathered.extend_from_slice(&data);
        if self.gathered.len() >= GATHERED { self.write_gathered().await } else { Ok(()) }
    }

    async fn write_gathered(&mut self) -> Result<(), S3Error> {
        let gathered = std::mem::take(&mut self.gathered);
        self.hold_and_write(gathered.into()).await
    }

    /// Reserves memory for the bytes and writes them. The memory is freed once no datanode needs
    /// the bytes any more.
    async fn hold_and_write(&mut self, mut data: Bytes) -> Result<(), S3Error> {
        while !data.is_empty() {
            let piece = match self.reservation.try_hold(data.split_to(data.len().min(MAX_PIECE))) {
                Ok(piece) => piece,
                Err(piece) => {
                    // Release the retry buffers first. From here on, a block failure fails the
                    // request.
                    self.writer.iter_mut().for_each(BlockWriter::forget_replay);
                    let held = tokio::time::timeout(
                        self.shared.config.idle_timeout,
                        self.reservation.hold(piece),
                    );
                    held.await.map_err(|_| S3Error::new(S3ErrorCode::SlowDown))?
                }
            };
            self.write_all(&mut VecDeque::from([piece])).await?;
        }
        Ok(())
    }

    /// Commits the blocks on the datanodes. After that, all bytes are durable, but the object is
    /// not visible yet.
    pub(crate) async fn finish(&mut self) -> Result<Vec<CommittedBlock>, S3Error> {
        self.write_gathered().await?;
        if let Some(last) = self.sealer.take().map(StreamEncryptor::finish).transpose()?.flatten() {
            self.hold_and_write(last).await?;
        }
        while let Some(writer) = self.writer.take() {
            let mut queue = VecDeque::new();
            self.close(writer, &mut queue).await?;
            self.write_all(&mut queue).await?;
        }
        Ok(std::mem::take(&mut self.done))
    }

    /// Returns the session for the caller to commit. The sink then no longer abandons it when
    /// dropped.
    pub(crate) fn into_session(mut self) -> WriteSession {
        self.is_session_taken = true;
        self.session.clone()
    }

    async fn write_all(&mut self, queue: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        while let Some(mut data) = queue.pop_front() {
            if data.is_empty() {
                continue;
            }
            let mut writer = match self.writer.take() {
                Some(writer) => writer,
                None => self.next_writer().await?,
            };
            match writer.push(&mut data).await {
                Ok(()) => {
                    queue.push_front(data);
                    if writer.remaining() == 0 {
                        self.close(writer, queue).await?;
                    } else {
                        self.writer = Some(writer);
                    }
                }
                Err(failed) => {
                    // The writer did not accept `data`, so it goes back into the queue. Then
                    // `replace` puts the block's earlier bytes in front of it.
                    queue.push_front(data);
                    self.replace(failed, queue)?;
                }
            }
        }
        Ok(())
    }

    async fn close(
        &mut self,
        writer: BlockWriter,
        queue: &mut VecDeque<Bytes>,
    ) -> Result<(), S3Error> {
        let block = writer.location().block;
        match writer.finish().await {
            Ok(length) => {
                self.done.push(CommittedBlock { block, length });
                Ok(())
            }
            Err(failed) => self.replace(failed, queue),
        }
    }

    /// Requeues the failed block's data at the front of the queue.
    fn replace(&mut self, failed: BlockFailed, queue: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        warn!(pipeline = %failed.pipeline, cause = %failed.cause, "cannot write a block");
        metrics::counter!("gateway_block_failures_total").increment(1);
        self.exclude.push(failed.pipeline);
        let left = self.replacements.checked_sub(1);
        match (failed.replay, left) {
            (Replay::Whole(pieces), Some(left)) => {
                self.replacements = left;
                pieces.into_iter().rev().for_each(|piece| queue.push_front(piece));
                Ok(())
            }
            (Replay::Whole(_) | Replay::Lost, _) if failed.cause.is_storage_full() => {
                Err(storage_full())
            }
            (Replay::Whole(_) | Replay::Lost, _) => Err(S3ErrorCode::ServiceUnavailable.into()),
        }
    }

    async fn next_writer(&mut self) -> Result<BlockWriter, S3Error> {
        // Another block on a failed pipeline would probably fail too.
        self.waiting.retain(|location| !self.exclude.contains(&location.pipeline));
        if self.waiting.is_empty() {
            self.waiting = self.allocate().await?.into();
        }
        let location =
            self.waiting.pop_front().ok_or_else(|| no_blocks("the OM returned no blocks"))?;
        Ok(self.shared.blocks.writer(location, self.ids.next()))
    }

    async fn allocate(&mut self) -> Result<Vec<BlockLocation>, S3Error> {
        let cx = CallContext::local(self.ids.next(), self.shared.config.om_timeout);
        let request = AllocateBlocks {
            by: self.by.clone(),
            session: self.session.clone(),
            count: 1,
            exclude: self.exclude.clone(),
            // The commit checks the quotas again.
            reached: self.reached.clone(),
        };
        match self.shared.om.allocate_blocks(cx, request).await {
            Ok(blocks) => Ok(blocks),
            Err(CallError::Rejected(AllocateRejected::Denied(_))) => {
                Err(S3ErrorCode::AccessDenied.into())
            }
            Err(CallError::Rejected(AllocateRejected::NoSuchSession)) => {
                debug!(object = %self.session.object, "the write session has expired");
                Err(S3ErrorCode::RequestTimeout.into())
            }
            Err(CallError::Rejected(AllocateRejected::NoBlocks(why))) => Err(no_blocks(&why)),
            Err(CallError::Rejected(AllocateRejected::StorageFull)) => Err(storage_full()),
            Err(CallError::Rejected(AllocateRejected::QuotaExceeded(why))) => {
                Err(quota_exceeded(&why))
            }
            Err(failure) => Err(call_failed(&failure)),
        }
    }
}

impl Drop for BlockSink {
    fn drop(&mut self) {
        if self.is_session_taken {
            return;
        }
        // Run this call in the background: the client has either disconnected or is waiting for its
        // response. If the call fails, the session expires later, which frees the blocks.
        let om = Arc::clone(&self.shared.om);
        let cx = CallContext::local(self.ids.next(), self.shared.config.om_timeout);
        let session = self.session.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                if let Err(error) = om.abandon_key(cx, AbandonKey { session }).await {
                    debug!(%error, "cannot abandon a write session; it will expire");
                }
            });
        }
    }
}

/// Writes a request's body into blocks. Returns a summary of the body once all of it is durable.
pub(crate) async fn receive(
    body: &mut RequestBody,
    mut decoder: BodyDecoder,
    sink: &mut BlockSink,
) -> Result<(BodySummary, Vec<CommittedBlock>), S3Error> {
    let length = decoder.declared_length().or(body.length()).unwrap_or_default();
    let lane = sink.shared.md5_lanes.take(length);
    let mut md5 = lane.and_then(|lane| Some((lane, decoder.take_md5()?)));
    while let Some(bytes) = body.next().await? {
        decoder.push(bytes);
        while let Some(data) = decoder.pull()? {
            if let Some((lane, _)) = &mut md5 {
                lane.update(data.clone()).await?;
            }
            sink.write(data).await?;
        }
    }
    // Check the length and the decoder's hashes before the last block is committed, which saves the
    // datanodes some work if the body is invalid.
    let mut summary = decoder.finish()?;
    let is_encrypted = sink.sealer.is_some();
    let blocks = sink.finish().await?;
    // A lane's MD5 comes last, because other uploads may start the thread during the sync. If it is
    // wrong, dropping the sink frees the blocks.
    if let Some((lane, check)) = md5 {
        summary.md5 = Some(check.verify(lane.finish().await?)?);
    }
    // The decoder and the block writers count the same bytes in this process. A difference means
    // that coalescing or a retry has lost or repeated bytes, so the object must not be committed.
    let stored: u64 = blocks.iter().map(|block| block.length).sum();
    let expected = if is_encrypted { stored_length(summary.length) } else { summary.length };
    assert_eq!(stored, expected, "the blocks must contain the whole body");
    sink.shared.written_bytes.increment(summary.length);
    Ok((summary, blocks))
}

/// Reads the body of an object that the OM stores inline.
pub(crate) async fn receive_inline(
    cx: &mut OpContext,
    plan: PayloadPlan,
) -> Result<(BodySummary, InlineData), S3Error> {
    let mut decoder = cx.decoder(plan, EtagDigest::Needed, InlineData::MAX_LENGTH)?;
    let mut whole = Vec::new();
    while let Some(bytes) = cx.body.next().await? {
        decoder.push(bytes);
        while let Some(data) = decoder.pull()? {
            whole.extend_from_slice(&data);
        }
    }
    let summary = decoder.finish()?;
    assert_eq!(whole.len() as u64, summary.length, "the decoder counts the bytes that it returns");
    cx.shared.written_bytes.increment(summary.length);
    Ok((summary, InlineData(whole.into())))
}
