//! The sync marker, a separate file that records how far the log has been synced.
//!
//! If the last records of a log are incomplete, there are two possible causes. Either a crash
//! interrupted the write, so the records were never acknowledged. Or the records were damaged
//! later, so acknowledged operations are lost. The log itself cannot distinguish the two cases, so
//! after each sync, the marker is updated. Syncing the marker as well would double the number of
//! syncs, so it is synced only when the log is idle. The latest marker therefore survives a process
//! crash, but a power failure can bring back an older one.
//!
//! ```text
//!  0  magic  "TRXSYNCD"       16  offset after the last synced frame  u64
//!  8  segment's sequence u64  24  crc32c of the above                  u32
//! ```

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::segment::sync_dir;

const MAGIC: [u8; 8] = *b"TRXSYNCD";
const BYTES: usize = 28;

/// Position up to which the log has been synced. Positions compare in log order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SyncedEnd {
    pub(super) segment: u64,
    pub(super) offset: u64,
}

fn path(dir: &Path) -> PathBuf {
    dir.join("synced")
}

/// Returns the position that the last run recorded. Returns `None` if the marker is damaged, or if
/// the last run used an older version, which did not write a marker.
pub(super) fn read(dir: &Path) -> io::Result<Option<SyncedEnd>> {
    let bytes = match std::fs::read(path(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        other => other?,
    };
    let Some(bytes) = bytes.first_chunk::<BYTES>() else { return Ok(None) };
    let word = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| bytes[at + i]));
    let end = SyncedEnd { segment: word(8), offset: word(16) };
    Ok((*bytes == encode(end)).then_some(end))
}

/// Deletes the marker, because the log was truncated on purpose.
pub(super) fn remove(dir: &Path) -> io::Result<()> {
    match std::fs::remove_file(path(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

fn encode(end: SyncedEnd) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    bytes[..8].copy_from_slice(&MAGIC);
    bytes[8..16].copy_from_slice(&end.segment.to_le_bytes());
    bytes[16..24].copy_from_slice(&end.offset.to_le_bytes());
    let sum = crc32c::crc32c(&bytes[..24]);
    bytes[24..].copy_from_slice(&sum.to_le_bytes());
    bytes
}

/// Writes the sync marker. The marker only helps to detect damage later, so a failure to write it
/// does not stop the log.
pub(super) struct SyncedNote {
    /// `None` once a write has failed. The marker is not updated after that.
    file: Option<File>,
    is_durable: bool,
}

impl SyncedNote {
    /// Creates the marker file up front, in case the disk fills up later.
    pub(super) fn open(dir: &Path) -> Self {
        let path = path(dir);
        let file =
            OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = file.and_then(|file| sync_dir(dir).map(|()| file));
        Self { file: reported(file), is_durable: true }
    }

    /// Records that everything before `end` is on disk.
    pub(super) fn write(&mut self, end: SyncedEnd) {
        if let Some(file) = self.file.take() {
            let written = file.write_all_at(&encode(end), 0);
            self.file = reported(written.map(|()| file));
            self.is_durable = false;
        }
    }

    pub(super) fn is_durable(&self) -> bool {
        self.is_durable || self.file.is_none()
    }

    /// Syncs the marker, so that it survives a power failure.
    pub(super) fn sync(&mut self) {
        if let Some(file) = self.file.take() {
            let synced = file.sync_data();
            self.file = reported(synced.map(|()| file));
            self.is_durable = true;
        }
    }
}

fn reported(outcome: io::Result<File>) -> Option<File> {
    let warn = |error: &io::Error| {
        tracing::warn!(
            %error,
            "cannot record how far the log has been synced; damage at its end may go undetected"
        );
    };
    outcome.inspect_err(warn).ok()
}
