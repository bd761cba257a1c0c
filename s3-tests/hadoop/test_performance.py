"""Speed of `hdfs dfs`, without the start of Java. These tests need a release binary, so they run
only in `make bench-hadoop`."""

import asyncio
import filecmp
import functools
import json
import os
import statistics
import subprocess
import sys
import time

import pytest

from harness.clients import boto, environment
from harness.server import ROOT_KEYS, OzoneServer, wait_until
from jars import OPTIMIZING_JAVA
from ozone import SERVICE, Client, Driver, settings, write_token

pytestmark = [pytest.mark.long, pytest.mark.speed, pytest.mark.timeout(1800)]
BUCKET = "speed"
URL = f"ofs://{SERVICE}/s3v/{BUCKET}"
# The speed of one round varies by a third, and the first one includes the warm-up of Java.
ROUNDS = 7
MEGABYTES = int(os.environ.get("SUITE_MEGABYTES", 1000))
FILES = int(os.environ.get("SUITE_FILES", 1_000_000))


@pytest.fixture
def server(tmp_path):
    """A server for one test, so that the background work of other tests does not slow it down."""
    server = OzoneServer(tmp_path / "server", env={"TRIOXIDE_LOG_AUDIT": os.devnull})
    server.start().wait_ready()
    yield server
    server.stop_cleanly()


@pytest.fixture
def hdfs(server, tmp_path):
    driver = Driver("2.2.0", tmp_path / "java.log", java=OPTIMIZING_JAVA)
    token = write_token(server.binary, ROOT_KEYS, [server.rpc], tmp_path / "token")
    client = Client(lambda _: driver, settings([server.rpc]), token=token)
    client.hdfs("-mkdir", "-p", URL)
    yield functools.partial(client.hdfs, timeout=600)
    driver.stop()


def seconds(command, *words):
    began = time.monotonic()
    command(*words)
    return time.monotonic() - began


def test_transfers_reach_60_percent_of_the_speed_of_the_aws_cli(server, hdfs, tmp_path):
    source, target, empty = (tmp_path / name for name in ("source", "target", "empty"))
    empty.touch()
    with open(source, "wb") as file:
        file.writelines(os.urandom(1_000_000) for _ in range(MEGABYTES))
        os.fsync(file)

    def aws(*paths):
        subprocess.run(
            [sys.executable, "-m", "awscli", "s3", "cp", "--only-show-errors", *paths],
            env=environment(server.endpoint, ROOT_KEYS),
            check=True,
        )

    def download(*command):
        taken = seconds(*command, target)
        assert filecmp.cmp(source, target, shallow=False)
        target.unlink()
        return taken

    # The start of Python does not count either.
    start = min(seconds(aws, empty, f"s3://{BUCKET}/empty") for _ in range(2))
    # Each client reads what the other one has written.
    rounds = [
        {
            "hdfs put": seconds(hdfs, "-put", source, f"{URL}/hdfs-{number}"),
            "aws put": seconds(aws, source, f"s3://{BUCKET}/aws-{number}") - start,
            "hdfs get": download(hdfs, "-get", f"{URL}/aws-{number}"),
            "aws get": download(aws, f"s3://{BUCKET}/hdfs-{number}") - start,
        }
        for number in range(ROUNDS)
    ]
    speeds = {name: [round(MEGABYTES / times[name]) for times in rounds] for name in rounds[0]}
    print(f"\nMB/s: {speeds}")
    median = {name: statistics.median(values) for name, values in speeds.items()}
    assert median["hdfs put"] >= 0.6 * median["aws put"]
    assert median["hdfs get"] >= 0.6 * median["aws get"]


async def create_files(server, directory):
    """Copies the file `original` with unsigned, pipelined requests. Each takes one log entry."""
    size = 100
    batches = (range(first, min(first + size, FILES)) for first in range(0, FILES, size))
    request = f"PUT /{BUCKET}/{directory}/%07d HTTP/1.1\r\n"
    request += (
        f"x-amz-copy-source: {BUCKET}/original\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n"
    )

    async def send():
        reader, writer = await asyncio.open_connection("127.0.0.1", server.s3_port)
        for batch in batches:
            writer.write("".join(request % number for number in batch).encode())
            for _ in batch:
                head = await reader.readuntil(b"\r\n\r\n")
                assert head.startswith(b"HTTP/1.1 200"), head
                await reader.readuntil(b"</CopyObjectResult>")
        writer.close()

    await asyncio.gather(*(send() for _ in range(128)))


def test_a_huge_directory_is_moved_and_deleted_as_fast_as_an_empty_one(server, hdfs):
    def objects():
        shown = server.admin_command("quota", "show", f"s3v/{BUCKET}")
        return json.loads(shown.stdout)["usage"]["objects"]

    def move_and_delete(name):
        return (
            seconds(hdfs, "-mv", f"{URL}/{name}", f"{URL}/moved"),
            seconds(hdfs, "-rm", "-r", f"{URL}/moved"),
        )

    s3 = boto(server.endpoint, ROOT_KEYS)
    hdfs("-mkdir", *(f"{URL}/{name}" for name in ("warm-up", "empty", "full")))
    public = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": f"arn:aws:s3:::{BUCKET}/*",
    }
    s3.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [public]}))
    s3.put_object(Bucket=BUCKET, Key="original", Body=b"x")
    creating = seconds(asyncio.run, create_files(server, "full"))
    s3.delete_object(Bucket=BUCKET, Key="original")
    assert objects() == FILES + 3
    _, empty, full = map(move_and_delete, ("warm-up", "empty", "full"))
    assert hdfs("-ls", URL).output == ""
    print(f"\n{FILES} files: created in {creating:.0f} s")
    for command, few, many in zip(("-mv", "-rm -r"), empty, full):
        print(f"{command}: {many:.3f} s; {few:.3f} s for an empty directory")
        assert many <= few + 1
    purging = seconds(wait_until, lambda: objects() == 0, 600, "the files are purged", 1)
    print(f"purged in {purging:.0f} s")
