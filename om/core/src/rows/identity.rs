//! Account and access key rows.

use std::fmt;

use bucket_config::PublicAccessBlock;
use minicbor::{Decode, Encode};
use om_types::{AccessKeyId, UserId};
use types::{Timestamp, VolumeName};

use super::AccountNumber;

/// An account.
///
/// ```text
/// USERS   user                        → UserRow
/// EMAILS  address in lower case       → UserId
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UserRow {
    #[n(0)]
    pub id: UserId,
    #[n(1)]
    pub display_name: String,
    #[n(2)]
    pub email: Option<String>,
    #[n(3)]
    pub is_admin: bool,
    #[n(4)]
    pub created: Timestamp,
    /// Account number in ARNs. `None` if the row was written by a release that did not assign
    /// numbers.
    #[n(5)]
    pub number: Option<AccountNumber>,
    /// Whether a cluster administrator has set policies for the account. Defaults to `false`.
    #[n(6)]
    pub is_governed: Option<bool>,
    /// Account-level public access block. Each bucket can also have its own.
    #[n(7)]
    pub block: Option<PublicAccessBlock>,
    /// Volume that contains the account's buckets. It is set when the account is created and never
    /// changes, because gateways cache it. `None` means `s3v`.
    #[n(8)]
    pub volume: Option<VolumeName>,
}

impl UserRow {
    pub fn home(&self) -> &VolumeName {
        self.volume.as_ref().unwrap_or(VolumeName::s3v_ref())
    }

    /// Returns the account id as it appears in ARNs.
    pub fn account_id(&self) -> String {
        self.number.map_or_else(|| self.id.0.clone(), |number| number.to_string())
    }
}

/// An access key.
///
/// ```text
/// ACCESS_KEYS       access key            → AccessKeyRow
/// USER_ACCESS_KEYS  user \0 access key    → nothing
/// ```
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct AccessKeyRow {
    #[n(0)]
    pub user: UserId,
    /// Secret key in encrypted form. Only the OM service can decrypt it.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub sealed: Vec<u8>,
    /// Version of the secret. Each new secret gets a new version, so the OM can detect a signature
    /// that was verified with an old secret.
    #[n(2)]
    pub secret_version: u64,
    #[n(3)]
    pub created: Timestamp,
    /// Source of the access key. `None` if a user requested the key, or if the row was written by a
    /// release that did not record the source.
    #[n(4)]
    pub origin: Option<AccessKeySource>,
    /// Name of the IAM user who owns the key, in lower case. `None` if the key belongs to the
    /// account itself.
    #[n(5)]
    pub holder: Option<String>,
    /// Whether the key is disabled. Defaults to `false`.
    #[n(6)]
    pub is_inactive: Option<bool>,
}

impl AccessKeyRow {
    pub fn is_active(&self) -> bool {
        self.is_inactive != Some(true)
    }
}

/// Origin of a provisioned access key, as opposed to one generated at a user's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AccessKeySource {
    /// The key comes from the cluster configuration, and is replaced if the configuration later
    /// specifies a different key for the user.
    #[n(0)]
    Configuration,
}

/// A revoked access key.
///
/// ```text
/// REVOKED_KEYS  access key  → RevokedKeyRow
/// ```
///
/// This row is never deleted: the configuration may still contain the key and must not restore it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RevokedKeyRow {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub revoked: Timestamp,
}

impl fmt::Debug for AccessKeyRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AccessKeyRow(of {:?}, version {}, sealed)", self.user, self.secret_version)
    }
}

pub(crate) fn access_key_prefix(user: &UserId) -> Vec<u8> {
    [user.0.as_bytes(), b"\0"].concat()
}

pub(crate) fn access_key_of_user(user: &UserId, access_key: &AccessKeyId) -> Vec<u8> {
    [user.0.as_bytes(), b"\0", access_key.0.as_bytes()].concat()
}

pub(crate) fn email_key(email: &str) -> Vec<u8> {
    email.to_lowercase().into_bytes()
}
