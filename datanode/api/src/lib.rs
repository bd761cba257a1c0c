//! Public interface of a datanode, and clients that write and read the blocks of an object.
//!
//! [`BlockAccess`] makes individual calls to one datanode: over HTTP ([`HttpBlocks`]) in a cluster,
//! and within the process on a single node. [`BlockClient`] is built on it. Its [`BlockWriter`]
//! sends a block to all replicas and finds the pipeline's leader. Its reader fails over to another
//! replica if a read breaks off.

mod access;
mod client;
mod copy;
#[cfg(test)]
mod fake;
pub mod http;
mod reader;
mod sums;
mod writer;

pub use access::{
    BlockAccess, BlockChecksums, BlockData, BlockPut, BlockWritten, ByteStream, CHUNK_BYTES,
    ChunkChecksums, ContainerAccess, ExportContainer, ExportKind, ExportRejected, MAX_INLINE_BLOCK,
    PutBlock, PutContent, PutRejected, ReadBlock, ReadChecksums, ReadRejected, WriteBlock,
    WriteRejected,
};
pub use client::{BlockClient, ClientConfig};
pub use copy::{CopyRecord, NotACopy};
pub use http::{Dial, HttpBlocks, PlainTcp, TlsDial};
pub use reader::{ObjectReader, Piece, ReadFailed};
pub use sums::{ChunkSummer, chunk_checksum};
pub use writer::{BlockFailed, BlockFailure, BlockWriter, Replay};
