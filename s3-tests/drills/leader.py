"""Drill: kill, stop or freeze the OM leader repeatedly while clients read back each object they
PUT.

No read is stale, no acknowledged write is lost, the operations on registers are linearizable, and
writes resume within the limits. The drill prints how long writes were interrupted.
"""

import signal
import statistics
import time

from .record import new_parser, recording
from cluster import Cluster
from harness.clients import boto
from harness.workload import Workload
from processes import wait_until

BUCKET = "leader-drill"
# Limits for pauses in writes, in seconds: median and longest.
LIMITS = {"kill": (1.5, 5.0), "restart": (1.5, 5.0), "stop": (0.3, 5.0), "freeze": (5.0, 5.0)}
HANDED_OVER = "transferred leadership"


def kill(cluster, name, away):
    """Kills the leader and starts it again later, as if its machine had failed for a while."""
    cluster.kill(name)
    time.sleep(away)
    cluster.start(name)


def restart(cluster, name, away):
    """Kills the leader and starts it again at once, as a service manager does."""
    cluster.kill(name)
    cluster.start(name)
    time.sleep(away)


def stop(cluster, name, away):
    """Stops the leader with SIGTERM, as in an upgrade."""
    log = cluster.process(name).log
    before = log.read_text(errors="replace").count(HANDED_OVER)
    cluster.stop(name)
    assert log.read_text(errors="replace").count(HANDED_OVER) > before, (
        f"{name} did not transfer leadership:\n{cluster.process(name).log_tail(8)}"
    )
    time.sleep(away)
    cluster.start(name)


def freeze(cluster, name, away):
    """Pauses the leader. When it continues, it believes that it is still the leader."""
    cluster.process(name).signal(signal.SIGSTOP)
    try:
        time.sleep(away)
    finally:
        cluster.process(name).signal(signal.SIGCONT)


FAULTS = {"kill": kill, "restart": restart, "stop": stop, "freeze": freeze}


def run(cluster, record, faults, rounds, away=6.0, clients=4, say=print):
    """Returns the longest pause in writes for each round of each fault, in seconds."""
    boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket=BUCKET)
    # Disable retries, because the SDK's backoff would hide how quickly the cluster recovers.
    load = Workload(
        cluster.s3_urls(),
        cluster.keys,
        BUCKET,
        clients=clients,
        sizes=[100, 5000],
        multipart=0,
        retries=0,
        read_back=True,
    )
    pauses = {fault: [] for fault in faults}
    with load, record.registers(cluster.s3_urls(), cluster.keys, "leader"):
        wait_until(
            lambda: load.total() >= 50 or load.violations, 60, "50 writes in the healthy cluster"
        )
        for number in range(rounds):
            for fault in faults:
                leader = cluster.wait_leader("om")
                at = time.monotonic()
                FAULTS[fault](cluster, leader, away)
                wait_until(
                    lambda: load.writes_since(at) >= 20 or load.violations,
                    60,
                    f"writes after {fault}",
                )
                pauses[fault].append(load.longest_gap(at))
                record.add_outage(f"{fault} of the OM leader", pauses[fault][-1])
                cluster.wait_ready(leader, timeout=60)
                load.raise_violations()
                say(f"{number + 1}: {fault} {leader}: no write for {pauses[fault][-1]:.2f} s")
    say(
        f"{load.total()} objects written and read back, {len(load.errors)} requests failed; {load.verify()} keys are intact"
    )
    record.writes += load.total()
    return pauses


def late(pauses, slack=1.0):
    """Returns the faults after which writes paused longer than allowed.

    `slack` multiplies the limits, for a machine that is busy with other work.
    """
    return [
        fault
        for fault, seconds in pauses.items()
        if statistics.median(seconds) > slack * LIMITS[fault][0]
        or max(seconds) > slack * LIMITS[fault][1]
    ]


def main():
    parser = new_parser("leader", __doc__)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument(
        "--away", type=float, default=6.0, help="seconds until the process comes back"
    )
    options = parser.parse_args()
    with recording(options) as (folder, record):
        cluster = Cluster(folder, options.bin)
        cluster.create(free_ports=True)
        try:
            cluster.start().wait_ready(timeout=180).wait_writable()
            pauses = run(cluster, record, options.faults, options.rounds, options.away)
        finally:
            for name in cluster.names():
                cluster.process(name).kill()
    assert not late(pauses), f"writes paused for longer than allowed after: {late(pauses)}"


if __name__ == "__main__":
    main()
