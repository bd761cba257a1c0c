//! Protects a restarted process from data that exists only in the page cache.

use std::fs::File;
use std::io;

use rustix::fs::{Advice, fadvise};

/// Makes later reads of the file return only what is on the disk.
///
/// If a sync fails, Linux marks the pages as clean and keeps them in the page cache. The process
/// exits, but the next one would read the pages as if they had been stored, and would rely on data
/// that a power failure takes away (Rebello et al., "Can Applications Recover from fsync
/// Failures?", USENIX ATC 2020).
pub fn drop_cached_pages(file: &File) -> io::Result<()> {
    // Linux drops only clean pages.
    file.sync_data()?;
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}
