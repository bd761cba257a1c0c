//! Bytes of a simulated file.
//!
//! They stay in this program's memory, which saves a system call for each read and write. The real
//! file has only the name and the length, which `stat` reports.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;

/// Size of the unit in which a file is stored, cached and allocated.
pub(super) const PAGE: u64 = 4096;

pub(super) struct Content {
    file: File,
    length: u64,
    /// Pages by their number. A missing page is a hole. Bytes beyond the length are zero.
    pages: BTreeMap<u64, Box<[u8]>>,
}

/// Splits a range of bytes at the page boundaries. Returns each page's number and its part.
fn pieces(range: Range<u64>) -> impl Iterator<Item = (u64, Range<usize>)> {
    let pages = if range.is_empty() { 0..0 } else { range.start / PAGE..range.end.div_ceil(PAGE) };
    pages.map(move |page| {
        let start = page * PAGE;
        (page, range.start.saturating_sub(start) as usize..PAGE.min(range.end - start) as usize)
    })
}

impl Content {
    /// Takes over an empty file that is open for writing.
    pub(super) fn new(file: File) -> Self {
        Self { file, length: 0, pages: BTreeMap::new() }
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Returns whether the file still has a name.
    pub(super) fn is_linked(&self) -> bool {
        self.file.metadata().is_ok_and(|found| found.nlink() > 0)
    }

    pub(super) fn set_length(&mut self, length: u64) -> io::Result<()> {
        self.punch(length..self.length.next_multiple_of(PAGE));
        if length != self.length {
            self.file.set_len(length)?;
            self.length = length;
        }
        Ok(())
    }

    /// Makes the file longer, if it ends before `end`.
    pub(super) fn extend_to(&mut self, end: u64) -> io::Result<()> {
        if end > self.length { self.set_length(end) } else { Ok(()) }
    }

    /// Returns the number of bytes read. It is less than requested only at the end of the file.
    pub(super) fn read(&self, buffer: &mut [u8], offset: u64) -> usize {
        let mut done = 0;
        for (page, part) in pieces(offset..self.length.min(offset + buffer.len() as u64)) {
            let target = &mut buffer[done..done + part.len()];
            done += part.len();
            match self.pages.get(&page) {
                Some(bytes) => target.copy_from_slice(&bytes[part]),
                None => target.fill(0),
            }
        }
        done
    }

    /// Returns a copy of a page, truncated at the file offset `end`.
    pub(super) fn page(&self, page: u64, end: u64) -> Vec<u8> {
        let length = PAGE.min(end.saturating_sub(page * PAGE)) as usize;
        self.pages.get(&page).map_or_else(|| vec![0; length], |bytes| bytes[..length].to_vec())
    }

    pub(super) fn write(&mut self, mut bytes: &[u8], offset: u64) -> io::Result<()> {
        let range = offset..offset + bytes.len() as u64;
        if !range.is_empty() {
            self.extend_to(range.end)?;
        }
        for (page, part) in pieces(range) {
            let (piece, rest) = bytes.split_at(part.len());
            bytes = rest;
            if piece.len() as u64 == PAGE {
                self.pages.insert(page, piece.into());
            } else {
                let stored = self.pages.entry(page).or_insert_with(|| [0; PAGE as usize].into());
                stored[part].copy_from_slice(piece);
            }
        }
        Ok(())
    }

    /// Fills a range with zeros, and turns its whole pages into holes. The length does not change.
    pub(super) fn punch(&mut self, range: Range<u64>) {
        for page in self.data_pages(range.start / PAGE..range.end.div_ceil(PAGE)) {
            let within = range.start.max(page * PAGE)..range.end.min((page + 1) * PAGE);
            let Some((_, part)) = pieces(within).next() else { continue };
            if part.len() as u64 == PAGE {
                self.pages.remove(&page);
            } else if let Some(bytes) = self.pages.get_mut(&page) {
                bytes[part].fill(0);
            }
        }
    }

    /// Returns the allocated pages in this range. A container file can have a hole of 64 GiB.
    pub(super) fn data_pages(&self, pages: Range<u64>) -> Vec<u64> {
        let pages = pages.start..pages.end.max(pages.start);
        self.pages.range(pages).map(|(page, _)| *page).collect()
    }

    /// Returns the first offset from `offset` on that is not in a hole, as `SEEK_DATA` does.
    pub(super) fn next_data(&self, offset: u64) -> Option<u64> {
        let (page, _) = self.pages.range(offset / PAGE..).next()?;
        Some(offset.max(page * PAGE)).filter(|found| *found < self.length)
    }

    /// Returns the first offset from `offset` on that is in a hole, as `SEEK_HOLE` does.
    pub(super) fn next_hole(&self, offset: u64) -> Option<u64> {
        let page = (offset / PAGE..).find(|page| !self.pages.contains_key(page))?;
        (offset < self.length).then(|| (page * PAGE).clamp(offset, self.length))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use rustix::fs::{FallocateFlags, MemfdFlags, SeekFrom, fallocate, memfd_create, seek};

    use super::super::random::Random;
    use super::*;

    fn file_in_memory() -> File {
        memfd_create("content", MemfdFlags::empty()).expect("a file").into()
    }

    #[test]
    fn content_behaves_like_a_file_of_the_kernel() -> io::Result<()> {
        let mut random = Random::new(1);
        // Offsets near page boundaries are the most likely ones to be wrong.
        let mut offset =
            move || random.below(7) * PAGE + [0, 0, 1, 700, 4095][random.below(5) as usize];
        let (real, mut content) = (file_in_memory(), Content::new(file_in_memory()));
        for step in 0..3000_u32 {
            let (start, length) = (offset(), offset() / 2);
            match step % 5 {
                0 => {
                    real.set_len(start)?;
                    content.set_length(start)?;
                }
                1 if length > 0 => {
                    let punch = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                    fallocate(&real, punch, start, length)?;
                    content.punch(start..start + length);
                }
                _ => {
                    let bytes: Vec<u8> =
                        (0..length).map(|at| (at + u64::from(step)) as u8).collect();
                    real.write_all_at(&bytes, start)?;
                    content.write(&bytes, start)?;
                }
            }
            let (at, length) = (offset(), offset() as usize);
            let (mut expected, mut found) = (vec![7; length], vec![7; length]);
            assert_eq!(content.read(&mut found, at), real.read_at(&mut expected, at)?);
            assert_eq!(found, expected, "step {step}");
            assert_eq!(content.file.metadata()?.len(), real.metadata()?.len());
            // A kernel with huge pages for such files reports fewer holes.
            if real.metadata()?.blksize() == PAGE {
                assert_eq!(
                    content.next_data(at),
                    seek(&real, SeekFrom::Data(at)).ok(),
                    "step {step}"
                );
                assert_eq!(
                    content.next_hole(at),
                    seek(&real, SeekFrom::Hole(at)).ok(),
                    "step {step}"
                );
            }
        }
        Ok(())
    }
}
