//! Serializes a table machine's state to and from a stream of frames.
//!
//! A frame contains rows in key order: key length (4 bytes, little-endian), key, value length,
//! value. Values are sent as they are stored, with their checksums, which the receiver verifies
//! before it stores a row.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tables::StorageFault;

use super::shared::Shared;
use super::store::{BulkInsert, Cursor, Pinned, Store, unseal};
use crate::{Progress, SnapshotSink, SnapshotSource};

/// Frame size in bytes: large enough to amortize per-frame overhead, yet small enough that many
/// frames fit in memory.
const FRAME: usize = 1 << 20;

pub(super) struct TableSource {
    pinned: Pinned,
    shared: Arc<Shared>,
    /// Key at which the next frame begins; `None` after the last frame.
    next: Option<Vec<u8>>,
}

impl TableSource {
    pub(super) fn new(pinned: Pinned, shared: Arc<Shared>) -> Self {
        Self { pinned, shared, next: Some(Vec::new()) }
    }

    fn fill_frame(&mut self) -> Result<Option<Bytes>, StorageFault> {
        let Some(from) = self.next.take() else { return Ok(None) };
        let mut cursor: Cursor<'_> = self.pinned.cursor(&from, None, &self.shared.stats)?;
        let mut frame = Vec::with_capacity(FRAME + FRAME / 8);
        let mut next = None;
        while let Some((key, sealed)) = cursor.sealed_row() {
            if frame.len() >= FRAME {
                next = Some(key.to_vec());
                break;
            }
            // Verify the row here, so that the member with the damaged disk reports the fault. The
            // receiver would only refuse the frame, and the transfer would fail.
            unseal(key, sealed)?;
            for part in [key, sealed] {
                frame.extend_from_slice(&(part.len() as u32).to_le_bytes());
                frame.extend_from_slice(part);
            }
            cursor.advance()?;
        }
        self.next = next;
        Ok((!frame.is_empty()).then(|| Bytes::from(frame)))
    }
}

impl SnapshotSource for TableSource {
    fn next_frame(&mut self) -> Result<Option<Bytes>, StorageFault> {
        let frame = self.fill_frame();
        self.shared.faults.note(frame)
    }
}

/// Builds a new file alongside the current one and swaps it in on `finish`.
pub(super) struct TableSink {
    shared: Arc<Shared>,
    incoming: Incoming,
    store: Store,
    filling: BulkInsert,
}

/// Partially received snapshot file. Its name is unique to the transfer, because an earlier
/// transfer may still be installing its own file. Dropping this value deletes the file, unless the
/// file was renamed to its final name.
struct Incoming(PathBuf);

impl Drop for Incoming {
    fn drop(&mut self) {
        if let Err(error) = discard(&self.0) {
            tracing::warn!(%error, "cannot delete a partially received snapshot file");
        }
    }
}

const UNDER_CONSTRUCTION: &str = "incoming";

impl Incoming {
    fn beside(path: &Path, number: u64) -> Self {
        Self(path.with_extension(format!("{number}.{UNDER_CONSTRUCTION}")))
    }
}

impl TableSink {
    pub(super) fn begin(shared: Arc<Shared>) -> Result<Self, StorageFault> {
        let incoming =
            Incoming::beside(&shared.path, shared.transfers.fetch_add(1, Ordering::Relaxed));
        let store = Store::open(&incoming.0, shared.options.cache_bytes)?;
        let filling = store.fill()?;
        Ok(Self { shared, incoming, store, filling })
    }
}

/// Deletes files left behind by transfers interrupted in a previous run.
pub(super) fn discard_incoming(path: &Path) -> Result<(), StorageFault> {
    let folder =
        path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let fault =
        |error: std::io::Error| StorageFault(format!("reading {}: {error}", folder.display()));
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    for entry in std::fs::read_dir(folder).map_err(fault)? {
        let found = entry.map_err(fault)?.path();
        let name = found.file_name().unwrap_or_default().to_string_lossy();
        let number =
            name.strip_prefix(&*stem).and_then(|rest| rest.strip_suffix(UNDER_CONSTRUCTION));
        if number.is_some_and(|number| {
            number.trim_matches('.').bytes().all(|byte| byte.is_ascii_digit())
        }) {
            discard(&found)?;
        }
    }
    Ok(())
}

fn discard(incoming: &Path) -> Result<(), StorageFault> {
    match std::fs::remove_file(incoming) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(StorageFault(format!("removing {}: {error}", incoming.display())))
        }
        _ => Ok(()),
    }
}

impl SnapshotSink for TableSink {
    fn frame(&mut self, frame: &[u8]) -> Result<(), StorageFault> {
        let mut rows = Vec::new();
        let mut rest = frame;
        while !rest.is_empty() {
            let key = take_part(&mut rest)?;
            let sealed = take_part(&mut rest)?;
            unseal(key, sealed)?;
            rows.push((key, sealed));
        }
        self.filling.append(rows.into_iter())
    }

    fn finish(self: Box<Self>, progress: Progress) -> Result<(), StorageFault> {
        let Self { shared, incoming, store, filling } = *self;
        filling.commit(&progress)?;
        // Once the new file has its final name, no flush may write to the old one.
        let _no_flush = shared.flushing.lock();
        let at = |what: &str, error: std::io::Error| {
            StorageFault(format!("{what} {}: {error}", incoming.0.display()))
        };
        std::fs::rename(&incoming.0, &shared.path).map_err(|error| at("renaming", error))?;
        let synced = crate::wal::sync_parent(&shared.path);
        shared.faults.note(synced.map_err(|error| at("syncing the parent directory of", error)))?;
        let replaced = shared.replace(store);
        shared.faults.note(replaced)
    }
}

fn take_part<'f>(rest: &mut &'f [u8]) -> Result<&'f [u8], StorageFault> {
    let garbled = || StorageFault("a snapshot frame ends mid-row".to_owned());
    let (length, behind) = rest.split_first_chunk::<4>().ok_or_else(garbled)?;
    let (part, behind) =
        behind.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(garbled)?;
    *rest = behind;
    Ok(part)
}
