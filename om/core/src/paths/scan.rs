//! Scans a bucket's objects in key order.

use tables::{ReadTables, StorageFault, Visit};
use types::{BucketId, ObjectId};

use super::{ROOT, contents_of, directory_id};
use crate::rows::{KeyRow, bucket_key, key_prefix, malformed};
use crate::tables::KEYS;

/// Callback invoked with each object's key and encoded row. [`Visit::SeekTo`] takes the object key
/// at which to resume.
pub(crate) type Visitor<'a> = dyn FnMut(&str, &[u8]) -> Result<Visit, StorageFault> + 'a;

/// Visits a bucket's current objects in key order, starting at `from`. Returns the number of table
/// seeks.
///
/// In a flat bucket, this is a single scan of the rows. In a file system bucket, each directory
/// that is read needs two more seeks, and each skipped prefix needs one.
pub(crate) fn scan(
    tables: &dyn ReadTables,
    bucket: BucketId,
    from: &[u8],
    visit: &mut Visitor<'_>,
) -> Result<u64, StorageFault> {
    if bucket.is_file_system() {
        let mut walk = TreeWalk {
            tables,
            bucket,
            path: String::new(),
            open: vec![OpenDirectory { id: ROOT, start: 0 }],
            seeks: 0,
        };
        return walk.run(from, visit);
    }
    let inside = bucket_key(bucket);
    let mut seeks = 1;
    tables.scan(KEYS, &key_prefix(bucket, from), &mut |row_key, value| {
        let Some(key) = row_key.strip_prefix(&inside) else { return Ok(Visit::Stop) };
        Ok(match visit(text(key)?, value)? {
            Visit::SeekTo(target) => {
                seeks += 1;
                Visit::SeekTo(key_prefix(bucket, &target))
            }
            visit @ (Visit::Next | Visit::Stop) => visit,
        })
    })?;
    Ok(seeks)
}

fn text(key: &[u8]) -> Result<&str, StorageFault> {
    std::str::from_utf8(key).map_err(|_| malformed(KEYS, "a key is not UTF-8"))
}

/// A directory whose contents are being read.
struct OpenDirectory {
    id: ObjectId,
    /// Length of the directory's path.
    start: usize,
}

/// A depth-first traversal of a file system bucket. A directory comes before its contents, which
/// matches key order.
struct TreeWalk<'t> {
    tables: &'t dyn ReadTables,
    bucket: BucketId,
    /// Key of the current object. It begins with the paths of all open directories.
    path: String,
    /// Stack of open directories, starting with the root.
    open: Vec<OpenDirectory>,
    seeks: u64,
}

/// Reason a directory scan ended.
enum Leave {
    /// The directory has no more rows.
    Up,
    /// The current object is a directory. Its contents come next.
    Into(ObjectId),
    To(Vec<u8>),
    End,
}

impl TreeWalk<'_> {
    fn run(&mut self, from: &[u8], visit: &mut Visitor<'_>) -> Result<u64, StorageFault> {
        let mut name = self.seek(from)?;
        while let Some(directory) = self.open.last() {
            let (id, start) = (directory.id, directory.start);
            name = match self.read(id, start, &name, visit)? {
                Leave::End => break,
                Leave::To(target) => self.seek(&target)?,
                Leave::Into(id) => {
                    self.open.push(OpenDirectory { id, start: self.path.len() });
                    Vec::new()
                }
                Leave::Up => {
                    self.open.pop();
                    let parent = self.open.last().map_or(0, |parent| parent.start);
                    // Continue after the directory's own row. Names cannot contain NUL, so no other
                    // row is skipped.
                    [&self.path.as_bytes()[parent..start], b"\0"].concat()
                }
            };
        }
        Ok(self.seeks)
    }

    /// Reads the rows of one directory starting at `name`.
    fn read(
        &mut self,
        directory: ObjectId,
        start: usize,
        name: &[u8],
        visit: &mut Visitor<'_>,
    ) -> Result<Leave, StorageFault> {
        let Self { tables, bucket, path, seeks, .. } = self;
        let inside = contents_of(*bucket, directory);
        let mut leave = Leave::Up;
        *seeks += 1;
        tables.scan(KEYS, &[&inside[..], name].concat(), &mut |row_key, value| {
            let Some(name) = row_key.strip_prefix(&inside[..]) else { return Ok(Visit::Stop) };
            path.truncate(start);
            path.push_str(text(name)?);
            leave = match visit(path, value)? {
                Visit::Next if name.ends_with(b"/") => Leave::Into(KeyRow::decode_object(value)?),
                Visit::Next => return Ok(Visit::Next),
                Visit::Stop => Leave::End,
                Visit::SeekTo(target) => match name_within(&path.as_bytes()[..start], &target) {
                    Some(name) => {
                        *seeks += 1;
                        return Ok(Visit::SeekTo([&inside[..], name].concat()));
                    }
                    None => Leave::To(target),
                },
            };
            Ok(Visit::Stop)
        })?;
        Ok(leave)
    }

    /// Opens the existing ancestor directories of a key, and closes all other directories. Returns
    /// the position of the key in the deepest open directory.
    fn seek(&mut self, key: &[u8]) -> Result<Vec<u8>, StorageFault> {
        let is_above = |path: &str, directory: &OpenDirectory| {
            key.starts_with(&path.as_bytes()[..directory.start])
        };
        while self.open.len() > 1
            && self.open.last().is_some_and(|directory| !is_above(&self.path, directory))
        {
            self.open.pop();
        }
        loop {
            let (id, start) =
                self.open.last().map_or((ROOT, 0), |directory| (directory.id, directory.start));
            self.path.truncate(start);
            let rest = &key[start..];
            let slash = rest.iter().position(|byte| *byte == b'/').map(|slash| slash + 1);
            let Some(end) = slash.filter(|end| *end < rest.len()) else { return Ok(rest.to_vec()) };
            self.seeks += 1;
            let Some(id) = directory_id(self.tables, self.bucket, id, &rest[..end])? else {
                // No key begins with the name of the missing directory, so the scan continues with
                // the next row.
                return Ok(rest.to_vec());
            };
            self.path.push_str(text(&rest[..end])?);
            self.open.push(OpenDirectory { id, start: self.path.len() });
        }
    }
}

/// Returns the entry name for a scan position, or `None` unless the position is directly inside
/// `directory`.
fn name_within<'k>(directory: &[u8], position: &'k [u8]) -> Option<&'k [u8]> {
    let name = position.strip_prefix(directory)?;
    let slash = name.iter().position(|byte| *byte == b'/');
    slash.is_none_or(|slash| slash + 1 == name.len()).then_some(name)
}
