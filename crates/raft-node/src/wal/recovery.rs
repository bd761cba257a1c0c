//! Log recovery at startup.
//!
//! Every segment except the last one ends with a seal, and nothing is written to the next segment
//! before the seal is synced. The last segment is read up to the first invalid frame. This frame is
//! either a torn write, which is normal after a crash, or damage. Each batch is synced before the
//! next one is written, so only the last batch can be torn ([`Tearable`]). If frames of a later
//! batch follow, the invalid frame is damage. Otherwise, the sync marker decides ([`synced`]).
//!
//! Each time the log is opened, a frame with a higher run number is appended. Any subsequent frame
//! with an older run number is stale.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use types::GroupId;

use super::frame::{BatchPosition, GroupHead, Header, Note};
use super::index::{FrameLocation, GroupLog, Index, Slot};
use super::segment::{FIRST_FRAME, Name, Segment, read_name, segment_path, sync_dir};
use super::synced::{self, SyncedEnd};
use super::window::{Frame, Window};
use crate::{LogPosition, OpenError};

/// Log state recovered from a previous run.
pub(super) struct Recovered {
    pub(super) index: Index,
    /// Last segment, and the offset at which appending resumes. `None` for a new log.
    pub(super) tail: Option<Tail>,
}

pub(super) struct Tail {
    pub(super) segment: Arc<Segment>,
    pub(super) offset: u64,
    pub(super) moment: BatchPosition,
}

pub(super) fn recover(dir: &Path, cache_limit: u64) -> Result<Recovered, OpenError> {
    let synced = synced::read(dir).map_err(OpenError::io("reading", dir))?;
    let mut replay = Replay { dir, groups: HashMap::new() };
    let mut index = Index::new(cache_limit);
    let mut last: Option<(Arc<Segment>, End)> = None;
    for segment in open_segments(dir)? {
        if let Some((unsealed, end)) = last.as_ref().filter(|(_, end)| !end.sealed) {
            let found = Window::new(&segment).find(FIRST_FRAME, |_| true);
            if found.map_err(OpenError::io("reading", &segment.path))?.is_none() {
                // The segment was prepared but not used, so the log ends in the previous one.
                std::fs::remove_file(&segment.path)
                    .map_err(OpenError::io("removing", &segment.path))?;
                continue;
            }
            let what = "records are missing or damaged, but the log continues in the next segment"
                .to_owned();
            return Err(damaged(dir, &unsealed.path, end.offset, what));
        }
        let segment = Arc::new(segment);
        let end = replay.segment(&segment)?;
        rewrite_unsynced(&segment, synced, end.offset)
            .map_err(OpenError::io("writing", &segment.path))?;
        index.segments.insert(segment.sequence, Arc::clone(&segment));
        last = Some((segment, end));
    }
    check_end(dir, synced, last.as_ref())?;
    sync_dir(dir).map_err(OpenError::io("syncing", dir))?;
    replay.finish(&mut index)?;
    let tail = last.filter(|(_, end)| !end.sealed);
    let tail = tail.map(|(segment, End { offset, moment, .. })| Tail { segment, offset, moment });
    Ok(Recovered { index, tail })
}

/// Writes and syncs the frames between the sync marker and `end` again.
///
/// If the last run ended with a failed sync, these frames may exist only in the page cache, where
/// they count as clean, so no later sync would store them. After a power failure, the log would
/// have a hole that is followed by acknowledged entries.
fn rewrite_unsynced(segment: &Segment, synced: Option<SyncedEnd>, end: u64) -> io::Result<()> {
    const STEP: u64 = 1 << 20;
    let start = match synced {
        Some(synced) if synced.segment > segment.sequence => end,
        Some(synced) if synced.segment == segment.sequence => synced.offset,
        _ => FIRST_FRAME,
    };
    for at in (start..end).step_by(STEP as usize) {
        let mut bytes = vec![0; STEP.min(end - at) as usize];
        segment.file.read_exact_at(&mut bytes, at)?;
        segment.file.write_all_at(&bytes, at)?;
    }
    if start < end { segment.file.sync_data() } else { Ok(()) }
}

fn damaged(dir: &Path, file: &Path, offset: u64, what: String) -> OpenError {
    OpenError::Damaged { dir: dir.to_path_buf(), file: file.to_path_buf(), offset, what }
}

/// Rejects a log that ends before the last recorded sync, because the missing records were
/// acknowledged. Otherwise, logs a warning if the last write was incomplete and was discarded.
fn check_end(
    dir: &Path,
    synced: Option<SyncedEnd>,
    last: Option<&(Arc<Segment>, End)>,
) -> Result<(), OpenError> {
    let reached =
        last.map(|(segment, end)| SyncedEnd { segment: segment.sequence, offset: end.offset });
    if let Some(synced) = synced.filter(|synced| reached < Some(*synced)) {
        let what = "the records from this offset onward were acknowledged but cannot be read";
        let (file, offset) = match last {
            Some((segment, end)) if segment.sequence == synced.segment => {
                (segment.path.clone(), end.offset)
            }
            // The last segment is missing.
            _ => (segment_path(dir, synced.segment), 0),
        };
        return Err(damaged(
            dir,
            &file,
            offset,
            format!("{what}; the log was synced up to byte {}", synced.offset),
        ));
    }
    if let Some((segment, End { offset, torn_at: Some(_), .. })) = last {
        metrics::counter!("raft_wal_torn_writes").increment(1);
        tracing::warn!(
            segment = %segment.path.display(),
            offset,
            "the last write to the log is incomplete and was discarded; after a power failure or a \
             kill this is normal, because the write was never acknowledged; otherwise check the \
             disk: acknowledged operations may be lost"
        );
    }
    Ok(())
}

fn open_segments(dir: &Path) -> Result<Vec<Segment>, OpenError> {
    let mut sequences = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(OpenError::io("reading", dir))? {
        let entry = entry.map_err(OpenError::io("reading", dir))?;
        match entry.file_name().to_str().map_or(Name::Other, read_name) {
            Name::Segment(sequence) => sequences.push(sequence),
            Name::Spare => std::fs::remove_file(entry.path())
                .map_err(OpenError::io("removing", &entry.path()))?,
            Name::Other => {}
        }
    }
    sequences.sort_unstable();
    let mut segments: Vec<Segment> = Vec::new();
    for sequence in sequences {
        let path: PathBuf = segment_path(dir, sequence);
        if let Some(before) = segments.last()
            && before.sequence + 1 != sequence
        {
            return Err(OpenError::MissingSegment { path });
        }
        let opened =
            Segment::open(path.clone(), sequence).map_err(OpenError::io("opening", &path))?;
        segments.push(opened.ok_or_else(|| {
            damaged(dir, &path, 0, "its header is damaged or from another version".to_owned())
        })?);
    }
    Ok(segments)
}

/// Point at which a segment's valid frames end.
struct End {
    offset: u64,
    moment: BatchPosition,
    sealed: bool,
    /// Offset of the frame at which a batch was torn, if any.
    torn_at: Option<u64>,
}

/// Batches following the last valid frame that a crash could have torn. A frame from any later
/// batch proves that the log is corrupt.
struct Tearable {
    /// The batch that was being written when the process exited.
    last: BatchPosition,
    /// First batch of the next run. This batch can be torn if that run ended during startup.
    /// Nothing is lost in this case, because the run acknowledges nothing before this batch is
    /// synced.
    opening: BatchPosition,
}

impl Tearable {
    fn behind(moment: BatchPosition, batch_ended: bool) -> Self {
        let batch = if batch_ended { moment.batch.saturating_add(1) } else { moment.batch };
        let opening =
            BatchPosition { run: moment.run.saturating_add(1), batch: batch.saturating_add(1) };
        Self { last: BatchPosition { batch, ..moment }, opening }
    }

    /// Whether the frame was written after the last batch was synced.
    fn is_later(&self, header: &Header) -> bool {
        let BatchPosition { run, batch } = header.moment;
        (run == self.last.run && batch > self.last.batch)
            || (run == self.opening.run && batch > self.opening.batch)
            || run > self.opening.run
    }
}

struct Replay<'a> {
    dir: &'a Path,
    groups: HashMap<GroupId, Replayed>,
}

#[derive(Default)]
struct Replayed {
    head: Option<GroupHead>,
    slots: BTreeMap<u64, Slot>,
}

impl Replay<'_> {
    fn segment(&mut self, segment: &Segment) -> Result<End, OpenError> {
        let mut window = Window::new(segment);
        let mut offset = FIRST_FRAME;
        let mut moment = BatchPosition { run: 0, batch: 0 };
        // Start as if a batch had just ended.
        let mut batch_ended = true;
        while let Some(frame) =
            window.frame(offset).map_err(OpenError::io("reading", &segment.path))?
        {
            if !follows(&frame, moment, batch_ended) {
                break;
            }
            moment = frame.header.moment;
            batch_ended = frame.header.last_in_batch;
            let at = offset;
            offset += frame.header.framed_length() as u64;
            if frame.note == Some(Note::Seal) {
                return Ok(End { offset, moment, sealed: true, torn_at: None });
            }
            self.frame(segment, at, frame)?;
        }
        let tearable = Tearable::behind(moment, batch_ended);
        let is_recent =
            |header: &Header| tearable.is_later(header) || header.moment == tearable.last;
        let recent =
            window.find(offset, is_recent).map_err(OpenError::io("reading", &segment.path))?;
        let later = match recent {
            Some((at, header)) if !tearable.is_later(&header) => {
                window.find(at, |header| tearable.is_later(header))
            }
            later => Ok(later),
        };
        if let Some((at, _)) = later.map_err(OpenError::io("reading", &segment.path))? {
            let what =
                format!("a damaged record, followed by synced records starting at byte {at}");
            return Err(damaged(self.dir, &segment.path, offset, what));
        }
        // Do not reuse the number of the torn batch, because its frames may still be here.
        Ok(End { offset, moment: tearable.last, sealed: false, torn_at: recent.map(|(at, _)| at) })
    }

    fn frame(
        &mut self,
        segment: &Segment,
        offset: u64,
        Frame { header, note }: Frame,
    ) -> Result<(), OpenError> {
        let bad = |what: &str| {
            damaged(self.dir, &segment.path, offset, format!("{}: {what}", header.group))
        };
        let group = self.groups.entry(header.group);
        match (header.entry, note) {
            (Some(at), _) => {
                let location = FrameLocation { segment: segment.sequence, offset };
                if !group.or_default().add(at, header.payload_length, location) {
                    return Err(bad(&format!(
                        "entry {at} overwrites an entry that was not truncated"
                    )));
                }
            }
            (None, Some(Note::Remove)) => {
                self.groups.remove(&header.group);
            }
            (None, Some(Note::Start(me))) => {
                group.or_default().head.get_or_insert(GroupHead::new(me));
            }
            (None, Some(Note::Checkpoint(head))) => {
                let replayed = group.or_default();
                replayed.drop_purged(head.purged);
                replayed.head = Some(head);
            }
            (None, Some(Note::Truncate(after))) => {
                let from = after.map_or(0, |after| after + 1);
                group.or_default().slots.split_off(&from);
            }
            (None, Some(Note::Seal | Note::Open) | None) => {}
            (None, Some(note @ (Note::Vote(_) | Note::Purge(_) | Note::Committed(_)))) => {
                let replayed = group.or_default();
                let Some(head) = &mut replayed.head else {
                    return Err(bad("the group has no start record"));
                };
                note_in_head(head, &note);
                let purged = head.purged;
                replayed.drop_purged(purged);
            }
        }
        Ok(())
    }

    fn finish(self, index: &mut Index) -> Result<(), OpenError> {
        for (group, mut replayed) in self.groups {
            let purged = replayed.head.as_ref().and_then(|head| head.purged);
            replayed.drop_purged(purged);
            let Replayed { head, slots } = replayed;
            let mismatch =
                |what: String| OpenError::Mismatch { dir: self.dir.to_path_buf(), group, what };
            let Some(head) = head else {
                return Err(mismatch(
                    "the log has entries for a group with no start record".to_owned(),
                ));
            };
            let first = head.purged.map_or(0, |purged| purged.index + 1);
            if let Some((gap, _)) =
                (first..).zip(slots.keys()).find(|(expected, found)| expected != *found)
            {
                return Err(mismatch(format!("entry {gap} is missing from the log")));
            }
            slots.values().for_each(|slot| index.live.add(slot));
            let mut log = GroupLog::recovered(head, slots);
            // The commit position must not refer to entries that do not exist.
            log.head.committed = log.head.committed.min(log.extent().last);
            index.groups.insert(group, log);
        }
        Ok(())
    }
}

impl Replayed {
    /// Returns false if another entry has the same index.
    fn add(&mut self, at: LogPosition, length: u32, location: FrameLocation) -> bool {
        let slot = Slot {
            term: at.term,
            leader: at.leader,
            length,
            location: Some(location),
            cached: None,
        };
        let before = self.slots.insert(at.index, slot);
        before.is_none_or(|before| (before.term, before.leader) == (at.term, at.leader))
    }

    /// Forgets purged entries as soon as the purge record is read. The log on disk may contain many
    /// more entries than were ever live at the same time.
    fn drop_purged(&mut self, purged: Option<LogPosition>) {
        if let Some(purged) = purged
            && self.slots.first_key_value().is_some_and(|(first, _)| *first <= purged.index)
        {
            self.slots = self.slots.split_off(&(purged.index + 1));
        }
    }
}

/// Updates a group's metadata (`GroupHead`) from a non-entry record, if the record affects it.
pub(super) fn note_in_head(head: &mut GroupHead, note: &Note) {
    match note {
        Note::Vote(vote) => head.vote = Some(*vote),
        Note::Purge(upto) => head.purged = head.purged.max(Some(*upto)),
        Note::Committed(at) => head.committed = Some(*at),
        Note::Start(_)
        | Note::Truncate(_)
        | Note::Remove
        | Note::Checkpoint(_)
        | Note::Seal
        | Note::Open => {}
    }
}

/// Whether a valid frame continues the log. Other valid frames are left over from an earlier run or
/// from a torn batch.
fn follows(frame: &Frame, before: BatchPosition, batch_ended: bool) -> bool {
    let BatchPosition { run, batch } = frame.header.moment;
    if frame.note == Some(Note::Open) {
        return run > before.run;
    }
    run == before.run && if batch_ended { batch > before.batch } else { batch == before.batch }
}
