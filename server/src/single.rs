//! `trioxide server`: runs all roles in one process, connected by in-process calls. Blocks are not
//! replicated, and the roles share one write-ahead log.
//!
//! Start order: the SCM, which allocates blocks; the datanode, which registers with the SCM; the
//! OM, which leases blocks from the SCM; the configured users and buckets; the listeners. The
//! listeners come last, so a client that can connect finds everything running. The shutdown order
//! is the reverse.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use datanode_api::HttpBlocks;
use om_api::{ServiceInfo, ServiceKind};
use raft_node::{Group, NoPeers, RaftHost, StateMachine};
use rpc::PeerRole;
use scm_api::Scm;
use server_config::Config;
use tracing::info;
use types::{Endpoint, GroupId, MemberId, RaftRole, Replication};

use crate::admin::{self, Admin, MemberClients, Operations, Readiness, S3Hosts};
use crate::cluster::compose::{self, OM_GROUP, SCM_GROUP};
use crate::cluster::group_metrics;
use crate::cluster::services::{OwnServices, reachable_host, service};
use crate::data_folder::DataFolder;
use crate::memory::{MemoryPlan, Roles};
use crate::process::{Failed, Parts};
use crate::welcome::Welcome;
use crate::{bootstrap, console, tls};

/// Timeout for this process to become the leader of its Raft groups. It is their only member, so
/// this normally happens at once.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// Maximum time that startup waits for the server to accept writes. A working disk needs well under
/// a second.
const WRITABLE_WITHIN: Duration = Duration::from_secs(10);

pub(crate) async fn run(config: Config, parts: Parts) -> Result<(), Failed> {
    let wanted = config.desired_state()?;
    compose::check_classes_of_one(&config)?;
    let folder = DataFolder::open(&config)?;
    let data = &folder.path;
    let memory = MemoryPlan::for_process(config.memory.map(|size| size.0), Roles::All);
    // MinIO arguments and variables may have changed the settings since they were validated.
    // Revalidate before creating the log and the administrator's keys.
    let gateway_config = compose::gateway_config(&config, &memory)?;
    let datanode_config = compose::datanode_config(&config, &memory, data, None);
    folder.check_disks(&datanode_config.disks)?;
    // Bind the ports first, so that a port conflict is found before anything else starts. Early
    // connections wait in the backlog.
    let s3 = tls::open(config.gateway.s3_addr, &config.gateway.tls, "gateway", &parts).await?;
    let s3_at = s3.tcp.local_addr()?;
    let website = compose::listen_website(&config).await?;
    let ozone = compose::listen_ozone(&config, &parts).await?;
    let admin_listener = tls::open(config.admin.addr, &config.admin.tls, "admin", &parts).await?;
    let console = console::listen(&config, console::ByDefault::On, &parts).await?;
    let console_at = console::address(console.as_ref())?;
    let ready = Arc::new(Readiness::default());

    let Parts { clock, entropy, metrics, shutdown, stages, faults } = parts;
    let seal = folder.seal_key(entropy.as_ref())?;
    let roles = stages.roles.clone();
    let log = compose::host_config(&config, &memory, data, PeerRole::Om);
    let host = RaftHost::open(log, Arc::new(NoPeers), stages.log.clone()).await?;
    faults.watch(&host);

    let scm_machine = compose::open_scm_machine(&data.join("scm"), &memory)?;
    let scm_group = lone_group(&host, SCM_GROUP, scm::state_machine(&scm_machine)).await?;
    roles.spawn_until(group_metrics::watch("scm", scm_group.clone(), 1));
    let parts = scm::Parts {
        group: scm_group,
        machine: scm_machine,
        clock: Arc::clone(&clock),
        entropy: Arc::clone(&entropy),
        authority: None,
    };
    let scm = scm::ScmService::start(
        compose::scm_config(&config, Replication::One),
        parts,
        roles.clone(),
    )?;

    let parts = datanode::Parts {
        raft: host.clone(),
        scm: Arc::clone(&scm) as Arc<dyn Scm>,
        peers: Arc::new(HttpBlocks::new(Arc::new(compose::NoDial))),
        clock: Arc::clone(&clock),
        entropy: Arc::clone(&entropy),
        shutdown: roles.clone(),
    };
    let datanode = datanode::Datanode::start(datanode_config, parts).await?;

    let om_machine = om::open_machine(&data.join("om"), memory.om_tables.clone())?;
    let om_group = lone_group(&host, OM_GROUP, om::state_machine(&om_machine)).await?;
    let om = om::OmService::start(
        compose::om_config(&config, Replication::One, seal)?,
        om_group.clone(),
        om_machine,
        Arc::clone(&scm) as Arc<dyn Scm>,
        Arc::clone(&clock),
        Arc::clone(&entropy),
        roles.clone(),
    )?;
    roles.spawn_until(group_metrics::watch("om", om_group.clone(), 1));
    compose::until_leading(&om_group, READY_WITHIN).await?;
    let region = gateway_config.region.clone();
    let welcome = Welcome::new(&config, &region, s3_at, console_at, data);
    let mut rest = bootstrap::PendingConfig::all(wanted).with_welcome(welcome);
    if let Some(wrong) = rest.ensure(om.as_ref(), entropy.as_ref()).await.into_iter().next() {
        return Err(wrong.into());
    }
    let welcome = rest.take_welcome();
    let (tried_on, tried_with, group) = (Arc::clone(&om), Arc::clone(&entropy), om_group.clone());
    roles.spawn_until(async move {
        rest.ensure_all(tried_on.as_ref(), &group, tried_with.as_ref()).await
    });
    compose::until_writable(om.as_ref(), entropy.as_ref(), WRITABLE_WITHIN).await;

    let mut listeners = vec![("s3", s3_at), ("admin", admin_listener.tcp.local_addr()?)];
    listeners.extend(compose::optional_listeners(website.as_ref(), ozone.as_ref())?);
    listeners.extend(console_at.map(|address| ("console", address)));
    om.set_directory(Arc::new(own_services(&listeners)));

    let audit = compose::audit(&config)?;
    let gateway = gateway::Gateway::with_audit(
        gateway_config,
        Arc::clone(&om) as Arc<dyn om_api::Om>,
        datanode,
        Arc::clone(&clock),
        Arc::clone(&entropy),
        shutdown.clone(),
        Arc::clone(&audit),
    );
    let gateway = compose::with_listeners(gateway, website, ozone, s3.tls)
        .with_ready_check(compose::ready_check(Arc::clone(&ready)));
    let admin = Arc::new(Admin {
        ready: Arc::clone(&ready),
        metrics,
        metrics_token: config.admin.metrics_token.clone(),
        clock,
        cluster_clock: None,
        entropy,
        operations: Some(Operations {
            om_members: MemberClients(vec![(here(), Arc::clone(&om) as Arc<dyn om_api::Om>)]),
            scm_members: MemberClients(vec![(here(), Arc::clone(&scm) as Arc<dyn Scm>)]),
            om,
            scm,
            authenticator: gateway.authenticator(),
            s3: S3Hosts::new(
                &config.s3_domains(),
                [Some(s3_at), console_at].into_iter().flatten().map(|at| at.port()).collect(),
                admin_listener.tcp.local_addr()?.port(),
            ),
            iam: gateway.iam(),
            audit,
        }),
    });
    console::start(console, &config, &region, s3_at, &gateway, &admin, &shutdown);
    ready.set(true);
    info!(
        s3 = %s3_at,
        admin = %admin_listener.tcp.local_addr()?,
        data = %data.display(),
        "serving"
    );
    if let Some(welcome) = welcome {
        welcome.print_in_terminal();
    }

    let outcome = tokio::select! {
        served = gateway.serve(s3.tcp) => served.map_err(Failed::from),
        served = admin::serve(admin_listener, admin, shutdown.clone()) => {
            served.map_err(Failed::from)
        }
    };
    ready.end();
    stages.stop().await;
    outcome
}

/// Describes the roles in this process. Only the gateway has listeners.
fn own_services(listeners: &[(&str, SocketAddr)]) -> OwnServices {
    let host = listeners.first().map(|(_, at)| reachable_host(*at, None)).unwrap_or_default();
    let of = |kind, listeners| service(kind, "local", host.clone(), listeners);
    let leading = |kind| ServiceInfo { role: Some(RaftRole::Leader), ..of(kind, &[]) };
    OwnServices(vec![
        of(ServiceKind::Gateway, listeners),
        leading(ServiceKind::Om),
        leading(ServiceKind::Scm),
        of(ServiceKind::Datanode, &[]),
    ])
}

/// Placeholder endpoint for a member that has no peers.
fn here() -> Endpoint {
    Endpoint("local".to_owned())
}

/// Starts a Raft group whose only member is this process.
async fn lone_group(
    host: &RaftHost,
    group: GroupId,
    machine: Arc<dyn StateMachine>,
) -> Result<Group, Failed> {
    const ME: MemberId = MemberId(1);
    let running = host.start_group(group, ME, machine).await?;
    if !running.is_initialized() {
        running.bootstrap(BTreeMap::from([(ME, here())])).await?;
    }
    compose::until_leading(&running, READY_WITHIN).await?;
    Ok(running)
}
