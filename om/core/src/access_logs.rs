//! Queries for buckets with access logging enabled, which tell gateways which requests to log.

use bucket_config::LoggingConfiguration;
use tables::{ReadTables, StorageFault, Visit};
use types::{BucketId, LogIndex};

use crate::namespace;
use crate::rows::{self, BucketRow, LOGS_CHANGED, be64, bucket_key};
use crate::tables::{LOGGED_BUCKETS, META};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedBucket {
    pub bucket: BucketRow,
    pub logging: LoggingConfiguration,
}

/// Returns the index of the log entry that last changed any bucket's logging configuration.
pub fn changed(tables: &dyn ReadTables) -> Result<Option<LogIndex>, StorageFault> {
    rows::get(tables, META, LOGS_CHANGED)
}

/// Returns the bucket that was the log target when logging was set up. `None` if an earlier release
/// set it up and did not record the target.
pub fn log_target_id(
    tables: &dyn ReadTables,
    source: BucketId,
) -> Result<Option<BucketId>, StorageFault> {
    let noted = tables.get(LOGGED_BUCKETS, &bucket_key(source))?;
    noted
        .filter(|id| !id.is_empty())
        .map(|id| be64(LOGGED_BUCKETS, &id, 0).map(BucketId))
        .transpose()
}

/// Returns up to `limit` buckets with access logging enabled, sorted by id and starting after
/// `after`.
pub fn logged_buckets(
    tables: &dyn ReadTables,
    after: Option<BucketId>,
    limit: usize,
) -> Result<Vec<LoggedBucket>, StorageFault> {
    let mut ids = Vec::new();
    let from = after
        .map_or(Vec::new(), |BucketId(id)| bucket_key(BucketId(id.saturating_add(1))).to_vec());
    tables.scan(LOGGED_BUCKETS, &from, &mut |key, _| {
        if ids.len() == limit {
            return Ok(Visit::Stop);
        }
        ids.push(BucketId(be64(LOGGED_BUCKETS, key, 0)?));
        Ok(Visit::Next)
    })?;
    let mut found = Vec::with_capacity(ids.len());
    for id in ids {
        let logging = namespace::bucket_document(tables, id)?;
        found.extend(
            namespace::bucket(tables, id)?
                .zip(logging)
                .map(|(bucket, logging)| LoggedBucket { bucket, logging }),
        );
    }
    Ok(found)
}
