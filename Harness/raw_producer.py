"""Writes to thousands of partitions with raw requests. A client library would need seconds of CPU time for that."""

import struct
import time
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.raw import Connection, header, string


class Fields:
    """Reads the fields of the next response in order."""

    def __init__(self, connection: Connection) -> None:
        self.body, self.place = connection.receive()[1], 0

    def take(self, form: str) -> tuple[Any, ...]:
        values = struct.unpack_from(form, self.body, self.place)
        self.place += struct.calcsize(form)
        return values

    def count(self) -> range:
        return range(self.take(">i")[0])

    def text(self) -> str:
        return str(self.take(f"{self.take('>h')[0]}s")[0], "utf-8")


def leaders(connection: Connection) -> Iterator[tuple[str, int, int]]:
    """The topic, number and leader of every partition, from Metadata v0."""
    connection.send(header(3, 0) + struct.pack(">i", 0))
    response = Fields(connection)
    for _ in response.count():
        response.take(">i"), response.text(), response.take(">i")
    for _ in response.count():
        response.take(">h")
        topic = response.text()
        for _ in response.count():
            _, partition, leader, replica_count = response.take(">hiii")
            response.take(f"{response.take(f'>{4 * replica_count}xi')[0] * 4}x")
            yield topic, partition, leader


def produce(topics: dict[str, list[int]]) -> bytes:
    """Produce v3 with one record for each partition."""
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1024)
    builder.append(0, None, None, b"record", [])
    batch = bytes(builder.build())
    parts = [header(0, 3), struct.pack(">hhii", -1, -1, 10_000, len(topics))]
    for topic, partitions in topics.items():
        parts += [string(topic), struct.pack(">i", len(partitions)), *(struct.pack(">ii", each, len(batch)) + batch for each in partitions)]
    return b"".join(parts)


def write_to_all(connections: dict[int, Connection], offsets: dict[tuple[str, int], int]) -> None:
    """Returns once each partition has accepted a record. `offsets` has the last acknowledged offset of each, which must not be reused."""
    left, deadline = set(offsets), time.monotonic() + 60
    while left:
        assert time.monotonic() < deadline, f"{len(left)} partitions accept no records, such as {min(left)}"
        led: dict[int, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
        for topic, partition, leader in leaders(next(iter(connections.values()))):
            if (topic, partition) in left and leader in connections:
                led[leader][topic].append(partition)
        for node, topics in led.items():
            connections[node].send(produce(topics))
        for response in (Fields(connections[node]) for node in led):
            for _ in response.count():
                topic = response.text()
                for partition, error, offset, _ in (response.take(">ihqq") for _ in response.count()):
                    if not error:
                        assert offset > offsets[topic, partition], f"{topic}-{partition} has lost offset {offset}"
                        offsets[topic, partition] = offset
                        left.remove((topic, partition))
