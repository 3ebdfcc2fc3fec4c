"""Compatibility with releases: data directories of commit 309f17b open, and nodes of each release work in one cluster with current ones."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from threading import Event

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import ConfigResource

import first_release as old
from Harness.apus_process import BINARY, Apus, apus
from Harness.batches import batch, produce
from Harness.cluster import STEADY, Cluster
from Harness.probe import CLIENTS, INTERVAL, Probe, check
from Harness.registry import with_registry
from Harness.tiering import EARLIEST_LOCAL, LATEST, offset
from test_librdkafka import admin_for, create, producer_for, read, send
from test_storage import SOON, alter, wait_until
from Tests.Mirrors import sites
from Tests.Schemas.serializers import serde
from Tests.Shares.share_queue import Queue


@pytest.fixture
def old_data(tmp_path):
    subprocess.run(["tar", "-xzf", old.ARCHIVE, "-C", tmp_path], check=True)
    return tmp_path / "data"


@pytest.fixture
def old_binary():
    assert "OLD_BROKER_BINARY" in os.environ, "set OLD_BROKER_BINARY to the binary of commit 309f17b, as `make test-long` does"
    return os.environ["OLD_BROKER_BINARY"]


def pairs(broker, topic, count):
    return [(message.key(), message.value()) for message in read(broker, topic, count)]


def values(broker, topic):
    """Read with Apus's client, which decodes every LZ4 batch that the first release accepted."""
    return apus("consume", topic, "--from-beginning", "--exit-at-end", "--bootstrap", broker.address, text=False).stdout.splitlines()


def configs(broker, kind, name):
    admin, resource = admin_for(broker), ConfigResource(kind, name)
    return {(key, entry.value) for key, entry in admin.describe_configs([resource])[resource].result(30).items()}


def committed_offset(broker, group):
    with closing(old.consumer_for(broker, group)) as consumer:
        return consumer.committed([TopicPartition("sealed", 0)], 60)[0].offset


@pytest.mark.parametrize("shutdown", ["clean", "unclean"])
def test_a_data_directory_of_the_first_release_opens_whole(start, old_data, shutdown):
    assert list(old_data.glob("sealed-0/*.log.zst")) and list(old_data.glob("__cluster_metadata-0/*.checkpoint"))
    apus("log", "verify", old_data)
    if shutdown == "unclean":
        (old_data / ".kafka_cleanshutdown").unlink()
    broker = start(old.SETTINGS)

    assert pairs(broker, "sealed", len(old.SEALED)) == old.SEALED
    assert [(each.offset(), each.key(), each.value()) for each in read(broker, "compacted", 4)] == old.COMPACTED
    assert {group: committed_offset(broker, group) for group in old.GROUP_OFFSETS} == old.GROUP_OFFSETS
    assert old.BROKER_CONFIG in configs(broker, "broker", str(broker.node))
    for topic, config in old.TOPICS.items():
        assert config.items() <= configs(broker, "topic", topic)
    with closing(old.consumer_for(broker, "none")) as consumer:
        assert consumer.offsets_for_times([TopicPartition("sealed", 0, old.FIRST_TIMESTAMP + 33)], 60)[0].offset == 33

    producer = producer_for(broker, **{"transactional.id": "writer"})
    producer.init_transactions(60)
    producer.begin_transaction()
    send(producer, "transactions", [(None, b"new", None)])
    producer.commit_transaction(60)
    for level, expected in (("read_committed", [b"committed", b"committed again", b"new"]), ("read_uncommitted", old.TRANSACTIONS)):
        assert [each.value() for each in read(broker, "transactions", 3, **{"isolation.level": level})] == expected

    assert broker.stop() == 0
    assert not [line for line in broker.log if any(word in line for word in ("corrupt", "rebuilt", "ignored", "stray"))]
    (old_data / "flight-20260101T000000000Z.log").write_text("A flight recording is not a segment.\n")
    apus("log", "verify", old_data)


def test_stored_lz4_batches_are_read_and_compacted(start, old_data):
    broker = start(old.SETTINGS)
    assert values(broker, "lz4") == [value for _, value in old.LZ4]
    assert produce(broker, "lz4", batch([(b"c", b"new")], old.FIRST_TIMESTAMP + 2000)) == 0
    alter(broker, "lz4", cleanup_policy="compact")
    wait_until("compacted", lambda: values(broker, "lz4") == [b"linked", b"concatenated", b"new"])


def test_an_old_sealed_segment_with_a_corrupt_seek_table_is_read(start, old_data):
    segment = min(old_data.glob("sealed-0/*.log.zst"))
    segment.write_bytes(segment.read_bytes()[:-20] + bytes(20))
    assert pairs(start(old.SETTINGS), "sealed", len(old.SEALED)) == old.SEALED


@pytest.mark.long
def test_the_first_release_reads_newly_sealed_segments(tmp_path, old_binary):
    with Apus(tmp_path / "data", old.SETTINGS) as broker:
        create(broker, "sealed", config=old.TOPICS["sealed"])
        old.write_sealed(broker)
        assert broker.stop() == 0
        broker.binary = old_binary
        assert pairs(broker.start(), "sealed", len(old.SEALED)) == old.SEALED


def wait_for_progress(nodes, load):
    def counts():
        return [sum(moment > 0 for moment in partition.acknowledged) for partition in load.partitions.values()]

    before, rate = counts(), round(1 / load.interval)
    nodes.wait_until(lambda: all(now >= then + rate for then, now in zip(before, counts(), strict=True)), "all partitions accept writes")


def assert_stored_once(nodes, load, topic):
    """Returns the number of records."""
    totals = check(load, nodes.bootstrap, topic, once=True)
    assert not load.errors() and totals["acknowledged"] == totals["sent"] == totals["stored"]
    return totals["stored"]


def cluster_of(release, directory, settings):
    base = {**SOON, "min.insync.replicas": 2, "log.retention.ms": -1, "offsets.topic.num.partitions": 3}
    nodes = Cluster(directory, settings=base | settings)
    for node in nodes.nodes.values():
        node.binary = os.environ[release]
    return nodes


def upgrade_under_load(nodes, controller, config, lz4=(), interval=INTERVAL, at_each_stage=lambda: None):
    """`config` is that of the topic under load. `at_each_stage` runs with none, one, two and all of the nodes upgraded."""
    nodes.apus("topic", "create", "sealed", "--partitions", 3, *(f"--config={k}={v}" for k, v in config.items()))
    nodes.apus("topic", "create", "lz4", "--partitions", 1)
    nodes.wait_replicated("sealed")
    with closing(old.consumer_for(nodes.nodes[1], "group")) as consumer:
        consumer.commit(offsets=[TopicPartition("sealed", 0, 5)], asynchronous=False)
    active = nodes.controller()
    order = sorted(nodes.nodes, key=lambda number: number == active, reverse=controller == "first")
    load = Probe(nodes.bootstrap, "sealed", range(3), CLIENTS["idempotent"], interval=interval).start()
    try:
        for number in order:
            wait_for_progress(nodes, load)
            at_each_stage()
            node = nodes.nodes[number]
            assert node.stop() == 0, node.log_text()
            if number == order[0] and lz4:
                # The upgraded node has to replicate these from an old one.
                wait_for_progress(nodes, load)
                old.write_lz4(nodes.nodes[nodes.leader("lz4", 0)])
            node.binary = BINARY
            nodes.start(number)
            nodes.apus("topic", "create", f"after-{number}", "--partitions", 3, bootstrap=node.address)
            for topic in ("sealed", "lz4", f"after-{number}"):
                nodes.wait_replicated(topic)
            # Old nodes now follow upgraded leaders too.
            nodes.apus("cluster", "elect", "--preferred", "--all")
        wait_for_progress(nodes, load)
        at_each_stage()
    finally:
        load.stop()

    assert_stored_once(nodes, load, "sealed")
    assert committed_offset(nodes.nodes[1], "group") == 5
    assert values(nodes.nodes[1], "lz4") == [value for _, value in lz4]
    assert len({(node.data / f"lz4-0/{0:020}.log").read_bytes() for node in nodes.nodes.values()}) == 1
    assert all(list(node.data.glob("sealed-*/*.log.zst")) for node in nodes.nodes.values())


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.parametrize("controller", ["first", "last"])
@pytest.mark.parametrize("release", ["OLD_BROKER_BINARY", "SECOND_RELEASE_BINARY"], ids=["309f17b", "4534aab"])
def test_a_rolling_upgrade_under_load_loses_nothing(tmp_path, release, controller):
    assert release in os.environ, f"set {release} to that release's binary, as `make test-long` does"
    # Only the first release accepts these batches.
    lz4 = old.LZ4 if release == "OLD_BROKER_BINARY" else []
    with cluster_of(release, tmp_path, {}) as nodes:
        upgrade_under_load(nodes, controller, old.TOPICS["sealed"], lz4)


@contextmanager
def busy_queue(nodes, name, topic_configs, interval):
    """Runs a producer and a worker, and yields the offsets accepted so far. Every record must be delivered, and none accepted twice."""
    received, accepted, stop = set(), set(), Event()

    def work(worker):
        while not stop.wait(interval):
            messages = list(worker.poll(0.1))
            assert not [each.error() for each in messages if each.error()]
            offsets = {each.offset() for each in messages}
            received.update(offsets)
            if offsets and list(worker.commit_sync().values()) == [None]:
                assert not offsets & accepted, "accepted twice"
                accepted.update(offsets)

    with Queue(nodes, name, topic_configs=topic_configs) as queue, ThreadPoolExecutor() as pool:
        working = pool.submit(work, queue.worker())
        try:
            load = Probe(nodes.bootstrap, name, [0], CLIENTS["idempotent"], interval=interval).start()
            try:
                yield accepted
            finally:
                load.stop()
            queue.wait_for_lag(0)
        finally:
            stop.set()
            working.result()
    assert received == set(range(assert_stored_once(nodes, load, name)))


@pytest.mark.long
@pytest.mark.skipif("THIRD_RELEASE_BINARY" not in os.environ, reason="THIRD_RELEASE_BINARY is not set")
def test_no_schema_id_is_used_twice_under_a_controller_that_cannot_note_it(tmp_path):
    nodes, ids = Cluster(tmp_path, 2, STEADY | {"default.replication.factor": 1}), set()
    controller, broker = nodes.nodes.values()
    client, _ = broker.settings["listeners"].split(",")
    _, internal = controller.settings["listeners"].split(",")
    for node, role, listener in (controller, "controller", internal), (broker, "broker", client):
        node.settings |= {"process.roles": role, "listeners": listener, "controller.quorum.voters": nodes.voters.split(",")[0]}
    controller.binary = os.environ["THIRD_RELEASE_BINARY"]
    del nodes.nodes[1]
    with_registry(nodes)
    controller.spawn()
    try:
        for revision in range(2):
            with nodes:
                ids.add(serde("AVRO", broker.registry, revision=revision).write("orders", revision)[0][:5])
                nodes.apus("topic", "delete", "_schemas", "--yes")
    finally:
        controller.kill()
    assert len(ids) == 2


def tiered_cluster_of(release, directory, settings):
    base = STEADY | {
        "remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}/bucket",
        "remote.log.manager.task.interval.ms": 500, "share.coordinator.state.topic.num.partitions": 1,
        "log.cleaner.backoff.ms": 500, "log.flush.offset.checkpoint.interval.ms": 1000,
    }
    return with_registry(cluster_of(release, directory, base | settings))


def upgrade_with_tiering_a_queue_and_the_registry(nodes, controller, at_each_stage=lambda: None):
    # The load is light, because the old binary is unoptimized. The queue's segments therefore roll by time.
    orders = []
    tiered = {"segment.ms": "1000", "remote.storage.enable": "true", "local.retention.bytes": "1"}

    def use_features():
        brokers, revision = list(nodes.nodes.values()), len(orders)
        end = max(offset(node, "jobs", LATEST) for node in brokers)
        assert end > 0
        writer = serde("AVRO", brokers[revision % 3].registry, revision=revision)
        orders.append((writer.write("orders", revision)[0], writer.order(revision)))
        for node in brokers:
            reader = serde("AVRO", node.registry)
            assert [(value, reader.read("orders", value)) for value, _ in orders] == orders
        nodes.wait_until(lambda: max(accepted.copy(), default=-1) >= end, "the worker accepts new records")
        nodes.wait_until(lambda: all(offset(node, "jobs", EARLIEST_LOCAL) >= end for node in brokers), "old records are only remote")
        nodes.wait_until(lambda: all(list(node.data.glob("sealed-*/*.log.zst")) for node in brokers), "every node has sealed a segment")
        at_each_stage()

    with busy_queue(nodes, "jobs", tiered, interval=0.1) as accepted:
        upgrade_under_load(nodes, controller, old.TOPICS["sealed"], interval=0.01, at_each_stage=use_features)


@pytest.mark.long
@pytest.mark.skipif("THIRD_RELEASE_BINARY" not in os.environ, reason="THIRD_RELEASE_BINARY is not set")
@pytest.mark.serial
@pytest.mark.parametrize("controller", ["first", "last"])
def test_tiering_a_queue_and_the_registry_work_through_a_rolling_upgrade(tmp_path, controller):
    with tiered_cluster_of("THIRD_RELEASE_BINARY", tmp_path, {}) as nodes:
        upgrade_with_tiering_a_queue_and_the_registry(nodes, controller)


@pytest.mark.skipif("FOURTH_RELEASE_BINARY" not in os.environ, reason="FOURTH_RELEASE_BINARY is not set")
@pytest.mark.serial
@pytest.mark.long_except("first")
@pytest.mark.parametrize("controller", ["first", "last"])
def test_racks_and_both_flush_policies_work_through_a_rolling_upgrade(tmp_path, controller):
    racks = {1: "a", 2: "b", 3: "c"}
    nodes = tiered_cluster_of("FOURTH_RELEASE_BINARY", tmp_path, {"cluster.racks": "a,b,c", "min.insync.racks": 2})
    for number, node in nodes.nodes.items():
        node.settings["broker.rack"] = racks[number]

    def lead_from_each_rack():
        assert {each["id"]: each["rack"] for each in nodes.status()["brokers"]} == racks
        for number, rack in racks.items():
            nodes.apus("topic", "alter", "unsynced", "--config", f"leader.racks={rack}")
            nodes.wait_replicated("unsynced")
            nodes.apus("cluster", "elect", "--preferred", "--all")
            nodes.wait_until(lambda number=number: nodes.leader("unsynced", 0) == number, f"the leader is in rack {rack}")
            wait_for_progress(nodes, load)

    with nodes:
        sites.create(nodes, "unsynced", "flush.policy=os")
        nodes.wait_replicated("unsynced")
        load = Probe(nodes.bootstrap, "unsynced", [0], CLIENTS["idempotent"], interval=0.02).start()
        try:
            upgrade_with_tiering_a_queue_and_the_registry(nodes, controller, lead_from_each_rack)
        finally:
            load.stop()
        assert_stored_once(nodes, load, "unsynced")
        for topic, policy in ("sealed", "fsync"), ("unsynced", "os"):
            assert configs(nodes.nodes[1], "topic", topic) >= {("flush.policy", policy), ("min.insync.racks", "2")}
