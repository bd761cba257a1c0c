"""A cluster forms without manual steps, rejects non-members, and survives the loss of any process."""

import json
import os
import signal
import socket
import ssl
import subprocess
import threading

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from cluster import Cluster
from conftest import new_name
from drills import catchup, failover, power_cut
from drills import leader as leader_drill
from harness import virtual_disk
from harness.clients import boto
from harness.faults import Faults
from harness.server import binary, http_get, wait_until
from harness.sigv4 import Signer
from harness.wire import Request, exchange
from support import refused

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(1200), pytest.mark.xdist_group("cluster")]

# Settings that declare a datanode dead after a short time, so that tests do not wait long for
# repairs.
SOON = '[scm]\nheartbeat = "500ms"\nstale_after = "3s"\ndead_after = "8s"\n'

# Settings for a storage class with one copy, and for lifecycle rules whose days last two seconds.
CLASSES = '[om]\nlifecycle_day = "2s"\nmove_small_objects = true\n\n[storage_classes]\nONEZONE_IA = "one"\n'

# An account with its own volume for its buckets.
RED = ("AKIDREDCLUSTER000001", "red/secret+0123456789abcdef0123456789")
TENANT = (
    f'\n[[user]]\nid = "red-id"\nvolume = "red"\naccess_key = "{RED[0]}"\nsecret_key = "{RED[1]}"\n'
)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), binary())
    cluster.create(free_ports=True, extra=CLASSES + TENANT)
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        yield cluster
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


def test_objects_move_between_storage_classes_without_loss(cluster):
    one, two = (boto(url, cluster.keys, retries=8) for url in cluster.s3_urls())
    one.create_bucket(Bucket="shelf")
    bodies = {f"{size}": os.urandom(size) for size in (0, 1, 70_000, 20 << 20)}
    for key, body in bodies.items():
        one.put_object(Bucket="shelf", Key=key, Body=body, ServerSideEncryption="AES256")
    one.put_object(Bucket="shelf", Key="at once", Body=b"x" * 70_000, StorageClass="ONEZONE_IA")
    rule = {
        "ID": "r",
        "Status": "Enabled",
        "Filter": {"Prefix": ""},
        "Transitions": [{"Days": 1, "StorageClass": "ONEZONE_IA"}],
    }
    one.put_bucket_lifecycle_configuration(Bucket="shelf", LifecycleConfiguration={"Rules": [rule]})

    def classes():
        return {entry["StorageClass"] for entry in two.list_objects_v2(Bucket="shelf")["Contents"]}

    wait_until(lambda: classes() == {"ONEZONE_IA"}, 120, "all objects have moved")
    for key, body in bodies.items():
        assert two.get_object(Bucket="shelf", Key=key)["Body"].read() == body
    # The copy needs three replicas and its source has one, so the data is copied instead of shared.
    one.copy_object(Bucket="shelf", Key="back", CopySource={"Bucket": "shelf", "Key": "70000"})
    back = two.get_object(Bucket="shelf", Key="back")
    assert (back.get("StorageClass"), back["Body"].read()) == (None, bodies["70000"])
    copies = {len(pipeline["members"]) for pipeline in cluster.admin("scm", "pipelines")}
    assert copies == {1, 3}


def test_objects_finish_moving_after_processes_are_killed(cluster):
    gateway, leader = cluster.names("gateway")[1], cluster.wait_leader("om")
    one = boto(cluster.s3_urls()[0], cluster.keys, retries=10)
    one.create_bucket(Bucket="movers")
    bodies = {f"{n:02}": os.urandom(2 << 20) for n in range(30)}
    for key, body in bodies.items():
        one.put_object(Bucket="movers", Key=key, Body=body)
    rule = {
        "ID": "r",
        "Status": "Enabled",
        "Filter": {"Prefix": ""},
        "Transitions": [{"Days": 1, "StorageClass": "ONEZONE_IA"}],
    }
    one.put_bucket_lifecycle_configuration(
        Bucket="movers", LifecycleConfiguration={"Rules": [rule]}
    )

    def moved():
        return sum(
            entry["StorageClass"] == "ONEZONE_IA"
            for entry in one.list_objects_v2(Bucket="movers")["Contents"]
        )

    wait_until(lambda: moved() > 0, 60, "the first object has moved")
    cluster.process(gateway).kill()
    cluster.process(leader).kill()
    cluster.wait_leader("om", other_than=leader)
    cluster.start(gateway, leader).wait_ready(gateway, leader, timeout=120)
    for key, body in bodies.items():
        assert one.get_object(Bucket="movers", Key=key)["Body"].read() == body
    wait_until(lambda: moved() == len(bodies), 180, "all objects have moved")
    for key, body in bodies.items():
        assert one.get_object(Bucket="movers", Key=key)["Body"].read() == body


def test_writes_are_visible_at_the_other_gateway_immediately(cluster):
    one, two = (boto(url, cluster.keys, retries=4) for url in cluster.s3_urls())
    one.create_bucket(Bucket="shared")
    for size in (0, 100, 70_000, 6 << 20):
        body = os.urandom(size)
        one.put_object(Bucket="shared", Key="k", Body=body)
        assert two.get_object(Bucket="shared", Key="k")["Body"].read() == body
        two.delete_object(Bucket="shared", Key="k")
        assert one.list_objects_v2(Bucket="shared")["KeyCount"] == 0


def test_roles_and_datanodes_are_listed_completely(cluster):
    for role in ("om", "scm"):
        roles = cluster.admin(role, "roles")
        assert sorted(cluster.named(member["endpoint"]) for member in roles["members"]) == sorted(
            cluster.names(role)
        )
        assert sorted(member["role"] for member in roles["members"]) == [
            "follower",
            "follower",
            "leader",
        ]
    datanodes = cluster.admin("datanode", "list")
    assert sorted((node["name"], node["state"]) for node in datanodes) == [
        (name, "healthy") for name in cluster.names("datanode")
    ]
    # The cluster may still be repairing the damage that earlier tests caused.
    wait_until(
        lambda: cluster.admin("status")["problems"] == [], 60, "`status` reports no problems"
    )


def test_a_healthy_start_logs_no_warnings_about_enrollment(cluster):
    """Processes that start at the same time wait for each other.

    Warnings about this would hide real problems.
    """
    lines = [
        line
        for log in (cluster.folder / "logs").iterdir()
        for line in log.read_text(errors="replace").splitlines()
    ]
    assert len(lines) > 50 and not [line for line in lines if "WARN" in line and "enrol" in line]


def test_leadership_can_be_transferred(cluster):
    before = cluster.wait_leader("om")
    cluster.admin("om", "transfer")
    assert cluster.wait_leader("om", other_than=before) != before
    boto(cluster.s3_urls()[0], cluster.keys, retries=8).list_buckets()


def test_tenants_see_their_own_buckets_at_every_gateway_and_under_every_leader(cluster):
    urls = cluster.s3_urls()
    everybodys, reds = (
        [boto(url, keys, retries=8) for url in urls] for keys in (cluster.keys, RED)
    )
    for clients, body in ((everybodys, b"of s3v"), (reds, b"of red")):
        clients[0].create_bucket(Bucket="twice-named")
        clients[1].put_object(Bucket="twice-named", Key="k", Body=body)
    before = cluster.wait_leader("om")
    cluster.admin("om", "transfer")
    cluster.wait_leader("om", other_than=before)
    for s3 in everybodys:
        assert s3.get_object(Bucket="twice-named", Key="k")["Body"].read() == b"of s3v"
    for s3 in reds:
        assert s3.get_object(Bucket="twice-named", Key="k")["Body"].read() == b"of red"
        assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["twice-named"]


def test_encrypted_objects_are_readable_at_every_gateway_and_under_every_leader(cluster):
    one, two = (boto(url, cluster.keys, retries=8) for url in cluster.s3_urls())
    cluster.admin("kms", "create", "cluster/key")
    one.create_bucket(Bucket="sealed")
    body = os.urandom(300_000)
    modes = {
        "store": {"ServerSideEncryption": "AES256"},
        "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "cluster/key"},
    }
    for key, asked in modes.items():
        one.put_object(Bucket="sealed", Key=key, Body=body, **asked)
    before = cluster.wait_leader("om")
    for _ in range(2):
        for key in modes:
            assert two.get_object(Bucket="sealed", Key=key)["Body"].read() == body
            assert (
                one.get_object(Bucket="sealed", Key=key, Range="bytes=65530-65540")["Body"].read()
                == body[65530:65541]
            )
        if cluster.wait_leader("om") == before:
            cluster.admin("om", "transfer")
            cluster.wait_leader("om", other_than=before)


def test_internal_ports_require_a_certificate(cluster):
    for name in cluster.names():
        for what in ("rpc", "data"):
            try:
                port = cluster.port(name, what)
            except KeyError:
                continue
            with socket.create_connection(("127.0.0.1", port), timeout=10) as plain:
                plain.sendall(b"GET / HTTP/1.1\r\nhost: h\r\n\r\n")
                try:
                    # The response is only a TLS alert (21) or nothing.
                    answer = plain.recv(1000)
                    assert answer == b"" or answer[0] == 21 and len(answer) <= 7, (
                        name,
                        what,
                        answer,
                    )
                except ConnectionResetError:
                    pass
            stranger = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            stranger.check_hostname, stranger.verify_mode = False, ssl.CERT_NONE
            with pytest.raises((ssl.SSLError, OSError)):
                with socket.create_connection(("127.0.0.1", port), timeout=10) as raw:
                    with stranger.wrap_socket(raw) as tls:
                        tls.sendall(b"x" * 100)
                        # TLS 1.3 reports the missing certificate at the first read.
                        if tls.recv(100) == b"":
                            raise OSError("closed")


# --- revocations take effect at every gateway ---


class Identities:
    """A user and a role that the user can assume, created through one gateway and used through the
    other.

    While there is no leader, the other gateway cannot check permissions and returns an error. The
    clients then retry up to `patience` times.
    """

    def __init__(self, cluster, patience=0):
        self.cluster = cluster
        self.one, self.two = cluster.s3_urls()
        self.keys = cluster.keys
        self.iam = boto(self.one, self.keys, service="iam", read_timeout=10)
        self.name, self.role, self.bucket = new_name("user"), new_name("role"), new_name()
        user = self.iam.create_user(UserName=self.name)["User"]
        pair = self.iam.create_access_key(UserName=self.name)["AccessKey"]
        self.pair = pair["AccessKeyId"], pair["SecretAccessKey"]
        self.iam.put_user_policy(
            UserName=self.name, PolicyName="all", PolicyDocument=document("Allow", "s3:*")
        )
        trust = document("Allow", "sts:AssumeRole", Principal={"AWS": user["Arn"]})
        arn = self.iam.create_role(RoleName=self.role, AssumeRolePolicyDocument=trust)["Role"][
            "Arn"
        ]
        self.iam.put_role_policy(
            RoleName=self.role, PolicyName="all", PolicyDocument=document("Allow", "s3:*")
        )
        session = boto(self.one, self.pair, service="sts").assume_role(
            RoleArn=arn, RoleSessionName="work"
        )["Credentials"]
        boto(self.one, self.keys).create_bucket(Bucket=self.bucket)
        words = {"retries": patience, "signature_version": "s3v4"}
        self.users = boto(self.two, self.pair, **words)
        self.sessions = boto(
            self.two,
            (session["AccessKeyId"], session["SecretAccessKey"]),
            token=session["SessionToken"],
            **words,
        )

        made = cluster.admin("token", "get")["Credentials"]
        self.token = made["AccessKeyId"]
        self.tokens = boto(
            self.two, (self.token, made["SecretAccessKey"]), token=made["SessionToken"], **words
        )

    def use(self):
        """Uses all credentials, so that the other gateway caches what it can."""
        for client in (self.users, self.sessions, self.tokens):
            client.put_object(Bucket=self.bucket, Key="k", Body=b"x")
            client.get_object(Bucket=self.bucket, Key="k")["Body"].read()

    def all_fail(self, client, code):
        """Checks that reads, writes and a presigned URL all fail at the first attempt."""
        for call in (
            lambda: client.get_object(Bucket=self.bucket, Key="k"),
            lambda: client.put_object(Bucket=self.bucket, Key="k", Body=b"y"),
            lambda: client.list_objects_v2(Bucket=self.bucket),
            lambda: client.list_buckets(),
            lambda: client.delete_object(Bucket=self.bucket, Key="k"),
        ):
            with refused(code, 403):
                call()
        status, body = http_get(
            client.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "k"}),
            timeout=30,
        )
        assert status == 403, body


def document(effect, action, **more):
    statement = {
        "Effect": effect,
        "Action": action,
        **({} if "Principal" in more else {"Resource": "*"}),
        **more,
    }
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def as_soon_as_it_answers(call):
    """Retries the call until there is a leader.

    If a retry finds nothing to change, an earlier attempt succeeded and only its response was lost.
    """
    tried = 0

    def done():
        nonlocal tried
        tried += 1
        try:
            call()
        except ClientError as error:
            code, status = (
                error.response["Error"]["Code"],
                error.response["ResponseMetadata"]["HTTPStatusCode"],
            )
            if status < 500 and not (code == "NoSuchEntity" and tried > 1):
                raise
            return code == "NoSuchEntity"
        except BotoCoreError:
            return False
        return True

    wait_until(done, 60, "a leader carries out the change")


def disable_key(identities, between=lambda: None):
    as_soon_as_it_answers(
        lambda: identities.iam.update_access_key(
            UserName=identities.name, AccessKeyId=identities.pair[0], Status="Inactive"
        )
    )
    between()
    identities.all_fail(identities.users, "InvalidAccessKeyId")


def delete_key(identities, between=lambda: None):
    as_soon_as_it_answers(
        lambda: identities.iam.delete_access_key(
            UserName=identities.name, AccessKeyId=identities.pair[0]
        )
    )
    between()
    identities.all_fail(identities.users, "InvalidAccessKeyId")


def change_policy(identities, between=lambda: None):
    as_soon_as_it_answers(
        lambda: identities.iam.put_user_policy(
            UserName=identities.name, PolicyName="all", PolicyDocument=document("Deny", "s3:*")
        )
    )
    between()
    identities.all_fail(identities.users, "AccessDenied")


def take_policy_from_role(identities, between=lambda: None):
    as_soon_as_it_answers(
        lambda: identities.iam.delete_role_policy(RoleName=identities.role, PolicyName="all")
    )
    between()
    identities.all_fail(identities.sessions, "AccessDenied")


def end_role(identities, between=lambda: None):
    as_soon_as_it_answers(
        lambda: identities.iam.delete_role_policy(RoleName=identities.role, PolicyName="all")
    )
    as_soon_as_it_answers(lambda: identities.iam.delete_role(RoleName=identities.role))
    between()
    identities.all_fail(identities.sessions, "InvalidAccessKeyId")


def cancel_token(identities, between=lambda: None):
    def is_cancelled():
        try:
            identities.cluster.admin("token", "cancel", identities.token)
        except subprocess.CalledProcessError as error:
            return "NoSuchEntity" in error.stderr
        return True

    wait_until(is_cancelled, 60, "a leader cancels the token")
    between()
    identities.all_fail(identities.tokens, "InvalidAccessKeyId")


@pytest.mark.parametrize(
    "revoke",
    [disable_key, delete_key, change_policy, take_policy_from_role, end_role, cancel_token],
    ids=lambda revoke: revoke.__name__,
)
def test_revoked_access_fails_at_the_other_gateway_immediately(cluster, revoke):
    identities = Identities(cluster)
    identities.use()
    revoke(identities)


def test_disabling_and_enabling_a_key_applies_to_the_next_request(cluster):
    identities = Identities(cluster)
    identities.use()
    for _ in range(20):
        identities.iam.update_access_key(
            UserName=identities.name, AccessKeyId=identities.pair[0], Status="Inactive"
        )
        with refused("InvalidAccessKeyId", 403):
            identities.users.get_object(Bucket=identities.bucket, Key="k")
        identities.iam.update_access_key(
            UserName=identities.name, AccessKeyId=identities.pair[0], Status="Active"
        )
        identities.users.get_object(Bucket=identities.bucket, Key="k")


def test_a_bucket_policy_applies_to_the_next_request_at_every_gateway(cluster):
    identities = Identities(cluster)
    owner = boto(identities.one, identities.keys, retries=8)
    identities.use()
    for _ in range(10):
        denial = document(
            "Deny", "s3:GetObject", Principal="*", Resource=f"arn:aws:s3:::{identities.bucket}/*"
        )
        owner.put_bucket_policy(Bucket=identities.bucket, Policy=denial)
        with refused("AccessDenied", 403):
            identities.users.get_object(Bucket=identities.bucket, Key="k")
        owner.delete_bucket_policy(Bucket=identities.bucket)
        identities.users.get_object(Bucket=identities.bucket, Key="k")


def test_an_account_s_block_applies_to_the_next_request_at_every_gateway(cluster):
    one, two = cluster.s3_urls()
    owner, bucket = boto(one, cluster.keys, retries=8), new_name()
    account = boto(one, cluster.keys, service="sts").get_caller_identity()["Account"]
    owner.create_bucket(Bucket=bucket)
    owner.put_object(Bucket=bucket, Key="k", Body=b"x", ACL="public-read")

    def block(method, body=b""):
        request = Request(
            method,
            "/v20180820/configuration/publicAccessBlock",
            headers=[("x-amz-account-id", account)],
            body=body,
        )
        answer = exchange(one, Signer(*cluster.keys).sign(request, one))
        assert answer.status in (200, 204), str(answer)

    for _ in range(10):
        assert http_get(f"{two}/{bucket}/k")[0] == 200
        block(
            "PUT",
            b"<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>",
        )
        assert http_get(f"{two}/{bucket}/k")[0] == 403
        block("DELETE")


@pytest.mark.parametrize(
    "revoke",
    [disable_key, change_policy, end_role, cancel_token],
    ids=lambda revoke: revoke.__name__,
)
def test_revoked_access_fails_after_the_leader_was_killed(cluster, revoke):
    """The next leader revokes the access.

    After that, no gateway may apply the old permissions.
    """
    identities = Identities(cluster, patience=10)
    identities.use()
    leader = cluster.wait_leader("om")
    cluster.process(leader).kill()
    try:
        revoke(identities)
    finally:
        cluster.start(leader).wait_ready(leader, timeout=120)


@pytest.mark.parametrize("revoke", [disable_key, end_role], ids=lambda revoke: revoke.__name__)
def test_a_leader_that_was_paused_during_the_revocation_grants_no_access(cluster, revoke):
    """A leader that was paused still believes that it is the leader, but its decisions must have no
    effect.
    """
    identities = Identities(cluster, patience=10)
    identities.use()
    leader = cluster.wait_leader("om")
    cluster.process(leader).signal(signal.SIGSTOP)
    wake = threading.Timer(60, cluster.process(leader).signal, [signal.SIGCONT])
    wake.start()
    try:
        revoke(identities, between=lambda: cluster.process(leader).signal(signal.SIGCONT))
    finally:
        cluster.process(leader).signal(signal.SIGCONT)
        wake.cancel()
        cluster.wait_ready(leader, timeout=60)


def test_missing_names_in_the_leader_s_configuration_are_reported_at_every_gateway(tmp_path):
    cluster = Cluster(tmp_path, binary())
    names = '[[iam.user]]\nname = "late"\ngroups = ["latecomers"]\n\n[[bucket]]\nname = "of-the-late"\nowner = "late-account"\n'
    cluster.create(om=3, scm=1, free_ports=True, extra=names)

    def is_told(*lacking):
        """Returns whether every gateway reports exactly these names as missing from the cluster."""
        for gateway in cluster.names("gateway"):
            told = [
                problem
                for problem in cluster.admin("status", gateway=gateway)["problems"]
                if "configuration" in problem
            ]
            if len(told) != len(lacking) or not all(
                any(word in problem for problem in told) for word in lacking
            ):
                return False
        return True

    try:
        cluster.start().wait_ready(timeout=180)
        before = cluster.wait_leader("om")
        wait_until(
            lambda: is_told("latecomers", "late-account"), 30, "the gateways report both names"
        )
        cluster.admin("om", "transfer")
        cluster.wait_leader("om", other_than=before)
        wait_until(
            lambda: is_told("latecomers", "late-account"),
            30,
            "the gateways report the names in the next leader's configuration",
        )
        cluster.admin("group", "create", "latecomers")
        wait_until(lambda: is_told("late-account"), 60, "the new group is no longer reported")
        cluster.admin("account", "create", "late-account")
        wait_until(is_told, 60, "no more names are reported")
        boto(cluster.s3_urls()[0], cluster.keys, retries=8).head_bucket(Bucket="of-the-late")
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


@pytest.mark.parametrize("role", ["om", "scm"])
def test_a_member_without_a_leader_is_not_ready(tmp_path, role):
    cluster = Cluster(tmp_path, binary())
    cluster.create(om=3, scm=3, datanode=0, gateway=0, free_ports=True)
    try:
        cluster.start().wait_ready(timeout=120)
        alone, *others = cluster.names(role)
        for name in others:
            cluster.process(name).kill()
        wait_until(
            lambda: not cluster.process(alone).ready(),
            30,
            "the member without a majority is not ready",
        )
        cluster.start(*others).wait_ready(alone, timeout=60)
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


def test_members_that_lost_their_disks_vote_again(tmp_path):
    cluster = Cluster(tmp_path, binary())
    cluster.create(om=3, scm=3, datanode=0, gateway=1, free_ports=True)

    def voters(role):
        return {
            member["id"]
            for member in cluster.admin(role, "roles")["members"]
            if member["role"] != "learner"
        }

    def all_vote():
        try:
            problems = cluster.admin("status")["problems"]
        except subprocess.CalledProcessError:
            return False  # The wiped member was the leader, and the others are electing a new one.
        return not any("vote" in problem or "is not responding:" in problem for problem in problems)

    try:
        cluster.start().wait_ready(timeout=120)
        before = {role: voters(role) for role in ("om", "scm")}
        cluster.wipe("om1", "scm1")
        cluster.start("om1", "scm1").wait_ready("om1", "scm1", timeout=60)
        wait_until(all_vote, 60, "all members vote")
        for role, old in before.items():
            assert len(old) == len(voters(role)) == 3 and len(old & voters(role)) == 2, (
                "a member with a new log has a new id"
            )
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


@pytest.mark.long
def test_a_cluster_starts_after_its_certificates_expired(tmp_path):
    cluster = Cluster(tmp_path, binary())
    cluster.create(free_ports=True)
    faults = Faults(tmp_path / "faults")
    faults.clock_offset = -60 * 24 * 3600
    try:
        for name in cluster.names():
            cluster.process(name).env.update(faults.env)
        cluster.start().wait_ready(timeout=120)
        cluster.stop()
        faults.clock_offset = 0
        cluster.start().wait_ready(timeout=120).wait_writable()
        s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        s3.create_bucket(Bucket="after-the-break")
        s3.put_object(Bucket="after-the-break", Key="k", Body=b"x" * 5000)
    finally:
        for name in cluster.names():
            cluster.process(name).kill()


def test_a_process_with_a_wrong_token_cannot_join(cluster, tmp_path):
    stranger = Cluster(tmp_path / "stranger", binary())
    stranger.create(om=1, scm=1, datanode=1, gateway=0, free_ports=True)
    config = (cluster.folder / "conf" / "dn1.toml").read_text()
    own = stranger.folder / "conf" / "dn1.toml"
    text = config.replace(str(cluster.data("dn1")), str(tmp_path / "data")).replace(
        str(cluster.folder / "join-token"), str(stranger.folder / "join-token")
    )
    for what in ("rpc", "data", "admin"):
        text = text.replace(f':{cluster.port("dn1", what)}"', f':{stranger.port("dn1", what)}"')
    own.write_text(text.replace('node = "dn1"', 'node = "intruder"'))
    process = stranger.process("dn1")
    process.start()
    try:
        from processes import NotReady

        with pytest.raises(NotReady):
            process.wait_ready(8)
        assert len(cluster.admin("datanode", "list")) == 3
    finally:
        process.kill()


def test_no_read_is_stale_while_om_leaders_die_and_stop(cluster, record):
    rounds = int(os.environ.get("SUITE_KILLS", "1"))
    pauses = leader_drill.run(cluster, record, ["restart", "kill", "stop"], rounds, away=1.0)
    # On an idle machine, `make drill-leader` checks stricter limits.
    assert max(max(seconds) for seconds in pauses.values()) < 20, pauses
    # A median needs enough rounds to be meaningful.
    assert rounds < 10 or not leader_drill.late(pauses, slack=4), pauses


def test_nothing_acknowledged_is_lost_when_all_processes_are_killed_at_once(cluster, record):
    power_cut.run(cluster, record, int(os.environ.get("SUITE_KILLS", "2")), resume_limit=60.0)


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_a_power_cut_of_the_whole_cluster_loses_no_acknowledged_write(tmp_path, record, kind):
    if not virtual_disk.is_available(kind):
        pytest.skip(f"cannot mount a virtual disk with {kind} on this machine")
    cuts = int(os.environ.get("SUITE_KILLS", "1"))
    cluster = Cluster(tmp_path, binary()).create(free_ports=True, extra=SOON)
    with virtual_disk.VirtualDisk(tmp_path / "disk", tmp_path / "data", kind=kind) as disk:
        try:
            cluster.start().wait_ready(timeout=180).wait_writable()
            power_cut.run(cluster, record, cuts, resume_limit=60.0, clients=3, disk=disk)
        finally:
            cluster.kill(*cluster.names())


def test_the_cluster_survives_the_loss_of_any_process(tmp_path, record):
    # `make drill-failover` checks the real limit of five seconds, with a release build on an idle
    # machine.
    failover.run(tmp_path, binary(), record, resume_limit=30.0, config=SOON, clients=6)


@pytest.mark.long
def test_a_member_that_was_away_catches_up_by_snapshot(tmp_path):
    catchup.run(tmp_path, keys=10_000, executable=binary())
