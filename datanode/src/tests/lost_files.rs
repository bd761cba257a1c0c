//! Container files that are missing when a datanode starts, and replicas that lack blocks.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use datanode_api::ChunkChecksums;
use datanode_core::record::ContainerState;
use runtime::SeededEntropy;
use scm_api::{Order, ReplicaState};
use types::{ClusterId, DatanodeId, Endpoint};

use super::damage::{flip_header, three_with_blocks};
use super::model::{Disk, Entry};
use super::rig::*;
use crate::container::{CopyFile, CopyOrigin};
use crate::disk::{Changes, Index};
use crate::store::Store;
use crate::{Config, rebuild_index};

/// Returns the replica's reported state and its committed, incomplete and lost block counts.
fn reported(node: &Node) -> Option<(ReplicaState, u64, u64, u64)> {
    let report = node.world.scm.report(node.id, CONTAINER)?;
    let incomplete = report.missing_blocks + report.damaged_blocks;
    Some((report.state, report.blocks, incomplete, report.lost_blocks))
}

async fn close(nodes: &[&Node]) {
    let order = Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) };
    nodes.iter().for_each(|node| node.world.scm.repeat(node.id, order.clone()));
    for node in nodes {
        until("the container is closed", async || {
            reported(node).is_some_and(|(state, ..)| state == ReplicaState::Closed)
        })
        .await;
    }
}

/// Waits until the datanode reports that the replica is in this state and has exactly these blocks,
/// all of them intact. Then reads the blocks.
async fn until_whole(node: &Node, state: ReplicaState, blocks: &[(u64, usize)]) {
    let whole = Some((state, blocks.len() as u64, 0, 0));
    until("the replica is complete", async || {
        node.datanode.services().wake(crate::FETCH_SERVICE);
        reported(node) == whole
    })
    .await;
    for (local, length) in blocks {
        let bytes = content(*local, *length);
        assert_eq!(node.read(*local, 0, *length as u64).await, Ok(bytes.to_vec()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_replica_whose_file_is_gone_gets_its_blocks_from_the_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let [first, second, third] = three_with_blocks(&world, &dir, 5000).await;
    let (home, file) = (first.dir.clone(), first.data_file());
    first.stop().await;
    fs::remove_file(file).expect("there");
    let nodes = [world.start("dn1", &home).await, second, third];
    close(&nodes.each_ref()).await;
    for node in &nodes {
        until_whole(node, ReplicaState::Closed, &[(0, 5000), (1, 5000), (2, 5000)]).await;
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_gets_a_deleted_block_back_has_a_new_id() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let [first, second, third] = three_with_blocks(&world, &dir, 5000).await;
    close(&[&first, &second, &third]).await;
    world.scm.order(first.id, Order::DeleteBlocks { transaction: 1, blocks: vec![block(1)] });
    until("the block is deleted", async || world.scm.has_deleted(1)).await;
    let (home, file) = (first.dir.clone(), first.data_file());
    first.stop().await;
    fs::remove_file(file).expect("there");
    // An index that is rebuilt from the replacement file lacks all blocks.
    world.start("dn1", &home).await.stop().await;
    rebuild_index(&home.join("disk")).expect("rebuilt");
    let first = world.start("dn1", &home).await;
    let sources = vec![second.replica()];
    world.scm.repeat(first.id, Order::ReplicateContainer { container: CONTAINER, sources });
    until_whole(&first, ReplicaState::Closed, &[(0, 5000), (1, 5000), (2, 5000)]).await;
    let id = world.scm.report(first.id, CONTAINER).and_then(|report| report.replica);
    assert_ne!(id, world.scm.deleted_from(1));
    first.stop().await;
    let first = world.start("dn1", &home).await;
    let container = first.datanode.inner().store.get(CONTAINER).expect("there");
    assert_eq!(Some(container.row().replica_id()), id, "the new id is durable");
    drop(container);
    for node in [first, second, third] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_replica_is_reported_without_its_file_and_used_again_when_the_file_is_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let blocks = [(0, 5000), (1, 300_000)];
    for (local, length) in blocks {
        write(&world.client(), &[&node], local, &content(local, length)).await.expect("written");
    }
    close(&[&node]).await;
    let (file, aside) = (node.data_file(), dir.path().join("aside"));
    node.stop().await;
    fs::rename(&file, &aside).expect("moved away");
    for _ in 0..2 {
        let node = world.start("dn1", dir.path()).await;
        until("all blocks are incomplete", async || {
            reported(&node) == Some((ReplicaState::Closed, 2, 2, 0))
        })
        .await;
        assert!(node.read(0, 0, 5000).await.is_err());
        node.stop().await;
    }
    fs::rename(&aside, &file).expect("moved back");
    let node = world.start("dn1", dir.path()).await;
    until_whole(&node, ReplicaState::Closed, &blocks).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_acknowledged_block_is_lost_if_a_file_is_gone_after_a_crash_and_comes_back_later() {
    let dir = tempfile::tempdir().expect("a directory");
    let home = dir.path().join("after");
    let world = World::new();
    let node = world.start("dn1", &dir.path().join("before")).await;
    world.pipeline(&[&node]).await;
    let blocks = [(0, 300_000), (1, 300_000), (2, 5000), (3, 300_000), (4, 5000)];
    let write = async |node: &Node, (local, length): (u64, usize)| {
        write(&world.client(), &[node], local, &content(local, length)).await.expect("written");
    };
    write(&node, blocks[0]).await;
    node.flush().await;
    // The index does not list these blocks yet.
    write(&node, blocks[1]).await;
    write(&node, blocks[2]).await;
    node.kill(&home).await;
    let file = home.join("disk/containers").join(format!("{}.data", CONTAINER.0));
    fs::rename(&file, dir.path().join("aside")).expect("moved away");
    let node = world.start("dn1", &home).await;
    write(&node, blocks[3]).await;
    write(&node, blocks[4]).await;
    node.stop().await;
    // The old file overwrites its replacement, which contains the last two blocks.
    fs::rename(dir.path().join("aside"), &file).expect("moved back");
    let node = world.start("dn1", &home).await;
    until_whole(&node, ReplicaState::Open, &blocks).await;
    node.stop().await;
    // The combined file is complete.
    assert_eq!(rebuild_index(&home.join("disk")).expect("rebuilt").blocks, 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_whose_rows_were_removed_keeps_its_committed_blocks() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let blocks = [(0, 5000), (1, 300_000)];
    for (local, length) in blocks {
        write(&world.client(), &[&node], local, &content(local, length)).await.expect("written");
    }
    close(&[&node]).await;
    node.stop().await;
    // Earlier releases removed the rows of a container whose file was missing.
    let index = dir.path().join("disk/index.redb");
    let index = Index::open(&index, 1 << 20, &Arc::default()).expect("opens");
    index.commit(Changes { dropped: vec![CONTAINER], ..Changes::default() }).expect("removed");
    drop(index);
    let node = world.start("dn1", dir.path()).await;
    until_whole(&node, ReplicaState::Closed, &blocks).await;
    node.stop().await;
}

/// Damages the record of one block on each of three datanodes, and rebuilds their indexes. The SCM
/// then tells each datanode about the other replicas.
async fn rebuild_without(world: &World, dir: &tempfile::TempDir, damaged: [u64; 3]) -> Vec<Node> {
    let nodes = three_with_blocks(world, dir, 5000).await;
    close(&nodes.each_ref()).await;
    let mut homes = Vec::new();
    for (node, local) in nodes.into_iter().zip(damaged) {
        let (home, file) = (node.dir.clone(), node.data_file());
        node.stop().await;
        flip_header(&file, &content(local, 5000)[..64]);
        let rebuilt = rebuild_index(&home.join("disk")).expect("rebuilt");
        assert_eq!((rebuilt.blocks, rebuilt.lacking), (2, vec![CONTAINER]));
        homes.push(home);
    }
    let mut nodes = Vec::new();
    for (name, home) in ["dn1", "dn2", "dn3"].into_iter().zip(&homes) {
        nodes.push(world.start(name, home).await);
    }
    for node in &nodes {
        let others = nodes.iter().filter(|other| other.id != node.id);
        let sources = others.map(Node::replica).collect();
        world.scm.repeat(node.id, Order::ReplicateContainer { container: CONTAINER, sources });
    }
    nodes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_that_lack_different_blocks_restore_each_other() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    let nodes = rebuild_without(&world, &dir, [0, 1, 2]).await;
    for node in &nodes {
        until_whole(node, ReplicaState::Closed, &[(0, 5000), (1, 5000), (2, 5000)]).await;
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_that_every_replica_lacks_is_reported_as_lost() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    let nodes = rebuild_without(&world, &dir, [1, 1, 1]).await;
    for node in &nodes {
        until("one block is lost", async || {
            reported(node) == Some((ReplicaState::Closed, 3, 1, 1))
        })
        .await;
    }
    for node in nodes {
        node.stop().await;
    }
}

/// Creates a closed container with the committed blocks 1 to 3, and block 4, which was never
/// committed.
async fn close_with_uncommitted_block(dir: &Path) -> Disk<'_> {
    let mut disk = Disk::open(dir, &[]);
    disk.stream(4, &content(4, 200_000)).await;
    for local in 1..=3 {
        let content = content(local, 3000);
        disk.apply(local, &Entry::Put { local, content, is_inline: true });
    }
    disk.apply(4, &Entry::Close);
    disk.machine.flush_to(Vec::new(), 4).expect("flushes");
    disk
}

fn delete(disk: &Disk<'_>, local: u64) {
    disk.container().lock_rows().delete(&[local]).expect("deleted");
    disk.store.flush(&disk.store.disks[0], None).expect("flushes");
}

/// Zeroes a small block's record, so that only the block count reveals the loss.
fn erase(dir: &Path, payload: &[u8]) {
    let path = dir.join(format!("containers/{}.data", CONTAINER.0));
    let bytes = fs::read(&path).expect("reads");
    let at = bytes.windows(payload.len()).position(|window| window == payload).expect("stored");
    assert!(bytes[at - 64..].starts_with(b"TXR1"), "the record's header and body take 64 bytes");
    let file = fs::File::options().write(true).open(path).expect("opens");
    file.write_all_at(&[0; 64], at as u64 - 64).expect("erased");
}

#[tokio::test]
async fn a_container_lacks_a_lost_block_even_if_an_uncommitted_one_was_deleted_before() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = close_with_uncommitted_block(dir.path()).await;
    delete(&disk, 4);
    delete(&disk, 3);
    drop(disk);
    erase(dir.path(), &content(2, 3000));
    assert_eq!(rebuild_index(dir.path()).expect("rebuilt").lacking, [CONTAINER]);
    let row = Disk::open(dir.path(), &[]).container().row();
    assert_eq!((row.blocks, row.expected_blocks), (1, Some(2)));
}

#[tokio::test]
async fn a_container_that_lacks_a_block_still_does_after_an_uncommitted_one_is_deleted() {
    let dir = tempfile::tempdir().expect("a directory");
    drop(close_with_uncommitted_block(dir.path()).await);
    erase(dir.path(), &content(2, 3000));
    assert_eq!(rebuild_index(dir.path()).expect("rebuilt").lacking, [CONTAINER]);
    let disk = Disk::open(dir.path(), &[]);
    let counts = || {
        let row = disk.container().row();
        (row.blocks, row.lacks_blocks, row.expected_blocks)
    };
    assert_eq!(counts(), (2, true, Some(3)));
    delete(&disk, 3);
    assert_eq!(counts(), (1, true, Some(2)));
    // This block's commit may have been in the lost record.
    delete(&disk, 4);
    assert_eq!(counts(), (1, true, None));
    drop(disk);
    assert_eq!(rebuild_index(dir.path()).expect("rebuilt").lacking, [CONTAINER]);
}

#[test]
fn of_two_replicas_the_one_with_a_file_is_used() {
    let dir = tempfile::tempdir().expect("a directory");
    let disks = [dir.path().join("a"), dir.path().join("b")];
    let open = || {
        let endpoint = Endpoint("here:1".into());
        let mut config = Config::new("dn", dir.path(), disks.to_vec(), endpoint.clone(), endpoint);
        config.ballast_bytes = Some(0);
        Store::open(&config, Arc::new(SeededEntropy::new(3))).expect("opens")
    };
    let store = open();
    let cluster = ClusterId::from_u128(1);
    store.set_owner(cluster, DatanodeId(1)).expect("written");
    let source = CopyOrigin { state: ContainerState::Closed, commit_index: 5, lacks_blocks: false };
    for disk in &store.disks {
        let mut copy =
            CopyFile::create(disk, cluster, CONTAINER, PIPELINE, [7; 16]).expect("a new file");
        let bytes = content(1, 3000);
        let sums = ChunkChecksums::compute(&bytes).to_le_bytes();
        copy.inline(1, 5, sums, &bytes).expect("written");
        copy.install(&source).expect("installed");
    }
    drop(store);
    fs::remove_file(disks[0].join(format!("containers/{}.data", CONTAINER.0))).expect("there");
    assert_eq!(open().get(CONTAINER).expect("there").disk.root, disks[1]);
}
