"""Fixtures for the package tests: the packages, a disposable overlay of the root file system to
install them in, and free ports.
"""

import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from harness.server import ROOT, binary, free_port

# Runs a script in an overlay of this machine's root file system. Changes are kept only in memory,
# and all processes that the script started are killed when it exits.
OVERLAY = """
set -eu
mount -t tmpfs tmpfs "$FOLDER"
mkdir "$FOLDER/changes" "$FOLDER/work" "$FOLDER/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$FOLDER/changes,workdir=$FOLDER/work" "$FOLDER/root"
mount -t proc proc "$FOLDER/root/proc"
mount --rbind /dev "$FOLDER/root/dev"
exec chroot "$FOLDER/root" sh -euxc "$SCRIPT"
"""


def create_packages(output):
    script = ROOT / "deploy/release/packages.py"
    subprocess.run(
        [sys.executable, script, "--bin", binary(), "--output", output],
        check=True,
        stdout=subprocess.DEVNULL,
    )


@pytest.fixture(scope="session")
def packages(tmp_path_factory):
    """Directory with the packages. `make test-packages` has just created them."""
    if "PACKAGES" in os.environ:
        return pathlib.Path(os.environ["PACKAGES"]).absolute()
    folder = tmp_path_factory.mktemp("packages")
    create_packages(folder)
    return folder


@pytest.fixture
def find(packages):
    """Returns the one package for this machine that matches a pattern. `{}` stands for the
    architecture."""
    names = {"x86_64": ("x86_64", "amd64"), "aarch64": ("aarch64", "arm64")}[os.uname().machine]

    def find(pattern):
        [found] = {path for name in names for path in packages.glob(pattern.format(name))}
        return found

    return find


@pytest.fixture
def run_in_copy(tmp_path):
    """Runs a shell script as root in a disposable overlay of the root file system, and returns its
    output.
    """
    if not (
        shutil.which("dpkg") and shutil.which("adduser") and shutil.which("deb-systemd-helper")
    ):
        pytest.skip("this machine does not have Debian's package tools")
    unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
    if os.geteuid() != 0:
        unshare += ["--map-root-user", "--map-auto"]

    def run(script):
        env = {
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "DEBIAN_FRONTEND": "noninteractive",
            "FOLDER": str(tmp_path / "copy"),
            "SCRIPT": script,
        }
        (tmp_path / "copy").mkdir()
        done = subprocess.run(
            [*unshare, "sh", "-c", OVERLAY], env=env, capture_output=True, text=True, timeout=900
        )
        if done.returncode != 0 and ("mount:" in done.stderr or "unshare:" in done.stderr):
            pytest.skip(
                f"this user cannot mount file systems: {done.stderr.strip().splitlines()[-1]}"
            )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


@pytest.fixture
def free_ports():
    return free_port(), free_port()
