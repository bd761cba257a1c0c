//! Tests that run three members in one process, using real on-disk logs and tables.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use parking_lot::{Condvar, RwLock};
use raft_node::{
    CompactionPolicy, Core, GroupStatus, HostConfig, LocalNetwork, TableMachine, TableOptions,
    Timings,
};
use rpc::{CallFault, Caller, MethodId, NotApplied, Peer, PeerRole, Reply, Service};
use runtime::SystemEntropy;
use tables::{StorageFault, Table, WriteTables};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use types::LogIndex;

use super::*;

const GROUP: GroupId = GroupId(7);
const WORDS: Table = Table { id: 1, name: "words" };

/// State machine that records each command as a string. Entries cannot be applied while the gate is
/// closed, so a test can stall a member during log replay.
struct Words(Arc<Gate>);

#[derive(Default)]
struct Gate {
    is_closed: Mutex<bool>,
    changed: Condvar,
}

impl Gate {
    fn set_closed(&self, is_closed: bool) {
        *self.is_closed.lock() = is_closed;
        self.changed.notify_all();
    }
}

impl Core for Words {
    fn apply(
        &self,
        _: LogIndex,
        word: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        self.0.changed.wait_while(&mut self.0.is_closed.lock(), |is_closed| *is_closed);
        tables.put(WORDS, word, Vec::new());
        Ok(Vec::new())
    }
}

/// Simulated network, with separate transports for Raft messages and `Formation` calls.
#[derive(Clone, Default)]
struct Network {
    raft: LocalNetwork,
    services: Arc<RwLock<BTreeMap<Endpoint, Arc<dyn Service>>>>,
    /// Processes whose `Formation` calls are dropped.
    silenced: Arc<RwLock<BTreeSet<Endpoint>>>,
    /// Number of completed `membership` calls.
    answered: Arc<AtomicUsize>,
}

struct Connections {
    network: Network,
    from: Endpoint,
}

struct Connection {
    network: Network,
    from: Endpoint,
    to: Endpoint,
}

impl Connect for Connections {
    fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller> {
        Arc::new(Connection {
            network: self.network.clone(),
            from: self.from.clone(),
            to: endpoint.clone(),
        })
    }
}

#[rpc::async_trait]
impl Caller for Connection {
    async fn call(
        &self,
        method: MethodId,
        cx: CallContext,
        body: bytes::Bytes,
    ) -> Result<Reply, CallFault> {
        let unreachable = || CallFault::NotApplied(NotApplied::Unreachable(self.to.to_string()));
        if self.network.silenced.read().contains(&self.from) {
            return Err(unreachable());
        }
        let service =
            self.network.services.read().get(&self.to).cloned().ok_or_else(unreachable)?;
        let cx = CallContext {
            peer: Peer::Node { role: PeerRole::Om, name: self.from.to_string() },
            ..cx
        };
        let answer = service.handle(method.method, cx, body).await;
        self.network
            .answered
            .fetch_add(usize::from(method.method == 1 && answer.is_ok()), Ordering::Relaxed);
        answer
    }
}

fn at(member: u64) -> Endpoint {
    Endpoint(format!("om{member}:1"))
}

/// Whether two endpoints have the same host; the ports may differ.
fn is_same_node(one: &Endpoint, other: &Endpoint) -> bool {
    let name = |endpoint: &Endpoint| endpoint.0.split(':').next().map(str::to_owned);
    name(one) == name(other)
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(30)
}

async fn until(what: &str, mut is_reached: impl FnMut() -> bool) {
    let deadline = soon();
    while !is_reached() {
        assert!(Instant::now() < deadline, "never reached: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

struct Process {
    endpoint: Endpoint,
    network: Network,
    forming: Arc<GroupFormation>,
    machine: Arc<TableMachine<Words>>,
    gate: Arc<Gate>,
    shutdown: Shutdown,
    run: Option<JoinHandle<Result<Group, FormationError>>>,
}

impl Process {
    /// Starts a process in the same order as `role::om`: the log and RPC services first, then the
    /// Raft member.
    async fn start(data: &Path, endpoint: Endpoint, network: &Network, gate: Arc<Gate>) -> Self {
        std::fs::create_dir_all(data).expect("a directory");
        let shutdown = Shutdown::default();
        let config = HostConfig {
            timings: Timings {
                heartbeat: Duration::from_millis(50),
                election: Duration::from_millis(300)..Duration::from_millis(600),
            },
            // Nothing is flushed, so a restart replays the whole log.
            compaction: CompactionPolicy {
                flush_every: Duration::from_secs(3600),
                ..Default::default()
            },
            ..HostConfig::new(data.join("raft"), PeerRole::Om)
        };
        let transport = network.raft.transport(endpoint.clone(), PeerRole::Om);
        let host =
            RaftHost::open(config, transport, shutdown.clone()).await.expect("the log opens");
        let machine = TableMachine::open(
            &data.join("om.redb"),
            Words(Arc::clone(&gate)),
            TableOptions::default(),
        );
        let machine = machine.expect("the tables open");
        let forming = GroupFormation::open(data, host.clone(), GROUP, Arc::new(SystemEntropy))
            .expect("the membership opens");
        network.raft.attach(endpoint.clone(), host.service());
        network
            .services
            .write()
            .insert(endpoint.clone(), Arc::new(FormationServer(forming.clone())));

        let run = tokio::spawn({
            let others = (1..=3).map(at).filter(|other| !is_same_node(other, &endpoint));
            let mut all: Vec<Endpoint> = others.chain([endpoint.clone()]).collect();
            all.sort();
            let roster = Roster { me: endpoint.clone(), all };
            let connect: Arc<dyn Connect> =
                Arc::new(Connections { network: network.clone(), from: endpoint.clone() });
            let (forming, machine, shutdown) =
                (Arc::clone(&forming), Arc::clone(&machine), shutdown.clone());
            async move { forming.run(&roster, machine, &connect, &shutdown).await }
        });
        Self {
            endpoint,
            network: network.clone(),
            forming,
            machine,
            gate,
            shutdown,
            run: Some(run),
        }
    }

    /// Waits until the member is part of the group.
    async fn is_formed(&mut self) {
        if let Some(run) = self.run.take() {
            let formed =
                tokio::time::timeout(Duration::from_secs(30), run).await.expect("formed in time");
            formed.expect("no panic").expect("formed");
        }
    }

    fn group(&self) -> Group {
        self.forming.state.lock().running.clone().expect("running")
    }

    fn votes(&self, status: &GroupStatus) -> bool {
        let me = self.group().me();
        status.members.iter().any(|member| member.id == me && member.voter)
    }

    fn has(&self, word: &str) -> bool {
        self.machine
            .read(|tables, _| tables.get(WORDS, word.as_bytes()))
            .expect("readable")
            .is_some()
    }

    async fn stop(mut self) {
        self.is_formed().await;
        self.network.raft.detach(&self.endpoint);
        self.network.services.write().remove(&self.endpoint);
        let Self { forming, machine, shutdown, .. } = self;
        shutdown.start();
        assert!(shutdown.drained(Duration::from_secs(20)).await, "everything ends");
        drop(forming);
        // A late message may still hold a reference to the tables.
        until("the files are closed", || Arc::strong_count(&machine) == 1).await;
    }
}

/// A fully formed three-member group.
struct Cluster {
    folder: TempDir,
    network: Network,
    members: BTreeMap<u64, Process>,
}

impl Cluster {
    async fn found() -> Self {
        let mut cluster = Self {
            folder: tempfile::tempdir().expect("a directory"),
            network: Network::default(),
            members: BTreeMap::new(),
        };
        for member in 1..=3 {
            cluster.begin(member, false).await;
        }
        for process in cluster.members.values_mut() {
            process.is_formed().await;
        }
        cluster
    }

    async fn begin(&mut self, member: u64, is_gate_closed: bool) {
        self.begin_at(at(member), member, is_gate_closed).await;
    }

    async fn begin_at(&mut self, endpoint: Endpoint, member: u64, is_gate_closed: bool) {
        let gate = Arc::new(Gate::default());
        gate.set_closed(is_gate_closed);
        let process = Process::start(&self.data(member), endpoint, &self.network, gate).await;
        self.members.insert(member, process);
    }

    async fn start(&mut self, member: u64) {
        self.begin(member, false).await;
        self.members.get_mut(&member).expect("begun").is_formed().await;
    }

    async fn stop(&mut self, member: u64) {
        self.members.remove(&member).expect("running").stop().await;
    }

    fn data(&self, member: u64) -> PathBuf {
        self.folder.path().join(member.to_string())
    }

    async fn leader(&self) -> &Process {
        let deadline = soon();
        loop {
            for process in self
                .members
                .values()
                .filter(|process| process.forming.state.lock().running.is_some())
            {
                let group = process.group();
                if group.is_leader()
                    && group.read_barrier(Instant::now() + Duration::from_secs(1)).await.is_ok()
                {
                    return process;
                }
            }
            assert!(Instant::now() < deadline, "no member leads");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn write(&self, word: &str) {
        let group = self.leader().await.group();
        group.propose(None, word.as_bytes().to_vec(), soon()).await.expect("written");
    }

    /// Waits until the group has three voters, and `member` is one of them.
    async fn until_votes(&self, member: u64) {
        let deadline = soon();
        loop {
            let status = self.leader().await.group().status();
            let voters = status.members.iter().filter(|member| member.voter).count();
            if voters == 3 && self.members[&member].votes(&status) {
                return;
            }
            assert!(Instant::now() < deadline, "member {member} never votes: {:?}", status.members);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("readable");
        let target = to.join(entry.file_name());
        if entry.file_type().expect("readable").is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("copied");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_wiped_founder_joins_under_a_new_id_while_the_others_still_replay_their_logs() {
    let before = Cluster::found().await;
    for n in 0..20 {
        before.write(&format!("acknowledged {n}")).await;
    }
    // Simulate a power failure: copy the disks as they are now, without a graceful shutdown.
    let folder = tempfile::tempdir().expect("a directory");
    copy(before.folder.path(), folder.path());
    for (_, process) in before.members {
        process.stop().await;
    }
    std::fs::remove_dir_all(folder.path().join("1")).expect("wiped");

    let mut after = Cluster { folder, network: Network::default(), members: BTreeMap::new() };
    after.begin(2, true).await;
    after.begin(3, true).await;
    after.begin(1, false).await;
    let founder = Arc::clone(&after.members[&1].forming);
    let answered = Arc::clone(&after.network.answered);
    until("the founder has asked both others", || {
        answered.load(Ordering::Relaxed) >= 4 || founder.stored().is_some()
    })
    .await;
    assert_eq!(founder.stored(), None, "it founded a second group");

    for process in after.members.values_mut() {
        process.gate.set_closed(false);
    }
    for process in after.members.values_mut() {
        process.is_formed().await;
    }
    after.until_votes(1).await;
    assert!(after.members[&1].group().me().0 > FOUNDING_IDS);
    let leader = after.leader().await;
    assert!((0..20).all(|n| leader.has(&format!("acknowledged {n}"))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_whose_join_was_interrupted_votes_after_its_next_start() {
    let mut cluster = Cluster::found().await;
    cluster.stop(3).await;
    std::fs::remove_dir_all(cluster.data(3)).expect("wiped");
    let leader = cluster.leader().await.group();
    let mut id = MemberId(0);
    while id.0 <= FOUNDING_IDS {
        id = leader.allocate_member_id(soon()).await.expect("an id");
    }
    std::fs::create_dir_all(cluster.data(3)).expect("a directory");
    let stored = Membership { member: id, founding: None, has_begun_log: None };
    std::fs::write(cluster.data(3).join("member"), encode(&stored)).expect("stored");

    // Recreate the state left by an interrupted join: one learner and two voters.
    cluster.network.silenced.write().insert(at(3));
    cluster.begin(3, false).await;
    let joining = Arc::clone(&cluster.members[&3].forming);
    until("the member runs", || joining.state.lock().running.is_some()).await;
    drop(joining);
    leader.add_learner(id, at(3), soon()).await.expect("a learner");
    leader.remove(MemberId(3), soon()).await.expect("removed");
    cluster.members.get_mut(&3).expect("begun").is_formed().await;
    assert!(
        !cluster.members[&3].votes(&cluster.leader().await.group().status()),
        "it has not asked for admission yet"
    );
    cluster.stop(3).await;
    cluster.network.silenced.write().clear();
    cluster.start(3).await;
    cluster.until_votes(3).await;
    assert_eq!(cluster.members[&3].group().me(), id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_founder_that_lost_its_log_but_not_its_id_gets_a_new_one() {
    let mut cluster = Cluster::found().await;
    cluster.write("acknowledged").await;
    cluster.stop(1).await;
    std::fs::remove_dir_all(cluster.data(1).join("raft")).expect("removed");
    std::fs::remove_file(cluster.data(1).join("om.redb")).expect("removed");
    cluster.start(1).await;
    cluster.until_votes(1).await;
    assert!(cluster.members[&1].group().me().0 > FOUNDING_IDS);
    assert!(cluster.leader().await.has("acknowledged"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_disk_that_was_replaced_and_returns_votes_again() {
    let mut cluster = Cluster::found().await;
    cluster.stop(3).await;
    let aside = cluster.folder.path().join("aside");
    std::fs::rename(cluster.data(3), &aside).expect("moved");
    cluster.start(3).await;
    cluster.until_votes(3).await;
    cluster.write("while it was away").await;
    cluster.stop(3).await;
    std::fs::remove_dir_all(cluster.data(3)).expect("removed");
    std::fs::rename(&aside, cluster.data(3)).expect("moved");

    cluster.start(3).await;
    cluster.until_votes(3).await;
    let returned = &cluster.members[&3];
    assert_eq!(returned.group().me(), MemberId(3));
    until("the member has caught up", || returned.has("while it was away")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_with_a_new_address_is_reached_there() {
    let mut cluster = Cluster::found().await;
    cluster.stop(3).await;
    cluster.write("while it moved").await;
    cluster.begin_at(Endpoint("om3:2".to_owned()), 3, false).await;
    let moved = &cluster.members[&3];
    until("the member has caught up", || moved.has("while it moved")).await;
    cluster.until_votes(3).await;
    assert_eq!(cluster.members[&3].group().me(), MemberId(3));
}

#[test]
fn only_the_first_member_founds_and_only_when_no_other_member_has_a_log() {
    let roster = |me| Roster { me: at(me), all: (1..=3).map(at).collect() };
    let new = MembershipStatus { member: None, has_log: false };
    let invited = MembershipStatus { member: Some(MemberId(2)), has_log: false };
    let joining = MembershipStatus { member: Some(MemberId(FOUNDING_IDS + 1)), has_log: false };
    let member = MembershipStatus { member: Some(MemberId(2)), has_log: true };
    let plan = |me, second: Option<&MembershipStatus>| {
        let others = [(at(if me == 1 { 2 } else { 1 }), second), (at(3), Some(&new))];
        let answers =
            others.into_iter().filter_map(|(endpoint, status)| Some((endpoint, status?.clone())));
        plan_next_step(&roster(me), &answers.collect())
    };
    assert_eq!(plan(1, Some(&new)), NextStep::CreateGroup);
    assert_eq!(
        plan(1, Some(&invited)),
        NextStep::CreateGroup,
        "an earlier attempt of this founder got that far"
    );
    assert_eq!(plan(2, Some(&new)), NextStep::Wait);
    assert_eq!(plan(1, None), NextStep::Wait);
    assert_eq!(plan(1, Some(&member)), NextStep::Join);
    assert_eq!(plan(1, Some(&joining)), NextStep::Join, "only a leader assigns such an id");
}

#[test]
fn membership_files_of_older_versions_are_read() {
    let older = Membership { member: MemberId(2), founding: None, has_begun_log: None };
    assert_eq!(minicbor::decode::<Membership>(&[0x81, 0x02]).expect("decodes"), older);
    let founding = Some(vec![(MemberId(1), Endpoint("a".to_owned()))]);
    let older = Membership { member: MemberId(1), founding, has_begun_log: None };
    let bytes = [0x82, 0x01, 0x81, 0x82, 0x01, 0x61, b'a'];
    assert_eq!(minicbor::decode::<Membership>(&bytes).expect("decodes"), older);
}
