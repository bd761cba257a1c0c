"""Assertions that many tests share."""

import contextlib
import re

import pytest
from botocore.exceptions import ClientError


@contextlib.contextmanager
def refused(code, status=None):
    """Checks that the client call in the `with` block fails with this S3 code and, if given,
    status."""
    with pytest.raises(ClientError) as caught:
        yield caught
    error = caught.value.response
    assert error["Error"]["Code"] == code, error
    if status is not None:
        assert error["ResponseMetadata"]["HTTPStatusCode"] == status, error


def assert_error(response, status, code):
    """Checks that a raw response is this error and that its XML has all elements of an S3 error.

    `code` can be several codes if S3 does not define which of two errors to report. Returns the
    root of the XML.
    """
    codes = (code,) if isinstance(code, str) else code
    assert (response.status, response.code) in [(status, c) for c in codes], (
        f"expected {status} {code}, got {response}"
    )
    assert response.header("content-type") == "application/xml", str(response)
    root = response.xml
    assert root.findtext("Message"), str(response)
    assert root.findtext("RequestId") == response.header("x-amz-request-id"), str(response)
    assert response.body.startswith(b'<?xml version="1.0" encoding="UTF-8"?>'), str(response)
    return root


def keys_in(page):
    return [entry["Key"] for entry in page.get("Contents", [])]


def prefixes_in(page):
    return [entry["Prefix"] for entry in page.get("CommonPrefixes", [])]


def body_of(client, bucket, key, **more):
    return client.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def absent(client, bucket, key):
    """Returns whether listings omit this key. Fails if HEAD finds it."""
    with refused("404", 404):
        client.head_object(Bucket=bucket, Key=key)
    return key not in keys_in(client.list_objects_v2(Bucket=bucket, Prefix=key))


HTTP_DATE = re.compile(
    r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d (Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) \d{4} \d\d:\d\d:\d\d GMT"
)
ISO_DATE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")
