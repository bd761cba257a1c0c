//! Cache of the buckets' access rules, so that requests do not have to parse policies.
//!
//! Cached rules are validated against the bucket row, which stores the log index of the last rule
//! change. Each request reads that row from the same snapshot as its other rows, so changes take
//! effect as soon as they are applied, even across a failover.

use std::sync::Arc;

use om_access::BucketAccessRules;
use om_core::rows::BucketRow;
use tables::{ReadTables, StorageFault};
use types::BucketId;

use crate::text_cache::{PolicyText, TextCache, text_cache};

#[derive(Debug)]
pub(crate) struct BucketAccessCache {
    /// Default rules, shared by all buckets without access settings (the common case).
    none: Arc<BucketAccessRules>,
    cached: TextCache<BucketId, Arc<BucketAccessRules>>,
}

impl Default for BucketAccessCache {
    fn default() -> Self {
        Self { none: Arc::default(), cached: text_cache() }
    }
}

impl PolicyText for Arc<BucketAccessRules> {
    fn text_length(&self) -> usize {
        BucketAccessRules::text_length(self)
    }
}

impl BucketAccessCache {
    pub(crate) fn get(
        &self,
        tables: &dyn ReadTables,
        bucket: &BucketRow,
    ) -> Result<Arc<BucketAccessRules>, StorageFault> {
        if bucket.access_rules.is_none() {
            return Ok(Arc::clone(&self.none));
        }
        if let Some(rules) = self.cached.get(&bucket.id).filter(|rules| rules.is_of(bucket)) {
            return Ok(rules);
        }
        let rules = Arc::new(BucketAccessRules::load(tables, bucket)?);
        if let Some(error) = rules.unreadable() {
            tracing::error!(
                bucket = %bucket.name,
                %error,
                "cannot read the bucket's policy; access is denied until the policy is replaced"
            );
        }
        self.cached.insert(bucket.id, Arc::clone(&rules));
        Ok(rules)
    }
}
