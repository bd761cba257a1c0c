"""Drill: measure how long writes stop after a partition of a datanode, and on a full disk.

The limits apply to a release build on an idle machine. `drills.leader` measures the outages of the
OM.
"""

import contextlib
import itertools
import statistics
import time

from botocore.exceptions import ClientError

from .record import new_parser, recording
from cluster import Cluster
from harness import virtual_disk
from harness.clients import boto
from harness.faults import Faults
from harness.server import ROOT_KEYS, Server
from harness.workload import Workload
from processes import wait_until

BUCKET = "outage-drill"
MIB = 1 << 20
# Limits for the median of each outage, in seconds.
LIMITS = {
    "partition of a datanode": 2.0,
    "start of a single server on a full disk": 2.0,
    "full disk of a single server (from the deletes)": 5.0,
}
# Limit for every single outage, in seconds.
LONGEST = 5.0
# Duration of a partition. It exceeds the limits, so writes must resume before the partition ends.
PARTITION_SECONDS = 6.0


def partitions(folder, binary, record, rounds):
    """Cuts the leader of a pipeline off from the other datanodes. Gateways can still reach it."""
    cluster = Cluster(folder / "cluster", binary).create(om=1, scm=1, gateway=1, free_ports=True)
    faults = {name: Faults(folder / f"{name}.faults") for name in cluster.names("datanode")}
    for name, fault in faults.items():
        cluster.process(name).env.update(fault.env)

    def ports(names):
        return [cluster.port(name, kind) for name in names for kind in ("rpc", "data")]

    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket=BUCKET)
        sizes = [100, 5000, 300_000]
        load = Workload(cluster.s3_urls(), cluster.keys, BUCKET, 2, sizes, multipart=0, retries=0)
        with load, record.registers(cluster.s3_urls(), cluster.keys, "datanode-partition"):
            for _ in range(rounds):
                healed = time.monotonic()
                wait_until(lambda: load.writes_since(healed + 4) >= 20, 60, "writes without faults")
                victim = wait_until(lambda: pipeline_leader(cluster), 30, "a pipeline has a leader")
                at, dropped = time.monotonic(), faults[victim].dropped_sends
                for name, fault in faults.items():
                    fault.drop_to(ports(faults.keys() - {victim} if name == victim else [victim]))
                time.sleep(PARTITION_SECONDS)
                for fault in faults.values():
                    fault.drop_to([])
                assert faults[victim].dropped_sends > dropped, f"{victim} was not cut off"
                wait_until(lambda: load.writes_since(at + PARTITION_SECONDS), 60, "writes resume")
                record.add_outage("partition of a datanode", load.longest_gap(at))
        print(f"{load.verify()} keys are intact, {len(load.errors)} requests failed")
        record.writes += load.total()
    finally:
        cluster.kill(*cluster.names())


def pipeline_leader(cluster):
    """Returns the name of a datanode that leads an open pipeline, or None."""
    pipelines, nodes = cluster.admin("scm", "pipelines"), cluster.admin("datanode", "list")
    leaders = {pipeline["leader"] for pipeline in pipelines if pipeline["state"] == "open"}
    return next((node["name"] for node in nodes if node["id"] in leaders), None)


def is_stored(s3, key):
    """Writes an object. Returns False if the storage is full."""
    try:
        s3.put_object(Bucket=BUCKET, Key=key, Body=bytes(MIB))
        return True
    except ClientError as error:
        assert error.response["Error"]["Code"] == "StorageFull", error
        return False


def full_disks(folder, binary, record, rounds):
    """Fills the disk of a single server, kills and starts the server, and deletes the objects."""
    if not virtual_disk.is_available():
        print("full disks: SKIPPED, because this machine cannot mount a virtual disk")
        return
    server = Server(folder / "server", executable=binary)
    with contextlib.ExitStack() as cleanup:
        cleanup.enter_context(virtual_disk.VirtualDisk(folder / "disk", server.data, 400 * MIB))
        cleanup.callback(server.kill)
        server.start().wait_ready()
        s3 = boto(server.endpoint, ROOT_KEYS, retries=4)
        s3.create_bucket(Bucket=BUCKET)
        for _ in range(rounds):
            names = map(str, itertools.count())
            keys = list(itertools.takewhile(lambda key: is_stored(s3, key), names))
            server.kill()
            at = time.monotonic()
            server.start().wait_ready()
            assert s3.get_object(Bucket=BUCKET, Key=keys[-1])["Body"].read() == bytes(MIB)
            record.add_outage("start of a single server on a full disk", time.monotonic() - at)
            s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": key} for key in keys]})
            at = time.monotonic()
            wait_until(lambda: is_stored(s3, "again"), 120, "the server accepts writes again")
            record.add_outage(
                "full disk of a single server (from the deletes)", time.monotonic() - at
            )


def main():
    drills = {"partition": partitions, "full-disk": full_disks}
    parser = new_parser("outages", __doc__)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--faults", nargs="+", choices=drills, default=list(drills))
    options = parser.parse_args()
    with recording(options) as (folder, record):
        for fault in options.faults:
            (folder / fault).mkdir()
            drills[fault](folder / fault, options.bin, record, options.rounds)
    late = [
        name
        for name, seconds in record.outages.items()
        if statistics.median(seconds) > LIMITS[name] or max(seconds) > LONGEST
    ]
    assert not late, f"these outages were longer than allowed: {late}"


if __name__ == "__main__":
    main()
