"""Wrong clocks: no data is lost or deleted early, and the service recovers as soon as the clocks
are right again."""

import base64
import datetime
import hashlib
import json
import time

import pytest

from cluster import Cluster
from conftest import keys_of
from harness.clients import boto
from harness.faults import Faults
from harness.server import ALICE, binary, wait_until
from harness.sigv4 import Signer, now
from harness.wire import Request, exchange

HOUR = 3600


class TravelingClient:
    """A client with the same clock skew as the server, which refuses requests if the clocks differ
    too much."""

    def __init__(self, server, faults, keys=keys_of(ALICE)):
        self.server, self.faults, self.signer = server, faults, Signer(*keys)

    def send(self, method, path, query="", headers=(), body=b""):
        moment = now() + datetime.timedelta(seconds=self.faults.clock_offset)
        request = Request(method, path, query=query, headers=list(headers), body=body)
        return exchange(
            self.server.endpoint, self.signer.sign(request, self.server.endpoint, moment=moment)
        )

    def status(self, *request, **more):
        return self.send(*request, **more).status


def lock_until(seconds):
    """Returns headers that lock a new version in COMPLIANCE mode for this many seconds of real
    time."""
    until = now() + datetime.timedelta(seconds=seconds)
    return [
        ("x-amz-object-lock-mode", "COMPLIANCE"),
        ("x-amz-object-lock-retain-until-date", f"{until:%Y-%m-%dT%H:%M:%SZ}"),
    ]


RULE = {"ID": "r", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 1}}


@pytest.fixture
def clock(tmp_path):
    return Faults(tmp_path / "clock")


def test_a_server_works_with_a_wrong_clock_and_after_it_is_corrected(new_server, clock):
    server = new_server(env=clock.env)
    server.start().wait_ready()
    client, body = TravelingClient(server, clock), b"x" * 300_000
    assert client.status("PUT", "/bucket") == 200
    written = {}

    def serves():
        """Writes another object, and returns whether all objects can be read."""
        assert client.status("PUT", f"/bucket/{len(written)}", body=body) == 200
        written[len(written)] = body
        return all(client.send("GET", f"/bucket/{name}").body == body for name in written)

    assert serves()
    for hours, restarts in ((49, False), (-49, False), (25, True), (1, False), (49, True)):
        if restarts:
            server.kill()
        clock.clock_offset = hours * HOUR
        server.start().wait_ready()
        # Give the server time to rotate the keys that sign block tokens.
        time.sleep(1)
        assert serves(), f"{hours} h"
        clock.clock_offset = 0
        assert serves(), f"after {hours} h"
    server.kill()
    server.start().wait_ready()
    assert serves()


def test_a_clock_jump_ends_no_lock_and_expires_no_object(new_server, clock, monkeypatch):
    server = new_server(env=clock.env, config='[om]\nlifecycle_every = "500ms"\n')
    server.start().wait_ready()
    client = TravelingClient(server, clock)
    assert (
        client.status("PUT", "/locked", headers=[("x-amz-bucket-object-lock-enabled", "true")])
        == 200
    )
    checksum = ("content-md5", base64.b64encode(hashlib.md5(b"kept").digest()).decode())
    version = client.send(
        "PUT", "/locked/k", headers=[*lock_until(HOUR), checksum], body=b"kept"
    ).header("x-amz-version-id")
    assert client.status("PUT", "/expiring") == 200
    assert client.status("PUT", "/expiring/k", body=b"young") == 200
    boto(server.endpoint, keys_of(ALICE)).put_bucket_lifecycle_configuration(
        Bucket="expiring", LifecycleConfiguration={"Rules": [RULE]}
    )
    # `trioxide admin` must see the same time as the server.
    for name, value in clock.env.items():
        monkeypatch.setenv(name, value)

    def problems():
        return [
            problem
            for problem in json.loads(server.admin_command("status").stdout)["problems"]
            if "clock" in problem
        ]

    def all_is_there():
        deletion = ("DELETE", "/locked/k")
        return (
            client.status(*deletion, query=f"versionId={version}") == 403
            and client.status("GET", "/expiring/k") == 200
        )

    assert problems() == []
    clock.clock_offset = 49 * HOUR
    time.sleep(1.5)
    assert all_is_there() and "176400.0 s ahead" in problems()[0]
    # A restart does not make the server trust the clock.
    server.kill()
    server.start().wait_ready()
    time.sleep(1.5)
    assert all_is_there() and len(problems()) == 1
    clock.clock_offset = 0
    assert all_is_there() and problems() == []

    clock.clock_offset = 49 * HOUR
    server.admin_command("om", "confirm-clock")
    assert client.status("DELETE", "/locked/k", query=f"versionId={version}") == 204
    wait_until(lambda: client.status("GET", "/expiring/k") == 404, 20, "the object expires")


@pytest.mark.cluster
@pytest.mark.timeout(600)
@pytest.mark.xdist_group("cluster")
def test_a_cluster_works_with_a_wrong_clock(tmp_path):
    cluster = Cluster(tmp_path, binary())
    cluster.create(gateway=1, free_ports=True)
    clocks = {}
    for name in cluster.names():
        clocks[name] = Faults(tmp_path / f"clock-{name}")
        cluster.process(name).env.update(clocks[name].env)
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        s3 = boto(cluster.s3_urls()[0], cluster.keys)
        s3.create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
        until = now() + datetime.timedelta(minutes=30)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
        version = s3.put_object(Bucket="bucket", Key="locked", Body=b"kept", **lock)["VersionId"]
        body, written = b"x" * 200_000, []

        def serves():
            key = f"k{len(written)}"
            s3.put_object(Bucket="bucket", Key=key, Body=body)
            written.append(key)
            assert all(
                s3.get_object(Bucket="bucket", Key=key)["Body"].read() == body for key in written
            )
            with pytest.raises(s3.exceptions.ClientError, match="AccessDenied"):
                s3.delete_object(Bucket="bucket", Key="locked", VersionId=version)

        def clock_problems():
            return [
                problem for problem in cluster.admin("status")["problems"] if "clock" in problem
            ]

        # Wait until each process has read the clocks of two others.
        time.sleep(3)
        serves()
        assert clock_problems() == []
        for role, seconds in (
            ("om", 400),
            ("om", -HOUR),
            ("scm", 49 * HOUR),
            ("datanode", -HOUR),
            ("gateway", 49 * HOUR),
        ):
            name = (
                cluster.names(role)[0]
                if role in ("datanode", "gateway")
                else cluster.wait_leader(role)
            )
            clocks[name].clock_offset = seconds
            serves()
            wait_until(clock_problems, 10, f"the clock of {name} is reported")
            assert len(clock_problems()) == 1, clock_problems()
            serves()
            clocks[name].clock_offset = 0
            wait_until(lambda: not clock_problems(), 10, f"the clock of {name} is right")

        # These processes share a machine whose clock is wrong. Each of them must detect that the
        # clocks of the other machines are right.
        machine = ("om1", "scm1", "dn1")
        for name in machine:
            clocks[name].clock_offset = 49 * HOUR
        wait_until(lambda: len(clock_problems()) == 3, 10, "all three clocks are reported")
        serves()
        for name in machine:
            clocks[name].clock_offset = 0
        wait_until(lambda: not clock_problems(), 10, "the clocks are right")

        # All clocks are wrong at once, for example because their NTP server is wrong. The cluster
        # cannot detect this, but it must not lose anything.
        for hours in (49, -49):
            for clock in clocks.values():
                clock.clock_offset = hours * HOUR
            time.sleep(5)
            for clock in clocks.values():
                clock.clock_offset = 0
            right = time.monotonic()

            def answers():
                try:
                    s3.put_object(Bucket="bucket", Key="after", Body=body)
                    return True
                except s3.exceptions.ClientError:
                    return False

            wait_until(answers, 30, "the cluster accepts writes again")
            assert time.monotonic() - right < 5
            serves()
    finally:
        for name in cluster.names():
            cluster.process(name).kill()
