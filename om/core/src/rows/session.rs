//! Write session rows.

use minicbor::{Decode, Encode};
use types::{BlockId, BucketId, ObjectId, Replication, Timestamp};

use super::SessionEncryption;

/// An open write session.
///
/// ```text
/// OPEN_KEYS  object id be64   → SessionRow
/// ```
/// The row lists every block that was allocated for the write. The blocks can therefore be freed if
/// the client, the gateway or the leader fails. Object ids increase with time, so the oldest
/// sessions come first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SessionRow {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub opened: Timestamp,
    #[n(2)]
    pub blocks: Vec<BlockId>,
    /// `None` if the bytes are not encrypted.
    #[n(3)]
    pub encryption: Option<SessionEncryption>,
    /// `None` means `STANDARD` with the bucket's replication config.
    #[n(4)]
    pub storage: Option<Storage>,
}

/// Storage class and its replication config. They are chosen when the write is opened, so the
/// blocks always match the object's class.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Storage {
    #[n(0)]
    pub class: String,
    #[n(1)]
    pub replication: Replication,
}

/// Reference to a session in a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Session {
    #[n(0)]
    pub object: ObjectId,
    #[n(1)]
    pub bucket: BucketId,
    #[n(2)]
    pub opened: Timestamp,
}

pub(crate) fn session_key(object: ObjectId) -> [u8; 8] {
    object.0.to_be_bytes()
}
