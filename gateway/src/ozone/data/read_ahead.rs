//! Reads the next part of a file while the client processes the previous one.
//!
//! Hadoop's client requests one part at a time. Without read-ahead, it would wait for the OM and a
//! datanode after every part.

use std::time::Duration;

use bytes::Bytes;
use quick_cache::sync::Cache;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// Maximum number of tracked reader positions. Each takes about a kilobyte.
const MAX_READERS: usize = 1024;
/// Time after which an unused prefetched part is dropped. It is short because the part occupies
/// memory, and because the client's permission is not checked again.
const KEEP: Duration = Duration::from_secs(1);

/// A sequential reader's position, including the access key that the OM authorized for the read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Position {
    pub(super) access_key: String,
    pub(super) object: u64,
    pub(super) offset: u64,
}

/// An anticipated sequential read. Holds a channel to the prefetch task, if one was started.
#[derive(Clone)]
pub(super) struct Expected(Option<mpsc::Sender<oneshot::Sender<Bytes>>>);

pub(crate) struct ReadAhead(Cache<Position, Expected>);

impl Default for ReadAhead {
    fn default() -> Self {
        Self(Cache::new(MAX_READERS))
    }
}

impl ReadAhead {
    /// Returns `None` unless an earlier read ended at this position.
    pub(super) fn take(&self, position: &Position) -> Option<Expected> {
        self.0.remove(position).map(|(_, expected)| expected)
    }

    /// Records that a read ended at this position.
    pub(super) fn remember(&self, position: Position) {
        self.0.insert(position, Expected(None));
    }

    /// Prefetches the part at the given position.
    pub(super) fn start(
        &self,
        position: Position,
        read: impl Future<Output = Option<Bytes>> + Send + 'static,
    ) {
        let (sender, mut requests) = mpsc::channel(1);
        self.0.insert(position, Expected(Some(sender)));
        tokio::spawn(async move {
            if let Some(data) = read.await
                && let Ok(Some(reply)) = timeout(KEEP, requests.recv()).await
            {
                // If this fails, the client has disconnected.
                let _ = reply.send(data);
            }
        });
    }
}

impl Expected {
    /// Waits for the part. Returns `None` if it was not read, or has been dropped.
    pub(super) async fn bytes(self) -> Option<Bytes> {
        let (reply, data) = oneshot::channel();
        let task = self.0?;
        task.send(reply).await.ok()?;
        // If the task has just ended, the channel keeps `reply` open until this sender is dropped.
        drop(task);
        data.await.ok()
    }
}
