"""The cluster in deploy/compose/cluster.yaml survives the loss of any container, and of any node."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import aws, wait_for
from harness.server import ROOT, free_port, wait_until

NODES = (1, 2, 3)
ROLES = ("gateway", "om", "scm", "datanode")
# A new leader is elected within seconds. On a busy machine, everything takes longer.
RECOVERED_WITHIN = 120


class ComposeCluster:
    """The containers of the compose file."""

    def __init__(self, podman, image, variables):
        self.podman, self.ports = podman, {node: free_port() for node in NODES}
        token = podman.run("run", "--rm", image, "token").stdout.split()[-1]
        ports = {f"TRIOXIDE_S3_PORT_{node}": str(port) for node, port in self.ports.items()}
        ports |= {f"TRIOXIDE_CONSOLE_PORT_{node}": str(free_port()) for node in NODES}
        self.variables = {
            "TRIOXIDE_JOIN_TOKEN": token,
            "TRIOXIDE_IMAGE": image,
            "TRIOXIDE_BUCKETS": "photos",
            **ports,
            **variables,
        }

    def compose(self, *words):
        self.podman.run(
            "--file",
            ROOT / "deploy/compose/cluster.yaml",
            *words,
            program="podman-compose",
            timeout=400,
            **self.variables,
        )

    def endpoint(self, node):
        return f"http://127.0.0.1:{self.ports[node]}"

    def containers(self, node):
        listed = self.podman.run("ps", "--all", "--format", "{{.Names}}").stdout.split()
        names = [f"{role}{node}" for role in ROLES]
        return [next(name for name in listed if service in name) for service in names]

    def is_healthy(self, container):
        """Runs the health check of the container."""
        return self.podman.run("healthcheck", "run", container, check=False).returncode == 0

    def wait_healthy(self, node):
        for container in self.containers(node):
            wait_until(
                lambda: self.is_healthy(container),
                RECOVERED_WITHIN,
                f"{container} is healthy",
                pause=1,
            )


@pytest.fixture(scope="module")
def cluster(podman, image, root_keys):
    cluster = ComposeCluster(podman, image, root_keys)
    try:
        cluster.compose("up", "--detach")
        for node in NODES:
            cluster.wait_healthy(node)
        yield cluster
    finally:
        cluster.compose("down", "--volumes", "--timeout", "0")


def kill_during_writes(cluster, container, endpoint):
    """Kills a container while aws-cli writes one object after another, and returns their keys."""
    written, stopped = [], threading.Event()

    def write():
        while not stopped.is_set():
            key = f"{container}-{len(written)}"
            aws(endpoint, "s3", "cp", "-", f"s3://photos/{key}", text=key, timeout=RECOVERED_WITHIN)
            written.append(key)

    def wait_for_writes(count):
        expected = len(written) + count
        wait_until(
            lambda: writer.done() or len(written) >= expected,
            count * RECOVERED_WITHIN,
            "aws-cli writes",
        )

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            wait_for_writes(1)
            cluster.podman.run("kill", "--signal", "KILL", container)
            # The first of these writes may have started before the kill.
            wait_for_writes(2)
        finally:
            stopped.set()
        writer.result()
    return written


@pytest.mark.timeout(1800)
def test_writes_continue_when_any_container_is_killed(cluster, tmp_path):
    written = []
    for node in NODES:
        # The gateway of another node stays up, whichever container of this node is killed.
        endpoint = cluster.endpoint(node % len(NODES) + 1)
        for container in cluster.containers(node):
            written += kill_during_writes(cluster, container, endpoint)
            cluster.podman.run("start", container)
            cluster.wait_healthy(node)
    for node in NODES:
        folder = tmp_path / str(node)
        aws(
            cluster.endpoint(node),
            "s3",
            "cp",
            "--recursive",
            "s3://photos",
            folder,
            timeout=RECOVERED_WITHIN,
        )
        found = {path.name: path.read_text() for path in folder.iterdir()}
        assert {key: found.get(key) for key in written} == {key: key for key in written}


@pytest.mark.timeout(1200)
def test_a_cluster_survives_the_loss_of_any_node(cluster):
    written = {}

    def write(key, node):
        aws(
            cluster.endpoint(node),
            "s3",
            "cp",
            "-",
            f"s3://photos/{key}",
            text=key,
            timeout=RECOVERED_WITHIN,
        )
        written[key] = key

    write("before", 1)
    for lost in NODES:
        other = lost % len(NODES) + 1
        lost_containers = cluster.containers(lost)
        cluster.podman.run("kill", "--signal", "KILL", *lost_containers)
        write(f"without-node-{lost}", other)
        assert aws(cluster.endpoint(other), "s3", "cp", "s3://photos/before", "-") == "before"
        # Containers get new addresses when they start again.
        cluster.podman.run("start", *lost_containers)
        wait_for(cluster.endpoint(lost))
        cluster.wait_healthy(lost)
        assert (
            aws(cluster.endpoint(lost), "s3", "cp", f"s3://photos/without-node-{lost}", "-")
            == f"without-node-{lost}"
        )
    for key, text in written.items():
        assert aws(cluster.endpoint(1), "s3", "cp", f"s3://photos/{key}", "-") == text
