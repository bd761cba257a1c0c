"""Drill: a datanode is decommissioned while clients write.

Meanwhile, the SCM's leader is killed and an OM is replaced. No container may lose a copy before its
replacement exists. Afterwards, the cluster must be healthy without the datanode.
"""

import collections
import os
import time

from .record import new_parser, recording, running
from cluster import Cluster
from harness.clients import boto
from harness.workload import KIB, Workload
from processes import wait_until

ARCHIVE = "archive"


def container_files(cluster, datanode):
    files = (file for _, _, found in os.walk(cluster.data(datanode)) for file in found)
    return [file for file in files if file.endswith(".data")]


def count_copies(cluster, datanodes):
    """Counts the files of each container, on these datanodes in this order."""
    files = (file for name in datanodes for file in container_files(cluster, name))
    return collections.Counter(files)


def info(cluster, datanode):
    return next(one for one in cluster.admin("datanode", "list") if one["name"] == datanode)


def drain(cluster, leaving, others, containers, record):
    began = time.monotonic()
    cluster.admin("datanode", "decommission", leaving)
    leader = cluster.wait_leader("scm")
    cluster.kill(leader)
    cluster.wipe("om3")
    cluster.start(leader, "om3")

    def is_done():
        is_finished = info(cluster, leaving)["operational_state"] == "decommissioned"
        # Look at the leaving datanode first, so that a replica that is moving is not missed.
        copies = count_copies(cluster, others if is_finished else [leaving, *others])
        short = {name: copies[name] for name in containers if copies[name] < 3}
        assert not short, f"containers with fewer than three copies: {short}"
        return is_finished

    cluster.wait_leader("scm")
    wait_until(is_done, 300, "the end of the decommissioning", pause=0.1)
    assert container_files(cluster, leaving) == []
    record.note(f"A datanode was decommissioned in {time.monotonic() - began:.0f} s.")


def run(folder, binary, record, name="decommission", clients=4):
    with running(Cluster(folder, binary).create(datanode=4, free_ports=True)) as cluster:
        s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        for bucket in (ARCHIVE, "load"):
            s3.create_bucket(Bucket=bucket)
        # These objects are never deleted, so their containers stay.
        bodies = {str(number): os.urandom(100 * KIB) for number in range(40)}
        for key, body in bodies.items():
            s3.put_object(Bucket=ARCHIVE, Key=key, Body=body)
        datanodes = cluster.names("datanode")
        wait_until(lambda: {*count_copies(cluster, datanodes).values()} == {3}, 60, "three copies")
        containers = set(count_copies(cluster, datanodes))
        *others, leaving = sorted(datanodes, key=lambda one: len(container_files(cluster, one)))
        with (
            record.registers(cluster.s3_urls(), cluster.keys, name),
            Workload(cluster.s3_urls(), cluster.keys, "load", clients, pause=0.05) as load,
        ):
            drain(cluster, leaving, others, containers, record)
            cluster.wipe(leaving)
            wait_until(lambda: info(cluster, leaving)["state"] == "dead", 60, "a dead datanode")
        wait_until(lambda: not cluster.admin("status")["problems"], 120, "a healthy cluster")
        # The datanode that had the fewest replicas must now have everything.
        cluster.kill(*others[1:])
        for key, body in bodies.items():
            found = s3.get_object(Bucket=ARCHIVE, Key=key)["Body"].read()
            assert found == body, f"{others[0]} has wrong bytes for object {key}"
        load.verify()
        record.writes += len(bodies) + load.total()


def main():
    parser = new_parser("decommission", __doc__)
    parser.add_argument("--rounds", type=int, default=1)
    options = parser.parse_args()
    with recording(options) as (folder, record):
        for number in range(options.rounds):
            run(folder / str(number), options.bin, record, name=f"decommission-{number}")


if __name__ == "__main__":
    main()
