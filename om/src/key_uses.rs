//! Times at which access keys were last used. Every request updates them in memory, and they are
//! stored periodically.

use std::collections::BTreeMap;

use om_api::AccessKeyId;
use parking_lot::Mutex;
use types::{Millis, Timestamp};

/// Minimum interval at which the last use of a key is stored. AWS reports the last use with similar
/// precision.
const EVERY: Millis = Millis(15 * 60 * 1000);
/// Maximum number of keys in memory. At the limit, uses of other keys are not recorded until the
/// pending uses have been stored.
const MAX_KEYS: usize = 100_000;

#[derive(Debug, Clone, Copy)]
struct Use {
    last: Timestamp,
    written: Option<Timestamp>,
}

#[derive(Debug, Default)]
pub(crate) struct KeyUses {
    noted: Mutex<BTreeMap<AccessKeyId, Use>>,
}

impl KeyUses {
    pub(crate) fn note(&self, key: &AccessKeyId, now: Timestamp) {
        let mut noted = self.noted.lock();
        if let Some(known) = noted.get_mut(key) {
            known.last = now;
        } else if noted.len() < MAX_KEYS {
            noted.insert(key.clone(), Use { last: now, written: None });
        }
    }

    /// Returns up to `max` uses that are due to be stored.
    pub(crate) fn due(&self, max: usize) -> Vec<(AccessKeyId, Timestamp)> {
        let noted = self.noted.lock();
        let is_due = |known: &Use| {
            known.written.is_none_or(|written| known.last.0.abs_diff(written.0) >= EVERY.0)
        };
        noted
            .iter()
            .filter(|(_, known)| is_due(known))
            .take(max)
            .map(|(key, known)| (key.clone(), known.last))
            .collect()
    }

    pub(crate) fn written(&self, uses: &[(AccessKeyId, Timestamp)]) {
        let mut noted = self.noted.lock();
        for (key, at) in uses {
            if let Some(known) = noted.get_mut(key) {
                known.written = Some(*at);
            }
        }
        if noted.len() >= MAX_KEYS {
            noted.retain(|_, known| known.written.is_none());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_are_stored_at_most_once_per_interval() {
        let uses = KeyUses::default();
        let key = AccessKeyId("AK".into());
        uses.note(&key, Timestamp(1_000));
        let due = uses.due(10);
        assert_eq!(due, [(key.clone(), Timestamp(1_000))]);
        uses.written(&due);
        uses.note(&key, Timestamp(2_000));
        assert_eq!(uses.due(10), []);
        uses.note(&key, Timestamp(1_000 + EVERY.0));
        assert_eq!(uses.due(10).len(), 1);
    }
}
