//! Configuration documents that S3 lets an owner set on a bucket. Each kind has a module with its
//! type, its validity rules and its semantics.
//!
//! The OM stores a document, its API carries it, and the gateway converts it to and from XML. All
//! three use the same type, because S3 defines the structure of the documents
//! (`docs/adr/0005-bucket-documents-have-one-type.md`). All functions here are pure. Field and
//! variant numbers never change and are never reused, and a new field is an `Option` or has a
//! default.
//!
//! To add a kind, write a module with the type and its `check`, and add a line to [`kinds!`] below.
//! The compiler will then require you to define the permissions for the new kind
//! (`om/access/src/actions.rs`). Finally, add its XML and its operations to the gateway.

pub mod access;
pub mod cors;
pub mod encryption;
pub mod lifecycle;
pub mod logging;
pub mod notification;
pub mod service;
pub mod tagging;
pub mod website;
mod wildcard;

pub use access::{BucketAcl, BucketPolicy, OwnershipControls, PublicAccessBlock};
pub use cors::CorsConfiguration;
pub use encryption::EncryptionConfiguration;
pub use lifecycle::LifecycleConfiguration;
pub use logging::LoggingConfiguration;
pub use notification::NotificationConfiguration;
pub use service::{Acceleration, RequestPayment};
pub use tagging::BucketTags;
pub use website::WebsiteConfiguration;
pub use wildcard::Wildcard;

use minicbor::{Decode, Encode};

impl ConfigKind {
    /// Returns whether this setting affects who may access the bucket.
    pub fn affects_access(self) -> bool {
        matches!(
            self,
            Self::Policy
                | Self::Acl
                | Self::PublicAccessBlock
                | Self::OwnershipControls
                | Self::RequestPayment
        )
    }
}

/// Validation error for a configuration document. The message is returned to the client.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum Invalid {
    /// The document does not match its schema: an element is missing, repeated too often or
    /// unknown.
    #[n(0)]
    #[error("the document does not match its schema")]
    Schema,
    /// A single value is invalid.
    #[n(1)]
    #[error("{0}")]
    Argument(#[n(0)] String),
    /// The values are valid individually, but not in combination.
    #[n(2)]
    #[error("{0}")]
    Request(#[n(0)] String),
    #[n(3)]
    #[error("{0}")]
    Tag(#[n(0)] String),
    #[n(4)]
    #[error("{0}")]
    Policy(#[n(0)] String),
}

impl Invalid {
    pub(crate) fn argument(text: impl Into<String>) -> Self {
        Self::Argument(text.into())
    }

    pub(crate) fn request(text: impl Into<String>) -> Self {
        Self::Request(text.into())
    }
}

/// A configuration document of one kind.
pub trait Document: Into<BucketDocument> {
    const KIND: ConfigKind;

    /// Returns the document if it is of this kind.
    fn from_document(document: BucketDocument) -> Option<Self>;

    /// Validates the document against S3's rules, without consulting any bucket state.
    fn validate(&self) -> Result<(), Invalid>;
}

macro_rules! kinds {
    (
        documents: $($(#[$doc:meta])* $number:literal $name:ident($document:ty);)*
        never_set: $($(#[$only_doc:meta])* $only_number:literal $only:ident;)*
    ) => {
        /// S3 bucket configuration type. The numeric values are persisted in row keys.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
        #[cbor(index_only)]
        pub enum ConfigKind {
            $($(#[$doc])* #[n($number)] $name,)*
            $($(#[$only_doc])* #[n($only_number)] $only,)*
        }

        impl ConfigKind {
            pub const ALL: &'static [Self] = &[$(Self::$name,)* $(Self::$only,)*];
            /// Kinds that clients can set.
            pub const DOCUMENTS: &'static [Self] = &[$(Self::$name,)*];

            pub fn number(self) -> u8 {
                match self {
                    $(Self::$name => $number,)*
                    $(Self::$only => $only_number,)*
                }
            }
        }

        /// Any client-settable bucket configuration document.
        #[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
        pub enum BucketDocument {
            $(#[n($number)] $name(#[n(0)] $document),)*
        }

        impl BucketDocument {
            pub fn kind(&self) -> ConfigKind {
                match self {
                    $(Self::$name(_) => ConfigKind::$name,)*
                }
            }

            pub fn validate(&self) -> Result<(), Invalid> {
                match self {
                    $(Self::$name(document) => document.validate(),)*
                }
            }
        }

        $(
            impl From<$document> for BucketDocument {
                fn from(document: $document) -> Self { Self::$name(document) }
            }

            impl Document for $document {
                const KIND: ConfigKind = ConfigKind::$name;

                fn from_document(document: BucketDocument) -> Option<Self> {
                    match document {
                        BucketDocument::$name(document) => Some(document),
                        _ => None,
                    }
                }

                fn validate(&self) -> Result<(), Invalid> {
                    self.check()
                }
            }
        )*
    };
}

kinds! {
documents:
    1 Cors(CorsConfiguration);
    2 Lifecycle(LifecycleConfiguration);
    3 Encryption(EncryptionConfiguration);
    4 Website(WebsiteConfiguration);
    5 Notification(NotificationConfiguration);
    6 Logging(LoggingConfiguration);
    7 Tagging(BucketTags);
    8 RequestPayment(RequestPayment);
    9 PublicAccessBlock(PublicAccessBlock);
    10 OwnershipControls(OwnershipControls);
    11 Acceleration(Acceleration);
    12 Policy(BucketPolicy);
    13 Acl(BucketAcl);
// Clients cannot set these kinds, but Trioxide responds to requests for them. Each kind has its own
// permission.
never_set:
    40 Replication;
    41 Analytics;
    42 Inventory;
    43 Metrics;
    44 IntelligentTiering;
    45 Metadata;
    46 AttributeAccess;
    47 PolicyStatus;
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_kind_has_a_unique_number() {
        let numbers: BTreeSet<u8> = ConfigKind::ALL.iter().map(|kind| kind.number()).collect();
        assert_eq!(numbers.len(), ConfigKind::ALL.len());
    }

    #[test]
    fn a_document_converts_only_to_its_own_kind() {
        let document: BucketDocument = CorsConfiguration::default().into();
        assert_eq!(document.kind(), ConfigKind::Cors);
        assert_eq!(BucketTags::from_document(document.clone()), None);
        assert_eq!(CorsConfiguration::from_document(document), Some(CorsConfiguration::default()));
    }
}
