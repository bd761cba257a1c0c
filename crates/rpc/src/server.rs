//! Server side: accepts connections from members and dispatches each request to its service.
//!
//! Each request is read completely and then handled in its own task. Tasks start in the order in
//! which requests arrive, and replies are sent as soon as they are ready. The connection's
//! certificate identifies the caller. On shutdown, no new work starts, in-flight requests are
//! drained, and then the connections close.

use std::collections::HashMap;
use std::fmt;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pki::{Accepted, NodeId, Protocol, Tls, enroll};
use runtime::Shutdown;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;
use tracing::{debug, error, warn};

use crate::stream::{Batch, FrameReader, StreamError, gather};
use crate::wire::{Frame, HARD_CAP, Hello, Request, reply_length};
use crate::{CallContext, CallFault, NotApplied, Peer, Reply, Service};

/// Per-listener limits.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum number of connections, including those that are still in the handshake.
    pub connections: usize,
    /// Maximum number of requests in progress per connection. Further requests are refused as busy.
    pub in_flight: usize,
    /// Maximum size of a received frame in bytes, capped at 64 MiB.
    pub max_frame: usize,
    /// Idle timeout: a connection is closed if it sends nothing, or stops reading replies, for this
    /// long. Callers send pings far more often.
    pub idle: Duration,
    /// Maximum time to drain in-flight requests at shutdown.
    pub drain: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 4096,
            in_flight: 1024,
            max_frame: HARD_CAP,
            idle: Duration::from_secs(30),
            drain: Duration::from_secs(5),
        }
    }
}

/// Maximum number of replies in one write, and in the queue.
const BATCH: usize = 64;
/// Timeout for the hello frame after the handshake, so that silent peers do not occupy connections
/// for long.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for the final I/O on a closing connection.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(1);

/// Services and limits of a listener.
#[derive(Default)]
pub struct Services {
    by_id: HashMap<u8, Arc<dyn Service>>,
    enrolment: Option<Arc<enroll::Server>>,
    limits: Limits,
}

impl Services {
    pub fn new(services: impl IntoIterator<Item = Arc<dyn Service>>) -> Self {
        let by_id = services.into_iter().map(|service| (service.id(), service)).collect();
        Self { by_id, ..Self::default() }
    }

    /// Also accepts enrollments and renewals. Only the SCM does this.
    #[must_use]
    pub fn with_enrollment(mut self, server: Arc<enroll::Server>) -> Self {
        self.enrolment = Some(server);
        self
    }

    #[must_use]
    pub fn with_limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services")
            .field("ids", &self.by_id.keys())
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

/// Serves until shutdown, then drains in-flight requests.
pub fn serve(
    listener: TcpListener,
    tls: Tls,
    services: Services,
    shutdown: Shutdown,
) -> BoxFuture<'static, ()> {
    // The box makes this package compile the future, instead of the caller's.
    Box::pin(accept_connections(listener, tls, services, shutdown))
}

async fn accept_connections(
    listener: TcpListener,
    tls: Tls,
    services: Services,
    shutdown: Shutdown,
) {
    let services = Arc::new(services);
    let slots = Arc::new(Semaphore::new(services.limits.connections));
    let connections = shutdown.child();
    loop {
        // Acquire a slot first, so that connections above the limit wait in the kernel's accept
        // queue, where they cost nothing.
        let accepted = tokio::select! {
            () = shutdown.started() => break,
            accepted = accept(&listener, &slots) => accepted,
        };
        let Some((tcp, from, slot)) = accepted else {
            continue;
        };
        let (tls, services, shutdown) = (tls.clone(), Arc::clone(&services), shutdown.clone());
        connections.spawn(async move {
            handle_connection(tcp, from, tls, services, &shutdown).await;
            drop(slot);
        });
    }
    drop(listener);
    if !connections.drained(services.limits.drain + Duration::from_secs(1)).await {
        warn!("some connections were still active when the shutdown timeout expired");
    }
}

async fn accept(
    listener: &TcpListener,
    slots: &Arc<Semaphore>,
) -> Option<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
    let slot = Arc::clone(slots).acquire_owned().await.ok()?;
    match listener.accept().await {
        Ok((tcp, from)) => Some((tcp, from, slot)),
        Err(error) => {
            // The process has probably run out of file descriptors. Pause before the next attempt,
            // to avoid a busy loop.
            error!(%error, "cannot accept a connection");
            tokio::time::sleep(Duration::from_millis(100)).await;
            None
        }
    }
}

async fn handle_connection(
    tcp: TcpStream,
    from: SocketAddr,
    tls: Tls,
    services: Arc<Services>,
    shutdown: &Shutdown,
) {
    if let Err(error) = tcp.set_nodelay(true) {
        debug!(%from, %error, "the connection ended before the handshake");
        return;
    }
    let accepted = tokio::select! {
        () = shutdown.started() => return,
        accepted = tls.accept(tcp) => accepted,
    };
    match accepted {
        Ok(Accepted::Member { peer, protocol: Protocol::Rpc, stream }) => {
            let why = answer(stream, &peer, &services, shutdown).await;
            debug!(%from, %peer, %why, "connection ended");
        }
        Ok(Accepted::Member { peer, stream, .. }) => match &services.enrolment {
            Some(enrolment) => enrolment.renew(stream, &peer).await,
            None => {
                warn!(
                    %from,
                    %peer,
                    "refused a certificate renewal because this process does not sign certificates"
                )
            }
        },
        Ok(Accepted::Stranger(stream)) => match &services.enrolment {
            Some(enrolment) => enrolment.enroll(stream, from.ip()).await,
            None => {
                warn!(
                    %from,
                    "refused an enrollment because this process does not sign certificates"
                )
            }
        },
        Err(error) => {
            metrics::counter!("rpc_handshakes_refused").increment(1);
            warn!(%from, error = &error as &dyn std::error::Error, "refused a connection");
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum Ended {
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error("the peer sent no hello frame")]
    NoGreeting,
    #[error("no common protocol version")]
    NoCommonVersion,
    #[error("the peer sent a frame that only services may send")]
    OutOfRole,
    #[error("the peer was silent for too long")]
    Idle,
    /// Graceful shutdown: all running requests have been completed.
    #[error("this process is shutting down")]
    Shutdown,
    #[error("this process is shutting down with unfinished calls")]
    ShutdownInHaste,
}

/// Per-connection state that the reader needs.
struct ServedConnection<'a> {
    services: &'a Arc<Services>,
    peer: Peer,
    replies: mpsc::Sender<Frame>,
    in_flight: Arc<Semaphore>,
    max_reply: usize,
}

async fn answer<IO>(io: IO, peer: &NodeId, services: &Arc<Services>, shutdown: &Shutdown) -> Ended
where
    IO: AsyncRead + AsyncWrite + Send,
{
    let (read, mut write) = tokio::io::split(io);
    let mut reader = FrameReader::new(read, services.limits.max_frame.min(HARD_CAP));
    let max_reply = match timeout(
        HELLO_TIMEOUT,
        exchange_hellos(&mut reader, &mut write, services.limits.max_frame),
    )
    .await
    {
        Ok(Ok(max_reply)) => max_reply,
        Ok(Err(ended)) => return ended,
        Err(_) => return Ended::NoGreeting,
    };
    let (replies, mut ready) = mpsc::channel(BATCH);
    let in_flight = Arc::new(Semaphore::new(services.limits.in_flight));
    let answering = ServedConnection {
        services,
        peer: Peer::Node { role: peer.role, name: peer.name.to_string() },
        replies,
        in_flight: Arc::clone(&in_flight),
        max_reply,
    };
    let ended = {
        let mut writing =
            std::pin::pin!(write_replies(&mut write, &mut ready, &in_flight, &services.limits));
        let ended = tokio::select! {
            ended = answering.read(&mut reader, shutdown) => ended,
            ended = &mut writing => return ended,
        };
        // The writer exits on its own once it has written everything.
        drop(answering);
        match (ended, timeout(GOODBYE_TIMEOUT, writing).await) {
            (Ended::Shutdown, Ok(Ended::Shutdown)) => Ended::Shutdown,
            (Ended::Shutdown, _) => Ended::ShutdownInHaste,
            (ended, _) => ended,
        }
    };
    let _ = timeout(GOODBYE_TIMEOUT, send_goodbye(&mut reader, &mut write, &ended)).await;
    ended
}

/// Lets the peer distinguish a graceful shutdown from a lost connection.
async fn send_goodbye<R, W>(
    reader: &mut FrameReader<R>,
    write: &mut W,
    ended: &Ended,
) -> Result<(), StreamError>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    if !matches!(ended, Ended::Shutdown) {
        return write.shutdown().await.map_err(StreamError::from);
    }
    let mut batch = Batch::default();
    batch.push(Frame::Goodbye, Instant::now());
    batch.write(write, |_| {}).await?;
    write.shutdown().await?;
    // Read until the peer closes the connection. Closing a socket with unread data would reset the
    // connection, and the peer might not receive the goodbye.
    loop {
        reader.next().await?;
    }
}

async fn exchange_hellos<R, W>(
    reader: &mut FrameReader<R>,
    write: &mut W,
    max_frame: usize,
) -> Result<usize, Ended>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let Frame::Hello(theirs) = reader.next().await? else {
        return Err(Ended::NoGreeting);
    };
    let ours = Hello::ours(max_frame);
    let mut batch = Batch::default();
    batch.push(Frame::Hello(ours.clone()), Instant::now());
    batch.write(write, |_| {}).await.map_err(StreamError::from)?;
    ours.common_version(&theirs).ok_or(Ended::NoCommonVersion)?;
    Ok(theirs.max_frame())
}

impl ServedConnection<'_> {
    async fn read<R>(&self, reader: &mut FrameReader<R>, shutdown: &Shutdown) -> Ended
    where
        R: AsyncRead + Unpin,
    {
        loop {
            loop {
                match reader.take() {
                    Ok(Some(frame)) => {
                        if let Err(ended) = self.take(frame).await {
                            return ended;
                        }
                    }
                    Ok(None) => break,
                    Err(error) => return StreamError::from(error).into(),
                }
            }
            tokio::select! {
                () = shutdown.started() => return self.drain(reader).await,
                filled = timeout(self.services.limits.idle, reader.fill()) => match filled {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => return error.into(),
                    Err(_) => return Ended::Idle,
                },
            }
        }
    }

    async fn take(&self, frame: Frame) -> Result<(), Ended> {
        match frame {
            Frame::Request(request) => self.begin(request).await,
            Frame::Ping(nonce) => self.send(Frame::Pong(nonce)).await,
            Frame::Hello(_) | Frame::Reply { .. } | Frame::Pong(_) | Frame::Goodbye => {
                return Err(Ended::OutOfRole);
            }
        }
        Ok(())
    }

    async fn begin(&self, request: Request) {
        let Ok(permit) = Arc::clone(&self.in_flight).try_acquire_owned() else {
            return self.refuse(request.call, NotApplied::Busy).await;
        };
        let Some(service) = self.services.by_id.get(&request.method.service) else {
            let why = format!("this process has no service {}", request.method.service);
            return self.refuse(request.call, NotApplied::Refused(why)).await;
        };
        let (service, replies, max_reply) =
            (Arc::clone(service), self.replies.clone(), self.max_reply);
        let Request { call, method, request_id, deadline, body } = request;
        let cx = CallContext { request_id, deadline, peer: self.peer.clone() };
        tokio::spawn(async move {
            let handled =
                AssertUnwindSafe(service.handle(method.method, cx, body)).catch_unwind().await;
            let outcome = handled.unwrap_or_else(|_| {
                // A panic in one request must not affect other requests. It is unknown how much of
                // this request has been applied.
                error!(?method, %request_id, "a service panicked");
                Err(CallFault::Unknown("the service failed during this call".to_owned()))
            });
            // If the connection has closed, the reply is discarded.
            let _ =
                replies.send(Frame::Reply { call, outcome: limit_reply(outcome, max_reply) }).await;
            drop(permit);
        });
    }

    async fn refuse(&self, call: u64, why: NotApplied) {
        self.send(Frame::Reply { call, outcome: Err(CallFault::NotApplied(why)) }).await;
    }

    /// Waits for space in the queue. This is backpressure: while a peer does not read its replies,
    /// its requests are not read either.
    async fn send(&self, frame: Frame) {
        let _ = self.replies.send(frame).await;
    }

    /// Rejects new requests while in-flight requests drain.
    async fn drain<R>(&self, reader: &mut FrameReader<R>) -> Ended
    where
        R: AsyncRead + Unpin,
    {
        let all = u32::try_from(self.services.limits.in_flight).unwrap_or(u32::MAX);
        let answered = async {
            // Each running request holds a permit until its reply is queued for writing.
            self.in_flight.acquire_many(all).await.is_ok()
        };
        let refuse_all = async {
            loop {
                match reader.next().await? {
                    Frame::Request(request) => {
                        let why =
                            NotApplied::Unavailable("this process is shutting down".to_owned());
                        self.refuse(request.call, why).await;
                    }
                    Frame::Ping(nonce) => self.send(Frame::Pong(nonce)).await,
                    Frame::Hello(_) | Frame::Reply { .. } | Frame::Pong(_) | Frame::Goodbye => {
                        return Err::<(), Ended>(Ended::OutOfRole);
                    }
                }
            }
        };
        tokio::select! {
            answered = timeout(self.services.limits.drain, answered) => match answered {
                Ok(true) => Ended::Shutdown,
                Ok(false) | Err(_) => Ended::ShutdownInHaste,
            },
            Err(ended) = refuse_all => ended,
        }
    }
}

/// Replaces a reply that is too long for the peer with [`CallFault::Unknown`], because the call has
/// already been executed.
fn limit_reply(outcome: Result<Reply, CallFault>, max_reply: usize) -> Result<Reply, CallFault> {
    match &outcome {
        Ok(Reply::Done(body) | Reply::Rejected(body)) if reply_length(body.len()) > max_reply => {
            Err(CallFault::Unknown(format!(
                "the reply is {} bytes, which exceeds the caller's limit",
                body.len()
            )))
        }
        _ => outcome,
    }
}

async fn write_replies<W>(
    write: &mut W,
    ready: &mut mpsc::Receiver<Frame>,
    in_flight: &Semaphore,
    limits: &Limits,
) -> Ended
where
    W: AsyncWrite + Unpin,
{
    let mut batch = Batch::default();
    let mut next = Vec::with_capacity(BATCH);
    loop {
        if ready.recv_many(&mut next, BATCH).await == 0 {
            return Ended::Shutdown;
        }
        // Only requests that are still in progress can add replies to this write.
        if in_flight.available_permits() < limits.in_flight {
            gather(ready, &mut next, BATCH).await;
        }
        let now = Instant::now();
        for frame in next.drain(..) {
            batch.push(frame, now);
        }
        match timeout(limits.idle, batch.write(write, |_| {})).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return StreamError::from(error).into(),
            Err(_) => return Ended::Idle,
        }
    }
}

#[cfg(test)]
mod tests;
