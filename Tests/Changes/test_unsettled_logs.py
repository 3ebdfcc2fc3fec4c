"""A comparison elects no replica that can still lose the log that it reported."""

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
