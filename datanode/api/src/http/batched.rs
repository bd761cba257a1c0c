//! Reads from a connection in large pieces.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::dial::BoxedIo;

/// Maximum size of a connection's read buffer. Idle connections keep their buffers.
pub const READ_BUFFER: usize = 128 << 10;

/// Connection whose reads return everything that has arrived and fits into the buffer.
///
/// A TLS stream returns one record of 16 KiB at a time. Each piece of a body then wakes several
/// tasks and causes a write of its own.
pub struct Batched {
    io: BoxedIo,
    /// Error that followed the bytes of the last read.
    error: Option<io::Error>,
}

impl Batched {
    pub fn new(io: BoxedIo) -> Self {
        Self { io, error: None }
    }
}

impl std::fmt::Debug for Batched {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Batched").finish_non_exhaustive()
    }
}

impl AsyncRead for Batched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(error) = self.error.take() {
            return Poll::Ready(Err(error));
        }
        let mut before = buf.remaining();
        ready!(Pin::new(&mut self.io).poll_read(cx, buf))?;
        // A read that adds nothing means that the stream has ended.
        while (1..before).contains(&buf.remaining()) {
            before = buf.remaining();
            if let Poll::Ready(Err(error)) = Pin::new(&mut self.io).poll_read(cx, buf) {
                self.error = Some(error);
                break;
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Batched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Reader that fails once, and then ends.
    struct Reset(bool);

    impl AsyncRead for Reset {
        fn poll_read(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            let has_failed = std::mem::replace(&mut self.0, true);
            Poll::Ready(if has_failed {
                Ok(())
            } else {
                Err(io::ErrorKind::ConnectionReset.into())
            })
        }
    }

    /// Returns a connection that has the records `ab` and `cd`, followed by `rest`.
    fn records(rest: impl AsyncRead + Send + Unpin + 'static) -> Batched {
        let reader = b"ab".chain(&b"cd"[..]).chain(rest);
        Batched::new(Box::new(tokio::io::join(reader, tokio::io::sink())))
    }

    #[tokio::test]
    async fn a_read_returns_all_records_that_have_arrived_without_waiting_for_more() {
        let (mut sender, rest) = tokio::io::duplex(16);
        let (mut io, mut buffer) = (records(rest), [0; 8]);
        assert_eq!(io.read(&mut buffer).await.expect("two records"), 4);
        sender.write_all(b"e").await.expect("there is room");
        drop(sender);
        assert_eq!(io.read(&mut buffer[4..]).await.expect("one record"), 1);
        assert_eq!(&buffer[..5], b"abcde");
        assert_eq!(io.read(&mut buffer).await.expect("the end"), 0);
    }

    #[tokio::test]
    async fn an_error_is_reported_after_the_bytes_before_it() {
        let (mut io, mut buffer) = (records(Reset(false)), [0; 8]);
        assert_eq!(io.read(&mut buffer).await.expect("two records"), 4);
        assert!(io.read(&mut buffer).await.is_err());
    }
}
