"""Clients that write to every partition all the time, and remember what became of each record."""

import bisect
import json
import threading
import time
from array import array
from collections import Counter
from datetime import datetime, timezone

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

from Harness.python_client import PythonClient

# What users set. `default` is librdkafka's own but for acks=all, which is its default as well. `idempotent` adds what makes each record be
# there once and in order. `tuned` does not wait long before it tries again: librdkafka's own waits are 100 ms before a retry, and 100 ms and
# up before it connects again. Nor does it wait for a minute for the answer of a node that has gone without a word: no broker can tell it,
# and it looks for requests that are overdue once a second only. By then it should know who leads instead: it asks four times a second.
CLIENTS: dict[str, dict[str, object]] = {
    "default": {"acks": "all"},
    "idempotent": {"acks": "all", "enable.idempotence": True},
    "tuned": {
        "acks": "all", "enable.idempotence": True, "linger.ms": 0, "retry.backoff.ms": 5, "retry.backoff.max.ms": 50,
        "reconnect.backoff.ms": 5, "reconnect.backoff.max.ms": 50, "topic.metadata.refresh.fast.interval.ms": 20,
        "socket.timeout.ms": 300, "topic.metadata.refresh.interval.ms": 250,
    },
}
# The same of kafka-python, by its own names. After a cut it asks the node that is gone who leads, since no request waits there, and by
# default tries for 10 s and more to connect, again and again.
PYTHON_CLIENTS = {
    "python": {"acks": "all", "enable_idempotence": True, "retry_backoff_ms": 20},
    "python-tuned": {
        "acks": "all", "enable_idempotence": True, "retry_backoff_ms": 5, "reconnect_backoff_ms": 5, "reconnect_backoff_max_ms": 50,
        "request_timeout_ms": 300, "metadata_max_age_ms": 250,
        "socket_connection_setup_timeout_ms": 200, "socket_connection_setup_timeout_max_ms": 200,
    },
}

INTERVAL = 0.005
STATISTICS_MS = 200


class Client:
    """A producer, for one partition or several."""

    def __init__(self, bootstrap, settings):
        # None where nobody counts.
        self.resent = 0 if settings.get("statistics.interval.ms", STATISTICS_MS) else None
        self.producer = Producer({
            "bootstrap.servers": bootstrap, "message.timeout.ms": 120_000, "statistics.interval.ms": STATISTICS_MS, "stats_cb": self.statistics,
            "error_cb": lambda error: None, "log_level": 0, **settings,
        })

    def statistics(self, text):
        # `txretries` does not count what is produced again: it goes back to the partition's queue.
        partitions = [each for topic in json.loads(text)["topics"].values() for each in topic["partitions"].values() if each["partition"] >= 0]
        # Right when nothing is under way.
        self.resent = sum(each["txmsgs"] - each["msgs"] for each in partitions)

    def send(self, topic, partition, value, acknowledged, refused):
        """`acknowledged` is given a moment and an offset, `refused` words."""
        sent = time.monotonic()

        def delivered(error, message):
            if error is not None:
                return refused(str(error))
            # The library's own measure: this runs when somebody polls, which may be later. It has no offset for a record whose answer was
            # lost, and which it knows to be there from the answer to a later one.
            acknowledged(sent + message.latency(), -1 if message.offset() is None else message.offset())

        try:
            self.producer.produce(topic, value, partition=partition, on_delivery=delivered)
        except BufferError:
            refused("the client's queue is full")

    def poll(self):
        self.producer.poll(0)

    def close(self, timeout):
        """Waits for what is open. Returns how much of it has no fate in the end."""
        return self.producer.flush(timeout)


class Partition:
    """What a client wrote to one partition."""

    def __init__(self, client, topic, number):
        self.client, self.topic, self.number = client, topic, number
        # By the record's number.
        self.sent = array("d")
        # When it was acknowledged; 0: not yet.
        self.acknowledged = array("d")
        self.offsets = array("q")
        self.errors = []

    def send(self):
        number = len(self.sent)
        self.acknowledged.append(0)
        self.offsets.append(-1)
        # Last: other threads go by its length.
        self.sent.append(time.monotonic())

        def acknowledged(moment, offset):
            self.offsets[number] = offset
            self.acknowledged[number] = moment

        self.client.send(
            self.topic, self.number, b"%d" % number, acknowledged, lambda error: self.errors.append((number, error)))

    def recovered_since(self, moment):
        """Whether a record that was sent after `moment` has been acknowledged."""
        for number in range(len(self.sent) - 1, -1, -1):
            if self.sent[number] <= moment:
                return False
            if self.acknowledged[number] > 0:
                return True
        return False

    def open(self):
        """Whether there are records whose fate is not known."""
        refused = {number for number, _ in self.errors}
        # What was sent long before was answered long before: message.timeout.ms is twice this.
        first = bisect.bisect_left(self.sent, time.monotonic() - 60)
        return any(self.acknowledged[number] == 0 and number not in refused for number in range(first, len(self.sent)))

    def longest_gap(self, begin, end):
        """The longest time within [begin, end] in which nothing was acknowledged, in seconds. A gap counts whole that is only partly in it."""
        # What was sent long before was answered long before: message.timeout.ms is twice this.
        first = bisect.bisect_left(self.sent, begin - 60)
        moments = sorted(moment for moment in self.acknowledged[first:] if moment > 0)
        longest, before = 0.0, None
        for moment in moments:
            if before is not None and moment > begin and before < end:
                longest = max(longest, moment - before)
            before = moment
        # Nothing more came: it lasts until now.
        if before is None or before < end:
            longest = max(longest, end - (before if before is not None else begin))
        return longest


class Probe:
    """One thread writes a record to each partition every 5 ms, by one client for all of them or by several."""

    def __init__(self, bootstrap, topic, numbers, settings, clients=1, interval=INTERVAL):
        """numbers: the partitions that are written to. settings: of CLIENTS, or of PYTHON_CLIENTS."""
        make = PythonClient if "enable_idempotence" in settings else Client
        self.clients = [make(bootstrap, settings) for _ in range(clients)]
        self.interval = interval
        self.partitions = {number: Partition(self.clients[at % clients], topic, number) for at, number in enumerate(numbers)}
        self.late = 0
        self.stopping = threading.Event()
        self.holding = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def start(self, timeout=60):
        self.thread.start()
        began = time.monotonic()
        while not all(each.recovered_since(began) for each in self.partitions.values()):
            if time.monotonic() - began > timeout:
                raise RuntimeError(f"nothing was acknowledged within {timeout} s: {self.errors()[:3]}")
            time.sleep(0.05)
        return self

    def run(self):
        due = time.monotonic()
        while not self.stopping.is_set():
            if not self.holding.is_set():
                for each in self.partitions.values():
                    each.send()
            for client in self.clients:
                client.poll()
            due += self.interval
            wait = due - time.monotonic()
            if wait > 0:
                time.sleep(wait)
            else:
                # The machine had no time for us. A burst to make up for it would say nothing.
                self.late += 1
                due = time.monotonic()

    def wait_recovered(self, moment, partitions=None, timeout=90):
        """Waits until every partition has acknowledged something sent after `moment`."""
        deadline = time.monotonic() + timeout
        left = list(partitions if partitions is not None else self.partitions)
        while left:
            left = [number for number in left if not self.partitions[number].recovered_since(moment)]
            if left and time.monotonic() > deadline:
                raise AssertionError(f"partitions {left} did not come back within {timeout} s")
            if left:
                time.sleep(0.01)

    def resent(self, timeout=90):
        """How often a record was sent again so far; None if the clients do not count. Nothing is written for a moment, as the clients' counters agree only then.

        That is more than what was refused or went unanswered: when a partition moves, librdkafka takes back what waits to be sent.
        """
        self.holding.set()
        deadline = time.monotonic() + timeout
        # A tick may be under way.
        time.sleep(self.interval * 4)
        while any(each.open() for each in self.partitions.values()):
            if time.monotonic() > deadline:
                raise AssertionError(f"records are neither acknowledged nor refused after {timeout} s")
            time.sleep(0.01)
        time.sleep(2.5 * STATISTICS_MS / 1000)
        count = None if any(each.resent is None for each in self.clients) else sum(each.resent for each in self.clients)
        self.holding.clear()
        # A probe that was stopped writes nothing more.
        if not self.stopping.is_set():
            self.wait_recovered(time.monotonic())
        return count

    def errors(self):
        return [(each.number, *error) for each in self.partitions.values() for error in each.errors]

    def stop(self):
        self.stopping.set()
        self.thread.join(30)
        for client in self.clients:
            left = client.close(120)
            if left:
                raise AssertionError(f"{left} records were neither acknowledged nor refused")


def read_all(bootstrap, topic, partition, timeout=60, security=None):
    """The records of a partition, committed ones, as (offset, number)."""
    consumer = Consumer({
        "bootstrap.servers": bootstrap, "group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True,
        "auto.offset.reset": "error", "log_level": 0, **(security or {}),
    })
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    records, deadline = [], time.monotonic() + timeout
    try:
        while True:
            for message in consumer.consume(10_000, 0.05):
                if message.error() is None:
                    records.append((message.offset(), int(message.value())))
                elif message.error().code() == -191:  # the end of the partition
                    return records
                elif not message.error().retriable() and message.error().fatal():
                    raise KafkaException(message.error())
                deadline = time.monotonic() + timeout
            if time.monotonic() > deadline:
                raise AssertionError(f"partition {partition}: nothing within {timeout} s after {len(records)} records")
    finally:
        consumer.close()


def check(probe, bootstrap, topic, once, security=None):
    """Holds what the cluster has against what it acknowledged. Returns counts; raises with all violations if there is one.

    once: the clients were idempotent, so that every record is there once and in the order in which it was sent.
    """
    totals = {"sent": 0, "acknowledged": 0, "stored": 0, "duplicates": 0, "failed": 0, "reordered": 0}
    violations = []
    for each in probe.partitions.values():
        records = read_all(bootstrap, topic, each.number, security=security)
        violations += [f"partition {each.number}: {violation}" for violation in violations_of(each, records, once)]
        numbers = [number for _, number in records]
        first_seen = list(dict.fromkeys(numbers))
        totals["sent"] += len(each.sent)
        totals["acknowledged"] += sum(1 for moment in each.acknowledged if moment > 0)
        totals["stored"] += len(numbers)
        totals["duplicates"] += len(numbers) - len(first_seen)
        totals["failed"] += len(each.errors)
        totals["reordered"] += reordered(first_seen)
    assert not violations, "\n".join(violations)
    return totals


def reordered(numbers):
    return sum(1 for before, after in zip(numbers, numbers[1:]) if after < before)


def violations_of(client, records, once):
    """What the log of a partition, as (offset, number), has of its client's records and must not have, in words."""
    at = dict(records)
    numbers = [number for _, number in records]
    stored = set(numbers)
    acknowledged = [number for number, moment in enumerate(client.acknowledged) if moment > 0]
    lost = [number for number in acknowledged if number not in stored]
    if lost:
        yield f"{len(lost)} acknowledged records are lost, such as {lost[:5]}"
    # The offset of a duplicate is not told when the first answer was lost.
    elsewhere = [number for number in acknowledged if client.offsets[number] >= 0 and at.get(client.offsets[number]) != number]
    for number in elsewhere[:5]:
        offset = client.offsets[number]
        yield f"record {number} was acknowledged at {offset}, where {at.get(offset)} is"
    offsets = [offset for offset, _ in records]
    if offsets != sorted(set(offsets)):
        yield "the consumer saw offsets twice or out of order"
    if not once:
        return
    twice = sorted(number for number, count in Counter(numbers).items() if count > 1)
    if twice:
        yield f"{len(twice)} records are there twice"
    began = time.time() - time.monotonic()
    for number in twice[:10]:
        sent, moment = (datetime.fromtimestamp(began + each, timezone.utc).isoformat() if each > 0 else "never"
                        for each in (client.sent[number], client.acknowledged[number]))
        yield (f"record {number} is at {[offset for offset, found in records if found == number]}; sent {sent}, "
               f"acknowledged {moment} at {client.offsets[number]}")
    count = reordered(list(dict.fromkeys(numbers)))
    if count:
        yield f"records are out of order in {count} places"
