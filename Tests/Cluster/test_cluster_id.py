"""A node with an empty disk joins its cluster, or says how to, when its cluster ID differs from that of the controllers."""

import shutil

import pytest

from Harness.cluster import Cluster


@pytest.fixture
def moved(tmp_path):
    """A stopped cluster whose nodes all have new addresses. Node 3 has lost its disk."""
    with Cluster(tmp_path) as old:
        old.apus("topic", "create", "orders", "--partitions", 1)
        old.apus("produce", "orders", input="kept\n")
        old.wait_replicated("orders")
    cluster = Cluster(tmp_path)
    cluster.cluster_id = old.nodes[1].cluster
    shutil.rmtree(cluster.nodes[3].data)
    yield cluster
    cluster.end()


def assert_rejoined(cluster):
    assert {node.cluster for node in cluster.nodes.values()} == {cluster.cluster_id}
    cluster.wait_replicated("orders")
    assert cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout == "kept\n"


def assert_names_flag(node, cluster_id):
    assert node.process.wait(60) == 78
    assert f"--cluster-id {cluster_id}" in node.log_text()


def test_joins_running_controllers(moved):
    moved.start(1, 2)
    assert_rejoined(moved.start(3))


@pytest.mark.long
@pytest.mark.parametrize("uses_flag", [True, False], ids=["with-flag", "plain-restart"])
def test_exits_if_started_before_the_controllers(moved, uses_flag):
    empty = moved.nodes[3].spawn()
    moved.wait_until((empty.data / "meta.properties").exists, "node 3 stores the derived ID")
    for number in (1, 2):
        moved.nodes[number].spawn()
    assert_names_flag(empty, moved.cluster_id)
    for number in (1, 2):
        moved.nodes[number].wait_until_ready()
    if uses_flag:
        empty.arguments = ["--cluster-id", moved.cluster_id]
    assert_rejoined(moved.start(3))


@pytest.mark.long
def test_two_empty_nodes_do_not_overrule_the_one_with_data(moved):
    shutil.rmtree(moved.nodes[2].data)
    for node in moved.nodes.values():
        node.spawn()
    for number in (2, 3):
        assert_names_flag(moved.nodes[number], moved.cluster_id)
    assert moved.nodes[1].is_running
    assert moved.cluster_id in (moved.nodes[1].data / "meta.properties").read_text()


@pytest.mark.long
def test_mistyped_id_in_a_dynamic_quorum(cluster):
    two = cluster(2, dynamic=True)
    node = two.nodes[2]
    node.kill()
    shutil.rmtree(node.data)
    node.arguments = ["--cluster-id", "ZZZZZZZZQyGZZZZZZZZZZw"]
    assert_names_flag(node.spawn(), two.cluster_id)
    (node.data / "meta.properties").unlink()
    node.arguments = ["--cluster-id", two.cluster_id]
    assert node.start().cluster == two.cluster_id
