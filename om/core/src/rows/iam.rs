//! IAM rows: users, groups, roles, policies and identity providers of an account.

use std::fmt;

use minicbor::{Decode, Encode};
use om_types::{AccessKeyId, NamedPolicy, UserId};
use types::{LogIndex, Timestamp};

/// Twelve-digit account number used in ARNs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(transparent)]
pub struct AccountNumber(pub u64);

impl AccountNumber {
    pub const FIRST: u64 = 100_000_000_000;
    pub const COUNT: u64 = 900_000_000_000;

    pub fn parse(text: &str) -> Option<Self> {
        let is_number = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse().ok()).flatten().map(Self)
    }
}

impl fmt::Display for AccountNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012}", self.0)
    }
}

/// Unique id of an IAM entity, such as `AIDA…`. It stays the same when the entity is renamed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(transparent)]
pub struct IamId(pub String);

pub type Tags = Vec<(String, String)>;

/// Policies of an identity. Both lists are sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct IdentityPolicies {
    #[n(0)]
    pub inline: Vec<NamedPolicy>,
    /// ARNs of managed policies.
    #[n(1)]
    pub attached: Vec<String>,
}

/// An IAM user.
///
/// ```text
/// IAM_USERS  account \0 name in lower case  → IamUserRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IamUserRow {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub path: String,
    #[n(2)]
    pub id: IamId,
    #[n(3)]
    pub created: Timestamp,
    #[n(4)]
    pub tags: Tags,
    /// Names of the user's groups, in lower case.
    #[n(5)]
    pub groups: Vec<String>,
    #[n(6)]
    pub permissions: IdentityPolicies,
    /// Permissions boundary: the ARN of a managed policy.
    #[n(7)]
    pub boundary: Option<String>,
}

/// A group of users.
///
/// ```text
/// GROUPS  account \0 name in lower case  → IamGroupRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IamGroupRow {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub path: String,
    #[n(2)]
    pub id: IamId,
    #[n(3)]
    pub created: Timestamp,
    #[n(4)]
    pub permissions: IdentityPolicies,
}

/// A role.
///
/// ```text
/// ROLES  account \0 name in lower case  → RoleRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RoleRow {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub path: String,
    #[n(2)]
    pub id: IamId,
    #[n(3)]
    pub created: Timestamp,
    #[n(4)]
    pub tags: Tags,
    #[n(5)]
    pub permissions: IdentityPolicies,
    #[n(6)]
    pub boundary: Option<String>,
    /// Trust policy, which decides who may assume the role.
    #[n(7)]
    pub trust: String,
    #[n(8)]
    pub description: Option<String>,
    /// Maximum session duration in seconds.
    #[n(9)]
    pub max_session: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PolicyVersion {
    /// Version number: 1 means `v1`. A policy never reuses a number.
    #[n(0)]
    pub number: u32,
    #[n(1)]
    pub text: String,
    #[n(2)]
    pub created: Timestamp,
}

/// A managed policy.
///
/// ```text
/// POLICIES  account \0 name in lower case  → ManagedPolicyRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ManagedPolicyRow {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub path: String,
    #[n(2)]
    pub id: IamId,
    #[n(3)]
    pub created: Timestamp,
    #[n(4)]
    pub updated: Timestamp,
    #[n(5)]
    pub description: Option<String>,
    #[n(6)]
    pub tags: Tags,
    #[n(7)]
    pub versions: Vec<PolicyVersion>,
    /// Number of the default version, which is the version in effect.
    #[n(8)]
    pub default: u32,
    /// Highest version number so far.
    #[n(9)]
    pub last: u32,
}

impl ManagedPolicyRow {
    /// Returns the text of the default version.
    pub fn text(&self) -> Option<&str> {
        self.versions
            .iter()
            .find(|version| version.number == self.default)
            .map(|version| version.text.as_str())
    }
}

/// Account-wide IAM settings.
///
/// ```text
/// IAM_ACCOUNTS  account  → AccountRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct AccountRow {
    /// Index of the log entry that last changed permissions of identities in the account.
    /// Permissions that were cached before this entry are stale.
    #[n(0)]
    pub changed: Option<LogIndex>,
    /// Policies that a cluster administrator set for the whole account.
    #[n(1)]
    pub permissions: IdentityPolicies,
}

/// An OpenID Connect identity provider.
///
/// ```text
/// OIDC_PROVIDERS  account \0 host and path  → OidcProviderRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OidcProviderRow {
    /// Issuer URL without its scheme, which is `https` unless the configuration allows others.
    #[n(0)]
    pub url: String,
    #[n(1)]
    pub clients: Vec<String>,
    #[n(2)]
    pub thumbprints: Vec<String>,
    #[n(3)]
    pub created: Timestamp,
}

/// Last use of an access key.
///
/// ```text
/// KEY_USES  access key  → KeyUseRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyUseRow {
    /// Time of the last recorded use. Not every use is recorded.
    #[n(0)]
    pub last: Timestamp,
}

pub(crate) fn in_account(account: &UserId) -> Vec<u8> {
    [account.0.as_bytes(), b"\0"].concat()
}

/// Returns the table key of a named entity. Names are case-insensitive.
pub(crate) fn named(account: &UserId, name: &str) -> Vec<u8> {
    [account.0.as_bytes(), b"\0", name.to_ascii_lowercase().as_bytes()].concat()
}

pub(crate) fn iam_access_key_prefix(account: &UserId, user: &str) -> Vec<u8> {
    [account.0.as_bytes(), b"\0", user.to_ascii_lowercase().as_bytes(), b"\0"].concat()
}

pub(crate) fn iam_access_key(account: &UserId, user: &str, access_key: &AccessKeyId) -> Vec<u8> {
    [iam_access_key_prefix(account, user).as_slice(), access_key.0.as_bytes()].concat()
}
