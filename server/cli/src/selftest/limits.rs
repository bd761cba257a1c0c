//! Checks free space and the process's resource limits.

use std::path::Path;

use rustix::fs::statvfs;
use rustix::process::{Resource, getrlimit};

use super::report::Finding;

const GIB: u64 = 1 << 30;
/// Free space below which a server will soon reject writes. Covers the datanode's reserve, its
/// ballast, and the logs.
const MIN_FREE: u64 = 2 * GIB;
/// Minimum number of free inodes, for containers and logs. 10,000 containers hold about 45 TB.
const MIN_FILES: u64 = 10_000;
/// Number of file descriptors that a server needs for its default number of connections and for
/// containers.
const OPEN_FILES: u64 = 16_384;

/// Resource limits. A `None` field is unlimited or unknown.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Limits {
    free_bytes: Option<u64>,
    free_files: Option<u64>,
    open_files: Option<u64>,
    file_bytes: Option<u64>,
}

impl Limits {
    pub(super) fn read(folder: &Path) -> Self {
        let space = statvfs(folder).ok();
        Self {
            free_bytes: space.as_ref().map(|space| space.f_bavail.saturating_mul(space.f_frsize)),
            // Some file systems, such as btrfs, allocate inodes dynamically and report zero.
            free_files: space.filter(|space| space.f_files > 0).map(|space| space.f_favail),
            open_files: getrlimit(Resource::Nofile).current,
            file_bytes: getrlimit(Resource::Fsize).current,
        }
    }

    /// Returns whether this process has no limit on the file size (`RLIMIT_FSIZE`). The kernel
    /// kills a process that exceeds its limit.
    pub(super) fn allows_long_files(&self) -> bool {
        self.file_bytes.is_none()
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(free) = self.free_bytes.filter(|free| *free < MIN_FREE) {
            findings.push(Finding::problem(
                "space",
                format!("only {} MiB are free, so a server would soon refuse writes", free >> 20),
                "Free at least 2 GiB, or use another disk.",
            ));
        }
        if let Some(free) = self.free_files.filter(|free| *free < MIN_FILES) {
            findings.push(Finding::problem(
                "space",
                format!("only {free} more files can be created on this file system"),
                "Delete files, or create the file system with more inodes.",
            ));
        }
        if let Some(bytes) = self.file_bytes {
            findings.push(Finding::problem(
                "limits",
                format!("this process cannot write files larger than {bytes} bytes"),
                "Run `ulimit -f unlimited`, or remove the limit from /etc/security/limits.conf.",
            ));
        }
        if let Some(files) = self.open_files.filter(|files| *files < OPEN_FILES) {
            findings.push(Finding::warning(
                "limits",
                format!(
                    "a process may open only {files} files, which limits the number of clients"
                ),
                "Run `ulimit -n 65536` before you start a server in this shell. Trioxide's systemd \
                 units do this themselves.",
            ));
        }
        if findings.is_empty() {
            findings
                .push(Finding::ok("limits", "free space and the open file limit are sufficient"));
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::Level;
    use super::*;

    #[test]
    fn little_space_and_low_limits_are_reported() {
        let good = Limits {
            free_bytes: Some(50 * GIB),
            free_files: Some(1_000_000),
            open_files: Some(65_536),
            file_bytes: None,
        };
        let table = [
            (good, Level::Ok),
            (Limits::default(), Level::Ok),
            (Limits { free_bytes: Some(0), ..good }, Level::Problem),
            (Limits { free_files: Some(12), ..good }, Level::Problem),
            (Limits { file_bytes: Some(GIB), ..good }, Level::Problem),
            (Limits { open_files: Some(1024), ..good }, Level::Warning),
        ];
        for (limits, level) in table {
            let findings = limits.findings();
            assert_eq!(findings.len(), 1, "{findings:?}");
            assert_eq!(findings[0].level, level, "{limits:?}");
        }
    }
}
