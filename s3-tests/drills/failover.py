"""Drill: a cluster under continuous PUT and GET loses one process after another: the OM leader, the
SCM leader, a datanode with its disk, and a gateway. Each comes back before the next one is killed.

No acknowledged write is lost or changed, the operations on registers are linearizable, writes
resume within the limit, and the wiped datanode gets its replicas back.
"""

import time

from .record import new_parser, recording
from cluster import Cluster
from harness.clients import boto
from harness.workload import Workload
from processes import wait_until


def run(
    folder,
    executable,
    record,
    resume_limit=5.0,
    settle=3.0,
    clients=8,
    say=print,
    config="",
    rounds=1,
):
    cluster = Cluster(folder, executable)
    cluster.create(free_ports=True, extra=config)
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket="drill")
        load = Workload(cluster.s3_urls(), cluster.keys, "drill", clients=clients).start()
        wait_until(
            lambda: load.total() >= 50 or load.violations, 120, "50 writes in the healthy cluster"
        )
        victims = [
            ("the OM leader", lambda: cluster.wait_leader("om"), False),
            ("the SCM leader", lambda: cluster.wait_leader("scm"), False),
            ("a datanode, with its disk", lambda: "dn2", True),
            ("a gateway", lambda: "gw1", False),
        ]
        gaps = {}
        with record.registers(cluster.s3_urls(), cluster.keys, "failover"):
            for what, choose, wipe in victims * rounds:
                name = choose()
                at = time.monotonic()
                cluster.wipe(name) if wipe else cluster.kill(name)
                # Writes must succeed again for a while before the process comes back.
                wait_until(
                    lambda: (
                        load.writes_since(at) >= 20
                        and time.monotonic() > at + settle
                        or load.violations
                    ),
                    120,
                    f"writes without {what}",
                )
                gap = load.longest_gap(at)
                gaps[what] = max(gaps.get(what, 0), gap)
                record.add_outage(f"loss of {what}", gap)
                cluster.start(name).wait_ready(name, timeout=120)
                load.raise_violations()
                time.sleep(settle)
                say(
                    f"killed {what} ({name}): longest time without a write {gap:.2f} s, "
                    f"{load.writes_since(at)} writes since"
                )
        load.stop()
        say(
            f"{load.total()} writes acknowledged, {len(load.errors)} requests failed despite the SDK's retries"
        )
        for endpoint in cluster.s3_urls():
            say(f"{load.verify(endpoint)} keys are intact through {endpoint}")
        wait_replicas(cluster)
        say("every container has all replicas again, including those on the wiped datanode")
        # Read with another datanode gone, to check that the new replicas are intact.
        cluster.kill("dn1")
        say(
            f"{load.verify(cluster.s3_urls()[1])} keys are intact with dn1 gone, read from the refilled dn2 and the others"
        )
        cluster.start("dn1").wait_ready("dn1")
        record.writes += load.total()
        late = {what: gap for what, gap in gaps.items() if gap > resume_limit}
        assert not late, f"writes did not resume within {resume_limit} s: {late}"
        return gaps
    except BaseException:
        for name in cluster.names():
            say(f"--- last lines of {name}.log\n{cluster.process(name).log_tail(8)}")
        raise
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


def wait_replicas(cluster, timeout=300):
    """Waits until two checks in a row find that every container has all its replicas."""
    looks = []

    def whole():
        looks.append(len(cluster.admin("scm", "containers", "--unhealthy")))
        return len(looks) >= 2 and looks[-2:] == [0, 0]

    wait_until(whole, timeout, "every container has all its replicas", pause=1)


def main():
    parser = new_parser("failover", __doc__)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument(
        "--resume", type=float, default=5.0, help="seconds within which writes must resume"
    )
    parser.add_argument(
        "--folder", help="data directory, kept after the drill; default: a temporary one"
    )
    options = parser.parse_args()
    with recording(options) as (temporary, record):
        run(options.folder or temporary, options.bin, record, options.resume, rounds=options.rounds)


if __name__ == "__main__":
    main()
