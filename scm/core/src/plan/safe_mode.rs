//! Decides whether writes may begin after startup.

use std::fmt;

use tables::{ReadTables, StorageFault};

use crate::cluster_view::{ClusterView, Nodes};
use crate::plan::leases::writable;
use crate::rows::{
    ContainerPhase, ContainerRow, PipelinePhase, PipelineRow, ScanControl, all, for_each_row,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SafeModePolicy {
    /// Fraction of written containers for which a replica must have been reported, in basis points.
    pub containers_per_10_000: u32,
    /// Number of datanodes that must have sent a full report.
    pub datanodes: u32,
}

/// An unmet precondition for leaving safe mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SafeModeCondition {
    Datanodes { reported: usize, wanted: usize },
    Containers { reported: u64, wanted: u64 },
    Pipeline,
}

impl fmt::Display for SafeModeCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Datanodes { reported, wanted } => {
                write!(f, "{reported} of {wanted} datanodes have reported")
            }
            Self::Containers { reported, wanted } => {
                write!(f, "{reported} of {wanted} containers have a reported replica")
            }
            Self::Pipeline => f.write_str("no open pipeline has a majority of healthy members"),
        }
    }
}

/// Returns the conditions that are not met yet. Safe mode ends when there are none.
pub fn awaited(
    tables: &dyn ReadTables,
    view: &ClusterView,
    nodes: &Nodes,
    policy: SafeModePolicy,
) -> Result<Vec<SafeModeCondition>, StorageFault> {
    let mut missing = Vec::new();
    let reported = nodes.0.values().filter(|node| node.reported_in_full).count();
    let wanted = policy.datanodes as usize;
    if reported < wanted {
        missing.push(SafeModeCondition::Datanodes { reported, wanted });
    }
    // Once every datanode has reported, there is no point in waiting longer. Any replicas still
    // missing need operator attention but should not block writes.
    let all_have_reported = !nodes.0.is_empty()
        && nodes.0.values().all(|node| node.reported_in_full || node.is_retired);
    if !all_have_reported {
        let (mut known, mut reported) = (0u64, 0u64);
        for_each_row::<ContainerRow>(tables, types::ContainerId(0), |id, row| {
            if row.was_reported && row.phase != ContainerPhase::Deleted {
                known += 1;
                reported += u64::from(view.replicas(id).next().is_some());
            }
            ScanControl::Continue
        })?;
        let wanted =
            (u128::from(known) * u128::from(policy.containers_per_10_000)).div_ceil(10_000);
        let wanted = u64::try_from(wanted).unwrap_or(u64::MAX);
        if reported < wanted {
            missing.push(SafeModeCondition::Containers { reported, wanted });
        }
    }
    let can_write = all::<PipelineRow>(tables)?
        .iter()
        .any(|(id, row)| row.phase == PipelinePhase::Open && writable(*id, row, nodes).is_some());
    if !can_write {
        missing.push(SafeModeCondition::Pipeline);
    }
    Ok(missing)
}

#[cfg(test)]
mod tests {
    use types::{DatanodeId, Millis};

    use super::*;
    use crate::cluster_view::{ReplicaPhase, Scope};
    use crate::plan::testing::World;

    const POLICY: SafeModePolicy = SafeModePolicy { containers_per_10_000: 9990, datanodes: 2 };

    fn awaited_in(world: &World) -> Vec<SafeModeCondition> {
        awaited(&world.tables, &world.view, &world.nodes(), POLICY).expect("reads")
    }

    #[test]
    fn an_empty_cluster_waits_for_datanodes_and_a_pipeline() {
        let mut world = World::with_datanodes(3);
        world.new_leader();
        assert_eq!(
            awaited_in(&world),
            [SafeModeCondition::Datanodes { reported: 0, wanted: 2 }, SafeModeCondition::Pipeline]
        );
        world.report_all();
        world.open_pipeline([1, 2, 3]);
        assert_eq!(awaited_in(&world), []);
    }

    #[test]
    fn a_new_leader_waits_until_written_containers_have_been_reported() {
        let mut world = World::with_datanodes(4);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.new_leader();
        world.report(1, Scope::Everything, []);
        world.report(4, Scope::Everything, []);
        world.report(3, Scope::Everything, []);
        assert_eq!(awaited_in(&world), [SafeModeCondition::Containers { reported: 0, wanted: 1 }]);
        world.report(2, Scope::Everything, [(container, ReplicaPhase::Closed, 7)]);
        assert_eq!(awaited_in(&world), []);
    }

    #[test]
    fn a_lost_container_does_not_prevent_writes_once_every_datanode_has_reported() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        world.closed_container(pipeline, 7);
        world.new_leader();
        for datanode in 1..=3 {
            world.report(datanode, Scope::Everything, []);
        }
        assert_eq!(awaited_in(&world), []);
    }

    #[test]
    fn two_of_three_datanodes_are_enough_to_allow_writes() {
        let mut world = World::with_datanodes(3);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        world.new_leader();
        world.advance(Millis(500));
        for datanode in 1..=2 {
            world.report(datanode, Scope::Everything, [(container, ReplicaPhase::Closed, 7)]);
        }
        assert_eq!(awaited_in(&world), []);
        assert!(!world.nodes().is_healthy(DatanodeId(3)));
    }
}
