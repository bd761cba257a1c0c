//! The router: the layers that every request passes through, and the services behind them.
//! `docs/router.md` describes both.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tower::{Layer, Service, ServiceBuilder};

use crate::exchange::{Endpoint, Exchange};
use crate::gateway::Gateway;
use crate::layers::{
    AuditLayer, Authenticate, AuthenticationLayer, CorsLayer, DrainLayer, HealthLayer, LimitsLayer,
    PanicLayer, RequestIdLayer,
};
use crate::service::{S3Service, iam, website};

/// Returns the application that handles S3 and IAM requests and serves websites.
///
/// The gateway's listeners use it, and tests can call it without a socket. It reads the client's
/// address from the request extension `ConnectInfo<Peer>`, and the kind of listener from the
/// extension [`ListenerKind`](crate::ListenerKind). Both are optional.
pub fn router(gateway: &Gateway) -> Router {
    // The first layer is the outermost.
    let layers = ServiceBuilder::new()
        .layer(RequestIdLayer(Arc::clone(&gateway.shared)))
        .layer(HealthLayer(gateway.ready.clone()))
        .layer(AuditLayer)
        .layer(DrainLayer)
        .layer(PanicLayer)
        .layer(LimitsLayer)
        .layer(CorsLayer);
    // Any path can be an object key, so axum's routes, which match path patterns, cannot tell these
    // services apart.
    let endpoints = Endpoints { s3: AuthenticationLayer.layer(S3Service) };
    Router::new().fallback_service(layers.service(endpoints))
}

/// Routes each request to its endpoint's service.
#[derive(Clone)]
struct Endpoints {
    s3: Authenticate<S3Service>,
}

impl Service<Request> for Endpoints {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.s3.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        match Exchange::from_request(&request).endpoint {
            Endpoint::S3 => self.s3.call(request),
            Endpoint::Iam => iam::respond(request).map(Ok).boxed(),
            Endpoint::Website => website::respond(request).map(Ok).boxed(),
        }
    }
}
