"""A log was emptied in a history that an unclean election abandoned. When it leads again, the uploads of the other history stay."""

import pytest

import single_requests as requests
from changing_cluster import OLD
from compacted_backups import elect_uncleanly, outage, store_settings

SHARED = OLD[:10]


@pytest.mark.parametrize("count", [120, 60], ids=["store-ends-above", "store-ends-below"])
@pytest.mark.parametrize("configs", [{"remote.storage.enable": "true"}, {"cleanup.policy": "compact,delete"}], ids=["tiered", "backup"])
def test_an_emptied_log_does_not_delete_the_uploads_of_a_later_leader(brokers, tmp_path, configs, count):
    cluster = brokers(3, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    cluster.create_topic([1, 2], configs | {"retention.ms": -1, "min.insync.replicas": 1}, records=SHARED)
    cluster.wait_for_backup()
    cluster.stop(2)
    # Only broker 1 knows of the deletion.
    with outage(cluster):
        cluster.write(OLD[len(SHARED):])
        assert requests.delete_records(cluster.nodes[1], len(OLD)) is None
        cluster.stop(1)

    elect_uncleanly(cluster, 2)
    uploaded = [f"uploaded-{number}:value" for number in range(count)]
    for start in range(0, count, 30):
        cluster.write(uploaded[start:start + 30])
        cluster.wait_for_backup()
    cluster.kill(2)

    elect_uncleanly(cluster, 1)
    cluster.write(["later:value"])
    cluster.wait_for_backup()
    cluster.expect_records([*uploaded, "later:value"], ignored=SHARED)
