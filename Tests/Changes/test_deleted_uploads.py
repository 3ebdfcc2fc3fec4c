"""A crash or power loss does not undo DeleteRecords, although the object store still has the records and has not heard of the deletion."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS
from compacted_backups import objects, outage, store_settings
from single_requests import TOPIC


@pytest.mark.parametrize(
    ("configs", "start"),
    [({"remote.storage.enable": "true"}, len(OLD) // 2), ({"cleanup.policy": "compact,delete"}, len(OLD) + 3)],
    ids=["tiered", "backup"],
)
def test_all_replicas_lose_records_that_were_uploaded(brokers, tmp_path, configs, start):
    cluster = brokers(4, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    cluster.create_topic([1, 2, 3], WITHOUT_SYNCS | configs)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.write(NEW)
    cluster.wait_for_backup()
    with outage(cluster):
        assert requests.delete_records(cluster.nodes[1], start) is None
        for number in (1, 2, 3):
            cluster.pause(number)
        for number in (3, 2, 1):
            cluster.lose_power(number)

    cluster.restart(1, 2, 3)
    cluster.write(["later:value"])
    cluster.expect_records([*(OLD + NEW)[start:], "later:value"])


@pytest.mark.parametrize(
    ("configs", "change"),
    [({"remote.storage.enable": "true"}, "restart"), ({"cleanup.policy": "compact,delete"}, "reassignment")],
    ids=["tiered-restart", "backup-reassignment"],
)
def test_the_partition_changes_while_a_compared_leader_waits_for_the_store(brokers, tmp_path, configs, change):
    cluster = brokers(3, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    cluster.create_topic([1, 2], WITHOUT_SYNCS | configs)
    cluster.wait_for_backup()
    with outage(cluster):
        cluster.write(NEW)
        assert requests.delete_records(cluster.nodes[1], len(OLD + NEW)) is None
        for number in (1, 2):
            cluster.pause(number)
        cluster.kill(2, 1)
        cluster.restart(1, 2)
        leader = cluster.wait_for_leader()
        if change == "restart":
            cluster.stop(leader)
            cluster.restart(leader)
            cluster.wait_for_leader()
        else:
            cluster.reassign(1, 2, 3)
        cluster.wait_for_metadata()

    cluster.write(["later:value"])
    cluster.expect_records(["later:value"])
    assert cluster.read(TOPIC, "--format", "%o") == str(len(OLD + NEW))


def test_a_paused_backup_drops_deleted_records(brokers, tmp_path):
    cluster = brokers(1, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    cluster.create_topic([1], {"cleanup.policy": "compact,delete"})
    cluster.wait_for_backup()
    cluster.write(NEW)
    cluster.wait_for_backup()
    cluster.alter("remote.log.copy.disable", "true")
    assert requests.delete_records(cluster.nodes[1], len(OLD)) is None
    cluster.wait_for(lambda: [int(each.name[:20]) for each in objects(cluster)] == [len(OLD)], "only the new records are in the store")
