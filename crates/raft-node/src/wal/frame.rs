//! Log record encoding.
//!
//! ```text
//!  0  payload length  u32       24  index   u64   (entries; elsewhere 0)
//!  4  header crc32c   u32       32  term    u64
//!  8  kind            u8        40  leader  u64
//!  9  flags           u8        48  payload crc32c  u32
//! 10  run             u16       52  zero            u32
//! 12  batch           u32       56  payload, then zeros to a multiple of 8
//! 16  group           u64
//! ```
//! All numbers are little-endian. The header's checksum covers the segment's salt and the whole
//! header, which includes the payload's checksum. Frames from an earlier use of the segment are
//! therefore never valid, and a header can be recognized without its payload, no matter what bytes
//! users have stored. `run` counts how many times the log was opened while this segment was the
//! last one. `batch` counts the syncs within the segment. Together they distinguish a torn write
//! from damage (see `recovery`).

use bytes::Bytes;
use minicbor::{Decode, Encode};
use types::GroupId;

use crate::LogPosition;

pub(super) const HEADER: usize = 56;
/// Set on the last frame before a sync.
const LAST_IN_BATCH: u8 = 1;
const ENTRY: u8 = 1;
const NOTE: u8 = 2;

/// Vote for `leader` in `term`. `committed` means that a majority voted the same way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct StoredVote {
    #[n(0)]
    pub(crate) term: u64,
    #[n(1)]
    pub(crate) leader: u64,
    #[n(2)]
    pub(crate) committed: bool,
}

/// A group's log metadata.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct GroupHead {
    /// Id of this process's member. It never changes, because a member with a new id could vote
    /// twice in the same term.
    #[n(0)]
    pub(crate) me: u64,
    #[n(1)]
    pub(crate) vote: Option<StoredVote>,
    #[n(2)]
    pub(crate) purged: Option<LogPosition>,
    #[n(3)]
    pub(crate) committed: Option<LogPosition>,
    /// Last entry that this member acknowledged, set only if that entry is missing from the log.
    #[n(4)]
    pub(crate) missing: Option<LogPosition>,
}

impl GroupHead {
    pub(super) fn new(me: u64) -> Self {
        Self { me, vote: None, purged: None, committed: None, missing: None }
    }
}

/// Control record, as opposed to a log entry. Variant numbers are never reused.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(super) enum Note {
    #[n(0)]
    Start(#[n(0)] u64),
    #[n(1)]
    Vote(#[n(0)] StoredVote),
    /// Removes all entries after this index; `None` removes the whole log.
    #[n(2)]
    Truncate(#[n(0)] Option<u64>),
    #[n(3)]
    Purge(#[n(0)] LogPosition),
    #[n(4)]
    Committed(#[n(0)] LogPosition),
    #[n(5)]
    Remove,
    /// State of a group. Each segment begins with one checkpoint per group, so earlier segments are
    /// needed only for their entries. Also written when `missing` changes.
    #[n(6)]
    Checkpoint(#[n(0)] GroupHead),
    /// Last frame of every segment except the newest one.
    #[n(7)]
    Seal,
    /// Marks the point at which the log was reopened. Any subsequent frame from an earlier run is
    /// stale.
    #[n(8)]
    Open,
}

/// Identifies the batch in which a frame was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BatchPosition {
    pub(super) run: u16,
    pub(super) batch: u32,
}

/// Frame header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) group: GroupId,
    /// Position of the entry; `None` in the header of a note.
    pub(super) entry: Option<LogPosition>,
    pub(super) moment: BatchPosition,
    pub(super) last_in_batch: bool,
    pub(super) payload_length: u32,
    payload_checksum: u32,
}

impl Header {
    /// Length of the whole frame, including its header and padding.
    pub(super) fn framed_length(&self) -> usize {
        framed_length(self.payload_length as usize)
    }

    /// Whether the payload matches the length and the checksum in this header.
    pub(super) fn matches(&self, payload: &[u8]) -> bool {
        payload.len() == self.payload_length as usize
            && crc32c::crc32c(payload) == self.payload_checksum
    }
}

pub(super) fn framed_length(payload: usize) -> usize {
    (HEADER + payload).next_multiple_of(8)
}

/// Encodes frames of one segment into a buffer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Codec {
    salted: u32,
}

impl Codec {
    pub(super) fn new(salt: u64) -> Self {
        Self { salted: crc32c::crc32c(&salt.to_le_bytes()) }
    }

    fn header_checksum(self, header: &[u8; HEADER]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c_append(self.salted, &header[..4]), &header[8..])
    }

    pub(super) fn put_entry(
        self,
        buffer: &mut Vec<u8>,
        moment: BatchPosition,
        group: GroupId,
        at: LogPosition,
        payload: &[u8],
    ) {
        self.put(buffer, moment, ENTRY, group, at, payload);
    }

    pub(super) fn put_note(
        self,
        buffer: &mut Vec<u8>,
        moment: BatchPosition,
        group: GroupId,
        note: &Note,
    ) {
        let nowhere = LogPosition { term: 0, leader: 0, index: 0 };
        self.put(buffer, moment, NOTE, group, nowhere, &tables::encode(note));
    }

    fn put(
        self,
        buffer: &mut Vec<u8>,
        moment: BatchPosition,
        kind: u8,
        group: GroupId,
        at: LogPosition,
        payload: &[u8],
    ) {
        // Segments are smaller than 4 GiB, and records that do not fit into one are rejected
        // earlier.
        assert!(
            u32::try_from(payload.len()).is_ok(),
            "a record of {} bytes is too large",
            payload.len()
        );
        let mut header = [0; HEADER];
        header[..4].copy_from_slice(&(payload.len() as u32).to_le_bytes());
        header[8] = kind;
        header[10..12].copy_from_slice(&moment.run.to_le_bytes());
        header[12..16].copy_from_slice(&moment.batch.to_le_bytes());
        for (place, number) in
            [16, 24, 32, 40].into_iter().zip([group.0, at.index, at.term, at.leader])
        {
            header[place..place + 8].copy_from_slice(&number.to_le_bytes());
        }
        header[48..52].copy_from_slice(&crc32c::crc32c(payload).to_le_bytes());
        self.stamp(&mut header);
        let end = buffer.len() + framed_length(payload.len());
        buffer.extend_from_slice(&header);
        buffer.extend_from_slice(payload);
        buffer.resize(end, 0);
    }

    /// Marks the frame at `start` as the last one before a sync.
    pub(super) fn mark_last(self, buffer: &mut [u8], start: usize) {
        if let Some(header) =
            buffer.get_mut(start..).and_then(|frame| frame.first_chunk_mut::<HEADER>())
        {
            header[9] |= LAST_IN_BATCH;
            self.stamp(header);
        }
    }

    fn stamp(self, header: &mut [u8; HEADER]) {
        let sum = self.header_checksum(header);
        header[4..8].copy_from_slice(&sum.to_le_bytes());
    }

    /// Returns the header at the start of `bytes`, if it was written during the current use of the
    /// segment.
    pub(super) fn header(self, bytes: &[u8]) -> Option<Header> {
        let header = bytes.first_chunk::<HEADER>()?;
        let word = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| header[at + i]));
        let half = |at: usize| u32::from_le_bytes(std::array::from_fn(|i| header[at + i]));
        let kind = header[8];
        if (kind != ENTRY && kind != NOTE) || self.header_checksum(header) != half(4) {
            return None;
        }
        let entry = LogPosition { index: word(24), term: word(32), leader: word(40) };
        Some(Header {
            group: GroupId(word(16)),
            entry: (kind == ENTRY).then_some(entry),
            moment: BatchPosition {
                run: u16::from_le_bytes([header[10], header[11]]),
                batch: half(12),
            },
            last_in_batch: header[9] & LAST_IN_BATCH != 0,
            payload_length: half(0),
            payload_checksum: half(48),
        })
    }

    /// Returns the payload of the entry whose frame is at the start of `bytes`.
    pub(super) fn entry(self, bytes: &[u8], group: GroupId, at: LogPosition) -> Option<Bytes> {
        let header = self.header(bytes)?;
        let payload = bytes.get(HEADER..HEADER.checked_add(header.payload_length as usize)?)?;
        let is_it = header.group == group && header.entry == Some(at) && header.matches(payload);
        is_it.then(|| Bytes::copy_from_slice(payload))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOMENT: BatchPosition = BatchPosition { run: 3, batch: 9 };
    const AT: LogPosition = LogPosition { term: 2, leader: 1, index: 77 };

    #[test]
    fn a_frame_is_valid_only_unchanged_and_with_its_salt() {
        let mut bytes = Vec::new();
        Codec::new(5).put_entry(&mut bytes, MOMENT, GroupId(4), AT, b"payload");
        let header = Codec::new(5).header(&bytes).expect("as written");
        assert_eq!((header.group, header.entry), (GroupId(4), Some(AT)));
        assert_eq!((header.moment, header.framed_length()), (MOMENT, bytes.len()));
        let read = |codec: Codec, bytes: &[u8]| codec.entry(bytes, GroupId(4), AT);
        assert_eq!(read(Codec::new(5), &bytes), Some(Bytes::from_static(b"payload")));
        assert_eq!(read(Codec::new(6), &bytes), None);
        for at in 0..HEADER + 7 {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(read(Codec::new(5), &changed), None, "byte {at}");
        }
    }

    #[test]
    fn the_checksum_covers_the_end_of_batch_mark() {
        let mut bytes = Vec::new();
        let codec = Codec::new(5);
        codec.put_note(&mut bytes, MOMENT, GroupId(4), &Note::Truncate(Some(8)));
        let second = bytes.len();
        codec.put_note(&mut bytes, MOMENT, GroupId(4), &Note::Remove);
        codec.mark_last(&mut bytes, second);
        assert!(!codec.header(&bytes).expect("first").last_in_batch);
        let header = codec.header(&bytes[second..]).expect("second");
        assert!(header.last_in_batch && header.entry.is_none());
        let payload = &bytes[second + HEADER..][..header.payload_length as usize];
        assert!(header.matches(payload));
        assert_eq!(minicbor::decode::<Note>(payload).expect("a note"), Note::Remove);
    }
}
