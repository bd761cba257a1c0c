//! Error responses: XML for S3 clients, and an HTML page for website visitors.

use gateway_core::error::ErrorContext;
use gateway_core::{S3Error, S3ErrorCode};
use http::{HeaderValue, StatusCode, header};

use crate::reply::{self, Reply, ReplyBody};

/// A failed request, to be rendered as an error response.
pub(crate) struct Refused {
    pub(crate) error: S3Error,
    /// The error, if any, that prevented serving the website's custom error page.
    pub(crate) own_page: Option<S3Error>,
}

impl From<S3Error> for Refused {
    fn from(error: S3Error) -> Self {
        Self { error, own_page: None }
    }
}

/// Returns an error response for an S3 client. `region` is the region of the request's bucket, if
/// there is one. SDKs discover a bucket's region with a HEAD request that is unsigned or signed for
/// another region. The response to HEAD has no body, so a header names the region.
pub(crate) fn s3_error(
    error: &S3Error,
    answering: ErrorContext<'_>,
    is_head: bool,
    region: Option<&str>,
) -> Reply {
    let mut reply =
        error_reply(error, is_head, || reply::xml(error.status(), error.to_xml(answering)));
    if let Some(region) = region
        && is_head
        && matches!(reply.status(), StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN)
    {
        reply::set(reply.headers_mut(), "x-amz-bucket-region", region);
    }
    reply
}

pub(crate) fn website_error(
    error: &S3Error,
    own_page: Option<&S3Error>,
    answering: ErrorContext<'_>,
    is_head: bool,
) -> Reply {
    let mut reply = error_reply(error, is_head, || {
        let page = gateway_core::website::error_page(error, own_page, answering);
        reply::with_body(error.status(), ReplyBody::Whole(page.into()))
    });
    if error.status() != StatusCode::NOT_MODIFIED {
        let headers = reply.headers_mut();
        reply::set(headers, "content-type", "text/html; charset=utf-8");
        reply::set(headers, "x-amz-error-code", error.code().as_str());
        reply::set(headers, "x-amz-error-message", error.message());
    }
    reply
}

fn error_reply(error: &S3Error, is_head: bool, body: impl FnOnce() -> Reply) -> Reply {
    let mut reply = if is_head || error.status() == StatusCode::NOT_MODIFIED {
        let mut reply = reply::with_body(error.status(), ReplyBody::empty());
        if error.status() != StatusCode::NOT_MODIFIED {
            reply::set(reply.headers_mut(), "content-type", "application/xml");
        }
        reply
    } else {
        body()
    };
    for (name, value) in error.headers() {
        reply.headers_mut().insert(name.clone(), value.clone());
    }
    if matches!(error.code(), S3ErrorCode::SlowDown | S3ErrorCode::ServiceUnavailable) {
        reply.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    reply
}
