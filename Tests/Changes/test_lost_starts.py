"""Deleted records stay deleted when one replica's disk forgets the log start offset."""

import pytest

import single_requests as requests
from changing_cluster import OLD


@pytest.mark.parametrize("damage", ["deleted", "emptied"])
def test_a_lost_checkpoint(brokers, damage):
    cluster = brokers(2)
    cluster.create_topic([1])
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.kill(1)
    for checkpoint in cluster.nodes[1].data.glob("*-checkpoint"):
        checkpoint.unlink() if damage == "deleted" else checkpoint.write_text("")
    cluster.restart(1)
    cluster.expect_records(OLD[50:])


@pytest.mark.parametrize("deleted", [50, len(OLD)])
def test_a_restored_leader_beside_a_suspect(brokers, deleted):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2})
    restore = cluster.copy_disk(1)
    assert requests.delete_records(cluster.nodes[1], deleted) is None
    cluster.kill(2, 1)
    (cluster.nodes[2].data / ".apus_synced").unlink()
    restore()
    cluster.restart(2, 1)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records(OLD[deleted:])
