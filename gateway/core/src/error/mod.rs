//! Error responses.
//!
//! Messages are for the client that sent the request. They contain no internal details (paths,
//! peers, inner errors), no secrets and no signatures. Every error has a non-empty message, because
//! some clients crash without one.

mod code;

use std::borrow::Cow;
use std::fmt;

use http::{HeaderName, HeaderValue, StatusCode};

pub use code::S3ErrorCode;

use crate::xml::XmlOut;

/// Identifies the request in the body of an error response. `request_id` equals the
/// `x-amz-request-id` header.
#[derive(Debug, Clone, Copy)]
pub struct ErrorContext<'a> {
    pub resource: &'a str,
    pub request_id: &'a str,
    pub host_id: &'a str,
}

/// Maximum length of a field, in bytes. The longest field is the canonical request in a signature
/// error. The gateway keeps recent signature errors in memory, and real canonical requests are only
/// a few KiB long.
const MAX_FIELD: usize = 16 << 10;

/// Maximum length of a string echoed in the response, in bytes after XML escaping.
const MAX_SHOWN: usize = 8 << 10;

/// An error response to an S3 request.
#[derive(Clone, PartialEq, Eq)]
pub struct S3Error {
    code: S3ErrorCode,
    message: Cow<'static, str>,
    // Boxed to keep `Result`s small: most errors have only a code.
    more: Option<Box<More>>,
}

#[derive(Clone, Default, PartialEq, Eq)]
struct More {
    fields: Vec<(&'static str, String)>,
    headers: Vec<(HeaderName, HeaderValue)>,
}

impl S3Error {
    pub fn new(code: S3ErrorCode) -> Self {
        Self { code, message: Cow::Borrowed(code.default_message()), more: None }
    }

    pub fn with_message(code: S3ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code, message: message.into(), more: None }
    }

    /// Adds an element to the XML body. Text longer than [`MAX_FIELD`] is truncated.
    #[must_use]
    pub fn field(mut self, name: &'static str, value: impl Into<String>) -> Self {
        let mut value = value.into();
        if value.len() > MAX_FIELD {
            value.truncate(value.floor_char_boundary(MAX_FIELD));
            value.shrink_to_fit();
        }
        self.more.get_or_insert_default().fields.push((name, value));
        self
    }

    /// Adds a header to the response.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.more.get_or_insert_default().headers.push((name, value));
        self
    }

    pub fn code(&self) -> S3ErrorCode {
        self.code
    }

    pub fn status(&self) -> StatusCode {
        self.code.status()
    }

    pub fn message(&self) -> &str {
        &self.message
    }

    pub fn fields(&self) -> &[(&'static str, String)] {
        self.more.as_deref().map_or(&[], |more| &more.fields)
    }

    pub fn headers(&self) -> &[(HeaderName, HeaderValue)] {
        self.more.as_deref().map_or(&[], |more| &more.headers)
    }

    /// Returns the XML body. The caller must omit it from 304 responses and from responses to HEAD
    /// requests. Long strings are truncated, because the body stays in memory until the client has
    /// received it.
    ///
    /// ```
    /// use gateway_core::error::{ErrorContext, S3Error, S3ErrorCode};
    ///
    /// let error = S3Error::new(S3ErrorCode::NoSuchBucket).field("BucketName", "photos");
    /// let xml = error.to_xml(ErrorContext { resource: "/photos", request_id: "1", host_id: "a" });
    /// assert!(xml.contains("<Code>NoSuchBucket</Code>"));
    /// assert!(xml.contains("<BucketName>photos</BucketName>"));
    /// ```
    pub fn to_xml(&self, answering: ErrorContext<'_>) -> String {
        let mut out = XmlOut::document();
        out.element("Error", |error| {
            error.text("Code", self.code.as_str());
            error.text_within("Message", &self.message, MAX_SHOWN);
            for (name, value) in self.fields() {
                error.text_within(name, value, MAX_SHOWN);
            }
            error.text_within("Resource", answering.resource, MAX_SHOWN);
            error.text("RequestId", answering.request_id);
            error.text("HostId", answering.host_id);
        });
        out.finish()
    }

    pub fn invalid_argument(
        message: impl Into<Cow<'static, str>>,
        name: impl Into<String>,
        value: impl Into<String>,
    ) -> Self {
        Self::with_message(S3ErrorCode::InvalidArgument, message)
            .field("ArgumentName", name)
            .field("ArgumentValue", value)
    }

    pub fn invalid_request(message: impl Into<Cow<'static, str>>) -> Self {
        Self::with_message(S3ErrorCode::InvalidRequest, message)
    }

    /// Returns the error for an S3 feature that Trioxide does not implement. The message names the
    /// feature so the client knows that it did not take effect.
    pub fn not_implemented(what: &str) -> Self {
        Self::with_message(S3ErrorCode::NotImplemented, format!("{what} is not implemented."))
    }
}

impl From<S3ErrorCode> for S3Error {
    fn from(code: S3ErrorCode) -> Self {
        Self::new(code)
    }
}

impl fmt::Display for S3Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code.as_str(), self.message)
    }
}

impl fmt::Debug for S3Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")?;
        self.fields().iter().try_for_each(|(name, value)| write!(f, ", {name}={value:?}"))
    }
}

impl std::error::Error for S3Error {}

#[cfg(test)]
mod tests {
    use super::*;

    const ANSWERING: ErrorContext<'_> =
        ErrorContext { resource: "/b/k", request_id: "R1", host_id: "H1" };

    #[test]
    fn every_code_has_a_message_and_an_error_status() {
        for code in S3ErrorCode::ALL {
            assert!(!code.default_message().is_empty(), "{code:?}");
            assert!(code.status().as_u16() >= 300, "{code:?}");
        }
    }

    #[test]
    fn long_fields_are_truncated() {
        let error = S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
            .field("CanonicalRequest", "é".repeat(100_000));
        assert!(
            error
                .fields()
                .iter()
                .all(|(_, value)| value.len() == MAX_FIELD && value.capacity() < 2 * MAX_FIELD)
        );
    }

    #[test]
    fn the_body_is_short_even_for_long_requests() {
        let long = "&".repeat(60_000);
        let error = S3Error::invalid_argument(long.clone(), "prefix", long.clone());
        let body = error.to_xml(ErrorContext { resource: &long, ..ANSWERING });
        assert!(
            body.len() < 4 * MAX_SHOWN && body.contains("&amp;</Resource><RequestId>R1<"),
            "{} bytes",
            body.len()
        );
    }

    #[test]
    fn the_body_contains_the_extra_fields_and_the_request_id() {
        let error = S3Error::new(S3ErrorCode::NoSuchBucket).field("BucketName", "a<b");
        assert_eq!(
            error.to_xml(ANSWERING),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>NoSuchBucket</Code>\
             <Message>The specified bucket does not exist</Message><BucketName>a&lt;b</BucketName>\
             <Resource>/b/k</Resource><RequestId>R1</RequestId><HostId>H1</HostId></Error>"
        );
    }
}
