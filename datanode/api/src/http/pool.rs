//! Idle connections, by endpoint.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use types::Endpoint;

use super::Dial;

pub(super) type RequestBody = UnsyncBoxBody<Bytes, std::io::Error>;

/// Maximum number of idle connections per endpoint.
const MAX_IDLE: usize = 64;
/// Idle timeout. The datanodes' timeout is longer, so that the client rarely uses a connection that
/// is being closed.
const IDLE_FOR: Duration = Duration::from_secs(45);

pub(super) struct Pool {
    dial: Arc<dyn Dial>,
    idle: Mutex<HashMap<Endpoint, Vec<Idle>>>,
}

struct Idle {
    sender: SendRequest<RequestBody>,
    since: Instant,
}

/// Checked-out connection. After a complete exchange, [`Self::keep`] returns it to the pool;
/// otherwise it is closed.
pub(super) struct Connection {
    pub(super) sender: SendRequest<RequestBody>,
    pub(super) is_reused: bool,
    endpoint: Endpoint,
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool").finish_non_exhaustive()
    }
}

impl Pool {
    pub(super) fn new(dial: Arc<dyn Dial>) -> Self {
        Self { dial, idle: Mutex::default() }
    }

    pub(super) async fn connection(&self, endpoint: &Endpoint) -> std::io::Result<Connection> {
        match self.idle_connection(endpoint) {
            Some(sender) => Ok(Connection { sender, is_reused: true, endpoint: endpoint.clone() }),
            None => self.fresh(endpoint).await,
        }
    }

    pub(super) async fn fresh(&self, endpoint: &Endpoint) -> std::io::Result<Connection> {
        let io = self.dial.dial(endpoint).await?;
        let (sender, connection) = http1::Builder::new()
            .handshake(TokioIo::new(io))
            .await
            .map_err(std::io::Error::other)?;
        tokio::spawn(async move {
            // Ignore the error: it is also reported to the caller awaiting the response.
            let _ = connection.await;
        });
        Ok(Connection { sender, is_reused: false, endpoint: endpoint.clone() })
    }

    pub(super) fn keep(&self, connection: Connection) {
        if connection.sender.is_closed() {
            return;
        }
        let mut idle = self.idle();
        let kept = idle.entry(connection.endpoint).or_default();
        if kept.len() < MAX_IDLE {
            kept.push(Idle { sender: connection.sender, since: Instant::now() });
        }
    }

    /// Returns the most recently used connection that is ready, so that surplus connections can
    /// time out.
    fn idle_connection(&self, endpoint: &Endpoint) -> Option<SendRequest<RequestBody>> {
        let mut idle = self.idle();
        let kept = idle.get_mut(endpoint)?;
        kept.retain(|one| one.since.elapsed() < IDLE_FOR && !one.sender.is_closed());
        // A connection that has just been returned may not be ready yet.
        let ready = kept
            .iter_mut()
            .rposition(|one| matches!(one.sender.ready().now_or_never(), Some(Ok(()))))?;
        Some(kept.remove(ready).sender)
    }

    fn idle(&self) -> MutexGuard<'_, HashMap<Endpoint, Vec<Idle>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
