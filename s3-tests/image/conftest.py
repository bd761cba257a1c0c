"""Builds the image once, and starts containers from it."""

import pathlib
import shutil
import subprocess
import sys

import pytest

from containers import Container, Podman
from harness.clients import environment
from harness.server import ROOT, binary, free_port, http_get, wait_until

KEYS = ("IMAGEACCESSKEY000001", "secret/of+the=image-tests")
VERSION = "1.2.3"


@pytest.fixture(scope="session")
def podman(tmp_path_factory):
    podman = Podman(tmp_path_factory.mktemp("podman"))
    yield podman
    podman.remove_all()


@pytest.fixture(scope="session")
def image(podman, tmp_path_factory):
    """Builds the image in the same way as `make image`, and returns its name."""
    context = tmp_path_factory.mktemp("image") / "context"
    subprocess.run(
        [sys.executable, ROOT / "deploy/image/context.py", "--bin", binary(), "--output", context],
        check=True,
    )
    podman.run(
        "build",
        "--format",
        "docker",
        "--layers=false",
        "--build-arg",
        f"VERSION={VERSION}",
        "--file",
        ROOT / "deploy/image/Containerfile",
        "--tag",
        "trioxide",
        context,
        timeout=300,
    )
    shutil.rmtree(context)
    return "trioxide"


@pytest.fixture(scope="session")
def minio_images(podman, image, tmp_path_factory):
    """Builds the images that replace MinIO's, and returns their names."""
    if not shutil.which("busybox"):
        pytest.skip("busybox is missing (Debian: apt install busybox-static)")
    context = tmp_path_factory.mktemp("minio") / "context"
    subprocess.run(
        [sys.executable, ROOT / "deploy/image/minio.py", "--output", context], check=True
    )
    for name in ("minio", "mc"):
        podman.run(
            "build",
            "--format",
            "docker",
            "--layers=false",
            "--target",
            name,
            "--build-arg",
            f"BASE={image}",
            "--file",
            ROOT / "deploy/image/Containerfile.minio",
            "--tag",
            f"{image}:{name}",
            context,
            timeout=300,
        )
    shutil.rmtree(context)
    return f"{image}:minio", f"{image}:mc"


@pytest.fixture
def start(podman, image):
    """Starts containers and waits until they are ready. They are removed after the test."""
    started = []

    def run(variables=None, wait=True, **options):
        container = Container(podman, image, free_port(), variables or {}, **options)
        started.append(container)
        if wait:
            container.wait_ready()
        return container

    yield run
    for container in started:
        podman.run("rm", "--force", "--volumes", "--time", "0", container.id)


@pytest.fixture(scope="session")
def root_keys():
    """Variables that set the administrator's key pair."""
    return {"TRIOXIDE_ROOT_ACCESS_KEY": KEYS[0], "TRIOXIDE_ROOT_SECRET_KEY": KEYS[1]}


@pytest.fixture
def compose(podman, image, root_keys):
    """Runs podman-compose with the file for a single server, which gets free ports."""
    port, console = free_port(), free_port()

    def run(*words):
        podman.run(
            "--file",
            ROOT / "deploy/compose/compose.yaml",
            *words,
            program="podman-compose",
            TRIOXIDE_S3_PORT=str(port),
            TRIOXIDE_CONSOLE_PORT=str(console),
            TRIOXIDE_BUCKETS="photos",
            **root_keys,
        )

    run.endpoint, run.console = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{console}"
    yield run
    run("down", "--volumes")


def wait_for(endpoint):
    wait_until(lambda: http_get(endpoint + "/health/ready")[0] == 200, 60, f"{endpoint} is ready")


def aws(endpoint, *words, text=None, timeout=60, keys=KEYS):
    """Runs aws-cli and returns its output."""
    program = pathlib.Path(sys.executable).parent / "aws"
    done = subprocess.run(
        [program, *words],
        env=environment(endpoint, keys),
        input=text,
        capture_output=True,
        text=True,
        timeout=timeout,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout
