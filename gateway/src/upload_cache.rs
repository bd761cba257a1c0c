//! Caches the immutable properties of multipart uploads, which saves one call to the OM for each
//! part.

use om_api::EncryptionInfo;
use quick_cache::sync::Cache;
use types::{ChecksumAlgorithm, ChecksumType, UploadId};

/// Maximum number of cached uploads, far more than one gateway handles at a time. If an upload has
/// been evicted, the gateway asks the OM again.
const MAX_CACHED: usize = 10_000;

/// Properties fixed when a multipart upload is created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UploadProperties {
    pub(crate) checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    pub(crate) encryption: Option<EncryptionInfo>,
}

#[derive(Debug)]
pub(crate) struct UploadCache(Cache<UploadId, UploadProperties>);

impl Default for UploadCache {
    fn default() -> Self {
        Self(Cache::new(MAX_CACHED))
    }
}

impl UploadCache {
    pub(crate) fn get(&self, upload: UploadId) -> Option<UploadProperties> {
        self.0.get(&upload)
    }

    pub(crate) fn put(&self, upload: UploadId, properties: UploadProperties) {
        self.0.insert(upload, properties);
    }

    pub(crate) fn forget(&self, upload: UploadId) {
        self.0.remove(&upload);
    }
}
