"""Clients that write and read continuously and remember which writes were acknowledged.

Once a PUT has returned 200, its object must stay intact. Without a response, the outcome is
unknown: the write may have happened, may not have happened, or may still happen. The workload
therefore has two kinds of keys:

- keys that are written once: after the 200, only one content is correct
- registers that are overwritten: the last acknowledged value is correct, and so is every later
  value whose outcome is unknown

A body is computed from its key and generation, so a check needs no copy of what was sent.
"""

import hashlib
import random
import threading
import time
from dataclasses import dataclass, field

from botocore.exceptions import BotoCoreError, ClientError

from .clients import boto

KIB, MIB = 1 << 10, 1 << 20
# Larger objects are stored on datanodes. This is the default of `om.max_inline_size`.
MAX_INLINE = 4 * KIB
# Object sizes: empty, inline, small enough for a datanode's log, around one chunk, and larger.
SIZES = [
    0,
    100,
    MAX_INLINE,
    MAX_INLINE + 1,
    5000,
    64 * KIB,
    64 * KIB + 1,
    300 * KIB,
    MIB,
    3 * MIB + 7,
]
PART = 5 * MIB


def body_of(key, generation, size):
    return hashlib.shake_128(f"{key} {generation}".encode()).digest(size)


class Violation(AssertionError):
    """An acknowledged write is lost or wrong, or an object exists that was never written."""


@dataclass
class Value:
    """The contents that a key may have, as pairs (generation, size). None means that the key is
    absent.

    `settled` is the content of the last acknowledged write. `open` contains the contents of later
    writes whose outcome is unknown.
    """

    settled: tuple | None = None
    open: set = field(default_factory=set)

    def allows(self, seen):
        return seen == self.settled or seen in self.open


class Worker(threading.Thread):
    def __init__(self, load, number):
        super().__init__(name=f"client-{number}", daemon=True)
        self.load, self.number = load, number
        self.rng = random.Random(f"{load.seed} {number}")
        self.clients = [
            boto(endpoint, load.keys, retries=load.retries, read_timeout=20, connect_timeout=3)
            for endpoint in load.endpoints
        ]
        self.turn = number
        self.made = 0
        self.generation = 0
        self.values = {}

    @property
    def client(self):
        return self.clients[self.turn % len(self.clients)]

    def run(self):
        try:
            while not self.load.stopping.wait(self.load.pause):
                try:
                    self.step()
                except (ClientError, BotoCoreError) as error:
                    self.load.errors.append((time.monotonic(), f"{self.name}: {error}"))
                    # Send the next request to another gateway, as a load balancer does.
                    self.turn += 1
                    self.load.stopping.wait(0.05)
        except Violation as violation:
            self.load.violations.append(str(violation))
            self.load.stopping.set()

    def step(self):
        choice = self.rng.random()
        if choice < 0.55:
            self.made += 1
            self.put(f"once/{self.number}/{self.made:06}")
        elif choice < 0.75:
            self.put(f"register/{self.number}/{self.rng.randrange(10)}")
        elif choice < 0.80:
            self.delete(f"register/{self.number}/{self.rng.randrange(10)}")
        elif self.values:
            self.check(self.rng.choice(list(self.values)), self.client)

    def put(self, key):
        self.generation += 1
        large = self.rng.random() < self.load.multipart
        new = (self.generation, 2 * PART + 99 if large else self.rng.choice(self.load.sizes))
        value = self.values.setdefault(key, Value())
        # Record the value as pending before sending it, because a reader may see it from now on.
        value.open.add(new)
        body = body_of(key, *new)
        if large:
            self.put_in_parts(key, body)
        else:
            self.client.put_object(Bucket=self.load.bucket, Key=key, Body=body)
        value.settled = new
        value.open.discard(new)
        self.load.acknowledged(is_upload=len(body) > MAX_INLINE)
        if self.load.read_back:
            self.turn += 1
            self.check(key, self.client)

    def put_in_parts(self, key, body):
        words = {"Bucket": self.load.bucket, "Key": key}
        upload_id = self.client.create_multipart_upload(**words)["UploadId"]
        parts = []
        for number, at in enumerate(range(0, len(body), PART), 1):
            answer = self.client.upload_part(
                **words, UploadId=upload_id, PartNumber=number, Body=body[at : at + PART]
            )
            parts.append({"PartNumber": number, "ETag": answer["ETag"]})
        self.client.complete_multipart_upload(
            **words, UploadId=upload_id, MultipartUpload={"Parts": parts}
        )

    def delete(self, key):
        value = self.values.setdefault(key, Value())
        value.open.add(None)
        self.client.delete_object(Bucket=self.load.bucket, Key=key)
        value.settled = None
        value.open.discard(None)
        self.load.acknowledged(is_upload=False)

    def check(self, key, client):
        """Reads the key and checks that its content is allowed.

        Only this worker writes the key, so the content cannot change during the check.
        """
        value = self.values[key]
        try:
            body = client.get_object(Bucket=self.load.bucket, Key=key)["Body"].read()
        except ClientError as error:
            if error.response["Error"]["Code"] != "NoSuchKey":
                raise
            if not value.allows(None):
                raise Violation(
                    f"{key} is missing; acknowledged with (generation, size) = {value.settled}"
                ) from None
            return
        for possible in {value.settled} | value.open:
            if (
                possible is not None
                and len(body) == possible[1]
                and body == body_of(key, *possible)
            ):
                return
        raise Violation(
            f"{key} has wrong content ({len(body)} bytes); expected (generation, size) {value.settled} or one of {value.open}"
        )


class Workload:
    """Runs `clients` threads against `endpoints`. By default, each retries as often as an SDK does.

    With `read_back`, each client reads an object through the next endpoint as soon as its PUT has
    returned. `pause` is the time between two steps of a client, in seconds.

    The clients run from `start` to `stop`, or during a `with` block.
    """

    def __init__(
        self,
        endpoints,
        keys,
        bucket,
        clients=8,
        sizes=SIZES,
        multipart=0.01,
        retries=4,
        seed=None,
        read_back=False,
        pause=0,
    ):
        self.endpoints, self.keys, self.bucket = endpoints, keys, bucket
        self.sizes, self.multipart, self.retries = sizes, multipart, retries
        self.read_back, self.pause = read_back, pause
        self.seed = seed if seed is not None else random.randrange(1 << 32)
        self.stopping = threading.Event()
        self.errors, self.violations, self.times, self.upload_times = [], [], [], []
        self.workers = [Worker(self, number) for number in range(clients)]

    def __enter__(self):
        return self.start()

    def __exit__(self, error, *_):
        if error:
            self.stopping.set()
        else:
            self.stop()

    def acknowledged(self, is_upload):
        self.times.append(time.monotonic())
        if is_upload:
            self.upload_times.append(time.monotonic())

    def start(self):
        for worker in self.workers:
            worker.start()
        return self

    def stop(self):
        self.stopping.set()
        for worker in self.workers:
            worker.join(180)
            assert not worker.is_alive(), (
                f"{worker.name} is still waiting for a request after 180 s"
            )
        self.raise_violations()
        return self

    def raise_violations(self):
        if self.violations:
            raise Violation(f"seed {self.seed}: " + "; ".join(self.violations))

    def writes_since(self, moment):
        return sum(1 for at in self.times if at >= moment)

    def uploads_since(self, moment):
        return sum(1 for at in self.upload_times if at >= moment)

    def longest_gap(self, since, only_uploads=False):
        """Returns the longest time after `since` without any acknowledged write.

        With `only_uploads`, deletes and inline objects do not count, because they succeed without
        datanodes.
        """
        writes = self.upload_times if only_uploads else self.times
        times = [since] + sorted(at for at in writes if at >= since)
        return max(
            (later - earlier for earlier, later in zip(times, times[1:])), default=float("inf")
        )

    def total(self):
        return len(self.times)

    def verify(self, endpoint=None):
        """Reads and lists every key ever written, and returns how many there are.

        Raises a Violation if anything differs.
        """
        client = boto(endpoint or self.endpoints[0], self.keys, retries=4)
        listed, token = set(), {}
        while True:
            page = client.list_objects_v2(Bucket=self.bucket, **token)
            listed.update((entry["Key"], entry["Size"]) for entry in page.get("Contents", []))
            if not page["IsTruncated"]:
                break
            token = {"ContinuationToken": page["NextContinuationToken"]}
        names = {key for key, _ in listed}
        known = set()
        for worker in self.workers:
            for key, value in worker.values.items():
                known.add(key)
                worker.check(key, client)
                if (
                    value.settled is not None
                    and not value.open
                    and (key, value.settled[1]) not in listed
                ):
                    raise Violation(f"the listing lacks {key} with its size {value.settled[1]}")
                if value.settled is None and not value.open and key in names:
                    raise Violation(f"the listing contains {key}, whose deletion was acknowledged")
        if names - known:
            raise Violation(
                f"the listing contains keys that were never written: {sorted(names - known)[:5]}"
            )
        return len(known)
