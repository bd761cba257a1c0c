"""Messages of Ozone's protocols that its released clients never send, or send only after failures.
Also tests `trioxide fs`."""

import json
import os
import pty
import re
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import keys_of, new_name
from harness.clients import boto, environment
from harness.ozone_messages import (
    COMMIT_KEY,
    CREATE_BUCKET,
    CREATE_FILE,
    CREATE_KEY,
    CREATE_VOLUME,
    DELETE_KEY,
    DELETE_KEYS,
    GET_ACL,
    GET_FILE_STATUS,
    INFO_BUCKET,
    INFO_VOLUME,
    LIST_BUCKETS,
    PUT_BLOCK,
    RENAME_KEY,
    SERVICE_LIST,
    SET_BUCKET_PROPERTY,
    Om,
    OpenFile,
    decode,
    decode_all,
    encode,
    request_unread_chunks,
)
from harness.server import BOB, ROOT_KEYS, OzoneServer, free_port, wait_until
from support import body_of, keys_in
from test_changes import ask, follow, snapshot
from test_quotas import used

OK, SUCCESS, BUCKET_NOT_FOUND, PARTIAL_DELETE, NOT_SUPPORTED, QUOTA_ERROR = 1, 1, 8, 62, 64, 67
KEY_NOT_FOUND, FILE_NOT_FOUND, DIRECTORY_NOT_FOUND = 12, 44, 45
MIB = 1 << 20


@pytest.fixture(scope="module")
def audit(tmp_path_factory):
    """The server's audit log."""
    return tmp_path_factory.mktemp("audit") / "audit.json"


@pytest.fixture(scope="module")
def ozone(tmp_path_factory, audit):
    users = f'simple_users = {{ root = "{ROOT_KEYS[0]}", bob = "{BOB.access_key}" }}'
    server = OzoneServer(
        tmp_path_factory.mktemp("ozone"), ozone=f'{users}\n[log]\naudit = "{audit}"'
    )
    server.start().wait_ready()
    yield server
    server.stop_cleanly()


@pytest.fixture
def om(ozone):
    return Om(ozone.rpc, "root")


@pytest.fixture
def store(ozone):
    return boto(ozone.endpoint, ROOT_KEYS)


@pytest.fixture
def place(om):
    """A new bucket with directories."""
    name = new_name()
    assert om.call(CREATE_BUCKET, {1: {1: "s3v", 2: name, 5: 0, 6: 1}})[0] == OK
    return name


@pytest.mark.parametrize("timeout", [0.01, 0.02, 0.03, 0.05, 0.1])
def test_a_chunk_that_was_aborted_can_be_sent_again_in_a_new_block(
    ozone, om, store, place, timeout
):
    file, data = OpenFile(om, ozone.data_port, place, "file"), os.urandom(4 * MIB)
    assert (file.write(0, 0, b"first"), file.put_block(0, 5)) == (SUCCESS, SUCCESS)
    file.write(0, 5, data, timeout=timeout)
    assert file.allocate() == OK
    assert (file.write(1, 0, data), file.put_block(1, len(data))) == (SUCCESS, SUCCESS)
    assert file.commit(5, len(data)) == OK
    assert body_of(store, place, "file") == b"first" + data


def test_an_encrypted_file_keeps_its_bytes_if_its_last_block_is_empty(ozone, om, store, place):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    store.put_bucket_encryption(Bucket=place, ServerSideEncryptionConfiguration={"Rules": [rule]})
    file = OpenFile(om, ozone.data_port, place, "file")
    assert (file.write(0, 0, b"hello world"), file.put_block(0, 11)) == (SUCCESS, SUCCESS)
    assert (file.allocate(), file.commit(11)) == (OK, OK)
    assert body_of(store, place, "file") == b"hello world"


def test_numbers_at_the_limit_get_an_error(ozone, om, place):
    file = OpenFile(om, ozone.data_port, place, "file")
    assert file.write(0, 2**64 - 2, b"hello") not in (None, SUCCESS)
    assert file.commit(2**63, 2**63) not in (None, OK)
    assert file.write(0, 0, b"hello") == SUCCESS and file.commit(5) == OK


def test_a_commit_whose_response_was_lost_can_be_repeated(ozone, om, store, place):
    file = OpenFile(om, ozone.data_port, place, "file")
    assert file.write(0, 0, b"hello") == SUCCESS
    assert [file.commit(5), file.commit(5)] == [OK, OK]
    assert body_of(store, place, "file") == b"hello"


def test_a_gateway_recognizes_commands_that_were_executed_before_it_started(
    ozone, om, store, place
):
    closed, lost = (OpenFile(om, ozone.data_port, place, "file") for _ in range(2))
    assert closed.write(0, 0, b"hello") == SUCCESS and closed.commit(5) == OK
    for key in ("old/file", "deleted/file", "replaced"):
        store.put_object(Bucket=place, Key=key, Body=b"x")

    def change(om):
        bucket = {1: "s3v", 2: place}
        return [
            om.call(RENAME_KEY, {1: bucket | {3: "old"}, 2: "new"})[0],
            om.call(DELETE_KEY, {1: bucket | {3: "deleted", 17: 1}})[0],
            om.call(DELETE_KEY, {1: bucket | {3: "replaced"}})[0],
        ]

    first = Om(ozone.rpc, "root")
    assert change(first) == [OK, OK, OK]
    store.put_object(Bucket=place, Key="replaced", Body=b"y")
    ozone.kill()
    ozone.start().wait_ready()
    closed.om = lost.om = Om(ozone.rpc, "root", first.client_id)
    assert change(closed.om) == [OK, OK, OK]
    assert (closed.commit(5), lost.commit()) == (OK, KEY_NOT_FOUND)
    assert keys_in(store.list_objects_v2(Bucket=place)) == ["file", "new/", "new/file", "replaced"]
    assert change(Om(ozone.rpc, "root")) == [KEY_NOT_FOUND, KEY_NOT_FOUND, OK]


def test_a_late_chunk_does_not_end_up_in_the_next_block(ozone, om, store, place):
    file = OpenFile(om, ozone.data_port, place, "file")
    assert (file.allocate(), file.write(1, 0, b"one")) == (OK, SUCCESS)
    late = file.write(0, 0, b"one")
    assert (file.write(1, 3, b"two"), file.commit(0, 6)) == (SUCCESS, OK)
    assert body_of(store, place, "file") == b"onetwo"
    assert late not in (None, SUCCESS)


def test_a_file_cannot_be_closed_after_its_directory_was_deleted(ozone, om, store, place):
    first, second = (OpenFile(om, ozone.data_port, place, f"job/task/{name}") for name in "ab")
    assert keys_in(store.list_objects_v2(Bucket=place)) == ["job/", "job/task/"]
    assert om.call(DELETE_KEY, {1: {1: "s3v", 2: place, 3: "job", 17: 1}})[0] == OK
    assert first.commit() == DIRECTORY_NOT_FOUND
    assert keys_in(store.list_objects_v2(Bucket=place)) == []
    # The next job uses the same names.
    assert OpenFile(om, ozone.data_port, place, "job/task/c").commit() == OK
    assert second.commit() == DIRECTORY_NOT_FOUND
    assert keys_in(store.list_objects_v2(Bucket=place)) == ["job/", "job/task/", "job/task/c"]


def test_the_longest_path_can_be_a_file(ozone, om, place):
    key = "x" * 1024
    assert om.call(GET_FILE_STATUS, {1: {1: "s3v", 2: place, 3: key}})[0] == FILE_NOT_FOUND
    assert OpenFile(om, ozone.data_port, place, key).commit() == OK


def test_an_unknown_command_is_refused_with_a_status(om):
    assert om.call(999, {})[0] == NOT_SUPPORTED
    assert om.call(INFO_VOLUME, {1: "s3v"})[0] == OK


def test_responses_that_a_client_does_not_accept_take_little_memory(ozone, om, store, place):
    store.put_object(Bucket=place, Key="file", Body=os.urandom(8 * MIB))
    before = ozone.rss()
    connections = [
        request_unread_chunks(om, ozone.data_port, place, "file", 4 * MIB, 60) for _ in range(4)
    ]
    highest = 0
    for _ in range(50):
        highest = max(highest, ozone.rss())
        time.sleep(0.1)
    assert highest - before < 500 * MIB, f"{(highest - before) // MIB} MiB for unread responses"
    file = OpenFile(om, ozone.data_port, place, "other")
    assert file.write(0, 0, b"hello") == SUCCESS and file.commit(5) == OK
    for connection in connections:
        connection.close()


def test_a_request_with_a_million_empty_elements_is_refused(ozone, om, place):
    before = ozone.rss()
    # Field 7 lists the blocks of the file.
    key = encode({1: "s3v", 2: place, 3: "file"}) + encode({7: b""}) * 1_000_000
    with pytest.raises((EOFError, ConnectionError)):
        om.call(COMMIT_KEY, {1: key, 2: 1})
    assert ozone.rss() - before < 100 * MIB


def test_a_block_with_a_million_empty_chunks_is_refused(ozone, om, place):
    file = OpenFile(om, ozone.data_port, place, "file")
    before = ozone.rss()
    # Field 4 lists the chunks of the block.
    block = encode({1: file.block(0)}) + encode({4: b""}) * 1_000_000
    assert file.ask(PUT_BLOCK, {1: block}) not in (None, SUCCESS)
    assert ozone.rss() - before < 100 * MIB
    assert file.write(0, 0, b"hello") == SUCCESS and file.commit(5) == OK


@pytest.mark.long
def test_idle_files_do_not_keep_others_from_writing(ozone, om, place):
    idle = [OpenFile(om, ozone.data_port, place, f"idle-{number}") for number in range(250)]
    with ThreadPoolExecutor(32) as pool:
        # There is not enough memory for all files at the same time. Some writes have to wait until
        # the first files have been idle for 20 seconds.
        results = list(pool.map(lambda file: file.write(0, 0, b"hello", timeout=60), idle))
    assert results == [SUCCESS] * len(idle)
    assert {file.commit(5) for file in idle} == {OK}


def test_a_request_without_a_valid_token_is_refused(ozone, om, place):
    file = OpenFile(om, ozone.data_port, place, "file")
    token, file.token = file.token, "AAAAAA"
    assert file.write(0, 0, b"hello") not in (None, SUCCESS)
    file.token = token
    assert file.write(0, 0, b"hello") == SUCCESS


@pytest.mark.parametrize(
    "data",
    [
        b"GET / HTTP/1.1\r\n\r\n",
        b"hrpc\x08\0\0",  # an old version
        b"hrpc\x09\0\0\x7f\xff\xff\xff",  # a frame of 2 GiB
        b"hrpc\x09\0\0\xff\xff\xff\xff",
        b"hrpc\x09\0\0\0\0\0\x04\xff\xff\xff\xff",
        b"hrpc\x09\0\xdf\0\0\0\x04\xff\xff\xff\xff",
    ],
    ids=["http", "version", "length", "longest", "message", "message-with-login"],
)
def test_malformed_bytes_close_the_connection(ozone, data):
    host, port = ozone.rpc.split(":")
    with socket.create_connection((host, int(port)), timeout=20) as connection:
        connection.sendall(data)
        try:
            while connection.recv(4096):
                pass
        except ConnectionResetError:
            pass  # The server closed the connection without reading everything.
    assert ozone.alive()


def test_a_bucket_with_a_refused_quota_is_not_created(om):
    volume = new_name("volume")
    assert om.call(CREATE_VOLUME, {1: {1: "root", 2: "root", 3: volume, 4: 10 * MIB}})[0] == OK
    assert (
        om.call(CREATE_BUCKET, {1: {1: volume, 2: "bucket", 4: 0, 5: 1, 15: 20 * MIB}})[0]
        == QUOTA_ERROR
    )
    assert om.call(INFO_BUCKET, {1: volume, 2: "bucket"})[0] == BUCKET_NOT_FOUND
    assert om.call(CREATE_BUCKET, {1: {1: volume, 2: "bucket", 4: 0, 5: 1, 15: 5 * MIB}})[0] == OK


ERASURE_CODING = {1: 3, 2: 2, 3: "rs", 4: MIB}
GDPR = {1: "gdprEnabled", 2: "true"}
REPLICATION = {1: 4, 3: ERASURE_CODING}


@pytest.mark.parametrize(
    "settings", [{8: {1: "key"}}, {20: REPLICATION}, {7: GDPR}], ids=["key", "ec", "gdpr"]
)
def test_a_bucket_with_unsupported_storage_is_not_created(om, settings):
    name = new_name()
    bucket = {1: "s3v", 2: name, 4: 0, 5: 1}
    assert om.call(CREATE_BUCKET, {1: bucket | settings})[0] == NOT_SUPPORTED
    assert om.call(INFO_BUCKET, {1: "s3v", 2: name})[0] == BUCKET_NOT_FOUND
    # Clients send these settings for three copies, and for `--enforcegdpr=false`.
    supported = {7: GDPR | {2: "false"}, 20: {1: 1, 2: 3}}
    assert om.call(CREATE_BUCKET, {1: bucket | supported})[0] == OK


@pytest.mark.parametrize(
    "settings", [{12: {1: "key"}}, {11: REPLICATION}, {7: GDPR}], ids=["key", "ec", "gdpr"]
)
def test_a_bucket_cannot_change_to_unsupported_storage(om, place, settings):
    assert om.call(SET_BUCKET_PROPERTY, {1: {1: "s3v", 2: place} | settings})[0] == NOT_SUPPORTED


def test_a_file_with_erasure_coding_is_refused(om, place):
    key = {1: "s3v", 2: place, 3: "file"}
    for command, flags in (CREATE_FILE, {2: 1, 3: 1}), (CREATE_KEY, {}):
        assert om.call(command, {1: key | {5: 4, 19: ERASURE_CODING}} | flags)[0] == NOT_SUPPORTED
        assert om.call(command, {1: key | {5: 1, 6: 3}} | flags)[0] == OK


def test_many_keys_are_deleted_with_one_log_entry(ozone, om, store):
    bucket = new_name()
    store.create_bucket(Bucket=bucket)
    for key in "abcd":
        store.put_object(Bucket=bucket, Key=key, Body=b"x")
    index, _ = snapshot(ozone)
    status, deleted = om.call(
        DELETE_KEYS, {1: {1: "s3v", 2: bucket, 3: ["a", "missing", "b", "c"]}}
    )
    assert (status, decode_all(deleted[1])[3]) == (PARTIAL_DELETE, [b"missing"])
    assert [entry["Key"] for entry in store.list_objects_v2(Bucket=bucket)["Contents"]] == ["d"]
    changes = json.loads(ask(ozone, "/changes", f"after={index}&limit=100").body)["changes"]
    deletions = [
        change["index"] for change in changes if change.get("delete", {}).get("type") == "key"
    ]
    assert len(deletions) == 3 and len(set(deletions)) == 1, changes


def test_a_follower_sees_renamed_and_deleted_directories(ozone, om, store, place):
    store.put_object(Bucket=place, Key="old/before", Body=b"x")
    index, copy = snapshot(ozone)
    for key in ("old/sub/a", "old/sub/deep/b", "old/c"):
        store.put_object(Bucket=place, Key=key, Body=b"x")
    assert om.call(RENAME_KEY, {1: {1: "s3v", 2: place, 3: "old"}, 2: "new"})[0] == OK
    assert om.call(DELETE_KEY, {1: {1: "s3v", 2: place, 3: "new/sub", 17: 1}})[0] == OK
    wait_until(lambda: used(ozone, f"s3v/{place}") == (2, 3), 30, "the directory is purged")
    follow(ozone, copy, index)
    assert copy == snapshot(ozone)[1]


def test_the_usage_equals_a_full_count_after_a_crash(ozone, om, store, place):
    written = []

    def write_until_the_crash():
        while True:
            number = len(written)
            key = f"{number % 3}/{number % 5}/{number % 2}"
            written.append(store.put_object(Bucket=place, Key=key, Body=bytes(number)))

    with ThreadPoolExecutor(4) as pool:
        for _ in range(4):
            pool.submit(write_until_the_crash)
        try:
            wait_until(lambda: len(written) > 100, 60, "files are written and replaced")
            assert om.call(DELETE_KEY, {1: {1: "s3v", 2: place, 3: "0", 17: 1}})[0] == OK
        finally:
            ozone.kill()
    ozone.start().wait_ready()
    sizes = [entry["Size"] for entry in store.list_objects_v2(Bucket=place)["Contents"]]
    counted = sum(sizes), len(sizes)
    wait_until(lambda: used(ozone, f"s3v/{place}") == counted, 60, f"the usage is {counted}")


def test_only_administrators_see_all_services(ozone, om):
    def kinds(om):
        status, found = om.call(SERVICE_LIST, {}, read=decode_all)
        assert status == OK
        return sorted(decode(service)[1] for service in found[2])

    # Ozone's clients treat the gateway as an OM.
    gateway, scm, datanode = 1, 2, 3
    assert kinds(om) == [gateway, gateway, scm, datanode]
    assert kinds(Om(ozone.rpc, "bob")) == [gateway]


def audited(audit, *operations):
    """Returns the last lines of the audit log, which must be about these commands."""

    def last():
        lines = [json.loads(line) for line in audit.read_text().splitlines()][-len(operations) :]
        return (
            lines
            if [line["operation"] for line in lines] == [f"ozone:{name}" for name in operations]
            else None
        )

    return wait_until(last, 20, "the audit log contains the commands")


def test_the_audit_log_names_what_a_command_affects(om, place, audit):
    for command, request in [
        (INFO_VOLUME, {1: "s3v"}),
        (LIST_BUCKETS, {1: "s3v"}),
        (SET_BUCKET_PROPERTY, {1: {1: "s3v", 2: place}}),
        (GET_ACL, {1: {1: 2, 2: 1, 3: f"/s3v/{place}"}}),
    ]:
        assert om.call(command, request)[0] == OK
    lines = audited(audit, "InfoVolume", "ListBuckets", "SetBucketProperty", "GetAcl")
    assert [(line["bucket"], line.get("parameters")) for line in lines] == [
        (None, {"volume": "s3v"}),
        (None, {"volume": "s3v"}),
        (f"s3v/{place}", None),
        (None, {"object": f"/s3v/{place}"}),
    ]


@pytest.fixture
def fs(ozone):
    """Runs `trioxide fs` and returns the finished process. Fails if the exit code is not `code`."""

    def run(*words, code=0, keys=ROOT_KEYS):
        env = environment(ozone.endpoint, keys)
        done = subprocess.run(
            [ozone.binary, "fs", *words], env=env, capture_output=True, text=True, timeout=60
        )
        assert done.returncode == code, done.stderr
        return done

    return run


def test_explain_tells_why_a_command_was_refused(ozone, fs, place, audit):
    refused = fs("ls", f"ofs://{ozone.rpc}/s3v/{place}", code=1, keys=keys_of(BOB))
    request = re.search(r"^.*PERMISSION_DENIED.*\(request (\w+)\)", refused.stderr)[1]
    (line,) = audited(audit, "GetFileStatus")
    assert (line["request_id"], line["bucket"], line["user"], line["status"]) == (
        request,
        f"s3v/{place}",
        BOB.id,
        403,
    )
    explained = json.loads(ozone.admin_command("explain", request).stdout)
    assert (
        explained["bucket"] == place and BOB.account in explained["caller"] and explained["why"]
    ), explained


@pytest.mark.parametrize("layout", ["directories", "flat"])
def test_trioxide_fs_copies_renames_and_deletes_files(ozone, om, store, fs, tmp_path, layout):
    bucket, source, target = new_name(), tmp_path / "source", tmp_path / "target"
    if layout == "flat":
        store.create_bucket(Bucket=bucket)
    else:
        assert om.call(CREATE_BUCKET, {1: {1: "s3v", 2: bucket, 4: 0, 5: 1}})[0] == OK
    root = f"ofs://{ozone.rpc}/s3v/{bucket}"
    source.write_bytes(os.urandom(5 * MIB))
    fs("mkdir", f"{root}/old")
    fs("put", source, f"{root}/old")
    fs("put", source, f"{root}/old", code=1)
    fs("mv", f"{root}/old", f"{root}/new")
    assert body_of(store, bucket, "new/source") == source.read_bytes()
    fs("get", f"{root}/new/source", target)
    assert target.read_bytes() == source.read_bytes()
    assert fs("du", root).stdout == f"{5 * MIB} bytes in 1 files\n"
    assert json.loads(fs("du", "--json", root).stdout) == {"bytes": 5 * MIB, "files": 1}
    # `mv` moves the source into an existing directory, and does not replace an existing file.
    fs("mkdir", f"{root}/archive")
    fs("mv", f"{root}/new", f"{root}/archive")
    fs("mv", f"{root}/archive/new/source", f"{root}/archive/file")
    fs("put", source, f"{root}/other")
    for taken in (f"{root}/archive/file", f"{root}/archive/file/below", f"{root}/missing/file"):
        fs("mv", f"{root}/other", taken, code=1)
    fs("mv", f"{root}/archive", f"{root}/archive/new/itself", code=1)
    found = json.loads(fs("ls", "--json", f"{root}/archive").stdout)
    assert [(entry["path"], entry["type"]) for entry in found] == [
        ("archive/file", "file"),
        ("archive/new", "directory"),
    ]
    fs("rm", f"{root}/archive", code=1)
    fs("rm", f"{root}/archive/new")
    fs("rm", "--recursive", f"{root}/archive")
    fs("rm", f"{root}/other")
    fs("rm", f"{root}/other", code=1)
    assert fs("ls", root).stdout == ""


def test_trioxide_fs_renames_and_deletes_large_directories_in_flat_buckets(ozone, store, fs):
    bucket, keys = new_name(), [f"old/{number:04}" for number in range(1_001)]
    store.create_bucket(Bucket=bucket)
    with ThreadPoolExecutor(16) as pool:
        list(
            pool.map(
                lambda key: store.put_object(Bucket=bucket, Key=key, Body=b"x"), ["older", *keys]
            )
        )

    def listed():
        pages = store.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        return [entry["Key"] for page in pages for entry in page["Contents"]]

    root = f"ofs://{ozone.rpc}/s3v/{bucket}"
    fs("mv", f"{root}/old", f"{root}/new")
    assert listed() == [*(key.replace("old", "new") for key in keys), "older"]
    fs("rm", "--recursive", f"{root}/new")
    assert listed() == ["older"]


@pytest.mark.parametrize("target, path", [("new", "new"), ("archive", "archive/old")])
def test_trioxide_fs_finishes_an_interrupted_move(ozone, store, fs, target, path):
    bucket = new_name()
    store.create_bucket(Bucket=bucket)
    for key in ("archive/", "old/a", "old/b", "old/c"):
        store.put_object(Bucket=bucket, Key=key, Body=b"")
    # The policy stops the move at the second file.
    everything = {
        "Effect": "Allow",
        "Principal": {"AWS": BOB.account},
        "Action": "s3:*",
        "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"],
    }
    stop = everything | {"Effect": "Deny", "Resource": f"arn:aws:s3:::{bucket}/old/b"}
    store.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [everything, stop]}))
    move = "mv", *(f"ofs://{ozone.rpc}/s3v/{bucket}/{name}" for name in ("old", target))
    fs(*move, keys=keys_of(BOB), code=1)
    assert keys_in(store.list_objects_v2(Bucket=bucket, Prefix="old/")) == ["old/b", "old/c"]
    fs(*move)
    moved = [f"{path}/{name}" for name in "abc"]
    assert keys_in(store.list_objects_v2(Bucket=bucket)) == ["archive/", *moved]


def test_trioxide_fs_shows_its_progress_in_a_terminal(ozone, place, tmp_path):
    file, url = tmp_path / "file", f"ofs://{ozone.rpc}/s3v/{place}/file"
    file.write_bytes(bytes(5 * MIB))
    env = environment(ozone.endpoint, ROOT_KEYS) | {"TERM": "xterm"}
    for words in (("put", file, url), ("get", url, file)):
        screen, terminal = pty.openpty()
        subprocess.run([ozone.binary, "fs", *words], env=env, stderr=terminal, check=True)
        os.close(terminal)
        assert b"/5.00 MiB" in os.read(screen, 4096)
        os.close(screen)


def test_trioxide_fs_finds_clusters_by_name_and_uses_the_next_gateway(ozone, om, fs, tmp_path):
    other = OzoneServer(tmp_path / "other")
    other.start().wait_ready()
    try:
        config, file, bucket = tmp_path / "clusters.toml", tmp_path / "file", new_name()
        # The first gateway of `one` does not respond.
        clusters = {"one": [f"127.0.0.1:{free_port()}", ozone.rpc], "two": [other.rpc]}
        config.write_text(
            "".join(
                f"[ozone.clusters.{name}]\noms = {json.dumps(oms)}\n"
                for name, oms in clusters.items()
            )
        )
        run = lambda *words: fs("--config", config, *words).stdout  # noqa: E731
        assert om.call(CREATE_BUCKET, {1: {1: "s3v", 2: bucket, 4: 0, 5: 1}})[0] == OK
        boto(other.endpoint, ROOT_KEYS).create_bucket(Bucket=bucket)
        for name in clusters:
            file.write_text(f"text in {name}")
            run("put", file, f"o3fs://{bucket}.s3v.{name}/file")
        for name in clusters:
            assert run("cat", f"ofs://{name}/s3v/{bucket}/file") == f"text in {name}"
        assert bucket in json.loads(run("ls", "--json", "ofs://one/s3v"))
        (entry,) = json.loads(run("stat", "--json", f"o3fs://{bucket}.s3v.two/file"))
        assert (entry["path"], entry["type"], entry["size"]) == ("file", "file", len("text in two"))
    finally:
        other.kill()


def test_a_token_file_that_others_can_read_becomes_private(ozone, tmp_path):
    path = tmp_path / "token"
    path.write_text("old")
    path.chmod(0o644)
    subprocess.run(
        [ozone.binary, "admin", "ozone-token", "--om", ozone.rpc, "--output", path],
        env=environment(ozone.endpoint, ROOT_KEYS),
        check=True,
        capture_output=True,
        timeout=60,
    )
    assert path.stat().st_mode & 0o777 == 0o600
