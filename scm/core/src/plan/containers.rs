//! Plans container state transitions: closing full containers, recording completed closes, and
//! dropping empty containers.

use std::collections::{BTreeMap, BTreeSet};

use tables::{ReadTables, StorageFault};
use types::{ContainerId, DatanodeId, Millis};

use crate::cluster_view::{ClusterView, Nodes, Replica, ReplicaPhase};
use crate::commands::{ContainerNote, FinishedContainer};
use crate::rows::{ContainerPhase, ContainerRow, ScanControl, for_each_row};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ContainerPolicy {
    /// Size in bytes at which a container is full. No more blocks are leased from it.
    pub full_at: u64,
    /// Grace period before a full container is closed, so that clients can finish writing blocks
    /// that are already leased.
    pub close_full_after: Millis,
    /// Size in bytes at which a container is closed immediately.
    pub overfull_at: u64,
    /// Minimum growth, in bytes, before a container's size is persisted again.
    pub note_every: u64,
    /// How long the leader waits for a dead pipeline member before assuming that only the surviving
    /// members hold replicas.
    pub quasi_close_after: Millis,
    /// Maximum number of rows to change in one pass.
    pub per_pass: usize,
}

/// Open containers that are full, with the time at which this leader first saw them full.
#[derive(Debug, Clone, Default)]
pub struct Full(BTreeMap<ContainerId, Millis>);

impl Full {
    /// Records that the container is full, and returns how long it has been full.
    fn note(&mut self, container: ContainerId, now: Millis) -> Millis {
        let since = *self.0.entry(container).or_insert(now);
        Millis(now.0.saturating_sub(since.0))
    }

    fn forget(&mut self, container: ContainerId) {
        self.0.remove(&container);
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContainerPlan {
    pub close: Vec<ContainerId>,
    pub finish: Vec<FinishedContainer>,
    pub note: Vec<ContainerNote>,
    pub drop: Vec<ContainerId>,
}

impl ContainerPlan {
    pub fn len(&self) -> usize {
        self.close.len() + self.finish.len() + self.note.len() + self.drop.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

pub fn plan_containers(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    full: &mut Full,
    policy: ContainerPolicy,
) -> Result<ContainerPlan, StorageFault> {
    let now = view.now();
    let mut plan = ContainerPlan::default();
    for_each_row::<ContainerRow>(tables, ContainerId(0), |id, row| {
        let replicas: Vec<(DatanodeId, Replica)> =
            view.replicas(id).map(|(node, replica)| (node, *replica)).collect();
        match row.phase {
            ContainerPhase::Open => {
                if must_close(id, &replicas, now, full, policy) {
                    full.forget(id);
                    plan.close.push(id);
                }
                plan_unfinished(id, &row, &replicas, policy, &mut plan);
            }
            ContainerPhase::Closing => plan_unfinished(id, &row, &replicas, policy, &mut plan),
            ContainerPhase::QuasiClosed => {
                plan_quasi_closed(id, &row, &replicas, nodes, policy, &mut plan)
            }
            ContainerPhase::Closed => {
                if is_empty(&row, &replicas, nodes) {
                    plan.drop.push(id);
                }
            }
            ContainerPhase::Deleted => {}
        }
        if plan.len() < policy.per_pass { ScanControl::Continue } else { ScanControl::Stop }
    })?;
    Ok(plan)
}

fn must_close(
    id: ContainerId,
    replicas: &[(DatanodeId, Replica)],
    now: Millis,
    full: &mut Full,
    policy: ContainerPolicy,
) -> bool {
    let used = most_used(replicas);
    let has_drained = used >= policy.full_at && full.note(id, now) >= policy.close_full_after;
    // Quasi-closed and unhealthy replicas reject writes. Each new block in the container would then
    // have only two copies, so close the container and write to new ones instead. Damaged blocks
    // alone do not require closing the container, because they can be repaired while it is open.
    let is_broken = replicas.iter().any(|(_, replica)| replica.phase != ReplicaPhase::Open);
    has_drained || used >= policy.overfull_at || is_broken
}

fn most_used(replicas: &[(DatanodeId, Replica)]) -> u64 {
    replicas.iter().map(|(_, replica)| replica.used).max().unwrap_or(0)
}

fn plan_unfinished(
    id: ContainerId,
    row: &ContainerRow,
    replicas: &[(DatanodeId, Replica)],
    policy: ContainerPolicy,
    plan: &mut ContainerPlan,
) {
    let closed = replicas.iter().find(|(_, replica)| replica.phase == ReplicaPhase::Closed);
    if let Some((_, replica)) = closed {
        plan.finish.push(finished(id, replica));
        return;
    }
    let used = most_used(replicas);
    let blocks = replicas.iter().map(|(_, replica)| replica.blocks).max().unwrap_or(0);
    let is_first_report = !row.was_reported && !replicas.is_empty();
    if is_first_report || used >= row.used.saturating_add(policy.note_every) {
        plan.note.push(ContainerNote { container: id, used, blocks });
    }
}

fn plan_quasi_closed(
    id: ContainerId,
    row: &ContainerRow,
    replicas: &[(DatanodeId, Replica)],
    nodes: &Nodes,
    policy: ContainerPolicy,
    plan: &mut ContainerPlan,
) {
    // A replica that was closed through the pipeline's Raft log contains every acknowledged write.
    if let Some((_, replica)) =
        replicas.iter().find(|(_, replica)| replica.phase == ReplicaPhase::Closed)
    {
        plan.finish.push(finished(id, replica));
        return;
    }
    let has_reported = |member: &DatanodeId| {
        nodes.0.get(member).is_none_or(|node| match nodes.is_dead(*member) {
            true => node.is_retired || node.dead_for >= policy.quasi_close_after,
            false => node.reported_in_full,
        })
    };
    let is_still_open = replicas
        .iter()
        .any(|(node, replica)| replica.phase == ReplicaPhase::Open && !nodes.is_dead(*node));
    if !row.members.iter().all(has_reported) || is_still_open {
        return;
    }
    // Treat the replica with the most commits as authoritative. If it lacks blocks, they are
    // fetched from the other replicas later.
    let closed = replicas.iter().filter(|(node, replica)| {
        replica.phase == ReplicaPhase::QuasiClosed && !nodes.is_dead(*node)
    });
    match closed.max_by_key(|(_, replica)| {
        (replica.commit_index, std::cmp::Reverse(replica.incomplete_blocks()))
    }) {
        Some((_, fullest)) => plan.finish.push(finished(id, fullest)),
        // No member has a replica, and none ever reported one: blocks were leased, but never
        // written.
        None if !row.was_reported && replicas.is_empty() => plan.drop.push(id),
        None => {}
    }
}

fn finished(container: ContainerId, replica: &Replica) -> FinishedContainer {
    let Replica { commit_index, blocks, used, .. } = *replica;
    FinishedContainer { container, sequence: commit_index, used, blocks }
}

/// Whether the required number of complete replicas has been reported, and no replica, not even a
/// damaged one, holds a block.
fn is_empty(row: &ContainerRow, replicas: &[(DatanodeId, Replica)], nodes: &Nodes) -> bool {
    let whole: BTreeSet<DatanodeId> = replicas
        .iter()
        .filter(|(node, replica)| replica.phase == ReplicaPhase::Closed && nodes.is_healthy(*node))
        .map(|(node, _)| *node)
        .collect();
    whole.len() >= row.replication.copies()
        && replicas.iter().all(|(_, replica)| replica.blocks == 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::testing::{DEAD_AFTER, World};

    const POLICY: ContainerPolicy = ContainerPolicy {
        full_at: 900,
        close_full_after: Millis(60_000),
        overfull_at: 2_000,
        note_every: 500,
        quasi_close_after: Millis(600_000),
        per_pass: 100,
    };

    fn plan(world: &World) -> ContainerPlan {
        plan_with(world, &mut Full::default())
    }

    fn plan_with(world: &World, full: &mut Full) -> ContainerPlan {
        plan_containers(&world.tables, &world.view, &world.nodes(), full, POLICY).expect("reads")
    }

    #[test]
    fn a_container_is_noted_when_first_reported() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.open_container(pipeline);
        assert!(plan(&world).is_empty());
        world.fill(container, 100);
        assert_eq!(plan(&world).note, [ContainerNote { container, used: 100, blocks: 1 }]);
        world.note(container, 100);
        assert!(plan(&world).is_empty());
    }

    #[test]
    fn a_full_container_is_closed_after_a_delay_and_an_overfull_one_at_once() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let (one, other) = (world.open_container(pipeline), world.open_container(pipeline));
        world.fill(one, 900);
        let mut full = Full::default();
        assert_eq!(plan_with(&world, &mut full).close, []);
        world.pass_time(POLICY.close_full_after);
        world.fill(other, 2_000);
        assert_eq!(plan_with(&world, &mut full).close, [one, other]);
    }

    #[test]
    fn an_unhealthy_replica_closes_an_open_container() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.hold(2, container, ReplicaPhase::Unhealthy, 3);
        assert_eq!(plan(&world).close, [container]);
    }

    #[test]
    fn the_first_replica_closed_through_the_log_finishes_its_container() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.close_pipeline(pipeline);
        assert!(plan(&world).is_empty());
        world.hold(2, container, ReplicaPhase::Closed, 12);
        let finish = plan(&world).finish;
        assert_eq!(
            finish.iter().map(|f| (f.container, f.sequence)).collect::<Vec<_>>(),
            [(container, 12)]
        );
    }

    #[test]
    fn the_fullest_quasi_closed_replica_finishes_its_container_once_every_member_has_reported() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.close_pipeline(pipeline);
        world.remove_pipeline(pipeline);
        world.hold(1, container, ReplicaPhase::QuasiClosed, 8);
        world.hold(2, container, ReplicaPhase::QuasiClosed, 11);
        world.silence(3, DEAD_AFTER);
        assert!(plan(&world).is_empty(), "the third replica may have more commits");
        world.hold(3, container, ReplicaPhase::QuasiClosed, 9);
        assert_eq!(plan(&world).finish[0].sequence, 11);
    }

    #[test]
    fn a_member_that_stays_dead_does_not_keep_a_container_from_being_finished() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.close_pipeline(pipeline);
        world.remove_pipeline(pipeline);
        for (datanode, index) in [(1, 12), (2, 11), (3, 11)] {
            world.hold(datanode, container, ReplicaPhase::QuasiClosed, index);
        }
        world.silence(1, DEAD_AFTER);
        assert!(
            plan(&world).is_empty(),
            "the dead datanode may return with commits that the others lack"
        );
        world.pass_time_without(&[1], POLICY.quasi_close_after);
        assert_eq!(plan(&world).finish[0].sequence, 11);
    }

    #[test]
    fn a_superseded_member_is_not_waited_for() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.close_pipeline(pipeline);
        world.remove_pipeline(pipeline);
        world.hold(1, container, ReplicaPhase::QuasiClosed, 8);
        world.hold(2, container, ReplicaPhase::QuasiClosed, 7);
        world.register("dn3");
        assert_eq!(plan(&world).finish[0].sequence, 8);
    }

    #[test]
    fn a_closed_container_is_dropped_when_all_its_replicas_are_known_to_be_empty() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        assert!(plan(&world).is_empty());
        world.empty(container, &[1, 2]);
        assert!(plan(&world).is_empty());
        world.empty(container, &[3]);
        assert_eq!(plan(&world).drop, [container]);
        world.hold(2, container, ReplicaPhase::Unhealthy, 7);
        assert!(plan(&world).is_empty(), "a damaged replica may hold what the others lost");
    }
}
