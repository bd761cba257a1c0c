//! Plans which pipelines to create, open, close and remove.
//!
//! - A three-member pipeline keeps working with two members. A degraded pipeline is therefore
//!   closed only once a full-strength pipeline is open. With three datanodes, writes continue while
//!   one of them is down.
//! - A pipeline with a member that is being decommissioned is replaced in the same way.
//! - While a majority of its members is alive, a closing pipeline is kept until its containers have
//!   been closed through its Raft log, because a unilaterally closed replica may lack acknowledged
//!   writes.

use std::collections::{BTreeMap, BTreeSet};

use tables::{ReadTables, StorageFault};
use types::{ContainerId, DatanodeId, Millis, PipelineId, Replication};

use crate::cluster_view::{ClusterView, Health, Node, Nodes, Replica, ReplicaPhase};
use crate::rows::{ContainerRow, PipelinePhase, PipelineRow, all, get, unfinished_in};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PipelinePolicy {
    /// Replication types to maintain pipelines for: the cluster default, plus any that storage
    /// classes use.
    pub replications: BTreeSet<Replication>,
    /// Number of three-member pipelines that each datanode should belong to.
    pub per_datanode: u32,
    /// Time after which a new pipeline is closed if its members have not started it.
    pub create_within: Millis,
    /// How long a live datanode may fail to serve an open pipeline it belongs to before the
    /// pipeline treats it as lost.
    pub lost_after: Millis,
    /// How long the leader waits for dead members to return after a pipeline has lost its majority.
    /// After that, it assumes that only the surviving members hold replicas.
    pub quasi_close_after: Millis,
    /// Minimum free space for a datanode to accept new blocks.
    pub min_free: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PipelineAction {
    Create { replication: Replication, members: Vec<DatanodeId> },
    Open(PipelineId),
    Close(PipelineId),
    Remove(PipelineId),
}

/// Pipelines that are still being created, with the time at which this leader first saw them.
#[derive(Debug, Clone, Default)]
pub struct Waiting(BTreeMap<PipelineId, Millis>);

impl Waiting {
    fn update(&mut self, rows: &[(PipelineId, PipelineRow)], now: Millis) {
        let is_allocated = |id: &PipelineId| {
            rows.iter().any(|(row, r)| row == id && r.phase == PipelinePhase::Allocated)
        };
        self.0.retain(|id, _| is_allocated(id));
        for (id, _) in rows.iter().filter(|(_, row)| row.phase == PipelinePhase::Allocated) {
            self.0.entry(*id).or_insert(now);
        }
    }

    fn waited(&self, id: PipelineId, now: Millis) -> Millis {
        Millis(self.0.get(&id).map_or(0, |since| now.0.saturating_sub(since.0)))
    }
}

pub fn plan_pipelines(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    waiting: &mut Waiting,
    policy: &PipelinePolicy,
) -> Result<Vec<PipelineAction>, StorageFault> {
    let rows = all::<PipelineRow>(tables)?;
    waiting.update(&rows, view.now());
    let mut actions = Vec::new();
    let is_whole = |id: PipelineId, row: &PipelineRow| {
        row.datanodes().all(|member| is_fit(id, member, nodes, policy))
    };
    for (id, row) in &rows {
        let replaced = || {
            rows.iter().any(|(other, candidate)| {
                other != id
                    && candidate.replication == row.replication
                    && candidate.phase == PipelinePhase::Open
                    && candidate
                        .datanodes()
                        .all(|member| nodes.0.get(&member).is_some_and(|node| node.serves(*other)))
                    && is_whole(*other, candidate)
            })
        };
        let action = match row.phase {
            PipelinePhase::Allocated => {
                plan_allocated(*id, row, nodes, waiting.waited(*id, view.now()), policy)
            }
            PipelinePhase::Open => {
                let has_lost_one =
                    row.datanodes().any(|member| is_lost(*id, member, nodes, policy))
                        || is_lagging(*id, row, nodes);
                let is_draining = row.datanodes().any(|member| nodes.is_leaving(member));
                // A pipeline of a type that is no longer configured never gets a replacement.
                let is_obsolete = is_draining && !policy.replications.contains(&row.replication);
                let must_close = is_obsolete || (has_lost_one || is_draining) && replaced();
                must_close.then_some(PipelineAction::Close(*id))
            }
            PipelinePhase::Closing => may_be_removed(*id, row, tables, view, nodes, policy)?
                .then_some(PipelineAction::Remove(*id)),
        };
        actions.extend(action);
    }
    if nodes.is_complete() {
        actions.extend(
            policy.replications.iter().filter_map(|kind| plan_new(*kind, &rows, nodes, policy)),
        );
    }
    Ok(actions)
}

fn plan_allocated(
    id: PipelineId,
    row: &PipelineRow,
    nodes: &Nodes,
    waited: Millis,
    policy: &PipelinePolicy,
) -> Option<PipelineAction> {
    let members: Vec<&Node> = row.datanodes().filter_map(|member| nodes.0.get(&member)).collect();
    let is_up = members.len() == row.members.len()
        && members.iter().all(|node| node.health == Health::Healthy && node.serves(id))
        && members
            .iter()
            .any(|node| node.pipelines.get(&id).is_some_and(|service| service.is_leader));
    if is_up {
        return Some(PipelineAction::Open(id));
    }
    let lost_one = row.datanodes().any(|member| nodes.is_dead(member));
    (lost_one || waited >= policy.create_within).then_some(PipelineAction::Close(id))
}

/// Whether the member is healthy, is in service, and is either caught up with the pipeline or
/// possibly still initializing it.
fn is_fit(id: PipelineId, member: DatanodeId, nodes: &Nodes, policy: &PipelinePolicy) -> bool {
    nodes.0.get(&member).is_some_and(|node| {
        let is_lagging = node.pipelines.get(&id).is_some_and(|service| service.is_lagging);
        node.health == Health::Healthy
            && node.decommission.is_none()
            && node.without(id) < policy.lost_after
            && !is_lagging
    })
}

fn is_lost(id: PipelineId, member: DatanodeId, nodes: &Nodes, policy: &PipelinePolicy) -> bool {
    nodes.0.get(&member).is_none_or(|node| match node.health {
        Health::Dead => true,
        Health::Stale => false,
        Health::Healthy => node.without(id) >= policy.lost_after,
    })
}

fn is_lagging(id: PipelineId, row: &PipelineRow, nodes: &Nodes) -> bool {
    row.datanodes().any(|member| {
        let service = nodes.0.get(&member).and_then(|node| node.pipelines.get(&id));
        service.is_some_and(|service| service.is_leader && service.is_lagging)
    })
}

fn may_be_removed(
    id: PipelineId,
    row: &PipelineRow,
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    policy: &PipelinePolicy,
) -> Result<bool, StorageFault> {
    let gone_for_good = |member: &DatanodeId| {
        nodes
            .0
            .get(member)
            .is_none_or(|node| node.is_retired || node.dead_for >= policy.quasi_close_after)
            || !nodes.is_dead(*member) && is_lost(id, *member, nodes, policy)
    };
    let remaining = row.datanodes().filter(|member| !gone_for_good(member)).count();
    if remaining < row.majority() {
        return Ok(true);
    }
    if !unfinished_in(tables, id)?.is_empty() {
        return Ok(false);
    }
    // The containers are closed, but a follower may not have applied the closing entry yet. If the
    // pipeline were removed now, that follower would quasi-close its replica, which could lack
    // commits.
    for member in row.datanodes().filter(|member| {
        nodes.0.get(member).is_some_and(|node| node.serves(id)) && !nodes.is_dead(*member)
    }) {
        let is_open = |replica: &Replica| replica.phase == ReplicaPhase::Open;
        for container in view.unsettled_on(member) {
            if view.replica(container, member).is_some_and(is_open)
                && writes(tables, id, container)?
            {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

fn writes(
    tables: &dyn ReadTables,
    pipeline: PipelineId,
    container: ContainerId,
) -> Result<bool, StorageFault> {
    Ok(get::<ContainerRow>(tables, container)?.is_some_and(|row| row.pipeline == pipeline))
}

/// Plans at most one new pipeline of each type in a pass, so that the next plan can take it into
/// account.
fn plan_new(
    replication: Replication,
    rows: &[(PipelineId, PipelineRow)],
    nodes: &Nodes,
    policy: &PipelinePolicy,
) -> Option<PipelineAction> {
    // One full datanode can be a member of every pipeline, so plan without the full ones. If too
    // few others are left, the storage is full, and space does not matter.
    let has_room = |node: &Node| node.space.has_room(policy.min_free);
    let with_room = nodes.available().filter(|(_, node)| has_room(node)).count();
    let is_usable = |node: &Node| has_room(node) || with_room < replication.copies();
    // `whole` excludes pipelines that have a lost or a full member. `total` includes them, and is
    // capped so that a flapping datanode does not accumulate pipelines.
    let mut whole: BTreeMap<DatanodeId, u32> = BTreeMap::new();
    let mut total: BTreeMap<DatanodeId, u32> = BTreeMap::new();
    for (id, row) in rows
        .iter()
        .filter(|(_, row)| row.phase != PipelinePhase::Closing && row.replication == replication)
    {
        let is_being_made = row.phase == PipelinePhase::Allocated;
        let counts = row.datanodes().all(|member| {
            let is_up =
                is_fit(*id, member, nodes, policy) || is_being_made && nodes.is_healthy(member);
            is_up && nodes.0.get(&member).is_some_and(is_usable)
        });
        for member in row.datanodes() {
            *total.entry(member).or_default() += 1;
            *whole.entry(member).or_default() += u32::from(counts);
        }
    }
    let wanted = match replication {
        Replication::One => 1,
        Replication::Three => policy.per_datanode.max(1),
    };
    let count = |of: &BTreeMap<DatanodeId, u32>, datanode| of.get(&datanode).copied().unwrap_or(0);
    // Degraded pipelines are closed only once a whole one is open, so the cap must not prevent the
    // first whole one.
    let has_whole = whole.values().any(|count| *count > 0);
    let mut candidates: Vec<(u32, DatanodeId, &Node)> = nodes
        .available()
        .filter(|(_, node)| is_usable(node))
        .filter(|(id, _)| !has_whole || count(&total, *id) < wanted * 2)
        .map(|(id, node)| (count(&whole, id), id, node))
        .collect();
    candidates.sort_by_key(|(whole, id, _)| (*whole, *id));
    let (least, _, _) = candidates.first()?;
    if *least >= wanted {
        return None;
    }
    let members = bootstrap_first(choose(&candidates, replication.copies())?, rows);
    Some(PipelineAction::Create { replication, members })
}

/// Chooses the datanodes with the fewest pipelines, on different racks if possible.
fn choose(candidates: &[(u32, DatanodeId, &Node)], copies: usize) -> Option<Vec<DatanodeId>> {
    let mut chosen: Vec<DatanodeId> = Vec::with_capacity(copies);
    let mut racks: BTreeSet<&Option<String>> = BTreeSet::new();
    while chosen.len() < copies {
        let free = || candidates.iter().filter(|(_, id, _)| !chosen.contains(id));
        let (_, id, node) =
            free().find(|(_, _, node)| !racks.contains(&node.rack)).or_else(|| free().next())?;
        chosen.push(*id);
        racks.insert(&node.rack);
    }
    Some(chosen)
}

/// Puts the member that has bootstrapped the fewest pipelines first. The first member bootstraps
/// the new pipeline and usually becomes its leader, so this balances leaders across datanodes.
fn bootstrap_first(
    mut members: Vec<DatanodeId>,
    rows: &[(PipelineId, PipelineRow)],
) -> Vec<DatanodeId> {
    let firsts = |datanode: DatanodeId| {
        rows.iter()
            .filter(|(_, row)| {
                row.phase != PipelinePhase::Closing && row.datanodes().next() == Some(datanode)
            })
            .count()
    };
    if let Some(least) =
        (0..members.len()).min_by_key(|n| members.get(*n).map_or(0, |member| firsts(*member)))
    {
        members.swap(0, least);
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_view::Scope;
    use crate::plan::testing::{DEAD_AFTER, STALE_AFTER, World};

    const CREATE_WITHIN: Millis = Millis(60_000);
    const QUASI_CLOSE_AFTER: Millis = Millis(600_000);

    fn policy(replications: impl IntoIterator<Item = Replication>) -> PipelinePolicy {
        PipelinePolicy {
            replications: replications.into_iter().collect(),
            per_datanode: 1,
            create_within: CREATE_WITHIN,
            lost_after: Millis(30_000),
            quasi_close_after: QUASI_CLOSE_AFTER,
            min_free: 1_000,
        }
    }

    fn plan_by(world: &mut World, policy: &PipelinePolicy) -> Vec<PipelineAction> {
        let nodes = world.nodes();
        plan_pipelines(&world.tables, &world.view, &nodes, &mut world.waiting, policy)
            .expect("reads")
    }

    fn plan(world: &mut World) -> Vec<PipelineAction> {
        plan_by(world, &policy([Replication::Three]))
    }

    fn create(members: [u64; 3]) -> PipelineAction {
        PipelineAction::Create {
            replication: Replication::Three,
            members: members.map(DatanodeId).to_vec(),
        }
    }

    #[test]
    fn three_healthy_datanodes_make_a_pipeline_and_two_do_not() {
        let mut world = World::with_datanodes(3);
        world.new_leader();
        world.report_all();
        assert_eq!(plan(&mut world), [create([1, 2, 3])]);
        world.silence(3, STALE_AFTER);
        assert_eq!(plan(&mut world), []);
    }

    #[test]
    fn a_single_node_has_a_pipeline_of_its_own() {
        let mut world = World::with_datanodes(1);
        let actions = plan_by(&mut world, &policy([Replication::One]));
        assert_eq!(actions, [alone(1)]);
    }

    fn alone(member: u64) -> PipelineAction {
        PipelineAction::Create { replication: Replication::One, members: vec![DatanodeId(member)] }
    }

    #[test]
    fn each_datanode_has_one_pipeline_of_its_own_beside_the_pipelines_of_three() {
        let mut world = World::with_datanodes(3);
        let both = policy([Replication::Three, Replication::One]);
        assert_eq!(plan_by(&mut world, &both), [alone(1), create([1, 2, 3])]);
        world.open_pipeline([1, 2, 3]);
        for member in 1..=3 {
            assert_eq!(plan_by(&mut world, &both), [alone(member)]);
            world.open_lone_pipeline(member);
        }
        assert_eq!(plan_by(&mut world, &both), []);
    }

    #[test]
    fn a_pipeline_opens_when_all_its_members_serve_it_and_one_leads() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.allocate_pipeline([1, 2, 3]);
        world.serve(pipeline, 1, true);
        world.serve(pipeline, 2, false);
        assert_eq!(plan(&mut world), []);
        world.serve(pipeline, 3, false);
        assert_eq!(plan(&mut world), [PipelineAction::Open(pipeline)]);
    }

    #[test]
    fn a_pipeline_that_does_not_start_in_time_is_closed() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.allocate_pipeline([1, 2, 3]);
        assert_eq!(plan(&mut world), []);
        world.pass_time(CREATE_WITHIN);
        assert_eq!(plan(&mut world), [PipelineAction::Close(pipeline)]);
    }

    #[test]
    fn with_three_datanodes_and_one_dead_the_pipeline_is_kept() {
        let mut world = World::with_datanodes(3);
        world.open_pipeline([1, 2, 3]);
        world.silence(3, DEAD_AFTER);
        assert_eq!(plan(&mut world), []);
    }

    #[test]
    fn the_old_pipeline_of_a_wiped_datanode_closes_only_after_a_new_one_is_open() {
        let mut world = World::with_datanodes(3);
        let old = world.open_pipeline([1, 2, 3]);
        world.silence(3, STALE_AFTER);
        let wiped = world.register("dn3");
        assert_eq!(plan(&mut world), [], "the wiped datanode has not reported yet");
        world.report(wiped, Scope::Everything, []);
        assert_eq!(plan(&mut world), [create([2, 1, wiped])]);
        let new = world.allocate_pipeline([1, 2, wiped]);
        assert_eq!(plan(&mut world), []);
        for member in [1, 2, wiped] {
            world.serve(new, member, member == 1);
        }
        assert_eq!(plan(&mut world), [PipelineAction::Open(new)]);
        world.open(new);
        assert_eq!(plan(&mut world), [PipelineAction::Close(old)]);
    }

    #[test]
    fn datanodes_with_the_maximum_number_of_degraded_pipelines_still_get_a_whole_one() {
        let mut world = World::with_datanodes(4);
        world.open_pipeline([1, 2, 3]);
        world.open_pipeline([2, 1, 3]);
        world.silence(3, DEAD_AFTER);
        assert!(matches!(plan(&mut world)[..], [PipelineAction::Create { .. }]));
        world.allocate_pipeline([1, 2, 4]);
        assert_eq!(plan(&mut world), []);
    }

    #[test]
    fn a_stale_member_does_not_close_a_pipeline_even_if_another_could_replace_it() {
        let mut world = World::with_datanodes(4);
        let old = world.open_pipeline([1, 2, 3]);
        let other = world.open_pipeline([1, 2, 4]);
        world.silence(3, STALE_AFTER);
        let actions = plan(&mut world);
        assert!(
            !actions.contains(&PipelineAction::Close(old))
                && !actions.contains(&PipelineAction::Close(other)),
            "{actions:?}"
        );
    }

    #[test]
    fn a_closing_pipeline_stays_until_its_living_members_have_closed_their_replicas() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.written_container(pipeline);
        world.close_pipeline(pipeline);
        assert_eq!(plan_for(&mut world, pipeline), []);
        world.hold(1, container, ReplicaPhase::Closed, 9);
        world.finish(container, 9);
        assert_eq!(
            plan_for(&mut world, pipeline),
            [],
            "members 2 and 3 have not applied the closing entry"
        );
        world.hold(2, container, ReplicaPhase::Closed, 9);
        world.silence(3, DEAD_AFTER);
        assert_eq!(plan_for(&mut world, pipeline), [PipelineAction::Remove(pipeline)]);
    }

    #[test]
    fn a_pipeline_without_a_majority_is_waited_for_and_then_quasi_closed() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        world.written_container(pipeline);
        world.close_pipeline(pipeline);
        world.silence(3, DEAD_AFTER);
        world.silence(2, DEAD_AFTER);
        assert_eq!(plan_for(&mut world, pipeline), [], "they may return with acknowledged data");
        world.pass_time_without(&[2, 3], QUASI_CLOSE_AFTER);
        assert_eq!(plan_for(&mut world, pipeline), [PipelineAction::Remove(pipeline)]);
    }

    #[test]
    fn new_pipelines_wait_until_the_cluster_view_is_complete() {
        let mut world = World::with_datanodes(4);
        world.new_leader();
        for datanode in 1..=3 {
            world.report(datanode, Scope::Everything, []);
        }
        assert_eq!(
            plan(&mut world),
            [],
            "the fourth datanode may serve pipelines that the leader does not know yet"
        );
        world.pass_time_without(&[4], DEAD_AFTER);
        assert_eq!(plan(&mut world), [create([1, 2, 3])]);
    }

    #[test]
    fn members_are_on_different_racks_if_possible() {
        let mut world = World::with_racks(&["/a", "/a", "/a", "/b"]);
        assert_eq!(plan(&mut world), [create([1, 4, 2])]);
    }

    #[test]
    fn leaders_are_spread_over_the_members() {
        let mut world = World::with_datanodes(3);
        world.open_pipeline([1, 2, 3]);
        let two = PipelinePolicy { per_datanode: 2, ..policy([Replication::Three]) };
        assert_eq!(plan_by(&mut world, &two), [create([2, 1, 3])]);
    }

    /// Returns the planned changes to one existing pipeline.
    fn plan_for(world: &mut World, pipeline: PipelineId) -> Vec<PipelineAction> {
        let is_about = |action: &PipelineAction| match action {
            PipelineAction::Create { .. } => false,
            PipelineAction::Open(id) | PipelineAction::Close(id) | PipelineAction::Remove(id) => {
                *id == pipeline
            }
        };
        plan(world).into_iter().filter(is_about).collect()
    }

    #[test]
    fn a_full_datanode_in_every_pipeline_causes_a_new_one_without_it() {
        let mut world = World::with_datanodes(4);
        world.open_pipeline([1, 2, 3]);
        world.open_pipeline([1, 3, 4]);
        assert_eq!(plan(&mut world), []);
        world.set_remaining(1, 0);
        let actions = plan(&mut world);
        let [PipelineAction::Create { members, .. }] = &actions[..] else { panic!("{actions:?}") };
        assert!(!members.contains(&DatanodeId(1)));
        world.set_remaining(2, 0);
        assert_eq!(plan(&mut world), [], "no three datanodes have room");
    }
}
