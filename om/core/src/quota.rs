//! Bucket and volume quota enforcement.
//!
//! Usage is tracked by [`accounting`](crate::accounting). A quota is enforced only once the usage
//! is known: after an upgrade from a release without accounting, the buckets must be counted first.
//! A write that does not increase the usage is always allowed, so an overwrite with a smaller
//! object succeeds even if the quota is exceeded.

use om_types::{Quota, QuotaExceeded, QuotaScope, QuotaUnit, Usage};
use tables::{ReadTables, StorageFault};
use types::{BucketId, ObjectKey, PartNumber, VersionId, VolumeName};

use crate::apply_result::{ApplyError, ApplyResult};
use crate::rows::{
    self, BucketRow, BucketUsageRow, PartRow, USAGE_COUNTED, UploadKey, Versioning, VolumeUsageRow,
    bucket_key, part_key,
};
use crate::tables::{BUCKET_USAGE, META, PARTS, VOLUME_USAGE};
use crate::{namespace, paths};

/// Returns a bucket's quota and usage. The usage is `None` until it has been counted.
pub fn of_bucket(
    tables: &dyn ReadTables,
    bucket: BucketId,
) -> Result<(Quota, Option<Usage>), StorageFault> {
    let row: Option<BucketUsageRow> = rows::get(tables, BUCKET_USAGE, &bucket_key(bucket))?;
    Ok(row.map_or_else(Default::default, |row| {
        (row.quota, row.counting.is_none().then_some(row.usage))
    }))
}

/// Returns a volume's quota and usage. The usage is `None` until it has been counted.
pub fn of_volume(
    tables: &dyn ReadTables,
    volume: &VolumeName,
) -> Result<(Quota, Option<Usage>), StorageFault> {
    let row = volume_row(tables, volume)?;
    Ok((row.quota, is_counted(tables)?.then_some(row.usage)))
}

pub(crate) fn volume_row(
    tables: &dyn ReadTables,
    volume: &VolumeName,
) -> Result<VolumeUsageRow, StorageFault> {
    Ok(rows::get(tables, VOLUME_USAGE, volume.as_str().as_bytes())?.unwrap_or_default())
}

/// Returns whether the usage of every bucket is known.
pub fn is_counted(tables: &dyn ReadTables) -> Result<bool, StorageFault> {
    Ok(tables.get(META, USAGE_COUNTED)?.is_some())
}

/// Checks whether a new version of `key` with `size` bytes stays within the quotas. In a file
/// system bucket, the write also creates any missing parent directories, which count as objects.
pub fn check_object(
    tables: &dyn ReadTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    size: u64,
) -> ApplyResult<(), QuotaExceeded> {
    check(tables, bucket.id, || {
        let directories = paths::count_missing_directories(tables, bucket.id, key)?;
        let added = Usage { bytes: size, objects: 1 + directories };
        // A write replaces the null version, unless versioning is enabled.
        if bucket.versioning == Versioning::Enabled {
            return Ok((added, Usage::default()));
        }
        let replaced = namespace::version(tables, bucket.id, key, Some(VersionId::NULL))?;
        let freed = replaced
            .map_or_else(|_| Usage::default(), |row| Usage { bytes: row.head.size, objects: 1 });
        Ok((added, freed))
    })
}

/// Checks that the directories created by a rename to `key` fit within the quotas. The renamed
/// object itself is already counted.
pub(crate) fn check_directories(
    tables: &dyn ReadTables,
    bucket: BucketId,
    key: &ObjectKey,
) -> ApplyResult<(), QuotaExceeded> {
    check(tables, bucket, || {
        let objects = paths::count_missing_directories(tables, bucket, key)?;
        Ok((Usage { bytes: 0, objects }, Usage::default()))
    })
}

/// Checks whether a part with `size` bytes stays within the quotas.
pub fn check_part(
    tables: &dyn ReadTables,
    at: &UploadKey,
    part: PartNumber,
    size: u64,
) -> ApplyResult<(), QuotaExceeded> {
    check(tables, at.bucket, || {
        let replaced: Option<PartRow> = rows::get(tables, PARTS, &part_key(at, part))?;
        let freed = Usage { bytes: replaced.map_or(0, |row| row.size), objects: 0 };
        Ok((Usage { bytes: size, objects: 0 }, freed))
    })
}

/// Checks that a write stays within the quotas. `change` returns the usage added and freed by the
/// write, and is called only if a quota is set.
fn check(
    tables: &dyn ReadTables,
    bucket: BucketId,
    change: impl FnOnce() -> Result<(Usage, Usage), StorageFault>,
) -> ApplyResult<(), QuotaExceeded> {
    let Some(row) = rows::get::<BucketUsageRow>(tables, BUCKET_USAGE, &bucket_key(bucket))? else {
        return Ok(());
    };
    let volume = volume_row(tables, &row.volume)?;
    if row.quota == Quota::default() && volume.quota == Quota::default() {
        return Ok(());
    }
    let (added, freed) = change()?;
    let growth = Usage {
        bytes: added.bytes.saturating_sub(freed.bytes),
        objects: added.objects.saturating_sub(freed.objects),
    };
    if row.counting.is_none() {
        fits(QuotaScope::Bucket, row.quota, row.usage, growth)?;
    }
    if volume.quota != Quota::default() && is_counted(tables)? {
        fits(QuotaScope::Volume, volume.quota, volume.usage, growth)?;
    }
    Ok(())
}

fn fits(
    scope: QuotaScope,
    quota: Quota,
    usage: Usage,
    growth: Usage,
) -> ApplyResult<(), QuotaExceeded> {
    let units = [
        (QuotaUnit::Bytes, quota.bytes, usage.bytes, growth.bytes),
        (QuotaUnit::Objects, quota.objects, usage.objects, growth.objects),
    ];
    for (unit, limit, used, added) in units {
        if let Some(limit) = limit
            && added > 0
            && used.saturating_add(added) > limit
        {
            let exceeded = QuotaExceeded { scope, unit, limit, used, added };
            return Err(ApplyError::Rejected(exceeded));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
