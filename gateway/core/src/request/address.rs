//! Extracts the bucket name from the `Host` header.

use std::net::IpAddr;

use http::{HeaderMap, Uri, header};
use types::BucketName;

use crate::error::{S3Error, S3ErrorCode};

/// How a request addresses its bucket
/// (<https://docs.aws.amazon.com/AmazonS3/latest/userguide/VirtualHosting.html>).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressStyle {
    /// `http://host/bucket/key`
    Path,
    /// `http://bucket.domain/key`
    VirtualHost,
}

/// Base domains of virtual-hosted-style requests: with the domain `example.com`, the host
/// `photos.example.com` names the bucket `photos`. Requests to other hosts and to IP addresses are
/// path-style.
#[derive(Debug, Clone, Default)]
pub struct Addressing {
    /// Lowercase domains, longest first.
    domains: Vec<String>,
}

impl Addressing {
    pub fn new(domains: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut domains: Vec<String> =
            domains.into_iter().map(|domain| domain.as_ref().to_ascii_lowercase()).collect();
        // Sort the longest first. Otherwise, with the domains `example.com` and `s3.example.com`,
        // the host `s3.example.com` would name a bucket `s3`.
        domains.sort_by_key(|domain| std::cmp::Reverse(domain.len()));
        Self { domains }
    }

    /// Returns the bucket on a virtual-hosted-style listener: the part before one of the domains,
    /// or else the whole host.
    pub(super) fn bucket_of<'h>(&self, host: &'h Host) -> &'h str {
        let under = |domain: &String| host.0.strip_suffix(domain.as_str())?.strip_suffix('.');
        self.domains.iter().find_map(under).unwrap_or(&host.0)
    }

    pub(super) fn resolve<'h>(
        &self,
        host: &'h Host,
    ) -> Result<(AddressStyle, Option<&'h str>), S3Error> {
        if self.domains.contains(&host.0) {
            return Ok((AddressStyle::Path, None));
        }
        let bucket = self
            .domains
            .iter()
            .find_map(|domain| host.0.strip_suffix(domain.as_str())?.strip_suffix('.'));
        match bucket {
            Some(bucket) => Ok((AddressStyle::VirtualHost, Some(bucket))),
            None => Ok((AddressStyle::Path, None)),
        }
    }

    /// Returns whether a request is virtual-hosted-style: its host names a bucket, so the whole
    /// path is a key.
    pub fn host_names_bucket(&self, uri: &Uri, headers: &HeaderMap) -> bool {
        let Ok(host) = host(uri, headers) else { return false };
        matches!(self.resolve(&host), Ok((AddressStyle::VirtualHost, _)))
    }

    /// Rejects a host that looks virtual-hosted-style but whose domain is not configured.
    ///
    /// Call this for requests that would create, change or delete the bucket in the path. With an
    /// unknown domain, the request is treated as path-style, so `PUT
    /// http://photos.s3.example.com/cat.jpg` would create a bucket `cat.jpg`.
    pub(super) fn refuse_unconfigured(&self, host: &Host) -> Result<(), S3Error> {
        match bucket_before_s3(&host.0).filter(|_| !self.domains.contains(&host.0)) {
            None => Ok(()),
            Some((bucket, domain)) => Err(unknown_domain(bucket, domain)),
        }
    }

    /// Returns the bucket name that a host appears to contain (the label before a domain such as
    /// `s3.example.com`), and the error to send if that bucket exists. Returns `None` for
    /// configured domains.
    pub fn bucket_before_s3_domain(&self, host: &str) -> Option<(BucketName, S3Error)> {
        let Host(host) = parse_host(host).ok().filter(|host| !self.domains.contains(&host.0))?;
        let (label, domain) = bucket_before_s3(&host)?;
        Some((BucketName::parse(label).ok()?, unknown_domain(label, domain)))
    }

    /// Returns the first label of a host whose domain is not configured, and the error to send if
    /// that label names a bucket.
    ///
    /// The caller checks whether the bucket exists, because `photos.minio.example.com` may also be
    /// an endpoint. Returns `None` for hosts that never contain a bucket: configured domains, IP
    /// addresses, and Kubernetes services.
    pub fn bucket_before_unknown_domain(&self, host: &str) -> Option<(BucketName, S3Error)> {
        let Host(host) = parse_host(host).ok().filter(|host| !self.domains.contains(&host.0))?;
        let (label, domain) = host
            .split_once('.')
            .filter(|(_, domain)| domain.split('.').all(|label| label != "svc"))?;
        let bucket = BucketName::parse(label).ok().filter(|_| host.parse::<IpAddr>().is_err())?;
        Some((bucket, unknown_domain(label, domain)))
    }
}

fn unknown_domain(bucket: &str, domain: &str) -> S3Error {
    S3Error::invalid_request(format!(
        "The host names the bucket {bucket}, but this server does not know the domain {domain}. \
         Add the domain to gateway.domains, or the whole host if it does not contain a bucket."
    ))
}

/// Splits a host name at the label `s3`, which follows the bucket name in S3's endpoints.
///
/// Returns `None` for hosts such as `store.s3.svc.cluster.local`: there, `s3` is a Kubernetes
/// namespace, and `store` is a server.
fn bucket_before_s3(host: &str) -> Option<(&str, &str)> {
    let splits = host.match_indices('.').map(|(at, _)| (&host[..at], &host[at + 1..]));
    splits.into_iter().find(|(_, domain)| {
        let mut labels = domain.split('.');
        let is_s3 = labels.next().is_some_and(|label| label == "s3" || label.starts_with("s3-"));
        is_s3 && labels.next().is_some_and(|label| label != "svc")
    })
}

/// A lowercase host name or IP address, without the port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Host(String);

/// Returns the host of a request. An absolute-form request target must match the `Host` header, so
/// that a proxy and this server cannot disagree about the host.
pub(super) fn host(uri: &Uri, headers: &HeaderMap) -> Result<Host, S3Error> {
    let mut values = headers.get_all(header::HOST).iter();
    let from_header = match (values.next(), values.next()) {
        (Some(value), None) => Some(value.to_str().map_err(|_| invalid_host())?),
        (None, _) => None,
        (Some(_), Some(_)) => return Err(invalid_host()),
    };
    let from_target = uri.authority().map(|authority| authority.as_str());
    match (from_header, from_target) {
        (Some(header), Some(target)) if !header.eq_ignore_ascii_case(target) => Err(invalid_host()),
        (Some(text), _) | (None, Some(text)) => parse_host(text),
        (None, None) => Err(S3Error::invalid_request("The request has no Host header.")),
    }
}

fn invalid_host() -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, "The Host header is not valid.")
}

fn parse_host(text: &str) -> Result<Host, S3Error> {
    let (name, port) = match text.strip_prefix('[') {
        // The colons inside an IPv6 address are not port separators.
        Some(rest) => {
            let (address, after) = rest.split_once(']').ok_or_else(invalid_host)?;
            let well_formed = !address.is_empty()
                && address
                    .bytes()
                    .all(|b| b.is_ascii_hexdigit() || matches!(b, b':' | b'.' | b'%'));
            if !well_formed {
                return Err(invalid_host());
            }
            match after {
                "" => (address, None),
                _ => (address, Some(after.strip_prefix(':').ok_or_else(invalid_host)?)),
            }
        }
        None => match text.split_once(':') {
            Some((name, port)) => (name, Some(port)),
            None => (text, None),
        },
    };
    let port_is_good = port.is_none_or(|port| {
        port.is_empty() || (port.len() <= 5 && port.bytes().all(|b| b.is_ascii_digit()))
    });
    // Underscores are not valid in host names, but container networks use them.
    let name_is_good = text.starts_with('[')
        || (!name.is_empty()
            && name.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'_')));
    if port_is_good && name_is_good {
        Ok(Host(name.trim_end_matches('.').to_ascii_lowercase()))
    } else {
        Err(invalid_host())
    }
}
