//! Moves objects to blocks of another storage class. The OM decides what to move, and gateways copy
//! the stored bytes.
//!
//! Moves are triggered by lifecycle rules, not by client requests. Gateways never see object names,
//! and copy encrypted objects without decrypting them.

use minicbor::{Decode, Encode};
use types::Millis;

use crate::{BlockPiece, CommittedBlock, OpenedKey, WriteSession};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MoveOffer {
    #[n(0)]
    pub work: Option<MoveWork>,
    /// Delay before polling again when there is no work.
    #[n(1)]
    pub ask_again: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MoveWork {
    /// Write session that receives the copied data. Abandoning it cancels the move.
    #[n(0)]
    pub to: OpenedKey,
    #[n(1)]
    pub from: MovePieces,
    /// Number of stored bytes to copy.
    #[n(2)]
    pub length: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MovePieces {
    /// Pieces in order. The list may be truncated.
    #[n(0)]
    pub pieces: Vec<BlockPiece>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LocateMove {
    #[n(0)]
    pub session: WriteSession,
    /// Offset of the first stored byte to locate.
    #[n(1)]
    pub from: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FinishMove {
    #[n(0)]
    pub session: WriteSession,
    /// Blocks of the object, in order. Unused blocks of the session are freed.
    #[n(1)]
    pub blocks: Vec<CommittedBlock>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum MoveRejected {
    /// The object was deleted or replaced, or the leader has no record of the move, for example
    /// after a leader change. The written blocks are freed.
    #[n(0)]
    #[error("the object was deleted or replaced, or the move is unknown")]
    Gone,
    #[n(1)]
    #[error("no blocks available: {0}")]
    NoBlocks(#[n(0)] String),
    /// The written blocks do not match the object's blocks.
    #[n(2)]
    #[error("the written blocks do not match the object")]
    ForeignBlock,
    #[n(3)]
    #[error("the storage is full")]
    StorageFull,
}
