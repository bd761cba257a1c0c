//! Ownership restriction on overwrites and deletes.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault};
use types::{ObjectKey, VersionId};

use crate::namespace;
use crate::rows::{BucketRow, KeyHead, UserId, VersionRow, Versioning};
use crate::versions;

/// Restricts a command to overwriting or deleting objects owned by one account.
///
/// A bucket ACL allows other accounts to create objects, but to replace or delete only their own
/// objects: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html#permissions>.
/// Another account may write the key after the request was authorized, so the command checks the
/// owner when it is applied.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReplaceLimit {
    /// `None` for an anonymous requester, who owns no objects.
    #[n(0)]
    pub account: Option<UserId>,
}

impl ReplaceLimit {
    /// Returns whether a write or delete of the key would replace another account's object.
    pub fn forbids(
        &self,
        tables: &dyn ReadTables,
        bucket: &BucketRow,
        key: &ObjectKey,
    ) -> Result<bool, StorageFault> {
        let is_foreign = |head: &KeyHead| self.account.as_ref() != Some(&head.owner);
        if namespace::current_head(tables, bucket.id, key)?.as_ref().is_some_and(is_foreign) {
            return Ok(true);
        }
        if bucket.versioning != Versioning::Suspended {
            return Ok(false);
        }
        // While versioning is suspended, a write or delete removes the null version even if a newer
        // version exists.
        Ok(match versions::in_stack(tables, bucket.id, key, VersionId::NULL)? {
            Some(VersionRow::Object(row)) => is_foreign(&row.head),
            Some(VersionRow::Marker(_)) | None => false,
        })
    }
}

/// Like [`ReplaceLimit::forbids`]; `None` forbids nothing.
pub(crate) fn forbids(
    limit: Option<&ReplaceLimit>,
    tables: &dyn ReadTables,
    bucket: &BucketRow,
    key: &ObjectKey,
) -> Result<bool, StorageFault> {
    limit.map_or(Ok(false), |limit| limit.forbids(tables, bucket, key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, copy_of, deletion, key};
    use crate::{
        CommitKey, CommitKeyRejected, CopyKey, CopyKeyRejected, DeleteKey, DeleteKeyRejected,
        DeleteKeys, ReadConditions, RenameKey, RenameKeyRejected, VersioningStatus, WriteCondition,
    };
    use types::{BucketId, Timestamp};

    fn only(account: &str) -> Option<ReplaceLimit> {
        Some(ReplaceLimit { account: Some(UserId(account.into())) })
    }

    fn delete(bucket: BucketId, name: &str, replace_limit: Option<ReplaceLimit>) -> DeleteKey {
        DeleteKey {
            bucket,
            deletion: deletion(name, None),
            now: Timestamp(50_000),
            owner: None,
            origin: None,
            replace_limit,
        }
    }

    fn write_as(om: &mut Namespace, bucket: BucketId, owner: &str, name: &str, block: u64) {
        let session = om.open(bucket, [block]);
        let commit = CommitKey {
            owner: Some(UserId(owner.into())),
            ..om.commit_of(session, name, [(block, 10)])
        };
        om.apply(commit).expect("a good commit");
    }

    #[test]
    fn a_limited_command_replaces_and_deletes_only_objects_of_its_account() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let bucket = om.create_bucket("ada", "photos");
        write_as(&mut om, bucket, "ada", "adas", 1);
        write_as(&mut om, bucket, "bob", "bobs", 2);
        let session = om.open(bucket, [3]);
        let commit =
            CommitKey { replace_limit: only("bob"), ..om.commit_of(session, "adas", [(3, 10)]) };
        assert_eq!(om.apply(commit), Err(CommitKeyRejected::ForeignObject));
        assert_eq!(om.deleted_blocks(), [3], "the session ends");
        let copy = CopyKey { replace_limit: only("bob"), ..copy_of(bucket, "bobs", "adas") };
        assert_eq!(om.apply(copy), Err(CopyKeyRejected::ForeignObject));
        let rename = |to: &str| RenameKey {
            bucket,
            source: key("bobs"),
            source_conditions: ReadConditions::default(),
            key: key(to),
            condition: WriteCondition::Always,
            conditions: ReadConditions::default(),
            owner: None,
            now: Timestamp(40_000),
            origin: None,
            authorized: None,
            replace_limit: only("bob"),
        };
        assert_eq!(om.apply(rename("adas")), Err(RenameKeyRejected::ForeignObject));
        assert_eq!(
            om.apply(delete(bucket, "adas", only("bob"))),
            Err(DeleteKeyRejected::ForeignObject)
        );
        let nobody = Some(ReplaceLimit { account: None });
        assert_eq!(om.apply(delete(bucket, "bobs", nobody)), Err(DeleteKeyRejected::ForeignObject));

        let deletions = ["adas", "bobs", "adas"].map(|name| deletion(name, None)).into();
        let limits = Some(vec![only("bob"), only("bob"), None]);
        let (now, certain) = (Timestamp(50_000), None);
        let both = DeleteKeys {
            bucket,
            deletions,
            now,
            owner: None,
            origin: None,
            certain,
            replace_limits: limits,
        };
        let outcomes = om.apply(both).expect("the bucket exists");
        assert!(
            matches!(outcomes[..], [Err(DeleteKeyRejected::ForeignObject), Ok(_), Ok(_)]),
            "{outcomes:?}"
        );
        om.check();
    }

    #[test]
    fn a_null_version_below_the_current_one_counts_where_versioning_is_suspended() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let bucket = om.create_bucket("ada", "photos");
        write_as(&mut om, bucket, "ada", "cat", 1);
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.delete(bucket, "cat");
        let commit = |om: &mut Namespace, block| {
            let session = om.open(bucket, [block]);
            let commit = om.commit_of(session, "cat", [(block, 10)]);
            om.apply(CommitKey {
                owner: Some(UserId("bob".into())),
                replace_limit: only("bob"),
                ..commit
            })
        };
        commit(&mut om, 2).expect("nothing is replaced while versions are kept");
        om.set_versioning(bucket, VersioningStatus::Suspended);
        assert_eq!(commit(&mut om, 3), Err(CommitKeyRejected::ForeignObject));
        assert_eq!(
            om.apply(delete(bucket, "cat", only("bob"))),
            Err(DeleteKeyRejected::ForeignObject)
        );
        om.delete_version(bucket, "cat", VersionId::NULL).expect("it is not locked");
        commit(&mut om, 4).expect("only bob's own version is left");
        om.check();
    }
}
