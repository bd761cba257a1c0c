//! Bucket access settings: policy, ACL, public access block and object ownership.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketPolicy.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html>

use minicbor::{Decode, Encode};
use types::Acl;

use crate::Invalid;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct PublicAccessBlock {
    /// Rejects new public ACLs.
    #[n(0)]
    pub block_public_acls: bool,
    /// Ignores public grants in existing ACLs.
    #[n(1)]
    pub ignore_public_acls: bool,
    /// Rejects new public policies.
    #[n(2)]
    pub block_public_policy: bool,
    /// If the bucket's policy is public, allows access only to users of the owner's account.
    #[n(3)]
    pub restrict_public_buckets: bool,
}

impl PublicAccessBlock {
    /// Merges two settings. The result blocks whatever either of them blocks.
    pub fn and(self, other: Self) -> Self {
        Self {
            block_public_acls: self.block_public_acls || other.block_public_acls,
            ignore_public_acls: self.ignore_public_acls || other.ignore_public_acls,
            block_public_policy: self.block_public_policy || other.block_public_policy,
            restrict_public_buckets: self.restrict_public_buckets || other.restrict_public_buckets,
        }
    }

    pub(crate) fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// The object ownership setting. The S3 document has a list of rules, which must contain exactly
/// one rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct OwnershipControls {
    #[n(0)]
    pub ownership: ObjectOwnership,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ObjectOwnership {
    /// The bucket's owner owns all objects, and ACLs are disabled.
    #[n(0)]
    BucketOwnerEnforced,
    /// The bucket's owner owns objects that are uploaded with the ACL `bucket-owner-full-control`.
    #[n(1)]
    BucketOwnerPreferred,
    #[n(2)]
    ObjectWriter,
}

impl ObjectOwnership {
    pub const ALL: [Self; 3] =
        [Self::BucketOwnerEnforced, Self::BucketOwnerPreferred, Self::ObjectWriter];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::BucketOwnerEnforced => "BucketOwnerEnforced",
            Self::BucketOwnerPreferred => "BucketOwnerPreferred",
            Self::ObjectWriter => "ObjectWriter",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|ownership| ownership.as_str() == text)
    }
}

impl OwnershipControls {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// Policy text, exactly as the client sent it. Parsed at authorization time.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketPolicy {
    #[n(0)]
    pub text: String,
    /// Whether the policy can lock out the bucket's owner. If it is false, the owner can always
    /// change the policy. Clients opt in with `x-amz-confirm-remove-self-bucket-access`.
    #[n(1)]
    pub binds_owner: bool,
}

impl BucketPolicy {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        if self.text.is_empty() {
            Err(Invalid::Policy("Policies must be valid JSON".into()))
        } else {
            Ok(())
        }
    }
}

/// The ACL of a bucket, with its grantees resolved to users.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketAcl {
    #[n(0)]
    pub acl: Acl,
}

impl BucketAcl {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        if self.acl.grants.len() > Acl::MAX_GRANTS { Err(Invalid::Schema) } else { Ok(()) }
    }
}
