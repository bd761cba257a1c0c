//! Transport between members.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::RwLock;
use rpc::{CallContext, CallFault, Connect, MethodId, NotApplied, Peer, PeerRole, Reply, Service};
use runtime::Shutdown;
use types::{Endpoint, MemberId};

/// Carries Raft messages. It must not deliver a message that was not sent, and should authenticate
/// peers by certificate. It may drop, delay, duplicate and reorder messages.
#[async_trait]
pub trait RaftTransport: Send + Sync + 'static {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault>;

    /// Resolves when the connection to the process at this endpoint has ended or cannot be
    /// established. If the transport cannot detect this, the future never resolves.
    async fn disconnected(&self, _: &Endpoint) {
        std::future::pending().await
    }
}

/// Transport for single-member groups, which have no peers.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoPeers;

#[async_trait]
impl RaftTransport for NoPeers {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        _: MethodId,
        _: CallContext,
        _: Bytes,
    ) -> Result<Reply, CallFault> {
        Err(CallFault::NotApplied(NotApplied::Unreachable(format!(
            "{} at {}: this process has no peers",
            to.0, to.1
        ))))
    }
}

/// Transport over the process's connections to its peers.
pub struct ConnectTransport(Arc<dyn Connect>);

impl ConnectTransport {
    pub fn new(connect: Arc<dyn Connect>) -> Self {
        Self(connect)
    }
}

impl fmt::Debug for ConnectTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ConnectTransport")
    }
}

#[async_trait]
impl RaftTransport for ConnectTransport {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        self.0.caller(to.1).call(method, cx, body).await
    }

    async fn disconnected(&self, endpoint: &Endpoint) {
        self.0.caller(endpoint).disconnected().await;
    }
}

/// Partitionable in-memory network for tests and simulations.
#[derive(Clone, Default)]
pub struct LocalNetwork(Arc<RwLock<Links>>);

#[derive(Default)]
struct Links {
    processes: HashMap<Endpoint, Process>,
    /// Broken one-way links, as `(from, to)` pairs. Messages on these links are dropped.
    cut: HashSet<(Endpoint, Endpoint)>,
}

struct Process {
    service: Arc<dyn Service>,
    /// Triggered when the simulated process exits, to break its connections.
    connections: Shutdown,
}

impl fmt::Debug for LocalNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let links = self.0.read();
        f.debug_struct("LocalNetwork")
            .field("endpoints", &links.processes.keys())
            .field("cut", &links.cut)
            .finish()
    }
}

impl LocalNetwork {
    /// Returns the transport for a process with the given role and the endpoint `me`.
    pub fn transport(&self, me: Endpoint, role: PeerRole) -> Arc<dyn RaftTransport> {
        Arc::new(LocalTransport { network: self.clone(), me, role })
    }

    /// Delivers messages for `endpoint` to `service` from now on.
    pub fn attach(&self, endpoint: Endpoint, service: Arc<dyn Service>) {
        self.detach(&endpoint);
        self.0
            .write()
            .processes
            .insert(endpoint, Process { service, connections: Shutdown::default() });
    }

    /// Simulates a process exit: its connections break, and new ones are refused.
    pub fn detach(&self, endpoint: &Endpoint) {
        if let Some(process) = self.0.write().processes.remove(endpoint) {
            process.connections.start();
        }
    }

    /// Drops all messages between the two endpoints in both directions, including responses.
    pub fn cut(&self, a: &Endpoint, b: &Endpoint) {
        let mut links = self.0.write();
        links.cut.insert((a.clone(), b.clone()));
        links.cut.insert((b.clone(), a.clone()));
    }

    /// Cuts all links to and from an endpoint.
    pub fn isolate(&self, endpoint: &Endpoint) {
        let others: Vec<Endpoint> =
            self.0.read().processes.keys().filter(|e| *e != endpoint).cloned().collect();
        others.iter().for_each(|other| self.cut(endpoint, other));
    }

    pub fn heal(&self) {
        self.0.write().cut.clear();
    }

    fn passes(&self, from: &Endpoint, to: &Endpoint) -> bool {
        !self.0.read().cut.contains(&(from.clone(), to.clone()))
    }
}

struct LocalTransport {
    network: LocalNetwork,
    me: Endpoint,
    role: PeerRole,
}

#[async_trait]
impl RaftTransport for LocalTransport {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        let unreachable = || CallFault::NotApplied(NotApplied::Unreachable(to.1.to_string()));
        if !self.network.passes(&self.me, to.1) {
            return Err(unreachable());
        }
        let service =
            self.network.0.read().processes.get(to.1).map(|process| Arc::clone(&process.service));
        let service = service.ok_or_else(unreachable)?;
        let cx =
            CallContext { peer: Peer::Node { role: self.role, name: self.me.to_string() }, ..cx };
        // The remote handler keeps running even if the caller gives up.
        let answer =
            tokio::spawn(async move { service.handle(method.method, cx, body).await }).await;
        if !self.network.passes(to.1, &self.me) {
            return Err(CallFault::Unknown(format!("the response from {} was lost", to.1)));
        }
        answer.unwrap_or_else(|error| Err(CallFault::Unknown(error.to_string())))
    }

    async fn disconnected(&self, endpoint: &Endpoint) {
        let connections = self
            .network
            .0
            .read()
            .processes
            .get(endpoint)
            .map(|process| process.connections.clone());
        if let Some(connections) = connections {
            connections.started().await;
        }
    }
}
