//! Accounts and their identities.

use minicbor::{Decode, Encode};
use types::IamError;

/// Resources that block account deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AccountResource {
    #[n(0)]
    #[error("buckets")]
    Buckets,
    #[n(1)]
    #[error("users")]
    Users,
    #[n(2)]
    #[error("groups")]
    Groups,
    #[n(3)]
    #[error("roles")]
    Roles,
    #[n(4)]
    #[error("managed policies")]
    Policies,
    #[n(5)]
    #[error("identity providers")]
    Providers,
    /// The account owns a volume that contains other accounts' buckets.
    #[n(6)]
    #[error("a volume that contains other accounts' buckets")]
    Volume,
    /// The account owns volumes besides the one that contains its buckets.
    #[n(7)]
    #[error("other volumes, which need a new owner")]
    OtherVolumes,
}

/// Name and text of a policy.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NamedPolicy {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub text: String,
}

/// Policies that the configuration attaches to a user, a group or a role. Other policies that are
/// already attached stay attached.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct DesiredPolicies {
    /// Managed policies, by ARN or by name. A name can refer to the account's own policy or to an
    /// AWS managed policy.
    #[n(0)]
    pub policies: Vec<String>,
    #[n(1)]
    pub inline: Vec<NamedPolicy>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct DesiredGroup {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub permissions: DesiredPolicies,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct DesiredRole {
    #[n(0)]
    pub name: String,
    /// The trust policy.
    #[n(1)]
    pub trust: String,
    #[n(2)]
    pub permissions: DesiredPolicies,
    #[n(3)]
    pub boundary: Option<String>,
    /// Maximum session duration in seconds.
    #[n(4)]
    pub max_session: Option<u32>,
}

/// A configured identity that could not be created or updated.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PendingIdentity {
    /// Kind and name of the identity, for example `user "carol"`.
    #[n(0)]
    pub what: String,
    #[n(1)]
    pub why: IamError,
}
