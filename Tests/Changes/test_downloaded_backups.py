"""A leader that replaces its log with the backup after an unclean election neither loses its records nor revives deleted keys."""

import pytest

import single_requests as requests
from changing_cluster import NEW, happens_within
from compacted_backups import (
    COMPACTED,
    PADDING,
    compact_away,
    elect_uncleanly,
    objects,
    outage,
    random_padding,
    store_settings,
    stored_values,
    write_padding,
)
from single_requests import TOPIC

pytestmark = pytest.mark.long


@pytest.fixture
def cluster(brokers, tmp_path):
    cluster = brokers(4, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    return cluster


def delete_value_without(cluster, *absent):
    """Afterwards, broker 1 may remove the tombstone, which the others have not seen."""
    # After its restart, the leader has not seen a fetch from the others.
    cluster.stop(*absent, 1)
    cluster.restart(1)
    cluster.write(["deleted", *NEW])
    cluster.close_segment()
    cluster.wait_for(lambda: "deleted:value" not in cluster.records(), "the leader removes the value")
    # The leader keeps tombstones a week longer for an absent replica.
    cluster.set_all_clocks(8 * 24)
    cluster.wait_for_heartbeats(1)


def replace_backup_without(cluster, *absent):
    """Broker 1 deletes a key while the others are stopped, removes the tombstone, replaces the backup, and stops."""
    cluster.wait_for_backup()
    old = objects(cluster)
    delete_value_without(cluster, *absent)
    compact_away(cluster, lambda _, record: record.key == b"deleted")

    # A backup that has grown to twice the size of the log is replaced.
    def is_replaced():
        cluster.close_segment()
        cluster.wait_for_backup()
        return not old[0].exists()

    cluster.wait_for(is_replaced, "the backup is replaced")
    cluster.wait_for(lambda: not any(each.exists() for each in old), "the old objects are deleted")
    cluster.stop(1)


def begin_slow_replacement(cluster, number, bytes_per_second):
    cluster.nodes[number].settings["remote.log.manager.fetch.max.bytes.per.second"] = bytes_per_second
    elect_uncleanly(cluster, number)
    cluster.wait_for(lambda: b"deleted" not in cluster.log_bytes(number), "the download cuts the log")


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


def test_a_leader_restarts_during_the_download_while_the_store_is_down(cluster):
    padding = random_padding(20)
    cluster.create_topic([1, 2], {**COMPACTED, "min.insync.replicas": 1}, records=["deleted:value"])
    write_padding(cluster, padding)
    replace_backup_without(cluster, 2)
    begin_slow_replacement(cluster, 2, bytes_per_second=6_000)
    with outage(cluster):
        cluster.stop(2)
        del cluster.nodes[2].settings["remote.log.manager.fetch.max.bytes.per.second"]
        cluster.restart(2)
        cluster.wait_for_leader()
        cluster.alter("remote.log.copy.disable", "true")
        happens_within(4, lambda: cluster.offer(["offered:value"]))
    cluster.alter("remote.log.copy.disable", "false")

    cluster.write(["later:value"])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records([*padding, *NEW, "later:value"], ignored=["offered:value"])


@pytest.mark.parametrize(("key", "value"), [("cleanup.policy", "delete"), ("remote.log.delete.on.disable", "true")])
def test_the_topic_stops_being_backed_up_during_the_download(cluster, key, value):
    # The backup is made in one pass, and is too long for one download.
    padding = random_padding(200)
    configs = {**COMPACTED, "min.insync.replicas": 1, "retention.ms": -1, "remote.log.copy.disable": "true"}
    cluster.create_topic([1, 2], configs, records=["deleted:value"])
    write_padding(cluster, padding)
    delete_value_without(cluster, 2)

    def is_tombstone_removed():
        cluster.close_segment()
        return happens_within(0.5, lambda: not stored_values(cluster, 1, b"deleted"))

    cluster.wait_for(is_tombstone_removed, "the leader removes the tombstone")
    cluster.alter("remote.log.copy.disable", "false")
    cluster.wait_for_backup()
    cluster.stop(1)
    begin_slow_replacement(cluster, 2, bytes_per_second=50_000)
    cluster.alter(key, value)

    cluster.write(["later:value"])
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records([*padding, *NEW, "later:value"])


def begin_download_on_one_of_three(cluster):
    """Returns the records of broker 3, which is stopped. Broker 2 has replaced its own with the first part of the backup."""
    padding = random_padding(20)
    configs = {**COMPACTED, "cleanup.policy": "compact,delete", "retention.ms": -1, "min.insync.replicas": 1}
    cluster.create_topic([1, 2, 3], configs, records=["deleted:value"])
    write_padding(cluster, padding)
    replace_backup_without(cluster, 3, 2)
    begin_slow_replacement(cluster, 2, bytes_per_second=6_000)
    cluster.wait_for(lambda: b"padding-1" in cluster.log_bytes(2), "a part is downloaded")
    return ["deleted:value", *padding]


def abandon_download(cluster, records):
    """During an outage of the store. Broker 3 leads with its own records, and broker 2 follows it."""
    cluster.stop(2)
    del cluster.nodes[2].settings["remote.log.manager.fetch.max.bytes.per.second"]
    cluster.alter("remote.log.copy.disable", "true")
    elect_uncleanly(cluster, 3)
    cluster.expect_records(records)
    cluster.restart(2)
    cluster.wait_for_isr(2, 3)


def test_a_replica_that_abandoned_a_download_has_all_records_of_its_leader(cluster):
    records = begin_download_on_one_of_three(cluster)
    with outage(cluster):
        abandon_download(cluster, records)
        cluster.write(["later:value"])

        cluster.stop(3)
        cluster.expect_records([*records, "later:value"])


def test_a_replica_that_abandoned_a_download_leads_while_the_store_is_down(cluster):
    records = begin_download_on_one_of_three(cluster)
    with outage(cluster):
        abandon_download(cluster, records)

        cluster.stop(3)
        cluster.write(["later:value"])


def test_a_replica_that_abandoned_a_download_does_not_revive_deleted_records(cluster):
    records = begin_download_on_one_of_three(cluster)
    with outage(cluster):
        abandon_download(cluster, records)
    assert requests.delete_records(cluster.nodes[3], 11) is None

    cluster.stop(3)
    cluster.write(["later:value"])
    cluster.expect_records([*records[11:], "later:value"])


def test_a_topic_becomes_tiered_after_a_leader_went_on_without_the_backup(cluster):
    cluster.create_topic([1, 2], {**COMPACTED, "retention.ms": -1, "min.insync.replicas": 1}, records=["deleted:value"])
    write_padding(cluster)
    replace_backup_without(cluster, 2)
    with outage(cluster):
        cluster.alter("remote.log.copy.disable", "true")
        elect_uncleanly(cluster, 2)
        cluster.write(["later:value"])
    records = ["deleted:value", *PADDING, "later:value"]
    cluster.expect_records(records)

    # The part of the backup that matches the leader's epochs has a gap where the leader has a record.
    configs = ["cleanup.policy=delete", "remote.storage.enable=true", "remote.log.copy.disable=false", "local.retention.bytes=1"]
    cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))
    cluster.close_segment()
    cluster.wait_for(lambda: int(cluster.segments(2)[0].stem) > 0, "local retention")
    cluster.expect_records(records)
