"""What Kafka 4.3 and 4.4 add, against real nodes. The requests are encoded here, from Kafka's schemas and not from Apus's."""

import json
import struct

import pytest
from confluent_kafka import Consumer, TopicPartition

from Harness.apus_process import apus
from Harness.cluster import Cluster
from Harness.raw import Connection, header

KEYS = {
    "controller.quorum.fetch.max.bytes": 1024,
    "controller.quorum.fetch.snapshot.max.bytes": 1024,
    "errors.deadletterqueue.topic.name.prefix": "dead.",
    "group.consumer.assignment.interval.ms": 0,
    "group.coordinator.background.threads": 4,
    "log.remote.copy.lag.ms": 1000,
    "max.decompressed.message.bytes": 131072,
}
SMALL_TOPICS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def text(value):
    return b"\0" if value is None else bytes([len(value) + 1]) + value.encode()


def call(node, key, version, body):
    """The body of the response to a flexible request."""
    with Connection(node) as connection:
        connection.send(header(key, version) + b"\0" + body + b"\0")
        response = connection.receive()[1]
    return response if key == 18 else response[1:]


def api_versions(node, cluster_id, node_id):
    body = call(node, 18, 5, text("test") + text("1") + text(cluster_id) + struct.pack(">i", node_id))
    entries = [struct.unpack_from(">hhh", body, 3 + 7 * index) for index in range(body[2] - 1)]
    return struct.unpack_from(">h", body)[0], {key: (low, high) for key, low, high in entries}


def upgrade(cluster, level):
    cluster.apus("cluster", "features", "--upgrade", f"metadata.version={level}", "--yes")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("newer"), 2, {**KEYS, **SMALL_TOPICS}) as started:
        started.apus("topic", "create", "t", "--partitions", 1)
        yield started


def test_new_keys_are_used_or_reported_as_ignored(cluster):
    log = cluster.log_text()
    assert "unknown configuration key" not in log
    for key in KEYS:
        assert any(key in line and "no effect" in line for line in log.splitlines()) != key.startswith(("controller.", "errors.")), key


def test_api_versions_5_checks_the_cluster_and_the_node(cluster):
    node = cluster.nodes[1]
    cluster_id = node.cluster
    code, versions = api_versions(node, cluster_id, 1)
    assert code == 0 and versions[18] == (0, 5) and versions[28] == (0, 6) and versions[94] == (0, 0)
    assert 93 not in versions, "Kafka Streams 4.4 would take it for StreamsGroupTopologyDescriptionUpdate"
    assert api_versions(node, None, -1) == (0, versions)
    assert api_versions(node, cluster_id, 2) == api_versions(node, "another", 1) == (129, {})
    assert api_versions(node, cluster_id, -1) == api_versions(node, None, 1) == (42, {})


def test_txn_offset_commit_6_names_topics_by_id(cluster):
    def on_coordinator(key, version, body, code_at):
        """The first response that is not about finding or waiting for the coordinator."""
        found = []

        def ask():
            responses = [call(node, key, version, body) for node in cluster.nodes.values()]
            found.extend(each for each in responses if struct.unpack_from(">h", each, code_at)[0] not in (14, 15, 16, 51))
            return found

        cluster.wait_until(ask, f"a response to API {key}")
        return found[0]

    for kind, name in enumerate(["g", "tx"]):
        call(cluster.nodes[1], 10, 3, text(name) + bytes([kind]))
    metadata = call(cluster.nodes[1], 3, 10, b"\2" + bytes(16) + text("t") + bytes(4))
    topic_id = metadata[metadata.index(b"\0\0" + text("t")) + 4 :][:16]
    producer = on_coordinator(22, 4, text("tx") + struct.pack(">iqh", 60000, -1, -1), 4)[6:16]

    def commit(topic, generation=-1, member=""):
        partition = struct.pack(">iqi", 0, 42, -1) + text(None) + b"\0"
        body = text("tx") + text("g") + producer + struct.pack(">i", generation) + text(member) + text(None)
        response = on_coordinator(28, 6, body + b"\2" + topic + b"\2" + partition + b"\0", 26)
        assert response[4:26] == b"\2" + topic + b"\2" + bytes(4) and response[28:] == bytes(3)
        return struct.unpack_from(">h", response, 26)[0]

    assert commit(bytes(range(16))) == 100
    assert commit(topic_id, 3, "member") == 69
    assert commit(topic_id) == 0
    assert on_coordinator(26, 5, text("tx") + producer + b"\1", 4)[4:6] == bytes(2)
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
    assert consumer.committed([TopicPartition("t", 0)], timeout=30)[0].offset == 42
    consumer.close()


def test_a_node_restarts_on_the_records_of_the_newest_metadata_version(cluster):
    def unregister(controller):
        return struct.unpack_from(">h", call(cluster.nodes[1], 94, 0, struct.pack(">i", controller)), 4)[0]

    def cordoned():
        return [broker["cordoned"] for broker in cluster.status()["brokers"]]

    assert unregister(9) == 35
    upgrade(cluster, 33)
    assert (unregister(9), unregister(2)) == (102, 42)
    directory = json.loads(cluster.apus("broker", "log-dirs", 2, "--json").stdout)[0]["path"]
    cluster.apus("broker", "config", 2, "--set", f"cordoned.log.dirs={directory}")
    cluster.wait_until(lambda: cordoned() == [False, True], "broker 2 to be cordoned")
    assert call(cluster.nodes[2], 35, 5, b"\1")[-3:] == b"\1\0\0"
    cluster.nodes[2].stop()
    cluster.start(2)
    assert cordoned() == [False, True]
    refused = cluster.apus("cluster", "features", "--downgrade", "metadata.version=29", "--yes", check=False)
    assert refused.returncode == 1 and "below 33" in refused.stderr


def test_acls_with_cidr_ranges(tmp_path):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    settings = {"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"}
    with Cluster(tmp_path, 1, settings) as cluster:

        def add(permission, host):
            rule = (f"--{permission}-principal", "User:ANONYMOUS", "--host", host, "--operation", "all", "--topic", "t")
            return cluster.apus("acl", "add", *rule, check=False)

        def wait_for(code):
            request = b"\2" + text("t") + bytes(4)
            cluster.wait_until(lambda: struct.pack(">h", code) + text("t") in call(cluster.nodes[1], 3, 9, request), f"error {code}", 10)

        cluster.apus("topic", "create", "t", "--partitions", 1)
        early = add("deny", "127.0.0.0/8")
        assert early.returncode == 1 and "apus cluster features --upgrade metadata.version=32" in early.stderr
        upgrade(cluster, 32)
        invalid = add("deny", "127.0.0.0/33")
        assert invalid.returncode == 64 and "0 to 32" in invalid.stderr
        for permission, host, code in [("allow", "192.0.2.0/24", 29), ("allow", "127.0.0.0/8", 0), ("deny", "127.0.0.0/31", 29)]:
            assert add(permission, host).returncode == 0
            wait_for(code)
        for host, code in [("127.0.0.2", 0), ("::ffff:127.0.0.2", 0), ("127.0.0.1", 2), ("::1", 2)]:
            question = ("--principal", "User:ANONYMOUS", "--host", host, "--operation", "read", "--topic", "t")
            assert cluster.apus("acl", "explain", *question, check=False).returncode == code, host


def test_the_client_names_a_wrong_advertised_address(tmp_path):
    with Cluster(tmp_path, 2) as cluster:
        cluster.apus("topic", "create", "t", "--replica-assignment", "2")
        first, second = cluster.nodes[1], cluster.nodes[2]
        wrong = f"localhost:{first.host_port[1]}"
        second.stop()
        second.settings["advertised.listeners"] = f"PLAINTEXT://{wrong}"
        second.spawn()
        second.wait_until_ready()
        failed = apus("broker", "log-dirs", 2, "--bootstrap", first.address, "--timeout", "2s", check=False)
        assert failed.returncode != 0
        assert f"broker 2 advertises {wrong}, but another broker or cluster responds there" in failed.stderr
