//! Objects: writing, reading, deleting, copying.

use minicbor::{Decode, Encode};
use om_types::{
    ByteRange, CommittedBlock, Denied, ObjectAttributes, ObjectChecksum, PathConflict,
    QuotaExceeded, WriteCondition,
};
use types::{
    BlockLocation, BucketPath, Bypass, Checksum, ETag, InlineData, LogIndex, ObjectId, ObjectKey,
    ObjectLock, PartNumber, PipelineId, Precondition, Replication, Retention, Timestamp, VersionId,
};

use crate::{
    BucketRejected, DecryptionParameters, DisplayUser, EncryptionInfo, EncryptionParameters,
    EncryptionRejected, RequestedEncryption, Requester,
};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    /// Number of bytes that will be written, if the client declared it.
    #[n(3)]
    pub size: Option<u64>,
    /// Condition for the commit. The OM also checks it here, so that a client does not upload data
    /// that the commit would reject.
    #[n(4)]
    pub condition: WriteCondition,
    /// The commit will set a retention period or a legal hold. This requires a bucket with object
    /// lock.
    #[n(5)]
    pub locks: bool,
    /// `None` uses the bucket's default encryption.
    #[n(6)]
    pub encryption: Option<RequestedEncryption>,
    /// `None` means STANDARD.
    #[n(7)]
    pub storage_class: Option<String>,
    /// Append target. The appended bytes inherit its replication and encryption, overriding the
    /// settings in this request.
    #[n(8)]
    pub appends_to: Option<ObjectId>,
    /// The gateway can send the bytes with the commit, if the OM asks for that.
    #[n(9)]
    #[cbor(default)]
    pub may_inline: bool,
}

/// Handle for an in-progress write, opaque to gateways. Valid until the write is committed, is
/// abandoned or expires.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WriteSession {
    #[n(0)]
    pub object: ObjectId,
    #[n(1)]
    pub bucket: types::BucketId,
    #[n(2)]
    pub opened: Timestamp,
    /// Block replication. `None` uses the bucket's setting.
    #[n(3)]
    pub replication: Option<Replication>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenedKey {
    #[n(0)]
    pub session: WriteSession,
    /// First blocks of the write. Empty if `size` is zero. `allocate_blocks` returns more blocks
    /// for a large object.
    #[n(1)]
    pub blocks: Vec<BlockLocation>,
    /// Maximum size of a block.
    #[n(2)]
    pub block_size: u64,
    /// `None` if the bytes are not encrypted.
    #[n(3)]
    pub encryption: Option<EncryptionParameters>,
    /// Whether the request was allowed only because of an ACL. Always `false` for requests that are
    /// not logged.
    #[n(4)]
    pub needed_acl: bool,
    /// Set if the gateway must send the bytes in [`CommitKey::inline`]. Such a session has no
    /// blocks and need not be abandoned. It expires when the OM's log passes this index.
    #[n(5)]
    pub inline_until: Option<LogIndex>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum OpenKeyRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    /// The request contains `If-Match`, but the key does not exist.
    #[n(3)]
    #[error("no such key")]
    NoSuchKey,
    #[n(4)]
    #[error("too large")]
    TooLarge,
    /// The SCM is in safe mode or has no pipeline.
    #[n(5)]
    #[error("no blocks available: {0}")]
    NoBlocks(#[n(0)] String),
    #[n(6)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    #[n(7)]
    #[error(transparent)]
    Encryption(#[n(0)] EncryptionRejected),
    #[n(8)]
    #[error("no such storage class")]
    InvalidStorageClass,
    /// The append target is no longer the key's current object.
    #[n(9)]
    #[error("the object has changed")]
    BaseChanged,
    #[n(10)]
    #[error("the storage is full")]
    StorageFull,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AllocateBlocks {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub session: WriteSession,
    #[n(2)]
    pub count: u32,
    /// Pipelines to avoid, because the gateway could not write to them.
    #[n(3)]
    pub exclude: Vec<PipelineId>,
    /// Object key and size so far, for quota checks. `None` if [`OpenKey::size`] was given, because
    /// the quotas were checked then.
    #[n(4)]
    pub reached: Option<(ObjectKey, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AllocateRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    /// The session expired, or was committed or abandoned.
    #[n(1)]
    #[error("no such session")]
    NoSuchSession,
    #[n(2)]
    #[error("no blocks available: {0}")]
    NoBlocks(#[n(0)] String),
    #[n(3)]
    #[error("the storage is full")]
    StorageFull,
    #[n(20)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub session: WriteSession,
    #[n(2)]
    pub bucket: BucketPath,
    #[n(3)]
    pub key: ObjectKey,
    /// Blocks of the object, in order. Unused blocks of the session are freed.
    #[n(4)]
    pub blocks: Vec<CommittedBlock>,
    #[n(5)]
    pub etag: ETag,
    #[n(6)]
    pub checksum: Option<ObjectChecksum>,
    #[n(7)]
    pub attributes: ObjectAttributes,
    #[n(8)]
    pub condition: WriteCondition,
    #[n(9)]
    pub lock: Option<ObjectLock>,
    /// Id that the key's parent directory must have, in a file system bucket. `None` accepts any
    /// directory, and creates it if it is missing.
    #[n(10)]
    pub parent: Option<ObjectId>,
    /// `None` if the bytes are in `blocks`.
    #[n(11)]
    pub inline: Option<InlineWrite>,
}

/// Bytes of an object that the OM stores inline.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct InlineWrite {
    #[n(0)]
    pub data: InlineData,
    /// Value of [`OpenedKey::inline_until`].
    #[n(1)]
    pub until: LogIndex,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyCommitted {
    #[n(0)]
    pub etag: ETag,
    #[n(1)]
    pub last_modified: Timestamp,
    /// Present in a versioned bucket.
    #[n(2)]
    pub version: Option<VersionId>,
    #[n(3)]
    pub size: u64,
    #[n(4)]
    pub checksum: Option<ObjectChecksum>,
    /// Time when a lifecycle rule will delete the object.
    #[n(5)]
    pub ends: Option<LifecycleEnd>,
}

/// Time when a lifecycle rule will delete an object or abort an upload, and the id of the rule.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LifecycleEnd {
    #[n(0)]
    pub at: Timestamp,
    #[n(1)]
    pub rule: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CommitRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    /// The session has expired, and its blocks are being freed. The client must retry the write.
    #[n(2)]
    #[error("the session has expired")]
    NoSuchSession,
    #[n(3)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(4)]
    #[error("no such key")]
    NoSuchKey,
    /// The request contains blocks that were not allocated to this session.
    #[n(5)]
    #[error("the blocks belong to another session")]
    ForeignBlock,
    #[n(6)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AbandonKey {
    #[n(0)]
    pub session: WriteSession,
}

/// Bytes or parts that a read needs to locate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum BlockSelection {
    #[n(0)]
    None,
    #[n(1)]
    All,
    #[n(2)]
    Range(#[n(0)] ByteRange),
    #[n(3)]
    Part(#[n(0)] PartNumber),
    /// Lists up to `limit` parts with numbers higher than `after`. The reply contains no block
    /// locations.
    #[n(4)]
    PartList {
        #[n(0)]
        after: u16,
        #[n(1)]
        limit: u16,
    },
    /// Range of an encrypted object's stored bytes, which a gateway requests to continue a read.
    /// The second offset is exclusive.
    #[n(5)]
    Stored(#[n(0)] u64, #[n(1)] u64),
}

/// Purpose of a lookup, which determines the required permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(index_only)]
pub enum LookupPurpose {
    #[default]
    #[n(0)]
    Object,
    #[n(1)]
    Attributes,
    #[n(2)]
    Tagging,
    #[n(3)]
    Retention,
    #[n(4)]
    LegalHold,
    /// Append at offset 0, which creates the object if it does not exist. This requires write
    /// permission and, if the object exists, read permission.
    #[n(5)]
    Append,
    /// Append at an offset greater than 0, which requires an existing object. If there is none, the
    /// error is the same as for a read.
    #[n(6)]
    AppendBehind,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LookupKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub version: Option<VersionId>,
    #[n(4)]
    pub wanted: BlockSelection,
    /// Id of the object that the gateway is already reading. The lookup returns this object even if
    /// the key has newer versions, and fails if the object no longer exists.
    #[n(5)]
    pub pinned: Option<ObjectId>,
    /// The gateway could not read from the previous locations, so the OM must ask the SCM for the
    /// current ones.
    #[n(6)]
    pub refresh: bool,
    #[n(7)]
    pub purpose: LookupPurpose,
    /// No replica could serve the pinned object, so the gateway aborted the client's read. The OM
    /// counts these failures.
    #[n(8)]
    #[cbor(default)]
    pub gave_up: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartInfo {
    #[n(0)]
    pub number: PartNumber,
    #[n(1)]
    pub size: u64,
    #[n(2)]
    pub checksum: Option<Checksum>,
}

/// Object metadata.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ObjectInfo {
    #[n(0)]
    pub object: ObjectId,
    #[n(1)]
    pub size: u64,
    #[n(2)]
    pub etag: ETag,
    #[n(3)]
    pub last_modified: Timestamp,
    #[n(4)]
    pub attributes: ObjectAttributes,
    /// `None` means STANDARD.
    #[n(14)]
    pub storage_class: Option<String>,
    #[n(5)]
    pub checksum: Option<ObjectChecksum>,
    #[n(6)]
    pub owner: DisplayUser,
    /// Set if versioning has ever been enabled on the bucket.
    #[n(7)]
    pub version: Option<VersionId>,
    /// Number of parts in the upload that created the object. `None` if it was written in one
    /// request.
    #[n(8)]
    pub parts: Option<u16>,
    /// The part that `BlockSelection::Part` requested.
    #[n(9)]
    pub part: Option<PartInfo>,
    /// Offset of `part` in the object.
    #[n(10)]
    pub part_offset: Option<u64>,
    #[n(11)]
    pub lock: Option<ObjectLock>,
    /// `None` if the bytes are not encrypted.
    #[n(12)]
    pub encryption: Option<EncryptionInfo>,
    /// Time when a lifecycle rule will delete the object.
    #[n(13)]
    pub ends: Option<LifecycleEnd>,
}

/// A contiguous range of an object's stored bytes, and the block that contains it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockPiece {
    /// Offset of these bytes in the object. For an encrypted object, this is an offset in the
    /// ciphertext.
    #[n(0)]
    pub object_offset: u64,
    /// Offset of these bytes in the block.
    #[n(1)]
    pub block_offset: u64,
    #[n(2)]
    pub length: u64,
    #[n(3)]
    pub location: BlockLocation,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ObjectRead {
    #[n(0)]
    pub info: ObjectInfo,
    /// Pieces covering the requested range, in order. May be truncated (see `more`).
    #[n(1)]
    pub pieces: Vec<BlockPiece>,
    /// Whether `pieces` was truncated. To fetch the rest, repeat the lookup from the end of the
    /// last piece, with `pinned` set.
    #[n(2)]
    pub more: bool,
    /// Parts that `BlockSelection::PartList` requested.
    #[n(3)]
    pub parts: Vec<PartInfo>,
    /// Set if the object is encrypted and the requested range is not empty.
    #[n(4)]
    pub open_with: Option<DecryptionParameters>,
    /// Whether the request was allowed only because of an ACL. Always `false` for requests that are
    /// not logged.
    #[n(5)]
    pub needed_acl: bool,
    /// The object has tags that the requester is not allowed to read. `info` does not contain them.
    #[n(6)]
    pub hides_tags: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum LookupRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such key")]
    NoSuchKey,
    #[n(3)]
    #[error("no such version")]
    NoSuchVersion,
    /// The requested or current version is a delete marker.
    #[n(4)]
    #[error("the version is a delete marker")]
    DeleteMarker(#[n(0)] VersionId),
    #[n(5)]
    #[error("no such part")]
    NoSuchPart,
    /// The pinned object has been replaced or deleted.
    #[n(6)]
    #[error("the object was replaced")]
    Replaced,
    /// The request sets a lock, but Object Lock is not enabled for the bucket.
    #[n(7)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    #[n(8)]
    #[error(transparent)]
    Encryption(#[n(0)] EncryptionRejected),
}

/// Updates one property of an object version, leaving the ETag and everything else unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UpdateVersion {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    /// `None` means the current version.
    #[n(3)]
    pub version: Option<VersionId>,
    #[n(4)]
    pub change: VersionChange,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum VersionChange {
    /// New tags of the version. `None` removes all tags, as in DeleteObjectTagging, which requires
    /// a different permission.
    #[n(0)]
    Tags(#[n(0)] Option<Vec<(String, String)>>),
    #[n(1)]
    Retention {
        #[n(0)]
        retention: Option<Retention>,
        #[n(1)]
        bypass: Bypass,
    },
    #[n(2)]
    LegalHold(#[n(0)] bool),
    /// Sets the modification time. This requires permission to write the object.
    #[n(3)]
    Modified(#[n(0)] Timestamp),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VersionUpdated {
    /// Set if versioning has ever been enabled on the bucket.
    #[n(0)]
    pub version: Option<VersionId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum UpdateVersionRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such key")]
    NoSuchKey,
    #[n(3)]
    #[error("no such version")]
    NoSuchVersion,
    #[n(4)]
    #[error("the version is a delete marker")]
    DeleteMarker(#[n(0)] VersionId),
    #[n(5)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    /// The request would weaken the existing retention.
    #[n(6)]
    #[error("the version is locked")]
    Locked,
    #[n(7)]
    #[error("the object changed after authorization; retry")]
    Changed,
}
