//! Tests that a writer gets only blocks that the log has recorded, also from a spare session.

mod common;

use std::sync::Arc;

use common::*;
use om::Config;
use om_api::*;
use tempfile::TempDir;
use types::{Millis, ObjectId, Timestamp};

async fn node_with_bucket(spare_sessions_after: u32) -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let config = Config { spare_sessions_after, ..config() };
    let node = Node::start_with(dir.path(), config, Arc::default()).await;
    let ada = node.ensure("ada", false).await;
    node.create_bucket(&ada, "photos").await;
    (dir, node, ada)
}

/// Returns the sessions that the state machine has applied.
fn recorded(node: &Node) -> Vec<ObjectId> {
    let all = node.machine.read(|tables, _| {
        om_core::pending::old_sessions(tables, ObjectId(0), Timestamp(u64::MAX), 1000)
    });
    all.expect("readable").objects
}

#[tokio::test]
async fn a_session_is_in_the_log_before_its_writer_gets_a_block() {
    let (_dir, node, ada) = node_with_bucket(5).await;
    for _ in 0..20 {
        let opened = node.open(&ada, "photos", "cat").await;
        assert!(recorded(&node).contains(&opened.session.object));
    }
}

#[tokio::test]
async fn a_write_to_a_busy_bucket_gets_a_session_that_is_already_recorded() {
    let (_dir, node, ada) = node_with_bucket(0).await;
    node.create_bucket(&ada, "other").await;
    node.put(&ada, "photos", "first", 10).await;
    node.until("a session is prepared", |node| recorded(node).len() == 1).await;
    let spare = recorded(&node)[0];
    assert_ne!(node.open(&ada, "other", "cat").await.session.object, spare);

    let opened = node.open(&ada, "photos", "second").await;
    assert_eq!(opened.session.object, spare);
    let request = commit(&ada, &opened, "photos", "second", 10);
    node.om.commit_key(cx(), request).await.expect("a good commit");
    node.check_invariants();
}

#[tokio::test]
async fn an_unused_session_is_closed_soon() {
    let (_dir, node, ada) = node_with_bucket(0).await;
    node.put(&ada, "photos", "first", 10).await;
    node.until("a session is prepared", |node| recorded(node).len() == 1).await;
    node.until("the session is closed", |node| recorded(node).is_empty()).await;
    node.check_invariants();
}

#[tokio::test]
async fn a_spare_session_is_not_used_after_a_clock_jump() {
    let (_dir, node, ada) = node_with_bucket(0).await;
    node.put(&ada, "photos", "first", 10).await;
    node.until("a session is prepared", |node| recorded(node).len() == 1).await;
    let spare = recorded(&node)[0];
    node.clock.advance(Millis(60_000));
    assert_ne!(node.open(&ada, "photos", "second").await.session.object, spare);
}
