"""The apus commands as clients of secured nodes."""

import fcntl
import json
import os
import pty
import subprocess
import tarfile
import termios
import threading
import time
import urllib.request
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from Harness.apus_process import BINARY, Apus
from Harness.certificates import Authority
from Harness.cluster import STEADY
from Harness.ports import free_ports
from Harness.secure_cluster import SecureCluster, password_of
from identity_provider import SigningKey


def run(*arguments, code=0, env=None, stdin="", **more):
    command = [BINARY, *map(str, arguments)]
    done = subprocess.run(command, input=stdin, env=os.environ | (env or {}), capture_output=True, text=True, timeout=120, **more)
    assert code in (None, done.returncode), (arguments, done.returncode, done.stdout, done.stderr)
    assert "-secret" not in done.stdout + done.stderr
    return done


class Node(SecureCluster):
    def environment(self, user="admin", **login):
        return {"APUS_BOOTSTRAP": self.bootstrap, "APUS_COMMAND_CONFIG": str(self.command_config(user, **login))}

    def run(self, line, user="admin", mechanism="PLAIN", password=None, **more):
        return run(*line.split(), env=self.environment(user, mechanism=mechanism, password=password), **more)

    def json(self, line, **more):
        return json.loads(self.run(line + " --json", **more).stdout)

    def eventually(self, line, code=0, **more):
        self.wait_until(lambda: self.run(line, code=None, **more).returncode == code, f"{line} exits with {code}")

    def allow(self, user, operation, resource):
        self.run(f"acl add --allow-principal User:{user} --operation {operation} {resource}")
        self.eventually(f"acl explain --principal User:{user} --operation {operation} {resource}")

    def topic(self, name):
        self.run(f"topic create {name} --partitions 1")
        self.eventually(f"topic describe {name}")

    @contextmanager
    def background(self, line, **login):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen([BINARY, *line.split()], env=os.environ | self.environment(**login), text=True, **pipes) as process:
            try:
                yield process
            finally:
                process.kill()


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    http = f"127.0.0.1:{free_ports(1)[0]}"
    settings = STEADY | {
        "http.listener": http, "http.ssl.enable": "true", "http.metrics.token": "metrics-token-secret",
        "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
        "listener.name.client.scram-sha-256.connections.max.reauth.ms": 1500,
    }
    with Node(tmp_path_factory.mktemp("commands"), settings=settings) as cluster:
        cluster.http = http
        cluster.flags = ["--bootstrap", cluster.bootstrap, "--tls-ca", cluster.authority.certificate, "--sasl-mechanism", "plain"]
        cluster.topic("shared")
        yield cluster


def connecting_commands(command, path=()):
    if "subcommands" not in command:
        names = {name["name"] for argument in command.get("arguments", []) for name in argument.get("names", [])}
        return {" ".join(path)} if "bootstrap" in names else set()
    return set().union(*(connecting_commands(each, (*path, each["commandName"])) for each in command["subcommands"]))


def test_every_connecting_command(node, tmp_path):
    node.topic("all")
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "all", "partition": 0, "replicas": [1]}]}))
    accepted = [
        "topic create spare", "topic list", "topic describe all", "topic alter all --config retention.ms=9999999",
        "produce all --transactional-id all", "txn list", "txn describe all", "txn abort all",
        "consume all --group all --from-beginning --count 1", "group list", "group describe all",
        "group reset-offsets all --to-earliest --topic all --topic spare", "group delete-offsets all --topic spare", "group config all",
        "group delete all", "topic config all", "topic offsets all", "topic delete-records spare --all", "topic delete spare",
        "txn producers all", "broker config", "broker log-dirs", "broker api-versions", "cluster features",
        "storage status", "storage give-up 1 --all", "telemetry subscribe", "telemetry list", "telemetry clients", "telemetry unsubscribe",
        "migrate status", "migrate finalize --dry-run", "cluster balance",
        "cluster status", "cluster leaders", "cluster explain all 0", "cluster elect --preferred --all", "cluster durability --apply",
        "cluster reassign plan --topic all", f"cluster reassign apply {plan}", "cluster reassign status",
        "cluster reassign cancel --all", "cluster reassign unthrottle --topic all",
        f"cluster controllers --bootstrap-controller {node.voters.partition('@')[2]}",
        "verify --duration 300ms --partitions 1", "bench produce --records 100 --partitions 1", "bench consume --records 100",
        "bench latency --records 10 --partitions 1", "bench groups --members 2 --rounds 1 --partitions 2",
    ]
    for line in accepted:
        node.run(line, stdin="record\n", cwd=tmp_path)
    # One node cannot do these. The reasons come from the cluster.
    rejected = {
        "cluster decommission 1": "no other broker is available", f"cluster restore --from file://{tmp_path}": "tiered storage is off",
        "cluster bucket claim": "tiered storage is off", "cluster bucket discard": "tiered storage is off",
        "cluster drain 9": "has no broker", "cluster unregister 9": "BROKER_ID_NOT_REGISTERED",
        "cluster voters add 9 --endpoint CONTROLLER://127.0.0.1:1": "observer", "cluster voters remove 9": "not a voter",
        "broker move-replicas 1 all --to elsewhere": "no log directory", "cluster maintenance enable 9": "not registered",
    }
    for line, reason in rejected.items():
        assert reason in node.run(line, code=1, cwd=tmp_path).stderr
    assert "all-0" in node.run("cluster can-stop 1", code=1).stdout
    assert "audit.log.enable" in node.run("audit", code=2).stderr
    accepted += ["cluster can-stop", "audit"]
    assert "reachable at advertised address" in node.run(f"doctor --data {tmp_path}", code=None).stdout
    with node.background("console --listen 127.0.0.1:0") as console:
        url = console.stdout.readline().partition("url=")[2].strip()
        with urllib.request.urlopen(url + "api/topics") as response:
            assert "all" in [topic["topic"] for topic in json.load(response)]

    commands = connecting_commands(json.loads(run("--experimental-dump-help").stdout)["command"])
    missing = {name for name in commands if not any(line.startswith(name) for line in [*accepted, *rejected, "doctor", "console"])}
    # These have their own tests, below, in test_tokens.py, Tests/Mirrors or Tests/Schemas.
    assert {name.split()[0] for name in missing} == {"acl", "user", "quota", "context", "debug", "token", "mirror", "schema"}


def test_debug_bundle_over_https_hides_users_and_secrets(node, tmp_path):
    node.run("consume payroll", user="bob", code=1)
    node.run("topic list", user="mallory", code=1)
    (tmp_path / "token").write_text("metrics-token-secret\n")
    line = f"debug bundle --http {node.http} --data . --output bundle.tgz"
    assert "node/metrics.txt: not authorized" in node.run(line, cwd=tmp_path).stderr
    assert "Not collected: node/" not in node.run(line + " --metrics-token-file token", cwd=tmp_path).stderr
    with tarfile.open(tmp_path / "bundle.tgz") as archive:
        text = "".join(archive.extractfile(member).read().decode() for member in archive if member.isfile())
    assert "access denied" in text and "authentication failed" in text and "apus_authorization_denials_total" in text
    assert [word for word in ("-secret", "payroll", "User:bob", "User:admin", "mallory") if word in text] == []


@pytest.mark.serial
def test_debug_bundle_sends_no_password_to_the_default_port(node, tmp_path):
    logins = []

    class AsksForLogin(BaseHTTPRequestHandler):
        def do_GET(self):
            logins.append(self.headers["Authorization"])
            self.send_error(401)

    try:
        server = HTTPServer(("127.0.0.1", 9644), AsksForLogin)
    except OSError:
        pytest.skip("port 9644 is in use")
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with server:
        try:
            assert "pass --http 127.0.0.1:9644" in node.run("debug bundle --output first.tgz", cwd=tmp_path).stderr
            assert set(logins) == {None}
            node.run("debug bundle --http 127.0.0.1:9644 --output second.tgz", cwd=tmp_path)
            assert logins[-1].startswith("Basic ")
        finally:
            server.shutdown()


def test_flags_variables_and_librdkafka_file(node, tmp_path):
    (tmp_path / "password").write_bytes(b"admin-secret\r\n")
    assert "shared" in run("topic", "list", *node.flags, "--username", "admin", "--password-file", tmp_path / "password").stdout
    assert "shared" in run("topic", "list", *node.flags, env={"APUS_USERNAME": "admin", "APUS_PASSWORD": "admin-secret"}).stdout
    text = "".join(f"{key}={value}\n" for key, value in node.librdkafka().items())
    assert "shared" in run("topic", "list", "--command-config", "/dev/stdin", stdin=text).stdout
    assert "no password for user admin" in run("topic", "list", *node.flags, "--username", "admin", code=1).stderr


def test_password_prompt_does_not_echo(node):
    master, terminal = pty.openpty()
    with subprocess.Popen([BINARY, "topic", "list", *node.flags, "--username", "admin"], stdout=terminal, stderr=terminal,
                          start_new_session=True, preexec_fn=lambda: fcntl.ioctl(2, termios.TIOCSCTTY, 0)) as process:
        os.close(terminal)
        with open(master, "r+b", buffering=0) as screen:
            shown = b""
            while b"Password for admin: " not in shown:
                shown += screen.read(4096)
            screen.write(b"admin-secret\n")
            while b"shared" not in shown:
                shown += screen.read(4096)
            assert process.wait() == 0 and b"-secret" not in shown


def test_context(node, tmp_path):
    path = tmp_path / "contexts.json"
    env = {"APUS_CONTEXTS": str(path)}
    run("context", "add", "saved", *node.flags, "--username", "admin", "--save-password", env=env | {"APUS_PASSWORD": "admin-secret"})
    run("context", "add", "file", "--bootstrap", node.bootstrap, "--command-config", node.command_config().name,
        env=env, cwd=node.directory)
    assert path.stat().st_mode & 0o777 == 0o600
    for name in ("saved", "file"):
        assert "shared" in run("topic", "list", "--context", name, env=env).stdout
    for flags in ([], ["--json"]):
        assert "[hidden]" in run("context", "list", *flags, env=env).stdout
    run("context", "remove", "saved", env=env)
    assert "-secret" not in path.read_text()


def test_failed_authentication_names_the_cause(node, tmp_path):
    # A command that retried would outlast the limit in `run`.
    for line in ("topic list", "produce shared", "consume shared", "consume shared --group g"):
        assert "SASL_AUTHENTICATION_FAILED" in node.run(line + " --timeout 1h", password="wrong-secret", stdin="x\n", code=1).stderr
    status = ["cluster", "status", "--probe-timeout", "30s", "--bootstrap", node.bootstrap]
    assert "uses TLS" in run(*status, code=77).stderr
    assert "requires a SASL login" in run(*status, "--tls-ca", node.authority.certificate, code=77).stderr
    assert "pass --username or" in run("topic", "list", *status[4:], "--tls-ca", node.authority.certificate, code=1).stderr
    assert "TLS handshake" in run(*status, "--tls-ca", Authority(tmp_path, "other").certificate, code=77).stderr


def test_plaintext_node_ignores_client_variables_and_mismatches_are_named(tmp_path, monkeypatch):
    login = {"APUS_USERNAME": "alice", "APUS_PASSWORD": "alice-secret"}
    for name, value in (login | {"APUS_COMMAND_CONFIG": "missing", "APUS_TLS": "true"}).items():
        monkeypatch.setenv(name, value)
    with Apus(tmp_path) as plain:
        monkeypatch.undo()
        address = ["--bootstrap", plain.address]
        assert "does not expect a SASL login" in run("topic", "list", *address, env=login, code=1).stderr
        assert "listener uses TLS" in run("topic", "list", *address, "--tls", code=1).stderr
        assert "no authorizer" in run("acl", "explain", "--principal", "User:a", "--operation", "alter", "--cluster", *address).stdout


def test_mutual_tls(tmp_path):
    with Node(tmp_path, protocol="SSL", settings=STEADY) as node:
        command = ["acl", "list", "--bootstrap", node.bootstrap, "--tls-ca", node.authority.certificate]
        run(*command, "--tls-cert", node.identities["admin"].certificate, "--tls-key", node.identities["admin"].key)
        assert "not authorized" in run(*command, "--tls-key", node.identities["bob"].keystore, code=1).stderr
        assert "certificate" in run(*command, code=1).stderr


def test_token_file(tmp_path):
    key, keys, token = SigningKey("ES256"), tmp_path / "keys.json", tmp_path / "token"
    keys.write_text(json.dumps({"keys": [key.jwk]}))
    settings = STEADY | {
        "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": keys.as_uri(),
        "sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.expected.audience": "kafka",
    }
    with Node(tmp_path, settings=settings) as node:
        token.write_text(key.token("admin") + "\n")
        node.run(f"acl list --token-file {token}", user="bob")
        token.write_text(key.token("admin", lifetime=-3600))
        assert "SASL_AUTHENTICATION_FAILED" in node.run(f"acl list --token-file {token}", code=1).stderr


@pytest.mark.parametrize("line, right", [
    ("produce shared", "WRITE on the topic"), ("consume shared", "READ on the topic"), ("topic create new", "CREATE on the topic"),
    ("topic delete shared", "DELETE on the topic"), ("group describe g", "DESCRIBE on the group"),
    ("txn describe x", "DESCRIBE on the transactional id"), ("acl list", "DESCRIBE on the cluster"),
    ("user create eve", "ALTER on the cluster"), ("quota list", "DESCRIBE_CONFIGS on the cluster"),
    ("cluster explain shared 0", "DESCRIBE and DESCRIBE_CONFIGS"), ("cluster reassign status", "DESCRIBE on the cluster"),
])
def test_denial_names_the_missing_right(node, line, right):
    error = node.run(line, user="bob", stdin="x\n", code=1).stderr
    assert "not authorized" in error and f"requires {right}" in error


def test_denied_status_is_not_an_outage(node):
    status = node.json("cluster status --probe-timeout 30s", user="bob", code=77)
    assert status["health"] == "unknown" and "not authorized: requires DESCRIBE on the cluster" in status["reasons"][0]


def test_minimal_acls(node):
    node.topic("minimal")
    node.allow("alice", "write", "--topic minimal")
    node.run("produce minimal", user="alice", stdin="one\n")
    consume = "consume minimal --from-beginning --count 1"
    assert "requires READ on the topic" in node.run(consume, user="alice", code=1).stderr
    node.allow("bob", "read", "--topic minimal")
    assert node.run(consume, user="bob").stdout == "one\n"
    assert "requires WRITE on the topic" in node.run("produce minimal", user="bob", stdin="two\n", code=1).stderr
    assert "DESCRIBE_CONFIGS" in node.run("topic describe minimal", user="bob").stderr
    for protocol in ("classic", "consumer"):
        line = f"{consume} --group {protocol} --group-protocol {protocol}"
        assert "requires READ on the group" in node.run(line, user="bob", code=1).stderr
        node.allow("bob", "read", f"--group {protocol}")
        assert node.run(line, user="bob").stdout == "one\n"
        assert "requires READ on the topic" in node.run(line.replace("minimal", "shared"), user="bob", code=1).stderr
    node.allow("alice", "read", "--topic minimal")
    assert "READ on the group" in node.run("bench groups --topic minimal --members 2 --timeout 1h", user="alice", code=1).stderr
    node.run("verify minimal --duration 200ms", user="alice")


def test_users(node):
    mechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
    assert node.json("user create carol --iterations 5000 --new-password-file -", stdin=password_of("carol"))["mechanisms"] == mechanisms
    node.eventually("topic list", user="carol", mechanism="SCRAM-SHA-512")
    assert "already exists" in node.run("user create carol", code=1).stderr
    run("user", "alter", "carol", env=node.environment() | {"APUS_NEW_PASSWORD": "new-secret"})
    for mechanism in mechanisms:
        node.eventually("topic list", user="carol", mechanism=mechanism, password="new-secret")
        node.run("topic list", user="carol", mechanism=mechanism, code=1)
    assert node.json("user list carol") == [{"name": "carol", "mechanism": each, "iterations": 5000} for each in mechanisms]
    node.run("user delete carol")
    node.eventually("user list carol", code=1)
    assert "does not exist" in node.run("user delete carol", code=1).stderr


def test_sessions_are_renewed_until_the_user_is_deleted(node):
    node.topic("sessions")
    node.run("user create dave --new-password-file -", stdin=password_of("dave"))
    for operation in ("read", "write"):
        node.allow("dave", operation, "--topic sessions")
    login = {"user": "dave", "mechanism": "SCRAM-SHA-256"}
    with node.background("produce sessions", **login) as producer, node.background("consume sessions --offset 0", **login) as consumer:
        for number in range(2):
            print(number, file=producer.stdin, flush=True)
            assert consumer.stdout.readline() == f"{number}\n"
            if number == 1:
                node.run("user delete dave")
                assert consumer.wait(60) == 1
            # Outlasts the producer's session.
            time.sleep(1.6)
        assert "SASL_AUTHENTICATION_FAILED" in consumer.stderr.read()
        assert "SASL_AUTHENTICATION_FAILED" in producer.communicate("late\n", timeout=60)[1]


def test_acls_and_explain(node):
    explain = "acl explain --principal User:alice --operation write --topic orders"
    deny = "--deny-principal User:* --operation write --topic ord --resource-pattern-type prefixed"
    assert node.json(explain, code=2) == {"allowed": False, "conclusive": True, "reason": "no ACL allows it", "rule": None, "notes": []}
    allowed = node.json("acl add --allow-principal User:alice --producer --topic orders")
    node.eventually(explain)
    assert node.json(explain)["rule"] in allowed
    node.run("produce orders", user="alice", stdin="x\n")
    denied = node.json(f"acl add {deny}")
    node.eventually(explain, code=2)
    assert [node.json(explain, code=2)["rule"]] == denied
    node.run("produce orders", user="alice", stdin="x\n", code=1)
    assert "super.users" in node.json(explain.replace("alice", "admin"))["reason"]
    node.allow("alice", "describe", "--cluster")
    assert "super.users cannot be read" in node.run(explain, user="alice", code=2).stdout
    assert node.json("acl list --topic orders") == denied + allowed
    node.run("acl remove --topic orders", code=64)
    assert node.json(f"acl remove {deny} --dry-run") == node.json(f"acl remove {deny}") == denied
    node.run(f"acl remove {deny}", code=1)
    assert node.json("acl remove --topic orders --force") == allowed
    assert "\\u{1B}[2J" in node.run("acl add --allow-principal User:\x1b[2J --operation read --group odd").stdout


def test_quotas(node):
    entity = "--user erin --default-client-id"
    quota = node.json(f"quota set {entity} producer_byte_rate=1MiB request_percentage=12.5")
    assert quota == {"entity": {"user": "erin", "client-id": None}, "quotas": {"producer_byte_rate": 1 << 20, "request_percentage": 12.5}}
    node.wait_until(lambda: node.json("quota list --user erin") == [quota], "the quota is listed")
    for bad in ("producer_byte_rate=0", "producer_byte_rate=1e99", "request_percentage=nan", "connection_creation_rate=1", "rate=1"):
        node.run(f"quota set {entity} {bad}", code=64)
    node.run(f"quota delete {entity}")
    node.wait_until(lambda: node.json("quota list --user erin") == [], "the quota is gone")


@pytest.mark.long
def test_topic_creation_waits_for_the_mutation_quota(node):
    node.allow("alice", "create", "--cluster")
    node.run("quota set --user alice controller_mutation_rate=1")
    node.wait_until(lambda: node.json("quota list --user alice"), "the quota is listed")
    start = time.monotonic()
    node.run("topic create slow-1 slow-2 --partitions 13", user="alice")
    assert time.monotonic() - start > 1
    node.eventually("topic describe slow-1 slow-2")
