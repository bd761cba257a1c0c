//! Request middleware, one `tower` layer per file. `docs/router.md` lists the layers in order.
//!
//! Layers must be cheap to clone, because axum clones them for every request. They share the state
//! of a request through its [`Exchange`](crate::exchange::Exchange).

mod audit;
mod authentication;
mod cors;
mod drain;
mod health;
mod limits;
mod panics;
mod request_id;

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::response::Response;
use pin_project_lite::pin_project;

pub(crate) use audit::AuditLayer;
pub(crate) use authentication::{Authenticate, AuthenticatedRequest, AuthenticationLayer};
pub(crate) use cors::CorsLayer;
pub(crate) use drain::DrainLayer;
pub(crate) use health::{HealthLayer, ReadyCheck};
pub(crate) use limits::{LimitsLayer, MAX_HEADER_BYTES};
pub(crate) use panics::PanicLayer;
pub(crate) use request_id::RequestIdLayer;

/// A transformation that a layer applies to the inner service's response.
trait ResponseChange {
    fn apply(self, response: Response) -> Response;
}

pin_project! {
    /// Future for layers that only modify the response. Avoids allocating a boxed future.
    pub(crate) struct ChangedResponse<F, C> {
        #[pin]
        inner: F,
        change: Option<C>,
    }
}

impl<F, C> ChangedResponse<F, C> {
    fn new(inner: F, change: C) -> Self {
        Self { inner, change: Some(change) }
    }
}

impl<F, C> Future for ChangedResponse<F, C>
where
    F: Future<Output = Result<Response, Infallible>>,
    C: ResponseChange,
{
    type Output = Result<Response, Infallible>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        let Ok(response) = ready!(this.inner.poll(cx));
        let change = this.change.take().expect("a future is not polled after it has completed");
        Poll::Ready(Ok(change.apply(response)))
    }
}
