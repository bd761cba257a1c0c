//! Temporary credential rows.

use std::fmt;

use minicbor::{Decode, Encode};
use types::{LogIndex, Timestamp};

use super::{AccessKeyId, IamId, Tags, UserId};

/// SHA-256 of a session token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct TokenDigest(#[cbor(with = "minicbor::bytes")] pub [u8; 32]);

/// Identity that a temporary credential belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CredentialHolder {
    /// The root user of the account.
    #[n(0)]
    Root,
    /// An IAM user. The credential is valid only as long as the name refers to the user with this
    /// id.
    #[n(1)]
    User {
        #[n(0)]
        name: String,
        #[n(1)]
        id: IamId,
    },
    #[n(2)]
    Role {
        #[n(0)]
        name: String,
        #[n(1)]
        id: IamId,
        #[n(2)]
        session: String,
    },
}

/// Properties of a delegation token, which its renewer can extend until `ends`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Delegation {
    /// Index of the log entry that issued the token.
    #[n(0)]
    pub sequence: LogIndex,
    #[n(1)]
    pub renewer: Option<Principal>,
    /// Administrator who requested the token on behalf of its owner. `None` if the owner requested
    /// it.
    #[n(2)]
    pub real_user: Option<UserId>,
    /// Time beyond which the token cannot be renewed.
    #[n(3)]
    pub ends: Timestamp,
}

/// An IAM user or role. The reference becomes invalid if the name no longer resolves to the same
/// identity.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Principal {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub holder: CredentialHolder,
}

/// A temporary credential.
///
/// ```text
/// SESSIONS            access key                   → CredentialRow
/// SESSIONS_BY_EXPIRY  expiry be64 · access key     → nothing
/// DELEGATION_TOKENS   account \0 sequence be64     → access key
/// ```
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct CredentialRow {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub holder: CredentialHolder,
    /// Secret key in encrypted form. Only the OM service can decrypt it.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub sealed: Vec<u8>,
    #[n(3)]
    pub secret_version: u64,
    /// Digest of the session token. Every request signed with this credential must include the
    /// token.
    #[n(4)]
    pub token: TokenDigest,
    #[n(5)]
    pub created: Timestamp,
    #[n(6)]
    pub expires: Timestamp,
    /// Session policies. Each of them restricts the session.
    #[n(7)]
    pub policies: Vec<String>,
    /// Session tags. They take precedence over the tags of the role or user.
    #[n(8)]
    pub tags: Tags,
    /// The identity provider's claims about the user, by condition key.
    #[n(9)]
    pub claims: Vec<(String, Vec<String>)>,
    /// ARN of the identity provider.
    #[n(10)]
    pub provider: Option<String>,
    /// Access key used to request this credential. Set only if revoking that key also invalidates
    /// the credential.
    #[n(11)]
    pub parent: Option<AccessKeyId>,
    #[n(12)]
    pub delegation: Option<Delegation>,
    /// Version of the parent key's secret when this credential was issued. If the secret has
    /// changed since, the credential is invalid.
    #[n(13)]
    pub parent_version: Option<u64>,
}

impl fmt::Debug for CredentialRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "CredentialRow(of {:?} in {:?}, until {:?}, sealed)",
            self.holder, self.account, self.expires
        )
    }
}

pub(crate) fn expiry_key(expires: Timestamp, access_key: &AccessKeyId) -> Vec<u8> {
    [&expires.0.to_be_bytes()[..], access_key.0.as_bytes()].concat()
}

pub(crate) fn delegation_key(account: &UserId, sequence: LogIndex) -> Vec<u8> {
    [account.0.as_bytes(), b"\0", &sequence.0.to_be_bytes()[..]].concat()
}
