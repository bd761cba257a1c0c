//! AWS Signature Version 2: an HMAC-SHA1 over a string that covers only part of the request
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/RESTAuthentication.html>).
//!
//! Version 2 is accepted by default in presigned URLs and forms, because boto3 and aws-cli generate
//! them that way. Accepting it in the `Authorization` header must be enabled in the configuration.
//!
//! Version 2 uses the secret itself as the signing key, and the secret never leaves the OM. This
//! module therefore returns all strings that a legitimate client may have signed, and the OM checks
//! whether the signature matches one of them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use types::{Millis, Timestamp};

use super::parse::{anonymous_payload, header_time};
use super::{MAX_SKEW_MS, PayloadMode, hide_secrets};
use crate::dates::format_iso8601;
use crate::dispatch::SUB_RESOURCES;
use crate::encoding::{base64_decode, from_latin1, percent_decode};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::{AddressStyle, RequestHead};

/// Parameters that carry the signature and are not signed themselves.
const PARAMETERS: [&str; 3] = ["AWSAccessKeyId", "Expires", "Signature"];

/// Parameters that are signed in addition to sub-resources. Trioxide does not use all of them, but
/// clients sign them.
const ALSO_SIGNED: &[&str] = &[
    "defaultObjectAcl",
    "partNumber",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "select-type",
    "storageClass",
    "versionId",
];
/// The only entry in [`SUB_RESOURCES`] that clients do not sign.
const UNSIGNED: &str = "list-type";

/// A Version 2 signature and its credentials, not yet verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedV2 {
    pub access_key: String,
    /// `None` if the signature is malformed, which verification reports as a mismatch.
    pub signature: Option<SignatureV2>,
    pub source: SourceV2,
    pub payload: PayloadMode,
    pub session_token: Option<String>,
}

/// Signature source (header or query string) and its timestamp. `text` is the timestamp as the
/// client sent it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceV2 {
    Header {
        at: Timestamp,
        text: String,
    },
    /// A presigned URL that is valid until `expires_at`.
    Query {
        expires_at: Timestamp,
        text: String,
    },
}

/// A signature. It is hidden in debug output, because the signature of a presigned URL grants
/// access.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SignatureV2([u8; 20]);

impl SignatureV2 {
    pub fn parse(text: &str) -> Option<Self> {
        <[u8; 20]>::try_from(base64_decode(text.trim())?).ok().map(Self)
    }

    /// Returns the bytes of the signature, which the OM verifies.
    pub fn as_bytes(&self) -> &[u8; 20] {
        &self.0
    }
}

impl std::fmt::Debug for SignatureV2 {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SignatureV2(…)")
    }
}

/// Parses `Authorization: AWS key:signature`.
pub(super) fn parse_header(head: &RequestHead, components: &str) -> Result<SignedV2, S3Error> {
    // Split from the right: the access key may contain colons, but the signature cannot.
    let (access_key, signature) =
        components.trim().rsplit_once(':').filter(|(key, _)| !key.is_empty()).ok_or_else(|| {
            let why = "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature";
            S3Error::invalid_argument(why, "Authorization", components)
        })?;
    let (at, text) = header_time(head)?;
    let text = text.trim().to_owned();
    Ok(SignedV2 {
        access_key: access_key.to_owned(),
        signature: SignatureV2::parse(signature),
        source: SourceV2::Header { at, text },
        payload: anonymous_payload(head)?,
        session_token: session_token(head)?,
    })
}

/// Returns whether the query contains a parameter unique to Version 2 presigned URLs.
pub(crate) fn is_presigned(head: &RequestHead) -> bool {
    ["AWSAccessKeyId", "Signature"].iter().any(|name| head.query().has(name))
}

/// Parses `?AWSAccessKeyId=…&Expires=…&Signature=…`.
pub(super) fn parse_query(head: &RequestHead) -> Result<SignedV2, S3Error> {
    let [access_key, expires, signature] = PARAMETERS.map(|name| one_parameter(head, name));
    let (access_key, expires, signature) = (access_key?, expires?, signature?);
    let expires_at =
        expires.parse::<u64>().ok().and_then(|seconds| seconds.checked_mul(1000)).map(Timestamp);
    let expires_at =
        expires_at.filter(|_| expires.bytes().all(|b| b.is_ascii_digit())).ok_or_else(|| {
            denied(format!("Invalid date (should be seconds since epoch): {expires}"))
        })?;
    Ok(SignedV2 {
        access_key: access_key.to_owned(),
        signature: SignatureV2::parse(signature),
        source: SourceV2::Query { expires_at, text: expires.to_owned() },
        payload: anonymous_payload(head)?,
        session_token: session_token(head)?,
    })
}

/// Returns the value of a parameter. Rejects repeated parameters, because a proxy in front of the
/// gateway could read a different value.
fn one_parameter<'h>(head: &'h RequestHead, name: &str) -> Result<&'h str, S3Error> {
    let mut found = head.query().pairs().iter().filter(|(n, _)| n == name);
    match (found.next(), found.next()) {
        (Some((_, value)), None) => Ok(value),
        _ => {
            let why = "Query-string authentication requires the Signature, Expires and \
                AWSAccessKeyId parameters, once each";
            Err(denied(why.to_owned()))
        }
    }
}

fn session_token(head: &RequestHead) -> Result<Option<String>, S3Error> {
    const NAME: &str = "x-amz-security-token";
    let in_query = head
        .query()
        .pairs()
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(NAME))
        .map(|(_, value)| value.clone());
    Ok(head.header(NAME)?.map(Cow::into_owned).or(in_query))
}

fn denied(why: String) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, why)
}

impl SignedV2 {
    /// Validates the request time. This does not require the secret key.
    pub fn check(&self, now: Timestamp) -> Result<(), S3Error> {
        match &self.source {
            SourceV2::Header { at, text } => {
                let skew = Millis(MAX_SKEW_MS);
                if now > *at + skew || *at > now + skew {
                    return Err(S3Error::new(S3ErrorCode::RequestTimeTooSkewed)
                        .field("RequestTime", text.as_str())
                        .field("ServerTime", format_iso8601(now))
                        .field("MaxAllowedSkewMilliseconds", MAX_SKEW_MS.to_string()));
                }
            }
            SourceV2::Query { expires_at, .. } => {
                if now > *expires_at {
                    return Err(denied("Request has expired".to_owned())
                        .field("Expires", format_iso8601(*expires_at))
                        .field("ServerTime", format_iso8601(now)));
                }
            }
        }
        Ok(())
    }

    /// Returns all strings that a legitimate client may have signed for this request, the usual one
    /// first. They all describe this request, so a signature for another request is never accepted.
    pub fn strings_to_sign(&self, head: &RequestHead) -> Result<Vec<Vec<u8>>, S3Error> {
        let ascii = head.headers.values().all(|value| value.as_bytes().is_ascii());
        let texts: &[HeaderText] =
            if ascii { &[HeaderText::Raw] } else { &[HeaderText::Raw, HeaderText::Latin1] };
        let mut all: Vec<Vec<u8>> = Vec::with_capacity(1);
        for resource in resources(head)? {
            for text in texts {
                let candidate = self.string_to_sign(head, *text, &resource)?;
                if !all.contains(&candidate) {
                    all.push(candidate);
                }
            }
        }
        Ok(all)
    }

    fn string_to_sign(
        &self,
        head: &RequestHead,
        text: HeaderText,
        resource: &str,
    ) -> Result<Vec<u8>, S3Error> {
        let mut out = Vec::with_capacity(256);
        let mut line = |bytes: &[u8]| {
            out.extend_from_slice(bytes);
            out.push(b'\n');
        };
        line(head.method.as_str().as_bytes());
        line(&self.standard_value(head, "content-md5", text)?);
        line(&self.standard_value(head, "content-type", text)?);
        line(match &self.source {
            // Leave this line empty: the date is in `x-amz-date`, which is added below.
            SourceV2::Header { .. } if head.has_header("x-amz-date") => b"",
            SourceV2::Header { text, .. } | SourceV2::Query { text, .. } => text.as_bytes(),
        });
        for (name, value) in amz_values(head, text)? {
            line(&[name.as_bytes(), b":", &value].concat());
        }
        out.extend_from_slice(resource.as_bytes());
        Ok(out)
    }

    /// Returns the value of a header. For a presigned URL, it may be in the query.
    fn standard_value(
        &self,
        head: &RequestHead,
        name: &str,
        text: HeaderText,
    ) -> Result<Vec<u8>, S3Error> {
        match (head.header(name)?, &self.source) {
            (Some(_), _) => Ok(header_bytes(head, name, text)),
            (None, SourceV2::Query { .. }) => {
                Ok(head.header_in_query(name).unwrap_or_default().trim().as_bytes().to_vec())
            }
            (None, SourceV2::Header { .. }) => Ok(Vec::new()),
        }
    }

    /// Returns the error for a signature mismatch. It contains the string that the server would
    /// have signed, so that client developers can find the difference.
    pub fn mismatch(&self, head: &RequestHead) -> S3Error {
        let text = self
            .strings_to_sign(head)
            .ok()
            .and_then(|texts| texts.into_iter().next())
            .unwrap_or_default();
        S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
            .field("AWSAccessKeyId", self.access_key.as_str())
            .field(
                "StringToSign",
                String::from_utf8_lossy(&text)
                    .lines()
                    .map(hide_secrets)
                    .collect::<Vec<_>>()
                    .join("\n"),
            )
    }
}

/// How to treat non-ASCII bytes in headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HeaderText {
    Raw,
    /// Converted from Latin-1 to UTF-8. Some clients handle header values as Unicode strings and
    /// sign this form.
    Latin1,
}

/// Returns all values of a header, trimmed and joined with commas.
fn header_bytes(head: &RequestHead, name: &str, text: HeaderText) -> Vec<u8> {
    let values = head.headers.get_all(name).iter().map(|value| match text {
        HeaderText::Raw => Cow::Borrowed(value.as_bytes().trim_ascii()),
        HeaderText::Latin1 => Cow::Owned(from_latin1(value.as_bytes()).trim().as_bytes().to_vec()),
    });
    values.collect::<Vec<_>>().join(&b","[..])
}

/// Returns the `x-amz-…` values from the headers and the query string, sorted by name. Values in
/// the query become headers once the signature has been verified.
fn amz_values(head: &RequestHead, text: HeaderText) -> Result<BTreeMap<String, Vec<u8>>, S3Error> {
    const PREFIX: &str = "x-amz-";
    let mut values = BTreeMap::new();
    for (name, value) in head.query().pairs() {
        let lower = name.to_ascii_lowercase();
        if lower.starts_with(PREFIX)
            && values.insert(lower, value.trim().as_bytes().to_vec()).is_some()
        {
            return Err(S3Error::invalid_argument(
                "A query parameter must not be repeated",
                "ResourceType",
                name,
            ));
        }
    }
    for name in
        head.headers.keys().map(|name| name.as_str()).filter(|name| name.starts_with(PREFIX))
    {
        values.insert(name.to_owned(), header_bytes(head, name, text));
    }
    Ok(values)
}

/// Returns the candidates for the canonicalized resource in the string to sign. Each consists of
/// the bucket, the path and the signed query parameters.
fn resources(head: &RequestHead) -> Result<Vec<String>, S3Error> {
    let raw_path = head.target.raw_path();
    let paths = match (head.target.style, &head.target.bucket) {
        (AddressStyle::VirtualHost, Some(bucket)) => vec![format!("/{bucket}{raw_path}")],
        // If there is no key, botocore signs a slash after the bucket but does not send it.
        (AddressStyle::Path, Some(_)) if head.target.key.is_none() && !raw_path.ends_with('/') => {
            vec![raw_path.to_owned(), format!("{raw_path}/")]
        }
        (AddressStyle::Path | AddressStyle::VirtualHost, _) => vec![raw_path.to_owned()],
    };
    // Compare decoded names, as dispatch does. Otherwise, a parameter in another encoding could
    // select an operation without being signed.
    let mut signed = Vec::new();
    for pair in head.target.raw_query().split('&') {
        let (name, value) =
            pair.split_once('=').map_or((pair, None), |(name, value)| (name, Some(value)));
        let name = percent_decode(name)?;
        if is_signed(&name) {
            let decoded = value.map(percent_decode).transpose()?;
            signed.push((name, value, decoded));
        }
    }
    signed.sort_by(|(one, ..), (other, ..)| one.cmp(other));
    let raw = || signed.iter().map(|(name, value, _)| (name.as_str(), *value));
    let decoded = || signed.iter().map(|(name, _, value)| (name.as_str(), value.as_deref()));
    // By S3's rules, `?uploads=` is signed without the equals sign, because the value is empty.
    // botocore signs it exactly as sent.
    let has_value =
        |(name, value): (_, Option<_>)| (name, value.filter(|value: &&str| !value.is_empty()));
    let queries = [
        query_text(decoded().map(has_value)),
        query_text(raw().map(has_value)),
        query_text(decoded()),
        query_text(raw()),
    ];
    Ok(paths
        .iter()
        .flat_map(|path| queries.iter().map(move |query| format!("{path}{query}")))
        .collect())
}

fn is_signed(name: &str) -> bool {
    (SUB_RESOURCES.contains(&name) && name != UNSIGNED) || ALSO_SIGNED.contains(&name)
}

fn query_text<'q>(pairs: impl Iterator<Item = (&'q str, Option<&'q str>)>) -> String {
    let mut out = String::new();
    for (name, value) in pairs {
        out.push(if out.is_empty() { '?' } else { '&' });
        out.push_str(name);
        if let Some(value) = value {
            out.push('=');
            out.push_str(value);
        }
    }
    out
}

#[cfg(test)]
mod tests;
