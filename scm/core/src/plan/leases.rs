//! Chooses the containers from which the next blocks are leased.

use std::collections::BTreeSet;

use tables::{ReadTables, StorageFault};
use types::{ContainerId, PipelineId, Replication};

use crate::cluster_view::{ClusterView, Health, Node, Nodes};
use crate::commands::{Slot, SlotShare};
use crate::rows::{
    ContainerPhase, ContainerRow, PipelinePhase, PipelineRow, all, get, unfinished_in,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeasePolicy {
    /// Number of open containers per pipeline. Keeping several open spreads the write load.
    pub open_per_pipeline: u32,
    /// Size in bytes at which block allocation from a container stops.
    pub full_at: u64,
    /// Minimum free space for a datanode to accept new blocks; see [`Space::has_room`].
    pub min_free: u64,
    /// Maximum number of containers that one lease is spread over.
    pub spread: u32,
}

/// A pipeline's write availability.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// All members are healthy and serve the pipeline.
    Full,
    /// Only a majority of the members is available. Writes succeed, but are under-replicated until
    /// the other members return.
    Majority,
}

/// Returns the pipeline's write availability, or `None` if writes would fail.
pub fn writable(id: PipelineId, row: &PipelineRow, nodes: &Nodes) -> Option<Strength> {
    let serving = row.datanodes().filter(|datanode| {
        nodes.0.get(datanode).is_some_and(|node| node.health == Health::Healthy && node.serves(id))
    });
    match serving.count() {
        count if count == row.members.len() => Some(Strength::Full),
        count if count >= row.majority() => Some(Strength::Majority),
        _ => None,
    }
}

#[derive(Debug, Clone)]
pub struct LeaseRequest {
    pub replication: Replication,
    pub count: u32,
    /// Pipelines on which a write has just failed. Used only as a last resort.
    pub exclude: BTreeSet<PipelineId>,
    /// Round-robin counter. It selects the first pipeline, so that leases rotate over all
    /// pipelines.
    pub turn: u64,
}

/// Distributes the requested number of blocks over containers. The result is empty if no pipeline
/// accepts writes.
pub fn plan_lease(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    request: &LeaseRequest,
    policy: LeasePolicy,
) -> Result<Vec<SlotShare>, StorageFault> {
    let mut candidates = Vec::new();
    for (id, row) in all::<PipelineRow>(tables)? {
        if row.phase != PipelinePhase::Open
            || row.replication != request.replication
            || !has_room(&row, nodes, policy)
        {
            continue;
        }
        if let Some(strength) = writable(id, &row, nodes) {
            candidates.push(((request.exclude.contains(&id), strength), id));
        }
    }
    let Some(best) = candidates.iter().map(|(rank, _)| *rank).min() else {
        return Ok(Vec::new());
    };
    let mut chosen: Vec<PipelineId> =
        candidates.into_iter().filter(|(rank, _)| *rank == best).map(|(_, id)| id).collect();
    let start = usize::try_from(request.turn % chosen.len() as u64).unwrap_or(0);
    chosen.rotate_left(start);
    let max = policy.spread.clamp(1, request.count.max(1)) as usize;
    let mut slots = Vec::new();
    // Interleave containers across pipelines, so that even a small lease covers as many pipelines
    // as possible.
    let by_pipeline = chosen
        .iter()
        .map(|id| slots_of(*id, tables, view, policy))
        .collect::<Result<Vec<_>, _>>()?;
    for round in 0..policy.open_per_pipeline.max(1) as usize {
        slots.extend(by_pipeline.iter().filter_map(|slots| slots.get(round)));
    }
    slots.truncate(max);
    Ok(share(request.count, &slots))
}

/// Returns a pipeline's open containers that still have space, topped up with new containers to
/// reach the configured count.
fn slots_of(
    pipeline: PipelineId,
    tables: &dyn ReadTables,
    view: &ClusterView,
    policy: LeasePolicy,
) -> Result<Vec<Slot>, StorageFault> {
    let wanted = policy.open_per_pipeline.max(1) as usize;
    let mut slots = Vec::with_capacity(wanted);
    for container in unfinished_in(tables, pipeline)? {
        if slots.len() == wanted {
            break;
        }
        let is_open = get::<ContainerRow>(tables, container)?
            .is_some_and(|row| row.phase == ContainerPhase::Open);
        if is_open && used(view, container) < policy.full_at {
            slots.push(Slot::Container(container));
        }
    }
    slots.resize(wanted, Slot::New(pipeline));
    Ok(slots)
}

fn used(view: &ClusterView, container: ContainerId) -> u64 {
    view.replicas(container).map(|(_, replica)| replica.used).max().unwrap_or(0)
}

fn has_room(row: &PipelineRow, nodes: &Nodes, policy: LeasePolicy) -> bool {
    let is_short =
        |node: &Node| node.health != Health::Dead && !node.space.has_room(policy.min_free);
    !row.datanodes().any(|datanode| nodes.0.get(&datanode).is_some_and(is_short))
}

/// Whether leases fail because the disks are full: there are open pipelines, but none has room.
pub fn is_full(
    tables: &dyn ReadTables,
    nodes: &Nodes,
    replication: Replication,
    policy: LeasePolicy,
) -> Result<bool, StorageFault> {
    let rows = all::<PipelineRow>(tables)?.into_iter().map(|(_, row)| row);
    let mut open = rows
        .filter(|row| row.phase == PipelinePhase::Open && row.replication == replication)
        .peekable();
    Ok(open.peek().is_some() && open.all(|row| !has_room(&row, nodes, policy)))
}

fn share(count: u32, slots: &[Slot]) -> Vec<SlotShare> {
    let Ok(among) = u32::try_from(slots.len()) else {
        return Vec::new();
    };
    let share = |(n, slot): (u32, &Slot)| SlotShare {
        slot: *slot,
        count: count / among + u32::from(n < count % among),
    };
    let shares: Vec<SlotShare> =
        (0..among).zip(slots).map(share).filter(|share| share.count > 0).collect();
    let shared: u32 = shares.iter().map(|share| share.count).sum();
    // Distribute the remainder over the first slots, one block each. Dropping the remainder would
    // leave the lease with fewer blocks than requested.
    assert!(slots.is_empty() || shared == count, "{shared} blocks are leased instead of {count}");
    shares
}

#[cfg(test)]
mod tests {
    use types::Millis;

    use super::*;
    use crate::cluster_view::Space;
    use crate::plan::testing::{DEAD_AFTER, STALE_AFTER, World};

    const POLICY: LeasePolicy =
        LeasePolicy { open_per_pipeline: 2, full_at: 900, min_free: 100, spread: 8 };

    fn request(count: u32) -> LeaseRequest {
        LeaseRequest { replication: Replication::Three, count, exclude: BTreeSet::new(), turn: 0 }
    }

    fn plan(world: &World, request: &LeaseRequest) -> Vec<SlotShare> {
        plan_lease(&world.tables, &world.view, &world.nodes(), request, POLICY).expect("reads")
    }

    fn pipelines(shares: &[SlotShare], world: &World) -> BTreeSet<PipelineId> {
        let pipeline_of = |share: &SlotShare| match share.slot {
            Slot::New(pipeline) => pipeline,
            Slot::Container(container) => world.container(container).pipeline,
        };
        shares.iter().map(pipeline_of).collect()
    }

    #[test]
    fn a_lease_opens_new_containers_and_the_next_one_reuses_them() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let shares = plan(&world, &request(11));
        let new = Slot::New(pipeline);
        assert_eq!(shares, [SlotShare { slot: new, count: 6 }, SlotShare { slot: new, count: 5 }]);
        let open = world.allocate(shares);
        let again: Vec<Slot> =
            plan(&world, &request(4)).into_iter().map(|share| share.slot).collect();
        assert_eq!(again, open.iter().map(|a| Slot::Container(a.container)).collect::<Vec<_>>());
    }

    #[test]
    fn a_full_container_gets_no_more_blocks() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let open = world.allocate(plan(&world, &request(2)));
        world.fill(open[0].container, 900);
        let slots: Vec<Slot> =
            plan(&world, &request(2)).into_iter().map(|share| share.slot).collect();
        assert_eq!(slots, [Slot::Container(open[1].container), Slot::New(pipeline)]);
    }

    #[test]
    fn a_complete_pipeline_is_preferred_to_one_with_only_a_majority() {
        let mut world = World::with_datanodes(4);
        let broken = world.open_pipeline([1, 2, 3]);
        let whole = world.open_pipeline([1, 2, 4]);
        assert_eq!(pipelines(&plan(&world, &request(8)), &world), BTreeSet::from([broken, whole]));
        world.silence(3, STALE_AFTER);
        assert_eq!(pipelines(&plan(&world, &request(8)), &world), BTreeSet::from([whole]));
    }

    #[test]
    fn writes_continue_while_one_of_three_datanodes_is_down() {
        let mut world = World::with_datanodes(3);
        let only = world.open_pipeline([1, 2, 3]);
        world.silence(3, DEAD_AFTER);
        assert_eq!(pipelines(&plan(&world, &request(8)), &world), BTreeSet::from([only]));
        world.silence(2, Millis(DEAD_AFTER.0));
        assert_eq!(plan(&world, &request(8)), []);
    }

    #[test]
    fn an_excluded_pipeline_is_used_only_if_there_is_no_other() {
        let mut world = World::with_datanodes(4);
        let one = world.open_pipeline([1, 2, 3]);
        let exclude = LeaseRequest { exclude: BTreeSet::from([one]), ..request(4) };
        assert_eq!(pipelines(&plan(&world, &exclude), &world), BTreeSet::from([one]));
        let other = world.open_pipeline([1, 2, 4]);
        assert_eq!(pipelines(&plan(&world, &exclude), &world), BTreeSet::from([other]));
    }

    fn full(world: &World) -> bool {
        is_full(&world.tables, &world.nodes(), Replication::Three, POLICY).expect("reads")
    }

    #[test]
    fn a_pipeline_with_a_full_datanode_takes_no_new_blocks() {
        let mut world = World::with_datanodes(4);
        assert!(!full(&world), "without a pipeline, nothing is full");
        world.open_pipeline([1, 2, 3]);
        world.set_remaining(2, 99);
        assert_eq!(plan(&world, &request(4)), []);
        assert!(full(&world));
        let other = world.open_pipeline([1, 3, 4]);
        assert_eq!(pipelines(&plan(&world, &request(4)), &world), BTreeSet::from([other]));
        assert!(!full(&world));
    }

    #[test]
    fn a_small_disk_takes_blocks_until_a_sixteenth_is_left() {
        let space = |capacity, remaining| Space { capacity, used: 0, remaining };
        let (mib, min_free) = (1 << 20, 256 << 20);
        assert!(
            space(272 * mib, 17 * mib).has_room(min_free)
                && !space(272 * mib, 16 * mib).has_room(min_free)
        );
        assert!(
            space(1 << 40, 256 * mib).has_room(min_free)
                && !space(1 << 40, 255 * mib).has_room(min_free)
        );
        assert!(Space::default().has_room(min_free), "its space is not known yet");
    }

    #[test]
    fn small_leases_rotate_over_the_pipelines() {
        let mut world = World::with_datanodes(4);
        let first = world.open_pipeline([1, 2, 3]);
        let second = world.open_pipeline([1, 2, 4]);
        let of = |turn| pipelines(&plan(&world, &LeaseRequest { turn, ..request(1) }), &world);
        assert_eq!(
            (of(0), of(1), of(2)),
            (BTreeSet::from([first]), BTreeSet::from([second]), BTreeSet::from([first]))
        );
    }
}
