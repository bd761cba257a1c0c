"""Each alert in deploy/monitoring fires when a test causes its problem, and no alert fires on a
healthy server."""

import errno
import json
import os
import pathlib
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError, ConnectionClosedError

from cluster import Cluster
from conftest import keys_of
from harness import alerts
from harness.clients import boto
from harness.faults import Faults
from harness.server import ALICE, binary, http_get, wait_until
from harness.tools import needs
from harness.webhook import Receiver
from test_damage import SMALL_CONTAINERS, damage, put_all, readable
from test_denial import slow_upload
from test_disk_faults import lose_last_page
from test_notifications import notify, settings
from test_tls import PAIRS, install, section

pytestmark = needs("promtool", "prometheus")


# The disk of the machine that runs the tests may be almost full.
OF_THIS_MACHINE = {"StorageAlmostFull"}


def wait_fired(before, urls, *names, timeout=60, cause=lambda: None):
    """Waits until the alerts fire for the current metrics. Calls `cause` before each attempt."""
    fired = set()

    def have_fired():
        cause()
        fired.update(alerts.firing(before, alerts.scrape(*urls)))
        return fired.issuperset(names)

    try:
        wait_until(have_fired, timeout, "the alerts fire", pause=0.5)
    except TimeoutError:
        raise AssertionError(f"{set(names) - fired} did not fire, but only {fired}") from None


@pytest.fixture
def healthy(new_server):
    """Starts a healthy server, and returns it with its metrics."""

    def start(**options):
        server = new_server(**options).start().wait_ready()
        return server, alerts.scrape(server.admin)

    return start


def wait_leading(server):
    """Waits until the server's metrics show it as the leader of its Raft groups.

    These metrics are updated every two seconds, so they can be stale right after startup.
    """

    def is_leading():
        flags = [
            value
            for name, value in alerts.scrape(server.admin).items()
            if name.startswith("raft_is_leader")
        ]
        return flags and all(flags)

    wait_until(is_leading, 10, "the server reports that it leads its groups")


def test_every_alert_has_a_test():
    names = re.findall(r"alert: Trioxide(\w+)", alerts.RULES.read_text())
    tests = pathlib.Path(__file__).read_text()
    assert names and [name for name in names if f'"{name}"' not in tests] == []


def test_a_healthy_server_fires_no_alert(healthy):
    server, before = healthy()
    put_all(boto(server.endpoint, keys_of(ALICE)), 2)
    wait_leading(server)
    assert alerts.firing(before, alerts.scrape(server.admin)) <= OF_THIS_MACHINE


def test_the_dashboard_has_valid_queries_for_metrics_that_exist(tmp_path):
    dashboard = alerts.RULES.with_name("dashboard.json").read_text()
    queries = [
        json.loads(text).replace("$__rate_interval", "5m")
        for text in re.findall(r'"expr": (".*")', dashboard)
    ]
    rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "rules").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    subprocess.run(["promtool", "check", "rules", tmp_path / "rules"], check=True)
    # A process shows most counters only after their first event, so search the program for them.
    program = binary().read_bytes()
    names = set(re.findall(r"([a-z_]+?)(?:_total|_bucket)?\{", " ".join(queries)))
    assert names and [name for name in names if name.encode() not in program] == []


def test_a_process_that_ends_fires_an_alert(healthy, tmp_path):
    faults = Faults(tmp_path / "faults")
    server, before = healthy(env=faults.env)
    faults.disk("raft/wal-", sync=errno.EIO)
    with pytest.raises(Exception):
        boto(server.endpoint, keys_of(ALICE)).create_bucket(Bucket="bucket")
    wait_fired(before, [server.admin], "ProcessDown")


def test_a_full_and_a_lost_disk_fire_alerts(healthy, tmp_path):
    disks = [tmp_path / "one", tmp_path / "two"]
    server, before = healthy(config=f'[datanode]\ndisks = ["{disks[0]}", "{disks[1]}"]\n')
    assert server.stop() == 0
    (disks[1] / "identity").unlink()
    server.env["TRIOXIDE_DATANODE_RESERVE"] = "1000TiB"
    server.start().wait_ready()
    wait_fired(before, [server.admin], "DiskFailed", "StorageFull", "StorageAlmostFull")


def test_damaged_data_fires_alerts(healthy):
    server, before = healthy(config=SMALL_CONTAINERS)
    put_all(boto(server.endpoint, keys_of(ALICE), retries=8), 6)
    damage(server.data, 3)
    hasty = boto(server.endpoint, keys_of(ALICE))
    wait_fired(
        before,
        [server.admin],
        "BlocksDamaged",
        "BlocksLost",
        "ReadsFailed",
        "RequestsFail",
        cause=lambda: readable(hasty, 6),
    )


def test_a_faulty_disk_fires_an_alert(healthy, tmp_path):
    faults = Faults(tmp_path / "faults")
    server, before = healthy(config=SMALL_CONTAINERS, env=faults.env)
    put_all(boto(server.endpoint, keys_of(ALICE), retries=8), 6)
    faults.fail_reads = True
    hasty = boto(server.endpoint, keys_of(ALICE))

    def read():
        # Remove the files from the page cache, so that reads go to the disk.
        for path in (server.data / "blocks/containers").glob("*.data"):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        readable(hasty, 6)

    wait_fired(before, [server.admin], "DiskReadErrors", cause=read)


def test_a_damaged_row_fires_alerts(healthy):
    # The server checks its rows whenever it compacts the log.
    server, before = healthy(config="[raft]\nlog_entries = 1\nkeep_entries = 0\n")
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="k", Body=b"x", Metadata={"note": "undamaged"})
    assert server.stop() == 0
    tables = server.data / "om/namespace.redb"
    rows = tables.read_bytes()
    assert b"undamaged" in rows
    tables.write_bytes(rows.replace(b"undamaged", b"?ndamaged"))
    server.start().wait_ready()
    wait_leading(server)
    wait_fired(
        before,
        [server.admin],
        "InvariantViolated",
        "MemberHasProblem",
        cause=lambda: s3.put_object(Bucket="bucket", Key="other", Body=b"x"),
    )


def test_an_incomplete_write_to_the_log_fires_an_alert(healthy, tmp_path):
    faults = Faults(tmp_path / "faults")
    server, before = healthy(env=faults.env)
    s3 = boto(server.endpoint, keys_of(ALICE))
    s3.create_bucket(Bucket="bucket")
    log = max((server.data / "raft").glob("wal-*.seg"))
    # This log entry spans several pages.
    origins = [f"https://{n}.example" for n in range(500)]
    rules = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": origins}]}
    faults.disk("raft/wal-", sync_delay=3)
    with ThreadPoolExecutor() as pool:
        change = pool.submit(s3.put_bucket_cors, Bucket="bucket", CORSConfiguration=rules)
        wait_until(
            lambda: origins[-1].encode() in log.read_bytes(),
            30,
            "the entry is written, but not synced",
        )
        server.kill()
    assert change.exception() is not None, "the change was acknowledged before it was synced"
    faults.disk()
    lose_last_page(log)
    server.start().wait_ready()
    wait_fired(before, [server.admin], "LogIncomplete")


@pytest.mark.parametrize(
    "config, alert",
    [
        ("[gateway]\nmax_connections_per_address = 1\n", "ConnectionsRefused"),
        ('memory = "192MiB"\n', "SlowClientsEnded"),
    ],
)
def test_stalled_uploads_fire_alerts(healthy, config, alert):
    server, before = healthy(config=config)
    boto(server.endpoint, keys_of(ALICE)).create_bucket(Bucket="bucket")
    stalled = []
    wait_fired(
        before,
        [server.admin],
        alert,
        cause=lambda: stalled.extend(
            slow_upload(server, ALICE, "bucket", 1 << 30) for _ in range(50)
        ),
    )
    for connection in stalled:
        connection.close()


def test_a_panic_fires_an_alert_and_ends_only_its_request(healthy, tmp_path):
    faults = Faults(tmp_path / "faults")
    server, before = healthy(env=faults.env)
    s3 = boto(server.endpoint, keys_of(ALICE))
    faults.panic_in_next_request()
    with pytest.raises((ClientError, ConnectionClosedError)):
        s3.list_buckets()
    wait_fired(before, [server.admin], "Panic")
    s3.create_bucket(Bucket="bucket")


def test_lost_audit_lines_fire_an_alert(healthy, tmp_path):
    audit = tmp_path / "audit.json"
    server, before = healthy(config=f'[log]\naudit = "{audit}"\n')
    audit.unlink(missing_ok=True)
    os.symlink("/dev/full", audit)
    wait_fired(
        before,
        [server.admin],
        "AuditLogIncomplete",
        cause=lambda: http_get(server.endpoint + "/bucket/key"),
    )


def test_a_certificate_without_its_key_fires_an_alert(healthy, tmp_path):
    install(tmp_path, "one")
    server, before = healthy(config=section("gateway", tmp_path))
    shutil.copy(PAIRS / "two.pem", tmp_path / "shown.pem")
    wait_fired(before, [server.admin], "CertificateFaulty")


def test_a_certificate_that_expires_soon_fires_an_alert(healthy, tmp_path):
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=short",
            "-days",
            "3",
            "-keyout",
            tmp_path / "shown.key",
            "-out",
            tmp_path / "shown.pem",
        ],
        check=True,
        capture_output=True,
    )
    (tmp_path / "shown.key").chmod(0o600)
    server, before = healthy(config=section("gateway", tmp_path))
    wait_leading(server)
    assert alerts.firing(before, alerts.scrape(server.admin)) - OF_THIS_MACHINE == {
        "CertificateExpires"
    }


def test_events_that_cannot_be_delivered_fire_alerts(healthy, tmp_path):
    server, before = healthy(config=settings(tmp_path, Receiver(), Receiver(), give_up_after="1s"))
    s3 = boto(server.endpoint, keys_of(ALICE))
    for bucket, destination in (("short", "audit"), ("long", "other-one")):
        s3.create_bucket(Bucket=bucket)
        notify(
            s3,
            bucket,
            {
                "QueueArn": f"arn:trioxide:sqs::{destination}:webhook",
                "Events": ["s3:ObjectCreated:*"],
            },
        )
        s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    wait_fired(before, [server.admin], "EventsSetAside", "EventsDelayed")


def test_a_clock_jump_fires_an_alert(healthy, tmp_path):
    faults = Faults(tmp_path / "clock")
    server, before = healthy(env=faults.env)
    faults.clock_offset = 49 * 3600
    wait_fired(before, [server.admin], "ClockJumped")


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path / "cluster", binary())
    cluster.create(
        om=3,
        scm=1,
        datanode=3,
        gateway=1,
        free_ports=True,
        extra='[scm]\nstale_after = "3s"\ndead_after = "6s"\n',
    )
    yield cluster
    for name in cluster.names():
        cluster.process(name).kill()


@pytest.mark.cluster
@pytest.mark.timeout(400)
@pytest.mark.xdist_group("cluster")
def test_problems_of_a_cluster_fire_alerts(cluster, tmp_path):
    clock = Faults(tmp_path / "clock")
    cluster.process("dn1").env.update(clock.env)
    cluster.start().wait_ready(timeout=180).wait_writable()
    urls = [cluster.admin_url(name) for name in cluster.names()]
    before = alerts.scrape(*urls)
    s3 = boto(cluster.s3_urls()[0], cluster.keys, retries=8)
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="k", Body=bytes(1 << 20))

    clock.clock_offset = 300
    wait_fired(before, urls, "ClockWrong")
    clock.clock_offset = 0
    # The clocks are compared every few seconds.
    wait_until(
        lambda: alerts.firing(before, alerts.scrape(*urls)) <= OF_THIS_MACHINE,
        30,
        "no alert fires when the clock is right",
    )

    cluster.kill(*cluster.names("datanode"))
    wait_fired(before, urls, "ProcessDown", "DatanodeDown", "ReplicasMissing", "ContainersMissing")
    cluster.process("scm1").stop()
    cluster.start("scm1").wait_ready("scm1", timeout=60)
    wait_fired(before, urls, "SafeMode")

    # A fourth member is configured, but never joins.
    for path in (cluster.folder / "conf").glob("om*.toml"):
        path.write_text(path.read_text().replace("[om.nodes]", '[om.nodes]\nom4 = "127.0.0.1:9"'))
    oms = cluster.names("om")
    cluster.stop(*oms)
    cluster.start(*oms).wait_ready(*oms, timeout=60)
    wait_fired(before, urls, "MemberWithoutVote")

    cluster.kill(*oms[1:])
    wait_fired(before, urls, "NoLeader", "ProcessNotReady")
