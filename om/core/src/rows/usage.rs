//! Quota and usage rows for buckets and volumes.

use minicbor::{Decode, Encode};
use om_types::{Quota, Usage};
use tables::Table;
use types::VolumeName;

/// Quota and usage of a bucket.
///
/// ```text
/// BUCKET_USAGE  bucket id be64  → BucketUsageRow
/// VOLUME_USAGE  volume          → VolumeUsageRow
/// ```
/// Every bucket has a row, except for buckets that were created by an earlier release and have not
/// been counted yet.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketUsageRow {
    /// The bucket's volume, duplicated here so that writes need not read the bucket row.
    #[n(0)]
    pub volume: VolumeName,
    #[n(1)]
    pub usage: Usage,
    #[n(2)]
    pub quota: Quota,
    /// Progress of the initial backfill. `None` once `usage` covers all of the bucket's rows.
    #[n(3)]
    pub counting: Option<CountPosition>,
}

impl BucketUsageRow {
    /// Returns a row without usage or quota. `counting` is `None` for a new bucket.
    pub(crate) fn new(volume: VolumeName, counting: Option<CountPosition>) -> Self {
        Self { volume, usage: Usage::default(), quota: Quota::default(), counting }
    }

    /// Returns whether the given row is counted in `usage`. During the initial backfill, only rows
    /// before the cursor are.
    pub(crate) fn includes(&self, table: Table, key: &[u8]) -> bool {
        let next = self.counting.as_ref();
        next.is_none_or(|next| (table.id, key) < (next.table, next.key.as_slice()))
    }
}

/// Cursor for a bucket's usage backfill. All rows before it have been counted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct CountPosition {
    #[n(0)]
    pub table: u8,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub key: Vec<u8>,
}

impl CountPosition {
    pub(crate) const START: Self = Self { table: 0, key: Vec::new() };
}

/// Quota and usage of a volume. A volume without a row has neither.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct VolumeUsageRow {
    /// Sum over the buckets in the volume.
    #[n(0)]
    pub usage: Usage,
    #[n(1)]
    pub quota: Quota,
    /// Sum of the buckets' byte quotas. Must not exceed the volume's byte quota.
    #[n(2)]
    pub granted: u64,
}
