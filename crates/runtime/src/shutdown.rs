//! Graceful shutdown: signals all of a process's tasks and waits for them to finish.

use std::future::Future;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Waits until the process receives one of these signals. A signal whose handler cannot be
/// installed keeps its default action.
pub async fn wait_for_signal(kinds: &[SignalKind]) {
    let mut signals: Vec<_> = kinds.iter().filter_map(|kind| signal(*kind).ok()).collect();
    std::future::poll_fn(|cx| {
        let has_arrived = signals.iter_mut().any(|signal| signal.poll_recv(cx).is_ready());
        if has_arrived { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

/// Shutdown signal and the tasks it controls. All clones share the same signal and tasks.
#[derive(Debug, Clone, Default)]
pub struct Shutdown {
    token: CancellationToken,
    tasks: TaskTracker,
}

impl Shutdown {
    /// Returns a child shutdown signal for a subsystem. Triggering the parent also triggers the
    /// child, but not vice versa.
    pub fn child(&self) -> Self {
        Self { token: self.token.child_token(), tasks: TaskTracker::new() }
    }

    pub fn start(&self) {
        self.token.cancel();
    }

    pub fn has_started(&self) -> bool {
        self.token.is_cancelled()
    }

    /// Waits until the shutdown has started.
    pub async fn started(&self) {
        self.token.cancelled().await;
    }

    /// Spawns a task that [`Self::drained`] waits for. The task must end on its own after
    /// [`Self::started`] returns.
    pub fn spawn<F>(&self, task: F) -> tokio::task::JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        // With the box, tokio's code for a task is compiled once for each type of output.
        self.tasks.spawn(task.boxed())
    }

    /// Spawns a task that is canceled at its next `await` once the shutdown has started.
    pub fn spawn_until<F>(&self, task: F) -> tokio::task::JoinHandle<Option<F::Output>>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        self.spawn(self.token.clone().run_until_cancelled_owned(task.boxed()))
    }

    /// Waits up to `at_most` for all tasks to finish. Returns `false` if some are still running.
    pub async fn drained(&self, at_most: Duration) -> bool {
        self.tasks.close();
        tokio::time::timeout(at_most, self.tasks.wait()).await.is_ok()
    }
}
