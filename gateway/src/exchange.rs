//! Per-request state, shared by the router's layers and the service that they wrap.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use gateway_core::error::ErrorContext;
use gateway_core::proxies::{Client, Peer};
use gateway_core::{RequestHead, S3Error};
use http::{Method, Uri};
use om_api::RequestContext;
use parking_lot::{Mutex, MutexGuard};

use crate::access_log::Arrival;
use crate::authenticator::{Authentication, claimed_access_key};
use crate::context::{CallIds, OpContext, Shared};
use crate::data::RequestBody;
use crate::error_response::{Refused, s3_error, website_error};
use crate::iam;
use crate::request_context::{self, Signing};
use crate::request_log::RequestLog;

/// Kind of listener that accepted a request. Listeners store it in the request's extensions. A
/// request without a kind counts as an S3 request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ListenerKind {
    #[default]
    S3,
    /// Serves buckets as websites.
    Website,
}

/// The service that handles a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Endpoint {
    S3,
    /// IAM and STS, which are also served on the S3 endpoint.
    Iam,
    Website,
}

impl Endpoint {
    fn for_request(request: &Request) -> Self {
        match request.extensions().get().copied().unwrap_or_default() {
            ListenerKind::Website => Self::Website,
            ListenerKind::S3
                if iam::is_call(request.method(), request.uri().path(), request.headers()) =>
            {
                Self::Iam
            }
            ListenerKind::S3 => Self::S3,
        }
    }
}

/// Placeholder client for a request without connection info. It has no address, so it never matches
/// a policy's IP allowlist.
const UNKNOWN_CLIENT: Client = Client { address: None, is_secure: false, tls: None };

/// Per-request state, kept until the response has been fully sent.
/// [`crate::layers::RequestIdLayer`] creates it.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub(crate) shared: Arc<Shared>,
    pub(crate) endpoint: Endpoint,
    pub(crate) ids: CallIds,
    /// Request id as it appears in responses and logs.
    pub(crate) request_id: String,
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    /// The remote peer. `None` if there is no connection, as in tests.
    pub(crate) peer: Option<Peer>,
    pub(crate) arrival: Arrival,
    /// The request's body. `None` while a service is reading it, and after it has been discarded.
    body: Mutex<Option<RequestBody>>,
    log: Mutex<RequestLog>,
}

impl Exchange {
    pub(crate) fn start(shared: &Arc<Shared>, request: &Request) -> Arc<Self> {
        let began = Instant::now();
        let ids = CallIds::new(shared.entropy.request_id());
        let peer = request.extensions().get::<ConnectInfo<Peer>>().map(|ConnectInfo(peer)| *peer);
        let client = peer.map_or(UNKNOWN_CLIENT, |peer| {
            shared.config.trusted_proxies.client(peer, request.headers())
        });
        Arc::new(Self {
            endpoint: Endpoint::for_request(request),
            request_id: ids.request().to_string(),
            ids,
            method: request.method().clone(),
            uri: request.uri().clone(),
            peer,
            arrival: Arrival { version: request.version(), client, at: shared.clock.now(), began },
            body: Mutex::default(),
            log: Mutex::default(),
            shared: Arc::clone(shared),
        })
    }

    /// Returns the state of a request that has passed through the outermost layer.
    pub(crate) fn from_request(request: &Request) -> Arc<Self> {
        let exchange = request.extensions().get::<Arc<Self>>();
        Arc::clone(
            exchange.expect("RequestIdLayer is the outermost layer and starts every exchange"),
        )
    }

    /// Locks and returns the log records of this request. Drop the guard before you call any other
    /// method of the exchange, because many of them take the same lock.
    pub(crate) fn log(&self) -> MutexGuard<'_, RequestLog> {
        self.log.lock()
    }

    /// Stores the request body for the service to take. Called again after the service finishes, to
    /// put back the unread remainder.
    pub(crate) fn store_body(&self, body: RequestBody) {
        *self.body.lock() = Some(body);
    }

    /// Takes the body. Returns `None` if the rest of it can no longer be read, in which case the
    /// connection cannot be reused.
    pub(crate) fn remove_body(&self) -> Option<RequestBody> {
        self.body.lock().take()
    }

    /// Takes the request body. Only the service that handles the request may call this.
    pub(crate) fn take_body(&self) -> RequestBody {
        self.remove_body().expect("DrainLayer stores the body, and one service takes it")
    }

    /// Records the request's bucket and key. The home volume in `head` must already be set.
    pub(crate) fn set_target(&self, head: &RequestHead) {
        self.log().set_target(&self.shared.access_logs, head, self.arrival);
    }

    /// Returns the request context that policy conditions are evaluated against.
    pub(crate) fn policy_context(
        &self,
        head: &RequestHead,
        signing: Option<Signing>,
    ) -> Result<RequestContext, S3Error> {
        let (region, now) = (self.shared.config.region.name(), self.shared.clock.now());
        let mut context =
            request_context::from_head(head, self.arrival.client, region, signing, now)?;
        context.request = Some(self.ids.request());
        context.is_logged = self.log().access.as_ref().is_some_and(|entry| entry.asks_for_acl());
        Ok(context)
    }

    /// Creates the operation's context, which owns the request body until
    /// [`Self::finish_operation`].
    pub(crate) fn start_operation(
        &self,
        authentication: Authentication,
        is_logged: bool,
    ) -> OpContext {
        OpContext {
            shared: Arc::clone(&self.shared),
            authentication,
            ids: self.ids.clone(),
            body: self.take_body(),
            key: None,
            bucket: None,
            log_details: is_logged.then(Mutex::default),
        }
    }

    pub(crate) fn finish_operation(&self, cx: OpContext) {
        if let Some((entry, details)) = self.log().access.as_mut().zip(cx.log_details) {
            entry.set_details(details.into_inner());
        }
        self.store_body(cx.body);
    }

    /// Records the error and renders it in the endpoint's error format.
    pub(crate) fn refuse(&self, refused: impl Into<Refused>) -> Response {
        let Refused { error, own_page } = refused.into();
        let has_bucket = {
            let mut log = self.log();
            log.audit.error = Some(error.code().as_str());
            if log.audit.access_key.is_none() {
                log.audit.claimed_access_key = claimed_access_key(&error);
            }
            log.bucket.is_some()
        };
        let answering = ErrorContext {
            resource: self.uri.path(),
            request_id: &self.request_id,
            host_id: &self.shared.host_id,
        };
        let is_head = self.method == Method::HEAD;
        let reply = match self.endpoint {
            Endpoint::S3 | Endpoint::Iam => {
                let region = has_bucket.then(|| self.shared.config.region.name());
                s3_error(&error, answering, is_head, region)
            }
            Endpoint::Website => website_error(&error, own_page.as_ref(), answering, is_head),
        };
        reply.map(Body::new)
    }
}
