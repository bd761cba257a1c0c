//! Decides whether a datanode may leave the cluster, and when it has left.
//!
//! The work in between is part of the other plans: [`pipelines`](super::pipelines) replaces the
//! datanode's pipelines, and [`repairs`](super::repairs) moves its replicas.

use tables::{ReadTables, StorageFault};
use types::DatanodeId;

use super::repairs::{PendingRepairs, ReplicationSummary};
use crate::cluster_view::{Health, Nodes};
use crate::rows::{DecommissionPhase, PipelineRow, all};

/// Returns the number of datanodes that could hold replicas if this one left.
pub fn remaining_without(nodes: &Nodes, leaving: DatanodeId) -> usize {
    let others = nodes.0.iter().filter(|(id, _)| **id != leaving);
    others.filter(|(_, node)| node.health != Health::Dead && node.decommission.is_none()).count()
}

/// Returns the draining datanodes that the cluster no longer needs. `summary` must be from the same
/// view as `nodes`.
pub fn plan_finished(
    tables: &dyn ReadTables,
    nodes: &Nodes,
    underway: &PendingRepairs,
    summary: &ReplicationSummary,
    has_failed_disk: impl Fn(DatanodeId) -> bool,
) -> Result<Vec<DatanodeId>, StorageFault> {
    // The leader may not know which replicas a dead datanode or a failed disk has. Any container
    // that lacks a replica or a block could depend on them.
    let lacks_nothing =
        nodes.is_complete() && summary.under_replicated == 0 && summary.lost_blocks == 0;
    let mut finished = Vec::new();
    for (id, node) in &nodes.0 {
        if node.decommission != Some(DecommissionPhase::Draining) || node.is_retired {
            continue;
        }
        let is_empty = node.containers == 0 && underway.on(*id).next().is_none();
        let is_drained = match node.health {
            Health::Healthy => is_empty && (lacks_nothing || !has_failed_disk(*id)),
            Health::Stale => false,
            Health::Dead => lacks_nothing,
        };
        if is_drained && !all::<PipelineRow>(tables)?.iter().any(|(_, row)| row.has(*id)) {
            finished.push(*id);
        }
    }
    Ok(finished)
}

#[cfg(test)]
mod tests {
    use types::{ContainerId, Millis, Replication};

    use super::DecommissionPhase::{Draining, Finished};
    use super::*;
    use crate::cluster_view::{ReplicaPhase, Scope};
    use crate::plan::pipelines::{PipelineAction, PipelinePolicy, Waiting, plan_pipelines};
    use crate::plan::repairs::{Repair, RepairPolicy, plan_repairs};
    use crate::plan::testing::{DEAD_AFTER, STALE_AFTER, World};

    /// Returns the repairs that begin, and the datanodes whose decommissioning finishes.
    fn plan(world: &World) -> (Vec<(u64, Repair)>, Vec<u64>) {
        plan_with_disks(world, false)
    }

    fn plan_with_disks(world: &World, have_failed: bool) -> (Vec<(u64, Repair)>, Vec<u64>) {
        let give_up_after = Millis(600_000);
        let policy =
            RepairPolicy { copies_per_datanode: 2, per_pass: 9, give_up_after, min_free: 0 };
        let (nodes, mut underway) = (world.nodes(), PendingRepairs::default());
        let plan =
            plan_repairs(&world.tables, &world.view, &nodes, &mut underway, policy).expect("reads");
        let finished =
            plan_finished(&world.tables, &nodes, &underway, &plan.summary, |_| have_failed)
                .expect("reads");
        let begun = plan.begun.iter().map(|(_, datanode, repair)| (datanode.0, *repair));
        (begun.collect(), finished.iter().map(|datanode| datanode.0).collect())
    }

    fn pipeline_actions(world: &World) -> Vec<PipelineAction> {
        let policy = PipelinePolicy {
            replications: [Replication::Three].into(),
            per_datanode: 1,
            create_within: DEAD_AFTER,
            lost_after: DEAD_AFTER,
            quasi_close_after: DEAD_AFTER,
            min_free: 0,
        };
        let (nodes, mut waiting) = (world.nodes(), Waiting::default());
        plan_pipelines(&world.tables, &world.view, &nodes, &mut waiting, &policy).expect("reads")
    }

    /// Returns a cluster with a closed container on datanodes 1 to 3, of which 2 is draining.
    fn draining(datanodes: u64) -> (World, ContainerId) {
        let mut world = World::with_datanodes(datanodes);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.close_pipeline(pipeline);
        world.remove_pipeline(pipeline);
        world.set_decommission(2, Some(Draining));
        (world, container)
    }

    #[test]
    fn a_replica_is_copied_before_it_is_removed() {
        let (mut world, container) = draining(4);
        assert_eq!(plan(&world), (vec![(4, Repair::Copy)], vec![]));
        world.hold(4, container, ReplicaPhase::Closed, 7);
        assert_eq!(plan(&world), (vec![(2, Repair::Delete)], vec![]));
        world.lose(2, container);
        assert_eq!(plan(&world), (vec![], vec![2]));
    }

    #[test]
    fn a_replica_stays_while_another_one_is_damaged_or_silent() {
        let (mut world, container) = draining(4);
        world.hold(4, container, ReplicaPhase::Closed, 7);
        world.hold_damaged(4, container, 1);
        assert_eq!(plan(&world), (vec![], vec![]));
        world.hold_damaged(4, container, 0);
        world.silence(3, STALE_AFTER);
        assert_eq!(plan(&world), (vec![], vec![]));
    }

    #[test]
    fn a_leaving_datanode_gets_no_replica() {
        let (mut world, _) = draining(4);
        world.set_decommission(4, Some(Draining));
        assert_eq!(plan(&world), (vec![], vec![4]));
        assert_eq!(remaining_without(&world.nodes(), DatanodeId(1)), 1);
    }

    #[test]
    fn a_new_leader_waits_for_the_report_of_a_draining_datanode() {
        let (mut world, _) = draining(4);
        world.new_leader();
        assert_eq!(plan(&world), (vec![], vec![]));
    }

    #[test]
    fn a_dead_datanode_is_finished_when_its_replicas_are_restored() {
        let (mut world, container) = draining(4);
        world.silence(2, DEAD_AFTER);
        assert_eq!(plan(&world), (vec![(4, Repair::Copy)], vec![]));
        world.hold(4, container, ReplicaPhase::Closed, 7);
        assert_eq!(plan(&world), (vec![], vec![2]));
    }

    #[test]
    fn a_dead_datanode_is_needed_while_a_block_is_lost() {
        let (mut world, container) = draining(4);
        world.silence(2, DEAD_AFTER);
        world.hold(4, container, ReplicaPhase::Closed, 7);
        for datanode in [1, 3, 4] {
            world.hold_damaged(datanode, container, 1);
            world.give_up_blocks(datanode, container);
        }
        assert_eq!(plan(&world), (vec![], vec![]));
    }

    #[test]
    fn an_only_copy_is_moved_and_is_needed_if_its_disk_fails() {
        let mut world = World::with_datanodes(2);
        let pipeline = world.open_lone_pipeline(2);
        let container = world.written_container(pipeline);
        world.hold(2, container, ReplicaPhase::Closed, 7);
        world.finish(container, 7);
        world.close_pipeline(pipeline);
        world.remove_pipeline(pipeline);
        world.set_decommission(2, Some(Draining));
        assert_eq!(plan(&world), (vec![(1, Repair::Copy)], vec![]));
        world.lose(2, container);
        assert_eq!(plan_with_disks(&world, true), (vec![], vec![]));
    }

    #[test]
    fn the_leader_does_not_wait_for_a_decommissioned_datanode() {
        let (mut world, _) = draining(4);
        world.set_decommission(2, Some(Finished));
        world.new_leader();
        [1, 3, 4].into_iter().for_each(|datanode| world.report(datanode, Scope::Everything, []));
        let nodes = world.nodes();
        assert!(nodes.is_complete());
        assert_eq!(nodes.count(Health::Dead) + nodes.count(Health::Stale), 0);
    }

    #[test]
    fn a_pipeline_is_replaced_before_it_is_closed() {
        let mut world = World::with_datanodes(4);
        let old = world.open_pipeline([1, 2, 3]);
        world.set_decommission(2, Some(Draining));
        let actions = pipeline_actions(&world);
        let [PipelineAction::Create { members, .. }] = &actions[..] else { panic!("{actions:?}") };
        assert!(!members.contains(&DatanodeId(2)));
        world.open_pipeline([1, 3, 4]);
        assert_eq!(pipeline_actions(&world), [PipelineAction::Close(old)]);
        assert_eq!(plan(&world), (vec![], vec![]), "the datanode is still a member");
    }

    #[test]
    fn a_pipeline_of_an_unused_type_is_closed_without_a_replacement() {
        let mut world = World::with_datanodes(4);
        world.open_pipeline([1, 3, 4]);
        let lone = world.open_lone_pipeline(2);
        world.set_decommission(2, Some(Draining));
        assert_eq!(pipeline_actions(&world), [PipelineAction::Close(lone)]);
    }
}
