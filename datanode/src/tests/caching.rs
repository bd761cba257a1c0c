//! Tests of the page cache and of reused read buffers.

use std::io::IoSliceMut;

use rustix::io::{ReadWriteFlags, preadv2};

use super::rig::*;

/// Returns whether a block's first extent is in the page cache.
///
/// A miss starts a disk read, which can finish soon enough to look like a hit. The probes must
/// therefore also have read nothing from the disk.
fn is_cached(node: &Node, local: u64) -> bool {
    let container = node.datanode.inner().store.get(CONTAINER).expect("a container");
    let extent = container.lookup(local).expect("readable").expect("a row").extents[0];
    let file = std::fs::File::open(node.data_file()).expect("opens");
    let before = bytes_read_from_disk();
    let are_hits = (1..12).all(|part| {
        let at = extent.payload() + u64::from(extent.length) / 12 * part;
        preadv2(&file, &mut [IoSliceMut::new(&mut [0])], at, ReadWriteFlags::NOWAIT) == Ok(1)
    });
    are_hits && bytes_read_from_disk() == before
}

/// Returns the calling thread's `read_bytes` line, or `None` if the kernel does not count I/O.
fn bytes_read_from_disk() -> Option<String> {
    let counters = std::fs::read_to_string("/proc/thread-self/io").ok()?;
    counters.lines().find(|line| line.starts_with("read_bytes:")).map(str::to_owned)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_large_blocks_leave_the_page_cache_after_their_write() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let (small, large) = (content(1, 300_000), content(2, 3 << 20));
    write(&world.client(), &[&node], 1, &small).await.expect("written");
    // Some file systems, such as tmpfs, cannot tell what is cached.
    let can_tell = is_cached(&node, 1);
    write(&world.client(), &[&node], 2, &large).await.expect("written");
    assert!(!is_cached(&node, 2));
    assert_eq!(is_cached(&node, 1), can_tell);
    assert_eq!(node.read(2, 0, 3 << 20).await.expect("reads"), large);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reused_buffer_does_not_hide_missing_bytes() {
    const LENGTH: u64 = 256 << 10;
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    let bytes = content(1, LENGTH as usize);
    write(&world.client(), &[&node], 1, &bytes).await.expect("written");
    // This read leaves the right bytes in the buffer, so their checksums would match.
    assert_eq!(node.read(1, 0, LENGTH).await.expect("reads"), bytes);
    let file = std::fs::File::options().write(true).open(node.data_file()).expect("opens");
    file.set_len(LENGTH / 2).expect("truncated");
    assert!(node.read(1, 0, LENGTH).await.is_err());
    node.stop().await;
}
