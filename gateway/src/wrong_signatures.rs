//! Throttles clients that guess signatures.
//!
//! Once an address has sent several bad signatures for an access key, its requests for that key are
//! serialized: each must wait for its turn. A request waits whether or not its signature is valid,
//! so opening more connections yields no extra guesses, and a client that disconnects early learns
//! nothing. Responses to bad signatures are delayed further, which slows down a client with few
//! connections.
//!
//! No correct signature is ever rejected, because anyone could then lock out other clients: access
//! keys are not secret (every presigned URL shows one), and many clients may share the address of a
//! proxy. For the same reason, an address that has recently signed correctly with the key bypasses
//! the queue. An attacker who shares such an address is subject only to the delay.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gateway_core::proxies::client_network;
use gateway_core::{S3Error, S3ErrorCode};
use parking_lot::Mutex;
use quick_cache::{sync, unsync};
use types::{Millis, SteadyTime};

/// Number of bad signatures tolerated before throttling starts. A misconfigured client sends a few
/// and stops.
const FREE: u32 = 20;
/// The failure count decreases by one per interval.
const FORGET_EVERY: Millis = Millis(1000);
/// Time that each throttled request holds the lock, which caps guessing at 100 attempts per second.
/// It is short because a legitimate client's first request may queue behind every connection that
/// an attacker has open from the same address.
const TURN: Duration = Duration::from_millis(10);
/// Delay added to throttled responses. Once the response has been sent, the connection is idle and
/// can be closed to make room for another, so the number of delayed responses needs no limit.
const DELAY: Duration = Duration::from_secs(1);
/// How long an address is exempt from the throttling queue after sending a valid signature.
const PROVEN_FOR: Millis = Millis(24 * 3_600_000);
/// Minimum age of an exemption before it is renewed, so that most requests avoid a cache write.
const RENEW_AFTER: Millis = Millis(60_000);
/// Maximum number of (address, access key) pairs in each table. They take a few MiB. A flood of
/// made-up access keys does not evict a pair that keeps failing.
const MAX_KNOWN: usize = 10_000;

/// Throttling state, keyed by a hash of the (address, access key) pair.
#[derive(Debug)]
pub(crate) struct WrongSignatures {
    hasher: RandomState,
    failing: Mutex<unsync::Cache<u64, Failures>>,
    /// Time of a recent correct signature.
    proven: sync::Cache<u64, SteadyTime>,
}

#[derive(Debug)]
struct Failures {
    count: u32,
    at: SteadyTime,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Default for WrongSignatures {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            failing: Mutex::new(unsync::Cache::new(MAX_KNOWN)),
            proven: sync::Cache::new(MAX_KNOWN),
        }
    }
}

impl WrongSignatures {
    /// Records the result of a signature check, and waits until it may be revealed to the client.
    /// `error` is `None` for a valid signature. All errors are throttled, because some, such as an
    /// invalid session token, reveal that the signature was valid.
    pub(crate) async fn take_turn(
        &self,
        from: Option<IpAddr>,
        access_key: &str,
        error: Option<&S3Error>,
        now: SteadyTime,
    ) {
        let pair = self.pair(from, access_key);
        let proven_within = |span| self.proven.get(&pair).is_some_and(|at| now.since(at) < span);
        if error.is_none() && proven_within(RENEW_AFTER) {
            return;
        }
        if let Some(turn) = self.count(pair, error, now)
            && !proven_within(PROVEN_FOR)
        {
            let _turn = turn.lock().await;
            if !proven_within(PROVEN_FOR) {
                tokio::time::sleep(TURN).await;
            }
        }
        if error.is_none() {
            self.proven.insert(pair, now);
        }
    }

    /// Delays the response to a bad signature if this address has sent too many for the same access
    /// key. Other errors are not delayed.
    pub(crate) async fn delay(&self, from: Option<IpAddr>, error: &S3Error) {
        let access_key = error.fields().iter().find(|(name, _)| *name == "AWSAccessKeyId");
        let pair = self.pair(from, access_key.map_or("", |(_, key)| key.as_str()));
        let are_many = self.failing.lock().get(&pair).is_some_and(|failures| failures.count > FREE);
        if are_many && is_mismatch(error) {
            metrics::counter!("gateway_wrong_signatures_delayed_total").increment(1);
            tokio::time::sleep(DELAY).await;
        }
    }

    fn pair(&self, from: Option<IpAddr>, access_key: &str) -> u64 {
        self.hasher.hash_one((from.map(client_network), access_key))
    }

    /// Counts the error if it is a signature mismatch. Once there have been too many, returns the
    /// lock that serializes requests.
    fn count(
        &self,
        pair: u64,
        error: Option<&S3Error>,
        now: SteadyTime,
    ) -> Option<Arc<tokio::sync::Mutex<()>>> {
        let is_wrong = error.is_some_and(is_mismatch);
        let mut failing = self.failing.lock();
        let Some(mut failures) = failing.get_mut(&pair) else {
            if is_wrong {
                failing.insert(pair, Failures { count: 1, at: now, turn: Arc::default() });
            }
            return None;
        };
        let forgotten =
            u32::try_from(now.since(failures.at).0 / FORGET_EVERY.0).unwrap_or(u32::MAX);
        if forgotten > 0 {
            failures.at = now;
        }
        let before = failures.count.saturating_sub(forgotten);
        failures.count = (before + u32::from(is_wrong)).min(FREE + 1);
        (before >= FREE).then(|| Arc::clone(&failures.turn))
    }
}

fn is_mismatch(error: &S3Error) -> bool {
    error.code() == S3ErrorCode::SignatureDoesNotMatch
}

#[cfg(test)]
mod tests {
    use futures_util::stream::FuturesUnordered;
    use futures_util::{FutureExt, StreamExt};

    use super::*;

    const NOW: SteadyTime = SteadyTime(0);

    fn address(last: u8) -> Option<IpAddr> {
        Some(IpAddr::from([203, 0, 113, last]))
    }

    fn mismatch() -> S3Error {
        S3Error::new(S3ErrorCode::SignatureDoesNotMatch).field("AWSAccessKeyId", "a")
    }

    /// Submits 100 guesses without waiting, and returns how many were answered.
    fn guess(wrong: &WrongSignatures, from: u8, key: &str, now: SteadyTime) -> usize {
        let error = mismatch();
        (0..100)
            .filter_map(|_| wrong.take_turn(address(from), key, Some(&error), now).now_or_never())
            .count()
    }

    #[tokio::test]
    async fn only_repeated_wrong_signatures_for_one_key_from_one_address_are_delayed() {
        let wrong = WrongSignatures::default();
        assert_eq!(guess(&wrong, 1, "a", NOW), FREE as usize);
        assert_eq!(guess(&wrong, 2, "a", NOW), FREE as usize);
        assert_eq!(guess(&wrong, 1, "b", NOW), FREE as usize);
        assert_eq!(guess(&wrong, 1, "a", SteadyTime(5000)), 4);
    }

    #[tokio::test]
    async fn every_one_of_many_wrong_signatures_is_delayed() {
        let (wrong, error) = (WrongSignatures::default(), mismatch());
        guess(&wrong, 1, "a", NOW);
        let mut answers: FuturesUnordered<_> =
            (0..5000).map(|_| wrong.delay(address(1), &error)).collect();
        let first = tokio::time::timeout(DELAY / 2, answers.next()).await;
        assert!(first.is_err(), "a response was not delayed");
    }

    #[tokio::test]
    async fn many_connections_do_not_give_more_guesses() {
        let (wrong, error) = (WrongSignatures::default(), mismatch());
        guess(&wrong, 1, "a", NOW);
        let began = std::time::Instant::now();
        let guesses: FuturesUnordered<_> =
            (0..2500).map(|_| wrong.take_turn(address(1), "a", Some(&error), NOW)).collect();
        guesses.take(30).count().await;
        assert!(began.elapsed() >= 30 * TURN);
    }

    #[tokio::test]
    async fn a_right_guess_waits_like_a_wrong_one_and_an_honest_client_waits_only_once() {
        let (wrong, token) = (WrongSignatures::default(), S3Error::new(S3ErrorCode::InvalidToken));
        let waits = |error| wrong.take_turn(address(1), "a", error, NOW).now_or_never().is_none();
        guess(&wrong, 1, "a", NOW);
        assert!([None, Some(&token), None].into_iter().all(waits));
        wrong.take_turn(address(1), "a", None, NOW).await;
        guess(&wrong, 1, "a", NOW);
        assert!(!waits(None));
        assert_eq!(guess(&wrong, 1, "a", SteadyTime(PROVEN_FOR.0)), FREE as usize);
    }

    #[test]
    fn the_memory_for_known_clients_is_bounded() {
        let (wrong, error) = (WrongSignatures::default(), mismatch());
        for pair in 0..2 * MAX_KNOWN as u64 {
            wrong.count(pair, Some(&error), NOW);
        }
        assert!(wrong.failing.lock().len() <= MAX_KNOWN);
    }
}
