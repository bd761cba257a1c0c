"""Drill: a datanode loses its disk while clients write.

The drill needs free disk space for three copies. The cluster must restore all replicas at 1 GiB a
minute or faster. `status` must report a problem until the new disk has the bytes of every object.
"""

import os
import time

from .record import new_parser, recording, running
from cluster import Cluster
from harness.clients import boto
from harness.workload import KIB, MIB, Workload
from processes import wait_until

BUCKET = "rebuild"
OBJECT_SIZE = 64 * MIB
SECONDS_PER_GIB = 60


def main():
    parser = new_parser("rebuild", __doc__)
    parser.add_argument("--gib", type=int, default=10, help="stored data")
    options = parser.parse_args()
    with recording(options) as (folder, record):
        with running(Cluster(folder, options.bin).create(free_ports=True)) as cluster:
            s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
            for bucket in (BUCKET, "load"):
                s3.create_bucket(Bucket=bucket)
            noise = os.urandom(OBJECT_SIZE + KIB * options.gib)

            def body(number):
                return noise[number : number + OBJECT_SIZE]

            numbers = range(options.gib * 1024 * MIB // OBJECT_SIZE)
            for number in numbers:
                s3.put_object(Bucket=BUCKET, Key=str(number), Body=body(number))
            with Workload(
                cluster.s3_urls(), cluster.keys, "load", 1, [5 * KIB], 0, pause=0.1
            ) as load:
                cluster.wipe("dn2")
                began = time.monotonic()
                cluster.start("dn2").wait_ready("dn2")
                limit = SECONDS_PER_GIB * options.gib
                wait_until(
                    lambda: not cluster.admin("status")["problems"], limit, "repair", pause=1
                )
                seconds = time.monotonic() - began
            cluster.kill("dn1", "dn3")
            for number in numbers:
                found = s3.get_object(Bucket=BUCKET, Key=str(number))["Body"].read()
                assert found == body(number), f"dn2 has wrong bytes for object {number}"
            record.writes += len(numbers) + load.total()
            load.verify()
            record.note(f"A wiped datanode had its {options.gib} GiB again after {seconds:.0f} s.")


if __name__ == "__main__":
    main()
