//! Cache of the buckets' access rules, so that requests do not have to parse policies.
//!
//! The bucket's row contains the index of the log entry that last changed its rules. Cached rules
//! are used only if they come from that entry. A request reads this row from the same snapshot as
//! all other rows, so a change takes effect as soon as it is applied, on this member and on the
//! next leader.

use std::sync::Arc;

use om_access::BucketAccessRules;
use om_core::rows::BucketRow;
use tables::{ReadTables, StorageFault};
use types::BucketId;

use crate::text_cache::{PolicyText, TextCache, text_cache};

#[derive(Debug)]
pub(crate) struct BucketAccessCache {
    /// Shared rules for all buckets that have no access settings. Most buckets have none.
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
