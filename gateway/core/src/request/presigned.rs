//! Headers hoisted into the query string of a presigned URL.
//!
//! A URL cannot carry headers, so SDKs move them into the query string, where S3 also accepts them.
//! They are signed as query parameters.

use http::{HeaderName, HeaderValue};

use super::{RequestHead, hide_keys};
use crate::auth::UrlSignature;
use crate::error::S3Error;

/// Parameters of the signature itself. They are never copied to the headers.
const SIGNATURE_PARAMETERS: [&str; 8] = [
    "x-amz-algorithm",
    "x-amz-content-sha256",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-security-token",
    "x-amz-signature",
    "x-amz-signedheaders",
];

/// Standard (non-`x-amz-`) headers that S3 accepts as query parameters in a presigned URL.
const STANDARD_HEADERS: [&str; 13] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "range",
];

/// Returns whether a query parameter has the name of a header that S3 reads.
pub(crate) fn is_header_name(parameter: &str) -> bool {
    let is_amz = parameter.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"));
    is_amz || STANDARD_HEADERS.iter().any(|name| name.eq_ignore_ascii_case(parameter))
}

/// Returns whether a parameter contains a checksum of the body or declares one.
///
/// SDKs presign a URL before they know the body, so the URL contains the checksum of an empty body.
/// S3 therefore does not compare it with the actual body.
fn promises_checksum(lower: &str) -> bool {
    let describes_checksum =
        ["x-amz-checksum-algorithm", "x-amz-checksum-mode", "x-amz-checksum-type"];
    (lower.starts_with("x-amz-checksum-") && !describes_checksum.contains(&lower))
        || lower == "x-amz-sdk-checksum-algorithm"
}

/// Returns the header that a query parameter stands for, or `None` for an ordinary parameter.
fn header_of(parameter: &str, signature: Option<UrlSignature>) -> Option<String> {
    // In Version 2, this parameter is the expiry time of the URL.
    if signature == Some(UrlSignature::V2) && parameter == "Expires" {
        return None;
    }
    let lower = parameter.to_ascii_lowercase();
    let is_header = if lower.starts_with("x-amz-") {
        !SIGNATURE_PARAMETERS.contains(&lower.as_str()) && !promises_checksum(&lower)
    } else {
        signature.is_some() && STANDARD_HEADERS.contains(&lower.as_str())
    };
    is_header.then_some(lower)
}

impl RequestHead {
    /// Copies headers from the query to [`Self::headers`], where operations read them.
    ///
    /// Call this after verifying the signature, which covers the headers as they were sent. If the
    /// URL is not presigned, only parameters that begin with `x-amz-` are copied.
    pub fn apply_query_headers(&mut self) -> Result<(), S3Error> {
        let signature = UrlSignature::find(self);
        let mut adopted: Vec<(HeaderName, HeaderValue)> = Vec::new();
        for (parameter, value) in self.target.query.pairs() {
            let Some(name) = header_of(parameter, signature) else { continue };
            let invalid = || {
                S3Error::invalid_argument(
                    "The parameter is invalid as a header or conflicts with a header",
                    parameter.as_str(),
                    value.as_str(),
                )
            };
            let is_amz = name.starts_with("x-amz-");
            let name = HeaderName::try_from(name).map_err(|_| invalid())?;
            let value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
            let before = adopted.iter().find(|(known, _)| *known == name).map(|(_, value)| value);
            let sent = self.headers.get(&name).filter(|_| is_amz);
            if before.into_iter().chain(sent).any(|other| *other != value) {
                return Err(invalid());
            }
            adopted.push((name, value));
        }
        for (name, value) in adopted {
            // If the URL and the header have different values, use the signed one: the URL's in
            // Version 4, and the header's in Version 2.
            let keeps_sent =
                signature != Some(UrlSignature::V4) || name.as_str().starts_with("x-amz-");
            if !(keeps_sent && self.headers.contains_key(&name)) {
                self.headers.insert(name, value);
            }
        }
        hide_keys(&mut self.headers);
        Ok(())
    }

    /// Looks up a header in the query string by its case-insensitive name.
    pub(crate) fn header_in_query(&self, name: &str) -> Option<&str> {
        let found =
            self.query().pairs().iter().find(|(parameter, _)| parameter.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    /// Returns whether the URL contains a checksum of the body. This checksum is never verified.
    pub(crate) fn has_checksum_in_query(&self) -> bool {
        self.query()
            .pairs()
            .iter()
            .any(|(parameter, _)| promises_checksum(&parameter.to_ascii_lowercase()))
    }
}
