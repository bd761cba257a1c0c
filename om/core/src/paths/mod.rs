//! Maps object keys to [`KEYS`] row keys, for both flat and file system buckets.
//!
//! A flat bucket stores the full object key in the row key. A file system bucket is a tree: each
//! file or directory row is keyed by its parent's id, so renaming or deleting a directory changes
//! only its own row. To find a key, this module looks up each directory in its path.
//!
//! ```text
//! flat         bucket id be64 · key
//! file system  bucket id be64 · parent id be64 · name     a file
//!              bucket id be64 · parent id be64 · name/    a directory
//! ```
//!
//! A directory's id is its object id. The trailing slash on directory names keeps sibling rows in
//! S3 key order: `a.txt` < `a/` < `a0`.
//!
//! File system buckets are unversioned. Invariants:
//! - The parent of every row is the root, an existing directory, or a directory in
//!   [`DELETED_DIRECTORIES`].
//! - There is never both a file and a directory with the same name.
//! - No key is longer than [`ObjectKey::MAX_BYTES`], even after a directory has been renamed.

mod scan;
#[cfg(test)]
mod tests;

use om_types::PathConflict;
use tables::{ReadTables, StorageFault, WriteTables};
use types::{BucketId, ETag, ObjectId, ObjectKey, VersionId};

use crate::apply_result::{ApplyError, ApplyResult};
use crate::commands::ReserveIds;
use crate::native_acl;
use crate::rows::{
    self, BucketRow, KeyBody, KeyHead, KeyRow, ObjectAttributes, bucket_key, is_empty_under,
    key_key, malformed,
};
use crate::tables::{DELETED_DIRECTORIES, KEYS};

pub(crate) use scan::{Visitor, scan};

/// Id of the root directory, which has no row.
const ROOT: ObjectId = ObjectId(0);

/// Returns whether the key names a directory in a file system bucket.
pub fn is_directory(bucket: BucketId, key: &ObjectKey) -> bool {
    bucket.is_file_system() && key.as_str().ends_with('/')
}

/// Returns the row key prefix of a directory's contents. It is also the row key of the directory in
/// [`DELETED_DIRECTORIES`].
pub(crate) fn contents_of(bucket: BucketId, directory: ObjectId) -> Vec<u8> {
    [bucket.0.to_be_bytes(), directory.0.to_be_bytes()].concat()
}

fn entry_key(bucket: BucketId, directory: ObjectId, name: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(16 + name.len());
    key.extend_from_slice(&bucket.0.to_be_bytes());
    key.extend_from_slice(&directory.0.to_be_bytes());
    key.extend_from_slice(name);
    key
}

/// Splits a path after its first directory. `None` if the path is a single component, possibly with
/// a trailing slash.
fn split_directory(path: &str) -> Option<(&str, &str)> {
    let end = path.find('/')? + 1;
    (end < path.len()).then(|| path.split_at(end))
}

/// Returns the id of a directory. `name` ends in a slash.
fn directory_id(
    tables: &dyn ReadTables,
    bucket: BucketId,
    parent: ObjectId,
    name: &[u8],
) -> Result<Option<ObjectId>, StorageFault> {
    let row = tables.get(KEYS, &entry_key(bucket, parent, name))?;
    row.map(|value| KeyRow::decode_object(&value)).transpose()
}

/// Deepest existing ancestor directory of a key.
struct Above<'k> {
    directory: ObjectId,
    /// Path of the key relative to this directory. If it contains more than one component, parent
    /// directories are missing.
    rest: &'k str,
}

impl Above<'_> {
    /// Returns the row key of the object. `None` if its parent directory does not exist.
    fn row_key(&self, bucket: BucketId) -> Option<Vec<u8>> {
        let is_complete = split_directory(self.rest).is_none();
        is_complete.then(|| entry_key(bucket, self.directory, self.rest.as_bytes()))
    }
}

fn above<'k>(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &'k ObjectKey,
) -> Result<Above<'k>, StorageFault> {
    let mut above = Above { directory: ROOT, rest: key.as_str() };
    while let Some((name, inside)) = split_directory(above.rest) {
        let Some(id) = directory_id(tables, bucket, above.directory, name.as_bytes())? else {
            break;
        };
        above = Above { directory: id, rest: inside };
    }
    Ok(above)
}

/// Returns the row key of an object. `None` if the object's parent directory does not exist, so
/// there cannot be a row.
pub(crate) fn row_key(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<Option<Vec<u8>>, StorageFault> {
    if !bucket.is_file_system() {
        return Ok(Some(key_key(bucket, key)));
    }
    Ok(above(tables, bucket, key)?.row_key(bucket))
}

/// Returns the number of directories that [`place`] would create for the key.
pub(crate) fn count_missing_directories(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<u64, StorageFault> {
    if !bucket.is_file_system() {
        return Ok(0);
    }
    let rest = above(tables, bucket, key)?.rest;
    Ok(std::iter::successors(split_directory(rest), |(_, inside)| split_directory(inside)).count()
        as u64)
}

/// Returns whether this key is valid in a file system bucket.
fn is_path(key: &str) -> bool {
    let path = key.strip_suffix('/').unwrap_or(key);
    path.split('/').all(|name| !matches!(name, "" | "." | ".."))
}

/// Checks whether an object of this size can be stored under the key. Parent directories need not
/// exist, because [`place`] creates them.
pub fn check(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    size: u64,
) -> ApplyResult<(), PathConflict> {
    if !bucket.is_file_system() {
        return Ok(());
    }
    if !is_path(key.as_str()) {
        return Err(ApplyError::Rejected(PathConflict::InvalidPath));
    }
    if is_directory(bucket, key) && size > 0 {
        return Err(ApplyError::Rejected(PathConflict::IsDirectory));
    }
    let Above { directory, rest } = above(tables, bucket, key)?;
    let (obstacle, conflict) = match (split_directory(rest), rest.strip_suffix('/')) {
        (Some((missing, _)), _) => {
            (missing.trim_end_matches('/').to_owned(), PathConflict::BelowFile)
        }
        (None, Some(name)) => (name.to_owned(), PathConflict::IsFile),
        (None, None) => (format!("{rest}/"), PathConflict::IsDirectory),
    };
    let is_there = tables.get(KEYS, &entry_key(bucket, directory, obstacle.as_bytes()))?.is_some();
    if is_there { Err(ApplyError::Rejected(conflict)) } else { Ok(()) }
}

/// Checks that the key's parent is the directory with this id. A directory that was deleted and
/// created again has another id.
pub(crate) fn check_parent(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    parent: ObjectId,
) -> ApplyResult<(), PathConflict> {
    let Above { directory, rest } = above(tables, bucket, key)?;
    let is_parent = directory == parent && split_directory(rest).is_none();
    if is_parent { Ok(()) } else { Err(ApplyError::Rejected(PathConflict::ParentMissing)) }
}

/// Checks whether an object can be renamed to `key`. A directory moves with everything in it, so
/// its new key must be unused and the new parent directory must exist.
pub(crate) fn check_rename(
    tables: &dyn ReadTables,
    bucket: BucketId,
    (source, row): (&ObjectKey, &KeyRow),
    key: &ObjectKey,
) -> ApplyResult<(), PathConflict> {
    if is_directory(bucket, source) != is_directory(bucket, key) {
        return Err(ApplyError::Rejected(PathConflict::IsDirectory));
    }
    if !is_directory(bucket, source) {
        return check(tables, bucket, key, row.head.size);
    }
    if key.as_str().starts_with(source.as_str()) {
        return Err(ApplyError::Rejected(PathConflict::IntoItself));
    }
    check(tables, bucket, key, 0)?;
    let Some(at) = row_key(tables, bucket, key)? else {
        return Err(ApplyError::Rejected(PathConflict::ParentMissing));
    };
    if tables.get(KEYS, &at)?.is_some() {
        return Err(ApplyError::Rejected(PathConflict::IsDirectory));
    }
    let longest = key.as_bytes().len() + longest_below(row);
    if longest > ObjectKey::MAX_BYTES {
        return Err(ApplyError::Rejected(PathConflict::TooLong));
    }
    Ok(())
}

fn longest_below(row: &KeyRow) -> usize {
    row.body.longest_below.map_or(0, usize::from)
}

/// Prepares a new row that replaces an existing one. A directory keeps its id, because its contents
/// refer to it.
pub(crate) fn keep_contents(
    bucket: BucketId,
    key: &ObjectKey,
    current: Option<&KeyRow>,
    row: &mut KeyRow,
) {
    if let Some(current) = current.filter(|_| is_directory(bucket, key)) {
        row.head.object = current.head.object;
        row.body.longest_below = current.body.longest_below;
    }
}

/// Returns the row key for a new object, and creates its missing parent directories. The command
/// must have called [`check`] or [`check_rename`] before its first change.
pub(crate) fn place(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    row: &KeyRow,
) -> Result<Vec<u8>, StorageFault> {
    if !bucket.id.is_file_system() {
        return Ok(key_key(bucket.id, key));
    }
    let path = key.as_str();
    // Length of this key or, for a directory, of the longest key in it.
    let longest = path.len() + longest_below(row);
    let (mut directory, mut rest, mut ordinal) = (ROOT, path, 0);
    while let Some((name, inside)) = split_directory(rest) {
        rest = inside;
        let above = path.len() - inside.len();
        let at = entry_key(bucket.id, directory, name.as_bytes());
        let mut parent: KeyRow = match rows::get(tables, KEYS, &at)? {
            Some(parent) => parent,
            None => {
                ordinal += 1;
                new_directory(tables, bucket, &path[..above], row, ordinal)?
            }
        };
        directory = parent.head.object;
        // A new directory has no `longest_below`, so its row is always written here.
        if longest_below(&parent) < longest - above {
            parent.body.longest_below = u16::try_from(longest - above).ok();
            rows::put(tables, KEYS, &at, &parent);
        }
    }
    Ok(entry_key(bucket.id, directory, rest.as_bytes()))
}

/// Builds the row for an implicitly created parent directory.
///
/// Takes the directory's id from the range that [`ReserveIds`] would return for this log entry.
/// That range is free, because the entry is a write and not a reservation.
fn new_directory(
    tables: &dyn ReadTables,
    bucket: &BucketRow,
    path: &str,
    child: &KeyRow,
    ordinal: u64,
) -> Result<KeyRow, StorageFault> {
    let key = ObjectKey::parse(path).map_err(|error| malformed(KEYS, &error.to_string()))?;
    let KeyHead { sequence, modified, owner, .. } = &child.head;
    let native_acl = native_acl::inherited(tables, bucket, &key, owner)?;
    // The key length limit keeps the number of directories below this bound. A higher ordinal would
    // produce an id that belongs to the next log entry, and two directories with the same id would
    // share their contents.
    assert!(ordinal < ReserveIds::COUNT, "a key has {ordinal} missing directories");
    let head = KeyHead {
        object: ObjectId(ReserveIds::first(sequence.log()).0 + ordinal),
        sequence: *sequence,
        version: VersionId::NULL,
        size: 0,
        etag: ETag::EMPTY,
        modified: *modified,
        owner: owner.clone(),
        storage_class: None,
        checksum: None,
        noncurrent: None,
        lock: None,
    };
    let body = KeyBody {
        attributes: ObjectAttributes::default(),
        pieces: Vec::new(),
        parts: Vec::new(),
        encryption: None,
        acl: None,
        replication: None,
        native_acl,
        longest_below: None,
    };
    Ok(KeyRow { head, body })
}

/// Updates the row of an existing object.
pub(crate) fn rewrite(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    row: &KeyRow,
) -> Result<(), StorageFault> {
    let at = row_key(tables, bucket, key)?
        .ok_or_else(|| malformed(KEYS, "an existing object has no parent directory"))?;
    // The command has already read this row. If it were missing, the write would create an object
    // that does not count towards the quota and may refer to freed blocks.
    assert!(tables.get(KEYS, &at)?.is_some(), "{} does not exist", row.head.object);
    rows::put(tables, KEYS, &at, row);
    Ok(())
}

/// Removes the row of an object that is being renamed. A directory's contents are left in place.
pub(crate) fn take(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> Result<(), StorageFault> {
    if let Some(at) = row_key(tables, bucket, key)? {
        tables.delete(KEYS, &at);
    }
    Ok(())
}

/// Removes an object's row. If the object is a directory, its contents become unreachable, and
/// [`PurgeDirectories`](crate::PurgeDirectories) removes them later in batches.
pub(crate) fn remove(
    tables: &mut dyn WriteTables,
    bucket: BucketId,
    key: &ObjectKey,
    row: &KeyRow,
) -> Result<(), StorageFault> {
    take(tables, bucket, key)?;
    if is_directory(bucket, key) && is_filled(tables, bucket, row.head.object)? {
        // The root has no row, so it cannot be deleted.
        if row.head.object == ROOT {
            return Err(malformed(KEYS, &format!("{key} has the id of the root directory")));
        }
        tables.put(DELETED_DIRECTORIES, &contents_of(bucket, row.head.object), Vec::new());
    }
    Ok(())
}

/// Returns whether the object is a non-empty directory.
pub(crate) fn has_contents(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
    head: &KeyHead,
) -> Result<bool, StorageFault> {
    Ok(is_directory(bucket, key) && is_filled(tables, bucket, head.object)?)
}

/// Returns whether a directory has files or subdirectories.
pub(crate) fn is_filled(
    tables: &dyn ReadTables,
    bucket: BucketId,
    directory: ObjectId,
) -> Result<bool, StorageFault> {
    Ok(!is_empty_under(tables, KEYS, &contents_of(bucket, directory))?)
}

/// Returns whether the bucket has current objects. Contents of deleted directories do not count.
pub(crate) fn has_objects(tables: &dyn ReadTables, bucket: BucketId) -> Result<bool, StorageFault> {
    if bucket.is_file_system() {
        is_filled(tables, bucket, ROOT)
    } else {
        Ok(!is_empty_under(tables, KEYS, &bucket_key(bucket))?)
    }
}
