"""Runs Hadoop's own contract tests for file systems.

`exceptions.toml` names every test that does not pass, with the reason.
"""

import os
import pathlib
import subprocess
import tomllib

from jars import JAVA, class_path, compiled
from ozone import properties

EXCEPTIONS = tomllib.loads((pathlib.Path(__file__).parent / "exceptions.toml").read_text())
# Number of contract tests in the Hadoop release pinned in `jars.toml`.
TESTS = 198


def run_contract(client, url, folder, timeout):
    """Runs all tests in a new directory. Fails if the results are not as expected."""
    libraries = class_path("2.2.0", "contract")
    (folder / "ozone-site.xml").write_text(
        f"<configuration>{properties(client.settings)}</configuration>"
    )
    classes = os.pathsep.join([str(folder), str(compiled("Contract.java", libraries)), libraries])
    command = [*JAVA, f"-Dtest.build.data={folder}", "-cp", classes, "Contract", url]
    done = subprocess.run(
        command,
        env=os.environ | {"HADOOP_TOKEN_FILE_LOCATION": str(client.token)},
        capture_output=True,
        text=True,
        timeout=timeout,
        cwd=folder,
    )
    lines = [line.split("\t") for line in done.stdout.splitlines() if line.count("\t") == 2]
    results = {name: (outcome, reason) for outcome, name, reason in lines}
    unexpected = {
        name: result
        for name, result in results.items()
        if result[0] != "ok" and name not in EXCEPTIONS
    }
    assert not unexpected, "\n".join(
        f"{name}: {outcome}: {reason}" for name, (outcome, reason) in unexpected.items()
    )
    assert len(results) == TESTS, (
        f"{len(results)} results\n{done.stdout[-2000:]}\n{done.stderr[-2000:]}"
    )
    fixed = [name for name in EXCEPTIONS if results.get(name, ("ok", ""))[0] == "ok"]
    assert not fixed, f"these tests pass now; remove them from exceptions.toml: {fixed}"
