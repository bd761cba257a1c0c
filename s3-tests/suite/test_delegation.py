"""Delegation tokens: temporary credentials that let a job act on behalf of their owner.

Only the renewer that a token names can renew it, until the token's maximum lifetime ends.
"""

import json

import pytest
from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, BOB, ROOT_KEYS, wait_until
from harness.sigv4 import Signer
from harness.wire import Request, exchange
from support import refused

S3_FULL = "arn:aws:iam::aws:policy/AmazonS3FullAccess"


def ask(server, method, keys, token=None, **query):
    text = "&".join(f"{name.replace('_', '-')}={value}" for name, value in sorted(query.items()))
    request = Request(method, "/delegation-token", text)
    if token:
        request.set("x-amz-security-token", token)
    return exchange(server.admin, Signer(*keys).sign(request, server.admin))


def answer_of(response):
    assert response.status == 200, str(response)
    return json.loads(response.body)


def assert_refused(response, status, code):
    assert (response.status, json.loads(response.body)["code"]) == (status, code), str(response)


class Token:
    def __init__(self, server, keys, **query):
        answer = answer_of(ask(server, "POST", keys, **query))
        given, self.shown = answer["Credentials"], answer["Token"]
        self.id, self.session = given["AccessKeyId"], given["SessionToken"]
        self.pair = self.id, given["SecretAccessKey"]
        self.s3 = boto(server.endpoint, self.pair, token=self.session, signature_version="s3v4")

    def client(self, server, service):
        return boto(server.endpoint, self.pair, service=service, token=self.session)


@pytest.fixture
def user(user, iam):
    """A user in Alice's account with full access to S3, as a name and a key pair."""
    iam.attach_user_policy(UserName=user[0], PolicyArn=S3_FULL)
    return user


def test_a_token_has_its_owner_s_current_permissions(server, iam, bucket, user):
    name, keys = user
    token = Token(server, keys)
    token.s3.put_object(Bucket=bucket, Key="k", Body=b"by a job")
    assert token.s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"by a job"
    assert (
        exchange_url(token.s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"}))
        == 200
    )
    arn = f"arn:aws:iam::{ALICE.account}:user/suite/{name}"
    assert token.client(server, "sts").get_caller_identity()["Arn"] == token.shown["Owner"] == arn
    iam.detach_user_policy(UserName=name, PolicyArn=S3_FULL)
    with refused("AccessDenied", 403):
        token.s3.get_object(Bucket=bucket, Key="k")


def exchange_url(url):
    from harness.server import http_get

    return http_get(url)[0]


def test_a_token_needs_its_session_token(server, bucket):
    token = Token(server, keys_of(ALICE))
    for session in (None, token.session[:-4] + "AAAA"):
        with refused("InvalidToken", 400):
            boto(server.endpoint, token.pair, token=session).list_objects_v2(Bucket=bucket)


def test_only_the_renewer_can_renew_a_token(server, iam, user):
    name, keys = user
    token = Token(server, keys_of(ALICE), renewer=name)
    assert token.shown["Renewer"].endswith(f":user/suite/{name}") and token.shown["Owner"].endswith(
        ":root"
    )
    assert "Expiration" in answer_of(ask(server, "PUT", keys, id=token.id))
    for others in (keys_of(ALICE), keys_of(BOB), ROOT_KEYS):
        assert_refused(ask(server, "PUT", others, id=token.id), 403, "AccessDenied")
    # The renewer can be another account, named by its number, id or ARN, or the owner's own
    # account.
    for renewer, keys in (
        (BOB.account, keys_of(BOB)),
        (BOB.id, keys_of(BOB)),
        (f"arn:aws:iam::{BOB.account}:root", keys_of(BOB)),
        (ALICE.id, keys_of(ALICE)),
    ):
        token = Token(server, keys_of(ALICE), renewer=renewer.replace(":", "%3A"))
        answer_of(ask(server, "PUT", keys, id=token.id))
    assert_refused(ask(server, "POST", keys_of(ALICE), renewer="nobody"), 404, "NoSuchEntity")
    # A token without a renewer cannot be renewed.
    assert_refused(
        ask(server, "PUT", keys_of(ALICE), id=Token(server, keys_of(ALICE)).id), 403, "AccessDenied"
    )


def test_a_recreated_user_is_not_the_renewer(server, iam):
    name = new_name("user")

    def make():
        iam.create_user(UserName=name)
        pair = iam.create_access_key(UserName=name)["AccessKey"]
        return pair["AccessKeyId"], pair["SecretAccessKey"]

    first = make()
    token = Token(server, keys_of(ALICE), renewer=name)
    answer_of(ask(server, "PUT", first, id=token.id))
    iam.delete_access_key(UserName=name, AccessKeyId=first[0])
    iam.delete_user(UserName=name)
    assert_refused(ask(server, "PUT", make(), id=token.id), 403, "AccessDenied")


def test_tokens_expire_without_renewal_and_at_their_maximum_lifetime(new_server):
    server = new_server(config='[om]\ntoken_renew_interval = "3s"\ntoken_max_lifetime = "7s"\n')
    server.start().wait_ready()
    left, kept = (Token(server, keys_of(ALICE), renewer=BOB.id) for _ in range(2))
    renewals = 0

    def has_ended(token):
        nonlocal renewals
        response = ask(server, "PUT", keys_of(BOB), id=kept.id)
        renewals += response.status == 200
        try:
            token.s3.list_buckets()
        except token.s3.exceptions.ClientError as error:
            return error.response["Error"]["Code"] == "ExpiredToken"
        return False

    wait_until(lambda: has_ended(left), 6, "the token that is not renewed expires")
    kept.s3.list_buckets()
    wait_until(lambda: has_ended(kept), 10, "the other token expires despite all renewals")
    assert renewals > 1
    assert_refused(ask(server, "PUT", keys_of(BOB), id=kept.id), 400, "ExpiredTokenException")
    short = Token(server, keys_of(ALICE), max_lifetime=1)
    wait_until(lambda: has_ended(short), 4, "a token with a short lifetime expires sooner")
    assert_refused(ask(server, "POST", keys_of(ALICE), max_lifetime=8), 400, "ValidationError")


@pytest.mark.parametrize("who", ["owner", "renewer", "account", "administrator"])
def test_a_cancelled_token_fails_the_next_request(server, bucket, user, who):
    name, keys = user
    token = Token(server, keys, renewer=BOB.account)
    token.s3.list_objects_v2(Bucket=bucket)
    canceller = {
        "owner": keys,
        "renewer": keys_of(BOB),
        "account": keys_of(ALICE),
        "administrator": ROOT_KEYS,
    }[who]
    assert answer_of(ask(server, "DELETE", canceller, id=token.id)) == {}
    with refused("InvalidAccessKeyId", 403):
        token.s3.list_objects_v2(Bucket=bucket)
    assert_refused(ask(server, "DELETE", canceller, id=token.id), 404, "NoSuchEntity")


def test_strangers_cannot_cancel_a_token(server, bucket, user):
    _, keys = user
    for owner, stranger in ((keys_of(ALICE), keys_of(BOB)), (keys_of(ALICE), keys)):
        token = Token(server, owner)
        assert_refused(ask(server, "DELETE", stranger, id=token.id), 403, "AccessDenied")
        token.s3.list_objects_v2(Bucket=bucket)


def test_a_token_ends_with_the_key_that_requested_it(server, iam, bucket, user):
    name, keys = user
    token = Token(server, keys)
    token.s3.list_objects_v2(Bucket=bucket)
    iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status="Inactive")
    with refused("InvalidAccessKeyId", 403):
        token.s3.list_objects_v2(Bucket=bucket)
    iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status="Active")
    token.s3.list_objects_v2(Bucket=bucket)
    iam.delete_access_key(UserName=name, AccessKeyId=keys[0])
    with refused("InvalidAccessKeyId", 403):
        token.s3.list_objects_v2(Bucket=bucket)


@pytest.mark.parametrize(
    "owner", [keys_of(ALICE), ROOT_KEYS], ids=["an account's", "an administrator's"]
)
def test_a_token_cannot_create_credentials(server, iam, owner):
    token = Token(server, owner, renewer=ALICE.id)
    token.s3.list_buckets()
    for call in (
        lambda: token.client(server, "iam").list_users(),
        lambda: token.client(server, "iam").create_access_key(),
        lambda: token.client(server, "sts").get_session_token(),
    ):
        with refused("AccessDenied", 403):
            call()
    for method, query in (
        ("POST", {}),
        ("GET", {}),
        ("PUT", {"id": token.id}),
        ("DELETE", {"id": token.id}),
    ):
        assert_refused(ask(server, method, token.pair, token.session, **query), 403, "AccessDenied")
    for method, path in (
        ("PUT", "/secret"),
        ("DELETE", "/secret"),
        ("PUT", f"/secret/{BOB.id}"),
        ("GET", "/admin/v1/status"),
        ("GET", "/admin/v1/accounts"),
    ):
        request = Request(method, path).set("x-amz-security-token", token.session)
        assert_refused(
            exchange(server.admin, Signer(*token.pair).sign(request, server.admin)),
            403,
            "AccessDenied",
        )
    token.s3.list_buckets()


def test_a_token_cannot_assume_a_role(server, iam, user):
    name, keys = user
    role = new_name("role")
    trust = {
        "Effect": "Allow",
        "Principal": {"AWS": f"arn:aws:iam::{ALICE.account}:user/suite/{name}"},
        "Action": "sts:AssumeRole",
    }
    arn = iam.create_role(
        RoleName=role,
        AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}),
    )["Role"]["Arn"]
    boto(server.endpoint, keys, service="sts").assume_role(RoleArn=arn, RoleSessionName="work")
    with refused("AccessDenied", 403):
        Token(server, keys).client(server, "sts").assume_role(RoleArn=arn, RoleSessionName="work")


def test_temporary_credentials_cannot_request_a_token(server):
    session = boto(server.endpoint, keys_of(ALICE), service="sts").get_session_token()[
        "Credentials"
    ]
    assert_refused(
        ask(
            server,
            "POST",
            (session["AccessKeyId"], session["SecretAccessKey"]),
            session["SessionToken"],
        ),
        403,
        "AccessDenied",
    )
    assert_refused(ask(server, "POST", ("AKIDNOBODY", "x")), 403, "InvalidAccessKeyId")


def test_lists_of_tokens_contain_no_secrets(server, user):
    name, keys = user
    mine, accounts = Token(server, keys, renewer=name), Token(server, keys_of(ALICE))
    listed = ask(server, "GET", keys)
    assert [token["AccessKeyId"] for token in answer_of(listed)["Tokens"]] == [
        mine.id
    ] and answer_of(listed)["Tokens"][0] == mine.shown
    for token in (mine, accounts):
        assert (
            token.session.encode() not in listed.body and token.pair[1].encode() not in listed.body
        )
    of_account = [
        token["AccessKeyId"] for token in answer_of(ask(server, "GET", keys_of(ALICE)))["Tokens"]
    ]
    assert mine.id in of_account and accounts.id in of_account
    assert (
        answer_of(ask(server, "GET", ROOT_KEYS, account=ALICE.account))["Tokens"]
        == answer_of(ask(server, "GET", keys_of(ALICE)))["Tokens"]
    )
    assert mine.id not in [
        token["AccessKeyId"] for token in answer_of(ask(server, "GET", keys_of(BOB)))["Tokens"]
    ]
    assert_refused(ask(server, "GET", keys_of(BOB), account=ALICE.account), 403, "AccessDenied")
    assert int(mine.shown["SequenceNumber"]) < int(accounts.shown["SequenceNumber"])


def test_an_administrator_can_request_a_token_for_another_account(new_server):
    from harness.server import User

    chief = User(9, "chief", admin=True)
    server = new_server(users=(ALICE, BOB, chief))
    server.start().wait_ready()
    assert_refused(ask(server, "POST", keys_of(BOB), account=ALICE.id), 403, "AccessDenied")
    token = Token(server, keys_of(chief), account=ALICE.id)
    assert (
        token.shown["Owner"] == f"arn:aws:iam::{ALICE.account}:root"
        and token.shown["RealUser"] == f"arn:aws:iam::{chief.account}:root"
    )
    token.s3.create_bucket(Bucket="by-a-job")
    boto(server.endpoint, keys_of(ALICE)).list_objects_v2(Bucket="by-a-job")
    theirs = boto(server.endpoint, keys_of(BOB))
    theirs.create_bucket(Bucket="of-another")
    with refused("AccessDenied", 403):
        token.s3.list_objects_v2(Bucket="of-another")
    # Revoking the administrator's key invalidates the token. Revoking the account's key does not.
    server.admin_command("secret", "revoke", ALICE.id)
    token.s3.list_objects_v2(Bucket="by-a-job")
    server.admin_command("secret", "revoke", chief.id)
    with refused("InvalidAccessKeyId", 403):
        token.s3.list_objects_v2(Bucket="by-a-job")


def test_tokens_and_sessions_end_when_the_secret_changes(new_server):
    server = new_server()
    server.start().wait_ready()
    token = Token(server, keys_of(ALICE))
    session = boto(server.endpoint, keys_of(ALICE), service="sts").get_session_token()[
        "Credentials"
    ]
    kept = Token(server, keys_of(BOB))
    server.stop()
    server.config.write_text(
        server.config.read_text().replace(ALICE.secret_key, "another-secret-of-hers")
    )
    server.start().wait_ready()
    boto(server.endpoint, (ALICE.access_key, "another-secret-of-hers")).list_buckets()
    pair = session["AccessKeyId"], session["SecretAccessKey"]
    for client in (
        token.s3,
        boto(server.endpoint, pair, token=session["SessionToken"], signature_version="s3v4"),
    ):
        with refused("InvalidAccessKeyId", 403):
            client.list_buckets()
    assert_refused(ask(server, "PUT", keys_of(ALICE), id=token.id), 403, "SignatureDoesNotMatch")
    kept.s3.list_buckets()


def test_tokens_survive_a_restart(new_server):
    server = new_server()
    server.start().wait_ready()
    token, gone = (Token(server, keys_of(ALICE), renewer=BOB.id) for _ in range(2))
    answer_of(ask(server, "DELETE", keys_of(ALICE), id=gone.id))
    server.kill()
    server.start().wait_ready()
    token.s3.list_buckets()
    answer_of(ask(server, "PUT", keys_of(BOB), id=token.id))
    with refused("InvalidAccessKeyId", 403):
        gone.s3.list_buckets()
    assert [
        shown["AccessKeyId"] for shown in answer_of(ask(server, "GET", keys_of(ALICE)))["Tokens"]
    ] == [token.id]


def test_the_command_line_manages_tokens(server, user):
    name, keys = user
    made = json.loads(
        server.admin_command(
            "token", "get", "--renewer", name, "--max-lifetime", "3600", keys=keys
        ).stdout
    )
    token = made["Token"]["AccessKeyId"]
    pair = token, made["Credentials"]["SecretAccessKey"]
    client = boto(server.endpoint, pair, token=made["Credentials"]["SessionToken"])
    client.list_buckets()
    assert (
        json.loads(server.admin_command("token", "renew", token, keys=keys).stdout)["Expiration"]
        == made["Token"]["MaxDate"]
    )
    assert token in server.admin_command("token", "list", keys=keys).stdout
    server.admin_command("token", "cancel", token, keys=keys)
    with refused("InvalidAccessKeyId", 403):
        client.list_buckets()
    refusal = server.admin_command("token", "cancel", token, keys=keys, check=False)
    assert refusal.returncode == 1 and "NoSuchEntity" in refusal.stderr


@pytest.mark.parametrize(
    "method, query",
    [
        ("PUT", {}),
        ("DELETE", {}),
        ("POST", {"id": "x"}),
        ("GET", {"renewer": "x"}),
        ("PUT", {"id": "x", "renewer": "y"}),
        ("POST", {"renewr": "x"}),
    ],
)
def test_parameters_of_other_methods_are_refused(server, method, query):
    assert_refused(ask(server, method, keys_of(ALICE), **query), 400, "InvalidArgument")


def test_other_methods_are_refused(server):
    assert_refused(ask(server, "PATCH", keys_of(ALICE)), 405, "MethodNotAllowed")


def test_a_token_gives_access_only_to_buckets(server):
    """A token gives no access to a volume's ACL or the account's public access block, because
    changes to them would outlast the token."""
    token = Token(server, ROOT_KEYS)
    signer = Signer(*token.pair)

    def signed(endpoint, method, path, query="", headers=(), body=b""):
        request = Request(
            method, path, query, [*headers, ("x-amz-security-token", token.session)], body
        )
        return exchange(endpoint, signer.sign(request, endpoint))

    for method in ("GET", "POST", "PUT", "DELETE"):
        entry = "" if method == "GET" else "&acl=world%3A%3Al"
        assert signed(server.admin, method, "/admin/v1/acl", "object=s3v" + entry).status == 403, (
            method
        )
    own = Token(server, keys_of(BOB))
    signer, token = Signer(*own.pair), own
    block = b"<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls></PublicAccessBlockConfiguration>"
    path, account = (
        "/v20180820/configuration/publicAccessBlock",
        [("x-amz-account-id", BOB.account)],
    )
    assert signed(server.endpoint, "PUT", path, "", account, block).status == 403
    assert signed(server.endpoint, "DELETE", path, "", account).status == 403
