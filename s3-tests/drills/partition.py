"""Drill: cut one of three machines off the network while clients read back each object they PUT.

Each machine is a network namespace with an OM, an SCM and a datanode. The drill always cuts off the
machine of the OM leader. No read is stale, no acknowledged write is lost, the operations on
registers are linearizable, and the other two machines accept writes within the limit. The drill
needs root, and has its own network.
"""

import ctypes
import os
import subprocess
import time

from .failover import wait_replicas
from .power_cut import SIZES
from .record import new_parser, recording
from cluster import Cluster
from harness.clients import boto
from harness.tools import is_missing
from harness.workload import Workload
from processes import wait_until

CLONE_NEWNET = 0x40000000
GATEWAYS = "10.9.0.254"


def ip(command, prefix=()):
    subprocess.run([*prefix, "ip", *command.split()], check=True)


def is_available():
    """Whether this machine lets us create network namespaces and a switch between them."""
    probe = "ip link add switch type bridge && ip link add port type veth peer name eth0"
    if any(map(is_missing, ["ip", "unshare", "nsenter"])):
        return False
    return (
        subprocess.run(["unshare", "--net", "sh", "-c", probe], capture_output=True).returncode == 0
    )


def create_network():
    """Moves this process to a new network namespace, which has a switch for the machines."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise SystemExit(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    ip("link set lo up")
    ip("link add switch address 02:00:00:00:00:01 type bridge")
    ip(f"address add {GATEWAYS}/24 dev switch")
    ip("link set switch up")


class Machine:
    """A network namespace that is connected to the switch. It ends with the drill."""

    def __init__(self, number):
        self.address = f"10.9.0.{number}"
        self.holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self.holder.stdout.readline()
        self.enter = ["nsenter", "--net", "--target", str(self.holder.pid)]
        ip(f"link add port{number} type veth peer name eth0 netns {self.holder.pid}")
        ip(f"link set port{number} master switch up")
        ip(f"address add {self.address}/24 dev eth0", self.enter)
        ip("link set eth0 up", self.enter)
        ip("link set lo up", self.enter)

    def blackhole(self, action, addresses):
        """Starts (`add`) or stops (`delete`) dropping the packets to these addresses."""
        for address in addresses:
            ip(f"route {action} blackhole {address}", self.enter)


def distribute(cluster):
    """Moves all nodes except the gateways to three machines, and returns the machine of each."""
    machines = [Machine(number) for number in (1, 2, 3)]
    placed = {
        name: machine
        for role in ("om", "scm", "datanode")
        for name, machine in zip(cluster.names(role), machines)
    }
    for name, machine in placed.items():
        cluster.process(name).command[:0] = machine.enter
        ports = [
            port for kind, port in cluster.plan["nodes"][name]["ports"].items() if kind != "admin"
        ]
        for path in (cluster.folder / "conf").iterdir():
            for port in ports:
                path.write_text(
                    path.read_text().replace(f"127.0.0.1:{port}", f"{machine.address}:{port}")
                )
    return placed


def separate_scm_leader(cluster, placed, machine):
    """Returns the machine of the SCM's leader, after moving the leadership away from `machine`."""
    leader = cluster.wait_leader("scm")
    if placed[leader] is machine:
        cluster.admin("scm", "transfer")
        leader = cluster.wait_leader("scm", other_than=leader)
        # Let all processes find the new leader before the link to it is cut.
        time.sleep(3)
    return placed[leader]


def run(cluster, record, placed, rounds, away, resume_limit, writes):
    boto(cluster.s3_urls()[0], cluster.keys, retries=8).create_bucket(Bucket="drill")
    load = Workload(
        cluster.s3_urls(),
        cluster.keys,
        "drill",
        clients=4,
        sizes=SIZES,
        multipart=0,
        read_back=True,
    )

    def wait_for_writes(count=20):
        began, what = time.monotonic(), f"{count} more uploads"
        wait_until(lambda: load.uploads_since(began) >= count or load.violations, 120, what)
        load.raise_violations()

    with load, record.registers(cluster.s3_urls(), cluster.keys, "partition"):
        for _ in range(rounds):
            for fault in ("all machines", "the other members", "one other member"):
                wait_for_writes()
                leader = cluster.wait_leader("om")
                machine = placed[leader]
                others = sorted({other.address for other in placed.values()} - {machine.address})
                if fault == "one other member":
                    cut, count = [separate_scm_leader(cluster, placed, machine).address], writes
                else:
                    cut, count = [*others, GATEWAYS] if fault == "all machines" else others, 20
                at = time.monotonic()
                machine.blackhole("add", cut)
                time.sleep(away)
                wait_for_writes(count)
                gap = load.longest_gap(at, only_uploads=True)
                record.add_outage(f"OM leader cut off from {fault}", gap)
                if fault != "one other member":
                    # A leader that keeps its role was not cut off.
                    cluster.wait_leader("om", other_than=leader)
                machine.blackhole("delete", cut)
                time.sleep(away)
    wait_replicas(cluster)
    print(
        f"{3 * rounds} partitions: {load.total()} writes acknowledged, {load.verify()} keys intact"
    )
    record.writes += load.total()
    longest = max(map(max, record.outages.values()))
    assert longest <= resume_limit, f"writes did not resume within {resume_limit} s"


def main():
    parser = new_parser("partition", __doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--away", type=float, default=8.0, help="minimum seconds of each partition")
    parser.add_argument(
        "--resume", type=float, default=5.0, help="seconds until writes must resume"
    )
    parser.add_argument(
        "--writes",
        type=int,
        default=1600,
        help="uploads while the OM and SCM leaders are apart; the default uses up the leased blocks",
    )
    options = parser.parse_args()
    create_network()
    with recording(options) as (folder, record):
        cluster = Cluster(folder, options.bin).create(free_ports=True)
        placed = distribute(cluster)
        try:
            cluster.start().wait_ready(*cluster.names("gateway"), timeout=180).wait_writable()
            run(
                cluster,
                record,
                placed,
                options.rounds,
                options.away,
                options.resume,
                options.writes,
            )
        finally:
            cluster.kill(*cluster.names())


if __name__ == "__main__":
    main()
