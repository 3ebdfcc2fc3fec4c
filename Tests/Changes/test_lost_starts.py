"""Deleted records stay deleted when one replica forgets the log start offset, or has not heard of it."""

import os
import shutil

import pytest
from kafka.protocol.consumer import FetchRequest

import single_requests as requests
from changing_cluster import NEW, OLD
from Harness.apus_process import apus
from single_requests import TOPIC


@pytest.mark.parametrize("damage, policy", [("deleted", "fsync"), ("emptied", "fsync"), ("emptied", "os")])
def test_a_lost_checkpoint(brokers, damage, policy):
    cluster = brokers(2, {"flush.policy": policy})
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


def test_a_damaged_leader_has_deleted_more_than_a_suspect(brokers):
    cluster = brokers(3)
    cluster.create_topic([2, 1], {"min.insync.replicas": 2, "segment.bytes": 4_096})
    cluster.close_segment()
    cluster.write(["kept:value"])
    size = cluster.segments(1)[-1].stat().st_size
    cluster.write(NEW)
    cluster.kill(2)
    (cluster.nodes[2].data / ".apus_synced").unlink()
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[1], 50, 500) in {None, "REQUEST_TIMED_OUT"}, "the deletion")
    cluster.kill(1)
    os.truncate(cluster.segments(1)[-1], size)
    cluster.restart(2)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records([*OLD[50:], "kept:value", *NEW])


@pytest.mark.parametrize(("policy", "damaged"), [("fsync", 3), ("fsync", 1), ("os", 3), ("os", 1)])
def test_a_lost_first_segment_does_not_pass_for_a_deletion(brokers, policy, damaged):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"segment.bytes": 4_096, "min.insync.replicas": 3, "flush.policy": policy})
    cluster.close_segment()
    cluster.kill(3, 2, 1)
    first = cluster.segments(damaged)[0]
    for file in [*first.parent.glob(f"{first.stem}.*"), *first.parent.glob("apus-*segment*")]:
        file.unlink()
    cluster.restart(3, 1)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD)


@pytest.mark.parametrize("more", [[], ["partition.metadata"]], ids=["alone", "with its topic ID"])
def test_a_rescued_last_segment_does_not_pass_for_a_log(brokers, more):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096})
    cluster.close_segment()
    cluster.write(NEW)
    cluster.stop(1)
    last = cluster.segments(1)[-1]
    rescued = {file: file.read_bytes() for file in map(last.with_name, [last.name, *more])}
    cluster.replace_disk(1)
    last.parent.mkdir()
    for file, content in rescued.items():
        file.write_bytes(content)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(OLD + NEW)


def test_a_rescued_last_segment_stays_offline_without_a_leader(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096})
    cluster.close_segment()
    cluster.stop(1, 2)
    last = cluster.segments(1)[-1]
    rescued = {file: file.read_bytes() for file in (last, last.with_name("partition.metadata"))}
    cluster.replace_disk(1)
    last.parent.mkdir()
    for file, content in rescued.items():
        file.write_bytes(content)
    cluster.restart(1)
    assert "lacks the segments of offsets 0 to 99" in cluster.nodes[1].log_text()
    cluster.restart(2)
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(OLD)


@pytest.mark.parametrize("lost", ["recovery point", "all checkpoints"])
def test_a_listed_segment_is_missed_without_a_recovery_point(brokers, lost):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096})
    middle = [f"middle-{number}:{'m' * 200}" for number in range(18)]
    cluster.write(middle)
    cluster.close_segment()
    cluster.write(NEW)
    cluster.stop(1)
    cluster.segments(1)[1].unlink()
    for file in cluster.nodes[1].data.glob("recovery-point-*" if lost == "recovery point" else "*-offset-checkpoint"):
        file.write_text("torn") if lost == "recovery point" else file.unlink()
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(OLD + middle + NEW)


@pytest.mark.parametrize("away", [[1, 3], [-2, -1]], ids=["two gaps", "the last segments"])
def test_segments_return_one_by_one_after_the_recovery_point_was_lost(brokers, tmp_path, away):
    cluster = brokers(2)
    cluster.create_topic([1], {"segment.bytes": 4_096})
    written = [[f"{batch}-{number}:{'m' * 200}" for number in range(18)] for batch in range(5)]
    for records in written:
        cluster.write(records)
    cluster.stop(1)
    segments = [cluster.segments(1)[index] for index in away]
    for segment in segments:
        segment.rename(tmp_path / segment.name)
    checkpoint = cluster.nodes[1].data / "recovery-point-offset-checkpoint"
    checkpoint.write_text("torn")
    for segment in segments:
        cluster.restart(1)
        assert cluster.elected_leader() is None
        cluster.stop(1)
        (tmp_path / segment.name).rename(segment)
    cluster.restart(1)
    cluster.expect_records(OLD + [record for records in written for record in records])


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_deletion_is_stored_where_only_the_first_segment_shows_it(brokers, role):
    """Broker 2 crashes between a retention and its checkpoint. Later, it is the only one to tell broker 1 of the deletion."""
    rare = {"replica.high.watermark.checkpoint.interval.ms": 600_000, "log.flush.start.offset.checkpoint.interval.ms": 600_000}
    cluster = brokers(4, rare)
    cluster.create_topic([1, 2, 3], {"flush.policy": "os", "segment.bytes": 4_096})
    cluster.close_segment()
    cluster.lose_leader_with(NEW)
    assert cluster.wait_for_leader() == 2
    cluster.alter("retention.bytes", 4_000)
    cluster.wait_for(lambda: int(cluster.segments(2)[0].stem) == len(OLD), "retention")
    cluster.kill(2)
    checkpoint = cluster.nodes[2].data / "log-start-offset-checkpoint"
    assert not checkpoint.exists() or TOPIC not in checkpoint.read_text()
    cluster.alter("retention.bytes", -1)
    cluster.restart(2)
    cluster.wait_for_isr(2, 3)
    if role == "leader":
        cluster.stop(3)
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[cluster.wait_for_leader()], len(OLD)) is None, "the deletion")
    assert f"{TOPIC} 0 {len(OLD)}" in checkpoint.read_text()
    cluster.kill(*([2] if role == "leader" else [3, 2]))
    cluster.restart(1, 3)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    assert not set(cluster.records()) & set(OLD)


def fetch(node, rack=""):
    partition = FetchRequest.FetchTopic.FetchPartition(partition=0, current_leader_epoch=-1, fetch_offset=0, partition_max_bytes=1 << 20)
    topics = [FetchRequest.FetchTopic(topic=TOPIC, partitions=[partition])]
    request = FetchRequest[11](replica_id=-1, max_bytes=1 << 20, session_id=0, session_epoch=-1, topics=topics, rack_id=rack)
    return requests.call(node, request).responses[0].partitions[0]


def fetch_error(node):
    return requests.error(fetch(node).error_code)


def test_a_follower_that_was_down_serves_no_consumer(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    assert fetch_error(cluster.nodes[3]) is None
    cluster.stop(3)
    assert requests.delete_records(cluster.nodes[1], 50) is None
    cluster.pause(1)
    cluster.restart(3)
    assert fetch_error(cluster.nodes[3]) == "NOT_LEADER_OR_FOLLOWER"
    cluster.resume(1)
    cluster.wait_for(lambda: fetch_error(cluster.nodes[3]) == "OFFSET_OUT_OF_RANGE", "the follower serves its new start")


def test_the_leader_serves_other_racks_while_the_followers_have_no_lease(brokers):
    selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    cluster = brokers(2, {"broker.session.timeout.ms": 3_000, "replica.selector.class": selector}, racks="ab")
    cluster.create_topic([1, 2])
    cluster.wait_for(lambda: fetch(cluster.nodes[1], "b").preferred_read_replica == 2, "the leader names the follower")
    cluster.voter.kill()
    cluster.wait_for(lambda: fetch_error(cluster.nodes[2]) == "NOT_LEADER_OR_FOLLOWER", "the follower's lease ends")
    cluster.wait_for(lambda: fetch(cluster.nodes[1], "b").records, "the leader serves the records")


def test_an_outdated_copy_does_not_delete_a_new_topics_records(brokers):
    cluster = brokers(2, {"flush.policy": "os"})
    cluster.create_topic([1])
    assert requests.delete_records(cluster.nodes[1], 50) is None
    data = cluster.nodes[1].data
    outdated = shutil.copy2(data / "apus-log-start-offsets", f"{data}.starts")
    cluster.apus("topic", "delete", TOPIC, "--yes")
    cluster.create_topic([1])
    cluster.stop(1)
    # An earlier release would have left it like this.
    shutil.copy2(outdated, data / "apus-log-start-offsets")
    assert f"{TOPIC}-0 offset 50" in apus("log", "dump", data / "apus-log-start-offsets").stdout
    (data / "log-start-offset-checkpoint").write_text("")
    cluster.restart(1)
    cluster.expect_records(OLD)
