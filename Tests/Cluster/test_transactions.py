"""Exactly once, as three client libraries do it: records are read, transformed and written in transactions, while brokers and applications
are killed, and a reader of committed records finds each of them once."""

import os
import random
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from Harness.coordinators import coordinator_partition
from processors import LIBRARIES
from test_groups import SETTINGS

PARTITIONS = 6

pytestmark = pytest.mark.serial


class Applications:
    """Processes that transform `source` into `target`. The first of them finds a transaction that its former life has left open."""

    def __init__(self, library, cluster, source, target, count):
        self.command = [sys.executable, str(Path(__file__).with_name("processors.py")), library, cluster.bootstrap, "group", source, target]
        self.errors = []
        self.processes = [None] * count
        doomed = subprocess.run([*self.command, "application-0", "--die-before-commit"], timeout=60)
        assert doomed.returncode == -signal.SIGKILL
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


def values_of(bootstrap, topic, until, timeout=60, isolation="read_committed"):
    """The values of the records, read until `until(values)`, and then to the end."""
    consumer = Consumer({
        "bootstrap.servers": bootstrap, "group.id": "reader", "isolation.level": isolation, "auto.offset.reset": "earliest",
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


def assert_each_once(nodes, sent, group):
    values = values_of(nodes.bootstrap, "target", lambda values: set(values) >= set(sent), timeout=90)
    again = {value: count for value, count in Counter(values).items() if count > 1}
    missing = set(sent) - set(values)
    assert not again and not missing, (len(sent), len(values), dict(list(again.items())[:5]), sorted(missing)[:5], group.errors[-5:])


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("library", LIBRARIES)
@pytest.mark.long_except("aiokafka-3")
def test_each_record_counts_once(cluster, applications, library, brokers):
    """While records flow, an application dies, the coordinator of its transactions, that of its group, or a partition's leader: each at
    least once, in a random order and at random moments. KILL_SEED repeats the choices of a run."""
    seed = int(os.environ.get("KILL_SEED", random.randrange(1 << 32)))
    print(f"KILL_SEED={seed}")
    chance = random.Random(seed)
    nodes = cluster(brokers, SETTINGS)
    for topic in ("source", "target"):
        nodes.apus("topic", "create", topic, "--partitions", PARTITIONS, "--replication-factor", min(3, brokers))
    nodes.wait_for_metadata()
    sent = []
    producer = Producer({"bootstrap.servers": nodes.bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0})

    def produce(count):
        for _ in range(count):
            producer.produce("source", str(len(sent)), partition=len(sent) % PARTITIONS)
            sent.append(str(len(sent)))
        producer.poll(0)

    def produce_for(seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            produce(2)
            time.sleep(0.01)

    produce(100)
    assert producer.flush(30) == 0
    # Two of a group share the partitions where the library tells the coordinator who of them commits (KIP-447).
    group = applications(library, nodes, "source", "target", 1 if library == "aiokafka" else 2)

    def check_with_more(count):
        produce(count)
        assert producer.flush(60) == 0
        assert_each_once(nodes, sent, group)

    check_with_more(0)
    victims = ["application"] * 4 + ["__transaction_state"] * 2 + ["__consumer_offsets", "target", "source"]
    chance.shuffle(victims)
    for victim in victims:
        # Mostly they have to work again first, or there is no transaction to lose, and a kill may hide that one hung. Else faults overlap.
        if chance.random() < 0.7:
            check_with_more(20)
        place = chance.randrange(len(group.processes))
        if victim == "application":
            produce_for(chance.uniform(0.1, 0.5))
            group.kill(place)
            group.start(place)
            continue
        leaders = nodes.partitions(victim)
        key = {"__transaction_state": f"application-{place}", "__consumer_offsets": "group"}.get(victim)
        partition = coordinator_partition(key, len(leaders)) if key else chance.randrange(PARTITIONS)
        node = nodes.nodes[leaders[partition]["leader"]]
        produce_for(chance.uniform(0.1, 0.5))
        node.kill()
        produce_for(chance.uniform(0, 0.7))
        node.start()
        nodes.wait_healthy()
    check_with_more(100)
    written = values_of(nodes.bootstrap, "target", lambda _: True, isolation="read_uncommitted")
    assert len(written) > len(sent), "nothing was aborted, so that any reader would have counted right"
