"""Configures share groups and finds the brokers that serve them, on Apus and on Kafka."""

import base64
import io
import struct
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

from confluent_kafka import KafkaException, TopicCollection
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from Harness.coordinators import FIND_COORDINATOR
from Harness.raw import Connection, header
from Harness.waiting import wait_until

STATE_TOPIC = "__share_group_state"
LEADER, SHARE_COORDINATOR, GROUP_COORDINATOR = ROLES = ("partition leader", "share coordinator", "group coordinator")
EARLIEST = {"share.auto.offset.reset": "earliest"}


def id_text(value: bytes) -> str:
    return base64.urlsafe_b64encode(value).decode().rstrip("=")


def compact_length(count: int) -> bytes:
    number, encoded = count + 1, b""
    while number > 0x7F:
        number, encoded = number >> 7, encoded + bytes([number & 0x7F | 0x80])
    return encoded + bytes([number])


def compact(text: str) -> bytes:
    return compact_length(len(text.encode())) + text.encode()


def flexible_header(key: int, version: int) -> bytes:
    return bytes(header(key, version)) + b"\0"


class Response(io.BytesIO):
    """Reads a flexible response without tagged fields, from after its throttle time."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection.receive()[1])
        self.seek(5)

    def numbers(self, layout: str) -> tuple[int, ...]:
        return struct.unpack(layout, self.read(struct.calcsize(layout)))

    def length(self) -> int:
        """Of a compact string or array. Null counts as empty."""
        number, shift = 0, 0
        while (byte := self.read(1)[0]) & 0x80:
            number, shift = number | (byte & 0x7F) << shift, shift + 7
        return max(0, (number | byte << shift) - 1)

    def skip(self, count: int) -> None:
        self.seek(count, io.SEEK_CUR)

    def error(self) -> int:
        """Reads an error code and its message."""
        (code,) = self.numbers(">h")
        self.skip(self.length())
        return code


class ShareAdmin:
    """`config` is librdkafka's. Finding a coordinator needs a plaintext listener."""

    def __init__(self, config: Mapping[str, object]) -> None:
        self.client = AdminClient({"log_level": 0, **config})

    def connect(self, node: int | None = None) -> Connection:
        brokers = self.client.list_topics(timeout=60).brokers
        broker = brokers[min(brokers) if node is None else node]
        return Connection(SimpleNamespace(host_port=(broker.host, broker.port)), timeout=60)

    def create_topic(self, topic: str, **options: object) -> None:
        """With one partition. `options` are those of `NewTopic`."""
        self.client.create_topics([NewTopic(topic, 1, **options)])[topic].result(60)
        self.describe(topic)

    def describe(self, topic: str) -> Any:
        """Waits until the first partition has a leader."""

        def attempt() -> Any:
            try:
                described = self.client.describe_topics(TopicCollection([topic]))[topic].result(60)
            except KafkaException:
                return None
            return described if described.partitions[0].leader else None

        return wait_until(attempt, f"{topic} has a leader")

    def topic_id(self, topic: str) -> bytes:
        value = self.describe(topic).topic_id
        return struct.pack(">qq", value.get_most_significant_bits(), value.get_least_significant_bits())

    def configure(self, group: str, settings: Mapping[str, object]) -> None:
        entries = [ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
        resource = ConfigResource(ResourceType.GROUP, group, incremental_configs=entries)
        self.client.incremental_alter_configs([resource])[resource].result(60)

    def node(self, role: str, group: str, topic: str) -> int:
        """The broker with one of the ROLES for the topic's first partition."""
        if role == LEADER:
            return int(self.describe(topic).partitions[0].leader.id)
        kind, key = (0, group) if role == GROUP_COORDINATOR else (2, f"{group}:{id_text(self.topic_id(topic))}:0")

        def attempt() -> list[int]:
            with self.connect() as connection:
                connection.send(flexible_header(FIND_COORDINATOR, 6) + bytes([kind]) + compact_length(1) + compact(key) + b"\0")
                response = Response(connection)
            response.length()
            response.skip(response.length())
            return [node for node in response.numbers(">i") if node >= 0]

        return wait_until(attempt, f"{group} has a {role}")[0]

    def place_group(self, prefix: str, topic: str, nodes: Mapping[str, int]) -> str:
        """Returns a group ID for which these brokers have these roles."""
        for group in (f"{prefix}-{number}" for number in range(1000)):
            if all(self.node(role, group, topic) == node for role, node in nodes.items()):
                return group
        raise AssertionError(f"no group of {topic} has the brokers {nodes}")
