"""Servers and clients for the tests.

Each pytest worker starts one server on free ports and uses it for the whole run. Each test creates
its own bucket, so tests do not affect each other and nothing needs to be cleaned up. A test that
kills or configures a server starts its own with `new_server`.
"""

import itertools
import os
import shutil

import pytest

from drills.record import Record
from harness.clients import boto
from harness.server import ALICE, BOB, ROOT_KEYS, Server, binary
from harness.sigv4 import Signer
from harness.webhook import Receiver
from harness.wire import exchange

_numbers = itertools.count(1)

# The suite's server accepts buckets as subdomains of this name.
DOMAIN = "s3.suite.example"


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    server = Server(
        tmp_path_factory.mktemp("server"), config=f'[gateway]\ndomains = ["{DOMAIN}"]\n'
    )
    server.start().wait_ready()
    yield server
    server.stop_cleanly()


@pytest.fixture
def new_server(tmp_path):
    """Creates servers, which are killed after the test. Then their data directories are deleted."""
    made = []

    def make(**options):
        server = Server(tmp_path / f"server-{len(made)}", **options)
        made.append(server)
        return server

    yield make
    for server in made:
        server.kill()
        shutil.rmtree(server.data, ignore_errors=True)


@pytest.fixture
def record(tmp_path):
    """The record of a drill, which also checks its histories."""
    return Record(tmp_path / "record", binary())


@pytest.fixture(scope="module")
def receiver():
    receiver = Receiver().start()
    yield receiver
    receiver.stop()


def keys_of(user):
    return user.access_key, user.secret_key


@pytest.fixture(scope="session")
def iam(server):
    """Alice's IAM client for the S3 endpoint."""
    return boto(server.endpoint, keys_of(ALICE), service="iam")


@pytest.fixture
def user(iam):
    """A new user in Alice's account, as a name and a key pair."""
    name = new_name("user")
    iam.create_user(UserName=name, Path="/suite/")
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    return name, (pair["AccessKeyId"], pair["SecretAccessKey"])


@pytest.fixture(scope="session")
def s3(server):
    """Alice's S3 client."""
    return boto(server.endpoint, keys_of(ALICE))


@pytest.fixture(scope="session")
def bobs(server):
    return boto(server.endpoint, keys_of(BOB))


@pytest.fixture(scope="session")
def root(server):
    return boto(server.endpoint, ROOT_KEYS)


@pytest.fixture(scope="session")
def signer():
    return Signer(*keys_of(ALICE))


def new_name(word="bucket"):
    return f"{word}-{os.environ.get('PYTEST_XDIST_WORKER', 'main')}-{os.getpid()}-{next(_numbers)}"


@pytest.fixture
def bucket(s3):
    """A new bucket that Alice owns."""
    name = new_name()
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def send(server, signer):
    """Signs a request as Alice and sends it on a new connection."""

    def send(request, **signing):
        return exchange(server.endpoint, signer.sign(request, server.endpoint, **signing))

    return send
