//! Blocks and their locations.

use std::fmt;

use bytes::Bytes;
use minicbor::{Decode, Encode};

use crate::{ContainerId, DatanodeId, PipelineId};

/// Identifies a block, the unit that the OM allocates and a datanode stores. `local` is unique
/// within the container and never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct BlockId {
    #[n(0)]
    pub container: ContainerId,
    #[n(1)]
    pub local: u64,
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
    #[cbor(with = "crate::block::token_bytes")]
    pub token: Bytes,
}

/// Encodes `Bytes` as a CBOR byte string.
pub(crate) mod token_bytes {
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
