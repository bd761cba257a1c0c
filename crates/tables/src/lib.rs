//! Ordered key-value tables, the storage interface for the state machine cores.
//!
//! A core's `apply` gets `&mut impl WriteTables` and no other access to storage. `raft-node`
//! implements the traits for its tables in memory and in redb, and tests use [`MemoryTables`]. Rows
//! are sorted by key, byte by byte, so a suitable key layout serves as an index.

mod memory;
mod record;

pub use memory::MemoryTables;
pub use record::{decode, encode};

/// Identifies a state machine table. The number is persisted and must never be reused; the name is
/// only for display.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Table {
    pub id: u8,
    pub name: &'static str,
}

/// Fault that stops this replica: its storage failed or contains invalid data. Only an operator can
/// repair it.
#[derive(Debug, Clone, thiserror::Error)]
#[error("storage fault: {0}")]
pub struct StorageFault(pub String);

/// Next step of a scan, which the visitor chooses after each row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Visit {
    Next,
    /// Continue with the first row at or after this key, which must come after the current one. A
    /// listing uses this to skip a common prefix, or all versions of a key, in one step.
    SeekTo(Vec<u8>),
    Stop,
}

/// Per-row callback. Receives the key and value, and returns the scan's next step.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<Visit, StorageFault> + 'a;

pub trait ReadTables {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault>;

    /// Like [`Self::get`], but a fault fails only this call and does not stop the replica.
    fn get_without_stopping(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        self.get(table, key)
    }

    /// Visits rows in key order, starting with the first one at or after `from`, until the visitor
    /// stops the scan or the table ends.
    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault>;

    /// Returns a log index after which the table has not changed. Two snapshots that return the
    /// same index have the same rows in this table. `None` means that the index is unknown.
    ///
    /// Replicas may return different indexes, so only caches may use them.
    fn last_change(&self, table: Table) -> Option<u64> {
        let _ = table;
        None
    }
}

pub trait WriteTables: ReadTables {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>);
    fn delete(&mut self, table: Table, key: &[u8]);
}

impl<T: ReadTables + ?Sized> ReadTables for &T {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
        (**self).get(table, key)
    }
    fn get_without_stopping(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        (**self).get_without_stopping(table, key)
    }
    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault> {
        (**self).scan(table, from, visit)
    }
    fn last_change(&self, table: Table) -> Option<u64> {
        (**self).last_change(table)
    }
}
