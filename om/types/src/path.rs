//! Reasons why a key cannot be used in a file system bucket.

use minicbor::{Decode, Encode};

/// Reason why a file system bucket cannot store an object under a key, or cannot rename a
/// directory. Buckets with flat keys never return this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[cbor(index_only)]
pub enum PathConflict {
    /// The key names a directory, which has no content of its own.
    #[n(0)]
    #[error("the key names a directory, which cannot have content")]
    IsDirectory,
    /// An ancestor in the key's path is a file.
    #[n(1)]
    #[error("a parent component of the key is a file, not a directory")]
    BelowFile,
    /// The key ends in a slash, but there is a file with this name.
    #[n(2)]
    #[error("the key names a directory, but there is a file with this name")]
    IsFile,
    /// The key has an empty component, or one that is `.` or `..`.
    #[n(3)]
    #[error("the key has an empty component, or one that is . or ..")]
    InvalidPath,
    /// The destination is inside the directory being renamed.
    #[n(4)]
    #[error("a directory cannot be moved into itself")]
    IntoItself,
    /// The destination's parent is missing in a directory rename, or the parent required by a
    /// commit has been deleted or renamed.
    #[n(5)]
    #[error("the destination's parent directory does not exist")]
    ParentMissing,
    /// The rename could push a key inside the directory over the length limit.
    #[n(6)]
    #[error("the rename would push keys in the directory over the length limit")]
    TooLong,
}
