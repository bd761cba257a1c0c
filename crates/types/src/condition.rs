//! Preconditions of conditional requests, such as `If-Match`.

use minicbor::{Decode, Encode};

/// A failed precondition, as reported in the error response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum Precondition {
    #[n(0)]
    IfMatch,
    #[n(1)]
    IfNoneMatch,
    #[n(2)]
    IfModifiedSince,
    #[n(3)]
    IfUnmodifiedSince,
    #[n(4)]
    SourceIfMatch,
    #[n(5)]
    SourceIfNoneMatch,
    #[n(6)]
    SourceIfModifiedSince,
    #[n(7)]
    SourceIfUnmodifiedSince,
    /// Only deletions support this condition and `IfSize`.
    #[n(8)]
    IfLastModified,
    #[n(9)]
    IfSize,
}

impl Precondition {
    /// Returns the equivalent precondition for a copy or rename source.
    #[must_use]
    pub fn of_source(self) -> Self {
        match self {
            Self::IfMatch => Self::SourceIfMatch,
            Self::IfNoneMatch => Self::SourceIfNoneMatch,
            Self::IfModifiedSince => Self::SourceIfModifiedSince,
            Self::IfUnmodifiedSince => Self::SourceIfUnmodifiedSince,
            Self::SourceIfMatch
            | Self::SourceIfNoneMatch
            | Self::SourceIfModifiedSince
            | Self::SourceIfUnmodifiedSince
            | Self::IfLastModified
            | Self::IfSize => self,
        }
    }
}
