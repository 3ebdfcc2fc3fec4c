"""Measures Avro decoding against confluent-kafka with fastavro, and lookups by ID in a small and a large registry."""

import argparse
import http.client
import json
import random
import statistics
import subprocess
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

from Benchmarks import conditions
from Harness.apus_process import BINARY
from Harness.cluster import Cluster
from Harness.registry import with_registry

FIELDS: dict[str, tuple[Any, Any]] = {
    "id": ("long", 0),
    "customer": ("string", "customer-123456"),
    "placed": ({"type": "long", "logicalType": "timestamp-millis"}, "2026-01-02T03:04:05.678Z"),
    "price": ({"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2}, 1234.56),
    "weight": ("double", 2.375),
    "note": (["null", "string"], "leave it at the door"),
    "tags": ({"type": "array", "items": "string"}, ["gift", "express"]),
}


def schema(name: str) -> str:
    return json.dumps({"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, (kind, _) in FIELDS.items()]})


def fill(cluster: Any, count: int) -> None:
    """Writes the records that a registry with this many schemas has."""
    keys = [{"subject": f"t{number}-value", "version": 1} for number in range(1, count + 1)]
    lines = (
        json.dumps({"key": {"keytype": "SCHEMA", **key, "magic": 1}, "payload": {**key, "id": number, "schema": schema(f"R{number}")}})
        for number, key in enumerate(keys, 1)
    )
    cluster.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    cluster.apus("produce", "_schemas", "--json", input="\n".join(lines))


def lookup(cluster: Any, count: int, repeats: int = 5_000) -> float:
    """Microseconds for a random ID."""
    with closing(http.client.HTTPConnection(cluster.registry.removeprefix("http://"))) as connection:
        began = time.monotonic()
        for number in random.choices(range(1, count + 1), k=repeats):
            connection.request("GET", f"/schemas/ids/{number}")
            assert f"R{number}\\".encode() in connection.getresponse().read()
        return (time.monotonic() - began) / repeats * 1e6


def apus_rate(cluster: Any, count: int) -> float:
    began = time.monotonic()
    command = f"consume t1 --from-beginning --count {count} --bootstrap {cluster.bootstrap} --schema-registry {cluster.registry}"
    output = subprocess.run([BINARY, *command.split()], capture_output=True, check=True).stdout
    seconds = time.monotonic() - began
    assert output.count(b'"price":1234.56') == count
    return count / seconds


def python_rate(cluster: Any, count: int) -> float:
    """Counts only the time in the deserializer, and writes no JSON."""
    decode, context = AvroDeserializer(SchemaRegistryClient({"url": cluster.registry})), SerializationContext("t1", MessageField.VALUE)
    with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g", "enable.auto.commit": False})) as consumer:
        consumer.assign([TopicPartition("t1", 0, 0)])
        left, seconds = count, 0.0
        while left:
            records, began = consumer.consume(min(left, 10_000), 1), time.monotonic()
            left -= sum(bool(decode(record.value(), context)) for record in records)
            seconds += time.monotonic() - began
    return count / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each kind, in turns")
    parser.add_argument("--records", type=int, default=300_000, help="to decode")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    parser.add_argument("--output", type=Path, default=conditions.RESULTS / "schemas.md", help="the report")
    options = parser.parse_args()
    if min(options.rounds, options.records) <= 0:
        parser.error("--rounds and --records must be positive")
    root = conditions.data_root(options.directory, needs_disk=True)
    with (
        tempfile.TemporaryDirectory(dir=root) as directory,
        with_registry(Cluster(f"{directory}/small", 1)) as small,
        with_registry(Cluster(f"{directory}/large", 1)) as large,
    ):
        fill(small, 100)
        fill(large, 100_000)
        large.end()
        loading = lookup(large.start(), 100_000, 1) / 1e6
        value = {key: example for key, (_, example) in FIELDS.items()}
        small.apus("topic", "create", "t1", "--partitions", 1)
        text = "\n".join(json.dumps(value | {"id": number}) for number in range(options.records))
        small.apus("produce", "t1", "--schema-registry", small.registry, input=text)
        results = [
            (apus_rate(small, options.records), python_rate(small, options.records), lookup(small, 100), lookup(large, 100_000))
            for _ in range(options.rounds)
        ]
    titles = ["Records/s, `apus consume` from start to exit", "Records/s, confluent-kafka's deserializer alone"]
    titles += [f"Microseconds for a lookup among {count} schemas" for count in ("100", "100,000")]
    lines = ["| Measure | Median | Range |", "|---|---|---|"]
    for title, *values in zip(titles, *results, strict=True):
        lines.append(f"| {title} | {statistics.median(values):,.0f} | {min(values):,.0f}-{max(values):,.0f} |")
    lines += ["", f"After a restart with 100,000 schemas, the first lookup took {loading:.1f} s."]
    print("\n".join(lines))
    options.output.write_text("\n".join(conditions.header("Schemas", conditions.own_command(), root) + lines) + "\n")


if __name__ == "__main__":
    main()
