"""The backup of a compacted topic does not keep a deleted key whose tombstone was removed while the object store was down."""

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS
from compacted_backups import outage, restored_table
from single_requests import TOPIC

pytestmark = pytest.mark.long


@pytest.fixture
def cluster(brokers, tmp_path):
    store = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{tmp_path}/store"}
    cluster = brokers(2, store | {"remote.log.manager.task.interval.ms": 200, "remote.log.upload.interval.ms": 0})
    cluster.store = tmp_path / "store"
    # The whole compacted log fits into one segment.
    configs = {"cleanup.policy": "compact", "segment.bytes": 16_384, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": HOUR_MS}
    cluster.create_topic([1], configs, records=["kept:value", "deleted:value"])
    cluster.wait_for_backup()
    return cluster


def delete_and_remove_tombstone(cluster):
    def count(key):
        return sum(record.key == key for _, record in requests.stored_records(cluster.nodes[1]))

    def count_after_compaction(key):
        active = cluster.segments(1)[-1]
        while cluster.segments(1)[-1] == active:
            cluster.close_segment()
        cluster.wait_for(lambda: count(b"filler") <= 2, "the leader compacts")
        return count(key)

    cluster.write(["deleted"])
    cluster.wait_for(lambda: count_after_compaction(b"deleted") == 1, "the leader removes the value")
    cluster.set_all_clocks(2)
    cluster.wait_for(lambda: count_after_compaction(b"deleted") == 0, "the leader removes the tombstone")


def expect_restore_without_the_deleted_key(cluster, directory):
    cluster.wait_for_backup()
    assert set(restored_table(cluster, directory)) == {"kept", "filler"}


def test_the_partition_moves(cluster, tmp_path):
    with outage(cluster):
        delete_and_remove_tombstone(cluster)
        cluster.reassign(2)
        cluster.wait_for_isr(2)
    expect_restore_without_the_deleted_key(cluster, tmp_path / "restored")


def test_the_retention_of_tombstones_is_raised(cluster, tmp_path):
    with outage(cluster):
        delete_and_remove_tombstone(cluster)
        cluster.alter("delete.retention.ms", 24 * HOUR_MS)
    expect_restore_without_the_deleted_key(cluster, tmp_path / "restored")


def test_the_topic_becomes_tiered(cluster):
    with outage(cluster):
        delete_and_remove_tombstone(cluster)
        configs = ["cleanup.policy=delete", "remote.storage.enable=true", "local.retention.bytes=1"]
        cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))
        cluster.wait_for_metadata()
    cluster.wait_for_backup()
    cluster.wait_for(lambda: int(cluster.segments(1)[0].stem) > 2, "local retention")
    cluster.expect_records(["kept:value"])
