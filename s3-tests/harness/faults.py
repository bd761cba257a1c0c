"""Injects machine faults into a running process: a wrong wall clock or a failing disk.

`faults.c` is compiled once per test run and loaded with `LD_PRELOAD`. It reads the current faults
from a mapped file, so a test can change them while the process runs:

    faults = Faults(tmp_path / "om1")
    process.env.update(faults.env)      # before the process starts
    faults.clock_offset = 49 * 3600     # from now on its wall clock is 49 hours ahead
    faults.disk("raft/wal-", sync=errno.EIO)    # from now on syncs of files with this in their path fail
"""

import functools
import mmap
import pathlib
import struct
import subprocess
import tempfile

SOURCE = pathlib.Path(__file__).with_name("faults.c")

# Slot numbers, the same as in faults.c.
CLOCK_OFFSET_MS, SYNC_ERROR, WRITE_ERROR, READ_ERROR, SYNC_DELAY_MS, IGNORE_SYNCS = range(6)
FAIL_READS, FAIL_CLOCK, DROPPED_SENDS = 8, 9, 10
DROPPED_PORTS = 12
DISK_PATH = 16
SLOTS = 32


@functools.cache
def library():
    """Compiles `faults.c` and returns the path. The directory is deleted when the test run ends."""
    folder = tempfile.TemporaryDirectory(prefix="trioxide-faults-")
    library.folder = folder
    path = pathlib.Path(folder.name) / "faults.so"
    subprocess.run(
        ["cc", "-O2", "-Wall", "-Werror", "-shared", "-fPIC", "-o", path, SOURCE, "-ldl"],
        check=True,
    )
    return path


def wait_for_end(process, within):
    """Waits until the process has exited because of a fault."""
    assert process.wait(within) == 1, process.log_tail()
    assert "; exiting" in process.log_tail(), process.log_tail()


class Faults:
    """The faults of one process, or of several that share a machine."""

    def __init__(self, path):
        path = pathlib.Path(path).absolute()
        path.write_bytes(bytes(8 * SLOTS))
        self.env = {"LD_PRELOAD": str(library()), "FAULTS_FILE": str(path)}
        with open(path, "r+b") as file:
            self._slots = mmap.mmap(file.fileno(), 8 * SLOTS)

    def get(self, slot):
        return struct.unpack_from("q", self._slots, 8 * slot)[0]

    def set(self, slot, value):
        struct.pack_into("q", self._slots, 8 * slot, value)

    @property
    def clock_offset(self):
        """How many seconds the process's wall clock is ahead."""
        return self.get(CLOCK_OFFSET_MS) / 1000

    @clock_offset.setter
    def clock_offset(self, seconds):
        self.set(CLOCK_OFFSET_MS, round(seconds * 1000))

    @property
    def fail_reads(self):
        """Whether reads of container files fail with an I/O error if they miss the page cache."""
        return bool(self.get(FAIL_READS))

    @fail_reads.setter
    def fail_reads(self, fail):
        self.set(FAIL_READS, int(fail))

    def panic_in_next_request(self):
        """Makes the clock fail once during the next request. Rust's standard library then panics."""
        self.set(FAIL_CLOCK, 1)

    @property
    def dropped_sends(self):
        """Number of sends that `drop_to` has dropped."""
        return self.get(DROPPED_SENDS)

    def drop_to(self, ports):
        """Silently drops what the process sends to these TCP ports, as in a network partition."""
        count = DISK_PATH - DROPPED_PORTS
        padding = [0] * (count - len(ports))
        struct.pack_into(f"{count}q", self._slots, 8 * DROPPED_PORTS, *ports, *padding)

    def disk(self, path="", sync=0, write=0, read=0, sync_delay=0.0, ignore_syncs=False):
        """Sets the faults for files whose path contains `path`. Without arguments, removes them.

        `sync`, `write` and `read` are the errors that these calls return, such as `errno.EIO`.
        `sync_delay` is a number of seconds that is added to each sync. With `ignore_syncs`, syncs
        succeed without storing anything.
        """
        faults = {
            SYNC_ERROR: sync,
            WRITE_ERROR: write,
            READ_ERROR: read,
            SYNC_DELAY_MS: round(sync_delay * 1000),
            IGNORE_SYNCS: int(ignore_syncs),
        }
        # Turn the faults off while the path changes, so that no other file is affected.
        for slot in faults:
            self.set(slot, 0)
        room = 8 * (SLOTS - DISK_PATH)
        text = path.encode()
        assert len(text) < room, "the path is too long"
        self._slots[8 * DISK_PATH :] = text.ljust(room, b"\0")
        for slot, value in faults.items():
            self.set(slot, value)
