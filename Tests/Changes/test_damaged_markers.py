"""Damage in a log does not change the outcome of a transaction when the producer state is rebuilt."""

import struct

import pytest
from kafka.protocol.consumer import FetchRequest

import single_requests as requests
from changing_cluster import HOUR_MS, SMALL_SEGMENTS
from Harness.apus_process import apus
from single_requests import TOPIC, Transaction

MAGIC, ATTRIBUTES, TIMESTAMP, PRODUCER_ID, MARKER_TYPE = 16, 22, 34, 50, 69
IS_TRANSACTIONAL = 0x10


def damage(segment, batch, field, mask=1):
    data, starts = bytearray(segment.read_bytes()), [0]
    while starts[-1] < len(data):
        starts.append(starts[-1] + 12 + int.from_bytes(data[starts[-1] + 8:starts[-1] + 12]))
    data[starts[:-1][batch] + field] ^= mask
    segment.write_bytes(data)


def lose_snapshots(segment):
    for snapshot in segment.parent.glob("*.snapshot"):
        snapshot.write_bytes(bytes(20))


def start(brokers, configs=None):
    """Broker 1 leads, and broker 3 coordinates the transactions."""
    cluster = brokers(3)
    assert requests.create_topic(cluster.informed, [3], name="__transaction_state")[0] is None
    cluster.create_topic([1, 2], configs, records=[])
    return cluster, Transaction(cluster)


def lead_again(cluster):
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
    cluster.wait_for_all(lambda node: requests.describe(node).leader_id == 1, "broker 1 leads")


def wait_for_repair(cluster, offset):
    request = FetchRequest[4](replica_id=-1, max_bytes=1 << 20, isolation_level=1, topics=[(TOPIC, [(0, offset, 1 << 20)])])
    cluster.wait_for(lambda: requests.call(cluster.nodes[1], request).responses[0].partitions[0].records, f"offset {offset} is served")


def aborted_ranges(segment):
    index = segment.with_suffix(".txnindex")
    return [entry[2:4] for entry in struct.iter_unpack(">hqqqq", index.read_bytes())] if index.exists() else []


@pytest.mark.parametrize("commits_first", [False, True], ids=["abort first", "commit first"])
@pytest.mark.parametrize("batch, field", [(1, MAGIC), (1, MARKER_TYPE), (0, PRODUCER_ID)], ids=["framing", "marker type", "producer"])
def test_the_snapshots_are_lost_too(brokers, commits_first, batch, field):
    cluster = brokers(3)
    cluster.create_topic([1], records=[])
    transaction = Transaction(cluster)
    for commits in (commits_first, not commits_first):
        transaction.write(["committed:value" if commits else "aborted:value"])
        transaction.end(commit=commits)
    cluster.write(["last:value"])
    cluster.expect_records(["committed:value", "last:value"], "--read-committed")
    cluster.stop(1)
    (segment,) = cluster.segments(1)
    before = aborted_ranges(segment)
    assert len(before) == 1
    damage(segment, batch, field)
    lose_snapshots(segment)
    cluster.restart(1)
    cluster.wait_for_leader()
    # This loads the producer state.
    transaction.write(["next:value"])
    cluster.stop(1)
    assert aborted_ranges(segment) == before


@pytest.mark.parametrize("field", [MAGIC, TIMESTAMP, PRODUCER_ID], ids=["framing", "timestamp", "producer"])
def test_the_next_abort_does_not_cover_a_transaction_whose_commit_is_damaged(brokers, field):
    cluster, transaction = start(brokers)
    transaction.write(["committed:value"])
    transaction.end(commit=True)
    cluster.write(["last:value"])
    cluster.expect_records(["committed:value", "last:value"], "--read-committed")
    cluster.stop(1)
    (segment,) = cluster.segments(1)
    damage(segment, 1, field)
    lose_snapshots(segment)
    lead_again(cluster)
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    found = cluster.wait_for(lambda: cluster.records("--read-committed"), "the last stable offset advances")
    assert found == ["committed:value", "last:value"]


def test_a_batch_that_loses_its_transactional_flag_is_aborted_all_the_same(brokers):
    cluster, transaction = start(brokers)
    cluster.write(["first:value"])
    transaction.write(["aborted:value"])
    cluster.write(["last:value"])
    cluster.stop(1)
    (segment,) = cluster.segments(1)
    damage(segment, 1, ATTRIBUTES, IS_TRANSACTIONAL)
    lose_snapshots(segment)
    lead_again(cluster)
    transaction.end(commit=False)
    wait_for_repair(cluster, 1)
    cluster.expect_records(["first:value", "last:value"], "--read-committed")


@pytest.mark.parametrize("damaged", [[1], [0, 1], [0, 2]], ids=["across the start", "before and across", "before and after"])
def test_a_segment_is_repaired_although_its_first_records_are_deleted(brokers, damaged):
    cluster, _ = start(brokers, {"segment.bytes": 4_096})
    for batch in (["deleted:value"], ["deleted:value", "a:value"], ["b:value"], ["c:value"]):
        cluster.write(batch)
    cluster.close_segment()
    assert requests.delete_records(cluster.nodes[1], 2) is None
    cluster.stop(1)
    for batch in damaged:
        damage(cluster.segments(1)[0], batch, TIMESTAMP)
    lead_again(cluster)
    for offset in (2, 3):
        wait_for_repair(cluster, offset)
    cluster.expect_records(["a:value", "b:value", "c:value"])
    cluster.stop(1)
    apus("log", "verify", cluster.nodes[1].data)


@pytest.mark.parametrize("damaged", [[1], [1, 2]], ids=["the marker", "the next batch too"])
def test_compaction_does_not_take_later_transactions_for_one_whose_deleted_marker_is_damaged(brokers, damaged):
    cluster, transaction = start(brokers, SMALL_SEGMENTS | {"cleanup.policy": "compact,delete", "min.compaction.lag.ms": HOUR_MS})
    committed = ["a:value", "b:value", "c:value"]
    for record in ["aborted:value", *committed]:
        transaction.write([record])
        transaction.end(commit=record in committed)
    cluster.expect_records(committed, "--read-committed")
    cluster.close_segment()
    assert requests.delete_records(cluster.nodes[1], 2) is None
    cluster.stop(1)
    for batch in damaged:
        damage(cluster.segments(1)[0], batch, TIMESTAMP)
    lead_again(cluster)
    wait_for_repair(cluster, 2)
    cluster.alter("min.compaction.lag.ms", 0)
    cluster.wait_for(lambda: any("compacted" in line for line in cluster.nodes[1].log), "compaction")
    cluster.expect_records(committed, "--read-committed")
