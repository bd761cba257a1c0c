//! `trioxide health`: asks the local process whether it is ready. Images without a shell use it as
//! their health check.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use http::StatusCode;
use server_config::{AdminSection, Config, LoadError};
use web_client::{Limits, WebClient, WebError, check_address};

use super::endpoint::{Endpoint, EndpointError};
use crate::args::HealthArgs;

/// Request limits. A process that misses this timeout is too slow to serve clients.
const LIMITS: Limits = Limits { timeout: Duration::from_secs(5), max_bytes: 64 << 10 };

#[derive(Debug, thiserror::Error)]
pub enum HealthError {
    #[error(transparent)]
    Config(#[from] LoadError),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error(transparent)]
    Web(#[from] WebError),
    #[error("the process at {0} is not ready")]
    NotReady(String),
}

/// Succeeds if the process is ready. The endpoint defaults to the configured admin listener.
pub async fn check_health(args: &HealthArgs) -> Result<(), HealthError> {
    let given = match &args.endpoint {
        Some(endpoint) => endpoint.clone(),
        None => local_endpoint(&Config::load(args.file.config.as_deref())?.admin),
    };
    let endpoint = Endpoint::parse(&given)?;
    let address = check_address(&format!("{}/health/ready", given.trim_end_matches('/')))?;
    let web = WebClient::new(args.ca_file.as_slice())?;
    let response = web.get(&address, LIMITS).await.map_err(|error| endpoint.unreached(error))?;
    match response.status() {
        StatusCode::OK => Ok(()),
        StatusCode::SERVICE_UNAVAILABLE => Err(HealthError::NotReady(given)),
        _ => Err(endpoint.strange(&response).into()),
    }
}

/// Returns the URL of the local admin listener.
fn local_endpoint(admin: &AdminSection) -> String {
    let scheme = if admin.tls.cert_file.is_some() { "https" } else { "http" };
    let host = match admin.addr.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    format!("{scheme}://{}", SocketAddr::new(host, admin.addr.port()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_for_all_addresses_is_reached_at_the_loopback_address() {
        for (addr, endpoint) in [
            ("0.0.0.0:19878", "http://127.0.0.1:19878"),
            ("[::]:7", "http://[::1]:7"),
            ("10.0.0.1:7", "http://10.0.0.1:7"),
        ] {
            let addr = addr.parse().expect("an address");
            let admin = AdminSection { addr, ..AdminSection::default() };
            assert_eq!(local_endpoint(&admin), endpoint);
        }
    }
}
