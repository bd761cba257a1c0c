//! Incremental stream encryption.

use std::collections::VecDeque;
use std::fmt;

use aws_lc_rs::aead::{Aad, LessSafeKey};
use bytes::{Bytes, BytesMut};
use types::Salt;
use types::sealed::{SEGMENT, TAG};

use super::keys::{ContentKey, nonce};
use crate::error::{S3Error, S3ErrorCode};

const SEGMENT_BYTES: usize = SEGMENT as usize;

/// Encrypts one stream. A full segment is held back until more data arrives, because the last
/// segment must be marked as such.
pub struct StreamEncryptor {
    key: LessSafeKey,
    /// Index of the current segment.
    segment: u64,
    filling: BytesMut,
}

impl fmt::Debug for StreamEncryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StreamEncryptor(at segment {})", self.segment)
    }
}

impl StreamEncryptor {
    /// Starts a stream. The salt must be unique among all streams with this key.
    pub fn new(key: &ContentKey, salt: Salt) -> Result<Self, S3Error> {
        Ok(Self { key: key.stream(salt)?, segment: 0, filling: BytesMut::new() })
    }

    /// Adds `data` to the stream. Encrypted segments are appended to `sealed`.
    pub fn push(&mut self, mut data: Bytes, sealed: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        while !data.is_empty() {
            if self.filling.len() == SEGMENT_BYTES {
                sealed.push_back(self.seal(false)?);
            }
            let taken = data.split_to(data.len().min(SEGMENT_BYTES - self.filling.len()));
            // If more data follows, reserve a whole segment at once. Otherwise, reserve only what
            // this data needs, because it may be an entire small object.
            let room =
                if data.is_empty() { taken.len() } else { SEGMENT_BYTES - self.filling.len() };
            self.filling.reserve(room + TAG as usize);
            self.filling.extend_from_slice(&taken);
        }
        Ok(())
    }

    /// Returns the last segment, or `None` for an empty stream.
    pub fn finish(mut self) -> Result<Option<Bytes>, S3Error> {
        if self.filling.is_empty() { Ok(None) } else { self.seal(true).map(Some) }
    }

    fn seal(&mut self, is_last: bool) -> Result<Bytes, S3Error> {
        let mut segment = self.filling.split();
        let nonce = nonce(self.segment, is_last);
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::empty(), &mut segment);
        let tag = tag.map_err(|_| S3Error::new(S3ErrorCode::InternalError))?;
        segment.extend_from_slice(tag.as_ref());
        self.segment += 1;
        Ok(segment.freeze())
    }
}
