"""Drill: stored bytes change in container files, in logs and in tables.

Clients never read wrong bytes. Damaged replicas are repaired within a minute. An object without an
intact replica causes an error, and `status` names it. A process with a damaged log or table exits,
and joins again after the steps in docs/operations.md.
"""

import contextlib
import itertools
import os
import random
import shutil
import subprocess
import time

from botocore.exceptions import ClientError

from .faults import SCRUB_OFTEN
from .record import new_parser, recording, running
from cluster import Cluster
from harness import damage
from harness.clients import boto
from harness.workload import KIB
from processes import wait_until

BUCKET = "corruption"
CONFIG = '[scm]\ncontainer_size = "4MiB"\nheartbeat = "500ms"\n'
# Seconds within which a damaged replica must be repaired.
REPAIR_WITHIN = 60
PAGE = 4 * KIB


class Drill:
    def __init__(self, cluster, record):
        self.cluster, self.record = cluster, record
        self.clients = [boto(url, cluster.keys, retries=4) for url in cluster.s3_urls()]
        self.folders = [cluster.data(name) for name in cluster.names("datanode")]
        # Objects that must be readable, by key.
        self.objects = {}

    def put(self, count):
        """Writes new objects, and returns them once all datanodes have them."""
        # Datanodes write the smaller size through their logs, and the larger one directly.
        sizes = itertools.islice(itertools.cycle([20 * KIB, 200 * KIB]), count)
        new = {os.urandom(8).hex(): os.urandom(size) for size in sizes}
        for key, body in new.items():
            self.clients[0].put_object(Bucket=BUCKET, Key=key, Body=body)
        self.objects.update(new)
        self.record.writes += count
        self.wait_for_replicas()
        return new

    def wait_for_replicas(self):
        def is_complete():
            return set(damage.count_copies(self.folders, self.objects.values()).values()) == {3}

        wait_until(is_complete, REPAIR_WITHIN, "each object has three replicas", pause=1)

    def verify(self):
        for client, (key, body) in zip(itertools.cycle(self.clients), self.objects.items()):
            assert client.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, key

    def verify_alone(self, name):
        """Reads every object while the other datanodes are down."""
        others = [other for other in self.cluster.names("datanode") if other != name]
        self.cluster.stop(*others)
        self.verify()
        self.cluster.start(*others).wait_ready(*others).wait_writable()

    def check_repair(self, what):
        began = time.monotonic()
        self.verify()
        self.wait_for_replicas()
        wait_until(lambda: not self.problems(), REPAIR_WITHIN, "`status` is healthy", pause=0.5)
        seconds = time.monotonic() - began
        assert seconds <= REPAIR_WITHIN, f"the repair took {seconds:.0f} s"
        self.record.note(f"{what}: all reads were correct, and the repair took {seconds:.0f} s.")

    def problems(self):
        try:
            return self.cluster.admin("status")["problems"]
        except subprocess.CalledProcessError as error:
            return [error.stderr]


def damage_block(data, body, number):
    """Flips a bit, zeroes a page, or repeats another page, as a misdirected write does."""
    path, at = damage.find(data, body)
    wrong = [bytes([body[PAGE] ^ 1]), bytes(PAGE), body[:PAGE]][number % 3]
    damage.overwrite(path, at + PAGE, wrong)


def damage_replicas(drill, count, replicas):
    """Damages the same bytes in some replicas of new objects, and returns the objects."""
    new = drill.put(count)
    for number, body in enumerate(new.values()):
        for offset in range(replicas):
            damage_block(drill.folders[(number // 3 + offset) % 3], body, number)
    return new


def damage_files(drill):
    """Truncates, deletes, swaps and rolls back container files while their datanode is down."""
    name, folder = drill.cluster.names("datanode")[0], drill.folders[0] / "blocks/containers"

    older = drill.cluster.folder / "older"

    def two_files():
        return sorted(folder.glob("*.data"), key=lambda path: path.stat().st_blocks)[-2:]

    def swap(first, second):
        first.rename(folder / "swapped")
        second.rename(first)
        (folder / "swapped").rename(second)

    def roll_back(*_):
        shutil.rmtree(folder)
        older.rename(folder)

    faults = {
        "A truncated container file": lambda path, _: os.truncate(path, 100 * KIB),
        "A deleted container file": lambda path, _: path.unlink(),
        "Two swapped container files": swap,
        "Container files from an earlier time": roll_back,
    }
    for what, cause in faults.items():
        drill.cluster.stop(name)
        shutil.rmtree(older, ignore_errors=True)
        # The files may have very large holes.
        subprocess.run(["cp", "-a", "--sparse=always", folder, older], check=True)
        drill.cluster.start(name).wait_ready(name)
        drill.put(4)
        drill.cluster.stop(name)
        cause(*two_files())
        drill.cluster.start(name).wait_ready(name)
        drill.check_repair(what)
        # Swapped files still contain all bytes, so finding the bytes does not prove a repair.
        drill.verify_alone(name)


def lose_objects(drill, count):
    client = boto(drill.cluster.s3_urls()[0], drill.cluster.keys)
    for key in damage_replicas(drill, count, 3):
        del drill.objects[key]
        try:
            client.get_object(Bucket=BUCKET, Key=key)
            raise AssertionError(f"{key} has no intact replica, but the response was 200")
        except ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500, error
        wait_until(lambda: key in str(drill.problems()), 30, f"`status` names {key}", pause=0.5)
    drill.verify()
    drill.record.note(f"{count} objects without an intact replica: errors, named by `status`.")


def damage_log(drill, data):
    """Flips a bit among the synced records of the log. Returns the expected error message."""
    path = max((data / "raft").glob("wal-*.seg"), key=lambda path: path.stat().st_mtime)
    stored = path.read_bytes().rstrip(b"\0")
    at = len(stored) * random.randrange(30, 60) // 100
    # Skip the padding between two writes, which no checksum covers.
    at += next(n for n, byte in enumerate(stored[at:]) if byte)
    damage.overwrite(path, at, bytes([stored[at] ^ 1]))
    return "damaged at byte"


def damage_header(drill, data):
    (path,) = data.rglob("*.redb")
    damage.overwrite(path, 0, bytes(PAGE))
    return "magic number"


def damage_row(drill, data):
    """Changes the key of an object's row, also in the older copies of its page."""
    (path,) = data.rglob("*.redb")
    stored = path.read_bytes()
    key = next(key for key in map(str.encode, drill.objects) if key in stored)
    path.write_bytes(stored.replace(key, key[:-1] + bytes([key[-1] ^ 1])))
    return "does not match its checksum"


def damage_members(drill, count):
    cases = [("om", damage_row), ("datanode", damage_log), ("scm", damage_header)]
    cases += [("om", damage_log), ("scm", damage_log), ("om", damage_header)]
    cluster = drill.cluster
    for number, (role, cause) in zip(range(count), itertools.cycle(cases)):
        drill.put(6)
        name = cluster.names(role)[number % 3]
        process, data = cluster.process(name), cluster.data(name)
        cluster.stop(name)
        message, logged = cause(drill, data), process.log.stat().st_size
        cluster.start(name)

        def has_exited():
            # A damaged row is found when it is read. `status` reads all rows.
            drill.problems()
            return not process.alive()

        wait_until(has_exited, 60, f"{name} exits", pause=0.5)
        assert message.encode() in process.log.read_bytes()[logged:], process.log_tail()
        drill.verify()
        shutil.rmtree(data / "raft" if role == "datanode" else data)
        cluster.start(name).wait_ready(name)
        wait_until(lambda: not drill.problems(), 120, f"{name} has joined again", pause=1)
    drill.record.note(f"{count} damaged logs and tables: the process exited, and joined again.")


@contextlib.contextmanager
def started(folder, binary, record):
    """Provides a drill with a new cluster."""
    cluster = Cluster(folder, binary).create(free_ports=True, extra=CONFIG)
    for name in cluster.names("datanode"):
        cluster.process(name).env.update(SCRUB_OFTEN)
    with running(cluster):
        drill = Drill(cluster, record)
        drill.clients[0].create_bucket(Bucket=BUCKET)
        yield drill


def main():
    parser = new_parser("corruption", __doc__)
    parser.add_argument("--rounds", type=int, default=1)
    options = parser.parse_args()
    with recording(options) as (folder, record):
        for number in range(options.rounds):
            with started(folder / str(number), options.bin, record) as drill:
                damage_replicas(drill, 50, 1)
                drill.check_repair("50 objects with one damaged replica")
                damage_replicas(drill, 10, 2)
                drill.check_repair("10 objects with two damaged replicas")
                damage_files(drill)
                damage_members(drill, 10)
                lose_objects(drill, 5)


if __name__ == "__main__":
    main()
