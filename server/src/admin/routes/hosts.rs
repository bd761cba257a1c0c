//! Decides whether a request was signed for the S3 endpoint or for the admin listener.
//!
//! A signature covers the host, and both listeners use the same service name. Without this check,
//! an attacker could replay the signed S3 request `DELETE /secret` here. On the S3 endpoint it
//! deletes the bucket `secret`, but here it would revoke the signer's keys.

use axum::http::uri::Authority;
use axum::http::{Version, header, request};

/// Known hosts and ports of the S3 endpoint. A proxy in front of the endpoint may use other names.
#[derive(Debug, Clone)]
pub(crate) struct S3Hosts {
    /// Domains of the S3 endpoint and its buckets, in lowercase.
    domains: Vec<String>,
    /// Ports of the S3 listener and the web console, which also serves S3.
    s3_ports: Vec<u16>,
    admin_port: u16,
}

impl S3Hosts {
    pub(crate) fn new(domains: &[String], s3_ports: Vec<u16>, admin_port: u16) -> Self {
        Self {
            domains: domains.iter().map(|domain| domain.to_ascii_lowercase()).collect(),
            s3_ports,
            admin_port,
        }
    }

    /// Whether the request was signed for the S3 endpoint. A host that matches neither listener is
    /// assumed to be an alias for the admin listener.
    pub(super) fn are_of(&self, request: &request::Parts) -> bool {
        let named = request
            .headers
            .get(header::HOST)
            .and_then(|host| host.to_str().ok()?.parse::<Authority>().ok());
        named.as_ref().or(request.uri.authority()).is_none_or(|host| self.include(host))
    }

    fn include(&self, host: &Authority) -> bool {
        let port = host.port_u16();
        if port == Some(self.admin_port) {
            return false;
        }
        let name = host.host().trim_end_matches('.').to_ascii_lowercase();
        let is_under = |domain: &String| {
            name.strip_suffix(domain.as_str())
                .is_some_and(|label| label.is_empty() || label.ends_with('.'))
        };
        port.is_some_and(|port| self.s3_ports.contains(&port)) || self.domains.iter().any(is_under)
    }
}

/// Returns whether this loopback request came directly from a local process: its host is an IP
/// address or `localhost`, and no proxy forwarded it.
///
/// Other host names are refused because of DNS rebinding: a web page can make its own domain
/// resolve to this machine, and the browser then sends that domain as the host.
///
/// HTTP/1.0 requests are also treated as forwarded. Metrics scrapers do not use HTTP/1.0, but nginx
/// up to 1.29.6 proxies with it by default. The protocol version is the only sign of such a proxy,
/// which sends this listener's address as the host and adds no forwarding headers.
pub(super) fn is_local(request: &request::Parts) -> bool {
    let is_forwarded =
        ["x-forwarded-for", "forwarded"].iter().any(|name| request.headers.contains_key(*name));
    let mut named = request
        .headers
        .get_all(header::HOST)
        .iter()
        .map(|host| host.to_str().ok()?.parse::<Authority>().ok());
    let is_ours = |host: Option<Authority>| host.is_some_and(|host| is_address(host.host()));
    request.version >= Version::HTTP_11
        && !is_forwarded
        && named.all(is_ours)
        && request.uri.authority().is_none_or(|host| is_address(host.host()))
}

/// Returns whether a host is an IP address or `localhost`. Other names could be used for DNS
/// rebinding.
pub(crate) fn is_address(host: &str) -> bool {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    host.eq_ignore_ascii_case("localhost") || bare.parse::<std::net::IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_request_names_an_address_and_comes_through_no_proxy() {
        let is_local = |headers: &[(&str, &str)]| {
            let mut request = axum::http::Request::builder().uri("/metrics");
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            super::is_local(&request.body(()).expect("a request").into_parts().0)
        };
        for host in ["127.0.0.1:19878", "localhost:19878", "LocalHost", "[::1]:19878", "10.0.0.1"] {
            assert!(is_local(&[("host", host)]), "{host}");
            assert!(!is_local(&[("host", host), ("x-forwarded-for", "203.0.113.7")]), "{host}");
            assert!(!is_local(&[("host", host), ("host", "evil.example")]), "{host}");
        }
        let passed_on = axum::http::Request::builder()
            .version(Version::HTTP_10)
            .header("host", "127.0.0.1:19878");
        assert!(!super::is_local(&passed_on.body(()).expect("a request").into_parts().0));
        for host in [
            "evil.example",
            "evil.example:19878",
            "127.0.0.1.evil.example",
            "localhost.evil.example",
            "",
            "a b",
        ] {
            assert!(!is_local(&[("host", host)]), "{host}");
        }
    }

    #[test]
    fn the_s3_endpoint_is_recognized_by_its_domain_or_port() {
        let hosts = S3Hosts::new(&["S3.Example".to_owned()], vec![9878, 9888], 9879);
        let is_s3_s = |host: &str| hosts.include(&host.parse().expect("a host"));
        for host in [
            "s3.example",
            "bucket.S3.example:80",
            "s3.example.",
            "127.0.0.1:9878",
            "127.0.0.1:9888",
            "[::1]:9878",
            "s3.example:9878",
        ] {
            assert!(is_s3_s(host), "{host}");
        }
        for host in [
            "s3.example:9879",
            "127.0.0.1:9879",
            "[::1]:9879",
            "admin.example",
            "nots3.example:443",
            "127.0.0.1",
        ] {
            assert!(!is_s3_s(host), "{host}");
        }
    }
}
