"""A partition directory that an operator has moved or copied keeps its records, and the deleted ones stay deleted."""

import os
import shutil
from pathlib import Path

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, SMALL_SEGMENTS
from single_requests import TOPIC

LOG = f"{TOPIC}-0"


def with_two_disks(brokers, settings=None):
    cluster = brokers(2, settings)
    node = cluster.nodes[1]
    cluster.disks = [node.data, node.data.with_name("second-disk")]
    cluster.stop(1)
    node.settings["log.dirs"] = ",".join(map(str, cluster.disks))
    cluster.restart(1)
    return cluster


def home_and_other(cluster):
    return sorted(cluster.disks, key=lambda disk: not (disk / LOG).exists())


def move_by_hand(cluster):
    home, other = home_and_other(cluster)
    (home / LOG).rename(other / LOG)


def delete_checkpoints(cluster):
    files = list(home_and_other(cluster)[0].glob("*checkpoint"))
    assert len(files) >= 4
    for file in files:
        file.unlink()


def create_compacted(cluster):
    """Returns the records that compaction keeps."""
    cluster.create_topic([1], SMALL_SEGMENTS | {"cleanup.policy": "compact"}, records=["a:1"])
    for number in range(5):
        cluster.write([f"b:{number}"])
    cluster.write(OLD)
    cluster.close_segment()
    cluster.close_segment()
    cluster.write(NEW)
    kept = ["a:1", "b:4", *OLD, *NEW]
    cluster.expect_records(kept)
    return kept


def create_trimmed(cluster):
    cluster.create_topic([1])
    assert requests.delete_records(cluster.nodes[1], 50) is None
    return OLD[50:]


def interrupt_start(cluster):
    """The broker opens its log directories, but no log."""
    node = cluster.nodes[1]
    cluster.voter.pause()
    node.log.clear()
    node.spawn()
    cluster.wait_for(lambda: any("quorum" in line or "waiting" in line for line in node.log), "the broker waits for the controller")
    node.stop()
    cluster.voter.resume()


@pytest.mark.parametrize("change", [move_by_hand, delete_checkpoints])
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_compacted_log_survives_a_crash(brokers, end, change):
    cluster = with_two_disks(brokers)
    kept = create_compacted(cluster)
    getattr(cluster, end)(1)
    change(cluster)
    interrupt_start(cluster)
    cluster.restart(1)
    cluster.wait_for_leader()
    cluster.kill(1)
    cluster.restart(1)
    cluster.expect_records(kept)


@pytest.mark.parametrize("create", [create_compacted, create_trimmed])
def test_a_missing_log_is_put_back_on_the_other_disk(brokers, tmp_path, create):
    cluster = with_two_disks(brokers)
    kept = create(cluster)
    home, other = home_and_other(cluster)
    cluster.stop(1)
    away = (home / LOG).rename(tmp_path / "away")
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)
    away.rename(other / LOG)
    cluster.restart(1)
    cluster.expect_records(kept)


def test_a_refill_has_checkpoints_before_it_has_records(brokers):
    """Otherwise it would pass for the lost log after a power loss, and its gaps for those of compaction."""
    cluster = brokers(2)
    cluster.create_topic([1, 2], {"min.insync.replicas": 2, "flush.policy": "os"})
    cluster.stop(1, 2)
    data = cluster.nodes[1].data
    shutil.rmtree(data / LOG)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)
    for file in data.glob("*checkpoint"):
        file.write_text("0\n0\n")
    cluster.restart(1, 2)
    cluster.wait_for(lambda: (data / LOG).exists() and cluster.log_bytes(1), "the refill has records")
    cluster.kill(1)
    assert any(f"{TOPIC} 0" in file.read_text() for file in data.glob("*checkpoint"))


def test_an_interrupted_takeover_is_repeated(brokers):
    cluster = with_two_disks(brokers)
    kept = create_trimmed(cluster)
    other = home_and_other(cluster)[1]
    cluster.stop(1)
    move_by_hand(cluster)
    # The second of the files cannot be replaced.
    obstacle = other / "log-start-offset-checkpoint.tmp"
    obstacle.mkdir()
    cluster.nodes[1].spawn()
    cluster.wait_for(lambda: TOPIC in (other / "recovery-point-offset-checkpoint").read_text(), "the first file is replaced")
    cluster.kill(1)
    obstacle.rmdir()
    cluster.restart(1)
    cluster.expect_records(kept)


def test_a_later_topic_of_the_same_name_has_its_own_checkpoints(brokers):
    cluster = with_two_disks(brokers)
    node = cluster.nodes[1]
    kept = create_trimmed(cluster)
    first, second = home_and_other(cluster)
    cluster.stop(1)
    move_by_hand(cluster)
    cluster.restart(1)
    cluster.expect_records(kept)

    assert requests.delete_topic(node) is None
    cluster.wait_for(lambda: not (second / LOG).exists(), "the log is deleted")
    cluster.apus("broker", "config", 1, "--set", f"cordoned.log.dirs={first}")
    cluster.wait_for_heartbeats(1)
    cluster.create_topic([1])
    assert requests.delete_records(node, 10) is None
    cluster.stop(1)
    assert (second / LOG).exists() and any(second.glob(f"{LOG}.*-delete"))
    move_by_hand(cluster)
    cluster.restart(1)
    cluster.expect_records(OLD[10:])


def test_a_disk_that_returns_has_outdated_checkpoints(brokers):
    cluster = with_two_disks(brokers)
    node, (first, second) = cluster.nodes[1], cluster.disks
    cluster.apus("broker", "config", 1, "--set", f"cordoned.log.dirs={first}")
    cluster.wait_for_heartbeats(1)
    cluster.create_topic([1, 2], {"min.insync.replicas": 1})
    cluster.apus("broker", "config", 1, "--set", "cordoned.log.dirs=")
    assert requests.delete_records(node, 50) is None
    cluster.stop(1)
    (second / LOG).rename(first / LOG)
    node.settings["log.dirs"] = str(first)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    assert requests.delete_topic(node) is None
    cluster.wait_for(lambda: not (first / LOG).exists(), "the log is deleted")
    cluster.create_topic([1])

    cluster.stop(1)
    node.settings["log.dirs"] = f"{first},{second}"
    move_by_hand(cluster)
    cluster.restart(1)
    cluster.expect_records(OLD)


@pytest.mark.parametrize("is_checkpointed", [True, False])
def test_records_that_only_the_write_ahead_log_has_follow_their_log(brokers, is_checkpointed):
    cluster = with_two_disks(brokers, {"log.wal.bytes": 8 << 20})
    cluster.create_topic([1])
    if is_checkpointed:
        cluster.stop(1)
        cluster.restart(1)
    (segment,) = (home_and_other(cluster)[0] / LOG).glob("*.log")
    kept = list(OLD)

    def synced_size():
        lines = [line.partition(" ") for line in Path(cluster.nodes[1].environment["SYNC_TRACE"]).read_text().splitlines()]
        return max(int(size) for size, _, path in lines if path == str(segment.resolve()))

    def writes_ahead():
        kept.append(f"key-{len(kept)}:value")
        cluster.write(kept[-1:])
        return synced_size() < segment.stat().st_size

    cluster.wait_for(writes_ahead, "a record is synced only in the write-ahead log")
    cluster.kill(1)
    os.truncate(segment, synced_size())
    move_by_hand(cluster)
    interrupt_start(cluster)
    cluster.restart(1)
    cluster.expect_records(kept)


def test_a_corrupt_log_is_replaced_by_one_that_was_compacted_differently(brokers, tmp_path):
    """Follows the runbook of ApusRecordsDamaged."""
    cluster = brokers(2)
    node = cluster.nodes[1]
    cluster.stop(2)
    cluster.nodes[2].settings["log.cleaner.enable"] = "false"
    cluster.restart(2)
    cluster.create_topic([1, 2], SMALL_SEGMENTS | {"cleanup.policy": "compact", "min.insync.replicas": 1}, records=["a:1", "b:1"])
    cluster.write(["b:2"])
    cluster.close_segment()
    cluster.close_segment()
    cluster.expect_records(["a:1", "b:2"])
    cluster.stop(2, 1)
    first = min((node.data / LOG).glob("*.log*"))
    content = bytearray(first.read_bytes())
    content[65] ^= 1
    first.write_bytes(content)
    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2)

    def is_reported():
        cluster.apus("consume", TOPIC, "--from-beginning", "--exit-at-end", "--timeout", "1s", check=False)
        return any("the records from broker 2 do not match this log" in line for line in node.log)

    cluster.wait_for(is_reported, "the reason is logged")
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    (node.data / LOG).rename(tmp_path / "damaged")
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.stop(2)
    cluster.expect_records(["a:1", "b:2"], ignored=["b:1"])
