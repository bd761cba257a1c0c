"""Clients that share objects as registers, and the history of their operations.

The clients send PUT, GET and DELETE requests, and PUT requests with `If-Match` or `If-None-Match`.
They never repeat a request. The history has the format of the simulation's histories, so
`trioxide-sim check` can verify that it is linearizable.
"""

import collections
import hashlib
import http.client
import itertools
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from .sigv4 import Signer
from .wire import Connection, Request
from .workload import Violation, body_of

# Limits after which a new key replaces a key. Each unknown outcome can double the time of a check.
MAX_OPERATIONS, MAX_UNKNOWN = 200, 8
# Number of keys that the clients share at a time.
SHARED_KEYS = 2
# Number of requests that race to create a key.
RACERS = 3
# Maximum pause between two steps of a client, in seconds.
MAX_PAUSE = 0.1
# Seconds after which a client stops waiting for a response.
REQUEST_TIMEOUT = 5


def body(value):
    """Returns the content of a register, which starts with its value.

    Some are stored inline, and others on datanodes.
    """
    return value.to_bytes(8, "little") + body_of("register", value, value * 997 % 8000)


def edn(value):
    """Formats a value, or the pair of values of a conditional write."""
    if isinstance(value, tuple):
        return f"[{edn(value[0])} {edn(value[1])}]"
    return "nil" if value is None else str(value)


@dataclass
class Operation:
    """An operation in Jepsen's terms. The value `None` means that the object does not exist."""

    key: int
    # "read", "write" or "cas".
    function: str
    value: int | tuple | None
    # "ok", "fail" for a refused conditional write, or "info" for an unknown outcome.
    outcome: str
    began: int
    ended: int


class NotSent(Exception):
    """The client could not connect, so the request had no effect."""


class Registers:
    """Runs `clients` threads against `endpoints`. The bucket must exist, and be empty."""

    def __init__(self, endpoints, keys, bucket, clients=3):
        self.endpoints, self.signer, self.bucket = endpoints, Signer(*keys), bucket
        self.operations, self.violations = [], []
        self.stopping = threading.Event()
        self._origin = time.monotonic_ns()
        self._lock = threading.Lock()
        self._new_keys = itertools.count(SHARED_KEYS)
        self._shared = list(range(SHARED_KEYS))
        self._outcomes = collections.defaultdict(collections.Counter)
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(clients)]

    def start(self):
        for thread in self._threads:
            thread.start()
        return self

    def stop(self):
        self.stopping.set()
        for thread in self._threads:
            thread.join()
        return self

    def acknowledged(self):
        """Returns the number of operations with a known outcome."""
        return sum(operation.outcome != "info" for operation in self.operations)

    def read_all(self, timeout=60):
        """Reads each key once more, so that the history shows whether its last write is lost.

        Raises a Violation if a client has seen a response that no history can explain.
        """
        for key in sorted(self._outcomes):
            deadline = time.monotonic() + timeout
            while not self.violations and not self.read(key):
                assert time.monotonic() < deadline, f"cannot read register {key} for {timeout} s"
                time.sleep(0.1)
        if self.violations:
            raise Violation("; ".join(self.violations))

    def to_edn(self):
        """Returns the history, like `History::to_edn` in `crates/sim/src/workload.rs`."""
        events, now = [], self._now()
        for process, operation in enumerate(self.operations):
            ended = now if operation.outcome == "info" else operation.ended
            for at, kind in ((operation.began, "invoke"), (ended, operation.outcome)):
                line = (
                    f"{{:process {process}, :type :{kind}, :f :{operation.function}, "
                    f":key {operation.key}, :value {edn(operation.value)}, :time {at}}}\n"
                )
                events.append((at, line))
        return "".join(line for _, line in sorted(events, key=lambda event: event[0]))

    def read(self, key):
        """Returns the operation, or `None` if the read failed."""
        began = self._now()
        try:
            response = self._send("GET", key)
        except NotSent:
            return None
        if response and response.status == 200:
            value = int.from_bytes(response.body[:8], "little")
            if response.body != body(value):
                self.violations.append(f"register {key} has wrong content: {response}")
                return None
            return self._add(key, "read", value, "ok", began)
        if response and response.status == 404:
            return self._add(key, "read", None, "ok", began)
        return None

    def write(self, key, value):
        """Writes a value, or deletes the object if the value is `None`."""
        request = ("DELETE", key) if value is None else ("PUT", key, body(value))
        began = self._now()
        outcome = self._change(*request)
        if outcome in ("ok", "info"):
            self._add(key, "write", value, outcome, began)

    def swap(self, key, expected):
        """Writes a new value if the register has the expected one."""
        value, condition = self._new_value(), ("If-None-Match", "*")
        if expected is not None:
            condition = ("If-Match", f'"{hashlib.md5(body(expected)).hexdigest()}"')
        began = self._now()
        if outcome := self._change("PUT", key, body(value), [condition]):
            self._add(key, "cas", (expected, None if outcome == "fail" else value), outcome, began)

    def _run(self):
        try:
            while not self.stopping.wait(random.uniform(0, MAX_PAUSE)):
                self._step()
        except Exception as error:
            self.violations.append(f"a client of the registers failed: {error!r}")

    def _step(self):
        key, choice = random.choice(self._shared), random.random()
        if choice < 0.3:
            self.read(key)
        elif choice < 0.55:
            self.write(key, self._new_value())
        elif choice < 0.65:
            self.write(key, None)
        elif choice < 0.95:
            # The pause lets other clients write in between, so that some swaps are refused.
            if read := self.read(key):
                time.sleep(random.uniform(0, MAX_PAUSE))
                self.swap(key, read.value)
        else:
            with ThreadPoolExecutor(RACERS) as pool:
                list(pool.map(self.swap, [next(self._new_keys)] * RACERS, [None] * RACERS))

    def _new_value(self):
        """Returns a unique value, so that each read identifies the write that it has seen."""
        return random.getrandbits(48)

    def _now(self):
        return time.monotonic_ns() - self._origin

    def _add(self, key, function, value, outcome, began):
        operation = Operation(key, function, value, outcome, began, self._now())
        with self._lock:
            self.operations.append(operation)
            counts = self._outcomes[key]
            counts[outcome] += 1
            is_used_up = counts.total() >= MAX_OPERATIONS or counts["info"] >= MAX_UNKNOWN
            if is_used_up and key in self._shared:
                self._shared[self._shared.index(key)] = next(self._new_keys)
        return operation

    def _change(self, *request):
        """Sends a write. Returns its outcome, or `None` if it was not executed."""
        try:
            response = self._send(*request)
        except NotSent:
            return None
        if response is None or response.status >= 500:
            return "info"
        if response.status in (404, 412):
            return "fail"
        return "ok" if response.status < 300 else None

    def _send(self, method, key, content=b"", headers=()):
        """Sends a request to a random endpoint. Returns `None` if no complete response arrives."""
        endpoint = random.choice(self.endpoints)
        request = Request(method, f"/{self.bucket}/{key}", headers=list(headers), body=content)
        try:
            connection = Connection(endpoint, REQUEST_TIMEOUT)
        except OSError as error:
            raise NotSent from error
        try:
            with connection:
                connection.send(self.signer.sign(request, endpoint).to_bytes())
                response = connection.read_response(method)
        except (OSError, http.client.HTTPException):
            return None
        if response.status == 404 and response.code != "NoSuchKey":
            self.violations.append(f"{method} of register {key} got {response}")
        return response
