//! Disk-full tests: acknowledged data stays readable, and deleting blocks reclaims space.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::model::{Disk, Entry};
use super::rig::{CONTAINER, Node, PIPELINE, World, content, until, write};
use crate::disk::{DiskError, DiskIo, EIO, ENOSPC, Index, Step};

fn put(local: u64, length: usize) -> Entry {
    Entry::Put { local, content: content(local, length), is_inline: true }
}

/// Injects one `ENOSPC` into a flush after `before` successful operations of the given kind, and
/// checks that the next flush picks up the changes. Returns whether the first flush failed.
async fn survives_a_failed_flush(kind: Step, before: usize) -> bool {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    let faults = &disk.store.disks[0].io.faults;
    let log: Vec<Entry> = (1..=3).map(|local| put(local, 3000)).collect();
    for (index, entry) in (1..).zip(&log[..2]) {
        disk.apply(index, entry);
    }
    disk.container().lock_rows().delete(&[2]).expect("deleted");
    faults.one(kind, before, ENOSPC);
    let failed = disk.machine.flush_to(Vec::new(), 2);
    faults.clear();
    assert!(matches!(failed, Ok(()) | Err(DiskError::Full)), "{failed:?}");
    assert!(disk.store.disks[0].failure().is_none(), "a full disk is not a failed disk");
    assert_eq!(disk.read(1).await.expect("reads").as_deref(), Some(&content(1, 3000)[..]));
    disk.apply(3, &log[2]);
    disk.machine.flush_to(Vec::new(), 3).expect("flushes");
    // The second flush must have stored all rows in the index.
    let rows = disk.store.disks[0].index.blocks(CONTAINER, 0, 10).expect("reads");
    assert_eq!(rows.iter().map(|(local, _)| *local).collect::<Vec<_>>(), [1, 2, 3]);
    assert!(
        disk.store.disks[0].index.dump().iter().any(|(table, ..)| *table == "dead"),
        "freed space is known"
    );
    drop(disk);
    let disk = Disk::open(dir.path(), &log);
    for local in [1, 3] {
        assert_eq!(
            disk.read(local).await.expect("reads").as_deref(),
            Some(&content(local, 3000)[..]),
            "block {local}"
        );
    }
    assert_eq!(disk.read(2).await, Ok(None), "deleted");
    failed.is_err()
}

#[tokio::test]
async fn the_next_flush_includes_the_rows_of_one_that_found_no_space() {
    assert!(survives_a_failed_flush(Step::Write, 0).await, "the fault was triggered");
    let mut failed = 0;
    for before in 0..40 {
        failed += u32::from(survives_a_failed_flush(Step::IndexWrite, before).await);
    }
    assert!(failed > 0, "the fault was triggered");
}

#[tokio::test]
async fn a_flush_that_fails_takes_the_disk_out_of_service() {
    // A sync that fails because the disk is full takes the disk out of service, like any other
    // failed sync.
    let broken =
        [Step::Write, Step::Sync, Step::IndexWrite, Step::IndexSync].map(|kind| (kind, EIO));
    for (kind, errno) in broken.into_iter().chain([(Step::Sync, ENOSPC), (Step::IndexSync, ENOSPC)])
    {
        let dir = tempfile::tempdir().expect("a directory");
        let disk = Disk::open(dir.path(), &[]);
        disk.apply(1, &put(1, 3000));
        disk.container().lock_rows().delete(&[2]).expect("deleted");
        disk.apply(2, &put(2, 3000));
        disk.store.disks[0].io.faults.one(kind, 0, errno);
        assert!(disk.machine.flush_to(Vec::new(), 2).is_err(), "{kind:?}");
        disk.store.disks[0].io.faults.clear();
        assert!(disk.machine.flush_to(Vec::new(), 2).is_err(), "a retry does not hide the failure");
        assert!(disk.store.disks[0].failure().is_some());
        assert!(disk.try_apply(3, &put(3, 10)).is_err());
    }
}

#[tokio::test]
async fn a_full_disk_can_flush_delete_and_start_with_the_help_of_its_ballast() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut log = vec![put(1, 3000), put(2, 3000)];
    let open = |log: &[Entry]| {
        Disk::open_with(dir.path(), log, |config| config.ballast_bytes = Some(1 << 20))
    };
    let disk = open(&[]);
    let ballast = dir.path().join("ballast");
    // Simulates a full disk: every operation fails until the ballast is released.
    let until_released = |disk: &Disk<'_>| {
        let ballast = ballast.clone();
        disk.store.disks[0].io.faults.set(move |_| match ballast.exists() {
            true => Err(std::io::Error::from_raw_os_error(ENOSPC)),
            false => Ok(()),
        });
    };
    disk.apply(1, &log[0]);
    until_released(&disk);
    assert!(
        matches!(disk.try_apply(2, &log[1]), Err(DiskError::Full)),
        "the entry is not applied, so its data stays in the log"
    );
    assert!(!ballast.exists());
    let served = &disk.store.disks[0];
    assert_eq!(served.space().remaining, 0, "the disk is reported as full");
    assert!(matches!(served.check_space(1), Err(DiskError::Full)), "a full disk accepts no blocks");
    served.io.ballast.restore();
    assert!(ballast.exists() && served.check_space(1).is_ok(), "the ballast is restored");
    until_released(&disk);
    disk.container().lock_rows().delete(&[1]).expect("deletes still work");
    assert!(!ballast.exists());
    served.io.ballast.restore();
    until_released(&disk);
    disk.machine.flush_to(Vec::new(), 1).expect("flushes still work");
    assert!(!ballast.exists());
    assert!(served.failure().is_none());
    drop(disk);
    log.push(put(3, 3000));
    let disk = open(&log);
    assert_eq!(disk.read(1).await, Ok(None));
    assert_eq!(disk.read(2).await.expect("reads").as_deref(), Some(&content(2, 3000)[..]));
    assert_eq!(disk.read(3).await.expect("reads").as_deref(), Some(&content(3, 3000)[..]));
}

#[test]
fn opening_an_existing_index_does_not_grow_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("index.redb");
    drop(Index::open(&path, 1 << 20, &Arc::default()).expect("opens"));
    let full = Arc::<DiskIo>::default();
    // Opening an existing index only overwrites its header.
    let (writes, seen) = (Arc::new(AtomicUsize::new(0)), path.metadata().expect("there").len());
    let counted = Arc::clone(&writes);
    full.faults.set(move |step| {
        counted.fetch_add(usize::from(step == Step::IndexSync), Ordering::Relaxed);
        Ok(())
    });
    let index = Index::open(&path, 1 << 20, &full).expect("opens");
    assert!(writes.load(Ordering::Relaxed) <= 1, "a commit syncs twice");
    assert_eq!(path.metadata().expect("there").len(), seen);
    assert!(index.containers().expect("reads").is_empty());
}

#[tokio::test]
async fn an_entry_that_a_full_disk_cannot_apply_is_not_skipped() {
    for step in [Step::Create, Step::Write] {
        let dir = tempfile::tempdir().expect("a directory");
        let disk = Disk::open(dir.path(), &[]);
        let faults = &disk.store.disks[0].io.faults;
        faults.every(step, ENOSPC);
        let log = [put(1, 3000), put(2, 3000)];
        assert!(disk.try_apply(1, &log[0]).is_err());
        faults.clear();
        // Entry 1 was not applied, so entry 2 must be refused, too: it may depend on entry 1.
        assert!(disk.try_apply(2, &log[1]).is_err());
        assert!(disk.machine.failure().is_some());
        assert!(disk.store.disks[0].failure().is_none(), "a full disk can still be read");
        drop(disk);
        let disk = Disk::open(dir.path(), &log);
        for local in [1, 2] {
            assert_eq!(
                disk.read(local).await.expect("reads").as_deref(),
                Some(&content(local, 3000)[..])
            );
        }
    }
}

/// Simulates a full disk: writes to containers fail until the ballast is released or `free` is
/// called.
fn fill(node: &Node) {
    let ballast = node.dir.join("disk/ballast");
    node.datanode.inner().store.disks[0].io.faults.set(move |step| {
        match step == Step::Write && ballast.exists() {
            true => Err(std::io::Error::from_raw_os_error(ENOSPC)),
            false => Ok(()),
        }
    });
}

fn free(node: &Node) {
    node.datanode.inner().store.disks[0].io.faults.clear();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_acknowledged_small_block_survives_the_loss_of_the_only_datanode_with_space_for_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let mut nodes = Vec::new();
    for name in ["dn1", "dn2", "dn3"] {
        nodes.push(
            world
                .start_with(name, &dir.path().join(name), |config| {
                    config.ballast_bytes = Some(1 << 20)
                })
                .await,
        );
    }
    world.pipeline(&nodes.iter().collect::<Vec<_>>()).await;
    write(&world.client(), &nodes.iter().collect::<Vec<_>>(), 1, &content(1, 5000))
        .await
        .expect("written");
    for node in &nodes {
        until("the datanode has the first block", async || node.read(1, 0, 5000).await.is_ok())
            .await;
    }
    let leads = |node: &Node| {
        node.datanode
            .inner()
            .pipelines
            .get(PIPELINE)
            .is_some_and(|pipeline| pipeline.group.is_leader())
    };
    let leader = nodes.iter().position(leads).expect("there is a leader");
    let leader = nodes.remove(leader);
    nodes.iter().for_each(fill);
    let all = [&leader, &nodes[0], &nodes[1]];
    write(&world.client(), &all, 2, &content(2, 5000)).await.expect("a majority has it in the log");
    for node in &nodes {
        until("a replica without the block does not count", async || {
            world.scm.report(node.id, CONTAINER).is_some_and(|report| report.missing_blocks > 0)
        })
        .await;
        assert_eq!(
            node.read(1, 0, 5000).await,
            Ok(content(1, 5000).to_vec()),
            "its blocks can be read"
        );
    }
    leader.stop().await;
    nodes.iter().for_each(free);
    for node in &nodes {
        until("the datanode has the second block", async || {
            node.read(2, 0, 5000).await == Ok(content(2, 5000).to_vec())
        })
        .await;
        until("the replica is reported as complete", async || {
            world
                .scm
                .report(node.id, CONTAINER)
                .is_some_and(|report| (report.blocks, report.missing_blocks) == (2, 0))
        })
        .await;
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pipeline_that_stopped_for_lack_of_space_resumes_when_there_is_some() {
    let dir = tempfile::tempdir().expect("a directory");
    let world = World::new();
    let node = world.start("dn1", dir.path()).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    let store = &node.datanode.inner().store;
    store.disks[0].io.faults.every(Step::Write, ENOSPC);
    assert!(write(&world.client(), &[&node], 2, &content(2, 5000)).await.is_err());
    assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()), "it can be read");
    until("the pipeline has stopped", async || {
        node.datanode
            .inner()
            .pipelines
            .get(PIPELINE)
            .is_none_or(|pipeline| pipeline.machine.failure().is_some())
    })
    .await;
    // If the pipeline were removed now, data that only its log holds would be lost.
    assert!(node.datanode.inner().pipelines.destroy(PIPELINE).await.is_err());
    store.disks[0].io.faults.clear();
    until("the pipeline resumes with the committed blocks", async || {
        node.read(2, 0, 5000).await.is_ok_and(|bytes| bytes == content(2, 5000))
    })
    .await;
    assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()));
    until("the pipeline accepts blocks", async || {
        write(&world.client(), &[&node], 3, &content(3, 5000)).await.is_ok()
    })
    .await;
    node.stop().await;
}

#[tokio::test]
async fn a_replica_that_was_closed_by_itself_is_not_completed_by_the_log() {
    use datanode_core::record::ContainerState;
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    disk.apply(1, &put(1, 3000));
    disk.container().lock_rows().change_state(ContainerState::QuasiClosed, false).expect("closes");
    // The replica is already quasi-closed, so it must ignore these entries.
    disk.apply(2, &put(2, 3000));
    disk.apply(3, &Entry::Close);
    assert_eq!(disk.container().row().state, ContainerState::QuasiClosed);
}

#[tokio::test]
async fn a_removal_that_a_full_disk_interrupts_is_completed_later() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    disk.apply(1, &put(1, 3000));
    disk.machine.flush_to(Vec::new(), 1).expect("flushes");
    drop(disk);
    // Container files are only opened when they are needed.
    let disk = Disk::open(dir.path(), &[]);
    let container = disk.store.get(CONTAINER).expect("there");
    let served = &disk.store.disks[0];
    served.io.faults.one(Step::IndexWrite, 0, ENOSPC);
    assert!(matches!(disk.store.delete(CONTAINER), Err(DiskError::Full)));
    assert!(disk.store.get(CONTAINER).is_some_and(|found| found.is_gone()));
    served.io.faults.clear();
    // After the removal, a reader or a scrubber that still uses the container finds no file.
    assert!(container.file().is_err());
    assert!(served.failure().is_none(), "the disk is not at fault");
    disk.store.finish_removals();
    assert!(disk.store.get(CONTAINER).is_none());
    assert!(served.index.blocks(CONTAINER, 0, 10).expect("reads").is_empty());
    let left: Vec<_> =
        std::fs::read_dir(dir.path().join("containers")).expect("a directory").collect();
    assert!(left.is_empty(), "{left:?}");
    assert!(served.failure().is_none());
}
