"""Helpers for tests that look at one node's log directories."""

import struct
import subprocess
from pathlib import Path

from kafka.record.default_records import DefaultRecordBatchBuilder

from kafka_cluster import APUS, KafkaCluster

EXPORT_REQUIRED = "__cluster_metadata-0/run-apus-migrate-export-first.cleaned"
SEALING = {"log.retention.ms": -1, "log.segment.bytes": 1 << 20, "segment.zstd.lag.ms": 0, "log.cleaner.backoff.ms": 200}


def stopped_kafka(directory, settings=None):
    """A cluster that starts as Apus on the directory of a stopped Kafka 4.2.1. Its topic `orders` has the records 1, 2 and 3."""
    cluster = KafkaCluster(directory, 1, SEALING | (settings or {}), program=APUS)
    data = cluster.nodes[1].data
    data.mkdir()
    subprocess.run(["tar", "-xf", Path(__file__).with_name("fixtures") / "kafka-4.2-log-dir.tar.gz", "-C", data], check=True)
    return cluster


def store_broker_configs(node, configs):
    """Appends unvalidated (broker, key, value) records to the metadata log of `stopped_kafka`. Each text has fewer than 127 bytes."""
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    for offset, config in enumerate(configs):
        fields = b"".join(bytes([len(text) + 1]) + text.encode() for text in config)
        builder.append(offset, 1000, None, b"\x01\x04\x00\x04" + fields + b"\x00", [])
    batch = builder.build()
    # The fixture's metadata log ends at offset 81, in epoch 1.
    struct.pack_into(">qii", batch, 0, 81, len(batch) - 12, 1)
    with (node.data / f"__cluster_metadata-0/{0:020}.log").open("ab") as log:
        log.write(batch)


def contents(*directories):
    """The bytes and modification time of everything in them."""
    paths = [path for directory in directories for path in (directory, *directory.rglob("*"))]
    return {path: (path.is_file() and path.read_bytes(), path.stat().st_mtime_ns) for path in paths}


def write(cluster, topic, count, label="v"):
    """Writes compressible values of about 10 kB, and returns them."""
    values = [f"{label}{number}-" + "x" * 10_000 for number in range(count)]
    cluster.apus("produce", topic, "--compression", "none", input="\n".join(values) + "\n")
    return values


def read(cluster, topic):
    return cluster.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.splitlines()
