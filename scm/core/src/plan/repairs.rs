//! Plans which replicas to copy, repair in place or remove.
//!
//! A replica is *complete* (`whole` in the code) if it has every commit and the data of every
//! recoverable block. An incomplete replica is repaired in place: its datanode fetches the missing
//! data from the other replicas. A new copy is made elsewhere only if the in-place repair stalls.
//! Two rules always hold:
//! - A replica is removed only if the required number of complete replicas remains on healthy
//!   datanodes, each with at least as many blocks. Until then, even a damaged replica may hold the
//!   last intact copy of some block.
//! - Nothing is planned before the cluster view is complete: a replica that has not been reported
//!   yet is not necessarily lost.
//!
//! Replicas on a datanode that is being decommissioned do not count towards the required number.
//! They are therefore copied, and then removed as surplus.

use std::collections::{BTreeMap, BTreeSet};

use tables::{ReadTables, StorageFault};
use types::{ContainerId, DatanodeId, Millis};

use crate::cluster_view::{ClusterView, Health, Nodes, Replica, ReplicaPhase, Space};
use crate::commands::{LostContainer, may_be_lost};
use crate::rows::{ContainerPhase, ContainerRow, Counters, ScanControl, for_each_row, get};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RepairPolicy {
    /// Maximum number of concurrent inbound copies per datanode.
    pub copies_per_datanode: usize,
    /// Maximum number of repairs to start in one pass.
    pub per_pass: usize,
    /// How long to wait for a repair to take effect before replanning it. A stalled in-place repair
    /// is replaced by a copy to another datanode.
    pub give_up_after: Millis,
    /// Minimum free space that must remain on the target datanode after a copy.
    pub min_free: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Repair {
    /// Copy a replica to this datanode.
    Copy,
    /// Delete the replica on this datanode.
    Delete,
}

/// Repairs that have been requested, but whose effect has not been reported yet. Kept only in
/// memory, because a new leader plans from the reports that it receives.
#[derive(Debug, Clone, Default)]
pub struct PendingRepairs {
    ordered: BTreeMap<(ContainerId, DatanodeId), (Repair, Millis)>,
    completing: BTreeMap<(ContainerId, DatanodeId), Completing>,
}

/// Progress of a replica that is fetching its missing data.
#[derive(Debug, Clone, Copy)]
struct Completing {
    /// Phase and number of incomplete blocks when the replica last made progress.
    state: (ReplicaPhase, u64),
    since: Millis,
}

impl PendingRepairs {
    fn begin(&mut self, container: ContainerId, datanode: DatanodeId, repair: Repair, now: Millis) {
        self.ordered.insert((container, datanode), (repair, now));
    }

    /// Returns this datanode's outstanding repairs: requested, but not yet reflected in a report.
    pub fn on(&self, datanode: DatanodeId) -> impl Iterator<Item = (ContainerId, Repair)> {
        self.ordered
            .iter()
            .filter(move |((_, at), _)| *at == datanode)
            .map(|((container, _), (repair, _))| (*container, *repair))
    }

    pub fn copying(&self) -> BTreeSet<ContainerId> {
        self.ordered
            .iter()
            .filter(|(_, (repair, _))| *repair == Repair::Copy)
            .map(|((container, _), _)| *container)
            .collect()
    }

    pub fn len(&self) -> usize {
        self.ordered.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ordered.is_empty()
    }

    fn on_container(&self, container: ContainerId) -> impl Iterator<Item = (DatanodeId, Repair)> {
        let range = (container, DatanodeId(0))..=(container, DatanodeId(u64::MAX));
        self.ordered.range(range).map(|((_, datanode), (repair, _))| (*datanode, *repair))
    }

    /// Forgets repairs that are done, that can no longer succeed, or that have timed out.
    fn forget_finished(&mut self, view: &ClusterView, nodes: &Nodes, policy: RepairPolicy) {
        let now = view.now();
        self.ordered.retain(|(container, datanode), (repair, since)| {
            let is_there = view.replica(*container, *datanode).is_some();
            let is_done = (*repair == Repair::Copy) == is_there;
            !is_done
                && !nodes.is_dead(*datanode)
                && now.0.saturating_sub(since.0) < policy.give_up_after.0
        });
    }
}

/// Container, replica and block counts by health state, including unrepairable ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReplicationSummary {
    pub containers: u64,
    pub under_replicated: u64,
    pub over_replicated: u64,
    /// Containers without any replica.
    pub missing: u64,
    /// Incomplete replicas.
    pub partial_replicas: u64,
    /// Damaged blocks, summed over all replicas.
    pub damaged_blocks: u64,
    /// Blocks with no intact replica.
    pub lost_blocks: u64,
}

impl ReplicationSummary {
    pub fn count(&mut self, health: &ReplicaHealth) {
        self.containers += 1;
        self.missing += u64::from(health.is_missing());
        self.under_replicated += u64::from(health.is_under_replicated());
        self.over_replicated += u64::from(health.whole.len() > health.wanted);
        self.partial_replicas += health.partial.len() as u64;
        self.damaged_blocks += health.damaged_blocks;
        self.lost_blocks += health.lost_blocks;
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RepairPlan {
    pub begun: Vec<(ContainerId, DatanodeId, Repair)>,
    pub summary: ReplicationSummary,
    /// Containers that datanodes still hold, but whose rows were lost with the tail of the log.
    pub lost: Vec<LostContainer>,
}

/// Plans repairs within the policy's limits and records them in `underway`.
pub fn plan_repairs(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    underway: &mut PendingRepairs,
    policy: RepairPolicy,
) -> Result<RepairPlan, StorageFault> {
    underway.forget_finished(view, nodes, policy);
    let mut planner = Planner {
        view,
        nodes,
        underway,
        policy,
        plan: RepairPlan::default(),
        completing: BTreeMap::new(),
    };
    let mut known = BTreeSet::new();
    for_each_row::<ContainerRow>(tables, ContainerId(0), |id, row| {
        known.insert(id);
        planner.plan_container(id, &row);
        ScanControl::Continue
    })?;
    if nodes.is_complete() {
        let counters = Counters::read(tables)?;
        let lost =
            view.containers().filter(|id| !known.contains(id) && may_be_lost(*id, &counters));
        planner.plan.lost = lost
            .take(policy.per_pass)
            .map(|container| {
                let holders = view.replicas(container).map(|(datanode, _)| datanode).collect();
                LostContainer { container, holders }
            })
            .collect();
    }
    let Planner { plan, completing, .. } = planner;
    underway.completing = completing;
    Ok(plan)
}

/// Returns the health of one container's replicas.
pub fn replica_health(
    id: ContainerId,
    row: &ContainerRow,
    view: &ClusterView,
    nodes: &Nodes,
) -> ReplicaHealth {
    let live: Vec<(DatanodeId, &Replica)> =
        view.replicas(id).filter(|(datanode, _)| !nodes.is_dead(*datanode)).collect();
    let closed = live.iter().filter(|(_, replica)| {
        matches!(replica.phase, ReplicaPhase::Closed | ReplicaPhase::QuasiClosed)
    });
    let sequence = closed.map(|(_, replica)| replica.commit_index).max().unwrap_or(0);
    let mut health = ReplicaHealth {
        wanted: row.replication.copies(),
        was_written: row.was_reported || view.replicas(id).next().is_some(),
        ..ReplicaHealth::default()
    };
    for (datanode, replica) in &live {
        let is_only_one = live.len() == 1;
        match is_whole(row, replica, sequence, is_only_one) {
            true => health.whole.push(*datanode),
            false => health.partial.push(*datanode),
        }
        let lost = if is_only_one { replica.incomplete_blocks() } else { replica.lost_blocks };
        health.lost_blocks = health.lost_blocks.max(lost);
        health.damaged_blocks = health.damaged_blocks.saturating_add(replica.damaged_blocks);
    }
    health
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicaHealth {
    wanted: usize,
    /// Complete replicas on datanodes that are not dead.
    pub whole: Vec<DatanodeId>,
    /// Incomplete replicas on datanodes that are not dead.
    pub partial: Vec<DatanodeId>,
    pub damaged_blocks: u64,
    pub lost_blocks: u64,
    was_written: bool,
}

impl ReplicaHealth {
    /// Whether there are fewer complete replicas than required. A container that was never written
    /// needs none.
    pub fn is_under_replicated(&self) -> bool {
        self.was_written && self.whole.len() < self.wanted
    }

    pub fn is_missing(&self) -> bool {
        self.was_written && self.whole.is_empty() && self.partial.is_empty()
    }
}

/// Whether a replica is complete. `sequence` is the highest commit index of any closed replica on a
/// live datanode. Commits that exist only on a dead datanode are ignored. Otherwise, the other
/// replicas would not count as complete, and could not be copied. If the datanode comes back, its
/// replica provides the missing commits.
fn is_whole(row: &ContainerRow, replica: &Replica, sequence: u64, is_only_one: bool) -> bool {
    match row.phase {
        // While a container is being written, every participating member has the acknowledged data,
        // or is receiving it.
        ContainerPhase::Open | ContainerPhase::Closing => {
            replica.phase != ReplicaPhase::Unhealthy
                && replica.missing_blocks == 0
                && (is_only_one || !replica.awaits_blocks())
        }
        ContainerPhase::Closed | ContainerPhase::QuasiClosed => {
            let has_commits = match replica.phase {
                ReplicaPhase::Closed => true,
                ReplicaPhase::QuasiClosed => replica.commit_index >= sequence,
                // An unhealthy replica counts as complete only if there is no other replica to
                // repair it from.
                ReplicaPhase::Unhealthy => is_only_one,
                ReplicaPhase::Open => false,
            };
            has_commits && (is_only_one || !replica.awaits_blocks())
        }
        ContainerPhase::Deleted => false,
    }
}

struct Planner<'a> {
    view: &'a ClusterView,
    nodes: &'a Nodes,
    underway: &'a mut PendingRepairs,
    policy: RepairPolicy,
    plan: RepairPlan,
    completing: BTreeMap<(ContainerId, DatanodeId), Completing>,
}

impl Planner<'_> {
    fn plan_container(&mut self, id: ContainerId, row: &ContainerRow) {
        if row.phase == ContainerPhase::Deleted {
            self.discard(id);
            return;
        }
        let health = replica_health(id, row, self.view, self.nodes);
        self.plan.summary.count(&health);
        if row.is_unfinished() || health.is_missing() {
            return;
        }
        let being_completed = self.note_completing(id, &health);
        if !self.nodes.is_complete() {
            return;
        }
        // Take one step at a time for each container. The next step is planned after a report has
        // shown the effect of the current step.
        let under_way: Vec<(DatanodeId, Repair)> = self.underway.on_container(id).collect();
        let being_deleted =
            under_way.iter().filter(|(_, repair)| *repair == Repair::Delete).count();
        let coming = under_way.len() - being_deleted;
        if being_deleted > 0 {
            return;
        }
        let staying = health.whole.iter().filter(|one| !self.nodes.is_leaving(**one)).count();
        let short_of = health.wanted.saturating_sub(staying + being_completed + coming);
        for _ in 0..short_of {
            if !self.copy(id, row, &health) {
                break;
            }
        }
        if coming == 0
            && short_of == 0
            && let Some(datanode) = self.removable(id, &health)
        {
            let left = health.whole.iter().filter(|other| **other != datanode).count();
            // `removable` returns a replica only if enough other replicas are complete. Otherwise,
            // removing it could destroy the last copy of a block.
            assert!(
                left >= health.wanted,
                "{id}: only {left} complete replicas would be left instead of {}",
                health.wanted
            );
            self.begin(id, datanode, Repair::Delete);
        }
    }

    /// Records the replicas that are being repaired in place, and returns how many of them have
    /// made progress recently and are on datanodes in service.
    fn note_completing(&mut self, id: ContainerId, health: &ReplicaHealth) -> usize {
        let now = self.view.now();
        let has_others = health.whole.len() + health.partial.len() > 1;
        let mut count = 0;
        for datanode in health.partial.iter().filter(|_| has_others) {
            let Some(replica) = self.view.replica(id, *datanode) else { continue };
            let state = (replica.phase, replica.incomplete_blocks());
            let before = self.underway.completing.get(&(id, *datanode)).copied();
            let completing = match before {
                Some(before) if before.state.0 == state.0 && before.state.1 <= state.1 => before,
                _ => Completing { state, since: now },
            };
            self.completing.insert((id, *datanode), completing);
            let is_recent = now.0.saturating_sub(completing.since.0) < self.policy.give_up_after.0;
            count += usize::from(is_recent && !self.nodes.is_leaving(*datanode));
        }
        count
    }

    /// Picks a surplus replica to remove. Prefers incomplete replicas, then replicas that share a
    /// rack, then the replica on the datanode with the most containers.
    fn removable(&self, id: ContainerId, health: &ReplicaHealth) -> Option<DatanodeId> {
        let replica = |datanode: DatanodeId| self.view.replica(id, datanode);
        let blocks = |datanode: DatanodeId| replica(datanode).map_or(0, |replica| replica.blocks);
        let is_complete = |datanode: &DatanodeId| {
            replica(*datanode).is_some_and(|replica| replica.incomplete_blocks() == 0)
        };
        let is_healthy = |datanode: &DatanodeId| self.nodes.is_healthy(*datanode);
        let stays =
            |datanode: &DatanodeId| is_healthy(datanode) && !self.nodes.is_leaving(*datanode);
        let remaining: Vec<DatanodeId> =
            health.whole.iter().copied().filter(stays).filter(is_complete).collect();
        // Consider only other replicas with at least as many blocks. A replica with fewer blocks
        // may have silently lost data.
        let is_surplus = |datanode: &DatanodeId| {
            let others = remaining
                .iter()
                .filter(|other| *other != datanode && blocks(**other) >= blocks(*datanode));
            others.count() >= health.wanted
        };
        let is_open = |datanode: &DatanodeId| {
            replica(*datanode).is_some_and(|replica| replica.phase == ReplicaPhase::Open)
        };
        let partial =
            health.partial.iter().copied().filter(is_healthy).filter(|datanode| !is_open(datanode));
        if let Some(partial) = partial.clone().find(is_surplus) {
            return Some(partial);
        }
        let rack =
            |datanode: DatanodeId| self.nodes.0.get(&datanode).and_then(|node| node.rack.as_ref());
        let whole = health.whole.iter().copied().filter(is_healthy).filter(is_surplus);
        whole.max_by_key(|datanode| {
            let same_rack =
                health.whole.iter().filter(|other| rack(**other) == rack(*datanode)).count();
            let containers = self.nodes.0.get(datanode).map_or(0, |node| node.containers);
            (!is_complete(datanode), same_rack, containers, *datanode)
        })
    }

    fn copy(&mut self, id: ContainerId, row: &ContainerRow, health: &ReplicaHealth) -> bool {
        match self.target(id, row, health) {
            Some(target) => self.begin(id, target, Repair::Copy),
            None => false,
        }
    }

    /// Picks a copy target: a datanode that has enough space, is not busy, and does not already
    /// hold the container. Prefers a rack without a replica, then the datanode with the fewest
    /// containers.
    fn target(
        &self,
        id: ContainerId,
        row: &ContainerRow,
        health: &ReplicaHealth,
    ) -> Option<DatanodeId> {
        let takes: BTreeSet<DatanodeId> =
            self.underway.on_container(id).map(|(datanode, _)| datanode).collect();
        let racks: BTreeSet<&Option<String>> = health
            .whole
            .iter()
            .chain(&takes)
            .filter(|datanode| !self.nodes.is_leaving(**datanode))
            .filter_map(|datanode| self.nodes.0.get(datanode))
            .map(|node| &node.rack)
            .collect();
        let size =
            self.view.replicas(id).map(|(_, replica)| replica.used).max().unwrap_or(row.used);
        self.nodes
            .available()
            .filter(|(datanode, node)| {
                self.view.replica(id, *datanode).is_none()
                    && !takes.contains(datanode)
                    && node.space.remaining > size
                    && Space { remaining: node.space.remaining - size, ..node.space }
                        .has_room(self.policy.min_free)
                    && self
                        .underway
                        .on(*datanode)
                        .filter(|(_, repair)| *repair == Repair::Copy)
                        .count()
                        < self.policy.copies_per_datanode
            })
            .min_by_key(|(datanode, node)| {
                let coming = self.underway.on(*datanode).count();
                (racks.contains(&node.rack), node.containers + coming, *datanode)
            })
            .map(|(datanode, _)| datanode)
    }

    /// Deletes all replicas of a container that was dropped.
    fn discard(&mut self, id: ContainerId) {
        let holders: Vec<DatanodeId> =
            self.view.replicas(id).map(|(datanode, _)| datanode).collect();
        for datanode in holders.into_iter().filter(|datanode| self.nodes.is_healthy(*datanode)) {
            if self.underway.on_container(id).all(|(at, _)| at != datanode) {
                self.begin(id, datanode, Repair::Delete);
            }
        }
    }

    fn begin(&mut self, id: ContainerId, datanode: DatanodeId, repair: Repair) -> bool {
        if self.plan.begun.len() >= self.policy.per_pass {
            return false;
        }
        self.underway.begin(id, datanode, repair, self.view.now());
        self.plan.begun.push((id, datanode, repair));
        true
    }
}

/// Returns the source datanodes for copying or repairing a replica, best first. The order of
/// preference is: complete replicas, fewest missing blocks, healthy datanodes. Ties go to the
/// replica with the most blocks, because a replica with fewer blocks may have silently lost data.
pub fn sources(
    id: ContainerId,
    row: &ContainerRow,
    view: &ClusterView,
    nodes: &Nodes,
) -> Vec<DatanodeId> {
    let health = replica_health(id, row, view, nodes);
    let rank = |datanode: &DatanodeId| {
        let replica = view.replica(id, *datanode);
        let (incomplete, blocks) =
            replica.map_or((0, 0), |replica| (replica.incomplete_blocks(), replica.blocks));
        let is_healthy = nodes.health(*datanode) == Health::Healthy;
        (
            !health.whole.contains(datanode),
            incomplete,
            !is_healthy,
            std::cmp::Reverse(blocks),
            *datanode,
        )
    };
    let mut sources: Vec<DatanodeId> =
        health.whole.iter().chain(&health.partial).copied().collect();
    sources.sort_by_key(rank);
    sources
}

/// Maximum number of in-place repair commands per heartbeat reply. Commands are resent until a
/// report shows that they took effect.
const COMPLETIONS_A_REPLY: usize = 64;
/// Interval at which heartbeat replies move on to the next batch of replicas when more than
/// `COMPLETIONS_A_REPLY` need repair.
const COMPLETIONS_TURN: Millis = Millis(10_000);

/// Returns the replicas on this datanode that need an in-place repair, each with its source
/// datanodes. Skips containers that are still being written, because the members of their pipeline
/// already fetch missing blocks from each other.
pub fn plan_completions(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    datanode: DatanodeId,
) -> Result<Vec<(ContainerId, Vec<DatanodeId>)>, StorageFault> {
    let is_open = |id: &ContainerId| {
        view.replica(*id, datanode).is_none_or(|replica| replica.phase == ReplicaPhase::Open)
    };
    let mut unsettled: Vec<ContainerId> =
        view.unsettled_on(datanode).filter(|id| !is_open(id)).collect();
    if unsettled.len() > COMPLETIONS_A_REPLY {
        // Rotate the list. Otherwise replicas that cannot be repaired could starve the others.
        let turn =
            view.now().0 / COMPLETIONS_TURN.0 * COMPLETIONS_A_REPLY as u64 % unsettled.len() as u64;
        unsettled.rotate_left(turn as usize);
    }
    let mut completions = Vec::new();
    for id in unsettled {
        if completions.len() == COMPLETIONS_A_REPLY {
            break;
        }
        let Some(replica) = view.replica(id, datanode) else { continue };
        let Some(row) = get::<ContainerRow>(tables, id)? else { continue };
        if !matches!(row.phase, ContainerPhase::Closed | ContainerPhase::QuasiClosed) {
            continue;
        }
        let mut sources = sources(id, &row, view, nodes);
        sources.retain(|source| *source != datanode);
        let is_closed = |source: &DatanodeId| {
            view.replica(id, *source).is_some_and(|other| other.phase == ReplicaPhase::Closed)
        };
        let is_partial = replica_health(id, &row, view, nodes).partial.contains(&datanode);
        // A quasi-closed replica with all commits is as good as a closed one. It becomes closed
        // when its datanode compares it with a closed replica.
        let can_close = replica.phase != ReplicaPhase::Closed && sources.iter().any(is_closed);
        if can_close {
            // Put closed replicas first. A comparison with another quasi-closed replica would
            // change nothing.
            sources.sort_by_key(|source| !(is_closed(source) && nodes.is_healthy(*source)));
        }
        if !sources.is_empty() && (is_partial || can_close || replica.incomplete_blocks() > 0) {
            completions.push((id, sources));
        }
    }
    Ok(completions)
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
