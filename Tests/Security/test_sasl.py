"""PLAIN and SCRAM with real clients, the rules before login, and re-authentication."""

import base64
import re
import struct
import time

import confluent_kafka
import kafka
import pytest

from Harness.cluster import STEADY
from Harness.raw import api_versions, header
from Harness.secure_cluster import SecureCluster, jaas
from sasl_clients import authenticate, handshake, kafka_python_round_trip, kcat_round_trip, librdkafka_round_trip

MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
ALICE = "\0alice\0alice-secret"
UNSUPPORTED_SASL_MECHANISM, ILLEGAL_SASL_STATE, SASL_AUTHENTICATION_FAILED = 33, 34, 58


def initial_users(*users):
    entries = (f"{mechanism}=[name={user},password={user}-secret]" for user in users for mechanism in MECHANISMS[1:])
    return STEADY | {"sasl.scram.initial.users": ";".join(entries)}


def logs_in(cluster, user, password=None):
    return cluster.apus("topic", "list", user=user, password=password, mechanism="SCRAM-SHA-512", check=False).returncode == 0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("sasl"), settings=initial_users("carol"), authorizer=False) as cluster:
        cluster.wait_until(lambda: logs_in(cluster, "carol"), "the initial user exists")
        yield cluster


@pytest.fixture(scope="module")
def expiring(tmp_path_factory):
    settings = initial_users("carol") | {"listener.name.client.connections.max.reauth.ms": 2000}
    with SecureCluster(tmp_path_factory.mktemp("expiring"), settings=settings, protocol="SASL_PLAINTEXT", authorizer=False) as cluster:
        cluster.wait_until(lambda: logs_in(cluster, "carol"), "the initial user exists")
        yield cluster


@pytest.mark.parametrize("login", [("alice", "PLAIN"), *(("carol", each) for each in MECHANISMS)], ids="-".join)
class TestClients:
    def test_librdkafka(self, cluster, login):
        assert librdkafka_round_trip(cluster.librdkafka(*login)) == b"record"

    def test_kcat(self, cluster, login):
        assert kcat_round_trip(cluster.kcat(*login)) == b"record"

    def test_kafka_python(self, cluster, login):
        assert kafka_python_round_trip(cluster.kafka_python(*login)) == b"record"

    def test_a_wrong_password_is_reported_and_not_logged(self, cluster, login):
        errors = []
        producer = confluent_kafka.Producer(cluster.librdkafka(*login, "MARKER") | {"error_cb": errors.append})
        cluster.wait_until(lambda: producer.poll(0.1) and "invalid credentials" in str(errors), "the client reports the failure")
        cluster.wait_until(lambda: f"{login[1]}: wrong password for user '{login[0]}'" in cluster.log_text(), "the node logs the cause")
        assert "MARKER" not in cluster.log_text()


class ControllerPort:
    def __init__(self, node):
        self.host_port = ("127.0.0.1", int(node.settings["listeners"].rsplit(":", 1)[1]))


@pytest.mark.parametrize("stage", ["connected", "handshake"])
@pytest.mark.parametrize("listener", ["client", "controller"])
def test_every_api_and_version_before_login_closes_without_a_response(expiring, listener, stage):
    targets = {"client": expiring.nodes[1], "controller": ControllerPort(expiring.nodes[1])}
    versions = dict.fromkeys(range(-1, 96), (0, 1))
    for target in targets.values():
        with expiring.connect(target, None) as connection:
            versions |= api_versions(connection)
    for key in versions.keys() - {17, 18, 36}:
        for version in range(versions[key][1] + 2):
            with expiring.connect(targets[listener], None) as connection:
                if stage == "handshake":
                    assert handshake(connection, "PLAIN") == 0
                connection.send(header(key, version) + bytes(32))
                assert connection.is_closed_by_peer(), (key, version)


def test_requests_behind_a_login_wait_for_its_result(cluster):
    for password, is_served in (("carol-secret", True), ("wrong", False)):
        with cluster.connect(cluster.nodes[1], None) as connection:
            assert handshake(connection, "PLAIN", version=0) == 0
            frames = (f"\0carol\0{password}".encode(), header(3, 0, correlation=9) + bytes(4))
            connection.send_raw(b"".join(struct.pack(">i", len(each)) + each for each in frames))
            if is_served:
                assert connection.receive_exactly(4) == bytes(4) and connection.receive()[0] == 9
            else:
                assert connection.is_closed_by_peer()


def test_sasl_requests_out_of_place(cluster):
    node = cluster.nodes[1]
    with cluster.connect(node, None) as connection:
        assert handshake(connection, "GSSAPI") == UNSUPPORTED_SASL_MECHANISM and connection.is_closed_by_peer()
    with cluster.connect(node, None) as connection:
        assert authenticate(connection, ALICE)[0] == ILLEGAL_SASL_STATE and connection.is_closed_by_peer()
    with cluster.connect(node) as connection:
        assert handshake(connection, "PLAIN") == authenticate(connection, ALICE)[0] == ILLEGAL_SASL_STATE
        assert api_versions(connection)[36] == (0, 2)


def test_a_failure_is_delayed(cluster):
    with cluster.connect(cluster.nodes[1], None) as connection:
        assert handshake(connection, "PLAIN") == 0
        start = time.monotonic()
        assert authenticate(connection, "admin" + ALICE)[0] == SASL_AUTHENTICATION_FAILED
        assert time.monotonic() - start >= 0.1 and connection.is_closed_by_peer()


def test_a_session_ends_unless_the_same_user_renews_it(expiring):
    node = expiring.nodes[1]
    with expiring.connect(node, "alice") as late, expiring.connect(node, "alice") as renewed, expiring.connect(node, "bob") as other:
        time.sleep(2.1)
        late.send(header(18, 0))
        assert late.is_closed_by_peer()
        assert handshake(renewed, "PLAIN") == 0 and authenticate(renewed, ALICE) == (0, "", 2000)
        assert 0 in api_versions(renewed)
        assert handshake(other, "PLAIN") == 0 and authenticate(other, ALICE)[0] == SASL_AUTHENTICATION_FAILED


@pytest.mark.long
@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-512"])
def test_clients_reauthenticate(tmp_path, mechanism):
    settings = initial_users("carol") | {"connections.max.reauth.ms": 8000}
    with SecureCluster(tmp_path, settings=settings, authorizer=False) as cluster:
        cluster.wait_until(lambda: logs_in(cluster, "carol"), "the initial user exists")
        cluster.apus("topic", "create", "renewed")
        errors, results = [], []
        native = confluent_kafka.Producer(cluster.librdkafka("carol", mechanism) | {"error_cb": errors.append})
        python = kafka.KafkaProducer(**cluster.kafka_python("carol", mechanism))
        for _ in range(180):
            native.produce("renewed", b"record", on_delivery=lambda error, _: results.append(error))
            python.send("renewed", b"record").get(60)
            time.sleep(0.1)
        python.close()
        assert native.flush(60) == 0 and results == [None] * 180 and errors == []
        assert not re.search("expired without|authentication failed", cluster.log_text())


def salt(cluster, node, user):
    with cluster.connect(node, None) as connection:
        assert handshake(connection, "SCRAM-SHA-512") == 0
        return base64.b64decode(authenticate(connection, f"n,,n={user},r=abc")[1].split(",")[1][2:])


def test_a_scram_quorum_forms_and_hides_unknown_users_across_restarts(tmp_path):
    with SecureCluster(tmp_path, 3, initial_users("carol"), protocol="SASL_PLAINTEXT", mechanism="SCRAM-SHA-512") as cluster:
        def salts(user):
            return {salt(cluster, node, user) for node in cluster.nodes.values()}

        cluster.wait_until(lambda: len(salts("carol")) == 1, "all nodes have the initial user")
        (real,), (decoy,) = salts("carol"), salts("nobody")
        assert len(decoy) == len(real) and decoy != real and decoy.isalnum() and real.isalnum()
        cluster.end()
        cluster.start()
        assert salts("nobody") == {decoy}


def test_a_changed_or_deleted_initial_user_does_not_return(tmp_path):
    with SecureCluster(tmp_path, settings=initial_users("carol", "node"), mechanism="SCRAM-SHA-512") as cluster:
        cluster.wait_until(lambda: logs_in(cluster, "node"), "the initial users exist")
        cluster.apus("user", "alter", "carol", environment={"APUS_NEW_PASSWORD": "changed"})
        cluster.apus("user", "delete", "node")
        for users in (("carol", "node"), ("carol",)):
            cluster.nodes[1].stop()
            cluster.nodes[1].settings |= initial_users(*users)
            cluster.start()
            assert logs_in(cluster, "carol", "changed") and not logs_in(cluster, "carol") and not logs_in(cluster, "node")


def test_a_jaas_file_in_kafka_opts(tmp_path):
    path = tmp_path / "server.jaas"
    path.write_text(f"\ufeff// Users\r\nKafkaServer {{\r\n{jaas('PLAIN', 'node', users=('node', 'admin', 'dave'))}\r\n}};\r\n")
    cluster = SecureCluster(tmp_path, authorizer=False)
    node = cluster.nodes[1]
    node.settings = {key: value for key, value in node.settings.items() if "jaas" not in key}
    node.environment["KAFKA_OPTS"] = f"-Xmx1g -Djava.security.auth.login.config={path}"
    with cluster:
        assert kcat_round_trip(cluster.kcat("dave")) == b"record"
