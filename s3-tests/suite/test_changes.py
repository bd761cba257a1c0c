"""The namespace's change feed and snapshots, and the list of processes."""

import json
import random

import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, ROOT_KEYS
from harness.sigv4 import Signer
from harness.wire import Request, exchange


def ask(server, path, query="", keys=ROOT_KEYS):
    request = Signer(*keys).sign(Request("GET", path, query), server.admin)
    return exchange(server.admin, request)


def identity(item):
    """Returns the fields that identify an item. The record of its deletion contains them, too."""
    names = {"volume": ("name",), "bucket": ("id",), "key": ("bucket", "parent", "name", "key")}[
        item["type"]
    ]
    return item["type"], *(item.get(name) for name in names)


def snapshot(server):
    """Returns the log index and all items by their identity."""
    response = ask(server, "/snapshot")
    assert response.status == 200, response
    head, *lines = response.body.decode().splitlines()
    items = [json.loads(line) for line in lines]
    found = {identity(item): item for item in items}
    assert len(found) == len(items), "an item is listed twice"
    return json.loads(head)["index"], found


def follow(server, copy, last, limit=7):
    """Applies all changes after the index `last` to the copy. Returns the new last index."""
    while True:
        response = ask(server, "/changes", f"after={last}&limit={limit}")
        assert response.status == 200, response
        page = json.loads(response.body)
        for change in page["changes"]:
            assert last < change["index"] <= page["last"], change
            if "put" in change:
                copy[identity(change["put"])] = change["put"]
            else:
                copy.pop(identity(change["delete"]), None)
        last = page["last"]
        if not page["more"]:
            return last


def test_a_follower_ends_in_the_same_state_as_a_later_snapshot(server):
    client = boto(server.endpoint, keys_of(ALICE))
    buckets = [new_name("follow") for _ in range(2)]
    client.create_bucket(Bucket=buckets[0])
    client.put_object(Bucket=buckets[0], Key="before", Body=b"x")
    index, copy = snapshot(server)
    assert [
        item["key"] for item in copy.values() if item["type"] == "key" and item["key"] == "before"
    ]
    client.create_bucket(Bucket=buckets[1])
    client.put_bucket_versioning(Bucket=buckets[1], VersioningConfiguration={"Status": "Enabled"})
    choose = random.Random(7)
    for number in range(60):
        bucket, key = choose.choice(buckets), choose.choice("abcdé")
        match choose.randrange(4):
            case 0 | 1:
                client.put_object(Bucket=bucket, Key=key, Body=b"x" * number)
            case 2:
                client.delete_object(Bucket=bucket, Key=key)
            case 3:
                client.copy_object(Bucket=bucket, Key=key, CopySource=f"{buckets[0]}/before")
    server.admin_command("quota", "set", f"s3v/{buckets[0]}", "--objects", "1000")
    last = follow(server, copy, index)
    later, expected = snapshot(server)
    # Other tests may write to the same server at the same time.
    if later > last:
        follow(server, copy, last)
        later, expected = snapshot(server)
    mine = {
        item["id"]
        for item in expected.values()
        if item["type"] == "bucket" and item["name"] in buckets
    }

    def of_mine(items):
        return {
            id: item for id, item in items.items() if (item.get("bucket") or item.get("id")) in mine
        }

    assert len(mine) == 2 and of_mine(copy) == of_mine(expected)


def test_a_restart_makes_old_changes_unavailable(new_server):
    server = new_server()
    server.start().wait_ready()
    client = boto(server.endpoint, keys_of(ALICE))
    client.create_bucket(Bucket="data")
    copy = {}
    last = follow(server, copy, 0)
    assert [item["name"] for item in copy.values() if item["type"] == "bucket"] == ["data"]
    assert server.stop() == 0
    server.start().wait_ready()
    gone = ask(server, "/changes", "after=0")
    assert gone.status == 410, gone
    oldest = json.loads(gone.body)["oldest"]
    assert 0 < oldest <= last + 100
    client.put_object(Bucket="data", Key="k", Body=b"x")
    copy = {}
    follow(server, copy, oldest)
    assert [item["key"] for item in copy.values() if item["type"] == "key"] == ["k"]
    assert ask(server, "/changes", "after=99999999").status == 410, (
        "the index belongs to another cluster"
    )


@pytest.mark.parametrize("path", ["/changes", "/snapshot", "/serviceList"])
def test_only_administrators_can_follow(server, path):
    query = "after=0" if path == "/changes" else ""
    assert ask(server, path, query, keys=keys_of(ALICE)).status == 403
    assert (
        exchange(server.admin, Request("GET", path, query, headers=[("host", "h")])).status == 403
    )


def test_the_list_of_processes_names_all_roles_and_their_ports(server):
    services = json.loads(server.admin_command("services").stdout)
    assert services == json.loads(ask(server, "/serviceList").body)
    assert sorted(service["type"] for service in services) == ["datanode", "gateway", "om", "scm"]
    by_type = {service["type"]: service for service in services}
    ports = by_type["gateway"]["ports"]
    assert server.endpoint.endswith(f":{ports['s3']}") and server.admin.endswith(
        f":{ports['admin']}"
    )
    assert by_type["om"]["role"] == "leader"
    assert len({service["version"] for service in services}) == 1
