"""Real nodes make progress on slow disks. The simulator checks the time bounds, and Benchmarks/slow_sync.py measures them."""

import pytest
from confluent_kafka.admin import AdminClient

from Harness.cluster import Cluster
from Harness.slow_sync import TOPIC, SlowDisk, connect, recovery_seconds, write_to_all


@pytest.mark.long_except("400")
@pytest.mark.parametrize("delay_ms", [30, 100, 400, 2000])
def test_writes_resume_after_the_controller_is_killed(cluster, tmp_path, delay_ms):
    disk = SlowDisk(tmp_path)
    assert recovery_seconds(cluster(wrappers=[disk.wrapper] * 3), disk, delay_ms, timeout=150) is not None


@pytest.mark.long_except("100")
@pytest.mark.parametrize("delay_ms", [100, 400, 2000])
def test_a_new_cluster_forms(tmp_path, delay_ms):
    disk = SlowDisk(tmp_path)
    disk.set_delay(delay_ms)
    three = Cluster(tmp_path / "cluster", wrappers=[disk.wrapper] * 3).start(timeout=150)
    try:
        three.apus("topic", "create", TOPIC, "--partitions", 3)
        assert write_to_all(connect(three), 3, timeout=120), three.logs()
    finally:
        three.end()


def test_a_ready_broker_lists_itself(cluster, tmp_path):
    """The other two commit its unfencing long before its own slow disk lets it apply that."""
    disk = SlowDisk(tmp_path)
    node = cluster(wrappers=[disk.wrapper, (), ()]).nodes[1]
    node.kill()
    disk.set_delay(200)
    node.spawn()
    node.wait_until_ready()
    assert 1 in AdminClient({"bootstrap.servers": node.address}).list_topics(timeout=30).brokers
