//! Last-used timestamps for access keys. They are updated in memory on every request and persisted
//! periodically.

use std::collections::HashMap;

use om_api::AccessKeyId;
use parking_lot::Mutex;
use types::{Millis, Timestamp};

/// Minimum interval between writes of a key's last-used time. AWS reports it with similar
/// granularity.
const EVERY: Millis = Millis(15 * 60 * 1000);
/// Maximum number of keys tracked in memory. At the limit, new keys are ignored until idle keys
/// have been dropped.
const MAX_KEYS: usize = 100_000;

#[derive(Debug, Clone, Copy)]
struct Use {
    last: Timestamp,
    written: Option<Timestamp>,
}

#[derive(Debug, Default)]
pub(crate) struct KeyUses {
    noted: Mutex<HashMap<AccessKeyId, Use>>,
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

    /// Returns up to `max` last-used timestamps that are due to be persisted.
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
            // Keep the keys that are in use. If they were dropped, each would be persisted again
            // after its next request.
            let newest = noted.values().map(|known| known.last).max().unwrap_or_default();
            noted.retain(|_, known| known.written.is_none() || newest.since(known.last) < EVERY);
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

    #[test]
    fn only_idle_keys_are_dropped_at_the_limit() {
        let uses = KeyUses::default();
        let active = AccessKeyId("active".into());
        uses.note(&active, Timestamp(EVERY.0));
        (1..MAX_KEYS).for_each(|number| uses.note(&AccessKeyId(number.to_string()), Timestamp(0)));
        uses.written(&uses.due(MAX_KEYS));
        assert_eq!(uses.noted.lock().keys().collect::<Vec<_>>(), [&active]);
    }
}
