"""The leader from an unclean election acknowledges DeleteRecords and crashes. The records stay deleted under the next leader."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS
from compacted_backups import elect_uncleanly, outage, store_settings

pytestmark = pytest.mark.long

MORE = [f"more-{number}:value" for number in range(5)]
LATER = ["later:value"]
TIERED = {"remote.storage.enable": "true"}
BACKED_UP = {"cleanup.policy": "compact,delete"}
ONE_IN_SYNC = {"retention.ms": -1, "min.insync.replicas": 1}


@pytest.fixture
def cluster(brokers, tmp_path):
    cluster = brokers(3, store_settings(tmp_path / "store"))
    cluster.store = tmp_path / "store"
    return cluster


def expect_deleted(cluster, deleted):
    """Writes first, so that the high watermark is above any record that has come back."""
    cluster.write(LATER)
    found = cluster.records()
    assert found[-1:] == LATER
    assert [each for each in found if each in deleted] == []


def test_a_deletion_stays_when_the_high_watermark_is_behind_and_no_follower_runs(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    # Broker 3 stops with records above its high watermark, which cannot advance while it leads alone.
    cluster.pause(2)
    assert requests.produce(cluster.nodes[1], NEW, acks=1) is None
    cluster.wait_for(lambda: b"new-4" in cluster.log_bytes(3), "broker 3 has the uncommitted records")
    cluster.stop(3)
    cluster.resume(2)
    cluster.write(MORE)
    cluster.stop(2, 1)

    elect_uncleanly(cluster, 3)
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[3], 50, timeout_ms=2_000) is None, "the deletion is acknowledged")
    cluster.kill(3)

    cluster.restart(1, 2)
    cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    expect_deleted(cluster, OLD[:50])


def test_a_deletion_stays_or_is_not_acknowledged_when_the_controller_misses_the_recovery(cluster):
    cluster.create_topic([1, 2], TIERED | ONE_IN_SYNC)
    cluster.wait_for_backup()
    cluster.stop(2)
    cluster.write(NEW)
    cluster.wait_for_backup()
    cluster.stop(1)

    # Broker 2 needs the store to recover, so the controller is gone before it can report that.
    with outage(cluster):
        elect_uncleanly(cluster, 2)
        cluster.wait_for_metadata()
        cluster.wait_for_heartbeats(2)
        cluster.voter.kill()
    cluster.wait_for(lambda: requests.produce(cluster.nodes[2], MORE, timeout_ms=2_000) is None, "broker 2 accepts a write")
    written = OLD + NEW + MORE
    with outage(cluster):
        code = requests.delete_records(cluster.nodes[2], len(written), timeout_ms=2_000)
        assert code in {None, "REQUEST_TIMED_OUT"}
        cluster.nodes[2].kill()

    cluster.voter.spawn()
    cluster.voter.wait_until_ready()
    cluster.restart(2)
    expect_deleted(cluster, written if code is None else [])


@pytest.mark.parametrize("configs", [TIERED, BACKED_UP], ids=["tiered", "backup"])
def test_a_deletion_stays_when_an_abandoned_log_starts_above_it(cluster, configs):
    shared = OLD[:10]
    cluster.create_topic([1, 2], configs | ONE_IN_SYNC | {"flush.policy": "os"}, records=shared)
    cluster.wait_for_backup()
    cluster.stop(2)
    # Only broker 1 knows of this history. Its log seems to continue the one that broker 2 empties below.
    with outage(cluster):
        cluster.write(OLD[len(shared):])
        assert requests.delete_records(cluster.nodes[1], 50) is None
        cluster.stop(1)

    elect_uncleanly(cluster, 2)
    uploaded = [f"uploaded-{number}:value" for number in range(20)]
    cluster.write(uploaded)
    cluster.wait_for_backup()
    cluster.wait_for_metadata()
    # The store keeps the records, and does not learn of their deletion.
    with outage(cluster):
        assert requests.delete_records(cluster.nodes[2], len(shared + uploaded)) is None
        cluster.kill(2)

    cluster.restart(1, 2)
    cluster.wait_for_isr(1, 2)
    expect_deleted(cluster, shared + uploaded)
