//! A disk's directory layout and file system capacity.

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use rustix::fs::statvfs;

pub(super) const INDEX: &str = "index.redb";
pub(super) const CONTAINERS: &str = "containers";

pub(super) fn make_folders(root: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(root.join(CONTAINERS))
}

/// Returns the size in bytes of the file system at `path`, or zero if it is unknown.
pub fn disk_capacity(path: &Path) -> u64 {
    statvfs(path).map_or(0, |stat| stat.f_blocks.saturating_mul(stat.f_frsize))
}
