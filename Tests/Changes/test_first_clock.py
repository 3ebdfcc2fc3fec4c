"""A broker that is also the controller, and restarts before the others, stores and deletes nothing by its own clock."""

import pytest

import single_requests as requests
from changing_cluster import HOUR_MS, OLD, SETTINGS, ChangingCluster, happens_within
from Harness.cluster import STEADY, Cluster
from Harness.waiting import wait_until
from single_requests import TOPIC

WEEK_AND_DAY = 8 * 24

pytestmark = pytest.mark.long


def set_clock(node, hours_ahead):
    ChangingCluster.set_clock(None, node, hours_ahead)


@pytest.fixture
def pair(tmp_path, fault_library):
    """Node 1 is the only controller."""
    cluster = Cluster(tmp_path, 2, STEADY | SETTINGS | {"offsets.topic.replication.factor": 1, "offsets.retention.check.interval.ms": 200})
    for node in cluster.nodes.values():
        node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
        node.environment |= {"LD_PRELOAD": str(fault_library), "WALL_CLOCK_FILE": f"{node.data}.clock", "SYNC_TRACE": f"{node.data}.syncs"}
        set_clock(node, WEEK_AND_DAY)
    broker = cluster.nodes[2]
    broker.settings |= {"process.roles": "broker", "listeners": broker.settings["listeners"].split(",")[0]}
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.end()


def restart_alone(first, hours_ahead):
    first.stop()
    set_clock(first, hours_ahead)
    first.spawn()


def test_a_clock_that_is_behind_dates_no_commit(pair):
    first, second = pair.nodes.values()
    second.stop()
    assert requests.create_topic(first, [1])[0] is None
    assert wait_until(lambda: requests.find_coordinator(first, "g", 0), "a coordinator") == 1
    wait_until(lambda: requests.commit_offset(first, "g", 41) is None, "a commit")

    restart_alone(first, 0)
    if not happens_within(2, lambda: any("ready" in line for line in first.log)):
        second.start()
    first.wait_until_ready()
    wait_until(lambda: requests.commit_offset(first, "g", 42) is None, "a commit")
    set_clock(first, WEEK_AND_DAY)
    assert not happens_within(2, lambda: requests.committed_offset(first, "g") != 42)


def test_a_clock_that_is_ahead_deletes_no_record(pair):
    first, second = pair.nodes.values()
    assert requests.create_topic(first, [1], {"retention.ms": 2 * HOUR_MS, "message.timestamp.type": "LogAppendTime"})[0] is None
    wait_until(lambda: requests.produce(first, OLD) is None, "a write")
    second.stop()

    restart_alone(first, WEEK_AND_DAY + 5)
    happens_within(2, lambda: any("records deleted" in line for line in first.log))
    second.start()
    first.wait_until_ready()
    assert len(pair.apus("consume", TOPIC, "--from-beginning", "--exit-at-end").stdout.splitlines()) == len(OLD)
