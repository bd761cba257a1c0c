//! Client side of the protocol.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt};
use http::{Response, StatusCode};
use http_body::{Body, Frame};
use http_body_util::{BodyExt, Empty, Full, Limited, StreamBody};
use hyper::body::Incoming;
use minicbor::Decode;
use rpc::{CallContext, CallError, NotApplied};
use types::{Endpoint, Replica};

use super::Dial;
use super::pool::{Connection, Pool, RequestBody};
use super::wire::{Call, Head, Outcome, answer_to_failure};
use crate::{
    BlockAccess, BlockChecksums, BlockData, BlockPut, BlockWritten, ByteStream, ContainerAccess,
    ExportContainer, ExportRejected, PutBlock, PutContent, PutRejected, ReadBlock, ReadChecksums,
    ReadRejected, WriteBlock, WriteRejected,
};

/// HTTP client for datanodes. Clones share a pool of persistent connections.
#[derive(Debug, Clone)]
pub struct HttpBlocks {
    pool: Arc<Pool>,
}

/// Maximum length of a small response. The checksums of a 1 GiB block take 64 KiB.
const MAX_ANSWER: usize = 1 << 20;
/// Connect timeout, which keeps an unreachable host from consuming the call's whole deadline.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

impl HttpBlocks {
    pub fn new(dial: Arc<dyn Dial>) -> Self {
        Self { pool: Arc::new(Pool::new(dial)) }
    }

    /// Sends a request and waits for the response headers. If the datanode closed an idle
    /// connection before the request was sent, retries once over a new connection.
    async fn exchange<R>(
        &self,
        endpoint: &Endpoint,
        cx: &CallContext,
        call: Call,
        token: Bytes,
        body: RequestBody,
    ) -> Result<(Connection, Response<Incoming>), CallError<R>> {
        let unreachable = |why: String| {
            CallError::NotApplied(NotApplied::Unreachable(format!("{endpoint}: {why}")))
        };
        if cx.is_over() {
            return Err(CallError::NotApplied(NotApplied::TooLate));
        }
        let head = Head { call, token, request_id: cx.request_id, timeout: cx.remaining() };
        let mut request =
            head.to_request(endpoint, body).map_err(|error| unreachable(error.to_string()))?;
        let deadline = tokio::time::Instant::from_std(cx.deadline);
        let mut is_retry = false;
        loop {
            let dialing = async {
                if is_retry {
                    self.pool.fresh(endpoint).await
                } else {
                    self.pool.connection(endpoint).await
                }
            };
            let mut connection = tokio::time::timeout(DIAL_TIMEOUT.min(cx.remaining()), dialing)
                .await
                .map_err(|_| unreachable("connection timed out".to_owned()))?
                .map_err(|error| unreachable(error.to_string()))?;
            match tokio::time::timeout_at(deadline, connection.sender.try_send_request(request))
                .await
            {
                Ok(Ok(answer)) => return Ok((connection, answer)),
                Ok(Err(mut failed)) => match failed.take_message() {
                    // The connection returned the request unsent, so the datanode never saw it.
                    Some(unsent) if connection.is_reused && !is_retry => {
                        is_retry = true;
                        request = unsent;
                    }
                    Some(_) => return Err(unreachable(failed.error().to_string())),
                    None => {
                        return Err(CallError::Unknown(format!("{endpoint}: {}", failed.error())));
                    }
                },
                Err(_) => {
                    return Err(CallError::Unknown(format!("{endpoint}: no response in time")));
                }
            }
        }
    }

    /// Makes a call and buffers its response, which must be small.
    async fn call<T, R>(
        &self,
        at: &Replica,
        cx: &CallContext,
        call: Call,
        token: Bytes,
        body: RequestBody,
    ) -> Result<T, CallError<R>>
    where
        T: for<'b> Decode<'b, ()>,
        R: for<'b> Decode<'b, ()>,
    {
        let (connection, answer) = self.exchange(&at.endpoint, cx, call, token, body).await?;
        let (outcome, body) = self
            .collect(connection, cx, answer)
            .await
            .map_err(|why| CallError::Unknown(format!("{}: {why}", at.endpoint)))?;
        match outcome {
            Some(Outcome::Done) => minicbor::decode(&body).map_err(|error| {
                CallError::Unknown(format!("{}: cannot decode the response: {error}", at.endpoint))
            }),
            other => Err(answer_to_failure(other, &body)),
        }
    }

    async fn collect(
        &self,
        connection: Connection,
        cx: &CallContext,
        answer: Response<Incoming>,
    ) -> Result<(Option<Outcome>, Bytes), String> {
        let outcome = Outcome::parse(answer.headers());
        let body = Limited::new(answer.into_body(), MAX_ANSWER).collect();
        let body = tokio::time::timeout_at(tokio::time::Instant::from_std(cx.deadline), body).await;
        let body = body
            .map_err(|_| "timed out while reading the response body".to_owned())?
            .map_err(|error| error.to_string())?
            .to_bytes();
        self.pool.keep(connection);
        Ok((outcome, body))
    }

    /// Makes a call whose response is a stream of bytes.
    async fn stream<R>(
        &self,
        at: &Replica,
        cx: &CallContext,
        call: Call,
        token: Bytes,
    ) -> Result<(Option<u64>, ByteStream), CallError<R>>
    where
        R: for<'b> Decode<'b, ()>,
    {
        let (connection, answer) = self.exchange(&at.endpoint, cx, call, token, empty()).await?;
        if answer.status() == StatusCode::OK
            && Outcome::parse(answer.headers()) == Some(Outcome::Done)
        {
            let length = answer.body().size_hint().exact();
            let body = AnswerStream {
                body: answer.into_body(),
                connection: Some(connection),
                pool: Arc::clone(&self.pool),
            };
            return Ok((length, body.boxed()));
        }
        let (outcome, body) =
            self.collect(connection, cx, answer).await.map_err(CallError::Unknown)?;
        Err(answer_to_failure(outcome, &body))
    }
}

fn empty() -> RequestBody {
    Empty::new().map_err(|never| match never {}).boxed_unsync()
}

fn full(body: Bytes) -> RequestBody {
    Full::new(body).map_err(|never| match never {}).boxed_unsync()
}

/// Response body stream. The connection returns to the pool once the body is fully read.
struct AnswerStream {
    body: Incoming,
    connection: Option<Connection>,
    pool: Arc<Pool>,
}

impl Stream for AnswerStream {
    type Item = io::Result<Bytes>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => {
                    let Ok(data) = frame.into_data() else { continue };
                    if self.body.is_end_stream() {
                        self.give_back();
                    }
                    return Poll::Ready(Some(Ok(data)));
                }
                Some(Err(error)) => {
                    self.connection = None;
                    return Poll::Ready(Some(Err(io::Error::other(error))));
                }
                None => {
                    self.give_back();
                    return Poll::Ready(None);
                }
            }
        }
    }
}

impl AnswerStream {
    fn give_back(&mut self) {
        if let Some(connection) = self.connection.take() {
            self.pool.keep(connection);
        }
    }
}

#[async_trait]
impl BlockAccess for HttpBlocks {
    async fn write(
        &self,
        at: &Replica,
        cx: CallContext,
        request: WriteBlock,
        data: ByteStream,
    ) -> Result<BlockWritten, CallError<WriteRejected>> {
        let body = StreamBody::new(data.map_ok(Frame::data)).boxed_unsync();
        let call = Call::Write { block: request.block, pipeline: request.pipeline };
        self.call(at, &cx, call, request.token, body).await
    }

    async fn put(
        &self,
        at: &Replica,
        cx: CallContext,
        request: PutBlock,
    ) -> Result<BlockPut, CallError<PutRejected>> {
        let PutBlock { block, pipeline, token, length, checksums, content } = request;
        let (call, body) = match content {
            PutContent::Inline(bytes) => {
                (Call::PutInline { block, pipeline, length, checksums }, bytes)
            }
            PutContent::Streamed => {
                (Call::PutStreamed { block, pipeline, length }, checksums.to_le_bytes().into())
            }
        };
        self.call(at, &cx, call, token, full(body)).await
    }

    async fn read(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadBlock,
    ) -> Result<BlockData, CallError<ReadRejected>> {
        let call =
            Call::Read { block: request.block, offset: request.offset, length: request.length };
        match self.stream(at, &cx, call, request.token).await? {
            (Some(length), stream) => Ok(BlockData { length, stream }),
            (None, _) => {
                Err(CallError::Unknown(format!("{}: the response has no length", at.endpoint)))
            }
        }
    }

    async fn checksums(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ReadChecksums,
    ) -> Result<BlockChecksums, CallError<ReadRejected>> {
        let call = Call::Checksums { block: request.block };
        self.call(at, &cx, call, request.token, empty()).await
    }
}

#[async_trait]
impl ContainerAccess for HttpBlocks {
    async fn export(
        &self,
        at: &Replica,
        cx: CallContext,
        request: ExportContainer,
    ) -> Result<ByteStream, CallError<ExportRejected>> {
        let call = Call::Export { container: request.container, kind: request.kind };
        self.stream(at, &cx, call, request.token).await.map(|(_, stream)| stream)
    }
}
