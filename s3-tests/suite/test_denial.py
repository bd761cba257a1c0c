"""Denial of service: one client cannot use up the server's memory, connections or time."""

import re
import threading
import time

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, BOB, http_get
from harness.sigv4 import Signer
from harness.wire import Connection, Request, path_of
from processes import wait_until


def slow_upload(server, user, bucket, size):
    """Starts an upload, sends one byte of it, and returns the connection."""
    request = Request("PUT", path_of(bucket, "slow"), headers=[("content-length", str(size))])
    Signer(*keys_of(user)).sign(request, server.endpoint, payload_hash="UNSIGNED-PAYLOAD")
    connection = Connection(server.endpoint)
    connection.send(request.head_bytes() + b"x")
    return connection


def test_slow_uploads_of_one_account_leave_room_for_others(server, s3, bucket, bobs):
    """Uploads used to reserve all the memory that they might need, so 18 large and 85 small uploads
    exhausted it."""
    theirs = new_name()
    bobs.create_bucket(Bucket=theirs)
    slow = [slow_upload(server, BOB, theirs, size) for size in [5 << 30] * 60 + [128 << 10] * 90]
    begin = time.monotonic()
    for size in (1, 1000, 8 << 20):
        s3.put_object(Bucket=bucket, Key=f"k{size}", Body=b"v" * size)
    assert time.monotonic() - begin < 30, "uploads had to wait for another account's uploads"
    # Meanwhile, a legitimate client on a slow connection can still finish its upload.
    with slow_upload(server, ALICE, bucket, 10_001) as honest:
        for _ in range(10):
            honest.send(b"x" * 1000)
            time.sleep(0.3)
        assert honest.read_response().status == 200
    for connection in slow:
        connection.close()


def test_stalled_uploads_do_not_exceed_the_connection_limit(new_server):
    """Stalled connections count toward the limit, and closing them lets new clients connect."""
    server = new_server(config="[gateway]\nmax_connections = 2\n").start().wait_ready()
    alice, bucket = boto(server.endpoint, keys_of(ALICE)), new_name()
    alice.create_bucket(Bucket=bucket)
    alice.close()

    def open_connections():
        metrics = http_get(server.admin + "/metrics")[1].decode()
        return int(re.search(r"^gateway_connections (\d+)$", metrics, re.M)[1])

    stalled = []
    for _ in range(6):
        stalled.append(slow_upload(server, ALICE, bucket, 1000))
        # An evicted connection takes a moment to close. A stalled one would stay much longer.
        wait_until(lambda: open_connections() <= 2, 3, "at most two connections are open")
    for connection in stalled:
        connection.close()
    assert boto(server.endpoint, keys_of(ALICE)).list_buckets()["Buckets"]


def test_memory_use_depends_on_the_size_of_the_data_not_on_the_number_of_packets(
    server, s3, bucket
):
    """Each read used to have its own buffer, so an object that was sent byte by byte needed
    thousands of times its size in memory."""
    request = Request("PUT", path_of(bucket, "k"), headers=[("content-length", "20000")])
    Signer(*keys_of(ALICE)).sign(request, server.endpoint, payload_hash="UNSIGNED-PAYLOAD")
    before = server.rss()
    connections = []
    for _ in range(8):
        connection = Connection(server.endpoint)
        connection.send(request.head_bytes())
        connections.append(connection)

    def drip(connection):
        for _ in range(5000):
            connection.send(b"x")
            time.sleep(0.0002)

    threads = [threading.Thread(target=drip, args=(connection,)) for connection in connections]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    grown = server.rss() - before
    for connection in connections:
        connection.close()
    assert grown < 16 << 20, f"the server uses {grown >> 20} MiB more for 40 kB"
