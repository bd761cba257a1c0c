"""Disks that are full, lost, damaged or not mounted: the server reports them, serves what it can,
and never discards data on its own."""

import os
import re
import shutil
import subprocess
import time

import pytest
from botocore.exceptions import ClientError

from conftest import keys_of
from harness.clients import boto
from harness.server import ALICE, wait_until
from support import body_of

MIB = 1 << 20
# Command that runs a program as root in its own mount namespace. If the kernel forbids this, the
# tests that need it are skipped.
UNSHARE = ["unshare", "--map-root-user", "--mount"]
can_mount = pytest.mark.skipif(
    subprocess.run(
        [*UNSHARE, "mount", "-t", "tmpfs", "none", "/mnt"], capture_output=True
    ).returncode
    != 0,
    reason="this machine does not allow mounts in a namespace",
)


def mounted(server, script):
    """Makes the server run in its own mount namespace. Before the server starts, `script` runs
    there with the data directory as $1.
    """
    server.command = [
        *UNSHARE,
        "sh",
        "-ec",
        f'{script}; shift; exec "$@"',
        "sh",
        str(server.data),
        *server.command,
    ]
    return server


def refused(server):
    """Starts a server that must refuse to start, and returns its last log lines."""
    server.start()
    assert server.wait(30) != 0
    assert "panicked" not in server.log_tail(200)
    assert server.log_tail(1).startswith("trioxide: "), "the reason must be the last line"
    return server.log_tail(3)


def repair(server, tool, *arguments):
    run = subprocess.run(
        [server.binary, "repair", tool, *arguments], capture_output=True, text=True, timeout=60
    )
    assert run.returncode == 0, run.stderr
    return run.stdout


def filled(server, objects=8, size=300_000):
    """Starts the server and stores some objects. Returns a client and the objects."""
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.create_bucket(Bucket="kept")
    bodies = {f"k{n}": os.urandom(size) for n in range(objects)}
    for key, body in bodies.items():
        s3.put_object(Bucket="kept", Key=key, Body=body)
    return s3, bodies


def check(server, bodies):
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE))
    for key, body in bodies.items():
        assert body_of(s3, "kept", key) == body


def test_a_lost_block_index_can_be_repaired_with_the_printed_command(new_server):
    server = new_server()
    _, bodies = filled(server)
    assert server.stop() == 0
    blocks = server.data / "blocks"
    (blocks / "index.redb").unlink()
    text = refused(server)
    assert f"trioxide repair index --disk {blocks} --yes" in text, text
    repair(server, "index", "--disk", blocks, "--yes")
    check(server, bodies)


def test_a_server_does_not_start_if_a_container_is_missing(new_server):
    server = new_server()
    _, bodies = filled(server)
    assert server.stop() == 0
    files = sorted((server.data / "blocks" / "containers").glob("*.data"))
    aside = server.data.parent / "aside"
    shutil.move(files[0], aside)
    assert files[0].name in refused(server)
    shutil.move(aside, files[0])
    check(server, bodies)


def test_an_empty_folder_replaces_a_used_disk_only_after_confirmation(new_server):
    server = new_server()
    _, bodies = filled(server)
    assert server.stop() == 0
    blocks, aside = server.data / "blocks", server.data.parent / "aside"
    shutil.move(blocks, aside)
    blocks.mkdir()
    text = refused(server)
    assert f"trioxide repair disk --disk {blocks} --yes" in text, text
    assert not any(blocks.iterdir()), "the directory was changed"
    blocks.rmdir()
    shutil.move(aside, blocks)
    check(server, bodies)
    assert server.stop() == 0
    shutil.rmtree(blocks)
    blocks.mkdir()
    repair(server, "disk", "--disk", blocks, "--yes")
    server.start().wait_ready()
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.put_object(Bucket="kept", Key="new", Body=b"new" * 2000)
    assert body_of(s3, "kept", "new") == b"new" * 2000
    with pytest.raises(ClientError):
        body_of(s3, "kept", "k0")
    problems = server.admin_command("status").stdout
    assert re.search("(container has|containers have) no replica", problems), problems


def test_a_lost_seal_key_is_not_replaced_by_a_new_one(new_server):
    server = new_server()
    server.start().wait_ready()
    assert server.stop() == 0
    key, aside = server.data / "seal.key", server.data.parent / "seal.key"
    shutil.move(key, aside)
    assert "backup" in refused(server)
    assert not key.exists()
    shutil.move(aside, key)
    server.start().wait_ready()


def test_a_data_folder_that_must_exist_is_not_created(new_server):
    server = new_server(config="data_must_exist = true")
    assert "data_must_exist" in refused(server)
    assert not server.data.exists()


@can_mount
@pytest.mark.skipif(not os.path.isfile("/etc/fstab"), reason="the machine has no /etc/fstab")
def test_no_store_is_created_in_an_unmounted_folder(new_server):
    server = new_server()
    fstab = server.data.parent / "fstab"
    fstab.write_text(f"UUID=0-0 {server.data.parent}/disk xfs defaults,nofail 0 2\n")
    data = server.data.parent / "disk" / "data"
    server.command[server.command.index("--data") + 1] = str(data)
    command = server.command
    mounted(server, f"mount --bind {fstab} /etc/fstab")
    assert "which is listed in /etc/fstab" in refused(server)
    assert not data.exists()
    server.command = command
    mounted(
        server,
        f"mkdir -p {data.parent}; mount --bind {fstab} /etc/fstab; mount -t tmpfs none {data.parent}",
    )
    server.start().wait_ready()


def test_a_server_works_without_one_of_its_disks_and_reports_it(new_server, tmp_path):
    disks = [tmp_path / "one", tmp_path / "two"]
    server = new_server(config=f'[datanode]\ndisks = ["{disks[0]}", "{disks[1]}"]\n')
    server.start().wait_ready()
    assert server.stop() == 0
    aside = tmp_path / "aside"
    shutil.move(disks[1] / "identity", aside)
    server.start().wait_ready()
    status = server.admin_command("status").stdout
    assert f"disk {disks[1]} of datanode local is out of service" in status, status
    assert server.stop() == 0
    shutil.move(aside, disks[1] / "identity")
    server.start().wait_ready()
    assert "out of service" not in server.admin_command("status").stdout


def put_is_refused(s3, key="last", body=bytes(MIB)):
    """Returns whether a write fails because the storage is full. The client must not be configured
    to retry."""
    try:
        s3.put_object(Bucket="full", Key=key, Body=body)
        return False
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 507, error
        assert error.response["ResponseMetadata"]["RetryAttempts"] == 0
        assert error.response["Error"]["Code"] == "StorageFull"
        return True


@can_mount
def test_a_full_disk_accepts_writes_again_soon_after_deletes(new_server):
    """The disk has 300 MiB for blocks, namespace and logs."""
    server = mounted(new_server(), 'mkdir -p "$1"; mount -t tmpfs -o size=300m none "$1"')
    server.start().wait_ready()
    # By default, SDKs retry after a 503.
    s3 = boto(server.endpoint, keys_of(ALICE), retries=4)
    s3.create_bucket(Bucket="full")
    count = 0
    while not put_is_refused(s3, f"k{count}", bytes([count % 256]) * MIB):
        count += 1
        assert count < 300
    assert count > 100, "the disk was full too early"
    status = server.admin_command("status").stdout
    assert "the storage is full" in status and "free" in status, status
    assert "the storage is full" in server.log.read_text()
    assert body_of(s3, "full", "k0") == bytes(MIB)
    for n in range(count // 2):
        s3.delete_object(Bucket="full", Key=f"k{n}")
    began = time.monotonic()
    wait_until(lambda: not put_is_refused(s3), 60, "the server accepts writes again")
    # On an idle machine, this takes five seconds.
    assert time.monotonic() - began < 10
    assert body_of(s3, "full", f"k{count - 1}") == bytes([(count - 1) % 256]) * MIB


def test_a_full_server_starts_at_once_and_accepts_writes_when_it_has_space(new_server):
    server = new_server()
    plain = server.config.read_text()
    s3, bodies = filled(server, objects=2)
    s3.create_bucket(Bucket="full")
    assert server.stop() == 0
    # Simulate a full disk: all its space is reserved.
    server.config.write_text(plain + '\n[datanode]\nreserve = "1000TiB"\n')
    began = time.monotonic()
    check(server, bodies)
    assert time.monotonic() - began < 8, "the server waited for free space"
    s3 = boto(server.endpoint, keys_of(ALICE))
    assert put_is_refused(s3)
    assert put_is_refused(s3, body=bytes(9 * MIB))
    assert server.stop() == 0
    server.config.write_text(plain)
    server.start().wait_ready()
    assert not put_is_refused(boto(server.endpoint, keys_of(ALICE)))
