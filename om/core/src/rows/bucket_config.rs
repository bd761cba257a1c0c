//! Bucket configuration documents.

use bucket_config::{BucketDocument, ConfigKind};
use minicbor::{Decode, Encode};
use types::{BucketId, Timestamp};

use super::bucket_key;

/// A bucket configuration document.
///
/// ```text
/// BUCKET_CONFIGS  bucket id be64 · kind     → BucketConfigRow
/// ```
/// Each kind of document has its own row. A request reads only the document that it needs, and a
/// change to one document does not touch the others.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketConfigRow {
    #[n(0)]
    pub document: BucketDocument,
    #[n(1)]
    pub changed: Timestamp,
}

pub(crate) fn config_key(bucket: BucketId, kind: ConfigKind) -> Vec<u8> {
    [bucket_key(bucket).as_slice(), &[kind.number()]].concat()
}
