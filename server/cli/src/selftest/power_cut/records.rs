//! Sequentially numbered on-disk records for the power failure test. A record is acknowledged once
//! it has been synced to two files.
//!
//! One file is overwritten in place, like the write-ahead log. The other is append-only, like a
//! container, and rolls over to a new file when it is full. Together they show whether synced data,
//! file sizes and directory entries are durable.
//!
//! ```text
//! test            text: the salt, and the id of the boot during which the records were written
//! log             record n at slot n % LOG_SLOTS
//! data-<number>   FILE_SLOTS records, one after another; the oldest files are removed
//! ```

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const PAGE: usize = 4096;
const LOG_SLOTS: u64 = 1024;
const FILE_SLOTS: u64 = 256;
/// Number of files to retain, including the current one.
const FILES: u64 = 4;
/// Number of recent records guaranteed to be in both the in-place file and the append-only files.
pub(super) const KEPT: u64 = (FILES - 1) * FILE_SLOTS;

const TEST: &str = "test";
const LOG: &str = "log";

/// Writes records sequentially.
#[derive(Debug)]
pub(super) struct Recorder {
    folder: PathBuf,
    salt: u64,
    log: File,
    data: File,
    next: u64,
}

impl Recorder {
    /// Creates `folder` for a new test.
    pub(super) fn create(folder: &Path, salt: u64, boot: u64) -> io::Result<Self> {
        DirBuilder::new().mode(0o700).create(folder)?;
        let log = create(&folder.join(LOG))?;
        log.write_all_at(&vec![0; LOG_SLOTS as usize * PAGE], 0)?;
        log.sync_all()?;
        let data = next_file(folder, 0)?;
        let test = format!("{salt:016x} {boot:016x}\n");
        runtime::write_durably(&folder.join(TEST), test.as_bytes())?;
        for changed in folder.ancestors().skip(1).take(2) {
            sync_folder(changed)?;
        }
        Ok(Self { folder: folder.to_owned(), salt, log, data, next: 1 })
    }

    /// Writes the next record and returns its number. The record is acknowledged when this returns.
    pub(super) fn append(&mut self) -> io::Result<u64> {
        let number = self.next;
        let page = encode(self.salt, number);
        self.log.write_all_at(&page, number % LOG_SLOTS * PAGE as u64)?;
        self.log.sync_data()?;
        if number.is_multiple_of(FILE_SLOTS) {
            self.data = next_file(&self.folder, number / FILE_SLOTS)?;
        }
        self.data.write_all_at(&page, number % FILE_SLOTS * PAGE as u64)?;
        self.data.sync_data()?;
        self.next += 1;
        Ok(number)
    }
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn data_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("data-{number}"))
}

/// Creates the next append-only file under its final name, and removes the oldest one.
fn next_file(folder: &Path, number: u64) -> io::Result<File> {
    let temporary = folder.join("data.tmp");
    let file = create(&temporary)?;
    file.sync_all()?;
    fs::rename(&temporary, data_path(folder, number))?;
    sync_folder(folder)?;
    if let Some(oldest) = number.checked_sub(FILES) {
        fs::remove_file(data_path(folder, oldest))?;
    }
    Ok(file)
}

/// Encodes a record as a full page with a checksum, so that a torn write is detected.
fn encode(salt: u64, number: u64) -> Vec<u8> {
    let mut page = Vec::with_capacity(PAGE);
    page.extend(salt.to_le_bytes());
    page.extend(number.to_le_bytes());
    page.resize(PAGE - 4, number as u8);
    let sum = crc32c::crc32c(&page);
    page.extend(sum.to_le_bytes());
    page
}

/// Records that were found on the disk.
#[derive(Debug, Clone, Default)]
pub(super) struct StoredRecords {
    /// Kernel boot id under which the records were written.
    pub(super) boot: u64,
    pub(super) log: BTreeSet<u64>,
    pub(super) data: BTreeSet<u64>,
}

/// Reads the records. Returns `None` if no test was started in `folder`.
pub(super) fn read(folder: &Path) -> io::Result<Option<StoredRecords>> {
    let text = match fs::read_to_string(folder.join(TEST)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    let mut words = text.split_whitespace().map(|word| u64::from_str_radix(word, 16));
    let (Some(Ok(salt)), Some(Ok(boot))) = (words.next(), words.next()) else {
        return Err(io::Error::other("the file `test` is damaged"));
    };
    let mut found = StoredRecords { boot, ..StoredRecords::default() };
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name == LOG {
            found.log = numbers(&folder.join(name), salt, LOG_SLOTS)?;
        } else if name.starts_with("data-") {
            found.data.extend(numbers(&folder.join(name), salt, FILE_SLOTS)?);
        }
    }
    Ok(Some(found))
}

/// Returns the sequence numbers of the records that are intact and in the correct slot.
fn numbers(path: &Path, salt: u64, slots: u64) -> io::Result<BTreeSet<u64>> {
    let bytes = fs::read(path)?;
    let number = |(slot, page): (usize, &[u8])| {
        let number = u64::from_le_bytes(*page.get(8..)?.first_chunk()?);
        (number % slots == slot as u64 && page == encode(salt, number)).then_some(number)
    };
    Ok(bytes.chunks(PAGE).enumerate().filter_map(number).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_records_are_found_in_both_places() {
        // Use an in-memory file system, because the test performs thousands of syncs.
        let parent = tempfile::tempdir_in("/dev/shm").expect("a directory");
        let folder = parent.path().join("a/b");
        fs::create_dir(parent.path().join("a")).expect("made");
        let mut recorder = Recorder::create(&folder, 5, 77).expect("creates");
        let last = LOG_SLOTS + FILE_SLOTS + 3;
        for number in 1..=last {
            assert_eq!(recorder.append().expect("appends"), number);
        }
        let found = read(&folder).expect("reads").expect("a test");
        assert_eq!(found.boot, 77);
        for place in [&found.log, &found.data] {
            assert_eq!(place.last(), Some(&last));
            assert!((last - KEPT + 1..=last).all(|number| place.contains(&number)));
        }
    }

    #[test]
    fn damaged_and_old_records_are_ignored() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().join("data-0");
        let mut damaged = encode(5, 2);
        damaged[2000] ^= 1;
        let pages = [encode(5, 0), encode(5, 1), damaged, encode(6, 3), encode(5, 9), vec![0; 10]];
        fs::write(&path, pages.concat()).expect("written");
        assert_eq!(numbers(&path, 5, FILE_SLOTS).expect("reads"), BTreeSet::from([0, 1]));
    }
}
