"""A topic with a share group, and confluent-kafka's share consumers as its workers."""

import time
from contextlib import ExitStack

from confluent_kafka import AcknowledgeType, Consumer, KafkaError, Producer, ShareConsumer, TopicPartition

from Harness.raw import Connection
from Harness.share_groups import EARLIEST, ShareAdmin
from Harness.waiting import wait_until
from Tests.Differential import codec

ACCEPT, RELEASE, REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT
EXPLICIT = {"share.acknowledgement.mode": "explicit"}
FEW_PARTITIONS = {"offsets.topic.num.partitions": 3, "share.coordinator.state.topic.num.partitions": 3}


class Queue(ExitStack):
    """The topic and the group are both called `name`. `server` is a node or a cluster. Leaving the `with` closes the workers."""

    def __init__(self, server, name, group_configs=None, topic_configs=None):
        super().__init__()
        self.topic = self.group = name
        self.nodes = list(server.nodes.values()) if hasattr(server, "nodes") else [server]
        self.connect = getattr(server, "connect", Connection)
        plain = {"bootstrap.servers": ",".join(node.address for node in self.nodes)}
        self.config = server.librdkafka() if hasattr(server, "librdkafka") else plain
        self.admin = ShareAdmin(self.config)
        self.admin.configure(self.group, EARLIEST | (group_configs or {}))
        self.admin.create_topic(self.topic, config=topic_configs or {})

    def write(self, values, batch_records=10, key=lambda value: None, **fields):
        producer, errors = Producer(self.config | {"batch.num.messages": batch_records, "enable.idempotence": True}), []
        producer.list_topics(self.topic, 60)
        for value in values:
            producer.produce(self.topic, str(value), key(value), on_delivery=lambda error, _: errors.append(error), **fields)
        assert producer.flush(60) == 0 and not any(errors), errors

    def worker(self, settings=None):
        consumer = self.enter_context(ShareConsumer(self.config | {"group.id": self.group} | (settings or {})))
        consumer.subscribe([self.topic])
        return consumer

    def offsets(self):
        """The first partition's entry of DescribeShareGroupOffsets, or {} if no running broker has one."""
        groups = [{"GroupId": self.group, "Topics": [{"TopicName": self.topic, "Partitions": [0]}]}]
        for node in (each for each in self.nodes if each.process.poll() is None):
            with self.connect(node) as connection:
                connection.send(codec.encode_request("DescribeShareGroupOffsets", 1, {"Groups": groups}, "test"))
                (group,) = codec.decode_response("DescribeShareGroupOffsets", 1, connection.receive()[1])["Groups"]
            if group["ErrorCode"] == "NONE" and (partition := group["Topics"][0]["Partitions"][0])["ErrorCode"] == "NONE":
                return partition
        return {}

    def wait_for_lag(self, lag):
        try:
            wait_until(lambda: self.offsets().get("Lag") == lag, f"a lag of {lag}", 60)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.offsets()}") from None

    def read(self, topic):
        """The records of a topic's first partition, through an ordinary consumer."""
        with Consumer(self.config | {"group.id": "reader", "enable.partition.eof": True, "enable.auto.commit": False}) as consumer:
            consumer.assign([TopicPartition(topic, 0, 0)])
            records = []
            while not (message := consumer.poll(60)).error():
                records.append(message)
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            return records


def confirm(worker):
    results = worker.commit_sync()
    assert results and not any(results.values()), results


def take(worker, count, decide=None):
    """Returns at least `count` deliveries, with confirmed acknowledgements. An EXPLICIT worker needs `decide(message)`."""
    taken, deadline = [], time.monotonic() + 60
    while len(taken) < count:
        assert time.monotonic() < deadline, f"only {len(taken)} of {count} deliveries: {deliveries(taken)}"
        if messages := list(worker.poll(0.1)):
            for message in messages:
                assert not message.error(), message.error()
                if decide:
                    worker.acknowledge(message, decide(message))
            confirm(worker)
            taken += messages
    return taken


def finish_all_but(queue, count, is_left):
    """Takes the whole queue of `count` records in one poll. Releases the offsets that `is_left`, and accepts or rejects the others."""
    def decide(message):
        return RELEASE if is_left(message.offset()) else REJECT if message.offset() % 5 == 0 else ACCEPT

    with queue.worker(EXPLICIT) as worker:
        return deliveries(take(worker, count, decide))


def deliveries(messages):
    return sorted((each.offset(), each.delivery_count()) for each in messages)


def values(messages):
    return [each.value().decode() for each in messages]
