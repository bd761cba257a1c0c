//! Admin listener routes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::{ConnectInfo, Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router};
use gateway::{AuditSink, Authenticator, Client, IamEndpoint, Limits, Peer};
use om_api::{Om, OmOverview, RequestContext, Requester};
use rpc::CallContext;
use runtime::{Clock, Entropy, Shutdown};
use scm_api::{
    ContainerPageRequest, DatanodeClock, DatanodeInfo, DatanodeState, Decommission,
    DecommissionAction, Scm, ScmOverview,
};
use serde::Deserialize;
use serde_json::{Value, json};
use server_process::Metrics;
use sha2::{Digest, Sha256};
use types::{ContainerId, MemberId, RequestId};

use super::view;
use crate::admin::routes::failure::Failure;
use crate::admin::routes::listener::Trace;
use crate::cluster::clocks::{self, ClusterClock};
use crate::tls::Listener;

mod accounts;
mod acls;
mod events;
mod failure;
mod followers;
mod hosts;
mod iam;
mod kms;
mod listener;
mod members;
mod secrets;
mod services;
mod tokens;
mod volumes;

pub(crate) use hosts::{S3Hosts, is_address};
pub(crate) use listener::{AdminListener, SignedUri};
pub(crate) use members::MemberClients;

/// Whether this process is ready to serve requests.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    ready: AtomicBool,
    ended: AtomicBool,
}

impl Readiness {
    pub(crate) fn set(&self, ready: bool) {
        self.ready.store(ready, Ordering::Release);
        metrics::gauge!("process_ready").set(f64::from(u8::from(self.is_ready())));
    }

    /// Marks the process as shutting down, which permanently overrides the readiness watcher.
    pub(crate) fn end(&self) {
        self.ended.store(true, Ordering::Release);
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Acquire) && !self.ended.load(Ordering::Acquire)
    }
}

/// Backends that serve signed requests. Present only on single servers and gateways.
pub(crate) struct Operations {
    pub(crate) om: Arc<dyn Om>,
    pub(crate) scm: Arc<dyn Scm>,
    pub(crate) om_members: MemberClients<dyn Om>,
    pub(crate) scm_members: MemberClients<dyn Scm>,
    pub(crate) authenticator: Arc<Authenticator>,
    /// The S3 endpoint's hosts. Requests signed for any of them are not accepted as admin requests.
    pub(crate) s3: S3Hosts,
    pub(crate) iam: IamEndpoint,
    /// Receives an audit record for each request.
    pub(crate) audit: Arc<dyn AuditSink>,
}

pub(crate) struct Admin {
    pub(crate) ready: Arc<Readiness>,
    pub(crate) metrics: Metrics,
    /// Bearer token that lets other machines read the metrics without a signature.
    pub(crate) metrics_token: Option<String>,
    pub(crate) clock: Arc<dyn Clock>,
    /// `None` on a single server.
    pub(crate) cluster_clock: Option<Arc<ClusterClock>>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) operations: Option<Operations>,
}

const CALL_TIMEOUT: Duration = Duration::from_secs(15);
const CONTAINERS_PER_PAGE: u32 = 1000;
/// Sized for health checks, scrapes and a few administrators. Anything beyond that is a
/// misconfiguration or an attack, and must not exhaust the process's file descriptors.
const LIMITS: Limits = Limits {
    connections: 256,
    connections_per_address: 128,
    header_timeout: Duration::from_secs(10),
    keep_alive: Duration::from_secs(30),
    idle_timeout: Duration::from_secs(30),
    drain_timeout: Duration::from_secs(15),
};

pub(crate) async fn serve(
    listener: Listener,
    admin: Arc<Admin>,
    shutdown: Shutdown,
) -> std::io::Result<()> {
    let handler = Arc::new(AdminListener::for_admin(admin));
    gateway::serve(listener.tcp, listener.tls, LIMITS, &shutdown, handler).await;
    Ok(())
}

fn router(has_operations: bool) -> Router<Arc<Admin>> {
    let router = Router::new()
        .route("/health/live", get(|| async { "live\n" }))
        .route("/health/ready", get(ready))
        .route("/metrics", get(metrics));
    if !has_operations {
        return router.fallback(async || Failure::not_here().into_response());
    }
    router
        .route("/secret", any(secrets::own))
        .route("/secret/{user}", any(secrets::for_user))
        .route("/delegation-token", any(tokens::tokens))
        .route("/admin/v1/status", get(status))
        .route("/admin/v1/om/roles", get(om_roles))
        .route("/admin/v1/om/transfer", any(om_transfer))
        .route("/admin/v1/om/clock", any(confirm_clock))
        .route("/admin/v1/scm/roles", get(scm_roles))
        .route("/admin/v1/scm/transfer", any(scm_transfer))
        .route("/admin/v1/scm/safe-mode", any(safe_mode))
        .route("/admin/v1/scm/pipelines", get(pipelines))
        .route("/admin/v1/scm/containers", get(containers))
        .route("/admin/v1/datanodes", get(datanodes))
        .route("/admin/v1/datanodes/decommission", any(decommission))
        .route("/admin/v1/accounts", any(accounts::accounts))
        .route("/admin/v1/volumes", any(volumes::volumes))
        .route("/admin/v1/quota", any(volumes::quota))
        .route("/serviceList", get(services::services))
        .route("/changes", get(followers::changes))
        .route("/snapshot", get(followers::snapshot))
        .route("/admin/v1/kms/keys", any(kms::keys))
        .route("/admin/v1/iam", any(iam::asked))
        .route("/admin/v1/acl", any(acls::acl))
        .route("/admin/v1/explain", get(iam::explain))
        .route("/", any(iam::wire))
        .route("/admin/v1/notifications", any(events::undelivered))
}

type Reply = Result<Json<Value>, Failure>;
/// The request line and headers. Only a few routes need the body.
type Request = axum::http::request::Parts;

async fn ready(State(admin): State<Arc<Admin>>) -> Response {
    if admin.ready.is_ready() {
        "ready\n".into_response()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not ready\n").into_response()
    }
}

async fn metrics(
    State(admin): State<Arc<Admin>>,
    ConnectInfo(from): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    let is_local = from.address.ip().to_canonical().is_loopback() && hosts::is_local(&request);
    let is_allowed = is_local || admin.has_metrics_token(&request);
    if !is_allowed || SignedUri::from_request(&request).is_some() {
        // Metrics contain no secrets, but they reveal a cluster's names and load, so requests from
        // other machines must be signed.
        if let Err(failure) = admin.administrator(&request).await {
            return failure.into_response();
        }
    }
    admin.metrics.render().into_response()
}

impl Admin {
    /// Whether the request carries the metrics token. Compares hashes to prevent timing attacks.
    fn has_metrics_token(&self, request: &Request) -> bool {
        let token = self.metrics_token.as_ref().filter(|token| !token.is_empty());
        let Some(token) = token else { return false };
        let given = request.headers.get(header::AUTHORIZATION);
        let given = given.and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        given.is_some_and(|given| Sha256::digest(given) == Sha256::digest(token.as_bytes()))
    }

    fn operations(&self) -> Result<&Operations, Failure> {
        self.operations.as_ref().ok_or(Failure::not_here())
    }

    fn context(&self, request: &Request) -> CallContext {
        self.context_within(request, CALL_TIMEOUT)
    }

    fn context_within(&self, request: &Request, timeout: Duration) -> CallContext {
        let id = Trace::from_request(request)
            .map_or_else(|| RequestId::from_u128(self.entropy.u128()), Trace::next_id);
        CallContext::local(id, timeout)
    }

    /// Returns the identity that signed the request.
    async fn signer(&self, request: &Request) -> Result<Requester, Failure> {
        let id = self.context(request).request_id;
        let Operations { authenticator, s3, .. } = self.operations()?;
        let console_uri = SignedUri::from_request(request);
        let uri = console_uri.unwrap_or(&request.uri);
        let peer = request.extensions.get::<ConnectInfo<Peer>>();
        let from = peer.map(|ConnectInfo(from)| from.address.ip());
        let signed = authenticator.signer(&request.method, uri, &request.headers, from, id).await;
        if let Err(refused) = &signed {
            authenticator.delay_refusal(from, refused).await;
        }
        let signer = signed.map_err(|refused| {
            if let Some(trace) = Trace::from_request(request) {
                trace.refused(&refused);
            }
            Failure::signature(refused)
        })?;
        if let Some(trace) = Trace::from_request(request) {
            trace.signed_by(&signer);
        }
        // Skip this check for console requests: an S3 request never has a path under `/_console/`.
        if console_uri.is_none() && s3.are_of(request) {
            Err(Failure::of_s3())
        } else {
            Ok(signer.by.with_context(context_of(request)))
        }
    }

    /// Checks that the signer is a cluster administrator.
    async fn administrator(&self, request: &Request) -> Result<&Operations, Failure> {
        let by = self.signer(request).await?;
        let operations = self.operations()?;
        operations.om.authorize_admin(self.context(request), by).await.map_err(Failure::call)?;
        Ok(operations)
    }
}

/// Returns the request context for evaluating policies.
fn context_of(request: &Request) -> RequestContext {
    let known = RequestContext {
        request: Trace::from_request(request).map(Trace::id),
        ..RequestContext::default()
    };
    let Some(ConnectInfo(from)) = request.extensions.get::<ConnectInfo<Peer>>() else {
        return known;
    };
    let client = Client::direct(*from);
    RequestContext {
        source: client.address,
        is_secure: client.is_secure,
        tls_version: client.tls.map(|tls| tls.version.to_owned()),
        ..known
    }
}

async fn status(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let Operations { om, scm, om_members, scm_members, audit, .. } =
        admin.administrator(&request).await?;
    let within = |timeout| admin.context_within(&request, timeout);
    let (om_overview, om_views) =
        tokio::join!(om.overview(admin.context(&request), ()), members::of_om(om_members, within));
    let (scm_overview, scm_views, datanodes) = tokio::join!(
        scm.overview(admin.context(&request), ()),
        members::of_scm(scm_members, within),
        scm.datanodes(admin.context(&request), ()),
    );
    let datanodes = datanodes.unwrap_or_default();
    let mut problems: Vec<String> = audit.problem().into_iter().collect();
    for (role, views) in [("OM", &om_views), ("SCM", &scm_views)] {
        problems.extend(
            members::silent(views).map(|(endpoint, why)| {
                format!("the {role} at {endpoint} is not responding: {why}")
            }),
        );
        problems.extend(members::without_vote(role, views));
        problems.extend(
            members::problems(views)
                .map(|(endpoint, why)| format!("the {role} at {endpoint}: {why}")),
        );
    }
    if let Err(error) = &om_overview {
        problems.push(format!("the OM is not responding: {error}"));
    }
    if let Err(error) = &scm_overview {
        problems.push(format!("the SCM is not responding: {error}"));
    }
    if let Ok(om) = &om_overview
        && !om.can_write
    {
        problems.push(format!(
            "writes are refused: {}",
            om.cannot_write_because.as_deref().unwrap_or("unknown reason")
        ));
    }
    if let Ok(om) = &om_overview {
        problems.extend((om.failed_reads > 0).then(|| {
            let object = om.unreadable.as_deref().unwrap_or("an unknown object");
            format!(
                "{} reads failed because no replica returned the data, most recently for {object}",
                om.failed_reads
            )
        }));
        problems.extend(
            om.pending_config
                .iter()
                .map(|why| format!("cannot apply the configuration, will retry: {why}")),
        );
    }
    problems.extend(clock_problems(&admin, om_overview.as_ref().ok(), scm_overview.as_ref().ok()));
    if let Ok(scm) = &scm_overview {
        problems.extend(
            scm.safe_mode.is_on.then(|| format!("safe mode: {}", scm.safe_mode.reasons.join(", "))),
        );
        let lost = "damaged or missing on every replica: reads of the affected objects fail";
        for (count, one, many, problem) in [
            (u64::from(scm.dead_datanodes), "datanode is", "datanodes are", "dead"),
            (u64::from(scm.stale_datanodes), "datanode is", "datanodes are", "not responding"),
            (scm.missing, "container has", "containers have", "no replica"),
            (scm.lost_blocks, "block is", "blocks are", lost),
            (scm.damaged_blocks, "block is", "blocks are", "damaged on at least one replica"),
            (scm.under_replicated, "container has", "containers have", "too few replicas"),
        ] {
            let subject = if count == 1 { one } else { many };
            problems.extend((count > 0).then(|| format!("{count} {subject} {problem}")));
        }
    }
    problems.extend(datanodes.iter().flat_map(disk_problems));
    let leader = |views| {
        let roles = members::best(views)?;
        Some(
            roles.members.iter().find(|member| Some(member.id) == roles.leader)?.endpoint.0.clone(),
        )
    };
    Ok(Json(json!({
        "problems": problems,
        "om": om_overview.as_ref().ok().map(view::om),
        "scm": scm_overview.as_ref().ok().map(view::scm),
        "storage": view::storage(&datanodes),
        "om_leader": leader(&om_views),
        "scm_leader": leader(&scm_views),
    })))
}

/// Reports disks that are out of service or had read errors. Dead datanodes are reported elsewhere.
fn disk_problems(datanode: &DatanodeInfo) -> Vec<String> {
    if datanode.state == DatanodeState::Dead {
        return Vec::new();
    }
    let problems = datanode.disks.iter().filter_map(|disk| {
        let problem = match (&disk.failed, disk.read_errors) {
            (Some(why), _) => format!("is out of service: {why}"),
            (None, 0) => return None,
            (None, errors) => format!("returned an I/O error for {errors} reads"),
        };
        Some(format!("disk {} of datanode {} {problem}", disk.path, datanode.name))
    });
    problems.collect()
}

fn clock_problems(
    admin: &Admin,
    om: Option<&OmOverview>,
    scm: Option<&ScmOverview>,
) -> Vec<String> {
    let members = admin.cluster_clock.iter().flat_map(|clock| clock.wrong("this gateway"));
    let datanodes = scm.into_iter().flat_map(|scm| &scm.wrong_clocks);
    let datanodes = datanodes.map(|DatanodeClock { name, ahead_ms }| {
        format!("the clock of the datanode {name} is {}", clocks::describe(*ahead_ms))
    });
    let jump = om.and_then(|om| om.clock_jump.as_ref()).map(|jump| {
        format!(
            "the clock jumped and is {}: object locks and lifecycle rules will use the new time in \
             {} s if the clock does not jump again and all members agree with it. If the new time \
             is correct, run `trioxide admin om confirm-clock` to use it immediately",
            clocks::describe(jump.ahead_ms),
            jump.trusted_in.0.div_ceil(1000),
        )
    });
    members.map(|wrong| wrong.to_string()).chain(datanodes).chain(jump).collect()
}

async fn confirm_clock(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    Failure::unless_post(&request)?;
    let operations = admin.administrator(&request).await?;
    operations.om.confirm_clock(admin.context(&request), ()).await.map_err(Failure::call)?;
    Ok(Json(json!({})))
}

async fn om_roles(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    let views =
        members::of_om(&operations.om_members, |timeout| admin.context_within(&request, timeout))
            .await;
    match members::show(&views) {
        Some(group) => Ok(Json(group)),
        // No member responded in time. Fall back to calling the leader, so that a failure at least
        // yields a useful error.
        None => Ok(Json(view::raft(
            &operations.om.roles(admin.context(&request), ()).await.map_err(Failure::call)?,
        ))),
    }
}

async fn scm_roles(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    let views =
        members::of_scm(&operations.scm_members, |timeout| admin.context_within(&request, timeout))
            .await;
    match members::show(&views) {
        Some(group) => Ok(Json(group)),
        // No member responded in time. Fall back to calling the leader, so that a failure at least
        // yields a useful error.
        None => Ok(Json(view::raft(
            &operations.scm.roles(admin.context(&request), ()).await.map_err(Failure::call)?,
        ))),
    }
}

#[derive(Debug, Deserialize)]
struct TransferTo {
    to: Option<u64>,
}

async fn om_transfer(
    State(admin): State<Arc<Admin>>,
    Query(TransferTo { to }): Query<TransferTo>,
    request: Request,
) -> Reply {
    Failure::unless_post(&request)?;
    let operations = admin.administrator(&request).await?;
    let transfer = om_api::TransferLeadership { to: to.map(MemberId) };
    operations
        .om
        .transfer_leadership(admin.context(&request), transfer)
        .await
        .map_err(Failure::call)?;
    Ok(Json(json!({})))
}

async fn scm_transfer(
    State(admin): State<Arc<Admin>>,
    Query(TransferTo { to }): Query<TransferTo>,
    request: Request,
) -> Reply {
    Failure::unless_post(&request)?;
    let operations = admin.administrator(&request).await?;
    let transfer = scm_api::TransferLeadership { to: to.map(MemberId) };
    operations
        .scm
        .transfer_leadership(admin.context(&request), transfer)
        .await
        .map_err(Failure::call)?;
    Ok(Json(json!({})))
}

async fn safe_mode(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    match request.method.as_str() {
        "GET" => {
            let overview = operations
                .scm
                .overview(admin.context(&request), ())
                .await
                .map_err(Failure::call)?;
            Ok(Json(view::scm(&overview)["safe_mode"].clone()))
        }
        "DELETE" => {
            operations
                .scm
                .leave_safe_mode(admin.context(&request), ())
                .await
                .map_err(Failure::call)?;
            Ok(Json(json!({})))
        }
        _ => Err(Failure::method()),
    }
}

async fn pipelines(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    let pipelines =
        operations.scm.pipelines(admin.context(&request), ()).await.map_err(Failure::call)?;
    Ok(Json(pipelines.iter().map(view::pipeline).collect()))
}

#[derive(Debug, Deserialize)]
struct ContainerQuery {
    #[serde(default)]
    unhealthy: bool,
}

async fn containers(
    State(admin): State<Arc<Admin>>,
    Query(ContainerQuery { unhealthy }): Query<ContainerQuery>,
    request: Request,
) -> Reply {
    let operations = admin.administrator(&request).await?;
    let mut found = Vec::new();
    let mut after: Option<ContainerId> = None;
    loop {
        let ask = ContainerPageRequest { after, limit: CONTAINERS_PER_PAGE };
        let page =
            operations.scm.containers(admin.context(&request), ask).await.map_err(Failure::call)?;
        found.extend(
            page.containers.iter().filter(|c| !unhealthy || !c.is_healthy).map(view::container),
        );
        after = page.containers.last().map(|c| c.id);
        if !page.more || after.is_none() {
            return Ok(Json(Value::Array(found)));
        }
    }
}

async fn datanodes(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    let datanodes =
        operations.scm.datanodes(admin.context(&request), ()).await.map_err(Failure::call)?;
    Ok(Json(datanodes.iter().map(view::datanode).collect()))
}

#[derive(Debug, Deserialize)]
struct DatanodeQuery {
    /// Name or id.
    datanode: String,
    #[serde(default)]
    force: bool,
}

/// POST starts to decommission a datanode, and DELETE returns it to service.
async fn decommission(
    State(admin): State<Arc<Admin>>,
    Query(DatanodeQuery { datanode, force }): Query<DatanodeQuery>,
    request: Request,
) -> Reply {
    let operations = admin.administrator(&request).await?;
    let action = match request.method.as_str() {
        "POST" if force => DecommissionAction::Force,
        "POST" => DecommissionAction::Start,
        "DELETE" => DecommissionAction::Cancel,
        _ => return Err(Failure::method()),
    };
    let change = Decommission { datanode, action };
    operations.scm.decommission(admin.context(&request), change).await.map_err(Failure::call)?;
    Ok(Json(json!({})))
}
