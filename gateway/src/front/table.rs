//! Open connections of a listener, grouped by source address.
//!
//! Each address may hold only a share of the connections. When there is no room for a new
//! connection, the table evicts the oldest idle connection of one address: the new connection's own
//! address if that is at its limit, or else the address with the most idle connections. A client
//! that floods the server with idle connections therefore evicts only its own, and a request in
//! progress is never interrupted.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use gateway_core::proxies::client_network;
use parking_lot::Mutex;
use tokio::sync::Notify;

#[derive(Debug)]
pub(crate) struct ConnectionTable {
    max: usize,
    max_per_address: usize,
    state: Mutex<State>,
    /// Notified when a connection ends or becomes idle.
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    open: usize,
    sources: HashMap<Source, Connections>,
    /// Source addresses that have idle connections, ordered by rank. The highest-ranked source is
    /// evicted from first.
    idle: BTreeSet<(Rank, Source)>,
    /// Sequence number most recently given to an idle connection. The numbers order idle
    /// connections by age.
    next: u64,
}

#[derive(Debug, Default)]
struct Connections {
    open: usize,
    idle: BTreeMap<u64, Arc<Notify>>,
}

/// A source's eviction priority: the highest rank is evicted first. Trusted proxies rank lowest,
/// because their connections serve many clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    is_client: bool,
    idle: usize,
}

/// Origin of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Source {
    Client(IpAddr),
    /// A trusted proxy, which has no connection limit.
    Proxy(IpAddr),
}

impl Source {
    pub(crate) fn client(address: IpAddr) -> Self {
        Self::Client(client_network(address))
    }

    pub(crate) fn rank(self, idle: usize) -> Rank {
        Rank { is_client: matches!(self, Self::Client(_)), idle }
    }
}

/// The address is at its connection limit, and all of its connections are busy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AddressIsFull;

/// The connection must close without serving the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the idle connection was closed to make room for another one")]
pub(crate) struct Evicted;

impl ConnectionTable {
    pub(crate) fn new(max: usize, max_per_address: usize) -> Arc<Self> {
        Arc::new(Self { max, max_per_address, state: Mutex::default(), changed: Notify::new() })
    }

    /// Waits until every connection has ended.
    pub(crate) async fn is_empty(&self) {
        self.wait_for(|| (self.state.lock().open == 0).then_some(())).await;
    }

    /// Reserves a slot for a new connection, which is idle until its first request. If the table is
    /// full and every connection is busy, waits for a request to finish.
    pub(crate) async fn admit(
        self: &Arc<Self>,
        source: Source,
    ) -> Result<ConnectionSlot, AddressIsFull> {
        self.wait_for(|| self.try_admit(source).transpose()).await
    }

    async fn wait_for<T>(&self, find: impl Fn() -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = find() {
                return found;
            }
            changed.await;
        }
    }

    /// Reserves a slot, and closes an idle connection if necessary. Returns `None` if the table is
    /// full and no connection is idle.
    fn try_admit(
        self: &Arc<Self>,
        source: Source,
    ) -> Result<Option<ConnectionSlot>, AddressIsFull> {
        let mut state = self.state.lock();
        let held = state.sources.get(&source).map_or(0, |connections| connections.open);
        if matches!(source, Source::Client(_)) && held >= self.max_per_address {
            if !state.close_oldest_idle(source) {
                return Err(AddressIsFull);
            }
        } else if state.open >= self.max {
            let Some((_, busiest)) = state.idle.last().copied() else { return Ok(None) };
            state.close_oldest_idle(busiest);
        }
        state.open += 1;
        state.sources.entry(source).or_default().open += 1;
        let close = Arc::new(Notify::new());
        let idle = Mutex::new(Some(state.set_idle(source, &close)));
        let requests = Mutex::new(0);
        Ok(Some(ConnectionSlot { table: Arc::clone(self), source, close, idle, requests }))
    }

    /// Closes an idle connection to free a file descriptor.
    pub(crate) fn make_room(&self) {
        let mut state = self.state.lock();
        if let Some((_, busiest)) = state.idle.last().copied() {
            state.close_oldest_idle(busiest);
        }
    }

    #[cfg(test)]
    fn open(&self) -> usize {
        self.state.lock().open
    }
}

impl State {
    fn set_idle(&mut self, source: Source, close: &Arc<Notify>) -> u64 {
        self.next += 1;
        let since = self.next;
        self.change(source, |connections| connections.idle.insert(since, Arc::clone(close)));
        since
    }

    /// Marks a connection as busy. Returns whether it was still idle; if not, it had already been
    /// told to close.
    fn set_busy(&mut self, source: Source, since: u64) -> bool {
        self.change(source, |connections| connections.idle.remove(&since)).flatten().is_some()
    }

    fn close_oldest_idle(&mut self, source: Source) -> bool {
        let Some((_, close)) =
            self.change(source, |connections| connections.idle.pop_first()).flatten()
        else {
            return false;
        };
        // The connection takes a moment to close, but its slot is free at once.
        self.end(source);
        close.notify_one();
        true
    }

    fn end(&mut self, source: Source) {
        self.open -= 1;
        self.change(source, |connections| connections.open -= 1);
        if self.sources.get(&source).is_some_and(|connections| connections.open == 0) {
            self.sources.remove(&source);
        }
    }

    /// Updates a source's connections and its position in the eviction order.
    fn change<T>(
        &mut self,
        source: Source,
        change: impl FnOnce(&mut Connections) -> T,
    ) -> Option<T> {
        let connections = self.sources.get_mut(&source)?;
        let before = connections.idle.len();
        let changed = change(connections);
        let after = connections.idle.len();
        if before != after {
            self.idle.remove(&(source.rank(before), source));
            if after > 0 {
                self.idle.insert((source.rank(after), source));
            }
        }
        Some(changed)
    }
}

/// A connection's slot in the table, freed on drop.
#[derive(Debug)]
pub(crate) struct ConnectionSlot {
    table: Arc<ConnectionTable>,
    source: Source,
    close: Arc<Notify>,
    /// Sequence number assigned when the connection went idle. `None` while a request is in
    /// progress.
    idle: Mutex<Option<u64>>,
    /// Number of requests in progress. Ozone's clients send several at once. Locked before `idle`.
    requests: Mutex<usize>,
}

impl ConnectionSlot {
    /// Resolves when the connection is evicted to make room for another.
    pub(crate) async fn must_close(&self) {
        self.close.notified().await;
    }

    /// Marks the connection as busy until the returned value is dropped. Fails if the connection
    /// was evicted just before the request arrived, because another one already has its slot.
    pub(crate) fn busy(self: &Arc<Self>) -> Result<Busy, Evicted> {
        let mut requests = self.requests.lock();
        let mut idle = self.idle.lock();
        if idle.is_some_and(|since| !self.table.state.lock().set_busy(self.source, since)) {
            return Err(Evicted);
        }
        *idle = None;
        *requests += 1;
        Ok(Busy(Arc::clone(self)))
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut state = self.table.state.lock();
        let was_closed =
            self.idle.get_mut().is_some_and(|since| !state.set_busy(self.source, since));
        if !was_closed {
            state.end(self.source);
        }
        drop(state);
        self.table.changed.notify_waiters();
    }
}

/// A request in progress on a connection.
#[derive(Debug)]
pub(crate) struct Busy(Arc<ConnectionSlot>);

impl Drop for Busy {
    fn drop(&mut self) {
        let ConnectionSlot { table, source, close, idle, requests } = self.0.as_ref();
        let mut requests = requests.lock();
        *requests -= 1;
        if *requests > 0 {
            return;
        }
        let since = table.state.lock().set_idle(*source, close);
        *idle.lock() = Some(since);
        table.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn client(last: u8) -> Source {
        Source::client(IpAddr::from([203, 0, 113, last]))
    }

    fn admit(table: &Arc<ConnectionTable>, source: Source) -> ConnectionSlot {
        table.try_admit(source).expect("the address is below its limit").expect("room")
    }

    fn is_closed(slot: &ConnectionSlot) -> bool {
        slot.must_close().now_or_never().is_some()
    }

    #[test]
    fn an_address_that_fills_the_table_loses_its_own_oldest_idle_connection() {
        let table = ConnectionTable::new(4, 10);
        let honest = admit(&table, client(1));
        let silent: Vec<_> = (0..3).map(|_| admit(&table, client(2))).collect();
        let another = admit(&table, client(3));
        assert!(
            is_closed(&silent[0])
                && !is_closed(&silent[1])
                && !is_closed(&honest)
                && !is_closed(&another)
        );
        assert_eq!(table.open(), 4);
        drop((silent, honest, another));
        assert_eq!(table.open(), 0);
        assert!(table.state.lock().sources.is_empty() && table.state.lock().idle.is_empty());
    }

    #[test]
    fn an_address_has_its_own_limit_and_never_loses_a_request() {
        let table = ConnectionTable::new(10, 2);
        let (first, second) = (admit(&table, client(1)), admit(&table, client(1)));
        let (first, second) = (Arc::new(first), Arc::new(second));
        let under_way = first.busy();
        let third = Arc::new(admit(&table, client(1)));
        assert!(!is_closed(&first) && is_closed(&second));
        let more = third.busy();
        assert_eq!(table.try_admit(client(1)).err(), Some(AddressIsFull));
        drop(admit(&table, client(2)));
        drop(under_way);
        let _fourth = admit(&table, client(1));
        assert!(is_closed(&first));
        drop(more);
    }

    #[test]
    fn a_trusted_proxy_has_no_limit_of_its_own_and_loses_its_connections_last() {
        let table = ConnectionTable::new(5, 1);
        let proxy = Source::Proxy(IpAddr::from([10, 0, 0, 1]));
        let proxied: Vec<_> = (0..4).map(|_| admit(&table, proxy)).collect();
        let direct = admit(&table, client(1));
        let _more = admit(&table, proxy);
        assert!(is_closed(&direct) && proxied.iter().all(|slot| !is_closed(slot)));
    }

    #[test]
    fn a_connection_waits_until_another_has_no_request() {
        let table = ConnectionTable::new(1, 1);
        let slot = Arc::new(admit(&table, client(1)));
        let under_way = slot.busy();
        let mut waiting = Box::pin(table.admit(client(2)));
        assert!((&mut waiting).now_or_never().is_none());
        assert_eq!(table.open(), 1);
        drop(under_way);
        let admitted = waiting.now_or_never().expect("an idle connection makes room");
        assert!(is_closed(&slot) && table.is_empty().now_or_never().is_none());
        drop((slot, admitted));
        assert!(table.is_empty().now_or_never().is_some());
    }

    #[test]
    fn a_request_on_an_evicted_connection_does_not_exceed_the_limit() {
        let table = ConnectionTable::new(1, 1);
        let slot = Arc::new(admit(&table, client(1)));
        let other = admit(&table, client(2));
        assert_eq!(slot.busy().err(), Some(Evicted));
        assert_eq!(table.open(), 1);
        drop(slot);
        assert_eq!(table.open(), 1);
        drop(other);
        assert_eq!(table.open(), 0);
    }

    #[test]
    fn a_connection_is_busy_until_its_last_request_ends() {
        let table = ConnectionTable::new(1, 1);
        let slot = Arc::new(admit(&table, client(1)));
        let (first, second) = (slot.busy(), slot.busy());
        drop(first);
        table.make_room();
        assert!(slot.must_close().now_or_never().is_none());
        drop(second);
        table.make_room();
        assert!(slot.must_close().now_or_never().is_some());
    }

    #[test]
    fn addresses_of_one_ipv6_network_are_one_client() {
        let parse = |text: &str| Source::client(text.parse().expect("an address"));
        assert_eq!(parse("2001:db8::1"), parse("2001:db8::ffff:1"));
        assert_ne!(parse("2001:db8::1"), parse("2001:db8:0:1::1"));
    }
}
