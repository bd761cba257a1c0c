//! Verifies recorded bucket and volume usage against a full recount.

use std::collections::BTreeMap;

use ::tables::{ReadTables, StorageFault, Visit, decode};
use types::{BucketId, VolumeName};

use super::{each, each_row};
use crate::accounting::{COUNTED, move_usage, usage_of_row};
use crate::quota::is_counted;
use crate::rows::{BucketRow, BucketUsageRow, Usage, VolumeUsageRow, be64, get};
use crate::tables::{BUCKET_USAGE, BUCKETS, VOLUME_USAGE};

/// Maximum number of rows to read when checking one bucket or volume. Larger ones are skipped, to
/// keep the check cheap on a running member.
const MAX_ROWS: usize = 256;

/// Checks a bucket's usage row, unless the bucket has too many rows to recount.
pub(super) fn check_bucket(
    tables: &dyn ReadTables,
    key: &[u8],
    row: &BucketUsageRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let Some(bucket) = get::<BucketRow>(tables, BUCKETS, key)? else {
        found.push("a bucket has a usage row but does not exist".to_owned());
        return Ok(());
    };
    let (mut there, mut seen) = (Usage::default(), 0);
    for table in COUNTED {
        tables.scan(table, key, &mut |at, value| {
            if !at.starts_with(key) || seen > MAX_ROWS {
                return Ok(Visit::Stop);
            }
            seen += 1;
            if row.includes(table, at) {
                move_usage(&mut there, Usage::default(), usage_of_row(table, value)?);
            }
            Ok(Visit::Next)
        })?;
    }
    if seen <= MAX_ROWS && there != row.usage {
        found.push(format!(
            "{} has an actual usage of {there:?}, but its row records {:?}",
            bucket.id, row.usage
        ));
    }
    Ok(())
}

/// Checks a volume's usage row, unless there are too many buckets to sum.
pub(super) fn check_volume(
    tables: &dyn ReadTables,
    key: &[u8],
    row: &VolumeUsageRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut sum, mut seen) = (VolumeUsageRow::default(), 0);
    tables.scan(BUCKET_USAGE, b"", &mut |_, value| {
        if seen > MAX_ROWS {
            return Ok(Visit::Stop);
        }
        seen += 1;
        let bucket: BucketUsageRow = decode(value, BUCKET_USAGE.name)?;
        if bucket.volume.as_str().as_bytes() == key {
            move_usage(&mut sum.usage, Usage::default(), bucket.usage);
            sum.granted = sum.granted.saturating_add(bucket.quota.bytes.unwrap_or(0));
        }
        Ok(Visit::Next)
    })?;
    if seen <= MAX_ROWS && (sum.usage, sum.granted) != (row.usage, row.granted) {
        let name = String::from_utf8_lossy(key);
        found.push(format!("volume {name} records {row:?}, but its buckets total {sum:?}"));
    }
    Ok(())
}

/// Checks that every bucket's usage row is exact, and that each volume's usage is the sum over its
/// buckets. During a backfill, a bucket's usage covers only the rows before the cursor.
pub(super) fn usage_is_exact(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let mut volumes: BTreeMap<VolumeName, VolumeUsageRow> = BTreeMap::new();
    let mut rows: BTreeMap<u64, BucketUsageRow> = BTreeMap::new();
    each_row(tables, BUCKET_USAGE, |key, row: BucketUsageRow| {
        let volume = volumes.entry(row.volume.clone()).or_default();
        move_usage(&mut volume.usage, Usage::default(), row.usage);
        volume.granted = volume.granted.saturating_add(row.quota.bytes.unwrap_or(0));
        rows.insert(be64(BUCKET_USAGE, key, 0)?, row);
        Ok(())
    })?;
    each_row(tables, VOLUME_USAGE, |key, row: VolumeUsageRow| {
        let name = String::from_utf8_lossy(key);
        let sum = VolumeName::parse(&name).ok().and_then(|name| volumes.remove(&name));
        let sum = sum.unwrap_or_default();
        if (sum.usage, sum.granted) != (row.usage, row.granted) {
            found.push(format!("volume {name} records {row:?}, but its buckets total {sum:?}"));
        }
        Ok(())
    })?;
    let missing = volumes.iter().filter(|(_, sum)| **sum != VolumeUsageRow::default());
    found.extend(missing.map(|(name, sum)| {
        format!("volume {name} has no usage row, but its buckets total {sum:?}")
    }));

    let mut counted: BTreeMap<u64, Usage> = BTreeMap::new();
    for table in COUNTED {
        each(tables, table, |key, value| {
            let bucket = be64(table, key, 0)?;
            if rows.get(&bucket).is_none_or(|row| row.includes(table, key)) {
                let usage = counted.entry(bucket).or_default();
                move_usage(usage, Usage::default(), usage_of_row(table, value)?);
            }
            Ok(())
        })?;
    }
    let is_complete = is_counted(tables)?;
    each_row(tables, BUCKETS, |_, bucket: BucketRow| {
        let BucketId(id) = bucket.id;
        let there = counted.get(&id).copied().unwrap_or_default();
        match rows.remove(&id) {
            Some(row) if row.usage != there => found.push(format!(
                "{} has an actual usage of {there:?}, but its row records {:?}",
                bucket.id, row.usage
            )),
            Some(row) if row.volume != bucket.volume => {
                found.push(format!("the usage row for {} references the wrong volume", bucket.id))
            }
            None if is_complete => found.push(format!("the usage of {} is unknown", bucket.id)),
            Some(_) | None => {}
        }
        Ok(())
    })?;
    found.extend(rows.keys().map(|id| format!("bucket {id} has a usage row but does not exist")));
    Ok(())
}
