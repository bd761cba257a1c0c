//! Enables object lock for a bucket, or changes its default retention.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{BucketId, BucketLock, DefaultRetention, LogIndex};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::rows::{self, Versioning, bucket_key};
use crate::tables::BUCKETS;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetBucketLock {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub default: Option<DefaultRetention>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum SetBucketLockRejected {
    #[n(0)]
    NoSuchBucket,
    /// Object lock requires versioning.
    #[n(1)]
    NotVersioned,
    /// Object Lock requires versioning, which file system buckets do not support.
    #[n(20)]
    FileSystem,
}

impl SetBucketLock {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), SetBucketLockRejected> {
        let mut row = existing_bucket(tables, self.bucket)?;
        if row.id.is_file_system() {
            return Err(SetBucketLockRejected::FileSystem.into());
        }
        if row.versioning != Versioning::Enabled {
            return Err(SetBucketLockRejected::NotVersioned.into());
        }
        row.object_lock = Some(BucketLock { default: self.default });
        rows::put(tables, BUCKETS, &bucket_key(row.id), &row);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;

    use crate::testing::Namespace;
    use types::{Bypass, RetentionMode, RetentionPeriod, Timestamp};

    #[test]
    fn object_lock_requires_versioning() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let lock = SetBucketLock { bucket, default: None };
        assert_eq!(om.apply(lock.clone()), Err(SetBucketLockRejected::NotVersioned));
        om.set_versioning(bucket, VersioningStatus::Suspended);
        assert_eq!(om.apply(lock.clone()), Err(SetBucketLockRejected::NotVersioned));
        om.set_versioning(bucket, VersioningStatus::Enabled);
        assert_eq!(om.apply(lock), Ok(()));
    }

    #[test]
    fn new_versions_get_the_buckets_retention_counted_from_a_clock_that_never_goes_back() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.set_bucket_lock(
            bucket,
            Some(DefaultRetention {
                mode: RetentionMode::Compliance,
                period: RetentionPeriod::Days(1),
            }),
        );
        let day = 86_400_000;
        for (name, now, until) in
            [("a", 5_000_000, 5_000_000 + day), ("b", 3_000_000, 5_000_000 + day)]
        {
            let session = om.open(bucket, []);
            let commit =
                crate::CommitKey { now: Timestamp(now), ..om.commit_of(session, name, []) };
            om.apply(commit).expect("a good commit");
            let lock = om.current(bucket, name).expect("it exists").head.lock.expect("the default");
            assert_eq!(lock.retention.expect("the default").until, Timestamp(until));
            assert!(lock.holds(Timestamp(until - 1), Bypass::Governance));
        }
    }
}
