"""Runs simulations, planted bugs and drills, and writes the durability report.

Each result is saved as soon as it is known, so you can interrupt this program and start it again.
A failure is never tried again. Results belong to the program that produced them: another build
starts from the beginning. The report lists what has run, including the seeds of earlier builds, and
names what has not.
"""

import argparse
import concurrent.futures
import json
import math
import pathlib
import shutil
import signal
import sys
import threading
import time

from . import ROOT, report
from .record import MEASUREMENTS
from .report import SCENARIOS
from .results import Results, digest, execute, verdict

# Each drill with the option that sets its length, and the value for `--drill-scale 1`.
DRILLS = {
    "kill_server": ("--kills", 6),
    "power_cut --file-system ext4": ("--cuts", 5),
    "power_cut --file-system xfs": ("--cuts", 5),
    "failover": ("--rounds", 1),
    "leader --faults kill restart": ("--rounds", 14),
    "leader --faults stop freeze": ("--rounds", 3),
    "catchup": ("--keys", 5000),
    "partition": ("--rounds", 1),
    "outages": ("--rounds", 2),
    "faults --faults clock-jump": ("--rounds", 2),
    "faults --faults sync-error": ("--rounds", 8),
    "faults --faults bit-flip": ("--rounds", 3),
    "faults --faults full-disk": ("--rounds", 2),
    "corruption": ("--rounds", 1),
    "reclaim": ("--seconds", 120),
    "rebuild": ("--gib", 10),
    "limits": ("--seconds", 15),
    "upgrade": ("--rounds", 1),
    "decommission": ("--rounds", 1),
}
PARTS = ["seeds", "coverage", "repeats", "crash-points", "models", "mutants", "drills", "porcupine"]
# Seconds after which a simulation counts as stuck. One takes less than a minute.
SEED_TIMEOUT = 1800
# Number of seeds of each scenario whose histories are kept even if they pass.
KEPT_HISTORIES = 100
PORCUPINE = pathlib.Path(__file__).with_name("porcupine")


def run_once(results, name, command, deadline):
    """Runs a command, unless its result is known or the time is over."""
    if not results.get(name) and time.monotonic() < deadline:
        results.add(name, execute(command))
        print(f"{name}: {verdict(results.get(name))}", flush=True)


def run_drill(drill, options, sim, server, deadline):
    option, size = DRILLS[drill]
    arguments = f"{drill} {option} {size * options.drill_scale}"
    name = f"drill {arguments}"
    if drill == "upgrade":
        if not options.previous:
            return
        name += f" --previous {digest(options.previous)}"
    if server.get(name) or time.monotonic() >= deadline:
        return
    folder = server.path(name)
    shutil.rmtree(folder, ignore_errors=True)
    command = [sys.executable, "-u", "-m", *f"drills.{arguments}".split()]
    command += ["--bin", server.program, "--sim", sim.program, "--output", folder]
    if drill == "upgrade":
        command += ["--previous", options.previous.absolute()]
    result = execute(command, cleans_up=True)
    saved = folder / MEASUREMENTS
    result["measurements"] = json.loads(saved.read_text()) if saved.exists() else {}
    server.add(name, result)
    print(f"{name}: {verdict(result)}", flush=True)


def run_seed(sim, scenario, seed):
    name = f"{scenario} {seed}"
    history = sim.path(name).with_suffix(".edn")
    command = [sim.program, "one", "--scenario", scenario, "--seed", str(seed)]
    result = execute([*command, "--history", history], SEED_TIMEOUT)
    if result["passed"]:
        result["lines"] = result["lines"][-1:]
        if seed > KEPT_HISTORIES:
            history.unlink(missing_ok=True)
    sim.add(name, result)
    if not result["passed"] or seed % 100 == 0:
        print(f"{name}: {verdict(result)}", flush=True)


def run_seeds(sim, counts, jobs, deadline):
    """Runs the seeds without a result. All scenarios advance at the same relative speed."""
    missing = [
        (seed / count, scenario, seed)
        for scenario, count in counts.items()
        for seed in range(1, count + 1)
        if not sim.get(f"{scenario} {seed}")
    ]
    queue, stopping = iter(sorted(missing)), threading.Event()

    def work():
        for _, scenario, seed in queue:
            if stopping.is_set() or time.monotonic() >= deadline:
                return
            run_seed(sim, scenario, seed)

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        try:
            for worker in concurrent.futures.as_completed(pool.submit(work) for _ in range(jobs)):
                worker.result()
        finally:
            stopping.set()


def run_porcupine(folder, sim, server):
    """Checks the kept histories. If that is impossible, returns the reason."""
    if not shutil.which("go"):
        return "Go is not installed"
    program = folder.absolute() / "porcupine"
    build = execute(["go", "build", "-buildvcs=false", "-o", program], cwd=PORCUPINE)
    if not build["passed"]:
        print("\n".join(build["lines"]))
        return "Go could not build the checker"
    stale = execute([program, PORCUPINE / "stale-read.edn"])
    assert stale["lines"][0].startswith("VIOLATION"), f"porcupine accepts a stale read: {stale}"
    for results in (sim, server):
        for history in sorted(results.folder.rglob("*.edn")):
            path = history.relative_to(results.folder)
            name = f"porcupine {path}"
            if not results.get(name) and has_result(results, path) and history.stat().st_size:
                results.add(name, execute([program, history]))
                if not results.get(name)["passed"]:
                    print(f"{name}: FAILED", flush=True)
    return None


def has_result(results, history):
    """Returns whether the run that wrote this history has ended. Others are repeated later."""
    if len(history.parts) == 1:
        return results.get(history.stem.replace("-", " ")) is not None
    drills = results.starting_with("drill ")
    return any(results.path(drill["name"]).name == history.parts[0] for drill in drills)


def run(options, sim, server):
    deadline = time.monotonic() + 60 * options.minutes
    jobs = ["--jobs", str(options.jobs)]
    if "coverage" in options.parts:
        arguments = "run --seeds 1..201 --require-coverage".split()
        run_once(sim, "coverage", [sim.program, *arguments, *jobs], deadline)
    if "repeats" in options.parts:
        arguments = "run --seeds 1..21 --seconds 10 --twice".split()
        run_once(sim, "repeats", [sim.program, *arguments, *jobs], deadline)
    if "crash-points" in options.parts:
        arguments = ["crash-points", "--per-name", str(2 * options.drill_scale)]
        run_once(sim, "crash-points", [sim.program, *arguments, *jobs], deadline)
    if "models" in options.parts:
        run_once(sim, "models", ["make", "--silent", "-C", ROOT, "models"], deadline)
    if "mutants" in options.parts:
        arguments = ["mutants", "--seeds", f"1..{options.mutant_seeds + 1}"]
        run_once(sim, "mutants", [sim.program, *arguments, *jobs], deadline)
    for drill in DRILLS if "drills" in options.parts else []:
        if not options.drills or any(word in drill for word in options.drills):
            run_drill(drill, options, sim, server, deadline)
    if "seeds" in options.parts:
        counts = {scenario: count for part in options.seeds for scenario, count in part.items()}
        run_seeds(sim, counts, options.jobs, deadline)


def seed_counts(text):
    """Parses `COUNT` or `SCENARIO=COUNT` into the number of seeds of each scenario."""
    scenario, _, count = text.rpartition("=")
    if scenario not in ("", *SCENARIOS) or not count.isdigit():
        raise argparse.ArgumentTypeError(
            f"expected COUNT or SCENARIO=COUNT with one of {SCENARIOS}"
        )
    return dict.fromkeys([scenario] if scenario else SCENARIOS, int(count))


def drill_filter(text):
    if not any(text in drill for drill in DRILLS):
        raise argparse.ArgumentTypeError(f"no drill contains this text; they are {list(DRILLS)}")
    return text


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--bin", type=pathlib.Path, default=ROOT / "target/release/trioxide")
    add("--sim", type=pathlib.Path, help="default: trioxide-sim next to --bin")
    add("--previous", type=pathlib.Path, help="the server from which the drill `upgrade` starts")
    add("--results", type=pathlib.Path, default=ROOT / "target/prove")
    add("--report", type=pathlib.Path, default=ROOT / "docs/durability-report.md")
    add(
        "--seeds",
        nargs="+",
        type=seed_counts,
        default=[seed_counts("25000")],
        metavar="[SCENARIO=]COUNT",
        help="for example, `100` or `cluster=3000 raft=7000`; default: 25000 of each scenario",
    )
    add("--minutes", type=float, default=math.inf, help="start no seed or part after this time")
    add("--mutant-seeds", type=int, default=2000, help="seeds for each planted bug")
    add("--jobs", type=int, default=2, help="simulations at the same time")
    add("--parts", nargs="*", choices=PARTS, default=PARTS)
    add(
        "--drills",
        nargs="+",
        type=drill_filter,
        help="run only the drills that contain one of these",
    )
    add("--drill-scale", type=int, default=1, help="make each drill this many times as long")
    return parser.parse_args()


def main():
    options = parse_options()
    sim = Results(options.results, options.sim or options.bin.with_name("trioxide-sim"))
    server = Results(options.results, options.bin)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    obstacle = None
    try:
        run(options, sim, server)
        if "porcupine" in options.parts:
            obstacle = run_porcupine(options.results, sim, server)
    except KeyboardInterrupt:
        raise SystemExit("interrupted; run the same command to continue") from None
    finally:
        previous = options.report.read_text() if options.report.exists() else ""
        options.report.write_text(report.render(sim, server, DRILLS, obstacle, previous))
        print(f"wrote {options.report}; results and histories are in {options.results}")
    if sim.has_failures() or server.has_failures():
        raise SystemExit("some tests failed; see the report")


if __name__ == "__main__":
    main()
