//! Everything that datanodes have reported to this leader: which datanodes are alive, which
//! pipelines they serve, and which replicas they hold.
//!
//! The view exists only in memory, and is empty when a leader is elected. A datanode counts as
//! healthy only after it has sent a full report. Decisions that could delete the last copy of a
//! block wait until the view [is complete](Nodes::is_complete). Time is the uptime of this process,
//! which is monotonic, so changing the wall clock cannot make a datanode look dead.

use std::collections::{BTreeMap, BTreeSet};

use types::{ContainerId, DatanodeId, Millis, PipelineId, ReplicaId};

use crate::rows::{DatanodeRow, DecommissionPhase, superseded};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthPolicy {
    /// Heartbeat timeout after which a datanode is no longer assigned new pipelines, blocks or
    /// replicas.
    pub stale_after: Millis,
    /// Heartbeat timeout after which a datanode is declared dead and its data is re-replicated.
    pub dead_after: Millis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    Healthy,
    Stale,
    Dead,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaPhase {
    Open,
    /// Closed through the pipeline's log, so it is identical to every other closed replica.
    Closed,
    /// Closed unilaterally by the datanode. The replica contains all commits up to its commit
    /// index.
    QuasiClosed,
    /// The replica may be missing blocks, but its datanode cannot tell which.
    Unhealthy,
}

/// A replica, as reported by its datanode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replica {
    /// Id under which the replica acknowledges deletions. `None` for an earlier release.
    pub id: Option<ReplicaId>,
    pub phase: ReplicaPhase,
    pub commit_index: u64,
    pub blocks: u64,
    pub used: u64,
    /// Committed blocks whose data this replica does not have.
    pub missing_blocks: u64,
    /// Committed blocks with a damaged chunk.
    pub damaged_blocks: u64,
    /// Missing and damaged blocks that no other replica can provide.
    pub lost_blocks: u64,
}

impl Replica {
    /// Number of committed blocks that are missing or damaged in this replica.
    pub fn incomplete_blocks(&self) -> u64 {
        self.missing_blocks.saturating_add(self.damaged_blocks)
    }

    /// Whether this replica lacks blocks that another replica may still provide.
    pub fn awaits_blocks(&self) -> bool {
        self.incomplete_blocks() > self.lost_blocks
    }
}

/// State of a pipeline's Raft member on one datanode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Service {
    pub is_leader: bool,
    pub term: u64,
    /// This member is the leader and has a follower that is unlikely to catch up.
    pub is_lagging: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Space {
    pub capacity: u64,
    pub used: u64,
    pub remaining: u64,
}

impl Space {
    /// Returns whether the datanode has at least `min_free` bytes left. On a small disk, a
    /// sixteenth of the capacity is enough. A datanode that has not reported its space yet counts
    /// as having room.
    pub fn has_room(&self, min_free: u64) -> bool {
        self.remaining >= min_free.min(self.capacity / 16)
    }
}

/// Contents of one heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeartbeatReport {
    pub incarnation: u64,
    pub space: Space,
    /// All pipelines that the datanode serves.
    pub pipelines: BTreeMap<PipelineId, Service>,
    pub scope: Scope,
    /// `None` means that the datanode no longer holds the replica.
    pub replicas: Vec<(ContainerId, Option<Replica>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Only the replicas that changed.
    Changes,
    /// All replicas that the datanode holds.
    Everything,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeartbeatOutcome {
    /// The previous heartbeat with this datanode id came from a different process.
    OtherProcess,
    Accepted {
        /// Pipelines or replicas changed, so plans may change too.
        has_news: bool,
        /// The datanode has not sent a full report yet, and should send one.
        is_partial: bool,
    },
}

/// State that one datanode has reported.
#[derive(Debug, Clone, Default)]
struct ReportedState {
    incarnation: Option<u64>,
    last: Millis,
    space: Space,
    pipelines: BTreeMap<PipelineId, Service>,
    reported_in_full: bool,
    /// Time of the first heartbeat from the current process.
    since: Millis,
    /// Pipelines that the datanode used to serve, and when it stopped serving them.
    left: BTreeMap<PipelineId, Millis>,
    containers: BTreeSet<ContainerId>,
    /// Containers whose replica on this datanode is not closed, or lacks blocks.
    unsettled: BTreeSet<ContainerId>,
}

#[derive(Debug, Clone)]
pub struct ClusterView {
    policy: HealthPolicy,
    began: Millis,
    now: Millis,
    datanodes: BTreeMap<DatanodeId, ReportedState>,
    replicas: BTreeMap<ContainerId, BTreeMap<DatanodeId, Replica>>,
}

impl ClusterView {
    pub fn begin(policy: HealthPolicy, now: Millis) -> Self {
        Self { policy, began: now, now, datanodes: BTreeMap::new(), replicas: BTreeMap::new() }
    }

    /// Advances the view's clock monotonically.
    pub fn advance(&mut self, now: Millis) {
        self.now = self.now.max(now);
    }

    pub fn now(&self) -> Millis {
        self.now
    }

    /// Records that this datanode has started or restarted. The view accepts the next heartbeat
    /// with this id as the first one from that process. The datanode is not healthy until it sends
    /// a full report.
    pub fn expect(&mut self, datanode: DatanodeId) {
        let state = self.datanodes.entry(datanode).or_default();
        state.incarnation = None;
        state.last = self.now;
        state.reported_in_full = false;
        state.pipelines.clear();
        state.left.clear();
    }

    /// Records a heartbeat.
    pub fn record_heartbeat(
        &mut self,
        datanode: DatanodeId,
        report: HeartbeatReport,
    ) -> HeartbeatOutcome {
        let now = self.now;
        let state = self.datanodes.entry(datanode).or_default();
        if state.incarnation.is_some_and(|known| known != report.incarnation) {
            return HeartbeatOutcome::OtherProcess;
        }
        if state.incarnation.is_none() {
            state.since = now;
        }
        let mut has_news =
            state.incarnation.is_none() || health(self.policy, now, state.last) != Health::Healthy;
        state.incarnation = Some(report.incarnation);
        state.last = now;
        state.space = report.space;
        has_news |= state.pipelines != report.pipelines;
        for pipeline in
            state.pipelines.keys().filter(|pipeline| !report.pipelines.contains_key(pipeline))
        {
            state.left.insert(*pipeline, now);
        }
        state.left.retain(|pipeline, _| !report.pipelines.contains_key(pipeline));
        state.pipelines = report.pipelines;
        if report.scope == Scope::Everything {
            has_news |= !state.reported_in_full;
            state.reported_in_full = true;
            let held: BTreeSet<ContainerId> =
                report.replicas.iter().map(|(container, _)| *container).collect();
            let gone: Vec<ContainerId> = state.containers.difference(&held).copied().collect();
            for container in gone {
                self.set_replica(datanode, container, None);
                has_news = true;
            }
        }
        for (container, replica) in report.replicas {
            has_news |= self.set_replica(datanode, container, replica);
        }
        let is_partial = self.datanodes.get(&datanode).is_none_or(|state| !state.reported_in_full);
        HeartbeatOutcome::Accepted { has_news, is_partial }
    }

    /// Stores or removes a replica. Returns whether the change can affect a plan. A change in size
    /// alone cannot.
    fn set_replica(
        &mut self,
        datanode: DatanodeId,
        container: ContainerId,
        replica: Option<Replica>,
    ) -> bool {
        let state = self.datanodes.entry(datanode).or_default();
        match replica {
            Some(replica) => {
                state.containers.insert(container);
                match replica.phase == ReplicaPhase::Closed && replica.incomplete_blocks() == 0 {
                    true => state.unsettled.remove(&container),
                    false => state.unsettled.insert(container),
                };
                // Unsettled containers are always a subset of `containers`.
                assert!(
                    state.unsettled.len() <= state.containers.len(),
                    "{datanode} has more unsettled containers than containers"
                );
                let before = self.replicas.entry(container).or_default().insert(datanode, replica);
                before.is_none_or(|before| {
                    before.phase != replica.phase
                        || before.awaits_blocks() != replica.awaits_blocks()
                        || (before.incomplete_blocks() == 0) != (replica.incomplete_blocks() == 0)
                })
            }
            None => {
                state.containers.remove(&container);
                state.unsettled.remove(&container);
                let Some(holders) = self.replicas.get_mut(&container) else {
                    return false;
                };
                let was_there = holders.remove(&datanode).is_some();
                if holders.is_empty() {
                    self.replicas.remove(&container);
                }
                was_there
            }
        }
    }

    /// Returns the replicas of one container on all datanodes, including dead ones.
    pub fn replicas(&self, container: ContainerId) -> impl Iterator<Item = (DatanodeId, &Replica)> {
        self.replicas
            .get(&container)
            .into_iter()
            .flatten()
            .map(|(datanode, replica)| (*datanode, replica))
    }

    pub fn replica(&self, container: ContainerId, datanode: DatanodeId) -> Option<&Replica> {
        self.replicas.get(&container)?.get(&datanode)
    }

    /// Returns all containers for which a datanode has reported a replica.
    pub fn containers(&self) -> impl Iterator<Item = ContainerId> + '_ {
        self.replicas.keys().copied()
    }

    pub fn containers_on(&self, datanode: DatanodeId) -> usize {
        self.datanodes.get(&datanode).map_or(0, |state| state.containers.len())
    }

    /// Returns the containers whose replica on this datanode is not closed, or lacks blocks.
    pub fn unsettled_on(&self, datanode: DatanodeId) -> impl Iterator<Item = ContainerId> + '_ {
        self.datanodes.get(&datanode).into_iter().flat_map(|state| state.unsettled.iter().copied())
    }

    /// Returns the incarnation in the last heartbeat, if the current process has sent one.
    pub fn incarnation(&self, datanode: DatanodeId) -> Option<u64> {
        self.datanodes.get(&datanode)?.incarnation
    }

    /// Returns all registered datanodes with their last known state.
    pub fn nodes(&self, rows: &[(DatanodeId, DatanodeRow)]) -> Nodes {
        let superseded = superseded(rows);
        let silent = ReportedState { last: self.began, ..ReportedState::default() };
        let nodes = rows.iter().map(|(id, row)| {
            let state = self.datanodes.get(id).unwrap_or(&silent);
            // A datanode that has registered but sent no heartbeat counts as silent since its
            // registration or since this member became the leader, whichever is later.
            let last =
                if state.incarnation.is_some() { state.last } else { state.last.max(self.began) };
            let health = match health(self.policy, self.now, last) {
                Health::Healthy if !state.reported_in_full => Health::Stale,
                health => health,
            };
            let is_decommissioned = row.decommission == Some(DecommissionPhase::Finished);
            let is_retired =
                superseded.contains(id) || is_decommissioned && health != Health::Healthy;
            let health = if is_retired { Health::Dead } else { health };
            let node = Node {
                health,
                is_retired,
                decommission: row.decommission,
                dead_for: if health == Health::Dead {
                    Millis(self.now.0.saturating_sub(last.0))
                } else {
                    Millis(0)
                },
                rack: row.rack.clone(),
                space: state.space,
                containers: state.containers.len(),
                pipelines: state.pipelines.clone(),
                reported_in_full: state.reported_in_full,
                reporting_for: Millis(self.now.0.saturating_sub(state.since.0)),
                left: state
                    .left
                    .iter()
                    .map(|(id, since)| (*id, Millis(self.now.0.saturating_sub(since.0))))
                    .collect(),
            };
            (*id, node)
        });
        Nodes(nodes.collect())
    }
}

fn health(policy: HealthPolicy, now: Millis, last: Millis) -> Health {
    let silent = Millis(now.0.saturating_sub(last.0));
    if silent >= policy.dead_after {
        Health::Dead
    } else if silent >= policy.stale_after {
        Health::Stale
    } else {
        Health::Healthy
    }
}

/// Datanode state used for planning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// `Healthy` requires a recent heartbeat and a full report. A retired datanode is `Dead`.
    pub health: Health,
    /// Whether the datanode is gone and not expected back. Either another one has registered with
    /// its endpoint (superseded), or it is decommissioned and silent.
    pub is_retired: bool,
    /// `None` if the datanode is in service.
    pub decommission: Option<DecommissionPhase>,
    /// How long a dead datanode has been silent; zero for other datanodes.
    pub dead_for: Millis,
    pub rack: Option<String>,
    pub space: Space,
    pub containers: usize,
    pub pipelines: BTreeMap<PipelineId, Service>,
    pub reported_in_full: bool,
    /// Time since the first heartbeat of the current process.
    pub reporting_for: Millis,
    /// Pipelines that the datanode used to serve, and how long ago it stopped serving them.
    pub left: BTreeMap<PipelineId, Millis>,
}

impl Node {
    pub fn serves(&self, pipeline: PipelineId) -> bool {
        self.pipelines.contains_key(&pipeline)
    }

    /// Returns how long the datanode has been running without serving this pipeline. A process that
    /// has just started needs a while to start its pipelines.
    pub fn without(&self, pipeline: PipelineId) -> Millis {
        match self.serves(pipeline) {
            true => Millis(0),
            false => self.left.get(&pipeline).copied().unwrap_or(self.reporting_for),
        }
    }
}

/// All registered datanodes at one point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Nodes(pub BTreeMap<DatanodeId, Node>);

impl Nodes {
    pub fn health(&self, datanode: DatanodeId) -> Health {
        self.0.get(&datanode).map_or(Health::Dead, |node| node.health)
    }

    pub fn is_healthy(&self, datanode: DatanodeId) -> bool {
        self.health(datanode) == Health::Healthy
    }

    pub fn is_dead(&self, datanode: DatanodeId) -> bool {
        self.health(datanode) == Health::Dead
    }

    /// Whether the datanode is being decommissioned, or has been.
    pub fn is_leaving(&self, datanode: DatanodeId) -> bool {
        self.0.get(&datanode).is_some_and(|node| node.decommission.is_some())
    }

    /// Returns the datanodes that may get new pipelines and replicas.
    pub fn available(&self) -> impl Iterator<Item = (DatanodeId, &Node)> {
        self.0
            .iter()
            .filter(|(_, node)| node.health == Health::Healthy && node.decommission.is_none())
            .map(|(id, node)| (*id, node))
    }

    /// Whether the replicas of every datanode are known: each one has sent a full report or is
    /// dead.
    pub fn is_complete(&self) -> bool {
        self.0.values().all(|node| node.reported_in_full || node.health == Health::Dead)
    }

    /// Returns the number of datanodes in this state, excluding retired ones.
    pub fn count(&self, health: Health) -> usize {
        self.0.values().filter(|node| node.health == health && !node.is_retired).count()
    }
}
