"""Default librdkafka clients on either side of a mirror."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from Harness.cluster import Cluster
from Harness.waiting import wait_until

SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0}


def site(directory, count=1, **settings):
    return Cluster(directory, count, SMALL | settings)


def client(cluster):
    return cluster.librdkafka() if hasattr(cluster, "librdkafka") else {"bootstrap.servers": cluster.bootstrap}


def create(cluster, topic, *configs, partitions=1):
    cluster.apus("topic", "create", topic, "--partitions", partitions, *(f"--config={each}" for each in configs))


def write(cluster, topic, values, partition=0):
    """One batch."""
    cluster.apus("produce", topic, "--partition", partition, input="".join(f"{value}\n" for value in values))


def consumer(cluster, group="none", **settings):
    return closing(Consumer(client(cluster) | {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"} | settings))


def ranges(cluster, topic):
    with consumer(cluster, **{"isolation.level": "read_uncommitted"}) as reader:
        count = len(reader.list_topics(topic, 30).topics[topic].partitions)
        return [reader.get_watermark_offsets(TopicPartition(topic, index), 30) for index in range(count)]


def read(cluster, topic, isolation="read_committed"):
    """Everything that a consumer sees of each record."""
    found, open_partitions = [], set(range(len(ranges(cluster, topic))))
    with consumer(
        cluster, **{"enable.partition.eof": True, "isolation.level": isolation, "check.crcs": True, "fetch.wait.max.ms": 10}
    ) as reader:
        reader.assign([TopicPartition(topic, index, -2) for index in open_partitions])
        while open_partitions:
            record = reader.poll(60)
            if record.error():
                assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
                open_partitions.discard(record.partition())
            else:
                found.append((record.partition(), record.offset(), record.timestamp(), record.key(), record.headers(), record.value()))
    return sorted(found)


def values(cluster, topic):
    return [record[-1].decode() for record in read(cluster, topic)]


def caught_up(mirror, topic):
    """The source is asked each time, because a transaction's markers are written after its producer has the response."""
    mirror.wait(topic, "endOffset", lambda: [end for _, end in ranges(mirror.source, topic)])
    mirror.wait(topic, "state", ["copying"] * len(ranges(mirror.source, topic)))
    wait_until(lambda: ranges(mirror.copy, topic) == ranges(mirror.source, topic), "the log start offsets follow", 30)


def assert_copied(mirror, topic):
    caught_up(mirror, topic)
    for isolation in "read_committed", "read_uncommitted":
        assert read(mirror.copy, topic, isolation) == read(mirror.source, topic, isolation)
    mirror.run("verify", topic)


def commit(cluster, group, topic, offset):
    with consumer(cluster, group) as reader:
        reader.commit(offsets=[TopicPartition(topic, 0, offset, "note", 77)], asynchronous=False)


def committed(cluster, group, topic):
    with consumer(cluster, group) as reader:
        return reader.committed([TopicPartition(topic, 0)], 30)[0]


def configs(cluster, topic):
    admin = AdminClient(client(cluster))
    (result,) = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return {name: entry.value for name, entry in result.result().items()}


def transactional(cluster, name):
    producer = Producer(client(cluster) | {"transactional.id": name, "compression.type": "lz4"})
    producer.init_transactions(60)
    return producer


def move_under_load(mirror, disturb):
    """An application with transactions and a `read_committed` group moves to the copy. Every committed record must be read once."""
    create(mirror.source, "orders", partitions=3)
    written, seen, numbers, stop = [], [], itertools.count(), threading.Event()

    def transact(producer):
        number = next(numbers)
        batch = [f"{number}-{index}" for index in range(30)]
        producer.begin_transaction()
        for index, value in enumerate(batch):
            producer.produce("orders", value, partition=index % 3)
        producer.flush()
        if number % 4 == 1:
            producer.abort_transaction()
        else:
            producer.commit_transaction()
            written.extend(batch)

    def load(producer):
        while not stop.wait(0.02):
            transact(producer)
        transact(producer)

    def consume(cluster, total):
        with consumer(cluster, "billing") as reader:
            reader.subscribe(["orders"])
            while len(seen) < total:
                seen.append(reader.poll(60).value().decode())
            reader.commit(asynchronous=False)
            assert total < len(written) or reader.poll(1) is None

    with ThreadPoolExecutor() as pool:
        running = pool.submit(load, transactional(mirror.source, "shop"))
        try:
            wait_until(lambda: len(written) > 300, "some history")
            mirror.create("orders")
            consume(mirror.source, 100)
            disturb()
            mirror.wait("orders", "state", ["copying"] * 3)
            refused = mirror.run("promote", "--idle", "3s", "--wait", "100ms", check=False)
            assert refused.returncode == 1 and "nothing was promoted" in refused.stderr
        finally:
            stop.set()
        running.result()
    consume(mirror.source, len(written) // 2)
    mirror.promote()
    assert read(mirror.copy, "orders", "read_uncommitted") == read(mirror.source, "orders", "read_uncommitted")
    producer = transactional(mirror.copy, "shop")
    for _ in range(4):
        transact(producer)
    consume(mirror.copy, len(written))
    assert sorted(seen) == sorted(written)
    mirror.run("verify")
