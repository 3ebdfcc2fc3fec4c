"""Exactly once, as three client libraries do it: records are read, transformed and written in transactions, while brokers and applications
are killed, and a reader of committed records finds each of them once."""

import random
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from processors import LIBRARIES
from test_groups import SETTINGS, coordinator_partition

PARTITIONS = 6


class Applications:
    """Processes that transform `source` into `target`."""

    def __init__(self, library, cluster, source, target, count):
        self.command = [sys.executable, str(Path(__file__).with_name("processors.py")), library, cluster.bootstrap, "group", source, target]
        self.errors = []
        self.processes = [None] * count
        for number in range(count):
            self.start(number)

    def start(self, number):
        process = subprocess.Popen([*self.command, f"application-{number}"], stderr=subprocess.PIPE, text=True)
        threading.Thread(target=lambda: self.errors.extend(process.stderr), daemon=True).start()
        self.processes[number] = process

    def kill(self, number):
        self.processes[number].kill()
        self.processes[number].wait()

    def end(self):
        for number in range(len(self.processes)):
            self.kill(number)


@pytest.fixture
def applications():
    started = []

    def start(*arguments):
        started.append(Applications(*arguments))
        return started[-1]

    yield start
    for each in started:
        each.end()


def committed(bootstrap, topic, until, timeout=60):
    """The values of all committed records, read until `until(values)`, and then to the end."""
    consumer = Consumer({
        "bootstrap.servers": bootstrap, "group.id": "reader", "isolation.level": "read_committed", "auto.offset.reset": "earliest",
        "enable.partition.eof": True, "reconnect.backoff.max.ms": 200, "log_level": 0,
    })
    consumer.assign([TopicPartition(topic, number, 0) for number in range(PARTITIONS)])
    values, ended, deadline = [], set(), time.monotonic() + timeout
    while time.monotonic() < deadline and not (until(values) and len(ended) == PARTITIONS):
        for each in consumer.consume(500, 0.2):
            if each.error():
                ended.add(each.partition())
            else:
                values.append(each.value().decode())
                ended.discard(each.partition())
    consumer.close()
    return values


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("library", LIBRARIES)
def test_each_record_counts_once(cluster, applications, library, brokers):
    """For a while somebody dies every second: an application, the coordinator of its transactions, that of its group, or another broker."""
    nodes = cluster(brokers, SETTINGS)
    for topic in ("source", "target"):
        nodes.apus("topic", "create", topic, "--partitions", PARTITIONS, "--replication-factor", min(3, brokers))
    sent = []
    producer = Producer({"bootstrap.servers": nodes.bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0})

    def produce(count):
        for _ in range(count):
            producer.produce("source", str(len(sent)), partition=len(sent) % PARTITIONS)
            sent.append(str(len(sent)))
        producer.poll(0)

    # Two of a group share the partitions where the library tells the coordinator who of them commits (KIP-447).
    group = applications(library, nodes, "source", "target", 1 if library == "aiokafka" else 2)
    chance = random.Random(7)
    produce(100)
    assert producer.flush(30) == 0
    # They work before anybody dies.
    assert committed(nodes.bootstrap, "target", lambda values: len(values) >= 100)
    for number in range(8):
        produce(100)
        victim = "application" if number % 2 else ["__transaction_state", "__consumer_offsets", "target"][number // 2 % 3]
        if victim == "application":
            place = chance.randrange(len(group.processes))
            group.kill(place)
            group.start(place)
            time.sleep(1)
            continue
        leaders = nodes.partitions(victim)
        key = "application-0" if victim == "__transaction_state" else "group"
        partition = 0 if victim == "target" else coordinator_partition(key, len(leaders))
        node = nodes.nodes[leaders[partition]["leader"]]
        node.kill()
        time.sleep(0.7 if brokers > 1 else 0)
        node.start()
        nodes.wait_healthy()
    produce(100)
    assert producer.flush(60) == 0
    values = committed(nodes.bootstrap, "target", lambda values: set(values) >= set(sent), timeout=90)
    again = {value: count for value, count in Counter(values).items() if count > 1}
    missing = set(sent) - set(values)
    assert not again and not missing, (len(sent), len(values), dict(list(again.items())[:5]), sorted(missing)[:5], group.errors[-5:])
