"""Bucket notifications: their content, destinations and order.

No event is lost if the receiver or the server is down for a while.
"""

import json
import urllib.request

import pytest

from cluster import Cluster
from conftest import keys_of, new_name
from harness.clients import boto
from harness.server import ALICE, BOB, ROOT_KEYS, binary, wait_until
from harness.webhook import Receiver
from support import refused

TOKEN = "hook-secret"


def settings(folder, receiver, other=None, **more):
    token = folder / "token"
    token.write_text(TOKEN + "\n")
    token.chmod(0o600)
    lines = [
        "[notifications.audit]",
        f'url = "http://127.0.0.1:{receiver.port}/hook?x=1"',
        f"token_file = {json.dumps(str(token))}",
    ]
    lines += [f"{name} = {json.dumps(value)}" for name, value in more.items()]
    if other is not None:
        lines += ["[notifications.other-one]", f'url = "http://127.0.0.1:{other.port}"']
    return "\n".join(lines) + "\n"


@pytest.fixture(scope="module")
def notifying(tmp_path_factory, receiver):
    from harness.server import Server

    folder = tmp_path_factory.mktemp("server-notifications")
    server = Server(folder, config=settings(folder, receiver, Receiver()))
    server.start().wait_ready()
    yield server
    assert server.stop() == 0, server.log_tail(15)


@pytest.fixture
def alice(notifying):
    return boto(notifying.endpoint, keys_of(ALICE))


@pytest.fixture
def notified(alice):
    """A bucket that sends an event for every change."""
    name = new_name("told")
    alice.create_bucket(Bucket=name)
    notify(alice, name)
    return name


EVERYTHING = [
    "s3:ObjectCreated:*",
    "s3:ObjectRemoved:*",
    "s3:ObjectTagging:*",
    "s3:ObjectAcl:Put",
    "s3:LifecycleExpiration:*",
]


def arn(name="audit", service="sqs"):
    return f"arn:trioxide:{service}::{name}:webhook"


def queue(events=EVERYTHING, to="audit", rules=(), name="all"):
    configuration = {"Id": name, "QueueArn": arn(to), "Events": list(events)}
    if rules:
        configuration["Filter"] = {
            "Key": {"FilterRules": [{"Name": end, "Value": value} for end, value in rules]}
        }
    return configuration


def notify(client, bucket, *configurations):
    client.put_bucket_notification_configuration(
        Bucket=bucket,
        NotificationConfiguration={"QueueConfigurations": list(configurations) or [queue()]},
    )


def about(receiver, bucket):
    return [record for record in receiver.records() if record["s3"]["bucket"]["name"] == bucket]


def await_about(receiver, bucket, count, timeout=30):
    wait_until(
        lambda: len(about(receiver, bucket)) >= count,
        timeout,
        f"{count} events of {bucket}: {about(receiver, bucket)}",
    )
    return about(receiver, bucket)


def names(records):
    return [(record["eventName"], record["s3"]["object"]["key"]) for record in records]


def test_an_event_describes_the_change_the_user_and_the_object(
    alice, notifying, receiver, notified
):
    put = alice.put_object(Bucket=notified, Key="a folder/ä cat+1.jpg", Body=b"x" * 100)
    [record] = await_about(receiver, notified, 1)
    assert (
        record["eventSource"] == "aws:s3"
        and record["eventVersion"] == "2.1"
        and record["awsRegion"] == "us-east-1"
    )
    assert record["eventName"] == "ObjectCreated:Put"
    assert record["userIdentity"] == {"principalId": f"AWS:{ALICE.id}"}
    assert record["requestParameters"] == {"sourceIPAddress": "127.0.0.1"}
    assert record["responseElements"]["x-amz-request-id"] == put["ResponseMetadata"]["RequestId"]
    s3 = record["s3"]
    assert (s3["s3SchemaVersion"], s3["configurationId"]) == ("1.0", "all")
    assert s3["bucket"] == {
        "name": notified,
        "ownerIdentity": {"principalId": ALICE.id},
        "arn": f"arn:aws:s3:::{notified}",
    }
    sequencer = s3["object"].pop("sequencer")
    assert int(sequencer, 16) > 0
    assert s3["object"] == {
        "key": "a+folder/%C3%A4+cat%2B1.jpg",
        "size": 100,
        "eTag": put["ETag"].strip('"'),
    }
    path, headers, _ = receiver.heads[-1]
    assert (
        path == "/hook?x=1"
        and headers["authorization"] == f"Bearer {TOKEN}"
        and headers["content-type"] == "application/json"
    )
    assert any(test["Bucket"] == notified for test in receiver.tests()), (
        "the destination got a test event for the configuration"
    )


def test_every_kind_of_change_sends_an_event_in_order(alice, receiver, notified):
    alice.put_object(Bucket=notified, Key="a", Body=b"x")
    alice.copy_object(Bucket=notified, Key="b", CopySource={"Bucket": notified, "Key": "a"})
    upload = alice.create_multipart_upload(Bucket=notified, Key="c")["UploadId"]
    etag = alice.upload_part(Bucket=notified, Key="c", UploadId=upload, PartNumber=1, Body=b"y")[
        "ETag"
    ]
    alice.complete_multipart_upload(
        Bucket=notified,
        Key="c",
        UploadId=upload,
        MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]},
    )
    alice.put_object_tagging(
        Bucket=notified, Key="a", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]}
    )
    alice.delete_object_tagging(Bucket=notified, Key="a")
    alice.put_object_acl(Bucket=notified, Key="a", ACL="public-read")
    alice.delete_object(Bucket=notified, Key="a")
    alice.delete_object(Bucket=notified, Key="absent")
    alice.delete_objects(Bucket=notified, Delete={"Objects": [{"Key": "b"}, {"Key": "c"}]})
    expected = [
        ("ObjectCreated:Put", "a"),
        ("ObjectCreated:Copy", "b"),
        ("ObjectCreated:CompleteMultipartUpload", "c"),
        ("ObjectTagging:Put", "a"),
        ("ObjectTagging:Delete", "a"),
        ("ObjectAcl:Put", "a"),
        ("ObjectRemoved:Delete", "a"),
        ("ObjectRemoved:Delete", "b"),
        ("ObjectRemoved:Delete", "c"),
    ]
    records = await_about(receiver, notified, len(expected))
    for key in "abc":
        assert [name for name in names(records) if name[1] == key] == [
            name for name in expected if name[1] == key
        ]
    by_sequencer = sorted(records, key=lambda record: record["s3"]["object"]["sequencer"])
    assert names(by_sequencer) == expected and len(
        {record["s3"]["object"]["sequencer"] for record in records}
    ) == len(expected)


def test_events_of_versioned_buckets_contain_the_version(alice, receiver, notified):
    alice.put_bucket_versioning(Bucket=notified, VersioningConfiguration={"Status": "Enabled"})
    first = alice.put_object(Bucket=notified, Key="a", Body=b"x")["VersionId"]
    marker = alice.delete_object(Bucket=notified, Key="a")["VersionId"]
    alice.delete_object(Bucket=notified, Key="a", VersionId=first)
    records = await_about(receiver, notified, 3)
    assert [(record["eventName"], record["s3"]["object"]["versionId"]) for record in records] == [
        ("ObjectCreated:Put", first),
        ("ObjectRemoved:DeleteMarkerCreated", marker),
        ("ObjectRemoved:Delete", first),
    ]


def test_filters_select_events(alice, receiver, notified):
    notify(
        alice,
        notified,
        queue(["s3:ObjectCreated:Put"], rules=[("prefix", "in/"), ("suffix", ".jpg")]),
    )
    for key in ("in/a.png", "out/a.jpg", "in/b.jpg"):
        alice.put_object(Bucket=notified, Key=key, Body=b"x")
    alice.delete_object(Bucket=notified, Key="in/b.jpg")
    alice.put_object(Bucket=notified, Key="in/last.jpg", Body=b"x")
    await_about(receiver, notified, 2)
    assert sorted(names(about(receiver, notified))) == [
        ("ObjectCreated:Put", "in/b.jpg"),
        ("ObjectCreated:Put", "in/last.jpg"),
    ]


def test_failed_writes_and_removed_configurations_send_no_events(alice, receiver, notified):
    alice.put_object(Bucket=notified, Key="a", Body=b"x")
    with refused("PreconditionFailed", 412):
        alice.put_object(Bucket=notified, Key="a", Body=b"x", IfNoneMatch="*")
    alice.put_bucket_notification_configuration(Bucket=notified, NotificationConfiguration={})
    alice.put_object(Bucket=notified, Key="late", Body=b"x")
    notify(alice, notified)
    alice.put_object(Bucket=notified, Key="last", Body=b"x")
    assert sorted(names(await_about(receiver, notified, 2))) == [
        ("ObjectCreated:Put", "a"),
        ("ObjectCreated:Put", "last"),
    ]


def test_configurations_are_returned_unchanged_and_invalid_ones_refused(alice, notified):
    lists = {
        "TopicConfigurations": [
            {"Id": "t", "TopicArn": arn(service="sns"), "Events": ["s3:ObjectCreated:Copy"]}
        ],
        "QueueConfigurations": [queue(["s3:ObjectCreated:Put"], to="other-one", name="q")],
        "LambdaFunctionConfigurations": [
            {
                "Id": "f",
                "LambdaFunctionArn": arn(service="lambda"),
                "Events": ["s3:ObjectRemoved:*"],
            }
        ],
    }
    alice.put_bucket_notification_configuration(Bucket=notified, NotificationConfiguration=lists)
    shown = alice.get_bucket_notification_configuration(Bucket=notified)
    assert {key: value for key, value in shown.items() if key != "ResponseMetadata"} == lists
    for unknown in (
        arn("nobody"),
        "arn:aws:sqs:us-east-1:123456789012:queue",
        arn() + ":x",
        "arn:trioxide:sqs::audit:kafka",
    ):
        with refused("InvalidArgument", 400):
            notify(alice, notified, {**queue(), "QueueArn": unknown})
    with refused("InvalidArgument", 400):
        notify(
            alice,
            notified,
            queue(["s3:ObjectCreated:*"], name="one"),
            queue(["s3:ObjectCreated:Put"], to="other-one", name="two"),
        )
    with refused("InvalidArgument", 400):
        notify(alice, notified, queue(rules=[("middle", "x")]))
    with refused("InvalidArgument", 400):
        notify(alice, notified, queue(rules=[("prefix", "x"), ("prefix", "y")]))
    assert "TopicConfigurations" in alice.get_bucket_notification_configuration(Bucket=notified)


def test_events_wait_for_a_receiver_that_is_down(new_server, tmp_path):
    away, present = Receiver(), Receiver().start()
    server = new_server(config=settings(tmp_path, away, present)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(
        alice,
        bucket,
        queue(["s3:ObjectCreated:*"]),
        queue(["s3:ObjectRemoved:*"], to="other-one", name="gone"),
    )
    expected = [("ObjectCreated:Put", f"k{n % 5}") for n in range(20)]
    for _, key in expected:
        alice.put_object(Bucket=bucket, Key=key, Body=b"x")
    alice.delete_object(Bucket=bucket, Key="k0")
    present.await_seen([("ObjectRemoved:Delete", "k0")])
    wait_until(
        lambda: state(server, "audit")["waiting"] == 21,
        20,
        "only the events for the stopped receiver are waiting",
    )
    away.start()
    wait_until(lambda: len(away.seen()) >= 20, 60, "the receiver gets the events")
    assert sorted(away.seen()) == sorted(expected) and len(away.tests()) == 1
    assert all(
        sequencers == sorted(sequencers) and len(sequencers) == 4
        for sequencers in away.of_each_key().values()
    ), "the events of each key arrive in order"
    wait_until(lambda: state(server, "audit")["waiting"] == 0, 20, "no event is waiting")
    away.stop(), present.stop()


def state(server, name):
    shown = json.loads(server.admin_command("notifications").stdout)
    return next(destination for destination in shown["destinations"] if destination["name"] == name)


def test_a_killed_server_loses_no_event(new_server, tmp_path):
    receiver = Receiver()
    server = new_server(config=settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    expected = [("ObjectCreated:Put", f"k{n}") for n in range(10)]
    for _, key in expected + expected:
        alice.put_object(Bucket=bucket, Key=key, Body=b"x")
    server.kill()
    receiver.start()
    server.start().wait_ready()
    in_order = lambda: {
        key: sorted(sequencers) for key, sequencers in receiver.of_each_key().items()
    }
    wait_until(
        lambda: [len(sequencers) for sequencers in in_order().values()] == [2] * 10,
        30,
        "the receiver gets two events of each key",
    )
    assert receiver.of_each_key() == in_order()
    server.kill()
    receiver.stop()


def test_events_of_different_keys_are_sent_in_parallel(new_server, tmp_path):
    receiver = Receiver().start()
    receiver.delay = 0.1
    server = new_server(config=settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    expected = [("ObjectCreated:Put", f"k{n}") for n in range(120)]
    for _, key in expected:
        alice.put_object(Bucket=bucket, Key=key, Body=b"x")
    # If the events were sent one after another, this would take twelve seconds.
    receiver.await_seen(expected, timeout=9)
    assert receiver.most_in_progress == 8, "eight events are sent at a time"
    # The HTTP client may open another connection just as one becomes free.
    assert len(receiver.connections) <= 16, "the connections are reused"
    receiver.stop()


@pytest.mark.parametrize("orderly", [True, False])
def test_a_restart_loses_no_event_and_repeats_few(new_server, tmp_path, orderly):
    receiver = Receiver().start()
    receiver.delay = 0.3
    server = new_server(config=settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    expected = [("ObjectCreated:Put", f"k{n}") for n in range(100)]
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    for _, key in expected:
        alice.put_object(Bucket=bucket, Key=key, Body=b"x")
    wait_until(lambda: len(receiver.seen()) >= 40, 60, "the receiver has got 40 events")
    server.stop() if orderly else server.kill()
    receiver.delay = 0
    server.start().wait_ready()
    receiver.await_seen(expected, timeout=60)
    wait_until(lambda: state(server, "audit")["waiting"] == 0, 20, "no event is waiting")
    # Up to eight events are in flight when the server stops, and these are redelivered. After a
    # crash, up to 32 more events from the last second are redelivered too.
    most = 8 if orderly else 8 * 5
    assert len(receiver.seen()) - len(expected) <= most
    receiver.stop()


def test_events_are_retried_while_the_address_is_wrong(new_server, tmp_path):
    receiver = Receiver().start()
    receiver.answers = {"k": 404}
    server = new_server(config=settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    alice.put_object(Bucket=bucket, Key="k", Body=b"x")
    # The server dead-letters an event that the receiver has refused five times, but a 404 does not
    # count as a refusal.
    wait_until(
        lambda: sum(status == 404 for _, _, status in receiver.heads) > 5,
        60,
        "the server retries the event more than five times",
    )
    assert state(server, "audit")["dead"] == 0
    receiver.answers = {}
    receiver.await_seen([("ObjectCreated:Put", "k")], timeout=40)
    receiver.stop()


def test_refused_events_are_set_aside_and_do_not_delay_others(new_server, tmp_path):
    receiver = Receiver().start()
    receiver.answers = {"poison": 410}
    server = new_server(config=settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    for key in ("before", "poison", "after"):
        alice.put_object(Bucket=bucket, Key=key, Body=b"x")
    receiver.await_seen(
        [("ObjectCreated:Put", "before"), ("ObjectCreated:Put", "after")], timeout=60
    )
    wait_until(lambda: state(server, "audit")["waiting"] == 0, 20, "no event is waiting")
    shown = json.loads(server.admin_command("notifications").stdout)
    [dead] = shown["dead"]
    assert (dead["destination"], dead["event"]["Records"][0]["s3"]["object"]["key"]) == (
        "audit",
        "poison",
    )
    assert "410" in dead["why"] and state(server, "audit") == {
        "name": "audit",
        "waiting": 0,
        "dead": 1,
        "configured": True,
    }
    metrics = urllib.request.urlopen(server.admin + "/metrics").read().decode()
    assert 'om_events_dead_total{destination="audit"} 1' in metrics
    refused_as = server.admin_command("notifications", keys=keys_of(BOB), check=False)
    assert refused_as.returncode != 0 and "poison" not in refused_as.stdout
    receiver.answers = {}
    assert (
        json.loads(
            server.admin_command("notifications", "--destination", "audit", "--revive").stdout
        )["revived"]
        == 1
    )
    receiver.await_seen([("ObjectCreated:Put", "poison")])
    wait_until(
        lambda: state(server, "audit")["dead"] == 0, 20, "no event is dead-lettered any more"
    )
    receiver.stop()


def test_events_that_wait_too_long_are_set_aside(new_server, tmp_path):
    away = Receiver()
    server = new_server(config=settings(tmp_path, away, give_up_after="1s")).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    alice.put_object(Bucket=bucket, Key="k", Body=b"x")
    wait_until(
        lambda: state(server, "audit")["dead"] == 2,
        60,
        "both the test event and the real event are dead-lettered",
    )
    assert state(server, "audit")["waiting"] == 0


def test_lifecycle_rules_send_events(new_server, tmp_path):
    receiver = Receiver().start()
    classes = '[om]\nlifecycle_day = "1s"\n[storage_classes]\nCOLD = "default"\n'
    server = new_server(config=classes + settings(tmp_path, receiver)).start().wait_ready()
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:LifecycleTransition", "s3:LifecycleExpiration:*"]))
    put = alice.put_object(Bucket=bucket, Key="k", Body=b"x" * 200_000)
    rule = {
        "ID": "r",
        "Status": "Enabled",
        "Filter": {"Prefix": ""},
        "Transitions": [{"Days": 1, "StorageClass": "COLD"}],
        "Expiration": {"Days": 3},
    }
    alice.put_bucket_lifecycle_configuration(
        Bucket=bucket, LifecycleConfiguration={"Rules": [rule]}
    )
    assert (
        receiver.await_seen(
            [("LifecycleTransition", "k"), ("LifecycleExpiration:Delete", "k")], timeout=60
        )[0][0]
        == "LifecycleTransition"
    )
    moved = receiver.records()[0]
    assert moved["lifecycleEventData"] == {
        "transitionEventData": {"destinationStorageClass": "COLD"}
    }
    assert (moved["s3"]["object"]["size"], moved["s3"]["object"]["eTag"]) == (
        200_000,
        put["ETag"].strip('"'),
    )
    assert moved["userIdentity"] == {"principalId": "s3.amazonaws.com"} and moved[
        "requestParameters"
    ] == {"sourceIPAddress": "s3.amazonaws.com"}
    receiver.stop()


def test_redirects_are_not_followed(new_server, tmp_path):
    receiver = Receiver().start()
    receiver.answers = {"k": 302}
    server = (
        new_server(config=settings(tmp_path, receiver, give_up_after="1s")).start().wait_ready()
    )
    alice = boto(server.endpoint, keys_of(ALICE))
    bucket = new_name("told")
    alice.create_bucket(Bucket=bucket)
    notify(alice, bucket, queue(["s3:ObjectCreated:*"]))
    alice.put_object(Bucket=bucket, Key="k", Body=b"x")
    wait_until(lambda: state(server, "audit")["dead"] == 1, 60, "the event is dead-lettered")
    assert {path for path, _, _ in receiver.heads} == {"/hook?x=1"}
    receiver.stop()


@pytest.mark.parametrize(
    "url", ["ftp://hooks.example/", "file:///etc/passwd", "http://me:secret@hooks.example/"]
)
def test_an_invalid_destination_prevents_the_start(new_server, url):
    server = new_server(config=f'[notifications.audit]\nurl = "{url}"\n').start()
    wait_until(lambda: not server.alive(), 30, "the server exits")
    assert "notifications.audit" in server.log_tail(15)
    assert ROOT_KEYS[1] not in server.log_tail(15)


@pytest.mark.cluster
@pytest.mark.timeout(600)
@pytest.mark.xdist_group("cluster")
def test_a_new_leader_sends_the_waiting_events(tmp_path):
    receiver = Receiver()
    cluster = Cluster(tmp_path / "cluster", binary())
    cluster.create(free_ports=True, extra=settings(tmp_path, receiver))
    try:
        cluster.start().wait_ready(timeout=180).wait_writable()
        client = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
        bucket = new_name("told")
        client.create_bucket(Bucket=bucket)
        notify(client, bucket, queue(["s3:ObjectCreated:*"]))
        expected = [("ObjectCreated:Put", f"k{n}") for n in range(10)]
        for _, key in expected:
            client.put_object(Bucket=bucket, Key=key, Body=b"x")
        before = cluster.leader("om")
        cluster.kill(before)
        cluster.wait_leader("om", other_than=before)
        receiver.start()
        receiver.await_seen(expected, timeout=60)
    finally:
        for name in cluster.names():
            cluster.process(name).kill()
        receiver.stop()
