"""Drill: each process has a memory budget of 256 MiB and 256 file descriptors. One disk is slow.

No process may exceed its budget. Uploads wait for the slow disk, but they must succeed. Reads and
inline writes must stay fast: their 99th percentile may grow by a factor of three at most.
"""

import os
import re
import statistics
import time
from pathlib import Path

from .record import new_parser, recording, running
from cluster import Cluster
from harness.clients import boto
from harness.faults import Faults
from harness.workload import KIB, MIB, Workload

MEMORY_MIB, FILES = 256, 256
# Seconds that are added to each sync of the slow disk.
SYNC_DELAY = 0.3


def percentile_99(s3, seconds):
    """Reads an object from the datanodes and writes an inline one, in turns."""
    requests = [
        lambda: s3.get_object(Bucket="probes", Key="stored")["Body"].read(),
        lambda: s3.put_object(Bucket="probes", Key="inline", Body=b"x"),
    ]
    took, until = [], time.monotonic() + seconds
    while (began := time.monotonic()) < until:
        requests[len(took) % 2]()
        took.append(time.monotonic() - began)
    return statistics.quantiles(took, n=100)[98]


def upload_time(s3):
    began = time.monotonic()
    s3.put_object(Bucket="probes", Key="uploaded", Body=os.urandom(200 * KIB))
    return time.monotonic() - began


def peak_memory(process):
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) / 1024


def main():
    parser = new_parser("limits", __doc__)
    parser.add_argument("--seconds", type=int, default=15, help="with and without the slow disk")
    options = parser.parse_args()
    with recording(options) as (folder, record):
        cluster = Cluster(folder, options.bin).create(free_ports=True)
        for process in map(cluster.process, cluster.names()):
            process.command[:0] = ["prlimit", f"--nofile={FILES}:{FILES}"]
            process.env["TRIOXIDE_MEMORY"] = f"{MEMORY_MIB}MiB"
        slow = Faults(folder / "dn1.faults")
        cluster.process("dn1").env.update(slow.env)
        with running(cluster):
            s3 = boto(cluster.s3_urls()[0], cluster.keys)
            for bucket in ("probes", "load"):
                s3.create_bucket(Bucket=bucket)
            s3.put_object(Bucket="probes", Key="stored", Body=os.urandom(100 * KIB))
            sizes = [5 * KIB, 200 * KIB, 2 * MIB]
            with Workload(cluster.s3_urls(), cluster.keys, "load", 4, sizes, 0, pause=0.2) as load:
                before = percentile_99(s3, options.seconds)
                began = time.monotonic()
                slow.disk("dn1", sync_delay=SYNC_DELAY)
                after = percentile_99(s3, options.seconds)
                uploads = [upload_time(s3) for _ in range(5)]
            assert max(uploads) > SYNC_DELAY, "no upload has waited for the slow disk"
            assert load.uploads_since(began) and not load.errors, load.errors
            record.add_outage("slow disk of a datanode", load.longest_gap(began, only_uploads=True))
            record.writes += load.verify()
            memory = max(peak_memory(cluster.process(name)) for name in cluster.names())
            record.note(
                f"With {SYNC_DELAY * 1000:.0f} ms added to each sync of one disk, uploads took up "
                f"to {max(uploads) * 1000:.0f} ms. The 99th percentile of reads and inline writes "
                f"went from {before * 1000:.0f} to {after * 1000:.0f} ms. The largest process used "
                f"{memory:.0f} of {MEMORY_MIB} MiB."
            )
            assert after <= 3 * before, "the slow disk delays requests that do not write to it"
            assert memory <= MEMORY_MIB, "a process has exceeded its memory budget"


if __name__ == "__main__":
    main()
