"""Segment files that one replica has lost stay on the others."""

import re
import time

import pytest
from kafka.protocol import admin

from changing_cluster import HOUR_MS, OLD, SMALL_SEGMENTS
from Harness.apus_process import apus
from single_requests import TOPIC, Transaction, call, produce, stored_records


def with_segments(brokers, replicas, end="stop"):
    cluster = brokers(len(replicas) + 1)
    cluster.create_topic(replicas, {"segment.bytes": 4_096, "min.insync.replicas": min(2, len(replicas))}, records=[])
    for part in (OLD[:30], OLD[30:60], OLD[60:]):
        cluster.write(part)
        cluster.close_segment()
    getattr(cluster, end)(1)
    return cluster


def lose(segment):
    for file in segment.parent.glob(f"{segment.stem}.*"):
        file.unlink()


def lose_kept(cluster, is_listed=True):
    segment = next(segment for segment in cluster.segments(1) if b"kept" in segment.read_bytes())
    lose(segment)
    if not is_listed:
        segment.with_name("apus-segments").unlink()


def large(key):
    """Two such records do not share a segment."""
    return f"{key}:" + "y" * 3_000


@pytest.mark.parametrize("is_electable", [False, True])
def test_a_replica_without_its_first_segment_copies_the_log_again(brokers, is_electable):
    cluster = with_segments(brokers, [1, 2, 3], end="kill")
    if is_electable:
        cluster.restart(1)
        cluster.wait_for_isr(1, 2, 3)
        cluster.kill(3, 2, 1)
    lose(cluster.segments(1)[0])
    cluster.restart(1)
    if is_electable:
        cluster.restart(2, 3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(2, 3)
    cluster.expect_records(OLD)
    assert len(list(cluster.nodes[1].data.glob("*-stray"))) == 1


@pytest.mark.parametrize("command", [False, True])
def test_the_operator_can_give_the_first_segments_up(brokers, command):
    cluster = with_segments(brokers, [1, 2])
    cluster.stop(2)
    for number in (1, 2):
        lose(cluster.segments(number)[0])
    cluster.restart(1, 2)
    assert cluster.elected_leader() is None
    if command:
        for number in (1, 2):
            cluster.apus("storage", "give-up", number, "--all", "--yes", check=False)
        cluster.apus("cluster", "elect", "--unclean", "--all", "--yes", check=False)
    else:
        cluster.stop(1, 2)
        for number in (1, 2):
            (cluster.nodes[number].data / f"{TOPIC}-0/apus-first-segment").unlink()
        cluster.restart(1, 2)
    cluster.expect_records(OLD[30:])


def test_an_only_replica_continues_without_its_first_segment(brokers):
    cluster = with_segments(brokers, [1])
    lose(cluster.segments(1)[0])
    cluster.restart(1)
    cluster.expect_records(OLD[30:])


@pytest.mark.parametrize("remedy", ["put back", "give up"])
def test_an_only_replica_of_a_compacted_topic_waits_for_its_first_segment(brokers, remedy):
    cluster = with_segments(brokers, [1])
    cluster.restart(1)
    cluster.alter("min.compaction.lag.ms", HOUR_MS)
    cluster.alter("cleanup.policy", "compact")
    cluster.stop(1)
    first = cluster.segments(1)[0]
    content = first.read_bytes()
    lose(first)
    cluster.restart(1)
    assert cluster.elected_leader() is None
    if remedy == "give up":
        cluster.apus("storage", "give-up", 1, "--all", "--yes")
    else:
        cluster.stop(1)
        first.write_bytes(content)
        cluster.restart(1)
    cluster.expect_records(OLD[30:] if remedy == "give up" else OLD)


@pytest.mark.parametrize("missing", [0, 1], ids=["first", "second"])
@pytest.mark.parametrize("with_checkpoints", [False, True])
def test_rescued_segments_do_not_pass_for_a_whole_log(brokers, missing, with_checkpoints):
    cluster = with_segments(brokers, [1, 2])
    segments = cluster.segments(1)
    files = [segments[0].with_name("partition.metadata"), *segments[:missing], *segments[missing + 1:]]
    if with_checkpoints:
        files += cluster.nodes[1].data.glob("*-offset-checkpoint")
    rescued = {file: file.read_bytes() for file in files}
    cluster.replace_disk(1)
    segments[0].parent.mkdir()
    for file, content in rescued.items():
        file.write_bytes(content)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(OLD)


def test_segments_that_retention_has_deleted_are_not_missed(brokers):
    cluster = with_segments(brokers, [1, 2])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.alter("retention.bytes", 6_000)
    cluster.wait_for(lambda: b"old-0" not in cluster.log_bytes(1), "retention")
    cluster.kill(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    assert not list(cluster.nodes[1].data.glob("*-stray"))


@pytest.mark.parametrize("index", [0, -1], ids=["first", "last"])
def test_an_offline_command_does_not_hide_a_lost_segment(brokers, index):
    cluster = with_segments(brokers, [1, 2])
    lose(cluster.segments(1)[index])
    refused = apus("log", "seal", cluster.nodes[1].data / f"{TOPIC}-0", check=False)
    assert refused.returncode == 1 and ("lacks the segments" if index == 0 else "but had reached offset") in refused.stderr


@pytest.mark.parametrize("replicas", [[2, 1, 3], [1, 2, 3]], ids=["follower", "leader"])
def test_a_move_between_log_directories_finds_the_loss(brokers, replicas):
    cluster = with_segments(brokers, replicas)
    node, (first, *_) = cluster.nodes[1], cluster.segments(1)
    second_disk = node.data.with_name("second-disk")
    node.settings["log.dirs"] = f"{node.data},{second_disk}"
    cluster.restart(1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
    cluster.wait_for(lambda: cluster.leader_id() == replicas[0], "the preferred replica leads")
    lose(first)
    call(node, admin.AlterReplicaLogDirsRequest[1](dirs=[(str(second_disk), [(TOPIC, [0])])]))
    cluster.wait_for_isr(2, 3)
    cluster.write(["last:1"])
    # Its leader remembers how far it had come, so an empty log could join the ISR.
    assert any("lacks the segments" in line for line in node.log) and not list(second_disk.glob("*-stray"))
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(2, 3)
    cluster.expect_records([*OLD, "last:1"])


@pytest.mark.parametrize("lost", ["end", "directory"])
def test_a_second_attempt_to_open_a_log_notices_a_loss(brokers, tmp_path, lost):
    cluster = with_segments(brokers, [1, 2])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2, 1)
    (shortage := tmp_path / "shortage").touch()
    cluster.nodes[1].environment["NO_DESCRIPTORS_FILE"] = str(shortage)
    cluster.restart(1)
    cluster.pause(1)
    if lost == "end":
        for segment in cluster.segments(1)[2:]:
            lose(segment)
    else:
        (cluster.nodes[1].data / f"{TOPIC}-0").rename(tmp_path / "aside")
    shortage.unlink()
    cluster.resume(1)
    cluster.wait_for(lambda: cluster.leader_id() is None, "broker 1 no longer leads")
    cluster.restart(2)
    cluster.expect_records(OLD)
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)


@pytest.mark.parametrize("broken", ["segment", "partition.metadata"])
def test_another_replica_leads_while_a_log_does_not_open(brokers, tmp_path, broken):
    cluster = with_segments(brokers, [1, 2])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2, 1)
    file = cluster.segments(1)[1]
    if broken == "segment":
        file.rename(tmp_path / "aside")
        file.symlink_to(tmp_path / "absent")
    else:
        (file := file.with_name(broken)).rename(tmp_path / "aside")
        file.write_text("garbled")
    cluster.restart(1)
    cluster.restart(2)
    cluster.wait_for(lambda: cluster.leader_id() == 2, "broker 2 leads")
    cluster.expect_records(OLD)
    cluster.stop(1)
    (tmp_path / "aside").replace(file)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)


@pytest.mark.parametrize("removed", ["directory", "files"])
@pytest.mark.parametrize(("victim", "other"), [(2, 3), (3, 2)], ids=["leader", "follower"])
def test_a_replica_that_is_removed_under_its_broker_leaves_the_isr(brokers, tmp_path, victim, other, removed):
    cluster = with_segments(brokers, [2, 1, 3])
    directory = cluster.nodes[victim].data / f"{TOPIC}-0"
    if removed == "directory":
        directory.rename(tmp_path / "aside")
    else:
        for file in list(directory.iterdir()):
            file.unlink()
    assert produce(cluster.nodes[2], ["filler:" + "x" * 4_000], acks=1) == ("KAFKA_STORAGE_ERROR" if victim == 2 else None)
    cluster.wait_for_isr(other)
    cluster.stop(victim)
    cluster.restart(victim)
    cluster.wait_for_isr(2, 3)
    cluster.stop(other)
    cluster.expect_records(OLD)


def test_compaction_does_not_hide_a_lost_segment(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.compaction.lag.ms": HOUR_MS}, records=[])
    for records in (["first:1"], ["kept:" + "y" * 200], ["last:1"]):
        cluster.write(records)
        cluster.close_segment()
    cluster.stop(1)
    lose_kept(cluster, is_listed=False)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.alter("min.compaction.lag.ms", 0)
    cluster.wait_for(lambda: b"kept" in cluster.log_bytes(1), "the repair")
    cluster.stop(2)
    cluster.expect_records(["first:1", "kept:" + "y" * 200, "last:1"])


def with_compacted_segments(brokers, replicas):
    cluster = brokers(len(replicas) + 1)
    configs = {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.insync.replicas": len(replicas)}
    cluster.create_topic(replicas, configs, records=["key:replaced"])
    records = [large(key) for key in ("key", "kept", "third", "last")]
    for record in records:
        cluster.write([record])
    cluster.close_segment()
    cluster.wait_for(lambda: b"replaced" not in cluster.log_bytes(1), "compaction")
    # A gap beyond the end of the last finished round is corruption.
    cluster.wait_for(lambda: re.search(rf"log compacted.* end=[3-9] .*partition={TOPIC}", cluster.nodes[1].log_text()), "the round's end")
    return cluster, records


@pytest.mark.parametrize("is_electable", [False, True])
def test_a_replica_without_a_compacted_segment_copies_the_log_again(brokers, is_electable):
    cluster, records = with_compacted_segments(brokers, [1, 2])
    cluster.stop(*([2, 1] if is_electable else [1]))
    lose_kept(cluster)
    cluster.restart(1)
    if is_electable:
        cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(records)


def test_an_only_replica_without_a_later_segment_waits_for_the_operator(brokers):
    cluster, records = with_compacted_segments(brokers, [1])
    cluster.stop(1)
    lose_kept(cluster)
    cluster.restart(1)
    cluster.wait_for(lambda: cluster.leader_id() is None, "the partition is offline")
    cluster.apus("storage", "give-up", 1, "--all", "--yes")
    cluster.expect_records([record for record in records if not record.startswith("kept")])


@pytest.mark.parametrize("key", ["key", "kept"], ids=["first", "later"])
def test_an_emptied_segment_counts_as_lost(brokers, key):
    cluster, records = with_compacted_segments(brokers, [1, 2])
    cluster.stop(1)
    next(segment for segment in cluster.segments(1) if key.encode() in segment.read_bytes()).write_bytes(b"")
    lead_again(cluster)
    cluster.expect_records(records)


def test_segments_that_compaction_has_merged_are_not_missed(brokers):
    cluster, records = with_compacted_segments(brokers, [1, 2])
    cluster.alter("segment.bytes", 1_000_000)
    cluster.write(["more:" + "z" * 600_000])
    cluster.write(["most:" + "z" * 600_000])
    cluster.wait_for(lambda: len(cluster.segments(1)) <= 3, "the merge")
    cluster.kill(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    assert not list(cluster.nodes[1].data.glob("*-stray"))


def lead_again(cluster):
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
    cluster.wait_for(lambda: cluster.leader_id() == 1, "broker 1 leads")


def test_retention_does_not_take_a_lost_segment_for_the_end_of_an_expired_one(brokers):
    cluster, records = brokers(3), [large(key) for key in ("kept", "third", "last")]
    cluster.create_topic([1, 2], {"segment.bytes": 4_096}, records=[])
    cluster.write([large("expiring")], timestamp=int(time.time() * 1_000) - 5 * HOUR_MS)
    for record in records:
        cluster.write([record])
    cluster.stop(1)
    lose_kept(cluster)
    lead_again(cluster)
    cluster.alter("retention.ms", HOUR_MS)
    cluster.wait_for(lambda: b"expiring" not in cluster.log_bytes(2), "retention")
    cluster.expect_records(records)


@pytest.mark.parametrize("lost", ["segment", "unlisted segment", "index", "active index", "emptied index"])
def test_aborted_records_stay_aborted(brokers, lost):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096}, records=[])
    transaction, records = Transaction(cluster), [large(key) for key in ["kept"] + ["later"] * (0 if lost == "active index" else 2)]
    transaction.write([large("aborted")])
    cluster.write(records[:1])
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(batch.is_control_batch for batch, _ in stored_records(cluster.nodes[1])), "the marker")
    for record in records[1:]:
        cluster.write([record])
    cluster.stop(1)
    if lost.endswith("index"):
        (index,) = [file for file in cluster.nodes[1].data.glob(f"{TOPIC}-0/*.txnindex") if file.stat().st_size]
        index.unlink()
        if lost == "emptied index":
            index.touch()
    else:
        lose_kept(cluster, is_listed=lost == "segment")
    lead_again(cluster)
    cluster.expect_records(records, "--read-committed")


def test_a_read_finds_a_gap_before_an_empty_segment(brokers):
    cluster = with_segments(brokers, [1, 2])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2, 1)
    last = cluster.segments(1)[-1]
    lose(last)
    lose(cluster.segments(1)[-1])
    last.with_name("apus-segments").unlink()
    last.with_name(f"{int(last.stem) + 1:020}.log").touch()
    cluster.restart(1)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records(OLD)


def test_a_comparison_does_not_wait_for_a_replica_without_its_first_segment(brokers):
    cluster = with_segments(brokers, [2, 3, 1])
    cluster.alter("flush.policy", "os")
    cluster.write(["last:1"])
    lose(cluster.segments(1)[0])
    cluster.kill(3, 2)
    cluster.restart(1, 2, 3)
    cluster.expect_records([*OLD, "last:1"])
