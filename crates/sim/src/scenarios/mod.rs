//! Simulated clusters with their clients, faults and checks.

pub(crate) mod cluster;
pub(crate) mod crash;
mod group;
mod inspector;
pub(crate) mod raft;
pub(crate) mod upgrade;

use std::collections::BTreeMap;
use std::time::Duration;

use clap::ValueEnum;

use crate::cluster::Cluster;
pub(crate) use crate::cluster::Violations;
use crate::nemesis::{Fault, Nemesis};
use crate::os::DiskStats;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// A Raft group of `raft-node` with a small state machine.
    Raft,
    /// A whole cluster with S3 clients.
    Cluster,
}

impl Scenario {
    /// Returns the faults that this scenario supports among `wanted`, or all if `wanted` is empty.
    pub(crate) fn faults(self, wanted: &[Fault]) -> Vec<Fault> {
        let wanted = if wanted.is_empty() { Fault::value_variants() } else { wanted };
        wanted
            .iter()
            .copied()
            .filter(|fault| self == Self::Cluster || !fault.needs_cluster())
            .collect()
    }
}

/// Faults from which the seed chooses, and the duration of the phase with faults.
pub(crate) struct Plan {
    pub(crate) faults: Vec<Fault>,
    pub(crate) length: Duration,
}

/// Result of one simulation.
pub(crate) struct Report {
    pub(crate) violations: Vec<String>,
    pub(crate) operations: usize,
    /// Operations on registers, in Jepsen's format.
    pub(crate) history: String,
    pub(crate) simulated: Duration,
    /// Number of occurrences of each fault and of each effect.
    pub(crate) coverage: BTreeMap<String, u64>,
}

/// Counts the injected faults and their effects.
fn coverage(cluster: &Cluster, nemesis: &Nemesis) -> BTreeMap<String, u64> {
    let mut counts: BTreeMap<String, u64> =
        nemesis.counts.iter().map(|(fault, count)| (format!("{fault:?}"), *count)).collect();
    let mut add = |name: &str, count: u64| *counts.entry(name.to_owned()).or_default() += count;
    add("LostMessage", cluster.network.lost());
    for machine in &cluster.machines {
        let DiskStats {
            lost_pages,
            torn_pages,
            lost_names,
            failed_syncs,
            failed_writes,
            refused_for_space,
            slow_syncs,
            bad_reads,
            flipped_bits,
            dropped_writes,
            interrupted_syncs,
        } = machine.disk.stats();
        add("LostPage", lost_pages);
        add("TornPage", torn_pages);
        add("LostName", lost_names);
        add("FailedSync", failed_syncs);
        add("FailedWrite", failed_writes);
        add("NoSpace", refused_for_space);
        add("SlowSync", slow_syncs);
        add("BadRead", bad_reads);
        add("FlippedBit", flipped_bits);
        add("DroppedWrite", dropped_writes);
        add("InterruptedSync", interrupted_syncs);
    }
    counts.extend(crate::counters::all());
    counts.retain(|_, count| *count > 0);
    counts
}

/// Records panics of running processes as violations. Processes that have been killed may panic.
pub(crate) fn watch_panics(violations: &Violations) {
    let violations = violations.clone();
    std::panic::set_hook(Box::new(move |panic| {
        let is_alive = crate::os::current().is_some_and(crate::os::is_alive);
        if is_alive {
            eprintln!("{panic}");
            violations.add(format!("{panic}\n{}", std::backtrace::Backtrace::force_capture()));
        }
    }));
}
