//! Incremental stream decryption.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

use aws_lc_rs::aead::{Aad, LessSafeKey};
use bytes::{Bytes, BytesMut};
use types::sealed::{SEGMENT, STORED_SEGMENT};
use types::{Salt, SealedStream};

use super::keys::{ContentKey, nonce};

/// The stored data differs from what was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("cannot decrypt an object: its stored data is damaged")]
pub struct Damaged;

/// Decrypts a range of an object from the segments that contain it. It returns data only after
/// verifying the whole segment.
pub struct StreamDecryptor {
    key: ContentKey,
    /// Requested range of the decrypted object.
    wanted: Range<u64>,
    /// Position of the next segment in the object's stored data.
    position: u64,
    /// Streams still to be decrypted, in order, starting with the current one.
    streams: VecDeque<SealedStream>,
    current: Option<(Salt, LessSafeKey)>,
    /// Buffered ciphertext, starting at `position`.
    waiting: BytesMut,
}

impl fmt::Debug for StreamDecryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StreamDecryptor(at {}, {} streams)", self.position, self.streams.len())
    }
}

impl StreamDecryptor {
    /// `stored_first` is the offset, in the stored data, of the segment that contains the first
    /// requested byte.
    pub fn new(key: ContentKey, wanted: Range<u64>, stored_first: u64) -> Self {
        Self {
            key,
            wanted,
            position: stored_first,
            streams: VecDeque::new(),
            current: None,
            waiting: BytesMut::new(),
        }
    }

    /// Registers the streams that the next [`Self::push`] will supply data for. Ignores streams
    /// that are already registered.
    pub fn expect(&mut self, streams: &[SealedStream]) {
        let known = self.streams.back().map_or(self.position, SealedStream::stored_end);
        self.streams.extend(streams.iter().filter(|stream| stream.stored_end() > known).copied());
    }

    /// Feeds in the next piece of ciphertext.
    pub fn push(&mut self, stored: &[u8]) {
        self.waiting.extend_from_slice(stored);
    }

    /// Returns the next part of the requested data, or `None` until another whole segment has
    /// arrived.
    pub fn pull(&mut self) -> Result<Option<Bytes>, Damaged> {
        while !self.waiting.is_empty() {
            while self.streams.front().is_some_and(|stream| stream.stored_end() <= self.position) {
                self.streams.pop_front();
            }
            let stream = *self.streams.front().ok_or(Damaged)?;
            let into = self
                .position
                .checked_sub(stream.stored_first)
                .filter(|into| into % STORED_SEGMENT == 0)
                .ok_or(Damaged)?;
            let segment = into / STORED_SEGMENT;
            let first = stream.first + segment * SEGMENT;
            let end = stream.segment_end(first);
            let length = usize::try_from(end - self.position).map_err(|_| Damaged)?;
            if self.waiting.len() < length {
                self.waiting.reserve(length - self.waiting.len());
                return Ok(None);
            }
            let mut sealed = self.waiting.split_to(length);
            let opened = self.key_of(stream.salt)?.open_in_place(
                nonce(segment, end == stream.stored_end()),
                Aad::empty(),
                &mut sealed,
            );
            let opened = opened.map_err(|_| Damaged)?.len();
            sealed.truncate(opened);
            self.position = end;
            let bytes = self.cut(first, sealed.freeze());
            if !bytes.is_empty() {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Checks that the stored data ended on a segment boundary. Call it after the last
    /// [`Self::push`].
    pub fn finish(&self) -> Result<(), Damaged> {
        if self.waiting.is_empty() { Ok(()) } else { Err(Damaged) }
    }

    fn key_of(&mut self, salt: Salt) -> Result<&LessSafeKey, Damaged> {
        if self.current.as_ref().is_none_or(|(known, _)| *known != salt) {
            self.current = Some((salt, self.key.stream(salt).map_err(|_| Damaged)?));
        }
        self.current.as_ref().map(|(_, key)| key).ok_or(Damaged)
    }

    /// Trims a segment to the requested range.
    fn cut(&self, first: u64, bytes: Bytes) -> Bytes {
        let length = bytes.len() as u64;
        let within = |position: u64| {
            usize::try_from(position.saturating_sub(first).min(length)).unwrap_or(usize::MAX)
        };
        let (start, end) = (within(self.wanted.start), within(self.wanted.end));
        if start < end { bytes.slice(start..end) } else { Bytes::new() }
    }
}
