"""A replica joins the ISR with the guarantee that the records were written under, and also while the writes never pause."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, SMALL_SEGMENTS, WITHOUT_SYNCS
from compacted_backups import random_padding, stored_values, write_padding
from Harness.frame_relay import FrameRelay

FETCH = 1


def test_synced_records_stay_synced_when_they_move_under_a_weaker_policy(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2})
    cluster.alter("flush.policy", "os")
    cluster.reassign(3, 4)
    cluster.wait_for_isr(3, 4)

    cluster.lose_power(4)
    cluster.lose_power(3)
    cluster.restart(3, 4)
    cluster.expect_records(OLD)


def test_a_key_keeps_a_value_when_its_synced_one_was_compacted_away(brokers):
    cluster = brokers(4, {"replica.fetch.max.bytes": 4_096})
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", "min.insync.replicas": 2, **SMALL_SEGMENTS}, ["key:fsync", "other:fsync"])
    cluster.alter("flush.policy", "os")
    write_padding(cluster, random_padding(60))
    cluster.write(["key:os"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.wait_for(lambda: stored_values(cluster, 1, b"key") == [b"os"], "the leader compacts")
    # The copies close no segment, which would sync it.
    cluster.alter("segment.bytes", 1 << 20)
    # Their first sync is over before the new value arrives.
    cluster.configure("follower.replication.throttled.rate=30000")
    cluster.alter("follower.replication.throttled.replicas", "0:3,0:4")
    cluster.reassign(3, 4)
    cluster.wait_for_isr(3, 4)

    cluster.lose_power(4)
    cluster.lose_power(3)
    cluster.restart(3, 4)
    cluster.wait_for_isr(3, 4)
    cluster.write(NEW)
    assert "key:os" in cluster.records()


@pytest.mark.parametrize("has_transactions", [False, True])
def test_a_distant_follower_joins_under_steady_writes(brokers, request, has_transactions):
    cluster = brokers(3, {"transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1})
    cluster.stop(1)
    relay = FrameRelay(cluster.nodes[1].address, FETCH, lambda response: time.sleep(0.1) or response)
    request.addfinalizer(relay.server_close)
    cluster.nodes[1].settings["advertised.listeners"] = f"PLAINTEXT://{relay.address}"
    cluster.restart(1)
    cluster.create_topic([1, 2], {"flush.policy": "os"})
    cluster.stop(2)
    transaction = requests.Transaction(cluster) if has_transactions else None
    is_done = threading.Event()

    def write():
        while not is_done.wait(0.005):
            if transaction:
                transaction.write(NEW)
                transaction.end(commit=True)
            else:
                assert requests.produce(cluster.nodes[1], NEW) is None

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            cluster.restart(2)
            cluster.wait_for_isr(1, 2)
        finally:
            is_done.set()
        writer.result()


def test_targets_sync_what_was_committed_during_the_move(brokers):
    cluster = brokers(5)
    cluster.create_topic([1, 2], WITHOUT_SYNCS, records=None)
    cluster.stop(3, 4)
    cluster.reassign(3, 4)
    cluster.write(OLD)
    cluster.wait_for_syncs(1, 2)
    cluster.restart(3, 4)
    cluster.wait_for_isr(3, 4)
    cluster.lose_power(3)
    cluster.lose_power(4)
    cluster.restart(3, 4)
    cluster.expect_records(OLD)


def test_a_follower_joins_although_the_marker_that_it_has_to_sync_is_in_a_new_segment(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "min.insync.replicas": 2, "segment.bytes": 4_096}, records=[])
    transaction = requests.Transaction(cluster)
    for _ in range(5):
        cluster.write(["a:" + "x" * 3_900])
        cluster.kill(3)
        transaction.write(["a:" + "x" * 1_000])
        transaction.end(commit=True)
        transaction.write(["b:value"])
        cluster.restart(3)
        cluster.wait_for_isr(1, 2, 3)
