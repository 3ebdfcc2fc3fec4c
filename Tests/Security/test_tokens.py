"""Delegation tokens on real nodes, through `apus token`, a SCRAM login by hand and Kafka's own clients."""

import base64
import hashlib
import hmac
import json
import os
import re
import subprocess
import tarfile
import time
from pathlib import Path

import pytest

from Harness.apus_process import BINARY, apus
from Harness.cluster import STEADY
from Harness.raw import header
from Harness.secure_cluster import SecureCluster
from kafka_cluster import java_command, kafka_script, needs_kafka
from sasl_clients import authenticate, handshake
from token_logins import KEY, SECRET, token_config

SETTINGS = STEADY | {KEY: SECRET, "delegation.token.expiry.check.interval.ms": 200}


def secured(directory, count=1, settings=None, per_node=None):
    return SecureCluster(directory, count, SETTINGS | (settings or {}), per_node, protocol="SASL_PLAINTEXT")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    running = secured(tmp_path_factory.mktemp("tokens"), settings={"audit.log.enable": "true"})
    running.nodes[1].environment["APUS_LOG_LEVEL"] = "trace"
    with running:
        running.apus("topic", "create", "orders")
        running.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "all", "--topic", "orders")
        yield running


def command(cluster, *arguments, user="alice", **more):
    return json.loads(cluster.apus("token", *arguments, "--json", user=user, **more).stdout)


def rejection(cluster, *arguments, user="alice"):
    done = cluster.apus("token", *arguments, user=user, check=False)
    assert done.returncode == 1, done
    return done.stderr


def log_in(connection, token):
    """SCRAM-SHA-256 with `tokenauth=true`. Returns the session lifetime in milliseconds, or None if the login is rejected."""
    assert handshake(connection, "SCRAM-SHA-256") == 0
    first = f"n={token['id']},r=nonce,tokenauth=true"
    error, challenge, _ = authenticate(connection, "n,," + first)
    if error:
        return None
    nonce, salt, iterations = (field[2:] for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", token["hmac"].encode(), base64.b64decode(salt), int(iterations))
    key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={nonce}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
    error, _, lifetime = authenticate(connection, f"{final},p={proof}")
    return None if error else lifetime


def works(cluster, node, token):
    with cluster.connect(node, user=None) as connection:
        return log_in(connection, token) is not None


def test_a_token_acts_as_its_owner_and_gets_no_other(cluster, tmp_path):
    token = command(cluster, "create")
    assert base64.b64decode(token["hmac"]) == hmac.digest(SECRET.encode(), token["id"].encode(), "sha512")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        login = ["--bootstrap", cluster.bootstrap, "--command-config", token_config(tmp_path, token, mechanism)]
        apus("produce", "orders", *login, input="record\n")
    assert "not authorized" in apus("topic", "create", "other", *login, check=False).stderr
    for action in ("create", "list"):
        assert "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED" in apus("token", action, *login, check=False).stderr


def test_owners_requesters_and_renewers(cluster):
    assert "CREATE_TOKENS" in rejection(cluster, "create", "--owner", "User:carol:é", user="bob")
    cluster.apus("acl", "add", "--allow-principal", "User:bob", "--operation", "create-tokens", "--user-principal", "User:carol:é")
    token = command(cluster, "create", "--owner", "User:carol:é", "--renewer", "User:alice", "--max-lifetime", "1h", user="bob")
    assert (token["owner"], token["requester"], token["renewers"]) == ("User:carol:é", "User:bob", ["User:alice"])
    assert token["maxTimestamp"] == token["expiryTimestamp"] == token["issueTimestamp"] + 3_600_000
    assert command(cluster, "list", "--show-hmac", user="bob") == [token]
    table = cluster.apus("token", "list", "--owner", "User:bob").stdout
    assert token["id"] in table and token["hmac"] not in table and len(table.splitlines()) == 2
    assert "only the owner and the renewers" in rejection(cluster, "renew", token["id"], user="bob")
    assert command(cluster, "renew", token["id"], "--period", "10m")["expiryTimestamp"] < token["expiryTimestamp"]
    assert command(cluster, "expire", token["id"])["outcome"] == "removed"
    assert "does not exist" in rejection(cluster, "expire", token["id"])
    done = cluster.apus("token", "renew", "--", token["hmac"], check=False)
    assert done.returncode == 64 and token["hmac"] not in done.stderr


def test_the_audit_log_names_a_token_login(cluster):
    token = command(cluster, "create")
    assert works(cluster, cluster.nodes[1], token)
    command(cluster, "expire", token["id"])
    lines = json.loads(cluster.apus("audit", "--json", "--kind", "logins", "--principal", "alice").stdout)["lines"]
    assert ["SCRAM-SHA-256", "delegation token"] in [line["details"] for line in lines]


def test_a_session_ends_with_its_token(cluster):
    node, token = cluster.nodes[1], command(cluster, "create")
    command(cluster, "expire", token["id"], "--after", "2s")
    with cluster.connect(node, user=None) as connection:
        lifetime = log_in(connection, token)
        assert 0 < lifetime <= 2000
        time.sleep(lifetime / 1000 + 0.05)
        connection.send(header(16, 0))
        assert connection.is_closed_by_peer()
    assert not works(cluster, node, token)
    cluster.wait_until(lambda: token["id"] not in [each["id"] for each in command(cluster, "list")], "the removal of the expired token")


def test_rejections_are_logged_and_no_secret_is_shown(cluster, tmp_path):
    node, token = cluster.nodes[1], command(cluster, "create")
    assert works(cluster, node, token)
    assert not works(cluster, node, token | {"hmac": token["hmac"][:-2]})
    assert not works(cluster, node, {"id": token["hmac"].rstrip("="), "hmac": token["id"]})
    forgotten = token_config(tmp_path, token, option="")
    assert apus("topic", "list", "--bootstrap", cluster.bootstrap, "--command-config", forgotten, check=False).returncode == 1
    command(cluster, "expire", token["id"])
    assert not works(cluster, node, token)

    log = node.log_text()
    name = f"delegation token '{token['id']}'"
    for reason in (f"wrong HMAC for {name}", "not a delegation token ID", f"unknown {name}"):
        (line,) = (line for line in log.splitlines() if reason in line and " DEBUG " not in line)
        assert "authentication failed" in line
    assert "did not set tokenauth=true" in log and f"delegation token {token['id']} of user 'alice' removed" in log
    dump = apus("log", "dump", *node.data.glob("__cluster_metadata-0/*.log")).stdout
    assert re.search(f' DelegationTokenRecord .*"User:alice".*{token["id"]}', dump)
    assert re.search(f"RemoveDelegationTokenRecord .*{token['id']}", dump)
    cluster.apus("debug", "bundle", "--names", "--output", tmp_path / "bundle.tar.gz", "--data", node.data)
    with tarfile.open(tmp_path / "bundle.tar.gz") as archive:
        bundle = b"".join(archive.extractfile(member).read() for member in archive if member.isfile())
    configs = cluster.apus("broker", "config", 1).stdout
    assert KEY in configs
    shown = (log + dump + configs).encode() + bundle + b"".join(path.read_bytes() for path in node.data.glob("__cluster_metadata-0/*"))
    digest = base64.b64decode(token["hmac"])
    assert [each for each in (SECRET.encode(), token["hmac"][:40].encode(), digest, digest.hex().encode()) if each in shown] == []


def test_tokens_survive_failover_and_snapshots_and_another_key_is_reported(tmp_path):
    with secured(tmp_path, 3, {"metadata.log.max.record.bytes.between.snapshots": 1}) as cluster:
        nodes = cluster.nodes
        kept, revoked = (command(cluster, "create", bootstrap=nodes[number].address) for number in (1, 2))
        assert all(works(cluster, node, revoked) for node in nodes.values())
        old = cluster.controller()
        nodes[old].kill()
        command(cluster, "expire", revoked["id"], bootstrap=cluster.others(old))

        nodes[old].settings[KEY] = "another key of enough length"
        cluster.start(old)
        cluster.wait_until(lambda: "differs from the key with which a controller issued" in nodes[old].log_text(), "the warning")
        assert {number: works(cluster, node, kept) for number, node in nodes.items()} == {number: number != old for number in nodes}
        assert "issued with another delegation.token.secret.key" in nodes[old].log_text()

        cluster.end()
        nodes[old].settings[KEY] = SECRET
        cluster.start()
        for node in nodes.values():
            assert any(kept["id"].encode() in path.read_bytes() for path in node.data.glob("__cluster_metadata-0/*.checkpoint"))
            assert works(cluster, node, kept) and not works(cluster, node, revoked)


@pytest.mark.long
@pytest.mark.skipif("SECOND_RELEASE_BINARY" not in os.environ, reason="SECOND_RELEASE_BINARY is not set")
def test_no_token_is_created_until_every_node_is_upgraded(tmp_path):
    cluster = secured(tmp_path, 3)
    old = cluster.nodes[3]
    old.binary = os.environ["SECOND_RELEASE_BINARY"]
    with cluster:
        if cluster.controller() == 3:
            old.stop()
            cluster.wait_until(lambda: cluster.controller() in (1, 2), "another active controller")
            cluster.start(3)
        done = cluster.apus("token", "create", bootstrap=cluster.others(3), check=False)
        assert "not every node supports delegation tokens" in done.stderr
        assert "Upgrade or remove: broker 3, controller 3" in cluster.log_text()
        old.stop()
        old.binary = BINARY
        cluster.start(3)
        cluster.wait_until(lambda: cluster.apus("token", "create", check=False).returncode == 0, "both new registrations")
        assert works(cluster, old, command(cluster, "create"))
        assert json.loads(cluster.apus("migrate", "status", "--json").stdout)["state"] == "native"


@pytest.mark.long
@needs_kafka
def test_kafkas_script_and_java_client(tmp_path):
    with secured(tmp_path, settings={"connections.max.reauth.ms": 2000, "group.initial.rebalance.delay.ms": 0}) as cluster:

        def script(*arguments):
            login = ["--bootstrap-server", cluster.bootstrap, "--command-config", cluster.command_config()]
            return kafka_script("kafka-delegation-tokens", *login, *arguments).stdout

        def java(action):
            arguments = [cluster.bootstrap, token_config(tmp_path, token, "SCRAM-SHA-512"), action]
            source = Path(__file__).with_name("SecureClient.java")
            return subprocess.check_output(java_command(source, *arguments), text=True, timeout=120).splitlines()

        created = script("--create", "--max-life-time-period", -1, "--renewer-principal", "User:bob")
        (token,) = command(cluster, "list", "--show-hmac", user="bob")
        assert token["id"] in created and token["hmac"] in created
        assert java("events") == ["record 0", "record 1", "record 2"]
        assert java("admin")[-1] == "UnsupportedByAuthenticationException"
        assert token["hmac"] in script("--describe", "--owner-principal", "User:admin")
        assert "Completed renew" in script("--renew", "--renew-time-period", 600_000, "--hmac", token["hmac"])
        assert "Completed expire" in script("--expire", "--expiry-time-period", -1, "--hmac", token["hmac"])
        assert java("admin") == ["SaslAuthenticationException"]
