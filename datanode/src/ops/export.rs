//! Exports a container to another datanode: the whole container for a copy, or only its block list
//! for a comparison with an existing replica.
//!
//! Incomplete replicas can be exported, too. If no complete replica is left, this salvages the
//! blocks that are still intact.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use datanode_api::{
    ByteStream, ChunkChecksums, CopyRecord, ExportContainer, ExportKind, ExportRejected,
};
use datanode_core::record::ContainerState;
use datanode_core::rows::{BlockRow, BlockState, ContainerRow};
use futures_util::{StreamExt, stream};
use rpc::CallError;
use scm_api::token::{Access, Target};
use tokio::sync::Semaphore;

use super::read::{ReadFault, Reading};
use super::refused;
use crate::container::Container;
use crate::shared::Inner;

const BLOCKS_AT_A_TIME: usize = 1024;

pub(crate) fn run(
    datanode: &Arc<Inner>,
    request: &ExportContainer,
) -> Result<ByteStream, CallError<ExportRejected>> {
    let gate = datanode.tokens.check(
        &request.token,
        Target::Container(request.container),
        Access::Read,
        0,
    );
    gate.map_err(|refusal| refused(refusal, ExportRejected::PermissionDenied))?;
    let no_such = CallError::Rejected(ExportRejected::NoSuchContainer);
    let container = datanode
        .store
        .get(request.container)
        .filter(|container| !container.is_gone())
        .ok_or(no_such.clone())?;
    container.disk.check().map_err(CallError::unavailable)?;
    let row = container.row();
    if row.state == ContainerState::Open {
        return Err(no_such);
    }
    let export = Export::new(container, &row, request.kind, Arc::clone(&datanode.disk_reads));
    let bytes = stream::unfold(Some(export), |export| async move {
        let mut export = export?;
        match export.next().await {
            Ok(Some(bytes)) => Some((Ok(bytes), Some(export))),
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(bytes.boxed())
}

struct Export {
    container: Arc<Container>,
    kind: ExportKind,
    disk_reads: Arc<Semaphore>,
    head: Option<CopyRecord>,
    waiting: VecDeque<(u64, Arc<BlockRow>)>,
    /// Start of the next page of blocks.
    from: Option<u64>,
    reading: Option<Reading>,
    /// Buffered bytes to send next.
    first: Option<Bytes>,
    blocks: u64,
    is_over: bool,
}

impl Export {
    fn new(
        container: Arc<Container>,
        row: &ContainerRow,
        kind: ExportKind,
        disk_reads: Arc<Semaphore>,
    ) -> Self {
        let head = CopyRecord::Container {
            container: container.id,
            is_closed: row.state == ContainerState::Closed,
            commit_index: row.commit_index,
            pipeline: row.pipeline,
            lacks_blocks: row.lacks_blocks,
        };
        Self {
            container,
            kind,
            disk_reads,
            head: Some(head),
            waiting: VecDeque::new(),
            from: Some(0),
            reading: None,
            first: None,
            blocks: 0,
            is_over: false,
        }
    }

    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if let Some(head) = self.head.take() {
            return Ok(Some(head.to_bytes()));
        }
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        if let Some(reading) = &mut self.reading {
            // If the block has been deleted in the meantime, the copy fails here. The next copy
            // will not include the block.
            if let Some(bytes) = reading.next().await.map_err(io::Error::other)? {
                return Ok(Some(bytes));
            }
            self.reading = None;
        }
        loop {
            if let Some((local, row)) = self.waiting.pop_front() {
                if !row.is_committed() {
                    continue;
                }
                let is_whole = match (self.kind, row.state) {
                    (ExportKind::List, _) => true,
                    (ExportKind::Copy, BlockState::Stored) => self.begin(local, &row).await?,
                    (ExportKind::Copy, _) => false,
                };
                self.blocks += 1;
                let (length, index) = (row.length, row.index);
                let checksums = ChunkChecksums::from_le_bytes(&row.sums).unwrap_or_default();
                let record = match is_whole {
                    true => CopyRecord::Block { local, length, checksums, index },
                    false => CopyRecord::Incomplete { local, length, checksums, index },
                };
                return Ok(Some(record.to_bytes()));
            }
            let Some(from) = self.from.take() else { break };
            let (rows, next) =
                self.container.blocks(from, BLOCKS_AT_A_TIME).map_err(io::Error::other)?;
            self.waiting = rows.into();
            self.from = next;
        }
        if std::mem::replace(&mut self.is_over, true) {
            return Ok(None);
        }
        Ok(Some(CopyRecord::End { blocks: self.blocks }.to_bytes()))
    }

    /// Reads the first bytes of a block. Returns `false` if they are damaged. If later bytes are
    /// damaged, the copy fails and the block is marked as damaged, so the next copy lists it as
    /// incomplete.
    async fn begin(&mut self, local: u64, row: &Arc<BlockRow>) -> io::Result<bool> {
        let (container, end) = (Arc::clone(&self.container), row.length);
        let reading =
            Reading::new(container, local, Arc::clone(row), 0, end, Arc::clone(&self.disk_reads));
        let mut reading = reading.map_err(io::Error::other)?;
        match reading.next().await {
            Ok(first) => {
                (self.first, self.reading) = (first, Some(reading));
                Ok(true)
            }
            Err(ReadFault::Damaged(_)) => Ok(false),
            Err(fault) => Err(io::Error::other(fault)),
        }
    }
}
