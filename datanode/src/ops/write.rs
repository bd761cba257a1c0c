//! Receives a large block's data before the block is committed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use datanode_api::{BlockWritten, ByteStream, WriteBlock, WriteRejected};
use datanode_core::record::ContainerState;
use datanode_core::rows::BlockState;
use futures_util::StreamExt;
use futures_util::stream::Fuse;
use rpc::{CallContext, CallError, NotApplied};
use scm_api::token::{Access, Target};
use tokio::time::Instant;

use super::{not_done, not_served, refused};
use crate::container::{Accepted, Container, Incoming};
use crate::disk::{DiskError, Need};
use crate::shared::Inner;

/// Number of bytes that are collected for one file write. Each write wakes a thread.
const SLICE: usize = 512 << 10;
/// Timeout for filling a slice. A gateway in this process may be unable to send more until the
/// received bytes have been written and freed.
const LINGER: Duration = Duration::from_millis(5);

pub(crate) async fn run(
    datanode: &Arc<Inner>,
    cx: CallContext,
    request: WriteBlock,
    data: ByteStream,
) -> Result<BlockWritten, CallError<WriteRejected>> {
    let target = Target::Block(request.block);
    let token = datanode.tokens.check(&request.token, target, Access::Write, 0);
    let token = token.map_err(|refusal| refused(refusal, WriteRejected::PermissionDenied))?;
    let pipeline = datanode.pipelines.serving(request.pipeline);
    let pipeline = pipeline
        .map_err(|why| not_served(datanode, why, WriteRejected::Closed, WriteRejected::DiskFull))?;
    let Ok(permit) = Arc::clone(&datanode.write_streams).try_acquire_owned() else {
        return Err(CallError::NotApplied(NotApplied::Busy));
    };
    pipeline
        .disk
        .check_space(2 * SLICE as u64)
        .map_err(|error| not_done(error, WriteRejected::DiskFull))?;
    let block = request.block;
    let container = match datanode.store.get(block.container) {
        Some(container) => Ok(container),
        None => {
            let store = Arc::clone(&datanode.store);
            let created = tokio::task::spawn_blocking(move || {
                store.get_or_create(&pipeline.disk, Need::Data, block.container, request.pipeline)
            });
            created.await.unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())))
        }
    };
    let container = container.map_err(|error| not_done(error, WriteRejected::DiskFull))?;
    check_wanted(&container, &request)?;
    let incoming = Incoming::begin(&container, block.local, token.max_length);
    let idle = datanode.config.stream_idle;
    // Receive in a separate task, so that the write is cleaned up even if the caller goes away.
    let receiving = tokio::spawn(async move {
        let _permit = permit;
        let source = Source {
            data: data.fuse(),
            idle,
            deadline: Instant::from_std(cx.deadline),
            max: token.max_length,
            taken: 0,
        };
        receive(incoming, source).await
    });
    receiving.await.unwrap_or_else(|error| Err(CallError::Unknown(error.to_string())))
}

fn check_wanted(
    container: &Arc<Container>,
    request: &WriteBlock,
) -> Result<(), CallError<WriteRejected>> {
    let row = container.row();
    let existing = container.row_to_read(request.block.local).map_err(CallError::unavailable)?;
    let is_missing = match existing.as_deref().map(|row| row.state) {
        None | Some(BlockState::Written) => false,
        Some(BlockState::Missing) => true,
        Some(BlockState::Stored | BlockState::Damaged) => {
            return Err(CallError::Rejected(WriteRejected::Exists));
        }
        Some(BlockState::Tombstone) => return Err(CallError::Rejected(WriteRejected::Closed)),
    };
    // If this datanode lacks the data of a committed block, accept it even after the container has
    // been closed.
    if row.pipeline != request.pipeline
        || container.is_gone()
        || (row.state != ContainerState::Open && !is_missing)
    {
        return Err(CallError::Rejected(WriteRejected::Closed));
    }
    Ok(())
}

/// Incoming block stream, with a length limit and timeouts.
struct Source {
    data: Fuse<ByteStream>,
    idle: Duration,
    deadline: Instant,
    max: u64,
    taken: u64,
}

impl Source {
    /// Collects about one slice, or fewer bytes if the sender is slow or the stream ends.
    async fn gather(&mut self) -> Result<Vec<Bytes>, WriteRejected> {
        let mut pieces = Vec::new();
        let full = self.taken + SLICE as u64;
        let until = (Instant::now() + self.idle).min(self.deadline);
        let first = tokio::time::timeout_at(until, self.take(&mut pieces, self.taken + 1)).await;
        first.map_err(|_| WriteRejected::Incomplete)??;
        tokio::time::timeout(LINGER, self.take(&mut pieces, full)).await.unwrap_or(Ok(()))?;
        Ok(pieces)
    }

    /// Adds pieces until the block has `length` bytes or ends. Cancel safe.
    async fn take(&mut self, pieces: &mut Vec<Bytes>, length: u64) -> Result<(), WriteRejected> {
        while self.taken < length
            && let Some(piece) = self.data.next().await
        {
            let piece = piece.map_err(|_| WriteRejected::Incomplete)?;
            self.taken += piece.len() as u64;
            if self.taken > self.max {
                return Err(WriteRejected::TooLong);
            }
            pieces.extend((!piece.is_empty()).then_some(piece));
        }
        Ok(())
    }
}

/// Writes each slice while the next one is received.
async fn receive(
    mut incoming: Incoming,
    mut source: Source,
) -> Result<BlockWritten, CallError<WriteRejected>> {
    let mut pieces = source.gather().await.map_err(CallError::Rejected)?;
    while !source.data.is_done() {
        let write = tokio::task::spawn_blocking(move || incoming.write(pieces).map(|()| incoming));
        let next = source.gather().await;
        let written = write.await.unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())));
        incoming = written.map_err(|error| not_done(error, WriteRejected::DiskFull))?;
        pieces = next.map_err(CallError::Rejected)?;
    }
    metrics::counter!("datanode_written_bytes_total").increment(source.taken);
    // If this fails, the write has definitely not been applied: the bytes on the disk do not form a
    // block.
    let finished = incoming.finish_with(pieces).await;
    match finished.map_err(|error| not_done(error, WriteRejected::DiskFull))? {
        (written, Accepted::Written | Accepted::Stored) => Ok(written),
        (_, Accepted::Unwanted) => Err(CallError::Rejected(WriteRejected::Exists)),
    }
}
