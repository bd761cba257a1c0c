//! A single disk: identity, index, space accounting and health.
//!
//! ```text
//! <disk>/lock                    held by the process that uses it
//!        identity                ids of the disk, its cluster and its datanode
//!        index.redb              rows for every block (`datanode_core::rows`)
//!        ballast                 space that is released when the disk is full
//!        containers/<id>.data    the blocks themselves (docs/formats/container-file.md)
//!        containers/<id>.tmp     a copy that is being fetched; removed at start
//!        containers/<id>.replacement
//!                                second name of a file that replaces a missing one
//! ```
//!
//! A write or a sync that fails takes the disk out of service until the process exits, because it
//! is then unknown which bytes have reached the disk. A lack of space is not a failure: the disk
//! refuses blocks, and deletes continue. A failed read fails only the request that needed it.

mod ballast;
mod buffer;
mod data_file;
mod disk_io;
mod errors;
mod identity;
mod index;
mod index_file;
mod known;
mod layout;
mod open_files;
mod rebuild;
mod replacement;
pub(crate) mod scan;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use runtime::{Entropy, missing_mount};
use rustix::fs::statvfs;
use tables::StorageFault;
use tracing::{error, warn};
use types::{ClusterId, ContainerId, DatanodeId, PipelineId};

use crate::{Config, LostData};
use ballast::Ballast;
pub(crate) use buffer::{Buffer, REUSED_LENGTH};
pub(crate) use data_file::DataFile;
pub(crate) use disk_io::{DiskIo, Need, Step, is_full, is_too_many_files};
#[cfg(test)]
pub(crate) use disk_io::{EIO, EMFILE, ENOSPC};
pub(crate) use errors::DiskError;
pub use errors::StartError;
pub use identity::IdentityError;
pub(crate) use identity::sync_dir;
use identity::{DiskLock, Identity};
pub(crate) use index::{Changes, Holes, Index, IndexError};
pub(crate) use known::KnownDisks;
pub use known::MissingDisk;
pub use layout::disk_capacity;
use layout::{CONTAINERS, INDEX, make_folders};
pub(crate) use open_files::{OpenFiles, Slot};
pub use rebuild::{Rebuilt, rebuild_index};
pub(crate) use replacement::{combine, protect, unprotect};

#[derive(Debug)]
pub(crate) struct Disk {
    pub(crate) root: PathBuf,
    pub(crate) index: Index,
    pub(crate) io: Arc<DiskIo>,
    pub(crate) files: Arc<OpenFiles>,
    identity: Mutex<Identity>,
    failed: RwLock<Option<String>>,
    space: Mutex<SpaceView>,
    /// Number of bytes written since the file system last reported its free space.
    written_since: AtomicU64,
    reserve: Option<u64>,
    /// Held during a flush. A flush takes the changed rows from memory, so only one may run at a
    /// time.
    pub(crate) commit: Mutex<()>,
    /// Containers with changes for the next flush.
    pub(crate) dirty: Mutex<BTreeSet<ContainerId>>,
    _lock: DiskLock,
}

#[derive(Debug, Clone, Copy)]
struct SpaceView {
    at: Option<Instant>,
    space: Space,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Space {
    pub(crate) capacity: u64,
    pub(crate) used: u64,
    /// Bytes that may still be written, excluding the reserve.
    pub(crate) remaining: u64,
    /// Free bytes, including the reserve.
    pub(crate) available: u64,
}

/// Cache lifetime of the file system's free space figure. Bytes written in the meantime are
/// subtracted from it.
const SPACE_GOOD_FOR: Duration = Duration::from_secs(1);
/// Upper bound on the default reserve, which is 5% of the disk. The reserve leaves room for deletes
/// and index commits.
const MAX_RESERVE: u64 = 1 << 30;

/// Returns the id of the disk at `root`, or `None` if the directory is empty or missing. Does not
/// modify the disk.
pub(crate) fn identify(root: &Path) -> Result<Option<u128>, StartError> {
    if let Some(mount_point) = missing_mount(root) {
        return Err(StartError::NotMounted { path: root.to_path_buf(), mount_point });
    }
    let identity = Identity::load(root)
        .map_err(|source| StartError::Identity { path: root.to_path_buf(), source })?;
    let has_index = || root.join(INDEX).exists();
    let has_containers =
        || fs::read_dir(root.join(CONTAINERS)).is_ok_and(|mut entries| entries.next().is_some());
    if identity.is_none() && (has_index() || has_containers()) {
        return Err(StartError::NoIdentity(root.to_path_buf()));
    }
    Ok(identity.map(|identity| identity.disk))
}

/// Initializes the empty directory at `root` as a new disk. It will belong to the first datanode
/// that uses it.
pub fn prepare_disk(root: &Path, entropy: &dyn Entropy) -> Result<(), StartError> {
    let io_error = |what| move |source| StartError::Io { what, path: root.to_path_buf(), source };
    // Do not create the directory: only the datanode does that. A missing path here is probably a
    // typo.
    fs::read_dir(root).map_err(io_error("opening"))?;
    match identify(root)? {
        Some(_) => Err(StartError::NotEmpty(root.to_path_buf())),
        None => format(root, entropy.u128()).map_err(io_error("writing the identity of")),
    }
}

/// Returns whether the disk at `root` belongs to a datanode. This is `false` for a disk that cannot
/// be identified.
pub fn has_owner(root: &Path) -> bool {
    matches!(Identity::load(root), Ok(Some(Identity { owner: Some(_), .. })))
}

/// Formats a new disk by assigning it an identity.
pub(crate) fn format(root: &Path, disk: u128) -> io::Result<()> {
    make_folders(root)?;
    Identity { disk, owner: None }.store(root)
}

impl Disk {
    /// Opens a formatted disk.
    pub(crate) fn open(
        root: &Path,
        config: &Config,
        files: &Arc<OpenFiles>,
    ) -> Result<Self, StartError> {
        let io_error =
            |what| move |source| StartError::Io { what, path: root.to_path_buf(), source };
        let Some(lock) = DiskLock::take(root).map_err(io_error("locking"))? else {
            return Err(StartError::InUse(root.to_path_buf()));
        };
        let identity = Identity::load(root)
            .map_err(|source| StartError::Identity { path: root.to_path_buf(), source })?;
        let identity = identity.ok_or_else(|| StartError::NoIdentity(root.to_path_buf()))?;
        make_folders(root).map_err(io_error("creating"))?;
        // The index is always written to before the first container is created, so an empty file
        // counts as a missing index.
        let has_index = fs::metadata(root.join(INDEX)).is_ok_and(|index| index.len() > 0);
        if !has_index && rebuild::has_containers(root)? {
            let lost = StorageFault("the index is missing, but container files exist".to_owned());
            match config.lost_data {
                LostData::Refuse => {
                    return Err(StartError::Disk { path: root.to_path_buf(), fault: lost });
                }
                LostData::Replace => {
                    warn!(
                        disk = %root.display(),
                        "index is missing, rebuilding it from the container files"
                    );
                    rebuild::rebuild(root)?;
                }
            }
        }
        raft_node::create_database(&root.join(INDEX)).map_err(io_error("creating the index in"))?;
        let io = Arc::new(DiskIo::new(Ballast::open(root, config.ballast_bytes)));
        let index = Index::open(&root.join(INDEX), config.index_cache_bytes, &io)
            .map_err(|error| StartError::Disk { path: root.to_path_buf(), fault: error.into() })?;
        sync_dir(root).map_err(io_error("syncing"))?;
        Ok(Self {
            root: root.to_path_buf(),
            index,
            io,
            files: Arc::clone(files),
            identity: Mutex::new(identity),
            failed: RwLock::default(),
            space: Mutex::new(SpaceView { at: None, space: Space::default() }),
            written_since: AtomicU64::new(0),
            reserve: config.reserve_bytes,
            commit: Mutex::new(()),
            dirty: Mutex::default(),
            _lock: lock,
        })
    }

    pub(crate) fn owner(&self) -> Option<(ClusterId, DatanodeId)> {
        self.identity.lock().owner
    }

    pub(crate) fn set_owner(&self, cluster: ClusterId, datanode: DatanodeId) -> io::Result<()> {
        let mut identity = self.identity.lock();
        if identity.owner == Some((cluster, datanode)) {
            return Ok(());
        }
        let owned = Identity { owner: Some((cluster, datanode)), ..identity.clone() };
        owned.store(&self.root)?;
        *identity = owned;
        Ok(())
    }

    pub(crate) fn container_path(&self, container: ContainerId) -> PathBuf {
        self.root.join(CONTAINERS).join(format!("{}.data", container.0))
    }

    pub(crate) fn temporary_path(&self, container: ContainerId) -> PathBuf {
        self.root.join(CONTAINERS).join(format!("{}.tmp", container.0))
    }

    /// Returns the path for a snapshot that is being received. The file is unlinked as soon as it
    /// has been opened.
    pub(crate) fn spool_path(&self, pipeline: PipelineId) -> PathBuf {
        self.root.join(format!("snapshot.{}.tmp", pipeline.0))
    }

    pub(crate) fn sync_containers_dir(&self) -> Result<(), DiskError> {
        let sync = || sync_dir(&self.root.join(CONTAINERS));
        self.io
            .attempt(Step::Directory, Need::Upkeep, sync)
            .map_err(|error| self.fail(format!("syncing the containers directory: {error}")))
    }

    /// Returns why the disk is out of service, or `None` while it is in service.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failed.read().clone()
    }

    pub(crate) fn check(&self) -> Result<(), DiskError> {
        self.failure().map_or(Ok(()), |why| Err(DiskError::Failed(why)))
    }

    /// Takes the disk out of service. Only the first failure reason is kept.
    pub(crate) fn fail(&self, why: String) -> DiskError {
        let mut failed = self.failed.write();
        if failed.is_none() {
            error!(disk = %self.root.display(), %why, "disk taken out of service");
            metrics::counter!("datanode_disk_failures").increment(1);
        }
        DiskError::Failed(failed.get_or_insert(why).clone())
    }

    /// Converts a file I/O error. Takes the disk out of service, unless the error is just a lack of
    /// space or file descriptors.
    pub(crate) fn fails(&self, what: &str, error: &io::Error) -> DiskError {
        if is_full(error) {
            self.is_full()
        } else if is_too_many_files(error) {
            DiskError::TooManyFiles
        } else {
            self.fail(format!("{what}: {error}"))
        }
    }

    fn is_full(&self) -> DiskError {
        self.refresh_space();
        DiskError::Full
    }

    /// Invalidates the cached free space.
    pub(crate) fn refresh_space(&self) {
        self.space.lock().at = None;
    }

    /// Converts an error from a read-only index lookup. The disk stays in service unless the lookup
    /// reopened the index and then failed to sync it.
    pub(crate) fn unreadable(&self, fault: StorageFault) -> DiskError {
        if self.index.is_broken() { self.fault(fault) } else { DiskError::Unreadable(fault.0) }
    }

    /// Takes the disk out of service because a change cannot be completed.
    pub(crate) fn fault(&self, fault: StorageFault) -> DiskError {
        self.fail(fault.0)
    }

    /// Runs an operation that changes both files and in-memory state. A panic could leave them
    /// inconsistent, so it takes this disk out of service. Other disks are not affected.
    pub(crate) fn contain<T>(
        &self,
        what: &str,
        work: impl FnOnce() -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        catch_unwind(AssertUnwindSafe(work))
            .unwrap_or_else(|_| Err(self.fail(format!("{what} panicked; this is a bug"))))
    }

    /// Makes changes durable. The caller must hold `commit` if a flush may run at the same time. If
    /// this fails for lack of space, either all changes were made or none, and the call can be
    /// retried.
    pub(crate) fn commit_index(&self, changes: Changes) -> Result<Holes, DiskError> {
        self.index.commit(changes).map_err(|error| match error {
            IndexError::Full => self.is_full(),
            IndexError::Fault(fault) => self.fault(fault),
        })
    }

    /// Commits changes to the index, holding the lock that excludes concurrent flushes.
    pub(crate) fn commit_index_alone(&self, changes: Changes) -> Result<(), DiskError> {
        let _flush = self.commit.lock();
        self.check()?;
        self.commit_index(changes).map(drop)
    }

    pub(crate) fn space(&self) -> Space {
        let mut view = self.space.lock();
        if view.at.is_none_or(|at| at.elapsed() > SPACE_GOOD_FOR) {
            self.written_since.store(0, Ordering::Relaxed);
            // If the file system does not report its free space, treat the disk as full. Writes
            // will reveal the cause.
            view.space =
                statvfs(&self.root).map(|stat| space_of(&stat, self.reserve)).unwrap_or_default();
            view.at = Some(Instant::now());
            self.io.ballast.release_if_low(view.space.available);
        }
        let remaining =
            view.space.remaining.saturating_sub(self.written_since.load(Ordering::Relaxed));
        // Until its ballast is restored, the disk counts as full, no matter how much space is free.
        Space { remaining: if self.io.ballast.is_released() { 0 } else { remaining }, ..view.space }
    }

    /// Returns an error if writing `bytes` bytes would eat into the reserve.
    pub(crate) fn check_space(&self, bytes: u64) -> Result<(), DiskError> {
        self.check()?;
        if self.space().remaining < bytes { Err(DiskError::Full) } else { Ok(()) }
    }

    pub(crate) fn count_written(&self, bytes: u64) {
        self.written_since.fetch_add(bytes, Ordering::Relaxed);
    }
}

fn space_of(stat: &rustix::fs::StatVfs, reserve: Option<u64>) -> Space {
    let capacity = stat.f_blocks.saturating_mul(stat.f_frsize);
    let available = stat.f_bavail.saturating_mul(stat.f_frsize);
    let reserve = reserve.unwrap_or_else(|| (capacity / 20).min(MAX_RESERVE));
    Space {
        capacity,
        used: capacity.saturating_sub(stat.f_bfree.saturating_mul(stat.f_frsize)),
        remaining: available.saturating_sub(reserve),
        available,
    }
}
