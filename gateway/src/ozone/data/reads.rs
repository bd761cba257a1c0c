//! Reads from *visible blocks*: the virtual blocks that the gateway presents to Ozone clients.

use std::sync::Arc;

use bytes::Bytes;
use datanode_api::CHUNK_BYTES;
use gateway_core::range::RangeRequest;
use om_api::{BlockPiece, BlockSelection, ByteRange, ObjectRead};
use ozone_core::chunks::{combine, crc32c_data};
use ozone_core::messages::datanode::{
    BlockData, BlockFound, ChecksumData, ChecksumType, ChunkInfo, ChunkRead, CommittedLength,
    DatanodeBlockId, ReadChunk, ResultCode,
};
use types::ObjectId;

use super::read_ahead::Position;
use super::tokens::{Grant, ReadGrant};
use super::{READ_BLOCK, service::Failure};
use crate::data::{ObjectSource, ReadObject};
use crate::ops::located;
use crate::ozone::call::Command;

/// Client-visible chunk size. A client requests at most one chunk at a time.
const CHUNK: u64 = 4 << 20;
/// Number of bytes that each checksum covers. Clients read at least this many bytes at a time, so a
/// larger number makes large reads cheaper and small ones more expensive.
const BYTES_PER_CHECKSUM: u32 = 1 << 20;
/// Request size that Hadoop's client uses when streaming a file.
const PART: u64 = BYTES_PER_CHECKSUM as u64;

/// The byte range of an object that one client-visible block covers.
struct Block<'a> {
    grant: &'a ReadGrant,
    object: ObjectId,
    start: u64,
    length: u64,
}

impl<'a> Block<'a> {
    fn new(grant: &'a Grant, block: DatanodeBlockId) -> Result<Self, Failure> {
        let no_such_block = || Failure::new(ResultCode::NoSuchBlock, "the block does not exist");
        let read = grant.read.as_ref().ok_or_else(Failure::token)?;
        if block.container.cast_unsigned() != grant.object {
            return Err(Failure::token());
        }
        let number = u64::try_from(block.local).map_err(|_| no_such_block())?;
        let start = number.checked_mul(READ_BLOCK).filter(|start| *start < read.size);
        let start = start.ok_or_else(no_such_block)?;
        let length = READ_BLOCK.min(read.size - start);
        Ok(Self { grant: read, object: ObjectId(grant.object), start, length })
    }
}

impl Command<'_> {
    /// Lists the chunks of a block with their checksums. No chunk spans two stored blocks, because
    /// the checksums come from the datanodes that store them.
    pub(super) async fn get_block(
        &self,
        grant: &Grant,
        id: DatanodeBlockId,
    ) -> Result<BlockFound, Failure> {
        let block = Block::new(grant, id)?;
        let mut chunks = Vec::new();
        let mut at = 0;
        while at < block.length {
            let read = self.locate(&block, block.start + at, block.length - at).await?;
            if read.open_with.is_some() || read.pieces.is_empty() {
                // Do not return checksums: the datanodes' checksums cover the encrypted bytes, but
                // clients get decrypted bytes.
                add_chunks(&mut chunks, at, block.length - at, None);
                break;
            }
            for piece in read.pieces {
                let checksums = self.checksums(&piece).await;
                add_chunks(&mut chunks, at, piece.length, checksums.as_deref());
                at += piece.length;
            }
        }
        let size = i64::try_from(block.length).ok();
        Ok(BlockFound { data: BlockData { block: id, metadata: Vec::new(), chunks, size } })
    }

    /// Returns the checksums of a piece, one for each 64 KiB. Returns `None` if the piece is not
    /// aligned to 64 KiB, or if no datanode answers.
    async fn checksums(&self, piece: &BlockPiece) -> Option<Vec<u32>> {
        let stretch = CHUNK_BYTES as u64;
        let found = self.cx.shared.blocks.checksums(&piece.location, self.cx.ids.next()).await?;
        let end = piece.block_offset + piece.length;
        let is_aligned = piece.block_offset.is_multiple_of(stretch)
            && (end.is_multiple_of(stretch) || end == found.length);
        let first = usize::try_from(piece.block_offset / stretch).ok()?;
        let last = usize::try_from(end.div_ceil(stretch)).ok()?;
        found.checksums.0.get(first..last).filter(|_| is_aligned).map(<[u32]>::to_vec)
    }

    pub(super) fn get_length(
        &self,
        grant: &Grant,
        id: DatanodeBlockId,
    ) -> Result<CommittedLength, Failure> {
        let length = i64::try_from(Block::new(grant, id)?.length).unwrap_or(i64::MAX);
        Ok(CommittedLength { block: id, length })
    }

    /// Reads part of a block.
    pub(super) async fn read_chunk(
        &self,
        grant: &Grant,
        request: ReadChunk,
    ) -> Result<ChunkRead, Failure> {
        let ReadChunk { block: id, chunk } = request;
        let block = Block::new(grant, id)?;
        let end = chunk.offset.checked_add(chunk.length).filter(|end| *end <= block.length);
        if end.is_none() || chunk.length > CHUNK {
            let text = "the requested chunk lies outside the block";
            return Err(Failure::new(ResultCode::UnableToFindChunk, text));
        }
        let data = match chunk.length {
            0 => Bytes::new(),
            PART => self.read_part(grant, id, block.start + chunk.offset).await?,
            length => self.read(&block, block.start + chunk.offset, length).await?,
        };
        metrics::counter!("gateway_read_bytes_total").increment(chunk.length);
        Ok(ChunkRead { block: id, chunk, data: Some(data), buffers: None })
    }

    /// Reads [`PART`] bytes. If the client reads sequentially, also starts to read the next part.
    async fn read_part(
        &self,
        grant: &Grant,
        id: DatanodeBlockId,
        first: u64,
    ) -> Result<Bytes, Failure> {
        let (block, ahead) = (Block::new(grant, id)?, &self.front.read_ahead);
        let access_key = grant.access_key.0.clone();
        let position = Position { access_key, object: grant.object, offset: first };
        let expected = ahead.take(&position);
        let next = Position { offset: first + PART, ..position };
        let Some(expected) = expected else {
            ahead.remember(next);
            return self.read(&block, first, PART).await;
        };
        if next.offset + PART <= block.start + block.length {
            self.read_ahead(grant.clone(), id, next);
        }
        match expected.bytes().await {
            Some(data) => Ok(data),
            None => self.read(&block, first, PART).await,
        }
    }

    /// Starts prefetching a part if the gateway has spare memory. Errors are ignored: the read is
    /// retried when the client requests that part.
    fn read_ahead(&self, grant: Grant, id: DatanodeBlockId, position: Position) {
        let (front, caller, first) = (Arc::clone(self.front), self.caller.clone(), position.offset);
        self.front.read_ahead.start(position, async move {
            // Yield so that the current response is sent before the prefetch starts.
            tokio::task::yield_now().await;
            let command = Command::new(&front, &caller);
            let (pool, user) = (&front.shared.response_memory, command.cx.memory_user());
            let memory =
                pool.try_reserve_spare(&user, BYTES_PER_CHECKSUM as usize, &Arc::default())?;
            let block = Block::new(&grant, id).ok()?;
            command.read(&block, first, PART).await.ok().map(|data| memory.keep(data))
        });
    }

    /// Asks the OM for the block locations of a byte range. The OM also checks read permission.
    async fn locate(
        &self,
        block: &Block<'_>,
        first: u64,
        length: u64,
    ) -> Result<ObjectRead, Failure> {
        let wanted = BlockSelection::Range(ByteRange::Span(first, first + length - 1));
        let ReadGrant { bucket, key, .. } = block.grant;
        let found = self.look_up(bucket, key, wanted, Some(block.object)).await?;
        let gone = || Failure::new(ResultCode::NoSuchBlock, "the file was replaced or deleted");
        found.ok_or_else(gone)
    }

    async fn read(&self, block: &Block<'_>, first: u64, length: u64) -> Result<Bytes, Failure> {
        let last = first + length - 1;
        let ReadGrant { bucket, key, .. } = block.grant;
        let mut read = self.locate(block, first, length).await?;
        let unreadable = |error: gateway_core::S3Error| {
            Failure::new(ResultCode::IoException, error.message().to_owned())
        };
        let located = located(&mut read, None).map_err(unreadable)?;
        let range = RangeRequest::From { first, last: Some(last) }.resolve(read.info.size);
        let source = ObjectSource { bucket: bucket.clone(), key: key.clone(), version: None };
        let range = range.map_err(unreadable)?;
        let mut reader = ReadObject::new(&self.cx, source, located, Some(range));
        reader.whole().await.map_err(unreadable)
    }
}

/// Adds chunks for the next `length` bytes of a block.
fn add_chunks(chunks: &mut Vec<ChunkInfo>, start: u64, length: u64, checksums: Option<&[u32]>) {
    let per_chunk = usize::try_from(CHUNK).unwrap_or(usize::MAX) / CHUNK_BYTES;
    let per_checksum = BYTES_PER_CHECKSUM as usize / CHUNK_BYTES;
    for number in 0..length.div_ceil(CHUNK) {
        let offset = number * CHUNK;
        let length = CHUNK.min(length - offset);
        let first = usize::try_from(number).unwrap_or(usize::MAX).saturating_mul(per_chunk);
        let own = checksums.map(|all| &all[first.min(all.len())..all.len().min(first + per_chunk)]);
        let checksums = match own {
            Some(own) => {
                let combined = combine(own, CHUNK_BYTES, length, per_checksum);
                crc32c_data(BYTES_PER_CHECKSUM, &combined)
            }
            None => ChecksumData {
                kind: ChecksumType::None as i32,
                bytes_per_checksum: BYTES_PER_CHECKSUM,
                checksums: Vec::new(),
            },
        };
        let name = format!("chunk_{}", chunks.len());
        chunks.push(ChunkInfo {
            name,
            offset: start + offset,
            length,
            metadata: Vec::new(),
            checksums,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use datanode_api::ChunkChecksums;
    use ozone_core::chunks::verify;

    #[test]
    fn the_checksums_of_chunks_are_those_of_their_bytes() {
        let data: Vec<u8> = (0..9_000_000_u32).map(|n| (n / 7) as u8).collect();
        let stored = ChunkChecksums::compute(&data);
        let mut chunks = Vec::new();
        add_chunks(&mut chunks, 100, data.len() as u64, Some(&stored.0));
        assert_eq!(chunks.len(), 3);
        let mut at = 0;
        for chunk in chunks {
            assert_eq!(chunk.offset, 100 + at as u64);
            let end = at + chunk.length as usize;
            assert_eq!(verify(&data[at..end], &chunk.checksums), Ok(()));
            at = end;
        }
        assert_eq!(at, data.len());
    }
}
