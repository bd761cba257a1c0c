//! Per-disk index: a redb database with a checksum in every value.
//!
//! Commits are synchronous and use redb's quick-repair mode, so the database reopens promptly after
//! a crash.
//!
//! redb refuses all further work after a failed commit. If the commit failed for lack of space, the
//! disk is still fine, so the database is reopened. It then contains either all of the change or
//! none of it. The old handle is invalid from then on: its reads are not trusted, and its writes
//! fail.
//!
//! The database is also reopened after a failed read, but never after a failed sync or a write that
//! failed with an I/O error.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use datanode_core::rows::{
    BlockRow, ContainerRow, GroupRow, block_key, number_key, open, seal, split_block_key,
    split_number_key,
};
use datanode_core::space::{Span, free};
use parking_lot::{Mutex, RwLock};
use redb::{
    AccessGuard, Database, ReadTransaction, ReadableDatabase, ReadableTable, Table, TableDefinition,
};
use tables::StorageFault;
use types::{ContainerId, PipelineId};

use super::disk_io::DiskIo;
use super::index_file::{Failures, FileState, IndexFile};

type Bytes = &'static [u8];
type Entry<'a> = Result<(AccessGuard<'a, Bytes>, AccessGuard<'a, Bytes>), redb::StorageError>;

const BLOCKS: TableDefinition<'static, Bytes, Bytes> = TableDefinition::new("blocks");
const CONTAINERS: TableDefinition<'static, Bytes, Bytes> = TableDefinition::new("containers");
const GROUPS: TableDefinition<'static, Bytes, Bytes> = TableDefinition::new("groups");
const DEAD: TableDefinition<'static, Bytes, Bytes> = TableDefinition::new("dead");

/// How long to retry an update while the disk returns read errors.
const RETRY_FOR: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(crate) struct Index {
    path: PathBuf,
    cache_bytes: usize,
    io: Arc<DiskIo>,
    opened: RwLock<Arc<Opened>>,
    failures: Arc<Failures>,
    /// Held during a commit and while the database is reopened, so that only one handle writes.
    writing: Mutex<()>,
}

#[derive(Debug)]
struct Opened {
    db: Database,
    state: Arc<FileState>,
}

/// Error from an index update.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IndexError {
    #[error("no space is left for the index")]
    Full,
    #[error(transparent)]
    Fault(#[from] StorageFault),
}

impl From<IndexError> for StorageFault {
    fn from(error: IndexError) -> Self {
        match error {
            IndexError::Full => Self(error.to_string()),
            IndexError::Fault(fault) => fault,
        }
    }
}

/// Row updates to commit atomically. `None` removes a row.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) blocks: Vec<(ContainerId, u64, Option<Arc<BlockRow>>)>,
    pub(crate) containers: Vec<(ContainerId, ContainerRow)>,
    pub(crate) groups: Vec<(PipelineId, Option<GroupRow>)>,
    /// Spans that have been freed. If their container is in `containers`, the pages that become
    /// free are added to the pending holes of its row.
    pub(crate) dead: Vec<(ContainerId, Span)>,
    /// Containers whose rows are removed. They are removed before the other changes are made, so
    /// that the same commit can add new rows for such a container.
    pub(crate) dropped: Vec<ContainerId>,
    /// Containers that no longer need their tombstones.
    pub(crate) without_tombstones: Vec<ContainerId>,
}

/// Pages that can be punched out of container files.
pub(crate) type Holes = HashMap<ContainerId, Vec<Span>>;

fn fault(error: impl std::fmt::Display) -> StorageFault {
    StorageFault(format!("index: {error}"))
}

impl Opened {
    fn open(
        path: &Path,
        cache_bytes: usize,
        io: &Arc<DiskIo>,
        failures: &Arc<Failures>,
    ) -> Result<Arc<Self>, StorageFault> {
        let state = Arc::new(FileState { failures: Arc::clone(failures), ..FileState::default() });
        let file = IndexFile::open(path, io, &state).map_err(fault)?;
        let db = Database::builder()
            .set_cache_size(cache_bytes)
            .create_with_backend(file)
            .map_err(fault)?;
        Ok(Arc::new(Self { db, state }))
    }

    fn has_ended(&self) -> bool {
        self.state.has_ended.load(Ordering::Acquire)
            || self.state.read_failed.load(Ordering::Acquire)
    }
}

impl Index {
    pub(crate) fn open(
        path: &Path,
        cache_bytes: usize,
        io: &Arc<DiskIo>,
    ) -> Result<Self, IndexError> {
        let (failures, writing) = (Arc::default(), Mutex::default());
        let opened = RwLock::new(Opened::open(path, cache_bytes, io, &failures)?);
        let index = Self {
            path: path.to_path_buf(),
            cache_bytes,
            io: Arc::clone(io),
            opened,
            failures,
            writing,
        };
        // Commit only if the tables do not exist yet, so that a datanode with a full disk can
        // start.
        if !index.has_tables()? {
            index.commit(Changes::default())?;
        }
        Ok(index)
    }

    fn has_tables(&self) -> Result<bool, StorageFault> {
        self.read(|read| {
            let names = read.list_tables().map_err(fault)?;
            Ok(names.count() == [BLOCKS, CONTAINERS, GROUPS, DEAD].len())
        })
    }

    /// Returns whether a write or a sync has failed, so that the disk must be taken out of service.
    pub(crate) fn is_broken(&self) -> bool {
        self.failures.is_broken.load(Ordering::Acquire)
    }

    /// Retries `work` for up to [`RETRY_FOR`] while it fails because of read errors. Used for
    /// updates, which, unlike reads, cannot fail over to another replica. Blocks the calling
    /// thread.
    pub(crate) fn with_retries<T, E>(&self, work: impl Fn() -> Result<T, E>) -> Result<T, E> {
        let failed_reads = || self.failures.reads.load(Ordering::Acquire);
        let mut first_failure = None;
        loop {
            let before = failed_reads();
            let outcome = work();
            if outcome.is_ok()
                || failed_reads() == before
                || self.is_broken()
                || first_failure.get_or_insert_with(Instant::now).elapsed() >= RETRY_FOR
            {
                return outcome;
            }
            std::thread::sleep(RETRY_PAUSE);
        }
    }

    /// Returns the open database. Reopens it if a full disk or a failed read invalidated the
    /// handle.
    fn opened(&self) -> Result<Arc<Opened>, StorageFault> {
        let opened = Arc::clone(&self.opened.read());
        if !opened.has_ended() {
            return Ok(opened);
        }
        let _writing = self.writing.lock();
        let mut place = self.opened.write();
        if place.has_ended() {
            if self.is_broken() {
                return Err(fault("a write or a sync has failed"));
            }
            // A missing file must not become a new, empty index.
            std::fs::metadata(&self.path).map_err(fault)?;
            place.state.has_ended.store(true, Ordering::Release);
            *place = Opened::open(&self.path, self.cache_bytes, &self.io, &self.failures)?;
        }
        Ok(Arc::clone(&place))
    }

    fn read<T>(
        &self,
        work: impl Fn(&ReadTransaction) -> Result<T, StorageFault>,
    ) -> Result<T, StorageFault> {
        let opened = self.opened()?;
        let outcome = opened.db.begin_read().map_err(fault).and_then(|read| work(&read));
        // If the handle became invalid during this read, the pages that were read may have been
        // overwritten. Retry the read with a new handle.
        if !opened.has_ended() {
            return outcome;
        }
        work(&self.opened()?.db.begin_read().map_err(fault)?)
    }

    pub(crate) fn block(
        &self,
        container: ContainerId,
        local: u64,
    ) -> Result<Option<BlockRow>, StorageFault> {
        let key = block_key(container, local);
        self.read(|read| {
            let table = read.open_table(BLOCKS).map_err(fault)?;
            let value = table.get(key.as_slice()).map_err(fault)?;
            value.map(|value| open(&key, value.value(), "a block's row")).transpose()
        })
    }

    /// Returns up to `limit` of a container's block rows, starting at `from`.
    pub(crate) fn blocks(
        &self,
        container: ContainerId,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, BlockRow)>, StorageFault> {
        let (first, last) = (block_key(container, from), block_key(container, u64::MAX));
        self.read(|read| {
            let table = read.open_table(BLOCKS).map_err(fault)?;
            let mut rows = Vec::new();
            for entry in table.range(first.as_slice()..=last.as_slice()).map_err(fault)?.take(limit)
            {
                let (key, value) = entry.map_err(fault)?;
                let (_, local) = split_block_key(key.value())?;
                rows.push((local, open(key.value(), value.value(), "a block's row")?));
            }
            Ok(rows)
        })
    }

    /// Returns a container's free spans that end after the offset `from`, in order.
    pub(crate) fn free_spans(
        &self,
        container: ContainerId,
        from: u64,
    ) -> Result<Vec<Span>, StorageFault> {
        let (first, last) = (block_key(container, 0), block_key(container, u64::MAX));
        self.read(|read| {
            let table = read.open_table(DEAD).map_err(fault)?;
            let mut spans = Vec::new();
            for entry in table.range(first.as_slice()..=last.as_slice()).map_err(fault)?.rev() {
                let span = span_of(entry)?;
                if span.end <= from {
                    break;
                }
                spans.push(span);
            }
            spans.reverse();
            Ok(spans)
        })
    }

    pub(crate) fn containers(&self) -> Result<BTreeMap<ContainerId, ContainerRow>, StorageFault> {
        let row = |entry: Entry<'_>| {
            let (key, value) = entry.map_err(fault)?;
            Ok((
                ContainerId(split_number_key(key.value())?),
                open(key.value(), value.value(), "a container's row")?,
            ))
        };
        self.read(|read| {
            read.open_table(CONTAINERS).map_err(fault)?.iter().map_err(fault)?.map(row).collect()
        })
    }

    pub(crate) fn groups(&self) -> Result<BTreeMap<PipelineId, GroupRow>, StorageFault> {
        let row = |entry: Entry<'_>| {
            let (key, value) = entry.map_err(fault)?;
            Ok((
                PipelineId(split_number_key(key.value())?),
                open(key.value(), value.value(), "a pipeline's row")?,
            ))
        };
        self.read(|read| {
            read.open_table(GROUPS).map_err(fault)?.iter().map_err(fault)?.map(row).collect()
        })
    }

    /// Returns every row of every table as it is stored, so that tests can compare indexes.
    #[cfg(test)]
    pub(crate) fn dump(&self) -> Vec<(&'static str, Vec<u8>, Vec<u8>)> {
        let read = self.opened().expect("opens").db.begin_read().expect("reads");
        let mut rows = Vec::new();
        for (name, table) in
            [("blocks", BLOCKS), ("containers", CONTAINERS), ("groups", GROUPS), ("dead", DEAD)]
        {
            let table = read.open_table(table).expect("opens");
            for entry in table.iter().expect("reads") {
                let (key, value) = entry.expect("reads");
                rows.push((name, key.value().to_vec(), value.value().to_vec()));
            }
        }
        rows
    }

    /// Makes all changes durable atomically, and returns the pending holes of the committed
    /// container rows.
    pub(crate) fn commit(&self, changes: Changes) -> Result<Holes, IndexError> {
        self.with_retries(move || self.commit_once(&changes))
    }

    fn commit_once(&self, changes: &Changes) -> Result<Holes, IndexError> {
        let opened = self.opened()?;
        let _writing = self.writing.lock();
        opened.state.ran_full.store(false, Ordering::Release);
        apply(&opened.db, changes).map_err(|fault| {
            if !opened.state.ran_full.load(Ordering::Acquire) {
                return fault.into();
            }
            opened.state.has_ended.store(true, Ordering::Release);
            IndexError::Full
        })
    }
}

fn apply(db: &Database, changes: &Changes) -> Result<Holes, StorageFault> {
    let mut txn = db.begin_write().map_err(fault)?;
    txn.set_quick_repair(true);
    let mut holes = Holes::new();
    {
        let mut blocks = txn.open_table(BLOCKS).map_err(fault)?;
        let mut containers = txn.open_table(CONTAINERS).map_err(fault)?;
        let mut groups = txn.open_table(GROUPS).map_err(fault)?;
        let mut dead = txn.open_table(DEAD).map_err(fault)?;
        for &container in &changes.dropped {
            remove_range(&mut blocks, container)?;
            remove_range(&mut dead, container)?;
            containers.remove(number_key(container.0).as_slice()).map_err(fault)?;
        }
        for &container in &changes.without_tombstones {
            remove_tombstones(&mut blocks, container)?;
        }
        for (container, local, row) in &changes.blocks {
            let key = block_key(*container, *local);
            match row {
                Some(row) => blocks.insert(key.as_slice(), seal(&key, &**row).as_slice()),
                None => blocks.remove(key.as_slice()),
            }
            .map_err(fault)?;
        }
        let mut freed = Holes::new();
        for &(container, span) in &changes.dead {
            freed.entry(container).or_default().extend(free_span(&mut dead, container, span)?);
        }
        for (container, row) in &changes.containers {
            let (key, mut row) = (number_key(container.0), row.clone());
            row.pending_holes.extend(freed.remove(container).unwrap_or_default());
            containers.insert(key.as_slice(), seal(&key, &row).as_slice()).map_err(fault)?;
            holes.insert(*container, row.pending_holes);
        }
        for (pipeline, row) in &changes.groups {
            let key = number_key(pipeline.0);
            match row {
                Some(row) => groups.insert(key.as_slice(), seal(&key, row).as_slice()),
                None => groups.remove(key.as_slice()),
            }
            .map_err(fault)?;
        }
    }
    txn.commit().map_err(fault)?;
    Ok(holes)
}

fn remove_range(
    table: &mut Table<'_, Bytes, Bytes>,
    container: ContainerId,
) -> Result<(), StorageFault> {
    let (first, last) = (block_key(container, 0), block_key(container, u64::MAX));
    table.retain_in(first.as_slice()..=last.as_slice(), |_, _| false).map_err(fault)
}

fn remove_tombstones(
    blocks: &mut Table<'_, Bytes, Bytes>,
    container: ContainerId,
) -> Result<(), StorageFault> {
    let (first, last) = (block_key(container, 0), block_key(container, u64::MAX));
    let is_tombstone = |key: &[u8], value: &[u8]| {
        open::<BlockRow>(key, value, "a block's row")
            .is_ok_and(|row| row.state == datanode_core::rows::BlockState::Tombstone)
    };
    blocks
        .retain_in(first.as_slice()..=last.as_slice(), |key, value| !is_tombstone(key, value))
        .map_err(fault)
}

/// Decodes a row of the table of free spans.
fn span_of(entry: Entry<'_>) -> Result<Span, StorageFault> {
    let (key, value) = entry.map_err(fault)?;
    let (_, start) = split_block_key(key.value())?;
    Ok(Span { start, end: open(key.value(), value.value(), "a free span")? })
}

/// Adds a free span to the table, merged with its neighbors, and returns the pages that can be
/// punched out.
fn free_span(
    dead: &mut Table<'_, Bytes, Bytes>,
    container: ContainerId,
    span: Span,
) -> Result<Option<Span>, StorageFault> {
    let neighbor = |entry: Option<Entry<'_>>| entry.map(span_of).transpose();
    let (first, at, last) =
        (block_key(container, 0), block_key(container, span.start), block_key(container, u64::MAX));
    let before =
        neighbor(dead.range(first.as_slice()..=at.as_slice()).map_err(fault)?.next_back())?;
    if before.is_some_and(|before| before.start <= span.start && span.end <= before.end) {
        // The span is already free, but a crash may have prevented its pages from being punched
        // out.
        return Ok(span.pages());
    }
    let behind = neighbor(dead.range(at.as_slice()..=last.as_slice()).map_err(fault)?.next())?;
    let freed = free(before, span, behind);
    for gone in [before, behind]
        .into_iter()
        .flatten()
        .filter(|one| freed.merged.start <= one.start && one.end <= freed.merged.end)
    {
        dead.remove(block_key(container, gone.start).as_slice()).map_err(fault)?;
    }
    let key = block_key(container, freed.merged.start);
    dead.insert(key.as_slice(), seal(&key, &freed.merged.end).as_slice()).map_err(fault)?;
    Ok(freed.punch)
}
