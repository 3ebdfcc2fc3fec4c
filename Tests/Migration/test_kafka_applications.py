"""Kafka Streams, Kafka Connect and MirrorMaker 2 against Apus."""

import json
import subprocess
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AdminClient

from Harness.cluster import STEADY
from Harness.ports import free_ports
from kafka_cluster import APUS, KafkaCluster, java_command, needs_kafka, write_properties
from workload import results

pytestmark = [needs_kafka, pytest.mark.long, pytest.mark.timeout(600)]


@pytest.fixture
def cluster(tmp_path):
    with KafkaCluster(tmp_path / "apus", 3, STEADY | {"min.insync.replicas": 2}, program=APUS) as running:
        yield running


@pytest.fixture
def java(tmp_path):
    started = []

    def start(*arguments):
        with (tmp_path / "java.log").open("a") as log:
            started.append(subprocess.Popen(java_command(*arguments), stdout=log, stderr=log))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()


def committed_values(cluster, topic):
    command = ["kcat", "-b", cluster.bootstrap, "-Ceq", "-t", topic, "-Xisolation.level=read_committed"]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout.splitlines()


def wait_for_values(cluster, topic, count):
    cluster.wait_until(lambda: len(committed_values(cluster, topic)) >= count, f"{count} records in {topic}", timeout=180, interval=0.5)
    return committed_values(cluster, topic)


def numbers(start, end):
    return "".join(f"{number}\n" for number in range(start, end))


def test_streams_counts_exactly_once_through_crashes(cluster, java, tmp_path):
    source = Path(__file__).with_name("WordCount.java")
    for topic in ("sentences", "counts"):
        cluster.apus("topic", "create", topic, "--partitions", 3)
    application = java(source, cluster.bootstrap, tmp_path / "state")
    cluster.apus("produce", "sentences", input="a b c\n" * 1000)
    wait_for_values(cluster, "counts", 3000)

    cluster.apus("produce", "sentences", input="a b c\n" * 1000)
    cluster.nodes[1].kill()
    wait_for_values(cluster, "counts", 6000)
    cluster.start(1)

    cluster.apus("produce", "sentences", input="a b c\n" * 5000)
    application.kill()
    cluster.apus("produce", "sentences", input="a b c\n" * 1000)
    # An empty state directory forces a restore from the changelog.
    java(source, cluster.bootstrap, tmp_path / "new-state")
    counts = wait_for_values(cluster, "counts", 24_000)
    for word in "abc":
        assert [each for each in counts if each[0] == word] == [f"{word} {count}" for count in range(1, 8001)]


def test_connect_copies_a_file_and_resumes_after_a_crash(cluster, java, tmp_path):
    url, source, sink = f"http://127.0.0.1:{free_ports(1)[0]}", tmp_path / "source.txt", tmp_path / "sink.txt"
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "connect", "listeners": url, "plugin.discovery": "service_load"}
    settings |= {"exactly.once.source.support": "enabled", "scheduled.rebalance.max.delay.ms": 0}
    settings |= {f"{part}.converter": "org.apache.kafka.connect.storage.StringConverter" for part in ("key", "value")}
    settings |= {f"{store}.storage.topic": f"connect-{store}" for store in ("config", "offset", "status")}
    command = ("org.apache.kafka.connect.cli.ConnectDistributed", write_properties(tmp_path / "worker.properties", settings))

    def create(name, **config):
        body = json.dumps({"connector.class": name, **config}).encode()
        request = urllib.request.Request(f"{url}/connectors/{name}/config", body, {"Content-Type": "application/json"}, method="PUT")
        try:
            urllib.request.urlopen(request, timeout=60).close()
        except OSError:
            return False
        return True

    source.write_text(numbers(0, 1000))
    worker = java(*command)
    cluster.wait_until(lambda: create("FileStreamSource", file=str(source), topic="lines"), "the source connector", 180, 1)
    wait_for_values(cluster, "lines", 1000)
    worker.kill()
    source.write_text(numbers(0, 2000))
    java(*command)
    assert wait_for_values(cluster, "lines", 2000) == source.read_text().splitlines()
    cluster.wait_until(lambda: create("FileStreamSink", file=str(sink), topics="lines"), "the sink connector", 180, 1)
    cluster.wait_until(lambda: sink.exists() and sink.read_text() == source.read_text(), "the copy")


def test_mirror_maker_copies_records_configs_and_positions_both_ways(cluster, java, tmp_path):
    with KafkaCluster(tmp_path / "kafka", 1) as kafka:
        settings = {"clusters": "kafka,apus", "kafka->apus.enabled": "true", "apus->kafka.enabled": "true", "offset.lag.max": 0}
        settings |= {"plugin.discovery": "service_load", "replication.factor": -1, "sync.group.offsets.enabled": "true"}
        internal = ("checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")
        settings |= {f"{topic}.replication.factor": -1 for topic in internal}
        settings |= {f"{task}.interval.seconds": 2 for task in ("emit.checkpoints", "sync.group.offsets", "refresh.groups")}
        settings |= {"offset.flush.interval.ms": 1000, "offset.storage.partitions": 1}
        for name, each in (("kafka", kafka), ("apus", cluster)):
            settings[f"{name}.bootstrap.servers"] = each.bootstrap
            each.apus("topic", "create", "orders", "--config", "retention.ms=123456789")
            each.apus("produce", "orders", input=numbers(0, 1000))
            consumer = Consumer({"bootstrap.servers": each.bootstrap, "group.id": name})
            consumer.commit(offsets=[TopicPartition("orders", 0, 1000)], asynchronous=False)
            consumer.close()
        java("org.apache.kafka.connect.mirror.MirrorMaker", write_properties(tmp_path / "mm2.properties", settings))

        def check_mirror(origin, target):
            topic, admin = f"{origin}.orders", AdminClient({"bootstrap.servers": target.bootstrap})

            def positions():
                found = results(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(origin)]))[origin]
                return [(each.topic, each.offset) for each in found.topic_partitions]

            target.wait_until(lambda: positions() == [(topic, 1000)], "the group's translated position", 180, 1)
            assert committed_values(target, topic) == numbers(0, 1000).splitlines()
            assert "retention.ms=123456789" in target.script("kafka-topics", "--describe", "--topic", topic).stdout

        check_mirror("kafka", cluster)
        check_mirror("apus", kafka)


def test_describe_a_streams_group_on_kafka(java, tmp_path):
    with KafkaCluster(tmp_path / "kafka", 1) as kafka:
        kafka.apus("topic", "create", "sentences", "counts")
        kafka.apus("produce", "sentences", input="a b c\n")
        java("-Dstreams.protocol=true", Path(__file__).with_name("WordCount.java"), kafka.bootstrap, tmp_path / "state")
        wait_for_values(kafka, "counts", 3)
        assert [each["type"] for each in json.loads(kafka.apus("group", "list", "--json").stdout)] == ["streams"]
        assert kafka.apus("group", "describe", "word-count").stdout.startswith("Streams group word-count: ")
        (group,) = json.loads(kafka.apus("group", "describe", "--all-groups", "--json").stdout)
        assert group["members"] is None
        assert [(each["committed"], each["lag"]) for each in group["offsets"] if each["topic"] == "sentences"] == [(1, 0)]
