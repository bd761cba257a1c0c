//! Determines the client address behind reverse proxies.
//!
//! Any client can forge forwarding headers such as `X-Forwarded-For`, so they are honored only if
//! they come from a trusted proxy.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use http::HeaderMap;
use types::Network;

use crate::encoding::from_latin1;

/// Properties of a TLS connection, in the form that policies and access logs use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tls {
    /// TLS version, such as `1.2`. Policies compare it with `s3:TlsVersion`.
    pub version: &'static str,
    /// OpenSSL's name for the cipher.
    pub cipher: Option<&'static str>,
}

/// The remote end of a connection: either the client or a proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub address: SocketAddr,
    pub tls: Option<Tls>,
}

/// The client that sent a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Client {
    /// `None` if a trusted proxy did not send a valid address for the client.
    pub address: Option<IpAddr>,
    /// Whether every hop used TLS, according to the proxies.
    pub is_secure: bool,
    /// `None` without TLS, and also if a proxy terminated the client's TLS, since proxies do
    /// not report its properties.
    pub tls: Option<Tls>,
}

impl Client {
    /// Returns a client that connected without a proxy.
    pub fn direct(peer: Peer) -> Self {
        Self {
            address: Some(peer.address.ip().to_canonical()),
            is_secure: peer.tls.is_some(),
            tls: peer.tls,
        }
    }
}

/// Returns the key for per-client limits: the IPv4 address, or the /64 network of an IPv6 address,
/// since a client can use any address in that network.
pub fn client_network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => {
            IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)))
        }
    }
}

/// Networks of the proxies whose forwarding headers are trusted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TrustedProxies(Vec<Network>);

impl TrustedProxies {
    /// Returns `None` if a network is invalid or matches every address.
    pub fn parse(networks: &[String]) -> Option<Self> {
        let parse = |text: &String| Network::parse(text).filter(|network| !network.is_everything());
        networks.iter().map(parse).collect::<Option<_>>().map(Self)
    }

    pub fn trusts(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(address))
    }

    /// Determines the originating client. Each proxy appends the address of its own client to
    /// `X-Forwarded-For`, so the client is the last address that is not a trusted proxy. Earlier
    /// entries come from the client, which may have forged them. If the client's address cannot be
    /// parsed, it stays unknown. Using the proxy's address instead could give the client rights
    /// that a policy grants to the proxy.
    pub fn client(&self, peer: Peer, headers: &HeaderMap) -> Client {
        let direct = Client::direct(peer);
        let Some(peer) = direct.address.filter(|address| self.trusts(*address)) else {
            return direct;
        };
        let mut address = (!headers.contains_key("x-forwarded-for")).then_some(peer);
        // Empty list elements are ignored
        // (<https://www.rfc-editor.org/rfc/rfc9110#section-5.6.1.2>).
        for entry in
            values(headers, "x-forwarded-for").iter().rev().filter(|entry| !entry.is_empty())
        {
            address = address_of(entry);
            if !address.is_some_and(|before| self.trusts(before)) {
                break;
            }
        }
        let protocols = values(headers, "x-forwarded-proto");
        // Require `https` in every entry. There is one for each hop between the client and this
        // server, so another value means that a hop was not encrypted, or that the client forged an
        // entry.
        let is_secure = !protocols.is_empty()
            && protocols.iter().all(|protocol| protocol.eq_ignore_ascii_case("https"));
        Client { address, is_secure, tls: None }
    }
}

/// Returns all elements of a list that may be split over several headers.
fn values(headers: &HeaderMap, name: &str) -> Vec<String> {
    let lines =
        headers.get_all(name).iter().map(|value| from_latin1(value.as_bytes()).into_owned());
    lines
        .flat_map(|line| line.split(',').map(|value| value.trim().to_owned()).collect::<Vec<_>>())
        .collect()
}

/// Parses an address. Some proxies append a port.
fn address_of(entry: &str) -> Option<IpAddr> {
    let bare =
        entry.strip_prefix('[').and_then(|rest| rest.split_once(']')).map(|(address, _)| address);
    let without_port = || {
        entry
            .rsplit_once(':')
            .filter(|(address, _)| !address.contains(':'))
            .map(|(address, _)| address)
    };
    let address: IpAddr =
        bare.unwrap_or(entry).parse().ok().or_else(|| without_port()?.parse().ok())?;
    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};

    fn client(peer: &str, headers: &[(&'static str, &'static str)]) -> (String, bool) {
        let trusted =
            TrustedProxies::parse(&["10.0.0.0/8".into(), "fd00::/8".into()]).expect("networks");
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        let peer =
            Peer { address: SocketAddr::new(peer.parse().expect("an address"), 4711), tls: None };
        let Client { address, is_secure, .. } = trusted.client(peer, &map);
        (address.map_or("-".to_owned(), |address| address.to_string()), is_secure)
    }

    #[test]
    fn the_client_is_the_last_address_that_is_not_a_trusted_proxy() {
        let forwarded = |peer, list| client(peer, &[("x-forwarded-for", list)]).0;
        for (peer, list, found) in [
            ("10.0.0.1", "203.0.113.7", "203.0.113.7"),
            ("10.0.0.1", "198.51.100.1, 203.0.113.7", "203.0.113.7"),
            ("10.0.0.1", "198.51.100.1, 203.0.113.7, 10.0.0.2", "203.0.113.7"),
            ("10.0.0.1", "10.0.0.3,10.0.0.2", "10.0.0.3"),
            ("10.0.0.1", "203.0.113.7:4711", "203.0.113.7"),
            ("10.0.0.1", "[2001:db8::7]:4711", "2001:db8::7"),
            ("10.0.0.1", "2001:db8::7", "2001:db8::7"),
            ("fd00::1", "203.0.113.7", "203.0.113.7"),
            ("::ffff:10.0.0.1", "203.0.113.7", "203.0.113.7"),
            // The client forged some entries. They precede the one that the trusted proxy added.
            ("10.0.0.1", "unknown, 10.9.9.9, 203.0.113.7", "203.0.113.7"),
            ("10.0.0.1", "198.51.100.1, ", "198.51.100.1"),
            ("10.0.0.1", ",198.51.100.1,,10.0.0.2, ,", "198.51.100.1"),
            // The client address stays unknown instead of falling back to the proxy's address.
            ("10.0.0.1", "unknown, 10.0.0.2", "-"),
            ("10.0.0.1", "10.0.0.3, unknown", "-"),
            ("10.0.0.1", "_hidden", "-"),
            ("10.0.0.1", "fe80::1%eth0", "-"),
            ("10.0.0.1", "\"198.51.100.1\"", "-"),
            ("10.0.0.1", "198.51.100.1:80:80", "-"),
            ("10.0.0.1", "", "-"),
            ("10.0.0.1", " , ", "-"),
            // The peer is not a trusted proxy.
            ("203.0.113.9", "10.0.0.1", "203.0.113.9"),
        ] {
            assert_eq!(forwarded(peer, list), found, "{peer}: {list}");
        }
        let lines = [("x-forwarded-for", "198.51.100.1"), ("x-forwarded-for", "203.0.113.7")];
        assert_eq!(client("10.0.0.1", &lines).0, "203.0.113.7");
        assert_eq!(client("10.0.0.1", &[]).0, "10.0.0.1");
    }

    #[test]
    fn a_request_is_secure_if_every_proxy_reports_tls() {
        let is_secure = |peer, protocol| client(peer, &[("x-forwarded-proto", protocol)]).1;
        assert!(is_secure("10.0.0.1", "https") && is_secure("10.0.0.1", "HTTPS, https"));
        assert!(
            !is_secure("10.0.0.1", "http")
                && !is_secure("10.0.0.1", "https, http")
                && !is_secure("10.0.0.1", "")
        );
        assert!(!is_secure("203.0.113.9", "https") && !client("10.0.0.1", &[]).1);
    }

    #[test]
    fn the_tls_connection_is_the_clients_unless_the_peer_is_a_proxy() {
        let trusted = TrustedProxies::parse(&["10.0.0.0/8".into()]).expect("networks");
        let tls = Some(Tls { version: "1.3", cipher: None });
        let seen = |peer: [u8; 4], headers: &[(&'static str, &'static str)]| {
            let named = headers.iter().map(|(name, value)| {
                (HeaderName::from_static(name), HeaderValue::from_static(value))
            });
            let client = trusted
                .client(Peer { address: SocketAddr::from((peer, 4711)), tls }, &named.collect());
            (client.is_secure, client.tls.is_some())
        };
        let (stranger, proxy) = ([203, 0, 113, 9], [10, 0, 0, 1]);
        assert_eq!(seen(stranger, &[]), (true, true));
        assert_eq!(seen(stranger, &[("x-forwarded-proto", "http")]), (true, true));
        assert_eq!(seen(proxy, &[]), (false, false));
        assert_eq!(seen(proxy, &[("x-forwarded-for", "203.0.113.7")]), (false, false));
        assert_eq!(
            seen(proxy, &[("x-forwarded-for", "203.0.113.7"), ("x-forwarded-proto", "https")]),
            (true, false)
        );
        assert_eq!(seen(proxy, &[("x-forwarded-proto", "http")]), (false, false));
    }

    #[test]
    fn trusting_invalid_or_all_networks_is_rejected() {
        for wrong in ["0.0.0.0/0", "::/0", "10.0.0.0/33", "proxy.example", ""] {
            assert_eq!(TrustedProxies::parse(&["10.0.0.1".into(), wrong.into()]), None, "{wrong}");
        }
        assert_eq!(TrustedProxies::parse(&[]), Some(TrustedProxies::default()));
    }
}
