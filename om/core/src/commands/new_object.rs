//! Object creation logic shared by several commands.

use tables::{StorageFault, WriteTables};
use types::{ETag, ObjectId, ObjectKey, Timestamp, VersionId};

use super::shared::{KeyCommitted, link};
use crate::blocks::FreedBlocks;
use crate::native_acl;
use crate::rows::{
    BucketRow, KeyBody, KeyHead, KeyRow, ObjectProperties, PartEntry, Piece, Sequence,
};
use crate::sizes;

/// An object about to be committed as a key's current version.
pub(super) struct NewObject {
    pub(super) object: ObjectId,
    pub(super) sequence: Sequence,
    pub(super) modified: Timestamp,
    pub(super) size: u64,
    pub(super) etag: ETag,
    pub(super) pieces: Vec<Piece>,
    /// Empty for a single-part object.
    pub(super) parts: Vec<PartEntry>,
    /// `false` if the pieces were taken from a row with inconsistent sizes (see
    /// [`sizes`](crate::sizes)).
    pub(super) was_right: bool,
    pub(super) properties: ObjectProperties,
}

impl NewObject {
    /// Stores the object under `key`. `replaced` is the current version, if there is one.
    pub(super) fn put(
        self,
        tables: &mut dyn WriteTables,
        bucket: &BucketRow,
        key: &ObjectKey,
        replaced: Option<KeyRow>,
        freed: &mut FreedBlocks,
    ) -> Result<KeyCommitted, StorageFault> {
        let Self { object, sequence, modified, size, etag, pieces, parts, was_right, properties } =
            self;
        let ObjectProperties {
            owner,
            attributes,
            checksum,
            storage_class,
            replication,
            encryption,
            lock,
            acl,
        } = properties;
        let native_acl = native_acl::inherited(tables, bucket, key, &owner)?;
        let head = KeyHead {
            object,
            sequence,
            version: VersionId::NULL,
            size,
            etag,
            modified,
            owner,
            storage_class,
            checksum,
            noncurrent: None,
            lock,
        };
        let body = KeyBody {
            attributes,
            pieces,
            parts,
            encryption,
            acl,
            replication,
            native_acl,
            longest_below: None,
        };
        let row = KeyRow { head, body };
        sizes::assert_kept(was_right, sizes::object_mismatch(&row));
        link(tables, bucket, key, replaced, row, freed)
    }
}

#[cfg(test)]
mod tests {
    use om_types::{AppendBase, CompletedPart, ObjectAttributes, ObjectChecksum, WriteCondition};
    use types::{
        Acl, BucketId, Checksum, ChecksumAlgorithm, ChecksumType, ObjectLock, PartNumber,
        Replication, Salt, UploadId,
    };

    use super::*;
    use crate::commands::*;
    use crate::rows::{Session, SessionEncryption, Storage, UploadKey, UserId};
    use crate::testing::{Namespace, block, copy_of, etag, key, lifecycle_rule, sealed_object};
    use crate::{CommittedBlock, namespace};

    /// Stored size of ten encrypted bytes.
    const STORED: u64 = 26;

    /// Sets every property, so a new one must be added to these tests.
    fn properties() -> ObjectProperties {
        let checksum = Checksum::new(ChecksumAlgorithm::Crc32, &[1; 4]).expect("four bytes");
        let tags = vec![("color".to_owned(), "red".to_owned())];
        ObjectProperties {
            owner: UserId("bob".into()),
            attributes: ObjectAttributes { tags, ..ObjectAttributes::default() },
            checksum: Some(ObjectChecksum { checksum, kind: ChecksumType::FullObject }),
            storage_class: Some("COLD".into()),
            replication: Some(Replication::Three),
            encryption: Some(sealed_object(1)),
            lock: Some(ObjectLock { retention: None, legal_hold: Some(true) }),
            acl: Some(Acl::private("bob")),
        }
    }

    fn bucket() -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.set_bucket_lock(bucket, None);
        om.set_lifecycle(bucket, [lifecycle_rule("")]);
        (om, bucket)
    }

    /// Opens a session with one block. `number` is the id of both.
    fn open(
        om: &mut Namespace,
        bucket: BucketId,
        number: u64,
        class: &str,
        encryption: Option<SessionEncryption>,
    ) -> Session {
        let session = Session { object: ObjectId(number), bucket, opened: om.now() };
        let storage = Some(Storage { class: class.into(), replication: Replication::Three });
        om.apply(OpenSession { session, blocks: vec![block(number)], encryption, storage })
            .expect("never rejected");
        session
    }

    /// Commits the object `a` with [`properties`], and returns its row.
    fn commit(om: &mut Namespace, bucket: BucketId) -> KeyRow {
        let ObjectProperties { owner, attributes, checksum, encryption, lock, acl, .. } =
            properties();
        let session = open(om, bucket, 1, "COLD", encryption.map(SessionEncryption::Object));
        let commit = om.commit_of(session, "a", [(1, STORED)]);
        om.apply(CommitKey { owner: Some(owner), attributes, checksum, lock, acl, ..commit })
            .expect("a good commit");
        om.current(bucket, "a").expect("it exists")
    }

    fn stored(om: &Namespace, bucket: BucketId, name: &str) -> ObjectProperties {
        om.current(bucket, name).expect("it exists").properties()
    }

    #[test]
    fn a_commit_and_a_copy_store_every_property() {
        let (mut om, bucket) = bucket();
        let source = commit(&mut om, bucket);
        assert_eq!(source.properties(), properties());
        let ObjectProperties { owner, storage_class, replication, lock, acl, .. } = properties();
        let encryption =
            Some(CopyEncryption { scheme: CopyScheme::Customer(Some(source.head.object)) });
        let copy = CopyKey { owner: Some(owner), encryption, ..copy_of(bucket, "a", "b") };
        om.apply(CopyKey { storage_class, replication, lock, acl, ..copy }).expect("a good copy");
        assert_eq!(stored(&om, bucket, "b"), properties());
    }

    #[test]
    fn a_completed_upload_stores_every_property() {
        let (mut om, bucket) = bucket();
        let wanted = properties();
        let at = UploadKey { bucket, key: key("a"), upload: UploadId::from_u128(1) };
        om.apply(CreateUpload {
            at: at.clone(),
            initiator: None,
            attributes: wanted.attributes,
            storage_class: wanted.storage_class,
            checksum: None,
            now: om.now(),
            lock: wanted.lock,
            encryption: wanted.encryption,
            acl: wanted.acl,
            owner: Some(wanted.owner),
            replication: wanted.replication,
        })
        .expect("the bucket exists");
        let session =
            open(&mut om, bucket, 1, "COLD", Some(SessionEncryption::Part(Salt([2; 16]))));
        om.apply(om.part_of(session, &at, 1, [(1, STORED)])).expect("the upload exists");
        let number = PartNumber::new(1).expect("legal");
        om.apply(CompleteUpload {
            at,
            parts: vec![CompletedPart { number, etag: etag(1), object: session.object }],
            etag: etag(2),
            checksum: wanted.checksum,
            condition: WriteCondition::Always,
            object: ObjectId(2),
            min_part_size: 1,
            max_size: 100,
            now: om.now(),
            origin: None,
            replace_limit: None,
        })
        .expect("the part exists");
        assert_eq!(stored(&om, bucket, "a"), properties());
    }

    #[test]
    fn an_append_keeps_every_property_but_the_checksum_and_the_lock() {
        let (mut om, bucket) = bucket();
        let KeyHead { object, etag, size, .. } = commit(&mut om, bucket).head;
        let encryption = SessionEncryption::Append { object, salt: Salt([2; 16]) };
        let session = open(&mut om, bucket, 2, "COLD", Some(encryption));
        om.apply(AppendKey {
            session,
            key: key("a"),
            base: AppendBase { object, etag, size },
            blocks: vec![CommittedBlock { block: block(2), length: STORED }],
            etag,
            checksum: None,
            part_checksum: None,
            condition: WriteCondition::Always,
            max_size: 100,
            now: om.now(),
            origin: None,
        })
        .expect("the object is unchanged");
        let expected = ObjectProperties { checksum: None, lock: None, ..properties() };
        assert_eq!(stored(&om, bucket, "a"), expected);
    }

    #[test]
    fn a_move_keeps_every_property_but_the_storage_class() {
        let (mut om, bucket) = bucket();
        let KeyHead { object, sequence, .. } = commit(&mut om, bucket).head;
        let session = open(&mut om, bucket, 2, "FROZEN", None);
        let planned = VersionMove {
            key: key("a"),
            sequence,
            place: VersionPlace::Current,
            class: "FROZEN".into(),
            replication: Replication::Three,
            tags: None,
        };
        let row = namespace::bucket(&om.tables, bucket).expect("memory");
        let rules = row.and_then(|row| row.lifecycle).expect("the bucket has rules");
        let blocks = vec![CommittedBlock { block: block(2), length: STORED }];
        om.apply(MoveBytes { session, rules, planned, object, blocks, now: om.now() })
            .expect("the object is unchanged");
        let expected = ObjectProperties { storage_class: Some("FROZEN".into()), ..properties() };
        assert_eq!(stored(&om, bucket, "a"), expected);
    }
}
