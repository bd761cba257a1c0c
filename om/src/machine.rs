//! The namespace as a replicated state machine.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

use om_core::Command;
use om_core::changes::EntryChanges;
use raft_node::{Core, OpenError, StateMachine, TableMachine, TableOptions};
use tables::{ReadTables, StorageFault, Table, WriteTables};
use types::LogIndex;

use crate::change_feed::ChangeFeed;

#[derive(Debug, Default)]
pub struct OmCore {
    /// Changes that this member has applied.
    pub(crate) feed: ChangeFeed,
}

impl Core for OmCore {
    fn apply(
        &self,
        index: LogIndex,
        command: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        let command = Command::from_bytes(command)?;
        if !self.feed.is_enabled() {
            return command.apply(index, tables);
        }
        let mut changes = EntryChanges::default();
        let answer = command.apply_recorded(index, tables, Some(&mut changes))?;
        self.feed.record(index, changes);
        Ok(answer)
    }

    fn applied(&self, before: LogIndex, last: LogIndex) {
        self.feed.applied(before, last);
    }

    fn data_table(&self) -> Option<Table> {
        Some(om_core::tables::INLINE_DATA)
    }

    fn checked_tables(&self) -> &[Table] {
        om_core::invariants::CHECKED
    }

    fn check_row(
        &self,
        tables: &dyn ReadTables,
        table: Table,
        key: &[u8],
        value: &[u8],
        found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        om_core::invariants::check_row(tables, table, key, value, found)
    }

    fn check_all(
        &self,
        tables: &dyn ReadTables,
        found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        om_core::invariants::check_all(tables, found)
    }
}

pub type OmMachine = TableMachine<OmCore>;

/// Opens the namespace's tables in `dir`, or creates them.
pub fn open_machine(dir: &Path, options: TableOptions) -> Result<Arc<OmMachine>, OpenError> {
    let fault = |source| OpenError::Io { what: "making", path: dir.to_owned(), source };
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(fault)?;
    TableMachine::open(&dir.join("namespace.redb"), OmCore::default(), options)
}

/// Returns the tables as the state machine of a Raft group. The conversion is here, so that the
/// code that applies commands is compiled with the settings of this package.
pub fn state_machine(tables: &Arc<OmMachine>) -> Arc<dyn StateMachine> {
    tables.clone()
}
