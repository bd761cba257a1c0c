#!/usr/bin/env python3
"""Prepares the directory from which deploy/image/Containerfile builds the image.

    context.py --bin target/release/trioxide --output target/image

`root` in this directory becomes the root of the image's file system. It contains the binary, the
shared libraries that it needs, the CA certificates of this machine, the license, and a software
bill of materials (SBOM).
"""

import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from sbom import ROOT, sbom  # noqa: E402

CERTIFICATES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt")
DOCS = "usr/share/doc/trioxide"


def machine(path):
    """Returns the architecture of an ELF file."""
    with open(path, "rb") as file:
        head = file.read(20)
    if head[:4] != b"\x7fELF":
        raise SystemExit(f"{path} is not a Linux program")
    return head[18:20]


def shared_libraries(binary):
    """Returns the paths of the shared libraries of a binary, including the dynamic loader."""
    listed = subprocess.run(["ldd", binary], capture_output=True, text=True)
    if listed.returncode != 0:
        if machine(binary) != machine(sys.executable):
            raise SystemExit(
                f"{binary} is for another architecture; run this script on a machine with that architecture"
            )
        return []  # The binary is static.
    missing = re.findall(r"(\S+) => not found", listed.stdout)
    if missing:
        raise SystemExit(
            f"{binary} needs libraries that this machine does not have: {', '.join(missing)}"
        )
    return re.findall(r"(/\S+) \(0x", listed.stdout)


def install(root, source, target, mode=0o644):
    """Copies a file to the path `target` below `root`."""
    target = root / str(target).lstrip("/")
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(source, target)
    target.chmod(mode)


def prepare(binary, output):
    shutil.rmtree(output, ignore_errors=True)
    root = output / "root"
    install(root, binary, "usr/bin/trioxide", 0o755)
    libraries = shared_libraries(binary)
    for library in libraries:
        install(root, library, library, 0o755)
    certificates = next(filter(os.path.exists, CERTIFICATES), None)
    if certificates:
        install(root, certificates, CERTIFICATES[0])
    else:
        print(
            "context.py: this machine has no CA certificates, so the image will have none",
            file=sys.stderr,
        )
    install(root, ROOT / "LICENSE", f"{DOCS}/LICENSE")
    (root / DOCS / "sbom.cdx.json").write_text(json.dumps(sbom(libraries), indent=1) + "\n")
    (root / "etc/passwd").write_text(
        "root:x:0:0::/:/sbin/nologin\ntrioxide:x:1000:1000::/data:/sbin/nologin\n"
    )
    (root / "etc/group").write_text("root:x:0:\ntrioxide:x:1000:\n")
    (output / "data").mkdir()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="the trioxide binary")
    parser.add_argument(
        "--output", type=pathlib.Path, required=True, help="directory to create or replace"
    )
    arguments = parser.parse_args()
    prepare(arguments.bin, arguments.output)
