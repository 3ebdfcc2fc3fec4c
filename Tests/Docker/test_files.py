"""Dockerfile and compose files against the binary, without an engine: what they say is run here as an engine would run it."""

import json
import os
import re
import shutil
import signal
import subprocess
import urllib.request
import uuid

import pytest
import yaml
from confluent_kafka.admin import AdminClient

from Harness.apus_process import BINARY, READY, ROOT
from engine import runtime_packages, why_prebuilt_does_not_run, works
from Harness.ports import free_ports
from Harness.waiting import wait_until

DOCKERFILE = (ROOT / "Docker/Dockerfile").read_text().replace("\\\n", " ")
STAGES = {name: text for name, text in re.findall(r"^FROM \S+ AS (\w+)\n(.*?)(?=^FROM|\Z)", DOCKERFILE, re.MULTILINE | re.DOTALL)}


def instruction(name):
    found = re.findall(rf"^{name} (.*)$", STAGES["apus"], re.MULTILINE)
    assert len(found) == 1, f"{name}: {found}"
    return found[0]


def image_environment():
    return dict(pair.split("=", 1) for pair in instruction("ENV").split())


def composed(file, variables=None):
    """A compose file with `${NAME:-default}` filled in."""
    text = (ROOT / "Docker" / file).read_text()
    text = re.sub(r"\$\{(\w+):-([^}]*)\}", lambda match: (variables or {}).get(match[1], match[2]), text)
    assert "$" not in text
    return yaml.safe_load(text)


def brokers_and_controllers(file):
    services = composed(file)["services"]
    return {name: service for name, service in services.items() if service.get("labels") == {"apus.bed": "node"}}


def advertised(address, port):
    """What a client of one listener is told to connect to."""
    brokers = AdminClient({"bootstrap.servers": f"{address}:{port}"}).list_topics(timeout=20).brokers
    return sorted(f"{broker.host}:{broker.port}" for broker in brokers.values())


def is_ready(address, port):
    with urllib.request.urlopen(f"http://{address}:{port}/readyz", timeout=20) as answer:
        return answer.status == 200


class Container:
    """Runs ENTRYPOINT and CMD with this environment and nothing else of Apus's."""

    def __init__(self, environment, data, arguments=None):
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("APUS_")}
        self.environment = {**inherited, **environment, "APUS_LOG_DIRS": str(data), "PATH": f"{BINARY.parent}:{os.environ['PATH']}"}
        # These processes share their namespaces.
        self.environment["APUS_IMAGE_HEALTH_SOCKET"] = uuid.uuid4().hex
        command = json.loads(instruction("ENTRYPOINT")) + (arguments or json.loads(instruction("CMD")))
        self.process = subprocess.Popen(command, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def wait_until_ready(self):
        self.ready = READY.match(self.process.stdout.readline().rstrip("\n"))
        if not self.ready:
            self.process.kill()
        assert self.ready, self.process.stderr.read()
        return self

    def check_health(self):
        command = re.search(r" CMD (.*)$", instruction("HEALTHCHECK"))[1]
        return subprocess.run(["sh", "-c", command], env=self.environment, capture_output=True, text=True, timeout=30)

    def is_healthy(self):
        return self.check_health().returncode == 0


@pytest.fixture
def contain(tmp_path):
    started = []

    def contain(environment, arguments=None):
        started.append(Container(environment, tmp_path / f"data-{len(started)}", arguments))
        return started[-1]

    yield contain
    for container in started:
        container.process.kill()
        container.process.wait()


def test_the_image_starts_is_healthy_and_stops(contain):
    ports = {}
    environment = {
        key: re.sub(r":(\d+)\b", lambda match: f":{ports.setdefault(match[1], free_ports(1)[0])}", value)
        for key, value in image_environment().items()}
    assert set(ports) <= set(instruction("EXPOSE").split())
    container = contain(environment).wait_until_ready()
    assert container.ready["listen"].endswith(f":{ports['9092']}") and not container.ready["listen"].startswith("127.")
    assert advertised("127.0.0.1", ports["9092"]) == [f"localhost:{ports['9092']}"]
    assert container.is_healthy() and is_ready("127.0.0.1", ports["9644"])
    container.process.send_signal(getattr(signal, instruction("STOPSIGNAL")))
    assert container.process.wait(60) == 0
    assert not container.is_healthy()


@pytest.mark.parametrize("protocol, console", [("SASL_SSL", True), ("SSL", False)])
def test_a_secured_node_is_healthy_without_a_login(contain, protocol, console):
    port, http = free_ports(2)
    stores = ROOT / "Tests/Security/stores"
    environment = {
        "APUS_LISTENERS": f"{protocol}://127.0.0.1:{port}", "APUS_BOOTSTRAP": f"127.0.0.1:{port}", "APUS_SSL_CLIENT_AUTH": "required",
        "APUS_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512", "APUS_SSL_KEYSTORE_LOCATION": str(stores / "keytool.jks"),
        "APUS_SSL_KEYSTORE_PASSWORD": "changeit", "APUS_SSL_TRUSTSTORE_LOCATION": str(stores / "trust.jks"),
        "APUS_AUTHORIZER_CLASS_NAME": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "APUS_HTTP_LISTENER": f"127.0.0.1:{http}" if console else "", "APUS_HTTP_SSL_ENABLE": str(console).lower()}
    done = contain(environment).wait_until_ready().check_health()
    assert (done.returncode, done.stdout) == (0, "healthy: ready\n")


@pytest.mark.long
def test_a_node_is_healthy_from_when_it_serves_until_it_hangs(contain):
    ports = free_ports(4)

    def node(number):
        return contain({
            "APUS_NODE_ID": str(number), "APUS_LISTENERS": f"PLAINTEXT://127.0.0.1:{ports[number + 2]},C://127.0.0.1:{ports[number]}",
            "APUS_CONTROLLER_QUORUM_VOTERS": f"0@127.0.0.1:{ports[0]},1@127.0.0.1:{ports[1]}", "APUS_CONTROLLER_LISTENER_NAMES": "C",
            "APUS_HTTP_LISTENER": "", "APUS_BOOTSTRAP": f"127.0.0.1:{ports[2]}"})

    first = node(0)
    wait_until(lambda: first.check_health().stdout.startswith("unhealthy"), "the node reports")
    assert first.check_health().returncode == 1
    second = node(1).wait_until_ready()
    wait_until(first.wait_until_ready().is_healthy, "the node serves")
    second.process.kill()
    second.process.wait()
    assert second.is_healthy(), "a container without a node checks the cluster of APUS_BOOTSTRAP"
    wait_until(lambda: first.check_health().stdout.startswith("healthy: waiting for a heartbeat"), "a restart would not bring a quorum")
    first.process.send_signal(signal.SIGSTOP)
    done = first.check_health()
    assert (done.returncode, done.stdout) == (1, "unhealthy: the node does not respond\n")


@pytest.mark.parametrize("file, network", [("compose.yml", "127.0.3"), ("compose.5.yml", "127.0.5")])
def test_the_nodes_of_a_compose_file_are_one_cluster(contain, file, network):
    """Each node has a loopback address here in place of its name."""
    nodes = brokers_and_controllers(file)
    addresses = {name: f"{network}.{number}" for number, name in enumerate(nodes, 1)}
    for name, service in nodes.items():
        environment = {key: str(value) for key, value in service["environment"].items() if key.startswith("APUS_")}
        for other, address in addresses.items():
            environment = {key: value.replace(f"{other}:", f"{address}:") for key, value in environment.items()}
        environment["APUS_LISTENERS"] = environment["APUS_LISTENERS"].replace("://:", f"://{addresses[name]}:")
        environment["APUS_HTTP_LISTENER"] = addresses[name] + image_environment()["APUS_HTTP_LISTENER"]
        if registry := environment.get("APUS_SCHEMA_REGISTRY_LISTENER"):
            environment["APUS_SCHEMA_REGISTRY_LISTENER"] = addresses[name] + registry
        service["container"] = contain({**environment, "APUS_BOOTSTRAP": f"{addresses[name]}:19092"})
    brokers = {name: service for name, service in nodes.items() if "broker" in service["environment"]["APUS_PROCESS_ROLES"]}
    for service in nodes.values():
        service["container"].wait_until_ready()
    for service in brokers.values():
        assert service["container"].is_healthy()
    published = [port.rsplit(":", 1) for service in brokers.values() for port in service["ports"] if port.endswith(":9092")]
    asked = addresses[next(iter(brokers))]
    wait_until(lambda: len(advertised(asked, 19092)) == len(brokers), "the first broker lists all brokers")
    assert advertised(asked, 9092) == sorted(outside.replace("127.0.0.1", "localhost") for outside, _ in published)
    assert advertised(asked, 19092) == sorted(f"{addresses[name]}:19092" for name in brokers)
    assert all(is_ready(address, 9644) for address in addresses.values())
    client = composed(file)["services"]["client"]["environment"]["APUS_BOOTSTRAP"]
    assert set(client.split(",")) <= {f"{name}:19092" for name in brokers}


def test_the_secured_overlay_is_one_cluster(contain, tmp_path):
    """Loopback addresses replace the nodes' names, and a directory replaces the volume."""
    def services(file):
        text = re.sub(r"apus-(\d)", r"127.0.4.\1", json.dumps(composed(file)["services"]))
        return json.loads(re.sub("/etc/apus|/var/lib/apus", str(tmp_path), text))

    def run(command, environment):
        return subprocess.run(command, env={**environment, "PATH": f"{BINARY.parent}:{os.environ['PATH']}"}, timeout=60).returncode

    base, overlay = services("compose.yml"), services("secure.yml")
    assert [run(overlay["security"]["entrypoint"], {}) for _ in range(2)] == [0, 0], "a second `up` keeps the credentials"
    containers = []
    for address in ["127.0.4.1", "127.0.4.2", "127.0.4.3"]:
        merged = base[address]["environment"] | overlay[address]["environment"]
        environment = {key: str(value).replace("://:", f"://{address}:") for key, value in merged.items() if key.startswith("APUS_")}
        environment |= {"APUS_HTTP_LISTENER": f"{address}:9644", "APUS_BOOTSTRAP": f"{address}:19092"}
        environment["APUS_SCHEMA_REGISTRY_LISTENER"] = address + environment["APUS_SCHEMA_REGISTRY_LISTENER"]
        containers.append(contain(environment, overlay[address]["command"]))
    for container in containers:
        wait_until(container.wait_until_ready().is_healthy, "the health check passes")
    client = base["client"]["environment"]
    wait_until(lambda: run(["apus", "cluster", "status"], client | overlay["client"]["environment"]) == 0, "the cluster is healthy")
    assert run(["apus", "topic", "list", "--timeout", "1s"], client) == 1


@pytest.mark.parametrize("file", ["compose.yml", "compose.5.yml"])
def test_compose_runs_this_image_on_loopback_and_keeps_its_data(file):
    for name, service in composed(file)["services"].items():
        assert all(port.startswith("127.0.0.1:") for port in service.get("ports", [])), name
    for name, service in brokers_and_controllers(file).items():
        build = service["build"]
        assert (ROOT / "Docker" / build["context"] / build["dockerfile"]).samefile(ROOT / "Docker/Dockerfile") and build["target"] in STAGES
        (volume,) = service["volumes"]
        assert volume == f"{name}:{image_environment()['APUS_IMAGE_LOG_DIRS']}" == f"{name}:{instruction('VOLUME')}"
    outside = [port.rsplit(":", 1)[0] for service in composed(file)["services"].values() for port in service.get("ports", [])]
    assert len(set(outside)) == len(outside)


@pytest.mark.parametrize("file", ["compose.yml", "compose.5.yml", "small-disks.yml", "secure.yml"])
def test_what_is_set_for_compose_does_not_stop_a_broker(file):
    """`apus start` refuses APUS_ variables that are no key: what people export for the containers must have other names."""
    text = (ROOT / "Docker" / file).read_text()
    names = set(re.findall(r"\$\{(\w+)", text))
    assert names and not [name for name in names if name.startswith("APUS_")]
    # Older and newer generations of Compose do not both know these.
    assert not re.search(r"^name:|start_interval", text, re.MULTILINE)


def test_an_engine_that_hangs_is_none():
    assert works(["sleep", "0"])
    assert not works(["sleep", "30"], timeout=0.2)
    assert not works(["no-such-command-here"])


@pytest.mark.parametrize("codename, runs", [("bookworm", True), ("trixie", False), (None, False)])
def test_a_binary_of_another_system_is_not_tried_in_the_image(monkeypatch, codename, runs):
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: {"VERSION_CODENAME": codename} if codename else {})
    assert (why_prebuilt_does_not_run() is None) == runs


def test_the_image_runs_as_nobody_in_particular():
    assert instruction("USER") not in ("root", "0")
    assert "--create-home" in STAGES["system"] and instruction("VOLUME") in STAGES["system"], "the data directory must belong to the user"
    assert DOCKERFILE.rstrip().endswith("\nFROM apus"), "without --target, it is this image that is built"


@pytest.mark.skipif(not shutil.which("dpkg-query"), reason="not a Debian system: what its packages hold cannot be asked")
def test_the_image_has_every_library_of_the_binary():
    linked = re.findall(r"=> (\S+)", subprocess.run(["ldd", BINARY], capture_output=True, text=True, check=True).stdout)
    packages = set(runtime_packages()) | {"libc6", "libgcc-s1"}
    for library in linked:
        names = {library, os.path.realpath(library), re.sub("^/usr", "", os.path.realpath(library)), "/usr" + library}
        owners = [
            line.split(":")[0]
            for name in names
            for line in subprocess.run(["dpkg-query", "--search", name], capture_output=True, text=True).stdout.splitlines()
        ]
        assert packages.intersection(owners), f"{library} is in {owners or 'no package'}, which the Dockerfile does not install"
