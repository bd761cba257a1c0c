//! Object encryption settings and wrapped keys. No key is stored in plaintext.

use std::fmt;

use minicbor::{Decode, Encode};
use om_types::{KeyCheck, KmsEncryption, KmsKeyId};
use types::{ObjectId, Salt, Timestamp};

/// A key wrapped (encrypted) with another key.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SealedKey {
    /// Version of the wrapping key.
    #[n(0)]
    pub version: u32,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}

impl fmt::Debug for SealedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SealedKey(by version {})", self.version)
    }
}

/// A data key wrapped with a KMS key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KmsSealed {
    #[n(0)]
    pub key: KmsKeyId,
    #[n(1)]
    pub sealed: SealedKey,
    #[n(2)]
    pub context: Option<String>,
    #[n(3)]
    pub bucket_key: bool,
}

impl KmsSealed {
    pub fn new(kms: KmsEncryption, sealed: SealedKey) -> Self {
        let KmsEncryption { key, context, bucket_key } = kms;
        Self { key, sealed, context, bucket_key }
    }

    pub fn into_kms(self) -> KmsEncryption {
        KmsEncryption { key: self.key, context: self.context, bucket_key: self.bucket_key }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Scheme {
    /// SSE-S3: the data key is encrypted with the store's own key.
    #[n(0)]
    Store(#[n(0)] SealedKey),
    /// SSE-KMS.
    #[n(1)]
    Kms(#[n(0)] KmsSealed),
    /// SSE-C: the client provides the data key, which is never stored.
    #[n(2)]
    Customer(#[n(0)] KeyCheck),
}

/// Encryption settings for an object, or for an upload and all its parts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Encryption {
    #[n(0)]
    pub scheme: Scheme,
    /// Stream salt for a single-part object. In a multipart upload and its completed object, each
    /// part has its own salt, and this one is used only for the ETag and the key check.
    #[n(1)]
    pub salt: Salt,
}

/// Encryption settings for a write session. They are stored when the session is opened, so the
/// commit cannot change them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum SessionEncryption {
    #[n(0)]
    Object(#[n(0)] Encryption),
    /// Per-part salt. The remaining settings are in the upload row.
    #[n(1)]
    Part(#[n(0)] Salt),
    /// Salt for appended data. The other encryption parameters come from the object row.
    #[n(2)]
    Append {
        #[n(0)]
        object: ObjectId,
        #[n(1)]
        salt: Salt,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum KmsKeyState {
    #[n(0)]
    Enabled,
    /// The key cannot encrypt or decrypt until it is enabled again.
    #[n(1)]
    Disabled,
}

/// A key in the built-in KMS. The latest version encrypts new data keys. Older versions still
/// decrypt the data keys that they encrypted.
///
/// ```text
/// KMS_KEYS  name  → KmsKeyRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KmsKeyRow {
    #[n(0)]
    pub id: KmsKeyId,
    #[n(1)]
    pub state: KmsKeyState,
    #[n(2)]
    pub created: Timestamp,
    /// All versions in ascending order, encrypted with the secrets encryption key.
    #[n(3)]
    pub versions: Vec<KmsKeyVersion>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KmsKeyVersion {
    #[n(0)]
    pub sealed: SealedKey,
    #[n(1)]
    pub created: Timestamp,
}

impl KmsKeyRow {
    pub fn version(&self, number: u32) -> Option<&KmsKeyVersion> {
        let at = usize::try_from(number).ok()?.checked_sub(1)?;
        self.versions.get(at)
    }

    /// Returns the key version used to encrypt new data keys.
    pub fn latest(&self) -> u32 {
        u32::try_from(self.versions.len()).unwrap_or(u32::MAX)
    }
}
