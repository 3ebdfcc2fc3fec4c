"""A node that can connect to the others while they cannot connect to it, as after a restart at a new address with stale DNS."""

import pytest

from Harness.cluster import Cluster
from Harness.lab import Lab, free_network, run, unavailable

pytestmark = pytest.mark.serial

PARTITIONS = 6
# The timeouts tolerate a busy machine. The node stays unreachable until the test says otherwise, so no outcome depends on them.
SETTINGS = {
    "min.insync.replicas": 2, "broker.session.timeout.ms": 4_000, "controller.quorum.fetch.timeout.ms": 1_500,
    "slow.broker.detection.ms": 600_000,
}


@pytest.fixture
def lab():
    if reason := unavailable():
        pytest.skip(reason)
    with Lab(3, network=free_network()) as hosts:
        hosts.join()
        yield hosts


@pytest.fixture
def nodes(tmp_path, lab):
    hosts = [1, 2, 3]
    with Cluster(tmp_path, settings=SETTINGS, hosts=[lab.address(n) for n in hosts], wrappers=[lab.inside(n) for n in hosts]) as cluster:
        cluster.apus("topic", "create", "orders", "--partitions", PARTITIONS)
        cluster.wait_replicated("orders")
        yield cluster


def restart_unreachable(nodes, lab, node):
    """The other nodes' connection attempts hang. The test's own clients still connect."""
    assert nodes.nodes[node].stop() == 0
    for other in set(nodes.nodes) - {node}:
        run(*lab.inside(node), "iptables", "-w", "-A", "INPUT", "-s", lab.address(other), "-p", "tcp", "--syn", "-j", "DROP")
    nodes.nodes[node].start()
    nodes.wait_replicated("orders")


def led_by(nodes, node):
    return sum(partition["leader"] == node for partition in nodes.partitions("orders").values())


def accepted_writes(nodes):
    return sum(
        nodes.apus("produce", "orders", "--partition", partition, "--acks", "all", input="record\n", check=False).returncode == 0
        for partition in range(PARTITIONS))


def is_named(nodes, node):
    return any(cause["kind"] == "notReachable" and cause["node"] == node for cause in nodes.status().get("causes", []))


def test_it_leads_nothing_and_does_not_count_until_it_is_reached(nodes, lab):
    restart_unreachable(nodes, lab, 1)
    for other in (2, 3):
        check = nodes.apus("cluster", "can-stop", other, check=False)
        assert check.returncode != 0 and "node 1 does not count until the others can connect to it" in check.stdout, check.stdout
    nodes.wait_until(lambda: "node 1 is running, but nodes 2,3 cannot connect to it" in nodes.apus("cluster", "status", check=False).stdout,
                     "status names the node")
    assert nodes.status()["health"] == "degraded"
    nodes.apus("cluster", "elect", "--preferred", "--topic", "orders", check=False)
    nodes.apus("topic", "create", "new", "--partitions", PARTITIONS)
    assert 1 not in {partition["leader"] for partition in nodes.partitions("new").values()}
    assert led_by(nodes, 1) == 0 and accepted_writes(nodes) == PARTITIONS

    lab.heal(1)
    nodes.wait_healthy()
    nodes.apus("cluster", "can-stop", 2, "--wait", "1m")
    nodes.apus("cluster", "elect", "--preferred", "--topic", "orders", check=False)
    nodes.wait_until(lambda: led_by(nodes, 1) == PARTITIONS // 3, "node 1 leads again")


@pytest.mark.long
def test_the_node_that_nobody_can_connect_to_can_stop(nodes, lab):
    restart_unreachable(nodes, lab, 1)
    run(*lab.inside(1), "iptables", "-w", "-A", "INPUT", "-p", "tcp", "--syn", "-j", "REJECT", "--reject-with", "icmp-host-unreachable")
    assert "node 1 can stop" in nodes.apus("cluster", "can-stop", 1, "--wait", "30s").stdout


@pytest.mark.long
@pytest.mark.parametrize("how", ["stop", "kill"])
@pytest.mark.parametrize("role", ["active controller", "follower"])
def test_writes_go_on_without_a_second_node(nodes, lab, role, how):
    """The remaining node needs the unreachable one for its election, its leases and its ISRs."""
    restart_unreachable(nodes, lab, 1)
    elections = nodes.nodes[1].log_text().count("became the active controller")
    nodes.wait_until(lambda: is_named(nodes, 1), "status names the node")
    # Docs/leaders.md: there is no quorum if the controller crashes while only the unreachable voter has its last record.
    nodes.wait_until(lambda: nodes.status()["brokers"][0]["unreachableFrom"] == [2, 3], "both others have reported the node")
    nodes.wait_until(lambda: all(voter["lag"] == 0 for voter in nodes.status()["quorum"]["voters"]), "all voters have the reports")
    controller = nodes.controller()
    victim = controller if role == "active controller" else 5 - controller
    survivor = 5 - victim
    getattr(nodes.nodes[victim], how)()
    nodes.wait_until(lambda: nodes.controller() == survivor and led_by(nodes, survivor) == PARTITIONS, f"node {survivor} leads everything")
    assert accepted_writes(nodes) == PARTITIONS
    assert nodes.nodes[1].log_text().count("became the active controller") == elections
