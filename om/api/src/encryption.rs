//! Object encryption: what a write requests, how an object is encrypted, and its data keys.

use std::fmt;

use minicbor::{Decode, Encode};
use om_types::{Denied, KeyCheck, KmsEncryption, KmsKeyId};
use types::{Salt, SealedStream, Timestamp};
use zeroize::Zeroizing;

use crate::Requester;

/// Plaintext data key of an object. The OM sends it to the gateway that encrypts or decrypts the
/// object. It is never printed or stored, and is zeroized on drop.
#[derive(Clone, PartialEq, Eq)]
pub struct DataKey(Zeroizing<[u8; 32]>);

impl DataKey {
    pub fn new(bytes: Zeroizing<[u8; 32]>) -> Self {
        Self(bytes)
    }

    pub fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DataKey(…)")
    }
}

impl<C> Encode<C> for DataKey {
    fn encode<W: minicbor::encode::Write>(
        &self,
        encoder: &mut minicbor::Encoder<W>,
        _: &mut C,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        encoder.bytes(self.0.as_slice())?.ok()
    }
}

impl<'b, C> Decode<'b, C> for DataKey {
    fn decode(
        decoder: &mut minicbor::Decoder<'b>,
        _: &mut C,
    ) -> Result<Self, minicbor::decode::Error> {
        let bytes: &[u8; 32] = decoder
            .bytes()?
            .try_into()
            .map_err(|_| minicbor::decode::Error::message("a data key must be 32 bytes"))?;
        Ok(Self(Zeroizing::new(*bytes)))
    }
}

/// Requested encryption of a new object. Without it, the object uses the bucket's default.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum RequestedEncryption {
    /// Uses the bucket's default encryption, but overrides its bucket key setting.
    #[n(0)]
    ByDefault {
        #[n(0)]
        bucket_key: bool,
    },
    /// SSE-S3.
    #[n(1)]
    Store,
    /// SSE-KMS.
    #[n(2)]
    Kms {
        /// `None` means the default key from the configuration.
        #[n(0)]
        key: Option<KmsKeyId>,
        #[n(1)]
        context: Option<String>,
        #[n(2)]
        bucket_key: bool,
    },
    /// SSE-C: the client supplies the key, and the gateway does not send it to the OM.
    #[n(3)]
    Customer {
        #[n(0)]
        salt: Salt,
        #[n(1)]
        check: KeyCheck,
    },
    /// Invalid encryption parameters. The gateway calls the OM anyway, because a requester without
    /// write permission must get "access denied" instead.
    #[n(4)]
    Unusable,
}

/// Encryption of an object or an upload.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EncryptionInfo {
    #[n(0)]
    pub scheme: EncryptionScheme,
    /// Salt for ETags and for the check value of an SSE-C key.
    #[n(1)]
    pub salt: Salt,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum EncryptionScheme {
    #[n(0)]
    Store,
    #[n(1)]
    Kms(#[n(0)] KmsEncryption),
    #[n(2)]
    Customer(#[n(0)] KeyCheck),
}

/// Encryption parameters for a write.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EncryptionParameters {
    #[n(0)]
    pub info: EncryptionInfo,
    /// `None` if the client supplies the key.
    #[n(1)]
    pub data_key: Option<DataKey>,
    /// Salt of the encrypted stream that this write creates.
    #[n(2)]
    pub stream: Salt,
}

/// Decryption parameters for a read. The pieces in the response then contain encrypted bytes, and
/// their offsets refer to the encrypted object.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DecryptionParameters {
    /// `None` if the client supplies the key.
    #[n(0)]
    pub data_key: Option<DataKey>,
    /// Start of the stored byte range to read and decrypt, which ends at `stored_end`. The range
    /// consists of whole segments, because a segment can only be decrypted as a whole.
    #[n(1)]
    pub stored_first: u64,
    #[n(2)]
    pub stored_end: u64,
    /// Encrypted streams that overlap the located pieces, in order.
    #[n(3)]
    pub streams: Vec<SealedStream>,
}

/// Reason why an object cannot be encrypted or decrypted as requested.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum EncryptionRejected {
    /// The request had invalid encryption parameters ([`RequestedEncryption::Unusable`]). Returned
    /// only if the requester has write permission.
    #[n(0)]
    #[error("invalid encryption parameters")]
    Unusable,
    /// SSE-KMS was requested without a key, and the configuration has no default key.
    #[n(1)]
    #[error("SSE-KMS requires a key, because no default key is configured")]
    NoKeyNamed,
    #[n(2)]
    #[error("key {0} does not exist")]
    NoSuchKey(#[n(0)] KmsKeyId),
    #[n(3)]
    #[error("the key {0} is disabled")]
    KeyDisabled(#[n(0)] KmsKeyId),
    /// A bucket key was requested without SSE-KMS.
    #[n(4)]
    #[error("a bucket key requires SSE-KMS")]
    NotKms,
    /// Anonymous requesters cannot use KMS keys.
    #[n(5)]
    #[error("SSE-KMS requires a signed request")]
    Anonymous,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateKmsKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub key: KmsKeyId,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListKmsKeys {
    #[n(0)]
    pub by: Requester,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ChangeKmsKey {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub key: KmsKeyId,
    #[n(2)]
    pub change: KmsKeyChange,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum KmsKeyChange {
    /// Creates new key material, which is used for encryption from now on. Older data can still be
    /// decrypted.
    #[n(0)]
    Rotate,
    #[n(1)]
    Enable,
    /// Prevents encryption and decryption until the key is enabled again.
    #[n(2)]
    Disable,
}

/// A key in the built-in KMS. The key material never leaves the OM.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KmsKeyInfo {
    #[n(0)]
    pub key: KmsKeyId,
    #[n(1)]
    pub created: Timestamp,
    #[n(2)]
    pub is_enabled: bool,
    /// Number of key material versions.
    #[n(3)]
    pub versions: u32,
    #[n(4)]
    pub rotated: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum KmsRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    #[n(1)]
    #[error("the key already exists")]
    Exists,
    #[n(2)]
    #[error("no such key")]
    NoSuchKey,
    #[n(3)]
    #[error("invalid key name: must have 1 to 256 letters, digits or - _ . : / @ + =")]
    BadName,
    #[n(4)]
    #[error("the key has the maximum number of versions and cannot be rotated")]
    TooManyVersions,
    /// The key was modified concurrently.
    #[n(5)]
    #[error("the key was modified concurrently; retry")]
    Conflict,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_key_can_be_encoded_but_not_printed() {
        let key = DataKey::new(Zeroizing::new([7; 32]));
        let bytes = minicbor::to_vec(&key).expect("memory");
        assert_eq!(minicbor::decode::<DataKey>(&bytes).expect("its own bytes"), key);
        assert!(minicbor::decode::<DataKey>(&bytes[..20]).is_err());
        assert!(
            minicbor::decode::<DataKey>(
                &minicbor::to_vec(minicbor::bytes::ByteVec::from(vec![7; 31])).expect("memory")
            )
            .is_err()
        );
        assert_eq!(format!("{key:?}"), "DataKey(…)");
    }
}
