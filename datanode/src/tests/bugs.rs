//! A panic affects only the disk on which it occurs.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::model::{Disk, Entry};
use super::rig::{PIPELINE, content};

#[test]
fn a_panic_in_the_middle_of_a_change_takes_the_disk_out_of_service() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    let entry = Entry::Put { local: 1, content: content(1, 10), is_inline: true };
    disk.apply(1, &entry);
    let container = disk.container();
    let change = || {
        let _lock = container.lock_rows();
        panic!("injected by a test");
    };
    assert!(catch_unwind(AssertUnwindSafe(change)).is_err());
    assert!(disk.store.disks[0].failure().is_some_and(|why| why.contains("panicked")));
    assert!(disk.try_apply(2, &entry).is_err(), "its pipelines stop");
}

#[test]
fn a_late_flush_does_not_move_the_stored_progress_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    for index in 1..=2 {
        disk.apply(
            index,
            &Entry::Put { local: index, content: content(index, 10), is_inline: true },
        );
    }
    for index in [2, 1] {
        disk.machine.flush_to(Vec::new(), index).expect("flushes");
    }
    let groups = disk.store.disks[0].index.groups().expect("reads");
    assert_eq!(groups[&PIPELINE].index, 2, "the stored log index must not decrease");
}
