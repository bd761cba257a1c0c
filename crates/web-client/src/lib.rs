//! HTTP client for operator-configured servers: identity providers, webhooks, and the servers that
//! the command line manages.
//!
//! Callers take addresses only from the configuration or the command line, never from a client's
//! request. The client does not follow redirects, limits the size and duration of every response,
//! and always verifies TLS certificates.

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, InvalidMessage, RootCertStore};

pub use rustls::CertificateError;

#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error("{0} is not a valid web address: use an http:// or https:// URL")]
    Address(String),
    #[error("cannot read the certificates in {0}: {1}")]
    Certificates(PathBuf, String),
    #[error("the server did not respond in time")]
    TimedOut,
    #[error("cannot connect: {}", root_cause(.0))]
    Connect(legacy::Error),
    #[error("the server does not speak TLS")]
    NotTls,
    #[error("cannot verify the server's certificate: {0}")]
    Certificate(CertificateError),
    /// The connection broke before a response arrived. The server may have handled the request.
    #[error("the request failed: {}", root_cause(.0))]
    Exchange(legacy::Error),
    #[error("the response is incomplete or longer than {0} bytes")]
    Body(usize),
}

/// Limits for a request and its response.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub timeout: Duration,
    pub max_bytes: usize,
}

/// Limits for the pool of idle connections.
#[derive(Debug, Clone, Copy)]
struct IdleLimits {
    /// Idle timeout. Many servers close idle connections after a minute, and a request that races
    /// with the close fails, so the client closes its connections sooner.
    timeout: Duration,
    per_server: usize,
}

const IDLE: IdleLimits = IdleLimits { timeout: Duration::from_secs(30), per_server: 8 };

/// HTTP client. Clones share a connection pool.
#[derive(Clone)]
pub struct WebClient {
    tls: Arc<ClientConfig>,
    http: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
}

impl std::fmt::Debug for WebClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WebClient")
    }
}

/// Parses an address from the configuration and checks that it is an `http` or `https` URL with a
/// host.
pub fn check_address(address: &str) -> Result<Uri, WebError> {
    let uri = address.parse().ok().filter(is_web);
    uri.ok_or_else(|| WebError::Address(address.to_owned()))
}

fn is_web(uri: &Uri) -> bool {
    let has_host = uri.host().is_some_and(|host| !host.is_empty());
    matches!(uri.scheme_str(), Some("http" | "https")) && has_host
}

impl WebClient {
    /// Creates a client that trusts the system's certificate authorities and those in the given
    /// files.
    pub fn new(authorities: &[PathBuf]) -> Result<Self, WebError> {
        Self::with_idle_limits(authorities, IDLE)
    }

    fn with_idle_limits(authorities: &[PathBuf], idle: IdleLimits) -> Result<Self, WebError> {
        let roots = roots(authorities)?;
        let tls = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
        let tls = Arc::new(tls);
        let mut tcp = HttpConnector::new();
        // Allow `https` URLs, because the TLS connector that wraps this one passes them through.
        tcp.enforce_http(false);
        // The request headers and body are written separately. Nagle's algorithm would delay the
        // body until the headers were acknowledged.
        tcp.set_nodelay(true);
        let http = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(idle.timeout)
            .pool_max_idle_per_host(idle.per_server)
            .build(HttpsConnector::from((tcp, Arc::clone(&tls))));
        Ok(Self { tls, http })
    }

    /// Returns the TLS configuration, so that clients of other protocols can use it.
    pub fn tls(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.tls)
    }

    /// Sends a request and reads the whole response. A request is sent only once, so it need not be
    /// idempotent.
    pub async fn send(
        &self,
        request: Request<Full<Bytes>>,
        limits: Limits,
    ) -> Result<Response<Bytes>, WebError> {
        if !is_web(request.uri()) {
            return Err(WebError::Address(request.uri().to_string()));
        }
        tokio::time::timeout(limits.timeout, self.exchange(request, limits.max_bytes))
            .await
            .unwrap_or(Err(WebError::TimedOut))
    }

    pub async fn get(&self, address: &Uri, limits: Limits) -> Result<Response<Bytes>, WebError> {
        let request = Request::get(address.clone()).body(Full::default());
        self.send(request.map_err(|_| WebError::Address(address.to_string()))?, limits).await
    }

    /// Returns a boxed future, so that hyper's client is compiled here and not in every caller.
    fn exchange(
        &self,
        request: Request<Full<Bytes>>,
        max_bytes: usize,
    ) -> Pin<Box<dyn Future<Output = Result<Response<Bytes>, WebError>> + Send + '_>> {
        Box::pin(async move {
            let (head, body) = self.http.request(request).await?.into_parts();
            let body = Limited::new(body, max_bytes).collect().await;
            let body = body.map_err(|_| WebError::Body(max_bytes))?;
            // Yield to the background task that returns the connection to the pool, so that the
            // caller's next request can reuse it.
            tokio::task::yield_now().await;
            Ok(Response::from_parts(head, body.to_bytes()))
        })
    }
}

/// Returns the system's root certificates plus those in the given files.
fn roots(authorities: &[PathBuf]) -> Result<RootCertStore, WebError> {
    let mut roots = RootCertStore::empty();
    for certificate in rustls_native_certs::load_native_certs().certs {
        // Ignore system certificates that cannot be parsed; the others still apply.
        let _ = roots.add(certificate);
    }
    for path in authorities {
        let failed = |why: String| WebError::Certificates(path.clone(), why);
        let before = roots.len();
        for certificate in
            CertificateDer::pem_file_iter(path).map_err(|error| failed(error.to_string()))?
        {
            let certificate = certificate.map_err(|error| failed(error.to_string()))?;
            roots.add(certificate).map_err(|error| failed(error.to_string()))?;
        }
        if roots.len() == before {
            return Err(failed("the file contains no certificate".to_owned()));
        }
    }
    Ok(roots)
}

impl From<legacy::Error> for WebError {
    fn from(error: legacy::Error) -> Self {
        if !error.is_connect() {
            return Self::Exchange(error);
        }
        match root_cause(&error).downcast_ref() {
            // The server's first bytes are not a TLS record.
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => Self::NotTls,
            Some(rustls::Error::InvalidCertificate(why)) => Self::Certificate(why.clone()),
            _ => Self::Connect(error),
        }
    }
}

fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    // `io::Error::source` skips the wrapped error itself, so start with `get_ref`.
    let inner = error.downcast_ref().and_then(io::Error::get_ref);
    let inner = inner.map(|inner| inner as &(dyn Error + 'static)).or_else(|| error.source());
    inner.map_or(error, root_cause)
}

#[cfg(test)]
mod tests;
