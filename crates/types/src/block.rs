//! Blocks and their locations.

use std::fmt;

use bytes::Bytes;
use minicbor::{Decode, Encode};

use crate::{ContainerId, DatanodeId, LogIndex, PipelineId};

/// Identifies a block, the unit that the OM allocates and a datanode stores. `local` is unique
/// within the container and never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct BlockId {
    #[n(0)]
    pub container: ContainerId,
    #[n(1)]
    pub local: u64,
}

impl BlockId {
    /// Container of the blocks that the OM stores itself. The SCM numbers containers from 1.
    const INLINE: ContainerId = ContainerId(0);

    /// Returns the id of the bytes that an entry of the OM's log stores inline.
    pub fn inline(entry: LogIndex) -> Self {
        Self { container: Self::INLINE, local: entry.0 }
    }

    pub fn is_inline(self) -> bool {
        self.container == Self::INLINE
    }
}

/// Bytes of a small object, which the OM stores instead of the datanodes.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct InlineData(#[cbor(with = "crate::block::byte_string")] pub Bytes);

impl InlineData {
    /// Maximum length in bytes, regardless of the configuration.
    pub const MAX_LENGTH: u64 = 32 << 10;

    /// Returns `length` bytes from `offset` on, or `None` if there are not enough bytes.
    pub fn slice(&self, offset: u64, length: u64) -> Option<Bytes> {
        let start = usize::try_from(offset).ok()?;
        let end = start.checked_add(usize::try_from(length).ok()?)?;
        (end <= self.0.len()).then(|| self.0.slice(start..end))
    }
}

/// Omits the bytes, which must not appear in logs.
impl fmt::Debug for InlineData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "InlineData({} bytes)", self.0.len())
    }
}

impl fmt::Display for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "block-{}-{}", self.container.0, self.local)
    }
}

impl fmt::Debug for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Number of copies and how they are kept in sync. Erasure coding will get its own variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum Replication {
    /// One copy on a single datanode.
    #[n(0)]
    One,
    /// Three copies, written through a Raft pipeline.
    #[n(1)]
    Three,
}

impl Replication {
    pub fn copies(self) -> usize {
        match self {
            Self::One => 1,
            Self::Three => 3,
        }
    }
}

/// `host:port` of a listener.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Endpoint(pub String);

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A datanode that holds a copy of a container, or is about to receive one.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Encode, Decode)]
pub struct Replica {
    #[n(0)]
    pub datanode: DatanodeId,
    /// Address of the datanode's data listener.
    #[n(1)]
    pub endpoint: Endpoint,
}

/// A block, the datanodes that hold it, and the token that authorizes access to it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BlockLocation {
    #[n(0)]
    pub block: BlockId,
    /// Pipeline that accepts writes to this block. Readers ignore it.
    #[n(1)]
    pub pipeline: PipelineId,
    #[n(2)]
    pub replicas: Vec<Replica>,
    /// For a read: number of the object's bytes in this block. For a write: maximum size of the
    /// block.
    #[n(3)]
    pub length: u64,
    /// Block access token, opaque to all but its issuer and the datanodes.
    #[n(4)]
    #[cbor(with = "crate::block::byte_string")]
    pub token: Bytes,
    /// Bytes of an inline block, which has no replicas and no token. `None` for other blocks.
    #[n(5)]
    pub inline: Option<InlineData>,
}

impl BlockLocation {
    /// Returns the location of a block that the OM stores inline.
    pub fn inline(block: BlockId, length: u64, data: InlineData) -> Self {
        let (pipeline, replicas, token) = (PipelineId(0), Vec::new(), Bytes::new());
        Self { block, pipeline, replicas, length, token, inline: Some(data) }
    }
}

/// Encodes `Bytes` as a CBOR byte string.
pub(crate) mod byte_string {
    use bytes::Bytes;
    use minicbor::decode::{Decoder, Error as DecodeError};
    use minicbor::encode::{Encoder, Error as EncodeError, Write};

    pub(crate) fn encode<C, W: Write>(
        bytes: &Bytes,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), EncodeError<W::Error>> {
        e.bytes(bytes)?.ok()
    }

    pub(crate) fn decode<C>(d: &mut Decoder<'_>, _: &mut C) -> Result<Bytes, DecodeError> {
        Ok(Bytes::copy_from_slice(d.bytes()?))
    }
}
