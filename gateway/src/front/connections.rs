//! Serves HTTP connections with limits and a graceful shutdown. Used by the S3 listener and by the
//! other listeners that untrusted clients can reach.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use axum::body::Body;
use futures_util::future::BoxFuture;
use gateway_core::proxies::Peer;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use runtime::Shutdown;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tracing::{debug, info, warn};

use super::idle::{HeadLimits, IdleIo};
use super::large_heads;
use super::slow::{Client, Clients};
use super::socket::{HandshakeError, Socket};
use super::table::{AddressIsFull, ConnectionSlot, ConnectionTable, Source};
use super::traffic::{AmbiguousFraming, HeldBody, MAX_HEAD_BYTES, Traffic};
use super::watched::Watch;

/// Maximum number of headers in a request. Enough for 2 KiB of user metadata in short headers, plus
/// all other headers that S3 defines.
pub(crate) const MAX_HEADERS: usize = 256;
/// Size of a connection's read buffer and of its write buffer. hyper's default is three times as
/// large, which is too much with thousands of connections.
const BUFFER_BYTES: usize = 128 << 10;
/// Maximum number of in-flight requests with large headers, across all connections. Each holds
/// about 200 KiB until it ends.
const MAX_LARGE_HEADS: usize = 128;
/// Backoff after a failed accept. If the process has run out of file descriptors, retrying at once
/// would be a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Minimum interval between warnings about refused connections. Operators need to know that an
/// address has reached its limit, but not about every refused connection.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// A listener's connection limits.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub connections: usize,
    /// Maximum number of connections per address. Trusted proxies are exempt.
    pub connections_per_address: usize,
    /// Timeout for receiving the request line and headers. It runs from connection setup for the
    /// first request, and from the first byte for later requests.
    pub header_timeout: Duration,
    /// Time after which an idle connection is closed.
    pub keep_alive: Duration,
    /// Time after which a connection is closed if a pending write makes no progress.
    pub idle_timeout: Duration,
    /// Grace period for requests in progress at shutdown.
    pub drain_timeout: Duration,
}

/// A request head that hyper rejected before it reached the handler.
#[derive(Debug, Clone, Copy)]
pub struct Refusal<'a> {
    /// Status of hyper's own response, which has no body.
    pub status: u16,
    pub head: &'a [u8],
    /// Whether the request head was fully received, meaning that hyper rejected it for its content.
    pub is_whole: bool,
}

/// Request handler for a listener.
pub trait RequestHandler: Send + Sync + 'static {
    /// Returns the name of the metric that counts open connections, `NAME_connections`.
    fn gauge(&self) -> &'static str;

    /// Returns whether this address belongs to a proxy that many clients share. Such an address has
    /// no connection limit.
    fn is_trusted_proxy(&self, address: IpAddr) -> bool {
        let _ = address;
        false
    }

    fn handle(&self, peer: Peer, request: Request<Incoming>) -> BoxFuture<'_, Response<Body>>;

    /// Returns the raw response to send when the request line or headers are rejected. `None` keeps
    /// hyper's default response.
    fn refuse(&self, remote: SocketAddr, refusal: Refusal<'_>) -> Option<Vec<u8>> {
        let _ = (remote, refusal);
        None
    }
}

/// Accepts connections until shutdown starts. Then idle connections are closed immediately, and
/// busy ones after their current response. Returns when all are closed or the drain timeout
/// expires. With `tls`, only TLS connections are served.
///
/// The handler is a trait object, so that the HTTP stack is compiled only in this package.
pub async fn serve(
    listener: TcpListener,
    tls: Option<Arc<ServerConfig>>,
    limits: Limits,
    shutdown: &Shutdown,
    handler: Arc<dyn RequestHandler>,
) {
    let heads = HeadLimits {
        timeout: limits.header_timeout,
        large: Arc::new(Semaphore::new(MAX_LARGE_HEADS)),
    };
    let table = ConnectionTable::new(limits.connections, limits.connections_per_address);
    let clients = Arc::<Clients>::default();
    let requests = Arc::new(AtomicUsize::new(0));
    let tls = tls.map(TlsAcceptor::from);
    let mut server = http1::Builder::new();
    server
        .timer(TokioTimer::new())
        // hyper's header timeout also applies to idle connections, so it is set to the longer
        // keep-alive time. `IdleIo` enforces the real header timeout.
        .header_read_timeout(limits.keep_alive)
        .max_buf_size(BUFFER_BYTES)
        .max_headers(MAX_HEADERS)
        .max_header_size(MAX_HEAD_BYTES);
    let mut warned: Option<Instant> = None;
    loop {
        let accepted = tokio::select! {
            () = shutdown.started() => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, remote)) => {
                // A dual-stack listener reports IPv4 addresses as IPv4-mapped IPv6 addresses.
                // Convert them back.
                let remote = SocketAddr::new(remote.ip().to_canonical(), remote.port());
                let is_proxy = handler.is_trusted_proxy(remote.ip());
                let source =
                    if is_proxy { Source::Proxy(remote.ip()) } else { Source::client(remote.ip()) };
                // If all connections are busy, disconnect slow clients to make room for this one.
                // Further connections wait in the kernel's accept queue, where they cost us
                // nothing.
                let name = listener_name(handler.as_ref());
                let admitted = tokio::select! {
                    biased;
                    admitted = table.admit(source) => admitted,
                    () = shutdown.started() => break,
                    never = clients.make_room(name) => match never {},
                };
                let slot = match admitted {
                    Ok(slot) => slot,
                    Err(AddressIsFull) => {
                        metrics::counter!("connections_refused_total", "listener" => name)
                            .increment(1);
                        if warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                            warned = Some(Instant::now());
                            warn!(
                                address = %remote.ip(),
                                limit = limits.connections_per_address,
                                "connections refused: the address has reached its limit. If it is \
                                 a proxy, add it to gateway.trusted_proxies. Otherwise, you can \
                                 raise gateway.max_connections_per_address"
                            );
                        }
                        continue;
                    }
                };
                let connection = Connection {
                    server: server.clone(),
                    tls: tls.clone(),
                    heads: heads.clone(),
                    idle_timeout: limits.idle_timeout,
                    handler: Arc::clone(&handler),
                    requests: Arc::clone(&requests),
                    shutdown: shutdown.clone(),
                    remote,
                    client: clients.add(source),
                    slot: Arc::new(slot),
                };
                tokio::spawn(connection.run(stream));
            }
            Err(error) => {
                // The process has probably run out of file descriptors. Closing an idle connection
                // frees one.
                table.make_room();
                warn!(%error, "cannot accept a connection, will retry");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    info!(
        requests = requests.load(Ordering::Acquire),
        "shutdown: no longer accepting connections, waiting for requests in progress"
    );
    if tokio::time::timeout(limits.drain_timeout, table.is_empty()).await.is_err() {
        let requests = requests.load(Ordering::Acquire);
        warn!(
            requests,
            "shutdown: requests were still in progress at the end of the drain timeout"
        );
    }
}

/// Returns the listener's name, which is used as a metric label.
fn listener_name(handler: &dyn RequestHandler) -> &'static str {
    handler.gauge().trim_end_matches("_connections")
}

struct Connection {
    server: http1::Builder,
    tls: Option<TlsAcceptor>,
    heads: HeadLimits,
    idle_timeout: Duration,
    handler: Arc<dyn RequestHandler>,
    /// Number of in-flight requests across all connections.
    requests: Arc<AtomicUsize>,
    shutdown: Shutdown,
    remote: SocketAddr,
    client: Client,
    slot: Arc<ConnectionSlot>,
}

impl Connection {
    async fn run(self, stream: TcpStream) {
        let Self {
            server,
            tls,
            heads,
            idle_timeout,
            handler,
            requests,
            shutdown,
            remote,
            client,
            slot,
        } = self;
        let watch = Watch { idle: idle_timeout, pace: Arc::clone(client.pace()) };
        let _open = Open::new(handler.gauge());
        // Disable Nagle's algorithm. Responses are written in one go, so it would only add latency.
        if let Err(error) = stream.set_nodelay(true) {
            debug!(%error, "cannot set TCP_NODELAY");
        }
        let socket = match tls {
            None => Socket::plain(stream, watch),
            Some(tls) => tokio::select! {
                shaken = Socket::secured(stream, &tls, heads.timeout, watch) => match shaken {
                    Ok(socket) => socket,
                    // A health check that only tests whether the port is open.
                    Err(HandshakeError::Silent) => return,
                    Err(error) => {
                        let listener = listener_name(handler.as_ref());
                        metrics::counter!(
                            "tls_handshakes_failed_total",
                            "listener" => listener
                        ).increment(1);
                        debug!(%error, %remote, "TLS handshake failed");
                        return;
                    }
                },
                () = shutdown.started() => return,
                () = slot.must_close() => return,
            },
        };
        let peer = Peer { address: remote, tls: socket.tls() };
        let traffic = Arc::new(Traffic::default());
        let refuse = {
            let handler = Arc::clone(&handler);
            Box::new(move |refusal: Refusal<'_>| handler.refuse(remote, refusal))
        };
        let large = Arc::clone(&heads.large);
        let io = TokioIo::new(IdleIo::new(socket, Arc::clone(&traffic), refuse, heads));
        let service = service_fn(|mut request: Request<Incoming>| {
            if traffic.is_doubly_framed() {
                request.extensions_mut().insert(AmbiguousFraming);
            }
            request.extensions_mut().insert(Arc::clone(client.pace()));
            let under_way =
                slot.busy().map(|busy| (traffic.begin(), busy, Counted::one_more(&requests)));
            let admitted = large_heads::admit(&request, &large);
            let handler = Arc::clone(&handler);
            async move {
                let (under_way, large) =
                    (under_way.map_err(io::Error::other)?, admitted.map_err(io::Error::other)?);
                let mut answer = handler.handle(peer, request).await;
                if large.is_some() {
                    large_heads::close_after(answer.headers_mut());
                }
                Ok::<_, io::Error>(
                    answer.map(|body| HeldBody { body, _request: (under_way, large) }),
                )
            }
        });
        let mut connection = pin!(server.serve_connection(io, service));
        let is_taken = tokio::select! {
            ended = connection.as_mut() => return note_end(ended, remote),
            () = slot.must_close() => true,
            () = shutdown.started() => false,
        };
        if is_taken && traffic.is_quiet() {
            return;
        }
        connection.as_mut().graceful_shutdown();
        // hyper would keep waiting for the rest of a partial request head, so stop as soon as there
        // is no request in progress and nothing left to send.
        let ended = poll_fn(|cx| match connection.as_mut().poll(cx) {
            Poll::Pending if traffic.is_quiet() => Poll::Ready(Ok(())),
            polled => polled,
        });
        note_end(ended.await, remote);
    }
}

fn note_end(ended: hyper::Result<()>, remote: SocketAddr) {
    if let Err(error) = ended {
        debug!(%error, %remote, "connection closed unexpectedly");
    }
}

/// Guard that counts a connection in the open-connections gauge until dropped.
struct Open(metrics::Gauge);

impl Open {
    fn new(gauge: &'static str) -> Self {
        let gauge = metrics::gauge!(gauge);
        gauge.increment(1.0);
        Self(gauge)
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.decrement(1.0);
    }
}

/// Guard that counts a request as in flight until dropped.
struct Counted(Arc<AtomicUsize>);

impl Counted {
    fn one_more(requests: &Arc<AtomicUsize>) -> Self {
        requests.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(requests))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
