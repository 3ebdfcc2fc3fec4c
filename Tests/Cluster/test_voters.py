"""A quorum whose voters are kept in its log (KIP-853): controllers join, get a vote, lose it, and are replaced by empty ones."""

import json
import shutil

import pytest
from inter_node import Decoder, ask, encode
from Harness.raw import Connection, header

AUTO_JOIN = {"controller.quorum.auto.join.enable": "true"}


def voters(cluster):
    """The nodes with a vote, as the leader of the quorum tells; none if it does not answer."""
    quorum = cluster.status().get("quorum") or {"voters": []}
    return sorted(each["id"] for each in quorum["voters"])


def observers(cluster):
    quorum = cluster.status().get("quorum") or {"observers": []}
    return sorted(each["id"] for each in quorum["observers"])


def controller_port(cluster, node):
    return cluster.nodes[node].settings["listeners"].rsplit(":", 1)[1]


def test_votes_are_given_and_taken(cluster, topic):
    three = cluster(3, dynamic=True)
    assert voters(three) == [1] and observers(three) == [2, 3]
    for node in (2, 3):
        three.apus("cluster", "voters", "add", node, "--endpoint", f"127.0.0.1:{controller_port(three, node)}")
    assert voters(three) == [1, 2, 3] and observers(three) == []
    again = three.apus("cluster", "voters", "add", 2, "--endpoint", f"127.0.0.1:{controller_port(three, 2)}", check=False)
    assert again.returncode == 1 and "already a voter" in again.stderr
    # Any of them may go now, the first one too.
    three.apus("topic", "create", topic, "--partitions", 3, "--replication-factor", 3)
    three.nodes[1].kill()
    three.wait_until(lambda: three.controller() in (2, 3), "another controller")
    three.apus("topic", "create", f"{topic}-more", "--partitions", 1, "--replication-factor", 2)
    three.nodes[1].start()
    three.wait_healthy()
    removed = json.loads(three.apus("cluster", "voters", "remove", 1, "--json").stdout)
    assert removed["node"] == 1 and removed["outcome"] == "removed" and removed["directoryId"]
    three.wait_until(lambda: voters(three) == [2, 3] and observers(three) == [1], "node 1 follows without a vote")
    gone = three.apus("cluster", "voters", "remove", 1, check=False)
    assert gone.returncode == 1 and "not a voter" in gone.stderr


API_VERSIONS = ("struct", [
    ("ErrorCode", "i16"), ("ApiKeys", [("ApiKey", "i16"), ("Min", "i16"), ("Max", "i16")]), ("ThrottleTimeMs", "i32"),
    (2, "FinalizedFeatures", [("Name", "str"), ("Max", "i16"), ("Min", "i16")])])


def features(cluster):
    """{feature: level} as a broker tells clients. The header of this answer never has tagged fields."""
    with Connection(next(node for node in cluster.nodes.values() if node.is_running)) as connection:
        # Version 3, with the name and the version of the client.
        connection.send(header(18, 3) + b"\0" + encode("str", "raw") + encode("str", "1") + b"\0")
        answer = Decoder(connection.receive()[1]).value(API_VERSIONS)
    assert answer["ErrorCode"] == 0
    return {each["Name"]: each["Max"] for each in answer.get("FinalizedFeatures", [])}


def update_feature(cluster, name, level, upgrade_type=1, validate_only=False):
    """The error code and message of UpdateFeatures for one feature."""
    update = {"Feature": name, "Level": level, "UpgradeType": upgrade_type}
    with Connection(cluster.nodes[1], timeout=60) as connection:
        answer = ask(connection, "UpdateFeatures", {"TimeoutMs": 30_000, "FeatureUpdates": [update], "ValidateOnly": validate_only})
    return answer["ErrorCode"], answer["ErrorMessage"]


INVALID_UPDATE_VERSION = 95


def test_a_static_quorum_becomes_a_dynamic_one(cluster, topic):
    three = cluster(3)
    assert features(three).get("kraft.version", 0) == 0
    refused = three.apus("cluster", "voters", "remove", 3, check=False)
    assert refused.returncode == 1
    assert update_feature(three, "kraft.version", 2)[0] == INVALID_UPDATE_VERSION
    assert update_feature(three, "kraft.version", 1, validate_only=True) == (0, None)
    assert features(three).get("kraft.version", 0) == 0
    assert update_feature(three, "kraft.version", 1) == (0, None)
    three.wait_until(lambda: features(three).get("kraft.version", 0) == 1, "all know of it")
    assert update_feature(three, "kraft.version", 1) == (0, None)
    assert update_feature(three, "kraft.version", 0, upgrade_type=3)[0] == INVALID_UPDATE_VERSION
    # The voters are the log's now, each with its directory, and can change.
    found = three.status()["quorum"]["voters"]
    assert sorted(each["id"] for each in found) == [1, 2, 3] and all(each["directoryId"] for each in found)
    three.apus("cluster", "voters", "remove", 3)
    three.wait_until(lambda: voters(three) == [1, 2], "node 3 follows without a vote")
    # And it stays so through restarts, whatever the configuration says of voters.
    for node in three.nodes.values():
        node.kill()
    three.start()
    assert voters(three) == [1, 2] and features(three).get("kraft.version", 0) == 1
    three.apus("topic", "create", topic, "--partitions", 2, "--replication-factor", 3)


@pytest.mark.parametrize("node", [4, 1])
def test_controllers_join_by_themselves_and_an_empty_one_takes_a_place(cluster, topic, node):
    """Also the one that began the cluster, whose command line still says so."""
    four = cluster(4, dynamic=True, settings=AUTO_JOIN)
    four.wait_until(lambda: voters(four) == [1, 2, 3, 4], "all have a vote")
    four.apus("topic", "create", topic, "--partitions", 4, "--replication-factor", 3)
    four.apus("produce", topic, input="".join(f"{number}\n" for number in range(100)))
    four.wait_replicated(topic)
    # The disk of one is lost. Its vote was that disk's, and is taken away; the new one gets its own.
    lost = next(each for each in four.status()["quorum"]["voters"] if each["id"] == node)["directoryId"]
    four.nodes[node].kill()
    shutil.rmtree(four.nodes[node].data)
    four.nodes[node].start()
    # Unless the new one, which joins by itself, has asked for that already.
    four.apus("cluster", "voters", "remove", node, "--directory-id", lost, check=False)

    def has_joined():
        found = [each["directoryId"] for each in (four.status().get("quorum") or {"voters": []})["voters"] if each["id"] == node]
        return len(found) == 1 and found != [lost]

    four.wait_until(has_joined, f"the new disk of node {node} has a vote")
    four.wait_replicated(topic)
    four.wait_healthy()
    # Also from the new disk, where it is preferred.
    four.apus("cluster", "elect", "--preferred", "--all")
    found = four.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.split()
    assert sorted(map(int, found)) == list(range(100))


def test_voters_of_the_configuration_stay(cluster):
    three = cluster(3)
    done = three.apus("cluster", "voters", "remove", 2, check=False)
    assert done.returncode == 1 and "controller.quorum.voters" in done.stderr
    assert voters(three) == [1, 2, 3]
