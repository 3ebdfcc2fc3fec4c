"""The metadata that one broker has applied. Each broker applies a change at its own pace."""

import struct
from collections.abc import Callable
from typing import TypeVar

from kafka.protocol.metadata import MetadataResponse

from Harness.raw import Connection, header

METADATA, CREATE_TOPICS = 3, 19

Node = TypeVar("Node")
# The leader, replicas and ISR, by topic and partition.
Partitions = dict[tuple[str, int], tuple[int, list[int], list[int]]]


def metadata_view(node: Node, connect: Callable[[Node], Connection] = Connection) -> tuple[set[int], Partitions]:
    """The brokers and partitions that the node lists, once it has applied the changes that it has received."""
    with connect(node) as connection:
        # A broker applies its queued changes before it responds to a forwarded request. This one creates no topic.
        connection.send(header(CREATE_TOPICS, 2) + struct.pack(">ii?", 0, 10_000, True))
        connection.receive()
        connection.send(header(METADATA, 1) + struct.pack(">i", -1))
        response = MetadataResponse.decode(connection.receive()[1], version=1)
    partitions = {
        (topic.name, each.partition_index): (each.leader_id, each.replica_nodes, each.isr_nodes)
        for topic in response.topics
        for each in topic.partitions
    }
    return {each.node_id for each in response.brokers}, partitions
