"""`replica.repair.delay.ms`."""

import os
import subprocess
from contextlib import ExitStack

import pytest

from Harness.lab import unavailable
from zones import RECORDS, Zones, metric

# The machine's own disk may be nearly full.
ON = ["replica.repair.delay.ms=1000", "replica.repair.disk.percent=100"]


def wait_for_replicas(cluster, topic, expected):
    cluster.wait_until(lambda: cluster.partitions(topic)[0]["replicas"] == expected, f"{topic} on {expected}")


def wait_for_obstacle(cluster, text):
    cluster.wait_until(lambda: text in (cluster.status().get("selfRepair", {}).get("blocked") or ""), text)


def megabytes(count):
    return "".join(os.urandom(50_000).hex() + "\n" for _ in range(10 * count))


def test_replicas_are_rebuilt_and_spread_again(tmp_path):
    with Zones(tmp_path, "abca") as cluster:
        cluster.create("orders", "1:2:3")
        cluster.kill(2, 3)
        cluster.configure(*ON)
        wait_for_obstacle(cluster, "brokers 2, 3 are down")
        assert metric(cluster.voter, "apus_replica_repair_blocked") == 1
        cluster.start(3)
        wait_for_replicas(cluster, "orders", [1, 4, 3])
        cluster.start(2)
        wait_for_replicas(cluster, "orders", [1, 2, 3])
        assert "the dead broker 2" in cluster.apus("cluster", "explain", "orders", 0).stdout
        cluster.kill(1, 3)
        assert cluster.read("orders") == RECORDS


def test_a_repair_is_throttled_visible_and_cancellable(tmp_path):
    records = megabytes(40)
    with Zones(tmp_path, "aba") as cluster:
        cluster.create("orders", "1:2", records=records)
        cluster.configure(*ON, "replica.repair.throttled.rate=1000")
        cluster.kill(1)
        wait_for_replicas(cluster, "orders", [1, 3, 2])
        cluster.voter.stop()
        cluster.voter.start()
        moves = [{"topic": "orders", "partition": 0, "cause": "dead broker"}]
        cluster.wait_until(lambda: cluster.status().get("selfRepair", {}).get("moves") == moves, "the repair outlasts its controller")
        assert metric(cluster.voter, "apus_replica_repairs") == 1
        assert metric(cluster.nodes[2], 'apus_fetched_bytes_total{by="replica"}') < len(records) / 2
        cluster.apus("cluster", "reassign", "cancel", "--all")
        wait_for_obstacle(cluster, "a repair was cancelled")
        cluster.configure("replica.repair.throttled.rate=1000000000")
        wait_for_replicas(cluster, "orders", [3, 2])
        cluster.kill(2)
        assert cluster.read("orders") == records


def test_a_broker_that_returns_is_not_throttled_and_keeps_its_replica(tmp_path):
    with Zones(tmp_path, "aba") as cluster:
        cluster.create("orders", "1:2")
        cluster.kill(1)
        cluster.apus("produce", "orders", input=megabytes(40))
        cluster.configure(*ON, "replica.repair.throttled.rate=1000")
        wait_for_replicas(cluster, "orders", [1, 3, 2])
        cluster.start(1)
        wait_for_replicas(cluster, "orders", [1, 2])


def test_a_nearly_full_disk_is_relieved(tmp_path):
    if reason := unavailable():
        pytest.skip(reason)
    records = megabytes(25)
    with ExitStack() as stack:
        for number, size in [(1, "100m"), (2, "2g"), (3, "2g")]:
            disk = tmp_path / f"node-{number}"
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "apus-test", disk], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", disk], check=True)
        cluster = stack.enter_context(Zones(tmp_path, "aba", {"log.wal.bytes": 0, "disk.reserve.bytes": 1 << 20}))
        cluster.create("small", "1:2")
        cluster.create("large", "1:2", records=records)
        cluster.configure("replica.repair.delay.ms=600000", "replica.repair.disk.percent=20")
        wait_for_replicas(cluster, "large", [3, 2])
        assert cluster.partitions("small")[0]["replicas"] == [1, 2]
        assert cluster.read("large") == records
