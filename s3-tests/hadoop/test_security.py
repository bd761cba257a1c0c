"""Tokens, users without a token, permissions, and invalid path names."""

import shutil

import pytest

from conftest import SERVICE, new_name
from harness.clients import boto
from harness.server import ALICE, BOB, ROOT, ROOT_KEYS, OzoneServer
from ozone import Client, settings, write_token

ALICES, BOBS = ((user.access_key, user.secret_key) for user in (ALICE, BOB))


@pytest.fixture(scope="module")
def private(server):
    """Address of one of Alice's buckets, which contains a file."""
    name = new_name("private")
    s3 = boto(server.endpoint, ALICES)
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="file", Body=b"secret")
    return f"ofs://{SERVICE}/s3v/{name}"


def test_a_token_gives_the_permissions_of_its_access_key(login, private):
    assert login(ALICES).hdfs("-cat", f"{private}/file").output == "secret"
    bob = login(BOBS)
    for words in (
        ("-ls", private),
        ("-cat", f"{private}/file"),
        ("-rm", f"{private}/file"),
        ("-mkdir", f"{private}/dir"),
    ):
        assert bob.hdfs(*words, code=1).output == ""
    assert login(ALICES).hdfs("-ls", "-C", private).lines == [f"{private}/file"]


def test_a_token_ends_with_its_access_key(server, login, private):
    iam = boto(server.endpoint, ALICES, service="iam")
    name = new_name("user")
    iam.create_user(UserName=name)
    iam.attach_user_policy(
        UserName=name, PolicyArn="arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
    )
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    client = login((pair["AccessKeyId"], pair["SecretAccessKey"]))
    assert client.hdfs("-cat", f"{private}/file").output == "secret"
    iam.delete_access_key(UserName=name, AccessKeyId=pair["AccessKeyId"])
    assert client.hdfs("-cat", f"{private}/file", code=1).output == ""


def test_a_forged_token_is_refused(login, private):
    client = login(ALICES)
    token = bytearray(client.token.read_bytes())
    # Change the last byte of the password. It is followed by the length and the name of the token's
    # kind.
    token[token.index(b"OzoneToken") - 2] ^= 1
    client.token.write_bytes(token)
    done = client.hdfs("-cat", f"{private}/file", code=1)
    assert done.output == "" and "the token is not valid here" in done.errors


@pytest.mark.parametrize("user", [ALICE.id, "root", "hadoop"])
def test_a_claimed_user_without_a_token_is_refused(server, driver, private, user):
    client = Client(driver, settings([server.rpc]), user=user)
    done = client.hdfs("-cat", f"{private}/file", code=1)
    assert done.output == "" and f"the user {user} has no token" in done.errors


def test_the_configuration_can_admit_users_without_a_token(driver, tmp_path):
    server = OzoneServer(
        tmp_path / "server", ozone=f'simple_users = {{ spark = "{ALICE.access_key}" }}'
    )
    server.start().wait_ready()
    try:
        url = f"ofs://{SERVICE}/s3v/simple"
        boto(server.endpoint, ALICES).create_bucket(Bucket="simple")
        spark, other = (
            Client(driver, settings([server.rpc]), user=user) for user in ("spark", "other")
        )
        spark.hdfs("-touchz", f"{url}/file")
        assert spark.hdfs("-ls", "-C", url).lines == [f"{url}/file"]
        assert "the user other has no token" in other.hdfs("-ls", url, code=1).errors
    finally:
        server.kill()


@pytest.mark.parametrize("release", ["2.2.0", "1.4.1"])
def test_a_delegation_token_acts_for_its_user_until_it_is_canceled(
    clients, server, driver, buckets, tmp_path, release
):
    admin, token = clients[release], tmp_path / "token"
    # `ozone sh` has these commands only if security is enabled.
    secure = {"ozone.security.enabled": "true"}
    admin.sh("token", "get", "--renewer", "root", "--token", token, settings=secure)
    client = Client(driver, settings([server.rpc]), release, token=token)
    url = f"ofs://{SERVICE}/s3v/{buckets['fso']}"
    client.hdfs("-ls", url)
    admin.sh("token", "renew", "--token", token, settings=secure)
    admin.sh("token", "cancel", "--token", token, settings=secure)
    client.hdfs("-ls", url, code=1)


def test_contents_can_be_sent_over_tls(driver, tmp_path):
    pairs = ROOT / "s3-tests" / "suite" / "tls"
    for name in ("one.pem", "one.key"):
        shutil.copy(pairs / name, tmp_path)
        (tmp_path / name).chmod(0o600)
    server = OzoneServer(
        tmp_path / "server",
        ozone=f'''
ca_file = "{pairs / "ca.pem"}"
[ozone.tls]
cert_file = "{tmp_path / "one.pem"}"
key_file = "{tmp_path / "one.key"}"
''',
    )
    server.start().wait_ready()
    try:
        token = write_token(server.binary, ROOT_KEYS, [server.rpc], tmp_path / "token")
        secure = {"ozone.security.enabled": "true", "hdds.grpc.tls.enabled": "true"}
        client = Client(driver, settings([server.rpc]) | secure, token=token)
        source, url = tmp_path / "source", f"ofs://{SERVICE}/s3v/bucket"
        source.write_bytes(bytes(range(256)) * 50_000)
        client.hdfs("-mkdir", "-p", url)
        client.hdfs("-put", source, f"{url}/file")
        client.hdfs("-get", f"{url}/file", tmp_path / "target")
        assert (tmp_path / "target").read_bytes() == source.read_bytes()
        # A client that does not use TLS cannot read the file.
        plain = Client(driver, settings([server.rpc]), token=token)
        plain.hdfs(
            "-cat",
            f"{url}/file",
            code=1,
            settings={"ozone.client.read.max.retries": 1, "ozone.client.read.retry.interval": 0},
        )
    finally:
        server.kill()


@pytest.mark.parametrize("name", ["a:b", "a/../b", "../b", ".", "a/./b"])
def test_names_that_no_path_may_have_are_refused(admin, buckets, tmp_path, name):
    """`ozone sh` sends names unchanged. `hdfs dfs` resolves `..` itself."""
    (tmp_path / "file").write_text("x")
    url = f"ofs://{SERVICE}/s3v/{buckets['fso']}"
    before = admin.hdfs("-ls", "-C", url).lines
    admin.sh("key", "put", f"/s3v/{buckets['fso']}/{name}", tmp_path / "file", code=255)
    assert admin.hdfs("-ls", "-C", url).lines == before


def test_repeated_slashes_count_as_one(admin, buckets, tmp_path):
    (tmp_path / "file").write_text("x")
    name, url = new_name("slashes"), f"ofs://{SERVICE}/s3v/{buckets['fso']}"
    admin.sh("key", "put", f"/s3v/{buckets['fso']}/{name}//a///b", tmp_path / "file")
    assert admin.hdfs("-ls", "-R", "-C", f"{url}/{name}").lines == [
        f"{url}/{name}/a",
        f"{url}/{name}/a/b",
    ]
