"""Runs the commands and settings in README.md and docs/*.md exactly as printed.

Each page is one shell session: its `sh` blocks run in order, against a server or cluster that the
test starts. Only addresses, paths below /mnt and example ids are replaced. Commands that would
change the machine (`sudo …`) install into a temporary directory instead. `toml` blocks must be
valid configurations. `make` only checks that its targets exist. Commands in any other block must be
listed in `test_docs_coverage.py`, with the reason why they are not run.
"""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

from cluster import Cluster
from conftest import keys_of
from harness.clients import boto, environment
from harness.pages import blocks
from harness.server import ALICE, ROOT, ROOT_KEYS, OzoneServer, binary
from support import refused

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
SERVER = "http://127.0.0.1:9878"
REQUEST_ID = "3F0C2A6E9D1B4C57"

# Blocks with these beginnings have their own tests. So does everything after `make cluster`.
SELFTEST, FS = "trioxide selftest", "trioxide fs --config"
CLUSTER_PAGES = ("hacking", "getting-started")

# Stubs for commands that would modify the machine. They check their arguments.
SHELL = """
make() { command make -C "$REPOSITORY" -n "$@" > /dev/null; }
sudo() {
    local words=() command=$1; shift
    case $command in
        install)
            while (($#)); do
                case $1 in
                    -o) shift ;;
                    /*/) mkdir -p "$MACHINE$1"; words+=("$MACHINE$1") ;;
                    /*) words+=("$MACHINE$1") ;;
                    *) words+=("$1") ;;
                esac
                shift
            done
            install "${words[@]}" ;;
        systemctl)
            for unit in "${@:3}"; do
                ls "$MACHINE/etc/systemd/system/${unit%%@*}"*.service > /dev/null
            done ;;
        useradd|journalctl) [[ -n $* ]] ;;
        *) echo "unexpected: sudo $command" >&2; return 1 ;;
    esac
}
"""


def titled(page, heading, language):
    """Returns the first block of this language below a heading."""
    text = page.read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return re.search(rf"```{language}\n(.*?)```", text, re.DOTALL)[1]


@pytest.fixture
def folder(tmp_path):
    """A directory that looks like a checkout with a finished build."""
    shutil.copy(ROOT / "README.md", tmp_path)
    for name in ("deploy/systemd", "deploy/trioxide.toml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).symlink_to(ROOT / name)
    programs = tmp_path / "target/release"
    programs.mkdir(parents=True)
    (programs / "trioxide").symlink_to(binary())
    return tmp_path


def run(script, folder, env):
    env = env | {
        "HOME": str(folder),
        "PATH": f"{folder}/target/release:{os.environ['PATH']}",
        "REPOSITORY": str(ROOT),
        "MACHINE": str(folder / "machine"),
    }
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", SHELL + script],
        env=env,
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=280,
    )
    assert done.returncode == 0, f"{script}\n--- stdout\n{done.stdout}\n--- stderr\n{done.stderr}"
    return done.stdout


@pytest.mark.timeout(300)
@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_the_commands_of_a_page_work_as_printed(page, new_server, folder):
    script = "\n".join(text for text in blocks(page, "sh") if not text.startswith((SELFTEST, FS)))
    if page.stem in CLUSTER_PAGES:
        script = script.partition("make cluster")[0]
    if not script:
        pytest.skip("the page has no commands for a single server")
    server = new_server().start().wait_ready()
    env = environment(server.endpoint, ROOT_KEYS) | {"TRIOXIDE_ENDPOINT": server.admin}
    boto(server.endpoint, ROOT_KEYS).create_bucket(
        Bucket="photos"
    ) if page.stem == "operations" else None
    with refused("SignatureDoesNotMatch") as caught:
        boto(server.endpoint, (ROOT_KEYS[0], "a-wrong-secret")).list_buckets()
    script = script.replace(SERVER, server.endpoint).replace(
        "127.0.0.1:9878", server.endpoint.removeprefix("http://")
    )
    script = script.replace(REQUEST_ID, caught.value.response["ResponseMetadata"]["RequestId"])
    if "/mnt/" in script or "data/raft" in script:
        script = script.replace("/mnt/", f"{folder}/mnt/").replace(
            "data/raft", str(stopped(new_server, folder) / "raft")
        )
    (folder / "trioxide.toml").write_text("")
    run(script, folder, env)


def blocks_starting_with(beginning):
    found = [text for page in PAGES for text in blocks(page, "sh") if text.startswith(beginning)]
    assert found, beginning
    return found


@pytest.mark.long
@pytest.mark.parametrize("command", blocks_starting_with(SELFTEST), ids=str.strip)
def test_the_selftest_works_as_printed(command, folder):
    command = re.sub(r"--data \S+", f"--data {folder}", command.strip())
    # The verdict depends on this machine. Exit code 1 means that the test has found a problem.
    output = run(f"{command} || (($? == 1))", folder, {})
    assert f"Self-test of {folder}" in output


def test_a_cluster_name_works_as_printed(folder):
    server = OzoneServer(folder / "backup")
    try:
        server.start().wait_ready()
        s3 = boto(server.endpoint, ROOT_KEYS)
        s3.create_bucket(Bucket="reports")
        s3.put_object(Bucket="reports", Key="january", Body=b"1")
        (folder / "clusters.toml").write_text(f'[ozone.clusters.backup]\noms = ["{server.rpc}"]\n')
        for command in blocks_starting_with(FS):
            assert "january" in run(command, folder, environment(server.endpoint, ROOT_KEYS))
    finally:
        server.kill()


def stopped(new_server, folder):
    """Returns the data directory of a stopped server that used the disks below `mnt`."""
    disks = [folder / "mnt/a/trioxide", folder / "mnt/b/trioxide"]
    for disk in disks:
        disk.mkdir(parents=True)
    server = (
        new_server(config=f"[datanode]\ndisks = {[str(disk) for disk in disks]}\n")
        .start()
        .wait_ready()
    )
    assert server.stop() == 0
    # Simulate replacing the second disk with a new one.
    shutil.rmtree(disks[1])
    disks[1].mkdir()
    return server.data


@pytest.mark.cluster
@pytest.mark.timeout(300)
@pytest.mark.xdist_group("cluster")
def test_the_cluster_commands_work_as_printed(folder):
    hacking, script = (
        "\n".join(blocks(ROOT / f"docs/{name}.md", "sh")).partition("make cluster\n")[2]
        for name in CLUSTER_PAGES
    )
    assert "pipelines" in hacking and "wipe" in script
    cluster = Cluster(folder / "cluster", binary())
    wrapper = folder / "deploy/cluster/cluster.py"
    wrapper.parent.mkdir()
    wrapper.write_text(
        f'#!/bin/sh\nexec python3 {ROOT}/deploy/cluster/cluster.py --free-ports --dir {cluster.folder} --bin {binary()} "$@"\n'
    )
    wrapper.chmod(0o755)
    try:
        # The guide kills a process before it runs `status`, so `status` fails.
        script = script.replace("cluster.py status", "cluster.py status || true")
        run("deploy/cluster/cluster.py up\n" + hacking, folder, environment("", ("", "")))
        run(script, folder, environment("", ("", "")))
    finally:
        cluster.kill(*cluster.names())


def test_the_python_code_in_getting_started_works_as_printed(server, tmp_path):
    for code in blocks(ROOT / "docs/getting-started.md", "python"):
        env = environment(server.endpoint, keys_of(ALICE))
        done = subprocess.run(
            ["python", "-c", code.replace(SERVER, server.endpoint)],
            env=env,
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=100,
        )
        assert done.returncode == 0, f"{code}\n{done.stderr}"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_every_printed_configuration_is_valid(page, tmp_path):
    settings = blocks(page, "toml")
    if not settings:
        pytest.skip("the page has no settings")
    for name in (
        "join-token",
        "s3.pem",
        "s3.key",
        "ada.secret",
        "uploads.json",
        "audit.token",
        "hooks-ca.pem",
        "login-ca.pem",
    ):
        (tmp_path / name).write_text(
            "{}" if name.endswith("json") else "0123456789abcdef0123456789abcdef\n"
        )
        (tmp_path / name).chmod(0o600)
    for text in settings:
        path = tmp_path / "trioxide.toml"
        path.write_text(text.replace("/etc/trioxide/", f"{tmp_path}/"))
        path.chmod(0o600)
        done = subprocess.run(
            [binary(), "config", "--config", path],
            capture_output=True,
            text=True,
            timeout=30,
            env={"PATH": os.environ["PATH"], "CAROL_SECRET": "carols-secret-1"},
        )
        assert done.returncode == 0, f"{text}\n{done.stderr}"


def test_links_between_pages_are_valid():
    for page in [*PAGES, ROOT / "ARCHITECTURE.md", ROOT / "CONTRIBUTING.md"]:
        for link in re.findall(r"\]\(([^)#\s]+)(?:#[^)]*)?\)", page.read_text()):
            assert "://" in link or (page.parent / link).exists(), f"{page.name}: {link}"


def test_users_and_buckets_of_the_configuration_page_exist_after_the_start(new_server):
    server = new_server(
        users=(), config=titled(ROOT / "docs/configuration.md", "Users and buckets", "toml")
    )
    server.start().wait_ready()
    keys = ("ALICEACCESSKEY000001", "8-to-256-visible-characters")
    assert [bucket["Name"] for bucket in boto(server.endpoint, keys).list_buckets()["Buckets"]] == [
        "reports"
    ]
