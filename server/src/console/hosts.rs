//! Host names that browsers may use to open the console.
//!
//! A web page can make its own domain resolve to this machine (DNS rebinding). The browser then
//! treats the console as part of that page's site, so the page could read the credentials that a
//! user enters. Over TLS this is impossible, because the certificate does not match.

use axum::http::uri::Authority;
use axum::http::{Request, header};
use gateway::Peer;
use gateway_core::request::Addressing;

use crate::admin::is_address;
use server_config::Config;

pub(super) struct Hosts {
    /// Accepted host names, in lowercase.
    names: Vec<String>,
    buckets: Addressing,
}

impl Hosts {
    pub(super) fn new(config: &Config) -> Self {
        let domains = config.gateway.domains.iter().map(|domain| domain.to_ascii_lowercase());
        Self {
            names: config.console.hosts.0.iter().cloned().chain(domains).collect(),
            buckets: Addressing::new(&config.gateway.domains),
        }
    }

    /// Returns whether the console accepts requests for this host.
    ///
    /// A bucket's virtual host is never accepted. On such a host, `/_console/api/secret` is an
    /// object path, so a signed S3 request could be mistaken for an administration request.
    pub(super) fn accept<B>(&self, peer: &Peer, request: &Request<B>) -> bool {
        if self.buckets.host_names_bucket(request.uri(), request.headers()) {
            return false;
        }
        let mut named = request
            .headers()
            .get_all(header::HOST)
            .iter()
            .map(|host| host.to_str().ok()?.parse::<Authority>().ok());
        peer.tls.is_some()
            || (named.all(|host| host.is_some_and(|host| self.is_known(host.host())))
                && request.uri().authority().is_none_or(|host| self.is_known(host.host())))
    }

    fn is_known(&self, host: &str) -> bool {
        let name = host.trim_end_matches('.').to_ascii_lowercase();
        is_address(&name) || self.names.contains(&name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_answers_only_at_known_names_and_never_at_a_bucket() {
        let mut config = Config::default();
        config.gateway.domains = vec!["S3.example".to_owned()];
        config.console.hosts.0 = vec!["store.example".to_owned()];
        let hosts = Hosts::new(&config);
        let peer = Peer { address: ([127, 0, 0, 1], 1).into(), tls: None };
        let accepts = |names: &[&str]| {
            let request = names
                .iter()
                .fold(Request::builder(), |request, name| request.header(header::HOST, *name));
            hosts.accept(&peer, &request.body(()).expect("a request"))
        };
        for name in ["127.0.0.1:9888", "localhost", "[::1]:9888", "Store.example:80", "s3.example"]
        {
            assert!(accepts(&[name]), "{name}");
        }
        for name in ["evil.example", "photos.s3.example", "store.example.evil.example", "a b"] {
            assert!(!accepts(&[name]), "{name}");
        }
        assert!(!accepts(&["localhost", "evil.example"]));
    }
}
