//! Container file record format, and how a reader finds record boundaries.
//!
//! ```text
//! record, at a multiple of 64 bytes
//! 0   magic        "TXR1"
//! 4   kind         u8
//! 5   version      u8, zero
//! 6   zero         u16
//! 8   at           u64   position of this record in the file
//! 16  body         u32   length of the CBOR body
//! 20  payload_at   u32   offset of the payload from the start of the record
//! 24  payload      u32   length of the payload
//! 28  checksum     u32   CRC32C over the file's salt, the header up to here, and the body
//! 32  body, then zeros up to payload_at, then the payload
//! ```
//!
//! All numbers are little-endian.
//!
//! A client may store bytes that look like a record, but no reader mistakes them for one: the
//! checksum covers the record's position and the salt, and the client knows neither. After damage,
//! a hole or an unfinished write, a reader can therefore search for the next record at every
//! multiple of 64 bytes.

use minicbor::{Decode, Encode};
use tables::StorageFault;
use types::{ClusterId, ContainerId, PipelineId};

pub const RECORD_ALIGN: u64 = 64;
pub const HEADER_BYTES: usize = 32;
/// Position of the second record. The first page is reserved for the `File` record.
pub const FIRST_RECORD_AT: u64 = 4096;
pub const MAGIC: [u8; 4] = *b"TXR1";
/// Maximum length of a body. Real bodies are much shorter.
pub const MAX_BODY: u32 = 1 << 20;

/// Random per-file value that is mixed into every record checksum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

impl Salt {
    /// Fixed salt for the `File` record. A reader does not know the file's own salt until it has
    /// read this record.
    pub const NONE: Self = Self([0; 16]);
}

impl std::fmt::Debug for Salt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Salt")
    }
}

/// Record body. Kinds and field numbers are never reused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    File(FileBody),
    Extent(ExtentBody),
    Inline(InlineBody),
    Written(WrittenBody),
    Commit(CommitBody),
    Missing(MissingBody),
    Delete(DeleteBody),
    State(StateBody),
    Progress(ProgressBody),
    Free(FreeBody),
}

/// First record of a file. It identifies the container that the file belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FileBody {
    #[n(0)]
    pub format: u32,
    #[n(1)]
    pub cluster: ClusterId,
    #[n(2)]
    pub container: ContainerId,
    #[n(3)]
    pub pipeline: PipelineId,
    #[n(4)]
    #[cbor(with = "minicbor::bytes")]
    pub salt: [u8; 16],
}

/// Part of a streamed block. Its length is a multiple of the chunk size, except for the block's
/// last extent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ExtentBody {
    #[n(0)]
    pub local: u64,
    /// Offset of these bytes in the block.
    #[n(1)]
    pub offset: u64,
    /// CRC32C of each chunk, little-endian.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub sums: Vec<u8>,
}

/// Committed block small enough to be inlined in its log entry.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct InlineBody {
    #[n(0)]
    pub local: u64,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub sums: Vec<u8>,
    /// Log index of the commit.
    #[n(2)]
    pub index: u64,
}

/// Marks a streamed block as complete and lists its extents. The block is not committed yet.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WrittenBody {
    #[n(0)]
    pub local: u64,
    #[n(1)]
    pub length: u64,
    /// Positions of the extents' records.
    #[n(2)]
    pub extents: Vec<u64>,
}

/// Commit record for a streamed block. It refers to the block's most recent `Written` record.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitBody {
    #[n(0)]
    pub local: u64,
    #[n(1)]
    pub index: u64,
}

/// Committed block whose data is not on this replica.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MissingBody {
    #[n(0)]
    pub local: u64,
    #[n(1)]
    pub length: u64,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub sums: Vec<u8>,
    #[n(3)]
    pub index: u64,
}

/// Deletes blocks.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteBody {
    #[n(0)]
    pub locals: Vec<u64>,
    /// Whether tombstones replace these blocks. Tombstones are needed as long as the commit of a
    /// deleted block may still arrive, because that commit must be refused.
    #[n(1)]
    pub leaves_tombstones: bool,
    /// Number of these blocks that were committed. `None` if the number is unknown, and in files
    /// written by earlier releases.
    #[n(2)]
    pub committed: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum ContainerState {
    #[n(0)]
    Open,
    /// Closed by an entry in the pipeline's log.
    #[n(1)]
    Closed,
    /// Closed unilaterally by this replica, without an entry in the log. Other replicas may have
    /// more blocks.
    #[n(2)]
    QuasiClosed,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct StateBody {
    #[n(0)]
    pub state: ContainerState,
    #[n(1)]
    pub commit_index: u64,
    #[n(2)]
    pub is_damaged: bool,
    /// Number of committed blocks when this record was written. If a rebuild finds fewer, some have
    /// been lost. `None` if the number is unknown, and in files written by earlier releases.
    #[n(3)]
    pub blocks: Option<u64>,
    /// Whether committed blocks may be missing from this file.
    #[n(4)]
    #[cbor(default)]
    pub lacks_blocks: bool,
}

/// Checkpoint of a pipeline: the disk's container files contain the effects of all log entries up
/// to this index.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ProgressBody {
    #[n(0)]
    pub pipeline: PipelineId,
    /// The pipeline's row, encoded as in the disk index.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub row: Vec<u8>,
    #[n(2)]
    pub index: u64,
}

/// Free spans in the file. The records in these spans may have been punched out, so an index
/// rebuild needs this record to know that the spans are free.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FreeBody {
    /// Start and end of each span.
    #[n(0)]
    pub spans: Vec<(u64, u64)>,
}

impl Body {
    fn kind(&self) -> u8 {
        match self {
            Self::File(_) => 0,
            Self::Extent(_) => 1,
            Self::Inline(_) => 2,
            Self::Written(_) => 3,
            Self::Commit(_) => 4,
            Self::Missing(_) => 5,
            Self::Delete(_) => 6,
            Self::State(_) => 7,
            Self::Progress(_) => 8,
            Self::Free(_) => 9,
        }
    }

    fn to_cbor(&self) -> Vec<u8> {
        match self {
            Self::File(body) => tables::encode(body),
            Self::Extent(body) => tables::encode(body),
            Self::Inline(body) => tables::encode(body),
            Self::Written(body) => tables::encode(body),
            Self::Commit(body) => tables::encode(body),
            Self::Missing(body) => tables::encode(body),
            Self::Delete(body) => tables::encode(body),
            Self::State(body) => tables::encode(body),
            Self::Progress(body) => tables::encode(body),
            Self::Free(body) => tables::encode(body),
        }
    }

    fn from_cbor(kind: u8, bytes: &[u8]) -> Result<Self, StorageFault> {
        let what = "a container file record";
        Ok(match kind {
            0 => Self::File(tables::decode(bytes, what)?),
            1 => Self::Extent(tables::decode(bytes, what)?),
            2 => Self::Inline(tables::decode(bytes, what)?),
            3 => Self::Written(tables::decode(bytes, what)?),
            4 => Self::Commit(tables::decode(bytes, what)?),
            5 => Self::Missing(tables::decode(bytes, what)?),
            6 => Self::Delete(tables::decode(bytes, what)?),
            7 => Self::State(tables::decode(bytes, what)?),
            8 => Self::Progress(tables::decode(bytes, what)?),
            9 => Self::Free(tables::decode(bytes, what)?),
            other => {
                return Err(StorageFault(format!(
                    "a container file has a record of unknown kind {other}"
                )));
            }
        })
    }
}

/// Position of a record and of its payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    pub at: u64,
    pub body: u32,
    pub payload_at: u32,
    pub payload: u32,
}

impl Layout {
    /// Returns the lowest offset at which the next record may start.
    pub fn end(&self) -> u64 {
        align_record(self.at + u64::from(self.payload_at) + u64::from(self.payload))
    }
}

pub fn align_record(offset: u64) -> u64 {
    offset.next_multiple_of(RECORD_ALIGN)
}

/// Record that has not yet been assigned a file offset.
#[derive(Debug, Clone)]
pub struct Draft {
    kind: u8,
    body: Vec<u8>,
    payload_at: u32,
    payload: u32,
}

impl Draft {
    /// Creates a record whose payload directly follows the body.
    pub fn new(body: &Body, payload: u32) -> Self {
        let kind = body.kind();
        let body = body.to_cbor();
        let payload_at = align_record((HEADER_BYTES + body.len()) as u64) as u32;
        Self { kind, body, payload_at, payload }
    }

    /// Creates a record for a payload that was written before the body was known. The body goes
    /// into the space that was reserved in front of the payload.
    ///
    /// # Panics
    /// If the body does not fit into this space. [`extent_payload_at`] returns how much to reserve.
    pub fn with_payload_at(body: &Body, payload_at: u32, payload: u32) -> Self {
        let kind = body.kind();
        let body = body.to_cbor();
        assert!(
            HEADER_BYTES + body.len() <= payload_at as usize,
            "a record's body overlaps its payload"
        );
        Self { kind, body, payload_at, payload }
    }

    pub fn layout(&self, at: u64) -> Layout {
        Layout {
            at,
            body: self.body.len() as u32,
            payload_at: self.payload_at,
            payload: self.payload,
        }
    }

    /// Returns the distance from the start of this record to the start of the next one.
    pub fn span(&self) -> u64 {
        self.layout(0).end()
    }

    /// Appends the header, the body, and the padding that precedes the payload.
    pub fn encode(&self, salt: Salt, at: u64, into: &mut Vec<u8>) {
        assert!(at.is_multiple_of(RECORD_ALIGN), "records begin at multiples of their alignment");
        let start = into.len();
        into.extend_from_slice(&MAGIC);
        into.extend_from_slice(&[self.kind, 0, 0, 0]);
        into.extend_from_slice(&at.to_le_bytes());
        into.extend_from_slice(&(self.body.len() as u32).to_le_bytes());
        into.extend_from_slice(&self.payload_at.to_le_bytes());
        into.extend_from_slice(&self.payload.to_le_bytes());
        let sum = checksum(salt, &into[start..], &self.body);
        into.extend_from_slice(&sum.to_le_bytes());
        into.extend_from_slice(&self.body);
        into.resize(start + self.payload_at as usize, 0);
    }
}

/// Returns the space to reserve ahead of an extent's payload, given the extent's chunk count.
pub fn extent_payload_at(chunks: u32) -> u32 {
    // Two numbers of at most nine bytes each, and the length prefixes of the array and the byte
    // string.
    const MAX_BODY_HEAD: u64 = 9 + 9 + 1 + 5;
    align_record(HEADER_BYTES as u64 + MAX_BODY_HEAD + u64::from(chunks) * 4) as u32
}

/// Candidate record header. Only [`Self::body`] verifies the checksum, which also covers the body.
#[derive(Debug, Clone, Copy)]
pub struct Header {
    bytes: [u8; HEADER_BYTES],
    pub layout: Layout,
}

impl Header {
    /// Parses the header at `at`. Returns `None` if these bytes cannot be a header.
    pub fn parse(bytes: &[u8; HEADER_BYTES], at: u64) -> Option<Self> {
        let u32_at =
            |i: usize| u32::from_le_bytes([bytes[i], bytes[i + 1], bytes[i + 2], bytes[i + 3]]);
        let own_at = u64::from(u32_at(8)) | (u64::from(u32_at(12)) << 32);
        let layout = Layout { at, body: u32_at(16), payload_at: u32_at(20), payload: u32_at(24) };
        let fits = layout.body <= MAX_BODY
            && u64::from(layout.payload_at) >= HEADER_BYTES as u64 + u64::from(layout.body);
        (bytes[..4] == MAGIC && bytes[5..8] == [0; 3] && own_at == at && fits)
            .then_some(Self { bytes: *bytes, layout })
    }

    /// Returns whether these bytes look like the header of a damaged record at `at`. The header is
    /// recognized by its position field, or by its magic number if only a few bits of the position
    /// have changed. Clients cannot forge such a header, because they do not know where their bytes
    /// are stored.
    pub fn was_header(bytes: &[u8; HEADER_BYTES], at: u64) -> bool {
        let own_at = bytes[8..].first_chunk().map_or(0, |own_at| u64::from_le_bytes(*own_at));
        at > 0 && own_at == at || bytes[..4] == MAGIC && (own_at ^ at).count_ones() <= 8
    }

    /// Returns whether an unreadable record is an extent that a power failure has torn: its header
    /// reached the disk, but the last sector of its body did not.
    pub fn is_torn_extent(&self, body: &[u8]) -> bool {
        const EXTENT: u8 = 1;
        const SECTOR: u64 = 512;
        let start = self.layout.at + HEADER_BYTES as u64;
        let last_sector = (start + body.len() as u64 - 1) / SECTOR * SECTOR;
        let is_zero_from = |offset: u64| body[offset as usize..].iter().all(|byte| *byte == 0);
        self.bytes[4] == EXTENT && last_sector.checked_sub(start).is_some_and(is_zero_from)
    }

    /// Returns the record body, or `None` if the checksum does not match.
    pub fn body(&self, salt: Salt, body: &[u8]) -> Option<Body> {
        let stored =
            u32::from_le_bytes([self.bytes[28], self.bytes[29], self.bytes[30], self.bytes[31]]);
        if checksum(salt, &self.bytes[..28], body) != stored {
            return None;
        }
        Body::from_cbor(self.bytes[4], body).ok()
    }
}

fn checksum(salt: Salt, header: &[u8], body: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(crc32c::crc32c(&salt.0), header), body)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SALT: Salt = Salt([7; 16]);

    fn every_body() -> Vec<Body> {
        vec![
            Body::File(FileBody {
                format: 1,
                cluster: ClusterId::from_u128(5),
                container: ContainerId(9),
                pipeline: PipelineId(2),
                salt: [3; 16],
            }),
            Body::Extent(ExtentBody { local: u64::MAX, offset: u64::MAX, sums: vec![1; 256] }),
            Body::Inline(InlineBody { local: 1, sums: vec![1, 2, 3, 4], index: 77 }),
            Body::Written(WrittenBody { local: 1, length: 5, extents: vec![4096, 8192] }),
            Body::Commit(CommitBody { local: 1, index: 2 }),
            Body::Missing(MissingBody { local: 1, length: 4, sums: vec![9; 4], index: 2 }),
            Body::Delete(DeleteBody {
                locals: vec![1, 2],
                leaves_tombstones: true,
                committed: Some(1),
            }),
            Body::State(StateBody {
                state: ContainerState::QuasiClosed,
                commit_index: 5,
                is_damaged: true,
                blocks: Some(9),
                lacks_blocks: true,
            }),
            Body::Progress(ProgressBody { pipeline: PipelineId(2), row: vec![1], index: 3 }),
            Body::Free(FreeBody { spans: vec![(4096, 8192), (u64::MAX - 1, u64::MAX)] }),
        ]
    }

    fn read_back(bytes: &[u8], at: u64, salt: Salt) -> Option<Body> {
        let header = Header::parse(bytes.first_chunk()?, at)?;
        header.body(salt, bytes.get(HEADER_BYTES..HEADER_BYTES + header.layout.body as usize)?)
    }

    #[test]
    fn a_record_reads_back_only_at_its_own_position_and_with_its_own_salt() {
        for body in every_body() {
            let mut bytes = Vec::new();
            Draft::new(&body, 10).encode(SALT, 8192, &mut bytes);
            assert_eq!(read_back(&bytes, 8192, SALT), Some(body.clone()));
            assert_eq!(read_back(&bytes, 8192 + 64, SALT), None, "moved: {body:?}");
            assert_eq!(read_back(&bytes, 8192, Salt([8; 16])), None, "wrong salt: {body:?}");
        }
    }

    #[test]
    fn a_delete_record_of_an_earlier_release_does_not_say_how_many_blocks_were_committed() {
        let bytes = [0x82, 0x82, 0x01, 0x02, 0xf5];
        let body = DeleteBody { locals: vec![1, 2], leaves_tombstones: true, committed: None };
        let decoded = Body::from_cbor(6, &bytes).expect("decodes");
        assert_eq!(decoded, Body::Delete(body.clone()));
        assert_eq!(tables::encode(&body), bytes);
    }

    #[test]
    fn a_record_with_a_flipped_bit_in_header_or_body_is_rejected() {
        for body in every_body() {
            let mut bytes = Vec::new();
            let draft = Draft::new(&body, 10);
            draft.encode(SALT, 4096, &mut bytes);
            for bit in 0..(HEADER_BYTES + draft.body.len()) * 8 {
                let mut flipped = bytes.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(read_back(&flipped, 4096, SALT), None, "bit {bit} of {body:?}");
            }
        }
    }

    #[test]
    fn the_space_reserved_for_an_extents_body_fits_the_largest_one() {
        for chunks in [1, 16, 64, 1000] {
            let body = Body::Extent(ExtentBody {
                local: u64::MAX,
                offset: u64::MAX,
                sums: vec![255; chunks as usize * 4],
            });
            Draft::with_payload_at(&body, extent_payload_at(chunks), 1);
        }
    }

    /// Golden bytes from the first releases. If this test fails, the format has changed.
    #[test]
    fn a_commit_record_encodes_as_in_the_first_releases() {
        let mut bytes = Vec::new();
        Draft::new(&Body::Commit(CommitBody { local: 3, index: 500 }), 0).encode(
            Salt::NONE,
            4096,
            &mut bytes,
        );
        let expected = [
            b"TXR1\x04\0\0\0".as_slice(),
            &4096u64.to_le_bytes(),
            &5u32.to_le_bytes(),
            &64u32.to_le_bytes(),
            &0u32.to_le_bytes(),
        ]
        .concat();
        assert_eq!(bytes[..28], expected);
        assert_eq!(bytes[32..37], [0x82, 0x03, 0x19, 0x01, 0xf4]);
        assert_eq!(bytes.len(), 64);
    }
}
