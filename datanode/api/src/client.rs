//! Client state shared by writers and readers: datanode access and hints from earlier calls.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use quick_cache::sync::Cache;
use rpc::CallContext;
use types::{BlockLocation, DatanodeId, InlineData, PipelineId, Replica, RequestId};

use crate::reader::{ObjectReader, Piece, ReadFailed};
use crate::{BlockAccess, BlockChecksums, BlockWriter, ByteStream, ChunkChecksums, ReadChecksums};

#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// Maximum number of bytes that are queued for one replica. A block's queues share their
    /// buffers, so a write uses about this much memory in total.
    pub lane_bytes: usize,
    /// Per-block time budget for waiting on slow replicas once a majority is ready for more data.
    pub lag_timeout: Duration,
    /// Maximum number of bytes buffered per block for replay. If a block within this limit fails,
    /// its data can be rewritten to a new block.
    pub replay_bytes: usize,
    /// Timeout for finding the leader and committing a block. It must be longer than an election.
    pub put_timeout: Duration,
    /// Timeout for sending a whole streamed block. It is long, because the data arrives only as
    /// fast as the client uploads it. The gateway aborts uploads that are too slow.
    pub write_timeout: Duration,
    /// Stall timeout: a block write fails if it cannot make progress on a majority of the replicas
    /// for this long.
    pub write_stall: Duration,
    /// Stall timeout: a read fails over to another replica if no data arrives for this long.
    pub read_stall: Duration,
    /// Shorter replacement for `read_stall`, used when a datanode is not responding to any reader.
    /// Such a datanode is retried only if all other replicas fail.
    pub read_silence: Duration,
    /// How long a datanode is avoided after a failure. During this time, it is tried only if all
    /// others fail.
    pub avoid_for: Duration,
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self {
            lane_bytes: 4 << 20,
            lag_timeout: Duration::from_secs(1),
            replay_bytes: 8 << 20,
            put_timeout: Duration::from_secs(15),
            write_timeout: Duration::from_secs(3600),
            write_stall: Duration::from_secs(30),
            read_stall: Duration::from_secs(5),
            read_silence: Duration::from_secs(1),
            avoid_for: Duration::from_secs(10),
        }
    }
}

/// Writes and reads blocks. Clones share their leader and failure hints.
#[derive(Clone)]
pub struct BlockClient {
    pub(crate) access: Arc<dyn BlockAccess>,
    pub(crate) config: Arc<ClientConfig>,
    pub(crate) hints: Arc<DatanodeHints>,
}

impl fmt::Debug for BlockClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlockClient").field("config", &self.config).finish_non_exhaustive()
    }
}

impl BlockClient {
    pub fn new(access: Arc<dyn BlockAccess>, config: ClientConfig) -> Self {
        Self { access, config: Arc::new(config), hints: Arc::default() }
    }

    /// Returns a writer for the block at `location`.
    pub fn writer(&self, location: BlockLocation, request: RequestId) -> BlockWriter {
        BlockWriter::new(self.clone(), location, request)
    }

    /// Returns the data of `pieces`, in order. Returns only once the first bytes have arrived, so
    /// that the gateway can still send an error response if the read fails at the start. A later
    /// failure ends the stream with an error.
    pub async fn read(
        &self,
        pieces: Vec<Piece>,
        request: RequestId,
    ) -> Result<ByteStream, ReadFailed> {
        ObjectReader::open(self.clone(), pieces, request).await
    }

    /// Returns the length and the checksums of a block, or `None` if no replica answers.
    pub async fn checksums(
        &self,
        location: &BlockLocation,
        request: RequestId,
    ) -> Option<BlockChecksums> {
        if let Some(InlineData(bytes)) = &location.inline {
            let (length, checksums) = (bytes.len() as u64, ChunkChecksums::compute(bytes));
            return Some(BlockChecksums { length, checksums });
        }
        for replica in self.hints.in_order(&location.replicas, self.config.avoid_for) {
            let cx = CallContext::local(request, self.config.read_stall);
            let read = ReadChecksums { block: location.block, token: location.token.clone() };
            if let Ok(found) = self.access.checksums(&replica, cx, read).await {
                return Some(found);
            }
        }
        None
    }

    /// Waits for a datanode's response to a read, or for the next bytes of that response. Returns
    /// `None` after `read_stall`, or earlier if the datanode has not responded to any reader for
    /// `silence`.
    ///
    /// A datanode that responds to other readers is alive, but its disk is busy. Asking another
    /// datanode too soon would only move the load there.
    pub(crate) async fn wait_for<T>(
        &self,
        datanode: DatanodeId,
        silence: Duration,
        answer: impl Future<Output = T>,
        is_good: impl Fn(&T) -> bool,
    ) -> Option<T> {
        let mut answer = std::pin::pin!(answer);
        // Skip the timer if the result is already available.
        if let Some(ready) = answer.as_mut().now_or_never() {
            return Some(ready);
        }
        let began = Instant::now();
        let last = began + self.config.read_stall;
        let mut until = last.min(began + silence);
        loop {
            if let Ok(answer) = tokio::time::timeout_at(until.into(), answer.as_mut()).await {
                if is_good(&answer) {
                    self.hints.record_answer(datanode);
                }
                return Some(answer);
            }
            let last_answer = self.hints.last_answer(datanode).unwrap_or(began);
            let later = last.min(last_answer + silence);
            if later <= until {
                return None;
            }
            until = later;
        }
    }
}

/// Hints from earlier calls: the leader of each pipeline, and which datanodes failed or responded.
#[derive(Debug)]
pub(crate) struct DatanodeHints {
    leaders: Cache<PipelineId, DatanodeId>,
    failures: Cache<DatanodeId, Instant>,
    /// Time at which each datanode last responded to a waiting reader.
    answers: Cache<DatanodeId, Instant>,
}

/// Capacity of each cache, far above the number of pipelines or datanodes in a cluster.
const MAX_REMEMBERED: usize = 4096;

impl Default for DatanodeHints {
    fn default() -> Self {
        Self {
            leaders: Cache::new(MAX_REMEMBERED),
            failures: Cache::new(MAX_REMEMBERED),
            answers: Cache::new(MAX_REMEMBERED),
        }
    }
}

impl DatanodeHints {
    pub(crate) fn leader(&self, pipeline: PipelineId) -> Option<DatanodeId> {
        self.leaders.get(&pipeline)
    }

    pub(crate) fn set_leader(&self, pipeline: PipelineId, datanode: DatanodeId) {
        self.leaders.insert(pipeline, datanode);
    }

    pub(crate) fn failed(&self, datanode: DatanodeId) {
        self.failures.insert(datanode, Instant::now());
    }

    pub(crate) fn succeeded(&self, datanode: DatanodeId) {
        self.failures.remove(&datanode);
    }

    pub(crate) fn record_answer(&self, datanode: DatanodeId) {
        self.answers.insert(datanode, Instant::now());
    }

    pub(crate) fn last_answer(&self, datanode: DatanodeId) -> Option<Instant> {
        self.answers.get(&datanode)
    }

    /// Returns whether any of these replicas has failed recently.
    pub(crate) fn any_failed(&self, replicas: &[Replica], avoid_for: Duration) -> bool {
        replicas.iter().any(|replica| self.has_failed(replica.datanode, avoid_for))
    }

    /// Returns the replicas in order of preference, with recently failed replicas last.
    pub(crate) fn in_order(&self, replicas: &[Replica], avoid_for: Duration) -> Vec<Replica> {
        let mut ordered = replicas.to_vec();
        ordered.sort_by_cached_key(|replica| self.has_failed(replica.datanode, avoid_for));
        ordered
    }

    fn has_failed(&self, datanode: DatanodeId, within: Duration) -> bool {
        self.failures.get(&datanode).is_some_and(|at| at.elapsed() < within)
    }
}
