"""The OM stores small objects inline, in the same log entry as their names."""

import contextlib
import json
import os
import subprocess

import pytest

from cluster import Cluster
from conftest import keys_of
from drills.record import running
from harness import damage
from harness.clients import boto
from harness.server import ALICE, binary, http_get, wait_until
from harness.workload import MAX_INLINE
from support import absent, body_of, refused


def start(new_server, config=""):
    server = new_server(config=config)
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE), retries=8)
    s3.create_bucket(Bucket="bucket")
    return server, s3


def put(s3, key, size, bucket="bucket", **more):
    body = os.urandom(size)
    s3.put_object(Bucket=bucket, Key=key, Body=body, **more)
    return body


def is_on_datanode(server, body):
    return damage.find(server.data, body) is not None


def flip_bit(data, body):
    """Damages an inline object in the data directory of a stopped process."""
    tables = data / "om/namespace.redb"
    stored = tables.read_bytes()
    assert body in stored
    tables.write_bytes(stored.replace(body, bytes([body[0] ^ 1]) + body[1:]))


def metric(server, name):
    lines = http_get(server.admin + "/metrics")[1].decode().splitlines()
    return sum(float(line.split()[1]) for line in lines if line.startswith(name))


def test_only_objects_up_to_the_limit_are_inline_and_both_kinds_survive_a_kill(new_server):
    server, s3 = start(new_server)
    bodies = {size: put(s3, str(size), size) for size in (0, 100, MAX_INLINE, MAX_INLINE + 1)}
    server.kill()
    server.start().wait_ready()
    assert {size: body_of(s3, "bucket", str(size)) for size in bodies} == bodies
    assert not is_on_datanode(server, bodies[MAX_INLINE])
    assert is_on_datanode(server, bodies[MAX_INLINE + 1])


def test_a_small_put_needs_one_sync_of_the_log(new_server):
    server, s3 = start(new_server)

    def syncs_per_put(size):
        before = metric(server, "raft_wal_syncs")
        for number in range(100):
            put(s3, f"{size}/{number}", size)
        return (metric(server, "raft_wal_syncs") - before) / 100

    # Background services add a few syncs.
    assert 1 <= syncs_per_put(MAX_INLINE) < 1.5
    assert syncs_per_put(MAX_INLINE + 1) >= 2


def test_further_objects_go_to_the_datanodes_until_a_delete_makes_room(new_server):
    server, s3 = start(new_server, "[om]\nmax_inline_objects = 2\n")
    bodies = [put(s3, str(number), 100) for number in range(3)]
    assert [is_on_datanode(server, body) for body in bodies] == [False, False, True]
    s3.delete_object(Bucket="bucket", Key="0")
    assert not is_on_datanode(server, put(s3, "next", 100))
    wait_until(lambda: metric(server, "om_inline_objects") == 2, 30, "the metric counts them")


def test_copies_parts_and_appends_keep_the_bytes_after_the_source_is_deleted(s3, bucket):
    small, source = put(s3, "source", 1000, bucket), {"Bucket": bucket, "Key": "source"}
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=source)
    tail = put(s3, "copy", 200_000, bucket, WriteOffsetBytes=1000)
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part_copy(**upload, PartNumber=1, CopySource=source)["CopyPartResult"]
    s3.delete_object(**source)
    parts = [{"PartNumber": 1, "ETag": part["ETag"]}]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert body_of(s3, bucket, "parts") == small
    assert body_of(s3, bucket, "parts", Range="bytes=10-19") == small[10:20]
    assert body_of(s3, bucket, "copy") == small + tail
    assert body_of(s3, bucket, "copy", Range="bytes=990-1009") == small[990:] + tail[:10]


def test_no_file_has_the_plaintext_of_an_encrypted_small_object(new_server):
    server, s3 = start(new_server)
    plain = put(s3, "plain", 100)
    secret = put(s3, "secret", 100, ServerSideEncryption="AES256")
    server.stop()
    files = [path for path in server.data.rglob("*") if path.is_file() and path.name != "ballast"]
    assert any(plain in path.read_bytes() for path in files)
    assert not any(secret in path.read_bytes() for path in files)


def test_damaged_bytes_affect_only_their_object_on_a_single_server(new_server):
    server, s3 = start(new_server)
    broken, intact = put(s3, "broken", 1000), put(s3, "intact", 1000)
    server.stop()
    flip_bit(server.data, broken)
    server.start().wait_ready()
    with refused("ServiceUnavailable", 503):
        body_of(boto(server.endpoint, keys_of(ALICE)), "bucket", "broken")
    problems = json.loads(server.admin_command("status").stdout)["problems"]
    assert any("bucket/broken" in problem for problem in problems), problems
    assert body_of(s3, "bucket", "intact") == intact
    s3.delete_object(Bucket="bucket", Key="broken")
    assert absent(s3, "bucket", "broken")
    server.stop_cleanly()


@pytest.mark.cluster
@pytest.mark.timeout(600)
def test_small_objects_need_neither_datanodes_nor_the_same_leader(tmp_path):
    with running(Cluster(tmp_path, binary()).create(free_ports=True, scm=1, gateway=1)) as cluster:
        s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        s3.create_bucket(Bucket="bucket")
        leader = cluster.wait_leader("om")
        cluster.kill(*cluster.names("datanode"), *cluster.names("scm"))
        body = put(s3, "small", MAX_INLINE)
        cluster.kill(leader)
        assert body_of(s3, "bucket", "small") == body


@pytest.mark.cluster
@pytest.mark.timeout(600)
def test_a_leader_with_damaged_bytes_exits_and_another_member_serves_them(tmp_path):
    with running(Cluster(tmp_path, binary()).create(free_ports=True, scm=1, gateway=1)) as cluster:
        s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        s3.create_bucket(Bucket="bucket")
        body = put(s3, "small", 1000)
        member = cluster.wait_leader("om")
        member_id = cluster.admin("om", "roles")["leader"]
        cluster.stop(member)
        flip_bit(cluster.data(member), body)
        cluster.start(member).wait_ready(member)

        def is_leader():
            # The transfer fails until the member has caught up.
            with contextlib.suppress(subprocess.CalledProcessError):
                cluster.admin("om", "transfer", "--to", str(member_id))
            return cluster.wait_leader("om") == member

        wait_until(is_leader, 60, "the damaged member is the leader")
        assert body_of(s3, "bucket", "small") == body
        wait_until(lambda: not cluster.process(member).alive(), 30, "the damaged member exits")
