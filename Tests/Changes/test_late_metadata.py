"""A broker with late metadata makes no lasting decision by a deleted topic or an old config, and is fenced if it stays late."""

import re
import time

import pytest
from confluent_kafka import ShareConsumer

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from single_requests import GROUP, TOPIC, Transaction

pytestmark = pytest.mark.long


def recreate_topic(cluster, late):
    """Deletes the topic of the late broker, and creates it on another. That succeeds at once, or waits for the late broker."""
    other = min(set(cluster.nodes) - {late})
    cluster.delay_metadata(late)
    assert requests.delete_topic(cluster.informed) is None
    code, message = requests.create_topic(cluster.informed, [other], timeout_ms=1_000)
    if code:
        assert code == "REQUEST_TIMED_OUT" and re.search(rf"[Bb]rokers? {late}\b", message), (code, message)
        cluster.deliver_metadata()
        assert requests.create_topic(cluster.informed, [other])[0] is None
    cluster.wait_for_isr(other)


def test_a_transaction_commits_in_a_recreated_topic(brokers):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    cluster.create_topic([transaction.coordinator()])
    recreate_topic(cluster, late=transaction.coordinator())
    transaction.write(NEW)
    transaction.end(commit=True)
    # The next producer gets its epoch only after the markers are written.
    Transaction(cluster)
    cluster.deliver_metadata()
    cluster.expect_records(NEW, "--read-committed")


def test_a_late_coordinator_keeps_the_marker_for_a_recreated_topic(brokers):
    cluster = brokers(3, {"transaction.partition.verification.enable": "false"})
    transaction = Transaction(cluster)
    late = transaction.coordinator()
    other = min(set(cluster.nodes) - {late})
    cluster.create_topic([other], records=[])
    transaction.write(["first:value"])
    assert requests.delete_topic(cluster.informed) is None
    cluster.wait_for_metadata()
    # The controller learns from a heartbeat that the coordinator knows of the deletion.
    time.sleep(2)
    cluster.delay_metadata(late)
    cluster.create_topic([other], records=[])
    cluster.wait_for(lambda: requests.produce(cluster.nodes[other], NEW, transaction=transaction) is None, "the write")
    transaction.end(commit=True)
    time.sleep(3)
    cluster.deliver_metadata()
    cluster.expect_records(NEW, "--read-committed")


def test_an_offset_commit_for_a_recreated_topic_is_kept(brokers):
    cluster = brokers(3)
    late = cluster.coordinator("billing", GROUP)
    coordinator = cluster.nodes[late]
    cluster.create_topic([late])
    cluster.wait_for(lambda: requests.commit_offset(coordinator, "billing", 70) is None, "a commit for the first topic")
    recreate_topic(cluster, late)
    cluster.write(NEW)
    assert requests.commit_offset(coordinator, "billing", 3) is None
    cluster.deliver_metadata()
    assert requests.committed_offset(coordinator, "billing") == 3


def test_a_share_group_starts_by_a_config_that_the_leader_reads_late(brokers):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1})
    cluster.create_topic([1, 2, 3])
    # This creates the internal topics.
    cluster.apus("consume", TOPIC, "--share", "--group", "other", "--from-beginning", "--count", 1)
    cluster.wait_for_metadata()
    cluster.delay_metadata(1)
    cluster.apus("group", "config", "workers", "--set", "share.auto.offset.reset=earliest")
    received = set()
    with ShareConsumer({"bootstrap.servers": cluster.bootstrap, "group.id": "workers"}) as worker:

        def has_all():
            received.update(f"{each.key().decode()}:{each.value().decode()}" for each in worker.poll(0.2))
            return received == set(OLD)

        worker.subscribe([TOPIC])
        happens_within(5, has_all)
        cluster.deliver_metadata()
        cluster.wait_for(has_all, "the group receives every record")


def test_a_broker_whose_metadata_stays_late_is_fenced_until_it_catches_up(brokers):
    cluster = brokers(3, metadata_lag_max_ms=2_000)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.delay_metadata(1)
    cluster.alter("retention.ms", -1)
    cluster.wait_until_fenced(1)
    status = cluster.status()
    assert status["health"] == "degraded"
    assert any(cause["node"] == 1 and "metadata" in cause["problem"] for cause in status["causes"]), status["causes"]
    assert cluster.wait_for_leader() != 1
    assert requests.produce(cluster.nodes[1], ["stale:value"], timeout_ms=1_000) is not None
    cluster.write(NEW)

    cluster.deliver_metadata()
    cluster.wait_healthy()
    cluster.expect_records(OLD + NEW)
