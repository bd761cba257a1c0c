//! Connection wrapper that detects clients that read slowly or not at all.
//!
//! This layer sits below TLS, because TLS buffers 64 KiB before a write blocks. At this level,
//! every blocked write is visible immediately, even for a TLS alert.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use crate::data::Pace;

pub(super) struct Watched {
    stream: TcpStream,
    watch: Watch,
    /// Number of bytes that the client has received since a write last blocked.
    taken: u64,
    /// Timer that runs while a write is waiting for the client. Completes with the reason for
    /// closing the connection.
    stalled: Option<Pin<Box<dyn Future<Output = &'static str> + Send>>>,
}

/// Limits on how slowly a client may receive its response.
#[derive(Debug, Clone)]
pub(super) struct Watch {
    /// Time after which a connection is closed if a pending write makes no progress.
    pub(super) idle: Duration,
    /// Measures the client's transfer rate. Also signals when the connection must be closed to make
    /// room for others.
    pub(super) pace: Arc<Pace>,
}

impl Watch {
    async fn stall(self) -> &'static str {
        tokio::select! {
            () = tokio::time::sleep(self.idle) => "the client stopped reading the response",
            () = self.pace.ended() => "slow client evicted: the gateway is at capacity",
        }
    }
}

impl Watched {
    pub(super) fn new(stream: TcpStream, watch: Watch) -> Self {
        Self { stream, watch, taken: 0, stalled: None }
    }

    /// Starts a timer when a write blocks, and stops it when the write makes progress.
    fn watch(
        &mut self,
        outcome: Poll<io::Result<usize>>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(written) = &outcome {
            self.taken += written.as_ref().map_or(0, |bytes| *bytes as u64);
            if self.stalled.take().is_some() {
                self.watch.pace.go_on(Instant::now());
            }
            return outcome;
        }
        let Self { watch, taken, stalled, .. } = self;
        let waiting = stalled.get_or_insert_with(|| {
            watch.pace.hold_back(std::mem::take(taken), Instant::now());
            Box::pin(watch.clone().stall())
        });
        let why = ready!(waiting.as_mut().poll(cx));
        *stalled = None;
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, why)))
    }
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write(cx, buf);
        self.watch(outcome, cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.watch(outcome, cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
