"""Apache Kafka's Java client against a secured node."""

import os
import subprocess
from pathlib import Path

import pytest

from Harness.secure_cluster import SecureCluster

KAFKA_HOME = os.environ.get("KAFKA_HOME")
RECORDS = ["record 0", "record 1", "record 2"]
ADMINISTERED = ["2 credentials", "2 ACLs", "{producer_byte_rate=1000000.0}", "DelegationTokenDisabledException"]

pytestmark = pytest.mark.skipif(not KAFKA_HOME, reason="KAFKA_HOME is not set")


def java(cluster, action, *login):
    source = Path(__file__).with_name("SecureClient.java")
    # Without a configuration, Log4j mixes its errors into the program's output.
    logging = f"-Dlog4j2.configurationFile={Path(__file__).parents[1] / 'Migration/log4j2.properties'}"
    command = ["java", logging, "-cp", f"{KAFKA_HOME}/libs/*", source, cluster.bootstrap, cluster.command_config(*login), action]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = {"connections.max.reauth.ms": 2000, "group.initial.rebalance.delay.ms": 0}
    with SecureCluster(tmp_path_factory.mktemp("java"), settings=settings) as running:
        assert java(running, "admin") == ADMINISTERED
        yield running


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_produces_and_consumes(cluster, mechanism):
    assert java(cluster, f"java-{mechanism}", "alice", mechanism) == RECORDS


def test_a_wrong_password_is_rejected(cluster):
    assert java(cluster, "admin", "alice", "SCRAM-SHA-512", "wrong") == ["SaslAuthenticationException"]


def test_missing_rights_are_reported(cluster):
    assert java(cluster, "payments", "alice") == ["TopicAuthorizationException"]
    assert java(cluster, "admin", "alice") == ["ClusterAuthorizationException"]


def test_mutual_tls(tmp_path):
    with SecureCluster(tmp_path, protocol="SSL") as cluster:
        assert java(cluster, "admin") == ADMINISTERED
        assert java(cluster, "java-tls", "alice") == RECORDS
        assert java(cluster, "admin", "bob") == ["ClusterAuthorizationException"]
