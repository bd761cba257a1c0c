"""Saved results of `make prove`."""

import hashlib
import json
import re
import signal
import subprocess
import threading
import time

from . import ROOT


class Results:
    """Results of one build of a program, by name. The file has one line of JSON for each."""

    def __init__(self, folder, program, build=None):
        self.program = program.absolute()
        self.build = build or digest(program)
        self.folder = folder.absolute() / f"{program.name}-{self.build}"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.commit = first_commit(self.folder / "commit")
        self._lock = threading.Lock()
        self._file = self.folder / "results.jsonl"
        with open(self._file, "a+b") as file:
            file.seek(0)
            # An interruption can leave an incomplete last line.
            lines = [line for line in file if line.endswith(b"\n")]
            file.truncate(sum(map(len, lines)))
        self._results = {result["name"]: result for result in map(json.loads, lines)}

    def earlier_builds(self):
        """Returns the results of the program's other builds, oldest first."""
        files = self.folder.parent.glob(f"{self.program.name}-{'?' * len(self.build)}/commit")
        files = sorted(files, key=lambda file: file.stat().st_mtime)
        builds = [file.parent.name[-len(self.build) :] for file in files]
        return [
            Results(self.folder.parent, self.program, one) for one in builds if one != self.build
        ]

    def path(self, name):
        """Returns a path for the files that belong to a result."""
        return self.folder / re.sub(r"\W+", "-", name)

    def get(self, name):
        return self._results.get(name)

    def starting_with(self, prefix):
        return [result for name, result in self._results.items() if name.startswith(prefix)]

    def add(self, name, result):
        result = {"name": name, **result}
        with self._lock, open(self._file, "a") as file:
            file.write(json.dumps(result) + "\n")
            self._results[name] = result

    def has_failures(self):
        return not all(result["passed"] for result in self._results.values())


def digest(program):
    """Returns the start of a program's SHA-256, which identifies its build."""
    return hashlib.sha256(program.read_bytes()).hexdigest()[:12]


def first_commit(path):
    """Returns the commit that was checked out when a build first ran, and saves it in `path`."""
    if not path.exists():
        describe = ["git", "describe", "--always", "--dirty"]
        path.write_text(subprocess.run(describe, cwd=ROOT, text=True, capture_output=True).stdout)
    return path.read_text().strip() or "unknown"


def execute(command, timeout=None, cleans_up=False, cwd=ROOT / "s3-tests"):
    """Runs a command and returns its result. An interrupted command has none.

    A command that `cleans_up` gets exactly one SIGTERM after an interruption, and time to end.
    """
    began = time.monotonic()
    with subprocess.Popen(
        command,
        cwd=cwd,
        text=True,
        errors="replace",
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=cleans_up,
    ) as process:
        try:
            output = process.communicate(timeout=timeout)[0]
        except subprocess.TimeoutExpired:
            end(process, cleans_up)
            return {"passed": False, "seconds": timeout, "lines": [f"no result after {timeout} s"]}
        except KeyboardInterrupt:
            end(process, cleans_up)
            raise
    if -process.returncode in (signal.SIGINT, signal.SIGTERM):
        raise KeyboardInterrupt
    return {
        "passed": process.returncode == 0,
        "seconds": round(time.monotonic() - began, 3),
        "lines": output.splitlines() or [f"exit code {process.returncode}"],
    }


def end(process, cleans_up):
    if cleans_up:
        process.terminate()
        process.communicate()
    else:
        process.kill()


def verdict(result):
    return "not run" if result is None else "passed" if result["passed"] else "FAILED"
