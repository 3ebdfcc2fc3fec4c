"""A replica has copied a part of a compacted log when an unclean election loses the records that caused its gaps. It fills them."""

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS, NEW, SMALL_SEGMENTS
from compacted_backups import random_padding, stored_values, write_padding
from single_requests import TOPIC

CONFIGS = {"cleanup.policy": "compact", "min.insync.replicas": 1, **SMALL_SEGMENTS}
# At the throttled rate, a copy takes 30 s.
PADDING = random_padding(60)


@pytest.fixture
def cluster(brokers):
    return brokers(4, {"replica.fetch.max.bytes": 4_096})


def replace_value(cluster):
    """Afterwards, the log of broker 1 has gaps where the key's earlier records were."""
    cluster.write(["key:new"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.wait_for(lambda: stored_values(cluster, 1, b"key") == [b"new"], "the leader compacts")


def throttle_copy(cluster):
    cluster.configure("follower.replication.throttled.rate=3000")
    cluster.alter("follower.replication.throttled.replicas", "0:3")


def kill_leader_during_copy(cluster):
    cluster.wait_for(lambda: b"padding-3" in cluster.log_bytes(3), "the copy has passed the gaps")
    cluster.kill(1)
    cluster.configure("follower.replication.throttled.rate=100000000")


def let_the_copy_lead(cluster):
    cluster.wait_for_isr(2, 3)
    cluster.write(["later:value"])
    cluster.stop(2)
    assert cluster.wait_for_leader() == 3


@pytest.mark.parametrize("interruption", [None, "stop", "kill"], ids=["running", "stopped", "killed"])
def test_a_new_replica_gets_a_value_whose_replacement_is_lost(cluster, interruption):
    cluster.create_topic([1, 2], CONFIGS, records=["key:old"])
    write_padding(cluster, PADDING)
    cluster.stop(2)
    replace_value(cluster)
    throttle_copy(cluster)
    cluster.reassign(1, 2, 3)
    kill_leader_during_copy(cluster)
    if interruption:
        getattr(cluster, interruption)(3)
        cluster.restart(3)

    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    assert cluster.wait_for_leader() == 2
    let_the_copy_lead(cluster)
    cluster.expect_records(["key:old", *PADDING, "later:value"])


@pytest.mark.parametrize("misses_election", [False, True], ids=["running", "stopped"])
def test_a_returning_replica_gets_a_tombstone_whose_replacement_is_lost(cluster, misses_election):
    cluster.create_topic([1, 2, 3], CONFIGS | {"min.compaction.lag.ms": HOUR_MS}, records=["key:old"])
    cluster.stop(3)
    cluster.write(["key"])
    write_padding(cluster, PADDING)
    cluster.stop(2)
    # Only broker 1 compacts.
    cluster.alter("min.compaction.lag.ms", 0)
    replace_value(cluster)
    cluster.alter("min.compaction.lag.ms", HOUR_MS)
    throttle_copy(cluster)
    cluster.restart(3)
    kill_leader_during_copy(cluster)
    if misses_election:
        cluster.stop(3)

    cluster.restart(2)
    cluster.alter("unclean.leader.election.enable", "true")
    assert cluster.wait_for_leader() == 2
    cluster.alter("unclean.leader.election.enable", "false")
    if misses_election:
        cluster.restart(3)
    let_the_copy_lead(cluster)
    cluster.write(["last:value"])
    assert stored_values(cluster, 3, b"key")[-1:] == [None]


def test_uncommitted_records_do_not_survive_in_a_gap_at_the_start_of_the_log(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], SMALL_SEGMENTS | {"cleanup.policy": "compact,delete"}, ["a:1", "b:1"])
    cluster.stop(3)
    cluster.lose_leader_with(NEW[:4], transaction=requests.IDEMPOTENT)
    for number in range(8):
        cluster.write([f"hot:v{number}"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.wait_for(lambda: b"v6" not in cluster.log_bytes(2), "the old values are compacted away")
    assert requests.delete_records(cluster.nodes[2], 4) is None
    # Broker 3 does not learn where the epoch of its first batch began.
    cluster.restart(3)
    cluster.wait_for_isr(2, 3)
    cluster.stop(2)
    cluster.restart(1)
    cluster.wait_for_isr(1, 3)
    cluster.stop(3)

    cluster.expect_records(["hot:v7"])
    cluster.write(NEW[:4], transaction=requests.IDEMPOTENT)
    cluster.expect_records(["hot:v7", *NEW[:4]])
