//! Change feed types: volumes, buckets, keys and changes to them.

use minicbor::{Decode, Encode};
use types::{BucketId, BucketName, ETag, ObjectId, Timestamp, VersionId, VolumeName};

use crate::{BucketLayout, Quota, UserId, Versioning};

/// A volume, a bucket or a key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum NamespaceItem {
    #[n(0)]
    Volume(#[n(0)] VolumeItem),
    #[n(1)]
    Bucket(#[n(0)] BucketItem),
    #[n(2)]
    Key(#[n(0)] KeyItem),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VolumeItem {
    #[n(0)]
    pub name: VolumeName,
    /// `None` for `s3v`, which belongs to the system.
    #[n(1)]
    pub owner: Option<UserId>,
    /// `None` for `s3v`, which always exists.
    #[n(2)]
    pub created: Option<Timestamp>,
    #[n(3)]
    pub quota: Quota,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketItem {
    #[n(0)]
    pub id: BucketId,
    #[n(1)]
    pub volume: VolumeName,
    #[n(2)]
    pub name: BucketName,
    #[n(3)]
    pub owner: UserId,
    #[n(4)]
    pub created: Timestamp,
    #[n(5)]
    pub layout: BucketLayout,
    #[n(6)]
    pub versioning: Versioning,
    #[n(7)]
    pub quota: Quota,
}

/// A key's current object, or a directory in a file system bucket.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyItem {
    #[n(0)]
    pub at: KeyPlace,
    /// Object id. A directory's children refer to it as their `parent`.
    #[n(1)]
    pub object: ObjectId,
    #[n(2)]
    pub size: u64,
    #[n(3)]
    pub etag: ETag,
    #[n(4)]
    pub modified: Timestamp,
    #[n(5)]
    pub owner: UserId,
    #[n(6)]
    pub version: VersionId,
    /// `None` means `STANDARD`.
    #[n(7)]
    pub storage_class: Option<String>,
}

/// Position of a key in the namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct KeyPlace {
    #[n(0)]
    pub bucket: BucketId,
    /// Parent directory id (0 for the root). `None` in flat buckets.
    #[n(1)]
    pub parent: Option<ObjectId>,
    /// The full key in a flat bucket, otherwise the last path component. Directory names end with a
    /// slash.
    #[n(2)]
    pub name: String,
}

/// Identifies a volume, a bucket or a key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum ItemId {
    #[n(0)]
    Volume(#[n(0)] VolumeName),
    #[n(1)]
    Bucket(#[n(0)] BucketId),
    #[n(2)]
    Key(#[n(0)] KeyPlace),
}

impl NamespaceItem {
    pub fn id(&self) -> ItemId {
        match self {
            Self::Volume(volume) => ItemId::Volume(volume.name.clone()),
            Self::Bucket(bucket) => ItemId::Bucket(bucket.id),
            Self::Key(key) => ItemId::Key(key.at.clone()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum NamespaceChange {
    /// Adds an item, or replaces the one with the same id.
    #[n(0)]
    Put(#[n(0)] NamespaceItem),
    #[n(1)]
    Delete(#[n(0)] ItemId),
}
