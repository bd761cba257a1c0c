"""Fixtures: a server for all tests, the clients that use it, and a new directory for each test.

The clients are the released jars of Apache Ozone. `Driver.java` runs their commands in one process
for each release.
"""

import itertools

import pytest

from harness.clients import boto
from harness.server import ROOT_KEYS, OzoneServer
from ozone import SERVICE, Client, Driver, settings, write_token

_numbers = itertools.count(1)


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    server = OzoneServer(tmp_path_factory.mktemp("server"))
    server.start().wait_ready()
    yield server
    server.stop_cleanly()


@pytest.fixture(scope="session")
def driver(tmp_path_factory):
    """Factory that returns a driver by name, starting it on first use."""
    folder, drivers = tmp_path_factory.mktemp("java"), {}

    def get(name):
        if name not in drivers:
            drivers[name] = Driver(name, folder / f"{name}.log")
        return drivers[name]

    yield get
    for driver in drivers.values():
        driver.stop()


@pytest.fixture(scope="session")
def login(server, driver, tmp_path_factory):
    """Returns a client that has logged in with the token of a key pair."""
    folder = tmp_path_factory.mktemp("tokens")

    def log_in(keys, release="2.2.0"):
        token = write_token(
            server.binary, keys, [server.rpc], folder / f"{keys[0]}-{next(_numbers)}"
        )
        return Client(driver, settings([server.rpc]), release, token=token)

    return log_in


@pytest.fixture(scope="session")
def admin(clients):
    """The administrator's client for the newest release."""
    return clients["2.2.0"]


@pytest.fixture(scope="session")
def s3(server):
    """The administrator's S3 client."""
    return boto(server.endpoint, ROOT_KEYS)


def new_name(word="bucket"):
    return f"{word}-{next(_numbers)}"


@pytest.fixture(scope="session")
def buckets(admin, s3):
    """The volume's buckets by layout: one with directories, and one that an S3 client has created."""
    admin.sh("bucket", "create", "--layout", "fso", "/s3v/directories")
    s3.create_bucket(Bucket="flat")
    return {"fso": "directories", "flat": "flat"}


class Place:
    """A new directory, accessed by one client release through one URL scheme. `place / "a/b"` is
    the address of a path in it."""

    def __init__(self, client, scheme, bucket, name, local):
        self.client, self.hdfs = client, client.hdfs
        self.bucket, self.name, self.local = bucket, name, local
        self.root = (
            f"ofs://{SERVICE}/s3v/{bucket}" if scheme == "ofs" else f"o3fs://{bucket}.s3v.{SERVICE}"
        )
        self.url = f"{self.root}/{name}"

    def __truediv__(self, path):
        return f"{self.url}/{path}"

    def write(self, path, data):
        """Writes a file with `-put`, which creates its directory if it is missing."""
        if isinstance(data, str):
            data = data.encode()
        (self.local / "source").write_bytes(data)
        parent = path.rpartition("/")[0]
        if parent:
            self.hdfs("-mkdir", "-p", self / parent)
        self.hdfs("-put", self.local / "source", self / path)

    def read(self, path):
        """Reads a file with `-get`."""
        target = self.local / "target"
        target.unlink(missing_ok=True)
        self.hdfs("-get", self / path, target)
        return target.read_bytes()

    def tree(self):
        """Returns all paths in the directory, sorted."""
        return sorted(
            line.removeprefix(self.url + "/")
            for line in self.hdfs("-ls", "-R", "-C", self.url).lines
        )


# Combinations of release, URL scheme and bucket layout. Each release is tested with both schemes and
# both layouts.
WAYS = [
    ("2.2.0", "ofs", "fso"),
    ("2.2.0", "o3fs", "flat"),
    ("1.4.1", "ofs", "fso"),
    ("1.4.1", "o3fs", "flat"),
]


@pytest.fixture(scope="session")
def clients(login):
    """The administrator's clients, one for each release."""
    return {release: login(ROOT_KEYS, release) for release in ("2.2.0", "1.4.1")}


@pytest.fixture(params=WAYS, ids="-".join)
def place(request, clients, buckets, tmp_path):
    release, scheme, layout = request.param
    # With o3fs, release 2.2.0 refuses to move `/a/b` to the trash, because it mistakes `b` for a
    # bucket name. To avoid this, test directories are not created directly under the root.
    place = Place(clients[release], scheme, buckets[layout], f"tests/{new_name('test')}", tmp_path)
    place.hdfs("-mkdir", "-p", place.url)
    return place
