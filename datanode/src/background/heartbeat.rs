//! Registers this datanode with the SCM, then sends heartbeats and executes the commands returned
//! in the replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use datanode_core::record::ContainerState;
use datanode_core::report::ReportBook;
use rpc::{CallContext, CallError};
use scm_api::{
    ContainerReport, DiskReport, Heartbeat, HeartbeatRejected, RegisterDatanode, RegisterRejected,
    ReplicaState,
};
use tokio::task::JoinHandle;
use tracing::{error, info, warn};
use types::{ClusterId, ContainerId, DatanodeId, RequestId};

use super::orders;
use crate::shared::Inner;

const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of heartbeats between full reports, which correct any drift between the SCM's view and
/// this datanode's state.
const FULL_EVERY: u32 = 600;

pub(crate) struct HeartbeatLoop {
    datanode: Arc<Inner>,
    book: ReportBook<ContainerId, ContainerReport>,
    every: Duration,
    id: Option<DatanodeId>,
    since_full: u32,
    /// Task spawned by [`Self::maintain`]. At most one runs at a time.
    maintenance: Option<JoinHandle<Option<()>>>,
}

impl HeartbeatLoop {
    pub(crate) fn new(datanode: Arc<Inner>) -> Self {
        let every = datanode.config.heartbeat_every;
        Self {
            datanode,
            book: ReportBook::default(),
            every,
            id: None,
            since_full: 0,
            maintenance: None,
        }
    }

    pub(crate) async fn run(mut self) {
        loop {
            match self.id {
                None => self.register().await,
                Some(id) => self.beat(id).await,
            }
            if self.id.is_some() && !self.datanode.is_registered.load(Ordering::Acquire) {
                // Send the first heartbeat immediately, because its reply contains the token keys.
                self.datanode.is_registered.store(true, Ordering::Release);
                continue;
            }
            let _ = tokio::time::timeout(self.every, self.datanode.beat.notified()).await;
        }
    }

    fn cx(&self) -> CallContext {
        CallContext::local(RequestId::from_u128(self.datanode.entropy.u128()), TIMEOUT)
    }

    async fn register(&mut self) {
        let datanode = &self.datanode;
        let known = match datanode.store.owner() {
            Ok(owner) => owner,
            Err(error) => return error!(%error, "cannot register"),
        };
        let disks = disks(datanode);
        disks.iter().for_each(update_metrics);
        let request = RegisterDatanode {
            id: known.map(|(_, id)| id),
            name: datanode.config.name.clone(),
            data_endpoint: datanode.config.data_endpoint.clone(),
            rpc_endpoint: datanode.config.rpc_endpoint.clone(),
            disks,
            rack: datanode.config.rack.clone(),
        };
        match datanode.scm.register_datanode(self.cx(), request).await {
            Ok(registered) => {
                let Some(cluster) = ClusterId::parse(&registered.cluster_id) else {
                    return error!(
                        cluster = %registered.cluster_id,
                        "cannot register: the SCM's cluster id is invalid"
                    );
                };
                if let Some((other, id)) = known
                    && (other, id) != (cluster, registered.id)
                {
                    return error!(
                        %cluster,
                        id = %registered.id,
                        ours = %other,
                        "cannot register: these disks belong to another cluster or datanode"
                    );
                }
                let store = Arc::clone(&datanode.store);
                let owned =
                    tokio::task::spawn_blocking(move || store.set_owner(cluster, registered.id))
                        .await;
                match owned
                    .map_err(|error| error.to_string())
                    .and_then(|owned| owned.map_err(|error| error.to_string()))
                {
                    Ok(()) => {}
                    Err(why) => return error!(%why, "cannot write the identity to the disks"),
                }
                info!(id = %registered.id, %cluster, "registered");
                if registered.heartbeat_every_ms > 0 {
                    self.every = Duration::from_millis(registered.heartbeat_every_ms);
                }
                self.id = Some(registered.id);
                self.book.request_full_report();
            }
            Err(CallError::Rejected(
                rejection @ (RegisterRejected::UnknownId | RegisterRejected::IdInUse),
            )) => {
                error!(%rejection, "SCM refused to register this datanode");
            }
            Err(failure) => warn!(%failure, "cannot register with the SCM, will retry"),
        }
    }

    /// Maintains disks and pipelines in a separate task, so that a hung disk does not delay the
    /// heartbeats.
    fn maintain(&mut self) {
        if self.maintenance.as_ref().is_some_and(|maintenance| !maintenance.is_finished()) {
            return;
        }
        let datanode = Arc::clone(&self.datanode);
        self.maintenance = Some(self.datanode.shutdown.spawn_until(async move {
            let store = Arc::clone(&datanode.store);
            let freeing = tokio::task::spawn_blocking(move || {
                store.finish_removals();
                let was_full = store.lacks_ballast();
                if was_full {
                    store.restore_ballast();
                }
                was_full && !store.lacks_ballast()
            });
            // If this task panicked, disks without ballast are still reported as full, and the next
            // heartbeat tries to restore the ballast again.
            let has_room_again = freeing.await.unwrap_or(false);
            datanode.pipelines.maintain().await;
            if has_room_again {
                datanode.services.wake(crate::FETCH_SERVICE);
                // Report the free space immediately, because writers wait until the SCM has
                // received this report.
                datanode.beat.notify_one();
            }
        }));
    }

    async fn beat(&mut self, id: DatanodeId) {
        let datanode = Arc::clone(&self.datanode);
        self.maintain();
        self.since_full += 1;
        if datanode.report_in_full.swap(false, Ordering::AcqRel) || self.since_full >= FULL_EVERY {
            self.book.request_full_report();
        }
        let held = held(&datanode);
        let report = self.book.report(&held);
        let deleted = datanode.orders.deleted();
        let gone = |container: &ContainerId| ContainerReport {
            container: *container,
            state: ReplicaState::Unhealthy,
            commit_index: 0,
            blocks: 0,
            used: 0,
            missing_blocks: 0,
            is_deleted: true,
            damaged_blocks: 0,
            lost_blocks: 0,
            replica: None,
        };
        let containers = report
            .changed
            .iter()
            .map(|(_, one)| one.clone())
            .chain(report.gone.iter().map(gone))
            .collect();
        let disks = disks(&datanode);
        disks.iter().for_each(update_metrics);
        let heartbeat = Heartbeat {
            id,
            incarnation: datanode.incarnation,
            disks,
            pipelines: datanode.pipelines.reports(),
            containers,
            is_full_report: report.is_full,
            deleted: deleted.iter().map(|(transaction, _)| *transaction).collect(),
            deleted_from: deleted
                .iter()
                .filter_map(|(transaction, replica)| Some((*transaction, (*replica)?)))
                .collect(),
            clock_ahead_ms: datanode.clock.ahead_ms(),
        };
        let answer = datanode.scm.heartbeat(self.cx(), heartbeat).await;
        datanode.is_heard.store(answer.is_ok(), Ordering::Release);
        match answer {
            Ok(reply) => {
                if report.is_full {
                    self.since_full = 0;
                }
                self.book.accept(report);
                datanode.orders.reported(&deleted);
                if let Some(keys) = reply.token_keys {
                    datanode.tokens.set_keys(keys);
                    datanode.ready.send_replace(true);
                }
                for order in reply.orders {
                    orders::begin(&datanode, order);
                }
            }
            Err(CallError::Rejected(HeartbeatRejected::NotRegistered)) => self.id = None,
            Err(CallError::Rejected(HeartbeatRejected::Retired)) => {
                error!(
                    %id,
                    "this datanode was retired; its disks must be wiped before it can join again"
                );
            }
            // The SCM may not have received the report, so the next heartbeat repeats it.
            Err(failure) => warn!(%failure, "heartbeat failed, will retry"),
        }
    }
}

/// Returns a report for every configured disk, including unusable disks.
fn disks(datanode: &Inner) -> Vec<DiskReport> {
    let report = |disk: &Arc<crate::disk::Disk>| {
        let space = disk.space();
        DiskReport {
            path: disk.root.display().to_string(),
            capacity: space.capacity,
            used: space.used,
            remaining: space.remaining,
            failed: disk.failure(),
            read_errors: disk.io.read_errors(),
        }
    };
    let unusable = datanode.store.unusable.iter().map(|(path, why)| DiskReport {
        path: path.display().to_string(),
        capacity: 0,
        used: 0,
        remaining: 0,
        failed: Some(why.clone()),
        read_errors: 0,
    });
    datanode.store.disks.iter().map(report).chain(unusable).collect()
}

/// Updates a disk's metrics.
fn update_metrics(disk: &DiskReport) {
    let set = |name: &'static str, value: f64| {
        metrics::gauge!(name, "disk" => disk.path.clone()).set(value);
    };
    set("datanode_disk_size_bytes", disk.capacity as f64);
    set("datanode_disk_free_bytes", disk.remaining as f64);
    set("datanode_disk_failed", f64::from(u8::from(disk.failed.is_some())));
    set("datanode_disk_read_errors", disk.read_errors as f64);
}

/// Returns a report for every replica on this datanode. Omits replicas on failed disks, so that the
/// SCM treats them as gone.
fn held(datanode: &Inner) -> BTreeMap<ContainerId, ContainerReport> {
    let containers = datanode.store.containers().into_iter();
    let serving =
        containers.filter(|container| container.disk.failure().is_none() && !container.is_gone());
    serving
        .map(|container| {
            let row = container.row();
            // If the pipeline has stopped here, the replica lacks its unapplied entries.
            let lacks_entries =
                row.state == ContainerState::Open && datanode.pipelines.has_stopped(row.pipeline);
            let state = match row.state {
                // The SCM closes a container if one of its replicas is unhealthy. Once the
                // container is closed, its replicas can be compared.
                ContainerState::Open if row.lacks_blocks => ReplicaState::Unhealthy,
                ContainerState::Open => ReplicaState::Open,
                ContainerState::Closed => ReplicaState::Closed,
                ContainerState::QuasiClosed => ReplicaState::QuasiClosed,
            };
            let report = ContainerReport {
                container: container.id,
                state,
                commit_index: row.commit_index,
                // The SCM deletes containers that have no blocks. Also count blocks that have no
                // row, because their records may be damaged.
                blocks: row.blocks + row.unlisted_blocks(),
                used: row.used,
                missing_blocks: (row.missing + row.unlisted_blocks()).max(u64::from(lacks_entries)),
                is_deleted: false,
                // If damage could not be recorded in a block's row, report one damaged block until
                // the scrubber has found the container intact.
                damaged_blocks: row.damaged.max(u64::from(row.is_damaged)),
                lost_blocks: container.lost(),
                replica: Some(row.replica_id()),
            };
            (container.id, report)
        })
        .collect()
}
