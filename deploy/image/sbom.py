#!/usr/bin/env python3
"""Prints the software bill of materials (SBOM) of a Trioxide binary as CycloneDX JSON.

Usage: `sbom.py [LIBRARY...] > sbom.json`. The arguments are shared libraries that are shipped with
the binary.

The SBOM contains all packages in Cargo.lock on which the binary may depend. Cargo.lock does not say
which of them are only for tests or other operating systems, so these are included.
"""

import hashlib
import json
import pathlib
import platform
import subprocess
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = "server"


def packages_of_binary(lock):
    """Returns the packages that the binary depends on, each with its own dependencies."""
    by_name = {}
    for package in lock["package"]:
        by_name.setdefault(package["name"], []).append(package)

    def find(dependency):
        # An entry is `name`, or `name version` if there are several versions.
        name, *version = dependency.split()[:2]
        return next(
            package for package in by_name[name] if not version or package["version"] == version[0]
        )

    found, waiting = {}, [by_name[BINARY][0]]
    while waiting:
        package = waiting.pop()
        if reference(package) not in found:
            needs = [find(dependency) for dependency in package.get("dependencies", [])]
            found[reference(package)] = (package, needs)
            waiting += needs
    return found


def reference(package):
    """Returns the id of a package in this document: its purl if it is from a registry."""
    kind = "pkg:cargo/" if "source" in package else "trioxide:"
    return f"{kind}{package['name']}@{package['version']}"


def component(package):
    """Returns the entry of a package from Cargo.lock. Only packages from a registry have a hash."""
    entry = {
        "type": "library",
        "bom-ref": reference(package),
        "name": package["name"],
        "version": package["version"],
    }
    if "source" in package:
        entry |= {
            "purl": reference(package),
            "hashes": [{"alg": "SHA-256", "content": package["checksum"]}],
        }
    return entry


def library(path):
    """Returns the entry of a shared library, with its package if dpkg knows it."""
    path = pathlib.Path(path)
    entry = {
        "type": "library",
        "bom-ref": f"file:{path}",
        "name": path.name,
        "hashes": [{"alg": "SHA-256", "content": hashlib.sha256(path.read_bytes()).hexdigest()}],
    }
    try:
        # dpkg lists some files under their old path, from before /lib became a link to /usr/lib.
        names = [path, path.resolve(), str(path.resolve()).removeprefix("/usr")]
        owner = next(
            filter(None, (query("--search", name).partition(": ")[0] for name in names)), ""
        )
        version = owner and query("--show", "--showformat=${Version}", owner)
    except FileNotFoundError:
        return entry
    if version:
        system = platform.freedesktop_os_release()["ID"]
        entry |= {
            "version": version,
            "purl": f"pkg:deb/{system}/{owner.partition(':')[0]}@{version}",
        }
    return entry


def query(*arguments):
    return subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True).stdout


def sbom(libraries=()):
    packages = packages_of_binary(tomllib.loads((ROOT / "Cargo.lock").read_text()))
    binary, _ = next(iter(packages.values()))
    libraries = [library(path) for path in libraries]
    dependencies = [
        {"ref": ref, "dependsOn": sorted(map(reference, needs))}
        for ref, (_, needs) in packages.items()
    ]
    dependencies[0]["dependsOn"] += [entry["bom-ref"] for entry in libraries]
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {
            "component": component(binary)
            | {
                "type": "application",
                "name": "trioxide",
                "licenses": [{"license": {"id": "Apache-2.0"}}],
            }
        },
        "components": [component(package) for package, _ in list(packages.values())[1:]]
        + libraries,
        "dependencies": dependencies,
    }


if __name__ == "__main__":
    print(json.dumps(sbom(sys.argv[1:]), indent=1))
