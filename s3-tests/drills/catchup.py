"""Drill: an OM misses so many writes that the other OMs have already purged them from their logs,
so it has to catch up from a snapshot.

Afterwards, its state is byte-identical to the others' at the same log index.
"""

import threading

from . import ROOT
from .record import new_parser, recording
from cluster import Cluster
from harness.clients import boto
from processes import wait_until


def write_keys(cluster, bucket, count, writers=16):
    failures = []

    def write(worker):
        client = boto(cluster.s3_urls()[worker % 2], cluster.keys, retries=8)
        try:
            for number in range(worker, count, writers):
                client.put_object(Bucket=bucket, Key=f"key-{number:06}", Body=f"{number}".encode())
        except Exception as error:
            failures.append(error)

    threads = [threading.Thread(target=write, args=(worker,)) for worker in range(writers)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failures, failures[0]


# Keeps so few log entries that the leader purges the missed writes.
SHORT_LOG = "[raft]\nlog_entries = 2000\nkeep_entries = 500\n"


def run(folder, keys=10_000, executable=None, say=print, config=SHORT_LOG):
    cluster = Cluster(folder, executable or ROOT / "target/release/trioxide")
    cluster.create(free_ports=True, extra=config)
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        client = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        client.create_bucket(Bucket="drill")
        leader = cluster.wait_leader("om")
        away = next(name for name in cluster.names("om") if name != leader)
        missed_from = views(cluster)[away]["applied"]
        cluster.kill(away)
        write_keys(cluster, "drill", keys)
        purged = wait_until(
            lambda: (
                views(cluster)[leader]["purged"] > missed_from and views(cluster)[leader]["purged"]
            ),
            60,
            f"the leader purges its log beyond {missed_from}, the last entry that {away} has",
        )
        cluster.start(away).wait_ready(away, timeout=120)
        wait_until(
            lambda: away in views(cluster) and views(cluster)[away]["applied"] >= purged,
            120,
            f"{away} catches up to index {purged}",
        )
        say(
            f"{away} stopped at {missed_from} and missed {keys} keys; the log is purged to {purged}; it caught up by snapshot"
        )
        digest = wait_until(
            lambda: equal_digest(cluster), 60, "all members have the same state digest", pause=0.5
        )
        say(f"all members hold the same bytes (index/rows/hash): {digest}")
        # The member that caught up also votes and replicates again: with another member gone, the
        # group needs it for a quorum.
        cluster.kill(next(name for name in cluster.names("om") if name not in (away, leader)))
        client.put_object(Bucket="drill", Key="afterwards", Body=b"x")
        say(f"with another member gone, writes succeed thanks to {away}")
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


def views(cluster):
    """Returns the state that each reachable OM member reports about itself, by name."""
    roles = cluster.admin("om", "roles")
    endpoints = {member["id"]: member["endpoint"] for member in roles["members"]}
    return {cluster.named(endpoints[view["me"]]): view for view in roles["views"]}


def equal_digest(cluster):
    """Returns the state digest if all members have the same one, else None.

    A digest starts with its log index.
    """
    seen = {name: view["state_digest"] for name, view in views(cluster).items()}
    digests = set(seen.values())
    return (
        digests.pop()
        if len(seen) == len(cluster.names("om")) and len(digests) == 1 and None not in digests
        else None
    )


def main():
    parser = new_parser("catchup", __doc__)
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument(
        "--folder", help="data directory, kept after the drill; default: a temporary one"
    )
    options = parser.parse_args()
    with recording(options) as (temporary, _):
        run(options.folder or temporary, options.keys, options.bin)


if __name__ == "__main__":
    main()
