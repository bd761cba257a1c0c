//! Restores index rows from a container file's records. The caller must pass the records in file
//! order.
//!
//! This module serves two purposes:
//!
//! - During an index rebuild, all rows are restored from the file alone.
//! - At startup, the index is correct up to its last flush, so only later records are read. These
//!   records locate the acknowledged block data, which must be known before the commits are
//!   replayed from the log.

use std::collections::{BTreeMap, BTreeSet};

use crate::expected::ExpectedBlocks;
use crate::record::{
    Body, CommitBody, ContainerState, DeleteBody, ExtentBody, FIRST_RECORD_AT, FileBody,
    InlineBody, Layout, MissingBody, ProgressBody, Salt, StateBody, WrittenBody,
};
use crate::rows::{BlockRow, BlockState, ContainerRow, Extent};
use crate::space::Span;

/// Accumulates a container's state from its records.
#[derive(Debug, Default)]
pub struct Replay {
    file: Option<FileBody>,
    state: Option<StateBody>,
    /// Committed blocks and tombstones.
    blocks: BTreeMap<u64, BlockRow>,
    /// Complete blocks without a commit in the records read so far.
    written: BTreeMap<u64, BlockRow>,
    /// Extents not yet claimed by a block, keyed by record offset.
    extents: BTreeMap<u64, (Extent, ExtentBody)>,
    /// Free spans from the `Free` records read so far.
    free: Vec<Span>,
    /// Free spans of the whole file, known in advance. Maps starts to ends; no two spans are
    /// adjacent.
    freed: BTreeMap<u64, u64>,
    /// Unused spans, each with the number of the block it was written for. Some may also be in
    /// `free`.
    unclaimed: Vec<(u64, Span)>,
    progress: Option<ProgressBody>,
    end: u64,
    /// Offset up to which the file (both records and data) has been synced.
    synced_to: u64,
    /// Length of the file, if it is known.
    ends_at: Option<u64>,
    /// Committed blocks whose rows could not be rebuilt because of damaged records.
    lost: BTreeSet<u64>,
    /// Whether any record in the synced part is unreadable.
    has_gaps: bool,
    /// Committed blocks whose data was not synced before a crash. Their commits are replayed from
    /// the log.
    torn: BTreeSet<u64>,
    /// Blocks that were still in `torn` when the container was closed.
    torn_at_close: BTreeSet<u64>,
    /// Container state before the close.
    before_close: Option<StateBody>,
    /// Number of committed blocks that the container should hold. `None` if it is open, or if an
    /// earlier release closed it.
    expected: Option<ExpectedBlocks>,
    deleted: BTreeSet<u64>,
}

/// All rows of one container, restored from its file.
#[derive(Debug, PartialEq, Eq)]
pub struct Rebuilt {
    pub file: FileBody,
    pub row: ContainerRow,
    pub blocks: BTreeMap<u64, BlockRow>,
    /// Free spans, sorted but not merged.
    pub dead: Vec<Span>,
    /// Last progress record in this file. Another file on the disk may have a newer one.
    pub progress: Option<ProgressBody>,
}

/// Blocks in the part of a file that the index does not cover yet.
#[derive(Debug, PartialEq, Eq)]
pub struct Tail {
    /// Complete blocks that may still be committed.
    pub written: BTreeMap<u64, BlockRow>,
    /// Spans not used by any block in this part of the file, each with the number of the block it
    /// was written for. A span that the index still refers to must be kept: its block was written
    /// completely and damaged later. All other spans can be freed.
    pub abandoned: Vec<(u64, Span)>,
    pub progress: Option<ProgressBody>,
}

impl Replay {
    /// Sets the free spans in the part of the file that will be read. Must be called before the
    /// first record is processed. Blocks in free spans are skipped, because their data may be
    /// incomplete or may be punched out. If such a block still exists, the file has another copy.
    pub fn expect_free(&mut self, mut spans: Vec<Span>) {
        spans.sort_unstable();
        for span in spans {
            match self.freed.last_entry() {
                Some(mut last) if span.start <= *last.get() => {
                    let end = span.end.max(*last.get());
                    last.insert(end);
                }
                _ => {
                    self.freed.insert(span.start, span.end);
                }
            }
        }
    }

    /// Sets the offset up to which the file is known to be synced. Blocks completed before that
    /// offset are trusted without verification.
    pub fn expect_synced(&mut self, to: u64) {
        self.synced_to = to;
    }

    /// Sets the length of the file. If a truncated file ends in the middle of an inline block, the
    /// block is lost, even if its record was synced.
    pub fn expect_end(&mut self, at: u64) {
        self.ends_at = Some(at);
    }

    /// Marks the record at this offset as unreadable.
    pub fn damaged_record(&mut self, at: u64) {
        self.has_gaps |= at < self.synced_to && !self.is_freed(at);
    }

    fn is_freed(&self, at: u64) -> bool {
        self.freed.range(..=at).next_back().is_some_and(|(_, end)| at < *end)
    }

    /// Processes the next record.
    ///
    /// `is_whole` compares an extent's bytes with its checksums. It is called only for bytes that
    /// may not have been synced: for a small block when its `Inline` record is processed, for a
    /// streamed block when its `Written` record is processed.
    pub fn record(
        &mut self,
        layout: Layout,
        body: Body,
        mut is_whole: impl FnMut(&Extent, &[u8]) -> bool,
    ) {
        // Space for an extent is reserved before its data arrives, so an extent before `synced_to`
        // may still contain data that was written after the sync. The record that completes the
        // block is written last, so check that record's position instead.
        let is_synced = layout.at < self.synced_to;
        let mut is_whole = |extent: &Extent, sums: &[u8]| is_synced || is_whole(extent, sums);
        self.end = self.end.max(layout.end());
        let extent =
            Extent { record: layout.at, payload_at: layout.payload_at, length: layout.payload };
        let is_cut_off = self.ends_at.is_some_and(|end| end < extent.end());
        match body {
            Body::File(file) => self.file = Some(file),
            Body::Extent(_) | Body::Inline(_) if self.is_freed(layout.at) => {}
            Body::Extent(body) => {
                self.extents.insert(layout.at, (extent, body));
            }
            Body::Inline(body) if is_synced && is_cut_off => {
                self.lost.insert(body.local);
                self.unclaimed.push((body.local, extent.span()));
            }
            Body::Inline(InlineBody { local, sums, index }) if is_whole(&extent, &sums) => {
                self.commit(
                    local,
                    BlockRow {
                        state: BlockState::Stored,
                        length: layout.payload.into(),
                        index,
                        extents: vec![extent],
                        sums,
                    },
                );
            }
            Body::Inline(body) => {
                self.torn.insert(body.local);
                self.unclaimed.push((body.local, extent.span()));
            }
            Body::Written(body) => self.written(body, is_whole),
            Body::Commit(CommitBody { local, index }) => match self.written.remove(&local) {
                Some(row) => {
                    self.commit(local, BlockRow { state: BlockState::Stored, index, ..row })
                }
                None if self.blocks.contains_key(&local) => {}
                None if is_synced => {
                    self.lost.insert(local);
                }
                None => {
                    self.torn.insert(local);
                }
            },
            Body::Missing(MissingBody { local, length, sums, index }) => {
                let is_here = |row: &BlockRow| row.has_content(length, &sums);
                let row = match self.written.get(&local).cloned().filter(is_here) {
                    // The container's file was missing when this commit was applied, so the block
                    // was recorded as missing. The file has been restored since then, and contains
                    // the data.
                    Some(row) => {
                        self.written.remove(&local);
                        BlockRow { state: BlockState::Stored, index, ..row }
                    }
                    None => BlockRow {
                        state: BlockState::Missing,
                        length,
                        index,
                        extents: Vec::new(),
                        sums,
                    },
                };
                self.commit(local, row);
            }
            Body::Delete(body) => self.delete(body),
            Body::State(state) => {
                if state.state == ContainerState::Closed {
                    self.torn_at_close = self.torn.clone();
                    self.before_close = self.state.take();
                }
                let blocks = state.blocks.filter(|_| state.state != ContainerState::Open);
                self.expected = blocks.map(ExpectedBlocks::exactly);
                self.state = Some(state);
            }
            Body::Progress(progress) => self.progress = Some(progress),
            Body::Free(body) => self
                .free
                .extend(body.spans.iter().map(|(start, end)| Span { start: *start, end: *end })),
        }
    }

    fn written(&mut self, body: WrittenBody, mut is_whole: impl FnMut(&Extent, &[u8]) -> bool) {
        let claimed: Vec<_> =
            body.extents.iter().filter_map(|at| self.extents.remove(at)).collect();
        let mut row = BlockRow {
            state: BlockState::Written,
            length: body.length,
            index: 0,
            extents: Vec::new(),
            sums: Vec::new(),
        };
        let mut offset = 0;
        for (extent, part) in &claimed {
            if part.offset != offset || !is_whole(extent, &part.sums) {
                break;
            }
            offset += u64::from(extent.length);
            row.extents.push(*extent);
            row.sums.extend_from_slice(&part.sums);
        }
        if row.extents.len() < body.extents.len() || offset != body.length {
            // An extent's record is damaged or punched out, or its data did not reach the disk. The
            // block is incomplete.
            self.extents.extend(claimed.into_iter().map(|claimed| (claimed.0.record, claimed)));
            return;
        }
        if let Some(before) = self.written.insert(body.local, row) {
            self.abandon(body.local, &before);
        }
    }

    fn abandon(&mut self, local: u64, row: &BlockRow) {
        self.unclaimed.extend(row.extents.iter().map(|extent| (local, extent.span())));
    }

    fn commit(&mut self, local: u64, row: BlockRow) {
        match self.blocks.get(&local) {
            None => {}
            Some(before)
                if before.state == BlockState::Missing && row.state == BlockState::Stored => {}
            // The block was damaged and has been rewritten elsewhere. Free the old copy.
            Some(before)
                if row.state == BlockState::Stored
                    && before.extents != row.extents
                    && before.has_same_content(&row) =>
            {
                let before = before.clone();
                self.abandon(local, &before);
            }
            // The block was deleted or is already committed, so this record changes nothing.
            Some(_) => return,
        }
        // An earlier write of this block had different data and was never committed. Free its
        // space.
        if let Some(before) = self.written.remove(&local) {
            self.abandon(local, &before);
        }
        self.lost.remove(&local);
        self.torn.remove(&local);
        self.blocks.insert(local, row);
    }

    fn delete(&mut self, body: DeleteBody) {
        self.expected = self.expected.map(|expected| expected.after_delete(&body));
        for local in body.locals {
            self.lost.remove(&local);
            self.torn.remove(&local);
            self.torn_at_close.remove(&local);
            self.deleted.insert(local);
            // A crash may have prevented the flush that frees their space.
            for row in self.blocks.remove(&local).into_iter().chain(self.written.remove(&local)) {
                self.abandon(local, &row);
            }
            if body.leaves_tombstones {
                self.blocks.insert(local, BlockRow::tombstone());
            }
        }
    }

    /// Returns all spans that no block uses, including extents without a `Written` record.
    fn unclaimed(&self) -> Vec<(u64, Span)> {
        let unclaimed = self.extents.values().map(|(extent, body)| (body.local, extent.span()));
        self.unclaimed.iter().copied().chain(unclaimed).collect()
    }

    /// Returns all rows for a new index, or `None` if no `File` record was seen.
    pub fn rebuilt(mut self) -> Option<Rebuilt> {
        let file = self.file.take()?;
        if !self.torn_at_close.is_empty() {
            // Treat the container as still open. Replaying the log first commits the torn blocks,
            // and then closes the container again.
            self.state = self.before_close.take();
            self.expected = None;
        }
        let state = self.state.take().unwrap_or(StateBody {
            state: ContainerState::Open,
            commit_index: 0,
            is_damaged: false,
            blocks: None,
            lacks_blocks: false,
        });
        let is_known = |span: &Span| {
            self.free.iter().any(|free| free.start <= span.start && span.end <= free.end)
        };
        let unclaimed = self
            .unclaimed()
            .into_iter()
            .map(|(_, span)| span)
            .filter(|span| !is_known(span))
            .collect::<Vec<_>>();
        let mut dead = self.free;
        dead.extend(unclaimed);
        dead.sort_unstable();
        let mut row = ContainerRow::new(file.pipeline, Salt(file.salt));
        self.blocks.values().for_each(|block| row.count(None, Some(block)));
        row.lacks_blocks = self
            .expected
            .and_then(|expected| expected.is_lacking(row.blocks))
            .unwrap_or(state.lacks_blocks || self.has_gaps || !self.lost.is_empty());
        row.expected_blocks =
            self.expected.and_then(ExpectedBlocks::known).filter(|_| row.lacks_blocks);
        row.state = state.state;
        if !row.keeps_tombstones() {
            // Tombstones are only needed to refuse late commits, and no more commits can arrive.
            self.blocks.retain(|_, row| row.state != BlockState::Tombstone);
        } else if row.lacks_blocks {
            // Other replicas may still have the deleted blocks. The tombstones keep the blocks from
            // being resurrected during reconciliation with those replicas.
            for local in self.deleted {
                self.blocks.entry(local).or_insert_with(BlockRow::tombstone);
            }
        }
        for (local, block) in self.written {
            self.blocks.entry(local).or_insert(block);
        }
        row.is_damaged = state.is_damaged;
        row.commit_index = row.commit_index.max(state.commit_index);
        row.indexed_to = self.end.max(FIRST_RECORD_AT);
        Some(Rebuilt { file, row, blocks: self.blocks, dead, progress: self.progress })
    }

    /// Returns the complete blocks, to be added to an existing index. Committed blocks are returned
    /// in the state `Written`, because replaying the log commits them again.
    pub fn tail(mut self) -> Tail {
        for (local, row) in std::mem::take(&mut self.blocks) {
            if row.state == BlockState::Stored
                && let Some(late) = self
                    .written
                    .insert(local, BlockRow { state: BlockState::Written, index: 0, ..row })
            {
                self.abandon(local, &late);
            }
        }
        let abandoned = self.unclaimed();
        Tail { written: self.written, abandoned, progress: self.progress }
    }
}

#[cfg(test)]
mod tests;
