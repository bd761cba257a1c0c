//! In-memory index of every group's log entries. Also caches recent entries.
//!
//! The index changes when an operation is queued, not when it is on disk, because Raft expects to
//! read appended entries immediately. An entry that is not on disk yet is always in memory.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use types::GroupId;

use super::frame::{GroupHead, framed_length};
use super::segment::Segment;
use crate::LogPosition;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FrameLocation {
    pub(super) segment: u64,
    pub(super) offset: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Slot {
    pub(super) term: u64,
    pub(super) leader: u64,
    pub(super) length: u32,
    pub(super) location: Option<FrameLocation>,
    pub(super) cached: Option<Bytes>,
}

impl Slot {
    /// Size of the entry's frame in a segment, in bytes.
    fn framed_length(&self) -> u64 {
        framed_length(self.length as usize) as u64
    }
}

#[derive(Debug)]
pub(super) struct GroupLog {
    pub(super) head: GroupHead,
    /// Index of the first slot.
    first: u64,
    slots: VecDeque<Slot>,
    /// Payload bytes of all slots.
    bytes: u64,
}

/// Summary of a group's log, available without disk I/O.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LogExtent {
    pub(crate) purged: Option<LogPosition>,
    /// Last entry, or the last purged one if the log is empty.
    pub(crate) last: Option<LogPosition>,
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
}

impl GroupLog {
    pub(super) fn new(head: GroupHead) -> Self {
        Self { head, first: 0, slots: VecDeque::new(), bytes: 0 }
    }

    /// Creates the log from recovered entries, which recovery has checked for gaps.
    pub(super) fn recovered(head: GroupHead, slots: BTreeMap<u64, Slot>) -> Self {
        let first = slots.first_key_value().map_or(0, |(index, _)| *index);
        let behind = slots.last_key_value().map_or(0, |(index, _)| *index + 1);
        assert_eq!(first + slots.len() as u64, behind, "recovery refuses a log with a gap");
        let bytes = slots.values().map(|slot| u64::from(slot.length)).sum();
        Self { head, first, slots: slots.into_values().collect(), bytes }
    }

    pub(super) fn extent(&self) -> LogExtent {
        let purged = self.head.purged;
        let last = self.slots.back().map(|slot| LogPosition {
            term: slot.term,
            leader: slot.leader,
            index: self.first + self.slots.len() as u64 - 1,
        });
        LogExtent {
            purged,
            last: last.or(purged),
            entries: self.slots.len() as u64,
            bytes: self.bytes,
        }
    }

    fn slot(&self, index: u64) -> Option<&Slot> {
        self.slots.get(usize::try_from(index.checked_sub(self.first)?).ok()?)
    }

    fn slot_mut(&mut self, index: u64) -> Option<&mut Slot> {
        self.slots.get_mut(usize::try_from(index.checked_sub(self.first)?).ok()?)
    }

    /// Returns the end index of a read that starts at `from` and is limited to `bytes` bytes. The
    /// first entry is always included, even if it is larger.
    pub(super) fn limit(&self, from: u64, end: u64, bytes: usize) -> u64 {
        let (mut left, mut is_first) = (bytes as u64, true);
        let fits = self.range(from, end).take_while(|(_, slot)| {
            let fits = std::mem::take(&mut is_first) || u64::from(slot.length) <= left;
            left = left.saturating_sub(u64::from(slot.length));
            fits
        });
        fits.last().map_or(end, |(last, _)| last + 1)
    }

    /// Returns the entries in the range, paired with their log indexes.
    pub(super) fn range(&self, from: u64, end: u64) -> impl Iterator<Item = (u64, &Slot)> {
        let from = from.max(self.first);
        let end = end.min(self.first + self.slots.len() as u64);
        (from..end).filter_map(|index| Some((index, self.slot(index)?)))
    }
}

/// Number of bytes in each segment that belong to live entries. An entry is live while it is part
/// of a group's log.
#[derive(Debug, Default)]
pub(super) struct Live(BTreeMap<u64, u64>);

impl Live {
    pub(super) fn add(&mut self, slot: &Slot) {
        if let Some(location) = slot.location {
            *self.0.entry(location.segment).or_default() += slot.framed_length();
        }
    }

    fn remove(&mut self, slot: &Slot) {
        let Some(location) = slot.location else { return };
        let (live, length) = (self.0.entry(location.segment).or_default(), slot.framed_length());
        // An entry's bytes are added when it is written to a segment, and removed when it leaves
        // the segment. If the count were too low, a segment could be reused while it contains a
        // live entry.
        assert!(
            *live >= length,
            "segment {} has only {live} live bytes, cannot subtract {length}",
            location.segment
        );
        *live -= length;
    }

    pub(super) fn in_segment(&self, segment: u64) -> u64 {
        self.0.get(&segment).copied().unwrap_or(0)
    }

    fn total(&self) -> u64 {
        self.0.values().sum()
    }

    pub(super) fn forget(&mut self, segment: u64) {
        self.0.remove(&segment);
    }
}

/// Approximate memory overhead of a cached entry: its allocation and its place in the queue.
const HELD: u64 = 128;

#[derive(Debug)]
pub(super) struct Index {
    pub(super) groups: HashMap<GroupId, GroupLog>,
    pub(super) segments: BTreeMap<u64, Arc<Segment>>,
    pub(super) live: Live,
    /// Cached entries that are already on disk, oldest first, with their memory usage.
    cached: VecDeque<(GroupId, u64, u64)>,
    cached_bytes: u64,
    cache_limit: u64,
}

impl Index {
    pub(super) fn new(cache_limit: u64) -> Self {
        Self {
            groups: HashMap::new(),
            segments: BTreeMap::new(),
            live: Live::default(),
            cached: VecDeque::new(),
            cached_bytes: 0,
            cache_limit,
        }
    }

    /// Returns the number of bytes on disk that do not belong to a live entry.
    pub(super) fn garbage(&self) -> u64 {
        let written: u64 = self.segments.values().map(|segment| segment.size).sum();
        written.saturating_sub(self.live.total())
    }

    /// Returns the number of bytes on disk that belong to live entries.
    pub(super) fn live_bytes(&self) -> u64 {
        self.live.total()
    }

    pub(super) fn append(
        &mut self,
        group: GroupId,
        entries: &[(LogPosition, Bytes)],
    ) -> Result<(), String> {
        let Some(log) = self.groups.get_mut(&group) else {
            return Err(format!("{group} has no log on this disk"));
        };
        for (at, payload) in entries {
            let last = log.extent().last;
            // A leader writes in its own term, and entries from other members are checked on
            // arrival.
            assert!(
                last.is_none_or(|last| last.term <= at.term),
                "{group}: entry {at} has an older term than {last:?}"
            );
            match last {
                Some(last) if last.index + 1 != at.index => {
                    return Err(format!(
                        "{group}: entry {at} does not follow index {}",
                        last.index
                    ));
                }
                _ if log.slots.is_empty() => log.first = at.index,
                _ => {}
            }
            let length = payload.len() as u32;
            log.bytes += u64::from(length);
            log.slots.push_back(Slot {
                term: at.term,
                leader: at.leader,
                length,
                location: None,
                cached: Some(payload.clone()),
            });
        }
        Ok(())
    }

    /// Removes all entries after the index `after`; `None` removes the whole log.
    pub(super) fn truncate(&mut self, group: GroupId, after: Option<u64>) {
        let Some(log) = self.groups.get_mut(&group) else { return };
        let keep = after.map_or(0, |after| (after + 1).saturating_sub(log.first));
        for slot in log.slots.drain((keep as usize).min(log.slots.len())..) {
            log.bytes -= u64::from(slot.length);
            self.live.remove(&slot);
        }
    }

    /// Removes all entries up to `upto`, which may be past the end of the log.
    pub(super) fn purge(&mut self, group: GroupId, upto: LogPosition) {
        let Some(log) = self.groups.get_mut(&group) else { return };
        let gone = (upto.index + 1).saturating_sub(log.first);
        let gone = usize::try_from(gone).unwrap_or(usize::MAX).min(log.slots.len());
        for slot in log.slots.drain(..gone) {
            log.bytes -= u64::from(slot.length);
            self.live.remove(&slot);
        }
        log.first += gone as u64;
        if log.head.purged < Some(upto) {
            log.head.purged = Some(upto);
        }
    }

    pub(super) fn remove_group(&mut self, group: GroupId) {
        self.truncate(group, None);
        self.groups.remove(&group);
    }

    /// Records where an entry is on disk. Does nothing if the entry has been removed from the log
    /// or replaced in the meantime.
    pub(super) fn set_location(
        &mut self,
        group: GroupId,
        at: LogPosition,
        location: FrameLocation,
    ) {
        let Some(slot) = self.groups.get_mut(&group).and_then(|log| log.slot_mut(at.index)) else {
            return;
        };
        if (slot.term, slot.leader) != (at.term, at.leader) {
            return;
        }
        // If the entry was moved from a segment that will be reused, remove its old location.
        self.live.remove(slot);
        slot.location = Some(location);
        self.live.add(slot);
        if slot.cached.is_some() {
            let taken = u64::from(slot.length) + HELD;
            self.cached.push_back((group, at.index, taken));
            self.cached_bytes += taken;
        }
        self.evict();
    }

    fn evict(&mut self) {
        while self.cached_bytes > self.cache_limit {
            let Some((group, index, taken)) = self.cached.pop_front() else { return };
            self.cached_bytes -= taken;
            if let Some(slot) = self.groups.get_mut(&group).and_then(|log| log.slot_mut(index))
                && slot.location.is_some()
            {
                slot.cached = None;
            }
        }
    }
}
