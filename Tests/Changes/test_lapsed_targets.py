"""Taking a move back keeps a target that has left the ISR, while too few other replicas have its records."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from single_requests import TOPIC


@pytest.mark.parametrize("cause", ["timeout", "unregistration", "cancellation", "new plan"])
def test_a_target_restarts_without_the_elr(brokers, cause):
    cluster = brokers(5, {"reassignment.target.timeout.ms": 3_000} if cause == "timeout" else {}, racks="abcde")
    cluster.turn_off_elr()
    cluster.create_topic([1, 2], WITHOUT_SYNCS)
    cluster.stop(2)
    cluster.pause(4)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(1, 3)
    cluster.wait_for_syncs(1, 3)
    cluster.write(NEW)
    # Broker 1 loses power here, but the controller does not notice at once.
    cluster.pause(1)
    cluster.stop(3)
    cluster.restart(3)
    cluster.kill(4)
    if cause == "cancellation":
        assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"
    else:
        if cause == "unregistration":
            cluster.apus("cluster", "unregister", 4)
        if cause == "new plan":
            cluster.reassign(1, 2)
        cluster.wait_for(lambda: 4 not in cluster.partition().replica_nodes, "the absent target is dropped")
    assert 3 in cluster.partition().replica_nodes
    cluster.lose_power(1)
    cluster.restart(1, 2)
    cluster.expect_records(OLD + NEW)
    if cause == "cancellation":
        cluster.wait_for_isr(1, 2, 3)
        assert requests.reassign(cluster.informed, None) is None
    cluster.wait_for(lambda: len(cluster.partition().replica_nodes) == 2, "the move ends")


def test_a_comparison_elects_another_former_member(brokers):
    cluster = brokers(6, {"reassignment.target.timeout.ms": 200}, racks="abcdef")
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "min.insync.replicas": 2})
    cluster.stop(2, 3)
    cluster.pause(5)
    cluster.reassign(1, 4, 5)
    cluster.wait_for_isr(1, 4)
    cluster.write(NEW)
    cluster.kill(4, 1, 5)
    cluster.restart(1, 4)
    cluster.delay_metadata(1)
    cluster.restart(2)
    assert cluster.wait_for_leader() == 1
    assert not happens_within(2, lambda: 4 not in cluster.partition().replica_nodes)
    cluster.kill(1)
    cluster.deliver_metadata()
    cluster.replace_disk(1)
    cluster.restart(1, 3)
    if cluster.elected_leader() is None:
        cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.expect_records(OLD + NEW)


def test_a_cancellation_does_not_count_the_rack_of_an_elr_member(brokers):
    cluster = brokers(6, {"replica.lag.time.max.ms": 2_000}, racks="aabbab")
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2, "min.insync.racks": 2})
    cluster.pause(5)
    cluster.reassign(1, 5, 4)

    def do_both_become_eligible():
        """One that leaves the ISR a moment before the other does not."""
        for number in cluster.paused - {5}:
            cluster.resume(number)
        cluster.wait_for_isr(1, 2, 3, 4)
        cluster.wait_for_heartbeats(1)
        cluster.pause(3)
        cluster.pause(4)
        requests.produce(cluster.nodes[1], ["filler:x"], acks=1)
        cluster.wait_for_isr(1, 2)
        return set(cluster.partition().eligible_leader_replicas) == {3, 4}

    cluster.wait_for(do_both_become_eligible, "brokers 3 and 4 are in the ELR")
    cluster.kill(3)
    assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"


def test_a_target_that_was_in_the_isr_counts_toward_the_majority(brokers):
    cluster = brokers(5)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2})
    cluster.kill(2)
    cluster.pause(4)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(1, 3)
    cluster.write(NEW)
    cluster.kill(3, 1, 4)
    cluster.restart(1, 3, 4)
    cluster.expect_records(OLD + NEW)


def test_a_move_under_os_keeps_old_records_on_disk(brokers):
    cluster = brokers(5)
    cluster.create_topic([1, 2], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(3, 4)
    cluster.lose_power(3)
    cluster.lose_power(4)
    cluster.restart(3, 4)
    cluster.expect_records(OLD)


def test_a_new_controller_does_not_know_the_minimum_of_a_broker_that_is_down(brokers):
    cluster = brokers(4, racks="abcd")
    cluster.turn_off_elr()
    cluster.apus("broker", "config", "--default", "--delete", "min.insync.replicas")
    cluster.stop(1, 3)
    cluster.nodes[1].settings["min.insync.replicas"] = 2
    cluster.restart(1)
    cluster.create_topic([1], {"flush.policy": "os", "flush.messages": len(OLD)})
    cluster.reassign(1, 2, 3)
    cluster.wait_for_isr(1, 2)
    cluster.write(NEW)
    cluster.pause(1)
    assert cluster.voter.stop() == 0
    cluster.voter.start()
    cluster.wait_for_heartbeats(2, 4)
    assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"
    cluster.lose_power(1)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


def test_a_target_is_unregistered_after_the_last_original_holder(brokers):
    cluster = brokers(5, {"broker.session.timeout.ms": 4_000})
    cluster.create_topic([1, 2], WITHOUT_SYNCS)
    cluster.stop(4)
    cluster.reassign(1, 2, 3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(2)
    cluster.write(NEW)
    cluster.kill(3)
    cluster.lose_power(1)
    for number in (3, 1):
        cluster.restart(number)
        cluster.stop(number)
    for number in (1, 3):
        cluster.apus("cluster", "unregister", number)
    cluster.restart(1, 2, 3)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records(OLD + NEW)
