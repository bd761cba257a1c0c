//! Applies a batch of log entries to one container: decides the result of each entry, writes all
//! records together, and then updates the rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use datanode_core::command::{CommandAnswer, PutBlock, PutDecision, decide_put};
use datanode_core::record::{Body, CommitBody, ContainerState, Draft, InlineBody, MissingBody};
use datanode_core::rows::{BlockRow, BlockState, ContainerRow, Extent};
use datanode_core::space::Span;
use tables::StorageFault;
use types::LogIndex;

use crate::container::{Container, RowsLock};
use crate::disk::{DiskError, Need};

/// Effects of a batch on a container. Holds the row lock from the first lookup to the last change.
pub(super) struct Plan<'a> {
    container: &'a Arc<Container>,
    lock: RowsLock<'a>,
    state: ContainerState,
    closed_at: Option<LogIndex>,
    records: Vec<(Draft, &'a [u8])>,
    rows: BTreeMap<u64, PlannedRow>,
    free: Vec<Span>,
}

struct PlannedRow {
    before: Option<Arc<BlockRow>>,
    after: BlockRow,
    /// Index into `records` of the record that holds the block's data, if this batch writes it.
    inline: Option<usize>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(container: &'a Arc<Container>) -> Self {
        let lock = container.lock_rows();
        let state = lock.state();
        Self {
            container,
            lock,
            state,
            closed_at: None,
            records: Vec::new(),
            rows: BTreeMap::new(),
            free: Vec::new(),
        }
    }

    pub(super) fn put(
        &mut self,
        index: LogIndex,
        put: &PutBlock<'a>,
    ) -> Result<CommandAnswer, StorageFault> {
        let planned = self.rows.get(&put.local).map(|row| &row.after);
        let before = match planned {
            Some(_) => None,
            None => self.lock.lookup(put.local)?,
        };
        let decision = decide_put(self.state, planned.or(before.as_deref()), put);
        let (state, body, content): (_, _, &[u8]) = match decision {
            PutDecision::AlreadyDone => return Ok(CommandAnswer::Done),
            PutDecision::Refuse(answer) => return Ok(answer),
            PutDecision::StoreInline => {
                let body = InlineBody { local: put.local, sums: put.sums.to_vec(), index: index.0 };
                (BlockState::Stored, Body::Inline(body), put.content.map_or(&[], |content| content))
            }
            PutDecision::CommitWritten => (
                BlockState::Stored,
                Body::Commit(CommitBody { local: put.local, index: index.0 }),
                &[],
            ),
            PutDecision::MarkMissing => {
                let body = MissingBody {
                    local: put.local,
                    length: put.length,
                    sums: put.sums.to_vec(),
                    index: index.0,
                };
                (BlockState::Missing, Body::Missing(body), &[])
            }
        };
        let mut after = BlockRow {
            state,
            length: put.length,
            index: index.0,
            extents: Vec::new(),
            sums: put.sums.to_vec(),
        };
        match (&before, decision) {
            (Some(written), PutDecision::CommitWritten) => after.extents = written.extents.clone(),
            // Free the data that this replica already has for the block, because the commit does
            // not use it.
            (Some(written), _) => self.free.extend(written.extents.iter().map(Extent::span)),
            (None, _) => {}
        }
        let inline = (decision == PutDecision::StoreInline).then_some(self.records.len());
        self.records.push((Draft::new(&body, content.len() as u32), content));
        self.rows.insert(put.local, PlannedRow { before, after, inline });
        Ok(CommandAnswer::Done)
    }

    pub(super) fn close(&mut self, index: LogIndex) -> CommandAnswer {
        // Do not change a quasi-closed replica. It may lack entries, so it must not count as
        // complete.
        if self.state == ContainerState::Open {
            self.state = ContainerState::Closed;
            self.closed_at = Some(index);
            let is_new = |row: &&PlannedRow| {
                !row.before.as_ref().is_some_and(|before| before.is_committed())
            };
            let row = self.container.row();
            let blocks = row.blocks + self.rows.values().filter(is_new).count() as u64;
            let (state, commit_index) = (ContainerState::Closed, index.0);
            let closed = ContainerRow { state, commit_index, blocks, ..row };
            self.records.push((Draft::new(&closed.state_record(), 0), &[]));
        }
        CommandAnswer::Done
    }

    /// Writes the records and updates the rows. Returns whether any block's data is missing from
    /// this replica.
    ///
    /// If there is no space for an entry's data, the entry is not applied at all. If the block were
    /// only marked as missing, the entry could be purged from the log, and this member would lose
    /// the data.
    pub(super) fn carry_out(mut self) -> Result<bool, DiskError> {
        let need = if self.rows.values().any(|row| row.inline.is_some()) {
            Need::Data
        } else {
            Need::Upkeep
        };
        let positions = self.container.append(need, &self.records)?;
        // `append` writes all records or fails. The rows below refer to their records by index.
        assert_eq!(positions.len(), self.records.len(), "each record must have a position");
        for (record, row) in self.rows.values_mut().filter_map(|row| Some((row.inline?, row))) {
            let layout = self.records[record].0.layout(positions[record]);
            // `decide_put` accepts content only if its length matches the block's length. A reader
            // would treat any other length as damage.
            assert_eq!(
                u64::from(layout.payload),
                row.after.length,
                "inline content must match the block's length"
            );
            row.after.extents = vec![Extent {
                record: layout.at,
                payload_at: layout.payload_at,
                length: layout.payload,
            }];
        }
        let is_missing = self.rows.values().any(|row| row.after.state == BlockState::Missing);
        for (local, row) in self.rows {
            self.lock.set(local, row.before.as_deref(), Some(row.after));
        }
        self.lock.free(self.free);
        if let Some(index) = self.closed_at {
            let is_damaged = self.container.row().is_damaged;
            self.lock.set_state(ContainerState::Closed, index.0, is_damaged);
        }
        Ok(is_missing)
    }
}
