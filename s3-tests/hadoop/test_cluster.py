"""Ozone's clients use every gateway of a cluster as an OM. The tests kill gateways and leaders
while clients write."""

import concurrent.futures
import itertools
import os
import random
import re
import threading
import time

import pytest

from cluster import Cluster
from conftest import SERVICE, new_name
from contract import run_contract
from harness.server import binary, http_get, wait_until
from ozone import Client, settings, write_token
from spark import run_job

pytestmark = pytest.mark.timeout(400)
MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), binary())
    cluster.create(free_ports=True)
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        yield cluster
    finally:
        cluster.kill(*cluster.names())


@pytest.fixture(scope="module")
def client(cluster, driver, tmp_path_factory):
    gateways = cluster.ozone_addresses()
    token = write_token(
        binary(), cluster.keys, gateways, tmp_path_factory.mktemp("token") / "token"
    )
    return Client(driver, settings(gateways), token=token)


@pytest.fixture
def bucket(client):
    url = f"ofs://{SERVICE}/s3v/{new_name()}"
    client.hdfs("-mkdir", "-p", url)
    return url


def written(cluster, gateway):
    """Returns how many bytes clients have written through a gateway."""
    text = http_get(cluster.admin_url(gateway) + "/metrics")[1].decode()
    found = re.search(r"^gateway_written_bytes_total(?:\{.*\})? (\d+)", text, re.MULTILINE)
    return int(found[1]) if found else 0


def test_a_file_is_never_half_written_when_its_gateway_dies(cluster, client, bucket, tmp_path):
    # `randbytes` cannot return more than 256 MiB at once.
    data = random.Random(5).randbytes(100 * MIB) * 3
    pipe, source = tmp_path / "pipe", tmp_path / "source"
    os.mkfifo(pipe)
    before = {gateway: written(cluster, gateway) for gateway in cluster.names("gateway")}
    half = threading.Event()

    def feed():
        """Writes the second half only after the gateway has been killed."""
        with open(pipe, "wb") as file:
            file.write(data[: 150 * MIB])
            half.wait()
            file.write(data[150 * MIB :])

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        feeding = pool.submit(feed)
        put = pool.submit(client.run, "fs", "-put", pipe, f"{bucket}/file", timeout=200)
        try:
            busy = wait_until(
                lambda: next(
                    (
                        gateway
                        for gateway, count in before.items()
                        if written(cluster, gateway) - count > 64 * MIB
                    ),
                    None,
                ),
                120,
                "a gateway gets the file",
            )
            cluster.kill(busy)
        finally:
            half.set()
        done = put.result()
        # The client stops reading when it gives up.
        assert isinstance(feeding.exception(), BrokenPipeError | None)
    source.write_bytes(data)
    try:
        if done.code == 0:
            client.hdfs("-get", f"{bucket}/file", tmp_path / "first")
            assert (tmp_path / "first").read_bytes() == data
        else:
            assert client.hdfs("-ls", "-R", "-C", bucket).lines == []
        # The other gateway accepts the file.
        client.hdfs("-put", "-f", source, f"{bucket}/file", timeout=200)
        client.hdfs("-get", f"{bucket}/file", tmp_path / "second", timeout=200)
        assert (tmp_path / "second").read_bytes() == data
    finally:
        cluster.start(busy).wait_ready(busy)


def test_commands_succeed_while_the_leader_dies(cluster, client, bucket, tmp_path):
    source = tmp_path / "source"
    source.write_bytes(os.urandom(3 * MIB))
    leader = cluster.wait_leader("om")
    for number in range(8):
        if number == 2:
            cluster.kill(leader)
        client.hdfs("-put", source, f"{bucket}/new")
        client.hdfs("-mv", f"{bucket}/new", f"{bucket}/{number}")
    assert client.hdfs("-ls", "-C", bucket).lines == [f"{bucket}/{number}" for number in range(8)]
    client.hdfs("-get", f"{bucket}/2", tmp_path / "back")
    assert (tmp_path / "back").read_bytes() == source.read_bytes()
    cluster.start(leader).wait_ready(leader)


def commands(cluster, label):
    """Returns, for each gateway, the number of commands with this name or status."""
    pattern = rf'^gateway_ozone_requests_total\{{.*"{label}".*\}} (\d+)'
    pages = (http_get(cluster.admin_url(name) + "/metrics")[1] for name in cluster.names("gateway"))
    return [sum(map(int, re.findall(pattern, page.decode(), re.MULTILINE))) for page in pages]


@pytest.mark.long
def test_an_open_file_can_be_closed_after_an_outage_of_the_om(cluster, client, bucket, tmp_path):
    members, pipe = cluster.names("om"), tmp_path / "pipe"
    created, closed = commands(cluster, "CreateFile"), commands(cluster, "CommitKey")
    os.mkfifo(pipe)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        put = pool.submit(client.hdfs, "-put", pipe, f"{bucket}/file", timeout=200)
        with open(pipe, "w") as file:
            file.write("content")
            wait_until(lambda: commands(cluster, "CreateFile") != created, 60, "the file is open")
            cluster.kill(*members)
            # The client closes its connection after ten idle seconds, and must log in again.
            time.sleep(12)
        try:
            wait_until(lambda: commands(cluster, "CommitKey") != closed, 90, "closing has failed")
        finally:
            cluster.start(*members).wait_ready(*members)
        put.result()
    assert client.hdfs("-cat", f"{bucket}/file").output == "content"


def test_commands_try_each_gateway_and_wait_until_the_om_is_back(cluster, client, bucket):
    def refusals():
        return commands(cluster, "SCM_IN_SAFE_MODE")

    before = refusals()
    members = cluster.names("om")
    client.hdfs("-mkdir", f"{bucket}/old")
    cluster.kill(*members)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        moved = pool.submit(client.hdfs, "-mv", f"{bucket}/old", f"{bucket}/new")
        # A gateway waits for the OM for 15 seconds before it responds.
        try:
            wait_until(
                lambda: all(now > then for now, then in zip(refusals(), before)),
                90,
                "the client has tried both gateways",
                1,
            )
        finally:
            cluster.start(*members).wait_ready(*members)
        moved.result()
    assert client.hdfs("-ls", "-C", bucket).lines == [f"{bucket}/new"]


@pytest.mark.long
@pytest.mark.timeout(1000)
def test_all_contract_tests_pass_while_members_die(cluster, client, bucket, tmp_path):
    members = itertools.cycle(cluster.names("om"))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        tests = pool.submit(run_contract, client, f"{bucket}/contract", tmp_path, timeout=900)
        killed = 0
        while not tests.done():
            member = next(members)
            cluster.kill(member)
            killed += 1
            concurrent.futures.wait([tests], timeout=5)
            cluster.start(member).wait_ready(member)
            concurrent.futures.wait([tests], timeout=5)
        tests.result()
    assert killed >= 3, "the tests ended before every member had been killed"


@pytest.mark.spark
@pytest.mark.timeout(600)
def test_a_spark_job_succeeds_while_the_leader_dies(cluster, client, bucket, tmp_path):
    leader = cluster.wait_leader("om")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(run_job, client, [f"{bucket}/table"], tmp_path)
        wait_until(
            lambda: job.done() or client.hdfs("-ls", "-C", bucket).lines,
            200,
            "the job writes its first file",
        )
        assert not job.done(), job.result()
        cluster.kill(leader)
        job.result()
    cluster.start(leader).wait_ready(leader)
