//! Pipelines that this datanode is a member of. Each one is a Raft group whose state consists of
//! containers on one disk.
//!
//! Each pipeline uses a single disk, so a failed disk affects only the pipelines on it.

mod apply;
mod machine;
mod snapshot;
mod spool;
mod state_machine;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use datanode_core::record::ContainerState;
use datanode_core::rows::{GroupMember, GroupRow};
use parking_lot::{Mutex, RwLock};
use raft_node::{BootstrapError, Group, OpenError, RaftHost};
use runtime::Reconcilers;
use scm_api::{PipelineMember, PipelineReport};
use tracing::{error, info, warn};
use types::{DatanodeId, Endpoint, GroupId, MemberId, PipelineId, Replica};

use crate::disk::{Changes, Disk, DiskError};
use crate::store::Store;
pub(crate) use machine::PipelineMachine;

/// Returns a pipeline's Raft group id, which equals the pipeline id.
pub(crate) fn group_of(pipeline: PipelineId) -> GroupId {
    GroupId(pipeline.0)
}

const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Pipeline {
    pub(crate) id: PipelineId,
    pub(crate) disk: Arc<Disk>,
    pub(crate) group: Group,
    pub(crate) machine: PipelineMachine,
    members: Vec<GroupMember>,
}

impl Pipeline {
    /// Returns the leader's data endpoint, if the leader is known.
    pub(crate) fn leader_endpoint(&self) -> Option<Endpoint> {
        let (leader, _) = self.group.leader()?;
        self.members
            .iter()
            .find(|member| member.member == leader)
            .map(|member| member.data_endpoint.clone())
    }

    /// Returns the other members as replicas to fetch from.
    pub(crate) fn peers(&self) -> Vec<Replica> {
        let others = self.members.iter().filter(|member| member.member != self.group.me());
        others
            .map(|member| Replica {
                datanode: member.datanode,
                endpoint: member.data_endpoint.clone(),
            })
            .collect()
    }

    fn report(&self) -> PipelineReport {
        let status = self.group.status();
        let is_leader = self.group.is_leader();
        // A follower lags if the log entries that it needs have already been purged. It must then
        // install a snapshot and fetch every block.
        let lags = |member: &raft_node::MemberStatus| {
            member.matched.is_some_and(|matched| matched < status.purged)
        };
        let is_lagging = is_leader && status.members.iter().any(lags);
        PipelineReport { pipeline: self.id, is_leader, term: status.term, is_lagging }
    }
}

/// Pipeline whose state machine has stopped applying entries. Its log is kept.
#[derive(Debug, Clone)]
struct Stopped {
    disk: Arc<Disk>,
    members: usize,
}

/// Reason why a pipeline does not accept blocks on this datanode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PipelineUnavailable {
    /// This datanode is not a member of the pipeline, or has left it.
    Closed,
    /// The process has just started, and some of its pipelines may not be running yet.
    Starting,
    /// The disk is too full to apply the log. This member may remain the leader until it leaves the
    /// Raft group.
    Stopping,
    /// The pipeline stopped because the disk is too full to apply its log. Another member may be
    /// the leader.
    Stopped,
    /// The disk has no space, and the pipeline has no other member.
    Full,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PipelineError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Group(#[from] OpenError),
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    #[error("this datanode is not a member of the pipeline")]
    NotAMember,
    #[error("no disk is in service")]
    NoDisk,
    #[error("the pipeline is stopped because its disk cannot apply the entries in its log")]
    Stopped,
    #[error("a task ended unexpectedly: {0}")]
    Ended(String),
}

#[derive(Debug)]
pub(crate) struct Pipelines {
    host: RaftHost,
    store: Arc<Store>,
    services: Reconcilers,
    running: RwLock<HashMap<PipelineId, Arc<Pipeline>>>,
    stopped: Mutex<HashMap<PipelineId, Stopped>>,
    /// Serializes pipeline starts and stops.
    changing: tokio::sync::Mutex<()>,
    is_loaded: AtomicBool,
}

impl Pipelines {
    pub(crate) fn new(host: RaftHost, store: Arc<Store>, services: Reconcilers) -> Self {
        let (running, stopped, changing) = Default::default();
        Self {
            host,
            store,
            services,
            running,
            stopped,
            changing,
            is_loaded: AtomicBool::new(false),
        }
    }

    /// Returns whether the pipelines recorded on the disks have been started. Until then, a
    /// pipeline that is not found may just not have started yet.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Acquire)
    }

    pub(crate) fn get(&self, pipeline: PipelineId) -> Option<Arc<Pipeline>> {
        self.running.read().get(&pipeline).cloned()
    }

    /// Returns the pipeline if it accepts blocks on this datanode.
    pub(crate) fn serving(
        &self,
        pipeline: PipelineId,
    ) -> Result<Arc<Pipeline>, PipelineUnavailable> {
        match self.get(pipeline) {
            Some(running) if running.machine.is_out_of_space() => {
                Err(if running.members.len() == 1 {
                    PipelineUnavailable::Full
                } else {
                    PipelineUnavailable::Stopping
                })
            }
            Some(running) => Ok(running),
            None => Err(match self.stopped.lock().get(&pipeline) {
                Some(one) if one.members == 1 => PipelineUnavailable::Full,
                Some(_) => PipelineUnavailable::Stopped,
                None if self.is_loaded() => PipelineUnavailable::Closed,
                None => PipelineUnavailable::Starting,
            }),
        }
    }

    /// Returns whether entries in the pipeline's log are waiting for space on this datanode's disk.
    pub(crate) fn has_stopped(&self, pipeline: PipelineId) -> bool {
        self.check_stopped(pipeline).is_err()
    }

    pub(crate) fn all(&self) -> Vec<Arc<Pipeline>> {
        self.running.read().values().cloned().collect()
    }

    pub(crate) fn reports(&self) -> Vec<PipelineReport> {
        self.all()
            .iter()
            .filter(|pipeline| pipeline.machine.failure().is_none())
            .map(|pipeline| pipeline.report())
            .collect()
    }

    /// Stops the local Raft member of any pipeline whose state machine has stopped, because a
    /// member must not acknowledge entries that it cannot apply. Pipelines that stopped for lack of
    /// space resume from their logs once there is space again.
    pub(crate) async fn maintain(&self) {
        // If a pipeline is being started or stopped, the next heartbeat tries again.
        let Ok(_one_at_a_time) = self.changing.try_lock() else { return };
        for pipeline in self.all() {
            let Some(why) = pipeline.machine.failure() else { continue };
            hand_over(&pipeline).await;
            self.running.write().remove(&pipeline.id);
            let stopped =
                Stopped { disk: Arc::clone(&pipeline.disk), members: pipeline.members.len() };
            self.stopped.lock().insert(pipeline.id, stopped);
            self.host.stop_group(group_of(pipeline.id)).await;
            warn!(pipeline = %pipeline.id, %why, "stopped pipeline on this datanode");
        }
        let has_room = |disk: &Disk| {
            disk.failure().is_none() && !disk.io.ballast.is_released() && disk.space().remaining > 0
        };
        let waiting: Vec<_> =
            self.stopped.lock().iter().map(|(id, one)| (*id, Arc::clone(&one.disk))).collect();
        for (pipeline, disk) in waiting.into_iter().filter(|(_, disk)| has_room(disk)) {
            match self.resume(pipeline, &disk).await {
                Ok(()) => info!(%pipeline, "resumed pipeline"),
                Err(error) => warn!(%pipeline, %error, "cannot resume pipeline yet, will retry"),
            }
        }
    }

    async fn resume(&self, pipeline: PipelineId, disk: &Arc<Disk>) -> Result<(), PipelineError> {
        let rows = recorded_on(disk).await?;
        if let Some(row) = rows.get(&pipeline) {
            self.start_or_close(pipeline, disk, row.clone()).await?;
        }
        self.stopped.lock().remove(&pipeline);
        Ok(())
    }

    /// Starts the pipelines that are recorded on the disks.
    pub(crate) async fn load(&self) -> Result<(), PipelineError> {
        let _one_at_a_time = self.changing.lock().await;
        for disk in &self.store.disks {
            self.load_disk(disk).await.or_else(|error| self.continue_without(disk, error))?;
        }
        self.close_orphans().await?;
        self.is_loaded.store(true, Ordering::Release);
        Ok(())
    }

    async fn load_disk(&self, disk: &Arc<Disk>) -> Result<(), PipelineError> {
        for (pipeline, row) in recorded_on(disk).await? {
            self.start_or_close(pipeline, disk, row).await?;
        }
        Ok(())
    }

    /// Takes a disk that failed during startup out of service, keeping its pipeline logs.
    /// Propagates the error if it is not a disk fault or no other disk remains.
    fn continue_without(&self, disk: &Disk, error: PipelineError) -> Result<(), PipelineError> {
        if let PipelineError::Disk(cause) = &error {
            disk.fail(format!("starting its pipelines: {cause}"));
        }
        let has_others = self.store.disks.iter().any(|other| other.failure().is_none());
        if disk.failure().is_some() && has_others { Ok(()) } else { Err(error) }
    }

    async fn start_or_close(
        &self,
        pipeline: PipelineId,
        disk: &Arc<Disk>,
        row: GroupRow,
    ) -> Result<(), PipelineError> {
        match self.start(pipeline, Arc::clone(disk), row).await {
            Ok(_) => Ok(()),
            // The log does not match the containers: it was lost, the index was rebuilt from files
            // that are missing the latest log entries, or the log was replaced by a snapshot that
            // could not be installed. Keep and close the containers. The SCM decides which replica
            // is the most complete.
            Err(PipelineError::Group(OpenError::Mismatch { what, .. })) => {
                error!(
                    %pipeline,
                    %what,
                    "pipeline log does not match the containers, quasi-closing them"
                );
                self.quasi_close(pipeline, disk).await
            }
            Err(error) => Err(error),
        }
    }

    /// Closes open containers whose pipelines no longer exist on this datanode. This happens if an
    /// index was rebuilt, or if a crash interrupted the removal of a pipeline.
    async fn close_orphans(&self) -> Result<(), PipelineError> {
        let mut orphans = HashMap::new();
        for container in self.store.containers() {
            let row = container.row();
            if row.state == ContainerState::Open
                && self.get(row.pipeline).is_none()
                && container.disk.failure().is_none()
            {
                orphans.insert(row.pipeline, Arc::clone(&container.disk));
            }
        }
        for (pipeline, disk) in orphans {
            let closed = self.quasi_close(pipeline, &disk).await;
            closed.or_else(|error| self.continue_without(&disk, error))?;
        }
        Ok(())
    }

    async fn start(
        &self,
        pipeline: PipelineId,
        disk: Arc<Disk>,
        row: GroupRow,
    ) -> Result<Arc<Pipeline>, PipelineError> {
        let (me, members) = (row.me, row.members.clone());
        let machine = PipelineMachine::new(
            pipeline,
            Arc::clone(&disk),
            Arc::clone(&self.store),
            row,
            self.services.clone(),
        )
        .map_err(|fault| disk.fault(fault))?;
        let group =
            self.host.start_group(group_of(pipeline), me, Arc::new(machine.clone())).await?;
        let started = Arc::new(Pipeline { id: pipeline, disk, group, machine, members });
        self.running.write().insert(pipeline, Arc::clone(&started));
        Ok(started)
    }

    /// Joins a pipeline. Idempotent: a repeated command completes any remaining steps.
    pub(crate) async fn create(
        &self,
        pipeline: PipelineId,
        members: Vec<PipelineMember>,
        me: DatanodeId,
    ) -> Result<(), PipelineError> {
        let _one_at_a_time = self.changing.lock().await;
        self.check_stopped(pipeline)?;
        let own = members
            .iter()
            .find(|member| member.datanode == me)
            .ok_or(PipelineError::NotAMember)?
            .member;
        let bootstraps = members.first().is_some_and(|first| first.datanode == me);
        let running = match self.get(pipeline) {
            Some(running) => running,
            None => {
                let load = |disk: &Disk| {
                    self.all().iter().filter(|one| std::ptr::eq(&*one.disk, disk)).count()
                };
                let disk = self.store.choose_disk(load).ok_or(PipelineError::NoDisk)?;
                let member = |member: &PipelineMember| GroupMember {
                    member: member.member,
                    datanode: member.datanode,
                    rpc_endpoint: member.rpc_endpoint.clone(),
                    data_endpoint: member.data_endpoint.clone(),
                };
                let row = GroupRow {
                    group: group_of(pipeline),
                    me: own,
                    members: members.iter().map(member).collect(),
                    progress: Vec::new(),
                    index: 0,
                };
                // Commit the row before the log is created. If a crash left a log without a row,
                // the pipeline would not be started again, and writes to its containers would be
                // refused.
                self.commit(
                    &disk,
                    Changes { groups: vec![(pipeline, Some(row.clone()))], ..Changes::default() },
                )
                .await?;
                let started = self.start(pipeline, disk, row).await?;
                info!(%pipeline, members = members.len(), "joined pipeline");
                started
            }
        };
        if bootstraps && !running.group.is_initialized() {
            let addresses: BTreeMap<MemberId, Endpoint> =
                members.into_iter().map(|member| (member.member, member.rpc_endpoint)).collect();
            match running.group.bootstrap(addresses).await {
                Ok(()) | Err(BootstrapError::AlreadyInitialized) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Leaves a pipeline: quasi-closes its open containers and deletes its log.
    pub(crate) async fn destroy(&self, pipeline: PipelineId) -> Result<(), PipelineError> {
        let _one_at_a_time = self.changing.lock().await;
        self.check_stopped(pipeline)?;
        let Some(disk) = self.disk_of(pipeline).await? else { return Ok(()) };
        // First remove the pipeline from the table, which stops new writes. Then remove its group,
        // which stops new log entries.
        self.running.write().remove(&pipeline);
        self.host.remove_group(group_of(pipeline)).await?;
        self.quasi_close(pipeline, &disk).await?;
        self.commit(&disk, Changes { groups: vec![(pipeline, None)], ..Changes::default() })
            .await?;
        info!(%pipeline, "left pipeline");
        Ok(())
    }

    /// Returns an error if the pipeline has stopped. Its log may hold the only copy of acknowledged
    /// data, so the pipeline must not be changed until it has resumed.
    pub(crate) fn check_stopped(&self, pipeline: PipelineId) -> Result<(), PipelineError> {
        let is_stopped = self.stopped.lock().contains_key(&pipeline)
            || self.get(pipeline).is_some_and(|running| running.machine.failure().is_some());
        if is_stopped { Err(PipelineError::Stopped) } else { Ok(()) }
    }

    /// Returns the disk that has the pipeline's row, even if the pipeline could not be started.
    async fn disk_of(&self, pipeline: PipelineId) -> Result<Option<Arc<Disk>>, PipelineError> {
        if let Some(running) = self.get(pipeline) {
            return Ok(Some(Arc::clone(&running.disk)));
        }
        let disks = self.store.disks.clone();
        blocking(move || {
            for disk in disks.iter().filter(|disk| disk.failure().is_none()) {
                let groups = disk.index.groups().map_err(|fault| disk.unreadable(fault))?;
                if groups.contains_key(&pipeline) {
                    return Ok(Some(Arc::clone(disk)));
                }
            }
            Ok(None)
        })
        .await
    }

    async fn quasi_close(
        &self,
        pipeline: PipelineId,
        disk: &Arc<Disk>,
    ) -> Result<(), PipelineError> {
        let (store, disk) = (Arc::clone(&self.store), Arc::clone(disk));
        blocking(move || {
            for container in store.of_pipeline(pipeline) {
                let row = container.row();
                if row.state == ContainerState::Open {
                    warn!(
                        container = %container.id,
                        %pipeline,
                        "quasi-closing container because its pipeline is gone"
                    );
                    container
                        .lock_rows()
                        .change_state(ContainerState::QuasiClosed, row.is_damaged)?;
                }
            }
            store.flush(&disk, None).map(|_| ())
        })
        .await
    }

    async fn commit(&self, disk: &Arc<Disk>, changes: Changes) -> Result<(), PipelineError> {
        let disk = Arc::clone(disk);
        blocking(move || {
            let _flush = disk.commit.lock();
            disk.check()?;
            disk.commit_index(changes).map(|_| ())
        })
        .await
    }

    /// Waits until single-member pipelines have applied their whole logs, so that everything
    /// acknowledged before the restart can be read. Does not wait for larger pipelines, whose
    /// members need each other to catch up.
    pub(crate) async fn caught_up(&self, at_most: Duration) {
        let until = Instant::now() + at_most;
        for pipeline in self.all().iter().filter(|pipeline| pipeline.members.len() == 1) {
            if let Err(error) = pipeline.group.read_barrier(until).await {
                warn!(
                    pipeline = %pipeline.id,
                    %error,
                    "pipeline has not applied its whole log yet"
                );
            }
        }
    }
}

/// Transfers leadership to another member when the local member can no longer store blocks. A
/// leader must be able to store the blocks that it commits.
async fn hand_over(pipeline: &Pipeline) {
    match pipeline.group.hand_over(Instant::now() + HAND_OVER_TIMEOUT).await {
        Ok(None) => {}
        Ok(Some(to)) => info!(pipeline = %pipeline.id, %to, "transferred leadership"),
        // The other members will elect a new leader once this member's heartbeats stop.
        Err(error) => warn!(pipeline = %pipeline.id, %error, "cannot transfer leadership"),
    }
}

/// Returns the pipelines that are recorded on a disk.
async fn recorded_on(disk: &Arc<Disk>) -> Result<BTreeMap<PipelineId, GroupRow>, PipelineError> {
    let disk = Arc::clone(disk);
    blocking(move || {
        disk.index.with_retries(|| disk.index.groups()).map_err(|fault| disk.fault(fault))
    })
    .await
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DiskError> + Send + 'static,
) -> Result<T, PipelineError> {
    match tokio::task::spawn_blocking(work).await {
        Ok(outcome) => Ok(outcome?),
        Err(error) => Err(PipelineError::Ended(error.to_string())),
    }
}
