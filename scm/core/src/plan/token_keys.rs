//! Lifecycle of block token signing keys: which key is active, when the next key is created, and
//! which keys are removed.
//!
//! Every datanode must be able to verify every valid token at any time. Two rules ensure this,
//! whatever the wall clocks show:
//!
//! - Tokens are signed only with a key that every datanode already knows. A new key is therefore
//!   not used until it is *active*, which means that all datanodes have had time to receive it.
//!   Until then, the previous key is used.
//! - A key is removed only after its successor has been in use for longer than the maximum lifetime
//!   of a token.
//!
//! The leader's monotonic clock measures both periods. Wall clocks only decide when a rotation is
//! due, and an early or late rotation does no harm. A new leader starts measuring from zero, and
//! therefore keeps keys for longer.

use std::collections::BTreeMap;

use types::{Millis, Timestamp};

use crate::rows::TokenKeyRow;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyPolicy {
    /// Age at which a key is rotated.
    pub rotate_after: Millis,
    /// Time between the creation of a key and its first use for signing. It must be at least
    /// several heartbeat intervals, so that all datanodes receive the key in time.
    pub activate_after: Millis,
    /// How long a key is kept after its successor has become active. It must exceed the maximum
    /// lifetime of a token.
    pub keep_for: Millis,
}

/// Maximum number of keys to retain. Beyond this limit, the oldest keys are removed early.
/// Otherwise, a cluster whose leader changes every hour would accumulate keys forever. Rotations
/// are at least `activate_after` apart, so the active signing key is never removed.
const MAX_KEYS: usize = 16;

impl KeyPolicy {
    /// Creates a key at the time `now`. Its expiry dates are used only by members running earlier
    /// releases.
    pub fn key(&self, secret: [u8; 32], now: Timestamp) -> TokenKeyRow {
        let seals_until = now + self.rotate_after;
        TokenKeyRow { secret, seals_from: now, seals_until, expires: seals_until + self.keep_for }
    }
}

/// All keys, oldest first.
type Keys = [(u32, TokenKeyRow)];

/// Age of each key, counted from when this leader first saw it.
#[derive(Debug, Clone, Default)]
pub struct KeyAges {
    now: Millis,
    known_since: BTreeMap<u32, Millis>,
}

/// A rotation that is due: a new key is added, and the keys in `drop` are removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rotation {
    pub drop: Vec<u32>,
}

impl KeyAges {
    /// Starts tracking the age of each new key, and forgets removed keys. `uptime` is the leader's
    /// monotonic clock.
    pub fn update(&mut self, keys: &Keys, uptime: Millis) {
        self.now = uptime;
        self.known_since.retain(|id, _| keys.iter().any(|(known, _)| known == id));
        for (id, _) in keys {
            self.known_since.entry(*id).or_insert(uptime);
        }
    }

    fn age(&self, id: u32) -> Millis {
        let since = self.known_since.get(&id).copied().unwrap_or(self.now);
        Millis(self.now.0.saturating_sub(since.0))
    }

    /// Returns the signing key, or `None` if there are no keys.
    pub fn sealing<'k>(
        &self,
        keys: &'k Keys,
        policy: &KeyPolicy,
    ) -> Option<&'k (u32, TokenKeyRow)> {
        match keys {
            [.., before, newest] if self.age(newest.0) < policy.activate_after => Some(before),
            // The newest key is now active, or it is the only one. If there is only one key, it can
            // be used immediately, because datanodes accept no writes until they have received it.
            [.., newest] => Some(newest),
            [] => None,
        }
    }

    /// Returns the rotation that is due, if any. `now` is the wall clock.
    pub fn rotation(&self, keys: &Keys, now: Timestamp, policy: &KeyPolicy) -> Option<Rotation> {
        let Some((newest, row)) = keys.last() else {
            return Some(Rotation { drop: Vec::new() });
        };
        let is_old = now.since(row.seals_from) >= policy.rotate_after;
        // If the newest key's date is in the future, the key was created by a leader whose clock
        // was ahead. Replace the key now, because it would otherwise stay in use until long after
        // that date.
        let is_from_the_future = row.seals_from.since(now) > policy.activate_after;
        if self.age(*newest) < policy.activate_after || !(is_old || is_from_the_future) {
            return None;
        }
        let is_replaced =
            |successor: u32| self.age(successor).0 >= policy.activate_after.0 + policy.keep_for.0;
        let surplus = keys.len().saturating_sub(MAX_KEYS - 1);
        let pairs = keys.iter().zip(keys.iter().skip(1)).enumerate();
        let drop = pairs.filter(|(at, (_, successor))| *at < surplus || is_replaced(successor.0));
        Some(Rotation { drop: drop.map(|(_, (key, _))| key.0).collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000;
    const HOUR: u64 = 3_600 * SECOND;
    const POLICY: KeyPolicy = KeyPolicy {
        rotate_after: Millis(24 * HOUR),
        activate_after: Millis(60 * SECOND),
        keep_for: Millis(24 * HOUR),
    };
    const START: u64 = 1_790_000_000_000;

    /// A leader whose wall clock may be wrong.
    struct Leader {
        keys: Vec<(u32, TokenKeyRow)>,
        ages: KeyAges,
        uptime: u64,
        ahead: i64,
        /// Time at which each key became known to all running datanodes.
        announced: BTreeMap<u32, u64>,
        sealed: BTreeMap<u32, u64>,
    }

    impl Leader {
        fn new() -> Self {
            let mut leader = Self {
                keys: Vec::new(),
                ages: KeyAges::default(),
                uptime: 0,
                ahead: 0,
                announced: BTreeMap::new(),
                sealed: BTreeMap::new(),
            };
            leader.run(10);
            leader
        }

        fn wall(&self) -> Timestamp {
            Timestamp((START + self.uptime).checked_add_signed(self.ahead).expect("after 1970"))
        }

        /// Advances the time in steps of ten seconds. At each step, datanodes must have known the
        /// signing key for long enough, and every key whose tokens are still valid must exist.
        fn run(&mut self, seconds: u64) {
            for _ in 0..seconds / 10 {
                self.uptime += 10 * SECOND;
                self.ages.update(&self.keys, Millis(self.uptime));
                if let Some(Rotation { drop }) =
                    self.ages.rotation(&self.keys, self.wall(), &POLICY)
                {
                    let id = self.keys.last().map_or(1, |(id, _)| id + 1);
                    self.keys.retain(|(id, _)| !drop.contains(id));
                    self.keys.push((id, POLICY.key([0; 32], self.wall())));
                    self.announced.insert(id, self.uptime);
                    self.ages.update(&self.keys, Millis(self.uptime));
                }
                let (id, _) =
                    self.ages.sealing(&self.keys, &POLICY).expect("there is always a signing key");
                assert!(
                    *id == 1 || self.uptime - self.announced[id] >= POLICY.activate_after.0,
                    "key {id} is used too early"
                );
                self.sealed.insert(*id, self.uptime);
                let live = self.sealed.iter().filter(|(_, last)| self.uptime - **last < 4 * HOUR);
                for (id, _) in live {
                    assert!(
                        self.keys.iter().any(|(known, _)| known == id),
                        "key {id} was removed while its tokens are still valid"
                    );
                }
            }
        }

        fn ids(&self) -> Vec<u32> {
            self.keys.iter().map(|(id, _)| *id).collect()
        }
    }

    #[test]
    fn a_new_key_is_added_once_a_day() {
        let mut leader = Leader::new();
        leader.run(23 * 3600);
        assert_eq!(leader.ids(), [1]);
        leader.run(2 * 3600);
        assert_eq!(leader.ids(), [1, 2]);
        leader.run(72 * 3600);
        assert_eq!(leader.ids(), [3, 4, 5]);
    }

    #[test]
    fn a_clock_that_is_wrong_for_a_while_leaves_no_gap() {
        for hours in [-49, -25, -1, 1, 25, 49, 24 * 365 * 10] {
            for for_seconds in [10, 100, 3 * 3600] {
                // In the second case, the clock changes less than an hour before a rotation is due.
                for before in [10, 23 * 3600 + 1800] {
                    let mut leader = Leader::new();
                    leader.run(before);
                    leader.ahead = hours * HOUR as i64;
                    leader.run(for_seconds);
                    leader.ahead = 0;
                    leader.run(2 * 3600);
                    let (_, newest) = leader.keys.last().expect("a key");
                    let difference = newest.seals_from.0.abs_diff(leader.wall().0);
                    assert!(
                        difference <= 26 * HOUR,
                        "{hours} h, {for_seconds} s: the newest key's date is far from the wall \
                         clock"
                    );
                }
            }
        }
    }

    #[test]
    fn a_clock_that_jumps_back_and_forth_invalidates_no_tokens() {
        let mut leader = Leader::new();
        for _ in 0..10 {
            leader.ahead = 49 * HOUR as i64;
            leader.run(100);
            leader.ahead = 0;
            leader.run(3600);
        }
        assert!(leader.keys.len() <= MAX_KEYS, "{:?}", leader.ids());
    }

    #[test]
    fn a_key_that_an_earlier_version_dated_into_the_future_seals_at_once_and_is_replaced() {
        let mut leader = Leader::new();
        leader.keys = vec![(1, POLICY.key([0; 32], Timestamp(START + 49 * HOUR)))];
        leader.run(50);
        assert_eq!(leader.ids(), [1]);
        leader.run(20);
        assert_eq!(leader.ids(), [1, 2]);
    }

    #[test]
    fn a_new_leader_keeps_every_key_until_it_has_seen_the_successor_seal_for_long_enough() {
        let mut leader = Leader::new();
        leader.run(60 * 3600);
        assert_eq!(leader.ids(), [1, 2, 3]);
        leader.ages = KeyAges::default();
        leader.run(10);
        assert_eq!(
            leader.ages.sealing(&leader.keys, &POLICY).map(|(id, _)| *id),
            Some(2),
            "some datanodes may not have key 3 yet"
        );
        leader.run(13 * 3600);
        assert_eq!(leader.ids(), [1, 2, 3, 4]);
        leader.run(24 * 3600);
        assert_eq!(leader.ids(), [3, 4, 5]);
    }
}
