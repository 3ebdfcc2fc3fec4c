"""Gives every kind of secret a marker value, and searches for the markers in everything that a node shows."""

import base64
import hashlib
import hmac
import tarfile

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from cryptography.hazmat.primitives import serialization

from console_http import basic, bearer, https_settings, request
from Harness.apus_process import apus
from Harness.cluster import STEADY
from Harness.secure_cluster import USERS, SecureCluster, password_of

SALT = b"salt-of-carol-1234"
SALTED = hashlib.pbkdf2_hmac("sha256", b"MARKER-initial", SALT, 4096)
STORED_KEY = hashlib.sha256(hmac.digest(SALTED, b"Client Key", "sha256")).digest()
SCRAM_KEYS = [SALT, SALTED, STORED_KEY, hmac.digest(SALTED, b"Server Key", "sha256")]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("hidden")
    (directory / "secrets.properties").write_text("key=MARKER-key\nscope=MARKER-resolved\n")
    (directory / "token").write_text("MARKER-metrics\n")
    (directory / "users").write_text(f"SCRAM-SHA-256=[name=carol,password=MARKER-initial,salt={base64.b64encode(SALT).decode()}]\n")
    settings = STEADY | https_settings() | {
        "config.providers": "file,dir,env", "ssl.keystore.location": None,
        "ssl.key.password": f"${{file:{directory}/secrets.properties:key}}",
        "sasl.oauthbearer.scope": f"${{file:{directory}/secrets.properties:scope}}",
        "http.metrics.token": f"${{dir:{directory}:token}}",
        "sasl.scram.initial.users": "SCRAM-SHA-512=[name=dave,password=${env:DAVE}]",
        "sasl.scram.initial.users.file": directory / "users",
        "listener.name.client.unknown.plugin.key": "MARKER-unknown",
        "delegation.token.secret.key": "MARKER-delegation",
    }
    cluster = SecureCluster(directory, settings=settings, mechanism="SCRAM-SHA-512")
    node, identity = cluster.nodes[1], cluster.identities["node"]
    key = serialization.load_pem_private_key(identity.key.read_bytes(), None).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"MARKER-key")).decode()
    node.settings |= {"ssl.keystore.key": key, "ssl.keystore.certificate.chain": identity.certificate.read_text()}
    node.environment |= {"APUS_LOG_LEVEL": "trace", "DAVE": "MARKER-env", "APUS_LISTENER_NAME_CLIENT_SSL_KEY_PASSWORD": "MARKER-key"}
    cluster.markers = ["MARKER", key.splitlines()[2], *map(password_of, USERS), basic("admin")["Authorization"].split()[1]]
    for secret in SCRAM_KEYS:
        cluster.markers += [secret.hex(), base64.b64encode(secret).decode()[:20], str(list(secret))[1:-1], secret.decode(errors="replace")]
    with cluster:
        cluster.apus("user", "create", "erin", environment={"APUS_NEW_PASSWORD": "MARKER-created"})
        for login in (basic("carol", "MARKER-initial"), basic("dave", "MARKER-env"), basic("erin", "MARKER-created")):
            cluster.wait_until(lambda login=login: request(cluster, "/api/topics", login).status == 200, "the user can log in")
        for login in (basic("carol", "MARKER-wrong"), bearer("MARKER-token")):
            assert request(cluster, "/api/topics", login).status == 401
        for mechanism in ("PLAIN", "SCRAM-SHA-256"):
            done = cluster.apus("topic", "list", user="carol", mechanism=mechanism, password="MARKER-wrong", check=False)
            assert done.returncode == 1 and "MARKER" not in done.stderr
        yield cluster


def check(cluster, text, *expected):
    """`expected` proves that `text` covers the place where a secret would be."""
    assert [marker for marker in cluster.markers if marker.lower() in text.lower()] == []
    assert [each for each in expected if each not in text] == [], text[-3000:]


def test_describe_configs(cluster):
    admin, broker = AdminClient(cluster.librdkafka()), ConfigResource("broker", "1")
    entries = admin.describe_configs([broker])[broker].result(60)
    shown = [(each.name, each.value) for entry in entries.values() for each in (entry, *entry.synonyms.values())]
    check(cluster, str(shown), "listener.name.client.plain.sasl.jaas.config", "listener.name.client.ssl.key.password", "User:admin")
    assert entries["sasl.oauthbearer.scope"].is_sensitive


@pytest.mark.parametrize(("key", "value"), [
    ("listener.name.client.ssl.key.password", "MARKER-wrong"), ("listener.name.client.ssl.truststore.location", "${env:DAVE}"),
    ("listener.name.client.ssl.keystore.key", "${env:DAVE}"), ("listener.name.new.plain.sasl.jaas.config", "${env:DAVE}"),
    ("sasl.oauthbearer.jwks.endpoint.url", "file:MARKER-url"), ("log.retention.ms", "${env:DAVE}"),
])
def test_a_rejected_change_shows_no_secret(cluster, key, value):
    admin = AdminClient(cluster.librdkafka() | {"log_level": 0})
    broker = ConfigResource("broker", "1", incremental_configs=[ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)])
    with pytest.raises(KafkaException) as raised:
        admin.incremental_alter_configs([broker])[broker].result(60)
    check(cluster, str(raised.value), key, "INVALID_REQUEST")


def test_a_dynamic_password_is_hidden(cluster):
    key = "listener.name.client.ssl.keystore.password"
    done = cluster.apus("broker", "config", 1, "--set-file", "-", input=f"{key}=MARKER-altered\n")
    cluster.wait_until(lambda: key in cluster.log_text(), "the change is applied")
    check(cluster, done.stdout + done.stderr + cluster.log_text())
    check(cluster, cluster.apus("broker", "config", 1).stdout, key)


@pytest.mark.parametrize("flags", [[], ["--json"]])
def test_log_dump(cluster, flags):
    check(cluster, apus("log", "dump", *flags, *cluster.nodes[1].data.glob("__cluster_metadata-0/*.log")).stdout, "carol", "erin")


@pytest.mark.parametrize(("path", "expected"), [("/flight", "requested over HTTP"), ("/metrics", "apus_ready"), ("/api/events", "broker")])
def test_http(cluster, path, expected):
    check(cluster, request(cluster, path, basic("admin")).text, expected)


def test_debug_bundle(cluster, tmp_path):
    node, path = cluster.nodes[1], tmp_path / "bundle.tar.gz"
    http = ["--http", node.settings["http.listener"], "--metrics-token-file", cluster.directory / "token"]
    cluster.apus("debug", "bundle", "--names", "--output", path, "--data", node.data, *http)
    with tarfile.open(path) as archive:
        text = "".join(archive.extractfile(member).read().decode() for member in archive if member.isfile())
    check(cluster, text, "ssl.key.password", "apus_ready", "requested over HTTP")


def test_log(cluster):
    check(cluster, cluster.nodes[1].log_text(), "authentication failed", "console login failed", "unknown.plugin.key")
