//! Connection pool with one connection per peer. Connections are opened lazily and reopened by the
//! first call after a failure.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use pki::{PeerRole, Protocol, Tls};
use runtime::{Entropy, Shutdown, SystemEntropy};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant as TokioInstant, timeout, timeout_at};
use tracing::debug;
use types::Endpoint;

use crate::connection::{Connection, ConnectionLimits};
use crate::liveness::PeerTimeouts;
use crate::wire::HARD_CAP;
use crate::{CallContext, CallFault, Caller, Connect, MethodId, NotApplied, Reply};

#[derive(Debug, Clone, Copy)]
pub struct PoolOptions {
    /// Timeout for connecting, from the first packet to the peer's hello frame. It covers the hello
    /// frame because the kernel still accepts connections for a suspended process.
    pub connect_timeout: Duration,
    /// Maximum size of a received frame in bytes, capped at 64 MiB.
    pub max_frame: usize,
    /// Maximum number of calls in flight per endpoint. Further calls wait.
    pub in_flight: usize,
    /// Maximum total size, in bytes, of large requests queued for one endpoint.
    pub queued_bytes: usize,
    /// How long a peer may be silent before it is pinged.
    pub quiet: Duration,
    /// How long to wait for the response to a ping.
    pub answer: Duration,
}

impl Default for PoolOptions {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(2),
            max_frame: HARD_CAP,
            in_flight: 1024,
            queued_bytes: 2 * HARD_CAP,
            // `quiet` and `answer` add up to less than three seconds, so that callers fail over
            // from an unresponsive leader before their own clients time out.
            quiet: Duration::from_millis(700),
            answer: Duration::from_millis(1800),
        }
    }
}

/// Backoff after the first failed connection attempt. It doubles with each further failure.
const BACK_OFF: Duration = Duration::from_millis(50);
/// Maximum backoff. Kept short because calls fail fast during the backoff, even if the peer has
/// recovered.
const MAX_BACK_OFF: Duration = Duration::from_secs(1);

/// A process's outgoing connections, shared by all clones. They are closed when the given shutdown
/// starts, or when the last clone and the last caller are dropped.
#[derive(Debug, Clone)]
pub struct Pool {
    shared: Arc<Shared>,
    links: Arc<Mutex<HashMap<Endpoint, Arc<Link>>>>,
}

#[derive(Debug)]
struct Shared {
    tls: Tls,
    options: PoolOptions,
    shutdown: Shutdown,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.shutdown.start();
    }
}

impl Pool {
    pub fn new(tls: Tls, options: PoolOptions, shutdown: &Shutdown) -> Self {
        let shared = Arc::new(Shared { tls, options, shutdown: shutdown.child() });
        Self { shared, links: Arc::default() }
    }

    /// Returns a view of this pool that calls only processes of `role`. Calls to a peer with any
    /// other role fail without being sent.
    pub fn expecting(&self, role: PeerRole) -> RolePool {
        RolePool { pool: self.clone(), role }
    }

    fn remote(&self, endpoint: &Endpoint, role: Option<PeerRole>) -> Arc<dyn Caller> {
        let link = Arc::clone(self.links.lock().entry(endpoint.clone()).or_insert_with(|| {
            Arc::new(Link {
                endpoint: endpoint.clone(),
                shared: Arc::clone(&self.shared),
                state: Mutex::new(State::Idle),
            })
        }));
        Arc::new(Remote { link, role })
    }
}

impl Connect for Pool {
    fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller> {
        self.remote(endpoint, None)
    }
}

/// View of a [`Pool`] restricted to peers with a given role.
#[derive(Debug, Clone)]
pub struct RolePool {
    pool: Pool,
    role: PeerRole,
}

impl Connect for RolePool {
    fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller> {
        self.pool.remote(endpoint, Some(self.role))
    }
}

/// Caller for one endpoint. If `role` is set, the process at the endpoint must have this role.
#[derive(Debug)]
struct Remote {
    link: Arc<Link>,
    role: Option<PeerRole>,
}

#[async_trait]
impl Caller for Remote {
    async fn call(
        &self,
        method: MethodId,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        let connection = self.link.connection(cx.deadline).await.map_err(CallFault::NotApplied)?;
        let found = connection.peer();
        match self.role {
            Some(wanted) if wanted != found.role => {
                let why = format!(
                    "expected the {wanted} role at {}, but found {found}",
                    self.link.endpoint
                );
                Err(CallFault::NotApplied(NotApplied::Unreachable(why)))
            }
            _ => connection.call(method, &cx, request).await,
        }
    }

    async fn disconnected(&self) {
        let connect_until = Instant::now() + self.link.shared.options.connect_timeout;
        if let Ok(connection) = self.link.connection(connect_until).await {
            connection.ended().await;
        }
    }
}

/// Connection state of one endpoint.
struct Link {
    endpoint: Endpoint,
    shared: Arc<Shared>,
    state: Mutex<State>,
}

enum State {
    Idle,
    Connecting(Attempt),
    Up(Arc<Connection>),
    /// The last attempt failed. Calls fail immediately until the next attempt is due.
    Resting {
        until: Instant,
        why: String,
        failures: u32,
    },
}

/// Outcome of a connection attempt; `None` while it is in progress.
type Attempt = watch::Receiver<Option<Result<Arc<Connection>, String>>>;

impl Link {
    async fn connection(
        self: &Arc<Self>,
        deadline: Instant,
    ) -> Result<Arc<Connection>, NotApplied> {
        let mut attempt = {
            let mut state = self.state.lock();
            let failures = match &*state {
                State::Up(connection) if !connection.has_ended() => {
                    return Ok(Arc::clone(connection));
                }
                State::Resting { until, why, .. } if Instant::now() < *until => {
                    return Err(NotApplied::Unreachable(why.clone()));
                }
                State::Connecting(attempt) => Err(attempt.clone()),
                State::Resting { failures, .. } => Ok(*failures),
                State::Idle | State::Up(_) => Ok(0),
            };
            match failures {
                Err(under_way) => under_way,
                Ok(failures) => {
                    let attempt = self.start_attempt(failures);
                    *state = State::Connecting(attempt.clone());
                    attempt
                }
            }
        };
        let outcome =
            timeout_at(TokioInstant::from_std(deadline), attempt.wait_for(Option::is_some)).await;
        match outcome {
            Ok(Ok(outcome)) => match &*outcome {
                Some(Ok(connection)) => Ok(Arc::clone(connection)),
                Some(Err(why)) => Err(NotApplied::Unreachable(why.clone())),
                None => Err(NotApplied::Unreachable(format!("{}: not connected", self.endpoint))),
            },
            // The attempt was dropped because this process is shutting down.
            Ok(Err(_)) => Err(NotApplied::Unreachable(format!(
                "{}: this process is shutting down",
                self.endpoint
            ))),
            Err(_) => Err(NotApplied::Unreachable(format!(
                "{}: timed out waiting for a connection",
                self.endpoint
            ))),
        }
    }

    /// Starts a connection attempt in its own task, because several callers may wait for it, and
    /// any of them may give up.
    fn start_attempt(self: &Arc<Self>, failures: u32) -> Attempt {
        let (done, attempt) = watch::channel(None);
        let link = Arc::clone(self);
        self.shared.shutdown.spawn_until(async move {
            let options = link.shared.options;
            let outcome = match timeout(options.connect_timeout, link.connect()).await {
                Ok(outcome) => outcome,
                Err(_) => Err(format!(
                    "{}: no connection within {:?}",
                    link.endpoint, options.connect_timeout
                )),
            };
            *link.state.lock() = match &outcome {
                Ok(connection) => State::Up(Arc::clone(connection)),
                Err(why) => {
                    debug!(%why, failures, "cannot connect");
                    let until = Instant::now() + back_off(failures, &SystemEntropy);
                    State::Resting { until, why: why.clone(), failures: failures.saturating_add(1) }
                }
            };
            done.send_replace(Some(outcome));
        });
        attempt
    }

    async fn connect(&self) -> Result<Arc<Connection>, String> {
        let Shared { tls, options, shutdown } = &*self.shared;
        let failed = |error: &dyn fmt::Display| format!("{}: {error}", self.endpoint);
        let tcp = TcpStream::connect(&self.endpoint.0).await.map_err(|error| failed(&error))?;
        tcp.set_nodelay(true).map_err(|error| failed(&error))?;
        let (stream, peer) =
            tls.connect(tcp, Protocol::Rpc, None).await.map_err(|error| failed(&error))?;
        let limits = ConnectionLimits {
            max_frame: options.max_frame.min(HARD_CAP),
            in_flight: options.in_flight.max(1),
            queued_bytes: options.queued_bytes.max(1024),
            timeouts: PeerTimeouts { quiet: options.quiet, answer: options.answer },
        };
        let (connection, running) = Connection::open(stream, self.endpoint.clone(), peer, limits)
            .await
            .map_err(|error| failed(&error))?;
        shutdown.spawn_until(running);
        Ok(connection)
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// Returns the backoff after this many failures. Jitter shortens it by up to half, so that callers
/// that lost the same peer do not reconnect at the same time.
fn back_off(failures: u32, entropy: &dyn Entropy) -> Duration {
    let full = BACK_OFF.saturating_mul(1 << failures.min(10)).min(MAX_BACK_OFF);
    jittered(full, entropy)
}

pub(crate) fn jittered(full: Duration, entropy: &dyn Entropy) -> Duration {
    let half = full / 2;
    let spread = u64::try_from(half.as_micros()).unwrap_or(u64::MAX).saturating_add(1);
    half + Duration::from_micros(entropy.u64() % spread)
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;

    #[test]
    fn pauses_between_attempts_grow_to_one_second_and_are_random() {
        let entropy = SeededEntropy::new(1);
        for failures in [0, 1, 2, 3, 10, 1000] {
            let full = BACK_OFF.saturating_mul(1 << failures.min(10)).min(MAX_BACK_OFF);
            let pauses: Vec<_> = (0..50).map(|_| back_off(failures, &entropy)).collect();
            assert!(pauses.iter().all(|pause| (full / 2..=full).contains(pause)));
            assert!(pauses.iter().any(|pause| *pause != pauses[0]));
        }
        assert!(back_off(u32::MAX, &entropy) <= MAX_BACK_OFF);
    }
}
