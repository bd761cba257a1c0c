"""Damaged bytes and failing reads on datanodes' disks: only data that is damaged on every replica
is lost, and `status` reports it."""

import json
import os
import re
import time

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from cluster import Cluster
from conftest import keys_of
from harness.clients import boto
from harness.damage import find, flip_bit
from harness.faults import Faults
from harness.server import ALICE, binary, http_get, wait_until
from support import body_of

# With this size, containers fill up and are closed after a few objects.
SMALL_CONTAINERS = '[scm]\ncontainer_size = "1MiB"\n'


def body(n):
    return f"<<object {n:03}>>".encode() * 60_000


def put_all(s3, count):
    s3.create_bucket(Bucket="bucket")
    for n in range(count):
        s3.put_object(Bucket="bucket", Key=f"k{n}", Body=body(n))


def readable(s3, count):
    """Returns the numbers of the objects that can be read.

    Fails the test if an object has the wrong content.
    """
    found = []
    for n in range(count):
        try:
            assert body_of(s3, "bucket", f"k{n}") == body(n)
            found.append(n)
        except (ClientError, BotoCoreError):
            pass
    return found


def damage(data, n):
    """Damages an object in the first container file that has it, and returns the file's objects."""
    stored = flip_bit(data, body(n)[:1000]).read_bytes()
    return [other for other in range(100) if other == n or body(other)[:1000] in stored]


def problems(server):
    return json.loads(server.admin_command("status").stdout)["problems"]


def test_a_damaged_byte_affects_only_its_object(new_server):
    server = new_server(config=SMALL_CONTAINERS)
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE), retries=8)
    put_all(s3, 12)
    assert len(damage(server.data, 3)) > 1, "the damaged object shares its container with no other"
    others = [n for n in range(12) if n != 3]
    s3 = boto(server.endpoint, keys_of(ALICE))
    # The first read detects the damage. The second one shows that the server still finds the intact
    # objects after a restart.
    assert readable(s3, 12) == others
    server.stop()
    server.start().wait_ready()
    assert readable(s3, 12) == others
    wait_until(
        lambda: any(
            "damaged or missing on every replica" in problem for problem in problems(server)
        ),
        20,
        "`status` reports the damage",
    )
    assert any("bucket/k3" in problem for problem in problems(server))


@pytest.mark.parametrize(
    "log_format, span",
    [("text", "request{{id={}}}"), ("json", '"span":{{"id":"{}","name":"request"}}')],
)
def test_the_log_line_of_a_failed_read_has_the_request_id(new_server, log_format, span):
    server = new_server(env={"TRIOXIDE_LOG_FORMAT": log_format})
    server.start().wait_ready()
    s3, body = boto(server.endpoint, keys_of(ALICE), retries=8), os.urandom(100_000)
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="k", Body=body)
    flip_bit(server.data, body[:64])
    with pytest.raises(ClientError) as failed:
        boto(server.endpoint, keys_of(ALICE)).get_object(Bucket="bucket", Key="k")
    wanted = span.format(failed.value.response["ResponseMetadata"]["RequestId"])
    lines = [line for line in server.log.read_text().splitlines() if "cannot read an obj" in line]
    assert any(wanted in line for line in lines), lines


def test_temporary_read_errors_lose_no_data(new_server, tmp_path):
    faults = Faults(tmp_path / "faults")
    server = new_server(config=SMALL_CONTAINERS, env=faults.env)
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE), retries=8)
    put_all(s3, 12)
    faults.fail_reads = True
    hasty = boto(server.endpoint, keys_of(ALICE))

    def is_reported():
        # Remove the files from the page cache, so that reads go to the disk.
        for path in (server.data / "blocks/containers").glob("*.data"):
            with open(path, "rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        readable(hasty, 12)
        return any("I/O error" in problem for problem in problems(server))

    wait_until(is_reported, 60, "`status` reports the read errors")
    faults.fail_reads = False
    assert readable(s3, 12) == list(range(12))
    server.stop()
    server.start().wait_ready()
    assert readable(s3, 12) == list(range(12))


def test_the_scrubber_reads_no_faster_than_its_rate(new_server):
    """Without the limit, the scrubber would read all 10 MB in every second."""
    rate = 1 << 20
    server = new_server(config='[datanode]\nscrub_rate = "1MiB"\nscrub_round = "1s"\n')
    server.start().wait_ready()
    put_all(boto(server.endpoint, keys_of(ALICE), retries=8), 12)

    def scrubbed():
        _, metrics = http_get(server.admin + "/metrics", timeout=30)
        found = re.search(rb"^datanode_\w*scrubbed\w* (\d+)", metrics, re.MULTILINE)
        return int(found[1]) if found else 0

    began, before = time.monotonic(), scrubbed()
    wait_until(lambda: scrubbed() - before >= 3 * rate, 60, "the scrubber reads blocks")
    # One pass may end right after the start, and each pass reads its last chunk completely.
    assert scrubbed() - before <= 1.5 * rate * (time.monotonic() - began + 1)


@pytest.mark.cluster
@pytest.mark.xdist_group("cluster")
def test_replicas_with_different_damage_repair_each_other(tmp_path):
    cluster = Cluster(tmp_path / "cluster", binary())
    cluster.create(om=1, scm=1, datanode=3, gateway=1, free_ports=True, extra=SMALL_CONTAINERS)
    for datanode in cluster.names("datanode"):
        cluster.process(datanode).env.update(TRIOXIDE_DATANODE_SCRUB_ROUND="1s")
    try:
        cluster.start().wait_ready().wait_writable()
        s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        put_all(s3, 12)
        datanodes = cluster.names("datanode")
        container = damage(cluster.data(datanodes[0]), 0)
        for datanode, n in zip(datanodes[1:], container[1:]):
            damage(cluster.data(datanode), n)

        def is_repaired():
            assert readable(s3, 12) == list(range(12))
            files = [
                path.read_bytes()
                for datanode in datanodes
                for path in (cluster.data(datanode) / "blocks/containers").glob("*.data")
            ]
            return all(sum(body(n) in file for file in files) == 3 for n in container[:3])

        wait_until(is_repaired, 100, "every datanode has every object again")
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


@pytest.mark.cluster
@pytest.mark.xdist_group("cluster")
def test_one_intact_replica_is_enough_and_none_causes_an_error(tmp_path):
    """Ten objects have the same damage in two replicas, and five in all three."""
    cluster = Cluster(tmp_path / "cluster", binary())
    cluster.create(om=1, scm=1, datanode=3, gateway=1, free_ports=True)
    try:
        cluster.start().wait_ready().wait_writable()
        put_all(boto(cluster.s3_urls()[0], cluster.keys, retries=8), 15)
        folders = [cluster.data(name) for name in cluster.names("datanode")]
        for n in range(15):
            start = body(n)[:1000]
            wait_until(lambda: all(find(one, start) for one in folders), 60, "three replicas")
            for number, folder in enumerate(folders):
                if n >= 10 or number != n % 3:
                    flip_bit(folder, start)
        assert readable(boto(cluster.s3_urls()[0], cluster.keys), 15) == list(range(10))
    finally:
        cluster.kill(*cluster.names())
