//! Reads entries back from memory or disk.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use types::GroupId;

use super::frame::framed_length;
use super::index::{FrameLocation, Index, Slot};
use super::queue::{Entries, Shared};
use super::segment::Segment;
use crate::LogPosition;

/// Location of an entry's payload.
enum Source {
    Memory(Bytes),
    Disk(Arc<Segment>, FrameLocation),
}

fn position(index: u64, slot: &Slot) -> LogPosition {
    LogPosition { term: slot.term, leader: slot.leader, index }
}

fn source(index: &Index, slot: &Slot) -> Option<Source> {
    if let Some(bytes) = &slot.cached {
        return Some(Source::Memory(bytes.clone()));
    }
    let location = slot.location?;
    Some(Source::Disk(Arc::clone(index.segments.get(&location.segment)?), location))
}

fn load(
    group: GroupId,
    at: LogPosition,
    length: u32,
    segment: &Segment,
    location: FrameLocation,
) -> io::Result<Bytes> {
    let bytes = segment.read_at(location.offset, framed_length(length as usize))?;
    segment.codec.entry(&bytes, group, at).ok_or_else(|| {
        let what =
            format!("entry {at} is not at byte {} of {}", location.offset, segment.path.display());
        io::Error::new(io::ErrorKind::InvalidData, what)
    })
}

/// Returns the entries that exist in the range, if all of them are in memory.
pub(super) fn cached(shared: &Shared, group: GroupId, from: u64, end: u64) -> Option<Entries> {
    let state = shared.state.lock();
    let Some(log) = state.index.groups.get(&group) else { return Some(Vec::new()) };
    log.range(from, end)
        .map(|(index, slot)| Some((position(index, slot), slot.cached.clone()?)))
        .collect()
}

/// Returns the entries that exist in the range. Blocks while reading from disk.
pub(super) fn entries(shared: &Shared, group: GroupId, from: u64, end: u64) -> io::Result<Entries> {
    let found: Vec<(LogPosition, u32, Option<Source>)> = {
        let state = shared.state.lock();
        let Some(log) = state.index.groups.get(&group) else { return Ok(Vec::new()) };
        log.range(from, end)
            .map(|(i, slot)| (position(i, slot), slot.length, source(&state.index, slot)))
            .collect()
    };
    found
        .into_iter()
        .map(|(at, length, source)| match source {
            Some(Source::Memory(bytes)) => Ok((at, bytes)),
            // The entry stays readable without the lock: a segment that a reader refers to is not
            // reused, and a deleted file can be read as long as it is open.
            Some(Source::Disk(segment, location)) => {
                Ok((at, load(group, at, length, &segment, location)?))
            }
            None => Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("entry {at} is neither in memory nor on disk"),
            )),
        })
        .collect()
}

/// Live entry that must be moved out of its segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct EntryToMove {
    group: GroupId,
    at: LogPosition,
    length: u32,
    location: FrameLocation,
}

/// Returns roughly `bytes` bytes of live entries from a segment, and at least one entry if any
/// exist.
pub(super) fn leaving(index: &Index, segment: u64, bytes: u64) -> Vec<EntryToMove> {
    let (mut left, mut entries) = (bytes, Vec::new());
    for (group, log) in &index.groups {
        for (at, slot) in log.range(0, u64::MAX) {
            let Some(location) = slot.location.filter(|location| location.segment == segment)
            else {
                continue;
            };
            entries.push(EntryToMove {
                group: *group,
                at: position(at, slot),
                length: slot.length,
                location,
            });
            left = left.saturating_sub(u64::from(slot.length));
            if left == 0 {
                return entries;
            }
        }
    }
    entries
}

/// Reads an entry that must be moved out of `segment`.
pub(super) fn load_leaving(
    segment: &Segment,
    entry: EntryToMove,
) -> io::Result<(GroupId, LogPosition, Bytes)> {
    let EntryToMove { group, at, length, location } = entry;
    Ok((group, at, load(group, at, length, segment, location)?))
}
