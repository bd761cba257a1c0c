//! Change feed of volumes, buckets and keys, for consumers that mirror the namespace.
//!
//! The changes are not stored. While a command runs, [`accounting`](crate::accounting) records the
//! rows that it changes. Each member keeps the latest changes in memory. [`scan`] reads the whole
//! namespace in the same form.

use minicbor::Decoder;
use om_types::{BucketItem, ItemId, KeyItem, KeyPlace, NamespaceChange, NamespaceItem, VolumeItem};
use tables::{ReadTables, StorageFault, Visit};
use types::{BucketId, ObjectId, VolumeName};

use crate::quota;
use crate::rows::{BucketRow, KeyHead, KeyRow, VolumeRow, be64, bucket_key, get, malformed};
use crate::tables::{BUCKETS, KEYS, VOLUMES};

/// Kind, key and value of a change.
type EncodedChange<'a> = (u8, &'a [u8], Option<&'a [u8]>);

/// Changes made by a single log entry, in order.
///
/// Changes are decoded lazily, because consumers read only some of them. Each change consists of
/// the row's key and, unless the row was deleted, the part of its value that consumers see.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EntryChanges {
    bytes: Vec<u8>,
    /// Offset of the last change.
    last: usize,
    count: usize,
}

/// Type of a changed row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    Volume = 0,
    Bucket = 1,
    Key = 2,
}

/// Value length that marks a deleted row.
const DELETED: u32 = u32::MAX;

/// Size of the per-change header: the kind and two lengths.
const HEADER: usize = 9;

impl EntryChanges {
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the number of changes.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the approximate memory use of the changes.
    pub fn size(&self) -> usize {
        self.bytes.capacity() + size_of::<Self>()
    }

    /// Adds a change. If the previous change affected the same row, the new one replaces it. An
    /// overwrite is therefore a single change, even if the command deletes the old row first.
    pub(crate) fn push(&mut self, kind: Kind, key: &[u8], value: Option<&[u8]>) {
        if let Some((before, of, _)) = self.at(self.last)
            && before == kind as u8
            && of == key
        {
            self.bytes.truncate(self.last);
            self.count -= 1;
        }
        self.count += 1;
        self.last = self.bytes.len();
        let length = |bytes: &[u8]| {
            // `DELETED` is a sentinel length that marks a deletion. No real row is that long,
            // because a row must fit in a log entry.
            assert!(bytes.len() < DELETED as usize, "row too large: {} bytes", bytes.len());
            bytes.len() as u32
        };
        self.bytes.reserve_exact(HEADER + key.len() + value.map_or(0, <[u8]>::len));
        self.bytes.push(kind as u8);
        self.bytes.extend_from_slice(&length(key).to_be_bytes());
        self.bytes.extend_from_slice(&value.map_or(DELETED, length).to_be_bytes());
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value.unwrap_or_default());
    }

    /// Returns the kind, the key and the value of the change that starts at `start`.
    fn at(&self, start: usize) -> Option<EncodedChange<'_>> {
        let (header, rest) = self.bytes.get(start..)?.split_first_chunk::<HEADER>()?;
        let length = |at: usize| {
            u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
        };
        let (key, rest) = rest.split_at_checked(length(1) as usize)?;
        let value = match length(5) {
            DELETED => None,
            length => Some(rest.get(..length as usize)?),
        };
        Some((header[0], key, value))
    }

    /// Decodes the changes into the form sent to consumers.
    pub fn decode(&self) -> Result<Vec<NamespaceChange>, StorageFault> {
        let (mut found, mut start) = (Vec::new(), 0);
        while let Some((kind, key, value)) = self.at(start) {
            start += HEADER + key.len() + value.map_or(0, <[u8]>::len);
            found.push(match (kind, value) {
                (0, None) => NamespaceChange::Delete(ItemId::Volume(volume_name(key)?)),
                (1, None) => {
                    NamespaceChange::Delete(ItemId::Bucket(BucketId(be64(BUCKETS, key, 0)?)))
                }
                (2, None) => NamespaceChange::Delete(ItemId::Key(place(key)?)),
                (2, Some(head)) => {
                    let head = tables::decode(head, KEYS.name)?;
                    NamespaceChange::Put(NamespaceItem::Key(key_item(key, head)?))
                }
                (_, Some(item)) => NamespaceChange::Put(tables::decode(item, "change")?),
                (kind, None) => return Err(StorageFault(format!("unknown change kind {kind}"))),
            });
        }
        Ok(found)
    }
}

/// Returns the part of a key row that the change feed exposes.
pub(crate) fn head_of(value: &[u8]) -> Result<&[u8], StorageFault> {
    let mut decoder = Decoder::new(value);
    let mut head = || {
        decoder.array()?;
        let start = decoder.position();
        decoder.skip()?;
        Ok(start..decoder.position())
    };
    let head = head().map_err(|error: minicbor::decode::Error| malformed(KEYS, &error.to_string()));
    Ok(&value[head?])
}

pub(crate) fn volume_name(key: &[u8]) -> Result<VolumeName, StorageFault> {
    let name = std::str::from_utf8(key).ok().and_then(|name| VolumeName::parse(name).ok());
    name.ok_or_else(|| malformed(VOLUMES, "a key is not a volume name"))
}

fn place(key: &[u8]) -> Result<KeyPlace, StorageFault> {
    let bucket = BucketId(be64(KEYS, key, 0)?);
    let (parent, start) =
        if bucket.is_file_system() { (Some(ObjectId(be64(KEYS, key, 8)?)), 16) } else { (None, 8) };
    let name = String::from_utf8(key[start..].to_vec());
    let name = name.map_err(|_| malformed(KEYS, "a key is not UTF-8"))?;
    Ok(KeyPlace { bucket, parent, name })
}

fn key_item(key: &[u8], head: KeyHead) -> Result<KeyItem, StorageFault> {
    Ok(KeyItem {
        at: place(key)?,
        object: head.object,
        size: head.size,
        etag: head.etag,
        modified: head.modified,
        owner: head.owner,
        version: head.version,
        storage_class: head.storage_class,
    })
}

/// Returns a volume, or `None` if it does not exist.
pub(crate) fn volume_item(
    tables: &dyn ReadTables,
    key: &[u8],
) -> Result<Option<VolumeItem>, StorageFault> {
    let name = volume_name(key)?;
    let row: Option<VolumeRow> = get(tables, VOLUMES, key)?;
    if row.is_none() && !name.is_s3v() {
        return Ok(None);
    }
    let (quota, _) = quota::of_volume(tables, &name)?;
    let (owner, created) = row.map(|row| (row.owner, row.created)).unzip();
    Ok(Some(VolumeItem { name, owner, created, quota }))
}

/// Returns a bucket, or `None` if it does not exist.
pub(crate) fn bucket_item(
    tables: &dyn ReadTables,
    id: BucketId,
) -> Result<Option<BucketItem>, StorageFault> {
    let Some(row) = get::<BucketRow>(tables, BUCKETS, &bucket_key(id))? else { return Ok(None) };
    let (quota, _) = quota::of_bucket(tables, id)?;
    Ok(Some(BucketItem {
        id,
        volume: row.volume,
        name: row.name,
        owner: row.owner,
        created: row.created,
        layout: row.layout,
        versioning: row.versioning,
        quota,
    }))
}

/// Converts a row to an item. `None` skips it.
type ReadItem<'a> = dyn Fn(&[u8], &[u8]) -> Result<Option<NamespaceItem>, StorageFault> + 'a;

/// Calls `visit` for every volume, bucket and key, until it returns `false`.
pub fn scan(
    tables: &dyn ReadTables,
    visit: &mut dyn FnMut(NamespaceItem) -> bool,
) -> Result<(), StorageFault> {
    let s3v = volume_item(tables, VolumeName::s3v_ref().as_str().as_bytes())?;
    let mut goes_on = s3v.is_none_or(|s3v| visit(NamespaceItem::Volume(s3v)));
    let mut each = |table, item: &ReadItem<'_>| {
        if !goes_on {
            return Ok(());
        }
        tables.scan(table, b"", &mut |key, value| {
            goes_on = item(key, value)?.is_none_or(&mut *visit);
            Ok(if goes_on { Visit::Next } else { Visit::Stop })
        })
    };
    each(VOLUMES, &|key, _| Ok(volume_item(tables, key)?.map(NamespaceItem::Volume)))?;
    each(BUCKETS, &|key, _| {
        Ok(bucket_item(tables, BucketId(be64(BUCKETS, key, 0)?))?.map(NamespaceItem::Bucket))
    })?;
    each(KEYS, &|key, value| {
        Ok(Some(NamespaceItem::Key(key_item(key, KeyRow::decode_head(value)?)?)))
    })
}

#[cfg(test)]
mod tests {
    use om_types::Quota;

    use super::*;
    use crate::testing::{Namespace, etag};
    use crate::{DeleteBucket, SetBucketQuota, SetVolume};

    /// Formats the changes made by the last command.
    fn changes(om: &Namespace) -> Vec<String> {
        let changes = om.changes.decode().expect("it was recorded");
        let shown = changes.iter().map(|change| match change {
            NamespaceChange::Put(NamespaceItem::Key(key)) => {
                format!("{} has {} bytes", key.at.name, key.size)
            }
            NamespaceChange::Put(NamespaceItem::Bucket(bucket)) => {
                format!("bucket {} {:?}", bucket.name, bucket.quota.objects)
            }
            NamespaceChange::Put(NamespaceItem::Volume(volume)) => {
                format!("volume {} {:?}", volume.name, volume.quota.objects)
            }
            NamespaceChange::Delete(ItemId::Key(at)) => format!("{} is gone", at.name),
            NamespaceChange::Delete(ItemId::Bucket(_)) => "a bucket is gone".to_owned(),
            NamespaceChange::Delete(ItemId::Volume(name)) => format!("volume {name} is gone"),
        });
        shown.collect()
    }

    #[test]
    fn each_command_records_its_changes_once() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        assert_eq!(changes(&om), ["bucket photos None"]);
        om.write(bucket, "cat", [(1, 10)]);
        assert_eq!(changes(&om), ["cat has 10 bytes"]);
        om.write(bucket, "cat", [(2, 5)]);
        assert_eq!(changes(&om), ["cat has 5 bytes"], "an overwrite is one change");
        let quota = Quota { bytes: None, objects: Some(7) };
        om.apply(SetBucketQuota { bucket, quota }).expect("it exists");
        assert_eq!(changes(&om), ["bucket photos Some(7)"]);
        let s3v = SetVolume { volume: VolumeName::s3v(), owner: None, quota: Some(quota) };
        om.apply(s3v.clone()).expect("it exists");
        assert_eq!(changes(&om), ["volume s3v Some(7)"]);
        om.apply(s3v).expect("it exists");
        assert_eq!(changes(&om), [""; 0], "the same quota is not a change");
        om.delete(bucket, "cat");
        assert_eq!(changes(&om), ["cat is gone"]);
        om.delete(bucket, "cat");
        assert_eq!(changes(&om), [""; 0]);
        om.apply(DeleteBucket { bucket }).expect("it is empty");
        assert_eq!(changes(&om), ["a bucket is gone"]);
    }

    #[test]
    fn a_key_in_a_directory_names_its_parent() {
        let bucket = (1 << 63 | 7u64).to_be_bytes();
        let row = [&bucket[..], &9u64.to_be_bytes(), b"sub/"].concat();
        let mut changes = EntryChanges::default();
        changes.push(Kind::Key, &row, None);
        let expected = KeyPlace {
            bucket: BucketId(1 << 63 | 7),
            parent: Some(ObjectId(9)),
            name: "sub/".to_owned(),
        };
        assert_eq!(
            changes.decode().expect("good"),
            [NamespaceChange::Delete(ItemId::Key(expected))]
        );
    }

    #[test]
    fn a_recorded_head_is_the_one_of_the_row() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat", [(1, 10), (2, 5)]);
        let mut found = Vec::new();
        scan(&om.tables, &mut |item| {
            found.push(item);
            true
        })
        .expect("memory");
        let [NamespaceItem::Volume(_), NamespaceItem::Bucket(_), NamespaceItem::Key(key)] =
            found.as_slice()
        else {
            panic!("{found:?}");
        };
        assert_eq!((key.size, key.etag), (15, etag(1)));
        let put = NamespaceChange::Put(NamespaceItem::Key(key.clone()));
        assert_eq!(om.changes.decode().expect("recorded"), [put]);
    }
}
