//! Disks that are missing, damaged or new when a datanode starts.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use datanode_api::ChunkChecksums;
use datanode_core::record::ContainerState;
use runtime::SeededEntropy;
use types::{ClusterId, ContainerId, DatanodeId, Endpoint};

use super::model::{Disk, Entry};
use super::rig::{CONTAINER, PIPELINE, World, content, write};
use crate::container::{CopyFile, CopyOrigin};
use crate::store::Store;
use crate::{Config, LostData, StartError, prepare_disk, rebuild_index};

fn open(data: &Path, disks: &[PathBuf]) -> Result<Store, StartError> {
    let endpoint = Endpoint("here:1".into());
    let mut config = Config::new("dn", data, disks.to_vec(), endpoint.clone(), endpoint);
    config.ballast_bytes = Some(0);
    Store::open(&config, Arc::new(SeededEntropy::new(3)))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_datanode_starts_without_a_damaged_disk_and_reports_it() {
    let (dir, world) = (tempfile::tempdir().expect("a directory"), World::new());
    let disks = vec![dir.path().join("disk"), dir.path().join("second")];
    let (first, again) = (disks.clone(), disks.clone());
    let node = world.start_with("dn1", dir.path(), |config| config.disks = first).await;
    world.pipeline(&[&node]).await;
    write(&world.client(), &[&node], 1, &content(1, 5000)).await.expect("written");
    node.stop().await;
    // The pipeline may be on either disk.
    let file = format!("containers/{}.data", CONTAINER.0);
    let damaged =
        disks.iter().find(|disk| !disk.join(&file).exists()).expect("the other one is empty");
    fs::remove_file(damaged.join("identity")).expect("there");
    let node = world.start_with("dn1", dir.path(), |config| config.disks = again).await;
    assert_eq!(node.read(1, 0, 5000).await, Ok(content(1, 5000).to_vec()));
    let failed: Vec<_> =
        world.scm.disks(node.id).into_iter().filter(|disk| disk.failed.is_some()).collect();
    assert_eq!(
        failed.iter().map(|disk| Path::new(&disk.path)).collect::<Vec<_>>(),
        [damaged.as_path()]
    );
    node.stop().await;
}

#[test]
fn an_empty_folder_becomes_a_disk_only_while_no_disk_is_missing() {
    let dir = tempfile::tempdir().expect("a directory");
    let disks = [dir.path().join("a"), dir.path().join("b")];
    drop(open(dir.path(), &disks).expect("two new disks"));
    let away = dir.path().join("away");
    fs::rename(&disks[1], &away).expect("unmounted");
    fs::create_dir(&disks[1]).expect("made");
    for _ in 0..2 {
        let store = open(dir.path(), &disks).expect("one is there");
        assert_eq!(
            (store.disks.len(), store.unusable.len()),
            (1, 1),
            "the directory is not initialized as a disk, even at the second start"
        );
        assert!(store.unusable[0].1.contains("trioxide repair disk"), "{:?}", store.unusable);
    }
    assert!(
        fs::read_dir(&disks[1]).expect("there").next().is_none(),
        "nothing was written below the mount point"
    );
    assert!(
        matches!(open(dir.path(), &disks[1..]), Err(StartError::MissingDisk { .. })),
        "no other disk is left"
    );
    prepare_disk(&disks[1], &SeededEntropy::new(4))
        .expect("an operator confirms that the disk is new");
    assert!(matches!(
        prepare_disk(&disks[1], &SeededEntropy::new(5)),
        Err(StartError::NotEmpty(_))
    ));
    assert_eq!(open(dir.path(), &disks).expect("both are there").disks.len(), 2);
}

#[tokio::test]
async fn an_interrupted_copy_leaves_nothing_and_a_complete_one_survives_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let (id, bytes) = (ContainerId(77), content(1, 3000));
    let source = CopyOrigin { state: ContainerState::Closed, commit_index: 5, lacks_blocks: false };
    let copy = |disk: &Disk| {
        let place = &disk.store.disks[0];
        let mut copy = CopyFile::create(place, ClusterId::from_u128(1), id, PIPELINE, [7; 16])
            .expect("a new file");
        let sums = ChunkChecksums::compute(&bytes).to_le_bytes();
        copy.inline(1, 5, sums, &bytes).expect("written");
        copy
    };
    {
        let disk = Disk::open(dir.path(), &[]);
        // The process exits before the file gets its final name.
        copy(&disk).commit(&source).expect("committed");
    }
    {
        let disk = Disk::open(dir.path(), &[]);
        assert!(disk.store.get(id).is_none());
        copy(&disk).install(&source).expect("the next copy succeeds");
    }
    let disk = Disk::open(dir.path(), &[]);
    let row = disk.store.get(id).expect("the replica is there").row();
    assert_eq!((row.blocks, row.state), (1, ContainerState::Closed));
}

#[tokio::test]
async fn a_container_file_that_was_cut_off_does_not_count_as_whole() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Disk::open(dir.path(), &[]);
    for local in 1..=3 {
        disk.apply(local, &Entry::Put { local, content: content(local, 3000), is_inline: true });
    }
    // The records of this deletion are at the end of the file, after all blocks.
    disk.container().lock_rows().delete(&[1]).expect("deleted");
    disk.machine.flush_to(Vec::new(), 3).expect("flushes");
    let end_of_second =
        disk.container().lookup(2).expect("reads").expect("there").extents[0].span().end;
    drop(disk);
    let file = dir.path().join(format!("containers/{}.data", CONTAINER.0));
    let cut = |at: u64| {
        File::options().write(true).open(&file).and_then(|file| file.set_len(at)).expect("cut off")
    };
    cut(end_of_second + 1000);
    let endpoint = Endpoint("here:1".into());
    let mut alone =
        Config::new("dn", dir.path(), vec![dir.path().to_path_buf()], endpoint.clone(), endpoint);
    alone.ballast_bytes = Some(0);
    alone.lost_data = LostData::Refuse;
    match Store::open(&alone, Arc::new(SeededEntropy::new(3))) {
        Err(StartError::Disk { fault, .. }) => {
            assert!(fault.0.ends_with("cuts off 1 of its blocks"), "{fault}")
        }
        other => panic!("{other:?}"),
    }
    // The default policy, `LostData::Replace`, accepts the disk and marks the truncated block as
    // damaged.
    let disk = Disk::open(dir.path(), &[]);
    let row = disk.container().row();
    assert_eq!((row.blocks, row.damaged), (2, 1));
    assert_eq!(disk.read(2).await.expect("reads").as_deref(), Some(&content(2, 3000)[..]));
    drop(disk);
    let rebuilt = rebuild_index(dir.path()).expect("an operator accepts the loss");
    // The deletion of the first block was recorded in the part of the file that was cut off.
    assert_eq!((rebuilt.blocks, rebuilt.lacking), (2, vec![CONTAINER]));
    Store::open(&alone, Arc::new(SeededEntropy::new(3))).expect("the remaining data can be used");
}

#[tokio::test]
async fn a_disk_that_lost_its_index_or_a_container_is_refused_if_there_is_no_other_copy() {
    let dir = tempfile::tempdir().expect("a directory");
    let put = Entry::Put { local: 1, content: content(1, 3000), is_inline: true };
    let disk = Disk::open(dir.path(), &[]);
    disk.apply(1, &put);
    disk.machine.flush_to(Vec::new(), 1).expect("flushes");
    drop(disk);
    let endpoint = Endpoint("here:1".into());
    let mut alone =
        Config::new("dn", dir.path(), vec![dir.path().to_path_buf()], endpoint.clone(), endpoint);
    alone.ballast_bytes = Some(0);
    alone.lost_data = LostData::Refuse;
    let refused = || match Store::open(&alone, Arc::new(SeededEntropy::new(3))) {
        Err(StartError::Disk { fault, .. }) => fault.0,
        other => panic!("{other:?}"),
    };
    let file = dir.path().join(format!("containers/{}.data", CONTAINER.0));
    let aside = dir.path().join("aside");
    fs::rename(&file, &aside).expect("moved away for one start");
    assert!(
        refused().contains("3.data is missing; according to the index, it held 1 blocks"),
        "{}",
        refused()
    );
    fs::rename(&aside, &file).expect("back");
    fs::remove_file(dir.path().join("index.redb")).expect("there");
    assert!(refused().contains("the index is missing"), "{}", refused());
    // The default policy, `LostData::Replace`, rebuilds the index from the container files.
    let disk = Disk::open(dir.path(), &[]);
    assert_eq!(disk.store.owner().expect("one"), Some((ClusterId::from_u128(1), DatanodeId(1))));
    assert_eq!(disk.read(1).await.expect("reads").as_deref(), Some(&content(1, 3000)[..]));
}
