//! Damaged bytes are never returned, and the replica that holds them is reported.

use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use datanode_api::{BlockClient, ClientConfig, Piece};
use futures_util::TryStreamExt;
use raft_node::StateMachine;
use runtime::Reconcile;
use scm_api::token::{Access, Target};
use scm_api::{Order, ReplicaState};
use types::{ContainerId, Millis, PipelineId, RequestId};

use super::rig::*;
use crate::background::scrub::Scrub;
use crate::disk::{EIO, Need, Step};

/// Returns how many damaged blocks of [`CONTAINER`] the datanode reports.
fn damaged(node: &Node) -> u64 {
    node.world.scm.report(node.id, CONTAINER).map_or(0, |report| report.damaged_blocks)
}

/// Searches the container's file for `needle`, and flips one bit of its first byte.
pub(super) fn flip(node: &Node, needle: &[u8]) {
    let path = node.data_file();
    let bytes = std::fs::read(&path).expect("reads");
    let at =
        bytes.windows(needle.len()).position(|window| window == needle).expect("stored unchanged");
    let file = std::fs::File::options().write(true).open(&path).expect("opens");
    file.write_all_at(&[bytes[at] ^ 0x10], at as u64).expect("flipped");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flipped_bit_is_an_error_only_for_its_own_block() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let client = world.client();
    let (small, large) = (content(1, 5000), content(2, 3_000_000));
    write(&client, &[&node], 1, &small).await.expect("written");
    write(&client, &[&node], 2, &large).await.expect("written");
    write(&client, &[&node], 3, &content(3, 5000)).await.expect("written");
    flip(&node, &small[100..200]);
    flip(&node, &large[2_000_000..2_000_100]);
    assert_eq!(node.read(1, 0, 5000).await, Err("rejected: Damaged".to_owned()));
    assert_eq!(
        node.read(1, 4999, 1).await,
        Err("rejected: Damaged".to_owned()),
        "chunks are verified in full"
    );
    // The read may return the intact chunks preceding the damage, but never corrupt data.
    assert!(node.read(2, 0, 3_000_000).await.is_err());
    assert_eq!(node.read(2, 0, 1_000_000).await, Ok(large[..1_000_000].to_vec()));
    assert_eq!(node.read(3, 0, 5000).await, Ok(content(3, 5000).to_vec()));
    assert!(read(&client, &[&node], 1, 0, 5000).await.is_err(), "an error, not wrong bytes");
    until("the damaged blocks are reported", async || damaged(&node) == 2).await;
    world
        .scm
        .order(node.id, Order::DeleteBlocks { transaction: 1, blocks: vec![block(1), block(2)] });
    until("the mark is removed with its block", async || damaged(&node) == 0).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scrubber_finds_damage_that_nobody_reads() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start_with("dn1", dir.path(), |config| {
        (config.scrub_bytes_per_second, config.scrub_round) = (1 << 30, Duration::ZERO);
    });
    let node = node.await;
    world.pipeline(&[&node]).await;
    let bytes = content(1, 300_000);
    write(&world.client(), &[&node], 1, &bytes).await.expect("written");
    flip(&node, &bytes[250_000..250_100]);
    until("the damage is reported", async || damaged(&node) == 1).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rate_of_the_scrubber_includes_damaged_and_unreadable_blocks() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    // The budget of a pass is only one chunk, despite this high rate limit: the disk holds little
    // data, and a full scrub is spread over an hour.
    let rate = 1 << 30;
    let node = world.start_with("dn1", dir.path(), |config| config.scrub_bytes_per_second = rate);
    let node = node.await;
    world.pipeline(&[&node]).await;
    for local in 0..12 {
        write(&world.client(), &[&node], local, &content(local, 60_000)).await.expect("written");
    }
    let datanode = node.datanode.inner();
    let container = datanode.store.get(CONTAINER).expect("there");
    let found = || container.row().damaged + container.suspects().len() as u64;
    let pass = async || {
        let before = found();
        let mut scrub = Scrub::new(Arc::clone(datanode), Arc::clone(&container.disk));
        scrub.pass(NOW).await.expect("passes");
        found() - before
    };
    container.disk.io.faults.every(Step::Read, EIO);
    // The datanode's own scrubber runs at the same time.
    let unreadable = pass().await;
    assert!(unreadable <= 4, "one pass tried to read {unreadable} blocks");
    container.disk.io.faults.clear();
    for local in 0..12 {
        flip(&node, &content(local, 60_000)[..64]);
    }
    let damaged = pass().await;
    assert!(damaged <= 4, "one pass read {damaged} damaged blocks");
    drop(container);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scrubber_lists_the_containers_once_and_not_while_it_rests() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    let datanode = node.datanode.inner();
    // This scrubber has a budget of zero bytes, so it cannot finish before the block is deleted.
    let mut scrub = Scrub::new(Arc::clone(datanode), Arc::clone(&datanode.store.disks[0]));
    scrub.pass(NOW).await.expect("passes");
    let listed_at = scrub.listed_at();
    assert!(listed_at.is_some());
    scrub.pass(NOW).await.expect("passes");
    assert_eq!(scrub.listed_at(), listed_at);
    datanode.store.get(CONTAINER).expect("there").lock_rows().delete(&[1]).expect("deleted");
    for _ in 0..3 {
        scrub.pass(NOW).await.expect("passes");
        assert_eq!(scrub.listed_at(), listed_at, "the scrubber pauses after a full scrub");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_disk_goes_out_of_service_and_the_other_one_continues() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let both = vec![dir.path().join("disk"), dir.path().join("second")];
    let node = world.start_with("dn1", dir.path(), |config| config.disks = both).await;
    let other = PipelineId(8);
    world.pipeline(&[&node]).await;
    world.pipeline_named(other, &[&node]).await;
    let client = world.client();
    write(&client, &[&node], 1, &content(1, 5000)).await.expect("written");
    let elsewhere = |local, access| {
        let mut location = location(local, &[&node], access, 1 << 20);
        location.pipeline = other;
        location.block.container = ContainerId(4);
        location.token = seal(Target::Block(location.block), access, 1 << 20);
        location
    };
    let store = &node.datanode.inner().store;
    let disk = Arc::clone(&store.get(CONTAINER).expect("made").disk);
    disk.fail("the sync failed".to_owned());
    assert!(matches!(node.read(1, 0, 10).await, Err(why) if why.contains("the sync failed")));
    assert!(
        write(
            &BlockClient::new(Arc::new(world.peers.clone()), impatient()),
            &[&node],
            2,
            &content(2, 5000)
        )
        .await
        .is_err()
    );
    for (local, size) in [(1, 5000), (2, 500_000)] {
        let mut writer =
            client.writer(elsewhere(local, Access::Write), RequestId::from_u128(local.into()));
        writer.push(&mut content(local, size)).await.expect("the other disk accepts blocks");
        writer.finish().await.expect("the other disk accepts blocks");
        let piece =
            Piece { location: elsewhere(local, Access::Read), offset: 0, length: size as u64 };
        let stream = client.read(vec![piece], RequestId::from_u128(1)).await.expect("reads");
        let bytes: Vec<Bytes> = stream.try_collect().await.expect("reads");
        assert_eq!(bytes.concat(), content(local, size));
    }
    until("the failure is reported", async || {
        let failed = world
            .scm
            .disks(node.id)
            .iter()
            .filter(|disk| disk.failed.as_deref() == Some("the sync failed"))
            .count();
        let served: Vec<_> =
            world.scm.pipelines(node.id).iter().map(|report| report.pipeline).collect();
        failed == 1 && served == [other] && world.scm.report(node.id, CONTAINER).is_none()
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_a_failed_disk_leaves_its_group_and_survives_flushes_and_snapshots() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let both = vec![dir.path().join("disk"), dir.path().join("second")];
    let node = world.start_with("dn1", dir.path(), |config| config.disks = both).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    node.flush().await;
    let pipeline = node.datanode.inner().pipelines.get(PIPELINE).expect("a member");
    pipeline.disk.fail("the sync failed".to_owned());
    // The disk has failed, so entries that are committed from now on are not written to its files.
    let put = pipeline
        .group
        .propose(None, vec![0x82, 1, 0x81, 3], std::time::Instant::now() + Duration::from_secs(5))
        .await;
    assert!(put.is_ok() || put.is_err_and(|error| error.to_string().contains("stopped")));
    assert!(pipeline.machine.flush().is_ok());
    let (_, mut source) = pipeline.machine.snapshot().expect("no fault");
    assert!(source.next_frame().is_err());
    let _ = pipeline.group.compact().await;
    until("the datanode has left the Raft group", async || {
        node.datanode.inner().pipelines.get(PIPELINE).is_none()
    })
    .await;
    assert!(
        tokio::time::timeout(Duration::from_millis(200), node.raft.failed()).await.is_err(),
        "the process continues"
    );
    node.stop().await;
}

fn impatient() -> ClientConfig {
    ClientConfig { put_timeout: Duration::from_millis(500), ..ClientConfig::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_stays_known_after_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let bytes = content(1, 5000);
    write(&world.client(), &[&node], 1, &bytes).await.expect("written");
    flip(&node, &bytes[..100]);
    assert!(node.read(1, 0, 5000).await.is_err());
    until("the damage is reported", async || damaged(&node) == 1).await;
    node.stop().await;
    let node = world.start("dn1", dir.path()).await;
    until("the damage is reported again", async || damaged(&node) == 1).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_errors_do_not_count_as_damage() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let bytes = content(1, 300_000);
    write(&world.client(), &[&node], 1, &bytes).await.expect("written");
    let disk = Arc::clone(&node.datanode.inner().store.disks[0]);
    disk.io.faults.every(Step::Read, EIO);
    for _ in 0..5 {
        assert!(node.read(1, 0, 300_000).await.is_err());
    }
    disk.io.faults.clear();
    assert_eq!(node.read(1, 0, 300_000).await, Ok(bytes.to_vec()));
    until("the errors are reported", async || {
        world.scm.disks(node.id).iter().any(|disk| disk.read_errors >= 5)
    })
    .await;
    assert_eq!(damaged(&node), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_that_stays_unreadable_counts_as_damaged_until_it_can_be_read() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let bytes = content(1, 5000);
    write(&world.client(), &[&node], 1, &bytes).await.expect("written");
    let disk = Arc::clone(&node.datanode.inner().store.disks[0]);
    disk.io.faults.every(Step::Read, EIO);
    assert!(node.read(1, 0, 5000).await.is_err());
    let hurry = || node.datanode.services().wake(crate::FETCH_SERVICE);
    until("the block is reported as damaged", async || {
        hurry();
        damaged(&node) == 1
    })
    .await;
    disk.io.faults.clear();
    assert_eq!(node.read(1, 0, 5000).await, Ok(bytes.to_vec()));
    until("the mark is gone", async || damaged(&node) == 0).await;
    node.stop().await;
}

/// Starts three datanodes that hold blocks 0 to 2, of `length` bytes each.
pub(super) async fn three_with_blocks(
    world: &World,
    dir: &tempfile::TempDir,
    length: usize,
) -> [Node; 3] {
    let nodes = [
        world.start("dn1", &dir.path().join("1")).await,
        world.start("dn2", &dir.path().join("2")).await,
        world.start("dn3", &dir.path().join("3")).await,
    ];
    world.pipeline(&nodes.each_ref()).await;
    for local in 0..3 {
        write(&world.client(), &nodes.each_ref(), local, &content(local, length))
            .await
            .expect("written");
    }
    for node in &nodes {
        let report = || world.scm.report(node.id, CONTAINER);
        until("the datanode has all blocks", async || {
            report().is_some_and(|report| (report.blocks, report.missing_blocks) == (3, 0))
        })
        .await;
    }
    nodes
}

/// Waits until each datanode can read all blocks from its own disk again.
async fn until_repaired(nodes: &[Node; 3], length: usize) {
    for node in nodes {
        until("all blocks are intact", async || {
            node.datanode.services().wake(crate::FETCH_SERVICE);
            for local in 0..3 {
                if node.read(local, 0, length as u64).await != Ok(content(local, length).to_vec()) {
                    return false;
                }
            }
            damaged(node) == 0
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_that_are_damaged_in_different_blocks_repair_each_other() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let nodes = three_with_blocks(&world, &dir, 200_000).await;
    let client = world.client();
    for (local, node) in (0..).zip(&nodes) {
        flip(node, &content(local, 200_000)[70_000..70_100]);
    }
    for local in 0..3 {
        assert_eq!(
            read(&client, &nodes.each_ref(), local, 0, 200_000).await,
            Ok(content(local, 200_000).to_vec())
        );
    }
    until_repaired(&nodes, 200_000).await;
    // The repaired blocks are in the file, so they survive a crash of the process.
    let [first, second, third] = nodes;
    first.kill(&dir.path().join("4")).await;
    let nodes = [world.start("dn1", &dir.path().join("4")).await, second, third];
    until_repaired(&nodes, 200_000).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_that_is_damaged_on_every_replica_is_put_together_from_good_chunks() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let nodes = three_with_blocks(&world, &dir, 1_000_000).await;
    let bytes = content(1, 1_000_000);
    for (chunk, node) in (3..).zip(&nodes) {
        let at = chunk * 65_536 + 100;
        flip(node, &bytes[at..at + 100]);
    }
    assert_eq!(read(&world.client(), &nodes.each_ref(), 1, 0, 1_000_000).await, Ok(bytes.to_vec()));
    until_repaired(&nodes, 1_000_000).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_replica_is_repaired_from_those_that_the_scm_names() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let nodes = three_with_blocks(&world, &dir, 5000).await;
    for node in &nodes {
        world.scm.order(
            node.id,
            Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) },
        );
    }
    let state = |node: &Node| world.scm.report(node.id, CONTAINER).map(|report| report.state);
    for node in &nodes {
        until("the container is closed", async || state(node) == Some(ReplicaState::Closed)).await;
    }
    for node in &nodes {
        world.scm.order(node.id, Order::DestroyPipeline { pipeline: PIPELINE });
        until("the pipeline is gone", async || {
            node.datanode.inner().pipelines.get(PIPELINE).is_none()
        })
        .await;
    }
    flip(&nodes[0], &content(1, 5000)[100..200]);
    assert!(nodes[0].read(1, 0, 5000).await.is_err());
    until("it is reported", async || damaged(&nodes[0]) == 1).await;
    let sources = vec![nodes[1].replica(), nodes[2].replica()];
    world.scm.order(nodes[0].id, Order::ReplicateContainer { container: CONTAINER, sources });
    until_repaired(&nodes, 5000).await;
    for node in nodes {
        node.stop().await;
    }
}

/// Flips a bit in the header of the record that holds this inline block.
pub(super) fn flip_header(path: &std::path::Path, payload: &[u8]) {
    let bytes = std::fs::read(path).expect("reads");
    let at = bytes
        .windows(payload.len())
        .position(|window| window == payload)
        .expect("stored unchanged");
    let header = bytes[..at].windows(4).rposition(|window| window == b"TXR1").expect("its record");
    let file = std::fs::File::options().write(true).open(path).expect("opens");
    file.write_all_at(&[bytes[header + 9] ^ 1], header as u64 + 9).expect("flipped");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rebuilt_replica_that_lacks_a_block_reports_it_and_gets_it_from_another_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let nodes = three_with_blocks(&world, &dir, 5000).await;
    for node in &nodes {
        world.scm.order(
            node.id,
            Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) },
        );
    }
    let report = |node: &Node| world.scm.report(node.id, CONTAINER).expect("reported");
    for node in &nodes {
        until("the container is closed", async || report(node).state == ReplicaState::Closed).await;
    }
    let [first, second, third] = nodes;
    let (home, path) = (first.dir.clone(), first.data_file());
    first.stop().await;
    flip_header(&path, &content(1, 5000)[..64]);
    let rebuilt = crate::rebuild_index(&home.join("disk")).expect("rebuilt");
    assert_eq!((rebuilt.blocks, rebuilt.lacking), (2, vec![CONTAINER]));
    let first = world.start("dn1", &home).await;
    assert!(first.read(1, 0, 5000).await.is_err());
    until("the replica is reported as incomplete", async || report(&first).missing_blocks == 1)
        .await;
    let sources = vec![second.replica(), third.replica()];
    world.scm.order(first.id, Order::ReplicateContainer { container: CONTAINER, sources });
    until("the block is restored", async || {
        first.read(1, 0, 5000).await == Ok(content(1, 5000).to_vec())
    })
    .await;
    until("the replica is complete", async || {
        let report = report(&first);
        (report.state, report.blocks, report.missing_blocks) == (ReplicaState::Closed, 3, 0)
    })
    .await;
    for node in [first, second, third] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_replica_stays_in_use_without_the_blocks_that_a_rebuilt_index_lacks() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    for local in 0..2 {
        write(&world.client(), &[&node], local, &content(local, 5000)).await.expect("written");
    }
    let path = node.data_file();
    node.stop().await;
    flip_header(&path, &content(1, 5000)[..64]);
    let rebuilt = crate::rebuild_index(&dir.path().join("disk")).expect("rebuilt");
    assert_eq!((rebuilt.blocks, rebuilt.lacking), (1, vec![CONTAINER]));
    let node = world.start("dn1", dir.path()).await;
    let report =
        || world.scm.report(node.id, CONTAINER).map(|report| (report.state, report.blocks));
    // The SCM closes a container with an unhealthy replica. Until then, it accepts blocks.
    until("it is reported", async || report() == Some((ReplicaState::Unhealthy, 2))).await;
    write(&world.client(), &[&node], 2, &content(2, 5000)).await.expect("written");
    world
        .scm
        .order(node.id, Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) });
    until("the container is closed", async || report() == Some((ReplicaState::Closed, 3))).await;
    world
        .scm
        .order(node.id, Order::DeleteBlocks { transaction: 1, blocks: vec![block(0), block(2)] });
    until("the blocks are deleted", async || world.scm.has_deleted(1)).await;
    until("the replica is not reported as empty", async || {
        report() == Some((ReplicaState::Closed, 1))
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scrubber_rests_after_every_round() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    let round = Duration::from_secs(1);
    let node = world.start_with("dn1", dir.path(), |config| config.scrub_round = round).await;
    let datanode = node.datanode.inner();
    let disk = &datanode.store.disks[0];
    datanode.store.get_or_create(disk, Need::Data, CONTAINER, PIPELINE).expect("created");
    let mut scrub = Scrub::new(Arc::clone(datanode), Arc::clone(disk));
    scrub.pass(NOW).await.expect("passes");
    let first = scrub.listed_at();
    tokio::time::sleep(round).await;
    let later = NOW + Millis::from(round);
    scrub.pass(later).await.expect("passes");
    let second = scrub.listed_at();
    assert_ne!(first, second);
    scrub.pass(later).await.expect("passes");
    assert_eq!(scrub.listed_at(), second, "the third round began without a rest");
    drop(scrub);
    node.stop().await;
}
