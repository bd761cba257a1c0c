//! Cache of values that nearly every request decodes from the same rows.
//!
//! An entry records which tables its value was read from, and the log index of each table's last
//! change. A request uses the entry only if its own snapshot has the same indexes. It therefore
//! gets the value that it would have read itself, even after a failover.

use std::cell::RefCell;
use std::fmt;
use std::hash::Hash;
use std::sync::Arc;

use tables::{ReadTables, StorageFault, Table, Visitor};

use crate::text_cache::{PolicyText, TextCache, text_cache};

pub(crate) struct RowCache<K, V>(TextCache<K, Arc<Cached<V>>>);

/// A value for a [`RowCache`].
pub(crate) trait Cacheable {
    /// Returns the length of the policies that the value keeps in memory, in bytes. `None` means
    /// that the value must not be cached, because it depends on more than its rows.
    fn weight(&self) -> Option<usize>;
}

struct Cached<V> {
    value: Arc<V>,
    weight: usize,
    /// Tables that were read, with the log index of their last change.
    sources: Vec<(Table, u64)>,
}

impl<V> PolicyText for Arc<Cached<V>> {
    fn text_length(&self) -> usize {
        self.weight
    }
}

impl<K: Eq + Hash, V> Default for RowCache<K, V> {
    fn default() -> Self {
        Self(text_cache())
    }
}

impl<K, V> fmt::Debug for RowCache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RowCache")
    }
}

impl<K: Eq + Hash + Clone, V: Cacheable> RowCache<K, V> {
    /// Returns the cached value, or else calls `load`. Errors are not cached, so requests for names
    /// that do not exist cannot evict anything.
    pub(crate) fn get<E>(
        &self,
        tables: &dyn ReadTables,
        key: &K,
        load: impl FnOnce(&dyn ReadTables) -> Result<V, E>,
    ) -> Result<Arc<V>, E> {
        let is_unchanged =
            |(table, index): &(Table, u64)| tables.last_change(*table) == Some(*index);
        if let Some(cached) = self.0.get(key)
            && cached.sources.iter().all(is_unchanged)
        {
            return Ok(Arc::clone(&cached.value));
        }
        let recorder = Recorder { tables, read: RefCell::default() };
        let value = Arc::new(load(&recorder)?);
        if let Some((weight, sources)) = value.weight().zip(recorder.into_sources()) {
            let cached = Cached { value: Arc::clone(&value), weight, sources };
            self.0.insert(key.clone(), Arc::new(cached));
        }
        Ok(value)
    }
}

/// Records which tables are read.
struct Recorder<'t> {
    tables: &'t dyn ReadTables,
    read: RefCell<Vec<Table>>,
}

impl Recorder<'_> {
    fn record(&self, table: Table) {
        let mut read = self.read.borrow_mut();
        if !read.contains(&table) {
            read.push(table);
        }
    }

    /// Returns `None` if the last change of a table is unknown.
    fn into_sources(self) -> Option<Vec<(Table, u64)>> {
        let with_index = |table| Some((table, self.tables.last_change(table)?));
        self.read.into_inner().into_iter().map(with_index).collect()
    }
}

impl ReadTables for Recorder<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
        self.record(table);
        self.tables.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault> {
        self.record(table);
        self.tables.scan(table, from, visit)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const NAMES: Table = Table { id: 0, name: "names" };
    const ROWS: Table = Table { id: 1, name: "rows" };

    /// Three tables. Each has one row, which contains the index of the table's last change.
    struct Snapshot {
        changes: [u8; 3],
        reads: Cell<u32>,
    }

    fn snapshot(changes: [u8; 3]) -> Snapshot {
        Snapshot { changes, reads: Cell::new(0) }
    }

    impl ReadTables for Snapshot {
        fn get(&self, table: Table, _: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
            self.reads.set(self.reads.get() + 1);
            Ok(Some(vec![self.changes[usize::from(table.id)]]))
        }

        fn scan(&self, _: Table, _: &[u8], _: &mut Visitor<'_>) -> Result<(), StorageFault> {
            Ok(())
        }

        fn last_change(&self, table: Table) -> Option<u64> {
            Some(self.changes[usize::from(table.id)].into())
        }
    }

    /// A value that contains a zero must not be cached.
    impl Cacheable for Vec<u8> {
        fn weight(&self) -> Option<usize> {
            (!self.contains(&0)).then_some(0)
        }
    }

    /// Returns the rows of the first two tables, and the number of reads.
    fn read(cache: &RowCache<(), Vec<u8>>, tables: &Snapshot) -> (Vec<u8>, u32) {
        let load = |tables: &dyn ReadTables| {
            let rows = [tables.get(NAMES, &[])?, tables.get(ROWS, &[])?];
            Ok::<_, StorageFault>(rows.into_iter().flatten().flatten().collect())
        };
        (cache.get(tables, &(), load).expect("reads succeed").to_vec(), tables.reads.get())
    }

    #[test]
    fn only_changes_to_the_tables_that_were_read_invalidate_a_value() {
        let cache = RowCache::default();
        assert_eq!(read(&cache, &snapshot([1, 1, 1])), (vec![1, 1], 2));
        assert_eq!(read(&cache, &snapshot([1, 1, 2])), (vec![1, 1], 0));
        assert_eq!(read(&cache, &snapshot([1, 3, 2])), (vec![1, 3], 2));
        assert_eq!(read(&cache, &snapshot([4, 3, 2])), (vec![4, 3], 2));
    }

    #[test]
    fn readers_of_different_snapshots_do_not_get_each_others_values() {
        let cache = RowCache::default();
        for index in [2, 1, 2] {
            assert_eq!(read(&cache, &snapshot([index; 3])).0, [index; 2]);
        }
    }

    #[test]
    fn a_value_without_a_weight_is_loaded_each_time() {
        let cache = RowCache::default();
        for _ in 0..2 {
            assert_eq!(read(&cache, &snapshot([0; 3])).1, 2);
        }
    }
}
