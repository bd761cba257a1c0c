//! Rows of the SCM's tables, with one file for each kind. Keys are big-endian numbers, so that
//! tables are sorted by id.
//!
//! ```text
//! table 1 meta                 "cluster" | "counters"       -> ClusterRow | Counters
//! table 2 datanodes            datanode u64                 -> DatanodeRow
//! table 3 pipelines            pipeline u64                 -> PipelineRow
//! table 4 containers           container u64                -> ContainerRow
//! table 5 pipeline containers  pipeline u64 | container u64 -> ()  (open or closing ones)
//! table 6 token keys           key u32                      -> TokenKeyRow
//! table 7 deletions            transaction u64              -> DeletionRow
//! table 8 retained deletions   transaction u64              -> RetainedDeletionRow
//! ```

mod cluster;
mod container;
mod counters;
mod datanode;
mod deletion;
mod pipeline;
mod token_key;

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, Table, Visit, WriteTables, decode, encode};
use types::{ContainerId, DatanodeId, PipelineId};

pub use cluster::{Authority, ClusterRow};
pub use container::{ContainerPhase, ContainerRow, unfinished_in};
pub(crate) use container::{is_unfinished_in, note_finished, note_unfinished, parse_index_key};
pub use counters::Counters;
pub use datanode::{DatanodeRow, DecommissionPhase, superseded};
pub use deletion::{DeletionRow, RetainedDeletionRow};
pub use pipeline::{Member, PipelinePhase, PipelineRow};
pub use token_key::TokenKeyRow;

const META: Table = Table { id: 1, name: "meta" };
pub(crate) const DATANODES: Table = Table { id: 2, name: "datanodes" };
pub(crate) const PIPELINES: Table = Table { id: 3, name: "pipelines" };
pub(crate) const CONTAINERS: Table = Table { id: 4, name: "containers" };
pub(crate) const PIPELINE_CONTAINERS: Table = Table { id: 5, name: "pipeline containers" };
pub(crate) const TOKEN_KEYS: Table = Table { id: 6, name: "token keys" };
pub(crate) const DELETIONS: Table = Table { id: 7, name: "deletions" };
pub(crate) const RETAINED_DELETIONS: Table = Table { id: 8, name: "retained deletions" };

/// All tables of this crate.
pub const TABLES: [Table; 8] = [
    META,
    DATANODES,
    PIPELINES,
    CONTAINERS,
    PIPELINE_CONTAINERS,
    TOKEN_KEYS,
    DELETIONS,
    RETAINED_DELETIONS,
];

/// A kind of row: the table that stores it, and the type of its key.
pub trait Row: Encode<()> + for<'b> Decode<'b, ()> {
    type Key: Key;
    const TABLE: Table;
}

pub trait Key: Copy + Ord {
    const FIRST: Self;
    fn bytes(self) -> Vec<u8>;
    fn parse(bytes: &[u8]) -> Option<Self>;
}

impl Key for u64 {
    const FIRST: Self = 0;
    fn bytes(self) -> Vec<u8> {
        self.to_be_bytes().to_vec()
    }
    fn parse(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self::from_be_bytes)
    }
}

impl Key for u32 {
    const FIRST: Self = 0;
    fn bytes(self) -> Vec<u8> {
        self.to_be_bytes().to_vec()
    }
    fn parse(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self::from_be_bytes)
    }
}

macro_rules! id_keys {
    ($($id:ident)*) => {$(
        impl Key for $id {
            const FIRST: Self = Self(0);
            fn bytes(self) -> Vec<u8> {
                self.0.bytes()
            }
            fn parse(bytes: &[u8]) -> Option<Self> {
                u64::parse(bytes).map(Self)
            }
        }
    )*};
}
id_keys! { DatanodeId PipelineId ContainerId }

pub fn get<R: Row>(tables: &dyn ReadTables, key: R::Key) -> Result<Option<R>, StorageFault> {
    tables.get(R::TABLE, &key.bytes())?.map(|bytes| decode(&bytes, R::TABLE.name)).transpose()
}

pub(crate) fn put<R: Row>(tables: &mut dyn WriteTables, key: R::Key, row: &R) {
    tables.put(R::TABLE, &key.bytes(), encode(row));
}

/// Adds a row under a newly assigned id.
pub(crate) fn insert<R: Row>(
    tables: &mut dyn WriteTables,
    key: R::Key,
    row: &R,
) -> Result<(), StorageFault> {
    // Counters only grow. If a number were assigned twice, a block or a Raft member id would have
    // two owners.
    assert!(
        tables.get(R::TABLE, &key.bytes())?.is_none(),
        "a newly assigned id in table {} is already in use",
        R::TABLE.name
    );
    put(tables, key, row);
    Ok(())
}

pub(crate) fn delete<R: Row>(tables: &mut dyn WriteTables, key: R::Key) {
    tables.delete(R::TABLE, &key.bytes());
}

/// Tells [`for_each_row`] whether to continue after a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScanControl {
    Continue,
    Stop,
}

/// Visits the rows of type `R` in key order, starting at `from`.
pub fn for_each_row<R: Row>(
    tables: &dyn ReadTables,
    from: R::Key,
    mut visit: impl FnMut(R::Key, R) -> ScanControl,
) -> Result<(), StorageFault> {
    tables.scan(R::TABLE, &from.bytes(), &mut |key, value| {
        let key = R::Key::parse(key).ok_or_else(|| malformed_key(R::TABLE))?;
        Ok(match visit(key, decode(value, R::TABLE.name)?) {
            ScanControl::Continue => Visit::Next,
            ScanControl::Stop => Visit::Stop,
        })
    })
}

/// Returns all rows of type `R`. Use only for small tables.
pub fn all<R: Row>(tables: &dyn ReadTables) -> Result<Vec<(R::Key, R)>, StorageFault> {
    let mut rows = Vec::new();
    for_each_row::<R>(tables, R::Key::FIRST, |key, row| {
        rows.push((key, row));
        ScanControl::Continue
    })?;
    Ok(rows)
}

fn malformed_key(table: Table) -> StorageFault {
    StorageFault(format!("a key of table {} has the wrong length", table.name))
}
