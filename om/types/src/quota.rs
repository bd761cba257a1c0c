//! Volume and bucket quotas and usage.

use minicbor::{Decode, Encode};

/// Storage limits of a volume or bucket. `None` means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct Quota {
    #[n(0)]
    pub bytes: Option<u64>,
    #[n(1)]
    pub objects: Option<u64>,
}

/// Storage used by a volume or bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct Usage {
    /// Total size of all versions and in-progress upload parts, before encryption and replication.
    #[n(0)]
    pub bytes: u64,
    /// Number of versions. Delete markers do not count.
    #[n(1)]
    pub objects: u64,
}

/// Resource that a quota applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[cbor(index_only)]
pub enum QuotaScope {
    #[n(0)]
    #[error("bucket")]
    Bucket,
    #[n(1)]
    #[error("volume")]
    Volume,
}

/// Unit of a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[cbor(index_only)]
pub enum QuotaUnit {
    #[n(0)]
    #[error("bytes")]
    Bytes,
    #[n(1)]
    #[error("objects")]
    Objects,
}

/// A write was refused because it would exceed a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[error(
    "the {scope} has a quota of {limit} {unit}: {used} are used, and the request would add {added}"
)]
pub struct QuotaExceeded {
    #[n(0)]
    pub scope: QuotaScope,
    #[n(1)]
    pub unit: QuotaUnit,
    #[n(2)]
    pub limit: u64,
    #[n(3)]
    pub used: u64,
    /// Net increase in usage that the request would cause.
    #[n(4)]
    pub added: u64,
}
