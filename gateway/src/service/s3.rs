//! The S3 service: resolves each request to an operation and runs it.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use gateway_core::conditions::reject_unsupported_conditions;
use gateway_core::dispatch::{S3Operation, dispatch};
use gateway_core::metadata::reject_unsupported_headers;
use gateway_core::{RequestHead, S3Error, encryption};
use tower::Service;

use super::{misaddressed, requester_pays};
use crate::authenticator::Authentication;
use crate::context::OpContext;
use crate::exchange::Exchange;
use crate::layers::AuthenticatedRequest;
use crate::operation::S3Request;
use crate::ops;
use crate::reply::{self, Reply};

#[derive(Clone)]
pub(crate) struct S3Service;

impl Service<AuthenticatedRequest> for S3Service {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: AuthenticatedRequest) -> Self::Future {
        async move {
            let exchange = Arc::clone(&request.exchange);
            let answer = respond(request).await;
            Ok(answer.map_or_else(|error| exchange.refuse(error), |reply| reply.map(Body::new)))
        }
        .boxed()
    }
}

async fn respond(request: AuthenticatedRequest) -> Result<Reply, S3Error> {
    let AuthenticatedRequest { exchange, mut head, authentication, signing } = request;
    head.apply_query_headers()?;
    let operation = dispatch(&head)?;
    exchange.log().set_operation(&head, operation);
    let context = exchange.policy_context(&head, signing)?;
    let is_logged = match &mut exchange.log().access {
        Some(entry) => {
            entry.set_signing(&context);
            true
        }
        // A form upload's bucket depends on the signer's volume, and the signer is named in the
        // body. Until the body has been read, assume that the bucket has an access log.
        None => operation == S3Operation::PostObject,
    };
    let is_anonymous = authentication.is_anonymous();
    let authentication =
        Authentication { by: authentication.by.with_context(context), ..authentication };
    let request = S3Request { head, payload: authentication.payload, is_anonymous };
    let mut cx = exchange.start_operation(authentication, is_logged);
    let mut result = perform(operation, &request, &mut cx).await;
    if let Ok(reply) = &mut result {
        report_charge(&cx, &request, reply).await;
    }
    record_form(&exchange, &request, &mut cx);
    exchange.finish_operation(cx);
    result
}

async fn perform(
    operation: S3Operation,
    request: &S3Request,
    cx: &mut OpContext,
) -> Result<Reply, S3Error> {
    // These checks apply to all operations. A header that no operation implements is always
    // rejected.
    reject_unsupported_headers(request)?;
    encryption::check_headers(operation, request)?;
    cx.check_key_transport(request)?;
    reject_unsupported_conditions(operation, request)?;
    misaddressed::refuse(request, cx).await?;
    ops::perform(operation, request, cx).await
}

/// Adds a header to the response if the requester agreed to pay and is charged for the request.
async fn report_charge(cx: &OpContext, request: &S3Request, reply: &mut Reply) {
    let buckets = requester_pays::buckets(request);
    if !buckets.is_empty()
        && requester_pays::is_charged(&cx.shared, &cx.ids, buckets, cx.user()).await
    {
        reply::set(reply.headers_mut(), "x-amz-request-charged", "requester");
    }
}

/// Records the bucket, key and signer determined from a form's body.
fn record_form(exchange: &Exchange, request: &S3Request, cx: &mut OpContext) {
    if let Some(bucket) = cx.bucket.take() {
        let is_known = exchange.log().bucket.as_ref() == Some(&bucket);
        if !is_known {
            let head = RequestHead { home: cx.authentication.home.clone(), ..request.head.clone() };
            exchange.set_target(&head);
            exchange.log().set_operation(&head, S3Operation::PostObject);
        }
    }
    if let Some(key) = &cx.key {
        let mut log = exchange.log();
        log.set_key(key);
        log.set_requester(&cx.authentication);
    }
}
