"""The Helm chart without Kubernetes: its manifests, and nodes that run as processes on what it renders."""

import json
import os
import re
import shutil
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import pytest
import yaml

from dockerfile import environment_of
from Harness.apus_process import BINARY, ROOT, apus
from Harness.certificates import Authority
from Harness.ports import free_ports
from Harness.waiting import wait_until

CHART = ROOT / "Docker/helm/apus"
HELM = shutil.which(ROOT / ".build/helm/bin/helm") or shutil.which("helm")
SECURED = {"tls": {"secretName": "certificate"}, "auth": {"secretName": "logins", "acls": True}}
EXTERNAL = {"enabled": True, "type": "NodePort", "brokers": [{"host": f"b{n}.example.com", "port": 31090 + n} for n in range(4)]}
EVERYTHING = {**SECURED, "replicas": 4, "external": EXTERNAL, "serviceMonitor": {"enabled": True}, "antiAffinity": "preferred"}
PRODUCTION = {name: {"enabled": True} for name in ("rack", "dedicatedControllers", "selfRepair", "schemaRegistry")} | {
    "controllers": 5, "tieredStorage": {"url": "s3://b/p", "region": "eu-west-1", "secretName": "keys"},
    "serviceAccount": {"annotations": {"role": "r"}},
}
pytestmark = pytest.mark.skipif(not HELM, reason="helm is not installed; `.ci/setup test` installs it where micromamba exists")


def helm(*arguments, values):
    return subprocess.run([HELM, *arguments, CHART, "--values", "-"], input=json.dumps(values), capture_output=True, text=True, timeout=120)


def render(values, release="apus"):
    done = helm("template", "--namespace", "shop", release, values=values)
    assert done.returncode == 0, done.stderr
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(done.stdout) if item}


def pod_template(objects):
    return objects["StatefulSet", "apus"]["spec"]["template"]


@pytest.mark.parametrize("values", [{}, EVERYTHING | PRODUCTION], ids=["defaults", "everything"])
def test_lint(values):
    done = helm("lint", "--strict", values=values)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("values, cause", [
    ({"replica": 3}, "replica"),
    ({"controllers": 2}, "controllers"),
    ({"replicas": 1}, "at least controllers"),
    ({"external": {"enabled": True}}, "for each replica"),
    ({"external": {"type": "ClusterIP", "externalTrafficPolicy": "Local"}}, "needs the type LoadBalancer or NodePort"),
    ({"auth": {"acls": True}}, "needs auth.secretName"),
    ({"tls": {"clientAuth": "required"}}, "needs tls.secretName"),
    ({"ports": {"client": 9093}}, "must all differ"),
    ({"schemaRegistry": {"enabled": True, "port": 9092}}, "must all differ"),
    ({"rack": {"enabled": True}, "config": {"broker.rack": "a"}}, "cannot set broker.rack"),
    ({"config": {"min.insync.racks": 2}}, "needs rack.enabled"),
    ({"tieredStorage": {"secretName": "keys"}}, "needs its url"),
    ({"config": {"listeners": "PLAINTEXT://:9092"}}, "cannot set listeners"),
])
def test_bad_values_are_rejected(values, cause):
    done = helm("template", values=values)
    assert done.returncode != 0 and cause in done.stderr


def test_the_defaults_survive_the_loss_of_a_machine():
    objects = render({})
    assert sorted(kind for kind, _ in objects) == ["ConfigMap", "PodDisruptionBudget", "Service", "Service", "StatefulSet"]
    stateful, pod = objects["StatefulSet", "apus"]["spec"], pod_template(objects)
    headless = objects["Service", stateful["serviceName"]]["spec"]
    assert (stateful["podManagementPolicy"], headless["clusterIP"], headless["publishNotReadyAddresses"]) == ("Parallel", "None", True)
    selector = {"matchLabels": pod["metadata"]["labels"]}
    assert objects["PodDisruptionBudget", "apus"]["spec"] == {"maxUnavailable": 1, "selector": selector}
    (term,) = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert term["labelSelector"] == stateful["selector"] == selector
    assert pod["spec"]["securityContext"]["runAsNonRoot"] and pod["spec"]["securityContext"]["runAsUser"] > 0
    assert pod_template(render({"replicas": 5})) == pod, "adding brokers restarts no pod"
    assert pod_template(render({"config": {"num.partitions": 2}})) != pod


def test_each_external_service_leads_to_the_broker_that_advertises_it():
    objects = render(EVERYTHING)
    pod = pod_template(objects)
    ports = {port["name"]: port["containerPort"] for port in pod["spec"]["containers"][0]["ports"]}
    for number, broker in enumerate(EXTERNAL["brokers"]):
        service = objects["Service", f"apus-{number}-external"]["spec"]
        text = objects["ConfigMap", "apus"]["data"][f"apus-{number}.properties"]
        assert service["selector"] == {**pod["metadata"]["labels"], "statefulset.kubernetes.io/pod-name": f"apus-{number}"}
        (port,) = service["ports"]
        assert f"EXTERNAL://{broker['host']}:{port['nodePort']}\n" in text and f"EXTERNAL://:{ports[port['targetPort']]}\n" in text
    wanted = objects["ServiceMonitor", "apus"]["spec"]["selector"]["matchLabels"].items()
    assert [name for name, item in objects.items() if wanted <= item["metadata"]["labels"].items()] == [("Service", "apus-headless")]


def test_production_values():
    objects = render(PRODUCTION)
    brokers, controllers = (objects["StatefulSet", name]["spec"]["template"] for name in ("apus", "apus-controller"))
    for name, expected in {"apus": [True, False], "apus-headless": [True, True]}.items():
        selector = objects["Service", name]["spec"]["selector"].items()
        assert [selector <= pod["metadata"]["labels"].items() for pod in (brokers, controllers)] == expected
    assert objects["ServiceAccount", brokers["spec"]["serviceAccountName"]]["metadata"]["annotations"] == {"role": "r"}
    assert brokers["spec"]["containers"][0]["envFrom"] == [{"secretRef": {"name": "keys"}}]
    for file, roles in {"apus-2.properties": "broker", "apus-controller-4.conf": "controller"}.items():
        text = objects["ConfigMap", "apus"]["data"][file]
        report = apus("config", "check", "--config", "/dev/stdin", "--json", "--no-store-test", input=text)
        values = {each["key"]: each["value"] for each in json.loads(report.stdout)["values"]}
        keys = ["process.roles", "replica.repair.delay.ms", "remote.storage.s3.region"]
        assert [values[key] for key in keys] == [roles, "900000", "eu-west-1"]


def test_the_values_of_the_last_release_need_no_new_defaults():
    new = ["dedicatedControllers", "rack", "serviceAccount", "tieredStorage", "schemaRegistry", "selfRepair", "envFrom", "podLabels"]
    assert render(dict.fromkeys(new)) == render({})


def test_an_added_external_broker_restarts_no_pod():
    three = render({"external": {**EXTERNAL, "brokers": EXTERNAL["brokers"][:3]}})
    four = render({"replicas": 4, "external": {**EXTERNAL, "externalTrafficPolicy": "Local"}})
    assert pod_template(three) == pod_template(four)
    moved = EXTERNAL["brokers"][:2] + EXTERNAL["brokers"][3:]
    assert pod_template(three) != pod_template(render({"external": {**EXTERNAL, "brokers": moved}}))
    assert [each["Service", "apus-0-external"]["spec"].get("externalTrafficPolicy") for each in (three, four)] == [None, "Local"]


@pytest.mark.parametrize("values, wait, missing_wait", [
    ({}, 180, 2592000),
    pytest.param({"missingNodeWaitSeconds": None}, 180, 2592000, id="reused-values"),
    ({"missingNodeWaitSeconds": 0}, 180, 0),
    ({"safeStopWaitSeconds": 0}, 0, 0),
    ({"controllers": 1}, 0, 0),
])
def test_the_wait_before_a_stop_extends_the_grace_period(values, wait, missing_wait):
    spec = pod_template(render(values))["spec"]
    (container,) = spec["containers"]
    assert (spec["terminationGracePeriodSeconds"], "lifecycle" in container) == (120 + wait + missing_wait, wait > 0)
    assert [container[probe]["terminationGracePeriodSeconds"] for probe in ("startupProbe", "livenessProbe")] == [120 + wait] * 2


def test_the_longest_release_name_gives_valid_names():
    assert max(len(name) for _, name in render(EVERYTHING | PRODUCTION, "a" * 53)) <= 63


class Pod:
    """Does the kubelet's part. A loopback address replaces each pod's host name, and directories replace the volumes."""

    def __init__(self, objects, secrets, number, root):
        spec = pod_template(objects)["spec"]
        (self.container,) = spec["containers"]
        self.address, self.root, self.process, self.hook = f"127.0.6.1{number}", root, None, None
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        for mount in self.container["volumeMounts"]:
            directory, volume = Path(f"{root}{mount['mountPath']}"), volumes.get(mount["name"], {})
            directory.mkdir(parents=True)
            files = objects["ConfigMap", volume["configMap"]["name"]]["data"] if "configMap" in volume else {}
            for name, text in (secrets[volume["secret"]["secretName"]] if "secret" in volume else files).items():
                (directory / name).write_text(self.localize(text, number))
        variables = environment_of("apus") | {item["name"]: item["value"] for item in self.container["env"] if "value" in item}
        self.environment = {name: self.localize(value, number) for name, value in variables.items()} | {"APUS_IMAGE_ROOT": str(root)}
        self.arguments = [self.localize(argument, number) for argument in self.container["args"]]

    def localize(self, text, number):
        text = re.sub(r"apus-(\d)\.apus-headless\.shop\.svc\.cluster\.local", r"127.0.6.1\1", text.replace("$(POD_NAME)", f"apus-{number}"))
        return re.sub("/etc/apus|/var/lib/apus", rf"{self.root}\g<0>", re.sub(r"(^|://):", rf"\g<1>{self.address}:", text))

    def start(self):
        self.process = subprocess.Popen([BINARY, *self.arguments], env=self.environment)

    def pre_stop(self):
        number = self.address[-1]
        (self.root / "apus").unlink(missing_ok=True)
        (self.root / "apus").symlink_to(Path(BINARY).resolve())
        words = self.container["lifecycle"]["preStop"]["exec"]["command"]
        command = [self.localize(word.replace("${POD_NAME}", "$(POD_NAME)"), number) for word in words]
        variables = {"POD_NAME": f"apus-{number}", "PATH": f"{self.root}:{os.defpath}", "TMPDIR": f"{self.root}/tmp"}
        self.hook = subprocess.Popen(command, env=self.environment | variables)
        return self.hook

    def is_held(self, checks=3):
        """Whether the running hook repeats its check this often. Checks are at least a second apart."""
        status = self.root / "tmp/stop-status"
        for _ in range(checks):
            status.unlink(missing_ok=True)
            wait_until(lambda: status.exists() or self.hook.poll() is not None, "the hook has checked")
        return self.hook.poll() is None

    def passes(self, probe):
        assert self.process.poll() is None, "the node exited"
        request = self.container[probe]["httpGet"]
        (port,) = [port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"]]
        context = ssl.create_default_context(cafile=self.root / "etc/apus/tls/ca.crt") if request["scheme"] == "HTTPS" else None
        try:
            with urllib.request.urlopen(f"{request['scheme']}://{self.address}:{port}{request['path']}", timeout=30, context=context):
                return True
        except urllib.error.URLError:
            return False


@pytest.fixture
def pods():
    pods = []
    yield pods
    for process in [process for pod in pods for process in (pod.process, pod.hook) if process]:
        process.kill()
        process.wait()


@pytest.mark.parametrize("values", [
    pytest.param({}, id="defaults", marks=pytest.mark.long),
    pytest.param(SECURED, id="secured"),
    pytest.param({"tls": {"secretName": "certificate", "clientAuth": "required"}}, id="mutual-tls", marks=pytest.mark.long),
    pytest.param({"auth": SECURED["auth"], "replicas": 4, "clusterId": "FiCgFRJWQu2hoDG7e6eAng"}, id="four", marks=pytest.mark.long),
])
def test_the_rendered_nodes_form_a_cluster_and_restart_in_turn(values, pods, tmp_path):
    ports = dict(zip(["client", "controller", "internal", "external", "http"], free_ports(5), strict=True))
    hosts = [f"127.0.6.1{number}" for number in range(values.get("replicas", 3))]
    external = {"enabled": True, "brokers": [{"host": host, "port": ports["external"]} for host in hosts]}
    objects = render({**values, "ports": ports, "external": external, "config": {"log.retention.ms": 6048000000}})
    authority = Authority(tmp_path / "ca")
    identity = authority.issue("node", hosts=hosts)
    files = {"tls.crt": identity.certificate, "tls.key": identity.key, "ca.crt": authority.certificate}
    users = "SCRAM-SHA-512=[name=admin,password=secret]\nSCRAM-SHA-512=[name=guest,password=secret]\n"
    secrets = {"certificate": {name: path.read_text() for name, path in files.items()}}
    secrets["logins"] = {"users": users, "node-password": "3f9a\n"}
    pods += [Pod(objects, secrets, number, tmp_path / host) for number, host in enumerate(hosts)]

    pods[0].start()
    wait_until(lambda: pods[0].passes("startupProbe"), "the first pod has started")
    assert pods[0].passes("livenessProbe") and not pods[0].passes("readinessProbe")
    for pod in pods[1:]:
        pod.start()
    wait_until(lambda: all(pod.passes("readinessProbe") for pod in pods), "all pods are ready")

    anonymous = {"APUS_BOOTSTRAP": pods[0].environment["APUS_BOOTSTRAP"]}
    if "tls" in values:
        anonymous["APUS_TLS_CA"] = str(authority.certificate)
    client = dict(anonymous)
    if "auth" in values:
        client |= {"APUS_USERNAME": "admin", "APUS_PASSWORD": "secret"}
    elif "tls" in values:
        client |= {"APUS_TLS_CERT": str(identity.certificate), "APUS_TLS_KEY": str(identity.key)}

    def is_healthy():
        return apus("cluster", "status", environment=client, check=False).returncode == 0

    wait_until(is_healthy, "the cluster is healthy")
    apus("topic", "create", "orders", environment=client)
    for pod, following in zip(pods[::-1], [*pods[-2::-1], pods[-1]], strict=True):
        apus("produce", "orders", input=pod.address, environment=client)
        pod.process.terminate()
        assert pod.process.wait(120) == 0
        hook = following.pre_stop()
        if pod is pods[1]:
            assert following.is_held()
        pod.start()
        assert hook.wait(120) == 0
        wait_until(lambda pod=pod: pod.passes("readinessProbe") and is_healthy(), "the pod is back")
    outside = ["--bootstrap", f"{hosts[1]}:{ports['external']}"]
    assert apus("consume", "orders", "--from-beginning", "--exit-at-end", *outside, environment=client).stdout.split() == hosts[::-1]
    status = json.loads(apus("cluster", "status", "--json", *outside, environment=client, check=False).stdout)
    assert [broker["address"] for broker in status["brokers"]] == [f"{host}:{ports['external']}" for host in hosts]
    assert len(status["quorum"]["voters"]) == 3 == sum(broker["replicas"] for broker in status["brokers"])
    if values:
        assert apus("topic", "list", "--timeout", "1s", *outside, environment=anonymous, check=False).returncode == 1
    if values is SECURED:
        assert apus("topic", "list", environment=client | {"APUS_USERNAME": "guest"}).stdout == ""


@pytest.mark.long
def test_a_pod_outlasts_its_wait_only_while_another_node_is_missing(pods, tmp_path):
    ports = dict(zip(["client", "controller", "internal", "external", "http"], free_ports(5), strict=True))
    objects = render({"replicas": 4, "ports": ports, "safeStopWaitSeconds": 1})
    pods += [Pod(objects, {}, number, tmp_path / str(number)) for number in range(4)]
    for pod in pods:
        pod.start()
    wait_until(lambda: all(pod.passes("readinessProbe") for pod in pods), "all pods are ready")
    client = {"APUS_BOOTSTRAP": pods[0].environment["APUS_BOOTSTRAP"]}

    def stop(pod):
        pod.process.terminate()
        assert pod.process.wait(120) == 0

    stop(pods[2])
    assert pods[3].pre_stop().wait(120) == 0, "nothing depends on a decommissioned broker"
    pods[2].start()
    wait_until(lambda: pods[2].passes("readinessProbe"), "the pod is back")

    # Node 3 has no vote and no replica, so `can-stop` alone would let a second node go.
    stop(pods[3])
    hook = pods[2].pre_stop()
    assert pods[2].is_held(4)
    (pods[2].root / "tmp/stop-now").touch()
    assert hook.wait(60) == 0, "the operator overrides the wait"
    hook = pods[2].pre_stop()
    assert pods[2].is_held(2)
    pods[3].start()
    assert hook.wait(120) == 0

    apus("topic", "create", "single", "--partitions", "4", "--replication-factor", "1", environment=client)
    wait_until(lambda: apus("cluster", "can-stop", "2", environment=client, check=False).returncode == 1, "node 2 hosts an only replica")
    assert pods[2].pre_stop().wait(120) == 1, "no wait gives a topic a spare replica"

    stop(pods[0])
    stop(pods[1])
    assert pods[0].pre_stop().wait(120) == 1, "a broker that is down has nothing to keep up"
    assert pods[2].pre_stop().wait(120) == 1, "a cluster without a quorum may need the restart"
