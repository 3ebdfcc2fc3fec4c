"""Deleted keys stay deleted when a partition's directory is put back from a copy that is older than the cleaner's checkpoint."""

import shutil

import pytest
from kafka.record import MemoryRecords

from changing_cluster import SMALL_SEGMENTS
from single_requests import TOPIC

RECORDS = ["kept:value", "deleted:value"]
HAS_DELETE_HORIZON = 0x40
CONFIGS = {"delete.retention.ms": 100, **SMALL_SEGMENTS}


def copy_partition(cluster, number, keeps_newer_files=False):
    """Returns a function that puts the copy back."""
    directory = cluster.nodes[number].data / f"{TOPIC}-0"
    cluster.stop(number)
    copy = shutil.copytree(directory, f"{cluster.nodes[number].data}.old")
    cluster.restart(number)

    def restore():
        cluster.stop(number)
        if not keeps_newer_files:
            shutil.rmtree(directory)
        shutil.copytree(copy, directory, dirs_exist_ok=True)
        cluster.restart(number)

    return restore


def compact_key_away(cluster, number):
    cluster.wait_for(lambda: cluster.close_segment() or b"deleted" not in cluster.log_bytes(number), "compaction removes the key")


def test_a_shorter_copy(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", **CONFIGS}, records=[*RECORDS, "deleted"])
    restore = copy_partition(cluster, 2)
    cluster.wait_for_isr(1, 2)
    compact_key_away(cluster, 2)
    restore()
    cluster.wait_for_isr(1, 2)
    compact_key_away(cluster, 2)
    cluster.stop(1)
    cluster.expect_records(["kept:value"])


def test_a_copy_of_the_same_length(brokers):
    cluster = brokers(2)
    cluster.create_topic([1], CONFIGS, records=[*RECORDS, "deleted"])
    cluster.close_segment()
    restore = copy_partition(cluster, 1)
    cluster.alter("cleanup.policy", "compact")
    cluster.expect_records(["kept:value", "deleted:"])
    restore()
    compact_key_away(cluster, 1)
    cluster.expect_records(["kept:value"])


@pytest.mark.parametrize("keeps_newer_files", [False, True], ids=["replaced", "copied over"])
def test_a_copy_with_a_tombstone_that_the_leader_had_compacted(brokers, keeps_newer_files):
    def has_horizon(number):
        return any(batch.attributes & HAS_DELETE_HORIZON for batch in MemoryRecords(cluster.log_bytes(number)))

    cluster = brokers(3)
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", **CONFIGS, "delete.retention.ms": 12_000}, records=RECORDS)
    cluster.stop(2)
    cluster.write(["deleted"])
    cluster.wait_for(lambda: has_horizon(1) or cluster.close_segment(), "the leader compacts")
    cluster.nodes[2].settings["log.cleaner.backoff.ms"] = 600_000
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.nodes[2].settings["log.cleaner.backoff.ms"] = 100
    restore = copy_partition(cluster, 2, keeps_newer_files)
    cluster.wait_for(lambda: any("compacted" in line for line in cluster.nodes[2].log), "the follower compacts")
    restore()
    cluster.wait_for_isr(1, 2)
    cluster.wait_for(lambda: cluster.close_segment() or not has_horizon(2), "the tombstone expires")
    cluster.stop(1)
    cluster.expect_records(["kept:value"])
