"""A command that timed out does not act later, and no hint leads an operator to give up records that still exist."""

import single_requests as requests
from changing_cluster import COMPACTION_OPTIONS, OLD, happens_within
from Harness.apus_process import apus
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


def test_offline_compaction_does_not_trust_a_stopped_brokers_config(brokers):
    cluster = brokers(2, {"log.cleaner.enable": "false"})
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", "segment.bytes": 4_096, "min.insync.replicas": 1}, ["key:1", "key:2"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.stop(1)
    cluster.alter("cleanup.policy", "delete")
    log, before = cluster.nodes[1].data / "orders-0", cluster.log_bytes(1)
    refused = apus("log", "compact", log, check=False)
    assert refused.returncode == 1 and "may not have the topic's current configs" in refused.stderr
    assert cluster.log_bytes(1) == before
    refused = apus("log", "compact", log, "--config", "cleanup.policy=compact", check=False)
    assert refused.returncode == 1 and "min.compaction.lag.ms, delete.retention.ms" in refused.stderr
    assert cluster.log_bytes(1) == before
    assert "records kept" in apus("log", "compact", log, *COMPACTION_OPTIONS).stdout


def test_offline_compaction_cannot_be_forced_on_one_replica(brokers):
    cluster = brokers(2)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096}, ["key:1", "key:2"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.stop(1)
    before = cluster.log_bytes(1)
    refused = apus("log", "compact", cluster.nodes[1].data / "orders-0", *COMPACTION_OPTIONS, check=False)
    assert refused.returncode == 1 and "cleanup.policy is not compact" in refused.stderr and "anyway" not in refused.stderr
    assert cluster.log_bytes(1) == before
