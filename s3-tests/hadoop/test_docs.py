"""Runs the commands in README.md and docs/ozone.md that need Hadoop, exactly as printed.

These are the blocks marked `bash`. Those marked `sh` need no Hadoop, and
`s3-tests/suite/test_docs.py` runs them. Only addresses are replaced.
"""

import os
import re
import subprocess

import pytest

from harness.clients import environment
from harness.pages import blocks
from harness.server import ROOT, ROOT_KEYS, OzoneServer
from jars import HERE
from ozone import Client, properties, settings

pytestmark = pytest.mark.timeout(400)


@pytest.fixture
def run(server, tmp_path):
    """Runs the page's commands in one shell, in a directory that looks like a checkout."""
    (tmp_path / "README.md").write_bytes((ROOT / "README.md").read_bytes())
    for folder, target in (
        ("target/release/trioxide", server.binary),
        ("s3-tests", ROOT / "s3-tests"),
    ):
        (tmp_path / folder).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / folder).symlink_to(target)
    env = environment(server.endpoint, ROOT_KEYS) | {
        "TRIOXIDE_ENDPOINT": server.admin,
        "HADOOP_CONF_DIR": str(tmp_path),
        "PATH": f"{tmp_path}/target/release:{HERE}/bin:{os.environ['PATH']}",
    }

    def run(page):
        script = re.sub(
            r"(127|10)\.0\.0\.\d:9862", server.rpc, "\n".join(blocks(ROOT / page, "bash"))
        )
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            env=env,
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=380,
        )
        assert done.returncode == 0, (
            f"{script}\n--- stdout\n{done.stdout}\n--- stderr\n{done.stderr}"
        )
        return done.stdout

    return run


def test_the_readme(run, server):
    assert (ROOT / "README.md").read_text() in run("README.md")


def test_the_page_about_ozone_clients(run, server, driver, tmp_path):
    other = OzoneServer(tmp_path / "other", ozone=f'simple_users = {{ "*" = "{ROOT_KEYS[0]}" }}')
    other.start().wait_ready()
    try:
        client = Client(driver, settings([other.rpc], "ozone1"))
        client.hdfs("-mkdir", "-p", "ofs://ozone1/sales/orders/2026")
        client.hdfs("-put", ROOT / "README.md", "ofs://ozone1/sales/orders/2026/january")
        # The clients also need the settings of the Ozone cluster that files are copied from.
        (site,) = blocks(ROOT / "docs/ozone.md", "xml")
        site = re.sub(r"10\.0\.0\.\d:9862", server.rpc, site).replace(
            "<value>cluster1<", "<value>cluster1,ozone1<"
        )
        # `ozone sh` needs a default cluster for paths that do not name one.
        more = settings([other.rpc], "ozone1") | {"ozone.om.internal.service.id": "cluster1"}
        del more["ozone.om.service.ids"]
        (tmp_path / "ozone-site.xml").write_text(
            site.replace("</configuration>", f"{properties(more)}</configuration>")
        )
        output = run("docs/ozone.md")
        assert (ROOT / "README.md").read_text() in output
        assert "o3fs://reports.s3v.cluster1/old/README.md" in output
        assert (
            client.hdfs("-cat", "ofs://ozone1/sales/copy/2026/january").output
            == (ROOT / "README.md").read_text()
        )
    finally:
        other.kill()
