use om_types::BucketLayout;
use types::{PartNumber, Timestamp};

use super::*;
use crate::testing::{Namespace, copy_of, etag, key};
use crate::{
    AbortUpload, CommitKeyRejected, CommitPartRejected, CompleteUpload, CompletedPart, CopyKey,
    CopyKeyRejected, CreateBucket, RenameKey, RenameKeyRejected, SetBucketQuota, SetVolume,
    VersioningStatus, VolumeRejected, WriteCondition,
};

fn limited(bytes: Option<u64>, objects: Option<u64>) -> (Namespace, BucketId) {
    let mut om = Namespace::with_users(["ada"]);
    let bucket = om.create_bucket("ada", "photos");
    om.apply(SetBucketQuota { bucket, quota: Quota { bytes, objects } }).expect("it exists");
    (om, bucket)
}

fn exceeded(unit: QuotaUnit, limit: u64, used: u64, added: u64) -> QuotaExceeded {
    QuotaExceeded { scope: QuotaScope::Bucket, unit, limit, used, added }
}

fn usage(om: &Namespace, bucket: BucketId) -> (u64, u64) {
    let usage = of_bucket(&om.tables, bucket).expect("memory").1.expect("counted");
    (usage.bytes, usage.objects)
}

fn rename(om: &Namespace, bucket: BucketId, from: &str, to: &str) -> RenameKey {
    RenameKey {
        bucket,
        source: key(from),
        source_conditions: crate::ReadConditions::default(),
        key: key(to),
        condition: WriteCondition::Always,
        conditions: crate::ReadConditions::default(),
        owner: None,
        now: om.now(),
        origin: None,
        authorized: None,
        replace_limit: None,
    }
}

#[test]
fn an_overwrite_counts_only_the_difference() {
    let (mut om, bucket) = limited(Some(100), None);
    om.write(bucket, "cat", [(1, 80)]);
    let session = om.open(bucket, [2]);
    let refused = om.commit(session, "dog", [(2, 21)]);
    let why = exceeded(QuotaUnit::Bytes, 100, 80, 21);
    assert_eq!(refused, Err(CommitKeyRejected::QuotaExceeded(why)));
    assert_eq!(om.deleted_blocks(), [2], "the blocks of a refused write are free");
    om.write(bucket, "cat", [(3, 100)]);
    assert_eq!(usage(&om, bucket), (100, 1));
    let session = om.open(bucket, [4]);
    let refused = om.commit(session, "cat", [(4, 101)]);
    let why = exceeded(QuotaUnit::Bytes, 100, 100, 1);
    assert_eq!(refused, Err(CommitKeyRejected::QuotaExceeded(why)));
    om.check();
}

#[test]
fn sums_of_quotas_or_sizes_above_64_bits_do_no_harm() {
    let (mut om, bucket) = limited(Some(u64::MAX), None);
    let other = om.create_bucket("ada", "more");
    let one = SetBucketQuota { bucket: other, quota: Quota { bytes: Some(1), objects: None } };
    assert_eq!(om.apply(one.clone()), Err(VolumeRejected::QuotaTooSmall));
    om.apply(SetBucketQuota { bucket, quota: Quota::default() }).expect("it exists");
    om.apply(one).expect("there is room");
    om.write(bucket, "cat", [(1, 1 << 63)]);
    let copy = |to| CopyKey { max_size: u64::MAX, ..copy_of(bucket, "cat", to) };
    for to in ["second", "third"] {
        om.apply(copy(to)).expect("there is no quota");
        om.check();
    }
    om.delete(bucket, "cat");
    om.delete(bucket, "third");
    assert_eq!(usage(&om, bucket), (1 << 63, 1));
    om.check();
}

#[test]
fn above_a_lowered_quota_only_deletes_and_smaller_objects_are_possible() {
    let (mut om, bucket) = limited(None, None);
    om.write(bucket, "cat", [(1, 80)]);
    om.write(bucket, "dog", [(2, 80)]);
    let quota = Quota { bytes: Some(50), objects: Some(1) };
    om.apply(SetBucketQuota { bucket, quota }).expect("it exists");
    om.write(bucket, "cat", [(3, 70)]);
    let session = om.open(bucket, [4]);
    assert!(om.commit(session, "cat", [(4, 71)]).is_err());
    om.delete(bucket, "dog");
    om.delete(bucket, "cat");
    om.write(bucket, "cow", [(5, 50)]);
    assert_eq!(usage(&om, bucket), (50, 1));
    om.check();
}

#[test]
fn every_version_counts_but_no_delete_marker() {
    let (mut om, bucket) = limited(None, Some(2));
    om.set_versioning(bucket, VersioningStatus::Enabled);
    om.write(bucket, "cat", [(1, 10)]);
    om.delete(bucket, "cat");
    om.write(bucket, "cat", [(2, 20)]);
    assert_eq!(usage(&om, bucket), (30, 2));
    let session = om.open(bucket, [3]);
    let refused = om.commit(session, "cat", [(3, 1)]);
    let why = exceeded(QuotaUnit::Objects, 2, 2, 1);
    assert_eq!(refused, Err(CommitKeyRejected::QuotaExceeded(why)));
    // While versioning is suspended, writes replace the null version.
    om.set_versioning(bucket, VersioningStatus::Suspended);
    let quota = Quota { bytes: None, objects: Some(3) };
    om.apply(SetBucketQuota { bucket, quota }).expect("it exists");
    om.write(bucket, "cat", [(4, 5)]);
    om.write(bucket, "cat", [(5, 6)]);
    assert_eq!(usage(&om, bucket), (36, 3));
    om.check();
}

#[test]
fn directories_that_a_write_creates_count_too() {
    let mut om = Namespace::with_users(["ada"]);
    let layout = Some(BucketLayout::FileSystem);
    let create = CreateBucket { layout, ..om.bucket("ada", "photos") };
    let bucket = om.apply(create).expect("a new bucket").id;
    om.write(bucket, "a/cat", [(1, 1)]);
    assert_eq!(usage(&om, bucket), (1, 2));
    let quota = Quota { bytes: None, objects: Some(4) };
    om.apply(SetBucketQuota { bucket, quota }).expect("it exists");
    let session = om.open(bucket, [2]);
    let refused = om.commit(session, "a/b/c/dog", [(2, 1)]);
    let why = exceeded(QuotaUnit::Objects, 4, 2, 3);
    assert_eq!(refused, Err(CommitKeyRejected::QuotaExceeded(why)));
    om.write(bucket, "a/b/dog", [(3, 1)]);
    assert_eq!(usage(&om, bucket), (2, 4));
    om.write(bucket, "a/b/dog", [(4, 1)]);
    let refused = om.apply(rename(&om, bucket, "a/b/dog", "c/dog"));
    let why = exceeded(QuotaUnit::Objects, 4, 4, 1);
    assert_eq!(refused, Err(RenameKeyRejected::QuotaExceeded(why)));
    om.apply(rename(&om, bucket, "a/b/dog", "a/dog")).expect("nothing is added");
    om.check();
}

#[test]
fn parts_count_until_their_upload_ends() {
    let (mut om, bucket) = limited(Some(30), Some(1));
    let upload = om.create_upload(bucket, "big");
    om.write_part(&upload, 1, [(1, 10)]);
    let second = om.write_part(&upload, 2, [(2, 15)]);
    assert_eq!(usage(&om, bucket), (25, 0));
    let session = om.open(bucket, [3]);
    let third = om.part_of(session, &upload, 3, [(3, 6)]);
    let why = exceeded(QuotaUnit::Bytes, 30, 25, 6);
    assert_eq!(om.apply(third), Err(CommitPartRejected::QuotaExceeded(why)));
    let first = om.write_part(&upload, 1, [(4, 15)]);
    assert_eq!(usage(&om, bucket), (30, 0), "the new part replaces the old one");
    let named = |number: u16, part: &crate::PartCommitted| CompletedPart {
        number: PartNumber::new(number.into()).expect("legal"),
        etag: part.etag,
        object: part.object,
    };
    let complete = CompleteUpload {
        at: upload,
        parts: vec![named(1, &first), named(2, &second)],
        etag: etag(9),
        checksum: None,
        condition: WriteCondition::Always,
        object: types::ObjectId(1 << 41),
        min_part_size: 1,
        max_size: 1_000,
        now: om.now(),
        origin: None,
        replace_limit: None,
    };
    om.apply(complete).expect("the usage already includes the parts");
    assert_eq!(usage(&om, bucket), (30, 1));
    om.delete(bucket, "big");
    let upload = om.create_upload(bucket, "big");
    om.write_part(&upload, 1, [(5, 10)]);
    om.apply(AbortUpload { at: upload, now: Timestamp(9) }).expect("it is open");
    assert_eq!(usage(&om, bucket), (0, 0));
    om.check();
}

#[test]
fn a_copy_counts_although_it_shares_the_bytes_and_a_rename_does_not() {
    let (mut om, bucket) = limited(Some(15), None);
    om.write(bucket, "cat", [(1, 10)]);
    let copy = CopyKey { now: om.now(), ..copy_of(bucket, "cat", "dog") };
    let why = exceeded(QuotaUnit::Bytes, 15, 10, 10);
    assert_eq!(om.apply(copy), Err(CopyKeyRejected::QuotaExceeded(why)));
    om.apply(rename(&om, bucket, "cat", "dog")).expect("nothing is added");
    assert_eq!(usage(&om, bucket), (10, 1));
    // In a versioned bucket, the renamed version also remains under the old key.
    om.set_versioning(bucket, VersioningStatus::Enabled);
    om.write(bucket, "new", [(2, 5)]);
    let why = exceeded(QuotaUnit::Bytes, 15, 15, 5);
    let refused = om.apply(rename(&om, bucket, "new", "other"));
    assert_eq!(refused, Err(RenameKeyRejected::QuotaExceeded(why)));
    om.check();
}

#[test]
fn the_quota_of_a_volume_covers_all_its_buckets() {
    let (mut om, bucket) = limited(None, None);
    let other = om.create_bucket("ada", "other");
    let quota = Some(Quota { bytes: Some(100), objects: Some(2) });
    om.apply(SetVolume { volume: VolumeName::s3v(), owner: None, quota }).expect("it exists");
    om.write(bucket, "cat", [(1, 60)]);
    let session = om.open(other, [2]);
    let refused = om.commit(session, "dog", [(2, 41)]);
    let why = exceeded(QuotaUnit::Bytes, 100, 60, 41);
    let why = QuotaExceeded { scope: QuotaScope::Volume, ..why };
    assert_eq!(refused, Err(CommitKeyRejected::QuotaExceeded(why)));
    assert_eq!(
        why.to_string(),
        "the volume has a quota of 100 bytes: 60 are used, and the request would add 41"
    );
    om.write(other, "dog", [(3, 40)]);
    let session = om.open(bucket, [4]);
    assert!(om.commit(session, "cow", [(4, 0)]).is_err(), "a third object");
    om.delete(bucket, "cat");
    om.write(bucket, "cow", [(5, 60)]);
    let (_, used) = of_volume(&om.tables, VolumeName::s3v_ref()).expect("memory");
    assert_eq!(used, Some(Usage { bytes: 100, objects: 2 }));
    om.check();
}
