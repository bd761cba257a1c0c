//! Simulated disks.
//!
//! A disk is a directory in memory, and the latest [`Content`] of its files. The disk also
//! remembers what a power failure would bring back: the last synced content of pages that have
//! changed since, and the old names of files whose directory has not been synced.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::content::{Content, PAGE};
use super::random::Random;
use super::scheduler;

/// Size of the unit that a disk writes atomically.
const SECTOR: usize = 512;
/// Extension of the files in which datanodes store blocks.
pub(crate) const CONTAINER: &str = "data";
/// Extension of the segments of the write-ahead log.
pub(crate) const LOG: &str = "seg";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DiskId(usize);

/// Whether unsynced changes survive the end of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Power {
    /// Only the process died. The operating system still has its unsynced changes.
    Kept,
    Lost,
}

/// New content of a range of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Bytes,
    /// The range is cut off, becomes a hole, or is only allocated. None of this changes a hole.
    Zeros,
}

/// Number of faults that have had an effect on this disk.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DiskStats {
    pub(crate) lost_pages: u64,
    pub(crate) torn_pages: u64,
    pub(crate) lost_names: u64,
    pub(crate) failed_syncs: u64,
    pub(crate) failed_writes: u64,
    pub(crate) refused_for_space: u64,
    pub(crate) slow_syncs: u64,
    pub(crate) bad_reads: u64,
    pub(crate) flipped_bits: u64,
    pub(crate) dropped_writes: u64,
    pub(crate) interrupted_syncs: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum ReadFault {
    Error,
    /// The disk returns the bytes of another position.
    Misdirected,
    /// The disk returns the zeros that the position had before it was written.
    Stale,
}

/// Faults to inject into the next operations.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Faults {
    pub(super) fail_syncs: u32,
    pub(super) fail_writes: u32,
    /// Number of writes to container files that the disk acknowledges, but does not store.
    pub(super) drop_writes: u32,
    pub(super) is_full: bool,
    /// Factor by which syncs are slowed down. Zero has the same effect as one.
    pub(super) slowness: u64,
    pub(super) reads: Option<ReadFault>,
    /// Number of syncs that succeed before the power fails during the next one.
    syncs_until_cut: Option<u64>,
}

struct Tracked {
    content: Content,
    /// Position in the order of creation. Unlike the inode, it is the same in each run.
    serial: u64,
    /// Number of descriptors with which the current process has opened the file.
    descriptors: usize,
    synced_length: u64,
    /// Last synced content of each page that has changed since.
    former: BTreeMap<u64, Vec<u8>>,
    /// Last synced content of each page whose sync has failed. The operating system considers these
    /// pages clean, so later syncs do not write them.
    failed: BTreeMap<u64, Vec<u8>>,
    /// Syncs in progress, oldest first.
    syncs: Vec<RunningSync>,
}

/// A sync makes durable only what was written before it began.
struct RunningSync {
    id: u64,
    /// Length of the file when the sync began.
    length: u64,
    /// Content, when the sync began, of each page that has changed since.
    former: BTreeMap<u64, Vec<u8>>,
}

/// Change to a directory that has not been synced yet.
enum Renaming {
    Created(PathBuf),
    CreatedFolder(PathBuf),
    Moved { from: PathBuf, to: PathBuf, replaced: Option<PathBuf> },
    Removed { path: PathBuf, kept: PathBuf },
}

pub(super) struct Disk {
    pub(super) root: PathBuf,
    /// Directory for removed and replaced files, which a power failure can bring back.
    nameless: PathBuf,
    files: BTreeMap<u64, Tracked>,
    renamings: Vec<Renaming>,
    next: u64,
    has_lost_power: bool,
    pub(super) faults: Faults,
    pub(super) stats: DiskStats,
}

/// Creates a disk in the directory `root`.
pub(crate) fn create(root: &Path) -> io::Result<DiskId> {
    scheduler::with(|state| {
        let disk = Disk::new(root)?;
        state.disks.push(disk);
        Ok(DiskId(state.disks.len() - 1))
    })
}

/// Runs `access` with a disk. During the call, the thread uses the real file system.
pub(super) fn with<T>(id: DiskId, access: impl FnOnce(&mut Disk, &mut Random) -> T) -> T {
    scheduler::with(|state| access(&mut state.disks[id.0], &mut state.random))
}

impl DiskId {
    /// Prepares the disk for the next process after the previous one was killed.
    pub(crate) fn restart(self, power: Power) {
        super::descriptors::release_locks(self);
        let done = with(self, |disk, random| disk.restart(power, random));
        if let Err(error) = done {
            scheduler::die(&format!("restarting a disk: {error}"));
        }
    }

    /// Deletes everything, as if a new disk had replaced a broken one.
    pub(crate) fn wipe(self) {
        let wiped = with(self, |disk, _| {
            disk.files.clear();
            disk.renamings.clear();
            fs::remove_dir_all(&disk.root)?;
            fs::create_dir(&disk.root)
        });
        if let Err(error) = wiped {
            scheduler::die(&format!("wiping a disk: {error}"));
        }
    }

    pub(super) fn name(self) -> String {
        with(self, |disk, _| disk.root.file_name().unwrap_or_default().display().to_string())
    }

    pub(crate) fn stats(self) -> DiskStats {
        with(self, |disk, _| disk.stats)
    }

    pub(crate) fn fail_next_sync(self) {
        with(self, |disk, _| disk.faults.fail_syncs += 1);
    }

    pub(crate) fn fail_next_write(self) {
        with(self, |disk, _| disk.faults.fail_writes += 1);
    }

    pub(crate) fn drop_next_write(self) {
        with(self, |disk, _| disk.faults.drop_writes += 1);
    }

    pub(crate) fn set_full(self, is_full: bool) {
        with(self, |disk, _| disk.faults.is_full = is_full);
    }

    pub(crate) fn set_slowness(self, factor: u64) {
        with(self, |disk, _| disk.faults.slowness = factor);
    }

    pub(crate) fn disturb_reads(self, fault: ReadFault) {
        with(self, |disk, _| disk.faults.reads = Some(fault));
    }

    /// Cuts the power during a later sync. At a random time, there is rarely any unsynced data.
    pub(crate) fn cut_power_after(self, syncs: u64) {
        with(self, |disk, _| disk.faults.syncs_until_cut = Some(syncs));
    }

    /// Flips a bit in each file with this extension.
    pub(crate) fn rot(self, extension: &str) {
        if let Err(error) = with(self, |disk, random| disk.rot(extension, random)) {
            scheduler::die(&format!("flipping a bit: {error}"));
        }
    }

    pub(crate) fn has_faults(self) -> bool {
        with(self, |disk, _| {
            let Faults { fail_syncs, fail_writes, is_full, .. } = disk.faults;
            is_full || fail_syncs + fail_writes > 0 || disk.faults.reads.is_some()
        })
    }

    /// Ends the current faults, and cancels those that have not occurred yet.
    pub(crate) fn heal(self) {
        with(self, |disk, _| disk.faults = Faults::default());
    }
}

impl Disk {
    fn new(root: &Path) -> io::Result<Self> {
        let nameless = root.with_extension("nameless");
        fs::create_dir_all(root)?;
        fs::create_dir_all(&nameless)?;
        Ok(Self {
            root: root.to_path_buf(),
            nameless,
            files: BTreeMap::new(),
            renamings: Vec::new(),
            next: 0,
            has_lost_power: false,
            faults: Faults::default(),
            stats: DiskStats::default(),
        })
    }

    /// Counts a sync, and returns whether the power fails before it is complete.
    pub(super) fn loses_power_now(&mut self) -> bool {
        let Some(left) = self.faults.syncs_until_cut else { return false };
        self.faults.syncs_until_cut = left.checked_sub(1);
        self.has_lost_power = left == 0;
        self.stats.interrupted_syncs += u64::from(self.has_lost_power);
        self.has_lost_power
    }

    fn rot(&mut self, extension: &str, random: &mut Random) -> io::Result<()> {
        for path in files(&self.root)? {
            if path.extension().is_none_or(|found| found != extension) {
                continue;
            }
            let content = self.content_at(&path)?;
            let pages = content.data_pages(0..u64::MAX);
            let Some(&page) = pages.get(random.below(pages.len() as u64) as usize) else {
                continue;
            };
            let mut bytes = content.page(page, content.length());
            let at = random.below(bytes.len() as u64) as usize;
            bytes[at] ^= 1 << random.below(8);
            content.write(&bytes, page * PAGE)?;
            self.stats.flipped_bits += 1;
        }
        Ok(())
    }

    pub(super) fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)?;
        self.renamings.push(Renaming::Created(to.to_path_buf()));
        Ok(())
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    pub(super) fn content(&mut self, inode: u64) -> io::Result<&mut Content> {
        let tracked =
            self.files.get_mut(&inode).ok_or(io::Error::from_raw_os_error(libc::EBADF))?;
        Ok(&mut tracked.content)
    }

    pub(super) fn content_at(&mut self, path: &Path) -> io::Result<&mut Content> {
        self.content(fs::metadata(path)?.ino())
    }

    /// Adds a new, empty file, and returns its inode. Its name is not synced yet.
    pub(super) fn created(&mut self, path: &Path) -> io::Result<u64> {
        let file = OpenOptions::new().write(true).open(path)?;
        let inode = file.metadata()?.ino();
        let (descriptors, synced_length, former, failed, syncs) = Default::default();
        self.next += 1;
        let (content, serial) = (Content::new(file), self.next);
        self.files.insert(
            inode,
            Tracked { content, serial, descriptors, synced_length, former, failed, syncs },
        );
        self.renamings.push(Renaming::Created(path.to_path_buf()));
        Ok(inode)
    }

    /// Makes all changes durable at once.
    pub(super) fn sync_all(&mut self) -> io::Result<()> {
        for tracked in self.files.values_mut() {
            (tracked.former, tracked.synced_length) = (BTreeMap::new(), tracked.content.length());
        }
        std::mem::take(&mut self.renamings).iter().try_for_each(|renaming| self.forget(renaming))
    }

    pub(super) fn opened(&mut self, inode: u64) {
        self.files.entry(inode).and_modify(|tracked| tracked.descriptors += 1);
    }

    pub(super) fn closed(&mut self, inode: u64) {
        self.files.entry(inode).and_modify(|tracked| tracked.descriptors -= 1);
        self.free_if_unused(inode);
    }

    /// Frees the content of a file that is not open and has no name.
    fn free_if_unused(&mut self, inode: u64) {
        if self.files.get(&inode).is_some_and(|it| it.descriptors == 0 && !it.content.is_linked()) {
            self.files.remove(&inode);
        }
    }

    /// Remembers the synced content of the pages that a write is about to change.
    pub(super) fn before_change(&mut self, inode: u64, range: Range<u64>, change: Change) {
        let Some(Tracked { content, synced_length, former, syncs, .. }) =
            self.files.get_mut(&inode)
        else {
            return;
        };
        let running = syncs.iter_mut().map(|sync| (sync.length, &mut sync.former));
        for (length, former) in running.chain([(*synced_length, former)]) {
            let pages = range.start / PAGE..range.end.min(length).div_ceil(PAGE);
            let pages =
                if change == Change::Zeros { content.data_pages(pages) } else { pages.collect() };
            for page in pages {
                former.entry(page).or_insert_with(|| content.page(page, length));
            }
        }
    }

    pub(super) fn length(&self, inode: u64) -> u64 {
        self.files.get(&inode).map_or(0, |tracked| tracked.content.length())
    }

    /// Returns whether a page in this byte range has not been allocated.
    pub(super) fn has_hole(&self, inode: u64, range: &Range<u64>) -> bool {
        let pages = range.start / PAGE..range.end.div_ceil(PAGE);
        let allocated = self.files.get(&inode).map(|one| one.content.data_pages(pages.clone()));
        allocated.is_some_and(|allocated| allocated.len() < pages.count())
    }

    /// Counts an operation that fails because the disk is full, and returns its error.
    pub(super) fn refuse_for_space(&mut self) -> libc::c_int {
        self.stats.refused_for_space += 1;
        libc::ENOSPC
    }

    /// Returns the id of the sync.
    pub(super) fn begin_sync(&mut self, inode: u64) -> u64 {
        self.next += 1;
        let (id, length) = (self.next, self.length(inode));
        if let Some(tracked) = self.files.get_mut(&inode) {
            tracked.syncs.push(RunningSync { id, length, former: BTreeMap::new() });
        }
        id
    }

    /// Ends a sync. Unless `is_stored`, it has no effect.
    pub(super) fn end_sync(&mut self, inode: u64, id: u64, is_stored: bool) {
        let Some(tracked) = self.files.get_mut(&inode) else { return };
        let Some(at) = tracked.syncs.iter().position(|sync| sync.id == id) else { return };
        let sync = tracked.syncs.remove(at);
        if is_stored {
            // This sync includes everything that the older ones would store.
            tracked.syncs.drain(..at);
            // A page that was changed again after a failed sync has now been written as a whole.
            tracked.failed.retain(|page, _| !tracked.former.contains_key(page));
            (tracked.former, tracked.synced_length) = (sync.former, sync.length);
        }
    }

    /// Records a failed sync. The changed pages are never written, but readers see the changes
    /// until a power failure.
    pub(super) fn sync_failed(&mut self, inode: u64) {
        self.stats.failed_syncs += 1;
        let length = self.length(inode);
        if let Some(tracked) = self.files.get_mut(&inode) {
            // Appended pages have never been stored, so the disk has zeros there.
            let appended = tracked.synced_length.div_ceil(PAGE)..length.div_ceil(PAGE);
            let zeros = |page| (page, vec![0; PAGE.min(length - page * PAGE) as usize]);
            let zeros = tracked.content.data_pages(appended).into_iter().map(zeros);
            for (page, bytes) in std::mem::take(&mut tracked.former).into_iter().chain(zeros) {
                tracked.failed.entry(page).or_insert(bytes);
            }
            tracked.synced_length = length;
        }
    }

    pub(super) fn drop_cached(&mut self, inode: u64, range: Range<u64>) -> io::Result<()> {
        let Some(Tracked { content, former, failed, .. }) = self.files.get_mut(&inode) else {
            return Ok(());
        };
        let pages = range.start.div_ceil(PAGE)..range.end / PAGE;
        // Pages that have changed again are dirty, so they stay in the cache.
        failed
            .extract_if(.., |page, _| pages.contains(page) && !former.contains_key(page))
            .try_for_each(|(page, stored)| content.write(&stored, page * PAGE))
    }

    pub(super) fn created_folder(&mut self, path: &Path) {
        self.renamings.push(Renaming::CreatedFolder(path.to_path_buf()));
    }

    fn new_nameless(&mut self) -> PathBuf {
        self.next += 1;
        self.nameless.join(self.next.to_string())
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        fs::symlink_metadata(from)?;
        let replaced = if to.exists() { Some(self.new_nameless()) } else { None };
        if let Some(replaced) = &replaced {
            fs::rename(to, replaced)?;
        }
        fs::rename(from, to)?;
        let (from, to) = (from.to_path_buf(), to.to_path_buf());
        self.renamings.push(Renaming::Moved { from, to, replaced });
        Ok(())
    }

    pub(super) fn remove(&mut self, path: &Path) -> io::Result<()> {
        fs::symlink_metadata(path)?;
        let kept = self.new_nameless();
        fs::rename(path, &kept)?;
        self.renamings.push(Renaming::Removed { path: path.to_path_buf(), kept });
        Ok(())
    }

    /// Syncs a directory: from now on, the names in it survive a power failure.
    pub(super) fn synced_folder(&mut self, folder: &Path) -> io::Result<()> {
        let (synced, open): (Vec<_>, Vec<_>) = std::mem::take(&mut self.renamings)
            .into_iter()
            .partition(|renaming| renaming.path().parent() == Some(folder));
        self.renamings = open;
        synced.iter().try_for_each(|renaming| self.forget(renaming))
    }

    /// Deletes the old file that this change removed or replaced. The file was kept only until a
    /// power failure could no longer undo the change.
    fn forget(&mut self, renaming: &Renaming) -> io::Result<()> {
        let gone = match renaming {
            Renaming::Moved { replaced: Some(gone), .. } | Renaming::Removed { kept: gone, .. } => {
                gone
            }
            _ => return Ok(()),
        };
        let inode = fs::metadata(gone)?.ino();
        fs::remove_file(gone)?;
        self.free_if_unused(inode);
        Ok(())
    }

    fn restart(&mut self, power: Power, random: &mut Random) -> io::Result<()> {
        if std::mem::take(&mut self.has_lost_power) || power == Power::Lost {
            self.lose_names(random)?;
            self.lose_pages(random)?;
        }
        // The descriptors and the syncs of the dead process no longer count.
        self.files.retain(|_, tracked| {
            tracked.descriptors = 0;
            tracked.syncs.clear();
            tracked.content.is_linked()
        });
        Ok(())
    }

    /// Undoes some of the latest unsynced changes to directories. Earlier ones survive, because a
    /// file system journals them in order.
    fn lose_names(&mut self, random: &mut Random) -> io::Result<()> {
        let renamings = std::mem::take(&mut self.renamings);
        let kept = random.below(renamings.len() as u64 + 1) as usize;
        for renaming in renamings[kept..].iter().rev() {
            self.stats.lost_names += 1;
            match renaming {
                Renaming::Created(path) => existing(fs::remove_file(path))?,
                Renaming::CreatedFolder(path) => existing(fs::remove_dir_all(path))?,
                Renaming::Removed { path, kept } => fs::rename(kept, path)?,
                Renaming::Moved { from, to, replaced } => {
                    existing(fs::rename(to, from))?;
                    if let Some(replaced) = replaced {
                        fs::rename(replaced, to)?;
                    }
                }
            }
        }
        renamings[..kept].iter().try_for_each(|renaming| self.forget(renaming))
    }

    fn lose_pages(&mut self, random: &mut Random) -> io::Result<()> {
        let mut files: Vec<_> = self.files.values_mut().collect();
        files.sort_unstable_by_key(|tracked| tracked.serial);
        for tracked in files {
            tracked.lose_pages(random, &mut self.stats)?;
            tracked.synced_length = tracked.content.length();
        }
        Ok(())
    }
}

impl Tracked {
    fn lose_pages(&mut self, random: &mut Random, stats: &mut DiskStats) -> io::Result<()> {
        let (content, keeps_length) = (&mut self.content, random.one_in(2));
        let length = content.length();
        for (page, former) in std::mem::take(&mut self.former) {
            let is_cut_off = page * PAGE >= length;
            if is_cut_off && keeps_length {
                continue;
            }
            let of = if is_cut_off { 1 } else { 2 };
            let (lost, kept) = restore(content, page, &former, random, of)?;
            stats.lost_pages += u64::from(lost > 0);
            stats.torn_pages += u64::from(lost > 0 && kept > 0);
        }
        // These pages hold even older content, so write them last.
        for (page, former) in std::mem::take(&mut self.failed) {
            restore(content, page, &former, random, 1)?;
            stats.lost_pages += 1;
        }
        if !keeps_length {
            return content.set_length(self.synced_length);
        }
        // The file's new length is on the disk, but the data beyond the old length may not be.
        for page in content.data_pages(self.synced_length.div_ceil(PAGE)..length.div_ceil(PAGE)) {
            if random.one_in(2) {
                content.write(&vec![0; PAGE.min(length - page * PAGE) as usize], page * PAGE)?;
                stats.lost_pages += 1;
            }
        }
        Ok(())
    }
}

pub(super) fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(PAGE as usize).all(|page| *page == [0; PAGE as usize][..page.len()])
}

/// Returns the contents of a directory, in the same order on every machine.
fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.sort_unstable();
    Ok(paths)
}

/// Returns all files in a directory and its subdirectories.
pub(super) fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in entries(folder)? {
        if path.is_dir() { found.extend(files(&path)?) } else { found.push(path) }
    }
    Ok(found)
}

/// Ignores a missing file, because its whole directory may have been removed.
fn existing(outcome: io::Result<()>) -> io::Result<()> {
    match outcome {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

impl Renaming {
    fn path(&self) -> &Path {
        match self {
            Self::Created(path) | Self::CreatedFolder(path) | Self::Removed { path, .. } => path,
            Self::Moved { to, .. } => to,
        }
    }
}

/// Reverts about one in `of` sectors of a page to its previous content. Returns how many sectors
/// were reverted, and how many keep the latest content.
fn restore(
    content: &mut Content,
    page: u64,
    former: &[u8],
    random: &mut Random,
    of: u64,
) -> io::Result<(usize, usize)> {
    let (mut lost, mut kept) = (0, 0);
    // Half of the time, the page is not torn: it loses either all of its sectors or none.
    let whole = random.below(4);
    for (n, sector) in former.chunks(SECTOR).enumerate() {
        let is_lost = of == 1 || whole == 0 || (whole > 1 && random.one_in(of));
        if is_lost {
            content.write(sector, page * PAGE + (n * SECTOR) as u64)?;
            lost += 1;
        } else {
            kept += 1;
        }
    }
    Ok((lost, kept))
}
