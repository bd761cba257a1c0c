"""Tests the release packages: installs each one in a clean environment and uses it."""

import re
import subprocess
import sys
import tarfile

import pytest

from conftest import create_packages
from harness.pages import blocks
from harness.server import ROOT
from harness.tools import needs

README = ROOT / "deploy/release/python/README.md"

# Starts the command of the installed service as the service's user, because systemd does not run in
# the test environment.
INSTALLED = r"""
# Skip triggers, which would reindex all man pages on the machine.
dpkg --install --no-triggers {package}
test "$(stat -c '%a %U:%G' /etc/trioxide)" = '750 root:trioxide'
log=$(mktemp)
install -d -o trioxide -g trioxide -m 700 /var/lib/trioxide
command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/trioxide.service)
export TRIOXIDE_GATEWAY_S3_ADDR=127.0.0.1:{s3} TRIOXIDE_ADMIN_ADDR=127.0.0.1:{admin}
setpriv --reuid trioxide --regid trioxide --init-groups $command 2> "$log" &
export TRIOXIDE_ENDPOINT=http://127.0.0.1:{admin}
for attempt in $(seq 600); do
    eval "$(grep 'export AWS' "$log")"
    trioxide admin status && break
    sleep 0.1
done
man --where trioxide trioxide-server
bash -c '. /usr/share/bash-completion/completions/trioxide; complete -p trioxide'
kill $!
wait $! || true
dpkg --purge --no-triggers trioxide
test -e /var/lib/trioxide/seal.key
test ! -e /usr/bin/trioxide
"""


def run(*command, **options):
    done = subprocess.run(
        [str(word) for word in command], capture_output=True, text=True, timeout=900, **options
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_all_files_have_the_listed_checksums(packages):
    listed = run("sha256sum", "--check", "SHA256SUMS", cwd=packages)
    assert {path.name for path in packages.iterdir()} == {
        line.split(":")[0] for line in listed.splitlines()
    } | {"SHA256SUMS"}


def test_a_second_run_creates_the_same_bytes(packages, find, tmp_path):
    create_packages(tmp_path)
    for package in tmp_path.iterdir():
        if package.name != "SHA256SUMS":
            assert package.read_bytes() == (packages / package.name).read_bytes(), package.name


def test_the_tarball_contains_a_working_program_and_its_files(find, tmp_path):
    with tarfile.open(find("trioxide-*-linux-{}.tar.gz")) as archive:
        archive.extractall(tmp_path, filter="data")
    [folder] = tmp_path.iterdir()
    version = run(folder / "trioxide", "--version").split()[1]
    assert folder.name.startswith(f"trioxide-{version}-linux-")
    run(folder / "trioxide", "config", "--config", folder / "trioxide.toml")
    run("bash", "-n", folder / "completions/trioxide.bash")
    assert "trioxide server" in (folder / "man/man1/trioxide-server.1").read_text()
    assert "[Service]" in (folder / "systemd/trioxide.service").read_text()
    assert (
        "Apache License" in (folder / "LICENSE").read_text()
        and (folder / "sbom.cdx.json").is_file()
    )


def test_the_debian_package_installs_a_service_that_works_and_keeps_its_data(
    find, run_in_copy, free_ports
):
    s3, admin = free_ports
    output = run_in_copy(INSTALLED.format(package=find("trioxide_*_{}.deb"), s3=s3, admin=admin))
    assert "journalctl -u trioxide" in output, "the installation says how to find the keys"
    assert re.search(r"^healthy", output, re.MULTILINE), output


@needs("lintian")
def test_lintian_finds_no_errors(find):
    run(
        "lintian",
        "--fail-on",
        "error",
        "--suppress-tags",
        "unstripped-binary-or-object",
        find("trioxide_*_{}.deb"),
    )


def test_the_wheel_gives_boto3_users_a_real_store(find, tmp_path):
    """Installs the wheel in a clean environment, and runs the example from its README."""
    if (
        subprocess.run([sys.executable, "-m", "pip", "--version"], capture_output=True).returncode
        != 0
    ):
        pytest.skip("this Python has no pip (Debian: apt install python3-venv)")
    python = tmp_path / "env/bin/python"
    run(sys.executable, "-m", "venv", "--without-pip", tmp_path / "env")
    run(
        sys.executable,
        "-m",
        "pip",
        "--python",
        python,
        "install",
        "--quiet",
        "--constraint",
        ROOT / "s3-tests/requirements.txt",
        find("trioxide-*_{}.whl"),
        "boto3",
        "pytest",
    )
    fixtures, server = blocks(README, "python")
    (tmp_path / "test_example.py").write_text(fixtures + MORE_TESTS)
    assert "4 passed" in run(python, "-m", "pytest", "-q", "test_example.py", cwd=tmp_path)
    assert "http://127.0.0.1:" in run(python, "-c", server)
    assert run(tmp_path / "env/bin/trioxide", "--version") == run(
        python, "-m", "trioxide", "--version"
    )


MORE_TESTS = """

def test_every_test_has_its_own_bucket(trioxide, trioxide_bucket):
    assert "Contents" not in trioxide.s3.list_objects_v2(Bucket=trioxide_bucket)


def test_code_without_arguments_uses_the_server(trioxide_env):
    import boto3
    assert boto3.client("s3").list_buckets()["Buckets"]


def test_users_and_policies_work_too(trioxide):
    iam = trioxide.client("iam")
    iam.create_user(UserName="ada")
    assert [user["UserName"] for user in iam.list_users()["Users"]] == ["ada"]
"""
