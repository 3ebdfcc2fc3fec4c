"""A tiered topic with one partition, small segments, and what was written to it."""

import itertools
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from Harness.apus_process import apus
from Harness.share_groups import ShareAdmin, id_text
from Harness.tiering import EARLIEST_LOCAL, LATEST, offset
from Harness.waiting import wait_until

SETTINGS = {
    "remote.log.manager.task.interval.ms": 100,
    "remote.storage.cache.bytes": 1 << 20,
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
}
CONFIG = {"remote.storage.enable": "true", "segment.bytes": 100_000, "local.retention.bytes": 1, "file.delete.delay.ms": 0}
NUMBERS = itertools.count()


class TieredTopic:
    def __init__(self, bootstrap, config=None, replicas=None, name=None):
        self.bootstrap, self.name = bootstrap, name or f"tiered-{next(NUMBERS)}"
        self.admin = ShareAdmin({"bootstrap.servers": bootstrap})
        placement = {"replica_assignment": [replicas]} if replicas else {}
        self.admin.create_topic(self.name, config={key: str(value) for key, value in (CONFIG | (config or {})).items()}, **placement)
        self.prefix = f"apus/topics/{id_text(self.admin.topic_id(self.name))}/"
        # Values by offset.
        self.written = {}

    def run(self, *arguments, **more):
        return apus(*arguments, "--bootstrap", self.bootstrap, **more)

    def configure(self, *pairs):
        self.run("topic", "alter", self.name, *(word for pair in pairs for word in ("--config", pair)))

    def producer(self, settings=None):
        return Producer({"bootstrap.servers": self.bootstrap, "batch.size": 8_000, "enable.idempotence": True, **(settings or {})})

    def write(self, count, producer=None, timestamps=None):
        """Records of 1 kB. Returns their offsets."""
        producer, reports = self.producer() if producer is None else producer, []
        for number in range(count):
            value = f"{next(NUMBERS):09} ".encode() * 100
            producer.produce(
                self.name, value, timestamp=timestamps[number] if timestamps else 0, on_delivery=lambda *report: reports.append(report)
            )
        assert producer.flush(60) == 0 and [error for error, _ in reports] == [None] * count
        self.written |= {record.offset(): record.value() for _, record in reports}
        return [record.offset() for _, record in reports]

    def consumer(self, start=OFFSET_BEGINNING, settings=None, also=()):
        consumer = Consumer(
            {
                "bootstrap.servers": self.bootstrap,
                "group.id": "g",
                "enable.auto.commit": False,
                "auto.offset.reset": "error",
                "check.crcs": True,
                **(settings or {}),
            }
        )
        consumer.assign([TopicPartition(name, 0, start) for name in (self.name, *also)])
        return consumer

    def read(self, start=OFFSET_BEGINNING, settings=None):
        """Up to the last record that was written."""
        consumer = self.consumer(start, settings)
        try:
            return take(consumer, max(self.written))
        finally:
            consumer.close()

    def wait_until_remote(self, *brokers):
        """Until only the active segment is local."""
        for broker in brokers:
            wait_until(
                lambda broker=broker: (
                    offset(broker, self.name, LATEST) > max(self.written)
                    and offset(broker, self.name, EARLIEST_LOCAL) > max(self.written) - 100
                ),
                f"{self.name} is remote",
                60,
            )

    def segments(self, bucket):
        return sorted(key for key in bucket.list(self.prefix) if key.endswith(".log.zst"))


def take(consumer, last):
    """Values by offset, up to that one."""
    values, deadline = {}, time.monotonic() + 60
    while last not in values:
        assert time.monotonic() < deadline, f"stuck after offset {max(values, default=None)}"
        if (record := consumer.poll(0.1)) is not None:
            assert record.error() is None and record.offset() not in values, record.error()
            values[record.offset()] = record.value()
    return values
