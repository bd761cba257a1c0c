//! redb storage backend for the index file.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use redb::StorageBackend;

use super::disk_io::{DiskIo, Need, Step, is_full};

/// Per-handle state shared with the index.
#[derive(Debug, Default)]
pub(super) struct FileState {
    /// Whether a write has failed for lack of space since this flag was last reset.
    pub(super) ran_full: AtomicBool,
    /// Whether this handle is invalid: a commit ran out of space, or the index was reopened.
    pub(super) has_ended: AtomicBool,
    /// Whether a read has failed. redb then refuses all further work with this handle.
    pub(super) read_failed: AtomicBool,
    pub(super) failures: Arc<Failures>,
}

/// Failure state shared by all handles to the index file.
#[derive(Debug, Default)]
pub(super) struct Failures {
    pub(super) reads: AtomicU64,
    /// Whether a sync has failed, or a write has failed for a reason other than lack of space. The
    /// content of the file is then unknown, so it must not be reopened.
    pub(super) is_broken: AtomicBool,
}

/// Handle to the index file. The disk's lock keeps other processes from opening it.
#[derive(Debug)]
pub(super) struct IndexFile {
    file: File,
    io: Arc<DiskIo>,
    state: Arc<FileState>,
}

impl IndexFile {
    pub(super) fn open(path: &Path, io: &Arc<DiskIo>, state: &Arc<FileState>) -> io::Result<Self> {
        // redb treats an empty file as a new database.
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .mode(0o600)
            .open(path)?;
        runtime::drop_cached_pages(&file)?;
        Ok(Self { file, io: Arc::clone(io), state: Arc::clone(state) })
    }

    fn attempt(&self, step: Step, work: impl FnMut() -> io::Result<()>) -> io::Result<()> {
        if self.state.has_ended.load(Ordering::Acquire) {
            return Err(io::Error::other("the index was reopened"));
        }
        let outcome = self.io.attempt(step, Need::Upkeep, work);
        if step == Step::IndexWrite && outcome.as_ref().is_err_and(is_full) {
            self.state.ran_full.store(true, Ordering::Release);
        } else if outcome.is_err() {
            self.state.failures.is_broken.store(true, Ordering::Release);
        }
        outcome
    }

    fn attempt_read<T>(&self, work: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        self.io.attempt(Step::IndexRead, Need::Data, work).inspect_err(|_| {
            self.state.read_failed.store(true, Ordering::Release);
            self.state.failures.reads.fetch_add(1, Ordering::AcqRel);
            self.io.count_read_error();
        })
    }
}

impl StorageBackend for IndexFile {
    fn len(&self) -> io::Result<u64> {
        self.attempt_read(|| Ok(self.file.metadata()?.len()))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.attempt_read(|| self.file.read_exact_at(out, offset))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.attempt(Step::IndexWrite, || self.file.set_len(len))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.attempt(Step::IndexSync, || self.file.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.attempt(Step::IndexWrite, || self.file.write_all_at(data, offset))
    }
}
