"""The controller's sliced and offloaded work on real threads, with a slice of two partitions."""

import json
import subprocess

import pytest

from Harness.apus_process import BINARY
from Harness.cluster import Cluster


def test_a_broker_leaves_and_returns_slice_by_slice(tmp_path):
    with Cluster(tmp_path, settings={"controller.max.records.per.step": 2}) as cluster:
        cluster.apus("topic", "create", "orders", "--partitions", 60)
        for end in ("kill", "stop"):
            cluster.wait_replicated("orders")
            victim = min(set(cluster.nodes) - {cluster.controller()})
            getattr(cluster.nodes[victim], end)()

            def has_left(victim=victim):
                return all(victim not in each["isr"] and each["leader"] in each["isr"] for each in cluster.partitions("orders").values())

            cluster.wait_until(has_left, f"broker {victim} has left every ISR")
            cluster.start(victim)
        assert len(cluster.partitions("orders")) == 60


@pytest.mark.long
def test_every_operation_of_the_benchmark_changes_something():
    done = subprocess.run([BINARY.with_name("apus-lab"), "controller-bench", "--partitions=40000"], capture_output=True, check=True)
    phases = json.loads(done.stdout)
    assert {name for name, phase in phases.items() if not phase.get("records")} == {"heartbeats", "upkeep", "memory"}
