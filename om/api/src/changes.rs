//! Renaming objects and appending to them. Neither rewrites existing bytes.

use minicbor::{Decode, Encode};
use om_types::{
    AppendBase, CommittedBlock, ObjectChecksum, PathConflict, QuotaExceeded, ReadConditions,
    WriteCondition,
};
use types::{BucketPath, Checksum, ETag, ObjectKey, Precondition};

use crate::{BucketRejected, Requester, WriteSession};

/// Renames an object within its bucket.
///
/// In a file system bucket, a source that ends in a slash is a directory. It moves with all its
/// contents, and `key` must end in a slash, too. The parent directory of `key` must exist.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RenameKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub source: ObjectKey,
    #[n(3)]
    pub source_conditions: ReadConditions,
    #[n(4)]
    pub key: ObjectKey,
    #[n(5)]
    pub condition: WriteCondition,
    /// Conditions on the existing object at the destination key, if there is one.
    #[n(6)]
    pub conditions: ReadConditions,
    /// Client-supplied idempotency token. Repeating a request with the same token has no further
    /// effect.
    #[n(7)]
    pub token: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum RenameRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such source key")]
    NoSuchSource,
    #[n(3)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(4)]
    #[error("no such key")]
    NoSuchKey,
    #[n(5)]
    #[error("an object cannot be renamed to its own name")]
    OntoItself,
    /// The client has already used the token for another request.
    #[n(6)]
    #[error("the idempotency token was already used for another request")]
    TokenOfAnother,
    #[n(7)]
    #[error("the object changed after authorization; retry")]
    Changed,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

/// Completes a write by appending its blocks to an existing object.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AppendKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub session: WriteSession,
    #[n(2)]
    pub bucket: BucketPath,
    #[n(3)]
    pub key: ObjectKey,
    #[n(4)]
    pub base: AppendBase,
    /// Blocks to append, in order. Unused blocks of the session are freed.
    #[n(5)]
    pub blocks: Vec<CommittedBlock>,
    /// ETag of the whole object.
    #[n(6)]
    pub etag: ETag,
    #[n(7)]
    pub checksum: Option<ObjectChecksum>,
    /// Checksum of the appended bytes.
    #[n(8)]
    pub part_checksum: Option<Checksum>,
    #[n(9)]
    pub condition: WriteCondition,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AppendRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("the session has expired")]
    NoSuchSession,
    #[n(3)]
    #[error("no such key")]
    NoSuchKey,
    #[n(4)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(5)]
    #[error("the blocks belong to another session")]
    ForeignBlock,
    /// The object was concurrently replaced or appended to.
    #[n(6)]
    #[error("the object has changed")]
    BaseChanged,
    #[n(7)]
    #[error("too many parts")]
    TooManyParts,
    #[n(8)]
    #[error("too large")]
    TooLarge,
    #[n(9)]
    #[error("the appended data does not match the object's encryption")]
    Encrypted,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}
