//! Bytes of small objects, which the namespace stores itself
//! (`docs/adr/0013-small-objects-are-stored-inline.md`).
//!
//! ```text
//! INLINE_DATA  log index be64   → the bytes, without any encoding
//! ```
//! An object refers to its row through a piece with an [inline](BlockId::inline) block id. Copies,
//! appends and versions therefore share the row as they share any block. The log entry that drops
//! the last reference deletes the row. No grace period is needed, because a reader gets the bytes
//! together with the object's metadata.

use tables::{ReadTables, StorageFault, WriteTables};
use types::{BlockId, InlineData};

use crate::rows::{self, INLINE_COUNT, malformed};
use crate::tables::{INLINE_DATA, META};

/// Determines what happens to the member if a row is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnDamage {
    /// The member stops, so that a member with an intact copy becomes the leader.
    Stop,
    /// Only the read fails. Use this if there is no other member.
    Continue,
}

/// Returns the bytes of a live inline block. They are at least `min_length` bytes long.
pub fn read(
    tables: &dyn ReadTables,
    block: BlockId,
    min_length: u64,
    on_damage: OnDamage,
) -> Result<InlineData, StorageFault> {
    let bytes = match on_damage {
        OnDamage::Stop => tables.get(INLINE_DATA, &key(block))?,
        OnDamage::Continue => tables.get_without_stopping(INLINE_DATA, &key(block))?,
    };
    let bytes = bytes.filter(|bytes| bytes.len() as u64 >= min_length);
    let missing = || malformed(INLINE_DATA, &format!("{block} is missing or too short"));
    bytes.map(|bytes| InlineData(bytes.into())).ok_or_else(missing)
}

/// Returns the number of rows.
pub fn count(tables: &dyn ReadTables) -> Result<u64, StorageFault> {
    Ok(rows::get(tables, META, INLINE_COUNT)?.unwrap_or(0))
}

pub(crate) fn store(
    tables: &mut dyn WriteTables,
    block: BlockId,
    data: InlineData,
) -> Result<(), StorageFault> {
    tables.put(INLINE_DATA, &key(block), data.0.into());
    let count = count(tables)?.saturating_add(1);
    rows::put(tables, META, INLINE_COUNT, &count);
    Ok(())
}

/// Deletes a row without reading it, so that an object with damaged bytes can still be deleted.
pub(crate) fn delete(tables: &mut dyn WriteTables, block: BlockId) -> Result<(), StorageFault> {
    tables.delete(INLINE_DATA, &key(block));
    let count = count(tables)?.saturating_sub(1);
    rows::put(tables, META, INLINE_COUNT, &count);
    Ok(())
}

fn key(block: BlockId) -> [u8; 8] {
    assert!(block.is_inline(), "{block} is stored on datanodes");
    block.local.to_be_bytes()
}
