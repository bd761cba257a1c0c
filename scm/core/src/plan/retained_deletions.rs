//! Plans what happens to deletions that an absent replica may have missed.
//!
//! A deletion does not wait for a dead datanode or a failed disk whose replica has been replaced.
//! That replica can return with the deleted blocks, and can then be copied. The SCM therefore
//! retains every finished deletion for a while, and repeats it when a replica appears that has not
//! carried it out. Repeating a deletion is always safe, because block ids are never reused.

use std::collections::BTreeSet;

use tables::{ReadTables, StorageFault};
use types::{ContainerId, Millis, Timestamp};

use crate::cluster_view::{ClusterView, Health, Nodes};
use crate::commands::ReleaseDeletions;
use crate::rows::{
    ContainerPhase, ContainerRow, RetainedDeletionRow, ScanControl, for_each_row, get,
};

/// How long a deletion is retained while a datanode or a disk is absent: enough for a repair after
/// a long weekend. Without a limit, the table would grow forever if a datanode never returns.
pub const RETENTION: Millis = Millis(4 * 24 * 3600 * 1000);

/// How long a deletion is retained even if nothing seems to be absent. A datanode that has just
/// stopped still counts as healthy, and it may have a replica that it has not reported yet.
const MIN_RETENTION: Millis = Millis(10 * 60 * 1000);

/// Whether the leader gets reports from all datanodes and disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Visibility {
    Complete,
    Partial,
}

impl Visibility {
    pub fn new(nodes: &Nodes, failed_disks: usize) -> Self {
        // A retired datanode does not return with its disks.
        let all_report =
            nodes.0.values().all(|one| one.health == Health::Healthy || one.is_retired);
        if all_report && failed_disks == 0 { Self::Complete } else { Self::Partial }
    }
}

/// State of the cluster in which retained deletions are reviewed.
#[derive(Debug, Clone, Copy)]
pub struct Review<'a> {
    pub view: &'a ClusterView,
    pub nodes: &'a Nodes,
    /// Containers that are being copied to another datanode.
    pub copying: &'a BTreeSet<ContainerId>,
    pub visibility: Visibility,
    pub now: Timestamp,
}

/// Reviews at most `max_rows` deletions from `cursor` on, and moves the cursor past them. After
/// the last row, the cursor returns to the start.
pub fn plan_retained(
    tables: &dyn ReadTables,
    review: Review<'_>,
    cursor: &mut u64,
    max_rows: usize,
) -> Result<ReleaseDeletions, StorageFault> {
    let mut rows = Vec::new();
    for_each_row::<RetainedDeletionRow>(tables, std::mem::take(cursor), |transaction, row| {
        if rows.len() == max_rows {
            *cursor = transaction;
            return ScanControl::Stop;
        }
        rows.push((transaction, row));
        ScanControl::Continue
    })?;
    let mut plan = ReleaseDeletions::default();
    for (transaction, RetainedDeletionRow { deletion, until }) in rows {
        let container = get::<ContainerRow>(tables, deletion.container)?;
        let exists = container.is_some_and(|row| row.phase != ContainerPhase::Deleted);
        let is_missed = review.view.replicas(deletion.container).any(|(datanode, replica)| {
            !review.nodes.is_dead(datanode) && !deletion.is_done(datanode, replica.id)
        });
        let finished = until - RETENTION;
        let is_done_everywhere = review.visibility == Visibility::Complete
            && review.now >= finished + MIN_RETENTION
            && !review.copying.contains(&deletion.container);
        if exists && is_missed {
            plan.repeat.push(transaction);
        } else if !exists || is_done_everywhere || review.now >= until {
            plan.forget.push(transaction);
        }
    }
    Ok(plan)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_view::ReplicaPhase;
    use crate::commands::{Change, RetainDeletions};
    use crate::plan::testing::{DEAD_AFTER, World};
    use crate::rows::{DeletionRow, all};

    /// Expiry of the deletions, which are finished at time 0.
    const UNTIL: Timestamp = Timestamp(RETENTION.0);

    /// Returns a cluster in which datanode 3 is dead and has missed the deletions 1 to 3.
    fn with_missed_deletions() -> (World, ContainerId) {
        let mut world = World::with_datanodes(5);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.silence(3, DEAD_AFTER);
        world.hold(4, container, ReplicaPhase::Closed, 7);
        for number in 1..=3 {
            world.delete_block(container, number);
            world.acknowledge(number, &[1, 2, 4]);
        }
        let retain = RetainDeletions { transactions: vec![1, 2, 3], until: UNTIL };
        retain.apply(&mut world.tables).expect("applies");
        (world, container)
    }

    fn plan_from(world: &World, cursor: &mut u64, failed: usize, now: u64) -> ReleaseDeletions {
        let nodes = world.nodes();
        let review = Review {
            view: &world.view,
            nodes: &nodes,
            copying: &BTreeSet::new(),
            visibility: Visibility::new(&nodes, failed),
            now: Timestamp(now),
        };
        plan_retained(&world.tables, review, cursor, 2).expect("reads")
    }

    fn plan(world: &World) -> ReleaseDeletions {
        plan_from(world, &mut 0, 0, MIN_RETENTION.0)
    }

    #[test]
    fn a_deletion_is_repeated_when_the_replica_returns_even_under_a_new_leader() {
        let (mut world, _) = with_missed_deletions();
        assert!(plan(&world).is_empty());
        world.new_leader();
        assert!(plan(&world).is_empty(), "no datanode has reported yet");
        world.report_all();
        plan(&world).apply(&mut world.tables).expect("applies");
        let pending = all::<DeletionRow>(&world.tables).expect("reads");
        assert!(pending.len() == 2 && pending.iter().all(|(_, row)| row.done.is_empty()));
        assert_eq!(plan(&world).repeat, [3]);
    }

    #[test]
    fn a_deletion_is_repeated_for_a_new_copy() {
        let (mut world, container) = with_missed_deletions();
        world.hold(5, container, ReplicaPhase::Closed, 7);
        assert_eq!(plan(&world).repeat, [1, 2]);
    }

    #[test]
    fn a_deletion_is_repeated_for_a_new_copy_on_a_datanode_that_had_acknowledged_it() {
        let (mut world, container) = with_missed_deletions();
        assert!(plan(&world).is_empty());
        world.copy_again(4, container);
        assert_eq!(plan(&world).repeat, [1, 2]);
    }

    #[test]
    fn a_deletion_is_forgotten_when_all_datanodes_and_disks_are_back() {
        let (mut world, _) = with_missed_deletions();
        world.report(3, crate::cluster_view::Scope::Everything, []);
        assert!(plan_from(&world, &mut 0, 1, MIN_RETENTION.0).is_empty(), "a disk has failed");
        assert_eq!(plan(&world).forget, [1, 2]);
    }

    #[test]
    fn a_deletion_is_repeated_for_a_replica_that_a_healthy_datanode_reports_late() {
        let (mut world, container) = with_missed_deletions();
        world.report(3, crate::cluster_view::Scope::Everything, []);
        assert!(plan_from(&world, &mut 0, 0, MIN_RETENTION.0 - 1).is_empty());
        world.hold(3, container, ReplicaPhase::Closed, 7);
        assert_eq!(plan(&world).repeat, [1, 2]);
    }

    #[test]
    fn the_passes_forget_all_expired_deletions_and_start_again() {
        let (mut world, _) = with_missed_deletions();
        let mut cursor = 0;
        assert_eq!(plan_from(&world, &mut cursor, 0, UNTIL.0).forget, [1, 2]);
        plan_from(&world, &mut cursor, 0, UNTIL.0).apply(&mut world.tables).expect("applies");
        assert_eq!(cursor, 0);
        assert_eq!(all::<RetainedDeletionRow>(&world.tables).expect("reads").len(), 2);
    }
}
