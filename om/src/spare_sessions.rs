//! Write sessions that are recorded in the log before a write asks for them.
//!
//! A write may use a block only after the log has recorded it. Otherwise, a crash of the leader
//! would leave a block on the datanodes that the OM never frees. Waiting for this record adds a
//! sync to the latency of the write. For a busy bucket, each write therefore prepares the session
//! of a later write in the background.
//!
//! A spare session is an ordinary session with one block. After a crash or a change of the leader,
//! it expires like any other.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use om_core::rows::Session;
use om_core::{ExpireSessions, OpenSession};
use parking_lot::Mutex;
use runtime::Shutdown;
use types::{BucketId, ObjectId, Replication, Timestamp};

use crate::blocks::{BlockPool, LeasedBlock};
use crate::clock::OmClock;
use crate::ids::ObjectIds;
use crate::log::{Log, TIMEOUT, propose};

/// Time after which an unused session is closed, and a bucket without writes is no longer busy.
const MAX_AGE: Duration = Duration::from_secs(1);

/// A session that a majority has stored, and its block.
#[derive(Debug)]
pub(crate) struct Spare {
    pub(crate) session: Session,
    pub(crate) block: LeasedBlock,
    prepared: Instant,
}

struct Stock {
    /// Oldest first. Each write adds at most one, so their number follows the number of writers.
    spares: VecDeque<Spare>,
    /// Number of writes since the bucket was last idle.
    writes: u32,
    last_write: Instant,
}

pub(crate) struct SpareSessions {
    log: Log,
    ids: ObjectIds,
    pool: BlockPool,
    clock: Arc<OmClock>,
    shutdown: Shutdown,
    busy_after: u32,
    stocks: Mutex<HashMap<(BucketId, Replication), Stock>>,
}

impl SpareSessions {
    pub(crate) fn start(
        busy_after: u32,
        log: Log,
        ids: ObjectIds,
        pool: BlockPool,
        clock: Arc<OmClock>,
        shutdown: Shutdown,
    ) -> Arc<Self> {
        let stocks = Mutex::default();
        let spares = Arc::new(Self { log, ids, pool, clock, shutdown, busy_after, stocks });
        spares.shutdown.spawn_until(Arc::clone(&spares).close_unused());
        spares
    }

    /// Returns a session for a write of one unencrypted block in the class STANDARD. If there is
    /// none, the write must open its own.
    pub(crate) fn take(
        self: &Arc<Self>,
        bucket: BucketId,
        replication: Replication,
    ) -> Option<Spare> {
        let (now, stamp) = (Instant::now(), self.clock.stamp());
        // After a clock jump, a new session can look old, and may already have expired.
        let is_fresh = |spare: &Spare| {
            let age = Duration::from_millis(stamp.0.abs_diff(spare.session.opened.0));
            now - spare.prepared < MAX_AGE && age < MAX_AGE + TIMEOUT
        };
        let mut stocks = self.stocks.lock();
        let new = || Stock { spares: VecDeque::new(), writes: 0, last_write: now };
        let stock = stocks.entry((bucket, replication)).or_insert_with(new);
        let earlier = if now - stock.last_write < MAX_AGE { stock.writes } else { 0 };
        (stock.writes, stock.last_write) = (earlier.saturating_add(1), now);
        let spare = stock.spares.iter().position(is_fresh).and_then(|at| stock.spares.remove(at));
        drop(stocks);
        if earlier >= self.busy_after {
            self.shutdown.spawn_until(Arc::clone(self).prepare(bucket, replication));
        }
        spare.inspect(|_| metrics::counter!("om_spare_sessions_used_total").increment(1))
    }

    /// Adds a session to the stock. After a failure, a later write waits for its own session.
    async fn prepare(self: Arc<Self>, bucket: BucketId, replication: Replication) -> Option<()> {
        let deadline = Instant::now() + TIMEOUT;
        let object = self.ids.next(deadline).await.ok()?;
        let block = self.pool.take(replication, 1, &[], deadline).await.ok()?.pop()?;
        let session = Session { object, bucket, opened: self.clock.stamp() };
        let open =
            OpenSession { session, blocks: vec![block.block], encryption: None, storage: None };
        self.log.propose(None, open, deadline).await.ok()?;
        let prepared = Instant::now();
        let new = || Stock { spares: VecDeque::new(), writes: 0, last_write: prepared };
        let mut stocks = self.stocks.lock();
        let stock = stocks.entry((bucket, replication)).or_insert_with(new);
        stock.spares.push_back(Spare { session, block, prepared });
        Some(())
    }

    async fn close_unused(self: Arc<Self>) {
        loop {
            tokio::time::sleep(MAX_AGE).await;
            let objects = self.remove_unused();
            if !objects.is_empty() {
                let (opened_before, now) = (Timestamp(u64::MAX), self.clock.stamp());
                // If this fails, the sessions expire after their lifetime.
                let _ = propose(&self.log, ExpireSessions { objects, opened_before, now }).await;
            }
        }
    }

    fn remove_unused(&self) -> Vec<ObjectId> {
        let (now, mut unused) = (Instant::now(), Vec::new());
        self.stocks.lock().retain(|_, stock| {
            let old = stock.spares.partition_point(|spare| now - spare.prepared >= MAX_AGE);
            unused.extend(stock.spares.drain(..old).map(|spare| spare.session.object));
            !stock.spares.is_empty() || now - stock.last_write < MAX_AGE
        });
        unused
    }
}
