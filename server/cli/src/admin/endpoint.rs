//! The endpoint that `trioxide admin` connects to. If some other service answers there, the error
//! identifies it and suggests the right address.

use bytes::Bytes;
use http::{Response, StatusCode, Uri, header};
use web_client::{CertificateError, WebError};

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum EndpointError {
    #[error("invalid endpoint {0}: expected http://host:port or https://host:port")]
    Malformed(String),
    #[error("{endpoint} speaks TLS: use --endpoint https://{authority}")]
    Tls { endpoint: String, authority: String },
    #[error("{endpoint} does not speak TLS: use --endpoint http://{authority}")]
    NoTls { endpoint: String, authority: String },
    #[error(
        "{0} presented a certificate from an unknown authority: add the authority's certificate \
         with --ca-file FILE"
    )]
    UnknownAuthority(String),
    #[error(
        "{0} is an S3 endpoint, not an admin listener: the admin port is 19878 unless admin.addr \
         overrides it"
    )]
    S3(String),
    #[error(
        "{endpoint} is not an admin listener: its response ({status}) is not valid; the admin port \
         is 19878 unless admin.addr overrides it"
    )]
    Stranger { endpoint: String, status: u16 },
    #[error("cannot reach {endpoint}: {why}")]
    Unreached { endpoint: String, why: String },
}

pub(super) struct Endpoint<'a> {
    given: &'a str,
    pub(super) address: Uri,
}

impl<'a> Endpoint<'a> {
    pub(super) fn parse(given: &'a str) -> Result<Self, EndpointError> {
        web_client::check_address(given)
            .ok()
            .filter(|address| address.path_and_query().is_none_or(|path| path == "/"))
            .map(|address| Self { given, address })
            .ok_or_else(|| EndpointError::Malformed(given.to_owned()))
    }

    fn authority(&self) -> String {
        self.address.authority().map(ToString::to_string).unwrap_or_default()
    }

    pub(super) fn unreached(&self, error: WebError) -> EndpointError {
        let endpoint = self.given.to_owned();
        match error {
            WebError::NotTls => EndpointError::NoTls { endpoint, authority: self.authority() },
            WebError::Certificate(CertificateError::UnknownIssuer) => {
                EndpointError::UnknownAuthority(endpoint)
            }
            other => EndpointError::Unreached { endpoint, why: other.to_string() },
        }
    }

    /// Returns the error for a response that cannot have come from an admin listener.
    pub(super) fn strange(&self, answer: &Response<Bytes>) -> EndpointError {
        let endpoint = self.given.to_owned();
        if speaks_tls(answer) && self.address.scheme_str() == Some("http") {
            EndpointError::Tls { endpoint, authority: self.authority() }
        } else if speaks_s3(answer) {
            EndpointError::S3(endpoint)
        } else {
            EndpointError::Stranger { endpoint, status: answer.status().as_u16() }
        }
    }
}

/// Returns whether this response means that a plain HTTP request reached a TLS port. Trioxide,
/// nginx, Apache and Go respond with status 400 and mention HTTPS.
fn speaks_tls(answer: &Response<Bytes>) -> bool {
    let text = String::from_utf8_lossy(answer.body()).to_ascii_lowercase();
    answer.status() == StatusCode::BAD_REQUEST && !speaks_s3(answer) && text.contains("https")
}

/// Returns whether the response comes from an S3 endpoint. S3 endpoints and admin listeners both
/// send a request id header, but S3 endpoints never send JSON.
fn speaks_s3(answer: &Response<Bytes>) -> bool {
    let is_json = answer
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    answer.headers().contains_key("x-amz-request-id") && !is_json
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strange(given: &str, status: u16, headers: &[(&str, &str)], body: &'static str) -> String {
        let head =
            headers.iter().fold(Response::builder().status(status), |head, (name, value)| {
                head.header(*name, *value)
            });
        let answer = head.body(Bytes::from(body)).expect("an answer");
        Endpoint::parse(given).expect("an address").strange(&answer).to_string()
    }

    #[test]
    fn the_error_says_what_kind_of_server_answered() {
        let (xml, json) =
            (("content-type", "application/xml"), ("content-type", "application/json"));
        let id = ("x-amz-request-id", "7");
        let own = "This port requires TLS. Use an https:// URL.\n";
        let nginx = "<html><head><title>400 The plain HTTP request was sent to HTTPS port</title>\
            </head></html>";
        for (given, status, headers, body, beginning) in [
            (
                "http://h:1",
                400,
                [].as_slice(),
                own,
                "http://h:1 speaks TLS: use --endpoint https://h:1",
            ),
            ("http://h:1/", 400, &[], nginx, "http://h:1/ speaks TLS: use --endpoint https://h:1"),
            (
                "https://h:1",
                400,
                &[],
                nginx,
                "https://h:1 is not an admin listener: its response (400)",
            ),
            (
                "http://h:1",
                400,
                &[],
                "hello",
                "http://h:1 is not an admin listener: its response (400)",
            ),
            (
                "http://h:1",
                404,
                &[xml, id],
                "<Error/>",
                "http://h:1 is an S3 endpoint, not an admin listener: ",
            ),
            (
                "http://h:1",
                400,
                &[xml, id],
                "<Error><Message>https</Message></Error>",
                "http://h:1 is an S3 endpoint, not an admin listener: ",
            ),
            (
                "https://h:1",
                200,
                &[id],
                "",
                "https://h:1 is an S3 endpoint, not an admin listener: ",
            ),
            (
                "http://h:1",
                200,
                &[json, id],
                "{\"other\":1}",
                "http://h:1 is not an admin listener: its response (200)",
            ),
            (
                "http://h:1",
                200,
                &[xml],
                "<a/>",
                "http://h:1 is not an admin listener: its response (200)",
            ),
        ] {
            let text = strange(given, status, headers, body);
            assert!(text.starts_with(beginning) && !text.contains('\n'), "{text}");
        }
    }

    #[test]
    fn an_endpoint_has_no_path_or_query() {
        for given in ["http://h", "http://h:1/", "https://[::1]:1"] {
            assert!(Endpoint::parse(given).is_ok(), "{given}");
        }
        for given in ["", "h:1", "ftp://h", "http://h/path", "http://h?query"] {
            assert_eq!(
                Endpoint::parse(given).err(),
                Some(EndpointError::Malformed(given.to_owned()))
            );
        }
    }
}
