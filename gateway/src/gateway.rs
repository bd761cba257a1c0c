//! The gateway: its settings, its OM and datanode clients, and the state that its requests share.

use std::sync::Arc;

use datanode_api::{BlockAccess, BlockClient};
use gateway_core::request::Addressing;
use http::HeaderValue;
use om_api::Om;
use runtime::{CallMetricNames, CallMetrics, Clock, Entropy, Shutdown};
use tokio::net::TcpListener;
use tokio_rustls::rustls::ServerConfig;
use tracing::{info, warn};

use crate::access_log::AccessLogs;
use crate::audit::{AuditLog, AuditSink};
use crate::authenticator::Authenticator;
use crate::config::Config;
use crate::context::Shared;
use crate::data::{MemoryPool, UploadCache};
use crate::iam::IamEndpoint;
use crate::layers::ReadyCheck;
use crate::md5_lanes::Md5Lanes;
use crate::owner_cache::OwnerCache;
use crate::ozone::{OzoneConfig, OzoneListeners};

/// Serves S3 over HTTP. A restart loses no state except access logs that have not been delivered
/// yet.
#[derive(Debug)]
pub struct Gateway {
    pub(crate) shared: Arc<Shared>,
    pub(crate) shutdown: Shutdown,
    /// The S3 listener's readiness check.
    pub(crate) ready: ReadyCheck,
    /// Website listener. `None` if website hosting is disabled.
    pub(crate) website: Option<TcpListener>,
    /// TLS configuration of the S3 listener. `None` means plain HTTP.
    pub(crate) tls: Option<Arc<ServerConfig>>,
    pub(crate) ozone: Option<(OzoneConfig, OzoneListeners)>,
}

impl Gateway {
    /// Creates a gateway that writes its audit log to standard output. The configuration must be
    /// valid.
    pub fn new(
        config: Config,
        om: Arc<dyn Om>,
        datanodes: Arc<dyn BlockAccess>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        shutdown: Shutdown,
    ) -> Self {
        let audit: Arc<dyn AuditSink> = match AuditLog::stdout() {
            Ok(audit) => Arc::new(audit),
            Err(error) => {
                warn!(%error, "cannot start the audit log, writing its lines to the process log");
                Arc::new(LogAudit)
            }
        };
        Self::with_audit(config, om, datanodes, clock, entropy, shutdown, audit)
    }

    pub fn with_audit(
        config: Config,
        om: Arc<dyn Om>,
        datanodes: Arc<dyn BlockAccess>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        shutdown: Shutdown,
        audit: Arc<dyn AuditSink>,
    ) -> Self {
        let authenticator =
            Arc::new(Authenticator::new(&config, Arc::clone(&om), Arc::clone(&clock)));
        let iam = IamEndpoint::new(Arc::clone(&om), Arc::clone(&authenticator));
        let host_id = format!("{:032x}", entropy.u128());
        let shared = Shared {
            iam,
            blocks: BlockClient::new(datanodes, config.blocks.clone()),
            addressing: Addressing::new(&config.domains),
            website_domains: Addressing::new(&config.website_domains),
            memory: MemoryPool::new(config.upload_memory),
            response_memory: MemoryPool::new(config.response_memory),
            md5_lanes: Md5Lanes::new(config.upload_memory / 4),
            uploads: UploadCache::default(),
            owners: OwnerCache::default(),
            host_id_header: HeaderValue::from_str(&host_id).expect("hex digits are valid"),
            host_id,
            om,
            clock,
            entropy,
            authenticator,
            audit,
            metrics: CallMetrics::new(CallMetricNames {
                counter: "gateway_requests_total",
                histogram: "gateway_request_seconds",
                label: "operation",
            }),
            read_bytes: metrics::counter!("gateway_read_bytes_total"),
            written_bytes: metrics::counter!("gateway_written_bytes_total"),
            access_logs: Arc::new(AccessLogs::new(config.access_logs.clone())),
            config,
        };
        Self {
            shared: Arc::new(shared),
            shutdown,
            ready: ReadyCheck::default(),
            website: None,
            tls: None,
            ozone: None,
        }
    }

    /// Sets the S3 listener's readiness callback. By default, the gateway reports ready as soon as
    /// it serves requests.
    #[must_use]
    pub fn with_ready_check(self, is_ready: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self { ready: ReadyCheck(Arc::new(is_ready)), ..self }
    }

    /// Serves buckets as websites on this listener.
    #[must_use]
    pub fn with_website(self, listener: TcpListener) -> Self {
        Self { website: Some(listener), ..self }
    }

    /// Also serves native Apache Ozone clients.
    #[must_use]
    pub fn with_ozone(self, config: OzoneConfig, listeners: OzoneListeners) -> Self {
        Self { ozone: Some((config, listeners)), ..self }
    }

    /// Accepts only TLS on the S3 listener.
    #[must_use]
    pub fn with_tls(self, tls: Arc<ServerConfig>) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// Returns the IAM and STS endpoint, so that other listeners in this process can serve it too.
    pub fn iam(&self) -> IamEndpoint {
        self.shared.iam.clone()
    }

    /// Returns the authenticator, so that other listeners in this process can share it.
    pub fn authenticator(&self) -> Arc<Authenticator> {
        Arc::clone(&self.shared.authenticator)
    }
}

/// Sends audit lines to the process's regular log.
#[derive(Debug)]
struct LogAudit;

impl AuditSink for LogAudit {
    fn record(&self, line: String) {
        info!(target: "audit", "{line}");
    }
}
