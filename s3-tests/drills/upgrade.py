"""Drill: a cluster under load is upgraded one process at a time, as docs/operations.md describes.

After each role, the upgrade is interrupted: all processes are killed, and start again with the
build that they had. No acknowledged write is lost, and the operations on registers are
linearizable. While an SCM, an OM or a datanode is upgraded, no request fails after its retries.

With `--stop-all`, all processes stop, and then all start with the new build. Requests fail in the
meantime, but no acknowledged write is lost.
"""

import pathlib
import subprocess
import time

from .record import new_parser, recording, running
from .results import digest
from cluster import ROLES, Cluster
from harness.clients import boto
from harness.workload import Workload
from processes import wait_until

BUCKET = "upgrade"
# Writes before a full stop: enough for objects of every size and a few multipart uploads.
WRITES_BEFORE_STOP = 500


def wait_for_writes(load, what):
    """Waits until all requests that are running have ended, and new uploads have succeeded."""
    since = time.monotonic()
    # A client sends one request at a time, so its next write follows its current request.
    before = {worker: worker.generation for worker in load.workers}

    def have_moved_on():
        return all(worker.generation > old for worker, old in before.items())

    def is_done():
        return load.violations or (load.uploads_since(since) >= 10 and have_moved_on())

    wait_until(is_done, 120, f"uploads {what}")
    load.raise_violations()


def upgrade_role(cluster, role, binary, load, record):
    leader = cluster.wait_leader(role) if role in ("om", "scm") else None
    for name in sorted(cluster.names(role), key=lambda name: name == leader):
        began, errors = time.monotonic(), len(load.errors)
        assert cluster.process(name).stop() == 0, f"{name} did not stop cleanly"
        cluster.process(name).command[0] = str(binary)
        cluster.start(name).wait_ready(name, timeout=120)
        wait_for_writes(load, f"after the upgrade of {name}")
        record.add_outage(f"upgrade of one {role} process", load.longest_gap(began))
        # The clients have no load balancer, so they notice when their gateway stops.
        failed = [] if role == "gateway" else load.errors[errors:]
        assert not failed, f"requests failed during the upgrade of {name}: {failed}"


def interrupt(cluster, load):
    """Kills all processes, and starts them again."""
    cluster.kill(*cluster.names())
    cluster.start().wait_ready(timeout=180).wait_writable()
    wait_for_writes(load, "after the interruption")


def upgrade_all(cluster, binary, load, record):
    """Stops all processes, and then starts them with the new build."""
    wait_until(lambda: load.violations or load.total() >= WRITES_BEFORE_STOP, 120, "enough writes")
    load.raise_violations()
    began = time.monotonic()
    for role in reversed(ROLES):
        for name in cluster.names(role):
            assert cluster.process(name).stop() == 0, f"{name} did not stop cleanly"
            cluster.process(name).command[0] = str(binary)
    record.note(f"The previous build acknowledged {load.total()} writes before the full stop.")
    cluster.start().wait_ready(timeout=180).wait_writable()
    wait_for_writes(load, "after the full stop")
    record.add_outage("upgrade with a full stop", load.longest_gap(began))


def run(
    folder, previous, binary, record, name="upgrade", interrupts=ROLES, clients=4, *, stop_all=False
):
    with running(Cluster(folder, previous).create(free_ports=True)) as cluster:
        boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket=BUCKET)
        with (
            record.registers(cluster.s3_urls(), cluster.keys, name),
            Workload(cluster.s3_urls(), cluster.keys, BUCKET, clients, pause=0.05) as load,
        ):
            wait_for_writes(load, "before the upgrade")
            if stop_all:
                upgrade_all(cluster, binary, load, record)
            else:
                for role in ROLES:
                    upgrade_role(cluster, role, binary, load, record)
                    if role in interrupts:
                        interrupt(cluster, load)
        for endpoint in cluster.s3_urls():
            load.verify(endpoint)
        record.writes += load.total()


def describe(binary):
    version = subprocess.run([binary, "--version"], capture_output=True, text=True, check=True)
    return f"`{version.stdout.strip()}` (SHA-256 {digest(binary)})"


def main():
    parser = new_parser("upgrade", __doc__)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument(
        "--previous",
        type=pathlib.Path,
        required=True,
        help="the server to upgrade from",
    )
    parser.add_argument(
        "--stop-all",
        action="store_true",
        help="stop all processes before the first one starts with the new build",
    )
    options = parser.parse_args()
    with recording(options) as (folder, record):
        previous = options.previous.absolute()
        for number in range(options.rounds):
            directory, name = folder / str(number), f"upgrade-{number}"
            run(directory, previous, options.bin, record, name, stop_all=options.stop_all)
        kind = "upgrade with a full stop" if options.stop_all else "rolling upgrade"
        record.note(f"The {kind} started from {describe(previous)}.")


if __name__ == "__main__":
    main()
