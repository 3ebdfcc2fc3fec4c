"""Apus sends Kafka's nodes no error that they treat as fatal where Kafka's own would be retriable."""

import socket
import struct
from types import SimpleNamespace

from Harness.raw import Connection, header
from Harness.secure_cluster import AUTHORIZER
from kafka_cluster import APUS, CLUSTER_ID, KafkaCluster, kafka_script, needs_kafka
from log_files import stopped_kafka

BROKER_NOT_AVAILABLE, NOT_CONTROLLER = 8, 41
# The nodes connect as User:ANONYMOUS, so they depend on the ACLs.
ACLS = {"authorizer.class.name": AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}


def start_lone_controller(cluster):
    """Starts one voter of three, which cannot load the metadata."""
    node = cluster.nodes[1].spawn()
    host, _, port = node.settings["listeners"].partition("://")[2].partition(":")

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    cluster.wait_until(listens, "the controller's port")
    return SimpleNamespace(host_port=(host, int(port)))


def error_of(connection, request, position):
    connection.send(request)
    return struct.unpack_from(">h", connection.receive()[1], position)[0]


def test_a_controller_without_acls_asks_for_a_retry(tmp_path):
    cluster = KafkaCluster(tmp_path, 4, ACLS, controllers=(1, 2, 3), program=APUS)
    try:
        with Connection(start_lone_controller(cluster)) as connection:
            fetch = header(1, 7) + struct.pack(">iiiibiiii", 4, 0, 1, 1 << 20, 0, 0, -1, 0, 0)
            assert error_of(connection, fetch, 4) == BROKER_NOT_AVAILABLE
            for key in (53, 54):
                assert error_of(connection, header(key, 0) + struct.pack(">hi", -1, 0), 0) == BROKER_NOT_AVAILABLE
            heartbeat = header(63, 0) + struct.pack(">biqq??b", 0, 4, 1, 1, False, False, 0)
            assert error_of(connection, heartbeat, 5) == NOT_CONTROLLER
    finally:
        cluster.end()


@needs_kafka
def test_a_kafka_broker_waits_for_a_controller_without_acls(tmp_path):
    cluster = KafkaCluster(tmp_path, 4, ACLS, controllers=(1, 2, 3))
    controller, broker = cluster.nodes[1], cluster.nodes[4]
    controller.program = APUS
    for node in (controller, broker):
        kafka_script("kafka-storage", "format", "--cluster-id", CLUSTER_ID, "--config", node.write_config())
    try:
        start_lone_controller(cluster)
        broker.spawn()
        cluster.wait_until(lambda: controller.log_text().count("access denied") >= 20 or not broker.is_running, "20 attempts", 120)
        assert broker.is_running and "ClusterAuthorizationException" not in broker.log_text(), broker.log_text()[-4000:]
    finally:
        cluster.end()


def test_a_marker_for_an_internal_topic_succeeds(tmp_path):
    """Kafka's coordinator lets a producer add such a partition, and never completes the transaction after an unexpected error."""
    with stopped_kafka(tmp_path) as cluster, Connection(cluster.nodes[1]) as connection:
        topic = b"\x14__transaction_state"
        marker = struct.pack(">qh?b", 1, 0, False, 2) + topic + struct.pack(">bibib", 2, 0, 0, 0, 0)
        connection.send(header(27, 1) + b"\x00\x02" + marker + b"\x00")
        assert connection.receive()[1].partition(topic)[2][:7] == struct.pack(">bih", 2, 0, 0)
