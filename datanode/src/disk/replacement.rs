//! Replacements for missing container files.
//!
//! If a container's file is missing at startup, a replacement file is created. An operator who
//! later moves the original file back overwrites the replacement's directory entry, so the
//! replacement has a second hard link, `<id>.replacement`. At the next start, its records are
//! copied into the restored file. The two files never use the same record positions (see
//! `Container::without_file`).

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use datanode_core::record::FIRST_RECORD_AT;
use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

use super::data_file::read;

/// Copy buffer size, in bytes.
const WINDOW: u64 = 1 << 20;

fn second_name(file: &Path) -> PathBuf {
    file.with_extension("replacement")
}

/// Adds a second hard link to `file`, which stands in for a missing container file.
pub(crate) fn protect(file: &Path) -> io::Result<()> {
    match fs::hard_link(file, second_name(file)) {
        // An earlier start was interrupted.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => linked,
    }
}

/// Removes the second hard link, if there is one. Otherwise, removing the file would not release
/// its space.
pub(crate) fn unprotect(file: &Path) -> io::Result<()> {
    match fs::remove_file(second_name(file)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Copies the records of each replacement into the original file, if that file has been restored.
/// Returns the restored files.
///
/// Keeps the replacements, so that this step can be repeated if startup is interrupted. The caller
/// removes them with [`unprotect`] once the index lists the restored files' blocks.
pub(crate) fn combine(containers: &Path) -> io::Result<Vec<PathBuf>> {
    let mut combined = Vec::new();
    for entry in fs::read_dir(containers)? {
        let replacement = entry?.path();
        if replacement.extension().is_none_or(|extension| extension != "replacement") {
            continue;
        }
        let file = replacement.with_extension("data");
        match fs::metadata(&file) {
            // The replacement has been removed, but not its second hard link.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                fs::hard_link(&replacement, &file)?;
            }
            Err(error) => return Err(error),
            Ok(found) if found.ino() == fs::metadata(&replacement)?.ino() => {}
            Ok(_) => {
                let target = File::options().write(true).open(&file)?;
                copy_records(&File::open(&replacement)?, &target)?;
                combined.push(file);
            }
        }
    }
    Ok(combined)
}

/// Copies every record except the first, preserving file offsets.
fn copy_records(from: &File, to: &File) -> io::Result<()> {
    let length = from.metadata()?.len();
    let mut at = FIRST_RECORD_AT;
    while at < length {
        match seek(from, SeekFrom::Data(at)) {
            Ok(data) => at = data,
            Err(Errno::NXIO) => break,
            // The file system cannot report holes, so read through them as zeros.
            Err(_) => {}
        }
        let window = read(from, WINDOW.min(length.saturating_sub(at)) as usize, at)?;
        if window.iter().any(|byte| *byte != 0) {
            to.write_all_at(&window, at)?;
        }
        at += window.len() as u64;
    }
    to.sync_all()
}
