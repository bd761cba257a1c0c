//! Tracks byte and object usage per bucket and volume.
//!
//! Every command runs on [`Accounted`] tables. This wrapper compares each changed object or part
//! row with its previous value, and writes the new usage of the bucket and volume in the same log
//! entry. The usage is therefore exact after every entry, and new commands need no accounting code.
//!
//! The wrapper also records changes to volumes, buckets and keys for change feed consumers
//! ([`changes`](crate::changes)).

use std::cell::RefCell;

use minicbor::Decoder;
use om_types::{NamespaceItem, Quota, Usage};
use tables::{ReadTables, StorageFault, Table, Visitor, WriteTables};
use types::{BucketId, LogIndex, VolumeName};

use crate::changes::{EntryChanges, Kind, bucket_item, head_of, volume_item};
use crate::commands::Command;
use crate::quota::volume_row;
use crate::rows::{
    self, BucketRow, BucketUsageRow, NEXT_UNCOUNTED, USAGE_COUNTED, VolumeUsageRow, be64,
    bucket_key, malformed,
};
use crate::tables::{BUCKET_USAGE, BUCKETS, KEYS, META, PARTS, VERSIONS, VOLUME_USAGE, VOLUMES};

/// Tables that count toward bucket usage. Their keys start with the eight-byte bucket id.
pub(crate) const COUNTED: [Table; 3] = [KEYS, VERSIONS, PARTS];

impl Command {
    /// Applies a command and returns its encoded result, which
    /// [`Proposal::answer`](crate::Proposal::answer) decodes.
    pub fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        self.apply_recorded(log, tables, None)
    }

    /// Like [`Self::apply`], but also appends the namespace changes to `changes`.
    pub fn apply_recorded(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
        changes: Option<&mut EntryChanges>,
    ) -> Result<Vec<u8>, StorageFault> {
        let mut accounted = Accounted::new(tables, changes);
        let answer = self.run(log, &mut accounted)?;
        accounted.finish()?;
        Ok(answer)
    }
}

/// Returns the usage of a row in one of the [`COUNTED`] tables. It reads only the beginning of the
/// row, because an object can have thousands of pieces.
pub(crate) fn usage_of_row(table: Table, value: &[u8]) -> Result<Usage, StorageFault> {
    decode_usage(table, &mut Decoder::new(value))
        .map_err(|error| malformed(table, &error.to_string()))
}

fn decode_usage(table: Table, decoder: &mut Decoder<'_>) -> Result<Usage, minicbor::decode::Error> {
    if table.id == VERSIONS.id {
        decoder.array()?;
        let is_marker = decoder.u32()? != 0;
        decoder.array()?;
        if is_marker {
            return Ok(Usage::default());
        }
    }
    decoder.array()?;
    if table.id == PARTS.id {
        // The size comes after the write id.
        decoder.skip()?;
        return Ok(Usage { bytes: decoder.u64()?, objects: 0 });
    }
    // The row's first field is the `KeyHead`, and the size is the fourth field within it.
    decoder.array()?;
    for _ in 0..3 {
        decoder.skip()?;
    }
    Ok(Usage { bytes: decoder.u64()?, objects: 1 })
}

/// Subtracts `before` from a total and adds `after`.
///
/// Copies share blocks, so logical usage can exceed 2^64 bytes. The byte total then wraps around,
/// and is exact again once enough objects have been deleted.
pub(crate) fn move_usage(total: &mut Usage, before: Usage, after: Usage) {
    // Do not panic on an incorrect total, because every member would crash on the same log entry.
    // Clamp the total to 0 instead; [`invariants`](crate::invariants) reports the mismatch.
    total.objects = total.objects.saturating_add(after.objects).saturating_sub(before.objects);
    total.bytes = total.bytes.wrapping_add(after.bytes).wrapping_sub(before.bytes);
}

/// Subtracts a bucket's quota from the sum of all bucket quotas in its volume.
pub(crate) fn without_quota(granted: u64, quota: Quota) -> u64 {
    granted.saturating_sub(quota.bytes.unwrap_or(0))
}

/// Stores the usage row of a volume, or deletes the row if it is empty.
pub(crate) fn put_volume_row(
    tables: &mut dyn WriteTables,
    volume: &VolumeName,
    row: &VolumeUsageRow,
) {
    let key = volume.as_str().as_bytes();
    if *row == VolumeUsageRow::default() {
        tables.delete(VOLUME_USAGE, key);
    } else {
        rows::put(tables, VOLUME_USAGE, key, row);
    }
}

/// Pending usage update for a bucket modified by the current command.
struct BucketChange {
    bucket: BucketId,
    /// Usage before the command.
    before: Usage,
    /// `None` if the bucket has not been counted yet, or has been deleted.
    row: Option<BucketUsageRow>,
}

/// Last row that the command read from a table. Commands usually read a row before they change it,
/// so its previous usage is known without another read.
#[derive(Default)]
struct KnownRow {
    key: Vec<u8>,
    /// `None` if there is no such row.
    usage: Option<Usage>,
}

/// Wraps the tables for one command. Forwards all reads and writes, and tracks how the writes
/// change the usage.
struct Accounted<'t> {
    tables: &'t mut dyn WriteTables,
    known: RefCell<[Option<KnownRow>; COUNTED.len()]>,
    buckets: Vec<BucketChange>,
    /// `None` if changes are not being recorded.
    changes: Option<&'t mut EntryChanges>,
    /// Keys of the modified volumes and buckets, to be added to the change feed when the command
    /// finishes.
    touched: Vec<(Kind, Vec<u8>)>,
    /// First storage fault hit while writing. The write methods cannot return errors, so
    /// [`Self::finish`] reports it.
    fault: Option<StorageFault>,
}

fn position(table: Table) -> Option<usize> {
    COUNTED.iter().position(|counted| counted.id == table.id)
}

impl<'t> Accounted<'t> {
    fn new(tables: &'t mut dyn WriteTables, changes: Option<&'t mut EntryChanges>) -> Self {
        Self {
            tables,
            known: RefCell::default(),
            buckets: Vec::new(),
            changes,
            touched: Vec::new(),
            fault: None,
        }
    }

    /// Queues a volume or bucket to be added to the change feed when the command finishes.
    fn touch(&mut self, kind: Kind, key: &[u8]) {
        let is_known = |(of, touched): &(Kind, Vec<u8>)| *of == kind && touched == key;
        if self.changes.is_some() && !self.touched.iter().any(is_known) {
            self.touched.push((kind, key.to_vec()));
        }
    }

    /// Caches a row's current usage.
    fn know(&self, at: usize, key: &[u8], usage: Option<Usage>) {
        let mut rows = self.known.borrow_mut();
        let known = rows[at].get_or_insert_default();
        known.key.clear();
        known.key.extend_from_slice(key);
        known.usage = usage;
    }

    fn usage_before(&self, at: usize, key: &[u8]) -> Result<Option<Usage>, StorageFault> {
        if let Some(known) = &self.known.borrow()[at]
            && known.key == key
        {
            return Ok(known.usage);
        }
        let table = COUNTED[at];
        self.tables.get(table, key)?.map(|value| usage_of_row(table, &value)).transpose()
    }

    /// Updates a bucket's usage when one of its rows changes.
    fn count(&mut self, at: usize, key: &[u8], value: Option<&[u8]>) -> Result<(), StorageFault> {
        let table = COUNTED[at];
        let before = self.usage_before(at, key)?;
        let after = value.map(|value| usage_of_row(table, value)).transpose()?;
        self.know(at, key, after);
        if table.id == KEYS.id
            && let Some(changes) = &mut self.changes
            && (before.is_some() || after.is_some())
        {
            changes.push(Kind::Key, key, value.map(head_of).transpose()?);
        }
        if before == after {
            return Ok(());
        }
        let change = self.change_of(BucketId(be64(table, key, 0)?))?;
        if let Some(row) = change.row.as_mut().filter(|row| row.includes(table, key)) {
            let (before, after) = (before.unwrap_or_default(), after.unwrap_or_default());
            move_usage(&mut row.usage, before, after);
        }
        Ok(())
    }

    fn change_of(&mut self, bucket: BucketId) -> Result<&mut BucketChange, StorageFault> {
        let found = self.buckets.iter().position(|change| change.bucket == bucket);
        let at = match found {
            Some(at) => at,
            None => {
                let row: Option<BucketUsageRow> =
                    rows::get(self.tables, BUCKET_USAGE, &bucket_key(bucket))?;
                let before = row.as_ref().map_or_else(Usage::default, |row| row.usage);
                self.buckets.push(BucketChange { bucket, before, row });
                self.buckets.len() - 1
            }
        };
        Ok(&mut self.buckets[at])
    }

    /// Creates the usage row of a new bucket.
    fn bucket_stored(&mut self, key: &[u8], value: &[u8]) -> Result<(), StorageFault> {
        if self.tables.get(BUCKETS, key)?.is_some() {
            return Ok(());
        }
        // During a rolling upgrade, members on an earlier release apply the same entries without
        // tracking usage. Tracking therefore starts only after the first command that earlier
        // releases do not support.
        if self.tables.get(META, USAGE_COUNTED)?.is_none()
            && self.tables.get(META, NEXT_UNCOUNTED)?.is_none()
        {
            return Ok(());
        }
        let bucket: BucketRow = tables::decode(value, BUCKETS.name)?;
        let row = BucketUsageRow::new(bucket.volume, None);
        rows::put(self.tables, BUCKET_USAGE, key, &row);
        Ok(())
    }

    /// Subtracts a deleted bucket's usage from its volume's total. The bucket's remaining rows no
    /// longer count, and a background service purges them later.
    fn bucket_deleted(&mut self, key: &[u8]) -> Result<(), StorageFault> {
        let change = self.change_of(BucketId(be64(BUCKETS, key, 0)?))?;
        let before = std::mem::take(&mut change.before);
        let Some(row) = change.row.take() else { return Ok(()) };
        let mut volume = volume_row(self.tables, &row.volume)?;
        move_usage(&mut volume.usage, before, Usage::default());
        volume.granted = without_quota(volume.granted, row.quota);
        put_volume_row(self.tables, &row.volume, &volume);
        self.tables.delete(BUCKET_USAGE, key);
        Ok(())
    }

    /// Queues a volume or bucket for the change feed if the command changes its quota. `quota`
    /// extracts the quota from a usage row.
    fn quota_stored(
        &mut self,
        kind: Kind,
        (table, key): (Table, &[u8]),
        value: Option<&[u8]>,
        quota: fn(&[u8]) -> Result<Quota, StorageFault>,
    ) -> Result<(), StorageFault> {
        if self.changes.is_none() {
            return Ok(());
        }
        let before = self.tables.get(table, key)?.map(|value| quota(&value)).transpose()?;
        let after = value.map(quota).transpose()?;
        if before.unwrap_or_default() != after.unwrap_or_default() {
            self.touch(kind, key);
        }
        Ok(())
    }

    /// Observes a write to a table that is not in [`COUNTED`]. The value `None` means that the row
    /// is deleted.
    fn observe(
        &mut self,
        table: Table,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), StorageFault> {
        if table.id == BUCKETS.id {
            self.touch(Kind::Bucket, key);
            return match value {
                Some(value) => self.bucket_stored(key, value),
                None => self.bucket_deleted(key),
            };
        }
        if table.id == VOLUMES.id {
            self.touch(Kind::Volume, key);
            if value.is_none() {
                self.tables.delete(VOLUME_USAGE, key);
            }
        }
        if table.id == BUCKET_USAGE.id {
            let quota = |value: &[u8]| {
                tables::decode(value, BUCKET_USAGE.name).map(|row: BucketUsageRow| row.quota)
            };
            return self.quota_stored(Kind::Bucket, (table, key), value, quota);
        }
        if table.id == VOLUME_USAGE.id {
            let quota = |value: &[u8]| {
                tables::decode(value, VOLUME_USAGE.name).map(|row: VolumeUsageRow| row.quota)
            };
            return self.quota_stored(Kind::Volume, (table, key), value, quota);
        }
        Ok(())
    }

    fn note(&mut self, noted: Result<(), StorageFault>) {
        if let Err(fault) = noted {
            self.fault.get_or_insert(fault);
        }
    }

    /// Persists the usage of every bucket the command modified.
    fn finish(mut self) -> Result<(), StorageFault> {
        if let Some(fault) = self.fault.take() {
            return Err(fault);
        }
        for BucketChange { bucket, before, row } in std::mem::take(&mut self.buckets) {
            let Some(row) = row.filter(|row| row.usage != before) else { continue };
            let mut volume = volume_row(self.tables, &row.volume)?;
            move_usage(&mut volume.usage, before, row.usage);
            put_volume_row(self.tables, &row.volume, &volume);
            rows::put(self.tables, BUCKET_USAGE, &bucket_key(bucket), &row);
        }
        let Some(changes) = self.changes else { return Ok(()) };
        for (kind, key) in self.touched {
            let item = if kind == Kind::Volume {
                volume_item(self.tables, &key)?.map(NamespaceItem::Volume)
            } else {
                let id = BucketId(be64(BUCKETS, &key, 0)?);
                bucket_item(self.tables, id)?.map(NamespaceItem::Bucket)
            };
            changes.push(kind, &key, item.as_ref().map(tables::encode).as_deref());
        }
        Ok(())
    }
}

impl ReadTables for Accounted<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
        let value = self.tables.get(table, key)?;
        if let Some(at) = position(table) {
            let usage = value.as_ref().map(|value| usage_of_row(table, value)).transpose()?;
            self.know(at, key, usage);
        }
        Ok(value)
    }

    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault> {
        self.tables.scan(table, from, visit)
    }
}

impl WriteTables for Accounted<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        if let Some(at) = position(table) {
            let counted = self.count(at, key, Some(&value));
            self.note(counted);
        } else {
            let observed = self.observe(table, key, Some(&value));
            self.note(observed);
        }
        self.tables.put(table, key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        if let Some(at) = position(table) {
            let counted = self.count(at, key, None);
            self.note(counted);
        } else {
            let observed = self.observe(table, key, None);
            self.note(observed);
        }
        self.tables.delete(table, key);
    }
}
