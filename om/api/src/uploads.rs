//! Multipart uploads.

use minicbor::{Decode, Encode};
use om_types::{
    ByteRange, CommittedBlock, CompletedPart, ObjectAttributes, ObjectChecksum, PathConflict,
    QuotaExceeded, ReadConditions, WriteCondition,
};
use types::{
    BucketPath, Checksum, ChecksumAlgorithm, ChecksumType, ETag, ObjectId, ObjectKey, PartNumber,
    Precondition, RangeSource, Timestamp, UploadId, VersionId,
};

use crate::{
    BucketRejected, DisplayUser, EncryptionInfo, EncryptionRejected, LifecycleEnd,
    RequestedEncryption, Requester, WriteSession,
};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateUpload {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub attributes: ObjectAttributes,
    #[n(4)]
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    #[n(5)]
    pub lock: Option<types::ObjectLock>,
    /// `None` uses the bucket's default encryption.
    #[n(6)]
    pub encryption: Option<RequestedEncryption>,
    /// `None` means STANDARD.
    #[n(7)]
    pub storage_class: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UploadCreated {
    #[n(0)]
    pub upload: UploadId,
    /// `None` if the parts are not encrypted.
    #[n(1)]
    pub encryption: Option<EncryptionInfo>,
    /// Time when a lifecycle rule will abort the upload.
    #[n(2)]
    pub ends: Option<LifecycleEnd>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CreateUploadRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    #[n(3)]
    #[error(transparent)]
    Encryption(#[n(0)] EncryptionRejected),
    #[n(4)]
    #[error("no such storage class")]
    InvalidStorageClass,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenPart {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub upload: UploadId,
    #[n(4)]
    pub part: PartNumber,
    #[n(5)]
    pub size: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum OpenPartRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such upload")]
    NoSuchUpload,
    #[n(3)]
    #[error("too large")]
    TooLarge,
    #[n(4)]
    #[error("no blocks available: {0}")]
    NoBlocks(#[n(0)] String),
    #[n(5)]
    #[error(transparent)]
    Encryption(#[n(0)] EncryptionRejected),
    #[n(6)]
    #[error("the storage is full")]
    StorageFull,
    #[n(20)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitPart {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub session: WriteSession,
    #[n(2)]
    pub bucket: BucketPath,
    #[n(3)]
    pub key: ObjectKey,
    #[n(4)]
    pub upload: UploadId,
    #[n(5)]
    pub part: PartNumber,
    #[n(6)]
    pub blocks: Vec<CommittedBlock>,
    #[n(7)]
    pub etag: ETag,
    #[n(8)]
    pub checksum: Option<Checksum>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartCommitted {
    #[n(0)]
    pub etag: ETag,
    #[n(1)]
    pub last_modified: Timestamp,
    #[n(2)]
    pub size: u64,
    /// Version of the source, if the part is a copy.
    #[n(3)]
    pub source_version: Option<VersionId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CommitPartRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such upload")]
    NoSuchUpload,
    #[n(3)]
    #[error("the session has expired")]
    NoSuchSession,
    #[n(4)]
    #[error("the blocks belong to another session")]
    ForeignBlock,
    #[n(20)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

/// Creates a part from a range of another object, without reading the bytes. The upload must not
/// have a checksum algorithm, and neither the source nor the upload may be encrypted. The part's
/// ETag is derived from the source's ETag and the range, because the MD5 of the range is not known.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopyPart {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub source_bucket: BucketPath,
    #[n(2)]
    pub source_key: ObjectKey,
    #[n(3)]
    pub source_version: Option<VersionId>,
    #[n(4)]
    pub source_conditions: ReadConditions,
    /// Range to copy, which must lie within the source. `None` copies the whole source.
    #[n(5)]
    pub range: Option<ByteRange>,
    #[n(6)]
    pub bucket: BucketPath,
    #[n(7)]
    pub key: ObjectKey,
    #[n(8)]
    pub upload: UploadId,
    #[n(9)]
    pub part: PartNumber,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CopyPartRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(1)]
    #[error("no such source bucket")]
    NoSuchSourceBucket,
    #[n(2)]
    #[error("no such source key")]
    NoSuchSourceKey,
    #[n(3)]
    #[error("no such source version")]
    NoSuchSourceVersion,
    #[n(4)]
    #[error("the source is a delete marker")]
    SourceIsDeleteMarker,
    #[n(5)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(7)]
    #[error("no such upload")]
    NoSuchUpload,
    /// The range extends past the end of the source.
    #[n(8)]
    #[error("the range is outside the source")]
    InvalidRange,
    #[n(9)]
    #[error("too large")]
    TooLarge,
    /// The upload needs checksums, or the source or the upload is encrypted. The gateway must read
    /// the source and write the part.
    #[n(10)]
    #[error("the gateway must copy the bytes")]
    NeedsBytes,
    #[n(11)]
    #[error("the object changed after authorization; retry")]
    Changed,
    #[n(20)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListParts {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub upload: UploadId,
    /// Returns only parts with a higher number. 0 returns all.
    #[n(4)]
    pub after: u16,
    #[n(5)]
    pub limit: u32,
    /// Set if the gateway needs the parts for an UploadPart or CompleteMultipartUpload request.
    /// This requires write permission instead of permission to list parts.
    #[n(6)]
    pub to_write: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartSummary {
    #[n(0)]
    pub number: PartNumber,
    #[n(1)]
    pub size: u64,
    #[n(2)]
    pub etag: ETag,
    #[n(3)]
    pub last_modified: Timestamp,
    #[n(4)]
    pub checksum: Option<Checksum>,
    /// Id of the part's data. It changes when the part is uploaded again.
    #[n(5)]
    pub object: ObjectId,
    /// Source range of a copied part. Set only if the checksum of the whole source object is known.
    /// The gateway uses that checksum if consecutive parts together cover the whole source object.
    #[n(6)]
    pub range_of: Option<Box<RangeSource>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UploadInfo {
    #[n(0)]
    pub initiator: DisplayUser,
    #[n(1)]
    pub owner: DisplayUser,
    #[n(2)]
    pub initiated: Timestamp,
    #[n(3)]
    pub storage_class: Option<String>,
    #[n(4)]
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    /// Result of the upload, if it was already completed. As in S3, repeating an identical
    /// completion returns the first result.
    #[n(5)]
    pub completed: Option<Box<crate::KeyCommitted>>,
    #[n(6)]
    pub encryption: Option<EncryptionInfo>,
    /// Time when a lifecycle rule will abort the upload. ListMultipartUploads does not return it.
    #[n(7)]
    pub ends: Option<LifecycleEnd>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartPage {
    #[n(0)]
    pub upload: UploadInfo,
    #[n(1)]
    pub parts: Vec<PartSummary>,
    #[n(2)]
    pub more: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum UploadRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such upload")]
    NoSuchUpload,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CompleteUpload {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub upload: UploadId,
    /// Parts in ascending order. All other parts are freed.
    #[n(4)]
    pub parts: Vec<CompletedPart>,
    /// Multipart ETag, computed by the gateway from the part ETags.
    #[n(5)]
    pub etag: ETag,
    #[n(6)]
    pub checksum: Option<ObjectChecksum>,
    #[n(7)]
    pub condition: WriteCondition,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CompleteUploadRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such upload")]
    NoSuchUpload,
    /// The part is missing or has a different ETag.
    #[n(3)]
    #[error("part {0} does not exist or has a different ETag")]
    InvalidPart(#[n(0)] u16),
    #[n(4)]
    #[error("parts are not in ascending order")]
    InvalidPartOrder,
    /// A part other than the last one is smaller than 5 MiB.
    #[n(5)]
    #[error("part {0} is too small")]
    PartTooSmall(#[n(0)] u16),
    /// The part was re-uploaded after it was listed. List the parts again and retry the completion.
    #[n(6)]
    #[error("part {0} was re-uploaded; list the parts and retry")]
    PartChanged(#[n(0)] u16),
    #[n(7)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(8)]
    #[error("no such key")]
    NoSuchKey,
    #[n(9)]
    #[error("the object is too large")]
    TooLarge,
    /// The key causes a path conflict in a file system bucket.
    #[n(20)]
    #[error(transparent)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    #[error(transparent)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AbortUpload {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub upload: UploadId,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AbortUploadRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("no such upload")]
    NoSuchUpload,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListUploads {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub prefix: String,
    #[n(3)]
    pub delimiter: Option<String>,
    #[n(4)]
    pub key_marker: Option<String>,
    /// Resume after this upload id within `key_marker`. `None` skips all uploads for that key.
    #[n(5)]
    pub upload_marker: Option<UploadId>,
    #[n(6)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UploadSummary {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub upload: UploadId,
    #[n(2)]
    pub info: UploadInfo,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UploadPage {
    #[n(0)]
    pub uploads: Vec<UploadSummary>,
    #[n(1)]
    pub common_prefixes: Vec<String>,
    #[n(2)]
    pub next_key_marker: Option<String>,
    #[n(3)]
    pub next_upload_marker: Option<UploadId>,
}
