"""A virtual disk that simulates power cuts.

The disk is a file that contains its own file system. `cut` shuts this file system down, which
discards all unsynced data, including unsynced journal entries. Killing the processes is not enough,
because the kernel would still write their data to the disk.
"""

import fcntl
import os
import pathlib
import struct
import subprocess
import tempfile
import time

from harness.tools import is_missing

# EXT4_IOC_SHUTDOWN and XFS_IOC_GOINGDOWN have the same number. Flag 2 prevents the kernel from
# flushing the journal first.
SHUTDOWN, WITHOUT_JOURNAL = 0x8004587D, 2
# Sizes of small disks that `mkfs` accepts.
MIN_SIZES = {"ext4": 16 << 20, "xfs": 320 << 20}


class VirtualDisk:
    """A file system that is mounted at `folder`. Its content is in the file `image`."""

    def __init__(self, image, folder, size=8 << 30, kind="ext4"):
        self.image, self.folder = pathlib.Path(image), pathlib.Path(folder)
        self.kind = kind
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.image, "wb") as file:
            file.truncate(size)
        subprocess.run([f"mkfs.{kind}", "-q", self.image], check=True, capture_output=True)
        self._mount()

    def _mount(self):
        subprocess.run(
            ["mount", "-o", "loop", self.image, self.folder], check=True, capture_output=True
        )

    def cut(self):
        """Loses all unsynced data. Until `restore`, every write and sync fails."""
        folder = os.open(self.folder, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, SHUTDOWN, struct.pack("I", WITHOUT_JOURNAL))
        finally:
            os.close(folder)

    def restore(self):
        """Remounts the disk after the processes that used it have exited.

        Other tests create mount namespaces, which inherit copies of all mounts. As long as such a
        copy exists, mounting again would reuse the file system instance that was shut down.
        """
        deadline = time.monotonic() + 120
        while True:
            self.unmount()
            self._mount()
            if self._is_alive():
                return
            assert time.monotonic() < deadline, "another process still uses the disk"
            time.sleep(0.2)

    def _is_alive(self):
        try:
            os.close(os.open(self.folder, os.O_TMPFILE | os.O_WRONLY))
            return True
        except OSError:
            return False

    def unmount(self, within=20):
        deadline = time.monotonic() + within
        while (
            done := subprocess.run(["umount", self.folder], capture_output=True, text=True)
        ).returncode != 0:
            assert time.monotonic() < deadline, done.stderr
            time.sleep(0.1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.unmount()


def is_available(kind="ext4"):
    """Whether this machine lets us mount and shut down a file system of this kind."""
    if is_missing(f"mkfs.{kind}"):
        return False
    with tempfile.TemporaryDirectory() as folder:
        folder = pathlib.Path(folder)
        try:
            with VirtualDisk(folder / "image", folder / "mounted", MIN_SIZES[kind], kind) as disk:
                disk.cut()
            return True
        except (OSError, subprocess.CalledProcessError):
            return False
