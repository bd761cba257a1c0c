//! Disconnects slow clients while new connections are waiting.
//!
//! A client that sends or receives very slowly ties up its connection, so a few addresses could
//! exhaust all connections. To prevent this, the gateway enforces a minimum transfer rate whenever
//! all connections are busy and a new one is waiting. The minimum rate rises every second. Slow
//! clients at the address with the most connections are disconnected first. A client that never
//! keeps us waiting is never disconnected.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::table::Source;
use crate::data::{FIRST_RATE, MAX_RATE, Pace};

/// Interval between checks for slow clients while a new connection is waiting for a slot.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Each round disconnects up to 1/50 of the clients. This cap is never less than one.
const PART_ENDED: usize = 50;

/// A listener's clients, one per connection.
#[derive(Debug, Default)]
pub(super) struct Clients(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    clients: BTreeMap<u64, (Source, Arc<Pace>)>,
    next: u64,
}

impl Clients {
    pub(super) fn add(self: &Arc<Self>, source: Source) -> Client {
        let pace = Arc::<Pace>::default();
        let mut state = self.0.lock();
        state.next += 1;
        let id = state.next;
        state.clients.insert(id, (source, Arc::clone(&pace)));
        Client { clients: Arc::clone(self), id, pace }
    }

    /// Disconnects slow clients once a second. The caller drops this future as soon as there is
    /// room.
    pub(super) async fn make_room(&self, listener: &'static str) -> Infallible {
        let mut min_rate = FIRST_RATE;
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let ended = self.end_slowest(min_rate, Instant::now());
            let labels = [("limit", "connections"), ("listener", listener)];
            metrics::counter!("slow_clients_ended_total", &labels).increment(ended as u64);
            min_rate = (min_rate * 2).min(MAX_RATE);
        }
    }

    fn end_slowest(&self, min_rate: u64, now: Instant) -> usize {
        let state = self.0.lock();
        let mut of_source: HashMap<Source, usize> = HashMap::new();
        for (source, _) in state.clients.values() {
            *of_source.entry(*source).or_default() += 1;
        }
        let rank =
            |source: &Source| source.rank(of_source.get(source).copied().unwrap_or_default());
        let mut slow: Vec<_> = state
            .clients
            .values()
            .filter_map(|(source, pace)| Some((Reverse(rank(source)), pace.rate(now)?, pace)))
            .filter(|(_, rate, _)| *rate < min_rate)
            .collect();
        slow.sort_by_key(|(rank, rate, _)| (*rank, *rate));
        slow.truncate((state.clients.len() / PART_ENDED).max(1));
        slow.iter().for_each(|(_, _, pace)| pace.end());
        slow.len()
    }
}

/// Registration of an open connection's client. Removed from [`Clients`] on drop.
#[derive(Debug)]
pub(super) struct Client {
    clients: Arc<Clients>,
    id: u64,
    pace: Arc<Pace>,
}

impl Client {
    pub(super) fn pace(&self) -> &Arc<Pace> {
        &self.pace
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.clients.0.lock().clients.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn the_slowest_of_the_address_with_the_most_connections_ends_first() {
        let clients = Arc::<Clients>::default();
        let began = Instant::now();
        let now = began + Duration::from_secs(10);
        // Adds a client that sends `rate` bytes per second, measured over ten seconds. If `rate` is
        // `None`, the gateway never waits for this client.
        let add = |last, rate: Option<u64>| {
            let client = clients.add(Source::client(IpAddr::from([203, 0, 113, last])));
            if let Some(rate) = rate {
                client.pace().wait(began);
                client.pace().received(rate * 10, now).expect("less than a minute of waiting");
            }
            client
        };
        let has_ended = |client: &Client| client.pace().ended().now_or_never().is_some();
        let honest = [add(1, Some(100)), add(2, None)];
        let busy = [add(3, Some(900)), add(3, Some(600)), add(3, Some(100_000)), add(3, None)];
        assert_eq!(clients.end_slowest(500, now), 1);
        assert!(has_ended(&honest[0]), "the slowest client is disconnected");
        drop(honest);
        assert_eq!(clients.end_slowest(1000, now), 1);
        assert_eq!(busy.each_ref().map(has_ended), [false, true, false, false]);
        let slow = add(4, Some(10));
        drop(busy);
        assert_eq!(clients.end_slowest(1000, now), 1);
        assert!(has_ended(&slow));
        drop(slow);
        assert!(clients.0.lock().clients.is_empty());
    }
}
