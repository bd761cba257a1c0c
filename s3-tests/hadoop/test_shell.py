"""`ozone sh`: volumes, buckets and their layouts, keys, quotas and ACLs.

For release 1.4.1, `Shell.java` provides the same commands.
"""

import pytest

from conftest import SERVICE, new_name
from harness.server import BOB


@pytest.fixture(params=["2.2.0", "1.4.1"])
def client(request, clients):
    """The administrator's client for each release."""
    return clients[request.param]


@pytest.fixture
def volume(client):
    name = new_name("volume")
    client.sh("volume", "create", f"/{name}")
    return f"/{name}"


def test_volumes_are_created_listed_and_deleted(client, volume):
    name = volume.strip("/")
    assert client.sh("volume", "info", volume).json["name"] == name
    assert name in [entry["name"] for entry in client.sh("volume", "list", "--all", "/").json]
    client.sh("volume", "create", volume, code=255)
    client.sh("bucket", "create", f"{volume}/bucket")
    client.sh("volume", "delete", volume, code=255)
    client.sh("bucket", "delete", f"{volume}/bucket")
    client.sh("volume", "delete", volume)
    client.sh("volume", "info", volume, code=255)


@pytest.mark.parametrize(
    "option, shown",
    [
        ("fso", "FILE_SYSTEM_OPTIMIZED"),
        ("obs", "LEGACY"),
        ("legacy", "LEGACY"),
        (None, "FILE_SYSTEM_OPTIMIZED"),
    ],
)
def test_a_bucket_has_the_requested_layout(client, volume, option, shown):
    client.sh("bucket", "create", *(["--layout", option] if option else []), f"{volume}/bucket")
    info = client.sh("bucket", "info", f"{volume}/bucket").json
    assert (info["name"], info["volumeName"], info["bucketLayout"]) == (
        "bucket",
        volume.strip("/"),
        shown,
    )
    assert [entry["name"] for entry in client.sh("bucket", "list", volume).json] == ["bucket"]


@pytest.mark.parametrize("layout", ["fso", "flat"])
def test_keys_are_written_read_renamed_and_deleted(client, buckets, tmp_path, layout):
    bucket, name = f"/s3v/{buckets[layout]}", new_name("keys")
    source, target = tmp_path / "source", tmp_path / "target"
    source.write_bytes(bytes(range(256)) * 10_000)
    client.sh("key", "put", f"{bucket}/{name}/a", source)
    assert client.sh("key", "info", f"{bucket}/{name}/a").json["dataSize"] == 2_560_000
    client.sh("key", "rename", bucket, f"{name}/a", f"{name}/b")
    client.sh("key", "get", f"{bucket}/{name}/b", target)
    assert target.read_bytes() == source.read_bytes()
    assert f"{name}/b" in [
        entry["name"] for entry in client.sh("key", "list", "--prefix", name, bucket).json
    ]
    client.sh("key", "delete", f"{bucket}/{name}/b")
    client.sh("key", "info", f"{bucket}/{name}/b", code=255)


def test_a_quota_stops_all_clients(client, volume, tmp_path):
    bucket, source = f"{volume}/bucket", tmp_path / "source"
    client.sh("bucket", "create", bucket)
    client.sh("bucket", "setquota", "--space-quota", "1MB", "--namespace-quota", "10", bucket)
    info = client.sh("bucket", "info", bucket).json
    assert (info["quotaInBytes"], info["quotaInNamespace"]) == (1 << 20, 10)
    source.write_bytes(b"x" * 700_000)
    client.sh("key", "put", f"{bucket}/a", source)
    assert "QUOTA_EXCEEDED" in client.sh("key", "put", f"{bucket}/b", source, code=255).errors
    client.hdfs("-put", source, f"ofs://{SERVICE}{bucket}/b", code=1)
    assert client.hdfs("-ls", "-C", f"ofs://{SERVICE}{bucket}").lines == [
        f"ofs://{SERVICE}{bucket}/a"
    ]
    assert client.sh("bucket", "info", bucket).json["usedBytes"] == 700_000
    client.sh("bucket", "clrquota", "--space-quota", bucket)
    client.sh("key", "put", f"{bucket}/b", source)


def test_a_volume_has_a_quota(client, volume):
    client.sh("volume", "setquota", "--space-quota", "10MB", "--namespace-quota", "5", volume)
    info = client.sh("volume", "info", volume).json
    assert (info["quotaInBytes"], info["quotaInNamespace"]) == (10 << 20, 5)
    # The sum of the bucket quotas cannot exceed the quota of the volume.
    client.sh("bucket", "create", "--space-quota", "6MB", f"{volume}/one")
    client.sh("bucket", "create", "--space-quota", "6MB", f"{volume}/two", code=255)
    assert [entry["name"] for entry in client.sh("bucket", "list", volume).json] == ["one"]


def test_an_acl_gives_another_user_access(client, login, buckets, tmp_path):
    place, bob = f"/s3v/{buckets['fso']}", login((BOB.access_key, BOB.secret_key), client.release)
    url = f"ofs://{SERVICE}{place}"
    bob.hdfs("-ls", url, code=1)
    client.sh("bucket", "addacl", "--acl", f"user:{BOB.id}:rl", place)
    entries = client.sh("bucket", "getacl", place).json
    assert [entry["aclList"] for entry in entries if BOB.account in entry["name"]] == [
        ["READ", "LIST"]
    ]
    bob.hdfs("-ls", url)
    client.sh("bucket", "removeacl", "--acl", f"user:{BOB.id}:rl", place)
    bob.hdfs("-ls", url, code=1)
    client.sh("bucket", "setacl", "--acls", f"user:{BOB.id}:rl", place)
    bob.hdfs("-ls", url)
    client.sh("bucket", "removeacl", "--acl", f"user:{BOB.id}:rl", place)
    assert client.sh("bucket", "getacl", place).json == []
