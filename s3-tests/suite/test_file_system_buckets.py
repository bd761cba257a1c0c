"""Buckets with the file system layout: their keys are paths in a tree of directories."""

import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE
from support import absent, body_of, keys_in, prefixes_in, refused

LAYOUT = "x-trioxide-bucket-layout"


def create(client, name, layout, **more):
    """Creates a bucket with the header that selects its layout, which boto3 does not know."""

    def add_layout(request, **_):
        request.headers[LAYOUT] = layout

    client.meta.events.register("before-sign.s3.CreateBucket", add_layout)
    try:
        client.create_bucket(Bucket=name, **more)
    finally:
        client.meta.events.unregister("before-sign.s3.CreateBucket", add_layout)


def layout_of(client, bucket):
    return client.head_bucket(Bucket=bucket)["ResponseMetadata"]["HTTPHeaders"][LAYOUT]


@pytest.fixture
def files(s3):
    """A new file system bucket that Alice owns."""
    name = new_name()
    create(s3, name, "file-system")
    return name


def test_a_header_selects_and_shows_the_layout(s3, bucket, files):
    assert (layout_of(s3, bucket), layout_of(s3, files)) == ("object-store", "file-system")
    with refused("InvalidArgument", 400):
        create(s3, new_name(), "flat")
    # The layout of an existing bucket cannot change.
    with refused("BucketAlreadyOwnedByYou", 409):
        create(s3, files, "object-store")
    s3.create_bucket(Bucket=files)
    assert layout_of(s3, files) == "file-system"


def test_the_configuration_sets_the_default_layout(new_server):
    server = new_server(config='[om]\nbucket_layout = "file-system"\n')
    server.start().wait_ready()
    client = boto(server.endpoint, keys_of(ALICE))
    client.create_bucket(Bucket="files")
    create(client, "flat", "object-store")
    assert (layout_of(client, "files"), layout_of(client, "flat")) == (
        "file-system",
        "object-store",
    )


def test_writing_an_object_creates_its_directories(s3, files):
    s3.put_object(Bucket=files, Key="a/b/c.txt", Body=b"c")
    s3.put_object(Bucket=files, Key="a/b.txt", Body=b"b")
    assert keys_in(s3.list_objects_v2(Bucket=files)) == ["a/", "a/b.txt", "a/b/", "a/b/c.txt"]
    assert body_of(s3, files, "a/b/c.txt") == b"c"
    assert body_of(s3, files, "a/b/") == b""
    page = s3.list_objects_v2(Bucket=files, Prefix="a/", Delimiter="/")
    assert (keys_in(page), prefixes_in(page)) == (["a/", "a/b.txt"], ["a/b/"])
    absent(s3, files, "a/b")


def test_a_name_is_either_a_file_or_a_directory(s3, files):
    s3.put_object(Bucket=files, Key="dir/file", Body=b"x")
    for key, body in (
        ("dir", b"x"),
        ("dir/", b"x"),
        ("dir/file/x", b"x"),
        ("dir/file/", b""),
        ("a//b", b"x"),
        ("/a", b"x"),
        ("a/../b", b"x"),
        ("./a", b"x"),
    ):
        with refused("InvalidRequest", 400):
            s3.put_object(Bucket=files, Key=key, Body=body)
    with refused("InvalidRequest", 400):
        s3.copy_object(Bucket=files, Key="dir", CopySource={"Bucket": files, "Key": "dir/file"})
    with refused("InvalidRequest", 400):
        s3.create_multipart_upload(Bucket=files, Key="dir/file/x")
    assert keys_in(s3.list_objects_v2(Bucket=files)) == ["dir/", "dir/file"]


def test_a_directory_is_renamed_with_everything_in_it(s3, files):
    for key in ("old/1", "old/sub/2", "other/3"):
        s3.put_object(Bucket=files, Key=key, Body=key.encode())
    for key in ("old/sub/new/", "missing/new/", "other/", "new"):
        with refused("InvalidRequest", 400):
            s3.rename_object(Bucket=files, Key=key, RenameSource="old/")
    s3.rename_object(Bucket=files, Key="other/new/", RenameSource="old/")
    assert keys_in(s3.list_objects_v2(Bucket=files)) == [
        "other/",
        "other/3",
        "other/new/",
        "other/new/1",
        "other/new/sub/",
        "other/new/sub/2",
    ]
    assert body_of(s3, files, "other/new/sub/2") == b"old/sub/2"
    absent(s3, files, "old/1")


def test_only_an_empty_directory_can_be_deleted(s3, files):
    s3.put_object(Bucket=files, Key="a/b/c", Body=b"c")
    # S3 returns 204 even if nothing was deleted.
    s3.delete_object(Bucket=files, Key="a/")
    assert keys_in(s3.list_objects_v2(Bucket=files)) == ["a/", "a/b/", "a/b/c"]
    with refused("BucketNotEmpty", 409):
        s3.delete_bucket(Bucket=files)
    # One multi-object delete can contain directories and their contents, in the order of a listing.
    listed = [{"Key": key} for key in keys_in(s3.list_objects_v2(Bucket=files))]
    deleted = s3.delete_objects(Bucket=files, Delete={"Objects": listed})
    assert "Errors" not in deleted
    assert keys_in(s3.list_objects_v2(Bucket=files)) == []
    s3.delete_bucket(Bucket=files)


def test_versioning_and_object_lock_are_refused(s3, files):
    with refused("InvalidRequest", 400) as caught:
        s3.put_bucket_versioning(Bucket=files, VersioningConfiguration={"Status": "Enabled"})
    assert (
        "file system layout do not support versioning" in caught.value.response["Error"]["Message"]
    )
    with refused("InvalidRequest", 400):
        s3.put_object_lock_configuration(
            Bucket=files, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
        )
    with refused("InvalidRequest", 400):
        create(s3, new_name(), "file-system", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=files, Key="a/b", Body=b"b")
    versions = s3.list_object_versions(Bucket=files)["Versions"]
    assert [(version["Key"], version["VersionId"]) for version in versions] == [
        ("a/", "null"),
        ("a/b", "null"),
    ]


def test_multipart_uploads_tags_and_metadata_work_as_in_other_buckets(s3, files):
    upload = s3.create_multipart_upload(
        Bucket=files, Key="a/big", Metadata={"m": "1"}, Tagging="t=1"
    )["UploadId"]
    part = s3.upload_part(
        Bucket=files, Key="a/big", UploadId=upload, PartNumber=1, Body=b"x" * 100_000
    )
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(Bucket=files, Key="a/big", UploadId=upload, MultipartUpload=parts)
    assert body_of(s3, files, "a/big") == b"x" * 100_000
    assert s3.head_object(Bucket=files, Key="a/big")["Metadata"] == {"m": "1"}
    s3.put_object_tagging(Bucket=files, Key="a/", Tagging={"TagSet": [{"Key": "t", "Value": "2"}]})
    # A directory keeps its tags when something is written into it.
    s3.put_object(Bucket=files, Key="a/small", Body=b"x")
    assert s3.get_object_tagging(Bucket=files, Key="a/")["TagSet"] == [{"Key": "t", "Value": "2"}]
