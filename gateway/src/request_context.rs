//! Builds the request context that the OM needs to evaluate policies: where the request comes from,
//! how it was signed, and the headers and parameters that conditions can refer to. Only the OM
//! interprets them.

use gateway_core::copy_source::CopySource;
use gateway_core::dates::{parse_http_date, parse_iso_basic};
use gateway_core::form::Form;
use gateway_core::proxies::Client;
use gateway_core::tagging::TagSet;
use gateway_core::{RequestHead, S3Error, acl};
use om_api::{AuthType, RequestContext};
use types::Timestamp;

/// How a request was signed. Its signature has been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Signing {
    auth_type: AuthType,
    version: &'static str,
    at: Option<Timestamp>,
}

const V4: &str = "AWS4-HMAC-SHA256";
const V2: &str = "AWS";

impl Signing {
    /// Returns how a request was signed. `head` must contain only the headers that arrived:
    /// [`RequestHead::apply_query_headers`] later adds others from the query.
    pub(crate) fn from_head(head: &RequestHead) -> Option<Self> {
        let query = head.query();
        if query.has("X-Amz-Signature") {
            let at = query.get("X-Amz-Date").and_then(parse_iso_basic);
            return Some(Self { auth_type: AuthType::Query, version: V4, at });
        }
        if query.has("Signature") && query.has("AWSAccessKeyId") {
            return Some(Self { auth_type: AuthType::Query, version: V2, at: None });
        }
        let text = |name: &str| head.header(name).ok().flatten();
        let version = if text("authorization")?.starts_with(V4) { V4 } else { V2 };
        let date = |text: &str| parse_iso_basic(text).or_else(|| parse_http_date(text));
        let at = text("x-amz-date").or_else(|| text("date")).and_then(|text| date(&text));
        Some(Self { auth_type: AuthType::Header, version, at })
    }

    fn from_form(form: &Form) -> Option<Self> {
        form.get("policy")?;
        let version = if form.get("x-amz-algorithm").is_some() { V4 } else { V2 };
        Some(Self {
            auth_type: AuthType::Form,
            version,
            at: form.get("x-amz-date").and_then(parse_iso_basic),
        })
    }
}

/// Returns the context of a request. Fails if an ACL header is invalid, regardless of the
/// operation.
pub(crate) fn from_head(
    head: &RequestHead,
    client: Client,
    region: &str,
    signing: Option<Signing>,
    now: Timestamp,
) -> Result<RequestContext, S3Error> {
    let context = RequestContext {
        source: client.address,
        is_secure: client.is_secure,
        tls_version: client.tls.map(|tls| tls.version.to_owned()),
        region: Some(region.to_owned()),
        ..from_parameters(head)?
    };
    Ok(signed(context, signing, now))
}

/// Builds the context for a form upload. The form fields (`put`) describe the operation, and the
/// enclosing request (`around`) describes the sender.
pub(crate) fn from_form(
    form: &Form,
    put: &RequestHead,
    around: RequestContext,
    now: Timestamp,
) -> Result<RequestContext, S3Error> {
    let mut context = from_parameters(put)?;
    context.headers.extend(
        around
            .headers
            .into_iter()
            .filter(|(name, _)| matches!(name.as_str(), "user-agent" | "referer")),
    );
    let context = RequestContext {
        source: around.source,
        region: around.region,
        is_secure: around.is_secure,
        tls_version: around.tls_version,
        expected_owner: around.expected_owner.or(context.expected_owner),
        pays: around.pays || context.pays,
        is_form: true,
        request: around.request,
        ..context
    };
    Ok(signed(context, Signing::from_form(form), now))
}

fn signed(context: RequestContext, signing: Option<Signing>, now: Timestamp) -> RequestContext {
    RequestContext {
        auth_type: signing.as_ref().map(|signing| signing.auth_type),
        signature_version: signing.as_ref().map(|signing| signing.version.to_owned()),
        signature_age: signing.and_then(|signing| signing.at).map(|at| now.since(at)),
        ..context
    }
}

/// Returns the part of the context that comes from the request's headers and parameters.
fn from_parameters(head: &RequestHead) -> Result<RequestContext, S3Error> {
    let header = |name: &str| head.header(name).ok().flatten().map(|text| text.into_owned());
    // A request usually has fewer headers than policies can refer to, so iterate over its own.
    let headers = head.headers.keys().filter_map(|sent| {
        let name = RequestContext::HEADERS.iter().find(|name| **name == sent.as_str())?;
        let text = header(name)?;
        let text =
            if *name == "x-amz-copy-source" { plain_source(head).unwrap_or(text) } else { text };
        Some(((*name).to_owned(), text))
    });
    let query = RequestContext::QUERY.iter().filter_map(|name| {
        let text = head.query().get(name)?;
        Some(((*name).to_owned(), text.to_owned()))
    });
    Ok(RequestContext {
        headers: headers.collect(),
        query: query.collect(),
        // Ignore invalid tags here. The operation that stores them reports the error.
        tags: TagSet::of_header(head).ok().flatten().map(TagSet::into_inner).unwrap_or_default(),
        expected_owner: header("x-amz-expected-bucket-owner"),
        expected_source_owner: header("x-amz-source-expected-bucket-owner"),
        acl: acl::parse_headers(head)?,
        pays: pays(head),
        ..RequestContext::default()
    })
}

/// Returns whether the requester agrees to pay for the request.
pub(crate) fn pays(head: &RequestHead) -> bool {
    head.header("x-amz-request-payer").ok().flatten().is_some_and(|text| text == "requester")
}

/// Returns the source of a copy in the form that policies use, so that conditions do not depend on
/// how the client encodes the header.
fn plain_source(head: &RequestHead) -> Option<String> {
    let source = CopySource::from_head(head).ok().flatten()?;
    // In the destination bucket's policy, an unqualified bucket name refers to the destination's
    // volume. Omit the source's volume only if both buckets are in that volume, so that the name
    // never matches another tenant's bucket.
    let (volume, name) = (source.bucket.volume(), source.bucket.name());
    let is_beside = head.bucket().is_ok_and(|written| written.volume() == volume);
    let key = source.key.as_str();
    Some(if is_beside { format!("{name}/{key}") } else { format!("{volume}:{name}/{key}") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gateway_core::proxies::Peer;
    use gateway_core::request::Addressing;
    use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
    use std::net::{IpAddr, SocketAddr};
    use types::{AclRequest, CannedAcl, Millis};

    fn context(target: &str, headers: &[(&str, &str)], is_signed: bool) -> RequestContext {
        let mut map = HeaderMap::new();
        map.insert(header::HOST, HeaderValue::from_static("h"));
        for (name, value) in headers {
            map.append(
                HeaderName::try_from(*name).expect("a name"),
                HeaderValue::from_str(value).expect("a value"),
            );
        }
        let uri = target.parse().expect("a target");
        let head = RequestHead::parse(Method::GET, &uri, map, &Addressing::default())
            .expect("well formed");
        let now = parse_iso_basic("20261105T123010Z").expect("a date");
        let signing = is_signed.then(|| Signing::from_head(&head)).flatten();
        from_head(
            &head,
            Client::direct(Peer { address: SocketAddr::from(([203, 0, 113, 7], 4711)), tls: None }),
            "eu-1",
            signing,
            now,
        )
        .expect("legal")
    }

    fn value<'f>(pairs: &'f [(String, String)], name: &str) -> Option<&'f str> {
        pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    #[test]
    fn the_context_says_how_and_when_a_request_was_signed() {
        let authorization = ("authorization", "AWS4-HMAC-SHA256 Credential=…");
        let by_header = context(
            "/bkt/k",
            &[("authorization", "AWS4-HMAC-SHA256 …"), ("x-amz-date", "20261105T123000Z")],
            true,
        );
        assert_eq!(
            (by_header.auth_type, by_header.signature_version.as_deref()),
            (Some(AuthType::Header), Some(V4))
        );
        assert_eq!(by_header.signature_age, Some(Millis(10_000)));
        let by_old_header = context(
            "/bkt/k",
            &[("authorization", "AWS a:b"), ("date", "Thu, 05 Nov 2026 12:30:09 GMT")],
            true,
        );
        assert_eq!(
            (by_old_header.signature_version.as_deref(), by_old_header.signature_age),
            (Some(V2), Some(Millis(1000)))
        );
        let by_url = context("/bkt/k?X-Amz-Signature=a&X-Amz-Date=20261105T122010Z", &[], true);
        assert_eq!(
            (by_url.auth_type, by_url.signature_age),
            (Some(AuthType::Query), Some(Millis(600_000)))
        );
        let anonymous = context("/bkt/k", &[authorization], false);
        assert_eq!((anonymous.auth_type, anonymous.signature_version), (None, None));
    }

    #[test]
    fn only_headers_and_parameters_that_policies_use_are_passed_on() {
        let context = context(
            "/bkt?prefix=a%2Fb&max-keys=5&list-type=2",
            &[
                ("user-agent", "cli"),
                ("cookie", "secret"),
                ("x-amz-server-side-encryption-customer-key", "secret"),
                ("x-amz-acl", "public-read"),
                ("x-amz-tagging", "a=b"),
                ("x-amz-expected-bucket-owner", "ada"),
            ],
            false,
        );
        assert_eq!(
            (value(&context.headers, "user-agent"), value(&context.headers, "x-amz-acl")),
            (Some("cli"), Some("public-read"))
        );
        assert!(!format!("{context:?}").contains("secret"));
        assert_eq!(
            (value(&context.query, "prefix"), value(&context.query, "max-keys")),
            (Some("a/b"), Some("5"))
        );
        assert_eq!(context.query.len(), 2);
        assert_eq!(context.tags, [("a".to_owned(), "b".to_owned())]);
        assert_eq!(context.acl, Some(AclRequest::Canned(CannedAcl::PublicRead)));
        assert_eq!(context.expected_owner.as_deref(), Some("ada"));
        assert_eq!(context.source, Some(IpAddr::from([203, 0, 113, 7])));
    }

    #[test]
    fn the_source_of_a_copy_has_one_spelling() {
        for text in ["/src/a%20b", "src/a b", "/src/a%20b?versionId=null", "src/%61%20b"] {
            let context = context("/bkt/k", &[("x-amz-copy-source", text)], false);
            assert_eq!(value(&context.headers, "x-amz-copy-source"), Some("src/a b"), "{text}");
        }
    }
}
