"""Starting on Kafka's log directories, and `apus migrate check`."""

import fcntl
import json
import re
import socket
import struct

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.legacy_records import LegacyRecordBatchBuilder

from Harness.apus_process import apus
from Harness.cluster import Cluster
from kafka_cluster import APUS, KAFKA, needs_kafka
from log_files import EXPORT_REQUIRED, contents, read, stopped_kafka, store_broker_configs, write

SEGMENT = f"{0:020}.log"


@pytest.fixture
def cluster(tmp_path):
    """Has a second log directory, `other`."""
    cluster = stopped_kafka(tmp_path)
    node = cluster.nodes[1]
    node.other = tmp_path / "other"
    node.other.mkdir()
    identity = (node.data / "meta.properties").read_text()
    (node.other / "meta.properties").write_text(re.sub("directory.id=.*", "directory.id=c2Vjb25kRGlyZWN0b3J5MQ", identity))
    node.settings["log.dirs"] = f"{node.data},{node.other}"
    yield cluster
    cluster.end()


def assert_rejected(node, reason, *arguments):
    before = contents(node.data, node.other)
    done = apus("start", "--config", node.write_config(), *arguments, check=False, timeout=60)
    assert done.returncode in (69, 74, 78) and reason in done.stderr, done.stderr
    assert contents(node.data, node.other) == before


def check(node):
    before = contents(node.data, node.other)
    done = apus("migrate", "check", node.data, node.other, "--json", check=False)
    report = json.loads(done.stdout)
    assert done.returncode == (0 if report["ready"] else 1)
    assert contents(node.data, node.other) == before
    return [(each["kind"], each["blocking"], each["message"]) for each in report["findings"]]


@pytest.mark.parametrize(("magic", "codec"), [(0, 0), (1, 0), (1, 1)])
def test_old_message_formats_block_the_start(cluster, magic, codec):
    node, builder = cluster.nodes[1], LegacyRecordBatchBuilder(magic, codec, 1 << 20)
    builder.append(3, 1000, None, b"old")
    segment = (node.data / "orders-0").rename(node.other / "orders-0") / SEGMENT
    segment.write_bytes(segment.read_bytes() + builder.build())
    assert_rejected(node, f"{segment} has message format {magic} at byte 85")
    assert [each[:2] for each in check(node)] == [("messageFormat", True)]


def test_a_wrong_configuration_changes_nothing(cluster):
    node = cluster.nodes[1]
    assert_rejected(node, "num.partitions", "--set", "num.partitions=many")
    assert_rejected(node, "belongs to cluster", "--cluster-id", "TWlncmF0aW9uVGVzdHMwMQ")
    assert_rejected(node, "belongs to node 1", "--set", "node.id=2", "--set", f"controller.quorum.voters=2{cluster.voters[1:]}")
    assert_rejected(node, "set metadata.log.dir", "--set", f"log.dirs={node.other},{node.data}")
    with socket.create_server(node.host_port):
        assert_rejected(node, "in use")
    with (node.other / ".lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        # Reading the lock file here would release the lock.
        before = contents(node.data)
        assert "used by another process" in apus("start", "--config", node.write_config(), check=False, timeout=60).stderr
        assert contents(node.data) == before


@pytest.mark.parametrize(("old", "new", "reason"), [("node.id=1", "node.id=2", "to node 2"), ("version=1", "version=0", "ZooKeeper")])
def test_a_foreign_second_directory_changes_nothing(cluster, old, new, reason):
    identity = cluster.nodes[1].other / "meta.properties"
    identity.write_text(identity.read_text().replace(old, new))
    assert_rejected(cluster.nodes[1], reason)


@pytest.mark.parametrize("name", ["quorum-state", SEGMENT])
def test_corrupt_metadata_changes_nothing(cluster, name):
    path = cluster.nodes[1].data / "__cluster_metadata-0" / name
    path.write_bytes(path.read_bytes()[:-1] + b"?")
    assert_rejected(cluster.nodes[1], name)


def flip(path, position):
    data = bytearray(path.read_bytes())
    data[position] ^= 0xFF
    path.write_bytes(data)


def test_after_a_crash_only_the_end_of_the_metadata_may_be_torn(cluster):
    node = cluster.nodes[1]
    (node.data / ".kafka_cleanshutdown").unlink()
    path = node.data / "__cluster_metadata-0" / SEGMENT
    for position in (9, 200):
        flip(path, position)
        assert_rejected(node, "more metadata follows")
        flip(path, position)
    flip(path, -1)
    assert read(cluster.start(), "orders") == ["1", "2", "3"]


def as_broker_of(node, controller, voter):
    address = controller.voters.partition("@")[2]
    settings = ["process.roles=broker", f"listeners=PLAINTEXT://{node.address}", f"controller.quorum.voters={voter}@{address}"]
    return [f"--set={each}" for each in settings]


def test_controllers_of_another_cluster_change_nothing(cluster, tmp_path):
    with Cluster(tmp_path / "strangers", 1) as other:
        assert_rejected(cluster.nodes[1], f"belongs to cluster {other.nodes[1].cluster}", *as_broker_of(cluster.nodes[1], other, 2))


@pytest.mark.parametrize("program", [APUS, pytest.param(KAFKA, marks=[needs_kafka, pytest.mark.long])])
def test_late_rejections_leave_the_partitions_intact(cluster, program):
    node = cluster.nodes[1]

    def files():
        return contents(*(node.data / "orders-0").iterdir(), node.data / "meta.properties")

    def assert_fails(reason, *arguments):
        before = files()
        done = apus("start", "--config", node.write_config(), *arguments, check=False, timeout=60)
        assert done.returncode != 0 and reason in done.stderr, done.stderr
        assert files() == before
        assert not list(node.data.glob(EXPORT_REQUIRED))

    # The controller refuses a reserved directory ID.
    identity = node.other / "meta.properties"
    valid = identity.read_text()
    identity.write_text(re.sub("directory.id=.*", "directory.id=AAAAAAAAAAAAAAAAAAAAYw", valid))
    assert_fails("rejected this broker's registration")
    identity.write_text(valid)
    state = node.data / "__cluster_metadata-0/quorum-state"
    flip(state, 0)
    assert_fails("quorum-state")
    flip(state, 0)
    assert read(cluster.start(program=program), "orders") == ["1", "2", "3"]


def test_check_lists_ignored_broker_configs(cluster):
    jaas = "listener.name.a.plain.sasl.jaas.config"
    defaults = [("", "log.roll.ms", "-1"), ("", "log.retention.ms", "5")]
    own = [("1", "num.io.threads", "9"), ("1", "vendor.token", "MARKER"), ("1", jaas, "MARKER")]
    store_broker_configs(cluster.nodes[1], defaults + own)
    findings = check(cluster.nodes[1])
    assert [each[:2] for each in findings] == [("brokerConfig", False)] * 4 and "MARKER" not in str(findings)
    for text in ("all brokers: dynamic config log.roll.ms is ignored", "num.io.threads has no effect", "vendor.token is ignored", jaas):
        assert text in str(findings)


def test_tiered_storage_blocks_the_start(cluster):
    node, builder = cluster.nodes[1], DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    config_record = b"\x01\x04\x00\x02\x07orders\x16remote.storage.enable\x05true\x00"
    builder.append(0, 1000, None, config_record, [])
    batch = builder.build()
    # The fixture's metadata log ends at offset 81, in epoch 1.
    struct.pack_into(">qii", batch, 0, 81, len(batch) - 12, 1)
    with (node.data / "__cluster_metadata-0" / SEGMENT).open("ab") as log:
        log.write(batch)
    (node.data / "orders-0" / SEGMENT).unlink()
    (node.data / f"orders-0/{3:020}.log").touch()
    (node.data / "log-start-offset-checkpoint").write_text("0\n1\norders 0 0\n")
    assert ("tieredSegments", True, "orders-0: offsets 0 to 2 are only in tiered storage") in check(node)
    assert_rejected(node, "tiered storage")


def test_a_future_replica_is_dropped_only_if_its_source_exists(cluster):
    node = cluster.nodes[1]
    future = (node.data / "orders-0").rename(node.other / f"orders-0.{'a' * 32}-future")
    assert_rejected(node, "unfinished move")
    future.rename(node.data / "orders-0")
    stray = node.data / f"gone-0.{'b' * 32}-stray"
    for path in (future, stray):
        path.mkdir()
    assert [each[:2] for each in check(node)] == [("replicaMove", False)]
    assert read(cluster.start(), "orders") == ["1", "2", "3"]
    cluster.wait_until(lambda: not future.exists(), "the removal of the future replica")
    assert stray.exists()


def test_check_lists_live_streams_groups(cluster):
    node, builder = cluster.nodes[1], DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    assert check(node) == []
    records = [(11, b"queue", b"v"), (17, b"app\x1b", b"v"), (3, b"plain", b"v"), (17, b"deleted", b"v"), (17, b"deleted", None)]
    for offset, (kind, group, value) in enumerate(records):
        builder.append(offset, 1000, struct.pack(">hh", kind, len(group)) + group, value, [])
    (node.data / "__consumer_offsets-0").mkdir()
    (node.data / "__consumer_offsets-0" / SEGMENT).write_bytes(builder.build())
    assert [each[:2] for each in check(node)] == [("streamsGroup", False)]
    text = apus("migrate", "check", node.data).stdout
    assert '"app' in text and "\x1b" not in text and text.endswith("Ready for Apus: 0 blocker(s), 1 warning(s).\n")
    assert "has no meta.properties" in apus("migrate", "check", node.data / "orders-0", check=False).stdout


def test_epochs_that_kafka_stored_need_not_match_its_batches(cluster):
    segment = cluster.nodes[1].data / "orders-0" / SEGMENT
    segment.write_bytes(segment.read_bytes()[:12] + struct.pack(">i", -1) + segment.read_bytes()[16:])
    assert read(cluster.start(), "orders") == ["1", "2", "3"]
    cluster.apus("migrate", "finalize")
    cluster.stop()
    assert read(cluster.start(), "orders") == ["1", "2", "3"]


def test_sealing_and_the_write_ahead_log_wait_for_finalize(cluster):
    node = cluster.start().nodes[1]
    values = ["1", "2", "3", *write(cluster, "orders", 250), *write(cluster, "orders", 1), *write(cluster, "orders", 1)]
    node.kill()
    assert not [*node.data.rglob("*.zst"), *node.data.glob("*.wal"), *node.data.glob(EXPORT_REQUIRED)]
    assert all(each.with_suffix(".index").exists() for each in node.data.glob("*/*.log"))
    before = contents(node.data)
    for command in ("seal", "compact"):
        assert "migrate finalize" in apus("log", command, node.data / "orders-0", check=False).stderr
    apus("log", "verify", node.data)
    assert contents(node.data) == before

    cluster.start().apus("migrate", "finalize")
    assert "adopted Kafka's" not in node.log_text()
    cluster.wait_until(lambda: not list(cluster.directory.glob("*/.apus_adopted")), "the end of Kafka's format")
    values += write(cluster, "orders", 120) + write(cluster, "orders", 1) + write(cluster, "orders", 1)
    cluster.wait_until(lambda: all(list(node.data.glob(name)) for name in ("*/*.zst", "*.wal", EXPORT_REQUIRED)), "Apus's format")
    node.kill()
    assert read(cluster.start(), "orders") == values
    assert "adopted Kafka's" not in node.log_text()
