//! Files open for writing.
//!
//! A client writes *visible blocks*: it requests one, sends chunks for it, and commits them
//! periodically (PutBlock). After an error, it requests another visible block and sends the
//! uncommitted chunks again. At the end, it commits the file with the length of each visible block.
//!
//! The gateway writes the bytes to ordinary Trioxide blocks. Each PutBlock closes the current
//! stored block, so all committed bytes are durable on the datanodes, and a block failure can lose
//! only uncommitted bytes. An encrypted file is one continuous stream that cannot be resumed, so a
//! block failure aborts the whole write.

use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use gateway_core::S3ErrorCode;
use om_api::{
    AbandonKey, AccessKeyId, BlockSelection, CommitKey as OmCommit, CommittedBlock,
    ObjectAttributes, OpenKey, OpenedKey, WriteCondition, WriteSession,
};
use ozone_core::messages::common::KeyValue;
use ozone_core::messages::files::{
    AllocateBlock, BlockAllocated, CommitKey, CreateFile, FileCreated, KeyArgs, KeyCreated,
    KeyInfo, KeyLocation, KeyLocations,
};
use ozone_core::messages::namespace::Empty;
use ozone_core::messages::om::Status;
use ozone_core::names::FilePath;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use rpc::CallError;
use runtime::Shutdown;
use tokio::sync::Notify;
use tracing::debug;
use types::{BucketPath, ETag, Md5, ObjectId, ObjectKey};

use super::FrontEnd;
use super::call::{Bucket, Command};
use super::data::WRITE_BLOCK;
use super::files::{PathTarget, plain_info};
use super::identity::Caller;
use super::keys::parse_key;
use super::refusal::{Refusal, commit_refused, open_refused};
use crate::context::{CallIds, OpContext, Shared};
use crate::data::BlockSink;
use crate::ops::Sealing;

/// Idle timeout of an open encrypted file. It is shorter than for other files, because an encrypted
/// file cannot release its memory while idle.
const IDLE_ENCRYPTED: Duration = Duration::from_secs(3600);
/// Idle time after which a file's buffered data is flushed to the datanodes to free memory.
const IDLE_SEGMENT: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// Maximum number of idle files that are flushed or abandoned concurrently. It is large enough that
/// files on a slow datanode rarely hold up the rest.
const MAX_CLOSING: usize = 32;
/// Maximum number of open files on one gateway. Each takes a few hundred bytes.
const MAX_OPEN: usize = 100_000;
/// Number of committed files to remember. If the response to a commit is lost, the client commits
/// again and must get the same response.
const MAX_COMMITTED: usize = 10_000;
/// Maximum time that an out-of-order chunk waits for the chunks that precede it.
const ORDER_TIMEOUT: Duration = Duration::from_secs(20);

/// Files open for writing on this gateway, keyed by their client-visible session ID.
pub(super) struct OpenFiles {
    open: Mutex<HashMap<u64, Arc<OpenFile>>>,
    /// Recently committed files, each with the access key that wrote it.
    committed: Cache<u64, AccessKeyId>,
}

impl Default for OpenFiles {
    fn default() -> Self {
        Self { open: Mutex::default(), committed: Cache::new(MAX_COMMITTED) }
    }
}

pub(super) struct OpenFile {
    /// Only this access key may write to the file.
    pub(super) writer: AccessKeyId,
    /// Id of the process that opened the file.
    client: Bytes,
    bucket: BucketPath,
    key: ObjectKey,
    condition: WriteCondition,
    /// Parent directory, which must still exist at commit time.
    parent: Option<ObjectId>,
    used: Mutex<Instant>,
    /// Time after which the file is abandoned if it receives no requests.
    max_idle: Duration,
    state: tokio::sync::Mutex<FileState>,
    /// Notified when bytes have been written, so that the next chunk can follow.
    advanced: Notify,
}

struct FileState {
    opened: OpenedKey,
    sealing: Option<Sealing>,
    /// The client-visible blocks, each with its committed length and the stored blocks that contain
    /// its bytes.
    blocks: Vec<VisibleBlock>,
    /// Uncommitted data in the last client-visible block.
    segment: Option<Segment>,
    /// Whether bytes of an encrypted file were lost. Such a file can never be committed.
    is_lost: bool,
    /// Error message recorded when a write would have exceeded a quota.
    quota_exceeded: Option<String>,
}

#[derive(Debug, Clone, Default)]
struct VisibleBlock {
    stored: Vec<CommittedBlock>,
    committed: u64,
}

struct Segment {
    sink: BlockSink,
    /// Offset in the client-visible block just past the last byte written.
    end: u64,
}

/// Reason why a WriteChunk or PutBlock request failed. After [`Self::Failed`], the client requests
/// another block.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum WriteError {
    #[error("the file is not open on this gateway")]
    NotOpen,
    #[error("the chunk is out of sequence")]
    Order,
    #[error("cannot write the data: {0}")]
    Failed(String),
    #[error("encrypted file data was lost; write the file again")]
    Lost,
}

impl OpenFiles {
    pub(super) fn has_writer(&self, caller: &Caller) -> bool {
        let files = self.open.lock();
        files.values().any(|file| file.client == caller.client && file.writer == caller.access_key)
    }

    pub(super) fn get(&self, session: u64) -> Option<Arc<OpenFile>> {
        let file = self.open.lock().get(&session).cloned()?;
        *file.used.lock() = Instant::now();
        Some(file)
    }

    fn insert(&self, session: u64, file: OpenFile) -> Result<(), Refusal> {
        let mut files = self.open.lock();
        if files.len() >= MAX_OPEN {
            return Err(Refusal::new(Status::ScmInSafeMode, "too many files are open"));
        }
        files.insert(session, Arc::new(file));
        Ok(())
    }

    fn remove(&self, session: u64) -> Option<Arc<OpenFile>> {
        self.open.lock().remove(&session)
    }

    /// Returns the files that have been idle for `IDLE_SEGMENT`.
    fn idle(&self) -> Vec<(u64, Arc<OpenFile>)> {
        let files = self.open.lock();
        files
            .iter()
            .filter(|(_, file)| file.idle_time() >= IDLE_SEGMENT)
            .map(|(session, file)| (*session, Arc::clone(file)))
            .collect()
    }

    /// Removes a file if it has been idle for `max_idle`. Returns whether it was removed.
    fn remove_idle(&self, session: u64) -> bool {
        let mut files = self.open.lock();
        let is_idle = files.get(&session).is_some_and(|file| file.idle_time() >= file.max_idle);
        is_idle && files.remove(&session).is_some()
    }
}

/// Abandons files whose clients have disappeared, so that their blocks are freed. For other idle
/// files, only flushes their buffers.
pub(super) async fn close_idle(front: &FrontEnd, shutdown: &Shutdown) {
    let sweeps = stream::repeat(()).then(move |()| async move {
        tokio::time::sleep(LOOK_EVERY).await;
        front.files.idle()
    });
    let close = move |(session, file): (u64, Arc<OpenFile>)| async move {
        if front.files.remove_idle(session) {
            let session = file.state.lock().await.opened.session.clone();
            abandon(&front.shared, session).await;
        } else {
            file.release_memory().await;
        }
    };
    close_all(sweeps.take_until(shutdown.started()), close).await;
}

/// Closes the idle files found by each sweep, at most [`MAX_CLOSING`] at a time. A few slow files
/// delay neither the other files nor the next sweep.
async fn close_all<F, C: Future<Output = ()>>(
    sweeps: impl Stream<Item = Vec<F>>,
    close: impl Fn(F) -> C,
) {
    sweeps.flat_map(stream::iter).for_each_concurrent(MAX_CLOSING, close).await;
}

async fn abandon(shared: &Shared, session: WriteSession) {
    let ids = CallIds::new(shared.entropy.u128());
    let cx = rpc::CallContext::local(ids.next(), shared.config.om_timeout);
    // If this fails, the session expires, which frees the blocks too.
    let _ = shared.om.abandon_key(cx, AbandonKey { session }).await;
}

impl OpenFile {
    fn idle_time(&self) -> Duration {
        self.used.lock().elapsed()
    }

    /// Closes the current block, unless a request is using the file. The stream of an encrypted
    /// file cannot be resumed, so such a file keeps its memory.
    async fn release_memory(&self) {
        let Ok(mut state) = self.state.try_lock() else { return };
        if state.sealing.is_none()
            && let Err(error) = state.flush().await
        {
            // The client sees the failure on its next request and resends the data.
            debug!(%error, "cannot flush an idle file");
        }
    }

    /// Writes a chunk of a client-visible block. Chunks may arrive in any order, and more than
    /// once.
    pub(super) async fn write(
        &self,
        cx: &OpContext,
        block: usize,
        offset: u64,
        data: Bytes,
    ) -> Result<(), WriteError> {
        let deadline = tokio::time::Instant::now() + ORDER_TIMEOUT;
        loop {
            let advanced = self.advanced.notified();
            tokio::pin!(advanced);
            advanced.as_mut().enable();
            let mut state = self.state.lock().await;
            let end = state.end(block)?;
            let chunk_end = offset.checked_add(data.len() as u64).ok_or(WriteError::Order)?;
            if chunk_end <= end {
                // Duplicate chunk.
                return Ok(());
            }
            if block + 1 < state.blocks.len() {
                // The client has abandoned this block. Chunks that arrive late must not end up in
                // the next block.
                return Err(WriteError::Order);
            }
            if offset == end {
                let written = state.append(cx, self, data).await;
                drop(state);
                self.advanced.notify_waiters();
                return written;
            }
            drop(state);
            if offset < end || tokio::time::timeout_at(deadline, advanced).await.is_err() {
                return Err(WriteError::Order);
            }
        }
    }

    /// Makes the first `length` bytes of a client-visible block durable.
    pub(super) async fn put_block(&self, block: usize, length: u64) -> Result<(), WriteError> {
        let mut state = self.state.lock().await;
        if state.blocks.get(block).is_some_and(|block| block.committed >= length) {
            return Ok(());
        }
        if state.end(block)? < length {
            return Err(WriteError::Order);
        }
        if state.sealing.is_none() {
            state.flush().await?;
        }
        Ok(())
    }
}

impl FileState {
    /// Returns a client-visible block's end offset. Only the last block can still grow.
    fn end(&self, block: usize) -> Result<u64, WriteError> {
        if self.is_lost {
            return Err(WriteError::Lost);
        }
        let last = self.blocks.len().checked_sub(1).ok_or(WriteError::NotOpen)?;
        let committed = self.blocks.get(block).ok_or(WriteError::NotOpen)?.committed;
        match &self.segment {
            Some(segment) if block == last => Ok(segment.end),
            _ => Ok(committed),
        }
    }

    async fn append(
        &mut self,
        cx: &OpContext,
        file: &OpenFile,
        data: Bytes,
    ) -> Result<(), WriteError> {
        let failed = |error: &gateway_core::S3Error| WriteError::Failed(error.message().to_owned());
        let mut segment = match self.segment.take() {
            Some(segment) => segment,
            None => {
                // The OM checked the write permission when it opened the key.
                let reservation = cx.reserve_for_upload(None, ready(Ok(()))).await;
                let reservation = reservation.map_err(|error| failed(&error))?;
                let mut sink = BlockSink::new(cx, self.opened.clone(), reservation);
                sink.keep_session();
                let written = self.blocks.iter().map(|block| block.committed).sum();
                sink.check_quotas(file.key.clone(), written);
                self.opened.blocks.clear();
                if let Some(sealing) = &self.sealing {
                    sink.seal_with(sealing.sealer().map_err(|error| failed(&error))?);
                }
                Segment { sink, end: self.blocks.last().map_or(0, |block| block.committed) }
            }
        };
        let length = data.len() as u64;
        // If the client disconnects, this future is dropped here, and the uncommitted bytes are
        // lost.
        self.is_lost = self.sealing.is_some();
        match segment.sink.write(data).await {
            Ok(()) => {
                self.is_lost = false;
                segment.end += length;
                self.segment = Some(segment);
                Ok(())
            }
            Err(error) => {
                if error.code() == S3ErrorCode::QuotaExceeded {
                    self.quota_exceeded = Some(error.message().to_owned());
                }
                Err(failed(&error))
            }
        }
    }

    /// Closes the current stored block, which makes its bytes durable on the datanodes.
    async fn flush(&mut self) -> Result<(), WriteError> {
        let Some(mut segment) = self.segment.take() else { return Ok(()) };
        self.is_lost = self.sealing.is_some();
        match segment.sink.finish().await {
            Ok(stored) => {
                self.is_lost = false;
                if let Some(block) = self.blocks.last_mut() {
                    block.stored.extend(stored);
                    block.committed = segment.end;
                }
                Ok(())
            }
            Err(error) => Err(WriteError::Failed(error.message().to_owned())),
        }
    }

    /// Starts a new client-visible block. The uncommitted bytes of the previous block are
    /// discarded, and the client sends them again. An encrypted file keeps these bytes instead, and
    /// the client continues after them. Stored blocks that are no longer needed are freed when the
    /// file is committed or abandoned.
    fn add_block(&mut self) -> usize {
        if self.sealing.is_none() {
            self.segment = None;
        } else if let Some(segment) = &mut self.segment {
            if let Some(block) = self.blocks.last_mut() {
                block.committed = segment.end;
            }
            segment.end = 0;
        }
        self.blocks.push(VisibleBlock::default());
        self.blocks.len() - 1
    }

    /// Maps the lengths of a file's client-visible blocks to its stored blocks. Returns `None` if
    /// the lengths do not match the committed bytes.
    fn cut(&self, lengths: &[(usize, u64)]) -> Option<Vec<CommittedBlock>> {
        if self.sealing.is_some() {
            // An encrypted file cannot be truncated.
            let is_used = |(_, length): &(usize, u64)| *length > 0;
            let written = self.blocks.iter().map(|block| block.committed).enumerate();
            let is_whole = written.filter(is_used).eq(lengths.iter().copied().filter(is_used));
            return is_whole
                .then(|| self.blocks.iter().flat_map(|block| &block.stored).copied().collect());
        }
        let mut stored = Vec::new();
        for (block, length) in lengths {
            let block = self.blocks.get(*block).filter(|block| *length <= block.committed)?;
            let mut left = *length;
            for piece in &block.stored {
                let length = piece.length.min(left);
                left -= length;
                if length > 0 {
                    stored.push(CommittedBlock { length, ..*piece });
                }
            }
            if left > 0 {
                return None;
            }
        }
        Some(stored)
    }
}

impl Command<'_> {
    pub(super) async fn create_file(&self, request: CreateFile) -> Result<FileCreated, Refusal> {
        let CreateFile { args, recursive, overwrite } = request;
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        let not_a_file = |path: &FilePath, what| {
            Refusal::new(Status::NotAFile, format!("{} is a {what}", path.as_str()))
        };
        match self.find(&bucket, &path, BlockSelection::None).await? {
            Some(PathTarget::File(_)) if !overwrite => {
                let text = format!("the file {} already exists", path.as_str());
                return Err(Refusal::new(Status::FileAlreadyExists, text));
            }
            Some(PathTarget::Root | PathTarget::Directory(_)) => {
                return Err(not_a_file(&path, "directory"));
            }
            Some(PathTarget::File(_)) | None => {}
        }
        if !bucket.has_directories() {
            self.check_parents(&bucket, &path, |parent| not_a_file(parent, "file")).await?;
        }
        if let (false, Some(parent)) = (recursive, path.parent()) {
            match self.find(&bucket, &parent, BlockSelection::None).await? {
                Some(PathTarget::File(_)) => return Err(not_a_file(&parent, "file")),
                Some(_) => {}
                None => {
                    let text = format!("directory {} does not exist", parent.as_str());
                    return Err(Refusal::new(Status::DirectoryNotFound, text));
                }
            }
        }
        let key = path.file_key().ok_or_else(|| not_a_file(&path, "bucket"))?;
        let condition = if overwrite { WriteCondition::Always } else { WriteCondition::IfAbsent };
        let (info, session) = self.open(&bucket, key, condition, &args).await?;
        Ok(FileCreated { info: Some(info), session: Some(session), version: Some(0) })
    }

    /// Opens a key for `ozone sh key put`, which overwrites any existing key.
    pub(super) async fn create_key(&self, args: KeyArgs) -> Result<KeyCreated, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let key = if bucket.has_directories() {
            parse_key(FilePath::parse(&args.key)?.as_str())?
        } else {
            parse_key(&args.key)?
        };
        let (info, session) = self.open(&bucket, key, WriteCondition::Always, &args).await?;
        Ok(KeyCreated { info: Some(info), session: Some(session), version: Some(0) })
    }

    async fn open(
        &self,
        bucket: &Bucket,
        key: ObjectKey,
        condition: WriteCondition,
        args: &KeyArgs,
    ) -> Result<(KeyInfo, u64), Refusal> {
        if args.erasure_coding.is_some() {
            return Err(Refusal::not_supported("erasure coding"));
        }
        let open = OpenKey {
            by: self.cx.by(),
            bucket: bucket.path.clone(),
            key: key.clone(),
            // Clients send 0 for a file whose size they do not know yet.
            size: args.size.filter(|size| *size > 0),
            condition: condition.clone(),
            locks: false,
            encryption: None,
            storage_class: None,
            appends_to: None,
            may_inline: false,
        };
        let mut opened = self.cx.om().open_key(self.cx.call(), open).await.map_err(open_refused)?;
        let parent = self.prepare_parent(bucket, &key).await;
        if parent.is_err() {
            abandon(&self.cx.shared, opened.session.clone()).await;
        }
        let parent = parent?;
        let sealing = Sealing::new(opened.encryption.take(), None)?;
        let session = opened.session.object.0;
        // The OM drops the session after this time, even if the file is in use.
        let lifetime = self.front.config.session_lifetime;
        let max_idle = if sealing.is_some() { lifetime.min(IDLE_ENCRYPTED) } else { lifetime };
        let state = FileState {
            opened,
            sealing,
            blocks: vec![VisibleBlock::default()],
            segment: None,
            is_lost: false,
            quota_exceeded: None,
        };
        let file = OpenFile {
            writer: self.caller.access_key.clone(),
            client: self.caller.client.clone(),
            bucket: bucket.path.clone(),
            key: key.clone(),
            condition,
            parent,
            used: Mutex::new(Instant::now()),
            max_idle,
            state: tokio::sync::Mutex::new(state),
            advanced: Notify::new(),
        };
        self.front.files.insert(session, file)?;
        let locations = vec![self.write_location(session, 0)];
        let info = KeyInfo {
            locations: vec![KeyLocations { version: Some(0), locations }],
            latest_version: Some(0),
            is_file: Some(true),
            ..plain_info(bucket, key.as_str(), self.cx.shared.clock.now())
        };
        Ok((info, session))
    }

    pub(super) async fn allocate(
        &self,
        request: &AllocateBlock,
    ) -> Result<BlockAllocated, Refusal> {
        let file = self.open_file(request.session)?;
        let mut state = file.state.lock().await;
        if let Some(text) = &state.quota_exceeded {
            return Err(Refusal::new(Status::QuotaExceeded, text.clone()));
        }
        let block = state.add_block();
        drop(state);
        file.advanced.notify_waiters();
        Ok(BlockAllocated { location: Some(self.write_location(request.session, block)) })
    }

    fn open_file(&self, session: u64) -> Result<Arc<OpenFile>, Refusal> {
        self.front
            .files
            .get(session)
            .filter(|file| file.writer == self.caller.access_key)
            .ok_or_else(|| {
                let text = "the file is not open on this gateway; write it again";
                Refusal::new(Status::KeyNotFound, text)
            })
    }

    /// Makes the file visible. Its content is exactly the blocks and lengths that the client lists.
    pub(super) async fn commit(&self, request: CommitKey) -> Result<Empty, Refusal> {
        let CommitKey { args, session, hsync, recovery } = request;
        if hsync == Some(true) || recovery == Some(true) {
            return Err(Refusal::not_supported("hsync"));
        }
        if self.front.files.committed.get(&session).as_ref() == Some(&self.caller.access_key) {
            return Ok(Empty {});
        }
        match self.commit_open_file(&args, session).await {
            // After a lost response, the client usually repeats the commit on another gateway.
            Err(refusal) if refusal.status == Status::KeyNotFound => {
                self.is_committed(&args, session).await?.then_some(Empty {}).ok_or(refusal)
            }
            outcome => outcome,
        }
    }

    async fn commit_open_file(&self, args: &KeyArgs, session: u64) -> Result<Empty, Refusal> {
        let file = self.open_file(session)?;
        let attributes = ObjectAttributes { metadata: metadata(args)?, ..Default::default() };
        let lengths: Vec<(usize, u64)> = args
            .locations
            .iter()
            .map(|at| visible_block(session, at))
            .collect::<Option<_>>()
            .ok_or_else(|| {
                Refusal::new(Status::InvalidRequest, "a block does not belong to this file")
            })?;
        let lost = |why: WriteError| Refusal::new(Status::InternalError, why.to_string());
        let mut state = file.state.lock().await;
        let size = lengths.iter().try_fold(0, |sum: u64, (_, length)| sum.checked_add(*length));
        let size = size.ok_or_else(|| Refusal::new(Status::InvalidRequest, "invalid lengths"))?;
        state.end(state.blocks.len() - 1).map_err(lost)?;
        if size > 0 {
            state.flush().await.map_err(lost)?;
        }
        let blocks = state.cut(&lengths).filter(|_| args.size.is_none_or(|said| said == size));
        let blocks = blocks.ok_or_else(|| {
            Refusal::new(Status::InvalidRequest, "block lengths do not match the written data")
        })?;
        let commit = OmCommit {
            by: self.cx.by(),
            session: state.opened.session.clone(),
            bucket: file.bucket.clone(),
            key: file.key.clone(),
            etag: etag(session, &blocks),
            blocks,
            checksum: None,
            attributes,
            condition: file.condition.clone(),
            lock: None,
            parent: file.parent,
            inline: None,
        };
        drop(state);
        let committed = self.cx.om().commit_key(self.cx.call(), commit).await;
        // After a transient failure, the client may retry the commit.
        if matches!(committed, Ok(_) | Err(CallError::Rejected(_))) {
            self.front.files.remove(session);
        }
        if committed.is_ok() {
            self.front.files.committed.insert(session, file.writer.clone());
        }
        committed.map(|_| Empty {}).map_err(commit_refused)
    }

    /// Returns the write location for a client-visible block, which always points at this gateway.
    fn write_location(&self, session: u64, block: usize) -> KeyLocation {
        self.location(session, block as u64, WRITE_BLOCK, None)
    }
}

/// Returns the index and length of a client-visible block listed in a commit request.
fn visible_block(session: u64, location: &KeyLocation) -> Option<(usize, u64)> {
    let position = location.block.position;
    let block = usize::try_from(position.local).ok()?;
    (position.container.cast_unsigned() == session).then_some((block, location.length))
}

/// Returns an ETag that changes with every write. It has the format of a multipart ETag, because
/// clients do not expect such an ETag to be the MD5 of the content.
fn etag(session: u64, blocks: &[CommittedBlock]) -> ETag {
    if blocks.is_empty() {
        return ETag::EMPTY;
    }
    let mut digest = Context::new(&SHA256);
    digest.update(&session.to_be_bytes());
    for CommittedBlock { block, length } in blocks {
        for number in [block.container.0, block.local, *length] {
            digest.update(&number.to_be_bytes());
        }
    }
    let mut short = [0; 16];
    short.copy_from_slice(&digest.finish().as_ref()[..16]);
    ETag { md5: Md5(short), parts: Some(u16::try_from(blocks.len()).unwrap_or(u16::MAX)) }
}

/// Returns the metadata of a key, which S3 clients see as `x-amz-meta-` headers.
fn metadata(args: &KeyArgs) -> Result<Vec<(String, String)>, Refusal> {
    args.metadata
        .iter()
        .map(|KeyValue { key, value }| {
            let is_name = key.bytes().all(|byte| byte.is_ascii_graphic() && byte != b':');
            if key.is_empty() || !is_name {
                let text = format!("{key:?} is not a valid metadata name");
                return Err(Refusal::new(Status::InvalidRequest, text));
            }
            Ok((key.to_ascii_lowercase(), value.clone().unwrap_or_default()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_file_delays_neither_other_files_nor_the_next_sweep() {
        let (slow, closed) = (1, Mutex::new(Vec::new()));
        let close = async |file| {
            if file == slow {
                std::future::pending::<()>().await;
            }
            closed.lock().push(file);
        };
        let sweeps = stream::iter([vec![slow, 2, 3], vec![slow, 4]]);
        let closing = close_all(sweeps, close);
        assert!(tokio::time::timeout(Duration::from_millis(20), closing).await.is_err());
        assert_eq!(*closed.lock(), [2, 3, 4]);
    }

    #[tokio::test]
    async fn the_number_of_files_that_are_closed_at_the_same_time_is_limited() {
        let started = Mutex::new(0);
        let close = async |_| {
            *started.lock() += 1;
            std::future::pending::<()>().await;
        };
        let closing = close_all(stream::iter([vec![(); 2 * MAX_CLOSING]]), close);
        assert!(tokio::time::timeout(Duration::from_millis(20), closing).await.is_err());
        assert_eq!(*started.lock(), MAX_CLOSING);
    }
}
