//! Replaces a bucket's quota.

use minicbor::{Decode, Encode};
use om_types::Quota;
use tables::WriteTables;
use types::{BucketId, LogIndex};

use super::rejections::existing_bucket;
use super::{ApplyResult, VolumeRejected};
use crate::accounting::{put_volume_row, without_quota};
use crate::quota::volume_row;
use crate::rows::{self, BucketUsageRow, CountPosition, bucket_key};
use crate::tables::BUCKET_USAGE;

/// Replaces a bucket's quota. If the new quota is lower than the usage, writes are rejected until
/// enough data is deleted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetBucketQuota {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub quota: Quota,
}

impl SetBucketQuota {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), VolumeRejected> {
        let bucket = existing_bucket(tables, self.bucket)?;
        let key = bucket_key(bucket.id);
        let row: Option<BucketUsageRow> = rows::get(tables, BUCKET_USAGE, &key)?;
        // Buckets created by an earlier release have no usage row. Create one now; the usage is
        // backfilled later.
        let mut row =
            row.unwrap_or_else(|| BucketUsageRow::new(bucket.volume, Some(CountPosition::START)));
        let mut volume = volume_row(tables, &row.volume)?;
        let granted = without_quota(volume.granted, row.quota)
            .checked_add(self.quota.bytes.unwrap_or(0))
            .ok_or(VolumeRejected::QuotaTooSmall)?;
        if granted > volume.granted && volume.quota.bytes.is_some_and(|limit| granted > limit) {
            return Err(VolumeRejected::QuotaTooSmall.into());
        }
        volume.granted = granted;
        put_volume_row(tables, &row.volume, &volume);
        row.quota = self.quota;
        rows::put(tables, BUCKET_USAGE, &key, &row);
        Ok(())
    }
}
