"""Bytes that change on a disk: what they were is fetched from another replica."""

import pytest

from damage import damage_the_middle


@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_damaged_records_come_back_from_another_replica(cluster, topic, compression):
    settings = {"log.scrub.interval.ms": 2_000, "log.flush.offset.checkpoint.interval.ms": 3_600_000}
    three = cluster(settings=settings)
    configs = {"segment.bytes": 20_000, "segment.compression": compression, "segment.zstd.lag.ms": 0}
    flags = [part for name, value in configs.items() for part in ("--config", f"{name}={value}")]
    three.apus("topic", "create", topic, "--partitions", 1, "--replication-factor", 3, *flags)
    records = [f"record {number} {'and more ' * (number % 20)}" for number in range(2_000)]
    three.apus("produce", topic, "--batch-size", 4_000, input="".join(record + "\n" for record in records))
    three.wait_replicated(topic)
    leader = three.leader(topic, 0)
    for node in (three.nodes[leader], three.nodes[leader % 3 + 1]):
        suffix = ".log.zst" if compression == "zstd" else ".log"
        segments = lambda: sorted((node.data / f"{topic}-0").glob(f"0*{suffix}"))
        three.wait_until(lambda: len(segments()) > 3, "closed segments")
        path = segments()[1]
        sound = path.read_bytes()
        damage_the_middle(path)
        three.wait_until(lambda: "corrupt records repaired" in node.log_text(), "the repair")
        assert "corrupt records found" in node.log_text()
        assert path.read_bytes() == sound
    consumed = three.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.splitlines()
    assert consumed == records
