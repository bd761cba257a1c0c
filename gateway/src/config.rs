//! The gateway's settings.

use std::time::Duration;

use bucket_config::Wildcard;
use datanode_api::ClientConfig;
use gateway_core::auth::AcceptedSignatures;
use gateway_core::proxies::TrustedProxies;
use gateway_core::region::Region;

use crate::access_log::AccessLogConfig;
use crate::memory::MIN_MEMORY;

/// Lower bound for the default of `max_connections_per_address`. A single client may need 64
/// connections, even on a small server.
const MIN_PER_ADDRESS: usize = 64;

#[derive(Debug, Clone)]
pub struct Config {
    pub region: Region,
    /// Signature versions that clients may use.
    pub accepted: AcceptedSignatures,
    /// Domains for virtual-hosted-style requests, where each bucket is a subdomain:
    /// `bucket.DOMAIN`.
    pub domains: Vec<String>,
    /// Domains for websites, where each bucket is a subdomain. On any other host, the whole host
    /// name is the bucket's name.
    pub website_domains: Vec<String>,
    /// Origins allowed to access buckets that have no CORS configuration.
    pub cors_origins: Vec<String>,
    /// Proxies whose forwarding headers (such as `X-Forwarded-For`) are trusted.
    pub trusted_proxies: TrustedProxies,
    /// Accepts SSE-C keys over plain HTTP, where anyone on the network path can read them.
    pub sse_c_over_http: bool,
    /// Maximum number of connections. Once it is reached, a new connection replaces the oldest idle
    /// one, or waits if none is idle.
    pub max_connections: usize,
    /// Maximum number of connections from one address (or one IPv6 /64 network). Trusted proxies
    /// are exempt. `None` means a quarter of `max_connections`, but at least [`MIN_PER_ADDRESS`].
    pub max_connections_per_address: Option<usize>,
    /// Timeout for receiving the request line and headers. It runs from connection setup for the
    /// first request, and from the first byte for later requests.
    pub header_timeout: Duration,
    /// Time after which an idle connection is closed. It must be longer than the idle timeout of
    /// load balancers, which is usually 60 s. Otherwise they send requests on closed connections.
    pub keep_alive: Duration,
    /// Time after which a request is aborted if its body makes no progress in either direction.
    pub idle_timeout: Duration,
    /// Grace period for requests in progress at shutdown.
    pub drain_timeout: Duration,
    /// Timeout for a single OM call.
    pub om_timeout: Duration,
    /// Memory limit across all request bodies, in bytes. When it is exhausted, uploads wait, and
    /// fail with `SlowDown` after a timeout.
    pub upload_memory: usize,
    /// Maximum memory for all responses, in bytes.
    pub response_memory: usize,
    pub blocks: ClientConfig,
    pub access_logs: AccessLogConfig,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("gateway.{field}: {why}")]
pub struct InvalidConfig {
    pub field: &'static str,
    pub why: &'static str,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            region: Region::default(),
            accepted: AcceptedSignatures::default(),
            domains: Vec::new(),
            website_domains: Vec::new(),
            cors_origins: Vec::new(),
            trusted_proxies: TrustedProxies::default(),
            sse_c_over_http: false,
            max_connections: 10_000,
            max_connections_per_address: None,
            header_timeout: Duration::from_secs(10),
            keep_alive: Duration::from_secs(75),
            idle_timeout: Duration::from_secs(60),
            drain_timeout: Duration::from_secs(10),
            om_timeout: Duration::from_secs(15),
            upload_memory: 128 << 20,
            response_memory: 64 << 20,
            access_logs: AccessLogConfig::default(),
            // Use half of the block client's default limits, because many concurrent uploads share
            // the gateway's memory.
            blocks: ClientConfig {
                lane_bytes: 2 << 20,
                replay_bytes: 4 << 20,
                ..ClientConfig::default()
            },
        }
    }
}

impl Config {
    pub fn validate(&self) -> Result<(), InvalidConfig> {
        let refuse = |field, why| Err(InvalidConfig { field, why });
        let is_wrong = |domain: &String| domain.is_empty() || domain.contains([':', '/', ' ']);
        for (field, domains) in
            [("domains", &self.domains), ("website_domains", &self.website_domains)]
        {
            if domains.iter().any(is_wrong) {
                return refuse(field, "must be host names without a port");
            }
        }
        if self.cors_origins.iter().any(|origin| Wildcard::parse(origin).is_none()) {
            return refuse("cors_origins", "each origin may contain at most one `*`");
        }
        if self.max_connections == 0 {
            return refuse("max_connections", "must be at least 1");
        }
        if self.max_connections_per_address == Some(0) {
            return refuse("max_connections_per_address", "must be at least 1");
        }
        for (field, memory) in
            [("upload_memory", self.upload_memory), ("response_memory", self.response_memory)]
        {
            if memory < MIN_MEMORY {
                return refuse(field, "must be at least 1280 KiB");
            }
        }
        for (field, span) in [
            ("header_timeout", self.header_timeout),
            ("keep_alive", self.keep_alive),
            ("idle_timeout", self.idle_timeout),
            ("om_timeout", self.om_timeout),
            ("access_log_roll", self.access_logs.roll_after),
            ("access_log_refresh", self.access_logs.refresh_every),
        ] {
            if span.is_zero() {
                return refuse(field, "must be greater than zero");
            }
        }
        Ok(())
    }

    pub(crate) fn connections_per_address(&self) -> usize {
        self.max_connections_per_address
            .unwrap_or_else(|| (self.max_connections / 4).max(MIN_PER_ADDRESS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_setting_is_reported_by_name() {
        assert_eq!(Config::default().validate(), Ok(()));
        let field = |config: Config| config.validate().expect_err("refused").field;
        assert_eq!(field(Config { domains: vec!["a:80".into()], ..Config::default() }), "domains");
        assert_eq!(field(Config { max_connections: 0, ..Config::default() }), "max_connections");
        assert_eq!(field(Config { upload_memory: 1, ..Config::default() }), "upload_memory");
        assert_eq!(
            field(Config { idle_timeout: Duration::ZERO, ..Config::default() }),
            "idle_timeout"
        );
    }
}
