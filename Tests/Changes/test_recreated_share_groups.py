"""A share group that is deleted and created again does not inherit the old group's progress."""

import time

import pytest
from confluent_kafka import AcknowledgeType, ShareConsumer

import single_requests as requests
from changing_cluster import OLD
from single_requests import TOPIC

GROUP = "workers"


@pytest.fixture
def cluster(brokers):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1})
    cluster.create_topic([1, 2, 3])
    return cluster


def reset_to_earliest(cluster):
    """Creates the group if it does not exist."""
    cluster.apus("group", "reset-offsets", GROUP, "--share", "--topic", TOPIC, "--to-earliest")


def recreate_group(cluster):
    cluster.apus("group", "delete", GROUP)
    reset_to_earliest(cluster)


def expect_all_records(cluster, first=AcknowledgeType.ACCEPT):
    """A share consumer acknowledges the first record with `first`, and accepts the others."""
    received = set()
    config = {"bootstrap.servers": cluster.bootstrap, "group.id": GROUP, "share.acknowledgement.mode": "explicit"}
    with ShareConsumer(config) as consumer:

        def has_all():
            for each in consumer.poll(0.2):
                received.add(f"{each.key().decode()}:{each.value().decode()}")
                consumer.acknowledge(each, first if each.offset() == 0 else AcknowledgeType.ACCEPT)
            consumer.commit_sync()
            return received == set(OLD)

        consumer.subscribe([TOPIC])
        cluster.wait_for(has_all, "the group receives every record")


def test_the_old_group_had_not_finished_its_first_record(cluster):
    reset_to_earliest(cluster)
    expect_all_records(cluster, first=AcknowledgeType.RELEASE)

    recreate_group(cluster)
    expect_all_records(cluster)


@pytest.mark.long
def test_the_old_group_had_a_dead_letter_that_could_not_be_written(cluster):
    # Each reset raises the state epoch.
    reset_to_earliest(cluster)
    reset_to_earliest(cluster)
    cluster.apus("group", "config", GROUP, "--set", "errors.deadletterqueue.topic.name=dlq.orders")
    cluster.wait_for_metadata()
    cluster.apus("consume", TOPIC, "--share", "--group", GROUP, "--reject", "--count", 1)
    cluster.apus("consume", TOPIC, "--share", "--group", GROUP, "--count", len(OLD) - 1)

    recreate_group(cluster)
    cluster.apus("topic", "create", "dlq.orders", "--config", "errors.deadletterqueue.group.enable=true")
    cluster.wait_for_metadata()
    # Gives the leader the time to write the dead letter, and then the old group's state.
    time.sleep(3)
    expect_all_records(cluster)


@pytest.mark.long
def test_a_new_coordinator_has_no_record_of_the_old_group(brokers):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1, "offsets.topic.segment.bytes": 4_096})
    coordinator = cluster.coordinator(GROUP, requests.GROUP)
    # The partition's leader keeps running, and remembers the old group.
    others = [number for number in cluster.nodes if number != coordinator]
    cluster.create_topic(others)
    reset_to_earliest(cluster)
    expect_all_records(cluster, first=AcknowledgeType.RELEASE)
    cluster.apus("group", "delete", GROUP)

    commit_count = 300
    for offset in range(commit_count):
        assert requests.commit_offset(cluster.nodes[coordinator], "filler", offset) is None

    def is_compacted(number):
        log = cluster.log_bytes(number, "__consumer_offsets")
        return 0 < log.count(b"filler") < commit_count // 2

    cluster.wait_for(lambda: all(map(is_compacted, others)), "compaction removes the old group's epoch")
    cluster.stop(coordinator)
    reset_to_earliest(cluster)
    expect_all_records(cluster)
