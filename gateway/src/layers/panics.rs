//! Converts a panic in the inner service to an internal error response.

use std::convert::Infallible;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::CatchUnwind;
use gateway_core::{S3Error, S3ErrorCode};
use pin_project_lite::pin_project;
use tower::util::Oneshot;
use tower::{Layer, Service, ServiceExt};
use tracing::error;

use crate::exchange::Exchange;

#[derive(Clone)]
pub(crate) struct PanicLayer;

impl<S> Layer<S> for PanicLayer {
    type Service = CatchPanic<S>;

    fn layer(&self, inner: S) -> Self::Service {
        CatchPanic { inner }
    }
}

#[derive(Clone)]
pub(crate) struct CatchPanic<S> {
    inner: S,
}

impl<S> Service<Request> for CatchPanic<S>
where
    S: Service<Request, Response = Response, Error = Infallible> + Clone,
{
    type Response = Response;
    type Error = Infallible;
    type Future = CaughtPanic<Oneshot<S, Request>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let exchange = Exchange::from_request(&request);
        // `oneshot` calls the service only when its future is polled, so a panic in the call itself
        // is caught, too.
        let inner = AssertUnwindSafe(self.inner.clone().oneshot(request)).catch_unwind();
        CaughtPanic { inner, exchange }
    }
}

pin_project! {
    pub(crate) struct CaughtPanic<F> {
        #[pin]
        inner: CatchUnwind<AssertUnwindSafe<F>>,
        exchange: Arc<Exchange>,
    }
}

impl<F: Future<Output = Result<Response, Infallible>>> Future for CaughtPanic<F> {
    type Output = Result<Response, Infallible>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        let answer = ready!(this.inner.poll(cx));
        Poll::Ready(answer.unwrap_or_else(|_| Ok(internal_error(this.exchange))))
    }
}

fn internal_error(exchange: &Exchange) -> Response {
    error!(request_id = exchange.request_id, "a request panicked");
    // It is unknown how much of the body was read, so the connection must close after the response.
    drop(exchange.remove_body());
    exchange.refuse(S3Error::new(S3ErrorCode::InternalError))
}
