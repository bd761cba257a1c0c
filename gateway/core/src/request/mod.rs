//! The head of a request: method, target and headers.
//!
//! Only this module splits the raw target and the `Host` header into bucket, key and query, so
//! authorization and storage use the same [`ObjectKey`]. A bucket is looked up in the volume of the
//! client that signed the request, unless the request names another volume ([`RequestHead::home`]).
//! A key is never treated as a path: dots, slashes and backslashes are ordinary characters.

mod address;
pub(crate) mod presigned;
mod query;

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, Method, Uri, header};
use types::{BucketAddress, BucketName, BucketPath, InvalidName, ObjectKey, VersionId, VolumeName};

pub use address::{AddressStyle, Addressing};
pub use query::Query;

use crate::encoding::{from_latin1, percent_decode, percent_decode_borrowed};
use crate::error::{S3Error, S3ErrorCode};

/// S3 Control's path prefix and account ID header.
const CONTROL: &str = "/v20180820/";
const ACCOUNT_HEADER: &str = "x-amz-account-id";

/// Headers that the website listener interprets.
const WEBSITE_HEADERS: &[&str] = &[
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "range",
    "referer",
    "user-agent",
];

/// A request's target resource and query parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestTarget {
    /// The bucket as written in the request.
    pub bucket: Option<BucketAddress>,
    pub key: Option<ObjectKey>,
    pub query: Query,
    pub style: AddressStyle,
    /// For a request to S3 Control, the path after its version prefix.
    pub control: Option<String>,
    /// The path as sent, which the signature covers.
    raw_path: String,
    raw_query: String,
}

impl RequestTarget {
    /// `host_bucket` is the bucket in the `Host` header. If there is one, the whole path is the
    /// key.
    pub fn parse(
        raw_path: &str,
        raw_query: &str,
        style: AddressStyle,
        host_bucket: Option<&str>,
    ) -> Result<Self, S3Error> {
        let path =
            raw_path.strip_prefix('/').ok_or_else(|| S3Error::new(S3ErrorCode::InvalidURI))?;
        let (bucket, raw_key) = match host_bucket {
            Some(bucket) => (Some(bucket_name(bucket)?.into()), path),
            None if path.is_empty() => (None, ""),
            None => {
                let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
                (Some(bucket_address(&percent_decode_borrowed(bucket)?)?), key)
            }
        };
        let key = match raw_key {
            "" => None,
            raw => Some(object_key(&percent_decode_borrowed(raw)?)?),
        };
        Ok(Self {
            bucket,
            key,
            query: Query::parse(raw_query)?,
            style,
            control: None,
            raw_path: raw_path.to_owned(),
            raw_query: raw_query.to_owned(),
        })
    }

    pub fn raw_path(&self) -> &str {
        &self.raw_path
    }

    /// Returns the query as sent.
    pub fn raw_query(&self) -> &str {
        &self.raw_query
    }
}

/// Method, target and headers of a request, without its body.
#[derive(Debug, Clone)]
pub struct RequestHead {
    pub method: Method,
    pub target: RequestTarget,
    pub headers: HeaderMap,
    /// Default volume for unqualified bucket names. After authentication, it is set to the signer's
    /// volume. `None` means `s3v`, the volume used by anonymous clients and by accounts without
    /// their own volume.
    pub home: Option<VolumeName>,
}

impl RequestHead {
    pub fn parse(
        method: Method,
        uri: &Uri,
        headers: HeaderMap,
        addressing: &Addressing,
    ) -> Result<Self, S3Error> {
        let host = address::host(uri, &headers)?;
        if let Some(control) = control(uri, &headers) {
            let mut head = Self::without_address(method, uri, headers)?;
            head.target.bucket = tagged_bucket(&control)?;
            head.target.control = Some(control);
            return Ok(head);
        }
        let (style, bucket) = addressing.resolve(&host)?;
        let has_key = uri
            .path()
            .trim_start_matches('/')
            .split_once('/')
            .is_some_and(|(_, key)| !key.is_empty());
        if style == AddressStyle::Path && !has_key && matches!(method, Method::PUT | Method::DELETE)
        {
            addressing.refuse_unconfigured(&host)?;
        }
        let target = RequestTarget::parse(uri.path(), uri.query().unwrap_or(""), style, bucket)?;
        let mut headers = headers;
        hide_keys(&mut headers);
        Ok(Self { method, target, headers, home: None })
    }

    /// Parses the head of a request to the website listener. The host is the bucket, and the whole
    /// path is the key. The query is ignored. Keeps only the headers that affect a read, and those
    /// that policies check.
    pub fn of_website(
        method: Method,
        uri: &Uri,
        headers: &HeaderMap,
        domains: &Addressing,
    ) -> Result<Self, S3Error> {
        let host = address::host(uri, headers)?;
        let bucket = domains.bucket_of(&host);
        let target = RequestTarget::parse(uri.path(), "", AddressStyle::VirtualHost, Some(bucket))
            .map_err(|error| {
                // Report an invalid bucket name as a missing bucket.
                let is_name = error.code() == S3ErrorCode::InvalidBucketName;
                if is_name {
                    S3Error::new(S3ErrorCode::NoSuchBucket).field("BucketName", bucket)
                } else {
                    error
                }
            })?;
        let is_kept = |name: &HeaderName| WEBSITE_HEADERS.contains(&name.as_str());
        let headers = headers
            .iter()
            .filter(|(name, _)| is_kept(name))
            .map(|(name, value)| (name.clone(), value.clone()));
        Ok(Self { method, target, headers: headers.collect(), home: None })
    }

    /// Parses the head of a request that is signed like an S3 request but has no bucket in its
    /// path, such as an IAM request.
    pub fn without_address(method: Method, uri: &Uri, headers: HeaderMap) -> Result<Self, S3Error> {
        address::host(uri, &headers)?;
        let raw_query = uri.query().unwrap_or("").to_owned();
        let (query, raw_path) = (Query::parse(&raw_query)?, uri.path().to_owned());
        let target = RequestTarget {
            bucket: None,
            key: None,
            query,
            style: AddressStyle::Path,
            control: None,
            raw_path,
            raw_query,
        };
        Ok(Self { method, target, headers, home: None })
    }

    /// Returns the bucket. Dispatch guarantees that there is one.
    pub fn bucket(&self) -> Result<BucketPath, S3Error> {
        self.bucket_path().ok_or_else(|| S3ErrorCode::InvalidBucketName.into())
    }

    /// Returns the bucket, or `None` if the request does not name one.
    pub fn bucket_path(&self) -> Option<BucketPath> {
        self.target.bucket.as_ref().map(|bucket| bucket.within(self.home()))
    }

    /// Returns the default volume for unqualified bucket names.
    pub fn home(&self) -> &VolumeName {
        self.home.as_ref().unwrap_or(VolumeName::s3v_ref())
    }

    /// Returns the key. Dispatch guarantees that there is one.
    pub fn key(&self) -> Result<ObjectKey, S3Error> {
        self.target.key.clone().ok_or_else(|| S3ErrorCode::InvalidURI.into())
    }

    /// Returns the `versionId` parameter, treating an empty value as absent.
    pub fn version(&self) -> Result<Option<VersionId>, S3Error> {
        match self.query().get("versionId") {
            None | Some("") => Ok(None),
            Some(text) => VersionId::parse(text)
                .map(Some)
                .ok_or_else(|| crate::copy_source::invalid_version(text)),
        }
    }

    pub fn query(&self) -> &Query {
        &self.target.query
    }

    /// Returns the value of a header. It is an error if the header is repeated.
    pub fn header(&self, name: &str) -> Result<Option<Cow<'_, str>>, S3Error> {
        single_header(&self.headers, name)
    }

    pub fn has_header(&self, name: &str) -> bool {
        find_name(&self.headers, name).is_some()
    }

    /// Returns the `Content-Length`. Hyper has already checked that it matches the framing of the
    /// body.
    pub fn content_length(&self) -> Result<Option<u64>, S3Error> {
        match self.header(header::CONTENT_LENGTH.as_str())? {
            None => Ok(None),
            Some(text) if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) => {
                match text.parse() {
                    Ok(length) => Ok(Some(length)),
                    Err(_) => Err(S3ErrorCode::EntityTooLarge.into()),
                }
            }
            Some(text) => Err(S3Error::invalid_argument(
                "Content-Length is not a number",
                "Content-Length",
                text,
            )),
        }
    }
}

/// Returns the path of a request to S3 Control, the API for account settings, or `None` for a
/// request to S3. Only S3 Control requests have both the path prefix and the account header, so a
/// bucket named `v20180820` remains accessible. The host of an S3 Control request contains the
/// account ID instead of a bucket.
fn control(uri: &Uri, headers: &HeaderMap) -> Option<String> {
    let path = uri.path().strip_prefix(CONTROL)?;
    headers.contains_key(ACCOUNT_HEADER).then(|| path.to_owned())
}

/// Returns the bucket in an S3 Control path of the form `tags/ARN`, or `None` for other paths.
fn tagged_bucket(control: &str) -> Result<Option<BucketAddress>, S3Error> {
    let Some(arn) = control.strip_prefix("tags/") else { return Ok(None) };
    let arn = percent_decode(arn)?;
    arn.strip_prefix("arn:aws:s3:::")
        .filter(|name| !name.contains('/'))
        .map(bucket_address)
        .transpose()
}

/// Finds a header by linear search. An operation looks up dozens of absent headers, and a request
/// has only a few, so this is cheaper than validating and hashing each name.
fn find_name<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h HeaderName> {
    headers.keys().find(|sent| {
        let sent = sent.as_str();
        sent.len() == name.len() && sent.eq_ignore_ascii_case(name)
    })
}

/// Returns the value of a list-valued header, which may span several header lines.
pub fn list_header<'h>(headers: &'h HeaderMap, name: &str) -> Option<Cow<'h, str>> {
    let name = find_name(headers, name)?;
    let mut values = headers.get_all(name).iter().map(|value| from_latin1(value.as_bytes()));
    let first = values.next()?;
    Some(values.fold(first, |joined, value| Cow::Owned(format!("{joined},{value}"))))
}

/// Returns the value of a header. It is an error if the header is repeated.
pub fn single_header<'h>(
    headers: &'h HeaderMap,
    name: &str,
) -> Result<Option<Cow<'h, str>>, S3Error> {
    let Some(found) = find_name(headers, name) else { return Ok(None) };
    let mut values = headers.get_all(found).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(S3Error::invalid_request(format!("The header {name} must not be repeated.")));
    }
    Ok(Some(from_latin1(value.as_bytes())))
}

/// Marks customer-provided encryption keys as sensitive to keep them out of debug output.
fn hide_keys(headers: &mut HeaderMap) {
    const KEYS: [&str; 2] = [
        "x-amz-server-side-encryption-customer-key",
        "x-amz-copy-source-server-side-encryption-customer-key",
    ];
    for name in KEYS {
        if find_name(headers, name).is_some()
            && let header::Entry::Occupied(mut values) = headers.entry(name)
        {
            values.iter_mut().for_each(|value| value.set_sensitive(true));
        }
    }
}

pub fn bucket_name(text: &str) -> Result<BucketName, S3Error> {
    BucketName::parse(text)
        .map_err(|_| S3Error::new(S3ErrorCode::InvalidBucketName).field("BucketName", text))
}

/// Parses a bucket name, optionally qualified with a volume.
pub fn bucket_address(text: &str) -> Result<BucketAddress, S3Error> {
    BucketAddress::parse(text)
        .map_err(|_| S3Error::new(S3ErrorCode::InvalidBucketName).field("BucketName", text))
}

pub fn object_key(text: &str) -> Result<ObjectKey, S3Error> {
    ObjectKey::parse(text).map_err(|why| match why {
        InvalidName::Length if text.len() > ObjectKey::MAX_BYTES => {
            S3Error::new(S3ErrorCode::KeyTooLongError)
                .field("Size", text.len().to_string())
                .field("MaxSizeAllowed", ObjectKey::MAX_BYTES.to_string())
        }
        InvalidName::Length | InvalidName::Form | InvalidName::Reserved => {
            S3ErrorCode::InvalidURI.into()
        }
    })
}

#[cfg(test)]
mod tests;
