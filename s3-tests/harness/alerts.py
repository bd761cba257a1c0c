"""Evaluates the alerts in deploy/monitoring/alerts.yaml against metrics from real processes.

`promtool` gets one scrape from before the problem, and then 70 minutes of scrapes while the problem
lasts. This is enough because no alert has a `for:` longer than an hour.
"""

import json
import pathlib
import re
import subprocess
import tempfile
import time

from harness.server import ROOT, http_get

RULES = ROOT / "deploy/monitoring/alerts.yaml"
# Minutes between scrapes, and number of scrapes while the problem lasts.
INTERVAL, SCRAPES = 2, 35
SAMPLE = re.compile(r"(?P<name>\w+)(?:\{(?P<labels>.*)\})? (?P<value>\S+)")


def scrape(*urls):
    """Scrapes these admin listeners, and returns the samples by Prometheus series name."""
    used = set(re.findall(r"[a-z_]+", RULES.read_text()))
    series = {}
    for number, url in enumerate(urls):
        target = f'instance="{number}", job="trioxide"'
        status, text = http_get(url + "/metrics")
        series[f"up{{{target}}}"] = float(status == 200)
        for found in filter(None, map(SAMPLE.fullmatch, text.decode().splitlines())):
            if found["name"] in used:
                value = float(found["value"])
                if found["name"].endswith("_timestamp_seconds"):
                    value -= time.time()  # promtool evaluates the rules at Unix time 0.
                labels = f"{target}, {found['labels']}" if found["labels"] else target
                series[f"{found['name']}{{{labels}}}"] = value
    return series


def values(name, before, after):
    """Returns the samples of a series in promtool's notation."""
    if after is None:
        return f"{before:f} stale"
    growth = 0
    if name.startswith("om_events_oldest_seconds") and after > 0:
        growth = 60 * INTERVAL
    elif name.startswith("gateway_requests_total"):
        # Assume that clients continue to send the same requests.
        growth = after - (before or 0)
    first = "_" if before is None else f"{before:f}"
    return f"{first} {after:f}+{growth:f}x{SCRAPES - 1}"


def firing(before, after):
    """Returns the names of the alerts that fire at any point, without the common prefix."""
    series = [
        {"series": name, "values": values(name, before.get(name), after.get(name))}
        for name in before | after
    ]
    fired = 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[4h]))'
    interval = f"{INTERVAL}m"
    test = {
        "interval": interval,
        "input_series": series,
        "promql_expr_test": [
            {"expr": fired, "eval_time": f"{INTERVAL * SCRAPES}m", "exp_samples": []}
        ],
    }
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "test.json"
        path.write_text(
            json.dumps(
                {"rule_files": [str(RULES)], "evaluation_interval": interval, "tests": [test]}
            )
        )
        done = subprocess.run(
            ["promtool", "test", "rules", path], capture_output=True, text=True, timeout=60
        )
    output = done.stdout + done.stderr
    # The test file expects no alerts, so promtool fails and prints those that fire.
    assert done.returncode == 0 or "got:" in output, output
    return set(re.findall(r'alertname=\\?"Trioxide(\w+)', output))
