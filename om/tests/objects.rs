//! Tests that write, read, list and delete objects. They call the OM as a gateway does.

mod common;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use common::*;
use om_api::*;
use rpc::CallError;
use scm_api::token::{Access, Target};
use tempfile::TempDir;
use types::{Millis, PipelineId, Precondition, Timestamp, VersionId};

async fn node_with_bucket() -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start(dir.path()).await;
    let ada = node.ensure("ada", false).await;
    node.create_bucket(&ada, "photos").await;
    (dir, node, ada)
}

#[tokio::test]
async fn an_object_is_written_read_listed_and_deleted() {
    let (_dir, node, ada) = node_with_bucket().await;
    let committed = node.put(&ada, "photos", "cat.jpg", 10).await;
    assert_eq!((committed.size, committed.version), (10, None));

    let read = node.look_up(&ada, "photos", "cat.jpg").await.expect("it exists");
    assert_eq!(
        (read.info.size, read.info.etag, read.info.owner.id.0.as_str()),
        (10, etag(1), "ada")
    );
    assert_eq!(read.pieces.len(), 1);
    assert_eq!((read.pieces[0].object_offset, read.pieces[0].length), (0, 10));
    assert!(!read.pieces[0].location.replicas.is_empty());

    let page = node.om.list_keys(cx(), list(&ada, "photos")).await.expect("can be listed");
    assert!(
        matches!(&page.entries[..], [ListEntry::Key(summary)] if summary.key == key("cat.jpg"))
    );

    node.delete(&ada, "photos", "cat.jpg").await;
    let gone = node.look_up(&ada, "photos", "cat.jpg").await;
    assert_eq!(gone, Err(CallError::Rejected(LookupRejected::NoSuchKey)));
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn tokens_give_access_only_to_the_requested_blocks() {
    let (_dir, node, ada) = node_with_bucket().await;
    let opened = node.open(&ada, "photos", "cat.jpg").await;
    let keys = FakeScm::token_keys();
    let location = &opened.blocks[0];
    let token = keys.open(&location.token, START).expect("sealed with the SCM's key");
    assert_eq!((token.target, token.access), (Target::Block(location.block), Access::Write));
    assert_eq!((token.max_length, token.caller.as_str()), (opened.block_size, "ada"));

    node.om
        .commit_key(cx(), commit(&ada, &opened, "photos", "cat.jpg", 10))
        .await
        .expect("a good commit");
    let read = node.look_up(&ada, "photos", "cat.jpg").await.expect("it exists");
    let token =
        keys.open(&read.pieces[0].location.token, START).expect("sealed with the SCM's key");
    assert_eq!((token.access, token.max_length), (Access::Read, 10));
    assert_eq!(token.expires, START + Millis(15 * 60 * 1000));
    node.stop().await;
}

#[tokio::test]
async fn only_one_of_fifty_conditional_writes_to_an_absent_key_succeeds() {
    let (_dir, node, ada) = node_with_bucket().await;
    let node = Arc::new(node);
    let mut opened = Vec::new();
    for _ in 0..50 {
        opened.push(node.open(&ada, "photos", "cat.jpg").await);
    }
    let tasks: Vec<_> = opened
        .into_iter()
        .map(|opened| {
            let (node, ada) = (Arc::clone(&node), ada.clone());
            tokio::spawn(async move {
                let condition = WriteCondition::IfAbsent;
                let commit =
                    CommitKey { condition, ..commit(&ada, &opened, "photos", "cat.jpg", 10) };
                node.om.commit_key(cx(), commit).await
            })
        })
        .collect();
    let mut winners = 0;
    for task in tasks {
        match task.await.expect("does not panic") {
            Ok(_) => winners += 1,
            Err(error) => {
                let failed = CommitRejected::PreconditionFailed(Some(Precondition::IfNoneMatch));
                assert_eq!(error, CallError::Rejected(failed));
            }
        }
    }
    assert_eq!(winners, 1);
    node.check_invariants();
}

#[tokio::test]
async fn a_commit_sent_twice_under_one_request_id_happens_once() {
    let (_dir, node, ada) = node_with_bucket().await;
    let opened = node.open(&ada, "photos", "cat.jpg").await;
    let commit = CommitKey {
        condition: WriteCondition::IfAbsent,
        ..commit(&ada, &opened, "photos", "cat.jpg", 10)
    };
    let cx = cx();
    let first = node.om.commit_key(cx.clone(), commit.clone()).await.expect("a good commit");
    node.delete(&ada, "photos", "cat.jpg").await;
    let again = node.om.commit_key(cx, commit).await.expect("the first answer");
    assert_eq!(first, again);
    let read = node.look_up(&ada, "photos", "cat.jpg").await;
    assert_eq!(
        read,
        Err(CallError::Rejected(LookupRejected::NoSuchKey)),
        "the retry wrote nothing"
    );
    node.stop().await;
}

#[tokio::test]
async fn a_bucket_deletion_sent_twice_under_one_request_id_succeeds_twice() {
    let (_dir, node, ada) = node_with_bucket().await;
    let delete = DeleteBucket { by: ada.clone(), bucket: bucket("photos") };
    let cx = cx();
    assert_eq!(node.om.delete_bucket(cx.clone(), delete.clone()).await, Ok(()));
    assert_eq!(node.om.delete_bucket(cx, delete.clone()).await, Ok(()));
    let later = node.om.delete_bucket(common::cx(), delete).await;
    assert_eq!(
        later,
        Err(CallError::Rejected(DeleteBucketRejected::Bucket(BucketRejected::NoSuchBucket)))
    );
    node.stop().await;
}

#[tokio::test]
async fn other_users_are_refused_and_a_missing_bucket_is_reported_to_everyone() {
    let (_dir, node, ada) = node_with_bucket().await;
    node.put(&ada, "photos", "cat.jpg", 10).await;
    let bob = node.ensure("bob", false).await;
    let root = node.ensure(ROOT, true).await;
    let denied = Err(CallError::Rejected(LookupRejected::Bucket(DENIED)));
    assert_eq!(node.look_up(&bob, "photos", "cat.jpg").await, denied);
    assert_eq!(node.look_up(&Requester::anonymous(), "photos", "cat.jpg").await, denied);
    assert!(node.look_up(&root, "photos", "cat.jpg").await.is_ok());
    let missing = node.look_up(&Requester::anonymous(), "nothing", "cat.jpg").await;
    assert_eq!(
        missing,
        Err(CallError::Rejected(LookupRejected::Bucket(BucketRejected::NoSuchBucket)))
    );
    node.stop().await;
}

async fn abort_an_upload(node: &Node, by: &Requester) {
    let upload = node.create_upload(by, "big", None).await;
    node.put_part(by, "big", upload, 1, 10).await;
    let abort = AbortUpload { by: by.clone(), bucket: bucket("photos"), key: key("big"), upload };
    node.om.abort_upload(cx(), abort).await.expect("the upload exists");
}

async fn delete_a_directory(node: &Node, by: &Requester) {
    let layout = Some(BucketLayout::FileSystem);
    let create = CreateBucket { layout, ..new_bucket(by, "files") };
    node.om.create_bucket(cx(), create).await.expect("a new bucket");
    for name in ["a/1", "a/b/2"] {
        node.put(by, "files", name, 10).await;
    }
    let deletion = KeyDeletion { recursive: true, ..KeyDeletion::new(key("a/")) };
    let delete = DeleteKey { by: by.clone(), bucket: bucket("files"), deletion };
    node.om.delete_key(cx(), delete).await.expect("may be deleted");
}

#[tokio::test]
async fn acknowledged_writes_survive_a_crash_before_the_tables_are_flushed() {
    let (dir, node, ada) = node_with_bucket().await;
    // The usage must be exact after the crash, too.
    node.until_counted().await;
    for n in 0..20 {
        node.put(&ada, "photos", &format!("{n:02}"), 10).await;
    }
    node.delete(&ada, "photos", "07").await;
    node.put(&ada, "photos", "19", 5).await;
    abort_an_upload(&node, &ada).await;
    delete_a_directory(&node, &ada).await;
    let before = node.open(&ada, "photos", "new").await.session.object;
    let crashed = TempDir::new().expect("a directory");
    copy_dir(dir.path(), crashed.path());
    node.stop().await;

    let node = Node::start(crashed.path()).await;
    let page =
        node.om.list_keys(cx(), list(&ada, "photos")).await.expect("the credential survives too");
    assert_eq!(page.entries.len(), 19);
    assert_eq!(node.look_up(&ada, "photos", "19").await.expect("it exists").info.size, 5);
    node.check_invariants();
    node.until("the contents of the directory are freed", |node| {
        let left = node.machine.read(|tables, _| om_core::pending::has_deleted_directories(tables));
        !left.expect("readable")
    })
    .await;
    node.check_invariants();
    node.clock.advance(Millis(61_000));
    node.until("all freed blocks are reported to the SCM", |node| pending(node) == 0).await;
    assert_eq!(
        node.scm.deleted_blocks().len(),
        5,
        "blocks freed by a deletion, an overwrite, a part and two files"
    );
    let after = node.open(&ada, "photos", "new").await.session.object;
    assert!(after > before, "ids from before the crash are not assigned again");
    node.stop().await;
}

#[tokio::test]
async fn full_storage_is_reported_and_deleted_objects_free_their_space_quickly() {
    let (_dir, node, ada) = node_with_bucket().await;
    node.put(&ada, "photos", "cat.jpg", 10).await;
    let block =
        node.look_up(&ada, "photos", "cat.jpg").await.expect("it exists").pieces[0].location.block;
    let opened = node.open(&ada, "photos", "dog.jpg").await;
    node.scm.is_full.store(true, Ordering::SeqCst);
    // The request excludes both pipelines, so the OM cannot use the blocks that it has already
    // leased.
    let exclude = vec![PipelineId(1), PipelineId(2)];
    let more = AllocateBlocks {
        by: ada.clone(),
        session: opened.session,
        count: 1,
        exclude,
        reached: None,
    };
    let refused = node.om.allocate_blocks(cx(), more).await;
    assert_eq!(refused, Err(CallError::Rejected(AllocateRejected::StorageFull)));
    let overview = node.om.overview(cx(), ()).await.expect("answers");
    assert!(overview.is_storage_full && !overview.can_write, "{overview:?}");
    // The clock jumps by eight hours, as if the machine had been off. The OM does not trust the new
    // time yet.
    node.clock.set(START + Millis(8 * 3_600_000));
    node.delete(&ada, "photos", "cat.jpg").await;
    node.clock.advance(Millis(2_000));
    node.until("the block is reported to the SCM", |node| {
        node.scm.deleted_blocks().contains(&block)
    })
    .await;
    node.scm.is_full.store(false, Ordering::SeqCst);
    node.open(&ada, "photos", "dog.jpg").await;
    assert!(!node.om.overview(cx(), ()).await.expect("answers").is_storage_full);
    node.stop().await;
}

#[tokio::test]
async fn deleted_blocks_are_handed_to_the_scm_after_a_grace_period() {
    let (_dir, node, ada) = node_with_bucket().await;
    node.put(&ada, "photos", "cat.jpg", 10).await;
    let read = node.look_up(&ada, "photos", "cat.jpg").await.expect("it exists");
    let block = read.pieces[0].location.block;
    node.delete(&ada, "photos", "cat.jpg").await;
    assert_eq!(node.scm.deleted_blocks(), BTreeSet::new(), "readers get a grace period");
    node.clock.advance(Millis(61_000));
    node.until("the block is reported to the SCM", |node| {
        node.scm.deleted_blocks().contains(&block)
    })
    .await;
    node.until("the row is gone", |node| pending(node) == 0).await;
    assert_eq!(node.scm.deleted_blocks().len(), 1);
    node.stop().await;
}

fn pending(node: &Node) -> u64 {
    let count = |tables: &dyn tables::ReadTables| {
        om_core::pending::count(tables, om_core::tables::DELETED, 100)
    };
    node.machine.read(|tables, _| count(tables)).expect("readable")
}

#[tokio::test]
async fn freed_blocks_wait_while_the_scm_is_unreachable() {
    let (_dir, node, ada) = node_with_bucket().await;
    node.put(&ada, "photos", "cat.jpg", 10).await;
    node.scm.is_away.store(true, Ordering::SeqCst);
    node.delete(&ada, "photos", "cat.jpg").await;
    node.clock.advance(Millis(61_000));
    let failures = |node: &Node| node.scm.deleted_blocks().is_empty() && pending(node) == 1;
    node.until("the deletion stays pending", failures).await;
    node.scm.is_away.store(false, Ordering::SeqCst);
    node.until("the row is gone", |node| pending(node) == 0).await;
    assert_eq!(node.scm.deleted_blocks().len(), 1);
    node.stop().await;
}

#[tokio::test]
async fn an_uncommitted_write_expires_and_its_blocks_are_freed() {
    let (_dir, node, ada) = node_with_bucket().await;
    let opened = node.open(&ada, "photos", "cat.jpg").await;
    let block = opened.blocks[0].block;
    node.until("the session is in the log", |node| open_keys(node) == 1).await;
    node.clock.advance(Millis(24 * 3600 * 1000 + 1));
    node.until("the session expires", |node| open_keys(node) == 0).await;
    node.clock.advance(Millis(61_000));
    node.until("its block is freed", |node| node.scm.deleted_blocks().contains(&block)).await;
    let late = node.om.commit_key(cx(), commit(&ada, &opened, "photos", "cat.jpg", 10)).await;
    assert_eq!(late, Err(CallError::Rejected(CommitRejected::NoSuchSession)));
    node.stop().await;
}

fn open_keys(node: &Node) -> u64 {
    let count = |tables: &dyn tables::ReadTables| {
        om_core::pending::count(tables, om_core::tables::OPEN_KEYS, 100)
    };
    node.machine.read(|tables, _| count(tables)).expect("readable")
}

#[tokio::test]
async fn further_blocks_come_from_pipelines_that_have_not_failed() {
    let (_dir, node, ada) = node_with_bucket().await;
    let opened = node.open(&ada, "photos", "cat.jpg").await;
    let failed = opened.blocks[0].pipeline;
    let request = AllocateBlocks {
        by: ada.clone(),
        session: opened.session.clone(),
        count: 3,
        exclude: vec![failed],
        reached: None,
    };
    let more = node.om.allocate_blocks(cx(), request).await.expect("there is another pipeline");
    assert_eq!(more.len(), 3);
    assert!(more.iter().all(|location| location.pipeline != failed));
    let blocks =
        more.iter().map(|location| CommittedBlock { block: location.block, length: 5 }).collect();
    let commit = CommitKey { blocks, ..commit(&ada, &opened, "photos", "cat.jpg", 10) };
    assert_eq!(node.om.commit_key(cx(), commit).await.expect("its own blocks").size, 15);
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn writes_lease_blocks_from_the_scm_in_batches() {
    let (_dir, node, ada) = node_with_bucket().await;
    for n in 0..100 {
        node.put(&ada, "photos", &format!("{n}"), 10).await;
    }
    assert!(node.scm.leases.load(Ordering::SeqCst) <= 3, "100 writes, batches of 256");
    node.stop().await;
}

#[tokio::test]
async fn refused_leases_do_not_enlarge_the_next_one() {
    let (_dir, node, ada) = node_with_bucket().await;
    node.scm.is_away.store(true, Ordering::SeqCst);
    for _ in 0..10 {
        assert!(!node.om.overview(cx(), ()).await.expect("answers").can_write);
    }
    node.scm.is_away.store(false, Ordering::SeqCst);
    node.put(&ada, "photos", "cat", 10).await;
    assert!(node.scm.leased.load(Ordering::SeqCst) <= 512);
}

#[tokio::test]
async fn a_range_returns_only_its_blocks_and_a_pinned_read_notices_a_new_object() {
    let (_dir, node, ada) = node_with_bucket().await;
    let open = OpenKey {
        by: ada.clone(),
        bucket: bucket("photos"),
        key: key("big"),
        size: Some(3 << 20),
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: None,
        appends_to: None,
        may_inline: false,
    };
    let opened = node.om.open_key(cx(), open).await.expect("can be written");
    assert_eq!(opened.blocks.len(), 3);
    let blocks = opened
        .blocks
        .iter()
        .map(|location| CommittedBlock { block: location.block, length: 1 << 20 });
    let commit =
        CommitKey { blocks: blocks.collect(), ..commit(&ada, &opened, "photos", "big", 0) };
    node.om.commit_key(cx(), commit).await.expect("a good commit");

    let wanted = BlockSelection::Range(ByteRange::Span((1 << 20) + 5, (2 << 20) + 1));
    let ranged = LookupKey { wanted, ..lookup(&ada, "photos", "big") };
    let read = node.om.lookup_key(cx(), ranged.clone()).await.expect("it exists");
    let extents: Vec<_> =
        read.pieces.iter().map(|p| (p.object_offset, p.block_offset, p.length)).collect();
    assert_eq!(extents, [((1 << 20) + 5, 5, (1 << 20) - 5), (2 << 20, 0, 2)]);

    let pinned = LookupKey { pinned: Some(read.info.object), ..ranged };
    assert!(node.om.lookup_key(cx(), pinned.clone()).await.is_ok());
    node.put(&ada, "photos", "big", 10).await;
    assert_eq!(
        node.om.lookup_key(cx(), pinned).await,
        Err(CallError::Rejected(LookupRejected::Replaced))
    );
    let other_version = LookupKey { version: Some(VersionId(9)), ..lookup(&ada, "photos", "big") };
    let missing = node.om.lookup_key(cx(), other_version).await;
    assert_eq!(missing, Err(CallError::Rejected(LookupRejected::NoSuchVersion)));
    node.stop().await;
}

#[tokio::test]
async fn an_empty_object_needs_no_block() {
    let (_dir, node, ada) = node_with_bucket().await;
    let open = OpenKey {
        by: ada.clone(),
        bucket: bucket("photos"),
        key: key("empty"),
        size: Some(0),
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: None,
        appends_to: None,
        may_inline: false,
    };
    let opened = node.om.open_key(cx(), open).await.expect("can be written");
    assert_eq!(opened.blocks, []);
    node.om
        .commit_key(cx(), commit(&ada, &opened, "photos", "empty", 0))
        .await
        .expect("a good commit");
    let read = node.look_up(&ada, "photos", "empty").await.expect("it exists");
    assert_eq!((read.info.size, read.pieces.len()), (0, 0));
    assert!(read.info.last_modified >= Timestamp(0));
    node.stop().await;
}

#[tokio::test]
async fn a_pinned_read_continues_despite_newer_versions_until_its_own_is_deleted() {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start(dir.path()).await;
    let ada = node.ensure("ada", false).await;
    let bob = node.ensure("bob", false).await;
    node.create_bucket(&ada, "photos").await;
    node.put(&ada, "photos", "cat", 10).await;
    let read = node.look_up(&ada, "photos", "cat").await.expect("it exists");
    let versioning = SetVersioning { by: ada.clone(), bucket: bucket("photos"), enabled: true };
    node.om.set_versioning(cx(), versioning).await.expect("may be set");
    node.put(&ada, "photos", "cat", 20).await;
    node.delete(&ada, "photos", "cat").await;
    let pinned = |by: &Requester| LookupKey {
        pinned: Some(read.info.object),
        ..lookup(by, "photos", "cat")
    };
    let on = node.om.lookup_key(cx(), pinned(&ada)).await.expect("the version still exists");
    assert_eq!((on.info.size, &on.pieces[0].location.block), (10, &read.pieces[0].location.block));
    let refused =
        node.om.lookup_key(cx(), pinned(&bob)).await.expect_err("another account's object");
    assert_eq!(refused, CallError::Rejected(LookupRejected::Bucket(DENIED)));
    let deletion = KeyDeletion { version: Some(VersionId::NULL), ..KeyDeletion::new(key("cat")) };
    let request = DeleteKey { by: ada.clone(), bucket: bucket("photos"), deletion };
    node.om.delete_key(cx(), request).await.expect("may be deleted");
    assert_eq!(
        node.om.lookup_key(cx(), pinned(&ada)).await,
        Err(CallError::Rejected(LookupRejected::Replaced))
    );
    node.stop().await;
}
