"""Nodes that come back with an empty disk after all have stopped: what the others hold must not be given up for it."""

import json
import shutil

import pytest

RECORDS = [str(number) for number in range(1_000)]


@pytest.fixture
def stopped(cluster, topic):
    """Three nodes that have the records and were stopped one after the other, node 1 last."""
    three = cluster()
    three.apus("topic", "create", topic, "--partitions", 3, "--replication-factor", 3)
    three.apus("produce", topic, input="".join(f"{record}\n" for record in RECORDS))
    three.wait_replicated(topic)
    for node in (3, 2, 1):
        three.nodes[node].stop()
    return three


def read(cluster, topic):
    done = cluster.apus("consume", topic, "--from-beginning", "--exit-at-end", check=False)
    return sorted(done.stdout.splitlines(), key=int)


def elect_the_longest(cluster, topic):
    cluster.wait_for_metadata()
    for partition, each in cluster.partitions(topic).items():
        if each["leader"] is None:
            cluster.apus("cluster", "elect", "--unclean", "--topic", topic, "--partition", partition)
    cluster.wait_replicated(topic)


def expect_loss(cluster, topic, empty):
    """What an administrator is told before anything is given up."""
    previews = []

    def has_all_ends():
        previews[:] = json.loads(cluster.apus("cluster", "elect", "--unclean", "--topic", topic, "--preview", "--json").stdout)
        return all(each["endOffset"] is not None for preview in previews for each in preview["candidates"] if each["node"] != empty)

    cluster.wait_until(has_all_ends, "the other replicas report their log end offsets")
    told = [{each["node"]: each for each in preview["candidates"]} for preview in previews if preview["leader"] is None]
    assert told
    for candidates in told:
        ends = {node: each["endOffset"] for node, each in candidates.items()}
        assert ends[empty] is None and "KAFKA_STORAGE_ERROR" in candidates[empty]["problem"] and ends[2] == ends[3]
        assert all(candidates[node]["losesCommitted"] == 0 for node in (2, 3))


def start(cluster, *nodes):
    for node in nodes:
        cluster.nodes[node].spawn()
    for node in nodes:
        cluster.nodes[node].wait_until_ready(60)
    cluster.wait_for_metadata()


@pytest.mark.parametrize("is_found", [False, True])
def test_the_last_leader_does_not_come_back_empty(stopped, topic, is_found):
    """is_found: the volume was only not mounted."""
    data = stopped.nodes[1].data
    kept = data.rename(data.with_name("kept"))
    start(stopped, 1, 2, 3)
    stopped.wait_until(lambda: stopped.status()["health"] != "healthy", "partitions without a leader")
    # Neither do they get the empty replica for a leader when brokers and controllers change.
    stopped.nodes[stopped.controller()].stop()
    start(stopped, *(number for number, node in stopped.nodes.items() if not node.is_running))
    assert all(each["leader"] is None for each in stopped.partitions(topic).values())
    expect_loss(stopped, topic, empty=1)
    if is_found:
        stopped.nodes[1].stop()
        shutil.rmtree(data)
        kept.rename(data)
        start(stopped, 1)
        stopped.wait_replicated(topic)
    else:
        elect_the_longest(stopped, topic)
    assert read(stopped, topic) == RECORDS
    stopped.wait_healthy()


def test_a_majority_of_empty_voters_does_not_begin_anew(stopped, topic):
    for node in (2, 3):
        shutil.rmtree(stopped.nodes[node].data)
        stopped.nodes[node].spawn()
    # They know nothing, and wait for whoever does.
    stopped.wait_until(lambda: "started with an empty disk" in stopped.nodes[2].log_text(), "node 2 says why it waits", timeout=30)
    assert stopped.status(timeout="1s")["health"] == "unavailable"
    stopped.nodes[1].spawn()
    for node in stopped.nodes.values():
        node.wait_until_ready(60)
    elect_the_longest(stopped, topic)
    assert read(stopped, topic) == RECORDS
    stopped.wait_healthy()
