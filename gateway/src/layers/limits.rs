//! Rejects requests with oversized headers or ambiguous body framing.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::task::{Context, Poll};

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::Either;
use gateway_core::{S3Error, S3ErrorCode};
use http::{HeaderMap, header};
use tower::{Layer, Service};

use crate::exchange::{Endpoint, Exchange};
use crate::front::AmbiguousFraming;

/// Maximum combined size of all header names and values. S3 allows 8 KiB. This limit is higher, so
/// that there is room for both user metadata and a long session token.
pub(crate) const MAX_HEADER_BYTES: usize = 16 << 10;

#[derive(Clone)]
pub(crate) struct LimitsLayer;

impl<S> Layer<S> for LimitsLayer {
    type Service = Limits<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Limits { inner }
    }
}

#[derive(Clone)]
pub(crate) struct Limits<S> {
    inner: S,
}

impl<S> Service<Request> for Limits<S>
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
        let exchange = Exchange::from_request(&request);
        match check(&exchange, &request) {
            Ok(()) => Either::Left(self.inner.call(request)),
            Err(error) => Either::Right(ready(Ok(exchange.refuse(error)))),
        }
    }
}

fn check(exchange: &Exchange, request: &Request) -> Result<(), S3Error> {
    if request.extensions().get::<AmbiguousFraming>().is_some()
        || !has_plain_framing(request.headers())
    {
        // Prevent request smuggling: a proxy in front of us may think that this request ends
        // elsewhere, so close the connection after the response.
        drop(exchange.remove_body());
        return Err(S3Error::invalid_request("The framing of the request is not valid."));
    }
    let size: usize =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
    // This limit applies only to S3. IAM calls are bounded by the connection's limit on total
    // header size.
    if size > MAX_HEADER_BYTES && exchange.endpoint != Endpoint::Iam {
        let error = S3Error::new(S3ErrorCode::RequestHeaderSectionTooLarge);
        return Err(error.field("MaxSizeAllowed", MAX_HEADER_BYTES.to_string()));
    }
    Ok(())
}

/// Returns whether the request has no `Transfer-Encoding` header, or only one with the value
/// `chunked`. All servers interpret these two forms in the same way. hyper removes a
/// `Content-Length` header if there is also a `Transfer-Encoding`, so the connection marks requests
/// that had both ([`AmbiguousFraming`]).
fn has_plain_framing(headers: &HeaderMap) -> bool {
    let mut encodings = headers.get_all(header::TRANSFER_ENCODING).iter();
    match (encodings.next(), encodings.next()) {
        (None, _) => true,
        (Some(encoding), None) => encoding.as_bytes().eq_ignore_ascii_case(b"chunked"),
        (Some(_), Some(_)) => false,
    }
}
