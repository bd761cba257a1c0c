//! Finds the datanodes from which a container can be read.

use types::{ContainerId, DatanodeId, Millis};

use crate::cluster_view::{ClusterView, Health, Nodes, ReplicaPhase};
use crate::rows::{ContainerPhase, ContainerRow};

/// Interval at which the order of equally good replicas rotates. This spreads the load, and ensures
/// that each replica is read regularly, which reveals damage.
const TURN: Millis = Millis(60_000);

/// Returns the datanodes to read a container from, best first. Damaged replicas come last, but they
/// are included: a datanode sends only chunks that match their checksums, so a replica with some
/// bad chunks can still serve the rest.
///
/// Falls back to the container's pipeline members if no replica has been reported yet, so that a
/// new leader can serve readers immediately.
pub fn readable(
    id: ContainerId,
    row: &ContainerRow,
    view: &ClusterView,
    nodes: &Nodes,
) -> Vec<DatanodeId> {
    if row.phase == ContainerPhase::Deleted {
        return Vec::new();
    }
    let mut found: Vec<_> = view
        .replicas(id)
        .map(|(datanode, replica)| {
            let is_behind = row.sequence.is_some_and(|sequence| replica.commit_index < sequence);
            let is_unhealthy = replica.phase == ReplicaPhase::Unhealthy;
            let rank =
                (nodes.health(datanode), is_unhealthy, is_behind, replica.incomplete_blocks() > 0);
            (rank, datanode)
        })
        .filter(|((health, ..), _)| *health != Health::Dead)
        .collect();
    if !found.is_empty() {
        let turn = id.0.wrapping_add(view.now().0 / TURN.0) % found.len() as u64;
        found.rotate_left(turn as usize);
    }
    found.sort_by_key(|(rank, _)| *rank);
    let mut found: Vec<DatanodeId> = found.into_iter().map(|(_, datanode)| datanode).collect();
    // A member that has not reported to this leader yet may well hold a replica. It comes last, so
    // that readers do not wait for it needlessly.
    let silent = row.members.iter().filter(|member| {
        nodes.0.get(member).is_some_and(|node| !node.reported_in_full && !node.is_retired)
            && !found.contains(member)
    });
    let silent: Vec<DatanodeId> = silent.copied().collect();
    found.extend(silent);
    if found.is_empty() && row.is_unfinished() {
        found.extend(row.members.iter().filter(|member| !nodes.is_dead(**member)));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_view::Scope;
    use crate::plan::testing::{STALE_AFTER, World};

    fn readable_in(world: &World, container: ContainerId) -> Vec<u64> {
        let found = readable(container, &world.container(container), &world.view, &world.nodes());
        found.into_iter().map(|datanode| datanode.0).collect()
    }

    #[test]
    fn healthy_and_whole_replicas_come_first_and_damaged_ones_last() {
        let mut world = World::with_datanodes(5);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.hold(4, container, ReplicaPhase::QuasiClosed, 5);
        world.hold(5, container, ReplicaPhase::Unhealthy, 7);
        world.hold_damaged(2, container, 1);
        assert_eq!(readable_in(&world, container)[2..], [2, 4, 5], "replicas 1 and 3 are complete");
        world.silence(1, STALE_AFTER);
        assert_eq!(readable_in(&world, container), [3, 2, 4, 5, 1]);
    }

    #[test]
    fn a_container_is_readable_as_long_as_there_is_any_replica() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        for datanode in 1..=3 {
            world.hold_damaged(datanode, container, 1);
        }
        assert_eq!(readable_in(&world, container).len(), 3);
    }

    #[test]
    fn equally_good_replicas_take_turns_at_being_read_first() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        let mut first = Vec::new();
        for _ in 0..3 {
            first.push(readable_in(&world, container)[0]);
            world.pass_time(TURN);
        }
        first.sort_unstable();
        assert_eq!(first, [1, 2, 3]);
    }

    #[test]
    fn a_new_leader_returns_the_pipeline_members_until_they_have_reported() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.new_leader();
        world.advance(Millis(10));
        assert_eq!(readable_in(&world, container), [1, 2, 3]);
        world.report(1, Scope::Everything, []);
        world.report(3, Scope::Everything, [(container, ReplicaPhase::Closed, 7)]);
        assert_eq!(readable_in(&world, container), [3, 2]);
    }
}
