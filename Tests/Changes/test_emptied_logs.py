"""A log whose records were all deleted has no leader epoch. An election still neither revives its records nor reuses its offsets."""

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS
from single_requests import TOPIC

END = len(OLD + NEW)


def delete_all_records(cluster):
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[1], END, timeout_ms=2_000) is None, "the deletion is acknowledged")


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
