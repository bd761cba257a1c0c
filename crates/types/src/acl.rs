//! Access control lists (ACLs), S3's oldest way to grant access to buckets and objects.

use minicbor::{Decode, Encode};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum AclPermission {
    /// On a bucket: list its objects. On an object: read its data.
    #[n(0)]
    Read,
    /// On a bucket: create and delete objects. Has no effect on an object.
    #[n(1)]
    Write,
    #[n(2)]
    ReadAcp,
    #[n(3)]
    WriteAcp,
    #[n(4)]
    FullControl,
}

impl AclPermission {
    /// All permissions, in the order in which the gateway reads the `x-amz-grant-…` headers.
    pub const ALL: [Self; 5] =
        [Self::Read, Self::Write, Self::ReadAcp, Self::WriteAcp, Self::FullControl];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "READ",
            Self::Write => "WRITE",
            Self::ReadAcp => "READ_ACP",
            Self::WriteAcp => "WRITE_ACP",
            Self::FullControl => "FULL_CONTROL",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|permission| permission.as_str() == text)
    }

    pub fn includes(self, other: Self) -> bool {
        self == Self::FullControl || self == other
    }
}

/// Predefined groups of grantees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum AclGroup {
    /// Everyone, including anonymous requesters.
    #[n(0)]
    AllUsers,
    /// Every authenticated user, of any account.
    #[n(1)]
    AuthenticatedUsers,
    /// The service that delivers access logs.
    #[n(2)]
    LogDelivery,
}

impl AclGroup {
    pub const ALL: [Self; 3] = [Self::AllUsers, Self::AuthenticatedUsers, Self::LogDelivery];

    pub fn uri(self) -> &'static str {
        match self {
            Self::AllUsers => "http://acs.amazonaws.com/groups/global/AllUsers",
            Self::AuthenticatedUsers => "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
            Self::LogDelivery => "http://acs.amazonaws.com/groups/s3/LogDelivery",
        }
    }

    pub fn parse(uri: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|group| group.uri() == uri)
    }

    /// Returns whether a grant to this group makes an ACL public, as S3 defines it.
    pub fn is_public(self) -> bool {
        matches!(self, Self::AllUsers | Self::AuthenticatedUsers)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Grantee {
    /// A user, by canonical ID.
    #[n(0)]
    User(#[n(0)] String),
    #[n(1)]
    Group(#[n(0)] AclGroup),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Grant {
    #[n(0)]
    pub grantee: Grantee,
    #[n(1)]
    pub permission: AclPermission,
}

/// An access control list. Grants are in the order in which S3 returns them. An empty list gives
/// access only to the owner.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Acl {
    #[n(0)]
    pub grants: Vec<Grant>,
}

impl Acl {
    /// Maximum number of grants that S3 accepts in one ACL.
    pub const MAX_GRANTS: usize = 100;

    pub fn private(owner: &str) -> Self {
        Self {
            grants: vec![Grant {
                grantee: Grantee::User(owner.to_owned()),
                permission: AclPermission::FullControl,
            }],
        }
    }

    pub fn is_public(&self) -> bool {
        self.grants
            .iter()
            .any(|grant| matches!(grant.grantee, Grantee::Group(group) if group.is_public()))
    }

    /// Returns whether only the owner has access.
    pub fn is_private_to(&self, owner: &str) -> bool {
        self.grants.iter().all(|grant| matches!(&grant.grantee, Grantee::User(id) if id == owner))
    }
}

/// Predefined ACLs that a request can specify in `x-amz-acl`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum CannedAcl {
    #[n(0)]
    Private,
    #[n(1)]
    PublicRead,
    #[n(2)]
    PublicReadWrite,
    #[n(3)]
    AuthenticatedRead,
    /// Applies only to objects, like `BucketOwnerFullControl`.
    #[n(4)]
    BucketOwnerRead,
    #[n(5)]
    BucketOwnerFullControl,
    #[n(6)]
    LogDeliveryWrite,
}

impl CannedAcl {
    pub const ALL: [Self; 7] = [
        Self::Private,
        Self::PublicRead,
        Self::PublicReadWrite,
        Self::AuthenticatedRead,
        Self::BucketOwnerRead,
        Self::BucketOwnerFullControl,
        Self::LogDeliveryWrite,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Private => "private",
            Self::PublicRead => "public-read",
            Self::PublicReadWrite => "public-read-write",
            Self::AuthenticatedRead => "authenticated-read",
            Self::BucketOwnerRead => "bucket-owner-read",
            Self::BucketOwnerFullControl => "bucket-owner-full-control",
            Self::LogDeliveryWrite => "log-delivery-write",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|canned| canned.as_str() == text)
    }

    /// Returns the grants to groups, in the order in which S3 returns them. The owner's
    /// full-control grant comes after them.
    pub fn groups(self) -> &'static [(AclGroup, AclPermission)] {
        match self {
            Self::Private | Self::BucketOwnerRead | Self::BucketOwnerFullControl => &[],
            Self::PublicRead => &[(AclGroup::AllUsers, AclPermission::Read)],
            Self::PublicReadWrite => &[
                (AclGroup::AllUsers, AclPermission::Read),
                (AclGroup::AllUsers, AclPermission::Write),
            ],
            Self::AuthenticatedRead => &[(AclGroup::AuthenticatedUsers, AclPermission::Read)],
            Self::LogDeliveryWrite => &[
                (AclGroup::LogDelivery, AclPermission::Write),
                (AclGroup::LogDelivery, AclPermission::ReadAcp),
            ],
        }
    }
}

/// A grantee as specified in a request, not yet resolved to a user.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum GranteeName {
    #[n(0)]
    Id(#[n(0)] String),
    #[n(1)]
    Email(#[n(0)] String),
    #[n(2)]
    Group(#[n(0)] AclGroup),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GrantRequest {
    #[n(0)]
    pub grantee: GranteeName,
    #[n(1)]
    pub permission: AclPermission,
}

/// An ACL as requested by a client. Its grantees have not been resolved to users yet.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AclRequest {
    #[n(0)]
    Canned(#[n(0)] CannedAcl),
    #[n(1)]
    Grants(#[n(0)] Vec<GrantRequest>),
}
