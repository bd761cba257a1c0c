//! Replacements for the C library functions that read and modify files.
//!
//! They affect only files on simulated disks: changes to these files are tracked, take virtual
//! time, and can fail. Functions that only read metadata, such as `stat`, are not replaced.

#![expect(unsafe_code, reason = "defines C library functions")]

use std::ffi::{CStr, OsStr, c_char, c_int, c_void};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use libc::{size_t, ssize_t};

use super::disk::{self, Change, Disk, DiskId, ReadFault};
use super::real::{self, set_errno};
use super::scheduler::{self, ThreadId, current_thread, with};
use super::steps;
use crate::planted::Bug;

/// Virtual duration of a write to the page cache, in nanoseconds.
const WRITE: u64 = 4_000;
/// Minimum duration of a sync, in nanoseconds. A random time of up to `SYNC_SPREAD` is added.
const SYNC: u64 = 100_000;
const SYNC_SPREAD: u64 = 900_000;

/// Files that describe the real machine. They are hidden, so that a seed runs in the same way on
/// every machine.
const HOST_FILES: [&str; 3] = ["/etc/fstab", "/proc/self/cgroup", "/proc/self/mountinfo"];

/// An open file or directory on the disk of the calling process.
#[derive(Clone, Copy)]
struct Place {
    me: ThreadId,
    disk: DiskId,
    file: c_int,
    inode: u64,
    is_folder: bool,
}

/// Returns the disk of the calling process, or an error if this process has been killed.
fn own_disk(me: ThreadId) -> Result<Option<DiskId>, c_int> {
    with(|state| {
        let pid = state.process_of(me);
        let process = state.process(pid);
        match process.disk {
            Some(_) if !process.is_alive => Err(libc::EIO),
            disk => Ok(disk),
        }
    })
}

/// Inode of each descriptor that is a regular file, or zero if it is unknown.
static INODES: [AtomicU64; 4096] = [const { AtomicU64::new(0) }; 4096];

/// Returns the inode of an open file or directory, and whether it is a directory.
fn identify(file: c_int) -> Option<(u64, bool)> {
    let cached = INODES.get(file as usize);
    if let Some(inode @ 1..) = cached.map(|inode| inode.load(Ordering::Relaxed)) {
        return Some((inode, false));
    }
    // SAFETY: All-zero bytes are a valid `stat64`, and the pointer is valid.
    let status = unsafe {
        let mut status: libc::stat64 = std::mem::zeroed();
        (libc::fstat64(file, &raw mut status) == 0).then_some(status)?
    };
    match status.st_mode & libc::S_IFMT {
        // The C library closes directories without `close`, so they are not cached.
        libc::S_IFDIR => Some((status.st_ino, true)),
        libc::S_IFREG => {
            cached.inspect(|inode| inode.store(status.st_ino, Ordering::Relaxed));
            Some((status.st_ino, false))
        }
        _ => None,
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn close(file: c_int) -> c_int {
    INODES.get(file as usize).inspect(|inode| inode.store(0, Ordering::Relaxed));
    // SAFETY: The caller upholds the contract.
    unsafe { real::close(file) }
}

/// Returns the simulated file behind this file descriptor, or `None` for any other file.
fn place(file: c_int) -> Result<Option<Place>, c_int> {
    let Some(me) = current_thread() else { return Ok(None) };
    // Processes that have been killed may still write to the terminal.
    if file <= 2 {
        return Ok(None);
    }
    let Some((inode, is_folder)) = identify(file) else { return Ok(None) };
    let Some(disk) = own_disk(me)? else { return Ok(None) };
    let is_here = is_folder || disk::with(disk, |disk, _| disk.is_tracked(inode));
    Ok(is_here.then_some(Place { me, disk, file, inode, is_folder }))
}

fn fail(error: c_int) -> c_int {
    set_errno(error);
    -1
}

fn outcome(done: io::Result<()>) -> Result<(), c_int> {
    done.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO))
}

impl Place {
    /// Prepares a write to this range, or returns the error with which the write must fail.
    fn before_write(self, from: u64, length: u64, change: Change) -> Result<(), c_int> {
        steps::before(self.disk, "writes", || path_of_open(self.file));
        let switch = with(|state| {
            state.now += WRITE;
            state.count_step(self.me);
            state.trace.disk(state.now, "write", from, length);
            state.random.one_in(8)
        });
        if switch {
            scheduler::step_aside(self.me);
        }
        own_disk(self.me)?;
        disk::with(self.disk, |disk, _| {
            if disk.faults.fail_writes > 0 {
                disk.faults.fail_writes -= 1;
                disk.stats.failed_writes += 1;
                return Err(libc::EIO);
            }
            if disk.faults.is_full && from + length > disk.length(self.inode) {
                return Err(disk.refuse_for_space());
            }
            outcome(disk.before_change(self.inode, from..from + length, change))
        })
    }

    fn sync(self) -> Result<(), c_int> {
        steps::before(self.disk, "syncs", || path_of_open(self.file));
        let (id, took) = disk::with(self.disk, |disk, random| {
            let hiccup = if random.one_in(200) { 40 } else { 1 };
            let slowness = disk.faults.slowness.max(1);
            disk.stats.slow_syncs += u64::from(slowness > 1);
            (disk.begin_sync(self.inode), (SYNC + random.below(SYNC_SPREAD)) * hiccup * slowness)
        });
        scheduler::sleep(self.me, took);
        own_disk(self.me)?;
        if disk::with(self.disk, |disk, _| disk.loses_power_now()) {
            super::kill(with(|state| state.process_of(self.me)));
            return Err(libc::EIO);
        }
        with(|state| state.trace.disk(state.now, "sync", 0, took));
        let is_skipped = self.is_skipped();
        disk::with(self.disk, |disk, _| {
            let fails = disk.faults.fail_syncs > 0;
            disk.end_sync(self.inode, id, !is_skipped && !fails);
            if fails {
                disk.faults.fail_syncs -= 1;
                outcome(disk.sync_failed(self.inode))?;
                return if Bug::IgnoredSyncError.is_planted() { Ok(()) } else { Err(libc::EIO) };
            }
            if self.is_folder && !is_skipped {
                let folder = std::fs::read_link(format!("/proc/self/fd/{}", self.file));
                return outcome(folder.and_then(|folder| disk.synced_folder(&folder)));
            }
            Ok(())
        })
    }

    fn length(self) -> u64 {
        disk::with(self.disk, |disk, _| disk.length(self.inode))
    }

    /// Whether a planted bug skips this sync.
    fn is_skipped(self) -> bool {
        (Bug::NoFolderSync.is_planted() && self.is_folder)
            || (Bug::ReplyBeforeSync.is_planted() && has_extension(self.file, disk::LOG))
            || (Bug::UnsyncedBlock.is_planted() && has_extension(self.file, disk::CONTAINER))
    }
}

fn path_of_open(file: c_int) -> PathBuf {
    std::fs::read_link(format!("/proc/self/fd/{file}")).unwrap_or_default()
}

fn has_extension(file: c_int, wanted: &str) -> bool {
    path_of_open(file).extension().is_some_and(|extension| extension == wanted)
}

/// Prepares a write to this range of any file.
fn before_write(file: c_int, offset: i64, length: u64, change: Change) -> Result<(), c_int> {
    let Some(place) = place(file)? else { return Ok(()) };
    let range = offset.cast_unsigned()..offset.cast_unsigned() + length;
    // Logs are filled with zeros in advance, which the simulation stores as holes.
    disk::with(place.disk, |disk, _| {
        let needs_space = disk.faults.is_full
            && !has_extension(file, disk::LOG)
            && disk.has_hole(place.inode, &range);
        if needs_space { Err(disk.refuse_for_space()) } else { Ok(()) }
    })?;
    place.before_write(range.start, length, change)
}

/// Returns whether the disk acknowledges this write without storing it.
fn is_dropped(file: c_int) -> bool {
    let Some(Ok(Some(disk))) = current_thread().map(own_disk) else { return false };
    disk::with(disk, |disk, _| {
        let is_hit = disk.faults.drop_writes > 0 && has_extension(file, disk::CONTAINER);
        disk.faults.drop_writes -= u32::from(is_hit);
        disk.stats.dropped_writes += u64::from(is_hit);
        is_hit
    })
}

/// Returns whether a planted bug ignores this error of a write.
fn is_ignored(file: c_int, error: c_int) -> bool {
    Bug::SkippedWhenFull.is_planted()
        && error == libc::ENOSPC
        && has_extension(file, disk::CONTAINER)
}

/// Minimum length of a write of zeros that is stored as a hole. This only saves time: the log fills
/// its segments with zeros, and a short run uses a small part of them.
const MANY_ZEROS: usize = 128 << 10;

/// Writes zeros as a hole, and returns whether this succeeded.
fn write_hole(file: c_int, offset: i64, length: usize) -> bool {
    const PUNCH: c_int = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE;
    let length = length as i64;
    // SAFETY: The buffer has one byte.
    unsafe {
        real::pwrite64(file, [0u8].as_ptr().cast(), 1, offset + length - 1) == 1
            && real::fallocate64(file, PUNCH, offset, length) == 0
    }
}

/// # Safety
/// The path must be a valid C string.
unsafe fn path_of(path: *const c_char) -> PathBuf {
    // SAFETY: See above.
    PathBuf::from(OsStr::from_bytes(unsafe { CStr::from_ptr(path) }.to_bytes()))
}

/// Runs `change` with the disk of the process, if the path is on it.
fn at_path<T>(
    path: &Path,
    change: impl FnOnce(&mut Disk) -> Result<T, c_int>,
) -> Result<Option<T>, c_int> {
    let Some(me) = current_thread() else { return Ok(None) };
    if !path.starts_with("/dev/shm") {
        return Ok(None);
    }
    let Some(disk) = own_disk(me)? else { return Ok(None) };
    disk::with(disk, |disk, _| disk.contains(path).then(|| change(disk)).transpose())
}

/// Records a step that changes a directory, and then runs `change` as [`at_path`] does.
fn change_name<T>(
    operation: &str,
    path: &Path,
    change: impl FnOnce(&mut Disk) -> Result<T, c_int>,
) -> Result<Option<T>, c_int> {
    if let Some(Ok(Some(disk))) = current_thread().map(own_disk) {
        steps::before(disk, operation, || path);
    }
    at_path(path, change)
}

/// Opens a file on the disk of the process. Returns `None` for other files.
fn open_file(
    path: &Path,
    flags: c_int,
    open: impl FnOnce() -> c_int,
) -> Result<Option<c_int>, c_int> {
    if HOST_FILES.iter().any(|hidden| path == Path::new(hidden)) {
        return Err(libc::ENOENT);
    }
    let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
    at_path(path, |disk| {
        let before = std::fs::metadata(path).ok();
        if disk.faults.is_full && before.is_none() && flags & libc::O_CREAT != 0 {
            return Err(disk.refuse_for_space());
        }
        if let Some(before) = before.as_ref().filter(|_| flags & libc::O_TRUNC != 0) {
            outcome(disk.opened(path, true))?;
            let inode = std::os::unix::fs::MetadataExt::ino(before);
            outcome(disk.before_change(inode, 0..before.len(), Change::Zeros))?;
        }
        let file = open();
        if file >= 0 && writes {
            outcome(disk.opened(path, before.is_some()))?;
        }
        Ok(file)
    })
}

/// # Safety
/// The caller must uphold the contract of the C function, but may omit `mode` unless it creates a
/// file.
#[unsafe(no_mangle)]
unsafe extern "C" fn open64(path: *const c_char, flags: c_int, mode: u32) -> c_int {
    // SAFETY: The caller upholds the contract.
    let open = || unsafe { real::open64(path, flags, mode) };
    if current_thread().is_none() {
        return open();
    }
    // SAFETY: The caller upholds the contract.
    match open_file(&unsafe { path_of(path) }, flags, open) {
        Ok(Some(file)) => file,
        Ok(None) => open(),
        Err(error) => fail(error),
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn write(file: c_int, bytes: *const c_void, length: size_t) -> ssize_t {
    let ready = place(file).and_then(|place| match place {
        Some(place) => {
            // SAFETY: Has no preconditions.
            let from = unsafe { libc::lseek64(file, 0, libc::SEEK_CUR) };
            place.before_write(u64::try_from(from).unwrap_or(0), length as u64, Change::Bytes)
        }
        None => Ok(()),
    });
    match ready {
        // SAFETY: The caller upholds the contract.
        Ok(()) => unsafe { real::write(file, bytes, length) },
        Err(error) => fail(error) as ssize_t,
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pwrite64(
    file: c_int,
    bytes: *const c_void,
    length: size_t,
    offset: i64,
) -> ssize_t {
    // SAFETY: The caller passes a valid buffer of this length.
    let content = unsafe { std::slice::from_raw_parts(bytes.cast::<u8>(), length) };
    let is_hole = length >= MANY_ZEROS && disk::is_zero(content);
    let change = if is_hole { Change::Zeros } else { Change::Bytes };
    match before_write(file, offset, length as u64, change) {
        Ok(()) if is_dropped(file) || is_hole && write_hole(file, offset, length) => {
            length as ssize_t
        }
        // SAFETY: The caller upholds the contract.
        Ok(()) => unsafe { real::pwrite64(file, bytes, length, offset) },
        Err(error) if is_ignored(file, error) => length as ssize_t,
        Err(error) => fail(error) as ssize_t,
    }
}

#[unsafe(no_mangle)]
extern "C" fn ftruncate64(file: c_int, length: i64) -> c_int {
    let ready = place(file).and_then(|place| match place {
        Some(place) => {
            let (end, now) = (length.cast_unsigned(), place.length());
            place.before_write(end.min(now), end.abs_diff(now), Change::Zeros)
        }
        None => Ok(()),
    });
    match ready {
        // SAFETY: Has no preconditions.
        Ok(()) => unsafe { real::ftruncate64(file, length) },
        Err(error) => fail(error),
    }
}

/// Syncs a simulated file. Returns `None` for other files.
fn sync(file: c_int) -> Option<c_int> {
    match place(file) {
        Ok(None) => None,
        Ok(Some(place)) => Some(place.sync().map_or_else(fail, |()| 0)),
        Err(error) => Some(fail(error)),
    }
}

#[unsafe(no_mangle)]
extern "C" fn fsync(file: c_int) -> c_int {
    // SAFETY: Has no preconditions.
    sync(file).unwrap_or_else(|| unsafe { real::fsync(file) })
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    // SAFETY: Has no preconditions.
    sync(file).unwrap_or_else(|| unsafe { real::fdatasync(file) })
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn rename(from: *const c_char, to: *const c_char) -> c_int {
    if current_thread().is_some() {
        // SAFETY: The caller upholds the contract.
        let (from, to) = unsafe { (path_of(from), path_of(to)) };
        match change_name("renames", &from, |disk| outcome(disk.rename(&from, &to))) {
            Ok(Some(())) => return 0,
            Ok(None) => {}
            Err(error) => return fail(error),
        }
    }
    // SAFETY: The caller upholds the contract.
    unsafe { real::rename(from, to) }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn unlink(path: *const c_char) -> c_int {
    if current_thread().is_some() {
        // SAFETY: The caller upholds the contract.
        let gone = unsafe { path_of(path) };
        match change_name("removes", &gone, |disk| outcome(disk.remove(&gone))) {
            Ok(Some(())) => return 0,
            // Another process can run the destructors of a dead one, if it has the last reference.
            Ok(None) if with(|state| state.disks.iter().any(|disk| disk.contains(&gone))) => {
                return fail(libc::EIO);
            }
            Ok(None) => {}
            Err(error) => return fail(error),
        }
    }
    // SAFETY: The caller upholds the contract.
    unsafe { real::unlink(path) }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn mkdir(path: *const c_char, mode: u32) -> c_int {
    if current_thread().is_some() {
        // SAFETY: The caller upholds the contract.
        let folder = unsafe { path_of(path) };
        // SAFETY: As above.
        let make = || unsafe { real::mkdir(path, mode) };
        let made = change_name("creates", &folder, |disk| {
            let made = make();
            if made == 0 {
                disk.created_folder(&folder);
            }
            Ok(made)
        });
        match made {
            Ok(Some(made)) => return made,
            Ok(None) => {}
            Err(error) => return fail(error),
        }
    }
    // SAFETY: The caller upholds the contract.
    unsafe { real::mkdir(path, mode) }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pwritev64(
    file: c_int,
    slices: *const libc::iovec,
    count: c_int,
    offset: i64,
) -> ssize_t {
    // SAFETY: The caller passes this many slices.
    let all = unsafe { std::slice::from_raw_parts(slices, count as usize) };
    let length: size_t = all.iter().map(|slice| slice.iov_len).sum();
    match before_write(file, offset, length as u64, Change::Bytes) {
        Ok(()) if is_dropped(file) => length as ssize_t,
        // SAFETY: The caller upholds the contract.
        Ok(()) => unsafe { real::pwritev64(file, slices, count, offset) },
        Err(error) if is_ignored(file, error) => length as ssize_t,
        Err(error) => fail(error) as ssize_t,
    }
}

/// Allocates space or punches a hole. Like a write, this is durable only after a sync.
#[unsafe(no_mangle)]
extern "C" fn fallocate64(file: c_int, mode: c_int, offset: i64, length: i64) -> c_int {
    match before_write(file, offset, length.cast_unsigned(), Change::Zeros) {
        // SAFETY: Has no preconditions.
        Ok(()) => unsafe { real::fallocate64(file, mode, offset, length) },
        Err(error) => fail(error),
    }
}

/// Drops cached pages. After a failed sync, the next read returns the old data from the disk.
#[unsafe(no_mangle)]
extern "C" fn posix_fadvise64(file: c_int, offset: i64, length: i64, advice: c_int) -> c_int {
    let (from, length) = (offset.cast_unsigned(), length.cast_unsigned());
    let end = if length == 0 { u64::MAX } else { from + length };
    match place(file) {
        Ok(Some(place)) if advice == libc::POSIX_FADV_DONTNEED => {
            let dropped =
                disk::with(place.disk, |disk, _| disk.drop_cached(place.inode, from..end));
            outcome(dropped).err().unwrap_or(0)
        }
        // SAFETY: Has no preconditions.
        Ok(_) => unsafe { real::posix_fadvise64(file, offset, length.cast_signed(), advice) },
        Err(error) => error,
    }
}

/// Returns the fault of the next read. Only reads of container files have faults.
fn read_fault(file: c_int) -> Option<ReadFault> {
    let disk = own_disk(current_thread()?).ok()??;
    disk::with(disk, |disk, random| {
        let fault = disk.faults.reads?;
        let is_hit = has_extension(file, disk::CONTAINER) && random.one_in(3);
        disk.stats.bad_reads += u64::from(is_hit);
        is_hit.then_some(fault)
    })
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pread64(
    file: c_int,
    bytes: *mut c_void,
    length: size_t,
    offset: i64,
) -> ssize_t {
    let offset = match read_fault(file) {
        Some(ReadFault::Error) => return fail(libc::EIO) as ssize_t,
        Some(ReadFault::Misdirected) => (offset - disk::PAGE.cast_signed()).max(0),
        Some(ReadFault::Stale) => {
            // SAFETY: The caller passes a valid buffer of this length.
            unsafe { bytes.write_bytes(0, length) };
            return length as ssize_t;
        }
        None => offset,
    };
    // SAFETY: The caller upholds the contract.
    unsafe { real::pread64(file, bytes, length, offset) }
}

/// Reads into the first slice. Half of the reads that must not wait miss the page cache.
///
/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn preadv64v2(
    file: c_int,
    slices: *const libc::iovec,
    count: c_int,
    offset: i64,
    flags: c_int,
) -> ssize_t {
    if count == 0 {
        return 0;
    }
    if flags & libc::RWF_NOWAIT != 0 && current_thread().is_some() && super::below(2) == 0 {
        return fail(libc::EAGAIN) as ssize_t;
    }
    // SAFETY: The caller passes at least one valid slice.
    unsafe { pread64(file, (*slices).iov_base, (*slices).iov_len, offset) }
}

/// Reports a disk of 64 GiB that is either half full or full, whatever the real machine has.
///
/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn statvfs64(path: *const c_char, status: *mut libc::statvfs64) -> c_int {
    // SAFETY: The caller upholds the contract.
    let (found, path) = unsafe { (real::statvfs64(path, status), path_of(path)) };
    if found != 0 {
        return found;
    }
    match at_path(&path, |disk| Ok(disk.faults.is_full)) {
        Ok(Some(is_full)) => {
            // SAFETY: The real function has initialized the status.
            let status = unsafe { &mut *status };
            status.f_frsize = disk::PAGE;
            status.f_blocks = (64 << 30) / disk::PAGE;
            status.f_bfree = if is_full { 0 } else { status.f_blocks / 2 };
            status.f_bavail = status.f_bfree;
            0
        }
        Ok(None) => 0,
        Err(error) => fail(error),
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn linkat(
    from_folder: c_int,
    from: *const c_char,
    to_folder: c_int,
    to: *const c_char,
    flags: c_int,
) -> c_int {
    // SAFETY: The caller upholds the contract.
    let (old, new) = unsafe { (path_of(from), path_of(to)) };
    match change_name("links", &new, |disk| outcome(disk.link(&old, &new))) {
        Ok(Some(())) => 0,
        // SAFETY: The caller upholds the contract.
        Ok(None) => unsafe { real::linkat(from_folder, from, to_folder, to, flags) },
        Err(error) => fail(error),
    }
}
