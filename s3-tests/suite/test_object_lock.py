"""Object lock: locked versions cannot be deleted."""

import base64
import datetime
import hashlib

import pytest

from harness.wire import Request, path_of
from support import assert_error, refused


@pytest.fixture
def locked(s3, bucket):
    name = f"{bucket}-locked"
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    return name


def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0) + datetime.timedelta(
        days=days
    )


def test_a_locked_version_cannot_be_deleted_until_its_lock_is_removed(s3, locked):
    until = in_days(1)
    put = s3.put_object(
        Bucket=locked,
        Key="k",
        Body=b"x",
        ObjectLockMode="GOVERNANCE",
        ObjectLockRetainUntilDate=until,
        ObjectLockLegalHoldStatus="ON",
    )
    head = s3.head_object(Bucket=locked, Key="k")
    assert (
        head["ObjectLockMode"],
        head["ObjectLockRetainUntilDate"],
        head["ObjectLockLegalHoldStatus"],
    ) == ("GOVERNANCE", until, "ON")
    version = put["VersionId"]
    with refused("AccessDenied", 403):
        s3.delete_object(Bucket=locked, Key="k", VersionId=version, BypassGovernanceRetention=True)
    s3.put_object_legal_hold(Bucket=locked, Key="k", LegalHold={"Status": "OFF"})
    assert s3.get_object_legal_hold(Bucket=locked, Key="k")["LegalHold"] == {"Status": "OFF"}
    with refused("AccessDenied", 403):
        s3.delete_object(Bucket=locked, Key="k", VersionId=version)
    failed = s3.delete_objects(
        Bucket=locked, Delete={"Objects": [{"Key": "k", "VersionId": version}]}
    )["Errors"]
    assert [(e["Code"], e["VersionId"]) for e in failed] == [("AccessDenied", version)]
    s3.delete_object(Bucket=locked, Key="k", VersionId=version, BypassGovernanceRetention=True)
    s3.delete_bucket(Bucket=locked)


def test_the_bucket_s_default_retention_applies_to_new_objects(s3, locked):
    configuration = {
        "ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}},
    }
    s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=configuration)
    assert (
        s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"] == configuration
    )
    upload = s3.create_multipart_upload(Bucket=locked, Key="parts")["UploadId"]
    part = s3.upload_part(Bucket=locked, Key="parts", UploadId=upload, PartNumber=1, Body=b"x")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(Bucket=locked, Key="parts", UploadId=upload, MultipartUpload=parts)
    s3.put_object(Bucket=locked, Key="whole", Body=b"x")
    s3.copy_object(Bucket=locked, Key="copy", CopySource=f"{locked}/whole")
    for key in ("parts", "whole", "copy"):
        retention = s3.get_object_retention(Bucket=locked, Key=key)["Retention"]
        assert retention["Mode"] == "COMPLIANCE" and in_days(0.9) < retention[
            "RetainUntilDate"
        ] <= in_days(1.01), key
    with refused("AccessDenied", 403):
        s3.put_object_retention(
            Bucket=locked,
            Key="whole",
            BypassGovernanceRetention=True,
            Retention={"Mode": "COMPLIANCE", "RetainUntilDate": in_days(0.5)},
        )
    s3.put_object_retention(
        Bucket=locked, Key="whole", Retention={"Mode": "COMPLIANCE", "RetainUntilDate": in_days(2)}
    )


def test_locks_need_a_bucket_with_object_lock(s3, bucket):
    with refused("InvalidRequest", 400):
        s3.put_object(Bucket=bucket, Key="k", Body=b"x", ObjectLockLegalHoldStatus="ON")
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    for call in (
        lambda: s3.put_object_legal_hold(Bucket=bucket, Key="k", LegalHold={"Status": "ON"}),
        lambda: s3.get_object_retention(Bucket=bucket, Key="k"),
    ):
        with refused("InvalidRequest", 400):
            call()
    with refused("ObjectLockConfigurationNotFoundError", 404):
        s3.get_object_lock_configuration(Bucket=bucket)
    with refused("InvalidBucketState", 409):
        s3.put_object_lock_configuration(
            Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
        )


def test_versioning_cannot_be_suspended_in_a_bucket_with_object_lock(s3, locked):
    with refused("InvalidBucketState", 409):
        s3.put_bucket_versioning(Bucket=locked, VersioningConfiguration={"Status": "Suspended"})


def test_a_locked_upload_needs_a_checksum(send, locked):
    def put(*headers):
        lock = ("x-amz-object-lock-legal-hold", "ON")
        return send(Request("PUT", path_of(locked, "k"), headers=[lock, *headers], body=b"x"))

    assert "Content-MD5" in assert_error(put(), 400, "InvalidRequest").findtext("Message")
    md5 = base64.b64encode(hashlib.md5(b"x").digest()).decode()
    assert put(("content-md5", md5)).status == 200
