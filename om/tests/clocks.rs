//! Tests of an OM whose wall clock jumps while it is running.

mod common;

use std::sync::atomic::Ordering;

use common::*;
use om_api::*;
use rpc::CallError;
use tempfile::TempDir;
use types::{Bypass, Millis, Retention, RetentionMode, VersionId};

const HOUR: Millis = Millis(3_600_000);
const TWO_DAYS: Millis = Millis(49 * HOUR.0);

async fn node() -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start(dir.path()).await;
    let ada = node.ensure("ada", false).await;
    (dir, node, ada)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_lasts_as_long_as_the_scm_said_even_if_clocks_jump() {
    let (_dir, node, ada) = node().await;
    node.create_bucket(&ada, "photos").await;
    node.put(&ada, "photos", "a", 10).await;
    let leases = || node.scm.leases.load(Ordering::SeqCst);
    let first = leases();
    for now in [START + TWO_DAYS, START - TWO_DAYS, START] {
        node.clock.set(now);
        node.put(&ada, "photos", "a", 10).await;
        assert_eq!(leases(), first);
    }
    node.clock.advance(FakeScm::LEASE);
    node.put(&ada, "photos", "a", 10).await;
    assert!(leases() > first, "the lease has expired");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_ends_when_its_time_has_passed_and_not_when_the_clock_jumps() {
    let (_dir, node, ada) = node().await;
    let create = CreateBucket { object_lock: true, ..new_bucket(&ada, "locked") };
    node.om.create_bucket(cx(), create).await.expect("a new bucket");
    let version = node.put(&ada, "locked", "a", 10).await.version.expect("versioned");
    let retain = async |retention| {
        let change = VersionChange::Retention { retention, bypass: Bypass::No };
        let update = UpdateVersion {
            by: ada.clone(),
            bucket: bucket("locked"),
            key: key("a"),
            version: Some(version),
            change,
        };
        node.om.update_version(cx(), update).await
    };
    let delete = async |version: VersionId| {
        let deletion = KeyDeletion { version: Some(version), ..KeyDeletion::new(key("a")) };
        let one =
            DeleteKey { by: ada.clone(), bucket: bucket("locked"), deletion: deletion.clone() };
        let many =
            DeleteKeys { by: ada.clone(), bucket: bucket("locked"), deletions: vec![deletion] };
        let listed = node.om.delete_keys(cx(), many).await.expect("the bucket exists").remove(0);
        (node.om.delete_key(cx(), one).await, listed)
    };
    retain(Some(Retention { mode: RetentionMode::Compliance, until: START + HOUR }))
        .await
        .expect("the object has no retention yet");

    node.clock.set(START + TWO_DAYS);
    let (alone, listed) = delete(version).await;
    assert_eq!(alone, Err(CallError::Rejected(DeleteKeyRejected::Locked)));
    assert_eq!(listed, Err(DeleteKeyRejected::Locked));
    assert_eq!(retain(None).await, Err(CallError::Rejected(UpdateVersionRejected::Locked)));
    let jump = node
        .om
        .overview(cx(), ())
        .await
        .expect("this member is the leader")
        .clock_jump
        .expect("it is reported");
    assert_eq!(jump, ClockJump { ahead_ms: 49 * HOUR.0 as i64, trusted_in: HOUR });

    node.clock.set(START);
    node.clock.advance(Millis(HOUR.0 - 1));
    assert!(delete(version).await.0.is_err());
    node.clock.advance(Millis(1));
    assert!(delete(version).await.1.is_ok());
    assert_eq!(
        node.om.overview(cx(), ()).await.expect("this member is the leader").clock_jump,
        None
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_made_while_the_clock_was_behind_do_not_count_as_old_later() {
    let (_dir, node, ada) = node().await;
    node.create_bucket(&ada, "photos").await;
    node.clock.advance(Millis(5));
    node.clock.set(START - TWO_DAYS);
    let opened = node.open(&ada, "photos", "open").await;
    assert_eq!(node.put(&ada, "photos", "a", 10).await.last_modified, START + Millis(5));
    node.clock.set(START + Millis(5));
    tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    node.om
        .commit_key(cx(), commit(&ada, &opened, "photos", "open", 10))
        .await
        .expect("the write is not a day old");
    node.stop().await;
}
