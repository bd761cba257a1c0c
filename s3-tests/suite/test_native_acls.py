"""Ozone's native ACLs on volumes, buckets, prefixes and keys, for users, groups, accounts and
everyone."""

import json

import pytest
from botocore import UNSIGNED
from botocore.exceptions import ClientError
from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, BOB, ROOT_KEYS
from harness.sigv4 import Signer, uri_encode
from harness.wire import Request, exchange
from support import keys_in, refused

S3_FULL = "arn:aws:iam::aws:policy/AmazonS3FullAccess"
METHODS = {"get": "GET", "add": "POST", "remove": "DELETE", "set": "PUT"}


def ask(server, what, target, *entries, keys=keys_of(ALICE)):
    pairs = [("object", target), *(("acl", entry) for entry in entries)]
    query = "&".join(f"{name}={uri_encode(value)}" for name, value in pairs)
    return exchange(
        server.admin,
        Signer(*keys).sign(Request(METHODS[what], "/admin/v1/acl", query), server.admin),
    )


def acl(server, what, target, *entries, keys=keys_of(ALICE)):
    """Returns the resulting ACL as sorted lines in the format of Ozone's command line."""
    response = ask(server, what, target, *entries, keys=keys)
    assert response.status == 200, str(response)
    return sorted(
        f"{entry['type']}:{entry['name'].rsplit('/')[-1]}:{'+'.join(entry['aclList'])}[{entry['aclScope']}]"
        for entry in json.loads(response.body)
    )


def assert_refused(response, status, code):
    assert (response.status, json.loads(response.body)["code"]) == (status, code), str(response)


def new_user(server, iam):
    name = new_name("user")
    iam.create_user(UserName=name, Path="/suite/")
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    keys = pair["AccessKeyId"], pair["SecretAccessKey"]
    return name, keys, boto(server.endpoint, keys)


@pytest.fixture
def tom(server, iam):
    """A user in Alice's account without any policies, as a name, a key pair and an S3 client."""
    return new_user(server, iam)


def is_allowed(call):
    try:
        call()
    except ClientError as error:
        assert error.response["Error"]["Code"] in ("AccessDenied", "403"), error
        return False
    return True


def test_entries_are_added_removed_and_set_as_in_ozone(server, bucket, tom):
    name, place = tom[0], f"s3v/{bucket}"
    assert acl(server, "get", place) == []
    assert acl(server, "add", place, f"user:{name}:rw") == [f"USER:{name}:READ+WRITE[ACCESS]"]
    # The ARN names the same user. An entry with the scope DEFAULT is separate from one with the
    # scope ACCESS.
    arn = f"arn:aws:iam::{ALICE.account}:user/suite/{name}"
    assert acl(server, "add", f"/{place}", f"user:{arn}:l", f"user:{name}:r[DEFAULT]") == [
        f"USER:{name}:READ+WRITE+LIST[ACCESS]",
        f"USER:{name}:READ[DEFAULT]",
    ]
    assert acl(server, "remove", place, f"user:{name}:wl", f"user:{name}:a[DEFAULT]") == [
        f"USER:{name}:READ[ACCESS]"
    ]
    assert acl(server, "set", place, f"user:{BOB.id}:a", "world::n", "anonymous:ANONYMOUS:r") == [
        "ANONYMOUS:ANONYMOUS:READ[ACCESS]",
        f"USER:arn:aws:iam::{BOB.account}:root:ALL[ACCESS]",
        "WORLD:WORLD:NONE[ACCESS]",
    ]
    assert acl(server, "set", place) == acl(server, "get", place) == []


def test_an_acl_gives_a_user_exactly_its_permissions(server, s3, bucket, tom):
    name, _, client = tom
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    calls = {
        "l": lambda: client.list_objects_v2(Bucket=bucket),
        "r": lambda: client.get_bucket_location(Bucket=bucket),
        "wc": lambda: client.put_object(Bucket=bucket, Key="new", Body=b"y"),
        "x": lambda: client.get_bucket_acl(Bucket=bucket),
        "y": lambda: client.put_public_access_block(
            Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True}
        ),
    }
    assert not any(is_allowed(call) for call in calls.values())
    for rights in calls:
        acl(server, "set", f"s3v/{bucket}", f"user:{name}:{rights}")
        assert [given for given, call in calls.items() if is_allowed(call)] == [rights]
    acl(server, "set", f"s3v/{bucket}", f"user:{name}:rwcl")
    # A bucket's ACL gives no access to its keys.
    assert not is_allowed(lambda: client.get_object(Bucket=bucket, Key="k")) and not is_allowed(
        lambda: client.delete_object(Bucket=bucket, Key="k")
    )
    acl(server, "set", f"s3v/{bucket}", f"user:{name}:w")
    assert not is_allowed(calls["wc"])
    empty = new_name()
    s3.create_bucket(Bucket=empty)
    assert not is_allowed(lambda: client.delete_bucket(Bucket=empty))
    acl(server, "add", f"s3v/{empty}", f"user:{name}:d")
    client.delete_bucket(Bucket=empty)


def test_the_acl_of_the_longest_prefix_applies_to_its_keys(server, s3, bucket, tom):
    name, _, client = tom
    for key in ("a/k", "a/b/k", "k"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    acl(server, "add", f"s3v/{bucket}/a/", f"user:{name}:rlwcd")
    assert client.get_object(Bucket=bucket, Key="a/b/k")["Body"].read() == b"x"
    assert keys_in(client.list_objects_v2(Bucket=bucket, Prefix="a/")) == ["a/b/k", "a/k"]
    client.put_object(Bucket=bucket, Key="a/new", Body=b"y", Tagging="a=b")
    client.delete_object(Bucket=bucket, Key="a/new")
    upload = client.create_multipart_upload(Bucket=bucket, Key="a/parts")["UploadId"]
    client.upload_part(Bucket=bucket, Key="a/parts", UploadId=upload, PartNumber=1, Body=b"z")
    client.abort_multipart_upload(Bucket=bucket, Key="a/parts", UploadId=upload)
    client.copy_object(Bucket=bucket, Key="a/copy", CopySource={"Bucket": bucket, "Key": "a/k"})
    for call in (
        lambda: client.get_object(Bucket=bucket, Key="k"),
        lambda: client.list_objects_v2(Bucket=bucket),
        lambda: client.list_objects_v2(Bucket=bucket, Prefix="a"),
        lambda: client.put_object(Bucket=bucket, Key="new", Body=b""),
        lambda: client.delete_object(Bucket=bucket, Key="k"),
    ):
        assert not is_allowed(call)
    acl(server, "add", f"s3v/{bucket}/a/b/", "user:alice-id-01:r")
    assert not is_allowed(lambda: client.get_object(Bucket=bucket, Key="a/b/k")) and is_allowed(
        lambda: client.get_object(Bucket=bucket, Key="a/k")
    )
    errors = client.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": "a/copy"}, {"Key": "a/b/k"}]}
    )
    assert [error["Key"] for error in errors["Errors"]] == ["a/b/k"] and [
        gone["Key"] for gone in errors["Deleted"]
    ] == ["a/copy"]


def test_a_key_s_acl_applies_only_to_that_object(server, s3, bucket, tom):
    name, _, client = tom
    for key in ("k", "other"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    assert acl(server, "add", f"s3v/{bucket}/k", f"user:{name}:rxd") == [
        f"USER:{name}:READ+DELETE+READ_ACL[ACCESS]"
    ]
    (
        client.get_object(Bucket=bucket, Key="k"),
        client.get_object_tagging(Bucket=bucket, Key="k"),
        client.get_object_acl(Bucket=bucket, Key="k"),
    )
    for call in (
        lambda: client.get_object(Bucket=bucket, Key="other"),
        lambda: client.put_object_acl(Bucket=bucket, Key="k", ACL="private"),
        lambda: client.delete_object(Bucket=bucket, Key="other"),
        lambda: client.put_object_tagging(Bucket=bucket, Key="k", Tagging={"TagSet": []}),
    ):
        assert not is_allowed(call)
    client.delete_object(Bucket=bucket, Key="k")
    # Overwriting the object removes its ACL.
    s3.put_object(Bucket=bucket, Key="k", Body=b"y")
    assert acl(server, "get", f"s3v/{bucket}/k") == [] and not is_allowed(
        lambda: client.get_object(Bucket=bucket, Key="k")
    )
    assert_refused(
        ask(server, "add", f"s3v/{bucket}/k", f"user:{name}:r[DEFAULT]"), 400, "ValidationError"
    )
    assert_refused(ask(server, "get", f"s3v/{bucket}/absent"), 404, "NoSuchEntity")


def test_new_objects_inherit_the_default_acl(server, s3, bucket, tom):
    name, _, client = tom
    s3.put_object(Bucket=bucket, Key="before", Body=b"x")
    acl(server, "add", f"s3v/{bucket}", f"user:{name}:rd[DEFAULT]")
    acl(server, "add", f"s3v/{bucket}/dir/", f"user:{name}:x[DEFAULT]")
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    s3.put_object(Bucket=bucket, Key="dir/k", Body=b"x")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "before"})
    upload = s3.create_multipart_upload(Bucket=bucket, Key="parts")["UploadId"]
    part = s3.upload_part(Bucket=bucket, Key="parts", UploadId=upload, PartNumber=1, Body=b"z")
    s3.complete_multipart_upload(
        Bucket=bucket,
        Key="parts",
        UploadId=upload,
        MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]},
    )
    inherited = {
        key: acl(server, "get", f"s3v/{bucket}/{key}")
        for key in ("before", "k", "dir/k", "copy", "parts")
    }
    of_bucket = [f"USER:{name}:READ+DELETE[ACCESS]"]
    assert inherited == {
        "before": [],
        "k": of_bucket,
        "dir/k": [f"USER:{name}:READ_ACL[ACCESS]"],
        "copy": of_bucket,
        "parts": of_bucket,
    }
    assert not is_allowed(lambda: client.get_object(Bucket=bucket, Key="before"))
    for key in ("k", "copy", "parts"):
        client.get_object(Bucket=bucket, Key=key)
    # Objects inherit a copy of the ACL, so later changes to the bucket's ACL do not affect them.
    acl(server, "set", f"s3v/{bucket}")
    client.get_object(Bucket=bucket, Key="k")
    client.delete_object(Bucket=bucket, Key="k")
    errors = client.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": "copy"}, {"Key": "before"}]}
    )
    assert [error["Key"] for error in errors["Errors"]] == ["before"]


def test_a_volume_s_acl_allows_creating_buckets_which_inherit_it(new_server):
    server = new_server()
    server.start().wait_ready()
    iam = boto(server.endpoint, keys_of(ALICE), service="iam")
    name, keys, client = new_user(server, iam)
    assert not is_allowed(lambda: client.create_bucket(Bucket="of-tom")) and not is_allowed(
        client.list_buckets
    )
    arn = f"arn:aws:iam::{ALICE.account}:user/suite/{name}"
    assert acl(
        server, "add", "s3v", f"user:{arn}:cl", f"user:{arn}:rl[DEFAULT]", keys=ROOT_KEYS
    ) == [f"USER:{name}:CREATE+LIST[ACCESS]", f"USER:{name}:READ+LIST[DEFAULT]"]
    client.create_bucket(Bucket="of-tom")
    assert [bucket["Name"] for bucket in client.list_buckets()["Buckets"]] == ["of-tom"]
    assert acl(server, "get", "s3v/of-tom") == [f"USER:{name}:READ+LIST[ACCESS]"]
    client.list_objects_v2(Bucket="of-tom")
    for keys in (keys_of(ALICE), keys):
        for what, entries in (("get", []), ("set", []), ("add", ["world::a"])):
            assert_refused(ask(server, what, "s3v", *entries, keys=keys), 403, "AccessDenied")
    acl(server, "add", "s3v", f"user:{BOB.id}:xy", keys=ROOT_KEYS)
    acl(server, "remove", "s3v", f"user:{arn}:a", keys=keys_of(BOB))
    assert not is_allowed(lambda: client.create_bucket(Bucket="another"))
    assert_refused(ask(server, "get", "absent", keys=ROOT_KEYS), 404, "NoSuchEntity")
    assert_refused(ask(server, "get", "absent/of-tom", keys=ROOT_KEYS), 404, "NoSuchEntity")


def test_an_acl_for_a_group_applies_to_its_current_members(server, iam, s3, bucket, tom):
    name, _, client = tom
    group = new_name("group")
    iam.create_group(GroupName=group)
    assert acl(server, "add", f"s3v/{bucket}", f"group:{group}:l") == [
        f"GROUP:{group}:LIST[ACCESS]"
    ]
    listing = lambda: client.list_objects_v2(Bucket=bucket)  # noqa: E731
    assert not is_allowed(listing)
    iam.add_user_to_group(GroupName=group, UserName=name)
    assert is_allowed(listing)
    iam.remove_user_from_group(GroupName=group, UserName=name)
    assert not is_allowed(listing)
    # A new group with the same name does not match the entry. Entries of deleted groups can be
    # removed.
    iam.delete_group(GroupName=group)
    iam.create_group(GroupName=group)
    iam.add_user_to_group(GroupName=group, UserName=name)
    assert not is_allowed(listing)
    assert (
        acl(
            server, "remove", f"s3v/{bucket}", f"group:arn:aws:iam::{ALICE.account}:group/{group}:a"
        )
        == []
    )


def test_an_acl_for_another_account_applies_to_its_users_only_with_a_policy(
    server, s3, bobs, bucket
):
    acl(server, "add", f"s3v/{bucket}", f"user:{BOB.id}:lwc")
    bobs.list_objects_v2(Bucket=bucket)
    bobs.put_object(Bucket=bucket, Key="his", Body=b"x")
    theirs = boto(server.endpoint, keys_of(BOB), service="iam")
    name, _, client = new_user(server, theirs)
    assert not is_allowed(lambda: client.list_objects_v2(Bucket=bucket))
    theirs.attach_user_policy(UserName=name, PolicyArn=S3_FULL)
    client.list_objects_v2(Bucket=bucket)
    # The bucket's owner can neither read Bob's object nor set its ACL.
    assert not is_allowed(lambda: s3.get_object(Bucket=bucket, Key="his"))
    assert_refused(
        ask(server, "add", f"s3v/{bucket}/his", f"user:{ALICE.id}:r"), 403, "AccessDenied"
    )
    acl(server, "add", f"s3v/{bucket}/his", f"user:{ALICE.id}:r", keys=keys_of(BOB))
    s3.get_object(Bucket=bucket, Key="his")


def test_public_acls_work_unless_public_access_is_blocked(server, s3, bobs, bucket):
    nobody = boto(server.endpoint, ("x", "x"), signature_version=UNSIGNED)
    acl(server, "set", f"s3v/{bucket}", "world::l")
    assert is_allowed(lambda: bobs.list_objects_v2(Bucket=bucket)) and not is_allowed(
        lambda: nobody.list_objects_v2(Bucket=bucket)
    )
    acl(server, "set", f"s3v/{bucket}", "anonymous::l")
    assert is_allowed(lambda: bobs.list_objects_v2(Bucket=bucket)) and is_allowed(
        lambda: nobody.list_objects_v2(Bucket=bucket)
    )
    s3.put_public_access_block(
        Bucket=bucket,
        PublicAccessBlockConfiguration={"IgnorePublicAcls": True, "BlockPublicAcls": True},
    )
    assert not is_allowed(lambda: bobs.list_objects_v2(Bucket=bucket)) and not is_allowed(
        lambda: nobody.list_objects_v2(Bucket=bucket)
    )
    for what in ("add", "set"):
        assert_refused(ask(server, what, f"s3v/{bucket}", "world::r"), 403, "AccessDenied")
    acl(server, "remove", f"s3v/{bucket}", "anonymous::l")


def test_a_policy_s_denial_takes_precedence_over_an_acl(server, iam, s3, bucket, tom):
    name, _, client = tom
    acl(server, "add", f"s3v/{bucket}/dir/", f"user:{name}:a")
    client.put_object(Bucket=bucket, Key="dir/k", Body=b"x")
    deny = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/*",
    }
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]})
    )
    assert not is_allowed(lambda: client.get_object(Bucket=bucket, Key="dir/k"))
    s3.delete_bucket_policy(Bucket=bucket)
    client.get_object(Bucket=bucket, Key="dir/k")
    del deny["Principal"]
    iam.put_user_policy(
        UserName=name,
        PolicyName="no",
        PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [deny]}),
    )
    assert not is_allowed(lambda: client.get_object(Bucket=bucket, Key="dir/k"))


def test_changing_an_acl_needs_permission(server, s3, bobs, bucket, tom):
    name, keys, client = tom
    s3.put_object(Bucket=bucket, Key="dir/k", Body=b"x")
    places = [f"s3v/{bucket}", f"s3v/{bucket}/dir/", f"s3v/{bucket}/dir/k"]
    for place in places:
        for what, entries in (
            ("get", []),
            ("add", [f"user:{name}:a"]),
            ("set", []),
            ("remove", [f"user:{name}:a"]),
        ):
            for stranger in (keys, keys_of(BOB)):
                assert_refused(
                    ask(server, what, place, *entries, keys=stranger), 403, "AccessDenied"
                )
        # Permission to read an ACL does not include permission to write it.
        acl(server, "set", place, f"user:{name}:x", keys=ROOT_KEYS)
        assert acl(server, "get", place, keys=keys) == [f"USER:{name}:READ_ACL[ACCESS]"]
        assert_refused(ask(server, "add", place, f"user:{name}:a", keys=keys), 403, "AccessDenied")
        acl(server, "set", place, f"user:{name}:y")
        assert acl(server, "add", place, f"user:{name}:r", keys=keys) == [
            f"USER:{name}:READ+WRITE_ACL[ACCESS]"
        ]
        acl(server, "set", place)
    assert_refused(ask(server, "get", "s3v/no-such-bucket-at-all"), 404, "NoSuchEntity")
    assert_refused(
        exchange(
            server.admin, Request("GET", "/admin/v1/acl", f"object=s3v/{bucket}").set("host", "h")
        ),
        403,
        "AccessDenied",
    )


@pytest.mark.parametrize(
    "entry",
    [
        "",
        "user",
        "user:tom",
        "user::r",
        "world:tom:r",
        "user:tom:",
        "user:tom:z",
        "role:tom:r",
        "user:tom:r[OTHER]",
    ],
)
def test_invalid_entries_are_refused(server, bucket, entry):
    assert_refused(ask(server, "add", f"s3v/{bucket}", entry), 400, "ValidationError")
    assert acl(server, "get", f"s3v/{bucket}") == []


def test_entries_for_unknown_users_are_refused(server, bucket):
    for entry in (
        "user:nobody-here:r",
        f"user:arn:aws:iam::{ALICE.account}:user/nobody:r",
        "group:nobodies:r",
        "user:arn:aws:iam::999999999999:root:r",
    ):
        assert_refused(ask(server, "add", f"s3v/{bucket}", entry), 404, "NoSuchEntity")
    assert_refused(ask(server, "add", f"s3v/{bucket}"), 400, "ValidationError")
    assert_refused(ask(server, "get", f"s3v/{bucket}", "world::r"), 400, "InvalidArgument")
    assert_refused(ask(server, "get", "S3V!/x"), 400, "ValidationError")


def test_acls_survive_a_restart_and_are_deleted_with_their_bucket(new_server):
    server = new_server()
    server.start().wait_ready()
    s3, bobs = (boto(server.endpoint, keys_of(user)) for user in (ALICE, BOB))
    s3.create_bucket(Bucket="kept")
    acl(server, "add", "s3v/kept", f"user:{BOB.id}:l", f"user:{BOB.id}:r[DEFAULT]")
    acl(server, "add", "s3v/kept/dir/", f"user:{BOB.id}:wc")
    s3.put_object(Bucket="kept", Key="k", Body=b"x")
    server.kill()
    server.start().wait_ready()
    (
        bobs.list_objects_v2(Bucket="kept"),
        bobs.get_object(Bucket="kept", Key="k"),
        bobs.put_object(Bucket="kept", Key="dir/k", Body=b"y"),
    )
    assert acl(server, "get", "s3v/kept") == [
        f"USER:arn:aws:iam::{BOB.account}:root:LIST[ACCESS]",
        f"USER:arn:aws:iam::{BOB.account}:root:READ[DEFAULT]",
    ]
    for key in ("k", "dir/k"):
        s3.delete_object(Bucket="kept", Key=key)
    s3.delete_bucket(Bucket="kept")
    s3.create_bucket(Bucket="kept")
    assert acl(server, "get", "s3v/kept") == acl(server, "get", "s3v/kept/dir/") == []
    with refused("AccessDenied", 403):
        bobs.list_objects_v2(Bucket="kept")


def test_the_command_line_changes_acls(server, bucket, tom):
    name, place = tom[0], f"s3v/{bucket}/dir/"

    def command(*words):
        return [
            (entry["type"], entry["aclList"], entry["aclScope"])
            for entry in json.loads(server.admin_command("acl", *words, keys=keys_of(ALICE)).stdout)
        ]

    assert command("add", place, f"user:{name}:rw", "world::l[DEFAULT]") == [
        ("USER", ["READ", "WRITE"], "ACCESS"),
        ("WORLD", ["LIST"], "DEFAULT"),
    ]
    assert (
        command("remove", place, "world::a[DEFAULT]")
        == command("get", place)
        == [("USER", ["READ", "WRITE"], "ACCESS")]
    )
    assert command("set", place) == []
    refusal = server.admin_command("acl", "get", place, keys=keys_of(BOB), check=False)
    assert refusal.returncode == 1 and "AccessDenied" in refusal.stderr


def assert_denied(response):
    assert response.status == 403, str(response)
    assert_refused(response, 403, "AccessDenied")


def session_keys(server, iam, name, keys, policy):
    """Creates a role with full access to S3, and assumes it with this session policy.

    Returns the session's keys and token.
    """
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
    iam.attach_role_policy(RoleName=role, PolicyArn=S3_FULL)
    given = boto(server.endpoint, keys, service="sts").assume_role(
        RoleArn=arn, RoleSessionName="work", Policy=policy
    )["Credentials"]
    return (given["AccessKeyId"], given["SecretAccessKey"]), given["SessionToken"]


@pytest.mark.parametrize("place", ["s3v/{bucket}", "s3v/{bucket}/closed/", "s3v/{bucket}/closed/k"])
@pytest.mark.parametrize("right", ["x", "y"])
def test_an_account_s_permission_for_an_acl_does_not_apply_to_its_users(
    server, s3, bucket, place, right
):
    """If an account may read or write an ACL, its users still need a policy that allows it."""
    s3.put_object(Bucket=bucket, Key="closed/k", Body=b"x")
    iam = boto(server.endpoint, keys_of(BOB), service="iam")
    name = new_name("user")
    iam.create_user(UserName=name)
    pair = iam.create_access_key(UserName=name)["AccessKey"]
    keys, place = (pair["AccessKeyId"], pair["SecretAccessKey"]), place.format(bucket=bucket)
    before = acl(server, "add", place, f"user:{BOB.id}:{right}")
    assert_denied(ask(server, "get", place, keys=keys))
    assert_denied(ask(server, "add", place, "world::r", keys=keys))
    assert acl(server, "get", place) == before


def test_an_account_s_permission_for_a_volume_s_acl_does_not_apply_to_its_users(new_server):
    server = new_server()
    server.start().wait_ready()
    iam = boto(server.endpoint, keys_of(ALICE), service="iam")
    acl(server, "add", "s3v", f"user:{ALICE.id}:y", keys=ROOT_KEYS)
    name, keys, client = new_user(server, iam)
    assert_denied(ask(server, "add", "s3v", f"user:{name}:c", keys=keys))
    # A policy that denies everything takes precedence over the volume's ACL.
    denied, denied_keys, _ = new_user(server, iam)
    acl(
        server,
        "add",
        "s3v",
        f"user:arn:aws:iam::{ALICE.account}:user/suite/{denied}:y",
        keys=ROOT_KEYS,
    )
    iam.put_user_policy(
        UserName=denied,
        PolicyName="no",
        PolicyDocument=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}],
            }
        ),
    )
    assert_denied(ask(server, "add", "s3v", "world::a", keys=denied_keys))
    assert not is_allowed(lambda: client.create_bucket(Bucket=new_name()))


def test_a_session_policy_restricts_access_through_an_acl(server, s3, iam, bucket, tom):
    name, keys, _ = tom
    acl(server, "add", f"s3v/{bucket}/closed/", f"user:{ALICE.id}:y")
    only = json.dumps(
        {
            "Version": "2012-10-17",
            "Statement": [{"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}],
        }
    )
    narrow, token = session_keys(server, iam, name, keys, only)
    request = Request(
        "POST",
        "/admin/v1/acl",
        f"object={uri_encode(f's3v/{bucket}/closed/')}&acl={uri_encode('world::r')}",
    )
    request.set("x-amz-security-token", token)
    assert_denied(exchange(server.admin, Signer(*narrow).sign(request, server.admin)))
