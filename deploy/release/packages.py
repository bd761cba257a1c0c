#!/usr/bin/env python3
"""Creates the files of a release from finished binaries.

    packages.py --bin target/release/trioxide --output target/packages

For each binary, this creates a tarball, a Debian package and a Python wheel. It also creates a
software bill of materials (SBOM) and a file with the checksums. The packages are reproducible: the
same binaries and commit always result in the same bytes.
"""

import argparse
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "deploy" / "image"))
import deb  # noqa: E402
import wheel  # noqa: E402
from archives import File, gz, tar  # noqa: E402
from program import SHELLS, Program  # noqa: E402
from sbom import sbom  # noqa: E402


class Release:
    """Everything in the packages except the binary."""

    def __init__(self, program):
        self.version = program.version()
        self.completions = program.completions()
        self.man_pages = program.man_pages()
        self.sbom = (json.dumps(sbom(), indent=1) + "\n").encode()
        self.time = commit_time()


def commit_time():
    """Returns the time for all entries of the archives, in seconds since 1970."""
    if "SOURCE_DATE_EPOCH" in os.environ:
        return int(os.environ["SOURCE_DATE_EPOCH"])
    done = subprocess.run(
        ["git", "log", "-1", "--format=%ct"], cwd=ROOT, capture_output=True, text=True
    )
    if done.returncode != 0:
        raise SystemExit(
            "this directory is not a git checkout; set SOURCE_DATE_EPOCH to the release time"
        )
    return int(done.stdout)


def tarball(program, release):
    """Returns the name and the content of the tarball."""
    name = f"trioxide-{release.version}-linux-{program.debian_architecture}"
    files = {
        "trioxide": File(program.content, 0o755),
        "LICENSE": File.read(ROOT / "LICENSE"),
        "trioxide.toml": File.read(ROOT / "deploy/trioxide.toml"),
        "sbom.cdx.json": File(release.sbom),
    }
    files |= {
        f"systemd/{unit.name}": File.read(unit)
        for unit in (ROOT / "deploy/systemd").glob("*.service")
    }
    files |= {
        f"completions/{SHELLS[shell]}": File(script)
        for shell, script in release.completions.items()
    }
    files |= {f"man/man1/{page}": File(text) for page, text in release.man_pages.items()}
    return f"{name}.tar.gz", gz(tar(files, release.time, top=name))


def create(binaries, output):
    programs = [Program(path) for path in binaries]
    # The first binary generates the man pages and completion scripts, so this machine must be able
    # to run it.
    release = Release(programs[0])
    packages = {f"trioxide-{release.version}.cdx.json": release.sbom}
    for program in programs:
        for build in (tarball, deb.package, wheel.package):
            name, content = build(program, release)
            packages[name] = content
    shutil.rmtree(output, ignore_errors=True)
    output.mkdir(parents=True)
    sums = {name: hashlib.sha256(content).hexdigest() for name, content in sorted(packages.items())}
    packages["SHA256SUMS"] = "".join(
        f"{digest}  {name}\n" for name, digest in sums.items()
    ).encode()
    for name, content in packages.items():
        (output / name).write_bytes(content)
        print(f"{len(content):>11,}  {output / name}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--bin",
        type=pathlib.Path,
        action="append",
        required=True,
        help="a trioxide binary; repeat it for another architecture. This machine must be able to run the first one",
    )
    parser.add_argument(
        "--output", type=pathlib.Path, required=True, help="directory to create or replace"
    )
    arguments = parser.parse_args()
    create(arguments.bin, arguments.output)
