//! Test of one replicated service. Clients read and write while faults occur. Afterwards, the
//! history must be linearizable, and all members must reach the same state.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raft_node::CompactionPolicy;
use runtime::Shutdown;
use types::{Endpoint, MemberId};

use super::{Plan, Report, coverage, watch_panics};
use crate::cluster::{Cluster, Machine, Violations};
use crate::member::{GroupOptions, Member, Role, Running};
use crate::nemesis::Nemesis;
use crate::network::Network;
use crate::os;
use crate::workload::{self, History, Load, Outcome, Store};

/// Initial phase without faults, in which the group is created.
const HEALTHY: Duration = Duration::from_secs(4);
/// Time after the last fault within which all members must be running and have the same state.
const CONVERGES_WITHIN: Duration = Duration::from_secs(30);

pub(crate) struct GroupUnderTest {
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) machines: Vec<Machine>,
    parts: Vec<Arc<Mutex<Option<Running>>>>,
}

/// Returns the settings of a group, which depend on the seed.
fn options(name: &str, members: u64, lease_reads: bool) -> GroupOptions {
    let member = |id: u64| (MemberId(id), Endpoint(format!("{name}-{id}:1")));
    let members = (1..=members).map(member).collect();
    GroupOptions { members, compaction: compaction(300), lease_reads }
}

/// Returns a random policy that keeps at most `max_kept` entries for followers that are behind.
pub(super) fn compaction(max_kept: u64) -> CompactionPolicy {
    let kept = 1 + os::below(max_kept);
    CompactionPolicy {
        flush_every: Duration::from_millis(50 + os::below(2000)),
        log_entries: kept + os::below(max_kept),
        keep_entries: kept,
        ..CompactionPolicy::default()
    }
}

impl GroupUnderTest {
    pub(crate) fn new<R: Role>(
        name: &str,
        members: u64,
        lease_reads: bool,
        dir: &Path,
        network: &Network,
        role: &R,
    ) -> Self {
        let options = options(name, members, lease_reads);
        let build = |(id, endpoint): (&MemberId, &Endpoint)| {
            let dir = dir.join(format!("{name}-{}", id.0));
            let disk = os::create_disk(&dir)
                .unwrap_or_else(|error| panic!("cannot create a disk: {error}"));
            let running = Arc::<Mutex<Option<Running>>>::default();
            let member = Member {
                role: role.clone(),
                id: *id,
                dir,
                network: network.clone(),
                options: options.clone(),
                running: Arc::clone(&running),
            };
            (Machine::new(endpoint.clone(), disk, move |disk| member.start(disk)), running)
        };
        let (machines, parts) = options.members.iter().map(build).unzip();
        Self { endpoints: options.members.into_values().collect(), machines, parts }
    }
}

pub(crate) async fn test(
    group: GroupUnderTest,
    network: Network,
    violations: Violations,
    store: Arc<dyn Store>,
    plan: &Plan,
) -> Report {
    watch_panics(&violations);
    let GroupUnderTest { machines, parts, .. } = group;
    let mut cluster = Cluster { machines, network, violations };
    cluster.machines.iter_mut().for_each(Machine::start);
    let load = Load {
        clients: 1 + os::below(8) as usize,
        keys: 1 + os::below(10),
        pause: Duration::from_millis(20 + os::below(400)),
    };
    let (history, clients) = (Arc::<History>::default(), Shutdown::default());
    tokio::time::sleep(HEALTHY).await;
    workload::start(load, &store, &history, &clients);

    let mut nemesis = Nemesis::new(&plan.faults, &cluster);
    nemesis.run(&mut cluster, plan.length).await;
    clients.start();
    clients.drained(Duration::from_secs(10)).await;
    converge(&mut cluster, &parts, &*store).await;
    history.violations().into_iter().for_each(|what| cluster.violations.add(what));
    Report {
        violations: cluster.violations.all(),
        operations: history.acknowledged(),
        history: history.to_edn(),
        simulated: os::now(),
        coverage: coverage(&cluster, &nemesis),
    }
}

/// After the last fault, the group must accept writes, and all members must reach the same state.
async fn converge(cluster: &mut Cluster, parts: &[Arc<Mutex<Option<Running>>>], store: &dyn Store) {
    let deadline = os::now() + CONVERGES_WITHIN;
    let mut last = String::new();
    while os::now() < deadline {
        // The clients do not use this key.
        let written = store.write(u64::MAX, None, Some(1)).await;
        tokio::time::sleep(Duration::from_millis(600)).await;
        // A write that failed during a fault can end a process later.
        cluster.collect_ended();
        cluster.machines.iter_mut().for_each(Machine::start);
        let running: Vec<Running> = parts.iter().filter_map(|part| part.lock().clone()).collect();
        let mut digests = BTreeMap::new();
        for running in &running {
            if let Some(found) = running.inspect().await {
                found.violations.into_iter().for_each(|what| cluster.violations.add(what));
                let digest = found.digest;
                digests.entry(digest.index).or_insert_with(Vec::new).push(digest);
            }
        }
        if let Some(same) = digests.values().find(|same| same.iter().any(|one| *one != same[0])) {
            let what = format!("members have different rows at the same index: {same:?}");
            return cluster.violations.add(what);
        }
        let is_written = matches!(written, Outcome::Done(_));
        if is_written && digests.values().any(|same| same.len() == parts.len()) {
            return;
        }
        let status: Vec<_> = running.iter().map(|running| running.group.status()).collect();
        last = format!("the last write: {written:?}; digests: {digests:?}; members: {status:#?}");
    }
    cluster
        .violations
        .add(format!("no progress within {CONVERGES_WITHIN:?} after the last fault; {last}"));
}
