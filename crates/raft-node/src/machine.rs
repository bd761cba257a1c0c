//! The state machine that a group replicates.

use bytes::Bytes;
use tables::{ReadTables, StorageFault, Table, WriteTables};
use types::{LogIndex, RequestId};

use crate::Progress;

/// Committed log entry passed to the state machine.
#[derive(Debug, Clone, Copy)]
pub struct Entry<'a> {
    pub index: LogIndex,
    /// `None` in entries that Raft itself writes: the first entry of each leader, and membership
    /// changes.
    pub command: Option<Command<'a>>,
}

#[derive(Debug, Clone, Copy)]
pub struct Command<'a> {
    /// Idempotency key, which is the same for all attempts of a request. For a retry, the state
    /// machine returns the result of the first attempt. `None` if the command is never retried.
    pub request: Option<RequestId>,
    pub bytes: &'a [u8],
}

/// Replicated state. The methods may block, so they run on the blocking thread pool. `apply` is
/// called in log order by one caller at a time; `flush` and `snapshot` may run concurrently with
/// `apply`.
///
/// A fault from any method stops the group and terminates the process.
pub trait StateMachine: Send + Sync + 'static {
    /// Returns the state that was durable when the storage was opened. The log is replayed from
    /// there.
    fn progress(&self) -> Result<Progress, StorageFault>;

    /// Applies entries in memory and returns one result for each, which is empty for entries
    /// without a command. Replies are sent as soon as it returns, so readers must be able to see
    /// the entries by then. `progress` describes the state after the batch.
    fn apply(&self, batch: &[Entry<'_>], progress: Progress) -> Result<Vec<Bytes>, StorageFault>;

    /// Persists all previously applied entries along with the apply progress, and returns the last
    /// durable index. The log is never purged past this index.
    fn flush(&self) -> Result<LogIndex, StorageFault>;

    /// Pins the current state, so that it can be sent to another member. It includes at least
    /// everything up to the last `flush`.
    fn snapshot(&self) -> Result<(Progress, Box<dyn SnapshotSource>), StorageFault>;

    /// Starts receiving a snapshot from another member. The current state does not change until the
    /// sink's `finish` is called.
    fn install(&self) -> Result<Box<dyn SnapshotSink>, StorageFault>;

    /// Returns approximately how many applied bytes have not been flushed. A high number triggers
    /// an early `flush`.
    fn applied_bytes(&self) -> u64 {
        0
    }

    /// Reports a fault that occurred outside of the other methods, such as corruption found by a
    /// reader. Called once per second.
    fn health(&self) -> Result<(), StorageFault> {
        Ok(())
    }

    /// Checks the invariants of the next few stored rows without blocking `apply`. Called
    /// repeatedly, with pauses. Returns false once all rows have been checked; the next call starts
    /// again with the first row.
    fn check_some(&self) -> bool {
        false
    }

    /// Returns an operator-facing description of the violations found by [`Self::check_some`], if
    /// any.
    fn violations(&self) -> Option<String> {
        None
    }
}

/// Pinned state, read in frames of about one megabyte.
pub trait SnapshotSource: Send {
    fn next_frame(&mut self) -> Result<Option<Bytes>, StorageFault>;
}

/// Receives the frames of a [`SnapshotSource`] in order. If it is dropped before `finish`, nothing
/// changes.
pub trait SnapshotSink: Send {
    fn frame(&mut self, frame: &[u8]) -> Result<(), StorageFault>;

    /// Replaces the state with the received one, durably and atomically: after a crash, either the
    /// old or the new state exists.
    fn finish(self: Box<Self>, progress: Progress) -> Result<(), StorageFault>;
}

/// Deterministic logic over tables. The same commands at the same indexes must produce the same
/// rows and results on every member.
pub trait Core: Send + Sync + 'static {
    fn apply(
        &self,
        index: LogIndex,
        command: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault>;

    /// Called when the entries in `(before, last]` become visible to readers. If `before` is not
    /// the `last` of the previous call, a snapshot has replaced the tables in the meantime.
    fn applied(&self, _before: LogIndex, _last: LogIndex) {}

    /// Returns the table that contains object data, if there is one. The digest skips this table:
    /// its rows are large, and a damaged row must not stop the member.
    fn data_table(&self) -> Option<Table> {
        None
    }

    /// Tables whose rows [`Self::check_row`] can check.
    fn checked_tables(&self) -> &[Table] {
        &[]
    }

    /// Adds a description to `found` for each invariant that this row violates. It may read a few
    /// other rows.
    fn check_row(
        &self,
        _tables: &dyn ReadTables,
        _table: Table,
        _key: &[u8],
        _value: &[u8],
        _found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        Ok(())
    }

    /// Adds a description to `found` for each violated cross-row invariant. It may read all rows
    /// several times, so it is called only for small tables.
    fn check_all(
        &self,
        _tables: &dyn ReadTables,
        _found: &mut Vec<String>,
    ) -> Result<(), StorageFault> {
        Ok(())
    }
}
