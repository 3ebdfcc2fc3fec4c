"""A reassignment or a repair never leaves fewer copies than there were, and its unfinished copy is not elected."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within


def move_with_one_absent_target(brokers):
    """Moves the replicas from 1,2,3 to 1,4,5. Brokers 2 and 3 are dead, 4 has the second copy, and 5 is paused."""
    cluster = brokers(5, {"reassignment.target.timeout.ms": 200})
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.kill(3, 2)
    cluster.pause(5)
    cluster.reassign(1, 4, 5)
    cluster.wait_for_isr(1, 4)
    return cluster


def test_the_controller_drops_only_the_absent_target(brokers):
    cluster = move_with_one_absent_target(brokers)
    cluster.kill(5)
    cluster.wait_for_all(lambda node: 5 not in requests.describe(node).replica_nodes, "the controller gives up broker 5")
    assert set(cluster.partition().isr_nodes) == {1, 4}
    cluster.kill(1)
    cluster.expect_records(OLD)

    cluster.restart(1, 2, 3)
    cluster.wait_for(lambda: len((found := cluster.partition()).replica_nodes) == len(found.isr_nodes) == 3, "three replicas in sync")


@pytest.mark.long
def test_a_cancellation_below_the_minimum_is_rejected(brokers):
    cluster = move_with_one_absent_target(brokers)
    assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"
    cluster.resume(5)
    cluster.wait_for_isr(1, 4, 5)
    cluster.kill(1)
    cluster.expect_records(OLD)


def test_the_only_copy_in_a_rack_stays_when_its_successor_is_unregistered(brokers):
    cluster = brokers(5, racks="abbaa")
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2, "min.insync.racks": 2})
    cluster.stop(3)
    cluster.reassign(1, 4, 3)
    cluster.wait_for_isr(1, 2, 4)
    cluster.apus("cluster", "unregister", 3)
    happens_within(2, lambda: not cluster.segments(2))
    assert 2 in cluster.partition().isr_nodes
    cluster.write(NEW)

    cluster.kill(1, 4)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
@pytest.mark.parametrize("cause", ["repair", "reassignment"])
def test_an_unclean_election_does_not_choose_an_unfinished_copy(brokers, cause):
    records = [f"{number}:{'x' * 20_000}" for number in range(200)]
    cluster = brokers(3, {"replica.fetch.max.bytes": 100_000})
    cluster.create_topic([1, 2], {"unclean.leader.election.enable": "true"}, records=[])
    for first in range(0, len(records), 4):
        cluster.write(records[first:first + 4])
    if cause == "repair":
        cluster.configure("replica.repair.delay.ms=500", "replica.repair.disk.percent=100", "replica.repair.throttled.rate=1000")
        cluster.kill(2)
    else:
        cluster.kill(2)
        plan = f'{{"version": 1, "partitions": [{{"topic": "{requests.TOPIC}", "partition": 0, "replicas": [1, 3]}}]}}'
        cluster.apus("cluster", "reassign", "apply", "-", "--throttle", "1KB", input=plan)
    cluster.wait_for(lambda: any(each.stat().st_size for each in cluster.segments(3)), "broker 3 has the first records")
    assert cluster.partition().isr_nodes == [1]

    cluster.stop(1)
    leader = cluster.elected_leader()
    cluster.restart(1)
    cluster.expect_records(records)
    assert leader is None
