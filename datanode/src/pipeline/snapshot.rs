//! Pipeline snapshots. A member that has fallen too far behind to catch up from the log receives a
//! list of the committed blocks, and fetches their data itself.
//!
//! For a closed container, a snapshot contains only the final state, not the blocks. If a member's
//! replica is incomplete, the member only quasi-closes it, and the SCM replaces it. The size of a
//! snapshot therefore depends on the open containers, not on the age of the pipeline.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use datanode_core::record::{ContainerState, Draft};
use datanode_core::rows::{BlockRow, BlockState};
use minicbor::{Decode, Encode};
use raft_node::{Progress, SnapshotSink, SnapshotSource, StateMachine};
use tables::StorageFault;
use types::ContainerId;

use super::machine::PipelineMachine;
use super::spool::Spool;
use crate::container::Container;
use crate::disk::{DiskError, Need};

#[derive(Debug, Encode, Decode)]
enum Frame {
    #[n(0)]
    Container {
        #[n(0)]
        id: ContainerId,
        #[n(1)]
        state: ContainerState,
        #[n(2)]
        commit_index: u64,
        #[n(3)]
        blocks: u64,
        /// Whether the sender's replica may lack committed blocks.
        #[n(4)]
        #[cbor(default)]
        lacks_blocks: bool,
    },
    /// Next batch of blocks, in ascending order, for the open container described by the preceding
    /// `Container` frame.
    #[n(1)]
    Blocks(#[n(0)] Vec<FrameBlock>),
}

#[derive(Debug, Encode, Decode)]
struct FrameBlock {
    #[n(0)]
    local: u64,
    #[n(1)]
    length: u64,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    sums: Vec<u8>,
    #[n(3)]
    index: u64,
}

/// Blocks per frame. At the maximum block size, their checksums total about 1 MiB.
const BLOCKS_A_FRAME: usize = 256;

/// Sends the containers one after another. A container may already include log entries after the
/// snapshot's position when it is sent. The receiver applies these entries again, which is harmless
/// because they are idempotent.
pub(super) struct Source {
    waiting: VecDeque<Arc<Container>>,
    open: Option<(Arc<Container>, u64)>,
}

impl Source {
    pub(super) fn new(containers: Vec<Arc<Container>>) -> Self {
        Self { waiting: containers.into(), open: None }
    }

    fn next(&mut self) -> Result<Option<Frame>, StorageFault> {
        if let Some((container, from)) = self.open.take() {
            let (rows, next) = container.blocks(from, BLOCKS_A_FRAME)?;
            self.open = next.map(|next| (container, next));
            let block = |(local, row): (u64, Arc<BlockRow>)| {
                row.is_committed().then(|| FrameBlock {
                    local,
                    length: row.length,
                    sums: row.sums.clone(),
                    index: row.index,
                })
            };
            return Ok(Some(Frame::Blocks(rows.into_iter().filter_map(block).collect())));
        }
        let Some(container) = self.waiting.pop_front() else { return Ok(None) };
        let row = container.row();
        let frame = Frame::Container {
            id: container.id,
            state: row.state,
            commit_index: row.commit_index,
            blocks: row.blocks,
            lacks_blocks: row.lacks_blocks,
        };
        if row.state == ContainerState::Open {
            self.open = Some((container, 0));
        }
        Ok(Some(frame))
    }
}

impl SnapshotSource for Source {
    fn next_frame(&mut self) -> Result<Option<Bytes>, StorageFault> {
        Ok(self.next()?.map(|frame| tables::encode(&frame).into()))
    }
}

/// Placeholder for a snapshot that could not be created, because the state cannot be made durable.
/// Reading it returns the error.
pub(super) struct Unavailable(pub(super) StorageFault);

impl SnapshotSource for Unavailable {
    fn next_frame(&mut self) -> Result<Option<Bytes>, StorageFault> {
        Err(self.0.clone())
    }
}

/// Spools a snapshot to a file and installs it once it is complete. Only one frame is in memory at
/// a time.
pub(super) struct Sink {
    machine: PipelineMachine,
    spool: Spool,
    has_container: bool,
}

impl Sink {
    pub(super) fn new(machine: PipelineMachine) -> Result<Self, StorageFault> {
        let spool = Spool::create(&machine.disk.spool_path(machine.pipeline));
        let spool = spool.map_err(|error| {
            StorageFault(format!("cannot create a temporary file for a snapshot: {error}"))
        })?;
        Ok(Self { machine, spool, has_container: false })
    }

    fn install(&mut self, progress: &Progress) -> Result<(), DiskError> {
        let machine = &self.machine;
        // An unreadable snapshot stops the pipeline on this datanode. The disk itself is fine.
        let failed = |error: StorageFault| DiskError::Failed(error.0);
        let mut named = BTreeSet::new();
        let mut open: Option<TakeOver> = None;
        self.spool.rewind().map_err(failed)?;
        while let Some(frame) = self.spool.next().map_err(failed)? {
            match tables::decode(&frame, "a pipeline's snapshot").map_err(failed)? {
                Frame::Container { id, state, commit_index, blocks, lacks_blocks } => {
                    if let Some(open) = open.take() {
                        open.finish()?;
                    }
                    named.insert(id);
                    let Some(container) = machine.own_container(id)? else { continue };
                    match state {
                        ContainerState::Open => {
                            open = Some(TakeOver { container, from: Some(0), lacks_blocks });
                        }
                        _ => end(&container, state, commit_index, blocks)?,
                    }
                }
                Frame::Blocks(blocks) => {
                    if let Some(open) = &mut open {
                        open.take(blocks)?;
                    }
                }
            }
        }
        if let Some(open) = open {
            open.finish()?;
        }
        for container in machine.store.of_pipeline(machine.pipeline) {
            let row = container.row();
            if !named.contains(&container.id) && row.state == ContainerState::Open {
                container.lock_rows().change_state(ContainerState::QuasiClosed, row.is_damaged)?;
            }
        }
        machine.set_applied(progress.clone());
        machine.flush_as(progress)?;
        machine.services.wake(crate::FETCH_SERVICE);
        Ok(())
    }
}

/// Closes the replica of a container that is no longer open. An incomplete replica is only
/// quasi-closed.
fn end(
    container: &Container,
    state: ContainerState,
    commit_index: u64,
    blocks: u64,
) -> Result<(), DiskError> {
    let row = container.row();
    let is_complete = row.commit_index == commit_index && row.blocks == blocks;
    let state = match is_complete && state == ContainerState::Closed {
        true => ContainerState::Closed,
        false => ContainerState::QuasiClosed,
    };
    container.lock_rows().change_state(state, row.is_damaged)
}

/// Replaces an open container's committed blocks with those listed in a snapshot. Data that already
/// exists on this datanode is kept.
struct TakeOver {
    container: Arc<Container>,
    /// Whether the snapshot may be incomplete. If so, no local blocks are deleted, because this
    /// replica may hold the only copy.
    lacks_blocks: bool,
    /// Lower bound on the next block number. `None` once the highest number has been used.
    from: Option<u64>,
}

impl TakeOver {
    /// Processes the next blocks of the snapshot, which arrive in ascending order.
    fn take(&mut self, blocks: Vec<FrameBlock>) -> Result<(), DiskError> {
        let Some(last) = blocks.last().map(|block| block.local) else { return Ok(()) };
        let blocks = blocks.into_iter().map(|block| (block.local, block)).collect();
        self.delete_others(Some(last), &blocks)?;
        self.from = last.checked_add(1);
        let fault = |fault| self.container.disk.fault(fault);
        let lock = self.container.lock_rows();
        for (local, block) in blocks {
            let before = lock.lookup(local).map_err(fault)?;
            let known = before.as_deref();
            if known.is_some_and(|row| {
                row.state == BlockState::Tombstone
                    || (row.is_committed() && row.has_content(block.length, &block.sums))
            }) {
                continue;
            }
            let is_here = known.is_some_and(|row| {
                row.state == BlockState::Written && row.has_content(block.length, &block.sums)
            });
            let state = if is_here { BlockState::Stored } else { BlockState::Missing };
            let extents =
                known.filter(|_| is_here).map(|row| row.extents.clone()).unwrap_or_default();
            let after = BlockRow {
                state,
                length: block.length,
                index: block.index,
                extents,
                sums: block.sums,
            };
            self.container
                .append(Need::Upkeep, &[(Draft::new(&after.commit_record(local), 0), &[])])?;
            lock.set(local, known, Some(after));
        }
        Ok(())
    }

    fn finish(self) -> Result<(), DiskError> {
        self.delete_others(None, &BTreeMap::new())?;
        self.container.lock_rows().set_lacks_blocks(self.lacks_blocks)
    }

    /// Deletes committed blocks that are absent from the snapshot, from the end of the last frame
    /// up to `last`. `None` means up to the end of the container.
    fn delete_others(
        &self,
        last: Option<u64>,
        there: &BTreeMap<u64, FrameBlock>,
    ) -> Result<(), DiskError> {
        let lock = self.container.lock_rows();
        let mut from = self.from.filter(|_| !self.lacks_blocks);
        while let Some(first) = from.filter(|first| last.is_none_or(|last| *first <= last)) {
            let (rows, next) = self
                .container
                .blocks(first, BLOCKS_A_FRAME)
                .map_err(|fault| self.container.disk.fault(fault))?;
            from = next;
            let is_surplus = |(local, row): &&(u64, Arc<BlockRow>)| {
                last.is_none_or(|last| *local <= last)
                    && row.is_committed()
                    && !there.contains_key(local)
            };
            let surplus: Vec<u64> =
                rows.iter().filter(is_surplus).map(|(local, _)| *local).collect();
            lock.delete(&surplus).map_err(|error| error.into_disk_error(&self.container.disk))?;
        }
        Ok(())
    }
}

impl SnapshotSink for Sink {
    fn frame(&mut self, frame: &[u8]) -> Result<(), StorageFault> {
        match tables::decode(frame, "a pipeline's snapshot")? {
            Frame::Container { .. } => self.has_container = true,
            Frame::Blocks(_) if self.has_container => {}
            Frame::Blocks(_) => {
                return Err(StorageFault("the snapshot has blocks without a container".to_owned()));
            }
        }
        self.spool.push(frame)
    }

    fn finish(mut self: Box<Self>, progress: Progress) -> Result<(), StorageFault> {
        match self.install(&progress) {
            Ok(()) => Ok(()),
            // An error must not terminate the process while another disk is in service; see
            // `apply`.
            Err(error) => {
                self.machine.stop(&error);
                self.machine.health()
            }
        }
    }
}
