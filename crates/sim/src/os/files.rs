//! Replacements for the C library functions that read and modify files.
//!
//! They affect only files on simulated disks. Changes to these files are tracked, take virtual
//! time, and can fail. Reads take no time. Functions that only read metadata, such as `stat`, are
//! not replaced.

#![expect(unsafe_code, reason = "defines C library functions")]

use std::ffi::{CStr, OsStr, c_char, c_int, c_void};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use libc::{size_t, ssize_t};

use super::content::{Content, PAGE};
use super::descriptors::{OpenFile, Place, dispatch, is_orphaned, outcome, own_disk, place};
use super::disk::{self, Change, Disk};
use super::real::{self, set_errno};
use super::scheduler::{self, current_thread, with};
use super::steps;

/// Files that describe the real machine. They are hidden, so that a seed runs in the same way on
/// every machine.
const HOST_FILES: [&str; 3] = ["/etc/fstab", "/proc/self/cgroup", "/proc/self/mountinfo"];

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn close(file: c_int) -> c_int {
    if current_thread().is_some() {
        let open = with(|state| {
            let open = state.descriptors.get_mut(file as usize)?.take()?;
            state.process(open.owner).is_alive.then_some(open)
        });
        open.inspect(|open| disk::with(open.disk, |disk, _| disk.closed(open.inode)));
    }
    // SAFETY: The caller upholds the contract.
    unsafe { real::close(file) }
}

fn fail(error: c_int) -> c_int {
    set_errno(error);
    -1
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
    let opened = at_path(path, |disk| {
        let before = std::fs::metadata(path).ok();
        if disk.faults.is_full && before.is_none() && flags & libc::O_CREAT != 0 {
            return Err(disk.refuse_for_space());
        }
        let file = open();
        if file < 0 {
            return outcome(Err(io::Error::last_os_error()));
        }
        let (inode, is_folder) = match before {
            Some(found) => (found.ino(), found.is_dir()),
            None => (outcome(disk.created(path))?, false),
        };
        if flags & libc::O_TRUNC != 0 {
            disk.before_change(inode, 0..disk.length(inode), Change::Zeros);
            outcome(disk.content(inode).and_then(|content| content.set_length(0)))?;
        }
        disk.opened(inode);
        Ok((file, inode, is_folder))
    })?;
    let (Some((file, inode, is_folder)), Some(owner)) = (opened, super::current()) else {
        return Ok(None);
    };
    with(|state| {
        let open = state.process(owner).disk.map(|disk| OpenFile { owner, disk, inode, is_folder });
        let count = state.descriptors.len().max(file as usize + 1);
        state.descriptors.resize(count, None);
        state.descriptors[file as usize] = open;
    });
    Ok(Some(file))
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
    let simulated = |place: Place| {
        let from = place.advance(0);
        place.before_write(from, length as u64, Change::Bytes)?;
        // SAFETY: The caller passes a valid buffer of this length.
        let bytes = unsafe { std::slice::from_raw_parts(bytes.cast(), length) };
        place.with_content(|content| content.write(bytes, from))?;
        place.advance(length as ssize_t);
        Ok(length as ssize_t)
    };
    // SAFETY: The caller upholds the contract.
    dispatch(file, simulated, || unsafe { real::write(file, bytes, length) })
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn read(file: c_int, bytes: *mut c_void, length: size_t) -> ssize_t {
    let simulated = |place: Place| {
        // SAFETY: The caller passes a valid buffer of this length.
        let buffer = unsafe { std::slice::from_raw_parts_mut(bytes.cast(), length) };
        let from = place.advance(0);
        let count = place.with_content(|content| Ok(content.read(buffer, from) as ssize_t))?;
        place.advance(count);
        Ok(count)
    };
    // SAFETY: The caller upholds the contract.
    dispatch(file, simulated, || unsafe { real::read(file, bytes, length) })
}

#[unsafe(no_mangle)]
extern "C" fn lseek64(file: c_int, offset: i64, whence: c_int) -> i64 {
    // SAFETY: Has no preconditions.
    let seek = |offset, whence| unsafe { real::lseek64(file, offset, whence) };
    let simulated = |place: Place| {
        let find = match whence {
            libc::SEEK_DATA => Content::next_data,
            libc::SEEK_HOLE => Content::next_hole,
            _ => return Ok(seek(offset, whence)),
        };
        let found = place.with_content(|content| Ok(find(content, offset.cast_unsigned())))?;
        Ok(seek(found.ok_or(libc::ENXIO)?.cast_signed(), libc::SEEK_SET))
    };
    dispatch(file, simulated, || seek(offset, whence))
}

/// Defines functions that the simulated code does not use for files. On the real file, they would
/// silently read zeros or lose their bytes.
macro_rules! unsupported {
    ($($name:ident($file:ident: c_int $(, $arg:ident: $type:ty)*);)*) => {$(
        /// # Safety
        /// The caller must uphold the contract of the C function.
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($file: c_int $(, $arg: $type)*) -> ssize_t {
            let simulated = |_| scheduler::die(concat!(stringify!($name), " is not simulated"));
            // SAFETY: The caller upholds the contract.
            dispatch($file, simulated, || unsafe { real::$name($file $(, $arg)*) })
        }
    )*};
}

unsupported! {
    readv(file: c_int, slices: *const libc::iovec, count: c_int);
    writev(file: c_int, slices: *const libc::iovec, count: c_int);
    copy_file_range(
        file: c_int, from: *mut i64, target: c_int, to: *mut i64, length: size_t, flags: u32
    );
}

#[unsafe(no_mangle)]
extern "C" fn flock(file: c_int, operation: c_int) -> c_int {
    // SAFETY: Has no preconditions.
    if is_orphaned(file) { 0 } else { unsafe { real::flock(file, operation) } }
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
    let simulated = |place: Place| {
        // SAFETY: The caller passes a valid buffer of this length.
        let bytes = unsafe { std::slice::from_raw_parts(bytes.cast(), length) };
        place.write_at(&[bytes], offset.cast_unsigned())
    };
    // SAFETY: The caller upholds the contract.
    dispatch(file, simulated, || unsafe { real::pwrite64(file, bytes, length, offset) })
}

#[unsafe(no_mangle)]
extern "C" fn ftruncate64(file: c_int, length: i64) -> c_int {
    let simulated = |place: Place| {
        let (end, now) = (length.cast_unsigned(), place.length());
        place.before_write(end.min(now), end.abs_diff(now), Change::Zeros)?;
        place.with_content(|content| content.set_length(end).map(|()| 0))
    };
    // SAFETY: Has no preconditions.
    dispatch(file, simulated, || unsafe { real::ftruncate64(file, length) })
}

#[unsafe(no_mangle)]
extern "C" fn fsync(file: c_int) -> c_int {
    // SAFETY: Has no preconditions.
    dispatch(file, |place| place.sync().map(|()| 0), || unsafe { real::fsync(file) })
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    // SAFETY: Has no preconditions.
    dispatch(file, |place| place.sync().map(|()| 0), || unsafe { real::fdatasync(file) })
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
    let simulated = |place: Place| {
        // SAFETY: The caller passes this many valid slices.
        let slices: Vec<&[u8]> = unsafe {
            let all = std::slice::from_raw_parts(slices, count as usize).iter();
            all.map(|one| std::slice::from_raw_parts(one.iov_base.cast(), one.iov_len)).collect()
        };
        place.write_at(&slices, offset.cast_unsigned())
    };
    // SAFETY: The caller upholds the contract.
    dispatch(file, simulated, || unsafe { real::pwritev64(file, slices, count, offset) })
}

/// Allocates space or punches a hole. Like a write, this is durable only after a sync.
#[unsafe(no_mangle)]
extern "C" fn fallocate64(file: c_int, mode: c_int, offset: i64, length: i64) -> c_int {
    // SAFETY: Has no preconditions.
    let real = || unsafe { real::fallocate64(file, mode, offset, length) };
    let simulated = |place: Place| {
        let (from, length) = (offset.cast_unsigned(), length.cast_unsigned());
        place.before_write_at(from, length, Change::Zeros)?;
        if mode & libc::FALLOC_FL_PUNCH_HOLE != 0 {
            return place.with_content(|content| {
                content.punch(from..from + length);
                Ok(0)
            });
        }
        // The real file gets the space, so that `stat` reports it.
        place.with_content(|content| content.extend_to(from + length).map(|()| real()))
    };
    dispatch(file, simulated, real)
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

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pread64(
    file: c_int,
    bytes: *mut c_void,
    length: size_t,
    offset: i64,
) -> ssize_t {
    let simulated = |place: Place| {
        // SAFETY: The caller passes a valid buffer of this length.
        let buffer = unsafe { std::slice::from_raw_parts_mut(bytes.cast(), length) };
        place.read_at(buffer, offset.cast_unsigned())
    };
    // SAFETY: The caller upholds the contract.
    dispatch(file, simulated, || unsafe { real::pread64(file, bytes, length, offset) })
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
            status.f_frsize = PAGE;
            status.f_blocks = (64 << 30) / PAGE;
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
