//! Cache of the buckets' lifecycle rules, so that requests do not have to parse them.
//!
//! Cached rules are validated against the bucket row, which stores the log index at which the rules
//! were set (`None` if there are no rules). Each request reads that row from the same snapshot as
//! its other rows.

use std::sync::Arc;

use bucket_config::LifecycleConfiguration;
use bucket_config::lifecycle::{Day, Expiry, StaleUpload};
use om_api as api;
use om_core::lifecycle::properties;
use om_core::namespace;
use om_core::rows::{BucketRow, KeyRow};
use quick_cache::sync::Cache;
use tables::{ReadTables, StorageFault};
use types::{BucketId, LogIndex, ObjectKey, Timestamp};

/// Maximum number of buckets with cached rules. With a typical number of rules, they take less than
/// 10 MiB.
const MAX_CACHED: usize = 10_000;

#[derive(Debug)]
pub(crate) struct Lifecycles {
    cached: Cache<BucketId, (LogIndex, Rules)>,
}

impl Default for Lifecycles {
    fn default() -> Self {
        Self { cached: Cache::new(MAX_CACHED) }
    }
}

/// Lifecycle rules as clients see them: in calendar days, even if the lifecycle service uses
/// shortened days.
#[derive(Debug, Clone)]
pub(crate) struct Rules(Arc<LifecycleConfiguration>);

impl Lifecycles {
    pub(crate) fn get(
        &self,
        tables: &dyn ReadTables,
        bucket: &BucketRow,
    ) -> Result<Option<Rules>, StorageFault> {
        let Some(set_by) = bucket.lifecycle else { return Ok(None) };
        if let Some((_, rules)) =
            self.cached.get(&bucket.id).filter(|(cached, _)| *cached == set_by)
        {
            return Ok(Some(rules));
        }
        let Some(document) = namespace::bucket_document(tables, bucket.id)? else {
            return Ok(None);
        };
        let rules = Rules(Arc::new(document));
        self.cached.insert(bucket.id, (set_by, rules.clone()));
        Ok(Some(rules))
    }
}

impl Rules {
    /// Returns when an object expires. S3 reports this only for the current version.
    pub(crate) fn end_of_object(&self, key: &ObjectKey, row: &KeyRow) -> Option<api::LifecycleEnd> {
        let properties = properties(key.as_str(), &row.head, &row.body.attributes.tags);
        let is_current = row.head.noncurrent.is_none();
        is_current
            .then(|| self.0.expiry(properties, row.head.modified, Day::Calendar))
            .flatten()
            .map(show)
    }

    pub(crate) fn end_of_upload(
        &self,
        key: &ObjectKey,
        initiated: Timestamp,
    ) -> Option<api::LifecycleEnd> {
        self.0.abort_of(StaleUpload { key: key.as_str(), initiated }, Day::Calendar).map(show)
    }
}

fn show(end: Expiry<'_>) -> api::LifecycleEnd {
    api::LifecycleEnd { at: end.at, rule: end.rule.to_owned() }
}
