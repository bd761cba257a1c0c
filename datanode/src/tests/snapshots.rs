//! Tests of snapshots, which transfer a pipeline's state from one member to another.

use datanode_core::rows::BlockState;
use raft_node::{Progress, StateMachine};

use super::damage::flip_header;
use super::model::{Disk, Entry};
use super::rig::{CONTAINER, content};

fn put(local: u64) -> Entry {
    Entry::Put { local, content: content(local, 10), is_inline: true }
}

#[tokio::test]
async fn after_a_snapshot_exactly_its_blocks_are_committed() {
    let dirs =
        [tempfile::tempdir().expect("a directory"), tempfile::tempdir().expect("a directory")];
    let [from, to] = dirs.each_ref().map(|dir| Disk::open(dir.path(), &[]));
    for local in 0..1000 {
        from.apply(local + 1, &put(local * 2));
    }
    // The snapshot contains the even block numbers up to 1998, so only the first two of these
    // blocks are in it.
    for (index, local) in (1..).zip([10, 1998, 3, 801, 1997, 1999, 5000]) {
        to.apply(index, &put(local));
    }
    let (_, mut source) = from.machine.snapshot().expect("pins");
    let mut sink = to.machine.install().expect("begins");
    let mut frames = 0;
    while let Some(frame) = source.next_frame().expect("reads") {
        sink.frame(&frame).expect("takes");
        frames += 1;
    }
    assert!(frames > 3, "{frames} frames");
    assert_eq!(to.container().row().blocks, 7, "nothing changes before the end");
    sink.finish(Progress::default()).expect("installs");
    let (rows, _) = to.container().blocks(0, 10_000).expect("reads");
    let committed = rows.iter().filter(|(_, row)| row.is_committed());
    let stored = committed.clone().filter(|(_, row)| row.state == BlockState::Stored);
    assert_eq!(
        committed.map(|(local, _)| *local).collect::<Vec<_>>(),
        (0..1000).map(|i| i * 2).collect::<Vec<_>>()
    );
    assert_eq!(stored.map(|(local, _)| *local).collect::<Vec<_>>(), [10, 1998]);
    assert_eq!(to.container().row().missing, 998);
    let names = std::fs::read_dir(dirs[1].path())
        .expect("lists")
        .map(|entry| entry.expect("listed").file_name());
    assert!(
        names.into_iter().all(|name| !name.to_string_lossy().starts_with("snapshot")),
        "no file is left"
    );
}

#[tokio::test]
async fn a_snapshot_from_a_replica_that_lacks_blocks_deletes_none() {
    let dirs =
        [tempfile::tempdir().expect("a directory"), tempfile::tempdir().expect("a directory")];
    let block = |local: u64| Entry::Put { local, content: content(local, 3000), is_inline: true };
    for dir in &dirs {
        let disk = Disk::open(dir.path(), &[]);
        for local in 1..=3 {
            disk.apply(local, &block(local));
        }
        disk.machine.flush_to(Vec::new(), 3).expect("flushes");
    }
    let file = dirs[0].path().join(format!("containers/{}.data", CONTAINER.0));
    flip_header(&file, &content(2, 3000)[..64]);
    assert_eq!(crate::rebuild_index(dirs[0].path()).expect("rebuilt").lacking, [CONTAINER]);
    let [from, to] = dirs.each_ref().map(|dir| Disk::open(dir.path(), &[]));
    let (_, mut source) = from.machine.snapshot().expect("pins");
    let mut sink = to.machine.install().expect("begins");
    while let Some(frame) = source.next_frame().expect("reads") {
        sink.frame(&frame).expect("takes");
    }
    sink.finish(Progress::default()).expect("installs");
    assert_eq!(to.read(2).await.expect("reads").as_deref(), Some(&content(2, 3000)[..]));
    assert!(
        to.container().row().lacks_blocks,
        "the receiver inherits `lacks_blocks` from the source"
    );
}
