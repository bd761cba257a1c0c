//! The self-test's scratch directory, the only place it writes to. The self-test refuses to use a
//! directory that contains user files.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const NAME: &str = "trioxide-selftest";
/// File that marks a directory as created by this command. A non-empty directory without the marker
/// belongs to the user.
const MARKER: &str = "created-by-trioxide-selftest";
const CHECKS: &str = "checks";
const POWER_CUT: &str = "power-cut";

/// The self-test's working directory, removed on drop.
#[derive(Debug)]
pub(super) struct WorkFolder {
    path: PathBuf,
    /// Whether to keep the records left by an earlier power failure test.
    keeps_records: bool,
    /// Holds the lock that prevents concurrent self-tests.
    _marker: File,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum FolderError {
    #[error("{0} was not created by this command; rename it and try again")]
    NotOurs(PathBuf),
    #[error("another self-test is using {0}")]
    InUse(PathBuf),
    #[error("cannot create files in {0}: {1}")]
    Io(PathBuf, io::Error),
}

impl WorkFolder {
    /// Creates the self-test's directory in `data`, or reuses the directory of an earlier
    /// self-test.
    pub(super) fn open(data: &Path) -> Result<Self, FolderError> {
        let path = data.join(NAME);
        let io_error = |error| FolderError::Io(data.to_owned(), error);
        match DirBuilder::new().mode(0o700).create(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                if !is_ours(&path).map_err(io_error)? {
                    return Err(FolderError::NotOurs(path));
                }
            }
            created => created.map_err(io_error)?,
        }
        let marker = Self::lock(&path).inspect_err(|_| {
            // Clean up if the marker could not be created. This is safe because `remove_dir` only
            // removes empty directories.
            let _ = fs::remove_dir(&path);
        })?;
        let keeps_records = path.join(POWER_CUT).exists();
        let folder = Self { path, keeps_records, _marker: marker };
        folder.remove(CHECKS).map_err(io_error)?;
        DirBuilder::new().mode(0o700).create(folder.checks()).map_err(io_error)?;
        Ok(folder)
    }

    fn lock(path: &Path) -> Result<File, FolderError> {
        let io_error = |error| FolderError::Io(path.to_owned(), error);
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let marker = options.open(path.join(MARKER)).map_err(io_error)?;
        match marker.try_lock() {
            Err(fs::TryLockError::WouldBlock) => Err(FolderError::InUse(path.to_owned())),
            // Some file systems do not support locking. A separate check reports that.
            Ok(()) | Err(fs::TryLockError::Error(_)) => Ok(marker),
        }
    }

    /// Scratch directory for this run.
    pub(super) fn checks(&self) -> PathBuf {
        self.path.join(CHECKS)
    }

    /// Returns the directory for the power failure test's records, without creating it.
    pub(super) fn power_cut(&self) -> PathBuf {
        self.path.join(POWER_CUT)
    }

    /// Removes the records of an earlier power failure test, which are no longer needed.
    pub(super) fn remove_records(&mut self) -> io::Result<()> {
        self.keeps_records = false;
        self.remove(POWER_CUT)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_dir_all(self.path.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        // Cleanup is best effort: the next run removes any leftovers.
        let _ = self.remove(CHECKS);
        if !self.keeps_records && self.remove(POWER_CUT).is_ok() {
            let _ = fs::remove_file(self.path.join(MARKER));
            // This fails if someone has added files to the directory.
            let _ = fs::remove_dir(&self.path);
        }
    }
}

fn is_ours(path: &Path) -> io::Result<bool> {
    if !fs::symlink_metadata(path)?.is_dir() {
        return Ok(false);
    }
    // A crash can leave an empty directory behind.
    Ok(path.join(MARKER).exists() || fs::read_dir(path)?.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(dir: &Path) -> Vec<String> {
        let entries = fs::read_dir(dir).expect("a directory");
        entries
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect()
    }

    #[test]
    fn the_directory_is_removed_unless_its_records_are_needed() {
        let data = tempfile::tempdir().expect("a directory");
        let folder = WorkFolder::open(data.path()).expect("opens");
        assert!(matches!(WorkFolder::open(data.path()), Err(FolderError::InUse(_))));
        fs::write(folder.checks().join("file"), b"x").expect("written");
        fs::create_dir(folder.power_cut()).expect("made");
        drop(folder);
        assert!(names(data.path()).is_empty());

        // A power failure leaves the records behind.
        let path = data.path().join(NAME);
        fs::create_dir_all(path.join(POWER_CUT)).expect("made");
        fs::write(path.join(MARKER), b"").expect("written");
        drop(WorkFolder::open(data.path()).expect("opens"));
        let mut folder = WorkFolder::open(data.path()).expect("opens again");
        assert!(folder.power_cut().exists() && names(&folder.checks()).is_empty());
        folder.remove_records().expect("removed");
        drop(folder);
        assert!(names(data.path()).is_empty());
    }

    #[test]
    fn files_of_the_user_are_never_removed() {
        let data = tempfile::tempdir().expect("a directory");
        let own = data.path().join(NAME);
        fs::create_dir(&own).expect("made");
        fs::write(own.join("diary"), b"x").expect("written");
        assert!(matches!(WorkFolder::open(data.path()), Err(FolderError::NotOurs(_))));
        assert_eq!(names(&own), ["diary"]);

        fs::remove_file(own.join("diary")).expect("removed");
        let folder = WorkFolder::open(data.path()).expect("an empty directory");
        fs::write(own.join("diary"), b"x").expect("written");
        drop(folder);
        assert_eq!(names(&own), ["diary"]);
    }
}
