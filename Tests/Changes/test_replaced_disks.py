"""A replica whose disk is replaced is refilled without an operator, and no record is lost, even if the other replicas crash."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import single_requests as requests
from changing_cluster import OLD


def expect_refill(cluster):
    cluster.wait_for_isr(1, 2)
    cluster.expect_records(OLD)


def test_both_replicas_crash_and_one_gets_a_new_disk(brokers):
    cluster = brokers(3)
    cluster.create_topic([2, 1], {"min.insync.replicas": 2})
    cluster.kill(1, 2)
    cluster.replace_disk(1)

    cluster.restart(2)
    cluster.restart(1)
    expect_refill(cluster)


def test_the_source_of_a_refill_is_killed(brokers):
    cluster = brokers(3)
    cluster.create_topic([2, 1], {"min.insync.replicas": 2})
    cluster.kill(1)
    cluster.replace_disk(1)
    cluster.pause(2)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.kill(2)

    cluster.restart(2)
    expect_refill(cluster)


@pytest.mark.parametrize("failing", [(2,), (1, 2)], ids=["leader", "both"])
def test_the_power_fails_after_a_refill_from_a_leader_with_unsynced_records(brokers, failing):
    cluster = brokers(3)
    cluster.create_topic([2, 1], {"flush.policy": "os", "min.insync.replicas": 2})
    cluster.stop(1)
    cluster.replace_disk(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)

    for number in failing:
        cluster.lose_power(number)
    cluster.restart(*failing)
    expect_refill(cluster)


def test_a_refill_begins_under_load_although_the_first_member_of_the_isr_is_a_follower(brokers):
    cluster = brokers(3)
    cluster.create_topic([2, 3, 1], {"flush.policy": "os", "min.insync.replicas": 3})
    cluster.stop(2)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(1)
    cluster.replace_disk(1)
    assert (cluster.leader_id(), cluster.partition().isr_nodes) == (3, [2, 3])
    done = threading.Event()

    # Below min.insync.replicas, these records stay above the high watermark.
    def write_until_done():
        while not done.wait(0.005):
            assert requests.produce(cluster.nodes[3], ["filler:value"], acks=1) is None

    with ThreadPoolExecutor() as pool:
        load = pool.submit(write_until_done)
        try:
            cluster.restart(1)
            cluster.wait_for_isr(1, 2, 3)
        finally:
            done.set()
        load.result()
    cluster.expect_records(OLD)
