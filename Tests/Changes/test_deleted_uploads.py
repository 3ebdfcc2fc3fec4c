"""A power loss does not undo DeleteRecords, although the object store still has the records and has not heard of the deletion."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS
from compacted_backups import outage, store_settings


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
