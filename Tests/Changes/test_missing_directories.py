"""A broker runs once without the directory of a replica. No record is lost if that directory is put back."""

import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest

from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from single_requests import TOPIC


@contextmanager
def running_without(cluster, number, directory):
    """Starts a stopped broker without the directory. Afterwards, kills the broker and puts the directory back."""
    away = directory.rename(cluster.nodes[number].data.with_name("away"))
    cluster.restart(number)
    cluster.wait_for_heartbeats(number)
    yield
    cluster.kill(number)
    shutil.rmtree(directory, ignore_errors=True)
    away.rename(directory)


def run_without_partition_directory(cluster, number):
    with running_without(cluster, number, cluster.nodes[number].data / f"{TOPIC}-0"):
        assert cluster.leader_id() is None


def create_topic_on_a_second_disk(cluster, configs):
    """Broker 1 has its replica there, and broker 2 leads. Returns the disk."""
    node = cluster.nodes[1]
    disk = node.data.with_name("second-disk")
    cluster.stop(1)
    node.settings["log.dirs"] = f"{node.data},{disk}"
    cluster.restart(1)
    cluster.create_topic([2, 1, 3], configs)
    cluster.apus("broker", "move-replicas", 1, TOPIC, "--to", disk)
    cluster.wait_for((disk / f"{TOPIC}-0").exists, "the replica has moved")
    cluster.wait_for_heartbeats(1)
    return disk


def leave_the_only_synced_copy_on_broker_1(cluster):
    """Broker 1 stops with the new records. The leader has not synced them, and broker 3 lacks them."""
    cluster.wait_for_syncs(2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(1)


def test_the_last_leader_gets_its_partition_directory_back(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 1})
    cluster.stop(3, 2)
    cluster.write(NEW)
    cluster.stop(1)
    run_without_partition_directory(cluster, 1)

    cluster.restart(1, 2, 3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_an_election_waits_for_an_eligible_replica_that_got_its_partition_directory_back(brokers):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(1)
    cluster.lose_power(2)
    run_without_partition_directory(cluster, 1)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)

    cluster.restart(2, 3)
    happens_within(1.5, cluster.leader_id)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_an_eligible_replica_starts_without_its_second_disk_while_the_leader_loses_power(brokers):
    cluster = brokers(4)
    disk = create_topic_on_a_second_disk(cluster, WITHOUT_SYNCS)
    leave_the_only_synced_copy_on_broker_1(cluster)
    # Broker 2 loses power here, but the controller does not notice at once.
    cluster.pause(2)
    with running_without(cluster, 1, disk):
        happens_within(5, lambda: not cluster.partition().eligible_leader_replicas)
    cluster.lose_power(2)

    cluster.restart(1, 2, 3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_a_broker_restarts_without_its_partition_directory_after_the_leader_lost_power(brokers):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], WITHOUT_SYNCS)
    leave_the_only_synced_copy_on_broker_1(cluster)
    cluster.pause(2)
    with running_without(cluster, 1, cluster.nodes[1].data / f"{TOPIC}-0"):
        cluster.lose_power(2)
        cluster.stop(1)
        cluster.restart(1)
        cluster.wait_for_heartbeats(1)
        cluster.restart(2, 3)
        happens_within(4, cluster.leader_id)

    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_a_partition_directory_is_put_back_on_the_second_disk_while_the_first_could_have_a_refill(brokers):
    cluster = brokers(4)
    disk = create_topic_on_a_second_disk(cluster, WITHOUT_SYNCS)
    leave_the_only_synced_copy_on_broker_1(cluster)
    cluster.pause(2)
    with running_without(cluster, 1, disk / f"{TOPIC}-0"):
        cluster.stop(1)
    cluster.lose_power(2)

    cluster.restart(1, 2, 3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.long
def test_an_outdated_disk_is_put_back_after_a_member_of_the_isr_was_refilled(brokers):
    cluster = brokers(4)
    disk = create_topic_on_a_second_disk(cluster, {"min.insync.replicas": 2})
    cluster.stop(3, 1, 2)
    # The eligible replicas become the ISR, although both are fenced.
    cluster.turn_off_elr()
    cluster.wait_for_isr(1, 2)
    node = cluster.nodes[1]
    node.settings["log.dirs"] = f"{node.data}"
    cluster.restart(1)
    cluster.restart(2)
    cluster.write(NEW)
    cluster.wait_for_heartbeats(1)
    cluster.stop(2, 1)

    node.settings["log.dirs"] = f"{node.data},{disk}"
    cluster.restart(1)
    cluster.elected_leader()
    cluster.restart(2, 3)
    cluster.expect_records(OLD + NEW)


def test_a_new_log_is_durable_before_its_high_watermark(brokers):
    """Otherwise a power loss leaves a high watermark without a log, which looks like a directory that was moved away."""
    cluster = brokers(1, {"replica.high.watermark.checkpoint.interval.ms": 100})
    cluster.create_topic([1], {"flush.policy": "os", "min.insync.replicas": 1})
    node = cluster.nodes[1]
    checkpoint = node.data / "replication-offset-checkpoint"

    cluster.wait_for(lambda: checkpoint.exists() and f"{TOPIC} 0 {len(OLD)}" in checkpoint.read_text(), "the high watermark is stored")
    synced = [line.partition(" ")[2] for line in Path(node.environment["SYNC_TRACE"]).read_text().splitlines()]
    # The flush that syncs the names also syncs this file.
    assert str((node.data / f"{TOPIC}-0" / "partition.metadata").resolve()) in synced
    assert cluster.unsynced_segments(1)
