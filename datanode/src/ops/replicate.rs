//! Creates or completes a replica of a container at the SCM's request.
//!
//! If the container does not exist on this datanode, it is copied from another datanode. An
//! existing replica may be missing blocks that its index does not list. In this case, it is first
//! compared with another replica. `background::fetch` then fetches the missing blocks.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use datanode_api::{
    ByteStream, CHUNK_BYTES, ChunkChecksums, CopyRecord, ExportContainer, ExportKind,
    MAX_INLINE_BLOCK, NotACopy,
};
use datanode_core::record::{ContainerState, MissingBody};
use datanode_core::rows::ContainerRow;
use futures_util::StreamExt;
use rpc::CallContext;
use scm_api::token::Target;
use tracing::{info, warn};
use types::{ContainerId, Replica, RequestId};

use crate::container::{Container, CopyFile, CopyOrigin};
use crate::disk::{Disk, DiskError};
use crate::shared::Inner;

/// Stall timeout after which the copy fails over to the next source.
const STALL: Duration = Duration::from_secs(30);
/// Extent size for large blocks. A multiple of the chunk size.
const EXTENT: usize = 4 << 20;
/// Blocks compared per page.
const PAGE: usize = 256;
/// Pause after a failed comparison. Without it, the comparison would be repeated on every
/// heartbeat.
const COMPARE_PAUSE: Duration = Duration::from_secs(5);
/// Minimum interval between comparisons with the same replicas. Each comparison lists every block
/// of the other replica.
const COMPARE_EVERY: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplicateError {
    #[error("no disk is in service")]
    NoDisk,
    #[error("no source has a usable copy; last error: {0}")]
    NoSource(String),
    #[error(transparent)]
    Disk(#[from] DiskError),
}

#[derive(Debug, thiserror::Error)]
enum CopyError {
    #[error("{0}")]
    Source(String),
    #[error("the reply is not a container copy")]
    NotACopy(#[from] NotACopy),
    #[error("block {0} does not match its checksums")]
    Damaged(u64),
    #[error("the reply contains a different container")]
    OtherContainer,
    #[error("{0}")]
    Disk(#[from] DiskError),
}

/// Returns whether the replica is new or has changed, and must therefore be reported to the SCM.
pub(crate) async fn run(
    datanode: &Arc<Inner>,
    container: ContainerId,
    sources: Vec<Replica>,
) -> Result<bool, ReplicateError> {
    if let Some(found) = datanode.store.get(container) {
        return complete(datanode, &found, sources).await;
    }
    let disk = datanode.store.choose_disk(|_| 0).ok_or(ReplicateError::NoDisk)?;
    let mut last = "no source replicas were given".to_owned();
    for source in sources.iter().filter(|source| source.endpoint != datanode.config.data_endpoint) {
        let copied = match export(datanode, source, container, ExportKind::Copy).await {
            Ok(stream) => receive(datanode, &disk, container, stream).await,
            Err(error) => Err(error),
        };
        match copied {
            Ok((file, origin)) => {
                let store = Arc::clone(&datanode.store);
                let adopt = move || store.adopt(container, || file.install(&origin));
                blocking(adopt).await?;
                info!(%container, source = %source.endpoint, "fetched container");
                metrics::counter!("datanode_containers_fetched").increment(1);
                return Ok(true);
            }
            Err(CopyError::Disk(error)) => return Err(error.into()),
            Err(error) => {
                warn!(
                    %container,
                    source = %source.endpoint,
                    %error,
                    "cannot copy container from this source"
                );
                last = format!("{}: {error}", source.endpoint);
            }
        }
    }
    Err(ReplicateError::NoSource(last))
}

async fn export(
    datanode: &Arc<Inner>,
    source: &Replica,
    container: ContainerId,
    kind: ExportKind,
) -> Result<ByteStream, CopyError> {
    let token = datanode.tokens.seal_read(Target::Container(container), 0, &datanode.config.name);
    let token = token.ok_or_else(|| CopyError::Source("no token keys yet".to_owned()))?;
    let cx = CallContext::local(RequestId::from_u128(datanode.entropy.u128()), STALL);
    let export =
        datanode.peers.export(source, cx, ExportContainer { container, kind, token }).await;
    export.map_err(|error| CopyError::Source(error.to_string()))
}

/// Reconciles an existing replica with its peers. Returns whether a comparison changed the
/// replica's state or its block count. Missing bytes are fetched in the background.
async fn complete(
    datanode: &Arc<Inner>,
    container: &Arc<Container>,
    sources: Vec<Replica>,
) -> Result<bool, ReplicateError> {
    let before = container.row();
    let may_lack_blocks = before.state != ContainerState::Open && before.keeps_tombstones();
    if may_lack_blocks && !container.was_compared(&sources, COMPARE_EVERY) {
        compare(datanode, container, &sources).await?;
        container.note_compared(sources.clone());
    }
    let after = container.row();
    if after.needs_bytes() && datanode.sources.set(container.id, sources) {
        datanode.services.wake(crate::FETCH_SERVICE);
    }
    let reported = |row: &ContainerRow| {
        (row.state, row.commit_index, row.blocks, row.missing, row.lacks_blocks)
    };
    Ok(reported(&after) != reported(&before))
}

/// Result of comparing a replica with one source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Compared {
    /// The replica now lists every committed block.
    Complete,
    /// The replica now lists every block that the source lists, but the source may itself be
    /// incomplete.
    Partial,
}

/// Compares the replica with each source in turn, and adds the committed blocks that it lacks.
/// Stops at the first source that is known to have all blocks. If there is no such source, the
/// replica may still have collected all blocks from several incomplete ones.
async fn compare(
    datanode: &Arc<Inner>,
    container: &Arc<Container>,
    sources: &[Replica],
) -> Result<(), ReplicateError> {
    let mut failure = sources.is_empty().then(|| "no source replicas were given".to_owned());
    for source in sources {
        match compare_with(datanode, container, source).await {
            Ok(Compared::Complete) => {
                info!(container = %container.id, source = %source.endpoint, "compared replica");
                return Ok(());
            }
            Ok(Compared::Partial) => {}
            Err(CopyError::Disk(error)) => return Err(error.into()),
            Err(error) => failure = Some(format!("{}: {error}", source.endpoint)),
        }
    }
    let row = container.row();
    if row.expected_blocks.is_some_and(|expected| row.blocks >= expected) {
        info!(
            container = %container.id,
            "replica is complete after merging the block lists of several incomplete replicas"
        );
        set_compared(datanode, container, row.state, row.commit_index).await?;
        return Ok(());
    }
    let Some(failure) = failure else { return Ok(()) };
    tokio::time::sleep(COMPARE_PAUSE).await;
    Err(ReplicateError::NoSource(failure))
}

async fn set_compared(
    datanode: &Arc<Inner>,
    container: &Arc<Container>,
    state: ContainerState,
    commit_index: u64,
) -> Result<(), DiskError> {
    let (store, own) = (Arc::clone(&datanode.store), Arc::clone(container));
    blocking(move || {
        own.lock_rows().set_compared(state, commit_index)?;
        store.flush(&own.disk, None).map(|_| ())
    })
    .await
}

async fn compare_with(
    datanode: &Arc<Inner>,
    container: &Arc<Container>,
    source: &Replica,
) -> Result<Compared, CopyError> {
    let stream = export(datanode, source, container.id, ExportKind::List).await?;
    let mut records = Source { stream, buffer: BytesMut::new() };
    let CopyRecord::Container { is_closed, commit_index, lacks_blocks, .. } =
        records.record().await?
    else {
        return Err(NotACopy.into());
    };
    let mut page = Vec::new();
    let mut blocks = 0;
    let sent = loop {
        match records.record().await? {
            CopyRecord::Block { local, length, checksums, index } => {
                page.push(MissingBody { local, length, sums: checksums.to_le_bytes(), index });
                blocks += 1;
            }
            CopyRecord::End { blocks } => break blocks,
            CopyRecord::Container { .. } | CopyRecord::Incomplete { .. } => {
                return Err(NotACopy.into());
            }
        }
        if page.len() == PAGE {
            let (container, page) = (Arc::clone(container), std::mem::take(&mut page));
            blocking(move || container.learn(page)).await?;
        }
    };
    if sent != blocks {
        return Err(NotACopy.into());
    }
    let own = Arc::clone(container);
    blocking(move || own.learn(page)).await?;
    if lacks_blocks || !is_closed && commit_index < container.row().commit_index {
        return Ok(Compared::Partial);
    }
    let state = if is_closed { ContainerState::Closed } else { ContainerState::QuasiClosed };
    set_compared(datanode, container, state, commit_index).await?;
    Ok(Compared::Complete)
}

/// Writes a copy to a temporary file, and verifies every chunk.
async fn receive(
    datanode: &Arc<Inner>,
    disk: &Arc<Disk>,
    container: ContainerId,
    stream: ByteStream,
) -> Result<(CopyFile, CopyOrigin), CopyError> {
    let mut source = Source { stream, buffer: BytesMut::new() };
    let CopyRecord::Container { container: id, is_closed, commit_index, pipeline, lacks_blocks } =
        source.record().await?
    else {
        return Err(NotACopy.into());
    };
    if id != container {
        return Err(CopyError::OtherContainer);
    }
    let Some((cluster, _)) = disk.owner() else {
        return Err(DiskError::Failed("the disk is not registered yet".to_owned()).into());
    };
    let mut salt = [0; 16];
    datanode.entropy.fill(&mut salt);
    let made = Arc::clone(disk);
    let mut file =
        blocking(move || CopyFile::create(&made, cluster, container, pipeline, salt)).await?;
    let mut blocks = 0;
    loop {
        match source.record().await? {
            CopyRecord::Block { local, length, checksums, index } => {
                file = receive_block(&mut source, file, local, length, &checksums, index).await?;
                blocks += 1;
            }
            CopyRecord::Incomplete { local, length, checksums, index } => {
                let block = MissingBody { local, length, sums: checksums.to_le_bytes(), index };
                file = blocking(move || file.missing(block).map(|()| file)).await?;
                blocks += 1;
            }
            CopyRecord::End { blocks: sent } if sent == blocks => break,
            CopyRecord::End { .. } | CopyRecord::Container { .. } => return Err(NotACopy.into()),
        }
    }
    let state = if is_closed { ContainerState::Closed } else { ContainerState::QuasiClosed };
    Ok((file, CopyOrigin { state, commit_index, lacks_blocks }))
}

async fn receive_block(
    source: &mut Source,
    mut file: CopyFile,
    local: u64,
    length: u64,
    checksums: &ChunkChecksums,
    index: u64,
) -> Result<CopyFile, CopyError> {
    if !checksums.fit(length) {
        return Err(CopyError::Damaged(local));
    }
    let mut extents = Vec::new();
    let mut offset = 0;
    let is_inline = length <= MAX_INLINE_BLOCK as u64;
    loop {
        let content = source.bytes((length - offset).min(EXTENT as u64) as usize).await?;
        let first = (offset as usize) / CHUNK_BYTES;
        let sums = ChunkChecksums::compute(&content);
        if checksums.0.get(first..first + sums.0.len()) != Some(sums.0.as_slice()) {
            return Err(CopyError::Damaged(local));
        }
        let taken = content.len() as u64;
        let sums = sums.to_le_bytes();
        let mut written = std::mem::take(&mut extents);
        (file, extents) = blocking(move || {
            if is_inline {
                file.inline(local, index, sums, &content)?;
                return Ok((file, written));
            }
            written.push(file.extent(local, offset, sums, &content)?);
            if offset + taken == length {
                file.streamed(local, index, length, std::mem::take(&mut written))?;
            }
            Ok((file, written))
        })
        .await?;
        offset += taken;
        if offset == length {
            return Ok(file);
        }
    }
}

struct Source {
    stream: ByteStream,
    buffer: BytesMut,
}

impl Source {
    async fn more(&mut self) -> Result<(), CopyError> {
        match tokio::time::timeout(STALL, self.stream.next()).await {
            Ok(Some(Ok(bytes))) => {
                self.buffer.extend_from_slice(&bytes);
                Ok(())
            }
            Ok(Some(Err(error))) => Err(CopyError::Source(error.to_string())),
            Ok(None) => Err(CopyError::Source("the stream ended early".to_owned())),
            Err(_) => Err(CopyError::Source("the source stopped sending".to_owned())),
        }
    }

    async fn record(&mut self) -> Result<CopyRecord, CopyError> {
        loop {
            if let Some(record) = CopyRecord::take(&mut self.buffer)? {
                return Ok(record);
            }
            self.more().await?;
        }
    }

    async fn bytes(&mut self, length: usize) -> Result<Bytes, CopyError> {
        while self.buffer.len() < length {
            self.more().await?;
        }
        Ok(self.buffer.split_to(length).freeze())
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DiskError> + Send + 'static,
) -> Result<T, DiskError> {
    tokio::task::spawn_blocking(work)
        .await
        .unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())))
}
