//! Memory budget of this process, and how its roles share it.
//!
//! The budget is the `memory` setting, or the limit of the process's cgroup, or a fraction of the
//! machine's memory. Every cache and every queue that grows with the load gets a share of it, so
//! that the process stays within its limit, including during crash recovery.

mod limit;

use limit::Limit;
use raft_node::TableOptions;
use tracing::{info, warn};

const MIB: u64 = 1 << 20;

/// Minimum value of the `memory` setting.
pub(crate) const MIN_BUDGET: u64 = 192 * MIB;

/// Memory footprint of an idle process: code, threads, the allocator's reserve.
const BASE: u64 = 72 * MIB;

/// One eighth of the budget is left as headroom, because a cgroup's limit also covers socket
/// buffers and page cache that the kernel cannot reclaim immediately.
const KERNEL_PART: u64 = 8;

/// Per-component memory budgets for this process.
#[derive(Debug, Clone)]
pub(crate) struct MemoryPlan {
    /// Budget for upload data in flight to the datanodes.
    pub(crate) uploads: usize,
    /// Budget for in-flight client responses.
    pub(crate) responses: usize,
    /// Default limit on client connections.
    pub(crate) connections: usize,
    /// Budget for access log records awaiting delivery.
    pub(crate) access_logs: usize,
    /// Cache of recent write-ahead log entries.
    pub(crate) log_cache: u64,
    /// Budget for in-flight proposals, per Raft group.
    pub(crate) proposals: usize,
    /// Memory settings for the OM's namespace tables.
    pub(crate) om_tables: TableOptions,
    /// Memory settings for the SCM tables.
    pub(crate) scm_tables: TableOptions,
    /// Page caches for the per-disk block indexes.
    pub(crate) block_index: usize,
}

/// Roles that run in one process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Roles {
    All,
    Om,
    Scm,
    Datanode,
    Gateway,
}

/// A component's relative weight in the memory budget, and its minimum and maximum allocation in
/// bytes. The maximum is the most it can put to use.
struct Share {
    weight: u64,
    min: u64,
    max: u64,
}

const UPLOADS: Share = Share { weight: 40, min: 16 * MIB, max: u64::MAX };
const RESPONSES: Share = Share { weight: 20, min: 8 * MIB, max: u64::MAX };
/// Memory per client connection, for buffers and state.
const CONNECTION_BYTES: u64 = 32 << 10;
const CONNECTIONS: Share = Share { weight: 15, min: 8 * MIB, max: 10_000 * CONNECTION_BYTES };
const ACCESS_LOGS: Share = Share { weight: 5, min: 4 * MIB, max: 64 * MIB };
const LOG_CACHE: Share = Share { weight: 5, min: 4 * MIB, max: 64 * MIB };
const PROPOSALS: Share = Share { weight: 10, min: 4 * MIB, max: 64 * MIB };
/// Rows that do not fit into the cache are usually still in the kernel's page cache, so a larger
/// cache gains little.
const OM_TABLES: Share = Share { weight: 25, min: 16 * MIB, max: 288 * MIB };
const SCM_TABLES: Share = Share { weight: 5, min: 6 * MIB, max: 48 * MIB };
const BLOCK_INDEX: Share = Share { weight: 10, min: 8 * MIB, max: 128 * MIB };

impl Roles {
    fn shares(self) -> &'static [Share] {
        match self {
            Self::All => &[
                UPLOADS,
                RESPONSES,
                CONNECTIONS,
                ACCESS_LOGS,
                LOG_CACHE,
                PROPOSALS,
                OM_TABLES,
                SCM_TABLES,
                BLOCK_INDEX,
            ],
            Self::Om => &[LOG_CACHE, PROPOSALS, OM_TABLES],
            Self::Scm => &[LOG_CACHE, PROPOSALS, SCM_TABLES],
            Self::Datanode => &[LOG_CACHE, PROPOSALS, BLOCK_INDEX],
            Self::Gateway => &[UPLOADS, RESPONSES, CONNECTIONS, ACCESS_LOGS],
        }
    }
}

impl MemoryPlan {
    /// Determines the memory budget at startup, logs it, and divides it among the consumers.
    pub(crate) fn for_process(setting: Option<u64>, roles: Roles) -> Self {
        let Limit { bytes, source } = Limit::find(setting);
        info!(mib = bytes / MIB, %source, "memory budget");
        if bytes < MIN_BUDGET {
            warn!(
                mib = bytes / MIB,
                needed = MIN_BUDGET / MIB,
                "too little memory: the kernel may kill this process"
            );
        }
        metrics::gauge!("process_memory_budget_bytes").set(bytes as f64);
        Self::new(bytes, roles)
    }

    /// Divides a budget among the consumers of these roles. A budget below [`MIN_BUDGET`] gives
    /// every consumer its minimum.
    pub(crate) fn new(budget: u64, roles: Roles) -> Self {
        let usable = (budget - budget / KERNEL_PART).saturating_sub(BASE);
        let weights: u64 = roles.shares().iter().map(|share| share.weight).sum();
        let bytes = |share: Share| (usable / weights * share.weight).clamp(share.min, share.max);
        let size = |share| usize::try_from(bytes(share)).unwrap_or(usize::MAX);
        Self {
            uploads: size(UPLOADS),
            responses: size(RESPONSES),
            connections: size(CONNECTIONS) / CONNECTION_BYTES as usize,
            access_logs: size(ACCESS_LOGS),
            log_cache: bytes(LOG_CACHE),
            proposals: size(PROPOSALS),
            om_tables: tables(bytes(OM_TABLES)),
            scm_tables: tables(bytes(SCM_TABLES)),
            block_index: size(BLOCK_INDEX),
        }
    }
}

/// Splits a database's memory between its cache and its overlay of unflushed changes. The overlay
/// counts twice, because new changes arrive while older ones are being flushed.
fn tables(bytes: u64) -> TableOptions {
    let overlay_bytes = (bytes / 6).min(TableOptions::default().overlay_bytes);
    let cache_bytes = usize::try_from(bytes - 2 * overlay_bytes).unwrap_or(usize::MAX);
    TableOptions { cache_bytes, overlay_bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the total of all memory shares for a process that runs every role.
    fn sum(plan: &MemoryPlan) -> u64 {
        let of_tables =
            |tables: &TableOptions| tables.cache_bytes as u64 + 2 * tables.overlay_bytes;
        let sizes =
            [plan.uploads, plan.responses, plan.access_logs, plan.proposals, plan.block_index];
        sizes.iter().map(|size| *size as u64).sum::<u64>()
            + plan.connections as u64 * CONNECTION_BYTES
            + plan.log_cache
            + of_tables(&plan.om_tables)
            + of_tables(&plan.scm_tables)
    }

    #[test]
    fn shares_and_the_base_fit_into_every_budget() {
        for budget in [MIN_BUDGET, 256 * MIB, 600 * MIB, 2048 * MIB, 1 << 40] {
            let plan = MemoryPlan::new(budget, Roles::All);
            assert!(
                sum(&plan) + BASE <= budget,
                "{} MiB of {}: {plan:?}",
                sum(&plan) / MIB,
                budget / MIB
            );
        }
    }

    #[test]
    fn a_process_with_one_role_gives_it_more_memory() {
        let (all, gateway) =
            (MemoryPlan::new(512 * MIB, Roles::All), MemoryPlan::new(512 * MIB, Roles::Gateway));
        assert!(gateway.uploads > all.uploads * 3 / 2, "{} and {}", gateway.uploads, all.uploads);
    }

    #[test]
    fn the_budget_limits_the_connections_unless_they_are_configured() {
        let limit = |budget, configured| {
            let mut config = server_config::Config::default();
            config.gateway.max_connections = configured;
            let plan = MemoryPlan::new(budget, Roles::All);
            crate::cluster::compose::gateway_config(&config, &plan).expect("valid").max_connections
        };
        assert_eq!(limit(256 * MIB, None), 540);
        assert_eq!(limit(4096 * MIB, None), 10_000);
        assert_eq!(limit(256 * MIB, Some(2000)), 2000);
    }
}
