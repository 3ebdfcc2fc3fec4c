"""A compacted topic has become tiered, and a replica has its first records only in the former backup. It serves them when it leads."""

import os
from contextlib import ExitStack

import pytest

from changing_cluster import HOUR_MS
from compacted_backups import COMPACTED, PADDING, elect_uncleanly, objects, outage, store_settings, stored_values, write_padding
from single_requests import TOPIC

CONFIGS = {**COMPACTED, "retention.ms": -1, "min.insync.replicas": 1}


@pytest.fixture
def cluster(brokers, tmp_path):
    cluster = brokers(4, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    return cluster


def alter_together(cluster, *configs):
    cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))


def local_start(cluster, number):
    return int(cluster.segments(number)[0].stem)


def manifest(cluster):
    return next(cluster.store.rglob("manifest")).read_bytes()


def back_up_compacted_log(cluster):
    """Copying is disabled until broker 1 has removed the key's old value."""
    cluster.wait_for(lambda: stored_values(cluster, 1, b"key") == [b"new"], "the leader compacts")
    cluster.alter("remote.log.copy.disable", "false")
    cluster.wait_for_backup()


def become_tiered(cluster):
    """Broker 1 deletes about the first half of the padding from its disk."""
    kept = len(cluster.log_bytes(1)) - 15_000
    alter_together(cluster, "cleanup.policy=delete", "remote.storage.enable=true", f"local.retention.bytes={kept}")
    cluster.wait_for(lambda: local_start(cluster, 1) > 2, "local retention")


def disable_copying(cluster):
    alter_together(cluster, "remote.log.copy.disable=true", "local.retention.bytes=-2")


@pytest.mark.parametrize("reaches_store", [False, True], ids=["store-down", "copy-disabled"])
def test_a_new_replica_gets_a_value_that_the_backup_lacks_after_an_unclean_election(cluster, reaches_store):
    cluster.create_topic([1, 2], CONFIGS | {"remote.log.copy.disable": "true"}, records=["key:old"])
    write_padding(cluster)
    cluster.stop(2)
    cluster.write(["key:new"])
    cluster.close_segment()
    cluster.close_segment()
    back_up_compacted_log(cluster)
    become_tiered(cluster)
    cluster.reassign(1, 2, 3)
    cluster.wait_for_isr(1, 3)
    assert local_start(cluster, 3) > 0
    cluster.stop(3, 1)
    old = manifest(cluster)

    with outage(cluster):
        disable_copying(cluster)
        elect_uncleanly(cluster, 2)
        cluster.write(["later:value"])
        cluster.restart(3)
        cluster.wait_for_isr(2, 3)
        cluster.expect_records(["key:old", *PADDING, "later:value"])
        if not reaches_store:
            cluster.stop(2)
    if reaches_store:
        cluster.wait_for(lambda: manifest(cluster) != old, "the leader gives up the records that it lacks")
        cluster.stop(2)

    assert cluster.wait_for_leader() == 3
    cluster.write(["last:value"])
    cluster.expect_records(["key:old", *PADDING, "later:value", "last:value"])


@pytest.mark.long
def test_a_damaged_last_object_does_not_cost_a_follower_the_earlier_ones(cluster):
    cluster.create_topic([1, 2], CONFIGS | {"min.compaction.lag.ms": HOUR_MS}, records=["key:old"])
    cluster.write(["key:new"])
    # An object has at most 65 segments, so the backup that replaces the first one has two.
    padding = [f"padding-{number}:" + "p" * 3_000 for number in range(67)]
    write_padding(cluster, padding)
    cluster.close_segment()
    cluster.alter("min.compaction.lag.ms", 0)
    back_up_compacted_log(cluster)
    cluster.stop(2)
    become_tiered(cluster)
    cluster.wait_for_backup()
    disable_copying(cluster)
    last = objects(cluster)[-1]
    assert int(last.name[:20]) >= local_start(cluster, 1), "the damaged records must be on both disks"
    with last.open("r+b") as file:
        file.seek(40)
        file.write(b"damaged!")
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    old = manifest(cluster)

    # Broker 2, which has the whole log, finds the damage when it leads.
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.wait_for(lambda: manifest(cluster) != old, "the leader gives up the damaged object")
    cluster.stop(2)

    assert cluster.wait_for_leader() == 1
    cluster.write(["last:value"])
    cluster.expect_records(["key:new", *padding, "last:value"], ignored=["key:old"])


def test_followers_keep_their_complete_logs_after_a_compared_election(cluster):
    replicas = [1, 2, 3]
    cluster.create_topic(replicas, CONFIGS | {"flush.policy": "os", "min.insync.replicas": 2}, records=["key:old"])
    cluster.write(["key:new"])
    write_padding(cluster)
    cluster.close_segment()
    cluster.wait_for(lambda: not any(b"old" in cluster.log_bytes(number) for number in replicas), "all replicas compact")
    cluster.wait_for_backup()
    become_tiered(cluster)
    cluster.wait_for(lambda: all(local_start(cluster, number) > 2 for number in replicas), "local retention on the followers")
    disable_copying(cluster)
    cluster.write(["tail:value"])
    for number in replicas:
        cluster.pause(number)
    cluster.kill(*reversed(replicas))

    with ExitStack() as stack:
        # A follower that discards its log soon has the same records again, but in other files.
        files = [stack.enter_context(cluster.segments(number)[-1].open("rb")) for number in replicas]
        cluster.restart(*replicas)
        cluster.wait_for_isr(*replicas)
        assert [file.name for file in files if os.fstat(file.fileno()).st_nlink == 0] == [], "these segments were deleted"
    cluster.expect_records(["key:new", *PADDING, "tail:value"], ignored=["key:old"])
