"""Runs simulations, planted bugs and drills, and writes the durability report.

Each result is saved as soon as it is known, so you can interrupt this program and start it again.
Results belong to the program that produced them: another build starts from the beginning. The
report lists what has run, and names what has not.
"""

import argparse
import collections
import concurrent.futures
import datetime
import hashlib
import json
import pathlib
import re
import signal
import subprocess
import sys
import time

from . import ROOT

DRILLS = [
    "kill_server",
    "power_cut --file-system ext4",
    "power_cut --file-system xfs",
    "failover",
    "leader",
    "catchup",
    "partition",
    "outages",
]
SCENARIOS = ["cluster", "raft"]
PARTS = ["seeds", "repeats", "mutants", "drills"]
# Seconds after which a simulation counts as stuck. One takes less than a minute.
SEED_TIMEOUT = 1800


class Results:
    """Saved results of one program, with one file for each command."""

    def __init__(self, folder, program):
        self.program = program.absolute()
        self.build = hashlib.sha256(program.read_bytes()).hexdigest()[:12]
        self.folder = folder.absolute() / f"{program.name}-{self.build}"
        self.folder.mkdir(parents=True, exist_ok=True)

    def path(self, name):
        return self.folder / (re.sub(r"\W+", "-", name) + ".json")

    def get(self, name):
        return json.loads(self.path(name).read_text()) if self.path(name).exists() else None

    def run(self, name, command, timeout=None):
        """Runs the command unless its result is known. A failure is never tried again."""
        if self.get(name):
            return
        began = time.monotonic()
        try:
            done = subprocess.run(
                command,
                cwd=ROOT / "s3-tests",
                text=True,
                timeout=timeout,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
        except subprocess.TimeoutExpired:
            done = subprocess.CompletedProcess(command, 1, f"no result after {timeout} s")
        if -done.returncode in (signal.SIGINT, signal.SIGTERM):
            raise KeyboardInterrupt
        result = {
            "passed": done.returncode == 0,
            "seconds": time.monotonic() - began,
            "lines": done.stdout.splitlines() or [f"exit code {done.returncode}"],
        }
        unfinished = self.path(name).with_suffix(".new")
        unfinished.write_text(json.dumps(result))
        unfinished.replace(self.path(name))
        print(f"{name}: {verdict(result)}", flush=True)

    def seeds(self, scenario):
        numbers = (int(path.stem.split("-")[1]) for path in self.folder.glob(f"{scenario}-*.json"))
        return {seed: self.get(f"{scenario} {seed}") for seed in sorted(numbers)}

    def has_failures(self):
        return not all(self.get(path.stem)["passed"] for path in self.folder.glob("*.json"))


def verdict(result):
    return "not run" if result is None else "passed" if result["passed"] else "FAILED"


def run(options, sim, server):
    def simulate(job):
        scenario, seed = job
        command = [
            sim.program,
            "one",
            "--scenario",
            scenario,
            "--seed",
            str(seed),
            "--history",
            sim.folder / f"{scenario}-{seed}.edn",
        ]
        sim.run(f"{scenario} {seed}", command, SEED_TIMEOUT)

    jobs = ["--jobs", str(options.jobs)]
    if "repeats" in options.parts:
        sim.run("repeats", [sim.program, *"run --seeds 1..21 --seconds 10 --twice".split(), *jobs])
    if "mutants" in options.parts:
        sim.run(
            "mutants", [sim.program, "mutants", "--seeds", f"1..{options.mutant_seeds + 1}", *jobs]
        )
    for drill in options.drills if "drills" in options.parts else []:
        server.run(
            drill, [sys.executable, "-m", *f"drills.{drill}".split(), "--bin", server.program]
        )
    if "seeds" in options.parts:
        with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
            seeds = range(1, options.seeds + 1)
            list(pool.map(simulate, [(scenario, seed) for seed in seeds for scenario in SCENARIOS]))


def table(head, rows):
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(map(str, line)) + " |" for line in lines)


def counts(result):
    """Returns the numbers in the last line of a simulation."""
    pairs = re.findall(r"(\w+)=(\d+)", result["lines"][-1])
    return {
        name: int(count) for name, count in pairs if name not in ("seed", "violations", "trace")
    }


def output(title, result, lines):
    """Returns a section with the verdict, and with the slice `lines` of the output."""
    if result is None:
        return f"{title}: not run"
    text = "\n".join(line[:200] for line in result["lines"][lines])
    return f"{title}: {verdict(result)}\n\n```text\n{text}\n```"


def simulations(sim):
    summary, coverage, failures = [], [], []
    for scenario in SCENARIOS:
        results = sim.seeds(scenario)
        totals, seeds = collections.Counter(), collections.Counter()
        for seed, result in results.items():
            if result["passed"]:
                totals.update(counts(result))
                seeds.update(counts(result).keys())
            else:
                title = f"`trioxide-sim one --scenario {scenario} --seed {seed}`"
                failures.append(output(title, result, slice(1)))
        failed = sum(not result["passed"] for result in results.values())
        summary.append(
            [
                scenario,
                len(results),
                failed,
                totals.pop("operations", 0),
                totals.pop("simulated", 0),
            ]
        )
        coverage += [[scenario, f"`{name}`", totals[name], seeds[name]] for name in sorted(totals)]
    return [
        "## Simulations",
        table(
            ["scenario", "seeds", "failed", "acknowledged operations", "simulated seconds"], summary
        ),
        "Operations, seconds and events are counted only in the seeds that passed.",
        "### Open violations",
        *(failures or ["None in these seeds."]),
        "[Simulation](simulation.md#findings) lists the bugs that were found earlier.",
        "### Faults, effects and checks",
        "A fault that is missing from this table was not tested.",
        table(["scenario", "event", "times", "seeds"], coverage),
        output("### Twenty seeds, each run twice", sim.get("repeats"), slice(3)),
        output("### Planted bugs", sim.get("mutants"), slice(None)),
    ]


def report(sim, server):
    commit = subprocess.check_output(
        ["git", "describe", "--always", "--dirty"], cwd=ROOT, text=True
    )
    return (
        "\n\n".join(
            [
                "# Durability report",
                f"`make prove` wrote this page on {datetime.date.today()}, at commit `{commit.strip()}`.\n"
                "A seed repeats its events only with the same build. [Simulation](simulation.md) explains\n"
                "the tests and what they leave out.",
                table(
                    ["program", "start of its SHA-256"],
                    [[one.program.name, one.build] for one in (sim, server)],
                ),
                *simulations(sim),
                "## Drills with real processes",
                "To repeat a drill, run `python -m drills.NAME` in `s3-tests`. These are their last lines.",
                *(output(f"### `{drill}`", server.get(drill), slice(-9, None)) for drill in DRILLS),
            ]
        )
        + "\n"
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "target/release/trioxide")
    parser.add_argument("--sim", type=pathlib.Path, default=ROOT / "target/debug/trioxide-sim")
    parser.add_argument("--results", type=pathlib.Path, default=ROOT / "target/prove")
    parser.add_argument("--report", type=pathlib.Path, default=ROOT / "docs/durability-report.md")
    parser.add_argument("--seeds", type=int, default=25_000, help="seeds of each scenario")
    parser.add_argument("--mutant-seeds", type=int, default=2000, help="seeds for each planted bug")
    parser.add_argument("--jobs", type=int, default=2, help="simulations at the same time")
    parser.add_argument("--parts", nargs="*", choices=PARTS, default=PARTS)
    parser.add_argument("--drills", nargs="+", choices=DRILLS, default=DRILLS)
    options = parser.parse_args()
    sim, server = Results(options.results, options.sim), Results(options.results, options.bin)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run(options, sim, server)
    except KeyboardInterrupt:
        raise SystemExit("interrupted; run the same command to continue") from None
    finally:
        options.report.write_text(report(sim, server))
        print(f"wrote {options.report}; results and histories are in {options.results}")
    if sim.has_failures() or server.has_failures():
        raise SystemExit("some tests failed; see the report")


if __name__ == "__main__":
    main()
