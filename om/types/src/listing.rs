//! Start positions of listing pages.

use minicbor::{Decode, Encode};
use types::{ObjectKey, VersionId};

/// Start position for a key listing.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ListStart {
    #[n(0)]
    Beginning,
    /// The page starts after this string, which need not be a key. It is the marker of ListObjects
    /// or the `start-after` of ListObjectsV2. If the string falls under a common prefix, the page
    /// starts after all keys with that prefix.
    #[n(1)]
    After(#[n(0)] String),
    /// The page starts at the first key that is not less than this string. This is used for
    /// continuation pages.
    #[n(2)]
    At(#[n(0)] String),
}

/// Start position for a version listing.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum VersionStart {
    #[n(0)]
    Beginning,
    /// The page starts after all versions of this key, which need not exist. If the key falls under
    /// a common prefix, the page starts after all keys with that prefix.
    #[n(1)]
    AfterKey(#[n(0)] String),
    /// The page starts after this version of the key. The version may have been deleted since.
    #[n(2)]
    AfterVersion(#[n(0)] ObjectKey, #[n(1)] VersionId),
}
