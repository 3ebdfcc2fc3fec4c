"""A log was emptied in a history that an unclean election abandoned. When it leads again, the uploads of the other history stay."""

import pytest

import single_requests as requests
from changing_cluster import OLD, happens_within
from compacted_backups import elect_uncleanly, objects, outage, store_settings

SHARED = OLD[:10]
TIERED = {"remote.storage.enable": "true"}
BACKED_UP = {"cleanup.policy": "compact,delete"}


@pytest.fixture
def cluster(brokers, tmp_path):
    cluster = brokers(3, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    return cluster


def abandon_deletion(cluster, configs, count):
    """Broker 1 empties its log. Broker 2 then leads and uploads records, which this returns. Both are down afterwards."""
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
    return uploaded


@pytest.mark.parametrize("count", [120, 60], ids=["store-ends-above", "store-ends-below"])
@pytest.mark.parametrize("configs", [TIERED, BACKED_UP], ids=["tiered", "backup"])
def test_an_emptied_log_does_not_delete_the_uploads_of_a_later_leader(cluster, configs, count):
    uploaded = abandon_deletion(cluster, configs, count)

    elect_uncleanly(cluster, 1)
    cluster.write(["later:value"])
    cluster.wait_for_backup()
    cluster.expect_records([*uploaded, "later:value"], ignored=SHARED)


@pytest.mark.parametrize("count", [120, 60], ids=["store-ends-above", "store-ends-below"])
@pytest.mark.parametrize("configs", [TIERED, BACKED_UP], ids=["tiered", "backup"])
def test_a_leader_without_the_store_keeps_the_objects_of_a_later_leader(cluster, configs, count):
    abandon_deletion(cluster, configs, count)
    uploads = set(objects(cluster))

    with outage(cluster):
        elect_uncleanly(cluster, 1)
        cluster.alter("remote.log.copy.disable", "true")
        cluster.write(["later:value"])
    cluster.alter("remote.log.copy.disable", "false")
    cluster.wait_for_backup()

    cluster.expect_records(["later:value"])
    assert not happens_within(1, lambda: uploads - set(objects(cluster)))
    assert f"end={len(SHARED) + count} from=0" in "".join(cluster.nodes[1].log)


@pytest.mark.parametrize(
    ("configs", "policy"),
    [(TIERED, "fsync"), (TIERED, "os"), pytest.param(BACKED_UP, "os", marks=pytest.mark.long)],
    ids=["tiered-fsync", "tiered-os", "backup-os"],
)
def test_the_leader_with_the_emptied_log_is_killed_while_it_waits_for_the_store(cluster, configs, policy):
    uploaded = abandon_deletion(cluster, configs | {"flush.policy": policy}, 120)

    with outage(cluster):
        elect_uncleanly(cluster, 1)
        cluster.wait_for_metadata()
        cluster.kill(1)
        cluster.restart(1)
        # Under `os`, broker 1 may have lost records, so the controller waits for the other log. That one was given up.
        if policy == "os":
            cluster.restart(2)
        assert cluster.wait_for_leader() == 1

    cluster.write(["later:value"])
    cluster.wait_for_backup()
    cluster.expect_records([*uploaded, "later:value"], ignored=SHARED)
