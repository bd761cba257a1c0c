//! Service discovery, the first request that every client makes.

use std::time::Duration;

use om_api::{RequestContext, ServiceInfo as Process, ServiceKind};
use ozone_core::messages::namespace::{
    NodeType, OmRole, ServerDefaults, ServiceInfo, ServicePort, ServicesFound,
};
use rpc::CallContext;
use types::RaftRole;

use super::call::Command;

/// OM version advertised to clients, which determines the request types they send. Advertising
/// version 3 minimizes the number of request types we have to implement, and makes clients reject
/// `hsync` locally.
const OM_VERSION: i32 = 3;
/// Timeout for fetching the process list. It is short because every client blocks on this call at
/// startup.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// Port types, as numbered in the protocol.
const RPC: i32 = 1;
const HTTP: i32 = 2;

impl Command<'_> {
    /// Returns all processes of the cluster if the requester is an administrator and the OM
    /// responds. Otherwise, returns only this gateway: other users must not see the cluster's
    /// internal addresses, and clients know the other gateways from their configuration.
    pub(super) async fn list_services(&self) -> ServicesFound {
        let mut services: Vec<ServiceInfo> = self.processes().await.iter().map(to_info).collect();
        if services.is_empty() {
            let ports = vec![ServicePort { kind: RPC, value: self.front.rpc_port.into() }];
            services.push(om(self.front.host(self.caller), ports, "gateway", "LEADER"));
        }
        let ca = self.front.config.ca.clone();
        ServicesFound { services, cas: ca.clone().into_iter().collect(), ca }
    }

    async fn processes(&self) -> Vec<Process> {
        let call = || CallContext::local(self.cx.ids.next(), LIST_TIMEOUT);
        // Omit the request id, so that the OM does not record a refusal. Most users are not
        // administrators, so refusals are normal here.
        let context = self.cx.by().context().cloned().unwrap_or_default();
        let by = self.cx.by().with_context(RequestContext { request: None, ..context });
        if self.cx.om().authorize_admin(call(), by).await.is_err() {
            return Vec::new();
        }
        self.cx.om().list_services(call(), ()).await.unwrap_or_default()
    }
}

/// Describes a process to clients. Gateways and OM members are all listed as OMs.
fn to_info(process: &Process) -> ServiceInfo {
    let ports = process.ports.iter().filter_map(|port| {
        let kind = match port.name.as_str() {
            "ozone_rpc" | "rpc" => RPC,
            "admin" => HTTP,
            _ => return None,
        };
        Some(ServicePort { kind, value: port.port.into() })
    });
    let (host, ports) = (process.host.clone(), ports.collect());
    let kind = match process.kind {
        // Report a gateway as a leader, because it accepts every command.
        ServiceKind::Gateway => return om(host, ports, &process.name, "LEADER"),
        ServiceKind::Om => {
            let is_leader = process.role == Some(RaftRole::Leader);
            let role = if is_leader { "LEADER" } else { "FOLLOWER" };
            return om(host, ports, &process.name, role);
        }
        ServiceKind::Scm => NodeType::Scm,
        ServiceKind::Datanode => NodeType::Datanode,
    };
    ServiceInfo { kind: kind as i32, host, ports, role: None, version: None, defaults: None }
}

fn om(host: String, ports: Vec<ServicePort>, node: &str, role: &str) -> ServiceInfo {
    ServiceInfo {
        kind: NodeType::Om as i32,
        host,
        ports,
        role: Some(OmRole { node: node.to_owned(), role: role.to_owned() }),
        version: Some(OM_VERSION),
        defaults: Some(ServerDefaults { key_provider: Some(String::new()) }),
    }
}

#[cfg(test)]
mod tests {
    use om_api::ServicePort as ProcessPort;

    use super::*;

    fn process(kind: ServiceKind, port: &str, role: Option<RaftRole>) -> Process {
        let port = ProcessPort { name: port.into(), port: 9862 };
        let host = "10.0.0.1".to_owned();
        Process { kind, name: "one".into(), host, ports: vec![port], role, version: "1.0.0".into() }
    }

    #[test]
    fn gateways_and_members_of_the_om_are_oms() {
        let table = [
            (process(ServiceKind::Gateway, "ozone_rpc", None), NodeType::Om, Some("LEADER")),
            (process(ServiceKind::Om, "rpc", Some(RaftRole::Leader)), NodeType::Om, Some("LEADER")),
            (process(ServiceKind::Om, "rpc", None), NodeType::Om, Some("FOLLOWER")),
            (process(ServiceKind::Scm, "rpc", Some(RaftRole::Leader)), NodeType::Scm, None),
            (process(ServiceKind::Datanode, "rpc", None), NodeType::Datanode, None),
        ];
        for (process, kind, role) in table {
            let info = to_info(&process);
            assert_eq!((info.kind, info.host.as_str()), (kind as i32, "10.0.0.1"));
            assert_eq!(info.ports, [ServicePort { kind: RPC, value: 9862 }]);
            assert_eq!(info.role.as_ref().map(|role| role.role.as_str()), role);
            // Clients expect every OM entry to include the version and the server defaults.
            let is_om = kind == NodeType::Om;
            assert_eq!((info.version.is_some(), info.defaults.is_some()), (is_om, is_om));
        }
    }
}
