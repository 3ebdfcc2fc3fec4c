"""The controller goes back to metadata with leader epochs below those in the logs."""

import shutil

import pytest

from changing_cluster import NEW, OLD
from Harness.apus_process import apus
from test_quorum_recovery import config_file

METADATA = "__cluster_metadata-0"


def stop_all(cluster):
    for node in (*cluster.nodes.values(), cluster.voter):
        node.stop()


def start_all(cluster):
    cluster.voter.spawn()
    cluster.restart(*cluster.nodes)


def write_in_a_later_epoch(cluster, replicas):
    for number in replicas * (4 // len(replicas)):
        cluster.stop(number)
        cluster.restart(number)
        cluster.wait_for_isr(*replicas)
    cluster.write(NEW)
    stop_all(cluster)


def recover(cluster, *options):
    apus("quorum", "recover", "--config", config_file(cluster.voter), *options, "--confirm")
    start_all(cluster)


def test_a_second_recovery_from_a_copy_before_the_first(brokers, tmp_path):
    cluster = brokers(3)
    cluster.create_topic([1, 2])
    stop_all(cluster)
    copy = shutil.copytree(cluster.voter.data, tmp_path / "copy")
    recover(cluster)
    cluster.wait_for_isr(1, 2)
    write_in_a_later_epoch(cluster, [1, 2])

    recover(cluster, "--from", copy)
    cluster.wait_for_isr(1, 2)
    cluster.expect_records(OLD + NEW)


@pytest.mark.parametrize("replicas", [[1], [1, 2]], ids=["one", "two"])
def test_a_log_that_is_ahead_of_the_metadata_waits_for_a_recovery(brokers, replicas):
    cluster = brokers(3)
    cluster.create_topic(replicas, {"min.insync.replicas": len(replicas)})
    stop_all(cluster)
    copies = {node: shutil.copytree(node.data / METADATA, f"{node.data}.copy") for node in (*cluster.nodes.values(), cluster.voter)}
    start_all(cluster)
    write_in_a_later_epoch(cluster, replicas)
    for node, copy in copies.items():
        shutil.rmtree(node.data / METADATA)
        shutil.copytree(copy, node.data / METADATA)
        apus("storage", "detach", node.data, "--yes")
    start_all(cluster)
    assert any("but the metadata has only reached" in line for line in cluster.nodes[1].log)

    stop_all(cluster)
    recover(cluster)
    cluster.wait_for_isr(*replicas)
    cluster.expect_records(OLD + NEW)
