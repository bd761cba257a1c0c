//! Pool of blocks leased from the SCM in batches, ahead of demand.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rpc::CallError;
use scm_api::{LeaseBlocks, LeaseRejected};
use types::{BlockId, ContainerId, Millis, PipelineId, Replica, Replication, SteadyTime};

use super::{Locations, SCM_TIMEOUT, ScmHandle};
use crate::Config;

/// A block leased for a single write. It is never handed out again.
#[derive(Debug, Clone)]
pub(crate) struct LeasedBlock {
    pub(crate) block: BlockId,
    pub(crate) pipeline: PipelineId,
    pub(crate) replicas: Arc<[Replica]>,
}

/// Reason why the pool has no blocks.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoBlocks {
    #[error("the storage is full")]
    StorageFull,
    #[error("{0}")]
    Other(String),
}

/// Pool of leased blocks. It exists only in memory. Blocks lost in a crash stay unused, because the
/// SCM never leases the same ids again.
#[derive(Clone)]
pub(crate) struct BlockPool(Arc<Inner>);

struct Inner {
    scm_handle: ScmHandle,
    locations: Locations,
    lease_batch: u32,
    lease_batch_max: u32,
    stocks: Mutex<HashMap<Replication, Stock>>,
    /// Serializes refills, because one batch is enough for all writers that find the pool empty.
    refilling: tokio::sync::Mutex<()>,
    /// Time at which the SCM last refused a lease because the storage is full; `None` after a
    /// successful lease.
    full_since: Mutex<Option<Instant>>,
}

/// How long the storage is considered full after the SCM has refused a lease. After this time,
/// space may have been freed.
const FULL_FOR: Duration = Duration::from_secs(60);

struct Stock {
    /// Leases, used in round-robin order so that consecutive blocks are on different pipelines.
    leases: VecDeque<Lease>,
    batch: u32,
    refilled: SteadyTime,
    is_refilling: bool,
}

struct Lease {
    container: ContainerId,
    next: u64,
    left: u32,
    pipeline: PipelineId,
    replicas: Arc<[Replica]>,
    expires: SteadyTime,
}

/// Assumed lifetime of a lease if the SCM runs an earlier release that does not report lease
/// lifetimes. The actual lifetime is longer.
const LEASE_OF_EARLIER_VERSIONS: Millis = Millis(60_000);

impl fmt::Debug for BlockPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BlockPool")
    }
}

impl Stock {
    fn left(&self) -> u64 {
        self.leases.iter().map(|lease| u64::from(lease.left)).sum()
    }

    fn forget(&mut self, now: SteadyTime, exclude: &[PipelineId]) {
        self.leases.retain(|lease| now < lease.expires && !exclude.contains(&lease.pipeline));
    }

    fn take(&mut self) -> Option<LeasedBlock> {
        let mut lease = self.leases.pop_front()?;
        assert!(
            lease.left > 0,
            "an empty lease must be removed, because its next block belongs to another lease"
        );
        let block = BlockId { container: lease.container, local: lease.next };
        let taken =
            LeasedBlock { block, pipeline: lease.pipeline, replicas: Arc::clone(&lease.replicas) };
        lease.next += 1;
        lease.left -= 1;
        if lease.left > 0 {
            self.leases.push_back(lease);
        }
        Some(taken)
    }
}

impl BlockPool {
    pub(crate) fn new(config: &Config, scm_handle: ScmHandle, locations: Locations) -> Self {
        Self(Arc::new(Inner {
            scm_handle,
            locations,
            lease_batch: config.lease_batch,
            lease_batch_max: config.lease_batch_max,
            stocks: Mutex::default(),
            refilling: tokio::sync::Mutex::default(),
            full_since: Mutex::default(),
        }))
    }

    /// Takes blocks from the pool, and refills it if needed. `exclude` lists pipelines on which a
    /// write has failed. Leases on those pipelines are dropped for all writers, because the SCM can
    /// lease blocks on healthy pipelines instead.
    pub(crate) async fn take(
        &self,
        replication: Replication,
        count: u32,
        exclude: &[PipelineId],
        deadline: Instant,
    ) -> Result<Vec<LeasedBlock>, NoBlocks> {
        if count == 0 {
            return Ok(Vec::new());
        }
        if let Some(taken) = self.take_now(replication, count, exclude) {
            return Ok(taken);
        }
        let _one_at_a_time = self.0.refilling.lock().await;
        if let Some(taken) = self.take_now(replication, count, exclude) {
            return Ok(taken);
        }
        self.refill(replication, count, exclude, deadline).await?;
        self.take_now(replication, count, exclude)
            .ok_or_else(|| NoBlocks::Other("the SCM leased too few blocks".to_owned()))
    }

    /// Checks whether blocks can currently be allocated.
    pub(crate) async fn check(
        &self,
        replication: Replication,
        deadline: Instant,
    ) -> Result<(), NoBlocks> {
        let has_some = |pool: &Self| {
            pool.with_stock(replication, |stock, now| {
                stock.forget(now, &[]);
                stock.left() > 0
            })
        };
        if has_some(self) {
            return Ok(());
        }
        let _one_at_a_time = self.0.refilling.lock().await;
        if has_some(self) { Ok(()) } else { self.refill(replication, 1, &[], deadline).await }
    }

    /// Returns whether the SCM has recently refused a lease because the storage is full.
    pub(crate) fn is_storage_full(&self) -> bool {
        self.0.full_since.lock().is_some_and(|since| since.elapsed() < FULL_FOR)
    }

    /// Records whether the storage is full. Logs only changes, not every refused lease.
    fn note_full(&self, is_full: bool) {
        let was_full =
            std::mem::replace(&mut *self.0.full_since.lock(), is_full.then(Instant::now)).is_some();
        match (was_full, is_full) {
            (false, true) => tracing::error!(
                "the storage is full: writes are refused until objects are deleted or disks added"
            ),
            (true, false) => {
                tracing::info!("storage space is available again: writes are accepted")
            }
            _ => {}
        }
        metrics::gauge!("om_storage_full").set(f64::from(u8::from(is_full)));
    }

    fn with_stock<R>(
        &self,
        replication: Replication,
        work: impl FnOnce(&mut Stock, SteadyTime) -> R,
    ) -> R {
        let now = self.0.scm_handle.clock.steady();
        let mut stocks = self.0.stocks.lock();
        let stock = stocks.entry(replication).or_insert_with(|| Stock {
            leases: VecDeque::new(),
            batch: self.0.lease_batch,
            refilled: SteadyTime(0),
            is_refilling: false,
        });
        work(stock, now)
    }

    fn take_now(
        &self,
        replication: Replication,
        count: u32,
        exclude: &[PipelineId],
    ) -> Option<Vec<LeasedBlock>> {
        let (taken, is_low) = self.with_stock(replication, |stock, now| {
            stock.forget(now, exclude);
            if stock.left() < u64::from(count) {
                return (None, false);
            }
            let taken: Vec<LeasedBlock> = (0..count).map_while(|_| stock.take()).collect();
            assert_eq!(taken.len(), count as usize, "the block counters must match the leases");
            let is_low = stock.left() < u64::from(stock.batch / 2) && !stock.is_refilling;
            stock.is_refilling |= is_low;
            (Some(taken), is_low)
        });
        if is_low {
            let pool = self.clone();
            self.0.scm_handle.shutdown.spawn_until(async move {
                let _one_at_a_time = pool.0.refilling.lock().await;
                // `note_full` reports full storage.
                if let Err(NoBlocks::Other(error)) =
                    pool.refill(replication, 0, &[], Instant::now() + SCM_TIMEOUT).await
                {
                    tracing::warn!(
                        %error,
                        "cannot lease blocks from the SCM in advance, will retry"
                    );
                }
                pool.with_stock(replication, |stock, _| stock.is_refilling = false);
            });
        }
        taken
    }

    /// Leases another batch. The caller must hold the `refilling` lock.
    async fn refill(
        &self,
        replication: Replication,
        needed: u32,
        exclude: &[PipelineId],
        deadline: Instant,
    ) -> Result<(), NoBlocks> {
        let batch = self.with_stock(replication, |stock, now| {
            // Adjust the batch size to the load, so that a batch lasts between a second and a
            // minute. This keeps calls to the SCM rare.
            match now.since(stock.refilled) {
                Millis(..1_000) => (stock.batch * 2).min(self.0.lease_batch_max),
                Millis(60_001..) => (stock.batch / 2).max(self.0.lease_batch),
                _ => stock.batch,
            }
        });
        // Measure the lease's lifetime from before the call. The SCM starts counting later, so the
        // pool stops using the blocks before the lease expires.
        let asked = self.0.scm_handle.clock.steady();
        let request =
            LeaseBlocks { replication, count: batch.max(needed), exclude: exclude.to_vec() };
        let leased =
            self.0.scm_handle.scm.lease_blocks(self.0.scm_handle.call(deadline), request).await;
        self.note_full(matches!(leased, Err(CallError::Rejected(LeaseRejected::StorageFull))));
        let leased = leased.map_err(|error| match error {
            CallError::Rejected(LeaseRejected::StorageFull) => NoBlocks::StorageFull,
            CallError::Rejected(rejected) => NoBlocks::Other(rejected.to_string()),
            other => NoBlocks::Other(other.to_string()),
        })?;
        let expires = asked + leased.valid_for.unwrap_or(LEASE_OF_EARLIER_VERSIONS);
        let mut blocks = 0;
        let leases: Vec<Lease> = leased
            .ranges
            .into_iter()
            .filter(|range| range.count > 0)
            .map(|range| {
                blocks += u64::from(range.count);
                let replicas: Arc<[Replica]> = range.replicas.into();
                self.0.locations.learn(range.container, range.pipeline, Arc::clone(&replicas));
                Lease {
                    container: range.container,
                    next: range.first,
                    left: range.count,
                    pipeline: range.pipeline,
                    replicas,
                    expires,
                }
            })
            .collect();
        metrics::counter!("om_blocks_leased_total").increment(blocks);
        // Refused requests do not count as load. Otherwise the first lease after safe mode would be
        // huge, and would send all writes to the first pipeline that has opened.
        self.with_stock(replication, |stock, _| {
            (stock.batch, stock.refilled) = (batch, asked);
            stock.leases.extend(leases);
        });
        Ok(())
    }
}
