"""The fixed requests. Each case has its own topic, which node 1 leads, and its own connections."""

import random
import struct
from dataclasses import dataclass
from functools import cache
from typing import Literal

from kafka.record.util import calc_crc32c

from Harness.batches import LZ4, one_frame, varint
from Harness.raw import header

BATCH = 500
TIMESTAMP, WAIT_MS = 1_700_000_000_000, 100_000


@dataclass(frozen=True)
class Case:
    name: str
    # `fetch` reads a stored batch. `tail` is a fetch that waits, and the produce request that completes it.
    kind: Literal["produce", "replicate", "fetch", "tail"]
    records: int
    is_idempotent_lz4: bool = False
    topic_configs: tuple[str, ...] = ()

    @property
    def rows(self) -> list[str]:
        """One for each broker that takes part."""
        return [f"{self.name}-leader", f"{self.name}-follower"] if self.kind == "replicate" else [self.name]


CASES = (
    Case("produce-record", "produce", 1),
    Case("produce-batch", "produce", BATCH),
    Case("produce-batch-validated", "produce", BATCH, topic_configs=("value.schema.validation=true",)),
    Case("produce-batch-idempotent-lz4", "produce", BATCH, is_idempotent_lz4=True),
    Case("replicate-record", "replicate", 1),
    Case("replicate-batch", "replicate", BATCH),
    Case("fetch-record", "fetch", 1),
    Case("fetch-batch", "fetch", BATCH),
    Case("tail-record", "tail", 1),
)


def compact(data: bytes) -> bytes:
    size, prefix = len(data) + 1, b""
    while size > 0x7F:
        size, prefix = size >> 7, prefix + bytes([size & 0x7F | 0x80])
    return prefix + bytes([size]) + data


@cache
def records(count: int) -> bytes:
    """Values of 100 bytes, which begin with schema ID 1."""
    generator, body = random.Random(0), b""
    for index in range(count):
        record = b"\0\0" + varint(index) + b"\1" + varint(100) + b"\0\0\0\0\1" + generator.randbytes(19) * 5 + b"\0"
        body += varint(len(record)) + record
    return body


@cache
def batch(count: int, sequence: int | None) -> bytes:
    """With a sequence number, it is idempotent and compressed."""
    codec, producer = (0, (-1, -1, -1)) if sequence is None else (LZ4, (1, 0, sequence))
    checked = struct.pack(">hiqqqhii", codec, count - 1, TIMESTAMP, TIMESTAMP, *producer, count)
    checked += one_frame(records(count)) if codec else records(count)
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, calc_crc32c(checked)) + checked


def produce_request(topic: str, case: Case, offset: int) -> bytes:
    """Produce v9 with acks=all."""
    partition = bytes(4) + compact(batch(case.records, offset if case.is_idempotent_lz4 else None))
    return bytes(header(0, 9)) + b"\0\0" + struct.pack(">hi", -1, WAIT_MS) + b"\2" + compact(topic.encode()) + b"\2" + partition + bytes(3)


def produce_error(topic: str, response: bytes) -> int:
    return int.from_bytes(response.partition(topic.encode())[2][5:7], signed=True)


def fetch_request(topic: str, offset: int) -> bytes:
    """Fetch v12 without a session."""
    head = bytes(header(1, 12)) + b"\0" + struct.pack(">iiiibii", -1, WAIT_MS, 1, 50 << 20, 0, 0, -1)
    return head + b"\2" + compact(topic.encode()) + b"\2" + struct.pack(">iiqiqi", 0, -1, offset, -1, -1, 1 << 20) + b"\0\0\1\1\0"
