//! Default encryption for new objects, which applies if a request does not specify any.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketEncryption.html>

use minicbor::{Decode, Encode};

use crate::Invalid;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum SseAlgorithm {
    /// Encryption with Trioxide's own keys (SSE-S3).
    #[n(0)]
    Aes256,
    /// Encryption with a KMS key (SSE-KMS).
    #[n(1)]
    Kms,
}

impl SseAlgorithm {
    /// Returns the name used in headers and XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Aes256 => "AES256",
            Self::Kms => "aws:kms",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::Aes256, Self::Kms].into_iter().find(|algorithm| algorithm.as_str() == text)
    }
}

/// The default encryption setting. The S3 document has a list of rules, which must contain exactly
/// one rule.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EncryptionConfiguration {
    #[n(0)]
    pub algorithm: SseAlgorithm,
    /// KMS key ID as the client sent it. `None` selects the default KMS key.
    #[n(1)]
    pub kms_key: Option<String>,
    /// Whether S3 Bucket Keys are enabled: many objects may then share one data key from the KMS.
    #[n(2)]
    pub bucket_key: bool,
}

impl EncryptionConfiguration {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        if self.algorithm != SseAlgorithm::Kms && self.kms_key.is_some() {
            return Err(Invalid::argument(
                "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or \
                 aws:kms:dsse",
            ));
        }
        if self.kms_key.as_ref().is_some_and(String::is_empty) {
            return Err(Invalid::Schema);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_be_named_only_with_a_key_service() {
        let with = |algorithm, key: Option<&str>| {
            EncryptionConfiguration {
                algorithm,
                kms_key: key.map(str::to_owned),
                bucket_key: false,
            }
            .check()
        };
        assert_eq!(with(SseAlgorithm::Kms, Some("k")), Ok(()));
        assert_eq!(with(SseAlgorithm::Kms, None), Ok(()));
        assert_eq!(with(SseAlgorithm::Aes256, None), Ok(()));
        assert!(matches!(with(SseAlgorithm::Aes256, Some("k")), Err(Invalid::Argument(_))));
        assert_eq!(with(SseAlgorithm::Kms, Some("")), Err(Invalid::Schema));
    }
}
