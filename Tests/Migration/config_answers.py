"""Which config values Kafka 4.2 accepts. With KAFKA_HOME set, this script records its answers in the fixture:

.build/venv/bin/python Tests/Migration/config_answers.py
"""

import json
import struct
import tempfile
from pathlib import Path

from Harness.raw import Connection, header, string
from kafka_cluster import KAFKA
from log_files import stopped_kafka

FIXTURE = Path(__file__).with_name("fixtures") / "kafka-4.2.1-config-answers.jsonl"
# The resource type and name of each scope.
SCOPES = {"default": (4, ""), "broker": (4, "1"), "topic": (2, "orders"), "group": (32, "readers")}
NUMBERS = ["-3", "-2", "-1", "0", "1", "2", "4", "7", "17", "21", "5000", "50000", "1048576", "2147483647", "2147483648", "0x10", "1.0"]
FRACTIONS = ["-1", "0", "0.5", "0.5f", "2", "1e-1", "inf", "Infinity", "0x1", "0x1p-1"]
TEXTS = ["", "true", "1", "no.such.Class", "delete", "compact,compact", "delete,", "*", "0:1,", "gzip", "none", "os"]
OVERRIDES = ["a:1", "a:1,", ",a:1", "a:1,,b:2", " ", "a b:1", "[::1]:1", "::1:1", "a:2147483648", "a:-1", "ä:1"]
MORE = {
    "max.connections.per.ip.overrides": OVERRIDES,
    "metric.reporters": ["org.apache.kafka.common.metrics.JmxReporter", "org.apache.kafka.common.metrics.JmxReporter,"],
    "sasl.enabled.mechanisms": ["PLAIN", "PLAIN,"],
    "ssl.enabled.protocols": ["TLSv1.3", "TLSv1.3,"],
}
# DescribeConfigs does not list these. Each has the type code of its values.
UNLISTED = {
    "default": {"listener.name.plaintext.num.network.threads": 3, "listener.name.plaintext.max.connections": 3},
    "broker": {
        "listener.name.plaintext.num.network.threads": 3,
        "listener.name.plaintext.max.connection.creation.rate": 3,
        "listener.name.other.ssl.cipher.suites": 7,
        "listener.name.other.num.io.threads": 3,
        "listener.name.other.log.segment.bytes": 3,
        "leader.replication.throttled.rate": 5,
        "replica.alter.log.dirs.io.max.bytes.per.second": 5,
    },
    "topic": {
        "internal.segment.bytes": 3,
        "message.downconversion.enable": 1,
        "message.format.version": 2,
        "message.timestamp.difference.max.ms": 5,
    },
    "group": {},
}


def accepts(connection, scope, key, value):
    """Validates the change with IncrementalAlterConfigs, without applying it."""
    kind, name = SCOPES[scope]
    change = struct.pack(">i", 1) + string(key) + b"\x00" + struct.pack(">h", len(value.encode())) + value.encode()
    connection.send(header(44, 0) + struct.pack(">ib", 1, kind) + string(name) + change + b"\x01")
    error = struct.unpack_from(">h", connection.receive()[1], 8)[0]
    assert error in (-1, 0, 40, 42), f"{scope} {key}={value}: error {error}"
    return error == 0


def alterable_keys(connection, scope):
    """The type code of each key that DescribeConfigs v3 lists as writable."""
    kind, name = SCOPES["broker" if scope == "default" else scope]
    connection.send(header(32, 3) + struct.pack(">ib", 1, kind) + string(name) + struct.pack(">i??", -1, False, False))
    body, position = connection.receive()[1], 10

    def take(layout):
        nonlocal position
        position += struct.calcsize(layout)
        return struct.unpack_from(layout, body, position - struct.calcsize(layout))

    def text():
        return take(f"{max(take('>h')[0], 0)}s")[0].decode()

    text(), take(">b"), text()
    entries = [(text(), text(), *take(">?b?ib"), text()) for _ in range(take(">i")[0])]
    return {key: type_code for key, _, is_read_only, _, _, _, type_code, _ in entries if not is_read_only}


def values_for(key, type_code):
    return {1: ["true", "TRUE", "1", ""], 3: NUMBERS, 4: NUMBERS, 5: NUMBERS, 6: FRACTIONS}.get(type_code, TEXTS) + MORE.get(key, [])


def recorded():
    return [json.loads(line) for line in FIXTURE.read_text().splitlines()]


def record(directory):
    """Tries the keys of both programs on Kafka."""
    with stopped_kafka(directory) as cluster:
        with Connection(cluster.nodes[1]) as connection:
            keys = {scope: UNLISTED[scope] | alterable_keys(connection, scope) for scope in SCOPES}
        cluster.replace(1, KAFKA)
        with Connection(cluster.nodes[1]) as connection:
            for scope in SCOPES:
                for key, type_code in sorted((alterable_keys(connection, scope) | keys[scope]).items()):
                    answers = {value: accepts(connection, scope, key, value) for value in values_for(key, type_code)}
                    yield [scope, key, *([value for value in answers if answers[value] == wanted] for wanted in (True, False))]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        FIXTURE.write_text("".join(json.dumps(row, separators=(",", ":")) + "\n" for row in record(Path(scratch))))
