//! Middleware for every request to the admin listener: assigns a request id, renders error
//! responses, and writes a line to the audit log.
//!
//! Health checks and scrapes are not audited. They arrive every second and would drown out the
//! lines that matter.

use std::borrow::Cow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Query};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, Uri, header, request};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use gateway::{
    AuditParameters, AuditRecord, IamRecord, Peer, RequestHandler, S3Error, Signer,
    claimed_access_key,
};
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use om_api::Requester;
use tracing::error;
use types::RequestId;

use super::Admin;
use super::failure::Failure;

/// Request id for log correlation. RPCs made on behalf of the request share its id prefix.
#[derive(Debug)]
pub(super) struct Trace {
    base: u128,
    calls: AtomicU64,
    signer: OnceLock<Signer>,
    /// Access key claimed by a request with an invalid signature.
    claimed: OnceLock<String>,
}

impl Trace {
    fn new(random: u128) -> Self {
        Self {
            base: random & !0xff_ffff,
            calls: AtomicU64::new(1),
            signer: OnceLock::new(),
            claimed: OnceLock::new(),
        }
    }

    pub(super) fn from_request(request: &request::Parts) -> Option<&Self> {
        request.extensions.get::<Arc<Self>>().map(Arc::as_ref)
    }

    /// The request id, which is also returned to the client.
    pub(super) fn id(&self) -> RequestId {
        RequestId::from_u128(self.base)
    }

    pub(super) fn next_id(&self) -> RequestId {
        RequestId::from_u128(self.base | u128::from(self.calls.fetch_add(1, Ordering::Relaxed)))
    }

    pub(super) fn signed_by(&self, signer: &Signer) {
        let _ = self.signer.set(signer.clone());
    }

    pub(super) fn refused(&self, signature: &S3Error) {
        if let Some(claimed) = claimed_access_key(signature) {
            let _ = self.claimed.set(claimed);
        }
    }
}

/// Original URI that the client signed, if the web console has rewritten it to a route of this
/// listener.
#[derive(Debug, Clone)]
pub(crate) struct SignedUri(pub(crate) Uri);

impl SignedUri {
    pub(super) fn from_request(request: &request::Parts) -> Option<&Uri> {
        request.extensions.get().map(|Self(uri)| uri)
    }
}

#[derive(Clone)]
pub(crate) struct AdminListener {
    router: TowerToHyperService<Router>,
    admin: Arc<Admin>,
}

impl AdminListener {
    pub(crate) fn for_admin(admin: Arc<Admin>) -> Self {
        let router = super::router(admin.operations.is_some()).with_state(Arc::clone(&admin));
        Self { router: TowerToHyperService::new(router), admin }
    }
}

impl RequestHandler for AdminListener {
    fn gauge(&self) -> &'static str {
        "admin_connections"
    }

    fn handle(&self, peer: Peer, request: Request<Incoming>) -> BoxFuture<'_, Response<Body>> {
        let listener = self.clone();
        // Handle the request in a separate task. That way it completes and is audited even if the
        // client disconnects, and a panic affects only this request.
        let answered = tokio::spawn(async move { listener.answer(peer, request).await });
        async move {
            answered.await.unwrap_or_else(|panicked| {
                error!(%panicked, "a request to the admin listener failed");
                Failure::of_status(StatusCode::INTERNAL_SERVER_ERROR).answer("-")
            })
        }
        .boxed()
    }
}

impl AdminListener {
    async fn answer(&self, peer: Peer, mut request: Request<Incoming>) -> Response<Body> {
        let began = Instant::now();
        let trace = Arc::new(Trace::new(self.admin.entropy.u128()));
        let request_id = RequestId::from_u128(trace.base).to_string();
        let path = request.uri().path().to_owned();
        let parameters = if is_ours(&path) { parameters(request.uri()) } else { Vec::new() };
        let agent = request.headers().get(header::USER_AGENT).and_then(|value| value.to_str().ok());
        let mut record = AuditRecord {
            time: self.admin.clock.now(),
            request_id: request_id.clone(),
            remote: peer.address.to_string().into(),
            method: request.method().as_str().into(),
            operation: iam_action(&path, &parameters)
                .or_else(|| operation(request.method(), &path).map(Into::into)),
            user_agent: agent.map(str::to_owned),
            ..AuditRecord::default()
        };
        request.extensions_mut().insert(ConnectInfo(peer));
        request.extensions_mut().insert(Arc::clone(&trace));
        let mut response = match self.router.call(request).await {
            Ok(response) => response,
            Err(never) => match never {},
        };
        let status = response.status();
        let is_probe = path == "/metrics" || path.starts_with("/health/");
        let is_answered =
            status.is_success() || (is_probe && status == StatusCode::SERVICE_UNAVAILABLE);
        let call = response.extensions().get::<Arc<IamRecord>>().cloned();
        if let Some(call) = &call {
            IamRecord::clone(call).write_to(&mut record);
        }
        if !is_answered && call.is_none() {
            let failure = response
                .extensions()
                .get::<Failure>()
                .cloned()
                .unwrap_or_else(|| Failure::of_status(status));
            record.error = Some(failure.code());
            response = failure.answer(&request_id);
        }
        if let Ok(id) = HeaderValue::from_str(&request_id) {
            response.headers_mut().insert("x-amz-request-id", id);
        }
        if let Some(operations) = self.admin.operations.as_ref().filter(|_| !is_probe) {
            if let Some(Signer { by, user }) = trace.signer.get() {
                record.user = Some(user.0.as_str().into());
                record.access_key = match by {
                    Requester::Signed { access_key, .. } => Some(access_key.0.as_str().into()),
                    Requester::Anonymous { .. }
                    | Requester::System
                    | Requester::LogDelivery { .. } => None,
                };
                record.parameters = AuditParameters::new(&parameters);
            } else if let Some(claimed) = trace.claimed.get() {
                record.claimed_access_key = Some(claimed.clone());
            }
            record.path =
                Some(percent_encoding::percent_decode_str(&path).decode_utf8_lossy().into_owned());
            record.status = response.status().as_u16();
            record.milliseconds = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
            operations.audit.record(record.to_line());
        }
        response
    }
}

/// Whether this is an admin path. For these paths the audit log records the query string, which
/// shows what was changed and never contains secrets.
fn is_ours(path: &str) -> bool {
    path.starts_with("/admin/v1/") || path.starts_with("/secret") || path == "/delegation-token"
}

fn parameters(uri: &Uri) -> Vec<(String, String)> {
    Query::try_from_uri(uri).map(|Query(parameters)| parameters).unwrap_or_default()
}

/// Returns the audit log name for an IAM call, for example `iam:CreateUser`. Calls from AWS clients
/// get the same names.
fn iam_action(path: &str, parameters: &[(String, String)]) -> Option<Cow<'static, str>> {
    let (_, action) =
        parameters.iter().find(|(name, _)| path == "/admin/v1/iam" && name == "Action")?;
    let is_name = action.len() <= 64 && action.bytes().all(|byte| byte.is_ascii_alphanumeric());
    is_name.then(|| format!("iam:{action}").into())
}

/// Operation name in the audit log.
fn operation(method: &Method, path: &str) -> Option<&'static str> {
    let is_secret = path == "/secret" || path.starts_with("/secret/");
    Some(match (method.as_str(), path) {
        ("PUT" | "POST", _) if is_secret => "AdminCreateSecret",
        ("DELETE", _) if is_secret => "AdminRevokeSecret",
        ("POST", "/delegation-token") => "AdminGetDelegationToken",
        ("PUT", "/delegation-token") => "AdminRenewDelegationToken",
        ("DELETE", "/delegation-token") => "AdminCancelDelegationToken",
        ("GET", "/delegation-token") => "AdminListDelegationTokens",
        ("GET", "/admin/v1/status") => "AdminStatus",
        ("GET", "/admin/v1/om/roles") => "AdminOmRoles",
        ("POST", "/admin/v1/om/transfer") => "AdminOmTransfer",
        ("GET", "/admin/v1/scm/roles") => "AdminScmRoles",
        ("POST", "/admin/v1/scm/transfer") => "AdminScmTransfer",
        ("GET", "/admin/v1/scm/safe-mode") => "AdminSafeMode",
        ("DELETE", "/admin/v1/scm/safe-mode") => "AdminLeaveSafeMode",
        ("GET", "/admin/v1/scm/pipelines") => "AdminPipelines",
        ("GET", "/admin/v1/scm/containers") => "AdminContainers",
        ("GET", "/admin/v1/datanodes") => "AdminDatanodes",
        ("POST", "/admin/v1/datanodes/decommission") => "AdminDecommission",
        ("DELETE", "/admin/v1/datanodes/decommission") => "AdminRecommission",
        ("GET", "/admin/v1/accounts") => "AdminListAccounts",
        ("PUT", "/admin/v1/accounts") => "AdminCreateAccount",
        ("POST", "/admin/v1/accounts") => "AdminUpdateAccount",
        ("DELETE", "/admin/v1/accounts") => "AdminDeleteAccount",
        ("GET", "/admin/v1/volumes") => "AdminListVolumes",
        ("PUT", "/admin/v1/volumes") => "AdminCreateVolume",
        ("POST", "/admin/v1/volumes") => "AdminSetVolumeOwner",
        ("DELETE", "/admin/v1/volumes") => "AdminDeleteVolume",
        ("GET", "/admin/v1/quota") => "AdminGetQuota",
        ("POST", "/admin/v1/quota") => "AdminSetQuota",
        ("GET", "/serviceList") => "AdminServiceList",
        ("GET", "/changes") => "AdminChanges",
        ("GET", "/snapshot") => "AdminSnapshot",
        ("POST", "/admin/v1/iam") => "AdminIam",
        ("GET", "/admin/v1/acl") => "AdminGetAcl",
        ("POST", "/admin/v1/acl") => "AdminAddAcl",
        ("DELETE", "/admin/v1/acl") => "AdminRemoveAcl",
        ("PUT", "/admin/v1/acl") => "AdminSetAcl",
        ("GET", "/admin/v1/explain") => "AdminExplain",
        _ => return None,
    })
}
