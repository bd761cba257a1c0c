//! Row types for the per-disk index.
//!
//!  table | key | value |
//! ---|---|---|
//!  `blocks` | container, local (big-endian `u64`s) | [`BlockRow`] |
//!  `containers` | container | [`ContainerRow`] |
//!  `groups` | pipeline | [`GroupRow`] |
//!  `dead` | container, start of a free span | end of this span |
//!
//! Each value ends with a CRC32C over the key and the value, because the database does not verify
//! what it reads.

use minicbor::{Decode, Encode};
use tables::StorageFault;
use types::{ContainerId, DatanodeId, Endpoint, GroupId, MemberId, PipelineId, ReplicaId};

use crate::record::{Body, CommitBody, ContainerState, MissingBody, Salt, StateBody};
use crate::space::Span;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum BlockState {
    /// Committed, and this replica has all of its data.
    #[n(0)]
    Stored,
    /// This replica holds all bytes, but the block is not committed. It cannot be read yet.
    #[n(1)]
    Written,
    /// Committed, but this replica must still fetch the data from another replica.
    #[n(2)]
    Missing,
    /// Deleted, possibly before the block was committed. A late commit is ignored.
    #[n(3)]
    Tombstone,
    /// Committed, but at least one chunk does not match its checksum. The other chunks can be read.
    /// The block must be verified again or fetched from another replica.
    #[n(4)]
    Damaged,
}

/// Contiguous part of a block within the container file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Extent {
    /// Position of the extent's record.
    #[n(0)]
    pub record: u64,
    /// Offset of the payload from the start of the record.
    #[n(1)]
    pub payload_at: u32,
    #[n(2)]
    pub length: u32,
}

impl Extent {
    pub fn payload(&self) -> u64 {
        self.record + u64::from(self.payload_at)
    }

    /// Returns the exclusive end offset.
    pub fn end(&self) -> u64 {
        self.payload() + u64::from(self.length)
    }

    /// Returns the span of the whole record.
    pub fn span(&self) -> Span {
        Span { start: self.record, end: crate::record::align_record(self.end()) }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockRow {
    #[n(0)]
    pub state: BlockState,
    #[n(1)]
    pub length: u64,
    /// Log index of the commit; zero if the block is not committed.
    #[n(2)]
    pub index: u64,
    /// Extents, ordered by offset within the block.
    #[n(3)]
    pub extents: Vec<Extent>,
    /// CRC32C of each chunk, little-endian.
    #[n(4)]
    #[cbor(with = "minicbor::bytes")]
    pub sums: Vec<u8>,
}

impl BlockRow {
    pub fn tombstone() -> Self {
        Self {
            state: BlockState::Tombstone,
            length: 0,
            index: 0,
            extents: Vec::new(),
            sums: Vec::new(),
        }
    }

    /// Returns whether the block is committed, with or without its data on this replica.
    pub fn is_committed(&self) -> bool {
        matches!(self.state, BlockState::Stored | BlockState::Missing | BlockState::Damaged)
    }

    /// Returns whether the block is committed and this replica has at least some of its data. Each
    /// chunk is verified when it is read.
    pub fn is_readable(&self) -> bool {
        matches!(self.state, BlockState::Stored | BlockState::Damaged)
    }

    /// Returns whether the block is committed, but this replica must fetch some of its data from a
    /// peer.
    pub fn needs_bytes(&self) -> bool {
        matches!(self.state, BlockState::Missing | BlockState::Damaged)
    }

    /// Returns the record that commits this block in the container's file. The block's data, if
    /// this replica has it, is in separate records.
    pub fn commit_record(&self, local: u64) -> Body {
        match self.state {
            BlockState::Missing => Body::Missing(MissingBody {
                local,
                length: self.length,
                sums: self.sums.clone(),
                index: self.index,
            }),
            BlockState::Stored
            | BlockState::Written
            | BlockState::Tombstone
            | BlockState::Damaged => Body::Commit(CommitBody { local, index: self.index }),
        }
    }

    pub fn has_content(&self, length: u64, sums: &[u8]) -> bool {
        self.length == length && self.sums == sums
    }

    pub fn has_same_content(&self, other: &Self) -> bool {
        self.is_readable() && other.has_content(self.length, &self.sums)
    }

    pub fn sum_of_chunk(&self, chunk: u64) -> Option<u32> {
        let at = usize::try_from(chunk).ok()?.checked_mul(4)?;
        self.sums.get(at..at + 4)?.first_chunk().map(|bytes| u32::from_le_bytes(*bytes))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ContainerRow {
    #[n(0)]
    pub state: ContainerState,
    #[n(1)]
    pub pipeline: PipelineId,
    /// Log index of the last commit in this container.
    #[n(2)]
    pub commit_index: u64,
    /// Number of committed blocks, including missing ones.
    #[n(3)]
    pub blocks: u64,
    /// Total length of the committed blocks.
    #[n(4)]
    pub used: u64,
    #[n(5)]
    pub missing: u64,
    /// Whether an earlier release found damage without recording which block was affected. Cleared
    /// once every block has been verified.
    #[n(6)]
    pub is_damaged: bool,
    /// File offset below which every record is either indexed or free.
    #[n(7)]
    pub indexed_to: u64,
    /// Copy of the file's salt, which keeps the file usable even if its `File` record is damaged.
    #[n(8)]
    #[cbor(with = "minicbor::bytes")]
    pub salt: [u8; 16],
    /// Number of blocks in the state [`BlockState::Damaged`].
    #[n(9)]
    #[cbor(default)]
    pub damaged: u64,
    /// Whether the index may be missing committed blocks because it was rebuilt from a damaged
    /// file.
    #[n(10)]
    #[cbor(default)]
    pub lacks_blocks: bool,
    /// Number of committed blocks that this replica should have. `None` if the number is unknown,
    /// or if the replica is complete.
    #[n(11)]
    pub expected_blocks: Option<u64>,
    /// Free pages that may still be allocated in the file. Holes are punched after the row is
    /// committed, and are durable only after the next sync, so they are punched again at startup.
    #[n(12)]
    #[cbor(skip_if = "Vec::is_empty")]
    pub pending_holes: Vec<Span>,
    /// Number of blocks that were added from other replicas while `lacks_blocks` was set. `None`
    /// means zero.
    #[n(13)]
    pub relearned_blocks: Option<u64>,
}

impl ContainerRow {
    pub fn new(pipeline: PipelineId, salt: Salt) -> Self {
        Self {
            state: ContainerState::Open,
            pipeline,
            commit_index: 0,
            blocks: 0,
            used: 0,
            missing: 0,
            is_damaged: false,
            indexed_to: crate::record::FIRST_RECORD_AT,
            salt: salt.0,
            damaged: 0,
            lacks_blocks: false,
            expected_blocks: None,
            pending_holes: Vec::new(),
            relearned_blocks: None,
        }
    }

    /// Returns the id under which the SCM records this replica's deletions. It contains only half
    /// of the salt.
    ///
    /// A closed replica keeps no tombstones, so deleted blocks can return when it is compared with
    /// another one. The id changes then, and the SCM repeats its deletions.
    pub fn replica_id(&self) -> ReplicaId {
        let random = u128::from_le_bytes(self.salt) as u64;
        ReplicaId(random.wrapping_add(self.relearned_blocks.unwrap_or(0)))
    }

    /// Returns how many committed blocks have no row in the index. If some may be missing but their
    /// number is unknown, returns 1.
    pub fn unlisted_blocks(&self) -> u64 {
        let unlisted = self.expected_blocks.map_or(0, |all| all.saturating_sub(self.blocks));
        if self.lacks_blocks { unlisted.max(1) } else { 0 }
    }

    /// Counts the committed blocks among `blocks`, which has one item per block: its row, or `None`
    /// if it has no row.
    ///
    /// Returns `None` if the replica lacks rows and one of the blocks has no committed row. That
    /// block may have been committed, so the count is unknown.
    pub fn count_committed<'a>(
        &self,
        blocks: impl IntoIterator<Item = Option<&'a BlockRow>>,
    ) -> Option<u64> {
        let lists_all =
            !self.lacks_blocks || self.expected_blocks.is_some_and(|all| self.blocks >= all);
        let mut committed = 0;
        for block in blocks {
            if block.is_some_and(BlockRow::is_committed) {
                committed += 1;
            } else if !lists_all {
                return None;
            }
        }
        Some(committed)
    }

    /// Returns the record that stores this state in the container's file.
    pub fn state_record(&self) -> Body {
        Body::State(StateBody {
            state: self.state,
            commit_index: self.commit_index,
            is_damaged: self.is_damaged,
            blocks: if self.lacks_blocks { self.expected_blocks } else { Some(self.blocks) },
            lacks_blocks: self.lacks_blocks,
        })
    }

    /// Returns whether deleted blocks must leave tombstones. This is necessary while their commits
    /// may still arrive, from the log or from reconciliation with another replica.
    pub fn keeps_tombstones(&self) -> bool {
        self.state != ContainerState::Closed || self.lacks_blocks
    }

    /// Returns whether any committed block is missing or damaged in this replica.
    pub fn needs_bytes(&self) -> bool {
        self.missing > 0 || self.damaged > 0
    }

    /// Updates the counts after a block's row has changed.
    pub fn count(&mut self, before: Option<&BlockRow>, after: Option<&BlockRow>) {
        if let Some(row) = before.filter(|row| row.is_committed()) {
            self.blocks = self.blocks.saturating_sub(1);
            self.used = self.used.saturating_sub(row.length);
            self.missing = self.missing.saturating_sub(u64::from(row.state == BlockState::Missing));
            self.damaged = self.damaged.saturating_sub(u64::from(row.state == BlockState::Damaged));
        }
        if let Some(row) = after.filter(|row| row.is_committed()) {
            self.blocks += 1;
            self.used += row.length;
            self.missing += u64::from(row.state == BlockState::Missing);
            self.damaged += u64::from(row.state == BlockState::Damaged);
            self.commit_index = self.commit_index.max(row.index);
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GroupMember {
    #[n(0)]
    pub member: MemberId,
    #[n(1)]
    pub datanode: DatanodeId,
    #[n(2)]
    pub rpc_endpoint: Endpoint,
    #[n(3)]
    pub data_endpoint: Endpoint,
}

/// Pipeline that this datanode is a member of.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GroupRow {
    #[n(0)]
    pub group: GroupId,
    #[n(1)]
    pub me: MemberId,
    #[n(2)]
    pub members: Vec<GroupMember>,
    /// Durable apply progress, as encoded by `raft-node`. Empty before the first flush.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub progress: Vec<u8>,
    #[n(4)]
    pub index: u64,
}

pub fn block_key(container: ContainerId, local: u64) -> [u8; 16] {
    ((u128::from(container.0) << 64) | u128::from(local)).to_be_bytes()
}

pub fn split_block_key(key: &[u8]) -> Result<(ContainerId, u64), StorageFault> {
    let key: [u8; 16] = key
        .try_into()
        .map_err(|_| StorageFault("the index has a block key of the wrong length".to_owned()))?;
    let key = u128::from_be_bytes(key);
    Ok((ContainerId((key >> 64) as u64), key as u64))
}

pub fn number_key(number: u64) -> [u8; 8] {
    number.to_be_bytes()
}

pub fn split_number_key(key: &[u8]) -> Result<u64, StorageFault> {
    key.try_into()
        .map(u64::from_be_bytes)
        .map_err(|_| StorageFault("the index has a key of the wrong length".to_owned()))
}

/// Encodes a value and appends its checksum.
pub fn seal<T: Encode<()>>(key: &[u8], value: &T) -> Vec<u8> {
    let mut bytes = tables::encode(value);
    let sum = row_checksum(key, &bytes);
    bytes.extend_from_slice(&sum.to_le_bytes());
    bytes
}

/// Decodes a value after checking that it was stored under this key.
pub fn open<'b, T: Decode<'b, ()>>(
    key: &[u8],
    bytes: &'b [u8],
    what: &'static str,
) -> Result<T, StorageFault> {
    let (value, sum) = bytes
        .split_last_chunk::<4>()
        .ok_or_else(|| StorageFault(format!("{what} is truncated")))?;
    if row_checksum(key, value) != u32::from_le_bytes(*sum) {
        return Err(StorageFault(format!("the index entry for {what} is corrupt")));
    }
    tables::decode(value, what)
}

fn row_checksum(key: &[u8], value: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(key), value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_under_another_key_or_with_a_flipped_bit_is_rejected() {
        let row = ContainerRow::new(PipelineId(4), Salt([1; 16]));
        let (key, other) = (number_key(1), number_key(2));
        let sealed = seal(&key, &row);
        assert_eq!(open::<ContainerRow>(&key, &sealed, "row").expect("whole"), row);
        assert!(open::<ContainerRow>(&other, &sealed, "row").is_err());
        for bit in 0..sealed.len() * 8 {
            let mut flipped = sealed.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(open::<ContainerRow>(&key, &flipped, "row").is_err(), "bit {bit}");
        }
        assert!(open::<ContainerRow>(&key, &sealed[..3], "row").is_err());
    }

    #[test]
    fn block_keys_order_by_container_then_block() {
        let keys =
            [(1, 0), (1, 5), (1, u64::MAX), (2, 0)].map(|(c, l)| block_key(ContainerId(c), l));
        assert!(keys.is_sorted());
        assert_eq!(split_block_key(&keys[2]).expect("16 bytes"), (ContainerId(1), u64::MAX));
    }

    #[test]
    fn a_block_without_a_committed_row_may_be_one_that_the_replica_lacks() {
        let stored = BlockRow { state: BlockState::Stored, ..BlockRow::tombstone() };
        let written = BlockRow { state: BlockState::Written, ..BlockRow::tombstone() };
        let whole = ContainerRow { blocks: 2, ..ContainerRow::new(PipelineId(1), Salt::NONE) };
        let lacking =
            |expected_blocks| ContainerRow { lacks_blocks: true, expected_blocks, ..whole.clone() };
        let rows = [Some(&stored), Some(&written), None];
        assert_eq!(whole.count_committed(rows), Some(1));
        assert_eq!(lacking(Some(2)).count_committed(rows), Some(1), "no rows are missing");
        for expected in [Some(3), None] {
            assert_eq!(lacking(expected).count_committed([Some(&stored)]), Some(1));
            assert_eq!(lacking(expected).count_committed([Some(&written)]), None);
            assert_eq!(lacking(expected).count_committed([None]), None);
        }
    }

    #[test]
    fn counts_follow_a_block_from_missing_to_stored_to_deleted() {
        let mut container = ContainerRow::new(PipelineId(1), Salt::NONE);
        let missing = BlockRow {
            state: BlockState::Missing,
            length: 10,
            index: 7,
            extents: vec![],
            sums: vec![],
        };
        let stored = BlockRow { state: BlockState::Stored, ..missing.clone() };
        container.count(None, Some(&missing));
        assert_eq!(
            (container.blocks, container.used, container.missing, container.commit_index),
            (1, 10, 1, 7)
        );
        container.count(Some(&missing), Some(&stored));
        assert_eq!((container.blocks, container.used, container.missing), (1, 10, 0));
        container.count(Some(&stored), Some(&BlockRow::tombstone()));
        assert_eq!(
            (container.blocks, container.used, container.missing, container.commit_index),
            (0, 0, 0, 7)
        );
    }
}
