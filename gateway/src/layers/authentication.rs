//! Authenticates S3 requests, and passes only authenticated requests to the inner service.
//!
//! IAM calls and website requests bypass this layer: IAM signatures cover the body, and website
//! requests are unsigned.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use gateway_core::{RequestHead, S3Error};
use http::Method;
use http::request::Parts;
use tower::{Layer, Service};

use crate::authenticator::Authentication;
use crate::exchange::Exchange;
use crate::request_context::Signing;

#[derive(Clone)]
pub(crate) struct AuthenticationLayer;

impl<S> Layer<S> for AuthenticationLayer {
    type Service = Authenticate<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Authenticate { inner }
    }
}

/// A request that is either validly signed or anonymous.
pub(crate) struct AuthenticatedRequest {
    pub(crate) exchange: Arc<Exchange>,
    /// Head of the request, with its home volume already set.
    pub(crate) head: RequestHead,
    pub(crate) authentication: Authentication,
    /// `None` if the request is not signed.
    pub(crate) signing: Option<Signing>,
}

#[derive(Clone)]
pub(crate) struct Authenticate<S> {
    inner: S,
}

impl<S> Service<Request> for Authenticate<S>
where
    S: Service<AuthenticatedRequest, Response = Response, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send,
{
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let exchange = Exchange::from_request(&request);
        let mut inner = self.inner.clone();
        async move {
            let (head, _) = request.into_parts();
            match authenticate(&exchange, head).await {
                Ok((head, authentication)) => {
                    let signing = if authentication.is_anonymous() {
                        None
                    } else {
                        Signing::from_head(&head)
                    };
                    inner
                        .call(AuthenticatedRequest { exchange, head, authentication, signing })
                        .await
                }
                Err(error) => Ok(exchange.refuse(error)),
            }
        }
        .boxed()
    }
}

async fn authenticate(
    exchange: &Exchange,
    head: Parts,
) -> Result<(RequestHead, Authentication), S3Error> {
    let authenticator = &exchange.shared.authenticator;
    let mut head =
        RequestHead::parse(head.method, &head.uri, head.headers, &exchange.shared.addressing)?;
    let authenticated = if head.method == Method::OPTIONS {
        // A preflight is not signed, but it may be for a presigned URL. The access key in that URL
        // determines the bucket's volume.
        let claimed_key = authenticator.claimed_key(&head);
        let home = authenticator.claimed_home(claimed_key, exchange.ids.next()).await;
        Ok(Authentication { home: home.flatten(), ..Authentication::anonymous_requester() })
    } else {
        authenticator
            .authenticate(&head, exchange.arrival.client.address, exchange.ids.next())
            .await
    };
    match authenticated {
        Ok(authentication) => {
            head.home = authentication.home.clone();
            exchange.set_target(&head);
            exchange.log().set_requester(&authentication);
            Ok((head, authentication))
        }
        Err(error) => {
            let claimed_key = authenticator.claimed_key(&head);
            let (client, id) = (exchange.arrival.client.address, exchange.ids.next());
            let attribute = |home| {
                head.home = home;
                exchange.set_target(&head);
            };
            Err(authenticator.refuse(error, claimed_key, client, id, attribute).await)
        }
    }
}
