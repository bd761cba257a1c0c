//! Finds the file system that holds a path, and detects missing mounts.
//!
//! If a file system is not mounted, its mount point looks like an empty directory. A process that
//! used it would create a new, empty store and fill the parent file system.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::{ffi::OsString, fs};

const FSTAB: &str = "/etc/fstab";
const MOUNTS: &str = "/proc/self/mountinfo";

/// Mounted file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// File system type, such as `ext4`.
    pub kind: String,
    /// Major and minor device numbers, such as `8:1`.
    pub device: String,
    pub options: Vec<String>,
}

/// Returns the file system that contains `path`. Returns `None` if the system does not list its
/// mounts.
pub fn find_mount(path: &Path) -> Option<Mount> {
    deepest_mount(&resolve(path).ok()?, &fs::read(MOUNTS).ok()?)
}

fn deepest_mount(path: &Path, mounts: &[u8]) -> Option<Mount> {
    let point = |line: &&[u8]| column(line, 4).pop().filter(|point| path.starts_with(point));
    // If several file systems are mounted at the same point, the last one hides the others.
    let line = mounts
        .split(|byte| *byte == b'\n')
        .filter(|line| point(line).is_some())
        .max_by_key(|line| point(line).map(|point| point.components().count()))?;
    let line = String::from_utf8_lossy(line);
    let (mount, file_system) = line.split_once(" - ")?;
    let mut mount = mount.split(' ');
    let mut file_system = file_system.split(' ');
    let (device, options) = (mount.nth(2)?, mount.nth(2)?);
    let (kind, more) = (file_system.next()?, file_system.nth(1)?);
    let options = options.split(',').chain(more.split(',')).map(str::to_owned).collect();
    Some(Mount { kind: kind.to_owned(), device: device.to_owned(), options })
}

/// Returns the mount point that should contain `path` according to `/etc/fstab`, if nothing is
/// mounted there.
pub fn missing_mount(path: &Path) -> Option<PathBuf> {
    // If one of these files cannot be read, which happens in some containers, do not report a
    // missing mount.
    let (fstab, mounts) = (fs::read(FSTAB).ok()?, fs::read(MOUNTS).ok()?);
    find_missing(&resolve(path).ok()?, &fstab, &mounts)
}

/// Resolves symbolic links in the part of the path that exists. This also finds the mount point of
/// a directory that does not exist yet.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    for existing in path.ancestors() {
        if let (Ok(resolved), Ok(rest)) = (existing.canonicalize(), path.strip_prefix(existing)) {
            return Ok(resolved.join(rest));
        }
    }
    Ok(path)
}

fn find_missing(path: &Path, fstab: &[u8], mounts: &[u8]) -> Option<PathBuf> {
    let deepest = |points: Vec<PathBuf>| {
        points
            .into_iter()
            .filter(|point| path.starts_with(point))
            .max_by_key(|point| point.components().count())
    };
    let expected = deepest(column(fstab, 1))?;
    let mounted = deepest(column(mounts, 4))?;
    // The path resides on the mount with the longest matching prefix. If fstab lists a longer
    // match, that file system is not mounted.
    (expected.components().count() > mounted.components().count()).then_some(expected)
}

/// Returns the absolute paths in one column of a table that has one line per mount.
fn column(table: &[u8], number: usize) -> Vec<PathBuf> {
    let lines = table
        .split(|byte| *byte == b'\n')
        .filter(|line| !line.trim_ascii_start().starts_with(b"#"));
    let field = |line: &[u8]| {
        let mut fields = line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty());
        fields.nth(number).map(|field| PathBuf::from(OsString::from_vec(unescape(field))))
    };
    lines.filter_map(field).filter(|path| path.is_absolute()).collect()
}

/// Decodes a field. Both tables use octal escapes for separators, such as `\040` for a space.
fn unescape(field: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(field.len());
    let mut rest = field;
    while let Some((first, behind)) = rest.split_first() {
        let code = behind.get(..3).filter(|_| *first == b'\\');
        let code =
            code.and_then(|digits| u8::from_str_radix(OsStr::from_bytes(digits).to_str()?, 8).ok());
        plain.push(code.unwrap_or(*first));
        rest = if code.is_some() { &behind[3..] } else { behind };
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &[u8] = b"# <file system> <mount point> <type> <options>\n\
        UUID=1 / ext4 defaults 0 1\nUUID=2 none swap sw 0 0\n\
        UUID=3\t/srv/data\txfs\tdefaults,nofail 0 2\nUUID=4 /srv/with\\040space xfs defaults 0 2\n";

    fn missing(path: &str, mounted: &[&str]) -> Option<PathBuf> {
        let line = |point: &&str| {
            format!("36 25 8:1 / {point} rw,relatime shared:1 - ext4 /dev/sda1 rw\n")
        };
        find_missing(
            Path::new(path),
            TABLE,
            mounted.iter().map(line).collect::<String>().as_bytes(),
        )
    }

    #[test]
    fn a_path_below_a_mount_point_without_its_mount_is_found() {
        for path in ["/srv/data", "/srv/data/trioxide/blocks"] {
            assert_eq!(missing(path, &["/"]), Some("/srv/data".into()), "{path}");
            assert_eq!(missing(path, &["/", "/srv/data"]), None, "{path}");
        }
        assert_eq!(missing("/srv/with space/a", &["/"]), Some("/srv/with space".into()));
        assert_eq!(missing("/srv/with space/a", &["/", "/srv/with\\040space"]), None);
    }

    #[test]
    fn a_path_belongs_to_the_last_of_the_deepest_mounts_above_it() {
        let mounts = b"28 1 254:0 / / rw,relatime - ext4 /dev/vda rw,data=writeback\n\
            30 28 0:9 / /srv/with\\040space rw - tmpfs none rw\n\
            31 28 8:1 / /srv/with\\040space ro,noatime shared:1 master:2 - xfs /dev/sda1 rw\n";
        let find = |path: &str| deepest_mount(Path::new(path), mounts).expect("a mount");
        let root = find("/srv/without");
        assert_eq!((root.kind.as_str(), root.device.as_str()), ("ext4", "254:0"));
        assert_eq!(root.options, ["rw", "relatime", "rw", "data=writeback"]);
        let data = find("/srv/with space/data");
        assert_eq!((data.kind.as_str(), data.device.as_str()), ("xfs", "8:1"));
        assert_eq!(data.options, ["ro", "noatime", "rw"]);
    }

    #[test]
    fn other_paths_are_not_affected() {
        assert_eq!(missing("/srv/database", &["/"]), None);
        assert_eq!(missing("/home/me/data", &["/"]), None);
        assert_eq!(missing("/srv/data/own", &["/", "/srv/data/own"]), None, "it has its own mount");
    }

    #[test]
    fn a_folder_that_does_not_exist_yet_is_found_through_its_parent() {
        let dir = std::env::temp_dir().canonicalize().expect("exists");
        assert_eq!(
            resolve(&dir.join("not/there/yet")).expect("resolves"),
            dir.join("not/there/yet")
        );
    }
}
