//! Truncates a damaged log at the first corrupt record.
//!
//! The records after the damage were synced. They may contain entries that other members rely on,
//! and votes that must not be cast twice. A member that continues without them can help to elect a
//! leader that lacks acknowledged writes. Therefore, truncate a log only if its group has no other
//! members and the owner accepts the loss, or if the group has no majority without this member.
//! Nothing is deleted: the removed part is kept in a directory next to the log.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};

use types::{GroupId, LogIndex};

use super::index::GroupLog;
use super::recovery::recover;
use super::segment::{Name, read_name, sync_dir};
use super::{Wal, WalOptions, lock, synced};
use crate::OpenError;

/// Result of a repair or an inspection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WalRepair {
    /// File, byte offset and description of each damaged record. An inspection reports only the
    /// first one.
    pub damages: Vec<(PathBuf, u64, String)>,
    /// Directory in which the truncated tail is preserved, if any.
    pub kept_in: Option<PathBuf>,
    /// Last entry of each group. Empty if the log cannot be read.
    pub groups: Vec<(GroupId, LogIndex)>,
    /// Groups in which this member has stopped voting because it lost acknowledged entries, each
    /// with the last lost entry.
    pub missing: Vec<(GroupId, LogIndex)>,
}

/// Maximum number of truncations. Each one may reveal further damage.
const CUTS: usize = 64;

/// Inspects the log of a stopped process. With `cut`, truncates the log at the first corrupt
/// record, and lets members that lack entries vote again.
pub fn repair_wal(dir: &Path, cut: bool) -> Result<WalRepair, OpenError> {
    let found = repair(dir, cut)?;
    if cut && !found.missing.is_empty() {
        let wal = Wal::open(dir, WalOptions::default())?;
        for (group, _) in &found.missing {
            wal.save_missing(*group, None);
        }
        wal.close();
        if let Some(why) = wal.failure().borrow().clone() {
            return Err(OpenError::io("writing to the log in", dir)(io::Error::other(why)));
        }
    }
    Ok(found)
}

fn repair(dir: &Path, cut: bool) -> Result<WalRepair, OpenError> {
    let _lock = lock(dir)?;
    let kept = dir.join("cut-off");
    let mut damages = Vec::new();
    for _ in 0..CUTS {
        match recover(dir, 0) {
            Ok(recovered) => {
                let last =
                    |log: &GroupLog| LogIndex(log.extent().last.map_or(0, |last| last.index));
                let mut groups: Vec<_> =
                    recovered.index.groups.iter().map(|(group, log)| (*group, last(log))).collect();
                groups.sort_unstable();
                let missing = |(group, log): (&GroupId, &GroupLog)| {
                    Some((*group, LogIndex(log.head.missing?.index)))
                };
                let mut missing: Vec<_> =
                    recovered.index.groups.iter().filter_map(missing).collect();
                missing.sort_unstable();
                let kept_in = (!damages.is_empty()).then(|| kept.clone());
                return Ok(WalRepair { damages, kept_in, groups, missing });
            }
            Err(OpenError::Damaged { file, offset, what, .. }) => {
                damages.push((file.clone(), offset, what));
                if !cut {
                    return Ok(WalRepair {
                        damages,
                        kept_in: None,
                        groups: Vec::new(),
                        missing: Vec::new(),
                    });
                }
                cut_off(dir, &kept, &file, offset).map_err(OpenError::io("cutting off", &file))?;
            }
            Err(other) => return Err(other),
        }
    }
    Err(OpenError::Config(format!(
        "the log in {} is damaged in more than {CUTS} places",
        dir.display()
    )))
}

/// Moves the log's tail (`file` from `offset` onward, plus all later segments) into the directory
/// `kept`.
fn cut_off(dir: &Path, kept: &Path, file: &Path, offset: u64) -> io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(kept)?;
    let name = |path: &Path| path.file_name().map(ToOwned::to_owned).unwrap_or_default();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let is_segment = path
            .file_name()
            .and_then(|name| name.to_str())
            .is_some_and(|name| matches!(read_name(name), Name::Segment(_)));
        // Segment names sort in log order. A segment that is damaged from its first byte is moved
        // as a whole.
        if is_segment && (name(&path) > name(file) || (offset == 0 && path == *file)) {
            std::fs::rename(&path, kept.join(name(&path)))?;
        }
    }
    if offset > 0 {
        std::fs::copy(file, kept.join(name(file)))?;
        let file = OpenOptions::new().write(true).open(file)?;
        let length = file.metadata()?.len().saturating_sub(offset);
        file.write_all_at(&vec![0; usize::try_from(length).unwrap_or(0)], offset)?;
        file.sync_all()?;
    }
    // The sync marker points into the truncated tail.
    synced::remove(dir)?;
    sync_dir(kept)?;
    sync_dir(dir)
}
