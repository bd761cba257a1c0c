//! Bucket settings.

use bucket_config::tagging::TagChange;
use bucket_config::{BucketDocument, ConfigKind};
use minicbor::{Decode, Encode};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum BucketLayout {
    /// Keys are flat byte strings.
    #[n(0)]
    ObjectStore,
    /// Keys are paths. Renaming or deleting a directory updates a single row.
    #[n(1)]
    FileSystem,
}

/// Versioning state of a bucket. It determines what a write does to the previous version. A bucket
/// never returns to `Unversioned`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Versioning {
    /// Each key has one version, which S3 calls `null`. A write replaces it.
    #[n(0)]
    Unversioned,
    /// Each write adds a version. A deletion adds a delete marker.
    #[n(1)]
    Enabled,
    /// A write or a deletion replaces the `null` version and keeps the others.
    #[n(2)]
    Suspended,
}

/// A change to one of a bucket's configuration documents.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ConfigChange {
    #[n(0)]
    Put(#[n(0)] Box<BucketDocument>),
    #[n(1)]
    Delete(#[n(0)] ConfigKind),
    /// Changes some of the bucket's tags.
    #[n(2)]
    Retag(#[n(0)] TagChange),
}

impl ConfigChange {
    /// Returns the kind of document being changed.
    pub fn kind(&self) -> ConfigKind {
        match self {
            Self::Put(document) => document.kind(),
            Self::Delete(kind) => *kind,
            Self::Retag(_) => ConfigKind::Tagging,
        }
    }
}

/// Reasons why a bucket cannot receive another bucket's access log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum InvalidLogTarget {
    /// The bucket would log to itself, so each delivery would generate more log records.
    #[n(0)]
    Itself,
    /// The target has access logging enabled, too. The two buckets could keep generating log
    /// records for each other.
    #[n(1)]
    HasLog,
    /// The target bucket defaults to SSE-KMS, which log delivery cannot use.
    #[n(2)]
    IsEncrypted,
    #[n(3)]
    RequesterPays,
}
