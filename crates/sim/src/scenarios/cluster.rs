//! Simulation of a whole cluster. S3 clients run while faults occur. Afterwards, the cluster must
//! serve requests again, repair itself, and still have everything that it has acknowledged.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use om_api::{
    AccessKeyId, DisplayUser, EnsureUser, KeyPair, Om, OmClient, Requester, SecretKey,
    SetBucketQuota, SigningKeyRequest, UserId,
};
use raft_node::{CompactionPolicy, Core};
use rpc::{LeaderCaller, PeerRole};
use runtime::Shutdown;
use scm_api::DecommissionAction::Start;
use scm_api::{Decommission, Scm};
use types::{BucketName, BucketPath, Endpoint};

use super::inspector::{Drain, Inspector, scm_client};
use super::upgrade::SavedDisks;
use super::{Plan, Report, coverage, group, watch_panics};
use crate::cluster::{Cluster, Machine, Violations};
use crate::counters::{self, count};
use crate::nemesis::{Fault, Nemesis};
use crate::network::Network;
use crate::os::{self, Power};
use crate::process::Probe;
use crate::roles::node::{Deployment, GroupMember, Node, Role, SCRUB_ROUND};
use crate::roles::{TIMEOUT, context};
use crate::s3::{self, Archive, Client, Quota, Workloads};

/// Duration of the faults during the first start, which one seed in four has.
const FIRST_START: Duration = Duration::from_secs(3);
/// Time without faults within which every gateway must serve writes and reads.
pub(super) const SERVES_WITHIN: Duration = Duration::from_secs(60);
/// Time without faults within which all replicas must be restored and unused blocks be freed.
pub(super) const HEALS_WITHIN: Duration = Duration::from_secs(120);

fn endpoints(role: &str, count: u64) -> Vec<Endpoint> {
    (1..=count).map(|number| Endpoint(format!("{role}-{number}"))).collect()
}

/// Size and settings of a cluster.
pub(super) struct Settings {
    oms: u64,
    datanodes: u64,
    compaction: CompactionPolicy,
    spare_sessions_after: u32,
    max_inline_objects: u64,
}

impl Settings {
    /// Lets the seed choose the settings.
    fn random(oms: u64, datanodes: u64) -> Self {
        Self {
            oms,
            datanodes,
            compaction: group::compaction(60),
            spare_sessions_after: [0, 4, 16][os::below(3) as usize],
            // Small objects are stored on datanodes, inline, or in both places.
            max_inline_objects: [0, 8, u64::MAX][os::below(3) as usize],
        }
    }

    /// Returns settings with a short log, with which the script uses every way to store an object.
    pub(super) fn for_crashes() -> Self {
        let compaction = group::compaction(10);
        let spare_sessions_after = 1;
        Self {
            oms: 3,
            datanodes: 3,
            compaction,
            spare_sessions_after,
            max_inline_objects: u64::MAX,
        }
    }
}

/// Creates the machines.
pub(super) fn build(dir: &Path, settings: Settings) -> (Cluster, Inspector, Client) {
    let Settings { oms, datanodes, compaction, spare_sessions_after, max_inline_objects } =
        settings;
    let deployment = Arc::new(Deployment {
        network: Network::default(),
        oms: endpoints("om", oms),
        scms: endpoints("scm", 3),
        compaction,
        spare_sessions_after,
        max_inline_objects,
        written: Default::default(),
    });
    let mut builder = Builder { dir, deployment: Arc::clone(&deployment), machines: Vec::new() };
    let inspector = Inspector {
        scms: builder.add_group(&deployment.scms, Role::Scm),
        oms: builder.add_group(&deployment.oms, Role::Om),
        datanodes: builder.add(&endpoints("dn", datanodes), Role::Datanode),
        deployment: Arc::clone(&deployment),
        violations: Violations::default(),
    };
    builder.allow_decommission();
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
    fn add_group<C: Core>(
        &mut self,
        all: &[Endpoint],
        role: fn(GroupMember<C>) -> Role,
    ) -> Vec<GroupMember<C>> {
        let members = self.add(all, role);
        for machine in self.machines.iter_mut().filter(|machine| all.contains(&machine.endpoint)) {
            let (members, leaving) = (members.clone(), machine.endpoint.clone());
            machine.leave_group = Some(Box::new(move || {
                members.iter().for_each(|member| remove_if_leading(member, leaving.clone()));
            }));
        }
        members
    }

    /// Chooses the datanode that may be decommissioned, if three others remain.
    fn allow_decommission(&mut self) {
        let mut datanodes: Vec<_> = self.machines.iter_mut().filter(|one| one.has_blocks).collect();
        let count = datanodes.len() as u64;
        if let Some(machine) = datanodes.get_mut(os::below(count) as usize).filter(|_| count > 3) {
            let (deployment, name) = (Arc::clone(&self.deployment), machine.endpoint.0.clone());
            machine.decommission = Some(Box::new(move |action| {
                let scm = scm_client(&deployment, PeerRole::Admin);
                let request = Decommission { datanode: name.clone(), action };
                tokio::spawn(async move { scm.decommission(context(), request).await });
            }));
        }
    }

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
            machine.uses_disk = !matches!(role, Role::Gateway(_));
            machine.is_expendable = me == expendable && machine.uses_disk;
            machine.has_blocks = matches!(role, Role::Datanode(_));
            machine.stop = stop;
            self.machines.push(machine);
            probe
        };
        all.iter().map(add).collect()
    }
}

fn remove_if_leading<C: Core>(member: &GroupMember<C>, leaving: Endpoint) {
    member.spawn(|(group, _)| async move {
        let found = group.status().members.into_iter().find(|known| known.endpoint == leaving);
        if let Some(found) = found.filter(|_| group.is_leader())
            && group.remove(found.id, context().deadline).await.is_ok()
        {
            count("RemovedMember");
        }
    });
}

/// Starts a small cluster, writes the [`Archive`], and cuts the power.
pub(crate) async fn save_disks(dir: &Path) -> Result<SavedDisks, String> {
    let (mut cluster, inspector, client) = build(dir, Settings::random(3, 3));
    start(&mut cluster, &inspector, &client).await?;
    Archive::write(&client).await?;
    eventually(&mut cluster, "converge", HEALS_WITHIN, async || inspector.check_replicas().await)
        .await?;
    client.check_service().await?;
    for machine in &mut cluster.machines {
        machine.kill(&cluster.network, Power::Lost);
    }
    let saved = SavedDisks::from_cluster(&cluster, inspector.deployment.written.lock().clone());
    std::mem::forget((cluster, inspector, client));
    Ok(saved)
}

pub(crate) async fn run(dir: &Path, plan: &Plan) -> Report {
    let (archive, oms) = match os::below(10) {
        0 => (Some(Archive), 3),
        1 | 2 => (None, 5),
        _ => (None, 3),
    };
    let (mut cluster, inspector, client) = build(dir, Settings::random(oms, 3 + os::below(3)));
    watch_panics(&cluster.violations);
    if archive.is_some() {
        let saved = SavedDisks::earlier_release();
        saved.restore(&cluster);
        *inspector.deployment.written.lock() = saved.written;
        // Move the clock past the time at which the disks were saved.
        tokio::time::sleep(Duration::from_secs(15)).await;
    }
    let (client, mut nemesis) = (Arc::new(client), Nemesis::new(&plan.faults, &cluster));
    if os::below(4) == 0 {
        count("FaultsInFirstStart");
        cluster.machines.iter_mut().for_each(Machine::start);
        nemesis.run(&mut cluster, os::now() + plan.length.min(FIRST_START)).await;
        restart_failed_datanodes(&mut cluster);
    }
    let phases = phases(&mut cluster, &inspector, &client, archive, &mut nemesis, plan);
    if let Err(violation) = phases.await {
        // A phase also fails after an earlier violation. Report only the earlier one.
        if cluster.violations.all().is_empty() {
            cluster.violations.add(violation);
        }
        inspector.log_state().await;
    }
    // Repairs can hide a bug that damages one replica.
    for machine in cluster.machines.iter().filter(|machine| !machine.has_bad_data) {
        if counters::has_found_damage(&machine.endpoint.0) {
            let name = &machine.endpoint;
            cluster.violations.add(format!("{name} has a damaged block, but its disk is intact"));
        }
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

pub(super) async fn start(
    cluster: &mut Cluster,
    inspector: &Inspector,
    client: &Client,
) -> Result<(), String> {
    eventually(cluster, "start", SERVES_WITHIN, async || {
        create_user(&inspector.deployment).await?;
        client.create_buckets().await?;
        set_quota(&inspector.deployment).await?;
        client.check_service().await
    })
    .await
}

/// A datanode takes a failed disk out of service until an operator restarts it.
fn restart_failed_datanodes(cluster: &mut Cluster) {
    for machine in cluster.machines.iter_mut().filter(|one| one.has_blocks && one.is_excused) {
        machine.kill(&cluster.network, Power::Kept);
    }
}

async fn phases(
    cluster: &mut Cluster,
    inspector: &Inspector,
    client: &Arc<Client>,
    archive: Option<Archive>,
    nemesis: &mut Nemesis,
    plan: &Plan,
) -> Result<(), String> {
    start(cluster, inspector, client).await?;
    let stop = Shutdown::default();
    let workloads = Workloads::start(client, archive, &stop);
    tokio::time::sleep(Duration::from_secs(2)).await;
    nemesis.run(cluster, os::now() + plan.length).await;
    stop.start();
    restart_failed_datanodes(cluster);

    eventually(cluster, "serve requests", SERVES_WITHIN, async || client.check_service().await)
        .await?;
    let workloads = workloads.finish().await;
    // Waiting costs CPU time, so only some seeds do it.
    if cluster.machines.iter().any(|machine| machine.has_bad_data) && os::below(6) == 0 {
        check_scrubber(cluster, inspector).await?;
    }
    eventually(cluster, "restore its replicas", HEALS_WITHIN, async || {
        inspector.check_replicas().await
    })
    .await?;
    if nemesis.counts.contains_key(&Fault::Decommission) {
        // Faults also remove copies, so count them during a drain that has no faults.
        cluster.machines.iter().flat_map(|one| &one.decommission).for_each(|ask| ask(Start));
        tokio::time::sleep(Duration::from_millis(100)).await;
        let mut drain = Drain::default();
        let check = async || inspector.check_decommission(&mut drain).await;
        eventually(cluster, "decommission its datanode", HEALS_WITHIN, check).await?;
    }
    for workload in workloads {
        eventually(cluster, "return its objects", SERVES_WITHIN, async || {
            workload.verify(client).await
        })
        .await?;
    }
    // A clock jump deliberately delays the freeing of blocks by the length of the jump. An hour
    // would take too long to simulate.
    let has_jumped = nemesis.counts.contains_key(&Fault::ClockJump);
    if !has_jumped || nemesis.max_clock_jump < HEALS_WITHIN {
        eventually(cluster, "free unused blocks", HEALS_WITHIN, async || {
            inspector.check_leaks().await
        })
        .await?;
        if has_jumped {
            count("CheckedLeaksAfterClockJump");
        }
    }
    // A member asks for admission only when it starts, and its removal may have come later.
    if nemesis.counts.contains_key(&Fault::RemoveMember) {
        tokio::time::sleep(TIMEOUT).await;
        let members = cluster.machines.iter_mut().filter(|one| one.leave_group.is_some());
        members
            .filter(|one| one.is_expendable)
            .for_each(|one| one.kill(&cluster.network, Power::Kept));
    }
    eventually(cluster, "converge", HEALS_WITHIN, async || {
        inspector.check_groups().await?;
        inspector.check_replicas().await
    })
    .await
}

/// Checks that the datanodes find damage on their own. The inspector's reads would also find it,
/// and would start the repair.
async fn check_scrubber(cluster: &mut Cluster, inspector: &Inspector) -> Result<(), String> {
    // The scrubber finishes its current round, and then needs a whole one.
    let until = os::now() + SCRUB_ROUND * 5 / 2;
    let has_waited = async || if os::now() < until { Err(String::new()) } else { Ok(()) };
    eventually(cluster, "scrub its blocks", HEALS_WITHIN, has_waited).await?;
    let before = counters::damaged_blocks();
    // The next phase checks the result.
    let _ = inspector.check_replicas().await;
    let missed = counters::damaged_blocks() - before;
    if missed > 0 {
        return Err(format!("the scrubber has missed {missed} damaged blocks"));
    }
    count("CheckedScrubber");
    Ok(())
}

/// Repeats a check until it succeeds. Meanwhile, restarts processes as a service manager does.
pub(super) async fn eventually(
    cluster: &mut Cluster,
    goal: &str,
    limit: Duration,
    mut check: impl AsyncFnMut() -> Result<(), String>,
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

async fn set_quota(deployment: &Deployment) -> Result<(), String> {
    let name = BucketName::parse(Quota::BUCKET).map_err(|error| error.to_string())?;
    let connector = deployment.network.connect(&Endpoint("admin".to_owned()), PeerRole::Gateway);
    let om = OmClient(Arc::new(LeaderCaller::new(&*connector, &deployment.oms)));
    let access_key = AccessKeyId(s3::ACCESS_KEY.to_owned());
    // Only the version of the secret is needed, so any scope will do.
    let [date, region, service] = ["20260101", "us-east-1", "s3"].map(str::to_owned);
    let scope = SigningKeyRequest { access_key: access_key.clone(), date, region, service };
    let key = om.signing_key(context(), scope).await.map_err(|error| error.to_string())?;
    let request = SetBucketQuota {
        by: Requester::signed(access_key, key.secret_version),
        bucket: BucketPath::in_s3v(name),
        quota: om_api::Quota { bytes: None, objects: Some(Quota::MAX_OBJECTS) },
    };
    om.set_bucket_quota(context(), request).await.map(drop).map_err(|error| error.to_string())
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
