//! Object rows.

use minicbor::{Decode, Decoder, Encode};
use om_types::{ObjectAttributes, ObjectChecksum, UserId, Versioning};
use tables::StorageFault;
use types::{
    Acl, BlockId, BucketId, Checksum, ETag, LogIndex, ObjectId, ObjectKey, ObjectLock, PartNumber,
    Replication, Salt, Timestamp, VersionId,
};

use super::{Encryption, NativeAcl, malformed};
use crate::tables::KEYS;

/// Position of a version in its key's history: the log index, plus an ordinal that distinguishes
/// versions written by the same entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Sequence(pub u64);

impl Sequence {
    /// Number of sequence numbers per log entry. The largest entries delete 1,000 keys, and each
    /// key needs one.
    ///
    /// Commands ignore list items beyond this limit. This release never proposes that many, but a
    /// leader running a different release might.
    pub(crate) const PER_ENTRY: u64 = 1024;

    pub(crate) fn new(log: LogIndex, ordinal: u64) -> Self {
        // Commands limit the ordinal to this range. A higher one would produce a sequence number
        // that belongs to the next entry.
        assert!(ordinal < Self::PER_ENTRY, "a log entry can write at most 1,024 versions");
        // Reaching this index would take 2^54 log entries. After that, sequence numbers would wrap
        // around, and new versions would be listed as the oldest.
        assert!(log.0 <= u64::MAX / Self::PER_ENTRY, "sequence numbers exhausted at {log}");
        Self(log.0 * Self::PER_ENTRY + ordinal)
    }

    /// Returns the log entry that wrote the version.
    pub(crate) fn log(self) -> LogIndex {
        LogIndex(self.0 / Self::PER_ENTRY)
    }
}

/// A contiguous extent of an object: `length` bytes of a block, starting at `offset`. Each piece is
/// one reference to its block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Piece {
    #[n(0)]
    pub block: BlockId,
    #[n(1)]
    pub offset: u64,
    #[n(2)]
    pub length: u64,
}

/// A part of a multipart object. The parts' bytes are stored consecutively.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartEntry {
    #[n(0)]
    pub number: PartNumber,
    #[n(1)]
    pub size: u64,
    #[n(2)]
    pub checksum: Option<Checksum>,
    /// Salt of the part's stream, if the object is encrypted.
    #[n(3)]
    pub salt: Option<Salt>,
}

/// Everything stored about an object besides its bytes.
///
/// Commits, copies, completions, appends and moves all pass this value, and name only the fields
/// that they change. A row stores it in two parts, so that listings can skip the larger one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectProperties {
    pub owner: UserId,
    pub attributes: ObjectAttributes,
    pub checksum: Option<ObjectChecksum>,
    /// `None` means `STANDARD`.
    pub storage_class: Option<String>,
    /// Replication config for the object's blocks. `None` uses the bucket's.
    pub replication: Option<Replication>,
    pub encryption: Option<Encryption>,
    pub lock: Option<ObjectLock>,
    pub acl: Option<Acl>,
}

/// Metadata needed for listings and precondition checks.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyHead {
    #[n(0)]
    pub object: ObjectId,
    #[n(1)]
    pub sequence: Sequence,
    /// S3 version id. It is `null` if versioning was not enabled when the object was written.
    #[n(2)]
    pub version: VersionId,
    #[n(3)]
    pub size: u64,
    #[n(4)]
    pub etag: ETag,
    #[n(5)]
    pub modified: Timestamp,
    #[n(6)]
    pub owner: UserId,
    /// `None` means `STANDARD`.
    #[n(7)]
    pub storage_class: Option<String>,
    #[n(8)]
    pub checksum: Option<ObjectChecksum>,
    /// Time when a newer version replaced this one. `None` if this is the current version.
    #[n(9)]
    pub noncurrent: Option<Timestamp>,
    #[n(10)]
    pub lock: Option<ObjectLock>,
}

impl KeyHead {
    /// Returns the version id for responses, including `null`. `None` if versioning was never
    /// enabled.
    pub fn shown_version(&self, versioning: Versioning) -> Option<VersionId> {
        (versioning != Versioning::Unversioned).then_some(self.version)
    }

    /// Returns the version id for events and copy sources. S3 omits the `null` version there.
    pub fn unique_version(&self) -> Option<VersionId> {
        (!self.version.is_null()).then_some(self.version)
    }
}

/// The fields of a [`KeyHead`] that a listing shows, borrowed from the encoded row. They have the
/// same numbers as in [`KeyHead`].
#[derive(Decode)]
pub(crate) struct ListedHead<'b> {
    // Decoding these three fields is faster than skipping them.
    #[n(0)]
    _object: ObjectId,
    #[n(1)]
    _sequence: Sequence,
    #[n(2)]
    _version: VersionId,
    #[n(3)]
    pub(crate) size: u64,
    #[n(4)]
    pub(crate) etag: ETag,
    #[n(5)]
    pub(crate) modified: Timestamp,
    #[b(6)]
    pub(crate) owner: &'b str,
    #[b(7)]
    pub(crate) storage_class: Option<&'b str>,
    #[n(8)]
    pub(crate) checksum: Option<ObjectChecksum>,
}

/// Metadata needed only to read the object.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyBody {
    #[n(0)]
    pub attributes: ObjectAttributes,
    /// Pieces in offset order. Their lengths add up to the object size, or to the stored size if
    /// the object is encrypted.
    #[n(1)]
    pub pieces: Vec<Piece>,
    /// Empty for a single-part object.
    #[n(2)]
    pub parts: Vec<PartEntry>,
    /// `None` if the object is not encrypted.
    #[n(3)]
    pub encryption: Option<Encryption>,
    /// `None` means that the owner has full control and nobody else has access.
    #[n(4)]
    pub acl: Option<Acl>,
    /// Replication config for the object's blocks. `None` uses the bucket's.
    #[n(5)]
    pub replication: Option<Replication>,
    /// Ozone native ACL. `None` is equivalent to an empty ACL.
    #[n(6)]
    pub native_acl: Option<NativeAcl>,
    /// Length in bytes of the longest path that has ever existed below this directory. Renames use
    /// it to enforce the key length limit. `None` for files, for directories that never had
    /// contents, and in flat buckets.
    #[n(7)]
    pub longest_below: Option<u16>,
}

/// The current version of a key.
///
/// ```text
/// KEYS      bucket id be64 · key                     → KeyRow
/// KEYS      bucket id be64 · parent id be64 · name   → KeyRow, in file system buckets
/// ```
/// The `head` field is encoded first, so listings can skip decoding the pieces, which may number in
/// the thousands.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyRow {
    #[n(0)]
    pub head: KeyHead,
    #[n(1)]
    pub body: KeyBody,
}

impl KeyRow {
    pub fn properties(&self) -> ObjectProperties {
        let Self { head, body } = self;
        ObjectProperties {
            owner: head.owner.clone(),
            attributes: body.attributes.clone(),
            checksum: head.checksum.clone(),
            storage_class: head.storage_class.clone(),
            replication: body.replication,
            encryption: body.encryption.clone(),
            lock: head.lock,
            acl: body.acl.clone(),
        }
    }

    pub(crate) fn set_properties(&mut self, properties: ObjectProperties) {
        let Self { head, body } = self;
        ObjectProperties {
            owner: head.owner,
            attributes: body.attributes,
            checksum: head.checksum,
            storage_class: head.storage_class,
            replication: body.replication,
            encryption: body.encryption,
            lock: head.lock,
            acl: body.acl,
        } = properties;
    }

    /// Decodes only the `head` field, skipping the body.
    pub(crate) fn decode_head(value: &[u8]) -> Result<KeyHead, StorageFault> {
        let mut decoder = Decoder::new(value);
        Self::decode_head_at(&mut decoder).map_err(|error| malformed(KEYS, &error.to_string()))
    }

    /// Reads the fields that a listing shows, without copying their text.
    pub(crate) fn decode_listed(value: &[u8]) -> Result<ListedHead<'_>, StorageFault> {
        let mut decoder = Decoder::new(value);
        let head = decoder.array().and_then(|_| decoder.decode());
        head.map_err(|error| malformed(KEYS, &error.to_string()))
    }

    /// Decodes the object id and skips everything else.
    pub(crate) fn decode_object(value: &[u8]) -> Result<ObjectId, StorageFault> {
        let decode = |decoder: &mut Decoder<'_>| {
            decoder.array()?;
            decoder.array()?;
            decoder.decode()
        };
        decode(&mut Decoder::new(value)).map_err(|error| malformed(KEYS, &error.to_string()))
    }

    /// Decodes only the `KeyHead` and the tags for lifecycle evaluation, skipping the pieces.
    pub(crate) fn decode_head_and_tags(
        value: &[u8],
    ) -> Result<(KeyHead, Vec<(String, String)>), StorageFault> {
        let mut decoder = Decoder::new(value);
        Self::decode_head_and_tags_at(&mut decoder)
            .map_err(|error| malformed(KEYS, &error.to_string()))
    }

    pub(super) fn decode_head_and_tags_at(
        decoder: &mut Decoder<'_>,
    ) -> Result<(KeyHead, Vec<(String, String)>), minicbor::decode::Error> {
        let head = Self::decode_head_at(decoder)?;
        decoder.array()?;
        let attributes: ObjectAttributes = decoder.decode()?;
        Ok((head, attributes.tags))
    }

    pub(super) fn decode_head_at(
        decoder: &mut Decoder<'_>,
    ) -> Result<KeyHead, minicbor::decode::Error> {
        decoder.array()?;
        decoder.decode()
    }
}

pub(crate) fn key_key(bucket: BucketId, key: &ObjectKey) -> Vec<u8> {
    key_prefix(bucket, key.as_bytes())
}

/// Returns the row key prefix of the bucket's objects whose keys begin with `prefix`.
pub(crate) fn key_prefix(bucket: BucketId, prefix: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(8 + prefix.len());
    bytes.extend_from_slice(&bucket.0.to_be_bytes());
    bytes.extend_from_slice(prefix);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{ContainerId, Md5};

    #[test]
    fn a_head_decodes_without_its_body() {
        let head = KeyHead {
            object: ObjectId(7),
            sequence: Sequence::new(LogIndex(3), 2),
            version: VersionId::NULL,
            size: 5,
            etag: ETag::whole(Md5([1; 16])),
            modified: Timestamp(9),
            owner: UserId("ada".into()),
            storage_class: None,
            checksum: None,
            noncurrent: None,
            lock: None,
        };
        let piece =
            Piece { block: BlockId { container: ContainerId(1), local: 2 }, offset: 0, length: 5 };
        let tags = vec![("k".to_owned(), "v".to_owned())];
        let attributes = ObjectAttributes { tags: tags.clone(), ..ObjectAttributes::default() };
        let body = KeyBody {
            attributes,
            pieces: vec![piece],
            parts: Vec::new(),
            encryption: None,
            acl: None,
            replication: None,
            native_acl: None,
            longest_below: None,
        };
        let row = KeyRow { head: head.clone(), body };
        let bytes = tables::encode(&row);
        assert_eq!(KeyRow::decode_object(&bytes).expect("valid"), head.object);
        assert_eq!(KeyRow::decode_head(&bytes).expect("valid"), head);
        assert_eq!(KeyRow::decode_head_and_tags(&bytes).expect("valid"), (head, tags));
        assert_eq!(tables::decode::<KeyRow>(&bytes, "key").expect("valid"), row);
    }

    #[test]
    fn sequences_grow_with_the_log_and_within_an_entry() {
        assert!(Sequence::new(LogIndex(3), 1023) < Sequence::new(LogIndex(4), 0));
        assert!(Sequence::new(LogIndex(3), 0) < Sequence::new(LogIndex(3), 1));
        assert_eq!(Sequence::new(LogIndex(3), 1023).log(), LogIndex(3));
    }
}
