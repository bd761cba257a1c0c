"""`trioxide selftest` detects machines that would lose stored objects, and leaves the user's files
alone.
"""

import errno
import json
import os
import signal
import subprocess
import tempfile

import pytest

from harness import virtual_disk
from harness.faults import Faults
from harness.server import binary, wait_until

MIB = 1 << 20
# Runs a command with a different kernel boot id, as if the machine had rebooted.
RESTARTED = [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"',
]


@pytest.fixture(scope="module")
def can_mount():
    if not virtual_disk.is_available():
        pytest.skip("cannot mount a virtual disk on this machine")


@pytest.fixture
def disk(can_mount, tmp_path):
    with virtual_disk.VirtualDisk(tmp_path / "image", tmp_path / "mounted") as disk:
        (disk.folder / "diary").write_text("mine")
        subprocess.run(["sync", "--file-system", disk.folder], check=True)
        yield disk
        assert (disk.folder / "diary").read_text() == "mine"


def selftest(folder, *arguments, prefix=()):
    """Returns the exit code, the verdict, and the findings as a dictionary of checks."""
    done = subprocess.run(
        [*prefix, binary(), "selftest", "--json", "--data", folder, *arguments],
        capture_output=True,
        text=True,
        timeout=100,
    )
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    return (
        done.returncode,
        result["verdict"],
        {found["check"]: found for found in reversed(result["findings"])},
    )


def names(folder):
    return sorted(set(os.listdir(folder)) - {"lost+found"})


def test_a_good_disk_has_no_problems(disk):
    code, verdict, found = selftest(disk.folder)
    assert (code, verdict) == (0, "unproven"), found
    assert {found[check]["result"] for check in ("file system", "files")} == {"ok"}, found
    assert found["power failure"]["result"] == "untested"
    assert names(disk.folder) == ["diary"]


def test_a_directory_in_memory_is_not_durable():
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        page = subprocess.run(
            [binary(), "selftest", "--data", folder], capture_output=True, text=True, timeout=100
        )
        assert page.returncode == 1, page
        assert "does not keep Trioxide's promise" in page.stdout
        assert "PROBLEM   file system: tmpfs is in memory" in page.stdout, page.stdout
        assert names(folder) == []


def test_a_full_disk_is_a_problem(can_mount, tmp_path):
    with virtual_disk.VirtualDisk(tmp_path / "image", tmp_path / "mounted", size=64 * MIB) as disk:
        size = fill(disk.folder / "films")
        code, verdict, found = selftest(disk.folder)
        assert (code, verdict) == (1, "broken"), found
        assert found["space"]["text"].startswith("only 0 MiB are free"), found
        assert names(disk.folder) == ["films"] and (disk.folder / "films").stat().st_size == size


def fill(path):
    """Writes to a file until the disk is full, and returns its size."""
    with open(path, "wb", buffering=0) as file:
        for size in (MIB, 4096):
            try:
                while file.write(bytes(size)):
                    pass
            except OSError as error:
                assert error.errno == errno.ENOSPC
        os.fsync(file.fileno())
        return file.tell()


def test_a_directory_of_the_user_is_not_used(tmp_path):
    (tmp_path / "trioxide-selftest").mkdir()
    (tmp_path / "trioxide-selftest" / "notes").write_text("mine")
    done = subprocess.run(
        [binary(), "selftest", "--data", tmp_path], capture_output=True, text=True, timeout=100
    )
    assert done.returncode == 1 and "was not created by this command" in done.stderr, done
    assert (tmp_path / "trioxide-selftest" / "notes").read_text() == "mine"


class Recording:
    """A self-test that writes records and waits for a power failure."""

    def __init__(self, disk, screen, env=()):
        self.screen = screen
        with open(screen, "w") as output:
            self.process = subprocess.Popen(
                [binary(), "selftest", "--data", disk.folder, "--minutes", "5"],
                stdout=subprocess.DEVNULL,
                stderr=output,
                env=os.environ | dict(env),
            )

    def last_seen(self):
        """Returns the last number on the screen, or zero."""
        lines = self.screen.read_text().split("\n")[:-1]
        return max((int(line) for line in lines if line.isdigit()), default=0)

    def wait_for_records(self, more=20):
        enough = self.last_seen() + more
        wait_until(lambda: self.last_seen() > enough, 100, "records are confirmed")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


@pytest.mark.timeout(300)
@pytest.mark.parametrize("keeps_synced_data", [True, False])
def test_a_power_cut_shows_whether_the_disk_keeps_synced_data(disk, tmp_path, keeps_synced_data):
    faults = Faults(tmp_path / "faults")
    with Recording(disk, tmp_path / "screen", faults.env) as recording:
        recording.wait_for_records()
        if not keeps_synced_data:
            faults.disk("/power-cut/", ignore_syncs=True)
            recording.wait_for_records()
        disk.cut()
        assert recording.process.wait(30) == 1
    disk.restore()

    boot = tmp_path / "boot"
    boot.write_text("00000000-0000-4000-8000-000000000001\n")
    restarted = [*RESTARTED, boot]
    if keeps_synced_data:
        # Without `--last-seen`, the records are kept for another run.
        code, verdict, found = selftest(disk.folder, prefix=restarted)
        assert (code, verdict) == (0, "unproven") and "--last-seen" in found["power failure"][
            "advice"
        ], found
        # They are also kept after a typing mistake.
        code, verdict, found = selftest(
            disk.folder, "--last-seen", f"{recording.last_seen()}000", prefix=restarted
        )
        assert (code, verdict) == (1, "broken"), found
    code, verdict, found = selftest(
        disk.folder, "--last-seen", str(recording.last_seen()), prefix=restarted
    )
    assert (code, verdict) == ((0, "kept") if keeps_synced_data else (1, "broken")), found
    assert found["power failure"]["result"] == ("ok" if keeps_synced_data else "problem"), found
    selftest(disk.folder, "--discard-records")
    assert names(disk.folder) == ["diary"]


def test_an_interrupted_test_leaves_nothing_behind(disk, tmp_path):
    with Recording(disk, tmp_path / "screen") as recording:
        recording.wait_for_records()
        recording.process.send_signal(signal.SIGINT)
        assert recording.process.wait(30) == 1
    assert names(disk.folder) == ["diary"]

    with Recording(disk, tmp_path / "screen") as recording:
        recording.wait_for_records()
        recording.process.kill()
        recording.process.wait()
    code, verdict, found = selftest(disk.folder)
    assert (code, verdict) == (0, "unproven") and "has not restarted" in found["power failure"][
        "text"
    ], found
    assert names(disk.folder) == ["diary"]
