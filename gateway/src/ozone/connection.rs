//! Hadoop RPC connections: first the login, then calls, whose responses may be sent in any order.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ozone_core::field_count::count_fields;
use ozone_core::hadoop_rpc::{
    Authentication, Call, CallId, Exception, Frame, InvalidFrame, InvalidOpening, MAX_FIRST_FRAME,
    MAX_FRAME, OPENING_BYTES, failure, parse_frame, parse_opening, success,
};
use ozone_core::login::{Answer, Challenge};
use ozone_core::messages::om;
use ozone_core::messages::rpc::{ConnectionContext, RpcStatus, SaslMessage, SaslMethod, SaslState};
use prost::Message;
use runtime::Shutdown;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;
use tracing::debug;

use super::call::stable_id;
use super::identity::{Caller, Refused};
use super::refusal::Refusal;
use super::{FrontEnd, accept};
use crate::front::{ConnectionSlot, ConnectionTable};
use crate::memory::{MemoryPool, MemoryReservation, MemoryUser};

/// Time limit for the login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which a connection that sends no frames is closed. Clients close idle connections
/// themselves after 10 seconds, and send a ping every minute while they are waiting for a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(180);
/// Time limit for sending a response to a client.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of in-flight calls per connection. A Hadoop process uses one connection for all
/// of its threads.
const MAX_CALLS: usize = 64;
/// Frames up to this size need no memory reservation.
const SMALL_FRAME: usize = 16 << 10;
/// Maximum number of fields in a request. A commit with 20,000 blocks has about 400,000 fields.
/// Each field takes about `FIELD_BYTES` in memory.
const MAX_FIELDS: usize = 500_000;
const FIELD_BYTES: usize = 64;
/// Maximum time that a request waits for the memory needed to decode its fields.
const FIELDS_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum Ended {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("timed out waiting for the client to log in or read a response")]
    Timeout,
    #[error(transparent)]
    Opening(#[from] InvalidOpening),
    #[error(transparent)]
    Frame(#[from] InvalidFrame),
    #[error("RPC frame too large: {0} bytes")]
    TooLong(usize),
    #[error("request has too many fields: {0}")]
    TooManyFields(usize),
    #[error("a message arrived out of order")]
    Order,
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error(transparent)]
    Evicted(#[from] crate::front::Evicted),
}

/// Accepts connections until shutdown starts.
pub(super) async fn serve(front: Arc<FrontEnd>, listener: TcpListener, shutdown: &Shutdown) {
    let config = &front.shared.config;
    let table = ConnectionTable::new(config.max_connections, config.connections_per_address());
    while let Some((stream, remote, slot)) = accept(&listener, &table, "ozone", shutdown).await {
        let connection = Connection {
            front: Arc::clone(&front),
            remote,
            slot: Arc::new(slot),
            shutdown: shutdown.clone(),
        };
        // Shutdown waits for in-flight calls to complete.
        drop(shutdown.spawn(async move {
            if let Err(error) = connection.run(stream).await {
                debug!(%remote, %error, "Ozone client connection closed");
            }
        }));
    }
}

struct Connection {
    front: Arc<FrontEnd>,
    remote: SocketAddr,
    slot: Arc<ConnectionSlot>,
    shutdown: Shutdown,
}

impl Connection {
    async fn run(self, stream: TcpStream) -> Result<(), Ended> {
        stream.set_nodelay(true)?;
        let local = stream.local_addr()?;
        let (mut read, mut write) = stream.into_split();
        let caller = match timeout(LOGIN_TIMEOUT, self.login(&mut read, &mut write)).await {
            Err(_) => return Err(Ended::Timeout),
            Ok(Err(Ended::Refused(refused))) => {
                let frame = failure(
                    CallId::Sasl,
                    &Bytes::new(),
                    RpcStatus::Fatal,
                    refused.exception(),
                    &refused.to_string(),
                );
                self.front.audit_refused_login(self.remote, &refused).await;
                send(&mut write, &frame).await?;
                return Err(refused.into());
            }
            Ok(caller) => Arc::new(caller?.at(self.remote, local)),
        };
        let (responses, queue) = mpsc::channel(MAX_CALLS);
        let writer = tokio::spawn(write_responses(write, queue));
        let ended = self.serve_calls(&mut read, &caller, responses).await;
        let written = writer.await;
        ended?;
        written.unwrap_or(Ok(()))
    }

    /// Identifies the client. The client may send its first frames without waiting for our
    /// responses.
    async fn login(
        &self,
        read: &mut OwnedReadHalf,
        write: &mut OwnedWriteHalf,
    ) -> Result<Caller, Ended> {
        let mut opening = [0; OPENING_BYTES];
        read.read_exact(&mut opening).await?;
        if parse_opening(opening)? == Authentication::Simple {
            return self.claimed(read).await;
        }
        let Frame::Sasl(message) = first_frame(read).await? else { return Err(Ended::Order) };
        if message.state != SaslState::Negotiate as i32 {
            return Err(Ended::Order);
        }
        let challenge = Challenge::new(self.front.shared.entropy.u128());
        let mut offer = challenge.offer();
        if !self.front.config.simple_users.is_empty() {
            offer.methods.push(SaslMethod { method: "SIMPLE".into(), ..SaslMethod::default() });
        }
        send(write, &success(CallId::Sasl, &Bytes::new(), &offer)).await?;
        let Frame::Sasl(SaslMessage { token, methods, .. }) = first_frame(read).await? else {
            return Err(Ended::Order);
        };
        if methods.first().is_some_and(|method| method.method == "SIMPLE") {
            return self.claimed(read).await;
        }
        let answer = Answer::parse(&token.unwrap_or_default()).map_err(Refused::from)?;
        let (caller, end) = self.front.log_in(&answer, &challenge, self.remote).await?;
        send(write, &success(CallId::Sasl, &Bytes::new(), &end)).await?;
        match first_frame(read).await? {
            Frame::Context(context) => check_protocol(&context).map(|()| caller),
            _ => Err(Ended::Order),
        }
    }

    /// Identifies a client that presents only an unauthenticated user name.
    async fn claimed(&self, read: &mut OwnedReadHalf) -> Result<Caller, Ended> {
        let Frame::Context(context) = first_frame(read).await? else { return Err(Ended::Order) };
        check_protocol(&context)?;
        let user = context.user.and_then(|user| user.effective_user).unwrap_or_default();
        Ok(self.front.claimed(&user).await?)
    }

    async fn serve_calls(
        &self,
        read: &mut OwnedReadHalf,
        caller: &Arc<Caller>,
        responses: mpsc::Sender<Vec<u8>>,
    ) -> Result<(), Ended> {
        let calls = Arc::new(Semaphore::new(MAX_CALLS));
        let memory_user = caller.memory_user();
        loop {
            let next = tokio::select! {
                next = timeout(IDLE_TIMEOUT, read.read_u32()) => next,
                // Only a connection without calls in progress is evicted.
                () = self.slot.must_close() => return Ok(()),
                () = responses.closed() => return Ok(()),
                () = self.shutdown.started() => return Ok(()),
            };
            let length = match next {
                Ok(Ok(length)) => length as usize,
                // The client has closed or abandoned the connection.
                Ok(Err(_)) | Err(_) => return Ok(()),
            };
            if length > MAX_FRAME {
                return Err(Ended::TooLong(length));
            }
            let busy = self.slot.busy()?;
            let frame_memory = self.reserve(&memory_user, length).await?;
            let frame = timeout(IDLE_TIMEOUT, read_frame(read, length))
                .await
                .map_err(|_| Ended::Timeout)??;
            let call = match parse_frame(frame)? {
                Frame::Ping => continue,
                Frame::Close => return Ok(()),
                Frame::Context(_) | Frame::Sasl(_) => return Err(Ended::Order),
                Frame::Call(call) => call,
            };
            let fields = count_fields(&call.request);
            if fields > MAX_FIELDS {
                return Err(Ended::TooManyFields(fields));
            }
            let pool = &self.front.shared.memory;
            let fields_memory =
                reserve_for_fields(pool, &memory_user, length, fields, FIELDS_TIMEOUT).await;
            let Ok(permit) = Arc::clone(&calls).acquire_owned().await else { return Ok(()) };
            let (front, caller) = (Arc::clone(&self.front), Arc::clone(caller));
            let responses = responses.clone();
            tokio::spawn(async move {
                let (fields_memory, refusal) = match fields_memory {
                    Ok(memory) => (memory, None),
                    Err(refusal) => (None, Some(refusal)),
                };
                let response = answer(&front, &caller, call, refusal).await;
                // If this fails, the connection has ended.
                let _ = responses.send(response).await;
                drop((permit, busy, frame_memory, fields_memory));
            });
        }
    }

    async fn reserve(
        &self,
        memory_user: &MemoryUser,
        length: usize,
    ) -> Result<Option<MemoryReservation>, Ended> {
        if length <= SMALL_FRAME {
            return Ok(None);
        }
        let pace = Arc::default();
        let room = self.front.shared.memory.reserve(memory_user, length, &pace);
        timeout(IDLE_TIMEOUT, room).await.map(Some).map_err(|_| Ended::Timeout)
    }
}

/// Reserves the memory needed to decode a request's fields, on top of the memory for its frame.
///
/// A request holds on to its frame's memory while it waits, so requests on different connections
/// can deadlock. The timeout breaks the deadlock: the first request to time out is rejected, which
/// frees its memory for the others.
async fn reserve_for_fields(
    pool: &Arc<MemoryPool>,
    memory_user: &MemoryUser,
    frame: usize,
    fields: usize,
    limit: Duration,
) -> Result<Option<MemoryReservation>, Refusal> {
    let reserved = if frame <= SMALL_FRAME { 0 } else { frame };
    let needed = fields * FIELD_BYTES;
    if needed <= reserved.max(SMALL_FRAME) {
        return Ok(None);
    }
    let pace = Arc::default();
    let memory = pool.reserve(memory_user, needed - reserved, &pace);
    timeout(limit, memory).await.map(Some).map_err(|_| {
        let text = "the gateway has too little free memory for this request; retry later";
        Refusal::busy(text)
    })
}

fn check_protocol(context: &ConnectionContext) -> Result<(), Ended> {
    match context.protocol.as_deref() {
        Some(om::PROTOCOL) => Ok(()),
        _ => Err(Refused::Protocol.into()),
    }
}

/// Reads a frame from a client that has not logged in yet.
async fn first_frame(read: &mut OwnedReadHalf) -> Result<Frame, Ended> {
    let length = read.read_u32().await? as usize;
    if length > MAX_FIRST_FRAME {
        return Err(Ended::TooLong(length));
    }
    Ok(parse_frame(read_frame(read, length).await?)?)
}

async fn read_frame(read: &mut OwnedReadHalf, length: usize) -> Result<Bytes, Ended> {
    // Let the buffer grow as bytes arrive, so that a client cannot occupy memory by declaring a
    // long frame.
    let mut frame = BytesMut::with_capacity(length.min(SMALL_FRAME));
    let mut rest = read.take(length as u64);
    while frame.len() < length {
        if rest.read_buf(&mut frame).await? == 0 {
            return Err(std::io::Error::from(std::io::ErrorKind::UnexpectedEof).into());
        }
    }
    Ok(frame.freeze())
}

/// Executes a call and returns its response. If `refusal` is set, responds with that error without
/// decoding the request.
async fn answer(
    front: &Arc<FrontEnd>,
    caller: &Caller,
    call: Call,
    refusal: Option<Refusal>,
) -> Vec<u8> {
    let id = CallId::Call(call.id);
    // Copy the id, because a slice would keep the whole frame in memory while a file is open.
    let client = call.client_id.iter().copied().take(16).collect();
    let caller = &Caller { client, ..caller.clone() };
    let refuse = |exception, message: &str| {
        failure(id, &call.client_id, RpcStatus::Error, exception, message)
    };
    if call.method.protocol != om::PROTOCOL {
        return refuse(Exception::NoSuchProtocol, "this port serves only the OM protocol");
    }
    if call.method.method != om::METHOD {
        return refuse(Exception::NoSuchMethod, "the OM has no such method");
    }
    let respond = |outcome: Result<om::Response, String>| match outcome {
        Ok(response) => success(id, &call.client_id, &response),
        // Only this gateway can close its open files, so their writer must wait here. Other clients
        // try the next gateway, in case this one is cut off from the OM.
        Err(message) if front.files.has_writer(caller) => {
            refuse(Exception::LeaderNotReady, &message)
        }
        Err(message) => refuse(Exception::Other, &message),
    };
    if let Some(refusal) = refusal {
        let om::CommandNumber { command } =
            om::CommandNumber::decode(call.request).unwrap_or_default();
        return respond(front.refuse(caller, command, refusal));
    }
    let stable_id = stable_id(caller, &call);
    match om::Request::decode(call.request) {
        Ok(request) => respond(front.answer(caller, request, stable_id).await),
        Err(error) => refuse(Exception::NoSuchMethod, &format!("invalid request: {error}")),
    }
}

async fn write_responses(
    mut write: OwnedWriteHalf,
    mut queue: mpsc::Receiver<Vec<u8>>,
) -> Result<(), Ended> {
    while let Some(response) = queue.recv().await {
        send(&mut write, &response).await?;
    }
    Ok(())
}

async fn send(write: &mut OwnedWriteHalf, frame: &[u8]) -> Result<(), Ended> {
    timeout(WRITE_TIMEOUT, write.write_all(frame)).await.map_err(|_| Ended::Timeout)??;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    fn user(last: u8) -> MemoryUser {
        MemoryUser::client(None, Some(IpAddr::from([203, 0, 113, last])))
    }

    async fn reserve(pool: &Arc<MemoryPool>, last: u8, bytes: usize) -> MemoryReservation {
        pool.reserve(&user(last), bytes, &Arc::default()).await
    }

    #[tokio::test]
    async fn a_request_keeps_the_memory_of_its_frame_until_it_is_refused() {
        let pool = MemoryPool::new(8 * MIB);
        let frame = reserve(&pool, 1, 2 * MIB).await;
        let _other = reserve(&pool, 2, 5 * MIB).await;
        let mut next = pin!(reserve(&pool, 3, 2 * MIB));
        assert!(next.as_mut().now_or_never().is_none());
        let (fields, limit) = (4 * MIB / FIELD_BYTES, Duration::from_millis(20));
        let refused = reserve_for_fields(&pool, &user(1), 2 * MIB, fields, limit).await;
        let refusal = refused.expect_err("no memory");
        assert_eq!((refusal.status, refusal.can_repeat), (om::Status::ScmInSafeMode, true));
        assert!(next.as_mut().now_or_never().is_none(), "the frame is still in memory");
        drop(frame);
        assert!(next.now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_request_reserves_only_the_memory_that_its_frame_does_not_have() {
        let pool = MemoryPool::new(8 * MIB);
        let _frame = reserve(&pool, 1, 2 * MIB).await;
        let reserve_for = async |fields| {
            let limit = Duration::from_millis(20);
            reserve_for_fields(&pool, &user(1), 2 * MIB, fields, limit).await.expect("free memory")
        };
        assert!(reserve_for(2 * MIB / FIELD_BYTES).await.is_none());
        let _fields = reserve_for(4 * MIB / FIELD_BYTES).await.expect("more than the frame has");
        assert!(reserve(&pool, 2, 4 * MIB + 1).now_or_never().is_none());
        assert!(reserve(&pool, 2, 4 * MIB).now_or_never().is_some());
    }
}
