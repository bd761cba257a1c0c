//! Copies an object without copying its blocks.

use minicbor::{Decode, Encode};
use om_types::{CopyAttributes, PathConflict, QuotaExceeded, WriteCondition};
use tables::WriteTables;
use types::{
    Acl, BucketId, LogIndex, ObjectId, ObjectKey, ObjectLock, Precondition, Replication, Timestamp,
    VersionId,
};

use super::ApplyResult;
use super::new_object::NewObject;
use super::rejections::existing_bucket;
use super::shared::{CopySource, KeyCommitted};
use crate::authorized_snapshot::has_changed;
use crate::blocks::{FreedBlocks, add_reference};
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::quota;
use crate::replace_limit::{self, ReplaceLimit};
use crate::rows::{
    Encryption, EventKind, KeyRow, KmsKeyId, ObjectChecksum, ObjectProperties, Origin, Scheme,
    Sequence, UserId,
};
use crate::sizes;

/// Encryption of a copy: either requested by the client, or the bucket's default.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopyEncryption {
    // Field number 1 is reserved: earlier releases used it.
    #[n(0)]
    pub scheme: CopyScheme,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CopyScheme {
    #[n(0)]
    Store,
    #[n(1)]
    Kms {
        #[n(0)]
        key: KmsKeyId,
        #[n(1)]
        context: Option<String>,
        #[n(2)]
        bucket_key: bool,
    },
    /// SSE-C. Contains the id of the source object if the source is encrypted with the same key.
    #[n(2)]
    Customer(#[n(0)] Option<ObjectId>),
}

impl CopyEncryption {
    /// Returns the copy's encryption settings, if it can share the source's stored bytes and data
    /// key.
    fn of_source(
        wanted: Option<&Self>,
        source: &KeyRow,
    ) -> Result<Option<Encryption>, CopyKeyRejected> {
        let mut encryption = source.body.encryption.clone();
        let fits = match (
            encryption.as_mut().map(|found| &mut found.scheme),
            wanted.map(|wanted| &wanted.scheme),
        ) {
            (None, None) => true,
            (Some(Scheme::Store(_)), Some(CopyScheme::Store)) => true,
            (Some(Scheme::Kms(found)), Some(CopyScheme::Kms { key, context, bucket_key })) => {
                found.bucket_key = *bucket_key;
                found.key == *key && found.context == *context
            }
            (Some(Scheme::Customer(_)), Some(CopyScheme::Customer(of))) => {
                *of == Some(source.head.object)
            }
            (_, _) => false,
        };
        if fits { Ok(encryption) } else { Err(CopyKeyRejected::NeedsBytes) }
    }
}

/// Copies an object by adding a reference to each block of the source. No bytes are copied. The
/// copy keeps the ETag, checksum, encryption and parts of the source, because they describe the
/// same bytes. The request can replace the checksum, for example to use another algorithm.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopyKey {
    #[n(0)]
    pub source: CopySource,
    #[n(1)]
    pub bucket: BucketId,
    #[n(2)]
    pub key: ObjectKey,
    #[n(3)]
    pub attributes: CopyAttributes,
    #[n(4)]
    pub storage_class: Option<String>,
    #[n(5)]
    pub condition: WriteCondition,
    #[n(6)]
    pub object: ObjectId,
    /// Owner of the copy. `None` means the owner of the bucket.
    #[n(7)]
    pub owner: Option<UserId>,
    #[n(8)]
    pub max_size: u64,
    #[n(9)]
    pub now: Timestamp,
    /// Overrides the source's checksum. The gateway reads the source to compute this checksum, and
    /// sets `if_match` in the source conditions to the ETag of the bytes that it read. If the
    /// source changes in the meantime, the copy fails instead of getting a wrong checksum.
    #[n(10)]
    pub checksum: Option<ObjectChecksum>,
    /// Object Lock settings for the copy. Never inherited from the source.
    #[n(11)]
    pub lock: Option<ObjectLock>,
    /// Overrides the source's tags.
    #[n(12)]
    pub tags: Option<Vec<(String, String)>>,
    /// `None` if the copy is not encrypted.
    #[n(13)]
    pub encryption: Option<CopyEncryption>,
    /// ACL for the copy. Never inherited from the source.
    #[n(14)]
    pub acl: Option<Acl>,
    /// Replication config for the copy's blocks. `None` uses the bucket's.
    #[n(15)]
    pub replication: Option<Replication>,
    /// Website redirect for the copy. Never inherited from the source. Ignored if `attributes` is
    /// set, because the replacement attributes carry their own redirect.
    #[n(16)]
    pub website_redirect: Option<String>,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(17)]
    pub origin: Option<Origin>,
    /// `None` allows the copy to replace any object.
    #[n(18)]
    pub replace_limit: Option<ReplaceLimit>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyCopied {
    #[n(0)]
    pub committed: KeyCommitted,
    #[n(1)]
    pub source_version: Option<VersionId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CopyKeyRejected {
    #[n(0)]
    NoSuchSourceBucket,
    #[n(1)]
    NoSuchSourceKey,
    #[n(2)]
    NoSuchSourceVersion,
    #[n(3)]
    SourceIsDeleteMarker,
    #[n(4)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(5)]
    NoSuchBucket,
    #[n(6)]
    NoSuchKey,
    #[n(7)]
    OntoItself,
    #[n(8)]
    TooLarge,
    /// The request specifies a lock, but Object Lock is not enabled for the bucket.
    #[n(9)]
    NoObjectLock,
    /// The copy cannot share the stored bytes of the source. The caller must read the bytes and
    /// write them to new blocks.
    #[n(10)]
    NeedsBytes,
    /// The source changed after authorization.
    #[n(11)]
    Changed,
    /// The request may not replace the existing object, because it belongs to another account.
    #[n(12)]
    ForeignObject,
    #[n(20)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl CopyKey {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCopied, CopyKeyRejected> {
        let source_bucket = namespace::bucket(tables, self.source.bucket)?
            .ok_or(CopyKeyRejected::NoSuchSourceBucket)?;
        let source =
            namespace::version(tables, self.source.bucket, &self.source.key, self.source.version)?;
        if has_changed(self.source.authorized.as_deref(), source.as_ref().ok()) {
            return Err(CopyKeyRejected::Changed.into());
        }
        let source = source?;
        if let Err(which) = self.source.conditions.check(&source.head.etag, source.head.modified) {
            return Err(CopyKeyRejected::PreconditionFailed(Some(which.of_source())).into());
        }
        if source.head.size > self.max_size {
            return Err(CopyKeyRejected::TooLarge.into());
        }
        let bucket = existing_bucket(tables, self.bucket)?;
        if self.lock.is_some() && bucket.object_lock.is_none() {
            return Err(CopyKeyRejected::NoObjectLock.into());
        }
        if replace_limit::forbids(self.replace_limit.as_ref(), tables, &bucket, &self.key)? {
            return Err(CopyKeyRejected::ForeignObject.into());
        }
        paths::check(tables, bucket.id, &self.key, source.head.size)?;
        let replaced = namespace::current(tables, bucket.id, &self.key)?;
        self.condition.check(replaced.as_ref().map(|row| &row.head.etag))?;
        let encryption = CopyEncryption::of_source(self.encryption.as_ref(), &source)?;
        if self.changes_nothing(&source, replaced.as_ref()) {
            return Err(CopyKeyRejected::OntoItself.into());
        }
        let kept = source.body.replication.unwrap_or(source_bucket.replication);
        if kept != self.replication.unwrap_or(bucket.replication) && !source.body.pieces.is_empty()
        {
            return Err(CopyKeyRejected::NeedsBytes.into());
        }
        quota::check_object(tables, &bucket, &self.key, source.head.size)?;
        // Add all references before removing any. Otherwise, a copy of an object onto itself would
        // free its blocks.
        for piece in &source.body.pieces {
            add_reference(tables, piece.block)?;
        }
        let source_version = source.head.unique_version();
        let was_right = sizes::object_mismatch(&source).is_none();
        let mut parts = source.body.parts;
        if self.checksum.is_some() {
            // Drop the part checksums, because they may use a different algorithm than the new
            // checksum.
            parts.iter_mut().for_each(|part| part.checksum = None);
        }
        let object = NewObject {
            object: self.object,
            sequence: Sequence::new(log, 0),
            modified: self.now,
            size: source.head.size,
            etag: source.head.etag,
            pieces: source.body.pieces,
            parts,
            was_right,
            properties: ObjectProperties {
                owner: self.owner.unwrap_or_else(|| bucket.owner.clone()),
                attributes: self.attributes.into_attributes(
                    source.body.attributes,
                    self.tags,
                    self.website_redirect,
                ),
                checksum: self.checksum.or(source.head.checksum),
                storage_class: self.storage_class.filter(|class| class != STANDARD),
                replication: self.replication,
                encryption,
                lock: self.lock,
                acl: self.acl,
            },
        };
        let mut freed = FreedBlocks::default();
        let committed = object.put(tables, &bucket, &self.key, replaced, &mut freed)?;
        let event = Event::created(EventKind::Copy, &self.key, &committed);
        note(tables, &bucket, event, Sequence::new(log, 0), self.origin.as_ref())?;
        freed.write(tables, log, self.now)?;
        Ok(KeyCopied { committed, source_version })
    }

    /// Returns whether this command would copy the current version onto itself without any change,
    /// which S3 rejects.
    ///
    /// S3 accepts a self-copy if the request specifies a storage class or a website redirect, or if
    /// the copy is encrypted. The values may be the same as before, because clients use these
    /// copies to rewrite objects in place. A request without a storage class moves the object to
    /// `STANDARD`, but this does not count as a change.
    fn changes_nothing(&self, source: &KeyRow, replaced: Option<&KeyRow>) -> bool {
        let is_itself = self.source.bucket == self.bucket
            && self.source.key == self.key
            && replaced.is_some_and(|replaced| replaced.head.object == source.head.object);
        let has_checksum = self.checksum.is_none() || self.checksum == source.head.checksum;
        is_itself
            && self.storage_class.is_none()
            && has_checksum
            && self.encryption.is_none()
            && self.attributes == CopyAttributes::Source
            && self.tags.is_none()
            && self.lock.is_none()
            && self.website_redirect.is_none()
    }
}

const STANDARD: &str = "STANDARD";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CommitKey;
    use crate::rows::{KmsSealed, ObjectAttributes, SealedKey, SystemHeader};
    use crate::testing::{Namespace, copy_of, etag, sealed_object};
    use types::{Checksum, ChecksumAlgorithm, ChecksumType};

    fn copy(bucket: BucketId, from: &str, to: &str) -> CopyKey {
        CopyKey { now: Timestamp(70), ..copy_of(bucket, from, to) }
    }

    fn sealed_by(scheme: CopyScheme) -> Option<CopyEncryption> {
        Some(CopyEncryption { scheme })
    }

    #[test]
    fn a_copy_shares_the_blocks_until_both_are_gone() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let source = om.write(bucket, "a", [(1, 10), (2, 10)]);
        let copied = om.apply(copy(bucket, "a", "b")).expect("it exists");
        assert_eq!((copied.committed.size, copied.committed.etag), (20, source.etag));
        om.check();
        om.delete(bucket, "a");
        assert_eq!(om.deleted_blocks(), []);
        om.check();
        om.delete(bucket, "b");
        assert_eq!(om.deleted_blocks(), [1, 2]);
        om.check();
    }

    #[test]
    fn a_copy_onto_itself_must_change_something() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10)]);
        assert_eq!(om.apply(copy(bucket, "a", "a")), Err(CopyKeyRejected::OntoItself));
        let standard = CopyKey { storage_class: Some("STANDARD".into()), ..copy(bucket, "a", "a") };
        om.apply(standard).expect("naming the current class counts as a change");
        assert_eq!(om.current(bucket, "a").expect("it exists").head.storage_class, None);
        let replaced = CopyKey {
            attributes: CopyAttributes::Replace(ObjectAttributes::default()),
            ..copy(bucket, "a", "a")
        };
        om.apply(replaced).expect("new attributes are a change");
        let colder = CopyKey { storage_class: Some("GLACIER".into()), ..copy(bucket, "a", "a") };
        om.apply(colder).expect("another storage class is a change");
        assert_eq!(
            om.apply(copy(bucket, "a", "a")),
            Err(CopyKeyRejected::OntoItself),
            "a request without a class is not a change"
        );
        assert_eq!(om.deleted_blocks(), []);
        om.check();
    }

    #[test]
    fn a_copy_does_not_inherit_the_website_redirect() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open(bucket, [1]);
        let to = |target: &str| vec![(SystemHeader::WebsiteRedirectLocation, target.to_owned())];
        let attributes = ObjectAttributes { headers: to("/a"), ..ObjectAttributes::default() };
        om.apply(CommitKey { attributes, ..om.commit_of(session, "a", [(1, 10)]) })
            .expect("a good commit");
        om.apply(copy(bucket, "a", "b")).expect("it exists");
        let headers = |om: &Namespace, name: &str| {
            om.current(bucket, name).expect("it exists").body.attributes.headers
        };
        assert_eq!(headers(&om, "b"), []);
        let onto_itself = |target: &str| CopyKey {
            website_redirect: Some(target.into()),
            ..copy(bucket, "a", "a")
        };
        om.apply(onto_itself("/a")).expect("naming the current target counts as a change");
        om.apply(onto_itself("/b")).expect("another target is a change");
        assert_eq!(headers(&om, "a"), to("/b"));
        om.check();
    }

    #[test]
    fn a_copy_may_have_a_checksum_of_its_own_on_the_same_blocks() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10)]);
        let checksum = Checksum::new(ChecksumAlgorithm::Crc32, &[1, 2, 3, 4]).expect("four bytes");
        let checksum = Some(ObjectChecksum { checksum, kind: ChecksumType::FullObject });
        let onto_itself = CopyKey { checksum: checksum.clone(), ..copy(bucket, "a", "a") };
        assert_eq!(
            om.apply(onto_itself.clone()).map(|copied| copied.committed.checksum),
            Ok(checksum.clone())
        );
        assert_eq!(
            om.apply(onto_itself),
            Err(CopyKeyRejected::OntoItself),
            "the object already has this checksum"
        );
        assert_eq!(
            om.apply(copy(bucket, "a", "b")).map(|copied| copied.committed.checksum),
            Ok(checksum)
        );
        assert_eq!(om.deleted_blocks(), []);
        om.check();
    }

    #[test]
    fn sealed_bytes_are_shared_only_where_the_same_key_opens_the_copy() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let kms = Scheme::Kms(KmsSealed {
            key: KmsKeyId("k".into()),
            sealed: SealedKey { version: 1, bytes: vec![7] },
            context: Some("c".to_owned()),
            bucket_key: false,
        });
        let customer = sealed_object(3);
        assert!(matches!(customer.scheme, Scheme::Customer(_)));
        let sources = [
            ("plain", None),
            ("store", Some(Scheme::Store(SealedKey { version: 0, bytes: vec![1] }))),
            ("kms", Some(kms)),
            ("customer", Some(customer.scheme)),
        ];
        for (number, (name, scheme)) in (1..).zip(sources.clone()) {
            match scheme {
                None => om.write(bucket, name, [(number, 26)]),
                Some(scheme) => om.write_sealed(
                    bucket,
                    name,
                    [(number, 26)],
                    Encryption { scheme, ..sealed_object(1) },
                ),
            };
        }
        let customer = om.current(bucket, "customer").expect("written").head.object;
        let asked_kms = |key: &str, context: Option<&str>| {
            sealed_by(CopyScheme::Kms {
                key: KmsKeyId(key.into()),
                context: context.map(str::to_owned),
                bucket_key: true,
            })
        };
        let wanted = [
            (None, "plain"),
            (sealed_by(CopyScheme::Store), "store"),
            (asked_kms("k", Some("c")), "kms"),
            (asked_kms("other", Some("c")), "nothing"),
            (asked_kms("k", None), "nothing"),
            (sealed_by(CopyScheme::Customer(Some(customer))), "customer"),
            (sealed_by(CopyScheme::Customer(Some(ObjectId(99)))), "nothing"),
            (sealed_by(CopyScheme::Customer(None)), "nothing"),
        ];
        for (encryption, fits) in wanted {
            for (name, _) in &sources {
                let copied = om
                    .apply(CopyKey { encryption: encryption.clone(), ..copy(bucket, name, "to") });
                let outcome = copied.map(|copied| copied.committed.size).map_err(Some);
                let size = if *name == "plain" { 26 } else { 10 };
                let expected =
                    if *name == fits { Ok(size) } else { Err(Some(CopyKeyRejected::NeedsBytes)) };
                assert_eq!(outcome, expected, "{name} as {encryption:?}");
                om.check();
            }
        }
    }

    #[test]
    fn an_encrypted_object_can_be_copied_onto_itself() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let encryption = Encryption {
            scheme: Scheme::Store(SealedKey { version: 0, bytes: vec![1] }),
            ..sealed_object(1)
        };
        om.write_sealed(bucket, "a", [(1, 26)], encryption);
        om.apply(CopyKey { encryption: sealed_by(CopyScheme::Store), ..copy(bucket, "a", "a") })
            .expect("as in S3");
        assert_eq!(om.deleted_blocks(), []);
        om.check();
    }

    #[test]
    fn conditions_hold_for_the_source_and_for_the_destination() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "a", [(1, 10)]);
        let mut unmatched = copy(bucket, "a", "b");
        unmatched.source.conditions.if_match = Some(vec![etag(99)]);
        assert_eq!(
            om.apply(unmatched),
            Err(CopyKeyRejected::PreconditionFailed(Some(Precondition::SourceIfMatch)))
        );
        let exists = CopyKey { condition: WriteCondition::IfAbsent, ..copy(bucket, "a", "a") };
        assert_eq!(
            om.apply(exists),
            Err(CopyKeyRejected::PreconditionFailed(Some(Precondition::IfNoneMatch)))
        );
        let large = CopyKey { max_size: 9, ..copy(bucket, "a", "b") };
        assert_eq!(om.apply(large), Err(CopyKeyRejected::TooLarge));
        assert_eq!(om.apply(copy(bucket, "absent", "b")), Err(CopyKeyRejected::NoSuchSourceKey));
        om.check();
    }
}
