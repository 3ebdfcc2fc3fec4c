"""After a quorum recovery, nobody knows the last ISR. The election must find the committed log all the same, or wait."""

import os
import shutil

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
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


def test_a_longer_log_of_an_earlier_epoch_does_not_replace_emptied_ones(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.lose_leader_with(NEW)
    cluster.write(["later:value"])
    assert requests.delete_records(cluster.nodes[cluster.wait_for_leader()], len(OLD) + 1) is None
    recover_quorum(cluster)
    cluster.restart(1, 2, 3)
    assert cluster.elected_leader() is None
    assert "no data loss" not in cluster.apus("cluster", "elect", "--unclean", "--all", "--preview").stdout


def test_an_emptied_log_from_before_an_unclean_election_does_not_count(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    cluster.stop(2)
    cluster.write(NEW)
    assert requests.delete_records(cluster.nodes[1], len(OLD + NEW)) is None
    cluster.kill(1)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.write(["after:value"])
    recover_quorum(cluster)
    cluster.restart(1, 2, 3)
    cluster.expect_records([*OLD, "after:value"])


@pytest.mark.parametrize("policy", ["fsync", "os"])
def test_the_election_waits_for_an_unregistered_broker(brokers, policy):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"flush.policy": policy})
    cluster.stop(2, 3)
    cluster.write(NEW)
    recover_quorum(cluster)
    cluster.restart(2, 3)
    cluster.apus("cluster", "unregister", 1)
    assert cluster.elected_leader() is None
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


def test_the_elr_stays_on_while_the_election_waits(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"flush.policy": "os"})
    recover_quorum(cluster)
    # Both become suspects, but never run together.
    cluster.restart(3, 1)
    cluster.kill(1)
    cluster.restart(2)
    assert "waiting for a replica log comparison" in cluster.turn_off_elr(check=False).stderr


@pytest.mark.long
def test_an_earlier_suspect_does_not_lead_without_the_elr(brokers):
    cluster = brokers(4, {"broker.session.timeout.ms": 3_000})
    cluster.create_topic([1, 2, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.lose_power(1)
    cluster.stop(2)
    cluster.restart(1)
    cluster.turn_off_elr()
    recover_quorum(cluster)
    cluster.restart(1, 3, 4)
    assert not happens_within(10, cluster.leader_id)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records(OLD + NEW)


def test_the_current_log_was_emptied_after_an_unclean_election(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    cluster.stop(2)
    cluster.write(NEW)
    cluster.stop(1)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.write(["after:value"])
    assert requests.delete_records(cluster.nodes[2], len(OLD) + 1) is None
    recover_quorum(cluster)
    cluster.restart(1, 2, 3)
    assert cluster.elected_leader() != 1


@pytest.mark.parametrize("replicas", [[1, 2, 3], [1, 2]], ids=["three replicas", "two replicas"])
def test_giving_up_a_replica_leaves_the_election_to_the_operator(brokers, replicas):
    cluster = brokers(4)
    cluster.create_topic(replicas)
    cluster.stop(*replicas[1:])
    cluster.write(NEW)
    recover_quorum(cluster)
    (cluster.nodes[1].data / "apus-directories").unlink()
    cluster.restart(1, 2, 3, 4)
    assert "No election is needed" not in cluster.apus("storage", "give-up", 1, "--all", "--yes").stderr
    assert cluster.elected_leader() is None
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records(OLD + NEW)


def test_no_automatic_unclean_election_chooses_an_unfinished_copy(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2, "unclean.leader.election.enable": "true"})
    cluster.stop(3)
    cluster.reassign(1, 3)
    recover_quorum(cluster)
    cluster.restart(3, 4)
    assert not happens_within(6, cluster.leader_id)
    assert requests.reassign(cluster.informed, [1, 2]) == "INVALID_REPLICA_ASSIGNMENT"
    cluster.restart(1, 2)
    cluster.expect_records(OLD)


@pytest.mark.parametrize("change", ["given up", "no ELR"])
def test_no_unclean_election_runs_by_itself(brokers, change):
    cluster = brokers(3)
    if change == "no ELR":
        cluster.turn_off_elr()
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2, "unclean.leader.election.enable": "true"})
    cluster.stop(3)
    cluster.write(NEW)
    recover_quorum(cluster)
    cluster.restart(3)
    if change == "given up":
        cluster.replace_disk(1)
        cluster.restart(1)
        cluster.apus("storage", "give-up", 1, "--all", "--yes")
    assert not happens_within(4, cluster.leader_id)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records(OLD + NEW)


def copy_metadata(cluster):
    """Returns a function that stops the controller and puts the copy back."""
    data = cluster.voter.data
    cluster.voter.pause()
    copy = shutil.copytree(data, f"{data}.copy")
    cluster.voter.resume()

    def restore():
        cluster.voter.stop()
        shutil.rmtree(data)
        os.rename(copy, data)

    return restore


def elect_uncleanly_and_forget(cluster, records, deletes_before=False, deletes_after=False):
    """Broker 2 takes over without the new records of broker 1, and gets these. The recovered metadata is from before that."""
    cluster.create_topic([1, 2])
    cluster.stop(2)
    cluster.write(NEW)
    if deletes_before:
        assert requests.delete_records(cluster.nodes[1], len(OLD + NEW)) is None
    cluster.stop(1)
    restore = copy_metadata(cluster)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.write(records)
    if deletes_after:
        assert requests.delete_records(cluster.nodes[2], len(OLD + records)) is None
    cluster.nodes[2].stop()
    restore()
    recover_quorum(cluster)


@pytest.mark.parametrize("is_emptied", [False, True], ids=["diverged", "emptied"])
def test_a_follower_drops_what_a_forgotten_election_gave_up(brokers, is_emptied):
    cluster = brokers(3)
    later = [f"later-{number}:value" for number in range(10)]
    elect_uncleanly_and_forget(cluster, later, deletes_before=is_emptied)
    cluster.restart(1, 2, 3)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(OLD + later)


@pytest.mark.parametrize("change", ["second recovery", "abandoned move", "deletion"])
def test_a_forgotten_unclean_election_is_not_undone(brokers, change):
    cluster = brokers(4)
    elect_uncleanly_and_forget(cluster, ["after:value"], deletes_after=change == "deletion")
    cluster.restart(3)
    if change == "second recovery":
        recover_quorum(cluster)
        cluster.restart(3)
    if change == "abandoned move":
        cluster.reassign(1, 2, 4)
        cluster.apus("cluster", "unregister", 4)
    cluster.restart(1, 2)
    assert cluster.elected_leader() != 1


def test_a_pending_deletion_does_not_outlast_a_forgotten_election(brokers):
    cluster = brokers(4)
    assert requests.set_own_config(cluster.nodes[1], 1, "flush.policy", "os") is None
    cluster.create_topic([3, 1, 2])
    cluster.stop(3)
    cluster.write([f"lost-{number}:value" for number in range(100)])
    assert requests.delete_records(cluster.nodes[1], 150) is None
    cluster.stop(2)
    cluster.kill(1)
    cluster.restart(2)
    cluster.delay_metadata(2)
    cluster.restart(1)
    assert cluster.wait_for_leader() == 1
    cluster.kill(2)
    cluster.relay.set_late([])
    cluster.stop(1)
    restore = copy_metadata(cluster)
    cluster.restart(3)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    later = [f"later-{number}:value" for number in range(60)]
    cluster.write(later)
    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2, 3)
    cluster.kill(1, 2, 3, 4)
    restore()
    recover_quorum(cluster)
    cluster.restart(1, 2, 3, 4)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + later)


def hand_deletion_to_late_broker(cluster):
    """Broker 3 has missed it, is elected for its longer log, and is killed before it reads that."""
    cluster.delay_metadata(3)
    cluster.restart(1, 2)
    assert cluster.wait_for_leader() == 3
    cluster.kill(3)
    cluster.relay.set_late([])


@pytest.mark.parametrize("staying", [[3], [3, 4]], ids=["one replica", "two replicas"])
def test_a_pending_deletion_outlasts_a_recovery_and_the_replicas_that_knew_of_it(brokers, staying):
    cluster = brokers(5)
    cluster.create_topic([1, 2, *staying], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, *staying)
    cluster.write(NEW)
    cluster.stop(*staying)
    cluster.reassign(*staying)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)
    cluster.restart(3)
    hand_deletion_to_late_broker(cluster)
    recover_quorum(cluster)
    cluster.restart(1, 2, 3, 4, 5)
    cluster.wait_for_leader()
    cluster.expect_records((OLD + NEW)[50:])


def test_an_unclean_election_before_a_deletion_does_not_revoke_it(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "flush.messages": len(OLD)})
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(1, 2, 3)
    cluster.restart(1)
    cluster.delay_metadata(1)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    assert cluster.wait_for_leader() == 1
    restore = copy_metadata(cluster)
    cluster.deliver_metadata()
    cluster.restart(2, 3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.write(NEW)
    cluster.stop(3)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.lose_power(2)
    cluster.lose_power(1)
    cluster.kill(4)
    restore()
    recover_quorum(cluster)
    cluster.restart(3, 4)
    hand_deletion_to_late_broker(cluster)
    cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records((OLD + NEW)[50:])


@pytest.mark.parametrize("is_forgotten", [False, True], ids=["log without an epoch", "forgotten election"])
def test_an_operator_does_not_get_the_emptied_log_of_an_abandoned_history(brokers, is_forgotten):
    cluster = brokers(4)
    if is_forgotten:
        elect_uncleanly_and_forget(cluster, ["after:value"], deletes_before=True)
    else:
        cluster.create_topic([1, 2, 3])
        cluster.stop(3, 2)
        cluster.write(NEW)
        assert requests.delete_records(cluster.nodes[1], len(OLD + NEW)) is None
        cluster.restart(2)
        cluster.wait_for_isr(1, 2)
        cluster.stop(2, 1)
        cluster.restart(3)
        cluster.apus("cluster", "elect", "--unclean", "--all")
        cluster.write(["after:value"])
        recover_quorum(cluster)
    cluster.restart(1, 2, 3, 4)
    assert cluster.elected_leader() is None
    preview = cluster.apus("cluster", "elect", "--unclean", "--all", "--preview").stdout
    assert "broker 1 has deleted all records below offset 105" in preview
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records([*OLD, "after:value"])


def test_a_missing_log_is_not_created_again_without_the_elr(brokers):
    cluster = brokers(3)
    cluster.turn_off_elr()
    cluster.create_topic([1, 2])
    cluster.stop(2)
    cluster.write(NEW)
    recover_quorum(cluster)
    cluster.replace_disk(1)
    cluster.restart(1, 2, 3)
    assert "only broker 1 has would be lost" in cluster.apus("cluster", "elect", "--unclean", "--all", "--preview").stdout


def test_an_unregistered_target_stays_assigned_without_the_elr(brokers):
    cluster = brokers(4)
    cluster.turn_off_elr()
    cluster.create_topic([1])
    cluster.stop(3)
    cluster.reassign(2, 3)
    cluster.wait_for_isr(1, 2)
    cluster.stop(1)
    cluster.write(NEW)
    recover_quorum(cluster)
    cluster.restart(1, 4)
    cluster.apus("cluster", "unregister", 2)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--all")
    cluster.expect_records(OLD + NEW)
