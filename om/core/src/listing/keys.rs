//! Lists a bucket's current objects.

use std::sync::Arc;

use om_types::{ListStart, UserId};
use tables::{ReadTables, StorageFault, Visit};
use types::{BucketId, ChecksumAlgorithm, ChecksumType, ETag, ObjectKey, Timestamp};

use super::{common_prefix, prefix_of_marker};
use crate::rows::{KeyHead, KeyRow, malformed, prefix_end};
use crate::tables::KEYS;
use crate::{namespace, paths};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListEntry {
    Key(ObjectKey, ListedObject),
    CommonPrefix(String),
}

/// The properties of an object that a listing shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedObject {
    pub size: u64,
    pub etag: ETag,
    pub modified: Timestamp,
    pub owner: Arc<UserId>,
    /// `None` means `STANDARD`.
    pub storage_class: Option<String>,
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
}

impl ListedObject {
    /// Reads an encoded [`KeyRow`]. Shares the owner with the previous object if they are equal.
    fn from_row(value: &[u8], previous: Option<&ListEntry>) -> Result<Self, StorageFault> {
        let head = KeyRow::decode_listed(value)?;
        let owner = match previous {
            Some(ListEntry::Key(_, Self { owner, .. })) if owner.0 == head.owner => {
                Arc::clone(owner)
            }
            _ => Arc::new(UserId(head.owner.to_owned())),
        };
        Ok(Self {
            size: head.size,
            etag: head.etag,
            modified: head.modified,
            owner,
            storage_class: head.storage_class.map(str::to_owned),
            checksum: head.checksum.map(|whole| (whole.checksum.algorithm(), whole.kind)),
        })
    }
}

impl From<KeyHead> for ListedObject {
    fn from(head: KeyHead) -> Self {
        Self {
            size: head.size,
            etag: head.etag,
            modified: head.modified,
            owner: Arc::new(head.owner),
            storage_class: head.storage_class,
            checksum: head.checksum.map(|whole| (whole.checksum.algorithm(), whole.kind)),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeyPage {
    /// Keys and common prefixes in byte order.
    pub entries: Vec<ListEntry>,
    pub next: Option<ListStart>,
    /// Number of table seeks performed.
    pub seeks: u64,
}

/// Lists keys and common prefixes. Both count towards `limit`.
pub fn list_keys(
    tables: &dyn ReadTables,
    bucket: BucketId,
    prefix: &str,
    delimiter: Option<&str>,
    start: &ListStart,
    limit: usize,
) -> Result<KeyPage, StorageFault> {
    let fold = |common: &str, _: &str, _: &[u8]| Ok(ListEntry::CommonPrefix(common.to_owned()));
    list(tables, bucket, (prefix, delimiter), start, limit, fold)
}

/// Lists the files and subdirectories of a directory in a file system bucket. `prefix` is the path
/// of the directory, optionally followed by the first characters of a name in it. This is like
/// [`list_keys`] with the delimiter `/`, but a subdirectory is a key with its own properties, not a
/// common prefix.
pub fn list_directory(
    tables: &dyn ReadTables,
    bucket: BucketId,
    prefix: &str,
    start: &ListStart,
    limit: usize,
) -> Result<KeyPage, StorageFault> {
    let fold = |common: &str, key: &str, value: &[u8]| {
        let directory = parse(common)?;
        let head = match key == common {
            true => Some(KeyRow::decode_head(value)?),
            // The page starts within the directory.
            false => namespace::current_head(tables, bucket, &directory)?,
        };
        Ok(match head {
            Some(head) => ListEntry::Key(directory, head.into()),
            None => ListEntry::CommonPrefix(common.to_owned()),
        })
    };
    list(tables, bucket, (prefix, Some("/")), start, limit, fold)
}

/// Lists keys. `fold` returns the entry that represents all keys with a common prefix. Its
/// arguments are the prefix, and the key and row of the first object with that prefix.
fn list(
    tables: &dyn ReadTables,
    bucket: BucketId,
    (prefix, delimiter): (&str, Option<&str>),
    start: &ListStart,
    limit: usize,
    fold: impl Fn(&str, &str, &[u8]) -> Result<ListEntry, StorageFault>,
) -> Result<KeyPage, StorageFault> {
    let mut page = KeyPage::default();
    let Some(from) = first_position(prefix, delimiter, start).filter(|_| limit > 0) else {
        return Ok(page);
    };
    let seeks = paths::scan(tables, bucket, &from, &mut |key, value| {
        if !key.starts_with(prefix) {
            return Ok(Visit::Stop);
        }
        if page.entries.len() == limit {
            page.next = Some(ListStart::At(key.to_owned()));
            return Ok(Visit::Stop);
        }
        if let Some(common) = common_prefix(key, prefix, delimiter) {
            page.entries.push(fold(common, key, value)?);
            return Ok(prefix_end(common.as_bytes()).map_or(Visit::Stop, Visit::SeekTo));
        }
        let object = ListedObject::from_row(value, page.entries.last())?;
        page.entries.push(ListEntry::Key(parse(key)?, object));
        Ok(Visit::Next)
    })?;
    page.seeks = seeks;
    Ok(page)
}

fn parse(key: &str) -> Result<ObjectKey, StorageFault> {
    ObjectKey::parse(key).map_err(|error| malformed(KEYS, &error.to_string()))
}

/// Returns the key where the scan starts, or `None` if no key can follow the start position.
fn first_position(prefix: &str, delimiter: Option<&str>, start: &ListStart) -> Option<Vec<u8>> {
    let inside = prefix.as_bytes().to_vec();
    let from = match start {
        ListStart::Beginning => return Some(inside),
        ListStart::At(text) => text.as_bytes().to_vec(),
        ListStart::After(text) => {
            match prefix_of_marker(text, prefix, delimiter) {
                Some(common) => prefix_end(common.as_bytes())?,
                // Keys cannot contain NUL, so no key sorts between a string and the same string
                // followed by NUL.
                None => [text.as_bytes(), b"\0"].concat(),
            }
        }
    };
    Some(from.max(inside))
}

#[cfg(test)]
mod tests {
    use om_types::ObjectChecksum;
    use tables::WriteTables;
    use types::Checksum;

    use super::*;
    use crate::rows::key_key;
    use crate::testing::{Namespace, key};

    fn bucket_of(keys: &[&str]) -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let before = om.create_bucket("ada", "before");
        let bucket = om.create_bucket("ada", "photos");
        let after = om.create_bucket("ada", "zz-after");
        for (n, name) in (1..).zip(keys) {
            om.write(bucket, name, [(n, 10)]);
        }
        om.write(before, "zzz", [(1000, 1)]);
        om.write(after, "aaa", [(1001, 1)]);
        (om, bucket)
    }

    fn shown(page: &KeyPage) -> Vec<String> {
        let text = |entry: &ListEntry| match entry {
            ListEntry::Key(key, _) => key.as_str().to_owned(),
            ListEntry::CommonPrefix(prefix) => format!("[{prefix}]"),
        };
        page.entries.iter().map(text).collect()
    }

    /// Computes the expected page by brute force.
    fn expected(
        keys: &[&str],
        prefix: &str,
        delimiter: Option<&str>,
        start: &ListStart,
        limit: usize,
    ) -> (Vec<String>, bool) {
        let mut sorted = keys.to_vec();
        sorted.sort_unstable();
        let mut entries: Vec<String> = Vec::new();
        for key in sorted.into_iter().filter(|key| key.starts_with(prefix)) {
            let common = delimiter.and_then(|d| {
                key[prefix.len()..].find(d).map(|at| &key[..prefix.len() + at + d.len()])
            });
            let is_behind = match start {
                ListStart::Beginning => true,
                ListStart::At(text) => key >= text.as_str(),
                ListStart::After(text) => {
                    key > text.as_str() && common.is_none_or(|common| !text.starts_with(common))
                }
            };
            let entry = common.map_or_else(|| key.to_owned(), |common| format!("[{common}]"));
            if is_behind && entries.last() != Some(&entry) {
                entries.push(entry);
            }
        }
        let more = entries.len() > limit && limit > 0;
        entries.truncate(limit);
        (entries, more)
    }

    #[test]
    fn a_page_matches_a_search_through_all_keys() {
        let keys = [
            "a", "a/", "a/b", "a/b/c", "aa", "b/1", "b/2", "b0", "foo+1/x", "foo/y", "é", "é/1",
            "\u{1}", "0%", "0%1",
        ];
        let (om, bucket) = bucket_of(&keys);
        let starts = ["", "a", "a/", "a/b", "b", "b/", "b/1", "z", "foo+1/", "é/"];
        let starts = starts
            .iter()
            .flat_map(|text| [ListStart::At((*text).into()), ListStart::After((*text).into())])
            .chain([ListStart::Beginning]);
        for start in starts {
            for prefix in ["", "a", "a/", "b", "é", "nothing"] {
                for delimiter in [None, Some("/"), Some("%"), Some("a"), Some("b/")] {
                    for limit in [0, 1, 2, 3, 100] {
                        let page = list_keys(&om.tables, bucket, prefix, delimiter, &start, limit)
                            .expect("memory");
                        let (entries, more) = expected(&keys, prefix, delimiter, &start, limit);
                        let case = format!(
                            "{start:?} prefix {prefix:?} delimiter {delimiter:?} limit {limit}"
                        );
                        assert_eq!(shown(&page), entries, "{case}");
                        assert_eq!(page.next.is_some(), more, "{case}");
                    }
                }
            }
        }
    }

    #[test]
    fn pages_of_any_size_add_up_to_the_full_listing() {
        let keys = ["a", "a/1", "a/2", "b/1", "b/2", "c", "c/", "d"];
        let (om, bucket) = bucket_of(&keys);
        for delimiter in [None, Some("/")] {
            let whole = list_keys(&om.tables, bucket, "", delimiter, &ListStart::Beginning, 100)
                .expect("memory");
            for size in 1..4 {
                let (mut joined, mut start) = (Vec::new(), Some(ListStart::Beginning));
                while let Some(at) = start {
                    let page =
                        list_keys(&om.tables, bucket, "", delimiter, &at, size).expect("memory");
                    joined.extend(page.entries);
                    start = page.next;
                }
                assert_eq!(joined, whole.entries, "pages of {size}, delimiter {delimiter:?}");
            }
        }
    }

    #[test]
    fn a_common_prefix_costs_one_seek_however_many_keys_lie_in_it() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let mut block = 0;
        for folder in 0..5 {
            for n in 0..200 {
                block += 1;
                om.write(bucket, &format!("{folder}/{n:03}"), [(block, 1)]);
            }
        }
        let before = om.tables.seeks();
        let page = list_keys(&om.tables, bucket, "", Some("/"), &ListStart::Beginning, 1000)
            .expect("memory");
        assert_eq!(shown(&page), ["[0/]", "[1/]", "[2/]", "[3/]", "[4/]"]);
        assert_eq!(page.seeks, 6);
        assert_eq!(om.tables.seeks() - before, page.seeks);
    }

    #[test]
    fn reading_rows_in_place_shows_the_same_as_decoding_them() {
        let (mut om, bucket) = bucket_of(&["a", "b", "c", "d"]);
        let mut expected = Vec::new();
        for (name, owner) in [("a", "ada"), ("b", "ada"), ("c", "bob"), ("d", "ada")] {
            let row = namespace::current(&om.tables, bucket, &key(name)).expect("memory");
            let mut row = row.expect("the key was written");
            row.head.owner = UserId(owner.to_owned());
            if name == "b" {
                let checksum = Checksum::new(ChecksumAlgorithm::Sha256, &[7; 32]).expect("valid");
                let kind = ChecksumType::Composite;
                row.head.checksum = Some(ObjectChecksum { checksum, kind });
                row.head.storage_class = Some("COLD".to_owned());
                row.head.noncurrent = Some(Timestamp(5));
            }
            om.tables.put(KEYS, &key_key(bucket, &key(name)), tables::encode(&row));
            expected.push(ListEntry::Key(key(name), row.head.into()));
        }
        let page = list_keys(&om.tables, bucket, "", None, &ListStart::Beginning, 100);
        assert_eq!(page.expect("memory").entries, expected);
    }

    #[test]
    fn a_key_that_was_deleted_is_not_listed() {
        let (mut om, bucket) = bucket_of(&["a", "b", "c"]);
        om.delete(bucket, "b");
        let page =
            list_keys(&om.tables, bucket, "", None, &ListStart::Beginning, 100).expect("memory");
        assert_eq!(shown(&page), ["a", "c"]);
        assert!(matches!(
            &page.entries[0],
            ListEntry::Key(name, head) if *name == key("a") && head.size == 10
        ));
    }
}
