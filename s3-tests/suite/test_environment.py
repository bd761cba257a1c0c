"""Servers configured through environment variables, as in containers, and their health checks."""

import json
import subprocess
import time

import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, ROOT_KEYS
from harness.wire import Request, exchange
from processes import http_get, wait_until
from support import body_of, refused


@pytest.fixture
def run(new_server):
    """Starts a server without a configuration file."""

    def start(env, ready=True):
        server = new_server(users=())
        server.command = [
            word for word in server.command if word not in ("--config", str(server.config))
        ]
        server.env = env
        server.start()
        return server.wait_ready() if ready else server

    return start


def with_root(**variables):
    return {
        "TRIOXIDE_ROOT_ACCESS_KEY": ROOT_KEYS[0],
        "TRIOXIDE_ROOT_SECRET_KEY": ROOT_KEYS[1],
        **variables,
    }


def restart(server):
    assert server.stop() == 0
    server.start().wait_ready()


def test_buckets_are_created_and_may_be_public(run):
    server = run(with_root(TRIOXIDE_BUCKETS="photos, downloads:public-read"))
    s3 = boto(server.endpoint, ROOT_KEYS)
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["downloads", "photos"]
    for bucket, status in (("downloads", 200), ("photos", 403)):
        s3.put_object(Bucket=bucket, Key="a/b", Body=b"x")
        assert http_get(f"{server.endpoint}/{bucket}/a/b")[0] == status
        assert http_get(f"{server.endpoint}/{bucket}")[0] == status
        written = exchange(
            server.endpoint,
            Request("PUT", f"/{bucket}/a/b", headers=[("host", "h"), ("content-length", "0")]),
        )
        assert (written.status, written.code) == (403, "AccessDenied")
    assert s3.get_bucket_policy_status(Bucket="downloads")["PolicyStatus"]["IsPublic"]

    # A restart does not overwrite a policy that the administrator has changed.
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::downloads/a/*",
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    s3.put_bucket_policy(Bucket="downloads", Policy=policy)
    restart(server)
    assert s3.get_bucket_policy(Bucket="downloads")["Policy"] == policy


def test_a_bucket_that_blocks_public_access_stays_private(run):
    server = run(with_root(TRIOXIDE_BUCKETS="downloads"))
    s3 = boto(server.endpoint, ROOT_KEYS)
    s3.put_public_access_block(
        Bucket="downloads", PublicAccessBlockConfiguration={"BlockPublicPolicy": True}
    )
    server.env["TRIOXIDE_BUCKETS"] = "downloads:public-read"
    restart(server)
    assert http_get(f"{server.endpoint}/downloads")[0] == 403
    problems = json.loads(server.admin_command("status").stdout)["problems"]
    assert (
        len(problems) == 1 and 'bucket "downloads": cannot enable public read access' in problems[0]
    ), problems


def test_the_variables_of_minio_set_the_root_key_pair(run):
    keys = ("minioadmin", "12345678")
    server = run({"MINIO_ROOT_USER": keys[0], "MINIO_ROOT_PASSWORD": keys[1]})
    boto(server.endpoint, keys).create_bucket(Bucket="first")
    log = server.log.read_text()
    assert (
        log.count("MINIO_ROOT_USER") == 1 and "using MINIO_ROOT_USER" in log and keys[1] not in log
    )
    assert server.stop() == 0
    # Trioxide's own variables take precedence.
    server.env = with_root(MINIO_ROOT_USER="other-user", MINIO_ROOT_PASSWORD="other-password")
    server.start().wait_ready()
    boto(server.endpoint, ROOT_KEYS).head_bucket(Bucket="first")
    with refused("InvalidAccessKeyId", 403):
        boto(server.endpoint, ("other-user", "other-password")).list_buckets()
    assert "ignoring MINIO_ROOT_USER and MINIO_ROOT_PASSWORD" in server.log.read_text()


@pytest.mark.parametrize(
    "env, problem",
    [
        (
            {"MINIO_ROOT_USER": "minioadmin", "MINIO_ROOT_PASSWORD": "short"},
            "secret key: must have 8 to 256 visible",
        ),
        ({"MINIO_ROOT_USER": "minioadmin"}, "MINIO_ROOT_PASSWORD is missing"),
        (
            {"TRIOXIDE_BUCKETS": "photos:public"},
            "TRIOXIDE_BUCKETS: unknown variant `public`, expected `public-read`",
        ),
        ({"TRIOXIDE_GATEWAY_S3_ADDR": "9000"}, "TRIOXIDE_GATEWAY_S3_ADDR: "),
    ],
)
def test_an_invalid_variable_prevents_the_start(run, env, problem):
    server = run(env, ready=False)
    wait_until(lambda: not server.alive(), 30, "the server exits")
    assert problem in server.log.read_text() and not server.data.exists()


def test_variables_of_kubernetes_are_ignored_and_unknown_ones_cause_a_warning(run):
    """The first three are variables that Kubernetes sets in a pod if there is a service with the
    name `trioxide`."""
    server = run(
        with_root(
            TRIOXIDE_SERVICE_HOST="10.96.0.7",
            TRIOXIDE_PORT="tcp://10.96.0.7:9878",
            TRIOXIDE_PORT_9878_TCP_ADDR="10.96.0.7",
            TRIOXIDE_GATEWAY_REGIO="eu",
        )
    )
    lines = [line for line in server.log.read_text().splitlines() if "environment variable" in line]
    assert len(lines) == 1 and "WARN" in lines[0], lines
    assert (
        "TRIOXIDE_GATEWAY_REGIO: no such setting; did you mean TRIOXIDE_GATEWAY_REGION?" in lines[0]
    )


def test_a_variable_can_contain_the_whole_configuration(run):
    keys = ("ADAACCESSKEY00000001", "adas-secret-1")
    document = f'[[user]]\nid = "ada"\naccess_key = "{keys[0]}"\nsecret_key_env = "ADA_SECRET"\n[[bucket]]\nname = "photos"\nowner = "ada"\n'
    server = run(with_root(TRIOXIDE_CONFIG_TOML=document, ADA_SECRET=keys[1]))
    assert [bucket["Name"] for bucket in boto(server.endpoint, keys).list_buckets()["Buckets"]] == [
        "photos"
    ]


def test_the_health_command_asks_the_listener_of_the_configuration(run):
    server = run(with_root())

    def health(**env):
        done = subprocess.run(
            [server.binary, "health"], env=env, capture_output=True, text=True, timeout=30
        )
        return done.returncode, done.stderr

    address = server.admin.removeprefix("http://").replace("127.0.0.1", "0.0.0.0")
    assert health(TRIOXIDE_ADMIN_ADDR=address) == (0, "")
    assert health(TRIOXIDE_ENDPOINT=server.admin) == (0, "")
    assert server.stop() == 0
    code, message = health(TRIOXIDE_ADMIN_ADDR=address)
    assert code == 1 and f"cannot reach {server.admin}" in message


HEALTH = {
    "/health/live": b"live\n",
    "/health/ready": b"ready\n",
    "/minio/health/live": b"live\n",
    "/minio/health/ready": b"ready\n",
    "/minio/health/cluster": b"ready\n",
}


def test_the_s3_port_answers_health_checks(server):
    for path, body in HEALTH.items():
        assert http_get(server.endpoint + path) == (200, body)
        head = exchange(server.endpoint, Request("HEAD", path, headers=[("host", "h")]))
        assert (head.status, head.body) == (200, b"")


def test_health_checks_hide_no_object(server, s3):
    """Signed requests can read an object that has the same path as a health check. Unsigned
    requests with a slightly different path reach the bucket, too."""
    s3.create_bucket(Bucket="health")
    try:
        s3.put_object(Bucket="health", Key="live", Body=b"an object", ContentType="text/x-object")
        assert body_of(s3, "health", "live") == b"an object"
        assert http_get(
            s3.generate_presigned_url("get_object", Params={"Bucket": "health", "Key": "live"})
        ) == (200, b"an object")
        for path in (
            "/health",
            "/health/live?versionId=null",
            "/health/live/",
            "/health/livee",
            "/minio/health",
        ):
            unsigned = exchange(
                server.endpoint, Request("GET", *path.split("?"), headers=[("host", "h")])
            )
            assert unsigned.code in ("AccessDenied", "NoSuchBucket"), (path, str(unsigned))
        s3.delete_object(Bucket="health", Key="live")
    finally:
        s3.delete_bucket(Bucket="health")


def test_health_checks_are_not_in_the_audit_log(new_server):
    # On a shared server, lines of an earlier test could still be on their way to the log.
    server, last = new_server().start().wait_ready(), new_name()
    for path in HEALTH:
        http_get(server.endpoint + path)
    with refused("NoSuchBucket"):
        boto(server.endpoint, keys_of(ALICE)).list_objects_v2(Bucket=last)

    def lines():
        return [line for line in server.log.read_text().splitlines() if line.startswith("{")]

    wait_until(
        lambda: any(last in line for line in lines()), 30, "the audit log has the last request"
    )
    assert len(lines()) == 1, lines()


def test_mc_waits_for_a_server_that_is_starting(new_server):
    """Many compose files start MinIO's client at the same time as the server."""
    server = new_server()
    address = f"http://{':'.join(ROOT_KEYS)}@{server.endpoint.removeprefix('http://')}"
    mc = subprocess.Popen(
        [server.binary, "mc", "mb", "store/photos"], env={"MC_HOST_store": address, "HOME": "/"}
    )
    time.sleep(1)
    assert mc.poll() is None, "the server is not running yet"
    server.start().wait_ready()
    assert mc.wait(timeout=30) == 0
    assert [
        bucket["Name"] for bucket in boto(server.endpoint, ROOT_KEYS).list_buckets()["Buckets"]
    ] == ["photos"]
