//! Simulated network between processes.
//!
//! It delivers whole messages, not bytes: one request and one response per call. Messages are
//! delayed and can be reordered. A cut link drops them, in one or both directions. As with TCP,
//! callers notice immediately if a process dies, but they notice a cut link or a power failure only
//! after a timeout.
//!
//! Blocks travel over streams of bytes instead. A stream repeats lost data, as TCP does.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use datanode_api::http::{BoxedIo, Dial};
use parking_lot::Mutex;
use rpc::{
    CallContext, CallFault, Caller, Connect, MethodId, NotApplied, Peer, PeerRole, Reply, Service,
};
use runtime::Shutdown;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use types::Endpoint;

use crate::os::{self, Pid};

/// Time after which a caller gives up on a silent peer. The real connections in `rpc` ping silent
/// peers and have the same timeout.
const SILENCE: Duration = Duration::from_millis(2500);

/// Time after which a stream sends lost data again.
const RETRANSMIT: Duration = Duration::from_millis(200);
/// Size of the buffer at each end of a stream.
const WINDOW: usize = 96 << 10;

/// Condition of a link in one direction.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Link {
    /// Number of the fault that has caused this condition.
    pub(crate) fault: u64,
    pub(crate) is_cut: bool,
    /// Percentage of messages that are lost.
    pub(crate) loss: u64,
    /// Maximum additional delay of a message. The minimum is half of it.
    pub(crate) delay: Duration,
}

#[derive(Clone, Default)]
pub(crate) struct Network(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    hosts: BTreeMap<Endpoint, Host>,
    /// Links with faults, by sender and receiver.
    links: BTreeMap<Endpoint, BTreeMap<Endpoint, Link>>,
    /// Machines without power.
    off: BTreeSet<Endpoint>,
    lost: u64,
}

#[derive(Clone)]
struct Host {
    pid: Pid,
    runtime: Handle,
    services: Arc<BTreeMap<u8, Arc<dyn Service>>>,
    /// Shuts down when the process exits, which breaks its connections.
    connections: Shutdown,
    listener: Option<mpsc::UnboundedSender<(BoxedIo, Peer)>>,
}

impl Network {
    /// Adds services of the calling process at `endpoint`. Must be called within the
    /// process's runtime.
    pub(crate) fn attach(&self, endpoint: &Endpoint, services: Vec<Arc<dyn Service>>) {
        let Some(pid) = os::current().filter(|pid| os::is_alive(*pid)) else { return };
        let mut state = self.0.lock();
        let host = state.hosts.entry(endpoint.clone()).or_insert_with(|| Host {
            pid,
            runtime: Handle::current(),
            services: Arc::default(),
            connections: Shutdown::default(),
            listener: None,
        });
        Arc::make_mut(&mut host.services).extend(services.into_iter().map(|one| (one.id(), one)));
    }

    /// Returns the streams that others open to the calling process, which must be attached.
    pub(crate) fn listen(&self, endpoint: &Endpoint) -> mpsc::UnboundedReceiver<(BoxedIo, Peer)> {
        let (listener, accepted) = mpsc::unbounded_channel();
        if let Some(host) = self.0.lock().hosts.get_mut(endpoint)
            && Some(host.pid) == os::current()
        {
            host.listener = Some(listener);
        }
        accepted
    }

    /// Waits until a packet of a stream has arrived.
    async fn transmit(&self, from: &Endpoint, to: &Endpoint) {
        loop {
            match self.delay(from, to) {
                Some(delay) => return tokio::time::sleep(delay).await,
                None => tokio::time::sleep(RETRANSMIT).await,
            }
        }
    }

    /// Carries one direction of a stream, until it ends or its sender dies.
    async fn carry(
        &self,
        sender: Pid,
        (from, mut source): (&Endpoint, impl AsyncRead + Unpin),
        (to, mut sink): (&Endpoint, impl AsyncWrite + Unpin),
    ) -> io::Result<()> {
        let mut packet = Vec::with_capacity(WINDOW);
        while source.read_buf(&mut packet).await? > 0 && os::is_alive(sender) {
            self.transmit(from, to).await;
            sink.write_all(&packet).await?;
            packet.clear();
        }
        self.transmit(from, to).await;
        sink.shutdown().await
    }

    /// Breaks the connections of a process that has exited.
    pub(crate) fn detach(&self, endpoint: &Endpoint) {
        let host = self.0.lock().hosts.remove(endpoint);
        if let Some(host) = host {
            host.connections.start();
        }
    }

    /// Changes the condition of the link from one endpoint to another.
    pub(crate) fn set(&self, from: &Endpoint, to: &Endpoint, link: Link) {
        self.0.lock().links.entry(from.clone()).or_default().insert(to.clone(), link);
    }

    /// Silences a machine until its next process connects. Only then do its old connections break.
    pub(crate) fn power_off(&self, endpoint: &Endpoint) {
        self.0.lock().off.insert(endpoint.clone());
    }

    /// Restores the links that this fault has changed, unless a later one has changed them again.
    pub(crate) fn heal(&self, fault: u64) {
        for links in self.0.lock().links.values_mut() {
            links.retain(|_, link| link.fault != fault);
        }
    }

    /// Number of messages that the network has dropped.
    pub(crate) fn lost(&self) -> u64 {
        self.0.lock().lost
    }

    /// Returns the connections of the calling process, whose endpoint is `me`.
    pub(crate) fn connect(&self, me: &Endpoint, role: PeerRole) -> Arc<Connector> {
        let pid = os::current().unwrap_or_else(|| panic!("only simulated processes can connect"));
        if os::is_alive(pid) && self.0.lock().off.remove(me) {
            self.detach(me);
        }
        Arc::new(Connector { network: self.clone(), me: me.clone(), role, pid })
    }

    /// Returns the delay of the next message, or `None` if the message is lost.
    fn delay(&self, from: &Endpoint, to: &Endpoint) -> Option<Duration> {
        let mut state = self.0.lock();
        let link =
            state.links.get(from).and_then(|links| links.get(to)).copied().unwrap_or_default();
        let is_off = state.off.contains(from) || state.off.contains(to);
        if is_off || link.is_cut || os::below(100) < link.loss {
            state.lost += 1;
            return None;
        }
        // Delay one message in a hundred for longer, so that others overtake it.
        let spread = if os::below(100) == 0 { 20_000 } else { 500 };
        let spread = Duration::from_micros(50 + os::below(spread));
        let random = u64::try_from(link.delay.as_micros()).unwrap_or(0) / 2;
        Some(spread + link.delay / 2 + Duration::from_micros(os::below(random + 1)))
    }

    fn host(&self, endpoint: &Endpoint) -> Option<Host> {
        self.0.lock().hosts.get(endpoint).cloned()
    }
}

/// Connections of one process.
pub(crate) struct Connector {
    network: Network,
    me: Endpoint,
    role: PeerRole,
    pid: Pid,
}

impl Connect for Connector {
    fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller> {
        Arc::new(Remote(Arc::new(Route {
            network: self.network.clone(),
            me: self.me.clone(),
            peer: Peer::Node { role: self.role, name: self.me.to_string() },
            pid: self.pid,
            to: endpoint.clone(),
        })))
    }
}

#[async_trait]
impl Dial for Connector {
    async fn dial(&self, to: &Endpoint) -> io::Result<BoxedIo> {
        let (network, me, to, pid) = (self.network.clone(), self.me.clone(), to.clone(), self.pid);
        network.transmit(&me, &to).await;
        network.transmit(&to, &me).await;
        let refused = io::ErrorKind::ConnectionRefused;
        let Host { pid: other, listener, connections, .. } = network.host(&to).ok_or(refused)?;
        let ((client, near), (server, far)) =
            (tokio::io::duplex(WINDOW), tokio::io::duplex(WINDOW));
        let peer = Peer::Node { role: self.role, name: me.to_string() };
        listener.ok_or(refused)?.send((Box::new(server), peer)).map_err(|_| refused)?;
        connections.spawn_until(async move {
            let (near, far) = (tokio::io::split(near), tokio::io::split(far));
            tokio::try_join!(
                network.carry(pid, (&me, near.0), (&to, far.1)),
                network.carry(other, (&to, far.0), (&me, near.1)),
            )
        });
        Ok(Box::new(client))
    }
}

struct Remote(Arc<Route>);

/// The two ends of a connection.
struct Route {
    network: Network,
    me: Endpoint,
    peer: Peer,
    pid: Pid,
    to: Endpoint,
}

/// Waits until a caller would give up on a silent peer.
async fn silence(deadline: Instant) {
    tokio::time::sleep_until((Instant::now() + SILENCE).min(deadline).into()).await;
}

/// Resolves when a call has timed out, or its caller has noticed that the process is stopped.
async fn gives_up(pid: Pid, deadline: Instant) -> &'static str {
    loop {
        silence(deadline).await;
        if Instant::now() >= deadline {
            return "no response in time";
        } else if os::is_stopped(pid) {
            return "no response to pings";
        }
    }
}

/// A call on its way to the process `pid`.
struct Call {
    pid: Pid,
    method: MethodId,
    cx: CallContext,
    /// Time until the deadline. Each process has its own monotonic clock.
    left: Duration,
    request: Bytes,
    /// Receives `None` if the network has lost the response.
    reply: oneshot::Sender<Option<Result<Reply, CallFault>>>,
    is_answered: Arc<AtomicBool>,
}

impl Route {
    /// Handles a call in the receiving process, even if the caller has given up.
    async fn serve(self: Arc<Self>, call: Call) {
        let Call { pid, method, cx, left, request, reply, is_answered } = call;
        let host = self.network.host(&self.to).filter(|host| host.pid == pid);
        let Some(service) = host.and_then(|host| host.services.get(&method.service).cloned())
        else {
            return;
        };
        let cx = CallContext { peer: self.peer.clone(), deadline: Instant::now() + left, ..cx };
        let outcome = service.handle(method.method, cx, request).await;
        if os::is_alive(pid) {
            is_answered.store(true, Ordering::Relaxed);
            match self.network.delay(&self.to, &self.me) {
                Some(delay) => os::after(delay, move || drop(reply.send(Some(outcome)))),
                None => drop(reply.send(None)),
            }
        }
    }
}

#[async_trait]
impl Caller for Remote {
    async fn call(
        &self,
        method: MethodId,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        let Route { network, me, pid, to, .. } = &*self.0;
        if !os::is_alive(*pid) {
            return std::future::pending().await;
        }
        let deadline = cx.deadline;
        let unknown = |why: &str| Err(CallFault::Unknown(format!("{to}: {why}")));
        let Some(delay) = network.delay(me, to) else {
            silence(deadline).await;
            return unknown("no response");
        };
        let Some(Host { pid, runtime, services, connections, .. }) = network.host(to) else {
            tokio::time::sleep(delay).await;
            let why = format!("{to}: connection refused");
            return Err(CallFault::NotApplied(NotApplied::Unreachable(why)));
        };
        if !services.contains_key(&method.service) {
            let why = format!("{to} has no service {}", method.service);
            return Err(CallFault::NotApplied(NotApplied::Unavailable(why)));
        }
        let ((reply, replied), is_answered) = (oneshot::channel(), Arc::<AtomicBool>::default());
        let left = deadline.saturating_duration_since(Instant::now());
        let call = Call { pid, method, cx, left, request, reply, is_answered: is_answered.clone() };
        let route = Arc::clone(&self.0);
        os::after(delay, move || drop(runtime.spawn(route.serve(call))));
        // A response that has been sent arrives before the connection ends, as it does in TCP.
        let ended = async {
            connections.started().await;
            if is_answered.load(Ordering::Relaxed) {
                std::future::pending().await
            }
        };
        let outcome = tokio::select! {
            outcome = replied => outcome,
            () = ended => return unknown("the connection ended"),
            why = gives_up(pid, deadline) => return unknown(why),
        };
        match outcome {
            Ok(Some(outcome)) => outcome,
            Ok(None) => {
                silence(deadline).await;
                unknown("the response was lost")
            }
            Err(_) => unknown("the connection ended"),
        }
    }

    async fn disconnected(&self) {
        let Route { network, me, to, .. } = &*self.0;
        let Some(host) = network.host(to) else { return };
        let mut silent = 0;
        while silent < 3 {
            let ended = host.connections.started();
            if tokio::time::timeout(Duration::from_millis(800), ended).await.is_ok() {
                return;
            }
            let there = network.delay(me, to);
            let back = network.delay(to, me);
            silent = if there.and(back).is_some() { 0 } else { silent + 1 };
        }
    }
}
