//! Ballast: a file that reserves space for when the disk is full.
//!
//! Without ballast, nothing could be deleted from a full disk, because a delete writes a record and
//! changes the index before it releases any space. The ballast is therefore allocated in advance,
//! and released when such a write runs out of space. Until the ballast is restored, the disk
//! accepts no blocks, but reads and deletes still work.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::io::Errno;
use tracing::{info, warn};

use super::layout::disk_capacity;

#[derive(Debug, Default)]
pub(crate) struct Ballast {
    path: PathBuf,
    bytes: u64,
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    /// No ballast is configured, or the file system cannot reserve space for a file.
    #[default]
    None,
    Held,
    Released,
}

const FILE: &str = "ballast";
/// Lower bound on the default size, which is 0.1% of the disk. It is enough for the index to commit
/// the deletion of a few hundred thousand blocks.
const MIN: u64 = 64 << 20;
const MAX: u64 = 1 << 30;

impl Ballast {
    /// Opens the ballast file on the disk at `root`, and allocates it if there is space. `bytes`
    /// overrides the default size.
    pub(crate) fn open(root: &Path, bytes: Option<u64>) -> Self {
        let bytes = bytes.unwrap_or_else(|| {
            let capacity = disk_capacity(root);
            (capacity / 1000).clamp(MIN, MAX).min(capacity / 10)
        });
        let ballast = Self { path: root.join(FILE), bytes, state: Mutex::new(State::None) };
        let is_whole = fs::metadata(&ballast.path)
            .is_ok_and(|file| file.blocks() * 512 >= bytes && file.len() == bytes);
        match (bytes, is_whole) {
            (0, _) => ballast.remove(),
            (_, true) => *ballast.state.lock() = State::Held,
            (_, false) => {
                ballast.remove();
                *ballast.state.lock() = State::Released;
                ballast.restore();
                if ballast.is_released() {
                    warn!(
                        disk = %root.display(),
                        "disk is full and rejecting new blocks; delete data to free space"
                    );
                }
            }
        }
        ballast
    }

    /// Returns whether the ballast was released. The disk then accepts no blocks.
    pub(crate) fn is_released(&self) -> bool {
        *self.state.lock() == State::Released
    }

    /// Releases the ballast if it is still allocated. Returns true if any thread has released it,
    /// in which case a write that ran out of space should be retried.
    pub(crate) fn release(&self) -> bool {
        let mut state = self.state.lock();
        if *state == State::Held {
            self.remove();
            *state = State::Released;
            warn!(
                file = %self.path.display(),
                bytes = self.bytes,
                "disk is full: ballast released, rejecting new blocks until data is deleted"
            );
            metrics::counter!("datanode_ballasts_released").increment(1);
        }
        *state == State::Released
    }

    /// Releases the ballast when the disk is almost full. Other components write to the same file
    /// system, and they would stop if one of their writes failed.
    pub(crate) fn release_if_low(&self, available: u64) -> bool {
        *self.state.lock() == State::Held && available < self.bytes / 8 && self.release()
    }

    /// Reallocates the ballast if the disk has enough space for it, with some to spare. Blocks the
    /// calling thread.
    pub(crate) fn restore(&self) {
        let mut state = self.state.lock();
        if *state != State::Released {
            return;
        }
        let available = statvfs(self.path.with_file_name(""))
            .map_or(0, |stat| stat.f_bavail.saturating_mul(stat.f_frsize));
        if available < self.bytes + self.bytes / 4 {
            return;
        }
        match self.allocate() {
            Ok(()) => {
                info!(file = %self.path.display(), bytes = self.bytes, "allocated ballast");
                *state = State::Held;
            }
            Err(error) if error.raw_os_error() == Some(Errno::OPNOTSUPP.raw_os_error()) => {
                warn!(
                    file = %self.path.display(),
                    "file system cannot reserve space, continuing without ballast"
                );
                self.remove();
                *state = State::None;
            }
            Err(error) => {
                warn!(file = %self.path.display(), %error, "cannot allocate ballast, will retry");
                self.remove();
            }
        }
    }

    fn allocate(&self) -> io::Result<()> {
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&self.path)?;
        Ok(fallocate(&file, FallocateFlags::empty(), 0, self.bytes)?)
    }

    fn remove(&self) {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                warn!(file = %self.path.display(), %error, "cannot remove ballast")
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(root: &Path) -> u64 {
        fs::metadata(root.join(FILE)).map_or(0, |file| file.blocks() * 512)
    }

    #[test]
    fn the_ballast_holds_its_space_until_it_is_released_and_again_after_it_is_restored() {
        let dir = tempfile::tempdir().expect("a directory");
        let ballast = Ballast::open(dir.path(), Some(1 << 20));
        assert!(!ballast.is_released());
        assert!(held(dir.path()) >= 1 << 20);
        assert!(ballast.release() && ballast.is_released());
        assert_eq!(held(dir.path()), 0);
        assert!(ballast.release(), "another writer may retry, too");
        ballast.restore();
        assert!(!ballast.is_released());
        assert!(held(dir.path()) >= 1 << 20);
    }

    #[test]
    fn the_ballast_survives_a_restart_and_is_removed_when_it_is_disabled() {
        let dir = tempfile::tempdir().expect("a directory");
        drop(Ballast::open(dir.path(), Some(1 << 20)));
        let inode = fs::metadata(dir.path().join(FILE)).expect("there").ino();
        drop(Ballast::open(dir.path(), Some(1 << 20)));
        assert_eq!(fs::metadata(dir.path().join(FILE)).expect("there").ino(), inode);
        let none = Ballast::open(dir.path(), Some(0));
        assert_eq!(held(dir.path()), 0);
        assert!(!none.is_released() && !none.release());
    }

    #[test]
    fn a_disk_without_space_for_its_ballast_counts_as_full() {
        let dir = tempfile::tempdir().expect("a directory");
        let ballast = Ballast::open(dir.path(), Some(1 << 60));
        assert!(ballast.is_released());
        ballast.restore();
        assert!(ballast.is_released());
    }
}
