//! Object copies that share the stored bytes of their source.

use minicbor::{Decode, Encode};
use om_types::{
    CopyAttributes, ObjectChecksum, PathConflict, QuotaExceeded, ReadConditions, WriteCondition,
};
use types::{BucketPath, ObjectId, ObjectKey, ObjectLock, Precondition, VersionId};

use crate::{
    BucketRejected, EncryptionRejected, EncryptionScheme, KeyCommitted, RequestedEncryption,
    Requester,
};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopyKey {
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
    #[n(5)]
    pub bucket: BucketPath,
    #[n(6)]
    pub key: ObjectKey,
    #[n(7)]
    pub attributes: CopyAttributes,
    #[n(8)]
    pub condition: WriteCondition,
    /// Storage class of the copy. `None` means STANDARD, because a copy never inherits the class of
    /// its source.
    #[n(9)]
    pub storage_class: Option<String>,
    /// Checksum that replaces the source's checksum. `source_conditions` must contain the source's
    /// ETag, so that the copy fails if the source has changed since this checksum was computed.
    #[n(10)]
    pub checksum: Option<ObjectChecksum>,
    /// Object Lock settings for the copy. Never inherited from the source.
    #[n(11)]
    pub lock: Option<ObjectLock>,
    /// Replacement tags. `None` keeps the source's tags.
    #[n(12)]
    pub tags: Option<Vec<(String, String)>>,
    /// `None` uses the bucket's default encryption. Never inherited from the source.
    #[n(13)]
    pub encryption: Option<RequestedEncryption>,
    /// Id of the source object, if the source and the copy are encrypted with the same
    /// customer-provided key (SSE-C).
    #[n(14)]
    pub same_key_as: Option<ObjectId>,
    /// Website redirect for the copy; never inherited from the source. Ignored if `attributes`
    /// supplies replacement attributes, which carry their own redirect.
    #[n(15)]
    pub website_redirect: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyCopied {
    #[n(0)]
    pub committed: KeyCommitted,
    #[n(1)]
    pub source_version: Option<VersionId>,
    /// Encryption of the copy.
    #[n(2)]
    pub encryption: Option<EncryptionScheme>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CopyRejected {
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
    /// A condition on the source or on the destination is not met.
    #[n(5)]
    #[error("precondition failed")]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(7)]
    #[error("no such key")]
    NoSuchKey,
    /// The request copies an object onto itself without changing anything.
    #[n(8)]
    #[error("the copy would change nothing")]
    OntoItself,
    /// The source is larger than the limit for a single copy.
    #[n(9)]
    #[error("the source is too large for one copy")]
    TooLarge,
    #[n(10)]
    #[error("Object Lock is not enabled for this bucket")]
    NoObjectLock,
    /// The copy cannot share the stored bytes of its source. The gateway must copy the bytes
    /// itself.
    #[n(11)]
    #[error("the gateway must copy the bytes")]
    NeedsBytes,
    #[n(12)]
    #[error(transparent)]
    Encryption(#[n(0)] EncryptionRejected),
    #[n(13)]
    #[error("no such storage class")]
    InvalidStorageClass,
    #[n(14)]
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
