//! Assigns each request an id, which appears in the response, in log lines, and in internal RPCs.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::extract::Request;
use axum::response::Response;
use http::{HeaderName, HeaderValue, header};
use runtime::{ForRequest, for_request};
use tower::{Layer, Service};

use super::{ChangedResponse, ResponseChange};
use crate::context::Shared;
use crate::exchange::Exchange;
use crate::reply;

/// The outermost layer. It creates the [`Exchange`] that the other layers use.
#[derive(Clone)]
pub(crate) struct RequestIdLayer(pub(crate) Arc<Shared>);

impl<S> Layer<S> for RequestIdLayer {
    type Service = RequestId<S>;

    fn layer(&self, inner: S) -> Self::Service {
        RequestId { inner, shared: Arc::clone(&self.0) }
    }
}

#[derive(Clone)]
pub(crate) struct RequestId<S> {
    inner: S,
    shared: Arc<Shared>,
}

impl<S> Service<Request> for RequestId<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    type Response = Response;
    type Error = Infallible;
    type Future = ChangedResponse<ForRequest<S::Future>, NameResponse>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request) -> Self::Future {
        let exchange = Exchange::start(&self.shared, &request);
        request.extensions_mut().insert(Arc::clone(&exchange));
        let response = for_request(exchange.ids.request(), self.inner.call(request));
        ChangedResponse::new(response, NameResponse(exchange))
    }
}

/// Adds the request ID and host ID to the response.
pub(crate) struct NameResponse(Arc<Exchange>);

impl ResponseChange for NameResponse {
    fn apply(self, mut response: Response) -> Response {
        let headers = response.headers_mut();
        let request_id = const { HeaderName::from_static("x-amz-request-id") };
        reply::set_display(headers, request_id, &self.0.request_id);
        let host_id = self.0.shared.host_id_header.clone();
        headers.insert(const { HeaderName::from_static("x-amz-id-2") }, host_id);
        headers.insert(header::SERVER, const { HeaderValue::from_static("Trioxide") });
        response
    }
}
