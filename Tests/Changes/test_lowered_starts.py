"""A follower's log restarts at a lower offset, and its checkpoint with it. Deleted records stay deleted if the next one is slow."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from single_requests import TOPIC

MORE = [f"more-{number}:value" for number in range(100)]


def slow_down_checkpoints(node, gate, once_there_is):
    gate.symlink_to(node.data / f"{TOPIC}-0" / once_there_is)
    node.environment["SLOW_CHECKPOINT_FILE"] = str(gate)


@pytest.mark.parametrize("start", [100, 150], ids=["between batches", "within a batch"])
def test_a_new_replica(brokers, tmp_path, start):
    cluster, gate = brokers(3), tmp_path / "gate"
    cluster.create_topic([1])
    cluster.write(MORE)
    assert requests.delete_records(cluster.nodes[1], start) is None
    cluster.stop(2)
    slow_down_checkpoints(cluster.nodes[2], gate, once_there_is=f"{100:020}.log")
    cluster.restart(2)
    cluster.reassign(2)
    happens_within(2, lambda: list(cluster.partition().replica_nodes) == [2])
    cluster.kill(2)
    gate.unlink()
    cluster.restart(2)
    cluster.wait_for_isr(2)
    cluster.expect_records((OLD + MORE)[start:])


def test_a_deletion_after_an_unclean_election_waits_for_the_follower(brokers, tmp_path):
    cluster, gate = brokers(3), tmp_path / "gate"
    cluster.create_topic([1, 2], {"unclean.leader.election.enable": "true"})
    cluster.stop(1)
    cluster.write(MORE)
    cluster.write(NEW)
    assert requests.delete_records(cluster.nodes[2], 200) is None
    cluster.stop(2)
    cluster.nodes[2].environment["SLOW_CHECKPOINT_FILE"] = str(gate)
    cluster.restart(1)
    assert cluster.wait_for_leader() == 1
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    gate.touch()
    assert requests.delete_records(cluster.nodes[1], 50, timeout_ms=1_000) == "REQUEST_TIMED_OUT"
    gate.unlink()
    assert requests.delete_records(cluster.nodes[1], 50) is None
