//! Probes the file operations that the datanodes, the write-ahead log and the tables rely on.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::{FallocateFlags, OFlags, fallocate};
use rustix::io::Errno;

use super::report::Finding;

const PAGE: usize = 4096;
/// Size of the largest test file. Containers are about 5 GiB, and tables grow with the number of
/// objects.
const LONG: u64 = 64 << 30;
/// Number of files to create in the large-directory test, and the time limit for creating them.
const MANY: u32 = 1000;
const MANY_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Feature {
    /// Replaces a file atomically by renaming it and syncing the directory.
    Replace,
    /// Keeps a second server out of the data directory.
    Lock,
    /// Preallocates a datanode's ballast.
    Reserve,
    /// Reclaims the space used by deleted blocks.
    PunchHole,
    ManyFiles,
    LongFile,
    /// Reads a synced page from the disk instead of the page cache.
    ReadBack,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Failure {
    Unsupported,
    /// The disk is full, or the user's quota is exhausted.
    Full,
    Other(String),
}

pub(super) type Tried = (Feature, Result<(), Failure>);

/// Probes every feature in `folder`, which must be empty.
pub(super) fn try_all(folder: &Path, allows_long_files: bool) -> Vec<Tried> {
    use Feature::{Lock, LongFile, ManyFiles, PunchHole, ReadBack, Replace, Reserve};
    let attempt = |feature: Feature| (feature, feature.attempt(folder).map_err(Failure::from));
    let mut tried =
        Vec::from([Replace, Lock, Reserve, PunchHole, ManyFiles, ReadBack].map(attempt));
    // Without sparse file support, the file system would fill the whole file with zeros.
    if allows_long_files && tried.contains(&(PunchHole, Ok(()))) {
        tried.push(attempt(LongFile));
    }
    tried
}

impl Feature {
    fn attempt(self, folder: &Path) -> io::Result<()> {
        match self {
            Self::Replace => replace(folder),
            Self::Lock => lock(folder),
            Self::Reserve => reserve(folder),
            Self::PunchHole => punch_hole(folder),
            Self::ManyFiles => many_files(folder),
            Self::LongFile => long_file(folder),
            Self::ReadBack => read_back(folder),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        let unsupported = [Errno::OPNOTSUPP, Errno::NOSYS, Errno::INVAL];
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full,
            _ if unsupported
                .iter()
                .any(|errno| error.raw_os_error() == Some(errno.raw_os_error())) =>
            {
                Self::Unsupported
            }
            _ => Self::Other(error.to_string()),
        }
    }
}

const TOPIC: &str = "files";
const OTHER_FILE_SYSTEM: &str = "Use a file system such as ext4, XFS or btrfs.";

pub(super) fn findings(tried: &[Tried]) -> Vec<Finding> {
    if tried.iter().any(|(_, outcome)| *outcome == Err(Failure::Full)) {
        return vec![Finding::problem(
            TOPIC,
            "the disk has no space for the test files",
            "Free some space, or raise this user's quota.",
        )];
    }
    let failed = tried.iter().filter_map(|(feature, outcome)| {
        outcome.as_ref().err().and_then(|failure| failure_finding(*feature, failure))
    });
    let mut findings: Vec<Finding> = failed.collect();
    if findings.is_empty() {
        let text = "all required operations work, including large files and large directories";
        findings.push(Finding::ok(TOPIC, text));
    }
    findings
}

/// Returns the finding for a missing feature, or `None` if Trioxide does not need the feature.
fn failure_finding(feature: Feature, failure: &Failure) -> Option<Finding> {
    let consequence = match feature {
        Feature::Replace => "files cannot be replaced safely",
        Feature::Lock => "files cannot be locked, so two servers could use the same data",
        Feature::Reserve => "space cannot be reserved, so deletes may fail when the disk is full",
        Feature::PunchHole => "the space of deleted objects cannot be reused immediately",
        Feature::ManyFiles => "a directory cannot hold many files",
        Feature::LongFile => "64 GiB files are not supported",
        Feature::ReadBack => "synced data could not be read back from the disk",
    };
    match (feature, failure) {
        (Feature::ReadBack, Failure::Unsupported) => None,
        (Feature::Reserve | Feature::PunchHole, Failure::Unsupported) => {
            Some(Finding::warning(TOPIC, consequence, OTHER_FILE_SYSTEM))
        }
        (_, Failure::Other(error)) => Some(Finding::problem(
            TOPIC,
            format!("{consequence}: {error}"),
            "Check the kernel log (`dmesg`) for disk errors.",
        )),
        (_, Failure::Unsupported | Failure::Full) => {
            Some(Finding::problem(TOPIC, consequence, OTHER_FILE_SYSTEM))
        }
    }
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(path)
}

/// Fails if `holds` is false.
fn expect(holds: bool, problem: &'static str) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(problem)) }
}

fn replace(folder: &Path) -> io::Result<()> {
    let (path, temporary) = (folder.join("replaced"), folder.join("replaced.tmp"));
    for content in [b"old", b"new"] {
        let mut file = create(&temporary)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&temporary, &path)?;
        File::open(folder)?.sync_all()?;
    }
    expect(fs::read(&path)? == b"new", "the file still has its old content")
}

fn lock(folder: &Path) -> io::Result<()> {
    let path = folder.join("lock");
    let first = create(&path)?;
    first.lock()?;
    match File::open(&path)?.try_lock() {
        Err(fs::TryLockError::WouldBlock) => Ok(()),
        Err(fs::TryLockError::Error(error)) => Err(error),
        Ok(()) => Err(io::Error::other("two processes acquired the same lock")),
    }
}

fn reserve(folder: &Path) -> io::Result<()> {
    const BYTES: u64 = 8 << 20;
    let file = create(&folder.join("reserved"))?;
    fallocate(&file, FallocateFlags::empty(), 0, BYTES)?;
    file.sync_all()?;
    expect(file.metadata()?.len() == BYTES, "the file is shorter than requested")
}

fn punch_hole(folder: &Path) -> io::Result<()> {
    const PART: usize = 256 << 10;
    let file = create(&folder.join("hole"))?;
    file.write_all_at(&[7; 3 * PART], 0)?;
    file.sync_data()?;
    let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    fallocate(&file, flags, PART as u64, PART as u64)?;
    file.sync_data()?;
    let mut bytes = vec![1; 3 * PART];
    file.read_exact_at(&mut bytes, 0)?;
    let is_right =
        bytes.iter().enumerate().all(|(at, byte)| *byte == if at / PART == 1 { 0 } else { 7 });
    expect(is_right, "the wrong part of the file was removed")
}

fn long_file(folder: &Path) -> io::Result<()> {
    let file = create(&folder.join("long"))?;
    file.set_len(LONG)?;
    file.write_all_at(&[7; PAGE], LONG - PAGE as u64)?;
    file.sync_all()?;
    let mut bytes = [0; PAGE];
    file.read_exact_at(&mut bytes, LONG - PAGE as u64)?;
    expect(
        bytes == [7; PAGE] && file.metadata()?.size() == LONG,
        "unexpected data at the end of the file",
    )
}

fn many_files(folder: &Path) -> io::Result<()> {
    let folder = folder.join("many");
    fs::create_dir(&folder)?;
    let began = Instant::now();
    let mut created = 0;
    while created < MANY && began.elapsed() < MANY_WITHIN {
        create(&folder.join(format!("container-{created}.data")))?;
        created += 1;
    }
    File::open(&folder)?.sync_all()?;
    let listed = fs::read_dir(&folder)?.collect::<io::Result<Vec<_>>>()?.len();
    expect(listed == created as usize, "the directory listing is incomplete")
}

fn read_back(folder: &Path) -> io::Result<()> {
    let path = folder.join("read-back");
    let file = create(&path)?;
    let written: Vec<u8> = (0..PAGE).map(|at| (at % 251) as u8).collect();
    file.write_all_at(&written, 0)?;
    file.sync_all()?;
    let flags = OFlags::DIRECT.bits().cast_signed();
    let mut direct = OpenOptions::new().read(true).custom_flags(flags).open(&path)?;
    // Direct reads need an aligned buffer.
    let mut buffer = vec![0; 2 * PAGE];
    let start = buffer.as_ptr().align_offset(PAGE);
    let page = &mut buffer[start..start + PAGE];
    direct.read_exact(page)?;
    expect(page == written, "the data read back differs from the data written")
}

#[cfg(test)]
mod tests {
    use super::super::report::Level;
    use super::*;

    fn level(feature: Feature, failure: Failure) -> Level {
        let findings = findings(&[(Feature::Lock, Ok(())), (feature, Err(failure))]);
        assert_eq!(findings.len(), 1, "{findings:?}");
        findings[0].level
    }

    #[test]
    fn only_features_that_trioxide_needs_are_problems_if_they_are_missing() {
        let table = [
            (Feature::Replace, Level::Problem),
            (Feature::Lock, Level::Problem),
            (Feature::LongFile, Level::Problem),
            (Feature::PunchHole, Level::Warning),
            (Feature::Reserve, Level::Warning),
            (Feature::ReadBack, Level::Ok),
        ];
        for (feature, expected) in table {
            assert_eq!(level(feature, Failure::Unsupported), expected, "{feature:?}");
            assert_eq!(level(feature, Failure::Other("EIO".into())), Level::Problem);
            assert_eq!(level(feature, Failure::Full), Level::Problem);
        }
    }

    #[test]
    fn a_local_directory_has_the_required_features() {
        let folder = tempfile::tempdir().expect("a directory");
        for (feature, outcome) in try_all(folder.path(), true) {
            let is_optional = matches!(outcome, Err(Failure::Unsupported));
            assert!(outcome.is_ok() || is_optional, "{feature:?}: {outcome:?}");
        }
    }
}
