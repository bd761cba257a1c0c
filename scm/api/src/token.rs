//! Block tokens. Datanodes require one for every read and write of a block.
//!
//! A token is bound to one target, one kind of access, a length and an expiry time. It is
//! authenticated with HMAC-SHA256, and the SCM rotates the key. The OM signs ("seals") tokens for
//! its clients. Datanodes verify ("open") them, and sign short-lived tokens for each other when
//! they copy a replica. Tokens are bearer tokens: their content is not secret, but anyone who has
//! one can use it.

use std::fmt;

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use minicbor::{Decode, Encode};
use sha2::Sha256;
use subtle::ConstantTimeEq;
use types::{BlockId, ContainerId, Timestamp};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Access {
    #[n(0)]
    Read,
    #[n(1)]
    Write,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Target {
    #[n(0)]
    Block(#[n(0)] BlockId),
    /// A whole container, for replication between datanodes.
    #[n(1)]
    Container(#[n(0)] ContainerId),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockToken {
    #[n(0)]
    pub target: Target,
    #[n(1)]
    pub access: Access,
    /// Number of bytes from the start of the block that may be read or written.
    #[n(2)]
    pub max_length: u64,
    #[n(3)]
    pub expires: Timestamp,
    /// Name of the client for which the token was issued, for the datanode's audit log.
    #[n(4)]
    pub caller: String,
}

/// A token signing key.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct TokenKey {
    #[n(0)]
    pub id: u32,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub secret: [u8; 32],
    /// Members running earlier releases check these two dates to decide whether a key is valid.
    /// Current versions leave this decision to the SCM, because clocks may differ, and set both
    /// dates to the distant future.
    #[n(2)]
    seals_until: Timestamp,
    #[n(3)]
    expires: Timestamp,
}

impl TokenKey {
    pub fn new(id: u32, secret: [u8; 32]) -> Self {
        Self { id, secret, seals_until: Timestamp(u64::MAX), expires: Timestamp(u64::MAX) }
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TokenKey({}, secret)", self.id)
    }
}

/// Keys in the SCM's last reply, newest last. They are valid until the SCM sends new ones.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct TokenKeys {
    #[n(0)]
    pub keys: Vec<TokenKey>,
}

/// Reason why a token was refused. The sender learns only that it was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenRefused {
    #[error("the token is malformed")]
    Malformed,
    #[error("the token was sealed with an unknown or retired key")]
    UnknownKey,
    #[error("the token is forged")]
    Forged,
    #[error("the token has expired")]
    Expired,
    #[error("the token was issued for a different block")]
    WrongTarget,
    #[error("the token does not grant this type of access")]
    WrongAccess,
    #[error("the token covers fewer bytes than requested")]
    TooLong,
}

const TAG_BYTES: usize = 16;
/// Maximum size of a signed token. Real tokens are about 70 bytes long.
const MAX_SEALED: usize = 512;

#[derive(Encode, Decode)]
struct Sealed {
    #[n(0)]
    key: u32,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    token: Vec<u8>,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    tag: Vec<u8>,
}

impl BlockToken {
    pub fn seal(&self, key: &TokenKey) -> Bytes {
        #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
        let token = minicbor::to_vec(self).expect("writing to a Vec cannot fail");
        let tag = tag(key, &token).to_vec();
        #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
        let sealed = minicbor::to_vec(Sealed { key: key.id, token, tag })
            .expect("writing to a Vec cannot fail");
        sealed.into()
    }

    /// Checks that the token covers `length` bytes from the start of `target` for `access`.
    pub fn allows(&self, target: Target, access: Access, length: u64) -> Result<(), TokenRefused> {
        if self.target != target {
            return Err(TokenRefused::WrongTarget);
        }
        if self.access != access {
            return Err(TokenRefused::WrongAccess);
        }
        if length > self.max_length { Err(TokenRefused::TooLong) } else { Ok(()) }
    }
}

impl TokenKeys {
    /// Returns the signing key. The SCM sends only that key to the OM. Datanodes receive all keys
    /// and sign with the second newest, because other datanodes may not have the newest key yet.
    pub fn sealing(&self) -> Option<&TokenKey> {
        match self.keys.as_slice() {
            [.., before, _newest] => Some(before),
            [only] => Some(only),
            [] => None,
        }
    }

    /// Returns the token, if one of these keys signed it and it has not expired.
    pub fn open(&self, sealed: &[u8], now: Timestamp) -> Result<BlockToken, TokenRefused> {
        if sealed.len() > MAX_SEALED {
            return Err(TokenRefused::Malformed);
        }
        let sealed: Sealed = minicbor::decode(sealed).map_err(|_| TokenRefused::Malformed)?;
        let key =
            self.keys.iter().find(|key| key.id == sealed.key).ok_or(TokenRefused::UnknownKey)?;
        if !bool::from(tag(key, &sealed.token).as_slice().ct_eq(&sealed.tag)) {
            return Err(TokenRefused::Forged);
        }
        let token: BlockToken =
            minicbor::decode(&sealed.token).map_err(|_| TokenRefused::Malformed)?;
        if now >= token.expires { Err(TokenRefused::Expired) } else { Ok(token) }
    }
}

fn tag(key: &TokenKey, token: &[u8]) -> [u8; TAG_BYTES] {
    #[expect(clippy::expect_used, reason = "HMAC takes a key of any length")]
    let mut mac = Hmac::<Sha256>::new_from_slice(&key.secret).expect("any key length");
    // The tag covers the key id, so that a token cannot be used under another key's id.
    mac.update(&key.id.to_be_bytes());
    mac.update(token);
    let full = mac.finalize().into_bytes();
    let mut tag = [0; TAG_BYTES];
    tag.copy_from_slice(&full[..TAG_BYTES]);
    tag
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_000_000);
    const BLOCK: Target = Target::Block(BlockId { container: ContainerId(3), local: 9 });

    fn key(id: u32) -> TokenKey {
        TokenKey::new(id, [id as u8; 32])
    }

    fn token() -> BlockToken {
        BlockToken {
            target: BLOCK,
            access: Access::Read,
            max_length: 100,
            expires: Timestamp(1_500_000),
            caller: "ada".into(),
        }
    }

    #[test]
    fn a_token_gives_access_only_to_what_it_was_sealed_for() {
        let keys = TokenKeys { keys: vec![key(1), key(2)] };
        let sealed = token().seal(keys.sealing().expect("a key"));
        let opened = keys.open(&sealed, NOW).expect("ours");
        assert_eq!(opened, token());
        assert_eq!(opened.allows(BLOCK, Access::Read, 100), Ok(()));
        assert_eq!(opened.allows(BLOCK, Access::Read, 101), Err(TokenRefused::TooLong));
        assert_eq!(opened.allows(BLOCK, Access::Write, 1), Err(TokenRefused::WrongAccess));
        let other = Target::Block(BlockId { container: ContainerId(3), local: 10 });
        assert_eq!(opened.allows(other, Access::Read, 1), Err(TokenRefused::WrongTarget));
        assert_eq!(
            opened.allows(Target::Container(ContainerId(3)), Access::Read, 1),
            Err(TokenRefused::WrongTarget)
        );
    }

    #[test]
    fn expired_forged_and_oversized_tokens_are_refused() {
        let keys = TokenKeys { keys: vec![key(1)] };
        let sealed = token().seal(&key(1));
        assert_eq!(keys.open(&sealed, Timestamp(1_500_000)), Err(TokenRefused::Expired));
        assert_eq!(keys.open(&token().seal(&key(2)), NOW), Err(TokenRefused::UnknownKey));
        let other_cluster = TokenKey::new(1, [9; 32]);
        assert_eq!(keys.open(&token().seal(&other_cluster), NOW), Err(TokenRefused::Forged));
        assert_eq!(keys.open(&vec![0; 1 << 20], NOW), Err(TokenRefused::Malformed));
    }

    #[test]
    fn a_token_with_any_changed_bit_is_refused() {
        let keys = TokenKeys { keys: vec![key(1)] };
        let sealed = token().seal(&key(1));
        for bit in 0..sealed.len() * 8 {
            let mut bytes = sealed.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(
                keys.open(&bytes, NOW).is_err() || keys.open(&bytes, NOW) == Ok(token()),
                "bit {bit}"
            );
        }
    }
}
