"""The metrics that clients push (KIP-714)."""

import gzip
import json
import logging
import re
import struct
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, Producer

from codec import varint
from Harness.apus_process import ROOT, apus
from Harness.cluster import Cluster, free_ports
from Harness.raw import Connection, api_versions
from Harness.waiting import wait_until
from kafka_cluster import java_command, kafka_script, needs_kafka
from session import Channel
from watching import Scraped, samples, scrape


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    listeners = {node: {"http.listener": f"127.0.0.1:{port}"} for node, port in enumerate(free_ports(3), 1)}
    settings = {"offsets.topic.num.partitions": 1, "telemetry.max.bytes": 100_000, "group.initial.rebalance.delay.ms": 0}
    with Cluster(tmp_path_factory.mktemp("telemetry"), settings=settings, per_node=listeners) as cluster:
        cluster.apus("telemetry", "subscribe", "--interval", "200ms", "--match", "client_id=.*app.*")
        cluster.apus("topic", "create", "t", "--config", "cleanup.policy=compact")
        cluster.wait_for_metadata()
        yield cluster


def metrics(cluster):
    return [scrape(node.settings["http.listener"], "cluster") for node in cluster.nodes.values()]


def applications(cluster):
    return {row["clientId"]: row for row in json.loads(cluster.apus("telemetry", "clients", "--json").stdout)}


def test_librdkafka(cluster):
    producers = [Producer({"bootstrap.servers": cluster.bootstrap, "client.id": name}) for name in ("app", "app", "other")]
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "client.id": "reading-app", "group.id": "g", "enable.auto.commit": False})
    consumer.subscribe(["t"])

    def work():
        for producer in producers:
            producer.produce("t", "v", "k")
            producer.flush()
        consumer.poll(0)
        return "".join(metrics(cluster))

    for name, operation in (("app", "produce"), ("reading-app", "fetch")):
        labels = {"client_id": name, "operation": operation, "stat": "max"}
        wait_until(
            lambda labels=labels: any(0 < value < 30 for value in samples(work(), "apus_client_latency_seconds", **labels)), name, 30
        )
    wait_until(lambda: applications(cluster)["app"]["instances"] == 2, "both instances", 30)
    found = applications(cluster)
    assert set(found) == {"app", "reading-app"} and found["app"]["software"][0].startswith("confluent-kafka-python 2.")
    assert {"queue", "throttle"} <= set(found["app"]["latencyMs"]) and "commit" not in found["reading-app"]["latencyMs"]
    assert set(found["app"]["events"]) == {"connection"}
    consumer.close()


@needs_kafka
def test_java(cluster):
    match = "client_software_name=apache-kafka-java,client_id=java-app"
    script = ("kafka-client-metrics", "--bootstrap-server", cluster.bootstrap)
    kafka_script(*script, "--alter", "--name", "java", "--metrics", "*", "--match", match)
    with subprocess.Popen(java_command(Path(__file__).with_name("TelemetryProducer.java"), cluster.bootstrap, "t")) as java:
        try:
            sent = {"client_id": "java-app", "metric": "producer.topic.record.send.total", "topic": "t"}
            wait_until(lambda: sum(samples("".join(metrics(cluster)), "apus_client_metric_total", **sent)) > 20, "the pushes")
            row = applications(cluster)["java-app"]
        finally:
            java.kill()
    assert row["events"]["record_error"] == 3 and row["latencyMs"]["produce"]["avg"] > 0
    assert set(row["events"]) == {"record_error", "record_retry", "buffer_exhausted", "failed_authentication", "connection"}
    kafka_script(*script, "--delete", "--name", "java")


def field(number, content):
    return varint(number << 3 | 2) + varint(len(content)) + content


def payload(name, value):
    """A gauge and a counter."""
    point = field(1, b"\x21" + struct.pack("<d", value))
    return field(
        1, field(2, b"".join(field(2, field(1, name.encode()) + data) for data in (field(5, point), field(7, point + b"\x10\x01"))))
    )


class RawClient:
    def __init__(self, cluster, name="raw-app"):
        self.channels = {number: Channel(node.address, name) for number, node in cluster.nodes.items()}
        self.order = self.channels[1].call("GetTelemetrySubscriptions")

    def push(self, content, node=1, **fields):
        identity = {key: self.order[key] for key in ("ClientInstanceId", "SubscriptionId")}
        return self.channels[node].call("PushTelemetry", Metrics=content, **identity | fields)["ErrorCode"]


def test_a_client_changes_brokers_and_its_text_stays_text(cluster, tools):
    client = RawClient(cluster, 'app"} 1\napus_ready 7\x1b[2J')
    for node in (1, 2):
        assert (
            client.push(
                gzip.compress(payload("org.apache.kafka.producer.record.retry.total", 0) + payload('x"\n', 2)), node, CompressionType=1
            )
            == "NONE"
        )
    wait_until(lambda: samples("".join(metrics(cluster)), "apus_client_metric_total", metric="x.*") == [2, 2], "both pushes", 10)
    assert "\x1b" not in cluster.apus("telemetry", "clients").stdout
    texts = metrics(cluster)
    assert "\x1b" not in texts[0] and r"7\\u{1B}[2J" in texts[0]
    assert samples(texts[0], "apus_ready") == [1]
    assert subprocess.run([f"{tools}/promtool", "check", "metrics"], input=texts[0], text=True, check=False).returncode == 0
    documented = set(re.findall(r"`(apus_client_\w+)`", (ROOT / "Docs/client-telemetry.md").read_text()))
    assert {name for name in Scraped(*texts).types if name.startswith("apus_client_")} | {"apus_client_latency_seconds"} == documented


def test_a_debug_bundle_hides_the_client_ids(cluster, tmp_path):
    assert RawClient(cluster, "payroll-app").push(payload("y", 1)) == "NONE"
    wait_until(lambda: "payroll-app" in metrics(cluster)[0], "the push", 10)
    cluster.apus("debug", "bundle", "--http", cluster.nodes[1].settings["http.listener"], "--output", tmp_path / "bundle.tar.gz")
    archive = gzip.decompress((tmp_path / "bundle.tar.gz").read_bytes())
    assert b"apus_client_instances{" in archive and b"payroll" not in archive


def test_bad_pushes_are_rejected(cluster):
    client = RawClient(cluster)
    assert client.push(bytes(100_001)) == "TELEMETRY_TOO_LARGE"
    assert client.push(b"", CompressionType=9) == "UNSUPPORTED_COMPRESSION_TYPE"
    assert client.push(b"", SubscriptionId=1) == RawClient(cluster, "other").push(b"") == "UNKNOWN_SUBSCRIPTION_ID"
    wait_until(lambda: client.push(b"") == "THROTTLING_QUOTA_EXCEEDED", "a push comes too early", 10)
    wait_until(lambda: client.push(b"\xff\xff") == "INVALID_RECORD", "garbage is reported", 10)
    bomb = gzip.compress(bytes(10 << 20))
    wait_until(lambda: client.push(bomb, CompressionType=1) == "TELEMETRY_TOO_LARGE", "the expansion is reported", 10)


def test_subscriptions_are_managed(cluster):
    client = RawClient(cluster)
    cluster.apus("telemetry", "subscribe", "all", "--metrics", "*")
    cluster.wait_for_metadata()
    assert client.push(b"") == "UNKNOWN_SUBSCRIPTION_ID" and RawClient(cluster).order["RequestedMetrics"] == ["*"]
    assert json.loads(cluster.apus("telemetry", "list", "--json").stdout)[0] == {
        "name": "all",
        "metrics": ["*"],
        "intervalMs": 30_000,
        "match": [],
    }
    cluster.apus("telemetry", "unsubscribe", "all")
    cluster.wait_for_metadata()
    assert client.push(b"") == "NONE"
    assert "no subscription" in cluster.apus("telemetry", "unsubscribe", "all", check=False).stderr
    assert "client_software_name" in cluster.apus("telemetry", "subscribe", "--match", "client.id=a", check=False).stderr


def test_a_client_without_a_subscription_logs_nothing(cluster):
    lines = []
    logger = SimpleNamespace(log=lambda level, *words: lines.append((level, words[-1])))
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "debug": "telemetry", "logger": logger})
    wait_until(lambda: producer.poll(0.1) >= 0 and any("Handled GetTelemetry" in text for _, text in lines), "the response", 30)
    assert {level for level, _ in lines} == {logging.DEBUG}


def test_the_apis_are_listed_only_while_a_subscription_exists(start):
    broker = start()
    for verb, expected in (("list", set()), ("subscribe", {71, 72}), ("unsubscribe", set())):
        apus("telemetry", verb, "--bootstrap", broker.address)
        broker.stop()
        with Connection(broker.start()) as connection:
            assert {71, 72} & set(api_versions(connection)) == expected


def test_it_can_be_turned_off(start):
    broker = start({"telemetry.enable": "false"})
    apus("telemetry", "subscribe", "--bootstrap", broker.address)
    with Connection(broker) as connection:
        assert not {71, 72} & set(api_versions(connection))
    assert Channel(broker.address, "app").call("GetTelemetrySubscriptions")["RequestedMetrics"] == []
