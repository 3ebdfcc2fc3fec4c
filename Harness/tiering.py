"""Looks at a tiered partition from outside."""

import json
import struct
from pathlib import Path

from Harness.apus_process import Apus, apus
from Harness.raw import Connection
from Harness.share_groups import Response, compact, compact_length, flexible_header

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = range(-1, -7, -1)


def list_offset(broker: Apus, topic: str, timestamp: int, *, replica: int = -1, timeout_ms: int = 15_000) -> tuple[int, ...]:
    """ListOffsets for partition 0: the error code, timestamp, offset and leader epoch. With replica -2, a follower answers too."""
    partition = compact_length(1) + struct.pack(">iiq", 0, -1, timestamp) + b"\0"
    body = struct.pack(">ib", replica, 0) + compact_length(1) + compact(topic) + partition + b"\0" + struct.pack(">i", timeout_ms) + b"\0"
    with Connection(broker) as connection:
        connection.send(flexible_header(2, 11) + body)
        response = Response(connection)
    response.length()
    response.skip(response.length())
    response.length()
    return response.numbers(">ihqqi")[1:]


def offset(broker: Apus, topic: str, timestamp: int) -> int:
    """As this replica has it; -1 after an error."""
    return list_offset(broker, topic, timestamp, replica=-2)[2]


def reassign(broker: Apus, topic: str, replicas: list[int], *options: str) -> None:
    """Moves partition 0."""
    plan = Path(broker.data).parent / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]}))
    apus("cluster", "reassign", "apply", plan, *options, "--bootstrap", broker.address)
