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
