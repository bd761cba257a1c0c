//! Tests of an SCM whose log has lost its last entries.

use std::collections::BTreeSet;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::harness::{Cluster, cx, quick};
use raft_node::repair_wal;
use scm::Config;
use scm_api::{BlockRange, ContainerPageRequest, ContainerState, LocateContainers, Scm};
use types::{BlockId, ContainerId};

/// Files of a stopped SCM.
struct Saved {
    tables: Vec<u8>,
    segment: PathBuf,
    /// Length of the used part of the segment.
    end: u64,
}

impl Saved {
    fn new(dir: &Path) -> Self {
        let segments = std::fs::read_dir(dir.join("log")).expect("a directory");
        let segments = segments.map(|entry| entry.expect("an entry").path());
        let segment = segments
            .filter(|path| path.extension().is_some_and(|extension| extension == "seg"))
            .max()
            .expect("a segment");
        let bytes = std::fs::read(&segment).expect("reads");
        let end = bytes.iter().rposition(|byte| *byte != 0).expect("entries") as u64 + 1;
        Self { tables: std::fs::read(dir.join("scm.redb")).expect("reads"), segment, end }
    }

    /// Restores the saved tables, overwrites all later log entries with zeros, and repairs the log.
    /// Rolling back the tables is realistic: they are rarely flushed, so a real crash can also lose
    /// those entries' effects.
    fn lose_later_entries(&self, dir: &Path) {
        std::fs::write(dir.join("scm.redb"), &self.tables).expect("writes");
        let segment = std::fs::File::options().write(true).open(&self.segment).expect("opens");
        let rest = segment.metadata().expect("reads").len() - self.end;
        segment.write_all_at(&vec![0; rest as usize], self.end).expect("writes");
        let repaired = repair_wal(&dir.join("log"), true).expect("repairs");
        assert_eq!(repaired.damages.len(), 1);
    }
}

fn blocks(ranges: &[BlockRange]) -> BTreeSet<BlockId> {
    let of_range = |range: &BlockRange| {
        let (container, first) = (range.container, range.first);
        (first..first + u64::from(range.count)).map(move |local| BlockId { container, local })
    };
    ranges.iter().flat_map(of_range).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_from_lost_log_entries_stay_readable_and_are_not_leased_again() {
    let config = Config { open_containers_per_pipeline: 1, ..quick() };
    let mut cluster = Cluster::start(config).await;
    for name in ["dn1", "dn2", "dn3"] {
        cluster.add(name).await;
    }
    cluster.until_writable().await;
    let page = ContainerPageRequest { after: None, limit: 100 };
    let page = cluster.scm().containers(cx(), page).await.expect("answers");
    let old: BTreeSet<ContainerId> = page.containers.iter().map(|info| info.id).collect();
    let mut saved = None;
    cluster.restart_after(|dir| saved = Some(Saved::new(dir))).await;
    let saved = saved.expect("the SCM was stopped");

    cluster.until_writable().await;
    let (mut leased, mut new) = (BTreeSet::new(), Vec::new());
    cluster
        .until("the old containers are full, and blocks are in new ones", async |cluster| {
            new = cluster.lease(50).await.expect("writable").ranges;
            leased.extend(blocks(&new));
            let in_old = new.iter().filter(|range| old.contains(&range.container));
            let in_old: Vec<_> = in_old.map(|range| (range.container, range.pipeline)).collect();
            for (container, pipeline) in &in_old {
                cluster.write(*container, *pipeline, 5 << 30);
            }
            in_old.is_empty()
        })
        .await;
    for range in &new {
        cluster.write(range.container, range.pipeline, 1000);
    }

    cluster.restart_after(|dir| saved.lose_later_entries(dir)).await;
    cluster.until_writable().await;
    for _ in 0..5 {
        let again = blocks(&cluster.lease(100).await.expect("writable").ranges);
        assert!(leased.is_disjoint(&again), "{:?}", leased.intersection(&again).next());
    }
    let lost = new[0].container;
    cluster
        .until("the lost container is closed", async |cluster| {
            let asked = LocateContainers { containers: vec![lost] };
            let located = cluster.scm().locate_containers(cx(), asked).await.expect("answers");
            located.locations[0].replicas.len() == 3
                && cluster.container(lost).await.state == ContainerState::Closed
        })
        .await;
    assert_eq!(cluster.holders(lost).len(), 3);
}
