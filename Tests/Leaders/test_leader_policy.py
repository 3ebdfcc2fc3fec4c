"""Slow brokers, restarts and uneven load on real processes. The simulator checks the time limits; run with -s to see the times."""

import os
import subprocess
import sys
import time
from contextlib import ExitStack

import pytest
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

import policy_scenarios
from Harness.apus_process import ROOT
from Harness.cluster import Cluster
from Harness.lab import Lab, unavailable
from Harness.slow_sync import SlowDisk
from policy_scenarios import EVEN, TIMEOUTS, TOPIC, Writer, create_topic, is_relieved, led_counts, route_around, slow_syncs, starved

FAST = {"slow.broker.detection.ms": 2_000, "slow.broker.min.latency.ms": 200, "leader.imbalance.check.interval.seconds": 1}


@pytest.fixture
def nodes(tmp_path):
    """Starts three nodes. `.disks[node]` slows one node's syncs."""
    with ExitStack() as stack:
        def start(settings=None):
            disks = {}
            for node in (1, 2, 3):
                (tmp_path / f"disk-{node}").mkdir()
                disks[node] = SlowDisk(tmp_path / f"disk-{node}")
            cluster = Cluster(tmp_path, 3, TIMEOUTS | (settings or {}), wrappers=[disk.wrapper for disk in disks.values()])
            cluster.disks = disks
            return stack.enter_context(cluster)

        yield start


def epochs(cluster):
    return [each["leaderEpoch"] for each in cluster.partitions(TOPIC).values()]


@pytest.mark.long_except("fast")
@pytest.mark.parametrize("settings", [FAST, {}], ids=["fast", "defaults"])
def test_a_slow_disk_on_the_active_controller(nodes, settings):
    cluster = nodes(settings)
    victim = cluster.controller()
    route_around(cluster, victim, slow_syncs(cluster.disks[victim], 500), "sync")


@pytest.mark.long
def test_a_starved_cpu(nodes):
    cluster = nodes()
    victim = cluster.controller() % 3 + 1
    route_around(cluster, victim, starved(cluster.nodes[victim]), "request")


@pytest.mark.long
def test_a_lossy_link(tmp_path):
    if reason := unavailable():
        pytest.skip(reason)
    with Lab(4) as lab:
        command = [*lab.inside(4), sys.executable, policy_scenarios.__file__, lab.prefix, tmp_path]
        subprocess.run(command, env={**os.environ, "PYTHONPATH": str(ROOT)}, check=True)


@pytest.mark.long
@pytest.mark.parametrize("on_controller", [False, True])
def test_a_sync_that_never_returns(nodes, on_controller):
    cluster = nodes()
    create_topic(cluster, EVEN)
    victim = cluster.controller() if on_controller else cluster.controller() % 3 + 1
    with Writer(cluster) as writer:
        writer.median_ms()
        cluster.disks[victim].set_delay(3_600_000)
        cluster.wait_until(lambda: f"broker {victim} demoted: sync" in cluster.log_text(), "the demotion")
        writer.median_ms()


@pytest.mark.long
def test_a_demoted_broker_steps_in_and_the_key_ends_the_demotion(nodes):
    cluster = nodes()
    create_topic(cluster, EVEN)
    with Writer(cluster) as writer, slow_syncs(cluster.disks[3], 200):
        cluster.wait_until(lambda: is_relieved(cluster, 3), "the demotion")
        cluster.nodes[2].kill()
        writer.median_ms(3)
        cluster.nodes[2].spawn()
        cluster.nodes[2].wait_until_ready()
        cluster.wait_until(lambda: is_relieved(cluster, 3), "broker 3 leaves the ISRs again")
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        off = ConfigEntry("slow.broker.detection.enable", "false", incremental_operation=AlterConfigOpType.SET)
        for node in cluster.nodes:
            resource = ConfigResource("broker", str(node), incremental_configs=[off])
            admin.incremental_alter_configs([resource])[resource].result(60)
        cluster.wait_until(lambda: "broker 3 is no longer demoted" in cluster.log_text(), "the end of the demotion")


@pytest.mark.long
def test_equally_slow_disks_move_nothing(nodes):
    cluster = nodes()
    create_topic(cluster, EVEN)
    before = epochs(cluster)
    with Writer(cluster):
        for disk in cluster.disks.values():
            disk.set_delay(200)
        time.sleep(15)
    assert epochs(cluster) == before and "demoted" not in cluster.log_text()


@pytest.mark.long
@pytest.mark.parametrize("settings", [{}, {"auto.leader.rebalance.enable": "false"}, {"leader.imbalance.check.interval.seconds": 300}])
def test_a_restarted_broker_leads_again_unless_configured_otherwise(nodes, settings):
    cluster = nodes(settings)
    create_topic(cluster, EVEN)
    cluster.nodes[3].stop()
    start = time.monotonic()
    cluster.start(3)
    if settings:
        time.sleep(20)
        assert led_counts(cluster)[2] == 0
    else:
        cluster.wait_until(lambda: led_counts(cluster) == [2, 2, 2], "even leaders", interval=0.5)
        print(f"leads again after {time.monotonic() - start:.1f} s")


@pytest.mark.long
def test_six_hot_partitions_spread_out_and_stay(nodes):
    cluster = nodes({"leader.balance.mode": "load"})
    create_topic(cluster, [[1, 2, 3]] * 6)
    with Writer(cluster, padding=20_000):
        start = time.monotonic()
        cluster.wait_until(lambda: led_counts(cluster) == [2, 2, 2], "even load", timeout=180, interval=1)
        print(f"even after {time.monotonic() - start:.1f} s")
        settled = epochs(cluster)
        time.sleep(45)
        assert epochs(cluster) == settled
