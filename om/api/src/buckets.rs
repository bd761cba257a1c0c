//! Buckets.

use bucket_config::BucketTags;
use bucket_config::access::ObjectOwnership;
use minicbor::{Decode, Encode};
use om_types::{BucketLayout, Denied, Quota, Usage, UserId, Versioning};
use types::{
    BucketId, BucketLock, BucketName, BucketPath, DefaultRetention, Replication, Timestamp,
    VolumeName,
};

use crate::{DisplayUser, Requester};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateBucket {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    /// LocationConstraint, as the client sent it.
    #[n(2)]
    pub location: Option<String>,
    // Field 3 was the volume, which is now part of `bucket`.
    /// Owner of the bucket. `None` means the requester.
    #[n(4)]
    pub owner: Option<UserId>,
    /// Enables Object Lock, which implies versioning.
    #[n(5)]
    pub object_lock: bool,
    #[n(6)]
    pub ownership: Option<ObjectOwnership>,
    #[n(7)]
    pub tags: Option<BucketTags>,
    /// `None` means the default layout from the configuration.
    #[n(8)]
    pub layout: Option<BucketLayout>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketInfo {
    #[n(0)]
    pub id: BucketId,
    #[n(1)]
    pub name: BucketName,
    #[n(2)]
    pub volume: VolumeName,
    #[n(3)]
    pub owner: DisplayUser,
    #[n(4)]
    pub created: Timestamp,
    #[n(5)]
    pub location: Option<String>,
    #[n(6)]
    pub layout: BucketLayout,
    #[n(7)]
    pub replication: Replication,
    #[n(8)]
    pub versioning: Versioning,
    #[n(9)]
    pub object_lock: Option<BucketLock>,
    #[n(10)]
    #[cbor(default)]
    pub quota: Quota,
    /// `None` if the bucket was created by an earlier release and its objects have not been counted
    /// yet.
    #[n(11)]
    pub usage: Option<Usage>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum CreateBucketRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    /// The requester already owns the bucket, with the same settings. In us-east-1, S3 returns 200
    /// for this.
    #[n(1)]
    #[error("the requester already owns this bucket")]
    OwnedByYou(#[n(0)] Box<BucketInfo>),
    #[n(2)]
    #[error("the bucket belongs to another account")]
    Exists,
    #[n(3)]
    #[error("the requester has reached the maximum number of buckets")]
    TooMany,
    /// The request disables ACLs, but contains an ACL.
    #[n(4)]
    #[error("the request specifies an ACL but also disables ACLs for the bucket")]
    AclWithoutAcls,
    #[n(5)]
    #[error("no such volume")]
    NoSuchVolume,
    /// The requester owns the bucket, but its settings differ from the requested ones.
    #[n(6)]
    #[error("the requester already owns this bucket, with different settings")]
    OwnedWithOtherSettings,
    /// The request enables object lock for a file system bucket, which does not support versioning.
    #[n(20)]
    #[error("buckets with the file system layout do not support object lock")]
    FileSystem,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteBucket {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum DeleteBucketRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    /// The bucket still contains objects or versions. Incomplete uploads do not count: they are
    /// deleted with the bucket.
    #[n(2)]
    #[error("the bucket is not empty")]
    NotEmpty,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetBucket {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub purpose: BucketPurpose,
}

/// Bucket property that a request reads. Each one requires a different permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum BucketPurpose {
    /// Check whether the bucket exists.
    #[n(0)]
    Head,
    #[n(1)]
    Location,
    #[n(2)]
    Versioning,
    #[n(3)]
    ObjectLock,
}

/// Enables or suspends versioning. Once enabled, versioning can be suspended, but never disabled.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetVersioning {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    /// `false` suspends versioning.
    #[n(2)]
    pub enabled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SetVersioningRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    /// Versioning cannot be suspended in a bucket with object lock.
    #[n(2)]
    #[error("Object Lock is enabled for this bucket")]
    HasObjectLock,
    /// File system buckets do not support versioning.
    #[n(20)]
    #[error("buckets with the file system layout do not support versioning")]
    FileSystem,
}

/// Enables object lock for a versioned bucket, or changes the default retention.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetBucketLock {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub default: Option<DefaultRetention>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SetBucketLockRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("the bucket is not versioned")]
    NotVersioned,
    /// File system buckets do not support versioning.
    #[n(20)]
    #[error("buckets with the file system layout do not support versioning")]
    FileSystem,
}

/// Rejections common to all calls on existing buckets. Calls with additional rejections wrap this
/// type in a variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum BucketRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(
        #[n(0)]
        #[from]
        Denied,
    ),
    #[n(1)]
    #[error("no such bucket")]
    NoSuchBucket,
}

/// Lists the requester's buckets, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListBuckets {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub prefix: String,
    /// Pagination cursor: the listing starts after this name.
    #[n(2)]
    pub after: Option<String>,
    #[n(3)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketPage {
    #[n(0)]
    pub owner: Option<DisplayUser>,
    #[n(1)]
    pub buckets: Vec<BucketInfo>,
    #[n(2)]
    pub more: bool,
}
