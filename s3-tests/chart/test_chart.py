"""Tests the Helm chart in deploy/helm/trioxide: `helm lint`, and the manifests that it renders.

The tests need `helm` 3 or 4. The package kubernetes-validate contains the Kubernetes schemas.
"""

import base64
import json
import pathlib
import re
import shutil
import subprocess
import tomllib

import kubernetes_validate
import pytest
import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/trioxide"
KUBERNETES = "1.37"
# Custom resources of other projects, for which Kubernetes has no schemas.
FOREIGN = {"Certificate", "PrometheusRule", "ServiceMonitor"}

pytestmark = pytest.mark.skipif(
    not shutil.which("helm"), reason="helm is missing; see https://helm.sh/docs/intro/install"
)

EVERYTHING = {
    "buckets": [{"name": "photos", "owner": "app", "access": "public-read"}],
    "accounts": [
        {
            "id": "app",
            "accessKey": "APPACCESSKEY00000001",
            "secretKeyFrom": {"name": "app-keys", "key": "secret-key"},
        }
    ],
    "iam": {
        "policies": [
            {
                "account": "app",
                "name": "reads",
                "document": {
                    "Version": "2012-10-17",
                    "Statement": [
                        {
                            "Effect": "Allow",
                            "Action": "s3:Get*",
                            "Resource": "arn:aws:s3:::photos/*",
                        }
                    ],
                },
            }
        ],
        "groups": [{"account": "app", "name": "staff", "policies": ["reads"]}],
        "users": [
            {
                "account": "app",
                "name": "carol",
                "groups": ["staff"],
                "accessKey": "CAROLACCESSKEY000001",
                "secretKeyFrom": {"name": "carol-keys", "key": "secret-key"},
            }
        ],
    },
    "config": '[gateway]\ndomains = ["s3.example.com"]\n',
    "tls": {"enabled": True, "dnsNames": ["s3.example.com"]},
    "ingress": {
        "enabled": True,
        "className": "nginx",
        "hosts": ["s3.example.com"],
        "tlsSecretName": "s3-tls",
    },
    "datanode": {"zones": ["a", "b", "c"], "replicas": 2},
    "monitoring": {
        name: {"enabled": True} for name in ("serviceMonitor", "prometheusRule", "dashboards")
    },
    "antiAffinity": "required",
}


def helm(*words, values=None, check=True):
    text = json.dumps(values or {})
    done = subprocess.run(
        ["helm", *words, "--values", "-"], input=text, capture_output=True, text=True, timeout=120
    )
    assert not check or done.returncode == 0, done.stderr
    return done


def render(values=None):
    """Renders the chart, and returns the manifests by kind and name."""
    text = helm("template", "trioxide", CHART, "--namespace", "store", values=values).stdout
    objects = [found for found in yaml.safe_load_all(text) if found]
    return {(found["kind"], found["metadata"]["name"]): found for found in objects}


@pytest.mark.parametrize(
    "values", [{}, EVERYTHING, {"mode": "single"}], ids=["defaults", "everything", "single"]
)
def test_the_chart_has_no_mistakes(values):
    helm("lint", "--strict", CHART, values=values)
    objects = render(values)
    for (kind, name), found in objects.items():
        assert found["metadata"]["namespace"] == "store", name
        if kind not in FOREIGN:
            kubernetes_validate.validate(found, KUBERNETES, strict=True)


def test_unknown_and_invalid_values_are_refused():
    for values, told in [
        ({"buckts": []}, "buckts"),
        ({"om": {"replicas": 2}}, "replicas"),
        ({"mode": "three"}, "mode"),
    ]:
        refused = helm("template", "trioxide", CHART, values=values, check=False)
        assert refused.returncode != 0 and told in refused.stderr, refused.stderr


def containers(objects):
    for (kind, name), found in objects.items():
        if kind in ("StatefulSet", "Deployment"):
            yield name, found["spec"]["template"]["spec"]["containers"][0]


def test_the_members_of_a_cluster_are_the_pods():
    objects = render(EVERYTHING)
    config = tomllib.loads(objects["ConfigMap", "trioxide"]["data"]["trioxide.toml"])
    for role, port in (("scm", 9863), ("om", 9872)):
        found = objects["StatefulSet", f"trioxide-{role}"]["spec"]
        assert ("Service", found["serviceName"]) in objects
        pods = [f"trioxide-{role}-{index}" for index in range(found["replicas"])]
        assert config[role]["nodes"] == {
            pod: f"{pod}.{found['serviceName']}.store.svc:{port}" for pod in pods
        }
    for zone in "abc":
        found = objects["StatefulSet", f"trioxide-datanode-{zone}"]["spec"]
        assert found["replicas"] == 2
        env = {
            entry["name"]: entry.get("value")
            for entry in found["template"]["spec"]["containers"][0]["env"]
        }
        assert env["TRIOXIDE_DATANODE_RACK"] == f"/{zone}"
        assert (
            found["selector"]["matchLabels"].items()
            <= found["template"]["metadata"]["labels"].items()
        )


def selected(objects, selector):
    """Returns the names of the workloads whose pods match a selector."""
    pods = {
        name: found["spec"]["template"]["metadata"]["labels"]
        for (kind, name), found in objects.items()
        if kind in ("StatefulSet", "Deployment")
    }
    return {name for name, labels in pods.items() if selector.items() <= labels.items()}


@pytest.mark.parametrize("zones", [[], ["a", "b", "c"]], ids=["no-zones", "zones"])
@pytest.mark.parametrize("replicas", [1, 2])
def test_kubernetes_never_stops_datanodes_of_two_zones_at_once(zones, replicas):
    objects = render({"datanode": {"zones": zones, "replicas": replicas}})
    budget = objects["PodDisruptionBudget", "trioxide-datanode"]["spec"]
    sets = {f"trioxide-datanode-{zone}" for zone in zones} or {"trioxide-datanode"}
    assert (
        budget["maxUnavailable"] == 1
        and selected(objects, budget["selector"]["matchLabels"]) == sets
    )
    # Kubernetes would update the StatefulSets of all zones at the same time. With `OnDelete`, it
    # updates a pod only after an administrator has deleted it.
    strategies = [objects["StatefulSet", name]["spec"].get("updateStrategy") for name in sets]
    assert strategies == [{"type": "OnDelete"} if zones else None] * len(sets)


@pytest.mark.parametrize("mode", ["cluster", "single"])
def test_the_service_has_the_ports_of_s3_and_of_the_console(mode):
    for enabled in (True, False):
        objects = render({"mode": mode, "console": {"enabled": enabled}})
        service = objects["Service", "trioxide"]["spec"]
        [workload] = selected(objects, service["selector"])
        container = dict(containers(objects))[workload]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        served = {port["targetPort"]: port["port"] for port in service["ports"]}
        assert served == {"s3": 9878} | ({"console": 9888} if enabled else {})
        assert served.items() <= ports.items() and ("console" in ports) == enabled
        env = {entry["name"]: entry.get("value") for entry in container["env"]}
        assert env["TRIOXIDE_CONSOLE_ADDR"] == ("0.0.0.0:9888" if enabled else "off")


def test_declared_users_get_their_secrets_from_the_environment():
    objects = render(EVERYTHING)
    config = tomllib.loads(objects["ConfigMap", "trioxide"]["data"]["trioxide.toml"])
    assert (
        json.loads(config["iam"]["policy"][0]["document"])
        == EVERYTHING["iam"]["policies"][0]["document"]
    )
    assert (
        config["gateway"]["domains"] == ["s3.example.com"]
        and config["bucket"][0]["access"] == "public-read"
    )
    named = {config["user"][0]["secret_key_env"], config["iam"]["user"][0]["secret_key_env"]}
    for name, container in containers(objects):
        known = {entry["name"] for entry in container["env"]}
        assert (named <= known) == (name == "trioxide-om"), name


def test_the_generated_secrets_are_valid():
    data = render()["Secret", "trioxide"]["data"]
    secrets = {key: base64.b64decode(text).decode() for key, text in data.items()}
    assert re.fullmatch("trioxide-join-[0-9a-f]{64}", secrets["join-token"])
    assert secrets["access-key"] == "admin" and len(secrets["secret-key"]) == 40
    own = render({"auth": {"existingSecret": "mine"}})
    assert not [name for kind, name in own if kind == "Secret"]


def test_cert_manager_can_create_the_certificate():
    issuer = {"name": "letsencrypt", "kind": "ClusterIssuer"}
    objects = render(
        {"tls": {"enabled": True, "certManager": {"enabled": True, "issuerRef": issuer}}}
    )
    certificate = objects["Certificate", "trioxide"]["spec"]
    assert certificate["issuerRef"] == issuer and "trioxide.store.svc" in certificate["dnsNames"]
    public = render(
        {
            "tls": {
                "enabled": True,
                "dnsNames": ["s3.example.com"],
                "certManager": {"enabled": True, "issuerRef": issuer},
            }
        }
    )
    assert public["Certificate", "trioxide"]["spec"]["dnsNames"] == ["s3.example.com"]
    pod = objects["Deployment", "trioxide-gateway"]["spec"]["template"]["spec"]
    assert certificate["secretName"] in [
        volume.get("secret", {}).get("secretName") for volume in pod["volumes"]
    ]


def test_the_alerts_are_those_of_deploy_monitoring():
    rule = render(EVERYTHING)["PrometheusRule", "trioxide"]
    assert rule["spec"] == yaml.safe_load((ROOT / "deploy/monitoring/alerts.yaml").read_text())
