"""A reassignment neither completes nor is cancelled while a replica that it would drop may have the only complete log."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within


def begin_move(cluster, configs=WITHOUT_SYNCS):
    """From broker 2 to 3, while 1 is down. It stays open, because 3 alone is below the minimum. Only 2 and 3 get the new records."""
    cluster.create_topic([2, 1], configs)
    cluster.stop(1)
    cluster.reassign(3, 1)
    cluster.wait_for_isr(2, 3)
    cluster.wait_for_syncs(2, 3)
    cluster.write(NEW)


def expect_move_to_complete(cluster):
    cluster.wait_for_isr(1, 3)
    cluster.wait_for_all(lambda node: requests.describe(node).replica_nodes == [3, 1], "the reassignment completes")
    cluster.expect_records(OLD + NEW)


def test_the_source_crashes_before_the_target_loses_power(brokers):
    cluster = brokers(4)
    begin_move(cluster)
    cluster.kill(2)
    # Broker 3 loses power here, but the controller does not notice at once.
    cluster.pause(3)
    cluster.restart(2)
    happens_within(2, lambda: not cluster.segments(2))
    cluster.lose_power(3)

    cluster.restart(3, 1)
    expect_move_to_complete(cluster)


def test_the_source_restarts_without_the_elr(brokers):
    cluster = brokers(4)
    cluster.turn_off_elr()
    begin_move(cluster, {"min.insync.replicas": 2})
    cluster.stop(2)
    cluster.restart(2)
    cluster.wait_for_isr(2, 3)
    cluster.kill(3)
    cluster.expect_records(OLD + NEW)

    cluster.restart(3, 1)
    expect_move_to_complete(cluster)


@pytest.mark.parametrize("submitted", ["once", "twice"])
def test_the_partition_is_offline_without_the_elr(brokers, submitted):
    cluster = brokers(4)
    begin_move(cluster)
    cluster.kill(2)
    cluster.lose_power(3)
    cluster.restart(2)
    cluster.turn_off_elr()
    if submitted == "twice":
        cluster.reassign(3, 1)

    cluster.restart(3, 1)
    expect_move_to_complete(cluster)


def test_a_cancellation_keeps_a_target_that_crashed_before_the_leader_loses_power(brokers):
    cluster = brokers(5)
    cluster.create_topic([1, 2], WITHOUT_SYNCS)
    cluster.stop(4)
    cluster.reassign(1, 2, 3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(1)
    cluster.write(NEW)
    cluster.kill(3)
    # Broker 2 loses power here, but the controller does not notice at once.
    cluster.pause(2)
    cluster.restart(3)
    code = requests.reassign(cluster.informed, None)
    cluster.lose_power(2)

    cluster.restart(1, 2)
    cluster.expect_records(OLD + NEW)
    assert code == "INVALID_REPLICA_ASSIGNMENT"


@pytest.mark.parametrize("cause", ["timeout", "unregistration", "cancellation"])
def test_going_back_to_one_replica_does_not_drop_the_second_copy(brokers, cause):
    # The racks rule out a substitute.
    cluster = brokers(4, {"reassignment.target.timeout.ms": 200} if cause == "timeout" else {}, racks="abcd")
    cluster.create_topic([1], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1)
    cluster.pause(3)
    cluster.reassign(1, 2, 3)
    cluster.wait_for_isr(1, 2)
    cluster.write(NEW)
    # Broker 1 loses power here, but the controller does not notice at once.
    cluster.pause(1)
    cluster.kill(3)
    if cause == "cancellation":
        assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"
    else:
        if cause == "unregistration":
            cluster.apus("cluster", "unregister", 3)
        cluster.wait_for(lambda: cluster.partition().replica_nodes == [1, 2], "only the absent target is dropped")
    cluster.lose_power(1)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


def test_going_back_does_not_rely_on_an_original_replica_that_is_down(brokers):
    cluster = brokers(5, {"reassignment.target.timeout.ms": 200}, racks="abacd")
    cluster.create_topic([1, 2], WITHOUT_SYNCS | {"min.insync.racks": 2})
    cluster.wait_for_syncs(1, 2)
    cluster.pause(4)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.write(NEW)
    cluster.lose_power(2)
    cluster.kill(4)
    cluster.wait_for(lambda: 4 not in cluster.partition().replica_nodes, "the target is given up")
    assert 3 in cluster.partition().replica_nodes
    cluster.lose_power(1)
    cluster.restart(1, 2)
    cluster.expect_records(OLD + NEW)


def test_going_back_without_the_elr_keeps_every_copy(brokers):
    cluster = brokers(4, {"reassignment.target.timeout.ms": 200}, racks="abcd")
    cluster.turn_off_elr()
    cluster.create_topic([1])
    cluster.pause(3)
    cluster.reassign(1, 2, 3)
    cluster.wait_for_isr(1, 2)
    cluster.kill(3)
    cluster.wait_for(lambda: 3 not in cluster.partition().replica_nodes, "the target is given up")
    assert cluster.partition().replica_nodes == [1, 2]


def test_a_move_without_the_elr_waits_for_all_of_its_replicas(brokers):
    cluster = brokers(4)
    cluster.turn_off_elr()
    for number, node in cluster.nodes.items():
        assert requests.set_own_config(node, number, "min.insync.replicas", 2) is None
    begin_move(cluster, {"flush.policy": "os", "flush.messages": len(OLD)})
    cluster.stop(2)
    assert not happens_within(1, lambda: 2 not in cluster.partition().replica_nodes)
    cluster.restart(1, 2)
    expect_move_to_complete(cluster)


def lose_an_original_replica_during_a_move(cluster, configs=None):
    cluster.create_topic([1, 2], configs)
    cluster.pause(4)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.kill(2)


@pytest.mark.parametrize("minimum_of", ["the topic", "the broker", "the broker's file"])
def test_a_cancellation_does_not_rely_on_an_original_replica_that_is_down(brokers, minimum_of):
    cluster = brokers(5, racks="abacd")
    if minimum_of != "the topic":
        cluster.turn_off_elr()
    if minimum_of == "the broker":
        assert requests.set_own_config(cluster.nodes[1], 1, "min.insync.replicas", 2) is None
    if minimum_of == "the broker's file":
        cluster.apus("broker", "config", "--default", "--delete", "min.insync.replicas")
        cluster.stop(1)
        cluster.nodes[1].settings["min.insync.replicas"] = 2
        cluster.restart(1)
    lose_an_original_replica_during_a_move(cluster, {"min.insync.replicas": 2, "min.insync.racks": 2} if minimum_of == "the topic" else {})
    assert requests.reassign(cluster.informed, None) == "INVALID_REPLICA_ASSIGNMENT"
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    assert requests.reassign(cluster.informed, None) is None


def test_a_cancellation_without_the_elr_needs_only_the_minimum(brokers):
    cluster = brokers(5, racks="abacd")
    cluster.turn_off_elr()
    lose_an_original_replica_during_a_move(cluster)
    assert requests.reassign(cluster.informed, None) is None
    cluster.wait_for_isr(1)
    cluster.expect_records(OLD)


def test_a_repair_drops_a_dead_replica_in_place_of_a_healthy_one(brokers):
    cluster = brokers(4, racks="aaba")
    cluster.create_topic([1, 2])
    cluster.delay_metadata(3)
    for key, value in (("replica.repair.disk.percent", 100), ("replica.repair.delay.ms", 2_000)):
        assert requests.set_own_config(cluster.informed, "", key, value) is None
    cluster.wait_for(lambda: 3 in cluster.partition().replica_nodes, "the repair of the rack spread begins")
    # It would replace broker 2.
    cluster.kill(1)
    cluster.deliver_metadata()
    cluster.wait_for(lambda: len(cluster.partition().replica_nodes) == 2, "the repair ends")
    assert set(cluster.partition().replica_nodes) == {2, 3}
    cluster.expect_records(OLD)


def test_a_repair_without_the_elr_also_replaces_a_second_dead_replica(brokers):
    cluster = brokers(5)
    cluster.turn_off_elr()
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.relay.set_late([4, 5])
    for key, value in (("disk.percent", 100), ("max.failed.brokers", 2), ("delay.ms", 1_000)):
        assert requests.set_own_config(cluster.informed, "", f"replica.repair.{key}", value) is None
    cluster.kill(3)
    cluster.wait_for(lambda: len(cluster.partition().replica_nodes) == 4, "the repair begins")
    cluster.kill(2)
    cluster.deliver_metadata()
    cluster.wait_for(lambda: set(cluster.partition().replica_nodes) == {1, 4, 5}, "both are replaced")
    cluster.expect_records(OLD)


def test_giving_up_a_target_keeps_the_racks(brokers):
    cluster = brokers(5, {"reassignment.target.timeout.ms": 200}, racks="abacd")
    cluster.turn_off_elr()
    cluster.create_topic([1, 2], {"min.insync.racks": 2})
    cluster.pause(4)
    cluster.reassign(3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.kill(4)
    cluster.wait_for(lambda: set(cluster.partition().replica_nodes) == {2, 3}, "the move ends")
