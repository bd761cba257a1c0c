#!/usr/bin/env python3
"""Runs ceph/s3-tests from your checkout against a new server and prints a table by area.

    make s3-tests S3_TESTS=~/src/s3-tests
    run.py --checkout ~/src/s3-tests --bin target/release/trioxide [--only 'test_bucket_list_*'] [--endpoint http://…]

The `expected` column counts failures that expected.toml lists, each with its reason. `failed`
counts all others. If there are any, the exit code is 1. The result of every case is written to
`target/s3-tests/cases.jsonl`.
"""

import argparse
import fnmatch
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import urllib.parse

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path[:0] = [str(HERE), str(HERE.parent)]
from expectations import Expectations, Tally  # noqa: E402
from users import identities_config, server_config, suite_config  # noqa: E402

FILES = ["s3tests/functional/test_s3.py", "s3tests/functional/test_headers.py"]
# Tests of identities. They run one after another, because each deletes everything in its account.
IAM_FILES = ["s3tests/functional/test_iam.py", "s3tests/functional/test_sts.py"]
# Case that runs alone, because the main user must own no other bucket.
ALONE = "test_list_buckets_paginated"


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--checkout",
        type=pathlib.Path,
        required=True,
        help="a checkout of github.com/ceph/s3-tests",
    )
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "target/release/trioxide")
    parser.add_argument(
        "--endpoint",
        help="test this running server, which must have the users of `--print-server-config`; default: start one",
    )
    parser.add_argument(
        "--print-server-config",
        action="store_true",
        help="print the configuration for such a server and exit",
    )
    parser.add_argument(
        "--server-config", default="", help="additional TOML for the server that is started"
    )
    parser.add_argument(
        "--default-settings",
        action="store_true",
        help="configure only users and KMS keys, so that more cases fail",
    )
    parser.add_argument(
        "--only",
        action="append",
        help="cases to run: a name, a pattern such as 'test_bucket_list_*', or an area; can be repeated",
    )
    parser.add_argument(
        "--identities", action="store_true", help="run test_iam.py and test_sts.py instead"
    )
    parser.add_argument("--workers", type=int, default=4)
    parser.add_argument("--timeout", type=int, default=60, help="time limit per case in seconds")
    parser.add_argument(
        "--lc-day", type=int, default=4, help="length of a day in lifecycle rules, in seconds"
    )
    parser.add_argument(
        "--storage-classes",
        default="",
        help="two storage classes besides STANDARD, separated by a comma",
    )
    parser.add_argument("--work", type=pathlib.Path, default=ROOT / "target/s3-tests")
    parser.add_argument("pytest", nargs="*", help="additional arguments for pytest, after --")
    options = parser.parse_args()
    options.storage_classes = [
        name.strip() for name in options.storage_classes.split(",") if name.strip()
    ]
    if options.print_server_config:
        print(server_config(lc_day=options.lc_day, storage_classes=options.storage_classes))
        return 0
    if not (options.checkout / FILES[0]).is_file():
        parser.error(
            f"{options.checkout} has no {FILES[0]}; pass a checkout of github.com/ceph/s3-tests"
        )
    options.files = IAM_FILES if options.identities else FILES
    expectations = Expectations.load(HERE / "identities" if options.identities else HERE)
    options.work.mkdir(parents=True, exist_ok=True)
    environment = options.work / "venv"
    subprocess.run(
        [sys.executable, HERE.parent / "make_venv.py", environment, HERE / "requirements.txt"],
        check=True,
    )

    server = None
    if options.endpoint is None:
        server = start_server(options)
    try:
        endpoint = options.endpoint or server.endpoint
        cases = run_suite(options, endpoint, environment / "bin" / "python", expectations)
    finally:
        if server is not None:
            died = not server.alive()
            if died:
                print(
                    f"the server exited during the tests; last lines of {server.log}:\n{server.log_tail()}",
                    file=sys.stderr,
                )
            server.kill()
    return report(options, expectations, cases) or int(server is not None and died)


def start_server(options):
    from harness.server import Server

    folder = options.work / "server"
    shutil.rmtree(folder, ignore_errors=True)
    if options.default_settings:
        config, env = identities_config(), {"TRIOXIDE_GATEWAY_SSE_C_OVER_HTTP": "false"}
    else:
        config, env = (
            server_config(options.server_config, options.lc_day, options.storage_classes),
            {},
        )
    server = Server(folder, config=config, env=env, users=(), executable=options.bin.absolute())
    return server.start().wait_ready()


def run_suite(options, endpoint, python, expectations):
    address = urllib.parse.urlsplit(endpoint)
    config = suite_config(address.hostname, address.port, options.lc_day, options.storage_classes)
    path = options.work / "s3tests.conf"
    with open(path, "w") as file:
        config.write(file)
    # Keep the caller's own AWS configuration out of the tests.
    env = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
    env.update(
        {
            "S3TEST_CONF": str(path),
            "PYTHONPATH": str(HERE),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        }
    )

    def pytest(selected, *words):
        record, listing = options.work / "record.jsonl", options.work / "selected"
        record.unlink(missing_ok=True)
        # Pass the names in a file, because a thousand of them do not fit on a command line.
        listing.write_text("\n".join(selected) + "\n")
        command = [
            python,
            "-m",
            "pytest",
            "-p",
            "record_plugin",
            "-p",
            "no:cacheprovider",
            "-q",
            "--tb=short",
            f"--timeout={options.timeout}",
            *options.files,
            *words,
            *options.pytest,
        ]
        with open(options.work / "pytest.log", "a") as log:
            subprocess.run(
                command,
                cwd=options.checkout,
                stdout=log,
                stderr=subprocess.STDOUT,
                env={**env, "S3_TESTS_RECORD": str(record), "S3_TESTS_SELECTED": str(listing)},
            )
        return (
            [json.loads(line) for line in record.read_text().splitlines()]
            if record.is_file()
            else []
        )

    def clean():
        subprocess.run([python, HERE / "clean.py", endpoint], env=env, check=False)

    (options.work / "pytest.log").write_text("")
    begun = time.monotonic()
    chosen = selection(options, python, env, expectations)
    clean()
    together = [case for case in chosen if case != ALONE]
    # Tests of identities delete everything in their account, so they cannot run in parallel.
    workers = () if options.identities else ("-n", str(options.workers))
    cases = pytest(together, *workers) if together else []
    if ALONE in chosen:
        clean()
        cases += pytest([ALONE])
    clean()
    lost = set(chosen) - {case["case"] for case in cases}
    # A case has no report if its worker died.
    cases += [
        {"case": case, "outcome": "error", "seconds": 0.0, "why": "no report"}
        for case in sorted(lost)
    ]
    print(
        f"{len(cases)} cases in {time.monotonic() - begun:.0f} s; all output in {options.work / 'pytest.log'}\n"
    )
    return cases


def selection(options, python, env, expectations):
    """Returns the names of the cases to run."""
    collected = subprocess.run(
        [python, "-m", "pytest", "-p", "no:cacheprovider", "--collect-only", "-q", *options.files],
        cwd=options.checkout,
        env=env,
        capture_output=True,
        text=True,
    )
    cases = [line.partition("::")[2] for line in collected.stdout.splitlines() if "::" in line]
    if not cases:
        raise SystemExit(
            f"pytest found no cases:\n{collected.stdout[-2000:]}\n{collected.stderr[-2000:]}"
        )
    if options.only is None:
        return cases
    areas = {name for name, _ in expectations.areas}
    chosen = set()
    for word in options.only:
        if word in areas:
            found = [case for case in cases if expectations.area(case) == word]
        else:
            found = [
                case
                for case in cases
                if case == word or fnmatch.fnmatchcase(case.partition("[")[0], word)
            ]
        if not found:
            raise SystemExit(f"--only {word}: no case or area has this name")
        chosen.update(found)
    return [case for case in cases if case in chosen]


def report(options, expectations, cases):
    with open(options.work / "cases.jsonl", "w") as file:
        for case in sorted(cases, key=lambda case: case["case"]):
            reason = (
                expectations.reason(case["case"])
                if case["outcome"] in ("failed", "error")
                else None
            )
            file.write(
                json.dumps({**case, "area": expectations.area(case["case"]), "expected": reason})
                + "\n"
            )
    tally = Tally(expectations, cases)
    print(tally.table())
    if tally.better:
        print(
            "\nThese cases pass now; remove them from expected.toml: "
            + ", ".join(sorted(tally.better))
        )
    if tally.unexpected:
        print(f"\n{len(tally.unexpected)} cases fail and are not listed in expected.toml:")
        for case in sorted(tally.unexpected, key=lambda case: case["case"]):
            print(f"  {case['case']}: {case['why'] or case['outcome']}")
    print(f"\nResults of all cases: {options.work / 'cases.jsonl'}")
    return 1 if tally.unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
