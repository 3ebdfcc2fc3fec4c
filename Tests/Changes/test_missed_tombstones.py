"""A replica that compaction has kept from seeing a tombstone or a transaction marker copies the log again."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, SMALL_SEGMENTS
from single_requests import Transaction

COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 100, **SMALL_SEGMENTS}
PADDING = [f"padding-{number}:" + "p" * 1_500 for number in range(40)]

pytestmark = pytest.mark.long


def delete_and_abort(cluster, transaction):
    cluster.write(["deleted"])
    transaction.end(commit=False)
    # Compaction keeps a producer's last transaction, so another follows.
    transaction = Transaction(cluster)
    transaction.write(NEW)
    transaction.end(commit=True)

    def are_removed():
        cluster.close_segment()
        stored = requests.stored_records(cluster.nodes[1])
        return not any(record.abort if batch.is_control_batch else record.key == b"deleted" for batch, record in stored)

    cluster.wait_for(are_removed, "the leader removes the tombstone and the abort marker")


@pytest.mark.parametrize("absence", ["reassigned", "restored"])
def test_a_replica_returns(brokers, absence):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], COMPACTED, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    if absence == "restored":
        restore = cluster.copy_disk(3)
    else:
        cluster.stop(3)
        cluster.reassign(1, 2)
    delete_and_abort(cluster, transaction)
    if absence == "restored":
        cluster.stop(3)
        restore()
    else:
        cluster.reassign(1, 2, 3)
    cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(2, 1)
    cluster.expect_records(OLD + NEW, "--read-committed")


def test_the_leader_changes_during_a_copy(brokers):
    cluster = brokers(3, {"replica.fetch.max.bytes": 4_096})
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.enable=false")
    cluster.create_topic([1, 2], COMPACTED, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    for each in PADDING:
        cluster.write([each])
    delete_and_abort(cluster, transaction)
    # Broker 2 learns what its leader has removed, but keeps those records.
    for number in 2, 1:
        cluster.stop(number)
        cluster.close_segment()
        cluster.restart(number)
        cluster.wait_for_isr(1, 2)

    cluster.alter("follower.replication.throttled.replicas", "0:3")
    cluster.apus("broker", "config", 3, "--set", "follower.replication.throttled.rate=1000")
    cluster.reassign(1, 2, 3)
    cluster.wait_for(lambda: len(cluster.segments(3)) > 1, "the copy from broker 2 begins")
    cluster.stop(2)
    assert len(cluster.segments(3)) < len(PADDING) // 2
    cluster.apus("broker", "config", 3, "--set", "follower.replication.throttled.rate=100000000")
    cluster.wait_for_isr(1, 3)
    cluster.stop(1)
    cluster.restart(1, 2)
    assert cluster.leader_id() == 3
    cluster.expect_records(OLD + PADDING + NEW, "--read-committed")


def test_the_leader_has_lost_its_high_watermark(brokers):
    cluster = brokers(4, {"replica.high.watermark.checkpoint.interval.ms": 600_000})
    cluster.create_topic([1, 3], {**COMPACTED, "min.insync.replicas": 2}, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    cluster.stop(3)
    cluster.reassign(1)
    cluster.wait_for_isr(1)
    delete_and_abort(cluster, transaction)
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    cluster.reassign(2, 3)
    cluster.kill(2)
    cluster.restart(2)
    cluster.wait_for_leader()
    cluster.restart(3)
    cluster.wait_for_isr(2, 3)
    cluster.stop(2)
    cluster.expect_records(OLD + NEW, "--read-committed")
