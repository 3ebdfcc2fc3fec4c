"""The procedure "Decommission a broker", on a node that is also a voter."""

import pytest

from Harness.cluster import STEADY, Cluster
from procedure import TOPIC, Procedure


@pytest.mark.long_except("running")
@pytest.mark.parametrize("state", ["running", "dead"])
def test_decommission_a_broker(tmp_path, state):
    with Cluster(tmp_path, 4, STEADY, dynamic=True) as cluster:
        for node in (2, 3, 4):
            cluster.apus("cluster", "voters", "add", node, "--endpoint", cluster.nodes[node].settings["listeners"].split(",")[1])
        with Procedure("Decommission a broker", cluster, NODE=4) as procedure:
            if state == "dead":
                cluster.nodes[4].kill()
                cluster.wait_until(lambda: any(each["fenced"] for each in cluster.status().get("brokers", [])), "broker 4 is fenced")
                cluster.wait_for_metadata()
            preview = procedure.run()
            assert "broker 4: loses 3 replicas" in preview and "apus cluster voters remove 4" in preview
            procedure.run()
            assert "broker 4 has no replicas" in procedure.run()
            procedure.wait_for_writes()
            cluster.nodes[4].stop()
            procedure.run()
            cluster.wait_until(lambda: cluster.status()["health"] == "healthy", "the cluster is healthy")
        status = cluster.status()
        assert [each["id"] for each in status["brokers"]] == sorted(each["id"] for each in status["quorum"]["voters"]) == [1, 2, 3]
        assert [sorted(each["isr"]) for each in cluster.partitions(TOPIC).values()] == [[1, 2, 3]] * 4
