//! Commands that the SCM repeats because they appear to have had no effect.

use std::time::Duration;

use datanode_api::{BlockAccess, ChunkChecksums, PutBlock, PutContent};
use scm_api::token::{Access, Target};
use scm_api::{Order, ReplicaState};
use types::PipelineId;

use super::damage::flip;
use super::rig::*;
use crate::disk::{ENOSPC, Step};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn orders_without_effect_cause_no_additional_heartbeats() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let nodes = [
        world.start("dn1", &dir.path().join("1")).await,
        world.start("dn2", &dir.path().join("2")).await,
    ];
    world.pipeline(&nodes.each_ref()).await;
    write(&world.client(), &nodes.each_ref(), 1, &content(1, 5000)).await.expect("written");
    let report = |node: &Node| world.scm.report(node.id, CONTAINER);
    for node in &nodes {
        until("the datanode has the block", async || {
            report(node).is_some_and(|report| report.blocks == 1)
        })
        .await;
        let follows = node
            .datanode
            .inner()
            .pipelines
            .get(PIPELINE)
            .is_some_and(|pipeline| !pipeline.group.is_leader());
        if follows {
            let close = Order::CloseContainer { container: CONTAINER, pipeline: Some(PIPELINE) };
            world.scm.repeat(node.id, close);
            let wait = tokio::time::sleep(Duration::from_millis(300));
            world.scm.assert_regular_heartbeats(node.id, wait).await;
        }
    }
    for node in &nodes {
        world.scm.order(node.id, Order::DestroyPipeline { pipeline: PIPELINE });
        until("the replica is quasi-closed", async || {
            report(node).is_some_and(|report| report.state == ReplicaState::QuasiClosed)
        })
        .await;
        flip(node, &content(1, 5000)[100..200]);
        assert!(node.read(1, 0, 5000).await.is_err());
        until("the damage is reported", async || {
            report(node).is_some_and(|report| report.damaged_blocks == 1)
        })
        .await;
    }
    // Neither replica can repair the other.
    for (node, other) in [(&nodes[0], &nodes[1]), (&nodes[1], &nodes[0])] {
        let sources = vec![other.replica()];
        world.scm.repeat(node.id, Order::ReplicateContainer { container: CONTAINER, sources });
        world.scm.repeat(node.id, Order::DestroyPipeline { pipeline: PIPELINE });
        world.scm.repeat(
            node.id,
            Order::CreatePipeline { pipeline: PipelineId(99), members: Vec::new() },
        );
    }
    for (node, other) in [(&nodes[0], &nodes[1]), (&nodes[1], &nodes[0])] {
        let container = node.datanode.inner().store.get(CONTAINER).expect("there");
        until("the replica was compared", async || {
            container.was_compared(&[other.replica()], Duration::MAX)
        })
        .await;
    }
    let lengths = || nodes.each_ref().map(|node| node.data_file().metadata().expect("there").len());
    let before = lengths();
    for node in &nodes {
        world
            .scm
            .assert_regular_heartbeats(node.id, tokio::time::sleep(Duration::from_millis(300)))
            .await;
    }
    assert_eq!(lengths(), before, "the replicas are not compared repeatedly");
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blocks_that_a_stopped_pipeline_refuses_cause_no_additional_heartbeats() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let leader = world.start("dn1", &dir.path().join("1")).await;
    // The follower's disk stays full, so the pipeline never resumes on that datanode.
    let follower = world
        .start_with("dn2", &dir.path().join("2"), |config| config.reserve_bytes = Some(u64::MAX))
        .await;
    let nodes = [leader, follower];
    world.pipeline(&nodes.each_ref()).await;
    let follower = &nodes[1];
    let pipeline = || follower.datanode.inner().pipelines.get(PIPELINE);
    assert!(
        !pipeline().expect("a member").group.is_leader(),
        "the first member bootstrapped the group"
    );
    follower.datanode.inner().store.disks[0].io.faults.every(Step::Write, ENOSPC);
    let bytes = content(1, 100);
    write(&world.client(), &nodes.each_ref(), 1, &bytes).await.expect("both have it in their logs");
    until("the follower has left the group", async || pipeline().is_none()).await;
    let put = PutBlock {
        block: block(2),
        pipeline: PIPELINE,
        token: seal(Target::Block(block(2)), Access::Write, 100),
        length: 100,
        checksums: ChunkChecksums::compute(&bytes),
        content: PutContent::Inline(bytes),
    };
    let writing = async {
        for _ in 0..100 {
            assert!(follower.datanode.put(&follower.replica(), cx(), put.clone()).await.is_err());
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    world.scm.assert_regular_heartbeats(follower.id, writing).await;
    for node in nodes {
        node.stop().await;
    }
}
