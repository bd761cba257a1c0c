//! Cross-origin requests: matches them against the CORS rules of a bucket, and builds the response
//! headers for the browser.
//!
//! A preflight is a separate operation (`ops/cors_preflight.rs`). For other requests,
//! `layers/cors.rs` adds the headers. The gateway fetches the bucket's rules only if a request has
//! an `Origin` header.

use std::collections::BTreeSet;

use bucket_config::cors::{CorsMatch, CorsRule};
use bucket_config::{ConfigKind, CorsConfiguration};
use gateway_core::S3Error;
use http::{HeaderMap, HeaderValue, Method, header};
use om_api::{GetServingSettings, ServingSettingsRejected};
use rpc::{CallContext, CallError};
use tracing::warn;
use types::BucketPath;

use crate::context::{CallIds, Shared};
use crate::rejections::{call_failed, no_such_bucket};
use crate::reply::set;

/// A request with an `Origin` header.
#[derive(Debug, Clone)]
pub(crate) struct CrossOrigin {
    pub(crate) origin: String,
    /// Method that a rule must allow: the value of `Access-Control-Request-Method`, or else the
    /// request's own method. `None` if a preflight lacks this header.
    pub(crate) method: Option<String>,
    /// Headers requested by a preflight, deduplicated and in their original order.
    pub(crate) headers: Vec<String>,
}

/// Maximum number of headers that a preflight may ask for. Each is matched against up to 2,000
/// `AllowedHeader` entries.
pub(crate) const MAX_REQUESTED_HEADERS: usize = 100;

impl CrossOrigin {
    pub(crate) fn from_head(method: &Method, headers: &HeaderMap) -> Option<Self> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let origin = text(header::ORIGIN)?.to_owned();
        let is_preflight = *method == Method::OPTIONS;
        let own = (!is_preflight).then_some(method.as_str());
        let method = text(header::ACCESS_CONTROL_REQUEST_METHOD).or(own).map(str::to_owned);
        let asked = text(header::ACCESS_CONTROL_REQUEST_HEADERS)
            .filter(|_| is_preflight)
            .unwrap_or_default();
        let names = asked
            .split(',')
            .map(|name| name.trim().to_ascii_lowercase())
            .filter(|name| !name.is_empty());
        let mut known = BTreeSet::new();
        // Collecting one more than allowed is enough to detect that there are too many.
        let headers = names
            .filter(|name| known.insert(name.clone()))
            .take(MAX_REQUESTED_HEADERS + 1)
            .collect();
        Some(Self { origin, method, headers })
    }

    /// Returns the rule that allows the request.
    pub(crate) fn allowed_by<'c>(&self, rules: &'c CorsConfiguration) -> Option<CorsMatch<'c>> {
        rules.matching(
            &self.origin,
            self.method.as_deref()?,
            self.headers.iter().map(String::as_str),
        )
    }

    /// Sets the response headers that tell the browser what the rule allows.
    pub(crate) fn write(&self, found: CorsMatch<'_>, headers: &mut HeaderMap) {
        let rule = found.rule;
        if found.allows_any_origin {
            set(headers, "access-control-allow-origin", "*");
        } else {
            set(headers, "access-control-allow-origin", &self.origin);
            set(headers, "access-control-allow-credentials", "true");
        }
        if let Some(method) = &self.method {
            set(headers, "access-control-allow-methods", method);
        }
        if !self.headers.is_empty() {
            set(headers, "access-control-allow-headers", self.headers.join(", "));
        }
        if !rule.expose_headers.is_empty() {
            set(headers, "access-control-expose-headers", rule.expose_headers.join(", "));
        }
        if let Some(seconds) = rule.max_age_seconds {
            set(headers, "access-control-max-age", seconds.to_string());
        }
        let depends = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";
        headers.insert(header::VARY, HeaderValue::from_static(depends));
    }
}

/// Returns rules that let pages from these origins send any request and read the whole response.
fn default_rules(origins: &[String]) -> Option<CorsConfiguration> {
    if origins.is_empty() {
        return None;
    }
    let rule = CorsRule {
        allowed_origins: origins.to_vec(),
        allowed_methods: ["GET", "HEAD", "PUT", "POST", "DELETE"].map(str::to_owned).to_vec(),
        allowed_headers: vec!["*".to_owned()],
        // Browsers ignore the `*` in requests with cookies, but multipart uploads need the ETag.
        expose_headers: vec!["ETag".to_owned(), "*".to_owned()],
        ..CorsRule::default()
    };
    Some(CorsConfiguration { rules: vec![rule] })
}

/// Returns the bucket's CORS rules, or the gateway's default rules if the bucket has none.
pub(crate) async fn rules(
    shared: &Shared,
    ids: &CallIds,
    bucket: &BucketPath,
) -> Result<Option<CorsConfiguration>, S3Error> {
    let cx = CallContext::local(ids.next(), shared.config.om_timeout);
    let request = GetServingSettings { bucket: bucket.clone(), kinds: vec![ConfigKind::Cors] };
    match shared.om.serving_settings(cx, request).await {
        Ok(settings) => Ok(settings
            .document::<CorsConfiguration>()
            .or_else(|| default_rules(&shared.config.cors_origins))),
        Err(CallError::Rejected(ServingSettingsRejected::NoSuchBucket)) => {
            Err(no_such_bucket(bucket))
        }
        Err(failure) => Err(call_failed(&failure)),
    }
}

/// Returns the CORS headers for the response to an actual request. If the OM does not return the
/// rules, the response has no CORS headers, which is safe: the browser then blocks the response.
pub(crate) async fn response_headers(
    shared: &Shared,
    ids: &CallIds,
    bucket: &BucketPath,
    from: &CrossOrigin,
) -> HeaderMap {
    let mut headers = HeaderMap::new();
    match rules(shared, ids, bucket).await {
        Ok(Some(rules)) => {
            // Request headers were already checked in the preflight, so only the origin and the
            // method are checked here.
            if let Some(found) = from.allowed_by(&rules) {
                from.write(found, &mut headers);
            }
        }
        Ok(None) => {}
        Err(error) if error.status().is_server_error() => {
            warn!(%bucket, "cannot get the bucket's CORS rules; the response has no CORS headers")
        }
        Err(_) => {}
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: Method, headers: &[(&'static str, &str)]) -> Option<CrossOrigin> {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.insert(*name, HeaderValue::from_str(value).expect("a value"));
        }
        CrossOrigin::from_head(&method, &map)
    }

    fn shown(from: &CrossOrigin, origin: &str) -> Option<HeaderMap> {
        let rule = CorsRule {
            allowed_origins: vec![origin.into()],
            allowed_methods: vec!["GET".into(), "PUT".into()],
            allowed_headers: vec!["x-amz-*".into()],
            expose_headers: vec!["ETag".into()],
            max_age_seconds: Some(60),
            ..CorsRule::default()
        };
        let rules = CorsConfiguration { rules: vec![rule] };
        let mut headers = HeaderMap::new();
        from.write(from.allowed_by(&rules)?, &mut headers);
        Some(headers)
    }

    #[test]
    fn a_request_without_an_origin_is_not_cross_origin() {
        assert!(request(Method::GET, &[("access-control-request-method", "PUT")]).is_none());
    }

    #[test]
    fn the_response_names_the_origin_the_method_and_the_requested_headers() {
        let asked = [
            ("origin", "http://a.example"),
            ("access-control-request-method", "PUT"),
            ("access-control-request-headers", "X-Amz-Date, x-amz-meta-a"),
        ];
        let from = request(Method::OPTIONS, &asked).expect("an origin");
        let headers = shown(&from, "http://*.example").expect("allowed");
        assert_eq!(headers["access-control-allow-origin"], "http://a.example");
        assert_eq!(headers["access-control-allow-methods"], "PUT");
        assert_eq!(headers["access-control-allow-headers"], "x-amz-date, x-amz-meta-a");
        assert_eq!(headers["access-control-allow-credentials"], "true");
        let headers = shown(&from, "*").expect("allowed");
        assert_eq!(headers["access-control-allow-origin"], "*");
        assert!(!headers.contains_key("access-control-allow-credentials"));
        assert!(shown(&from, "http://b.example").is_none());
    }

    #[test]
    fn only_a_preflight_asks_for_headers_and_duplicates_do_not_count() {
        let names = |method, count: usize| {
            let asked: Vec<String> = (0..count)
                .flat_map(|n| [format!("x-{n}"), format!(" X-{n}"), String::new()])
                .collect();
            let headers = [
                ("origin", "http://a.example"),
                ("access-control-request-headers", &asked.join(",")),
            ];
            request(method, &headers).expect("an origin").headers.len()
        };
        assert_eq!(names(Method::OPTIONS, 3), 3);
        assert_eq!(names(Method::GET, 3), 0);
        assert_eq!(names(Method::OPTIONS, 5000), MAX_REQUESTED_HEADERS + 1);
    }

    #[test]
    fn a_preflight_needs_permission_for_the_method_that_it_names() {
        let origin = ("origin", "http://a.example");
        assert!(shown(&request(Method::OPTIONS, &[origin]).expect("an origin"), "*").is_none());
        assert!(shown(&request(Method::GET, &[origin]).expect("an origin"), "*").is_some());
        assert!(shown(&request(Method::DELETE, &[origin]).expect("an origin"), "*").is_none());
        let named = request(Method::DELETE, &[origin, ("access-control-request-method", "GET")])
            .expect("an origin");
        assert!(shown(&named, "*").is_some());
    }
}
