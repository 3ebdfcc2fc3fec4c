"""Damage in a log does not change the outcome of a transaction when the producer state is rebuilt."""

import struct

import pytest

from single_requests import Transaction

MAGIC, PRODUCER_ID, MARKER_TYPE = 16, 50, 69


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
