//! Lists the object versions in a bucket.

use std::cmp::Ordering;

use om_types::VersionStart;
use tables::{ReadTables, StorageFault, Table, Visit};
use types::{BucketId, ObjectKey};

use super::{common_prefix, prefix_of_marker};
use crate::rows::{
    self, KeyRow, Sequence, VersionHead, VersionRow, bucket_key, decode_version_key, key_key,
    key_prefix, malformed, prefix_end, version_key,
};
use crate::tables::{KEYS, NULL_VERSIONS, VERSIONS};
use crate::{namespace, paths};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionEntry {
    Version { key: ObjectKey, head: VersionHead, is_latest: bool },
    CommonPrefix(String),
}

impl VersionEntry {
    /// Sort key: the object key, then the newest version first.
    fn order(&self) -> (&str, u64) {
        match self {
            Self::Version { key, head, .. } => (key.as_str(), !head.sequence().0),
            Self::CommonPrefix(prefix) => (prefix, 0),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VersionPage {
    /// Entries sorted bytewise by key, then newest version first.
    pub entries: Vec<VersionEntry>,
    /// Whether more entries follow.
    pub more: bool,
    /// Number of table seeks performed.
    pub seeks: u64,
}

/// Lists versions and common prefixes. Both count towards `limit`.
///
/// Current and noncurrent versions are in two tables with the same sort order. A page contains at
/// most `limit` entries from either table. The function therefore reads `limit` + 1 entries from
/// each table and merges them, which costs at most twice as much as the page itself.
pub fn list_versions(
    tables: &dyn ReadTables,
    bucket: BucketId,
    prefix: &str,
    delimiter: Option<&str>,
    start: &VersionStart,
    limit: usize,
) -> Result<VersionPage, StorageFault> {
    let mut page = VersionPage::default();
    let Some(from) =
        first_positions(tables, bucket, prefix, delimiter, start)?.filter(|_| limit > 0)
    else {
        return Ok(page);
    };
    let mut side = |table, from: &[u8]| {
        let side = Side { tables, table, bucket, prefix, delimiter };
        side.read(from, limit + 1, &mut page.seeks)
    };
    let current = side(KEYS, &from.current)?;
    let older = side(VERSIONS, &from.older)?;
    page.entries = merge(current, older);
    page.more = page.entries.len() > limit;
    page.entries.truncate(limit);
    Ok(page)
}

struct Positions {
    current: Vec<u8>,
    older: Vec<u8>,
}

/// Returns the row keys where the scans start, or `None` if no key can follow the start position.
fn first_positions(
    tables: &dyn ReadTables,
    bucket: BucketId,
    prefix: &str,
    delimiter: Option<&str>,
    start: &VersionStart,
) -> Result<Option<Positions>, StorageFault> {
    let inside = key_prefix(bucket, prefix.as_bytes());
    let behind_key = |text: &str| [&key_prefix(bucket, text.as_bytes())[..], b"\x01"].concat();
    let (current, older) = match start {
        VersionStart::Beginning => (inside.clone(), inside.clone()),
        VersionStart::AfterKey(text) => {
            let end = match prefix_of_marker(text, prefix, delimiter) {
                Some(common) => prefix_end(&key_prefix(bucket, common.as_bytes())),
                // Row keys contain the object key followed by NUL, and object keys cannot contain
                // NUL. The object key followed by byte 1 therefore sorts after all its versions and
                // before all longer object keys.
                None => Some(behind_key(text)),
            };
            let Some(end) = end else { return Ok(None) };
            (end.clone(), end)
        }
        VersionStart::AfterVersion(key, version) => {
            let head = namespace::current_head(tables, bucket, key)?;
            let at = key_key(bucket, key);
            let sequence = match &head {
                _ if !version.is_null() => Some(Sequence(version.0)),
                Some(head) if head.version.is_null() => Some(head.sequence),
                _ => rows::get(tables, NULL_VERSIONS, &at)?,
            };
            match sequence {
                // The null version has been deleted, so its position is unknown. Start again from
                // the newest version of the key.
                None => (at.clone(), at),
                Some(sequence) => {
                    let is_current_behind = head.is_some_and(|head| head.sequence < sequence);
                    let current = if is_current_behind { at } else { behind_key(key.as_str()) };
                    let older = match sequence.0.checked_sub(1) {
                        Some(below) => version_key(bucket, key, Sequence(below)),
                        None => behind_key(key.as_str()),
                    };
                    (current, older)
                }
            }
        }
    };
    Ok(Some(Positions { current: current.max(inside.clone()), older: older.max(inside) }))
}

/// One input to the merge: the current or noncurrent table, plus the listing parameters.
struct Side<'a> {
    tables: &'a dyn ReadTables,
    table: Table,
    bucket: BucketId,
    prefix: &'a str,
    delimiter: Option<&'a str>,
}

impl Side<'_> {
    fn read(
        &self,
        from: &[u8],
        limit: usize,
        seeks: &mut u64,
    ) -> Result<Vec<VersionEntry>, StorageFault> {
        let mut entries: Vec<VersionEntry> = Vec::new();
        let mut visit = |key: &str, value: &[u8]| -> Result<Visit, StorageFault> {
            if !key.starts_with(self.prefix) || entries.len() == limit {
                return Ok(Visit::Stop);
            }
            if let Some(common) = common_prefix(key, self.prefix, self.delimiter) {
                entries.push(VersionEntry::CommonPrefix(common.to_owned()));
                return Ok(prefix_end(common.as_bytes()).map_or(Visit::Stop, Visit::SeekTo));
            }
            let key =
                ObjectKey::parse(key).map_err(|error| malformed(self.table, &error.to_string()))?;
            let (head, is_latest) = self.head(value)?;
            entries.push(VersionEntry::Version { key, head, is_latest });
            Ok(Visit::Next)
        };
        *seeks += if self.table == KEYS {
            // Strip the bucket id from the position.
            paths::scan(self.tables, self.bucket, &from[8..], &mut visit)?
        } else {
            self.scan_older(from, &mut visit)?
        };
        Ok(entries)
    }

    /// Visits noncurrent versions like [`paths::scan`]. `from` is a row key.
    fn scan_older(&self, from: &[u8], visit: &mut paths::Visitor<'_>) -> Result<u64, StorageFault> {
        let inside = bucket_key(self.bucket);
        let mut seeks = 1;
        self.tables.scan(VERSIONS, from, &mut |row_key, value| {
            if !row_key.starts_with(&inside) {
                return Ok(Visit::Stop);
            }
            let (key, _) = decode_version_key(row_key)?;
            Ok(match visit(key, value)? {
                Visit::SeekTo(target) => {
                    seeks += 1;
                    Visit::SeekTo(key_prefix(self.bucket, &target))
                }
                visit @ (Visit::Next | Visit::Stop) => visit,
            })
        })?;
        Ok(seeks)
    }

    fn head(&self, value: &[u8]) -> Result<(VersionHead, bool), StorageFault> {
        if self.table == KEYS {
            return Ok((VersionHead::Object(KeyRow::decode_head(value)?), true));
        }
        let head = VersionRow::decode_head(value)?;
        let is_latest = matches!(&head, VersionHead::Marker(marker) if marker.noncurrent.is_none());
        Ok((head, is_latest))
    }
}

/// Merges the entries of both tables. A common prefix that is in both appears only once.
fn merge(current: Vec<VersionEntry>, older: Vec<VersionEntry>) -> Vec<VersionEntry> {
    let mut merged = Vec::with_capacity(current.len() + older.len());
    let (mut current, mut older) = (current.into_iter().peekable(), older.into_iter().peekable());
    while let (Some(left), Some(right)) = (current.peek(), older.peek()) {
        match left.order().cmp(&right.order()) {
            Ordering::Less => merged.extend(current.next()),
            Ordering::Greater => merged.extend(older.next()),
            Ordering::Equal => {
                merged.extend(current.next());
                older.next();
            }
        }
    }
    merged.extend(current);
    merged.extend(older);
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::testing::{Namespace, key};
    use types::VersionId;

    /// Returns a bucket with three versions of each key, and a delete marker on every other key.
    /// The buckets before and after this one must not appear in listings.
    fn bucket_of(keys: &[&str]) -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let before = om.create_bucket("ada", "before");
        let bucket = om.create_bucket("ada", "photos");
        let after = om.create_bucket("ada", "zz-after");
        let mut block = 0;
        for other in [before, bucket, after] {
            for name in keys {
                block += 1;
                om.write(other, name, [(block, 10)]);
            }
            om.set_versioning(other, VersioningStatus::Enabled);
        }
        for (n, name) in keys.iter().enumerate() {
            block += 2;
            om.write(bucket, name, [(block, 10)]);
            om.write(bucket, name, [(block + 1, 10)]);
            if n % 2 == 1 {
                om.delete(bucket, name);
            }
        }
        om.check();
        (om, bucket)
    }

    fn shown(entry: &VersionEntry) -> String {
        match entry {
            VersionEntry::Version { key, head, is_latest } => {
                format!("{key} {} {is_latest}", head.version())
            }
            VersionEntry::CommonPrefix(prefix) => format!("[{prefix}]"),
        }
    }

    fn all_in_pages(
        om: &Namespace,
        bucket: BucketId,
        prefix: &str,
        delimiter: Option<&str>,
        limit: usize,
    ) -> Vec<String> {
        let (mut start, mut found) = (VersionStart::Beginning, Vec::new());
        loop {
            let page = list_versions(&om.tables, bucket, prefix, delimiter, &start, limit)
                .expect("memory");
            found.extend(page.entries.iter().map(shown));
            if !page.more {
                return found;
            }
            start = match page.entries.last().expect("only the last page can be empty") {
                VersionEntry::Version { key, head, .. } => {
                    VersionStart::AfterVersion(key.clone(), head.version())
                }
                VersionEntry::CommonPrefix(prefix) => VersionStart::AfterKey(prefix.clone()),
            };
        }
    }

    #[test]
    fn pages_of_any_size_show_every_version_once_and_in_order() {
        let keys = ["a", "a/", "a/b", "a/b/c", "aa", "b/1", "b/2", "b0", "é", "\u{1}"];
        let (om, bucket) = bucket_of(&keys);
        let whole = all_in_pages(&om, bucket, "", None, 1000);
        assert_eq!(whole.len(), keys.len() * 3 + keys.len() / 2);
        assert_eq!(whole.iter().filter(|entry| entry.ends_with("true")).count(), keys.len());
        let names: Vec<&str> =
            whole.iter().map(|entry| entry.split(' ').next().expect("a name")).collect();
        assert!(names.is_sorted());
        for (prefix, delimiter) in [
            ("", None),
            ("", Some("/")),
            ("a", Some("/")),
            ("a/", Some("/")),
            ("b/", None),
            ("z", None),
        ] {
            let at_once = all_in_pages(&om, bucket, prefix, delimiter, 1000);
            for limit in 1..8 {
                assert_eq!(
                    all_in_pages(&om, bucket, prefix, delimiter, limit),
                    at_once,
                    "{prefix:?} {delimiter:?} by {limit}"
                );
            }
        }
        assert_eq!(all_in_pages(&om, bucket, "b", Some("/"), 9), {
            let mut expected = vec!["[b/]".to_owned()];
            expected.extend(whole.iter().filter(|entry| entry.starts_with("b0")).cloned());
            expected
        });
    }

    #[test]
    fn a_page_continues_after_a_deleted_version() {
        let (mut om, bucket) = bucket_of(&["a"]);
        let page = list_versions(&om.tables, bucket, "", None, &VersionStart::Beginning, 2)
            .expect("memory");
        let [newest, second] = &page.entries[..] else { panic!("two versions") };
        let (
            VersionEntry::Version { head: newest, .. },
            VersionEntry::Version { head: second, .. },
        ) = (newest, second)
        else {
            panic!("no prefixes")
        };
        let (newest, second) = (newest.version(), second.version());
        let behind = |om: &Namespace, version| {
            let start = VersionStart::AfterVersion(key("a"), version);
            let page = list_versions(&om.tables, bucket, "", None, &start, 10).expect("memory");
            page.entries.iter().map(shown).collect::<Vec<_>>()
        };
        let expected = behind(&om, newest);
        om.delete_version(bucket, "a", newest).expect("it is not locked");
        // The previous version is now current.
        assert_eq!(
            behind(&om, newest),
            expected
                .iter()
                .map(|entry| entry.replace(&format!("{second} false"), &format!("{second} true")))
                .collect::<Vec<_>>()
        );
        om.delete_version(bucket, "a", VersionId::NULL).expect("it is not locked");
        assert_eq!(behind(&om, VersionId::NULL), [format!("a {second} true")]);
    }

    #[test]
    fn the_cost_of_a_page_depends_on_what_it_returns() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        for n in 0..200 {
            om.write(bucket, if n % 2 == 0 { "x/a" } else { "y/b" }, [(n, 1)]);
        }
        let page = list_versions(&om.tables, bucket, "", Some("/"), &VersionStart::Beginning, 10)
            .expect("memory");
        assert_eq!(page.entries.iter().map(shown).collect::<Vec<_>>(), ["[x/]", "[y/]"]);
        assert_eq!(page.seeks, 6);
    }
}
