"""No replica deletes records by a stale config or a wrong clock, and deleted records do not return."""

import time

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS, NEW, OLD, SMALL_SEGMENTS, happens_within
from compacted_backups import store_settings
from Harness.slow_sync import SlowDisk
from single_requests import GROUP, TOPIC

# Compaction would keep only the last.
VERSIONS = [f"key:{number}" for number in range(100)]
# The config that protects the records for a time, and the topic's other configs.
POLICIES = {"retention.ms": {}, "min.compaction.lag.ms": {"cleanup.policy": "compact"}}
LEADER, FOLLOWER = 1, 2


def protected_for_two_hours(brokers, key):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {key: 2 * HOUR_MS, **POLICIES[key], **SMALL_SEGMENTS}, records=VERSIONS)
    cluster.close_segment()
    return cluster


def has_deleted(segment):
    try:
        return segment.stat().st_size < 1_000
    except FileNotFoundError:
        return True


def give_time_to_delete(cluster, number):
    first = cluster.segments(number)[0]
    happens_within(2, lambda: has_deleted(first))


def restart_follower_with(cluster, key, value):
    cluster.stop(FOLLOWER)
    cluster.nodes[FOLLOWER].settings[key] = value
    cluster.restart(FOLLOWER)


def restart_follower_in_the_same_epoch(cluster, end):
    """`end` is "stop" or "kill"."""
    cluster.wait_for_heartbeats()
    getattr(cluster, end)(FOLLOWER)
    cluster.restart(FOLLOWER)
    cluster.wait_for_isr(1, 2, 3)
    cluster.wait_for_heartbeats()


def expect_follower_to_have_all_versions(cluster):
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(LEADER)
    assert cluster.wait_for_leader() == FOLLOWER
    cluster.expect_records(VERSIONS)


def expect_deletion_only_when_due(cluster, key):
    """Reads from the first leader and from its successor. Then the time is really up."""
    cluster.expect_records(VERSIONS)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(LEADER)
    cluster.restart(LEADER)
    assert cluster.leader_id() == FOLLOWER
    cluster.expect_records(VERSIONS)
    cluster.wait_for_isr(1, 2, 3)
    cluster.set_all_clocks(100)
    cluster.expect_records([] if key == "retention.ms" else VERSIONS[-1:])


@pytest.mark.long_except("follower-retention.ms")
@pytest.mark.parametrize("key", POLICIES)
@pytest.mark.parametrize("late", [FOLLOWER, LEADER], ids=["follower", "leader"])
def test_a_time_limit_is_raised_while_a_replica_has_late_metadata(brokers, late, key):
    cluster = protected_for_two_hours(brokers, key)
    cluster.delay_metadata(late)
    cluster.alter(key, 50 * HOUR_MS)
    cluster.set_all_clocks(5)
    give_time_to_delete(cluster, late)
    cluster.deliver_metadata()
    expect_deletion_only_when_due(cluster, key)


@pytest.mark.parametrize("is_tiered", [False, True])
def test_retention_is_raised_while_the_leader_is_cut_off_with_a_lease(brokers, tmp_path, is_tiered):
    cluster = brokers(2, store_settings(tmp_path) if is_tiered else None)
    cluster.create_topic([1, 2], {"retention.bytes": 20_000, "segment.bytes": 4_096, "remote.storage.enable": str(is_tiered).lower()})
    cluster.wait_for_heartbeats()
    cluster.hold_heartbeats(LEADER)
    cluster.delay_metadata(LEADER)
    cluster.alter("retention.bytes", -1)
    more = [f"more-{number}:{'m' * 3_000}" for number in range(10)]
    for record in more:
        cluster.write([record])
    give_time_to_delete(cluster, LEADER)
    cluster.release_heartbeats()
    cluster.deliver_metadata()
    cluster.expect_records(OLD + more)


@pytest.mark.long
@pytest.mark.parametrize("key", POLICIES)
@pytest.mark.parametrize("wrong", [FOLLOWER, LEADER], ids=["follower", "leader"])
def test_the_clock_of_one_replica_jumps_ahead(brokers, wrong, key):
    cluster = protected_for_two_hours(brokers, key)
    cluster.set_clock(cluster.nodes[wrong], 5)
    give_time_to_delete(cluster, wrong)
    cluster.set_clock(cluster.nodes[wrong], 0)
    expect_deletion_only_when_due(cluster, key)


@pytest.mark.long
def test_the_clock_of_a_leader_that_sets_timestamps_jumps_back(brokers):
    cluster = brokers(3)
    cluster.set_all_clocks(5)
    configs = {"retention.ms": 2 * HOUR_MS, "message.timestamp.type": "LogAppendTime", **SMALL_SEGMENTS}
    cluster.create_topic([1, 2, 3], configs, records=[])
    # Each broker is told the new time in the response to a heartbeat.
    time.sleep(2)
    cluster.set_clock(cluster.nodes[LEADER], 0)
    cluster.write(VERSIONS)
    cluster.close_segment()
    cluster.set_clock(cluster.nodes[LEADER], 5)
    give_time_to_delete(cluster, LEADER)
    expect_deletion_only_when_due(cluster, "retention.ms")


@pytest.mark.parametrize(("from_arrival", "timestamp"), [("false", -1), ("true", 1_000)], ids=["no timestamp", "from arrival"])
@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_the_clock_of_a_follower_is_behind_when_it_appends(brokers, restarts, from_arrival, timestamp):
    cluster = brokers(3)
    cluster.set_all_clocks(5)
    cluster.create_topic([1, 2, 3], {"retention.ms": 2 * HOUR_MS, "retention.from.arrival": from_arrival}, records=[])
    cluster.wait_for_heartbeats()
    cluster.set_clock(cluster.nodes[FOLLOWER], 0)
    cluster.write(OLD, timestamp=timestamp)
    if restarts:
        cluster.stop(FOLLOWER)
        cluster.restart(FOLLOWER)
    cluster.set_clock(cluster.nodes[FOLLOWER], 5)

    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(LEADER)
    assert cluster.wait_for_leader() == FOLLOWER
    give_time_to_delete(cluster, FOLLOWER)
    cluster.expect_records(OLD)


def test_tombstones_are_kept_for_ever_by_a_leader_whose_clock_is_ahead(brokers):
    cluster = brokers(3)
    configs = {"cleanup.policy": "compact", "delete.retention.ms": 2**63 - 1, **SMALL_SEGMENTS}
    cluster.create_topic([1, 2, 3], configs, records=["deleted:value"])
    cluster.set_clock(cluster.nodes[LEADER], 1)
    cluster.wait_for_heartbeats()
    cluster.write(["deleted"])

    def values():
        cluster.close_segment()
        return [record.value for _, record in requests.stored_records(cluster.nodes[LEADER]) if record.key == b"deleted"]

    cluster.wait_for(lambda: b"value" not in values(), "the leader compacts")
    assert not happens_within(2, lambda: values() != [None])


def test_compaction_is_turned_off_while_a_follower_has_late_metadata_and_heartbeats(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], {"cleanup.policy": "compact", **SMALL_SEGMENTS}, records=[])
    cluster.wait_for_heartbeats()
    cluster.hold_heartbeats(FOLLOWER)
    cluster.delay_metadata(FOLLOWER)
    cluster.alter("cleanup.policy", "delete")
    cluster.write(VERSIONS)
    cluster.close_segment()
    cluster.close_segment()
    give_time_to_delete(cluster, FOLLOWER)
    cluster.release_heartbeats()
    cluster.deliver_metadata()
    expect_follower_to_have_all_versions(cluster)


@pytest.mark.long
def test_a_follower_compacts_by_its_own_default_only_if_its_leader_does(brokers):
    cluster = brokers(3)
    restart_follower_with(cluster, "log.cleanup.policy", "compact")
    cluster.create_topic([1, 2, 3], SMALL_SEGMENTS, records=VERSIONS)

    def is_compacted():
        cluster.close_segment()
        return b"key\x020" not in cluster.segments(FOLLOWER)[0].read_bytes()

    assert not happens_within(2, is_compacted)
    cluster.alter("cleanup.policy", "compact")
    cluster.wait_for(is_compacted, "the follower compacts")


@pytest.mark.parametrize(
    ("key", "written", "kept"),
    [("log.cleaner.min.compaction.lag.ms", VERSIONS, VERSIONS), ("log.cleaner.delete.retention.ms", ["key:value", "key"], ["key:"])],
    ids=["records", "tombstones"])
def test_a_follower_with_a_shorter_default_keeps_what_its_leader_keeps(brokers, key, written, kept):
    cluster = brokers(3, {key: 2 * HOUR_MS})
    restart_follower_with(cluster, key, 1)
    cluster.create_topic([1, 2, 3], {"cleanup.policy": "compact", **SMALL_SEGMENTS}, records=written)
    # A tombstone is removed by a later round than its value.
    for _ in range(4):
        cluster.close_segment()
        time.sleep(0.7)
    restart_follower_with(cluster, key, 2 * HOUR_MS)
    cluster.wait_for_isr(1, 2, 3)

    cluster.stop(LEADER)
    assert cluster.wait_for_leader() == FOLLOWER
    cluster.expect_records(kept, ignored=["key:value"])


@pytest.mark.parametrize(
    ("metadata", "end"), [("prompt", None), ("late", None), ("late", "kill")], ids=["prompt", "late", "late after a restart"])
def test_an_idle_topic_becomes_compacted_beside_a_follower_with_a_shorter_lag(brokers, metadata, end):
    key = "log.cleaner.min.compaction.lag.ms"
    cluster = brokers(3, {key: 2 * HOUR_MS})
    cluster.apus("broker", "config", FOLLOWER, "--set", f"{key}=0")
    cluster.create_topic([1, 2, 3], SMALL_SEGMENTS, records=VERSIONS)
    cluster.close_segment()
    if end:
        restart_follower_in_the_same_epoch(cluster, end)
    cluster.wait_for_heartbeats()
    if metadata == "late":
        cluster.delay_metadata(LEADER)
    cluster.alter("cleanup.policy", "compact")
    give_time_to_delete(cluster, FOLLOWER)
    cluster.deliver_metadata()
    cluster.apus("broker", "config", FOLLOWER, "--set", f"{key}={2 * HOUR_MS}")
    cluster.wait_for_metadata()
    expect_follower_to_have_all_versions(cluster)


@pytest.mark.parametrize("end", [None, "stop", "kill"], ids=["running", "stopped", "killed"])
def test_only_the_leader_is_exempt_from_compaction_by_default(brokers, end):
    cluster = brokers(3)
    cluster.apus("broker", "config", LEADER, "--set", "log.cleanup.policy=delete")
    cluster.configure("log.cleanup.policy=compact")
    cluster.wait_for_metadata()
    cluster.create_topic([1, 2, 3], SMALL_SEGMENTS, records=VERSIONS)
    cluster.close_segment()
    if end:
        restart_follower_in_the_same_epoch(cluster, end)
    cluster.close_segment()
    give_time_to_delete(cluster, FOLLOWER)
    cluster.configure("log.cleanup.policy=delete")
    cluster.wait_for_metadata()
    expect_follower_to_have_all_versions(cluster)


def test_a_follower_compacts_after_the_lag_of_an_idle_topic_is_lowered(brokers):
    cluster = protected_for_two_hours(brokers, "min.compaction.lag.ms")
    cluster.wait_for_heartbeats()
    first = cluster.segments(FOLLOWER)[0]
    cluster.alter("min.compaction.lag.ms", 0)
    cluster.expect_records(VERSIONS[-1:])
    cluster.wait_for(lambda: has_deleted(first), "the follower compacts")


@pytest.mark.long_except("cleanup.policy-delete")
@pytest.mark.parametrize(("key", "value"), [("cleanup.policy", "delete"), ("min.compaction.lag.ms", HOUR_MS)])
def test_a_compaction_round_stops_when_its_settings_change(brokers, key, value):
    # The cleaner reads 4 MiB between two pauses, and each segment twice. So it pauses while it rewrites this segment of 2.4 MB.
    records = [f"{min(number, 160)}:{number:010000}" for number in range(240)]
    cluster = brokers(1)
    cluster.configure("log.cleaner.io.max.bytes.per.second=1")
    cluster.create_topic([1], {"segment.bytes": 2_450_000}, records=[])
    for first in range(0, len(records), 40):
        cluster.write(records[first:first + 40])
    cluster.write(["filler:" + "x" * 100_000])
    directory = cluster.segments(1)[0].parent

    cluster.alter("cleanup.policy", "compact")
    cluster.wait_for(lambda: any(directory.glob("*.cleaned")), "the round begins to write")
    cluster.alter(key, value)
    assert cluster.records() == records
    cluster.configure("log.cleaner.io.max.bytes.per.second=1000000000")
    cluster.wait_for(lambda: not any(each.suffix in {".cleaned", ".swap"} for each in directory.iterdir()), "the round ends")
    cluster.expect_records(records)


@pytest.mark.long
def test_deleted_records_do_not_return_with_an_eligible_replica(brokers):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.stop(3, 2)
    if code := requests.delete_records(cluster.nodes[1], before=50, timeout_ms=1_000):
        assert code == "REQUEST_TIMED_OUT"
        cluster.restart(2)
        assert requests.delete_records(cluster.nodes[1], before=50) is None
    cluster.kill(1)
    cluster.restart(*(number for number in (2, 3) if not cluster.nodes[number].is_running))
    cluster.expect_records(OLD[50:])


@pytest.mark.long
def test_deleted_records_do_not_return_after_all_replicas_are_killed(brokers, tmp_path):
    disk = SlowDisk(tmp_path)
    cluster = brokers(4)
    cluster.stop(2, 3)
    for number in (2, 3):
        cluster.nodes[number].wrapper = disk.wrapper
    cluster.restart(2, 3)
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 3})
    disk.set_delay(500)
    cluster.apus("topic", "delete-records", TOPIC, "--before-offset", 50)
    for number in (2, 3):
        cluster.nodes[number].kill()
    cluster.kill(1, 2, 3)
    disk.set_delay(0)

    cluster.restart(2, 3)
    cluster.wait_for_leader()
    cluster.restart(1)
    cluster.expect_records(OLD[50:])


@pytest.mark.long
def test_the_clock_of_a_group_coordinator_jumps_ahead(brokers):
    cluster = brokers(3, {"offsets.retention.check.interval.ms": 200})
    cluster.create_topic([1, 2, 3])
    coordinator = cluster.nodes[cluster.coordinator("readers", 0)]
    cluster.wait_for(lambda: requests.commit_offset(coordinator, "readers", 42) is None, "the offset is committed")

    cluster.set_clock(coordinator, 8 * 24)
    assert not happens_within(2, lambda: requests.committed_offset(coordinator, "readers") != 42)


def test_a_new_transaction_coordinator_whose_clock_is_ahead_aborts_nothing(brokers):
    cluster = brokers(3)
    assert requests.create_topic(cluster.informed, [1, 2, 3], name="__transaction_state")[0] is None
    cluster.create_topic([3, 2], records=[])
    transaction = requests.Transaction(cluster)
    transaction.write(NEW)
    cluster.set_clock(cluster.nodes[2], 1)
    cluster.wait_for_heartbeats()
    cluster.stop(1)
    assert not happens_within(2, lambda: any(batch.is_control_batch for batch, _ in requests.stored_records(cluster.nodes[3])))
    transaction.end(commit=True)
    cluster.expect_records(NEW, "--read-committed")


def test_the_clock_of_a_group_coordinator_is_behind_at_a_commit(brokers):
    cluster = brokers(3, {"offsets.retention.check.interval.ms": 200})
    cluster.set_all_clocks(8 * 24)
    cluster.create_topic([1, 2, 3], records=[])
    coordinator = cluster.nodes[cluster.coordinator("readers", GROUP)]
    cluster.wait_for_heartbeats()
    cluster.set_clock(coordinator, 0)
    cluster.wait_for_heartbeats()
    cluster.wait_for(lambda: requests.commit_offset(coordinator, "readers", 42) is None, "the offset is committed")

    cluster.set_clock(coordinator, 8 * 24)
    assert not happens_within(4, lambda: requests.committed_offset(coordinator, "readers") != 42)


@pytest.mark.parametrize("before", [-1, len(OLD) + len(NEW)])
def test_a_new_leader_deletes_nothing_by_an_outdated_high_watermark(brokers, before):
    cluster = brokers(4)
    cluster.create_topic([1, 2, 3])
    cluster.pause(3)
    assert requests.produce(cluster.nodes[1], NEW, acks=1) is None
    cluster.wait_for(lambda: b"new-4" in cluster.log_bytes(2), "broker 2 has the records")
    cluster.kill(1)
    cluster.wait_for(lambda: requests.describe(cluster.nodes[2]).leader_id == 2, "broker 2 leads")
    cluster.wait_for_heartbeats(2)
    assert requests.delete_records(cluster.nodes[2], before, timeout_ms=300) == "OFFSET_NOT_AVAILABLE"

    cluster.resume(3)
    cluster.wait_for(lambda: requests.delete_records(cluster.nodes[2], before) is None, "the deletion")
    cluster.write(["last:1"])
    cluster.expect_records(["last:1"])
