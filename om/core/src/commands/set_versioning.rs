//! Enables or suspends versioning for a bucket.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{BucketId, LogIndex};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::rows::{self, Versioning, bucket_key};
use crate::tables::BUCKETS;

/// Versioning status that a client can set. S3 does not allow a client to return a bucket to the
/// unversioned state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum VersioningStatus {
    #[n(0)]
    Enabled,
    #[n(1)]
    Suspended,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetVersioning {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub status: VersioningStatus,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum SetVersioningRejected {
    #[n(0)]
    NoSuchBucket,
    /// Versioning cannot be suspended while Object Lock is enabled.
    #[n(1)]
    HasObjectLock,
    /// File system buckets do not support versioning.
    #[n(20)]
    FileSystem,
}

impl SetVersioning {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), SetVersioningRejected> {
        let mut row = existing_bucket(tables, self.bucket)?;
        if row.id.is_file_system() {
            return Err(SetVersioningRejected::FileSystem.into());
        }
        if self.status == VersioningStatus::Suspended && row.object_lock.is_some() {
            return Err(SetVersioningRejected::HasObjectLock.into());
        }
        row.versioning = match self.status {
            VersioningStatus::Enabled => Versioning::Enabled,
            VersioningStatus::Suspended => Versioning::Suspended,
        };
        rows::put(tables, BUCKETS, &bucket_key(row.id), &row);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::namespace;
    use crate::testing::{Namespace, key};
    use types::VersionId;

    const ENABLED: VersioningStatus = VersioningStatus::Enabled;
    const SUSPENDED: VersioningStatus = VersioningStatus::Suspended;

    #[test]
    fn an_object_from_before_versioning_becomes_the_null_version() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat", [(1, 10)]);
        om.set_versioning(bucket, ENABLED);
        let version = om.write(bucket, "cat", [(2, 20)]).version.expect("a versioned bucket");
        assert_eq!(om.versions(bucket), [format!("cat {version}*"), "cat null".to_owned()]);
        assert_eq!(om.deleted_blocks(), []);
        om.check();
        let null = namespace::version(&om.tables, bucket, &key("cat"), Some(VersionId::NULL))
            .expect("memory");
        assert_eq!(null.expect("the null version still exists").head.size, 10);
    }

    #[test]
    fn a_suspended_bucket_replaces_its_null_version_even_if_it_is_noncurrent() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat", [(1, 10)]);
        om.set_versioning(bucket, ENABLED);
        let version = om.write(bucket, "cat", [(2, 20)]).version.expect("a versioned bucket");
        om.set_versioning(bucket, SUSPENDED);
        assert_eq!(om.write(bucket, "cat", [(3, 30)]).version, Some(VersionId::NULL));
        assert_eq!(om.versions(bucket), ["cat null*".to_owned(), format!("cat {version}")]);
        assert_eq!(om.deleted_blocks(), [1]);
        om.check();
        om.write(bucket, "cat", [(4, 40)]);
        assert_eq!(om.deleted_blocks(), [1, 3]);
        om.delete(bucket, "cat");
        assert_eq!(om.versions(bucket), ["cat nullx*".to_owned(), format!("cat {version}")]);
        om.delete(bucket, "cat");
        assert_eq!(om.versions(bucket), ["cat nullx*".to_owned(), format!("cat {version}")]);
        om.check();
        om.set_versioning(bucket, ENABLED);
        let newest = om.write(bucket, "cat", [(5, 50)]).version.expect("a versioned bucket");
        let all = [format!("cat {newest}*"), "cat nullx".to_owned(), format!("cat {version}")];
        assert_eq!(om.versions(bucket), all);
        assert_eq!(om.deleted_blocks(), [1, 3, 4]);
        om.check();
    }

    #[test]
    fn a_bucket_with_object_lock_keeps_versioning() {
        let mut om = Namespace::with_users(["ada"]);
        let create = crate::CreateBucket { object_lock: Some(true), ..om.bucket("ada", "photos") };
        let bucket = om.apply(create).expect("a new bucket").id;
        assert_eq!(
            om.apply(SetVersioning { bucket, status: SUSPENDED }),
            Err(SetVersioningRejected::HasObjectLock)
        );
        assert_eq!(om.apply(SetVersioning { bucket, status: ENABLED }), Ok(()));
    }
}
