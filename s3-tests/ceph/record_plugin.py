"""A pytest plugin that writes one JSON line per case to the file in S3_TESTS_RECORD.

If S3_TESTS_SELECTED names a file, only the cases listed in it run. The process that collects the
workers' reports writes the record, so nothing is lost when a time limit kills a worker.
"""

import json
import os

_order = {"error": 3, "failed": 2, "skipped": 1, "passed": 0}


class Record:
    def __init__(self, path):
        self.path = path
        self.cases = {}

    def pytest_runtest_logreport(self, report):
        name = report.nodeid.rpartition("::")[2]
        if "@" in name:
            # With loadgroup, xdist appends the group to the name.
            name = name.rpartition("@")[0]
        outcome = report.outcome
        if outcome == "failed" and report.when != "call":
            outcome = "error"
        case = self.cases.setdefault(
            name, {"case": name, "outcome": "passed", "seconds": 0.0, "why": ""}
        )
        case["seconds"] = round(case["seconds"] + getattr(report, "duration", 0.0), 3)
        if _order[outcome] > _order[case["outcome"]]:
            case["outcome"] = outcome
            case["why"] = why(report)

    def pytest_sessionfinish(self):
        with open(self.path, "w") as file:
            for case in self.cases.values():
                file.write(json.dumps(case) + "\n")


def why(report):
    """Returns a failure's message on one line."""
    if isinstance(report.longrepr, tuple):
        return str(report.longrepr[2])[:300]
    crash = getattr(report.longrepr, "reprcrash", None)
    text = crash.message if crash is not None else str(report.longrepr)
    return " ".join(text.split())[:300]


def pytest_configure(config):
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(Record(os.environ["S3_TESTS_RECORD"]))


def pytest_collection_modifyitems(config, items):
    path = os.environ.get("S3_TESTS_SELECTED")
    if path:
        with open(path) as file:
            wanted = set(file.read().splitlines())
        items[:] = [item for item in items if item.name in wanted]
