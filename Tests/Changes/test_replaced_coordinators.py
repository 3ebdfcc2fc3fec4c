"""A coordinator whose metadata is late does not know that it was replaced. The producers begin with transaction version 1."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kafka.protocol import admin, consumer, producer

import single_requests as requests
from single_requests import GROUP, TOPIC, TRANSACTION, Transaction


@pytest.fixture
def cluster(brokers):
    return brokers(3, {"broker.session.timeout.ms": 6_000})


def others(cluster, number):
    return sorted(set(cluster.nodes) - {number})


def replace_unnoticed(cluster, old, topic="__transaction_state", key="payments", kind=TRANSACTION):
    rest = others(cluster, old)
    cluster.delay_metadata(old)
    request = admin.AlterPartitionReassignmentsRequest[0](timeout_ms=30_000, topics=[(topic, [(0, rest)])])
    assert not requests.call(cluster.informed, request).responses[0].partitions[0].error_code
    cluster.wait_for_all(lambda node: requests.find_coordinator(node, key, kind) in rest, "another coordinator")


@pytest.mark.parametrize("commit", [True, False], ids=["commit", "abort"])
def test_it_does_not_take_the_end_of_a_later_transaction_for_a_retry(cluster, commit):
    transaction = Transaction(cluster)
    old = transaction.coordinator()
    cluster.create_topic(others(cluster, old), {"min.insync.replicas": 2}, records=[])
    transaction.write(["first:1"])
    transaction.end(commit)
    cluster.wait_for(lambda: "Complete" in cluster.apus("txn", "describe", "payments", check=False).stdout, "the first is complete")
    replace_unnoticed(cluster, old)
    transaction.write(["second:2"])

    request = producer.EndTxnRequest[1](
        transactional_id=transaction.name, producer_id=transaction.producer_id, producer_epoch=transaction.epoch, committed=commit)
    assert requests.error(requests.call(cluster.nodes[old], request).error_code) in {"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"}
    transaction.end(commit)
    cluster.deliver_metadata()
    transaction.write(["third:3"])
    transaction.end(not commit)
    cluster.write(["last:4"])
    cluster.expect_records(["first:1", "second:2", "last:4"] if commit else ["third:3", "last:4"], "--read-committed")


def test_it_does_not_add_a_partition_to_a_later_transaction(cluster):
    transaction = Transaction(cluster)
    old = transaction.coordinator()
    cluster.create_topic(others(cluster, old), records=[])
    transaction.write(["first:1"])
    replace_unnoticed(cluster, old)
    transaction.end(commit=True)

    request = producer.AddPartitionsToTxnRequest[1](
        v3_and_below_transactional_id=transaction.name, v3_and_below_producer_id=transaction.producer_id,
        v3_and_below_producer_epoch=transaction.epoch, v3_and_below_topics=[(TOPIC, [0])])
    code = requests.call(cluster.nodes[old], request).results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
    assert requests.error(code) in {"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"}


@pytest.mark.parametrize("expiry_ms", [3_600_000, 500])
def test_it_does_not_verify_a_late_batch_of_an_aborted_transaction(brokers, expiry_ms):
    cluster = brokers(3, {"producer.id.expiration.check.interval.ms": 100, "producer.id.expiration.ms": expiry_ms})
    transaction = Transaction(cluster)
    old = transaction.coordinator()
    cluster.create_topic([old], records=[])
    transaction.write(["aborted:1"])
    replace_unnoticed(cluster, old)
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(batch.is_control_batch for batch, _ in requests.stored_records(cluster.nodes[old])), "the marker")
    time.sleep(1.5)

    transaction.sequence = 0
    assert requests.produce(cluster.nodes[old], ["aborted:1"], transaction=transaction) is not None
    transaction.sequence = 1
    cluster.deliver_metadata()
    transaction.write(["next:3"])
    transaction.end(commit=True)
    cluster.expect_records(["next:3"], "--read-committed")


def write_in_version_2(cluster, transaction, record):
    node = cluster.nodes[cluster.wait_for_leader()]
    cluster.wait_for(lambda: requests.produce(node, [record], transaction=transaction, version=12) is None, "a write")


def end_in_version_2(transaction, commit):
    request = producer.EndTxnRequest[5](
        transactional_id=transaction.name, producer_id=transaction.producer_id, producer_epoch=transaction.epoch, committed=commit)
    transaction.epoch, transaction.sequence = transaction.ask(request).producer_epoch, 0


@pytest.mark.parametrize("commit", [True, False], ids=["commit", "abort"])
@pytest.mark.parametrize("late", ["marker", "coordinator"])
def test_the_first_transaction_of_version_2_does_not_join_the_one_before(cluster, late, commit):
    transaction = Transaction(cluster)
    coordinator = transaction.coordinator()
    first, leader = others(cluster, coordinator) if late == "marker" else (coordinator, coordinator)
    cluster.create_topic([first, *others(cluster, first)] if late == "coordinator" else [first, leader], records=[])
    transaction.write(["first:1"])
    if late == "marker":
        cluster.delay_metadata(coordinator)
        cluster.reassign(leader)
        cluster.wait_for_isr(leader)
    else:
        replace_unnoticed(cluster, coordinator)
    transaction.end(commit)
    if late == "coordinator":
        cluster.wait_for(lambda: any(batch.is_control_batch for batch, _ in requests.stored_records(cluster.nodes[leader])), "the marker")

    assert requests.produce(cluster.nodes[leader], ["second:2"], transaction=transaction, version=12) is not None
    cluster.deliver_metadata()
    write_in_version_2(cluster, transaction, "second:2")
    end_in_version_2(transaction, not commit)
    cluster.write(["last:3"])
    cluster.expect_records(["first:1" if commit else "second:2", "last:3"], "--read-committed")


def test_a_replaced_group_coordinator_deletes_nothing(cluster):
    old = cluster.coordinator("billing", GROUP)
    cluster.create_topic(others(cluster, old))
    deletion = consumer.OffsetDeleteRequest[0](group_id="billing", topics=[(TOPIC, [(0,)])])
    cluster.wait_for(lambda: requests.commit_offset(cluster.nodes[old], "billing", 1) is None, "a commit")
    assert not requests.call(cluster.nodes[old], deletion).error_code
    replace_unnoticed(cluster, old, "__consumer_offsets", "billing", GROUP)
    new = cluster.nodes[cluster.coordinator("billing", GROUP)]
    cluster.wait_for(lambda: requests.commit_offset(new, "billing", 42) is None, "a commit")

    with ThreadPoolExecutor() as pool:
        offset = pool.submit(requests.call, cluster.nodes[old], deletion)
        group = pool.submit(requests.call, cluster.nodes[old], admin.DeleteGroupsRequest[1](groups_names=["billing"]))
        assert offset.result().error_code and group.result().results[0].error_code
    assert requests.committed_offset(new, "billing") == 42


def test_a_recreated_topic_inherits_no_offset_with_its_own_retention(brokers):
    cluster = brokers(2, {"offsets.topic.replication.factor": 1})
    coordinator = cluster.coordinator("billing", GROUP)
    node = cluster.nodes[coordinator]
    cluster.create_topic(others(cluster, coordinator))
    commit = consumer.OffsetCommitRequest[2](
        group_id="billing", generation_id_or_member_epoch=-1, member_id="", retention_time_ms=86_400_000, topics=[(TOPIC, [(0, 70, "")])])
    cluster.wait_for(lambda: not requests.call(node, commit).topics[0].partitions[0].error_code, "a commit")
    cluster.kill(coordinator)
    assert requests.delete_topic(cluster.informed) is None
    cluster.create_topic(others(cluster, coordinator))
    cluster.restart(coordinator)
    cluster.wait_for(lambda: requests.committed_offset(node, "billing") is not None, "the coordinator has loaded")
    assert requests.committed_offset(node, "billing") == -1


@pytest.mark.parametrize("adds_again", [False, True], ids=["version 2 last", "version 1 last"])
def test_a_transaction_with_batches_of_version_2_ends_without_a_new_epoch(brokers, adds_again):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    coordinator = transaction.coordinator()
    first, leader = others(cluster, coordinator)
    cluster.coordinator("billing", GROUP)
    cluster.create_topic([first, leader], records=[])
    transaction.write(["first:value"])
    cluster.delay_metadata(coordinator)
    cluster.reassign(leader)
    cluster.wait_for_isr(leader)
    write_in_version_2(cluster, transaction, "second:value")
    who = {"transactional_id": transaction.name, "producer_id": transaction.producer_id, "producer_epoch": transaction.epoch}
    if adds_again:
        transaction.ask(producer.AddOffsetsToTxnRequest[3](group_id="billing", **who))
    commit = producer.EndTxnRequest[4](committed=True, **who)
    # The producer would now send its next transaction's batches, which nothing could tell from this one's.
    assert requests.error(requests.call(cluster.nodes[coordinator], commit).error_code) == "CONCURRENT_TRANSACTIONS"
    cluster.deliver_metadata()
    transaction.ask(commit)
    cluster.expect_records(["first:value", "second:value"], "--read-committed")
