"""A trioxide binary: its architecture, its version, and the man pages and completion scripts that
it generates."""

import pathlib
import re
import struct
import subprocess
import tempfile

# Value of `e_machine` in the ELF header, and the names of the architecture.
ARCHITECTURES = {62: ("x86_64", "amd64"), 183: ("aarch64", "arm64")}
SHELLS = {"bash": "trioxide.bash", "zsh": "_trioxide", "fish": "trioxide.fish"}


class Program:
    def __init__(self, path):
        self.path = pathlib.Path(path)
        self.content = self.path.read_bytes()
        machine = (
            struct.unpack_from("<H", self.content, 18)[0]
            if self.content[:4] == b"\x7fELF"
            else None
        )
        if machine not in ARCHITECTURES:
            raise SystemExit(
                f"{path} is not a Linux program for one of these architectures: x86_64, aarch64"
            )
        # Name of the architecture in Linux and Rust, and in Debian and container images.
        self.architecture, self.debian_architecture = ARCHITECTURES[machine]

    @property
    def glibc(self):
        """Minimum glibc version that the binary needs, such as (2, 34)."""
        versions = re.findall(rb"\0GLIBC_(\d+)\.(\d+)(?=[.\0])", self.content)
        return max((int(major), int(minor)) for major, minor in versions)

    def run(self, *arguments):
        # The caller's settings must not appear in the generated files.
        return subprocess.run(
            [self.path.absolute(), *arguments], env={}, check=True, capture_output=True, timeout=60
        ).stdout

    def version(self):
        return self.run("--version").decode().split()[1]

    def completions(self):
        """Returns the completion scripts by shell."""
        return {shell: self.run("completion", shell) for shell in SHELLS}

    def man_pages(self):
        """Returns the man pages by file name."""
        with tempfile.TemporaryDirectory() as folder:
            self.run("man-pages", folder)
            return {page.name: page.read_bytes() for page in sorted(pathlib.Path(folder).iterdir())}
