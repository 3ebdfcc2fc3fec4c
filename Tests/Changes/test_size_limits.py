"""No recompression, backup of a compacted topic or uncommitted write makes `retention.bytes` delete records that fit the limit."""

import json

import pytest

import single_requests as requests
from changing_cluster import OLD, SMALL_SEGMENTS, happens_within
from compacted_backups import PADDING, compact_away, elect_uncleanly, outage, store_settings, write_padding
from single_requests import TOPIC

GZIP = 1
# 1.7 MB, of which gzip leaves a few percent.
RECORDS = [f"key-{number}:{number**3:x}" + "value" * 80 for number in range(4_000)]
SEALED_AT_ONCE = {"segment.bytes": 20_000, "segment.zstd.lag.ms": 0}


def write_compressed(cluster):
    for start in range(0, len(RECORDS), 50):
        cluster.write(RECORDS[start:start + 50], codec=GZIP)


def described(cluster):
    return json.loads(cluster.apus("topic", "describe", TOPIC, "--json").stdout)[0]["partitions"][0]


def test_no_recompression_begins_under_a_size_limit(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], SEALED_AT_ONCE | {"retention.bytes": 500_000}, records=[])
    write_compressed(cluster)
    cluster.alter("segment.zstd.recompress", "true")
    cluster.alter("segment.compression", "zstd")
    assert not happens_within(2, lambda: len(cluster.records()) != len(RECORDS))


def test_a_follower_that_has_not_read_the_limit_does_not_recompress(brokers):
    cluster = brokers(3)
    cluster.create_topic([1, 2, 3], SEALED_AT_ONCE | {"segment.compression": "zstd", "segment.zstd.recompress": "true"}, records=[])
    cluster.wait_for_metadata()
    cluster.delay_metadata(2)
    cluster.alter("retention.bytes", 500_000)
    write_compressed(cluster)
    happens_within(3, lambda: len(list((cluster.nodes[2].data / f"{TOPIC}-0").glob("*.log.zst"))) > 1)
    cluster.deliver_metadata()
    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    assert not happens_within(2, lambda: len(cluster.records()) != len(RECORDS))


def test_a_new_limit_ends_a_running_recompression(brokers):
    cluster = brokers(1)
    cluster.create_topic([1], {"segment.bytes": 4_096, "segment.zstd.lag.ms": 0, "segment.zstd.recompress": "true"})
    cluster.close_segment()
    cluster.alter("segment.bytes", 10_000_000)
    for _ in range(200):
        cluster.write(RECORDS[:2_000], codec=GZIP)
    cluster.alter("segment.bytes", 4_096)
    cluster.close_segment()
    log = cluster.nodes[1].data / f"{TOPIC}-0"
    # The first step then takes seconds.
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.io.max.bytes.per.second=1000")
    assert requests.set_config(cluster.nodes[1], "segment.compression", "zstd") is None
    cluster.wait_for(lambda: any(log.glob(f"{len(OLD):020}*.cleaned")), "the broker recompresses")
    cluster.alter("retention.bytes", 10_000_000)
    cluster.apus("broker", "config", 1, "--set", "log.cleaner.io.max.bytes.per.second=1000000000")
    cluster.wait_for(lambda: not any(log.glob("*.cleaned")), "the recompression ends")
    assert not happens_within(2, lambda: described(cluster)["startOffset"] > 0)


def test_a_backup_is_replaced_before_it_becomes_the_remote_log(brokers, tmp_path):
    cluster = brokers(2, store_settings(tmp_path / "store"))
    cluster.create_topic([1, 2], {"cleanup.policy": "compact", "retention.ms": -1, **SMALL_SEGMENTS}, records=["kept:old", "gone:secret"])
    write_padding(cluster)
    for _ in range(18):
        cluster.close_segment()
        cluster.wait_for_backup()
    cluster.write(["kept:new", "gone"])
    compact_away(cluster, lambda _, record: record.value in (b"old", b"secret"))
    before = cluster.records()
    assert before[:len(PADDING)] == PADDING

    configs = ["cleanup.policy=delete", "remote.storage.enable=true", "local.retention.bytes=5000", "retention.bytes=70000"]
    cluster.apus("topic", "alter", TOPIC, *(f"--config={each}" for each in configs))
    cluster.wait_for(lambda: all(int(cluster.segments(number)[0].stem) > len(PADDING) for number in (1, 2)), "local segments are dropped")
    assert not happens_within(1, lambda: cluster.records() != before)


@pytest.mark.parametrize("is_tiered", [False, True], ids=["local", "tiered"])
def test_uncommitted_records_displace_no_committed_ones(brokers, tmp_path, is_tiered):
    cluster = brokers(3, store_settings(tmp_path / "store") if is_tiered else {})
    configs = {"segment.bytes": 4096, "retention.ms": -1, "retention.bytes": 30_000, "min.insync.replicas": 2}
    cluster.create_topic([1, 2, 3], configs | ({"remote.storage.enable": "true"} if is_tiered else {}), records=[])
    committed = [f"key-{number}:{'a' * 1500}" for number in range(10)]
    for record in committed:
        cluster.write([record])
    cluster.pause(2)
    cluster.pause(3)
    for _ in range(24):
        assert requests.produce(cluster.nodes[1], [f"retry:{'b' * 1500}"], timeout_ms=20) == "REQUEST_TIMED_OUT"
    assert not happens_within(4, lambda: cluster.records()[:1] != committed[:1])


def test_the_cut_part_of_a_remote_segment_displaces_nothing(brokers, tmp_path):
    cluster = brokers(3, store_settings(tmp_path / "store") | {"remote.log.upload.interval.ms": 3_600_000})
    cluster.store = tmp_path / "store"
    configs = {"segment.bytes": 4096, "retention.ms": -1, "retention.bytes": 85_000, "remote.storage.enable": "true"}
    cluster.create_topic([1, 2], configs, records=[])

    def write(name, count):
        for number in range(count):
            cluster.write([f"{name}-{number}:{'a' * 1500}"])

    def is_uploaded(base_offset):
        return any(cluster.store.rglob(f"{base_offset:020}*.log.zst"))

    # The last of these begins the segment that the election cuts.
    write("kept", 11)
    cluster.stop(2)
    cluster.alter("segment.bytes", 1_000_000)
    cluster.wait_for_metadata()
    write("lost", 37)
    cluster.alter("segment.bytes", 4096)
    cluster.wait_for_metadata()
    write("lost", 1)
    cluster.wait_for(lambda: is_uploaded(10), "the large segment's upload")
    cluster.wait_for_backup(end=48)
    cluster.kill(1)
    with outage(cluster):
        cluster.alter("remote.log.copy.disable", "true")
        elect_uncleanly(cluster, 2)
        write("new", 1)
    cluster.alter("remote.log.copy.disable", "false")
    write("new", 20)
    cluster.alter("local.retention.bytes", 5000)
    cluster.wait_for(lambda: int(cluster.segments(2)[0].name[:20]) >= 20, "local retention")
    assert not happens_within(4, lambda: not cluster.records()[0].startswith("kept-0:"))
