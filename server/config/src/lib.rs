//! The `trioxide.toml` configuration file and its overrides.
//!
//! Later sources override earlier ones: built-in defaults, the file, `TRIOXIDE_…` environment
//! variables, flags. An unknown setting in the file is refused with a suggestion, because a
//! misspelled name would silently leave the default in force. An unknown variable only causes a
//! warning, because other programs may have set it. Roles never read the file or the environment.

mod console;
mod desired_identities;
mod identities;
mod layers;
mod units;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use raft_node::CompactionPolicy;
use serde::Deserialize;
use types::Endpoint;

pub use console::{ConsoleAddr, ConsoleSection};
pub use desired_identities::{DesiredBucket, DesiredState, DesiredStateError, ROOT, Reading};
pub use identities::IamSection;
pub use layers::LoadError;
pub use units::{Size, Span};
pub use variables::Notice;

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[derive(Default)]
pub struct Config {
    /// Data directory for this process.
    pub data: Option<PathBuf>,
    /// Refuses to start if `data` is empty, which happens when its file system is not mounted.
    pub data_must_exist: bool,
    /// Memory budget for this process. `None` means the limit of its cgroup (usually its
    /// container), or a quarter of the machine's memory.
    pub memory: Option<Size>,
    /// Name of this process in the cluster: a key of `om.nodes` or `scm.nodes`, or any name for a
    /// datanode or gateway.
    pub node: Option<String>,
    /// Secret that a new process uses to request its certificate from the cluster's certificate
    /// authority.
    pub join_token: Option<String>,
    pub join_token_file: Option<PathBuf>,
    /// Key pair of the first administrator. If it is absent, a pair is generated and shown once.
    pub root: Root,
    pub gateway: GatewaySection,
    pub ozone: OzoneSection,
    pub admin: AdminSection,
    pub console: ConsoleSection,
    pub om: OmSection,
    pub scm: ScmSection,
    pub datanode: DatanodeSection,
    pub raft: RaftSection,
    pub log: LogSection,
    pub kms: KmsSection,
    pub oidc: OidcSection,
    /// Additional storage classes and their replication settings. Must be identical on all OMs and
    /// SCMs.
    pub storage_classes: BTreeMap<String, ClassReplication>,
    /// Webhooks to which buckets can send notifications.
    pub notifications: BTreeMap<String, NotificationSection>,
    /// Accounts to create at startup if they are missing.
    pub user: Vec<User>,
    /// Buckets to create at startup if they are missing.
    pub bucket: Vec<Bucket>,
    /// IAM users, groups, roles and policies to provision at startup.
    pub iam: IamSection,
    /// Settings that came from environment variables, so that errors can name the variable.
    #[serde(skip)]
    from_environment: BTreeSet<&'static str>,
    /// Settings explicitly set in the file, in the environment or by a flag.
    #[serde(skip)]
    configured: BTreeSet<&'static str>,
    /// Notices about environment variables, to be logged at startup.
    #[serde(skip)]
    pub notices: Vec<Notice>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Root {
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
}

impl std::fmt::Debug for Root {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "Root({:?}, secret {})",
            self.access_key,
            if self.secret_key.is_some() { "given" } else { "not given" }
        )
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct GatewaySection {
    pub s3_addr: SocketAddr,
    /// With a certificate, the S3 listener accepts only TLS.
    pub tls: TlsSection,
    /// Domains for virtual-hosted buckets: `bucket.DOMAIN`.
    pub domains: Vec<String>,
    /// Region that clients must use when signing requests; `any` accepts every region.
    pub region: String,
    /// Listener that serves buckets as websites; `None` disables it.
    pub website_addr: Option<SocketAddr>,
    /// Domains for websites: `bucket.DOMAIN`. On the website listener, any other host name is
    /// treated as a bucket name.
    pub website_domains: Vec<String>,
    /// Allowed origins for buckets without a CORS configuration. `None` allows no origins, unless
    /// the server is started with MinIO's arguments.
    pub cors_origins: Option<Vec<String>>,
    /// Addresses or networks of proxies whose `X-Forwarded-…` headers are trusted.
    pub trusted_proxies: Vec<String>,
    /// Accepts Signature Version 2 in headers. Presigned URLs and forms can always use it.
    pub sigv2: bool,
    /// Accepts customer keys (SSE-C) over plain HTTP, which AWS refuses.
    pub sse_c_over_http: bool,
    /// Maximum number of connections; `None` derives it from the memory budget.
    pub max_connections: Option<usize>,
    /// Maximum number of connections from one client address; `None` means a quarter of
    /// `max_connections`. Does not apply to trusted proxies.
    pub max_connections_per_address: Option<usize>,
    /// Time after which an idle connection is closed.
    pub keep_alive: Span,
    /// Timeout for stalled uploads and downloads.
    pub idle_timeout: Span,
    /// Maximum time that access log records are buffered before they are written to a new log
    /// object.
    pub access_log_roll: Span,
    /// Naming scheme for operations in access logs.
    pub access_log_names: AccessLogNames,
}

/// Naming scheme for operations in access logs, as in S3 or as in Ceph's gateway (RGW).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessLogNames {
    S3,
    Rgw,
}

impl Default for GatewaySection {
    fn default() -> Self {
        Self {
            s3_addr: SocketAddr::from(([127, 0, 0, 1], 9878)),
            tls: TlsSection::default(),
            domains: Vec::new(),
            region: "us-east-1".to_owned(),
            website_addr: None,
            website_domains: Vec::new(),
            cors_origins: None,
            trusted_proxies: Vec::new(),
            sigv2: false,
            sse_c_over_http: false,
            max_connections: None,
            max_connections_per_address: None,
            keep_alive: Span(std::time::Duration::from_secs(75)),
            idle_timeout: Span(std::time::Duration::from_secs(60)),
            access_log_roll: Span(std::time::Duration::from_secs(300)),
            access_log_names: AccessLogNames::S3,
        }
    }
}

/// Ports for Apache Ozone's own clients, such as `hdfs dfs` with `ofs://`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OzoneSection {
    /// Listener for Ozone's client RPC protocol; clients treat it as an OM. `None` disables both
    /// this listener and `data_addr`.
    pub rpc_addr: Option<SocketAddr>,
    /// Name of this cluster in the clients' `ozone.om.service.ids` setting. Clients renew only
    /// tokens that contain this name.
    pub service_id: String,
    /// Listener for file contents; `None` means port 9859 on the same address.
    pub data_addr: Option<SocketAddr>,
    /// Host name or address that clients use to reach `data_addr`; `None` means the address that
    /// they used to reach `rpc_addr`.
    pub data_host: Option<String>,
    /// TLS certificate for `data_addr`. The RPC protocol on `rpc_addr` does not support TLS.
    pub tls: TlsSection,
    /// CA certificate (PEM) that clients must trust on `data_addr`; `None` means `tls.cert_file`.
    pub ca_file: Option<PathBuf>,
    /// Users that may connect without a token. Each user name maps to an access key, whose identity
    /// the user assumes. `*` matches all other users. User names are not verified: anyone who
    /// reaches the port can claim one of them.
    pub simple_users: BTreeMap<String, String>,
    /// Clusters that `trioxide fs` can access, by service id.
    pub clusters: BTreeMap<String, ClusterSection>,
}

impl Default for OzoneSection {
    fn default() -> Self {
        Self {
            rpc_addr: None,
            service_id: "cluster1".into(),
            data_addr: None,
            data_host: None,
            tls: TlsSection::default(),
            ca_file: None,
            simple_users: BTreeMap::new(),
            clusters: BTreeMap::new(),
        }
    }
}

/// A Trioxide or Apache Ozone cluster.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSection {
    /// Addresses (`host:port`) of the cluster's OMs, or of the gateways if it is a Trioxide
    /// cluster.
    pub oms: Vec<String>,
    /// CA certificate (PEM) for the cluster's data ports; `None` disables TLS.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AdminSection {
    /// Listener for health, metrics, S3 secrets and administration. Each process of a cluster has
    /// one.
    pub addr: SocketAddr,
    pub tls: TlsSection,
    /// Token that lets other machines read `/metrics`. `None` means that their requests must be
    /// signed.
    pub metrics_token: Option<String>,
}

impl Default for AdminSection {
    fn default() -> Self {
        Self {
            addr: SocketAddr::from(([127, 0, 0, 1], 19878)),
            tls: TlsSection::default(),
            metrics_token: None,
        }
    }
}

/// A listener's TLS certificate. Set both files or neither. Changed files take effect without a
/// restart.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TlsSection {
    /// PEM file with the listener's certificate, followed by the intermediate certificates.
    pub cert_file: Option<PathBuf>,
    /// PEM file with the private key. Must be readable only by its owner.
    pub key_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OmSection {
    /// Members of the OM's Raft group: name to `host:port`.
    pub nodes: BTreeMap<String, String>,
    /// Time after which an uncommitted upload is discarded.
    pub session_lifetime: Span,
    /// Grace period before the blocks of deleted objects are reclaimed, so that reads in progress
    /// can finish.
    pub delete_grace: Span,
    pub block_size: Size,
    /// Interval between lifecycle scans.
    pub lifecycle_every: Span,
    /// Whether lifecycle rules also transition objects smaller than 128 KiB, unless the bucket
    /// overrides this setting.
    pub move_small_objects: bool,
    /// Overrides the length of a day in lifecycle rules (for testing). `None` uses calendar days.
    pub lifecycle_day: Option<Span>,
    /// How long the clock must run steadily after a jump before object locks and lifecycle rules
    /// trust it again.
    pub trust_clock_after: Span,
    /// Lets administrators manage an account's policies as if the account were an IAM user, by
    /// passing its id as the user name. Ceph does the same.
    pub accounts_as_users: bool,
    /// Lifetime of a delegation token after each renewal.
    pub token_renew_interval: Span,
    /// Maximum lifetime of a delegation token, including renewals.
    pub token_max_lifetime: Span,
    /// Default layout for new buckets.
    pub bucket_layout: BucketLayout,
    /// Memory for the change feed, which buffers recent namespace changes for external consumers. 0
    /// disables the feed.
    pub change_feed: Size,
    /// Maximum size of an object that the OM stores inline, next to its name. 0 stores all objects
    /// on datanodes.
    pub max_inline_size: Size,
    /// Maximum number of inline objects. At the limit, small objects are stored on the datanodes.
    pub max_inline_objects: u64,
}

/// Bucket layout: flat keys as in S3, or a directory tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BucketLayout {
    ObjectStore,
    FileSystem,
}

impl Default for OmSection {
    fn default() -> Self {
        Self {
            nodes: BTreeMap::new(),
            session_lifetime: Span(std::time::Duration::from_secs(24 * 3600)),
            delete_grace: Span(std::time::Duration::from_secs(60)),
            block_size: Size(128 << 20),
            lifecycle_every: Span(std::time::Duration::from_secs(3600)),
            move_small_objects: false,
            lifecycle_day: None,
            trust_clock_after: Span(std::time::Duration::from_secs(3600)),
            accounts_as_users: false,
            token_renew_interval: Span(std::time::Duration::from_secs(24 * 3600)),
            token_max_lifetime: Span(std::time::Duration::from_secs(7 * 24 * 3600)),
            bucket_layout: BucketLayout::ObjectStore,
            change_feed: Size(16 << 20),
            max_inline_size: Size(4 << 10),
            max_inline_objects: 1_000_000,
        }
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ScmSection {
    pub nodes: BTreeMap<String, String>,
    pub container_size: Size,
    pub heartbeat: Span,
    pub stale_after: Span,
    pub dead_after: Span,
}

impl Default for ScmSection {
    fn default() -> Self {
        Self {
            nodes: BTreeMap::new(),
            container_size: Size(5 << 30),
            heartbeat: Span(std::time::Duration::from_secs(1)),
            stale_after: Span(std::time::Duration::from_secs(5)),
            dead_after: Span(std::time::Duration::from_secs(30)),
        }
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DatanodeSection {
    /// Listener for Raft traffic in this datanode's pipelines.
    pub rpc_addr: SocketAddr,
    /// Listener for block reads and writes.
    pub data_addr: SocketAddr,
    /// Host name or address to advertise for both listeners. `None` means the listeners' own
    /// addresses.
    pub host: Option<String>,
    /// One directory for each disk; empty means `DATA/blocks`.
    pub disks: Vec<PathBuf>,
    pub rack: Option<String>,
    /// Free space that is reserved so that deletes still work on a full disk. `None` means 5% of
    /// the disk, but at most 1 GiB.
    pub reserve: Option<Size>,
    /// Scrub rate of each disk, in bytes per second.
    pub scrub_rate: Size,
    /// Minimum duration of a scrub pass over a whole disk.
    pub scrub_round: Span,
}

impl Default for DatanodeSection {
    fn default() -> Self {
        Self {
            rpc_addr: SocketAddr::from(([127, 0, 0, 1], 9858)),
            data_addr: SocketAddr::from(([127, 0, 0, 1], 9882)),
            host: None,
            disks: Vec::new(),
            rack: None,
            reserve: None,
            scrub_rate: Size(8 << 20),
            scrub_round: Span(std::time::Duration::from_secs(3600)),
        }
    }
}

impl DatanodeSection {
    /// Returns the advertised endpoint for one of the datanode's listeners.
    pub fn endpoint(&self, listener: SocketAddr) -> Endpoint {
        let Some(host) = &self.host else { return Endpoint(listener.to_string()) };
        Endpoint(match host.parse::<IpAddr>() {
            // An IPv6 address needs brackets, which `SocketAddr` adds.
            Ok(ip) => SocketAddr::new(ip, listener.port()).to_string(),
            Err(_) => format!("{host}:{}", listener.port()),
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    Text,
    Json,
}

/// Built-in KMS for SSE-KMS.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KmsSection {
    /// KMS keys to create at startup if they are missing. Removing a name from this list does not
    /// delete the key.
    pub keys: Vec<String>,
    /// Key for SSE-KMS requests if neither the request nor the bucket specifies one. `None` rejects
    /// such requests.
    pub default_key: Option<String>,
}

/// Identity providers for AssumeRoleWithWebIdentity.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OidcSection {
    /// Issuer URLs of the providers, exactly as in the `iss` claim of their tokens. The OM fetches
    /// signing keys only from these.
    pub issuers: Vec<String>,
    /// PEM files of certificate authorities to trust in addition to the system's.
    pub ca_files: Vec<PathBuf>,
}

/// Replication scheme for a storage class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClassReplication {
    /// Stored like STANDARD.
    Default,
    /// A single replica, which is lost if its disk fails.
    One,
    /// Three replicas, written through a Raft pipeline.
    Three,
}

/// Webhook for bucket notifications, with the ARN `arn:trioxide:sqs::NAME:webhook`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NotificationSection {
    pub url: String,
    /// File with the token that is sent as `Authorization: Bearer …`.
    #[serde(default)]
    pub token_file: Option<PathBuf>,
    /// PEM file of certificate authorities to trust in addition to the system's.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    #[serde(default)]
    pub timeout: Option<Span>,
    /// Time after which an undeliverable event is dead-lettered.
    #[serde(default)]
    pub give_up_after: Option<Span>,
    /// Maximum number of queued events. Beyond this limit, the oldest are dead-lettered.
    #[serde(default)]
    pub max_waiting: Option<u64>,
}

/// Raft log retention. A member that needs purged entries receives a snapshot instead.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RaftSection {
    /// Compact the log once it exceeds this many entries.
    pub log_entries: u64,
    /// Number of entries retained after compaction, so that slightly lagging members can catch up.
    pub keep_entries: u64,
    /// Lets the leader serve reads locally if it has heard from a majority within the last 0.6 s.
    pub lease_reads: bool,
}

impl Default for RaftSection {
    fn default() -> Self {
        let policy = CompactionPolicy::default();
        Self {
            log_entries: policy.log_entries,
            keep_entries: policy.keep_entries,
            lease_reads: false,
        }
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogSection {
    pub format: LogFormat,
    /// Log filter such as `info` or `info,om=debug`. `None` means `info,openraft=warn`, or only
    /// warnings for a single server in a terminal.
    pub level: Option<String>,
    /// Path of the audit log, which has one JSON line per request. `None` means standard output, or
    /// no log for a single server in a terminal. `off` disables the log.
    pub audit: Option<String>,
}

impl Default for LogSection {
    fn default() -> Self {
        Self { format: LogFormat::Text, level: None, audit: None }
    }
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    pub id: String,
    #[serde(default)]
    pub display_name: Option<String>,
    #[serde(default)]
    pub email: Option<String>,
    #[serde(default)]
    pub access_key: Option<String>,
    #[serde(default)]
    pub secret_key: Option<String>,
    /// File that contains the secret key. It must be accessible only to the user running this
    /// process.
    #[serde(default)]
    pub secret_key_file: Option<PathBuf>,
    /// Name of the environment variable with the secret key.
    #[serde(default)]
    pub secret_key_env: Option<String>,
    #[serde(default)]
    pub admin: bool,
    /// Volume for the account's buckets, which cannot be changed later; `None` means `s3v`.
    #[serde(default)]
    pub volume: Option<String>,
}

impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "User({}, {:?})", self.id, self.access_key)
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bucket {
    pub name: String,
    /// Id of the owner; `None` means the root administrator.
    #[serde(default)]
    pub owner: Option<String>,
    /// Anonymous access to the bucket; `None` leaves it to the bucket's policy and ACL.
    #[serde(default)]
    pub access: Option<PublicAccess>,
}

/// Level of anonymous access to a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PublicAccess {
    /// Everyone can list the bucket and read its objects.
    PublicRead,
}

impl Config {
    /// Loads the file, if given, and applies environment overrides. Sufficient for commands that do
    /// not run a role.
    pub fn load(file: Option<&Path>) -> Result<Self, LoadError> {
        Self::load_for_roles(file, |_| Ok(()))
    }

    /// Like [`Self::load`], but also lets the roles check their settings. Errors from `check_roles`
    /// are reported with the file's name.
    pub fn load_for_roles(
        file: Option<&Path>,
        check_roles: impl FnOnce(&Self) -> Result<(), String>,
    ) -> Result<Self, LoadError> {
        layers::load(file, std::env::vars(), check_roles)
    }

    /// Lets a single server take the administrator's key pair from MinIO's variables.
    pub fn with_minio_keys(mut self) -> Result<Self, LoadError> {
        for names in [variables::MINIO_KEYS, variables::OLD_MINIO_KEYS] {
            variables::use_minio_keys(&mut self, names, |name| std::env::var(name).ok())?;
        }
        Ok(self)
    }

    /// Returns whether the operator has explicitly set a setting such as `gateway.region`, even to
    /// its default value. Covers only settings that have an environment variable.
    pub fn is_configured(&self, key: &str) -> bool {
        self.configured.contains(key)
    }

    /// Sets the address of the S3 endpoint from a flag, which overrides the other sources.
    pub fn set_s3_addr(&mut self, address: SocketAddr) {
        self.gateway.s3_addr = address;
        self.configured.insert("gateway.s3_addr");
    }

    /// Logs the notices collected while reading environment variables.
    pub fn log_notices(&self) {
        self.notices.iter().for_each(Notice::log);
    }

    /// Returns the users, identities and buckets that must exist after startup. Loading has already
    /// reported any errors that can be detected without reading other files.
    pub fn desired_state(&self) -> Result<DesiredState, DesiredStateError> {
        DesiredState::from_config(self, Reading::Now)
    }

    /// Returns display names for two related settings in an error message. If `given` came from the
    /// environment, both are shown as environment variable names.
    fn names_of(&self, given: &'static str, beside: &'static str) -> [String; 2] {
        let name = |key: &str| {
            if self.from_environment.contains(given) {
                layers::variable_of(key)
            } else {
                key.to_owned()
            }
        };
        [name(given), name(beside)]
    }

    /// Returns the host names of this process's S3 endpoint, for all of its listeners.
    pub fn s3_domains(&self) -> Vec<String> {
        self.gateway.domains.iter().chain(&self.console.hosts.0).cloned().collect()
    }

    pub fn data(&self) -> Result<&Path, LoadError> {
        self.data.as_deref().ok_or(LoadError::Missing(
            "data",
            "specify a data directory, for example with `--data data`",
        ))
    }

    pub fn node(&self) -> Result<&str, LoadError> {
        self.node
            .as_deref()
            .ok_or(LoadError::Missing("node", "this process's name in the cluster (--node)"))
    }

    /// Returns the join token from the configuration or from its file.
    pub fn join_token(&self) -> Result<String, LoadError> {
        if let Some(token) = &self.join_token {
            return Ok(token.clone());
        }
        let path = self.join_token_file.as_deref().ok_or(LoadError::Missing(
            "join_token",
            "the cluster's secret, generated by `trioxide token` (or join_token_file)",
        ))?;
        let failed = |source| LoadError::Read { path: path.to_owned(), source };
        let text = String::from_utf8(runtime::read_secret(path).map_err(failed)?);
        text.map(|text| text.trim().to_owned())
            .map_err(|error| failed(std::io::Error::other(error)))
    }

    /// Replaces secrets with a placeholder, for display.
    pub fn without_secrets(mut self) -> Self {
        let hide = |secret: &mut Option<String>| {
            if let Some(secret) = secret {
                *secret = "(set)".to_owned();
            }
        };
        hide(&mut self.join_token);
        hide(&mut self.admin.metrics_token);
        hide(&mut self.root.secret_key);
        self.user.iter_mut().for_each(|user| hide(&mut user.secret_key));
        self.iam.user.iter_mut().for_each(|user| hide(&mut user.secret_key));
        self
    }
}
