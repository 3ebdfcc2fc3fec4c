"""Damage in a log does not change the outcome of a transaction when the producer state is rebuilt."""

import struct

import pytest

import single_requests as requests
from single_requests import Transaction

MAGIC, TIMESTAMP, PRODUCER_ID, MARKER_TYPE = 16, 34, 50, 69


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
    data, before = bytearray(segment.read_bytes()), aborted_ranges(segment)
    assert len(before) == 1
    data[batch * (12 + int.from_bytes(data[8:12])) + field] ^= 1
    segment.write_bytes(data)
    for snapshot in segment.parent.glob("*.snapshot"):
        snapshot.write_bytes(bytes(20))
    cluster.restart(1)
    cluster.wait_for_leader()
    # This loads the producer state.
    transaction.write(["next:value"])
    cluster.stop(1)
    assert aborted_ranges(segment) == before


@pytest.mark.parametrize("field", [MAGIC, TIMESTAMP, PRODUCER_ID], ids=["framing", "timestamp", "producer"])
def test_the_next_abort_does_not_cover_a_transaction_whose_commit_is_damaged(brokers, field):
    cluster = brokers(3)
    assert requests.create_topic(cluster.informed, [3], name="__transaction_state")[0] is None
    cluster.create_topic([1, 2], records=[])
    transaction = Transaction(cluster)
    transaction.write(["committed:value"])
    transaction.end(commit=True)
    cluster.write(["last:value"])
    cluster.expect_records(["committed:value", "last:value"], "--read-committed")
    cluster.stop(1)
    (segment,) = cluster.segments(1)
    data = bytearray(segment.read_bytes())
    data[12 + int.from_bytes(data[8:12]) + field] ^= 1
    segment.write_bytes(data)
    for snapshot in segment.parent.glob("*.snapshot"):
        snapshot.write_bytes(bytes(20))
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
    cluster.wait_for_all(lambda node: requests.describe(node).leader_id == 1, "broker 1 leads")
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    found = cluster.wait_for(lambda: cluster.records("--read-committed"), "the last stable offset advances")
    assert found == ["committed:value", "last:value"]
