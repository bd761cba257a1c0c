"""Renders the durability report from the saved results of `make prove`."""

import collections
import datetime
import itertools
import re
import statistics
import textwrap
import tomllib

from . import ROOT
from .results import verdict

SCENARIOS = ["cluster", "raft"]
FINDINGS = ROOT / "crates/sim/findings.toml"


def table(head, rows):
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(map(str, line)) + " |" for line in lines)


def paragraph(text, bullet=""):
    indents = {"initial_indent": bullet, "subsequent_indent": " " * len(bullet)}
    words = " ".join(text.split())
    return textwrap.fill(words, 100, break_long_words=False, break_on_hyphens=False, **indents)


def block(lines):
    # Cargo's progress names the directory of the checkout.
    lines = [line for line in lines if not line.lstrip().startswith("Compiling ")]
    text = "\n".join(["```text", *lines, "```"])
    # Panics name the folder in which this machine keeps the sources of libraries.
    return re.sub(r"/\S*/registry/src/[^/\s]*/?", "", text)


def counts(result):
    """Returns the numbers in the last line of a simulation or a check."""
    pairs = re.findall(r" (\w+)=(\d+)", result["lines"][-1])
    return {name: int(count) for name, count in pairs if name not in ("violations", "trace")}


def output(title, result, lines):
    """Returns a section with the verdict, and with the slice `lines` of the output."""
    if result is None:
        return f"{title}: not run"
    text = block(line[:200] for line in result["lines"][lines])
    return f"{title}: {verdict(result)}\n\n{text}"


def read_findings(path):
    return tomllib.loads(path.read_text()).get("finding", []) if path.exists() else []


def is_fixed(commit, scenario, seed, entries):
    """Returns whether a finding explains the failure of this seed."""
    return any(
        entry["commit"] == commit
        and (
            entry.get("command") == f"one --scenario {scenario} --seed {seed}"
            or f"{scenario} {seed}" in entry.get("same_cause", [])
        )
        for entry in entries
    )


def earlier_rows(page, builds):
    """Returns the seeds of other builds from the previous report. Their results may be gone."""
    rows = re.findall(r"^\| (`\S+`) \| (\w+)" + r" \| (\d+)" * 5 + r" \|$", page, re.MULTILINE)
    known = {f"`{build.commit}`" for build in builds}
    return [list(row) for row in rows if row[0] not in known and row[1] in SCENARIOS]


def simulations(sim, entries, previous=""):
    builds = [*sim.earlier_builds(), sim]
    summary, coverage = earlier_rows(previous, builds), []
    failures = [
        f"An earlier report has failed {scenario} seeds at {commit}; its git history lists them."
        for commit, scenario, _, failed, fixed, *_ in summary
        if failed != fixed
    ]
    for build, scenario in itertools.product(builds, SCENARIOS):
        results = {int(one["name"].split()[1]): one for one in build.starting_with(f"{scenario} ")}
        totals, seeds, fixed = collections.Counter(), collections.Counter(), 0
        for seed, result in sorted(results.items()):
            if result["passed"]:
                numbers = counts(result)
                totals.update(numbers)
                seeds.update(numbers.keys())
            elif build is not sim and is_fixed(build.commit, scenario, seed, entries):
                fixed += 1
            else:
                title = (
                    f"`trioxide-sim one --scenario {scenario} --seed {seed}` at `{build.commit}`"
                )
                failures.append(output(title, result, slice(2)))
        failed = sum(not result["passed"] for result in results.values())
        work = [totals.pop("operations", 0), totals.pop("simulated", 0)]
        if results or build is sim:
            summary.append([f"`{build.commit}`", scenario, len(results), failed, fixed, *work])
        if build is sim:
            coverage += [
                [scenario, f"`{name}`", totals[name], seeds[name]] for name in sorted(totals)
            ]
    head = ["commit", "scenario", "seeds", "failed", "fixed since"]
    return [
        "## Simulations",
        table([*head, "acknowledged operations", "simulated seconds"], summary),
        paragraph(
            """Operations, seconds and events are counted only in the seeds that passed. Each
            commit produces other events from the same seed. The rest of this page is about the two
            programs at the top, except for the violations."""
        ),
        "### Open violations",
        *(failures or ["None in these seeds."]),
        "### Faults, effects and checks",
        "A fault that is missing from this table was not tested.",
        table(["scenario", "event", "times", "seeds"], coverage),
        output("### Every fault and check within 200 seeds", sim.get("coverage"), slice(2)),
        output("### Twenty seeds, each run twice", sim.get("repeats"), slice(3)),
        output(
            "### A power cut before each kind of step", sim.get("crash-points"), slice(-12, None)
        ),
        output("### Comparison with models", sim.get("models"), slice(-12, None)),
        output("### Planted bugs, of which one may stay hidden", sim.get("mutants"), slice(None)),
    ]


def findings(entries):
    introduction = paragraph(
        """To repeat a violation, run its commands in a clone of the repository. They build a commit
        that has the bug, which takes 10 to 15 minutes on two cores. Most of them then run the
        simulation, which prints a line that begins with `VIOLATION` and exits with status 1. Later
        violations in the output can follow from the first one. The other findings name the test
        that fails. To clean up, run `git worktree remove` with the new directory. In findings 1 to
        11, the events can also depend on the program's path and on the machine. Later builds have
        no such dependency."""
    )
    parts = ["## Violations found and fixed since the last release"]
    parts.append(introduction if entries else "None.")
    for number, entry in enumerate(entries, 1):
        folder = f"../trioxide-finding-{number}"
        run = entry.get("shell") or "cargo run --profile {profile} -p sim -- {command}".format(
            **entry
        )
        commands = [
            f"git worktree add --detach {folder} {entry['commit']}",
            f"(cd {folder} && {run})",
        ]
        fields = ("violation", "cause", "fix")
        parts.append(f"### Finding {number}")
        parts += [paragraph(f"**{field.capitalize()}:** {entry[field]}") for field in fields]
        parts.append(block(commands))
        if "same_cause" in entry:
            parts.append(f"Other seeds with this cause: {', '.join(entry['same_cause'])}.")
    return parts


def drills(server, names):
    summary, sections, outages, notes = [], [], {}, []
    for name in names:
        results = server.starting_with(f"drill {name} ")
        if not results:
            summary.append([f"`{name}`", verdict(None), "", "", ""])
        for result in results:
            title, measured = f"`{result['name'].removeprefix('drill ')}`", result["measurements"]
            numbers = [measured.get("writes", 0), measured.get("operations", 0)]
            summary.append([title, verdict(result), round(result["seconds"]), *numbers])
            for fault, seconds in measured.get("outages", {}).items():
                outages.setdefault(fault, []).extend(seconds)
            notes += measured.get("notes", [])
            if not result["passed"]:
                sections.append(output(f"### {title}", result, slice(-12, None)))
    rows = [
        [fault, len(seconds), f"{statistics.median(seconds):.2f}", f"{max(seconds):.2f}"]
        for fault, seconds in outages.items()
    ]
    return [
        "## Drills with real processes",
        "To repeat a drill, run `python -m drills.NAME` with these options in `s3-tests`.",
        table(["drill", "result", "seconds", "verified writes", "checked operations"], summary),
        paragraph(
            """Both columns count only acknowledged requests. The objects of the verified writes
            were read back and compared byte by byte. The checked operations are on shared keys,
            and the simulation's checker found their history linearizable."""
        ),
        *(["\n".join(paragraph(note, "- ") for note in notes)] if notes else []),
        *sections,
        "### Outage after each kind of fault",
        paragraph(
            """An outage is the longest time without an acknowledged write. If a fault stops all
            processes, the outage counts from their restart until they are ready."""
        ),
        table(["fault", "times", "median (s)", "maximum (s)"], rows),
    ]


def porcupine(programs, obstacle):
    results = [result for one in programs for result in one.starting_with("porcupine ")]
    passed = [counts(result) for result in results if result["passed"]]
    parts = ["## Second check with porcupine"]
    if results:
        operations = sum(numbers["operations"] for numbers in passed)
        parts.append(
            paragraph(
                f"""[porcupine](https://github.com/anishathalye/porcupine) has read {len(results)}
                histories of simulations and drills. It found {len(passed)} of them linearizable,
                with {operations} operations."""
            )
        )
    if obstacle:
        parts.append(f"The last run of `make prove` skipped this check, because {obstacle}.")
    elif not results:
        parts.append("This check has not run.")
    failed = (result for result in results if not result["passed"])
    return parts + [output(f"`{result['name']}`", result, slice(1)) for result in failed]


def render(sim, server, drill_names, porcupine_obstacle=None, previous="", findings_file=FINDINGS):
    entries = read_findings(findings_file)
    builds = [[one.program.name, f"`{one.commit}`", one.build] for one in (sim, server)]
    parts = [
        "# Durability report",
        paragraph(
            f"""`make prove` wrote this page on {datetime.date.today()}. A seed repeats its events
            only with a build of the same commit.
            [Simulation](simulation.md) explains the tests and what they leave out."""
        ),
        table(["program", "commit", "start of its SHA-256"], builds),
        *simulations(sim, entries, previous),
        *findings(entries),
        *drills(server, drill_names),
        *porcupine((sim, server), porcupine_obstacle),
    ]
    return "\n\n".join(parts) + "\n"
