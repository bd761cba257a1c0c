//! Lets followers forward the OM's calls to the leader.
//!
//! If the network fails between only two machines, the leaders of the OM and the SCM can both keep
//! their majorities without reaching each other. Writes would then stop until the network is
//! repaired. A follower that reaches both leaders connects them.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use rpc::{CallContext, CallFault, Connect, MethodId, NotApplied, Peer, PeerRole, Reply, Service};

/// The SCM's service, as other processes call it.
pub struct Forwarding {
    pub service: Arc<dyn Service>,
    /// Connections to the other members.
    pub members: Arc<dyn Connect>,
}

impl fmt::Debug for Forwarding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Forwarding")
    }
}

#[async_trait]
impl Service for Forwarding {
    fn id(&self) -> u8 {
        self.service.id()
    }

    async fn handle(
        &self,
        method: u8,
        mut cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        match &mut cx.peer {
            Peer::Node { role: PeerRole::Om, .. } => self.serve_om(method, cx, request).await,
            // Another member calls on behalf of an OM. Such a call is not forwarded again.
            Peer::Node { role: role @ PeerRole::Scm, .. } => {
                *role = PeerRole::Om;
                self.service.handle(method, cx, request).await
            }
            _ => self.service.handle(method, cx, request).await,
        }
    }
}

impl Forwarding {
    async fn serve_om(
        &self,
        method: u8,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        let local = self.service.handle(method, cx.clone(), request.clone()).await;
        let Err(CallFault::NotApplied(NotApplied::NotLeader(Some(leader)))) = &local else {
            return local;
        };
        let method = MethodId { service: self.id(), method };
        match self.members.caller(leader).call(method, cx, request).await {
            // The OM may reach the leader itself. Earlier releases refuse forwarded calls.
            Err(CallFault::NotApplied(NotApplied::Unreachable(_) | NotApplied::Refused(_))) => {
                local
            }
            forwarded => forwarded,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rpc::Caller;
    use types::{Endpoint, RequestId};

    use super::*;

    /// A member that serves only OMs. It leads unless it knows a leader.
    struct Member(Option<&'static str>);

    #[async_trait]
    impl Service for Member {
        fn id(&self) -> u8 {
            2
        }

        async fn handle(&self, _: u8, cx: CallContext, body: Bytes) -> Result<Reply, CallFault> {
            match (self.0, cx.peer) {
                (Some(leader), _) => not_leader(leader),
                (None, Peer::Node { role: PeerRole::Om, .. }) => Ok(Reply::Done(body)),
                (None, _) => Err(CallFault::NotApplied(NotApplied::Refused(String::new()))),
            }
        }
    }

    fn not_leader(leader: &str) -> Result<Reply, CallFault> {
        Err(CallFault::NotApplied(NotApplied::NotLeader(Some(Endpoint(leader.to_owned())))))
    }

    /// Connections to the members `leader` and `follower`, or the connection to one of them.
    struct Network(Endpoint);

    impl Connect for Network {
        fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller> {
            Arc::new(Self(endpoint.clone()))
        }
    }

    #[async_trait]
    impl Caller for Network {
        async fn call(&self, _: MethodId, _: CallContext, _: Bytes) -> Result<Reply, CallFault> {
            match self.0.0.as_str() {
                "leader" => call(Member(None), PeerRole::Scm).await,
                "follower" => call(Member(Some("leader")), PeerRole::Scm).await,
                other => Err(CallFault::NotApplied(NotApplied::Unreachable(other.to_owned()))),
            }
        }
    }

    async fn call(member: Member, role: PeerRole) -> Result<Reply, CallFault> {
        let members = Arc::new(Network(Endpoint(String::new())));
        let mut cx = CallContext::local(RequestId::from_u128(1), Duration::from_secs(5));
        cx.peer = Peer::Node { role, name: "caller".to_owned() };
        Forwarding { service: Arc::new(member), members }.handle(3, cx, "body".into()).await
    }

    #[tokio::test]
    async fn a_follower_forwards_only_the_calls_of_an_om_and_only_once() {
        let done = Ok(Reply::Done("body".into()));
        assert_eq!(call(Member(Some("leader")), PeerRole::Om).await, done);
        assert_eq!(call(Member(Some("leader")), PeerRole::Datanode).await, not_leader("leader"));
        assert_eq!(call(Member(Some("follower")), PeerRole::Om).await, not_leader("leader"));
    }

    #[tokio::test]
    async fn a_follower_that_cannot_reach_the_leader_names_it() {
        assert_eq!(call(Member(Some("dead")), PeerRole::Om).await, not_leader("dead"));
    }
}
