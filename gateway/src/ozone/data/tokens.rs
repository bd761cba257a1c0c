//! Tokens for the data port.
//!
//! A token contains the identity of the client, the object that it may access, and a MAC under a
//! key private to this process. Other gateways reject the token, as does the issuing gateway after
//! a restart. Clients then ask the OM for new locations.

use aws_lc_rs::hmac::{HMAC_SHA256, Key, sign, verify};
use om_api::{AccessKeyId, DisplayUser, Requester, UserId};
use ozone_core::messages::common::{BlockTokenIdentifier, ContainerBlockId, TokenProto};
use ozone_core::token::{BLOCK_KIND, Token};
use prost::Message;
use runtime::Entropy;
use types::{BucketPath, Millis, ObjectKey, Timestamp};

use super::super::identity::Caller;

/// Lifetime of a token. The OM authorizes the requester again at each read and commit, so a long
/// lifetime does no harm.
const LIFETIME: Millis = Millis(24 * 3600 * 1000);
const MAC_BYTES: usize = 32;

/// Issues and verifies block tokens.
pub(crate) struct BlockTokens(Key);

/// Permissions and identity that a token grants to its bearer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(super) access_key: AccessKeyId,
    pub(super) secret_version: u64,
    pub(super) user: DisplayUser,
    /// ID of the object to read, or handle of the open file to write.
    pub(super) object: u64,
    /// `None` for a write token.
    pub(super) read: Option<ReadGrant>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReadGrant {
    pub(super) bucket: BucketPath,
    pub(super) key: ObjectKey,
    pub(super) size: u64,
}

/// Encoded form of a [`Grant`]. Only this process reads it.
#[derive(Clone, PartialEq, Message)]
struct Encoded {
    #[prost(string, tag = "1")]
    access_key: String,
    #[prost(uint64, tag = "2")]
    secret_version: u64,
    #[prost(string, tag = "3")]
    user: String,
    #[prost(string, tag = "4")]
    display_name: String,
    #[prost(uint64, tag = "5")]
    object: u64,
    #[prost(string, optional, tag = "6")]
    volume: Option<String>,
    #[prost(string, tag = "7")]
    bucket: String,
    #[prost(string, tag = "8")]
    key: String,
    #[prost(uint64, tag = "9")]
    size: u64,
    #[prost(uint64, tag = "10")]
    expires: u64,
}

impl Grant {
    pub(super) fn new(caller: &Caller, object: u64, read: Option<ReadGrant>) -> Self {
        let secret_version = match &caller.by {
            Requester::Signed { secret_version, .. } => *secret_version,
            Requester::Anonymous { .. } | Requester::System | Requester::LogDelivery { .. } => 0,
        };
        Self {
            access_key: caller.access_key.clone(),
            secret_version,
            user: caller.user.clone(),
            object,
            read,
        }
    }
}

impl BlockTokens {
    pub(crate) fn new(entropy: &dyn Entropy) -> Self {
        let random = [entropy.u128().to_be_bytes(), entropy.u128().to_be_bytes()].concat();
        Self(Key::new(HMAC_SHA256, &random))
    }

    pub(super) fn seal(
        &self,
        grant: &Grant,
        block: ContainerBlockId,
        length: u64,
        now: Timestamp,
    ) -> TokenProto {
        let expires = (now + LIFETIME).0;
        let read = grant.read.as_ref();
        let encoded = Encoded {
            access_key: grant.access_key.0.clone(),
            secret_version: grant.secret_version,
            user: grant.user.id.0.clone(),
            display_name: grant.user.display_name.clone(),
            object: grant.object,
            volume: read.map(|read| read.bucket.volume().as_str().to_owned()),
            bucket: read.map(|read| read.bucket.name().as_str().to_owned()).unwrap_or_default(),
            key: read.map(|read| read.key.as_str().to_owned()).unwrap_or_default(),
            size: read.map_or(0, |read| read.size),
            expires,
        };
        let encoded = encoded.encode_to_vec();
        let password = [sign(&self.0, &encoded).as_ref(), &encoded].concat();
        // The identifier must be well-formed, because clients parse it even though they do not use
        // it.
        let identifier = BlockTokenIdentifier {
            owner: grant.user.id.0.clone(),
            block: format!("{}_{}", block.container, block.local),
            expires,
            modes: vec![if read.is_some() { 1 } else { 2 }],
            max_length: length,
        };
        TokenProto {
            identifier: identifier.encode_to_vec().into(),
            password: password.into(),
            kind: BLOCK_KIND.into(),
            service: format!("{}_{}", block.container, block.local),
        }
    }

    /// Returns what a token grants, or `None` if it has expired or was not issued by this process.
    pub(super) fn open(&self, token: &str, now: Timestamp) -> Option<Grant> {
        let token = Token::from_url_text(token).ok()?;
        let (mac, encoded) = token.password.split_at_checked(MAC_BYTES)?;
        verify(&self.0, encoded, mac).ok()?;
        let encoded = Encoded::decode(encoded).ok()?;
        let read = match encoded.volume {
            Some(volume) => Some(ReadGrant {
                bucket: BucketPath::new(
                    types::VolumeName::parse(&volume).ok()?,
                    types::BucketName::parse(&encoded.bucket).ok()?,
                ),
                key: ObjectKey::parse(&encoded.key).ok()?,
                size: encoded.size,
            }),
            None => None,
        };
        (now.0 < encoded.expires).then_some(Grant {
            access_key: AccessKeyId(encoded.access_key),
            secret_version: encoded.secret_version,
            user: DisplayUser { id: UserId(encoded.user), display_name: encoded.display_name },
            object: encoded.object,
            read,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SystemEntropy;

    #[test]
    fn only_its_own_tokens_open() {
        let grant = Grant {
            access_key: AccessKeyId("AKIA".into()),
            secret_version: 3,
            user: DisplayUser { id: UserId("ada".into()), display_name: "Ada".into() },
            object: 7,
            read: Some(ReadGrant {
                bucket: BucketPath::new(
                    types::VolumeName::s3v(),
                    types::BucketName::parse("photos").expect("a name"),
                ),
                key: ObjectKey::parse("cat").expect("a key"),
                size: 9,
            }),
        };
        let (tokens, now) = (BlockTokens::new(&SystemEntropy), Timestamp(5));
        let position = ContainerBlockId { container: 7, local: 0 };
        let proto = tokens.seal(&grant, position, 9, now);
        let token = Token {
            identifier: proto.identifier.to_vec(),
            password: proto.password.to_vec(),
            kind: proto.kind,
            service: proto.service,
        };
        assert_eq!(tokens.open(&token.to_url_text(), now), Some(grant));
        assert_eq!(tokens.open(&token.to_url_text(), now + LIFETIME), None);
        assert_eq!(BlockTokens::new(&SystemEntropy).open(&token.to_url_text(), now), None);
        let mut forged = token;
        if let Some(last) = forged.password.last_mut() {
            *last ^= 1;
        }
        assert_eq!(tokens.open(&forged.to_url_text(), now), None);
    }
}
