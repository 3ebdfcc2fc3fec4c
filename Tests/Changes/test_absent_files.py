"""After a crash, files are away for a while. Neither the broker nor a command gives up records that come back with them."""

import os
import shutil
from pathlib import Path

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, SMALL_SEGMENTS
from Harness.apus_process import apus
from test_moved_directories import LOG, home_and_other, move_by_hand, with_two_disks

WRITE_AHEAD = {"log.wal.bytes": 8 << 20}


def write_and_crash(cluster, disk=1):
    """The log is on that disk, and alone on the second. Returns its directory."""
    cluster.create_topic([1], SMALL_SEGMENTS)
    cluster.close_segment()
    cluster.write(["first:value"])
    cluster.stop(1)
    if home_and_other(cluster)[0] != cluster.disks[disk]:
        move_by_hand(cluster)
        cluster.restart(1)
        cluster.wait_for_leader()
        cluster.stop(1)
    cluster.restart(1)

    def is_logged():
        cluster.write(["filler:logged"])
        return any(b"logged" in file.read_bytes() for file in cluster.disks[disk].glob("*.wal"))

    # The write-ahead log is created in the background, and flushes do not wait for it.
    if cluster.nodes[1].settings["log.wal.bytes"]:
        cluster.wait_for(is_logged, "a record is in the write-ahead log")
    for record in NEW:
        cluster.write([record])
    cluster.kill(1)
    return cluster.disks[disk] / LOG


def cut_to_synced_size(cluster, segment):
    syncs = [line.partition(" ") for line in Path(cluster.nodes[1].environment["SYNC_TRACE"]).read_text().splitlines()]
    size = max(int(size) for size, _, path in syncs if path == str(segment.resolve()))
    assert size < segment.stat().st_size, "the last records must be only in the write-ahead log"
    os.truncate(segment, size)


def start_without(cluster, path, away, leaves_directory=False):
    away.mkdir()
    path.rename(away / path.name)
    if leaves_directory:
        path.mkdir()
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)
    return away / path.name


def expect_everything(cluster):
    cluster.restart(1)
    cluster.wait_for_leader()
    cluster.expect_records([*OLD, "first:value", *NEW])


@pytest.mark.parametrize("settings", [WRITE_AHEAD, {"log.wal.bytes": 0}], ids=["write-ahead log", "no write-ahead log"])
def test_a_command_runs_while_the_log_is_away(brokers, tmp_path, settings):
    cluster = with_two_disks(brokers, settings)
    log = write_and_crash(cluster)
    if settings == WRITE_AHEAD:
        cut_to_synced_size(cluster, max(log.glob("*.log")))
    away = start_without(cluster, log, tmp_path / "away")
    apus("storage", "restore", *cluster.disks)
    away.rename(log)
    expect_everything(cluster)


def test_a_command_runs_after_the_log_was_moved_to_another_disk(brokers):
    cluster = with_two_disks(brokers, WRITE_AHEAD)
    cut_to_synced_size(cluster, max(write_and_crash(cluster).glob("*.log")))
    move_by_hand(cluster)
    apus("storage", "restore", *cluster.disks)
    expect_everything(cluster)


def test_a_log_is_not_restored_without_its_waiting_records(brokers, tmp_path):
    cluster = with_two_disks(brokers, WRITE_AHEAD)
    log = write_and_crash(cluster)
    cut_to_synced_size(cluster, max(log.glob("*.log")))
    away = start_without(cluster, log, tmp_path / "away")
    result = apus("storage", "restore", *cluster.disks, "--stray", away, check=False)
    assert result.returncode == 1
    assert "only in the write-ahead log" in result.stdout
    away.rename(log)
    expect_everything(cluster)


def test_a_refused_restore_keeps_the_waiting_records(brokers, tmp_path):
    cluster = with_two_disks(brokers, WRITE_AHEAD)
    log = write_and_crash(cluster)
    last, away = max(log.glob("*.log")), tmp_path / "away" / LOG
    away.mkdir(parents=True)
    last.rename(away / last.name)
    shutil.copy(log / "partition.metadata", away)
    assert apus("storage", "restore", *cluster.disks, "--stray", away, check=False).returncode == 1
    (away / last.name).rename(last)
    cut_to_synced_size(cluster, last)
    expect_everything(cluster)


def move_files(source, target, staying=()):
    """As `rsync --remove-source-files` does."""
    target.mkdir(exist_ok=True)
    for file in set(source.iterdir()) - set(staying):
        file.rename(target / file.name)


@pytest.mark.parametrize("is_interrupted", [False, True], ids=["complete", "interrupted"])
@pytest.mark.parametrize("disk", [0, 1], ids=["to the second disk", "to the first disk"])
def test_a_move_leaves_its_source_directory(brokers, disk, is_interrupted):
    cluster = with_two_disks(brokers, WRITE_AHEAD)
    source, target = write_and_crash(cluster, disk), cluster.disks[1 - disk] / LOG
    last = max(source.glob("*.log"))
    cut_to_synced_size(cluster, last)
    move_files(source, target, staying=[last] if is_interrupted else [])
    if is_interrupted:
        cluster.restart(1)
        assert cluster.elected_leader() is None or requests.produce(cluster.nodes[1], ["later:value"]) is not None
        cluster.stop(1)
        (rest,) = cluster.disks[disk].glob(f"{LOG}*")
        move_files(rest, target)
    expect_everything(cluster)


@pytest.mark.parametrize("is_copied", [False, True], ids=["moved", "copied and partly removed"])
@pytest.mark.parametrize("disk", [0, 1], ids=["to the second disk", "to the first disk"])
def test_a_move_has_taken_only_the_first_segment(brokers, disk, is_copied):
    cluster = with_two_disks(brokers)
    source, target = write_and_crash(cluster, disk), cluster.disks[1 - disk] / LOG
    if is_copied:
        shutil.copytree(source, target)
    move_files(source, target, staying=set(source.iterdir()) - set(source.glob(f"{0:020}.*")))
    cluster.restart(1)
    assert cluster.elected_leader() is None or requests.produce(cluster.nodes[1], ["later:value"]) is not None
    assert "finish it in the same direction" in cluster.nodes[1].log_text()
    cluster.stop(1)
    move_files(source, target)
    expect_everything(cluster)


def test_half_a_move_to_a_disk_that_has_replaced_another(brokers):
    cluster = with_two_disks(brokers)
    source, target = write_and_crash(cluster, disk=0), cluster.disks[1] / LOG
    shutil.rmtree(cluster.disks[1])
    cluster.disks[1].mkdir()
    move_files(source, target, staying=set(source.iterdir()) - set(source.glob(f"{0:020}.*")))
    cluster.restart(1)
    assert "finish it in the same direction" in cluster.nodes[1].log_text()
    cluster.stop(1)
    move_files(source, target)
    expect_everything(cluster)


def test_deleted_records_stay_deleted_beside_an_empty_source_directory(brokers):
    cluster = with_two_disks(brokers)
    write_and_crash(cluster)
    cluster.restart(1)
    cluster.wait_for_leader()
    assert requests.delete_records(cluster.nodes[1], len(OLD) + 2) is None
    cluster.stop(1)
    move_files(cluster.disks[1] / LOG, cluster.disks[0] / LOG)
    cluster.restart(1)
    cluster.expect_records(NEW)


@pytest.mark.parametrize("more", ["", "moved", "metadata"], ids=["in place", "moved to another disk", "with partition.metadata"])
def test_the_last_segment_is_away(brokers, tmp_path, more):
    cluster = with_two_disks(brokers, WRITE_AHEAD)
    cut_to_synced_size(cluster, max(write_and_crash(cluster).glob("*.log")))
    if more == "moved":
        move_by_hand(cluster)
    log = home_and_other(cluster)[0] / LOG
    last, metadata = max(log.glob("*.log")), (log / "partition.metadata").read_bytes()
    if more == "metadata":
        (log / "partition.metadata").unlink()
    start_without(cluster, last, tmp_path / "away").rename(last)
    (log / "partition.metadata").write_bytes(metadata)
    expect_everything(cluster)


@pytest.mark.parametrize("crashes", ["write-ahead log", "no write-ahead log", "after a replay"])
@pytest.mark.parametrize("what", ["directory", "contents", "segment"])
def test_a_log_is_away_before_its_first_checkpoint(brokers, tmp_path, what, crashes):
    settings = {} if crashes == "no write-ahead log" else WRITE_AHEAD
    cluster = brokers(2, settings | {"replica.high.watermark.checkpoint.interval.ms": 600_000})
    cluster.create_topic([1], records=[])
    for record in NEW:
        cluster.write([record])
    cluster.lose_power(1)
    if crashes == "after a replay":
        cluster.restart(1)
        cluster.kill(1)
    path = cluster.segments(1)[0] if what == "segment" else cluster.nodes[1].data / LOG
    start_without(cluster, path, tmp_path / "away", leaves_directory=what == "contents").rename(path)
    cluster.restart(1)
    cluster.wait_for_leader()
    cluster.expect_records(NEW)


def test_a_new_log_is_listed_only_until_its_checkpoint(brokers):
    cluster = brokers(1, {"replica.high.watermark.checkpoint.interval.ms": 600_000})
    cluster.create_topic([1])
    listing = cluster.nodes[1].data / "apus-new-logs"
    assert LOG in listing.read_text()
    assert cluster.nodes[1].stop() == 0
    assert not listing.exists()


@pytest.mark.parametrize("segment_bytes", [4_096, 1 << 20], ids=["closed segment", "last segment"])
def test_damage_does_not_cut_a_log_whose_recovery_point_is_lost(brokers, segment_bytes):
    cluster = brokers(2, {"replica.high.watermark.checkpoint.interval.ms": 100})
    cluster.create_topic([1], {"segment.bytes": segment_bytes}, records=["damaged:value"])
    cluster.close_segment()
    cluster.write(NEW)
    data = cluster.nodes[1].data
    cluster.wait_for(lambda: f"orders 0 {len(NEW) + 2}" in (data / "replication-offset-checkpoint").read_text(), "the checkpoint")
    cluster.kill(1)
    (data / "recovery-point-offset-checkpoint").write_text("torn")
    for file in data.glob("*.wal"):
        file.unlink()
    first = cluster.segments(1)[0]
    first.write_bytes(first.read_bytes().replace(b"damaged", b"DAMAGED"))
    cluster.restart(1)
    cluster.wait_for_leader()
    assert requests.delete_records(cluster.nodes[1], 1) is None
    cluster.expect_records(NEW)
