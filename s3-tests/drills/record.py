"""Options that all drills share, and the record of what a drill has checked and measured."""

import argparse
import contextlib
import json
import pathlib
import shutil
import signal
import statistics
import subprocess
import tempfile

from . import ROOT
from harness.clients import boto
from harness.registers import Registers
from harness.workload import Violation

MEASUREMENTS = "measurements.json"


class Record:
    """Histories and measurements of a drill. They are saved in `folder`.

    The simulation `sim` checks the histories. By default, it is next to the server `binary`.
    """

    def __init__(self, folder, binary, sim=None):
        self.folder = pathlib.Path(folder).absolute()
        self.sim = pathlib.Path(sim or pathlib.Path(binary).with_name("trioxide-sim")).absolute()
        self.folder.mkdir(parents=True, exist_ok=True)
        # Durations of the outages in seconds, by fault.
        self.outages = {}
        # Acknowledged writes whose objects were verified byte by byte.
        self.writes = 0
        # Acknowledged operations in the histories that were checked.
        self.operations = 0
        # Other results, as sentences for the report.
        self.notes = []

    def note(self, sentence):
        self.notes.append(sentence)
        print(sentence, flush=True)

    def add_outage(self, fault, seconds):
        self.outages.setdefault(fault, []).append(seconds)

    @contextlib.contextmanager
    def registers(self, endpoints, keys, name):
        """Runs clients on shared registers during the `with` block, and then checks their history.

        The endpoints must be available at the start and at the end of the block.
        """
        assert self.sim.is_file(), f"{self.sim} does not exist; build the package `sim`"
        bucket, history = f"registers-{name}", self.folder / f"{name}.edn"
        boto(endpoints[0], keys, retries=8).create_bucket(Bucket=bucket)
        registers = Registers(endpoints, keys, bucket).start()
        try:
            yield registers
            registers.stop().read_all()
        finally:
            history.write_text(registers.stop().to_edn())
        has_swapped = any((op.function, op.outcome) == ("cas", "ok") for op in registers.operations)
        assert has_swapped, f"no conditional write succeeded, so {history} proves nothing"
        check = subprocess.run([self.sim, "check", history], capture_output=True, text=True)
        if check.returncode != 0:
            raise Violation(f"the check of {history} failed:\n{check.stdout}{check.stderr}")
        self.operations += registers.acknowledged()

    def save(self):
        values = {"outages": self.outages, "writes": self.writes, "operations": self.operations}
        (self.folder / MEASUREMENTS).write_text(json.dumps({**values, "notes": self.notes}))

    def print_summary(self):
        for fault, seconds in self.outages.items():
            median, longest = statistics.median(seconds), max(seconds)
            print(f"{fault}: median {median:.2f} s, longest {longest:.2f} s, {len(seconds)} times")
        print(f"{self.writes} writes are intact, {self.operations} operations are linearizable")


def new_parser(name, description):
    """Returns a parser with the options that all drills have."""
    parser = argparse.ArgumentParser(prog=f"python -m drills.{name}", description=description)
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "target/release/trioxide")
    parser.add_argument(
        "--sim", type=pathlib.Path, help="checks the histories; default: trioxide-sim next to --bin"
    )
    parser.add_argument(
        "--output",
        type=pathlib.Path,
        default=ROOT / "target/drills" / name,
        help="directory for histories, measurements, and the logs of a failed drill",
    )
    return parser


@contextlib.contextmanager
def running(cluster):
    """Starts a cluster, waits until it accepts writes, and kills it after the `with` block."""
    try:
        yield cluster.start().wait_ready(timeout=180).wait_writable()
    finally:
        cluster.kill(*cluster.names())


@contextlib.contextmanager
def recording(options):
    """Provides a temporary directory and a record. Keeps the logs if the drill fails."""
    # Without this handler, SIGTERM would leave processes and mounts behind.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options.bin = options.bin.absolute()
    record = Record(options.output, options.bin, options.sim)
    with tempfile.TemporaryDirectory(prefix="trioxide-drill-") as temporary:
        folder = pathlib.Path(temporary)
        try:
            yield folder, record
        except Exception:
            for logs in folder.rglob("logs"):
                shutil.copytree(logs, record.folder / logs.relative_to(folder), dirs_exist_ok=True)
            print(f"the drill failed; its logs and histories are in {record.folder}", flush=True)
            raise
        finally:
            record.save()
    record.print_summary()
