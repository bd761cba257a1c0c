//! Object byte ranges.

use minicbor::{Decode, Encode};

/// A half-open byte range within an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub start: u64,
    pub end: u64,
}

impl Span {
    pub fn length(self) -> u64 {
        self.end - self.start
    }
}

/// A client-requested byte range, not yet resolved against the object size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum ByteRange {
    /// First and last byte, both inclusive.
    #[n(0)]
    Span(#[n(0)] u64, #[n(1)] u64),
    #[n(1)]
    From(#[n(0)] u64),
    /// The last N bytes of the object.
    #[n(2)]
    Suffix(#[n(0)] u64),
}

impl ByteRange {
    /// Clamps the range to an object of `size` bytes. Returns `None` if they do not overlap.
    pub fn within(self, size: u64) -> Option<Span> {
        let (start, end) = match self {
            Self::Span(first, last) if first <= last => (first, last.saturating_add(1).min(size)),
            Self::Span(..) => return None,
            Self::From(first) => (first, size),
            Self::Suffix(count) => (size.saturating_sub(count), size),
        };
        (start < end).then_some(Span { start, end })
    }

    /// Returns the range if it lies entirely within an object of `size` bytes.
    pub fn wholly_within(self, size: u64) -> Option<Span> {
        match self {
            Self::Span(_, last) if last >= size => None,
            Self::Suffix(count) if count > size => None,
            _ => self.within(size),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_cut_at_the_end_of_the_object() {
        let span = |start, end| Some(Span { start, end });
        assert_eq!(ByteRange::Span(2, 3).within(10), span(2, 4));
        assert_eq!(ByteRange::Span(2, 300).within(10), span(2, 10));
        assert_eq!(ByteRange::Span(10, 11).within(10), None);
        assert_eq!(ByteRange::Span(5, 4).within(10), None);
        assert_eq!(ByteRange::Span(0, u64::MAX).within(10), span(0, 10));
        assert_eq!(ByteRange::From(9).within(10), span(9, 10));
        assert_eq!(ByteRange::From(10).within(10), None);
        assert_eq!(ByteRange::Suffix(3).within(10), span(7, 10));
        assert_eq!(ByteRange::Suffix(30).within(10), span(0, 10));
        assert_eq!(ByteRange::Suffix(0).within(10), None);
        assert_eq!(ByteRange::Suffix(1).within(0), None);
        assert_eq!(ByteRange::Span(2, 300).wholly_within(10), None);
        assert_eq!(ByteRange::Span(2, 9).wholly_within(10), span(2, 10));
    }
}
