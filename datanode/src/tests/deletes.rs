//! Deleted blocks stay deleted, and their space is reclaimed. A full disk still allows reads and
//! deletes.

use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;

use datanode_api::{
    BlockAccess, ChunkChecksums, PutBlock, PutContent, PutRejected, WriteBlock, WriteRejected,
};
use datanode_core::space::{PAGE, Span};
use futures_util::{StreamExt, stream};
use rpc::CallError;
use scm_api::token::{Access, Target};
use scm_api::{Order, ReplicaState};

use super::rig::*;
use crate::container::Incoming;
use crate::disk::{Changes, Index};

fn held_bytes(node: &Node) -> u64 {
    std::fs::metadata(node.data_file()).expect("there").blocks() * 512
}

async fn delete(node: &Node, transaction: u64, locals: impl IntoIterator<Item = u64>) {
    let blocks = locals.into_iter().map(block).collect();
    node.world.scm.order(node.id, Order::DeleteBlocks { transaction, blocks });
    until("the delete is reported", async || node.world.scm.has_deleted(transaction)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_space_of_small_and_large_deleted_blocks_is_released() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let client = world.client();
    for local in 0..200 {
        write(&client, &[&node], local, &content(local, 5000)).await.expect("written");
    }
    write(&client, &[&node], 900, &content(900, 6_000_000)).await.expect("written");
    node.flush().await;
    let full = held_bytes(&node);
    assert!(full > 7_000_000);
    // Delete every other block first. Most pages then still contain part of a remaining block, and
    // can only be released when that block is deleted, too.
    delete(&node, 1, (0..200).step_by(2)).await;
    delete(&node, 2, (1..199).step_by(2)).await;
    delete(&node, 3, [900]).await;
    let left = held_bytes(&node);
    assert!(left < 200_000, "{left} of {full} bytes are still held");
    for local in [0, 1, 100, 198, 900] {
        assert_eq!(node.read(local, 0, 1).await, Err("rejected: NoSuchBlock".to_owned()));
    }
    assert_eq!(node.read(199, 0, 5000).await, Ok(content(199, 5000).to_vec()));
    until("the counts are reported", async || {
        world
            .scm
            .report(node.id, CONTAINER)
            .is_some_and(|report| (report.blocks, report.used) == (1, 5000))
    })
    .await;
    node.stop().await;
}

/// Writes the earlier content of a stopped datanode's container file back, as a power cut can.
fn undo_holes(dir: &Path, without_holes: &[u8]) {
    let path = dir.join(format!("disk/containers/{}.data", CONTAINER.0));
    let file = File::options().write(true).open(path).expect("opens");
    file.write_all_at(without_holes, 0).expect("written");
}

/// Returns whether the container's file holds the middle of these bytes.
fn holds(node: &Node, bytes: &[u8]) -> bool {
    let middle = &bytes[bytes.len() / 2..][..64];
    let file = std::fs::read(node.data_file()).expect("there");
    file.windows(middle.len()).any(|window| window == middle)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn holes_that_a_power_cut_has_undone_are_punched_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("a")).await;
    world.pipeline(&[&node]).await;
    let (client, bytes) = (world.client(), |local| content(local, 200_000));
    for local in 1..=3 {
        write(&client, &[&node], local, &bytes(local)).await.expect("written");
    }
    node.flush().await;
    let without_holes = std::fs::read(node.data_file()).expect("there");
    delete(&node, 1, [2]).await;
    assert!(!holds(&node, &bytes(2)));
    node.kill(&dir.path().join("b")).await;
    undo_holes(&dir.path().join("b"), &without_holes);
    let node = world.start("dn1", &dir.path().join("b")).await;
    assert!(!holds(&node, &bytes(2)), "the deleted bytes are still in the file");
    for local in [1, 3] {
        assert_eq!(node.read(local, 0, 200_000).await, Ok(bytes(local).to_vec()));
    }
    // After the next flush, a restart has nothing to repeat.
    let store = &node.datanode.inner().store;
    store.flush(&store.disks[0], None).expect("flushes");
    let rows = store.disks[0].index.containers().expect("reads");
    assert_eq!(rows[&CONTAINER].pending_holes, []);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_that_was_deleted_before_its_first_flush_is_freed_after_a_crash() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("a")).await;
    world.pipeline(&[&node]).await;
    let (client, bytes) = (world.client(), content(2, 200_000));
    write(&client, &[&node], 1, &content(1, 5000)).await.expect("written");
    node.flush().await;
    write(&client, &[&node], 2, &bytes).await.expect("written");
    let container = node.datanode.inner().store.get(CONTAINER).expect("there");
    container.lock_rows().delete(&[2]).expect("deletes");
    node.kill(&dir.path().join("b")).await;
    let node = world.start("dn1", &dir.path().join("b")).await;
    delete(&node, 1, [2]).await;
    assert!(!holds(&node, &bytes), "the deleted bytes are still in the file");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_freed_copy_of_a_block_does_not_replace_the_live_one_after_a_power_cut() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("a")).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    let store = &node.datanode.inner().store;
    let (container, bytes) = (store.get(CONTAINER).expect("there"), content(2, 200_000));
    // Because this upload is still running, the next start scans everything that follows.
    let mut running = Incoming::begin(&container, 3, 1 << 20);
    running.write(vec![content(3, 100)]).expect("written");
    let (written, _) = Incoming::begin(&container, 2, 200_000)
        .finish_with(vec![bytes.clone()])
        .await
        .expect("written");
    // A second upload of the block is complete in the file, but is then canceled.
    let mut second = Incoming::begin(&container, 2, 200_000);
    second.write(vec![bytes.clone()]).expect("written");
    second.complete().expect("written");
    drop(second);
    let without_holes = std::fs::read(node.data_file()).expect("there");
    store.flush(&store.disks[0], None).expect("flushes");
    let live = container.lookup(2).expect("reads").expect("there");
    assert_eq!(live.length, written.length);
    node.kill(&dir.path().join("b")).await;
    undo_holes(&dir.path().join("b"), &without_holes);
    let node = world.start("dn1", &dir.path().join("b")).await;
    let store = &node.datanode.inner().store;
    store.flush(&store.disks[0], None).expect("flushes");
    assert_eq!(store.get(CONTAINER).expect("there").lookup(2).expect("reads"), Some(live));
    assert!(holds(&node, &bytes));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pending_hole_after_the_end_of_a_truncated_file_never_hits_a_new_block() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("a")).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    node.stop().await;
    // The file had more blocks, which were deleted while an earlier write was still running.
    {
        let path = dir.path().join("a/disk/index.redb");
        let index = Index::open(&path, 1 << 20, &Arc::default()).expect("opens");
        let row = index.containers().expect("reads").remove(&CONTAINER).expect("there");
        let dead = vec![(CONTAINER, Span { start: 16 * PAGE, end: 256 * PAGE })];
        let changes = Changes { containers: vec![(CONTAINER, row)], dead, ..Changes::default() };
        index.commit(changes).expect("commits");
    }
    let node = world.start("dn1", &dir.path().join("a")).await;
    let bytes = content(2, 500_000);
    write(&world.client(), &[&node], 2, &bytes).await.expect("written");
    node.kill(&dir.path().join("b")).await;
    let node = world.start("dn1", &dir.path().join("b")).await;
    assert_eq!(node.read(2, 0, 500_000).await, Ok(bytes.to_vec()));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_block_does_not_come_back_with_the_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("a")).await;
    world.pipeline(&[&node]).await;
    let client = world.client();
    write(&client, &[&node], 1, &content(1, 5000)).await.expect("written");
    write(&client, &[&node], 2, &content(2, 500_000)).await.expect("written");
    write(&client, &[&node], 3, &content(3, 5000)).await.expect("written");
    // The applied index has not been flushed, so all three commits are replayed after the crash.
    delete(&node, 1, [1, 2]).await;
    node.kill(&dir.path().join("b")).await;
    let node = world.start("dn1", &dir.path().join("b")).await;
    for local in [1, 2] {
        assert_eq!(
            node.read(local, 0, 1).await,
            Err("rejected: NoSuchBlock".to_owned()),
            "block {local}"
        );
    }
    assert_eq!(node.read(3, 0, 5000).await, Ok(content(3, 5000).to_vec()));
    // Repeating the command has no effect.
    delete(&node, 2, [1, 2, 77]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_is_acknowledged_with_the_id_that_the_replica_keeps_after_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    delete(&node, 1, [1]).await;
    assert_eq!(world.scm.deleted_from(1), None, "there is no replica yet");
    write(&world.client(), &[&node], 2, &content(2, 5000)).await.expect("written");
    until("the replica is reported", async || world.scm.report(node.id, CONTAINER).is_some()).await;
    let reported = world.scm.report(node.id, CONTAINER).and_then(|report| report.replica);
    node.stop().await;
    let node = world.start("dn1", dir.path()).await;
    delete(&node, 2, [2]).await;
    assert!(reported.is_some() && world.scm.deleted_from(2) == reported);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_container_refuses_new_blocks_and_keeps_its_own() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let client = world.client();
    write(&client, &[&node], 1, &content(1, 5000)).await.expect("written");
    world
        .scm
        .order(node.id, Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) });
    until("the container is closed", async || {
        world
            .scm
            .report(node.id, CONTAINER)
            .is_some_and(|report| report.state == ReplicaState::Closed)
    })
    .await;
    assert!(write(&client, &[&node], 2, &content(2, 5000)).await.is_err());
    assert!(write(&client, &[&node], 3, &content(3, 500_000)).await.is_err());
    assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()));
    delete(&node, 1, [1]).await;
    assert!(node.read(1, 0, 1).await.is_err());
    // The SCM removes containers that are empty.
    world.scm.order(node.id, Order::DeleteContainer { container: CONTAINER });
    until("it is gone", async || world.scm.report(node.id, CONTAINER).is_none()).await;
    assert!(!node.data_file().exists());
    node.stop().await;
    let node = world.start("dn1", dir.path()).await;
    assert!(node.datanode.inner().store.get(CONTAINER).is_none(), "the container stays deleted");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_refuses_writes_and_still_reads_and_deletes() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    node.stop().await;
    // The reserve is now larger than the disk, so the disk counts as full.
    let node =
        world.start_with("dn1", dir.path(), |config| config.reserve_bytes = Some(u64::MAX)).await;
    let bytes = content(2, 5000);
    let put = PutBlock {
        block: block(2),
        pipeline: PIPELINE,
        token: seal(Target::Block(block(2)), Access::Write, 5000),
        length: 5000,
        checksums: ChunkChecksums::compute(&bytes),
        content: PutContent::Inline(bytes.clone()),
    };
    until("the pipeline has a leader again", async || {
        world.scm.pipelines(node.id).iter().any(|pipeline| pipeline.is_leader)
    })
    .await;
    assert_eq!(
        node.datanode.put(&node.replica(), cx(), put).await,
        Err(CallError::Rejected(PutRejected::DiskFull))
    );
    let request = WriteBlock {
        block: block(3),
        pipeline: PIPELINE,
        token: seal(Target::Block(block(3)), Access::Write, 1 << 20),
    };
    let outcome = node
        .datanode
        .write(&node.replica(), cx(), request, stream::iter([Ok(bytes)]).boxed())
        .await;
    assert_eq!(outcome, Err(CallError::Rejected(WriteRejected::DiskFull)));
    assert_eq!(
        world
            .scm
            .disks(node.id)
            .iter()
            .map(|disk| (disk.remaining, disk.failed.clone()))
            .collect::<Vec<_>>(),
        [(0, None)]
    );
    assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()));
    delete(&node, 1, [1]).await;
    assert!(node.read(1, 0, 1).await.is_err());
    node.stop().await;
}
