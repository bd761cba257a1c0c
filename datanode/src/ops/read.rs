//! Reads a byte range from a block. Whole chunks are read and verified, and then trimmed to the
//! requested range.
//!
//! Damage affects individual chunks. The intact chunks of a damaged block can still be read. A
//! reader that switches to another replica at each damaged chunk therefore gets the whole block, as
//! long as every chunk is intact in some replica. An I/O error does not prove that the data is
//! damaged, so the read is retried once before the reader has to try another replica.
//!
//! Data in the page cache is read directly in the polling task, without switching threads. Only
//! data that must come from the disk is read in the blocking pool, with one slice of read-ahead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use datanode_api::{
    BlockChecksums, BlockData, ChunkChecksums, ReadBlock, ReadChecksums, ReadRejected,
    chunk_checksum,
};
use datanode_core::rows::{BlockRow, BlockState};
use datanode_core::space::CHUNK_BYTES;
use futures_util::{StreamExt, stream};
use rpc::CallError;
use scm_api::token::{Access, Target};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tracing::warn;
use types::BlockId;

use super::refused;
use crate::container::Container;
use crate::disk::{Buffer, DataFile, REUSED_LENGTH};
use crate::shared::Inner;

/// Read size for data in the page cache, small enough not to block a runtime thread for long.
const CACHED_SLICE: u64 = REUSED_LENGTH as u64;
/// Read size for data on disk.
const DISK_SLICE: u64 = 1 << 20;
/// Delay before retrying a read after an I/O error. Most of these errors are transient, for example
/// a bus reset or a failover to another path.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ReadFault {
    #[error("the block is gone")]
    Gone,
    /// The data differs from what was written.
    #[error("the block is damaged: {0}")]
    Damaged(String),
    /// The disk returned an error. The data may still be intact.
    #[error("the disk cannot read the block: {0}")]
    Unreadable(String),
    #[error("the read was interrupted: {0}")]
    Ended(String),
}

pub(crate) async fn run(
    datanode: &Arc<Inner>,
    request: ReadBlock,
) -> Result<BlockData, CallError<ReadRejected>> {
    let ReadBlock { block, token, offset, length } = request;
    let end = offset.checked_add(length).ok_or(CallError::Rejected(ReadRejected::OutOfRange))?;
    let (container, row) = find(datanode, block, &token, Access::Read, end)?;
    if end > row.length {
        return Err(CallError::Rejected(ReadRejected::OutOfRange));
    }
    let mut reading =
        Reading::new(container, block.local, row, offset, end, Arc::clone(&datanode.disk_reads))
            .map_err(CallError::unavailable)?;
    // Read the first slice before responding. If it is damaged, the reader gets a typed rejection
    // and can switch to another replica immediately.
    let first = reading.next().await.map_err(|fault| match fault {
        ReadFault::Gone => CallError::Rejected(ReadRejected::NoSuchBlock),
        ReadFault::Damaged(_) | ReadFault::Unreadable(_) => {
            CallError::Rejected(ReadRejected::Damaged)
        }
        ReadFault::Ended(why) => CallError::Unknown(why),
    })?;
    metrics::counter!("datanode_read_bytes_total").increment(length);
    Ok(BlockData { length, stream: reading.into_stream(first).boxed() })
}

/// Checks the token, and returns a readable block with its container. With write access, also
/// returns a block that has been streamed but not committed.
fn find(
    datanode: &Inner,
    block: BlockId,
    token: &Bytes,
    access: Access,
    end: u64,
) -> Result<(Arc<Container>, Arc<BlockRow>), CallError<ReadRejected>> {
    let gate = datanode.tokens.check(token, Target::Block(block), access, end);
    gate.map_err(|refusal| refused(refusal, ReadRejected::PermissionDenied))?;
    let no_such = || CallError::Rejected(ReadRejected::NoSuchBlock);
    let container = datanode.store.get(block.container).ok_or_else(no_such)?;
    container.disk.check().map_err(CallError::unavailable)?;
    let row = container.row_to_read(block.local).map_err(CallError::unavailable)?;
    let is_streamed = |row: &BlockRow| access == Access::Write && row.state == BlockState::Written;
    let row = row.filter(|row| row.is_readable() || is_streamed(row)).ok_or_else(no_such)?;
    Ok((container, row))
}

/// Returns the checksums of a block whose data is on this datanode.
pub(crate) fn checksums(
    datanode: &Inner,
    request: &ReadChecksums,
) -> Result<BlockChecksums, CallError<ReadRejected>> {
    let access = datanode.tokens.access_of(&request.token).unwrap_or(Access::Read);
    let (_, row) = find(datanode, request.block, &request.token, access, 0)?;
    let checksums = ChunkChecksums::from_le_bytes(&row.sums).unwrap_or_default();
    Ok(BlockChecksums { length: row.length, checksums })
}

/// In-progress range read within a block.
#[derive(Debug)]
pub(crate) struct Reading {
    container: Arc<Container>,
    local: u64,
    row: Arc<BlockRow>,
    file: Arc<DataFile>,
    /// Offset in the block at which the read started.
    first: u64,
    at: u64,
    end: u64,
    disk_reads: Arc<Semaphore>,
    /// Whether to bypass the page cache.
    skips_cache: bool,
    /// Read-ahead of the next slice. Used only if the last slice had to come from the disk.
    ahead: Option<ReadTask>,
}

type ReadTask = JoinHandle<Result<Buffer, ReadFault>>;

/// Whole chunks within one extent.
#[derive(Debug, Clone, Copy)]
struct Slice {
    /// Offset in the block.
    start: u64,
    length: u64,
    /// Position in the file.
    at: u64,
}

impl Reading {
    pub(crate) fn new(
        container: Arc<Container>,
        local: u64,
        row: Arc<BlockRow>,
        at: u64,
        end: u64,
        disk_reads: Arc<Semaphore>,
    ) -> Result<Self, crate::disk::DiskError> {
        let file = container.file_to_read(local)?;
        Ok(Self {
            container,
            local,
            row,
            file,
            first: at,
            at,
            end,
            disk_reads,
            skips_cache: false,
            ahead: None,
        })
    }

    /// Bypasses the page cache, so that the data on the disk is verified.
    pub(crate) fn skip_cache(mut self) -> Self {
        self.skips_cache = true;
        self
    }

    pub(crate) fn into_stream(
        self,
        first: Option<Bytes>,
    ) -> impl futures_util::Stream<Item = io::Result<Bytes>> + Send + 'static {
        stream::unfold((first, Some(self)), |(first, reading)| async move {
            if let Some(first) = first {
                return Some((Ok(first), (None, reading)));
            }
            let mut reading = reading?;
            match reading.next().await {
                Ok(Some(data)) => Some((Ok(data), (None, Some(reading)))),
                Ok(None) => None,
                Err(fault) => Some((Err(io::Error::other(fault)), (None, None))),
            }
        })
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, ReadFault> {
        if self.at >= self.end {
            return Ok(None);
        }
        let (slice, bytes) = match self.ahead.take() {
            Some(ahead) => {
                let slice = self.slice(self.at, DISK_SLICE)?;
                // Start the next read before waiting for the current one, to keep the disk busy.
                let next = self.begin_ahead(slice);
                let bytes =
                    ahead.await.unwrap_or_else(|error| Err(ReadFault::Ended(error.to_string())));
                self.ahead = next?;
                (slice, bytes)
            }
            None => {
                let slice = self.slice(self.at, CACHED_SLICE)?;
                match self.cached(slice) {
                    Some(bytes) => (slice, bytes),
                    None => {
                        let slice = self.slice(self.at, DISK_SLICE)?;
                        let reading = self.read_disk(slice);
                        self.ahead = self.begin_ahead(slice)?;
                        (
                            slice,
                            reading
                                .await
                                .unwrap_or_else(|error| Err(ReadFault::Ended(error.to_string()))),
                        )
                    }
                }
            }
        };
        let bytes = match bytes {
            Ok(bytes) => bytes,
            Err(fault) => return Err(self.record_fault(fault).await),
        };
        let good = bytes.len() as u64;
        if good < slice.length {
            // A later chunk is damaged. The next call starts with that chunk and reports the
            // damage.
            self.forget_ahead();
        }
        let from = self.at - slice.start;
        let to = good.min(self.end - slice.start);
        // `self.at` is in the first chunk of the slice, and this chunk is intact, so there are
        // bytes to return.
        assert!(
            from < to && to <= slice.length,
            "invalid range {from}..{to} in a slice of {} bytes",
            slice.length
        );
        self.at = slice.start + to;
        if self.row.state == BlockState::Damaged && self.first == 0 && self.at == self.row.length {
            self.container.mark_block(self.local, &self.row, BlockState::Stored).await;
        }
        Ok(Some(Bytes::from_owner(bytes).slice(from as usize..to as usize)))
    }

    fn begin_ahead(&self, before: Slice) -> Result<Option<ReadTask>, ReadFault> {
        let next = before.start + before.length;
        if next >= self.end {
            return Ok(None);
        }
        Ok(Some(self.read_disk(self.slice(next, DISK_SLICE)?)))
    }

    /// Returns a chunk-aligned slice starting with the chunk that contains `at`. It is at most
    /// `max` bytes long and never extends past the last requested chunk or the end of the extent.
    fn slice(&self, at: u64, max: u64) -> Result<Slice, ReadFault> {
        let start = at / CHUNK_BYTES * CHUNK_BYTES;
        let mut begin = 0;
        for extent in &self.row.extents {
            let end = begin + u64::from(extent.length);
            if start < end {
                let length =
                    (end - start).min(self.end.next_multiple_of(CHUNK_BYTES) - start).min(max);
                return Ok(Slice { start, length, at: extent.payload() + (start - begin) });
            }
            begin = end;
        }
        Err(ReadFault::Damaged("the extents do not cover the whole block".to_owned()))
    }

    /// Reads a slice from the page cache. Returns `None` if some of the bytes are not cached. Also
    /// returns `None` on an error, which the subsequent read from the disk handles.
    fn cached(&self, slice: Slice) -> Option<Result<Buffer, ReadFault>> {
        if self.skips_cache {
            return None;
        }
        let bytes = self.file.read_cached(slice.length as usize, slice.at).ok()??;
        Some(verify(&self.row, slice, bytes))
    }

    fn read_disk(&self, slice: Slice) -> ReadTask {
        let (file, row, turns) =
            (Arc::clone(&self.file), Arc::clone(&self.row), Arc::clone(&self.disk_reads));
        let skips_cache = self.skips_cache;
        tokio::spawn(async move {
            let Ok(_lock) = turns.acquire().await else {
                return Err(ReadFault::Ended("shut down".to_owned()));
            };
            let reading = tokio::task::spawn_blocking(move || {
                if skips_cache {
                    file.drop_cached(slice.length, slice.at);
                }
                let bytes = read_twice(&file, slice)?;
                verify(&row, slice, bytes.into())
            });
            reading.await.unwrap_or_else(|error| Err(ReadFault::Ended(error.to_string())))
        })
    }

    fn forget_ahead(&mut self) {
        if let Some(ahead) = self.ahead.take() {
            ahead.abort();
        }
    }

    /// Records a damaged or unreadable block in its container. If the block was deleted or moved
    /// during the read, returns [`ReadFault::Gone`] instead.
    async fn record_fault(&self, fault: ReadFault) -> ReadFault {
        let is_same = |row: &Arc<BlockRow>| row.is_readable() && row.extents == self.row.extents;
        let is_gone = || {
            let now = self.container.lookup(self.local);
            self.container.is_gone() || now.is_ok_and(|now| !now.as_ref().is_some_and(is_same))
        };
        match &fault {
            ReadFault::Gone | ReadFault::Ended(_) => {}
            ReadFault::Damaged(_) | ReadFault::Unreadable(_) if is_gone() => {
                return ReadFault::Gone;
            }
            ReadFault::Damaged(why) => {
                if self.row.state != BlockState::Damaged {
                    warn!(
                        container = %self.container.id,
                        block = self.local,
                        why,
                        "block is damaged"
                    );
                    metrics::counter!("datanode_blocks_found_damaged").increment(1);
                }
                self.container.mark_block(self.local, &self.row, BlockState::Damaged).await;
            }
            ReadFault::Unreadable(why) => {
                warn!(
                    container = %self.container.id,
                    block = self.local,
                    why,
                    "the disk cannot read a block"
                );
                self.container.suspect(self.local);
            }
        }
        fault
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        self.forget_ahead();
    }
}

/// Reads a slice, and retries once if the disk returns an error. Blocks the calling thread.
fn read_twice(file: &DataFile, slice: Slice) -> Result<Vec<u8>, ReadFault> {
    let read = || file.read(slice.length as usize, slice.at);
    let is_short = |error: &io::Error| error.kind() == io::ErrorKind::UnexpectedEof;
    let outcome = read().or_else(|error| {
        if is_short(&error) {
            return Err(error);
        }
        file.count_read_error();
        std::thread::sleep(RETRY_PAUSE);
        read()
    });
    outcome.map_err(|error| match is_short(&error) {
        true => ReadFault::Damaged("the file ends in the middle of the block".to_owned()),
        false => ReadFault::Unreadable(error.to_string()),
    })
}

/// Returns the bytes up to the first damaged chunk, or an error if the first chunk is damaged.
fn verify(row: &BlockRow, slice: Slice, mut bytes: Buffer) -> Result<Buffer, ReadFault> {
    assert_eq!(bytes.len() as u64, slice.length, "a read returns all requested bytes or an error");
    let first = slice.start / CHUNK_BYTES;
    let is_damaged =
        |(chunk, data): &(u64, &[u8])| row.sum_of_chunk(*chunk) != Some(chunk_checksum(data));
    match (first..).zip(bytes.chunks(CHUNK_BYTES as usize)).find(is_damaged) {
        None => Ok(bytes),
        Some((chunk, _)) if chunk == first => {
            Err(ReadFault::Damaged(format!("chunk {chunk} does not match its checksum")))
        }
        Some((chunk, _)) => {
            bytes.truncate(((chunk - first) * CHUNK_BYTES) as usize);
            Ok(bytes)
        }
    }
}

impl Container {
    /// Marks a block as damaged or as intact. `read` is the row that the reader used. If the block
    /// has been moved or deleted since then, nothing changes.
    pub(crate) async fn mark_block(
        self: &Arc<Self>,
        local: u64,
        read: &Arc<BlockRow>,
        state: BlockState,
    ) {
        let (container, read) = (Arc::clone(self), Arc::clone(read));
        let marking = tokio::task::spawn_blocking(move || {
            let lock = container.lock_rows();
            match lock.lookup(local) {
                Ok(Some(now))
                    if now.is_readable() && now.state != state && now.extents == read.extents =>
                {
                    lock.set(local, Some(&now), Some(BlockRow { state, ..(*now).clone() }));
                }
                Ok(_) => {}
                Err(fault) => drop(container.disk.unreadable(fault)),
            }
        });
        // The mark is only a hint. If it is lost, the next reader sets it again.
        let _ = marking.await;
    }
}
