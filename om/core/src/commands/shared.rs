//! Steps that several commands share: ending a session, linking a version and reading a copy
//! source.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use om_types::{CommittedBlock, ReadConditions};
use tables::{StorageFault, WriteTables};
use types::{BlockId, BucketId, ETag, LogIndex, ObjectKey, Retention, Timestamp, VersionId};

use crate::apply_result::{ApplyResult, Rejection, outcome};
use crate::authorized_snapshot::AuthorizedSnapshot;
use crate::blocks::FreedBlocks;
use crate::rows::{
    self, BucketRow, KeyHead, KeyRow, LOCK_CLOCK, ObjectChecksum, Piece, Session, SessionRow,
    session_key,
};
use crate::tables::{META, OPEN_KEYS};
use crate::versions;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyCommitted {
    #[n(0)]
    pub etag: ETag,
    #[n(1)]
    pub modified: Timestamp,
    /// Id of the written version, which is `null` if versioning is suspended. `None` if versioning
    /// was never enabled.
    #[n(2)]
    pub version: Option<VersionId>,
    #[n(3)]
    pub size: u64,
    #[n(4)]
    pub checksum: Option<ObjectChecksum>,
}

impl KeyCommitted {
    /// Describes the version that has just become the current version of its key.
    pub(super) fn new(head: KeyHead, bucket: &BucketRow) -> Self {
        let version = head.shown_version(bucket.versioning);
        Self {
            etag: head.etag,
            modified: head.modified,
            version,
            size: head.size,
            checksum: head.checksum,
        }
    }
}

/// The source version for a copy.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopySource {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub key: ObjectKey,
    #[n(2)]
    pub version: Option<VersionId>,
    #[n(3)]
    pub conditions: ReadConditions,
    #[n(4)]
    pub authorized: Option<Box<AuthorizedSnapshot>>,
}

/// The session being ended, and the log entry that ends it.
pub(super) struct SessionEnd {
    session: Session,
    /// Blocks that the command links unless it is rejected.
    used: Vec<BlockId>,
    log: LogIndex,
    now: Timestamp,
}

impl SessionEnd {
    pub(super) fn new(
        session: Session,
        blocks: &[CommittedBlock],
        log: LogIndex,
        now: Timestamp,
    ) -> Self {
        let used = blocks.iter().filter(|named| named.length > 0).map(|named| named.block);
        Self { session, used: used.collect(), log, now }
    }
}

/// Ends a session. `link` adds its blocks to an object.
///
/// The session ends even if the command is rejected. The gateway does not retry a rejected command,
/// so the blocks are freed immediately. `missing` is the rejection for a session that does not
/// exist.
pub(super) fn end_session<T, R: Rejection>(
    tables: &mut dyn WriteTables,
    end: SessionEnd,
    missing: R,
    link: impl FnOnce(&mut dyn WriteTables, &SessionRow, &mut FreedBlocks) -> ApplyResult<T, R>,
) -> ApplyResult<T, R> {
    let session = take_session(tables, &end.session)?.ok_or(missing)?;
    let mut freed = FreedBlocks::default();
    let linked = outcome(link(tables, &session, &mut freed))?;
    if linked.is_err() {
        // `link` must not free any blocks before it rejects the command. They could belong to an
        // object that still exists, or be freed a second time below.
        assert!(freed.is_empty(), "a rejected command has freed blocks");
        freed.free_allocated(session.blocks);
    } else {
        freed.assert_accounted_for(session.blocks, end.used);
    }
    freed.write(tables, end.log, end.now)?;
    Ok(linked?)
}

/// Removes a session row. The caller must link or free its blocks.
pub(super) fn take_session(
    tables: &mut dyn WriteTables,
    session: &Session,
) -> Result<Option<SessionRow>, StorageFault> {
    let key = session_key(session.object);
    let Some(row) = rows::get::<SessionRow>(tables, OPEN_KEYS, &key)? else {
        return Ok(None);
    };
    if row.bucket != session.bucket {
        return Ok(None);
    }
    tables.delete(OPEN_KEYS, &key);
    Ok(Some(row))
}

/// A session's blocks, partitioned by whether the commit uses them.
pub(super) struct Sorted {
    pub(super) pieces: Vec<Piece>,
    pub(super) unused: Vec<BlockId>,
    /// Total size of the pieces in bytes.
    pub(super) stored: u64,
}

/// Partitions a session's blocks into used and unused. Returns `None` if the commit lists a block
/// twice or lists one that does not belong to the session.
pub(super) fn sort_blocks(session: &SessionRow, named: &[CommittedBlock]) -> Option<Sorted> {
    let mut left: BTreeSet<BlockId> = session.blocks.iter().copied().collect();
    let mut pieces = Vec::with_capacity(named.len());
    let mut stored: u64 = 0;
    for CommittedBlock { block, length } in named.iter().copied().filter(|named| named.length > 0) {
        if !left.remove(&block) {
            return None;
        }
        stored = stored.checked_add(length)?;
        pieces.push(Piece { block, offset: 0, length });
    }
    Some(Sorted { pieces, unused: left.into_iter().collect(), stored })
}

/// Makes `row` the current version of its key. `current` is the previous one, if there is one.
pub(super) fn link(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    current: Option<KeyRow>,
    mut row: KeyRow,
    freed: &mut FreedBlocks,
) -> Result<KeyCommitted, StorageFault> {
    if let Some(default) = bucket.object_lock.and_then(|lock| lock.default) {
        let lock = row.head.lock.get_or_insert_default();
        if lock.retention.is_none() {
            let until = default.period.after(lock_clock(tables, row.head.modified)?);
            lock.retention = Some(Retention { mode: default.mode, until });
        }
    }
    versions::push(tables, bucket, key, current, &mut row, freed)?;
    Ok(KeyCommitted::new(row.head, bucket))
}

/// Returns the start time of a default retention: `now`, or [`LOCK_CLOCK`] if that is later. A
/// leader whose clock is slow therefore cannot shorten locks.
fn lock_clock(tables: &mut dyn WriteTables, now: Timestamp) -> Result<Timestamp, StorageFault> {
    let floor: Option<Timestamp> = rows::get(tables, META, LOCK_CLOCK)?;
    if floor.is_none_or(|floor| floor < now) {
        rows::put(tables, META, LOCK_CLOCK, &now);
    }
    Ok(floor.map_or(now, |floor| floor.max(now)))
}
