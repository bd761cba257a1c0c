//! Deletes an object permanently, or hides it with a delete marker.

use minicbor::{Decode, Encode};
use om_types::{ConditionFailed, DeletedKey, KeyDeletion, WriteCondition};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{BucketId, LogIndex, ObjectKey, Precondition, Timestamp, VersionId};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::replace_limit::{self, ReplaceLimit};
use crate::rows::{
    BucketRow, DeleteMarker, EventKind, KeyHead, KeyRow, Origin, Sequence, UserId, VersionHead,
    VersionRow, Versioning,
};
use crate::versions::{self, Removed};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteKey {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub deletion: KeyDeletion,
    /// Time of the deletion. A lock that expires later prevents the deletion. If the request
    /// deletes a specific version, this is the earliest possible current time (see
    /// [`crate::clock`]), so that a fast clock cannot end a lock too early.
    #[n(2)]
    pub now: Timestamp,
    /// Owner of the delete marker. `None` means the owner of the bucket.
    #[n(3)]
    pub owner: Option<UserId>,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(4)]
    pub origin: Option<Origin>,
    /// `None` allows the deletion of any object.
    #[n(5)]
    pub replace_limit: Option<ReplaceLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum DeleteKeyRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    /// The version is under retention or legal hold.
    #[n(2)]
    Locked,
    /// `If-Match` was given, and the key has no current version.
    #[n(3)]
    NoSuchKey,
    /// The request may not delete the object, because it belongs to another account.
    #[n(4)]
    ForeignObject,
    /// The key is a non-empty directory, and the deletion is not recursive.
    #[n(20)]
    NotEmpty,
}

impl DeleteKey {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<DeletedKey, DeleteKeyRejected> {
        let bucket = existing_bucket(tables, self.bucket)?;
        let mut freed = FreedBlocks::default();
        let (owner, origin) = (self.owner.as_ref().unwrap_or(&bucket.owner), self.origin.as_ref());
        let entry =
            DeletionContext { bucket: &bucket, now: self.now, certain: self.now, owner, origin };
        let limit = self.replace_limit.as_ref();
        let outcome =
            delete_one(tables, &entry, Sequence::new(log, 0), (&self.deletion, limit), &mut freed)?;
        freed.write(tables, log, self.now)?;
        Ok(outcome)
    }
}

/// Data shared by all deletions in one log entry.
pub(super) struct DeletionContext<'a> {
    pub(super) bucket: &'a BucketRow,
    pub(super) now: Timestamp,
    /// Lower bound on the current time (see [`crate::clock`]). Locks that expire later are still in
    /// force.
    pub(super) certain: Timestamp,
    pub(super) owner: &'a UserId,
    pub(super) origin: Option<&'a Origin>,
}

impl DeletionContext<'_> {
    fn note(
        &self,
        tables: &mut dyn WriteTables,
        kind: EventKind,
        deletion: &KeyDeletion,
        version: Option<VersionId>,
        sequence: Sequence,
    ) -> Result<(), StorageFault> {
        let event = Event { version, ..Event::new(kind, &deletion.key, self.now) };
        note(tables, self.bucket, event, sequence, self.origin)
    }
}

/// Deletes one key, either on its own or as part of a batch.
pub(super) fn delete_one(
    tables: &mut dyn WriteTables,
    entry: &DeletionContext<'_>,
    sequence: Sequence,
    (deletion, limit): (&KeyDeletion, Option<&ReplaceLimit>),
    freed: &mut FreedBlocks,
) -> ApplyResult<DeletedKey, DeleteKeyRejected> {
    if replace_limit::forbids(limit, tables, entry.bucket, &deletion.key)? {
        return Err(DeleteKeyRejected::ForeignObject.into());
    }
    match deletion.version {
        Some(version) => delete_version(tables, entry, (version, sequence), deletion, freed),
        None => delete_current(tables, entry, sequence, deletion, freed),
    }
}

fn delete_version(
    tables: &mut dyn WriteTables,
    entry: &DeletionContext<'_>,
    (version, sequence): (VersionId, Sequence),
    deletion: &KeyDeletion,
    freed: &mut FreedBlocks,
) -> ApplyResult<DeletedKey, DeleteKeyRejected> {
    let bucket = entry.bucket.id;
    // Deletions are idempotent: report the requested version as deleted even if it never existed.
    let gone = |delete_marker| DeletedKey { version: Some(version), delete_marker };
    let Some(there) = version_head(tables, bucket, &deletion.key, version)? else {
        return Ok(gone(false));
    };
    if let Err(which) = check(deletion, &there) {
        return Err(DeleteKeyRejected::PreconditionFailed(Some(which)).into());
    }
    if let VersionHead::Object(head) = &there
        && head.lock.is_some_and(|lock| lock.holds(entry.certain, deletion.bypass))
    {
        return Err(DeleteKeyRejected::Locked.into());
    }
    if let VersionHead::Object(head) = &there {
        refuse_contents(tables, bucket, deletion, head)?;
    }
    let removed = versions::remove(tables, bucket, &deletion.key, version, freed)?;
    entry.note(tables, EventKind::Delete, deletion, Some(version), sequence)?;
    Ok(gone(removed == Some(Removed::Marker)))
}

/// Checks a deletion's preconditions against the target version.
fn check(deletion: &KeyDeletion, there: &VersionHead) -> Result<(), Precondition> {
    let (outcome, modified, size) = match there {
        VersionHead::Object(head) => {
            (deletion.condition.check(Some(&head.etag)), head.modified, head.size)
        }
        VersionHead::Marker(marker) => (check_marker(&deletion.condition), marker.modified, 0),
    };
    if let Err(failed) = outcome {
        return Err(match failed {
            ConditionFailed::Mismatch(which) => which,
            ConditionFailed::Absent => Precondition::IfMatch,
        });
    }
    if deletion.if_modified.is_some_and(|wanted| wanted.seconds() != modified.seconds()) {
        return Err(Precondition::IfLastModified);
    }
    if deletion.if_size.is_some_and(|wanted| wanted != size) {
        return Err(Precondition::IfSize);
    }
    Ok(())
}

/// Checks a condition against a delete marker. The marker exists, so it meets `If-Match: *`. It has
/// no ETag, so it never matches a specific ETag.
fn check_marker(condition: &WriteCondition) -> Result<(), ConditionFailed> {
    match condition {
        WriteCondition::Always | WriteCondition::IfPresent | WriteCondition::IfNoneMatch(_) => {
            Ok(())
        }
        WriteCondition::IfAbsent => Err(ConditionFailed::Mismatch(Precondition::IfNoneMatch)),
        WriteCondition::IfMatch(_) => Err(ConditionFailed::Mismatch(Precondition::IfMatch)),
    }
}

fn version_head(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: VersionId,
) -> Result<Option<VersionHead>, StorageFault> {
    let current: Option<KeyHead> = namespace::current_head(tables, bucket, key)?;
    if let Some(head) = current.filter(|head| head.version == version) {
        return Ok(Some(VersionHead::Object(head)));
    }
    Ok(versions::in_stack(tables, bucket, key, version)?.map(|row| match row {
        VersionRow::Object(row) => VersionHead::Object(row.head),
        VersionRow::Marker(marker) => VersionHead::Marker(marker),
    }))
}

/// Deletes the current version. In an unversioned bucket, this removes the object. In other
/// buckets, it adds a delete marker, even if the key does not exist.
fn delete_current(
    tables: &mut dyn WriteTables,
    entry: &DeletionContext<'_>,
    sequence: Sequence,
    deletion: &KeyDeletion,
    freed: &mut FreedBlocks,
) -> ApplyResult<DeletedKey, DeleteKeyRejected> {
    let (bucket, key) = (entry.bucket, &deletion.key);
    let current: Option<KeyRow> = namespace::current(tables, bucket.id, key)?;
    let there = match &current {
        Some(row) => Some(VersionHead::Object(row.head.clone())),
        None if bucket.versioning == Versioning::Unversioned => None,
        None => current_marker(tables, bucket.id, key)?.map(VersionHead::Marker),
    };
    match there.map(|there| check(deletion, &there)) {
        Some(Err(which)) => return Err(DeleteKeyRejected::PreconditionFailed(Some(which)).into()),
        None if deletion.condition != WriteCondition::Always => {
            return Err(DeleteKeyRejected::NoSuchKey.into());
        }
        // The condition is on the object's modification time or size. If the key has no versions,
        // there is nothing to compare, so the condition is ignored. There is also nothing to hide,
        // so no delete marker is added.
        None if deletion.is_conditional() => return Ok(DeletedKey::default()),
        Some(Ok(())) | None => {}
    }
    if bucket.versioning == Versioning::Unversioned {
        if let Some(row) = &current {
            refuse_contents(tables, bucket.id, deletion, &row.head)?;
            versions::remove(tables, bucket.id, key, VersionId::NULL, freed)?;
            entry.note(tables, EventKind::Delete, deletion, None, sequence)?;
        }
        return Ok(DeletedKey::default());
    }
    let marker = (sequence, entry.now, entry.owner.clone());
    let version = versions::push_marker(tables, bucket, key, current, marker, freed)?;
    entry.note(tables, EventKind::DeleteMarker, deletion, Some(version), sequence)?;
    Ok(DeletedKey { version: Some(version), delete_marker: true })
}

/// Rejects non-recursive deletion of a non-empty directory.
fn refuse_contents(
    tables: &dyn ReadTables,
    bucket: BucketId,
    deletion: &KeyDeletion,
    head: &KeyHead,
) -> ApplyResult<(), DeleteKeyRejected> {
    if !deletion.recursive && paths::has_contents(tables, bucket, &deletion.key, head)? {
        return Err(DeleteKeyRejected::NotEmpty.into());
    }
    Ok(())
}

fn current_marker(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<Option<DeleteMarker>, StorageFault> {
    Ok(match versions::newest_in_stack(tables, bucket, key)? {
        Some(VersionRow::Marker(marker)) => Some(marker),
        Some(VersionRow::Object(_)) | None => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, deletion, etag};

    use crate::{CommitKey, VersioningStatus};
    use types::{Bypass, ObjectLock, Retention, RetentionMode};

    fn delete(version: Option<VersionId>, condition: WriteCondition) -> KeyDeletion {
        KeyDeletion { condition, ..deletion("cat.jpg", version) }
    }

    #[test]
    fn deleting_a_key_queues_its_blocks_for_reclaim_in_the_same_entry() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(7, 10), (8, 10)]);
        om.delete(bucket, "cat.jpg");
        assert_eq!(om.deleted_blocks(), [7, 8]);
        assert_eq!(om.current(bucket, "cat.jpg"), None);
        om.check();
    }

    #[test]
    fn deleting_a_missing_key_fails_only_with_if_match() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let mut outcome = |deletion| {
            om.apply(DeleteKey {
                origin: None,
                bucket,
                deletion,
                now: Timestamp(5),
                owner: None,
                replace_limit: None,
            })
        };
        assert_eq!(
            outcome(delete(None, WriteCondition::IfMatch(etag(9)))),
            Err(DeleteKeyRejected::NoSuchKey)
        );
        assert_eq!(
            outcome(delete(None, WriteCondition::IfPresent)),
            Err(DeleteKeyRejected::NoSuchKey)
        );
        let of_size = KeyDeletion { if_size: Some(1), ..delete(None, WriteCondition::Always) };
        assert_eq!(outcome(of_size), Ok(DeletedKey::default()));
        assert_eq!(outcome(delete(None, WriteCondition::Always)), Ok(DeletedKey::default()));
    }

    #[test]
    fn if_match_with_another_etag_keeps_the_key() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(7, 10)]);
        let deletion = delete(None, WriteCondition::IfMatch(etag(9)));
        let outcome = om.apply(DeleteKey {
            origin: None,
            bucket,
            deletion,
            now: Timestamp(5),
            owner: None,
            replace_limit: None,
        });
        assert_eq!(
            outcome,
            Err(DeleteKeyRejected::PreconditionFailed(Some(Precondition::IfMatch)))
        );
        assert!(om.current(bucket, "cat.jpg").is_some());
    }

    #[test]
    fn an_unversioned_bucket_has_only_the_null_version_to_delete() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(7, 10)]);
        for (version, remains) in [(VersionId(44), true), (VersionId::NULL, false)] {
            let deletion = delete(Some(version), WriteCondition::Always);
            let deleted = om
                .apply(DeleteKey {
                    origin: None,
                    bucket,
                    deletion,
                    now: Timestamp(5),
                    owner: None,
                    replace_limit: None,
                })
                .expect("it exists");
            assert_eq!(deleted, DeletedKey { version: Some(version), delete_marker: false });
            assert_eq!(om.current(bucket, "cat.jpg").is_some(), remains);
        }
        om.check();
    }

    #[test]
    fn an_object_is_visible_again_after_its_delete_markers_are_deleted() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let version = om.write(bucket, "cat.jpg", [(1, 10)]).version.expect("a versioned bucket");
        let marker = |om: &mut Namespace| {
            let delete = DeleteKey {
                origin: None,
                bucket,
                deletion: deletion("cat.jpg", None),
                now: Timestamp(5),
                owner: None,
                replace_limit: None,
            };
            let deleted = om.apply(delete).expect("unconditional");
            assert!(deleted.delete_marker);
            deleted.version.expect("the marker")
        };
        let (first, second) = (marker(&mut om), marker(&mut om));
        let all = [
            format!("cat.jpg {second}x*"),
            format!("cat.jpg {first}x"),
            format!("cat.jpg {version}"),
        ];
        assert_eq!(om.versions(bucket), all);
        assert_eq!(om.current(bucket, "cat.jpg"), None);
        om.check();
        for marker in [first, second] {
            let gone = DeletedKey { version: Some(marker), delete_marker: true };
            assert_eq!(om.delete_version(bucket, "cat.jpg", marker), Ok(gone));
            om.check();
        }
        let row = om.current(bucket, "cat.jpg").expect("the object is visible again");
        assert_eq!((row.head.version, row.head.noncurrent), (version, None));
        assert!(om.delete_version(bucket, "cat.jpg", version).is_ok());
        assert_eq!(om.deleted_blocks(), [1]);
        assert_eq!(om.versions(bucket), Vec::<String>::new());
        om.check();
    }

    #[test]
    fn the_version_below_takes_the_place_of_the_current_one_that_is_deleted() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(1, 10)]);
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let second = om.write(bucket, "cat.jpg", [(2, 20)]).version.expect("a versioned bucket");
        assert!(om.delete_version(bucket, "cat.jpg", second).is_ok());
        assert_eq!(om.versions(bucket), ["cat.jpg null*"]);
        assert_eq!(om.deleted_blocks(), [2]);
        om.check();
    }

    #[test]
    fn conditions_also_apply_to_delete_markers() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.write(bucket, "cat.jpg", [(7, 10)]);
        om.delete(bucket, "cat.jpg");
        let now = Timestamp(900_000);
        let any = delete(None, WriteCondition::Always);
        let table = [
            (delete(None, WriteCondition::IfMatch(etag(7))), false),
            (delete(None, WriteCondition::IfPresent), true),
            (KeyDeletion { if_size: Some(10), ..any.clone() }, false),
            (KeyDeletion { if_modified: Some(Timestamp(1)), ..any.clone() }, false),
        ];
        for (deletion, is_accepted) in table {
            let outcome = om.clone().apply(DeleteKey {
                origin: None,
                bucket,
                deletion: deletion.clone(),
                now,
                owner: None,
                replace_limit: None,
            });
            assert_eq!(outcome.is_ok(), is_accepted, "{deletion:?}");
        }
    }

    #[test]
    fn a_conditional_deletion_of_nothing_leaves_no_marker() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        for condition in [WriteCondition::IfPresent, WriteCondition::IfMatch(etag(7))] {
            let deletion = delete(None, condition);
            let outcome = om.apply(DeleteKey {
                origin: None,
                bucket,
                deletion,
                now: Timestamp(5),
                owner: None,
                replace_limit: None,
            });
            assert_eq!(outcome, Err(DeleteKeyRejected::NoSuchKey));
        }
        assert_eq!(om.versions(bucket), Vec::<String>::new());
        om.delete(bucket, "cat.jpg");
        assert_eq!(om.versions(bucket).len(), 1);
    }

    #[test]
    fn a_locked_version_can_be_hidden_but_not_deleted() {
        let mut om = Namespace::with_users(["ada"]);
        let create = crate::CreateBucket { object_lock: Some(true), ..om.bucket("ada", "photos") };
        let bucket = om.apply(create).expect("a new bucket").id;
        let until = Timestamp(1_000_000);
        let lock = ObjectLock {
            retention: Some(Retention { mode: RetentionMode::Governance, until }),
            legal_hold: None,
        };
        let session = om.open(bucket, [1]);
        let commit = CommitKey { lock: Some(lock), ..om.commit_of(session, "cat.jpg", [(1, 10)]) };
        let version = om.apply(commit).expect("a good commit").version.expect("a versioned bucket");
        assert_eq!(om.delete_version(bucket, "cat.jpg", version), Err(DeleteKeyRejected::Locked));
        om.delete(bucket, "cat.jpg");
        let versions = om.versions(bucket);
        assert_eq!(versions.len(), 2);
        let marker = VersionId::parse(&versions[0]["cat.jpg ".len()..versions[0].len() - 2])
            .expect("a version");
        assert!(om.delete_version(bucket, "cat.jpg", marker).is_ok());
        let late = DeleteKey {
            origin: None,
            bucket,
            deletion: delete(Some(version), WriteCondition::Always),
            now: until,
            owner: None,
            replace_limit: None,
        };
        assert!(om.clone().apply(late).is_ok());
        let bypassed = KeyDeletion {
            bypass: Bypass::Governance,
            ..delete(Some(version), WriteCondition::Always)
        };
        assert!(
            om.apply(DeleteKey {
                origin: None,
                bucket,
                deletion: bypassed,
                now: Timestamp(5),
                owner: None,
                replace_limit: None
            })
            .is_ok()
        );
        assert_eq!(om.deleted_blocks(), [1]);
        om.check();
    }
}
