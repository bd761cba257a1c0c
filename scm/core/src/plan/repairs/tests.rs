use super::*;
use crate::cluster_view::Scope;
use crate::commands::{AdoptContainers, Change, SkipIds};
use crate::plan::orders::{NodeOrder, plan_orders};
use crate::plan::testing::{DEAD_AFTER, STALE_AFTER, World};
use types::Replication;

const POLICY: RepairPolicy = RepairPolicy {
    copies_per_datanode: 2,
    per_pass: 100,
    give_up_after: Millis(600_000),
    min_free: 0,
};

fn plan(world: &World, underway: &mut PendingRepairs) -> RepairPlan {
    plan_repairs(&world.tables, &world.view, &world.nodes(), underway, POLICY).expect("reads")
}

fn begun(world: &World) -> Vec<(u64, Repair)> {
    let plan = plan(world, &mut PendingRepairs::default());
    plan.begun.into_iter().map(|(_, datanode, repair)| (datanode.0, repair)).collect()
}

fn closed_on_three(datanodes: u64) -> (World, ContainerId) {
    let mut world = World::with_datanodes(datanodes);
    let pipeline = world.open_pipeline([1, 2, 3]);
    let container = world.closed_container(pipeline, 7);
    (world, container)
}

#[test]
fn a_lost_replica_is_copied_to_a_datanode_without_one() {
    let (mut world, _) = closed_on_three(4);
    assert_eq!(begun(&world), []);
    world.silence(2, STALE_AFTER);
    assert_eq!(begun(&world), [], "a stale datanode may come back");
    world.pass_time_without(&[2], DEAD_AFTER);
    assert_eq!(begun(&world), [(4, Repair::Copy)]);
}

#[test]
fn a_wiped_datanode_gets_its_replicas_back() {
    let (mut world, container) = closed_on_three(3);
    let wiped = world.register("dn3");
    assert_eq!(begun(&world), [], "it has not reported yet");
    world.report(wiped, Scope::Everything, []);
    let mut underway = PendingRepairs::default();
    let first = plan(&world, &mut underway);
    assert_eq!(first.begun, [(container, DatanodeId(wiped), Repair::Copy)]);
    assert_eq!(first.summary.under_replicated, 1);
    assert_eq!(plan(&world, &mut underway).begun, [], "the command is not repeated");
    assert_eq!(
        sources(container, &world.container(container), &world.view, &world.nodes()),
        [DatanodeId(1), DatanodeId(2)]
    );
    world.hold(wiped, container, ReplicaPhase::Closed, 7);
    assert_eq!(
        plan(&world, &mut underway).summary,
        ReplicationSummary { containers: 1, ..ReplicationSummary::default() }
    );
    assert!(underway.is_empty());
}

/// Returns the sources of each replica that this datanode is told to repair in place.
fn completed(world: &World, datanode: u64) -> Vec<Vec<u64>> {
    let plan = plan_completions(&world.tables, &world.view, &world.nodes(), DatanodeId(datanode))
        .expect("reads");
    plan.into_iter()
        .map(|(_, sources)| sources.into_iter().map(|source| source.0).collect())
        .collect()
}

#[test]
fn a_replica_that_lacks_blocks_is_completed_in_place_and_copied_only_if_that_makes_no_progress() {
    for is_damaged in [false, true] {
        let (mut world, container) = closed_on_three(4);
        let lack = |world: &mut World, blocks| match is_damaged {
            true => world.hold_damaged(3, container, blocks),
            false => world.hold_missing(3, container, blocks),
        };
        lack(&mut world, 2);
        let mut underway = PendingRepairs::default();
        assert_eq!(plan(&world, &mut underway).begun, []);
        assert_eq!(completed(&world, 3), [[1, 2]]);
        assert_eq!(completed(&world, 1), Vec::<Vec<u64>>::new());
        world.pass_time(POLICY.give_up_after);
        lack(&mut world, 1);
        assert_eq!(plan(&world, &mut underway).begun, [], "it makes progress");
        world.pass_time(POLICY.give_up_after);
        assert_eq!(plan(&world, &mut underway).begun, [(container, DatanodeId(4), Repair::Copy)]);
        world.hold(4, container, ReplicaPhase::Closed, 7);
        assert_eq!(plan(&world, &mut underway).begun, [(container, DatanodeId(3), Repair::Delete)]);
    }
}

#[test]
fn with_three_datanodes_a_damaged_replica_is_never_removed() {
    let (mut world, container) = closed_on_three(3);
    world.hold_damaged(2, container, 1);
    let mut underway = PendingRepairs::default();
    for _ in 0..3 {
        assert_eq!(plan(&world, &mut underway).begun, []);
        world.pass_time(POLICY.give_up_after);
    }
    assert_eq!(completed(&world, 2), [[1, 3]]);
}

#[test]
fn replicas_that_are_all_damaged_are_completed_from_each_other() {
    let (mut world, container) = closed_on_three(4);
    for datanode in 1..=3 {
        world.hold_damaged(datanode, container, datanode);
    }
    let plan = plan(&world, &mut PendingRepairs::default());
    assert_eq!(plan.begun, []);
    assert_eq!(
        (plan.summary.missing, plan.summary.under_replicated, plan.summary.damaged_blocks),
        (0, 1, 6)
    );
    assert_eq!(
        [1, 2, 3].map(|datanode| completed(&world, datanode)),
        [[[2, 3]], [[1, 3]], [[1, 2]]]
    );
}

#[test]
fn a_lost_block_does_not_keep_the_others_from_being_copied() {
    let (mut world, container) = closed_on_three(4);
    for datanode in 1..=3 {
        world.hold_damaged(datanode, container, 1);
        world.give_up_blocks(datanode, container);
    }
    assert_eq!(begun(&world), []);
    world.silence(3, DEAD_AFTER);
    let plan = plan(&world, &mut PendingRepairs::default());
    assert_eq!(plan.begun, [(container, DatanodeId(4), Repair::Copy)]);
    assert_eq!(plan.summary.lost_blocks, 1);
}

#[test]
fn blocks_that_are_damaged_in_the_only_replica_are_lost() {
    let mut world = World::with_datanodes(1);
    let pipeline = world.open_lone_pipeline(1);
    let container = world.closed_container(pipeline, 7);
    world.hold_damaged(1, container, 2);
    let summary = plan(&world, &mut PendingRepairs::default()).summary;
    assert_eq!((summary.lost_blocks, summary.under_replicated, summary.missing), (2, 0, 0));
    assert_eq!(completed(&world, 1), Vec::<Vec<u64>>::new());
}

#[test]
fn the_only_replica_is_not_copied_because_it_lacks_blocks() {
    for phase in [ReplicaPhase::Unhealthy, ReplicaPhase::Closed, ReplicaPhase::QuasiClosed] {
        let mut world = World::with_datanodes(5);
        let pipeline = world.open_lone_pipeline(1);
        let container = world.closed_container(pipeline, 7);
        world.hold(1, container, phase, 7);
        world.hold_missing(1, container, 1);
        let plan = plan(&world, &mut PendingRepairs::default());
        assert_eq!((plan.begun, plan.summary.lost_blocks), (vec![], 1), "{phase:?}");
    }
}

#[test]
fn the_last_replica_of_three_is_copied_even_if_it_lacks_blocks() {
    let (mut world, container) = closed_on_three(5);
    world.hold(1, container, ReplicaPhase::Unhealthy, 7);
    world.silence(2, DEAD_AFTER);
    world.silence(3, DEAD_AFTER);
    assert_eq!(begun(&world), [(4, Repair::Copy), (5, Repair::Copy)]);
}

#[test]
fn an_open_replica_with_damaged_blocks_is_not_whole() {
    let mut world = World::with_datanodes(3);
    let pipeline = world.open_pipeline([1, 2, 3]);
    let container = world.written_container(pipeline);
    world.hold_damaged(2, container, 1);
    let summary = plan(&world, &mut PendingRepairs::default()).summary;
    assert_eq!((summary.under_replicated, summary.partial_replicas), (1, 1));
}

#[test]
fn a_replica_that_silently_lost_blocks_is_not_the_first_source_and_is_removed_first() {
    let (mut world, container) = closed_on_three(5);
    world.empty(container, &[1]);
    let first = sources(container, &world.container(container), &world.view, &world.nodes())[0];
    assert_ne!(first, DatanodeId(1));
    world.hold(4, container, ReplicaPhase::Closed, 7);
    world.empty(container, &[4]);
    let removed = begun(&world);
    assert!(matches!(removed[..], [(1 | 4, Repair::Delete)]), "{removed:?}");
}

#[test]
fn live_replicas_are_copied_even_if_a_dead_datanode_has_more_commits() {
    let mut world = World::with_datanodes(5);
    let pipeline = world.open_pipeline([1, 2, 3]);
    let container = world.written_container(pipeline);
    world.close_pipeline(pipeline);
    world.remove_pipeline(pipeline);
    for (datanode, index) in [(1, 12), (2, 11), (3, 11)] {
        world.hold(datanode, container, ReplicaPhase::QuasiClosed, index);
    }
    world.silence(1, DEAD_AFTER);
    assert_eq!(begun(&world), [(4, Repair::Copy)]);
    world.hold(1, container, ReplicaPhase::QuasiClosed, 12);
    assert_eq!(
        begun(&world),
        [],
        "the other replicas are repaired from the datanode that returned"
    );
    assert_eq!(completed(&world, 2), [[1, 3]]);
}

#[test]
fn only_the_surplus_replica_is_removed() {
    let (mut world, container) = closed_on_three(4);
    world.hold(4, container, ReplicaPhase::Closed, 7);
    let mut underway = PendingRepairs::default();
    assert_eq!(plan(&world, &mut underway).begun.len(), 1);
    assert_eq!(plan(&world, &mut underway).begun, []);
}

#[test]
fn a_surplus_replica_is_kept_while_another_datanode_is_stale() {
    let (mut world, container) = closed_on_three(4);
    world.hold(4, container, ReplicaPhase::Closed, 7);
    world.silence(1, STALE_AFTER);
    assert_eq!(begun(&world), []);
}

#[test]
fn a_quasi_closed_replica_is_whole_if_it_has_as_many_commits_as_the_closed_ones() {
    let (mut world, container) = closed_on_three(4);
    world.hold(3, container, ReplicaPhase::QuasiClosed, 7);
    assert_eq!(plan(&world, &mut PendingRepairs::default()).summary.partial_replicas, 0);
    world.hold(3, container, ReplicaPhase::QuasiClosed, 6);
    assert_eq!(plan(&world, &mut PendingRepairs::default()).summary.partial_replicas, 1);
    assert_eq!(completed(&world, 3), [[1, 2]]);
}

#[test]
fn a_quasi_closed_replica_is_compared_with_a_closed_one_first() {
    let (mut world, container) = closed_on_three(3);
    for datanode in [1, 2] {
        world.hold(datanode, container, ReplicaPhase::QuasiClosed, 7);
    }
    assert_eq!([1, 2].map(|datanode| completed(&world, datanode)), [[[3, 2]], [[3, 1]]]);
}

#[test]
fn the_fullest_quasi_closed_replica_is_the_one_that_is_copied() {
    let mut world = World::with_datanodes(5);
    let pipeline = world.open_pipeline([1, 2, 3]);
    let container = world.written_container(pipeline);
    world.close_pipeline(pipeline);
    world.remove_pipeline(pipeline);
    world.hold(1, container, ReplicaPhase::QuasiClosed, 8);
    world.hold(2, container, ReplicaPhase::QuasiClosed, 11);
    world.silence(3, DEAD_AFTER);
    assert_eq!(
        sources(container, &world.container(container), &world.view, &world.nodes())[0],
        DatanodeId(2)
    );
    assert_eq!(begun(&world), [(4, Repair::Copy)]);
}

#[test]
fn open_containers_are_not_repaired_and_unwritten_ones_are_not_under_replicated() {
    let mut world = World::with_datanodes(4);
    let pipeline = world.open_pipeline([1, 2, 3]);
    world.open_container(pipeline);
    assert_eq!(plan(&world, &mut PendingRepairs::default()).summary.under_replicated, 0);
    world.written_container(pipeline);
    world.silence(2, DEAD_AFTER);
    let plan = plan(&world, &mut PendingRepairs::default());
    assert_eq!((plan.begun, plan.summary.under_replicated), (vec![], 1));
}

#[test]
fn replicas_of_dropped_containers_are_deleted_and_those_of_unknown_ones_are_kept() {
    let (mut world, container) = closed_on_three(3);
    world.drop_container(container);
    world.hold(1, ContainerId(1 << 50), ReplicaPhase::Closed, 1);
    assert_eq!(begun(&world), [(1, Repair::Delete), (2, Repair::Delete), (3, Repair::Delete)]);
}

#[test]
fn a_container_whose_row_was_lost_is_adopted_closed_and_copied() {
    let mut world = World::with_datanodes(3);
    let mut underway = PendingRepairs::default();
    let pipeline = world.open_pipeline([1, 2, 3]);
    let lost = ContainerId(world.open_container(pipeline).0 + 1);
    SkipIds::new(0).apply(&mut world.tables).expect("applies");
    for datanode in [1, 2] {
        world.hold(datanode, lost, ReplicaPhase::Open, 4);
    }
    let found = plan(&world, &mut underway);
    let holders = vec![DatanodeId(1), DatanodeId(2)];
    assert_eq!(
        (found.begun, &found.lost),
        (vec![], &vec![LostContainer { container: lost, holders }])
    );
    let adopt = AdoptContainers { replication: Replication::Three, containers: found.lost };
    assert_eq!(adopt.apply(&mut world.tables).expect("applies"), 1);
    assert_eq!(plan(&world, &mut underway).lost, []);

    for datanode in [1, 2] {
        let nodes = world.nodes();
        let id = DatanodeId(datanode);
        let orders = plan_orders(&world.tables, &world.view, id, &nodes.0[&id]).expect("reads");
        assert_eq!(orders, [NodeOrder::CloseContainer { container: lost, pipeline: None }]);
        world.hold(datanode, lost, ReplicaPhase::QuasiClosed, 4);
    }
    assert_eq!(begun(&world), [(3, Repair::Copy)]);
}

#[test]
fn nothing_is_repaired_before_every_datanode_has_reported_or_is_dead() {
    let (mut world, container) = closed_on_three(4);
    world.new_leader();
    for datanode in [1, 2] {
        world.report(datanode, Scope::Everything, [(container, ReplicaPhase::Closed, 7)]);
    }
    world.report(4, Scope::Everything, []);
    assert_eq!(begun(&world), []);
    world.pass_time_without(&[3], DEAD_AFTER);
    assert_eq!(begun(&world), [(4, Repair::Copy)]);
}

#[test]
fn copies_go_to_datanodes_with_room_and_preferably_on_another_rack() {
    let mut world = World::with_racks(&["/a", "/a", "/b", "/a", "/b"]);
    let pipeline = world.open_pipeline([1, 2, 3]);
    let container = world.closed_container(pipeline, 7);
    world.silence(3, DEAD_AFTER);
    assert_eq!(begun(&world), [(5, Repair::Copy)]);
    world.set_remaining(5, 0);
    assert_eq!(begun(&world), [(4, Repair::Copy)]);
    let _ = container;
}

#[test]
fn a_repair_without_effect_is_planned_again() {
    let (mut world, container) = closed_on_three(5);
    world.silence(2, DEAD_AFTER);
    let mut underway = PendingRepairs::default();
    assert_eq!(plan(&world, &mut underway).begun, [(container, DatanodeId(4), Repair::Copy)]);
    world.pass_time_without(&[2], POLICY.give_up_after);
    assert_eq!(plan(&world, &mut underway).begun.len(), 1);
}
