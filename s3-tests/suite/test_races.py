"""Requests act on the object for which they were authorized, even if another object replaces it in
the meantime.

These tests provoke races, so they find a fault most of the time, but not always.
om/core/src/authorized_snapshot.rs tests the same behavior deterministically.
"""

import json
import threading
import time

import botocore.exceptions
import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, BOB
from harness.sigv4 import Signer
from harness.wire import Connection, Request, exchange, path_of
from support import body_of
from test_access import arn, set_policy, statement


def in_parallel(*turns, seconds=2):
    """Repeats all functions in parallel. Raises the first exception of any of them."""
    end, raised = time.monotonic() + seconds, []

    def again(turn):
        try:
            while time.monotonic() < end and not raised:
                turn()
        except Exception as error:
            raised.append(error)

    threads = [threading.Thread(target=again, args=(turn,)) for turn in turns]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if raised:
        raise raised[0]


def answer_or_none(call, allowed=("AccessDenied", "NoSuchKey", "OperationAborted")):
    """Returns the call's result, or None if the server refused it."""
    try:
        return call()
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] in allowed, error
        return None


@pytest.fixture
def copies(bobs):
    """Ways in which Bob can copy an object. Each returns the copy's ETag."""
    own = new_name()
    bobs.create_bucket(Bucket=own)
    upload = bobs.create_multipart_upload(Bucket=own, Key="parts")["UploadId"]

    def whole(bucket, key):
        return bobs.copy_object(Bucket=own, Key="whole", CopySource=f"{bucket}/{key}")[
            "CopyObjectResult"
        ]["ETag"]

    def part(bucket, key):
        answer = bobs.upload_part_copy(
            Bucket=own, Key="parts", UploadId=upload, PartNumber=1, CopySource=f"{bucket}/{key}"
        )
        return answer["CopyPartResult"]["ETag"]

    return {"whole": whole, "part": part}


@pytest.mark.parametrize("way", ["whole", "part"])
def test_a_copy_contains_the_object_that_was_authorized(bobs, s3, bucket, copies, way):
    """Permission to read an object does not extend to another object that replaces it before it is
    copied."""
    private = s3.put_object(Bucket=bucket, Key="k", Body=b"private")["ETag"]
    turn = iter(range(10**9))

    def write():
        if next(turn) % 2:
            s3.put_object(Bucket=bucket, Key="k", Body=b"private")
        else:
            s3.put_object(Bucket=bucket, Key="k", Body=b"for all", ACL="public-read")

    taken = set()
    in_parallel(
        write, *[lambda: taken.add(answer_or_none(lambda: copies[way](bucket, "k")))] * 3, seconds=3
    )
    assert private not in taken and len(taken) == 2, taken


@pytest.mark.parametrize("way", ["whole", "part"])
def test_a_user_without_read_permission_cannot_copy_an_object_that_appears(
    bobs, s3, bucket, copies, way
):
    """A user who may list the bucket can see that a key is missing.

    If the object is created a moment later, the user must not be able to copy it.
    """
    set_policy(
        s3,
        bucket,
        statement(bucket, "s3:ListBucket", principal={"AWS": BOB.id}, resource=arn(bucket)),
    )
    turn = iter(range(10**9))

    def write():
        if next(turn) % 2:
            s3.put_object(Bucket=bucket, Key="k", Body=b"private")
        else:
            s3.delete_object(Bucket=bucket, Key="k")

    taken = set()
    in_parallel(write, lambda: taken.add(answer_or_none(lambda: copies[way](bucket, "k"))))
    assert taken == {None}, taken


def test_an_acl_is_set_on_the_object_that_was_authorized(server, s3, bucket):
    """Reuses connections, because the window between authorization and change is short."""
    turn, opened = iter(range(10**9)), set()

    def asking(keys):
        connection = Connection(server.endpoint)

        def ask(method, headers=(), body=b"", query=""):
            request = Request(method, path_of(bucket, "k"), query, list(headers), body)
            if keys:
                Signer(*keys_of(keys)).sign(request, server.endpoint)
            else:
                request.set("host", server.endpoint.removeprefix("http://"))
            connection.send(request.to_bytes())
            return connection.read_response(method)

        return ask

    hers = asking(ALICE)

    def write():
        if next(turn) % 2:
            hers("PUT", body=b"private")
        else:
            hers("PUT", [("x-amz-grant-full-control", f"id={BOB.id}")], b"Bob's to open")

    def opener():
        his, anybody_s = asking(BOB), asking(None)

        def open_and_read():
            if his("PUT", [("x-amz-acl", "public-read")], query="acl").status == 200:
                opened.add(anybody_s("GET").body)

        return open_and_read

    in_parallel(write, opener(), opener(), seconds=4)
    assert b"private" not in opened


def test_a_user_without_read_permission_cannot_rename_an_object_that_appears(server, s3, bucket):
    iam, name = boto(server.endpoint, keys_of(ALICE), service="iam"), new_name("user")
    iam.create_user(UserName=name)
    iam.put_user_policy(
        UserName=name,
        PolicyName="p",
        PolicyDocument=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Action": ["s3:PutObject", "s3:DeleteObject", "s3:ListBucket"],
                        "Resource": [arn(bucket), arn(bucket, "*")],
                    }
                ],
            }
        ),
    )
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    signer = Signer(pair["AccessKeyId"], pair["SecretAccessKey"])

    def write():
        s3.put_object(Bucket=bucket, Key="closed/k", Body=b"private")
        s3.delete_object(Bucket=bucket, Key="closed/k")

    answers = set()

    def rename():
        request = Request(
            "PUT", path_of(bucket, "open/k"), "renameObject", [("x-amz-rename-source", "closed/k")]
        )
        answers.add(exchange(server.endpoint, signer.sign(request, server.endpoint)).status)

    in_parallel(write, rename, rename)
    assert answers == {403, 404}, answers


def test_tags_are_set_on_the_object_that_was_authorized(server, s3, bucket):
    """Permission for objects with a certain tag does not include permission to add this tag to
    other objects."""
    iam, name = boto(server.endpoint, keys_of(ALICE), service="iam"), new_name("user")
    iam.create_user(UserName=name)
    iam.put_user_policy(
        UserName=name,
        PolicyName="p",
        PolicyDocument=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Action": ["s3:PutObjectTagging", "s3:GetObject"],
                        "Resource": arn(bucket, "*"),
                        "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "open"}},
                    }
                ],
            }
        ),
    )
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    client = boto(server.endpoint, (pair["AccessKeyId"], pair["SecretAccessKey"]))
    turn, read = iter(range(10**9)), set()

    def write():
        word = "closed" if next(turn) % 2 else "open"
        s3.put_object(Bucket=bucket, Key="k", Body=word.encode(), Tagging=f"class={word}")

    def tag_and_read():
        if (
            answer_or_none(
                lambda: client.put_object_tagging(
                    Bucket=bucket, Key="k", Tagging={"TagSet": [{"Key": "class", "Value": "open"}]}
                )
            )
            is not None
        ):
            read.add(answer_or_none(lambda: body_of(client, bucket, "k")))

    in_parallel(write, tag_and_read, tag_and_read, seconds=3)
    assert b"closed" not in read, read
