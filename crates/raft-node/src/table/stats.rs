//! Counts disk reads.

use std::sync::atomic::{AtomicU64, Ordering};

/// Number of disk reads since startup, for metrics and for tests that assert a bound on query cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ScanStats {
    /// Tree descents: point reads, scan starts and seeks within scans.
    pub seeks: u64,
    /// Rows visited by scans.
    pub rows: u64,
}

#[derive(Debug, Default)]
pub(super) struct Stats {
    seeks: AtomicU64,
    rows: AtomicU64,
}

impl Stats {
    pub(super) fn note_seek(&self) {
        self.seeks.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn note_row(&self) {
        self.rows.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn read(&self) -> ScanStats {
        ScanStats {
            seeks: self.seeks.load(Ordering::Relaxed),
            rows: self.rows.load(Ordering::Relaxed),
        }
    }
}
