//! Checks whether the file system stores synced data durably.

use std::fs;
use std::path::{Path, PathBuf};

use runtime::Mount;

use super::report::Finding;

const TOPIC: &str = "file system";

#[derive(Debug, Clone)]
pub(super) struct FileSystem {
    /// `None` if the system does not list its mounts.
    mount: Option<Mount>,
    /// The directory's mount point according to `/etc/fstab`, if nothing is currently mounted
    /// there.
    missing_mount: Option<PathBuf>,
    has_journal: bool,
}

impl FileSystem {
    pub(super) fn read(folder: &Path) -> Self {
        let mount = runtime::find_mount(folder);
        let has_journal = mount.as_ref().is_none_or(|mount| !lacks_journal(mount));
        Self { mount, missing_mount: runtime::missing_mount(folder), has_journal }
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        let Some(mount) = &self.mount else {
            return vec![Finding::warning(
                TOPIC,
                "its type is unknown, because /proc/self/mountinfo cannot be read",
                "Make sure that it is a file system on a local disk, such as ext4 or XFS.",
            )];
        };
        let missing = self.missing_mount.as_ref().map(|point| {
            Finding::problem(
                TOPIC,
                format!("/etc/fstab has a disk for {}, but it is not mounted", point.display()),
                "Mount it and run this command again.",
            )
        });
        let journal = (!self.has_journal).then(|| {
            Finding::problem(
                TOPIC,
                "this ext4 file system has no journal, so a power failure can damage its \
                 directories",
                "Unmount it and add a journal with `tune2fs -O has_journal DEVICE`.",
            )
        });
        let mut findings: Vec<Finding> =
            [missing, journal, kind_finding(&mount.kind)].into_iter().flatten().collect();
        findings.extend(mount.options.iter().filter_map(|option| option_finding(option)));
        if findings.is_empty() {
            findings.push(Finding::ok(TOPIC, format!("{} without risky options", mount.kind)));
        }
        findings
    }
}

/// Returns whether the file system is ext4 without a journal.
fn lacks_journal(mount: &Mount) -> bool {
    // The link ends with the name of the device, such as `sda1`.
    let link = fs::read_link(Path::new("/sys/dev/block").join(&mount.device));
    let Some(name) = link.ok().and_then(|link| link.file_name().map(ToOwned::to_owned)) else {
        return false;
    };
    let task = fs::read_to_string(Path::new("/sys/fs/ext4").join(name).join("journal_task"));
    task.is_ok_and(|task| task.trim() == "<none>")
}

fn kind_finding(kind: &str) -> Option<Finding> {
    const USE_A_DISK: &str = "Use a directory on a local disk with ext4 or XFS.";
    let problem =
        |text: &str, advice| Some(Finding::problem(TOPIC, format!("{kind} {text}"), advice));
    match kind {
        "tmpfs" | "ramfs" | "devtmpfs" => {
            problem("is in memory, so a restart deletes all data", USE_A_DISK)
        }
        "overlay" | "aufs" | "fuse.fuse-overlayfs" => problem(
            "belongs to a container or a live system, and is deleted with it",
            "Mount a volume at this directory, or use a directory on a disk.",
        ),
        "nfs" | "nfs4" | "cifs" | "smb3" | "smbfs" | "9p" | "afs" | "ceph" | "lustre" | "ncpfs"
        | "fuse.glusterfs" | "fuse.sshfs" | "fuse.s3fs" | "fuse.rclone" | "fuse.gcsfuse"
        | "fuse.juicefs" => problem(
            "stores data on another machine, which may confirm a sync before the data is on \
             its disk",
            USE_A_DISK,
        ),
        "vfat" | "msdos" | "exfat" => {
            problem("has no protection against power failures, which can damage it", USE_A_DISK)
        }
        "zfs" => Some(Finding::warning(
            TOPIC,
            "zfs can be configured to ignore syncs",
            "Make sure that `zfs get sync` does not show `disabled` for this directory.",
        )),
        _ if kind.starts_with("fuse") || kind == "virtiofs" => Some(Finding::warning(
            TOPIC,
            format!("{kind} passes syncs to another program, which may ignore them"),
            USE_A_DISK,
        )),
        _ => None,
    }
}

fn option_finding(option: &str) -> Option<Finding> {
    match option {
        "nobarrier" | "barrier=0" | "barrier=none" | "fsync_mode=nobarrier" => {
            Some(Finding::problem(
                TOPIC,
                format!("with the mount option {option}, a sync leaves data in the disk's cache"),
                "Remove this option from /etc/fstab and mount the file system again.",
            ))
        }
        "volatile" => Some(Finding::problem(
            TOPIC,
            "with the mount option volatile, syncs do nothing",
            "Mount a volume at this directory, or use a directory on a disk.",
        )),
        "data=writeback" => Some(Finding::warning(
            TOPIC,
            "with the mount option data=writeback, files can contain old data after a power \
             failure. Trioxide detects it with checksums",
            "Remove this option from /etc/fstab and mount the file system again.",
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::Level;
    use super::*;

    fn worst(kind: &str, options: &[&str]) -> Level {
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        let mount = Mount { kind: kind.into(), device: "8:1".into(), options };
        levels(FileSystem { mount: Some(mount), missing_mount: None, has_journal: true })
    }

    fn levels(file_system: FileSystem) -> Level {
        let findings = file_system.findings();
        findings.iter().map(|finding| finding.level).min().expect("at least one finding")
    }

    #[test]
    fn file_systems_that_lose_data_are_problems() {
        let table = [
            ("ext4", Level::Ok),
            ("xfs", Level::Ok),
            ("btrfs", Level::Ok),
            ("zfs", Level::Warning),
            ("fuse.mergerfs", Level::Warning),
            ("tmpfs", Level::Problem),
            ("overlay", Level::Problem),
            ("nfs4", Level::Problem),
            ("fuse.sshfs", Level::Problem),
            ("exfat", Level::Problem),
        ];
        for (kind, level) in table {
            assert_eq!(worst(kind, &["rw", "relatime"]), level, "{kind}");
        }
    }

    #[test]
    fn options_that_weaken_syncs_are_reported() {
        assert_eq!(worst("ext4", &["rw", "data=ordered", "barrier=1"]), Level::Ok);
        assert_eq!(worst("ext4", &["rw", "data=writeback"]), Level::Warning);
        assert_eq!(worst("ext4", &["rw", "nobarrier"]), Level::Problem);
        assert_eq!(worst("f2fs", &["fsync_mode=nobarrier"]), Level::Problem);
    }

    #[test]
    fn a_missing_journal_or_mount_is_a_problem() {
        let mount = Mount { kind: "ext4".into(), device: "8:1".into(), options: vec![] };
        let good = FileSystem { mount: Some(mount), missing_mount: None, has_journal: true };
        assert_eq!(levels(good.clone()), Level::Ok);
        assert_eq!(levels(FileSystem { has_journal: false, ..good.clone() }), Level::Problem);
        let unmounted = FileSystem { missing_mount: Some("/srv".into()), ..good.clone() };
        assert_eq!(levels(unmounted), Level::Problem);
        assert_eq!(levels(FileSystem { mount: None, ..good }), Level::Warning);
    }
}
