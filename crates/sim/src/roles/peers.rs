//! The production client for datanodes, with a record of the blocks that it commits.

use std::sync::Arc;

use async_trait::async_trait;
use datanode_api::{
    BlockAccess, BlockChecksums, BlockData, BlockPut, BlockWritten, ByteStream, ContainerAccess,
    ExportContainer, ExportRejected, HttpBlocks, PutBlock, PutRejected, ReadBlock, ReadChecksums,
    ReadRejected, WriteBlock, WriteRejected,
};
use rpc::{CallContext, CallError};
use types::Replica;

use super::flaws;
use super::node::Deployment;

pub(super) struct Peers {
    pub(super) blocks: HttpBlocks,
    pub(super) deployment: Arc<Deployment>,
}

#[async_trait]
impl BlockAccess for Peers {
    async fn write(
        &self,
        at: &Replica,
        cx: CallContext,
        request: WriteBlock,
        data: ByteStream,
    ) -> Result<BlockWritten, CallError<WriteRejected>> {
        self.blocks.write(at, cx, request, data).await
    }

    async fn put(
        &self,
        at: &Replica,
        cx: CallContext,
        request: PutBlock,
    ) -> Result<BlockPut, CallError<PutRejected>> {
        let PutBlock { block, length, pipeline, .. } = request;
        self.deployment.written.lock().insert(block, length);
        let outcome = self.blocks.put(at, cx, request).await;
        tracing::debug!(%block, length, %pipeline, at = %at.endpoint, ?outcome, "put");
        outcome
    }

    async fn read(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadBlock,
    ) -> Result<BlockData, CallError<ReadRejected>> {
        self.blocks.read(at, cx, request).await
    }

    async fn checksums(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadChecksums,
    ) -> Result<BlockChecksums, CallError<ReadRejected>> {
        self.blocks.checksums(at, cx, request).await
    }
}

#[async_trait]
impl ContainerAccess for Peers {
    async fn export(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ExportContainer,
    ) -> Result<ByteStream, CallError<ExportRejected>> {
        let kind = request.kind;
        let copy = self.blocks.export(at, cx, request).await?;
        flaws::stale_copy(copy, kind).await.map_err(CallError::unavailable)
    }
}
