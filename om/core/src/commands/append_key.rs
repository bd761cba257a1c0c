//! Appends bytes to an object.

use minicbor::{Decode, Encode};
use om_types::{AppendBase, CommittedBlock, PathConflict, QuotaExceeded, WriteCondition};
use tables::{StorageFault, WriteTables};
use types::sealed::plain_length;
use types::{
    BlockId, Checksum, ETag, LogIndex, ObjectKey, PartNumber, Precondition, Salt, Timestamp,
};

use super::ApplyResult;
use super::rejections::existing_bucket;
use super::shared::{KeyCommitted, SessionEnd, Sorted, end_session, link, sort_blocks};
use crate::blocks::{FreedBlocks, add_reference};
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::quota;
use crate::rows::{
    BucketRow, EventKind, KeyRow, ObjectChecksum, ObjectProperties, Origin, PartEntry, Sequence,
    Session, SessionEncryption, SessionRow, Versioning,
};
use crate::sizes;
use crate::versions::check_newer;

/// Appends the session's blocks to an object as a new part. If versioning is enabled, the result is
/// a new version that shares the blocks of the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AppendKey {
    #[n(0)]
    pub session: Session,
    #[n(1)]
    pub key: ObjectKey,
    #[n(2)]
    pub base: AppendBase,
    #[n(3)]
    pub blocks: Vec<CommittedBlock>,
    /// ETag of the object after the append.
    #[n(4)]
    pub etag: ETag,
    #[n(5)]
    pub checksum: Option<ObjectChecksum>,
    /// Checksum of the appended bytes.
    #[n(6)]
    pub part_checksum: Option<Checksum>,
    #[n(7)]
    pub condition: WriteCondition,
    #[n(8)]
    pub max_size: u64,
    #[n(9)]
    pub now: Timestamp,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(10)]
    pub origin: Option<Origin>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum AppendKeyRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchSession,
    #[n(2)]
    NoSuchKey,
    #[n(3)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(4)]
    ForeignBlock,
    /// The object has changed since the append started.
    #[n(5)]
    BaseChanged,
    #[n(6)]
    TooManyParts,
    #[n(7)]
    TooLarge,
    /// The appended bytes and the object use different encryption settings.
    #[n(8)]
    Encrypted,
    #[n(20)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl AppendKey {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCommitted, AppendKeyRejected> {
        let end = SessionEnd::new(self.session, &self.blocks, log, self.now);
        end_session(tables, end, AppendKeyRejected::NoSuchSession, |tables, session, freed| {
            self.append(log, tables, session, freed)
        })
    }

    /// Appends the blocks. Changes nothing if the command is rejected.
    fn append(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
        session: &SessionRow,
        freed: &mut FreedBlocks,
    ) -> ApplyResult<KeyCommitted, AppendKeyRejected> {
        let bucket = existing_bucket(tables, self.session.bucket)?;
        let sorted = sort_blocks(session, &self.blocks).ok_or(AppendKeyRejected::ForeignBlock)?;
        let current = namespace::current(tables, bucket.id, &self.key)?
            .ok_or(AppendKeyRejected::NoSuchKey)?;
        self.condition.check(Some(&current.head.etag))?;
        paths::check(tables, bucket.id, &self.key, sorted.stored)?;
        let base = AppendBase {
            object: current.head.object,
            etag: current.head.etag,
            size: current.head.size,
        };
        // The object may have been moved to blocks with a different replication config since the
        // session was opened.
        let kept =
            session.storage.as_ref().map_or(bucket.replication, |storage| storage.replication);
        if base != self.base || kept != current.body.replication.unwrap_or(bucket.replication) {
            return Err(AppendKeyRejected::BaseChanged.into());
        }
        let (key, now, origin) = (self.key.clone(), self.now, self.origin.clone());
        let (salt, added) = sealed_for(&current, session, sorted.stored)?;
        let was_right = sizes::object_mismatch(&current).is_none();
        let (row, unused) = self.longer(current.clone(), sorted, salt, added)?;
        sizes::assert_kept(was_right, sizes::object_mismatch(&row));
        quota::check_object(tables, &bucket, &key, row.head.size)?;
        freed.free_allocated(unused);
        let appended =
            put(tables, &bucket, &key, current, row, (Sequence::new(log, 0), now), freed)?;
        note(
            tables,
            &bucket,
            Event::created(EventKind::Put, &key, &appended),
            Sequence::new(log, 0),
            origin.as_ref(),
        )?;
        Ok(appended)
    }

    /// Returns the object's row with the new part appended, along with the session's unused blocks.
    fn longer(
        self,
        mut row: KeyRow,
        sorted: Sorted,
        salt: Option<Salt>,
        added: u64,
    ) -> Result<(KeyRow, Vec<BlockId>), AppendKeyRejected> {
        let own_salt = row.body.encryption.as_ref().map(|encryption| encryption.salt);
        let parts = &mut row.body.parts;
        if parts.is_empty() {
            let whole = row.head.checksum.as_ref().map(|whole| whole.checksum.clone());
            let first = PartNumber::new(1).ok_or(AppendKeyRejected::TooManyParts)?;
            // A single-part object was encrypted as a single stream, with the object's salt.
            parts.push(PartEntry {
                number: first,
                size: row.head.size,
                checksum: whole,
                salt: own_salt,
            });
        }
        let last = parts.last().map_or(0, |part| u64::from(part.number.get()));
        let number = PartNumber::new(last + 1).ok_or(AppendKeyRejected::TooManyParts)?;
        parts.push(PartEntry { number, size: added, checksum: self.part_checksum, salt });
        row.head.size = row
            .head
            .size
            .checked_add(added)
            .filter(|size| *size <= self.max_size)
            .ok_or(AppendKeyRejected::TooLarge)?;
        row.body.pieces.extend(sorted.pieces);
        row.head.etag = self.etag;
        row.set_properties(ObjectProperties { checksum: self.checksum, ..row.properties() });
        Ok((row, sorted.unused))
    }
}

/// Returns the salt and the plaintext size of the new part. The bytes must be encrypted with this
/// object's data key.
fn sealed_for(
    current: &KeyRow,
    session: &SessionRow,
    stored: u64,
) -> Result<(Option<Salt>, u64), AppendKeyRejected> {
    match (&current.body.encryption, &session.encryption) {
        (None, None) => Ok((None, stored)),
        (Some(_), Some(SessionEncryption::Append { object, salt }))
            if *object == current.head.object =>
        {
            Ok((Some(*salt), plain_length(stored).ok_or(AppendKeyRejected::ForeignBlock)?))
        }
        (_, _) => Err(AppendKeyRejected::Encrypted),
    }
}

/// Updates the null version in place if versioning is not enabled. Otherwise adds a new version.
fn put(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    current: KeyRow,
    mut row: KeyRow,
    (sequence, now): (Sequence, Timestamp),
    freed: &mut FreedBlocks,
) -> Result<KeyCommitted, StorageFault> {
    check_newer(Some(current.head.sequence), sequence)?;
    row.head.sequence = sequence;
    row.head.modified = now.max(row.head.modified);
    if bucket.versioning != Versioning::Enabled && row.head.version.is_null() {
        paths::rewrite(tables, bucket.id, key, &row)?;
        return Ok(KeyCommitted::new(row.head, bucket));
    }
    // The new version does not inherit the previous version's Object Lock settings.
    row.set_properties(ObjectProperties { lock: None, ..row.properties() });
    for piece in &current.body.pieces {
        add_reference(tables, piece.block)?;
    }
    link(tables, bucket, key, Some(current), row, freed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::testing::{Namespace, block, etag, key, sealed_object};
    use types::{BucketId, ObjectId};

    fn append_of(
        om: &Namespace,
        bucket: BucketId,
        session: Session,
        local: u64,
        length: u64,
    ) -> AppendKey {
        let head = om.current(bucket, "log").expect("it exists").head;
        AppendKey {
            origin: None,
            session,
            key: key("log"),
            base: AppendBase { object: head.object, etag: head.etag, size: head.size },
            blocks: vec![CommittedBlock { block: block(local), length }],
            etag: etag(local as u8),
            checksum: None,
            part_checksum: None,
            condition: WriteCondition::Always,
            max_size: 1_000,
            now: om.now(),
        }
    }

    fn append(
        om: &mut Namespace,
        bucket: BucketId,
        local: u64,
    ) -> Result<KeyCommitted, AppendKeyRejected> {
        let session = om.open(bucket, [local]);
        om.apply(append_of(om, bucket, session, local, 10))
    }

    #[test]
    fn an_object_grows_by_parts() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "logs");
        om.write(bucket, "log", [(1, 10), (2, 5)]);
        assert_eq!(append(&mut om, bucket, 3).expect("the object is unchanged").size, 25);
        assert_eq!(append(&mut om, bucket, 4).expect("the object is unchanged").size, 35);
        let row = om.current(bucket, "log").expect("it exists");
        assert_eq!(
            row.body.parts.iter().map(|part| (part.number.get(), part.size)).collect::<Vec<_>>(),
            [(1, 15), (2, 10), (3, 10)]
        );
        assert_eq!(om.deleted_blocks(), []);
        om.check();
        om.delete(bucket, "log");
        assert_eq!(om.deleted_blocks(), [1, 2, 3, 4]);
        om.check();
    }

    #[test]
    fn with_versioning_the_shorter_version_stays() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "logs");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let short = om.write(bucket, "log", [(1, 10)]).version.expect("a versioned bucket");
        let long = append(&mut om, bucket, 2)
            .expect("the object is unchanged")
            .version
            .expect("a versioned bucket");
        assert_eq!(om.versions(bucket), [format!("log {long}*"), format!("log {short}")]);
        om.check();
        om.delete_version(bucket, "log", long).expect("it is not locked");
        assert_eq!(om.deleted_blocks(), [2]);
        om.check();
    }

    #[test]
    fn appending_to_a_changed_object_is_rejected_and_frees_the_blocks() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "logs");
        om.write(bucket, "log", [(1, 10)]);
        let (late, early) = (om.open(bucket, [2]), om.open(bucket, [3]));
        let (late, early) =
            (append_of(&om, bucket, late, 2, 10), append_of(&om, bucket, early, 3, 10));
        assert!(om.apply(early).is_ok());
        assert_eq!(om.apply(late), Err(AppendKeyRejected::BaseChanged));
        assert_eq!(om.deleted_blocks(), [2]);
        let session = om.open(bucket, [4]);
        assert_eq!(
            om.apply(append_of(&om, bucket, session, 4, 2_000)),
            Err(AppendKeyRejected::TooLarge)
        );
        let session = om.open(bucket, [5]);
        let gone = append_of(&om, bucket, session, 5, 10);
        om.delete(bucket, "log");
        assert_eq!(om.apply(gone), Err(AppendKeyRejected::NoSuchKey));
        om.check();
    }

    #[test]
    fn each_part_that_is_appended_to_a_sealed_object_has_its_own_salt() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "logs");
        om.write_sealed(bucket, "log", [(1, 26)], sealed_object(7));
        let object = om.current(bucket, "log").expect("it exists").head.object;
        for (local, salt) in [(2, Salt([8; 16])), (3, Salt([9; 16]))] {
            let session =
                om.open_sealed(bucket, [local], SessionEncryption::Append { object, salt });
            om.apply(append_of(&om, bucket, session, local, 17)).expect("the object is unchanged");
        }
        let row = om.current(bucket, "log").expect("it exists");
        let parts: Vec<_> = row.body.parts.iter().map(|part| (part.size, part.salt)).collect();
        let salts = [sealed_object(7).salt, Salt([8; 16]), Salt([9; 16])].map(Some);
        assert_eq!(
            (row.head.size, parts),
            (12, vec![(10, salts[0]), (1, salts[1]), (1, salts[2])])
        );
        om.check();
    }

    #[test]
    fn appended_bytes_must_be_sealed_for_the_object() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "logs");
        om.write_sealed(bucket, "log", [(1, 26)], sealed_object(7));
        let plain = om.open(bucket, [2]);
        assert_eq!(
            om.apply(append_of(&om, bucket, plain, 2, 17)),
            Err(AppendKeyRejected::Encrypted)
        );
        let salt = Salt([8; 16]);
        let other =
            om.open_sealed(bucket, [3], SessionEncryption::Append { object: ObjectId(999), salt });
        assert_eq!(
            om.apply(append_of(&om, bucket, other, 3, 17)),
            Err(AppendKeyRejected::Encrypted)
        );
        let object = om.open_sealed(bucket, [4], SessionEncryption::Object(sealed_object(8)));
        assert_eq!(
            om.apply(append_of(&om, bucket, object, 4, 17)),
            Err(AppendKeyRejected::Encrypted)
        );
        om.write(bucket, "log", [(5, 10)]);
        let object = om.current(bucket, "log").expect("it exists").head.object;
        let sealed = om.open_sealed(bucket, [6], SessionEncryption::Append { object, salt });
        assert_eq!(
            om.apply(append_of(&om, bucket, sealed, 6, 17)),
            Err(AppendKeyRejected::Encrypted)
        );
        assert_eq!(om.deleted_blocks(), [1, 2, 3, 4, 6]);
        om.check();
    }
}
