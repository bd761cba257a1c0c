//! The web console: one listener, and therefore one origin, for three services.
//!
//! | path | served by |
//! |---|---|
//! | `/_console/` | the files of the console |
//! | `/_console/api/` | the administration interface |
//! | all others | the gateway, with S3, IAM and STS |
//!
//! No bucket name begins with an underscore, so the paths cannot collide. The browser signs every
//! request itself, with the credentials that the user entered. There are no cookies, so a
//! cross-origin page cannot make the browser send an authorized request. The console can do only
//! what its user's policies allow.
//!
//! Objects can contain any HTML. Every response other than the console's own page carries a content
//! security policy that forbids scripts, so an object cannot read the console's credentials.

mod files;
mod hosts;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, Uri, header};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use gateway::{Gateway, Limits, Peer, Region, RequestHandler};
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use runtime::{Entropy, Shutdown};
use serde_json::{Value, json};
use tracing::warn;

use crate::admin::{Admin, AdminListener, SignedUri};
use crate::process::{Failed, Parts};
use crate::tls::{self, Listener};
use hosts::Hosts;
use server_config::{Config, ConsoleAddr};

/// Default port of a single server's console. Ozone's console, Recon, uses the same port.
const DEFAULT_ADDR: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 9888);
const ROOT: &str = "/_console/";
const API: &str = "/_console/api";
/// Limits sized for browser traffic. Each browser opens up to six connections.
const LIMITS: Limits = Limits {
    connections: 1024,
    connections_per_address: 256,
    header_timeout: Duration::from_secs(10),
    keep_alive: Duration::from_secs(75),
    idle_timeout: Duration::from_secs(60),
    drain_timeout: Duration::from_secs(15),
};

/// Whether a process serves the console by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ByDefault {
    On,
    Off,
}

/// Binds the console's listener. `None` means that this process has no console.
pub(crate) async fn listen(
    config: &Config,
    default: ByDefault,
    parts: &Parts,
) -> Result<Option<Listener>, Failed> {
    let open = |address| tls::open(address, &config.console.tls, "console", parts);
    match (config.console.addr, default) {
        (ConsoleAddr::At(address), _) => open(address).await.map(Some),
        (ConsoleAddr::Default, ByDefault::On) => match open(DEFAULT_ADDR).await {
            Ok(listener) => Ok(Some(listener)),
            // The console was not explicitly enabled, so a port conflict must not prevent the
            // server from starting.
            Err(error) => {
                warn!(%error, address = %DEFAULT_ADDR, "starting without the web console: set \
                       console.addr to another address, or to \"off\"");
                Ok(None)
            }
        },
        (ConsoleAddr::Off, _) | (ConsoleAddr::Default, ByDefault::Off) => Ok(None),
    }
}

pub(crate) fn address(listener: Option<&Listener>) -> std::io::Result<Option<SocketAddr>> {
    listener.map(|listener| listener.tcp.local_addr()).transpose()
}

/// Serves the console until shutdown.
pub(crate) fn start(
    listener: Option<Listener>,
    config: &Config,
    region: &Region,
    s3: SocketAddr,
    gateway: &Gateway,
    admin: &Arc<Admin>,
    shutdown: &Shutdown,
) {
    let Some(Listener { tcp, tls }) = listener else { return };
    let console = Arc::new(Console {
        hosts: Hosts::new(config),
        settings: settings(config, region, s3),
        page_policy: page_policy(config),
        entropy: Arc::clone(&admin.entropy),
        admin: AdminListener::for_admin(Arc::clone(admin)),
        s3: TowerToHyperService::new(gateway::router(gateway)),
    });
    let stop = shutdown.clone();
    shutdown.spawn(async move { gateway::serve(tcp, tls, LIMITS, &stop, console).await });
}

struct Console {
    hosts: Hosts,
    /// Settings that the console needs before sign-in.
    settings: Value,
    page_policy: String,
    entropy: Arc<dyn Entropy>,
    admin: AdminListener,
    s3: TowerToHyperService<Router>,
}

/// Part of the console that handles a request.
#[derive(Debug, PartialEq, Eq)]
enum Target<'a> {
    /// The root path, opened in a browser.
    Redirect,
    /// A static file, by name. The empty name refers to the main page.
    File(&'a str),
    /// An admin API request, with its URI rewritten to the admin listener's path.
    Admin(Uri),
    S3,
}

impl Target<'_> {
    fn for_request<B>(request: &Request<B>) -> Target<'_> {
        let path = request.uri().path();
        let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
        if let Some(uri) = admin_uri(request.uri()) {
            return Target::Admin(uri);
        }
        if let Some(name) = path.strip_prefix(ROOT).filter(|_| is_read) {
            return Target::File(name);
        }
        let has = |name, value: &str| {
            request.headers().get(name).is_some_and(|found: &HeaderValue| {
                found.to_str().is_ok_and(|found| found.contains(value))
            })
        };
        // S3 clients also request `/`, to list buckets. They sign the request and do not accept
        // HTML.
        let is_browser = matches!(path, "/" | "/_console")
            && is_read
            && request.uri().query().is_none()
            && !request.headers().contains_key(header::AUTHORIZATION)
            && has(header::ACCEPT, "text/html");
        if is_browser { Target::Redirect } else { Target::S3 }
    }
}

/// Maps a path under [`API`] to the corresponding admin listener path.
fn admin_uri(uri: &Uri) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(API)?;
    rest.starts_with('/').then(|| rest.parse::<PathAndQuery>().ok().map(Uri::from))?
}

impl RequestHandler for Console {
    fn gauge(&self) -> &'static str {
        "console_connections"
    }

    fn handle(&self, peer: Peer, request: Request<Incoming>) -> BoxFuture<'_, Response<Body>> {
        self.answer(peer, request).boxed()
    }
}

impl Console {
    async fn answer(&self, peer: Peer, mut request: Request<Incoming>) -> Response<Body> {
        if !self.hosts.accept(&peer, &request) {
            return without_scripts(unknown_host());
        }
        match Target::for_request(&request) {
            Target::Redirect => without_scripts(redirect()),
            Target::File("") => self.page(),
            Target::File("config") => self.settings(request.headers().get(header::HOST)),
            Target::File(name) => without_scripts(match files::find(name) {
                Some(file) => file.respond(request.headers()),
                None => text(StatusCode::NOT_FOUND, "File not found.\n"),
            }),
            Target::Admin(uri) => {
                let signed = std::mem::replace(request.uri_mut(), uri);
                request.extensions_mut().insert(SignedUri(signed));
                without_scripts(self.admin.handle(peer, request).await)
            }
            Target::S3 => {
                request.extensions_mut().insert(ConnectInfo(peer));
                match self.s3.call(request).await {
                    Ok(response) => without_scripts(response),
                    Err(never) => match never {},
                }
            }
        }
    }

    fn page(&self) -> Response<Body> {
        let nonce = format!("{:032x}", self.entropy.u128());
        let mut response = Response::new(Body::from(files::PAGE.replace("__NONCE__", &nonce)));
        let policy = self.page_policy.replace("__NONCE__", &nonce);
        let headers = response.headers_mut();
        let fixed = [
            (header::CONTENT_TYPE, "text/html; charset=utf-8"),
            (header::CACHE_CONTROL, "no-store"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
        ];
        headers.extend(fixed.map(|(name, value)| (name, HeaderValue::from_static(value))));
        if let Ok(policy) = HeaderValue::try_from(policy) {
            headers.insert(header::CONTENT_SECURITY_POLICY, policy);
        }
        response
    }

    /// Returns the console's settings, including the `Host` header as received. If a proxy changes
    /// this header, the console must sign the changed value.
    fn settings(&self, host: Option<&HeaderValue>) -> Response<Body> {
        let mut settings = self.settings.clone();
        settings["host"] = host.and_then(|host| host.to_str().ok()).into();
        let mut response = Response::new(Body::from(settings.to_string()));
        let kind = HeaderValue::from_static("application/json");
        response.headers_mut().insert(header::CONTENT_TYPE, kind);
        let cache = HeaderValue::from_static("no-store");
        response.headers_mut().insert(header::CACHE_CONTROL, cache);
        without_scripts(response)
    }
}

fn settings(config: &Config, region: &Region, s3: SocketAddr) -> Value {
    let provider = config.console.oidc_client.as_ref().zip(config.oidc.issuers.first());
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "region": region.name(),
        "s3_url": config.console.s3_url,
        "s3_port": s3.port(),
        "s3_tls": config.gateway.tls.cert_file.is_some(),
        "oidc": provider.map(|(client, issuer)| {
            json!({"issuer": issuer, "client": client, "role": config.console.oidc_role})
        }),
    })
}

/// Returns the page's content security policy. The browser accepts only scripts and styles that
/// carry the response's nonce, so it never runs an object from a bucket as a script. The page may
/// contact only this listener, and the identity provider if there is one.
fn page_policy(config: &Config) -> String {
    let provider = config.console.oidc_client.as_ref().and(config.oidc.issuers.first());
    let provider = provider.and_then(|issuer| issuer.parse::<Uri>().ok()).and_then(|issuer| {
        Some(format!(" {}://{}", issuer.scheme_str()?, issuer.authority()?.as_str()))
    });
    format!(
        "default-src 'none'; script-src 'nonce-__NONCE__'; style-src 'nonce-__NONCE__'; \
         img-src 'self' blob: data:; media-src 'self'; connect-src 'self'{}; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'",
        provider.unwrap_or_default()
    )
}

/// Prevents a response from running scripts in the console's origin when a browser opens it.
fn without_scripts(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

fn redirect() -> Response<Body> {
    let mut response = text(StatusCode::TEMPORARY_REDIRECT, "The console is at /_console/.\n");
    response.headers_mut().insert(header::LOCATION, HeaderValue::from_static(ROOT));
    response
}

fn unknown_host() -> Response<Body> {
    text(
        StatusCode::MISDIRECTED_REQUEST,
        "The web console does not recognize this host name. Open it by its IP address, or add the \
         name to the setting console.hosts (TRIOXIDE_CONSOLE_HOSTS).\n",
    )
}

fn text(status: StatusCode, text: &'static str) -> Response<Body> {
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = status;
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: &str, uri: &str, headers: &[(&str, &str)]) -> Request<()> {
        let request = Request::builder().method(method).uri(uri);
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        request.body(()).expect("a request")
    }

    #[test]
    fn only_a_browser_at_the_root_is_redirected() {
        let html = ("accept", "text/html,*/*;q=0.8");
        let is_redirected = |method, uri, headers: &[_]| {
            Target::for_request(&request(method, uri, headers)) == Target::Redirect
        };
        assert!(is_redirected("GET", "/", &[html]));
        assert!(!is_redirected("GET", "/", &[]));
        assert!(!is_redirected("GET", "/", &[html, ("authorization", "AWS4-HMAC-SHA256 …")]));
        assert!(!is_redirected("POST", "/", &[html]));
        assert!(!is_redirected("GET", "/photos/", &[html]));
    }

    #[test]
    fn paths_belong_to_the_console_or_to_a_bucket() {
        assert!(types::BucketName::parse("_console").is_err());
        let status = "/_console/api/admin/v1/status?a=b";
        assert_eq!(
            Target::for_request(&request("GET", status, &[])),
            Target::Admin(Uri::from_static("/admin/v1/status?a=b"))
        );
        assert_eq!(Target::for_request(&request("GET", "/_console/", &[])), Target::File(""));
        for path in ["/console/api/x", "/photos/_console/api/x", "/"] {
            assert_eq!(Target::for_request(&request("GET", path, &[])), Target::S3, "{path}");
        }
    }
}
