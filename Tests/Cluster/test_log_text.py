"""The node's log, its flight recordings and `apus explain` use plain Kafka terms and contain no Swift enum dumps."""

import re
import tarfile
import urllib.request

import pytest
from confluent_kafka import Consumer

from Harness.apus_process import apus
from Harness.cluster import Cluster, free_ports

# A case or struct with a payload, a module-qualified type, a bare camelCase case that is not a field name, or an empty optional.
SWIFT_DUMP = re.compile(r"\w\(|\b[A-Z]\w+\.[A-Z]\w+|\b[a-z]+(?:[A-Z][a-z]*)+\b(?!=)|\bnil\b")
# Paths and base64 UUIDs can look like camelCase. A UUID is recognized by its position, since a case name can have the same length.
OPAQUE_VALUE = re.compile(r"/\S+|(?:cluster=|topicId=|incarnation )[\w-]{22}|[\w-]+-[\w-]{22}(?![\w-])")

LEGACY_RECORDING = r"""# apus flight recording node=2 version=0.1.0 reason=broker 3 was lost
2026-01-05T07:00:00.100Z WARN  replica event="underMinInSync(count: 1, min: 2)" partition=private-topic-3
2026-01-05T07:00:00.200Z INFO  group event="memberExpired(group: \"a \\\"private\\\" group\", member: \"private-member\")"
2026-01-05T07:00:00.300Z INFO  transaction event="fenced(transactionalID: \"private-writer\", producerID: 7, epoch: 1)"
"""
CURRENT_RECORDING = r"""# apus flight recording node=2 version=0.1.0 reason=the connection to broker 3 was lost
2026-01-05T07:00:00.100Z WARN  private-topic-3: ISR size 1 is below min.insync.replicas=2 partition=private-topic-3
2026-01-05T07:00:00.200Z INFO  group member timed out and was removed group="a \"private\" group" member=private-member
2026-01-05T07:00:00.300Z INFO  aborting transaction: producer fenced by a newer instance epoch=1 producerId=7 transactionalId=private-writer
2026-01-05T07:00:00.400Z INFO  group rebalance started generation=0 group=private reason="member private-app-AAAAAAAAAAAAAAAAAAAABw joined"
"""


def swift_dumps(text):
    return [line for line in text.splitlines() if SWIFT_DUMP.search(OPAQUE_VALUE.sub("", line))]


def full_log(cluster):
    return "".join(node.log_text() for node in cluster.nodes.values())


def consume_in_classic_group(cluster):
    group = {"group.id": "billing team", "group.protocol": "classic", "auto.offset.reset": "earliest"}
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, **group})
    try:
        consumer.subscribe(["orders"])
        assert consumer.poll(30).value() == b"one"
    finally:
        consumer.close()


@pytest.fixture(scope="module")
def degraded(tmp_path_factory):
    """Three nodes at debug level, after a group has consumed and the active controller has been killed."""
    http = {number: f"127.0.0.1:{port}" for number, port in enumerate(free_ports(3), start=1)}
    settings = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1}
    per_node = {number: {"http.listener": address} for number, address in http.items()}
    cluster = Cluster(tmp_path_factory.mktemp("log-text"), 3, settings, per_node)
    for node in cluster.nodes.values():
        node.environment["APUS_LOG_LEVEL"] = "debug"
    with cluster:
        cluster.apus("topic", "create", "orders", "--partitions", 3, "--config", "min.insync.replicas=3")
        cluster.wait_replicated("orders")
        cluster.apus("produce", "orders", input="one\n")
        consume_in_classic_group(cluster)
        cluster.victim = cluster.controller()
        cluster.nodes[cluster.victim].kill()
        cluster.http = [address for number, address in http.items() if number != cluster.victim]
        cluster.wait_until(lambda: all(len(each["isr"]) == 2 for each in cluster.partitions("orders").values()), "the ISRs shrink")
        cluster.wait_for_metadata()
        yield cluster


@pytest.mark.parametrize(
    "pattern",
    [
        r"WARN  (orders-\d): ISR size 2 is below min\.insync\.replicas=3 partition=\1$",
        r"WARN  broker {victim} \(epoch \d+\) fenced: (its process is dead|no heartbeat within broker\.session\.timeout\.ms)$",
        r"DEBUG orders-\d: leader \d in epoch \d+, ISR \[\d, \d\] \(broker fenced\)$",
        r"DEBUG orders-\d: following leader \d in epoch \d+ from log end offset \d+, high watermark \d+ ",
        r"DEBUG quorum: vote granted to node \S+ in epoch \d+$",
        r"DEBUG quorum: elected leader in epoch \d+ by voters \[[\d, ]+\]$",
        r"INFO  became the active controller in epoch \d+ after \d+ ms$",
        r'INFO  group rebalance started generation=\d+ group="billing team" reason=',
        r'INFO  group stabilized generation=\d+ group="billing team" members=1$',
    ],
)
def test_log_reports_event(degraded, pattern):
    expected = re.compile(pattern.format(victim=degraded.victim), re.MULTILINE)
    degraded.wait_until(lambda: expected.search(full_log(degraded)), expected.pattern, timeout=10)


def test_log_has_no_swift_dumps(degraded):
    assert len(swift_dumps(LEGACY_RECORDING + "quorum: stalePersistToken\n")) == 4
    assert swift_dumps(full_log(degraded)) == []


def test_flight_recordings_have_no_swift_dumps(degraded, tmp_path):
    for number, address in enumerate(degraded.http):
        with urllib.request.urlopen(f"http://{address}/flight", timeout=20) as response:
            (tmp_path / f"flight-{number}.log").write_bytes(response.read())
    timeline = apus("explain", tmp_path).stdout
    assert "quorum: elected leader in epoch" in timeline
    assert swift_dumps(timeline) == []


def test_explain_reads_legacy_recording(tmp_path):
    (tmp_path / "flight-1.log").write_text(LEGACY_RECORDING)
    header, *events = apus("explain", tmp_path).stdout.splitlines()
    assert header == "node 2 recording: broker 3 was lost"
    assert len(events) == 3
    assert events[0].startswith("2026-01-05T07:00:00.100Z  node 2  replica ")


@pytest.mark.parametrize("recording", [LEGACY_RECORDING, CURRENT_RECORDING], ids=["legacy", "current"])
def test_bundle_hides_names_known_only_from_a_recording(degraded, tmp_path, recording):
    (tmp_path / "flight-1.log").write_text(recording)
    path = tmp_path / "bundle.tar.gz"
    degraded.apus("debug", "bundle", "--http", degraded.http[0], "--data", tmp_path, "--output", path)
    with tarfile.open(path) as archive:
        files = {member.name.split("/", 1)[1]: archive.extractfile(member).read().decode() for member in archive}
    assert "private" not in files["node/flight-1.log"]
    assert set(re.findall(r"([a-z]+)-\d", files["node/flight-1.log"])) == {"topic", "group", "member", "transaction"}
    assert [name for name, text in files.items() if "billing" in text or "orders" in text] == []
