//! Block reference counting.
//!
//! Each piece of a key, a version or a part is a reference to its block. The session for which a
//! block was allocated is also a reference. The first reference needs no row: [`BLOCK_REFS`] counts
//! only additional references, which copies create. The log entry that removes the last reference
//! adds the block to [`DELETED`]. A block is therefore never both live and deleted, and never
//! deleted twice. An [`inline`] block is deleted at once instead.
//!
//! A commit asserts that it links or frees each block of its session exactly once. However,
//! `apply` does not assert that the freed blocks of several objects are distinct. An SCM of an
//! earlier release may have lost the end of its log and then assigned the same block to two
//! objects. If one log entry deletes both, an assertion would crash every member on that entry.
//! [`invariants`](crate::invariants) reports such blocks.

use tables::{StorageFault, WriteTables};
use types::{BlockId, LogIndex, Timestamp};

use crate::inline;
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
        .ok_or_else(|| StorageFault(format!("reference count overflow for {block}")))?;
    rows::put(tables, BLOCK_REFS, &key, &extra);
    Ok(())
}

/// Collects the blocks that one log entry frees. Call [`Self::write`] at the end, or the blocks
/// leak.
#[derive(Debug, Default)]
#[must_use = "the blocks leak unless `write` is called"]
pub(crate) struct FreedBlocks {
    blocks: Vec<BlockId>,
    /// The subset of `blocks` that was never committed.
    allocated: Vec<BlockId>,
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
        // The first additional reference creates the row, and dropping the last one deletes it. A
        // count of zero would mean that a reference was dropped twice.
        if extra == 0 {
            return Err(rows::malformed(
                BLOCK_REFS,
                &format!("{block} has a stored reference count of zero"),
            ));
        }
        if extra == 1 {
            tables.delete(BLOCK_REFS, &key);
        } else {
            rows::put(tables, BLOCK_REFS, &key, &(extra - 1));
        }
        Ok(())
    }

    /// Drops the block references held by a deleted row. Takes the pieces by value, so that the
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
        let start = self.blocks.len();
        self.blocks.extend(blocks);
        self.allocated.extend_from_slice(&self.blocks[start..]);
    }

    /// Asserts that a commit has either linked or freed each block of its session, exactly once.
    ///
    /// No request can violate this: a commit that lists a block twice, or lists another session's
    /// block, is rejected before it links anything.
    pub(crate) fn assert_accounted_for(&self, mut session: Vec<BlockId>, linked: Vec<BlockId>) {
        session.sort_unstable();
        // A retried command may have added a block to the session twice.
        session.dedup();
        let mut handled = linked;
        handled.extend_from_slice(&self.allocated);
        handled.sort_unstable();
        assert_eq!(handled, session, "each block of a session must be linked or freed once");
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Deletes the inline blocks, and queues the others for reclamation. Each log entry calls this
    /// at most once.
    pub(crate) fn write(
        self,
        tables: &mut dyn WriteTables,
        log: LogIndex,
        freed: Timestamp,
    ) -> Result<(), StorageFault> {
        let (inline, on_datanodes): (Vec<_>, Vec<_>) =
            self.blocks.into_iter().partition(|block| block.is_inline());
        inline.into_iter().try_for_each(|block| inline::delete(tables, block))?;
        for (ordinal, blocks) in (0..).zip(on_datanodes.chunks(BLOCKS_PER_ROW)) {
            let key = ReclaimKey { freed, log, ordinal }.encode();
            // The row key includes this entry's log index, so the row cannot exist yet. Overwriting
            // a row would leak its blocks.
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

    #[test]
    fn a_block_of_a_session_is_linked_or_freed_exactly_once() {
        for (links, frees) in [(1, 0), (0, 1), (0, 0), (1, 1), (0, 2)] {
            let checked = std::panic::catch_unwind(|| {
                let mut freed = FreedBlocks::default();
                freed.free_allocated(vec![BLOCK; frees]);
                freed.assert_accounted_for(vec![BLOCK, BLOCK], vec![BLOCK; links]);
            });
            assert_eq!(checked.is_ok(), links + frees == 1, "{links} links, {frees} frees");
        }
    }

    #[test]
    fn a_stored_count_of_zero_is_a_fault() {
        let mut tables = MemoryTables::default();
        rows::put(&mut tables, BLOCK_REFS, &block_key(BLOCK), &0u32);
        assert!(FreedBlocks::default().drop_reference(&mut tables, BLOCK).is_err());
    }
}
