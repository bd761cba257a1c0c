//! Tests for the namespace follower API.

mod common;

use std::collections::BTreeMap;
use std::sync::Arc;

use common::{Node, cx};
use om_api::*;
use rpc::CallError;

type Copy = BTreeMap<ItemId, NamespaceItem>;

/// Reads all pages of a snapshot.
async fn snapshot(node: &Node, by: &Requester) -> (u64, Copy) {
    let (mut items, mut id, mut number) = (Copy::new(), None, 0);
    loop {
        let request = ReadSnapshot { by: by.clone(), snapshot: id, page: number };
        let page = node.om.read_snapshot(cx(), request.clone()).await.expect("an administrator");
        let again = ReadSnapshot { snapshot: Some(page.snapshot), ..request };
        let repeated = node.om.read_snapshot(cx(), again).await.expect("the last page");
        assert_eq!(repeated, page, "the last page can be repeated");
        items.extend(page.items.into_iter().map(|item| (item.id(), item)));
        if !page.more {
            return (page.index, items);
        }
        (id, number) = (Some(page.snapshot), number + 1);
    }
}

async fn changes(
    node: &Node,
    by: &Requester,
    after: u64,
    limit: u32,
) -> Result<ChangePage, CallError<FollowerRejected>> {
    node.om.list_changes(cx(), ListChanges { by: by.clone(), after, limit }).await
}

/// Applies all changes after an index. Returns the last index.
async fn follow(node: &Node, by: &Requester, mut last: u64, copy: &mut Copy) -> u64 {
    loop {
        let page = changes(node, by, last, 3).await.expect("recent changes");
        for (index, change) in page.changes {
            assert!(index > last && index <= page.last, "{last} {index} {}", page.last);
            match change {
                NamespaceChange::Put(item) => copy.insert(item.id(), item),
                NamespaceChange::Delete(id) => copy.remove(&id),
            };
        }
        last = page.last;
        if !page.more {
            return last;
        }
    }
}

#[tokio::test]
async fn a_follower_has_the_same_namespace_as_a_later_snapshot() {
    let folder = tempfile::tempdir().expect("a directory");
    let node = Node::start(folder.path()).await;
    let (root, ada) = (node.ensure("root", true).await, node.ensure("ada", false).await);
    node.create_bucket(&ada, "photos").await;
    // More keys than fit on one page.
    let (node, mut tasks) = (Arc::new(node), Vec::new());
    for first in 0..50 {
        let (node, ada) = (Arc::clone(&node), ada.clone());
        tasks.push(tokio::spawn(async move {
            for number in (first..1_500).step_by(50) {
                node.put(&ada, "photos", &format!("old/{number}"), 10).await;
            }
        }));
    }
    for task in tasks {
        task.await.expect("does not panic");
    }
    let node = Arc::into_inner(node).expect("the tasks have ended");
    let (index, mut copy) = snapshot(&node, &root).await;
    assert_eq!(copy.len(), 1_502, "the volume s3v, a bucket and its keys");
    node.create_bucket(&ada, "more").await;
    for number in 0..10 {
        node.put(&ada, "photos", &format!("old/{number}"), 20).await;
        node.put(&ada, "more", &format!("new/{number}"), 5).await;
        node.delete(&ada, "photos", &format!("old/{}", 100 + number)).await;
    }
    let last = follow(&node, &root, index, &mut copy).await;
    let (later, expected) = snapshot(&node, &root).await;
    assert!(later >= last, "{later} {last}");
    assert_eq!(copy, expected);
    let denied = FollowerRejected::Denied(Denied::AccessDenied);
    assert_eq!(changes(&node, &ada, last, 3).await, Err(CallError::Rejected(denied)));
    node.stop().await;
}

#[tokio::test]
async fn a_restart_forgets_the_changes_that_are_in_the_tables() {
    let folder = tempfile::tempdir().expect("a directory");
    let node = Node::start(folder.path()).await;
    let (root, ada) = (node.ensure("root", true).await, node.ensure("ada", false).await);
    node.create_bucket(&ada, "photos").await;
    let before = changes(&node, &root, 0, 100).await.expect("all changes").last;
    node.stop().await;
    let node = Node::start(folder.path()).await;
    let root = node.signed("root").await;
    let Err(CallError::Rejected(FollowerRejected::OutOfRange(oldest))) =
        changes(&node, &root, 0, 100).await
    else {
        panic!("the first changes are still there");
    };
    assert!(oldest >= before, "{oldest} {before}");
    let ada = node.signed("ada").await;
    node.put(&ada, "photos", "cat", 10).await;
    let page = changes(&node, &root, oldest, 100).await.expect("the oldest index is available");
    assert_eq!(page.changes.len(), 1, "{page:?}");
    let unknown = ReadSnapshot { by: root.clone(), snapshot: Some(77), page: 0 };
    assert_eq!(
        node.om.read_snapshot(cx(), unknown).await,
        Err(CallError::Rejected(FollowerRejected::NoSuchSnapshot))
    );
    node.stop().await;
}
