"""Accounts that are created, changed and deleted while the server is running."""

import json
import re

import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, ROOT_KEYS
from harness.sigv4 import Signer
from harness.wire import Request, exchange
from support import body_of, refused


@pytest.fixture
def account(server):
    """A function that creates an account and returns its id and keys."""

    def make(*words):
        id = new_name("account")
        shown = json.loads(server.admin_command("account", "create", id, *words).stdout)
        assert shown["id"] == id and shown["access_keys"] == [shown["access_key"]]
        return id, (shown["access_key"], shown["secret_key"])

    return make


def listed(server, id, keys=ROOT_KEYS):
    accounts = json.loads(server.admin_command("account", "list", keys=keys).stdout)
    return next((account for account in accounts if account["id"] == id), None)


def complaint(server, *words, keys=ROOT_KEYS):
    done = server.admin_command("account", *words, keys=keys, check=False)
    assert done.returncode == 1, done.stdout
    return done.stderr


def test_an_account_works_from_its_creation_until_its_deletion(server, account):
    id, keys = account("--name", "Made", "--email", f"{new_name()}@example.com")
    client, bucket = boto(server.endpoint, keys), new_name()
    client.create_bucket(Bucket=bucket)
    client.put_object(Bucket=bucket, Key="k", Body=b"x")
    owner = client.list_buckets()["Owner"]
    assert (owner["ID"], owner["DisplayName"]) == (id, "Made")
    number = boto(server.endpoint, keys, service="sts").get_caller_identity()["Account"]
    assert listed(server, id)["account_id"] == number
    token = json.loads(server.admin_command("token", "get", keys=keys).stdout)["Credentials"]
    session = boto(
        server.endpoint,
        (token["AccessKeyId"], token["SecretAccessKey"]),
        token=token["SessionToken"],
    )
    assert body_of(session, bucket, "k") == b"x"
    assert "DeleteConflict" in complaint(server, "delete", id) and "buckets" in complaint(
        server, "delete", id
    )
    client.delete_object(Bucket=bucket, Key="k")
    client.delete_bucket(Bucket=bucket)
    # The account's number works in place of its id.
    server.admin_command("account", "delete", number)
    for ended in (client, session):
        with refused("InvalidAccessKeyId", 403):
            ended.list_buckets()
    assert listed(server, id) is None
    assert "NoSuchEntity" in complaint(server, "delete", id)
    # A new account with the same id does not inherit the credentials.
    again = json.loads(server.admin_command("account", "create", id, "--without-key").stdout)
    assert (again["account_id"], again["access_keys"], "secret_key" in again) == (number, [], False)
    with refused("InvalidAccessKeyId", 403):
        session.list_buckets()
    server.admin_command("account", "delete", id)


def test_an_account_with_users_cannot_be_deleted(server, account):
    id, keys = account()
    iam = boto(server.endpoint, keys, service="iam")
    iam.create_user(UserName="carol")
    assert "the account still has users" in complaint(server, "delete", id)
    iam.delete_user(UserName="carol")
    server.admin_command("account", "delete", id)


def test_a_tenant_s_volume_is_created_and_deleted_with_the_account(server, account):
    volume, bucket = new_name("vol"), new_name()
    id, keys = account("--volume", volume)
    client = boto(server.endpoint, keys)
    client.create_bucket(Bucket=bucket)
    boto(server.endpoint, keys_of(ALICE)).create_bucket(Bucket=bucket)
    assert [found["Name"] for found in client.list_buckets()["Buckets"]] == [bucket]
    assert listed(server, id)["volume"] == volume
    client.delete_bucket(Bucket=bucket)
    server.admin_command("account", "delete", id)
    # Deleting the account also deleted its volume.
    refusal = server.admin_command("acl", "get", volume, check=False)
    assert refusal.returncode == 1 and "NoSuch" in refusal.stderr


def test_an_update_changes_only_the_named_attributes_and_applies_immediately(server, account):
    id, keys = account()
    email = f"{new_name()}@example.com"
    server.admin_command("account", "update", id, "--name", "Anew", "--email", email)
    client = boto(server.endpoint, keys)
    assert client.list_buckets()["Owner"]["DisplayName"] == "Anew"
    assert (listed(server, id)["email"], listed(server, id)["admin"]) == (email, False)
    assert "EntityAlreadyExists" in complaint(server, "update", ALICE.id, "--email", email.upper())
    assert "AccessDenied" in complaint(server, "list", keys=keys)
    server.admin_command("account", "update", id, "--admin", "true", "--email", "")
    assert listed(server, id, keys=keys)["email"] is None
    server.admin_command("account", "update", id, "--admin", "false", keys=keys)
    assert "AccessDenied" in complaint(server, "list", keys=keys)
    assert listed(server, id)["display_name"] == "Anew"
    server.admin_command("account", "delete", id)


def test_only_administrators_manage_accounts(server, account):
    id, _ = account()
    for words in (
        ["create", new_name("account")],
        ["update", id, "--name", "x"],
        ["update", ALICE.id, "--admin", "true"],
        ["delete", id],
        ["delete", "nobody-of-this-name"],
        ["list"],
    ):
        assert "AccessDenied" in complaint(server, *words, keys=keys_of(ALICE)), words
    server.admin_command("account", "delete", id)


def user_with(*actions, more=()):
    """Returns a function that creates a user of the root account with these permissions and returns
    its keys."""

    def make(server):
        iam, name = boto(server.endpoint, ROOT_KEYS, service="iam"), new_name("keeper")
        iam.create_user(UserName=name)
        statements = [{"Effect": "Allow", "Action": list(actions), "Resource": "*"}, *more]
        iam.put_user_policy(
            UserName=name,
            PolicyName="p",
            PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": statements}),
        )
        pair = iam.create_access_key(UserName=name)["AccessKey"]
        return pair["AccessKeyId"], pair["SecretAccessKey"]

    return make


def test_users_of_an_administrator_need_a_policy_to_manage_accounts(server, account):
    id, _ = account()
    may, may_not = (
        user_with("trioxide:Administer")(server),
        user_with("trioxide:ListUsers", "trioxide:CreateSecret", "s3:*")(server),
    )
    made = new_name("account")
    for words in (["create", made], ["update", id, "--name", "Kept"], ["delete", id]):
        assert "AccessDenied" in complaint(server, *words, keys=may_not), words
    assert listed(server, id, keys=may_not)
    server.admin_command("account", "update", id, "--name", "Kept", keys=may)
    server.admin_command("account", "create", made, keys=may)
    for gone in (made, id):
        server.admin_command("account", "delete", gone, keys=may)


def test_conditions_in_policies_also_apply_to_administration(server):
    here = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    shut_out = user_with(
        "trioxide:*", more=[{"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": here}]
    )(server)
    done = server.admin_command(
        "account", "create", new_name("account"), keys=shut_out, check=False
    )
    assert done.returncode == 1 and "AccessDenied" in done.stderr
    let_in = user_with(
        "s3:ListAllMyBuckets",
        more=[
            {"Effect": "Allow", "Action": "trioxide:Administer", "Resource": "*", "Condition": here}
        ],
    )(server)
    id = new_name("account")
    server.admin_command("account", "create", id, keys=let_in)
    server.admin_command("account", "delete", id, keys=let_in)


def test_permission_to_create_secrets_does_not_cover_administrators(server, account):
    (id, _), (chief, _) = account(), account("--admin")
    keys = user_with("trioxide:CreateSecret", "trioxide:ImportSecret", "trioxide:RevokeSecret")(
        server
    )
    for words in (["create", "--rotate", chief], ["revoke", chief]):
        done = server.admin_command("secret", *words, keys=keys, check=False)
        assert done.returncode == 1 and "AccessDenied" in done.stderr, words
    server.admin_command("secret", "create", "--rotate", id, keys=keys)
    for gone in (id, chief):
        server.admin_command("account", "delete", gone)


def test_audit_lines_name_the_changed_account(new_server, tmp_path):
    audit = tmp_path / "audit.json"
    server = new_server(config=f'[log]\naudit = "{audit}"\n').start().wait_ready()
    secret = json.loads(server.admin_command("account", "create", "named", "--admin").stdout)[
        "secret_key"
    ]
    server.admin_command("account", "delete", "named")
    assert server.stop() == 0
    lines = [json.loads(line) for line in audit.read_text().splitlines()]
    asked = {line["operation"]: line.get("parameters") for line in lines}
    assert asked["AdminCreateAccount"] == {"id": "named", "admin": "true"}
    assert asked["AdminDeleteAccount"] == {"id": "named"}
    assert secret not in audit.read_text()


def test_a_start_without_administrators_creates_a_new_root(new_server):
    """The configuration says that Alice is not an administrator.

    If there is no other administrator, the next start creates a new root account.
    """
    server = new_server(users=(ALICE,))
    server.env = {}
    server.start().wait_ready()
    shown = re.findall(r"^ *export AWS_\w+=(\S+)$", server.log.read_text(), re.MULTILINE)
    root = tuple(shown[:2])
    server.admin_command("account", "update", ALICE.id, "--admin", "true", keys=root)
    server.admin_command("account", "delete", "root", keys=keys_of(ALICE))
    assert server.stop() == 0
    server.start().wait_ready()
    again = tuple(
        re.findall(r"^ *export AWS_\w+=(\S+)$", server.log.read_text(), re.MULTILINE)[-2:]
    )
    assert (
        again != root
        and listed(server, "root", keys=again)["admin"]
        and not listed(server, ALICE.id, keys=again)["admin"]
    )


def test_the_last_administrator_with_a_key_cannot_be_removed(new_server):
    server = new_server().start().wait_ready()
    root = next(
        account["id"]
        for account in json.loads(server.admin_command("account", "list").stdout)
        if account["admin"]
    )
    for words in (["delete", root], ["update", root, "--admin", "false"]):
        assert "no other cluster administrator has an access key" in complaint(server, *words)
    # An administrator without a key does not count.
    server.admin_command("account", "create", "chief", "--admin", "--without-key")
    assert "no other cluster administrator" in complaint(server, "delete", root)
    server.admin_command("secret", "create", "chief")
    server.admin_command("account", "update", root, "--admin", "false")
    assert "AccessDenied" in complaint(server, "list")


def test_accounts_survive_a_restart_and_deleted_configured_ones_come_back(new_server):
    server = new_server().start().wait_ready()
    shown = json.loads(server.admin_command("account", "create", "made", "--volume", "made").stdout)
    made = shown["access_key"], shown["secret_key"]
    boto(server.endpoint, made).create_bucket(Bucket="data")
    server.admin_command("account", "delete", ALICE.id)
    assert server.stop() == 0
    server.start().wait_ready()
    assert [found["Name"] for found in boto(server.endpoint, made).list_buckets()["Buckets"]] == [
        "data"
    ]
    # The configuration restores the account, but not its revoked key.
    assert listed(server, ALICE.id)["access_keys"] == []
    with refused("InvalidAccessKeyId", 403):
        boto(server.endpoint, keys_of(ALICE)).list_buckets()


@pytest.mark.parametrize(
    "words, code",
    [
        (["create", ALICE.id], "EntityAlreadyExists"),
        (["create", "123456789012"], "InvalidArgument"),
        (["create", "two words"], "InvalidArgument"),
        (["create", "x" * 256], "InvalidArgument"),
        (["create", "a/b"], "InvalidArgument"),
        (["create", "*"], "InvalidArgument"),
        (["create", "Anonymous"], "InvalidArgument"),
        (["create", "new", "--volume", "Not A Volume"], "InvalidArgument"),
        (["create", "new", "--volume", "123456789012"], "InvalidArgument"),
        (["create", "new", "--email", "nobody"], "InvalidArgument"),
        (["update", ALICE.id, "--name", ""], "InvalidArgument"),
        (["update", "nobody", "--name", "x"], "NoSuchEntity"),
        (["delete", "nobody"], "NoSuchEntity"),
    ],
)
def test_invalid_accounts_are_refused(server, words, code):
    assert code in complaint(server, *words)
    assert listed(server, "new") is None


@pytest.mark.parametrize(
    "method, query, status",
    [
        ("GET", "id=x", 400),
        ("PUT", "", 400),
        ("PUT", "id=x&surname=y", 400),
        ("POST", "id=x&volume=v", 400),
        ("DELETE", "id=x&admin=true", 400),
        ("PATCH", "id=x", 405),
    ],
)
def test_parameters_of_other_methods_are_refused(server, method, query, status):
    request = Request(method, "/admin/v1/accounts", query)
    assert exchange(server.admin, Signer(*ROOT_KEYS).sign(request, server.admin)).status == status
