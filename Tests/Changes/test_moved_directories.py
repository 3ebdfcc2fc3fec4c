"""A partition directory that an operator has moved to another log directory keeps its records."""

import pytest

from changing_cluster import NEW, OLD, SMALL_SEGMENTS


@pytest.mark.long
@pytest.mark.xfail(strict=True, raises=AssertionError, reason="found, and not fixed yet: the checkpoints stay in the old directory")
def test_a_compacted_log_survives_a_crash(brokers):
    cluster = brokers(2)
    node = cluster.nodes[1]
    disk = node.data.with_name("second-disk")
    cluster.stop(1)
    node.settings["log.dirs"] = f"{node.data},{disk}"
    cluster.restart(1)
    cluster.create_topic([1], SMALL_SEGMENTS | {"cleanup.policy": "compact"}, records=["a:1"])
    for number in range(5):
        cluster.write([f"b:{number}"])
    cluster.write(OLD)
    cluster.close_segment()
    cluster.close_segment()
    cluster.write(NEW)
    kept = ["a:1", "b:4", *OLD, *NEW]
    cluster.expect_records(kept)

    cluster.stop(1)
    home, other = (node.data, disk) if (node.data / "orders-0").exists() else (disk, node.data)
    (home / "orders-0").rename(other / "orders-0")
    cluster.restart(1)
    cluster.wait_for_leader()
    cluster.kill(1)
    cluster.restart(1)
    cluster.expect_records(kept)
