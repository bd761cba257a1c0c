"""Runs the storage services from the compose files of ten applications that bundled MinIO.

The files are not part of this repository. `APPLICATIONS` names a directory with a checkout of each
project; docs/from-minio.md links to the tested commits. Only the images and the published ports are
replaced. The applications themselves do not run: each test makes the S3 calls of one of them, with
its host name and keys.
"""

import base64
import hashlib
import io
import os
import pathlib
import shutil
import socket

import minio
import pytest
import urllib3
import yaml
from botocore.auth import AUTH_TYPE_MAPS, S3SigV4Auth, S3SigV4QueryAuth
from botocore.exceptions import ClientError
from minio.commonconfig import CopySource

from conftest import wait_for
from harness.clients import boto
from harness.server import free_port, wait_until

CHECKOUTS = pathlib.Path(os.environ["APPLICATIONS"])
PART = 5 << 20
SMALL, LARGE = os.urandom(3000), os.urandom(2 * PART + 1)


@pytest.fixture
def start(podman, minio_images, tmp_path, monkeypatch):
    """Starts the server of a compose file, and the service `setup` that creates its buckets."""
    copy = tmp_path / "compose.yaml"

    def run(path, server="minio", setup=None, port=9000, **variables):
        original, published = CHECKOUTS / path, free_port()
        document = yaml.safe_load(original.read_text())
        services = {
            name: document["services"][name] | {"image": image}
            for name, image in zip((server, setup), minio_images)
            if name
        }
        services[server]["ports"] = [f"127.0.0.1:{published}:{port}"]
        copy.write_text(yaml.safe_dump(document | {"services": services}))
        for name in (".env.example", ".env"):
            if original.with_name(name).exists():
                shutil.copy(original.with_name(name), tmp_path / ".env")
        podman.run("--file", copy, "up", "--detach", program="podman-compose", **variables)
        wait_for(f"http://127.0.0.1:{published}")
        label = f"label=com.docker.compose.service={server}"
        podman.run("healthcheck", "run", podman.run("ps", "-q", "--filter", label).stdout.strip())
        # Clients use the names of the compose network, which this machine cannot resolve.
        resolve = socket.getaddrinfo
        monkeypatch.setattr(
            socket,
            "getaddrinfo",
            lambda _host, _port, *rest: resolve("127.0.0.1", published, *rest),
        )

    yield run
    podman.run("pod", "rm", "--all", "--force", "--time", "0")
    podman.run("volume", "prune", "--force")
    podman.run("network", "prune", "--force")


def http(method, url, **options):
    with urllib3.PoolManager(retries=False) as pool:
        return pool.request(method, url, **options)


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def listed(s3, bucket, prefix=""):
    found = s3.list_objects_v2(Bucket=bucket, Prefix=prefix)
    return [entry["Key"] for entry in found.get("Contents", [])]


def delete_all(s3, bucket):
    objects = [{"Key": key} for key in listed(s3, bucket)]
    s3.delete_objects(Bucket=bucket, Delete={"Objects": objects, "Quiet": True})
    assert listed(s3, bucket) == []


def copy_in_parts(s3, bucket, source):
    """Builds an object from a copied and an uploaded part, and aborts a second upload."""

    def begin():
        target = {"Bucket": bucket, "Key": source + ".parts"}
        return target | {"UploadId": s3.create_multipart_upload(**target)["UploadId"]}

    upload = begin()
    s3.upload_part_copy(
        **upload,
        PartNumber=1,
        CopySource=f"{bucket}/{source}",
        CopySourceRange=f"bytes=0-{PART - 1}",
    )
    s3.upload_part(**upload, PartNumber=2, Body=SMALL)
    parts = [
        {"PartNumber": part["PartNumber"], "ETag": part["ETag"]}
        for part in s3.list_parts(**upload)["Parts"]
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert read(s3, bucket, upload["Key"]) == LARGE[:PART] + SMALL
    s3.abort_multipart_upload(**begin())
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_langfuse(start):
    start("langfuse/docker-compose.yml")
    s3, public = (
        boto(
            url,
            ("minio", "miniosecret"),
            region="auto",
            signature_version="s3v4",
            request_checksum_calculation="when_required",
        )
        for url in ("http://minio:9000", "http://localhost:9090")
    )
    s3.put_object(Bucket="langfuse", Key="events/1.json", Body=b"{}")
    assert listed(s3, "langfuse", "events/") == ["events/1.json"]
    s3.upload_fileobj(io.BytesIO(LARGE), "langfuse", "exports/1.csv")
    assert read(s3, "langfuse", "exports/1.csv") == LARGE

    # Its SDKs upload media with a link that fixes the type, the length and the checksum.
    media = {"Bucket": "langfuse", "Key": "media/1.png"}
    digest = base64.b64encode(hashlib.sha256(SMALL).digest()).decode()
    link = public.generate_presigned_url(
        "put_object",
        media | {"ContentType": "image/png", "ContentLength": len(SMALL), "ChecksumSHA256": digest},
    )
    headers = {"content-type": "image/png", "x-amz-checksum-sha256": digest}
    assert http("PUT", link, body=SMALL, headers=headers).status == 200
    assert http("PUT", link, body=SMALL[::-1], headers=headers).status == 400
    assert http("GET", public.generate_presigned_url("get_object", media)).data == SMALL
    delete_all(s3, "langfuse")


def test_supabase(start):
    keys = ("supa-storage", "secret1234")
    start(
        "supabase/docker/docker-compose.s3.yml",
        setup="minio-createbucket",
        MINIO_ROOT_USER=keys[0],
        MINIO_ROOT_PASSWORD=keys[1],
        GLOBAL_S3_BUCKET="stub",
    )
    s3 = boto("http://minio:9000", keys, region="stub", signature_version="s3v4")
    wait_until(lambda: s3.list_buckets()["Buckets"], 30, "the second container creates the bucket")
    key = "stub/avatars/my cat.png/1"
    s3.upload_fileobj(io.BytesIO(LARGE), "stub", key, {"CacheControl": "max-age=3600"})
    head = s3.head_object(Bucket="stub", Key=key)
    assert head["CacheControl"] == "max-age=3600"
    with pytest.raises(ClientError, match="304"):
        read(s3, "stub", key, IfNoneMatch=head["ETag"])
    s3.copy_object(Bucket="stub", Key="stub/copy", CopySource=f"stub/{key}")
    link = s3.generate_presigned_url("get_object", {"Bucket": "stub", "Key": "stub/copy"})
    assert http("GET", link).data == LARGE
    copy_in_parts(s3, "stub", key)
    delete_all(s3, "stub")


def test_milvus(start):
    start("milvus/deployments/docker/standalone/docker-compose.yml")
    client = minio.Minio("minio:9000", "minioadmin", "minioadmin", secure=False)
    assert not client.bucket_exists("a-bucket")
    client.make_bucket("a-bucket")
    key = "files/insert_log/1/2"
    client.put_object("a-bucket", key, io.BytesIO(LARGE), len(LARGE))
    assert client.stat_object("a-bucket", key).size == len(LARGE)
    assert client.get_object("a-bucket", key, offset=10, length=20).data == LARGE[10:30]
    [folder] = client.list_objects("a-bucket", "files/")
    assert folder.object_name == "files/insert_log/"
    client.remove_object("a-bucket", key)
    with pytest.raises(minio.S3Error, match="NoSuchKey"):
        client.stat_object("a-bucket", key)


def test_ragflow(start):
    start("ragflow/docker/docker-compose-base.yml")
    client = minio.Minio("minio:9000", "rag_flow", "infini_rag_flow", secure=False)
    # Each knowledge base has its own bucket.
    bucket, key = os.urandom(16).hex(), "年度报告 (1).pdf"
    assert not client.bucket_exists(bucket)
    client.make_bucket(bucket)
    client.put_object(bucket, key, io.BytesIO(LARGE), len(LARGE))
    client.copy_object(bucket, "copy.pdf", CopySource(bucket, key))
    assert client.get_object(bucket, "copy.pdf").data == LARGE
    assert http("GET", client.get_presigned_url("GET", bucket, key)).data == LARGE
    for entry in client.list_objects(bucket, recursive=True):
        client.remove_object(bucket, entry.object_name)
    client.remove_bucket(bucket)
    assert client.list_buckets() == []


def test_plane(start, monkeypatch):
    start("plane/docker-compose-local.yml", server="plane-minio")
    # Plane's region is empty. boto3's own signers accept that, but those from awscrt do not.
    monkeypatch.setitem(AUTH_TYPE_MAPS, "s3v4", S3SigV4Auth)
    monkeypatch.setitem(AUTH_TYPE_MAPS, "s3v4-query", S3SigV4QueryAuth)
    s3 = boto(
        "http://localhost:9000", ("access-key", "secret-key"), region="", signature_version="s3v4"
    )
    s3.head_bucket(Bucket="uploads")

    # The browser uploads with a form, from another origin. Plane sets no CORS rules.
    key, kind = "workspace/1-logo.png", {"Content-Type": "image/png"}
    form = s3.generate_presigned_post(
        "uploads",
        key,
        kind,
        [{"bucket": "uploads"}, ["content-length-range", 1, len(SMALL)], kind, {"key": key}],
    )
    page = {"origin": "http://localhost:3000"}
    asked = http("OPTIONS", form["url"], headers=page | {"access-control-request-method": "POST"})
    sent = http("POST", form["url"], headers=page, fields=form["fields"] | {"file": ("a", SMALL)})
    assert (asked.status, sent.status) == (200, 204)
    assert [each.headers["access-control-allow-origin"] for each in (asked, sent)] == ["*", "*"]

    assert s3.head_object(Bucket="uploads", Key=key)["ContentType"] == "image/png"
    s3.copy_object(Bucket="uploads", Key="copy", CopySource=f"uploads/{key}")
    disposition = "inline; filename*=UTF-8''my%20logo.png"
    shown = http(
        "GET",
        s3.generate_presigned_url(
            "get_object",
            {"Bucket": "uploads", "Key": "copy", "ResponseContentDisposition": disposition},
        ),
    )
    assert (shown.data, shown.headers["content-disposition"]) == (SMALL, disposition)
    delete_all(s3, "uploads")


def test_lakefs(start):
    start("lakeFS/test/lakefsfs_contract/docker-compose.yaml")
    s3, bucket = boto("http://s3.local.lakefs.io:9000", ("minio", "minio123")), "test-bucket"
    s3.create_bucket(Bucket=bucket)
    assert s3.head_bucket(Bucket=bucket)["BucketRegion"] == "us-east-1"
    s3.put_object(Bucket=bucket, Key="data/1", Body=LARGE)
    s3.copy_object(Bucket=bucket, Key="data/2", CopySource=f"{bucket}/data/1")
    assert read(s3, bucket, "data/2", Range="bytes=5-9") == LARGE[5:10]
    assert listed(s3, bucket, "data/") == ["data/1", "data/2"]
    copy_in_parts(s3, bucket, "data/1")


def test_loki(start):
    start("loki/examples/getting-started/docker-compose.yaml")
    s3 = boto("http://minio:9000", ("loki", "supersecret"), region="dummy")
    assert listed(s3, "loki-ruler", "rules/") == []
    with pytest.raises(ClientError, match="NoSuchKey"):
        read(s3, "loki-data", "loki_cluster_seed.json")
    chunk = "tenant1/9a5c/18c1:18c2:7f"
    for key in (chunk, "index/index_19700/1.tsdb.gz"):
        s3.put_object(Bucket="loki-data", Key=key, Body=SMALL, StorageClass="STANDARD")
    tables = s3.list_objects_v2(Bucket="loki-data", Prefix="index/", Delimiter="/")
    assert tables["CommonPrefixes"] == [{"Prefix": "index/index_19700/"}]
    assert s3.head_object(Bucket="loki-data", Key=chunk)["ContentLength"] == len(SMALL)
    assert read(s3, "loki-data", chunk, Range="bytes=0-99") == SMALL[:100]
    s3.delete_object(Bucket="loki-data", Key=chunk)
    assert listed(s3, "loki-data", "tenant1/") == []


def test_tempo(start):
    start("tempo/example/docker-compose/distributed/docker-compose.yaml")
    client = minio.Minio("minio:9000", "tempo", "supersecret", secure=False)
    data, meta, compacted = (
        f"single-tenant/1/{name}" for name in ("data.parquet", "meta.json", "meta.compacted.json")
    )
    client.put_object("tempo", data, io.BytesIO(LARGE), -1, part_size=PART)
    client.put_object("tempo", meta, io.BytesIO(b"{}"), 2)
    [tenant] = client.list_objects("tempo", use_api_v1=True)
    assert tenant.object_name == "single-tenant/"
    assert client.get_object("tempo", data, offset=len(LARGE) - 8, length=8).data == LARGE[-8:]
    client.copy_object("tempo", compacted, CopySource("tempo", meta))
    client.remove_object("tempo", meta)
    found = client.list_objects("tempo", recursive=True, start_after="single-tenant/0")
    assert [entry.object_name for entry in found] == [data, compacted]


def test_iceberg(start):
    start("docker-spark-iceberg/docker-compose.yml", setup="mc")
    url = "http://warehouse.minio:9000/"
    wait_until(lambda: http("GET", url).status == 200, 30, "the second container opens the bucket")
    s3 = boto("http://minio:9000", ("admin", "password"), s3={"addressing_style": "virtual"})
    data, metadata = "nyc/taxis/data/day=2026-01-01/1.parquet", "nyc/taxis/metadata/1.json"
    with pytest.raises(ClientError, match="404"):
        s3.head_object(Bucket="warehouse", Key=metadata)
    s3.upload_fileobj(io.BytesIO(LARGE), "warehouse", data)
    s3.put_object(Bucket="warehouse", Key=metadata, Body=b"{}")
    assert read(s3, "warehouse", data, Range="bytes=-8") == LARGE[-8:]
    assert http("GET", url + metadata).data == b"{}"
    delete_all(s3, "warehouse")


def test_posthog(start):
    start("posthog/docker-compose.base.yml", server="objectstorage", port=19000)
    keys = ("object_storage_root_user", "object_storage_root_password")
    s3 = boto("http://objectstorage:19000", keys)
    for bucket in ("posthog", "ducklake-dev", "ai-blobs"):
        s3.head_bucket(Bucket=bucket)
    s3.put_object(Bucket="posthog", Key="recordings/2026-01-01/1", Body=SMALL)
    assert read(s3, "posthog", "recordings/2026-01-01/1") == SMALL
    days = s3.list_objects(Bucket="posthog", Prefix="recordings/", Delimiter="/")
    assert days["CommonPrefixes"] == [{"Prefix": "recordings/2026-01-01/"}]
    delete_all(s3, "posthog")
