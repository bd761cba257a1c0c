//! Wire format for transferring a container between datanodes.
//!
//! The stream consists of records: a little-endian `u32` length, and that many bytes of CBOR. It
//! starts with [`CopyRecord::Container`]. Each [`CopyRecord::Block`] is followed by the block's
//! data. The stream ends with [`CopyRecord::End`], and is invalid without it. A list of a
//! container's blocks has the same form, but without the data.

use bytes::{Buf, Bytes, BytesMut};
use minicbor::{Decode, Encode};
use types::{ContainerId, PipelineId};

use crate::ChunkChecksums;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CopyRecord {
    #[n(0)]
    Container {
        #[n(0)]
        container: ContainerId,
        /// Whether the container was closed through its pipeline's log. Otherwise it is
        /// quasi-closed.
        #[n(1)]
        is_closed: bool,
        #[n(2)]
        commit_index: u64,
        #[n(3)]
        pipeline: PipelineId,
        /// Whether the sender's replica may lack committed blocks. The stream does not list those
        /// blocks.
        #[n(4)]
        #[cbor(default)]
        lacks_blocks: bool,
    },
    #[n(1)]
    Block {
        #[n(0)]
        local: u64,
        #[n(1)]
        length: u64,
        #[n(2)]
        checksums: ChunkChecksums,
        /// Log index of the commit.
        #[n(3)]
        index: u64,
    },
    #[n(2)]
    End {
        #[n(0)]
        blocks: u64,
    },
    /// Committed block for which the sender lacks some data. No data follows this record.
    #[n(3)]
    Incomplete {
        #[n(0)]
        local: u64,
        #[n(1)]
        length: u64,
        #[n(2)]
        checksums: ChunkChecksums,
        #[n(3)]
        index: u64,
    },
}

/// Maximum length of a record. A block of 4 GiB has 65,536 checksums of at most 5 bytes.
const MAX_RECORD: usize = 512 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the stream is not a container copy")]
pub struct NotACopy;

impl CopyRecord {
    pub fn to_bytes(&self) -> Bytes {
        let mut bytes = vec![0; 4];
        #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
        minicbor::encode(self, &mut bytes).expect("writing to a Vec cannot fail");
        let length = (bytes.len() - 4) as u32;
        bytes[..4].copy_from_slice(&length.to_le_bytes());
        bytes.into()
    }

    /// Consumes the record at the start of `buffer`. Returns `None` if it is not complete yet.
    pub fn take(buffer: &mut BytesMut) -> Result<Option<Self>, NotACopy> {
        let Some(length) =
            buffer.first_chunk::<4>().map(|length| u32::from_le_bytes(*length) as usize)
        else {
            return Ok(None);
        };
        if length > MAX_RECORD {
            return Err(NotACopy);
        }
        if buffer.len() < 4 + length {
            return Ok(None);
        }
        let record = minicbor::decode(&buffer[4..4 + length]).map_err(|_| NotACopy)?;
        buffer.advance(4 + length);
        Ok(Some(record))
    }
}
