"""The only replica has lost records and written new ones. The old log of a former replica does not replace them."""

import shutil

import pytest

from changing_cluster import NEW, OLD, ChangingCluster
from single_requests import TOPIC

LATER = [f"later-{number}:value" for number in range(3)]


def leave_only_broker_1(cluster, configs):
    cluster.create_topic([1, 2], configs)
    cluster.wait_for_syncs(1, 2)
    cluster.write(NEW)
    cluster.stop(2)
    cluster.reassign(1)
    cluster.wait_for(lambda: cluster.partition().replica_nodes == [1], "broker 1 is the only replica")


def expect_that_broker_2_follows(cluster, kept):
    cluster.write(LATER)
    cluster.reassign(1, 2)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2)
    cluster.nodes[1].kill()
    cluster.restart(1)
    cluster.expect_records(kept + LATER)


def test_after_a_give_up(brokers):
    cluster = brokers(3)
    leave_only_broker_1(cluster, {})
    cluster.stop(1)
    shutil.rmtree(cluster.nodes[1].data / f"{TOPIC}-0")
    cluster.restart(1)
    cluster.wait_for(lambda: cluster.apus("storage", "give-up", 1, TOPIC, check=False).returncode == 0, "the log is given up")
    expect_that_broker_2_follows(cluster, [])


@pytest.fixture
def combined(tmp_path, fault_library):
    """Broker 1 is the controller too, so nobody fences it while it is down."""
    cluster = ChangingCluster(tmp_path, 3, fault_library)
    listener = cluster.voter.settings["listeners"]
    for node in cluster.nodes.values():
        node.settings["controller.quorum.voters"] = "1@" + listener.split("//")[1]
    cluster.nodes[1].settings["process.roles"] = "broker,controller"
    cluster.nodes[1].settings["listeners"] += "," + listener
    try:
        yield cluster.start()
    finally:
        for node in cluster.nodes.values():
            node.kill()
        cluster.relay.server_close()


def test_after_a_power_loss(combined):
    leave_only_broker_1(combined, {"flush.policy": "os", "flush.messages": len(OLD)})
    combined.nodes[1].kill()
    combined.drop_unsynced(1)
    combined.restart(1)
    combined.alter("flush.policy", "fsync")
    expect_that_broker_2_follows(combined, OLD)
