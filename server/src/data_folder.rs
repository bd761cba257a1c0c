//! Opens the data directory of this process, and guards against starting with an empty one by
//! mistake.
//!
//! If the directory's file system is not mounted, the directory looks empty, just like on a first
//! start. To tell the two cases apart, this module checks `/etc/fstab`. For file systems that are
//! not listed there, set `data_must_exist`.

use std::fs::File;
use std::path::{Path, PathBuf};

use runtime::{Entropy, missing_mount};
use server_config::Config;

use crate::files;
use crate::process::Failed;

/// Directories created on first start. If none of them exists, the data directory is new. Every
/// role except the gateway has a log in `raft`.
const MARKS: [&str; 2] = ["raft", "pki"];
const SEAL_KEY: &str = "seal.key";

/// An open, exclusively locked data directory.
#[derive(Debug)]
pub(crate) struct DataFolder {
    pub(crate) path: PathBuf,
    is_new: bool,
    _lock: File,
}

impl DataFolder {
    pub(crate) fn open(config: &Config) -> Result<Self, Failed> {
        let path = config.data()?.to_owned();
        if let Some(mount_point) = missing_mount(&path) {
            let (path, mount_point) = (path.display(), mount_point.display());
            let why = format!(
                "{path}: nothing is mounted at {mount_point}, which is listed in /etc/fstab"
            );
            return Err(format!("{why}. Mount it, or remove its line from /etc/fstab").into());
        }
        let is_new = MARKS.iter().all(|mark| !path.join(mark).exists());
        if is_new && config.data_must_exist {
            let why = format!(
                "{}: the directory contains no data, and `data_must_exist` is set",
                path.display()
            );
            return Err(format!("{why}. Is its file system mounted?").into());
        }
        let lock = files::lock(&path)?;
        Ok(Self { path, is_new, _lock: lock })
    }

    /// Refuses to start a new single server on disks that still contain a previous server's blocks,
    /// because the namespace that references them is missing.
    pub(crate) fn check_disks(&self, disks: &[PathBuf]) -> Result<(), Failed> {
        let Some(disk) = disks.iter().find(|disk| self.is_new && datanode::has_owner(disk)) else {
            return Ok(());
        };
        let (data, disk) = (self.path.display(), disk.display());
        let why = format!(
            "{disk}: the disk contains blocks of a server whose data directory is missing; {data} \
             contains no data"
        );
        Err(format!(
            "{why}. Mount or restore that directory; to start with an empty store, empty the disk"
        )
        .into())
    }

    /// Returns the key that encrypts a single server's stored secrets. The key is generated only on
    /// first start, because a new key could not decrypt existing tables.
    pub(crate) fn seal_key(&self, entropy: &dyn Entropy) -> Result<[u8; 32], Failed> {
        let key = self.path.join(SEAL_KEY);
        if !self.is_new && !key.exists() {
            return Err(lost_key(&key).into());
        }
        Ok(files::secret(&key, entropy)?)
    }
}

fn lost_key(key: &Path) -> String {
    format!(
        "{} is missing. This file is needed to decrypt the stored S3 secrets and encrypted \
         objects: restore it from your backup",
        key.display()
    )
}

#[cfg(test)]
mod tests {
    use runtime::SeededEntropy;

    use super::*;

    fn config(data: &Path) -> Config {
        let mut config = Config::default();
        config.data = Some(data.to_owned());
        config
    }

    #[test]
    fn a_folder_that_must_exist_is_not_created() {
        let dir = tempfile::tempdir().expect("a directory");
        let data = dir.path().join("data");
        let mut strict = config(&data);
        strict.data_must_exist = true;
        let refused =
            DataFolder::open(&strict).expect_err("the data directory does not exist").to_string();
        assert!(refused.contains("data_must_exist"), "{refused}");
        assert!(!data.exists());
        drop(DataFolder::open(&config(&data)).expect("a first start"));
        assert!(DataFolder::open(&strict).is_err(), "an interrupted first start leaves no data");
        std::fs::create_dir(data.join("raft")).expect("made");
        DataFolder::open(&strict).expect("the data directory exists");
    }

    #[test]
    fn a_new_folder_is_refused_beside_disks_that_are_in_use() {
        let dir = tempfile::tempdir().expect("a directory");
        let (data, disk) = (dir.path().join("data"), dir.path().join("disk"));
        std::fs::create_dir(&disk).expect("made");
        let disks = [dir.path().join("none"), disk.clone()];
        let check = || DataFolder::open(&config(&data)).expect("opens").check_disks(&disks);
        check().expect("an empty directory");
        datanode::prepare_disk(&disk, &SeededEntropy::new(1)).expect("a new disk");
        check().expect("it was not used yet");
        let text = "trioxide datanode disk\nformat 1\ndisk 00000000000000000000000000000005\n\
                    cluster 0000000000000000000000000000004d\ndatanode 3\nchecksum 5819ecea\n";
        std::fs::write(disk.join("identity"), text).expect("written");
        let refused = check().expect_err("its data directory is missing").to_string();
        assert!(refused.contains(&disk.display().to_string()), "{refused}");
        std::fs::create_dir(data.join("raft")).expect("made");
        check().expect("the data directory exists");
    }

    #[test]
    fn the_seal_key_is_created_only_once() {
        let dir = tempfile::tempdir().expect("a directory");
        let open = || DataFolder::open(&config(dir.path())).expect("opens");
        let key = open().seal_key(&SeededEntropy::new(1)).expect("made");
        std::fs::create_dir(dir.path().join("raft")).expect("made");
        assert_eq!(open().seal_key(&SeededEntropy::new(2)).expect("kept"), key);
        std::fs::remove_file(dir.path().join(SEAL_KEY)).expect("there");
        let refused = open().seal_key(&SeededEntropy::new(2)).expect_err("lost").to_string();
        assert!(refused.contains("backup"), "{refused}");
    }
}
