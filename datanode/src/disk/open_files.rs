//! Limits the number of open container files.
//!
//! The disks may hold more containers than the process's open file limit, so files that have not
//! been used recently are closed. A file with unsynced bytes stays open: once it is closed, an
//! error in the kernel's writeback might go unnoticed.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};

use super::data_file::DataFile;
use super::disk_io::is_too_many_files;

#[derive(Debug)]
pub(crate) struct OpenFiles {
    max: usize,
    /// Eviction queue, ordered by when each file was opened or last seen in use.
    queue: Mutex<VecDeque<Weak<Slot>>>,
}

/// Slot for a container's file, which may be open or closed.
#[derive(Debug, Default)]
pub(crate) struct Slot {
    file: Mutex<Option<Arc<DataFile>>>,
    /// Whether the file has been used since the last check.
    is_used: AtomicBool,
}

impl Slot {
    pub(crate) fn get(&self) -> Option<Arc<DataFile>> {
        let file = self.file.lock().clone();
        self.is_used.store(true, Ordering::Relaxed);
        file
    }

    /// Closes the file if it is idle, and returns whether it is now closed.
    fn close_if_idle(&self) -> bool {
        // If the lock is held, another thread is opening the file or is about to use it.
        let Some(mut file) = self.file.try_lock() else { return false };
        if file.as_ref().is_some_and(|file| Arc::strong_count(file) > 1 || file.is_unsynced()) {
            return false;
        }
        *file = None;
        true
    }
}

impl OpenFiles {
    /// Allows at most `max` open files, but no more than a quarter of the process's limit, because
    /// connections and the log need file descriptors, too.
    pub(crate) fn new(max: usize) -> Self {
        let limit = getrlimit(Resource::Nofile)
            .current
            .map_or(max, |limit| usize::try_from(limit / 4).unwrap_or(max));
        Self { max: max.min(limit.max(16)), queue: Mutex::default() }
    }

    pub(crate) fn open(
        &self,
        slot: &Arc<Slot>,
        mut open: impl FnMut() -> io::Result<DataFile>,
    ) -> io::Result<Arc<DataFile>> {
        let mut place = slot.file.lock();
        if let Some(file) = &*place {
            return Ok(Arc::clone(file));
        }
        self.close_down_to(self.max.saturating_sub(1));
        let opened = match open() {
            Err(error) if is_too_many_files(&error) => {
                self.close_down_to(0);
                open()?
            }
            opened => opened?,
        };
        let file = Arc::new(opened);
        *place = Some(Arc::clone(&file));
        self.queue.lock().push_back(Arc::downgrade(slot));
        Ok(file)
    }

    /// Closes files that have not been used since the last check, until at most `few` are open or
    /// all others are in use.
    fn close_down_to(&self, few: usize) {
        let mut queue = self.queue.lock();
        // Second-chance eviction: the first check of a recently used file only clears its mark, so
        // check every file up to twice.
        let mut looks = 2 * queue.len();
        while queue.len() > few && looks > 0 {
            looks -= 1;
            let Some(weak) = queue.pop_front() else { break };
            let Some(slot) = weak.upgrade() else { continue };
            if slot.is_used.swap(false, Ordering::Relaxed) || !slot.close_if_idle() {
                queue.push_back(weak);
            }
        }
    }
}
