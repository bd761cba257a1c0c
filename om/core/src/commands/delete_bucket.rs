//! Deletes a bucket.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{BucketId, LogIndex};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::paths;
use crate::rows::{
    self, LOGS_CHANGED, bucket_key, is_empty_under, keys_under, name_key, user_bucket_key,
};
use crate::tables::{
    BUCKET_CONFIGS, BUCKET_NAMES, BUCKETS, COMPLETED_UPLOADS, DELETED_BUCKETS, LIFECYCLE_BUCKETS,
    LOGGED_BUCKETS, META, PREFIXES, UPLOADS, USER_BUCKETS, VERSIONS,
};

/// Deletes an empty bucket. Its name can be reused immediately. Clients can no longer reach the
/// bucket's open uploads. There may be many, so [`PurgeBucket`](super::PurgeBucket) frees them
/// later in batches.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteBucket {
    #[n(0)]
    pub bucket: BucketId,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum DeleteBucketRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NotEmpty,
}

impl DeleteBucket {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), DeleteBucketRejected> {
        let row = existing_bucket(tables, self.bucket)?;
        let inside = bucket_key(row.id);
        if paths::has_objects(tables, row.id)? || !is_empty_under(tables, VERSIONS, &inside)? {
            return Err(DeleteBucketRejected::NotEmpty.into());
        }
        tables.delete(BUCKETS, &inside);
        tables.delete(BUCKET_NAMES, &name_key(&row.volume, &row.name));
        tables.delete(USER_BUCKETS, &user_bucket_key(&row.owner, &row.volume, &row.name));
        // There is at most one row per configuration kind.
        for key in keys_under(tables, BUCKET_CONFIGS, &inside, usize::MAX)?.0 {
            tables.delete(BUCKET_CONFIGS, &key);
        }
        for key in keys_under(tables, PREFIXES, &inside, usize::MAX)?.0 {
            tables.delete(PREFIXES, &key);
        }
        tables.delete(LIFECYCLE_BUCKETS, &inside);
        if tables.get(LOGGED_BUCKETS, &inside)?.is_some() {
            tables.delete(LOGGED_BUCKETS, &inside);
            rows::put(tables, META, LOGS_CHANGED, &log);
        }
        // A part never exists without its upload, so `PARTS` needs no check.
        if !is_empty_under(tables, UPLOADS, &inside)?
            || !is_empty_under(tables, COMPLETED_UPLOADS, &inside)?
        {
            tables.put(DELETED_BUCKETS, &inside, Vec::new());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Namespace;

    #[test]
    fn a_bucket_with_a_key_cannot_be_deleted() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(7, 10)]);
        assert_eq!(om.apply(DeleteBucket { bucket }), Err(DeleteBucketRejected::NotEmpty));
        om.delete(bucket, "cat.jpg");
        assert_eq!(om.apply(DeleteBucket { bucket }), Ok(()));
        assert_eq!(om.apply(DeleteBucket { bucket }), Err(DeleteBucketRejected::NoSuchBucket));
    }

    #[test]
    fn keys_of_another_bucket_do_not_prevent_a_deletion() {
        let mut om = Namespace::with_users(["ada"]);
        let first = om.create_bucket("ada", "first");
        let second = om.create_bucket("ada", "second");
        om.write(second, "cat.jpg", [(7, 10)]);
        assert_eq!(om.apply(DeleteBucket { bucket: first }), Ok(()));
    }
}
