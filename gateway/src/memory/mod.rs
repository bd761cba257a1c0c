//! Limits the total memory that request bodies hold. A second pool does the same for responses.
//!
//! Each upload reserves the minimum memory it needs to make progress before its body is read. It
//! can borrow more, but only while half of the pool is free. A new upload therefore usually gets
//! memory immediately, and a running upload never waits for memory held by other requests.
//!
//! No client can take all of the memory, because each may hold only its share ([`shares`]). While a
//! body is waiting for memory, the clients that hold that memory must sustain a minimum transfer
//! rate, which rises every second ([`Pace`]). Requests below this rate are aborted, slowest first.

mod pace;
mod shares;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use datanode_api::MAX_INLINE_BLOCK;
use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

pub(crate) use pace::{Pace, TooSlow};
pub(crate) use shares::MemoryUser;
use shares::Shares;

/// Per-request overhead for read buffers and request state.
const OVERHEAD: usize = 64 << 10;
/// Maximum size of a piece of a body. Larger pieces are split, so that a reservation always has
/// room for one piece.
pub(crate) const MAX_PIECE: usize = 128 << 10;
/// Memory that an upload needs to make progress. A new block is buffered until it exceeds the
/// inline size limit. One more piece may arrive before the buffer is sent.
const WINDOW: usize = MAX_INLINE_BLOCK + MAX_PIECE;
/// Minimum pool size. Enough for four concurrent uploads.
pub(crate) const MIN_MEMORY: usize = 4 * (WINDOW + OVERHEAD);

/// Interval between checks for slow transfers to abort while a request is waiting for memory.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Minimum transfer rate, in bytes per second, imposed on other clients once a request has been
/// queued for one second. It then doubles every second.
pub(crate) const FIRST_RATE: u64 = 1 << 10;
/// Cap on the required minimum rate. A client that is at least this fast is never disconnected: it
/// may be a legitimate client on a slow link, and sustaining this rate is expensive for an
/// attacker.
pub(crate) const MAX_RATE: u64 = 64 << 10;

#[derive(Debug)]
pub(crate) struct MemoryPool(Mutex<State>);

#[derive(Debug)]
struct State {
    shares: Shares,
    waiting: BTreeMap<MemoryUser, VecDeque<Waiter>>,
    /// Clients that hold memory, each with its transfer rate.
    holders: BTreeMap<u64, (MemoryUser, Arc<Pace>)>,
    next: u64,
    looked: Option<Instant>,
}

#[derive(Debug)]
struct Waiter {
    bytes: usize,
    pace: Arc<Pace>,
    answer: oneshot::Sender<MemoryReservation>,
}

/// Returns how many bytes to reserve for an upload of this size. An unknown size is treated as
/// large.
pub(crate) fn upload_needs(size: Option<u64>) -> usize {
    let size = size.and_then(|size| usize::try_from(size).ok()).unwrap_or(usize::MAX);
    // Encryption makes a small object slightly longer.
    let window = if size <= MAX_INLINE_BLOCK { size + 1024 } else { WINDOW };
    window + OVERHEAD
}

impl MemoryPool {
    pub(crate) fn new(bytes: usize) -> Arc<Self> {
        let shares = Shares::new(bytes);
        let (waiting, holders) = (BTreeMap::new(), BTreeMap::new());
        Arc::new(Self(Mutex::new(State { shares, waiting, holders, next: 0, looked: None })))
    }

    /// Waits for `bytes` bytes of memory. Each user has a separate queue.
    pub(crate) async fn reserve(
        self: &Arc<Self>,
        user: &MemoryUser,
        bytes: usize,
        pace: &Arc<Pace>,
    ) -> MemoryReservation {
        let (answer, mut reservation) = oneshot::channel();
        let undelivered = {
            let mut state = self.0.lock();
            let line = state.waiting.entry(user.clone()).or_default();
            line.push_back(Waiter { bytes, pace: Arc::clone(pace), answer });
            state.serve(self)
        };
        drop(undelivered);
        let mut min_rate = FIRST_RATE;
        loop {
            match tokio::time::timeout(LOOK_EVERY, &mut reservation).await {
                Ok(Ok(reservation)) => return reservation,
                // Unreachable: the pool sends a result to every waiter in its queues.
                Ok(Err(_)) => std::future::pending::<()>().await,
                Err(_) if self.may_look() => self.end_slowest(user, bytes, min_rate),
                Err(_) => {}
            }
            min_rate = (min_rate * 2).min(MAX_RATE);
        }
    }

    /// Reserves memory if it is immediately available to the user.
    pub(crate) fn try_reserve(
        self: &Arc<Self>,
        user: &MemoryUser,
        bytes: usize,
        pace: &Arc<Pace>,
    ) -> Option<MemoryReservation> {
        self.reserve(user, bytes, pace).now_or_never()
    }

    /// Reserves optional memory, but only if plenty is free.
    pub(crate) fn try_reserve_spare(
        self: &Arc<Self>,
        user: &MemoryUser,
        bytes: usize,
        pace: &Arc<Pace>,
    ) -> Option<MemoryReservation> {
        let may = self.0.lock().shares.may_spare(user, bytes);
        may.then(|| self.try_reserve(user, bytes, pace)).flatten()
    }

    /// Returns whether a scan for slow transfers may start now. Scans are rate-limited because each
    /// one visits every reservation holder.
    fn may_look(&self) -> bool {
        let (mut state, now) = (self.0.lock(), Instant::now());
        let may = state.looked.is_none_or(|looked| now.duration_since(looked) >= LOOK_EVERY / 4);
        if may {
            state.looked = Some(now);
        }
        may
    }

    /// Aborts transfers slower than `min_rate`, slowest first, to free memory for the waiting
    /// `user`.
    fn end_slowest(&self, user: &MemoryUser, bytes: usize, min_rate: u64) {
        let now = Instant::now();
        let state = self.0.lock();
        let State { shares, waiting, holders, .. } = &*state;
        let Some(scope) = shares.blocked_by(user, bytes) else { return };
        let is_in_the_way = |holder: &MemoryUser| scope.includes(user, holder);
        let mut slow: Vec<(u64, &Arc<Pace>)> = holders
            .values()
            .filter(|(holder, _)| is_in_the_way(holder))
            .filter_map(|(_, pace)| Some((pace.rate(now)?, pace)))
            .filter(|(rate, _)| *rate < min_rate)
            .collect();
        slow.sort_by_key(|(rate, _)| *rate);
        let needed = waiting.get(user).map_or(1, VecDeque::len);
        for (_, pace) in slow.into_iter().take(needed) {
            metrics::counter!("slow_clients_ended_total", "limit" => "memory").increment(1);
            pace.end();
        }
    }

    fn try_borrow(&self, user: &MemoryUser, bytes: usize) -> bool {
        let mut state = self.0.lock();
        let may = state.shares.may_borrow(user, bytes);
        if may {
            state.shares.take(user, bytes);
        }
        may
    }

    fn give_back(self: &Arc<Self>, user: &MemoryUser, bytes: usize) {
        let undelivered = {
            let mut state = self.0.lock();
            state.shares.give_back(user, bytes);
            state.serve(self)
        };
        drop(undelivered);
    }

    #[cfg(test)]
    fn used(&self) -> usize {
        self.0.lock().shares.used()
    }
}

impl State {
    /// Grants memory to all waiting users whose limits allow it now. The caller must release the
    /// lock before dropping the result, because dropping a [`MemoryReservation`] takes the lock.
    #[must_use]
    fn serve(&mut self, pool: &Arc<MemoryPool>) -> Vec<MemoryReservation> {
        let Self { shares, waiting, holders, next, .. } = self;
        let mut undelivered = Vec::new();
        waiting.retain(|user, line| {
            while let Some(first) = line.front() {
                if !first.answer.is_closed() && !shares.allows(user, first.bytes) {
                    return true;
                }
                let Some(Waiter { bytes, pace, answer }) =
                    line.pop_front().filter(|first| !first.answer.is_closed())
                else {
                    continue;
                };
                shares.take(user, bytes);
                *next += 1;
                holders.insert(*next, (user.clone(), pace));
                let lease = Lease {
                    pool: Arc::clone(pool),
                    id: *next,
                    user: user.clone(),
                    reserved: bytes,
                    held: Mutex::default(),
                    released: Notify::new(),
                };
                undelivered.extend(answer.send(MemoryReservation(Arc::new(lease))).err());
            }
            false
        });
        undelivered
    }
}

/// Memory budget of one body. It is released once this value and all buffers charged to it have
/// been dropped.
#[derive(Debug)]
pub(crate) struct MemoryReservation(Arc<Lease>);

#[derive(Debug)]
struct Lease {
    pool: Arc<MemoryPool>,
    id: u64,
    user: MemoryUser,
    reserved: usize,
    held: Mutex<Usage>,
    /// Notified when held bytes are dropped.
    released: Notify,
}

#[derive(Debug, Default)]
struct Usage {
    bytes: usize,
    borrowed: usize,
}

/// Bytes backed by a memory reservation. They keep the lease alive until their last clone is
/// dropped.
struct ReservedBytes {
    data: Bytes,
    _lease: Arc<Lease>,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

/// Buffer that counts toward [`Usage::bytes`] until its last clone is dropped.
struct CountedBytes {
    data: Bytes,
    lease: Arc<Lease>,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl MemoryReservation {
    /// Attaches the reservation to the bytes, so that the memory stays reserved until they are
    /// dropped.
    pub(crate) fn keep(&self, data: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBytes { data, _lease: Arc::clone(&self.0) })
    }

    /// Charges the data to this body's memory budget if there is room. Otherwise returns the data
    /// as an error.
    pub(crate) fn try_hold(&self, data: Bytes) -> Result<Bytes, Bytes> {
        let lease = &self.0;
        let mut held = lease.held.lock();
        let after = held.bytes + data.len();
        let missing = after.saturating_sub(lease.reserved.saturating_sub(OVERHEAD) + held.borrowed);
        // Always admit the first piece, so that every body can make progress.
        if missing > 0 && held.bytes > 0 {
            if !lease.pool.try_borrow(&lease.user, missing) {
                return Err(data);
            }
            held.borrowed += missing;
        }
        held.bytes = after;
        drop(held);
        Ok(Bytes::from_owner(CountedBytes { data, lease: Arc::clone(lease) }))
    }

    /// Waits until this body's memory budget has room for the data, and then charges the data to
    /// it.
    pub(crate) async fn hold(&self, mut data: Bytes) -> Bytes {
        loop {
            let released = self.0.released.notified();
            match self.try_hold(data) {
                Ok(held) => return held,
                Err(back) => data = back,
            }
            released.await;
        }
    }
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        let lease = &self.lease;
        let surplus = {
            let mut held = lease.held.lock();
            held.bytes -= self.data.len();
            let needed = held.bytes.saturating_sub(lease.reserved.saturating_sub(OVERHEAD));
            let surplus = held.borrowed.saturating_sub(needed);
            held.borrowed -= surplus;
            surplus
        };
        if surplus > 0 {
            lease.pool.give_back(&lease.user, surplus);
        }
        lease.released.notify_waiters();
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.pool.0.lock().holders.remove(&self.id);
        self.pool.give_back(&self.user, self.reserved);
    }
}

#[cfg(test)]
mod tests;
