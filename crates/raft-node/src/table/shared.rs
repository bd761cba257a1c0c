//! State shared between a table machine and its snapshot sources and sinks.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};
use tables::StorageFault;
use types::LogIndex;

use super::answers::AnswerCache;
use super::checks::Checks;
use super::faults::Faults;
use super::layers::{LastChanges, Layers};
use super::overlay::Overlays;
use super::stats::Stats;
use super::store::{Pinned, Store};
use crate::Progress;

#[derive(Debug, Clone)]
pub struct TableOptions {
    /// Page cache size, in bytes.
    pub cache_bytes: usize,
    /// Limit on applied but unflushed bytes. Above this limit, `apply` waits for a flush.
    pub overlay_bytes: u64,
}

impl Default for TableOptions {
    fn default() -> Self {
        Self { cache_bytes: 64 << 20, overlay_bytes: 16 << 20 }
    }
}

/// State shared with snapshot sources and sinks.
pub(super) struct Shared {
    pub(super) path: PathBuf,
    pub(super) options: TableOptions,
    /// Locked only briefly, to copy or replace the view.
    pub(super) current: RwLock<Current>,
    /// Held while flushing or installing a snapshot. Must be acquired before `current`.
    pub(super) flushing: Mutex<()>,
    /// Cached request results as of the applied state. They are used only by `apply` and by
    /// snapshot installation, which never run concurrently.
    pub(super) answers: Mutex<AnswerCache>,
    pub(super) unflushed: AtomicU64,
    /// Number of snapshots received since startup, finished or not. It makes their file names
    /// unique.
    pub(super) transfers: AtomicU64,
    pub(super) stats: Stats,
    pub(super) faults: Faults,
    pub(super) checks: Checks,
}

pub(super) struct Current {
    pub(super) view: View,
    pub(super) store: Arc<Store>,
}

/// Read view of the state as of a single applied index.
#[derive(Clone)]
pub(super) struct View {
    pub(super) active: Overlays,
    pub(super) frozen: Overlays,
    pub(super) pinned: Arc<Pinned>,
    /// Last applied position in the combined view of `active`, `frozen` and `pinned`.
    pub(super) progress: Arc<Progress>,
    pub(super) last_changes: Arc<LastChanges>,
}

impl View {
    pub(super) fn new(pinned: Pinned) -> Self {
        let progress = Arc::new(pinned.progress().clone());
        Self {
            active: Overlays::default(),
            frozen: Overlays::default(),
            pinned: Arc::new(pinned),
            last_changes: Arc::new([progress.index().0; _]),
            progress,
        }
    }

    pub(super) fn layers<'v>(&'v self, shared: &'v Shared) -> Layers<'v> {
        Layers {
            overlays: self.active.newest_first().chain(self.frozen.newest_first()).collect(),
            pinned: &self.pinned,
            stats: &shared.stats,
            faults: &shared.faults,
            last_changes: Some(&self.last_changes),
        }
    }
}

impl Shared {
    pub(super) fn view(&self) -> View {
        self.current.read().view.clone()
    }

    pub(super) fn pin(&self) -> Result<Pinned, StorageFault> {
        let store = Arc::clone(&self.current.read().store);
        self.faults.note(store.pin())
    }

    pub(super) fn flush(&self) -> Result<LogIndex, StorageFault> {
        let _one_at_a_time = self.flushing.lock();
        self.faults.check()?;
        let (frozen, progress, store) = {
            let mut current = self.current.write();
            let Current { view, store } = &mut *current;
            if *view.progress == *view.pinned.progress() {
                return Ok(view.progress.index());
            }
            // Entries and snapshots only move the state forward. If the tables were rolled back to
            // an older state, the log could not restore the lost changes, because it is purged up
            // to the durable index.
            let on_disk = view.pinned.progress().last_index();
            assert!(
                view.progress.last_index() >= on_disk,
                "a flush would roll the tables back from {on_disk:?}"
            );
            view.frozen = std::mem::take(&mut view.active);
            self.unflushed.store(0, Ordering::Relaxed);
            (view.frozen.clone(), Arc::clone(&view.progress), Arc::clone(store))
        };
        // After a failed commit, the on-disk state is unknown. The fault is therefore permanent,
        // and nothing is retried.
        let pinned =
            self.faults.note(store.commit(&frozen, &progress).and_then(|()| store.pin()))?;
        assert_eq!(
            pinned.progress(),
            &*progress,
            "no other process writes the file, so it contains the last commit"
        );
        let former = {
            let view = &mut self.current.write().view;
            (
                std::mem::take(&mut view.frozen),
                std::mem::replace(&mut view.pinned, Arc::new(pinned)),
            )
        };
        drop((former, frozen));
        Ok(progress.index())
    }

    /// Replaces the whole state with another store. The caller holds `flushing`.
    pub(super) fn replace(&self, store: Store) -> Result<(), StorageFault> {
        let view = View::new(store.pin()?);
        let answers = AnswerCache::load(&view.layers(self))?;
        let mut known = self.answers.lock();
        let mut current = self.current.write();
        *known = answers;
        self.unflushed.store(0, Ordering::Relaxed);
        *current = Current { view, store: Arc::new(store) };
        Ok(())
    }
}
