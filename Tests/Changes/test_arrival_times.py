"""Records that age from their arrival are not deleted early after a crash, or because one broker's clock was behind."""

import os
import time

import pytest

from changing_cluster import HOUR_MS, NEW, OLD, happens_within
from single_requests import TOPIC

CONFIGS = {"retention.ms": 2 * HOUR_MS, "retention.from.arrival": "true", "min.insync.replicas": 2}
LONG_AGO = 1_000

pytestmark = pytest.mark.long


def start(brokers, settings=None, configs=None):
    """All clocks are five hours ahead of the kernel's, so that one can fall behind."""
    cluster = brokers(3, settings)
    cluster.set_all_clocks(5)
    cluster.create_topic([1, 2, 3], CONFIGS | (configs or {}), records=[])
    cluster.wait_for_heartbeats()
    return cluster


def expect_no_deletion(cluster):
    cluster.expect_records(OLD)
    assert not happens_within(2, lambda: cluster.records() != OLD)


def elect_broker_1(cluster):
    cluster.wait_for_isr(1, 2, 3)
    cluster.apus("cluster", "elect", "--preferred", "--topic", TOPIC)
    cluster.wait_for(lambda: cluster.leader_id() == 1, "broker 1 leads")


def test_a_truncation(brokers):
    cluster = start(brokers)
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.lose_leader_with(NEW, timestamp=LONG_AGO)
    cluster.set_clock(cluster.nodes[1], 0)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.stop(1)
    cluster.set_clock(cluster.nodes[1], 5)
    cluster.restart(1)

    elect_broker_1(cluster)
    expect_no_deletion(cluster)


def test_a_copy_before_the_first_heartbeat(brokers):
    cluster = start(brokers)
    cluster.stop(1)
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.set_clock(cluster.nodes[1], 0)
    cluster.hold_heartbeats(1)
    cluster.nodes[1].spawn()
    time.sleep(2)
    cluster.release_heartbeats()
    cluster.nodes[1].wait_until_ready()
    cluster.wait_for_isr(1, 2, 3)
    cluster.set_clock(cluster.nodes[1], 5)

    elect_broker_1(cluster)
    expect_no_deletion(cluster)


def store(directory):
    return {
        "remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}/store",
        "remote.log.manager.task.interval.ms": 200, "remote.log.upload.interval.ms": 0,
    }


def test_a_power_loss_takes_the_time_of_a_file(brokers):
    cluster = start(brokers, {"log.wal.bytes": 16 << 20})
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.kill(1)
    for segment in cluster.segments(1):
        os.utime(segment, (0, 0))
    cluster.restart(1)

    elect_broker_1(cluster)
    expect_no_deletion(cluster)


def test_a_follower_learns_late_that_records_age_from_their_arrival(brokers):
    cluster = start(brokers, configs={"retention.from.arrival": "false", "retention.ms": -1})
    cluster.set_clock(cluster.nodes[2], 0)
    cluster.delay_metadata(2)
    cluster.alter("retention.from.arrival", "true")
    cluster.alter("retention.ms", 2 * HOUR_MS)
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.deliver_metadata()
    cluster.stop(2)
    cluster.set_clock(cluster.nodes[2], 5)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)

    cluster.stop(1)
    assert cluster.wait_for_leader() == 2
    expect_no_deletion(cluster)


def test_clocks_that_are_behind_for_a_moment_date_nothing(brokers):
    cluster = brokers(1)
    cluster.set_all_clocks(5)
    cluster.create_topic([1], CONFIGS, records=[])
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.set_all_clocks(0)
    cluster.wait_for_heartbeats()
    cluster.set_all_clocks(5)
    expect_no_deletion(cluster)


def test_a_backup(brokers, tmp_path):
    cluster = start(brokers, store(tmp_path), {"cleanup.policy": "compact", "segment.bytes": 4_096})
    cluster.set_clock(cluster.nodes[1], 0)
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.write(["filler:" + "x" * 4_000], timestamp=LONG_AGO)
    cluster.wait_for_backup()
    cluster.set_clock(cluster.nodes[1], 5)
    cluster.wait_for_heartbeats()

    tiered = ["cleanup.policy=delete", "remote.storage.enable=true", "local.retention.bytes=1"]
    cluster.apus("topic", "alter", TOPIC, *[f"--config={each}" for each in tiered])
    cluster.wait_for(lambda: int(cluster.segments(1)[0].stem) >= len(OLD), "local retention")
    expect_no_deletion(cluster)


def test_an_upload(brokers, tmp_path):
    cluster = start(brokers, store(tmp_path), {"remote.storage.enable": "true", "segment.bytes": 4_096, "remote.log.copy.disable": "true"})
    cluster.write(OLD, timestamp=LONG_AGO)
    cluster.write(["filler:" + "x" * 4_000], timestamp=LONG_AGO)
    cluster.set_clock(cluster.nodes[1], 0)
    cluster.wait_for_heartbeats()
    cluster.alter("remote.log.copy.disable", "false")
    cluster.alter("local.retention.bytes", 1)
    cluster.wait_for(lambda: all(int(cluster.segments(number)[0].stem) >= len(OLD) for number in cluster.nodes), "local retention")

    cluster.stop(1)
    expect_no_deletion(cluster)
