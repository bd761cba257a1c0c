//! State machine that stores a core's tables in redb, with a double buffer in memory.
//!
//! Entries are applied to overlays in memory, where readers see them immediately. A flush freezes
//! these overlays and writes them to disk in one transaction, together with the index of the last
//! applied entry. Changes that arrive in the meantime go to new overlays. Readers therefore look
//! for a row in the new overlays first, then in the frozen ones, and then on disk. Once the
//! transaction is committed, the flush drops the frozen overlays and lets readers see the new
//! commit, both under one lock.
//!
//! Each reader has its own view. No matter how long it takes, it blocks neither `apply` nor other
//! readers.

mod answers;
mod checks;
mod creation;
mod faults;
mod layers;
mod overlay;
mod shared;
mod snapshot;
mod stats;
mod store;

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use sha2::{Digest, Sha256};
use tables::{ReadTables, StorageFault, Table};
use types::LogIndex;

use crate::{
    Command, Core, Entry, OpenError, Progress, SnapshotSink, SnapshotSource, StateMachine,
};
use answers::AnswerCache;
use checks::Checks;
pub use creation::create_database;
use faults::Faults;
use layers::{Batch, Layers};
use overlay::Overlay;
pub use shared::TableOptions;
use shared::{Current, Shared, View};
use snapshot::{TableSink, TableSource};
pub use stats::ScanStats;
use stats::Stats;
use store::{Pinned, Store, unseal};

/// Hash over all rows at one applied index. If two members have the same index, their hashes must
/// be equal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct StateDigest {
    pub index: LogIndex,
    pub rows: u64,
    pub sha256: [u8; 32],
}

impl fmt::Display for StateDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/", self.index.0, self.rows)?;
        self.sha256.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for StateDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

pub struct TableMachine<C> {
    core: C,
    shared: Arc<Shared>,
}

impl<C> fmt::Debug for TableMachine<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TableMachine").field("path", &self.shared.path).finish_non_exhaustive()
    }
}

impl<C: Core> TableMachine<C> {
    /// Opens the tables in the redb file at `path`, or creates the file.
    pub fn open(path: &Path, core: C, options: TableOptions) -> Result<Arc<Self>, OpenError> {
        snapshot::discard_incoming(path)?;
        create_database(path).map_err(OpenError::io("creating", path))?;
        let store = Store::open(path, options.cache_bytes)?;
        let view = View::new(store.pin()?);
        let shared = Shared {
            path: path.to_path_buf(),
            options,
            current: RwLock::new(Current { view: view.clone(), store: Arc::new(store) }),
            flushing: Mutex::new(()),
            answers: Mutex::default(),
            unflushed: AtomicU64::new(0),
            transfers: AtomicU64::new(0),
            stats: Stats::default(),
            faults: Faults::default(),
            checks: Checks::default(),
        };
        let answers = AnswerCache::load(&view.layers(&shared))?;
        *shared.answers.lock() = answers;
        Ok(Arc::new(Self { core, shared: Arc::new(shared) }))
    }

    pub fn core(&self) -> &C {
        &self.core
    }

    /// Runs `reader` on a consistent view of all tables, and passes it the applied index of the
    /// view. A slow `reader` does not block anything else.
    pub fn read<R>(&self, reader: impl FnOnce(&dyn ReadTables, LogIndex) -> R) -> R {
        let view = self.shared.view();
        reader(&view.layers(&self.shared), view.progress.index())
    }

    /// Returns a log index up to which the retries of any request that is proposed from now on are
    /// deduplicated.
    pub fn deduplicates_until(&self) -> LogIndex {
        LogIndex(self.shared.current.read().view.progress.index().0 + answers::SLOTS)
    }

    /// Returns the space that is available on the disk of the tables.
    pub fn free_disk_bytes(&self) -> std::io::Result<u64> {
        let status = rustix::fs::statvfs(&self.shared.path)?;
        Ok(status.f_bavail.saturating_mul(status.f_frsize))
    }

    /// Number of disk reads since startup.
    pub fn scan_stats(&self) -> ScanStats {
        self.shared.stats.read()
    }

    /// Hashes all currently stored rows, except those of [`Core::data_table`]. Blocks neither
    /// readers nor writers.
    pub fn digest(&self) -> Result<StateDigest, StorageFault> {
        self.shared.flush()?;
        let pinned = self.shared.pin()?;
        let hashed = digest(&pinned, &self.shared.stats, self.core.data_table());
        self.shared.faults.note(hashed)
    }

    fn apply_one(
        &self,
        entry: &Entry<'_>,
        answers: &mut AnswerCache,
        batch: &mut Batch<'_>,
    ) -> Result<Bytes, StorageFault> {
        let Some(Command { request, bytes }) = entry.command else { return Ok(Bytes::new()) };
        if let Some(given) = request.and_then(|request| answers.get(request)) {
            return Ok(given);
        }
        let answer = Bytes::from(self.core.apply(entry.index, bytes, batch)?);
        if let Some(request) = request {
            answers.store(request, entry.index, &answer, batch);
        }
        Ok(answer)
    }

    fn apply_batch(
        &self,
        batch: &[Entry<'_>],
        progress: Progress,
    ) -> Result<Vec<Bytes>, StorageFault> {
        let shared = &*self.shared;
        let view = shared.view();
        let mut answers = shared.answers.lock();
        let (replies, changes) = {
            let mut changes = Batch { changes: Overlay::default(), below: view.layers(shared) };
            let replies: Result<Vec<Bytes>, StorageFault> = batch
                .iter()
                .map(|entry| self.apply_one(entry, &mut answers, &mut changes))
                .collect();
            (replies?, changes.changes)
        };
        // Drop the view first, because a layer that is still referenced would be copied.
        drop(view);
        let mut current = shared.current.write();
        // The group's adapter passes entries in order, and no snapshot is installed in the
        // meantime.
        let before = current.view.progress.last_index();
        assert!(
            progress.last_index() >= before,
            "a batch ends at {:?}, which has already been applied",
            progress.applied
        );
        let (first, last) = (current.view.progress.index(), progress.index());
        let last_changes = Arc::make_mut(&mut current.view.last_changes);
        changes.tables().for_each(|table| last_changes[usize::from(table)] = last.0);
        current.view.active.absorb(changes);
        current.view.progress = Arc::new(progress);
        shared.unflushed.store(current.view.active.bytes(), Ordering::Relaxed);
        drop(current);
        self.core.applied(first, last);
        Ok(replies)
    }
}

fn digest(
    pinned: &Pinned,
    stats: &Stats,
    skipped: Option<Table>,
) -> Result<StateDigest, StorageFault> {
    let mut hash = Sha256::new();
    let mut rows = 0;
    let mut cursor = pinned.cursor(&[], None, stats)?;
    while let Some((key, sealed)) = cursor.sealed_row() {
        if let Some(table) = skipped.filter(|table| key.first() == Some(&table.id)) {
            // The addition cannot overflow, because table 255 is reserved for request results.
            cursor.forward_to(&[table.id + 1])?;
            continue;
        }
        let value = unseal(key, sealed)?;
        for part in [key, value] {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part);
        }
        rows += 1;
        cursor.advance()?;
    }
    Ok(StateDigest { index: pinned.progress().index(), rows, sha256: hash.finalize().into() })
}

impl<C: Core> StateMachine for TableMachine<C> {
    fn progress(&self) -> Result<Progress, StorageFault> {
        Ok(Progress::clone(&self.shared.current.read().view.progress))
    }

    fn apply(&self, batch: &[Entry<'_>], progress: Progress) -> Result<Vec<Bytes>, StorageFault> {
        self.shared.faults.check()?;
        if self.shared.unflushed.load(Ordering::Relaxed) > self.shared.options.overlay_bytes {
            self.shared.flush()?;
        }
        let applied = self.apply_batch(batch, progress);
        self.shared.faults.note(applied)
    }

    fn flush(&self) -> Result<LogIndex, StorageFault> {
        self.shared.flush()
    }

    fn snapshot(&self) -> Result<(Progress, Box<dyn SnapshotSource>), StorageFault> {
        self.shared.flush()?;
        let pinned = self.shared.pin()?;
        let progress = pinned.progress().clone();
        Ok((progress, Box::new(TableSource::new(pinned, Arc::clone(&self.shared)))))
    }

    fn install(&self) -> Result<Box<dyn SnapshotSink>, StorageFault> {
        self.shared.faults.check()?;
        Ok(Box::new(TableSink::begin(Arc::clone(&self.shared))?))
    }

    fn applied_bytes(&self) -> u64 {
        self.shared.unflushed.load(Ordering::Relaxed)
    }

    fn health(&self) -> Result<(), StorageFault> {
        self.shared.faults.check()
    }

    fn check_some(&self) -> bool {
        let view = self.shared.view();
        // Corruption found only by this check is reported as a violation and does not stop the
        // state machine.
        let faults = Faults::default();
        self.shared
            .checks
            .step(&self.core, &Layers { faults: &faults, ..view.layers(&self.shared) })
    }

    fn violations(&self) -> Option<String> {
        self.shared.checks.violations()
    }
}

#[cfg(test)]
mod tests;
