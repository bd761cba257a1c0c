//! Repairs the replicas on this datanode: refetches committed blocks whose data is missing or
//! damaged.
//!
//! The data comes from the other members of the pipeline and from the replicas that the SCM lists.
//! A block is assembled chunk by chunk from all copies, including the damaged one on this datanode.
//! It can be restored as long as each of its chunks is intact in some copy. The new copy is written
//! to another position in the container's file before the old one is freed.
//!
//! A damaged block is first reread from the local disk. If its data turns out to be intact, its
//! damage mark is cleared. A block that the disk could not read is retried several times before it
//! counts as damaged.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use datanode_api::{ByteStream, ReadBlock};
use datanode_core::rows::{BlockRow, BlockState};
use futures_util::StreamExt;
use rpc::{CallContext, CallError};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_api::token::Target;
use serde::Serialize;
use tables::StorageFault;
use tracing::{debug, info, warn};
use types::{BlockId, ContainerId, Endpoint, Replica, RequestId, Timestamp};

use crate::container::{Accepted, Container, Incoming};
use crate::disk::DiskError;
use crate::ops::read::{ReadFault, Reading};
use crate::shared::Inner;

/// Delay before retrying a failed fetch.
pub(crate) const PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of blocks that one pass tries to restore.
const PER_PASS: usize = 256;
/// Number of failed blocks after which a pass moves on to the next container. Otherwise
/// unrecoverable blocks could use up the whole pass.
const FAILURES: usize = 64;
const PAGE: usize = 1024;
const STALL: Duration = Duration::from_secs(10);
/// Number of retries, one per pass, before an unreadable block is considered damaged.
const SUSPECT_TRIES: u32 = 3;
/// Maximum backoff after repeated failures to fetch a container's blocks.
const MAX_PAUSE_BETWEEN: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Fetch {
    datanode: Arc<Inner>,
    /// Container at which the next pass resumes.
    next: ContainerId,
    /// Resume cursor (a block number) for each container that the last pass left unfinished.
    places: HashMap<ContainerId, u64>,
    /// Backoff state for containers whose recent fetches all failed.
    backoffs: HashMap<ContainerId, Backoff>,
}

#[derive(Debug, Clone)]
struct Backoff {
    until: Instant,
    pause: Duration,
    /// Source replicas for the last attempt. If they change, the container is retried immediately.
    asked: Vec<Replica>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct FetchReport {
    fetched: u64,
    /// Number of damaged blocks that turned out to be intact.
    cleared: u64,
    /// Number of blocks that could not be fetched.
    failed: u64,
}

/// Result and remaining budget of a pass.
struct Pass {
    report: FetchReport,
    budget: usize,
    /// Unresponsive replicas, which are skipped until the next pass.
    silent: HashSet<Endpoint>,
}

/// Replicas that may provide a container's data.
struct SourceReplicas {
    replicas: Vec<Replica>,
    /// Whether the list came from the SCM, in which case it is known to be complete.
    are_all: bool,
}

/// Error fetching a block from a replica.
enum FetchError {
    /// Only this block failed. The replica may still provide other blocks.
    Block(String),
    /// The whole replica failed, so fetching other blocks from it would fail too.
    Member(String),
}

/// Result of an attempt to restore a block.
#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Fetched,
    /// The block was not damaged after all.
    Cleared,
    /// A replica that may have the block did not respond.
    Failed,
    /// All replicas responded, but at least one chunk of the block is missing or damaged on all of
    /// them.
    Nowhere,
}

impl Reconcile for Fetch {
    const NAME: &'static str = crate::FETCH_SERVICE;
    type Report = FetchReport;

    async fn pass(&mut self, _now: Timestamp) -> Result<PassStatus<FetchReport>, PassError> {
        let mut unreadable = None;
        let mut pass =
            Pass { report: FetchReport::default(), budget: PER_PASS, silent: HashSet::new() };
        let mut containers = self.datanode.store.containers();
        containers.retain(|container| container.disk.failure().is_none() && !container.is_gone());
        for container in &containers {
            self.retry_suspects(container, &mut pass).await;
        }
        containers.retain(|container| container.row().needs_bytes());
        let is_listed = |id: &ContainerId| {
            containers.binary_search_by_key(id, |container| container.id).is_ok()
        };
        self.places.retain(|id, _| is_listed(id));
        self.backoffs.retain(|id, _| is_listed(id));
        self.datanode.sources.retain(|id| is_listed(&id));
        let first = containers.partition_point(|container| container.id < self.next);
        containers.rotate_left(first);
        for container in containers {
            if pass.budget == 0 {
                self.next = container.id;
                break;
            }
            // A container with unreadable rows must not stop the repair of the others.
            unreadable = self.fetch_some(&container, &mut pass).await.err().or(unreadable);
        }
        metrics::counter!("datanode_blocks_fetched").increment(pass.report.fetched);
        if let Some(fault) = unreadable {
            return Err(PassError::Failed(fault.to_string()));
        }
        // If the pass ran out of budget, continue immediately. Retry failed blocks after a delay.
        let requeue = if pass.budget == 0 && pass.report.fetched + pass.report.cleared > 0 {
            Requeue::Now
        } else {
            Requeue::AfterInterval
        };
        Ok(PassStatus { requeue, report: pass.report })
    }
}

/// Returns up to `at_most` blocks whose data is missing or damaged, in order, starting at `from`.
fn incomplete(
    container: &Container,
    from: u64,
    at_most: usize,
) -> Result<Vec<(u64, Arc<BlockRow>)>, StorageFault> {
    let mut found = Vec::new();
    let mut from = Some(from);
    while let Some(first) = from.filter(|_| found.len() < at_most) {
        let (rows, next) = container.blocks(first, PAGE)?;
        found.extend(rows.into_iter().filter(|(_, row)| row.needs_bytes()));
        from = next;
    }
    found.truncate(at_most);
    Ok(found)
}

impl Fetch {
    pub(crate) fn new(datanode: Arc<Inner>) -> Self {
        Self { datanode, next: ContainerId(0), places: HashMap::new(), backoffs: HashMap::new() }
    }

    /// Retries blocks that previously hit a read error.
    async fn retry_suspects(&self, container: &Arc<Container>, pass: &mut Pass) {
        for local in container.suspects() {
            if pass.budget == 0 {
                return;
            }
            pass.budget -= 1;
            let Ok(row) = container.row_to_read(local) else {
                if container.suspect_failed(local) >= SUSPECT_TRIES {
                    container.set_damage_mark(true).await;
                    container.clear_suspect(local);
                }
                continue;
            };
            let Some(row) = row.filter(|row| row.is_readable()) else {
                container.clear_suspect(local);
                continue;
            };
            match self.verify(container, local, &row).await {
                Err(ReadFault::Unreadable(_))
                    if container.suspect_failed(local) < SUSPECT_TRIES => {}
                Err(ReadFault::Unreadable(why)) => {
                    warn!(
                        container = %container.id,
                        block = local,
                        %why,
                        "block is damaged: the disk cannot read it"
                    );
                    container.mark_block(local, &row, BlockState::Damaged).await;
                    container.clear_suspect(local);
                }
                Ok(()) | Err(ReadFault::Damaged(_) | ReadFault::Gone | ReadFault::Ended(_)) => {
                    container.clear_suspect(local)
                }
            }
        }
    }

    /// Reads a whole block from the local disk, which sets or clears its damage mark.
    async fn verify(
        &self,
        container: &Arc<Container>,
        local: u64,
        row: &Arc<BlockRow>,
    ) -> Result<(), ReadFault> {
        let reads = Arc::clone(&self.datanode.disk_reads);
        let reading =
            Reading::new(Arc::clone(container), local, Arc::clone(row), 0, row.length, reads);
        let fault = |error| match error {
            DiskError::Unreadable(why) => ReadFault::Unreadable(why),
            other => ReadFault::Ended(other.to_string()),
        };
        let mut reading = reading.map_err(fault)?.skip_cache();
        while reading.next().await?.is_some() {}
        Ok(())
    }

    fn others(&self, container: &Container) -> SourceReplicas {
        let mut replicas = self.datanode.sources.get(container.id);
        let are_all = replicas.is_some();
        let replicas = replicas.get_or_insert_default();
        for peer in self
            .datanode
            .pipelines
            .get(container.pipeline())
            .iter()
            .flat_map(|pipeline| pipeline.peers())
        {
            if !replicas.iter().any(|known| known.datanode == peer.datanode) {
                replicas.push(peer);
            }
        }
        replicas.retain(|replica| replica.endpoint != self.datanode.config.data_endpoint);
        SourceReplicas { replicas: std::mem::take(replicas), are_all }
    }

    /// Restores blocks of a container, starting where the last pass stopped. Stops at the end of
    /// the container, when the budget is used up, or after too many failures.
    async fn fetch_some(
        &mut self,
        container: &Arc<Container>,
        pass: &mut Pass,
    ) -> Result<(), StorageFault> {
        let others = self.others(container);
        let is_resting =
            |rest: &Backoff| Instant::now() < rest.until && rest.asked == others.replicas;
        if self.backoffs.get(&container.id).is_some_and(is_resting) {
            return Ok(());
        }
        let from = self.places.remove(&container.id).unwrap_or(0);
        let incomplete = incomplete(container, from, pass.budget)?;
        let is_cut_short = incomplete.len() == pass.budget;
        let mut failures = FAILURES;
        let mut has_fetched = false;
        let mut place =
            incomplete.last().and_then(|(last, _)| last.checked_add(1)).filter(|_| is_cut_short);
        if incomplete.iter().any(|(_, row)| row.state == BlockState::Damaged)
            && !others.replicas.is_empty()
        {
            self.flush(container).await;
        }
        for (local, row) in incomplete {
            if failures == 0 {
                place = Some(local);
                break;
            }
            pass.budget -= 1;
            let outcome =
                self.restore(container, local, &row, &others.replicas, &mut pass.silent).await;
            container.set_lost(local, outcome == Outcome::Nowhere && others.are_all);
            match outcome {
                Outcome::Fetched => pass.report.fetched += 1,
                Outcome::Cleared => pass.report.cleared += 1,
                Outcome::Failed | Outcome::Nowhere => {
                    pass.report.failed += 1;
                    failures -= 1;
                }
            }
            has_fetched |= matches!(outcome, Outcome::Fetched | Outcome::Cleared);
        }
        if has_fetched || place.is_some() {
            self.backoffs.remove(&container.id);
        } else {
            let pause = self
                .backoffs
                .get(&container.id)
                .map_or(PAUSE, |rest| rest.pause * 2)
                .min(MAX_PAUSE_BETWEEN);
            let rest = Backoff { until: Instant::now() + pause, pause, asked: others.replicas };
            self.backoffs.insert(container.id, rest);
        }
        if let Some(place) = place {
            self.places.insert(container.id, place);
        }
        Ok(())
    }

    /// Makes the damage marks durable before new copies are written. When the file is read after a
    /// crash, a new copy replaces the old one only if the index marks the old one as damaged.
    async fn flush(&self, container: &Arc<Container>) {
        let (store, disk) = (Arc::clone(&self.datanode.store), Arc::clone(&container.disk));
        let flushed = tokio::task::spawn_blocking(move || store.flush(&disk, None)).await;
        if let Ok(Err(error)) = flushed {
            warn!(container = %container.id, %error, "cannot store damage marks in the index");
        }
    }

    async fn restore(
        &self,
        container: &Arc<Container>,
        local: u64,
        row: &Arc<BlockRow>,
        others: &[Replica],
        silent: &mut HashSet<Endpoint>,
    ) -> Outcome {
        let block = BlockId { container: container.id, local };
        if row.state == BlockState::Damaged && self.verify(container, local, row).await.is_ok() {
            info!(%block, "block is no longer damaged");
            return Outcome::Cleared;
        }
        if others.is_empty() {
            return Outcome::Nowhere;
        }
        match self.assemble(container, block, row, others, silent).await {
            Ok(Outcome::Fetched) if row.state == BlockState::Damaged => {
                info!(%block, "replaced damaged block");
                Outcome::Fetched
            }
            Ok(outcome) => outcome,
            Err(error) => {
                warn!(%block, %error, "cannot store a fetched block");
                Outcome::Failed
            }
        }
    }

    /// Assembles a block from all copies. If one copy fails, resumes from the next copy at the same
    /// offset, until the block is complete or no copy can provide more data.
    async fn assemble(
        &self,
        container: &Arc<Container>,
        block: BlockId,
        row: &Arc<BlockRow>,
        others: &[Replica],
        silent: &mut HashSet<Endpoint>,
    ) -> Result<Outcome, DiskError> {
        let own = (row.state == BlockState::Damaged).then_some(None);
        let mut incoming = Incoming::begin(container, block.local, row.length);
        while incoming.length() < row.length {
            let before = incoming.length();
            let mut has_silent = false;
            for source in own.into_iter().chain(others.iter().map(Some)) {
                if incoming.length() == row.length {
                    break;
                }
                if source.is_some_and(|replica| silent.contains(&replica.endpoint)) {
                    has_silent = true;
                    continue;
                }
                let opened = match source {
                    None => self.read_own(container, block.local, row, incoming.length()),
                    Some(replica) => self.read_other(block, row, replica, incoming.length()).await,
                };
                let fault;
                (incoming, fault) = match opened {
                    Ok(stream) => append(incoming, stream, row.length).await?,
                    Err(fault) => (incoming, Some(fault)),
                };
                let Some(replica) = source else { continue };
                let why = match fault {
                    None => continue,
                    Some(FetchError::Block(why)) => why,
                    Some(FetchError::Member(why)) => {
                        silent.insert(replica.endpoint.clone());
                        has_silent = true;
                        why
                    }
                };
                warn!(
                    %block,
                    from = %replica.endpoint,
                    %why,
                    "cannot fetch a block from a replica"
                );
            }
            if incoming.length() == before {
                return Ok(if has_silent { Outcome::Failed } else { Outcome::Nowhere });
            }
        }
        Ok(match incoming.finish().await? {
            (_, Accepted::Stored) => {
                debug!(%block, "fetched");
                Outcome::Fetched
            }
            // The block was deleted in the meantime, or a replica sent data that differs from the
            // committed data.
            (_, Accepted::Written | Accepted::Unwanted) => Outcome::Failed,
        })
    }

    fn read_own(
        &self,
        container: &Arc<Container>,
        local: u64,
        row: &Arc<BlockRow>,
        at: u64,
    ) -> Result<ByteStream, FetchError> {
        let reads = Arc::clone(&self.datanode.disk_reads);
        let reading =
            Reading::new(Arc::clone(container), local, Arc::clone(row), at, row.length, reads);
        Ok(reading.map_err(|error| FetchError::Block(error.to_string()))?.into_stream(None).boxed())
    }

    async fn read_other(
        &self,
        block: BlockId,
        row: &BlockRow,
        from: &Replica,
        at: u64,
    ) -> Result<ByteStream, FetchError> {
        let datanode = &self.datanode;
        let token =
            datanode.tokens.seal_read(Target::Block(block), row.length, &datanode.config.name);
        let token = token.ok_or_else(|| FetchError::Member("no token keys yet".to_owned()))?;
        let cx = CallContext::local(RequestId::from_u128(datanode.entropy.u128()), STALL);
        let read = ReadBlock { block, token, offset: at, length: row.length - at };
        match datanode.peers.read(from, cx, read).await {
            Ok(data) => Ok(data.stream),
            Err(CallError::Rejected(rejection)) => Err(FetchError::Block(rejection.to_string())),
            Err(failure) => Err(FetchError::Member(failure.to_string())),
        }
    }
}

/// Appends data from the stream until the block is `length` bytes long. Returns an error if the
/// stream ended early.
async fn append(
    mut incoming: Incoming,
    mut stream: ByteStream,
    length: u64,
) -> Result<(Incoming, Option<FetchError>), DiskError> {
    while incoming.length() < length {
        let fault = match tokio::time::timeout(STALL, stream.next()).await {
            Ok(Some(Ok(bytes))) if incoming.length() + bytes.len() as u64 <= length => {
                let written = tokio::task::spawn_blocking(move || {
                    incoming.write(vec![bytes]).map(|()| incoming)
                })
                .await;
                incoming =
                    written.unwrap_or_else(|error| Err(DiskError::Failed(error.to_string())))?;
                continue;
            }
            Ok(Some(Ok(_))) => FetchError::Block("the replica sent too many bytes".to_owned()),
            Ok(Some(Err(error))) => FetchError::Block(error.to_string()),
            Ok(None) => FetchError::Block("the stream ended early".to_owned()),
            Err(_) => FetchError::Member("the replica stopped sending".to_owned()),
        };
        return Ok((incoming, Some(fault)));
    }
    Ok((incoming, None))
}
