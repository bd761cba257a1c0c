"""Volumes, and quotas of volumes and buckets."""

import json

import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE
from support import body_of, keys_in, refused


@pytest.fixture
def tenant(server):
    """The id and the S3 client of a new account. The account has its own volume, with the same
    name."""
    id = new_name("tenant")
    shown = json.loads(server.admin_command("account", "create", id, "--volume", id).stdout)
    return id, boto(server.endpoint, (shown["access_key"], shown["secret_key"]))


def quota(server, target, *limits):
    """Sets the limits, if any, and returns the quota and usage."""
    words = ["set", target, *limits] if limits else ["show", target]
    shown = json.loads(server.admin_command("quota", *words).stdout)
    assert shown["id"] == target
    return shown


def used(server, target):
    usage = quota(server, target)["usage"]
    return usage["bytes"], usage["objects"]


def complaint(server, *words, **options):
    done = server.admin_command(*words, check=False, **options)
    assert done.returncode == 1, done.stdout
    return done.stderr


def test_a_bucket_takes_no_more_than_its_quota(server, s3, bucket):
    target = f"s3v/{bucket}"
    quota(server, target, "--bytes", "100", "--objects", "3")
    s3.put_object(Bucket=bucket, Key="first", Body=b"x" * 80)
    with refused("QuotaExceeded", 403) as caught:
        s3.put_object(Bucket=bucket, Key="second", Body=b"x" * 21)
    message = caught.value.response["Error"]["Message"]
    assert "bucket" in message and "100 bytes" in message and "80 are used" in message, message
    # A copy counts in full, although it shares the stored bytes with its source.
    with refused("QuotaExceeded", 403):
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/first")
    # An overwrite changes the usage only by the difference in size.
    s3.put_object(Bucket=bucket, Key="first", Body=b"y" * 100)
    assert body_of(s3, bucket, "first") == b"y" * 100
    s3.put_object(Bucket=bucket, Key="first", Body=b"y")
    s3.put_object(Bucket=bucket, Key="second", Body=b"")
    s3.put_object(Bucket=bucket, Key="third", Body=b"")
    with refused("QuotaExceeded", 403) as caught:
        s3.put_object(Bucket=bucket, Key="fourth", Body=b"")
    assert "3 objects" in caught.value.response["Error"]["Message"]
    assert used(server, target) == (1, 3)
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["first", "second", "third"]


def test_deletes_work_above_a_lowered_quota(server, s3, bucket):
    target = f"s3v/{bucket}"
    for key in ("a", "b"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x" * 50)
    assert quota(server, target, "--bytes", "10")["usage"] == {"bytes": 100, "objects": 2}
    with refused("QuotaExceeded", 403):
        s3.put_object(Bucket=bucket, Key="c", Body=b"x")
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}, {"Key": "b"}]})
    s3.put_object(Bucket=bucket, Key="c", Body=b"x" * 10)
    # Limits that are not mentioned stay unchanged, and `none` removes one.
    assert quota(server, target, "--objects", "7")["quota"] == {"bytes": 10, "objects": 7}
    assert quota(server, target, "--bytes", "none")["quota"] == {"bytes": None, "objects": 7}
    s3.put_object(Bucket=bucket, Key="c", Body=b"x" * 1000)


def test_versions_and_parts_count(server, s3, bucket):
    target = f"s3v/{bucket}"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for size in (10, 20):
        s3.put_object(Bucket=bucket, Key="k", Body=b"x" * size)
    s3.delete_object(Bucket=bucket, Key="k")
    assert used(server, target) == (30, 2)
    upload = s3.create_multipart_upload(Bucket=bucket, Key="big")["UploadId"]
    for number in (1, 2):
        s3.upload_part(
            Bucket=bucket, Key="big", UploadId=upload, PartNumber=number, Body=b"x" * 100
        )
    assert used(server, target) == (230, 2)
    quota(server, target, "--bytes", "300")
    with refused("QuotaExceeded", 403):
        s3.upload_part(Bucket=bucket, Key="big", UploadId=upload, PartNumber=3, Body=b"x" * 100)
    s3.abort_multipart_upload(Bucket=bucket, Key="big", UploadId=upload)
    for version in s3.list_object_versions(Bucket=bucket)["Versions"]:
        s3.delete_object(Bucket=bucket, Key="k", VersionId=version["VersionId"])
    assert used(server, target) == (0, 0)


def test_the_buckets_of_a_volume_share_its_quota(server, tenant):
    volume, client = tenant
    quota(server, volume, "--bytes", "100")
    for bucket in ("one", "two"):
        client.create_bucket(Bucket=bucket)
        client.put_object(Bucket=bucket, Key="k", Body=b"x" * 40)
    with refused("QuotaExceeded", 403) as caught:
        client.put_object(Bucket="two", Key="more", Body=b"x" * 21)
    assert "volume" in caught.value.response["Error"]["Message"]
    assert used(server, volume) == (80, 2)
    quota(server, f"{volume}/one", "--bytes", "60")
    assert "LimitExceeded" in complaint(server, "quota", "set", f"{volume}/two", "--bytes", "41")
    assert "LimitExceeded" in complaint(server, "quota", "set", volume, "--bytes", "59")
    client.delete_object(Bucket="one", Key="k")
    client.delete_bucket(Bucket="one")
    quota(server, f"{volume}/two", "--bytes", "100")
    assert used(server, volume) == (40, 1)


def test_administrators_manage_volumes(server):
    name = new_name("volume")
    made = json.loads(
        server.admin_command("volume", "create", name, "--owner", ALICE.id, "--objects", "5").stdout
    )
    assert (made["id"], made["owner"], made["quota"]) == (
        name,
        ALICE.id,
        {"bytes": None, "objects": 5},
    )
    assert made["usage"] == {"bytes": 0, "objects": 0}
    assert "EntityAlreadyExists" in complaint(server, "volume", "create", name)
    listed = json.loads(server.admin_command("volume", "list").stdout)
    assert {"s3v", name} <= {volume["id"] for volume in listed}
    # The owner sees the volume, but cannot change it.
    seen = json.loads(
        server.admin_command("volume", "list", "--owner", ALICE.id, keys=keys_of(ALICE)).stdout
    )
    assert name in [volume["id"] for volume in seen]
    for words in (
        ["volume", "delete", name],
        ["volume", "create", new_name("volume")],
        ["quota", "set", name, "--bytes", "1"],
    ):
        assert "AccessDenied" in complaint(server, *words, keys=keys_of(ALICE)), words
    assert "InvalidArgument" in complaint(server, "volume", "delete", "s3v")
    server.admin_command("volume", "delete", name)
    assert "NoSuchEntity" in complaint(server, "volume", "info", name)


def test_a_volume_with_a_bucket_or_an_account_cannot_be_deleted(server, tenant):
    volume, client = tenant
    client.create_bucket(Bucket="data")
    assert "DeleteConflict" in complaint(server, "volume", "delete", volume)
    client.delete_bucket(Bucket="data")
    assert "the volume is still assigned to accounts" in complaint(
        server, "volume", "delete", volume
    )
    server.admin_command("account", "delete", volume)
    assert "NoSuchEntity" in complaint(server, "volume", "info", volume)
