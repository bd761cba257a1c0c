//! Response whose memory stays reserved until the client has read it.
//!
//! HTTP/2 flow control is per stream, so a client can stop reading one response while its
//! connection stays responsive. Without the reservation, a client could exhaust the server's memory
//! by requesting many chunks and reading none.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body::{Body, Frame};
use tokio::sync::{Notify, oneshot};

use crate::memory::{MemoryReservation, Pace};

/// Size of the pieces that are passed to the HTTP/2 layer. That layer polls for the next piece only
/// when the client has read more, which lets us measure the client's speed.
const PIECE: usize = 128 << 10;
/// Responses up to this size fit in the connection's buffers and need no memory reservation.
const SMALL: usize = 16 << 10;
/// Time limit for the client to read a response. Ozone's clients give up after 30 seconds.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(60);

/// Limits for a response.
pub(super) struct Watch {
    pub(super) room: MemoryReservation,
    /// Measures how fast the client reads the response. Also signals when the client is too slow
    /// while others wait for memory.
    pub(super) pace: Arc<Pace>,
    /// Notified when the connection must be closed, which is the only way to free a response that
    /// the client does not read.
    pub(super) stalled: Arc<Notify>,
}

impl Watch {
    /// Starts a timer that closes the connection if the client does not read the response in time.
    /// Returns the memory that the response holds.
    fn start(self) -> Held {
        let Self { room, pace, stalled } = self;
        let (sender, sent) = oneshot::channel();
        tokio::spawn(async move {
            tokio::select! {
                _ = sent => return,
                () = pace.ended() => {}
                () = tokio::time::sleep(ACCEPT_TIMEOUT) => {}
            }
            stalled.notify_one();
        });
        Held { _room: room, _sent: sender }
    }
}

/// Memory held by a response. Dropping it stops the timer.
struct Held {
    _room: MemoryReservation,
    _sent: oneshot::Sender<()>,
}

struct HeldBytes {
    data: Bytes,
    _held: Held,
}

impl AsRef<[u8]> for HeldBytes {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

pub(super) struct PacedResponse<B> {
    body: B,
    pace: Arc<Pace>,
    /// `None` once the message has been encoded.
    held: Option<Held>,
    /// Bytes that have not been passed to the HTTP/2 layer yet.
    rest: Bytes,
    /// Length of the last piece.
    given: u64,
}

impl<B> PacedResponse<B> {
    pub(super) fn new(body: B, watch: Watch) -> Self {
        let pace = Arc::clone(&watch.pace);
        pace.hold_back(0, Instant::now());
        Self { body, pace, held: Some(watch.start()), rest: Bytes::new(), given: 0 }
    }

    fn hold(&mut self, data: Bytes) -> Bytes {
        match self.held.take().filter(|_| data.len() > SMALL) {
            Some(held) => Bytes::from_owner(HeldBytes { data, _held: held }),
            None => data,
        }
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for PacedResponse<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let this = &mut *self;
        if this.rest.is_empty() {
            let frame = match ready!(Pin::new(&mut this.body).poll_frame(cx)) {
                Some(Ok(frame)) => frame,
                ended => return Poll::Ready(ended),
            };
            match frame.into_data() {
                Ok(data) => this.rest = this.hold(data),
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
        this.pace.hold_back(this.given, Instant::now());
        let piece = this.rest.split_to(this.rest.len().min(PIECE));
        this.given = piece.len() as u64;
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }
}
