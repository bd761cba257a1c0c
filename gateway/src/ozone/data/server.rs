//! The data port's gRPC server. A client opens a new stream for each request, sends one message,
//! and reads one response.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes};
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt};
use http::Request as HttpRequest;
use http_body::{Body, Frame, SizeHint};
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use ozone_core::messages::datanode::{METHOD, Response};
use runtime::Shutdown;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tonic::codec::{Codec, DecodeBuf, Decoder};
use tonic::server::{Grpc, StreamingService};
use tonic::{Code, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::Service;
use tracing::debug;

use super::batched_writes::BatchedWrites;
use super::paced_response::{PacedResponse, Watch};
use crate::front::{ConnectionSlot, ConnectionTable};
use crate::memory::{MemoryUser, Pace};
use crate::ozone::{FrontEnd, accept};

/// Maximum size of a request or response. A chunk can be up to 4 MiB.
const MAX_MESSAGE: usize = (4 << 20) + (64 << 10);
/// Maximum number of connections, in total and per address. Each connection can buffer up to 1 MiB
/// of requests, and 256 KiB of responses.
const MAX_CONNECTIONS: usize = 1024;
const MAX_PER_ADDRESS: usize = 256;
const MAX_STREAMS: u32 = 64;
const WINDOW: u32 = 1 << 20;
/// Time limit for a request. It is longer than the clients' own limit of 30 seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Keepalive ping interval for idle connections, also used as the ping timeout.
const PING_EVERY: Duration = Duration::from_secs(60);
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// Accepts connections until shutdown starts.
pub(crate) async fn serve(
    front: Arc<FrontEnd>,
    listener: TcpListener,
    tls: Option<Arc<ServerConfig>>,
    shutdown: &Shutdown,
) {
    let table = ConnectionTable::new(MAX_CONNECTIONS, MAX_PER_ADDRESS);
    let tls = tls.map(|tls| {
        // Ozone's clients refuse a server that does not select HTTP/2.
        let mut tls = ServerConfig::clone(&tls);
        tls.alpn_protocols = vec![b"h2".to_vec()];
        TlsAcceptor::from(Arc::new(tls))
    });
    while let Some((stream, remote, slot)) = accept(&listener, &table, "ozone_data", shutdown).await
    {
        let stalled = Arc::<Notify>::default();
        let (front, slot) = (Arc::clone(&front), Arc::new(slot));
        let service = BlockService { front, remote, slot: slot.clone(), stalled: stalled.clone() };
        let (tls, stopping) = (tls.clone(), shutdown.clone());
        drop(shutdown.spawn(async move {
            let served = tokio::select! {
                served = serve_connection(service, stream, tls, stopping) => served,
                () = slot.must_close() => Ok(()),
                () = stalled.notified() => Err("the client is not reading its responses".into()),
            };
            if let Err(error) = served {
                debug!(%remote, %error, "connection to the Ozone data port ended");
            }
        }));
    }
}

type Error = Box<dyn std::error::Error + Send + Sync>;

async fn serve_connection(
    service: BlockService,
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    stopping: Shutdown,
) -> Result<(), Error> {
    stream.set_nodelay(true)?;
    match tls {
        None => serve_stream(service, stream, stopping).await,
        Some(tls) => {
            let stream = tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await??;
            serve_stream(service, stream, stopping).await
        }
    }
}

async fn serve_stream(
    service: BlockService,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    stopping: Shutdown,
) -> Result<(), Error> {
    let mut server = http2::Builder::new(TokioExecutor::new());
    server
        .timer(TokioTimer::new())
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .max_concurrent_streams(MAX_STREAMS)
        .keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_TIMEOUT);
    let service = TowerToHyperService::new(service);
    let stream = BatchedWrites::new(stream);
    let connection = server.serve_connection(TokioIo::new(stream.clone()), service);
    let serving = async {
        tokio::pin!(connection);
        tokio::select! {
            served = connection.as_mut() => return served,
            () = stopping.started() => connection.as_mut().graceful_shutdown(),
        }
        connection.await
    };
    Ok(stream.drive(serving).await??)
}

/// The only gRPC service on the port.
#[derive(Clone)]
struct BlockService {
    front: Arc<FrontEnd>,
    remote: SocketAddr,
    slot: Arc<ConnectionSlot>,
    /// Notified when the connection must be closed.
    stalled: Arc<Notify>,
}

impl<B> Service<HttpRequest<B>> for BlockService
where
    B: Body<Data = Bytes> + Unpin + Send + 'static,
    B::Error: Into<Error> + Send + 'static,
{
    type Response = http::Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: HttpRequest<B>) -> Self::Future {
        let service = self.clone();
        async move {
            if request.uri().path() != METHOD {
                return Ok(Status::new(Code::Unimplemented, "unknown method").into_http());
            }
            // The whole message must be in memory before it can be checked, so wait for memory
            // first.
            let pace = Arc::new(Pace::default());
            let memory_user = MemoryUser::client(None, Some(service.remote.ip()));
            let (memory, stalled) = (&service.front.shared.memory, &service.stalled);
            let room = memory.reserve(&memory_user, MAX_MESSAGE, &pace);
            let answered = tokio::time::timeout(REQUEST_TIMEOUT, async {
                let room = room.await;
                let request = request.map(|body| PacedBody { body, pace: Arc::clone(&pace) });
                let mut grpc = Grpc::new(RequestCodec)
                    .max_decoding_message_size(MAX_MESSAGE)
                    .max_encoding_message_size(MAX_MESSAGE);
                tokio::select! {
                    response = grpc.streaming(SendMethod(service.clone()), request) => {
                        let watch = Watch { room, pace: pace.clone(), stalled: stalled.clone() };
                        response.map(|body| tonic::body::Body::new(PacedResponse::new(body, watch)))
                    }
                    () = pace.ended() => {
                        Status::new(Code::ResourceExhausted, "transfer rate too low").into_http()
                    }
                }
            });
            Ok(answered.await.unwrap_or_else(|_| {
                Status::new(Code::DeadlineExceeded, "the request took too long").into_http()
            }))
        }
        .boxed()
    }
}

/// Codec that leaves requests encoded, so that their token can be checked before they are decoded.
struct RequestCodec;

impl Codec for RequestCodec {
    type Encode = Response;
    type Decode = Bytes;
    type Encoder = <ProstCodec<Response, Response> as Codec>::Encoder;
    type Decoder = Self;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<Response, Response>::default().encoder()
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Decoder for RequestCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}

/// The gRPC method `send`.
struct SendMethod(BlockService);

impl StreamingService<Bytes> for SendMethod {
    type Response = Response;
    type ResponseStream = BoxStream<'static, Result<Response, Status>>;
    type Future = BoxFuture<'static, Result<tonic::Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: tonic::Request<Streaming<Bytes>>) -> Self::Future {
        let BlockService { front, remote, slot, .. } = self.0.clone();
        async move {
            let mut requests = request.into_inner();
            let request = requests.message().await?;
            let request = request.ok_or_else(|| {
                Status::new(Code::InvalidArgument, "the gRPC request contains no message")
            })?;
            // Only a complete request protects the connection from eviction, because anyone can
            // begin one.
            let _busy = slot.busy().map_err(|why| Status::unavailable(why.to_string()))?;
            let response = front.serve_block(remote, request).await;
            let response =
                response.map_err(|error| Status::new(Code::InvalidArgument, error.to_string()))?;
            let responses = futures_util::stream::iter([Ok(response)]).boxed();
            Ok(tonic::Response::new(responses))
        }
        .boxed()
    }
}

/// Request body wrapper that measures the client's upload rate, so that slow clients can be
/// disconnected while other requests wait for memory.
struct PacedBody<B> {
    body: B,
    pace: Arc<Pace>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for PacedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        let now = Instant::now();
        match &polled {
            Poll::Pending => self.pace.wait(now),
            Poll::Ready(Some(Ok(frame))) => {
                let bytes = frame.data_ref().map_or(0, Bytes::len) as u64;
                // Ignore the error: a client that is too slow for a whole minute also exceeds
                // `REQUEST_TIMEOUT`.
                let _ = self.pace.received(bytes, now);
            }
            Poll::Ready(_) => self.pace.go_on(now),
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
