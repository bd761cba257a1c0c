//! Datanode messages (`XceiverClientProtocolService`).

use bytes::Bytes;
use prost::{Enumeration, Message, Oneof};

use super::common::KeyValue;

/// Name of the gRPC service, and of its only method.
pub const SERVICE: &str = "hadoop.hdds.datanode.XceiverClientProtocolService";
pub const METHOD: &str = "/hadoop.hdds.datanode.XceiverClientProtocolService/send";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Command {
    Unknown = 0,
    PutBlock = 6,
    GetBlock = 7,
    ReadChunk = 10,
    WriteChunk = 12,
    GetCommittedBlockLength = 18,
    Echo = 22,
}

impl Command {
    /// Returns Ozone's name for the command.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "Unknown",
            Self::PutBlock => "PutBlock",
            Self::GetBlock => "GetBlock",
            Self::ReadChunk => "ReadChunk",
            Self::WriteChunk => "WriteChunk",
            Self::GetCommittedBlockLength => "GetCommittedBlockLength",
            Self::Echo => "Echo",
        }
    }
}

/// The fields of a [`Request`] that are cheap to decode: they take no more memory than the encoded
/// message. The remaining fields can expand to far more.
#[derive(Clone, PartialEq, Message)]
pub struct RequestHead {
    #[prost(int32, required, tag = "1")]
    pub command: i32,
    #[prost(string, optional, tag = "2")]
    pub trace_id: Option<String>,
    #[prost(message, optional, tag = "17")]
    pub write_chunk: Option<ChunkData>,
    #[prost(string, optional, tag = "23")]
    pub token: Option<String>,
}

/// Data of a [`WriteChunk`].
#[derive(Clone, PartialEq, Message)]
pub struct ChunkData {
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub data: Option<Bytes>,
}

/// `ContainerCommandRequestProto`.
#[derive(Clone, PartialEq, Message)]
pub struct Request {
    #[prost(int32, required, tag = "1")]
    pub command: i32,
    #[prost(string, optional, tag = "2")]
    pub trace_id: Option<String>,
    #[prost(int64, required, tag = "3")]
    pub container: i64,
    #[prost(string, required, tag = "4")]
    pub datanode: String,
    #[prost(string, optional, tag = "5")]
    pub pipeline: Option<String>,
    /// Block token, as encoded by [`crate::token::Token::to_url_text`].
    #[prost(string, optional, tag = "23")]
    pub token: Option<String>,
    #[prost(oneof = "RequestBody", tags = "12, 13, 16, 17, 22, 26")]
    pub body: Option<RequestBody>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum RequestBody {
    #[prost(message, tag = "12")]
    PutBlock(PutBlock),
    #[prost(message, tag = "13")]
    GetBlock(GetBlock),
    #[prost(message, tag = "16")]
    ReadChunk(ReadChunk),
    #[prost(message, tag = "17")]
    WriteChunk(WriteChunk),
    #[prost(message, tag = "22")]
    GetCommittedBlockLength(GetBlock),
    #[prost(message, tag = "26")]
    Echo(Echo),
}

/// `ContainerCommandResponseProto`.
#[derive(Clone, PartialEq, Message)]
pub struct Response {
    #[prost(int32, required, tag = "1")]
    pub command: i32,
    #[prost(string, optional, tag = "2")]
    pub trace_id: Option<String>,
    #[prost(enumeration = "ResultCode", required, tag = "3")]
    pub result: i32,
    #[prost(string, optional, tag = "4")]
    pub message: Option<String>,
    #[prost(oneof = "ResponseBody", tags = "11, 12, 15, 16, 21, 23")]
    pub body: Option<ResponseBody>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum ResponseBody {
    #[prost(message, tag = "11")]
    PutBlock(BlockPut),
    #[prost(message, tag = "12")]
    GetBlock(BlockFound),
    #[prost(message, tag = "15")]
    WriteChunk(ChunkWritten),
    #[prost(message, tag = "16")]
    ReadChunk(ChunkRead),
    #[prost(message, tag = "21")]
    GetCommittedBlockLength(CommittedLength),
    #[prost(message, tag = "23")]
    Echo(Echoed),
}

/// Result codes that Trioxide returns. After any failed write, the client requests another block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ResultCode {
    Unspecified = 0,
    Success = 1,
    UnsupportedRequest = 2,
    MalformedRequest = 3,
    ContainerNotFound = 9,
    IoException = 10,
    NoSuchBlock = 12,
    ChecksumMismatch = 16,
    UnableToFindChunk = 17,
    DiskOutOfSpace = 29,
    ContainerNotOpen = 39,
    BlockTokenVerificationFailed = 41,
}

impl ResultCode {
    /// Returns Ozone's name for the result.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unspecified => "UNSPECIFIED",
            Self::Success => "SUCCESS",
            Self::UnsupportedRequest => "UNSUPPORTED_REQUEST",
            Self::MalformedRequest => "MALFORMED_REQUEST",
            Self::ContainerNotFound => "CONTAINER_NOT_FOUND",
            Self::IoException => "IO_EXCEPTION",
            Self::NoSuchBlock => "NO_SUCH_BLOCK",
            Self::ChecksumMismatch => "CHECKSUM_MISMATCH",
            Self::UnableToFindChunk => "UNABLE_TO_FIND_CHUNK",
            Self::DiskOutOfSpace => "DISK_OUT_OF_SPACE",
            Self::ContainerNotOpen => "CONTAINER_NOT_OPEN",
            Self::BlockTokenVerificationFailed => "BLOCK_TOKEN_VERIFICATION_FAILED",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DatanodeBlockId {
    #[prost(int64, required, tag = "1")]
    pub container: i64,
    #[prost(int64, required, tag = "2")]
    pub local: i64,
    #[prost(uint64, optional, tag = "3")]
    pub commit_sequence: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ChunkInfo {
    #[prost(string, required, tag = "1")]
    pub name: String,
    /// Offset in the block.
    #[prost(uint64, required, tag = "2")]
    pub offset: u64,
    #[prost(uint64, required, tag = "3")]
    pub length: u64,
    #[prost(message, repeated, tag = "4")]
    pub metadata: Vec<KeyValue>,
    #[prost(message, required, tag = "5")]
    pub checksums: ChecksumData,
}

#[derive(Clone, PartialEq, Message)]
pub struct ChecksumData {
    #[prost(enumeration = "ChecksumType", required, tag = "1")]
    pub kind: i32,
    #[prost(uint32, required, tag = "2")]
    pub bytes_per_checksum: u32,
    /// One checksum for each section of the chunk, in big-endian order.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub checksums: Vec<Bytes>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ChecksumType {
    Unspecified = 0,
    None = 1,
    Crc32 = 2,
    Crc32c = 3,
    Sha256 = 4,
    Md5 = 5,
}

#[derive(Clone, PartialEq, Message)]
pub struct BlockData {
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
    #[prost(message, repeated, tag = "3")]
    pub metadata: Vec<KeyValue>,
    /// All chunks so far, in order.
    #[prost(message, repeated, tag = "4")]
    pub chunks: Vec<ChunkInfo>,
    #[prost(int64, optional, tag = "5")]
    pub size: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct WriteChunk {
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
    #[prost(message, optional, tag = "2")]
    pub chunk: Option<ChunkInfo>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub data: Option<Bytes>,
    /// If this is set, the same request also commits the block. Clients do this only for newer
    /// datanodes.
    #[prost(message, optional, tag = "4")]
    pub put_block: Option<PutBlock>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ChunkWritten {
    #[prost(message, optional, tag = "1")]
    pub committed: Option<CommittedLength>,
}

/// Commits the chunks written to a block so far.
#[derive(Clone, PartialEq, Message)]
pub struct PutBlock {
    #[prost(message, required, tag = "1")]
    pub data: BlockData,
    /// The block is complete.
    #[prost(bool, optional, tag = "2")]
    pub eof: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct BlockPut {
    #[prost(message, required, tag = "1")]
    pub committed: CommittedLength,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct CommittedLength {
    /// Must echo the request's block id, or the client reports an error.
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
    #[prost(int64, required, tag = "2")]
    pub length: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct GetBlock {
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
}

#[derive(Clone, PartialEq, Message)]
pub struct BlockFound {
    #[prost(message, required, tag = "1")]
    pub data: BlockData,
}

#[derive(Clone, PartialEq, Message)]
pub struct ReadChunk {
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
    #[prost(message, required, tag = "2")]
    pub chunk: ChunkInfo,
}

#[derive(Clone, PartialEq, Message)]
pub struct ChunkRead {
    #[prost(message, required, tag = "1")]
    pub block: DatanodeBlockId,
    #[prost(message, required, tag = "2")]
    pub chunk: ChunkInfo,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub data: Option<Bytes>,
    /// Newer datanodes send the bytes in several buffers.
    #[prost(message, optional, tag = "4")]
    pub buffers: Option<DataBuffers>,
}

#[derive(Clone, PartialEq, Message)]
pub struct DataBuffers {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub buffers: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Echo {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub payload: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Echoed {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub payload: Option<Bytes>,
}
