//! Tests that the cost of a listing depends on the number of returned entries, not on the size of
//! the bucket.

mod common;

use common::*;
use om_api::*;
use tempfile::TempDir;

const KEYS: usize = 100_000;
const PREFIXES: usize = 10;
/// Number of concurrent writers. The more there are, the more writes share an fsync.
const TASKS: usize = 500;
/// Upper bound on auxiliary row lookups per call: the credential, the bucket, and display names.
const LOOKED_UP: u64 = 10;

async fn node_with_keys() -> (TempDir, Node, Requester) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start(dir.path()).await;
    let ada = node.ensure("ada", false).await;
    node.create_bucket(&ada, "photos").await;
    let node = std::sync::Arc::new(node);
    let mut tasks = Vec::new();
    for task in 0..TASKS {
        let (node, ada) = (std::sync::Arc::clone(&node), ada.clone());
        tasks.push(tokio::spawn(async move {
            for n in (task..KEYS).step_by(TASKS) {
                let name = format!("{}/{n:06}", n % PREFIXES);
                let open = OpenKey {
                    by: ada.clone(),
                    bucket: bucket("photos"),
                    key: key(&name),
                    size: Some(0),
                    condition: WriteCondition::Always,
                    locks: false,
                    encryption: None,
                    storage_class: None,
                    appends_to: None,
                    may_inline: false,
                };
                let opened = node.om.open_key(cx(), open).await.expect("can be written");
                node.om
                    .commit_key(cx(), commit(&ada, &opened, "photos", &name, 0))
                    .await
                    .expect("a good commit");
            }
        }));
    }
    for task in tasks {
        task.await.expect("does not panic");
    }
    let node = std::sync::Arc::into_inner(node).expect("the tasks have ended");
    (dir, node, ada)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cost_of_a_page_depends_on_its_entries_or_common_prefixes() {
    let (_dir, node, ada) = node_with_keys().await;

    // Computing the digest flushes the rows to disk. This is necessary because the statistics
    // include only disk reads.
    node.machine.digest().expect("readable");
    let grouped = ListKeys { delimiter: Some("/".into()), ..list(&ada, "photos") };
    // Background services read rows too, so take the cheapest of several listings.
    let (mut seeks, mut rows) = (u64::MAX, u64::MAX);
    for _ in 0..10 {
        let before = node.machine.scan_stats();
        let page = node.om.list_keys(cx(), grouped.clone()).await.expect("can be listed");
        let after = node.machine.scan_stats();
        assert_eq!(page.entries.len(), PREFIXES);
        assert_eq!((page.next, page.seeks), (None, PREFIXES as u64 + 1));
        seeks = seeks.min(after.seeks - before.seeks);
        rows = rows.min(after.rows - before.rows);
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    let expected = PREFIXES as u64 + 1 + LOOKED_UP;
    assert!(seeks <= expected, "{seeks} seeks");
    // Each seek scans a few rows linearly, in case the target is close, before falling back to a
    // tree search.
    assert!(rows <= 16 * expected, "{rows} rows");

    let (mut seen, mut pages, mut start) = (0, 0, Some(ListStart::Beginning));
    while let Some(at) = start {
        let page = node
            .om
            .list_keys(cx(), ListKeys { start: at, ..list(&ada, "photos") })
            .await
            .expect("can be listed");
        assert_eq!(page.seeks, 1);
        seen += page.entries.len();
        pages += 1;
        start = page.next;
    }
    assert_eq!((seen, pages), (KEYS, KEYS / 1_000));
    node.stop().await;
}
