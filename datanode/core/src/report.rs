//! Incremental heartbeat reports: the first report is full, and later reports are deltas.

use std::collections::BTreeMap;

/// Tracks which reported values the receiver has acknowledged.
#[derive(Debug)]
pub struct ReportBook<K, V> {
    accepted: BTreeMap<K, V>,
    /// Whether a full report is due.
    is_full_due: bool,
}

/// Values to include in the current heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report<K, V> {
    pub changed: Vec<(K, V)>,
    /// Previously reported keys that no longer exist.
    pub gone: Vec<K>,
    pub is_full: bool,
}

impl<K, V> Default for ReportBook<K, V> {
    fn default() -> Self {
        Self { accepted: BTreeMap::new(), is_full_due: true }
    }
}

impl<K: Ord + Clone, V: PartialEq + Clone> ReportBook<K, V> {
    /// Forces a full report next time, for a receiver that has no state from earlier reports.
    pub fn request_full_report(&mut self) {
        self.is_full_due = true;
    }

    pub fn report(&self, held: &BTreeMap<K, V>) -> Report<K, V> {
        let is_full = self.is_full_due;
        let changed =
            held.iter().filter(|(key, value)| is_full || self.accepted.get(key) != Some(value));
        let gone = self.accepted.keys().filter(|key| !is_full && !held.contains_key(key));
        Report {
            changed: changed.map(|(key, value)| (key.clone(), value.clone())).collect(),
            gone: gone.cloned().collect(),
            is_full,
        }
    }

    /// Records that the receiver has accepted this report. Without this call, the next report
    /// contains the same changes again.
    pub fn accept(&mut self, report: Report<K, V>) {
        if report.is_full {
            self.accepted.clear();
            self.is_full_due = false;
        }
        for key in &report.gone {
            self.accepted.remove(key);
        }
        self.accepted.extend(report.changed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_reported_until_it_is_accepted() {
        let mut book = ReportBook::default();
        let mut held = BTreeMap::from([(1, "a"), (2, "b")]);
        let full = book.report(&held);
        assert!(full.is_full);
        assert_eq!(book.report(&held), full, "not accepted yet");
        book.accept(full);
        assert_eq!(book.report(&held), Report { changed: vec![], gone: vec![], is_full: false });
        held.insert(1, "c");
        held.remove(&2);
        let change = book.report(&held);
        assert_eq!(change, Report { changed: vec![(1, "c")], gone: vec![2], is_full: false });
        book.accept(change);
        assert_eq!(book.report(&held).changed, []);
        book.request_full_report();
        assert_eq!(
            book.report(&held),
            Report { changed: vec![(1, "c")], gone: vec![], is_full: true }
        );
    }
}
