//! List of the disks that this datanode uses. It is stored in the data directory rather than on the
//! disks themselves.
//!
//! An empty directory is either a new disk or the mount point of a disk that is not mounted. This
//! record tells them apart: as long as a previously used disk is missing, no empty directory is
//! initialized as a new disk.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::identity::{IdentityError, load_text, store_text};

/// File format version. Incremented when earlier releases can no longer read it.
const FORMAT: u32 = 1;
const TITLE: &str = "trioxide datanode disks";

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct KnownDisks(BTreeMap<u128, String>);

/// Previously used disk that was not found at any configured path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("disk {id:032x}, which was last used at {path}")]
pub struct MissingDisk {
    id: u128,
    path: String,
}

impl KnownDisks {
    /// Loads the list of known disks. A missing file yields an empty list.
    pub(crate) fn load(path: &Path) -> Result<Self, IdentityError> {
        let Some(text) = load_text(path, TITLE, FORMAT)? else { return Ok(Self::default()) };
        let disk = |line: &str| {
            let (id, path) = line.strip_prefix("disk ")?.split_once(' ')?;
            Some((u128::from_str_radix(id, 16).ok()?, path.to_owned()))
        };
        let disks = text.lines().map(disk).collect::<Option<_>>();
        disks.map(Self).ok_or(IdentityError::Malformed("disk"))
    }

    /// Persists the list of known disks.
    pub(crate) fn store(&self, path: &Path) -> std::io::Result<()> {
        let lines = self.0.iter().map(|(id, path)| format!("disk {id:032x} {path}\n"));
        store_text(path, TITLE, FORMAT, &lines.collect::<String>())
    }

    /// Returns a recorded disk that is not at any of the configured paths. If the disk at a path
    /// cannot be identified, it is assumed to be the recorded one.
    pub(crate) fn find_missing(
        &self,
        identified: &[(u128, PathBuf)],
        unidentified: &[PathBuf],
    ) -> Option<MissingDisk> {
        let unidentified: Vec<String> = unidentified.iter().map(|path| printable(path)).collect();
        let is_present = |id: &u128| identified.iter().any(|(found, _)| found == id);
        let mut missing =
            self.0.iter().filter(|(id, path)| !is_present(id) && !unidentified.contains(path));
        missing.next().map(|(id, path)| MissingDisk { id: *id, path: path.clone() })
    }

    /// Returns the disk list to persist after startup. `identified` lists the disks that were
    /// found. A missing disk is dropped from the list if every configured path has a disk, or if
    /// another disk now occupies its path.
    pub(crate) fn after_start(&self, identified: &[(u128, PathBuf)], is_complete: bool) -> Self {
        let identified: BTreeMap<u128, String> =
            identified.iter().map(|(id, path)| (*id, printable(path))).collect();
        let is_replaced = |path: &String| identified.values().any(|taken| taken == path);
        let kept = self.0.iter().filter(|(_, path)| !is_complete && !is_replaced(path));
        let mut disks: BTreeMap<u128, String> =
            kept.map(|(id, path)| (*id, path.clone())).collect();
        disks.extend(identified);
        Self(disks)
    }
}

/// Returns the path as a single line of text.
fn printable(path: &Path) -> String {
    path.to_string_lossy()
        .chars()
        .map(|letter| if letter.is_control() { '\u{fffd}' } else { letter })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_reads_back_and_damage_is_noticed() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("disks");
        assert_eq!(KnownDisks::load(&path).expect("loads"), KnownDisks::default());
        let known =
            KnownDisks(BTreeMap::from([(7, "/mnt/a b".into()), (u128::MAX, "/mnt/c".into())]));
        known.store(&path).expect("stored");
        assert_eq!(KnownDisks::load(&path).expect("loads"), known);
        let changed = std::fs::read_to_string(&path).expect("reads").replace("/mnt/c", "/mnt/d");
        std::fs::write(&path, changed).expect("written");
        assert!(KnownDisks::load(&path).is_err());
    }

    #[test]
    fn a_disk_that_is_at_no_path_is_missing_unless_its_last_path_is_unreadable() {
        let known = KnownDisks(BTreeMap::from([(1, "/a".into()), (2, "/b".into())]));
        let (one, two) = ((1, "/moved".into()), (2, "/b".into()));
        let missing = Some(MissingDisk { id: 2, path: "/b".into() });
        assert_eq!(known.find_missing(&[one.clone(), two], &[]), None);
        assert_eq!(known.find_missing(std::slice::from_ref(&one), &[]), missing);
        assert_eq!(known.find_missing(std::slice::from_ref(&one), &["/b".into()]), None);
        assert_eq!(known.find_missing(&[one], &["/c".into()]), missing);
    }

    #[test]
    fn a_disk_is_forgotten_when_all_paths_have_one_or_when_another_took_its_path() {
        let known =
            KnownDisks(BTreeMap::from([(1, "/a".into()), (2, "/b".into()), (3, "/c".into())]));
        let identified = [(1, "/moved".into()), (4, "/c".into())];
        let record = |disks: &[(u128, &str)]| {
            KnownDisks(disks.iter().map(|(id, path)| (*id, (*path).into())).collect())
        };
        assert_eq!(
            known.after_start(&identified, false),
            record(&[(1, "/moved"), (2, "/b"), (4, "/c")])
        );
        assert_eq!(known.after_start(&identified, true), record(&[(1, "/moved"), (4, "/c")]));
    }
}
