//! Cross-table invariants, which must hold after every log entry.
//!
//! Tests and simulations call [`violations`], which reads all rows. A running member calls
//! [`check_row`] for a sample of its rows, and [`check_all`] only if it has few rows.

mod directories;
mod rows;
mod usage;

use std::collections::{BTreeMap, BTreeSet};

use ::tables::{ReadTables, StorageFault, Table, Visit, encode};
use bucket_config::ConfigKind;
use minicbor::Decode;
use types::{BlockId, LogIndex, VolumeName};

use crate::rows::{
    AccessKeyId, AccessKeyRow, BucketConfigRow, BucketRow, CompletedRow, CredentialRow, KeyRow,
    PartRow, Piece, ReclaimRow, SessionRow, UserRow, VersionRow, access_key_of_user, be64,
    block_key, completed_time_key, decode_version_key, delegation_key, email_key, expiry_key,
    iam_access_key, name_key, named, user_bucket_key,
};
use crate::tables;

pub use rows::{CHECKED, check_row};

/// Returns one message per invariant violation.
pub fn violations(tables: &dyn ReadTables) -> Result<Vec<String>, StorageFault> {
    let mut found = Vec::new();
    for table in CHECKED {
        each(tables, *table, |key, value| check_row(tables, *table, key, value, &mut found))?;
    }
    check_all(tables, &mut found)?;
    Ok(found)
}

/// Adds a message to `found` for each violation that spans multiple rows. Reads all rows.
pub fn check_all(tables: &dyn ReadTables, found: &mut Vec<String>) -> Result<(), StorageFault> {
    reference_counts_match(tables, found)?;
    stacks_of_versions_are_in_order(tables, found)?;
    buckets_and_their_indexes_agree(tables, found)?;
    buckets_know_whether_they_have_a_lifecycle(tables, found)?;
    logged_buckets_are_those_with_a_document(tables, found)?;
    buckets_know_whether_they_have_notifications(tables, found)?;
    deleted_buckets_are_empty(tables, found)?;
    directories::violations(tables, found)?;
    completions_and_their_times_agree(tables, found)?;
    identities_and_their_indexes_agree(tables, found)?;
    volumes_exist(tables, found)?;
    credentials_and_their_indexes_agree(tables, found)?;
    usage::usage_is_exact(tables, found)
}

fn each(
    tables: &dyn ReadTables,
    table: Table,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), StorageFault>,
) -> Result<(), StorageFault> {
    tables.scan(table, b"", &mut |key, value| visit(key, value).map(|()| Visit::Next))
}

fn each_row<R: for<'b> Decode<'b, ()>>(
    tables: &dyn ReadTables,
    table: Table,
    mut visit: impl FnMut(&[u8], R) -> Result<(), StorageFault>,
) -> Result<(), StorageFault> {
    each(tables, table, |key, value| visit(key, ::tables::decode(value, table.name)?))
}

/// Keys and encoded values that an index table should have.
type Index = BTreeMap<Vec<u8>, Vec<u8>>;

fn has_rows(tables: &dyn ReadTables, table: Table, expected: &Index) -> Result<bool, StorageFault> {
    let mut there = Index::new();
    each(tables, table, |key, value| {
        there.insert(key.to_vec(), value.to_vec());
        Ok(())
    })?;
    Ok(there == *expected)
}

fn has_keys(
    tables: &dyn ReadTables,
    table: Table,
    expected: &BTreeSet<Vec<u8>>,
) -> Result<bool, StorageFault> {
    let mut there = BTreeSet::new();
    each(tables, table, |key, _| {
        there.insert(key.to_vec());
        Ok(())
    })?;
    Ok(there == *expected)
}

/// Checks that every volume referenced by an account or bucket exists. `s3v` needs no row.
fn volumes_exist(tables: &dyn ReadTables, found: &mut Vec<String>) -> Result<(), StorageFault> {
    let mut named: BTreeSet<VolumeName> = BTreeSet::new();
    each_row(tables, tables::USERS, |_, row: UserRow| {
        named.insert(row.home().clone());
        Ok(())
    })?;
    each_row(tables, tables::BUCKETS, |_, row: BucketRow| {
        named.insert(row.volume);
        Ok(())
    })?;
    for volume in named.iter().filter(|volume| !volume.is_s3v()) {
        if crate::namespace::volume(tables, volume)?.is_none() {
            found.push(format!("an account or bucket references nonexistent volume {volume}"));
        }
    }
    Ok(())
}

/// Checks the reference counts. Each piece and each session is a reference to a block.
/// [`tables::BLOCK_REFS`] must contain the number of references to each block, not counting the
/// first. A block must be either live or deleted, and must be deleted only once.
fn reference_counts_match(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let mut references: BTreeMap<BlockId, u64> = BTreeMap::new();
    let mut refer = |pieces: &[Piece]| {
        pieces.iter().for_each(|piece| *references.entry(piece.block).or_default() += 1)
    };
    each_row(tables, tables::KEYS, |_, row: KeyRow| {
        refer(&row.body.pieces);
        Ok(())
    })?;
    each_row(tables, tables::VERSIONS, |_, row: VersionRow| {
        if let VersionRow::Object(row) = row {
            refer(&row.body.pieces);
        }
        Ok(())
    })?;
    each_row(tables, tables::PARTS, |_, row: PartRow| {
        refer(&row.pieces);
        Ok(())
    })?;
    inline_data_is_referenced(tables, &references, found)?;
    let mut handed_out = BTreeSet::new();
    each_row(tables, tables::OPEN_KEYS, |_, row: SessionRow| {
        for block in row.blocks {
            if !handed_out.insert(block) || references.contains_key(&block) {
                found.push(format!("{block} is allocated to a session but already in use"));
            }
        }
        Ok(())
    })?;
    let mut extra: BTreeMap<Vec<u8>, u64> = references
        .iter()
        .filter(|(_, count)| **count > 1)
        .map(|(block, count)| (block_key(*block), count - 1))
        .collect();
    each_row(tables, tables::BLOCK_REFS, |key, counted: u32| {
        let there = extra.remove(key).unwrap_or(0);
        if there != u64::from(counted) {
            found.push(format!(
                "a block has {there} extra references, but its row records {counted}"
            ));
        }
        Ok(())
    })?;
    found.extend(
        extra.values().map(|there| {
            format!("a block has {there} extra references but no reference count row")
        }),
    );
    let mut deleted = BTreeSet::new();
    each_row(tables, tables::DELETED, |_, row: ReclaimRow| {
        for block in row.blocks {
            if !deleted.insert(block) {
                found.push(format!("{block} is queued for deletion twice"));
            }
            if references.contains_key(&block) || handed_out.contains(&block) {
                found.push(format!("{block} is deleted but still in use"));
            }
        }
        Ok(())
    })
}

/// Checks that the table of inline data has exactly the referenced blocks, and that their count is
/// correct.
fn inline_data_is_referenced(
    tables: &dyn ReadTables,
    references: &BTreeMap<BlockId, u64>,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let mut stored = BTreeSet::new();
    each(tables, tables::INLINE_DATA, |key, _| {
        stored.insert(BlockId::inline(LogIndex(be64(tables::INLINE_DATA, key, 0)?)));
        Ok(())
    })?;
    let referenced = references.keys().copied().filter(|block| block.is_inline()).collect();
    found.extend(
        stored
            .symmetric_difference(&referenced)
            .map(|block| format!("{block} is inline, but lacks either its bytes or a reference")),
    );
    let (counted, rows) = (crate::inline::count(tables)?, stored.len());
    if counted != rows as u64 {
        found.push(format!("the inline data has {rows} rows, but its count is {counted}"));
    }
    Ok(())
}

/// Checks version ordering. If a key has no current object, its newest version must be a delete
/// marker. Each older version must record the time at which it became noncurrent. The null version
/// index must be complete.
fn stacks_of_versions_are_in_order(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let mut current = BTreeMap::new();
    each_row(tables, tables::KEYS, |key, row: KeyRow| {
        if row.head.noncurrent.is_some() {
            found.push(format!(
                "{} is the current version but is marked as noncurrent",
                row.head.object
            ));
        }
        current.insert(key.to_vec(), (row.head.sequence, row.head.version));
        Ok(())
    })?;
    let (mut nulls, mut seen) = (Index::new(), BTreeSet::new());
    each_row(tables, tables::VERSIONS, |at, row: VersionRow| {
        let (name, sequence) = decode_version_key(at)?;
        let key = [&at[..8], name.as_bytes()].concat();
        let (own, version, noncurrent) = match &row {
            VersionRow::Object(row) => (row.head.sequence, row.head.version, row.head.noncurrent),
            VersionRow::Marker(marker) => (marker.sequence, marker.version, marker.noncurrent),
        };
        let is_newest = seen.insert(key.clone()) && !current.contains_key(&key);
        if is_newest != noncurrent.is_none() || (is_newest && matches!(row, VersionRow::Object(_)))
        {
            found.push(format!(
                "the noncurrent time of version {version} of {name} does not match its position"
            ));
        }
        if own != sequence || (!version.is_null() && version.0 != sequence.0) {
            found.push(format!(
                "version {version} of {name} is stored under the wrong sequence number"
            ));
        }
        if current.get(&key).is_some_and(|(newer, null)| {
            *newer <= sequence || (null.is_null() && version.is_null())
        }) {
            found.push(format!("version {version} of {name} is not older than the current one"));
        }
        if version.is_null() && nulls.insert(key, encode(&sequence)).is_some() {
            found.push(format!("{name} has two null versions"));
        }
        Ok(())
    })?;
    if !has_rows(tables, tables::NULL_VERSIONS, &nulls)? {
        found.push("null versions and their index do not match".to_owned());
    }
    Ok(())
}

fn buckets_and_their_indexes_agree(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut names, mut owned) = (Index::new(), Index::new());
    each_row(tables, tables::BUCKETS, |key, row: BucketRow| {
        if be64(tables::BUCKETS, key, 0)? != row.id.0 {
            found.push(format!("{} is stored under the wrong id", row.id));
        }
        names.insert(name_key(&row.volume, &row.name), encode(&row.id));
        owned.insert(user_bucket_key(&row.owner, &row.volume, &row.name), encode(&row.id));
        Ok(())
    })?;
    for (table, expected) in [(tables::BUCKET_NAMES, names), (tables::USER_BUCKETS, owned)] {
        if !has_rows(tables, table, &expected)? {
            found.push(format!("the table {} does not match the existing buckets", table.name));
        }
    }
    Ok(())
}

fn deleted_buckets_are_empty(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let ids = |table: Table| {
        let mut ids = BTreeSet::new();
        each(tables, table, |key, _| {
            ids.insert(be64(table, key, 0)?);
            Ok(())
        })
        .map(|()| ids)
    };
    let (live, ending) = (ids(tables::BUCKETS)?, ids(tables::DELETED_BUCKETS)?);
    if !live.is_disjoint(&ending) {
        found.push("a bucket is both live and marked as deleted".to_owned());
    }
    // The contents of deleted directories may outlive their bucket.
    let with_directories = ids(tables::DELETED_DIRECTORIES)?;
    if !ids(tables::KEYS)?.is_subset(&live.union(&with_directories).copied().collect()) {
        found.push("a deleted bucket has keys outside of deleted directories".to_owned());
    }
    for table in [tables::VERSIONS, tables::NULL_VERSIONS, tables::BUCKET_CONFIGS, tables::PREFIXES]
    {
        if !ids(table)?.is_subset(&live) {
            found.push(format!("the table {} has rows for a deleted bucket", table.name));
        }
    }
    let reachable: BTreeSet<u64> = live.union(&ending).copied().collect();
    for table in [tables::UPLOADS, tables::PARTS, tables::COMPLETED_UPLOADS] {
        if !ids(table)?.is_subset(&reachable) {
            found.push(format!("the table {} has rows for a deleted bucket", table.name));
        }
    }
    Ok(())
}

fn buckets_know_whether_they_have_a_lifecycle(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut known, mut documents, mut index) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
    each_row(tables, tables::BUCKETS, |_, row: BucketRow| {
        known.extend(row.lifecycle.map(|rules| (row.id.0, rules)));
        Ok(())
    })?;
    each_row(tables, tables::BUCKET_CONFIGS, |key, row: BucketConfigRow| {
        if row.document.kind() == ConfigKind::Lifecycle {
            documents.insert(be64(tables::BUCKET_CONFIGS, key, 0)?);
        }
        Ok(())
    })?;
    each_row(tables, tables::LIFECYCLE_BUCKETS, |key, rules: LogIndex| {
        index.insert(be64(tables::LIFECYCLE_BUCKETS, key, 0)?, rules);
        Ok(())
    })?;
    if known != index || !known.keys().eq(&documents) {
        found.push("buckets, lifecycle documents and their index do not match".to_owned());
    }
    Ok(())
}

fn buckets_know_whether_they_have_notifications(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut known, mut documents) = (BTreeSet::new(), BTreeSet::new());
    each_row(tables, tables::BUCKETS, |_, row: BucketRow| {
        known.extend(row.notifications.map(|_| row.id.0));
        Ok(())
    })?;
    each_row(tables, tables::BUCKET_CONFIGS, |key, row: BucketConfigRow| {
        if row.document.kind() == ConfigKind::Notification {
            documents.insert(be64(tables::BUCKET_CONFIGS, key, 0)?);
        }
        Ok(())
    })?;
    if known != documents {
        found.push("buckets and their notification documents do not match".to_owned());
    }
    Ok(())
}

fn logged_buckets_are_those_with_a_document(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut documents, mut index) = (BTreeSet::new(), BTreeSet::new());
    each_row(tables, tables::BUCKET_CONFIGS, |key, row: BucketConfigRow| {
        if row.document.kind() == ConfigKind::Logging {
            documents.insert(be64(tables::BUCKET_CONFIGS, key, 0)?);
        }
        Ok(())
    })?;
    each(tables, tables::LOGGED_BUCKETS, |key, _| {
        index.insert(be64(tables::LOGGED_BUCKETS, key, 0)?);
        Ok(())
    })?;
    if documents != index {
        found.push("access log documents and their index do not match".to_owned());
    }
    Ok(())
}

fn completions_and_their_times_agree(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let mut expected = BTreeSet::new();
    each_row(tables, tables::COMPLETED_UPLOADS, |key, row: CompletedRow| {
        expected.insert(completed_time_key(row.completed, key));
        if tables.get(tables::UPLOADS, key)?.is_some() {
            found.push("an upload is both open and completed".to_owned());
        }
        Ok(())
    })?;
    if !has_keys(tables, tables::COMPLETED_BY_TIME, &expected)? {
        found.push("completed uploads and their time index do not match".to_owned());
    }
    Ok(())
}

fn identities_and_their_indexes_agree(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut users, mut emails) = (BTreeSet::new(), Index::new());
    each_row(tables, tables::USERS, |_, row: UserRow| {
        if let Some(email) = &row.email {
            emails.insert(email_key(email), encode(&row.id));
        }
        users.insert(row.id);
        Ok(())
    })?;
    if !has_rows(tables, tables::EMAILS, &emails)? {
        found.push("e-mail addresses and users do not match".to_owned());
    }
    let (mut of_accounts, mut of_iam_users) = (BTreeSet::new(), BTreeSet::new());
    each_row(tables, tables::ACCESS_KEYS, |key, row: AccessKeyRow| {
        if !users.contains(&row.user) {
            found.push(format!("an access key belongs to {:?}, who does not exist", row.user));
        }
        let name = AccessKeyId(String::from_utf8_lossy(key).into_owned());
        match &row.holder {
            None => of_accounts.insert(access_key_of_user(&row.user, &name)),
            Some(holder) => of_iam_users.insert(iam_access_key(&row.user, holder, &name)),
        };
        if let Some(holder) = &row.holder
            && tables.get(tables::IAM_USERS, &named(&row.user, holder))?.is_none()
        {
            found.push(format!("an access key belongs to the user {holder}, who does not exist"));
        }
        Ok(())
    })?;
    if !has_keys(tables, tables::USER_ACCESS_KEYS, &of_accounts)?
        || !has_keys(tables, tables::IAM_ACCESS_KEYS, &of_iam_users)?
    {
        found.push("access keys and their users do not match".to_owned());
    }
    Ok(())
}

fn credentials_and_their_indexes_agree(
    tables: &dyn ReadTables,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let (mut ends, mut tokens) = (BTreeSet::new(), Index::new());
    each_row(tables, tables::SESSIONS, |key, row: CredentialRow| {
        let name = AccessKeyId(String::from_utf8_lossy(key).into_owned());
        ends.insert(expiry_key(row.expires, &name));
        if let Some(delegation) = &row.delegation {
            if row.expires > delegation.ends {
                found.push(format!("the delegation token {name:?} expires after its maximum date"));
            }
            tokens.insert(delegation_key(&row.account, delegation.sequence), encode(&name));
        }
        Ok(())
    })?;
    if !has_keys(tables, tables::SESSIONS_BY_EXPIRY, &ends)? {
        found.push("temporary credentials and their expiry index do not match".to_owned());
    }
    if !has_rows(tables, tables::DELEGATION_TOKENS, &tokens)? {
        found.push("delegation tokens and their index do not match".to_owned());
    }
    Ok(())
}
