//! The four roles of a cluster, composed as in `server/src/cluster/role.rs`, but without sockets
//! and certificates. Sizes and intervals are smaller, so that a short run closes containers, takes
//! snapshots, frees blocks and replaces replicas.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use datanode::Datanode;
use datanode_api::HttpBlocks;
use om_api::{OmClient, OmServer};
use parking_lot::Mutex;
use raft_node::{
    CompactionPolicy, ConnectTransport, Core, Group, HostConfig, RaftHost, TableMachine,
    TableOptions, WalOptions,
};
use rpc::{LeaderCaller, PeerRole, Service};
use runtime::{Clock, Entropy, Shutdown, SystemClock, SystemEntropy};
use scm_api::{ScmClient, ScmServer};
use server_membership::clocks::{ClocksServer, ClusterClock};
use server_membership::formation::{FormationServer, GroupFormation, Roster};
use tokio::sync::Notify;
use types::{BlockId, Endpoint, GroupId, Replication, SteadyTime, Timestamp};

use super::flaws;
use super::peers::Peers;
use crate::cluster::STOPPED;
use crate::network::{Connector, Network};
use crate::os::{self, DiskId};
use crate::process::{Probe, Process};

pub(crate) const BLOCK_SIZE: usize = 192 << 10;
pub(crate) const SCRUB_ROUND: Duration = Duration::from_secs(20);
const GROUP: GroupId = GroupId(1 << 62);

type Failed = Box<dyn std::error::Error>;
pub(crate) type GroupMember<C> = Probe<(Group, Arc<TableMachine<C>>)>;

/// Settings and records that all nodes share.
pub(crate) struct Deployment {
    pub(crate) network: Network,
    pub(crate) oms: Vec<Endpoint>,
    pub(crate) scms: Vec<Endpoint>,
    pub(crate) compaction: CompactionPolicy,
    /// See [`om::Config::spare_sessions_after`].
    pub(crate) spare_sessions_after: u32,
    /// See [`om::Config::max_inline_objects`].
    pub(crate) max_inline_objects: u64,
    /// Blocks that gateways have tried to commit, with their lengths.
    pub(crate) written: Mutex<BTreeMap<BlockId, u64>>,
}

#[derive(Clone)]
pub(crate) enum Role {
    Om(GroupMember<om::OmCore>),
    Scm(GroupMember<scm::ScmCore>),
    Datanode(Probe<Arc<Datanode>>),
    Gateway(Probe<axum::Router>),
}

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) role: Role,
    pub(crate) me: Endpoint,
    pub(crate) dir: PathBuf,
    pub(crate) stop: Arc<Notify>,
    pub(crate) deployment: Arc<Deployment>,
}

/// The system's clocks, with a simulated boot id in place of the real machine's.
#[derive(Debug)]
struct MachineClock(u64);

impl Clock for MachineClock {
    fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    fn steady(&self) -> SteadyTime {
        SystemClock.steady()
    }

    fn boot(&self) -> u64 {
        self.0
    }
}

/// Components that every role needs at startup.
struct Start {
    node: Node,
    role: PeerRole,
    connector: Arc<Connector>,
    clock: Arc<ClusterClock>,
    entropy: Arc<dyn Entropy>,
    shutdown: Shutdown,
}

impl Node {
    pub(crate) fn start(&self, disk: DiskId) -> Process {
        let node = self.clone();
        Process::start(Some(disk), move || async move {
            Box::pin(Start::new(node).run()).await.unwrap_or_else(|error| format!("{error:?}"))
        })
    }
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn table_options() -> TableOptions {
    TableOptions { cache_bytes: 1 << 20, ..TableOptions::default() }
}

impl Start {
    fn new(node: Node) -> Self {
        let role = match node.role {
            Role::Om(_) => PeerRole::Om,
            Role::Scm(_) => PeerRole::Scm,
            Role::Datanode(_) => PeerRole::Datanode,
            Role::Gateway(_) => PeerRole::Gateway,
        };
        Self {
            connector: node.deployment.network.connect(&node.me, role),
            clock: ClusterClock::new(Arc::new(MachineClock(os::random()))),
            entropy: Arc::new(SystemEntropy),
            shutdown: Shutdown::default(),
            node,
            role,
        }
    }

    /// Runs until the process exits, and returns the reason.
    async fn run(self) -> Result<String, Failed> {
        self.compare_clocks("SCM", &self.node.deployment.scms);
        if self.role != PeerRole::Scm {
            self.compare_clocks("OM", &self.node.deployment.oms);
        }
        match &self.node.role {
            Role::Om(probe) => self.with_log(|host| self.om(host, probe)).await,
            Role::Scm(probe) => self.with_log(|host| self.scm(host, probe)).await,
            Role::Datanode(probe) => self.with_log(|host| self.datanode(host, probe)).await,
            Role::Gateway(probe) => {
                probe.set(gateway::router(&self.gateway()));
                self.node.stop.notified().await;
                Ok(STOPPED.to_owned())
            }
        }
    }

    fn compare_clocks(&self, role: &'static str, members: &[Endpoint]) {
        let others = members.iter().filter(|other| **other != self.node.me).cloned().collect();
        self.clock.compare(role, others, &*self.connector, &self.entropy, &self.shutdown);
    }

    /// Opens the log and starts a role. Returns when the log fails or the process is stopped.
    async fn with_log<F>(&self, start: impl FnOnce(RaftHost) -> F) -> Result<String, Failed>
    where
        F: Future<Output = Result<(), Failed>>,
    {
        let config = HostConfig {
            compaction: self.node.deployment.compaction.clone(),
            wal: WalOptions {
                segment_bytes: 384 << 10,
                cache_bytes: 256 << 10,
                garbage_bytes: 768 << 10,
                max_command_bytes: 160 << 10,
            },
            ..HostConfig::new(self.node.dir.join("raft"), self.role)
        };
        let transport = Arc::new(ConnectTransport::new(self.connector.clone()));
        let host = RaftHost::open(config, transport, self.shutdown.clone()).await?;
        self.serve(vec![host.service()]);
        tokio::select! {
            Err(error) = start(host.clone()) => Err(error),
            fault = host.failed() => Ok(fault),
            () = self.node.stop.notified() => {
                host.hand_over(seconds(2)).await;
                Ok(STOPPED.to_owned())
            }
        }
    }

    fn serve(&self, services: Vec<Arc<dyn Service>>) {
        self.node.deployment.network.attach(&self.node.me, services);
    }

    /// Founds or joins the Raft group of this role.
    async fn join<C: Core>(
        &self,
        host: RaftHost,
        all: &[Endpoint],
        machine: &Arc<TableMachine<C>>,
    ) -> Result<Group, Failed> {
        let forming = GroupFormation::open(&self.node.dir, host, GROUP, self.entropy.clone())?;
        self.serve(vec![
            Arc::new(FormationServer(forming.clone())),
            Arc::new(ClocksServer(self.clock.clone())),
        ]);
        let roster = Roster { me: self.node.me.clone(), all: all.to_vec() };
        let connect = flaws::formation_connector(&self.node.dir, self.connector.clone());
        Ok(forming.run(&roster, machine.clone(), &connect, &self.shutdown).await?)
    }

    fn scm_client(&self) -> Arc<ScmClient> {
        let leader = LeaderCaller::new(&*self.connector, &self.node.deployment.scms);
        Arc::new(ScmClient(Arc::new(flaws::ScmCaller(leader))))
    }

    fn peers(&self) -> Arc<Peers> {
        let blocks = HttpBlocks::new(self.connector.clone());
        Arc::new(Peers { blocks, deployment: Arc::clone(&self.node.deployment) })
    }

    async fn scm(&self, host: RaftHost, probe: &GroupMember<scm::ScmCore>) -> Result<(), Failed> {
        let machine =
            TableMachine::open(&self.node.dir.join("scm.redb"), scm::ScmCore, table_options())?;
        let group = self.join(host, &self.node.deployment.scms, &machine).await?;
        probe.set((group.clone(), machine.clone()));
        let config = scm::Config {
            stale_after: seconds(3),
            dead_after: seconds(8),
            container_size: 1 << 20,
            lease_for: seconds(5),
            close_full_after: seconds(8),
            pipeline_create_within: seconds(10),
            pipeline_lost_after: seconds(8),
            quasi_close_after: seconds(15),
            repair_within: seconds(20),
            ..scm::Config::default()
        };
        let (clock, entropy) = (self.clock.clone(), self.entropy.clone());
        let parts = scm::Parts { group, machine, clock, entropy, authority: None };
        let scm = scm::ScmService::start(config, parts, self.shutdown.clone())?;
        let (service, members) = (Arc::new(ScmServer(scm)), self.connector.clone());
        self.serve(vec![Arc::new(scm::Forwarding { service, members })]);
        Ok(())
    }

    async fn om(&self, host: RaftHost, probe: &GroupMember<om::OmCore>) -> Result<(), Failed> {
        let machine = om::open_machine(&self.node.dir.join("om"), table_options())?;
        let group = self.join(host, &self.node.deployment.oms, &machine).await?;
        probe.set((group.clone(), machine.clone()));
        tokio::spawn(flaws::free_shared_blocks(machine.clone(), self.scm_client()));
        let config = om::Config {
            block_size: BLOCK_SIZE as u64,
            spare_sessions_after: self.node.deployment.spare_sessions_after,
            max_inline_objects: self.node.deployment.max_inline_objects,
            min_part: 1,
            session_lifetime: seconds(15),
            write_token_lifetime: seconds(15),
            reclaim_after: seconds(3),
            reclaim_every: seconds(1),
            cleanup_every: seconds(2),
            lease_batch: 32,
            ..om::Config::new(om::MasterKey::new([7; 32]), Replication::Three)
        };
        let (scm, clock, entropy) = (self.scm_client(), self.clock.clone(), self.entropy.clone());
        let om = om::OmService::start(
            config,
            group,
            machine,
            scm,
            clock,
            entropy,
            self.shutdown.clone(),
        )?;
        self.serve(vec![Arc::new(OmServer(om))]);
        Ok(())
    }

    async fn datanode(&self, raft: RaftHost, probe: &Probe<Arc<Datanode>>) -> Result<(), Failed> {
        let Node { me, dir, deployment, .. } = &self.node;
        let mut streams = deployment.network.listen(me);
        let config = datanode::Config {
            ballast_bytes: Some(64 << 10),
            index_cache_bytes: 1 << 20,
            scrub_round: SCRUB_ROUND,
            stream_idle: seconds(15),
            ..datanode::Config::new(&me.0, dir, vec![dir.join("blocks")], me.clone(), me.clone())
        };
        let parts = datanode::Parts {
            raft,
            scm: self.scm_client(),
            peers: self.peers(),
            clock: self.clock.clone(),
            entropy: self.entropy.clone(),
            shutdown: self.shutdown.clone(),
        };
        let datanode = Datanode::start(config, parts).await?;
        probe.set(datanode.clone());
        while let Some((io, peer)) = streams.recv().await {
            let (datanode, shutdown) = (datanode.clone(), self.shutdown.clone());
            tokio::spawn(
                async move { datanode::serve_connection(datanode, io, peer, &shutdown).await },
            );
        }
        Ok(())
    }

    fn gateway(&self) -> gateway::Gateway {
        let leader = LeaderCaller::new(&*self.connector, &self.node.deployment.oms);
        gateway::Gateway::with_audit(
            gateway::Config::default(),
            Arc::new(OmClient(Arc::new(flaws::OmCaller::new(leader)))),
            self.peers(),
            self.clock.clone(),
            self.entropy.clone(),
            self.shutdown.clone(),
            Arc::new(gateway::NoAudit),
        )
    }
}
