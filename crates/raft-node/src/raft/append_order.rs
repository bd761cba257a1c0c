//! Restores the order of appends that arrive out of order.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rpc::{CallFault, NotApplied};
use tokio::sync::Notify;

use super::wire::StreamPosition;

/// Current append stream and its next expected sequence number. Only the latest stream is valid: a
/// leader has one stream to each member, and starts a new stream if the current one fails.
#[derive(Default)]
pub(super) struct AppendOrder {
    next: Mutex<Option<StreamPosition>>,
    closed: AtomicBool,
    moved: Notify,
}

/// Maximum time a message waits for its predecessors before the stream is assumed to have ended.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Permission to process an append.
pub(super) struct AppendPermit<'t> {
    order: &'t AppendOrder,
    position: StreamPosition,
}

impl AppendPermit<'_> {
    /// Lets the next append proceed.
    pub(super) fn pass(self) {
        let mut next = self.order.next.lock();
        if *next == Some(self.position) {
            *next = Some(StreamPosition { number: self.position.number + 1, ..self.position });
        }
        drop(next);
        self.order.moved.notify_waiters();
    }
}

impl AppendOrder {
    /// Refuses all appends, including those that are waiting.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
        self.moved.notify_waiters();
    }

    pub(super) async fn wait(
        &self,
        position: StreamPosition,
        deadline: Instant,
    ) -> Result<AppendPermit<'_>, CallFault> {
        let until = tokio::time::Instant::from_std(deadline.min(Instant::now() + MAX_WAIT));
        loop {
            let moved = self.moved.notified();
            if self.is_next(position)? {
                return Ok(AppendPermit { order: self, position });
            }
            if tokio::time::timeout_at(until, moved).await.is_err() {
                return Err(out_of_order());
            }
        }
    }

    fn is_next(&self, position: StreamPosition) -> Result<bool, CallFault> {
        if self.closed.load(Ordering::Relaxed) {
            return Err(out_of_order());
        }
        let mut next = self.next.lock();
        match *next {
            Some(next) if next.stream == position.stream && next.number > position.number => {
                Err(out_of_order())
            }
            Some(next) if next == position => Ok(true),
            _ if position.number == 0 => {
                *next = Some(position);
                Ok(true)
            }
            _ => Ok(false),
        }
    }
}

fn out_of_order() -> CallFault {
    CallFault::NotApplied(NotApplied::Refused("an append arrived out of order".to_owned()))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::mpsc;

    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }

    #[tokio::test]
    async fn appends_are_taken_in_order_however_they_arrive() {
        let order = Arc::new(AppendOrder::default());
        let (took, mut taken) = mpsc::unbounded_channel();
        let arrive = |number: u64| {
            let (order, took) = (Arc::clone(&order), took.clone());
            tokio::spawn(async move {
                let position = order
                    .wait(StreamPosition { stream: 9, number }, soon())
                    .await
                    .expect("in order");
                took.send(number).expect("a receiver");
                position.pass();
            })
        };
        let arrived = [3, 1, 4, 0, 2].map(arrive);
        for task in arrived {
            task.await.expect("no panic");
        }
        for expected in 0..5 {
            assert_eq!(taken.recv().await, Some(expected));
        }
    }

    #[tokio::test]
    async fn a_new_stream_takes_over_and_a_repeated_message_is_refused() {
        let order = AppendOrder::default();
        order.wait(StreamPosition { stream: 1, number: 0 }, soon()).await.expect("begins").pass();
        order
            .wait(StreamPosition { stream: 2, number: 0 }, soon())
            .await
            .expect("takes over")
            .pass();
        assert!(
            order.wait(StreamPosition { stream: 2, number: 0 }, soon()).await.is_err(),
            "repeated"
        );
        let late = Instant::now() + Duration::from_millis(20);
        assert!(
            order.wait(StreamPosition { stream: 1, number: 1 }, late).await.is_err(),
            "append of an old stream"
        );
        order.wait(StreamPosition { stream: 2, number: 1 }, soon()).await.expect("continues");
    }
}
