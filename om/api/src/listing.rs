//! Paginated listings of a bucket's keys or versions.

use minicbor::{Decode, Encode};
use om_types::{ListStart, VersionStart};
use types::{BucketPath, ChecksumAlgorithm, ChecksumType, ETag, ObjectKey, Timestamp, VersionId};

use crate::{DisplayUser, Requester, Shared};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListKeys {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub prefix: String,
    /// `None` if the request has no delimiter or an empty one.
    #[n(3)]
    pub delimiter: Option<String>,
    #[n(4)]
    pub start: ListStart,
    /// Maximum number of keys and common prefixes, at most 1,000.
    #[n(5)]
    pub limit: u32,
    /// Lists a file system bucket's subdirectories as slash-terminated keys with their own
    /// metadata, instead of as common prefixes. Requires the delimiter `/`.
    #[n(6)]
    #[cbor(default)]
    pub directories: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeySummary {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub size: u64,
    #[n(2)]
    pub etag: ETag,
    #[n(3)]
    pub last_modified: Timestamp,
    #[n(4)]
    pub storage_class: Option<String>,
    #[n(5)]
    pub owner: Shared<DisplayUser>,
    #[n(6)]
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ListEntry {
    #[n(0)]
    Key(#[n(0)] KeySummary),
    /// Common prefix of several keys, up to and including the first delimiter after the requested
    /// prefix.
    #[n(1)]
    CommonPrefix(#[n(0)] String),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyPage {
    /// Keys and common prefixes together, in byte order.
    #[n(0)]
    pub entries: Vec<ListEntry>,
    /// Start of the next page. `None` if this is the last one.
    #[n(1)]
    pub next: Option<ListStart>,
    /// Number of table seeks for this page. Together with the number of returned rows, it
    /// determines the cost of the page.
    #[n(2)]
    pub seeks: u64,
    /// Whether the request was allowed only because of an ACL. Always `false` for requests that are
    /// not logged.
    #[n(3)]
    pub needed_acl: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ListVersions {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub prefix: String,
    /// `None` if the request has no delimiter or an empty one.
    #[n(3)]
    pub delimiter: Option<String>,
    #[n(4)]
    pub start: VersionStart,
    /// Maximum number of versions and common prefixes, at most 1,000.
    #[n(5)]
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MarkerSummary {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub last_modified: Timestamp,
    #[n(2)]
    pub owner: DisplayUser,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum VersionEntry {
    #[n(0)]
    Object {
        #[n(0)]
        object: KeySummary,
        #[n(1)]
        version: VersionId,
        #[n(2)]
        is_latest: bool,
    },
    #[n(1)]
    DeleteMarker {
        #[n(0)]
        marker: MarkerSummary,
        #[n(1)]
        version: VersionId,
        #[n(2)]
        is_latest: bool,
    },
    #[n(2)]
    CommonPrefix(#[n(0)] String),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VersionPage {
    /// Keys in byte order, with the newest version of each key first.
    #[n(0)]
    pub entries: Vec<VersionEntry>,
    /// There are more versions after the last entry.
    #[n(1)]
    pub more: bool,
    /// Number of table seeks for this page.
    #[n(2)]
    pub seeks: u64,
    /// Whether the request was allowed only because of an ACL. Always `false` for requests that are
    /// not logged.
    #[n(3)]
    pub needed_acl: bool,
}
