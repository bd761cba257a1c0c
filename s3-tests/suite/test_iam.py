"""IAM users, groups, roles, keys and policies, and STS sessions, at the S3 endpoint and the admin
endpoint."""

import json
import subprocess
import time
import urllib.request
from urllib.parse import urlencode

import pytest
import rsa
from conftest import keys_of, new_name
from harness.clients import boto, environment
from harness.issuer import Issuer, b64
from harness.server import ALICE, BOB, ROOT_KEYS
from harness.wire import Request, exchange
from support import refused

S3_FULL = "arn:aws:iam::aws:policy/AmazonS3FullAccess"
DENIED = ("AccessDenied", 403)


def policy(actions, resource="*", effect="Allow", **more):
    statement = {"Effect": effect, "Action": actions, "Resource": resource} | more
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def trust(principal, action="sts:AssumeRole", **more):
    statement = {"Effect": "Allow", "Principal": principal, "Action": action} | more
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


@pytest.fixture(scope="session")
def sts(server):
    return boto(server.endpoint, keys_of(ALICE), service="sts")


def s3_of(server, keys, token=None):
    return boto(server.endpoint, keys, token=token)


def session_of(server, credentials, service="s3"):
    keys = credentials["AccessKeyId"], credentials["SecretAccessKey"]
    return boto(server.endpoint, keys, service=service, token=credentials["SessionToken"])


# --- users and keys ---


def test_a_user_lives_from_its_creation_to_its_deletion(server, iam):
    name = new_name("user")
    made = iam.create_user(UserName=name, Path="/a/b/", Tags=[{"Key": "team", "Value": "x"}])[
        "User"
    ]
    account = boto(server.endpoint, keys_of(ALICE), service="sts").get_caller_identity()["Account"]
    assert len(account) == 12 and account.isdigit()
    assert made["Arn"] == f"arn:aws:iam::{account}:user/a/b/{name}" and made["UserId"].startswith(
        "AIDA"
    )
    with refused("EntityAlreadyExists", 409):
        iam.create_user(UserName=name.upper())
    assert iam.get_user(UserName=name)["User"]["Tags"] == [{"Key": "team", "Value": "x"}]
    assert [user["UserName"] for user in iam.list_users(PathPrefix="/a/b/")["Users"]] == [name]
    iam.update_user(UserName=name, NewUserName=f"{name}-2", NewPath="/c/")
    assert iam.get_user(UserName=f"{name}-2")["User"]["UserId"] == made["UserId"]
    with refused("NoSuchEntity", 404):
        iam.get_user(UserName=name)
    iam.delete_user(UserName=f"{name}-2")
    with refused("NoSuchEntity", 404):
        iam.delete_user(UserName=f"{name}-2")


def test_a_user_has_no_permissions_without_a_policy(server, iam, s3, bucket, user):
    name, keys = user
    client = s3_of(server, keys)
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    for call in (
        lambda: client.list_buckets(),
        lambda: client.get_object(Bucket=bucket, Key="k"),
        lambda: client.create_bucket(Bucket=new_name()),
    ):
        with refused(*DENIED):
            call()
    iam.put_user_policy(
        UserName=name,
        PolicyName="read",
        PolicyDocument=policy("s3:GetObject", f"arn:aws:s3:::{bucket}/*"),
    )
    assert client.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    with refused(*DENIED):
        client.put_object(Bucket=bucket, Key="k", Body=b"y")
    iam.attach_user_policy(UserName=name, PolicyArn=S3_FULL)
    client.put_object(Bucket=bucket, Key="k", Body=b"y")
    assert bucket in [found["Name"] for found in client.list_buckets()["Buckets"]]
    # The account owns the objects that its users write.
    assert s3.get_object_acl(Bucket=bucket, Key="k")["Owner"]["ID"] == ALICE.id
    iam.put_user_policy(
        UserName=name,
        PolicyName="no",
        PolicyDocument=policy("s3:*", f"arn:aws:s3:::{bucket}/k", effect="Deny"),
    )
    with refused(*DENIED):
        client.get_object(Bucket=bucket, Key="k")


def test_disabled_and_deleted_keys_fail_immediately(server, iam, user):
    name, keys = user
    iam.attach_user_policy(UserName=name, PolicyArn=S3_FULL)
    client = s3_of(server, keys)
    client.list_buckets()
    iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status="Inactive")
    with refused("InvalidAccessKeyId", 403):
        client.list_buckets()
    iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status="Active")
    client.list_buckets()
    second = iam.create_access_key(UserName=name)["AccessKey"]
    with refused("LimitExceeded", 409):
        iam.create_access_key(UserName=name)
    iam.delete_access_key(UserName=name, AccessKeyId=keys[0])
    with refused("InvalidAccessKeyId", 403):
        client.list_buckets()
    listed = iam.list_access_keys(UserName=name)["AccessKeyMetadata"]
    assert [key["AccessKeyId"] for key in listed] == [second["AccessKeyId"]]


def test_members_have_the_permissions_of_their_groups(server, iam, user):
    name, keys = user
    group = new_name("group")
    iam.create_group(GroupName=group)
    iam.attach_group_policy(GroupName=group, PolicyArn=S3_FULL)
    client = s3_of(server, keys)
    with refused(*DENIED):
        client.list_buckets()
    iam.add_user_to_group(GroupName=group, UserName=name)
    client.list_buckets()
    assert [found["UserName"] for found in iam.get_group(GroupName=group)["Users"]] == [name]
    assert [found["GroupName"] for found in iam.list_groups_for_user(UserName=name)["Groups"]] == [
        group
    ]
    with refused("DeleteConflict", 409):
        iam.delete_group(GroupName=group)
    iam.remove_user_from_group(GroupName=group, UserName=name)
    with refused(*DENIED):
        client.list_buckets()
    iam.detach_group_policy(GroupName=group, PolicyArn=S3_FULL)
    iam.delete_group(GroupName=group)


def test_managed_policies_have_versions_and_boundaries_restrict_them(server, iam, s3, bucket, user):
    name, keys = user
    client = s3_of(server, keys)
    arn = iam.create_policy(
        PolicyName=new_name("policy"), PolicyDocument=policy("s3:ListBucket"), Description="d"
    )["Policy"]["Arn"]
    iam.attach_user_policy(UserName=name, PolicyArn=arn)
    client.list_objects_v2(Bucket=bucket)
    version = iam.create_policy_version(
        PolicyArn=arn, PolicyDocument=policy("s3:PutObject"), SetAsDefault=True
    )["PolicyVersion"]
    assert version["VersionId"] == "v2"
    with refused(*DENIED):
        client.list_objects_v2(Bucket=bucket)
    client.put_object(Bucket=bucket, Key="k", Body=b"")
    iam.set_default_policy_version(PolicyArn=arn, VersionId="v1")
    client.list_objects_v2(Bucket=bucket)
    shown = iam.get_policy_version(PolicyArn=arn, VersionId="v2")["PolicyVersion"]
    assert (
        shown["Document"]["Statement"][0]["Action"] == "s3:PutObject"
        and not shown["IsDefaultVersion"]
    )
    iam.put_user_permissions_boundary(
        UserName=name, PermissionsBoundary="arn:aws:iam::aws:policy/IAMFullAccess"
    )
    with refused(*DENIED):
        client.list_objects_v2(Bucket=bucket)
    iam.delete_user_permissions_boundary(UserName=name)
    client.list_objects_v2(Bucket=bucket)
    with refused("DeleteConflict", 409):
        iam.delete_policy(PolicyArn=arn)
    entities = iam.list_entities_for_policy(PolicyArn=arn)
    assert [found["UserName"] for found in entities["PolicyUsers"]] == [name]
    iam.detach_user_policy(UserName=name, PolicyArn=arn)
    iam.delete_policy_version(PolicyArn=arn, VersionId="v2")
    iam.delete_policy(PolicyArn=arn)


def test_a_bucket_policy_can_allow_a_single_user(server, iam, s3, bucket, user):
    name, keys = user
    client = s3_of(server, keys)
    arn = iam.get_user(UserName=name)["User"]["Arn"]
    text = json.dumps(
        {
            "Version": "2012-10-17",
            "Statement": [
                {
                    "Effect": "Allow",
                    "Principal": {"AWS": arn},
                    "Action": "s3:ListBucket",
                    "Resource": f"arn:aws:s3:::{bucket}",
                }
            ],
        }
    )
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    client.list_objects_v2(Bucket=bucket)
    with refused(*DENIED):
        client.put_object(Bucket=bucket, Key="k", Body=b"")


def test_access_to_another_account_needs_policies_on_both_sides(
    server, iam, s3, bobs, bucket, user
):
    name, keys = user
    theirs = new_name()
    bobs.create_bucket(Bucket=theirs)
    client = s3_of(server, keys)
    iam.attach_user_policy(UserName=name, PolicyArn=S3_FULL)
    with refused(*DENIED):
        client.list_objects_v2(Bucket=theirs)
    account = iam.get_user()["User"]["Arn"]
    text = json.dumps(
        {
            "Version": "2012-10-17",
            "Statement": [
                {
                    "Effect": "Allow",
                    "Principal": {"AWS": account},
                    "Action": "s3:ListBucket",
                    "Resource": f"arn:aws:s3:::{theirs}",
                }
            ],
        }
    )
    bobs.put_bucket_policy(Bucket=theirs, Policy=text)
    client.list_objects_v2(Bucket=theirs)
    iam.detach_user_policy(UserName=name, PolicyArn=S3_FULL)
    with refused(*DENIED):
        client.list_objects_v2(Bucket=theirs)


def test_accounts_cannot_see_each_other_s_identities(server, iam, user):
    name, _ = user
    bobs = boto(server.endpoint, keys_of(BOB), service="iam")
    with refused("NoSuchEntity", 404):
        bobs.get_user(UserName=name)
    assert name not in [found["UserName"] for found in bobs.list_users()["Users"]]


def test_users_need_policies_to_use_iam(server, iam, user):
    name, keys = user
    own = boto(server.endpoint, keys, service="iam")
    with refused(*DENIED):
        own.list_users()
    iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/IAMReadOnlyAccess")
    assert own.get_user()["User"]["UserName"] == name
    with refused(*DENIED):
        own.create_user(UserName=new_name("user"))


def test_policies_can_be_simulated(iam, user):
    name, _ = user
    arn = iam.get_user(UserName=name)["User"]["Arn"]
    iam.put_user_policy(
        UserName=name, PolicyName="p", PolicyDocument=policy("s3:Get*", "arn:aws:s3:::films/*")
    )
    asked = iam.simulate_principal_policy(
        PolicySourceArn=arn,
        ActionNames=["s3:GetObject", "s3:PutObject"],
        ResourceArns=["arn:aws:s3:::films/a"],
    )
    assert [result["EvalDecision"] for result in asked["EvaluationResults"]] == [
        "allowed",
        "implicitDeny",
    ]


def test_users_are_listed_in_pages(iam):
    path = f"/{new_name('path')}/"
    user = new_name("user")
    names = [f"{user}-{letter}" for letter in "abc"]
    for name in names:
        iam.create_user(UserName=name, Path=path)
    pages = iam.get_paginator("list_users").paginate(
        PathPrefix=path, PaginationConfig={"PageSize": 2}
    )
    assert [[user["UserName"] for user in page["Users"]] for page in pages] == [
        names[:2],
        names[2:],
    ]


@pytest.mark.parametrize(
    "call, code",
    [
        (lambda iam: iam.create_user(UserName="a b"), "ValidationError"),
        (
            lambda iam: iam.put_user_policy(UserName="nobody", PolicyName="p", PolicyDocument="{"),
            "MalformedPolicyDocument",
        ),
        (
            lambda iam: iam.create_role(RoleName="r", AssumeRolePolicyDocument=policy("*")),
            "MalformedPolicyDocument",
        ),
        (lambda iam: iam.attach_user_policy(UserName="nobody", PolicyArn=S3_FULL), "NoSuchEntity"),
        (
            lambda iam: iam.create_login_profile(UserName="nobody", Password="password"),
            "InvalidAction",
        ),
    ],
)
def test_invalid_iam_requests_are_refused(iam, call, code):
    with refused(code):
        call(iam)


# --- sessions ---


def test_a_session_has_the_permissions_of_its_role_and_policy(server, iam, sts, s3, bucket, user):
    name, keys = user
    role = new_name("role")
    account = sts.get_caller_identity()["Account"]
    arn = iam.create_role(
        RoleName=role,
        Path="/r/",
        AssumeRolePolicyDocument=trust({"AWS": f"arn:aws:iam::{account}:user/suite/{name}"}),
    )["Role"]["Arn"]
    iam.attach_role_policy(RoleName=role, PolicyArn=S3_FULL)
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    users = boto(server.endpoint, keys, service="sts")
    answer = users.assume_role(RoleArn=arn, RoleSessionName="work")
    assert answer["AssumedRoleUser"]["Arn"] == f"arn:aws:sts::{account}:assumed-role/{role}/work"
    credentials = answer["Credentials"]
    client = session_of(server, credentials)
    assert client.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    who = session_of(server, credentials, "sts").get_caller_identity()
    assert who["Arn"] == answer["AssumedRoleUser"]["Arn"]
    narrow = users.assume_role(RoleArn=arn, RoleSessionName="work", Policy=policy("s3:ListBucket"))[
        "Credentials"
    ]
    with refused(*DENIED):
        session_of(server, narrow).get_object(Bucket=bucket, Key="k")
    # The role does not trust Bob, so his other permissions do not matter.
    with refused(*DENIED):
        boto(server.endpoint, keys_of(BOB), service="sts").assume_role(
            RoleArn=arn, RoleSessionName="work"
        )
    iam.detach_role_policy(RoleName=role, PolicyArn=S3_FULL)
    with refused(*DENIED):
        client.get_object(Bucket=bucket, Key="k")
    iam.delete_role(RoleName=role)
    with refused("InvalidAccessKeyId", 403):
        client.get_object(Bucket=bucket, Key="k")


def test_a_session_token_is_valid_only_with_its_key(server, sts):
    credentials = sts.get_session_token()["Credentials"]
    session_of(server, credentials).list_buckets()
    keys = credentials["AccessKeyId"], credentials["SecretAccessKey"]
    with refused("InvalidToken", 400):
        s3_of(server, keys).list_buckets()
    with refused("InvalidToken", 400):
        s3_of(server, keys, token=credentials["SessionToken"][:-4] + "AAAA").list_buckets()
    with refused("InvalidToken", 400):
        s3_of(server, keys_of(ALICE), token=credentials["SessionToken"]).list_buckets()


def test_a_session_can_presign_urls(server, sts, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    credentials = sts.get_session_token()["Credentials"]
    keys = credentials["AccessKeyId"], credentials["SecretAccessKey"]
    client = boto(
        server.endpoint, keys, token=credentials["SessionToken"], signature_version="s3v4"
    )
    url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    assert urllib.request.urlopen(url).read() == b"x"


def test_session_durations_are_limited(server):
    sts = boto(server.endpoint, keys_of(ALICE), service="sts", parameter_validation=False)
    for seconds in (899, 129_601):
        with refused("ValidationError", 400):
            sts.get_session_token(DurationSeconds=seconds)


@pytest.fixture(scope="module")
def issuer():
    issuer = Issuer()
    yield issuer
    issuer.server.shutdown()


@pytest.fixture(scope="module")
def trusting(issuer, tmp_path_factory):
    """A server that trusts the issuer, and a role that the issuer's users can assume."""
    from harness.server import Server

    server = Server(
        tmp_path_factory.mktemp("trusting"), config=f'[oidc]\nissuers = ["{issuer.url}"]\n'
    )
    server.start().wait_ready()
    iam = boto(server.endpoint, keys_of(ALICE), service="iam")
    arn = iam.create_open_id_connect_provider(
        Url=issuer.url, ClientIDList=["store"], ThumbprintList=["a" * 40]
    )["OpenIDConnectProviderArn"]
    host = issuer.url.removeprefix("http://")
    document = trust(
        {"Federated": arn},
        "sts:AssumeRoleWithWebIdentity",
        Condition={"StringEquals": {f"{host}:sub": "ada"}},
    )
    role = iam.create_role(RoleName="web", AssumeRolePolicyDocument=document)["Role"]["Arn"]
    iam.attach_role_policy(RoleName="web", PolicyArn=S3_FULL)
    yield server, role
    server.kill()


def test_a_web_identity_can_assume_a_role_that_trusts_its_provider(issuer, trusting):
    server, role = trusting
    sts = boto(server.endpoint, ("none", "none-none"), service="sts")
    answer = sts.assume_role_with_web_identity(
        RoleArn=role, RoleSessionName="web", WebIdentityToken=issuer.token()
    )
    assert answer["SubjectFromWebIdentityToken"] == "ada" and answer["Audience"] == "store"
    session_of(server, answer["Credentials"]).create_bucket(Bucket=new_name())


@pytest.mark.parametrize(
    "claims, code",
    [
        ({"sub": "eve"}, "AccessDenied"),
        ({"aud": "other"}, "InvalidIdentityToken"),
        ({"iss": "http://127.0.0.1:1/realm"}, "InvalidIdentityToken"),
        ({"exp": 1_000_000_000}, "ExpiredTokenException"),
        ({"exp": None}, "InvalidIdentityToken"),
        ({"nbf": 4_000_000_000}, "InvalidIdentityToken"),
        ({"sub": None}, "InvalidIdentityToken"),
        ({"headers": {"kid": "../../etc/passwd"}}, "InvalidIdentityToken"),
        ({"padding": "x" * 30_000}, "InvalidIdentityToken"),
    ],
)
def test_a_web_identity_token_with_wrong_claims_is_refused(issuer, trusting, claims, code):
    server, role = trusting
    sts = boto(server.endpoint, ("none", "none-none"), service="sts")
    with refused(code):
        sts.assume_role_with_web_identity(
            RoleArn=role, RoleSessionName="web", WebIdentityToken=issuer.token(**claims)
        )


def test_a_web_identity_token_with_a_wrong_signature_is_refused(issuer, trusting):
    server, role = trusting
    sts = boto(server.endpoint, ("none", "none-none"), service="sts")
    good = issuer.token()
    unsigned = f"{b64({'alg': 'none', 'kid': 'one'})}.{good.split('.')[1]}."
    known = json.dumps(issuer.document("/realm/keys")).encode()
    for token in (
        issuer.token(key=rsa.newkeys(1024)[1]),
        unsigned,
        issuer.token(secret=known),
        "x.y.z",
        good[:-6] + "AAAAAA",
    ):
        with refused("InvalidIdentityToken", 400):
            sts.assume_role_with_web_identity(
                RoleArn=role, RoleSessionName="web", WebIdentityToken=token
            )


def test_a_role_session_has_no_access_keys_of_its_own(server, iam, sts):
    account = sts.get_caller_identity()["Account"]
    role = new_name("role")
    arn = iam.create_role(RoleName=role, AssumeRolePolicyDocument=trust({"AWS": account}))["Role"][
        "Arn"
    ]
    iam.put_role_policy(RoleName=role, PolicyName="keys", PolicyDocument=policy("iam:*"))
    credentials = sts.assume_role(RoleArn=arn, RoleSessionName="work")["Credentials"]
    own = session_of(server, credentials, "iam")
    for call in (own.create_access_key, own.list_access_keys, own.get_user):
        with refused("ValidationError", 400):
            call()


def test_a_session_has_no_access_to_iam_and_ends_with_its_key(server, iam, user):
    name, keys = user
    iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    credentials = boto(server.endpoint, keys, service="sts").get_session_token()["Credentials"]
    with refused(*DENIED):
        session_of(server, credentials, "iam").list_users()
    client = session_of(server, credentials)
    client.list_buckets()
    iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status="Inactive")
    with refused("InvalidAccessKeyId", 403):
        client.list_buckets()


def test_denials_ignore_the_case_of_names(server, iam, user):
    name, keys = user
    boss = new_name("boss")
    arn = iam.create_user(UserName=boss)["User"]["Arn"]
    iam.put_user_policy(
        UserName=name,
        PolicyName="p",
        PolicyDocument=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {"Effect": "Allow", "Action": "iam:*", "Resource": "*"},
                    {"Effect": "Deny", "Action": "iam:*", "Resource": arn},
                    {
                        "Effect": "Deny",
                        "Action": "iam:*",
                        "Resource": arn.replace(f"user/{boss}", "user/admins/*"),
                    },
                    {
                        "Effect": "Deny",
                        "Action": "iam:AttachUserPolicy",
                        "Resource": "*",
                        "Condition": {"ArnEquals": {"iam:PolicyARN": S3_FULL}},
                    },
                ],
            }
        ),
    )
    own = boto(server.endpoint, keys, service="iam")
    own.get_user(UserName=name)
    for spelt in (boss, boss.upper()):
        with refused(*DENIED):
            own.create_access_key(UserName=spelt)
    for spelt in (S3_FULL, S3_FULL.replace("AmazonS3", "amazons3")):
        with refused(*DENIED):
            own.attach_user_policy(UserName=name, PolicyArn=spelt)
    # The policy denies actions on users below this path, so the user must not be moved there.
    with refused(*DENIED):
        own.update_user(UserName=name, NewPath="/admins/")


def test_the_cost_of_a_simulation_is_bounded(iam):
    pattern = policy("s3:*", "arn:aws:s3:::*?" + "a" * 9_000 + "b*")
    with refused("ValidationError", 400):
        iam.simulate_custom_policy(
            PolicyInputList=[pattern] * 6,
            ActionNames=["s3:GetObject"] * 100,
            ResourceArns=["arn:aws:s3:::" + "a" * 2_000],
        )


# --- signatures ---


def test_unsigned_iam_requests_are_refused(server, signer):
    body = b"Action=ListUsers&Version=2010-05-08"
    headers = [
        ("Host", server.endpoint.removeprefix("http://")),
        ("Content-Type", "application/x-www-form-urlencoded"),
        ("Content-Length", str(len(body))),
    ]
    answer = exchange(server.endpoint, Request("POST", "/", "", headers, body))
    assert answer.status == 403 and b"MissingAuthenticationToken" in answer.body, str(answer)
    answer = exchange(
        server.endpoint, Request("POST", "/", "", headers + [("x-amz-security-token", "t")], body)
    )
    assert answer.status == 403, str(answer)


# --- administrators ---


def admin(server, *words, keys=ROOT_KEYS):
    command = [server.binary, "admin", "--endpoint", server.admin, "--json", *words]
    done = subprocess.run(
        command, env=environment(server.endpoint, keys), capture_output=True, text=True, timeout=60
    )
    return done.returncode, (
        json.loads(done.stdout) if done.stdout.startswith(("{", "[")) else done.stderr
    )


def test_administrators_manage_identities_with_commands(server, tmp_path):
    name, group = new_name("user"), new_name("group")
    document = tmp_path / "policy.json"
    document.write_text(policy("s3:*"))
    alice = ["--account", ALICE.id]
    for words in (
        ["user", "create", name],
        ["group", "create", group],
        ["group", "add", group, name],
        ["group", "put-policy", group, "all", str(document)],
        ["user", "attach", name, S3_FULL],
    ):
        code, answer = admin(server, *words, *alice)
        assert code == 0, answer
    code, pair = admin(server, "key", "create", name, *alice)
    pair = pair["result"]["AccessKey"]
    s3_of(server, (pair["AccessKeyId"], pair["SecretAccessKey"])).list_buckets()
    code, listed = admin(server, "user", "list", *alice)
    assert name in [user["UserName"] for user in listed["result"]["Users"]]
    # Bob is not an administrator of the cluster.
    code, answer = admin(server, "user", "list", *alice, keys=keys_of(BOB))
    assert code == 1 and "AccessDenied" in answer
    # An unknown account number does not fall back to the caller's own account.
    code, answer = admin(server, "key", "create", "--account", "999999999999")
    assert code == 1 and "NoSuchEntity" in answer
    code, answer = admin(server, "user", "list", "--account", "999999999999", keys=keys_of(BOB))
    assert code == 1 and "AccessDenied" in answer
    code, answer = admin(server, "key", "disable", pair["AccessKeyId"], "--user", name, *alice)
    assert code == 0, answer
    with refused("InvalidAccessKeyId"):
        s3_of(server, (pair["AccessKeyId"], pair["SecretAccessKey"])).list_buckets()


def test_aws_cli_can_use_iam_and_sts_at_both_listeners(server):
    for endpoint in (server.endpoint, server.admin):
        env = environment(endpoint, keys_of(ALICE))
        name = new_name("user")
        run = lambda *words: (
            subprocess.run(
                ["aws", *words], env=env, capture_output=True, text=True, timeout=60, check=True
            ).stdout
        )
        run("iam", "create-user", "--user-name", name)
        assert name in run("iam", "list-users")
        assert "assumed" not in run("sts", "get-caller-identity")
        run("iam", "delete-user", "--user-name", name)


def test_explain_shows_why_a_request_was_refused(server, s3, bobs, bucket):
    text = json.dumps(
        {
            "Version": "2012-10-17",
            "Statement": [
                {
                    "Sid": "Closed",
                    "Effect": "Deny",
                    "Principal": "*",
                    "Action": "s3:ListBucket",
                    "Resource": f"arn:aws:s3:::{bucket}",
                }
            ],
        }
    )
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    with refused(*DENIED) as caught:
        bobs.list_objects_v2(Bucket=bucket)
    request = caught.value.response["ResponseMetadata"]["RequestId"]
    code, found = admin(server, "explain", request)
    assert code == 0, found
    assert "Closed" in found["why"] and found["bucket"] == bucket
    code, answer = admin(server, "explain", request, keys=keys_of(BOB))
    assert code == 1 and "AccessDenied" in answer
    with refused("SignatureDoesNotMatch") as caught:
        s3_of(server, (ALICE.access_key, "another-secret-of-hers")).list_buckets()
    code, found = admin(server, "explain", caught.value.response["ResponseMetadata"]["RequestId"])
    assert code == 0, found
    assert (
        "canonical request" in found["why"]
        and "host:" in found["why"]
        and ALICE.secret_key not in found["why"]
    )


def test_explain_also_works_without_an_existing_bucket(server, root):
    name, bucket = new_name("carol"), new_name()
    iam = boto(server.endpoint, keys_of(ALICE), service="iam")
    iam.create_user(UserName=name)
    made = iam.create_access_key(UserName=name)["AccessKey"]
    keys = made["AccessKeyId"], made["SecretAccessKey"]
    iam.put_user_policy(
        UserName=name,
        PolicyName="shut",
        PolicyDocument=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Sid": "NoBuckets",
                        "Effect": "Deny",
                        "Action": "s3:CreateBucket",
                        "Resource": "*",
                    }
                ],
            }
        ),
    )

    def why(call):
        with refused(*DENIED) as caught:
            call()
        code, found = admin(
            server, "explain", caught.value.response["ResponseMetadata"]["RequestId"]
        )
        assert code == 0 and found["caller"].endswith(f":user/{name}"), found
        return found["bucket"], found["why"]

    hers = s3_of(server, keys)
    assert why(lambda: hers.create_bucket(Bucket=bucket)) == (
        bucket,
        "s3:CreateBucket: explicitly denied by statement 1 (NoBuckets) of the identity policy shut",
    )
    assert why(hers.list_buckets) == (None, "s3:ListAllMyBuckets: no identity policy allows it")
    about, told = why(
        lambda: boto(server.endpoint, keys, service="iam").create_user(UserName="dora")
    )
    assert (
        about is None
        and told.startswith("iam:CreateUser on arn:aws:iam::")
        and told.endswith(":user/dora: no identity policy allows it")
    ), told


def signed_twice_claimed(issuer, claims):
    now = int(time.time())
    text = f'{{"iss": "{issuer.url}", "exp": {now + 600}, {claims if "aud" in claims else claims + ", " + chr(34) + "aud" + chr(34) + ": " + chr(34) + "store" + chr(34)}}}'
    signed = f"{b64({'alg': 'RS256', 'typ': 'JWT', 'kid': 'one'})}.{b64(text.encode())}"
    return f"{signed}.{b64(rsa.sign(signed.encode(), issuer.key, 'SHA-256'))}"


@pytest.mark.parametrize(
    "token, status",
    [
        (lambda issuer: issuer.token(headers={"kid": "http://127.0.0.1:1/keys"}), 400),
        (lambda issuer: issuer.token(headers={"kid": "' OR 1=1 --"}), 400),
        (
            lambda issuer: issuer.token(headers={"jku": "http://127.0.0.1:1/keys", "kid": "two"}),
            400,
        ),
        (lambda issuer: issuer.token(secret=b"a" * 40), 400),
        (lambda issuer: issuer.token(headers={"alg": "none"}), 400),
        (lambda issuer: issuer.token(headers={"alg": "NONE"}), 400),
        (lambda issuer: issuer.token(headers={"alg": "PS256"}), 400),
        (lambda issuer: issuer.token(padding="x" * (1 << 20)), 400),
        (lambda issuer: signed_twice_claimed(issuer, '"sub": "eve", "sub": "ada"'), 400),
        (
            lambda issuer: signed_twice_claimed(
                issuer, '"sub": "ada", "aud": "store", "aud": "other"'
            ),
            400,
        ),
    ],
    ids=[
        "kid a URL",
        "kid SQL",
        "jku",
        "a secret",
        "none",
        "NONE",
        "another algorithm",
        "1 MiB",
        "subject twice",
        "audience twice",
    ],
)
def test_a_forged_web_identity_token_is_refused(issuer, trusting, token, status):
    """The error response does not contain credentials."""
    server, role = trusting
    body = urlencode(
        {
            "Action": "AssumeRoleWithWebIdentity",
            "Version": "2011-06-15",
            "RoleArn": role,
            "RoleSessionName": "web",
            "WebIdentityToken": token(issuer),
        }
    ).encode()
    request = Request(
        "POST",
        "/",
        headers=[
            ("host", server.endpoint[7:]),
            ("content-type", "application/x-www-form-urlencoded"),
            ("content-length", str(len(body))),
        ],
        body=body,
    )
    response = exchange(server.endpoint, request)
    assert response.status == status and b"SessionToken" not in response.body, str(response)
