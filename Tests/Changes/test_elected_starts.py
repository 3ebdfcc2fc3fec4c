"""Deleted records stay deleted when a comparison elects a replica that missed DeleteRecords, and that one crashes."""

import threading

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from test_recovered_quorums import copy_metadata, recover_quorum

ALTER_PARTITION = 56

pytestmark = pytest.mark.long


def delete_without_broker_3(brokers, replicas):
    """Only broker 3 keeps the new records."""
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.write(NEW)
    cluster.stop(3)
    cluster.reassign(*replicas)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)
    return cluster


@pytest.mark.parametrize("replicas", [[3], [1, 2, 3]], ids=["one replica", "three"])
def test_a_slow_checkpoint(brokers, tmp_path, replicas):
    cluster, gate = delete_without_broker_3(brokers, replicas), tmp_path / "gate"
    cluster.nodes[3].environment["SLOW_CHECKPOINT_FILE"] = str(gate)
    cluster.restart(3)
    gate.touch()
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    happens_within(1, lambda: len(cluster.partition().isr_nodes) == 3)
    cluster.alter("min.insync.replicas", 1)

    cluster.kill(1, 2, 3)
    gate.unlink()
    cluster.restart(1, 2, 3)
    cluster.wait_for_isr(*replicas)
    cluster.expect_records((OLD + NEW)[50:])


def test_a_missing_log_that_is_put_back(brokers, tmp_path):
    cluster = delete_without_broker_3(brokers, [3])
    cluster.restart(3)
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    cluster.kill(3)
    cluster.deliver_metadata()

    log = cluster.nodes[3].data / "orders-0"
    away = log.rename(tmp_path / "away")
    cluster.restart(3)
    cluster.wait_for_heartbeats(3)
    cluster.kill(3)
    away.rename(log)
    cluster.restart(3)
    cluster.expect_records((OLD + NEW)[50:])


def test_a_leader_takes_no_write_before_it_has_stored_the_start(brokers, tmp_path):
    """After a quorum recovery, a record of a later epoch passes for proof that it has."""
    cluster, gate = delete_without_broker_3(brokers, [3]), tmp_path / "gate"
    cluster.nodes[3].environment["SLOW_CHECKPOINT_FILE"] = str(gate)
    cluster.restart(3)
    gate.touch()
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    cluster.wait_for_metadata()
    assert not happens_within(2, lambda: requests.produce(cluster.nodes[3], ["early:value"], acks=1) is None)
    gate.unlink()
    cluster.write(["late:value"])
    cluster.expect_records([*(OLD + NEW)[50:], "late:value"])


def begin_anew_with_a_pending_deletion(brokers, request):
    """Broker 3 leads an empty log. The controller gets its report of the recovery once the returned event is set."""
    cluster = delete_without_broker_3(brokers, [3])
    cluster.restart(3)
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    cluster.kill(3)
    cluster.deliver_metadata()
    cluster.replace_disk(3)
    cluster.restart(3)

    gate = threading.Event()
    request.addfinalizer(gate.set)
    cluster.relay.pass_on = lambda frame: (int.from_bytes(frame[4:6]) != ALTER_PARTITION or gate.wait()) and frame
    cluster.wait_for(lambda: cluster.apus("storage", "give-up", 3, "orders:0", check=False).returncode == 0, "the log is given up")
    cluster.alter("flush.policy", "fsync")
    cluster.wait_for_leader()
    return cluster, gate


def test_a_new_log_keeps_its_records_through_a_quorum_recovery(brokers, request):
    cluster, gate = begin_anew_with_a_pending_deletion(brokers, request)
    cluster.reassign(3, 4)
    cluster.wait_for_metadata()
    restore = copy_metadata(cluster)
    gate.set()
    cluster.wait_for_isr(3, 4)
    cluster.write(NEW)
    cluster.kill(1, 2, 3, 4)
    restore()
    recover_quorum(cluster)
    cluster.restart(1, 2, 3, 4)
    cluster.wait_for_isr(3, 4)
    cluster.expect_records(NEW)


def test_a_new_log_keeps_its_records(brokers, request):
    cluster, _ = begin_anew_with_a_pending_deletion(brokers, request)
    acknowledged = cluster.offer([f"fresh-{number}:value" for number in range(100)])
    cluster.kill(3)
    cluster.relay.pass_on = lambda frame: frame
    cluster.restart(3)
    cluster.write(NEW)
    cluster.expect_records(acknowledged + NEW)


@pytest.mark.parametrize("deleted", [0, 50])
def test_a_longer_suspect_dies_after_the_election(brokers, deleted):
    """The synced replica stays eligible, unless the suspect has missed a deletion. The partition then waits for it."""
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "min.insync.replicas": 2})
    cluster.stop(3)
    cluster.lose_leader_with(NEW)
    cluster.alter("flush.policy", "fsync")
    unsynced = cluster.nodes[2].data / "apus-unsynced-topics"
    cluster.wait_for(lambda: not unsynced.read_text(), "broker 2 has synced its records")
    cluster.pause(2)
    cluster.restart(1)
    cluster.kill(1)
    cluster.resume(2)
    if deleted:
        cluster.wait_for(lambda: requests.delete_records(cluster.nodes[2], deleted, 2_000) is None, "the deletion")
    cluster.kill(2)
    cluster.restart(1)
    cluster.delay_metadata(1)
    cluster.restart(2, 3)
    assert cluster.wait_for_leader() == 1
    cluster.kill(1)
    cluster.deliver_metadata()
    if deleted:
        cluster.restart(1)
    cluster.wait_for_isr(*([1, 2, 3] if deleted else [2, 3]))
    cluster.expect_records(OLD[deleted:], ignored=NEW)
