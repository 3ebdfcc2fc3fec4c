"""A comparison elects no replica that can still lose the log that it reported."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within


def test_a_replica_that_has_yet_to_read_its_removal(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3])
    cluster.remove_unnoticed(1, [2, 3])
    assert requests.produce(cluster.nodes[1], NEW, timeout_ms=300) == "REQUEST_TIMED_OUT"
    cluster.reassign(2, 3, 1)
    cluster.kill(3, 2)
    cluster.restart(2)
    cluster.elected_leader()

    cluster.deliver_metadata()
    cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD, ignored=NEW)


def test_a_suspect_does_not_outrank_what_a_leader_with_its_own_minimum_commits(brokers):
    cluster = brokers(4)
    cluster.configure("min.insync.replicas=2")
    cluster.create_topic([1, 2, 3], {"flush.policy": "os"})
    cluster.stop(3)
    cluster.pause(2)
    cluster.wait_for_heartbeats(1)
    assert requests.produce(cluster.nodes[1], NEW, timeout_ms=300, transaction=requests.IDEMPOTENT) == "REQUEST_TIMED_OUT"
    with ThreadPoolExecutor() as pool:
        stopped = pool.submit(cluster.nodes[1].stop)
        cluster.wait_for(lambda: cluster.leader_id() == 2, "broker 2 leads")
        cluster.pause(1)
        cluster.resume(2)
        cluster.wait_for_isr(2)
        cluster.write([f"uncommitted-{number}:value" for number in range(len(NEW))], acks=1)
        cluster.kill(2)
        cluster.resume(1)
        assert stopped.result() == 0
    cluster.wait_until_fenced(1)
    cluster.restart(2)
    cluster.stop(2)
    cluster.restart(1)
    assert cluster.wait_for_leader() == 1

    refused = cluster.turn_off_elr(check=False)
    assert refused.returncode == 1 and "outside the ISR of orders-0" in refused.stderr
    cluster.turn_off_elr("--unsafe")
    assert requests.set_own_config(cluster.nodes[1], 1, "min.insync.replicas", 1) is None
    cluster.write(NEW, transaction=requests.IDEMPOTENT)
    cluster.kill(1)
    cluster.restart(2, 3, 1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_an_unsynced_copy_of_records_that_were_committed_under_fsync(brokers):
    cluster = brokers(4, {"replica.fetch.max.bytes": 8_192, "replica.fetch.response.max.bytes": 8_192})
    cluster.create_topic([1, 2, 4], {"min.insync.replicas": 2})
    cluster.alter("flush.policy", "os")
    cluster.wait_for_heartbeats()
    for _ in range(100):
        cluster.close_segment()
    cluster.reassign(1, 2)
    cluster.wait_for_isr(1, 2)
    cluster.configure("follower.replication.throttled.rate=4000")
    cluster.alter("follower.replication.throttled.replicas", "*")
    cluster.reassign(3)
    cluster.wait_for(lambda: len(cluster.log_bytes(3)) > 5_000, "broker 3 has a part")

    cluster.lose_power(2)
    cluster.lose_power(1)
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    happens_within(1, lambda: not cluster.segments(1))
    cluster.lose_power(3)
    cluster.deliver_metadata()
    cluster.restart(3)
    cluster.expect_records(OLD)
