//! Directory invariants for file system buckets.

use std::collections::{BTreeMap, BTreeSet};

use ::tables::{ReadTables, StorageFault};
use types::{BucketId, ObjectId, ObjectKey};

use super::{each, each_row};
use crate::paths::contents_of;
use crate::rows::{BucketLayout, BucketRow, KeyRow, be64};
use crate::tables::{BUCKETS, DELETED_DIRECTORIES, KEYS, NULL_VERSIONS, VERSIONS};

/// A file or directory, as stored in its row.
struct Entry {
    parent: u64,
    name: String,
    longest_below: usize,
}

/// Checks a file or directory row, but not its ancestors. Ignores rows in flat buckets.
pub(super) fn check_entry(
    tables: &dyn ReadTables,
    key: &[u8],
    row: &KeyRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let bucket = BucketId(be64(KEYS, key, 0)?);
    if !bucket.is_file_system() {
        return Ok(());
    }
    let name = String::from_utf8_lossy(key.get(16..).unwrap_or_default());
    let bare = name.strip_suffix('/').unwrap_or(&name);
    if matches!(bare, "" | "." | "..") || bare.contains('/') {
        found.push(format!("{name:?} is not a valid file or directory name"));
    }
    if !name.ends_with('/') {
        if tables.get(KEYS, &[key, b"/"].concat())?.is_some() {
            found.push(format!("{name} is both a file and a directory"));
        }
        return Ok(());
    }
    if row.head.size > 0 || row.head.object == ObjectId(0) {
        found.push(format!("the directory {name} has a nonzero size or no id"));
    }
    if tables.get(DELETED_DIRECTORIES, &contents_of(bucket, row.head.object))?.is_some() {
        found.push(format!("the directory {name} is both live and marked as deleted"));
    }
    Ok(())
}

/// Checks that every row of a file system bucket belongs to an existing or deleted directory, that
/// no id is used twice, and that no key is too long.
pub(super) fn violations(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    each_row(tables, BUCKETS, |_, row: BucketRow| {
        if (row.layout == BucketLayout::FileSystem) != row.id.is_file_system() {
            found.push(format!("the id of {} does not match its layout", row.id));
        }
        Ok(())
    })?;
    for table in [VERSIONS, NULL_VERSIONS] {
        each(tables, table, |key, _| {
            if BucketId(be64(table, key, 0)?).is_file_system() {
                found.push(format!("the table {} has rows for a file system bucket", table.name));
            }
            Ok(())
        })?;
    }
    let mut deleted = BTreeSet::new();
    each(tables, DELETED_DIRECTORIES, |key, _| {
        deleted.insert((be64(DELETED_DIRECTORIES, key, 0)?, be64(DELETED_DIRECTORIES, key, 8)?));
        Ok(())
    })?;
    let (mut directories, mut entries) = (BTreeMap::new(), Vec::new());
    each_row(tables, KEYS, |key, row: KeyRow| {
        let bucket = be64(KEYS, key, 0)?;
        if !BucketId(bucket).is_file_system() {
            return Ok(());
        }
        let name = String::from_utf8_lossy(key.get(16..).unwrap_or_default()).into_owned();
        let entry = Entry {
            parent: be64(KEYS, key, 8)?,
            name: name.clone(),
            longest_below: row.body.longest_below.map_or(0, usize::from),
        };
        if name.ends_with('/') && directories.insert((bucket, row.head.object.0), entry).is_some() {
            found.push(format!("the directory {name} has a duplicate id"));
        }
        entries.push((bucket, be64(KEYS, key, 8)?, name));
        Ok(())
    })?;
    for (bucket, parent, name) in &entries {
        check_path(&directories, &deleted, (*bucket, *parent), name, found);
    }
    Ok(())
}

/// Checks the ancestor directories of an entry, from its parent up to the root or a deleted
/// directory.
fn check_path(
    directories: &BTreeMap<(u64, u64), Entry>,
    deleted: &BTreeSet<(u64, u64)>,
    (bucket, parent): (u64, u64),
    name: &str,
    found: &mut Vec<String>,
) {
    let (mut above, mut length) = (parent, name.len());
    while above != 0 && !deleted.contains(&(bucket, above)) {
        let Some(directory) = directories.get(&(bucket, above)) else {
            found.push(format!("{name} is in the directory {above}, which does not exist"));
            return;
        };
        if directory.longest_below < length {
            found.push(format!("directory {} has a stale longest-path length", directory.name));
        }
        length += directory.name.len();
        if length > ObjectKey::MAX_BYTES {
            found.push(format!("{name} has a key that is too long"));
            return;
        }
        above = directory.parent;
    }
}
