//! Answers health checks from load balancers and container orchestrators, which do not sign their
//! requests.
//!
//! The health check paths are also valid object paths, for example the object `live` in the bucket
//! `health`. Only an unsigned GET or HEAD request for exactly one of these paths is a health check.
//! All other requests for these buckets are forwarded to the next layer.

use std::convert::Infallible;
use std::fmt;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::HttpBody;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::future::Either;
use http::{Method, StatusCode, header};
use tower::{Layer, Service};

use crate::exchange::{Endpoint, Exchange};

/// Function that returns whether this process can currently serve requests.
#[derive(Clone)]
pub(crate) struct ReadyCheck(pub(crate) Arc<dyn Fn() -> bool + Send + Sync>);

impl fmt::Debug for ReadyCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReadyCheck")
    }
}

impl Default for ReadyCheck {
    /// Returns a check that always reports the gateway as ready.
    fn default() -> Self {
        Self(Arc::new(|| true))
    }
}

#[derive(Clone)]
pub(crate) struct HealthLayer(pub(crate) ReadyCheck);

impl<S> Layer<S> for HealthLayer {
    type Service = Health<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Health { inner, ready: self.0.clone() }
    }
}

#[derive(Clone)]
pub(crate) struct Health<S> {
    inner: S,
    ready: ReadyCheck,
}

impl<S> Service<Request> for Health<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    type Response = Response;
    type Error = Infallible;
    type Future = Either<S::Future, Ready<Result<Response, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let response = match HealthCheck::from_request(&request) {
            None => return Either::Left(self.inner.call(request)),
            Some(HealthCheck::Live) => "live\n".into_response(),
            Some(HealthCheck::Ready) if (self.ready.0)() => "ready\n".into_response(),
            Some(HealthCheck::Ready) => {
                (StatusCode::SERVICE_UNAVAILABLE, "not ready\n").into_response()
            }
        };
        Either::Right(ready(Ok(response)))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HealthCheck {
    /// Liveness probe: checks that the process is running.
    Live,
    /// Readiness probe: checks that the process can serve requests.
    Ready,
}

impl HealthCheck {
    fn from_request(request: &Request) -> Option<Self> {
        let check = match request.uri().path() {
            "/health/live" | "/minio/health/live" => Self::Live,
            "/health/ready" | "/minio/health/ready" | "/minio/health/cluster" => Self::Ready,
            _ => return None,
        };
        // Exclude requests with a query, because they may be presigned URLs, and requests with a
        // body, because they must reach the layer that reads bodies.
        let is_plain = matches!(*request.method(), Method::GET | Method::HEAD)
            && request.uri().query().is_none()
            && !request.headers().contains_key(header::AUTHORIZATION)
            && request.body().is_end_stream();
        let exchange = Exchange::from_request(request);
        let addressing = &exchange.shared.addressing;
        let is_for_server = exchange.endpoint == Endpoint::S3
            && !addressing.host_names_bucket(request.uri(), request.headers());
        (is_plain && is_for_server).then_some(check)
    }
}
