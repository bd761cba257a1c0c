"""Starts, stops and kills Trioxide processes on this machine, and waits until they are ready.

The local cluster (`cluster.py`) and the test suite use this module. It needs only the standard
library.

A process keeps running when the Python process that started it ends. A file stores its pid together
with its start time, so that another process that later gets the same pid is never signaled.
"""

import errno
import fcntl
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request


class NotReady(RuntimeError):
    """The process exited, or did not become ready in time.

    The message contains the end of its log.
    """


def wait_until(condition, timeout, what, pause=0.05):
    """Calls `condition()` until it returns a truthy value, and returns that value.

    Raises a TimeoutError that contains `what` if this takes longer than `timeout` seconds.
    """
    deadline = time.monotonic() + timeout
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() >= deadline:
            raise TimeoutError(f"this did not happen within {timeout} s: {what}")
        time.sleep(pause)


def http_get(url, timeout=2.0):
    """Returns the status and body, or (None, b'') if the server does not respond."""
    try:
        with urllib.request.urlopen(url, timeout=timeout) as reply:
            return reply.status, reply.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()
    except (OSError, urllib.error.URLError):
        return None, b""


_claims = []


def free_port():
    """Returns a free port on localhost. No other caller gets it while this process is running.

    The port is below the kernel's ephemeral range, so that no outgoing connection takes it before
    the server binds it.
    """
    folder = pathlib.Path(tempfile.gettempdir()) / f"trioxide-ports-{os.getuid()}"
    folder.mkdir(exist_ok=True)
    start = 20000 + (os.getpid() * 61 + len(_claims) * 7) % 12000
    for step in range(12000):
        port = 20000 + (start - 20000 + step) % 12000
        claim = open(folder / str(port), "w")
        try:
            fcntl.flock(claim, fcntl.LOCK_EX | fcntl.LOCK_NB)
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
        except OSError as error:
            claim.close()
            if error.errno not in (errno.EAGAIN, errno.EACCES, errno.EADDRINUSE):
                raise
            continue
        _claims.append(claim)
        return port
    raise RuntimeError("no free port between 20000 and 32000")


def _started_at(pid):
    """Returns the start time of the process with this pid, or None if all its threads have ended."""
    try:
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        if fields[0] in "ZX" and len(os.listdir(f"/proc/{pid}/task")) <= 1:
            return None
    except OSError:
        return None
    return int(fields[19])


class Process:
    """A process with its log and pid file."""

    def __init__(self, name, command, folder, env=None, ready_url=None, cwd=None):
        folder = pathlib.Path(folder)
        self.name = name
        self.command = [str(part) for part in command]
        self.env = dict(env or {})
        self.ready_url = ready_url
        self.cwd = cwd
        self.log = folder / "logs" / f"{name}.log"
        self.pid_file = folder / "run" / f"{name}.pid"
        self._child = None

    def start(self):
        if self.alive():
            return self
        self.log.parent.mkdir(parents=True, exist_ok=True)
        self.pid_file.parent.mkdir(parents=True, exist_ok=True)
        # Drop the shell's TRIOXIDE_ variables, so that they do not change the settings of a test or
        # cluster.
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith("TRIOXIDE_")
        }
        with open(self.log, "ab") as log:
            self._child = subprocess.Popen(
                self.command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.cwd,
                env={**inherited, **self.env},
                start_new_session=True,
            )
        self.pid_file.write_text(
            json.dumps({"pid": self._child.pid, "started": _started_at(self._child.pid)})
        )
        return self

    @property
    def pid(self):
        """The pid while the process is running, else None."""
        if self._child is not None and self._child.poll() is not None:
            return None
        try:
            noted = json.loads(self.pid_file.read_text())
        except (OSError, ValueError):
            return None
        started = _started_at(noted["pid"])
        return noted["pid"] if started is not None and started == noted["started"] else None

    def alive(self):
        return self.pid is not None

    def signal(self, number):
        pid = self.pid
        if pid is not None:
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                pass

    def kill(self):
        """Sends SIGKILL and waits until the process has exited.

        Data in the page cache survives, unlike in a power cut.
        """
        self.signal(signal.SIGKILL)
        self.wait(10, "SIGKILL")

    def stop(self, timeout=30):
        """Sends SIGTERM and waits. Raises a TimeoutError if the process does not exit.

        Returns the exit code if this object started the process.
        """
        self.signal(signal.SIGTERM)
        return self.wait(timeout, "SIGTERM")

    def wait(self, timeout, after="it should have ended"):
        """Waits until the last thread has ended: the main thread may end before others that still
        hold files and locks.

        Returns the exit code if this object started the process.
        """
        if self._child is not None:
            try:
                return self._child.wait(timeout)
            except subprocess.TimeoutExpired:
                raise TimeoutError(
                    f"{self.name} is still running {timeout} s after {after}"
                ) from None
        wait_until(lambda: not self.alive(), timeout, f"{self.name} ends after {after}", 0.01)

    def ready(self):
        return http_get(self.ready_url)[0] == 200

    def wait_ready(self, timeout=60):
        deadline = time.monotonic() + timeout
        while not self.ready():
            if not self.alive():
                raise NotReady(
                    f"{self.name} exited before it was ready; last lines of {self.log}:\n{self.log_tail()}"
                )
            if time.monotonic() > deadline:
                raise NotReady(
                    f"{self.name} is not ready after {timeout} s ({self.ready_url}); "
                    f"last lines of {self.log}:\n{self.log_tail()}"
                )
            time.sleep(0.05)
        # If this process exited because its port was taken, the response came from another server.
        if not self.alive():
            raise NotReady(
                f"{self.name} exited, but another process uses its port; last lines of {self.log}:\n{self.log_tail()}"
            )
        return self

    def log_tail(self, lines=40):
        """Returns the last lines of the log, without the audit lines in the same file."""
        try:
            text = self.log.read_text(errors="replace").splitlines()
        except OSError:
            return "(no log)"
        return "\n".join([line for line in text if not line.startswith('{"time":')][-lines:])
