//! Reads and writes frames on a byte stream. Writes are batched, and reads use bounded memory.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::pin::Pin;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;

use crate::wire::{Frame, FrameError};

/// Minimum buffer space for one read: the size of a TLS record.
const READ_STEP: usize = 16 * 1024;
/// Maximum number of slices in one write, enough for 32 frames with bodies. More slices would not
/// help, because TLS accepts only 64 KiB at a time.
const SLICES: usize = 64;

#[derive(Debug, thiserror::Error)]
pub(crate) enum StreamError {
    #[error("the peer closed the connection")]
    Closed,
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the peer sent {0}")]
    Frame(#[from] FrameError),
}

/// Reads frames of at most `cap` bytes. Memory use depends on the bytes that have arrived, never on
/// a declared length.
#[derive(Debug)]
pub(crate) struct FrameReader<R> {
    io: R,
    buffer: BytesMut,
    cap: usize,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(crate) fn new(io: R, cap: usize) -> Self {
        Self { io, buffer: BytesMut::new(), cap }
    }

    /// Returns the next frame, if it has arrived completely.
    pub(crate) fn take(&mut self) -> Result<Option<Frame>, FrameError> {
        Frame::take(&mut self.buffer, self.cap, Instant::now())
    }

    /// Waits for more bytes. Cancel safe: no data is lost if the future is dropped.
    pub(crate) async fn fill(&mut self) -> Result<(), StreamError> {
        let missing = Frame::missing(&self.buffer, self.cap)?;
        // Grow the buffer by at least `READ_STEP`, so that a long frame takes few reads. Beyond
        // that, at most double it, so that a peer cannot make this process allocate a large buffer
        // merely by declaring a large length.
        self.buffer.reserve(missing.min(self.buffer.len()).max(READ_STEP));
        match self.io.read_buf(&mut self.buffer).await? {
            0 => Err(StreamError::Closed),
            _ => Ok(()),
        }
    }

    /// Waits for the next frame.
    pub(crate) async fn next(&mut self) -> Result<Frame, StreamError> {
        loop {
            if let Some(frame) = self.take()? {
                return Ok(frame);
            }
            self.fill().await?;
        }
    }
}

/// Lets the other tasks that are ready run first, and adds what they queue to `items`, up to `max`.
///
/// The runtime runs a woken task next. Without this step, the writer would therefore send each
/// frame in its own TLS record and system call. It does not wait for a timer or for the network.
pub(crate) async fn gather<T>(queue: &mut mpsc::Receiver<T>, items: &mut Vec<T>, max: usize) {
    if items.len() < max {
        tokio::task::yield_now().await;
    }
    while items.len() < max
        && let Ok(item) = queue.try_recv()
    {
        items.push(item);
    }
}

/// Frames to send. They are encoded once and written in as few calls as the stream allows.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    heads: BytesMut,
    frames: Vec<(Range<usize>, Bytes)>,
}

impl Batch {
    pub(crate) fn push(&mut self, frame: Frame, now: Instant) {
        let start = self.heads.len();
        let body = frame.put(now, &mut self.heads);
        self.frames.push((start..self.heads.len(), body));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    /// Writes and flushes all frames. After each write, `taken` is called with the number of frames
    /// that the stream has accepted completely. This happens before anything else is awaited, so
    /// the last reported number is correct even if the future is dropped.
    pub(crate) async fn write<W>(
        &mut self,
        io: &mut W,
        mut taken: impl FnMut(usize),
    ) -> io::Result<()>
    where
        W: AsyncWrite + Unpin,
    {
        let (mut first, mut offset) = (0, 0);
        while first < self.frames.len() {
            let written = {
                let slices = self.slices(first, offset);
                poll_fn(|cx| Pin::new(&mut *io).poll_write_vectored(cx, &slices)).await?
            };
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            offset += written;
            while let Some((head, body)) = self.frames.get(first) {
                let length = head.len() + body.len();
                if offset < length {
                    break;
                }
                offset -= length;
                first += 1;
            }
            taken(first);
        }
        self.heads.clear();
        self.frames.clear();
        io.flush().await
    }

    /// Returns the next bytes to write, starting `skip` bytes into the frame `first`.
    fn slices(&self, first: usize, mut skip: usize) -> Vec<IoSlice<'_>> {
        let mut slices = Vec::with_capacity(SLICES);
        for (head, body) in self.frames.iter().skip(first) {
            for part in [self.heads.get(head.clone()).unwrap_or_default(), body] {
                let (written, left) = part.split_at(skip.min(part.len()));
                skip -= written.len();
                if !left.is_empty() {
                    slices.push(IoSlice::new(left));
                }
            }
            if slices.len() >= SLICES - 1 {
                break;
            }
        }
        slices
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Reply;
    use crate::wire::HARD_CAP;

    fn reply(call: u64, length: usize) -> Frame {
        Frame::Reply { call, outcome: Ok(Reply::Done(vec![call as u8; length].into())) }
    }

    #[tokio::test]
    async fn gathering_includes_the_frames_of_ready_tasks_up_to_the_limit() {
        let (sender, mut queue) = mpsc::channel(8);
        for item in 1..6 {
            let sender = sender.clone();
            tokio::spawn(async move { sender.send(item).await });
        }
        let mut items = vec![0];
        gather(&mut queue, &mut items, 4).await;
        assert_eq!(items, [0, 1, 2, 3]);
        // The queue stays open, but gathering does not wait for more.
        gather(&mut queue, &mut items, 100).await;
        assert_eq!(items, [0, 1, 2, 3, 4, 5]);
    }

    #[tokio::test]
    async fn a_batch_arrives_complete_through_a_stream_with_little_space() {
        // The stream has room for only 7 bytes, so frames are written piece by piece.
        let (mut near, far) = tokio::io::duplex(7);
        let sent: Vec<Frame> = (0..100).map(|call| reply(call, call as usize % 5 * 10)).collect();
        let mut batch = Batch::default();
        for frame in &sent {
            batch.push(frame.clone(), Instant::now());
        }
        let mut steps = Vec::new();
        let write = async {
            batch.write(&mut near, |taken| steps.push(taken)).await.expect("sent");
        };
        let mut reader = FrameReader::new(far, HARD_CAP);
        let read = async {
            for frame in &sent {
                assert_eq!(&reader.next().await.expect("reads"), frame);
            }
        };
        tokio::join!(write, read);
        assert!(steps.is_sorted() && steps.last() == Some(&100));
        assert!(batch.is_empty());
    }

    #[tokio::test]
    async fn an_announced_length_takes_no_memory_before_its_bytes_arrive() {
        let (mut near, far) = tokio::io::duplex(1024);
        let mut reader = FrameReader::new(far, HARD_CAP);
        let announced = u32::try_from(HARD_CAP - 4).expect("fits");
        near.write_all(&announced.to_be_bytes()).await.expect("sent");
        reader.fill().await.expect("reads");
        near.write_all(&[2; 100]).await.expect("sent");
        reader.fill().await.expect("reads");
        assert!(reader.buffer.capacity() <= 4 * READ_STEP, "{}", reader.buffer.capacity());
        drop(near);
        assert!(matches!(reader.next().await, Err(StreamError::Closed)));
    }
}
