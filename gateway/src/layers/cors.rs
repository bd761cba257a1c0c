//! Adds CORS headers to the response if one of the bucket's rules allows the origin. Error
//! responses get them too, so that the page can see why its request failed.

use std::convert::Infallible;
use std::task::{Context, Poll};

use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use http::Method;
use tower::{Layer, Service};

use crate::cors::{CrossOrigin, response_headers};
use crate::exchange::Exchange;

#[derive(Clone)]
pub(crate) struct CorsLayer;

impl<S> Layer<S> for CorsLayer {
    type Service = Cors<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Cors { inner }
    }
}

#[derive(Clone)]
pub(crate) struct Cors<S> {
    inner: S,
}

impl<S> Service<Request> for Cors<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    /// Only a request with an `Origin` header needs the boxed future.
    type Future = Either<S::Future, BoxFuture<'static, Result<Response, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        // A preflight is a separate operation, which sets these headers itself.
        let is_preflight = *request.method() == Method::OPTIONS;
        let from =
            CrossOrigin::from_head(request.method(), request.headers()).filter(|_| !is_preflight);
        let Some(from) = from else { return Either::Left(self.inner.call(request)) };
        let exchange = Exchange::from_request(&request);
        let answer = self.inner.call(request);
        let answer = async move {
            let mut response = answer.await?;
            let bucket = exchange.log().bucket.clone();
            if let Some(bucket) = bucket {
                let headers =
                    response_headers(&exchange.shared, &exchange.ids, &bucket, &from).await;
                response.headers_mut().extend(headers);
            }
            Ok(response)
        };
        Either::Right(answer.boxed())
    }
}
