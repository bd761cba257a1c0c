//! Queries for buckets, keys, versions and uploads, and for the blocks of an object.

use bucket_config::{ConfigKind, Document};
use tables::{ReadTables, StorageFault};
use types::{BucketId, BucketName, BucketPath, ObjectId, ObjectKey, VersionId, VolumeName};

use crate::rows::{
    self, AccessKeyId, AccessKeyRow, BucketConfigRow, BucketRow, CompletedRow, CredentialRow,
    KeyHead, KeyRow, Piece, RECORDED_TIME, RecordedTime, UploadKey, UploadRow, UserId, UserRow,
    VersionRow, VolumeRow, bucket_key, config_key, email_key, name_key, upload_key,
};
use crate::tables::{
    ACCESS_KEYS, BUCKET_CONFIGS, BUCKET_NAMES, BUCKETS, COMPLETED_UPLOADS, EMAILS, KEYS, META,
    REVOKED_KEYS, SESSIONS, UPLOADS, USERS, VOLUMES,
};
use crate::{paths, versions};

pub use om_types::{ByteRange, Span};

pub fn bucket_by_name(
    tables: &dyn ReadTables,
    volume: &VolumeName,
    name: &BucketName,
) -> Result<Option<BucketRow>, StorageFault> {
    let Some(id) = rows::get::<BucketId>(tables, BUCKET_NAMES, &name_key(volume, name))? else {
        return Ok(None);
    };
    let bucket = bucket(tables, id)?.ok_or_else(|| {
        StorageFault(format!("the bucket name {name} refers to {id}, which does not exist"))
    })?;
    // The name index and the bucket row are written together, and buckets are never renamed. A
    // mismatch would expose another bucket's objects.
    if bucket.name != *name || bucket.volume != *volume {
        return Err(rows::malformed(BUCKET_NAMES, &format!("{name} refers to {}", bucket.name)));
    }
    Ok(Some(bucket))
}

pub fn bucket_by_path(
    tables: &dyn ReadTables,
    path: &BucketPath,
) -> Result<Option<BucketRow>, StorageFault> {
    bucket_by_name(tables, path.volume(), path.name())
}

pub fn bucket(tables: &dyn ReadTables, id: BucketId) -> Result<Option<BucketRow>, StorageFault> {
    let row: Option<BucketRow> = rows::get(tables, BUCKETS, &bucket_key(id))?;
    // Every command stores a bucket under the id in its row.
    if row.as_ref().is_some_and(|row| row.id != id) {
        return Err(rows::malformed(BUCKETS, &format!("the row of {id} has a mismatched id")));
    }
    Ok(row)
}

/// Returns the bucket's configuration document of the given kind.
pub fn bucket_config(
    tables: &dyn ReadTables,
    id: BucketId,
    kind: ConfigKind,
) -> Result<Option<BucketConfigRow>, StorageFault> {
    let row: Option<BucketConfigRow> = rows::get(tables, BUCKET_CONFIGS, &config_key(id, kind))?;
    match row {
        Some(row) if row.document.kind() != kind => {
            Err(rows::malformed(BUCKET_CONFIGS, "a document is stored under the wrong kind"))
        }
        row => Ok(row),
    }
}

/// Returns a bucket's configuration document as a value of type `D`.
pub fn bucket_document<D: Document>(
    tables: &dyn ReadTables,
    id: BucketId,
) -> Result<Option<D>, StorageFault> {
    Ok(bucket_config(tables, id, D::KIND)?.and_then(|row| D::from_document(row.document)))
}

pub fn current(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<Option<KeyRow>, StorageFault> {
    match paths::row_key(tables, bucket, key)? {
        Some(at) => rows::get(tables, KEYS, &at),
        None => Ok(None),
    }
}

/// Returns only the current version's `KeyHead`, which is enough to check preconditions.
pub fn current_head(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<Option<KeyHead>, StorageFault> {
    let Some(at) = paths::row_key(tables, bucket, key)? else { return Ok(None) };
    tables.get(KEYS, &at)?.map(|value| KeyRow::decode_head(&value)).transpose()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    Key,
    Version,
    /// The version is a delete marker.
    DeleteMarker(VersionId),
}

/// Returns a version of a key. If `version` is `None`, this is the current version.
pub fn version(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: Option<VersionId>,
) -> Result<Result<KeyRow, Missing>, StorageFault> {
    let current = current(tables, bucket, key)?;
    let older = match (current, version) {
        (Some(row), None) => return Ok(Ok(row)),
        (Some(row), Some(version)) if row.head.version == version => return Ok(Ok(row)),
        (None, None) => versions::newest_in_stack(tables, bucket, key)?,
        (_, Some(version)) => versions::in_stack(tables, bucket, key, version)?,
    };
    Ok(match (older, version) {
        (Some(VersionRow::Object(row)), Some(_)) => Ok(row),
        (Some(VersionRow::Marker(marker)), _) => Err(Missing::DeleteMarker(marker.version)),
        (None, Some(_)) => Err(Missing::Version),
        // A key without a current object must have either no versions or a delete marker as its
        // newest version.
        (Some(VersionRow::Object(_)) | None, None) => Err(Missing::Key),
    })
}

/// Maximum number of noncurrent versions to scan when looking for an object that a client is still
/// reading. If more versions have been written since the read began, the read fails.
const MAX_ABOVE: usize = 1_000;

/// Looks up a key's version by object id, even if newer versions exist. Clients that are still
/// reading a replaced object need this.
pub fn object(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    object: ObjectId,
) -> Result<Option<KeyRow>, StorageFault> {
    match current(tables, bucket, key)?.filter(|row| row.head.object == object) {
        Some(row) => Ok(Some(row)),
        None => versions::object_in_stack(tables, bucket, key, object, MAX_ABOVE),
    }
}

pub fn upload(tables: &dyn ReadTables, at: &UploadKey) -> Result<Option<UploadRow>, StorageFault> {
    rows::get(tables, UPLOADS, &upload_key(at))
}

/// Returns the result of a completed upload, if it is still stored.
pub fn completed(
    tables: &dyn ReadTables,
    at: &UploadKey,
) -> Result<Option<CompletedRow>, StorageFault> {
    rows::get(tables, COMPLETED_UPLOADS, &upload_key(at))
}

/// Returns a volume's row, or `None` if the volume does not exist. `s3v` always exists, but has no
/// row.
pub fn volume(
    tables: &dyn ReadTables,
    name: &VolumeName,
) -> Result<Option<VolumeRow>, StorageFault> {
    rows::get(tables, VOLUMES, name.as_str().as_bytes())
}

pub fn user(tables: &dyn ReadTables, id: &UserId) -> Result<Option<UserRow>, StorageFault> {
    let row: Option<UserRow> = rows::get(tables, USERS, id.0.as_bytes())?;
    // Every command stores an account under the id in its row. If the ids differed, a request would
    // get the permissions of another account.
    if row.as_ref().is_some_and(|row| row.id != *id) {
        return Err(rows::malformed(USERS, &format!("the row of {id:?} has a mismatched id")));
    }
    Ok(row)
}

/// Returns the account with this e-mail address, ignoring case.
pub fn user_by_email(
    tables: &dyn ReadTables,
    address: &str,
) -> Result<Option<UserId>, StorageFault> {
    rows::get(tables, EMAILS, &email_key(address))
}

/// Returns whether an access key was revoked. The configuration must not restore it.
pub fn is_revoked(tables: &dyn ReadTables, id: &AccessKeyId) -> Result<bool, StorageFault> {
    Ok(tables.get(REVOKED_KEYS, id.0.as_bytes())?.is_some())
}

/// Returns a temporary credential.
pub fn credential(
    tables: &dyn ReadTables,
    id: &AccessKeyId,
) -> Result<Option<CredentialRow>, StorageFault> {
    rows::get(tables, SESSIONS, id.0.as_bytes())
}

pub fn access_key(
    tables: &dyn ReadTables,
    id: &AccessKeyId,
) -> Result<Option<AccessKeyRow>, StorageFault> {
    rows::get(tables, ACCESS_KEYS, id.0.as_bytes())
}

/// Returns the time that the leader last recorded (see [`crate::clock`]).
pub fn recorded_time(tables: &dyn ReadTables) -> Result<Option<RecordedTime>, StorageFault> {
    rows::get(tables, META, RECORDED_TIME)
}

/// A piece and its position in the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlacedPiece {
    pub object_offset: u64,
    pub piece: Piece,
    /// Offset within the block at which this object's data ends. A reader's token must cover the
    /// block up to this offset.
    pub readable: u64,
}

/// Returns the pieces that overlap `span`, in order. The first and the last piece are trimmed to
/// it.
pub fn pieces_under(pieces: &[Piece], span: Span) -> impl Iterator<Item = PlacedPiece> {
    let mut offset = 0;
    pieces.iter().filter_map(move |piece| {
        let begins = offset;
        offset += piece.length;
        let (start, end) = (begins.max(span.start), offset.min(span.end));
        (start < end).then(|| PlacedPiece {
            object_offset: start,
            piece: Piece {
                block: piece.block,
                offset: piece.offset + (start - begins),
                length: end - start,
            },
            readable: piece.offset + piece.length,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::testing::{Namespace, key};
    use types::{BlockId, ContainerId};

    fn piece(local: u64, offset: u64, length: u64) -> Piece {
        Piece { block: BlockId { container: ContainerId(1), local }, offset, length }
    }

    #[test]
    fn a_replaced_object_is_found_while_its_version_exists() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat", [(1, 10)]);
        let first = om.current(bucket, "cat").expect("it exists").head.object;
        let find = |om: &Namespace| {
            let found = object(&om.tables, bucket, &key("cat"), first).expect("memory");
            found.map(|row| row.body.pieces[0].block.local)
        };
        assert_eq!(find(&om), Some(1));
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.write(bucket, "cat", [(2, 10)]);
        om.delete(bucket, "cat");
        assert_eq!(find(&om), Some(1));
        om.delete_version(bucket, "cat", VersionId::NULL).expect("it is not locked");
        assert_eq!(find(&om), None);
    }

    #[test]
    fn a_span_cuts_the_pieces_at_its_ends() {
        let pieces = [piece(1, 0, 10), piece(2, 5, 10), piece(3, 0, 10)];
        let under: Vec<_> = pieces_under(&pieces, Span { start: 8, end: 21 }).collect();
        assert_eq!(
            under,
            [
                PlacedPiece { object_offset: 8, piece: piece(1, 8, 2), readable: 10 },
                PlacedPiece { object_offset: 10, piece: piece(2, 5, 10), readable: 15 },
                PlacedPiece { object_offset: 20, piece: piece(3, 0, 1), readable: 10 },
            ]
        );
        assert_eq!(pieces_under(&pieces, Span { start: 30, end: 40 }).count(), 0);
    }

    #[test]
    fn a_row_under_the_wrong_key_is_a_fault() {
        let mut om = Namespace::with_users(["ada"]);
        let (photos, films) = (om.create_bucket("ada", "photos"), om.create_bucket("ada", "films"));
        let row = bucket(&om.tables, photos).expect("memory").expect("it exists");
        rows::put(&mut om.tables, BUCKET_NAMES, &name_key(&row.volume, &row.name), &films);
        assert!(bucket_by_name(&om.tables, &row.volume, &row.name).is_err());
        rows::put(&mut om.tables, BUCKETS, &bucket_key(films), &row);
        assert!(bucket(&om.tables, films).is_err());
        let ada = user(&om.tables, &row.owner).expect("memory").expect("it exists");
        rows::put(&mut om.tables, USERS, b"bob", &ada);
        assert!(user(&om.tables, &UserId("bob".into())).is_err());
    }
}
