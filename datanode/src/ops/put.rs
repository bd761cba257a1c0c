//! Commits a block in its pipeline's log.
//!
//! The client drops slow replicas from a write, possibly including the leader. If the leader lacks
//! the streamed data, it commits the block only after a majority of the replicas confirm having it.
//! The leader then fetches the data like any other replica.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use datanode_api::{
    BlockPut, ChunkChecksums, MAX_INLINE_BLOCK, PutBlock, PutContent, PutRejected, ReadChecksums,
};
use datanode_core::command::{self, CommandAnswer, PipelineCommand};
use datanode_core::record::ContainerState;
use datanode_core::rows::{BlockRow, BlockState};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rpc::{CallContext, CallError, NotApplied};
use scm_api::token::{Access, Target};

use super::{not_done, not_served, refused};
use crate::pipeline::Pipeline;
use crate::shared::Inner;

/// Timeout for asking another member whether it has a block.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval for polling peers until they have applied a commit.
const PEER_PAUSE: Duration = Duration::from_millis(10);

/// State of a block on this datanode before its commit is proposed.
enum BlockPresence {
    Committed,
    /// The data is on the disk or in the request.
    Data,
    NoData,
}

pub(crate) async fn run(
    datanode: &Arc<Inner>,
    cx: CallContext,
    request: PutBlock,
) -> Result<BlockPut, CallError<PutRejected>> {
    let gate = datanode.tokens.check(
        &request.token,
        Target::Block(request.block),
        Access::Write,
        request.length,
    );
    gate.map_err(|refusal| refused(refusal, PutRejected::PermissionDenied))?;
    check_content(&request).map_err(CallError::Rejected)?;
    let pipeline = datanode.pipelines.serving(request.pipeline);
    let pipeline = pipeline
        .map_err(|why| not_served(datanode, why, PutRejected::Closed, PutRejected::DiskFull))?;
    if !pipeline.group.is_leader()
        && let Some(leader) =
            pipeline.leader_endpoint().filter(|leader| *leader != datanode.config.data_endpoint)
    {
        return Err(CallError::not_leader(Some(leader)));
    }
    let sums = request.checksums.to_le_bytes();
    match find(datanode, &pipeline, &request, &sums)? {
        BlockPresence::Committed => return acknowledge(datanode, &pipeline, &cx, &request).await,
        BlockPresence::Data => {}
        BlockPresence::NoData => {
            let members = pipeline.peers().len() + 1;
            let (token, majority) = (&request.token, members / 2 + 1);
            if !peers_have(datanode, &pipeline, &cx, &request, token, majority).await {
                return Err(CallError::Rejected(PutRejected::NotWritten));
            }
        }
    }
    let command = encode(&request, &sums);
    let proposed = pipeline.group.propose(None, command, cx.deadline).await;
    let proposed = proposed.map_err(|error| match CallError::from(error) {
        // Raft reports the leader's Raft endpoint, but the client needs its data endpoint.
        CallError::NotApplied(NotApplied::NotLeader(_)) => {
            CallError::not_leader(pipeline.leader_endpoint())
        }
        other => other,
    })?;
    let answer = tables::decode::<CommandAnswer>(&proposed.answer, "a pipeline's answer");
    match answer.map_err(|fault| CallError::Unknown(fault.0))? {
        CommandAnswer::Done => {
            metrics::counter!("datanode_blocks_put").increment(1);
            acknowledge(datanode, &pipeline, &cx, &request).await
        }
        CommandAnswer::Closed | CommandAnswer::Deleted => {
            Err(CallError::Rejected(PutRejected::Closed))
        }
        CommandAnswer::Exists => Err(CallError::Rejected(PutRejected::Exists)),
        CommandAnswer::DiskFull => Err(CallError::Rejected(PutRejected::DiskFull)),
        CommandAnswer::DiskFailed => Err(CallError::Unknown("the leader's disk failed".to_owned())),
    }
}

/// Returns whether at least `needed` other members have the block's data. With a read token, a
/// member counts only if it has also applied the commit.
async fn peers_have(
    datanode: &Inner,
    pipeline: &Pipeline,
    cx: &CallContext,
    request: &PutBlock,
    token: &Bytes,
    needed: usize,
) -> bool {
    let deadline = cx.deadline.min(Instant::now() + PEER_TIMEOUT);
    let peers = pipeline.peers();
    let mut calls = FuturesUnordered::new();
    for peer in &peers {
        let read = ReadChecksums { block: request.block, token: token.clone() };
        calls.push(datanode.peers.checksums(peer, CallContext { deadline, ..cx.clone() }, read));
    }
    let mut confirmed = 0;
    while confirmed < needed
        && let Some(reply) = calls.next().await
    {
        confirmed += usize::from(reply.is_ok_and(|found| {
            found.length == request.length && found.checksums == request.checksums
        }));
    }
    confirmed >= needed
}

/// Acknowledges a committed block as soon as it can be read. If this datanode lacks the data,
/// another member must apply the commit first.
async fn acknowledge(
    datanode: &Inner,
    pipeline: &Pipeline,
    cx: &CallContext,
    request: &PutBlock,
) -> Result<BlockPut, CallError<PutRejected>> {
    let is_missing = || {
        let container = datanode.store.get(request.block.container);
        let row = container.and_then(|container| container.lookup(request.block.local).ok()?);
        row.is_some_and(|row| row.state == BlockState::Missing)
    };
    while request.content == PutContent::Streamed && is_missing() {
        let token =
            datanode.tokens.seal_read(Target::Block(request.block), 0, &datanode.config.name);
        if let Some(token) = token
            && peers_have(datanode, pipeline, cx, request, &token, 1).await
        {
            break;
        }
        if cx.is_over() {
            return Err(CallError::Unknown(
                "the block is not readable on any replica yet".to_owned(),
            ));
        }
        tokio::time::sleep(PEER_PAUSE).await;
    }
    Ok(BlockPut { length: request.length })
}

/// Checks that the request's content, length and checksums are consistent.
fn check_content(request: &PutBlock) -> Result<(), PutRejected> {
    if !request.checksums.fit(request.length) {
        return Err(PutRejected::ChecksumMismatch);
    }
    let PutContent::Inline(content) = &request.content else { return Ok(()) };
    if content.len() > MAX_INLINE_BLOCK {
        return Err(PutRejected::TooLong);
    }
    if content.len() as u64 != request.length
        || ChunkChecksums::compute(content) != request.checksums
    {
        return Err(PutRejected::ChecksumMismatch);
    }
    Ok(())
}

/// Returns the state of the block. If applying the request would fail, rejects it now, to avoid a
/// useless log entry.
fn find(
    datanode: &Inner,
    pipeline: &Pipeline,
    request: &PutBlock,
    sums: &[u8],
) -> Result<BlockPresence, CallError<PutRejected>> {
    let rejected = |rejection| Err(CallError::Rejected(rejection));
    let space = match &request.content {
        PutContent::Inline(content) => content.len() as u64,
        PutContent::Streamed => 0,
    };
    pipeline.disk.check_space(space).map_err(|error| not_done(error, PutRejected::DiskFull))?;
    let container = datanode.store.get(request.block.container);
    let row = match &container {
        Some(container) if container.pipeline() != pipeline.id || container.is_gone() => {
            return rejected(PutRejected::Closed);
        }
        Some(container) => {
            container.row_to_read(request.block.local).map_err(CallError::unavailable)?
        }
        None => None,
    };
    let has_content = |row: &BlockRow| row.has_content(request.length, sums);
    match row.as_deref() {
        Some(row) if row.state == BlockState::Tombstone => return rejected(PutRejected::Closed),
        Some(row) if row.is_committed() && has_content(row) => return Ok(BlockPresence::Committed),
        Some(row) if row.is_committed() => return rejected(PutRejected::Exists),
        _ => {}
    }
    if container.is_some_and(|container| container.row().state != ContainerState::Open) {
        return rejected(PutRejected::Closed);
    }
    match (&request.content, row.as_deref()) {
        (PutContent::Streamed, Some(row)) if has_content(row) => Ok(BlockPresence::Data),
        (PutContent::Streamed, _) => Ok(BlockPresence::NoData),
        (PutContent::Inline(_), _) => Ok(BlockPresence::Data),
    }
}

fn encode(request: &PutBlock, sums: &[u8]) -> Vec<u8> {
    let content = match &request.content {
        PutContent::Inline(content) => Some(&**content),
        PutContent::Streamed => None,
    };
    tables::encode(&PipelineCommand::PutBlock(command::PutBlock {
        container: request.block.container,
        local: request.block.local,
        length: request.length,
        sums: sums.into(),
        content: content.map(Into::into),
    }))
}
