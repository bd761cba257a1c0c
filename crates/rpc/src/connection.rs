//! Client side of one connection.
//!
//! A single task does all reading and writing. Calls arrive through a bounded queue and are batched
//! into writes. When the connection ends, each caller learns whether its request may have been
//! applied. A request that was not completely written to the stream was not applied. A completely
//! written request may have been applied, unless the peer sent a goodbye frame, which means that
//! the peer has replied to every request that it started.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use pki::NodeId;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant as TokioInstant, timeout, timeout_at};
use tracing::{debug, info};
use types::Endpoint;

use crate::liveness::{Liveness, PeerTimeouts, Verdict};
use crate::stream::{Batch, FrameReader, StreamError, gather};
use crate::wire::{Frame, Hello, Request, request_length};
use crate::{CallContext, CallFault, MethodId, NotApplied, Reply};

/// Maximum number of requests in one write.
const BATCH: usize = 64;
/// Requests longer than this must reserve space within [`ConnectionLimits::queued_bytes`].
const LARGE: usize = 64 * 1024;
/// Timeout for reading what a peer sent before it closed the connection.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(500);
/// Interval between liveness checks.
const TICK: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy)]
pub(crate) struct ConnectionLimits {
    pub(crate) max_frame: usize,
    /// Maximum number of calls awaiting a reply.
    pub(crate) in_flight: usize,
    /// Maximum total size, in bytes, of large requests queued for writing.
    pub(crate) queued_bytes: usize,
    pub(crate) timeouts: PeerTimeouts,
}

#[derive(Debug)]
pub(crate) struct Connection {
    endpoint: Endpoint,
    peer: NodeId,
    max_request: usize,
    calls: Mutex<Calls>,
    next_call: AtomicU64,
    queue: mpsc::Sender<Queued>,
    in_flight: Semaphore,
    queued_kib: Arc<Semaphore>,
    queued_kib_max: u32,
    liveness: Mutex<Liveness>,
}

#[derive(Debug)]
struct Queued {
    request: Request,
    _share: Option<OwnedSemaphorePermit>,
}

#[derive(Debug, Default)]
struct Calls {
    /// Why the connection closed. Once set, new calls are rejected.
    ended: Option<String>,
    waiting: HashMap<u64, Waiting>,
}

#[derive(Debug)]
struct Waiting {
    stage: Stage,
    answer: oneshot::Sender<Result<Reply, CallFault>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Waiting for the writer. If the caller gives up first, the request is never written.
    Queued,
    /// Partially written. If the connection drops now, the peer cannot have the complete request.
    Begun,
    /// Completely written to the stream.
    Handed,
}

impl Connection {
    /// Negotiates the protocol with the peer and returns the connection and the future that drives
    /// it.
    pub(crate) async fn open<IO>(
        io: IO,
        endpoint: Endpoint,
        peer: NodeId,
        limits: ConnectionLimits,
    ) -> Result<(Arc<Self>, impl Future<Output = ()> + Send + use<IO>), StreamError>
    where
        IO: AsyncRead + AsyncWrite + Send + 'static,
    {
        let (read, mut write) = tokio::io::split(io);
        let mut reader = FrameReader::new(read, limits.max_frame);
        let ours = Hello::ours(limits.max_frame);
        let mut batch = Batch::default();
        batch.push(Frame::Hello(ours.clone()), Instant::now());
        batch.write(&mut write, |_| {}).await?;
        let theirs = match reader.next().await? {
            Frame::Hello(theirs) => theirs,
            _ => {
                return Err(StreamError::Io(std::io::Error::other(
                    "the peer did not start with a hello frame",
                )));
            }
        };
        let version = ours
            .common_version(&theirs)
            .ok_or_else(|| StreamError::Io(std::io::Error::other("no common protocol version")))?;
        debug!(%endpoint, %peer, ?version, "connected");

        let (queue, requests) = mpsc::channel(limits.in_flight.max(1));
        let queued_kib_max = u32::try_from(limits.queued_bytes / 1024).unwrap_or(u32::MAX);
        let connection = Arc::new(Self {
            endpoint,
            peer,
            max_request: theirs.max_frame(),
            calls: Mutex::default(),
            next_call: AtomicU64::new(0),
            queue,
            in_flight: Semaphore::new(limits.in_flight),
            queued_kib: Arc::new(Semaphore::new(queued_kib_max as usize)),
            queued_kib_max,
            liveness: Mutex::new(Liveness::new(limits.timeouts, Instant::now())),
        });
        let running = Arc::clone(&connection).run(reader, write, requests);
        Ok((connection, running))
    }

    pub(crate) fn peer(&self) -> &NodeId {
        &self.peer
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.calls.lock().ended.is_some()
    }

    /// Resolves when the connection closes.
    pub(crate) async fn ended(&self) {
        // The task that runs the connection holds the other end of the queue and drops it last.
        self.queue.closed().await;
    }

    pub(crate) async fn call(
        &self,
        method: MethodId,
        cx: &CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        let length = request_length(body.len());
        if length > self.max_request {
            let why = format!(
                "the request is {length} bytes, but {} accepts only {}",
                self.endpoint, self.max_request
            );
            return Err(CallFault::NotApplied(NotApplied::Refused(why)));
        }
        let deadline = TokioInstant::from_std(cx.deadline);
        let busy = || CallFault::NotApplied(NotApplied::Busy);
        let Ok(Ok(_slot)) = timeout_at(deadline, self.in_flight.acquire()).await else {
            return Err(busy());
        };
        let share = match length > LARGE {
            false => None,
            true => {
                let kib = u32::try_from(length / 1024).unwrap_or(u32::MAX).min(self.queued_kib_max);
                let share = Arc::clone(&self.queued_kib).acquire_many_owned(kib);
                Some(
                    timeout_at(deadline, share)
                        .await
                        .map_err(|_| busy())?
                        .map_err(|_| self.gone())?,
                )
            }
        };

        let (mut given_up, mut answer) = self.enter()?;
        let request = Request {
            call: given_up.call,
            method,
            request_id: cx.request_id,
            deadline: cx.deadline,
            body,
        };
        // The queue has room for every call in flight, so it fills up only briefly, with abandoned
        // calls that the writer has not removed yet.
        match timeout_at(deadline, self.queue.send(Queued { request, _share: share })).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(self.gone()),
            Err(_) => return Err(busy()),
        }
        match timeout_at(deadline, &mut answer).await {
            Ok(Ok(outcome)) => {
                given_up.over = true;
                outcome
            }
            Ok(Err(_)) => Err(given_up.now()),
            // The reply may have arrived just before the deadline.
            Err(_) => {
                let known = given_up.now();
                answer.try_recv().unwrap_or(Err(known))
            }
        }
    }

    fn gone(&self) -> CallFault {
        CallFault::NotApplied(NotApplied::Unreachable(format!(
            "the connection to {} ended",
            self.endpoint
        )))
    }

    /// Registers a call, so that its reply can be delivered.
    fn enter(
        &self,
    ) -> Result<(CallGuard<'_>, oneshot::Receiver<Result<Reply, CallFault>>), CallFault> {
        let call = self.next_call.fetch_add(1, Ordering::Relaxed);
        let (answer, receiver) = oneshot::channel();
        let mut calls = self.calls.lock();
        if let Some(why) = &calls.ended {
            return Err(CallFault::NotApplied(NotApplied::Unreachable(why.clone())));
        }
        calls.waiting.insert(call, Waiting { stage: Stage::Queued, answer });
        Ok((CallGuard { connection: self, call, over: false }, receiver))
    }

    async fn run<R, W>(
        self: Arc<Self>,
        mut reader: FrameReader<R>,
        mut write: W,
        mut requests: mpsc::Receiver<Queued>,
    ) where
        R: AsyncRead + Unpin + Send,
        W: AsyncWrite + Unpin + Send,
    {
        // Notify callers even if the task is dropped, because their replies can no longer arrive.
        let ended = EndOnDrop(&self);
        let (ping, pings) = mpsc::channel(1);
        let mut reading = std::pin::pin!(self.read(&mut reader, ping));
        let end = tokio::select! {
            end = &mut reading => end,
            // There may still be unread data from the peer, such as a goodbye frame.
            cut = self.write(&mut write, &mut requests, pings) => {
                match timeout(GOODBYE_TIMEOUT, reading).await {
                    Ok(End::Goodbye) => End::Goodbye,
                    Ok(End::Cut(_)) | Err(_) => End::Cut(cut),
                }
            }
        };
        info!(endpoint = %self.endpoint, peer = %self.peer, %end, "connection ended");
        self.end(&end);
        drop(ended);
    }

    async fn read<R>(&self, reader: &mut FrameReader<R>, ping: mpsc::Sender<u64>) -> End
    where
        R: AsyncRead + Unpin + Send,
    {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut nonce = 0;
        loop {
            loop {
                match reader.take() {
                    Ok(Some(frame)) => {
                        if let Err(end) = self.take(frame) {
                            return end;
                        }
                    }
                    Ok(None) => break,
                    Err(error) => return End::Cut(format!("the peer sent {error}")),
                }
            }
            tokio::select! {
                filled = reader.fill() => match filled {
                    Ok(()) => self.liveness.lock().heard(Instant::now()),
                    Err(error) => return End::Cut(error.to_string()),
                },
                _ = tick.tick() => match self.liveness.lock().verdict(Instant::now()) {
                    Verdict::Fine => {}
                    Verdict::Ask => {
                        nonce += 1;
                        // If this fails, another ping is already waiting to be sent, and one is
                        // enough.
                        let _ = ping.try_send(nonce);
                    }
                    Verdict::Dead => return End::Cut("the peer is not responding".to_owned()),
                },
            }
        }
    }

    fn take(&self, frame: Frame) -> Result<(), End> {
        match frame {
            Frame::Reply { call, outcome } => {
                // If the call was abandoned, there is no caller to deliver the reply to.
                let waiting = self.calls.lock().waiting.remove(&call);
                if let Some(waiting) = waiting {
                    let _ = waiting.answer.send(outcome);
                }
                Ok(())
            }
            Frame::Pong(_) => Ok(()),
            Frame::Goodbye => Err(End::Goodbye),
            Frame::Hello(_) | Frame::Request(_) | Frame::Ping(_) => {
                Err(End::Cut("the peer sent a frame that only callers may send".to_owned()))
            }
        }
    }

    async fn write<W>(
        &self,
        write: &mut W,
        requests: &mut mpsc::Receiver<Queued>,
        mut pings: mpsc::Receiver<u64>,
    ) -> String
    where
        W: AsyncWrite + Unpin + Send,
    {
        let mut batch = Batch::default();
        let mut next: Vec<Queued> = Vec::with_capacity(BATCH);
        let mut begun: Vec<u64> = Vec::with_capacity(BATCH);
        loop {
            let mut pinged = false;
            tokio::select! {
                biased;
                Some(nonce) = pings.recv() => {
                    batch.push(Frame::Ping(nonce), Instant::now());
                    pinged = true;
                }
                _ = requests.recv_many(&mut next, BATCH) => {
                    // A call that is alone on its connection has nothing to share a write with.
                    if self.calls.lock().waiting.len() > next.len() {
                        gather(requests, &mut next, BATCH).await;
                    }
                    self.begin(&next, &mut batch, &mut begun)
                }
            }
            if batch.is_empty() {
                // All of these calls were abandoned.
                next.clear();
                continue;
            }
            let mut handed = 0;
            let written = batch.write(write, |taken| {
                let done = begun.get(handed..taken.min(begun.len())).unwrap_or_default();
                self.mark_handed(done);
                handed = taken.min(begun.len());
                let now = Instant::now();
                let mut liveness = self.liveness.lock();
                liveness.wrote(now);
                if pinged && taken > 0 {
                    liveness.ping_sent(now);
                }
            });
            if let Err(error) = written.await {
                return error.to_string();
            }
            next.clear();
            begun.clear();
        }
    }

    /// Encodes the queued requests, skipping any that their callers have abandoned.
    fn begin(&self, next: &[Queued], batch: &mut Batch, begun: &mut Vec<u64>) {
        let now = Instant::now();
        let mut calls = self.calls.lock();
        for queued in next {
            let Some(waiting) = calls.waiting.get_mut(&queued.request.call) else {
                continue;
            };
            waiting.stage = Stage::Begun;
            begun.push(queued.request.call);
            batch.push(Frame::Request(queued.request.clone()), now);
        }
    }

    fn mark_handed(&self, handed: &[u64]) {
        let mut calls = self.calls.lock();
        for call in handed {
            if let Some(waiting) = calls.waiting.get_mut(call) {
                waiting.stage = Stage::Handed;
            }
        }
    }

    /// Tells every waiting caller whether its call may have been applied. If the connection has
    /// already ended, the first reason is kept.
    fn end(&self, end: &End) {
        let why = format!("{}: {end}", self.endpoint);
        let waiting = {
            let mut calls = self.calls.lock();
            calls.ended.get_or_insert_with(|| why.clone());
            std::mem::take(&mut calls.waiting)
        };
        self.queued_kib.close();
        for (_, Waiting { stage, answer }) in waiting {
            let _ = answer.send(Err(match (stage, end) {
                (Stage::Queued | Stage::Begun, _) | (Stage::Handed, End::Goodbye) => {
                    CallFault::NotApplied(NotApplied::Unreachable(why.clone()))
                }
                (Stage::Handed, End::Cut(_)) => CallFault::Unknown(why.clone()),
            }));
        }
    }
}

/// Reason why a connection ended.
#[derive(Debug)]
enum End {
    /// The peer shut down gracefully.
    Goodbye,
    Cut(String),
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Goodbye => f.write_str("the peer is shutting down"),
            Self::Cut(why) => f.write_str(why),
        }
    }
}

struct EndOnDrop<'a>(&'a Connection);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.end(&End::Cut("closed by this process".to_owned()));
    }
}

/// Removes a call from the table as soon as its caller stops waiting, for whatever reason.
struct CallGuard<'a> {
    connection: &'a Connection,
    call: u64,
    over: bool,
}

impl CallGuard<'_> {
    /// Abandons the call and returns whether it may have been applied. A later reply is discarded.
    fn now(&mut self) -> CallFault {
        self.over = true;
        let waiting = self.connection.calls.lock().waiting.remove(&self.call);
        match waiting.map(|waiting| waiting.stage) {
            Some(Stage::Queued) => CallFault::NotApplied(NotApplied::TooLate),
            Some(Stage::Begun | Stage::Handed) | None => CallFault::Unknown(format!(
                "no reply from {} before the deadline",
                self.connection.endpoint
            )),
        }
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        if !self.over {
            self.connection.calls.lock().waiting.remove(&self.call);
        }
    }
}
