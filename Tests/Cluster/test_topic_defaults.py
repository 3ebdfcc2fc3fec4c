"""Topics that brokers create on first use, with a dedicated controller that has none of the brokers' settings."""

import struct
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from Harness.cluster import Cluster
from Harness.raw import Connection, header, string

OFFSETS, TRANSACTIONS = INTERNAL = ("__consumer_offsets", "__transaction_state")
PARTITIONS = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
COORDINATOR_NOT_AVAILABLE = 15


class DedicatedCluster(Cluster):
    """Node 1 is the controller. Nodes 2 to 4 are brokers."""

    def __init__(self, directory, broker_settings):
        super().__init__(directory, 4, {"broker.session.timeout.ms": 9000})
        for number, node in self.nodes.items():
            client, controller = node.settings["listeners"].split(",")
            del node.settings["default.replication.factor"]
            node.settings["controller.quorum.voters"] = self.voters.split(",")[0]
            if number == 1:
                node.settings.update({"process.roles": "controller", "listeners": controller})
            else:
                node.settings.update({"process.roles": "broker", "listeners": client, **PARTITIONS, **broker_settings})

    def join(self, *numbers):
        for number in numbers:
            self.nodes[number].spawn()
        for number in numbers:
            self.nodes[number].wait_until_ready()
        # A broker can be ready just before it lists itself, and librdkafka's admin client stalls on an empty list.
        self.wait_until(lambda: self.broker_count() > 0, "a broker is listed")

    def broker_count(self):
        return struct.unpack_from(">i", self.request(header(3, 1) + struct.pack(">i", 0)))[0]

    @property
    def bootstrap(self):
        return ",".join(node.address for number, node in self.nodes.items() if number != 1 and node.is_running)

    def admin(self):
        return AdminClient({"bootstrap.servers": self.bootstrap})

    def request(self, payload):
        with Connection(self.nodes[2], timeout=60) as connection:
            connection.send(payload)
            return connection.receive()[1]

    def request_metadata(self, topic):
        self.request(header(3, 1) + struct.pack(">i", 1) + string(topic))

    def find_coordinator(self, topic):
        """Returns the error code."""
        response = self.request(header(10, 1) + string("key") + bytes([INTERNAL.index(topic)]))
        return struct.unpack_from(">h", response, 4)[0]

    def isr_sizes(self, topic):
        found = self.admin().list_topics(timeout=60).topics.get(topic)
        return [len(partition.isrs) for partition in found.partitions.values()] if found else None

    def wait_for_isr_sizes(self, topic, sizes):
        self.wait_until(lambda: self.isr_sizes(topic) == sizes, f"{topic} has ISR sizes {sizes}")

    def wait_for_log(self, text):
        self.wait_until(lambda: text in self.nodes[2].log_text(), f"the broker logs '{text}'")

    def config(self, topic, name):
        admin, resource = self.admin(), ConfigResource("topic", topic)
        return admin.describe_configs([resource])[resource].result(60)[name].value

    def create(self, topic):
        admin = self.admin()
        admin.create_topics([topic])[topic.topic].result(60)

    def consumer(self):
        return closing(Consumer({"bootstrap.servers": self.bootstrap, "group.id": "group"}))

    def commit_in_transaction(self, offset):
        producer = Producer({"bootstrap.servers": self.bootstrap, "transactional.id": "writer"})
        producer.init_transactions(60)
        producer.begin_transaction()
        with self.consumer() as consumer:
            producer.send_offsets_to_transaction([TopicPartition("orders", 0, offset)], consumer.consumer_group_metadata(), 60)
        producer.commit_transaction(60)

    def committed(self):
        with self.consumer() as consumer:
            return consumer.committed([TopicPartition("orders", 0)], 60)[0].offset


@pytest.fixture
def one_broker(tmp_path, request):
    request.node.clusters = []

    def start(settings):
        nodes = DedicatedCluster(tmp_path, settings)
        request.node.clusters.append(nodes)
        nodes.join(1, 2)
        return nodes

    yield start
    for nodes in request.node.clusters:
        nodes.end()


@pytest.mark.parametrize("api", ["Metadata", "CreateTopics"])
def test_internal_topics_get_their_own_settings(one_broker, api):
    nodes = one_broker({"share.coordinator.state.topic.num.partitions": 3})
    for topic, policy in {OFFSETS: "compact", TRANSACTIONS: "compact", "__share_group_state": "delete"}.items():
        if api == "Metadata":
            nodes.request_metadata(topic)
        else:
            nodes.create(NewTopic(topic))
        nodes.wait_until(lambda topic=topic: nodes.isr_sizes(topic), f"{topic} exists")
        assert nodes.isr_sizes(topic) == [1, 1, 1]
        assert nodes.config(topic, "cleanup.policy") == policy


def test_explicit_factors_of_the_brokers_are_waited_for(one_broker):
    factors = ["offsets.topic.replication.factor", "transaction.state.log.replication.factor", "default.replication.factor"]
    nodes = one_broker({**dict.fromkeys(factors, 3), "num.partitions": 4})
    assert [nodes.find_coordinator(topic) for topic in INTERNAL] == [COORDINATOR_NOT_AVAILABLE] * 2
    for topic in (*INTERNAL, "orders"):
        nodes.request_metadata(topic)
        assert nodes.isr_sizes(topic) is None
    nodes.wait_for_log("or lower offsets.topic.replication.factor")

    nodes.join(3, 4)
    for topic in INTERNAL:
        nodes.wait_until(lambda topic=topic: nodes.find_coordinator(topic) == 0, f"{topic} has a coordinator")
        nodes.wait_for_isr_sizes(topic, [3] * 3)
    nodes.request_metadata("orders")
    nodes.wait_for_isr_sizes("orders", [3] * 4)
    # As in Kafka, CreateTopics uses the controller's defaults.
    nodes.create(NewTopic("manual"))
    nodes.wait_for_isr_sizes("manual", [1])


def test_internal_topics_grow_and_survive_their_first_broker(one_broker):
    nodes = one_broker({})
    nodes.request_metadata("orders")
    nodes.commit_in_transaction(7)
    nodes.join(3, 4)
    for topic in INTERNAL:
        nodes.wait_for_isr_sizes(topic, [3] * 3)
    nodes.wait_until(lambda: nodes.config(TRANSACTIONS, "min.insync.replicas") == "2", "the minimum ISR is raised")

    nodes.nodes[2].kill()
    for topic in INTERNAL:
        nodes.wait_for_isr_sizes(topic, [2] * 3)
    assert nodes.committed() == 7
    nodes.commit_in_transaction(8)
    assert nodes.committed() == 8


def test_internal_topics_with_one_partition_keep_working(one_broker):
    nodes = one_broker({})
    for topic in (*INTERNAL, "orders"):
        nodes.create(NewTopic(topic, 1, 1, config={"cleanup.policy": "delete"}))
        nodes.wait_for_isr_sizes(topic, [1])
    nodes.commit_in_transaction(7)
    nodes.nodes[2].stop()
    nodes.join(2)
    assert nodes.committed() == 7


def test_a_broker_warns_of_settings_that_the_controller_overrides(one_broker):
    nodes = one_broker({"min.insync.replicas": 2, "delete.topic.enable": "false"})
    nodes.wait_for_log("min.insync.replicas=2 has no effect: the cluster-wide value 1 overrides it")
    nodes.wait_for_log("delete.topic.enable=false takes effect only if it is set on the controllers")
