"""No election loses an acknowledged record, although a setting or a registration changes during the failure."""

import os
import shutil

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from single_requests import TOPIC


def create_topic_without_syncs(cluster, replicas=(1, 2, 3)):
    """The old records are on disk, and later ones stay in the page cache."""
    cluster.create_topic(list(replicas), WITHOUT_SYNCS)
    cluster.wait_for_syncs(*replicas)


def leave_the_only_complete_log_beside_a_suspect(cluster):
    """Stops all replicas. Only broker 1 has the new records and the deletion of the first 50. Broker 2 is a suspect."""
    create_topic_without_syncs(cluster, [2, 1, 3])
    cluster.stop(3)
    cluster.write(NEW)
    cluster.lose_power(2)
    cluster.wait_for_leader()
    cluster.pause(1)
    cluster.restart(2)
    cluster.kill(2)
    cluster.resume(1)
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[1], 50) is None, "the deletion is acknowledged")
    cluster.stop(1)


def expect_election_to_wait_for(cluster, last, others, records):
    cluster.restart(*others)
    leader = cluster.elected_leader()
    cluster.restart(last)
    cluster.expect_records(records)
    assert leader is None


@pytest.mark.long
def test_a_replica_that_missed_a_deletion_has_the_longest_log(brokers):
    cluster = brokers(4)
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    cluster.stop(3)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)

    cluster.restart(3)
    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2, 3)
    assert cluster.records() == (OLD + NEW)[50:]


@pytest.mark.long_except("stopped")
@pytest.mark.parametrize("interruption", ["fenced", "stopped"])
def test_a_replica_that_missed_a_deletion_is_elected_twice(brokers, interruption):
    cluster = brokers(4, metadata_lag_max_ms=8_000 if interruption == "fenced" else 600_000)
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    cluster.stop(3)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)

    # Broker 3 is elected, but does not learn of it.
    cluster.restart(3)
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    if interruption == "fenced":
        cluster.wait_until_fenced(3)
        cluster.deliver_metadata()
    else:
        assert cluster.wait_for_leader() == 3
        cluster.stop(3)
        cluster.deliver_metadata()
        cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records((OLD + NEW)[50:])


def test_a_replica_that_missed_a_deletion_becomes_the_only_one_and_crashes(brokers):
    cluster = brokers(4)
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    cluster.stop(3)
    cluster.reassign(3)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)

    # The election of broker 3 completes the reassignment. Broker 3 learns of neither.
    cluster.restart(3)
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    cluster.kill(3)
    cluster.deliver_metadata()
    cluster.restart(3)
    cluster.expect_records((OLD + NEW)[50:])


@pytest.mark.long
def test_a_suspect_that_missed_a_deletion_has_an_equal_log(brokers):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], {"flush.policy": "os", "min.insync.replicas": 2})
    cluster.kill(3)
    cluster.kill(2)
    cluster.wait_for_leader()
    cluster.pause(1)
    cluster.restart(2)
    cluster.kill(2)
    cluster.resume(1)
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[1], 50) is None, "the deletion is acknowledged")
    cluster.kill(1)

    cluster.restart(2, 1)
    cluster.wait_for_isr(1, 2)
    assert cluster.records() == OLD[50:]


def test_the_only_member_of_the_isr_leads_again_after_a_crash(brokers):
    # The session of the stopped broker outlasts the test.
    cluster = brokers(4, {"broker.session.timeout.ms": 600_000})
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 1})
    cluster.kill(3)
    cluster.stop(2)
    cluster.write(NEW)
    cluster.kill(1)

    cluster.restart(1)
    assert cluster.wait_for_leader() == 1
    cluster.expect_records(OLD + NEW)


def test_the_minimum_is_raised_while_the_leader_has_late_metadata(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2}, records=[])
    cluster.stop(3)
    cluster.write(OLD)
    cluster.stop(2)
    # The leader must know that broker 3 is back, and 3 must not catch up yet.
    cluster.pause(1)
    cluster.restart(3)
    cluster.pause(3)
    cluster.resume(1)
    cluster.wait_for_all(lambda node: 3 in requests.unfenced_brokers(node), "the leader knows broker 3")
    cluster.delay_metadata(1)
    cluster.alter("min.insync.replicas", 3)
    cluster.resume(3)
    happens_within(3, lambda: 3 in cluster.partition().isr_nodes)
    # The leader learns of the larger ISR a moment after the controller.
    is_acknowledged = happens_within(1, lambda: cluster.offer(NEW))
    cluster.kill(1, 3)
    cluster.deliver_metadata()

    cluster.restart(2)
    leader = cluster.elected_leader()
    cluster.restart(1, 3)
    if is_acknowledged:
        cluster.expect_records(OLD + NEW)
        assert leader is None
    else:
        cluster.expect_records(OLD, ignored=NEW)


@pytest.mark.long
@pytest.mark.parametrize(
    "release, ending", [(None, None), ("FOURTH_RELEASE_BINARY", "stop"), ("FOURTH_RELEASE_BINARY", "kill")],
    ids=["current", "upgraded", "rolled-back-after-a-crash"])
def test_the_flush_policy_becomes_fsync_after_a_power_loss(brokers, release, ending):
    if release and release not in os.environ:
        pytest.skip(f"{release} is not set")
    cluster = brokers(4)
    current = cluster.nodes[2].binary
    if release:
        # A rollback. The earlier release does not update the list of unsynced topics that the current one keeps.
        getattr(cluster, ending)(2)
        cluster.nodes[2].binary = os.environ[release]
        cluster.restart(2)
    create_topic_without_syncs(cluster)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.lose_power(2)
    cluster.alter("flush.policy", "fsync")
    cluster.stop(1)
    cluster.nodes[2].binary = current

    cluster.restart(2, 3)
    leader = cluster.elected_leader()
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)
    assert leader is None


@pytest.mark.long
def test_the_flush_policy_becomes_fsync_while_a_follower_has_late_metadata(brokers):
    cluster = brokers(4)
    create_topic_without_syncs(cluster)
    cluster.stop(3)
    cluster.delay_metadata(2)
    cluster.alter("flush.policy", "fsync")
    acknowledged = cluster.offer(NEW)
    cluster.lose_power(2)
    cluster.kill(1)
    cluster.deliver_metadata()

    cluster.restart(2, 3)
    cluster.elected_leader()
    cluster.restart(1)
    cluster.expect_records(OLD + acknowledged, ignored=() if acknowledged else NEW)


@pytest.mark.long_except("leader last")
@pytest.mark.parametrize(("first", "last"), [([2, 3], [1]), ([1], [2, 3])], ids=["leader last", "leader first"])
def test_the_most_complete_log_leads_after_unclean_stops(brokers, first, last):
    cluster = brokers(4)
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    cluster.kill(3, 2)
    cluster.lose_power(1)

    cluster.restart(*first)
    leader = cluster.elected_leader()
    cluster.restart(*last)
    cluster.expect_records(OLD + NEW)
    assert leader is None
    cluster.wait_healthy()


@pytest.mark.long
def test_writes_resume_without_the_elr_after_the_only_in_sync_replica_lost_power(brokers):
    cluster = brokers(4)
    cluster.turn_off_elr()
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    # The followers learn from this write that the new records are committed.
    cluster.write(["last:value"])
    cluster.stop(3, 2)
    cluster.lose_power(1)

    cluster.restart(2, 3)
    cluster.restart(1)
    cluster.write(["later:value"])
    cluster.expect_records([*OLD, *NEW, "last:value", "later:value"])
    cluster.wait_healthy()


def test_a_replica_is_added_again_without_the_elr_after_the_only_replica_lost_power(brokers):
    cluster = brokers(3)
    cluster.turn_off_elr()
    create_topic_without_syncs(cluster, [1, 2])
    cluster.write(NEW)
    # The follower learns from this write that the new records are committed.
    cluster.write(["last:value"])
    cluster.stop(2)
    cluster.reassign(1)
    cluster.lose_power(1)
    cluster.restart(1)
    cluster.wait_for_leader()

    cluster.reassign(1, 2)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.write(["later:value"])
    cluster.stop(1)
    cluster.restart(1)
    assert cluster.wait_for_leader() == 2
    cluster.expect_records([*OLD, "later:value"])


@pytest.mark.long
def test_an_unregistered_broker_does_not_lead_from_an_old_copy_of_its_disk(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3])
    restore = cluster.copy_disk(1)
    cluster.write(NEW)
    cluster.stop(3, 2)
    cluster.kill(1)
    cluster.apus("cluster", "unregister", 1)
    restore()

    cluster.restart(1)
    assert cluster.elected_leader() is None, f"it leads with {len(cluster.records())} of {len(OLD + NEW)} records"
    cluster.restart(2, 3)
    assert cluster.elected_leader() is None
    assert cluster.status()["health"] != "healthy"
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.expect_records(OLD + NEW)
    cluster.wait_healthy()


def test_the_last_holder_is_unregistered_beside_a_suspect(brokers):
    cluster = brokers(4)
    leave_the_only_complete_log_beside_a_suspect(cluster)
    cluster.apus("cluster", "unregister", 1)
    cluster.restart(2, 3)
    assert cluster.elected_leader() is None, f"a consumer reads {len(cluster.records())} records without an unclean election"

    cluster.restart(1)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.expect_records(OLD[50:] + NEW)


@pytest.mark.parametrize(
    ("replicas", "target"), [([2, 1, 3], None), ([2, 1, 3], [2, 3, 4]), ([2, 3], [2, 3, 1, 4])], ids=["assigned", "removing", "adding"])
def test_the_last_holder_is_unregistered_before_a_power_loss_is_known(brokers, replicas, target):
    cluster = brokers(5 if target else 4)
    create_topic_without_syncs(cluster, replicas)
    if target:
        cluster.stop(4)
        cluster.reassign(*target)
        cluster.wait_for_isr(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.lose_power(2)
    cluster.stop(1)
    cluster.apus("cluster", "unregister", 1)
    expect_election_to_wait_for(cluster, last=1, others=[2, 3], records=OLD + NEW)


@pytest.mark.parametrize(("replicas", "target"), [([2, 1, 3], [2, 3, 4]), ([2, 3], [2, 3, 1, 4])], ids=["removing", "adding"])
def test_a_holder_is_unregistered_before_the_leader_loses_power(brokers, replicas, target):
    cluster = brokers(5)
    create_topic_without_syncs(cluster, replicas)
    cluster.stop(4)
    cluster.reassign(*target)
    cluster.wait_for_isr(1, 2, 3)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(1)
    cluster.apus("cluster", "unregister", 1)
    cluster.lose_power(2)
    expect_election_to_wait_for(cluster, last=1, others=[2, 3], records=OLD + NEW)


@pytest.mark.long
def test_the_last_holder_returns_empty_and_its_log_is_given_up(brokers):
    cluster = brokers(4)
    leave_the_only_complete_log_beside_a_suspect(cluster)
    shutil.rmtree(cluster.nodes[1].data)
    cluster.nodes[1].data.mkdir()
    cluster.restart(1, 2, 3)
    assert cluster.elected_leader() is None

    cluster.wait_for(lambda: cluster.apus("storage", "give-up", 1, f"{TOPIC}:0", check=False).returncode == 0, "the log is given up")
    assert not happens_within(4, cluster.leader_id), f"a consumer reads {len(cluster.records())} records without an unclean election"
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.expect_records(OLD)


def test_a_cancellation_does_not_drop_the_suspect_with_the_only_complete_log(brokers):
    cluster = brokers(5)
    create_topic_without_syncs(cluster, [1, 2])
    cluster.stop(4)
    cluster.reassign(1, 2, 3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(1)
    cluster.write(NEW)
    cluster.kill(3)
    cluster.lose_power(2)
    cluster.restart(3)
    cluster.stop(3)

    code = requests.reassign(cluster.informed, None)
    expect_election_to_wait_for(cluster, last=3, others=[1, 2], records=OLD + NEW)
    assert code == "INVALID_REPLICA_ASSIGNMENT"


def test_a_new_controller_waits_for_a_starting_replica(brokers, tmp_path):
    cluster = brokers(4)
    create_topic_without_syncs(cluster)
    cluster.write(NEW)
    cluster.stop(3)
    cluster.lose_power(2)
    cluster.lose_power(1)
    loading = tmp_path / "loading"
    loading.touch()
    cluster.nodes[3].environment["SLOW_LOAD_FILE"] = str(loading)
    cluster.nodes[3].spawn()
    cluster.wait_for_heartbeats(3)
    # Its next heartbeat arrives after the new controller's first comparison.
    cluster.pause(3)
    cluster.restart(1, 2)

    assert cluster.voter.stop() == 0
    cluster.voter.start()
    cluster.wait_for_heartbeats(1, 2)
    leader = cluster.elected_leader()
    loading.unlink()
    cluster.resume(3)
    cluster.nodes[3].wait_until_ready()
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)
    assert leader is None
