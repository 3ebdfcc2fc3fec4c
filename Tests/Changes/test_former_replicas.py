"""The only replica has lost records and written new ones. The old log of a former replica does not replace them."""

import shutil

import pytest

from changing_cluster import NEW, OLD, ChangingCluster
from single_requests import TOPIC

BROKER_REGISTRATION = 62
LATER = [f"later-{number}:value" for number in range(3)]


def leave_only_broker_1(cluster, configs):
    cluster.create_topic([1, 2], configs)
    cluster.wait_for_syncs(1, 2)
    cluster.write(NEW)
    # Broker 2 learns from this write that the new records are committed.
    cluster.write(["last:value"])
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


@pytest.mark.long
def test_after_the_give_up_of_a_removed_disk(brokers):
    cluster = brokers(3)
    node = cluster.nodes[1]
    disk = node.data.with_name("second-disk")
    cluster.stop(1)
    node.settings["log.dirs"] = f"{node.data},{disk}"
    cluster.restart(1)
    leave_only_broker_1(cluster, {})
    cluster.apus("broker", "move-replicas", 1, TOPIC, "--to", disk)
    cluster.wait_for((disk / f"{TOPIC}-0").exists, "the log has moved")
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)
    node.settings["log.dirs"] = f"{node.data}"
    cluster.restart(1)
    cluster.wait_for(lambda: cluster.apus("storage", "give-up", 1, TOPIC, check=False).returncode == 0, "the log is given up")
    expect_that_broker_2_follows(cluster, [])


@pytest.mark.long
def test_after_a_power_loss_and_turning_off_the_elr(brokers):
    def delay_after_registration(frame):
        if int.from_bytes(frame[4:6]) == BROKER_REGISTRATION:
            cluster.delay_metadata(1)
        return frame

    cluster = brokers(3)
    leave_only_broker_1(cluster, {"flush.policy": "os", "flush.messages": len(OLD)})
    cluster.lose_power(1)
    cluster.relay.pass_on = delay_after_registration
    cluster.nodes[1].spawn()
    cluster.wait_for(lambda: cluster.relay.late and not cluster.partition().eligible_leader_replicas, "broker 1 has registered")
    cluster.turn_off_elr()
    cluster.relay.pass_on = lambda frame: frame
    cluster.relay.set_late([])
    cluster.nodes[1].wait_until_ready()
    cluster.alter("flush.policy", "fsync")
    expect_that_broker_2_follows(cluster, OLD)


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


@pytest.mark.long
@pytest.mark.parametrize("unregistered", [[3], [3, 2]], ids=["a registered former replica", "an unregistered one"])
def test_after_a_power_loss(combined, tmp_path, unregistered):
    leave_only_broker_1(combined, {"flush.policy": "os", "flush.messages": len(OLD)})
    combined.stop(3)
    for number in unregistered:
        combined.apus("cluster", "unregister", number)
    combined.nodes[1].kill()
    combined.drop_unsynced(1)
    combined.restart(1)
    combined.alter("flush.policy", "fsync")

    # Broker 2 registers, and stops before it has set its log aside.
    loading = tmp_path / "loading"
    loading.touch()
    combined.nodes[2].environment["SLOW_LOAD_FILE"] = str(loading)
    combined.nodes[2].spawn()
    combined.wait_for(lambda: any("registered" in line for line in combined.nodes[2].log), "broker 2 has registered")
    combined.nodes[2].kill()
    loading.unlink()
    expect_that_broker_2_follows(combined, OLD)
