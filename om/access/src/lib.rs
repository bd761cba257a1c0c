//! Authorization: decides what each request may do.
//!
//! [`identify`] finds the user that a verified signature currently belongs to. For an action on a
//! bucket or its contents, an [`AuthzContext`] then combines this identity, the properties of the
//! request ([`RequestProperties`]), the rules of the bucket ([`BucketAccessRules`]: policy, ACL,
//! object ownership and public access block), and the ACL of the object. [`administer`] decides all
//! other actions.
//!
//! Invariants:
//! - Access is denied by default. Only ownership, a policy or an ACL can allow it.
//! - An explicit denial applies to everybody, including the bucket's owner and administrators. The
//!   only exception is that the owner can always read and replace the bucket policy itself, unless
//!   the owner gave up this right.
//! - An object belongs to the account that wrote it. The bucket owner can read another account's
//!   object only if granted access.
//! - If a bucket has no access settings, authorization needs no extra row reads.
//!
//! All functions here are pure. They read `om-core` rows but never modify them.

mod account;
mod acl;
mod actions;
mod bucket_access_rules;
mod context;
mod effective_policies;
mod identity;
mod native;
mod request_properties;
mod simulate;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

use om_types::AccessKeyId;
use types::BucketId;

pub use account::{
    AdminAction, Sts, VolumeAclAction, administer, authorize_assume_role, authorize_iam,
    authorize_volume_acl, explain, explain_iam,
};
pub use acl::{bucket_acl, object_acl};
pub use actions::{permission_to_delete, permission_to_get, permission_to_put};
pub use bucket_access_rules::BucketAccessRules;
pub use context::{Authorizer, AuthzContext, NewObjectAccess, Target};
pub use effective_policies::{EffectivePolicies, IdentityRef};
pub use identity::{
    Identity, LogSource, Member, NoCache, PolicySource, Session, identify, is_alive,
    session_policies,
};
pub use om_types::{AuthType, Denied};
pub use request_properties::{PASSED_HEADERS, RequestProperties};
pub use simulate::simulate;

/// Action on a bucket or its contents: one of S3's permissions.
pub use om_policy::Permission as Action;

/// Sender of a request whose signature has been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Requester {
    Anonymous,
    Signed {
        access_key: AccessKeyId,
        secret_version: u64,
    },
    System,
    /// The service that writes access logs. One log object can contain records for several buckets.
    LogDelivery {
        of: Vec<BucketId>,
    },
}
