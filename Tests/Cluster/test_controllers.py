"""Controllers that register (KIP-919): whoever asks one of them finds all of them, voters or not."""

import json
from types import SimpleNamespace

from Harness.apus_process import apus
from inter_node import ask
from Harness.raw import Connection

INVALID_REQUEST, MISMATCHED_ENDPOINT_TYPE, UNSUPPORTED_ENDPOINT_TYPE = 42, 114, 115


def controller_port(cluster, node):
    return int(cluster.nodes[node].settings["listeners"].rsplit(":", 1)[1])


def describe(port, endpoint_type=2):
    with Connection(SimpleNamespace(host_port=("127.0.0.1", port))) as connection:
        return ask(connection, "DescribeCluster", {"IncludeClusterAuthorizedOperations": False, "EndpointType": endpoint_type})


def known_controllers(cluster, node):
    """{id: port} as that node's controller tells."""
    answer = describe(controller_port(cluster, node))
    assert answer["ErrorCode"] == 0 and answer["EndpointType"] == 2 and answer["ClusterId"] == cluster.nodes[1].cluster
    return {each["BrokerId"]: each["Port"] for each in answer["Brokers"]}


def test_every_controller_is_found_through_every_other(cluster, topic):
    # Only the first has a vote, so that the others are known by nothing but their registration.
    three = cluster(3, dynamic=True, settings={"metadata.log.max.record.bytes.between.snapshots": 500})
    ports = {node: controller_port(three, node) for node in three.nodes}

    def all_know_all():
        return all(known_controllers(three, node) == ports for node in three.nodes)

    three.wait_until(all_know_all, "all controllers know of all")
    assert {describe(port)["ControllerId"] for port in ports.values()} == {1}
    # What belongs to another listener, or to none.
    assert describe(ports[2], 1)["ErrorCode"] == MISMATCHED_ENDPOINT_TYPE
    assert describe(ports[2], 9)["ErrorCode"] == UNSUPPORTED_ENDPOINT_TYPE
    broker_port = three.nodes[2].host_port[1]
    assert describe(broker_port, 1)["ErrorCode"] == 0
    assert describe(broker_port, 2)["ErrorCode"] == MISMATCHED_ENDPOINT_TYPE
    # It is in the log and in snapshots: nodes that begin with one of these know it, too.
    for number in range(4):
        three.apus("topic", "create", f"{topic}-{number}", "--partitions", 2, "--replication-factor", 3)
    metadata = three.nodes[1].data / "__cluster_metadata-0"
    three.wait_until(lambda: any(metadata.glob("*.checkpoint")), "a snapshot")
    for node in three.nodes.values():
        node.kill()
    three.start()
    three.wait_until(all_know_all, "all controllers know of all again")
    assert "registered as a controller" in three.log_text()


def test_the_quorum_is_administered_without_brokers(cluster):
    three = cluster(3, dynamic=True)
    ports = {node: controller_port(three, node) for node in three.nodes}
    # Any of them, also one that does not lead.
    bootstrap = f"127.0.0.1:{ports[3]}"
    three.wait_until(lambda: len(known_controllers(three, 3)) == 3, "all have registered")
    assert apus("cluster", "controllers", "--bootstrap-controller", bootstrap).stdout.splitlines()[1].endswith("active")
    shown = json.loads(apus("cluster", "controllers", "--bootstrap-controller", bootstrap, "--json").stdout)
    assert shown == {"cluster": three.nodes[1].cluster, "active": 1, "controllers": [
        {"id": node, "address": f"127.0.0.1:{port}"} for node, port in ports.items()]}
    apus("cluster", "voters", "add", 2, "--endpoint", f"127.0.0.1:{ports[2]}", "--bootstrap-controller", bootstrap)
    assert sorted(each["id"] for each in three.status()["quorum"]["voters"]) == [1, 2]
    apus("cluster", "voters", "remove", 2, "--bootstrap-controller", bootstrap)
    assert [each["id"] for each in three.status()["quorum"]["voters"]] == [1]
    both = apus("cluster", "voters", "remove", 2, "--bootstrap-controller", bootstrap, "--bootstrap", three.bootstrap, check=False)
    assert both.returncode == 64
    broker = apus("cluster", "controllers", "--bootstrap-controller", three.nodes[1].address, check=False)
    assert broker.returncode == 1 and "MISMATCHED_ENDPOINT_TYPE" in broker.stderr
