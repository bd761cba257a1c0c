//! Member of a replicated service, built from the same components as the `trioxide` binary.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use raft_node::{
    CompactionPolicy, ConnectTransport, Core, Group, HostConfig, OpenError, RaftHost, StateDigest,
    TableMachine, TableOptions, WalOptions,
};
use rpc::{PeerRole, Service};
use runtime::Shutdown;
use tables::{ReadTables, StorageFault};
use tokio::runtime::Handle;
use types::{Endpoint, GroupId, MemberId};

use crate::network::{Connector, Network};
use crate::os::DiskId;
use crate::planted::{refuse_unfinished_segment, with_bugs};
use crate::process::Process;

/// Service that a group replicates.
pub(crate) trait Role: Clone + Send + Sync + 'static {
    type Core: Core;
    const ROLE: PeerRole;
    const GROUP: GroupId;

    fn open(&self, dir: &Path, options: TableOptions) -> Result<Opened<Self::Core>, OpenError>;

    fn serve(
        &self,
        group: Group,
        machine: Opened<Self::Core>,
        connector: Arc<Connector>,
        shutdown: Shutdown,
    ) -> Result<Arc<dyn Service>, String>;

    /// Describes violated invariants of the tables.
    fn violations(tables: &dyn ReadTables) -> Result<Vec<String>, StorageFault>;
}

type Opened<C> = Arc<TableMachine<C>>;

/// Settings that all members of a group share. The seed determines them.
#[derive(Debug, Clone)]
pub(crate) struct GroupOptions {
    pub(crate) members: BTreeMap<MemberId, Endpoint>,
    pub(crate) compaction: CompactionPolicy,
    pub(crate) lease_reads: bool,
}

#[derive(Clone)]
pub(crate) struct Member<R> {
    pub(crate) role: R,
    pub(crate) id: MemberId,
    pub(crate) dir: PathBuf,
    pub(crate) network: Network,
    pub(crate) options: GroupOptions,
    /// Handles to the running process, for the checkers.
    pub(crate) running: Arc<Mutex<Option<Running>>>,
}

/// State of a member: the hash of its rows, and its violated invariants.
#[derive(Debug)]
pub(crate) struct Inspected {
    pub(crate) digest: StateDigest,
    pub(crate) violations: Vec<String>,
}

type Inspect = Arc<dyn Fn() -> Result<Inspected, StorageFault> + Send + Sync>;

#[derive(Clone)]
pub(crate) struct Running {
    runtime: Handle,
    pub(crate) group: Group,
    inspect: Inspect,
}

impl Running {
    /// Reads and checks the state of this member within its own process. Returns `None` if the
    /// process exits in the meantime.
    pub(crate) async fn inspect(&self) -> Option<Inspected> {
        let inspect = Arc::clone(&self.inspect);
        let inspecting =
            self.runtime.spawn(async move { tokio::task::spawn_blocking(move || inspect()).await });
        inspecting.await.ok()?.ok()?.ok()
    }
}

impl<R: Role> Member<R> {
    pub(crate) fn start(&self, disk: DiskId) -> Process {
        let member = self.clone();
        Process::start(Some(disk), move || async move {
            match member.run().await {
                Ok(failed) | Err(failed) => failed,
            }
        })
    }

    fn host_config(&self) -> HostConfig {
        HostConfig {
            compaction: self.options.compaction.clone(),
            lease_reads: self.options.lease_reads,
            // Use small segments, so that each run fills many of them.
            wal: WalOptions {
                segment_bytes: 160 << 10,
                cache_bytes: 64 << 10,
                garbage_bytes: 320 << 10,
                max_command_bytes: 16 << 10,
            },
            ..HostConfig::new(self.dir.join("log"), R::ROLE)
        }
    }

    /// Runs until the member fails, and returns the reason.
    async fn run(self) -> Result<String, String> {
        let endpoint = &self.options.members[&self.id];
        let connector = self.network.connect(endpoint, R::ROLE);
        let transport = Arc::new(ConnectTransport::new(connector.clone()));
        let shutdown = Shutdown::default();
        refuse_unfinished_segment(&self.host_config().dir)?;
        let opened = RaftHost::open(self.host_config(), transport, shutdown.clone()).await;
        let host = opened.map_err(|error| format!("cannot open the log: {error}"))?;
        let options = TableOptions { cache_bytes: 1 << 20, ..TableOptions::default() };
        let machine = self
            .role
            .open(&self.dir, options)
            .map_err(|error| format!("cannot open the tables: {error}"))?;
        let started = host.start_group(R::GROUP, self.id, with_bugs(machine.clone())).await;
        let group = started.map_err(|error| format!("cannot start the group: {error}"))?;
        let service = self.role.serve(group.clone(), machine.clone(), connector, shutdown)?;
        self.network.attach(endpoint, vec![host.service(), service]);
        if self.id == MemberId(1) && !group.is_initialized() {
            let created = group.bootstrap(self.options.members.clone()).await;
            created.map_err(|error| format!("cannot create the group: {error}"))?;
        }
        let inspect: Inspect = Arc::new(move || {
            let digest = machine.digest()?;
            let violations = machine.read(|tables, _| R::violations(tables))?;
            Ok(Inspected { digest, violations })
        });
        *self.running.lock() = Some(Running { runtime: Handle::current(), group, inspect });
        Ok(host.failed().await)
    }
}
