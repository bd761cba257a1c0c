//! Tests of storage classes on a running OM: writing to them, and moving objects to a class with a
//! different replication type.

mod common;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bucket_config::lifecycle::{LifecycleRule, RuleScope, Transition, TransitionTime};
use bucket_config::{ConfigKind, LifecycleConfiguration};
use common::*;
use om::Config;
use om_api::*;
use rpc::CallError;
use tempfile::TempDir;
use types::{BlockId, Millis, Replication, Timestamp};

const SOON: Millis = Millis(24 * 3600 * 1000);

fn with_classes() -> Config {
    let classes = [("NAMED", Replication::One), ("SAFER", Replication::Three)];
    Config {
        storage_classes: classes.map(|(name, kept)| (name.to_owned(), kept)).into(),
        move_small_objects: true,
        lifecycle_day: Some(Duration::from_secs(3600)),
        lifecycle_every: Duration::from_millis(20),
        ..config()
    }
}

async fn node() -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start_with(dir.path(), with_classes(), Arc::default()).await;
    let ada = node.ensure("ada", false).await;
    node.create_bucket(&ada, "photos").await;
    (dir, node, ada)
}

fn moving(class: &str) -> LifecycleRule {
    LifecycleRule {
        id: "r".into(),
        is_enabled: true,
        scope: RuleScope::Prefix(String::new()),
        expiration: None,
        noncurrent_expiration: None,
        transitions: vec![Transition {
            after: TransitionTime::Days(1),
            storage_class: class.into(),
        }],
        noncurrent_transitions: Vec::new(),
        abort_uploads_after: None,
    }
}

async fn set_rule(
    node: &Node,
    by: &Requester,
    rule: LifecycleRule,
) -> Result<(), CallError<SetBucketConfigRejected>> {
    let lifecycle = LifecycleConfiguration { rules: vec![rule], transition_minimum: None };
    let change = ConfigChange::Put(Box::new(lifecycle.into()));
    node.om
        .set_bucket_config(
            cx(),
            SetBucketConfig { by: by.clone(), bucket: bucket("photos"), change },
        )
        .await
}

/// Waits for the next move and returns it.
async fn work(node: &Node) -> MoveWork {
    for _ in 0..1_000 {
        if let Some(work) =
            node.om.take_move(cx(), ()).await.expect("this member is the leader").work
        {
            return work;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("no move was planned");
}

fn done(work: &MoveWork) -> FinishMove {
    let block = CommittedBlock { block: work.to.blocks[0].block, length: work.length };
    FinishMove { session: work.to.session.clone(), blocks: vec![block] }
}

async fn shown(node: &Node, by: &Requester) -> (Option<String>, Vec<BlockId>) {
    let read = node.look_up(by, "photos", "cat").await.expect("it exists");
    (read.info.storage_class, read.pieces.iter().map(|piece| piece.location.block).collect())
}

#[tokio::test]
async fn a_write_to_an_unknown_storage_class_gets_no_blocks() {
    let (_dir, node, ada) = node().await;
    let open = |class: &str| OpenKey {
        by: ada.clone(),
        bucket: bucket("photos"),
        key: key("cat"),
        size: Some(10),
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: Some(class.into()),
        appends_to: None,
        may_inline: false,
    };
    for class in ["GLACIER", "safer", ""] {
        let refused = node.om.open_key(cx(), open(class)).await.expect_err("no such class");
        assert_eq!(refused, CallError::Rejected(OpenKeyRejected::InvalidStorageClass), "{class:?}");
    }
    let opened = node.om.open_key(cx(), open("SAFER")).await.expect("it is configured");
    assert_eq!(opened.session.replication, Some(Replication::Three));
    node.om
        .commit_key(cx(), commit(&ada, &opened, "photos", "cat", 10))
        .await
        .expect("a good commit");
    assert_eq!(shown(&node, &ada).await.0.as_deref(), Some("SAFER"));
    let opened = node.om.open_key(cx(), open("STANDARD")).await.expect("it is always there");
    node.om
        .commit_key(cx(), commit(&ada, &opened, "photos", "cat", 10))
        .await
        .expect("a good commit");
    assert_eq!(shown(&node, &ada).await.0, None);
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn rules_can_only_name_configured_storage_classes() {
    let (_dir, node, ada) = node().await;
    for class in ["GLACIER", "STANDARD"] {
        let refused = set_rule(&node, &ada, moving(class)).await.expect_err("no such class");
        assert_eq!(
            refused,
            CallError::Rejected(SetBucketConfigRejected::NoSuchStorageClass(class.into()))
        );
    }
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    node.stop().await;
}

#[tokio::test]
async fn an_object_with_the_right_replication_moves_without_copying() {
    let (_dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    let before = shown(&node, &ada).await;
    set_rule(&node, &ada, moving("NAMED")).await.expect("it is configured");
    node.clock.advance(SOON);
    while shown(&node, &ada).await.0.is_none() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(shown(&node, &ada).await, (Some("NAMED".into()), before.1));
    assert_eq!(node.om.take_move(cx(), ()).await.expect("this member is the leader").work, None);
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn an_object_with_another_replication_moves_by_copying_its_bytes() {
    let (_dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    let (_, old) = shown(&node, &ada).await;
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    node.clock.advance(SOON);
    let work = work(&node).await;
    assert_eq!(
        (work.length, work.from.pieces.len(), work.to.session.replication),
        (10, 1, Some(Replication::Three))
    );
    assert_eq!(work.from.pieces[0].location.block, old[0]);
    let again = node
        .om
        .locate_move(cx(), LocateMove { session: work.to.session.clone(), from: 4 })
        .await
        .expect("the move is in progress");
    assert_eq!((again.pieces[0].block_offset, again.pieces[0].length), (4, 6));
    node.om.finish_move(cx(), done(&work)).await.expect("the object is unchanged");
    assert_eq!(shown(&node, &ada).await, (Some("SAFER".into()), vec![work.to.blocks[0].block]));
    node.check_invariants();
    node.clock.advance(Millis(120_000));
    node.until("the old block is reclaimed", |node| node.scm.deleted_blocks().contains(&old[0]))
        .await;
    assert!(!node.scm.deleted_blocks().contains(&work.to.blocks[0].block));
    node.stop().await;
}

#[tokio::test]
async fn an_object_whose_blocks_cannot_be_located_is_moved_once_they_can() {
    let (dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    let scm = Arc::clone(&node.scm);
    node.stop().await;
    // After the restart, the OM does not know the location of the object's container.
    scm.new_containers.store(true, Ordering::SeqCst);
    scm.cannot_locate.store(true, Ordering::SeqCst);
    let node = Node::start_with(dir.path(), with_classes(), Arc::clone(&scm)).await;
    node.clock.advance(SOON);
    let failed = async {
        while node.om.take_move(cx(), ()).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), failed).await.expect("the move is attempted");
    scm.cannot_locate.store(false, Ordering::SeqCst);
    assert_eq!(work(&node).await.length, 10);
    node.stop().await;
}

#[tokio::test]
async fn a_move_does_not_replace_an_object_that_was_overwritten_meanwhile() {
    let (_dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    node.clock.advance(SOON);
    let work = work(&node).await;
    node.put(&ada, "photos", "cat", 10).await;
    let (_, new) = shown(&node, &ada).await;
    assert_eq!(
        node.om.finish_move(cx(), done(&work)).await,
        Err(CallError::Rejected(MoveRejected::Gone))
    );
    assert_eq!(shown(&node, &ada).await, (None, new));
    node.check_invariants();
    node.clock.advance(Millis(120_000));
    let written = work.to.blocks[0].block;
    node.until("the copied blocks are reclaimed", |node| {
        node.scm.deleted_blocks().contains(&written)
    })
    .await;
    node.stop().await;
}

#[tokio::test]
async fn an_abandoned_or_forgotten_move_is_offered_again() {
    let (dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    node.clock.advance(SOON);
    let first = work(&node).await;
    node.om
        .abandon_key(cx(), AbandonKey { session: first.to.session.clone() })
        .await
        .expect("it is open");
    assert_eq!(
        node.om.finish_move(cx(), done(&first)).await,
        Err(CallError::Rejected(MoveRejected::Gone))
    );
    let second = work(&node).await;
    let scm = Arc::clone(&node.scm);
    let now: Timestamp = runtime::Clock::now(&*node.clock);
    node.stop().await;

    // A new leader does not know the moves that the previous leader planned. It rejects the
    // finished move, and frees the blocks that were written for it.
    let node = Node::start_with(dir.path(), with_classes(), scm).await;
    node.clock.advance(Millis(now.0 - START.0));
    assert_eq!(
        node.om.finish_move(cx(), done(&second)).await,
        Err(CallError::Rejected(MoveRejected::Gone))
    );
    let third = work(&node).await;
    node.om.finish_move(cx(), done(&third)).await.expect("the object is unchanged");
    assert_eq!(shown(&node, &ada).await.0.as_deref(), Some("SAFER"));
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn a_move_fails_once_its_rule_is_deleted() {
    let (_dir, node, ada) = node().await;
    node.put(&ada, "photos", "cat", 10).await;
    set_rule(&node, &ada, moving("SAFER")).await.expect("it is configured");
    node.clock.advance(SOON);
    let work = work(&node).await;
    let change = ConfigChange::Delete(ConfigKind::Lifecycle);
    let request = SetBucketConfig { by: ada.clone(), bucket: bucket("photos"), change };
    node.om.set_bucket_config(cx(), request).await.expect("may be deleted");
    assert_eq!(
        node.om.finish_move(cx(), done(&work)).await,
        Err(CallError::Rejected(MoveRejected::Gone))
    );
    assert_eq!(shown(&node, &ada).await.0, None);
    node.check_invariants();
    node.stop().await;
}
