//! Skips a range of ids of every kind, so that ids from lost log entries are not assigned again.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};

use super::Change;
use crate::rows::{ContainerRow, Counters, PipelineRow, all, get, put, unfinished_in};

/// Skips ids of every kind, including the next block ids of each container that is being written.
///
/// The tail of the log can be lost: after `trioxide repair wal`, or if a disk loses writes that it
/// had confirmed as synced. The OM and the datanodes still use the ids from the lost entries. If
/// another object got the same block, deleting one object would destroy the other.
///
/// A lost log tail cannot be detected from the surviving entries, so every new leader proposes this
/// command before assigning ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct SkipIds {
    #[n(0)]
    count: u64,
}

impl SkipIds {
    /// Minimum number of ids to skip. This exceeds what any lost log tail could have assigned, yet
    /// leaves enough id space for over a billion leader changes.
    pub const MIN: u64 = 1 << 30;

    /// Chooses how many ids to skip: at least [`Self::MIN`], and less than twice as many. The
    /// number must be random. The lost entries may have skipped ids too, and skipping the same
    /// number again would lead to the same ids.
    pub fn new(random: u64) -> Self {
        Self { count: Self::MIN + random % Self::MIN }
    }
}

impl Change for SkipIds {
    type Outcome = ();

    fn apply(self, tables: &mut dyn WriteTables) -> Result<(), StorageFault> {
        let mut counters = Counters::read(tables)?;
        counters.skip(self.count);
        counters.write(tables)?;
        for (pipeline, _) in all::<PipelineRow>(tables)? {
            for container in unfinished_in(tables, pipeline)? {
                if let Some(mut row) = get::<ContainerRow>(tables, container)? {
                    row.next_local += self.count;
                    put(tables, container, &row);
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tables::MemoryTables;
    use types::{BlockId, DatanodeId, Replication};

    use super::*;
    use crate::commands::testing::{cluster, open_container, open_pipeline, registration};
    use crate::commands::{AllocateBlocks, CreatePipeline, DeleteBlocks, Slot, SlotShare};

    /// Assigns ids of every kind and returns them: datanode, pipeline, Raft member, container,
    /// block, deletion.
    fn assign(tables: &mut MemoryTables, open: types::ContainerId) -> [u64; 6] {
        let datanode =
            registration("new").apply(tables).expect("applies").expect("the name is unused");
        let create = CreatePipeline { replication: Replication::One, members: vec![DatanodeId(1)] };
        let pipeline = create.apply(tables).expect("applies").expect("created");
        let row = get::<PipelineRow>(tables, pipeline).expect("reads").expect("the row exists");
        let old =
            get::<ContainerRow>(tables, open).expect("reads").expect("the row exists").pipeline;
        let shares = [Slot::Container(open), Slot::New(old)];
        let shares = shares.map(|slot| SlotShare { slot, count: 1 }).to_vec();
        let leased = AllocateBlocks { shares }.apply(tables).expect("applies").expect("open");
        let blocks = vec![BlockId { container: open, local: leased[0].first }];
        assert_eq!(DeleteBlocks { blocks }.apply(tables).expect("applies"), 1);
        let deletion = all::<crate::rows::DeletionRow>(tables).expect("reads");
        let deletion = deletion.last().expect("one").0;
        let member = row.members[0].member.0;
        [datanode.0, pipeline.0, member, leased[1].container.0, leased[0].first, deletion]
    }

    #[test]
    fn ids_from_lost_entries_are_not_assigned_again() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let open = open_container(&mut tables, pipeline);
        let mut without_the_lost_entries = tables.clone();
        SkipIds::new(1).apply(&mut tables).expect("applies");
        let lost = assign(&mut tables, open);

        SkipIds::new(1_000).apply(&mut without_the_lost_entries).expect("applies");
        let assigned = assign(&mut without_the_lost_entries, open);
        for (kind, (lost, assigned)) in lost.iter().zip(assigned).enumerate() {
            assert_ne!(*lost, assigned, "kind {kind}");
        }
        let violations = crate::invariants::violations(&without_the_lost_entries);
        assert_eq!(violations.expect("reads"), [""; 0]);
    }
}
