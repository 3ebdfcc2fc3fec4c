"""A log that is joined from a backup and local segments has no value without its tombstone, and no transaction without its marker."""

import pytest

import single_requests as requests
from changing_cluster import NEW, happens_within
from compacted_backups import COMPACTED, PADDING, compact_away, store_settings, write_padding
from single_requests import TOPIC, Transaction

pytestmark = pytest.mark.long


@pytest.fixture
def cluster(brokers, tmp_path):
    expiration = {"producer.id.expiration.ms": 2_000, "producer.id.expiration.check.interval.ms": 500}
    return brokers(3, store_settings(tmp_path / "store") | expiration)


def has_dropped_segments(cluster):
    return int(cluster.segments(1)[0].stem) > 2


def enable_tiering(cluster, local_bytes):
    """Gives local retention the time to stop in the padding."""
    configs = ["cleanup.policy=delete", "remote.storage.enable=true", f"local.retention.bytes={local_bytes}"]
    cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))
    happens_within(3, lambda: has_dropped_segments(cluster))


def live_keys(cluster):
    """The keys whose last record is not a tombstone."""
    return {key for key, value in dict(each.split(":") for each in cluster.records()).items() if value}


def keys(records):
    return {each.partition(":")[0] for each in records}


def test_a_complete_backup_becomes_the_remote_log(cluster):
    cluster.create_topic([1], COMPACTED, records=["deleted:value"])
    write_padding(cluster)
    # The value and its tombstone go into different objects.
    cluster.wait_for_backup()
    cluster.write(["deleted"])
    compact_away(cluster, lambda _, record: record.key == b"deleted")

    enable_tiering(cluster, local_bytes=25_000)
    assert live_keys(cluster) == keys(PADDING)
    cluster.alter("local.retention.bytes", 1)
    cluster.wait_for(lambda: has_dropped_segments(cluster), "local retention")
    assert live_keys(cluster) == keys(PADDING)


def test_a_new_replica_of_a_tiered_topic_keeps_no_transaction_open_whose_marker_is_gone(cluster):
    cluster.create_topic([1], COMPACTED, records=["kept:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    write_padding(cluster)
    transaction.end(commit=False)
    cluster.wait_for(lambda: any(batch.is_control_batch for batch, _ in requests.stored_records(cluster.nodes[1])), "the marker")
    cluster.write(NEW)
    compact_away(cluster, lambda batch, record: batch.is_control_batch and record.abort)

    enable_tiering(cluster, local_bytes=35_000)
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    cluster.expect_records(["kept:value", *PADDING, *NEW], "--read-committed")


def test_an_unclean_leader_continues_its_log_with_a_replaced_backup(cluster):
    cluster.create_topic([1, 2], {**COMPACTED, "min.insync.replicas": 1}, records=["deleted:value"])
    cluster.wait_for_backup()
    # After its restart, the leader has not seen a fetch from broker 2.
    cluster.stop(2, 1)
    cluster.restart(1)
    cluster.write(["deleted", *NEW])
    cluster.close_segment()
    cluster.wait_for(lambda: "deleted:value" not in cluster.records(), "the leader removes the value")
    # The leader keeps tombstones a week longer for an absent replica.
    cluster.set_all_clocks(8 * 24)
    cluster.wait_for_heartbeats(1)
    compact_away(cluster, lambda _, record: record.key == b"deleted")
    # A backup that has grown to twice the size of the log is replaced.
    for _ in range(40):
        cluster.close_segment()
        cluster.wait_for_backup()
    cluster.stop(1)

    cluster.restart(2)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    cluster.wait_for_leader()
    cluster.wait_for(lambda: NEW[-1] in cluster.records(), "the new leader has the records of the backup")
    assert live_keys(cluster) == keys(NEW)
