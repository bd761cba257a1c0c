//! State shared between a connection's I/O layer and its request handler.
//!
//! hyper does not report partially received request heads, and does not expose the raw bytes of a
//! head that it rejected or normalized. This module therefore keeps a copy of each request head
//! until hyper has accepted or rejected it. A pipelined head that arrives in the same read as the
//! previous request is not captured.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};

use http_body::{Body, Frame, SizeHint};
use memchr::memchr_iter;
use parking_lot::Mutex;

/// Request head size at which hyper responds with status 431. It is well above our own header
/// limit, so most oversized requests get an S3 error instead.
pub(crate) const MAX_HEAD_BYTES: usize = 64 << 10;

/// Maximum buffer capacity retained between requests. It is small because most connections are idle
/// most of the time.
const KEPT_HEAD: usize = 8 << 10;

#[derive(Debug, Default)]
pub(super) struct Traffic {
    requests: AtomicUsize,
    /// Whether a response is still being sent or a lingering close is in progress.
    sending: AtomicBool,
    head: Mutex<Head>,
}

#[derive(Debug, Default)]
struct Head {
    bytes: Vec<u8>,
    is_whole: bool,
}

/// Marks a request that has more than one framing header (`Content-Length` or `Transfer-Encoding`).
/// hyper keeps one and drops the rest, even if they are identical, but a proxy in front of us may
/// have chosen differently.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AmbiguousFraming;

impl Traffic {
    /// Marks a request as in progress until the returned value is dropped, and discards the saved
    /// request line and headers.
    pub(super) fn begin(self: &Arc<Self>) -> RequestInProgress {
        let mut head = self.head.lock();
        if head.bytes.capacity() > KEPT_HEAD {
            head.bytes = Vec::new();
        }
        drop(head);
        self.requests.fetch_add(1, Ordering::AcqRel);
        RequestInProgress(Arc::clone(self))
    }

    pub(super) fn has_request(&self) -> bool {
        self.requests.load(Ordering::Acquire) > 0
    }

    pub(super) fn set_sending(&self, sending: bool) {
        self.sending.store(sending, Ordering::Release);
    }

    /// Returns whether closing the connection now would lose nothing except a partially received
    /// request head.
    pub(super) fn is_quiet(&self) -> bool {
        !self.has_request() && !self.sending.load(Ordering::Acquire)
    }

    /// Returns how many bytes of the next request head have arrived, which is 0 on a new
    /// connection. Returns `None` if no head is expected yet, for example between requests.
    pub(super) fn awaited_head(&self) -> Option<usize> {
        let head = self.head.lock();
        (!self.has_request() && !head.is_whole).then_some(head.bytes.len())
    }

    /// Records incoming bytes. Only bytes that arrive while no request is in progress are kept,
    /// since they form the next request head.
    pub(super) fn received(&self, bytes: &[u8]) {
        if self.has_request() || bytes.is_empty() {
            return;
        }
        let mut head = self.head.lock();
        if std::mem::take(&mut head.is_whole) {
            head.bytes.clear();
        }
        // The end of the head may be split across two reads.
        let from = head.bytes.len().saturating_sub(3);
        let room = (MAX_HEAD_BYTES + 1).saturating_sub(head.bytes.len());
        head.bytes.extend_from_slice(&bytes[..bytes.len().min(room)]);
        let unsearched = &head.bytes[from..];
        let is_end = |at: &usize| unsearched[*at..].starts_with(b"\r\n\r\n");
        if let Some(end) = memchr_iter(b'\r', unsearched).find(is_end) {
            head.bytes.truncate(from + end + 2);
            head.is_whole = true;
        }
    }

    /// Returns whether the last request head has conflicting framing headers, such as both
    /// `Content-Length` and `Transfer-Encoding`.
    pub(super) fn is_doubly_framed(&self) -> bool {
        let head = self.head.lock();
        let frames =
            |line: &&[u8]| names(line, b"transfer-encoding") || names(line, b"content-length");
        let lines = memchr_iter(b'\n', &head.bytes).map(|end| &head.bytes[end + 1..]);
        head.is_whole && lines.filter(frames).nth(1).is_some()
    }

    /// Calls `read` with the most recent request head and whether it was fully received.
    pub(super) fn with_head<T>(&self, read: impl FnOnce(&[u8], bool) -> T) -> T {
        let head = self.head.lock();
        read(&head.bytes, head.is_whole)
    }
}

fn names(line: &[u8], name: &[u8]) -> bool {
    line.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name))
        && line.get(name.len()) == Some(&b':')
}

#[derive(Debug)]
pub(super) struct RequestInProgress(Arc<Traffic>);

impl Drop for RequestInProgress {
    fn drop(&mut self) {
        self.0.requests.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Response body wrapper that keeps the request marked as in progress until dropped.
#[derive(Debug)]
pub(super) struct HeldBody<B, R> {
    pub(super) body: B,
    pub(super) _request: R,
}

impl<B: Body + Unpin, R: Unpin> Body for HeldBody<B, R> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.get_mut().body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_are_recognized_however_they_are_split() {
        let plain = b"GET / HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\n\r\n";
        let doubly = b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n";
        let twice = b"PUT / HTTP/1.1\r\nContent-Length: 1\r\nHost: h\r\ncontent-length: 1\r\n\r\n";
        for pieces in [1, 2, 3, 100] {
            let traffic = Arc::new(Traffic::default());
            twice.chunks(pieces).for_each(|piece| traffic.received(piece));
            assert!(traffic.is_doubly_framed(), "{pieces}");
            let traffic = Arc::new(Traffic::default());
            for piece in plain.chunks(pieces) {
                traffic.received(piece);
            }
            assert!(
                !traffic.is_doubly_framed() && traffic.with_head(|_, is_whole| is_whole),
                "{pieces}"
            );
            let request = traffic.begin();
            traffic.received(b"transfer-encoding: of a body\r\n\r\n");
            drop(request);
            for piece in doubly.chunks(pieces) {
                traffic.received(piece);
            }
            assert!(traffic.is_doubly_framed(), "{pieces}");
        }
    }

    #[test]
    fn the_buffer_of_a_large_head_is_freed_when_its_request_begins() {
        let traffic = Arc::new(Traffic::default());
        let large = format!("GET /?{} HTTP/1.1\r\nhost: h\r\n\r\n", "q".repeat(60_000));
        traffic.received(large.as_bytes());
        assert!(traffic.with_head(|head, is_whole| head.len() > 60_000 && is_whole));
        drop(traffic.begin());
        assert!(traffic.head.lock().bytes.capacity() <= KEPT_HEAD);
        assert_eq!(traffic.awaited_head(), None);
        traffic.received(b"GET");
        assert_eq!(traffic.awaited_head(), Some(3));
    }

    #[test]
    fn a_connection_is_quiet_unless_it_has_a_request_or_sends_a_response() {
        let traffic = Arc::new(Traffic::default());
        traffic.received(b"GET / HTTP/1.1\r\n");
        assert!(
            traffic.is_quiet()
                && traffic.with_head(|head, is_whole| head.starts_with(b"GET") && !is_whole)
        );
        assert_eq!(traffic.awaited_head(), Some(16));
        let request = traffic.begin();
        assert!(!traffic.is_quiet());
        drop(request);
        traffic.set_sending(true);
        assert!(!traffic.is_quiet());
    }
}
