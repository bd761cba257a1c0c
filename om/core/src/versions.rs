//! Version stack of a key. The current object is in [`KEYS`], and older versions are in
//! [`VERSIONS`]. File system buckets have only current objects.
//!
//! If a key has versions but no row in [`KEYS`], its current version is a delete marker. Every
//! change to a key's versions maintains these invariants:
//! - Without a row in [`KEYS`], the newest row in [`VERSIONS`] is a delete marker, never an object.
//! - At most one version is the null version. [`NULL_VERSIONS`] contains its sequence number if,
//!   and only if, it is in [`VERSIONS`].

use tables::{ReadTables, StorageFault, Visit, WriteTables};
use types::{BucketId, ObjectId, ObjectKey, Timestamp, VersionId};

use crate::blocks::FreedBlocks;
use crate::rows::{
    self, BucketRow, DeleteMarker, KeyRow, Sequence, UserId, VersionHead, VersionRow, Versioning,
    key_key, malformed, version_key, versions_of,
};
use crate::tables::{KEYS, NULL_VERSIONS, VERSIONS};
use crate::{namespace, paths};

/// Returns the newest version in [`VERSIONS`]. If the key has no row in [`KEYS`], this is the
/// current version, and it is a delete marker.
pub(crate) fn newest_in_stack(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<Option<VersionRow>, StorageFault> {
    let inside = versions_of(bucket, key);
    let mut found = None;
    tables.scan(VERSIONS, &inside, &mut |row_key, value| {
        if row_key.starts_with(&inside) {
            found = Some(tables::decode(value, VERSIONS.name)?);
        }
        Ok(Visit::Stop)
    })?;
    Ok(found)
}

/// Counts the noncurrent objects that are newer than `sequence`, up to `max`.
pub(crate) fn hidden_objects_above(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
    max: u32,
) -> Result<u32, StorageFault> {
    let (inside, end) = (versions_of(bucket, key), version_key(bucket, key, sequence));
    let mut counted = 0;
    tables.scan(VERSIONS, &inside, &mut |row_key, value| {
        if counted >= max || row_key >= end.as_slice() {
            return Ok(Visit::Stop);
        }
        counted += u32::from(matches!(VersionRow::decode_head(value)?, VersionHead::Object(_)));
        Ok(Visit::Next)
    })?;
    Ok(counted)
}

/// Returns whether a key has a single version and no row in [`KEYS`].
pub(crate) fn is_alone(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<bool, StorageFault> {
    let (_, more) = rows::keys_under(tables, VERSIONS, &versions_of(bucket, key), 1)?;
    Ok(!more && namespace::current_head(tables, bucket, key)?.is_none())
}

/// Returns the sequence number of a version in [`VERSIONS`]. `None` if the null version is
/// requested but is not in this table.
fn sequence_of(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: VersionId,
) -> Result<Option<Sequence>, StorageFault> {
    if version.is_null() {
        rows::get(tables, NULL_VERSIONS, &key_key(bucket, key))
    } else {
        Ok(Some(Sequence(version.0)))
    }
}

/// Returns a noncurrent version or a delete marker.
pub(crate) fn in_stack(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: VersionId,
) -> Result<Option<VersionRow>, StorageFault> {
    let Some(sequence) = sequence_of(tables, bucket, key, version)? else { return Ok(None) };
    let row: Option<VersionRow> = rows::get(tables, VERSIONS, &version_key(bucket, key, sequence))?;
    Ok(row.filter(|row| row.version() == version))
}

/// Searches the newest `max` rows in [`VERSIONS`] for an object, regardless of its version id.
pub(crate) fn object_in_stack(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    object: ObjectId,
    max: usize,
) -> Result<Option<KeyRow>, StorageFault> {
    let inside = versions_of(bucket, key);
    let (mut found, mut seen) = (None, 0);
    tables.scan(VERSIONS, &inside, &mut |row_key, value| {
        if !row_key.starts_with(&inside) || seen == max {
            return Ok(Visit::Stop);
        }
        seen += 1;
        match VersionRow::decode_head(value)? {
            VersionHead::Object(head) if head.object == object => {
                found = Some(tables::decode(value, VERSIONS.name)?);
                Ok(Visit::Stop)
            }
            VersionHead::Object(_) | VersionHead::Marker(_) => Ok(Visit::Next),
        }
    })?;
    Ok(match found {
        Some(VersionRow::Object(row)) => Some(row),
        Some(VersionRow::Marker(_)) | None => None,
    })
}

/// Makes `row` the current version of its key. `current` is the key's row in [`KEYS`].
pub(crate) fn push(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    current: Option<KeyRow>,
    row: &mut KeyRow,
    freed: &mut FreedBlocks,
) -> Result<(), StorageFault> {
    check_newer(current.as_ref().map(|current| current.head.sequence), row.head.sequence)?;
    paths::keep_contents(bucket.id, key, current.as_ref(), row);
    let newest = make_way(tables, bucket, key, current, row.head.modified, freed)?;
    // Leaders' clocks can disagree, but modification times must not go backward within a key.
    row.head.modified = row.head.modified.max(newest);
    row.head.version = version_of(bucket, row.head.sequence);
    let at = paths::place(tables, bucket, key, row)?;
    rows::put(tables, KEYS, &at, row);
    Ok(())
}

/// Makes a new delete marker the current version. `current` is the key's row in [`KEYS`].
pub(crate) fn push_marker(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    current: Option<KeyRow>,
    (sequence, modified, owner): (Sequence, Timestamp, UserId),
    freed: &mut FreedBlocks,
) -> Result<VersionId, StorageFault> {
    check_newer(current.as_ref().map(|current| current.head.sequence), sequence)?;
    let newest = make_way(tables, bucket, key, current, modified, freed)?;
    let version = version_of(bucket, sequence);
    let marker =
        DeleteMarker { sequence, version, modified: modified.max(newest), owner, noncurrent: None };
    put_in_stack(tables, bucket.id, key, sequence, &VersionRow::Marker(marker))?;
    Ok(version)
}

/// Checks that a new version has a higher sequence number than the current one. Versions would
/// otherwise be listed in the wrong order. A violation is a bug, because sequence numbers increase
/// with the index of the log entry.
pub(crate) fn check_newer(
    newest: Option<Sequence>,
    sequence: Sequence,
) -> Result<(), StorageFault> {
    if newest >= Some(sequence) {
        return Err(rows::malformed(KEYS, &format!("{sequence:?} is not newer than {newest:?}")));
    }
    Ok(())
}

fn version_of(bucket: &BucketRow, sequence: Sequence) -> VersionId {
    match bucket.versioning {
        Versioning::Unversioned | Versioning::Suspended => VersionId::NULL,
        Versioning::Enabled => VersionId(sequence.0),
    }
}

/// Makes the current version noncurrent, or frees it if the bucket does not keep it. Returns its
/// modification time.
fn make_way(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    current: Option<KeyRow>,
    now: Timestamp,
    freed: &mut FreedBlocks,
) -> Result<Timestamp, StorageFault> {
    let newest = current.as_ref().map_or(Timestamp(0), |row| row.head.modified);
    match (bucket.versioning, current) {
        (Versioning::Unversioned, current) => {
            // In an unversioned bucket, the new object replaces the row of the current one.
            if let Some(row) = current {
                freed.drop_pieces(tables, row.body.pieces)?;
            }
            Ok(newest)
        }
        (Versioning::Suspended, Some(row)) if row.head.version.is_null() => {
            tables.delete(KEYS, &key_key(bucket.id, key));
            freed.drop_pieces(tables, row.body.pieces)?;
            Ok(newest)
        }
        (versioning, current) => {
            if versioning == Versioning::Suspended {
                remove_from_stack(tables, bucket.id, key, VersionId::NULL, freed)?;
            }
            match current {
                Some(mut row) => {
                    row.head.noncurrent = Some(now.max(newest));
                    tables.delete(KEYS, &key_key(bucket.id, key));
                    let sequence = row.head.sequence;
                    put_in_stack(tables, bucket.id, key, sequence, &VersionRow::Object(row))?;
                    Ok(newest)
                }
                None => marker_makes_way(tables, bucket.id, key, now),
            }
        }
    }
}

fn marker_makes_way(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    now: Timestamp,
) -> Result<Timestamp, StorageFault> {
    let Some(VersionRow::Marker(mut marker)) = newest_in_stack(tables, bucket, key)? else {
        return Ok(Timestamp(0));
    };
    let modified = marker.modified;
    marker.noncurrent.get_or_insert(now.max(modified));
    rows::put(
        tables,
        VERSIONS,
        &version_key(bucket, key, marker.sequence),
        &VersionRow::Marker(marker),
    );
    Ok(modified)
}

fn put_in_stack(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
    row: &VersionRow,
) -> Result<(), StorageFault> {
    let at = version_key(bucket, key, sequence);
    // A key has only one version with this sequence number. Replacing a version would leak its
    // blocks.
    assert!(tables.get(VERSIONS, &at)?.is_none(), "{key} has two versions at {sequence:?}");
    if row.version().is_null() {
        let null_at = key_key(bucket, key);
        // The caller has removed the previous null version.
        if tables.get(NULL_VERSIONS, &null_at)?.is_some() {
            return Err(rows::malformed(NULL_VERSIONS, &format!("{key} has two null versions")));
        }
        rows::put(tables, NULL_VERSIONS, &null_at, &sequence);
    }
    rows::put(tables, VERSIONS, &at, row);
    Ok(())
}

/// Kind of version deleted by [`remove`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removed {
    Object,
    Marker,
}

/// Removes a version permanently. If it was the current one, the next older version becomes
/// current.
pub(crate) fn remove(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: VersionId,
    freed: &mut FreedBlocks,
) -> Result<Option<Removed>, StorageFault> {
    let current = namespace::current(tables, bucket, key)?;
    let is_hidden = current.is_none();
    if let Some(row) = current.filter(|row| row.head.version == version) {
        paths::remove(tables, bucket, key, &row)?;
        freed.drop_pieces(tables, row.body.pieces)?;
        promote(tables, bucket, key)?;
        return Ok(Some(Removed::Object));
    }
    let removed = remove_from_stack(tables, bucket, key, version, freed)?;
    if is_hidden && removed.is_some() {
        promote(tables, bucket, key)?;
    }
    Ok(removed)
}

fn remove_from_stack(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    version: VersionId,
    freed: &mut FreedBlocks,
) -> Result<Option<Removed>, StorageFault> {
    let Some(sequence) = sequence_of(tables, bucket, key, version)? else { return Ok(None) };
    let at = version_key(bucket, key, sequence);
    let row: Option<VersionRow> = rows::get(tables, VERSIONS, &at)?;
    let Some(row) = row.filter(|row| row.version() == version) else {
        return if version.is_null() {
            Err(malformed(NULL_VERSIONS, "a row refers to a missing version"))
        } else {
            Ok(None)
        };
    };
    tables.delete(VERSIONS, &at);
    if version.is_null() {
        tables.delete(NULL_VERSIONS, &key_key(bucket, key));
    }
    match row {
        VersionRow::Object(row) => {
            freed.drop_pieces(tables, row.body.pieces)?;
            Ok(Some(Removed::Object))
        }
        VersionRow::Marker(_) => Ok(Some(Removed::Marker)),
    }
}

/// Makes the newest version in [`VERSIONS`] the current one.
fn promote(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<(), StorageFault> {
    let Some(mut newest) = newest_in_stack(tables, bucket, key)? else { return Ok(()) };
    newest.set_noncurrent(None);
    match newest {
        VersionRow::Marker(marker) => {
            rows::put(
                tables,
                VERSIONS,
                &version_key(bucket, key, marker.sequence),
                &VersionRow::Marker(marker),
            );
        }
        VersionRow::Object(row) => {
            tables.delete(VERSIONS, &version_key(bucket, key, row.head.sequence));
            if row.head.version.is_null() {
                tables.delete(NULL_VERSIONS, &key_key(bucket, key));
            }
            let at = key_key(bucket, key);
            // A version is promoted only if the key has no current object. If there were one,
            // replacing its row would leak its blocks.
            assert!(tables.get(KEYS, &at)?.is_none(), "{key} already has a current version");
            rows::put(tables, KEYS, &at, &row);
        }
    }
    Ok(())
}

/// Updates a version's row after a change to its tags, lock or ACL.
pub(crate) fn rewrite(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    row: KeyRow,
) -> Result<(), StorageFault> {
    let current = namespace::current_head(tables, bucket, key)?;
    if current.is_some_and(|current| current.sequence == row.head.sequence) {
        return paths::rewrite(tables, bucket, key, &row);
    }
    let at = version_key(bucket, key, row.head.sequence);
    // The command read this version before changing it.
    assert!(tables.get(VERSIONS, &at)?.is_some(), "{} does not exist", row.head.object);
    rows::put(tables, VERSIONS, &at, &VersionRow::Object(row));
    Ok(())
}
