//! Object metadata as carried in HTTP headers.
//!
//! Header values are bytes. They are stored as text with one character per byte (Latin-1), so
//! clients get back exactly the bytes that they sent.

use http::{HeaderMap, HeaderName, HeaderValue, header};

use crate::encoding::to_latin1;
use crate::error::{S3Error, S3ErrorCode};
use crate::request::{RequestHead, list_header, single_header};

const USER_PREFIX: &str = "x-amz-meta-";
/// Maximum size of user metadata in bytes: names without their prefix plus values
/// (<https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html>).
const MAX_USER_METADATA: usize = 2048;
const MAX_REDIRECT: usize = 2048;
/// Content type of objects that were uploaded without one.
pub const DEFAULT_CONTENT_TYPE: &str = "binary/octet-stream";

/// User metadata, and the standard headers that S3 stores with an object.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Metadata {
    /// Name-value pairs, sorted by name. Names are lowercase and omit the `x-amz-meta-` prefix.
    pub user: Vec<(String, String)>,
    pub content_type: Option<String>,
    pub cache_control: Option<String>,
    pub content_disposition: Option<String>,
    pub content_encoding: Option<String>,
    pub content_language: Option<String>,
    pub expires: Option<String>,
    pub website_redirect: Option<String>,
}

impl Metadata {
    pub fn parse(head: &RequestHead) -> Result<Self, S3Error> {
        let text = |name: HeaderName| {
            Ok::<_, S3Error>(
                single_header(&head.headers, name.as_str())?.map(|value| value.into_owned()),
            )
        };
        let list = |name: HeaderName| {
            list_header(&head.headers, name.as_str()).map(|value| value.into_owned())
        };
        let website_redirect = text(HeaderName::from_static("x-amz-website-redirect-location"))?;
        if let Some(target) = website_redirect.as_deref() {
            let well_formed =
                ["/", "http://", "https://"].iter().any(|start| target.starts_with(start));
            if !well_formed || target.len() > MAX_REDIRECT {
                return Err(S3ErrorCode::InvalidRedirectLocation.into());
            }
        }
        Ok(Self {
            user: user_metadata(&head.headers)?,
            content_type: text(header::CONTENT_TYPE)?.filter(|value| !value.is_empty()),
            cache_control: list(header::CACHE_CONTROL),
            content_disposition: text(header::CONTENT_DISPOSITION)?,
            content_encoding: stored_encoding(&head.headers),
            content_language: list(header::CONTENT_LANGUAGE),
            expires: text(header::EXPIRES)?,
            website_redirect,
        })
    }

    /// Adds the metadata headers to a GET or HEAD response.
    pub fn write(&self, headers: &mut HeaderMap) {
        match &self.content_type {
            Some(content_type) => insert(headers, header::CONTENT_TYPE, content_type),
            None => {
                let default = const { HeaderValue::from_static(DEFAULT_CONTENT_TYPE) };
                headers.insert(header::CONTENT_TYPE, default);
            }
        }
        for (name, value) in [
            (header::CACHE_CONTROL, &self.cache_control),
            (header::CONTENT_DISPOSITION, &self.content_disposition),
            (header::CONTENT_ENCODING, &self.content_encoding),
            (header::CONTENT_LANGUAGE, &self.content_language),
            (header::EXPIRES, &self.expires),
            (
                const { HeaderName::from_static("x-amz-website-redirect-location") },
                &self.website_redirect,
            ),
        ] {
            if let Some(value) = value {
                insert(headers, name, value);
            }
        }
        for (name, value) in &self.user {
            if let Ok(name) = HeaderName::try_from(format!("{USER_PREFIX}{name}")) {
                insert(headers, name, value);
            }
        }
    }
}

/// Headers from `response-…` parameters, which replace stored values in this response only
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html>).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResponseOverrides(Vec<(HeaderName, HeaderValue)>);

impl ResponseOverrides {
    /// Parses the `response-*` overrides, which only signed requests may use. Otherwise, anyone
    /// could create links to this server that return an object with a content type of their choice.
    pub fn parse(head: &RequestHead, is_anonymous: bool) -> Result<Self, S3Error> {
        let mut overrides = Vec::new();
        for (parameter, name) in [
            ("response-cache-control", header::CACHE_CONTROL),
            ("response-content-disposition", header::CONTENT_DISPOSITION),
            ("response-content-encoding", header::CONTENT_ENCODING),
            ("response-content-language", header::CONTENT_LANGUAGE),
            ("response-content-type", header::CONTENT_TYPE),
            ("response-expires", header::EXPIRES),
        ] {
            let Some(text) = head.query().get(parameter) else { continue };
            if is_anonymous {
                return Err(S3Error::invalid_request(
                    "Request specific response headers cannot be used for anonymous GET requests.",
                ));
            }
            // Rejects CR and LF to prevent header injection.
            let value = HeaderValue::from_bytes(text.as_bytes()).map_err(|_| {
                S3Error::invalid_argument("The value is not valid in a header.", parameter, text)
            })?;
            overrides.push((name, value));
        }
        Ok(Self(overrides))
    }

    pub fn write(&self, headers: &mut HeaderMap) {
        for (name, value) in &self.0 {
            headers.insert(name.clone(), value.clone());
        }
    }
}

fn insert(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    // Stored values arrived in headers, so they should all be valid. Leave out an invalid value
    // instead of failing the response.
    let value = match value.is_ascii() {
        true => HeaderValue::from_str(value),
        false => HeaderValue::from_bytes(&to_latin1(value)),
    };
    if let Ok(value) = value {
        headers.insert(name, value);
    }
}

fn user_metadata(headers: &HeaderMap) -> Result<Vec<(String, String)>, S3Error> {
    let mut user: Vec<(String, String)> = Vec::new();
    for name in headers.keys() {
        let Some(short) = name.as_str().strip_prefix(USER_PREFIX) else { continue };
        let value = list_header(headers, name.as_str()).unwrap_or_default();
        user.push((short.to_owned(), value.into_owned()));
    }
    let size: usize = user.iter().map(|(name, value)| name.len() + value.chars().count()).sum();
    if size > MAX_USER_METADATA {
        return Err(S3Error::new(S3ErrorCode::MetadataTooLarge)
            .field("Size", size.to_string())
            .field("MaxSizeAllowed", MAX_USER_METADATA.to_string()));
    }
    user.sort_unstable();
    Ok(user)
}

/// Returns the `Content-Encoding` to store with the object. Leaves out `aws-chunked`, which
/// describes only the transfer, and keeps other encodings as the client wrote them.
fn stored_encoding(headers: &HeaderMap) -> Option<String> {
    let text = list_header(headers, header::CONTENT_ENCODING.as_str())?.into_owned();
    let is_chunked = |token: &&str| token.trim().eq_ignore_ascii_case("aws-chunked");
    if !text.split(',').any(|token| is_chunked(&token)) {
        return Some(text).filter(|text| !text.is_empty());
    }
    let rest: Vec<&str> = text
        .split(',')
        .filter(|token| !is_chunked(token))
        .map(str::trim)
        .filter(|token| !token.is_empty())
        .collect();
    Some(rest.join(",")).filter(|text| !text.is_empty())
}

/// Returns the `x-amz-storage-class`, or `None` for `STANDARD`, the default. The OM checks whether
/// the class exists.
pub fn parse_storage_class(head: &RequestHead) -> Result<Option<String>, S3Error> {
    Ok(head
        .header("x-amz-storage-class")?
        .map(|class| class.into_owned())
        .filter(|class| class != "STANDARD"))
}

/// The subset of S3's Object Lock headers that Trioxide supports.
const LOCK_HEADERS: [&str; 3] = [
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-lock-legal-hold",
];

/// Rejects headers that request an unimplemented feature. Silently ignoring them would mislead the
/// client, which is most dangerous for locks.
pub fn reject_unsupported_headers(head: &RequestHead) -> Result<(), S3Error> {
    for name in head.headers.keys() {
        let name = name.as_str();
        let unbuilt = (name.starts_with("x-amz-object-lock-") && !LOCK_HEADERS.contains(&name))
            || matches!(
                name,
                "x-amz-mfa" | "x-amz-bucket-namespace" | "x-amz-object-annotation-directive"
            );
        if unbuilt {
            return Err(S3Error::not_implemented(&format!("The header {name}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Addressing;
    use http::Method;
    use proptest::prelude::*;

    fn head(headers: &[(&str, &[u8])], query: &str) -> RequestHead {
        let mut map = HeaderMap::new();
        map.insert(header::HOST, HeaderValue::from_static("h"));
        for (name, value) in headers {
            map.append(
                HeaderName::try_from(*name).expect("a name"),
                HeaderValue::from_bytes(value).expect("a value"),
            );
        }
        let uri = format!("/bucket/key{query}").parse().expect("a target");
        RequestHead::parse(Method::PUT, &uri, map, &Addressing::default()).expect("well formed")
    }

    fn code<T: std::fmt::Debug>(result: Result<T, S3Error>) -> S3ErrorCode {
        result.expect_err("refused").code()
    }

    #[test]
    fn header_values_are_returned_byte_for_byte() {
        let sent: &[(&str, &[u8])] = &[
            ("x-amz-meta-Name", b"caf\xe9"),
            ("x-amz-meta-utf8", "é".as_bytes()),
            ("x-amz-meta-empty", b""),
            ("content-disposition", b"attachment; filename=\"\xe9\""),
            ("cache-control", b"no-cache"),
            ("expires", b"not a date"),
        ];
        let mut out = HeaderMap::new();
        Metadata::parse(&head(sent, "")).expect("legal").write(&mut out);
        for (name, value) in sent {
            assert_eq!(out.get(*name).expect("stored").as_bytes(), *value, "{name}");
        }
        assert_eq!(out[header::CONTENT_TYPE], DEFAULT_CONTENT_TYPE);
    }

    #[test]
    fn aws_chunked_is_not_stored_as_a_content_encoding() {
        for (sent, stored) in [
            ("gzip, aws-chunked", Some("gzip")),
            ("aws-chunked,gzip", Some("gzip")),
            ("aws-chunked", None),
            ("AWS-Chunked", None),
            ("deflate, gzip", Some("deflate, gzip")),
            ("", None),
        ] {
            let metadata = Metadata::parse(&head(&[("content-encoding", sent.as_bytes())], ""))
                .expect("legal");
            assert_eq!(metadata.content_encoding.as_deref(), stored, "{sent}");
        }
    }

    #[test]
    fn a_list_may_be_split_over_several_headers() {
        let sent: &[(&str, &[u8])] = &[
            ("cache-control", b"no-cache"),
            ("cache-control", b"private"),
            ("content-encoding", b"gzip"),
            ("content-encoding", b"aws-chunked"),
            ("x-amz-meta-k", b"1"),
            ("x-amz-meta-k", b"2"),
        ];
        let metadata = Metadata::parse(&head(sent, "")).expect("legal");
        assert_eq!(metadata.cache_control.as_deref(), Some("no-cache,private"));
        assert_eq!(metadata.content_encoding.as_deref(), Some("gzip"));
        assert_eq!(metadata.user, [("k".to_owned(), "1,2".to_owned())]);
        assert_eq!(
            code(Metadata::parse(&head(&[("content-type", b"a/b"), ("content-type", b"c/d")], ""))),
            S3ErrorCode::InvalidRequest
        );
    }

    #[test]
    fn user_metadata_is_limited_to_two_kibibytes() {
        let fits = vec![b'v'; 2047];
        assert!(Metadata::parse(&head(&[("x-amz-meta-k", &fits)], "")).is_ok());
        let too_large = vec![b'v'; 2048];
        assert_eq!(
            code(Metadata::parse(&head(&[("x-amz-meta-k", &too_large)], ""))),
            S3ErrorCode::MetadataTooLarge
        );
    }

    #[test]
    fn a_website_redirect_is_a_path_or_an_http_url() {
        assert!(
            Metadata::parse(&head(&[("x-amz-website-redirect-location", b"/other")], "")).is_ok()
        );
        let script = head(&[("x-amz-website-redirect-location", b"javascript:x")], "");
        assert_eq!(code(Metadata::parse(&script)), S3ErrorCode::InvalidRedirectLocation);
    }

    #[test]
    fn overrides_need_a_signature_and_cannot_add_headers() {
        let asked = head(&[], "?response-content-type=text%2Fplain&response-expires=123");
        let mut out = HeaderMap::new();
        ResponseOverrides::parse(&asked, false).expect("signed").write(&mut out);
        assert_eq!(
            (out[header::CONTENT_TYPE].as_bytes(), out[header::EXPIRES].as_bytes()),
            (&b"text/plain"[..], &b"123"[..])
        );
        assert_eq!(code(ResponseOverrides::parse(&asked, true)), S3ErrorCode::InvalidRequest);
        let split = head(&[], "?response-content-disposition=a%0D%0Ax-evil:1");
        assert_eq!(code(ResponseOverrides::parse(&split, false)), S3ErrorCode::InvalidArgument);
    }

    #[test]
    fn headers_of_missing_features_are_rejected_and_not_ignored() {
        for (name, value) in [("x-amz-mfa", "1 2"), ("x-amz-object-lock-other", "x")] {
            assert_eq!(
                code(reject_unsupported_headers(&head(&[(name, value.as_bytes())], ""))),
                S3ErrorCode::NotImplemented,
                "{name}"
            );
        }
        assert!(
            reject_unsupported_headers(&head(
                &[("x-amz-acl", b"private"), ("x-amz-meta-a", b"b")],
                ""
            ))
            .is_ok()
        );
    }

    proptest! {
        #[test]
        fn every_valid_value_round_trips(
            value in proptest::collection::vec(prop_oneof![0x20_u8..0x7f, 0x80_u8..=0xff], 0..60),
        ) {
            let mut out = HeaderMap::new();
            Metadata::parse(&head(&[("x-amz-meta-v", &value)], "")).expect("legal").write(&mut out);
            prop_assert_eq!(out["x-amz-meta-v"].as_bytes(), &value[..]);
        }
    }
}
