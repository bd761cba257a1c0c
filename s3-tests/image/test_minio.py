"""Compose files that were written for MinIO also work with Trioxide, whichever way they start the
server and its client."""

import subprocess

import pytest
from botocore import UNSIGNED

from conftest import aws
from containers import Container
from harness.clients import boto, environment
from harness.pages import blocks
from harness.server import ROOT, ROOT_KEYS, Server, free_port
from harness.tools import needs

PAGE = ROOT / "docs/from-minio.md"
KEYS = ("minioadmin", "miniosecret")
NEW_KEYS = {"MINIO_ROOT_USER": KEYS[0], "MINIO_ROOT_PASSWORD": KEYS[1]}
OLD_KEYS = {"MINIO_ACCESS_KEY": KEYS[0], "MINIO_SECRET_KEY": KEYS[1]}


@pytest.fixture
def start(podman, minio_images):
    started = []

    def run(variables, command, entrypoint=None, port=9000, options=()):
        options = [*options, *(("--entrypoint", entrypoint) if entrypoint else ())]
        container = Container(
            podman,
            minio_images[0],
            free_port(),
            variables,
            options=options,
            command=command,
            s3_port=port,
        )
        started.append(container)
        container.wait_ready()
        return container

    yield run
    for container in started:
        podman.run("rm", "--force", "--volumes", "--time", "0", container.id)


@pytest.mark.parametrize(
    "variables, entrypoint, command, health, buckets",
    [
        (
            NEW_KEYS,
            None,
            ["server", "/data", "--console-address", ":9001"],
            ["mc", "ready", "local"],
            [],
        ),
        (
            OLD_KEYS,
            None,
            ["minio", "server", "/minio_data"],
            ["curl", "-f", "http://localhost:9000/minio/health/live"],
            [],
        ),
        (
            NEW_KEYS,
            "sh",
            ["-c", "mkdir -p /data/one /data/two && minio server --address ':9000' /data"],
            ["mc", "ready", "local"],
            ["one", "two"],
        ),
        (
            OLD_KEYS,
            "sh",
            ["-euc", "mkdir -p /data/one && /opt/bin/minio server /data"],
            ["timeout", "5s", "bash", "-c", ":> /dev/tcp/127.0.0.1/9000"],
            ["one"],
        ),
    ],
    ids=["arguments", "program", "folders", "old-path"],
)
def test_the_server_starts_with_the_command_and_health_check_of_minio(
    podman, start, variables, entrypoint, command, health, buckets
):
    container = start(variables, command, entrypoint)
    podman.run("exec", container.id, *health)
    # MinIO accepts every region.
    s3 = boto(container.endpoint, KEYS, region="auto")
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == buckets
    s3.create_bucket(Bucket="photos")
    aws(container.endpoint, "s3", "cp", "-", "s3://photos/cat", text="meow", keys=KEYS)
    assert s3.get_object(Bucket="photos", Key="cat")["Body"].read() == b"meow"


def test_the_log_names_what_was_ignored(start):
    container = start(
        NEW_KEYS | {"MINIO_BROWSER": "off"}, ["server", "/data", "--console-address", ":9001"]
    )
    lines = [line for line in container.log().splitlines() if "MinIO-style arguments" in line]
    assert len(lines) == 1 and lines[0].endswith("S3 on 0.0.0.0:9000; ignored: MINIO_BROWSER")


def test_a_second_container_prepares_buckets_with_mc(podman, minio_images, start):
    podman.run("network", "create", "minio")
    try:
        container = start(
            NEW_KEYS,
            ["server", "/data"],
            options=["--network", "minio", "--network-alias", "minio"],
        )
        s3 = boto(container.endpoint, KEYS)
        host = f"http://{KEYS[0]}:{KEYS[1]}@minio:9000"
        podman.run(
            "run",
            "--rm",
            "--network",
            "minio",
            "--env",
            f"MC_HOST_store={host}",
            minio_images[1],
            "mb",
            "store/plain",
        )
        script = f"""
            until mc alias set store http://minio:9000 {" ".join(KEYS)}; do sleep 1; done
            mc mb --ignore-existing store/plain store/downloads store/public
            mc anonymous set download store/downloads
            mc anonymous set public store/public
            mc version enable store/plain
        """
        podman.run(
            "run",
            "--rm",
            "--network",
            "minio",
            "--entrypoint",
            "/bin/sh",
            minio_images[1],
            "-ec",
            script,
        )
        s3.put_object(Bucket="downloads", Key="file", Body=b"x")
        anyone = boto(container.endpoint, (None, None), signature_version=UNSIGNED)
        assert anyone.get_object(Bucket="downloads", Key="file")["Body"].read() == b"x"
        anyone.put_object(Bucket="public", Key="file", Body=b"y")
        assert s3.get_bucket_versioning(Bucket="plain")["Status"] == "Enabled"
        remove = ["mc", "rm", "--recursive", "--force", "store/downloads"]
        podman.run(
            "run",
            "--rm",
            "--network",
            "minio",
            "--env",
            f"MC_HOST_store={host}",
            "--entrypoint",
            "",
            minio_images[1],
            *remove,
        )
        assert "Contents" not in s3.list_objects_v2(Bucket="downloads")
    finally:
        podman.run("network", "rm", "--force", "--time", "0", "minio")


def test_data_of_minio_is_not_overwritten(podman, minio_images):
    command = "mkdir -p /data/.minio.sys && minio server /data"
    done = podman.run(
        "run", "--rm", "--entrypoint", "sh", minio_images[0], "-c", command, check=False
    )
    assert done.returncode != 0 and "contains MinIO data" in done.stderr


@needs("rclone")
def test_the_commands_in_the_documentation_copy_all_objects(tmp_path):
    old, new = (Server(tmp_path / name).start().wait_ready() for name in ("old", "new"))
    try:
        s3 = boto(old.endpoint, ROOT_KEYS)
        s3.create_bucket(Bucket="photos")
        s3.put_object(
            Bucket="photos",
            Key="a/cat",
            Body=b"meow",
            Metadata={"by": "ada"},
            ContentType="text/plain",
        )
        script = "\n".join(text for text in blocks(PAGE, "bash") if "rclone" in text.lower())
        script = script.replace("http://old.example.com:9000", old.endpoint).replace(
            "http://127.0.0.1:9878", new.endpoint
        )
        env = environment(new.endpoint, ROOT_KEYS)
        env |= {"OLD_ACCESS_KEY": ROOT_KEYS[0], "OLD_SECRET_KEY": ROOT_KEYS[1]}
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            env=env,
            capture_output=True,
            text=True,
            timeout=120,
        )
        assert done.returncode == 0, done.stderr
        copy = boto(new.endpoint, ROOT_KEYS).get_object(Bucket="photos", Key="a/cat")
        # rclone adds the times of the original.
        del copy["Metadata"]["btime"], copy["Metadata"]["mtime"]
        assert (copy["Body"].read(), copy["Metadata"], copy["ContentType"]) == (
            b"meow",
            {"by": "ada"},
            "text/plain",
        )
    finally:
        old.stop()
        new.stop()
