//! Detects whether a proxy has rewritten the `Host` header, the most common cause of signature
//! mismatches.

use gateway_core::RequestHead;
use http::{HeaderValue, header};

/// Maximum number of hosts to try. This bounds the work that a bad signature can trigger.
const MAX_HOSTS: usize = 8;

/// Returns the host name that the client actually signed. Tries only hosts that appear in the
/// request or in the configuration.
pub(crate) fn find(
    head: &RequestHead,
    domains: &[String],
    is_right: impl Fn(&RequestHead) -> bool,
) -> Option<String> {
    let text = |name| head.headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    let arrived = text("host")?;
    let forwarded = text("x-forwarded-host").map(|hosts| {
        let host = hosts.split(',').next().unwrap_or_default().trim();
        let port = text("x-forwarded-port").map(|port| format!("{host}:{port}"));
        [Some(host.to_owned()), port]
    });
    let without_port = arrived.rsplit_once(':').map(|(name, _)| name.to_owned());
    let hosts = forwarded.into_iter().flatten().flatten().chain(without_port);
    let hosts = hosts.chain(domains.iter().cloned()).filter(|host| host != arrived);
    hosts.take(MAX_HOSTS).find(|host| {
        let Ok(value) = HeaderValue::try_from(host.as_str()) else { return false };
        let mut changed = head.clone();
        changed.headers.insert(header::HOST, value);
        is_right(&changed)
    })
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, Method, Uri};

    use super::*;

    #[test]
    fn the_host_before_the_proxy_is_found() {
        let find = |headers: &[(&'static str, &'static str)], signed: &str| {
            let headers: HeaderMap = headers
                .iter()
                .map(|(name, value)| {
                    (header::HeaderName::from_static(name), HeaderValue::from_static(value))
                })
                .collect();
            let uri = Uri::from_static("/photos/cat.jpg");
            let head = RequestHead::without_address(Method::GET, &uri, headers).expect("valid");
            let domains = ["s3.example.com".to_owned()];
            super::find(&head, &domains, |head| head.headers[header::HOST] == signed)
        };
        let forwarded = [("host", "10.0.0.7:9878"), ("x-forwarded-host", "store.example.com")];
        assert_eq!(find(&forwarded, "store.example.com").as_deref(), Some("store.example.com"));
        let direct = [("host", "10.0.0.7:9878")];
        assert_eq!(find(&direct, "10.0.0.7").as_deref(), Some("10.0.0.7"));
        assert_eq!(find(&direct, "s3.example.com").as_deref(), Some("s3.example.com"));
        assert_eq!(find(&direct, "other.example.com"), None);
    }
}
