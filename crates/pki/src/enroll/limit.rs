//! Rate-limits failed join token proofs per source address.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quick_cache::unsync::Cache;

/// Maximum number of invalid proofs per address per minute. The token cannot be guessed, but
/// without a limit, an attacker could flood the log and waste CPU time.
const WRONG_PER_WINDOW: u32 = 10;
const WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of addresses to track. Evicting an address resets its failure count.
const MAX_ADDRESSES: usize = 4096;

#[derive(Debug)]
pub(crate) struct WrongProofs(Mutex<Cache<IpAddr, (Instant, u32)>>);

impl Default for WrongProofs {
    fn default() -> Self {
        Self(Mutex::new(Cache::new(MAX_ADDRESSES)))
    }
}

impl WrongProofs {
    pub(crate) fn too_many_from(&self, address: IpAddr, now: Instant) -> bool {
        let wrong = self.0.lock();
        wrong.get(&address).is_some_and(|(since, count)| {
            now.duration_since(*since) < WINDOW && *count >= WRONG_PER_WINDOW
        })
    }

    pub(crate) fn note(&self, address: IpAddr, now: Instant) {
        let mut wrong = self.0.lock();
        let counted =
            wrong.get(&address).copied().filter(|(since, _)| now.duration_since(*since) < WINDOW);
        let (since, count) = counted.unwrap_or((now, 0));
        wrong.insert(address, (since, count.saturating_add(1)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_with_too_many_wrong_proofs_is_blocked_for_a_minute() {
        let wrong = WrongProofs::default();
        let (one, other) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let start = Instant::now();
        for _ in 0..WRONG_PER_WINDOW {
            assert!(!wrong.too_many_from(one, start));
            wrong.note(one, start);
        }
        assert!(wrong.too_many_from(one, start));
        assert!(!wrong.too_many_from(other, start));
        assert!(!wrong.too_many_from(one, start + WINDOW));
    }

    #[test]
    fn the_number_of_remembered_addresses_is_limited() {
        let wrong = WrongProofs::default();
        for number in 0..3 * MAX_ADDRESSES as u32 {
            wrong.note(IpAddr::from(number.to_be_bytes()), Instant::now());
        }
        assert!(wrong.0.lock().len() <= MAX_ADDRESSES);
    }
}
