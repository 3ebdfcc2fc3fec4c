"""A power loss on all replicas does not change how a transaction ended."""

import pytest
from kafka.protocol import producer

import single_requests as requests
from changing_cluster import happens_within
from single_requests import GROUP, TOPIC, Transaction, stored_records

OFFSETS, DECISIONS = "__consumer_offsets", "__transaction_state"


def wait_until_complete(cluster):
    cluster.wait_for(lambda: "Complete" in cluster.apus("txn", "describe", "payments", check=False).stdout, "the transaction is complete")


@pytest.mark.parametrize("commits", [True, False], ids=["commit", "abort"])
def test_a_marker_that_is_written_after_a_switch_to_os(brokers, commits):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader, follower = replicas = sorted(set(cluster.nodes) - {transaction.coordinator()})
    cluster.create_topic(replicas, {"min.insync.replicas": 2}, records=[])
    transaction.write(["first:1"])
    cluster.stop(follower)
    transaction.end(commit=commits)
    cluster.alter("flush.policy", "os")
    cluster.restart(follower)
    wait_until_complete(cluster)
    assert any(batch.is_control_batch for batch, _ in stored_records(cluster.nodes[leader]))

    for number in replicas:
        cluster.nodes[number].kill()
    cluster.wait_until_fenced(*replicas)
    for number in replicas:
        cluster.drop_unsynced(number)
    cluster.restart(*replicas)
    cluster.wait_for_isr(*replicas)
    transaction.write(["second:2"])
    transaction.end(commit=not commits)
    cluster.write(["last:3"])
    cluster.expect_records(["first:1" if commits else "second:2", "last:3"], "--read-committed")


def test_the_marker_of_a_transactions_offsets_is_synced_under_os(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3])
    transaction, coordinator = Transaction(cluster), cluster.nodes[cluster.coordinator("readers", GROUP)]
    cluster.apus("topic", "alter", OFFSETS, "--config", "flush.policy=os")
    cluster.wait_for_metadata()
    ids = {"transactional_id": transaction.name, "producer_id": transaction.producer_id, "producer_epoch": transaction.epoch}
    transaction.ask(producer.AddOffsetsToTxnRequest[1](group_id="readers", **ids))
    commit = producer.TxnOffsetCommitRequest[1](group_id="readers", topics=[(TOPIC, [(0, 50, "")])], **ids)
    cluster.wait_for(lambda: not requests.call(coordinator, commit).topics[0].partitions[0].error_code, "the offset is sent")
    cluster.wait_for(lambda: all(cluster.unsynced_segments(number, OFFSETS) for number in cluster.nodes), "every replica has it")
    transaction.end(commit=True)
    wait_until_complete(cluster)
    assert not any(cluster.unsynced_segments(number, OFFSETS) for number in cluster.nodes)


def test_a_decision_is_synced_although_its_topic_is_set_to_os(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3])
    transaction = Transaction(cluster)
    cluster.apus("topic", "alter", DECISIONS, "--config", "flush.policy=os")
    cluster.wait_for_metadata()
    cluster.wait_for_heartbeats()
    before = len(cluster.log_bytes(transaction.coordinator(), DECISIONS))
    transaction.write(["first:1"])
    transaction.end(commit=True)
    wait_until_complete(cluster)
    assert len(cluster.log_bytes(transaction.coordinator(), DECISIONS)) > before
    assert happens_within(3, lambda: not any(cluster.unsynced_segments(number, DECISIONS) for number in cluster.nodes))
