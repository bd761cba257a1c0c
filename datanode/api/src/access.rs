//! Interface for calling a single datanode.

use std::io;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use minicbor::{Decode, Encode};
use rpc::{CallContext, CallError};
use types::{BlockId, ContainerId, PipelineId, Replica};

/// Byte stream. An error means that the content was truncated.
pub type ByteStream = BoxStream<'static, io::Result<Bytes>>;

/// Size of a chunk. Each chunk of a block has its own checksum, so a range can be verified without
/// reading the whole block.
pub const CHUNK_BYTES: usize = 64 * 1024;

/// Maximum size of an inline block. Its data is part of the `put` log entry, so the log's fsync
/// makes it durable, and it is copied to the container's file later. For a larger block, writing
/// the data twice would cost more than a second fsync.
pub const MAX_INLINE_BLOCK: usize = 128 * 1024;

/// CRC32C of each chunk of a block, in order; the last chunk may be short.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(transparent)]
pub struct ChunkChecksums(pub Vec<u32>);

/// Request to stream a large block's data to one replica. A later `put` commits the block.
#[derive(Debug, Clone)]
pub struct WriteBlock {
    pub block: BlockId,
    pub pipeline: PipelineId,
    pub token: Bytes,
}

/// Confirms that the replica has synced the data. The data becomes readable once a `put` commits
/// it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockWritten {
    #[n(0)]
    pub length: u64,
    /// Checksums of the received bytes.
    #[n(1)]
    pub checksums: ChunkChecksums,
}

/// Commits a block in its pipeline's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PutBlock {
    pub block: BlockId,
    pub pipeline: PipelineId,
    pub token: Bytes,
    pub length: u64,
    pub checksums: ChunkChecksums,
    pub content: PutContent,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PutContent {
    /// The whole block, at most [`MAX_INLINE_BLOCK`].
    Inline(Bytes),
    /// The client has sent the data to at least a majority of the replicas, with [`WriteBlock`]. A
    /// replica that missed it fetches it from a peer.
    Streamed,
}

/// Confirms that a majority of the pipeline's replicas has committed the block, so it survives the
/// loss of any minority.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockPut {
    #[n(0)]
    pub length: u64,
}

#[derive(Debug, Clone)]
pub struct ReadBlock {
    pub block: BlockId,
    pub token: Bytes,
    pub offset: u64,
    pub length: u64,
}

/// Requests the checksums of a committed block. With a write token, the block need only have been
/// streamed to the datanode.
#[derive(Debug, Clone)]
pub struct ReadChecksums {
    pub block: BlockId,
    pub token: Bytes,
}

/// Length and checksums that were committed with a block.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockChecksums {
    #[n(0)]
    pub length: u64,
    #[n(1)]
    pub checksums: ChunkChecksums,
}

/// Requested data. The datanode verifies each chunk before sending it.
pub struct BlockData {
    pub length: u64,
    pub stream: ByteStream,
}

impl std::fmt::Debug for BlockData {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BlockData({} bytes)", self.length)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum WriteRejected {
    /// The token is missing, or does not allow this call.
    #[n(0)]
    #[error("permission denied")]
    PermissionDenied,
    /// The container accepts no more writes, or this datanode does not serve the pipeline. The
    /// client should request another block.
    #[n(1)]
    #[error("the container or pipeline is closed")]
    Closed,
    #[n(2)]
    #[error("the disk is full")]
    DiskFull,
    /// The block is already committed.
    #[n(3)]
    #[error("the block already exists")]
    Exists,
    /// The data exceeds the token's length limit or the maximum block size.
    #[n(4)]
    #[error("the block is too long")]
    TooLong,
    /// The sender's stream ended early. The datanode has discarded the data.
    #[n(5)]
    #[error("the stream ended early")]
    Incomplete,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum PutRejected {
    #[n(0)]
    #[error("permission denied")]
    PermissionDenied,
    #[n(1)]
    #[error("the container or pipeline is closed")]
    Closed,
    #[n(2)]
    #[error("the disk is full")]
    DiskFull,
    /// The block is already committed with a different length or different checksums.
    #[n(3)]
    #[error("the block already exists with different content")]
    Exists,
    /// The checksums do not match the content or the length.
    #[n(4)]
    #[error("the checksums do not match")]
    ChecksumMismatch,
    /// Neither the leader nor a majority of the pipeline has the streamed data. The client should
    /// resend it.
    #[n(5)]
    #[error("the block's streamed data is not on this datanode")]
    NotWritten,
    #[n(6)]
    #[error("the block is too long")]
    TooLong,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum ReadRejected {
    #[n(0)]
    #[error("permission denied")]
    PermissionDenied,
    /// The block is missing or incomplete on this datanode. Another replica may have it.
    #[n(1)]
    #[error("the block is not on this datanode")]
    NoSuchBlock,
    /// The data on this datanode is damaged or cannot be read. Another replica may be fine.
    #[n(2)]
    #[error("this replica of the block is damaged")]
    Damaged,
    #[n(3)]
    #[error("the range is beyond the end of the block")]
    OutOfRange,
}

/// Data service of a datanode. Only the pipeline's leader accepts a `put`. A follower returns
/// `NotLeader`, which contains the leader's data endpoint if it is known.
#[async_trait]
pub trait BlockAccess: Send + Sync + 'static {
    async fn write(
        &self,
        at: &Replica,
        cx: CallContext,
        request: WriteBlock,
        data: ByteStream,
    ) -> Result<BlockWritten, CallError<WriteRejected>>;

    async fn put(
        &self,
        at: &Replica,
        cx: CallContext,
        request: PutBlock,
    ) -> Result<BlockPut, CallError<PutRejected>>;

    async fn read(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadBlock,
    ) -> Result<BlockData, CallError<ReadRejected>>;

    /// Returns the checksums of a block without reading its data.
    async fn checksums(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadChecksums,
    ) -> Result<BlockChecksums, CallError<ReadRejected>>;
}

/// Selects what an export includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExportKind {
    /// The whole container, for a new replica.
    Copy,
    /// List of the committed blocks, to compare with another replica.
    List,
}

/// Requests a copy of a container, or a list of its blocks.
#[derive(Debug, Clone)]
pub struct ExportContainer {
    pub container: ContainerId,
    pub kind: ExportKind,
    /// Token that allows reading the container.
    pub token: Bytes,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum ExportRejected {
    #[n(0)]
    #[error("permission denied")]
    PermissionDenied,
    /// The container is not on this datanode, or is still open.
    #[n(1)]
    #[error("this datanode has no such closed container")]
    NoSuchContainer,
}

/// Datanode-to-datanode calls.
#[async_trait]
pub trait ContainerAccess: Send + Sync + 'static {
    /// Returns the container as a stream of [`crate::CopyRecord`]s and block bytes.
    async fn export(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ExportContainer,
    ) -> Result<ByteStream, CallError<ExportRejected>>;
}
