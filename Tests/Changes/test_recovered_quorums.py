"""After a quorum recovery, nobody knows the last ISR. The election must find the committed log all the same, or wait."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from Harness.apus_process import apus
from test_quorum_recovery import config_file


def recover_quorum(cluster):
    """Leaves the brokers down."""
    for node in (cluster.voter, *cluster.nodes.values()):
        node.kill()
    apus("quorum", "recover", "--config", config_file(cluster.voter), "--confirm")
    cluster.voter.spawn()


@pytest.mark.parametrize("deleted", [50, len(OLD)])
def test_a_replica_has_missed_a_deletion(brokers, deleted):
    cluster = brokers(3)
    cluster.create_topic([3, 1, 2], {"min.insync.replicas": 2})
    cluster.stop(3)
    assert requests.delete_records(cluster.nodes[cluster.wait_for_leader()], deleted) is None
    recover_quorum(cluster)
    cluster.restart(1, 2, 3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD[deleted:])


def test_the_longest_log_has_missed_a_deletion(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.lose_leader_with(NEW)
    assert requests.delete_records(cluster.nodes[cluster.wait_for_leader()], 50) is None
    recover_quorum(cluster)
    cluster.restart(1, 2, 3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD[50:], ignored=NEW)


def test_older_records_were_committed_over_a_later_epoch(brokers):
    cluster = brokers(4, {"replica.high.watermark.checkpoint.interval.ms": 100})
    cluster.create_topic([1, 3, 2], {"min.insync.replicas": 2})
    cluster.stop(2)
    cluster.lose_leader_with(NEW, transaction=requests.IDEMPOTENT)
    assert requests.produce(cluster.nodes[3], [f"lone-{number}:value" for number in range(8)], acks=1) is None
    cluster.kill(3)
    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2)
    # The producer's retry.
    cluster.write(NEW, transaction=requests.IDEMPOTENT)
    checkpoint = cluster.nodes[1].data / "replication-offset-checkpoint"
    cluster.wait_for(lambda: f"orders 0 {len(OLD + NEW)}" in checkpoint.read_text(), "the high watermark is stored")
    recover_quorum(cluster)
    cluster.restart(1, 2, 3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)


def test_stale_replicas_do_not_stay_eligible(brokers):
    cluster = brokers(6)
    cluster.create_topic([1, 2, 3, 4, 5], {"min.insync.replicas": 2})
    cluster.stop(3, 4, 5)
    cluster.write(NEW)
    recover_quorum(cluster)
    cluster.restart(2, 3, 4, 5, 6)
    cluster.relay.set_late([2, 3, 4, 5])
    cluster.restart(1)
    assert cluster.wait_for_leader() == 1
    cluster.kill(1, 2)
    cluster.deliver_metadata()
    assert not happens_within(2, cluster.leader_id)
    cluster.restart(1, 2)
    cluster.expect_records(OLD + NEW)
