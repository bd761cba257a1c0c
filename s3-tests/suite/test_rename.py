"""RenameObject is atomic, moves no bytes, and works in every bucket."""

import json

from support import absent, body_of, keys_in, refused


def test_a_rename_keeps_everything_but_the_name(s3, bucket):
    s3.put_object(
        Bucket=bucket,
        Key="old name",
        Body=b"x" * 100_000,
        Metadata={"a": "1"},
        ContentType="text/plain",
        Tagging="t=1",
    )
    before = s3.head_object(Bucket=bucket, Key="old name")
    s3.rename_object(Bucket=bucket, Key="new/é", RenameSource="old%20name")
    absent(s3, bucket, "old name")
    after = s3.get_object(Bucket=bucket, Key="new/é")
    assert after["Body"].read() == b"x" * 100_000
    for name in ("ETag", "Metadata", "ContentType", "LastModified"):
        assert after[name] == before[name], name
    assert s3.get_object_tagging(Bucket=bucket, Key="new/é")["TagSet"] == [
        {"Key": "t", "Value": "1"}
    ]
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["new/é"]


def test_conditions_can_apply_to_source_and_destination(s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="a", Body=b"a")["ETag"]
    s3.put_object(Bucket=bucket, Key="b", Body=b"b")
    other = '"' + "0" * 32 + '"'
    # The error names the condition. Clients that rename files need to know which one failed.
    for wrong, name in (
        ({"DestinationIfNoneMatch": "*"}, "If-None-Match"),
        ({"DestinationIfMatch": etag}, "If-Match"),
        ({"SourceIfMatch": other}, "x-amz-rename-source-If-Match"),
        ({"SourceIfNoneMatch": etag}, "x-amz-rename-source-If-None-Match"),
        ({"SourceIfMatch": etag, "DestinationIfNoneMatch": "*"}, "If-None-Match"),
    ):
        with refused("PreconditionFailed", 412) as caught:
            s3.rename_object(Bucket=bucket, Key="b", RenameSource="a", **wrong)
        assert caught.value.response["Error"]["Condition"] == name
    with refused("NoSuchKey", 404):
        s3.rename_object(Bucket=bucket, Key="b", RenameSource="c")
    with refused("InvalidRequest", 400):
        s3.rename_object(Bucket=bucket, Key="a", RenameSource="a")
    s3.rename_object(Bucket=bucket, Key="b", RenameSource="/a", SourceIfMatch=etag)
    assert body_of(s3, bucket, "b") == b"a"
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["b"]


def test_the_source_is_a_key_without_a_bucket(s3, bucket):
    for key in ("q", f"{bucket}/q"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    s3.rename_object(Bucket=bucket, Key="x", RenameSource=f"/{bucket}/q")
    assert body_of(s3, bucket, "x") == f"{bucket}/q".encode()
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["q", "x"]


def test_a_client_token_prevents_a_second_rename(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"first")
    s3.rename_object(Bucket=bucket, Key="b", RenameSource="a", ClientToken="once")
    s3.put_object(Bucket=bucket, Key="a", Body=b"second")
    s3.rename_object(Bucket=bucket, Key="b", RenameSource="a", ClientToken="once")
    assert (body_of(s3, bucket, "a"), body_of(s3, bucket, "b")) == (b"second", b"first")


def test_a_client_token_is_valid_for_one_request(s3, bobs, bucket):
    for key in ("a", "b"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    s3.rename_object(Bucket=bucket, Key="x", RenameSource="a", ClientToken="T")
    for other in (
        {"Key": "y", "RenameSource": "b"},
        {"Key": "x", "RenameSource": "a", "DestinationIfNoneMatch": "*"},
        {"Key": "x", "RenameSource": "a", "SourceIfMatch": '"0"'},
    ):
        with refused("IdempotencyParameterMismatch", 400):
            s3.rename_object(Bucket=bucket, ClientToken="T", **other)
    s3.rename_object(Bucket=bucket, Key="x", RenameSource="a", ClientToken="T")
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["b", "x"]
    # Client tokens belong to an account, so another account can use the same token for another
    # request.
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"],
    }
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    )
    bobs.rename_object(Bucket=bucket, Key="y", RenameSource="b", ClientToken="T")
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == ["x", "y"]


def test_old_versions_stay_under_the_old_name(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="a", Body=b"x")["VersionId"]
    s3.rename_object(Bucket=bucket, Key="b", RenameSource="a")
    assert body_of(s3, bucket, "b") == b"x"
    assert body_of(s3, bucket, "a", VersionId=old) == b"x"
    absent(s3, bucket, "a")
