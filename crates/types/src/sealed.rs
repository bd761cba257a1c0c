//! Layout of encrypted data, calculated from lengths alone.
//!
//! A stream is the data encrypted by one write: a whole object or one part of an upload. It is
//! divided into segments of [`SEGMENT`] bytes (the last may be shorter), and each segment is
//! followed by its authentication tag. A multipart object consists of its parts' streams,
//! concatenated. The position of any byte can therefore be calculated from the stream lengths,
//! without a key.

use std::fmt;

use minicbor::{Decode, Encode};

/// Size of a segment without its tag. Segments are large enough to make the overhead of tags and
/// cipher setup negligible (0.02 %), and small enough that reading a range decrypts little beyond
/// it.
pub const SEGMENT: u64 = 64 << 10;
/// Size of the AES-GCM tag that is stored with each segment.
pub const TAG: u64 = 16;
/// Size of a full segment with its tag.
pub const STORED_SEGMENT: u64 = SEGMENT + TAG;

/// Returns the stored size of a stream of `length` bytes. An empty stream has no segments.
pub fn stored_length(length: u64) -> u64 {
    length.saturating_add(length.div_ceil(SEGMENT).saturating_mul(TAG))
}

/// Returns the plaintext length of a stream whose stored size is `stored`, or `None` if that is not
/// a valid stored size.
pub fn plain_length(stored: u64) -> Option<u64> {
    let rest = stored % STORED_SEGMENT;
    (rest == 0 || rest > TAG).then(|| stored - stored.div_ceil(STORED_SEGMENT) * TAG)
}

/// Random salt for deriving a stream's key. Each stream has its own key, even if several streams
/// use the same master key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Salt(#[cbor(with = "minicbor::bytes")] pub [u8; 16]);

impl fmt::Debug for Salt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Salt({:032x})", u128::from_be_bytes(self.0))
    }
}

/// Position of a stream within its object: its offset in the plaintext (`first`) and in the stored
/// bytes (`stored_first`), and the length of its plaintext.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct SealedStream {
    #[n(0)]
    pub salt: Salt,
    #[n(1)]
    pub first: u64,
    #[n(2)]
    pub stored_first: u64,
    #[n(3)]
    pub length: u64,
}

impl SealedStream {
    pub fn end(&self) -> u64 {
        self.first.saturating_add(self.length)
    }

    pub fn stored_end(&self) -> u64 {
        self.stored_first.saturating_add(stored_length(self.length))
    }

    /// Returns the stored offset of the segment that contains the plaintext byte at `position`,
    /// which must be in the stream.
    pub fn segment_start(&self, position: u64) -> u64 {
        self.stored_first + position.saturating_sub(self.first) / SEGMENT * STORED_SEGMENT
    }

    /// Returns the stored offset of the end of the segment that contains the plaintext byte at
    /// `position`.
    pub fn segment_end(&self, position: u64) -> u64 {
        (self.segment_start(position) + STORED_SEGMENT).min(self.stored_end())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_is_stored_with_each_segment() {
        for (length, stored) in [
            (0, 0),
            (1, 17),
            (SEGMENT - 1, SEGMENT + 15),
            (SEGMENT, STORED_SEGMENT),
            (SEGMENT + 1, STORED_SEGMENT + 17),
            (3 * SEGMENT, 3 * STORED_SEGMENT),
        ] {
            assert_eq!(stored_length(length), stored);
            assert_eq!(plain_length(stored), Some(length));
        }
        for no_stream in [1, 16, STORED_SEGMENT + 1, STORED_SEGMENT + 16] {
            assert_eq!(plain_length(no_stream), None);
        }
    }

    #[test]
    fn a_segment_is_found_from_any_of_its_bytes() {
        let stream = SealedStream {
            salt: Salt([0; 16]),
            first: 1000,
            stored_first: 5000,
            length: SEGMENT + 10,
        };
        for (position, start, end) in [
            (1000, 5000, 5000 + STORED_SEGMENT),
            (1000 + SEGMENT - 1, 5000, 5000 + STORED_SEGMENT),
            (1000 + SEGMENT, 5000 + STORED_SEGMENT, 5000 + STORED_SEGMENT + 26),
            (1000 + SEGMENT + 9, 5000 + STORED_SEGMENT, 5000 + STORED_SEGMENT + 26),
        ] {
            assert_eq!(
                (stream.segment_start(position), stream.segment_end(position)),
                (start, end)
            );
        }
        assert_eq!(stream.stored_end(), 5000 + STORED_SEGMENT + 26);
    }
}
