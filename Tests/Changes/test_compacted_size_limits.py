"""With `compact,delete`, a new leader's `retention.bytes` deletes no key that the former leader would have kept."""

import time

import pytest
from confluent_kafka import Producer

import single_requests as requests
from changing_cluster import HOUR_MS, SMALL_SEGMENTS, happens_within
from compacted_backups import store_settings
from single_requests import TOPIC
from test_changed_tiering import alter
from test_fresh_damage import flip
from test_size_limits import described

COMPACTED = {"cleanup.policy": "compact,delete", "retention.ms": -1, **SMALL_SEGMENTS}


@pytest.mark.parametrize("dirty_ratio", [0, 1], ids=["due", "not due"])
def test_a_follower_that_has_not_compacted_does_so_before_it_applies_the_limit(brokers, dirty_ratio):
    cluster = brokers(2)
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=3600000")
    cluster.create_topic([1, 2], COMPACTED, records=["only:value"])
    for _ in range(20):
        cluster.close_segment()
    cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 15_000, "the leader's compaction")
    assert len(cluster.log_bytes(2)) > 80_000
    cluster.alter("retention.bytes", 30_000)
    cluster.apus("topic", "alter", TOPIC, f"--config=min.cleanable.dirty.ratio={dirty_ratio}")
    cluster.wait_for_metadata()
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    assert not happens_within(3, lambda: described(cluster)["startOffset"] > 0)
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=100")
    cluster.wait_for(lambda: len(cluster.log_bytes(2)) < 15_000, "the new leader's compaction")
    assert cluster.records() == ["only:value"]
    for number in range(20):
        cluster.write([f"key-{number}:{'x' * 4_000}"])
    cluster.wait_for(lambda: described(cluster)["startOffset"] > 0, "the limit applies")


def test_a_new_leader_also_compacts_its_active_segment_before_it_applies_the_limit(brokers):
    cluster = brokers(2)
    configs = {"cleanup.policy": "compact,delete", "retention.ms": -1, "min.cleanable.dirty.ratio": 0}
    cluster.create_topic([1, 2], configs | {"segment.bytes": 40_000, "retention.bytes": 100_000}, records=["only:value"])
    cluster.write([f"big___:{'x' * 39_900}"])
    cluster.stop(2)

    def write(keys):
        for key in keys:
            cluster.write([f"{key:_<6}:{'x' * 924}"])

    for keys in (["churn"] * 30 + [f"a{number}" for number in range(11)], [f"b{number}" for number in range(38)] + ["big", "c"]):
        write(keys)
        cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 55_000, "the leader's compaction")
    write(f"c{number}" for number in range(25))
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    assert len(cluster.log_bytes(1)) < 100_000 < len(cluster.log_bytes(2))
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    cluster.wait_for(lambda: len(cluster.log_bytes(2)) < 100_000, "the new leader's compaction")
    assert not happens_within(1, lambda: described(cluster)["startOffset"] > 0)


def write_tombstones(cluster):
    for number in range(16):
        cluster.write([f"{number}{'k' * 3_000}", *(f"live-{number}-{index}:v" for index in range(9))])


def write_markers(cluster):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "t", "linger.ms": 0, "retry.backoff.ms": 2})
    producer.init_transactions(30)
    producer.list_topics(TOPIC)
    for number in range(500):
        producer.begin_transaction()
        producer.produce(TOPIC, key="k", value=str(number))
        producer.commit_transaction(30)


@pytest.mark.parametrize(("write", "restarts"), [(write_tombstones, False), (write_tombstones, True), (write_markers, False)])
def test_tombstones_that_the_former_leader_had_removed_displace_nothing(brokers, write, restarts):
    cluster = brokers(3)
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=3600000")
    cluster.create_topic([1, 2], COMPACTED | {"delete.retention.ms": 100}, records=["only:value"])
    write(cluster)

    def is_compacted():
        cluster.close_segment()
        return happens_within(0.5, lambda: len(cluster.log_bytes(1)) < 15_000)

    cluster.wait_for(is_compacted, "the leader removes the tombstones")
    cluster.alter("delete.retention.ms", 3_600_000)
    cluster.alter("retention.bytes", 40_000)
    cluster.alter("min.cleanable.dirty.ratio", 0.5)
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=100")
    cluster.wait_for(lambda: "log compacted" in cluster.nodes[2].log_text(), "the new leader's compaction")
    if restarts:
        cluster.stop(2)
        cluster.restart(2)
    # Replaced values that exceed the limit. The former leader would have compacted after every few.
    for _ in range(4):
        rounds = cluster.nodes[2].log_text().count("log compacted")
        for _ in range(4):
            cluster.close_segment()
        cluster.wait_for(lambda rounds=rounds: cluster.nodes[2].log_text().count("log compacted") > rounds, "another round")
    assert not happens_within(1, lambda: described(cluster)["startOffset"] > 0)
    for number in range(30):
        cluster.write([f"key-{number}:{'x' * 4_000}"])
    cluster.wait_for(lambda: described(cluster)["startOffset"] > 0, "the limit applies")


def test_a_raised_compaction_lag_makes_a_new_leader_wait_even_with_uncommitted_writes(brokers):
    cluster = brokers(3)
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=3600000")
    cluster.create_topic([1, 2, 3], COMPACTED | {"min.insync.replicas": 2}, records=["only:value"])
    for _ in range(12):
        cluster.close_segment()
    cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 15_000, "the leader's compaction")
    cluster.alter("min.compaction.lag.ms", 3_600_000)
    cluster.alter("retention.bytes", 30_000)
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    cluster.apus("broker", "config", 2, "--set", "log.cleaner.backoff.ms=100")
    cluster.write(["committed:value"])
    cluster.pause(3)
    for _ in range(24):
        assert requests.produce(cluster.nodes[2], [f"retry:{'b' * 1500}"], timeout_ms=20) == "REQUEST_TIMED_OUT"
    assert not happens_within(3, lambda: int(cluster.segments(2)[0].stem) > 0)


def test_the_limit_waits_for_the_end_of_an_open_transaction(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], COMPACTED | {"retention.bytes": 30_000}, records=["only:value"])
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "t", "transaction.timeout.ms": 600_000})
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(TOPIC, key="k", value="v")
    assert producer.flush(30) == 0
    assert cluster.nodes[1].stop() == 0
    cluster.restart(1)
    for number in range(20):
        cluster.write([f"key-{number}:{'x' * 4_000}"])
    assert not happens_within(2, lambda: int(cluster.segments(1)[0].stem) > 0)
    producer.commit_transaction(30)
    cluster.wait_for(lambda: int(cluster.segments(1)[0].stem) > 0, "the limit applies")


def test_a_record_that_is_dated_ahead_does_not_let_old_values_displace_a_key(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], COMPACTED | {"retention.bytes": 30_000, "min.compaction.lag.ms": 200}, records=["only:value"])
    cluster.close_segment()
    cluster.write(["ahead:value"], timestamp=int(time.time() * 1_000) + HOUR_MS // 2)
    for _ in range(16):
        cluster.close_segment()
    assert not happens_within(2, lambda: described(cluster)["startOffset"] > 0)
    assert len(cluster.log_bytes(1)) > 60_000


@pytest.mark.parametrize("lag", [0, 1_500])
def test_values_in_a_segment_that_a_wrong_clock_keeps_from_rolling_displace_nothing(brokers, lag):
    cluster = brokers(2)
    configs = {"cleanup.policy": "compact,delete", "retention.ms": -1, "retention.bytes": 60_000, "segment.ms": 500}
    cluster.create_topic([1, 2], configs | {"min.cleanable.dirty.ratio": 0, "min.compaction.lag.ms": lag}, records=["only:value"])
    due = time.time() + 10
    cluster.write(["churn:first"], timestamp=int(due * 1_000))
    cluster.wait_for(lambda: "log compacted" in cluster.nodes[1].log_text(), "a round")
    for _ in range(40):
        cluster.write(["churn:" + "x" * 2_000])
    assert not happens_within(max(due - time.time(), 0) + 3, lambda: described(cluster)["startOffset"] > 0)
    assert "only:value" in cluster.records()


def test_the_first_dirty_segment_of_a_new_leader_displaces_nothing(brokers):
    cluster = brokers(2)
    configs = {"cleanup.policy": "compact,delete", "retention.ms": -1, "retention.bytes": 60_000, "segment.ms": 300}
    cluster.create_topic([1, 2], configs | {"min.cleanable.dirty.ratio": 0, "min.compaction.lag.ms": 2_000}, records=["only:value"])
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    time.sleep(0.5)
    cluster.write(["churn:first"])
    cluster.alter("segment.ms", HOUR_MS)
    cluster.wait_for(lambda: "log compacted" in cluster.nodes[2].log_text(), "a round")
    for _ in range(32):
        cluster.write(["churn:" + "x" * 2_000])
    assert not happens_within(3, lambda: described(cluster)["startOffset"] > 0)
    assert "only:value" in cluster.records()


def test_a_formerly_tiered_log_on_a_broker_without_a_store_has_the_same_limit(brokers, tmp_path):
    cluster = brokers(2, store_settings(tmp_path / "store"))
    cluster.stop(1)
    for key in store_settings(""):
        del cluster.nodes[1].settings[key]
    cluster.nodes[1].settings["log.cleaner.backoff.ms"] = HOUR_MS
    cluster.restart(1)
    cluster.create_topic([1, 2], SMALL_SEGMENTS | {"retention.ms": -1, "remote.storage.enable": "true"}, records=[])
    alter(cluster, {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    cluster.wait_for_heartbeats()
    alter(cluster, COMPACTED | {"remote.log.delete.on.disable": "false", "retention.bytes": 30_000})
    cluster.write(["only:value"])
    for _ in range(20):
        cluster.close_segment()
    assert not happens_within(12, lambda: int(cluster.segments(1)[0].stem) > 0)


def test_values_that_the_compaction_lag_keeps_do_count(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], COMPACTED | {"retention.bytes": 30_000, "min.compaction.lag.ms": HOUR_MS})
    for _ in range(16):
        cluster.close_segment()
    cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 30_000 + 2 * 4_096, "the limit applies")


def test_tombstones_that_stay_for_a_stopped_follower_displace_nothing(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2], COMPACTED | {"retention.bytes": 30_000, "delete.retention.ms": 100}, records=["only:value"])
    cluster.stop(2)
    write_tombstones(cluster)
    assert not happens_within(3, lambda: described(cluster)["startOffset"] > 0)


def test_values_that_wait_for_a_late_cleaner_displace_nothing(brokers):
    cluster = brokers(1)
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.backoff.ms=3600000")
    configs = COMPACTED | {"retention.bytes": 30_000, "min.cleanable.dirty.ratio": 1}
    cluster.create_topic([1], configs, records=["only:value"])
    for _ in range(20):
        cluster.close_segment()
    assert not happens_within(2, lambda: described(cluster)["startOffset"] > 0)
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.backoff.ms=100")
    cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 15_000, "the size makes a compaction due")
    for number in range(30):
        cluster.write([f"key-{number}:{'x' * 4_000}"])
    cluster.wait_for(lambda: len(cluster.log_bytes(1)) < 30_000 * 5 // 4 + 2 * 4_096, "the limit applies")


def test_a_log_that_cannot_be_compacted_is_not_cut_to_the_limit(brokers):
    cluster = brokers(1)
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.backoff.ms=3600000")
    cluster.create_topic([1], COMPACTED, records=["only:value"])
    for _ in range(12):
        cluster.close_segment()
    flip(cluster.segments(1)[1], b"filler", "records")
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.backoff.ms=100")
    cluster.wait_for(lambda: "ERROR" in cluster.nodes[1].log_text(), "the cleaner finds the damage")
    cluster.alter("retention.bytes", 30_000)
    assert not happens_within(2, lambda: described(cluster)["startOffset"] > 0)
