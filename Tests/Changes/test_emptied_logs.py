"""A log whose records were all deleted has no leader epoch. An election still neither revives its records nor reuses its offsets."""

import shutil

import single_requests as requests
from changing_cluster import NEW, OLD, SMALL_SEGMENTS, WITHOUT_SYNCS
from single_requests import IDEMPOTENT, TOPIC

END = len(OLD + NEW)


def delete_all_records(cluster, leader=1):
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[leader], END, timeout_ms=2_000) is None, "the deletion succeeds")


def expect_only_the_next_record(cluster):
    cluster.write(["next:value"])
    cluster.expect_records(["next:value"])
    assert cluster.read(TOPIC, "--format", "%o\n").split() == [str(END)]


def test_an_unclean_election_prefers_an_emptied_log_to_an_older_one(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 1})
    cluster.stop(2)
    cluster.write(NEW)
    delete_all_records(cluster)
    cluster.stop(3)
    cluster.kill(1)

    cluster.restart(2, 3)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.wait_for_isr(2, 3)
    expect_only_the_next_record(cluster)


def test_an_emptied_log_keeps_its_offsets_after_an_earlier_comparison(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2)
    cluster.kill(2, 1)
    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2)
    assert cluster.leader_id() == 1
    cluster.write(NEW)
    cluster.lose_power(2)
    # Broker 2 reports its crash, but cannot catch up.
    cluster.pause(1)
    cluster.restart(2)
    cluster.stop(2)
    cluster.resume(1)
    delete_all_records(cluster)
    cluster.kill(1)

    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2)
    expect_only_the_next_record(cluster)


def test_a_retry_is_no_duplicate_of_a_batch_that_only_a_former_leader_had(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    cluster.lose_leader_with(NEW, transaction=IDEMPOTENT)
    cluster.write(OLD[:len(NEW)])
    delete_all_records(cluster, leader=2)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)

    cluster.write(NEW, transaction=IDEMPOTENT)
    cluster.expect_records(NEW)


def test_the_uncommitted_records_of_a_former_leader_do_not_continue_an_emptied_log(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "min.insync.replicas": 2})
    cluster.lose_leader_with(["uncommitted:value"] * 20)
    cluster.write(NEW)
    delete_all_records(cluster, leader=2)
    cluster.kill(3, 2)

    cluster.restart(1)
    cluster.restart(2, 3)
    cluster.wait_for_isr(1, 2, 3)
    expect_only_the_next_record(cluster)


def test_records_stay_that_were_written_after_an_elected_log_was_given_up(brokers):
    cluster = brokers(2)
    cluster.create_topic([1], {"flush.policy": "os"}, OLD + NEW)
    delete_all_records(cluster)
    cluster.kill(1)
    cluster.restart(1)
    cluster.wait_for_leader()
    cluster.stop(1)
    shutil.rmtree(cluster.nodes[1].data / f"{TOPIC}-0")
    cluster.restart(1)
    cluster.wait_for(lambda: cluster.apus("storage", "give-up", 1, TOPIC, check=False).returncode == 0, "the log is given up")
    cluster.write(OLD)

    cluster.stop(1)
    cluster.restart(1)
    cluster.expect_records(OLD)


def test_an_emptied_replica_does_not_keep_a_transaction_whose_marker_is_gone(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"cleanup.policy": "compact,delete", "delete.retention.ms": 100, **SMALL_SEGMENTS})
    requests.Transaction(cluster).write(NEW)
    delete_all_records(cluster)
    cluster.stop(2)
    cluster.reassign(1)
    # A new instance of the producer aborts the transaction.
    requests.Transaction(cluster)

    def is_marker_gone():
        cluster.close_segment()
        return not any(batch.is_control_batch for batch, _ in requests.stored_records(cluster.nodes[1], END))

    cluster.wait_for(is_marker_gone, "compaction has removed the marker")
    cluster.reassign(1, 2)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.stop(1)
    cluster.write(["next:value"])
    cluster.expect_records(["next:value"], "--read-committed")


def test_an_emptied_replica_does_not_keep_a_transaction_of_an_abandoned_history(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    transaction = requests.Transaction(cluster)
    cluster.stop(2)
    transaction.write(NEW)
    delete_all_records(cluster)
    cluster.stop(1)
    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.wait_for_isr(2)
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(requests.stored_records(cluster.nodes[2], len(OLD))), "the marker is written")
    cluster.write(NEW[1:])
    delete_all_records(cluster, leader=2)

    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.write(["next:value"])
    cluster.expect_records(["next:value"], "--read-committed")


def test_a_log_that_is_cut_to_its_start_keeps_no_transaction_of_an_abandoned_history(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    transaction = requests.Transaction(cluster)
    cluster.pause(2)
    cluster.wait_for_heartbeats(1)
    for record in NEW:
        assert requests.produce(cluster.nodes[1], [record], acks=1) is None
    cluster.kill(1)
    cluster.resume(2)
    cluster.wait_for_isr(2)
    for _ in NEW:
        transaction.write(["aborted:value"])
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(requests.stored_records(cluster.nodes[2], END)), "the marker is written")
    assert requests.delete_records(cluster.nodes[2], END - 2) is None
    cluster.stop(2)
    cluster.restart(1)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.wait_for_isr(1)

    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.stop(1)
    cluster.write(["next:value"])
    cluster.expect_records([*OLD, *NEW, "next:value"], "--read-committed")
