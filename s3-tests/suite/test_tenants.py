"""Tenants: accounts with their own volume for buckets.

In these tests, three accounts have a bucket with the same name. No request and no kind of signature
gives one account access to another's bucket, unless its owner allows it. Other accounts then
address the bucket as `volume:bucket`.
"""

import json
import urllib.request

import botocore.handlers
import pytest

from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, ROOT_KEYS, Server, User, wait_until
from harness.sigv2 import SignerV2
from harness.wire import Request, exchange, path_of
from support import body_of, keys_in, refused
from test_access_logs import parsed
from test_forms import form, request_of


class Tenant(User):
    def __init__(self, number, name, volume):
        super().__init__(number, name)
        self.volume = volume


RED, BLUE, CRIMSON = Tenant(3, "red", "red"), Tenant(4, "blue", "blue"), Tenant(5, "crimson", "red")
USERS = (ALICE, RED, BLUE, CRIMSON)
# Prefix that other accounts use to address this account's buckets.
QUALIFIED = {ALICE: ":", RED: "red:", BLUE: "blue:"}


def client(server, keys, token=None, **config):
    """Returns a boto3 client that accepts `volume:bucket` as a bucket name."""
    made = boto(server.endpoint, keys, token=token, **config)
    made.meta.events.unregister("before-parameter-build.s3", botocore.handlers.validate_bucket_name)
    return made


def config(receiver):
    return (
        f'[gateway]\naccess_log_roll = "500ms"\nsigv2 = true\n\n'
        f'[notifications.hook]\nurl = "http://127.0.0.1:{receiver.port}/hook"\n\n'
        f'[[bucket]]\nname = "declared"\nowner = "{RED.id}"\n\n[[bucket]]\nname = "declared"\nowner = "{BLUE.id}"\n\n'
        f'[[bucket]]\nname = "blue:placed"\nowner = "{ALICE.id}"\n\n'
    )


@pytest.fixture(scope="module")
def tenants(tmp_path_factory, receiver):
    server = Server(tmp_path_factory.mktemp("server-tenants"), config=config(receiver), users=USERS)
    server.start().wait_ready()
    yield server
    assert server.stop() == 0, server.log_tail(15)


@pytest.fixture(scope="module")
def clients(tenants):
    """An S3 client for each user."""
    return {user: client(tenants, keys_of(user)) for user in USERS}


@pytest.fixture
def data(clients):
    """The name that three buckets share: one in the default account, and one in each of two
    tenants.
    """
    name = new_name("data")
    for user in QUALIFIED:
        clients[user].create_bucket(Bucket=name)
        clients[user].put_object(Bucket=name, Key="k", Body=user.id.encode())
    return name


def allow(client, bucket, *actions, principal="*", resource=None):
    resource = resource or [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    client.put_bucket_policy(
        Bucket=bucket,
        Policy=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Principal": principal,
                        "Action": list(actions),
                        "Resource": resource,
                    }
                ],
            }
        ),
    )


def others(user):
    return [other for other in QUALIFIED if other is not user]


def test_buckets_of_different_tenants_can_have_the_same_name(clients, data):
    for user in QUALIFIED:
        mine = clients[user]
        assert body_of(mine, data, "k") == user.id.encode()
        assert data in [bucket["Name"] for bucket in mine.list_buckets()["Buckets"]]
        mine.put_object(Bucket=data, Key=f"only-{user.id}", Body=b"x")
        assert keys_in(mine.list_objects_v2(Bucket=data)) == sorted(["k", f"only-{user.id}"])
        assert mine.head_object(Bucket=data, Key="k")["ContentLength"] == len(user.id)
        assert mine.get_bucket_acl(Bucket=data)["Owner"]["ID"] == user.id
    clients[RED].delete_objects(
        Bucket=data, Delete={"Objects": [{"Key": "k"}, {"Key": f"only-{RED.id}"}]}
    )
    clients[RED].delete_bucket(Bucket=data)
    with refused("404", 404):
        clients[RED].head_bucket(Bucket=data)
    for user in (ALICE, BLUE):
        assert body_of(clients[user], data, "k") == user.id.encode()


def test_buckets_of_other_tenants_are_not_accessible(clients, data):
    for user in QUALIFIED:
        for other in others(user):
            there = QUALIFIED[other] + data
            for call in (
                lambda: clients[user].get_object(Bucket=there, Key="k"),
                lambda: clients[user].put_object(Bucket=there, Key="k", Body=b""),
                lambda: clients[user].delete_object(Bucket=there, Key="k"),
                lambda: clients[user].list_objects_v2(Bucket=there),
                lambda: clients[user].create_multipart_upload(Bucket=there, Key="k"),
                lambda: clients[user].get_bucket_policy(Bucket=there),
                lambda: clients[user].copy_object(Bucket=data, Key="copy", CopySource=f"{there}/k"),
                lambda: clients[user].copy_object(Bucket=there, Key="copy", CopySource=f"{data}/k"),
            ):
                with refused("AccessDenied", 403):
                    call()
        # An account can also use the volume-qualified name of its own bucket.
        assert body_of(clients[user], QUALIFIED[user] + data, "k") == user.id.encode()


def test_a_policy_can_allow_access_through_the_volume(clients, data):
    allow(
        clients[RED],
        data,
        "s3:GetObject",
        "s3:PutObject",
        "s3:ListBucket",
        principal={"AWS": [ALICE.account, BLUE.account]},
    )
    for user in (ALICE, BLUE):
        there = f"red:{data}"
        assert body_of(clients[user], there, "k") == RED.id.encode()
        assert "k" in keys_in(clients[user].list_objects_v2(Bucket=there))
        clients[user].copy_object(Bucket=data, Key="theirs", CopySource=f"{there}/k")
        assert body_of(clients[user], data, "theirs") == RED.id.encode()
        clients[user].copy_object(Bucket=there, Key=f"from-{user.id}", CopySource=f"{data}/k")
        clients[user].copy_object(Bucket=data, Key="own", CopySource=f"{data}/k")
        assert body_of(clients[user], data, "own") == user.id.encode()
        with refused("AccessDenied", 403):
            clients[user].delete_object(Bucket=there, Key="k")
    assert keys_in(clients[RED].list_objects_v2(Bucket=data)) == sorted(
        [f"from-{ALICE.id}", f"from-{BLUE.id}", "k"]
    )
    # The policy can name the bucket with its volume. It never applies to other buckets with the
    # same name.
    allow(clients[RED], data, "s3:GetObject", resource=[f"arn:aws:s3::red:{data}/*"])
    assert body_of(clients[BLUE], f"red:{data}", "k") == RED.id.encode()
    with refused("AccessDenied", 403):
        clients[RED].get_object(Bucket=f"blue:{data}", Key="k")
    with refused("MalformedPolicy", 400):
        allow(clients[RED], data, "s3:GetObject", resource=[f"arn:aws:s3::blue:{data}/*"])


def test_multipart_uploads_belong_to_their_volume(clients, data):
    begun = {
        user: clients[user].create_multipart_upload(Bucket=data, Key="parts")["UploadId"]
        for user in QUALIFIED
    }
    for user in QUALIFIED:
        for other in others(user):
            with refused("NoSuchUpload", 404):
                clients[user].upload_part(
                    Bucket=data, Key="parts", UploadId=begun[other], PartNumber=1, Body=b"x"
                )
    for user, upload in begun.items():
        listed = clients[user].list_multipart_uploads(Bucket=data)["Uploads"]
        assert [entry["UploadId"] for entry in listed] == [upload]
        part = clients[user].upload_part(
            Bucket=data, Key="parts", UploadId=upload, PartNumber=1, Body=user.id.encode()
        )
        copied = clients[user].upload_part_copy(
            Bucket=data, Key="parts", UploadId=upload, PartNumber=1, CopySource=f"{data}/k"
        )
        assert copied["CopyPartResult"]["ETag"] == part["ETag"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        clients[user].complete_multipart_upload(
            Bucket=data, Key="parts", UploadId=upload, MultipartUpload=parts
        )
        assert body_of(clients[user], data, "parts") == user.id.encode()


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_a_url_refers_to_its_signer_s_bucket(tenants, data, version):
    for user in QUALIFIED:
        mine = client(tenants, keys_of(user), signature_version=version)
        for name in (data, QUALIFIED[user] + data):
            url = mine.generate_presigned_url("get_object", Params={"Bucket": name, "Key": "k"})
            assert urllib.request.urlopen(url).read() == user.id.encode()


def test_version_2_signatures_refer_to_the_signer_s_volume(tenants, data):
    for user in QUALIFIED:
        signed = SignerV2(*keys_of(user)).sign(Request("GET", path_of(data, "k")), tenants.endpoint)
        assert exchange(tenants.endpoint, signed).body == user.id.encode()


def test_a_form_is_valid_only_for_the_bucket_of_its_signer(tenants, clients, data, receiver):
    page = [("origin", "http://page.example")]
    clients[RED].put_bucket_cors(
        Bucket=data,
        CORSConfiguration={"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["POST"]}]},
    )
    allow(clients[BLUE], data, "s3:PutObject", principal={"AWS": RED.account})
    red = client(tenants, keys_of(RED), signature_version="s3v4")
    made = red.generate_presigned_post(data, "posted", ExpiresIn=60)["fields"]

    def post(bucket):
        request = request_of(bucket, form(made, b"by a form"))
        request.headers.extend(page)
        return exchange(tenants.endpoint, request)

    answer = post(data)
    assert (answer.status, answer.header("access-control-allow-origin")) == (204, "*")
    assert body_of(clients[RED], data, "posted") == b"by a form"
    assert post(f"red:{data}").status == 204
    # Red may write to Blue's bucket, but this form was signed for Red's own bucket.
    for elsewhere in (f"blue:{data}", f":{data}"):
        assert (post(elsewhere).status, post(elsewhere).code) == (403, "AccessDenied")
    for user in (ALICE, BLUE):
        assert "posted" not in keys_in(clients[user].list_objects_v2(Bucket=data))
    meant = red.generate_presigned_post(f"blue:{data}", "posted", ExpiresIn=60)["fields"]
    assert (
        exchange(tenants.endpoint, request_of(f"blue:{data}", form(meant, b"meant"))).status == 204
    )
    assert body_of(clients[BLUE], data, "k") == BLUE.id.encode()


def test_anonymous_requests_use_the_default_volume_or_name_one(tenants, clients, data):
    def read(bucket):
        answer = exchange(
            tenants.endpoint, Request("GET", path_of(bucket, "k"), headers=[("host", "localhost")])
        )
        return answer.status, answer.body if answer.status == 200 else answer.code

    assert read(data) == read(f"red:{data}") == (403, "AccessDenied")
    allow(clients[RED], data, "s3:GetObject")
    assert read(data) == (403, "AccessDenied")
    assert read(f"red:{data}") == (200, RED.id.encode())
    allow(clients[ALICE], data, "s3:GetObject")
    assert read(data) == read(f":{data}") == read(f"s3v:{data}") == (200, ALICE.id.encode())
    assert read(f"blue:{data}") == (403, "AccessDenied")
    assert read("green:nothing") == (404, "NoSuchBucket")
    # A wrong signature is refused.
    stranger = client(tenants, (RED.access_key, "not/the/secret+of=red-0123456789"))
    with refused("SignatureDoesNotMatch", 403):
        stranger.get_object(Bucket=data, Key="k")


@pytest.mark.parametrize(
    "name", ["red:", "::data", "red:blue:data", "RED:data", "r:data", "red:Data", "red:da"]
)
def test_invalid_bucket_names_are_refused(clients, name):
    with refused("InvalidBucketName", 400):
        clients[RED].list_objects_v2(Bucket=name)
    with refused("InvalidArgument", 400):
        clients[RED].copy_object(Bucket="declared", Key="k", CopySource=f"{name}/k")


def test_bucket_names_are_unique_within_a_volume(tenants, clients, data):
    for user in QUALIFIED:
        clients[user].create_bucket(Bucket=data)
        clients[user].create_bucket(Bucket=QUALIFIED[user] + data)
        for other in others(user):
            # The response does not reveal whether the bucket exists.
            for name in (data, new_name("absent")):
                with refused("AccessDenied", 403):
                    clients[user].create_bucket(Bucket=QUALIFIED[other] + name)
    # Two accounts can share a volume and its bucket names, but have no access to each other's
    # buckets.
    with refused("BucketAlreadyExists", 409):
        clients[CRIMSON].create_bucket(Bucket=data)
    with refused("AccessDenied", 403):
        clients[CRIMSON].get_object(Bucket=data, Key="k")
    assert data not in [bucket["Name"] for bucket in clients[CRIMSON].list_buckets()["Buckets"]]
    root = client(tenants, ROOT_KEYS)
    placed = new_name("placed")
    root.create_bucket(Bucket=f"red:{placed}")
    assert root.get_bucket_acl(Bucket=f"red:{placed}")["Owner"]["ID"] == "root"
    with refused("404", 404):
        root.head_bucket(Bucket=placed)
    with refused("InvalidBucketName", 400):
        root.create_bucket(Bucket=f"green:{placed}")
    with refused("BucketAlreadyExists", 409):
        clients[RED].create_bucket(Bucket=placed)


def policy(effect, action, resource):
    return json.dumps(
        {
            "Version": "2012-10-17",
            "Statement": [{"Effect": effect, "Action": action, "Resource": resource}],
        }
    )


def test_a_tenant_s_users_and_roles_use_its_volume(tenants, clients, data):
    iam = boto(tenants.endpoint, keys_of(RED), service="iam")
    name = new_name("user")
    iam.create_user(UserName=name)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    carol = client(tenants, (key["AccessKeyId"], key["SecretAccessKey"]))
    iam.put_user_policy(
        UserName=name,
        PolicyName="own",
        PolicyDocument=policy("Allow", "s3:*", [f"arn:aws:s3:::{data}", f"arn:aws:s3:::{data}/*"]),
    )
    assert body_of(carol, data, "k") == RED.id.encode()
    # Carol's policy names the bucket of her own account. It gives no access to other accounts'
    # buckets with the same name, even if their owners allow her account.
    for user in (ALICE, BLUE):
        allow(clients[user], data, "s3:GetObject", principal={"AWS": RED.account})
        assert body_of(clients[RED], QUALIFIED[user] + data, "k") == user.id.encode()
        with refused("AccessDenied", 403):
            carol.get_object(Bucket=QUALIFIED[user] + data, Key="k")
    for user, volume in ((ALICE, "s3v"), (BLUE, "blue")):
        iam.put_user_policy(
            UserName=name,
            PolicyName="other",
            PolicyDocument=policy("Allow", "s3:GetObject", f"arn:aws:s3::{volume}:{data}/*"),
        )
        assert body_of(carol, QUALIFIED[user] + data, "k") == user.id.encode()
    with refused("AccessDenied", 403):
        carol.get_object(Bucket=f":{data}", Key="k")
    # If a policy denies access to a bucket name without a volume, it applies to the buckets with
    # this name in all volumes.
    iam.put_user_policy(
        UserName=name,
        PolicyName="never",
        PolicyDocument=policy("Deny", "s3:GetObject", f"arn:aws:s3:::{data}/*"),
    )
    for bucket in (data, f"blue:{data}"):
        with refused("AccessDenied", 403):
            carol.get_object(Bucket=bucket, Key="k")

    trust = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Principal": {"AWS": BLUE.account}, "Action": "sts:AssumeRole"}
        ],
    }
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(trust))["Role"]
    iam.put_role_policy(
        RoleName=name, PolicyName="reads", PolicyDocument=policy("Allow", "s3:*", "*")
    )
    blues = boto(tenants.endpoint, keys_of(BLUE), service="iam")
    blues.create_user(UserName=name)
    blues.put_user_policy(
        UserName=name,
        PolicyName="takes",
        PolicyDocument=policy("Allow", "sts:AssumeRole", role["Arn"]),
    )
    key = blues.create_access_key(UserName=name)["AccessKey"]
    sts = boto(tenants.endpoint, (key["AccessKeyId"], key["SecretAccessKey"]), service="sts")
    taken = sts.assume_role(RoleArn=role["Arn"], RoleSessionName="tonight")["Credentials"]
    session = client(
        tenants, (taken["AccessKeyId"], taken["SecretAccessKey"]), token=taken["SessionToken"]
    )
    assert body_of(session, data, "k") == RED.id.encode(), (
        "the role belongs to Red, so names without a volume refer to Red's buckets"
    )

    simulated = iam.simulate_custom_policy(
        PolicyInputList=[policy("Allow", "s3:GetObject", "arn:aws:s3:::data/*")],
        ActionNames=["s3:GetObject"],
        ResourceArns=[
            "arn:aws:s3:::data/k",
            "arn:aws:s3::red:data/k",
            "arn:aws:s3::blue:data/k",
            "arn:aws:s3::s3v:data/k",
        ],
    )
    assert [result["EvalDecision"] for result in simulated["EvaluationResults"]] == [
        "allowed",
        "allowed",
        "implicitDeny",
        "implicitDeny",
    ]


def preflight(server, bucket, query=""):
    headers = [
        ("host", server.endpoint.removeprefix("http://")),
        ("origin", "http://page.example"),
        ("access-control-request-method", "GET"),
    ]
    answer = exchange(
        server.endpoint, Request("OPTIONS", path_of(bucket, "k"), query=query, headers=headers)
    )
    return answer.status, answer.header("access-control-allow-origin")


def test_cors_uses_the_rules_of_the_right_bucket(tenants, clients, data):
    for user, origin in ((ALICE, "http://alice.example"), (RED, "http://page.example")):
        clients[user].put_bucket_cors(
            Bucket=data,
            CORSConfiguration={
                "CORSRules": [{"AllowedOrigins": [origin], "AllowedMethods": ["GET"]}]
            },
        )
    assert preflight(tenants, data)[0] == 403
    assert preflight(tenants, f"red:{data}") == (200, "http://page.example")
    url = client(tenants, keys_of(RED), signature_version="s3v4").generate_presigned_url(
        "get_object", Params={"Bucket": data, "Key": "k"}
    )
    query = url.split("?", 1)[1]
    assert preflight(tenants, data, query) == (200, "http://page.example")
    assert preflight(tenants, data, query.replace(RED.access_key, "AKIDNOBODY0000000001"))[0] == 403
    answer = urllib.request.urlopen(
        urllib.request.Request(url, headers={"Origin": "http://page.example"})
    )
    assert (answer.read(), answer.headers["access-control-allow-origin"]) == (
        RED.id.encode(),
        "http://page.example",
    )


def let_logs_in(client, target, source_arn, owner):
    client.put_bucket_policy(
        Bucket=target,
        Policy=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Principal": {"Service": "logging.s3.amazonaws.com"},
                        "Action": "s3:PutObject",
                        "Resource": f"arn:aws:s3:::{target}/log/*",
                        "Condition": {
                            "ArnLike": {"aws:SourceArn": source_arn},
                            "StringEquals": {"aws:SourceAccount": owner.id},
                        },
                    }
                ],
            }
        ),
    )


def log_to(client, source, target):
    client.put_bucket_logging(
        Bucket=source,
        BucketLoggingStatus={"LoggingEnabled": {"TargetBucket": target, "TargetPrefix": "log/"}},
    )


def records(client, target):
    keys = keys_in(client.list_objects_v2(Bucket=target, Prefix="log/"))
    return [
        parsed(line)
        for key in keys
        for line in body_of(client, target, key).decode("ascii").splitlines()
    ]


def test_access_logs_belong_to_one_bucket_and_go_to_the_named_volume(tenants, clients, data):
    target = new_name("logs")
    for user in (ALICE, RED, BLUE):
        clients[user].create_bucket(Bucket=target)
    let_logs_in(clients[RED], target, f"arn:aws:s3::red:{data}", RED)
    let_logs_in(clients[BLUE], target, f"arn:aws:s3:::{data}", ALICE)
    log_to(clients[RED], data, target)
    log_to(clients[ALICE], data, f"blue:{target}")
    assert clients[RED].get_bucket_logging(Bucket=data)["LoggingEnabled"]["TargetBucket"] == target
    assert (
        clients[ALICE].get_bucket_logging(Bucket=data)["LoggingEnabled"]["TargetBucket"]
        == f"blue:{target}"
    )
    for user in QUALIFIED:
        clients[user].get_object(Bucket=data, Key="k")
    made = client(tenants, keys_of(RED), signature_version="s3v4").generate_presigned_post(
        data, "posted", ExpiresIn=60
    )["fields"]
    assert exchange(tenants.endpoint, request_of(data, form(made, b"x"))).status == 204

    def read(user, reader):
        return {
            (record["requester"], record["key"])
            for record in records(clients[reader], target)
            if record["bucket"] == data
            and record["operation"]
            in ("REST.GET.OBJECT", "REST.POST.OBJECT", "REST.POST.BUCKET", "POST.POST.BUCKET")
        }

    wait_until(
        lambda: (RED.id, "posted") in read(RED, RED) and (ALICE.id, "k") in read(ALICE, BLUE),
        20,
        "both logs have their records",
    )
    assert read(RED, RED) == {(RED.id, "k"), (RED.id, "posted")}
    assert read(ALICE, BLUE) == {(ALICE.id, "k")}
    assert records(clients[ALICE], target) == []


def test_access_logs_need_permission_in_the_target_volume(clients, data):
    target = new_name("logs")
    for user in (ALICE, RED):
        clients[user].create_bucket(Bucket=target)
    let_logs_in(clients[RED], target, f"arn:aws:s3::red:{data}", RED)
    with refused("AccessDenied", 403):
        log_to(clients[RED], data, f":{target}")
    with refused("AccessDenied", 403):
        log_to(clients[ALICE], data, f"red:{target}")


def test_notifications_belong_to_one_bucket(clients, data, receiver):
    queue = [
        {
            "Id": "all",
            "QueueArn": "arn:trioxide:sqs::hook:webhook",
            "Events": ["s3:ObjectCreated:*"],
        }
    ]
    clients[RED].put_bucket_notification_configuration(
        Bucket=data, NotificationConfiguration={"QueueConfigurations": queue}
    )
    for user in QUALIFIED:
        clients[user].put_object(Bucket=data, Key=f"told-{user.id}", Body=b"x")

    def told():
        return [
            record["s3"] for record in receiver.records() if record["s3"]["bucket"]["name"] == data
        ]

    wait_until(lambda: told(), 20, "the receiver gets an event")
    assert [
        (one["object"]["key"], one["bucket"]["arn"], one["bucket"]["ownerIdentity"]["principalId"])
        for one in told()
    ] == [(f"told-{RED.id}", f"arn:aws:s3::red:{data}", RED.id)]


def test_explain_names_the_bucket_with_its_volume(tenants, clients, data):
    def explained(call, bucket):
        with refused("AccessDenied", 403) as caught:
            call(Bucket=bucket)
        found = json.loads(
            tenants.admin_command(
                "explain", caught.value.response["ResponseMetadata"]["RequestId"]
            ).stdout
        )
        assert found["bucket"] == bucket, found
        return found["why"]

    assert explained(clients[BLUE].list_objects_v2, f"red:{data}").startswith("s3:ListBucket: ")
    # If the bucket does not exist yet, the explanation contains the name from the request.
    assert (
        explained(clients[BLUE].create_bucket, "red:another")
        == "trioxide:PlaceBucket: the caller must be a cluster administrator"
    )
    accounts = json.loads(tenants.admin_command("account", "list").stdout)
    volumes = {account["id"]: account["volume"] for account in accounts}
    assert {user.id: volumes[user.id] for user in USERS} == {
        ALICE.id: "s3v",
        RED.id: "red",
        BLUE.id: "blue",
        CRIMSON.id: "red",
    }


def test_native_acls_work_in_a_tenant_s_volume(tenants, clients, data):
    tenants.admin_command(
        "acl", "add", f"red/{data}/k", f"user:{BLUE.account}:r", keys=keys_of(RED)
    )
    assert body_of(clients[BLUE], f"red:{data}", "k") == RED.id.encode()
    with refused("AccessDenied", 403):
        clients[ALICE].get_object(Bucket=f"red:{data}", Key="k")
    assert (
        tenants.admin_command(
            "acl", "get", f"blue/{data}", keys=keys_of(RED), check=False
        ).returncode
        != 0
    )
    # A volume belongs to the first account in it.
    tenants.admin_command("acl", "get", "red", keys=keys_of(RED))
    assert (
        tenants.admin_command("acl", "get", "red", keys=keys_of(BLUE), check=False).returncode != 0
    )


def test_configured_buckets_are_in_the_owner_s_or_the_named_volume(clients):
    for user in (RED, BLUE):
        assert "declared" in [bucket["Name"] for bucket in clients[user].list_buckets()["Buckets"]]
        clients[user].head_bucket(Bucket="declared")
    clients[ALICE].head_bucket(Bucket="blue:placed")
    with refused("403", 403):
        clients[BLUE].head_bucket(Bucket="placed")
    with refused("404", 404):
        clients[ALICE].head_bucket(Bucket="declared")


def test_websites_are_refused_outside_the_default_volume(clients, data):
    site = {"IndexDocument": {"Suffix": "index.html"}}
    for user, bucket in ((RED, data), (RED, f"blue:{data}"), (ALICE, f"red:{data}")):
        with refused("NotImplemented", 501) as caught:
            clients[user].put_bucket_website(Bucket=bucket, WebsiteConfiguration=site)
        assert "outside the volume s3v" in caught.value.response["Error"]["Message"]
    with refused("NoSuchWebsiteConfiguration", 404):
        clients[RED].get_bucket_website(Bucket=data)
    clients[RED].delete_bucket_website(Bucket=data)
    for name in (data, f"s3v:{data}"):
        clients[ALICE].put_bucket_website(Bucket=name, WebsiteConfiguration=site)


def test_conditions_on_a_copy_source_can_name_its_volume(clients, data):
    clients[RED].put_bucket_policy(
        Bucket=data,
        Policy=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Principal": {"AWS": BLUE.account},
                        "Action": "s3:PutObject",
                        "Resource": f"arn:aws:s3:::{data}/*",
                        "Condition": {"StringLike": {"s3:x-amz-copy-source": f"blue:{data}/*"}},
                    }
                ],
            }
        ),
    )
    clients[BLUE].copy_object(Bucket=f"red:{data}", Key="copied", CopySource=f"{data}/k")
    allow(clients[ALICE], data, "s3:GetObject", principal={"AWS": BLUE.account})
    with refused("AccessDenied", 403):
        clients[BLUE].copy_object(Bucket=f"red:{data}", Key="copied", CopySource=f":{data}/k")


def test_a_denied_copy_source_without_a_volume_is_in_the_bucket_s_volume(clients, data):
    clients[RED].put_object(Bucket=data, Key="secret/k", Body=b"x")
    clients[RED].put_bucket_policy(
        Bucket=data,
        Policy=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Deny",
                        "Principal": "*",
                        "Action": "s3:PutObject",
                        "Resource": f"arn:aws:s3:::{data}/*",
                        "Condition": {"StringLike": {"s3:x-amz-copy-source": f"{data}/secret/*"}},
                    }
                ],
            }
        ),
    )
    clients[RED].copy_object(Bucket=data, Key="copied", CopySource=f"{data}/k")
    for source in (f"{data}/secret/k", f"/{data}/secret/k", f"red:{data}/secret/k"):
        with refused("AccessDenied", 403):
            clients[RED].copy_object(Bucket=data, Key="copied", CopySource=source)


def test_the_owner_of_a_shared_volume_cannot_give_permissions_to_other_accounts_users(
    tenants, clients
):
    # Red and Crimson share a volume. It belongs to Red, whose account was created first.
    iam, name = boto(tenants.endpoint, keys_of(CRIMSON), service="iam"), new_name("poor")
    iam.create_user(UserName=name)
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    poor = client(tenants, (pair["AccessKeyId"], pair["SecretAccessKey"]))
    own, own_name = boto(tenants.endpoint, keys_of(RED), service="iam"), new_name("own")
    own.create_user(UserName=own_name)
    pair = own.create_access_key(UserName=own_name)["AccessKey"]
    reds = client(tenants, (pair["AccessKeyId"], pair["SecretAccessKey"]))
    tenants.admin_command("acl", "add", "red", "world::cl", keys=keys_of(RED))
    try:
        reds.list_buckets()
        with refused("AccessDenied", 403):
            poor.list_buckets()
        with refused("AccessDenied", 403):
            poor.create_bucket(Bucket=new_name())
    finally:
        tenants.admin_command("acl", "remove", "red", "world::cl", keys=keys_of(RED))


def test_create_bucket_returns_the_name_from_the_request(tenants, clients):
    root, name = client(tenants, ROOT_KEYS), new_name()
    assert clients[RED].create_bucket(Bucket=name)["Location"] == f"/{name}"
    assert root.create_bucket(Bucket=f"blue:{name}")["Location"] == f"/blue:{name}"


def test_an_account_s_volume_survives_a_restart_and_never_changes(new_server):
    server = new_server(users=(ALICE, RED))
    server.start().wait_ready()
    red = client(server, keys_of(RED))
    red.create_bucket(Bucket="data")
    red.put_object(Bucket="data", Key="k", Body=b"x")

    def restart(*users):
        assert server.stop() == 0
        server.config.write_text("\n".join(user.toml() for user in users))
        server.start().wait_ready()

    # If the configuration names another volume or none, the buckets stay where they are. Other
    # changes to the account apply.
    moved, silent = Tenant(3, "red", "blue"), User(3, "red")
    moved.display_name = "Renamed"
    for users in ((ALICE, RED), (ALICE, moved), (ALICE, silent)):
        restart(*users)
        assert body_of(red, "data", "k") == b"x"
        assert body_of(client(server, keys_of(RED)), "red:data", "k") == b"x"
        complaint = "the account's buckets are in the volume red, which cannot be changed"
        assert (complaint in server.log.read_text()) == (moved in users or silent in users)
        assert red.list_buckets()["Owner"]["DisplayName"] == users[1].display_name


@pytest.mark.parametrize("volume", ["Red", "r", "red_one", "red:one", "123456789012"])
def test_an_invalid_volume_prevents_the_start(new_server, volume):
    server = new_server(users=(Tenant(3, "red", volume),)).start()
    wait_until(lambda: not server.alive(), 30, "the server exits")
    assert "volume" in server.log_tail(5)
