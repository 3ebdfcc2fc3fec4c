"""A replica with late metadata loses no records, and revives no deleted keys, when the tiering configs change."""

import time

import pytest

import single_requests as requests
from changing_cluster import COMPACTION_OPTIONS, SMALL_SEGMENTS, happens_within
from compacted_backups import PADDING, compact_away, outage, store_settings, write_padding
from Harness.apus_process import apus
from single_requests import TOPIC

FIRST = [f"first-{number}:" + "a" * 1_500 for number in range(30)]
SECOND = [f"second-{number}:" + "b" * 1_500 for number in range(30)]
ON = {"remote.storage.enable": "true", "remote.log.delete.on.disable": "false", "local.retention.bytes": 5_000}
OFF = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "local.retention.bytes": -2}

pytestmark = pytest.mark.long


@pytest.fixture
def cluster(brokers, tmp_path):
    store = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{tmp_path}/store"}
    cluster = brokers(3, store | {"remote.log.manager.task.interval.ms": 200})
    cluster.store = tmp_path / "store"
    configs = {"remote.storage.enable": "true", "segment.bytes": 4_096, "retention.ms": -1, "min.insync.replicas": 2}
    cluster.create_topic([1, 2, 3], configs, records=[])
    return cluster


def alter(cluster, configs):
    cluster.apus("topic", "alter", TOPIC, *(f"--config={key}={value}" for key, value in configs.items()))


def write_singly(cluster, records):
    for each in records:
        cluster.write([each])


def local_start(cluster, number):
    return int(cluster.segments(number)[0].stem)


def turn_off_beside_a_late_follower(cluster):
    write_singly(cluster, FIRST)
    alter(cluster, {"local.retention.bytes": 35_000})
    cluster.wait_for(lambda: {local_start(cluster, number) for number in (1, 2, 3)} == {6}, "local retention")
    cluster.delay_metadata(2)
    alter(cluster, OFF)
    cluster.wait_for(lambda: not any(cluster.store.rglob("*.log*")), "the objects are deleted")
    cluster.expect_records(FIRST[6:])


def expect_on_the_follower(cluster, records):
    cluster.deliver_metadata()
    cluster.wait_for_isr(1, 2, 3)
    happens_within(2, lambda: cluster.records() != records)
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    cluster.expect_records(records)


def test_tiering_is_turned_off(cluster):
    turn_off_beside_a_late_follower(cluster)
    write_singly(cluster, SECOND)
    happens_within(2, lambda: local_start(cluster, 2) > 6)
    expect_on_the_follower(cluster, FIRST[6:] + SECOND)


def test_tiering_is_turned_off_and_on_again(cluster):
    turn_off_beside_a_late_follower(cluster)
    # The leader now keeps its records on disk, because it cannot upload them.
    cluster.configure("remote.log.manager.copy.max.bytes.per.second=1")
    alter(cluster, {"remote.storage.enable": "true", "remote.log.delete.on.disable": "false", "local.retention.bytes": 35_000})
    write_singly(cluster, SECOND)
    cluster.deliver_metadata()
    assert not happens_within(3, lambda: local_start(cluster, 2) > max(local_start(cluster, 1), 8))


@pytest.mark.parametrize("late", ["metadata", "metadata and heartbeats"])
def test_tiering_is_turned_on_again(cluster, late):
    alter(cluster, OFF)
    cluster.wait_for_metadata()
    if late == "metadata and heartbeats":
        cluster.wait_for_heartbeats()
        cluster.hold_heartbeats(2)
    cluster.delay_metadata(2)
    cluster.pause(2)
    alter(cluster, {"remote.storage.enable": "true", "remote.log.delete.on.disable": "false", "local.retention.bytes": 10_000})
    write_singly(cluster, FIRST)
    cluster.wait_for(lambda: local_start(cluster, 1) >= 20, "local retention")
    cluster.resume(2)
    if late == "metadata and heartbeats":
        # The follower gets time to act on the old config.
        time.sleep(2)
        cluster.release_heartbeats()
    cluster.wait_for_isr(1, 2, 3)
    happens_within(1, lambda: cluster.records() != FIRST)
    expect_on_the_follower(cluster, FIRST)


def test_tiering_is_replaced_by_compaction_before_the_leader_deletes_the_remote_records(cluster):
    write_singly(cluster, ["deleted:value", *FIRST])
    alter(cluster, {"local.retention.bytes": 5_000})
    cluster.wait_for(lambda: min(local_start(cluster, number) for number in (1, 2, 3)) > 10, "local retention")
    cluster.write(["deleted"])
    cluster.delay_metadata(1)
    alter(cluster, OFF)
    compacted = {"cleanup.policy": "compact", "delete.retention.ms": 100, "min.cleanable.dirty.ratio": 0}
    alter(cluster, {"remote.log.delete.on.disable": "false", **compacted})
    cluster.deliver_metadata()

    def is_revived():
        cluster.close_segment()
        return [each for each in cluster.records() if each.startswith("deleted:")] == ["deleted:value"]

    # A failing backup can delay compaction for some seconds.
    assert not happens_within(20, is_revived)
    cluster.stop(1)
    refused = apus("log", "compact", cluster.nodes[1].data / f"{TOPIC}-0", *COMPACTION_OPTIONS, check=False)
    assert refused.returncode == 1 and "only in the object store" in refused.stderr


def test_a_late_leader_withdraws_uploads_that_the_followers_rely_on_again(cluster):
    write_singly(cluster, FIRST)
    cluster.wait_for_backup(28)
    cluster.configure("remote.log.manager.copy.max.bytes.per.second=100")
    (manifest,) = cluster.store.rglob("manifest")
    before = manifest.read_bytes()
    with outage(cluster):
        alter(cluster, OFF)
        cluster.wait_for_heartbeats()
        cluster.hold_heartbeats(1)
        cluster.delay_metadata(1)
        cluster.pause(1)
        # It stays paused when the outage ends.
        leader = cluster.nodes.pop(1)
    cluster.nodes = {1: leader, **cluster.nodes}
    alter(cluster, {"remote.storage.enable": "true", "remote.log.delete.on.disable": "false", "local.retention.bytes": 5_000})
    cluster.wait_for(lambda: local_start(cluster, 2) > 20, "local retention")
    cluster.resume(1)
    cluster.wait_for(lambda: manifest.read_bytes() != before, "the leader writes the manifest")
    happens_within(1, lambda: len(manifest.read_bytes()) < len(before) / 2)

    cluster.reassign(1, 2)
    cluster.wait_for_isr(1, 2)
    cluster.deliver_metadata()
    cluster.release_heartbeats()
    happens_within(3, lambda: not any(cluster.store.rglob("*.log*")))
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    assert any(cluster.store.rglob(f"{10:020}*"))
    cluster.expect_records(FIRST)


def test_an_abandoned_retention_deletes_nothing_at_the_next_start(cluster, tmp_path):
    gate = tmp_path / "gate"
    cluster.stop(1)
    cluster.nodes[1].environment["SLOW_SUMMARY_FILE"] = str(gate)
    cluster.restart(1)
    cluster.reassign(1)
    cluster.wait_for_isr(1)
    cluster.alter("local.retention.bytes", 5_000)
    write_singly(cluster, FIRST)
    cluster.wait_for(lambda: local_start(cluster, 1) >= 26, "local retention")
    alter(cluster, OFF)
    cluster.wait_for(lambda: not any(cluster.store.rglob("*.log*")), "the objects are deleted")
    cluster.write(["last:value"])
    summary = cluster.nodes[1].data / f"{TOPIC}-0/apus-remote-log"
    before = summary.read_bytes()

    gate.touch()
    cluster.alter("retention.ms", 1)
    cluster.wait_for(lambda: local_start(cluster, 1) < int(cluster.segments(1)[-1].stem) == len(FIRST) + 1, "retention rolls the log")
    cluster.alter("retention.ms", -1)
    gate.unlink()
    cluster.wait_for(lambda: summary.read_bytes() != before, "retention has prepared the deletion")
    cluster.stop(1)
    cluster.restart(1)
    cluster.expect_records([*FIRST[local_start(cluster, 1):], "last:value"])
    assert local_start(cluster, 1) <= len(FIRST)


def test_a_follower_reads_its_election_together_with_tiering_being_turned_off_and_on(cluster):
    write_singly(cluster, FIRST)
    cluster.wait_for_backup(28)
    alter(cluster, {"local.retention.bytes": 35_000})
    cluster.wait_for(lambda: {local_start(cluster, number) for number in (1, 2, 3)} == {6}, "local retention")
    cluster.delay_metadata(2)
    # Ends the fetch of metadata that is under way.
    cluster.alter("max.message.bytes", 999_999)
    alter(cluster, OFF)
    cluster.wait_for(lambda: not any(cluster.store.rglob("*.log*")), "the objects are deleted")
    cluster.kill(1)
    assert cluster.wait_for_leader() == 2
    with outage(cluster):
        alter(cluster, ON)
        cluster.deliver_metadata()
        assert not happens_within(4, lambda: local_start(cluster, 2) > 6)
    cluster.expect_records(FIRST[6:])


def test_a_slow_local_retention_outlasts_tiering_being_turned_off_and_on(cluster, tmp_path):
    gate = tmp_path / "gate"
    cluster.stop(1)
    cluster.nodes[1].environment["SLOW_SUMMARY_FILE"] = str(gate)
    cluster.restart(1)
    cluster.reassign(1)
    cluster.wait_for_isr(1)
    write_singly(cluster, FIRST)
    cluster.wait_for_backup(28)
    gate.touch()
    alter(cluster, ON)
    assert not happens_within(2, lambda: local_start(cluster, 1))
    alter(cluster, OFF)
    cluster.wait_for(lambda: not any(cluster.store.rglob("*.log*")), "the objects are deleted")
    with outage(cluster):
        alter(cluster, ON)
        cluster.wait_for_heartbeats(1)
        gate.unlink()
        assert not happens_within(3, lambda: local_start(cluster, 1))
    cluster.expect_records(FIRST)


def test_a_replica_is_down_while_the_remote_records_are_deleted(cluster):
    write_singly(cluster, FIRST)
    assert requests.set_own_config(cluster.nodes[2], 2, "log.local.retention.bytes", 5_000) is None
    cluster.wait_for(lambda: local_start(cluster, 2) >= 26, "local retention")
    cluster.stop(2)
    alter(cluster, OFF)
    cluster.wait_for(lambda: not any(cluster.store.rglob("*.log*")), "the objects are deleted")
    alter(cluster, {"remote.log.delete.on.disable": "false"})
    cluster.restart(2)
    expect_on_the_follower(cluster, FIRST[local_start(cluster, 2):])


@pytest.mark.parametrize("limit", [70_000, -1])
def test_a_compacted_topic_becomes_tiered_in_two_steps(brokers, tmp_path, limit):
    cluster = brokers(2, store_settings(tmp_path / "store"))
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", "retention.ms": -1, **SMALL_SEGMENTS}, records=["kept:old", "gone:secret"])
    write_padding(cluster)
    for _ in range(18):
        cluster.close_segment()
        cluster.wait_for_backup()
    cluster.write(["kept:new", "gone"])
    compact_away(cluster, lambda _, record: record.value in (b"old", b"secret"))
    before = cluster.records()
    cluster.alter("cleanup.policy", "delete")
    cluster.wait_for_heartbeats()
    alter(cluster, ON | {"retention.bytes": limit})
    cluster.wait_for(lambda: all(local_start(cluster, number) > len(PADDING) for number in (1, 2)), "local retention")
    assert not happens_within(2, lambda: cluster.records() != before)
