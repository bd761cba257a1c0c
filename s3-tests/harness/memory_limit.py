"""Runs a server under a memory limit, as a container does.

If this machine allows it (root, and a writable cgroup hierarchy), the server runs in its own
cgroup, and the kernel kills it when it exceeds the limit. Otherwise, the server gets the limit
through its `memory` setting. In both cases, `peak()` returns how much memory it used.
"""

import contextlib
import itertools
import os
import pathlib

_numbers = itertools.count(1)


def _hierarchies():
    """Yields this process's cgroup directory and the name of its limit file, for each hierarchy
    that can limit memory.
    """
    mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, group = line.split(":", 2)
        for _, mount, kind, options, *_ in mounts:
            if (
                kind == "cgroup"
                and "memory" in controllers.split(",")
                and "memory" in options.split(",")
            ):
                yield pathlib.Path(mount) / group.lstrip("/"), "memory.limit_in_bytes"
            if kind == "cgroup2" and not controllers:
                yield pathlib.Path(mount) / group.lstrip("/"), "memory.max"


def _control_group(limit):
    """Creates a child cgroup with this limit.

    Returns None if that is not allowed.
    """
    for parent, file in _hierarchies():
        group = parent / f"trioxide-test-{os.getpid()}-{next(_numbers)}"
        try:
            group.mkdir()
        except OSError:
            continue
        try:
            (group / file).write_text(str(limit))
            return group
        except OSError:
            # With cgroup v2, this fails if the parent does not delegate the memory controller.
            group.rmdir()
    return None


@contextlib.contextmanager
def limited(server, limit):
    """Limits `server` to `limit` bytes of memory whenever it is started within this context."""
    command, group = list(server.command), _control_group(limit)
    if group:
        enter = f'echo $$ > "{group}/cgroup.procs" && exec "$0" "$@"'
        server.command[:] = ["sh", "-c", enter, *command]
    else:
        server.env["TRIOXIDE_MEMORY"] = str(limit)
    try:
        yield server
    finally:
        server.kill()
        server.command[:] = command
        server.env.pop("TRIOXIDE_MEMORY", None)
        if group:
            group.rmdir()


def peak(server):
    """Returns the peak resident memory of the running process in bytes."""
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in status if line.startswith("VmHWM:"))
