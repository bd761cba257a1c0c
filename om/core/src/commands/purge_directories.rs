//! Removes the contents of deleted directories.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, Visit, WriteTables};
use types::{BucketId, LogIndex, Timestamp};

use super::{ApplyResult, Never};
use crate::blocks::FreedBlocks;
use crate::paths::contents_of;
use crate::rows::{KeyRow, be64, keys_under};
use crate::tables::{DELETED_DIRECTORIES, KEYS};

/// Removes up to `limit` rows below deleted directories, and frees the files' blocks. Each
/// subdirectory is in turn marked as deleted. Returns the number of removed rows, which is 0 if no
/// deleted directory is left.
///
/// This also works if the bucket itself has been deleted. Clients can no longer reach these rows,
/// so no events are emitted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PurgeDirectories {
    #[n(0)]
    pub limit: u32,
    #[n(1)]
    pub now: Timestamp,
}

impl PurgeDirectories {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<u32, Never> {
        let mut freed = FreedBlocks::default();
        let mut removed = 0;
        let mut work = usize::try_from(self.limit).unwrap_or(usize::MAX);
        // Subdirectories found in this step are purged in the next one.
        let (directories, _) = keys_under(tables, DELETED_DIRECTORIES, b"", work)?;
        for inside in directories {
            if work == 0 {
                break;
            }
            let bucket = BucketId(be64(DELETED_DIRECTORIES, &inside, 0)?);
            let contents = read_contents(tables, &inside, &mut work)?;
            for (key, row) in contents.rows {
                if key.ends_with(b"/") {
                    let below = contents_of(bucket, row.head.object);
                    tables.put(DELETED_DIRECTORIES, &below, Vec::new());
                }
                freed.drop_pieces(tables, row.body.pieces)?;
                tables.delete(KEYS, &key);
                removed += 1;
            }
            if !contents.more {
                tables.delete(DELETED_DIRECTORIES, &inside);
                removed += 1;
            }
        }
        freed.write(tables, log, self.now)?;
        Ok(removed)
    }
}

/// The first batch of entries in a directory.
#[derive(Default)]
struct Contents {
    rows: Vec<(Vec<u8>, KeyRow)>,
    more: bool,
}

/// Reads rows of a directory until the work budget is used up. Each row costs one unit, and so does
/// each piece of a file, because an object can have thousands of pieces. Reaching the end of a
/// directory also costs one unit, which bounds the number of empty directories per step.
fn read_contents(
    tables: &dyn ReadTables,
    inside: &[u8],
    work: &mut usize,
) -> Result<Contents, StorageFault> {
    let mut contents = Contents::default();
    tables.scan(KEYS, inside, &mut |key, value| {
        if !key.starts_with(inside) {
            return Ok(Visit::Stop);
        }
        if *work == 0 {
            contents.more = true;
            return Ok(Visit::Stop);
        }
        let row: KeyRow = tables::decode(value, KEYS.name)?;
        *work = work.saturating_sub(1 + row.body.pieces.len());
        contents.rows.push((key.to_vec(), row));
        Ok(Visit::Next)
    })?;
    *work = work.saturating_sub(1);
    Ok(contents)
}
