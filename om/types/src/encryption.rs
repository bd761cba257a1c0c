//! Ids and check values for encryption keys. These types never hold key material.

use std::fmt;

use minicbor::{Decode, Encode};

/// Id of a KMS key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct KmsKeyId(pub String);

impl KmsKeyId {
    /// Returns whether this is a valid key id.
    ///
    /// Ids appear in headers, policies and logs. They may look like ARNs, so that clients can keep
    /// the ids that they already use.
    pub fn is_usable(&self) -> bool {
        let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/@+=".contains(&byte);
        (1..=256).contains(&self.0.len()) && self.0.bytes().all(is_letter)
    }
}

impl fmt::Display for KmsKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for KmsKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// SSE-KMS parameters.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KmsEncryption {
    #[n(0)]
    pub key: KmsKeyId,
    /// Encryption context from the client. The data key can be decrypted only with the same
    /// context.
    #[n(1)]
    pub context: Option<String>,
    /// `BucketKeyEnabled` as the client requested it. It appears in responses and has no other
    /// effect.
    #[n(2)]
    pub bucket_key: bool,
}

/// Check value that shows whether a client sent the same SSE-C key as before. It reveals nothing
/// else about the key.
///
/// The gateway derives this value from the SSE-C key and a salt. No other component sees the key.
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct KeyCheck(#[cbor(with = "minicbor::bytes")] pub [u8; 32]);

impl fmt::Debug for KeyCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyCheck(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_names_are_safe_in_headers() {
        for usable in
            ["testkey-1", "arn:aws:kms:us-east-1:111122223333:key/1234abcd", "alias/a_b.c@d"]
        {
            assert!(KmsKeyId(usable.into()).is_usable(), "{usable}");
        }
        for unusable in ["", "a b", "a\r\nb", "ключ", &"k".repeat(257)] {
            assert!(!KmsKeyId(unusable.into()).is_usable(), "{unusable}");
        }
    }
}
