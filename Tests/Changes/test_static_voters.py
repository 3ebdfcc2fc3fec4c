"""No edit of `controller.quorum.voters`, and no `--standalone`, elects a controller that lacks committed metadata."""

import pytest

import single_requests as requests
from changing_cluster import NEW, happens_within
from Harness.cluster import Cluster

METADATA = "__cluster_metadata-0"


@pytest.fixture
def combined(tmp_path):
    cluster = Cluster(tmp_path, 3, {"broker.session.timeout.ms": 4_000, "metadata.log.max.snapshot.interval.ms": 200})
    yield cluster
    cluster.end()


def start_with_one_voter(cluster, brokers_know_voter=True):
    """Returns the settings that make all three nodes voters."""
    grown = {number: dict(node.settings) for number, node in cluster.nodes.items()}
    for number, node in cluster.nodes.items():
        node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
        node.arguments = ["--cluster-id", cluster.cluster_id]
        if number > 1:
            node.settings |= {"process.roles": "broker", "listeners": node.settings["listeners"].split(",")[0]}
            if not brokers_know_voter:
                node.settings["controller.quorum.bootstrap.servers"] = node.settings.pop("controller.quorum.voters").split("@")[1]
    cluster.start()
    assert requests.create_topic(cluster.nodes[1], [1, 2, 3])[0] is None
    cluster.wait_replicated(requests.TOPIC)
    return grown


def restart_as_voters(cluster, grown):
    """Node 1 goes on as the only one."""
    for number in (2, 3):
        assert cluster.nodes[number].stop() == 0
        cluster.nodes[number].settings = grown[number]
        cluster.nodes[number].spawn()
    for number in (2, 3):
        cluster.nodes[number].wait_until_ready()
    cluster.wait_replicated(requests.TOPIC)


def expect_refusal(cluster, node, voters, former):
    node.spawn()
    cluster.wait_until(lambda: not node.is_running, "the refusal")
    assert f"would run with the voters {voters}, which may lack what {former} have committed" in node.log_text()


def take_snapshots(cluster):
    """Until the brokers no longer read the entry that names the leader's voters when they start."""
    seen = {2: set(), 3: set()}

    def have_enough():
        assert requests.set_config(cluster.nodes[1], "retention.ms", 10**9 + next(changes)) is None
        for number, names in seen.items():
            names.update(path.name for path in (cluster.nodes[number].data / METADATA).glob("*.checkpoint"))
        return all(len(names) > 3 for names in seen.values())

    changes = iter(range(10**6))
    cluster.wait_until(have_enough, "snapshots")


@pytest.mark.parametrize("history", ["stopped", "ran as voters", "lost quorum-state"])
def test_added_voters_wait_for_the_former_one(combined, history):
    nodes, grown = combined.nodes, start_with_one_voter(combined)
    if history == "ran as voters":
        take_snapshots(combined)
        restart_as_voters(combined, grown)
    for number in (3, 2):
        nodes[number].kill()
        if history == "lost quorum-state":
            (nodes[number].data / METADATA / "quorum-state").unlink()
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


def test_an_added_voter_cannot_drop_the_former_one(combined):
    node, grown = combined.nodes[2], start_with_one_voter(combined)
    restart_as_voters(combined, grown)
    assert node.stop() == 0
    node.settings["controller.quorum.voters"] = "4" + combined.voters[1:]
    expect_refusal(combined, node, [2, 3, 4], [1])


def test_brokers_with_bootstrap_servers_cannot_replace_the_voter(combined):
    node, grown = combined.nodes[2], start_with_one_voter(combined, brokers_know_voter=False)
    assert node.stop() == 0
    node.settings = grown[2] | {"controller.quorum.voters": combined.voters.split(",", 1)[1]}
    expect_refusal(combined, node, [2, 3], [1])


@pytest.mark.parametrize("ids", [[1, 4, 5], [1, 2]], ids=["two replaced", "one removed"])
def test_a_voter_keeps_its_list(combined, ids):
    combined.start()
    node = combined.nodes[1]
    assert node.stop() == 0
    voters = zip(ids, combined.voters.split(","), strict=False)
    node.settings["controller.quorum.voters"] = ",".join(f"{number}{voter[1:]}" for number, voter in voters)
    expect_refusal(combined, node, ids, [1, 2, 3])
    node.settings["controller.quorum.voters"] = combined.voters
    node.start()


def test_a_voter_founds_no_dynamic_quorum_beside_its_own(combined):
    for node in combined.nodes.values():
        del node.settings["metadata.log.max.snapshot.interval.ms"]
    combined.start()
    node = combined.nodes[1]
    assert node.stop() == 0
    own = node.settings.pop("controller.quorum.voters").split(",")[0]
    node.settings["controller.quorum.bootstrap.servers"] = own.split("@")[1]
    expect_refusal(combined, node, [1], [1, 2, 3])
