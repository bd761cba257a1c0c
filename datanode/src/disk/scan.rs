//! Scans a container file for records without using the index. Damage, holes and unfinished writes
//! are skipped.

use std::fs::File;
use std::io;
use std::path::Path;

use datanode_core::record::{
    Body, FIRST_RECORD_AT, FileBody, HEADER_BYTES, Header, Layout, MAGIC, ProgressBody,
    RECORD_ALIGN, Salt,
};
use datanode_core::replay::{Rebuilt, Replay};
use datanode_core::rows::Extent;
use datanode_core::space::{CHUNK_BYTES, Span};
use rustix::fs::{SeekFrom, seek};
use types::PipelineId;

use super::data_file::{read, read_header, read_record};

/// Window size, in bytes, when searching for the start of a record.
const WINDOW: u64 = 256 * 1024;

/// Part of a file in which block data is trusted without being verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    /// Trust none of the file, because no part is known to have been synced.
    Nothing,
    /// Everything up to the last record that is known to have been synced. The value is the log
    /// index up to which the disk's files contain all entries. Only later entries will be replayed
    /// from the log. `None` means that the log no longer exists, so the whole file is trusted.
    UpTo(Option<u64>),
}

/// Passes all records at or after `from` to `replay`, in order, and returns the position for the
/// next record.
pub(crate) fn scan(
    file: &File,
    salt: Salt,
    from: u64,
    trust: Trust,
    replay: &mut Replay,
) -> io::Result<u64> {
    let length = file.metadata()?.len();
    if let Trust::UpTo(durable) = trust {
        look_ahead(file, salt, from, length, durable, replay)?;
    }
    let mut end = from;
    walk(file, salt, from, length, |found| match found {
        ScanItem::Record(layout, body) => {
            end = end.max(layout.end());
            replay.record(layout, body, |extent, sums| is_whole(file, extent, sums));
        }
        ScanItem::Damaged(at) => replay.damaged_record(at),
    })?;
    Ok(end.max(length).next_multiple_of(RECORD_ALIGN))
}

/// Scans the file once before its records are replayed, and tells `replay` which spans are free and
/// which part was synced.
fn look_ahead(
    file: &File,
    salt: Salt,
    from: u64,
    length: u64,
    durable: Option<u64>,
    replay: &mut Replay,
) -> io::Result<()> {
    let mut free = Vec::new();
    let mut synced_to = if durable.is_none() { u64::MAX } else { 0 };
    let is_durable = |index: u64| durable.is_some_and(|durable| index <= durable);
    walk(file, salt, from, length, |found| {
        let ScanItem::Record(layout, body) = found else { return };
        let is_synced = match body {
            Body::Progress(_) => true,
            Body::Inline(body) => is_durable(body.index),
            Body::Commit(body) => is_durable(body.index),
            Body::Missing(body) => is_durable(body.index),
            Body::Free(body) => {
                free.extend(
                    body.spans.iter().map(|(start, end)| Span { start: *start, end: *end }),
                );
                false
            }
            Body::File(_)
            | Body::Extent(_)
            | Body::Written(_)
            | Body::Delete(_)
            | Body::State(_) => false,
        };
        if is_synced {
            synced_to = synced_to.max(layout.end());
        }
    })?;
    replay.expect_free(free);
    replay.expect_synced(synced_to);
    replay.expect_end(length);
    Ok(())
}

/// Returns the last `Progress` record in a file.
fn find_last_progress(file: &File, salt: Salt) -> io::Result<Option<ProgressBody>> {
    let mut last = None;
    walk(file, salt, FIRST_RECORD_AT, file.metadata()?.len(), |found| {
        if let ScanItem::Record(_, Body::Progress(progress)) = found {
            last = Some(progress);
        }
    })?;
    Ok(last)
}

/// Result of examining a candidate record offset.
enum ScanItem {
    Record(Layout, Body),
    /// Offset of an unreadable record.
    Damaged(u64),
}

fn walk(
    file: &File,
    salt: Salt,
    from: u64,
    length: u64,
    mut visit: impl FnMut(ScanItem),
) -> io::Result<()> {
    let mut at = from.next_multiple_of(RECORD_ALIGN);
    while at < length {
        if let Some((header, body)) = read_record(file, salt, at)? {
            at = header.layout.end();
            visit(ScanItem::Record(header.layout, body));
            continue;
        }
        if is_damaged_record(file, at)? {
            visit(ScanItem::Damaged(at));
        }
        match next_candidate(file, at + RECORD_ALIGN, length)? {
            Some(next) => at = next,
            None => break,
        }
    }
    Ok(())
}

/// Returns whether the unreadable bytes at `at` are a record whose loss may hide a block.
///
/// A torn extent does not count. It stays in the file after the power failure, and if its block was
/// committed, the commit record reveals the loss.
fn is_damaged_record(file: &File, at: u64) -> io::Result<bool> {
    let Some(bytes) = read_header(file, at)? else { return Ok(false) };
    let is_torn = Header::parse(&bytes, at).is_some_and(|header| {
        let body = read(file, header.layout.body as usize, at + HEADER_BYTES as u64);
        body.is_ok_and(|body| header.is_torn_extent(&body))
    });
    Ok(!is_torn && Header::was_header(&bytes, at))
}

/// Returns the offset of the next candidate record, intact or damaged, starting the search from
/// `at`.
fn next_candidate(file: &File, mut at: u64, length: u64) -> io::Result<Option<u64>> {
    while at < length {
        match seek(file, SeekFrom::Data(at)) {
            Ok(data) => at = at.max(data / RECORD_ALIGN * RECORD_ALIGN),
            Err(rustix::io::Errno::NXIO) => return Ok(None),
            // The file system cannot report holes, so read through them as zeros.
            Err(_) => {}
        }
        let window = read(file, WINDOW.min(length - at) as usize, at)?;
        let is_header = |(place, chunk): &(u64, &[u8])| {
            chunk.starts_with(&MAGIC)
                || chunk.first_chunk().is_some_and(|header| Header::was_header(header, *place))
        };
        let places = (at..).step_by(RECORD_ALIGN as usize);
        if let Some((place, _)) = places.zip(window.chunks(RECORD_ALIGN as usize)).find(is_header) {
            return Ok(Some(place));
        }
        at += WINDOW;
    }
    Ok(None)
}

fn is_whole(file: &File, extent: &Extent, sums: &[u8]) -> bool {
    let (mut at, mut rest, mut sums) =
        (extent.payload(), u64::from(extent.length), sums.chunks_exact(4));
    while rest > 0 {
        let length = rest.min(CHUNK_BYTES);
        let Ok(chunk) = read(file, length as usize, at) else { return false };
        if sums.next() != Some(&datanode_api::chunk_checksum(&chunk).to_le_bytes()) {
            return false;
        }
        at += length;
        rest -= length;
    }
    sums.next().is_none()
}

pub(crate) fn read_file_body(file: &File) -> io::Result<Option<FileBody>> {
    Ok(match read_record(file, Salt::NONE, 0)? {
        Some((_, Body::File(body))) => Some(body),
        _ => None,
    })
}

/// Returns the last recorded progress of the pipeline that the container belongs to.
pub(crate) fn last_progress(path: &Path) -> io::Result<Option<ProgressBody>> {
    let file = File::open(path)?;
    let Some(body) = read_file_body(&file)? else { return Ok(None) };
    find_last_progress(&file, Salt(body.salt))
}

/// Restores all rows of a container from its file. Returns `None` if the file has no readable
/// header. `durable` maps a pipeline to the last log index persisted in the disk's files.
pub(crate) fn rebuild(
    path: &Path,
    durable: impl Fn(PipelineId) -> Option<u64>,
) -> io::Result<Option<Rebuilt>> {
    let file = File::open(path)?;
    let Some(body) = read_file_body(&file)? else { return Ok(None) };
    let salt = Salt(body.salt);
    let mut replay = Replay::default();
    if let Some((header, body)) = read_record(&file, Salt::NONE, 0)? {
        replay.record(header.layout, body, |_, _| true);
    }
    scan(&file, salt, FIRST_RECORD_AT, Trust::UpTo(durable(body.pipeline)), &mut replay)?;
    Ok(replay.rebuilt())
}
