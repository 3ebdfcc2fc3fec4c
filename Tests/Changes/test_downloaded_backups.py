"""A leader that replaces its log with the backup after an unclean election neither loses its records nor revives deleted keys."""

import pytest

from changing_cluster import NEW, happens_within
from compacted_backups import COMPACTED, PADDING, compact_away, store_settings, write_padding
from single_requests import TOPIC

pytestmark = pytest.mark.long


@pytest.fixture
def cluster(brokers, tmp_path):
    cluster = brokers(4, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    return cluster


def objects(cluster):
    """In the order of their offsets."""
    return sorted(cluster.store.rglob("*.log.zst"))


def replace_backup_without(cluster, *absent):
    """Broker 1 deletes a key while the others are stopped, removes the tombstone, replaces the backup, and stops."""
    cluster.wait_for_backup()
    old = objects(cluster)
    # After its restart, the leader has not seen a fetch from the others.
    cluster.stop(*absent, 1)
    cluster.restart(1)
    cluster.write(["deleted", *NEW])
    cluster.close_segment()
    cluster.wait_for(lambda: "deleted:value" not in cluster.records(), "the leader removes the value")
    # The leader keeps tombstones a week longer for an absent replica.
    cluster.set_all_clocks(8 * 24)
    cluster.wait_for_heartbeats(1)
    compact_away(cluster, lambda _, record: record.key == b"deleted")

    # A backup that has grown to twice the size of the log is replaced.
    def is_replaced():
        cluster.close_segment()
        cluster.wait_for_backup()
        return not old[0].exists()

    cluster.wait_for(is_replaced, "the backup is replaced")
    cluster.wait_for(lambda: not any(each.exists() for each in old), "the old objects are deleted")
    cluster.stop(1)


def elect_uncleanly(cluster, number):
    cluster.restart(number)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    assert cluster.wait_for_leader() == number


def test_a_replica_with_a_deleted_key_follows_a_leader_that_downloaded_the_backup(cluster):
    cluster.create_topic([1, 2, 3], {**COMPACTED, "min.insync.replicas": 1}, records=["deleted:value"])
    replace_backup_without(cluster, 3, 2)
    elect_uncleanly(cluster, 2)
    cluster.expect_records(NEW)

    cluster.restart(3)
    cluster.wait_for_isr(2, 3)
    cluster.stop(2)
    cluster.expect_records(NEW)


def test_a_leader_keeps_its_log_if_copying_is_disabled_while_an_object_is_missing(cluster):
    cluster.create_topic([1, 2], {**COMPACTED, "min.insync.replicas": 1}, records=["deleted:value"])
    write_padding(cluster)
    replace_backup_without(cluster, 2)
    objects(cluster)[3].unlink()
    elect_uncleanly(cluster, 2)
    happens_within(3, lambda: len(cluster.segments(2)) < len(PADDING) // 3)

    cluster.alter("remote.log.copy.disable", "true")
    cluster.write(["later:value"])
    cluster.expect_records([*PADDING, "later:value"], ignored=["deleted:value"])
