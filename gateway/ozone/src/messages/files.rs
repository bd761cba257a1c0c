//! Key, file and directory messages.

use prost::Message;

use super::common::{BlockId, ErasureCoding, KeyValue, Pipeline, PipelineId, TokenProto};

/// The key that a request refers to, and the settings for writing it.
#[derive(Clone, PartialEq, Message)]
pub struct KeyArgs {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    /// Key name; empty for the bucket root.
    #[prost(string, required, tag = "3")]
    pub key: String,
    #[prost(uint64, optional, tag = "4")]
    pub size: Option<u64>,
    #[prost(int32, optional, tag = "5")]
    pub replication_type: Option<i32>,
    #[prost(int32, optional, tag = "6")]
    pub factor: Option<i32>,
    /// Blocks to commit, with their final lengths.
    #[prost(message, repeated, tag = "7")]
    pub locations: Vec<KeyLocation>,
    #[prost(message, repeated, tag = "11")]
    pub metadata: Vec<KeyValue>,
    /// Delete a directory recursively.
    #[prost(bool, optional, tag = "17")]
    pub recursive: Option<bool>,
    /// Whether the client wants only metadata, without block locations.
    #[prost(bool, optional, tag = "18")]
    pub head: Option<bool>,
    #[prost(message, optional, tag = "19")]
    pub erasure_coding: Option<ErasureCoding>,
    /// Whether the client wants fresh block locations because a read failed.
    #[prost(bool, optional, tag = "20")]
    pub refresh: Option<bool>,
    #[prost(string, optional, tag = "21")]
    pub owner: Option<String>,
    #[prost(message, repeated, tag = "22")]
    pub tags: Vec<KeyValue>,
    #[prost(uint64, optional, tag = "23")]
    pub expected_generation: Option<u64>,
    #[prost(string, optional, tag = "24")]
    pub expected_etag: Option<String>,
}

/// One of a key's blocks, and where to read or write it.
#[derive(Clone, PartialEq, Message)]
pub struct KeyLocation {
    #[prost(message, required, tag = "1")]
    pub block: BlockId,
    /// Offset in the block, always 0.
    #[prost(uint64, required, tag = "3")]
    pub offset: u64,
    #[prost(uint64, required, tag = "4")]
    pub length: u64,
    #[prost(uint64, optional, tag = "5")]
    pub version: Option<u64>,
    #[prost(message, optional, tag = "6")]
    pub token: Option<TokenProto>,
    #[prost(message, optional, tag = "7")]
    pub pipeline: Option<Pipeline>,
}

#[derive(Clone, PartialEq, Message)]
pub struct KeyLocations {
    #[prost(uint64, optional, tag = "1")]
    pub version: Option<u64>,
    #[prost(message, repeated, tag = "2")]
    pub locations: Vec<KeyLocation>,
}

#[derive(Clone, PartialEq, Message)]
pub struct KeyInfo {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    #[prost(string, required, tag = "3")]
    pub key: String,
    #[prost(uint64, required, tag = "4")]
    pub size: u64,
    #[prost(int32, required, tag = "5")]
    pub replication_type: i32,
    #[prost(int32, optional, tag = "6")]
    pub factor: Option<i32>,
    #[prost(message, repeated, tag = "7")]
    pub locations: Vec<KeyLocations>,
    /// Milliseconds since the Unix epoch.
    #[prost(uint64, required, tag = "8")]
    pub created: u64,
    #[prost(uint64, required, tag = "9")]
    pub modified: u64,
    #[prost(uint64, optional, tag = "10")]
    pub latest_version: Option<u64>,
    #[prost(message, repeated, tag = "11")]
    pub metadata: Vec<KeyValue>,
    #[prost(uint64, optional, tag = "14")]
    pub object_id: Option<u64>,
    #[prost(uint64, optional, tag = "15")]
    pub update_id: Option<u64>,
    #[prost(uint64, optional, tag = "16")]
    pub parent_id: Option<u64>,
    /// Must be `true` for files, or clients refuse to read them.
    #[prost(bool, optional, tag = "19")]
    pub is_file: Option<bool>,
    #[prost(string, optional, tag = "20")]
    pub owner: Option<String>,
    #[prost(message, repeated, tag = "21")]
    pub tags: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
pub struct BasicKeyInfo {
    #[prost(string, optional, tag = "1")]
    pub key: Option<String>,
    #[prost(uint64, optional, tag = "2")]
    pub size: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    pub created: Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    pub modified: Option<u64>,
    #[prost(int32, optional, tag = "5")]
    pub replication_type: Option<i32>,
    #[prost(int32, optional, tag = "6")]
    pub factor: Option<i32>,
    #[prost(string, optional, tag = "8")]
    pub etag: Option<String>,
    #[prost(string, optional, tag = "9")]
    pub owner: Option<String>,
    #[prost(bool, optional, tag = "11")]
    pub is_file: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct FileStatus {
    /// Key metadata, or `None` for the bucket root.
    #[prost(message, optional, tag = "2")]
    pub info: Option<KeyInfo>,
    #[prost(uint64, optional, tag = "3")]
    pub block_size: Option<u64>,
    #[prost(bool, optional, tag = "4")]
    pub is_directory: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct FileStatusLight {
    #[prost(string, optional, tag = "1")]
    pub volume: Option<String>,
    #[prost(string, optional, tag = "2")]
    pub bucket: Option<String>,
    #[prost(message, optional, tag = "3")]
    pub info: Option<BasicKeyInfo>,
    #[prost(uint64, optional, tag = "4")]
    pub block_size: Option<u64>,
    #[prost(bool, optional, tag = "5")]
    pub is_directory: Option<bool>,
}

/// A request that contains only a key: LookupKey, LookupFile, GetFileStatus, CreateDirectory,
/// DeleteKey, GetKeyInfo and CreateKey.
#[derive(Clone, PartialEq, Message)]
pub struct KeyRequest {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
}

/// Response to LookupKey.
#[derive(Clone, PartialEq, Message)]
pub struct KeyFound {
    #[prost(message, optional, tag = "2")]
    pub info: Option<KeyInfo>,
}

/// Response to LookupFile and GetKeyInfo.
#[derive(Clone, PartialEq, Message)]
pub struct FileFound {
    #[prost(message, optional, tag = "1")]
    pub info: Option<KeyInfo>,
}

#[derive(Clone, PartialEq, Message)]
pub struct StatusFound {
    #[prost(message, required, tag = "1")]
    pub status: FileStatus,
}

#[derive(Clone, PartialEq, Message)]
pub struct ListStatus {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    #[prost(bool, required, tag = "2")]
    pub recursive: bool,
    /// Key at which the page begins, inclusive.
    #[prost(string, required, tag = "3")]
    pub start: String,
    #[prost(uint64, required, tag = "4")]
    pub limit: u64,
    /// Whether `start` may be a partial name.
    #[prost(bool, optional, tag = "5")]
    pub allow_partial_prefix: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct StatusesFound {
    #[prost(message, repeated, tag = "1")]
    pub statuses: Vec<FileStatus>,
}

#[derive(Clone, PartialEq, Message)]
pub struct LightStatusesFound {
    #[prost(message, repeated, tag = "1")]
    pub statuses: Vec<FileStatusLight>,
}

#[derive(Clone, PartialEq, Message)]
pub struct CreateFile {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    /// Create missing parent directories.
    #[prost(bool, required, tag = "2")]
    pub recursive: bool,
    #[prost(bool, required, tag = "3")]
    pub overwrite: bool,
}

/// Response to CreateFile.
#[derive(Clone, PartialEq, Message)]
pub struct FileCreated {
    #[prost(message, optional, tag = "1")]
    pub info: Option<KeyInfo>,
    /// ID of the write session. Clients send it back in AllocateBlock and CommitKey.
    #[prost(uint64, optional, tag = "2")]
    pub session: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    pub version: Option<u64>,
}

/// Response to CreateKey.
#[derive(Clone, PartialEq, Message)]
pub struct KeyCreated {
    #[prost(message, optional, tag = "2")]
    pub info: Option<KeyInfo>,
    #[prost(uint64, optional, tag = "3")]
    pub session: Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    pub version: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct AllocateBlock {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    #[prost(uint64, required, tag = "2")]
    pub session: u64,
    #[prost(message, optional, tag = "3")]
    pub exclude: Option<ExcludeList>,
}

/// Datanodes, containers and pipelines that failed.
#[derive(Clone, PartialEq, Message)]
pub struct ExcludeList {
    #[prost(string, repeated, tag = "1")]
    pub datanodes: Vec<String>,
    #[prost(int64, repeated, packed = "false", tag = "2")]
    pub containers: Vec<i64>,
    #[prost(message, repeated, tag = "3")]
    pub pipelines: Vec<PipelineId>,
}

#[derive(Clone, PartialEq, Message)]
pub struct BlockAllocated {
    #[prost(message, optional, tag = "2")]
    pub location: Option<KeyLocation>,
}

#[derive(Clone, PartialEq, Message)]
pub struct CommitKey {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    #[prost(uint64, required, tag = "2")]
    pub session: u64,
    /// Makes the file visible, but keeps it open.
    #[prost(bool, optional, tag = "3")]
    pub hsync: Option<bool>,
    #[prost(bool, optional, tag = "4")]
    pub recovery: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct RenameKey {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    #[prost(string, required, tag = "2")]
    pub to: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct ListKeys {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    /// The page begins after this key.
    #[prost(string, optional, tag = "3")]
    pub start: Option<String>,
    #[prost(string, optional, tag = "4")]
    pub prefix: Option<String>,
    #[prost(int32, optional, tag = "5")]
    pub limit: Option<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub struct KeysFound {
    #[prost(message, repeated, tag = "2")]
    pub keys: Vec<KeyInfo>,
    #[prost(bool, optional, tag = "3")]
    pub is_truncated: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct LightKeysFound {
    #[prost(message, repeated, tag = "1")]
    pub keys: Vec<BasicKeyInfo>,
    #[prost(bool, optional, tag = "2")]
    pub is_truncated: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
pub struct DeleteKeys {
    #[prost(message, optional, tag = "1")]
    pub keys: Option<KeyNames>,
}

#[derive(Clone, PartialEq, Message)]
pub struct KeyNames {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    #[prost(string, repeated, tag = "3")]
    pub keys: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct KeysDeleted {
    #[prost(message, optional, tag = "1")]
    pub remaining: Option<KeyNames>,
    #[prost(bool, optional, tag = "2")]
    pub status: Option<bool>,
    #[prost(message, repeated, tag = "3")]
    pub errors: Vec<DeleteError>,
}

#[derive(Clone, PartialEq, Message)]
pub struct DeleteError {
    #[prost(string, optional, tag = "1")]
    pub key: Option<String>,
    /// Name of the status code.
    #[prost(string, optional, tag = "2")]
    pub code: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub message: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct SetTimes {
    #[prost(message, required, tag = "1")]
    pub args: KeyArgs,
    /// Modification time in milliseconds since the Unix epoch. A negative value (encoded as
    /// unsigned) means "leave unchanged".
    #[prost(uint64, required, tag = "2")]
    pub modified: u64,
    #[prost(uint64, required, tag = "3")]
    pub accessed: u64,
}
