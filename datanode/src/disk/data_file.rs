//! Positioned I/O on container files.

use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice, IoSliceMut};
use std::ops::Deref;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use datanode_core::record::{Body, Draft, HEADER_BYTES, Header, RECORD_ALIGN, Salt};
use datanode_core::space::{PAGE, Span};
use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate};
use rustix::io::{Errno, ReadWriteFlags, preadv2, pwritev};

use super::buffer::Buffer;
use super::disk_io::{DiskIo, Need, Step};

/// A container's file, open for reading and writing.
#[derive(Debug)]
pub(crate) struct DataFile {
    file: File,
    io: Arc<DiskIo>,
    /// Whether the file has been written to since the last sync started.
    is_unsynced: AtomicBool,
}

impl Deref for DataFile {
    type Target = File;

    fn deref(&self) -> &File {
        &self.file
    }
}

impl DataFile {
    pub(crate) fn over(file: File, io: Arc<DiskIo>) -> Self {
        Self { file, io, is_unsynced: AtomicBool::new(false) }
    }

    pub(crate) fn open(path: &Path, io: &Arc<DiskIo>) -> io::Result<Self> {
        let open = || File::options().read(true).write(true).open(path);
        Ok(Self::over(io.attempt(Step::Open, Need::Data, open)?, Arc::clone(io)))
    }

    /// Creates an empty file. An existing file with this name is overwritten.
    pub(crate) fn create(path: &Path, io: &Arc<DiskIo>, need: Need) -> io::Result<Self> {
        let create = || {
            OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(path)
        };
        Ok(Self::over(io.attempt(Step::Create, need, create)?, Arc::clone(io)))
    }

    pub(super) fn is_unsynced(&self) -> bool {
        self.is_unsynced.load(Ordering::Acquire)
    }

    fn write(&self, need: Need, write: impl FnMut() -> io::Result<()>) -> io::Result<()> {
        let written = self.io.attempt(Step::Write, need, write);
        // Set the flag after the write, because a sync that starts during the write does not cover
        // all of it.
        self.is_unsynced.store(true, Ordering::Release);
        written
    }

    pub(crate) fn write_at(&self, need: Need, bytes: &[u8], at: u64) -> io::Result<()> {
        self.write(need, || self.file.write_all_at(bytes, at))
    }

    /// Writes the pieces consecutively, starting at `at`, without first copying them into one
    /// buffer.
    pub(crate) fn write_pieces(&self, pieces: &[Bytes], at: u64) -> io::Result<()> {
        self.write(Need::Data, || write_pieces(&self.file, pieces, at))
    }

    /// Writes records and their payloads consecutively, starting at `at`.
    ///
    /// If this fails, the headers of all these records are erased, because some may have reached
    /// the file without their payloads.
    pub(crate) fn write_records(
        &self,
        need: Need,
        salt: Salt,
        records: &[(Draft, &[u8])],
        at: u64,
    ) -> io::Result<()> {
        if records.is_empty() {
            return Ok(());
        }
        let length: u64 = records.iter().map(|(draft, _)| draft.span()).sum();
        let mut bytes = Vec::with_capacity(length as usize);
        for (draft, payload) in records {
            draft.encode(salt, at + bytes.len() as u64, &mut bytes);
            bytes.extend_from_slice(payload);
            bytes.resize(bytes.len().next_multiple_of(RECORD_ALIGN as usize), 0);
        }
        // Each payload must have the length declared in its draft. A longer payload would overwrite
        // the next record.
        assert_eq!(bytes.len() as u64, length, "records must exactly fill their reserved space");
        let outcome = self.write_at(need, &bytes, at);
        if outcome.is_err() {
            let mut from = at;
            for (draft, _) in records {
                // Erase the header, and ignore errors: overwriting needs no new space, and if no
                // header was written, there is nothing to erase.
                let _ = self.file.write_all_at(&[0; HEADER_BYTES], from);
                from += draft.span();
            }
        }
        outcome
    }

    /// Reads from the page cache if the data is there, and otherwise from the disk.
    pub(crate) fn read(&self, length: usize, at: u64) -> io::Result<Vec<u8>> {
        self.io.attempt(Step::Read, Need::Data, || read(&self.file, length, at))
    }

    /// Reads from the page cache. Returns `None` if the data has to come from the disk.
    pub(crate) fn read_cached(&self, length: usize, at: u64) -> io::Result<Option<Buffer>> {
        self.io.attempt(Step::Read, Need::Data, || read_cached(&self.file, length, at))
    }

    /// Evicts a byte range from the page cache, so that the next read returns what is on the disk.
    /// Dirty pages stay in the cache.
    pub(crate) fn drop_cached(&self, length: u64, at: u64) {
        // The kernel may ignore this hint. The read may then still return bytes from memory.
        let _ = fadvise(&self.file, at, std::num::NonZeroU64::new(length), Advice::DontNeed);
    }

    /// Counts a read that failed with an I/O error, for the disk's report.
    pub(crate) fn count_read_error(&self) {
        self.io.count_read_error();
    }

    /// Syncs the file's data. Everything that was written before the call is durable if this
    /// returns `Ok`.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.is_unsynced.store(false, Ordering::Release);
        self.io.attempt(Step::Sync, Need::Data, || self.file.sync_data())
    }

    /// Syncs data and metadata, for a file that is new or whose length matters.
    pub(crate) fn sync_all(&self) -> io::Result<()> {
        self.is_unsynced.store(false, Ordering::Release);
        self.io.attempt(Step::Sync, Need::Data, || self.file.sync_all())
    }

    /// Punches a hole in the file. The file keeps its length, and the hole reads as zeros.
    pub(crate) fn punch(&self, span: Span) -> io::Result<()> {
        // Punching out part of a page releases no space. It only writes zeros to a page that may
        // also contain live data.
        assert!(
            span.start.is_multiple_of(PAGE) && span.end.is_multiple_of(PAGE),
            "only whole pages can be released, not {span:?}"
        );
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        // Releasing space may itself need some space, for the file system's metadata.
        let punched = self.io.attempt(Step::Punch, Need::Upkeep, || {
            fallocate(&self.file, flags, span.start, span.bytes()).map_err(io::Error::from)
        });
        match punched {
            // If the file system does not support holes, the space stays in use until the container
            // is removed.
            Err(error) if error.raw_os_error() == Some(Errno::OPNOTSUPP.raw_os_error()) => Ok(()),
            punched => punched,
        }
    }
}

/// Maximum number of slices that Linux accepts in one call.
const MAX_SLICES: usize = 1024;

fn write_pieces(file: &File, pieces: &[Bytes], mut at: u64) -> io::Result<()> {
    let mut rest: Vec<&[u8]> =
        pieces.iter().map(|piece| &**piece).filter(|piece| !piece.is_empty()).collect();
    let mut from = 0;
    while from < rest.len() {
        let slices: Vec<IoSlice<'_>> =
            rest[from..].iter().take(MAX_SLICES).map(|piece| IoSlice::new(piece)).collect();
        let mut written = match pwritev(file, &slices, at) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => written,
            Err(Errno::INTR) => continue,
            Err(error) => return Err(error.into()),
        };
        at += written as u64;
        while written > 0 {
            let first = rest[from];
            if written < first.len() {
                rest[from] = &first[written..];
                break;
            }
            written -= first.len();
            from += 1;
        }
    }
    Ok(())
}

fn read_cached(file: &File, length: usize, at: u64) -> io::Result<Option<Buffer>> {
    let mut buffer = Buffer::new(length);
    match preadv2(file, &mut [IoSliceMut::new(&mut buffer)], at, ReadWriteFlags::NOWAIT) {
        Ok(read) if read == length => Ok(Some(buffer)),
        // Some file systems do not support this flag. Reading from the disk works everywhere.
        Ok(_) | Err(Errno::AGAIN | Errno::OPNOTSUPP | Errno::INTR | Errno::NOSYS) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

pub(super) fn read(file: &File, length: usize, at: u64) -> io::Result<Vec<u8>> {
    let mut buffer = vec![0; length];
    file.read_exact_at(&mut buffer, at)?;
    Ok(buffer)
}

/// Returns the record at `at`, or `None` if no complete record begins there.
pub(crate) fn read_record(file: &File, salt: Salt, at: u64) -> io::Result<Option<(Header, Body)>> {
    let Some(header) = read_header(file, at)? else { return Ok(None) };
    let Some(header) = Header::parse(&header, at) else { return Ok(None) };
    match read(file, header.layout.body as usize, at + HEADER_BYTES as u64) {
        Ok(body) => Ok(header.body(salt, &body).map(|body| (header, body))),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads the raw bytes of a candidate record header. Returns `None` at the end of the file.
pub(super) fn read_header(file: &File, at: u64) -> io::Result<Option<[u8; HEADER_BYTES]>> {
    let mut buffer = [0; HEADER_BYTES];
    match file.read_exact_at(&mut buffer, at) {
        Ok(()) => Ok(Some(buffer)),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_of_any_number_and_size_arrive_in_order() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("f");
        let file = DataFile::create(&path, &Arc::default(), Need::Data).expect("a file");
        let pieces: Vec<Bytes> =
            (0..3000u32).map(|i| Bytes::from(vec![i as u8; (i % 7) as usize])).collect();
        file.write_pieces(&pieces, 100).expect("written");
        let expected = pieces.concat();
        assert_eq!(read(&file, expected.len(), 100).expect("read"), expected);
        let cached = read_cached(&file, expected.len(), 100).expect("asked");
        assert!(cached.is_none_or(|bytes| *bytes == expected));
        assert!(read_cached(&file, 10, 1 << 30).expect("asked").is_none(), "beyond the end");
    }
}
