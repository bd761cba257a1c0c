//! Rows and files that cannot be read.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use datanode_core::rows::{block_key, number_key};
use redb::{Database, TableDefinition};
use runtime::Reconcile;

use super::model::{Disk, Entry};
use super::rig::*;
use crate::background::scrub::Scrub;
use crate::disk::{EIO, Need, Step};

/// Stores blocks 1 and 2, then stops the datanode.
async fn prepare(world: &World, dir: &Path) {
    let node = world.start("dn1", dir).await;
    world.pipeline(&[&node]).await;
    for local in [1, 2] {
        write(&world.client(), &[&node], local, &content(local, 5000)).await.expect("written");
    }
    node.stop().await;
}

fn damage_row(disk: &Path, table: &str, key: &[u8]) {
    let index = Database::open(disk.join("index.redb")).expect("opens");
    let change = index.begin_write().expect("begins");
    let table = TableDefinition::<&[u8], &[u8]>::new(table);
    change.open_table(table).expect("opens").insert(key, [7; 40].as_slice()).expect("inserted");
    change.commit().expect("committed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_read_of_the_index_or_a_failed_open_fails_only_its_request() {
    for step in [Step::IndexRead, Step::Open] {
        let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
        prepare(&world, dir.path()).await;
        let node = world.start_with("dn1", dir.path(), |config| config.index_cache_bytes = 0).await;
        let disk = &node.datanode.inner().store.disks[0];
        disk.io.faults.every(step, EIO);
        assert!(node.read(1, 0, 5000).await.is_err(), "{step:?}");
        disk.io.faults.clear();
        assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()), "{step:?}");
        write(&world.client(), &[&node], 3, &content(3, 5000)).await.expect("written");
        node.flush().await;
        assert_eq!(disk.failure(), None);
        assert!(disk.io.read_errors() > 0);
        node.stop().await;
    }
}

#[tokio::test]
async fn changes_survive_read_errors_of_the_index() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open_with(dir.path(), &[], |config| config.index_cache_bytes = 0);
    for local in 1..=30 {
        let mut reads = 0;
        disk.store.disks[0].io.faults.set(move |step| {
            reads += u64::from(step == Step::IndexRead);
            let fails = step == Step::IndexRead && (local..local + 2).contains(&reads);
            if fails { Err(io::Error::from_raw_os_error(EIO)) } else { Ok(()) }
        });
        disk.apply(local, &Entry::Put { local, content: content(local, 10), is_inline: true });
        disk.machine.flush_to(Vec::new(), local).expect("flushes");
    }
    assert!(disk.store.disks[0].io.read_errors() > 10);
    drop(disk);
    let disk = Disk::open(dir.path(), &[]);
    for local in 1..=30 {
        assert_eq!(disk.read(local).await, Ok(Some(content(local, 10).to_vec())));
    }
}

#[tokio::test]
async fn commits_survive_the_read_errors_of_concurrent_readers() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open_with(dir.path(), &[], |config| config.index_cache_bytes = 0);
    let (served, is_done) = (Arc::clone(&disk.store.disks[0]), Arc::new(AtomicBool::new(false)));
    let (writer, mut is_due, mut writes) = (std::thread::current().id(), false, 0_u32);
    served.io.faults.set(move |step| {
        let is_writer = std::thread::current().id() == writer;
        if is_writer && step == Step::IndexWrite {
            writes += 1;
            is_due |= writes.is_multiple_of(37);
        }
        let fails = !is_writer && step == Step::IndexRead && std::mem::take(&mut is_due);
        if fails { Err(io::Error::from_raw_os_error(EIO)) } else { Ok(()) }
    });
    let stops = Arc::clone(&is_done);
    let reader = std::thread::spawn(move || {
        while !stops.load(Ordering::Relaxed) {
            let _ = served.index.block(CONTAINER, 1);
        }
    });
    for local in 1..=40 {
        disk.apply(local, &Entry::Put { local, content: content(local, 10), is_inline: true });
        disk.machine.flush_to(Vec::new(), local).expect("flushes");
    }
    is_done.store(true, Ordering::Relaxed);
    reader.join().expect("no panic");
    assert!(disk.store.disks[0].io.read_errors() > 0);
    drop(disk);
    let disk = Disk::open(dir.path(), &[]);
    assert_eq!(disk.store.disks[0].index.blocks(CONTAINER, 0, 100).expect("reads").len(), 40);
}

#[tokio::test]
async fn a_sync_that_fails_while_the_index_is_reopened_is_not_retried() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open_with(dir.path(), &[], |config| config.index_cache_bytes = 0);
    let container = disk.container();
    container.disk.io.faults.every(Step::IndexRead, EIO);
    assert!(container.row_to_read(1).is_err() && container.disk.failure().is_none());
    container.disk.io.faults.one(Step::IndexSync, 0, EIO);
    assert!(container.row_to_read(1).is_err() && container.disk.failure().is_some());
    assert!(container.lookup(1).is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_row_affects_only_its_block_and_is_reported() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    prepare(&world, dir.path()).await;
    damage_row(&dir.path().join("disk"), "blocks", &block_key(CONTAINER, 1));
    let node = world.start("dn1", dir.path()).await;
    assert!(node.read(1, 0, 5000).await.is_err());
    until("the damage is reported", async || {
        node.datanode.services().wake(crate::FETCH_SERVICE);
        world.scm.report(node.id, CONTAINER).is_some_and(|report| report.damaged_blocks == 1)
    })
    .await;
    assert_eq!(node.read(2, 0, 5000).await, Ok(content(2, 5000).to_vec()));
    // The scrubber finds the bad row on its own, without a client read, and skips past it.
    let container = node.datanode.inner().store.get(CONTAINER).expect("there");
    container.set_damage_mark(false).await;
    let mut scrub = Scrub::new(Arc::clone(node.datanode.inner()), Arc::clone(&container.disk));
    until("a pass succeeds", async || scrub.pass(NOW).await.is_ok()).await;
    assert!(container.row().is_damaged);
    drop((scrub, container));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_datanode_starts_without_the_disk_that_has_a_damaged_pipeline_row() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    prepare(&world, dir.path()).await;
    let disks = [dir.path().join("other"), dir.path().join("disk")];
    let start = || world.start_with("dn1", dir.path(), |config| config.disks = disks.to_vec());
    start().await.stop().await;
    damage_row(&disks[0], "groups", &number_key(99));
    let node = start().await;
    let failed: Vec<_> =
        world.scm.disks(node.id).iter().map(|disk| disk.failed.is_some()).collect();
    assert_eq!(failed, [true, false]);
    write(&world.client(), &[&node], 3, &content(3, 5000)).await.expect("written");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_write_during_startup_is_fatal_only_on_the_last_disk() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    let disks = vec![dir.path().join("disk"), dir.path().join("other")];
    let node = world.start_with("dn1", dir.path(), |config| config.disks = disks).await;
    let datanode = node.datanode.inner();
    for (id, disk) in (1..).zip(&datanode.store.disks) {
        // This container has no pipeline, so it must be closed.
        let (container, pipeline) = (types::ContainerId(id), types::PipelineId(id));
        datanode.store.get_or_create(disk, Need::Data, container, pipeline).expect("created");
        disk.io.faults.every(Step::Write, EIO);
        assert_eq!(datanode.pipelines.load().await.is_ok(), id == 1);
        assert!(disk.failure().is_some());
    }
    node.stop().await;
}
