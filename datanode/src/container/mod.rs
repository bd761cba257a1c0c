//! Container: many blocks in one file.
//!
//! A block's row is looked up first among the unflushed rows in memory, and then in the index. Code
//! that changes a row holds the container's `RowsLock` from the lookup of the old row to the write
//! of the new one.
//!
//! Crash safety relies on ordering. Data is written before a row refers to it, and synced before
//! this row is committed to the index. The space of a deleted block is released only when no row in
//! the index refers to it.

mod commit;
mod copy;
mod error;
mod lost;
mod sync;
mod unreadable;
mod write;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use datanode_core::expected::ExpectedBlocks;
use datanode_core::record::{
    Body, ContainerState, DeleteBody, Draft, FIRST_RECORD_AT, FileBody, MissingBody, ProgressBody,
    RECORD_ALIGN, Salt, align_record,
};
use datanode_core::replay::Replay;
use datanode_core::rows::{BlockRow, BlockState, ContainerRow, Extent};
use datanode_core::space::Span;
use parking_lot::{Mutex, MutexGuard};
use tables::StorageFault;
use types::{ClusterId, ContainerId, PipelineId, Replica};

use crate::disk::scan::{Trust, scan};
use crate::disk::{DataFile, Disk, DiskError, DiskIo, Need, Slot};
pub(crate) use commit::{Flushed, flush};
pub(crate) use copy::{CopyFile, CopyOrigin};
use error::RowOrDiskError;
use sync::Syncer;
pub(crate) use write::{Accepted, Incoming};

/// Format version of the container files. Incremented when earlier releases can no longer read new
/// files.
const FORMAT: u32 = 1;

#[derive(Debug)]
pub(crate) struct Container {
    pub(crate) id: ContainerId,
    pub(crate) disk: Arc<Disk>,
    salt: Salt,
    file: Arc<Slot>,
    syncer: Arc<Syncer>,
    rows_lock: Mutex<()>,
    live: Mutex<Live>,
}

type Rows = BTreeMap<u64, Option<Arc<BlockRow>>>;

/// A page of rows in order, and the first block number of the next page, if any.
pub(crate) type Page = (Vec<(u64, Arc<BlockRow>)>, Option<u64>);

/// A container's in-memory state, including changes not yet flushed to the index.
#[derive(Debug)]
struct Live {
    row: ContainerRow,
    /// Position of the next record. `None` until it is first needed.
    tail: Option<u64>,
    /// Rows that have changed since the last flush; `None` for a removed row.
    dirty: Rows,
    /// Rows currently being flushed.
    flushing: Rows,
    /// Spans that have been freed since the last flush.
    dead: Vec<Span>,
    /// Start offsets of unfinished blocks. `indexed_to` must not advance past any of them.
    unfinished: HashMap<u64, u64>,
    next_incoming: u64,
    is_dirty: bool,
    drops_tombstones: bool,
    is_gone: bool,
    /// Blocks that hit a read error, with their failed retry counts.
    suspects: HashMap<u64, u32>,
    /// Blocks that are missing or damaged in this replica, and that the other replicas cannot
    /// provide either.
    lost: BTreeSet<u64>,
    /// Peer replicas and timestamp of the most recent comparison.
    compared: Option<(Vec<Replica>, Instant)>,
}

/// Rows read per page.
const ROWS_AT_A_TIME: usize = 1000;

/// Maximum number of suspect (unreadable) blocks tracked per container. Any others will be found
/// again later.
const MAX_SUSPECTS: usize = 1000;

/// Lock that must be held to modify a container's rows.
#[derive(Debug)]
pub(crate) struct RowsLock<'a> {
    container: &'a Container,
    _guard: MutexGuard<'a, ()>,
}

impl Container {
    fn new(disk: Arc<Disk>, id: ContainerId, row: ContainerRow) -> Self {
        let live = Live {
            tail: None,
            dirty: Rows::new(),
            flushing: Rows::new(),
            dead: Vec::new(),
            unfinished: HashMap::new(),
            next_incoming: 0,
            is_dirty: false,
            drops_tombstones: false,
            is_gone: false,
            suspects: HashMap::new(),
            lost: BTreeSet::new(),
            compared: None,
            row,
        };
        let salt = Salt(live.row.salt);
        Self {
            id,
            disk,
            salt,
            file: Arc::default(),
            syncer: Arc::default(),
            rows_lock: Mutex::default(),
            live: Mutex::new(live),
        }
    }

    /// Opens a container that has a row in the index. `length` is the length of its file.
    pub(crate) fn known(
        disk: Arc<Disk>,
        id: ContainerId,
        row: ContainerRow,
        length: u64,
    ) -> Result<Arc<Self>, DiskError> {
        let (indexed_to, holes) = (row.indexed_to, row.pending_holes.clone());
        let free = disk.index.with_retries(|| disk.index.free_spans(id, indexed_to));
        let free = free.map_err(|fault| disk.fault(fault))?;
        let free_to = free.last().map(|span| align_record(span.end));
        let container = Arc::new(Self::new(disk, id, row));
        if length > indexed_to {
            container.recover(indexed_to, free)?;
        }
        // A truncated file may end before its free spans. New records must not be written into
        // them, because they could be punched out.
        if free_to > Some(length) {
            let mut live = container.live.lock();
            live.tail = live.tail.max(free_to);
        }
        container.punch(holes)?;
        Ok(container)
    }

    /// Creates a container and its file. The file's directory entry is durable when this returns.
    pub(crate) fn create(
        disk: &Arc<Disk>,
        need: Need,
        cluster: ClusterId,
        id: ContainerId,
        pipeline: PipelineId,
        salt: [u8; 16],
    ) -> Result<Arc<Self>, DiskError> {
        let body = FileBody { format: FORMAT, cluster, container: id, pipeline, salt };
        let file = create_file(&disk.container_path(id), &disk.io, need, body)
            .map_err(|error| disk.fails("creating a container file", &error))?;
        disk.sync_containers_dir()?;
        let container =
            Arc::new(Self::new(Arc::clone(disk), id, ContainerRow::new(pipeline, Salt(salt))));
        let mut made = Some(file);
        let opened = disk.files.open(&container.file, || match made.take() {
            Some(file) => Ok(file),
            None => DataFile::open(&disk.container_path(id), &disk.io),
        });
        opened.map_err(|error| disk.fails("opening a container file", &error))?;
        {
            let mut live = container.live.lock();
            live.tail = Some(FIRST_RECORD_AT);
            container.mark_dirty(&mut live);
        }
        Ok(container)
    }

    /// Indexes the blocks stored in the file after `from`. The index already covers everything
    /// before that position. Blocks in the `free` spans are ignored, even if their holes have not
    /// been punched yet.
    fn recover(self: &Arc<Self>, from: u64, free: Vec<Span>) -> Result<(), DiskError> {
        let mut replay = Replay::default();
        replay.expect_free(free);
        let file = self.file()?;
        runtime::drop_cached_pages(&file)
            .map_err(|error| self.disk.fail(format!("syncing a container file: {error}")))?;
        let tail = scan(&file, self.salt, from, Trust::Nothing, &mut replay)
            .map_err(|error| self.disk.fails("scanning a container file", &error))?;
        let found = replay.tail();
        self.live.lock().tail = Some(tail.max(FIRST_RECORD_AT));
        let lock = self.lock_rows();
        let mut dead = Vec::new();
        for (local, span) in found.abandoned {
            let known = lock.lookup(local).map_err(|fault| self.disk.fault(fault))?;
            // If a row refers to this span, the block was complete and was damaged later. Otherwise
            // the span is free.
            if known.is_none_or(|row| row.extents.iter().all(|extent| extent.record != span.start))
            {
                dead.push(span);
            }
        }
        for (local, row) in found.written {
            let known = lock.lookup(local).map_err(|fault| self.disk.fault(fault))?;
            match known.as_deref() {
                None => lock.set(local, None, Some(row)),
                Some(known) if known.extents == row.extents => {}
                // The block was rewritten after the last flush, and the new data is what was
                // acknowledged.
                Some(old) if old.state == BlockState::Written => {
                    dead.extend(old.extents.iter().map(Extent::span));
                    lock.set(local, Some(old), Some(row));
                }
                // The data was missing or damaged, and was fetched after the last flush.
                Some(old) if old.needs_bytes() && old.has_content(row.length, &row.sums) => {
                    let stored = BlockRow { state: BlockState::Stored, index: old.index, ..row };
                    self.append(
                        Need::Upkeep,
                        &[(Draft::new(&stored.commit_record(local), 0), &[])],
                    )?;
                    dead.extend(old.extents.iter().map(Extent::span));
                    lock.set(local, Some(old), Some(stored));
                }
                Some(_) => dead.extend(row.extents.iter().map(Extent::span)),
            }
        }
        lock.free(dead);
        Ok(())
    }

    /// Returns the file, open for reading and writing.
    pub(crate) fn file(&self) -> Result<Arc<DataFile>, DiskError> {
        self.open_file().map_err(|error| self.not_opened(&error, self.is_gone()))
    }

    fn open_file(&self) -> io::Result<Arc<DataFile>> {
        if let Some(file) = self.file.get() {
            return Ok(file);
        }
        let open = || DataFile::open(&self.disk.container_path(self.id), &self.disk.io);
        // Retry once, because failing to open the file for a write takes the disk out of service.
        self.disk.files.open(&self.file, || open().or_else(|_| open()))
    }

    fn not_opened(&self, error: &io::Error, is_gone: bool) -> DiskError {
        match is_gone {
            // The container is being removed and its file was renamed. The disk is fine.
            true => DiskError::Failed(format!("{} is being removed", self.id)),
            false => self.disk.fails("opening a container file", error),
        }
    }

    /// Returns the container's row as the next flush will store it.
    pub(crate) fn row(&self) -> ContainerRow {
        self.live.lock().row.clone()
    }

    pub(crate) fn pipeline(&self) -> PipelineId {
        self.live.lock().row.pipeline
    }

    #[cfg(test)]
    pub(crate) fn indexed_to(&self) -> u64 {
        self.row().indexed_to
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.live.lock().is_gone
    }

    /// Records that the disk could not read a block.
    pub(crate) fn suspect(&self, local: u64) {
        let mut live = self.live.lock();
        if live.suspects.len() < MAX_SUSPECTS {
            live.suspects.entry(local).or_default();
        }
    }

    pub(crate) fn suspects(&self) -> Vec<u64> {
        self.live.lock().suspects.keys().copied().collect()
    }

    /// Counts another failed attempt to read a suspect block, and returns the number of attempts.
    pub(crate) fn suspect_failed(&self, local: u64) -> u32 {
        self.live.lock().suspects.get_mut(&local).map_or(0, |tries| {
            *tries += 1;
            *tries
        })
    }

    pub(crate) fn clear_suspect(&self, local: u64) {
        self.live.lock().suspects.remove(&local);
    }

    /// Records whether a block is lost: it is incomplete in this replica, and the other replicas
    /// cannot provide it.
    pub(crate) fn set_lost(&self, local: u64, is_lost: bool) {
        let mut live = self.live.lock();
        match is_lost {
            true => live.lost.insert(local),
            false => live.lost.remove(&local),
        };
    }

    /// Returns the number of lost blocks.
    pub(crate) fn lost(&self) -> u64 {
        let live = self.live.lock();
        // Blocks without a row count as lost if a comparison with the other replicas did not find
        // them either.
        let unlisted = live.compared.as_ref().map_or(0, |_| live.row.unlisted_blocks());
        live.lost.len() as u64 + unlisted
    }

    pub(crate) fn note_compared(&self, others: Vec<Replica>) {
        self.live.lock().compared = Some((others, Instant::now()));
    }

    /// Returns whether the container was last compared with exactly these replicas, in this order,
    /// and less than `span` ago.
    pub(crate) fn was_compared(&self, others: &[Replica], span: Duration) -> bool {
        self.live
            .lock()
            .compared
            .as_ref()
            .is_some_and(|(known, at)| known == others && at.elapsed() < span)
    }

    pub(crate) fn lookup(&self, local: u64) -> Result<Option<Arc<BlockRow>>, StorageFault> {
        {
            let live = self.live.lock();
            if let Some(row) = live.dirty.get(&local).or_else(|| live.flushing.get(&local)) {
                return Ok(row.clone());
            }
        }
        // If a flush completes between the two lookups, the row has moved to the index.
        Ok(self.disk.index.block(self.id, local)?.map(Arc::new))
    }

    /// Returns about `limit` blocks in order, starting at `from`, and the block number at which to
    /// resume.
    pub(crate) fn blocks(&self, from: u64, limit: usize) -> Result<Page, StorageFault> {
        let mut changed = Rows::new();
        {
            let live = self.live.lock();
            for rows in [&live.flushing, &live.dirty] {
                changed.extend(rows.range(from..).map(|(local, row)| (*local, row.clone())));
            }
        }
        // Read the index last, so that a row moved by a concurrent flush is seen twice rather than
        // missed.
        let stored = self.disk.index.blocks(self.id, from, limit)?;
        let next = stored
            .last()
            .filter(|_| stored.len() == limit)
            .and_then(|(last, _)| last.checked_add(1));
        let mut rows: BTreeMap<u64, Arc<BlockRow>> =
            stored.into_iter().map(|(local, row)| (local, Arc::new(row))).collect();
        for (local, row) in
            changed.into_iter().take_while(|(local, _)| next.is_none_or(|next| *local < next))
        {
            match row {
                Some(row) => rows.insert(local, row),
                None => rows.remove(&local),
            };
        }
        Ok((rows.into_iter().collect(), next))
    }

    /// Adds blocks that another replica has committed. A block is marked as missing if its data is
    /// not on this datanode. This call does blocking I/O.
    pub(crate) fn learn(&self, blocks: Vec<MissingBody>) -> Result<(), DiskError> {
        let lock = self.lock_rows();
        for MissingBody { local, length, sums, index } in blocks {
            let before = lock.lookup(local).map_err(|fault| self.disk.fault(fault))?;
            let before = before.as_deref();
            if before.is_some_and(|row| row.is_committed() || row.state == BlockState::Tombstone) {
                continue;
            }
            let written = before.filter(|row| row.has_content(length, &sums));
            let after = match written {
                Some(written) => BlockRow { state: BlockState::Stored, index, ..written.clone() },
                None => BlockRow {
                    state: BlockState::Missing,
                    length,
                    index,
                    extents: Vec::new(),
                    sums,
                },
            };
            self.append(Need::Upkeep, &[(Draft::new(&after.commit_record(local), 0), &[])])?;
            if written.is_none() {
                lock.free(before.iter().flat_map(|row| row.extents.iter().map(Extent::span)));
            }
            let mut live = self.live.lock();
            if live.row.lacks_blocks {
                *live.row.relearned_blocks.get_or_insert(0) += 1;
            }
            drop(live);
            lock.set(local, before, Some(after));
        }
        Ok(())
    }

    pub(crate) fn lock_rows(&self) -> RowsLock<'_> {
        RowsLock { container: self, _guard: self.rows_lock.lock() }
    }

    /// Syncs the file. Everything that was written before the call is durable when this returns.
    pub(crate) async fn sync(&self) -> Result<(), DiskError> {
        let file = self.file()?;
        self.syncer
            .sync(&file)
            .await
            .map_err(|why| self.disk.fail(format!("syncing a container file: {why}")))
    }

    /// Reserves space at the end of the file and returns its position. The caller holds the lock on
    /// `live`.
    fn reserve(&self, live: &mut Live, bytes: u64) -> Result<u64, DiskError> {
        let tail = match live.tail {
            Some(tail) => tail,
            None => {
                // Do not use `Self::file` here: it locks `live` again if the file cannot be opened.
                let length = self
                    .open_file()
                    .map_err(|error| self.not_opened(&error, live.is_gone))?
                    .metadata()
                    .map_err(|error| {
                        self.disk.fails("reading the length of a container file", &error)
                    })?
                    .len();
                // If reserved space was never written, the file may be shorter than `indexed_to`.
                align_record(length.max(live.row.indexed_to).max(FIRST_RECORD_AT))
            }
        };
        // The tail only moves forward, and a flush never advances `indexed_to` past it.
        assert!(
            tail.is_multiple_of(RECORD_ALIGN) && tail >= live.row.indexed_to,
            "{}: records at {tail} would overlap",
            self.id
        );
        live.tail = Some(align_record(tail + bytes));
        self.mark_dirty(live);
        self.disk.count_written(bytes);
        Ok(tail)
    }

    /// Appends records to the file without syncing, and returns their offsets.
    pub(crate) fn append(
        &self,
        need: Need,
        records: &[(Draft, &[u8])],
    ) -> Result<Vec<u64>, DiskError> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        self.disk.check()?;
        let file = self.file()?;
        let length = records.iter().map(|(draft, _)| draft.span()).sum();
        let at = self.reserve(&mut self.live.lock(), length)?;
        file.write_records(need, self.salt, records, at)
            .map_err(|error| self.disk.fails("writing to a container file", &error))?;
        let mut positions = Vec::with_capacity(records.len());
        let mut next = at;
        for (draft, _) in records {
            positions.push(next);
            next += draft.span();
        }
        assert_eq!(next, at + length, "the records must exactly fill their reserved space");
        Ok(positions)
    }

    /// Marks this container for the disk's next flush.
    fn mark_dirty(&self, live: &mut Live) {
        if !live.is_gone && !std::mem::replace(&mut live.is_dirty, true) {
            self.disk.dirty.lock().insert(self.id);
        }
    }
}

impl Drop for RowsLock<'_> {
    /// Takes the disk out of service after a panic, because the file and the in-memory rows may be
    /// inconsistent.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.container
                .disk
                .fail(format!("a change to {} panicked; this is a bug", self.container.id));
        }
    }
}

impl RowsLock<'_> {
    pub(crate) fn lookup(&self, local: u64) -> Result<Option<Arc<BlockRow>>, StorageFault> {
        self.container.disk.index.with_retries(|| self.container.lookup(local))
    }

    /// Replaces a block's row; `before` is its previous value. The data referenced by the new row
    /// must already be in the file.
    pub(crate) fn set(&self, local: u64, before: Option<&BlockRow>, after: Option<BlockRow>) {
        let mut live = self.container.live.lock();
        live.row.count(before, after.as_ref());
        if !after.as_ref().is_some_and(BlockRow::needs_bytes) {
            live.lost.remove(&local);
        }
        live.dirty.insert(local, after.map(Arc::new));
        self.container.mark_dirty(&mut live);
    }

    /// Frees spans. Their space is released after the next flush, when no row in the index refers
    /// to them.
    pub(crate) fn free(&self, spans: impl IntoIterator<Item = Span>) {
        let mut live = self.container.live.lock();
        live.dead.extend(spans);
        if !live.dead.is_empty() {
            self.container.mark_dirty(&mut live);
        }
    }

    pub(crate) fn state(&self) -> ContainerState {
        self.container.live.lock().row.state
    }

    /// Changes the state. The caller must first write a record with the new state.
    pub(crate) fn set_state(&self, state: ContainerState, commit_index: u64, is_damaged: bool) {
        let mut live = self.container.live.lock();
        // A closed container must never be reopened: its replicas are treated as identical, and its
        // tombstones are gone.
        assert!(
            state != ContainerState::Open || live.row.state == ContainerState::Open,
            "{} is closed and must not be reopened",
            self.container.id
        );
        live.row.state = state;
        live.row.commit_index = live.row.commit_index.max(commit_index);
        live.row.is_damaged = is_damaged;
        if !live.row.keeps_tombstones() {
            // Tombstones are only needed to refuse late commits, and no more commits can arrive.
            live.drops_tombstones = true;
            drop_tombstones(&mut live.dirty);
        }
        self.container.mark_dirty(&mut live);
    }

    /// Changes the state or the damage mark of this replica only, without a log entry.
    pub(crate) fn change_state(
        &self,
        state: ContainerState,
        is_damaged: bool,
    ) -> Result<(), DiskError> {
        let row = self.container.row();
        if row.state == state && row.is_damaged == is_damaged {
            return Ok(());
        }
        let after = ContainerRow { state, is_damaged, ..row };
        self.container.append(Need::Upkeep, &[(Draft::new(&after.state_record(), 0), &[])])?;
        self.set_state(state, after.commit_index, is_damaged);
        Ok(())
    }

    /// Marks this replica's block list as complete, and adopts the source replica's state and
    /// commit index.
    pub(crate) fn set_compared(
        &self,
        state: ContainerState,
        commit_index: u64,
    ) -> Result<(), DiskError> {
        self.set_lacks_blocks(false)?;
        let after = ContainerRow { state, commit_index, ..self.container.row() };
        self.container.append(Need::Upkeep, &[(Draft::new(&after.state_record(), 0), &[])])?;
        self.set_state(state, commit_index, after.is_damaged);
        Ok(())
    }

    /// Deletes blocks. The next flush makes the deletion durable.
    ///
    /// Commits of these blocks may still arrive: from the log while the container is open, and
    /// later from reconciliation with another replica. Until the container is closed and complete,
    /// tombstones prevent these commits from resurrecting the blocks.
    pub(crate) fn delete(&self, locals: &[u64]) -> Result<(), RowOrDiskError> {
        let row = self.container.row();
        let leaves_tombstones = row.keeps_tombstones();
        let mut deleted = Vec::new();
        for local in locals {
            match self.lookup(*local)? {
                Some(row) if row.state == BlockState::Tombstone => {}
                None if !leaves_tombstones => {}
                before => deleted.push((*local, before)),
            }
        }
        if deleted.is_empty() {
            return Ok(());
        }
        let body = DeleteBody {
            locals: deleted.iter().map(|(local, _)| *local).collect(),
            leaves_tombstones,
            committed: row.count_committed(deleted.iter().map(|(_, before)| before.as_deref())),
        };
        let expected_blocks = row
            .expected_blocks
            .and_then(|blocks| ExpectedBlocks::exactly(blocks).after_delete(&body).known());
        let mut records: Vec<(Draft, &[u8])> = vec![(Draft::new(&Body::Delete(body), 0), &[])];
        if row.expected_blocks.is_some() && expected_blocks.is_none() {
            // After this deletion, the expected block count is unknown and can no longer show that
            // the replica is incomplete. Record the incomplete state explicitly, so that it
            // survives an index rebuild.
            let after = ContainerRow { expected_blocks, ..row };
            records.push((Draft::new(&after.state_record(), 0), &[]));
        }
        self.container.append(Need::Upkeep, &records)?;
        self.container.live.lock().row.expected_blocks = expected_blocks;
        for (local, before) in deleted {
            let after = leaves_tombstones.then(BlockRow::tombstone);
            self.set(local, before.as_deref(), after);
            self.free(before.iter().flat_map(|row| row.extents.iter().map(Extent::span)));
        }
        Ok(())
    }

    /// Marks the container as removed. Nothing may be written to it from now on.
    pub(crate) fn mark_gone(&self) {
        let mut live = self.container.live.lock();
        live.is_gone = true;
        live.dirty.clear();
        live.dead.clear();
    }
}

/// Removes the tombstones from the rows of a container that no longer needs them.
fn drop_tombstones(rows: &mut Rows) {
    for row in rows
        .values_mut()
        .filter(|row| row.as_ref().is_some_and(|row| row.state == BlockState::Tombstone))
    {
        *row = None;
    }
}

fn create_file(
    path: &std::path::Path,
    io: &Arc<DiskIo>,
    need: Need,
    body: FileBody,
) -> io::Result<DataFile> {
    // A crash may have left a file with this name that was never synced. It holds nothing that was
    // acknowledged, so it is overwritten.
    let file = DataFile::create(path, io, need)?;
    file.write_records(need, Salt::NONE, &[(Draft::new(&Body::File(body), 0), &[])], 0)?;
    file.sync_all()?;
    Ok(file)
}

/// Returns a pipeline's checkpoint record, which stores how far its log has been applied to the
/// files.
fn progress_draft(pipeline: PipelineId, row: &datanode_core::rows::GroupRow) -> Draft {
    Draft::new(
        &Body::Progress(ProgressBody { pipeline, row: tables::encode(row), index: row.index }),
        0,
    )
}

const _: () = assert!(
    RECORD_ALIGN.is_power_of_two()
        && datanode_core::space::CHUNK_BYTES == datanode_api::CHUNK_BYTES as u64
);
