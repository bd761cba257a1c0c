//! Detects this process's memory limit.
//!
//! A container's memory limit is set on its cgroup. Both cgroup versions are supported: version 2
//! has `memory.max` and `memory.high`, version 1 has `memory.limit_in_bytes`. The limits of all
//! parent cgroups apply as well, so the smallest limit is used.

use std::fmt;
use std::path::{Path, PathBuf};

/// Divisor for the default memory budget. A process takes a quarter of the machine's memory,
/// because all four roles often share a machine.
const PART_OF_MACHINE: u64 = 4;
/// Lower bound for the default budget, in bytes. A quarter of a small machine's memory would be too
/// little.
const MIN_OF_MACHINE: u64 = 512 << 20;

/// The memory budget in bytes, and its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Limit {
    pub(crate) bytes: u64,
    pub(crate) source: Source,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// The `memory` setting.
    Setting,
    /// A cgroup limit, read from this file.
    ControlGroup(PathBuf),
    /// A fraction of the machine's memory, if nothing sets a limit.
    Machine,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Setting => f.write_str("the setting `memory`"),
            Self::ControlGroup(file) => write!(f, "{}", file.display()),
            Self::Machine => f.write_str("the machine's memory"),
        }
    }
}

impl Limit {
    /// Returns the configured limit, falling back to the cgroup limit and then to a fraction of the
    /// machine's memory.
    pub(crate) fn find(setting: Option<u64>) -> Self {
        Self::find_below(Path::new("/"), setting)
    }

    /// Determines the memory limit, treating `root` as the file system root.
    fn find_below(root: &Path, setting: Option<u64>) -> Self {
        if let Some(bytes) = setting {
            return Self { bytes, source: Source::Setting };
        }
        let machine = machine_memory(root);
        match control_group(root) {
            // Under cgroup v1, "unlimited" is reported as a number near 2^63.
            Some(limit) if machine.is_none_or(|machine| limit.bytes < machine) => limit,
            _ => {
                let machine = machine.unwrap_or(MIN_OF_MACHINE);
                let bytes = (machine / PART_OF_MACHINE).max(MIN_OF_MACHINE.min(machine));
                Self { bytes, source: Source::Machine }
            }
        }
    }
}

fn machine_memory(root: &Path) -> Option<u64> {
    let text = std::fs::read_to_string(root.join("proc/meminfo")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// Smallest limit among the cgroups that contain this process.
fn control_group(root: &Path) -> Option<Limit> {
    let groups = std::fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    let mounts = std::fs::read_to_string(root.join("proc/self/mountinfo")).ok()?;
    let limits = groups.lines().filter_map(|line| {
        let mut fields = line.splitn(3, ':').skip(1);
        let hierarchy = match fields.next()? {
            "" => Hierarchy::V2,
            controllers if controllers.split(',').any(|controller| controller == "memory") => {
                Hierarchy::V1
            }
            _ => return None,
        };
        smallest_limit(root, &mounts, hierarchy, Path::new(fields.next()?))
    });
    limits.min_by_key(|limit| limit.bytes)
}

#[derive(Debug, Clone, Copy)]
enum Hierarchy {
    V1,
    V2,
}

impl Hierarchy {
    fn files(self) -> &'static [&'static str] {
        match self {
            Self::V1 => &["memory.limit_in_bytes"],
            // Above `memory.high`, the kernel throttles the process until it is unusable.
            Self::V2 => &["memory.max", "memory.high"],
        }
    }

    /// Finds the mount of this hierarchy. Returns the cgroup at its root, and the mount point.
    fn mount(self, mounts: &str) -> Option<(&Path, &Path)> {
        mounts.lines().find_map(|line| {
            let (mount, file_system) = line.split_once(" - ")?;
            let mut file_system = file_system.split(' ');
            let is_it = match (self, file_system.next()?) {
                (Self::V2, "cgroup2") => true,
                (Self::V1, "cgroup") => {
                    file_system.nth(1)?.split(',').any(|option| option == "memory")
                }
                _ => false,
            };
            let mut fields = mount.split(' ').skip(3);
            is_it.then_some((Path::new(fields.next()?), Path::new(fields.next()?)))
        })
    }
}

fn smallest_limit(root: &Path, mounts: &str, hierarchy: Hierarchy, group: &Path) -> Option<Limit> {
    let (mounted, at) = hierarchy.mount(mounts)?;
    let top = root.join(at.strip_prefix("/").unwrap_or(at));
    // A container may see only its own cgroup, which is then the root of the mounted hierarchy.
    let below = group.strip_prefix(mounted).unwrap_or(Path::new(""));
    let directory = top.join(below);
    let way_up = directory.ancestors().take_while(|directory| directory.starts_with(&top));
    let files =
        way_up.flat_map(|directory| hierarchy.files().iter().map(move |name| directory.join(name)));
    let limits = files.filter_map(|file| {
        // `max` means that there is no limit.
        let bytes = std::fs::read_to_string(&file).ok()?.trim().parse().ok()?;
        Some(Limit { bytes, source: Source::ControlGroup(file) })
    });
    limits.min_by_key(|limit| limit.bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Creates a fake root directory, containing the given files, for a machine with 8 GiB of
    /// memory.
    fn machine(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().expect("a directory");
        for (path, text) in
            [("proc/meminfo", "MemTotal:        8388608 kB\nMemFree: 1 kB\n")].iter().chain(files)
        {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            std::fs::write(path, text).expect("written");
        }
        root
    }

    fn find(root: &tempfile::TempDir) -> (u64, bool) {
        let limit = Limit::find_below(root.path(), None);
        (limit.bytes / MIB, matches!(limit.source, Source::ControlGroup(_)))
    }

    const V2: &str =
        "42 32 0:39 / /sys/fs/cgroup rw,relatime shared:9 - cgroup2 cgroup2 rw,nsdelegate\n";
    const V1: &str = "35 32 0:32 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n\
                      36 32 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n\
                      42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";

    #[test]
    fn the_smallest_limit_of_all_parent_groups_applies() {
        let root = machine(&[
            ("proc/self/cgroup", "0::/kube.slice/pod.slice/server\n"),
            ("proc/self/mountinfo", V2),
            ("sys/fs/cgroup/kube.slice/memory.max", "4294967296\n"),
            ("sys/fs/cgroup/kube.slice/pod.slice/memory.max", "629145600\n"),
            ("sys/fs/cgroup/kube.slice/pod.slice/server/memory.max", "max\n"),
            ("sys/fs/cgroup/kube.slice/pod.slice/server/memory.high", "max\n"),
        ]);
        assert_eq!(find(&root), (600, true));
    }

    #[test]
    fn version_1_of_control_groups_is_supported() {
        let root = machine(&[
            ("proc/self/cgroup", "4:memory:/docker/ab\n3:cpuset:/\n0::/\n"),
            ("proc/self/mountinfo", V1),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("sys/fs/cgroup/memory/docker/ab/memory.limit_in_bytes", "268435456\n"),
        ]);
        assert_eq!(find(&root), (256, true));
    }

    #[test]
    fn a_container_that_sees_only_its_own_group_finds_its_limit() {
        let mounts = "36 32 0:33 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n";
        for group in ["4:memory:/docker/ab\n", "4:memory:/\n"] {
            let files = [
                ("proc/self/cgroup", group),
                ("proc/self/mountinfo", mounts),
                ("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n"),
            ];
            assert_eq!(find(&machine(&files)), (256, true), "{group}");
        }
    }

    #[test]
    fn without_a_limit_a_quarter_of_the_machine_is_used() {
        let unlimited = [
            ("proc/self/cgroup", "4:memory:/\n"),
            ("proc/self/mountinfo", V1),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
        ];
        assert_eq!(find(&machine(&unlimited)), (2048, false));
        assert_eq!(find(&machine(&[])), (2048, false));
    }

    #[test]
    fn the_setting_wins() {
        let found = Limit::find(Some(300 * MIB));
        assert_eq!(found, Limit { bytes: 300 * MIB, source: Source::Setting });
    }
}
