//! Renames an object.

use minicbor::{Decode, Encode};
use om_types::{PathConflict, QuotaExceeded, ReadConditions, WriteCondition};
use tables::{StorageFault, WriteTables};
use types::{BucketId, LogIndex, ObjectKey, Precondition, Timestamp, VersionId};

use super::rejections::existing_bucket;
use super::shared::{KeyCommitted, link};
use super::{ApplyResult, Never};
use crate::apply_result::outcome;
use crate::authorized_snapshot::{AuthorizedSnapshot, has_changed};
use crate::blocks::{FreedBlocks, add_reference};
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::quota;
use crate::replace_limit::{self, ReplaceLimit};
use crate::rows::{
    BucketRow, EventKind, KeyRow, ObjectProperties, Origin, Sequence, UserId, Versioning,
};
use crate::versions;

/// Renames an object in a single log entry. Clients always see the object under exactly one of the
/// two names.
///
/// In a versioned bucket, the old key keeps its version under a delete marker, and the new key gets
/// a version that shares the blocks.
///
/// In a file system bucket, renaming a directory moves its whole subtree without rewriting the
/// descendants' rows. Each directory records the length of the longest path below it, so the rows
/// of the destination's ancestors may need updating.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RenameKey {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub source: ObjectKey,
    #[n(2)]
    pub source_conditions: ReadConditions,
    #[n(3)]
    pub key: ObjectKey,
    #[n(4)]
    pub condition: WriteCondition,
    /// Conditions on the current object at the destination key, if there is one.
    #[n(5)]
    pub conditions: ReadConditions,
    /// Owner of the delete marker. `None` means the owner of the bucket.
    #[n(6)]
    pub owner: Option<UserId>,
    #[n(7)]
    pub now: Timestamp,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(8)]
    pub origin: Option<Origin>,
    /// Source object at the time of authorization.
    #[n(9)]
    pub authorized: Option<Box<AuthorizedSnapshot>>,
    /// Restricts which existing object the rename may replace. `None` allows it to replace any
    /// object.
    #[n(10)]
    pub replace_limit: Option<ReplaceLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum RenameKeyRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchSource,
    #[n(2)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    /// The condition requires an object at the destination key, but none exists.
    #[n(3)]
    NoSuchKey,
    #[n(4)]
    OntoItself,
    /// The source changed after authorization.
    #[n(5)]
    Changed,
    /// The request may not replace the existing object, because it belongs to another account.
    #[n(6)]
    ForeignObject,
    #[n(20)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

/// A rename with an idempotency token from the client. A retry with the same token gets the
/// original reply, even if the keys have changed since.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RenameOnce {
    #[n(0)]
    pub rename: RenameKey,
    /// Digest of all request parameters.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub parameters: [u8; 16],
}

/// Cached reply for retries with the same idempotency token.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RenamedOnce {
    /// Digest of the request that produced this reply. If a later request uses the same token with
    /// different parameters, the OM must reject it.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub parameters: [u8; 16],
    #[n(1)]
    pub outcome: Result<KeyCommitted, RenameKeyRejected>,
}

impl RenameOnce {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<RenamedOnce, Never> {
        let outcome = outcome(self.rename.apply(log, tables))?;
        Ok(RenamedOnce { parameters: self.parameters, outcome })
    }
}

impl RenameKey {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCommitted, RenameKeyRejected> {
        let bucket = existing_bucket(tables, self.bucket)?;
        if self.source == self.key {
            return Err(RenameKeyRejected::OntoItself.into());
        }
        let source = namespace::current(tables, bucket.id, &self.source)?;
        if has_changed(self.authorized.as_deref(), source.as_ref()) {
            return Err(RenameKeyRejected::Changed.into());
        }
        let source = source.ok_or(RenameKeyRejected::NoSuchSource)?;
        if replace_limit::forbids(self.replace_limit.as_ref(), tables, &bucket, &self.key)? {
            return Err(RenameKeyRejected::ForeignObject.into());
        }
        let replaced = namespace::current(tables, bucket.id, &self.key)?;
        let there = replaced.as_ref().map(|row| &row.head);
        if let Err(which) = self.source_conditions.check(&source.head.etag, source.head.modified) {
            return Err(RenameKeyRejected::PreconditionFailed(Some(which.of_source())).into());
        }
        if let Err(which) =
            there.map_or(Ok(()), |head| self.conditions.check(&head.etag, head.modified))
        {
            return Err(RenameKeyRejected::PreconditionFailed(Some(which)).into());
        }
        self.condition.check(there.map(|head| &head.etag))?;
        paths::check_rename(tables, bucket.id, (&self.source, &source), &self.key)?;
        // If the old key retains a version, the object's size counts twice against the quota.
        let remains = bucket.versioning == Versioning::Enabled || !source.head.version.is_null();
        if remains {
            quota::check_object(tables, &bucket, &self.key, source.head.size)?;
        } else {
            quota::check_directories(tables, bucket.id, &self.key)?;
        }
        let mut freed = FreedBlocks::default();
        let mut row = source.clone();
        row.head.sequence = Sequence::new(log, 0);
        // The lock stays with the version under the old name. The new version is not locked.
        row.set_properties(ObjectProperties { lock: None, ..row.properties() });
        let marker = self.remove_source(log, tables, &bucket, source, &mut freed)?;
        let committed = link(tables, &bucket, &self.key, replaced, row, &mut freed)?;
        let copied = Event::created(EventKind::Copy, &self.key, &committed);
        note(tables, &bucket, copied, Sequence::new(log, 0), self.origin.as_ref())?;
        let kind = if marker.is_some() { EventKind::DeleteMarker } else { EventKind::Delete };
        let gone = Event { version: marker, ..Event::new(kind, &self.source, self.now) };
        note(tables, &bucket, gone, Sequence::new(log, 1), self.origin.as_ref())?;
        freed.write(tables, log, self.now)?;
        Ok(committed)
    }

    /// Unlinks the object from the source key, keeping one reference per block for the destination.
    /// Returns the delete marker, if one was created.
    fn remove_source(
        &self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
        bucket: &BucketRow,
        source: KeyRow,
        freed: &mut FreedBlocks,
    ) -> Result<Option<VersionId>, StorageFault> {
        if bucket.versioning == Versioning::Unversioned {
            paths::take(tables, bucket.id, &self.source)?;
            return Ok(None);
        }
        for piece in &source.body.pieces {
            add_reference(tables, piece.block)?;
        }
        let owner = self.owner.as_ref().unwrap_or(&bucket.owner).clone();
        let marker = (Sequence::new(log, 1), self.now, owner);
        versions::push_marker(tables, bucket, &self.source, Some(source), marker, freed).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::testing::{Namespace, etag, key};

    fn rename(bucket: BucketId, from: &str, to: &str) -> RenameKey {
        RenameKey {
            replace_limit: None,
            origin: None,
            bucket,
            source: key(from),
            source_conditions: ReadConditions::default(),
            key: key(to),
            condition: WriteCondition::Always,
            conditions: ReadConditions::default(),
            owner: None,
            now: Timestamp(900_000),
            authorized: None,
        }
    }

    #[test]
    fn an_object_keeps_its_blocks_and_replaces_the_object_under_the_new_name() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10), (2, 10)]);
        om.write(bucket, "b", [(3, 5)]);
        let before = om.current(bucket, "a").expect("it exists").head;
        assert_eq!(om.apply(rename(bucket, "a", "b")).expect("it exists").size, 20);
        let after = om.current(bucket, "b").expect("it exists").head;
        assert_eq!((after.object, after.etag), (before.object, before.etag));
        assert_eq!(om.current(bucket, "a"), None);
        assert_eq!(om.deleted_blocks(), [3]);
        om.check();
        om.delete(bucket, "b");
        assert_eq!(om.deleted_blocks(), [1, 2, 3]);
        om.check();
    }

    #[test]
    fn with_versioning_the_old_name_keeps_its_version() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let old = om.write(bucket, "a", [(1, 10)]).version.expect("a versioned bucket");
        let new = om
            .apply(rename(bucket, "a", "b"))
            .expect("it exists")
            .version
            .expect("a versioned bucket");
        let shown = om.versions(bucket);
        assert_eq!(
            (shown.len(), &shown[1], &shown[2]),
            (3, &format!("a {old}"), &format!("b {new}*"))
        );
        assert!(shown[0].ends_with("x*"));
        om.check();
        om.set_versioning(bucket, VersioningStatus::Suspended);
        om.apply(rename(bucket, "b", "a")).expect("it exists");
        om.check();
        assert_eq!(om.deleted_blocks(), []);
    }

    #[test]
    fn the_reply_to_a_token_contains_the_outcome_and_the_digest_of_the_parameters() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10)]);
        let once = |from, to, parameters| RenameOnce {
            rename: rename(bucket, from, to),
            parameters: [parameters; 16],
        };
        let done = om.apply(once("a", "b", 1)).expect("never rejected");
        assert_eq!(
            (done.parameters, done.outcome.map(|committed| committed.size)),
            ([1; 16], Ok(10))
        );
        let refused = om.apply(once("a", "b", 2)).expect("never rejected");
        assert_eq!(
            refused,
            RenamedOnce { parameters: [2; 16], outcome: Err(RenameKeyRejected::NoSuchSource) }
        );
        om.check();
    }

    #[test]
    fn a_reply_of_an_earlier_release_without_the_failed_condition_decodes() {
        let old: RenameKeyRejected =
            minicbor::decode(&[0x82, 0x02, 0x80]).expect("a variant without fields");
        assert_eq!(old, RenameKeyRejected::PreconditionFailed(None));
    }

    #[test]
    fn conditions_apply_to_both_names() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10)]);
        om.write(bucket, "b", [(2, 10)]);
        let source_is =
            |tag| ReadConditions { if_match: Some(vec![etag(tag)]), ..ReadConditions::default() };
        let table = [
            (rename(bucket, "a", "a"), RenameKeyRejected::OntoItself),
            (rename(bucket, "c", "d"), RenameKeyRejected::NoSuchSource),
            (
                RenameKey { condition: WriteCondition::IfAbsent, ..rename(bucket, "a", "b") },
                RenameKeyRejected::PreconditionFailed(Some(Precondition::IfNoneMatch)),
            ),
            (
                RenameKey { condition: WriteCondition::IfPresent, ..rename(bucket, "a", "c") },
                RenameKeyRejected::NoSuchKey,
            ),
            (
                RenameKey { source_conditions: source_is(9), ..rename(bucket, "a", "b") },
                RenameKeyRejected::PreconditionFailed(Some(Precondition::SourceIfMatch)),
            ),
            (
                RenameKey {
                    conditions: ReadConditions {
                        if_modified_since: Some(Timestamp(u64::MAX)),
                        ..ReadConditions::default()
                    },
                    ..rename(bucket, "a", "b")
                },
                RenameKeyRejected::PreconditionFailed(Some(Precondition::IfModifiedSince)),
            ),
            (rename(BucketId(77), "a", "b"), RenameKeyRejected::NoSuchBucket),
        ];
        for (command, rejected) in table {
            assert_eq!(om.apply(command.clone()), Err(rejected), "{command:?}");
        }
        let command = RenameKey { source_conditions: source_is(1), ..rename(bucket, "a", "b") };
        assert!(om.apply(command).is_ok());
        om.check();
    }
}
