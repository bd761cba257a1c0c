//! Reference counts of blocks.
//!
//! Each piece of a key, a version or a part is a reference to its block. The session for which a
//! block was allocated is also a reference. The first reference needs no row: [`BLOCK_REFS`] counts
//! only additional references, which copies create. The log entry that removes the last reference
//! adds the block to [`DELETED`]. A block is therefore never both live and deleted, and never
//! deleted twice.
//!
//! `apply` does not assert that the freed blocks of several objects are distinct. An SCM of an
//! earlier release may have lost the end of its log and then assigned the same block to two
//! objects. If one log entry deletes both, an assertion would crash every member on that entry.
//! [`invariants`](crate::invariants) reports such blocks.

use tables::{StorageFault, WriteTables};
use types::{BlockId, LogIndex, Timestamp};

use crate::rows::{self, Piece, ReclaimKey, ReclaimRow, block_key};
use crate::tables::{BLOCK_REFS, DELETED};

/// Adds a reference to a live block.
pub(crate) fn add_reference(
    tables: &mut dyn WriteTables,
    block: BlockId,
) -> Result<(), StorageFault> {
    let key = block_key(block);
    let extra: u32 = rows::get(tables, BLOCK_REFS, &key)?.unwrap_or(0);
    let extra = extra
        .checked_add(1)
        .ok_or_else(|| StorageFault(format!("the reference count of {block} overflowed")))?;
    rows::put(tables, BLOCK_REFS, &key, &extra);
    Ok(())
}

/// Collects the blocks that one log entry frees. Call [`Self::write`] at the end, or the blocks
/// leak.
#[derive(Debug, Default)]
#[must_use = "the blocks leak unless `write` is called"]
pub(crate) struct FreedBlocks {
    blocks: Vec<BlockId>,
}

/// Number of blocks per row. Rows stay small, and the blocks of most objects fit into one row.
const BLOCKS_PER_ROW: usize = 256;

impl FreedBlocks {
    pub(crate) fn drop_reference(
        &mut self,
        tables: &mut dyn WriteTables,
        block: BlockId,
    ) -> Result<(), StorageFault> {
        let key = block_key(block);
        let Some(extra) = rows::get::<u32>(tables, BLOCK_REFS, &key)? else {
            self.blocks.push(block);
            return Ok(());
        };
        // The first additional reference creates the row, and the last one deletes it. A count of
        // zero would mean that a reference was dropped twice.
        assert!(extra > 0, "{block} has a reference count of zero");
        if extra == 1 {
            tables.delete(BLOCK_REFS, &key);
        } else {
            rows::put(tables, BLOCK_REFS, &key, &(extra - 1));
        }
        Ok(())
    }

    /// Drops the references of a row that no longer exists. Takes the pieces by value, so that the
    /// same row cannot release its blocks twice.
    pub(crate) fn drop_pieces(
        &mut self,
        tables: &mut dyn WriteTables,
        pieces: Vec<Piece>,
    ) -> Result<(), StorageFault> {
        pieces.iter().try_for_each(|piece| self.drop_reference(tables, piece.block))
    }

    /// Frees blocks that were allocated for a session and never committed. They have exactly one
    /// reference.
    pub(crate) fn free_allocated(&mut self, blocks: impl IntoIterator<Item = BlockId>) {
        self.blocks.extend(blocks);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Stores the blocks for reclaim. Each log entry calls this at most once.
    pub(crate) fn write(
        self,
        tables: &mut dyn WriteTables,
        log: LogIndex,
        freed: Timestamp,
    ) -> Result<(), StorageFault> {
        for (ordinal, blocks) in (0..).zip(self.blocks.chunks(BLOCKS_PER_ROW)) {
            let key = ReclaimKey { freed, log, ordinal }.encode();
            // The key contains the index of this entry, so the row cannot exist yet. Replacing a
            // row would leak its blocks.
            assert!(tables.get(DELETED, &key)?.is_none(), "entry {log} has freed blocks twice");
            rows::put(tables, DELETED, &key, &ReclaimRow { blocks: blocks.to_vec() });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tables::{MemoryTables, ReadTables};
    use types::ContainerId;

    const BLOCK: BlockId = BlockId { container: ContainerId(1), local: 1 };

    #[test]
    fn a_copied_block_is_freed_with_its_last_reference() {
        let mut tables = MemoryTables::default();
        add_reference(&mut tables, BLOCK).expect("memory");
        for (log, is_freed) in [(1, false), (2, true)] {
            let mut freed = FreedBlocks::default();
            freed.drop_reference(&mut tables, BLOCK).expect("memory");
            freed.write(&mut tables, LogIndex(log), Timestamp(5)).expect("memory");
            let key = ReclaimKey { freed: Timestamp(5), log: LogIndex(log), ordinal: 0 };
            assert_eq!(tables.get(DELETED, &key.encode()).expect("memory").is_some(), is_freed);
        }
        assert_eq!(tables.get(BLOCK_REFS, &block_key(BLOCK)).expect("memory"), None);
    }

    #[test]
    #[should_panic(expected = "has freed blocks twice")]
    fn an_entry_must_not_overwrite_the_blocks_that_it_has_freed() {
        let mut tables = MemoryTables::default();
        for _ in 0..2 {
            let mut freed = FreedBlocks::default();
            freed.free_allocated([BLOCK]);
            freed.write(&mut tables, LogIndex(1), Timestamp(5)).expect("memory");
        }
    }
}
