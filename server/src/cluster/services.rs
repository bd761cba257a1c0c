//! Tracks the cluster's live processes.
//!
//! Every few seconds, each process announces itself to the OM and SCM members that it is allowed to
//! call. Each member replies with the processes that it knows about and when it last heard from
//! them. A new process therefore discovers all others within seconds, without any persistent state.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use om::ServiceDirectory;
use om_api::{ServiceInfo, ServiceKind, ServicePort};
use parking_lot::Mutex;
use raft_node::Group;
use rpc::{CallContext, CallError, Connect, Never, Peer, PeerRole};
use runtime::{Clock, Entropy, Shutdown};
use types::{Endpoint, Millis, RequestId, SteadyTime};

const INTRODUCE_EVERY: Duration = Duration::from_secs(3);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// A process is considered stopped after this long without an announcement. The timeout spans
/// several announcement intervals.
const LIVE: Millis = Millis(12_000);

rpc::service! {
    /// Service discovery between the processes of a cluster.
    pub trait Introductions = 5, client IntroductionsClient, server IntroductionsServer {
        /// Announces the caller. Returns all live processes known to the member, with the time
        /// since each was last heard from.
        1 introduce(ServiceInfo) -> Vec<(ServiceInfo, Millis)>,
            rejects Never, from [Om, Scm, Datanode, Gateway];
    }
}

/// All processes that this process knows about, including itself.
pub(crate) struct KnownServices {
    clock: Arc<dyn Clock>,
    own: OnceLock<ServiceInfo>,
    /// Raft group of the local OM or SCM member.
    group: OnceLock<Group>,
    others: Mutex<BTreeMap<(ServiceKind, String), (ServiceInfo, SteadyTime)>>,
}

fn kind_of(role: PeerRole) -> Option<ServiceKind> {
    match role {
        PeerRole::Gateway => Some(ServiceKind::Gateway),
        PeerRole::Om => Some(ServiceKind::Om),
        PeerRole::Scm => Some(ServiceKind::Scm),
        PeerRole::Datanode => Some(ServiceKind::Datanode),
        PeerRole::Admin => None,
    }
}

/// Builds a service description stamped with this binary's version.
pub(crate) fn service(
    kind: ServiceKind,
    name: &str,
    host: String,
    ports: &[(&str, SocketAddr)],
) -> ServiceInfo {
    let ports =
        ports.iter().map(|(name, at)| ServicePort { name: (*name).to_owned(), port: at.port() });
    ServiceInfo {
        kind,
        name: name.to_owned(),
        host,
        ports: ports.collect(),
        role: None,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// Returns the address that other machines use to reach a listener. If the listener is bound to all
/// addresses, this is the local address that this machine uses to reach `other`.
pub(crate) fn reachable_host(listener: SocketAddr, other: Option<&Endpoint>) -> String {
    let own = || -> Option<IpAddr> {
        let any: SocketAddr =
            if listener.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }.parse().ok()?;
        let socket = UdpSocket::bind(any).ok()?;
        // Connecting a UDP socket only selects a route. It sends nothing.
        socket.connect(other?.0.as_str()).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    let ip = Some(listener.ip()).filter(|ip| !ip.is_unspecified()).or_else(own);
    ip.unwrap_or(listener.ip()).to_string()
}

impl KnownServices {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            clock,
            own: OnceLock::new(),
            group: OnceLock::new(),
            others: Mutex::default(),
        })
    }

    /// Sets this process's service description. Announcements start only after this call.
    pub(crate) fn set_own(&self, own: ServiceInfo) {
        let _ = self.own.set(own);
    }

    /// Sets the Raft group that determines whether this process is reported as a leader or a
    /// follower.
    pub(crate) fn set_group(&self, group: Group) {
        let _ = self.group.set(group);
    }

    /// Announces this process to the members periodically until shutdown.
    pub(crate) fn introduce_to(
        self: &Arc<Self>,
        members: &[Endpoint],
        connect: &dyn Connect,
        entropy: &Arc<dyn Entropy>,
        shutdown: &Shutdown,
    ) {
        for member in members {
            let (services, entropy) = (Arc::clone(self), Arc::clone(entropy));
            let client = IntroductionsClient(connect.caller(member));
            shutdown.spawn_until(async move {
                loop {
                    services.meet(&client, entropy.as_ref()).await;
                    tokio::time::sleep(INTRODUCE_EVERY).await;
                }
            });
        }
    }

    async fn meet(&self, member: &dyn Introductions, entropy: &dyn Entropy) {
        let Some(own) = self.own() else { return };
        let cx = CallContext::local(RequestId::from_u128(entropy.u128()), ANSWER_WITHIN);
        // Unresponsive members are reported elsewhere.
        let Ok(known) = member.introduce(cx, own).await else { return };
        known.into_iter().for_each(|(service, age)| self.learn(service, age));
    }

    fn own(&self) -> Option<ServiceInfo> {
        let role = self.group.get().map(|group| group.status().role);
        self.own.get().map(|own| ServiceInfo { role, ..own.clone() })
    }

    fn learn(&self, service: ServiceInfo, age: Millis) {
        let now = self.clock.steady();
        let heard = SteadyTime(now.0.saturating_sub(age.0));
        let key = (service.kind, service.name.clone());
        let mut others = self.others.lock();
        if others.get(&key).is_none_or(|(_, before)| *before < heard) {
            others.insert(key, (service, heard));
        }
        others.retain(|_, (_, heard)| now.since(*heard) < LIVE);
    }

    /// Returns all live processes, with the time since each was last heard from.
    fn known(&self) -> Vec<(ServiceInfo, Millis)> {
        let now = self.clock.steady();
        let own = self.own();
        let is_own = |service: &ServiceInfo| {
            own.as_ref().is_some_and(|own| (own.kind, &own.name) == (service.kind, &service.name))
        };
        let others = self.others.lock();
        let others = others.values().map(|(service, heard)| (service.clone(), now.since(*heard)));
        let others = others.filter(|(service, age)| *age < LIVE && !is_own(service));
        let mut all: Vec<_> = others.collect();
        all.extend(own.map(|own| (own, Millis(0))));
        all
    }
}

impl ServiceDirectory for KnownServices {
    fn services(&self) -> Vec<ServiceInfo> {
        let mut all: Vec<ServiceInfo> =
            self.known().into_iter().map(|(service, _)| service).collect();
        all.sort_by(|left, right| (left.kind, &left.name).cmp(&(right.kind, &right.name)));
        all
    }
}

/// Service descriptions for a process that runs all roles.
pub(crate) struct OwnServices(pub(crate) Vec<ServiceInfo>);

impl ServiceDirectory for OwnServices {
    fn services(&self) -> Vec<ServiceInfo> {
        self.0.clone()
    }
}

#[rpc::async_trait]
impl Introductions for KnownServices {
    async fn introduce(
        &self,
        cx: CallContext,
        service: ServiceInfo,
    ) -> Result<Vec<(ServiceInfo, Millis)>, CallError<Never>> {
        // The certificate identifies the caller, so ignore the name that the caller sent.
        let service = match &cx.peer {
            Peer::Local => Some(service),
            Peer::Node { role, name } => {
                kind_of(*role).map(|kind| ServiceInfo { kind, name: name.clone(), ..service })
            }
        };
        if let Some(service) = service {
            self.learn(service, Millis(0));
        }
        Ok(self.known())
    }
}

#[cfg(test)]
mod tests {
    use runtime::{ManualClock, SystemEntropy};
    use types::Timestamp;

    use super::*;

    fn process(clock: &Arc<ManualClock>, kind: ServiceKind, name: &str) -> Arc<KnownServices> {
        let services = KnownServices::new(Arc::clone(clock) as Arc<dyn Clock>);
        let at = ("rpc", SocketAddr::from(([10, 0, 0, 1], 9862)));
        services.set_own(service(kind, name, "10.0.0.1".to_owned(), &[at]));
        services
    }

    fn names(services: &KnownServices) -> Vec<String> {
        let all = services.services();
        all.iter().map(|service| format!("{} {}", service.kind, service.name)).collect()
    }

    #[tokio::test]
    async fn processes_learn_of_each_other_and_forget_those_that_stopped() {
        let clock = Arc::new(ManualClock::at(Timestamp(1_790_000_000_000)));
        let om = process(&clock, ServiceKind::Om, "om1");
        let scm = process(&clock, ServiceKind::Scm, "scm1");
        let gateway = process(&clock, ServiceKind::Gateway, "g1");
        let datanode = process(&clock, ServiceKind::Datanode, "d1");
        datanode.meet(scm.as_ref(), &SystemEntropy).await;
        om.meet(scm.as_ref(), &SystemEntropy).await;
        gateway.meet(om.as_ref(), &SystemEntropy).await;
        let all = ["gateway g1", "om om1", "scm scm1", "datanode d1"];
        assert_eq!(names(&gateway), all);
        assert_eq!(names(&om), all);
        // The datanode has stopped, so the other processes soon drop it from their lists.
        for _ in 0..5 {
            clock.advance(Millis(3_000));
            om.meet(scm.as_ref(), &SystemEntropy).await;
            scm.meet(om.as_ref(), &SystemEntropy).await;
            gateway.meet(om.as_ref(), &SystemEntropy).await;
        }
        assert_eq!(names(&gateway), ["gateway g1", "om om1", "scm scm1"]);
    }

    #[test]
    fn a_listener_on_all_addresses_has_the_address_of_its_machine() {
        let host = |listener: &str| {
            let other = Endpoint("127.0.0.1:9".to_owned());
            reachable_host(listener.parse().expect("an address"), Some(&other))
        };
        assert_eq!(host("10.1.2.3:80"), "10.1.2.3");
        assert_eq!(host("0.0.0.0:80"), "127.0.0.1");
    }
}
