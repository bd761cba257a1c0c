//! Tests of volumes and quotas: who may see and change them, and which writes the quotas reject.

mod common;

use common::{Node, bucket, commit, cx, key, wanted};
use om_api::*;
use rpc::CallError;
use types::{BucketPath, VolumeName};

fn volume(name: &str) -> VolumeName {
    VolumeName::parse(name).expect("legal")
}

fn bytes(bytes: u64) -> Quota {
    Quota { bytes: Some(bytes), objects: None }
}

async fn tenant(node: &Node, id: &str) -> Requester {
    let request = EnsureUser { volume: Some(volume(id)), ..wanted(id, "long-enough") };
    node.om.ensure_user(cx(), request).await.expect("a new account");
    node.signed(id).await
}

async fn set_quota(
    node: &Node,
    by: &Requester,
    bucket: BucketPath,
    quota: Quota,
) -> Result<BucketInfo, CallError<VolumeRejected>> {
    node.om.set_bucket_quota(cx(), SetBucketQuota { by: by.clone(), bucket, quota }).await
}

const DENIED: CallError<VolumeRejected> =
    CallError::Rejected(VolumeRejected::Denied(Denied::AccessDenied));

#[tokio::test]
async fn accounts_see_their_volumes_and_administrators_see_all() {
    let folder = tempfile::tempdir().expect("a directory");
    let node = Node::start(folder.path()).await;
    node.until_counted().await;
    let (root, ada) = (node.ensure("root", true).await, node.ensure("ada", false).await);
    let red = tenant(&node, "red").await;
    let create = CreateVolume {
        by: root.clone(),
        name: volume("shared"),
        owner: Some(UserId("ada".into())),
        quota: bytes(100),
    };
    let denied = CreateVolume { by: ada.clone(), ..create.clone() };
    assert_eq!(node.om.create_volume(cx(), denied).await, Err(DENIED));
    let created = node.om.create_volume(cx(), create.clone()).await.expect("a free name");
    assert_eq!((created.owner.id.0.as_str(), created.quota), ("ada", bytes(100)));
    assert_eq!(created.usage, Some(Usage::default()));
    let again = node.om.create_volume(cx(), create).await;
    assert_eq!(again, Err(CallError::Rejected(VolumeRejected::Exists)));

    let names = async |by: &Requester| {
        let request = ListVolumes {
            by: by.clone(),
            owner: None,
            prefix: String::new(),
            after: None,
            limit: 100,
        };
        let page = node.om.list_volumes(cx(), request).await.expect("the request is allowed");
        let names = page.volumes.iter().map(|volume| volume.name.as_str().to_owned());
        names.collect::<Vec<_>>()
    };
    assert_eq!(names(&root).await, ["red", "s3v", "shared"]);
    assert_eq!(names(&ada).await, ["s3v", "shared"]);
    assert_eq!(names(&red).await, ["red"]);
    let get = async |by: &Requester, name: &str| {
        node.om.get_volume(cx(), GetVolume { by: by.clone(), name: volume(name) }).await
    };
    assert_eq!(get(&red, "shared").await, Err(DENIED));
    assert_eq!(get(&red, "absent").await, Err(DENIED), "the response is the same");
    assert_eq!(get(&root, "absent").await, Err(CallError::Rejected(VolumeRejected::NoSuchVolume)));
    assert_eq!(get(&ada, "s3v").await.expect("s3v is visible to everyone").owner.id.0, "system");
    let placed = node.create_bucket(&ada, "shared:data").await;
    assert_eq!(placed.owner.id.0, "ada", "owners create buckets in their volumes");
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn the_owner_of_a_volume_sees_all_its_buckets_and_sets_their_quotas() {
    let folder = tempfile::tempdir().expect("a directory");
    let node = Node::start(folder.path()).await;
    node.until_counted().await;
    let (root, red) = (node.ensure("root", true).await, tenant(&node, "red").await);
    let second = EnsureUser { volume: Some(volume("red")), ..wanted("rose", "long-enough") };
    node.om.ensure_user(cx(), second).await.expect("a new account");
    let rose = node.signed("rose").await;
    node.create_bucket(&red, "red:first").await;
    node.create_bucket(&rose, "red:second").await;
    let listed = async |by: &Requester| {
        let request = ListVolumeBuckets {
            by: by.clone(),
            volume: volume("red"),
            prefix: String::new(),
            after: None,
            limit: 100,
        };
        let page = node.om.list_volume_buckets(cx(), request).await.expect("can be listed");
        page.buckets.iter().map(|bucket| bucket.name.as_str().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(listed(&root).await, ["first", "second"]);
    assert_eq!(listed(&red).await, ["first", "second"]);
    assert_eq!(listed(&rose).await, ["second"]);

    let second = || bucket("red:second");
    assert_eq!(set_quota(&node, &rose, second(), bytes(10)).await, Err(DENIED));
    let limit =
        SetVolume { by: root.clone(), name: volume("red"), owner: None, quota: Some(bytes(50)) };
    assert_eq!(
        node.om.set_volume(cx(), SetVolume { by: red.clone(), ..limit.clone() }).await,
        Err(DENIED)
    );
    node.om.set_volume(cx(), limit).await.expect("admins are allowed");
    let shown = set_quota(&node, &red, second(), bytes(50)).await.expect("the owner is allowed");
    assert_eq!((shown.quota, shown.usage), (bytes(50), Some(Usage::default())));
    assert_eq!(
        set_quota(&node, &red, bucket("red:first"), bytes(1)).await,
        Err(CallError::Rejected(VolumeRejected::QuotaTooSmall))
    );
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn writes_above_the_quota_are_refused_when_blocks_are_allocated_and_at_the_commit() {
    let folder = tempfile::tempdir().expect("a directory");
    let node = Node::start(folder.path()).await;
    node.until_counted().await;
    let (root, ada) = (node.ensure("root", true).await, node.ensure("ada", false).await);
    node.create_bucket(&ada, "photos").await;
    set_quota(&node, &root, bucket("photos"), bytes(100)).await.expect("admins are allowed");
    node.put(&ada, "photos", "cat", 80).await;
    let open = |at: &str, size| OpenKey {
        by: ada.clone(),
        bucket: bucket("photos"),
        key: key(at),
        size,
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: None,
        appends_to: None,
        may_inline: false,
    };
    let exceeded = |added| QuotaExceeded {
        scope: QuotaScope::Bucket,
        unit: QuotaUnit::Bytes,
        limit: 100,
        used: 80,
        added,
    };
    assert_eq!(
        node.om.open_key(cx(), open("dog", Some(21))).await,
        Err(CallError::Rejected(OpenKeyRejected::QuotaExceeded(exceeded(21))))
    );
    node.om.open_key(cx(), open("cat", Some(100))).await.expect("it replaces the old object");
    // The size of this write is unknown.
    let opened = node.om.open_key(cx(), open("dog", None)).await.expect("the write could be small");
    let more = |reached| AllocateBlocks {
        by: ada.clone(),
        session: opened.session.clone(),
        count: 1,
        exclude: Vec::new(),
        reached: Some((key("dog"), reached)),
    };
    node.om.allocate_blocks(cx(), more(19)).await.expect("one byte is left");
    assert_eq!(
        node.om.allocate_blocks(cx(), more(20)).await,
        Err(CallError::Rejected(AllocateRejected::QuotaExceeded(exceeded(21))))
    );
    assert_eq!(
        node.om.commit_key(cx(), commit(&ada, &opened, "photos", "dog", 30)).await,
        Err(CallError::Rejected(CommitRejected::QuotaExceeded(exceeded(30))))
    );
    node.delete(&ada, "photos", "cat").await;
    node.put(&ada, "photos", "dog", 100).await;
    node.check_invariants();
    node.stop().await;
}
