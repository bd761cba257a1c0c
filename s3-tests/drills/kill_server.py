"""Drill: kill -9 a single server repeatedly during parallel uploads. With a virtual disk, each kill
is a power cut, which also loses all unsynced data.

After every restart, the server is ready within the limit, and every acknowledged write is intact,
in GET responses and in listings. The operations on registers are linearizable.
"""

import random
import time

from .record import new_parser, recording
from harness.clients import boto
from harness.server import ALICE, Server
from harness.virtual_disk import VirtualDisk
from harness.workload import Workload


def run(
    folder,
    record,
    kills,
    boot_limit=10.0,
    executable=None,
    seed=None,
    say=print,
    clients=8,
    disk_image=None,
):
    rng = random.Random(seed)
    server = Server(folder, executable=executable)
    keys = (ALICE.access_key, ALICE.secret_key)
    disk = VirtualDisk(disk_image, server.data) if disk_image else None
    loads, boots = [], []
    fault = "power cut of a single server" if disk else "kill of a single server"
    try:
        server.start().wait_ready()
        with record.registers([server.endpoint], keys, "kill"):
            for number in range(kills):
                bucket = f"round-{number}"
                boto(server.endpoint, keys, retries=4).create_bucket(Bucket=bucket)
                # Disable retries, so that the workload notices each interrupted request.
                load = Workload(
                    [server.endpoint],
                    keys,
                    bucket,
                    clients=clients,
                    retries=0,
                    multipart=0.05,
                    seed=None if seed is None else seed + number,
                ).start()
                loads.append(load)
                deadline = time.monotonic() + rng.uniform(0.3, 2.0)
                while time.monotonic() < deadline or load.total() < clients:
                    load.raise_violations()
                    time.sleep(0.01)
                if disk:
                    disk.cut()
                server.kill()
                load.stop()
                if disk:
                    disk.restore()
                began = time.monotonic()
                server.start().wait_ready(timeout=60)
                boots.append(time.monotonic() - began)
                record.add_outage(fault, boots[-1])
                checked = load.verify()
                say(
                    f"kill {number + 1}: {load.total()} writes acknowledged, "
                    f"boot {boots[-1]:.2f} s, {checked} keys are intact"
                )
                assert boots[-1] < boot_limit, f"boot took {boots[-1]:.1f} s"
        # Check the objects of all rounds again, because a later kill could have damaged them.
        total = sum(load.verify() for load in loads)
        say(
            f"{kills} kills: {sum(load.total() for load in loads)} writes acknowledged, {total} keys intact, slowest boot {max(boots):.2f} s"
        )
        record.writes += sum(load.total() for load in loads)
        assert server.stop() == 0
    finally:
        server.kill()
        if disk:
            disk.unmount()


def main():
    parser = new_parser("kill_server", __doc__)
    parser.add_argument("--kills", type=int, default=20)
    parser.add_argument("--seed", type=int)
    parser.add_argument(
        "--folder", help="data directory, kept after the drill; default: a temporary one"
    )
    options = parser.parse_args()
    with recording(options) as (temporary, record):
        folder = options.folder or temporary
        run(folder, record, options.kills, executable=options.bin, seed=options.seed)


if __name__ == "__main__":
    main()
