//! Starts a datanode and dispatches calls to its operations.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use datanode_api::{
    BlockAccess, BlockChecksums, BlockData, BlockPut, BlockWritten, ByteStream, ContainerAccess,
    ExportContainer, ExportRejected, PutBlock, PutRejected, ReadBlock, ReadChecksums, ReadRejected,
    WriteBlock, WriteRejected,
};
use futures_util::future::BoxFuture;
use raft_node::RaftHost;
use rpc::{CallContext, CallError, NotApplied};
use runtime::{Clock, Entropy, Reconcile, Reconcilers, Shutdown};
use scm_api::Scm;
use tokio::sync::{Notify, Semaphore, watch};
use types::{ClusterId, DatanodeId, Replica};

use crate::background::fetch::{self, Fetch};
use crate::background::heartbeat::HeartbeatLoop;
use crate::background::scrub::{self, Scrub};
use crate::pipeline::Pipelines;
use crate::shared::{Inner, Orders, Peers, Sources};
use crate::store::Store;
use crate::tokens::TokenVerifier;
use crate::{Config, StartError, ops};

/// Components that a datanode is built from.
pub struct Parts {
    pub raft: RaftHost,
    pub scm: Arc<dyn Scm>,
    /// Access to the other datanodes.
    pub peers: Arc<dyn Peers>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub shutdown: Shutdown,
}

impl fmt::Debug for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Parts").finish_non_exhaustive()
    }
}

/// Running datanode. Code in the same process calls it directly, and [`crate::serve`] makes it
/// available to other processes.
#[derive(Debug)]
pub struct Datanode(Arc<Inner>);

/// Maximum time that startup waits for single-member pipelines to apply their logs. In larger
/// pipelines, another member can serve requests in the meantime.
const CATCH_UP: Duration = Duration::from_secs(30);

impl Datanode {
    /// Opens the disks, starts the pipelines that are recorded on them, and starts sending
    /// heartbeats. The SCM does not have to be reachable yet.
    pub fn start(
        config: Config,
        parts: Parts,
    ) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        // The box makes this package compile the future, instead of the caller's.
        Box::pin(Self::open(config, parts))
    }

    async fn open(config: Config, parts: Parts) -> Result<Arc<Self>, StartError> {
        config.validate()?;
        let Parts { raft, scm, peers, clock, entropy, shutdown } = parts;
        let (opening, random) = (config.clone(), Arc::clone(&entropy));
        let store = tokio::task::spawn_blocking(move || Store::open(&opening, random)).await;
        let store = Arc::new(store.map_err(|error| StartError::Pipelines(error.to_string()))??);
        let services = Reconcilers::new(Arc::clone(&clock), shutdown.clone());
        let inner = Arc::new(Inner {
            pipelines: Pipelines::new(raft, Arc::clone(&store), services.clone()),
            store,
            tokens: TokenVerifier::new(Arc::clone(&clock)),
            clock,
            scm,
            peers,
            shutdown: shutdown.clone(),
            orders: Orders::default(),
            sources: Sources::default(),
            disk_reads: Arc::new(Semaphore::new(config.disk_reads)),
            write_streams: Arc::new(Semaphore::new(config.write_streams)),
            incarnation: entropy.u64(),
            beat: Notify::new(),
            report_in_full: AtomicBool::new(false),
            is_registered: AtomicBool::new(false),
            ready: watch::Sender::new(false),
            is_heard: AtomicBool::new(false),
            services: services.clone(),
            entropy,
            config,
        });
        inner.pipelines.load().await.map_err(|error| StartError::Pipelines(error.to_string()))?;
        inner.pipelines.caught_up(CATCH_UP).await;
        services.start(Fetch::new(Arc::clone(&inner)), fetch::PAUSE);
        if inner.config.scrub_bytes_per_second > 0 {
            for disk in &inner.store.disks {
                let name = format!("{} {}", Scrub::NAME, disk.root.display());
                services.start_named(
                    name,
                    Scrub::new(Arc::clone(&inner), Arc::clone(disk)),
                    scrub::PAUSE,
                );
            }
        }
        shutdown.spawn_until(HeartbeatLoop::new(Arc::clone(&inner)).run());
        Ok(Arc::new(Self(inner)))
    }

    /// Returns the ids of the cluster and of this datanode, or `None` before its first
    /// registration.
    pub fn identity(&self) -> Option<(ClusterId, DatanodeId)> {
        self.0.store.owner().ok().flatten()
    }

    /// Returns whether this datanode has received the token verification keys that it needs to
    /// serve blocks.
    pub fn is_ready(&self) -> bool {
        self.0.tokens.has_keys()
    }

    /// Returns whether the SCM leader accepted the last heartbeat. The SCM assigns new work only to
    /// datanodes that send heartbeats.
    pub fn is_heard(&self) -> bool {
        self.0.is_heard.load(Ordering::Acquire)
    }

    /// Waits until [`Self::is_ready`] returns `true`.
    pub async fn ready(&self) {
        // The wait cannot fail, because the sender lives as long as `self`.
        let _ = self.0.ready.subscribe().wait_for(|ready| *ready).await;
    }

    /// Returns the background services, for status reports.
    pub fn services(&self) -> &Reconcilers {
        &self.0.services
    }

    #[cfg(test)]
    pub(crate) fn inner(&self) -> &Arc<Inner> {
        &self.0
    }

    pub(crate) fn config(&self) -> &Config {
        &self.0.config
    }
}

#[async_trait]
impl BlockAccess for Datanode {
    async fn write(
        &self,
        _: &Replica,
        cx: CallContext,
        request: WriteBlock,
        data: ByteStream,
    ) -> Result<BlockWritten, CallError<WriteRejected>> {
        check_deadline(&cx)?;
        ops::write::run(&self.0, cx, request, data).await
    }

    async fn put(
        &self,
        _: &Replica,
        cx: CallContext,
        request: PutBlock,
    ) -> Result<BlockPut, CallError<PutRejected>> {
        check_deadline(&cx)?;
        ops::put::run(&self.0, cx, request).await
    }

    async fn read(
        &self,
        _: &Replica,
        cx: CallContext,
        request: ReadBlock,
    ) -> Result<BlockData, CallError<ReadRejected>> {
        check_deadline(&cx)?;
        ops::read::run(&self.0, request).await
    }

    async fn checksums(
        &self,
        _: &Replica,
        cx: CallContext,
        request: ReadChecksums,
    ) -> Result<BlockChecksums, CallError<ReadRejected>> {
        check_deadline(&cx)?;
        ops::read::checksums(&self.0, &request)
    }
}

#[async_trait]
impl ContainerAccess for Datanode {
    async fn export(
        &self,
        _: &Replica,
        cx: CallContext,
        request: ExportContainer,
    ) -> Result<ByteStream, CallError<ExportRejected>> {
        check_deadline(&cx)?;
        ops::export::run(&self.0, &request)
    }
}

fn check_deadline<R>(cx: &CallContext) -> Result<(), CallError<R>> {
    if cx.is_over() { Err(CallError::NotApplied(NotApplied::TooLate)) } else { Ok(()) }
}
