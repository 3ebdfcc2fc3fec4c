"""A process outlives the one that replaced it, or the list of static voters changes."""

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from Harness.cluster import Cluster, Node
from Harness.ports import free_ports


def test_a_replaced_broker_ends_when_it_wakes_up(brokers, request):
    cluster = brokers(2, {"broker.session.timeout.ms": 4_000})
    old = cluster.nodes[1]
    cluster.pause(1)
    cluster.wait_until_fenced(1)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    new = Node(f"{old.data}-new", old.settings | {"listeners": f"PLAINTEXT://{address}"}, address)
    request.addfinalizer(lambda: old.is_running and old.kill())
    cluster.nodes[1] = new
    cluster.paused.discard(1)
    cluster.restart(1)
    cluster.create_topic([1])
    cluster.stop(1)
    old.resume()
    cluster.wait_for(lambda: not old.is_running, "the old process ends")
    assert "another process has registered with its node.id" in old.log_text()
    cluster.restart(1)
    cluster.expect_records(OLD)


@pytest.fixture
def combined(tmp_path):
    cluster = Cluster(tmp_path, 3, {"broker.session.timeout.ms": 4_000})
    yield cluster
    cluster.end()


def test_added_static_voters_wait_for_the_former_one(combined):
    nodes = combined.nodes
    grown = {number: dict(node.settings) for number, node in nodes.items()}
    for number, node in nodes.items():
        node.settings["controller.quorum.voters"] = combined.voters.split(",")[0]
        if number > 1:
            node.settings |= {"process.roles": "broker", "listeners": node.settings["listeners"].split(",")[0]}
    combined.start()
    assert requests.create_topic(nodes[1], [1, 2, 3])[0] is None
    combined.wait_replicated(requests.TOPIC)
    for number in (3, 2):
        nodes[number].kill()
    combined.wait_until(lambda: requests.produce(nodes[1], NEW) is None, "a write")
    assert nodes[1].stop() == 0
    for number, node in nodes.items():
        node.settings = grown[number]
    for number in (2, 3):
        nodes[number].spawn()
    assert not happens_within(3, lambda: any("became the active controller" in nodes[number].log_text() for number in (2, 3)))
    nodes[1].spawn()
    for node in nodes.values():
        node.wait_until_ready()
    combined.wait_replicated(requests.TOPIC)
    found = combined.apus("consume", requests.TOPIC, "--from-beginning", "--exit-at-end", "--format", "%k:%s\n")
    assert found.stdout.split() == NEW


@pytest.mark.parametrize("ids", [[1, 4, 5], [1, 2]], ids=["two replaced", "one removed"])
def test_a_static_voter_keeps_its_list(combined, ids):
    combined.start()
    node = combined.nodes[1]
    assert node.stop() == 0
    voters = zip(ids, combined.voters.split(","), strict=False)
    node.settings["controller.quorum.voters"] = ",".join(f"{number}{voter[1:]}" for number, voter in voters)
    node.spawn()
    combined.wait_until(lambda: not node.is_running, "the refusal")
    assert f"names the voters {ids}, which may lack what [1, 2, 3] have committed" in node.log_text()
    node.settings["controller.quorum.voters"] = combined.voters
    node.start()
