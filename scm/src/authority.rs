//! The cluster's certificate authority, stored in the replicated tables and shared by all SCM
//! members.
//!
//! The authority is encrypted with a key derived from the join token. Anyone who may enroll members
//! has that token anyway. The token is in the configuration, so an SCM's disk alone does not reveal
//! the authority.

use std::sync::{Arc, OnceLock};

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use hmac::{Hmac, KeyInit, Mac};
use pki::enroll::Refused;
use pki::{ClusterCa, JoinToken};
use raft_node::TableMachine;
use runtime::Entropy;
use scm_core::rows::{Authority, ClusterRow};
use sha2::Sha256;
use tables::StorageFault;
use zeroize::Zeroizing;

use crate::ScmCore;

/// Join tokens and certificate authority that an SCM member needs to issue certificates. Not needed
/// in a single-process cluster.
#[derive(Debug, Clone)]
pub struct AuthorityParts {
    /// Currently valid join tokens. A new certificate authority is encrypted with the first token.
    /// Decryption tries each token in turn.
    pub join_tokens: Vec<JoinToken>,
    /// Certificate authority that the first member generated to sign its own certificate. It
    /// becomes the cluster's CA unless the cluster is already initialized.
    pub genesis: Option<Arc<ClusterCa>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    #[error("no join token is available to seal the certificate authority")]
    NoToken,
    #[error("encrypting the certificate authority failed")]
    Failed,
    #[error("the certificate authority was sealed under another join token")]
    WrongToken,
    #[error("the stored certificate authority is damaged")]
    Damaged,
}

/// Domain separation: the encryption key and the ciphertext cannot be used for any other purpose.
const PURPOSE: &[u8] = b"trioxide scm authority 1";

fn sealing_key(token: &JoinToken) -> Result<LessSafeKey, SealError> {
    let mut mac =
        Hmac::<Sha256>::new_from_slice(token.as_bytes()).map_err(|_| SealError::Failed)?;
    mac.update(PURPOSE);
    let key = Zeroizing::new(<[u8; 32]>::from(mac.finalize().into_bytes()));
    Ok(LessSafeKey::new(
        UnboundKey::new(&AES_256_GCM, key.as_ref()).map_err(|_| SealError::Failed)?,
    ))
}

/// Encrypts the certificate authority as `nonce | ciphertext | tag`.
pub(crate) fn seal(
    ca: &ClusterCa,
    tokens: &[JoinToken],
    entropy: &dyn Entropy,
) -> Result<Authority, SealError> {
    let token = tokens.first().ok_or(SealError::NoToken)?;
    let mut nonce = [0; NONCE_LEN];
    entropy.fill(&mut nonce);
    let mut pem = ca.to_pem().as_bytes().to_vec();
    let sealed = sealing_key(token)?.seal_in_place_append_tag(
        Nonce::assume_unique_for_key(nonce),
        Aad::from(PURPOSE),
        &mut pem,
    );
    sealed.map_err(|_| SealError::Failed)?;
    Ok(Authority { sealed: [nonce.as_slice(), &pem].concat() })
}

pub(crate) fn unseal(authority: &Authority, tokens: &[JoinToken]) -> Result<ClusterCa, SealError> {
    let (nonce, sealed) =
        authority.sealed.split_first_chunk::<NONCE_LEN>().ok_or(SealError::Damaged)?;
    for token in tokens {
        let mut bytes = Zeroizing::new(sealed.to_vec());
        let nonce = Nonce::assume_unique_for_key(*nonce);
        if let Ok(pem) = sealing_key(token)?.open_in_place(nonce, Aad::from(PURPOSE), &mut bytes) {
            let pem = std::str::from_utf8(pem).map_err(|_| SealError::Damaged)?;
            return ClusterCa::from_pem(pem).map_err(|_| SealError::Damaged);
        }
    }
    Err(SealError::WrongToken)
}

/// Returns the cluster's authority from this member's tables, or `None` before the cluster is
/// initialized.
pub fn stored_authority(
    machine: &TableMachine<ScmCore>,
    tokens: &[JoinToken],
) -> Result<Option<ClusterCa>, StoredAuthorityError> {
    let row = machine.read(|tables, _| ClusterRow::read(tables))?;
    let authority = row.and_then(|row| row.authority);
    Ok(authority.map(|authority| unseal(&authority, tokens)).transpose()?)
}

/// Error loading the stored certificate authority.
#[derive(Debug, thiserror::Error)]
pub enum StoredAuthorityError {
    #[error("cannot read the certificate authority: {0}")]
    Storage(#[from] StorageFault),
    #[error("cannot open the certificate authority: {0}")]
    Sealed(#[from] SealError),
}

/// The certificate authority of this process, decrypted on first use.
#[derive(Debug, Default)]
pub(crate) struct OpenAuthority(OnceLock<ClusterCa>);

impl OpenAuthority {
    pub(crate) fn get(
        &self,
        row: impl FnOnce() -> Result<ClusterCa, Refused>,
    ) -> Result<&ClusterCa, Refused> {
        if let Some(open) = self.0.get() {
            return Ok(open);
        }
        let opened = row()?;
        Ok(self.0.get_or_init(|| opened))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;
    use types::{ClusterId, Timestamp};

    #[test]
    fn the_authority_opens_under_its_join_token_and_no_other() {
        let ca = ClusterCa::generate(ClusterId::from_u128(7), Timestamp(1_790_000_000_000))
            .expect("made");
        let entropy = SeededEntropy::new(1);
        let [ours, other] = [JoinToken::generate(&entropy), JoinToken::generate(&entropy)];
        let sealed = seal(&ca, std::slice::from_ref(&ours), &entropy).expect("seals");
        assert!(!sealed.sealed.windows(7).any(|window| window == b"PRIVATE"));
        let opened = unseal(&sealed, &[other.clone(), ours.clone()]).expect("opens");
        assert_eq!(opened.cluster(), ca.cluster());
        assert_eq!(unseal(&sealed, &[other]).expect_err("refused"), SealError::WrongToken);
        let mut damaged = sealed.clone();
        damaged.sealed[20] ^= 1;
        assert_eq!(
            unseal(&damaged, std::slice::from_ref(&ours)).expect_err("refused"),
            SealError::WrongToken
        );
        assert_eq!(
            unseal(&Authority { sealed: vec![1; 5] }, &[ours]).expect_err("refused"),
            SealError::Damaged
        );
        assert_eq!(seal(&ca, &[], &entropy).expect_err("refused"), SealError::NoToken);
    }
}
