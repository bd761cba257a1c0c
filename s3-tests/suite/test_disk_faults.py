"""A process exits at once if its disk fails, and does not start if its log is damaged."""

import errno
import re
import subprocess
import threading
import time

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from cluster import Cluster
from conftest import keys_of
from harness.clients import boto
from harness.faults import Faults, wait_for_end
from harness.server import ALICE, binary, wait_until
from support import keys_in

# Maximum time in seconds until a process exits after a fault. On an idle machine, it takes about 20
# ms after a failed sync and up to a second after a fault in the tables.
SOON = 5


def test_a_server_exits_at_once_after_a_failed_sync(new_server, tmp_path):
    faults = Faults(tmp_path / "faults")
    server = new_server(env=faults.env)
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.create_bucket(Bucket="bucket")
    stored, took = [], []

    def write(number):
        client = boto(server.endpoint, keys_of(ALICE))
        while True:
            key, began = f"{number}-{len(stored)}", time.monotonic()
            try:
                client.put_object(Bucket="bucket", Key=key, Body=b"x")
                stored.append(key)
            except (BotoCoreError, ClientError):
                took.append(time.monotonic() - began)
                return

    writers = [threading.Thread(target=write, args=(number,)) for number in range(4)]
    [writer.start() for writer in writers]
    wait_until(lambda: len(stored) > 20, 30, "writes succeed")
    faults.disk("raft/wal-", sync=errno.EIO)
    wait_for_end(server, SOON)
    [writer.join() for writer in writers]
    assert max(took) < SOON, took
    faults.disk()
    server.start().wait_ready()
    assert set(stored) <= set(keys_in(s3.list_objects_v2(Bucket="bucket")))


@pytest.mark.parametrize("tables", ["scm/scm.redb", "om/namespace.redb"])
def test_a_server_that_cannot_write_its_tables_exits(new_server, tmp_path, tables):
    faults = Faults(tmp_path / "faults")
    server = new_server(env=faults.env)
    server.start().wait_ready()
    assert server.stop() == 0
    # The server writes to both tables at every start.
    faults.disk(tables, sync=errno.EIO)
    server.start()
    assert server.wait(20) == 1 and "Input/output error" in server.log_tail(), server.log_tail()


@pytest.mark.cluster
@pytest.mark.xdist_group("cluster")
def test_every_process_with_a_log_exits_at_once_after_a_failed_sync(tmp_path):
    one_copy = '[storage_classes]\nONEZONE_IA = "one"\n'
    cluster = Cluster(tmp_path, binary()).create(
        om=1, scm=1, datanode=1, gateway=1, free_ports=True, extra=one_copy
    )
    faults = {
        name: Faults(tmp_path / f"faults-{name}")
        for name in cluster.names()
        if cluster.role(name) != "gateway"
    }
    for name, of_process in faults.items():
        cluster.process(name).env.update(of_process.env)
    stop = threading.Event()

    def write():
        client = boto(cluster.s3_urls()[0], cluster.keys, retries=0)
        while not stop.is_set():
            try:
                client.create_bucket(Bucket="bucket")
                client.put_object(Bucket="bucket", Key="k", Body=b"x", StorageClass="ONEZONE_IA")
            except (BotoCoreError, ClientError):
                time.sleep(0.05)

    writer = threading.Thread(target=write)
    try:
        cluster.start().wait_ready()
        writer.start()
        (om,), (scm,), (datanode,) = (cluster.names(role) for role in ("om", "scm", "datanode"))
        faults[datanode].disk("raft/wal-", sync=errno.EIO)
        wait_for_end(cluster.process(datanode), within=30)
        faults[scm].disk("raft/wal-", sync=errno.EIO)
        faults[datanode].disk()
        # The SCM writes nothing if a datanode registers again without changes. Force a write by
        # moving the datanode to another rack.
        cluster.process(datanode).env["TRIOXIDE_DATANODE_RACK"] = "/moved"
        cluster.start(datanode)
        wait_for_end(cluster.process(scm), within=30)
        faults[om].disk("raft/wal-", sync=errno.EIO)
        wait_for_end(cluster.process(om), within=30)
    finally:
        stop.set()
        cluster.kill(*cluster.names())
        writer.join()


def test_a_server_that_lost_the_last_records_of_its_log_does_not_start(new_server):
    """Acknowledged writes may be dropped only when an operator explicitly runs a repair."""
    server = new_server()
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.create_bucket(Bucket="bucket")
    for number in range(5):
        s3.put_object(Bucket="bucket", Key=f"k{number}", Body=b"x")
    server.kill()
    log = max((server.data / "raft").glob("wal-*.seg"))
    lose_last_page(log)
    server.start()
    wait_until(lambda: not server.alive(), 30, "the server refuses to start")
    text = server.log_tail()
    assert "acknowledged" in text, text
    command = re.search(r"trioxide (repair wal --dir [^`]+)`", text)
    assert command, text
    shown = subprocess.run([binary(), *command[1].split()], capture_output=True, text=True)
    assert shown.returncode == 0 and "nothing was changed" in shown.stdout, shown
    subprocess.run([binary(), *command[1].split(), "--yes"], check=True)
    server.start().wait_ready()


def lose_last_page(path):
    """Overwrites the last page that contains data with zeros."""
    with open(path, "r+b") as file:
        data = file.read()
        last = max(at for at in range(0, len(data), 4096) if data[at : at + 4096].strip(b"\0"))
        file.seek(last)
        file.write(bytes(4096))
