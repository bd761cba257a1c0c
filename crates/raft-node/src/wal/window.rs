//! Reads a segment sequentially through a small buffer.
//!
//! The whole segment is never in memory at once, because opening a log must not take more memory
//! than writing it.

use std::io;
use std::os::unix::fs::FileExt;

use super::frame::{HEADER, Header, Note};
use super::segment::Segment;

/// Buffer size, large enough to amortize the per-read overhead.
const BYTES: usize = 1 << 20;
/// Number of bytes that a search examines at a time. All-zero ranges are skipped.
const STRETCH: usize = 4096;
const ZEROS: [u8; STRETCH] = [0; STRETCH];

pub(super) struct Window<'s> {
    segment: &'s Segment,
    /// Position of `bytes` in the segment.
    start: u64,
    bytes: Vec<u8>,
}

/// Complete frame. If it contains an entry, the payload is omitted.
pub(super) struct Frame {
    pub(super) header: Header,
    /// `None` for entry frames.
    pub(super) note: Option<Note>,
}

impl<'s> Window<'s> {
    pub(super) fn new(segment: &'s Segment) -> Self {
        Self { segment, start: 0, bytes: Vec::new() }
    }

    /// Returns `length` bytes starting at `offset`, or fewer at the end of the segment.
    fn read(&mut self, offset: u64, length: usize) -> io::Result<&[u8]> {
        let left = self.segment.size.saturating_sub(offset);
        let length = length.min(usize::try_from(left).unwrap_or(usize::MAX));
        let skipped =
            offset.checked_sub(self.start).and_then(|skipped| usize::try_from(skipped).ok());
        let held = skipped.filter(|skipped| skipped + length <= self.bytes.len());
        let skipped = match held {
            Some(skipped) => skipped,
            None => {
                let filled = length.max(BYTES.min(usize::try_from(left).unwrap_or(usize::MAX)));
                self.bytes.resize(filled, 0);
                self.start = offset;
                self.segment.file.read_exact_at(&mut self.bytes, offset)?;
                0
            }
        };
        Ok(&self.bytes[skipped..skipped + length])
    }

    pub(super) fn header(&mut self, offset: u64) -> io::Result<Option<Header>> {
        let codec = self.segment.codec;
        Ok(codec.header(self.read(offset, HEADER)?))
    }

    /// Returns the frame at `offset`, if there is a complete one.
    pub(super) fn frame(&mut self, offset: u64) -> io::Result<Option<Frame>> {
        let Some(header) = self.header(offset)? else { return Ok(None) };
        let payload = self.read(offset + HEADER as u64, header.payload_length as usize)?;
        if !header.matches(payload) {
            return Ok(None);
        }
        if header.entry.is_some() {
            return Ok(Some(Frame { header, note: None }));
        }
        Ok(minicbor::decode(payload).ok().map(|note| Frame { header, note: Some(note) }))
    }

    /// Returns the first header at or after `from` that matches the condition, and its position.
    pub(super) fn find(
        &mut self,
        from: u64,
        mut is_it: impl FnMut(&Header) -> bool,
    ) -> io::Result<Option<(u64, Header)>> {
        let mut at = from;
        while at + HEADER as u64 <= self.segment.size {
            let codec = self.segment.codec;
            let bytes = self.read(at, STRETCH)?;
            // Frames begin at multiples of 8. The last possible header ends at the end of `bytes`.
            if bytes.len() < STRETCH || bytes != ZEROS {
                let headers = bytes.windows(HEADER).step_by(8).map(|bytes| codec.header(bytes));
                let found = headers
                    .enumerate()
                    .find_map(|(n, header)| Some((n, header.filter(&mut is_it)?)));
                if let Some((n, header)) = found {
                    return Ok(Some((at + 8 * n as u64, header)));
                }
            }
            at += (STRETCH - HEADER + 8) as u64;
        }
        Ok(None)
    }
}
