mod model;

use std::collections::BTreeMap;

use om_types::{DeletedKey, KeyDeletion, PathConflict, ReadConditions, WriteCondition};
use types::{BucketId, ObjectKey, Timestamp, VersionId};

use crate::listing::{ListEntry, ListStart, list_directory, list_keys, list_versions};
use crate::rows::BucketLayout;
use crate::testing::{Namespace, copy_of, deletion, key};
use crate::{
    AppendKey, AppendKeyRejected, CommitKeyRejected, CreateBucket, CreateBucketRejected,
    CreateUpload, CreateUploadRejected, DeleteBucket, DeleteBucketRejected, DeleteKey,
    DeleteKeyRejected, DeleteKeys, KeyCommitted, PurgeDirectories, RenameKey, RenameKeyRejected,
    SetBucketLock, SetBucketLockRejected, SetVersioning, SetVersioningRejected, UpdateVersion,
    VersionChange, VersioningStatus, namespace, pending,
};

fn file_system() -> (Namespace, BucketId) {
    let mut om = Namespace::with_users(["ada"]);
    let create =
        CreateBucket { layout: Some(BucketLayout::FileSystem), ..om.bucket("ada", "photos") };
    let bucket = om.apply(create).expect("a new bucket").id;
    assert!(bucket.is_file_system());
    (om, bucket)
}

fn write(
    om: &mut Namespace,
    bucket: BucketId,
    name: &str,
    block: Option<u64>,
) -> Result<KeyCommitted, CommitKeyRejected> {
    match block {
        Some(block) => {
            let session = om.open(bucket, [block]);
            om.commit(session, name, [(block, 10)])
        }
        None => {
            let session = om.open(bucket, []);
            om.commit(session, name, [])
        }
    }
}

fn rename(bucket: BucketId, from: &str, to: &str) -> RenameKey {
    RenameKey {
        bucket,
        source: key(from),
        source_conditions: ReadConditions::default(),
        key: key(to),
        condition: WriteCondition::Always,
        conditions: ReadConditions::default(),
        owner: None,
        now: Timestamp(900_000),
        origin: None,
        authorized: None,
        replace_limit: None,
    }
}

fn delete(bucket: BucketId, name: &str, recursive: bool) -> DeleteKey {
    DeleteKey {
        bucket,
        deletion: KeyDeletion { recursive, ..deletion(name, None) },
        now: Timestamp(900_000),
        owner: None,
        origin: None,
        replace_limit: None,
    }
}

fn purge(om: &mut Namespace, limit: u32) -> u32 {
    om.apply(PurgeDirectories { limit, now: Timestamp(900_000) }).expect("never rejected")
}

fn names(entries: &[ListEntry]) -> Vec<String> {
    let name = |entry: &ListEntry| match entry {
        ListEntry::Key(key, _) => key.as_str().to_owned(),
        ListEntry::CommonPrefix(prefix) => format!("[{prefix}]"),
    };
    entries.iter().map(name).collect()
}

fn all(om: &Namespace, bucket: BucketId) -> Vec<String> {
    let page = list_keys(&om.tables, bucket, "", None, &ListStart::Beginning, 1000);
    names(&page.expect("memory").entries)
}

/// Returns the number of rows that a step adds, changes or removes.
fn changed_rows(om: &mut Namespace, step: impl FnOnce(&mut Namespace)) -> usize {
    let rows = |om: &Namespace| -> BTreeMap<(u8, Vec<u8>), Vec<u8>> {
        om.tables.rows().map(|(table, key, value)| ((table, key.into()), value.into())).collect()
    };
    let before = rows(om);
    step(om);
    let after = rows(om);
    let is_new = |(key, value): &(&(u8, Vec<u8>), &Vec<u8>)| before.get(*key) != Some(*value);
    after.iter().filter(is_new).count()
        + before.keys().filter(|key| !after.contains_key(*key)).count()
}

#[test]
fn a_commit_can_require_the_directory_in_which_the_file_was_opened() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "a/", None).expect("a new directory");
    let parent = Some(om.current(bucket, "a/").expect("it was created").head.object);
    let commit = |om: &mut Namespace, block: u64| {
        let session = om.open(bucket, [block]);
        let commit = crate::CommitKey { parent, ..om.commit_of(session, "a/file", [(block, 10)]) };
        om.apply(commit).map(drop)
    };
    let missing = Err(CommitKeyRejected::Path(PathConflict::ParentMissing));
    assert_eq!(commit(&mut om, 1), Ok(()));
    om.apply(rename(bucket, "a/", "b/")).expect("the name is free");
    assert_eq!(commit(&mut om, 2), missing);
    write(&mut om, bucket, "a/", None).expect("another directory with the old name");
    assert_eq!(commit(&mut om, 3), missing);
    assert_eq!(all(&om, bucket), ["a/", "b/", "b/file"]);
    assert_eq!(om.deleted_blocks(), [2, 3]);
    om.check();
}

#[test]
fn writing_an_object_creates_the_directories_above_it() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "a/b/c.txt", Some(1)).expect("a new path");
    write(&mut om, bucket, "a/b/d/", None).expect("a new directory");
    om.check();
    assert_eq!(all(&om, bucket), ["a/", "a/b/", "a/b/c.txt", "a/b/d/"]);
    let directory = om.current(bucket, "a/b/").expect("it was created").head;
    assert_eq!((directory.size, directory.etag), (0, types::ETag::EMPTY));
    let again = write(&mut om, bucket, "a/b/", None).expect("it stays a directory");
    assert_eq!(again.version, None);
    assert_eq!(om.current(bucket, "a/b/").expect("it exists").head.object, directory.object);
    assert_eq!(om.current(bucket, "a/b/c.txt").expect("it is still there").head.size, 10);
    om.check();
}

#[test]
fn paths_that_do_not_fit_into_the_tree_are_rejected() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "dir/file", Some(1)).expect("a new path");
    let cases = [
        ("dir", PathConflict::IsDirectory),
        ("dir/", PathConflict::IsDirectory),
        ("dir/file/x", PathConflict::BelowFile),
        ("dir/file/x/y", PathConflict::BelowFile),
        ("/x", PathConflict::InvalidPath),
        ("a//b", PathConflict::InvalidPath),
        ("a//", PathConflict::InvalidPath),
        ("/", PathConflict::InvalidPath),
        ("./a", PathConflict::InvalidPath),
        ("a/../b", PathConflict::InvalidPath),
        ("a/..", PathConflict::InvalidPath),
    ];
    for (number, (name, conflict)) in (2..).zip(cases) {
        let outcome = write(&mut om, bucket, name, Some(number));
        assert_eq!(outcome, Err(CommitKeyRejected::Path(conflict)), "{name}");
        assert!(om.deleted_blocks().contains(&number), "the session of {name} ends");
        assert_eq!(om.current(bucket, name).is_some(), name == "dir/", "{name}");
    }
    let outcome = write(&mut om, bucket, "dir/file/", None);
    assert_eq!(outcome, Err(CommitKeyRejected::Path(PathConflict::IsFile)));
    let copy = om.apply(copy_of(bucket, "dir/file", "dir/file/x"));
    assert_eq!(copy, Err(crate::CopyKeyRejected::Path(PathConflict::BelowFile)));
    om.check();
    for harmless in ["..a", "a..", "...", "a/.b/c"] {
        write(&mut om, bucket, harmless, None).expect("an ordinary name");
    }
    om.check();
}

#[test]
fn a_flat_bucket_accepts_every_key() {
    let mut om = Namespace::with_users(["ada"]);
    let bucket = om.create_bucket("ada", "photos");
    for (number, name) in (1..).zip(["a", "a/", "a/b", "a/b/c", "//", "..", "./x"]) {
        write(&mut om, bucket, name, Some(number)).expect("flat keys have no conflicts");
    }
    om.apply(rename(bucket, "a/", "x")).expect("it is an ordinary object");
    assert_eq!(om.current(bucket, "a/b").expect("it stays").head.size, 10);
    om.apply(delete(bucket, "a", true)).expect("it is an ordinary object");
    assert_eq!(all(&om, bucket), ["..", "./x", "//", "a/b", "a/b/c", "x"]);
    om.check();
}

#[test]
fn renaming_a_directory_changes_the_same_rows_for_any_number_of_files() {
    let cost = |files: u64| {
        let (mut om, bucket) = file_system();
        write(&mut om, bucket, "to/", None).expect("a new directory");
        for n in 0..files {
            write(&mut om, bucket, &format!("from/x/{n:04}"), Some(n + 1)).expect("a new path");
        }
        let before = om.current(bucket, "from/").expect("it exists").head;
        let changed = changed_rows(&mut om, |om| {
            om.apply(rename(bucket, "from/", "to/there/")).expect("the key is free");
        });
        om.check();
        let after = om.current(bucket, "to/there/").expect("it has moved").head;
        assert_eq!((after.object, after.modified), (before.object, before.modified));
        assert_eq!(om.current(bucket, "from/x/0000"), None);
        assert_eq!(om.current(bucket, "to/there/x/0000").expect("it has moved").head.size, 10);
        changed
    };
    // The old row, the new row, and the row of the parent directory.
    assert_eq!((cost(2), cost(200)), (3, 3));
}

#[test]
fn a_directory_moves_only_to_a_free_name_in_an_existing_directory() {
    let (mut om, bucket) = file_system();
    for (number, name) in (1..).zip(["a/b/file", "c/file", "file"]) {
        write(&mut om, bucket, name, Some(number)).expect("a new path");
    }
    let cases = [
        ("a/", "a/b/x/", PathConflict::IntoItself),
        ("a/", "a/x/", PathConflict::IntoItself),
        ("a/", "x/y/", PathConflict::ParentMissing),
        ("a/", "c/", PathConflict::IsDirectory),
        ("a/", "file/", PathConflict::IsFile),
        ("a/", "file/x/", PathConflict::BelowFile),
        ("a/", "x", PathConflict::IsDirectory),
        ("file", "x/", PathConflict::IsDirectory),
        ("file", "a", PathConflict::IsDirectory),
        ("file", "file/x", PathConflict::BelowFile),
        ("a/", "../", PathConflict::InvalidPath),
    ];
    for (from, to, conflict) in cases {
        let outcome = om.apply(rename(bucket, from, to));
        assert_eq!(outcome, Err(RenameKeyRejected::Path(conflict)), "{from} to {to}");
    }
    let if_absent = RenameKey { condition: WriteCondition::IfAbsent, ..rename(bucket, "a/", "c/") };
    assert!(matches!(om.apply(if_absent), Err(RenameKeyRejected::PreconditionFailed(_))));
    om.apply(rename(bucket, "file", "new/file")).expect("a file creates the directories above it");
    om.apply(rename(bucket, "a/b/", "c/b/")).expect("the key is free");
    let expected = ["a/", "c/", "c/b/", "c/b/file", "c/file", "new/", "new/file"];
    assert_eq!(all(&om, bucket), expected);
    om.check();
}

#[test]
fn a_rename_never_makes_a_key_too_long() {
    let (mut om, bucket) = file_system();
    let long = "x".repeat(200);
    let deep = format!("a/{long}/{long}/{long}/{long}/file");
    write(&mut om, bucket, &deep, Some(1)).expect("810 bytes");
    write(&mut om, bucket, &format!("{long}/{long}/"), None).expect("402 bytes");
    let far = format!("{long}/{long}/a/");
    let too_long = Err(RenameKeyRejected::Path(PathConflict::TooLong));
    assert_eq!(om.apply(rename(bucket, "a/", &far)), too_long);
    om.apply(rename(bucket, "a/", &format!("{long}/a/"))).expect("1,011 bytes");
    // The new parent directories also record the length of the longest path below them.
    write(&mut om, bucket, &format!("{long}{long}/"), None).expect("401 bytes");
    assert_eq!(
        om.apply(rename(bucket, &format!("{long}/"), &format!("{long}{long}/b/"))),
        too_long
    );
    om.check();
}

#[test]
fn deleting_a_directory_changes_the_same_rows_for_any_number_of_files() {
    let cost = |files: u64| {
        let (mut om, bucket) = file_system();
        for n in 0..files {
            let name = format!("dir/{}/{n:04}", n % 2);
            write(&mut om, bucket, &name, Some(n + 1)).expect("a new path");
        }
        let refused = om.apply(delete(bucket, "dir/", false));
        assert_eq!(refused, Err(DeleteKeyRejected::NotEmpty));
        let changed = changed_rows(&mut om, |om| {
            let deleted = om.apply(delete(bucket, "dir/", true));
            assert_eq!(deleted, Ok(DeletedKey::default()));
        });
        om.check();
        assert_eq!((all(&om, bucket).len(), om.deleted_blocks().len()), (0, 0));
        // A new directory with the same name is a different directory.
        write(&mut om, bucket, "dir/new", Some(1000)).expect("the name is free");
        let mut steps = 0;
        while purge(&mut om, 10) > 0 {
            steps += 1;
            om.check();
        }
        assert!(steps >= files / 10, "{steps} steps for {files} files");
        assert_eq!(om.deleted_blocks(), (1..=files).collect::<Vec<_>>());
        assert_eq!(all(&om, bucket), ["dir/", "dir/new"]);
        changed
    };
    // Two of these are the bucket and volume usage rows.
    assert_eq!((cost(4), cost(200)), (4, 4));
}

#[test]
fn the_contents_of_a_deleted_directory_are_freed_even_after_their_bucket_is_gone() {
    let (mut om, bucket) = file_system();
    for (number, name) in (1..).zip(["a/1", "a/b/2", "a/b/c/3", "4"]) {
        write(&mut om, bucket, name, Some(number)).expect("a new path");
    }
    om.apply(delete(bucket, "a/", true)).expect("it exists");
    assert_eq!(om.apply(DeleteBucket { bucket }), Err(DeleteBucketRejected::NotEmpty));
    om.apply(delete(bucket, "4", false)).expect("it exists");
    om.apply(DeleteBucket { bucket }).expect("it is empty");
    om.check();
    while purge(&mut om, 1) > 0 {
        om.check();
    }
    assert_eq!(om.deleted_blocks(), [1, 2, 3, 4]);
    assert!(!pending::has_deleted_directories(&om.tables).expect("memory"));
}

#[test]
fn a_list_of_deletions_removes_contents_before_their_directory() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "a/b/1", Some(1)).expect("a new path");
    write(&mut om, bucket, "a/2", Some(2)).expect("a new path");
    let outcomes = om
        .apply(DeleteKeys {
            bucket,
            deletions: ["a/", "a/b/", "a/b/1"].map(|name| deletion(name, None)).into(),
            now: Timestamp(900_000),
            owner: None,
            origin: None,
            certain: None,
            replace_limits: None,
        })
        .expect("the bucket exists");
    let gone = Ok(DeletedKey::default());
    assert_eq!(outcomes, [Err(DeleteKeyRejected::NotEmpty), gone.clone(), gone]);
    assert_eq!(all(&om, bucket), ["a/", "a/2"]);
    om.check();
}

#[test]
fn a_directory_is_listed_with_the_properties_of_its_subdirectories() {
    let (mut om, bucket) = file_system();
    for (number, name) in (1..).zip(["d/a/x", "d/a.txt", "d/a0", "d/b/x", "e"]) {
        write(&mut om, bucket, name, Some(number)).expect("a new path");
    }
    let list = |prefix: &str, start: ListStart, limit: usize| {
        list_directory(&om.tables, bucket, prefix, &start, limit).expect("memory")
    };
    let page = list("d/", ListStart::Beginning, 100);
    assert_eq!(names(&page.entries), ["d/", "d/a.txt", "d/a/", "d/a0", "d/b/"]);
    let page = list("d/", ListStart::Beginning, 2);
    assert_eq!(page.next, Some(ListStart::At("d/a/".into())));
    assert_eq!(names(&list("d/", ListStart::After("d/a/".into()), 9).entries), ["d/a0", "d/b/"]);
    assert_eq!(
        names(&list("d/", ListStart::At("d/a/x".into()), 9).entries),
        ["d/a/", "d/a0", "d/b/"]
    );
    let folded = list_keys(&om.tables, bucket, "", Some("/"), &ListStart::Beginning, 9);
    assert_eq!(names(&folded.expect("memory").entries), ["[d/]", "e"]);
    let start = crate::listing::VersionStart::Beginning;
    let versions = list_versions(&om.tables, bucket, "d/a", None, &start, 100).expect("memory");
    assert_eq!(versions.entries.len(), 4);
    assert_eq!(om.versions(bucket)[0], "d/ null*");
}

#[test]
fn features_that_need_versions_are_rejected() {
    let (mut om, bucket) = file_system();
    for status in [VersioningStatus::Enabled, VersioningStatus::Suspended] {
        let outcome = om.apply(SetVersioning { bucket, status });
        assert_eq!(outcome, Err(SetVersioningRejected::FileSystem));
    }
    let lock = SetBucketLock { bucket, default: None };
    assert_eq!(om.apply(lock), Err(SetBucketLockRejected::FileSystem));
    let locked = CreateBucket {
        layout: Some(BucketLayout::FileSystem),
        object_lock: Some(true),
        ..om.bucket("ada", "locked")
    };
    assert_eq!(om.apply(locked), Err(CreateBucketRejected::FileSystem));
    let flat = om.bucket("ada", "photos");
    assert_eq!(om.apply(flat), Err(CreateBucketRejected::Exists), "the layout differs");
}

#[test]
fn directories_accept_no_bytes_in_any_other_way() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "d/", None).expect("a new directory");
    let head = om.current(bucket, "d/").expect("it exists").head;
    let session = om.open(bucket, [1]);
    let append = AppendKey {
        session,
        key: key("d/"),
        base: om_types::AppendBase { object: head.object, etag: head.etag, size: 0 },
        blocks: vec![om_types::CommittedBlock { block: crate::testing::block(1), length: 10 }],
        etag: head.etag,
        checksum: None,
        part_checksum: None,
        condition: WriteCondition::Always,
        max_size: 1000,
        now: Timestamp(900_000),
        origin: None,
    };
    assert_eq!(om.apply(append), Err(AppendKeyRejected::Path(PathConflict::IsDirectory)));
    let upload = om.create_upload(bucket, "d/file");
    let again = CreateUpload {
        at: crate::rows::UploadKey { key: key("d/"), ..upload },
        initiator: None,
        attributes: crate::rows::ObjectAttributes::default(),
        storage_class: None,
        checksum: None,
        now: Timestamp(900_000),
        lock: None,
        encryption: None,
        acl: None,
        owner: None,
        replication: None,
    };
    assert_eq!(om.apply(again), Err(CreateUploadRejected::Path(PathConflict::IsDirectory)));
    om.check();
}

#[test]
fn the_modification_time_can_be_set() {
    let (mut om, bucket) = file_system();
    write(&mut om, bucket, "d/file", Some(1)).expect("a new path");
    for name in ["d/", "d/file"] {
        let update = UpdateVersion {
            bucket,
            key: key(name),
            version: None,
            change: VersionChange::Modified(Timestamp(77)),
            now: Timestamp(900_000),
            origin: None,
            authorized: None,
        };
        assert_eq!(om.apply(update), Ok(None));
        assert_eq!(om.current(bucket, name).expect("it exists").head.modified, Timestamp(77));
    }
    let found = namespace::version(&om.tables, bucket, &key("d/file"), Some(VersionId::NULL));
    assert_eq!(found.expect("memory").expect("it exists").head.size, 10);
    om.check();
}

#[test]
fn the_longest_key_has_the_deepest_path() {
    let (mut om, bucket) = file_system();
    let deepest = "x/".repeat(ObjectKey::MAX_BYTES / 2);
    write(&mut om, bucket, &deepest, None).expect("a legal key");
    assert_eq!(all(&om, bucket).len(), ObjectKey::MAX_BYTES / 2);
    om.check();
    om.apply(delete(bucket, "x/", true)).expect("it exists");
    while purge(&mut om, 100) > 0 {}
    om.check();
}
