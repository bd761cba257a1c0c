//! Combines the HTTP/2 frames of a connection into large writes.
//!
//! Ozone's clients accept frames of 16 KiB, and the HTTP/2 library flushes after each of them. A
//! chunk of 1 MiB would take 64 system calls, and each one would wake the client. So the library
//! writes to a buffer, which is sent when it is full or when the connection has nothing left to do.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Size at which the buffer is sent. It limits the memory of a client that stops reading.
const BATCH: usize = 256 << 10;
/// Size of a full frame, after which more are likely to follow.
const FRAME: usize = 16 << 10;

/// Stream that ignores flushes. Use it only in a future that runs within [`Self::drive`].
pub(super) struct BatchedWrites<S>(Arc<Mutex<Buffered<S>>>);

struct Buffered<S> {
    stream: S,
    unsent: BytesMut,
}

impl<S> Clone for BatchedWrites<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: AsyncWrite + Unpin> BatchedWrites<S> {
    pub(super) fn new(stream: S) -> Self {
        Self(Arc::new(Mutex::new(Buffered { stream, unsent: BytesMut::new() })))
    }

    /// Runs a future that writes to this stream, and flushes the stream whenever the future waits.
    pub(super) async fn drive<T>(&self, writer: impl Future<Output = T>) -> io::Result<T> {
        let mut writer = pin!(writer);
        let output = std::future::poll_fn(|cx| {
            let polled = writer.as_mut().poll(cx);
            // If the flush must wait, the socket wakes this task, which then flushes again.
            let _ = self.0.lock().poll_flush(cx)?;
            polled.map(io::Result::Ok)
        })
        .await?;
        std::future::poll_fn(|cx| self.0.lock().poll_flush(cx)).await.map(|()| output)
    }
}

impl<S: AsyncWrite + Unpin> Buffered<S> {
    fn poll_write_all(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.unsent.advance(sent),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_all(cx))?;
        // An idle connection keeps no buffer.
        self.unsent = BytesMut::new();
        Pin::new(&mut self.stream).poll_flush(cx)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for BatchedWrites<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BatchedWrites<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut buffered = self.0.lock();
        if buffered.unsent.len() + bytes.len() > BATCH {
            ready!(buffered.poll_write_all(cx))?;
        }
        let accepted = bytes.len().min(BATCH);
        if accepted >= FRAME {
            let room = BATCH - buffered.unsent.len();
            buffered.unsent.reserve(room);
        }
        buffered.unsent.extend_from_slice(&bytes[..accepted]);
        Poll::Ready(Ok(accepted))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut buffered = self.0.lock();
        ready!(buffered.poll_flush(cx))?;
        Pin::new(&mut buffered.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn frames_are_sent_together_once_the_writer_waits() {
        let (near, mut far) = duplex(BATCH);
        let stream = BatchedWrites::new(near);
        let (mut writer, mut received) = (stream.clone(), [0; 8]);
        let exchange = async {
            for frame in [b"ab", b"cd"] {
                writer.write_all(frame).await.expect("buffered");
                writer.flush().await.expect("ignored");
            }
            assert!(far.read(&mut received).now_or_never().is_none());
            far.read(&mut received).await.expect("sent")
        };
        assert_eq!(stream.drive(exchange).await.expect("flushed"), 4);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_every_byte_and_holds_back_the_writer() {
        let (near, mut far) = duplex(1000);
        let stream = BatchedWrites::new(near);
        let data: Vec<u8> = (0..3 * BATCH).map(|at| (at / 7) as u8).collect();
        let (mut writer, mut received) = (stream.clone(), vec![0; data.len()]);
        let mut sending = pin!(stream.drive(writer.write_all(&data)));
        assert!(sending.as_mut().now_or_never().is_none());
        assert!(stream.0.lock().unsent.len() <= BATCH);
        let (sent, _) = tokio::join!(sending, far.read_exact(&mut received));
        sent.expect("flushed").expect("sent");
        assert_eq!(received, data);
    }
}
