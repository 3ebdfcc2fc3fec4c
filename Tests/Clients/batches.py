"""Record batches built by hand, with timestamps and LZ4 frames that client libraries do not produce."""

import struct

import lz4.frame
from kafka.record.util import calc_crc32c

from raw import Connection, produce_error, produce_v3

LZ4 = 3


def varint(number):
    """The zigzag encoding of a non-negative number."""
    number, encoded = number << 1, b""
    while number > 0x7F:
        number, encoded = number >> 7, encoded + bytes([number & 0x7F | 0x80])
    return encoded + bytes([number])


def batch(records, timestamp=-1, lz4_encoder=None):
    """A batch of (key, value) pairs."""
    body = b""
    for index, (key, value) in enumerate(records):
        record = b"\0\0" + varint(index) + varint(len(key)) + key + varint(len(value)) + value + b"\0"
        body += varint(len(record)) + record
    checked = struct.pack(">hiqqqhii", LZ4 if lz4_encoder else 0, len(records) - 1, timestamp, timestamp, -1, -1, -1, len(records))
    checked += lz4_encoder(body) if lz4_encoder else body
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, calc_crc32c(checked)) + checked


def produce(broker, topic, records):
    """Sends a batch to partition 0 and returns the error code."""
    with Connection(broker) as connection:
        connection.send(produce_v3(topic, records))
        return produce_error(connection.receive()[1])


def one_frame(data, **options):
    return lz4.frame.compress(data, block_linked=False, **options)


def linked_blocks(data):
    # The one-shot function would mark a single block as independent.
    with lz4.frame.LZ4FrameCompressor(block_linked=True) as compressor:
        return compressor.begin() + compressor.compress(data) + compressor.flush()


def two_frames(data):
    return one_frame(data[:10]) + one_frame(data[10:])
