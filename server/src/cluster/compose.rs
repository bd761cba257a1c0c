//! Wiring shared by all roles: derives each role's settings from the configuration and connects the
//! roles to each other.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use datanode_api::Dial;
use datanode_api::http::BoxedIo;
use gateway::Gateway;
use hmac::{Hmac, KeyInit, Mac};
use om_api::Om;
use pki::{JoinToken, PeerRole};
use raft_node::{Group, HostConfig, TableMachine};
use rpc::{CallContext, CallError};
use runtime::Entropy;
use server_config::{AccessLogNames, BucketLayout, ClassReplication, Config, NotificationSection};
use sha2::Sha256;
use tokio::net::TcpListener;
use types::{Endpoint, GroupId, Replication, RequestId};

use super::formation::Roster;
use crate::admin::Readiness;
use crate::memory::MemoryPlan;
use crate::process::{Failed, Parts};
use crate::tls;

/// Raft group ids of the OM and the SCM. Each pipeline uses its own id as its Raft group id, so
/// these two ids are larger than any pipeline id.
pub(crate) const OM_GROUP: GroupId = GroupId(1 << 62);
pub(crate) const SCM_GROUP: GroupId = GroupId((1 << 62) + 1);

/// Port on which Ozone's clients expect a datanode.
const OZONE_DATA: u16 = 9859;

pub(crate) fn host_config(
    config: &Config,
    memory: &MemoryPlan,
    data: &Path,
    role: PeerRole,
) -> HostConfig {
    let mut host = HostConfig::new(data.join("raft"), role);
    host.compaction.log_entries = config.raft.log_entries;
    host.compaction.keep_entries = config.raft.keep_entries;
    // The log also holds small-object data, so cap its size on small disks.
    let capacity = datanode::disk_capacity(data);
    if capacity > 0 {
        host.compaction.log_bytes = host.compaction.log_bytes.min(capacity / 16);
    }
    // Flush early enough that applying entries does not stall.
    host.compaction.flush_bytes =
        host.compaction.flush_bytes.min(memory.om_tables.overlay_bytes / 2);
    host.wal.cache_bytes = memory.log_cache;
    host.proposal_bytes = memory.proposals;
    host.lease_reads = config.raft.lease_reads;
    host
}

/// Opens or creates the SCM's tables in `dir`.
pub(crate) fn open_scm_machine(
    dir: &Path,
    memory: &MemoryPlan,
) -> Result<Arc<TableMachine<scm::ScmCore>>, Failed> {
    crate::files::private_folder(dir)?;
    Ok(TableMachine::open(&dir.join("scm.redb"), scm::ScmCore, memory.scm_tables.clone())?)
}

pub(crate) fn scm_config(config: &Config, replication: Replication) -> scm::Config {
    let base = match replication {
        Replication::One => scm::Config::single_node(),
        Replication::Three => scm::Config {
            heartbeat_every: config.scm.heartbeat.0,
            stale_after: config.scm.stale_after.0,
            dead_after: config.scm.dead_after.0,
            ..scm::Config::default()
        },
    };
    let replications_of_classes = storage_classes(config, replication).into_values().collect();
    scm::Config { container_size: config.scm.container_size.0, replications_of_classes, ..base }
}

/// Names of S3's storage classes besides `STANDARD`.
///
/// These classes are available by default, because backup tools and SDKs use them. Their objects
/// are stored like `STANDARD` and can be read immediately, even in `GLACIER` and `DEEP_ARCHIVE`.
const S3_CLASSES: [&str; 7] = [
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "ONEZONE_IA",
    "INTELLIGENT_TIERING",
    "GLACIER_IR",
    "GLACIER",
    "DEEP_ARCHIVE",
];

/// Returns the replication scheme for each storage class except `STANDARD`. `own` is the scheme
/// used by `STANDARD`.
fn storage_classes(config: &Config, own: Replication) -> BTreeMap<String, Replication> {
    let replication = |replication: &ClassReplication| match replication {
        ClassReplication::Default => own,
        ClassReplication::One => Replication::One,
        ClassReplication::Three => Replication::Three,
    };
    let named = S3_CLASSES.iter().map(|class| ((*class).to_owned(), own));
    named
        .chain(config.storage_classes.iter().map(|(class, how)| (class.clone(), replication(how))))
        .collect()
}

/// Rejects three-replica storage classes, which a single server cannot provide.
pub(crate) fn check_classes_of_one(config: &Config) -> Result<(), Failed> {
    match config
        .storage_classes
        .iter()
        .find(|(_, replication)| **replication == ClassReplication::Three)
    {
        Some((class, _)) => Err(format!(
            "storage_classes.{class}: a single server stores one copy: use \"default\" or \"one\""
        )
        .into()),
        None => Ok(()),
    }
}

/// `name` is the datanode's name in a cluster. `None` means a single server, where no other process
/// connects to the datanode.
pub(crate) fn datanode_config(
    config: &Config,
    memory: &MemoryPlan,
    data: &Path,
    name: Option<&str>,
) -> datanode::Config {
    let section = &config.datanode;
    let disks = match section.disks.as_slice() {
        [] => vec![data.join("blocks")],
        disks => disks.to_vec(),
    };
    let endpoint = |listener: SocketAddr| match name {
        Some(_) => section.endpoint(listener),
        None => Endpoint("local".to_owned()),
    };
    // A single server has the only copy of its data, so it must report missing container files
    // instead of creating empty ones.
    let lost_data =
        if name.is_some() { datanode::LostData::Replace } else { datanode::LostData::Refuse };
    let (data_endpoint, rpc_endpoint) = (endpoint(section.data_addr), endpoint(section.rpc_addr));
    let name = name.unwrap_or("local");
    datanode::Config {
        rack: section.rack.clone(),
        reserve_bytes: section.reserve.map(|size| size.0),
        scrub_bytes_per_second: section.scrub_rate.0,
        scrub_round: section.scrub_round.0,
        heartbeat_every: config.scm.heartbeat.0,
        index_cache_bytes: memory.block_index / disks.len(),
        lost_data,
        ..datanode::Config::new(name, data, disks, data_endpoint, rpc_endpoint)
    }
}

pub(crate) fn om_config(
    config: &Config,
    replication: Replication,
    seal: [u8; 32],
) -> Result<om::Config, Failed> {
    let notifications = config
        .notifications
        .iter()
        .map(|(name, section)| Ok((name.clone(), destination(name, section)?)));
    Ok(om::Config {
        notifications: notifications.collect::<Result<_, Failed>>()?,
        block_size: config.om.block_size.0,
        session_lifetime: config.om.session_lifetime.0,
        reclaim_after: config.om.delete_grace.0,
        default_kms_key: config.kms.default_key.clone(),
        oidc: om::OidcConfig {
            issuers: config.oidc.issuers.clone(),
            authorities: config.oidc.ca_files.clone(),
        },
        storage_classes: storage_classes(config, replication),
        lifecycle_every: config.om.lifecycle_every.0,
        move_small_objects: config.om.move_small_objects,
        lifecycle_day: config.om.lifecycle_day.map(|day| day.0),
        trust_clock_after: config.om.trust_clock_after.0,
        accounts_as_users: config.om.accounts_as_users,
        token_renew_interval: config.om.token_renew_interval.0,
        token_max_lifetime: config.om.token_max_lifetime.0,
        bucket_layout: match config.om.bucket_layout {
            BucketLayout::ObjectStore => om_api::BucketLayout::ObjectStore,
            BucketLayout::FileSystem => om_api::BucketLayout::FileSystem,
        },
        change_feed: usize::try_from(config.om.change_feed.0).unwrap_or(usize::MAX),
        max_inline_size: config.om.max_inline_size.0,
        max_inline_objects: config.om.max_inline_objects,
        ..om::Config::new(om::MasterKey::new(seal), replication)
    })
}

fn destination(name: &str, section: &NotificationSection) -> Result<om::Destination, Failed> {
    let token = match &section.token_file {
        Some(path) => {
            let failed = |error: &dyn std::fmt::Display| {
                format!("notifications.{name}.token_file: {}: {error}", path.display())
            };
            let bytes = crate::files::read_secret(path).map_err(|error| failed(&error))?;
            Some(String::from_utf8(bytes).map_err(|error| failed(&error))?.trim().to_owned())
        }
        None => None,
    };
    let destination = om::Destination::new(&section.url, token, section.ca_file.clone());
    let mut destination = destination.map_err(|error| format!("notifications.{name}: {error}"))?;
    destination.timeout = section.timeout.map_or(destination.timeout, |span| span.0);
    destination.give_up_after =
        section.give_up_after.map_or(destination.give_up_after, |span| span.0);
    destination.max_waiting = section.max_waiting.unwrap_or(destination.max_waiting);
    Ok(destination)
}

pub(crate) fn gateway_config(
    config: &Config,
    memory: &MemoryPlan,
) -> Result<gateway::Config, gateway::InvalidConfig> {
    let trusted_proxies = gateway::TrustedProxies::parse(&config.gateway.trusted_proxies).ok_or(
        gateway::InvalidConfig {
            field: "trusted_proxies",
            why: "must be addresses or networks such as 10.0.0.0/8, and must not match every \
                address",
        },
    )?;
    let region = gateway::Region::parse(&config.gateway.region).ok_or(gateway::InvalidConfig {
        field: "region",
        why: "must be `any`, or consist of letters, digits and hyphens",
    })?;
    let settings = gateway::Config {
        trusted_proxies,
        region,
        accepted: if config.gateway.sigv2 {
            gateway::AcceptedSignatures::V4AndV2
        } else {
            gateway::AcceptedSignatures::V4AndPresignedV2
        },
        sse_c_over_http: config.gateway.sse_c_over_http,
        domains: config.gateway.domains.clone(),
        website_domains: config.gateway.website_domains.clone(),
        cors_origins: config.gateway.cors_origins.clone().unwrap_or_default(),
        max_connections: config.gateway.max_connections.unwrap_or(memory.connections),
        max_connections_per_address: config.gateway.max_connections_per_address,
        keep_alive: config.gateway.keep_alive.0,
        idle_timeout: config.gateway.idle_timeout.0,
        upload_memory: memory.uploads,
        response_memory: memory.responses,
        access_logs: gateway::AccessLogConfig {
            roll_after: config.gateway.access_log_roll.0,
            memory: memory.access_logs,
            names: match config.gateway.access_log_names {
                AccessLogNames::S3 => gateway::OperationNames::S3,
                AccessLogNames::Rgw => gateway::OperationNames::Rgw,
            },
            ..gateway::AccessLogConfig::default()
        },
        ..gateway::Config::default()
    };
    settings.validate()?;
    Ok(settings)
}

/// Adds the optional parts of a gateway: the website listener, the ports for Ozone's clients, and
/// TLS for the S3 listener.
pub(crate) fn with_listeners(
    gateway: Gateway,
    website: Option<TcpListener>,
    ozone: Option<(gateway::OzoneConfig, gateway::OzoneListeners)>,
    tls: Option<Arc<pki::ServerConfig>>,
) -> Gateway {
    let gateway = website.into_iter().fold(gateway, Gateway::with_website);
    let gateway = ozone
        .into_iter()
        .fold(gateway, |gateway, (config, listeners)| gateway.with_ozone(config, listeners));
    tls.into_iter().fold(gateway, Gateway::with_tls)
}

/// Returns the S3 listener's health check, which always agrees with the admin listener's.
pub(crate) fn ready_check(ready: Arc<Readiness>) -> impl Fn() -> bool + Send + Sync {
    move || ready.is_ready()
}

/// Binds the ports for Ozone's own clients, if the configuration enables them.
pub(crate) async fn listen_ozone(
    config: &Config,
    parts: &Parts,
) -> Result<Option<(gateway::OzoneConfig, gateway::OzoneListeners)>, Failed> {
    let ozone = &config.ozone;
    let Some(rpc_addr) = ozone.rpc_addr else { return Ok(None) };
    let data_addr = ozone.data_addr.unwrap_or_else(|| SocketAddr::new(rpc_addr.ip(), OZONE_DATA));
    let data = tls::open(data_addr, &ozone.tls, "ozone", parts).await?;
    let ca = ozone.ca_file.as_ref().or(ozone.tls.cert_file.as_ref());
    let ca = ca.map(std::fs::read_to_string).transpose()?;
    let to_key = |(user, key): (&String, &String)| (user.clone(), om_api::AccessKeyId(key.clone()));
    let settings = gateway::OzoneConfig {
        service_id: ozone.service_id.clone(),
        data_host: ozone.data_host.clone(),
        simple_users: ozone.simple_users.iter().map(to_key).collect(),
        ca,
        session_lifetime: config.om.session_lifetime.0,
    };
    let rpc = listen(rpc_addr).await?;
    Ok(Some((settings, gateway::OzoneListeners { rpc, data: data.tcp, data_tls: data.tls })))
}

/// Returns a gateway's optional listeners by name, for the service list.
pub(crate) fn optional_listeners(
    website: Option<&TcpListener>,
    ozone: Option<&(gateway::OzoneConfig, gateway::OzoneListeners)>,
) -> io::Result<Vec<(&'static str, SocketAddr)>> {
    let website = website.map(|listener| ("website", listener));
    let ozone = ozone.map(|(_, ozone)| [("ozone_rpc", &ozone.rpc), ("ozone_data", &ozone.data)]);
    let all = website.into_iter().chain(ozone.into_iter().flatten());
    all.map(|(name, listener)| Ok((name, listener.local_addr()?))).collect()
}

/// Binds the website listener, if configured.
pub(crate) async fn listen_website(config: &Config) -> Result<Option<TcpListener>, Failed> {
    match config.gateway.website_addr {
        Some(address) => listen(address).await.map(Some),
        None => Ok(None),
    }
}

/// Opens the audit log on standard output or in a file, or disables it (`log.audit`).
pub(crate) fn audit(config: &Config) -> io::Result<Arc<dyn gateway::AuditSink>> {
    Ok(match config.log.audit.as_deref() {
        None => Arc::new(gateway::AuditLog::stdout()?),
        Some("off") => Arc::new(gateway::NoAudit),
        Some(path) => Arc::new(gateway::AuditLog::file(Path::new(path))?),
    })
}

/// Configured members of a replicated role.
#[derive(Debug)]
pub(crate) struct Members(BTreeMap<String, Endpoint>);

#[derive(Debug, thiserror::Error)]
pub(crate) enum MembersError {
    #[error(
        "the setting `{0}.nodes` is missing: list the members of the group as name = \"host:port\""
    )]
    None(&'static str),
    #[error("node {0:?} is not one of the configured members: {1}")]
    NotListed(String, String),
    #[error("cannot listen on {0}: use host:port, with an IPv6 address in brackets")]
    Address(Endpoint),
}

impl Members {
    pub(crate) fn new(
        role: &'static str,
        nodes: &BTreeMap<String, String>,
    ) -> Result<Self, MembersError> {
        if nodes.is_empty() {
            return Err(MembersError::None(role));
        }
        Ok(Self(nodes.iter().map(|(name, at)| (name.clone(), Endpoint(at.clone()))).collect()))
    }

    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        self.0.values().cloned().collect()
    }

    pub(crate) fn roster(&self, me: &str) -> Result<Roster, MembersError> {
        let names = || self.0.keys().cloned().collect::<Vec<_>>().join(", ");
        let me = self.0.get(me).ok_or_else(|| MembersError::NotListed(me.to_owned(), names()))?;
        Ok(Roster { me: me.clone(), all: self.endpoints() })
    }
}

/// Returns a member's listen address. If the endpoint has a host name, this is the wildcard
/// address, because the name may resolve to a different IP later, for example in Kubernetes.
pub(crate) fn listen_address(endpoint: &Endpoint) -> Result<SocketAddr, MembersError> {
    if let Ok(address) = endpoint.0.parse() {
        return Ok(address);
    }
    let port = match endpoint.0.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && !host.contains(':') => port.parse().ok(),
        _ => None,
    };
    let address = |port: u16| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
    port.map(address).ok_or_else(|| MembersError::Address(endpoint.clone()))
}

pub(crate) async fn listen(address: SocketAddr) -> Result<TcpListener, Failed> {
    TcpListener::bind(address)
        .await
        .map_err(|error| format!("listening on {address}: {error}").into())
}

/// Derives the key that encrypts S3 secrets. The key is the same on every OM of the cluster and is
/// never stored.
pub(crate) fn secrets_key(token: &JoinToken) -> [u8; 32] {
    #[expect(clippy::expect_used, reason = "HMAC takes a key of any length")]
    let mut mac = Hmac::<Sha256>::new_from_slice(token.as_bytes()).expect("any key length");
    mac.update(b"trioxide: sealing of s3 secrets, 1");
    mac.finalize().into_bytes().into()
}

pub(crate) async fn until_leading(group: &Group, at_most: Duration) -> Result<(), Failed> {
    let mut leadership = group.leadership();
    match tokio::time::timeout(at_most, leadership.wait_for(|now| now.is_me)).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err("the Raft group has no leader".into()),
    }
}

/// Waits until the OM can allocate blocks, the storage is full, or the timeout expires.
pub(crate) async fn until_writable(om: &dyn Om, entropy: &dyn Entropy, at_most: Duration) {
    let give_up = Instant::now() + at_most;
    loop {
        let why = match om.overview(context(entropy), ()).await {
            Ok(overview) if overview.can_write => return,
            // Waiting longer would not free any space. Start anyway, so that clients can read and
            // delete objects.
            Ok(overview) if overview.is_storage_full => {
                return tracing::warn!("serving, but the storage is full");
            }
            Ok(overview) => overview.cannot_write_because.unwrap_or_default(),
            Err(error) => error.to_string(),
        };
        if Instant::now() >= give_up {
            tracing::warn!(why, "serving, but not accepting writes yet");
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn context(entropy: &dyn Entropy) -> CallContext {
    CallContext::local(RequestId::from_u128(entropy.u128()), Duration::from_secs(5))
}

/// Interval between readiness checks.
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// Timeout for a leader to confirm its leadership. A leader that takes longer has lost contact with
/// the other members.
const CONFIRM_WITHIN: Duration = Duration::from_secs(2);

/// Reports a member as ready while its group has a leader and the member has caught up. A leader
/// must also be able to reach a quorum, because a partitioned leader does not step down
/// immediately.
pub(crate) async fn watch_group(group: Group, ready: Arc<Readiness>) {
    loop {
        ready.set(match group.leader() {
            Some(_) if group.is_leader() => {
                group.read_barrier(Instant::now() + CONFIRM_WITHIN).await.is_ok()
            }
            Some(_) => group.is_caught_up(),
            None => false,
        });
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

/// Reports the datanode as ready as long as its heartbeats reach the SCM leader.
pub(crate) async fn watch_datanode(datanode: Arc<datanode::Datanode>, ready: Arc<Readiness>) {
    loop {
        ready.set(datanode.is_ready() && datanode.is_heard());
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

/// Reports the gateway as ready as long as it can reach the OM leader.
pub(crate) async fn watch_readiness(
    om: Arc<dyn Om>,
    ready: Arc<Readiness>,
    entropy: Arc<dyn Entropy>,
) {
    loop {
        // Any read that the leader handles will do. A rejection counts as a response, too.
        let buckets = om_api::ListBuckets {
            by: om_api::Requester::anonymous(),
            prefix: String::new(),
            after: None,
            limit: 1,
        };
        let answer = om.list_buckets(context(entropy.as_ref()), buckets).await;
        ready.set(matches!(answer, Ok(_) | Err(CallError::Rejected(_))));
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

/// Refuses every connection. Used by a process without peers.
pub(crate) struct NoDial;

#[rpc::async_trait]
impl Dial for NoDial {
    async fn dial(&self, endpoint: &Endpoint) -> io::Result<BoxedIo> {
        Err(io::Error::other(format!("{endpoint}: this process has no peers")))
    }
}
