//! Plans which datanodes must still delete blocks, and which deletions are finished.

use std::collections::{BTreeMap, BTreeSet};

use tables::{ReadTables, StorageFault};
use types::{BlockId, ContainerId, DatanodeId, Millis};

use crate::cluster_view::{ClusterView, Nodes};
use crate::rows::{ContainerPhase, ContainerRow, DeletionRow, ScanControl, for_each_row, get};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeletionPolicy {
    /// Maximum number of rows to read per pass. The next pass resumes where this one stopped.
    pub rows_per_pass: usize,
    /// Maximum number of in-flight deletions per datanode.
    pub per_datanode: usize,
    /// Time after which an unacknowledged command is resent.
    pub repeat_after: Millis,
}

/// Deletion commands that datanodes have not acknowledged yet, and the position at which the next
/// pass starts. Kept only in memory, because a new leader sends the commands again.
#[derive(Debug, Clone, Default)]
pub struct PendingDeletions {
    ordered: BTreeMap<DatanodeId, BTreeMap<u64, Ordered>>,
    cursor: u64,
    /// Running block count of the current scan, which can take several passes.
    counting: u64,
    /// Number of blocks that the last complete scan found.
    blocks: u64,
}

#[derive(Debug, Clone)]
struct Ordered {
    blocks: Vec<BlockId>,
    since: Millis,
    is_sent: bool,
}

impl PendingDeletions {
    /// Returns the deletions that have not been sent to this datanode yet, and marks them as sent.
    pub fn orders_for(&mut self, datanode: DatanodeId) -> Vec<(u64, Vec<BlockId>)> {
        let Some(ordered) = self.ordered.get_mut(&datanode) else {
            return Vec::new();
        };
        let mut orders = Vec::new();
        for (transaction, ordered) in ordered.iter_mut().filter(|(_, ordered)| !ordered.is_sent) {
            ordered.is_sent = true;
            orders.push((*transaction, ordered.blocks.clone()));
        }
        orders
    }

    /// Records that the datanode has carried out these deletions.
    pub fn acknowledged(&mut self, datanode: DatanodeId, transactions: &[u64]) {
        if let Some(ordered) = self.ordered.get_mut(&datanode) {
            ordered.retain(|transaction, _| !transactions.contains(transaction));
        }
    }

    /// Forgets the commands sent to a datanode that has just restarted, because its new process has
    /// not received them.
    pub fn forget(&mut self, datanode: DatanodeId) {
        self.ordered.remove(&datanode);
    }

    /// Returns the number of blocks awaiting deletion as of the last complete scan.
    pub fn blocks(&self) -> u64 {
        self.blocks
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeletionPlan {
    pub finished: Vec<u64>,
    /// Number of new commands in this pass.
    pub ordered: usize,
    /// Whether unread rows remain.
    pub has_more: bool,
}

/// Scans the next batch of deletions, generates datanode commands for them, and returns the
/// finished deletions. `copying` lists containers that are being copied to another datanode. Their
/// deletions stay pending, because the new replica may still contain the blocks.
pub fn plan_deletions(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    copying: &BTreeSet<ContainerId>,
    deleting: &mut PendingDeletions,
    policy: DeletionPolicy,
) -> Result<DeletionPlan, StorageFault> {
    let now = view.now();
    for ordered in deleting.ordered.values_mut() {
        ordered.retain(|_, ordered| now.0.saturating_sub(ordered.since.0) < policy.repeat_after.0);
    }
    if deleting.cursor == 0 {
        deleting.counting = 0;
    }
    let mut rows = Vec::new();
    let mut has_more = false;
    for_each_row::<DeletionRow>(tables, deleting.cursor, |transaction, row| {
        if rows.len() == policy.rows_per_pass {
            has_more = true;
            return ScanControl::Stop;
        }
        rows.push((transaction, row));
        ScanControl::Continue
    })?;
    let mut plan = DeletionPlan { has_more, ..DeletionPlan::default() };
    for (transaction, row) in &rows {
        deleting.counting += row.blocks.len() as u64;
        if plan_one(*transaction, row, tables, view, nodes, copying, deleting, policy, &mut plan)?
            == Owed::Nothing
        {
            plan.finished.push(*transaction);
        }
    }
    match rows.last() {
        Some((last, _)) if has_more => deleting.cursor = last + 1,
        _ => (deleting.cursor, deleting.blocks) = (0, deleting.counting),
    }
    Ok(plan)
}

#[derive(Debug, PartialEq, Eq)]
enum Owed {
    Nothing,
    Something,
}

#[expect(
    clippy::too_many_arguments,
    reason = "one step of `plan_deletions`, with all of its parameters"
)]
fn plan_one(
    transaction: u64,
    row: &DeletionRow,
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    copying: &BTreeSet<ContainerId>,
    deleting: &mut PendingDeletions,
    policy: DeletionPolicy,
    plan: &mut DeletionPlan,
) -> Result<Owed, StorageFault> {
    let container = get::<ContainerRow>(tables, row.container)?
        .filter(|row| row.phase != ContainerPhase::Deleted);
    let Some(container) = container else {
        return Ok(Owed::Nothing);
    };
    let mut holders = 0;
    let mut owing = 0;
    // Include damaged replicas, because they still contain the blocks.
    for (datanode, replica) in
        view.replicas(row.container).filter(|(datanode, _)| !nodes.is_dead(*datanode))
    {
        holders += 1;
        if row.is_done(datanode, replica.id) {
            continue;
        }
        owing += 1;
        let ordered = deleting.ordered.entry(datanode).or_default();
        if nodes.is_healthy(datanode)
            && ordered.len() < policy.per_datanode
            && !ordered.contains_key(&transaction)
        {
            let blocks = row
                .blocks
                .iter()
                .map(|local| BlockId { container: row.container, local: *local })
                .collect();
            ordered.insert(transaction, Ordered { blocks, since: view.now(), is_sent: false });
            plan.ordered += 1;
        }
    }
    // Keep the deletion pending while a replica is missing. Both the replacement and the missing
    // replica, should its datanode return, must still delete the blocks.
    let is_settled = holders >= container.replication.copies()
        && owing == 0
        && !copying.contains(&row.container);
    Ok(if is_settled && nodes.is_complete() { Owed::Nothing } else { Owed::Something })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_view::ReplicaPhase;
    use crate::plan::testing::{DEAD_AFTER, World};

    const POLICY: DeletionPolicy =
        DeletionPolicy { rows_per_pass: 10, per_datanode: 5, repeat_after: Millis(10_000) };

    fn plan(world: &World, deleting: &mut PendingDeletions) -> DeletionPlan {
        let copying = BTreeSet::new();
        plan_deletions(&world.tables, &world.view, &world.nodes(), &copying, deleting, POLICY)
            .expect("reads")
    }

    fn orders(deleting: &mut PendingDeletions, datanode: u64) -> Vec<u64> {
        deleting
            .orders_for(DatanodeId(datanode))
            .into_iter()
            .map(|(transaction, _)| transaction)
            .collect()
    }

    #[test]
    fn each_holder_gets_an_order_once_until_its_acknowledgement_is_overdue() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.delete_block(container, 1);
        let mut deleting = PendingDeletions::default();
        assert_eq!(plan(&world, &mut deleting).ordered, 3);
        assert_eq!(orders(&mut deleting, 2), [1]);
        assert_eq!(orders(&mut deleting, 2), [0u64; 0]);
        assert_eq!(plan(&world, &mut deleting).ordered, 0);
        world.pass_time(POLICY.repeat_after);
        assert_eq!(plan(&world, &mut deleting).ordered, 3);
        assert_eq!(orders(&mut deleting, 2), [1]);
    }

    #[test]
    fn a_deletion_is_finished_when_the_full_number_of_replicas_has_acknowledged_it() {
        let mut world = World::with_datanodes(4);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.delete_block(container, 1);
        let mut deleting = PendingDeletions::default();
        world.acknowledge(1, &[1, 2]);
        assert_eq!(plan(&world, &mut deleting).finished, [0u64; 0]);
        world.silence(3, DEAD_AFTER);
        assert_eq!(
            plan(&world, &mut deleting).finished,
            [0u64; 0],
            "the third replica has not been replaced yet"
        );
        world.hold(4, container, ReplicaPhase::Closed, 7);
        let after = plan(&world, &mut deleting);
        assert_eq!(after.finished, [0u64; 0], "the replacement replica still has the block");
        assert_eq!(orders(&mut deleting, 4), [1]);
        world.acknowledge(1, &[4]);
        assert_eq!(plan(&world, &mut deleting).finished, [1]);
    }

    #[test]
    fn an_acknowledgement_does_not_cover_a_later_copy_on_the_same_datanode() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.delete_block(container, 1);
        world.acknowledge(1, &[1, 2]);
        world.copy_again(1, container);
        world.acknowledge(1, &[3]);
        let mut deleting = PendingDeletions::default();
        assert_eq!(plan(&world, &mut deleting).finished, [0u64; 0]);
        assert_eq!(orders(&mut deleting, 1), [1]);
        world.acknowledge(1, &[1]);
        assert_eq!(plan(&world, &mut deleting).finished, [1]);
    }

    #[test]
    fn blocks_of_damaged_replicas_are_deleted_too() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.hold(1, container, ReplicaPhase::Unhealthy, 7);
        world.hold_damaged(2, container, 1);
        world.delete_block(container, 1);
        let mut deleting = PendingDeletions::default();
        assert_eq!(plan(&world, &mut deleting).ordered, 3);
        world.acknowledge(1, &[1, 2, 3]);
        assert_eq!(plan(&world, &mut deleting).finished, [1]);
    }

    #[test]
    fn a_busy_datanode_gets_no_more_orders_and_later_rows_are_still_read() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 40);
        for local in 1..=25 {
            world.delete_block(container, local);
        }
        let mut deleting = PendingDeletions::default();
        assert!(plan(&world, &mut deleting).has_more);
        assert_eq!(orders(&mut deleting, 1), [1, 2, 3, 4, 5]);
        world.acknowledge(25, &[1, 2, 3]);
        assert!(plan(&world, &mut deleting).has_more);
        assert_eq!(plan(&world, &mut deleting).finished, [25]);
        assert_eq!(deleting.blocks(), 25);
    }

    #[test]
    fn deletions_of_a_dropped_container_are_finished() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.delete_block(container, 1);
        world.drop_container(container);
        assert_eq!(plan(&world, &mut PendingDeletions::default()).finished, [1]);
    }
}
