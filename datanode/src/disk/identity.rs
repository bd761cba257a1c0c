//! Disk identity: a small human-readable text file, and a lock that keeps other processes out.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::{FlockOperation, flock};
use types::{ClusterId, DatanodeId};

/// File format version. Incremented when earlier releases can no longer read it.
const FORMAT: u32 = 1;
const FILE: &str = "identity";
const TITLE: &str = "trioxide datanode disk";

/// Ids stored on a disk. The cluster and datanode ids are added on first registration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) disk: u128,
    pub(crate) owner: Option<(ClusterId, DatanodeId)>,
}

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the file is damaged: {0}")]
    Malformed(&'static str),
    #[error("the file was written by a newer release (format {0})")]
    Newer(u32),
}

impl Identity {
    pub(crate) fn load(dir: &Path) -> Result<Option<Self>, IdentityError> {
        load_text(&dir.join(FILE), TITLE, FORMAT)?.map(|text| Self::parse(&text)).transpose()
    }

    /// Writes the identity durably. A crash leaves either the old file or the new one.
    pub(crate) fn store(&self, dir: &Path) -> io::Result<()> {
        store_text(&dir.join(FILE), TITLE, FORMAT, &self.to_text())
    }

    fn to_text(&self) -> String {
        let mut text = format!("disk {:032x}\n", self.disk);
        if let Some((cluster, datanode)) = self.owner {
            text += &format!("cluster {cluster}\ndatanode {}\n", datanode.0);
        }
        text
    }

    fn parse(text: &str) -> Result<Self, IdentityError> {
        let malformed = IdentityError::Malformed;
        let mut lines = text.lines();
        let mut field = |name: &str| lines.next()?.strip_prefix(name)?.strip_prefix(' ');
        let disk = field("disk")
            .and_then(|text| u128::from_str_radix(text, 16).ok())
            .ok_or(malformed("disk"))?;
        let owner = match field("cluster") {
            None => None,
            Some(cluster) => {
                let cluster = ClusterId::parse(cluster).ok_or(malformed("cluster"))?;
                let datanode = field("datanode")
                    .and_then(|text| text.parse().ok())
                    .ok_or(malformed("datanode"))?;
                Some((cluster, DatanodeId(datanode)))
            }
        };
        Ok(Self { disk, owner })
    }
}

/// Returns the content of a small text file without its title and checksum, or `None` if the file
/// does not exist.
pub(super) fn load_text(
    path: &Path,
    title: &str,
    format: u32,
) -> Result<Option<String>, IdentityError> {
    match fs::read(path) {
        Ok(bytes) => open_text(&bytes, title, format).map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Writes a small text file with a title and a checksum. The file is durable when this returns, and
/// a crash leaves either the old one or the new one.
pub(super) fn store_text(path: &Path, title: &str, format: u32, lines: &str) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    file.write_all(seal_text(title, format, lines).as_bytes())?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    sync_dir(path.parent().unwrap_or(Path::new(".")))
}

fn seal_text(title: &str, format: u32, lines: &str) -> String {
    let text = format!("{title}\nformat {format}\n{lines}");
    let sum = crc32c::crc32c(text.as_bytes());
    text + &format!("checksum {sum:08x}\n")
}

fn open_text(bytes: &[u8], title: &str, format: u32) -> Result<String, IdentityError> {
    let malformed = IdentityError::Malformed;
    let text = str::from_utf8(bytes).map_err(|_| malformed("it is not UTF-8"))?;
    let (text, sum) = text.rsplit_once("checksum ").ok_or(malformed("no checksum"))?;
    let sum = u32::from_str_radix(sum.trim_end(), 16).map_err(|_| malformed("checksum"))?;
    if crc32c::crc32c(text.as_bytes()) != sum {
        return Err(malformed("the checksum does not match"));
    }
    let (first, rest) = text.split_once('\n').ok_or(malformed("title"))?;
    let (second, lines) = rest.split_once('\n').ok_or(malformed("format"))?;
    if first != title {
        return Err(malformed("title"));
    }
    let written: u32 = second
        .strip_prefix("format ")
        .and_then(|text| text.parse().ok())
        .ok_or(malformed("format"))?;
    if written > format { Err(IdentityError::Newer(written)) } else { Ok(lines.to_owned()) }
}

/// Makes renames, creations and removals in a directory durable.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Exclusive disk lock, held for as long as the process uses the disk.
#[derive(Debug)]
pub(crate) struct DiskLock(#[expect(dead_code, reason = "held for its lock")] File);

impl DiskLock {
    /// Takes the lock. Returns `None` if another process holds it.
    pub(crate) fn take(dir: &Path) -> io::Result<Option<Self>> {
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(dir.join("lock"))?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(Self(file))),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_reads_back_and_a_changed_letter_is_noticed() {
        let dir = tempfile::tempdir().expect("a directory");
        for owner in [None, Some((ClusterId::from_u128(77), DatanodeId(3)))] {
            let identity = Identity { disk: 5, owner };
            identity.store(dir.path()).expect("stored");
            assert_eq!(Identity::load(dir.path()).expect("loads"), Some(identity.clone()));
            let text = seal_text(TITLE, FORMAT, &identity.to_text()).into_bytes();
            assert_eq!(open_text(&text, TITLE, FORMAT).expect("opens"), identity.to_text());
            for i in 0..text.len() - 1 {
                let mut changed = text.clone();
                changed[i] ^= 1;
                assert!(open_text(&changed, TITLE, FORMAT).is_err(), "byte {i}");
            }
        }
    }

    #[test]
    fn an_identity_of_the_first_release_reads_back() {
        let text = b"trioxide datanode disk\nformat 1\ndisk 00000000000000000000000000000005\n\
            checksum 73d785e3\n";
        let lines = open_text(text, TITLE, FORMAT).expect("opens");
        assert_eq!(Identity::parse(&lines).expect("reads"), Identity { disk: 5, owner: None });
    }

    #[test]
    fn a_second_holder_of_the_lock_is_refused_until_the_first_is_gone() {
        let dir = tempfile::tempdir().expect("a directory");
        let first = DiskLock::take(dir.path()).expect("locks");
        assert!(first.is_some());
        assert!(DiskLock::take(dir.path()).expect("asks").is_none());
        drop(first);
        assert!(DiskLock::take(dir.path()).expect("locks").is_some());
    }
}
