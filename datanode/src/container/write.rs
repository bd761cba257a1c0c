//! Writes a streamed block to the container's file.

use std::sync::Arc;

use bytes::Bytes;
use datanode_api::{BlockWritten, CHUNK_BYTES, ChunkChecksums, ChunkSummer};
use datanode_core::record::{
    Body, CommitBody, ContainerState, Draft, ExtentBody, WrittenBody, extent_payload_at,
};
use datanode_core::rows::{BlockRow, BlockState, Extent};
use datanode_core::space::{Span, next_extent};

use super::{Container, RowOrDiskError};
use crate::disk::{DiskError, Need};

/// Minimum length of a block that leaves the page cache as soon as it is durable. The next upload
/// then reuses the same memory, and does not displace data that clients are reading.
const MIN_UNCACHED: u64 = 1 << 20;

/// In-progress block write. Its space is freed if it is dropped before [`Self::finish`].
#[derive(Debug)]
pub(crate) struct Incoming {
    container: Arc<Container>,
    local: u64,
    /// Key of this block in the container's list of unfinished blocks.
    number: u64,
    at_most: u64,
    summer: ChunkSummer,
    full: Vec<Extent>,
    open: Option<OpenExtent>,
    is_finished: bool,
}

/// Extent that is being filled.
#[derive(Debug)]
struct OpenExtent {
    record: u64,
    payload_at: u32,
    capacity: u64,
    filled: u64,
    /// Offset of the extent in the block.
    offset: u64,
}

/// Outcome for a fully received block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Accepted {
    /// The block is waiting for its commit.
    Written,
    /// The block's commit had already arrived, so the block is now stored.
    Stored,
    /// The block was deleted, or is already committed (with identical or different data).
    Unwanted,
}

impl Incoming {
    pub(crate) fn begin(container: &Arc<Container>, local: u64, at_most: u64) -> Self {
        let mut live = container.live.lock();
        let number = live.next_incoming;
        live.next_incoming += 1;
        drop(live);
        Self {
            container: Arc::clone(container),
            local,
            number,
            at_most,
            summer: ChunkSummer::default(),
            full: Vec::new(),
            open: None,
            is_finished: false,
        }
    }

    pub(crate) fn length(&self) -> u64 {
        self.summer.length()
    }

    /// Writes the next bytes. Blocks the calling thread.
    pub(crate) fn write(&mut self, pieces: Vec<Bytes>) -> Result<(), DiskError> {
        let mut pieces: std::collections::VecDeque<Bytes> = pieces.into();
        while !pieces.is_empty() {
            let (at, space) = self.next_position()?;
            let mut now = Vec::new();
            let mut taken = 0;
            while taken < space
                && let Some(mut piece) = pieces.pop_front()
            {
                let fits = piece.split_to(piece.len().min((space - taken) as usize));
                taken += fits.len() as u64;
                self.summer.push(&fits);
                now.push(fits);
                if !piece.is_empty() {
                    pieces.push_front(piece);
                }
            }
            let disk = &self.container.disk;
            let file = self.container.file()?;
            file.write_pieces(&now, at)
                .map_err(|error| disk.fails("writing to a container file", &error))?;
            if let Some(open) = &mut self.open {
                open.filled += taken;
                assert!(
                    open.filled <= open.capacity,
                    "wrote {} bytes to an extent of {} bytes, overwriting the next record",
                    open.filled,
                    open.capacity
                );
            }
        }
        Ok(())
    }

    /// Returns the next write offset and the number of bytes available there.
    fn next_position(&mut self) -> Result<(u64, u64), DiskError> {
        if self.open.as_ref().is_some_and(|open| open.filled == open.capacity) {
            self.end_extent()?;
        }
        let open = match self.open.take() {
            Some(open) => open,
            None => {
                let offset = self.summer.length();
                let capacity = next_extent(offset, self.at_most.saturating_sub(offset));
                let payload_at = extent_payload_at((capacity / CHUNK_BYTES as u64) as u32);
                self.container.disk.check_space(capacity)?;
                let record =
                    self.container.reserve_extent(self.number, u64::from(payload_at) + capacity)?;
                OpenExtent { record, payload_at, capacity, filled: 0, offset }
            }
        };
        let place =
            (open.record + u64::from(open.payload_at) + open.filled, open.capacity - open.filled);
        self.open = Some(open);
        Ok(place)
    }

    /// Finalizes the open extent by writing its record in front of the payload. The checksums of
    /// all its chunks must have been computed.
    fn end_extent(&mut self) -> Result<(), DiskError> {
        let Some(open) = self.open.take() else { return Ok(()) };
        let first = (open.offset / CHUNK_BYTES as u64) as usize;
        let sums = self.summer.sums_from(first);
        // The extent is either full or the block's last extent, so no chunk spans two extents.
        assert_eq!(
            sums.len() as u64,
            open.filled.div_ceil(CHUNK_BYTES as u64) * 4,
            "each chunk of an extent must have a checksum"
        );
        let body = Body::Extent(ExtentBody { local: self.local, offset: open.offset, sums });
        let draft = Draft::with_payload_at(&body, open.payload_at, open.filled as u32);
        let extent =
            Extent { record: open.record, payload_at: open.payload_at, length: open.filled as u32 };
        // From here on, the span is freed on drop even if this write fails.
        self.full.push(extent);
        let mut bytes = Vec::with_capacity(open.payload_at as usize);
        draft.encode(self.container.salt, open.record, &mut bytes);
        let file = self.container.file()?;
        file.write_pieces(&[bytes.into()], open.record)
            .map_err(|error| self.container.disk.fails("writing to a container file", &error))
    }

    /// Writes the rest of the block, syncs the file, and stores the block's row.
    pub(crate) async fn finish(self) -> Result<(BlockWritten, Accepted), DiskError> {
        self.finish_with(Vec::new()).await
    }

    /// Writes the last pieces and finishes the block.
    pub(crate) async fn finish_with(
        mut self,
        pieces: Vec<Bytes>,
    ) -> Result<(BlockWritten, Accepted), DiskError> {
        let spawned = tokio::task::spawn_blocking(move || {
            self.write(pieces)?;
            self.complete().map(|sums| (self, sums))
        })
        .await;
        let (incoming, checksums) =
            spawned.unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())))?;
        incoming.container.sync().await?;
        let accept = tokio::task::spawn_blocking(move || {
            incoming.evict_if_large();
            incoming.accept(checksums)
        })
        .await;
        accept.unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())))
    }

    /// Writes the rest of the block and the record that marks it as complete, without a sync.
    pub(crate) fn complete(&mut self) -> Result<ChunkChecksums, DiskError> {
        self.summer.end();
        self.end_extent()?;
        let written: u64 = self.full.iter().map(|extent| u64::from(extent.length)).sum();
        assert_eq!(written, self.length(), "a block's extents must add up to the bytes received");
        let extents = self.full.iter().map(|extent| extent.record).collect();
        let body = Body::Written(WrittenBody { local: self.local, length: self.length(), extents });
        self.container.append(Need::Data, &[(Draft::new(&body, 0), &[])])?;
        Ok(std::mem::take(&mut self.summer).finish())
    }

    /// Removes a large block from the page cache. Its pages must have been synced.
    fn evict_if_large(&self) {
        let length: u64 = self.full.iter().map(|extent| u64::from(extent.length)).sum();
        if length >= MIN_UNCACHED
            && let Ok(file) = self.container.file()
        {
            for span in self.full.iter().map(Extent::span) {
                file.drop_cached(span.bytes(), span.start);
            }
        }
    }

    /// Stores the block's row, now that its data is durable.
    fn accept(mut self, checksums: ChunkChecksums) -> Result<(BlockWritten, Accepted), DiskError> {
        let container = Arc::clone(&self.container);
        let length = self.full.iter().map(|extent| u64::from(extent.length)).sum();
        let sums = checksums.to_le_bytes();
        let lock = container.lock_rows();
        let before = lock.lookup(self.local).map_err(|fault| container.disk.unreadable(fault))?;
        let row = BlockRow {
            state: BlockState::Written,
            length,
            index: 0,
            extents: std::mem::take(&mut self.full),
            sums,
        };
        let accepted = match before.as_deref() {
            Some(old) if old.needs_bytes() && old.has_content(length, &row.sums) => {
                let commit = Body::Commit(CommitBody { local: self.local, index: old.index });
                container.append(Need::Data, &[(Draft::new(&commit, 0), &[])])?;
                lock.free(old.extents.iter().map(Extent::span));
                Accepted::Stored
            }
            // The container is closed, so this data can no longer be committed. This happens if the
            // block is deleted while its data is being fetched.
            _ if lock.state() != ContainerState::Open => Accepted::Unwanted,
            None => Accepted::Written,
            Some(old) if old.state == BlockState::Written => {
                lock.free(old.extents.iter().map(Extent::span));
                Accepted::Written
            }
            Some(_) => Accepted::Unwanted,
        };
        let index = before.as_ref().map_or(0, |old| old.index);
        match accepted {
            Accepted::Written => lock.set(self.local, before.as_deref(), Some(row)),
            Accepted::Stored => lock.set(
                self.local,
                before.as_deref(),
                Some(BlockRow { state: BlockState::Stored, index, ..row }),
            ),
            Accepted::Unwanted => lock.free(row.extents.iter().map(Extent::span)),
        }
        self.is_finished = true;
        container.live.lock().unfinished.remove(&self.number);
        drop(lock);
        Ok((BlockWritten { length, checksums }, accepted))
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if self.is_finished {
            return;
        }
        let open = self.open.take().map(|open| Span {
            start: open.record,
            end: datanode_core::record::align_record(
                open.record + u64::from(open.payload_at) + open.capacity,
            ),
        });
        let mut live = self.container.live.lock();
        live.dead.extend(self.full.iter().map(Extent::span).chain(open));
        live.unfinished.remove(&self.number);
        self.container.mark_dirty(&mut live);
    }
}

impl Container {
    fn reserve_extent(&self, incoming: u64, bytes: u64) -> Result<u64, DiskError> {
        let mut live = self.live.lock();
        let at = self.reserve(&mut live, bytes)?;
        live.unfinished.entry(incoming).or_insert(at);
        Ok(at)
    }
}

impl From<RowOrDiskError> for String {
    fn from(error: RowOrDiskError) -> Self {
        error.to_string()
    }
}
