"""A controller that has lost its metadata helps no outdated controller to lead, and begins no second quorum."""

import shutil
from contextlib import suppress

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, MetadataRelay, happens_within
from Harness.cluster import Cluster
from single_requests import TOPIC

METADATA = "__cluster_metadata-0"
SETTINGS = {"auto.leader.rebalance.enable": "false", "broker.session.timeout.ms": 3_000}
ELECTED = "became the active controller"
JOINING = {"controller.quorum.auto.join.enable": "true"}


def start_all(cluster):
    cluster.start()
    cluster.wait_until(lambda: len((cluster.status().get("quorum") or {}).get("voters", [])) == 3, "every node votes")


@pytest.fixture
def start_three(tmp_path, request):
    def start(dynamic):
        cluster = Cluster(tmp_path, 3, SETTINGS | (JOINING if dynamic else {}), dynamic=dynamic)
        request.addfinalizer(cluster.end)
        start_all(cluster)
        return cluster

    return start


def create_and_write(cluster, replicas):
    assert requests.create_topic(cluster.nodes[replicas[0]], replicas, {"min.insync.replicas": 2})[0] is None
    cluster.wait_replicated(TOPIC)
    write(cluster, replicas[0], OLD)


def write(cluster, number, records):
    cluster.wait_until(lambda: requests.produce(cluster.nodes[number], records) is None, "a write with acks=all")


def leader_id(node):
    with suppress(OSError, EOFError, AttributeError):
        return requests.describe(node).leader_id
    return None


def expect_records(cluster, expected):
    cluster.wait_replicated(TOPIC)
    found = cluster.apus("consume", TOPIC, "--from-beginning", "--exit-at-end", "--format", "%k:%s\n").stdout.split()
    # A write that is repeated can be stored twice.
    assert list(dict.fromkeys(found)) == expected


def leave_one_voter_behind(cluster):
    """It is paused. The other two have the new records, and are killed."""
    current = cluster.controller()
    behind, emptied = (number for number in cluster.nodes if number != current)
    create_and_write(cluster, [current, behind, emptied])
    cluster.nodes[behind].pause()
    cluster.wait_until(lambda: behind not in requests.describe(cluster.nodes[current]).isr_nodes, "the ISR shrinks")
    write(cluster, current, NEW)
    cluster.nodes[emptied].kill()
    cluster.nodes[current].kill()
    return current, behind, emptied


@pytest.mark.parametrize(("dynamic", "lost"), [(True, "directory"), (True, "all metadata"), (False, "segments")])
def test_a_voter_without_its_log_elects_no_outdated_controller(start_three, dynamic, lost):
    cluster = start_three(dynamic)
    current, behind, emptied = leave_one_voter_behind(cluster)
    metadata = cluster.nodes[emptied].data / METADATA
    if lost != "segments":
        shutil.rmtree(metadata)
    if lost == "all metadata":
        for file in metadata.parent.glob("apus-metadata-*"):
            file.unlink()
    for file in metadata.glob("0*"):
        file.unlink()
    cluster.nodes[emptied].spawn()
    cluster.nodes[behind].resume()
    assert not happens_within(6, lambda: leader_id(cluster.nodes[behind]) in {behind, emptied})
    cluster.nodes[current].spawn()
    for node in (cluster.nodes[current], cluster.nodes[emptied]):
        node.wait_until_ready()
    expect_records(cluster, OLD + NEW)


def use_bootstrap_servers(node):
    voters = node.settings.pop("controller.quorum.voters").split(",")
    node.settings["controller.quorum.bootstrap.servers"] = ",".join(voter.split("@")[1] for voter in voters)


def test_a_static_voter_without_its_list_does_not_count(start_three):
    """It could not ask the others whether they have replaced the leader, whatever list it remembers."""
    cluster = start_three(dynamic=False)
    create_and_write(cluster, [1, 2, 3])
    number = next(each for each in cluster.nodes if each != cluster.controller())
    node = cluster.nodes[number]
    assert node.stop() == 0
    use_bootstrap_servers(node)
    node.start()
    cluster.wait_until(lambda: any(f"voter {number} does not count" in each.log_text() for each in cluster.nodes.values()), "a warning")
    done = cluster.apus("cluster", "features", "--upgrade", "kraft.version=1", check=False)
    assert done.returncode == 1 and "other controller.quorum.voters" in done.stdout + done.stderr


def test_a_voter_without_its_list_remembers_that_it_has_forgotten_its_vote(start_three):
    cluster = start_three(dynamic=False)
    create_and_write(cluster, [1, 2, 3])
    node = next(each for number, each in cluster.nodes.items() if number != cluster.controller())
    assert node.stop() == 0
    voters, state = node.settings["controller.quorum.voters"], node.data / METADATA / "quorum-state"
    state.unlink()
    use_bootstrap_servers(node)
    node.start()
    for each in cluster.nodes.values():
        each.kill()
    del node.settings["controller.quorum.bootstrap.servers"]
    node.settings["controller.quorum.voters"] = voters
    node.spawn()
    cluster.wait_until(lambda: "isNewcomer" in state.read_text(), "a newcomer")
    for each in cluster.nodes.values():
        if each is not node:
            each.spawn()
    cluster.wait_until(lambda: "isNewcomer" not in state.read_text(), "the voter to join")


def test_a_new_controller_with_bootstrap_servers_elects_no_outdated_static_voter(start_three):
    cluster = start_three(dynamic=False)
    current, behind, emptied = leave_one_voter_behind(cluster)
    new = cluster.nodes[emptied]
    shutil.rmtree(new.data)
    new.arguments = ["--cluster-id", cluster.nodes[current].cluster]
    use_bootstrap_servers(new)
    new.spawn()
    elections = cluster.nodes[behind].log_text().count(ELECTED)
    cluster.nodes[behind].resume()
    assert not happens_within(6, lambda: cluster.nodes[behind].log_text().count(ELECTED) > elections)
    cluster.nodes[current].spawn()
    for node in (cluster.nodes[current], new):
        node.wait_until_ready()
    expect_records(cluster, OLD + NEW)
    cluster.wait_until(lambda: f"voter {emptied} does not count" in cluster.nodes[current].log_text(), "a warning")


def test_an_emptied_voter_that_returns_as_a_broker_gives_a_deposed_controller_no_majority(tmp_path, request):
    cluster = Cluster(tmp_path, 3, SETTINGS | JOINING | {"controller.quorum.fetch.timeout.ms": 1_500}, dynamic=True)
    request.addfinalizer(cluster.end)
    relays = {number: MetadataRelay(voter.split("@")[1]) for number, voter in enumerate(cluster.voters.split(","), 1)}
    for number, node in cluster.nodes.items():
        request.addfinalizer(relays[number].server_close)
        node.settings["controller.quorum.bootstrap.servers"] = ",".join(relay.address for relay in relays.values())
        node.settings["advertised.listeners"] = f"PLAINTEXT://{node.address},CONTROLLER://{relays[number].address}"
    start_all(cluster)
    deposed = cluster.controller()
    kept, emptied = (number for number in cluster.nodes if number != deposed)
    create_and_write(cluster, [deposed, kept, emptied])
    cluster.nodes[deposed].pause()
    # It does not learn of the next election.
    relays[deposed].pass_on = lambda frame: b""
    cluster.wait_until(lambda: leader_id(cluster.nodes[kept]) == kept, "a new leader")
    write(cluster, kept, NEW)
    broker = cluster.nodes[emptied]
    for node in (cluster.nodes[kept], broker):
        node.kill()
    relays[deposed].pass_on = lambda frame: frame
    shutil.rmtree(broker.data / METADATA)
    broker.settings |= {"process.roles": "broker", "listeners": broker.settings["listeners"].split(",")[0]}
    for key in ("advertised.listeners", *JOINING):
        del broker.settings[key]
    broker.spawn()
    cluster.wait_until(lambda: (broker.data / METADATA).exists(), "the broker's start")
    cluster.nodes[deposed].resume()
    assert requests.create_topic(cluster.nodes[deposed], [deposed], name="split", timeout_ms=6_000)[0] is not None


def test_the_first_node_begins_no_second_quorum_while_the_others_have_no_leader(start_three):
    cluster = start_three(dynamic=True)
    create_and_write(cluster, [1, 2, 3])
    first, down = cluster.nodes[1], cluster.nodes[3]
    down.kill()
    first.kill()
    shutil.rmtree(first.data)
    first.spawn()
    assert not happens_within(5, lambda: cluster.nodes[2].process.poll() is not None)
    down.spawn()
    for node in (down, first):
        node.wait_until_ready()
    expect_records(cluster, OLD)


@pytest.mark.parametrize("listed", [3, 1], ids=["all are bootstrap servers", "it is its own"])
def test_the_first_node_does_not_lead_from_a_snapshot_in_which_it_is_the_only_voter(tmp_path, request, listed):
    cluster = Cluster(tmp_path, 3, SETTINGS | JOINING, dynamic=True)
    request.addfinalizer(cluster.end)
    first, metadata = cluster.nodes[1], cluster.nodes[1].data / METADATA
    servers = first.settings["controller.quorum.bootstrap.servers"].split(",")[:listed]
    first.settings |= {"metadata.log.max.snapshot.interval.ms": 100, "controller.quorum.bootstrap.servers": ",".join(servers)}
    first.start()
    cluster.wait_until(lambda: any(int(file.name[:20]) for file in metadata.glob("*.checkpoint")), "a snapshot")
    assert first.stop() == 0
    del first.settings["metadata.log.max.snapshot.interval.ms"]
    start_all(cluster)
    create_and_write(cluster, [2, 3, 1])
    assert first.stop() == 0
    write(cluster, 2, NEW)
    for file in set(metadata.glob("0*")) - set(metadata.glob("*.checkpoint")):
        file.unlink()
    first.start()
    expect_records(cluster, OLD + NEW)
    assert all(node.is_running for node in cluster.nodes.values())


def test_the_first_node_is_restored_from_before_the_others_joined(tmp_path, request):
    # It asks the others for one election timeout.
    cluster = Cluster(tmp_path, 3, SETTINGS | JOINING | {"controller.quorum.election.timeout.ms": 2_000}, dynamic=True)
    request.addfinalizer(cluster.end)
    first = cluster.nodes[1].start()
    assert first.stop() == 0
    backup = shutil.copytree(first.data, tmp_path / "backup")
    start_all(cluster)
    create_and_write(cluster, [2, 3, 1])
    assert first.stop() == 0
    write(cluster, 2, NEW)
    shutil.rmtree(first.data)
    backup.rename(first.data)
    first.start()
    expect_records(cluster, OLD + NEW)
    assert all(node.is_running for node in cluster.nodes.values())
