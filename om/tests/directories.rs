//! Tests of file system buckets. The tests call the OM as a gateway does.

mod common;

use bucket_config::BucketPolicy;
use common::*;
use om_api::*;
use rpc::CallError;
use tempfile::TempDir;
use types::Timestamp;

async fn file_system() -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start(dir.path()).await;
    let ada = node.ensure("ada", false).await;
    let layout = Some(BucketLayout::FileSystem);
    let request = CreateBucket { layout, ..new_bucket(&ada, "files") };
    let info = node.om.create_bucket(cx(), request.clone()).await.expect("a new bucket");
    assert_eq!(info.layout, BucketLayout::FileSystem);
    let again = CreateBucket { layout: None, ..request };
    let again = node.om.create_bucket(cx(), again).await;
    assert!(matches!(again, Err(CallError::Rejected(CreateBucketRejected::OwnedByYou(_)))));
    (dir, node, ada)
}

fn rename(by: &Requester, source: &str, to: &str) -> RenameKey {
    RenameKey {
        by: by.clone(),
        bucket: bucket("files"),
        source: key(source),
        source_conditions: ReadConditions::default(),
        key: key(to),
        condition: WriteCondition::Always,
        conditions: ReadConditions::default(),
        token: None,
    }
}

fn delete(by: &Requester, name: &str, recursive: bool) -> DeleteKey {
    let deletion = KeyDeletion { recursive, ..KeyDeletion::new(key(name)) };
    DeleteKey { by: by.clone(), bucket: bucket("files"), deletion }
}

async fn keys(node: &Node, by: &Requester) -> Vec<String> {
    let page = node.om.list_keys(cx(), list(by, "files")).await.expect("can be listed");
    let name = |entry: &ListEntry| match entry {
        ListEntry::Key(summary) => summary.key.as_str().to_owned(),
        ListEntry::CommonPrefix(prefix) => format!("[{prefix}]"),
    };
    page.entries.iter().map(name).collect()
}

#[tokio::test]
async fn directories_are_created_renamed_and_deleted_with_their_contents() {
    let (_dir, node, ada) = file_system().await;
    for name in ["a/b/1", "a/b/2", "a/3"] {
        node.put(&ada, "files", name, 10).await;
    }
    assert_eq!(keys(&node, &ada).await, ["a/", "a/3", "a/b/", "a/b/1", "a/b/2"]);
    let below_file = OpenKey {
        by: ada.clone(),
        bucket: bucket("files"),
        key: key("a/3/x"),
        size: Some(10),
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: None,
        appends_to: None,
        may_inline: false,
    };
    let refused = node.om.open_key(cx(), below_file).await;
    let conflict = OpenKeyRejected::Path(PathConflict::BelowFile);
    assert_eq!(refused, Err(CallError::Rejected(conflict)));

    node.om.rename_key(cx(), rename(&ada, "a/b/", "c/")).await.expect("the name is free");
    let in_c = ListKeys {
        prefix: "c".into(),
        delimiter: Some("/".into()),
        directories: true,
        ..list(&ada, "files")
    };
    let page = node.om.list_keys(cx(), in_c).await.expect("can be listed");
    assert!(matches!(&page.entries[..], [ListEntry::Key(found)] if found.key == key("c/")));
    assert_eq!(node.look_up(&ada, "files", "c/1").await.expect("it has moved").info.size, 10);

    let time = UpdateVersion {
        by: ada.clone(),
        bucket: bucket("files"),
        key: key("c/"),
        version: None,
        change: VersionChange::Modified(Timestamp(5)),
    };
    node.om.update_version(cx(), time).await.expect("can be written");
    let info = node.look_up(&ada, "files", "c/").await.expect("it exists").info;
    assert_eq!(info.last_modified, Timestamp(5));

    let refused = node.om.delete_key(cx(), delete(&ada, "c/", false)).await;
    assert_eq!(refused, Err(CallError::Rejected(DeleteKeyRejected::NotEmpty)));
    for name in ["c/", "a/"] {
        node.om.delete_key(cx(), delete(&ada, name, true)).await.expect("may be deleted");
    }
    assert_eq!(keys(&node, &ada).await, Vec::<String>::new());
    let gone = DeleteBucket { by: ada.clone(), bucket: bucket("files") };
    node.om.delete_bucket(cx(), gone).await.expect("the bucket is empty");
    node.until("the contents are freed", |node| {
        let left = node.machine.read(|tables, _| om_core::pending::has_deleted_directories(tables));
        !left.expect("readable")
    })
    .await;
    node.check_invariants();
    node.stop().await;
}

#[tokio::test]
async fn a_directory_can_only_be_changed_if_everything_in_it_can_be() {
    let (_dir, node, ada) = file_system().await;
    for name in ["a/keep/1", "b/1"] {
        node.put(&ada, "files", name, 10).await;
    }
    let text = r#"{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::files/a/keep/*"}]}"#;
    let policy = BucketPolicy { text: text.into(), binds_owner: false };
    let change = ConfigChange::Put(Box::new(policy.into()));
    let request = SetBucketConfig { by: ada.clone(), bucket: bucket("files"), change };
    node.om.set_bucket_config(cx(), request).await.expect("a good policy");

    let denied = node.om.delete_key(cx(), delete(&ada, "a/", true)).await;
    assert_eq!(denied, Err(CallError::Rejected(DeleteKeyRejected::Bucket(DENIED))));
    let denied = node.om.rename_key(cx(), rename(&ada, "a/", "c/")).await;
    assert_eq!(denied, Err(CallError::Rejected(RenameRejected::Bucket(DENIED))));
    let deletions = ["a/", "b/"].map(|name| delete(&ada, name, true).deletion).into();
    let both = DeleteKeys { by: ada.clone(), bucket: bucket("files"), deletions };
    let outcomes = node.om.delete_keys(cx(), both).await.expect("the bucket exists");
    assert!(matches!(outcomes[..], [Err(DeleteKeyRejected::Bucket(_)), Ok(_)]), "{outcomes:?}");
    assert_eq!(keys(&node, &ada).await, ["a/", "a/keep/", "a/keep/1"]);
    node.stop().await;
}
