"""Versions, delete markers and object attributes."""

import concurrent.futures

import pytest

from harness.wire import Request, path_of
from support import body_of, keys_in, refused


@pytest.fixture
def versioned(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


def all_versions(s3, bucket, **how):
    """Returns one tuple for each version: its key, its id, whether it is the latest, and whether it
    is a delete marker."""
    shown = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, **how):
        shown += [
            (v["Key"], v["VersionId"], v["IsLatest"], False) for v in page.get("Versions", [])
        ]
        shown += [
            (m["Key"], m["VersionId"], m["IsLatest"], True) for m in page.get("DeleteMarkers", [])
        ]
    return shown


def test_the_versioning_status_is_absent_until_it_is_set(s3, bucket):
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    for status in ("Enabled", "Suspended"):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
        assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == status


def test_every_write_creates_a_readable_version(s3, versioned):
    versions = [
        s3.put_object(Bucket=versioned, Key="k", Body=str(n).encode())["VersionId"]
        for n in range(5)
    ]
    assert len(set(versions)) == 5
    for n, version in enumerate(versions):
        got = s3.get_object(Bucket=versioned, Key="k", VersionId=version)
        assert (got["Body"].read(), got["VersionId"]) == (str(n).encode(), version)
    assert [v[1] for v in all_versions(s3, versioned)] == versions[::-1]
    assert keys_in(s3.list_objects_v2(Bucket=versioned)) == ["k"]


def test_a_delete_marker_hides_the_key_until_it_is_deleted(s3, send, versioned):
    version = s3.put_object(Bucket=versioned, Key="k", Body=b"x")["VersionId"]
    gone = s3.delete_object(Bucket=versioned, Key="k")
    assert gone["DeleteMarker"] is True
    hidden = send(Request("GET", path_of(versioned, "k")))
    assert (hidden.status, hidden.code) == (404, "NoSuchKey")
    assert (hidden.header("x-amz-delete-marker"), hidden.header("x-amz-version-id")) == (
        "true",
        gone["VersionId"],
    )
    by_name = send(Request("GET", path_of(versioned, "k"), f"versionId={gone['VersionId']}"))
    assert (by_name.status, by_name.code, by_name.header("x-amz-delete-marker")) == (
        405,
        "MethodNotAllowed",
        "true",
    )
    assert body_of(s3, versioned, "k", VersionId=version) == b"x"
    assert keys_in(s3.list_objects_v2(Bucket=versioned)) == []
    back = s3.delete_object(Bucket=versioned, Key="k", VersionId=gone["VersionId"])
    assert (back["DeleteMarker"], back["VersionId"]) == (True, gone["VersionId"])
    assert body_of(s3, versioned, "k") == b"x"
    with refused("BucketNotEmpty", 409):
        s3.delete_bucket(Bucket=versioned)


def test_a_suspended_bucket_keeps_its_versions_and_a_null_version(s3, versioned):
    kept = s3.put_object(Bucket=versioned, Key="k", Body=b"kept")["VersionId"]
    s3.put_bucket_versioning(Bucket=versioned, VersioningConfiguration={"Status": "Suspended"})
    for body in (b"first", b"second"):
        assert "VersionId" not in s3.put_object(Bucket=versioned, Key="k", Body=body)
    assert [v[1] for v in all_versions(s3, versioned)] == ["null", kept]
    assert body_of(s3, versioned, "k", VersionId="null") == b"second"
    assert s3.delete_object(Bucket=versioned, Key="k")["VersionId"] == "null"
    assert sorted((v[1], v[3]) for v in all_versions(s3, versioned)) == sorted(
        [(kept, False), ("null", True)]
    )
    assert body_of(s3, versioned, "k", VersionId=kept) == b"kept"


def test_versions_are_listed_in_pages_of_any_size(s3, versioned):
    for key in ("a", "b/1", "b/2", "c"):
        for n in range(3):
            s3.put_object(Bucket=versioned, Key=key, Body=str(n).encode())
    s3.delete_object(Bucket=versioned, Key="b/1")
    whole = {v[:2] for v in all_versions(s3, versioned)}
    assert len(whole) == 13
    for size in (1, 2, 3, 5, 12):
        paged = [v[:2] for v in all_versions(s3, versioned, PaginationConfig={"PageSize": size})]
        assert (len(paged), set(paged)) == (13, whole), size
    page = s3.list_object_versions(Bucket=versioned, Delimiter="/")
    assert (
        [p["Prefix"] for p in page["CommonPrefixes"]],
        {v["Key"] for v in page["Versions"]},
    ) == (["b/"], {"a", "c"})


def test_multi_object_deletes_can_name_versions(s3, versioned):
    versions = [s3.put_object(Bucket=versioned, Key="k", Body=b"x")["VersionId"] for _ in range(3)]
    objects = [{"Key": "k", "VersionId": v} for v in versions + versions[:1]]
    deleted = s3.delete_objects(Bucket=versioned, Delete={"Objects": objects})
    assert len(deleted["Deleted"]) == 4 and "Errors" not in deleted
    assert all_versions(s3, versioned) == []
    marker = s3.delete_objects(Bucket=versioned, Delete={"Objects": [{"Key": "k"}]})["Deleted"][0]
    assert marker["DeleteMarker"] is True
    s3.delete_objects(
        Bucket=versioned,
        Delete={"Objects": [{"Key": "k", "VersionId": marker["DeleteMarkerVersionId"]}]},
    )
    s3.delete_bucket(Bucket=versioned)


def test_parallel_writes_of_one_key_create_one_version_each(s3, versioned):
    def put(n):
        return s3.put_object(Bucket=versioned, Key="k", Body=str(n).encode())["VersionId"]

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        versions = dict(zip(pool.map(put, range(40)), range(40)))
    shown = all_versions(s3, versioned)
    assert {v[1] for v in shown} == set(versions) and [v[2] for v in shown] == [True] + 39 * [False]
    for version, n in versions.items():
        assert body_of(s3, versioned, "k", VersionId=version) == str(n).encode()


def test_an_old_version_can_be_copied(s3, versioned):
    old = s3.put_object(Bucket=versioned, Key="k", Body=b"old", Metadata={"a": "1"})["VersionId"]
    s3.put_object(Bucket=versioned, Key="k", Body=b"new")
    copied = s3.copy_object(
        Bucket=versioned, Key="copy", CopySource={"Bucket": versioned, "Key": "k", "VersionId": old}
    )
    assert copied["CopySourceVersionId"] == old
    got = s3.get_object(Bucket=versioned, Key="copy")
    assert (got["Body"].read(), got["Metadata"], got["VersionId"]) == (
        b"old",
        {"a": "1"},
        copied["VersionId"],
    )


def test_a_conditional_delete_can_check_etag_time_and_size(s3, bucket):
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    modified = s3.head_object(Bucket=bucket, Key="k")["LastModified"]
    for wrong in (
        {"IfMatch": '"' + "0" * 32 + '"'},
        {"IfMatchSize": 2},
        {"IfMatchLastModifiedTime": modified.replace(year=2001)},
    ):
        with refused("PreconditionFailed", 412):
            s3.delete_object(Bucket=bucket, Key="k", **wrong)
    s3.delete_object(
        Bucket=bucket, Key="k", IfMatch=put["ETag"], IfMatchSize=1, IfMatchLastModifiedTime=modified
    )
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == []


def test_mfa_delete_is_refused_and_not_ignored(s3, bucket):
    with refused("NotImplemented", 501):
        s3.put_bucket_versioning(
            Bucket=bucket,
            MFA="x 1",
            VersioningConfiguration={"Status": "Enabled", "MFADelete": "Enabled"},
        )


# --- attributes ---


def test_object_attributes_contain_the_requested_fields_and_pages_of_parts(s3, bucket):
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k", ChecksumAlgorithm="SHA256")[
        "UploadId"
    ]
    bodies, parts = [b"a" * (5 << 20), b"b" * (5 << 20), b"c"], []
    for n, body in enumerate(bodies, 1):
        part = s3.upload_part(
            Bucket=bucket,
            Key="k",
            UploadId=upload,
            PartNumber=n,
            Body=body,
            ChecksumAlgorithm="SHA256",
        )
        parts.append(
            {"PartNumber": n, "ETag": part["ETag"], "ChecksumSHA256": part["ChecksumSHA256"]}
        )
    done = s3.complete_multipart_upload(
        Bucket=bucket, Key="k", UploadId=upload, MultipartUpload={"Parts": parts}
    )
    everything = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
    shown = s3.get_object_attributes(Bucket=bucket, Key="k", ObjectAttributes=everything)
    assert (shown["ETag"], shown["ObjectSize"], shown["StorageClass"]) == (
        done["ETag"].strip('"'),
        sum(map(len, bodies)),
        "STANDARD",
    )
    assert shown["Checksum"] == {
        "ChecksumSHA256": done["ChecksumSHA256"],
        "ChecksumType": "COMPOSITE",
    }
    assert (shown["ObjectParts"]["TotalPartsCount"], shown["ObjectParts"]["IsTruncated"]) == (
        3,
        False,
    )
    assert [
        (p["PartNumber"], p["Size"], p["ChecksumSHA256"]) for p in shown["ObjectParts"]["Parts"]
    ] == [(p["PartNumber"], len(body), p["ChecksumSHA256"]) for p, body in zip(parts, bodies)]
    page = s3.get_object_attributes(
        Bucket=bucket, Key="k", ObjectAttributes=["ObjectParts"], MaxParts=1, PartNumberMarker=1
    )["ObjectParts"]
    assert (
        [p["PartNumber"] for p in page["Parts"]],
        page["IsTruncated"],
        page["NextPartNumberMarker"],
    ) == ([2], True, 2)
    assert set(
        s3.get_object_attributes(Bucket=bucket, Key="k", ObjectAttributes=["ObjectSize"])
    ) == {"ResponseMetadata", "LastModified", "ObjectSize"}


def test_the_null_version_is_returned_once_versioning_was_enabled(s3, bucket):
    assert "VersionId" not in s3.put_object(Bucket=bucket, Key="old", Body=b"1")
    assert "VersionId" not in s3.head_object(Bucket=bucket, Key="old")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert s3.head_object(Bucket=bucket, Key="old")["VersionId"] == "null"
    assert s3.get_object(Bucket=bucket, Key="old")["VersionId"] == "null"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    # S3 returns the null version's id for a copy, but not for an upload.
    assert "VersionId" not in s3.put_object(Bucket=bucket, Key="new", Body=b"2")
    copied = s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/old")
    assert (copied["VersionId"], copied.get("CopySourceVersionId")) == ("null", None)


def test_a_delete_with_an_etag_reports_a_missing_key(s3, bucket):
    with refused("NoSuchKey", 404):
        s3.delete_object(Bucket=bucket, Key="k", IfMatch='"098f6bcd4621d373cade4e832627b4f6"')
    s3.delete_object(Bucket=bucket, Key="k")
