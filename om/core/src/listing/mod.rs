//! Paginated listing of keys, versions and uploads.
//!
//! A page is read from one snapshot of the tables in a single forward scan. The scan skips a common
//! prefix with one seek, however many keys it contains. The cost of a page therefore depends only
//! on what it returns.

mod keys;
mod uploads;
mod versions;
mod volumes;

pub use keys::{KeyPage, ListEntry, ListedObject, list_directory, list_keys};
pub use om_types::{ListStart, VersionStart};
pub use uploads::{ListedUpload, PartPage, UploadMarker, UploadPage, list_parts, list_uploads};
pub use versions::{VersionEntry, VersionPage, list_versions};
pub use volumes::{VolumePage, list_volume_buckets, list_volumes};

use tables::{ReadTables, StorageFault, Table, Visit};
use types::{BucketId, VolumeName};

use crate::rows::{BucketRow, UserId, bucket_key, get, user_bucket_prefix};
use crate::tables::{BUCKETS, USER_BUCKETS};

/// Returns the part of `key` up to and including the first delimiter after the prefix.
fn common_prefix<'a>(key: &'a str, prefix: &str, delimiter: Option<&str>) -> Option<&'a str> {
    let delimiter = delimiter?;
    let rest = key.get(prefix.len()..)?;
    let at = rest.find(delimiter)?;
    Some(&key[..prefix.len() + at + delimiter.len()])
}

/// Returns the common prefix that a marker belongs to. S3 continues after all keys with this
/// prefix, even if some of them sort after the marker.
fn prefix_of_marker<'a>(marker: &'a str, prefix: &str, delimiter: Option<&str>) -> Option<&'a str> {
    if marker.starts_with(prefix) { common_prefix(marker, prefix, delimiter) } else { None }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BucketPage {
    pub buckets: Vec<BucketRow>,
    pub more: bool,
}

/// Lists a user's buckets, sorted by name.
pub fn list_buckets(
    tables: &dyn ReadTables,
    owner: &UserId,
    volume: &VolumeName,
    prefix: &str,
    after: Option<&str>,
    limit: usize,
) -> Result<BucketPage, StorageFault> {
    let owned = user_bucket_prefix(owner, volume);
    buckets_under(tables, USER_BUCKETS, &owned, prefix, after, limit)
}

/// Lists the buckets in an index table. Each row key consists of the prefix `inside` and a bucket
/// name.
fn buckets_under(
    tables: &dyn ReadTables,
    table: Table,
    inside: &[u8],
    prefix: &str,
    after: Option<&str>,
    limit: usize,
) -> Result<BucketPage, StorageFault> {
    let mut from = [inside, prefix.as_bytes()].concat();
    if let Some(after) = after {
        from = from.max([inside, after.as_bytes(), b"\0"].concat());
    }
    let (mut ids, mut more) = (Vec::new(), false);
    tables.scan(table, &from, &mut |key, value| {
        let name = key.strip_prefix(inside);
        if !name.is_some_and(|name| name.starts_with(prefix.as_bytes())) {
            return Ok(Visit::Stop);
        }
        if ids.len() == limit {
            more = true;
            return Ok(Visit::Stop);
        }
        ids.push(tables::decode::<BucketId>(value, table.name)?);
        Ok(Visit::Next)
    })?;
    let mut buckets = Vec::with_capacity(ids.len());
    for id in ids {
        buckets.extend(get::<BucketRow>(tables, BUCKETS, &bucket_key(id))?);
    }
    Ok(BucketPage { buckets, more })
}
