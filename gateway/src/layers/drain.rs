//! Keeps the connection reusable by draining any request body that the service left unread. Failing
//! that, closes the connection after the response.
//!
//! To do this, the layer moves the body from the request to the [`Exchange`].

use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Method, header};
use tower::{Layer, Service};

use crate::data::{Pace, RequestBody};
use crate::exchange::{Endpoint, Exchange};

/// Maximum number of bytes to read from a rejected body before the response is sent. If more is
/// left, the connection is closed.
const MAX_DRAINED: u64 = 64 << 10;
/// Maximum number of bytes to drain from a rejected upload. It exceeds [`MAX_DRAINED`] because
/// upload clients send the body before they read the response.
const MAX_DRAINED_UPLOAD: u64 = 1 << 20;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct DrainLayer;

impl<S> Layer<S> for DrainLayer {
    type Service = Drain<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Drain { inner }
    }
}

#[derive(Clone)]
pub(crate) struct Drain<S> {
    inner: S,
}

impl<S> Service<Request> for Drain<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request) -> Self::Future {
        let exchange = Exchange::from_request(&request);
        let body = std::mem::take(request.body_mut());
        let idle_timeout = exchange.shared.config.idle_timeout;
        let pace = Pace::of_request(request.extensions());
        exchange.store_body(RequestBody::new(
            body,
            idle_timeout,
            expects_continue(request.headers()),
            pace,
        ));
        let answer = self.inner.call(request);
        async move {
            let mut response = answer.await?;
            if !drain(&exchange).await {
                response
                    .headers_mut()
                    .insert(header::CONNECTION, HeaderValue::from_static("close"));
            }
            Ok(response)
        }
        .boxed()
    }
}

fn expects_continue(headers: &HeaderMap) -> bool {
    headers
        .get(header::EXPECT)
        .is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

/// Drains the rest of the body if it is short. Returns whether the connection can be reused.
async fn drain(exchange: &Exchange) -> bool {
    let Some(mut body) = exchange.remove_body() else { return false };
    exchange.log().set_received(&body);
    let limit = match exchange.endpoint {
        Endpoint::S3 | Endpoint::Website
            if matches!(exchange.method, Method::PUT | Method::POST) =>
        {
            MAX_DRAINED_UPLOAD
        }
        Endpoint::S3 | Endpoint::Website | Endpoint::Iam => MAX_DRAINED,
    };
    body.drain(limit, DRAIN_TIMEOUT).await;
    let is_signed = exchange.log().audit.access_key.is_some();
    body.is_reusable(is_signed)
}
