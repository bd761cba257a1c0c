//! Reads the replicated rows and proposes commands.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_node::{Core, Group, ProposeError, StateMachine, TableMachine};
use rpc::CallError;
use runtime::{Entropy, PassError};
use scm_core::commands::{Change, Command};
use tables::{ReadTables, StorageFault, Table, WriteTables, encode};
use tracing::error;
use types::{LogIndex, RequestId};

/// Adapts `scm-core` to the state machine interface of `raft-node`.
#[derive(Debug, Clone, Copy, Default)]
pub struct ScmCore;

impl Core for ScmCore {
    fn apply(
        &self,
        _: LogIndex,
        command: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        scm_core::apply(command, tables)
    }

    fn checked_tables(&self) -> &[Table] {
        &scm_core::rows::TABLES
    }

    fn check_row(
        &self,
        tables: &dyn ReadTables,
        table: Table,
        key: &[u8],
        value: &[u8],
        found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        scm_core::invariants::check_row(tables, table, key, value, found)
    }

    fn check_all(
        &self,
        tables: &dyn ReadTables,
        found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        scm_core::invariants::check_all(tables, found)
    }
}

/// Returns the tables as the state machine of a Raft group. The conversion is here, so that the
/// code that applies commands is compiled with the settings of this package.
pub fn state_machine(tables: &Arc<TableMachine<ScmCore>>) -> Arc<dyn StateMachine> {
    tables.clone()
}

/// Commit timeout for background commands. After a timeout, the next pass retries.
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(10);

/// This member's handle to the replicated rows.
#[derive(Debug, Clone)]
pub(crate) struct Log {
    group: Group,
    machine: Arc<TableMachine<ScmCore>>,
    entropy: Arc<dyn Entropy>,
}

/// Error returned when a command fails to produce an outcome.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error(transparent)]
    Storage(#[from] StorageFault),
}

impl From<CommandError> for PassError {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Propose(ProposeError::NotLeader(_)) => Self::NotLeader,
            error => Self::Failed(error.to_string()),
        }
    }
}

impl Log {
    pub(crate) fn new(
        group: Group,
        machine: Arc<TableMachine<ScmCore>>,
        entropy: Arc<dyn Entropy>,
    ) -> Self {
        Self { group, machine, entropy }
    }

    pub(crate) fn group(&self) -> &Group {
        &self.group
    }

    /// Reads a consistent snapshot of the rows. `look` blocks neither the log nor other readers.
    pub(crate) fn read<T>(
        &self,
        look: impl FnOnce(&dyn ReadTables) -> Result<T, StorageFault>,
    ) -> Result<T, StorageFault> {
        self.machine.read(|tables, _| look(tables))
    }

    /// Reads the tables for a call. `look` can reject the call.
    pub(crate) fn read_for_call<T, R>(
        &self,
        look: impl FnOnce(&dyn ReadTables) -> Result<T, ReadError<R>>,
    ) -> Result<T, CallError<R>> {
        self.machine.read(|tables, _| look(tables)).map_err(|ReadError(error)| error)
    }

    /// Proposes a command on behalf of a caller. A retry with the same request id returns the
    /// original outcome.
    pub(crate) async fn propose<C: Change>(
        &self,
        request: RequestId,
        change: C,
        deadline: Instant,
    ) -> Result<C::Outcome, CommandError> {
        let command: Command = change.into();
        let proposed = self.group.propose(Some(request), encode(&command), deadline).await?;
        Ok(scm_core::outcome::<C>(&proposed.answer)?)
    }

    /// Proposes a command for a background service.
    pub(crate) async fn carry_out<C: Change>(&self, change: C) -> Result<C::Outcome, CommandError> {
        let request = RequestId::from_u128(self.entropy.u128());
        self.propose(request, change, Instant::now() + BACKGROUND_TIMEOUT).await
    }

    /// Barrier for linearizable reads. Waits until this member has applied everything that was
    /// committed before the call, and confirms that it is still the leader.
    pub(crate) async fn barrier(&self) -> Result<(), CommandError> {
        Ok(self.group.read_barrier(Instant::now() + BACKGROUND_TIMEOUT).await?)
    }
}

/// Converts a failure to an error for the caller. Logs the details of a storage fault.
pub(crate) fn refuse<R>(failure: CommandError) -> CallError<R> {
    match failure {
        CommandError::Propose(why) => why.into(),
        CommandError::Storage(fault) => storage_fault(&fault),
    }
}

pub(crate) fn storage_fault<R>(fault: &StorageFault) -> CallError<R> {
    error!(%fault, "cannot read the SCM's tables");
    CallError::unavailable("storage fault")
}

/// Error of a call that reads the tables. The `?` operator converts rejections and storage faults.
pub(crate) struct ReadError<R>(pub(crate) CallError<R>);

impl<R> From<CallError<R>> for ReadError<R> {
    fn from(error: CallError<R>) -> Self {
        Self(error)
    }
}

impl<R> From<StorageFault> for ReadError<R> {
    fn from(fault: StorageFault) -> Self {
        Self(storage_fault(&fault))
    }
}

/// Logs a storage fault, and converts it to the error that ends the pass.
pub(crate) fn pass_fault(fault: StorageFault) -> PassError {
    error!(%fault, "cannot read the SCM's tables");
    PassError::Failed(fault.to_string())
}
