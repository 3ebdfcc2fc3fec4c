"""A broker does not act on a batch that was damaged after the running process had written it."""

import struct

import pytest
from confluent_kafka import AcknowledgeType, ShareConsumer

import single_requests as requests
from changing_cluster import NEW
from single_requests import GROUP, TOPIC
from test_share_progress import GROUP as WORKERS
from test_share_progress import reset, work

OFFSETS = "__consumer_offsets"
# A bit of each field, from the start of the batch.
BITS = {"length": (9, 1), "offset": (7, 64), "control": (22, 0x20), "records": (70, 1)}


def flip(segment, needle, field):
    """In the last batch that has these bytes."""
    data, start = segment.read_bytes(), 0
    while (end := start + 12 + struct.unpack_from(">i", data, start + 8)[0]) <= data.rindex(needle):
        start = end
    distance, bit = BITS[field]
    with segment.open("r+b") as file:
        file.seek(start + distance)
        file.write(bytes([data[start + distance] ^ bit]))


@pytest.mark.parametrize("field", ["length", "offset", "records"])
def test_a_new_coordinator_has_its_log_repaired(brokers, field):
    cluster = brokers(3)
    assert requests.create_topic(cluster.informed, [1, 2, 3], {"min.insync.replicas": 2}, name=OFFSETS)[0] is None
    cluster.create_topic([3, 2, 1])
    cluster.wait_for(lambda: requests.commit_offset(cluster.nodes[1], "first", 10) is None, "a commit")
    offsets = {"damaged": 20, "first": 30, "later": 40}
    for group, offset in offsets.items():
        assert requests.commit_offset(cluster.nodes[1], group, offset) is None
    flip(cluster.segments(2, OFFSETS)[0], b"damaged", field)
    cluster.stop(1)
    cluster.wait_for(lambda: cluster.coordinator("first", GROUP) == 2, "the new coordinator")
    cluster.wait_for(lambda: requests.committed_offset(cluster.nodes[2], "first") is not None, "it has loaded")
    assert {group: requests.committed_offset(cluster.nodes[2], group) for group in offsets} == offsets
    assert "repaired" in cluster.nodes[2].log_text()


@pytest.mark.parametrize("field", ["control", "offset"])
def test_a_share_group_does_not_skip_a_damaged_batch(brokers, field):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1})
    cluster.create_topic([1, 2, 3], records=NEW)
    # They push the first records out of the broker's memory.
    fillers = [f"filler-{number}:{'x' * 200}" for number in range(200)]
    for start in range(0, len(fillers), 10):
        cluster.write(fillers[start:start + 10])
    reset(cluster)
    flip(cluster.segments(1)[0], b"new-0", field)
    assert sorted(work(cluster, len(NEW + fillers))) == sorted(NEW + fillers)


@pytest.mark.parametrize(("position", "bit", "batch_size"), [(25, 4, 10), (26, 8, 10), (6, 4, 600)], ids=["longer", "shorter", "later"])
def test_a_share_group_takes_no_damaged_offset_for_a_gap(brokers, position, bit, batch_size):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1})
    cluster.create_topic([1, 2, 3], {"cleanup.policy": "compact", "segment.bytes": 300_000, "min.cleanable.dirty.ratio": 0}, records=[])
    records = [f"key-{number}:{'x' * 100}" for number in range(3_600)]
    for start in range(0, len(records), batch_size):
        cluster.write(records[start:start + batch_size])
    cluster.wait_for(lambda: "compacted" in cluster.nodes[1].log_text(), "a compaction")
    reset(cluster)
    # The leader has then verified its file.
    assert len(cluster.records()) == len(records)
    with cluster.segments(1)[0].open("r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ bit]))
    assert set(work(cluster, len(records))) == set(records)


@pytest.mark.parametrize("kind", [AcknowledgeType.REJECT, AcknowledgeType.RELEASE], ids=["rejected", "released"])
def test_a_damaged_record_is_repaired_and_delivered_again(brokers, kind):
    """A client gives up a batch whose checksum is wrong."""
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1, "group.share.delivery.count.limit": 2})
    cluster.create_topic([1, 2, 3], records=NEW[:1])
    # The leader has verified its file, and has no copy in memory.
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.apus("cluster", "elect", "--preferred", "--topic", TOPIC)
    cluster.wait_for(lambda: cluster.leader_id() == 1, "broker 1 leads")
    reset(cluster)
    with ShareConsumer({"bootstrap.servers": cluster.bootstrap, "group.id": WORKERS, "share.acknowledgement.mode": "explicit"}) as worker:
        worker.subscribe([TOPIC])
        record = cluster.wait_for(lambda: list(worker.poll(0.2)), "a record")[0]
        flip(cluster.segments(1)[0], b"new-0", "records")
        worker.acknowledge(record, kind)
        worker.commit_sync()
    assert work(cluster, 1) == NEW[:1]
