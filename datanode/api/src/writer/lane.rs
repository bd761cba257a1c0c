//! A lane streams one block to one replica. It consists of a bounded queue feeding a `write` call.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use rpc::{CallContext, CallError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, mpsc};
use tokio::task::JoinHandle;
use types::{Replica, RequestId};

use crate::{BlockClient, BlockWritten, WriteBlock, WriteRejected};

pub(super) type WriteOutcome = Result<BlockWritten, CallError<WriteRejected>>;

#[derive(Debug)]
pub(super) struct Lane {
    pub(super) replica: Replica,
    items: mpsc::UnboundedSender<Item>,
    /// Remaining queue capacity in bytes. The semaphore is closed when the call ends.
    capacity: Arc<Semaphore>,
    call: JoinHandle<WriteOutcome>,
    sent: u64,
}

#[derive(Debug)]
enum Item {
    Data(Bytes, OwnedSemaphorePermit),
    /// End-of-block marker. If the queue closes without one, the writer was dropped.
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    Queued,
    Full,
    Closed,
}

impl Lane {
    /// Starts the call. It continues even if the writer stops waiting for it, but fails if the lane
    /// is dropped before the end of the block.
    pub(super) fn open(
        client: &BlockClient,
        replica: &Replica,
        write: WriteBlock,
        request: RequestId,
    ) -> Self {
        let (items, queue) = mpsc::unbounded_channel();
        let capacity = Arc::new(Semaphore::new(client.config.lane_bytes));
        let data = LaneStream { queue, capacity: Arc::clone(&capacity), is_over: false }.boxed();
        let (client, to) = (client.clone(), replica.clone());
        let call = tokio::spawn(async move {
            let cx = CallContext::local(request, client.config.write_timeout);
            let outcome = client.access.write(&to, cx, write, data).await;
            match &outcome {
                Ok(_) => client.hints.succeeded(to.datanode),
                Err(CallError::Rejected(_)) => {}
                Err(CallError::NotApplied(_) | CallError::Unknown(_)) => {
                    client.hints.failed(to.datanode)
                }
            }
            outcome
        });
        Self { replica: replica.clone(), items, capacity, call, sent: 0 }
    }

    /// Returns whether the first `length` bytes of the block are all queued or sent.
    pub(super) fn keeps_up(&self, length: u64) -> bool {
        self.sent == length && self.is_open()
    }

    /// Returns whether the call is still running.
    pub(super) fn is_open(&self) -> bool {
        !self.capacity.is_closed()
    }

    pub(super) fn try_send(&mut self, piece: &Bytes) -> Sent {
        match Arc::clone(&self.capacity).try_acquire_many_owned(piece.len() as u32) {
            Ok(permit) => self.queue(piece, permit),
            Err(TryAcquireError::NoPermits) => Sent::Full,
            Err(TryAcquireError::Closed) => Sent::Closed,
        }
    }

    pub(super) async fn send(&mut self, piece: &Bytes) -> Sent {
        match Arc::clone(&self.capacity).acquire_many_owned(piece.len() as u32).await {
            Ok(permit) => self.queue(piece, permit),
            Err(_) => Sent::Closed,
        }
    }

    fn queue(&mut self, piece: &Bytes, permit: OwnedSemaphorePermit) -> Sent {
        if self.items.send(Item::Data(piece.clone(), permit)).is_err() {
            return Sent::Closed;
        }
        self.sent += piece.len() as u64;
        Sent::Queued
    }

    /// Cancels the call to a dropped replica. Otherwise the call would keep the block's data in
    /// memory until it fails.
    pub(super) fn abandon(&self) {
        self.call.abort();
    }

    /// Ends the block, and waits for the replica's response.
    pub(super) async fn finish(self) -> WriteOutcome {
        // If the queue is closed, the call has already ended, and its outcome contains the reason.
        let _ = self.items.send(Item::End);
        self.outcome().await
    }

    /// Closes the queue and returns the outcome of the call. If the queue has no `Item::End`, this
    /// aborts the write.
    pub(super) async fn outcome(self) -> WriteOutcome {
        drop(self.items);
        self.call
            .await
            .unwrap_or_else(|ended| Err(CallError::Unknown(format!("the write failed: {ended}"))))
    }
}

struct LaneStream {
    queue: mpsc::UnboundedReceiver<Item>,
    capacity: Arc<Semaphore>,
    is_over: bool,
}

impl Stream for LaneStream {
    type Item = io::Result<Bytes>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_over {
            return Poll::Ready(None);
        }
        let item = ready!(self.queue.poll_recv(cx));
        if let Some(Item::Data(data, _permit)) = item {
            return Poll::Ready(Some(Ok(data)));
        }
        self.is_over = true;
        match item {
            Some(_) => Poll::Ready(None),
            None => Poll::Ready(Some(Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the writer abandoned the block",
            )))),
        }
    }
}

impl Drop for LaneStream {
    fn drop(&mut self) {
        self.capacity.close();
    }
}
