//! Messages between members. Field numbers are never reused.

use bytes::Bytes;
use minicbor::{Decode, Encode};
use types::GroupId;

use crate::wal::StoredVote;
use crate::{LogPosition, Progress};

pub(super) const APPEND: u8 = 1;
pub(super) const VOTE: u8 = 2;
pub(super) const PRE_VOTE: u8 = 3;
pub(super) const TRANSFER: u8 = 4;
pub(super) const SNAPSHOT_BEGIN: u8 = 5;
pub(super) const SNAPSHOT_FRAME: u8 = 6;
pub(super) const SNAPSHOT_FINISH: u8 = 7;
// Method 8 is retired. It asked the leader for a read index.
pub(super) const GET_VOTE: u8 = 9;

/// Intended recipient of a message. A member with a different id rejects the message, because the
/// endpoint may have been reassigned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(super) struct Address {
    #[n(0)]
    pub(super) group: GroupId,
    #[n(1)]
    pub(super) member: u64,
}

#[derive(Debug, Encode, Decode)]
pub(super) struct Append<'a> {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) vote: StoredVote,
    #[n(2)]
    pub(super) previous: Option<LogPosition>,
    #[n(3)]
    pub(super) committed: Option<LogPosition>,
    /// See [`pack`].
    #[n(4)]
    #[cbor(borrow, with = "minicbor::bytes")]
    pub(super) entries: &'a [u8],
    /// Position in the stream of pipelined appends; `None` for a standalone append.
    #[n(5)]
    pub(super) position: Option<StreamPosition>,
    /// Whether the leader serves lease reads, which do not contact a majority each time. `None`
    /// means yes: older versions do not send this field and always use lease reads.
    #[n(6)]
    pub(super) reads_by_lease: Option<bool>,
    /// Last entry that the receiver has acknowledged in this leader's term. If its log ends
    /// earlier, it has lost synced entries. Leaders running earlier releases do not send this
    /// field.
    #[n(7)]
    pub(super) acknowledged: Option<LogPosition>,
}

/// Position of an append in its stream. Appends are processed in sequence number order, starting at
/// zero, regardless of arrival order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(super) struct StreamPosition {
    #[n(0)]
    pub(super) stream: u64,
    #[n(1)]
    pub(super) number: u64,
}

#[derive(Debug, Encode, Decode)]
pub(super) enum Appended {
    #[n(0)]
    Success,
    #[n(1)]
    Partial(#[n(0)] Option<LogPosition>),
    #[n(2)]
    Conflict,
    #[n(3)]
    HigherVote(#[n(0)] StoredVote),
}

#[derive(Debug, Encode, Decode)]
pub(super) struct Ballot {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) vote: StoredVote,
    #[n(2)]
    pub(super) last: Option<LogPosition>,
    #[n(3)]
    pub(super) transfer: bool,
}

#[derive(Debug, Encode, Decode)]
pub(super) struct Voted {
    #[n(0)]
    pub(super) vote: StoredVote,
    #[n(1)]
    pub(super) granted: bool,
    #[n(2)]
    pub(super) last: Option<LogPosition>,
}

#[derive(Debug, Encode, Decode)]
pub(super) struct Transfer {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) from: StoredVote,
    #[n(2)]
    pub(super) last: Option<LogPosition>,
    /// Member that should become the next leader. The request goes to every voter, so that they all
    /// stop supporting the current leader.
    #[n(3)]
    pub(super) next: u64,
}

#[derive(Debug, Encode, Decode)]
pub(super) enum Transferred {
    #[n(0)]
    Done,
    #[n(1)]
    VoteChanged(#[n(0)] StoredVote),
    #[n(2)]
    NotFlushed(#[n(0)] Option<LogPosition>),
}

/// Starts a transfer. An unfinished transfer to the same member is discarded.
#[derive(Debug, Encode, Decode)]
pub(super) struct SnapshotBegin {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) vote: StoredVote,
    /// Identifies the transfer, so that late frames from an earlier transfer are refused.
    #[n(2)]
    pub(super) transfer: u64,
    #[n(3)]
    pub(super) progress: Progress,
}

#[derive(Debug, Encode, Decode)]
pub(super) struct SnapshotFrame<'a> {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) transfer: u64,
    /// Zero-based frame number. Duplicate frames are stored only once.
    #[n(2)]
    pub(super) number: u64,
    #[n(3)]
    pub(super) crc32c: u32,
    #[n(4)]
    #[cbor(borrow, with = "minicbor::bytes")]
    pub(super) frame: &'a [u8],
}

#[derive(Debug, Encode, Decode)]
pub(super) struct SnapshotFinish {
    #[n(0)]
    pub(super) to: Address,
    #[n(1)]
    pub(super) transfer: u64,
    #[n(2)]
    pub(super) frames: u64,
    /// Checksum over the checksums of all frames, in order.
    #[n(3)]
    pub(super) crc32c: u32,
}

/// Response to the start of a transfer and to each frame. It contains the receiver's vote, so that
/// a deposed leader stops sending, and the number of the next expected frame.
#[derive(Debug, Encode, Decode)]
pub(super) struct SnapshotState {
    #[n(0)]
    pub(super) vote: StoredVote,
    #[n(1)]
    pub(super) next: u64,
}

/// Asks a member for its current vote. The leader sends this request to all members: if a majority
/// still votes for it, it has not been deposed. A follower sends this request to check that its
/// leader is still the leader.
#[derive(Debug, Encode, Decode)]
pub(super) struct GetVote {
    #[n(0)]
    pub(super) to: Address,
}

#[derive(Debug, Encode, Decode)]
pub(super) struct CurrentVote {
    #[n(0)]
    pub(super) vote: StoredVote,
}

const ENTRY_HEAD: usize = 28;

/// Encodes entries back to back: index, term, leader (8 bytes each), length (4), payload; all
/// little-endian.
pub(super) fn pack(entries: &[(LogPosition, Bytes)]) -> Vec<u8> {
    let mut packed =
        Vec::with_capacity(entries.iter().map(|(_, payload)| ENTRY_HEAD + payload.len()).sum());
    for (at, payload) in entries {
        for number in [at.index, at.term, at.leader] {
            packed.extend_from_slice(&number.to_le_bytes());
        }
        packed.extend_from_slice(&(payload.len() as u32).to_le_bytes());
        packed.extend_from_slice(payload);
    }
    packed
}

/// Decodes the entries in `body`, sharing its buffer. `None` if the bytes are not the output of
/// [`pack`].
pub(super) fn unpack(body: &Bytes, mut packed: &[u8]) -> Option<Vec<(LogPosition, Bytes)>> {
    let mut entries = Vec::new();
    while !packed.is_empty() {
        let (head, rest) = packed.split_first_chunk::<ENTRY_HEAD>()?;
        let number = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| head[at + i]));
        let length = u32::from_le_bytes([head[24], head[25], head[26], head[27]]);
        let (payload, rest) = rest.split_at_checked(length as usize)?;
        let at = LogPosition { index: number(0), term: number(8), leader: number(16) };
        entries.push((at, body.slice_ref(payload)));
        packed = rest;
    }
    Some(entries)
}

/// Whether the entries continue the log after `previous`: the indexes are consecutive and the terms
/// never decrease.
pub(super) fn are_in_order(
    previous: Option<LogPosition>,
    entries: &[(LogPosition, Bytes)],
) -> bool {
    let (mut next, mut term) =
        previous.map_or((0, 0), |previous| (previous.index.saturating_add(1), previous.term));
    entries.iter().all(|(at, _)| {
        let follows = at.index == next && at.term >= term;
        (next, term) = (next.saturating_add(1), at.term);
        follows
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_in_order_without_gaps_and_older_terms() {
        let entries = |positions: &[(u64, u64)]| -> Vec<(LogPosition, Bytes)> {
            positions
                .iter()
                .map(|(term, index)| {
                    (LogPosition { term: *term, leader: 1, index: *index }, Bytes::new())
                })
                .collect()
        };
        let previous = Some(LogPosition { term: 3, leader: 1, index: 6 });
        assert!(are_in_order(previous, &entries(&[(3, 7), (5, 8), (5, 9)])));
        assert!(are_in_order(None, &entries(&[(0, 0), (1, 1)])) && are_in_order(previous, &[]));
        for wrong in [&[(3, 8)][..], &[(3, 7), (3, 9)], &[(2, 7)], &[(5, 7), (4, 8)], &[(3, 6)]] {
            assert!(!are_in_order(previous, &entries(wrong)), "{wrong:?}");
        }
        assert!(!are_in_order(None, &entries(&[(1, 1)])), "the first entry must have index 0");
    }

    #[test]
    fn packed_entries_are_unpacked_unless_they_are_truncated() {
        let at = |index| LogPosition { term: 3, leader: 2, index };
        let entries = vec![(at(7), Bytes::from_static(b"one")), (at(8), Bytes::new())];
        let body = Bytes::from(pack(&entries));
        assert_eq!(unpack(&body, &body), Some(entries));
        for cut in 1..body.len() {
            let whole_first = cut == ENTRY_HEAD + 3;
            assert_eq!(unpack(&body, &body[..cut]).is_some(), whole_first, "cut at {cut}");
        }
    }
}
