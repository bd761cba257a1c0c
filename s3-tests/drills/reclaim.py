"""Drill: clients write, copy, delete and abort uploads while processes die and the power fails.

Afterwards, the drill searches the container files of all datanodes. The bytes of each object must
be on all three, and the bytes of deleted objects and aborted uploads on none. Bytes whose upload
failed are not checked, because the OM keeps them for a day. Needs root.
"""

import contextlib
import itertools
import os
import random
import threading
import time

from botocore.exceptions import BotoCoreError, ClientError

from .power_cut import cut
from .record import new_parser, recording, running
from cluster import Cluster
from harness import damage
from harness.clients import boto
from harness.virtual_disk import VirtualDisk
from harness.workload import KIB
from processes import wait_until

BUCKET = "reclaim"
CONFIG = '[scm]\ncontainer_size = "4MiB"\nheartbeat = "500ms"\n'
ENVIRONMENT = {"TRIOXIDE_OM_DELETE_GRACE": "1s"}
# Seconds within which the datanodes must have released the space.
FREED_WITHIN = 120


def middle(body):
    """Returns bytes that identify a body. Only whole pages are freed, so its ends may remain."""
    return body[len(body) // 2 :][:32]


class Client(threading.Thread):
    """Changes objects, and remembers which keys have each body."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.clients = [boto(url, cluster.keys, read_timeout=20) for url in cluster.s3_urls()]
        self.stopping = threading.Event()
        # Keys that have each body. A body without keys must be freed.
        self.keys = {}
        # Keys of copies and deletes without a response.
        self.uncertain = set()

    def run(self):
        while not self.stopping.wait(0.1):
            with contextlib.suppress(ClientError, BotoCoreError):
                self.step(random.choice(self.clients))

    def step(self, s3):
        new = {"Bucket": BUCKET, "Key": os.urandom(8).hex()}
        used = [body for body, keys in self.keys.items() if keys]
        action = random.choice(["put"] * 3 + ["abort"] + ["copy", "delete", "delete"] * bool(used))
        if action == "put":
            body = os.urandom(random.choice([70, 140]) * KIB)
            s3.put_object(**new, Body=body)
            self.keys[body] = [new["Key"]]
        elif action == "abort":
            body = os.urandom(140 * KIB)
            new["UploadId"] = s3.create_multipart_upload(**new)["UploadId"]
            s3.upload_part(**new, PartNumber=1, Body=body)
            self.keys[body] = []
            s3.abort_multipart_upload(**new)
        elif action == "copy":
            keys = self.keys[random.choice(used)]
            self.uncertain.add(new["Key"])
            s3.copy_object(**new, CopySource=f"{BUCKET}/{keys[0]}")
            self.uncertain.remove(new["Key"])
            keys.append(new["Key"])
        else:
            key = self.keys[random.choice(used)].pop(0)
            self.uncertain.add(key)
            s3.delete_object(Bucket=BUCKET, Key=key)
            self.uncertain.remove(key)

    def finish(self, s3):
        """Stops the client, and removes what its interrupted requests may have left."""
        self.stopping.set()
        self.join()
        for key in self.uncertain:
            s3.delete_object(Bucket=BUCKET, Key=key)
        for upload in s3.list_multipart_uploads(Bucket=BUCKET).get("Uploads", []):
            s3.abort_multipart_upload(Bucket=BUCKET, Key=upload["Key"], UploadId=upload["UploadId"])


def cause_faults(cluster, disk, seconds):
    """Kills one process at a time. Every fifth fault is a power cut. Returns their number."""
    until = time.monotonic() + seconds
    for number in itertools.count(1):
        time.sleep(random.uniform(1, 4))
        if number % 5 == 0:
            cut(cluster, disk)
        else:
            cluster.kill(random.choice(cluster.names()))
            time.sleep(random.uniform(0, 2))
        cluster.start().wait_ready(timeout=120).wait_writable()
        if time.monotonic() > until:
            return number


def check(cluster, keys, record):
    folders = [cluster.data(name) for name in cluster.names("datanode")]
    wanted = {middle(body): 3 if names else 0 for body, names in keys.items()}
    assert set(wanted.values()) == {0, 3}, "the clients have not both kept and deleted objects"
    began, wrong = time.monotonic(), []

    def is_right():
        found = damage.count_copies(folders, wanted)
        wrong[:] = [(wanted[body], count) for body, count in found.items() if count != wanted[body]]
        return not wrong

    try:
        wait_until(is_right, FREED_WITHIN, "only live objects are on the disks", pause=3)
    finally:
        print(f"expected and found copies of {len(wrong)} wrong bodies: {wrong}")
    s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=4)
    for body, names in keys.items():
        for name in names:
            assert s3.get_object(Bucket=BUCKET, Key=name)["Body"].read() == body, name
            record.writes += 1
    return list(wanted.values()).count(0), time.monotonic() - began


def main():
    parser = new_parser("reclaim", __doc__)
    parser.add_argument("--seconds", type=int, default=120)
    options = parser.parse_args()
    with recording(options) as (folder, record):
        cluster = Cluster(folder, options.bin).create(free_ports=True, extra=CONFIG)
        for name in cluster.names():
            cluster.process(name).env.update(ENVIRONMENT)
        with VirtualDisk(folder / "disk", folder / "data") as disk, running(cluster):
            s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
            s3.create_bucket(Bucket=BUCKET)
            client = Client(cluster)
            client.start()
            faults = cause_faults(cluster, disk, options.seconds)
            client.finish(s3)
            freed, seconds = check(cluster, client.keys, record)
            record.note(
                f"After {faults} kills and power cuts, all {freed} deleted or aborted bodies had "
                f"left the disks within {seconds:.0f} s. {len(client.uncertain)} copies and "
                "deletes had been interrupted."
            )


if __name__ == "__main__":
    main()
