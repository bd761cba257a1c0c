"""Drill: cut the power of a whole cluster, repeatedly, during uploads.

The data of all nodes is on a virtual disk, which loses everything that was not synced. Where such a
disk cannot be mounted, all processes are killed at the same moment, which keeps unsynced data.

After every restart, the cluster accepts writes within the limit, and every acknowledged write is
intact, in GET responses and in listings. The operations on registers are linearizable.
"""

import random
import signal
import time

from .record import new_parser, recording
from cluster import Cluster
from harness.clients import boto
from harness.virtual_disk import VirtualDisk, is_available
from harness.workload import KIB, Workload

SIZES = [0, 100, 4 * KIB, 5000, 5000, 64 * KIB + 1, 300 * KIB]


def cut(cluster, disk):
    if disk:
        disk.cut()
    for name in cluster.names():
        cluster.process(name).signal(signal.SIGKILL)
    # `kill` also waits until the processes have exited.
    cluster.kill(*cluster.names())
    if disk:
        disk.restore()


def run(cluster, record, cuts, resume_limit=20.0, clients=6, say=print, disk=None):
    """Returns how many seconds the cluster took to accept writes after each restart."""
    loads, pauses = [], []
    fault = f"power cut of all processes on {disk.kind}" if disk else "kill of all processes"
    with record.registers(cluster.s3_urls(), cluster.keys, "power-cut"):
        for number in range(cuts):
            bucket = f"power-cut-{number}"
            boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket=bucket)
            # Disable retries, so that the workload notices each interrupted request.
            load = Workload(
                cluster.s3_urls(),
                cluster.keys,
                bucket,
                clients=clients,
                sizes=SIZES,
                multipart=0.02,
                retries=0,
            ).start()
            loads.append(load)
            deadline = time.monotonic() + random.uniform(0.3, 2.0)
            while time.monotonic() < deadline or load.total() < 5 * clients:
                load.raise_violations()
                assert time.monotonic() < deadline + 60, (
                    f"only {load.total()} writes in a minute; last errors: {load.errors[-3:]}"
                )
                time.sleep(0.01)
            cut(cluster, disk)
            load.stop()
            began = time.monotonic()
            cluster.start().wait_ready(timeout=120).wait_writable()
            pauses.append(time.monotonic() - began)
            record.add_outage(fault, pauses[-1])
            checked = load.verify()
            say(
                f"cut {number + 1}: {load.total()} writes acknowledged, "
                f"writable after {pauses[-1]:.2f} s, {checked} keys are intact"
            )
            assert pauses[-1] < resume_limit, (
                f"the cluster accepted no writes for {pauses[-1]:.1f} s"
            )
    # Check the objects of all rounds again, because a later power cut could have damaged them.
    total = sum(load.verify(cluster.s3_urls()[-1]) for load in loads)
    say(
        f"{cuts} cuts: {sum(load.total() for load in loads)} writes acknowledged, {total} keys intact, slowest start {max(pauses):.2f} s"
    )
    record.writes += sum(load.total() for load in loads)
    return pauses


def main():
    parser = new_parser("power_cut", __doc__)
    parser.add_argument("--cuts", type=int, default=20)
    parser.add_argument(
        "--file-system",
        choices=["ext4", "xfs"],
        help="fail if it cannot be mounted; default: ext4 if possible",
    )
    options = parser.parse_args()
    with recording(options) as (folder, record):
        cluster = Cluster(folder, options.bin)
        cluster.create(free_ports=True)
        disk = None
        if options.file_system or is_available():
            disk = VirtualDisk(
                cluster.folder / "disk", cluster.folder / "data", kind=options.file_system or "ext4"
            )
        else:
            print(
                "cannot mount a virtual disk here, so the processes are only killed; run this as root"
            )
        try:
            cluster.start().wait_ready(timeout=180).wait_writable()
            run(cluster, record, options.cuts, disk=disk)
        finally:
            for name in cluster.names():
                cluster.process(name).kill()
            if disk:
                disk.unmount()


if __name__ == "__main__":
    main()
