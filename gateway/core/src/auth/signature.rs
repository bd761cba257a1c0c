//! Signing keys and signatures. A signing key is derived from a secret for one day, region and
//! service. Debug output contains neither keys nor signatures.

use std::fmt;
use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use smol_str::SmolStr;
use subtle::ConstantTimeEq;
use types::Timestamp;
use zeroize::Zeroizing;

use super::SERVICE;

/// The credential scope, which limits where a signing key is valid.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// Date in the form `yyyymmdd`.
    pub date: SmolStr,
    pub region: SmolStr,
    pub service: SmolStr,
}

impl Scope {
    pub fn s3(date: impl Into<SmolStr>, region: impl Into<SmolStr>) -> Self {
        Self { date: date.into(), region: region.into(), service: SERVICE.into() }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}/aws4_request", self.date, self.region, self.service)
    }
}

/// A signing key for a single credential scope.
#[derive(Clone)]
pub struct SigningKey {
    bytes: Zeroizing<[u8; 32]>,
    /// State of the HMAC after it has processed the key, which all signatures share.
    prepared: Arc<Hmac<Sha256>>,
}

impl SigningKey {
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        let prepared = Arc::new(keyed(&bytes));
        Self { bytes: Zeroizing::new(bytes), prepared }
    }

    pub fn derive(secret: &str, scope: &Scope) -> Self {
        let start = Zeroizing::new(format!("AWS4{secret}"));
        let date = hmac_sha256(start.as_bytes(), scope.date.as_bytes());
        let region = hmac_sha256(&*date, scope.region.as_bytes());
        let service = hmac_sha256(&*region, scope.service.as_bytes());
        Self::from_bytes(*hmac_sha256(&*service, b"aws4_request"))
    }

    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.bytes
    }

    pub(crate) fn sign(&self, text: &str) -> Signature {
        self.sign_pieces(|mac| mac.update(text.as_bytes()))
    }

    /// Signs the text that `write` passes to the HMAC.
    pub(super) fn sign_pieces(&self, write: impl FnOnce(&mut Hmac<Sha256>)) -> Signature {
        let mut mac = Hmac::clone(&self.prepared);
        write(&mut mac);
        Signature(mac.finalize().into_bytes().into())
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(…)")
    }
}

/// A signature. It is compared in constant time and hidden in debug output, because the signature
/// of a presigned URL grants access.
#[derive(Clone, Copy)]
pub struct Signature([u8; 32]);

impl Signature {
    /// Parses 64 lowercase hex digits, the only form that clients send.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() != 64 || text.bytes().any(|b| b.is_ascii_uppercase()) {
            return None;
        }
        let mut bytes = [0; 32];
        hex::decode_to_slice(text, &mut bytes).ok()?;
        Some(Self(bytes))
    }

    pub fn to_hex(self) -> String {
        hex::encode(self.0)
    }
}

impl PartialEq for Signature {
    fn eq(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl Eq for Signature {}

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Signature(…)")
    }
}

/// Proof that a request's signature was verified. Carries the state needed to verify chunk
/// signatures in the body.
#[derive(Debug, Clone)]
pub struct Verified {
    pub(crate) key: SigningKey,
    pub(crate) scope: Scope,
    pub(crate) signed_at: Timestamp,
    /// The request's signature, also called the seed signature. The first chunk's signature covers
    /// it.
    pub(crate) seed: Signature,
}

pub(crate) fn hmac_sha256(key: &[u8], text: &[u8]) -> Zeroizing<[u8; 32]> {
    Zeroizing::new(keyed(key).chain_update(text).finalize().into_bytes().into())
}

fn keyed(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC accepts keys of any length")
}
