//! Invariants of a single row and the few rows it refers to.
//!
//! Tests check every row. In production, members check only a sample, so each check must be cheap
//! and may read only a limited number of other rows.

use std::collections::BTreeSet;

use ::tables::{ReadTables, StorageFault, Table, decode};
use types::BucketId;

use super::{directories, usage};
use crate::rows::{
    AccessKeyId, AccessKeyRow, BucketConfigRow, BucketRow, CompletedRow, CredentialRow, KeyRow,
    PartRow, ReclaimRow, Sequence, SessionRow, VersionRow, be64, block_key, bucket_key,
    completed_time_key, decode_version_key, expiry_key, is_empty_under, name_key, user_bucket_key,
};
use crate::sizes::{object_mismatch, part_mismatch};
use crate::tables::{
    ACCESS_KEYS, BLOCK_REFS, BUCKET_CONFIGS, BUCKET_NAMES, BUCKET_USAGE, BUCKETS,
    COMPLETED_BY_TIME, COMPLETED_UPLOADS, DELETED, DELETED_DIRECTORIES, INLINE_DATA, KEYS,
    NULL_VERSIONS, OPEN_KEYS, PARTS, SESSIONS, SESSIONS_BY_EXPIRY, UPLOADS, USER_BUCKETS, USERS,
    VERSIONS, VOLUME_USAGE,
};

/// Tables whose rows [`check_row`] can check.
pub const CHECKED: &[Table] = &[
    BUCKET_NAMES,
    BUCKETS,
    KEYS,
    VERSIONS,
    OPEN_KEYS,
    PARTS,
    COMPLETED_UPLOADS,
    DELETED,
    ACCESS_KEYS,
    SESSIONS,
    NULL_VERSIONS,
    BUCKET_CONFIGS,
    BLOCK_REFS,
    BUCKET_USAGE,
    VOLUME_USAGE,
    INLINE_DATA,
];

/// Adds a message to `found` for each violation in a row.
pub fn check_row(
    tables: &dyn ReadTables,
    table: Table,
    key: &[u8],
    value: &[u8],
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let has = |table, key: &[u8]| Ok::<bool, StorageFault>(tables.get(table, key)?.is_some());
    match table {
        BUCKET_NAMES => {
            let id: BucketId = decode(value, table.name)?;
            expect(found, has(BUCKETS, &bucket_key(id))?, || {
                format!("a bucket name maps to nonexistent bucket {id}")
            });
        }
        BUCKETS => {
            let row: BucketRow = decode(value, table.name)?;
            expect(found, bucket_key(row.id) == key, || {
                format!("{} is stored under the wrong id", row.id)
            });
            let is_named = has(BUCKET_NAMES, &name_key(&row.volume, &row.name))?;
            let is_listed =
                has(USER_BUCKETS, &user_bucket_key(&row.owner, &row.volume, &row.name))?;
            expect(found, is_named && is_listed, || {
                format!("{} is missing from the name or owner index", row.id)
            });
        }
        KEYS => {
            let row: KeyRow = decode(value, table.name)?;
            let bucket = key.get(..8).unwrap_or_default();
            let is_reachable =
                has(BUCKETS, bucket)? || !is_empty_under(tables, DELETED_DIRECTORIES, bucket)?;
            expect(found, is_reachable, || {
                format!("{} is in a bucket that does not exist", row.head.object)
            });
            check_size(&row, found);
            return directories::check_entry(tables, key, &row, found);
        }
        VERSIONS => {
            let (name, sequence) = decode_version_key(key)?;
            let own = match decode::<VersionRow>(value, table.name)? {
                VersionRow::Marker(marker) => marker.sequence,
                VersionRow::Object(row) => {
                    check_size(&row, found);
                    row.head.sequence
                }
            };
            expect(found, own == sequence, || {
                format!("a version of {name} is stored under the wrong sequence number")
            });
        }
        NULL_VERSIONS => {
            let sequence: Sequence = decode(value, table.name)?;
            let at = [key, b"\0", &(!sequence.0).to_be_bytes()].concat();
            expect(found, has(VERSIONS, &at)?, || {
                "the index of null versions refers to a missing version".to_owned()
            });
        }
        OPEN_KEYS => {
            let row: SessionRow = decode(value, table.name)?;
            for block in row.blocks {
                expect(found, !has(BLOCK_REFS, &block_key(block))?, || {
                    format!("{block} is both allocated to a session and in use")
                });
            }
        }
        PARTS => {
            let row: PartRow = decode(value, table.name)?;
            found.extend(part_mismatch(&row).map(|how| format!("part {}: {how}", row.object)));
            let upload = key.get(..key.len().saturating_sub(2)).unwrap_or_default();
            expect(found, has(UPLOADS, upload)?, || {
                format!("the part {} has no upload", row.object)
            });
        }
        COMPLETED_UPLOADS => {
            let row: CompletedRow = decode(value, table.name)?;
            expect(found, !has(UPLOADS, key)?, || {
                "an upload is both open and completed".to_owned()
            });
            let is_timed = has(COMPLETED_BY_TIME, &completed_time_key(row.completed, key))?;
            expect(found, is_timed, || {
                "a completed upload is missing from the time index".to_owned()
            });
        }
        DELETED => {
            let row: ReclaimRow = decode(value, table.name)?;
            expect(found, !row.blocks.is_empty(), || "a row of freed blocks is empty".to_owned());
            let different = row.blocks.iter().collect::<BTreeSet<_>>().len();
            expect(found, different == row.blocks.len(), || {
                "a block was freed twice by one entry".to_owned()
            });
            for block in row.blocks {
                expect(found, !has(BLOCK_REFS, &block_key(block))?, || {
                    format!("{block} is deleted and in use")
                });
            }
        }
        ACCESS_KEYS => {
            let row: AccessKeyRow = decode(value, table.name)?;
            expect(found, has(USERS, row.user.0.as_bytes())?, || {
                format!("an access key belongs to {:?}, who does not exist", row.user)
            });
        }
        SESSIONS => {
            let row: CredentialRow = decode(value, table.name)?;
            let name = AccessKeyId(String::from_utf8_lossy(key).into_owned());
            let ends = has(SESSIONS_BY_EXPIRY, &expiry_key(row.expires, &name))?;
            expect(found, ends, || {
                format!("the temporary credential {name:?} is missing from the expiry index")
            });
        }
        BUCKET_CONFIGS => {
            let kind = decode::<BucketConfigRow>(value, table.name)?.document.kind();
            let bucket = BucketId(be64(table, key, 0)?);
            let fits = key.get(8..) == Some(&[kind.number()]);
            expect(found, fits, || {
                format!("a {kind:?} document of {bucket} is stored under the wrong kind")
            });
        }
        BLOCK_REFS => {
            let extra: u32 = decode(value, table.name)?;
            expect(found, extra > 0, || "a stored reference count is zero".to_owned());
        }
        // Reading the row has also verified its checksum.
        INLINE_DATA => expect(found, !value.is_empty(), || "inline data is empty".to_owned()),
        BUCKET_USAGE => {
            return usage::check_bucket(tables, key, &decode(value, table.name)?, found);
        }
        VOLUME_USAGE => {
            return usage::check_volume(tables, key, &decode(value, table.name)?, found);
        }
        _ => {}
    }
    Ok(())
}

fn check_size(row: &KeyRow, found: &mut Vec<String>) {
    found.extend(object_mismatch(row).map(|how| format!("{}: {how}", row.head.object)));
}

fn expect(found: &mut Vec<String>, holds: bool, otherwise: impl FnOnce() -> String) {
    if !holds {
        found.push(otherwise());
    }
}

#[cfg(test)]
mod tests {
    use ::tables::{WriteTables, encode};

    use super::*;
    use crate::testing::Namespace;

    #[test]
    fn violations_include_a_lost_piece_and_a_freed_block_in_use() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat.jpg", [(1, 10), (2, 5)]);
        om.write(bucket, "dog.jpg", [(3, 7)]);
        om.delete(bucket, "dog.jpg");
        om.check();
        let mut row = om.current(bucket, "cat.jpg").expect("it exists");
        let lost = row.body.pieces.pop().expect("two pieces");
        let at = [&bucket_key(bucket)[..], b"cat.jpg"].concat();
        om.tables.put(KEYS, &at, encode(&row));
        om.tables.put(
            DELETED,
            &[0; 20],
            encode(&ReclaimRow { blocks: vec![lost.block, lost.block] }),
        );
        om.tables.put(BLOCK_REFS, &block_key(lost.block), encode(&1u32));
        let found = crate::invariants::violations(&om.tables).expect("memory").join("\n");
        for expected in ["pieces do not add up", "freed twice", "deleted and in use"] {
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }
}
