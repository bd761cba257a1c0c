#!/usr/bin/env python3
"""Builds `dist/trioxide` in the target directory, with profile-guided optimization.

    optimize.py --bench target/release/trioxide-bench --target target

It builds a binary that counts which code runs, puts the benchmark's load on it, and then builds
again with these counts. It needs an `llvm-profdata` of the same major version as rustc's LLVM.
"""

import argparse
import os
import pathlib
import re
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def find_profdata(host):
    """Returns the path of an `llvm-profdata` that can read the profiles of this rustc."""
    major = re.search(r"LLVM version: (\d+)", output("rustc", "-vV"))[1]
    tools = pathlib.Path(output("rustc", "--print", "sysroot"), "lib/rustlib", host, "bin")
    found = shutil.which("llvm-profdata", path=tools) or shutil.which(f"llvm-profdata-{major}")
    if not found:
        raise SystemExit(
            f"llvm-profdata-{major} is missing; install it with `rustup component add llvm-tools`"
        )
    return found


def build(target, host, flags):
    """Builds the server and returns its path.

    With `--target`, cargo does not pass the flags to build scripts and macros.
    """
    command = ["cargo", "build", "--locked", "--profile", "dist", "-p", "server", "--target", host]
    environment = os.environ | {"CARGO_ENCODED_RUSTFLAGS": "\x1f".join(flags)}
    subprocess.run([*command, "--target-dir", target], check=True, cwd=ROOT, env=environment)
    return target / host / "dist/trioxide"


def train(bench, binary, folder):
    """Runs a single server and a cluster under load. Each process writes a profile to `folder`."""
    environment = os.environ | {"LLVM_PROFILE_FILE": str(folder / "%p.profraw")}
    options = ["--servers", "trioxide,cluster", "--no-counters", "--data", folder / "data"]
    command = [bench, f"training={binary}", *options]
    subprocess.run(command, check=True, env=environment, stdout=subprocess.DEVNULL)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--bench", type=pathlib.Path, required=True)
    parser.add_argument("--target", type=pathlib.Path, required=True)
    options = parser.parse_args()
    target, host = options.target.absolute(), output("rustc", "--print", "host-tuple")
    profdata, folder = find_profdata(host), target / "profiles"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    train(options.bench, build(target, host, [f"-Cprofile-generate={folder}"]), folder)
    merged = folder / "merged.profdata"
    subprocess.run([profdata, "merge", "-o", merged, *folder.glob("*.profraw")], check=True)
    optimized = build(target, host, [f"-Cprofile-use={merged}"])
    shutil.copy(optimized, target / "dist/trioxide")
    print(f"wrote {target / 'dist/trioxide'}")


if __name__ == "__main__":
    main()
