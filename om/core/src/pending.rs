//! Queries used by background services. Each query reads a bounded number of rows.

use tables::{ReadTables, StorageFault, Visit};
use types::{BlockId, BucketId, ObjectId, Timestamp};

use crate::rows::{self, ReclaimKey, ReclaimRow, SessionRow, be64};
use crate::tables::{
    COMPLETED_BY_TIME, DELETED, DELETED_BUCKETS, DELETED_DIRECTORIES, OPEN_KEYS, SESSIONS_BY_EXPIRY,
};

/// Freed blocks whose grace period has ended.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reclaim {
    pub rows: Vec<ReclaimKey>,
    pub blocks: Vec<BlockId>,
    pub more: bool,
}

/// Returns the oldest rows of blocks that were freed before the given time. Stops as soon as the
/// result contains at least `blocks` blocks.
pub fn reclaim(
    tables: &dyn ReadTables,
    freed_before: Timestamp,
    blocks: usize,
) -> Result<Reclaim, StorageFault> {
    let mut found = Reclaim::default();
    tables.scan(DELETED, b"", &mut |key, value| {
        let key = ReclaimKey::decode(key)?;
        if key.freed >= freed_before {
            return Ok(Visit::Stop);
        }
        if found.blocks.len() >= blocks {
            found.more = true;
            return Ok(Visit::Stop);
        }
        let row: ReclaimRow = tables::decode(value, DELETED.name)?;
        found.rows.push(key);
        found.blocks.extend(row.blocks);
        Ok(Visit::Next)
    })?;
    Ok(found)
}

/// Result of one step of the scan for stale write sessions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OldSessions {
    pub objects: Vec<ObjectId>,
    /// Cursor for the next step. `None` at the end of the table.
    pub next: Option<ObjectId>,
}

/// Reads up to `rows` rows, starting at `from`, and returns the sessions that were opened before
/// the given time.
pub fn old_sessions(
    tables: &dyn ReadTables,
    from: ObjectId,
    opened_before: Timestamp,
    rows: usize,
) -> Result<OldSessions, StorageFault> {
    let mut found = OldSessions::default();
    let mut seen = 0;
    tables.scan(OPEN_KEYS, &rows::session_key(from), &mut |key, value| {
        let object = ObjectId(be64(OPEN_KEYS, key, 0)?);
        if seen == rows {
            found.next = Some(object);
            return Ok(Visit::Stop);
        }
        seen += 1;
        let row: SessionRow = tables::decode(value, OPEN_KEYS.name)?;
        if row.opened < opened_before {
            found.objects.push(object);
        }
        Ok(Visit::Next)
    })?;
    Ok(found)
}

/// Returns a deleted bucket whose uploads have not been freed yet.
pub fn ending_bucket(tables: &dyn ReadTables) -> Result<Option<BucketId>, StorageFault> {
    let (keys, _) = rows::keys_under(tables, DELETED_BUCKETS, b"", 1)?;
    keys.first().map(|key| be64(DELETED_BUCKETS, key, 0).map(BucketId)).transpose()
}

/// Returns whether there are deleted directories whose contents have not been freed yet.
pub fn has_deleted_directories(tables: &dyn ReadTables) -> Result<bool, StorageFault> {
    Ok(!rows::is_empty_under(tables, DELETED_DIRECTORIES, b"")?)
}

/// Returns the earliest expiration time of any temporary credential.
pub fn first_credential_to_end(tables: &dyn ReadTables) -> Result<Option<Timestamp>, StorageFault> {
    let (keys, _) = rows::keys_under(tables, SESSIONS_BY_EXPIRY, b"", 1)?;
    keys.first().map(|key| rows::be64(SESSIONS_BY_EXPIRY, key, 0).map(Timestamp)).transpose()
}

/// Returns the time of the oldest completed upload whose result is still stored.
pub fn oldest_completion(tables: &dyn ReadTables) -> Result<Option<Timestamp>, StorageFault> {
    let (keys, _) = rows::keys_under(tables, COMPLETED_BY_TIME, b"", 1)?;
    keys.first().map(|key| be64(COMPLETED_BY_TIME, key, 0).map(Timestamp)).transpose()
}

/// Counts the rows of a table, up to `max`.
pub fn count(
    tables: &dyn ReadTables,
    table: tables::Table,
    max: usize,
) -> Result<u64, StorageFault> {
    let mut rows = 0;
    tables.scan(table, b"", &mut |_, _| {
        rows += 1;
        Ok(if rows == max { Visit::Stop } else { Visit::Next })
    })?;
    Ok(rows as u64)
}
