//! Operations on open files of simulated disks, with their virtual time and their faults.

#![expect(unsafe_code, reason = "calls C library functions")]

use std::ffi::c_int;
use std::io;
use std::path::PathBuf;

use libc::ssize_t;

use super::content::{Content, PAGE};
use super::disk::{self, Change, DiskId, ReadFault};
use super::real::{self, set_errno};
use super::scheduler::{self, Pid, ThreadId, current_thread, with};
use super::steps;
use crate::planted::Bug;

/// Virtual duration of a write to the page cache, in nanoseconds.
const WRITE: u64 = 4_000;
/// Minimum duration of a sync, in nanoseconds. A random time of up to `SYNC_SPREAD` is added.
const SYNC: u64 = 100_000;
const SYNC_SPREAD: u64 = 900_000;

/// Minimum length of a write of zeros that is stored as a hole. This only saves time: the log fills
/// its segments with zeros, and a short run uses a small part of them.
const MANY_ZEROS: usize = 128 << 10;

/// A file or directory that a process has opened on its disk.
#[derive(Clone, Copy)]
pub(super) struct OpenFile {
    pub(super) owner: Pid,
    pub(super) disk: DiskId,
    pub(super) inode: u64,
    pub(super) is_folder: bool,
}

/// An [`OpenFile`] that a thread is using.
#[derive(Clone, Copy)]
pub(super) struct Place {
    me: ThreadId,
    pub(super) disk: DiskId,
    file: c_int,
    pub(super) inode: u64,
    is_folder: bool,
}

/// Returns the disk of the calling process, or an error if this process has been killed.
pub(super) fn own_disk(me: ThreadId) -> Result<Option<DiskId>, c_int> {
    with(|state| {
        let pid = state.process_of(me);
        let process = state.process(pid);
        match process.disk {
            Some(_) if !process.is_alive => Err(libc::EIO),
            disk => Ok(disk),
        }
    })
}

/// Returns the simulated file behind this file descriptor, or `None` for any other file. Fails if
/// the process that opened the file has been killed, because the next process may be using it.
pub(super) fn place(file: c_int) -> Result<Option<Place>, c_int> {
    let Some(me) = current_thread() else { return Ok(None) };
    with(|state| match state.descriptors.get(file as usize).copied().flatten() {
        None => Ok(None),
        Some(open) if !state.process(open.owner).is_alive => Err(libc::EIO),
        Some(OpenFile { disk, inode, is_folder, .. }) => {
            Ok(Some(Place { me, disk, file, inode, is_folder }))
        }
    })
}

/// Runs `simulated` for a simulated file, and `real` for any other one. Returns the result in the
/// form of a C function.
pub(super) fn dispatch<T: From<i8>>(
    file: c_int,
    simulated: impl FnOnce(Place) -> Result<T, c_int>,
    real: impl FnOnce() -> T,
) -> T {
    let result = place(file).and_then(|place| place.map_or_else(|| Ok(real()), simulated));
    result.unwrap_or_else(|error| {
        set_errno(error);
        T::from(-1)
    })
}

/// Returns whether the process that opened a file has been killed. Its threads still run, but they
/// must not take locks that its successor needs.
pub(super) fn is_orphaned(file: c_int) -> bool {
    place(file).is_err()
}

/// Releases the locks on all files of a disk, as the kernel does when their process ends.
pub(super) fn release_locks(disk: DiskId) {
    with(|state| {
        for (file, open) in (0..).zip(&state.descriptors) {
            if open.is_some_and(|open| open.disk == disk) {
                // SAFETY: All-zero bytes describe the whole file, and the pointer is valid.
                unsafe {
                    let all = libc::flock { l_type: libc::F_UNLCK as _, ..std::mem::zeroed() };
                    libc::fcntl(file, libc::F_OFD_SETLK, &raw const all);
                    real::flock(file, libc::LOCK_UN);
                }
            }
        }
    });
}

pub(super) fn outcome<T>(done: io::Result<T>) -> Result<T, c_int> {
    done.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO))
}

impl Place {
    /// Fails if the calling process or the owner of the file was killed while the thread waited.
    fn check_alive(self) -> Result<(), c_int> {
        own_disk(self.me).and(place(self.file)).map(drop)
    }

    /// Prepares a write to this range, or returns the error with which the write must fail.
    pub(super) fn before_write(self, from: u64, length: u64, change: Change) -> Result<(), c_int> {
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
        self.check_alive()?;
        disk::with(self.disk, |disk, _| {
            if disk.faults.fail_writes > 0 {
                disk.faults.fail_writes -= 1;
                disk.stats.failed_writes += 1;
                return Err(libc::EIO);
            }
            if disk.faults.is_full && from + length > disk.length(self.inode) {
                return Err(disk.refuse_for_space());
            }
            disk.before_change(self.inode, from..from + length, change);
            Ok(())
        })
    }

    /// Like [`Self::before_write`], but also fails if the disk is full and the range has a hole.
    pub(super) fn before_write_at(
        self,
        from: u64,
        length: u64,
        change: Change,
    ) -> Result<(), c_int> {
        // Logs are filled with zeros in advance, which the simulation stores as holes.
        disk::with(self.disk, |disk, _| {
            let needs_space = disk.faults.is_full
                && !has_extension(self.file, disk::LOG)
                && disk.has_hole(self.inode, &(from..from + length));
            if needs_space { Err(disk.refuse_for_space()) } else { Ok(()) }
        })?;
        self.before_write(from, length, change)
    }

    pub(super) fn with_content<T>(
        self,
        access: impl FnOnce(&mut Content) -> io::Result<T>,
    ) -> Result<T, c_int> {
        disk::with(self.disk, |disk, _| outcome(disk.content(self.inode).and_then(access)))
    }

    /// Writes slices one after the other, and returns their total length.
    pub(super) fn write_at(self, slices: &[&[u8]], offset: u64) -> Result<ssize_t, c_int> {
        let length: usize = slices.iter().map(|slice| slice.len()).sum();
        let is_hole = length >= MANY_ZEROS && slices.iter().all(|slice| disk::is_zero(slice));
        let change = if is_hole { Change::Zeros } else { Change::Bytes };
        let end = offset + length as u64;
        match self.before_write_at(offset, length as u64, change) {
            Ok(()) if self.drops_write() => {}
            Ok(()) if is_hole => self.with_content(|content| {
                content.punch(offset..end);
                content.extend_to(end)
            })?,
            Ok(()) => self.with_content(|content| {
                content.extend_to(end)?;
                let write =
                    |at, slice: &&[u8]| content.write(slice, at).map(|()| at + slice.len() as u64);
                slices.iter().try_fold(offset, write).map(drop)
            })?,
            Err(error) if is_ignored(self.file, error) => {}
            Err(error) => return Err(error),
        }
        Ok(length as ssize_t)
    }

    /// Returns whether the disk acknowledges this write without storing it.
    fn drops_write(self) -> bool {
        disk::with(self.disk, |disk, _| {
            let is_hit = disk.faults.drop_writes > 0 && has_extension(self.file, disk::CONTAINER);
            disk.faults.drop_writes -= u32::from(is_hit);
            disk.stats.dropped_writes += u64::from(is_hit);
            is_hit
        })
    }

    /// Returns the number of bytes read. Only reads of container files have faults.
    pub(super) fn read_at(self, buffer: &mut [u8], offset: u64) -> Result<ssize_t, c_int> {
        let fault = disk::with(self.disk, |disk, random| {
            let fault = disk.faults.reads?;
            let is_hit = has_extension(self.file, disk::CONTAINER) && random.one_in(3);
            disk.stats.bad_reads += u64::from(is_hit);
            is_hit.then_some(fault)
        });
        let offset = match fault {
            Some(ReadFault::Error) => return Err(libc::EIO),
            Some(ReadFault::Misdirected) => offset.saturating_sub(PAGE),
            Some(ReadFault::Stale) => {
                buffer.fill(0);
                return Ok(buffer.len() as ssize_t);
            }
            None => offset,
        };
        self.with_content(|content| Ok(content.read(buffer, offset) as ssize_t))
    }

    /// Moves the position of the descriptor, which the real file keeps, and returns the new one.
    pub(super) fn advance(self, by: ssize_t) -> u64 {
        // SAFETY: Has no preconditions.
        u64::try_from(unsafe { real::lseek64(self.file, by as i64, libc::SEEK_CUR) }).unwrap_or(0)
    }

    pub(super) fn sync(self) -> Result<(), c_int> {
        steps::before(self.disk, "syncs", || path_of_open(self.file));
        let (id, took) = disk::with(self.disk, |disk, random| {
            let hiccup = if random.one_in(200) { 40 } else { 1 };
            let slowness = disk.faults.slowness.max(1);
            disk.stats.slow_syncs += u64::from(slowness > 1);
            (disk.begin_sync(self.inode), (SYNC + random.below(SYNC_SPREAD)) * hiccup * slowness)
        });
        scheduler::sleep(self.me, took);
        self.check_alive()?;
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
                disk.sync_failed(self.inode);
                return if Bug::IgnoredSyncError.is_planted() { Ok(()) } else { Err(libc::EIO) };
            }
            if self.is_folder && !is_skipped {
                let folder = std::fs::read_link(format!("/proc/self/fd/{}", self.file));
                return outcome(folder.and_then(|folder| disk.synced_folder(&folder)));
            }
            Ok(())
        })
    }

    pub(super) fn length(self) -> u64 {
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

/// Returns whether a planted bug ignores this error of a write.
fn is_ignored(file: c_int, error: c_int) -> bool {
    Bug::SkippedWhenFull.is_planted()
        && error == libc::ENOSPC
        && has_extension(file, disk::CONTAINER)
}
