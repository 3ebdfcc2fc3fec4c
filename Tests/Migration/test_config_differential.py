"""Compares Apus with java.util.Properties, KafkaConfig and LogConfig of the Kafka in KAFKA_HOME (3.9 or 4.x)."""

import json
import random
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from config_files import check, described, file_node
from Harness.apus_process import apus
from Harness.ports import free_ports
from kafka_cluster import CLUSTER_ID, KAFKA_HOME, java_command, needs_kafka

pytestmark = [needs_kafka, pytest.mark.long]

BASE = """process.roles=broker,controller
node.id=1
controller.listener.names=C
controller.quorum.voters=1@127.0.0.1:9093
listeners=PLAINTEXT://127.0.0.1:9092,C://127.0.0.1:9093
"""
NUMBERS = ["-9223372036854775808", "-2147483648", "-2", "-1", "0", "1", "+010", "2000", "32767", "2147483647", "9223372036854775807"]
PROBES = {
    **dict.fromkeys(["INT", "SHORT", "LONG"], NUMBERS),
    "DOUBLE": ["-1", "0", "1", ".5", "0.5d", "5E-1F", "0x1p-1", "Infinity"],
    "BOOLEAN": ["TRUE", "False"],
    "STRING": ["", "Upgrade", " lz4 ", "LZ4", "LogAppendTime"],
    "LIST": ["", "*", "0:1,,1:2", "delete , compact", "delete,delete", "Delete"],
    "PASSWORD": [""],
    "CLASS": [],
}
TWO = "listeners=PLAINTEXT://:1,B://:2,C://:3\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT\n"
BROKER = "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://h:1\n"
SHAPES = [
    "listeners=plaintext://:1 , c://:2",
    "listeners=PLAINTEXT://:1,,C://:2,",
    "listeners=PLAINTEXT://:1,PLAINTEXT://:1,C://:2",
    "listeners=PLAINTEXT://::1:1,C://[fe80::1%eth0]:2",
    "listeners=PLAINTEXT://127.0.0.1:1,C://[::1]:1",
    "advertised.listeners=PLAINTEXT://:1",
    "advertised.listeners=PLAINTEXT://[::]:1,C://:2",
    TWO + "advertised.listeners=PLAINTEXT://h:1",
    TWO + "advertised.listeners=PLAINTEXT://h:1,B://h:1\ninter.broker.listener.name=b",
    "listener.security.protocol.map=plaintext : plaintext, C:SSL, C:PLAINTEXT,",
    BROKER + "advertised.listeners=PLAINTEXT://h:1,C://h:2",
    BROKER + "create.topic.policy.class.name=java.lang.String",
    "process.roles=controller\nlisteners=C://:2\nadvertised.listeners=PLAINTEXT://h:1",
    "process.roles=controller , broker,broker",
    "controller.quorum.voters=+1@C://[::1]:2",
    "controller.quorum.voters=\ncontroller.quorum.bootstrap.servers=C://a:1, b:2",
    "controller.quorum.bootstrap.servers=a:1",
    "log.dirs=/a, /b,",
    "log.dirs=/a,/a",
    "max.connections.per.ip.overrides=a : 1, ::1:2,",
    "config.providers=undefined\nconfig.providers.unlisted.class=x\nvendor.key=${file:/none:key}",
    "super.users=admin\nallow.everyone.if.no.acl.found=yes\nleader.replication.throttled.rate=-1\nzookeeper.session.timeout.ms=x",
    "ssl.key.password=x\nport=9092\n=====\nhost.name=",
]


@pytest.fixture(scope="module")
def kafka():
    command = java_command(Path(__file__).with_name("ConfigOracle.java"))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, encoding="utf-8") as jvm:

        def ask(*request):
            print(json.dumps(request), file=jvm.stdin, flush=True)
            return json.loads(jvm.stdout.readline())

        yield ask


def test_random_syntax(kafka):
    generator = random.Random(42)
    # The pieces also misspell the keys, which Apus refuses for that of a directory.
    keys = ["broker.rack", "errors.deadletterqueue.topic.name.prefix"]
    pieces = [*"\\\\=: \t\f\n\r#!tné", "\r\n", "\\\n", "\\\r\n", "\\u00e9", "\\u00", "41", *[f"\n{key}" for key in keys]]
    compared = 0
    for _ in range(300):
        text = "".join(f"\n{key} " + "".join(generator.choices(pieces, k=9)) for key in keys)
        expected, report = kafka("properties", text), check(text, "--no-defaults")
        assert report["valid"] == (expected is not None), repr(text)
        for key in keys if expected else []:
            value = expected.get(key, "").strip("".join(map(chr, range(33))))
            assert report["values"].get(key, {"value": ""})["value"] == value, repr(text)
            compared += bool(value)
    assert compared > 100


def is_documented_exception(key, value):
    if key == "default.replication.factor":
        return not 1 <= int(value) <= 32767
    if key in ("remote.log.storage.system.enable", "zookeeper.metadata.migration.enable"):
        return value == "TRUE"
    if key in ("broker.session.timeout.ms", "group.consumer.session.timeout.ms"):
        return value == "1"
    # Kafka fails later, when it loads the class.
    return key == "authorizer.class.name" and value != ""


def test_every_broker_key_at_its_limits(kafka):
    """Each file holds as many of the probes as Kafka accepts together."""
    keys = kafka("broker-keys", "")
    problems, count = [], 0
    for index in range(len(NUMBERS)):
        pending = [(key, PROBES[kind][index]) for key, kind in keys.items() if index < len(PROBES[kind])]
        pending = [f"{key}={value}\n" for key, value in pending if not is_documented_exception(key, value)]
        while True:
            accepted = []
            for line in pending:
                if kafka("broker", BASE + "".join(accepted) + line):
                    accepted.append(line)
            if not accepted:
                break
            report = check(BASE + "".join(accepted))
            problems += report["errors"] + [entry["key"] for entry in report["ignored"] if "unknown" in entry["reason"]]
            pending, count = [line for line in pending if line not in accepted], count + len(accepted)
    print(f"{count} values of {len(keys)} keys")
    assert count > 1000 and not problems, "\n".join(problems)


def test_listeners_and_lists(kafka):
    accepted = [text for text in SHAPES if kafka("broker", BASE + text)]
    assert len(accepted) >= 18
    assert {text: errors for text in accepted if (errors := check(BASE + text)["errors"])} == {}


def test_every_topic_key_at_its_limits(kafka, broker):
    admin = AdminClient({"bootstrap.servers": broker.address})
    cases = [(key, value) for key, kind in kafka("topic-keys", "").items() for value in PROBES[kind]]
    cases.remove(("remote.storage.enable", "TRUE"))
    topics = [NewTopic(f"t{index}", 1, config={key: value}) for index, (key, value) in enumerate(cases)]
    results = admin.create_topics(topics, validate_only=True)
    differences = []
    for index, (key, value) in enumerate(cases):
        in_kafka, in_apus = kafka("topic", f"{key}={value}") is not None, results[f"t{index}"].exception(60) is None
        # Apus keeps Kafka 3.9's minimum segment size, and does not parse a format version that it ignores.
        is_expected = key in ("segment.bytes", "message.format.version") if in_apus else key == "internal.segment.bytes" and int(value) < 14
        if in_kafka != in_apus and not is_expected:
            differences.append((key, value, in_kafka))
    assert len(cases) > 200 and differences == []


def on_free_ports(text, ports):
    return text.replace("://:", "://127.0.0.1:").replace(":9092", f":{ports[0]}").replace(":9093", f":{ports[1]}")


@pytest.mark.parametrize(
    "text",
    [
        "log.retention.hours=-3\nlog.roll.hours=2\nlog.roll.jitter.hours=1\nlog.flush.scheduler.interval.ms=50\nlog.cleanup.policy=",
        "log.retention.hours=1\nlog.retention.minutes=2147483647\nlog.roll.hours=2\nlog.roll.ms=9223372036854775807",
        "log.retention.minutes=1\nlog.retention.ms=-9\nlog.flush.interval.ms=7\nlog.flush.scheduler.interval.ms=50",
    ],
)
def test_topic_defaults_from_synonyms(kafka, tmp_path, text):
    path = tmp_path / "server.properties"
    path.write_text(on_free_ports(BASE, free_ports(2)) + text)
    with file_node(path, tmp_path / "data") as node:
        apus("topic", "create", "t", "--bootstrap", node.address)
        apus("produce", "t", "--bootstrap", node.address, input="1\n")
        actual = described(AdminClient({"bootstrap.servers": node.address}), "topic", "t")
    expected = kafka("broker", BASE + text)
    assert actual["cleanup.policy"] == ",".join(expected["cleanup.policy"])
    for key in ["retention.ms", "segment.ms", "segment.jitter.ms", "flush.ms"]:
        assert int(actual[key]) == expected[key], key


@pytest.mark.parametrize("names", [["server"], ["controller", "broker"]])
def test_kafkas_own_files(tmp_path, names):
    config, ports = Path(KAFKA_HOME, "config"), free_ports(2)
    with ExitStack() as stack:
        for name in names:
            original = next(path for path in [config / f"kraft/{name}.properties", config / f"{name}.properties"] if path.exists())
            path = tmp_path / original.name
            path.write_text(on_free_ports(original.read_text(), ports))
            arguments = ["--cluster-id", CLUSTER_ID] if len(names) > 1 else []
            node = stack.enter_context(file_node(path, tmp_path / name, *arguments))
            assert "unknown configuration key" not in node.log_text()
        apus("topic", "create", "t", "--bootstrap", node.address)
        apus("produce", "t", "--bootstrap", node.address, input="1\n")
