"""Drill: clocks jump, syncs fail, bits flip and disks fill up in a cluster under load.

No acknowledged write is lost or changed, the operations on registers are linearizable, and all
replicas are restored. The drill fails if a fault has no visible effect. It prints how long each
fault interrupted uploads. Full disks need root.
"""

import contextlib
import errno
import os
import time

from .failover import wait_replicas
from .outages import pipeline_leader
from .record import new_parser, recording
from cluster import Cluster
from harness import damage
from harness.clients import boto
from harness.faults import Faults, wait_for_end
from harness.virtual_disk import VirtualDisk
from harness.workload import KIB, MIB, Workload
from processes import wait_until

# Buckets for the load, and for the objects that single faults need.
BUCKET, PROBE_BUCKET = "fault-drill", "probes"
HOUR = 3600
# Object sizes. Datanodes write the small ones through their logs, and the large one directly.
SIZES = [100, 5000, 5000, 100 * KIB]
# Seconds to wait for the effect of a fault, and for the recovery.
TIMEOUT = 90
# Small containers make the SCM write often. The scrubber quickly finds damage that no client reads.
CONFIG = '[scm]\ncontainer_size = "4MiB"\nheartbeat = "500ms"\n'
SCRUB_OFTEN = {"TRIOXIDE_DATANODE_SCRUB_ROUND": "2s", "TRIOXIDE_DATANODE_SCRUB_RATE": "64MiB"}
DISK_SIZE = 1024 * MIB


class Drill:
    """A cluster under load, with the fault injector of each process."""

    def __init__(self, cluster, injectors, load, away):
        self.cluster, self.injectors, self.load, self.away = cluster, injectors, load, away
        # Start of the period in which the outage is measured. A fault that has to stop all uploads
        # moves it to its own end.
        self.began = time.monotonic()

    def choose(self, role):
        """Returns a process that takes part in the current writes."""
        if role == "datanode":
            return self.wait(lambda: pipeline_leader(self.cluster), "a pipeline has a leader")
        return "gw1" if role == "gateway" else self.cluster.wait_leader(role)

    def wait(self, condition, what):
        result = wait_until(lambda: self.load.violations or condition(), TIMEOUT, what, pause=0.2)
        self.load.raise_violations()
        return result

    def wait_for_uploads(self):
        now = time.monotonic()
        self.wait(lambda: self.load.uploads_since(now) >= 10, "ten more uploads succeed")

    def hold(self):
        """Lets a fault last. The cluster must accept uploads before the fault ends."""
        time.sleep(self.away)
        self.wait_for_uploads()

    def hold_refusing(self, code):
        """Lets a fault last that stops all uploads."""

        def is_refusing():
            return any(at > self.began and code in error for at, error in self.load.errors)

        self.wait(is_refusing, f"clients get {code}")
        time.sleep(self.away)

    def watch_log(self, name, message):
        """Returns a function that tells whether the process has logged the message since now."""
        log = self.cluster.process(name).log
        start = log.stat().st_size
        return lambda: message.encode() in log.read_bytes()[start:]

    def has_wrong_clock(self):
        problems = self.cluster.admin("status")["problems"]
        return any(problem.startswith("the clock ") for problem in problems)


def jump_clock(drill, role, seconds):
    name = drill.choose(role)
    drill.injectors[name].clock_offset = seconds
    drill.wait(drill.has_wrong_clock, f"`status` reports the clock of {name}")
    drill.hold()
    drill.injectors[name].clock_offset = 0
    drill.wait(lambda: not drill.has_wrong_clock(), f"the clock of {name} is right")


def jump_all_clocks(drill):
    for injector in drill.injectors.values():
        injector.clock_offset = 49 * HOUR
    drill.hold_refusing("RequestTimeTooSkewed")
    drill.began = time.monotonic()
    for injector in drill.injectors.values():
        injector.clock_offset = 0


def fail_log(drill, role, **errors):
    """Makes the writes or syncs of a Raft log fail. The process must exit, and is started again."""
    name = drill.choose(role)
    drill.injectors[name].disk("raft/wal-", **errors)
    wait_for_end(drill.cluster.process(name), TIMEOUT)
    drill.hold()
    drill.injectors[name].disk()
    drill.cluster.start(name).wait_ready(name)


def fail_container_syncs(drill):
    """Makes a datanode take its disk out of service. A restart puts the disk back."""
    name = drill.choose("datanode")
    has_failed = drill.watch_log(name, os.strerror(errno.EIO))
    drill.injectors[name].disk("blocks/containers/", sync=errno.EIO)
    drill.wait(has_failed, f"{name} reports the failed sync")
    drill.hold()
    drill.injectors[name].disk()
    drill.cluster.kill(name)
    drill.cluster.start(name).wait_ready(name)


def flip_bits(drill, replicas):
    """Damages replicas of a new object. Reads stay correct, and the replicas are repaired."""
    cluster, key, body = drill.cluster, os.urandom(8).hex(), os.urandom(200 * KIB)
    clients = [boto(url, cluster.keys, retries=4) for url in cluster.s3_urls()]
    clients[0].put_object(Bucket=PROBE_BUCKET, Key=key, Body=body)

    def intact_replicas():
        for client in clients:
            found = client.get_object(Bucket=PROBE_BUCKET, Key=key)["Body"].read()
            assert found == body, f"a client has read wrong bytes from {key}"
        names = [
            name for name in cluster.names("datanode") if damage.find(cluster.data(name), body)
        ]
        return names if len(names) >= 3 else None

    victims = drill.wait(intact_replicas, "the object has three replicas")[:replicas]
    reports = {name: drill.watch_log(name, "damaged") for name in victims}
    for name in victims:
        damage.flip_bit(cluster.data(name), body)
    drill.wait(intact_replicas, f"the replicas on {victims} are repaired")
    for name, has_reported in reports.items():
        drill.wait(has_reported, f"{name} reports the damage")


@contextlib.contextmanager
def filled(drill, names):
    """Takes all free space on the disks of these datanodes, like the files of another program."""
    reports = [drill.watch_log(name, "disk is full") for name in names]
    fillers = [drill.cluster.data(name) / "filler" for name in names]
    for filler in fillers:
        with open(filler, "wb") as file:
            # The allocation takes what is free before it fails.
            try:
                os.posix_fallocate(file.fileno(), 0, DISK_SIZE)
            except OSError as error:
                assert error.errno == errno.ENOSPC, error
    drill.wait(lambda: all(report() for report in reports), f"{names} report full disks")
    yield
    for filler in fillers:
        filler.unlink()
    # A datanode may exit if it cannot write to its log. A service manager would start it again.
    if ended := [name for name in names if not drill.cluster.process(name).alive()]:
        print(f"starting {ended} again, which exited on a full disk")
        drill.cluster.start(*ended).wait_ready(*ended)
    ballasts = [drill.cluster.data(name) / "blocks/ballast" for name in names]
    drill.wait(lambda: all(path.exists() for path in ballasts), f"{names} restore their ballast")


def fill_one_disk(drill):
    with filled(drill, [drill.choose("datanode")]):
        drill.hold()


def fill_all_disks(drill):
    """Fills all disks. Uploads are refused, while reads and deletes continue."""
    client = boto(drill.cluster.s3_urls()[0], drill.cluster.keys, retries=4)
    probe, body = {"Bucket": PROBE_BUCKET, "Key": "kept"}, os.urandom(200 * KIB)
    client.put_object(**probe, Body=body)
    with filled(drill, drill.cluster.names("datanode")):
        drill.hold_refusing("StorageFull")
        assert client.get_object(**probe)["Body"].read() == body
        client.delete_object(**probe)
        drill.began = time.monotonic()


def fault(function, *arguments, **options):
    return lambda drill: function(drill, *arguments, **options)


KINDS = {
    "clock-jump": {
        "clock of the OM leader jumps ahead": fault(jump_clock, "om", 49 * HOUR),
        "clock of the OM leader jumps back": fault(jump_clock, "om", -HOUR),
        "clock of the SCM leader jumps ahead": fault(jump_clock, "scm", 49 * HOUR),
        "clock of a datanode jumps back": fault(jump_clock, "datanode", -HOUR),
        "clock of a gateway jumps ahead": fault(jump_clock, "gateway", 49 * HOUR),
        "all clocks jump ahead (from their correction)": jump_all_clocks,
    },
    "sync-error": {
        "failed sync in the OM leader's log": fault(fail_log, "om", sync=errno.EIO),
        "failed sync in the SCM leader's log": fault(fail_log, "scm", sync=errno.EIO),
        "failed sync in a datanode's log": fault(fail_log, "datanode", sync=errno.EIO),
        "failed sync of a container file": fail_container_syncs,
    },
    "bit-flip": {
        "flipped bit in one replica": fault(flip_bits, 1),
        "flipped bits in two replicas": fault(flip_bits, 2),
    },
    "full-disk": {
        "full disk of the OM leader": fault(fail_log, "om", write=errno.ENOSPC),
        "full disk of one of four datanodes": fill_one_disk,
        "full disks of all datanodes (from when they have space)": fill_all_disks,
    },
}
FAULTS = {name: cause for kind in KINDS.values() for name, cause in kind.items()}


def start_cluster(folder, binary, faults, cleanup):
    """Starts a cluster, and returns it with the fault injectors. `cleanup` removes it."""
    kinds = {kind for kind, names in KINDS.items() if names.keys() & faults}
    # A pipeline needs three datanodes with free space.
    datanodes = 4 if "full-disk" in kinds else 3
    cluster = Cluster(folder, binary).create(datanode=datanodes, free_ports=True, extra=CONFIG)
    injectors = {name: Faults(folder / f"{name}.faults") for name in cluster.names()}
    for name, injector in injectors.items():
        cluster.process(name).env.update(injector.env)
    for name in cluster.names("datanode"):
        if "bit-flip" in kinds:
            cluster.process(name).env.update(SCRUB_OFTEN)
        if "full-disk" in kinds:
            disk = VirtualDisk(folder / f"{name}.disk", cluster.data(name), DISK_SIZE)
            cleanup.enter_context(disk)
    cleanup.callback(cluster.kill, *cluster.names())
    cluster.start().wait_ready(timeout=180).wait_writable()
    return cluster, injectors


def run(folder, binary, record, title, faults, away=2.0, say=print):
    """Causes these faults one after another, in a new cluster. `title` names the history."""
    with contextlib.ExitStack() as cleanup:
        cluster, injectors = start_cluster(folder, binary, faults, cleanup)
        urls = cluster.s3_urls()
        for bucket in (BUCKET, PROBE_BUCKET):
            boto(urls[0], cluster.keys, retries=8).create_bucket(Bucket=bucket)
        # Disable retries, because the SDK's backoff would hide how quickly the cluster recovers.
        load = Workload(urls, cluster.keys, BUCKET, 2, SIZES, multipart=0, retries=0, pause=0.03)
        drill = Drill(cluster, injectors, load, away)
        with load, record.registers(urls, cluster.keys, title):
            drill.wait_for_uploads()
            for name in faults:
                drill.began = time.monotonic()
                FAULTS[name](drill)
                drill.wait_for_uploads()
                record.add_outage(name, load.longest_gap(drill.began, only_uploads=True))
                say(f"{name}: no upload for {record.outages[name][-1]:.2f} s")
        wait_replicas(cluster)
        ended = [name for name in cluster.names() if not cluster.process(name).alive()]
        assert not ended, f"these processes exited without a fault of their own: {ended}"
        say(f"{load.verify()} keys are intact, {len(load.errors)} requests failed")
        record.writes += load.total()


def main():
    parser = new_parser("faults", __doc__)
    parser.add_argument("--faults", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--away", type=float, default=2.0, help="minimum seconds of each fault")
    options = parser.parse_args()
    with recording(options) as (folder, record):
        for kind in options.faults:
            faults = list(KINDS[kind]) * options.rounds
            run(folder / kind, options.bin, record, kind, faults, options.away)


if __name__ == "__main__":
    main()
