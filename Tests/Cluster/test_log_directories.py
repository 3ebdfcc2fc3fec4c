"""Log directories on a real file system, most of all several in a node (KIP-113, KIP-858). The simulation gives each node one."""

import os
import re
import resource
import shutil
from pathlib import Path

import pytest

from Harness.apus_process import apus
from inter_node import ask
from Harness.probe import CLIENTS, Probe, check
from Harness.raw import Connection
from Harness.raw_producer import write_to_all

DISKS = ("one", "two", "three")


def with_disks(cluster, root, count, settings=None):
    return cluster(count, settings, per_node={
        node: {"log.dirs": ",".join(str(root / f"node-{node}" / disk) for disk in DISKS)} for node in range(1, count + 1)})


def homes(root, node, topic):
    return [disk for disk in DISKS if (root / f"node-{node}" / disk / f"{topic}-0").exists()]


def move(nodes, root, node, topic, disk):
    request = {"Dirs": [{"Path": str(root / f"node-{node}" / disk), "Topics": [{"Name": topic, "Partitions": [0]}]}]}
    with Connection(nodes.nodes[node]) as connection:
        assert ask(connection, "AlterReplicaLogDirs", request)["Results"][0]["Partitions"][0]["ErrorCode"] == 0


def test_replicas_move_between_disks_under_load_and_kills(cluster, topic, tmp_path):
    three = with_disks(cluster, tmp_path, 3)
    three.apus("topic", "create", topic, "--partitions", 1, "--replication-factor", 3, "--config", "min.insync.replicas=2")
    three.wait_replicated(topic)
    load = Probe(three.bootstrap, topic, [0], CLIENTS["idempotent"]).start()
    for is_finished in (True, False, True):
        node = three.leader(topic, 0)
        [home] = homes(tmp_path, node, topic)
        target = DISKS[(DISKS.index(home) + 1) % len(DISKS)]
        move(three, tmp_path, node, topic, target)
        if is_finished:
            three.wait_until(lambda: homes(tmp_path, node, topic) == [target], f"the replica is on disk {target}", interval=0.001)
        three.nodes[node].kill()
        three.start(node)
        three.wait_replicated(topic)
        assert homes(tmp_path, node, topic) in ([[target]] if is_finished else [[target], [home]])
    load.stop()
    assert check(load, three.bootstrap, topic, once=True)["acknowledged"] > 0


def test_a_kill_in_the_middle_of_a_move_leaves_the_replica_where_it_was(cluster, topic, tmp_path):
    # At this rate the move rests for minutes behind its first segment.
    alone = with_disks(cluster, tmp_path, 1, {"replica.alter.log.dirs.io.max.bytes.per.second": 1})
    target = tmp_path / "node-1" / "two"
    alone.apus("topic", "create", topic, "--partitions", 1)
    alone.apus("produce", topic, input="before" * 100 + "\n")
    move(alone, tmp_path, 1, topic, "two")
    alone.wait_until(lambda: any(file.stat().st_size for file in target.glob("*-future/*.log")), "a segment is copied")
    alone.apus("produce", topic, input="meanwhile\n")
    alone.nodes[1].kill()
    assert list(target.glob("*-future"))
    alone.start()
    assert alone.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.split() == ["before" * 100, "meanwhile"]
    assert homes(tmp_path, 1, topic) == ["one"]
    alone.wait_until(lambda: not list(target.glob("*-future")), "the half copy is removed")


def test_an_old_copy_on_another_disk_is_set_aside(cluster, topic, tmp_path):
    alone = with_disks(cluster, tmp_path, 1)
    node, disks = alone.nodes[1], tmp_path / "node-1"
    alone.apus("topic", "create", topic, "--partitions", 1)
    alone.apus("produce", topic, input="old\n")
    assert homes(tmp_path, 1, topic) == ["one"]
    shutil.copytree(disks / "one" / f"{topic}-0", tmp_path / "copy")
    move(alone, tmp_path, 1, topic, "two")
    alone.wait_until(lambda: homes(tmp_path, 1, topic) == ["two"], "the replica has moved")
    alone.apus("produce", topic, input="new\n")
    two = re.search(r"directory.id=(\S+)", (disks / "two" / "meta.properties").read_text())[1]
    [metadata] = (disks / "one" / "__cluster_metadata-0").glob("*.log")

    def is_known():
        return any("PartitionChange" in line and two in line for line in apus("log", "dump", metadata, check=False).stdout.splitlines())

    alone.wait_until(is_known, "the controller has heard of the move", timeout=20)
    assert node.stop() == 0
    for disk in ("one", "three"):
        shutil.copytree(tmp_path / "copy", disks / disk / f"{topic}-0")
    alone.start()
    assert alone.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.split() == ["old", "new"]
    assert homes(tmp_path, 1, topic) == ["two"] and len(list(disks.glob("*/*-stray"))) == 2


@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 9_000, reason="the hard limit of ulimit -n is under 9,000")
def test_the_logs_of_thousands_of_busy_partitions_stay_open(cluster, topic):
    alone = cluster(1, {"flush.policy": "os"})
    alone.apus("topic", "create", topic, "--partitions", 4_500)
    offsets = {(topic, number): -1 for number in range(4_500)}
    with Connection(alone.nodes[1], timeout=60) as connection:
        # Files that only the creation needed make room by and by.
        for _ in range(4):
            write_to_all({1: connection}, offsets)
    files = [os.path.realpath(link) for link in Path(f"/proc/{alone.nodes[1].pid}/fd").iterdir()]
    assert sum(topic in file and file.endswith(".log") for file in files) > 4_096
