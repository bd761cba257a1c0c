"""S3 clients and Ozone's clients see the same files, byte for byte."""

import concurrent.futures
import random

import pytest
from botocore.handlers import validate_bucket_name

from conftest import SERVICE, new_name
from harness.clients import boto
from harness.server import ROOT_KEYS

MIB = 1 << 20


def keys_in(s3, place):
    """Returns the keys of the files in a directory, relative to that directory."""
    pages = s3.get_paginator("list_objects_v2").paginate(
        Bucket=place.bucket, Prefix=f"{place.name}/"
    )
    keys = [
        entry["Key"].removeprefix(f"{place.name}/")
        for page in pages
        for entry in page.get("Contents", [])
    ]
    return [key for key in keys if key and not key.endswith("/")]


def body_of(s3, place, path, **more):
    return s3.get_object(Bucket=place.bucket, Key=f"{place.name}/{path}", **more)["Body"].read()


def test_both_read_what_the_other_wrote(place, s3):
    data = random.Random(1).randbytes(21 * MIB + 11)
    place.write("dir/from-hadoop", data)
    s3.put_object(Bucket=place.bucket, Key=f"{place.name}/dir/from-s3", Body=data)
    assert body_of(s3, place, "dir/from-hadoop") == place.read("dir/from-s3") == data
    assert (
        body_of(s3, place, "dir/from-hadoop", Range=f"bytes={16 * MIB - 5}-{16 * MIB + 5}")
        == data[16 * MIB - 5 : 16 * MIB + 6]
    )
    assert keys_in(s3, place) == ["dir/from-hadoop", "dir/from-s3"]
    assert place.tree() == ["dir", "dir/from-hadoop", "dir/from-s3"]


def test_both_see_what_the_other_renames_and_deletes(place, s3):
    place.write("a/file", "1")
    s3.put_object(Bucket=place.bucket, Key=f"{place.name}/a/other", Body=b"2")
    place.hdfs("-mv", place / "a", place / "b")
    assert keys_in(s3, place) == ["b/file", "b/other"]
    s3.delete_object(Bucket=place.bucket, Key=f"{place.name}/b/file")
    assert place.hdfs("-ls", "-C", place / "b").lines == [place / "b/other"]
    place.hdfs("-rm", "-r", place / "b")
    assert keys_in(s3, place) == []


def test_a_multipart_upload_is_one_file(place, s3):
    name = {"Bucket": place.bucket, "Key": f"{place.name}/large"}
    parts = [random.Random(number).randbytes(5 * MIB + number) for number in range(3)]
    upload = s3.create_multipart_upload(**name)["UploadId"]
    done = [
        {
            "PartNumber": number,
            "ETag": s3.upload_part(**name, UploadId=upload, PartNumber=number, Body=part)["ETag"],
        }
        for number, part in enumerate(parts, 1)
    ]
    s3.complete_multipart_upload(**name, UploadId=upload, MultipartUpload={"Parts": done})
    assert place.read("large") == b"".join(parts)


def test_files_in_an_encrypted_bucket_are_encrypted(place, s3):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(
        Bucket=place.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]}
    )
    try:
        data = random.Random(2).randbytes(33 * MIB + 1)
        place.write("secret", data)
    finally:
        s3.delete_bucket_encryption(Bucket=place.bucket)
    assert (
        s3.head_object(Bucket=place.bucket, Key=f"{place.name}/secret")["ServerSideEncryption"]
        == "AES256"
    )
    assert place.read("secret") == body_of(s3, place, "secret") == data


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "place", [("2.2.0", "ofs", "fso"), ("2.2.0", "ofs", "flat")], ids="-".join, indirect=True
)
def test_a_directory_can_have_more_files_than_a_page(place, s3):
    """Clients request 1,024 entries at a time, and the OM returns at most 1,000."""
    names = [f"{number:04}" for number in range(2100)]

    def write(name):
        s3.put_object(Bucket=place.bucket, Key=f"{place.name}/many/{name}", Body=b"x")

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(write, names))
    assert place.hdfs("-ls", "-C", place / "many").lines == [
        place / f"many/{name}" for name in names
    ]
    place.hdfs("-mv", place / "many", place / "moved")
    assert keys_in(s3, place) == [f"moved/{name}" for name in names]
    place.hdfs("-rm", "-r", place / "moved")
    assert place.tree() == []


def test_other_volumes_are_reached_by_their_names(admin, server, tmp_path):
    volume = new_name("volume")
    admin.hdfs("-mkdir", "-p", f"ofs://{SERVICE}/{volume}/bucket")
    (tmp_path / "file").write_text("hello")
    admin.hdfs("-put", tmp_path / "file", f"ofs://{SERVICE}/{volume}/bucket/file")
    client = boto(server.endpoint, ROOT_KEYS)
    # The name contains a colon, which boto3 would refuse.
    client.meta.events.unregister("before-parameter-build.s3", validate_bucket_name)
    assert client.get_object(Bucket=f"{volume}:bucket", Key="file")["Body"].read() == b"hello"
