//! Wraps a disk's file operations. If the disk is full, the ballast is released for operations that
//! are needed to delete data. Tests can inject faults.

use std::io;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::io::Errno;

use super::ballast::Ballast;

/// Purpose of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// Block data. The write fails if the disk is full.
    Data,
    /// Metadata, such as rows, commits, deletes and damage marks. These writes must succeed even on
    /// a full disk, so they may use the ballast's space.
    Upkeep,
}

/// Kind of file operation that may fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Open,
    Create,
    Read,
    Write,
    Sync,
    Punch,
    Directory,
    IndexRead,
    IndexWrite,
    IndexSync,
}

impl Step {
    fn is_sync(self) -> bool {
        matches!(self, Self::Sync | Self::Directory | Self::IndexSync)
    }
}

/// State shared by all writers to a disk.
#[derive(Debug, Default)]
pub(crate) struct DiskIo {
    pub(crate) ballast: Ballast,
    pub(crate) faults: Faults,
    read_errors: Mutex<ReadErrors>,
}

/// Number of reads that failed with an I/O error. The count is reset after an hour without errors.
#[derive(Debug, Default)]
struct ReadErrors {
    count: u64,
    last: Option<Instant>,
}

/// The read error count is reset after this long without a new error.
const READ_ERRORS_SHOWN: Duration = Duration::from_secs(3600);

impl DiskIo {
    pub(crate) fn new(ballast: Ballast) -> Self {
        Self { ballast, ..Self::default() }
    }

    pub(crate) fn count_read_error(&self) {
        let mut errors = self.read_errors.lock();
        let is_recent = errors.last.is_some_and(|last| last.elapsed() < READ_ERRORS_SHOWN);
        *errors = ReadErrors {
            count: if is_recent { errors.count + 1 } else { 1 },
            last: Some(Instant::now()),
        };
    }

    /// Returns the number of failed reads, or zero if none failed in the last hour.
    pub(crate) fn read_errors(&self) -> u64 {
        let errors = self.read_errors.lock();
        errors.last.filter(|last| last.elapsed() < READ_ERRORS_SHOWN).map_or(0, |_| errors.count)
    }

    /// Runs an operation. If the disk is full and `need` allows the operation to use the ballast's
    /// space, releases the ballast and retries the operation.
    ///
    /// A sync is never retried: the kernel may have dropped the pages that it could not write, and
    /// a second sync would succeed without them.
    pub(crate) fn attempt<T>(
        &self,
        step: Step,
        need: Need,
        mut work: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut once = || {
            self.faults.check(step)?;
            work()
        };
        match once() {
            Err(error)
                if need == Need::Upkeep
                    && !step.is_sync()
                    && is_full(&error)
                    && self.ballast.release() =>
            {
                once()
            }
            outcome => outcome,
        }
    }
}

pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Returns whether the process or the machine has reached its limit on open files. This is not a
/// disk fault.
pub(crate) fn is_too_many_files(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE]
        .iter()
        .any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// Fault injection for tests. Outside of tests, it does nothing.
#[derive(Default)]
pub(crate) struct Faults {
    #[cfg(test)]
    hook: parking_lot::Mutex<Option<Hook>>,
}

#[cfg(test)]
type Hook = Box<dyn FnMut(Step) -> io::Result<()> + Send>;

impl std::fmt::Debug for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Faults")
    }
}

impl Faults {
    #[cfg(not(test))]
    #[expect(clippy::unused_self, clippy::unnecessary_wraps, reason = "same signature as in tests")]
    fn check(&self, _: Step) -> io::Result<()> {
        Ok(())
    }

    #[cfg(test)]
    fn check(&self, step: Step) -> io::Result<()> {
        self.hook.lock().as_mut().map_or(Ok(()), |hook| hook(step))
    }
}

#[cfg(test)]
pub(crate) use of_tests::{EIO, EMFILE, ENOSPC};

#[cfg(test)]
mod of_tests {
    use super::*;

    pub(crate) const ENOSPC: i32 = Errno::NOSPC.raw_os_error();
    pub(crate) const EIO: i32 = Errno::IO.raw_os_error();
    pub(crate) const EMFILE: i32 = Errno::MFILE.raw_os_error();

    impl Faults {
        /// Calls `hook` before every operation from now on.
        pub(crate) fn set(&self, hook: impl FnMut(Step) -> io::Result<()> + Send + 'static) {
            *self.hook.lock() = Some(Box::new(hook));
        }

        pub(crate) fn clear(&self) {
            *self.hook.lock() = None;
        }

        /// Makes every operation of this kind fail from now on.
        pub(crate) fn every(&self, kind: Step, errno: i32) {
            self.set(
                move |step| {
                    if step == kind { Err(io::Error::from_raw_os_error(errno)) } else { Ok(()) }
                },
            );
        }

        /// Makes a single operation of this kind fail, after `before` successful ones.
        pub(crate) fn one(&self, kind: Step, before: usize, errno: i32) {
            let mut seen = 0;
            self.set(move |step| {
                seen += usize::from(step == kind);
                match step == kind && seen == before + 1 {
                    true => Err(io::Error::from_raw_os_error(errno)),
                    false => Ok(()),
                }
            });
        }
    }
}
