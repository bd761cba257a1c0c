//! Counts events, to show which checks and which recovery paths a run has reached.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use parking_lot::Mutex;

const DAMAGED_BLOCKS: &str = "datanode_blocks_found_damaged";

/// Production metrics that count repairs and cleanups.
const RECOVERY: &[&str] = &[
    "datanode_ballasts_released",
    "datanode_blocks_deleted",
    "datanode_blocks_fetched",
    DAMAGED_BLOCKS,
    "datanode_containers_fetched",
    "datanode_disk_failures",
    "om_sessions_expired_total",
    "om_spare_sessions_used_total",
    "raft_wal_torn_writes",
    "scm_deletions_repeated_total",
    "scm_repairs_begun_total",
];

static COUNTERS: Mutex<BTreeMap<String, Arc<AtomicU64>>> = Mutex::new(BTreeMap::new());

/// Names of the machines that have found a damaged block.
static DAMAGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

pub(crate) fn has_found_damage(machine: &str) -> bool {
    DAMAGED.lock().contains(machine)
}

/// Returns how many damaged blocks all datanodes have found.
pub(crate) fn damaged_blocks() -> u64 {
    counter(DAMAGED_BLOCKS).load(Ordering::Relaxed)
}

fn counter(name: &str) -> Arc<AtomicU64> {
    Arc::clone(COUNTERS.lock().entry(name.to_owned()).or_default())
}

pub(crate) fn count(name: &str) {
    counter(name).fetch_add(1, Ordering::Relaxed);
}

pub(crate) fn all() -> BTreeMap<String, u64> {
    let counters = COUNTERS.lock();
    counters.iter().map(|(name, count)| (name.clone(), count.load(Ordering::Relaxed))).collect()
}

/// Starts to count the production metrics, summed over all simulated processes.
pub(crate) fn install() {
    assert!(metrics::set_global_recorder(Production).is_ok(), "only one simulation per process");
}

struct Production;

impl Recorder for Production {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        if key.name() == DAMAGED_BLOCKS {
            DAMAGED.lock().insert(crate::os::machine_name());
        }
        if RECOVERY.contains(&key.name()) {
            Counter::from_arc(counter(key.name()))
        } else {
            Counter::noop()
        }
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
