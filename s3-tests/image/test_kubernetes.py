"""Runs the pods of the chart in deploy/helm/trioxide with podman, which accepts Kubernetes
manifests."""

import base64
import json
import re
import shutil
import subprocess

import pytest
import yaml

from conftest import aws
from harness.server import ROOT, free_port, http_get, wait_until

CHART = ROOT / "deploy/helm/trioxide"
NETWORK = "chart"
KEYS = ("CHARTACCESSKEY000001", "secret-of-the-chart")
# A user who may only read. To save a second Secret, the user has the administrator's secret key.
READER = ("READERACCESSKEY00001", KEYS[1])
IAM = {
    "policies": [
        {
            "name": "reads",
            "document": {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Action": "s3:GetObject",
                        "Resource": "arn:aws:s3:::photos/*",
                    }
                ],
            },
        }
    ],
    "groups": [{"name": "staff", "policies": ["reads"]}],
    "users": [
        {
            "name": "carol",
            "groups": ["staff"],
            "accessKey": READER[0],
            "secretKeyFrom": {"name": "trioxide", "key": "secret-key"},
        }
    ],
}

pytestmark = pytest.mark.skipif(
    not shutil.which("helm"), reason="helm is missing; see https://helm.sh/docs/intro/install"
)


def render(image, *settings):
    repository, _, tag = image.partition(":")
    values = [
        f"image.repository=localhost/{repository}",
        f"image.tag={tag or 'latest'}",
        f"auth.accessKey={KEYS[0]}",
        f"auth.secretKey={KEYS[1]}",
        "buckets[0].name=photos",
        *settings,
    ]
    words = [word for value in values for word in ("--set", value)]
    words += ["--set-json", f"iam={json.dumps(IAM)}"]
    done = subprocess.run(
        ["helm", "template", "trioxide", CHART, *words], capture_output=True, text=True, check=True
    )
    return [found for found in yaml.safe_load_all(done.stdout) if found]


def pods(objects):
    """Creates the pods of each StatefulSet and Deployment, as Kubernetes would."""
    secrets = {
        found["metadata"]["name"]: found["data"] for found in objects if found["kind"] == "Secret"
    }
    for found in objects:
        if found["kind"] not in ("StatefulSet", "Deployment"):
            continue
        for index in range(found["spec"]["replicas"]):
            name = f"{found['metadata']['name']}-{index}"
            template = yaml.safe_load(yaml.safe_dump(found["spec"]["template"]))
            container, env = template["spec"]["containers"][0], {}
            for entry in container["env"]:
                source = entry.get("valueFrom", {})
                if "secretKeyRef" in source:
                    reference = source["secretKeyRef"]
                    env[entry["name"]] = base64.b64decode(
                        secrets[reference["name"]][reference["key"]]
                    ).decode()
                elif "fieldRef" in source:
                    env[entry["name"]] = name
                else:
                    env[entry["name"]] = re.sub(
                        r"\$\((\w+)\)", lambda found: env[found[1]], entry["value"]
                    )
            container["env"] = [{"name": key, "value": value} for key, value in env.items()]
            volumes = [volume for volume in template["spec"]["volumes"] if "configMap" in volume]
            # podman creates a volume for each claim.
            claim = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}
            template["spec"] |= {"volumes": [*volumes, claim]}
            for unknown in ("affinity", "topologySpreadConstraints", "serviceAccountName"):
                template["spec"].pop(unknown, None)
            service = found["spec"].get("serviceName")
            host = f"{name}.{service}.default.svc" if service else name
            yield (
                host,
                {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": template["metadata"] | {"name": name},
                    "spec": template["spec"],
                },
            )


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "settings",
    [
        ["mode=single"],
        # One member of each group is enough to test the chart. test_cluster.py tests the redundancy.
        ["scm.replicas=1", "om.replicas=1", "gateway.replicas=1"],
    ],
    ids=["single", "cluster"],
)
def test_the_pods_of_the_chart_serve_s3(podman, image, tmp_path, settings):
    objects = render(image, *settings)
    configuration = [found for found in objects if found["kind"] == "ConfigMap"]
    port, played = free_port(), []
    podman.run("network", "create", NETWORK)
    try:
        for host, pod in pods(objects):
            container = pod["spec"]["containers"][0]
            # podman 4.3 publishes every listed port, so those of different pods would conflict.
            container["ports"] = [
                listener | {"hostPort": port, "hostIP": "127.0.0.1"}
                for listener in container["ports"]
                if listener["name"] == "s3"
            ]
            path = tmp_path / f"{pod['metadata']['name']}.yaml"
            path.write_text(yaml.safe_dump_all([*configuration, pod]))
            played.append(path)
            podman.run("play", "kube", "--network", f"{NETWORK}:alias={host}", path)
        endpoint = f"http://127.0.0.1:{port}"
        wait_until(
            lambda: http_get(endpoint + "/health/ready")[0] == 200,
            300,
            "the gateway is ready",
            pause=1,
        )
        aws(endpoint, "s3", "cp", "-", "s3://photos/cat", text="meow", keys=KEYS)
        assert aws(endpoint, "s3", "cp", "s3://photos/cat", "-", keys=READER) == "meow"
        with pytest.raises(AssertionError, match="AccessDenied"):
            aws(endpoint, "s3", "rm", "s3://photos/cat", keys=READER)
    finally:
        for path in played:
            podman.run("play", "kube", "--down", path, check=False)
        podman.run("network", "rm", "--force", "--time", "0", NETWORK)
