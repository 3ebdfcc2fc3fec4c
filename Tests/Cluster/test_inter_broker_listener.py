"""Which listener brokers replicate over, and how they report a leader that they cannot reach."""

from contextlib import ExitStack
from urllib.request import urlopen

import pytest

from Harness.cluster import Cluster
from Harness.ports import free_ports


def two_listeners(directory, names, settings=None):
    """Three nodes. `names` maps each listener, in order, to whether it is advertised at its real port or at a closed one."""
    protocols = ",".join(f"{name}:PLAINTEXT" for name in names)
    cluster = Cluster(directory, settings={"listener.security.protocol.map": protocols, "min.insync.replicas": 3, **(settings or {})})
    for node in cluster.nodes.values():
        bound, closed, http = (f"127.0.0.1:{port}" for port in free_ports(3))
        controller = node.settings["listeners"].split(",")[1]
        for key, other in (("listeners", bound), ("advertised.listeners", closed)):
            listeners = [f"{name}://{node.address if is_reachable else other}" for name, is_reachable in names.items()]
            node.settings[key] = ",".join([*listeners, controller])
        node.settings["http.listener"] = http
    return cluster


def assert_replicates(cluster):
    for partition in range(3):
        cluster.apus("produce", "orders", "--partition", partition, "--acks", "all", input="record\n")
    cluster.wait_healthy()


def unreachable_leaders(node):
    with urlopen(f"http://{node.settings['http.listener']}/metrics", timeout=60) as response:
        return next(float(line.split()[1]) for line in response if line.startswith(b"apus_unreachable_leaders "))


@pytest.mark.parametrize(
    "names",
    [
        pytest.param({"EXTERNAL": False, "PLAINTEXT": True}, id="as-in-kafka"),
        # Earlier versions always used the first listener, so this cluster must keep working after an upgrade.
        pytest.param({"INTERNAL": True, "PLAINTEXT": False}, id="fallback"),
    ],
)
def test_default_listener(tmp_path, names):
    with two_listeners(tmp_path, names) as cluster:
        cluster.apus("topic", "create", "orders", "--partitions", 3)
        assert_replicates(cluster)


@pytest.mark.long
def test_controller_uses_the_fallback(tmp_path):
    settings = {"min.insync.replicas": 1, "broker.session.timeout.ms": 600_000}
    with two_listeners(tmp_path, {"INTERNAL": True, "PLAINTEXT": False}, settings) as cluster:
        cluster.apus("topic", "create", "orders", "--partitions", 1, "--replication-factor", 2)
        cluster.apus("produce", "orders", input="record\n")
        first, second = cluster.partitions("orders")[0]["replicas"]
        cluster.nodes[second].stop()
        cluster.nodes[first].kill()
        cluster.nodes[second].start()
        cluster.wait_until(lambda: cluster.leader("orders", 0) is None, "a probe finds the leader dead")
        # The election needs the log end of the remaining replica.
        cluster.apus("cluster", "elect", "--unclean", "--topic", "orders", "--partition", 0)
        cluster.wait_until(lambda: cluster.leader("orders", 0) == second, "the remaining replica leads")


@pytest.mark.long
def test_followers_that_cannot_connect_are_reported(tmp_path):
    cluster = two_listeners(tmp_path, {"PLAINTEXT": True, "BROKEN": False}, {"inter.broker.listener.name": "BROKEN"})
    with ExitStack() as stack:
        stack.callback(cluster.end)
        # Such a cluster does not become healthy: the brokers report each other even before there is a topic.
        for node in cluster.nodes.values():
            node.spawn()
        for node in cluster.nodes.values():
            node.wait_until_ready()
        cluster.wait_for_metadata()
        cluster.apus("topic", "create", "orders", "--partitions", 3)
        nodes = cluster.nodes.values()
        cluster.wait_until(lambda: any(map(unreachable_leaders, nodes)), "the metric counts a leader")
        cluster.wait_until(lambda: "cannot connect to the leader to replicate" in cluster.log_text(), "a warning is logged")

        def reports(*command):
            done = cluster.apus(*command, check=False)
            expected = ("cannot connect to leader", "connection refused", "inter.broker.listener.name")
            return done.returncode == 1 and all(text in done.stdout for text in expected)

        cluster.wait_until(lambda: reports("cluster", "status"), "status names the followers")
        cluster.wait_until(lambda: reports("doctor", "--data", tmp_path), "doctor names the followers")

        cluster.end()
        for node in nodes:
            node.settings["inter.broker.listener.name"] = "PLAINTEXT"
        assert_replicates(cluster.start())
        cluster.wait_until(lambda: not any(map(unreachable_leaders, nodes)), "the metric returns to 0")
