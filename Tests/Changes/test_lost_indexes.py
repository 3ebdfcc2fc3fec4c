"""What a replica derives from its segments is rebuilt if its file vanishes."""

import pytest

from changing_cluster import NEW, OLD, SMALL_SEGMENTS
from single_requests import TOPIC, Transaction, stored_records


def let_broker_1_lead(cluster, *isr):
    cluster.wait_for_isr(*isr)
    cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
    cluster.wait_for(lambda: cluster.leader_id() == 1, "broker 1 leads")


@pytest.mark.parametrize("is_emptied", [False, True], ids=["deleted", "emptied"])
def test_a_leader_without_its_epochs_notices_a_diverged_follower(brokers, is_emptied):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.lose_leader_with([f"uncommitted-{number}:value" for number in range(len(NEW))])
    cluster.write(NEW)
    cluster.stop(3, 2)
    (file := cluster.nodes[2].data / f"{TOPIC}-0/leader-epoch-checkpoint").unlink()
    if is_emptied:
        file.write_text("0\n0\n")
    cluster.restart(2)
    assert cluster.wait_for_leader() == 2
    cluster.restart(1, 3)
    let_broker_1_lead(cluster, 1, 2, 3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.parametrize("origin", ["found", "compressed"])
def test_a_transaction_index_vanishes_before_its_first_use(brokers, origin):
    cluster = brokers(3)
    sealing = {"segment.compression": "zstd", "segment.zstd.lag.ms": 0} if origin == "compressed" else {}
    cluster.create_topic([1, 2], {**SMALL_SEGMENTS, "segment.bytes": 100_000, **sealing}, records=["key:committed"])
    transaction = Transaction(cluster)
    transaction.write(["key:aborted"])
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(batch.is_control_batch for batch, _ in stored_records(cluster.nodes[1])), "the marker")
    later = [f"{key}:" + "y" * 70_000 for key in "abc"]
    for record in later:
        cluster.write([record])
    index = cluster.nodes[1].data / f"{TOPIC}-0/{0:020}.txnindex"
    if sealing:
        cluster.wait_for(index.with_suffix(".log.zst").exists, "compression")
    else:
        cluster.stop(1)
        cluster.restart(1)
        let_broker_1_lead(cluster, 1, 2)
    index.unlink()
    cluster.expect_records(["key:committed", *later], "--read-committed")


def test_a_log_with_damage_and_without_its_epochs_does_not_lead(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.lose_leader_with([f"uncommitted-{number}:value" for number in range(len(NEW))])
    cluster.write(NEW)
    cluster.write(["last:1"])
    cluster.stop(3, 2)
    (segment,) = cluster.segments(2)
    segment.write_bytes(segment.read_bytes().replace(b"new-0", b"NEW-0"))
    segment.with_name("leader-epoch-checkpoint").unlink()
    cluster.restart(2, 1)
    assert cluster.elected_leader() is None
    cluster.restart(3)
    let_broker_1_lead(cluster, 1, 2, 3)
    cluster.expect_records([*OLD, *NEW, "last:1"])
