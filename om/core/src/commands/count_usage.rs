//! Backfills usage for buckets that predate usage accounting.

use minicbor::{Decode, Encode};
use om_types::Usage;
use tables::{ReadTables, StorageFault, Visit, WriteTables};
use types::{BucketId, LogIndex};

use super::{ApplyResult, Never};
use crate::accounting::{COUNTED, move_usage, put_volume_row, usage_of_row};
use crate::quota::volume_row;
use crate::rows::{
    self, BucketRow, BucketUsageRow, CountPosition, NEXT_UNCOUNTED, USAGE_COUNTED, bucket_key,
};
use crate::tables::{BUCKET_USAGE, BUCKETS, META};

/// Backfills bucket usage by scanning up to `limit` rows. Returns whether any rows remain. The
/// first such command in a cluster turns on usage accounting: from then on, new buckets have a
/// usage row.
///
/// Buckets are scanned one at a time. During the scan, a bucket's usage covers only the rows before
/// the cursor, and is updated when those rows change.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CountUsage {
    #[n(0)]
    pub limit: u32,
}

impl CountUsage {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<bool, Never> {
        if tables.get(META, USAGE_COUNTED)?.is_some() {
            return Ok(false);
        }
        let mut next: BucketId = rows::get(tables, META, NEXT_UNCOUNTED)?.unwrap_or(BucketId(0));
        let mut left = usize::try_from(self.limit).unwrap_or(usize::MAX);
        while let Some(bucket) = bucket_from(tables, next)? {
            next = bucket.id;
            if left == 0 {
                rows::put(tables, META, NEXT_UNCOUNTED, &next);
                return Ok(true);
            }
            // A bucket counts as one row even if it is empty, which bounds the number of buckets
            // per command.
            left -= 1;
            left = left.saturating_sub(count(tables, &bucket, left)?);
            if is_incomplete(tables, bucket.id)? {
                rows::put(tables, META, NEXT_UNCOUNTED, &next);
                return Ok(true);
            }
            next = BucketId(next.0.saturating_add(1));
        }
        tables.delete(META, NEXT_UNCOUNTED);
        tables.put(META, USAGE_COUNTED, Vec::new());
        Ok(false)
    }
}

/// Returns the first bucket whose id is at least `id`.
fn bucket_from(tables: &dyn ReadTables, id: BucketId) -> Result<Option<BucketRow>, StorageFault> {
    let mut found = None;
    tables.scan(BUCKETS, &bucket_key(id), &mut |_, value| {
        found = Some(tables::decode(value, BUCKETS.name)?);
        Ok(Visit::Stop)
    })?;
    Ok(found)
}

fn is_incomplete(tables: &dyn ReadTables, bucket: BucketId) -> Result<bool, StorageFault> {
    let row: Option<BucketUsageRow> = rows::get(tables, BUCKET_USAGE, &bucket_key(bucket))?;
    Ok(row.is_some_and(|row| row.counting.is_some()))
}

/// Counts up to `limit` more rows of a bucket. Returns the number of rows counted.
fn count(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    limit: usize,
) -> Result<usize, StorageFault> {
    let key = bucket_key(bucket.id);
    let row: Option<BucketUsageRow> = rows::get(tables, BUCKET_USAGE, &key)?;
    let mut row = row
        .unwrap_or_else(|| BucketUsageRow::new(bucket.volume.clone(), Some(CountPosition::START)));
    let Some(position) = row.counting.take() else { return Ok(0) };
    let (before, mut seen) = (row.usage, 0);
    for table in COUNTED.into_iter().filter(|table| table.id >= position.table) {
        let from = if table.id == position.table { position.key.as_slice() } else { &key };
        let usage = &mut row.usage;
        let mut rest = None;
        tables.scan(table, from, &mut |at, value| {
            if !at.starts_with(&key) {
                return Ok(Visit::Stop);
            }
            if seen == limit {
                rest = Some(CountPosition { table: table.id, key: at.to_vec() });
                return Ok(Visit::Stop);
            }
            seen += 1;
            move_usage(usage, Usage::default(), usage_of_row(table, value)?);
            Ok(Visit::Next)
        })?;
        if let Some(next) = rest {
            // Each scan starts at the previous position. If the position moved backward, rows would
            // be counted twice.
            assert!(next >= position, "the cursor moved backward from {position:?} to {next:?}");
            row.counting = Some(next);
            break;
        }
    }
    let mut volume = volume_row(tables, &row.volume)?;
    move_usage(&mut volume.usage, before, row.usage);
    put_volume_row(tables, &row.volume, &volume);
    rows::put(tables, BUCKET_USAGE, &key, &row);
    Ok(seen)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::quota;
    use crate::tables::VOLUME_USAGE;
    use crate::testing::Namespace;
    use types::VolumeName;

    /// Removes all usage rows, as if an earlier release had written the namespace.
    fn forget(om: &mut Namespace) {
        let (rows, _) =
            rows::keys_under(&om.tables, BUCKET_USAGE, b"", usize::MAX).expect("memory");
        for key in rows {
            om.tables.delete(BUCKET_USAGE, &key);
        }
        om.tables.delete(VOLUME_USAGE, VolumeName::s3v_ref().as_str().as_bytes());
        om.tables.delete(META, USAGE_COUNTED);
        om.tables.delete(META, NEXT_UNCOUNTED);
    }

    #[test]
    fn buckets_of_earlier_releases_are_counted_exactly_while_clients_write() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let other = om.create_bucket("ada", "other");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let mut block = 0;
        let mut write = |om: &mut Namespace, bucket, name: &str| {
            block += 1;
            om.write(bucket, name, [(block, block)]);
        };
        for name in ["a", "b", "c", "d", "a", "b"] {
            write(&mut om, bucket, name);
            write(&mut om, other, name);
        }
        forget(&mut om);
        // A member running an earlier release would write the same rows.
        let third = om.create_bucket("ada", "third");
        write(&mut om, third, "a");
        assert_eq!(quota::of_bucket(&om.tables, third).expect("memory").1, None);
        assert_eq!(quota::of_bucket(&om.tables, bucket).expect("memory").1, None);
        assert_eq!(quota::of_volume(&om.tables, VolumeName::s3v_ref()).expect("memory").1, None);
        let mut steps = 0;
        while om.apply(CountUsage { limit: 3 }) == Ok(true) {
            // The first key moves to `VERSIONS`, which is counted later.
            write(&mut om, bucket, "a");
            write(&mut om, bucket, "e");
            om.delete(other, "c");
            om.delete(bucket, "d");
            om.check();
            steps += 1;
            assert!(steps < 100, "the count ends");
        }
        assert!(steps > 2, "one step does not count everything: {steps}");
        om.check();
        let whole = quota::of_bucket(&om.tables, other).expect("memory").1.expect("counted");
        assert_eq!(whole.objects, 3);
        assert!(quota::is_counted(&om.tables).expect("memory"));
    }
}
