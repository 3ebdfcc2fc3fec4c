"""A replica that compaction has kept from seeing a tombstone or a transaction marker copies the log again."""

import time

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS, NEW, OLD, SMALL_SEGMENTS, happens_within
from single_requests import TOPIC, Transaction

COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 100, **SMALL_SEGMENTS}
PADDING = [f"padding-{number}:" + "p" * 1_500 for number in range(40)]

pytestmark = pytest.mark.long


def delete_and_abort(cluster, transaction):
    cluster.write(["deleted"])
    transaction.end(commit=False)
    # Compaction keeps a producer's last transaction, so another follows.
    transaction = Transaction(cluster)
    transaction.write(NEW)
    transaction.end(commit=True)

    def are_removed():
        cluster.close_segment()
        stored = requests.stored_records(cluster.nodes[1])
        return not any(record.abort if batch.is_control_batch else record.key == b"deleted" for batch, record in stored)

    cluster.wait_for(are_removed, "the leader removes the tombstone and the abort marker")


def set_copy_rate(cluster, bytes_per_second):
    cluster.alter("follower.replication.throttled.replicas", "0:3")
    cluster.apus("broker", "config", 3, "--set", f"follower.replication.throttled.rate={bytes_per_second}")


def has_begun_to_copy(cluster):
    try:
        return any(each.stat().st_size for each in cluster.segments(3))
    except FileNotFoundError:
        return True


def copy_from_two_leaders(cluster):
    """Broker 3 copies the start of the log from broker 2 and the rest from broker 1. Then it leads."""
    set_copy_rate(cluster, 1_000)
    cluster.reassign(1, 2, 3)
    cluster.wait_for(lambda: len(cluster.segments(3)) > 1, "the copy from broker 2 begins")
    cluster.stop(2)
    assert len(cluster.segments(3)) < len(PADDING) // 2
    set_copy_rate(cluster, 100_000_000)
    cluster.wait_for_isr(1, 3)
    cluster.stop(1)
    cluster.restart(1, 2)
    assert cluster.leader_id() == 3


@pytest.mark.parametrize("absence", ["reassigned", "restored"])
def test_a_replica_returns(brokers, absence):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], COMPACTED, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    if absence == "restored":
        restore = cluster.copy_disk(3)
    else:
        cluster.stop(3)
        cluster.reassign(1, 2)
    delete_and_abort(cluster, transaction)
    if absence == "restored":
        cluster.stop(3)
        restore()
    else:
        cluster.reassign(1, 2, 3)
    cluster.restart(3)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(2, 1)
    cluster.expect_records(OLD + NEW, "--read-committed")


def test_the_leader_changes_during_a_copy(brokers):
    cluster = brokers(3, {"replica.fetch.max.bytes": 4_096})
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.enable=false")
    cluster.create_topic([1, 2], COMPACTED, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    for each in PADDING:
        cluster.write([each])
    delete_and_abort(cluster, transaction)
    # Broker 2 learns what its leader has removed, but keeps those records.
    for number in 2, 1:
        cluster.stop(number)
        cluster.close_segment()
        cluster.restart(number)
        cluster.wait_for_isr(1, 2)

    copy_from_two_leaders(cluster)
    cluster.expect_records(OLD + PADDING + NEW, "--read-committed")


def test_the_leader_changes_during_a_copy_to_one_without_the_commit_marker(brokers):
    expiration = {"producer.id.expiration.ms": 2_000, "producer.id.expiration.check.interval.ms": 500}
    cluster = brokers(3, {"replica.fetch.max.bytes": 4_096, **expiration})
    cluster.create_topic([1, 2], COMPACTED)
    transaction = Transaction(cluster)
    transaction.write(["key:old"])
    for each in PADDING:
        cluster.write([each])
    transaction.end(commit=True)

    def markers():
        return [record.offset for batch, record in requests.stored_records(cluster.nodes[1]) if batch.is_control_batch]

    def compacted_end():
        checkpoint = cluster.nodes[2].data / "cleaner-offset-checkpoint"
        lines = checkpoint.read_text().splitlines() if checkpoint.exists() else []
        return next((int(line.split()[-1]) for line in lines if line.startswith(f"{TOPIC} ")), 0)

    (marker,) = cluster.wait_for(markers, "the commit marker")
    cluster.close_segment()
    cluster.close_segment()
    cluster.wait_for(lambda: compacted_end() > marker, "broker 2 compacts past the marker")
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.enable=false")
    cluster.wait_for_metadata()
    cluster.write(["key:new"])

    def is_removed():
        cluster.close_segment()
        return happens_within(0.3, lambda: not markers())

    cluster.wait_for(is_removed, "the leader removes the record and its commit marker")
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)

    copy_from_two_leaders(cluster)
    cluster.expect_records([*OLD, *PADDING, "key:new"], "--read-committed")


@pytest.mark.parametrize("heartbeats", ["held", "infrequent"])
def test_a_copy_begins_while_a_compacted_segment_waits_for_its_swap(brokers, heartbeats):
    interval = {"broker.heartbeat.interval.ms": 2_000} if heartbeats == "infrequent" else {}
    cluster = brokers(3, {"replica.fetch.max.bytes": 4_096, **interval})
    padding = PADDING[:20]

    def values(number):
        return [record.value for _, record in requests.stored_records(cluster.nodes[number]) if record.key == b"deleted"]

    # Broker 2 gets the value and its expired tombstone in one segment, and becomes the leader.
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.enable=false")
    cluster.create_topic([1, 2], {**COMPACTED, "segment.bytes": 60_000}, records=["deleted:value"])
    for each in padding:
        cluster.write([each])
    cluster.stop(2)
    cluster.write(["deleted"])
    cluster.write(["filler:" + "x" * 40_000])
    cluster.wait_for(lambda: b"value" not in values(1), "broker 1 compacts")
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.enable=false")
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.stop(1)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    set_copy_rate(cluster, 500)

    # The swap waits for the response to a heartbeat.
    if heartbeats == "held":
        cluster.wait_for_heartbeats()
        cluster.hold_heartbeats(2)
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.enable=true")
    directory = cluster.segments(2)[0].parent
    happens_within(5, lambda: any(directory.glob("*.cleaned")))
    time.sleep(0.1)
    cluster.reassign(1, 2, 3)
    happens_within(5, lambda: has_begun_to_copy(cluster))
    cluster.release_heartbeats()
    cluster.wait_for(lambda: b"value" not in values(2), "broker 2 swaps the segment")

    set_copy_rate(cluster, 100_000_000)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(1, 2)
    cluster.expect_records(padding)


def test_a_copy_ends_although_a_tombstone_expires_every_hour(brokers):
    cluster = brokers(3, {"replica.fetch.max.bytes": 4_096, "replication.quota.window.num": 2})
    cluster.create_topic([1, 2], {**COMPACTED, "delete.retention.ms": 24 * HOUR_MS, "message.timestamp.type": "LogAppendTime"}, records=[])
    for each in PADDING:
        cluster.write([each])
    hours = range(16)

    def stored():
        return [(record.key.decode(), record.value) for _, record in requests.stored_records(cluster.nodes[1])]

    def delete_a_key(hour):
        cluster.set_all_clocks(hour)
        cluster.wait_for_heartbeats(1)
        cluster.write([f"deleted-{hour}:value", f"deleted-{hour}"])
        cluster.close_segment()
        cluster.wait_for(lambda: (f"deleted-{hour}", b"value") not in stored(), "the leader compacts")

    def copied_end():
        return max((int(each.stem) for each in cluster.segments(3)), default=0)

    def has_joined():
        return 3 in cluster.partition().isr_nodes

    def wait_for_progress():
        """Until the copy has a fifth of the padding more, or has started over."""
        end = copied_end()
        cluster.wait_for(lambda: has_joined() or not end <= copied_end() < end + len(PADDING) // 5, "the copy advances")

    # After its restart, the leader has never seen a fetch from broker 2.
    cluster.stop(2, 1)
    cluster.restart(1)
    for hour in hours:
        delete_a_key(hour)
    # The leader keeps tombstones a week longer for an absent replica.
    expiry = 24 + 7 * 24 + 1
    delete_a_key(expiry)
    cluster.wait_for(lambda: ("deleted-0", None) not in stored(), "the leader removes the first tombstone")

    set_copy_rate(cluster, 12_000)
    cluster.reassign(1, 3)
    for hour in hours[1:]:
        wait_for_progress()
        if has_joined():
            break
        delete_a_key(expiry + hour)
    assert has_joined()
    cluster.stop(1)
    cluster.wait_for_leader()
    cluster.expect_records(PADDING, ignored=[f"deleted-{first + hour}:" for first in (0, expiry) for hour in hours])


def test_the_leader_has_lost_its_high_watermark(brokers):
    cluster = brokers(4, {"replica.high.watermark.checkpoint.interval.ms": 600_000})
    cluster.create_topic([1, 3], {**COMPACTED, "min.insync.replicas": 2}, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    cluster.stop(3)
    cluster.reassign(1)
    cluster.wait_for_isr(1)
    delete_and_abort(cluster, transaction)
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    cluster.reassign(2, 3)
    cluster.kill(2)
    cluster.restart(2)
    cluster.wait_for_leader()
    cluster.restart(3)
    cluster.wait_for_isr(2, 3)
    cluster.stop(2)
    cluster.expect_records(OLD + NEW, "--read-committed")


def test_a_new_copy_loses_its_checkpoint_of_removed_tombstones(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 3], COMPACTED, records=[*OLD, "deleted:value"])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    cluster.stop(3)
    cluster.reassign(1)
    delete_and_abort(cluster, transaction)
    # Broker 2 does not compact its copy itself.
    cluster.alter("min.compaction.lag.ms", HOUR_MS)
    cluster.reassign(2)
    cluster.wait_for_isr(2)
    cluster.stop(2)
    (cluster.nodes[2].data / "apus-tombstone-offset-checkpoint").write_bytes(bytes(20))
    cluster.restart(2)
    cluster.wait_for_leader()
    cluster.reassign(2, 3)
    cluster.restart(3)
    cluster.wait_for_isr(2, 3)
    cluster.stop(2)
    cluster.expect_records(OLD + NEW, "--read-committed")
