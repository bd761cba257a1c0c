"""Every command in README.md and docs/*.md is run by a test, or is listed here with a reason."""

import re

import pytest

from harness.pages import blocks
from harness.server import ROOT

# `make prove` writes this page. Its blocks have output, and commands that build other commits.
REPORT = ROOT / "docs/durability-report.md"
PAGES = [ROOT / "README.md", *sorted({*(ROOT / "docs").glob("*.md")} - {REPORT})]

# Languages of blocks that contain no commands.
DATA = {"toml", "yaml", "json", "xml", "rust", "diff"}

# `test_docs.py` runs the `sh` blocks of all pages. These files run the blocks in other languages.
RUN_BY = {
    ("README", "bash"): "hadoop/test_docs.py",
    ("ozone", "bash"): "hadoop/test_docs.py",
    ("containers", "bash"): "image/test_image.py",
    ("from-minio", "bash"): "image/test_minio.py",
    ("getting-started", "python"): "suite/test_docs.py",
}

# Beginnings of whole blocks that are not run.
BLOCKS_NOT_RUN = {
    "clients": {"def test_": "needs the wheel, whose fixtures `make test-packages` tests"},
    "getting-started": {"Trioxide is running.": "output"},
    "ozone": {"spark.driver.extraClassPath": "settings"},
    "router": {" connection ": "diagram"},
    "selftest": {"Self-test of": "output"},
    "style-guide": {"Cargo.toml": "directory listing"},
}

BUILDS = "compiles or installs software, which takes minutes"
KUBERNETES = "needs a Kubernetes cluster"
POWER = "needs a real power failure; `test_selftest.py` simulates one"

# Beginnings of commands that are not run.
COMMANDS_NOT_RUN = {
    "clients": {"make packages": BUILDS, "pip install": BUILDS},
    "conformance": {"make s3-tests": "needs a checkout of ceph/s3-tests"},
    "console": {
        "cd server/console": "prepares the next commands",
        "npm ci": BUILDS,
        "CONSOLE=": "starts a development server, which needs `npm ci`",
        "make -C ../.. console": BUILDS,
    },
    "deployment": {
        "make packages": BUILDS,
        "sudo apt install": "changes the machine",
        "sudo journalctl": "needs the installed service",
    },
    "durability": {"strace": "would attach to every server on the machine until it is interrupted"},
    "hacking": {
        "make venv": BUILDS,
        "make verify": BUILDS,
        "cargo ": BUILDS,
        ".venv/bin/python -m pytest": "starts this test suite",
    },
    "identities": {"aws s3control": "needs a DNS name that begins with the account id"},
    "kubernetes": {
        "make image": BUILDS,
        "podman push": "needs a registry",
        "helm ": KUBERNETES,
        "kubectl ": KUBERNETES,
        "trioxide admin status": KUBERNETES,
    },
    "operations": {
        "trioxide admin datanode": "needs a fourth datanode; the drill `decommission` has one",
    },
    "performance": {
        "cargo build": BUILDS,
        "make bench": BUILDS,
        "make dist": BUILDS,
        "rustup component add": BUILDS,
    },
    "selftest": {
        "ssh server1": POWER,
        "trioxide selftest --data /mnt/disk1 --last-seen": POWER,
        "trioxide selftest --data /mnt/disk1 --discard-records": POWER,
    },
    "simulation": {"make sim": BUILDS, "make prove": BUILDS, "cargo run": BUILDS},
}


def problems(page):
    """Returns the commands that are neither run nor listed, and the exceptions that are unused."""
    whole, single = BLOCKS_NOT_RUN.get(page.stem, {}), COMMANDS_NOT_RUN.get(page.stem, {})
    unlisted, unused = [], {*whole, *single}
    languages = set(re.findall(r"^ *```(.*)", page.read_text(), re.MULTILINE)[::2])
    assert "" not in languages, f"a block in {page.name} does not name its language"
    for language in languages - DATA - {"sh"}:
        if runner := RUN_BY.get((page.stem, language)):
            assert page.name in (ROOT / "s3-tests" / runner).read_text()
            continue
        for text in blocks(page, re.escape(language)):
            if listed := set(filter(text.startswith, whole)):
                unused -= listed
                continue
            for command in filter(None, text.replace("\\\n", "").splitlines()):
                listed = set(filter(command.startswith, single))
                unused -= listed
                if not listed:
                    unlisted.append(command)
    return unlisted, unused


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_every_command_is_run_or_listed(page):
    unlisted, unused = problems(page)
    assert not unlisted, "move these commands to an `sh` block, or list them in this file"
    assert not unused, "remove these exceptions"


def test_unlisted_commands_and_unused_exceptions_are_noticed(tmp_path):
    page = tmp_path / "simulation.md"
    page.write_text("```sh\nls\n```\n\n```text\nmake sim\nreboot\n```\n")
    assert problems(page) == (["reboot"], {"cargo run", "make prove"})
