//! Simulation of a whole cluster. S3 clients run while faults occur. Afterwards, the cluster must
//! serve requests again, repair itself, and still have everything that it has acknowledged.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use om_api::{AccessKeyId, DisplayUser, EnsureUser, KeyPair, Om, OmClient, SecretKey, UserId};
use rpc::{LeaderCaller, PeerRole};
use runtime::Shutdown;
use types::Endpoint;

use super::inspector::Inspector;
use super::{Plan, Report, coverage, group, watch_panics};
use crate::cluster::{Cluster, Machine, Violations};
use crate::nemesis::{Fault, Nemesis};
use crate::network::Network;
use crate::os::{self, Power};
use crate::process::Probe;
use crate::roles::context;
use crate::roles::node::{Deployment, Node, Role};
use crate::s3::{self, Client, Workloads};

/// Time without faults within which every gateway must serve writes and reads.
const SERVES_WITHIN: Duration = Duration::from_secs(60);
/// Time without faults within which all replicas must be restored and unused blocks be freed.
const HEALS_WITHIN: Duration = Duration::from_secs(120);

fn endpoints(role: &str, count: u64) -> Vec<Endpoint> {
    (1..=count).map(|number| Endpoint(format!("{role}-{number}"))).collect()
}

/// Creates the machines. The seed chooses their number and settings.
fn build(dir: &Path) -> (Cluster, Inspector, Client) {
    let deployment = Arc::new(Deployment {
        network: Network::default(),
        oms: endpoints("om", if os::below(5) == 0 { 5 } else { 3 }),
        scms: endpoints("scm", 3),
        compaction: group::compaction(60),
        small_write: os::below(2) * (64 << 10),
        written: Default::default(),
    });
    let mut builder = Builder { dir, deployment: Arc::clone(&deployment), machines: Vec::new() };
    let inspector = Inspector {
        scms: builder.add(&deployment.scms, Role::Scm),
        oms: builder.add(&deployment.oms, Role::Om),
        datanodes: builder.add(&endpoints("dn", 3 + os::below(3)), Role::Datanode),
        deployment: Arc::clone(&deployment),
        violations: Violations::default(),
    };
    let violations = inspector.violations.clone();
    let client =
        Client::new(builder.add(&endpoints("gateway", 2), Role::Gateway), violations.clone());
    (
        Cluster { machines: builder.machines, network: deployment.network.clone(), violations },
        inspector,
        client,
    )
}

struct Builder<'a> {
    dir: &'a Path,
    deployment: Arc<Deployment>,
    machines: Vec<Machine>,
}

impl Builder<'_> {
    fn add<T: Clone>(&mut self, all: &[Endpoint], role: fn(Probe<T>) -> Role) -> Vec<Probe<T>> {
        let expendable = &all[os::below(all.len() as u64) as usize];
        let add = |me: &Endpoint| {
            let (probe, dir) = (Probe::default(), self.dir.join(&me.0));
            let disk = os::create_disk(&dir)
                .unwrap_or_else(|error| panic!("cannot create a disk: {error}"));
            let (role, deployment) = (role(probe.clone()), Arc::clone(&self.deployment));
            let node = Node { role, me: me.clone(), dir, stop: Arc::default(), deployment };
            let (role, stop) = (node.role.clone(), Arc::clone(&node.stop));
            let mut machine = Machine::new(me.clone(), disk, move |disk| node.start(disk));
            machine.is_expendable = me == expendable && !matches!(role, Role::Gateway(_));
            machine.has_blocks = matches!(role, Role::Datanode(_));
            machine.stop = stop;
            self.machines.push(machine);
            probe
        };
        all.iter().map(add).collect()
    }
}

pub(crate) async fn run(dir: &Path, plan: &Plan) -> Report {
    let (mut cluster, inspector, client) = build(dir);
    watch_panics(&cluster.violations);
    let (client, mut nemesis) = (Arc::new(client), Nemesis::new(&plan.faults, &cluster));
    if let Err(violation) = phases(&mut cluster, &inspector, &client, &mut nemesis, plan).await {
        cluster.violations.add(violation);
        inspector.log_state().await;
    }
    client.history.violations().into_iter().for_each(|what| cluster.violations.add(what));
    let report = Report {
        violations: cluster.violations.all(),
        operations: client.acknowledged(),
        history: client.history.to_edn(),
        simulated: os::now(),
        coverage: coverage(&cluster, &nemesis),
    };
    // The processes are still running, and end with the program.
    std::mem::forget((cluster, inspector, client));
    report
}

async fn phases(
    cluster: &mut Cluster,
    inspector: &Inspector,
    client: &Arc<Client>,
    nemesis: &mut Nemesis,
    plan: &Plan,
) -> Result<(), String> {
    eventually(cluster, "start", SERVES_WITHIN, async || {
        create_user(&inspector.deployment).await?;
        client.create_buckets().await?;
        client.check_service().await
    })
    .await?;

    let stop = Shutdown::default();
    let workloads = Workloads::start(client, &stop);
    tokio::time::sleep(Duration::from_secs(2)).await;
    nemesis.run(cluster, os::now() + plan.length).await;
    stop.start();
    // A datanode takes a failed disk out of service until an operator restarts it.
    for machine in cluster.machines.iter_mut().filter(|one| one.has_blocks && one.is_excused) {
        machine.kill(&cluster.network, Power::Kept);
    }

    eventually(cluster, "serve requests", SERVES_WITHIN, async || client.check_service().await)
        .await?;
    let workloads = workloads.finish().await;
    eventually(cluster, "restore its replicas", HEALS_WITHIN, async || {
        inspector.check_replicas().await
    })
    .await?;
    for workload in workloads {
        eventually(cluster, "return its objects", SERVES_WITHIN, async || {
            workload.verify(client).await
        })
        .await?;
    }
    // After a clock jump, the OM deliberately keeps blocks for up to an hour longer.
    if !nemesis.counts.contains_key(&Fault::ClockJump) {
        eventually(cluster, "free unused blocks", HEALS_WITHIN, async || {
            inspector.check_leaks().await
        })
        .await?;
    }
    eventually(cluster, "converge", HEALS_WITHIN, async || {
        inspector.check_groups().await?;
        inspector.check_replicas().await
    })
    .await
}

/// Repeats a check until it succeeds. Meanwhile, restarts processes as a service manager does.
async fn eventually(
    cluster: &mut Cluster,
    goal: &str,
    limit: Duration,
    check: impl AsyncFn() -> Result<(), String>,
) -> Result<(), String> {
    let began = os::now();
    loop {
        cluster.collect_ended();
        cluster.machines.iter_mut().for_each(Machine::start);
        let Err(why) = check().await else { return Ok(()) };
        tracing::info!(goal, why, "waiting for the cluster");
        let waited = os::now() - began;
        if waited > limit || !cluster.violations.all().is_empty() {
            return Err(format!("the cluster did not {goal} within {waited:.0?}: {why}"));
        }
        tokio::time::sleep(Duration::from_secs(1) + waited / 3).await;
    }
}

async fn create_user(deployment: &Deployment) -> Result<(), String> {
    let connector = deployment.network.connect(&Endpoint("admin".to_owned()), PeerRole::Admin);
    let om = OmClient(Arc::new(LeaderCaller::new(&*connector, &deployment.oms)));
    let user = EnsureUser {
        user: DisplayUser { id: UserId("root".to_owned()), display_name: "root".to_owned() },
        email: None,
        is_admin: true,
        pair: Some(KeyPair {
            access_key: AccessKeyId(s3::ACCESS_KEY.to_owned()),
            secret_key: SecretKey(s3::SECRET_KEY.to_owned()),
        }),
        volume: None,
    };
    om.ensure_user(context(), user).await.map(drop).map_err(|error| error.to_string())
}
