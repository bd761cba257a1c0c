#!/usr/bin/env python3
"""Prepares the files that deploy/image/Containerfile.minio adds to the image.

    minio.py --output target/image-minio

Compose files for MinIO run commands in its container: a shell that creates directories, `mc ready`
or `curl` or bash's `/dev/tcp` as a health check, and `mc` to create buckets. The output contains
bash, busybox, curl, and the scripts `minio` and `mc`, which run `trioxide`.
"""

import argparse
import pathlib
import shutil
import subprocess

from context import install, shared_libraries

SCRIPTS = {
    "minio": 'exec /usr/bin/trioxide "$@"',
    "mc": 'exec /usr/bin/trioxide mc "$@"',
}


def prepare(output):
    shutil.rmtree(output, ignore_errors=True)
    programs = output / "usr/bin"
    programs.mkdir(parents=True)
    tools = {name: shutil.which(name) for name in ("bash", "busybox", "curl")}
    missing = [name for name, path in tools.items() if path is None]
    if missing:
        raise SystemExit(
            f"this machine lacks {' and '.join(missing)} (Debian: apt install busybox-static curl)"
        )
    for name, path in tools.items():
        install(output, path, f"usr/bin/{name}", 0o755)
        for library in shared_libraries(path):
            install(output, library, library, 0o755)
    applets = subprocess.run(
        [tools["busybox"], "--list"], check=True, capture_output=True, text=True
    ).stdout.split()
    for applet in applets:
        if not (programs / applet).exists():
            (programs / applet).symlink_to("busybox")
    for name, line in SCRIPTS.items():
        (programs / name).write_text(f"#!/usr/bin/sh\n{line}\n")
        (programs / name).chmod(0o755)
    # Scripts also use these directories.
    (output / "bin").symlink_to("usr/bin")
    (output / "opt").mkdir()
    (output / "opt/bin").symlink_to("/usr/bin")
    (output / "tmp").mkdir(mode=0o1777)
    (output / "tmp").chmod(0o1777)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--output", type=pathlib.Path, required=True, help="directory to create or replace"
    )
    prepare(parser.parse_args().output)
