"""The container image: its contents, and servers configured only through environment variables."""

import json
import time

import pytest
import yaml
from botocore.exceptions import ClientError

from conftest import KEYS, VERSION, aws, wait_for
from harness.clients import boto
from harness.pages import blocks
from harness.server import ROOT, binary, free_port, http_get
from harness.wire import Request, exchange

PAGE = ROOT / "docs/containers.md"
MAX_BYTES = 60_000_000
# Maximum time in seconds from the start of a container until aws-cli has stored and read an object.
MAX_SECONDS = 3
MINIO_KEYS = ("minioadmin", "minioadmin")


@pytest.mark.skipif(binary().stat().st_size > 2 * MAX_BYTES, reason="the binary is a debug build")
def test_the_image_is_small(podman, image):
    assert podman.inspect("image", image)["Size"] < MAX_BYTES


def test_the_image_has_labels_a_health_check_and_a_user_without_privileges(podman, image):
    shown = podman.inspect("image", image)
    assert shown["Config"]["User"] == "1000:1000"
    assert (
        set(shown["Config"]["ExposedPorts"]) == {"9878/tcp", "9888/tcp", "19878/tcp"}
        and "/data" in shown["Config"]["Volumes"]
    )
    assert shown["Labels"]["org.opencontainers.image.version"] == VERSION
    assert shown["Healthcheck"]["Test"] == ["CMD", "/usr/bin/trioxide", "health"]


def test_the_image_lists_the_software_in_it(podman, start, tmp_path):
    container = start(wait=False, command=["token"])
    podman.run("cp", f"{container.id}:/usr/share/doc/trioxide", tmp_path)
    document = json.loads((tmp_path / "trioxide/sbom.cdx.json").read_text())
    program, components = document["metadata"]["component"], document["components"]
    assert (document["bomFormat"], program["name"]) == ("CycloneDX", "trioxide")
    names = {component["name"] for component in components}
    assert {"openraft", "tokio", "gateway"} <= names and "bench" not in names
    assert any(name.startswith("libc.") for name in names), "the image has the C library"
    assert all(component["hashes"] for component in components if "purl" in component)
    known = {component["bom-ref"] for component in [program, *components]}
    assert {entry["ref"] for entry in document["dependencies"]} <= known
    assert {ref for entry in document["dependencies"] for ref in entry["dependsOn"]} <= known
    assert "Apache License" in (tmp_path / "trioxide/LICENSE").read_text()


def test_variables_alone_configure_a_server_within_seconds(start, root_keys):
    container = start(root_keys | {"TRIOXIDE_BUCKETS": "photos,downloads:public-read"})
    aws(container.endpoint, "s3", "cp", "-", "s3://photos/cat", text="meow")
    elapsed = time.monotonic() - container.started
    assert aws(container.endpoint, "s3", "cp", "s3://photos/cat", "-") == "meow"
    aws(container.endpoint, "s3", "cp", "-", "s3://downloads/file", text="for everyone")
    assert http_get(container.endpoint + "/downloads/file") == (200, b"for everyone")
    assert http_get(container.endpoint + "/photos/cat")[0] == 403
    print(f"aws-cli stored an object {elapsed:.2f} s after `podman run`")
    assert elapsed < MAX_SECONDS


def test_the_variables_of_minio_start_a_server_on_port_9000(start):
    container = start(
        {
            "MINIO_ROOT_USER": MINIO_KEYS[0],
            "MINIO_ROOT_PASSWORD": MINIO_KEYS[1],
            "TRIOXIDE_GATEWAY_S3_ADDR": "0.0.0.0:9000",
        },
        s3_port=9000,
    )
    assert "using MINIO_ROOT_USER and MINIO_ROOT_PASSWORD" in container.log()
    assert http_get(container.endpoint + "/minio/health/live")[0] == 200
    boto(container.endpoint, MINIO_KEYS).create_bucket(Bucket="first")


def test_the_command_of_minio_selects_its_port_and_allows_every_origin(start):
    variables = {"MINIO_ROOT_USER": MINIO_KEYS[0], "MINIO_ROOT_PASSWORD": MINIO_KEYS[1]}
    command = ["server", "/data", "--console-address", ":9001"]
    container = start(variables, command=command, s3_port=9000)
    boto(container.endpoint, MINIO_KEYS).create_bucket(Bucket="first")
    headers = [
        ("host", "minio"),
        ("origin", "http://app"),
        ("access-control-request-method", "PUT"),
    ]
    preflight = exchange(container.endpoint, Request("OPTIONS", "/first/key", headers=headers))
    assert preflight.header("access-control-allow-origin") == "*"


def test_the_addresses_of_the_image_do_not_override_the_configuration(start):
    settings = 'gateway.s3_addr = "0.0.0.0:8333"\nconsole.addr = "off"'
    console = f"127.0.0.1:{free_port()}"
    start({"TRIOXIDE_CONFIG_TOML": settings}, s3_port=8333, options=["-p", f"{console}:9888"])
    assert http_get(f"http://{console}/_console/")[0] is None


def test_there_is_no_default_key_pair_and_the_log_shows_a_new_one(start):
    container = start()
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        boto(container.endpoint, MINIO_KEYS).list_buckets()
    keys = [line.split("=", 1)[1] for line in container.log().splitlines() if "export AWS_" in line]
    boto(container.endpoint, keys).create_bucket(Bucket="first")


def test_the_health_check_reports_whether_the_server_is_ready(podman, start):
    container = start()
    podman.run("healthcheck", "run", container.id)
    unreachable = podman.run(
        "exec", container.id, "trioxide", "health", "--endpoint", "http://127.0.0.1:7", check=False
    )
    assert unreachable.returncode == 1 and "cannot reach http://127.0.0.1:7" in unreachable.stderr


def test_an_invalid_variable_ends_the_container_with_a_message(start):
    container = start({"MINIO_ROOT_USER": "minioadmin", "MINIO_ROOT_PASSWORD": "short"}, wait=False)
    assert container.wait_exited() == 2
    assert "secret key: must have 8 to 256 visible ASCII characters" in container.log()


def test_all_state_is_in_the_volume(podman, start, root_keys):
    options = [
        "--read-only",
        "--read-only-tmpfs=false",
        "--cap-drop",
        "all",
        "--volume",
        "kept:/data",
    ]
    first = start(root_keys, options=options)
    boto(first.endpoint, KEYS).create_bucket(Bucket="photos")
    podman.run("stop", "--time", "60", first.id)
    assert first.wait_exited() == 0, first.log()
    second = start(root_keys, options=options)
    boto(second.endpoint, KEYS).head_bucket(Bucket="photos")


def test_the_commands_in_the_documentation_work_as_printed(podman, image):
    port, name = free_port(), "documented"
    script = "\n".join(blocks(PAGE, "bash"))
    script = script.replace("make image\n", "").replace("--name trioxide", f"--name {name}")
    script = script.replace("127.0.0.1:9878", f"127.0.0.1:{port}").replace(
        "127.0.0.1:9888", f"127.0.0.1:{free_port()}"
    )
    try:
        podman.run(
            "-euo",
            "pipefail",
            "-c",
            f"cd {ROOT}\n{script}\naws s3 ls s3://photos/README.md",
            program="bash",
        )
    finally:
        podman.run("rm", "--force", "--volumes", "--time", "0", name)


def test_the_compose_example_in_the_documentation_has_a_valid_configuration(start):
    example = next(text for text in blocks(PAGE, "yaml") if "services:" in text)
    services = yaml.safe_load(example)["services"]
    server, uploader = (services[name]["environment"] for name in ("trioxide", "uploader"))
    secret = "secret-of-the-uploader"
    container = start(server | {"UPLOADER_SECRET": secret})
    boto(container.endpoint, (uploader["AWS_ACCESS_KEY_ID"], secret)).put_object(
        Bucket="uploads", Key="k", Body=b"x"
    )


def test_the_compose_file_starts_a_server_and_keeps_its_data(compose):
    compose("up", "--detach")
    wait_for(compose.endpoint)
    aws(compose.endpoint, "s3", "cp", "-", "s3://photos/cat", text="meow")
    compose("down")
    assert http_get(compose.endpoint)[0] is None
    compose("up", "--detach")
    wait_for(compose.endpoint)
    assert aws(compose.endpoint, "s3", "cp", "s3://photos/cat", "-") == "meow"


def test_the_console_is_published_and_answers_only_signed_requests(compose):
    compose("up", "--detach")
    wait_for(compose.endpoint)
    status, page = http_get(compose.console + "/_console/")
    assert status == 200 and b"Trioxide" in page
    # Some port forwarders connect from inside the container, so requests appear to be local.
    for path in (
        "/photos",
        "/_console/api/metrics",
        "/_console/api/secret",
        "/_console/api/admin/v1/status",
    ):
        assert http_get(compose.console + path)[0] == 403, path
