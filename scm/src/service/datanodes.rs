//! Calls from datanodes: registration and heartbeats.

use std::collections::BTreeMap;

use rpc::{CallContext, CallError, NotApplied, Peer};
use scm_api::{
    DatanodeRegistered, Heartbeat, HeartbeatRejected, HeartbeatReply, Order, PipelineMember,
    RegisterDatanode, RegisterRejected,
};
use scm_core::cluster_view::{Health, HeartbeatOutcome, Nodes};
use scm_core::commands;
use scm_core::plan::orders::{NodeOrder, plan_orders};
use scm_core::plan::repairs::{Repair, plan_completions, sources};
use scm_core::rows::{ClusterRow, ContainerRow, DatanodeRow, TokenKeyRow, all, get, superseded};
use tables::{ReadTables, StorageFault};
use tracing::{info, warn};
use types::{DatanodeId, Timestamp};

use super::ScmService;
use crate::convert::{Addresses, heartbeat_report, token_keys};
use crate::leader::{LeaderState, SafeMode};
use crate::log::{ReadError, refuse, storage_fault};
use crate::wakeups::{wake, wake_deletions};

impl ScmService {
    pub(super) async fn register(
        &self,
        cx: CallContext,
        request: RegisterDatanode,
    ) -> Result<DatanodeRegistered, CallError<RegisterRejected>> {
        check_certificate(&cx.peer, &request.name)?;
        let (cluster, rows) = self
            .log()
            .read(|tables| Ok((ClusterRow::read(tables)?, all::<DatanodeRow>(tables)?)))
            .map_err(|fault| storage_fault(&fault))?;
        let Some(cluster) = cluster else {
            return Err(CallError::not_leader(None));
        };
        let nodes = self.leader().with(|state| state.view.nodes(&rows))?;
        check_claim(&request, &rows, &nodes).map_err(CallError::Rejected)?;
        let id = match unchanged(&request, &rows) {
            Some(id) => id,
            None => {
                let RegisterDatanode { id, name, data_endpoint, rpc_endpoint, rack, .. } =
                    request.clone();
                let now = self.clock().now();
                let change =
                    commands::RegisterDatanode { id, name, data_endpoint, rpc_endpoint, rack, now };
                let outcome =
                    self.log().propose(cx.request_id, change, cx.deadline).await.map_err(refuse)?;
                outcome.map_err(|commands::RegisterRejected::UnknownId| {
                    CallError::Rejected(RegisterRejected::UnknownId)
                })?
            }
        };
        self.leader().with(|state| {
            state.view.expect(id);
            state.deleting.forget(id);
            let last_heartbeats = state.last_heartbeats.entry(id).or_default();
            *last_heartbeats = crate::leader::LastHeartbeat {
                last: last_heartbeats.last,
                disks: request.disks,
                ..Default::default()
            };
        })?;
        info!(
            datanode = %id,
            name = %request.name,
            endpoint = %request.rpc_endpoint,
            returning = request.id.is_some(),
            "datanode registered"
        );
        Ok(DatanodeRegistered {
            id,
            cluster_id: cluster.id.to_string(),
            heartbeat_every_ms: u64::try_from(self.config().heartbeat_every.as_millis())
                .unwrap_or(u64::MAX),
        })
    }

    pub(super) fn handle_heartbeat(
        &self,
        cx: &CallContext,
        heartbeat: &Heartbeat,
    ) -> Result<HeartbeatReply, CallError<HeartbeatRejected>> {
        metrics::counter!("scm_heartbeats_total").increment(1);
        let now = self.clock().now();
        let Answered { reply, has_news } = self.leader().with(|state| {
            self.log().read_for_call(|tables| answer(tables, state, cx, heartbeat, now))
        })??;
        if has_news {
            wake(self.reconcilers());
        }
        if !heartbeat.deleted.is_empty() {
            wake_deletions(self.reconcilers());
        }
        Ok(reply)
    }
}

/// Checks that the certificate of the calling datanode was issued for `name`.
fn check_certificate<R>(peer: &Peer, name: &str) -> Result<(), CallError<R>> {
    match peer {
        Peer::Local => Ok(()),
        Peer::Node { name: certified, .. } if certified == name => Ok(()),
        Peer::Node { name: certified, .. } => {
            warn!(%certified, claimed = %name, "certificate does not match the datanode's name");
            Err(CallError::NotApplied(NotApplied::Refused(format!(
                "the certificate belongs to {certified}"
            ))))
        }
    }
}

/// Rejects the registration if the claimed id or endpoint belongs to another live process.
fn check_claim(
    request: &RegisterDatanode,
    rows: &[(DatanodeId, DatanodeRow)],
    nodes: &Nodes,
) -> Result<(), RegisterRejected> {
    if let Some(id) = request.id {
        let Some((_, row)) = rows.iter().find(|(known, _)| *known == id) else {
            return Err(RegisterRejected::UnknownId);
        };
        if row.name != request.name {
            return Err(RegisterRejected::UnknownId);
        }
        // A request from the registered endpoint means that the datanode restarted. A request from
        // another endpoint while the original process is alive means that its disks were cloned.
        if row.rpc_endpoint != request.rpc_endpoint && nodes.is_healthy(id) {
            return Err(RegisterRejected::IdInUse);
        }
    }
    let holds_endpoint = |(id, row): &&(DatanodeId, DatanodeRow)| {
        row.rpc_endpoint == request.rpc_endpoint && Some(*id) != request.id && nodes.is_healthy(*id)
    };
    match rows.iter().find(holds_endpoint) {
        // A registration with the same name and endpoint comes from the same machine with wiped
        // disks, so its former process cannot be running.
        Some((_, row)) if row.name != request.name => Err(RegisterRejected::IdInUse),
        _ => Ok(()),
    }
}

/// Returns the datanode's id if its stored registration already matches the request.
fn unchanged(request: &RegisterDatanode, rows: &[(DatanodeId, DatanodeRow)]) -> Option<DatanodeId> {
    let id = request.id?;
    let (_, row) = rows.iter().find(|(known, _)| *known == id)?;
    let is_same = row.data_endpoint == request.data_endpoint
        && row.rpc_endpoint == request.rpc_endpoint
        && row.rack == request.rack
        && !superseded(rows).contains(&id);
    is_same.then_some(id)
}

struct Answered {
    reply: HeartbeatReply,
    has_news: bool,
}

fn answer(
    tables: &dyn ReadTables,
    state: &mut LeaderState,
    cx: &CallContext,
    heartbeat: &Heartbeat,
    now: Timestamp,
) -> Result<Answered, ReadError<HeartbeatRejected>> {
    let id = heartbeat.id;
    let not_registered = ReadError(CallError::Rejected(HeartbeatRejected::NotRegistered));
    let rows = all::<DatanodeRow>(tables)?;
    let Some((_, row)) = rows.iter().find(|(known, _)| *known == id) else {
        return Err(not_registered);
    };
    check_certificate(&cx.peer, &row.name)?;
    if superseded(&rows).contains(&id) {
        return Err(not_registered);
    }
    let (has_news, is_partial) = match state.view.record_heartbeat(id, heartbeat_report(heartbeat))
    {
        HeartbeatOutcome::OtherProcess => return Err(not_registered),
        HeartbeatOutcome::Accepted { has_news, is_partial } => (has_news, is_partial),
    };
    let replicas: BTreeMap<_, _> = heartbeat.deleted_from.iter().copied().collect();
    for transaction in &heartbeat.deleted {
        let replica = replicas.get(transaction).copied();
        state.acknowledged.entry((id, replica)).or_default().insert(*transaction);
    }
    let keys = all::<TokenKeyRow>(tables)?;
    let last_heartbeats = state.last_heartbeats.entry(id).or_default();
    last_heartbeats.last = Some(now);
    last_heartbeats.disks.clone_from(&heartbeat.disks);
    last_heartbeats.clock_ahead_ms = heartbeat.clock_ahead_ms;
    let keys_are_due = last_heartbeats.keys.are_due(keys.last().map(|(id, _)| *id));
    let nodes = state.view.nodes(&rows);
    let mut orders = orders(tables, state, id, &nodes, &Addresses::new(&rows))?;
    if is_partial {
        orders.push(Order::ReportInFull);
    }
    let reply = HeartbeatReply { orders, token_keys: keys_are_due.then(|| token_keys(&keys)) };
    let is_awaited = state.safe_mode != SafeMode::Off;
    Ok(Answered { reply, has_news: has_news || is_awaited })
}

fn orders(
    tables: &dyn ReadTables,
    state: &mut LeaderState,
    datanode: DatanodeId,
    nodes: &Nodes,
    addresses: &Addresses,
) -> Result<Vec<Order>, StorageFault> {
    let Some(node) = nodes.0.get(&datanode) else {
        return Ok(Vec::new());
    };
    let mut orders: Vec<Order> = plan_orders(tables, &state.view, datanode, node)?
        .into_iter()
        .map(|order| order_about_pipelines(order, addresses))
        .collect();
    // A datanode that has been silent for a while must send a full report before it gets any other
    // commands.
    if node.health != Health::Healthy {
        return Ok(orders);
    }
    for (container, repair) in state.underway.on(datanode) {
        match repair {
            Repair::Delete => orders.push(Order::DeleteContainer { container }),
            Repair::Copy => {
                let Some(row) = get::<ContainerRow>(tables, container)? else { continue };
                let sources = addresses.replicas(sources(container, &row, &state.view, nodes));
                if !sources.is_empty() {
                    orders.push(Order::ReplicateContainer { container, sources });
                }
            }
        }
    }
    for (container, sources) in plan_completions(tables, &state.view, nodes, datanode)? {
        orders.push(Order::ReplicateContainer { container, sources: addresses.replicas(sources) });
    }
    let deletions = state.deleting.orders_for(datanode);
    orders.extend(
        deletions
            .into_iter()
            .map(|(transaction, blocks)| Order::DeleteBlocks { transaction, blocks }),
    );
    Ok(orders)
}

fn order_about_pipelines(order: NodeOrder, addresses: &Addresses) -> Order {
    match order {
        NodeOrder::CreatePipeline { pipeline, members } => {
            let member = |member: scm_core::rows::Member| {
                addresses.row(member.datanode).map(|row| PipelineMember {
                    member: member.member,
                    datanode: member.datanode,
                    rpc_endpoint: row.rpc_endpoint.clone(),
                    data_endpoint: row.data_endpoint.clone(),
                })
            };
            Order::CreatePipeline {
                pipeline,
                members: members.into_iter().filter_map(member).collect(),
            }
        }
        NodeOrder::DestroyPipeline(pipeline) => Order::DestroyPipeline { pipeline },
        NodeOrder::CloseContainer { container, pipeline } => {
            Order::CloseContainer { container, pipeline }
        }
    }
}
