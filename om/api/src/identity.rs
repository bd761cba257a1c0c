//! Requesters and their signing credentials.

use std::fmt;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use om_types::{AccessKeyId, Denied, UserId};
use types::{BucketId, VolumeName};

use crate::accounts::AccountNames;
use crate::{RequestContext, Shared};

/// A secret access key. It is never printed or logged.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct SecretKey(pub String);

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(…)")
    }
}

/// The authenticated requester, with the context of the request.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Requester {
    #[n(0)]
    Anonymous {
        /// `None` if the request does not come from a client.
        #[n(0)]
        context: Option<Shared<RequestContext>>,
    },
    #[n(1)]
    Signed {
        #[n(0)]
        access_key: AccessKeyId,
        /// Version of the secret that verified the signature, from [`SigningKey::secret_version`].
        /// If the secret has changed since, the OM returns [`Denied::StaleCredential`].
        #[n(1)]
        secret_version: u64,
        #[n(2)]
        context: Option<Shared<RequestContext>>,
    },
    /// Trioxide itself, for example when provisioning the configured users and buckets.
    #[n(2)]
    System,
    /// A gateway delivering access logs for these buckets. It may write only to their configured
    /// log targets.
    #[n(3)]
    LogDelivery {
        #[n(0)]
        of: Vec<BucketId>,
    },
}

impl Requester {
    pub fn anonymous() -> Self {
        Self::Anonymous { context: None }
    }

    pub fn signed(access_key: AccessKeyId, secret_version: u64) -> Self {
        Self::Signed { access_key, secret_version, context: None }
    }

    pub fn context(&self) -> Option<&RequestContext> {
        match self {
            Self::Anonymous { context } | Self::Signed { context, .. } => context.as_deref(),
            Self::System | Self::LogDelivery { .. } => None,
        }
    }

    /// Adds the context of the current request.
    pub fn with_context(mut self, known: RequestContext) -> Self {
        match &mut self {
            Self::Anonymous { context } | Self::Signed { context, .. } => {
                *context = Some(known.into())
            }
            Self::System | Self::LogDelivery { .. } => {}
        }
        self
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SigningKeyRequest {
    #[n(0)]
    pub access_key: AccessKeyId,
    /// Date in the credential scope, as `YYYYMMDD`.
    #[n(1)]
    pub date: String,
    #[n(2)]
    pub region: String,
    #[n(3)]
    pub service: String,
}

/// SigV4 signing key, derived for one day, region and service. Gateways may cache it for that day,
/// because the OM checks `secret_version` in every later call.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SigningKey {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub key: [u8; 32],
    #[n(1)]
    pub secret_version: u64,
    #[n(2)]
    pub user: DisplayUser,
    /// SHA-256 of the session token, if this is a temporary credential. Requests must contain the
    /// token.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub token: Option<[u8; 32]>,
    /// Volume of the account's buckets, which never changes. `None` means `s3v`.
    #[n(4)]
    pub volume: Option<VolumeName>,
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey(of {}, secret version {})", self.user.id, self.secret_version)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SigningKeyRejected {
    #[n(0)]
    #[error("no such access key")]
    NoSuchAccessKey,
}

/// An AWS Signature Version 2 to verify. Only the OM can verify it, because the HMAC-SHA1 key is
/// the secret itself, which never leaves the OM. `texts` contains every string to sign that a
/// correct client might have used for this request. The signature must match one of them.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SignatureV2 {
    #[n(0)]
    pub access_key: AccessKeyId,
    #[n(1)]
    pub texts: Vec<ByteVec>,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub signature: [u8; 20],
}

impl fmt::Debug for SignatureV2 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The strings can contain the client's secrets, such as an encryption key in a header.
        write!(f, "SignatureV2(by {}, {} texts)", self.access_key, self.texts.len())
    }
}

/// Account whose secret produced the signature.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SignerV2 {
    #[n(0)]
    pub secret_version: u64,
    #[n(1)]
    pub user: DisplayUser,
    /// Same as [`SigningKey::token`].
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub token: Option<[u8; 32]>,
    /// Same as [`SigningKey::volume`].
    #[n(3)]
    pub volume: Option<VolumeName>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SignatureV2Rejected {
    #[n(0)]
    #[error("no such access key")]
    NoSuchAccessKey,
    #[n(1)]
    #[error("the signature does not match")]
    Mismatch,
}

/// An owner or another user, as shown in S3 responses.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Encode, Decode)]
pub struct DisplayUser {
    #[n(0)]
    pub id: UserId,
    #[n(1)]
    pub display_name: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyPair {
    #[n(0)]
    pub access_key: AccessKeyId,
    #[n(1)]
    pub secret_key: SecretKey,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateSecret {
    #[n(0)]
    pub by: Requester,
    /// Target user; defaults to the requester. Only administrators may specify another user.
    #[n(1)]
    pub user: Option<UserId>,
    /// Whether to create a second secret if the user already has one. The first one stays valid
    /// until it is revoked. `None` means `false`.
    #[n(2)]
    pub rotates: Option<bool>,
    /// Imports this pair instead of generating one. Only administrators may do this.
    #[n(3)]
    pub pair: Option<KeyPair>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IssuedSecret {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub pair: KeyPair,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RevokeSecret {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub user: Option<UserId>,
    /// Access key to revoke. `None` revokes all of them.
    #[n(2)]
    pub access_key: Option<AccessKeyId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SecretRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    #[n(1)]
    #[error("no such user")]
    NoSuchUser,
    /// The user already has a secret, and `rotates` was not set.
    #[n(2)]
    #[error("the user already has a secret: revoke it first")]
    SecretExists,
    #[n(3)]
    #[error("the user has no such secret")]
    NoSecret,
    #[n(4)]
    #[error("the user already has two secrets: revoke one first")]
    TooMany,
    #[n(5)]
    #[error("the access key is in use, or was deleted and cannot be used again")]
    AccessKeyTaken,
    #[n(6)]
    #[error("invalid {0}")]
    Invalid(#[n(0)] String),
}

/// Lists all users. Only administrators and the server itself may do this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListUsers {
    #[n(0)]
    pub by: Requester,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UserInfo {
    #[n(0)]
    pub user: DisplayUser,
    #[n(1)]
    pub email: Option<String>,
    #[n(2)]
    pub is_admin: bool,
    #[n(3)]
    pub access_keys: Vec<AccessKeyId>,
    /// Account id as it appears in ARNs.
    #[n(4)]
    pub account_id: Option<String>,
    /// `None` means `s3v`.
    #[n(5)]
    pub volume: Option<VolumeName>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EnsureUser {
    #[n(0)]
    pub user: DisplayUser,
    #[n(1)]
    pub email: Option<String>,
    #[n(2)]
    pub is_admin: bool,
    /// Operator-supplied key pair. If the access key already exists, its secret is overwritten.
    #[n(3)]
    pub pair: Option<KeyPair>,
    /// Volume of the account's buckets. `None` means `s3v` for a new account, and no change for an
    /// existing one.
    #[n(4)]
    pub volume: Option<VolumeName>,
}

impl EnsureUser {
    /// Checks the names and the key pair, but not the strength of the secret.
    pub fn check(&self) -> Result<(), EnsureUserRejected> {
        let names = AccountNames {
            user: &self.user,
            email: self.email.as_deref(),
            volume: self.volume.as_ref(),
        };
        names.check()?;
        self.pair.as_ref().map_or(Ok(()), KeyPair::check)
    }
}

impl KeyPair {
    pub fn check(&self) -> Result<(), EnsureUserRejected> {
        let invalid = |what: &str| Err(EnsureUserRejected::Invalid(what.to_owned()));
        let is_graphic = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
        let (id, secret) = (&self.access_key.0, &self.secret_key.0);
        if !(3..=128).contains(&id.len()) || !is_graphic(id) || id.contains(['/', ',', '=']) {
            return invalid(
                "access key: must have 3 to 128 visible ASCII characters without / , =",
            );
        }
        if !(8..=256).contains(&secret.len()) || !is_graphic(secret) {
            return invalid(
                "secret key: must have 8 to 256 visible ASCII characters, none of them a space",
            );
        }
        Ok(())
    }
}

/// Strength requirements for imported key pairs: minimum access key length, secret length and
/// number of distinct characters in the secret. Key pairs in the configuration are exempt.
const MIN_ID: usize = 16;
const MIN_SECRET: usize = 32;
const MIN_LETTERS: usize = 10;

impl KeyPair {
    /// Checks that the pair is as strong as a generated one. This includes [`KeyPair::check`].
    pub fn check_strength(&self) -> Result<(), SecretRejected> {
        let invalid = |what: &str| Err(SecretRejected::Invalid(what.to_owned()));
        if let Err(EnsureUserRejected::Invalid(what)) = self.check() {
            return Err(SecretRejected::Invalid(what));
        }
        let (id, secret) = (&self.access_key.0, &self.secret_key.0);
        if id.len() < MIN_ID {
            return invalid("access key: must have at least 16 characters");
        }
        let letters: std::collections::BTreeSet<u8> = secret.bytes().collect();
        if secret.len() < MIN_SECRET || letters.len() < MIN_LETTERS || secret.contains(id.as_str())
        {
            return invalid(
                "secret key: must have at least 32 characters, at least ten of them different, and \
                 must not contain the access key",
            );
        }
        Ok(())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum EnsureUserRejected {
    #[n(0)]
    #[error("the access key belongs to another user")]
    AccessKeyTaken,
    #[n(1)]
    #[error("the e-mail address belongs to another user")]
    EmailTaken,
    #[n(2)]
    #[error("invalid {0}")]
    Invalid(#[n(0)] String),
    /// The account already belongs to a different volume and cannot be moved.
    #[n(3)]
    #[error("the account's buckets are in the volume {0}, which cannot be changed")]
    VolumeFixed(#[n(0)] VolumeName),
}
