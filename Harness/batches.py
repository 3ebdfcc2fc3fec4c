"""Record batches built by hand, with timestamps and LZ4 frames that client libraries do not produce."""

import struct
from collections.abc import Callable, Sequence

import lz4.frame
from kafka.record.util import calc_crc32c

from Harness.apus_process import Apus
from Harness.raw import Connection, produce_error, produce_v3

LZ4 = 3


def varint(number: int) -> bytes:
    """The zigzag encoding of a non-negative number."""
    number, encoded = number << 1, b""
    while number > 0x7F:
        number, encoded = number >> 7, encoded + bytes([number & 0x7F | 0x80])
    return encoded + bytes([number])


def batch(records: Sequence[tuple[bytes, bytes]], timestamp: int = -1, lz4_encoder: Callable[[bytes], bytes] | None = None) -> bytes:
    """A batch of (key, value) pairs."""
    body = b""
    for index, (key, value) in enumerate(records):
        record = b"\0\0" + varint(index) + varint(len(key)) + key + varint(len(value)) + value + b"\0"
        body += varint(len(record)) + record
    checked = struct.pack(">hiqqqhii", LZ4 if lz4_encoder else 0, len(records) - 1, timestamp, timestamp, -1, -1, -1, len(records))
    checked += lz4_encoder(body) if lz4_encoder else body
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, calc_crc32c(checked)) + checked


def produce(broker: Apus, topic: str, records: bytes) -> int:
    """Sends a batch to partition 0 and returns the error code."""
    with Connection(broker) as connection:
        connection.send(produce_v3(topic, records))
        return int(produce_error(connection.receive()[1]))


def one_frame(data: bytes, **options: object) -> bytes:
    return bytes(lz4.frame.compress(data, block_linked=False, **options))


def linked_blocks(data: bytes) -> bytes:
    # The one-shot function would mark a single block as independent.
    with lz4.frame.LZ4FrameCompressor(block_linked=True) as compressor:
        return b"".join([compressor.begin(), compressor.compress(data), compressor.flush()])


def two_frames(data: bytes) -> bytes:
    return one_frame(data[:10]) + one_frame(data[10:])
