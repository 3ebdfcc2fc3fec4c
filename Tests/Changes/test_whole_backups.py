"""A pass that uploads a whole compacted log neither drops a live key nor keeps a deleted one."""

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS, happens_within
from compacted_backups import COMPACTED, objects, random_padding, restored_table, store_settings, stored_values, write_padding
from single_requests import TOPIC, Transaction

DELETE_HORIZON = 0x40
PADDING = random_padding(20)

pytestmark = pytest.mark.long


@pytest.fixture
def backed_up_brokers(brokers, tmp_path):
    def start(count, settings):
        cluster = brokers(count, store_settings(tmp_path / "store") | settings)
        cluster.store = tmp_path / "store"
        return cluster

    return start


def test_the_high_watermark_is_below_the_compacted_records_after_a_crash(backed_up_brokers, tmp_path):
    cluster = backed_up_brokers(4, {"replica.high.watermark.checkpoint.interval.ms": HOUR_MS})
    keys, old_value = [f"key-{number}" for number in range(60)], "o" * 1_500
    cluster.create_topic([1, 2, 3], {**COMPACTED, "min.insync.replicas": 3}, records=["kept:value"])
    write_padding(cluster, [f"{key}:{old_value}" for key in keys])
    cluster.wait_for_backup()
    cluster.alter("remote.log.copy.disable", "true")
    # Each broker checkpoints its high watermark when it stops.
    for number in (1, 2, 3):
        cluster.stop(number)
        cluster.restart(number)
        cluster.wait_for_isr(1, 2, 3)
    cluster.write([f"{key}:new" for key in keys])

    def is_compacted():
        cluster.close_segment()
        return happens_within(1, lambda: not any(old_value.encode() in cluster.log_bytes(number) for number in (1, 2, 3)))

    cluster.wait_for(is_compacted, "every replica removes the old values")
    old = objects(cluster)
    cluster.kill(3, 2, 1)
    # Below min.insync.replicas, the high watermark stays at the checkpoint.
    cluster.restart(1, 2)
    cluster.wait_for_leader()
    cluster.alter("remote.log.copy.disable", "false")
    happens_within(5, lambda: not any(each.exists() for each in old))

    assert set(restored_table(cluster, tmp_path / "restored")) - {"filler"} == {"kept", *keys}


def compact_during_a_pass(backed_up_brokers):
    """Broker 2 uploads a value. A round of compaction that began earlier then removes it, and its tombstone before that is uploaded."""
    cluster = backed_up_brokers(3, {"remote.log.manager.copy.max.bytes.per.second": 3_000})
    cluster.create_topic([1, 2], {**COMPACTED, "min.insync.replicas": 1, "remote.log.copy.disable": "true"}, records=["deleted:value"])
    write_padding(cluster, PADDING)
    cluster.stop(2)
    cluster.write(["deleted"])
    cluster.close_segment()
    cluster.close_segment()

    def has_delete_horizon():
        stored = requests.stored_records(cluster.nodes[1])
        return any(batch.attributes & DELETE_HORIZON for batch, record in stored if record.key == b"deleted")

    cluster.wait_for(has_delete_horizon, "the retention of the tombstone begins")
    # Broker 2 copies a tombstone whose retention has ended, and does not compact yet.
    cluster.alter("min.cleanable.dirty.ratio", 1.0)
    cluster.set_all_clocks(1)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    cluster.wait_for_heartbeats(2)

    # The round cannot replace segments without the response to a heartbeat.
    cluster.hold_heartbeats(2)
    cluster.alter("min.cleanable.dirty.ratio", 0.0)
    happens_within(2, lambda: any(cluster.segments(2)[0].parent.glob("*.cleaned")))
    cluster.alter("remote.log.copy.disable", "false")
    cluster.wait_for(lambda: objects(cluster), "the first object")
    cluster.release_heartbeats()
    cluster.wait_for(lambda: not stored_values(cluster, 2, b"deleted"), "the round ends")
    cluster.wait_for_backup()
    return cluster


def test_a_restore_lacks_a_key_that_was_removed_during_the_pass(backed_up_brokers, tmp_path):
    table = restored_table(compact_during_a_pass(backed_up_brokers), tmp_path / "restored")
    assert set(table) == {"filler", *(each.partition(":")[0] for each in PADDING)}


def test_a_topic_that_becomes_tiered_lacks_a_key_that_was_removed_during_the_pass(backed_up_brokers):
    cluster = compact_during_a_pass(backed_up_brokers)
    configs = ["cleanup.policy=delete", "remote.storage.enable=true", "local.retention.bytes=1"]
    cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))
    cluster.wait_for(lambda: int(cluster.segments(2)[0].stem) > 2, "local retention")
    cluster.expect_records(PADDING)


def test_a_backup_advances_beside_an_open_transaction_after_a_damaged_checkpoint(backed_up_brokers):
    cluster = backed_up_brokers(1, {})
    cluster.create_topic([1], {"cleanup.policy": "compact"}, records=["first:value"])
    cluster.wait_for_backup()
    cluster.stop(1)
    # The broker no longer knows how far it has compacted.
    (cluster.nodes[1].data / "recovery-point-offset-checkpoint").write_text("garbage")
    cluster.restart(1)
    cluster.write(["second:value"])
    cluster.wait_for_backup()

    # The transactions overlap, so the last stable offset rises without reaching the end of the log.
    earlier, later = Transaction(cluster, "earlier"), Transaction(cluster, "later")
    earlier.write(["committed:value"])
    later.write(["open:value"])
    earlier.end(commit=True)
    cluster.wait_for_backup(end=3)
