//! Volume and bucket rows.

use minicbor::{Decode, Encode};
use om_types::{BucketLayout, UserId, Versioning};
use types::{
    BucketId, BucketLock, BucketName, BucketPath, LogIndex, Replication, Timestamp, VolumeName,
};

/// A volume, which groups buckets. S3 buckets are in the `s3v` volume by default. This volume
/// always exists and has no row.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VolumeRow {
    #[n(0)]
    pub owner: UserId,
    #[n(1)]
    pub created: Timestamp,
}

/// A bucket.
///
/// ```text
/// BUCKET_NAMES  volume \0 name              → BucketId
/// BUCKETS       bucket id be64              → BucketRow
/// USER_BUCKETS  owner \0 volume \0 name     → BucketId
/// ```
/// Rows inside a bucket are keyed by the bucket's id, which is the index of the log entry that
/// created it. A new bucket with the name of a deleted one therefore inherits nothing.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketRow {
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
    /// LocationConstraint, as the client sent it.
    #[n(5)]
    pub location: Option<String>,
    #[n(6)]
    pub layout: BucketLayout,
    #[n(7)]
    pub replication: Replication,
    #[n(8)]
    pub versioning: Versioning,
    /// Object Lock configuration. Requires versioning.
    #[n(9)]
    pub object_lock: Option<BucketLock>,
    /// Index of the log entry that last changed access to the bucket: its policy, ACL, object
    /// ownership, public access block or request payment. `None` means that none of these has ever
    /// been set, so there is nothing to look up.
    #[n(10)]
    pub access_rules: Option<LogIndex>,
    /// Index of the log entry that set the lifecycle rules. `None` means that there are no rules to
    /// look up.
    #[n(11)]
    pub lifecycle: Option<LogIndex>,
    /// Index of the log entry that set the notification configuration. `None` means that there is
    /// none to look up.
    #[n(12)]
    pub notifications: Option<LogIndex>,
    /// Index of the log entry that last changed the native ACL of the bucket or of a prefix. A
    /// change to the native ACL of a key sets this field only if it is still `None`. `None` means
    /// that there are no native ACLs to look up.
    #[n(13)]
    pub native_acls: Option<LogIndex>,
}

impl BucketRow {
    pub fn path(&self) -> BucketPath {
        BucketPath::new(self.volume.clone(), self.name.clone())
    }

    /// Returns the ARN of the bucket. It includes the volume, so it identifies the same bucket for
    /// all callers.
    pub fn arn(&self) -> String {
        self.path().arn()
    }
}

pub(crate) fn name_key(volume: &VolumeName, name: &BucketName) -> Vec<u8> {
    [volume.as_str().as_bytes(), b"\0", name.as_str().as_bytes()].concat()
}

pub(crate) fn bucket_key(id: BucketId) -> [u8; 8] {
    id.0.to_be_bytes()
}

pub(crate) fn user_bucket_prefix(owner: &UserId, volume: &VolumeName) -> Vec<u8> {
    [owner.0.as_bytes(), b"\0", volume.as_str().as_bytes(), b"\0"].concat()
}

pub(crate) fn user_bucket_key(owner: &UserId, volume: &VolumeName, name: &BucketName) -> Vec<u8> {
    let mut key = user_bucket_prefix(owner, volume);
    key.extend_from_slice(name.as_str().as_bytes());
    key
}
