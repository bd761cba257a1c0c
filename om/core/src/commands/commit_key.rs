//! Commits an object, which makes it visible.

use minicbor::{Decode, Encode};
use om_types::{CommittedBlock, PathConflict, QuotaExceeded, WriteCondition};
use tables::WriteTables;
use types::sealed::plain_length;
use types::{Acl, ETag, LogIndex, ObjectId, ObjectKey, ObjectLock, Precondition, Timestamp};

use super::ApplyResult;
use super::new_object::NewObject;
use super::rejections::existing_bucket;
use super::shared::{KeyCommitted, SessionEnd, end_session, sort_blocks};
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::quota;
use crate::replace_limit::{self, ReplaceLimit};
use crate::rows::{
    Encryption, EventKind, ObjectAttributes, ObjectChecksum, ObjectProperties, Origin, Sequence,
    Session, SessionEncryption, SessionRow, Storage, UserId,
};

/// Checks the precondition, makes the new object the current version, frees the replaced version
/// and the unused blocks, and ends the session.
///
/// The session ends even if the commit is rejected. The gateway does not retry a rejected commit,
/// so the blocks are freed immediately.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitKey {
    #[n(0)]
    pub session: Session,
    #[n(1)]
    pub key: ObjectKey,
    /// The object's blocks, in offset order.
    #[n(2)]
    pub blocks: Vec<CommittedBlock>,
    #[n(3)]
    pub etag: ETag,
    #[n(4)]
    pub checksum: Option<ObjectChecksum>,
    #[n(5)]
    pub attributes: ObjectAttributes,
    /// Storage class of the object if its session does not specify one.
    #[n(6)]
    pub storage_class: Option<String>,
    #[n(7)]
    pub condition: WriteCondition,
    /// Object owner. `None` means the bucket owner.
    #[n(8)]
    pub owner: Option<UserId>,
    #[n(9)]
    pub now: Timestamp,
    #[n(10)]
    pub lock: Option<ObjectLock>,
    #[n(11)]
    pub acl: Option<Acl>,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(12)]
    pub origin: Option<Origin>,
    /// `None` allows the commit to replace any object.
    #[n(13)]
    pub replace_limit: Option<ReplaceLimit>,
    /// Expected id of the parent directory in a file system bucket. `None` accepts any parent, and
    /// creates one if necessary.
    #[n(14)]
    pub parent: Option<ObjectId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CommitKeyRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchSession,
    #[n(2)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(3)]
    NoSuchKey,
    #[n(4)]
    ForeignBlock,
    /// The commit requests a lock, but Object Lock is not enabled for the bucket.
    #[n(5)]
    NoObjectLock,
    /// The request may not replace the existing object, because it belongs to another account.
    #[n(6)]
    ForeignObject,
    #[n(20)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl CommitKey {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCommitted, CommitKeyRejected> {
        let end = SessionEnd::new(self.session, &self.blocks, log, self.now);
        end_session(tables, end, CommitKeyRejected::NoSuchSession, |tables, session, freed| {
            self.link(log, tables, session, freed)
        })
    }

    /// Makes the new object the current version. Changes nothing if the commit is rejected.
    pub(super) fn link(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
        session: &SessionRow,
        freed: &mut FreedBlocks,
    ) -> ApplyResult<KeyCommitted, CommitKeyRejected> {
        let bucket = existing_bucket(tables, self.session.bucket)?;
        let sorted = sort_blocks(session, &self.blocks).ok_or(CommitKeyRejected::ForeignBlock)?;
        if self.lock.is_some() && bucket.object_lock.is_none() {
            return Err(CommitKeyRejected::NoObjectLock.into());
        }
        if replace_limit::forbids(self.replace_limit.as_ref(), tables, &bucket, &self.key)? {
            return Err(CommitKeyRejected::ForeignObject.into());
        }
        let (encryption, size) = encryption_and_size(session, sorted.stored)?;
        if let Some(parent) = self.parent {
            paths::check_parent(tables, bucket.id, &self.key, parent)?;
        }
        paths::check(tables, bucket.id, &self.key, size)?;
        let replaced = namespace::current(tables, bucket.id, &self.key)?;
        self.condition.check(replaced.as_ref().map(|row| &row.head.etag))?;
        quota::check_object(tables, &bucket, &self.key, size)?;
        let (storage_class, replication) = match session.storage.clone() {
            Some(Storage { class, replication }) => (Some(class), Some(replication)),
            None => (self.storage_class, None),
        };
        let object = NewObject {
            object: self.session.object,
            sequence: Sequence::new(log, 0),
            modified: self.now,
            size,
            etag: self.etag,
            pieces: sorted.pieces,
            parts: Vec::new(),
            was_right: true,
            properties: ObjectProperties {
                owner: self.owner.unwrap_or_else(|| bucket.owner.clone()),
                attributes: self.attributes,
                checksum: self.checksum,
                storage_class,
                replication,
                encryption,
                lock: self.lock,
                acl: self.acl,
            },
        };
        freed.free_allocated(sorted.unused);
        let committed = object.put(tables, &bucket, &self.key, replaced, freed)?;
        let is_form = self.origin.as_ref().is_some_and(|origin| origin.is_form);
        let kind = if is_form { EventKind::Post } else { EventKind::Put };
        note(
            tables,
            &bucket,
            Event::created(kind, &self.key, &committed),
            Sequence::new(log, 0),
            self.origin.as_ref(),
        )?;
        Ok(committed)
    }
}

/// Returns the object's encryption settings and plaintext size.
fn encryption_and_size(
    session: &SessionRow,
    stored: u64,
) -> Result<(Option<Encryption>, u64), CommitKeyRejected> {
    match &session.encryption {
        None => Ok((None, stored)),
        Some(SessionEncryption::Object(encryption)) => {
            let size = plain_length(stored).ok_or(CommitKeyRejected::ForeignBlock)?;
            Ok((Some(encryption.clone()), size))
        }
        // The session was opened for a part upload or an append. Its data is encrypted with the
        // upload's or the existing object's parameters, so it cannot be committed as a new object.
        Some(SessionEncryption::Part(_) | SessionEncryption::Append { .. }) => {
            Err(CommitKeyRejected::NoSuchSession)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, etag, key, sealed_object};

    #[test]
    fn a_commit_replaces_the_version_before_it_and_frees_its_blocks() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(1, 10), (2, 5)]);
        let committed = om.write(bucket, "cat.jpg", [(3, 7)]);
        assert_eq!(committed.size, 7);
        assert_eq!(om.deleted_blocks(), [1, 2]);
        assert_eq!(om.current(bucket, "cat.jpg").expect("it exists").head.size, 7);
        om.check();
    }

    #[test]
    fn blocks_that_the_commit_does_not_name_are_freed() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open(bucket, [1, 2, 3]);
        om.commit(session, "cat.jpg", [(3, 10), (1, 0)]).expect("a good commit");
        assert_eq!(om.deleted_blocks(), [1, 2]);
        om.check();
    }

    #[test]
    fn a_block_of_another_session_cannot_be_committed_nor_one_block_twice() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let (first, second, third) =
            (om.open(bucket, [1]), om.open(bucket, [2]), om.open(bucket, [3]));
        assert_eq!(om.commit(second, "b", [(1, 10)]), Err(CommitKeyRejected::ForeignBlock));
        assert_eq!(om.commit(third, "b", [(3, 10), (3, 10)]), Err(CommitKeyRejected::ForeignBlock));
        om.commit(first, "a", [(1, 10)]).expect("its own block");
        assert_eq!(om.deleted_blocks(), [2, 3]);
        om.check();
    }

    #[test]
    fn a_refused_commit_frees_its_blocks_and_cannot_be_repeated() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(1, 10)]);
        let session = om.open(bucket, [2]);
        let commit = CommitKey {
            condition: WriteCondition::IfAbsent,
            ..om.commit_of(session, "cat.jpg", [(2, 10)])
        };
        assert_eq!(
            om.apply(commit.clone()),
            Err(CommitKeyRejected::PreconditionFailed(Some(Precondition::IfNoneMatch)))
        );
        assert_eq!(om.deleted_blocks(), [2]);
        om.delete(bucket, "cat.jpg");
        assert_eq!(om.apply(commit), Err(CommitKeyRejected::NoSuchSession));
        om.check();
    }

    #[test]
    fn if_match_on_a_missing_key_fails_with_no_such_key() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open(bucket, [1]);
        let commit = CommitKey {
            condition: WriteCondition::IfMatch(etag(1)),
            ..om.commit_of(session, "cat.jpg", [(1, 10)])
        };
        assert_eq!(om.apply(commit), Err(CommitKeyRejected::NoSuchKey));
    }

    #[test]
    fn a_write_to_a_deleted_bucket_is_refused_even_if_a_new_bucket_has_its_name() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open(bucket, [1]);
        om.apply(crate::DeleteBucket { bucket }).expect("it is empty");
        let again = om.create_bucket("ada", "photos");
        assert_eq!(om.commit(session, "cat.jpg", [(1, 10)]), Err(CommitKeyRejected::NoSuchBucket));
        assert_eq!(namespace::current(&om.tables, again, &key("cat.jpg")).expect("memory"), None);
        assert_eq!(om.deleted_blocks(), [1]);
        om.check();
    }

    #[test]
    fn a_sealed_object_has_its_size_before_encryption_and_the_key_of_its_session() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open_sealed(bucket, [1, 2], SessionEncryption::Object(sealed_object(7)));
        om.extend(session, [3]);
        let committed =
            om.commit(session, "cat.jpg", [(1, 65_552), (3, 17)]).expect("a good commit");
        assert_eq!(committed.size, 65_537);
        let row = om.current(bucket, "cat.jpg").expect("it exists");
        assert_eq!((row.head.size, row.body.encryption), (65_537, Some(sealed_object(7))));
        om.check();
    }

    #[test]
    fn a_sealed_object_must_consist_of_complete_segments() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open_sealed(bucket, [1], SessionEncryption::Object(sealed_object(7)));
        assert_eq!(
            om.commit(session, "cat.jpg", [(1, 65_552 + 16)]),
            Err(CommitKeyRejected::ForeignBlock)
        );
        let part = om.open_sealed(bucket, [2], SessionEncryption::Part(sealed_object(7).salt));
        assert_eq!(om.commit(part, "cat.jpg", [(2, 17)]), Err(CommitKeyRejected::NoSuchSession));
        assert_eq!(om.deleted_blocks(), [1, 2]);
        om.check();
    }

    #[test]
    fn modification_times_never_decrease_even_if_the_next_leaders_clock_is_behind() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let before = om.write(bucket, "cat.jpg", [(1, 10)]);
        let session = om.open(bucket, [2]);
        let commit = CommitKey { now: Timestamp(0), ..om.commit_of(session, "cat.jpg", [(2, 10)]) };
        assert_eq!(om.apply(commit).expect("a good commit").modified, before.modified);
    }
}
