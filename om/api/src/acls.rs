//! Access control lists of buckets and objects.

use minicbor::{Decode, Encode};
use types::{AclGroup, AclPermission, AclRequest, BucketPath, ObjectKey, VersionId};

use crate::{BucketRejected, DisplayUser, Requester};

/// Bucket or object to which an ACL belongs.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AclTarget {
    #[n(0)]
    Bucket,
    #[n(1)]
    Object {
        #[n(0)]
        key: ObjectKey,
        /// `None` means the current version.
        #[n(1)]
        version: Option<VersionId>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetAcl {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub of: AclTarget,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum GranteeInfo {
    #[n(0)]
    User(#[n(0)] DisplayUser),
    #[n(1)]
    Group(#[n(0)] AclGroup),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GrantInfo {
    #[n(0)]
    pub grantee: GranteeInfo,
    #[n(1)]
    pub permission: AclPermission,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AclInfo {
    #[n(0)]
    pub owner: DisplayUser,
    #[n(1)]
    pub grants: Vec<GrantInfo>,
    /// Version of the object, if the bucket is or was versioned.
    #[n(2)]
    pub version: Option<VersionId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetAcl {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub of: AclTarget,
    #[n(3)]
    pub acl: AclRequest,
    /// Owner specified in the client's ACL. An ACL cannot transfer ownership, so the request is
    /// denied unless this matches the current owner.
    #[n(4)]
    pub owner: Option<String>,
}

/// Result of setting an ACL: the version of the object, if the bucket is or was versioned.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AclSet {
    #[n(0)]
    pub version: Option<VersionId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AclRejected {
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
    #[error("the object changed after authorization; retry")]
    Changed,
}
