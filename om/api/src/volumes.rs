//! Volumes and their quotas. A volume contains buckets.

use minicbor::{Decode, Encode};
use om_types::{Denied, Quota, Usage, UserId};
use types::{BucketName, BucketPath, Timestamp, VolumeName};

use crate::{DisplayUser, Requester};

/// Creates an empty volume. Only cluster administrators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateVolume {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub name: VolumeName,
    /// Defaults to the requester's account.
    #[n(2)]
    pub owner: Option<UserId>,
    #[n(3)]
    pub quota: Quota,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VolumeInfo {
    #[n(0)]
    pub name: VolumeName,
    /// Owner of the volume. `s3v` belongs to the system.
    #[n(1)]
    pub owner: DisplayUser,
    /// Creation time. It is 0 for `s3v`.
    #[n(2)]
    pub created: Timestamp,
    #[n(3)]
    pub quota: Quota,
    /// Total usage of the buckets in the volume. `None` until buckets from earlier releases have
    /// been counted.
    #[n(4)]
    pub usage: Option<Usage>,
}

/// Returns a volume. A volume is visible only to its owner, to accounts that use it as their
/// default volume, and to cluster administrators.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetVolume {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub name: VolumeName,
}

/// Lists the volumes that the requester can see (see [`GetVolume`]), sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListVolumes {
    #[n(0)]
    pub by: Requester,
    /// Filters the listing by owner.
    #[n(1)]
    pub owner: Option<UserId>,
    #[n(2)]
    pub prefix: String,
    /// Pagination cursor: the listing starts after this name.
    #[n(3)]
    pub after: Option<VolumeName>,
    #[n(4)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VolumePage {
    #[n(0)]
    pub volumes: Vec<VolumeInfo>,
    #[n(1)]
    pub more: bool,
}

/// Deletes a volume that contains no buckets. Only cluster administrators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteVolume {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub name: VolumeName,
}

/// Changes a volume. Fields that are `None` stay unchanged. Only cluster administrators may do
/// this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetVolume {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub name: VolumeName,
    /// New owner. Changing the owner removes the native ACL of the volume.
    #[n(2)]
    pub owner: Option<UserId>,
    #[n(3)]
    pub quota: Option<Quota>,
}

/// Replaces the quota of a bucket. Only cluster administrators and the owner of the volume may do
/// this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetBucketQuota {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub quota: Quota,
}

/// Lists the buckets in a volume, sorted by name. Cluster administrators and the owner of the
/// volume see all buckets. Other accounts see only their own.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListVolumeBuckets {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub volume: VolumeName,
    #[n(2)]
    pub prefix: String,
    /// Pagination cursor: the listing starts after this name.
    #[n(3)]
    pub after: Option<BucketName>,
    #[n(4)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum VolumeRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    #[n(1)]
    #[error("no such volume")]
    NoSuchVolume,
    #[n(2)]
    #[error("the volume already exists")]
    Exists,
    #[n(3)]
    #[error("the volume is not empty")]
    NotEmpty,
    /// The new owner does not exist.
    #[n(4)]
    #[error("no such account")]
    NoSuchUser,
    /// The sum of the bucket byte quotas would exceed the volume's byte quota.
    #[n(5)]
    #[error("the combined bucket quotas would exceed the volume quota")]
    QuotaTooSmall,
    #[n(6)]
    #[error("no such bucket")]
    NoSuchBucket,
    /// The volume cannot be deleted because accounts are still assigned to it.
    #[n(7)]
    #[error("the volume is still assigned to accounts")]
    HasAccounts,
    /// `s3v` always exists and belongs to the system.
    #[n(8)]
    #[error("the volume s3v cannot be deleted or given an owner")]
    Permanent,
    #[n(9)]
    #[error("invalid volume name: it must not be a 12-digit number (reserved for account numbers)")]
    InvalidName,
}

impl CreateVolume {
    /// Checks the name. In an ARN, a volume can take the place of the AWS account number, so the
    /// two must be distinguishable.
    pub fn check(&self) -> Result<(), VolumeRejected> {
        let name = self.name.as_str();
        let is_number = name.len() == 12 && name.bytes().all(|byte| byte.is_ascii_digit());
        if is_number { Err(VolumeRejected::InvalidName) } else { Ok(()) }
    }
}
