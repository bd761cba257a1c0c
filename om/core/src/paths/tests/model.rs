//! Compares a file system bucket with a simple model: a sorted set of keys. Its listings are
//! compared with those of a flat bucket that has the same keys.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;

/// Maps keys to blocks. Directory keys end in a slash and have no block.
type Keys = BTreeMap<String, Option<u64>>;

#[derive(Debug, Clone)]
enum Op {
    Write(String),
    Delete(Target, bool),
    Rename(Target, String),
    Purge(u32),
}

/// Key to which an operation applies.
#[derive(Debug, Clone)]
enum Target {
    Existing(Index),
    Any(String),
}

impl Target {
    fn find(&self, keys: &Keys) -> String {
        match self {
            Self::Existing(index) if !keys.is_empty() => {
                keys.keys().nth(index.index(keys.len())).expect("the index is in range").clone()
            }
            Self::Existing(_) => "a".to_owned(),
            Self::Any(path) => path.clone(),
        }
    }
}

fn target() -> impl Strategy<Value = Target> {
    prop_oneof![4 => any::<Index>().prop_map(Target::Existing), 1 => path().prop_map(Target::Any)]
}

/// Returns a path of up to three names. How two names sort depends on whether they are files or
/// directories: `a.` < `a/` < `a0`.
fn path() -> impl Strategy<Value = String> {
    let name = prop::sample::select(vec!["a", "a.", "a0", "é"]);
    (vec(name, 1..4), any::<bool>())
        .prop_map(|(names, is_directory)| names.join("/") + if is_directory { "/" } else { "" })
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        6 => path().prop_map(Op::Write),
        2 => (target(), any::<bool>()).prop_map(|(at, recursive)| Op::Delete(at, recursive)),
        6 => (target(), path()).prop_map(|(from, to)| Op::Rename(from, to)),
        1 => (1..5u32).prop_map(Op::Purge),
    ]
}

/// Returns the paths of a key's parent directories, starting with the outermost one.
fn above(key: &str) -> impl Iterator<Item = &str> {
    key.match_indices('/').map(|(at, _)| &key[..=at]).filter(|path| path.len() < key.len())
}

/// Returns the reason why an empty object cannot be stored under this key.
fn conflict(keys: &Keys, key: &str) -> Option<PathConflict> {
    let is_file = |path: &str| keys.contains_key(path.trim_end_matches('/'));
    if above(key).any(is_file) {
        Some(PathConflict::BelowFile)
    } else if key.ends_with('/') {
        is_file(key).then_some(PathConflict::IsFile)
    } else {
        keys.contains_key(&format!("{key}/")).then_some(PathConflict::IsDirectory)
    }
}

fn insert(keys: &mut Keys, key: &str, block: Option<u64>) {
    for directory in above(key) {
        keys.entry(directory.to_owned()).or_default();
    }
    keys.insert(key.to_owned(), block);
}

/// Removes a key, and everything in it if it is a directory.
fn take(keys: &mut Keys, key: &str) -> Keys {
    let is_within = |path: &String| path == key || key.ends_with('/') && path.starts_with(key);
    let taken = keys.iter().filter(|(path, _)| is_within(path));
    let taken: Keys = taken.map(|(path, block)| (path.clone(), *block)).collect();
    keys.retain(|path, _| !is_within(path));
    taken
}

fn rename_conflict(keys: &Keys, from: &str, to: &str) -> Option<PathConflict> {
    if from.ends_with('/') != to.ends_with('/') {
        return Some(PathConflict::IsDirectory);
    }
    if !from.ends_with('/') {
        return conflict(keys, to);
    }
    let has_parent = above(to).last().is_none_or(|parent| keys.contains_key(parent));
    if to.starts_with(from) {
        Some(PathConflict::IntoItself)
    } else if let Some(conflict) = conflict(keys, to) {
        Some(conflict)
    } else if !has_parent {
        Some(PathConflict::ParentMissing)
    } else {
        keys.contains_key(to).then_some(PathConflict::IsDirectory)
    }
}

fn step(om: &mut Namespace, bucket: BucketId, keys: &mut Keys, op: &Op, block: u64) {
    match op {
        Op::Write(path) => {
            let block = (!path.ends_with('/')).then_some(block);
            let expected = conflict(keys, path);
            let outcome = write(om, bucket, path, block);
            let rejected = expected.map(CommitKeyRejected::Path);
            assert_eq!(outcome.err(), rejected, "writing {path} to {keys:?}");
            if expected.is_none() {
                insert(keys, path, block);
            }
        }
        Op::Delete(target, recursive) => {
            let path = &target.find(keys);
            let is_filled =
                path.ends_with('/') && keys.keys().any(|key| key != path && key.starts_with(path));
            let is_refused = is_filled && !recursive;
            let outcome = om.apply(delete(bucket, path, *recursive));
            let rejected = is_refused.then_some(DeleteKeyRejected::NotEmpty);
            assert_eq!(outcome.err(), rejected, "deleting {path} from {keys:?}");
            if !is_refused && keys.contains_key(path) {
                take(keys, path);
            }
        }
        Op::Rename(target, to) => {
            let from = &target.find(keys);
            let expected = if from == to {
                Some(RenameKeyRejected::OntoItself)
            } else if !keys.contains_key(from) {
                Some(RenameKeyRejected::NoSuchSource)
            } else {
                rename_conflict(keys, from, to).map(RenameKeyRejected::Path)
            };
            let outcome = om.apply(rename(bucket, from, to));
            assert_eq!(outcome.err(), expected, "renaming {from} to {to} in {keys:?}");
            if expected.is_none() {
                for (path, block) in take(keys, from) {
                    insert(keys, &path.replacen(from.as_str(), to, 1), block);
                }
            }
        }
        Op::Purge(limit) => {
            purge(om, *limit);
        }
    }
    om.check();
}

/// Compares the pages of both buckets for every combination of parameters.
fn compare_listings(om: &Namespace, tree: BucketId, flat: BucketId) {
    let texts = ["", "a", "a/", "a.", "a/a", "a/a/", "a0/", "a0/é", "é"];
    let after = texts.iter().map(|text| ListStart::After((*text).into()));
    let at = texts.iter().map(|text| ListStart::At((*text).into()));
    for start in after.chain(at) {
        for prefix in texts {
            for delimiter in [None, Some("/"), Some("a"), Some("/a")] {
                for limit in [1, 3, 100] {
                    let list = |bucket| {
                        let page = list_keys(&om.tables, bucket, prefix, delimiter, &start, limit)
                            .expect("memory");
                        (names(&page.entries), page.next)
                    };
                    let case = format!("{start:?} {prefix:?} {delimiter:?} {limit}");
                    assert_eq!(list(tree), list(flat), "{case}");
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn a_file_system_bucket_behaves_like_a_set_of_keys(ops in vec(op(), 1..40)) {
        let (mut om, tree) = file_system();
        let mut keys = Keys::new();
        let mut written = BTreeSet::new();
        for (block, op) in (1..).zip(&ops) {
            step(&mut om, tree, &mut keys, op, block);
            if matches!(op, Op::Write(path) if !path.ends_with('/')) {
                written.insert(block);
            }
        }
        let flat = om.create_bucket("ada", "flat");
        for name in keys.keys() {
            write(&mut om, flat, name, None).expect("flat keys have no conflicts");
        }
        prop_assert_eq!(all(&om, tree), keys.keys().cloned().collect::<Vec<_>>());
        compare_listings(&om, tree, flat);
        while purge(&mut om, 3) > 0 {}
        om.check();
        let live: BTreeSet<u64> = keys.values().flatten().copied().collect();
        let freed: Vec<u64> = written.difference(&live).copied().collect();
        prop_assert_eq!(om.deleted_blocks(), freed, "every block that is not live is freed once");
    }
}
