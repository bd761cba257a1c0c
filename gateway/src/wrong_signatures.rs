//! Throttles clients that guess signatures.
//!
//! Once an address has sent several wrong signatures for an access key, the responses to further
//! wrong ones are delayed. Correct signatures are never rejected or delayed. The number of attempts
//! is not limited, because anyone could then lock out other clients: access keys are not secret
//! (every presigned URL shows one), and many clients may share the address of a proxy.

use std::net::IpAddr;
use std::time::Duration;

use gateway_core::proxies::client_network;
use gateway_core::{S3Error, S3ErrorCode};
use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use types::{Millis, Timestamp};

/// Number of wrong signatures whose responses are not delayed. A misconfigured client sends a few
/// and stops.
const FREE: u32 = 20;
/// The failure count decreases by one per interval.
const FORGET_EVERY: Millis = Millis(1000);
/// Time by which a response is delayed. Once the response has been sent, the connection is idle and
/// can be closed to make room for another, so the number of delayed responses needs no limit.
const DELAY: Duration = Duration::from_secs(1);
/// Maximum number of (address, access key) pairs to track. This is far more than legitimate clients
/// need, and takes a few MiB. A flood of made-up access keys does not evict a pair that keeps
/// failing.
const MAX_KNOWN: usize = 10_000;
/// Number of characters of an access key to remember. Real access keys are shorter.
const MAX_KEY: usize = 128;

#[derive(Debug)]
pub(crate) struct WrongSignatures {
    known: Mutex<Cache<(Option<IpAddr>, String), Count>>,
}

#[derive(Debug, Clone, Copy)]
struct Count {
    wrong: u32,
    at: Timestamp,
}

impl Count {
    fn after_forgetting(self, now: Timestamp) -> Self {
        let forgotten = u32::try_from(now.since(self.at).0 / FORGET_EVERY.0).unwrap_or(u32::MAX);
        if forgotten == 0 {
            self
        } else {
            Self { wrong: self.wrong.saturating_sub(forgotten), at: now }
        }
    }
}

impl Default for WrongSignatures {
    fn default() -> Self {
        Self { known: Mutex::new(Cache::new(MAX_KNOWN)) }
    }
}

impl WrongSignatures {
    /// Delays the response to a wrong signature if there have been many from the same address for
    /// the same access key. Other errors are not delayed.
    pub(crate) async fn delay(&self, from: Option<IpAddr>, error: &S3Error, now: Timestamp) {
        if error.code() != S3ErrorCode::SignatureDoesNotMatch {
            return;
        }
        let access_key = error
            .fields()
            .iter()
            .find(|(name, _)| *name == "AWSAccessKeyId")
            .map(|(_, key)| key.as_str());
        if self.are_many(from, access_key.unwrap_or_default(), now) {
            metrics::counter!("gateway_wrong_signatures_delayed_total").increment(1);
            tokio::time::sleep(DELAY).await;
        }
    }

    /// Counts one more wrong signature. Returns whether there have already been too many.
    fn are_many(&self, from: Option<IpAddr>, access_key: &str, now: Timestamp) -> bool {
        let who = (from.map(client_network), access_key.chars().take(MAX_KEY).collect());
        let mut known = self.known.lock();
        let Some(mut count) = known.get_mut(&who) else {
            known.insert(who, Count { wrong: 1, at: now });
            return false;
        };
        *count = count.after_forgetting(now);
        let are_many = count.wrong >= FREE;
        if !are_many {
            count.wrong += 1;
        }
        are_many
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;
    use futures_util::stream::FuturesUnordered;

    use super::*;

    const NOW: Timestamp = Timestamp(1_782_864_000_000);

    fn address(last: u8) -> Option<IpAddr> {
        Some(IpAddr::from([203, 0, 113, last]))
    }

    #[test]
    fn only_repeated_wrong_signatures_for_one_key_from_one_address_are_delayed() {
        let wrong = WrongSignatures::default();
        let at_once = |from, key, now| (0..100).filter(|_| !wrong.are_many(from, key, now)).count();
        assert_eq!(at_once(address(1), "a", NOW), FREE as usize);
        assert_eq!(at_once(address(2), "a", NOW), FREE as usize);
        assert_eq!(at_once(address(1), "b", NOW), FREE as usize);
        assert_eq!(at_once(address(1), "a", NOW + Millis(5000)), 5);
    }

    #[tokio::test]
    async fn every_one_of_many_wrong_signatures_is_delayed() {
        let wrong = WrongSignatures::default();
        let error = S3Error::new(S3ErrorCode::SignatureDoesNotMatch).field("AWSAccessKeyId", "a");
        (0..FREE).for_each(|_| assert!(!wrong.are_many(address(1), "a", NOW)));
        let mut answers: FuturesUnordered<_> =
            (0..5000).map(|_| wrong.delay(address(1), &error, NOW)).collect();
        let first = tokio::time::timeout(DELAY / 2, answers.next()).await;
        assert!(first.is_err(), "a response was not delayed");
    }

    #[test]
    fn the_memory_for_known_clients_is_bounded() {
        let wrong = WrongSignatures::default();
        for number in 0..2 * MAX_KNOWN {
            wrong.are_many(None, &format!("{number}{}", "x".repeat(1000)), NOW);
        }
        let known = wrong.known.lock();
        assert!(known.len() <= MAX_KNOWN && known.iter().all(|((_, key), _)| key.len() <= MAX_KEY));
    }
}
