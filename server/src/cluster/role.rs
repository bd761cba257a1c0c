//! Runs each of the four roles, from startup to shutdown.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use datanode_api::{HttpBlocks, TlsDial};
use om_api::{Om, OmClient, OmServer, ServiceKind};
use pki::{JoinToken, NodeIdentity, PeerRole, Tls, enroll};
use raft_node::{ConnectTransport, RaftHost};
use rpc::{Connect, LateService, LeaderCaller, Pool, PoolOptions, Service, Services};
use runtime::Clock;
use scm_api::{Scm, ScmClient, ScmServer};
use server_config::{Config, DesiredState};
use tracing::info;
use types::{Endpoint, Replication};

use super::clocks::{ClocksServer, ClusterClock};
use super::compose::{self, Members, OM_GROUP, SCM_GROUP};
use super::formation::{FormationServer, GroupFormation};
use super::group_metrics;
use super::identity::{self, ScmEnrollment, ScmSigner};
use super::renewal::Renewal;
use super::services::{IntroductionsServer, KnownServices, reachable_host, service};
use crate::admin::{self, Admin, MemberClients, Operations, Readiness, S3Hosts};
use crate::data_folder::DataFolder;
use crate::memory::{MemoryPlan, Roles};
use crate::process::{Failed, Parts, Stages};
use crate::tls::Listener;
use crate::{bootstrap, console, tls};

/// Timeout for transferring the leadership of this member's Raft groups at shutdown. A transfer
/// takes only a few fsyncs. If it fails, the other members elect a leader after this member has
/// stopped.
const HAND_OVER: Duration = Duration::from_secs(2);

/// Components that every role needs at startup.
struct Start {
    config: Config,
    folder: DataFolder,
    name: String,
    token: JoinToken,
    memory: MemoryPlan,
    ready: Arc<Readiness>,
    /// The cluster clock, also available as `parts.clock`.
    clock: Arc<ClusterClock>,
    /// Live processes of the cluster.
    services: Arc<KnownServices>,
    parts: Parts,
    stages: Stages,
}

impl Start {
    async fn new(
        config: Config,
        mut parts: Parts,
        roles: Roles,
    ) -> Result<(Self, Listener), Failed> {
        let clock = ClusterClock::new(Arc::clone(&parts.clock));
        parts.clock = Arc::clone(&clock) as Arc<dyn Clock>;
        let folder = DataFolder::open(&config)?;
        let memory = MemoryPlan::for_process(config.memory.map(|size| size.0), roles);
        let name = config.node()?.to_owned();
        let token = JoinToken::parse(&config.join_token()?)?;
        let admin_listener =
            tls::open(config.admin.addr, &config.admin.tls, "admin", &parts).await?;
        let ready = Arc::new(Readiness::default());
        let stages = parts.stages.clone();
        let services = KnownServices::new(Arc::clone(&parts.clock));
        Ok((
            Self { config, folder, name, token, memory, ready, clock, services, parts, stages },
            admin_listener,
        ))
    }

    fn scms(&self) -> Result<Members, Failed> {
        Ok(Members::new("scm", &self.config.scm.nodes)?)
    }

    async fn enter(&self, role: PeerRole, folder: &str) -> Result<Tls, Failed> {
        let folder = self.folder.path.join(folder);
        let scms = self.scms()?.endpoints();
        let name = identity::node_name(&self.name)?;
        let identity =
            identity::enter(&folder, role, &name, &self.token, &scms, self.parts.clock.as_ref())
                .await?;
        self.with_renewal(identity, folder, scms)
    }

    fn with_renewal(
        &self,
        identity: NodeIdentity,
        folder: PathBuf,
        scms: Vec<Endpoint>,
    ) -> Result<Tls, Failed> {
        let tls = Tls::new(identity)?;
        let renewal = Renewal {
            tls: tls.clone(),
            folder,
            scms,
            token: self.token.clone(),
            clock: Arc::clone(&self.parts.clock),
        };
        self.stages.roles.spawn_until(renewal.run());
        Ok(tls)
    }

    fn pool(&self, tls: Tls) -> Pool {
        Pool::new(tls, PoolOptions::default(), &self.stages.roles)
    }

    /// Opens the write-ahead log. From then on, a fault in the log or any of its groups terminates
    /// the process.
    async fn open_log(
        &self,
        role: PeerRole,
        transport: Arc<ConnectTransport>,
    ) -> Result<RaftHost, Failed> {
        let config = compose::host_config(&self.config, &self.memory, &self.folder.path, role);
        let host = RaftHost::open(config, transport, self.stages.log.clone()).await?;
        self.parts.faults.watch(&host);
        Ok(host)
    }

    fn oms(&self) -> Result<Members, Failed> {
        Ok(Members::new("om", &self.config.om.nodes)?)
    }

    /// Announces this process to the other members, and compares its clock with theirs.
    fn meet(&self, role: PeerRole, members: Vec<Endpoint>, pool: &Pool) {
        let (name, connect) =
            (if role == PeerRole::Om { "OM" } else { "SCM" }, pool.expecting(role));
        let (entropy, shutdown) = (&self.parts.entropy, &self.stages.roles);
        self.services.introduce_to(&members, &connect, entropy, shutdown);
        self.clock.compare(name, members, &connect, entropy, shutdown);
    }

    /// Describes this process and its listeners to other processes. The first listener is the main
    /// one.
    fn describe(
        &self,
        kind: ServiceKind,
        main: (&str, SocketAddr),
        more: &[(&str, SocketAddr)],
    ) -> Result<(), Failed> {
        let scms = self.scms()?.endpoints();
        let host = reachable_host(main.1, scms.first());
        let ports: Vec<_> = std::iter::once(main).chain(more.iter().copied()).collect();
        self.services.set_own(service(kind, &self.name, host, &ports));
        Ok(())
    }

    fn scm_client(&self, pool: &Pool) -> Result<Arc<dyn Scm>, Failed> {
        let scms = self.scms()?.endpoints();
        Ok(Arc::new(ScmClient(Arc::new(LeaderCaller::new(&pool.expecting(PeerRole::Scm), &scms)))))
    }

    fn om_client(&self, pool: &Pool) -> Result<Arc<dyn Om>, Failed> {
        let oms = self.oms()?.endpoints();
        Ok(Arc::new(OmClient(Arc::new(LeaderCaller::new(&pool.expecting(PeerRole::Om), &oms)))))
    }

    fn om_members(&self, pool: &Pool) -> Result<MemberClients<dyn Om>, Failed> {
        let pool = pool.expecting(PeerRole::Om);
        let oms = self.oms()?.endpoints().into_iter();
        Ok(MemberClients(
            oms.map(|om| {
                let client = OmClient(pool.caller(&om));
                (om, Arc::new(client) as Arc<dyn Om>)
            })
            .collect(),
        ))
    }

    fn scm_members(&self, pool: &Pool) -> Result<MemberClients<dyn Scm>, Failed> {
        let pool = pool.expecting(PeerRole::Scm);
        let scms = self.scms()?.endpoints().into_iter();
        Ok(MemberClients(
            scms.map(|scm| {
                let client = ScmClient(pool.caller(&scm));
                (scm, Arc::new(client) as Arc<dyn Scm>)
            })
            .collect(),
        ))
    }

    fn admin(&self, operations: Option<Operations>) -> Arc<Admin> {
        Arc::new(Admin {
            ready: Arc::clone(&self.ready),
            metrics: self.parts.metrics.clone(),
            metrics_token: self.config.admin.metrics_token.clone(),
            clock: Arc::clone(&self.parts.clock),
            cluster_clock: Some(Arc::clone(&self.clock)),
            entropy: Arc::clone(&self.parts.entropy),
            operations,
        })
    }
}

pub(crate) async fn scm(config: Config, parts: Parts) -> Result<(), Failed> {
    let (start, admin_listener) = Start::new(config, parts, Roles::Scm).await?;
    let Parts { clock, entropy, shutdown, .. } = start.parts.clone();
    let members = start.scms()?;
    let roster = members.roster(&start.name)?;
    let listen = compose::listen_address(&roster.me)?;
    let folder = start.folder.path.join("pki");
    let machine = compose::open_scm_machine(&start.folder.path.join("scm"), &start.memory)?;
    let entered = identity::enter_as_scm(
        ScmEnrollment {
            folder: &folder,
            name: &identity::node_name(&start.name)?,
            token: &start.token,
            listen,
            others: roster.others().cloned().collect(),
            may_found: roster.is_founder(),
            stored: scm::stored_authority(&machine, std::slice::from_ref(&start.token))?,
        },
        &clock,
        &entropy,
        &shutdown,
    )
    .await?;
    let signer = Arc::new(ScmSigner::new(
        start.token.clone(),
        entered.authority.as_deref(),
        Arc::clone(&clock),
    )?);
    // Include this SCM among its own renewal servers, because it may be the only SCM in the
    // cluster.
    let tls = start.with_renewal(entered.identity, folder, roster.all.clone())?;
    let pool = start.pool(tls.clone());
    let connect: Arc<dyn Connect> = Arc::new(pool.expecting(PeerRole::Scm));
    let admin_at = admin_listener.tcp.local_addr()?;
    start.describe(ServiceKind::Scm, ("rpc", listen), &[("admin", admin_at)])?;
    start.meet(PeerRole::Scm, roster.others().cloned().collect(), &pool);

    let transport = Arc::new(ConnectTransport::new(Arc::clone(&connect)));
    let host = start.open_log(PeerRole::Scm, transport).await?;
    let forming =
        GroupFormation::open(&start.folder.path, host.clone(), SCM_GROUP, Arc::clone(&entropy))?;
    let service = Arc::new(LateService::new(2));
    let services = Services::new([
        host.service(),
        Arc::new(FormationServer(forming.clone())) as Arc<dyn Service>,
        Arc::new(ClocksServer(start.clock.clone())) as Arc<dyn Service>,
        Arc::new(IntroductionsServer(start.services.clone())) as Arc<dyn Service>,
        Arc::clone(&service) as Arc<dyn Service>,
    ])
    .with_enrollment(Arc::new(enroll::Server::new(Arc::clone(&signer) as Arc<dyn enroll::Signer>)));
    start.stages.roles.spawn(rpc::serve(
        compose::listen(listen).await?,
        tls,
        services,
        start.stages.roles.clone(),
    ));

    let admin =
        start.stages.roles.spawn(admin::serve(admin_listener, start.admin(None), shutdown.clone()));
    let group = forming.run(&roster, scm::state_machine(&machine), &connect, &shutdown).await?;
    start.services.set_group(group.clone());
    let genesis =
        entered.authority.as_deref().map(pki::ClusterCa::from_pem).transpose()?.map(Arc::new);
    let scm = scm::ScmService::start(
        compose::scm_config(&start.config, Replication::Three),
        scm::Parts {
            group: group.clone(),
            machine,
            clock,
            entropy,
            authority: Some(scm::AuthorityParts {
                join_tokens: vec![start.token.clone()],
                genesis,
            }),
        },
        start.stages.roles.clone(),
    )?;
    let watch = group_metrics::watch("scm", group.clone(), roster.all.len());
    start.stages.roles.spawn_until(watch);
    signer.hand_over(Arc::clone(&scm) as Arc<dyn enroll::Signer>);
    service
        .begin(Arc::new(scm::Forwarding { service: Arc::new(ScmServer(scm)), members: connect }));
    start.stages.roles.spawn_until(compose::watch_group(group, Arc::clone(&start.ready)));
    info!(name = start.name, %listen, "scm serving");
    until_stopped(admin, &host, &start.stages, &start.ready).await
}

pub(crate) async fn om(config: Config, parts: Parts) -> Result<(), Failed> {
    let (start, admin_listener) = Start::new(config, parts, Roles::Om).await?;
    let Parts { clock, entropy, shutdown, .. } = start.parts.clone();
    let roster = Members::new("om", &start.config.om.nodes)?.roster(&start.name)?;
    let listen = compose::listen_address(&roster.me)?;
    let tls = start.enter(PeerRole::Om, "pki").await?;
    let pool = start.pool(tls.clone());
    let connect: Arc<dyn Connect> = Arc::new(pool.expecting(PeerRole::Om));
    let admin_at = admin_listener.tcp.local_addr()?;
    start.describe(ServiceKind::Om, ("rpc", listen), &[("admin", admin_at)])?;
    start.meet(PeerRole::Om, roster.others().cloned().collect(), &pool);
    start.meet(PeerRole::Scm, start.scms()?.endpoints(), &pool);
    let scm = start.scm_client(&pool)?;

    let transport = Arc::new(ConnectTransport::new(Arc::clone(&connect)));
    let host = start.open_log(PeerRole::Om, transport).await?;
    let machine = om::open_machine(&start.folder.path.join("om"), start.memory.om_tables.clone())?;
    let forming =
        GroupFormation::open(&start.folder.path, host.clone(), OM_GROUP, Arc::clone(&entropy))?;
    let service = Arc::new(LateService::new(1));
    let services = Services::new([
        host.service(),
        Arc::new(FormationServer(forming.clone())) as Arc<dyn Service>,
        Arc::new(ClocksServer(start.clock.clone())) as Arc<dyn Service>,
        Arc::new(IntroductionsServer(start.services.clone())) as Arc<dyn Service>,
        Arc::clone(&service) as Arc<dyn Service>,
    ]);
    start.stages.roles.spawn(rpc::serve(
        compose::listen(listen).await?,
        tls,
        services,
        start.stages.roles.clone(),
    ));

    let admin =
        start.stages.roles.spawn(admin::serve(admin_listener, start.admin(None), shutdown.clone()));
    let group = forming.run(&roster, om::state_machine(&machine), &connect, &shutdown).await?;
    start.services.set_group(group.clone());
    let om = om::OmService::start(
        compose::om_config(&start.config, Replication::Three, compose::secrets_key(&start.token))?,
        group.clone(),
        machine,
        scm,
        Arc::clone(&clock),
        Arc::clone(&entropy),
        start.stages.roles.clone(),
    )?;
    let watch = group_metrics::watch("om", group.clone(), roster.all.len());
    start.stages.roles.spawn_until(watch);
    om.set_directory(start.services.clone());
    service.begin(Arc::new(OmServer(om.clone())));
    start.stages.roles.spawn_until(bootstrap_whenever_leading(
        om,
        group.clone(),
        start.config.desired_state()?,
        entropy,
    ));
    start.stages.roles.spawn_until(compose::watch_group(group, Arc::clone(&start.ready)));
    info!(name = start.name, %listen, "om serving");
    until_stopped(admin, &host, &start.stages, &start.ready).await
}

/// Creates the configured users and buckets when this process becomes leader for the first time.
/// Later elections do not repeat this, to avoid recreating anything that has since been deleted.
async fn bootstrap_whenever_leading(
    om: Arc<om::OmService>,
    group: raft_node::Group,
    wanted: DesiredState,
    entropy: Arc<dyn runtime::Entropy>,
) {
    bootstrap::PendingConfig::all(wanted).ensure_all(om.as_ref(), &group, entropy.as_ref()).await;
}

pub(crate) async fn datanode(config: Config, parts: Parts) -> Result<(), Failed> {
    let (start, admin_listener) = Start::new(config, parts, Roles::Datanode).await?;
    let Parts { clock, entropy, shutdown: clients, .. } = start.parts.clone();
    let tls = start.enter(PeerRole::Datanode, "pki").await?;
    let pool = start.pool(tls.clone());
    let scm = start.scm_client(&pool)?;
    let connect: Arc<dyn Connect> = Arc::new(pool.expecting(PeerRole::Datanode));
    let section = &start.config.datanode;
    let more = [("rpc", section.rpc_addr), ("admin", admin_listener.tcp.local_addr()?)];
    start.describe(ServiceKind::Datanode, ("data", section.data_addr), &more)?;
    start.meet(PeerRole::Scm, start.scms()?.endpoints(), &pool);
    // Also poll the OMs' clocks. With only the three SCMs, a machine that runs both a datanode and
    // an SCM would supply two of the four clocks and could not be outvoted. The datanode needs the
    // OMs for nothing else, so they are optional in its configuration.
    let oms = start.oms().map(|oms| oms.endpoints()).unwrap_or_default();
    start.meet(PeerRole::Om, oms, &pool);

    let rpc_listener = compose::listen(start.config.datanode.rpc_addr).await?;
    let data_listener = compose::listen(start.config.datanode.data_addr).await?;
    let transport = Arc::new(ConnectTransport::new(connect));
    let host = start.open_log(PeerRole::Datanode, transport).await?;
    start.stages.roles.spawn(rpc::serve(
        rpc_listener,
        tls.clone(),
        Services::new([host.service()]),
        start.stages.roles.clone(),
    ));

    let admin = start.stages.roles.spawn(admin::serve(admin_listener, start.admin(None), clients));
    let peers = Arc::new(HttpBlocks::new(Arc::new(TlsDial(tls.clone()))));
    let config = compose::datanode_config(
        &start.config,
        &start.memory,
        &start.folder.path,
        Some(&start.name),
    );
    let shutdown = start.stages.roles.clone();
    let parts = datanode::Parts {
        raft: host.clone(),
        scm,
        peers,
        clock,
        entropy,
        shutdown: shutdown.clone(),
    };
    let datanode = datanode::Datanode::start(config, parts).await?;
    let accept = Arc::new(datanode::TlsAccept(tls));
    start.stages.roles.spawn(datanode::serve(
        Arc::clone(&datanode),
        data_listener,
        accept,
        shutdown,
    ));
    start.stages.roles.spawn_until(compose::watch_datanode(datanode, Arc::clone(&start.ready)));
    info!(name = start.name, data = %start.config.datanode.data_addr, "datanode serving");
    until_stopped(admin, &host, &start.stages, &start.ready).await
}

pub(crate) async fn gateway(config: Config, parts: Parts) -> Result<(), Failed> {
    let (start, admin_listener) = Start::new(config, parts, Roles::Gateway).await?;
    let Parts { clock, entropy, shutdown, .. } = start.parts.clone();
    let s3 =
        tls::open(start.config.gateway.s3_addr, &start.config.gateway.tls, "gateway", &start.parts)
            .await?;
    let website = compose::listen_website(&start.config).await?;
    let ozone = compose::listen_ozone(&start.config, &start.parts).await?;
    let console = console::listen(&start.config, console::ByDefault::Off, &start.parts).await?;
    let console_at = console::address(console.as_ref())?;
    let s3_at = s3.tcp.local_addr()?;
    let tls = start.enter(PeerRole::Gateway, "pki").await?;
    let pool = start.pool(tls.clone());
    let om = start.om_client(&pool)?;
    let mut more = compose::optional_listeners(website.as_ref(), ozone.as_ref())?;
    more.push(("admin", admin_listener.tcp.local_addr()?));
    more.extend(console_at.map(|address| ("console", address)));
    start.describe(ServiceKind::Gateway, ("s3", s3_at), &more)?;
    start.meet(PeerRole::Om, start.oms()?.endpoints(), &pool);
    start.meet(PeerRole::Scm, start.scms()?.endpoints(), &pool);
    // Admin calls use a separate certificate, because the gateway's certificate grants access only
    // to the namespace and blocks.
    let admin_pool = start.pool(start.enter(PeerRole::Admin, "pki-admin").await?);
    let (admin_om, admin_scm) = (start.om_client(&admin_pool)?, start.scm_client(&admin_pool)?);

    let audit = compose::audit(&start.config)?;
    let blocks = Arc::new(HttpBlocks::new(Arc::new(TlsDial(tls))));
    let gateway_config = compose::gateway_config(&start.config, &start.memory)?;
    let region = gateway_config.region.clone();
    let gateway = gateway::Gateway::with_audit(
        gateway_config,
        Arc::clone(&om),
        blocks,
        clock,
        Arc::clone(&entropy),
        shutdown.clone(),
        Arc::clone(&audit),
    );
    let gateway = compose::with_listeners(gateway, website, ozone, s3.tls)
        .with_ready_check(compose::ready_check(Arc::clone(&start.ready)));
    let operations = Operations {
        om: admin_om,
        scm: admin_scm,
        om_members: start.om_members(&admin_pool)?,
        scm_members: start.scm_members(&admin_pool)?,
        authenticator: gateway.authenticator(),
        s3: S3Hosts::new(
            &start.config.s3_domains(),
            [Some(s3_at), console_at].into_iter().flatten().map(|at| at.port()).collect(),
            admin_listener.tcp.local_addr()?.port(),
        ),
        iam: gateway.iam(),
        audit,
    };
    let admin = start.admin(Some(operations));
    console::start(console, &start.config, &region, s3_at, &gateway, &admin, &shutdown);
    let admin = start.stages.roles.spawn(admin::serve(admin_listener, admin, shutdown.clone()));
    start.stages.roles.spawn_until(compose::watch_readiness(om, Arc::clone(&start.ready), entropy));
    info!(name = start.name, s3 = %s3_at, "gateway serving");
    let outcome = tokio::select! {
        served = gateway.serve(s3.tcp) => served.map_err(Failed::from),
        stopped = admin => {
            stopped.map_err(Failed::from).and_then(|served| served.map_err(Failed::from))
        }
    };
    start.ready.end();
    start.stages.stop().await;
    outcome
}

async fn until_stopped(
    admin: tokio::task::JoinHandle<std::io::Result<()>>,
    host: &RaftHost,
    stages: &Stages,
    ready: &Readiness,
) -> Result<(), Failed> {
    let outcome = tokio::select! {
        () = stages.clients.started() => Ok(()),
        stopped = admin => {
            stopped.map_err(Failed::from).and_then(|served| served.map_err(Failed::from))
        }
    };
    ready.end();
    if outcome.is_ok() {
        // Transfer leadership before anything stops, so that another member can serve requests at
        // once.
        host.hand_over(HAND_OVER).await;
    }
    stages.stop().await;
    outcome
}
