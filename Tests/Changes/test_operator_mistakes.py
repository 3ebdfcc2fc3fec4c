"""A command that timed out does not act later, and no hint leads an operator to give up records that still exist."""

import single_requests as requests
from changing_cluster import OLD, happens_within
from single_requests import TOPIC


def test_a_change_that_timed_out_without_a_controller_is_dropped(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], {"retention.ms": -1})
    cluster.voter.kill()
    assert "may still take effect" in cluster.refusal("topic", "alter", TOPIC, "--config", "retention.ms=1", "--timeout", "1s")

    cluster.voter.spawn()
    cluster.wait_for_heartbeats()
    assert not happens_within(1, lambda: requests.get_config(cluster.informed, "retention.ms") != "-1")
    cluster.expect_records(OLD)


def test_giving_up_a_log_points_to_the_complete_replica(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2})
    cluster.stop(2)
    cluster.kill(1)
    cluster.replace_disk(1)
    cluster.restart(1)

    hint = cluster.apus("storage", "give-up", 1, "--all").stderr
    assert "Start broker 2" in hint and "--unclean" not in hint
    cluster.restart(2)
    cluster.expect_records(OLD)


def test_unregistering_the_last_complete_replica_says_what_follows(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    cluster.stop(2, 1)
    assert f"the last one with all committed records of {TOPIC}-0" in cluster.apus("cluster", "unregister", 1).stderr

    cluster.restart(1, 2)
    status = cluster.apus("cluster", "status", check=False).stdout
    assert f"if {TOPIC}-0 stays offline" in status and "--preview" in status
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.expect_records(OLD)
