//! The single thread that writes the log, with group commit.
//!
//! The flusher takes all queued operations, writes them with one call, syncs once, and then
//! completes them in order. Operations that arrive during a sync form the next batch, so the higher
//! the load, the more entries share a sync. If syncs are fast, few operations arrive during one.
//! The thread therefore waits briefly before the next batch if the last one shows that many callers
//! are writing at the same time. A single writer never waits.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use parking_lot::MutexGuard;
use types::GroupId;

use super::frame::{BatchPosition, GroupHead, Note, framed_length};
use super::index::{FrameLocation, Index};
use super::queue::{Change, Done, Operation, Shared, State, WalOptions};
use super::read::{self, EntryToMove};
use super::recovery::{Tail, note_in_head};
use super::segment::{FIRST_FRAME, Segment};
use super::synced::{SyncedEnd, SyncedNote};
use crate::LogPosition;

/// Space that is reserved for the seal at the end of a segment.
const SEAL_ROOM: u64 = 96;

/// Batch size above which the flusher lingers for more operations before the next write. The delay
/// scales with the last batch's size and duration, which amortizes syncs under heavy load and keeps
/// latency low under light load.
const MANY: u32 = 3;
/// Maximum time to wait for more operations, no matter how long the disk's syncs take.
const MAX_LINGER: Duration = Duration::from_millis(3);

pub(super) struct Flusher {
    shared: Arc<Shared>,
    writer: Writer,
    last: Batch,
    before_last: Batch,
}

/// Size and duration of a batch, as a measure of the load.
#[derive(Clone, Copy, Default)]
struct Batch {
    operations: usize,
    took: Duration,
}

/// Locations of written frames, which are recorded in the index after the sync.
type FrameLocations = Vec<(GroupId, LogPosition, FrameLocation)>;

/// Work for one batch, collected under a single lock so that it reflects a consistent index state.
struct Taken {
    operations: VecDeque<Operation>,
    committed: BTreeMap<GroupId, LogPosition>,
    /// Segments that have no live entries after the last operation of the batch. They can be reused
    /// once these operations are synced.
    unused: Vec<u64>,
    /// Live entries to move out of the oldest segment, or `None` if there is little garbage on
    /// disk.
    leaving: Option<(Arc<Segment>, Vec<EntryToMove>)>,
}

/// Maximum number of payload bytes that one batch moves out of the oldest segment. Kept low because
/// every operation in the batch waits for these bytes to be written.
const MOVED_AT_ONCE: u64 = 1 << 20;

/// Idle time after which the sync marker is itself synced.
const QUIET: Duration = Duration::from_millis(500);

impl Flusher {
    pub(super) fn new(shared: Arc<Shared>, writer: Writer) -> Self {
        Self { shared, writer, last: Batch::default(), before_last: Batch::default() }
    }

    /// Runs until the log is closed or a write fails. A panic also fails the log, because no other
    /// thread can write it.
    pub(super) fn run(self) {
        let shared = Arc::clone(&self.shared);
        if catch_unwind(AssertUnwindSafe(|| self.work())).is_err() {
            shared.fail("the log flusher thread panicked", VecDeque::new());
        }
    }

    fn work(mut self) {
        while let Some(taken) = self.take() {
            let Taken { mut operations, committed, unused, leaving } = taken;
            let moved = leaving
                .map_or_else(Vec::new, |(segment, entries)| read_leaving(&segment, &entries));
            let began = Instant::now();
            let outcome = self.write(&operations, &committed, &moved);
            self.before_last = std::mem::replace(
                &mut self.last,
                Batch { operations: operations.len(), took: began.elapsed() },
            );
            match outcome {
                Ok(locations) => {
                    self.finish_batch(locations, &unused);
                    operations
                        .drain(..)
                        .filter_map(|operation| operation.done)
                        .for_each(|done| done(Ok(())));
                }
                Err(error) => {
                    return self.shared.fail(&format!("cannot write the log: {error}"), operations);
                }
            }
        }
        self.writer.synced.sync();
    }

    fn take(&mut self) -> Option<Taken> {
        let mut state = self.shared.state.lock();
        while state.queue.is_empty() && !state.closing {
            if self.writer.synced.is_durable() {
                self.shared.queued.wait(&mut state);
            } else if self.shared.queued.wait_for(&mut state, QUIET).timed_out() {
                MutexGuard::unlocked(&mut state, || self.writer.synced.sync());
            }
        }
        self.linger(&mut state);
        if state.queue.is_empty() && state.committed.is_empty() {
            return None;
        }
        let current = self.writer.segment.sequence;
        let unused = unused_segments(&state.index, current);
        let leaving = if unused.is_empty() { self.leaving(&state.index) } else { None };
        let operations = std::mem::take(&mut state.queue);
        Some(Taken { operations, committed: std::mem::take(&mut state.committed), unused, leaving })
    }

    /// If the last batch was large, waits briefly for more operations, until the queue is as long
    /// as the last two batches combined.
    fn linger(&self, state: &mut MutexGuard<'_, State>) {
        let many = u32::try_from(self.last.operations).unwrap_or(u32::MAX);
        if many <= MANY {
            return;
        }
        let until = Instant::now() + (self.last.took * many / MANY).min(MAX_LINGER);
        state.wanted = self.last.operations + self.before_last.operations;
        while state.queue.len() < state.wanted && !state.closing {
            if self.shared.queued.wait_until(state, until).timed_out() {
                break;
            }
        }
        state.wanted = 1;
    }

    /// Returns entries to move out of the oldest segment so that it can be reused. Returns `None`
    /// if there is little garbage. Without these moves, a group that is rarely purged would keep
    /// its old segment and all later ones on disk. Each move frees more bytes than it writes, so
    /// the write amplification is at most 2.
    fn leaving(&self, index: &Index) -> Option<(Arc<Segment>, Vec<EntryToMove>)> {
        if index.garbage() <= index.live_bytes() + self.writer.options.garbage_bytes {
            return None;
        }
        let (oldest, segment) = index.segments.first_key_value()?;
        if *oldest == self.writer.segment.sequence {
            return None;
        }
        Some((Arc::clone(segment), read::leaving(index, *oldest, MOVED_AT_ONCE)))
    }

    fn write(
        &mut self,
        operations: &VecDeque<Operation>,
        committed: &BTreeMap<GroupId, LogPosition>,
        moved: &[(GroupId, LogPosition, bytes::Bytes)],
    ) -> io::Result<FrameLocations> {
        for Operation { group, change, .. } in operations {
            match change {
                Change::Append(entries) => {
                    for (at, payload) in entries {
                        self.writer.entry(*group, *at, payload)?;
                    }
                }
                Change::Note(note) => self.writer.note(*group, note)?,
            }
        }
        for (group, at) in committed {
            // Skip groups that have been removed in the meantime, because a checkpoint would
            // resurrect them.
            if self.writer.heads.contains_key(group) {
                self.writer.note(*group, &Note::Committed(*at))?;
            }
        }
        for (group, at, payload) in moved {
            self.writer.entry(*group, *at, payload)?;
        }
        self.writer.sync()?;
        self.shared.count_syncs(&mut self.writer.syncs);
        Ok(std::mem::take(&mut self.writer.locations))
    }

    fn finish_batch(&mut self, locations: FrameLocations, unused: &[u64]) {
        let mut state = self.shared.state.lock();
        for segment in self.writer.entered.drain(..) {
            state.index.segments.insert(segment.sequence, segment);
        }
        for (group, at, location) in locations {
            state.index.set_location(group, at, location);
        }
        for sequence in unused {
            // The segment had no live entries when the batch was taken, and since then, entries
            // have been written only to newer segments.
            assert_eq!(
                state.index.live.in_segment(*sequence),
                0,
                "segment {sequence} still has live entries"
            );
            state.index.live.forget(*sequence);
            if let Some(segment) = state.index.segments.remove(sequence) {
                self.writer.retire(segment);
            }
        }
    }
}

fn read_leaving(
    segment: &Segment,
    entries: &[EntryToMove],
) -> Vec<(GroupId, LogPosition, bytes::Bytes)> {
    let read: io::Result<_> =
        entries.iter().map(|entry| read::load_leaving(segment, *entry)).collect();
    read.unwrap_or_else(|error| {
        // Keep the segment. A reader that needs the entry will report the damage.
        tracing::error!(
            segment = %segment.path.display(),
            %error,
            "cannot move entries out of the oldest segment"
        );
        Vec::new()
    })
}

/// Returns the unused segments at the start of the log. Removing them leaves no gap, and the first
/// remaining segment contains the state of every group.
fn unused_segments(index: &Index, current: u64) -> Vec<u64> {
    index
        .segments
        .keys()
        .copied()
        .take_while(|sequence| *sequence < current && index.live.in_segment(*sequence) == 0)
        .collect()
}

/// Write position and the state needed to keep appending.
pub(super) struct Writer {
    options: WalOptions,
    segment: Arc<Segment>,
    /// Position in the segment at which `buffer` is written.
    offset: u64,
    moment: BatchPosition,
    buffer: Vec<u8>,
    last_frame: Option<usize>,
    /// State of each group after the last written frame, for the checkpoints.
    heads: BTreeMap<GroupId, GroupHead>,
    locations: FrameLocations,
    entered: Vec<Arc<Segment>>,
    syncs: u64,
    synced: SyncedNote,
    preparer: Preparer,
}

impl Writer {
    /// Resumes at the end of an existing log, or starts the first segment of a new one.
    pub(super) fn start(
        options: WalOptions,
        tail: Option<Tail>,
        last_sequence: Option<u64>,
        heads: BTreeMap<GroupId, GroupHead>,
        preparer: Preparer,
    ) -> io::Result<Self> {
        let (segment, offset, moment) = match tail {
            Some(Tail { segment, offset, moment }) => (segment, offset, moment),
            None => {
                let sequence = last_sequence.map_or(1, |last| last + 1);
                let segment =
                    Segment::prepare(&preparer.dir, sequence, options.segment_bytes, None)?;
                (Arc::new(segment), FIRST_FRAME, BatchPosition { run: 0, batch: 0 })
            }
        };
        let moment = BatchPosition { batch: moment.batch + 1, ..moment };
        let entered = vec![Arc::clone(&segment)];
        let synced = SyncedNote::open(&preparer.dir);
        let mut writer = Self {
            options,
            segment,
            offset,
            moment,
            buffer: Vec::new(),
            last_frame: None,
            heads,
            locations: Vec::new(),
            entered,
            syncs: 0,
            synced,
            preparer,
        };
        writer.open_run()?;
        Ok(writer)
    }

    /// Invalidates frames that an earlier run may have left after the end of the log.
    fn open_run(&mut self) -> io::Result<()> {
        let heads =
            self.heads.values().map(|head| Self::note_length(&Note::Checkpoint(head.clone())));
        if self.moment.run == u16::MAX
            || !self.has_room(Self::note_length(&Note::Open) + heads.sum::<usize>())
        {
            self.roll_over()?;
        } else {
            self.moment.run += 1;
            self.put_note(GroupId(0), &Note::Open);
            // Checkpoint every group again, because the checkpoints in the segment's first batch
            // may have been torn.
            self.checkpoint();
        }
        self.sync()
    }

    pub(super) fn entered(&mut self) -> Vec<Arc<Segment>> {
        std::mem::take(&mut self.entered)
    }

    fn note_length(note: &Note) -> usize {
        framed_length(tables::encode(note).len())
    }

    fn position(&self) -> u64 {
        self.offset + self.buffer.len() as u64
    }

    fn has_room(&self, length: usize) -> bool {
        self.position() + length as u64 + SEAL_ROOM <= self.segment.size
    }

    fn entry(&mut self, group: GroupId, at: LogPosition, payload: &[u8]) -> io::Result<()> {
        self.make_room(framed_length(payload.len()))?;
        self.last_frame = Some(self.buffer.len());
        self.locations.push((
            group,
            at,
            FrameLocation { segment: self.segment.sequence, offset: self.position() },
        ));
        self.segment.codec.put_entry(&mut self.buffer, self.moment, group, at, payload);
        Ok(())
    }

    fn note(&mut self, group: GroupId, note: &Note) -> io::Result<()> {
        self.make_room(Self::note_length(note))?;
        match note {
            Note::Start(me) => {
                self.heads.entry(group).or_insert_with(|| GroupHead::new(*me));
            }
            Note::Checkpoint(head) => {
                self.heads.insert(group, head.clone());
            }
            Note::Remove => {
                self.heads.remove(&group);
            }
            note => {
                if let Some(head) = self.heads.get_mut(&group) {
                    note_in_head(head, note);
                }
            }
        }
        self.put_note(group, note);
        Ok(())
    }

    fn put_note(&mut self, group: GroupId, note: &Note) {
        self.last_frame = Some(self.buffer.len());
        self.segment.codec.put_note(&mut self.buffer, self.moment, group, note);
    }

    fn checkpoint(&mut self) {
        let heads: Vec<(GroupId, GroupHead)> =
            self.heads.iter().map(|(group, head)| (*group, head.clone())).collect();
        for (group, head) in heads {
            self.put_note(group, &Note::Checkpoint(head));
        }
    }

    fn make_room(&mut self, length: usize) -> io::Result<()> {
        if self.has_room(length) {
            return Ok(());
        }
        self.roll_over()?;
        if self.has_room(length) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "a record of {length} bytes does not fit into a segment of {} bytes",
            self.segment.size
        )))
    }

    /// Durably seals this segment and starts the next with a checkpoint of every group.
    fn roll_over(&mut self) -> io::Result<()> {
        self.put_note(GroupId(0), &Note::Seal);
        self.sync()?;
        self.segment = Arc::new(self.preparer.next(&self.segment, &self.options)?);
        self.entered.push(Arc::clone(&self.segment));
        self.offset = FIRST_FRAME;
        self.moment = BatchPosition { run: 0, batch: 1 };
        self.checkpoint();
        if !self.has_room(0) {
            return Err(io::Error::other(format!(
                "the state of {} groups does not fit into a segment",
                self.heads.len()
            )));
        }
        Ok(())
    }

    /// Writes the buffer and waits until it is on disk.
    fn sync(&mut self) -> io::Result<()> {
        let Some(last) = self.last_frame.take() else { return Ok(()) };
        // `make_room` guarantees this. A frame after the end of the segment could not be read back.
        assert!(
            self.position() <= self.segment.size,
            "{} bytes do not fit in a segment of {} bytes",
            self.position(),
            self.segment.size
        );
        assert!(
            self.offset.is_multiple_of(8),
            "frames must begin at multiples of 8, because recovery looks for them only there"
        );
        self.segment.codec.mark_last(&mut self.buffer, last);
        self.segment.file.write_all_at(&self.buffer, self.offset)?;
        self.segment.file.sync_data()?;
        self.syncs += 1;
        self.offset += self.buffer.len() as u64;
        self.synced.write(SyncedEnd { segment: self.segment.sequence, offset: self.offset });
        self.moment.batch += 1;
        self.buffer.clear();
        self.buffer.shrink_to(1 << 20);
        // Request the next segment early enough that it is ready when this one is full.
        if self.offset > self.segment.size / 4 {
            self.preparer.hurry(&self.segment, &self.options)?;
        }
        Ok(())
    }

    /// Deletes a segment without live entries, or keeps it as a spare. Any older spare is
    /// deleted first: it still has its old number, so keeping it would leave a gap in the segment
    /// numbers on disk.
    fn retire(&mut self, segment: Arc<Segment>) {
        if let Some(older) = self.preparer.spare.take() {
            self.preparer.delete(&older);
        }
        match Arc::try_unwrap(segment) {
            Ok(segment) if segment.size == self.options.segment_bytes => {
                self.preparer.spare = Some(segment)
            }
            Ok(segment) => self.preparer.delete(&segment),
            // Another thread is still reading this segment.
            Err(segment) => self.preparer.delete(&segment),
        }
    }
}

/// Prepares segments in advance on a separate thread, because zero-filling a segment takes much
/// longer than a sync.
pub(super) struct Preparer {
    dir: std::path::PathBuf,
    /// Dropping this sender stops the thread.
    orders: Option<mpsc::Sender<Order>>,
    ready: mpsc::Receiver<io::Result<Segment>>,
    thread: Option<std::thread::JoinHandle<()>>,
    ordered: bool,
    spare: Option<Segment>,
}

impl Drop for Preparer {
    /// Joins the thread, because nothing may change in the directory after the log is closed.
    fn drop(&mut self) {
        self.orders = None;
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the segment preallocation thread panicked");
        }
    }
}

struct Order {
    sequence: u64,
    size: u64,
    former: Option<Segment>,
}

impl Preparer {
    pub(super) fn start(dir: std::path::PathBuf) -> io::Result<Self> {
        let (orders, queue) = mpsc::channel::<Order>();
        let (done, ready) = mpsc::channel();
        let folder = dir.clone();
        let thread =
            std::thread::Builder::new().name("wal-preparer".to_owned()).spawn(move || {
                while let Ok(Order { sequence, size, former }) = queue.recv() {
                    if done.send(Segment::prepare(&folder, sequence, size, former)).is_err() {
                        return;
                    }
                }
            })?;
        Ok(Self {
            dir,
            orders: Some(orders),
            ready,
            thread: Some(thread),
            ordered: false,
            spare: None,
        })
    }

    /// Requests the segment after `current`, unless it has already been requested.
    fn hurry(&mut self, current: &Segment, options: &WalOptions) -> io::Result<()> {
        if self.ordered {
            return Ok(());
        }
        let sequence = current.sequence + 1;
        let former =
            self.spare.take().map(|spare| spare.give_up_name(&self.dir, sequence)).transpose()?;
        self.ordered = self.orders.as_ref().is_some_and(|orders| {
            orders.send(Order { sequence, size: options.segment_bytes, former }).is_ok()
        });
        Ok(())
    }

    fn next(&mut self, current: &Segment, options: &WalOptions) -> io::Result<Segment> {
        self.hurry(current, options)?;
        self.ordered = false;
        let next = self
            .ready
            .recv()
            .map_err(|_| io::Error::other("the segment preallocation thread has exited"))??;
        // Only one segment is requested at a time, so no number is skipped. With a gap in the
        // numbers, the log could not be opened.
        assert_eq!(
            next.sequence,
            current.sequence + 1,
            "segments are prepared in order, without gaps"
        );
        Ok(next)
    }

    fn delete(&self, segment: &Segment) {
        // A segment that cannot be deleted only wastes space and slows down the next startup.
        if let Err(error) = std::fs::remove_file(&segment.path) {
            tracing::warn!(segment = %segment.path.display(), %error, "cannot delete a segment");
        }
    }
}

pub(super) fn complete(done: Option<Done>, outcome: io::Result<()>) {
    if let Some(done) = done {
        done(outcome);
    }
}
