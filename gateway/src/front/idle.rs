//! Connection wrapper that enforces limits on partially received request heads. It closes
//! gracefully, so that the client can still read the last response.
//!
//! The layer below ([`super::watched`]) monitors writes. Read limits are enforced in three places:
//! here for request heads, in [`crate::data::RequestBody`] for bodies, and in hyper for idle
//! connections.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Sleep;

use super::connections::Refusal;
use super::socket::Socket;
use super::traffic::Traffic;

/// Limits for a lingering close after the last response: how many bytes to read and discard, and
/// for how long. If we closed the connection while the client was still sending, the kernel would
/// reset it, and the client could lose the response.
const LINGER_BYTES: usize = 4 << 20;
const LINGER_TIME: Duration = Duration::from_secs(2);

/// Builds the raw response to send when hyper rejects the request line or headers. `None` keeps
/// hyper's default response.
pub(super) type Refuse = Box<dyn Fn(Refusal<'_>) -> Option<Vec<u8>> + Send + Sync>;

pub(super) struct IdleIo {
    stream: Socket,
    traffic: Arc<Traffic>,
    refuse: Refuse,
    /// Replacement for hyper's default error response, and the number of bytes sent so far.
    instead: Option<(Vec<u8>, usize)>,
    lingering: Option<LingeringClose>,
    heads: HeadLimits,
    /// Deadline for receiving the current request head. It runs from connection setup for the first
    /// request, and from the first byte for later requests.
    head_ends: Option<Pin<Box<Sleep>>>,
    /// Permit held while a large request head is being received.
    large_head: Option<OwnedSemaphorePermit>,
}

/// Limits for request heads that are still incomplete.
#[derive(Debug, Clone)]
pub(super) struct HeadLimits {
    pub(super) timeout: Duration,
    /// Limits the number of large, partially received request heads across all connections.
    pub(super) large: Arc<Semaphore>,
}

/// Size above which a request head (request line plus headers) counts as large. S3 clients
/// typically send a few KiB.
const LARGE_HEAD: usize = 8 << 10;

#[derive(Debug)]
struct LingeringClose {
    until: Pin<Box<Sleep>>,
    left: usize,
}

impl IdleIo {
    pub(super) fn new(
        stream: Socket,
        traffic: Arc<Traffic>,
        refuse: Refuse,
        heads: HeadLimits,
    ) -> Self {
        Self {
            stream,
            traffic,
            refuse,
            instead: None,
            lingering: None,
            heads,
            head_ends: None,
            large_head: None,
        }
    }

    /// Fails if the request head times out, or if too many large request heads are being received
    /// concurrently.
    fn watch_head(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(length) = self.traffic.awaited_head() else {
            (self.head_ends, self.large_head) = (None, None);
            return Poll::Pending;
        };
        if length > LARGE_HEAD && self.large_head.is_none() {
            let permit = Arc::clone(&self.heads.large).try_acquire_owned();
            self.large_head = Some(permit.map_err(|_| {
                io::Error::other("too many clients are sending large request headers")
            })?);
        }
        let timeout = self.heads.timeout;
        let ends = self.head_ends.get_or_insert_with(|| Box::pin(tokio::time::sleep(timeout)));
        ready!(ends.as_mut().poll(cx));
        Poll::Ready(Err(io::Error::new(
            io::ErrorKind::TimedOut,
            "timed out reading the request headers",
        )))
    }

    /// Returns whether these bytes are hyper's default response to a malformed request and must be
    /// replaced.
    fn replaces(&mut self, bytes: &[u8]) -> bool {
        if self.instead.is_some() {
            return true;
        }
        let Some(status) = refusal(bytes).filter(|_| !self.traffic.has_request()) else {
            return false;
        };
        let refuse = &self.refuse;
        self.instead = self
            .traffic
            .with_head(|head, is_whole| refuse(Refusal { status, head, is_whole }))
            .map(|whole| (whole, 0));
        self.instead.is_some()
    }

    fn poll_instead(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some((bytes, sent)) = &mut self.instead
            && *sent < bytes.len()
        {
            let outcome = Pin::new(&mut self.stream).poll_write(cx, &bytes[*sent..]);
            if let Poll::Ready(Ok(count)) = &outcome {
                *sent += (*count).max(1);
            }
            ready!(self.note_sending(outcome))?;
        }
        Poll::Ready(Ok(()))
    }

    /// Records in `traffic` whether there are still bytes to send. The connection must not close
    /// before they are sent.
    fn note_sending<T>(&self, outcome: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        self.traffic.set_sending(outcome.is_pending() || self.stream.holds_unsent());
        outcome
    }
}

impl AsyncRead for IdleIo {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buf.filled().len();
        let outcome = Pin::new(&mut this.stream).poll_read(cx, buf);
        this.traffic.received(&buf.filled()[before..]);
        if outcome.is_pending() { this.watch_head(cx) } else { outcome }
    }
}

impl AsyncWrite for IdleIo {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.replaces(buf) {
            return Poll::Ready(Ok(buf.len()));
        }
        let outcome = Pin::new(&mut this.stream).poll_write(cx, buf);
        this.note_sending(outcome)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if bufs.iter().find(|buf| !buf.is_empty()).is_some_and(|first| this.replaces(first)) {
            return Poll::Ready(Ok(bufs.iter().map(|buf| buf.len()).sum()));
        }
        let outcome = Pin::new(&mut this.stream).poll_write_vectored(cx, bufs);
        this.note_sending(outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.poll_instead(cx))?;
        let outcome = Pin::new(&mut this.stream).poll_flush(cx);
        this.note_sending(outcome)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.poll_instead(cx))?;
        this.traffic.set_sending(true);
        let linger = match &mut this.lingering {
            Some(linger) => linger,
            None => {
                ready!(Pin::new(&mut this.stream).poll_shutdown(cx))?;
                let until = Box::pin(tokio::time::sleep(LINGER_TIME));
                this.lingering.insert(LingeringClose { until, left: LINGER_BYTES })
            }
        };
        let mut scratch = [0; 16 << 10];
        while linger.left > 0 && linger.until.as_mut().poll(cx).is_pending() {
            let mut buffer = ReadBuf::new(&mut scratch);
            // Stop on an error, or when the client closes its side.
            if ready!(Pin::new(&mut this.stream).poll_read(cx, &mut buffer)).is_err()
                || buffer.filled().is_empty()
            {
                break;
            }
            linger.left = linger.left.saturating_sub(buffer.filled().len());
        }
        Poll::Ready(Ok(()))
    }
}

/// Returns the status code if hyper generated this response itself. Unlike our responses, hyper's
/// have no request id.
fn refusal(answer: &[u8]) -> Option<u16> {
    let status = answer.strip_prefix(b"HTTP/1.1 ")?.get(..3)?;
    let status: u16 = std::str::from_utf8(status).ok()?.parse().ok()?;
    const OURS: &[u8] = b"x-amz-request-id";
    (status >= 400 && !answer.windows(OURS.len()).any(|window| window == OURS)).then_some(status)
}
